#include "node/monitor/prometheus.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "fsm/fleet/host.h"
#include "node/client/outside.h"
#include "node/requests/internal.h"
#include "node/requests/operation.h"

#define QUERIES_MAX  16u
#define ANSWER_BYTES (2816u * 1024u) /* some 2,000 hosts */
#define QUERY_MS     10000u
#define TRY_MS       3000u /* within the deadline of a request */
#define NAMED_MAX    10u
#define HOUR_MS      3600000u
#define BUSY_HOUR    120u /* requests before the plan, after which the new version must get one */
#define BUSY_WINDOW  20u  /* requests that the same hour predicts for a window, which then must have one */
#define ERRORS_LATE  "the samples of `errors` are over two minutes old for some hosts"

struct query {
    char plan_id[NAME_BYTES_MAX + 1];
    uint64_t until_ms; /* the place is free from then on */
    bool is_under_way;
    struct bytes answer;
    struct error error;
    uint64_t began_ms; /* by the wall clock */
    /* From the first answer: */
    struct prometheus_newest newest;
    struct prometheus_times times;
};

struct prometheus {
    struct service *service;
    struct outside *outside; /* NULL: none is configured */
    struct query queries[QUERIES_MAX];
    struct query survey;
    json_t *counted; /* {plan id: the end of its last window} */
};

/* @param times  NULL: asks for the newest samples */
static enum error_code send_query(const struct prometheus *self, const struct plan_prometheus *counters,
                                  const struct prometheus_times *times, struct outside_request request,
                                  struct error *error)
{
    const struct config *config = self->service->config;
    char url[2048], tenant[2048];
    struct bytes body;
    if (self->outside == NULL)
        return error_set(error, ERROR_INVALID, "the leader %s has no prometheus.url in its settings",
                         config->name);
    const size_t length = strlen(config->prometheus_url);
    (void)text_print(url, sizeof url, "%.*s/api/v1/query",
                     (int)length - (config->prometheus_url[length - 1] == '/'), config->prometheus_url);
    bytes_init(&body, 0);
    if (times == NULL)
        prometheus_newest_write(counters, &body);
    else
        prometheus_query_write(counters, *times, &body);
    request.url = url;
    request.body = bytes_span(&body);
    request.answer_bytes_max = ANSWER_BYTES;
    request.ca_file = config->prometheus_ca_file;
    request.token_file = config->prometheus_token_file;
    if (config->prometheus_tenant != NULL) {
        (void)text_print(tenant, sizeof tenant, "X-Scope-OrgID: %s", config->prometheus_tenant);
        request.headers[0] = tenant;
    }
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

/* --- names --- */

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

struct names {
    struct view *view;
    json_t *first;     /* {host: the first name that was taken for it, without its port} */
    json_t *ambiguous; /* {host: why} */
};

static void note_name(void *context, const struct prometheus_host *found)
{
    const struct names *self = context;
    char host[NAME_BYTES_MAX + 1];
    if (!find_host(self->view, found->name, host))
        return;
    json_t *name = json_stringn(found->name, strcspn(found->name, ":")),
           *first = json_object_get(self->first, host);
    if (first == NULL)
        json_object_set(self->first, host, name);
    else if (!json_equal(first, name))
        json_object_set_new(self->ambiguous, host,
                            json_sprintf("%s is ambiguous; narrow the selectors to either %s or %s", host,
                                         json_string_value(first), json_string_value(name)));
    json_decref(name);
}

/* Several ports are one host's, but several domains are different machines. @return a new {host: why} */
static json_t *find_ambiguous(struct view *view, struct span answer, const char *host_label,
                              struct error *error)
{
    struct names names = {view, json_object(), json_object()};
    if (error->code == ERROR_OK)
        (void)!prometheus_query_read(answer, host_label, note_name, &names, error);
    json_decref(names.first);
    return names.ambiguous;
}

/* --- the sums of a check --- */

/* So that a clock that is ahead can't date the old version's samples after the switch. One that is behind looks like late samples. */
static uint64_t to_sample_time(const struct query *query, uint64_t wall_ms)
{
    return wall_ms + (query->newest.now_ms > query->began_ms ? query->newest.now_ms - query->began_ms : 0);
}

struct summing {
    struct view *view;
    const struct monitor_task *task;
    const struct query *query;
    json_t *ambiguous;
    json_t *late;     /* {host whose errors are stale: true} */
    json_t *measured; /* {fresh host on the new version: whether its window began after its switch} */
    const char *why;  /* a host is unmeasured */
    bool is_late;     /* a host on the new version is in `late` */
    struct monitor_counts now;
    struct monitor_check *out;
};

static json_t *find_late(const struct query *query, struct view *view)
{
    char host[NAME_BYTES_MAX + 1];
    const char *label;
    json_t *late = json_object(), *newest;
    json_object_foreach(query->newest.by_label, label, newest)
    {
        if (json_integer_value(newest) == PROMETHEUS_ERRORS_LATE && find_host(view, label, host))
            json_object_set_new(late, host, json_true());
    }
    return late;
}

/* It is followed through a cross-check, when it doesn't run the new version. */
static bool is_canary(const struct monitor_task *task, const char *host)
{
    return task->canary != NULL && strcmp(host, task->canary) == 0;
}

/* Each series is scaled to one time, since its scrapes don't fall on the window's edges. */
static void add_usage(const struct summing *self, const struct prometheus_host *found, struct usage *now,
                      struct usage *before)
{
    if (found->from_ms == 0 || found->to_ms <= found->from_ms)
        return;
    now->ms = self->query->times.window_ms;
    usage_combine(now, &(struct usage){.ms = found->to_ms - found->from_ms,
                                       .requests = found->now.requests,
                                       .errors = found->now.errors,
                                       .refused = found->refused});
    usage_combine(before, &(struct usage){.ms = PROMETHEUS_RECENT_MS,
                                          .requests = found->recent.requests,
                                          .errors = found->recent.errors,
                                          .refused = found->refused_recent});
}

static void add_canary(const struct summing *self, const struct prometheus_host *found)
{
    struct canary_window *window = &self->out->window;
    const uint64_t now_ms = to_sample_time(self->query, self->query->began_ms);
    add_usage(self, found, &window->now, &window->before);
    window->fewest_good =
        usage_add(window->fewest_good, found->fewest == 0
                                           ? MONITOR_COUNT_MAX
                                           : usage_scale(found->fewest - 1, usage_count_good(&window->before),
                                                         window->before.requests));
    if (now_ms > found->from_ms + window->age_ms)
        window->age_ms = now_ms - found->from_ms;
}

static void add_host(void *context, const struct prometheus_host *found)
{
    struct summing *self = context;
    char host[NAME_BYTES_MAX + 1];
    if (!found->is_fresh || json_object_get(self->query->newest.by_label, found->name) == NULL ||
        !find_host(self->view, found->name, host) || json_object_get(self->ambiguous, host) != NULL ||
        json_object_get(self->late, host) != NULL ||
        !view_monitor_has_host(self->view, self->task->plan_id, host))
        return;
    const uint64_t since_ms = store_wall_ms(reader_meta(view_reader(self->view)),
                                            view_monitor_host_since(self->view, self->task->plan_id, host));
    const bool is_after_switch = found->from_ms >= to_sample_time(self->query, since_ms);
    if (is_after_switch && is_canary(self->task, host))
        add_canary(self, found);
    if (since_ms == 0 && is_canary(self->task, host)) {
        json_object_set_new(self->measured, host, json_true());
        return;
    }
    if (since_ms == 0) {
        monitor_counts_add(&self->out->old, found->now);
        self->out->old_hosts++;
        add_usage(self, found, &self->out->window.old_now, &self->out->window.old_before);
        return;
    }
    if (!json_is_false(json_object_get(self->measured, host))) /* by another of its ports */
        json_object_set_new(self->measured, host, json_boolean(is_after_switch));
    monitor_counts_add(&self->out->before, found->before);
    if (self->task->has_detail)
        monitor_counts_add(&self->out->recent, found->recent);
    if (is_after_switch)
        monitor_counts_add(&self->now, found->now);
}

static bool count_expected(void *context, const char *host)
{
    struct summing *self = context;
    const json_t *measured = json_object_get(self->measured, host),
                 *ambiguous = json_object_get(self->ambiguous, host);
    if (!json_is_true(measured) && self->out->unmeasured++ == 0)
        self->why = ambiguous != NULL  ? json_string_value(ambiguous)
                    : measured != NULL ? "it has too few samples from after the switch"
                                       : "it has no fresh series for some hosts";
    self->is_late |= json_object_get(self->late, host) != NULL;
    self->out->counting = ++self->out->hosts;
    return self->out->hosts < MONITOR_GUARDED_HOSTS_MAX;
}

/* The score would take this for low traffic, and pass. */
static bool has_fallen_silent(const struct summing *self)
{
    const uint64_t before = self->out->before.requests;
    return self->now.requests + self->out->window.now.requests == 0 && before >= BUSY_HOUR &&
           (!self->task->has_served ||
            self->query->times.window_ms >= (uint64_t)BUSY_WINDOW * HOUR_MS / before);
}

static void sum_answer(struct query *query, struct summing *summing, struct arena *arena)
{
    struct monitor_check *out = summing->out;
    const char *host_label = summing->task->prometheus.host_label;
    *out = (struct monitor_check){.worst = arena_new(arena, sizeof *out->worst)};
    summing->measured = json_object();
    summing->late = find_late(query, summing->view);
    summing->ambiguous = find_ambiguous(summing->view, bytes_span(&query->answer), host_label, &query->error);
    if (query->error.code == ERROR_OK)
        (void)!prometheus_query_read(bytes_span(&query->answer), host_label, add_host, summing,
                                     &query->error);
    view_monitor_hosts(summing->view, summing->task, count_expected, summing);
    if (out->unmeasured < out->hosts && has_fallen_silent(summing)) {
        out->unmeasured = out->hosts;
        summing->why = "it shows no requests, although these hosts were busy in the hour before the release";
    }
    out->errors = summing->now.errors;
    out->requests = summing->now.requests;
    if (out->unmeasured > 0) {
        char *why = arena_printf(arena, "Prometheus: %.160s",
                                 summing->is_late                ? ERRORS_LATE
                                 : query->error.code != ERROR_OK ? query->error.message
                                                                 : summing->why);
        utf8_mend(why);
        out->worst[out->worst_count++] = why;
    }
    json_decref(summing->measured);
    json_decref(summing->late);
    json_decref(summing->ambiguous);
}

/* --- the window of a check --- */

/* The time up to which every fresh host on the new version has samples; 0: there is no such host. */
static uint64_t find_end_ms(const struct query *query, struct view *view, const struct monitor_task *task)
{
    char host[NAME_BYTES_MAX + 1];
    const char *label;
    json_t *newest;
    uint64_t end_ms = 0;
    json_object_foreach(query->newest.by_label, label, newest)
    {
        const uint64_t newest_ms = (uint64_t)json_integer_value(newest);
        if (newest_ms != PROMETHEUS_ERRORS_LATE && (end_ms == 0 || newest_ms < end_ms) &&
            find_host(view, label, host) &&
            (is_canary(task, host) || view_monitor_host_since(view, query->plan_id, host) != 0))
            end_ms = newest_ms;
    }
    return end_ms;
}

/* A plan's first window at this leader, or after a long pause, is one interval long. */
static enum error_code choose_window(const struct prometheus *self, struct query *query, struct view *view,
                                     const struct monitor_task *task)
{
    if (prometheus_newest_read(bytes_span(&query->answer), task->prometheus.host_label, &query->newest,
                               &query->error) != ERROR_OK)
        return query->error.code;
    const uint64_t end_ms = find_end_ms(query, view, task), interval_ms = task->settings.interval_ms;
    const uint64_t counted_ms = (uint64_t)json_integer_value(json_object_get(self->counted, task->plan_id));
    const uint64_t plan_ms = to_sample_time(query, task->plan_began_ms);
    if (end_ms <= counted_ms)
        return error_set(&query->error, ERROR_NOT_FOUND, "it has no %s for some hosts",
                         end_ms == 0 ? "fresh series" : "new sample");
    const bool continues = end_ms - counted_ms <= 2 * (interval_ms + PROMETHEUS_FRESH_MS);
    query->times = (struct prometheus_times){.end_ms = end_ms,
                                             .has_signs = task->canary != NULL,
                                             .window_ms = continues ? end_ms - counted_ms : interval_ms,
                                             .plan_age_ms = end_ms > plan_ms ? end_ms - plan_ms : 0};
    return ERROR_OK;
}

/* It also forgets the plans that have had no window for an hour. */
static void remember_window(const struct prometheus *self, const struct query *query)
{
    const char *plan_id;
    json_t *end;
    void *next;
    json_object_foreach_safe(self->counted, next, plan_id, end)
    {
        if ((uint64_t)json_integer_value(end) + HOUR_MS < query->times.end_ms)
            json_object_del(self->counted, plan_id);
    }
    json_object_set_new(self->counted, query->plan_id, json_integer((json_int_t)query->times.end_ms));
}

/* --- the queries of a check --- */

static void on_answer(void *context, const struct outside_answer *answer)
{
    struct query *query = context;
    query->is_under_way = false;
    if (check_answer(answer, &query->error) == ERROR_OK && answer->body.bytes > 0)
        bytes_append(&query->answer, answer->body.data, answer->body.bytes);
}

static void ask(const struct prometheus *self, struct query *query, const struct plan_prometheus *counters,
                const struct prometheus_times *times)
{
    bytes_clear(&query->answer);
    query->until_ms = service_now_ms(self->service) + 2 * (uint64_t)QUERY_MS;
    query->is_under_way =
        send_query(self, counters, times,
                   (struct outside_request){.timeout_ms = QUERY_MS, .done = on_answer, .context = query},
                   &query->error) == ERROR_OK;
}

static void query_done(struct query *query)
{
    bytes_done(&query->answer);
    json_decref(query->newest.by_label);
}

static void begin_query(const struct prometheus *self, struct query *query, const char *plan_id,
                        const struct plan_prometheus *counters, const struct prometheus_times *times)
{
    query_done(query);
    *query = (struct query){.began_ms = service_wall_ms(self->service)};
    bytes_init(&query->answer, 0);
    (void)text_print(query->plan_id, sizeof query->plan_id, "%s", plan_id);
    ask(self, query, counters, times);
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
        begin_query(self, unused, task->plan_id, &task->prometheus, NULL);
    if (own == NULL || own->is_under_way)
        return false;
    if (own->error.code == ERROR_OK && own->times.end_ms == 0 &&
        choose_window(self, own, view, task) == ERROR_OK) {
        ask(self, own, &task->prometheus, &own->times);
        return false;
    }
    sum_answer(own, &(struct summing){.view = view, .task = task, .query = own, .out = out}, arena);
    if (own->error.code == ERROR_OK)
        remember_window(self, own);
    own->until_ms = 0;
    return out->hosts > 0;
}

/* --- after a plan's end --- */

struct renaming {
    struct view *view;
    json_t *ambiguous;
    prometheus_host_fn *visit;
    void *context;
};

static void visit_as_host(void *context, const struct prometheus_host *found)
{
    const struct renaming *self = context;
    char host[NAME_BYTES_MAX + 1];
    struct prometheus_host renamed = *found;
    renamed.name = host;
    if (found->is_fresh && find_host(self->view, found->name, host) &&
        json_object_get(self->ambiguous, host) == NULL)
        self->visit(self->context, &renamed);
}

/* The time up to which all fresh series have samples; 0: there is none. */
static uint64_t find_survey_end_ms(const struct query *query)
{
    const char *label;
    json_t *newest;
    uint64_t end_ms = 0;
    json_object_foreach(query->newest.by_label, label, newest)
    {
        const uint64_t newest_ms = (uint64_t)json_integer_value(newest);
        if (newest_ms != PROMETHEUS_ERRORS_LATE && (end_ms == 0 || newest_ms < end_ms))
            end_ms = newest_ms;
    }
    return end_ms;
}

enum prometheus_progress prometheus_survey(struct prometheus *self, struct view *view,
                                           const struct plan *plan, uint64_t window_ms,
                                           prometheus_host_fn *visit, void *context)
{
    const struct plan_prometheus *counters = &plan->guard.spec.prometheus;
    struct query *query = &self->survey;
    if (!query->is_under_way &&
        (query->until_ms <= service_now_ms(self->service) || strcmp(query->plan_id, plan->plan_id) != 0))
        begin_query(self, query, plan->plan_id, counters, NULL);
    if (!query->is_under_way && query->error.code == ERROR_OK && !query->times.is_survey &&
        prometheus_newest_read(bytes_span(&query->answer), counters->host_label, &query->newest,
                               &query->error) == ERROR_OK) {
        query->times = (struct prometheus_times){
            .end_ms = find_survey_end_ms(query), .window_ms = window_ms, .is_survey = true};
        ask(self, query, counters, &query->times);
    }
    if (query->is_under_way)
        return PROMETHEUS_ASKED;
    query->until_ms = 0;
    if (query->error.code == ERROR_UNAVAILABLE &&
        bytes_span(&query->answer).bytes == 0) /* else it was partial */
        return PROMETHEUS_UNREACHABLE;
    const struct span answer = bytes_span(&query->answer);
    struct renaming renaming = {view, find_ambiguous(view, answer, counters->host_label, &query->error),
                                visit, context};
    if (query->error.code == ERROR_OK)
        (void)!prometheus_query_read(answer, counters->host_label, visit_as_host, &renaming, &query->error);
    json_decref(renaming.ambiguous);
    return PROMETHEUS_ANSWERED;
}

/* --- a dry run --- */

struct trial {
    struct view *view;
    json_t *ambiguous;
    json_t *names[2]; /* labels that are no host's, and hosts */
    json_int_t counts[2];
    struct monitor_counts sum;
};

static void name_host(void *context, const struct prometheus_host *found)
{
    struct trial *self = context;
    char host[NAME_BYTES_MAX + 1];
    const bool is_known = find_host(self->view, found->name, host);
    if (!found->is_fresh || (is_known && json_object_get(self->ambiguous, host) != NULL))
        return;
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
    trial.ambiguous = find_ambiguous(trial.view, answer, body_text(operation, "host_label"), error);
    if (error->code == ERROR_OK)
        (void)!prometheus_query_read(answer, body_text(operation, "host_label"), name_host, &trial, error);
    if (json_object_size(trial.ambiguous) > 0)
        (void)error_set(error, ERROR_INVALID, "%s",
                        json_string_value(json_object_iter_value(json_object_iter(trial.ambiguous))));
    json_decref(trial.ambiguous);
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
                   &(struct prometheus_times){.window_ms = PROMETHEUS_FRESH_MS}, request, &error) == ERROR_OK)
        operation_hold(operation);
    else
        answer_trial(operation, (struct span){0}, &error);
}

/* --- life --- */

struct prometheus *prometheus_open(struct service *service)
{
    struct prometheus *self = memory_zero(1, sizeof *self);
    self->service = service;
    self->counted = json_object();
    self->outside = service->config->prometheus_url != NULL ? outside_open(service->loop) : NULL;
    return self;
}

void prometheus_close(struct prometheus *self)
{
    if (self->outside != NULL)
        outside_close(self->outside);
    for (uint32_t i = 0; i < QUERIES_MAX; i++)
        query_done(&self->queries[i]);
    query_done(&self->survey);
    json_decref(self->counted);
    free(self);
}
