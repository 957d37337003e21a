/* Compares what a `compare` command has printed twice before a switch, and once after it. Pure. */
#pragma once

#include "base/bytes.h"
#include "base/comparison.h"

struct answer_diff {
    enum comparison_verdict verdict;
    char detail[COMPARISON_DETAIL_BYTES], text[COMPARISON_DIFF_BYTES];
};

/** A line that differs between `first` and `second` is noise, and any one line may take its place. The input may be binary. */
struct answer_diff answer_diff_make(struct span first, struct span second, struct span after);
