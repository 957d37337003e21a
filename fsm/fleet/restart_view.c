/* Restarts as readers see them, what one would do, and what its hosts are told. */
#include <jansson.h>
#include <string.h>

#include "base/output.h"
#include "base/schema/json_text.h"
#include "base/schema/shape.h"
#include "fsm/answers.h"
#include "fsm/fleet/host_internal.h"
#include "fsm/fleet/older/older.h"
#include "fsm/fleet/restart.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/policy/enforce.h"
#include "fsm/rollout/record/plan.h"

#define VIEW_ARENA_BYTES (16u * 1024u * 1024u)

/* The cluster proves the new worker, so the agent need only see it come up. */
json_t *restart_order_json(struct reader reader, const struct host_artifact *row, struct arena *arena)
{
    const struct older_order order = row->start.id != NULL
                                         ? (struct older_order){row->restart_id != NULL, row->start.revision,
                                                                1, false, row->start.is_urgent}
                                         : older_read_order(reader, row, arena);
    if (!order.is_due)
        return NULL;
    return json_pack("{s:s, s:s, s:I, s:o*, s:s*, s:o*, s:o*, s:o*}", "restart_id", row->restart_id, "name",
                     row->told.name, "healthy_seconds", (json_int_t)order.healthy_seconds, "awaits_rate",
                     order.awaits_rate ? json_true() : NULL, "revision", order.revision, "at_once",
                     order.is_urgent ? json_true() : NULL, "despite_drain",
                     row->start.despite_drain ? json_true() : NULL, "despite_window",
                     row->start.despite_window ? json_true() : NULL);
}

const char *restart_find_ordered(struct reader reader, const struct host_artifact *row, struct arena *arena)
{
    return row->restart_id != NULL && row->start.id != NULL ? row->start.revision
                                                            : older_read_order(reader, row, arena).revision;
}

/* --- for people --- */

static json_t *host_json(const char *host_id, const char *detail)
{
    return json_pack("{s:s, s:s?, s:s*}", "host_id", host_id, "detail", detail, "output",
                     output_take(detail));
}

static json_t *named_json(const struct restart_hosts *hosts)
{
    json_t *list = json_array();
    for (size_t i = 0; i < hosts->named_count; i++)
        json_array_append_new(list, host_json(hosts->named[i].host_id, hosts->named[i].detail));
    return list;
}

static json_t *request_json(const struct restart_request *request)
{
    json_t *labels = json_object();
    for (size_t i = 0; i < request->label_count; i++)
        json_object_set_new(labels, request->labels[i].key, json_string(request->labels[i].value));
    return json_pack("{s:s, s:s*, s:o, s:I, s:I}", "artifact", request->artifact, "host", request->host_id,
                     "labels", labels, "max_parallel", (json_int_t)request->max_parallel, "healthy_seconds",
                     (json_int_t)request->healthy_seconds);
}

static json_t *restart_json(struct view *view, const struct restart *self)
{
    const struct store_meta *meta = reader_meta(view_reader(view));
    json_t *json = request_json(&self->request);
    json_object_update_new(
        json, json_pack("{s:s, s:s, s:s?, s:s, s:s, s:o, s:o, s:I, s:I, s:I, s:I}", "restart_id",
                        self->restart_id, "phase", restart_phase_names[self->phase], "why_stopped",
                        self->why_stopped, "reason", self->request.reason, "started_by", self->started_by,
                        "started_at", json_of_time(store_wall_ms(meta, self->started_ms)), "updated_at",
                        json_of_time(store_wall_ms(meta, self->updated_ms)), "restarted",
                        (json_int_t)self->restarted, "current", (json_int_t)self->current.count, "failed",
                        (json_int_t)self->failed.count, "skipped", (json_int_t)self->skipped.count));
    json_object_update_new(json, json_pack("{s:s*, s:s*, s:s*}", "cause",
                                           self->stop != STOP_NONE ? restart_stop_names[self->stop] : NULL,
                                           "environment", self->environment, "settings",
                                           self->request.revision == NULL ? NULL
                                           : self->is_rolled_back         ? "rolled_back"
                                           : self->request.is_undo        ? "undo"
                                                                          : "change"));
    if (self->is_repair)
        json_object_set_new(json, "is_repair", json_true());
    return view_shown(view, json, "restart", self->request.artifact);
}

/* The other hosts go back in a plan of their own. */
static void add_return(struct view *view, const struct restart *self, struct arena *arena, json_t *json)
{
    struct restart undo;
    if (!self->is_rolled_back)
        return;
    const struct settings_scope scope = settings_read_scope_of(view_reader(view), &self->request, arena);
    if (settings_find_restart(view_reader(view), &scope, arena, &undo) && undo.is_automatic)
        json_object_set_new(json, "return_phase", json_string(restart_phase_names[undo.phase]));
}

enum error_code view_restart(struct view *self, const struct restart_verb *which, json_t **out,
                             struct error *error)
{
    const char *artifact = which->artifact;
    struct restart restart;
    struct arena arena;
    json_t *json = NULL;
    arena_init(&arena, VIEW_ARENA_BYTES);
    if (name_valid(artifact) && restart_find(view_reader(self), which, &arena, &restart)) {
        restart_name_hosts(view_reader(self), &restart, &arena);
        json = restart_json(self, &restart);
        add_return(self, &restart, &arena, json);
        json_object_set_new(json, "current_hosts", named_json(&restart.current));
        json_object_set_new(json, "failed_hosts", named_json(&restart.failed));
        json_object_set_new(json, "skipped_hosts", named_json(&restart.skipped));
    }
    arena_done(&arena);
    if (view_result(self, error) != ERROR_OK) {
        json_decref(json);
        return error->code;
    }
    if (json == NULL)
        return error_set(error, ERROR_NOT_FOUND, "there is no restart of \"%.128s\"%s", artifact,
                         which->restart_id != NULL ? " with that id" : "");
    *out = json;
    return ERROR_OK;
}

static json_t *restart_item(void *context, struct view *view, struct span key, struct span value,
                            struct arena *arena)
{
    struct restart restart;
    const size_t head = restart_names_prefix(view_reader(view)).length;
    (void)context, (void)value;
    return restart_read(view_reader(view), arena_text(arena, (const char *)key.data + head, key.bytes - head),
                        arena, &restart)
               ? restart_json(view, &restart)
               : NULL;
}

enum error_code view_restarts(struct view *self, const struct page *page, json_t **out, struct error *error)
{
    const struct store_key all = restart_names_prefix(view_reader(self));
    return view_page(self, &all, page, restart_item, NULL, out, error);
}

/* --- what one would do --- */

struct trial {
    struct view *view;
    struct arena *arena;
    struct restart_request request;
    struct restart_hosts meant, skipped;
};

static bool try_host(void *context, struct span key, struct span value)
{
    struct trial *self = context;
    struct host host;
    (void)key;
    SCOPED_ARENA(one, VIEW_ARENA_BYTES);
    const bool good = view_unpack(self->view, &host_schema, value, &one, &host);
    if (good && restart_concerns(view_reader(self->view), &self->request, &host)) {
        const char *obstacle = restart_obstacle(&host, host_artifact(&host, self->request.artifact));
        restart_name(obstacle == NULL ? &self->meant : &self->skipped, host.host_id, obstacle, self->arena);
    }
    return good;
}

static enum error_code try_restart(struct trial *self, json_t **out, struct error *error)
{
    const struct reader reader = view_reader(self->view);
    const struct store_key hosts = host_key("");
    const struct restarts rivals = restart_find_rivals(reader, &self->request, self->arena);
    bool running = false;
    for (uint32_t i = 0; i < rivals.count; i++)
        running |= rivals.all[i].phase == RESTART_RUNNING;
    view_scan(self->view, &hosts, false, try_host, self);
    if (view_result(self->view, error) != ERROR_OK)
        return error->code;
    *out = request_json(&self->request);
    json_object_update_new(
        *out, json_pack("{s:b, s:I, s:o, s:I, s:o, s:s*}", "running", running, "hosts",
                        (json_int_t)self->meant.count, "first_hosts", named_json(&self->meant), "skipped",
                        (json_int_t)self->skipped.count, "skipped_hosts", named_json(&self->skipped),
                        "overrides", policy_foresee_restart(reader, &self->request, self->arena)));
    return ERROR_OK;
}

enum error_code view_restart_trial(struct view *self, const struct restart_request *request, json_t **out,
                                   struct error *error)
{
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    struct trial trial = {.view = self, .arena = &arena};
    trial.request = restart_complete(view_reader(self), request, &arena);
    return try_restart(&trial, out, error);
}

/* --- what these answers are made of --- */

static const struct field host_fields[] = {
    SHAPE_TEXT("host_id"), SHAPE_TEXT("detail", OR_NULL),
    SHAPE_TEXT("output", .help = "the worker's part of `detail`, for those who may release the artifact",
               OR_LEFT_OUT)};
static const struct schema named_shape = SHAPE("restart host shown", host_fields);

#define REQUEST_ROWS                                                                                         \
    SHAPE_TEXT("artifact"), SHAPE_TEXT("host", OR_LEFT_OUT), SHAPE_ANY("labels"),                            \
        SHAPE_COUNT("max_parallel"), SHAPE_COUNT("healthy_seconds")
static const struct field restart_fields[] = {
    REQUEST_ROWS,
    SHAPE_TEXT("restart_id"),
    SHAPE_TEXT("environment", .help = "absent for production, and for all hosts", OR_LEFT_OUT),
    SHAPE_TEXT("settings", .help = "if it carries settings: change, undo, or rolled_back", OR_LEFT_OUT),
    SHAPE_WORD("phase", restart_phase_names),
    SHAPE_WORD("return_phase", restart_phase_names,
               .help = "after a rollback: of the other hosts that had it", OR_LEFT_OUT),
    SHAPE_YES_NO("is_repair", .help = "its first host was failing, and now has a good error rate",
                 OR_LEFT_OUT),
    SHAPE_TEXT("why_stopped", OR_NULL),
    SHAPE_WORD("cause", restart_stop_names, .help = "of a stop; after for_good, it can't be resumed",
               OR_LEFT_OUT),
    SHAPE_TEXT("reason"),
    SHAPE_TEXT("started_by"),
    SHAPE_TIME("started_at"),
    SHAPE_TIME("updated_at"),
    SHAPE_COUNT("restarted", .help = "hosts whose new worker has run well for healthy_seconds"),
    SHAPE_COUNT("current", .help = "hosts whose turn it is"),
    SHAPE_COUNT("failed"),
    SHAPE_COUNT("skipped", .help = "hosts that weren't restarted, such as silent ones"),
    SHAPE_LIST("current_hosts", named_shape, .help = "with why they wait; not in a list", OR_LEFT_OUT),
    SHAPE_LIST("failed_hosts", named_shape, .help = "the first ten; not in a list", OR_LEFT_OUT),
    SHAPE_LIST("skipped_hosts", named_shape, .help = "the first ten; not in a list", OR_LEFT_OUT),
    SHAPE_TEXT("subject", .help = "from here on: not in a list", OR_LEFT_OUT),
    SHAPE_TEXT("text", .help = "follows the subject, as one sentence", OR_LEFT_OUT),
    SHAPE_TEXT("detail", OR_LEFT_OUT),
    SHAPE_YES_NO("can_resume", OR_LEFT_OUT),
    SHAPE_TEXTS("remedies", .help = "after a rollback: commands that help, each after its purpose",
                OR_LEFT_OUT),
    SHAPE_TEXT("follows", .help = "the change whose rollback has begun this undo", OR_LEFT_OUT),
    UNDO_SETTINGS_ROW,
};
const struct schema restart_shape = SHAPE("restart", restart_fields);
static const struct field page_fields[] = SHAPE_PAGE(restart_shape);
const struct schema restart_page_shape = SHAPE("restart page", page_fields);

static const struct field trial_fields[] = {
    REQUEST_ROWS,
    SHAPE_YES_NO("running", .help = "another restart of the artifact is, so this one would be refused"),
    SHAPE_COUNT("hosts", .help = "that would get a turn"),
    SHAPE_LIST("first_hosts", named_shape, .help = "the first ten, in their order"),
    SHAPE_COUNT("skipped"),
    SHAPE_LIST("skipped_hosts", named_shape, .help = "the first ten"),
    SHAPE_TEXT("overrides", .help = "what it would override of a required policy", OR_LEFT_OUT),
};
const struct schema restart_trial_shape = SHAPE("restart tried", trial_fields);
