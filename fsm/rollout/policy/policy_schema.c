/* The field tables of a policy. The command line links them without the store. */
#include "fsm/rollout/policy/policy.h"

static const struct field guard_fields[] = {
    ROW(plan_guard_spec, prove_seconds, FIELD_U64, .min = 1, .max = 86400, .omit_empty = true),
    ROW(plan_guard_spec, approve_after, FIELD_TEXTS,
        .count_offset = offsetof(struct plan_guard_spec, approve_after_count), .max = 4, .omit_empty = true),
    ROW(plan_guard_spec, early_percent, FIELD_U64, .max = 100, .omit_empty = true),
    ROW(plan_guard_spec, quarter_percent, FIELD_U64, .max = 100, .omit_empty = true),
    ROW(plan_guard_spec, max_parallel, FIELD_U64, .max = PLAN_NODES_MAX, .omit_empty = true),
    ROW(plan_guard_spec, prometheus, FIELD_STRUCT, .schema = &plan_prometheus_schema, .omit_empty = true),
};
static const struct schema guard_schema = SCHEMA("policy guard", struct plan_guard_spec, guard_fields);

#define LABELS_ROW(member, count, text)                                                                      \
    ROW(policy, member, FIELD_MAP, .count_offset = offsetof(struct policy, count), .max = PLAN_LABELS_MAX,   \
        .omit_empty = true, .not_in_keys = "!=<>~", .help = (text))
#define IDENTITY_ROWS                                                                                        \
    ROW(policy, pattern, FIELD_TEXT, .required = true, .max = NAME_BYTES_MAX,                                \
        .help = "an artifact's name, or the beginning of one and *"),                                        \
        LABELS_ROW(labels, label_count, "only for hosts that have all of them"),                             \
        ROW(policy, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX)
#define CONTENT_ROWS                                                                                         \
    ROW(policy, required, FIELD_BOOL, .help = "the settings are minimums, and overrides need a right"),      \
        LABELS_ROW(after, after_count, "the same file must have completed on the hosts with these labels"),  \
        ROW_AS(policy, settings.one_per, "one_per", FIELD_TEXT, .min = 1, .max = NAME_BYTES_MAX,             \
               .omit_empty = true),                                                                          \
        ROW_AS(policy, settings.guard, "guard", FIELD_STRUCT, .schema = &guard_schema, .omit_empty = true),  \
        ROW(policy, monitor, FIELD_VALUE, .max = 512, .omit_empty = true,                                    \
            .help = "error_rate_bps and switch")

static const struct field remove_fields[] = {IDENTITY_ROWS}, set_fields[] = {IDENTITY_ROWS, CONTENT_ROWS};
static const struct field record_fields[] = {
    ROW(policy, name, FIELD_TEXT, .required = true, .max = POLICY_NAME_BYTES_MAX),
    ROW(policy, changed_by, FIELD_TEXT, .max = PRINCIPAL_BYTES_MAX),
    ROW_AS(policy, changed_ms, "changed_at", FIELD_TIME),
    IDENTITY_ROWS,
    CONTENT_ROWS,
};
const struct schema policy_remove_schema = SCHEMA("policy.remove", struct policy, remove_fields);
const struct schema policy_set_schema = SCHEMA("policy.set", struct policy, set_fields);
const struct schema policy_schema = SCHEMA("policy", struct policy, record_fields);
