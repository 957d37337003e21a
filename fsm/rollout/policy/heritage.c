#include "fsm/rollout/policy/heritage.h"

#include <string.h>

#include "fsm/flags/kill_switch.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"

#define OLDER_PLANS_MAX 4096u /* staging may have had this many releases since production's last */

/* --- the previous plans --- */

static bool is_removal(const struct plan *plan)
{
    return strcmp(plan->artifact.version, HOST_NO_VERSION) == 0;
}

bool heritage_is_release(const struct plan *plan)
{
    return plan_is_guarded(plan) && !plan->guard.spec.skip_promote && !is_removal(plan);
}

static bool can_replace(const struct plan *later, enum heritage_kind kind)
{
    if (plan_is_withdrawn(later) || later->guard.spec.skip_promote)
        return false;
    if (kind == HERITAGE_VERSION)
        return true;
    const bool names_one_per = later->one_per != NULL || later->policy.drops_one_per;
    return !policy_is_ignored(&later->guard.spec) &&
           (heritage_is_release(later) || (kind == HERITAGE_ONE_PER && names_one_per));
}

bool heritage_is_previous(const struct heritage *self, const struct plan *earlier, enum heritage_kind kind)
{
    for (const struct plan *later = self->newest; later < earlier; later++)
        if (can_replace(later, kind) && (plan_covers(later, earlier) || plan_covers(later, self->plan)))
            return false;
    return true;
}

/* @return whether older plans can still matter */
static bool gather_plans(struct heritage *self, struct reader reader, const char **plan_ids, uint32_t count)
{
    const bool is_guarded = plan_is_guarded(self->plan);
    bool is_complete = false;
    struct plan other;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    for (uint32_t i = 0; i < count && !is_complete; i++) {
        if (plan_read_alone(reader, plan_ids[i], &one, &other) &&
            (is_guarded || other.one_per != NULL || can_replace(&other, HERITAGE_ONE_PER)) &&
            plans_overlap(&other, self->plan) &&
            plan_read_alone(reader, plan_ids[i], &self->arena, self->end)) {
            self->end++;
            is_complete = self->end == self->newest + PLAN_STARTED_MAX ||
                          (can_replace(&other, HERITAGE_GUARD) && plan_covers(&other, self->plan));
        }
        arena_clear(&one);
    }
    return !is_complete;
}

void heritage_init(struct heritage *self, struct reader reader, const struct plan *plan)
{
    const char *artifact = plan->artifact.name;
    struct arena *arena = &self->arena;
    arena_init(arena, PLAN_LINEUP_BYTES);
    self->plan = plan;
    self->newest = self->end = arena_new(arena, PLAN_STARTED_MAX * sizeof *self->newest);
    const char **plan_ids = arena_new(arena, OLDER_PLANS_MAX * sizeof *plan_ids);
    if (gather_plans(self, reader, plan_ids,
                     plan_started(reader, artifact, arena, PLAN_STARTED_MAX, plan_ids)) &&
        plan_is_guarded(plan))
        (void)gather_plans(self, reader, plan_ids,
                           plan_started_earlier(reader, artifact, arena, OLDER_PLANS_MAX, plan_ids));
}

void heritage_done(struct heritage *self)
{
    arena_done(&self->arena);
}

/* --- inheriting --- */

struct bequest {
    struct heritage heritage;
    struct reader reader;
    const struct policy_rules *rules;
    struct plan *plan;
    const char *fault;
};

/* A stored release says "none" if it named no switch. A switch that was removed since can't be inherited. */
static struct policy_settings read_settings(struct bequest *self, const struct plan *earlier)
{
    const char *name = earlier->monitor.settings.kill_switch;
    struct policy_settings settings = {.guard = earlier->guard.spec,
                                       .monitor.error_rate_bps = earlier->guard.score.ceiling_bps};
    struct kill_switch found;
    if (!text_same(earlier->one_per, POLICY_NONE))
        settings.one_per = earlier->one_per;
    if (name != NULL && strcmp(name, MONITOR_NO_SWITCH) != 0 &&
        kill_switch_read(self->reader, name, &self->heritage.arena, &found))
        settings.monitor.kill_switch = name;
    return settings;
}

static bool is_approval(enum policy_setting setting)
{
    return setting >= POLICY_APPROVAL && setting < POLICY_ONE_PER;
}

/* A list of approvals replaces the whole earlier list. A rehearsal has nothing to approve, and a removal no requests to judge. */
static bool is_left_out(const struct plan *plan, enum policy_setting setting)
{
    const struct plan_guard_spec *spec = &plan->guard.spec;
    const struct policy_settings given = {*spec, plan->monitor.settings, plan->one_per};
    if (policy_setting_is_given(&given, setting) || policy_setting_is_dropped(spec, setting))
        return false;
    if (setting == POLICY_ONE_PER)
        return true;
    if (!is_approval(setting))
        return plan_is_guarded(plan) && !is_removal(plan);
    return plan_is_guarded(plan) && spec->approve_after_count == 0 && !policy_is_ignored(spec) &&
           !spec->skip_promote;
}

/* Does the plan get the same from a policy, or something that wins? What a policy has filled in follows that policy. */
static bool yields_to_policy(const struct bequest *self, const struct plan *earlier,
                             const struct policy_settings *theirs, enum policy_setting setting)
{
    const struct policy *usual = self->rules->defaults[setting], *least = self->rules->minimums[setting];
    if (usual == NULL || !policy_fills_in(self->plan, setting))
        return false;
    return (earlier->policy.filled & POLICY_BIT(setting)) != 0 ||
           !policy_setting_falls_short(&usual->settings, theirs, setting) ||
           (least != NULL && policy_setting_falls_short(theirs, &least->settings, setting));
}

/* If the earlier plans differ, the lowest ceiling wins, or the newest name. But one one_per label can't
 * protect the partners of another. */
static void inherit_setting(struct bequest *self, enum policy_setting setting, struct policy_settings *shaped)
{
    const enum heritage_kind kind = setting == POLICY_ONE_PER ? HERITAGE_ONE_PER : HERITAGE_GUARD;
    struct plan *plan = self->plan;
    const struct plan *source = NULL;
    for (const struct plan *earlier = self->heritage.newest; earlier < self->heritage.end; earlier++) {
        const struct policy_settings theirs = read_settings(self, earlier);
        if ((kind == HERITAGE_GUARD && !heritage_is_release(earlier)) ||
            !policy_setting_falls_short(shaped, &theirs, setting) ||
            yields_to_policy(self, earlier, &theirs, setting) ||
            !heritage_is_previous(&self->heritage, earlier, kind))
            continue;
        if (source == NULL || setting == POLICY_ERROR_RATE) {
            policy_setting_copy(&theirs, setting, plan->arena, shaped);
            source = earlier;
        } else if (setting == POLICY_ONE_PER) {
            self->fault =
                arena_printf(plan->arena,
                             "release %s had one_per: %s, and release %s had one_per: %s; say which "
                             "holds with --one-per, or release to their hosts separately",
                             source->plan_id, source->one_per, earlier->plan_id, earlier->one_per);
        }
    }
    if (source == NULL)
        return;
    plan->policy.filled |= source->policy.filled & POLICY_BIT(setting);
    policy_add_note(plan, arena_printf(plan->arena, "inherited from release %s: %s: %s", source->plan_id,
                                       policy_setting_names[setting],
                                       policy_setting_say(shaped, setting, plan->arena)));
}

const char *heritage_hand_down(struct reader reader, const struct policy_rules *rules, struct plan *plan)
{
    struct bequest self = {.reader = reader, .rules = rules, .plan = plan};
    struct policy_settings shaped = {plan->guard.spec, plan->monitor.settings, plan->one_per};
    heritage_init(&self.heritage, reader, plan);
    for (enum policy_setting i = POLICY_ERROR_RATE; i < POLICY_SETTINGS; i++)
        if (is_left_out(plan, i))
            inherit_setting(&self, i, &shaped);
    heritage_done(&self.heritage);
    plan->guard.spec = shaped.guard;
    plan->monitor.settings = shaped.monitor;
    plan->one_per = shaped.one_per;
    return self.fault;
}
