/* Refuses what a freeze (fsm/flags/freeze.h) forbids. */
#include "base/clock.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"

bool plan_freeze_permit(struct apply *apply, struct reader reader, const struct plan *plan)
{
    char until[TIME_TEXT_BYTES] = "the switch is reset";
    const char *name = plan_find_freeze(reader, plan, plan->started ? 0 : plan->start_ms), *advice = "";
    struct kill_switch freeze;
    if (name == NULL || !kill_switch_read(reader, name, apply->arena, &freeze))
        return true;
    if (freeze.until_ms != 0)
        time_format(freeze.until_ms, until);
    if (!plan->started)
        advice = arena_printf(apply->arena, " For an urgent fix, %s --despite %s.",
                              plan_is_guarded(plan) ? "add" : "use autonomy release", name);
    if (!plan->started && freeze.until_ms != 0)
        advice = arena_printf(apply->arena, " To start when it ends, add --start-at %s.%s", until, advice);
    apply_refuse_with(apply, RESULT_SWITCH_ACTIVE, "kill_switch", name,
                      "%s is frozen until %s. %s activated %s: \"%.*s\".%s",
                      plan_stages_flags(plan) ? plan->artifact.version : plan->artifact.name, until,
                      freeze.activated_by, name, (int)utf8_fit(freeze.activate_reason, 200),
                      freeze.activate_reason, advice);
    return false;
}
