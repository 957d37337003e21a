/* A guarded plan in words, for a release that is being followed and for its dry run. */
#include <inttypes.h>
#include <jansson.h>

#include "base/clock.h"
#include "base/schema/shape.h"
#include "fsm/answers.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/gates/compare_gate.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/view/budget_view.h"
#include "fsm/rollout/view/plan_outlook.h"
#include "fsm/rollout/view/plan_view.h"

static const struct field guard_fields[] = {
    SHAPE_COUNT("prove_seconds"),
    SHAPE_COUNT("hosts", .help = "in its scope, or outside it with the version"),
    SHAPE_COUNT("running", .help = "hosts that run the version"),
    SHAPE_TEXT("canary", OR_NULL),
    SHAPE_TEXT("chosen_canary", .help = "HOST or LABEL=VALUE", OR_LEFT_OUT),
    SHAPE_TEXT("progress", .help = "of the open stage, in words; null: it has no host yet", OR_NULL),
    SHAPE_TEXT("requests", .help = "what is known of its error rate, in words"),
    SHAPE_TEXT("waits", .help = "why it doesn't continue by itself now; null: it does", OR_NULL),
    SHAPE_TEXT("harm", .help = "why it was rolled back automatically", OR_NULL),
    SHAPE_YES_NO("is_cause_uncertain", .help = "the errors have outlasted that rollback", OR_LEFT_OUT),
    SHAPE_YES_NO("has_started", .help = "on some host; false after a failed download"),
    SHAPE_ANY("quotas", .help = "how many hosts each stage adds, if all are available"),
    SHAPE_STRUCT("comparison", comparison_schema, .help = "of the canary's answers; only with has_compare",
                 OR_LEFT_OUT),
    SHAPE_YES_NO("rehearsal_passed", .help = "only with skip_promote", OR_LEFT_OUT),
};
const struct schema plan_guard_shape = SHAPE("plan guard", guard_fields);

static const char *say_wait(struct reader reader, const struct plan *plan, struct wall_time now,
                            struct arena *arena)
{
    const uint64_t blockers = plan_read_blockers(reader, plan, now, arena);
    const enum plan_blocker wait = blockers_find_wait(plan, blockers & ~BLOCKED_BY(BLOCKER_DRAFT));
    if (rehearsal_find_end(plan) != NULL)
        return NULL;
    if (wait == BLOCKER_HOSTS_DOWN || wait == BLOCKER_PARTNER_DOWN)
        return budget_say_stall(reader, plan, budget_find_stall(plan, now.wall_ms), arena);
    const char *sign = wait == BLOCKER_SIGN ? signs_say(&plan->guard.score.detail.signs, arena) : NULL;
    if (sign != NULL)
        return arena_printf(arena, "%s: %s", blocker_rule(wait)->text, sign);
    return wait == BLOCKER_NONE ? NULL : blocker_rule(wait)->text;
}

/* A host that has left the scope may still run the version. */
static uint64_t count_hosts(const struct plan *plan)
{
    return guard_count_scope(plan) + plan->outside.exposed;
}

static const char *say_progress(struct reader reader, const struct plan *plan, struct arena *arena)
{
    const struct plan_stage *stage = &plan->stages[plan->current];
    const uint64_t *state = stage->counts.state;
    if (stage->phase != STAGE_OPEN || guard_stage_is_empty(plan))
        return NULL;
    const char *hold = release_score_say_hold(&plan->guard.score, arena);
    if (hold == NULL)
        hold = budget_say_turn(reader, plan, arena);
    if (hold != NULL)
        return arena_printf(arena, "%s: %s", stage->spec.stage_id, hold);
    const char *canary =
        plan->current == 0 && state[NODE_OFFERED] + state[NODE_ACTIVATED] <= 1 ? plan->guard.canary : NULL;
    const char *retry = canary != NULL
                            ? host_retry_text(host_read_artifact(reader, canary, plan->artifact.name, arena))
                            : NULL;
    if (retry != NULL)
        return arena_printf(arena, "canary %s is %s", canary, retry);
    return arena_printf(arena,
                        "%s%s%s: %" PRIu64 " switching, %" PRIu64 " on trial, %" PRIu64 " proven, %" PRIu64
                        " failed; on %" PRIu64 " of %" PRIu64 " hosts",
                        stage->spec.stage_id, canary ? " " : "", canary ? canary : "", state[NODE_OFFERED],
                        stage->counts.unproven - stage->counts.harmed,
                        state[NODE_ACTIVATED] - stage->counts.unproven,
                        state[NODE_FAILED] + stage->counts.harmed, plan_exposed(plan), count_hosts(plan));
}

/* The watch knows whether counters can't be read, and why. The score alone would call that low traffic. */
static const char *say_requests(struct reader reader, const struct plan *plan, struct arena *arena)
{
    struct monitor monitor;
    if (plan_stages_flags(plan) && plan->phase == PLAN_COMPLETED && !plan->flags.was_read)
        return arena_printf(arena,
                            "%s; no program asked an agent for it, so the new value may not have been used",
                            release_score_say(&plan->guard.score, arena));
    return plan->phase == PLAN_ACTIVE && release_score_say_hold(&plan->guard.score, arena) == NULL &&
                   monitor_read(reader, plan->plan_id, arena, &monitor) &&
                   (monitor.watch.unmeasured ||
                    (monitor.watch.phase == MONITOR_WATCHING && monitor.watch.checks > 0))
               ? monitor.watch.reason
               : release_score_say(&plan->guard.score, arena);
}

/* A flag change may have several canaries. */
static uint64_t count_after(const struct plan *plan, size_t stage, uint64_t hosts)
{
    const uint64_t *first = plan->stages[0].counts.state,
                   quota = guard_quota(&plan->guard.spec, hosts, stage);
    const uint64_t canaries = plan_stages_flags(plan) ? first[NODE_OFFERED] + first[NODE_ACTIVATED] : 0;
    return quota > canaries ? quota : canaries;
}

static uint64_t count_added(const struct plan *plan, size_t stage, uint64_t hosts)
{
    return hosts == 0 || (plan->guard.spec.skip_promote && stage > 0)
               ? 0
               : count_after(plan, stage, hosts) - (stage == 0 ? 0 : count_after(plan, stage - 1, hosts));
}

static json_t *quotas_json(const struct plan *plan)
{
    json_t *quotas = json_object();
    for (size_t i = 0; i < plan->stage_count; i++)
        json_object_set_new(quotas, plan->stages[i].spec.stage_id,
                            json_integer((json_int_t)count_added(plan, i, guard_count_live(plan))));
    return quotas;
}

json_t *guard_json(struct reader reader, const struct plan *plan, uint64_t now_ms, struct arena *arena)
{
    const struct plan_guard *guard = &plan->guard;
    json_t *json = json_pack("{s:I, s:I, s:I, s:s?, s:s?, s:s, s:s?, s:s?, s:b, s:o}", "prove_seconds",
                             (json_int_t)guard->spec.prove_seconds, "hosts", (json_int_t)count_hosts(plan),
                             "running", (json_int_t)plan_exposed(plan), "canary", guard->canary, "progress",
                             say_progress(reader, plan, arena), "requests", say_requests(reader, plan, arena),
                             "waits", say_wait(reader, plan, (struct wall_time){now_ms}, arena), "harm",
                             guard->harm, "has_started", guard->has_started, "quotas", quotas_json(plan));
    if (guard->spec.canary != NULL)
        json_object_set_new(json, "chosen_canary", json_string(guard->spec.canary));
    if (guard->is_cause_uncertain)
        json_object_set_new(json, "is_cause_uncertain", json_true());
    if (guard->spec.has_compare)
        json_object_set_new(json, "comparison", schema_to_json(&comparison_schema, &guard->comparison));
    if (guard->spec.skip_promote)
        json_object_set_new(json, "rehearsal_passed", json_boolean(rehearsal_has_passed(plan)));
    return json;
}

const char *guard_say_stage(const struct plan *plan, size_t stage, uint64_t hosts, struct arena *arena)
{
    char prove[DURATION_TEXT_BYTES];
    const uint64_t more = count_added(plan, stage, hosts);
    const char *approval = stage_gate(&plan->stages[stage], GATE_MANUAL) != NULL ? "; then an approval" : "";
    if (plan->guard.spec.skip_promote)
        approval = stage == 0 ? arena_printf(arena, "%s; then it goes back", approval) : "";
    if (plan->guard.spec.has_compare && stage == 0)
        approval = arena_printf(arena, " and give the same answers%s", approval);
    duration_format(plan->guard.spec.prove_seconds, prove);
    const char *choice = stage == 0 && plan->guard.spec.canary != NULL
                             ? arena_printf(arena, " (%s)", plan->guard.spec.canary)
                             : "";
    return more == 0 ? arena_printf(arena, "omitted: it adds no host%s", approval)
                     : arena_printf(arena, "%" PRIu64 " host%s%s, which must stay healthy for %s%s",
                                    PLAN_NODES(more), choice, prove, approval);
}
