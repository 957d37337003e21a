/* Policies as JSON. */
#pragma once

#include "fsm/view.h"

struct plan;

extern const struct schema policy_page_shape, policy_rules_shape, policy_trial_shape;

enum error_code view_policies(struct view *self, const struct page *page, struct json_t **out,
                              struct error *error) MUST_USE;
/** What holds for a release. @param labels  its scope, as KEY=VALUE,...; NULL: all hosts */
enum error_code view_policy_rules(struct view *self, const char *artifact, const char *labels,
                                  struct json_t **out, struct error *error) MUST_USE;
/** What policies have made of a new plan. @return NULL: none applies */
struct json_t *policy_trial_json(const struct plan *plan);
