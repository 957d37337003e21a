/* What the engine's files share. The only header that includes raft.h. */
#pragma once

#include <raft.h>

#include "base/bytes.h"
#include "consensus/engine.h"
#include "consensus/rules.h"

#if RAFT_VERSION_NUMBER < 2200 || RAFT_VERSION_NUMBER >= 2300
#error                                                                                                       \
    "the step interface was examined in libraft 0.22 only: read docs and consensus/README.md before another version"
#endif

/* libraft's versions of its messages, for fields that it reads by version. */
#define ENGINE_VOTE_RESULT_VERSION 2
/* libraft sends a heartbeat at a timeout to whom it has sent nothing for so long, and counts a follower as
 * silent when nothing was heard of it since the timeout before. Were this the true heartbeat, timeouts would
 * fall between the heartbeats of different followers, each would look silent, and the first entries after a
 * pause would wait for the next heartbeat. So everybody is due at every timeout, and the timeouts themselves
 * come once a heartbeat. */
#define ENGINE_HEARTBEAT_MS        1u
/* What libraft may believe of our disk: we guard it ourselves. */
#define ENGINE_CAPACITY            0xffffu
#define ENGINE_CAPACITY_FULL       1u /* 0 would mean that nothing is told */

#define ENGINE_FLIGHTS_MAX 64u
#define ENGINE_HELD_MAX    (3u * NODES_MAX) /* a vote request, a vote and an acknowledgement for each peer */

/* engine_stream.c: what the leader has sent to one follower. */
struct engine_stream {
    struct engine *engine;
    uint64_t to, term;
    bool is_probing;
    bool is_full; /* the follower's disk */
    uint64_t sent_index;
    uint64_t told_commit; /* the highest commit index sent with entries that cover it */
    uint64_t bytes_since_heartbeat;
    uint64_t rewound_index, rewound_ms;
    uint64_t read_term; /* in which a worker began to read old entries; 0: none is reading */
    struct engine_flight {
        uint64_t last_index, bytes;
    } flights[ENGINE_FLIGHTS_MAX]; /* a ring of the frames that aren't acknowledged */
    uint32_t flight_first, flight_count;
    uint64_t flight_bytes;
};

struct engine {
    struct engine_options options;
    char *address;
    struct raft raft;
    bool open; /* `raft` is initialised */
    bool stepping;
    bool failed;
    bool disk_full; /* to be told */
    struct error failure;
    uint64_t now_ms;          /* of the last step; never falls */
    uint64_t last_timeout_ms; /* of the last RAFT_TIMEOUT */
    uint64_t fed;             /* configurations up to here were fed as committed (R1) */
    uint64_t commit_index;    /* the highest ever known */
    uint64_t starts;
    bool restart_wanted;       /* the log is right and the engine isn't: start anew when all is synced */
    uint64_t transfer_term;    /* a candidacy or leadership in this term began with timeout-now */
    bool answering_lower_term; /* R9: libraft leaves a field of this reply uninitialised */
    bool hears_append_result;  /* in this step */
    /* R5: the entry that `current` was last compared with; 0 and a snapshot's index: that snapshot */
    uint64_t verified_index, verified_term;
    bool verified;
    struct configuration current;
    const void *current_servers; /* with the two below: which configuration of libraft's `current` copies */
    uint64_t current_committed, current_uncommitted;
    struct engine_stream streams[NODES_MAX];
    struct engine_timing timing;
    uint32_t leaderless_terms; /* that have begun since this node last knew a leader */
    bool awaits_vote;          /* term and vote aren't on the disk yet */
    struct engine_held {
        uint64_t to;
        struct message message;
    } held[ENGINE_HELD_MAX];
    uint32_t held_count;
    struct bytes scratch;
};

static inline bool engine_rule(const struct engine *self, enum consensus_rule rule)
{
    return (self->options.rules_off & (uint32_t)rule) == 0;
}

/* engine.c */
void engine_fail(struct engine *self, enum error_code code, const char *format, ...) PRINTF(3, 4);
/** One step; its update is carried out but for freeing what the event's kind owns.
 * @return libraft's error code; 0 when the update was carried out. Not fatal by itself: see engine_must(). */
int engine_step(struct engine *self, struct raft_event *event, struct raft_update *update);
/** R10: fails the engine unless `code` is 0. */
bool engine_must(struct engine *self, int code, const char *what);
/** Feeds the last committed configuration (R1), then checks R5. After every event. */
void engine_settle(struct engine *self);
void engine_feed(struct engine *self, uint64_t index);
bool engine_idle(const struct engine *self); /* takes no event now */
/** R6: true when it is a sole voter that doesn't lead: it has started anew in a new term, or will when all is
 * synced. */
bool engine_sole_voter_restarts(struct engine *self);
/** A copy in libraft's own form and memory, from a payload that configuration_decode() accepts. */
bool engine_configuration(struct engine *self, struct span payload, struct raft_configuration *out);
uint64_t engine_now(struct engine *self);

/* engine_vote.c */
/** Queues term and vote, if a step has changed them. */
void engine_store_vote(struct engine *self);
/** Every message leaves through here: at once, or when term and vote are on the disk. */
void engine_send_message(struct engine *self, uint64_t to, struct message *message);
void engine_release_messages(struct engine *self);
/** Gives libraft the election timeout that fits its state. */
void engine_adapt_timeout(struct engine *self);

/* engine_stream.c */
/** libraft wants to send this follower an append that follows `prev_index`. */
void engine_send_append(struct engine *self, uint64_t to, uint64_t prev_index);
/** Sends each follower what its window allows. */
void engine_pump_streams(struct engine *self);
/** Call this before libraft gets an answer to an append. @return true: it is a rejection, and the stream has dealt with it */
bool engine_stream_hears(struct engine *self, const struct message *result);

/* engine_messages.c */
void engine_send_messages(struct engine *self, const struct raft_update *update);
