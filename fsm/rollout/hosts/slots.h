/* One host's use of the budget (gates/budget.h), while it is compared with its plans. For flags, every host is
 * admitted and nothing is recorded. */
#pragma once

#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/turns/turn.h"
#include "fsm/rollout/wanted/seat.h"

struct slots {
    struct apply *apply;
    struct seats *seats;
    const char *artifact;
    bool applies;
    struct seat *holder;   /* that has the host's slot; NULL: none */
    struct seat *admitted; /* that has just given it a turn */
    struct seat *yielded;  /* whose slot it has just given up for lack of a lease */
    bool holds_offer;      /* as its record has it now */
};

/* --- slot_state.c --- */

/** Brings the host's slot up to date with its reports. */
struct slots slots_begin(struct apply *apply, struct seats *seats, const char *artifact);
/** The host has been admitted, and has its offer. */
void slots_take(struct slots *self, struct seat *seat);
/** Its order of this type was withdrawn. */
void slots_recall(struct slots *self, enum order_type order);
/** Another worker that has gone down in the host's turn, and serves elsewhere; NULL: none. */
const char *slots_find_harmed_neighbour(const struct slots *self);
/** Extends the watch over a rollback's first host while settings that the rollback needs are on their first host's trial. */
void slots_await_settings(const struct slots *self);
/** The host hasn't begun, and must be admitted again. */
void slots_yield(struct slots *self);
/** Does it have an offer that it would begin, and no slot for it? */
bool slots_must_reenter(const struct slots *self);
/** Has it let a question go unanswered, or is it silent? Then it takes no slot until it is back. */
bool slots_is_away(const struct slots *self);
void slots_ask_host(const struct slots *self);

/* --- slot_lease.c --- */

/** Answers the host's request for a lease, if it makes one: it gets the lease, has to ask again, or loses its slot. */
void slots_judge_lease(struct slots *self);
/** A plan spares the last host that serves only until that has a witness, or is down itself. */
void slots_review_spared(struct apply *apply, struct plan *plan);

/* --- slot_turns.c --- */

enum claim slots_find_claim(const struct slots *self, const struct seat *seat);
struct turn slots_judge_turn(const struct slots *self, const struct seat *seat, enum turn_asker asker);
/** May the seat's plan switch the host now? If not, the host will wait in one of its lists.
 * @param has_place  by the stage's own rules */
bool slots_admit(struct slots *self, struct seat *seat, bool has_place);
/** Files the seat as waiting or not, once its state is final. */
void slots_place(const struct slots *self, struct seat *seat);
/** Holds back an offer that has no slot, and tells the host's partners. */
void slots_end(const struct slots *self);
/** The host was removed, or is in maintenance. @param drained  NULL: the former */
void slots_release(struct apply *apply, struct plan *plans, uint32_t count, const char *host_id,
                   struct seats *drained);
