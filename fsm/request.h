/* Requests that took effect are remembered with their results, so a retry after a lost leader or a lost
 * answer gets the first result and changes nothing.
 *
 * They leave by the state's time, a bounded number an entry; a full table refuses what is new (503) and never
 * forgets early: forgetting would turn a retry into a second effect. Two things keep it from filling up when
 * it is needed most (docs/decisions/0009): an id that a node made for a client without one is kept for two
 * minutes only, and the last rows are for the commands that end an incident.
 *
 * Such an id has a date. From level 3 on, a request that comes near its date is a *dated* one: it is kept in one row, under
 * that date, and takes no room in the table. Any other request is in the table: a row under its hash, and one in the order
 * of expiry. When the first attempt came isn't known to a repeat, so an id with a date is looked for in both places.
 *
 * From level 4 on:
 *   (1) An id with a date is remembered until 130 s after that date, at least. If it isn't found after that, it may have been
 *       forgotten, so it is refused.
 *   (2) An entry is stamped when it is appended, and may be committed only after an outage. So for two minutes after an
 *       outage, requests are forgotten and refused by the time at which the outage began. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "fsm/fsm.h"
#include "fsm/store.h"

#define REQUEST_KEEP_MS         (24ull * 60 * 60 * 1000) /* a retry later than this is a new request */
/* The same for an id that a node made: it begins with REQUEST_ID_NODE. Twice the longest deadline. */
#define REQUEST_KEEP_NODE_MS    (2ull * 60 * 1000)
#define REQUESTS_MAX            1000000ull /* about 400 MB of store at most */
#define REQUESTS_RESERVED       50000ull   /* of these, for urgent commands */
#define REQUEST_EXPIRE_MAX      64u        /* that one entry removes: bounds its time */
#define REQUEST_EXPIRE_TICK_MAX 1024u      /* that a tick removes beyond: it has little else to do */
#define REQUEST_DEADLINE_MS     60000ull   /* expiry deadlines are rounded up to this: one tick serves many */

#define REQUEST_DATE_EARLY_MS 1000ull  /* how long before its date a dated request may come */
#define REQUEST_DATE_LATE_MS  10000ull /* and how long after it */
#define REQUEST_DATE_STEP_MS  100ull   /* dated requests leave in steps: one scan serves many */

#define REQUEST_TOO_OLD_DETAIL                                                                               \
    "this request id is too old to be remembered, so the outcome of earlier attempts is unknown, "           \
    "and this one was not applied. Check the current state, or look for the request_id in the audit "        \
    "trail (autonomy audit query --output json); if the change is missing, send it with a new request id"

struct reader;
struct request_filter;
struct view;

struct request_name {
    uint8_t hash[DIGEST_BYTES]; /* of principal and id */
    uint64_t date_ms;           /* in state time; 0: the id has none */
};

struct request { /* as it is kept */
    uint64_t index, term;
    uint64_t expires_ms; /* in state time; 0 for a dated one */
    uint64_t audit_seq, code;
    struct span body_hash; /* SHA-256 of what was asked */
    struct span body;      /* the answer */
};

enum request_state {
    REQUEST_NEW,
    REQUEST_KNOWN,   /* `out` is what it gave */
    REQUEST_REUSED,  /* known, with another body */
    REQUEST_TOO_OLD, /* not found, but it may have been forgotten */
};

struct request_name request_name(const char *principal, const char *request_id);
/** The hash of what is asked: type, version and body; who asked, and when, are no part of it. */
void request_hash(uint32_t type, uint32_t version, struct span body, uint8_t out[DIGEST_BYTES]);
/** @param filter  may be NULL, here and in request_remember() */
enum request_state request_find(struct store *store, struct arena *arena, const struct request_filter *filter,
                                const struct request_name *name, const uint8_t body_hash[DIGEST_BYTES],
                                struct request *out);
/** What is remembered of it, whatever its body was. */
bool request_recall(struct reader reader, struct arena *arena, const char *principal, const char *request_id,
                    struct request *out);
/** When a request of this id that is applied now may be forgotten. */
uint64_t request_expires_ms(const struct store_meta *meta, const char *request_id);
/** Call it for a new leader's first command, before the state's time moves on to `time_ms`. A long gap before that command
 * counts as an outage. */
void request_note_election(struct store_meta *meta, uint64_t time_ms);
/** Can it be remembered? @param urgent  may it take one of the table's last rows? */
bool request_has_room(struct store *store, const struct request_name *name, bool urgent);
void request_remember(struct store *store, struct request_filter *filter, const struct request_name *name,
                      const struct request *request);
/** Removes what has expired at `time_ms`, the earliest first: at most `count_max` (which is at most
 * REQUEST_EXPIRE_TICK_MAX) from the table, and as many dated ones. */
void request_expire(struct store *store, uint64_t time_ms, uint32_t count_max);
/** When the next may leave, rounded up; 0: none is remembered. */
uint64_t request_next_deadline_ms(struct view *view);
