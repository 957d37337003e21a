#include "fsm/retired/command.h"

#include <string.h>

#include "fsm/cluster/leadership.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/progress/progress.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/trail/audit_store.h"

#define ANSWER_ARENA_BYTES (2 * RESULT_BODY_BYTES_MAX)

/* --- bodies --- */

/* A node of an earlier release may have named a level that this build refuses. Each node announces itself
 * again when it starts. */
static bool translate_member(struct member_add *body)
{
    if (body->level >= LEVEL_FLOOR)
        return false;
    body->level = 0;
    return true;
}

enum error_code retired_translate(struct command *command, struct bytes *out, struct error *error)
{
    if (command->type != &member_add_command || !translate_member(command->body))
        return ERROR_OK;
    const struct command_origin origin = {.source = command->source,
                                          .request_id = command->request_id,
                                          .principal = command->principal,
                                          .credential = command->credential,
                                          .preview = command->preview};
    return command_encode_from(command->type, &origin, command->wall_ms, command->body, out, error);
}

/* --- commands that had no effect under the earlier release --- */

static bool is_from_node_or_agent(const struct command_type *type)
{
    return type->by_node || strcmp(type->permission, PERMISSION_SYSTEM) == 0 ||
           strcmp(type->permission, PERMISSION_REPORT) == 0;
}

/* A person's command that left no record of a change was refused. Nodes and agents also send commands whose records today's rules
 * may time differently, so there only decisions count: the first entries after the conversion make those, on record. */
static bool is_overstep(const struct command *command, const struct audit_record *today,
                        struct retired_records recorded)
{
    if (today->outcome == AUDIT_DENIED)
        return false;
    if (!is_from_node_or_agent(command->type))
        return retired_find_change(recorded) == NULL;
    return retired_is_unrecorded_decision(today, recorded);
}

bool retired_would_overstep(struct store *store, const struct command *command,
                            struct retired_records recorded)
{
    struct result result;
    bool would = false;
    /* A host without an agent sends its report only once, and most reports leave no record. */
    if (command->type == &rollout_node_command)
        return false;
    const uint64_t first_seq = store_meta(store)->audit_seq + 1;
    SCOPED_ARENA(arena, ANSWER_ARENA_BYTES + AUDIT_ARENA_BYTES);
    store_begin(store);
    command_try(store, &arena, command, &result);
    for (uint64_t seq = first_seq; seq <= store_meta(store)->audit_seq && !would; seq++) {
        const struct store_key key = store_key_u64('a', seq);
        struct audit_record today;
        arena_clear(&arena);
        would = store_get_record(store, &key, &audit_schema, &arena, &today) &&
                is_overstep(command, &today, recorded);
    }
    store_abandon(store);
    return would;
}

/* --- commands that took effect under the earlier release --- */

static void override_findings(struct plan_guard_spec *guard, struct arena *arena)
{
    const char **despite = arena_new(arena, (guard->despite_count + FINDING_COUNT) * sizeof *despite);
    size_t count = 0;
    for (; count < guard->despite_count; count++)
        despite[count] = guard->despite[count];
    for (size_t i = 0; i <= FINDING_FAILURES; i++) /* the later findings are about features of later levels */
        if (!text_is_listed(despite, count, plan_finding_names[i]))
            despite[count++] = plan_finding_names[i];
    guard->despite = despite;
    guard->despite_count = count;
    guard->scope_assumed = false;
}

/* The host has answered an offer that today's wave has yet to make. */
static void offer_revert(struct apply *apply, const struct plan_report *report)
{
    struct plan plan;
    struct plan_node node;
    if ((report->state != NODE_REVERTED && report->state != NODE_REVERT_FAILED) ||
        !plan_read(apply_reader(apply), report->plan_id, apply->arena, &plan) || plan.revert.to == NULL ||
        !plan_node_read(apply_reader(apply), &plan, report->node_id, apply->arena, &node) ||
        node_rule_find(node.state, report->state) != NULL || !node.exposed)
        return;
    plan_node_move(apply, &plan, &node, NODE_REVERT_OFFERED);
    plan_node_save(apply, &plan, &node);
    plan_save(apply, &plan);
}

void retired_overrule(struct apply *apply, const struct command *command)
{
    if (command->type == &rollout_create_command)
        override_findings(&((struct plan_create *)command->body)->guard, apply->arena);
    if (command->type == &rollout_node_command)
        offer_revert(apply, command->body);
    if (command->type == &switch_reset_command)
        ((struct switch_reset *)command->body)->force = true;
    apply->principal = command->principal;
    apply->credential = command->credential;
    apply->request_id = command->request_id;
    apply->source = command->source;
    command_handler_at(command->type, apply->level)(apply, command->body);
}
