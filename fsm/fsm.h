/* The state machine: the same log gives the same state, the same results and the same digest on every node.
 *
 * Threads: fsm_apply on one thread at a time, and fsm_describe not meanwhile; fsm_flush and fsm_checkpoint on
 * another beside it; a struct view is made and used on any thread. No locks, clocks, random numbers or
 * floating point in fsm/. */
#pragma once

#include <stdint.h>

#include "base/arena.h"
#include "base/entry.h"
#include "base/error.h"
#include "base/limits.h"
#include "fsm/command_type.h"
#include "fsm/tally.h"
#include "fsm/trail/audit.h"

struct fsm;
struct json_t;

#define FSM_FORMAT 1u /* of an entry's envelope */

/** What this build understands: fsm/build.c, in whose place tests link that of a next build. */
struct fsm_build {
    uint32_t level, schema;
    const struct command_type *commands; /* that later levels brought: new types, new handlers of old ones */
    uint32_t command_count;
    const struct migration *migrations; /* fsm/cluster/migration.h */
    uint32_t migration_count;
};
extern const struct fsm_build fsm_build;
#define FSM_LEVEL  (fsm_build.level)  /* of behaviour: the highest */
#define FSM_SCHEMA (fsm_build.schema) /* of the store's keys and records: the highest */

/** How an id begins that a node made for a client without one: remembered for minutes, not for a day. */
#define REQUEST_ID_NODE         '.'
#define REQUEST_ID_NODE_BYTES   34u /* that, 32 hex digits, and a NUL */
#define REQUEST_ID_RANDOM_BYTES 10u
/** Such an id: six bytes of the state's time, its date, and then the random ones. */
void request_id_make(uint64_t time_ms, const uint8_t random[REQUEST_ID_RANDOM_BYTES],
                     char out[REQUEST_ID_NODE_BYTES]);
/** @return when a node made this id, in state time; 0: the id has no date */
uint64_t request_id_date_ms(const char *request_id);
/** For an id made by a node that doesn't know the state's time yet: the latest date, which is never too old. */
#define REQUEST_DATE_UNKNOWN_MS ((1ull << 48) - 1)

struct fsm_state {
    char cluster_id[CLUSTER_ID_BYTES];
    uint64_t generation;
    uint64_t index, term;
    uint64_t time_ms; /* the state's own: it neither leaps nor runs backwards */
    int64_t ahead_ms; /* of the wall clock */
    uint64_t configuration_index;
    struct span configuration; /* borrowed until the next apply */
    uint8_t digest[DIGEST_BYTES];
    uint32_t level, schema;
    uint64_t audit_seq;
    uint64_t break_glass_count;      /* that nobody else has looked at yet */
    uint8_t authority[DIGEST_BYTES]; /* the pin of the one that took over last; all 0: none has */
    uint64_t active_switch_count;    /* kill switches */
    uint64_t tally[TALLY_COUNT];
};

enum error_code fsm_open(const char *folder, bool create, struct fsm **out, struct error *error) MUST_USE;
/** For describing, verifying and views only: no file of it changes. */
enum error_code fsm_open_read(const char *folder, struct fsm **out, struct error *error) MUST_USE;
void fsm_close(struct fsm *self);
/** Where the index of the entry at work is noted, 0 between groups: whoever survives this process reads it there. */
void fsm_note_applying(struct fsm *self, _Atomic uint64_t *place);
/** Tells the store which cluster and generation it belongs to (from the log's identity, after opening and
 * when a cluster is formed or joined); written at once when it is news, no part of the digest.
 * @return ERROR_CORRUPT when it belongs to another cluster or to a later generation */
enum error_code fsm_identify(struct fsm *self, const char *cluster_id, uint64_t generation,
                             struct error *error) MUST_USE;

/** Makes the store nobody's, durably: what is restored belongs to a new cluster, which fsm_identify() names.
 */
enum error_code fsm_disown(struct fsm *self, struct error *error) MUST_USE;

/** Gives a state that fsm_disown() has freed the tokens, roles, issuers, break-glass, authority and removed members of `today`.
 * @return ERROR_CONFLICT: `today` is another cluster's, and nothing was written */
enum error_code fsm_keep_access(struct fsm *self, struct fsm *today, struct error *error) MUST_USE;
/** Does who may use the cluster depend on this logged command? */
bool fsm_access_depends_on(struct span command);

/** Applies consecutive entries (the first is applied index + 1) as one WriteBatch with the index and the
 * digest.
 *
 * @param results  results[i] answers entries[i]; bodies are borrowed until the next call
 * @return ERROR_BUSY: nothing written, call again with the same group; ERROR_NO_SPACE likewise; ERROR_INVALID
 * for an entry this build does not understand (higher level, unknown command): nothing of the group was
 * written and the node must stop; ERROR_CORRUPT, ERROR_IO */
enum error_code fsm_apply(struct fsm *self, const struct entry *entries, uint32_t count,
                          struct result *results, struct error *error) MUST_USE;
void fsm_describe(const struct fsm *self, struct fsm_state *out);
/** The audit records that the last group left, oldest first: each as msgpack by audit_schema, behind its
 * length (4 bytes, big-endian). Borrowed until the next group. */
struct fsm_records {
    struct span packed;
    uint32_t count;
    const uint64_t *hosts; /* span_hash() of the id of each host whose record or access has changed */
    uint32_t host_count;
    bool flags;    /* a flag or a kill switch was written */
    bool switches; /* a kill switch was */
    bool members;  /* a member or the cluster's label was */
    bool access;   /* a name that is no host's may have lost its access */
};
struct fsm_records fsm_records(const struct fsm *self);
enum error_code fsm_flush(struct fsm *self, struct error *error) MUST_USE;
/** Before a stop: whoever applies or flushes waits for no merge of tables any more. From any thread. */
void fsm_close_soon(struct fsm *self);
enum error_code fsm_checkpoint(struct fsm *self, const char *folder, struct error *error) MUST_USE;
/** Reads everything that is on the disk and checks its checksums. Blocks: not on the loop thread.
 * @return ERROR_CORRUPT */
enum error_code fsm_verify(struct fsm *self, struct error *error) MUST_USE;
/** What any use of the store, views included, has found damaged since it was opened. From any thread.
 * @return false: nothing */
bool fsm_damage(struct fsm *self, struct error *out);

/* --- commands --- */

const struct command_type *command_by_name(const char *name); /* NULL: unknown */
const struct command_type *command_by_type(uint32_t number);
const struct command_type *command_at(uint32_t position); /* all of them, from 0; NULL past the last */

/** Encodes one command as it stands in the log: [format, level, wall_ms, type, version, request_id,
 * principal, body, source]. Appended to `out`.
 * @param body  a struct of the type's schema, already validated
 * @param request_id  "": not remembered, for what the leader itself proposes and may repeat
 * @return ERROR_TOO_BIG past COMMAND_BYTES_MAX */
enum error_code command_encode(const struct command_type *type, const char *request_id, const char *principal,
                               uint64_t wall_ms, const void *body, struct bytes *out,
                               struct error *error) MUST_USE;
#define PREVIEW_TOKEN_BYTES 33u /* 32 hex digits and a NUL */
/** Whose command it is, and how it came in. */
struct command_origin {
    enum audit_source source;
    const char *request_id, *principal;
    const char
        *credential;     /* id of the token or certificate that has proven it: it must still be good when the
                               command is applied. NULL: none has */
    const char *preview; /* the token of a preview, which must still hold then; NULL or "": none */
};
enum error_code command_encode_from(const struct command_type *type, const struct command_origin *origin,
                                    uint64_t wall_ms, const void *body, struct bytes *out,
                                    struct error *error) MUST_USE;
/** The level of an encoded command: until it is stamped, the level that brought it, or 1 if all have it. A
 * leader whose cluster is below refuses it: it would stop the nodes of the older build. */
uint32_t command_level(const void *command, size_t command_bytes);
/** Sets the time (and level) of an encoded command in place: they have a fixed width and place. The leader's
 * last touch. */
void command_stamp(void *command, size_t command_bytes, uint64_t wall_ms, uint32_t level);
/** What a forwarded or stored command says of itself; the texts are in the arena. The body is checked against
 * its schema too: whoever proposes a command that came as bytes asks this first, since a committed one that
 * nobody understands stops every node. ERROR_INVALID says what is wrong. */
struct command_header {
    uint32_t level, type, version;
    uint32_t source; /* enum audit_source */
    uint64_t wall_ms;
    const char *request_id, *principal;
};
enum error_code command_inspect(struct span command, struct arena *arena, struct command_header *out,
                                struct error *error) MUST_USE;

/* --- reading: a consistent view, from any thread --- */

struct view;
/** @return NULL never; release it soon: it pins what it sees. */
struct view *view_open(struct fsm *self);
void view_close(struct view *self);
uint64_t view_index(const struct view *self);
/** When it was last changed, by the wall clock. */
uint64_t view_wall_ms(const struct view *self);

/* Each answers ready JSON (a new reference) as interface.md shapes it; ERROR_NOT_FOUND with a sentence. */
struct page {       /* of a list */
    uint32_t limit; /* 1 .. 1,000 */
    /* Opaque text of an earlier answer; NULL: from the start; a damaged one is ERROR_INVALID. */
    const char *cursor;
    const char *find;  /* only rows that have this in their name, in any case; NULL: all */
    uint32_t rows_max; /* to look at, where leaving one out is costly; 0: VIEW_PAGE_ROWS_MAX */
};
enum error_code view_plan(struct view *self, const char *plan_id, struct json_t **out,
                          struct error *error) MUST_USE;
/** The same with the soak clocks as they stand at `now_ms`, when that is later than the view's time. */
enum error_code view_plan_at(struct view *self, const char *plan_id, uint64_t now_ms, struct json_t **out,
                             struct error *error) MUST_USE;
/** {"items": [a node of the plan]} @param state  NULL: all, in the order of their ids */
enum error_code view_plan_nodes(struct view *self, const char *plan_id, const char *state,
                                const struct page *page, struct json_t **out, struct error *error) MUST_USE;
enum error_code view_plan_node(struct view *self, const char *plan_id, const char *node_id,
                               struct json_t **out, struct error *error) MUST_USE;
/** The artifact's newest plan that started and was not cancelled, whole. */
enum error_code view_artifact_plan(struct view *self, const char *artifact, uint64_t now_ms,
                                   struct json_t **out, struct error *error) MUST_USE;
/** What `undo` would take back of an artifact, and where its hosts would go (undo_shape).
 * @param version  NULL: the one that most hosts run
 * @return ERROR_NOT_FOUND where no host with an agent follows its plans: there the newest plan is meant */
enum error_code view_undo(struct view *self, const char *artifact, const char *version, struct json_t **out,
                          struct error *error) MUST_USE;
/** {"items": [{plan_id, phase, current_stage_id, created_at, updated_at, ...}], "next_cursor"} @param phase
 * NULL: all */
enum error_code view_plans(struct view *self, const char *phase, const struct page *page, struct json_t **out,
                           struct error *error) MUST_USE;
/** {"stuck_plans": [...]}; looks only, with the view's time or `now_ms` when later. */
enum error_code view_stuck(struct view *self, uint64_t threshold_ms, uint64_t now_ms, struct json_t **out,
                           struct error *error) MUST_USE;
/** {stage_phase, gates[] {kind, passed, detail}, manual_approved, all_passed} */
enum error_code view_gates(struct view *self, const char *plan_id, const char *stage_id, uint64_t now_ms,
                           struct json_t **out, struct error *error) MUST_USE;
/* Static properties of rollback targets, without a view (offline preview): rollback_targets() in
 * fsm/rollout/rollback/targets.h. */
/** What would happen to this resource now, and its preview_token. */
enum error_code view_preview(struct view *self, const char *target, const char *resource,
                             const char *strategy, struct json_t **out, struct error *error) MUST_USE;
enum error_code view_flag(struct view *self, const char *key, struct json_t **out,
                          struct error *error) MUST_USE;
enum error_code view_flags(struct view *self, const struct page *page, struct json_t **out,
                           struct error *error) MUST_USE;
/** All of them in one list. */
enum error_code view_flags_all(struct view *self, struct json_t **out, struct error *error) MUST_USE;
enum error_code view_switch(struct view *self, const char *name, struct json_t **out,
                            struct error *error) MUST_USE;
enum error_code view_switches(struct view *self, const struct page *page, struct json_t **out,
                              struct error *error) MUST_USE;
/** Leadership history, newest first: [{term, node_id, name, acquired_at, ended_at, cause}]. */
enum error_code view_epochs(struct view *self, uint32_t limit, struct json_t **out,
                            struct error *error) MUST_USE;
/** Backups on record, newest first: [{backup_id, status, node, path, checksum, index, term, bytes,
 * created_at,
 * ...}]. */
enum error_code view_backups(struct view *self, struct json_t **out, struct error *error) MUST_USE;
/** Wall time of the newest whole one up to `wall_ms`, or 0. One from the future: a clock was ahead. */
uint64_t view_backup_newest_ms(struct view *self, uint64_t wall_ms);
/** The one that this request made, while requests are remembered; NULL: none, or the store fails.
 * @param wall_ms  now; a new reference is returned */
struct json_t *view_backup_asked(struct view *self, const char *principal, const char *request_id,
                                 uint64_t wall_ms);
enum error_code view_backup(struct view *self, const char *backup_id, struct json_t **out,
                            struct error *error) MUST_USE;
enum error_code view_members(struct view *self, struct json_t **out, struct error *error) MUST_USE;
/** {level, possible, held_by, members}: the committed level, and how far it can be raised. */
enum error_code view_level(struct view *self, struct json_t **out, struct error *error) MUST_USE;
/** {schema, target, level, steps, refused, rehearsal, running}: the state's schema, where this build can
 * bring it, and what stands between. */
enum error_code view_migration(struct view *self, struct json_t **out, struct error *error) MUST_USE;
/** Plain structs for the node itself; ERROR_NOT_FOUND when unknown. Texts are in the arena. */
struct member_info {
    uint64_t node_id;
    const char *name, *url, *address, *version;
    const char *browser_url; /* NULL: `url` */
    uint32_t role;           /* as last recorded: enum member_role's numbers */
    uint32_t level;          /* the highest that its build understands, by its last report */
    bool removed;
    bool stays_standby; /* it isn't promoted unless somebody asks for it */
    struct span key;    /* SHA-256 of its public key; empty: it has told none */
    bool lost;          /* removed by a forced quorum */
};
enum error_code view_member(struct view *self, uint64_t node_id, struct arena *arena, struct member_info *out,
                            struct error *error) MUST_USE;
enum error_code view_member_list(struct view *self, struct arena *arena, struct member_info **out,
                                 uint32_t *count, struct error *error) MUST_USE;

/** A change of the membership that somebody asked for: the body of member.change. */
enum {
    MEMBER_CHANGE_PROMOTE,
    MEMBER_CHANGE_DEMOTE,
    MEMBER_CHANGE_REMOVE,
    MEMBER_CHANGE_REPLACE,
    MEMBER_CHANGE_COUNT
};
struct member_change_request {
    uint32_t kind;
    const char *member, *replacement; /* names, or ids as 16 hex digits */
    const char *reason;
    bool force;
};
/** The same as it stands in the state: key 'c'. */
enum { MEMBER_CHANGE_OPEN, MEMBER_CHANGE_DONE, MEMBER_CHANGE_FAILED };
struct member_change {
    uint64_t index, time_ms; /* where and when it was asked for */
    uint32_t kind;
    uint64_t node_id, replacement_id; /* the latter 0 unless it is a replacement */
    const char *member, *replacement; /* their names then */
    bool force;
    const char *principal, *reason, *request_id;
    uint32_t state;
    uint64_t ended_index, ended_seq; /* where it ended, and the audit record about that */
    const char *detail;              /* failed: why */
};
extern const char *const member_change_kinds[MEMBER_CHANGE_COUNT];
/** @param index  where it was asked for; 0: the one that is open
 * @return ERROR_NOT_FOUND */
enum error_code view_member_change(struct view *self, uint64_t index, struct arena *arena,
                                   struct member_change *out, struct error *error) MUST_USE;
/** What member.change would say now: a result code, and a sentence when it would refuse. */
uint32_t view_member_change_check(struct view *self, const struct member_change_request *body,
                                  struct arena *arena, struct member_change *out, const char **why);

/** Audit records, newest first (or oldest first), `visit` returns false to stop. The record is borrowed
 * during the call. */
enum error_code view_audit(struct view *self, const struct audit_filter *filter, bool oldest_first,
                           uint64_t from_seq, bool (*visit)(void *context, const struct audit_record *record),
                           void *context, struct error *error) MUST_USE;
/** The first record that a request left, for as long as the request is remembered: this is how whoever asks
 * again learns what became of an operation.
 * @return ERROR_NOT_FOUND: it left none, or none is known any more */
enum error_code view_audit_of_request(struct view *self, const char *principal, const char *request_id,
                                      struct arena *arena, struct audit_record *out,
                                      struct error *error) MUST_USE;
uint64_t view_audit_last(const struct view *self);
/** Where the trail begins: behind the anchor, if it was pruned. @return the first record's seq */
uint64_t view_audit_anchor(struct view *self, struct audit_anchor *out);
#define AUDIT_KEEP_DAYS_MAX 36500u
/** What goes: exactly one of the first three is set. The body of audit.prune. */
struct audit_prune {
    uint64_t before_seq;
    uint64_t before; /* ms */
    uint64_t keep_days;
    const char *reason;
};
/** What audit.prune would answer now: {pruned, first_seq, anchor_seq, anchor_hash, anchor_time, held_by}. */
enum error_code view_audit_prune(struct view *self, const struct audit_prune *body, struct json_t **out,
                                 struct error *error) MUST_USE;
/** The digest as it was at `index`: the view's own, or a multiple of FSM_DIGEST_EVERY. ERROR_NOT_FOUND when
 * none is kept there. */
#define FSM_DIGEST_EVERY 1024u
enum error_code view_digest(struct view *self, uint64_t index, uint8_t out[DIGEST_BYTES],
                            struct error *error) MUST_USE;

/** {principal, roles, changed_at, changed_by, reason} of each who has a role. */
enum error_code view_roles(struct view *self, const struct page *page, struct json_t **out,
                           struct error *error) MUST_USE;
/** {credential_id, principal, kind, added_at, expires_at, added_by, reason}: tokens and certificates. */
enum error_code view_credentials(struct view *self, const struct page *page, struct json_t **out,
                                 struct error *error) MUST_USE;
/** {principal, reason, began_at, until, active}: whoever took a role for a while, until somebody has looked. */
enum error_code view_break_glass(struct view *self, const struct page *page, struct json_t **out,
                                 struct error *error) MUST_USE;
/** Time passes also while nothing changes: what follows judges by this one, if it is later than the view's. */
void view_pass_time(struct view *self, uint64_t time_ms);

/* --- what the leader must do next --- */

#define FSM_DEADLINE_SWEEP 1u /* work waits, like hosts to compare: soon, a bounded part in each tick */
/** The state's earliest deadline (soak end, start_at, stuck threshold, request expiry, pruned records) in
 * state time; 0: none. */
uint64_t view_next_deadline_ms(struct view *self, uint64_t stuck_after_ms);
/** Actions that were requested and have no outcome yet (ha_leader_resign), oldest first. */
struct open_action {
    uint64_t index, term; /* where it was requested */
    const char *kind;     /* "failover" */
    const char *resource;
    const char *request_id;
};
enum error_code view_open_actions(struct view *self, struct arena *arena, struct open_action **out,
                                  uint32_t *count, struct error *error) MUST_USE;
