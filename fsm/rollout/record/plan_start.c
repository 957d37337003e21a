#include "fsm/rollout/record/plan_start.h"

#include "base/host_facts.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/record/record.h"

const char *const restart_phase_names[RESTART_PHASE_COUNT] = {"running", "stopped", "completed"};

const char *const restart_stop_names[STOP_COUNT] = {
    "none", "by_person", "paused", "failure", "hosts_down", "last_host", "partner", "unproven", "for_good"};
static const char *const mark_names[START_MARK_COUNT] = {"none", "waits",   "repaired", "returning",
                                                         "lost", "failing", "doubtful", "excused"};

static const struct field named_fields[] = {
    ROW(restart_named, host_id, FIELD_NAME, .required = true),
    ROW(restart_named, detail, FIELD_TEXT, .max = HOST_RESTART_DETAIL_BYTES_MAX),
};
static const struct schema named_schema = SCHEMA("restart host", struct restart_named, named_fields);

static const struct field hosts_fields[] = {
    ROW(restart_hosts, count, FIELD_U64),
    ROW(restart_hosts, named, FIELD_LIST, .count_offset = offsetof(struct restart_hosts, named_count),
        .schema = &named_schema, .max = RESTART_NAMED_MAX),
};
const struct schema restart_hosts_schema = SCHEMA("restart hosts", struct restart_hosts, hosts_fields);

static const struct field start_fields[] = {
    ROW(plan_start, group, FIELD_TEXT),
    ROW(plan_start, environment, FIELD_NAME),
    ROW(plan_start, host_id, FIELD_NAME),
    ROW(plan_start, revision, FIELD_NAME),
    ROW(plan_start, way_back, FIELD_NAME),
    ROW(plan_start, replaced, FIELD_NAME),
    ROW(plan_start, is_new, FIELD_BOOL),
    ROW(plan_start, is_undo, FIELD_BOOL),
    ROW(plan_start, despite_adopted, FIELD_BOOL),
    ROW(plan_start, is_automatic, FIELD_BOOL),
    ROW(plan_start, has_users, FIELD_BOOL),
    ROW(plan_start, is_cure, FIELD_BOOL),
    ROW(plan_start, was_hopeless, FIELD_BOOL),
    ROW(plan_start, is_repair, FIELD_BOOL),
    ROW(plan_start, has_met_trouble, FIELD_BOOL),
    ROW(plan_start, suspicion, FIELD_TEXT),
    ROW(plan_start, failure, FIELD_TEXT),
    ROW(plan_start, resumed_ms, FIELD_U64),
    ROW_AS(plan_start, marks[START_MARK_WAITS], "waiting", FIELD_U64),
    ROW_AS(plan_start, marks[START_MARK_REPAIRED], "repaired", FIELD_U64),
    ROW_AS(plan_start, marks[START_MARK_RETURNING], "returning", FIELD_U64),
    ROW_AS(plan_start, marks[START_MARK_LOST], "lost", FIELD_U64),
    ROW_AS(plan_start, marks[START_MARK_FAILING], "failing", FIELD_U64),
    ROW_AS(plan_start, marks[START_MARK_DOUBTFUL], "doubtful", FIELD_U64),
    ROW_AS(plan_start, marks[START_MARK_EXCUSED], "excused", FIELD_U64),
    ROW(plan_start, phase, FIELD_ENUM, .names = restart_phase_names, .names_count = RESTART_PHASE_COUNT),
    ROW(plan_start, stop, FIELD_ENUM, .names = restart_stop_names, .names_count = STOP_COUNT),
    ROW(plan_start, why_stopped, FIELD_TEXT),
    ROW(plan_start, has_continued, FIELD_BOOL),
    ROW(plan_start, is_retired, FIELD_BOOL),
    ROW(plan_start, is_swept, FIELD_BOOL),
    ROW(plan_start, is_forgotten, FIELD_BOOL),
    ROW(plan_start, restarted, FIELD_U64),
    ROW(plan_start, failed, FIELD_STRUCT, .schema = &restart_hosts_schema),
    ROW(plan_start, skipped, FIELD_STRUCT, .schema = &restart_hosts_schema),
    ROW(plan_start, was_outage, FIELD_BOOL),
    ROW(plan_start, recovered_ms, FIELD_U64),
    ROW(plan_start, needed_ms, FIELD_U64),
    ROW(plan_start, cured_ms, FIELD_U64),
    ROW(plan_start, has_faltered, FIELD_BOOL),
    ROW(plan_start, cured_on, FIELD_TEXT, .max = NAME_BYTES_MAX),
};
const struct schema plan_start_schema = SCHEMA("plan's starts", struct plan_start, start_fields);

static const struct field node_fields[] = {
    ROW(node_start, mark, FIELD_ENUM, .names = mark_names, .names_count = START_MARK_COUNT),
    ROW(node_start, seen_ms, FIELD_U64),
    ROW(node_start, lost_ms, FIELD_U64),
    ROW(node_start, well_ms, FIELD_U64),
    ROW(node_start, returns, FIELD_U64),
    ROW(node_start, failing, FIELD_U64, .max = FAILS_NEARLY_ALL),
    ROW(node_start, has_way_back, FIELD_BOOL),
    ROW(node_start, way_back, FIELD_NAME),
    ROW(node_start, is_skipped, FIELD_BOOL),
    ROW(node_start, has_gone_back, FIELD_BOOL),
    ROW(node_start, may_be_outage, FIELD_BOOL),
    ROW(node_start, had_second_try, FIELD_BOOL),
};
const struct schema node_start_schema = SCHEMA("plan node's start", struct node_start, node_fields);

bool start_plan_joins_rollback(const struct plan *plan)
{
    const struct plan_start *start = &plan->start;
    return (start->is_undo && start->phase == RESTART_RUNNING && plan->current > 0) ||
           (start->needed_ms != 0 && start->is_cure && plan_is_offering(plan) && start->suspicion == NULL);
}
