/* Compares policies with the fleet. */
#include "fsm/rollout/view/policy_coverage.h"

#include <jansson.h>
#include <string.h>

#include "fsm/access/limit.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan_target.h"

#define SCRATCH_BYTES (POLICIES_MAX * 32u * 1024u)

struct survey {
    struct view *view;
    struct policy_coverage *all;
    size_t count;
    bool is_exact;
    struct arena *arena;
};

static const char *find_other_label(const struct policy *policy, const struct host *host, struct arena *arena)
{
    const struct plan_target scope = {.labels = policy->labels, .label_count = policy->label_count};
    for (size_t i = 0; i < host->label_count; i++)
        if (plan_target_contradicts(&scope, &host->labels[i], 1))
            return policy_say_labels(&host->labels[i], 1, arena);
    return NULL;
}

static void count_host(struct policy_coverage *self, const struct host *host, struct arena *arena)
{
    const struct policy *policy = self->policy;
    const struct candidate who = {.labels = host->labels, .label_count = host->label_count};
    const bool is_covered = candidate_has_labels(&who, policy->labels, policy->label_count);
    self->hosts += is_covered;
    for (size_t i = 0; i < host->artifact_count; i++) {
        const char *name = host->artifacts[i].told.name;
        if (!pattern_matches(policy->pattern, strlen(policy->pattern), name) || host_name_is_staged(name))
            continue;
        if (is_covered)
            json_object_set_new(self->names, name, json_true());
        else if (self->other_label == NULL)
            self->other_label = find_other_label(policy, host, arena);
    }
    self->artifacts = json_object_size(self->names);
}

static bool visit_host(void *context, struct span key, struct span value)
{
    const struct survey *self = context;
    struct host host;
    bool continues = false;
    (void)key;
    SCOPED_ARENA(one, SCRATCH_BYTES);
    const bool is_read = view_unpack(self->view, &host_schema, value, &one, &host);
    for (size_t i = 0; is_read && i < self->count; i++)
        if (self->is_exact || self->all[i].artifacts == 0) {
            count_host(&self->all[i], &host, self->arena);
            continues = true;
        }
    return continues;
}

void policy_count_coverage(struct view *view, struct policy_coverage *all, size_t count, bool is_exact,
                           struct arena *arena)
{
    const struct store_key hosts = host_key("");
    for (size_t i = 0; i < count; i++)
        all[i].names = json_object();
    if (count > 0)
        view_scan(view, &hosts, false, visit_host, &(struct survey){view, all, count, is_exact, arena});
    for (size_t i = 0; i < count; i++)
        json_decref(all[i].names);
}

const char *policy_say_gap(const struct policy_coverage *self, struct arena *arena)
{
    const struct policy *policy = self->policy;
    if (self->artifacts > 0)
        return NULL;
    const char *gap = self->hosts == 0 && policy->label_count > 0
                          ? arena_printf(arena, "no host has %s",
                                         policy_say_labels(policy->labels, policy->label_count, arena))
                          : arena_printf(arena, "no host in its scope has %s yet", policy->pattern);
    return self->other_label == NULL
               ? gap
               : arena_printf(arena, "%s; %s is on a host with %s", gap, policy->pattern, self->other_label);
}

static bool add_required(void *context, struct span key, struct span value)
{
    struct survey *self = context;
    struct policy *policy = arena_new(self->arena, sizeof *policy);
    (void)key;
    if (policy_unpack(view_reader(self->view), value, self->arena, policy) && policy->required)
        self->all[self->count++].policy = policy;
    return self->count < POLICIES_MAX;
}

void policy_each_gap(struct view *view, void (*visit)(void *context, const char *name, const char *gap),
                     void *context)
{
    const struct store_key policies = policy_key("");
    SCOPED_ARENA(arena, SCRATCH_BYTES);
    struct survey self = {
        .view = view, .all = arena_new(&arena, POLICIES_MAX * sizeof *self.all), .arena = &arena};
    view_scan(view, &policies, false, add_required, &self);
    policy_count_coverage(view, self.all, self.count, false, &arena);
    for (size_t i = 0; i < self.count; i++)
        if (self.all[i].artifacts == 0)
            visit(context, self.all[i].policy->name, policy_say_gap(&self.all[i], &arena));
}
