/* Cautions: where a new release is less careful than its artifact's history or the fleet suggests. None refuses it. */
#pragma once

#include "fsm/rollout/record/plan.h"
#include "fsm/view.h"

struct json_t;

/** A trial's `warnings` have had this sentence since before there were cautions. */
#define CAUTION_NO_PROMETHEUS "Prometheus judged release %s, but won't judge this one"

extern const struct schema caution_shape;

/** Looks at PLAN_KNOWN_MAX hosts at most.
 *
 * @param plan   a guarded one as it would be stored, so with all defaults filled in
 * @param hosts  how many its pace follows from; 0: unknown
 * @return a new array of caution_shape */
struct json_t *cautions_list(struct reader reader, const struct plan *plan, uint64_t hosts);
