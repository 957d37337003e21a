/* The audit records of a plan. One record covers many nodes. */
#include <inttypes.h>
#include <stdarg.h>
#include <string.h>

#include "base/check.h"
#include "fsm/rollout/kinds/kinds.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/storage.h"

#define RECORD_FIELDS_MAX 16u

void plan_record(struct apply *apply, const struct plan *plan, const char *stage_id, const char *event_name,
                 const char *action, const char *reason, ...)
{
    struct field_pair *fields = arena_new(apply->arena, RECORD_FIELDS_MAX * sizeof *fields);
    size_t count = 0;
    bool names_failed_hosts = false;
    va_list pairs;
    if (plan_orders_starts(plan))
        return;
    va_start(pairs, reason);
    for (const char *key = va_arg(pairs, const char *); key != NULL; key = va_arg(pairs, const char *)) {
        const char *value = va_arg(pairs, const char *);
        if (value == NULL)
            continue;
        CHECK(count < RECORD_FIELDS_MAX, "%s has more than %u fields", event_name, RECORD_FIELDS_MAX);
        fields[count++] = (struct field_pair){key, value};
        names_failed_hosts |= strcmp(key, "failed_ids") == 0;
    }
    va_end(pairs);
    const struct audit_record record = {
        .category = AUDIT_ROLLOUT,
        .outcome = names_failed_hosts ? AUDIT_FAILURE : AUDIT_SUCCESS,
        .event_name = event_name,
        .action = action,
        .reason = reason,
        .resource_type = stage_id == NULL ? "rollout_plan" : "rollout_stage",
        .resource =
            stage_id == NULL ? plan->plan_id : arena_printf(apply->arena, "%s/%s", plan->plan_id, stage_id),
        .fields = fields,
        .field_count = count,
    };
    apply_record(apply, &record);
}

#define NODES_NAMED_MAX 20u /* in one record */

struct named {
    struct bytes text;
    size_t head;
    uint32_t count;
};

static bool append_name(void *context, struct span key, struct span value)
{
    struct named *named = context;
    (void)value;
    bytes_append_text(&named->text, named->count == 0 ? "" : ", ");
    bytes_append(&named->text, (const char *)key.data + named->head, key.bytes - named->head);
    return ++named->count < NODES_NAMED_MAX;
}

/* "edge-3, edge-7 and 12 more": names the nodes for a person who reads the record in the middle of the
 * night. */
static const char *node_names(struct apply *apply, const struct plan *plan, uint64_t stage, uint32_t state,
                              uint64_t count)
{
    const struct store_key prefix = plan_state_key(plan->plan_id, state, stage, "");
    struct named named = {.head = prefix.length};
    bytes_init(&named.text, 0);
    store_scan(apply->store, &prefix, false, append_name, &named);
    if (count > named.count)
        bytes_printf(&named.text, "%s%" PRIu64 " more", named.count == 0 ? "" : " and ", count - named.count);
    const char *text = arena_text(apply->arena, (const char *)named.text.data, named.text.length);
    bytes_done(&named.text);
    return text;
}

void plan_record_nodes(struct apply *apply, const struct plan *plan, uint64_t stage, const char *event_name,
                       const char *action, uint32_t state)
{
    const bool outside = stage == PLAN_STAGE_NONE;
    const struct plan_counts *counts = outside ? &plan->outside : &plan->stages[stage].counts;
    const char *stage_id = outside ? NULL : plan->stages[stage].spec.stage_id;
    const uint64_t count = counts->state[state];
    if (count == 0)
        return;
    plan_record(apply, plan, stage_id, event_name, action, NULL, "plan_id", plan->plan_id, "stage_id",
                stage_id, "nodes", apply_number(apply, count), "node_ids",
                node_names(apply, plan, stage, state, count), NULL);
}

/* The failed ones, by name; those that a record before this one named stand here again while they are failed.
 */
static const char *failed_names(struct apply *apply, const struct plan *plan, uint64_t stage, uint32_t state,
                                uint64_t untold)
{
    const struct plan_counts *counts =
        stage == PLAN_STAGE_NONE ? &plan->outside : &plan->stages[stage].counts;
    return untold == 0 || counts->state[state] == 0
               ? NULL
               : node_names(apply, plan, stage, state, counts->state[state]);
}

static void tell_count(struct apply *apply, struct plan *plan, uint64_t stage, const char *event_name,
                       const char *action, uint64_t *count, uint64_t *failed, const char *failed_ids)
{
    if (*count == 0 && (failed == NULL || *failed == 0))
        return;
    const char *stage_id = stage == PLAN_STAGE_NONE ? NULL : plan->stages[stage].spec.stage_id;
    plan_record(apply, plan, stage_id, event_name, action, NULL, "plan_id", plan->plan_id, "stage_id",
                stage_id, "nodes", apply_number(apply, *count), "version", plan->artifact.version, "failed",
                failed == NULL ? NULL : apply_number(apply, *failed), "failed_ids", failed_ids, NULL);
    *count = 0;
    if (failed != NULL)
        *failed = 0;
}

void plan_tell_nodes(struct apply *apply, struct plan *plan, uint64_t stage, bool closing)
{
    struct plan_counts *counts = plan_counts_of(plan, stage);
    if (closing || counts->state[NODE_OFFERED] == 0) {
        tell_count(apply, plan, stage, EVENT_ROLLOUT_NODE_ACTIVATED, "activate", &counts->activated_untold,
                   NULL, NULL);
        tell_count(apply, plan, stage, EVENT_ROLLOUT_NODE_FAILED, "activate", &counts->failed_untold, NULL,
                   failed_names(apply, plan, stage, NODE_FAILED, counts->failed_untold));
    }
    if (closing || counts->state[NODE_REVERT_OFFERED] == 0)
        tell_count(apply, plan, stage, EVENT_ROLLOUT_NODE_REVERTED, "revert", &counts->reverted_untold,
                   &counts->revert_failed_untold,
                   failed_names(apply, plan, stage, NODE_REVERT_FAILED, counts->revert_failed_untold));
}

void plan_tell_all_nodes(struct apply *apply, struct plan *plan)
{
    for (size_t i = 0; i < plan->stage_count; i++)
        plan_tell_nodes(apply, plan, i, true);
    plan_tell_nodes(apply, plan, PLAN_STAGE_NONE, true);
}
