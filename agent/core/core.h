/* Decides what to do next for one artifact. It has no clock, no lock, and no I/O other than log lines, so the agent
 * (agent/install/unit.c) and the simulator drive the same code:
 *
 *     action = unit_step(core, event);  publish the report;  carry out the action;  its result is the next event
 *
 * Each state has one action. core.c has the table, and agent/README.md prints it.
 *
 * Invariants; check_invariants() asserts the first two after every step:
 *   (1) Each state goes with one step of the journal, and is entered only from the states that the table names.
 *   (2) Before a switch touches anything, its beginning is on disk. Until then an offer can be withdrawn; from then on the switch
 *       ends on one version or the other.
 *   (3) An offer is dealt with once, and its outcome is written to the journal before it is reported.
 *   (4) Before a `drain` runs, the `undrain` that it owes is on disk. */
#pragma once

#include "agent/core/report.h"
#include "agent/core/sides.h"
#include "agent/core/stuck_reader.h"
#include "agent/settings.h"
#include "agent/worker/keepers.h"

#define UNIT_LOOK_MS    500u  /* how often the worker is looked at; but see agent/install/rest.c */
#define UNIT_POLL_MS    100u  /* ... while it starts */
#define UNIT_SETTLED_MS 2000u /* a worker without a probe is up when it has run so long */

enum unit_state {
    STATE_RESTING,
    STATE_WATCHING,
    STATE_NOTING,
    STATE_RECORDING,
    STATE_SWEEPING,
    STATE_LOADING_DEBT,
    STATE_REPAYING,
    STATE_LOADING_DRAINER,
    STATE_UNDRAINING,
    STATE_LOADING_PREVIOUS,
    STATE_TAKING_SETTINGS,
    STATE_NOTING_SETTINGS,
    STATE_PREFETCHING,
    STATE_RETIRING,
    /* An offer, up to its switch: */
    STATE_CLEARING,
    STATE_FETCHING,
    STATE_CHECKING,
    STATE_CONFIRMING,
    STATE_ASKING_HOLD,
    STATE_ASKING_LEASE, /* also for a restart */
    STATE_YIELDING,
    STATE_INSPECTING,
    /* The switch: */
    STATE_BEGINNING,
    STATE_STALLED,
    STATE_RUNNING_BEFORE,
    STATE_NOTING_BEFORE,
    STATE_CLAIMING,
    STATE_NOTING_DRAIN,
    STATE_DRAINING,
    STATE_STOPPING,
    STATE_LINKING,
    STATE_APPLYING,
    STATE_STARTING,
    STATE_COMPARING,
    STATE_READING_LINK,
    /* The return after a failure: */
    STATE_BEGINNING_BACK,
    STATE_LOADING_BACK,
    STATE_NOTING_DRAIN_BACK,
    STATE_DRAINING_BACK,
    STATE_STOPPING_BACK,
    STATE_STALLED_BACK,
    STATE_LINKING_BACK,
    STATE_APPLYING_BACK,
    STATE_STARTING_BACK,
    STATE_REFUSING,
    STATE_STALLED_REFUSING,
    /* A restart of the worker: */
    STATE_RESTART_ASKING,
    STATE_RESTART_PREPARING,
    STATE_RESTART_BEGINNING,
    STATE_RESTART_LOADING,
    STATE_RESTART_NOTING_DRAIN,
    STATE_RESTART_DRAINING,
    STATE_RESTART_STOPPING,
    STATE_RESTART_SWAPPING,
    STATE_RESTART_STARTING,
    STATE_RESTART_RETURNING,
    STATE_RESTART_ENDING,
    /* Maintenance, or the machine's shutdown: */
    STATE_LEAVE_LOADING,
    STATE_LEAVE_NOTING_DRAIN,
    STATE_LEAVE_DRAINING,
    STATE_LEAVE_WAITING,
    STATE_LEAVE_STOPPING,
    STATE_AWAY,
    STATE_REJOINING,
    STATE_EXITED,
    UNIT_STATE_COUNT
};

/** What a driver does. Any action may fail with the event's `error`; its other results follow the arrow. */
enum unit_action_kind {
    ACTION_REST, /* for UNIT_LOOK_MS or until a wish changes; not if unit_has_work(). While `is_idle`, until the worker may have changed */
    ACTION_PAUSE, /* only `delay_ms` */
    ACTION_LOOK, /* at the version in use; starts its keeper if that is gone, unless the journal owes an `apply` -> look, loaded */
    ACTION_WRITE_JOURNAL, /* -> may_be_switching */
    ACTION_WRITE_RESTART,
    ACTION_WRITE_SETTINGS, /* the core's `revisions`, and the values of one that a node has given -> revisions */
    ACTION_SWEEP, /* removes versions that the journal doesn't name, and downloads; but not the core's `prefetch` */
    ACTION_FETCH,    /* verifies, downloads and unpacks `release`, unless it is on disk -> release, failure */
    ACTION_PREFETCH, /* the same for the core's `prefetch`, in one try, and without making room; ERROR_UNAVAILABLE: worth another */
    ACTION_CHECK, /* its links, its `check`, and a canary's `compare`; ERROR_CONFLICT: `check` didn't pass -> output */
    ACTION_HOLD, /* runs `command`; ERROR_BUSY: it says so, and why */
    ACTION_HOOK, /* runs `command`, for its version's `hooks_within` if `seconds` is 0; ERROR_CONFLICT: it didn't pass -> output */
    ACTION_LOAD, /* reads the manifest of `release`, and glances at that of `other` -> loaded, other, has_keeper, may_have_backup, free_mb */
    ACTION_CLAIM,     /* the same, and reserves what `release` needs: limits, links, and room for `current` */
    ACTION_STOP,      /* the worker and its keeper, of whichever version */
    ACTION_LINK,      /* points `current` and the links to `release` */
    ACTION_READ_LINK, /* -> release.sha256 */
    ACTION_START, /* starts a keeper for `release` unless it has one, and asks the probe once -> look.worker, probe, output */
    ACTION_COMPARE, /* the answers of both sides, if `release` has the command -> comparison */
    ACTION_EXIT,    /* leaves the worker as it is */
    UNIT_ACTION_COUNT
};

/** Its pointers lead into the core, and hold until the next step. */
struct unit_action {
    enum unit_action_kind kind;
    const struct release *release, *other; /* an empty one stands for no version */
    struct keeper_command command;
    uint64_t delay_ms; /* to wait first */
    bool keeps_watch;  /* pass a look to unit_note_look() every UNIT_LOOK_MS, if unit_may_look() */
    bool is_second;    /* the side that it acts on */
    bool only_signals; /* ACTION_STOP: it doesn't wait for the end */
    bool stops_both;   /* ACTION_STOP */
    bool reuses; /* ACTION_START: the worker is the spare, so it is probed although it may have exited once */
    bool is_idle;         /* ACTION_REST */
    bool wants_output;    /* ACTION_LOOK: also of a healthy worker that has exited */
    bool skips_command;   /* ACTION_CHECK */
    bool skips_probe;     /* ACTION_START */
    bool spares_download; /* ACTION_SWEEP: do nothing if a download could be resumed */
    /* Along with publishing the report: */
    const struct offer *dealt; /* for wishes_drop(); NULL: none */
};

/** A version's manifest, as far as decisions depend on it. */
struct version_traits {
    bool is_readable;
    bool has_worker, has_probe, has_hold, has_before, has_apply, has_drain, has_undrain, is_external,
        has_compare, no_rollback;
    bool may_back_up; /* it has a `before` hook, or says `restores: true` */
    bool says_restores;
    bool is_kept;      /* a keeper looks after its worker now */
    uint64_t start_ms; /* how long that may take to come up */
    uint64_t stop_ms, hooks_ms, warm_ms;
    uint16_t ports[ARTIFACT_SIDES]; /* zeros: it has none */
};

/** How long a start may take after so many that have failed: twice as long each time, unless the manifest has `start_within`. */
uint64_t retry_start_ms(const struct version_traits *traits, uint64_t failures);

struct unit_look {
    bool is_healthy; /* its worker is, or it needs none; never while the journal owes an `apply` */
    char why[KEEPER_REASON_BYTES]; /* not; "": no new reason */
    uint64_t passed_ms;            /* its probe has passed at this time or later; 0: the last one failed */
    struct keeper_status worker;
    struct worker_sample sample;
    char named[AGENT_READERS_MAX][NAME_BYTES_MAX + 1]; /* as in the report */
};

/** The result of the last action, and the surroundings at its end. */
struct unit_event {
    uint64_t now_ms, wall_ms; /* by the steady clock, and never 0; since 1970 */
    const struct unit_wishes *wishes;
    uint64_t lost_ms;      /* since when no node answers; 0: one does */
    bool has_staged_flags; /* that came after the core's `up_ms` */
    bool is_window_closed;
    bool awaits_neighbour; /* lease_awaits_neighbour() or leave_awaits_neighbour(), for any other artifact */
    uint64_t flag_staged_ms, flag_withdrawn_ms; /* of the last staged change that was taken back; 0: none */
    uint32_t window_opens_minute;

    struct error error;            /* ERROR_CLOSED: it was cancelled */
    enum artifact_failure failure; /* what kind of error that is */
    char output[DETAIL_BYTES];     /* the last lines of the command or the worker */
    struct release release;
    struct version_traits loaded, other;
    struct unit_look look;
    struct probe_result probe;
    struct revisions revisions; /* after a failed write: as they are on disk */
    struct answer_diff comparison;
    struct keeper_status spare; /* of the side that isn't in use, after any action; zeros: it has no keeper */
    uint64_t free_mb;           /* of memory, if the loaded version has ports */
    bool has_keeper;            /* of any version */
    bool may_have_backup;  /* one of the two versions, or one that is kept, may back up or can't be read */
    bool may_be_switching; /* after a failed write: the journal on disk says so, or can't be read */
};

struct prefetch {
    struct prefetch_wish wish;
    char former[SHA256_TEXT_BYTES]; /* an earlier wish, which may be on disk until the next sweep; "": none */
    uint64_t retry_at_ms;           /* UINT64_MAX: it is on disk, or given up */
    uint32_t failures;
};

/** A driver fills the first group, leaves the rest zero, and calls unit_core_start(). */
struct unit_core {
    const struct edge_settings *settings;
    struct journal journal;
    bool is_recorded; /* the journal is on disk as it is here */
    struct restart restart;
    struct revisions revisions;

    struct unit_report report;
    bool has_news; /* the control plane should hear the report; the driver clears this */

    enum unit_state state;
    uint32_t interrupts; /* that have cancelled this state's action */
    bool is_idle, needs_sweep;
    struct offer offer; /* that it works on; name "": none */
    bool is_offer_dealt;
    struct release prepared;  /* of that offer, or of the one that waits */
    bool is_prepared;         /* it is checked, and on disk */
    struct journal untouched; /* from before the newest switch, which may never begin */
    struct prefetch prefetch;
    struct hold hold;
    struct lease lease;
    struct sides sides;
    struct stuck_reader stuck_reader;
    struct version_traits loaded, other;
    struct rate_meter meter;
    uint64_t revision_answer; /* of the last wish for a revision that was tried */
    bool may_have_backup;     /* as of the last load */
    bool has_no_way_back;     /* a node has said so during this trial */
    bool was_applied;         /* the failed switch got as far as the worker */
    pid_t answered;           /* the starting worker that has passed its probe */
    uint64_t start_began_ms;  /* 0: the keeper is yet to be started */
    uint64_t up_ms;           /* when the version in use came up; 0: before the agent's start */
    uint64_t apply_at_ms;     /* when an owed `apply` may run again */
    uint64_t undrain_at_ms;   /* likewise */
    bool undrain_has_failed;
    bool drain_must_pass;          /* of the restart, or of leaving */
    uint64_t absence_ms;           /* when the report's `absence` was last set */
    uint64_t down_ms, retry_at_ms; /* since when nothing serves; when a failed version may be tried again */
    bool has_fallen_back;          /* to a version that nobody has ordered, since it last served for long */
    bool is_try_counted;           /* one that starts and then fails its trial has two outcomes */
    uint32_t slow_starts;          /* of new versions that ran out of time, since the host last served */
    char reason[DETAIL_BYTES];     /* why the version on trial has failed */
};

/** It starts at rest, so the first event needs no result. */
void unit_core_start(struct unit_core *self, const char *name);
struct unit_action unit_step(struct unit_core *self, const struct unit_event *event);

/* --- while an action lasts --- */

/** Should the action end now, with ERROR_CLOSED? This is the one test for it. */
bool unit_must_cancel(struct unit_core *self, const struct unit_wishes *wishes);
bool unit_has_work(const struct unit_core *self, const struct unit_wishes *wishes);
/** May a look lead to something although neither the worker nor a wish has changed? */
bool unit_awaits_time(const struct unit_core *self);
/** A look starts the worker. After maintenance, a host first gets some time to fetch the version that it should have. */
bool unit_may_look(const struct unit_core *self, uint64_t now_ms);
/** In STATE_LEAVE_WAITING: must the worker keep running for another artifact? @param is_needed  by its `start_after` */
bool leave_awaits_neighbour(const struct unit_core *self, enum absence neighbour, bool is_needed,
                            uint64_t now_ms);
/** @param event  with the results of ACTION_LOOK */
void unit_note_look(struct unit_core *self, const struct unit_event *event);
/** Makes the report say what the journal says. For a driver that has changed the journal itself, as when it has made room. */
void unit_note_journal(struct unit_core *self, enum unit_doing doing);

/* --- the table, for documents and tests --- */

typedef __uint128_t unit_state_set; /* a bit for each */

struct unit_state_row {
    const char *name;
    enum unit_state (*take_result)(struct unit_core *self, const struct unit_event *event);
    enum unit_action_kind action;
    enum journal_step step; /* STEP_COUNT: any */
    uint32_t interrupts;    /* bits that cancel its action; unit_interrupt_names[] has one name for each */
    unit_state_set successors;
};
#define UNIT_INTERRUPT_COUNT 5u
extern const struct unit_state_row unit_states[UNIT_STATE_COUNT];
extern const char *const unit_action_names[UNIT_ACTION_COUNT];
extern const char *const unit_interrupt_names[UNIT_INTERRUPT_COUNT];
