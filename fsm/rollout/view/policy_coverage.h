/* Counts the hosts and artifacts that policies cover, so that a mistyped label or pattern is noticed. */
#pragma once

#include "fsm/rollout/policy/policy.h"

struct policy_coverage {
    const struct policy *policy;
    uint64_t hosts;     /* with its labels */
    uint64_t artifacts; /* that match its pattern, on those hosts */
    const char
        *other_label;     /* "env=production", of a host outside it that has such an artifact; NULL: none */
    struct json_t *names; /* of the artifacts, while they are counted */
};

/** Reads the hosts once. @param is_exact  false: stop when every policy covers something */
void policy_count_coverage(struct view *view, struct policy_coverage *all, size_t count, bool is_exact,
                           struct arena *arena);
/** @return why it guards nothing; NULL: it covers an artifact on a host */
const char *policy_say_gap(const struct policy_coverage *self, struct arena *arena);
/** Visits the required policies that guard nothing. The texts are borrowed. */
void policy_each_gap(struct view *view, void (*visit)(void *context, const char *name, const char *gap),
                     void *context);
