/* The preview of new labels for a host: which versions and flags it would get. */
#include <string.h>

#include "fsm/flags/flag_environment.h"
#include "fsm/fleet/host_labels.h"
#include "fsm/preview/preview_internal.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/view/view.h"

#define FLAGS_NAMED_MAX 5u

struct relabelling {
    struct telling *telling;
    struct host before, after;
    struct environments all;
    const char *artifacts[HOST_ROWS_MAX];
    uint32_t artifact_count, moves, from, to;
    const char *flags[FLAGS_NAMED_MAX];
    uint64_t flag_count;
};

static void tell_artifact(void *context, const char *artifact)
{
    struct relabelling *self = context;
    struct telling *telling = self->telling;
    if (host_name_is_staged(artifact) || self->artifact_count == HOST_ROWS_MAX ||
        text_is_listed(self->artifacts, self->artifact_count, artifact))
        return;
    self->artifacts[self->artifact_count++] = arena_printf(telling->arena, "%s", artifact);
    const struct host_artifact *row = host_artifact(&self->before, artifact);
    const char *has = row != NULL ? host_version_on(row) : NULL;
    struct plan_wish wish = {0};
    plan_wanted_by_facts(telling->after, &self->after, artifact, NULL, telling->arena, &wish);
    if (has != NULL && plan_leaves_host(telling->after, &self->after, artifact, NULL, telling->arena)) {
        preview_say(telling, "%s %s keeps running, though no release covers the host any more.", artifact,
                    has);
    } else if (wish.version != NULL && !text_same(wish.version, has)) {
        preview_say(telling, "%s goes from %s to %s, without a canary.", artifact,
                    has != NULL ? has : "nothing", wish.version);
        self->moves++;
    }
}

static bool compare_flag(void *context, struct span key, struct span value)
{
    struct relabelling *self = context;
    const struct reader reader = self->telling->before;
    struct flag from, to;
    (void)value;
    SCOPED_ARENA(one, APPLY_PART_BYTES);
    const char *name = arena_text(&one, (const char *)key.data + 1, key.bytes - 1);
    if (flag_read(reader, environment_qualify(&self->all, self->from, name, &one), &one, &from) &&
        flag_read(reader, environment_qualify(&self->all, self->to, name, &one), &one, &to) &&
        !span_equal(from.value, to.value) && self->flag_count++ < FLAGS_NAMED_MAX)
        self->flags[self->flag_count - 1] = arena_printf(self->telling->arena, "%s", name);
    return true;
}

static void tell_environment(struct relabelling *self)
{
    struct telling *telling = self->telling;
    const struct store_key defined = store_key1('f', span_of(NULL, 0));
    const char *key;
    self->all = environments_read(telling->before, telling->arena);
    self->from = environment_of_labels(&self->all, self->before.labels, self->before.label_count);
    self->to = environment_of_labels(&self->all, self->after.labels, self->after.label_count);
    if (self->from == self->to)
        return;
    reader_scan(telling->before, &defined, false, compare_flag, self);
    for (size_t i = 0; (key = flag_built_in_at(i)) != NULL; i++) {
        const struct store_key stored = store_key1('f', span_text(key));
        if (!reader_has(telling->before, &stored))
            (void)compare_flag(self, store_key_span(&stored), span_of(NULL, 0));
    }
    preview_say(telling, "It moves from %s to %s, where %s%s.", self->all.names[self->from],
                self->all.names[self->to],
                self->flag_count == 0 ? "the flags are the same" : "these flags have other values: ",
                self->flag_count == 0
                    ? ""
                    : preview_list(telling->arena, self->flags,
                                   self->flag_count < FLAGS_NAMED_MAX ? self->flag_count : FLAGS_NAMED_MAX,
                                   self->flag_count));
}

void preview_tell_labels(struct telling *telling)
{
    const struct host_relabel *request = telling->command->body;
    struct relabelling self = {.telling = telling};
    if (!host_read(telling->before, request->host_id, telling->arena, &self.before) ||
        !host_read(telling->after, request->host_id, telling->arena, &self.after))
        return;
    if (self.after.maintenance.state != MAINTENANCE_NONE) /* its versions change when it returns */
        self.after.maintenance.state = MAINTENANCE_UNDRAINING;
    const struct host_labels earlier = host_labels_read(telling->before, request->host_id, telling->arena);
    if (request->reset && earlier.given_count > 0) { /* as its next report will have them */
        struct host_report report = {
            .host_id = request->host_id, .labels = earlier.own, .label_count = earlier.own_count};
        host_labels_impose(telling->after, &report, telling->arena);
        self.after.labels = report.labels;
        self.after.label_count = report.label_count;
    }
    const char *labels = plan_labels_join(self.after.labels, self.after.label_count, telling->arena);
    telling->out->deed = arena_printf(telling->arena, "Label %s", request->host_id);
    telling->out->title =
        arena_printf(telling->arena, "Give %s %s%s?", request->host_id,
                     labels != NULL ? "the labels " : "no labels", labels != NULL ? labels : "");
    tell_environment(&self);
    for (size_t i = 0; i < self.before.artifact_count; i++)
        tell_artifact(&self, self.before.artifacts[i].told.name);
    plan_reach_find(telling->before, &self.after, tell_artifact, &self);
    if (self.moves == 0)
        preview_say(telling, "No version changes.");
}
