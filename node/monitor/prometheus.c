#include "node/monitor/prometheus.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "fsm/fleet/host.h"
#include "node/client/outside.h"
#include "node/monitor/prometheus_query.h"
#include "node/requests/internal.h"
#include "node/requests/operation.h"

#define QUERIES_MAX  16u
#define ANSWER_BYTES (1024u * 1024u) /* some 2,000 hosts */
#define QUERY_MS     10000u
#define TRY_MS       3000u /* within the deadline of a request */
#define FRESH_MS     120000u
#define NAMED_MAX    10u

struct query {
    char plan_id[NAME_BYTES_MAX + 1];
    uint64_t until_ms; /* the place is free from then on */
    bool is_under_way;
    struct bytes answer;
    struct error error;
};

struct prometheus {
    struct service *service;
    struct outside *outside; /* NULL: none is configured */
    struct query queries[QUERIES_MAX];
};

static enum error_code send_query(const struct prometheus *self, const struct plan_prometheus *counters,
                                  struct prometheus_times times, struct outside_request request,
                                  struct error *error)
{
    const struct config *config = self->service->config;
    char url[2048];
    struct bytes body;
    if (self->outside == NULL)
        return error_set(error, ERROR_INVALID, "the leader %s has no prometheus.url in its settings",
                         config->name);
    const size_t length = strlen(config->prometheus_url);
    (void)text_print(url, sizeof url, "%.*s/api/v1/query",
                     (int)length - (config->prometheus_url[length - 1] == '/'), config->prometheus_url);
    bytes_init(&body, 0);
    prometheus_query_write(counters, times, &body);
    request.url = url;
    request.body = bytes_span(&body);
    request.answer_bytes_max = ANSWER_BYTES;
    request.ca_file = config->prometheus_ca_file;
    request.token_file = config->prometheus_token_file;
    const bool is_sent = outside_post(self->outside, &request) != NULL;
    bytes_done(&body);
    return is_sent ? ERROR_OK : error_set(error, ERROR_BUSY, "too many queries are under way");
}

/* With 400 and 422, the body says what is wrong with the query. */
static enum error_code check_answer(const struct outside_answer *answer, struct error *error)
{
    if (answer->status == 0)
        return error_set(error, ERROR_UNAVAILABLE, "%s", answer->detail);
    if (answer->status != 200 && answer->status != 400 && answer->status != 422)
        return error_set(error, ERROR_UNAVAILABLE,
                         "it answered %u; see the leader's settings under `prometheus`", answer->status);
    return answer->cut
               ? error_set(error, ERROR_TOO_BIG, "its answer has too many hosts; narrow the selectors")
               : ERROR_OK;
}

static bool is_host(struct view *view, const char *name)
{
    if (!name_valid(name))
        return false;
    const struct store_key key = host_key(name);
    return reader_has(view_reader(view), &key);
}

/* web-1.example.com:9100 is the host web-1.example.com, or else web-1. */
static bool find_host(struct view *view, const char *label, char out[NAME_BYTES_MAX + 1])
{
    (void)text_print(out, NAME_BYTES_MAX + 1, "%.*s", (int)strcspn(label, ":"), label);
    if (is_host(view, out))
        return true;
    out[strcspn(out, ".")] = '\0';
    return is_host(view, out);
}

/* --- checks --- */

struct summing {
    struct view *view;
    const struct monitor_task *task;
    uint64_t window_began_ms; /* in the state's time */
    json_t *measured;         /* the hosts on the new version, as keys */
    struct monitor_counts now;
    struct monitor_check *out;
};

static void add_host(void *context, const struct prometheus_host *found)
{
    struct summing *self = context;
    char host[NAME_BYTES_MAX + 1];
    if (!find_host(self->view, found->name, host) ||
        !view_monitor_has_host(self->view, self->task->plan_id, host))
        return;
    const uint64_t since_ms = view_monitor_host_since(self->view, self->task->plan_id, host);
    if (since_ms == 0) {
        monitor_counts_add(&self->out->old, found->now);
        self->out->old_hosts++;
        return;
    }
    json_object_set_new(self->measured, host, json_true());
    monitor_counts_add(&self->out->before, found->before);
    if (since_ms <= self->window_began_ms) /* else some of it is the old version's */
        monitor_counts_add(&self->now, found->now);
}

static bool count_expected(void *context, const char *host)
{
    const struct summing *self = context;
    self->out->unmeasured += json_object_get(self->measured, host) == NULL;
    self->out->counting = ++self->out->hosts;
    return self->out->hosts < MONITOR_GUARDED_HOSTS_MAX;
}

static void sum_answer(struct query *query, struct summing *summing, struct arena *arena)
{
    struct monitor_check *out = summing->out;
    *out = (struct monitor_check){.worst = arena_new(arena, sizeof *out->worst)};
    summing->measured = json_object();
    if (query->error.code == ERROR_OK)
        (void)!prometheus_query_read(bytes_span(&query->answer), summing->task->prometheus.host_label,
                                     add_host, summing, &query->error);
    view_monitor_hosts(summing->view, summing->task, count_expected, summing);
    json_decref(summing->measured);
    out->errors = summing->now.errors;
    out->requests = summing->now.requests;
    char *why = arena_printf(arena, "Prometheus: %.160s",
                             query->error.code != ERROR_OK ? query->error.message
                                                           : "it has no fresh series for some hosts");
    utf8_mend(why);
    out->worst[0] = why;
    out->worst_count = out->unmeasured > 0;
}

static void on_answer(void *context, const struct outside_answer *answer)
{
    struct query *query = context;
    query->is_under_way = false;
    if (check_answer(answer, &query->error) == ERROR_OK && answer->body.bytes > 0)
        bytes_append(&query->answer, answer->body.data, answer->body.bytes);
}

static void begin_query(const struct prometheus *self, struct query *query, const struct monitor_task *task)
{
    const uint64_t wall_ms = service_wall_ms(self->service);
    const struct prometheus_times times = {
        .window_ms = task->settings.interval_ms,
        .fresh_ms = task->settings.watch_ms < FRESH_MS ? task->settings.watch_ms : FRESH_MS,
        .plan_age_ms = wall_ms > task->plan_began_ms ? wall_ms - task->plan_began_ms : 0};
    bytes_done(&query->answer);
    *query = (struct query){.until_ms = service_now_ms(self->service) + 2 * (uint64_t)QUERY_MS};
    bytes_init(&query->answer, 0);
    (void)text_print(query->plan_id, sizeof query->plan_id, "%s", task->plan_id);
    query->is_under_way =
        send_query(self, &task->prometheus, times,
                   (struct outside_request){.timeout_ms = QUERY_MS, .done = on_answer, .context = query},
                   &query->error) == ERROR_OK;
}

bool prometheus_gather(struct prometheus *self, struct view *view, const struct monitor_task *task,
                       struct arena *arena, struct monitor_check *out)
{
    const uint64_t now_ms = service_now_ms(self->service);
    struct query *own = NULL, *unused = NULL;
    for (struct query *query = self->queries; query < self->queries + QUERIES_MAX; query++)
        if (!query->is_under_way && query->until_ms <= now_ms)
            unused = query;
        else if (strcmp(query->plan_id, task->plan_id) == 0)
            own = query;
    if (own == NULL && unused != NULL)
        begin_query(self, unused, task);
    if (own == NULL || own->is_under_way)
        return false;
    sum_answer(own,
               &(struct summing){.view = view,
                                 .task = task,
                                 .window_began_ms =
                                     consensus_time_ms(self->service->consensus) - task->settings.interval_ms,
                                 .out = out},
               arena);
    own->until_ms = 0;
    return out->hosts > 0;
}

/* --- a dry run --- */

struct trial {
    struct view *view;
    json_t *names[2]; /* labels that are no host's, and hosts */
    json_int_t counts[2];
    struct monitor_counts sum;
};

static void name_host(void *context, const struct prometheus_host *found)
{
    struct trial *self = context;
    char host[NAME_BYTES_MAX + 1];
    const bool is_known = find_host(self->view, found->name, host);
    if (self->counts[is_known]++ < NAMED_MAX)
        json_array_append_new(self->names[is_known], json_string(is_known ? host : found->name));
    if (is_known)
        monitor_counts_add(&self->sum, found->before);
}

static const char *body_text(const struct operation *operation, const char *name)
{
    return json_string_value(json_object_get(operation->body, name));
}

static void answer_trial(struct operation *operation, struct span answer, struct error *error)
{
    struct state *state = operation->service->state;
    struct trial trial = {.view = state_view(state), .names = {json_array(), json_array()}};
    if (error->code == ERROR_OK)
        (void)!prometheus_query_read(answer, body_text(operation, "host_label"), name_host, &trial, error);
    state_view_close(state, trial.view);
    utf8_mend(error->message);
    operation_answer(operation, 200,
                     json_pack("{s:I, s:o, s:I, s:o, s:I, s:I, s:s?}", "host_count", trial.counts[true],
                               "hosts", trial.names[true], "unknown_count", trial.counts[false], "unknown",
                               trial.names[false], "requests", (json_int_t)trial.sum.requests, "errors",
                               (json_int_t)trial.sum.errors, "failure",
                               error->code != ERROR_OK ? error->message : NULL));
}

static void on_trial_answer(void *context, const struct outside_answer *answer)
{
    struct operation *operation = context;
    struct error error = {0};
    (void)check_answer(answer, &error);
    if (!operation->waiter.ended)
        answer_trial(operation, answer->body, &error);
    operation_drop(operation);
}

void prometheus_try_run(struct operation *operation)
{
    const struct plan_prometheus counters = {body_text(operation, "errors"), body_text(operation, "requests"),
                                             body_text(operation, "host_label")};
    const struct outside_request request = {
        .timeout_ms = TRY_MS, .done = on_trial_answer, .context = operation};
    struct error error = {0};
    if (plan_prometheus_check(&counters, &error) == ERROR_OK &&
        send_query(operation_room(operation), &counters,
                   (struct prometheus_times){.window_ms = FRESH_MS, .fresh_ms = FRESH_MS}, request,
                   &error) == ERROR_OK)
        operation_hold(operation);
    else
        answer_trial(operation, (struct span){0}, &error);
}

/* --- life --- */

struct prometheus *prometheus_open(struct service *service)
{
    struct prometheus *self = memory_zero(1, sizeof *self);
    self->service = service;
    self->outside = service->config->prometheus_url != NULL ? outside_open(service->loop) : NULL;
    return self;
}

void prometheus_close(struct prometheus *self)
{
    if (self->outside != NULL)
        outside_close(self->outside);
    for (uint32_t i = 0; i < QUERIES_MAX; i++)
        bytes_done(&self->queries[i].answer);
    free(self);
}
