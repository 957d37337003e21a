/* Keys, records and indexes of plans. Storage asks no gate and starts no work. */
#pragma once

#include "fsm/apply.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/view.h"

struct candidate;
struct host;

/* --- plan_keys.c --- */

struct store_key plan_key(const char *plan_id);
struct store_key plan_phase_key(enum plan_phase phase, const char *plan_id);
struct store_key plan_node_key(const char *plan_id, const char *node_id); /* node_id "": the prefix of all */
/** Nodes that a rollback has to bring back, by stage; node_id "": the prefix of a stage's. */
struct store_key plan_exposed_key(const char *plan_id, uint64_t stage, const char *node_id);
/** The nodes of a plan by state and stage: what is listed by state, fails at a deadline, or is named in a
 * record. node_id "": the prefix of a stage's. */
struct store_key plan_state_key(const char *plan_id, uint32_t state, uint64_t stage, const char *node_id);
struct store_key plan_state_prefix(const char *plan_id, uint32_t state);
struct store_key plan_due_key(uint64_t due_ms, const char *plan_id);
struct store_key plan_start_key(uint64_t start_ms, const char *plan_id);
struct store_key plan_unmoved_key(bool recorded, uint64_t filed_ms, const char *plan_id);
/** Takes a due, start or unmoved key apart; `plan_id` is in the arena. */
void plan_time_key_read(struct span key, size_t head, struct arena *arena, uint64_t *time_ms,
                        const char **plan_id);
/** The names at the ends of the index keys first <= key < limit, behind `head` bytes.
 * @param out  room for `count_max`; the names are in the arena
 * @return how many */
uint32_t plan_node_ids(struct apply *apply, const struct store_key *first, const struct store_key *limit,
                       size_t head, struct arena *arena, uint32_t count_max, const char **out);
/** Of a plan whose share has to be counted; plan_id "": the prefix of all. */
struct store_key plan_share_key(const char *plan_id);

/* --- plan_store.c --- */

#define PLAN_ARENA_BYTES (8u * 1024u * 1024u) /* one plan unpacked, and what its transitions record */
/** One node's record: its report was one command. Who reads many clears the arena in between. */
#define NODE_ARENA_BYTES (512u * 1024u)

/** A view gets all times by the wall clock, a command those of the state. */
bool plan_read(struct reader reader, const char *plan_id, struct arena *arena, struct plan *out);
/** The same without what its gates depend on beside itself. */
bool plan_read_alone(struct reader reader, const char *plan_id, struct arena *arena, struct plan *out);
/** Those two find only releases. This one finds only a start plan (record/plan_start.h), and reads it alone. */
bool start_plan_read(struct reader reader, const char *plan_id, struct arena *arena, struct plan *out);
/** As plan_read(), for the code that serves all kinds. */
bool plan_read_any(struct reader reader, const char *plan_id, struct arena *arena, struct plan *out);
/** As plan_read(), of a value met in a scan. */
bool plan_unpack(struct reader reader, struct span value, struct arena *arena, struct plan *out);
/** @return false after apply_refuse(RESULT_PLAN_NOT_FOUND) */
bool plan_load(struct apply *apply, const char *plan_id, struct plan *out);
/** Takes the plan out of the numbers in fsm/tally.h, as it is stored. */
void plan_uncount(struct apply *apply, const struct plan *plan);
bool plan_node_read(struct reader reader, const struct plan *plan, const char *node_id, struct arena *arena,
                    struct plan_node *out);
/** Its state alone, without its plan. @return false: the plan doesn't have the node */
bool plan_node_state(struct apply *apply, const char *plan_id, const char *node_id, uint32_t *out);
/** The same of a value met in a scan. */
bool plan_node_unpack(struct reader reader, const struct plan *plan, struct span value, struct arena *arena,
                      struct plan_node *out);
void plan_node_save(struct apply *apply, const struct plan *plan, struct plan_node *node);
/** Counts all plans, for fsm/tally.h. */
void plan_count(struct reader reader, uint64_t tally[TALLY_COUNT]);
/** Writes the record and moves its index keys. Commands call plan_save(), which first does what follows from their change. */
void plan_write(struct apply *apply, struct plan *plan);

/* --- monitor_store.c --- */

#define MONITOR_NO_SWITCH "none" /* as `switch`: a rollback activates none */

struct monitor { /* key 'w' */
    const char *plan_id;
    uint64_t number;    /* of the watch: a plan's first is 1 */
    uint64_t stage;     /* by its place in the plan */
    uint64_t clock_ms;  /* since when that stage's clock was running */
    uint64_t activated; /* hosts that ran the version at the last check */
    struct monitor_watch watch;
    const char *ended_by, *end_reason; /* who stopped or acknowledged it */
    bool acknowledged;
};
extern const struct schema monitor_schema;

/** Files a plan whose open stage is watched (key 'W'), or no longer. */
void monitor_file(struct apply *apply, const struct plan *plan);
/** The kill switch that a rollback would activate; NULL: none */
const char *monitor_switch(struct reader reader, const struct monitor_settings *settings,
                           const char *artifact, struct arena *arena);
/** The same for a plan. A guarded one activates only the switch that it names, also if that was deleted since. One outside
 * production activates none. */
const char *plan_switch(struct reader reader, const struct plan *plan,
                        const struct monitor_settings *settings, struct arena *arena);
/** The kill switch that freezes it; NULL: none. @param start_ms  one that ends by then doesn't count */
const char *plan_find_freeze(struct reader reader, const struct plan *plan, uint64_t start_ms);
/** Is it about the run of the stage that is open now? */
bool monitor_current(struct reader reader, const struct plan *plan, const struct monitor *self);
bool monitor_read(struct reader reader, const char *plan_id, struct arena *arena, struct monitor *out);
struct store_key monitor_plan_key(const char *plan_id); /* "": the prefix of all */
void monitor_write(struct apply *apply, const struct monitor *self);
void monitor_delete(struct apply *apply, const char *plan_id);

/* --- plan_budget.c --- */

/** Takes from an entry's budget what was done for one node or host. What was written for it counts,
 * too: `before` is what store_entry_bytes() said. */
void plan_spend(const struct apply *apply, uint32_t cost, size_t before, uint32_t *budget);
/** What changing it takes of an entry's budget: large labels count as several nodes. */
uint32_t plan_node_cost(const struct plan_node *node);
/** Must the rest of this entry's work wait for another one? */
bool plan_wrote_enough(const struct apply *apply);

/* --- plan_index.c --- */

#define PLAN_STARTED_MAX  (2 * PLAN_SIBLINGS_MAX) /* plans of one artifact that are looked at for a host */
#define PLAN_LINEUP_BYTES (PLAN_STARTED_MAX * PLAN_ARENA_BYTES) /* all of them unpacked */

struct plan_owner { /* key 'H' */
    const char *plan_id;
    uint64_t order; /* of its start: milliseconds since the epoch, made unique */
};
extern const struct schema plan_owner_schema;

/** Files a plan under its artifact and version, from its start on. */
void plan_file(struct apply *apply, const struct plan *plan);
/** Of a flag plan that has ended, and has no hosts left. */
void plan_unfile(struct apply *apply, const struct plan *plan);
/** The key that files a started plan under its version. */
struct store_key plan_version_key(const struct plan *plan);
struct store_key plan_version_prefix(const char *artifact, const char *version);
/** The place of a plan that starts now: behind all others, whatever the clock says. */
uint64_t plan_order_next(struct apply *apply, const char *artifact);
/** The newest started plan of the artifact that was not cancelled. @return NULL: none */
const char *plan_newest(struct reader reader, const char *artifact, struct arena *arena);
/** Started plans of the artifact, newest first; cancelled ones only if hosts may have taken their version. @return how many */
uint32_t plan_started(struct reader reader, const char *artifact, struct arena *arena, uint32_t count_max,
                      const char **plan_ids);
/** The ended plans that are too old for plan_started(), newest first. @return how many */
uint32_t plan_started_earlier(struct reader reader, const char *artifact, struct arena *arena,
                              uint32_t count_max, const char **plan_ids);
/** The next artifact in the order of names that has such a plan. @param artifact  "": the first; may be `out`
 * @return false: there is none, and `out` is as it was */
bool plan_artifact_after(struct reader reader, const char *artifact, char out[NAME_BYTES_MAX + 1]);
/** Was another plan of its version rolled back since its stage opened? Then it opens no further stage before `retry` or
 * `skip_failed`. */
bool plan_version_doubted(struct reader reader, const struct plan *plan);
/** The newest plan of a version. @return NULL: none */
const char *plan_of_version(struct reader reader, const char *artifact, const char *version,
                            struct arena *arena);
/** The same among the plans that may have this host, or else have had it: a plan for other hosts doesn't choose its file.
 * Below level 8, it does if there is no other. */
const char *plan_of_version_for(struct reader reader, const struct candidate *who, const char *artifact,
                                const char *version, struct arena *arena);
/** A newer plan whose version the node runs. @return NULL: none */
const char *plan_owner_newer(struct apply *apply, const struct plan *plan, const char *node_id);
struct store_key plan_owner_prefix(const char *artifact);
/** The plan that a value under that prefix names; in the arena. */
bool plan_owner_unpack(struct reader reader, struct span value, struct arena *arena, const char **plan_id);
struct store_key plan_owner_key(const char *artifact, const char *node_id);
struct plan_owner plan_as_owner(const struct plan *plan);
bool plan_owner_is_newer(const struct plan_owner *a, const struct plan_owner *b);
/** The running plans of the artifact that started before this one, newest first. @return how many */
uint32_t plan_older_running(struct apply *apply, const struct plan *plan, const char *out[PLAN_SIBLINGS_MAX]);

/* --- plan_reach.c --- */

typedef void plan_reach_fn(void *context, const char *artifact);

/** The plan has started: hosts that may be in its stages will find its artifact. */
void plan_reach_file(struct apply *apply, const struct plan *plan);
void plan_reach_unfile(struct apply *apply, const struct plan *plan); /* only a flag plan */
/** An artifact may be visited more than once, or in vain. */
void plan_reach_find(struct reader reader, const struct host *host, plan_reach_fn *visit, void *context);

/* --- round_store.c --- */

#define ROUND_ALL "" /* artifacts: where the agenda stands, and its lists */

struct round { /* key 'y' artifact */
    bool runs;
    const char *at;      /* all up to this host were compared; NULL: none was */
    const char *until;   /* the last one of the round; NULL: it ends behind the last host of all */
    bool begins_anew;    /* the end of all hosts lies ahead of `until` */
    uint64_t raised_ms;  /* it is the first one since plan_take_over(), at this moment; 0: it isn't */
    uint64_t first, end; /* the numbers of the lists, from `first` on and before `end` */
};

struct round_list { /* key 'e' artifact \0 number */
    const char **hosts;
    size_t host_count;
};

struct round_agenda {    /* key 'y' */
    uint64_t artifacts;  /* that have a round or lists */
    const char *served;  /* the last one that had its turn */
    uint64_t first, end; /* lists of hosts that have yet to find their artifacts */
};

/** Has all hosts compared with the artifact's plans. */
void plan_round_begin(struct apply *apply, const char *artifact);
/** The same for plan_take_over(), at this moment. */
void plan_round_begin_raised(struct apply *apply, const char *artifact, uint64_t raised_ms);
/** The moment of plan_take_over(), if the artifact's round is the first one since; else 0. */
uint64_t plan_round_raised_ms(struct apply *apply, const char *artifact);
/** Has only these hosts compared. @param artifact  NULL: they have yet to find those that may concern them */
void plan_round_join(struct apply *apply, const char *artifact, const char **hosts, size_t count);
bool plan_round_has_lists(struct apply *apply, const char *artifact);
/** Are hosts still to be compared for the artifact? Its gates judge nothing until they are. */
bool plan_round_waits(struct reader reader, const char *artifact);
bool plan_rounds_wait(struct view *view);
struct store_key round_key(const char *artifact);
struct round_agenda round_agenda_read(struct reader reader, struct arena *arena);
void round_agenda_write(struct apply *apply, const struct round_agenda *agenda);
/** Empty if nothing is to be compared for the artifact. */
struct round round_read(struct apply *apply, const char *artifact);
void round_write(struct apply *apply, const char *artifact, const struct round *round);
bool round_agenda_has_lists(const struct round_agenda *agenda);
/** Reads a list and deletes it. */
bool round_list_take(struct apply *apply, const char *artifact, uint64_t number, struct round_list *out);
