/* Refuses a new plan for its history, a policy or a freeze. A release hears of all these obstacles at once. */
#include "fsm/flags/kill_switch.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/policy/enforce.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"

#define OVERRIDES_MAX 8u /* that a release takes */
#define QUOTE_BYTES   100u

struct obstacles {
    struct plan plan; /* a copy that overrides those found so far */
    const char *names[OVERRIDES_MAX];
    const char *text;
    uint32_t count;
};

static bool has_room(const struct obstacles *self)
{
    return self->plan.guard.spec.despite_count < OVERRIDES_MAX;
}

static void add_obstacle(struct obstacles *self, const char *name, const char *text)
{
    self->names[self->plan.guard.spec.despite_count++] = name;
    self->text = arena_printf(self->plan.arena, "%s (%u) %s.", self->text, ++self->count, text);
}

static void add_freezes(struct obstacles *self, struct reader reader)
{
    struct plan *plan = &self->plan;
    struct kill_switch freeze;
    const char *name;
    plan->despite_ms = UINT64_MAX;
    while (has_room(self) && (name = plan_find_freeze(reader, plan, plan->start_ms)) != NULL &&
           kill_switch_read(reader, name, plan->arena, &freeze))
        add_obstacle(self, name,
                     arena_printf(plan->arena, "%s has frozen it with %s: \"%.*s\"", freeze.activated_by,
                                  name, (int)utf8_fit(freeze.activate_reason, QUOTE_BYTES),
                                  freeze.activate_reason));
}

/* Replaces the text of a refusal that an override would lift, if further ones would follow. */
static void list_obstacles(struct apply *apply, struct reader reader, const struct plan *plan, bool publishes)
{
    const struct plan_findings found = plan_findings(reader, plan);
    const char *objection = policy_find_objection(reader, plan), *overrides = "";
    struct obstacles all = {.plan = *plan, .text = ""};
    if (found.other_scope != NULL || found.lacks_scope || found.texts[FINDING_BYTES] != NULL)
        return;
    for (size_t i = 0; i < plan->guard.spec.despite_count; i++)
        all.names[i] = plan->guard.spec.despite[i];
    all.plan.guard.spec.despite = all.names;
    for (enum plan_finding next;
         has_room(&all) && (next = plan_find_refusal(&all.plan, &found)) != FINDING_COUNT;)
        add_obstacle(&all, plan_finding_names[next], found.texts[next]);
    if (objection != NULL && has_room(&all) &&
        (reader_meta(reader)->level < LEVEL_8 ||
         !text_is_listed(all.names, plan->guard.spec.despite_count, POLICY_DESPITE)))
        add_obstacle(&all, POLICY_DESPITE, objection);
    if (publishes)
        add_freezes(&all, reader);
    if (all.count < 2)
        return;
    for (size_t i = 0; i < all.plan.guard.spec.despite_count; i++)
        overrides = arena_printf(plan->arena, "%s%s%s", overrides, i > 0 ? "," : "", all.names[i]);
    const bool is_frozen = apply->code == RESULT_SWITCH_ACTIVE;
    apply_refuse_with(apply, apply->code, is_frozen ? "kill_switch" : "path",
                      is_frozen ? all.names[plan->guard.spec.despite_count] : "guard.despite",
                      "this release has %u obstacles; to override them all, use --despite %s.%s", all.count,
                      overrides, all.text);
}

bool plan_creation_permit(struct apply *apply, struct reader reader, struct plan *plan, bool publishes)
{
    if (plan_history_permit(apply, reader, plan) && policy_permit_start(apply, reader, plan) &&
        (!publishes || plan_freeze_permit(apply, reader, plan)))
        return true;
    if (plan_is_guarded(plan) && !plan_stages_flags(plan) && apply->code != RESULT_FORBIDDEN)
        list_obstacles(apply, reader, plan, publishes);
    return false;
}
