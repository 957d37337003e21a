#include "fsm/attention/hosts_view.h"

#include <jansson.h>

#include "base/output.h"
#include "base/schema/json_text.h"
#include "fsm/attention/serving.h"
#include "fsm/fleet/adoption.h"
#include "fsm/fleet/host_internal.h"
#include "fsm/fleet/maintenance.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/view/pending.h"
#include "fsm/rollout/view/view.h"

#define VIEW_ARENA_BYTES (16u * 1024u * 1024u)

/* One word for the verdict and the offer together. */
static const char *state_name(const struct host_artifact *row, const struct verdict *verdict)
{
    const struct host_status status = host_last_status(row);
    const bool is_switching = host_activity_is_switch(status.activity) && status.failure == FAILURE_NONE;
    if (verdict->is_in_maintenance)
        return verdict->is_stopped ? "stopped" : "maintenance";
    if (host_row_is_by_hand(row))
        return "by_hand";
    if (host_end_of(row, &row->told) == HOST_GAVE_UP)
        return "failed";
    if ((verdict_is_sick(verdict) || verdict->was_sick) && !is_switching)
        return "unwell";
    if (host_row_is_changing(row) || host_row_has_offer(row))
        return "changing";
    return row->version != NULL || (status.origin == ORIGIN_PLAN && status.version != NULL) ? "current"
                                                                                            : "own";
}

static json_t *status_json(struct host_status status, enum artifact_health health)
{
    return json_pack("{s:s?, s:s, s:s, s:s, s:s}", "version", status.version, "health",
                     artifact_health_names[health], "activity", artifact_activity_names[status.activity],
                     "failure", artifact_failure_names[status.failure], "origin",
                     artifact_origin_names[status.origin]);
}

/* Why an offer failed says nothing about the one after it. @return NULL: there is nothing to say */
static const char *detail_of(const struct host_artifact *row, const struct verdict *verdict,
                             struct arena *arena)
{
    const char *output;
    if (verdict->state == SERVING_ERRORS || verdict->is_by_reader)
        return verdict_explain(verdict, arena, &output);
    const struct host_told *told = &row->told;
    const bool is_old = told->failed && host_retry_text(row) == NULL && row->version != NULL &&
                        !text_same(row->offer_id, told->offer_id);
    const char *restarts = host_restarts_text(told, arena), *detail = is_old ? NULL : told->detail;
    if (restarts == NULL || !text_given(detail))
        return restarts == NULL ? detail : restarts;
    return arena_printf(arena, "%s; %s", restarts, detail);
}

static json_t *maintenance_json(struct reader reader, const struct host_maintenance *self)
{
    return json_pack("{s:s, s:s?, s:o}", "state", maintenance_state_names[self->state], "by", self->by,
                     "since", json_of_time(store_wall_ms(reader_meta(reader), self->since_ms)));
}

/* @return NULL: there was none */
static json_t *one_off_json(struct reader reader, const struct host_run *run)
{
    const struct one_off_order *order = &run->order;
    if (run->outcome.id == NULL)
        return NULL;
    json_t *json = schema_to_json(&one_off_outcome_schema, &run->outcome), *arguments = json_array();
    for (size_t i = 0; i < order->argument_count; i++)
        json_array_append_new(arguments, json_string(order->arguments[i]));
    if (run->outcome.state == ONE_OFF_SUCCEEDED)
        json_object_set_new(json, "exit_code", json_integer(0));
    json_object_update_new(
        json, json_pack("{s:s?, s:o, s:s?, s:s?, s:o}", "command", order->command, "arguments", arguments,
                        "version", order->version, "by", run->by, "ordered_at",
                        json_of_time(
                            run->ordered_ms != 0 ? store_wall_ms(reader_meta(reader), run->ordered_ms) : 0)));
    return json;
}

static json_t *artifact_json(struct reader reader, const struct host *host, const struct host_artifact *row,
                             struct attention_time *time, struct arena *arena)
{
    const struct verdict verdict = serving_judge(reader.view, host, row, time);
    const char *detail = detail_of(row, &verdict, arena);
    json_t *json =
        json_pack("{s:s, s:s?, s:s?, s:s, s:s?, s:s?, s:s*, s:o}", "name", row->told.name, "version",
                  row->told.version, "wanted_version", row->version, "state", state_name(row, &verdict),
                  "plan_id", row->plan_id, "detail", detail, "output", output_take(detail), "since",
                  json_of_time(store_wall_ms(reader_meta(reader), row->since_ms)));
    json_object_set_new(json, "status", status_json(host_last_status(row), verdict_health(&verdict)));
    if (verdict.state != SERVING_ABSENT)
        json_object_set_new(json, "verdict", json_string(serving_names[verdict.state]));
    if (verdict.is_unrated)
        json_object_set_new(json, "is_unrated", json_true());
    if (verdict.is_in_maintenance)
        json_object_update_new(
            json, json_pack("{s:s, s:n}", "verdict", state_name(row, &verdict), "wanted_version"));
    json_object_update_new(
        json, json_pack("{s:s*, s:o*, s:s*}", "spare", row->told.spare, "spare_until",
                        row->told.spare_until_ms != 0 ? json_of_time(row->told.spare_until_ms) : NULL,
                        "stopped_first", row->told.stopped_first));
    if (row->stop.state != MAINTENANCE_NONE)
        json_object_set_new(json, "stop", maintenance_json(reader, &row->stop));
    json_object_set_new(json, "run", one_off_json(reader, &row->run));
    if (row->pin != NULL)
        json_object_set_new(json, "pinned_by", json_string(row->pin));
    if (host_waits(row) != NULL)
        json_object_set_new(json, "waits", json_string(host_waits(row)));
    json_object_update_new(json, json_pack("{s:s*, s:s*}", "drain_failure",
                                           output_remove(row->told.drain_failure, arena), "drain_output",
                                           output_take(row->told.drain_failure)));
    if (row->told.changed_ms != 0)
        json_object_set_new(json, "files_changed_at", json_of_time(row->told.changed_ms));
    return view_shown(reader.view, json, "artifact", row->told.name);
}

/* As much as host_counts_add() reads. */
static json_t *artifact_brief_json(struct reader reader, const struct host *host,
                                   const struct host_artifact *row, struct attention_time *time,
                                   struct arena *)
{
    const struct verdict verdict = serving_judge(reader.view, host, row, time);
    return view_shown(reader.view,
                      json_pack("{s:s, s:s?, s:s}", "name", row->told.name, "version", row->told.version,
                                "state", state_name(row, &verdict)),
                      "artifact", row->told.name);
}

/* null: it has said nothing of a relay */
static json_t *relay_json(const struct host *host)
{
    static const struct host_relay nothing = {0};
    if (host_relay_same(&host->relay, &nothing) && host->relay_order_count == 0)
        return json_null();
    json_t *json = schema_to_json(&host_relay_schema, &host->relay);
    json_object_set_new(json, "open_orders", json_integer((json_int_t)host->relay_order_count));
    return json;
}

/* Why each artifact is as it is. All plans are looked at for that, so only who asks for one host is told. */
static void add_reasons(struct reader reader, const struct host *host, json_t *json)
{
    const json_t *artifacts = json_object_get(json, "artifacts");
    for (size_t i = 0; i < json_array_size(artifacts); i++) {
        json_t *artifact = json_array_get(artifacts, i);
        struct plan_wish wish;
        SCOPED_ARENA(one, VIEW_ARENA_BYTES);
        if (plan_wanted(reader, host->host_id, json_string_value(json_object_get(artifact, "name")), &one,
                        &wish))
            json_object_set_new(artifact, "why", json_string(wish.why));
    }
}

static void show_pending_offer(void *artifacts, const struct pending_offer *offer)
{
    json_t *row;
    for (size_t i = 0; (row = json_array_get(artifacts, i)) != NULL; i++)
        if (text_same(json_string_value(json_object_get(row, "name")), offer->artifact))
            break;
    if (text_same(json_string_value(json_object_get(row, "state")), "stopped"))
        return;
    if (row == NULL) {
        row = json_pack("{s:s, s:n, s:n, s:n, s:o}", "name", offer->artifact, "version", "detail", "since",
                        "status", status_json(host_last_status(NULL), ARTIFACT_HEALTH_UNKNOWN));
        json_array_append_new(artifacts, row);
    }
    json_object_update_new(row, json_pack("{s:s?, s:s, s:s?}", "wanted_version", offer->version, "state",
                                          "pending", "plan_id", offer->plan_id));
}

static json_t *host_json(struct reader reader, const struct host *host, struct pending *pending,
                         typeof(artifact_json) *show_artifact, struct attention_time *time,
                         struct arena *arena)
{
    json_t *labels = json_object(), *artifacts = json_array();
    for (size_t i = 0; i < host->label_count; i++)
        json_object_set_new(labels, host->labels[i].key, json_string(host->labels[i].value));
    for (size_t i = 0; i < host->artifact_count; i++)
        if ((!host_row_is_empty(&host->artifacts[i]) ||
             serving_judge(reader.view, host, &host->artifacts[i], time).state != SERVING_ABSENT) &&
            !host_name_is_staged(host->artifacts[i].told.name))
            json_array_append_new(artifacts, show_artifact(reader, host, &host->artifacts[i], time, arena));
    if (pending != NULL && standing_of(host, NULL) != STANDING_DRAINED)
        pending_find_offers(pending, host, show_pending_offer, artifacts);
    json_t *json = json_pack("{s:s, s:s?, s:o, s:o, s:o, s:o, s:o}", "host_id", host->host_id,
                             "agent_version", host->agent_version, "enrolled_at",
                             json_of_time(store_wall_ms(reader_meta(reader), host->enrolled_ms)),
                             "silent_since", json_of_time(serving_silent_ms(reader.view, host)), "labels",
                             labels, "artifacts", artifacts, "relay", relay_json(host));
    if (host->maintenance.state != MAINTENANCE_NONE)
        json_object_set_new(json, "maintenance", maintenance_json(reader, &host->maintenance));
    const char *followed = host_awaits_adoption(reader, host);
    if (json != NULL && followed != NULL)
        json_object_set_new(json, "follows_cluster", json_string(followed));
    return view_shown(reader.view, json, "host", host->host_id);
}

json_t *host_record_json(struct view *view, const struct host *host, struct attention_time *time,
                         struct arena *arena)
{
    return host_json(view_reader(view), host, NULL, artifact_json, time, arena);
}

bool host_is_failing(struct view *view, const struct host *host, struct attention_time *time)
{
    for (size_t i = 0; i < host->artifact_count; i++) {
        const struct host_artifact *row = &host->artifacts[i];
        const struct verdict verdict = serving_judge(view, host, row, time);
        if (verdict_is_sick(&verdict) || (!host_name_is_staged(row->told.name) && !verdict.is_stopped &&
                                          host_end_of(row, &row->told) == HOST_GAVE_UP))
            return true;
    }
    return host->twin_ms != 0;
}

static bool is_troubled(struct view *view, const struct host *host, struct attention_time *time)
{
    for (size_t i = 0; i < host->artifact_count; i++)
        if (host->artifacts[i].told.changed_ms != 0)
            return true;
    if (maintenance_has_begun(&host->maintenance))
        return false;
    return serving_silent_ms(view, host) != 0 || host_is_failing(view, host, time);
}

struct host_list {
    struct view *view;
    const struct host_filter *filter;
    struct pending *pending;
    typeof(artifact_json) *show_artifact;
};

/* @return NULL: the filter leaves it out */
static json_t *show_matching(const struct host_list *list, const struct host *host, struct arena *arena)
{
    struct attention_time time = {view_wall_ms(list->view), UINT64_MAX};
    if (list->filter->troubled_only && !is_troubled(list->view, host, &time))
        return NULL;
    json_t *json = host_json(view_reader(list->view), host, list->pending, list->show_artifact, &time, arena);
    if (json != NULL && host_filter_apply(list->filter, json, arena))
        return json;
    json_decref(json);
    return NULL;
}

static json_t *host_item(void *list, struct view *view, struct span, struct span value, struct arena *arena)
{
    struct host host;
    return view_unpack(view, &host_schema, value, arena, &host) ? show_matching(list, &host, arena) : NULL;
}

enum error_code view_hosts(struct view *self, const struct page *page, const struct host_filter *filter,
                           struct json_t **out, struct error *error)
{
    const struct store_key all = host_key("");
    struct host_list list = {self, filter, pending_new(self), artifact_json};
    const bool is_pending = pending_in_any_plan(self);
    struct page bounded = *page;
    if (filter->artifact != NULL || filter->labels != NULL || filter->text != NULL)
        bounded.rows_max = PAGE_LIMIT_MAX; /* such a filter reads a host's whole row */
    const enum error_code code = view_page(self, &all, &bounded, host_item, &list, out, error);
    pending_free(list.pending);
    if (code == ERROR_OK)
        json_object_set_new(*out, "pending", json_boolean(is_pending));
    return code;
}

struct host_census {
    struct host_list list;
    struct host_counts counts;
    uint64_t seen;
    bool is_truncated;
};

static void count_host(void *context, const struct host *host, struct arena *arena)
{
    struct host_census *self = context;
    self->is_truncated = json_object_size(self->counts.rows) >= VIEW_PAGE_ROWS_MAX;
    if (self->is_truncated)
        return;
    if (self->seen++ % PAGE_LIMIT_MAX == 0) { /* the budget of each page of the list, so that both agree */
        pending_free(self->list.pending);
        self->list.pending = pending_new(self->list.view);
    }
    json_t *json = show_matching(&self->list, host, arena);
    if (json != NULL)
        host_counts_add(&self->counts, json);
    json_decref(json);
}

enum error_code view_host_counts(struct view *self, const struct host_filter *filter, struct json_t **out,
                                 struct error *error)
{
    struct host_census census = {.list = {self, filter, NULL, artifact_brief_json}};
    host_counts_init(&census.counts);
    fleet_each_with_flags(self, count_host, &census);
    pending_free(census.list.pending);
    json_t *json = host_counts_take(&census.counts, pending_in_any_plan(self));
    json_object_set_new(json, "truncated", json_boolean(census.is_truncated));
    return view_answer(self, json, out, error);
}

enum error_code view_host(struct view *self, const char *host_id, struct json_t **out, struct error *error)
{
    struct host host;
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    const bool found = name_valid(host_id) && host_read(view_reader(self), host_id, &arena, &host);
    enum error_code code = view_result(self, error);
    if (code == ERROR_OK && found) {
        struct pending *pending = pending_new(self);
        *out = host_json(view_reader(self), &host, pending, artifact_json,
                         &(struct attention_time){view_wall_ms(self), UINT64_MAX}, &arena);
        pending_free(pending);
        add_reasons(view_reader(self), &host, *out);
    } else if (code == ERROR_OK) {
        code = error_set(error, ERROR_NOT_FOUND, "there is no host \"%.128s\"", host_id);
    }
    return code;
}
