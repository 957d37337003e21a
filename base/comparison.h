/* The result of an artifact's `compare` command, as a canary reports it and a plan stores it. */
#pragma once

#include <stdint.h>

#define COMPARISON_DETAIL_BYTES 400u /* both with their NUL */
#define COMPARISON_DIFF_BYTES   2000u

/** A plan keeps the highest that it has heard, so a repetition can't hide a difference. The values are stored. */
enum comparison_verdict {
    COMPARISON_PENDING,
    COMPARISON_FIRST, /* the host had no version before */
    COMPARISON_UNMEASURED,
    COMPARISON_SAME,
    COMPARISON_DIFFERENT,
    COMPARISON_VERDICTS
};
extern const char *const comparison_verdict_names[COMPARISON_VERDICTS];

/** What an offer asks of a canary whose new worker starts beside the old one. The values are stored. */
enum shadow {
    SHADOW_NONE,
    SHADOW_GATE, /* it gets users only if its answers are the same */
    SHADOW_ONLY, /* it gets none: this is a rehearsal */
    SHADOW_COUNT
};
extern const char *const shadow_names[SHADOW_COUNT];

struct answer_comparison {
    uint32_t verdict;
    const char *detail, *diff;
};
extern const struct schema comparison_schema;
