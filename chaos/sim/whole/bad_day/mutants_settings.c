/* Plants the bugs against the rules for settings that ../mutants.c lists. */
#include "chaos/sim/mutants.h"
#include "chaos/sim/whole/wrap.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/gates/start_gate.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/hosts/slots.h"
#include "fsm/rollout/hosts/starts.h"
#include "fsm/rollout/turns/peers.h"
#include "fsm/rollout/wanted/wanted_revision.h"

WRAP(plan_kind, const struct plan_kind *, const struct plan *plan)
{
    static struct plan_kind spoilt;
    const struct plan_kind *kind = REAL(plan_kind)(plan);
    if (kind->way_back != BACK_BY_RETURN)
        return kind;
    spoilt = *kind;
    spoilt.hurries_repairs &= !mutant_is("repair-unhurried");
    spoilt.has_signs &= !mutant_is("settings-without-signs") && !mutant_is("neighbour-unheard");
    spoilt.serves_late_hosts &= !mutant_is("late-host-left");
    spoilt.waits_for_proof &= !mutant_is("proof-unawaited");
    return &spoilt;
}

WRAP(wanted_revision, struct wanted_start, const struct start_picture *host)
{
    const struct wanted_start wanted = REAL(wanted_revision)(host);
    const bool stays = host->has_failed && (wanted.move == START_BACK ? mutant_is("failed-host-stays")
                                                                      : mutant_is("both-never-tried"));
    const struct wanted_start stay = {.move = START_STAY};
    return stays ? stay : wanted;
}

WRAP(guard_excuse_failure, bool, const struct apply *apply, const struct seats *seats, struct seat *seat)
{
    return REAL(guard_excuse_failure)(apply, seats, seat) && !mutant_is("return-unawaited");
}

WRAP(seats_blame, bool, const struct seats *self, const struct seat *seat)
{
    return REAL(seats_blame)(self, seat) || mutant_is("both-plans-blamed");
}

WRAP(start_plan_has_nothing_to_do, bool, const struct plan *plan)
{
    return REAL(start_plan_has_nothing_to_do)(plan) ||
           (mutant_is("silence-proves-settings") && plan_orders_starts(plan) && guard_count_live(plan) == 0);
}

WRAP(peers_find_rates, struct peer_rates, const struct peers *self, const char *version, enum failing failing)
{
    const struct peer_rates alike = {.any_is_up = true};
    return mutant_is("worse-undo-stays") ? alike : REAL(peers_find_rates)(self, version, failing);
}

WRAP(slots_find_harmed_neighbour, const char *, const struct slots *self)
{
    return mutant_is("neighbour-unheard") ? NULL : REAL(slots_find_harmed_neighbour)(self);
}

WRAP(start_plan_watches, bool, const struct plan *plan, const struct plan_node *node)
{
    return REAL(start_plan_watches)(plan, node) &&
           (plan->phase != PLAN_COMPLETED || !mutant_is("late-host-stays"));
}

WRAP(start_renew_trial, void, struct slots *slots)
{
    if (!mutant_is("outage-crashes-count"))
        REAL(start_renew_trial)(slots);
}

WRAP(seats_find_unproven_settings, const struct plan *, const struct seats *self)
{
    return mutant_is("unproven-canary") ? NULL : REAL(seats_find_unproven_settings)(self);
}
