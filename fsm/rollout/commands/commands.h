/* The ways into the plans: the commands of operators, news from hosts, and the tick. */
#pragma once

#include "fsm/apply.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/view.h"

struct destinations;

/* --- plan_verbs.c --- */

/* Each verb either refuses and returns false, or makes its change and saves the plan. */

struct plan_verdict { /* what the answer says beside the plan */
    enum plan_phase previous_phase;
    bool already_halted, approved, promoted;
    const char *message;
    const char *stage_id;                    /* of halt, approve */
    const struct destinations *destinations; /* of a rollback */
};

/** Refuses when the table forbids it. */
bool plan_permit(struct apply *apply, const struct plan *plan, enum plan_event event);
bool plan_publish(struct apply *apply, struct plan *plan, const char *reason, struct plan_verdict *verdict);
bool plan_pause(struct apply *apply, struct plan *plan, const char *reason, struct plan_verdict *verdict);
bool plan_resume(struct apply *apply, struct plan *plan, const char *reason, struct plan_verdict *verdict);
bool plan_cancel(struct apply *apply, struct plan *plan, const char *reason, struct plan_verdict *verdict);
bool plan_halt_stage(struct apply *apply, struct plan *plan, const char *stage_id, const char *reason,
                     struct plan_verdict *verdict);
bool plan_approve_gate(struct apply *apply, struct plan *plan, const char *stage_id, const char *reason,
                       struct plan_verdict *verdict);
bool plan_recover_with(struct apply *apply, struct plan *plan, const struct plan_recover *request,
                       struct plan_verdict *verdict);
/** The message in the answer to a rollback. */
const char *plan_rollback_message(struct apply *apply, const struct plan *plan,
                                  const struct plan_verdict *verdict);
/** The answer's body: the members that all verbs share; the caller appends `more` pairs. */
struct bytes *plan_answer(struct apply *apply, const struct plan *plan, const struct plan_verdict *verdict,
                          uint32_t more);

/* --- plan_create.c --- */

/** Builds and checks a new plan. @return false after apply_refuse() */
bool plan_make(struct apply *apply, const struct plan_create *request, struct plan *out);
/** Builds and checks a new plan against what the reader sees: the one code for commands and for trials.
 * @return false after apply_refuse() */
bool plan_make_over(struct apply *apply, struct reader reader, const struct plan_create *request,
                    struct plan *out);

/* --- plan_deadline.c --- */

/** Fails the nodes that haven't answered by the deadline, as many as `budget` allows. */
void plan_deadline_run(struct apply *apply, struct plan *plan, uint32_t *budget);
/** Does what the stage wants if its gates fail, once nobody is waited for any more. */
void plan_deadline_follow(struct apply *apply, struct plan *plan);

/* --- plan_guard.c --- */

/** Checks the approvals, the sizes of stages and Prometheus' counters. @return NULL: they are valid */
const char *plan_guard_find_fault(const struct plan_guard_spec *spec, struct arena *arena);
/** Gives a plan the stages of its kind, by `guard.spec`. */
void plan_guard_add_stages(struct plan *plan, struct plan_target scope);
/** @param given  only its kill switch and its error rate count */
void plan_guard_add_monitor(struct plan *plan, const struct monitor_settings *given);
/** Turns a new plan, whose one stage names the scope, into a guarded one. @return false after apply_refuse() */
bool plan_guard_make(struct apply *apply, struct reader reader, const struct plan_guard_spec *spec,
                     struct plan *plan);
/** Rolls a guarded plan back if it has done harm, and records that it waits for a person. */
void plan_guard_run(struct apply *apply, struct plan *plan);

/* --- plan_home.c --- */

/** The label keys that some releases have in common, with the newest one's values. */
struct home {
    struct field_pair *labels;
    size_t count;
    bool is_known;
};
/** Call it for each earlier plan, the newest first. @param arena  of the home */
void home_add_plan(struct home *self, const struct plan *earlier, struct arena *arena);
/** @return NULL: the plan keeps every key */
const char *home_find_loss(const struct home *self, const struct plan *plan);

/* --- plan_history.c --- */

enum plan_finding {
    FINDING_BYTES, /* a host has run this version with another digest */
    FINDING_WITHDRAWN, /* this version or digest reached a host, was rolled back, and hasn't been released since */
    FINDING_NEWER,     /* a plan that was created later has started meanwhile, or has replaced this version */
    FINDING_FAILURES,  /* the last three releases were all rolled back automatically */
    FINDING_SETTINGS,  /* a change of settings is running on its hosts */
    FINDING_UNCHECKED, /* it lacks the probe or the counters of the version that it replaces. Since level 8 */
    FINDING_SCOPE,     /* it drops a label that all earlier releases had. Since level 8 */
    FINDING_COUNT
};
struct plan_findings {
    const char *texts[FINDING_COUNT]; /* NULL: not found */
    bool covers_bytes;                /* FINDING_BYTES is about a plan that this one covers */
    const char *overtaken;            /* FINDING_NEWER, if it is about a plan that was created later */
    bool lacks_scope;                 /* a first release names no hosts, although there are environments */
    const char *other_scope;          /* a plan with other targets; NULL: there is none */
};
extern const char *const plan_finding_names[FINDING_COUNT];

/** What other plans for the same hosts say against one that hasn't started. The texts are in the plan's arena. */
struct plan_findings plan_findings(struct reader reader, const struct plan *plan);
/** The newest plan with other hosts in which the same file ran, was rolled back, and hasn't completed since.
 * @param is_certain  leaves out rehearsals, and errors that outlasted the rollback
 * @param out         in the arena */
bool plan_find_rollback_elsewhere(struct reader reader, const struct plan *plan, bool is_certain,
                                  struct arena *arena, struct plan *out);
/** The first finding that refuses the plan; FINDING_COUNT: none does. */
enum plan_finding plan_find_refusal(const struct plan *plan, const struct plan_findings *found);
/** @return false after apply_refuse() */
bool plan_history_permit(struct apply *apply, struct reader reader, const struct plan *plan);
/** A new plan without a URL takes the file of the newest plan of its version. */
void plan_history_fill_url(struct reader reader, struct plan *plan);

/* --- plan_host_news.c --- */

/** Has a host compared with the artifact's plans when the errands close, which the caller has opened. */
void plan_host_settle(struct apply *apply, const char *host_id, const char *artifact);
void plan_host_settle_all(struct apply *apply, const char *host_id); /* of all artifacts */

/* --- plan_monitor.c --- */

/** Does this `monitor` of a new plan ask for one? */
bool monitor_is_given(struct span value);
/** Reads what rollout.create says of a monitor. @return false after apply_refuse() */
bool monitor_take(struct apply *apply, struct reader reader, struct span given, struct plan_monitor *out);
/** If its author may reach only some hosts, the monitor gets no kill switch that they couldn't activate themselves. */
void monitor_limit_switch(struct apply *apply, struct reader reader, struct plan *plan);

/* --- plan_tick.c --- */

/** The tick's part: soaks, start_at, revert waves, stalls; at most the PLAN_TICK_*_MAX of plan.h, the rest stays
 * due.
 * @param stuck_after_ms  0: looks for no stalls */
void plan_tick(struct apply *apply, uint64_t stuck_after_ms);
/** The earliest time at which plan_tick() has something to do; 0: none. It may lie in the past. */
uint64_t plan_next_deadline_ms(struct view *view, uint64_t stuck_after_ms);

/* --- plan_freeze.c --- */

/** May it start, or go on? @return false after a refusal that says who has frozen it, why and until when */
bool plan_freeze_permit(struct apply *apply, struct reader reader, const struct plan *plan);

/* --- plan_obstacles.c --- */

/** @return false after a refusal */
bool plan_creation_permit(struct apply *apply, struct reader reader, struct plan *plan, bool publishes);
