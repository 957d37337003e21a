/* Rollout plans: an artifact goes to the fleet stage by stage, each stage behind gates, and comes back on a
 * rollback.
 *
 * Plans of one artifact know of each other: a node belongs to the plan whose version it runs (plan_owner.c).
 *
 * The transitions are a table in plan_table.c; the code asks it, documents print it. What a plan looks like
 * at rest is struct plan (key 'p'); a node's progress is struct plan_node (key 'n'), a record of its own, so
 * that a plan with many nodes stays small: the plan keeps counters only.
 *
 * Invariants, checked by plan_check() before every write of a plan:
 *   (1) at most one stage is open, and it is the current one; a plan in a terminal phase has none;
 *   (2) stages before the current one are promoted, halted or rolled_back; those after it are pending;
 *   (3) a soak clock runs only for the open stage of an active plan;
 *   (4) the nodes of all stages and of none together are `node_count`;
 *   (5) a plan waits in the due queue (key 'D') exactly under `due_ms`, and among the unmoved (key 'u')
 *       exactly while it can be stuck, at a time no later than plan_still_since_ms();
 *   (6) a published plan waits in the queue of starts (key 'S') instead, under `start_ms`.
 *
 * All times are the state's, but for those by the wall clock: `start_ms` and `approved_ms`. Who reads a plan
 * through a view gets all of them by the wall clock. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/comparison.h"
#include "base/levels.h"
#include "base/schema/schema.h"
#include "fsm/rollout/health/monitor_rule.h"
#include "fsm/rollout/health/release_score.h"
#include "fsm/rollout/record/plan_flags.h"
#include "fsm/rollout/record/plan_slots.h"
#include "fsm/rollout/record/plan_start.h"
#include "fsm/tally.h"

struct arena;

#define PLAN_STAGES_MAX 64u
#define PLAN_GATES_MAX  4u /* of one stage: each kind once */
#define PLAN_LISTED_NODES_MAX                                                                                \
    1024u /* named in `nodes` of all stages together: publishing enrols them in one entry */
#define PLAN_LABELS_MAX              32u     /* of one selector, and of one node */
#define PLAN_NODES_MAX               100000u /* enrolled in one plan; the next unknown one is refused */
#define PLAN_SOAK_SECONDS_MAX        31536000u
/* How long an agent watches a new version, which it takes back if it ends again and again: limits.crash_seconds. */
#define PLAN_HEALTHY_SECONDS_DEFAULT 60u
#define PLAN_DETAIL_BYTES_MAX        1024u /* of a node's report */

/* One entry's share of work that may be large; the rest waits for the next tick. */
#define PLAN_WAVE_NODES_MAX   1024u /* nodes that are offered the previous version, or given up */
#define PLAN_REPORT_NODES_MAX 16u   /* the same for a node's report: ticks do the rest */
#define PLAN_ROUND_UNITS      1024u /* of comparing hosts; each some 10 us */
#define PLAN_TICK_PLANS_MAX   64u   /* plans whose time has come */
#define PLAN_TICK_STUCK_MAX   64u   /* plans found stuck */

/* How long a revert wave waits for nodes that don't answer, unless the rollback says otherwise. */
#define PLAN_WAVE_SECONDS_DEFAULT 300u
#define PLAN_WAVE_SECONDS_MAX     604800u
/** Plans of one artifact that run at the same time and are told when a node goes on to a newer one. */
#define PLAN_SIBLINGS_MAX         64u
/** Plans that were rolled back, one after the other, and whose versions a rollback skips. */
#define PLAN_WAY_BACK_MAX         16u

enum plan_phase {
    PLAN_DRAFT,
    PLAN_PUBLISHED, /* only while start_at lies ahead */
    PLAN_ACTIVE,
    PLAN_PAUSED,
    PLAN_COMPLETED,
    PLAN_CANCELLED,
    PLAN_ROLLED_BACK,
    PLAN_PHASE_COUNT
};
enum stage_phase {
    STAGE_PENDING,
    STAGE_OPEN,
    STAGE_PROMOTED,
    STAGE_HALTED,
    STAGE_ROLLED_BACK,
    STAGE_PHASE_COUNT
};
enum gate_kind { GATE_TIME_SOAK, GATE_MANUAL, GATE_HEALTH, GATE_SUCCESS_RATIO, GATE_KIND_COUNT };
enum node_state {
    NODE_PENDING, /* known to the plan, nothing offered */
    NODE_OFFERED,
    NODE_ACTIVATED,
    NODE_FAILED,
    NODE_REVERT_OFFERED,
    NODE_REVERTED,
    NODE_REVERT_FAILED,
    NODE_SUPERSEDED, /* runs a newer plan's version: nobody waits for it here */
    NODE_STATE_COUNT
};
#define NODE_STATES_REPORTED NODE_SUPERSEDED /* those before it are what a node may say */
enum revert_pace {
    REVERT_IMMEDIATE,
    REVERT_STAGED /* stage by stage, the next when the last has answered */
};
enum revert_policy { REVERT_PREVIOUS, REVERT_KEEP };
enum revert_state {
    REVERT_NONE,     /* the plan is not rolled back */
    REVERT_RUNNING,  /* nodes wait for the offer, or for their answer */
    REVERT_DONE,     /* every node has answered */
    REVERT_KEPT,     /* asked for: nodes keep what they run */
    REVERT_NO_TARGET /* the plan names no previous version */
};
enum deadline_act { DEADLINE_WAITS, DEADLINE_HALTS, DEADLINE_ROLLS_BACK, DEADLINE_ACT_COUNT };
enum recover_strategy { RECOVER_RETRY, RECOVER_ROLLBACK, RECOVER_SKIP_FAILED };

extern const char *const plan_phase_names[PLAN_PHASE_COUNT];
extern const char *const stage_phase_names[STAGE_PHASE_COUNT];
extern const char *const gate_kind_names[GATE_KIND_COUNT];
extern const char *const node_state_names[NODE_STATE_COUNT];
extern const char *const deadline_act_names[DEADLINE_ACT_COUNT];
extern const char *const recover_strategy_names[3];
extern const char *const revert_pace_names[2];
extern const char *const revert_policy_names[2];
extern const char *const revert_state_names[5]; /* enum revert_state */

/* --- what an operator writes --- */

struct plan_artifact {
    const char *name, *version, *url;
    struct span sha256;           /* 32 bytes, or none */
    const char *previous_version; /* what a rollback returns to; NULL: it can't */
    const char *signature;        /* base64; agents with trusted keys ask for it */
    bool no_rollback;             /* no rollback goes to a version before it */
};

/** One of the three, or a share of those with labels; none means every node. */
struct plan_target {
    uint64_t percent; /* 1 .. 100: plan_target.h; a later stage's percentage includes the earlier ones' */
    struct field_pair *labels; /* all must match */
    size_t label_count;
    const char **nodes;
    size_t node_count;
};

struct plan_gate {
    uint32_t kind;
    uint64_t seconds;     /* time_soak */
    uint64_t min_percent; /* success_ratio */
    uint64_t min_nodes;   /* health, success_ratio: that must have answered; 0: one */
};

struct plan_stage_spec {
    const char *stage_id;
    struct plan_target target;
    struct plan_gate *gates;
    size_t gate_count;
    uint64_t deadline_seconds; /* a node that hasn't answered by then has failed; 0: none */
    uint32_t on_deadline;      /* what follows when the gates fail then: enum deadline_act */
    uint64_t max_parallel;     /* hosts that have an offer and haven't answered; 0: all at once */
    uint64_t healthy_seconds;  /* a node counts once it has run the version so long; 0: plan_proof.c */
};

/** Counters in the leader's Prometheus, which then replace what agents count. */
struct plan_prometheus {
    const char *errors, *requests; /* selectors; NULL: it isn't used */
    const char *host_label;
};
extern const struct schema plan_prometheus_schema, plan_guard_spec_schema;
/** @return ERROR_INVALID unless all three can go into a query as they are */
enum error_code plan_prometheus_check(const struct plan_prometheus *self, struct error *error) MUST_USE;

/** Whether a version has a probe, or counters. Only its archive tells, and the cluster doesn't open that. */
enum plan_check { PLAN_CHECK_UNKNOWN, PLAN_CHECK_PRESENT, PLAN_CHECK_ABSENT };

/** Makes a plan guarded (gates/guard.h). */
struct plan_guard_spec {
    uint64_t prove_seconds; /* 0: the plan is an ordinary one */
    const char **despite;   /* findings that don't refuse it */
    size_t despite_count;
    bool scope_assumed;         /* nobody has named the scope, so it must be that of all earlier plans */
    bool has_matchers;          /* unused; old commands and records have it */
    const char **approve_after; /* stages that also need an approval */
    size_t approve_after_count;
    uint64_t early_percent, quarter_percent, max_parallel; /* 0: the default */
    struct plan_prometheus prometheus;
    bool has_compare, skip_promote; /* see gates/compare_gate.h */
    bool prove_assumed;             /* a policy's default replaces prove_seconds */
    bool is_pace_capped;            /* by a policy: max_parallel counts only below the default */
    const char *canary;             /* HOST or LABEL=VALUE; NULL: any host */
    /* Since level 8: */
    uint32_t probe, counters; /* enum plan_check */
    const char **without;     /* settings that it doesn't inherit; never stored */
    size_t without_count;
};

struct plan_create { /* rollout.create */
    const char *plan_id;
    struct plan_artifact artifact;
    struct plan_stage_spec *stages;
    size_t stage_count;
    struct span monitor;
    const char *reason;
    bool publish;
    uint64_t start_at;
    struct plan_guard_spec guard;
    const char *one_per;
    struct plan_flags flags; /* no part of the command; only flags.release fills it */
};
struct plan_request { /* rollout.publish, .pause, .resume, .cancel */
    const char *plan_id, *reason;
};
struct plan_halt { /* rollout.halt */
    const char *plan_id, *stage_id, *reason;
};
struct plan_recover { /* rollout.recover */
    const char *plan_id;
    uint32_t strategy;
    const char *reason;
    uint32_t pace, policy;
    uint64_t wave_seconds; /* 0: PLAN_WAVE_SECONDS_DEFAULT */
    bool despite_no_rollback;
    bool despite_way_back;
    bool despite_down, despite_one_per; /* in a rollback that is under way, these change nothing else */
    bool despite_window;
    bool is_final;
    const char **with_plans; /* older plans of the same undo */
    size_t with_plan_count;
};
struct plan_approve { /* rollout.gate.approve */
    const char *plan_id, *stage_id, *reason;
};
struct plan_evaluate { /* rollout.evaluate */
    const char *plan_id, *stage_id;
};
struct plan_report { /* rollout.node */
    const char *plan_id, *node_id;
    uint32_t state;
    const char *version, *detail;
    struct field_pair *labels;
    size_t label_count;
};

extern const struct schema plan_artifact_schema, plan_target_schema, plan_create_schema, plan_request_schema,
    plan_halt_schema, plan_recover_schema, plan_approve_schema, plan_evaluate_schema, plan_report_schema;

/* --- what the store holds --- */

/** Nodes of one stage (or of none) by where they are. */
struct plan_counts {
    uint64_t state[NODE_STATE_COUNT];
    uint64_t exposed; /* run the plan's version, and were not offered the previous one: key 'N' lists them */
    /* since the trail last told of this stage */
    uint64_t activated_untold, failed_untold, reverted_untold, revert_failed_untold;
    uint64_t queued;   /* pending hosts that get their offer when others have answered */
    uint64_t unproven; /* activated nodes that don't count yet (plan_proof.c) */
    uint64_t called;   /* pending hosts of a guarded plan that get their offer as soon as they answer */
    uint64_t harmed;   /* activated hosts on which the version of a guarded plan is failing */
    uint64_t unheard;  /* activated hosts without a healthy answer to the stage's last question */
    uint64_t
        reverting;   /* hosts that were serving, and now switch back in a staged rollback without a budget */
    uint64_t parked; /* offered hosts that wait for their window or for a slot */
    uint64_t waiting[CLAIM_COUNT];
};

struct plan_stage {
    struct plan_stage_spec spec;
    uint32_t phase;
    uint64_t opened_ms, closed_ms; /* 0: not yet */
    bool clock_running;            /* its soak clock */
    uint64_t clock_since_ms;       /* while it runs */
    uint64_t clock_ms;             /* what had gathered before */
    bool forced;                   /* promoted by skip_failed */
    bool approved;                 /* the manual gate */
    const char *approved_by, *approve_reason;
    uint64_t approved_ms;
    struct plan_counts counts;
    uint64_t deadline_ms; /* on its clock, when its nodes must have answered next; 0: by its deadline */
    uint64_t proven_ms;   /* when the next unproven node counts, or before; 0: none will */
    bool met;             /* a host was seen that may be in it */
    uint64_t idle_ms;     /* on its clock, when its hosts were known: soaks count from there */
    uint64_t
        counted_ms; /* of a share: hosts that enrolled before this moment are in it if their place is below */
    uint64_t share_end; /* this one, later ones by proportion */
    bool has_agents;    /* some of its hosts answer questions */
    uint64_t asked_ms;  /* when its gates had passed, and it asked its hosts once more; 0: never */
    bool is_omitted; /* it had no host when it was promoted. Its counts can't tell, since hosts come and go */
};

struct plan_revert {
    uint32_t state, pace, policy;
    uint64_t started_ms, ended_ms;
    uint64_t nodes;    /* that had activated */
    uint64_t stage;    /* where the wave is, */
    const char *after; /* and behind which node: it needn't look again at what it took off its list */
    uint64_t wave_seconds, offered_ms; /* how long it waits for answers, since its last offers */
    uint64_t given_up; /* stages, in the wave's order, whose silent nodes it no longer waits for, */
    uint64_t given_up_ms, silent; /* since when, and how many these are */
    const char
        *to; /* the version that hosts are offered: the newest before it that wasn't taken back itself */
};

/** Under which index keys the store has a plan; no part of its record, filled by loading. */
struct plan_place {
    bool there;
    uint32_t phase;
    uint64_t due_ms, filed_ms;
    bool scheduled, unmoved, stuck_recorded, uncounted;
    uint64_t revision;
    uint32_t revert_state;
    uint8_t stages[STAGE_PHASE_COUNT]; /* how many are in which phase */
};

/** The health monitor's gate, which fsm/rollout/monitor/monitor.h keeps. */
enum plan_gate_watched { PLAN_UNWATCHED, PLAN_WATCHED, PLAN_WATCH_PASSED };
struct plan_monitor {
    uint32_t gate;                    /* of the stage that is open, or opens next */
    struct monitor_settings settings; /* as the plan gives them */
    uint64_t until_ms;                /* when its watch ends as planned; 0: none has begun */
};

/** Errors after a guarded plan has completed, as of when they were found. */
struct plan_regression {
    uint64_t failing, hosts; /* 0: there is none */
    uint64_t error_rate_bps; /* on the failing hosts */
    uint64_t wall_ms;
};

enum rehearsal_stage { REHEARSAL_OPEN, REHEARSAL_PROVEN, REHEARSAL_SKIPPED }; /* its canary stage */

struct plan_guard {
    struct plan_guard_spec spec;
    struct release_score score;
    uint64_t searches; /* for a canary: each is less choosy than the last */
    const char *canary;
    uint64_t look_ms,
        misses; /* when to look at the canary again, and how often in a row it hadn't answered */
    bool lost_canary;
    bool has_completed; /* also if it was rolled back later */
    bool has_started;   /* on some host, as opposed to a failed download */
    uint64_t failures;  /* hosts on which it has failed */
    const char *harm;   /* why it is rolled back automatically; NULL: it isn't */
    bool wait_recorded; /* since it last moved, the trail has said that it waits for a person */
    struct plan_regression regression;
    bool is_cause_uncertain; /* the errors have outlasted its automatic rollback */
    struct answer_comparison comparison;
    bool comparison_accepted;
    uint64_t rehearsal;       /* enum rehearsal_stage */
    bool has_failed_requests; /* one of its `failures` was by overwhelming evidence. Since level 8 */
};

/** See policy/enforce.h. */
struct plan_policy {
    const char *author;  /* the account of `created_by`; NULL: it has none */
    bool may_override;   /* its `despite` was permitted under a required policy */
    bool keeps_to_scope; /* its previous_version is no way back for other hosts */
    const char **notes;  /* what a new plan has from policies and earlier plans; no part of the record */
    size_t note_count;
    /* Since level 8: */
    uint64_t filled;    /* POLICY_BIT() of the settings that come from a policy */
    bool drops_one_per; /* it was created with one_per: none */
};

#define PLAN_STAGE_NONE 0xffffu /* where a stage's index is meant: in no stage's target */

/** Only kinds/ asks for it. */
enum plan_kind_id { PLAN_KIND_RELEASE, PLAN_KIND_SETTINGS, PLAN_KIND_RESTART, PLAN_KIND_COUNT };

struct plan {
    const char *plan_id;
    struct plan_artifact artifact;
    struct plan_stage *stages;
    size_t stage_count;
    const char *reason, *created_by;
    uint32_t phase;
    uint64_t current;  /* index of the stage that is, or was last, open */
    bool started;      /* a stage was opened */
    uint64_t revision; /* rises with every change of phase, stage or gate; preview tokens stand on it. Node
                          reports leave it */
    uint64_t created_ms, updated_ms, published_ms, ended_ms; /* 0: not yet */
    uint64_t start_ms;                                       /* start_at; 0: at once */
    uint64_t moved_ms; /* its stage, an activation or an operator moved it */
    uint64_t due_ms;   /* its time in the due queue; 0: not in it */
    bool unmoved;      /* stands among the unmoved */
    uint64_t filed_ms; /* its time among them; put right when it falls due */
    bool stuck_recorded;
    struct plan_counts outside; /* nodes that are in no stage's target */
    uint64_t node_count;
    struct plan_revert revert;
    const char *last_actor, *last_reason; /* of the newest verb */
    struct plan_monitor monitor;
    bool halted;         /* offers nothing until skip_failed; ask plan_halted() */
    uint64_t leaving;    /* a skipped stage, from 1, whose waiting nodes go on to the next one; 0: none */
    uint64_t order;      /* among the plans of its artifact: the later start is higher; ask plan_order() */
    bool scheduled;      /* stands in the queue of starts */
    uint64_t hosts_seen; /* the stage whose queue was last looked through, */
    const char *hosts_after; /* up to this host */
    bool retrying;           /* unused; old records have it */
    /* Moments: */
    uint64_t retried_ms;  /* 0: never */
    uint64_t repeated_ms; /* it was taken back, for the last time so far */
    struct plan_guard guard;
    struct plan_flags flags;
    bool despite_no_rollback; /* as a rollback has asked */
    bool was_frozen;          /* when it was last saved */
    uint64_t thawed_ms;       /* its deadlines start over from then */
    uint64_t despite_ms; /* by the wall clock: freezes that it names and that began by then don't hold it */
    uint64_t rules;      /* ask plan_has_old_rules() */
    const char
        *superseded_by; /* the plan that has replaced it: it is cancelled, but its version isn't withdrawn */
    struct plan_budget budget;
    const char *one_per; /* a label: of the hosts with one value, only one may be out. NULL: none */
    struct plan_policy policy;
    uint64_t kind;           /* enum plan_kind_id. Since level 8 */
    struct plan_start start; /* a plan that has this has no version */
    /* No part of the record, filled by loading for a command: */
    const struct budget_pool *pool; /* NULL outside a lineup */
    const char *frozen_by;          /* a kill switch; NULL: none. Ask plan_is_frozen() */
    bool unsettled;                 /* hosts are still compared */
    bool doubted;                   /* another plan of its version was taken back since its stage opened */
    bool has_fleet;                 /* there are hosts with an agent */
    struct plan_place stored;
    struct arena *arena; /* of the texts that it keeps; no part of the record, filled by loading and making */
    uint32_t level;      /* of the cluster; no part of the record, filled by loading and making */
};

struct plan_node {
    const char *node_id;
    uint32_t state;
    uint64_t stage; /* index; PLAN_STAGE_NONE: in no stage's target */
    bool exposed;   /* see plan_counts */
    const char *version, *detail;
    struct field_pair *labels;
    size_t label_count;
    uint64_t enrolled_ms, updated_ms, activated_ms;
    bool queued, unproven; /* see plan_counts */
    uint64_t proven_ms;    /* when it counts; 0: it does, or isn't well */
    bool there; /* its record is stored, with key 's' for these two. No part of it, filled by loading */
    uint32_t stored_state;
    uint64_t stored_stage;
    const char *back_on; /* a host says which version it went back to; NULL: the plan's previous one */
    /* Of hosts with an agent: */
    bool ran;           /* it has run the version, and hasn't given it up since */
    uint64_t late_ms;   /* the moment at which it missed a deadline; 0: it didn't */
    uint64_t failed_ms; /* the moment at which it gave the version up */
    bool answers;       /* a report proves it, so `proven_ms` is only when to look at it again */
    bool called, harmed, unheard, reverting; /* see plan_counts */
    bool has_failed;                         /* it is among the guard's failures */
    uint64_t deferred_ms; /* it was on hold or outside its window, and isn't called before then */
    struct node_budget budget;
    bool parked;        /* see plan_counts */
    const char *output; /* the last lines of the version, which it has left in a rollback */
    /* Since level 8: */
    bool is_shielded; /* from the monitor: its errors are another plan's, or older than its repair */
    bool
        was_cut_short; /* it had begun to switch when the plan was rolled back, so the version may have served unseen */
    bool had_offer; /* at that time, so it may have switched without saying so */
    struct node_start start;
};

extern const struct schema plan_schema, plan_node_schema;
