/* One host's seats in the start plans (record/plan_start.h) of an artifact. The functions that begin with `starts_` are for the lineup. */
#pragma once

#include "fsm/rollout/hosts/slots.h"
#include "fsm/rollout/wanted/wanted_revision.h"

/* --- start_members.c --- */

bool start_has_order(const struct seats *seats, const struct seat *seat);
bool start_host_is_silent(const struct host *host);
bool start_is_in_scope(const struct slots *slots, const struct plan *plan);
/** Was the host down before it got settings that work elsewhere, and is it still down? */
bool start_is_excused(const struct seat *seat);
/** Did the host fail nearly all requests before its turn? Then its failure since says nothing about the
 * change. */
bool start_host_stays_sick(const struct seat *seat);
bool start_take_seat(const struct slots *slots, struct seat *seat);
void start_find_stage(const struct slots *slots, struct seat *seat);
/** Does the host still have the unfinished revision that the plan replaces, although its worker didn't come up with it? */
bool start_holds_replaced_failure(const struct seats *seats, const struct plan *plan);
/** The change of settings because of which the next host would try a version with other settings than this one; NULL: there is none. */
const struct plan *starts_find_odd_settings(const struct seats *seats);
void start_note_way_back(const struct slots *slots, struct seat *seat);
void start_retry_sick_host(const struct slots *slots, struct seat *seat);

/* --- start_follow.c --- */

/** Takes back an order that the host may not carry out now, or for which it has no slot. */
void starts_recall(struct slots *slots);
/** Judges what has come of the host's turns, and gives it the next order. Call this after the host's
 * offers are decided. */
void starts_give_order(struct slots *slots);
struct wanted_start start_find_wish(const struct slots *slots, const struct seat *seat);
/** Until when a release judges its new version on the host alone; 0: none does. */
uint64_t start_find_embargo_ms(const struct seats *seats, const struct plan *plan);
bool start_host_is_free(const struct slots *slots, const struct seat *seat, bool is_urgent);
const char *start_find_way_back(const struct seat *seat);

/* --- start_place.c --- */

/** Files the seats as they are now, and saves them. */
void starts_place(struct slots *slots);
/** Takes a host that was removed from the fleet out of the plan. */
void starts_forget_host(struct apply *apply, struct plan *plan, const char *host_id);
void start_set_mark(struct seat *seat, enum start_mark mark);

/* --- start_order.c --- */

/** Reads the host's row again, since offers and questions change only the stored one. */
void start_refresh_row(struct slots *slots);
/** Gives the order and its slot to a host that has been admitted.
 * @param revision  NULL: the host keeps its revision */
void start_send_order(struct slots *slots, struct seat *seat, const char *revision);
/** Stops sending the order to the host. A host that is waiting keeps the order, so that it reports when
 * its wait has ended. */
void start_hold_order(struct slots *slots, bool is_waiting);
/** Begins a new trial, so that the host's crashes so far no longer count. */
void start_renew_trial(struct slots *slots);
/** Outside a turn, the host is no longer given this revision. */
void start_note_refusal(struct slots *slots, const char *revision);

/* --- start_judge.c --- */

/** Moves the seat by the end of its order, and by the evidence since. */
void start_judge_host(struct slots *slots, struct seat *seat);
/** Has an outage failed the host, and ended on the hosts that have the change? */
bool start_host_has_outlived_outage(const struct slots *slots, const struct seat *seat);
/** Is the host down, or does it fail nearly all its requests? Then a restart costs nothing. */
bool start_host_is_hopeless(const struct seats *seats);
/** Is it down or failing after its turn, other than in a switch or while it warms up? */
bool start_host_falters(const struct seats *seats, const struct seat *seat, uint64_t now_ms);
/** Does the host pass its probe, but fail nearly all requests? Many are enough if the first host was failing too. */
bool start_host_needs_repair(const struct seats *seats, const struct plan *plan);
/** Notes how the first host and its peers do just before its turn. */
void start_note_first_host(const struct slots *slots, const struct seat *seat);
/** Do the host's failing requests keep it from being proven? */
bool start_host_is_doubtful(const struct seats *seats, const struct seat *seat);
/** The same, once a first host has had time to warm up. */
bool start_host_stays_doubtful(const struct seats *seats, const struct seat *seat, uint64_t now_ms);
bool start_host_is_as_well_as_before(const struct seats *seats, const struct seat *seat);
/** Is it too early to say whether the host serves with the earlier revision? */
bool start_host_is_settling(const struct seats *seats, const struct seat *seat, uint64_t now_ms);
/** Has a host that failed gone back, and does it serve there? */
bool start_host_has_returned(const struct seats *seats, const struct seat *seat, uint64_t now_ms);
void start_move_seat(struct apply *apply, struct seat *seat, enum node_state to);
