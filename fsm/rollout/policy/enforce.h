/* Holds commands to the policies of their artifact. Nothing here refuses a rollback, a halt, a pause or the activation of a kill switch.
 *
 * A plan is shaped once, when it is created. It is checked again whenever a person moves it on, so a plan that is older than
 * a policy gains nothing. Functions that return bool return false after apply_refuse(). */
#pragma once

#include "fsm/apply.h"
#include "fsm/rollout/policy/policy.h"

struct host;
struct host_artifact;
struct kill_switch;
struct restart_request;

/* --- policy_plan.c --- */

/** Gives a new plan what it inherits (heritage.h). A guarded one also gets the defaults and minimums, before its stages are made. */
bool policy_shape_plan(struct apply *apply, struct reader reader, struct plan *plan);
/** Gives a plan that is being withdrawn the one_per of today's policies, if it has none. Since level 8. @return whether it did */
bool policy_bind_rollback(struct reader reader, struct plan *plan, struct arena *arena);
/** In what the plan's settings fall short of a required policy. @return a sentence in the plan's arena; NULL: in nothing */
const char *policy_find_shortfall(struct reader reader, const struct plan *plan);
/** The same, or what the artifact's other plans say against it. */
const char *policy_find_objection(struct reader reader, const struct plan *plan);
/** Was the plan withdrawn during its trial, and does this host of a required policy stay on its version? */
bool policy_is_stranded(struct reader reader, const struct plan *plan, const struct host *host);

/* --- policy_permit.c --- */

/** For creating and publishing. It writes nothing, so dry runs call it too. */
bool policy_permit_start(struct apply *apply, struct reader reader, struct plan *plan);
/** Records the `despite` of a plan that is being published. */
void policy_record_start(struct apply *apply, const struct plan *plan);
/** Only agents prove a guarded plan under a required policy. */
bool policy_permit_report(struct apply *apply, const struct plan *plan);

/* Under a required policy, these need the right to override, and record its use. */

/** @param what  follows "overrode": "the monitor" */
bool policy_permit_override(struct apply *apply, const struct plan *plan, const char *what,
                            const char *reason);
/** For passing the current stage without its gates. */
bool policy_permit_skip(struct apply *apply, const struct plan *plan, const char *reason);
/** Moving a plan on is an override if there is an objection to it. */
bool policy_permit_progress(struct apply *apply, const struct plan *plan, const char *reason);
/** The same for an approval, which the plan's author can never give. */
bool policy_permit_approval(struct apply *apply, const struct plan *plan, const char *reason);
/** @param despite  the checks that the drain overrides @param only  the one artifact that stops; NULL: all */
bool policy_permit_drain(struct apply *apply, const struct host *host, const char *only, const char *despite,
                         const char *reason);
/** Ending or replacing a pin is an override. So is pinning a host. */
bool policy_permit_pin(struct apply *apply, const struct host *host, const struct host_artifact *row,
                       bool pins, const char *reason);
/** Removing a host ends its pins. */
bool policy_permit_removal(struct apply *apply, const struct host *host, const char *reason);
/** For a restart that ignores one_per, or exceeds max_parallel. */
bool policy_permit_restart(struct apply *apply, const struct restart_request *request);
/** For a change of settings. Unless the first host's time was given, it is raised to the required proof time. */
bool policy_permit_settings(struct apply *apply, const char *const *despite, size_t despite_count,
                            bool has_time, struct restart_request *request);
/** For ending another person's freeze. The right of the asker or of the sender is enough. */
bool policy_permit_reset(struct apply *apply, const struct kill_switch *freeze, const char *asker,
                         const char *reason);

/** @return what the restart would override; NULL: nothing */
const char *policy_foresee_restart(struct reader reader, const struct restart_request *request,
                                   struct arena *arena);
/** Why this sender's skip, or else retry, would be refused. @return a sentence in the plan's arena; NULL: it wouldn't */
const char *policy_foresee_denial(struct reader reader, const struct plan *plan, bool skips,
                                  const char *principal, const char *credential);
/** The sender's account at an issuer. @return NULL: there is none */
const char *policy_find_account(struct apply *apply, struct reader reader);
