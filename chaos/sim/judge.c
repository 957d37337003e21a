/* A second opinion: what clients asked and were told, in the form that chaos/check judges. It knows nothing
 * of the reference and its indexes; for it the order of events is the clock. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "chaos/sim/sim_internal.h"
#include "fsm/result.h"
#include "fsm/trail/audit.h"
#include "node/probe/check/check.h"

static void key_of(uint32_t target, char out[16])
{
    snprintf(out, 16, "%c%u", target < SIM_FLAGS ? 'f' : 's',
             target < SIM_FLAGS ? target : target - SIM_FLAGS);
}

static int64_t value_of(const struct operation *operation)
{
    if (operation->kind < OPERATION_READ)
        return operation->value;
    return operation->target < SIM_FLAGS && operation->seen.version == 0 ? HISTORY_NONE
                                                                         : operation->seen.value;
}

static uint32_t kind_of(const struct operation *operation)
{
    const bool flag = operation->target < SIM_FLAGS;

    switch (operation->kind) {
    case OPERATION_DEFINE: /* a flag begins with its first value */
        return flag ? HISTORY_SET : HISTORY_APPEND;
    case OPERATION_SET:
    case OPERATION_SET_TWO:
        return HISTORY_SET;
    case OPERATION_SWITCH_ON:
        return HISTORY_SWITCH_ACTIVATE;
    case OPERATION_SWITCH_OFF:
        return HISTORY_SWITCH_RESET;
    case OPERATION_PLAN:
        return HISTORY_APPEND;
    default:
        return flag ? HISTORY_READ : HISTORY_SWITCH_READ;
    }
}

static uint32_t outcome_of(const struct operation *operation)
{
    if (operation->kind >= OPERATION_READ)
        return operation->answered ? HISTORY_OK : HISTORY_UNKNOWN;
    if (!operation->answered)
        return operation->open == 0 ? HISTORY_REFUSED : HISTORY_UNKNOWN;
    if (!result_succeeded(operation->code))
        return HISTORY_REFUSED;
    return operation->audit_seq == 0 ? HISTORY_UNKNOWN : HISTORY_OK; /* a report that changes nothing */
}

static void add_operation(struct sim *self, struct history *history, uint64_t number)
{
    const struct operation *operation = &self->operations[number];
    char keys[2][16], request[32];
    const bool reads = operation->kind >= OPERATION_READ;
    struct history_part parts[2] = {{.key = keys[0],
                                     .value = value_of(operation),
                                     .expected_version = operation->expected_version,
                                     .version = reads ? operation->seen.version : 0},
                                    {.key = keys[1], .value = operation->other_value}};
    struct history_op op = {.client = operation->client,
                            .kind = kind_of(operation),
                            .outcome = outcome_of(operation),
                            .stale = operation->kind == OPERATION_READ_STALE,
                            .part_count = operation->kind == OPERATION_SET_TWO ? 2 : 1,
                            .parts = parts,
                            .invoke_ns = operation->begun_event,
                            .complete_ns = operation->ended_event,
                            .index = operation->answered ? operation->index : 0,
                            .audit_seq = operation->answered ? operation->audit_seq : 0};

    key_of(operation->target, keys[0]);
    key_of(operation->other, keys[1]);
    snprintf(request, sizeof request, "op-%" PRIu64, number);
    if (!reads)
        op.request = request;
    if (op.outcome == HISTORY_REFUSED && operation->answered)
        op.code = result_name(operation->code);
    if (op.outcome == HISTORY_UNKNOWN || operation->ended_event == 0)
        op.complete_ns = HISTORY_NEVER;
    if (reads && op.outcome == HISTORY_UNKNOWN)
        return; /* it says nothing */
    history_add(history, &op);
}

void judge_record_seen(struct history *history, const struct audit_record *record)
{
    const struct history_audit one = {.seq = record->seq,
                                      .index = record->index,
                                      .request = record->request_id,
                                      .event = record->event_name,
                                      .resource = record->resource,
                                      .category = audit_category_name(record->category),
                                      .success = record->outcome == AUDIT_SUCCESS ||
                                                 record->outcome == AUDIT_FAILURE};

    history_add_audit(history, &one);
}

void judge_history(struct sim *self, struct history *history)
{
    const struct check_options options = {.configurations_max = 0};
    struct check_report *report = memory_zero(1, sizeof *report);

    for (uint64_t i = 1; i <= self->operation_count; i++)
        add_operation(self, history, i);
    for (uint32_t i = 0; i < self->cluster->leader_count; i++) {
        char node[24];
        snprintf(node, sizeof node, "%" PRIx64, self->cluster->leaders[i].leader);
        history_add_leader(
            history,
            &(struct history_leader){.time_ns = i + 1, .term = self->cluster->leaders[i].term, .node = node});
    }
    history->request_prefix = "op-";
    history->audit_complete = true;
    check_history(history, &options, report);
    for (uint32_t i = 0; i < CHECK_KIND_COUNT && !sim_failed(self); i++)
        if (report->results[i].verdict == CHECK_VIOLATED || report->results[i].verdict == CHECK_UNDECIDED)
            sim_fail(self, "history", "%s %s: %.300s", check_name(i),
                     check_verdict_name(report->results[i].verdict), report->results[i].message);
    free(report);
}
