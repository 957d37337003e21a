/* What the ledger keeps of a segment and a peer, and what may become of it.
 *
 *     scheduled -> inflight -> acked
 *                     |-> scheduled      broken off: the link, the agent, a suspension
 *                     |-> failed -> (a while) -> scheduled
 *                     '-> deadletter -> (operators) -> scheduled
 *
 * Threads: any. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "node/relay/segment.h"

#define RECORD_HISTORY_MAX 16u /* attempts that are shown; older ones are only counted */

enum record_state {
    RECORD_SCHEDULED,
    RECORD_INFLIGHT,
    RECORD_ACKED,
    RECORD_FAILED,
    RECORD_DEADLETTER,
    RECORD_STATES
};
extern const char *const record_states[RECORD_STATES];

enum record_event {
    RECORD_TAKE,      /* an attempt begins */
    RECORD_DELIVER,   /* the peer has it, and has proven that */
    RECORD_BREAK_OFF, /* nobody refused it: it goes on as soon as it can */
    RECORD_REFUSE,    /* the peer didn't want it like this */
    RECORD_GIVE_UP,   /* never, too often, gone, or an operator said so */
    RECORD_WAKE,      /* it has waited long enough after a refusal */
    RECORD_RETRY,     /* an operator said so */
    RECORD_REPEAT,    /* the same, though the peer may have had it: it is sent as another one */
    RECORD_EVENTS
};
/** @return false: this changes nothing in that state */
bool record_next(enum record_state state, enum record_event event, enum record_state *out);

enum attempt_outcome {
    ATTEMPT_OPEN,
    ATTEMPT_ACK,
    ATTEMPT_FAILED,
    ATTEMPT_ABANDONED,
    ATTEMPT_SEGMENT_MISSING,
    ATTEMPT_FORCED,
    ATTEMPT_OUTCOMES
};
extern const char *const attempt_outcomes[ATTEMPT_OUTCOMES];

struct attempt {
    uint64_t number, started_ms, completed_ms; /* wall time, for people */
    uint32_t outcome;
    const char *why;
};

struct record {
    struct segment segment;
    const char *peer;
    uint32_t state;
    uint64_t priority; /* 0 goes first */
    uint64_t order;    /* the oldest first */
    uint64_t due_ms;   /* of `failed`: in the relay's own time; see ledger_now_ms() */
    uint64_t updated_ms;
    uint64_t attempts; /* all of them */
    uint64_t refusals; /* those that count */
    bool doubt;        /* the peer may have some of it, or all: ask first */
    uint64_t held;     /* how much of it the peer had when it was last asked */
    struct attempt *history;
    size_t history_count;
};

void record_pack(const struct record *record, struct bytes *out);
enum error_code record_unpack(struct span packed, struct arena *arena, struct record *out,
                              struct error *error) MUST_USE;
/** Writes the beginning of an attempt. */
void record_begin(struct record *self, uint64_t wall_ms, struct arena *arena);
/** Writes how the last one ended. @param why  in the arena of the record, or constant */
void record_end(struct record *self, uint64_t wall_ms, enum attempt_outcome outcome, const char *why);

/** What the files share that replace each other at an endpoint: peer, stream and name. Never 0 */
uint64_t record_name(const struct record *record);

/* Keys. Records lie together by segment; the index has them by state and peer, in the order in which they go. */
void record_key(struct span id, const char *peer, struct bytes *out);
void record_index_key(const struct record *record, struct bytes *out);
/** What all keys of this state and peer begin with. @param peer  NULL: of all peers */
void record_index_prefix(enum record_state state, const char *peer, struct bytes *out);
/** @return false: this is no such key. Both are borrowed */
bool record_index_read(struct span key, const char **peer, struct span *id, uint64_t *order);
