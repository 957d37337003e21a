/* A row for each artifact: which versions hosts run, and what its newest release is doing.
 *
 * No index has hosts by artifact, so all of them are read; only the names that may be on the page are counted. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/schema/json_text.h"
#include "base/schema/shape.h"
#include "fsm/attention/conditions.h"
#include "fsm/attention/serving.h"
#include "fsm/fleet/host.h"
#include "fsm/fleet/host_status.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/view/pending.h"

#define VERSIONS_MAX 32u /* of one artifact that are told apart */
#define CURSOR_HEAD  "after."

struct version {
    char *name;
    uint64_t hosts, hosts_in[ENVIRONMENTS_MAX];
};

struct artifact {
    char name[NAME_BYTES_MAX + 1];
    uint64_t hosts, silent;
    struct version versions[VERSIONS_MAX];
    uint32_t version_count;
};

/* The first names after the cursor, in order: one more than the page has, which says that there is a next one. */
struct listing {
    struct view *view;
    struct environments environments;
    const char *after;
    const struct page *page;
    struct artifact **all;
    uint32_t count, count_max;
};

static void artifact_free(struct artifact *self)
{
    for (uint32_t i = 0; i < self->version_count; i++)
        free(self->versions[i].name);
    free(self);
}

/* A name that was pushed out never comes back, so those that stay have all their hosts. @return NULL: it isn't on the page */
static struct artifact *list_artifact(struct listing *self, const char *name)
{
    uint32_t low = 0, high = self->count;
    if (strcmp(name, self->after) <= 0 || !page_finds(self->page, span_text(name)))
        return NULL;
    while (low < high) {
        const uint32_t middle = low + (high - low) / 2;
        const int order = strcmp(name, self->all[middle]->name);
        if (order == 0)
            return self->all[middle];
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    if (low == self->count_max)
        return NULL;
    if (self->count == self->count_max)
        artifact_free(self->all[--self->count]);
    memmove(&self->all[low + 1], &self->all[low], (self->count++ - low) * sizeof(struct artifact *));
    self->all[low] = memory_zero(1, sizeof(struct artifact));
    snprintf(self->all[low]->name, sizeof self->all[low]->name, "%s", name);
    return self->all[low];
}

static void count_version(struct artifact *self, const char *name, uint32_t environment)
{
    uint32_t at = 0;
    while (at < self->version_count && strcmp(self->versions[at].name, name) != 0)
        at++;
    if (at == VERSIONS_MAX)
        return;
    if (at == self->version_count)
        self->versions[self->version_count++].name = text_copy(name);
    self->versions[at].hosts++;
    self->versions[at].hosts_in[environment]++;
}

static void count_host(void *context, const struct host *host, struct arena *arena)
{
    struct listing *self = context;
    const uint32_t environment = environment_of_labels(&self->environments, host->labels, host->label_count);
    (void)arena;
    for (size_t i = 0; i < host->artifact_count; i++) {
        const char *version = host_status(host, &host->artifacts[i]).version;
        struct artifact *artifact =
            text_given(version) ? list_artifact(self, host->artifacts[i].told.name) : NULL;
        if (artifact == NULL)
            continue;
        artifact->hosts++;
        artifact->silent += serving_silent_ms(self->view, host) != 0;
        count_version(artifact, version, environment);
    }
}

/* Those that no host runs yet, or only hosts without an agent. */
static void list_released(struct view *view, struct listing *self)
{
    char name[NAME_BYTES_MAX + 1];
    snprintf(name, sizeof name, "%s", self->after);
    while (self->count < self->count_max && plan_artifact_after(view_reader(view), name, name))
        (void)list_artifact(self, name);
}

/* --- as JSON --- */

static json_t *newest_json(struct view *view, const char *artifact, struct attention_time *time)
{
    json_t *json = json_null();
    struct plan plan;
    SCOPED_ARENA(arena, 2 * PLAN_ARENA_BYTES);
    const char *plan_id = plan_newest(view_reader(view), artifact, &arena);
    if (plan_id != NULL && plan_read(view_reader(view), plan_id, &arena, &plan)) {
        const struct finding finding = release_find(view, &plan, time, &arena);
        const enum attention_rank rank = condition_rule(finding.condition)->rank;
        json = json_pack(
            "{s:s, s:s, s:s, s:s, s:s?, s:s, s:o, s:b}", "plan_id", plan_id, "subject", finding.subject,
            "version", plan.artifact.version, "phase", plan_phase_names[plan.phase], "rank",
            rank == RANK_NONE ? NULL : attention_rank_names[rank], "text", finding_row(&finding, &arena).text,
            "at", json_of_time(plan.updated_ms), "pending", pending_in_plan(view_reader(view), &plan));
    }
    return json;
}

static int compare_versions(const void *a, const void *b)
{
    const struct version *x = a, *y = b;
    return x->hosts != y->hosts ? (x->hosts > y->hosts ? -1 : 1) : strcmp(x->name, y->name);
}

static json_t *version_json(const struct version *self, const struct environments *all)
{
    json_t *places = all->count > 0 ? json_object() : NULL;
    for (uint32_t i = 0; i < all->count; i++)
        json_object_set_new(places, all->names[i], json_integer((json_int_t)self->hosts_in[i]));
    return json_pack("{s:s, s:I, s:o*}", "version", self->name, "hosts", (json_int_t)self->hosts,
                     "environments", places);
}

static json_t *artifact_json(const struct listing *listing, struct artifact *self,
                             struct attention_time *time)
{
    struct view *view = listing->view;
    json_t *versions = json_array();
    qsort(self->versions, self->version_count, sizeof self->versions[0], compare_versions);
    for (uint32_t i = 0; i < self->version_count; i++)
        json_array_append_new(versions, version_json(&self->versions[i], &listing->environments));
    return view_shown(view,
                      json_pack("{s:s, s:I, s:I, s:o, s:o}", "artifact", self->name, "hosts",
                                (json_int_t)self->hosts, "silent", (json_int_t)self->silent, "versions",
                                versions, "newest", newest_json(view, self->name, time)),
                      "artifact", self->name);
}

static json_t *page_json(const struct listing *listing, uint32_t limit, struct attention_time *time)
{
    json_t *items = json_array();
    for (uint32_t i = 0; i < listing->count && i < limit; i++)
        json_array_append_new(items, artifact_json(listing, listing->all[i], time));
    return json_pack("{s:o, s:o}", "items", items, "next_cursor",
                     listing->count > limit ? json_sprintf(CURSOR_HEAD "%s", listing->all[limit - 1]->name)
                                            : json_null());
}

enum error_code view_artifacts(struct view *view, const struct page *page, struct attention_time *time,
                               struct json_t **out, struct error *error)
{
    const size_t head = strlen(CURSOR_HEAD);
    if (page->limit == 0 || page->limit > PAGE_LIMIT_MAX)
        return error_set(error, ERROR_INVALID, "limit: %u is not within 1 .. %u", page->limit,
                         PAGE_LIMIT_MAX);
    if (page->cursor != NULL &&
        (strncmp(page->cursor, CURSOR_HEAD, head) != 0 || !name_valid(page->cursor + head)))
        return error_set(error, ERROR_INVALID, "cursor: must come from an earlier answer of this list");
    SCOPED_ARENA(arena, PLAN_ARENA_BYTES);
    struct listing listing = {.view = view,
                              .environments = environments_read(view_reader(view), &arena),
                              .after = page->cursor == NULL ? "" : page->cursor + head,
                              .page = page,
                              .all = memory_zero(page->limit + 1, sizeof(struct artifact *)),
                              .count_max = page->limit + 1};
    list_released(view, &listing);
    fleet_each(view, count_host, &listing);
    json_t *json = page_json(&listing, page->limit, time);
    for (uint32_t i = 0; i < listing.count; i++)
        artifact_free(listing.all[i]);
    free(listing.all);
    return view_answer(view, json, out, error);
}

static const struct field version_fields[] = {
    SHAPE_TEXT("version"), SHAPE_COUNT("hosts"),
    SHAPE_ANY("environments", .help = "its hosts in each of them", OR_LEFT_OUT)};
static const struct schema version_shape = SHAPE("artifact version", version_fields);
static const struct field newest_fields[] = {
    SHAPE_TEXT("plan_id"),
    SHAPE_TEXT("subject", .help = "the artifact, the version and the scope"),
    SHAPE_TEXT("version"),
    SHAPE_WORD("phase", plan_phase_names),
    SHAPE_WORD("rank", attention_rank_names, .help = "null: it needs nobody", OR_NULL),
    SHAPE_TEXT("text", .help = "follows the subject, as one sentence"),
    SHAPE_TIME("at", .help = "when the plan last changed", OR_NULL),
    SHAPE_YES_NO("pending", .help = PENDING_HELP),
};
static const struct schema newest_shape = SHAPE("artifact release", newest_fields);
static const struct field artifact_fields[] = {
    SHAPE_TEXT("artifact"),
    SHAPE_COUNT("hosts", .help = "with an agent, that have a version of it"),
    SHAPE_COUNT("silent", .help = "of these; they are counted with what they ran last"),
    SHAPE_LIST("versions", version_shape, .help = "the most frequent first; at most 32"),
    SHAPE_STRUCT("newest", newest_shape, .help = "its newest plan that has started", OR_NULL),
};
static const struct schema artifact_shape = SHAPE("artifact row", artifact_fields);
static const struct field page_fields[] = SHAPE_PAGE(artifact_shape);
const struct schema artifact_page_shape = SHAPE("artifact page", page_fields);
