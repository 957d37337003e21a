/* Decides who may override under a required policy, and records each override. */
#include <inttypes.h>
#include <string.h>

#include "base/person.h"
#include "fsm/access/roles.h"
#include "fsm/commands.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/fleet/host.h"
#include "fsm/fleet/restart.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/policy/enforce.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/wanted.h"

struct override {
    const char *policy; /* the name of a required one; NULL: none applies */
    const char *what, *resource_type, *resource, *reason;
};

/* Until responders are named, any token may break glass. Only a named responder may override that way. */
static bool may_override(struct reader reader, struct arena *arena, const char *principal,
                         const char *credential)
{
    struct rights rights;
    if (!rights_read(reader, arena, principal, credential, &rights))
        return false;
    return roles_have(rights.roles, PERMISSION_OVERRIDE) ||
           (break_glass_holds(reader, arena, principal) && !break_glass_excludes(&rights) &&
            (rights.assigned & ROLE_BIT(ROLE_RESPONDER)));
}

static const char *say_denial(const struct override *self, const char *principal, struct arena *arena)
{
    return arena_printf(
        arena,
        "%s may not override %s: under policy %s, that takes an admin, the role overrider, or "
        "a responder's break-glass",
        principal, self->what, self->policy);
}

static bool check_right(struct apply *apply, struct reader reader, const struct override *self)
{
    if (self->policy == NULL || may_override(reader, apply->arena, apply->principal, apply->credential))
        return true;
    apply_attempt(apply, AUDIT_AUTH, EVENT_AUTH_ACCESS_DENIED, "override", "permission", PERMISSION_OVERRIDE,
                  self->reason);
    apply_refuse_with(apply, RESULT_FORBIDDEN, "policy", self->policy, "%s",
                      say_denial(self, apply->principal, apply->arena));
    return false;
}

static void record_override(struct apply *apply, const struct override *self, const char *actor)
{
    struct field_pair fields[] = {
        {"overridden", arena_text(apply->arena, self->what, utf8_fit(self->what, AUDIT_VALUE_BYTES_MAX))},
        {"policy", self->policy}};
    const uint64_t answered_seq = apply->audit_seq; /* the answer names the command's own record */
    apply_record(apply, &(struct audit_record){.category = AUDIT_ROLLOUT,
                                               .event_name = EVENT_POLICY_OVERRIDDEN,
                                               .action = "override",
                                               .actor = actor,
                                               .reason = self->reason,
                                               .resource_type = self->resource_type,
                                               .resource = self->resource,
                                               .fields = fields,
                                               .field_count = 2});
    apply->audit_seq = answered_seq;
}

static bool permit_override(struct apply *apply, const struct override *self)
{
    if (!check_right(apply, apply_reader(apply), self))
        return false;
    if (self->policy != NULL)
        record_override(apply, self, apply->principal);
    return true;
}

/* Frees the rules. @return the name of a required policy; NULL: there is none */
static const char *take_required(struct policy_rules *rules, struct arena *arena)
{
    const char *name = rules->required != NULL ? arena_printf(arena, "%s", rules->required->name) : NULL;
    policy_rules_done(rules);
    return name;
}

/* --- plans --- */

static const char *find_required(struct apply *apply, const struct plan *plan)
{
    struct policy_rules rules;
    policy_rules_init(&rules, apply_reader(apply), plan);
    return take_required(&rules, apply->arena);
}

static struct override describe_despite(const struct plan *plan, const char *policy)
{
    const char *names = "";
    for (size_t i = 0; i < plan->guard.spec.despite_count; i++)
        names = arena_printf(plan->arena, "%s%s%s", names, i > 0 ? "," : "", plan->guard.spec.despite[i]);
    return (struct override){*names != '\0' ? policy : NULL, names, "rollout_plan", plan->plan_id,
                             plan->reason};
}

bool policy_permit_start(struct apply *apply, struct reader reader, struct plan *plan)
{
    struct policy_rules rules;
    policy_rules_init(&rules, reader, plan);
    plan->policy.keeps_to_scope = rules.is_required_somewhere;
    const struct override despite = describe_despite(plan, take_required(&rules, apply->arena));
    if (!check_right(apply, reader, &despite))
        return false;
    plan->policy.may_override = despite.policy != NULL;
    const char *objection = policy_find_objection(reader, plan);
    if (objection != NULL)
        apply_refuse(apply, RESULT_NEEDS_OVERRIDE, "%s. %s", objection,
                     plan_is_guarded(plan) && !plan->stored.there
                         ? "To release it anyway, add --despite " POLICY_DESPITE
                         : "Create a new plan with `autonomy release`");
    return objection == NULL;
}

void policy_record_start(struct apply *apply, const struct plan *plan)
{
    const struct override despite =
        describe_despite(plan, plan->policy.may_override ? find_required(apply, plan) : NULL);
    if (despite.policy != NULL)
        record_override(apply, &despite, apply->principal);
}

bool policy_permit_report(struct apply *apply, const struct plan *plan)
{
    const char *policy = plan_is_guarded(plan) ? find_required(apply, plan) : NULL;
    if (policy != NULL)
        apply_refuse(apply, RESULT_NODE_STATE, "plan \"%s\" is under policy %s, so only agents report to it",
                     plan->plan_id, policy);
    return policy == NULL;
}

bool policy_permit_override(struct apply *apply, const struct plan *plan, const char *what,
                            const char *reason)
{
    return permit_override(
        apply, &(struct override){find_required(apply, plan), what, "rollout_plan", plan->plan_id, reason});
}

static const char *describe_skip(const struct plan *plan, struct arena *arena)
{
    return arena_printf(arena, "the gates of stage %s", plan->stages[plan->current].spec.stage_id);
}

/* @return NULL: moving the plan on overrides nothing */
static const char *describe_progress(struct reader reader, const struct plan *plan, struct arena *arena)
{
    const char *objection = plan_phase_terminal(plan->phase) ? NULL : policy_find_objection(reader, plan);
    return objection != NULL ? arena_printf(arena, "an objection (%s)", objection) : NULL;
}

bool policy_permit_skip(struct apply *apply, const struct plan *plan, const char *reason)
{
    return policy_permit_override(apply, plan, describe_skip(plan, apply->arena), reason);
}

bool policy_permit_progress(struct apply *apply, const struct plan *plan, const char *reason)
{
    const char *what = describe_progress(apply_reader(apply), plan, apply->arena);
    return what == NULL || policy_permit_override(apply, plan, what, reason);
}

const char *policy_foresee_denial(struct reader reader, const struct plan *plan, bool skips,
                                  const char *principal, const char *credential)
{
    struct arena *arena = plan->arena;
    struct policy_rules rules;
    policy_rules_init(&rules, reader, plan);
    struct override self = {.policy = take_required(&rules, arena)};
    if (self.policy == NULL || may_override(reader, arena, principal, credential))
        return NULL;
    self.what = skips ? describe_skip(plan, arena) : describe_progress(reader, plan, arena);
    return self.what != NULL ? say_denial(&self, principal, arena) : NULL;
}

const char *policy_find_account(struct apply *apply, struct reader reader)
{
    return rooms.access.identify_account(reader, apply->arena, apply->principal);
}

/* The author may have been renamed since. An old plan has only the name. */
static bool is_author(struct apply *apply, const struct plan *plan)
{
    const struct reader reader = apply_reader(apply);
    const char *sender = policy_find_account(apply, reader), *author = plan->policy.author;
    if (author == NULL)
        author = rooms.access.identify_account(reader, apply->arena, plan->created_by);
    return person_is_same(plan->created_by, apply->principal) ||
           (sender != NULL && author != NULL && strcmp(sender, author) == 0);
}

bool policy_permit_approval(struct apply *apply, const struct plan *plan, const char *reason)
{
    const char *policy = find_required(apply, plan);
    if (policy == NULL || !is_author(apply, plan))
        return policy_permit_progress(apply, plan, reason);
    apply_refuse_with(apply, RESULT_FORBIDDEN, "policy", policy,
                      "%s created plan %s, so policy %s requires that another person approves it",
                      apply->principal, plan->plan_id, policy);
    return false;
}

/* --- hosts --- */

static bool permit_on_host(struct apply *apply, const struct host *host, const char *artifact,
                           const char *what, const char *reason)
{
    const struct candidate who = {.labels = host->labels, .label_count = host->label_count};
    struct override self = {NULL, what, "host", host->host_id, reason};
    struct policy_rules rules;
    policy_rules_init_scope(&rules, apply_reader(apply), artifact, &(struct plan_target){0});
    for (const struct policy *one = rules.first; one != NULL; one = one->next)
        if (one->required && candidate_has_labels(&who, one->labels, one->label_count))
            self.policy = one->name;
    const bool is_permitted = permit_override(apply, &self);
    policy_rules_done(&rules);
    return is_permitted;
}

bool policy_permit_drain(struct apply *apply, const struct host *host, const char *only, const char *despite,
                         const char *reason)
{
    for (size_t i = 0; i < host->artifact_count; i++) {
        const char *artifact = host->artifacts[i].told.name;
        if ((only == NULL || text_same(only, artifact)) &&
            !permit_on_host(apply, host, artifact, arena_printf(apply->arena, "%s of %s", despite, artifact),
                            reason))
            return false;
    }
    return true;
}

static bool permit_unpinning(struct apply *apply, const struct host *host, const struct host_artifact *row,
                             const char *reason)
{
    return row->pin == NULL ||
           permit_on_host(apply, host, row->told.name,
                          arena_printf(apply->arena, "the pin of %s by %s", row->told.name, row->pin),
                          reason);
}

/* After a fix that failed, the host's newest offer is no longer from the plan that has stranded it. */
static bool read_trial(struct reader reader, const struct host *host, const struct host_artifact *row,
                       struct arena *arena, struct plan *out)
{
    if (row->plan_id != NULL && plan_read_alone(reader, row->plan_id, arena, out) &&
        !plan_phase_terminal(out->phase))
        return true;
    const struct candidate who = {
        .node_id = host->host_id, .labels = host->labels, .label_count = host->label_count};
    const char *version = host_version_on(row);
    const char *plan_id =
        version != NULL ? plan_of_version_for(reader, &who, row->told.name, version, arena) : NULL;
    return plan_id != NULL && plan_read_alone(reader, plan_id, arena, out) &&
           (policy_is_stranded(reader, out, host) || !plan_phase_terminal(out->phase));
}

/* @param is_early  the host is a canary, or stays on a withdrawn one's version */
static struct override describe_trial(struct apply *apply, const struct host *host,
                                      const struct host_artifact *row, const char *reason, bool *is_early)
{
    struct override self = {.resource_type = "rollout_plan", .reason = reason};
    struct plan plan;
    SCOPED_ARENA(arena, 2 * PLAN_ARENA_BYTES);
    if (row->pin == NULL && read_trial(apply_reader(apply), host, row, &arena, &plan)) {
        self.policy = find_required(apply, &plan);
        self.what = arena_printf(apply->arena, "the trial on %s", host->host_id);
        self.resource = arena_printf(apply->arena, "%s", plan.plan_id);
        *is_early = plan.current == 0 || plan_phase_terminal(plan.phase);
    }
    return self;
}

/* A pinned host skips a release's stages, and gets the version when the pin ends. So a pin can't be its author's to end. */
bool policy_permit_pin(struct apply *apply, const struct host *host, const struct host_artifact *row,
                       bool pins, const char *reason)
{
    bool is_early;
    if (!pins || row->pin != NULL)
        return permit_unpinning(apply, host, row, reason);
    const struct override trial = describe_trial(apply, host, row, reason, &is_early);
    if (trial.policy != NULL)
        return permit_override(apply, &trial);
    return permit_on_host(apply, host, row->told.name,
                          arena_printf(apply->arena, "the releases of %s with a pin", row->told.name),
                          reason);
}

/* A refusal can't keep a machine from going away. Replacing a canary still raises the alert, since the old one may live on. */
bool policy_permit_removal(struct apply *apply, const struct host *host, const char *reason)
{
    for (size_t i = 0; i < host->artifact_count; i++) {
        bool is_early = false;
        const struct override trial = describe_trial(apply, host, &host->artifacts[i], reason, &is_early);
        if (!permit_unpinning(apply, host, &host->artifacts[i], reason))
            return false;
        if (trial.policy != NULL && is_early)
            record_override(apply, &trial, apply->principal);
    }
    return true;
}

/* --- restarts --- */

/* A restart has the groups and the number of hosts from the newest release. Without the policy's groups, it stops one at a time. */
static uint64_t find_restart_pace(struct reader reader, const struct policy_rules *rules,
                                  const struct restart_request *request)
{
    const struct policy *most = rules->minimums[POLICY_PARALLEL], *groups = rules->minimums[POLICY_ONE_PER];
    const struct plan_guard_spec spec = {.max_parallel = most != NULL ? most->settings.guard.max_parallel : 0,
                                         .is_pace_capped = rules->minimums[POLICY_TENTH] != NULL};
    const char *plan_ids[PLAN_STARTED_MAX];
    struct plan plan = {0};
    bool is_found = false;
    SCOPED_ARENA(arena, PLAN_LINEUP_BYTES);
    const uint32_t count = plan_started(reader, request->artifact, &arena, PLAN_STARTED_MAX, plan_ids);
    for (uint32_t i = 0; i < count && !is_found; i++)
        is_found = plan_read_alone(reader, plan_ids[i], &arena, &plan) && !plan_is_withdrawn(&plan) &&
                   policy_reaches_plan(rules->required, &plan) &&
                   budget_meets_labels(&plan, request->labels, request->label_count);
    const bool lacks_groups =
        groups != NULL && !(is_found && version_same(plan.one_per, groups->settings.one_per));
    return lacks_groups ? 1 : guard_pace(&spec, is_found ? guard_count_scope(&plan) : 0);
}

static struct override describe_restart(struct reader reader, const struct restart_request *request,
                                        struct arena *arena)
{
    const struct plan_target scope = {.labels = request->labels, .label_count = request->label_count};
    const bool skips_window =
        request->despite_window && !request->is_undo && reader_meta(reader)->level >= LEVEL_8;
    const char *what = request->despite_one_per ? "one_per" : skips_window ? "window" : NULL;
    struct policy_rules rules;
    policy_rules_init_scope(&rules, reader, request->artifact, &scope);
    const uint64_t pace = rules.required != NULL ? find_restart_pace(reader, &rules, request) : UINT64_MAX;
    if (request->max_parallel > pace && !request->is_undo)
        what = arena_printf(arena, "%s%smax_parallel %" PRIu64, what != NULL ? what : "",
                            what != NULL ? " and " : "", pace);
    const char *policy = take_required(&rules, arena);
    return (struct override){what != NULL ? policy : NULL, what, "artifact", request->artifact,
                             request->reason};
}

bool policy_permit_restart(struct apply *apply, const struct restart_request *request)
{
    const struct override self = describe_restart(apply_reader(apply), request, apply->arena);
    return permit_override(apply, &self);
}

const char *policy_foresee_restart(struct reader reader, const struct restart_request *request,
                                   struct arena *arena)
{
    const struct override self = describe_restart(reader, request, arena);
    return self.policy != NULL ? arena_printf(arena, "%s of policy %s", self.what, self.policy) : NULL;
}

/* @return what a restart can't do; NULL: the rules ask for nothing of that */
static const char *find_beyond_restarts(const struct policy_rules *rules)
{
    for (enum policy_setting approval = POLICY_APPROVAL; approval < POLICY_ONE_PER; approval++)
        if (rules->minimums[approval] != NULL)
            return "an approval";
    for (const struct policy *one = rules->first; one != NULL; one = one->next)
        if (one->required && one->after_count > 0)
            return "a proof in another scope";
    return rules->minimums[POLICY_PROMETHEUS] != NULL ? "a check by Prometheus" : NULL;
}

bool policy_permit_settings(struct apply *apply, const char *const *despite, size_t despite_count,
                            bool has_time, struct restart_request *request)
{
    struct policy_rules rules;
    policy_rules_init_scope(
        &rules, apply_reader(apply), request->artifact,
        &(struct plan_target){.labels = request->labels, .label_count = request->label_count});
    const struct policy *proof = rules.required != NULL ? rules.minimums[POLICY_PROVE] : NULL;
    const uint64_t seconds = proof != NULL ? proof->settings.guard.prove_seconds : 0;
    if (!has_time && seconds > request->healthy_seconds)
        request->healthy_seconds =
            seconds < RESTART_HEALTHY_SECONDS_MAX ? seconds : RESTART_HEALTHY_SECONDS_MAX;
    const char *lack = request->healthy_seconds < seconds
                           ? arena_printf(apply->arena, "a proof of %" PRIu64 " s", seconds)
                           : find_beyond_restarts(&rules);
    struct override self = {take_required(&rules, apply->arena), NULL, "artifact", request->artifact,
                            request->reason};
    if (self.policy != NULL && lack != NULL && !text_is_listed(despite, despite_count, POLICY_DESPITE)) {
        apply_refuse(apply, RESULT_NEEDS_OVERRIDE,
                     "policy %s requires %s, which this change of settings doesn't get. To make it anyway, "
                     "add --despite " POLICY_DESPITE,
                     self.policy, lack);
        return false;
    }
    for (size_t i = 0; i < despite_count; i++)
        self.what = i == 0 ? despite[i] : arena_printf(apply->arena, "%s,%s", self.what, despite[i]);
    return self.what == NULL || permit_override(apply, &self);
}

/* --- freezes --- */

struct freeze_search {
    struct apply *apply;
    const struct kill_switch *freeze;
    const char *policy;
};

static bool match_freeze(void *context, struct span key, struct span value)
{
    struct freeze_search *self = context;
    struct apply_part part;
    struct policy one;
    (void)key;
    apply_part_begin(self->apply, &part);
    const bool is_required =
        policy_unpack(apply_reader(self->apply), value, self->apply->arena, &one) && one.required;
    for (size_t i = 0; is_required && i < self->freeze->artifact_count; i++) {
        const char *frozen = self->freeze->artifacts[i];
        if (pattern_matches(one.pattern, strlen(one.pattern), frozen) ||
            pattern_matches(frozen, strlen(frozen), one.pattern))
            self->policy = arena_printf(part.outer, "%s", one.name);
    }
    apply_part_end(self->apply, &part);
    return self->policy == NULL;
}

bool policy_permit_reset(struct apply *apply, const struct kill_switch *freeze, const char *asker,
                         const char *reason)
{
    const struct reader reader = apply_reader(apply);
    const struct store_key all = policy_key("");
    struct freeze_search search = {apply, freeze, NULL};
    if (freeze->artifact_count == 0 || person_is_same(freeze->activated_by, asker) ||
        person_is_same(freeze->activated_by, apply->principal))
        return true;
    reader_scan(reader, &all, false, match_freeze, &search);
    const struct override self = {search.policy,
                                  arena_printf(apply->arena, "the freeze by %s", freeze->activated_by),
                                  "kill_switch", freeze->name, reason};
    if (self.policy == NULL || !may_override(reader, apply->arena, asker, ""))
        return permit_override(apply, &self);
    record_override(apply, &self, asker);
    return true;
}
