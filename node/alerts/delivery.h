/* Hands alerts over: which target gets which one next, and when.
 *
 * Each target has a courier, who carries one event at a time, in the order of the trail, so one that is away
 * holds up nobody else. How far each has come is proposed to the log now and then, and only when something has
 * changed. A leader that dies leaves at most that much to be sent once more, under the same ids.
 *
 *   answer               what follows
 *   2xx                  the next event
 *   410                  the target is switched off, on record
 *   400, 413, 415, 422   it refuses this event: after DELIVERY_TRIES that is put on record, and the next one goes
 *   another 4xx          the same after a day: more likely it refuses all of them, and somebody will mend that
 *   anything else, none  again, later and later, for as long as it takes
 *
 * It knows no network, no clock and no log, so a test can play them.
 *
 * Threads: one. */
#pragma once

#include "fsm/trail/alert.h"

#define DELIVERY_FIRST_MS  500u /* before the second attempt; then twice as long each time ... */
#define DELIVERY_LAST_MS   60000u
#define DELIVERY_ASKED_MS  3600000u /* the longest that a target may ask for by Retry-After */
#define DELIVERY_TRIES     6u
#define DELIVERY_REFUSE_MS (24ull * 3600u * 1000u)
#define DELIVERY_COMMIT_MS 500u /* between two proposals */

struct delivery;
struct json_t;

struct delivery_letter {
    const struct alert_target *target;
    const char *id;
    struct span body;
};
/** What became of one. */
struct delivery_answer {
    uint32_t status; /* 0: none came */
    uint64_t retry_after_ms;
    const char *detail; /* why none came */
};
/** Its surroundings. A courier is a number below ALERT_TARGETS_MAX. */
struct delivery_ports {
    /** Sends it; the answer comes by delivery_answered(). @return false: not now */
    bool (*post)(void *context, uint32_t courier, const struct delivery_letter *letter);
    /** Nobody waits for its answer any more. */
    void (*forget)(void *context, uint32_t courier);
    /** Proposes alert.progress; delivery_committed() says how that ended. */
    void (*commit)(void *context, const struct alert_progresses *body);
    /** A sick worker's last lines, borrowed. @return NULL: none are known */
    const char *(*find_output)(void *context, const char *host, const char *artifact);
    void *context;
};

/** Makes one for a node that begins to lead. */
struct delivery *delivery_open(const struct delivery_ports *ports);
/** Is there something to look at? @param index  of the state */
bool delivery_is_due(const struct delivery *self, uint64_t index, uint64_t now_ms);
/** Sends and proposes what it is time for. */
void delivery_turn(struct delivery *self, struct view *view, const char *cluster_id, uint64_t now_ms,
                   uint64_t wall_ms);
void delivery_answered(struct delivery *self, uint32_t courier, const struct delivery_answer *answer,
                       uint64_t now_ms);
/** Targets that didn't take what was sent to them last. */
uint32_t delivery_failing(const struct delivery *self);
void delivery_committed(struct delivery *self, bool done, uint64_t now_ms);
/** The node leads no more: what is under way is forgotten. */
void delivery_close(struct delivery *self);
