/* Functions of a plan's record alone. They read no store and decide nothing. */
#pragma once

#include "fsm/rollout/record/plan.h"

/* --- plan_facts.c --- */

#define PLAN_STAGE_UNKNOWN SIZE_MAX
#define GATE_DETAIL_BYTES  384u

/** Are the open stage's hosts known, so that soaks, monitors and gates tell something? While there is no host at all,
 * nobody waits for any. */
bool plan_hosts_known(const struct plan *plan);
const struct plan_gate *stage_gate(const struct plan_stage *stage,
                                   enum gate_kind kind); /* NULL: it has none */
size_t plan_stage_find(const struct plan *plan, const char *stage_id);
const char *plan_current_stage_id(const struct plan *plan); /* NULL before the first opened */
struct plan_counts *plan_counts_of(struct plan *plan, uint64_t stage);
uint64_t plan_sum(const struct plan *plan, enum node_state state);
uint64_t plan_exposed(const struct plan *plan);
/** Was `other`, a plan of the same version, taken back since this one's stage opened? */
bool plan_doubted_by(const struct plan *plan, const struct plan *other);
/** Is the node one that the wave has stopped to wait for? */
bool plan_node_silent(const struct plan *plan, const struct plan_node *node);
/** How many nodes run the version that the plan took back, and aren't asked to leave it. */
uint64_t plan_revert_stay(const struct plan *plan);
/** Has the open stage yet to pass its monitor? */
bool monitor_awaited(const struct plan *plan);
/** Are the hosts of the open stage watched, also once it may be left? */
bool monitor_watches(const struct plan *plan);
/** Whose hosts are watched: a stage's, or PLAN_STAGE_NONE for those of the whole plan, as for its last stage
 * and for one that has no host of its own. @param hosts  that run the version */
uint64_t monitor_scope(const struct plan *plan, uint64_t *hosts);
/** Does the plan wait for a count? */
bool plan_share_waits(const struct plan *plan);
uint64_t stage_count_unanswered(const struct plan_stage *stage);
bool plan_is_guarded(const struct plan *plan);
/** Does its `despite` have this name? */
bool plan_guard_overrides(const struct plan_guard_spec *spec, const char *name);
/** Does it keep the laxer rules with which an early release created it? */
bool plan_has_old_rules(const struct plan *plan);
/** It makes no offers, opens no stage and runs no deadline. That lasts until it is saved after the freeze. */
bool plan_is_frozen(const struct plan *plan);
/** How many stages, from the first, may have hosts that wait for a turn or a time. A guarded plan keeps those in its last. */
uint64_t plan_count_live_stages(const struct plan *plan);
/** Was it rolled back or cancelled, so that hosts leave its version? */
bool plan_is_withdrawn(const struct plan *plan);
/** Is it open, or still moving hosts back? */
bool plan_is_under_way(const struct plan *plan);
/** Is the plan active or completed, and not halted? */
bool plan_is_offering(const struct plan *plan);

/* --- plan_invariants.c --- */

/** Which of the invariants at the head of plan.h doesn't hold, by its number; NULL: all do. */
const char *plan_unsound(const struct plan *plan);
void plan_check(const struct plan *plan);
/** Whether its stage is one of the plan's, or none. */
bool plan_node_fits(const struct plan *plan, const struct plan_node *node);

/* --- plan_target.c --- */

bool plan_target_given(const struct plan_target *target);
/** A node's place in a plan's cohort, 0 .. 999,999: the same on every replica, and for ever. A stage of P
 * percent has the nodes below P * 10,000. */
uint32_t plan_cohort_ppm(const char *plan_id, const char *node_id);

/* --- plan_times.c --- */

/** Since when it stands still: its last move, or the end of a planned wait (start_at, a soak), which may lie ahead. */
uint64_t plan_still_since_ms(const struct plan *plan);
uint64_t stage_open_ms(const struct plan_stage *stage, uint64_t now_ms); /* on its soak clock */
/** When the soak ends if nothing stops its clock; 0: no soak, over already, or the clock stands. */
uint64_t stage_soak_end_ms(const struct plan_stage *stage, uint64_t now_ms);
/** How long a host must run the version well before it counts for the stage. */
uint64_t stage_healthy_seconds(const struct plan_stage *stage);
/** When the next node counts, or before; 0: none is waited for. */
uint64_t plan_proof_ms(const struct plan *plan);
/** How long a rollback waits for a host's answer. */
uint64_t plan_wave_ms(const struct plan *plan);
/** When it stops to wait for nodes that don't answer; 0: it waits for none. */
uint64_t plan_wave_limit_ms(const struct plan *plan);
/** The first of two times, where 0 means never. */
uint64_t plan_earlier(uint64_t a, uint64_t b);
/** The wave visits stages in their order, and last the nodes that are in none. @return false past the last */
bool plan_wave_stage_at(const struct plan *plan, size_t position, uint64_t *stage,
                        const struct plan_counts **counts);
/** How many stages, in the wave's order, end with the one that it waits for now; 0: it waits for none. */
uint64_t plan_wave_awaited_until(const struct plan *plan);
