/* What can be done with a draft beside publishing it: trying one before it is there, and deleting it. */
#pragma once

#include "fsm/rollout/record/plan.h"
#include "fsm/view.h"

struct apply;

/** Builds and checks a new plan against what the reader sees: the one code for commands and for trials.
 * @return false after apply_refuse() */
bool plan_make_over(struct apply *apply, struct reader reader, const struct plan_create *request,
                    struct plan *out);

/** What rollout.create would answer where it refuses. */
struct plan_refusal {
    uint32_t code;     /* enum result_code; RESULT_OK: it doesn't */
    struct bytes body; /* a msgpack map; the caller's, from bytes_init() on */
};
/** Makes the plan that rollout.create would make now, for nothing but its description (plan_trial_shape).
 *
 * @param principal  who asks
 * @param refusal    says why there would be no plan; `out` isn't set then
 * @param out        a new reference */
enum error_code view_plan_trial(struct view *self, const struct plan_create *request, const char *principal,
                                uint64_t now_ms, struct plan_refusal *refusal, struct json_t **out,
                                struct error *error) MUST_USE;

/* Their answers, as fsm/answers.h has the others'. */
extern const struct schema plan_trial_shape, plan_deleted_shape;
