/* New plans: what one field's table can't say is checked here, before anything is written. */
#include <inttypes.h>
#include <string.h>

#include "base/archive/agent_copy.h"
#include "fsm/fleet/host.h"
#include "fsm/retired/marks.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/policy/enforce.h"
#include "fsm/rollout/storage/storage.h"

static bool check_gate(struct apply *apply, const struct plan_stage_spec *stage, size_t stage_index,
                       size_t index)
{
    const struct plan_gate *gate = &stage->gates[index];
    const char *path = arena_printf(apply->arena, "stages[%zu].gates[%zu]", stage_index, index);
    const char *kind = gate_kind_names[gate->kind];
    for (size_t i = 0; i < index; i++)
        if (stage->gates[i].kind == gate->kind)
            return apply_refuse_field(apply, arena_printf(apply->arena, "%s.kind", path),
                                      arena_printf(apply->arena, "the stage has a %s gate already", kind));
    if (gate->kind == GATE_TIME_SOAK && gate->seconds == 0)
        return apply_refuse_field(
            apply, arena_printf(apply->arena, "%s.seconds", path),
            arena_printf(apply->arena, "0 is not within 1 .. %u", PLAN_SOAK_SECONDS_MAX));
    if (gate->kind != GATE_TIME_SOAK && gate->seconds != 0)
        return apply_refuse_field(apply, arena_printf(apply->arena, "%s.seconds", path),
                                  arena_printf(apply->arena, "a %s gate takes none", kind));
    if (gate->kind == GATE_SUCCESS_RATIO && gate->min_percent == 0)
        return apply_refuse_field(apply, arena_printf(apply->arena, "%s.min_percent", path),
                                  "0 is not within 1 .. 100");
    if (gate->kind != GATE_SUCCESS_RATIO && gate->kind != GATE_HEALTH && gate->min_nodes != 0)
        return apply_refuse_field(apply, arena_printf(apply->arena, "%s.min_nodes", path),
                                  arena_printf(apply->arena, "a %s gate takes none", kind));
    if (gate->kind != GATE_SUCCESS_RATIO && gate->min_percent != 0)
        return apply_refuse_field(apply, arena_printf(apply->arena, "%s.min_percent", path),
                                  arena_printf(apply->arena, "a %s gate takes none", kind));
    return true;
}

static bool check_target(struct apply *apply, const struct plan_target *target, size_t stage_index)
{
    const char *path = arena_printf(apply->arena, "stages[%zu].target", stage_index);
    const int kinds = (target->percent != 0) + (target->label_count != 0) + (target->node_count != 0);
    if (kinds > 1 && target->node_count != 0)
        return apply_refuse_field(apply, path, "takes nodes, or percent and labels");
    for (size_t i = 0; i < target->node_count; i++)
        if (!name_valid(target->nodes[i]))
            return apply_refuse_field(
                apply, arena_printf(apply->arena, "%s.nodes[%zu]", path, i),
                arena_printf(apply->arena, "\"%.64s\" is not a name: [A-Za-z0-9][A-Za-z0-9._-]{0,127}",
                             target->nodes[i]));
    return true;
}

static bool check_stage(struct apply *apply, const struct plan_create *request, size_t index)
{
    const struct plan_stage_spec *stage = &request->stages[index];
    for (size_t i = 0; i < index; i++)
        if (strcmp(request->stages[i].stage_id, stage->stage_id) == 0)
            return apply_refuse_field(
                apply, arena_printf(apply->arena, "stages[%zu].stage_id", index),
                arena_printf(apply->arena, "\"%s\" is stages[%zu]'s already", stage->stage_id, i));
    if (stage->on_deadline != DEADLINE_WAITS && stage->deadline_seconds == 0)
        return apply_refuse_field(apply, arena_printf(apply->arena, "stages[%zu].on_deadline", index),
                                  "the stage has no deadline_seconds");
    if (!check_target(apply, &stage->target, index))
        return false;
    for (size_t i = 0; i < stage->gate_count; i++)
        if (!check_gate(apply, stage, index, i))
            return false;
    return true;
}

static bool check_stages(struct apply *apply, const struct plan_create *request)
{
    size_t listed = 0;
    for (size_t i = 0; i < request->stage_count; i++) {
        struct plan_stage_spec *stage = &request->stages[i];
        if (!text_given(stage->stage_id))
            stage->stage_id = arena_printf(apply->arena, "stage-%zu", i + 1);
        if (!check_stage(apply, request, i))
            return false;
        listed += stage->target.node_count;
    }
    if (listed > PLAN_LISTED_NODES_MAX)
        return apply_refuse_field(
            apply, "stages",
            arena_printf(apply->arena, "%zu nodes are named in all targets together; at most %u may be",
                         listed, PLAN_LISTED_NODES_MAX));
    return true;
}

static bool check_request(struct apply *apply, struct reader reader, const struct plan_create *request,
                          const char *plan_id)
{
    const struct plan_artifact *artifact = &request->artifact;
    struct plan existing;
    if (strcmp(plan_id, "stuck") == 0)
        return apply_refuse_field(apply, "plan_id", "\"stuck\" is reserved");
    if (text_given(artifact->previous_version) && strcmp(artifact->previous_version, artifact->version) == 0)
        return apply_refuse_field(
            apply, "artifact.previous_version",
            arena_printf(apply->arena, "\"%s\" is the version that is rolled out", artifact->version));
    if (host_name_is_staged(artifact->name) && request->flags.key_count == 0)
        return apply_refuse_field(apply, "artifact.name",
                                  "names that begin with " STAGED_NAME " are reserved");
    if (apply->level >= LEVEL_8 && text_same(artifact->name, AGENT_COPY_NAME) &&
        text_same(artifact->version, HOST_NO_VERSION))
        return apply_refuse_field(apply, "artifact.version",
                                  "a host can't be without its agent. To return to that of its package: "
                                  "autonomy rollout undo " AGENT_COPY_NAME " --to " AGENT_COPY_INSTALLED);
    if (artifact->no_rollback && text_given(artifact->previous_version))
        return apply_refuse_field(apply, "artifact.previous_version",
                                  "leave it out: this version has no_rollback");
    if (!check_stages(apply, request))
        return false;
    if (plan_read_any(reader, plan_id, apply->arena, &existing)) {
        apply_refuse_with(apply, RESULT_PLAN_EXISTS, "phase", plan_phase_names[existing.phase],
                          "there is a plan \"%s\" already; it is %s", plan_id,
                          plan_phase_names[existing.phase]);
        return false;
    }
    return true;
}

bool plan_make(struct apply *apply, const struct plan_create *request, struct plan *out)
{
    return plan_make_over(apply, apply_reader(apply), request, out);
}

bool plan_make_over(struct apply *apply, struct reader reader, const struct plan_create *request,
                    struct plan *out)
{
    const char *plan_id = text_given(request->plan_id)
                              ? request->plan_id
                              : arena_printf(apply->arena, "plan-%" PRIx64, apply->index);
    struct plan_monitor monitor = {0};
    if (!monitor_take(apply, reader, request->monitor, &monitor) ||
        !check_request(apply, reader, request, plan_id))
        return false;
    *out = (struct plan){
        .plan_id = plan_id,
        .artifact = request->artifact,
        .stages = arena_new(apply->arena, request->stage_count * sizeof(struct plan_stage)),
        .stage_count = request->stage_count,
        .reason = request->reason,
        .created_by = apply->principal,
        .phase = PLAN_DRAFT,
        .revision = 1,
        .created_ms = apply->time_ms,
        .updated_ms = apply->time_ms,
        .start_ms = request->start_at,
        .last_actor = apply->principal,
        .last_reason = request->reason,
        .monitor = monitor,
        .flags = request->flags,
        .one_per = text_given(request->one_per) ? request->one_per : NULL,
        .policy.author = policy_find_account(apply, reader),
        .rules = LEVEL_4,
        .arena = apply->arena,
        .level = apply->level,
    };
    if (!text_given(request->artifact.previous_version))
        out->artifact.previous_version = NULL;
    for (size_t i = 0; i < request->stage_count; i++)
        out->stages[i].spec = request->stages[i];
    if (!(request->guard.prove_seconds != 0 ? plan_guard_make(apply, reader, &request->guard, out)
                                            : policy_shape_plan(apply, reader, out)))
        return false;
    /* A switch that is inherited, or a policy's, was chosen with another person's rights. */
    if (out->monitor.settings.kill_switch == monitor.settings.kill_switch)
        monitor_limit_switch(apply, reader, out);
    plan_history_fill_url(reader, out);
    return plan_creation_permit(apply, reader, out, request->publish);
}
