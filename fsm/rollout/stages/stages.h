/* Changes within one plan: its stages, its nodes' rows, proofs and audit records. Nothing here loads a second plan to change it. */
#pragma once

#include "fsm/apply.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/rollout/record/plan_table.h"

struct candidate;
struct evidence;

/* --- plan_stage.c --- */

/** Takes the plan to the phase that the table gives; the event must be allowed. Stops or starts the open
 * stage's clock. */
void plan_enter(struct apply *apply, struct plan *plan, enum plan_event event);
/** Notes that an operator, a stage or an activation moved the plan: a stall ends. */
void plan_move(const struct apply *apply, struct plan *plan);
/** The open stage's hosts are known from now on, if all of it is: its soak begins. */
void plan_stage_begin(const struct apply *apply, struct plan *plan);
/** Has the monitor judge the open stage from the start. */
void plan_renew_watch(const struct apply *apply, struct plan *plan);
/** With one_per, has all hosts asked for a fresh report before the next one switches. */
void plan_begin_survey(struct apply *apply, struct plan *plan);
void plan_open_first(struct apply *apply, struct plan *plan);
/** Promotes as long as all gates of the open stage pass; completes after the last. @return promoted how many
 */
uint32_t plan_advance(struct apply *apply, struct plan *plan);
/** Refuses a skip that would complete a release that has started nowhere. */
bool plan_skip_permit(struct apply *apply, const struct plan *plan);
/** The same question, for views. */
bool plan_may_skip(const struct plan *plan);
/** Leaves the current stage behind, whatever its gates say. Hosts that are down still count against its budget. */
void plan_skip(struct apply *apply, struct plan *plan);
/** Unlike a skip, this leaves the canary's other gates in force. */
void plan_accept_comparison(struct apply *apply, struct plan *plan);
/** Ends a running plan that a later one has replaced. Its hosts may keep its version. */
void plan_supersede(struct apply *apply, struct plan *plan, const char *by);
/** Ends the open stage for good. */
void plan_close_stage(struct apply *apply, struct plan *plan, enum stage_phase phase);

/* --- plan_audit.c --- */

/** Tells the trail of nodes that have answered: once nobody's answer is awaited, or in any case when
 * `closing`. */
void plan_tell_nodes(struct apply *apply, struct plan *plan, uint64_t stage, bool closing);
void plan_tell_all_nodes(struct apply *apply, struct plan *plan);
/** Leaves a record of how many nodes of the stage are in this state, naming the first of them; none: none. */
void plan_record_nodes(struct apply *apply, const struct plan *plan, uint64_t stage, const char *event_name,
                       const char *action, uint32_t state);
/** Leaves a record on the plan, or on a stage of it. The rest is pairs of field name and text, ended by NULL;
 * a pair whose text is NULL is left out. `reason` may be NULL. */
void plan_record(struct apply *apply, const struct plan *plan, const char *stage_id, const char *event_name,
                 const char *action, const char *reason, ...) __attribute__((sentinel));

/* --- start_phase.c: for start plans (record/plan_start.h), which plan_record() leaves out of the trail --- */

/** Brings the phase that people see up to date, and does what follows from it. plan_save() calls it. */
void start_plan_follow(struct apply *apply, struct plan *plan);
/** It gives no turn until a person resumes it. */
const char *start_plan_find_freeze(struct reader reader, const struct plan *plan);
void start_plan_pause(struct apply *apply, struct plan *plan, enum restart_stop stop, const char *why);
void start_plan_end_for_good(struct apply *apply, struct plan *plan, const char *why);
void start_plan_record(struct apply *apply, const struct plan *plan, const char *event_name,
                       const char *action, enum audit_outcome outcome, const char *reason);

/* --- plan_enrol.c --- */

/** Enrols the nodes that the stages name. */
void plan_enrol_listed(struct apply *apply, struct plan *plan);
/** The node is in another state: its record and the plan's counters say so, and nothing follows. */
void plan_node_count(struct apply *apply, struct plan *plan, struct plan_node *node, enum node_state to);
/** The node belongs to another stage. */
void plan_node_restage(struct apply *apply, struct plan *plan, struct plan_node *node, uint64_t to);
/** Counts the node among those that run the plan's version, or no longer. */
void plan_node_expose(struct apply *apply, struct plan *plan, struct plan_node *node, bool exposed);
/** Loads the node, or makes it one of the plan's. @return false: the plan is full */
bool plan_node_meet(struct apply *apply, struct plan *plan, const struct candidate *who,
                    struct plan_node *out);
/** A node of a stage that was halted and left goes to the next one that has it, unless it runs the version.
 */
void plan_node_resettle(struct apply *apply, struct plan *plan, struct plan_node *node);
/** Counts a host among those that a staged rollback waits for before it offers to more, or no longer. */
void plan_node_set_reverting(struct plan *plan, struct plan_node *node, bool reverting);
void plan_node_set_parked(struct plan *plan, struct plan_node *node, bool parked);
void plan_node_set_called(struct plan *plan, struct plan_node *node, bool called);
/** @return whether that is a change */
bool plan_node_set_overdue(struct plan *plan, struct plan_node *node, bool is_overdue);
void plan_node_mark(struct plan *plan, struct plan_node *node, enum start_mark mark);
/** Lets a host wait until others of its stage have answered, or no longer. */
void plan_node_queue(struct plan *plan, struct plan_node *node, bool queued);

/* --- plan_proof.c --- */

/** The node has begun to run the version, or does so well again. */
void plan_proof_begin(struct apply *apply, struct plan *plan, struct plan_node *node);
/** The same of a host with an agent, which has run it since then. */
void plan_proof_begin_host(struct apply *apply, struct plan *plan, struct plan_node *node, uint64_t since_ms);
/** The node moves to another stage, where its proof continues. */
void plan_proof_restage(struct apply *apply, struct plan *plan, struct plan_node *node, uint64_t to);
/** Has a tick compare the host at this time; 0: not at all. @return whether the node changed */
bool plan_proof_set_timer(struct apply *apply, struct plan *plan, struct plan_node *node, uint64_t at_ms);
/** The node is unhealthy. */
void plan_proof_stop(struct apply *apply, const struct plan *plan, struct plan_node *node);
/** The node is proven, or has left the version. */
void plan_proof_end(struct apply *apply, struct plan *plan, struct plan_node *node);
typedef void plan_compare_fn(struct apply *apply, struct plan *plan, const char *host_id, uint32_t *budget);
/** Deals with those whose time has come, as many as `budget` allows. Hosts that answer questions are compared; others count. */
void plan_proof_run(struct apply *apply, struct plan *plan, plan_compare_fn *compare, uint32_t *budget);
/** Counts a host as proven or not by its evidence, and asks it for a report if one is due. @return whether the node changed */
bool plan_proof_weigh(struct apply *apply, struct plan *plan, struct plan_node *node,
                      const struct evidence *evidence);

/* --- plan_revert.c --- */

/** Decides what becomes of the nodes that have activated; nothing is offered yet. */
void plan_revert_start(struct apply *apply, struct plan *plan, const struct plan_recover *request);
/** The plan names no previous version, but its hosts have a destination: it gets a wave. */
void plan_revert_open_wave(struct plan *plan, uint64_t wave_seconds);
/** Hosts have moved by themselves: is the wave over, or does it go on? */
void plan_wave_follow(const struct apply *apply, struct plan *plan);

/* --- plan_save.c --- */

/** Ends a change: begins a round over the hosts if the revision is new, works out when the plan is due, and writes it. */
void plan_save(struct apply *apply, struct plan *plan);
/** Begins the state's moments, and with them a round over all artifacts that a converted state has. Does nothing afterwards. */
void plan_take_over(struct apply *apply);
/** The moment of a plan's change: later than all before it, also in the same millisecond. */
uint64_t plan_moment(struct apply *apply);

/* --- plan_sweep.c --- */

/** Deals with one node. @return whether it changed, and is to be saved */
typedef bool sweep_one(struct apply *apply, struct plan *plan, struct plan_node *node, const void *context);

/** Takes the nodes that wait in a skipped stage to the next one that has them. */
void plan_leaving_run(struct apply *apply, struct plan *plan, uint32_t *budget);
/** Calls `one` for the nodes of a stage that are in this state, as far as the budget allows.
 * @param changed  raised by the number of nodes that changed
 * @return whether it saw all of them */
bool plan_sweep_nodes(struct apply *apply, struct plan *plan, uint64_t stage, uint32_t state,
                      uint32_t *budget, sweep_one *one, const void *context, uint32_t *changed);
