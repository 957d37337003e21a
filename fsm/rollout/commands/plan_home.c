/* A service's home: a release may change a label's value, but not drop a label. The home isn't stored. */
#include <string.h>

#include "base/archive/agent_copy.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/policy/heritage.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"

static bool has_key(const struct field_pair *labels, size_t count, const char *key)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(labels[i].key, key) == 0)
            return true;
    return false;
}

void home_add_plan(struct home *self, const struct plan *earlier, struct arena *arena)
{
    const struct plan_target *scope = &earlier->stages[earlier->stage_count - 1].spec.target;
    size_t kept = 0;
    if (!heritage_is_release(earlier) || plan_is_withdrawn(earlier))
        return;
    if (!self->is_known) {
        *self = (struct home){arena_new(arena, (scope->label_count + 1) * sizeof *self->labels),
                              scope->label_count, true};
        for (size_t i = 0; i < self->count; i++)
            self->labels[i] = (struct field_pair){arena_printf(arena, "%s", scope->labels[i].key),
                                                  arena_printf(arena, "%s", scope->labels[i].value)};
    }
    for (size_t i = 0; i < self->count; i++) {
        struct field_pair label = self->labels[i];
        if (!candidate_has_labels(
                &(struct candidate){.labels = scope->labels, .label_count = scope->label_count}, &label, 1))
            label.value = "VALUE"; /* the label has had several values */
        if (has_key(scope->labels, scope->label_count, label.key))
            self->labels[kept++] = label;
    }
    self->count = kept;
}

/* `--all-hosts` says that the home is everywhere. The agent's home is everywhere too. */
const char *home_find_loss(const struct home *self, const struct plan *plan)
{
    const struct plan_target *scope = &plan->stages[plan->stage_count - 1].spec.target;
    const char *lost = NULL;
    if (!plan_is_guarded(plan) || text_same(plan->artifact.version, HOST_NO_VERSION) ||
        scope->label_count == 0 || has_key(scope->labels, scope->label_count, AGENT_COPY_SCOPE_LABEL))
        return NULL;
    for (const struct field_pair *label = self->labels; label < self->labels + self->count; label++)
        if (!has_key(scope->labels, scope->label_count, label->key))
            lost = arena_printf(plan->arena, "%s%s%s=%s", lost != NULL ? lost : "", lost != NULL ? "," : "",
                                label->key, label->value);
    return lost == NULL
               ? NULL
               : arena_printf(plan->arena,
                              "earlier releases of %s kept to %s, and this one would reach other "
                              "hosts too; you may mean --labels %s,%s",
                              plan->artifact.name, lost,
                              plan_labels_join(scope->labels, scope->label_count, plan->arena), lost);
}
