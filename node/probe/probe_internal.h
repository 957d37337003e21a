/* Shared by probe.c, which writes and reads, and switch_test.c. */
#pragma once

#include <jansson.h>

#include "fsm/fsm.h"
#include "node/probe/ledger.h"
#include "node/probe/probe.h"

/* The first three have one place for each node. */
enum {
    PLACE_WRITE = 0,
    PLACE_READ = NODES_MAX,
    PLACE_REACH = 2 * NODES_MAX,
    PLACE_SWITCH = 3 * NODES_MAX,
    PLACE_SAMPLE
};

/** The clients of one node. */
struct probe_lane {
    char request_id[REQUEST_ID_NODE_BYTES]; /* of the write that is under way */
    uint32_t asked, retries;                /* likewise */
    uint64_t began_ms, attempt_ms;          /* likewise */
    bool is_writing, is_waiting;
    uint64_t waiting_ms; /* since when this node owes an acknowledgement */
    uint64_t written_ms, changes, waits_ms[MEASUREMENT_STEPS_MAX];
    struct ledger_mark read;
};

struct switch_test {
    bool is_running, has_sample;
    uint64_t at_ms, sent_ms, activated_ms;
    uint64_t until_ms;   /* the end of the fault; UINT64_MAX: unknown */
    uint64_t index;      /* of the activation; 0: it isn't acknowledged yet */
    json_t *lacking;     /* {a host that hasn't confirmed it: how many nodes missed that host beforehand} */
    uint32_t down, mute; /* bits of nodes: those that are down; see probe_expect_fault() */
    struct switch_node {
        bool is_counted, has_lacking_programs;
        uint64_t answered_ms;
        uint64_t programs, behind; /* before the activation */
    } nodes[NODES_MAX];
    /* Over all tests: */
    uint64_t asked_index[NODES_MAX]; /* in the last question to each node */
    uint32_t tested;                 /* bits of nodes whose present fault has had its test */
    uint64_t hosts, absent, programs, longest_ms, longest_began_ms;
    bool was_late;
    char missed[3 * NAME_BYTES_MAX];
};

struct probe {
    struct probe_options options;
    uint64_t began_ms, now_ms, next_ms;
    uint64_t dated_ms; /* when options.date_ms held */
    struct probe_place {
        bool is_open;
        uint64_t due_ms;
    } places[PROBE_PLACES];
    struct probe_lane lanes[NODES_MAX];
    uint32_t last_node; /* to acknowledge a write, at ... */
    uint64_t written_ms;
    uint64_t gap_ms, step_ms;
    struct ledger ledger;
    struct switch_test test;
};

/** Is the place free, and has its time come? If only the time is missing, the next turn is set for it. */
bool probe_place_is_due(struct probe *self, uint32_t place);
/** @param request  its `json` is taken over  @param verb  follows the probe's own path, if the request has none */
void probe_send(struct probe *self, uint32_t place, const char *verb, struct probe_request request);

static inline uint64_t probe_number(const json_t *object, const char *name)
{
    return (uint64_t)json_integer_value(json_object_get(object, name));
}

void switch_test_turn(struct probe *probe);
void switch_test_take_answer(struct probe *probe, uint32_t place, const struct probe_answer *answer);
