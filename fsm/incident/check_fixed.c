/* `fixed`: for each attached plan, a later plan of its artifact has brought another version past its monitor. */
#include "fsm/incident/inquiry.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/wanted.h"

/* Versions have no order: one is old if the bad plan, or one before it, names it. */
struct past {
    const char *versions[2 * (CHECK_PLANS_MAX + 1)];
    uint32_t count;
    bool is_known; /* what hosts ran before the bad version is among them */
};

static bool came_after(const struct plan *bad, const struct plan *other)
{
    return other->stages[0].opened_ms > (bad->started ? bad->stages[0].opened_ms : bad->created_ms);
}

static bool was_stopped(const struct plan *plan)
{
    return plan->phase == PLAN_ROLLED_BACK || plan->phase == PLAN_CANCELLED || plan_halted(plan);
}

static void past_add(struct inquiry *self, struct past *past, const struct plan *bad, const struct plan *plan)
{
    const struct plan_artifact *artifact = &plan->artifact;
    past->versions[past->count++] = SAY(self, "%s", artifact->version);
    if (artifact->previous_version != NULL)
        past->versions[past->count++] = SAY(self, "%s", artifact->previous_version);
    past->is_known = past->is_known || artifact->previous_version != NULL ||
                     (!was_stopped(plan) && !version_same(artifact->version, bad->artifact.version));
}

/* Going back to an old version stops the harm, and mends nothing. */
static bool may_be_fix(const struct past *past, const struct plan *bad, const struct plan *later)
{
    for (uint32_t i = 0; i < past->count; i++)
        if (version_same(later->artifact.version, past->versions[i]))
            return false;
    return came_after(bad, later) && !was_stopped(later);
}

static struct finding judge_fix(struct inquiry *self, const struct past *past, const struct plan *bad,
                                const struct plan *fix)
{
    const char *what = SAY(self, "%s %s (plan %s)", fix->artifact.name, fix->artifact.version, fix->plan_id);
    const char *by_hand = inquiry_attach_command(self, "fix=WHERE");
    struct monitor monitor;
    if (fix->phase != PLAN_COMPLETED)
        return (struct finding){ANSWER_OPEN, SAY(self, "The rollout of %s isn't completed yet.", what),
                                .command =
                                    SAY(self, "autonomy rollout plan describe --plan-id %s", fix->plan_id)};
    if (plan_exposed(fix) == 0)
        return (struct finding){ANSWER_OPEN, SAY(self, "No host runs %s.", what),
                                .command =
                                    SAY(self, "autonomy rollout plan nodes --plan-id %s", fix->plan_id)};
    if (!monitor_read(self->reader, fix->plan_id, self->arena, &monitor))
        return (struct finding){ANSWER_UNKNOWN,
                                SAY(self, "Hosts run %s, but no monitor has watched it.", what),
                                .command = by_hand};
    if (monitor.watch.phase != MONITOR_PASSED || monitor.stage != fix->current)
        return (struct finding){ANSWER_OPEN, SAY(self, "Hosts run %s, but its monitor hasn't passed.", what),
                                .command = by_hand};
    if (!past->is_known)
        return (struct finding){ANSWER_UNKNOWN,
                                SAY(self,
                                    "Hosts run %s, but no plan says whether that is what they ran before %s.",
                                    what, bad->artifact.version),
                                .command = by_hand};
    return (struct finding){
        ANSWER_MET, SAY(self, "Hosts run %s, and its monitor has passed.", what),
        .since_ms = inquiry_plan_time(self, fix->ended_ms),
        .seq = inquiry_last_seq(self, inquiry_stage_resource(self, fix), EVENT_MONITOR_PASSED)};
}

static void find_fix(struct inquiry *self, const char *plan_id, void *context)
{
    const char *ids[CHECK_PLANS_MAX];
    struct plan bad, other;
    struct past past = {0};
    (void)context;
    if (!inquiry_plan(self, plan_id, &bad))
        return;
    struct finding best = {
        ANSWER_OPEN,
        SAY(self, "No version of %s after %s is in use.", bad.artifact.name, bad.artifact.version),
        .command = inquiry_attach_command(self, "fix=WHERE")};
    const uint32_t count = plan_started(self->reader, bad.artifact.name, self->arena, CHECK_PLANS_MAX, ids);
    past_add(self, &past, &bad, &bad);
    for (uint32_t i = count; i-- > 0 && best.answer != ANSWER_MET;) { /* the oldest first */
        if (!inquiry_other_plan(self, ids[i], &other))
            continue;
        if (!came_after(&bad, &other))
            past_add(self, &past, &bad, &other);
        if (!may_be_fix(&past, &bad, &other))
            continue;
        const struct finding finding = judge_fix(self, &past, &bad, &other);
        if (finding.answer <= best.answer)
            best = finding;
    }
    inquiry_add(self, best);
}

void check_fixed(struct inquiry *self)
{
    if (inquiry_reference(self, "fix", "The fix"))
        return;
    inquiry_each(self, THING_PLAN, find_fix, NULL);
    if (self->sum.answer == ANSWER_NONE && incident_count_things(self->incident, THING_SWITCH) > 0)
        inquiry_add(self, (struct finding){ANSWER_OPEN,
                                           "No plan is attached, and nothing says where it was mended.",
                                           .command = inquiry_attach_command(self, "fix=WHERE")});
}
