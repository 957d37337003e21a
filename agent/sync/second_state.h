/* The decisions of the second stream: which node holds it, and when the host moves its sync there. No I/O, clock or lock.
 *
 * The stream brings kill switches, and a notice of what else the host should have by now. The first request to a node
 * doesn't wait, so a node that hangs is passed over within a second.
 *
 * A request lasts for one wait, during which the node pushes news. A proxy may hold that back until the request ends, so each
 * connection is tested: a short request asks for news at once, which must arrive well before the end. Otherwise requests are long polls.
 *
 * second.c and the simulator call second_next() after every event of either request, until it returns SECOND_WAIT. */
#pragma once

#include "agent/sync/sync_state.h"

/** What the second node said last. */
struct second_notice {
    char switch_tag[SYNC_TAG_BYTES], notice_tag[SYNC_TAG_BYTES], file_tag[SYNC_TAG_BYTES];
    uint64_t generation, index, staged_count, asked;
    uint64_t rollbacks[OFFERS_MAX]; /* hashes of their ids */
    uint64_t withdrawn[OFFERS_MAX]; /* hashes of artifacts' names */
    size_t rollback_count, withdrawn_count;
    bool is_stale;
};

enum second_mode { SECOND_POLL, SECOND_TEST, SECOND_PUSH };

/** All zero at the start. */
struct second_state {
    struct second_address {
        uint32_t failures;
        uint64_t not_before_ms;
    } addresses[NODE_LIST_MAX];
    size_t place; /* in the node list */
    uint32_t route;
    bool is_asking;
    bool is_open;                  /* that node has answered, so requests may wait */
    char zone[NAME_BYTES_MAX + 1]; /* of that node; "": unknown, or no better node was found */
    enum second_mode mode;         /* of the newest request */
    bool passes_pushes;            /* this connection does */
    uint64_t test_ms;              /* no test begins before this */
    uint64_t pushed_ms;            /* when that request's first event came; 0: none has */
    uint32_t heartbeats, passed_over;
    uint64_t started_ms, answered_ms, paced_ms;
    uint64_t leave_ms;  /* the sync has come to this node, so the stream must be gone by then; 0: it hasn't */
    uint64_t closed_ms; /* since when it finds no node while the home node is fine; 0: it isn't so */
    uint64_t wake_ms;   /* with SECOND_WAIT; UINT64_MAX: never */
    struct second_notice notice;
    uint64_t rollback_ms, question_ms, flags_ms; /* since when the home node owes these; 0: it doesn't */
    uint64_t calm_until_ms;                      /* until then, the host doesn't move for flags again */
    uint64_t report_ms, report_seq; /* when the sync with this number became outdated; 0: it isn't */

    /* Of the sync, at the last call. */
    size_t sync_place;
    struct sync_switch unoffered;
    uint32_t home_route, list_version;
    bool was_lost, was_unwritten;
    bool was_member[NODE_LIST_MAX];
};

struct second_host {
    const struct sync_answer *last; /* of the sync */
    const char *file_tag;
    size_t staged_count;
    bool is_unwritten; /* its flag file */
};

enum second_action {
    SECOND_WAIT,
    SECOND_ASK,    /* send second_request() to `place`, instead of any that is under way */
    SECOND_CLOSE,  /* drop the request that is under way */
    SECOND_REPORT, /* send the sync again now */
    SECOND_MOVE,   /* likewise, and it has a new home node */
};
enum second_action second_next(struct second_state *self, struct sync_state *sync,
                               const struct second_host *host, uint64_t now_ms);

/** @return a new reference */
struct json_t *second_request(const struct second_state *self, const struct sync_state *sync,
                              const char *incarnation, bool is_written);
struct sync_timing second_timing(const struct second_state *self, const struct sync_state *sync);
/** @param has_killed  the answer has changed the host's flags */
void second_note_answer(struct second_state *self, struct sync_state *sync, const struct sync_answer *answer,
                        bool has_killed, uint64_t now_ms);
/** The same for an event, after which the request continues. */
void second_note_push(struct second_state *self, struct sync_state *sync, const struct sync_answer *answer,
                      bool has_killed, uint64_t now_ms);
/** A request with events has ended properly. */
void second_note_end(struct second_state *self, uint64_t now_ms);
/** @param status  of HTTP; 0: there was no answer */
void second_note_failure(struct second_state *self, const struct sync_state *sync, unsigned status,
                         uint32_t random, uint64_t now_ms);
