/* Reads of plans and monitors, for routes and for the leader. They change nothing. */
#pragma once

#include "fsm/rollout/record/plan.h"
#include "fsm/view.h"

struct json_t;

/* --- monitor_view.c --- */

#define MONITOR_GUARDED_HOSTS_MAX 1000u /* new hosts in one check of a guarded plan, and as many old ones */
#define MONITOR_TASKS_MAX         64u   /* plans that are looked at together */

/** One plan whose open stage is watched. Times are the state's. */
struct monitor_task {
    const char *plan_id, *stage_id, *artifact, *version, *previous_version;
    const char *old_name, *new_name; /* of the workers that it compares, if it brings no version */
    uint64_t stage;                  /* whose hosts are watched; PLAN_STAGE_NONE: those of all stages */
    uint64_t hosts;                  /* that run the version */
    uint64_t watch;                  /* 0: none runs, and one has to begin */
    uint64_t began_ms;
    bool is_guarded;                /* then only requests are counted: its plan judges health and silence */
    bool is_rolled_back;            /* its hosts are those that went back */
    bool has_detail;                /* see struct release_detail */
    const char *canary;             /* whose signs are watched; NULL: none */
    bool is_old_sick;               /* at the last check */
    bool accepts_old_sick;          /* a person has let it continue beside them */
    struct monitor_counts baseline; /* of the updated hosts */
    struct plan_prometheus prometheus;
    uint64_t plan_began_ms; /* by the wall clock */
    bool has_served;        /* a check of this guarded plan has counted a request */
    bool passed;            /* it goes on until the stage is left */
    bool over;              /* it has ended, and waits for a person */
    uint64_t next_number, next_ms;
    struct monitor_settings settings; /* while a watch runs: resolved; before: of the plan, then of flags */
};
/** Visits the versions that are watched, one for each plan. */
typedef void monitor_version_fn(void *context, const char *artifact, const char *version);
/** Visits the hosts of a task, in order of their names. @return false to stop */
typedef bool monitor_host_fn(void *context, const char *host);

/** @param after  only plans whose ids are behind this one's; "" for the first
 * @param out    room for MONITOR_TASKS_MAX; texts are in the arena  @return how many */
uint32_t view_monitor_tasks(struct view *self, const char *after, struct arena *arena,
                            struct monitor_task *out);
void view_monitor_versions(struct view *self, monitor_version_fn *visit, void *context);
void view_monitor_hosts(struct view *self, const struct monitor_task *task, monitor_host_fn *visit,
                        void *context);
/** What the plan rolls out. @return ERROR_NOT_FOUND with a sentence */
enum error_code view_monitor_artifact(struct view *self, const char *plan_id, struct arena *arena,
                                      struct plan_artifact *out, struct error *error) MUST_USE;
/** Is the host changing to another version of the artifact, or restarting it by order? */
bool view_monitor_host_is_switching(struct view *self, const char *host_id, const char *artifact);
/** See evidence_count_neighbours(). @param time_ms  the state's */
uint64_t view_monitor_count_neighbours(struct view *self, const struct monitor_task *task,
                                       const char *host_id, uint64_t time_ms);
/** On which side of a comparison a host is, by the plan's record of it. */
enum monitor_side { SIDE_UNKNOWN, SIDE_OLD, SIDE_NEW, SIDE_OF_OTHER_PLAN };
enum monitor_side view_monitor_host_side(struct view *self, const char *plan_id, const char *host);
/** Is the host in the plan's scope? Only for a guarded plan, which has all of those on record. */
bool view_monitor_has_host(struct view *self, const char *plan_id, const char *host);
/** Since when a host has run the plan's version, by the state's time; 0: it doesn't. */
uint64_t view_monitor_host_since(struct view *self, const char *plan_id, const char *host);
/** What a plan's description says of its monitor: {gate, state, decision, reason}; null: it has none. */
struct json_t *monitor_summary(struct view *self, const struct plan *plan, struct arena *arena);
/** All monitors, by their plans' ids. */
enum error_code view_monitors(struct view *self, const struct page *page, struct json_t **out,
                              struct error *error) MUST_USE;
/** @return ERROR_NOT_FOUND with a sentence */
enum error_code view_monitor(struct view *self, const char *plan_id, struct json_t **out,
                             struct error *error) MUST_USE;

/* --- plan_known.c --- */

#define PLAN_KNOWN_MAX       10000u /* nodes that are looked at */
#define PLAN_KNOWN_NAMED_MAX 10u
struct plan_known {
    uint64_t count;
    uint64_t silent, down, ungrouped; /* of those with an agent; the last lack the label of one_per */
    const char *first_down;
    const char *node_ids[PLAN_KNOWN_NAMED_MAX]; /* the first of them */
};

/** @param stages  one for each stage of the plan, all zero; the texts are in the arena */
void plan_known(struct reader reader, const struct plan *plan, struct arena *arena,
                struct plan_known *stages);

/* --- plan_nobody.c --- */

/** Why no host is in the target: "no host has site=Shop; 4 have site=shop". Looks at PLAN_KNOWN_MAX hosts for each label.
 */
const char *plan_nobody(struct reader reader, const struct plan_target *target, struct arena *arena);

/* --- plan_trial_view.c --- */

/** What rollout.create would answer where it refuses. */
struct plan_refusal {
    uint32_t code;     /* enum result_code; RESULT_OK: it doesn't */
    struct bytes body; /* a msgpack map; the caller's, from bytes_init() on */
};

extern const struct schema plan_trial_shape;
/** Makes the plan that rollout.create would make now, for nothing but its description (plan_trial_shape).
 *
 * @param principal  who asks
 * @param refusal    says why there would be no plan; `out` isn't set then
 * @param out        a new reference */
enum error_code view_plan_trial(struct view *self, const struct plan_create *request, const char *principal,
                                const char *credential, uint64_t now_ms, struct plan_refusal *refusal,
                                struct json_t **out, struct error *error) MUST_USE;

/* --- wanted_view.c --- */

struct plan_wish {
    const char *version; /* NULL: nothing */
    const char *why;
    bool is_older;     /* its plan is, than that of what the host runs */
    bool no_rollback;  /* the way there crosses such a version */
    bool leaves_bad;   /* what it runs now was taken back */
    bool is_rollback;  /* the way there is one */
    bool is_immediate; /* and its pace is */
    bool is_final;     /* what it runs now must never start again */
    bool must_abort;   /* the version that the host is switching to was taken back */
    bool retry_is_one_way, retry_is_rescue, retry_is_older;
    bool needs_lease, despite_drain, despite_window;
    enum shadow shadow;
    uint64_t recalled_ms; /* when a person last took back what it runs; 0: never */
    const char *retry;    /* the version that it may try again while nothing serves; NULL: none */
    bool has_no_way_back, way_back_has_failed; /* so it keeps a version that was taken back */
    const char
        *released_by; /* the newest completed plan for the host; NULL: there is none, or it is a removal */
};

struct version_difference;
/** See fsm/fleet/adoption.h. @return false: the host has what the plans want in the end, or there is no such host */
bool plan_find_difference(struct reader reader, const char *host_id, const char *artifact,
                          struct arena *arena, struct version_difference *out);

struct host;
struct host_facts;
/** As plan_wanted(), with `must_abort` and `retry`. @param facts  as the host reports them now */
void plan_wanted_by_facts(struct reader reader, const struct host *host, const char *artifact,
                          const struct host_facts *facts, struct arena *arena, struct plan_wish *out);
/** Was this version undone with `--final` on this host? */
bool plan_is_final(struct reader reader, const struct host *host, const char *artifact, const char *version);
/** What a host should run of an artifact, and why, in words. @return false: there is no such host */
bool plan_wanted(struct reader reader, const char *host_id, const char *artifact, struct arena *arena,
                 struct plan_wish *out);

/* --- leftover_view.c --- */

/** Has the artifact releases, of which none covers the host?
 * @param labels  gets labels of the host that no host in those releases has, or NULL if there are none; may be NULL */
bool plan_leaves_host(struct reader reader, const struct host *host, const char *artifact,
                      const char **labels, struct arena *arena);
