#include "fsm/attention/host_remedies.h"

#include "base/shell.h"
#include "fsm/attention/suspects.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/wanted.h"

#define LOOKS_MAX 32u
#define PLANS_MAX 16u /* the newest of the artifact */

static bool is_left_down(const struct verdict *verdict)
{
    return verdict->state <= SERVING_CRASHING && !verdict->is_by_reader && !verdict->is_starting;
}

bool host_remedies_need_unpin(const struct verdict *verdict)
{
    return is_left_down(verdict) && verdict->row->pin != NULL;
}

/* @return false: no plan has the host */
static bool read_newest_plan(struct reader reader, const struct host *host, const char *artifact,
                             struct arena *arena, struct plan *out)
{
    const char *plan_ids[PLANS_MAX];
    const uint32_t count = plan_started(reader, artifact, arena, PLANS_MAX, plan_ids);
    for (uint32_t i = 0; i < count; i++)
        if (plan_read_alone(reader, plan_ids[i], arena, out) && plan_has_host(out, host))
            return true;
    return false;
}

/* A person who chose `--final` or the immediate pace wants the version gone at any cost. */
static bool may_release_again(const struct plan *plan)
{
    const bool is_banned = plan->budget.is_final || plan->revert.pace == REVERT_IMMEDIATE;
    return plan_is_withdrawn(plan) && !is_banned && !plan_stages_flags(plan) &&
           !plan->guard.spec.skip_promote && !version_same(plan->artifact.version, HOST_NO_VERSION);
}

/* Trouble that begins long after a rollback has another cause. */
static bool is_down_on_destination(struct reader reader, const struct plan *plan,
                                   const struct verdict *verdict)
{
    const uint64_t moved_ms = store_wall_ms(reader_meta(reader), verdict->row->offered_ms);
    return host_version_is_known(verdict->version) &&
           !version_same(verdict->version, plan->artifact.version) && !verdict->row->told.by_hand &&
           verdict->began_ms < (moved_ms > plan->ended_ms ? moved_ms : plan->ended_ms) + SUSPECT_BEFORE_MS;
}

/* @return NULL: `release` can't name the plan's hosts */
static const char *spell_release(struct reader reader, const struct plan *plan, const struct host *host,
                                 struct arena *arena)
{
    const struct plan_target *scope = &plan->stages[plan->stage_count - 1].spec.target;
    const struct candidate who = candidate_host(plan, host);
    const char *labels = "";
    if (scope->node_count > 0 || !candidate_has_labels(&who, scope->labels, scope->label_count))
        return NULL;
    for (size_t i = 0; i < scope->label_count; i++)
        labels = arena_printf(arena, "%s%s%s=%s", labels, i == 0 ? "" : ",", scope->labels[i].key,
                              scope->labels[i].value);
    const struct plan_findings found = plan_findings(reader, plan);
    return arena_printf(
        arena, "autonomy release %s %s%s%s%s --despite withdrawn%s%s --reason REASON",
        shell_word(arena_printf(arena, "%s-%s.tar.gz", plan->artifact.name, plan->artifact.version), arena),
        *labels ? "--labels " : "--all-hosts", *labels ? shell_word(labels, arena) : "",
        plan->one_per != NULL ? " --one-per " : "",
        plan->one_per != NULL ? shell_word(plan->one_per, arena) : "",
        found.texts[FINDING_FAILURES] != NULL ? ",failures" : "",
        found.texts[FINDING_UNCHECKED] != NULL ? ",unchecked" : "");
}

void host_remedies_add(struct host_remedies *self, struct view *view, const struct host *host,
                       const struct verdict *verdict, struct arena *arena)
{
    if (self->unpin == NULL && host_remedies_need_unpin(verdict)) {
        self->pinned_host = arena_printf(arena, "%s", host->host_id);
        self->unpin = arena_printf(arena, "autonomy fleet unpin %s %s --reason REASON", host->host_id,
                                   verdict->row->told.name);
    }
    if (self->release != NULL || !is_left_down(verdict) || verdict->row->pin != NULL ||
        self->looks++ >= LOOKS_MAX)
        return;
    const struct reader reader = view_reader(view);
    struct plan plan;
    SCOPED_ARENA(one, PLAN_LINEUP_BYTES);
    if (read_newest_plan(reader, host, verdict->row->told.name, &one, &plan) && may_release_again(&plan) &&
        is_down_on_destination(reader, &plan, verdict))
        self->release = spell_release(reader, &plan, host, arena);
    self->stranded_host = self->release != NULL ? arena_printf(arena, "%s", host->host_id) : NULL;
}

void host_remedies_list(const struct host_remedies *self, struct arena *arena, const char **out,
                        uint32_t *count)
{
    if (self->unpin != NULL)
        out[(*count)++] = arena_printf(arena, UNPIN_PURPOSE ": %s", self->unpin);
    if (self->release != NULL)
        out[(*count)++] = arena_printf(arena,
                                       "return to the withdrawn version if only that one starts, though its "
                                       "fault may return, and a restore isn't undone: %s",
                                       self->release);
}
