#include "fsm/rollout/record/plan_slots.h"

#include "fsm/rollout/record/plan.h"

static const char *const slot_names[SLOT_COUNT] = {"none",    "switching", "recalled", "down",     "lost",
                                                   "excused", "parked",    "away",     "preparing"};
static const char *const claim_names[CLAIM_COUNT] = {"none", "serving", "out",
                                                     "dead", "partner", "partner_late"};

/* With a level on each field, a record ends after the last one that is set. */
#define FIELD(type, member, ...) ROW(type, member, __VA_ARGS__, .level = ADDED_LATER)

static const struct field node_fields[] = {
    FIELD(node_budget, slot, FIELD_ENUM, .names = slot_names, .names_count = SLOT_COUNT),
    FIELD(node_budget, was_down, FIELD_BOOL),
    FIELD(node_budget, is_silent, FIELD_BOOL),
    FIELD(node_budget, list, FIELD_ENUM, .names = claim_names, .names_count = CLAIM_COUNT),
    FIELD(node_budget, list_stage, FIELD_U64, .max = PLAN_STAGE_NONE),
    FIELD(node_budget, group, FIELD_U64),
    FIELD(node_budget, since_ms, FIELD_U64),
    ROW(node_budget, passed_over_ms, FIELD_U64, .level = ADDED_LATER),
    ROW(node_budget, had_no_stake, FIELD_BOOL, .level = ADDED_LATER),
    ROW(node_budget, failed_while_sick, FIELD_BOOL, .level = ADDED_LATER),
    ROW(node_budget, was_up, FIELD_BOOL, .level = ADDED_LATER),
    ROW(node_budget, failing, FIELD_U64, .level = ADDED_LATER),
    ROW(node_budget, had_requests, FIELD_BOOL, .level = ADDED_LATER),
    ROW(node_budget, was_crashing, FIELD_BOOL, .level = ADDED_LATER),
    ROW(node_budget, is_overdue, FIELD_BOOL, .level = ADDED_LATER),
    ROW(node_budget, awaits_turn, FIELD_BOOL, .level = LEVEL_8),
    ROW(node_budget, waited_ms, FIELD_U64, .level = LEVEL_8),
    ROW(node_budget, has_given_way, FIELD_BOOL, .level = LEVEL_8),
};
const struct schema node_budget_schema = SCHEMA("node budget", struct node_budget, node_fields);

static const struct field plan_fields[] = {
    FIELD(plan_budget, changed_ms, FIELD_U64),
    FIELD(plan_budget, look_ms, FIELD_U64),
    FIELD(plan_budget, slots[SLOT_SWITCHING], FIELD_U64),
    FIELD(plan_budget, slots[SLOT_RECALLED], FIELD_U64),
    FIELD(plan_budget, slots[SLOT_DOWN], FIELD_U64),
    FIELD(plan_budget, slots[SLOT_LOST], FIELD_U64),
    FIELD(plan_budget, slots[SLOT_EXCUSED], FIELD_U64),
    FIELD(plan_budget, slots[SLOT_PARKED], FIELD_U64),
    FIELD(plan_budget, slots[SLOT_AWAY], FIELD_U64),
    FIELD(plan_budget, silent, FIELD_U64),
    FIELD(plan_budget, others.switching, FIELD_U64),
    FIELD(plan_budget, others.down, FIELD_U64),
    FIELD(plan_budget, others.limit, FIELD_U64),
    FIELD(plan_budget, others.goes_later, FIELD_BOOL),
    FIELD(plan_budget, others.is_moving, FIELD_BOOL),
    FIELD(plan_budget, excused_ms, FIELD_U64),
    FIELD(plan_budget, surveyed_ms, FIELD_U64),
    FIELD(plan_budget, is_surveying, FIELD_BOOL),
    FIELD(plan_budget, despite_one_per, FIELD_BOOL),
    FIELD(plan_budget, is_paused, FIELD_BOOL),
    FIELD(plan_budget, undo, FIELD_U64),
    FIELD(plan_budget, arrived_ms, FIELD_U64),
    FIELD(plan_budget, canary, FIELD_NAME),
    FIELD(plan_budget, canary_ms, FIELD_U64),
    FIELD(plan_budget, failed, FIELD_NAME),
    FIELD(plan_budget, has_given_up, FIELD_BOOL),
    FIELD(plan_budget, served, FIELD_NAME),
    ROW(plan_budget, failed_was_down, FIELD_BOOL, .level = ADDED_LATER),
    ROW(plan_budget, spared, FIELD_NAME, .level = ADDED_LATER),
    ROW(plan_budget, despite_down_ms, FIELD_U64, .level = ADDED_LATER),
    ROW(plan_budget, sick_tries, FIELD_U64, .level = ADDED_LATER),
    ROW(plan_budget, despite_drain, FIELD_BOOL, .level = ADDED_LATER),
    ROW(plan_budget, despite_window, FIELD_BOOL, .level = ADDED_LATER),
    ROW(plan_budget, may_rescue, FIELD_BOOL, .level = ADDED_LATER),
    ROW(plan_budget, doubted_ms, FIELD_U64, .level = ADDED_LATER),
    ROW(plan_budget, can_rescue, FIELD_BOOL, .level = ADDED_LATER),
    ROW(plan_budget, wary_ms, FIELD_U64, .level = ADDED_LATER),
    ROW(plan_budget, slots[SLOT_PREPARING], FIELD_U64, .level = ADDED_LATER),
    ROW(plan_budget, is_final, FIELD_BOOL, .level = ADDED_LATER),
    ROW(plan_budget, overdue, FIELD_U64, .level = ADDED_LATER),
    ROW(plan_budget, has_default, FIELD_BOOL, .level = LEVEL_8),
};
const struct schema plan_budget_schema = SCHEMA("plan budget", struct plan_budget, plan_fields);
