/* What the files of the core share. A step returns the next state; those named after_X take the result of state X. */
#pragma once

#include <inttypes.h>
#include <string.h>

#include "agent/core/core.h"
#include "base/bytes.h"
#include "base/logger.h"

#define SET_TEXT(place, ...) ((void)text_print(place, sizeof(place), __VA_ARGS__))

enum unit_interrupt {
    INTERRUPT_STOP = 1,      /* the agent stops */
    INTERRUPT_UNWANTED = 2,  /* the offer or the restart no longer comes first */
    INTERRUPT_WITHDRAWN = 4, /* the control plane no longer makes the offer whose switch has begun */
    INTERRUPT_OVERRULED = 8, /* a rollback, or a person on this host, wants another version */
    INTERRUPT_HURRIED = 16   /* the rollback has become immediate */
};

typedef enum unit_state step_fn(struct unit_core *self, const struct unit_event *event);

static inline bool has_failed(const struct unit_event *event)
{
    return event->error.code != ERROR_OK;
}

/* --- core.c --- */

/** Is the offer, or else the restart, still what should happen next? */
bool core_is_wanted(const struct unit_core *self, const struct unit_wishes *wishes);
/** Was the version rolled back that the host is switching to, and may the switch be cut short? */
bool core_is_aborted(const struct unit_core *self, const struct unit_wishes *wishes);
/** Was the offer made before the node knew of the host's version with no_rollback? */
bool core_is_outdated(const struct journal *journal, const struct offer *offer);
/** Is it an update that the node made without knowing the installed version? That may have been withdrawn, and then the next
 * answer makes the update a rollback. */
bool core_awaits_next_answer(const struct unit_core *self, const struct unit_wishes *wishes);
/** Is there an offer or a command that doesn't wait for a window or a hold? */
bool core_has_offer_to_begin(const struct unit_core *self, const struct unit_wishes *wishes);

/* --- report.c --- */

/** A reason, and as many of the last lines of `output` as fit. */
void report_describe(char out[DETAIL_BYTES], const char *reason, const char *output);
/** Notes the outcome of an offer in the journal, or that of a command in the report. @param reason  NULL: it has succeeded */
void report_outcome(struct unit_core *self, const char *offer_id, const char *reason);
/** The kind of failure that the outcome will have. */
void report_failure(struct unit_core *self, const char *offer_id, enum artifact_failure failure);

/* --- watch.c --- */

step_fn watch_begin, watch_sweep, after_resting, after_watching, after_loading_debt, after_repaying,
    after_loading_previous;
/** Is the version in use up, by the rule for a start? @param event  of a look */
bool watch_finds_it_up(const struct unit_core *self, const struct unit_event *event);

/** What is unproven about the version in use, or about its revision. */
struct trial {
    const char *subject;         /* of the reason */
    bool is_open, is_moot;       /* its worker's exits count; they may now have another cause */
    bool is_canary, is_released; /* lost contact counts; the cluster no longer says so */
};
enum trial_verdict { TRIAL_UNDECIDED, TRIAL_PASSED, TRIAL_KEEPS_EXITING, TRIAL_RELEASED, TRIAL_CUT_OFF };
/** @param reason  is filled if the host must return */
enum trial_verdict watch_judge_trial(const struct unit_core *self, const struct unit_event *event,
                                     struct trial trial, char reason[ERROR_MESSAGE_BYTES]);

/* --- drain.c --- */

step_fn after_loading_drainer, after_undraining;
/** Puts the debt into the journal, which the caller writes. @param event  of a load  @return false: this stop needs no drain */
bool drain_begin(struct unit_core *self, const struct unit_event *event);
struct keeper_command drain_find_hook(const struct unit_core *self);
/** For `drain` and `undrain`: reports the cause with the last lines of the hook. */
void drain_note_failure(struct unit_core *self, const struct unit_event *event, const char *cause);
void drain_log_failure(const struct unit_core *self, const struct unit_event *event);
bool undrain_is_due(struct unit_core *self, const struct unit_event *event);
struct keeper_command undrain_find_hook(const struct unit_core *self);
void undrain_forget_failures(struct unit_core *self);

/* --- sides.c --- */

step_fn after_retiring;
/** Could the spare serve as a worker of this version and revision? */
bool sides_hold(const struct unit_core *self, const struct release *release, const char *revision);
/** Of a worker that isn't well: its `undrain` has failed, or it has only just started, as after a reboot, and may answer
 * before its next probe. */
bool sides_may_have_users(const struct unit_core *self, uint64_t now_ms);
/** Decides the journal's `is_beside`. @param event  of a load  @param is_held  the spare is the destination */
void sides_choose(struct unit_core *self, const struct unit_event *event, bool is_serving, bool is_held);
/** Gives the action its side, and a spare's stop its delay. */
void sides_direct(const struct unit_core *self, const struct unit_event *event, struct unit_action *action);
void sides_note_stop(struct unit_core *self);
/** @param event  of a start */
bool sides_find_it_stale(const struct unit_core *self, const struct unit_event *event);
/** The spare becomes the worker in use, and `undrain` is owed. */
void sides_flip(struct unit_core *self, const struct release *left);
/** @param event  of a look */
void sides_owe_route(struct unit_core *self, const struct unit_event *event);
/** Has the host left `ports`? Then only the hook of the version that it left knows the proxy. */
bool sides_owe_first_port(const struct unit_core *self);
bool sides_must_retire(const struct unit_core *self, const struct unit_event *event);
void sides_note_report(struct unit_core *self);

/* --- retry.c --- */

void retry_note_outcome(struct unit_core *self, bool may_retry);
/** Is the worker down, although it has had its time to start? */
bool retry_finds_it_down(const struct unit_core *self, uint64_t now_ms);
/** Decides the report's `wants_retry`. @param event  of a look */
void retry_watch(struct unit_core *self, const struct unit_event *event);

/* --- offers.c --- */

step_fn offer_begin, offer_fetch, offer_confirm, after_fetching, after_checking, after_asking_hold,
    after_inspecting;
/** A person on this host has chosen this version, so neither the last offer counts, nor one that waits. */
void offer_overrule(struct unit_core *self, const struct unit_wishes *wishes, const char *version);

/* --- prefetch.c --- */

step_fn after_prefetching;
void prefetch_follow_wish(struct unit_core *self, const struct unit_wishes *wishes);
/** May the prefetch begin, or continue? */
bool prefetch_may_run(const struct unit_core *self, const struct unit_wishes *wishes);

/* --- hold.c --- */

enum hold_verdict { HOLD_IS_OVER, HOLD_WAITS, HOLD_MUST_ASK };
/** Whether the offer, or else the restart, may begin. The report says why it waits. */
enum hold_verdict hold_judge(struct unit_core *self, const struct unit_event *event);
enum hold_verdict hold_take_answer(struct unit_core *self, const struct unit_event *event);
enum hold_verdict hold_wait(struct unit_core *self, enum hold_cause cause, const char *reason,
                            uint64_t now_ms);
void hold_end(struct unit_core *self);

/* --- lease.c --- */

/** The hold of the offer, or else of the restart, is over. */
step_fn lease_begin, after_asking_lease;
/** Gives the lease back when the turn is over. @param event  of a look */
void lease_watch(struct unit_core *self, const struct unit_event *event);

/* --- switch.c --- */

step_fn switch_begin, switch_resume, after_beginning, after_running_before, after_noting_before,
    after_claiming, after_noting_drain, after_draining, after_stopping, after_linking, after_applying,
    after_starting, after_comparing, after_reading_link;
/** The hook of the current state. */
struct keeper_command switch_find_hook(const struct unit_core *self);
bool switch_has_start(const struct unit_core *self);
bool switch_has_apply(const struct unit_core *self);
/** May a backward `apply` have restored the data of the loaded version's worker? */
bool switch_restores_data(const struct unit_core *self);
/** The way back doesn't depend on the version that the host leaves. @return whether its `apply` has failed, which is noted */
bool switch_excuse_apply(struct unit_core *self, const struct unit_event *event);

enum start_verdict { START_PENDING, START_UP, START_FAILED, START_ABANDONED /* the agent stops */ };
enum start_verdict switch_judge_start(struct unit_core *self, const struct unit_event *event,
                                      char why[KEEPER_REASON_BYTES]);

/* --- return.c --- */

step_fn return_resume, after_loading_back, after_noting_drain_back, after_draining_back, after_stopping_back,
    after_linking_back, after_applying_back, after_starting_back, after_refusing, after_stalled_refusing;
/** Leaves the version in use for the one before it, or for none. */
enum unit_state return_to_previous(struct unit_core *self, const char *reason);
/** The cluster lets a host on which nothing serves give its version up for an older one. */
step_fn return_to_older;
/** Takes the result of an owed `apply`. @return whether the debt is paid */
bool return_settle_debt(struct unit_core *self, const struct unit_event *event);

/* --- restart.c --- */

step_fn restart_follow, restart_begin, restart_watch, after_restart_asking, after_restart_beginning,
    after_restart_loading, after_restart_noting_drain, after_restart_draining, after_restart_stopping,
    after_restart_starting, after_restart_ending, after_restart_preparing, after_restart_swapping,
    after_restart_returning, restart_take_turn;
enum unit_state restart_end(struct unit_core *self, enum restart_step step, const char *detail);
void restart_note_report(struct unit_core *self);
/** Takes new settings back first. */
enum unit_state restart_fail(struct unit_core *self, const char *detail);
/** Has the version changed since the last restart for an order or for a revision? */
bool restart_has_other_version(const struct unit_core *self);
/** Other settings have the turn now, so a start with these isn't awaited. */
bool restart_is_corrected(const struct unit_core *self, const struct unit_wishes *wishes);
bool restart_is_ordered(const struct unit_core *self, const struct unit_wishes *wishes);
bool restart_is_open(const struct restart_record *record);

/* --- revisions.c --- */

step_fn after_taking_settings;
/** While no order is open: judges the revision's trial, and continues a move; then takes the result of a move's write. */
step_fn revision_watch, revision_follow_move;
/** Takes the result of the restart that a move owes. */
enum unit_state revision_take_start(struct unit_core *self, const struct unit_event *event, bool is_up);
bool revision_needs_watch(const struct revisions *self);
bool revision_is_wished(const struct unit_core *self, const struct unit_wishes *wishes);
/** Does the open restart carry settings? */
bool revision_has_turn(const struct unit_core *self);
void revision_note_report(struct unit_core *self);
/* These four return whether they have changed `revisions`, which the caller then writes. */
bool revision_take_wish(struct unit_core *self, const struct unit_wishes *wishes);
/** For the order in `asked`, before it replaces the record. */
bool revision_plan_turn(struct unit_core *self, const struct unit_wishes *wishes);
bool revision_swap(struct unit_core *self);
bool revision_return(struct unit_core *self, const char *failure);

/* --- leave.c --- */

step_fn leave_follow, after_leave_loading, after_leave_noting_drain, after_leave_draining,
    after_leave_waiting, after_leave_stopping, after_away, after_rejoining;
/** @return 0: its `hooks_within` */
uint64_t leave_limit_drain_seconds(const struct unit_core *self);
