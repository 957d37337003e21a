/* Settings as people see them: plain values, the names of secrets, the history, and how a scope's hosts stand. */
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/schema/json_text.h"
#include "base/schema/shape.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/restart.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/record/plan_target.h"

#define NAMED_MAX 20u /* hosts with each obstacle */

static json_t *values_json(const struct revision *revision)
{
    json_t *values = json_array();
    for (const struct setting *one = revision->values; one < revision->values + revision->count; one++)
        json_array_append_new(values, json_pack("{s:s, s:s?, s:b}", "name", one->name, "value", one->value,
                                                "secret", one->is_secret));
    return values;
}

static json_t *history_json(struct reader reader, const struct settings_scope *scope,
                            const struct settings_history *history, struct arena *arena)
{
    json_t *notes = json_array();
    struct restart restart;
    const bool runs =
        settings_find_restart(reader, scope, arena, &restart) && restart.phase == RESTART_RUNNING;
    for (const struct revision_note *note = history->notes; note < history->notes + history->count; note++)
        json_array_append_new(notes, json_pack("{s:I, s:s, s:o, s:s, s:s, s:s}", "revision",
                                               (json_int_t)note->number, "outcome",
                                               note->outcome != REVISION_PENDING
                                                   ? revision_outcome_names[note->outcome]
                                               : runs ? "running"
                                                      : "stopped",
                                               "made_at", json_of_time(note->made_ms), "made_by", note->by,
                                               "reason", note->reason, "changes", note->changes));
    return notes;
}

static json_t *scope_json(struct view *view, const struct settings_scope *scope, struct arena *arena)
{
    const struct reader reader = view_reader(view);
    const struct settings_history history = settings_read_history(reader, scope, arena);
    const struct revision revision = settings_read_revision(reader, scope->artifact, scope->completed, arena);
    const struct revision_note *note = settings_find_note(&history, scope->completed);
    const struct restart_request reach = settings_find_reach(reader, scope, arena);
    const char *labels = plan_labels_join(reach.labels, reach.label_count, arena);
    struct restart restart;
    const char *restart_id =
        settings_find_restart(reader, scope, arena, &restart) ? restart.restart_id : NULL;
    return json_pack("{s:s, s:s*, s:I, s:b, s:o, s:s*, s:o}", "scope", labels != NULL ? labels : "",
                     "restart_id", restart_id, "revision", (json_int_t)(note != NULL ? note->number : 0),
                     "is_unfinished", scope->pending != NULL || scope->is_unsettled, "values",
                     values_json(&revision), "lost",
                     settings_name_lost(view, scope, scope->completed, NULL, arena), "history",
                     history_json(reader, scope, &history, arena));
}

/* --- a scope's hosts --- */

struct survey {
    struct view *view;
    const struct settings_scope *scope;
    uint64_t total, behind, uncounted, hindered[SETTINGS_OBSTACLES];
    json_t *named;
};

/* A host that can't take secrets may still take other settings, so it is judged in both ways. */
static void name_obstacles(struct survey *self, const struct host *host, const char *held,
                           struct arena *arena)
{
    const enum settings_obstacle always = settings_find_obstacle(view_reader(self->view), self->scope, false,
                                                                 host, held, arena),
                                 for_secrets = settings_find_obstacle(view_reader(self->view), self->scope,
                                                                      true, host, held, arena);
    for (enum settings_obstacle one = SETTINGS_UNHINDERED + 1; one < SETTINGS_OBSTACLES; one++)
        if ((one == always || one == for_secrets) && self->hindered[one]++ < NAMED_MAX)
            json_array_append_new(self->named,
                                  json_pack("{s:s, s:s, s:s, s:b}", "host_id", host->host_id, "obstacle",
                                            settings_obstacle_names[one], "text",
                                            settings_obstacle_texts[one], "only_for_secrets", one != always));
}

static bool survey_host(void *context, struct span key, struct span value)
{
    struct survey *self = context;
    const struct restart_request everyone = {.artifact = self->scope->artifact,
                                             .labels = self->scope->labels,
                                             .label_count = self->scope->label_count};
    struct host host;
    (void)key;
    SCOPED_ARENA(one, SETTINGS_ARENA_BYTES);
    const bool is_read = view_unpack(self->view, &host_schema, value, &one, &host);
    if (is_read && restart_concerns(view_reader(self->view), &everyone, &host) &&
        !environment_withholds(view_reader(self->view), everyone.labels, everyone.label_count, host.labels,
                               host.label_count)) {
        const struct host_artifact *row = host_artifact(&host, everyone.artifact);
        self->total++;
        self->behind += restart_row_lacks(row, self->scope->completed);
        self->uncounted += !row->evidence.counts && evidence_says_up(&row->told);
        if (host.silent_ms == 0 && !host.is_overdue)
            name_obstacles(self, &host, row->told.revision, &one);
    }
    return is_read;
}

static json_t *hosts_json(struct view *view, const struct settings_scope *scope)
{
    const struct store_key all = host_key("");
    struct survey self = {.view = view, .scope = scope, .named = json_array()};
    view_scan(view, &all, false, survey_host, &self);
    return json_pack("{s:I, s:I, s:I, s:o}", "total", (json_int_t)self.total, "differing",
                     (json_int_t)self.behind, "uncounted", (json_int_t)self.uncounted, "hindered",
                     self.named);
}

/* --- the answer --- */

struct listing {
    struct view *view;
    json_t *scopes;
};

static bool list_scope(void *context, struct span key, struct span value)
{
    const struct listing *self = context;
    struct settings_scope scope;
    (void)key;
    SCOPED_ARENA(one, SETTINGS_ARENA_BYTES);
    const bool is_read = view_unpack(self->view, &settings_scope_schema, value, &one, &scope);
    if (is_read)
        json_array_append_new(self->scopes, scope_json(self->view, &scope, &one));
    return is_read;
}

static int compare_keys(const void *a, const void *b)
{
    return strcmp(((const struct field_pair *)a)->key, ((const struct field_pair *)b)->key);
}

static bool add_one_scope(const struct listing *self, const char *artifact, const char *text)
{
    struct field_pair *labels = NULL;
    size_t count = 0;
    SCOPED_ARENA(arena, SETTINGS_ARENA_BYTES);
    const bool is_valid =
        strcmp(text, SETTINGS_ALL_HOSTS) == 0 || plan_labels_split(text, &arena, &labels, &count);
    if (is_valid && count > 0)
        qsort(labels, count, sizeof *labels, compare_keys);
    if (is_valid) {
        const struct settings_scope scope =
            settings_read_scope(view_reader(self->view), artifact, labels, count, &arena);
        json_t *json = scope_json(self->view, &scope, &arena);
        json_object_set_new(json, "hosts", hosts_json(self->view, &scope));
        json_array_append_new(self->scopes, json);
    }
    return is_valid;
}

enum error_code view_settings(struct view *self, const char *artifact, const char *labels, json_t **out,
                              struct error *error)
{
    if (!name_valid(artifact))
        return error_set(error, ERROR_INVALID, "artifact: that is no name");
    const struct store_key prefix = settings_scope_key(artifact, "");
    struct listing listing = {self, json_array()};
    if (labels == NULL) {
        view_scan(self, &prefix, false, list_scope, &listing);
    } else if (!add_one_scope(&listing, artifact, labels)) {
        json_decref(listing.scopes);
        return error_set(error, ERROR_INVALID, "scope: write it as KEY=VALUE,..., or as " SETTINGS_ALL_HOSTS);
    }
    return view_answer(self, json_pack("{s:s, s:o}", "artifact", artifact, "scopes", listing.scopes), out,
                       error);
}

static const struct field value_fields[] = {
    SHAPE_TEXT("name"), SHAPE_TEXT("value", .help = "null for a secret", OR_NULL), SHAPE_YES_NO("secret")};
static const struct schema value_shape = SHAPE("setting shown", value_fields);
static const struct field note_fields[] = {
    SHAPE_COUNT("revision"),
    SHAPE_TEXT("outcome", .help = "running, stopped, completed, rolled_back, superseded or undone"),
    SHAPE_TIME("made_at"),
    SHAPE_TEXT("made_by"),
    SHAPE_TEXT("reason"),
    SHAPE_TEXT("changes", .help = "by name only"),
};
static const struct schema note_shape = SHAPE("revision shown", note_fields);
static const struct field hindered_fields[] = {SHAPE_TEXT("host_id"),
                                               SHAPE_WORD("obstacle", settings_obstacle_names),
                                               SHAPE_TEXT("text"), SHAPE_YES_NO("only_for_secrets")};
static const struct schema hindered_shape = SHAPE("host without settings", hindered_fields);
static const struct field hosts_fields[] = {
    SHAPE_COUNT("total", .help = "that have the artifact"),
    SHAPE_COUNT("differing", .help = "whose workers have another revision than the completed one"),
    SHAPE_COUNT("uncounted", .help = "whose workers count no requests"),
    SHAPE_LIST("hindered", hindered_shape, .help = "the first twenty with each obstacle"),
};
static const struct schema hosts_shape = SHAPE("hosts of a scope", hosts_fields);
static const struct field scope_fields[] = {
    SHAPE_TEXT("scope", .help = "KEY=VALUE,...; empty: all hosts"),
    SHAPE_COUNT("revision", .help = "the last completed one; 0: none"),
    SHAPE_TEXT("restart_id", .help = "of its last change", OR_LEFT_OUT),
    SHAPE_YES_NO("is_unfinished"),
    SHAPE_LIST("values", value_shape),
    SHAPE_TEXT("lost", .help = "the secrets that this node can't decrypt", OR_LEFT_OUT),
    SHAPE_LIST("history", note_shape, .help = "the last twenty, newest first"),
    SHAPE_STRUCT("hosts", hosts_shape, .help = "only if `scope` was asked for", OR_LEFT_OUT),
};
static const struct schema scope_shape = SHAPE("settings of a scope", scope_fields);
static const struct field settings_fields[] = {SHAPE_TEXT("artifact"), SHAPE_LIST("scopes", scope_shape)};
const struct schema settings_shape = SHAPE("settings", settings_fields);
