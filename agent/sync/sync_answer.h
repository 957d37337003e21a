/* Reads what the control plane answers. No I/O, clock or lock.
 *
 * Threads: any. */
#pragma once

#include <stdint.h>

#include "agent/agent.h"
#include "agent/relay/relay_fleet.h"
#include "base/arena.h"
#include "base/bytes.h"
#include "base/error.h"
#include "base/log_question.h"

#define OFFERS_MAX       AGENT_ARTIFACTS_MAX
#define RELAY_ORDERS_MAX 16u
#define SYNC_TAG_BYTES   65u

struct flags_base;

/** The last answer that this host followed: whoever answers tells by it whether he is behind. */
struct seen {
    const char *cluster_id; /* NULL: none so far */
    uint64_t generation, index;
};

struct sync_answer {
    struct seen seen;
    const char *history;   /* names the answer's state; "": it has none */
    struct span reference; /* if `is_ahead`: the cluster's flags, only to be compared; bytes 0: as before */
    bool is_ahead;         /* this host has seen what the cluster has lost */
    bool stale, stay;      /* see struct node_answer */
    bool remembered;       /* see repeater.h */
    const char *hold;      /* why nothing new may be activated now; NULL: it may */
    uint64_t sync_after_ms;
    struct offer offers[OFFERS_MAX];
    uint32_t offer_count;
    uint32_t prefetch_count; /* of those, with `is_prefetch` */
    struct agent_restart restarts[OFFERS_MAX];
    uint32_t restart_count;
    const struct revision *revisions; /* of settings */
    size_t revision_count;
    enum maintenance_order maintenance;
    const struct stop_order *stops;
    size_t stop_count;
    const struct one_off_order *one_offs;
    size_t one_off_count;
    const char **canary_of, **settings_canary_of, **no_way_back; /* names of artifacts */
    size_t canary_count, settings_canary_count, no_way_back_count;
    const char *labels;  /* that the cluster has for this host; NULL: as before */
    uint64_t node_level; /* the highest that its node understands; 0: unknown */
    struct relay_remote relay_orders[RELAY_ORDERS_MAX];
    uint32_t relay_order_count;
    struct span flags; /* a file, whole; bytes 0: this host has it */
    bool flags_killed_only;
    struct span staged;               /* its staged flag changes, packed; bytes 0: as before */
    char unread[ERROR_MESSAGE_BYTES]; /* what was passed over, and why; "": nothing */
    struct span order;                /* of `flags`, packed */
    const char *zone, *members_tag;   /* "": none */
    const char **members;             /* their URLs */
    size_t member_count;              /* 0: as before */
    struct log_question log_question; /* its id is NULL: none */
    struct json_t *logs;              /* the answer to it, for the next request; sync.c owns it */
    /* Only of the second stream: */
    const char *switch_tag, *notice_tag, *file_tag; /* "": none */
    const char **rollbacks;                         /* ids of offers */
    const char **withdrawn;                         /* names of artifacts */
    size_t rollback_count, withdrawn_count;
    uint64_t staged_count;
    uint64_t asked; /* the index of an open question; 0: there is none */
};

/** Members that this version doesn't know are left aside; what it knows must be as it should.
 * @param arena  gets all that the answer points to */
enum error_code sync_read(struct span text, struct arena *arena, struct sync_answer *out,
                          struct error *error) MUST_USE;
/** The same for an answer that may have a difference, with the errors of flags_base_expand(). */
enum error_code sync_read_with_base(struct span text, struct flags_base *base, struct arena *arena,
                                    struct sync_answer *out, struct error *error) MUST_USE;
/** The list of staged flag changes. @return a new reference; NULL: as before */
struct json_t *sync_staged(const struct sync_answer *answer);
/** See agent/flags/switch_order.h. @return a new reference; NULL: the answer has no flags */
struct json_t *sync_order(const struct sync_answer *answer, bool is_second);

/** What is kept of `seen` over a restart. */
void seen_pack(const struct seen *seen, struct bytes *out);
enum error_code seen_unpack(struct span packed, struct arena *arena, struct seen *out,
                            struct error *error) MUST_USE;
