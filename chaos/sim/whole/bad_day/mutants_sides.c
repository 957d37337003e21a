/* Plants the bugs against the rules for two workers that ../mutants.c lists. */
#include "agent/core/steps.h"
#include "chaos/sim/mutants.h"
#include "chaos/sim/whole/wrap.h"

WRAP(sides_direct, void, const struct unit_core *self, const struct unit_event *event,
     struct unit_action *action)
{
    const uint64_t delay_ms = action->delay_ms;
    REAL(sides_direct)(self, event, action);
    action->stops_both &= !mutant_is("spare-outlives-ports");
    action->delay_ms = mutant_is("spare-gets-no-grace") ? delay_ms : action->delay_ms;
}

WRAP(sides_flip, void, struct unit_core *self, const struct release *left)
{
    const struct release drainer = self->journal.drainer;
    const uint64_t routed_ms = self->sides.routed_ms;
    REAL(sides_flip)(self, left);
    if (!mutant_is("users-never-moved"))
        return;
    self->journal.drainer = drainer;
    self->sides.routed_ms = routed_ms;
}

WRAP(sides_must_retire, bool, const struct unit_core *self, const struct unit_event *event)
{
    if (mutant_is("spare-retired-early") && self->sides.routed_ms == 0)
        return self->sides.spare.sha256[0] != '\0';
    return REAL(sides_must_retire)(self, event) && !mutant_is("spare-stays");
}
