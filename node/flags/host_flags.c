#include "node/flags/host_flags.h"

#include <jansson.h>
#include <string.h>

#include "base/evaluation/compose.h"
#include "base/evaluation/flag_file.h"
#include "base/evaluation/snapshot.h"
#include "base/schema/json_text.h"
#include "fsm/environment.h"
#include "fsm/flags/staging.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_labels.h"
#include "fsm/fsm.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "node/flags/definition.h"

#define ARENA_BYTES (64u * 1024u * 1024u)

/* --- staged changes --- */

static json_t *write_definitions(struct view *view, const char *plan_id, bool is_back, struct arena *arena)
{
    const struct staged_flags staged = staging_read_flags(view_reader(view), plan_id, arena);
    json_t *flags = json_array(), *definitions = json_object();
    for (size_t i = 0; i < staged.count; i++) {
        struct flag_evaluation shown = {.flag = staged.flags[i]};
        if (is_back)
            (void)flag_read(view_reader(view), staged.flags[i].key, arena, &shown.flag);
        json_array_append_new(flags, flag_json(&shown, 0));
    }
    definitions_in_force(flags, NULL);
    for (size_t i = 0; i < staged.count; i++)
        json_object_set(definitions, environment_strip(staged.flags[i].key, arena),
                        json_object_get(json_array_get(flags, i), "definition"));
    SCOPED_BYTES(text, 0);
    json_t *json = json_text(definitions, JSON_COMPACT, &text)
                       ? json_stringn((const char *)text.data, text.length)
                       : NULL;
    json_decref(definitions);
    json_decref(flags);
    return json;
}

/* For a cross-check, the canary keeps the change but gets the stored definitions in it. A plan that was stopped leaves it there. */
static bool gets_stored_flags(const struct plan *plan, const char *host_id, const struct host_artifact *row)
{
    return guard_sends_back(plan, host_id) ||
           (signs_is_stored_flags(row->told.offer_id) && !plan_is_offering(plan));
}

static json_t *describe_change(const struct plan *plan, const char *offer_id)
{
    json_t *readers = json_array();
    for (size_t i = 0; i < plan->flags.reader_count; i++)
        json_array_append_new(readers, json_string(plan->flags.readers[i]));
    return json_pack("{s:s, s:s, s:s, s:o, s:b}", "name", plan->artifact.name, "version",
                     plan->artifact.version, "offer_id", offer_id, "readers", readers, "is_canary",
                     plan->current == 0);
}

struct json_t *host_flags_list_staged(struct view *view, const char *host_id,
                                      const struct host_told *const *had, size_t had_count)
{
    const struct reader reader = view_reader(view);
    json_t *list = json_array();
    struct host host;
    struct plan plan;
    SCOPED_ARENA(arena, ARENA_BYTES);
    const struct staging staging = staging_read(reader, &arena);
    const bool is_known = staging.count > 0 && host_read(reader, host_id, &arena, &host);
    for (size_t i = 0;
         is_known && i < staging.count && plan_read_alone(reader, staging.changes[i].plan_id, &arena, &plan);
         i++) {
        const struct host_artifact *row = host_artifact(&host, plan.artifact.name);
        const struct host_told *told = NULL;
        for (size_t j = 0; j < had_count; j++)
            told = strcmp(had[j]->name, plan.artifact.name) == 0 ? had[j] : told;
        if (row == NULL || row->offer_id == NULL || !plan_flags_has_environment(&plan, &host) ||
            !(told != NULL || row->on != NULL || (row->version != NULL && plan_is_offering(&plan))))
            continue;
        const bool is_back = gets_stored_flags(&plan, host_id, row);
        json_t *change = describe_change(&plan, is_back ? SIGNS_STORED_FLAGS : row->offer_id);
        if (told == NULL || is_back != signs_is_stored_flags(told->offer_id))
            json_object_set_new(change, "flags", write_definitions(view, plan.plan_id, is_back, &arena));
        json_array_append_new(list, change);
    }
    return list;
}

/* --- for programs that ask a node --- */

static json_t *list_versions(struct view *view, const char *host_id)
{
    json_t *versions = json_object();
    struct host host;
    SCOPED_ARENA(arena, ARENA_BYTES);
    const bool is_known = host_read(view_reader(view), host_id, &arena, &host) && host_composes_flags(&host);
    for (size_t i = 0; is_known && i < host.artifact_count; i++) {
        const struct host_artifact *row = &host.artifacts[i];
        json_object_set_new(
            versions, row->told.name,
            json_pack("[s?, s*]", host_version_on(row), evidence_is_switching(row) ? row->version : NULL));
    }
    return versions;
}

struct selection {
    struct view *view;
    uint32_t environment;
    const char *only;
    json_t *flags;
};

static void select_flag(void *context, const char *key)
{
    const struct selection *self = context;
    struct error error = {0};
    json_t *flag = NULL;
    if ((self->only == NULL || strcmp(self->only, key) == 0) &&
        view_flag_in(self->view, self->environment, key, &flag, &error) == ERROR_OK)
        json_array_append_new(self->flags, flag);
}

/* Those that are staged, or have needs, as the shared file has them. */
static json_t *select_flags(struct view *view, const struct flag_snapshot *all, uint32_t environment,
                            const char *key)
{
    struct selection selection = {view, environment, key, json_array()};
    SCOPED_ARENA(arena, ARENA_BYTES);
    const struct staging staging = staging_read(view_reader(view), &arena);
    for (size_t i = 0; i < staging.count; i++)
        for (size_t j = 0; j < staging.changes[i].key_count; j++)
            select_flag(&selection, environment_strip(staging.changes[i].keys[j], &arena));
    flag_snapshot_each_with_needs(all, select_flag, &selection);
    definitions_in_force(selection.flags, all);
    json_t *file = json_array_size(selection.flags) > 0 ? definitions_file(selection.flags) : NULL;
    json_decref(selection.flags);
    return file;
}

struct flag_snapshot *host_flags_compile(struct view *view, const struct flag_snapshot *all,
                                         uint32_t environment, const char *host_id, const char *key)
{
    json_t *shared = select_flags(view, all, environment, key);
    if (shared == NULL)
        return NULL;
    const struct host_flags host = {host_flags_list_staged(view, host_id, NULL, 0),
                                    list_versions(view, host_id)};
    json_t *file = flag_file_compose(shared, host);
    struct flag_snapshot *own = file != NULL ? flag_file_compile(file) : NULL;
    json_decref(file);
    json_decref(host.staged);
    json_decref(host.versions);
    json_decref(shared);
    return own;
}

uint64_t host_flags_stamp(struct view *view, const char *host_id)
{
    const struct store_key key = host_labels_key(host_id);
    json_t *both =
        json_pack("[o, o]", host_flags_list_staged(view, host_id, NULL, 0), list_versions(view, host_id));
    SCOPED_BYTES(text, 0);
    (void)view_get(view, &key, &text);
    const uint64_t stamp = json_text(both, JSON_COMPACT, &text) ? span_hash(bytes_span(&text)) : 0;
    json_decref(both);
    return stamp;
}
