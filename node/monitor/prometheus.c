#include "node/monitor/prometheus.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "fsm/fleet/host.h"
#include "node/client/outside.h"
#include "node/monitor/prometheus_memory.h"
#include "node/requests/internal.h"
#include "node/requests/operation.h"

#define QUERIES_MAX   16u
#define ANSWER_BYTES  (2816u * 1024u) /* some 2,000 hosts */
#define QUERY_MS      10000u
#define TRY_MS        4500u /* for both queries, within the deadline of a request */
#define FALLS_MAX     3u    /* of a counter, in five minutes of one version */
#define KEEPS_FALLING "the canary's counters keep falling, as if each process counted alone; export their sum"
#define NAMED_MAX     10u
#define HOUR_MS       3600000u
#define BUSY_HOUR     120u /* requests before the plan, after which the new version must get one */
#define BUSY_WINDOW   20u  /* requests that the same hour predicts for a window, which then must have one */
#define ERRORS_LATE   "the samples of `errors` are over two minutes old for some hosts"

struct query {
    char plan_id[NAME_BYTES_MAX + 1];
    uint64_t until_ms; /* the place is free from then on */
    bool is_under_way;
    struct bytes answer;
    struct error error;
    uint64_t began_ms; /* by the wall clock */
    struct prometheus_newest newest;
    struct prometheus_times times;
    json_t *chosen,
        *lacking; /* the hosts that matter, and those of them without a baseline; `times` borrows them */
};

struct prometheus {
    struct service *service;
    struct outside *outside; /* NULL: none is configured */
    struct query queries[QUERIES_MAX];
    struct query survey;
    struct prometheus_memory *memories;
};

/* @param times  without a window: asks for the newest samples */
static enum error_code send_query(const struct prometheus *self, const struct plan_prometheus *counters,
                                  const struct prometheus_times *times, struct outside_request request,
                                  struct error *error)
{
    const struct config *config = self->service->config;
    char url[2048], tenant[2048];
    if (self->outside == NULL)
        return error_set(error, ERROR_INVALID, "the leader %s has no prometheus.url in its settings",
                         config->name);
    const size_t length = strlen(config->prometheus_url);
    (void)text_print(url, sizeof url, "%.*s/api/v1/query",
                     (int)length - (config->prometheus_url[length - 1] == '/'), config->prometheus_url);
    SCOPED_BYTES(body, 0);
    if (times->window_ms == 0)
        prometheus_newest_write(counters, times->hosts, &body);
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
                              json_t *baselines, struct error *error)
{
    struct names names = {view, json_object(), json_object()};
    if (error->code == ERROR_OK)
        (void)!prometheus_query_read(answer, host_label, baselines, note_name, &names, error);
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
    struct prometheus_memory *memory;
    json_t *ambiguous;
    json_t *late;       /* {host whose errors are stale: true} */
    json_t *measured;   /* {fresh host on the new version: whether its window began after its switch} */
    const char *why;    /* a host is unmeasured */
    bool keeps_falling; /* a counter of the canary */
    bool is_late;       /* a host on the new version is in `late` */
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
    self->memory->series = found->series;
    if (found->falls >= FALLS_MAX) {
        self->keeps_falling = true;
        json_object_set_new(self->measured, host, json_false());
        return;
    }
    const bool is_after_switch = found->from_ms >= to_sample_time(self->query, since_ms);
    if (is_after_switch && is_canary(self->task, host))
        add_canary(self, found);
    if (since_ms == 0 && is_canary(self->task, host)) {
        json_object_set_new(self->measured, host, json_true());
        return;
    }
    if (since_ms == 0 &&
        found->from_ms == 0) /* after a long gap, its counts would be those of its whole life */
        return;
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
    if (self->query->times.hosts != NULL && json_object_get(self->query->times.hosts, host) == NULL)
        return true;
    const json_t *measured = json_object_get(self->measured, host),
                 *ambiguous = json_object_get(self->ambiguous, host);
    if (!json_is_true(measured) && self->out->unmeasured++ == 0)
        self->why = ambiguous != NULL     ? json_string_value(ambiguous)
                    : self->keeps_falling ? KEEPS_FALLING
                    : measured != NULL    ? "it has too few samples from after the switch"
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
    summing->ambiguous = find_ambiguous(summing->view, bytes_span(&query->answer), host_label,
                                        summing->memory->baselines, &query->error);
    if (query->error.code == ERROR_OK)
        (void)!prometheus_query_read(bytes_span(&query->answer), host_label, summing->memory->baselines,
                                     add_host, summing, &query->error);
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

static bool has_too_many_hosts(const struct prometheus_memory *memory)
{
    return json_object_size(memory->labels) > prometheus_count_affordable(memory->series);
}

/* Listing a large fleet costs more than the rest of a check. So the list is kept until half of a sample of it has gone. */
static enum error_code read_newest(struct prometheus_memory *memory, struct query *query,
                                   const char *host_label)
{
    const enum error_code code =
        prometheus_newest_read(bytes_span(&query->answer), host_label, &query->newest, &query->error);
    const bool is_whole = query->times.hosts == NULL;
    if (is_whole || json_object_size(query->newest.by_label) < json_object_size(query->times.hosts) / 2) {
        json_decref(memory->labels);
        memory->labels = is_whole ? json_incref(query->newest.by_label) : NULL;
    }
    return code;
}

/* A plan's first window at this leader, or after a long pause, is one interval long. */
static enum error_code choose_window(uint64_t counted_ms, struct query *query, struct view *view,
                                     const struct monitor_task *task)
{
    const uint64_t end_ms = find_end_ms(query, view, task), interval_ms = task->settings.interval_ms;
    const uint64_t plan_ms = to_sample_time(query, task->plan_began_ms);
    if (end_ms <= counted_ms)
        return error_set(&query->error, ERROR_NOT_FOUND, "it has no %s for some hosts",
                         end_ms == 0 ? "fresh series" : "new sample");
    const bool continues = end_ms - counted_ms <= 2 * (interval_ms + PROMETHEUS_FRESH_MS);
    query->times = (struct prometheus_times){.end_ms = end_ms,
                                             .hosts = query->times.hosts,
                                             .has_signs = task->canary != NULL,
                                             .window_ms = continues ? end_ms - counted_ms : interval_ms,
                                             .plan_age_ms = end_ms > plan_ms ? end_ms - plan_ms : 0};
    return ERROR_OK;
}

/* --- the hosts of a check --- */

static bool add_to_set(void *hosts, const char *host)
{
    json_object_set_new(hosts, host, json_true());
    return json_object_size(hosts) < MONITOR_GUARDED_HOSTS_MAX;
}

static json_t *find_old_hosts(json_t *labels, const struct query *query, struct view *view)
{
    char host[NAME_BYTES_MAX + 1];
    const char *label;
    json_t *hosts = json_object(), *unused;
    json_object_foreach(labels, label, unused)
    {
        if (find_host(view, label, host) && view_monitor_has_host(view, query->plan_id, host) &&
            view_monitor_host_since(view, query->plan_id, host) == 0)
            json_object_set_new(hosts, host, json_true());
    }
    return hosts;
}

/* Names make a query long, so it has them only if the selectors match too many hosts. Two thirds are then updated ones. */
static void choose_hosts(const struct prometheus_memory *memory, struct query *query, struct view *view,
                         const struct monitor_task *task)
{
    const size_t affordable = prometheus_count_affordable(memory->series);
    const bool are_too_many = has_too_many_hosts(memory);
    json_t *old = find_old_hosts(memory->labels, query, view);
    query->chosen = json_object();
    view_monitor_hosts(view, task, add_to_set, query->chosen);
    if (are_too_many) {
        prometheus_keep_sample(query->chosen, 2 * affordable / 3);
        prometheus_keep_sample(old, affordable / 3);
    }
    json_object_update(query->chosen, old);
    json_decref(old);
    if (task->canary != NULL)
        json_object_set_new(query->chosen, task->canary, json_true());
    if (are_too_many && json_object_size(query->chosen) > 0)
        query->times.hosts = query->chosen;
}

static void choose_baselines(struct prometheus_memory *memory, struct query *query,
                             const struct monitor_task *task)
{
    const char *host;
    json_t *unused;
    if (memory->plan_began_ms != task->plan_began_ms || (query->times.has_signs && !memory->has_signs))
        prometheus_memory_forget_baselines(memory);
    memory->plan_began_ms = task->plan_began_ms;
    memory->has_signs = query->times.has_signs;
    query->lacking = json_copy(query->chosen);
    json_object_foreach(memory->fetched, host, unused) json_object_del(query->lacking, host);
    if (query->times.hosts != NULL || json_object_size(query->lacking) == 0)
        query->times.baseline_hosts = query->lacking;
}

static struct prometheus_times add_canary_time(const struct query *query, struct view *view,
                                               const struct monitor_task *task)
{
    struct prometheus_times times = query->times;
    const uint64_t since_ms =
        task->canary != NULL ? view_monitor_host_since(view, task->plan_id, task->canary) : 0;
    const uint64_t switch_ms = to_sample_time(query, store_wall_ms(reader_meta(view_reader(view)), since_ms));
    if (since_ms != 0 && times.end_ms > switch_ms) {
        times.canary = task->canary;
        times.canary_ms = times.end_ms - switch_ms;
    }
    return times;
}

/* While samples from before the plan are still arriving, its baseline isn't final. */
static void remember_answer(struct prometheus_memory *memory, const struct query *query)
{
    memory->counted_ms = query->times.end_ms;
    if (query->times.plan_age_ms > 0)
        json_object_update(memory->fetched, query->lacking);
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
    json_decref(query->chosen);
    json_decref(query->lacking);
}

static void reset_query(const struct prometheus *self, struct query *query, const char *plan_id)
{
    query_done(query);
    *query = (struct query){.began_ms = service_wall_ms(self->service)};
    bytes_init(&query->answer, 0);
    (void)text_print(query->plan_id, sizeof query->plan_id, "%s", plan_id);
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
    struct prometheus_memory *memory = prometheus_memory_find(&self->memories, task->plan_id, now_ms);
    if (own == NULL && unused != NULL) {
        reset_query(self, unused, task->plan_id);
        if (has_too_many_hosts(memory))
            choose_hosts(memory, unused, view, task);
        ask(self, unused, &task->prometheus, &unused->times);
    }
    if (own == NULL || own->is_under_way)
        return false;
    if (own->error.code == ERROR_OK && own->times.end_ms == 0 &&
        read_newest(memory, own, task->prometheus.host_label) == ERROR_OK &&
        choose_window(memory->counted_ms, own, view, task) == ERROR_OK) {
        if (own->chosen == NULL)
            choose_hosts(memory, own, view, task);
        choose_baselines(memory, own, task);
        const struct prometheus_times times = add_canary_time(own, view, task);
        ask(self, own, &task->prometheus, &times);
        return false;
    }
    sum_answer(own, &(struct summing){.view = view, .task = task, .query = own, .memory = memory, .out = out},
               arena);
    if (own->error.code == ERROR_OK)
        remember_answer(memory, own);
    own->until_ms = 0;
    return out->hosts > 0;
}

/* --- after a plan's end --- */

struct renaming {
    struct view *view;
    json_t *ambiguous;
    prometheus_host_fn *visit;
    void *context;
    struct prometheus_memory *memory;
};

static void visit_as_host(void *context, const struct prometheus_host *found)
{
    const struct renaming *self = context;
    char host[NAME_BYTES_MAX + 1];
    struct prometheus_host renamed = *found;
    renamed.name = host;
    self->memory->series = found->series;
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

static void narrow_survey(const struct prometheus_memory *memory, struct query *query, json_t *hosts)
{
    if (query->chosen == NULL && has_too_many_hosts(memory))
        query->times.hosts = query->chosen = json_copy(hosts);
}

enum prometheus_progress prometheus_survey(struct prometheus *self, struct view *view,
                                           const struct plan *plan, uint64_t window_ms, json_t *hosts,
                                           prometheus_host_fn *visit, void *context)
{
    const struct plan_prometheus *counters = &plan->guard.spec.prometheus;
    struct query *query = &self->survey;
    struct prometheus_memory *memory =
        prometheus_memory_find(&self->memories, plan->plan_id, service_now_ms(self->service));
    const size_t affordable = prometheus_count_affordable(memory->series);
    prometheus_memory_forget_baselines(memory);
    prometheus_keep_sample(hosts, affordable);
    if (!query->is_under_way &&
        (query->until_ms <= service_now_ms(self->service) || strcmp(query->plan_id, plan->plan_id) != 0)) {
        reset_query(self, query, plan->plan_id);
        narrow_survey(memory, query, hosts);
        ask(self, query, counters, &query->times);
    }
    if (!query->is_under_way && query->error.code == ERROR_OK && !query->times.is_survey &&
        read_newest(memory, query, counters->host_label) == ERROR_OK) {
        query->times = (struct prometheus_times){.end_ms = find_survey_end_ms(query),
                                                 .window_ms = window_ms,
                                                 .is_survey = true,
                                                 .hosts = query->chosen};
        narrow_survey(memory, query, hosts);
        ask(self, query, counters, &query->times);
    }
    if (query->is_under_way)
        return PROMETHEUS_ASKED;
    query->until_ms = 0;
    if (query->error.code == ERROR_UNAVAILABLE &&
        bytes_span(&query->answer).bytes == 0) /* else it was partial */
        return PROMETHEUS_UNREACHABLE;
    const struct span answer = bytes_span(&query->answer);
    struct renaming renaming = {view, find_ambiguous(view, answer, counters->host_label, NULL, &query->error),
                                visit, context, memory};
    if (query->error.code == ERROR_OK)
        (void)!prometheus_query_read(answer, counters->host_label, NULL, visit_as_host, &renaming,
                                     &query->error);
    json_decref(renaming.ambiguous);
    return PROMETHEUS_ANSWERED;
}

/* --- a dry run --- */

struct trial {
    struct operation *operation;
    uint64_t until_ms;
    struct prometheus_newest newest;
    /* While it is answered: */
    struct view *view;
    json_t *ambiguous;
    json_t *names[2]; /* labels that are no host's, and hosts */
    json_int_t counts[2];
    struct monitor_counts sum;
};

static struct plan_prometheus read_counters(const struct operation *operation)
{
    return (struct plan_prometheus){json_string_value(json_object_get(operation->body, "errors")),
                                    json_string_value(json_object_get(operation->body, "requests")),
                                    json_string_value(json_object_get(operation->body, "host_label"))};
}

static void name_hosts(struct trial *self)
{
    char host[NAME_BYTES_MAX + 1];
    const char *label;
    json_t *unused;
    json_object_foreach(self->newest.by_label, label, unused)
    {
        const bool is_known = find_host(self->view, label, host);
        if ((!is_known || json_object_get(self->ambiguous, host) == NULL) &&
            self->counts[is_known]++ < NAMED_MAX)
            json_array_append_new(self->names[is_known], json_string(is_known ? host : label));
    }
}

static void add_last_hour(void *context, const struct prometheus_host *found)
{
    struct trial *self = context;
    char host[NAME_BYTES_MAX + 1];
    if (found->is_fresh && find_host(self->view, found->name, host) &&
        json_object_get(self->ambiguous, host) == NULL)
        monitor_counts_add(&self->sum, found->before);
}

/* @param answer  to the second query; empty if that wasn't needed */
static void answer_trial(struct trial *self, struct span answer, struct error *error)
{
    struct state *state = self->operation->service->state;
    const char *host_label = read_counters(self->operation).host_label;
    self->view = state_view(state);
    self->names[false] = json_array();
    self->names[true] = json_array();
    if (answer.bytes > 0)
        self->ambiguous = find_ambiguous(self->view, answer, host_label, NULL, error);
    if (answer.bytes > 0 && error->code == ERROR_OK)
        (void)!prometheus_query_read(answer, host_label, NULL, add_last_hour, self, error);
    if (error->code == ERROR_OK)
        name_hosts(self);
    if (json_object_size(self->ambiguous) > 0)
        (void)error_set(error, ERROR_INVALID, "%s",
                        json_string_value(json_object_iter_value(json_object_iter(self->ambiguous))));
    json_decref(self->ambiguous);
    state_view_close(state, self->view);
    utf8_mend(error->message);
    operation_answer(self->operation, 200,
                     json_pack("{s:I, s:o, s:I, s:o, s:I, s:I, s:s?}", "host_count", self->counts[true],
                               "hosts", self->names[true], "unknown_count", self->counts[false], "unknown",
                               self->names[false], "requests", (json_int_t)self->sum.requests, "errors",
                               (json_int_t)self->sum.errors, "failure",
                               error->code != ERROR_OK ? error->message : NULL));
}

static void end_trial(struct trial *self, struct span answer, struct error *error)
{
    if (!self->operation->waiter.ended)
        answer_trial(self, answer, error);
    operation_drop(self->operation);
    json_decref(self->newest.by_label);
    free(self);
}

static void on_last_hour(void *context, const struct outside_answer *answer)
{
    struct error error = {0};
    (void)check_answer(answer, &error);
    end_trial(context, answer->body, &error);
}

/* @return a new set of the hosts that the answer will name; NULL: all can be read */
static json_t *choose_trial_hosts(const struct trial *self)
{
    char host[NAME_BYTES_MAX + 1];
    const char *label;
    if (json_object_size(self->newest.by_label) <= prometheus_count_affordable(0))
        return NULL;
    struct state *state = self->operation->service->state;
    struct view *view = state_view(state);
    json_t *hosts = json_object(), *unused;
    json_object_foreach(self->newest.by_label, label, unused)
    {
        if (json_object_size(hosts) < NAMED_MAX && find_host(view, label, host))
            json_object_set_new(hosts, host, json_true());
    }
    state_view_close(state, view);
    return hosts;
}

static bool ask_last_hour(struct trial *self, struct span first_answer, struct error *error)
{
    const struct plan_prometheus counters = read_counters(self->operation);
    const uint64_t now_ms = service_now_ms(self->operation->service);
    if (prometheus_newest_read(first_answer, counters.host_label, &self->newest, error) != ERROR_OK)
        return false;
    json_t *hosts = choose_trial_hosts(self);
    const struct prometheus_times times = {
        .window_ms = PROMETHEUS_FRESH_MS, .hosts = hosts, .baseline_hosts = hosts};
    const struct outside_request request = {.timeout_ms =
                                                self->until_ms > now_ms ? self->until_ms - now_ms : 1,
                                            .done = on_last_hour,
                                            .context = self};
    const bool is_sent =
        (hosts == NULL || json_object_size(hosts) > 0) &&
        send_query(operation_room(self->operation), &counters, &times, request, error) == ERROR_OK;
    json_decref(hosts);
    return is_sent;
}

static void on_newest(void *context, const struct outside_answer *answer)
{
    struct trial *self = context;
    struct error error = {0};
    if (self->operation->waiter.ended || check_answer(answer, &error) != ERROR_OK ||
        !ask_last_hour(self, answer->body, &error))
        end_trial(self, (struct span){0}, &error);
}

void prometheus_try_run(struct operation *operation)
{
    const struct plan_prometheus counters = read_counters(operation);
    struct trial *trial = memory_new(sizeof *trial);
    const struct outside_request request = {.timeout_ms = TRY_MS, .done = on_newest, .context = trial};
    struct error error = {0};
    *trial = (struct trial){.operation = operation, .until_ms = service_now_ms(operation->service) + TRY_MS};
    operation_hold(operation);
    if (plan_prometheus_check(&counters, &error) != ERROR_OK ||
        send_query(operation_room(operation), &counters, &(struct prometheus_times){0}, request, &error) !=
            ERROR_OK)
        end_trial(trial, (struct span){0}, &error);
}

/* --- life --- */

struct prometheus *prometheus_open(struct service *service)
{
    struct prometheus *self = memory_zero(1, sizeof *self);
    self->service = service;
    self->outside =
        service->config->prometheus_url != NULL
            ? outside_open(service->loop, service->config->outside_proxy, service->config->outside_no_proxy)
            : NULL;
    return self;
}

void prometheus_close(struct prometheus *self)
{
    if (self->outside != NULL)
        outside_close(self->outside);
    for (uint32_t i = 0; i < QUERIES_MAX; i++)
        query_done(&self->queries[i]);
    query_done(&self->survey);
    prometheus_memory_free(self->memories);
    free(self);
}
