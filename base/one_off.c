#include "base/one_off.h"

#include <string.h>

#include "base/limits.h"

const char *const one_off_state_names[ONE_OFF_STATE_COUNT] = {
    "none", "ordered", "running", "stopping", "succeeded", "failed", "not_started", "unknown"};
static const char *const verb_names[ONE_OFF_VERB_COUNT] = {"start", "withdraw", "stop"};

static const struct field order_fields[] = {
    ROW_AS(one_off_order, id, "run_id", FIELD_NAME, .required = true, .max = ONE_OFF_ID_BYTES - 1),
    ROW(one_off_order, artifact, FIELD_NAME, .required = true),
    ROW(one_off_order, verb, FIELD_ENUM, .names = verb_names, .names_count = ONE_OFF_VERB_COUNT,
        .help = "withdraw: never start it, but leave it alone if it has started"),
    ROW(one_off_order, command, FIELD_NAME, .help = "its name in the manifest"),
    ROW(one_off_order, version, FIELD_TEXT, .max = NAME_BYTES_MAX, .help = "that the host must have"),
    ROW(one_off_order, arguments, FIELD_TEXTS, .count_offset = offsetof(struct one_off_order, argument_count),
        .max = ONE_OFF_ARGUMENTS_MAX),
    ROW(one_off_order, seconds, FIELD_U64, .max = ONE_OFF_SECONDS_MAX, .help = "after which it is stopped"),
};
const struct schema one_off_order_schema = SCHEMA("run order", struct one_off_order, order_fields);

static const struct field outcome_fields[] = {
    ROW_AS(one_off_outcome, id, "run_id", FIELD_NAME, .max = ONE_OFF_ID_BYTES - 1),
    ROW(one_off_outcome, state, FIELD_ENUM, .names = one_off_state_names, .names_count = ONE_OFF_STATE_COUNT),
    ROW(one_off_outcome, detail, FIELD_TEXT, .max = ONE_OFF_DETAIL_BYTES - 1, .omit_empty = true),
    ROW(one_off_outcome, exit_code, FIELD_U64, .max = 255, .omit_empty = true),
};
const struct schema one_off_outcome_schema = SCHEMA("run outcome", struct one_off_outcome, outcome_fields);

bool one_off_is_open(enum one_off_state state)
{
    return state >= ONE_OFF_ORDERED && state <= ONE_OFF_STOPPING;
}

size_t one_off_count_bytes(const char *const *arguments, size_t count)
{
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++)
        bytes += strlen(arguments[i]);
    return bytes;
}
