/* Health monitors in the state: one a plan, for the stage that is open.
 *
 * The leader finds in view_monitor_tasks() what is due. It begins a watch (monitor.start, with the settings as
 * they were resolved then), gathers samples and commits one monitor.check at a time; the rule (monitor_rule.h)
 * decides when that is applied. What a decision leads to stands in the same entry: the record, the kill
 * switch, and the plan's way back or its pause.
 *
 * The plan keeps the settings that it came with, and a gate (struct plan_monitor): a watched stage is promoted
 * only once its monitor has passed, or somebody has acknowledged that it expired degraded.
 *
 * A watch belongs to one run of the stage's clock: a plan that was paused is watched anew. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "fsm/rollout/health/monitor_rule.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/view.h"

struct apply;
struct json_t;

#define MONITOR_TASKS_MAX 64u /* plans that are looked at together */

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

/* --- commands --- */

struct monitor_start { /* monitor.start */
    const char *plan_id, *stage_id;
    struct monitor_settings settings; /* resolved */
};
struct monitor_report { /* monitor.check */
    const char *plan_id;
    uint64_t watch, number;
    struct monitor_check sums;
};
struct monitor_request { /* monitor.stop, monitor.acknowledge */
    const char *plan_id, *reason;
};
extern const struct schema monitor_start_schema, monitor_report_schema, monitor_request_schema;

/* --- for the plan machine --- */

/** Does this `monitor` of a new plan ask for one? */
bool monitor_is_given(struct span value);
/** Reads what rollout.create says of a monitor. @return false after apply_refuse() */
bool monitor_take(struct apply *apply, struct reader reader, struct span given, struct plan_monitor *out);
/** Files a plan whose open stage is watched (key 'W'), or no longer. */
void monitor_file(struct apply *apply, const struct plan *plan);
/** Closes the gate for a stage that opens. */
void monitor_stage_opened(struct plan *plan);
/** Has the open stage yet to pass its monitor? */
bool monitor_awaited(const struct plan *plan);
/** Are the hosts of the open stage watched, also once it may be left? */
bool monitor_watches(const struct plan *plan, uint32_t level);

/* --- for whoever shows or feeds it --- */

/** The kill switch that a rollback would activate; NULL: none */
const char *monitor_switch(struct reader reader, const struct monitor_settings *settings,
                           const char *artifact, struct arena *arena);
/** When a check wasn't healthy last whose rollback would activate the switch, by the state's time; 0: never. */
uint64_t monitor_unhealthy_ms(struct reader reader, const char *kill_switch);
/** Is it about the run of the stage that is open now? */
bool monitor_current(struct reader reader, const struct plan *plan, const struct monitor *self);
bool monitor_read(struct reader reader, const char *plan_id, struct arena *arena, struct monitor *out);

/** One plan whose open stage is watched. Times are the state's. */
struct monitor_task {
    const char *plan_id, *stage_id, *artifact, *version, *previous_version;
    uint64_t stage; /* whose hosts are watched; PLAN_STAGE_NONE: those of all stages */
    uint64_t hosts; /* that run the version */
    uint64_t watch; /* 0: none runs, and one has to begin */
    uint64_t began_ms;
    bool passed; /* it goes on until the stage is left */
    bool over;   /* it has ended, and waits for a person */
    uint64_t next_number, next_ms;
    struct monitor_settings settings; /* while a watch runs: resolved; before: of the plan, then of flags */
};
/** @param after  only plans whose ids are behind this one's; "" for the first
 * @param out    room for MONITOR_TASKS_MAX; texts are in the arena  @return how many */
uint32_t view_monitor_tasks(struct view *self, const char *after, struct arena *arena,
                            struct monitor_task *out);
/** Visits the versions that are watched, one for each plan. */
typedef void monitor_version_fn(void *context, const char *artifact, const char *version);
void view_monitor_versions(struct view *self, monitor_version_fn *visit, void *context);
/** Visits the hosts of a task, in order of their names. @return false to stop */
typedef bool monitor_host_fn(void *context, const char *host);
void view_monitor_hosts(struct view *self, const struct monitor_task *task, monitor_host_fn *visit,
                        void *context);
/** What the plan rolls out. @return ERROR_NOT_FOUND with a sentence */
enum error_code view_monitor_artifact(struct view *self, const char *plan_id, struct arena *arena,
                                      struct plan_artifact *out, struct error *error) MUST_USE;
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
