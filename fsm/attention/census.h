/* The numbers of `status ARTIFACT` and the conditions of releases and drills, for /metrics. One pass over the hosts counts all artifacts. */
#pragma once

#include "base/bytes.h"
#include "fsm/attention/attention.h"

#define CENSUS_LABELS_MAX 3u

enum census_kind {
    CENSUS_HOSTS,
    CENSUS_SERVING,
    CENSUS_SIGNAL,
    CENSUS_BASELINE,
    CENSUS_LIMIT,
    CENSUS_EXCEEDED,
    CENSUS_CONDITION,
    CENSUS_ROLLBACK,
    CENSUS_DRILL_PASSED
};

struct census_sample {
    enum census_kind kind;
    char labels[CENSUS_LABELS_MAX][NAME_BYTES_MAX + sizeof "rollout/"]; /* their values */
    uint64_t value;
};

/** Appends struct census_sample. What is unknown has none. Errors latch. */
void census_take(struct view *view, const struct attention_cluster *cluster, uint64_t now_ms,
                 struct bytes *out);
