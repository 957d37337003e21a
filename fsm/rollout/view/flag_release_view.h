/* Which hosts a flag, or a change of it, can reach. Each of these reads all hosts. */
#pragma once

#include "fsm/rollout/commands/flag_release.h"
#include "fsm/rollout/view/view.h"

extern const struct schema flag_release_trial_shape, flag_hosts_shape;

/** The dry run of flags.release. @param out  stays NULL after a refusal */
enum error_code view_flag_release_trial(struct view *self, const struct flags_release *request,
                                        const char *principal, struct plan_refusal *refusal,
                                        struct json_t **out, struct error *error) MUST_USE;
/** The hosts that don't meet the flag's needs. */
enum error_code view_flag_hosts(struct view *self, const char *key, struct json_t **out,
                                struct error *error) MUST_USE;
