/* Measures a cluster as its clients feel it. For each node, one client writes and another reads, all the time.
 *
 * The probe has no socket and no clock: its owner sends the requests, and passes in the answers and the time. So the same code
 * runs in a node, in the command line and in the simulator. Its memory doesn't grow with the time that it runs.
 *
 * Threads: one. */
#pragma once

#include "base/limits.h"
#include "fsm/drill/measurement.h"

#define PROBE_PLACES     (3u * NODES_MAX + 2u) /* requests that may be under way together */
#define PROBE_TIMEOUT_MS 5000u                 /* of each request */
#define PROBE_EVERY_MS   10u

struct probe;

struct probe_request {
    uint32_t node;
    const char *path, *request_id; /* the id may be NULL */
    struct json_t *json;           /* of a POST; NULL: it is a GET */
};

struct probe_answer {
    uint32_t status; /* 0: none came */
    bool is_unsent;  /* the node took no connection */
    uint64_t index;  /* 0: the body has it */
    const struct json_t *json;
};

struct probe_options {
    uint64_t id;       /* of its counters */
    uint64_t date_ms;  /* the state's time now */
    uint64_t every_ms; /* between two writes, over all nodes */
    uint64_t switch_limit_ms;
    bool is_drill; /* it begins on a healthy cluster, and probe_expect_fault() announces the fault */
    char nodes[NODES_MAX][NAME_BYTES_MAX + 1];
    uint32_t node_count;
    /** Sends a request, which is borrowed. @return true: probe_take_answer() will be called for this place, later */
    bool (*send)(void *context, uint32_t place, const struct probe_request *request);
    /** A write was acknowledged. May be NULL. */
    void (*on_write)(void *context, uint32_t node, uint64_t waited_ms, uint32_t retries);
    void *context;
};

struct probe *probe_new(const struct probe_options *options, uint64_t now_ms);
void probe_free(struct probe *self);
/** Sends what is due. Call it after each answer, too. @return when to call it again */
uint64_t probe_turn(struct probe *self, uint64_t now_ms);
void probe_take_answer(struct probe *self, uint32_t place, const struct probe_answer *answer,
                       uint64_t now_ms);

/** Asks now which hosts and programs are there, activates the test switch at `at_ms`, and waits until they have it. */
void probe_test_switch(struct probe *self, uint64_t at_ms);
/** Moves the running test's activation to `at_ms`. Hosts must confirm it before `until_ms`.
 * @param mute_nodes  a bit for each node that answers only after its fault, so that confirmations there are too late */
void probe_expect_fault(struct probe *self, uint64_t at_ms, uint64_t until_ms, uint32_t mute_nodes);
/** Has a node stopped taking changes since the last activation? */
bool probe_sees_new_fault(const struct probe *self);
/** Ends the running test within seconds. Hosts that lack the switch then have missed it. */
void probe_hurry_switch(struct probe *self);
bool probe_is_testing_switch(const struct probe *self);
/** When this node last acknowledged a write; 0: it never has. */
uint64_t probe_written_ms(const struct probe *self, uint32_t node);
/** Only the waits and the numbers of changes. It doesn't run the checker, so it can't affect the result. */
struct measurement probe_peek(struct probe *self, uint64_t now_ms, struct arena *arena);
/** The results so far, in the arena. A wait that hasn't ended counts with its length so far. */
struct measurement probe_measure(struct probe *self, uint64_t now_ms, struct arena *arena);
