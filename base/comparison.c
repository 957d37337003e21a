#include "base/comparison.h"

#include "base/schema/schema.h"

const char *const shadow_names[SHADOW_COUNT] = {"none", "gate", "only"};
const char *const comparison_verdict_names[COMPARISON_VERDICTS] = {"pending", "first_installation",
                                                                   "unmeasured", "same", "different"};

static const struct field fields[] = {
    ROW(answer_comparison, verdict, FIELD_ENUM, .names = comparison_verdict_names,
        .names_count = COMPARISON_VERDICTS),
    ROW(answer_comparison, detail, FIELD_TEXT, .max = COMPARISON_DETAIL_BYTES, .omit_empty = true,
        .help = "the result in words"),
    ROW(answer_comparison, diff, FIELD_TEXT, .max = COMPARISON_DIFF_BYTES, .omit_empty = true,
        .help = "the first lines that differ: - before the switch, + after it"),
};
const struct schema comparison_schema = SCHEMA("comparison", struct answer_comparison, fields);
