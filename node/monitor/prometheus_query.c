#include "node/monitor/prometheus_query.h"

#include <ctype.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/archive/selector.h"
#include "base/check.h"

/* Fuzzed by: prometheus */

#define PART        "autonomy_part" /* the label that tells the parts of the query apart */
#define TIME        "time_of_"      /* begins the name of a part whose values are milliseconds */
#define TIME_MS_MAX 1e15
#define BEFORE_MS   3600000u
#define HINT        "PromQL info"     /* some versions list hints about a metric's name among the warnings */
#define QUERY_ARENA_BYTES (64u << 20) /* each selector may name 1,500 hosts */

/* --- the query --- */

/* @param names  alternatives of a regular expression. A dot in one of them may match further hosts, which does no harm */
static const char *narrow_to_names(const char *series, const char *label, const char *names,
                                   struct arena *arena)
{
    const int name_length = (int)strcspn(series, "{");
    return arena_printf(arena, "%.*s{%s=~\"(%s)([.:].*)?\",%s", name_length, series, label, names,
                        series[name_length] != '\0' ? series + name_length + 1 : "}");
}

/* @return NULL: there is no selector, or no host */
static const char *narrow(const char *series, const char *label, json_t *hosts, struct arena *arena)
{
    const char *host;
    json_t *unused;
    if (series == NULL || json_object_size(hosts) == 0)
        return hosts == NULL ? series : NULL;
    SCOPED_BYTES(names, 0);
    json_object_foreach(hosts, host, unused) bytes_printf(&names, "%s|", host);
    names.data[names.length - 1] = '\0';
    series = narrow_to_names(series, label, (const char *)names.data, arena);
    return series;
}

/* A series that has fallen or is new counts from 0. One that has only missed a scrape doesn't. */
static const char *say_increase(const char *series, struct prometheus_times times, struct arena *arena)
{
    const char *before =
        arena_printf(arena, "last_over_time(%s[5m] offset %" PRIu64 "ms)", series, times.window_ms);
    return arena_printf(arena, "((%s - %s >= 0) or %s) and timestamp(%s) > time() - %u", series, before,
                        series, series, PROMETHEUS_FRESH_MS / 1000);
}

/* No series of errors means no errors only if the metric exists, with each label of the selector that isn't optional.
 * A metric that counts only errors may exist only on other hosts. */
static const char *say_known(const struct plan_prometheus *counters, json_t *hosts, struct arena *arena)
{
    const char *errors = counters->errors, *label = counters->host_label;
    struct selector selector;
    struct error error = {0};
    if (selector_init(&selector, errors, &error) != ERROR_OK)
        return errors;
    if (strcmp(selector.name, arena_text(arena, counters->requests, strcspn(counters->requests, " {"))) != 0)
        hosts = NULL;
    const char *text = arena_printf(arena, "count(%s)", narrow(selector.name, label, hosts, arena));
    for (size_t i = 0; i < selector.matcher_count; i++) {
        const char *labelled = arena_printf(arena, "%s{%s!=\"\"}", selector.name, selector.matchers[i].label);
        if (!matcher_label_is_optional(&selector.matchers[i]))
            text = arena_printf(arena, "%s and count(%s)", text, narrow(labelled, label, hosts, arena));
    }
    selector_done(&selector);
    return text;
}

static bool is_time(const char *part)
{
    return strncmp(part, TIME, strlen(TIME)) == 0;
}

/* @param parts  each a name and an expression, or NULL to leave it out */
static void write_parts(const char *const parts[][2], size_t count, const char *host_label,
                        struct arena *arena, struct bytes *out)
{
    bytes_append_text(out, "query=");
    for (size_t i = 0; i < count; i++) {
        if (parts[i][1] == NULL)
            continue;
        const char *text = arena_printf(
            arena, "%slabel_replace(%s by (%s) (%s), \"" PART "\", \"%s\", \"\", \"\")", i > 0 ? " or " : "",
            is_time(parts[i][0]) ? "1000 * max" : "sum", host_label, parts[i][1], parts[i][0]);
        for (; *text != '\0'; text++)
            bytes_printf(out, isalnum((unsigned char)*text) ? "%c" : "%%%02X", (unsigned char)*text);
    }
}

/* Comparing each host costs less than comparing each series. */
static const char *say_newest(const char *series, const char *label, struct arena *arena)
{
    return arena_printf(arena, "max by (%s) (timestamp(%s)) > time() - %u", label, series,
                        PROMETHEUS_FRESH_MS / 1000);
}

void prometheus_newest_write(const struct plan_prometheus *counters, json_t *hosts, struct bytes *out)
{
    const char *label = counters->host_label;
    SCOPED_ARENA(arena, QUERY_ARENA_BYTES);
    const char *const parts[][2] = {
        {TIME "errors",
         arena_printf(&arena, "timestamp(%s)", narrow(counters->errors, label, hosts, &arena))},
        {TIME "requests", say_newest(narrow(counters->requests, label, hosts, &arena), label, &arena)},
        {TIME "query", "vector(time())"}};
    write_parts(parts, sizeof parts / sizeof parts[0], label, &arena, out);
}

/* The selector of errors, with 4xx in place of its status. NULL: it has none */
static const char *say_refusals(const char *errors, struct arena *arena)
{
    struct selector selector;
    struct error error = {0};
    if (selector_init(&selector, errors, &error) != ERROR_OK)
        return NULL;
    const struct matcher *status = selector_find_status(&selector);
    const char *text =
        status != NULL ? arena_printf(arena, "%s{%s=~\"4..\"", selector.name, status->label) : NULL;
    for (const struct matcher *other = selector.matchers;
         text != NULL && other < selector.matchers + selector.matcher_count; other++) {
        static const char *const operators[2][2] = {{"=", "!="}, {"=~", "!~"}};
        if (other == status)
            continue;
        json_t *value = json_string(other->value);
        char *quoted = json_dumps(value, JSON_ENCODE_ANY); /* PromQL reads these escapes too */
        text = quoted == NULL ? NULL
                              : arena_printf(arena, "%s,%s%s%s", text, other->label,
                                             operators[other->regexp != NULL][other->negated], quoted);
        free(quoted);
        json_decref(value);
    }
    selector_done(&selector);
    return text != NULL ? arena_printf(arena, "%s}", text) : NULL;
}

static const char *say_before(const char *series, uint64_t ms, struct prometheus_times times,
                              struct arena *arena)
{
    return times.is_survey || series == NULL
               ? NULL
               : arena_printf(arena, "increase(%s[%" PRIu64 "ms] offset %" PRIu64 "ms)", series, ms,
                              times.plan_age_ms + 1);
}

static const char *say_recent(const char *series, struct prometheus_times times, struct arena *arena)
{
    return times.is_survey
               ? say_increase(series, (struct prometheus_times){.window_ms = times.window_ms / 2}, arena)
               : say_before(series, PROMETHEUS_RECENT_MS, times, arena);
}

static const char *say_fewest(const char *requests, const char *label, struct prometheus_times times,
                              struct arena *arena)
{
    return arena_printf(arena,
                        "1 + 60 * min_over_time(sum by (%s) (irate(%s[5m]))[%ums:15s] offset %" PRIu64 "ms)",
                        label, requests, PROMETHEUS_RECENT_MS, times.plan_age_ms + 1);
}

static const char *say_falls(const struct plan_prometheus *counters, struct prometheus_times times,
                             struct arena *arena)
{
    return arena_printf(arena, "max by (%s) (resets(%s[%" PRIu64 "ms]))", counters->host_label,
                        narrow_to_names(counters->requests, counters->host_label, times.canary, arena),
                        times.canary_ms < PROMETHEUS_RECENT_MS ? times.canary_ms : PROMETHEUS_RECENT_MS);
}

struct selectors {
    const char *errors, *requests, *refusals; /* NULL: not asked for */
};

static struct selectors select_hosts(const struct plan_prometheus *counters, bool has_signs, json_t *hosts,
                                     struct arena *arena)
{
    const char *label = counters->host_label;
    return (struct selectors){
        narrow(counters->errors, label, hosts, arena), narrow(counters->requests, label, hosts, arena),
        narrow(has_signs ? say_refusals(counters->errors, arena) : NULL, label, hosts, arena)};
}

void prometheus_query_write(const struct plan_prometheus *counters, struct prometheus_times times,
                            struct bytes *out)
{
    SCOPED_ARENA(arena, QUERY_ARENA_BYTES);
    CHECK(times.hosts == NULL || json_object_size(times.hosts) > 0, "a query about no host");
    const struct selectors now = select_hosts(counters, times.has_signs, times.hosts, &arena),
                           past = times.is_survey
                                      ? now
                                      : select_hosts(counters, times.has_signs, times.baseline_hosts, &arena);
    const char *const parts[][2] = {
        {"errors", say_increase(now.errors, times, &arena)},
        {"requests", say_increase(now.requests, times, &arena)},
        {TIME "start",
         arena_printf(&arena, "timestamp(%s offset %" PRIu64 "ms)", now.requests, times.window_ms)},
        {"errors_before", say_before(past.errors, BEFORE_MS, times, &arena)},
        {"requests_before", say_before(past.requests, BEFORE_MS, times, &arena)},
        {"errors_recent", say_recent(past.errors, times, &arena)},
        {"requests_recent", say_recent(past.requests, times, &arena)},
        {"refused", now.refusals != NULL ? say_increase(now.refusals, times, &arena) : NULL},
        {"refused_recent", past.refusals != NULL ? say_recent(past.refusals, times, &arena) : NULL},
        {"fewest", times.has_signs && past.requests != NULL
                       ? say_fewest(past.requests, counters->host_label, times, &arena)
                       : NULL},
        {TIME "end", times.has_signs ? say_newest(now.requests, counters->host_label, &arena) : NULL},
        {"falls", times.canary != NULL ? say_falls(counters, times, &arena) : NULL},
        {"series", arena_printf(&arena, "count(%s)", now.requests)},
        {"known", say_known(counters, times.hosts, &arena)}};
    write_parts(parts, sizeof parts / sizeof parts[0], counters->host_label, &arena, out);
    if (times.end_ms != 0)
        bytes_printf(out, "&time=%" PRIu64 ".%03" PRIu64, times.end_ms / 1000, times.end_ms % 1000);
}

/* --- the answer --- */

/* @param parts  gets {PART: {HOST: count}} */
static enum error_code sort_series(const json_t *series, const char *host_label, json_t *parts,
                                   struct error *error)
{
    const json_t *labels = json_object_get(series, "metric");
    const char *part = json_string_value(json_object_get(labels, PART)),
               *host = json_string_value(json_object_get(labels, host_label));
    const char *text = json_string_value(json_array_get(json_object_get(series, "value"), 1));
    char *end = NULL;
    const double count = text != NULL ? strtod(text, &end) : -1;
    if (part == NULL || end == text ||
        !(count >= 0 && count < (is_time(part) ? TIME_MS_MAX : (double)MONITOR_COUNT_MAX)))
        return error_set(error, ERROR_INVALID, "its answer has a value that is no count");
    const char *counter = is_time(part) ? part + strlen(TIME) : part;
    if (host == NULL && (strcmp(counter, "errors") == 0 || strcmp(counter, "requests") == 0))
        return error_set(error, ERROR_INVALID, "a series of %s lacks the label %s", counter, host_label);
    if (json_object_get(parts, part) == NULL)
        json_object_set_new(parts, part, json_object());
    json_object_set_new(json_object_get(parts, part), host != NULL ? host : "",
                        json_integer((json_int_t)(2 * count + 1) / 2));
    return ERROR_OK;
}

/* A store that didn't answer may be the one that has the errors. `isPartial` is how VictoriaMetrics says so. */
static enum error_code check_complete(const json_t *answer, struct error *error)
{
    const json_t *warnings = json_object_get(answer, "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const char *warning = json_string_value(json_array_get(warnings, i));
        if (warning != NULL && strncmp(warning, HINT, strlen(HINT)) != 0)
            return error_set(error, ERROR_UNAVAILABLE, "its answer is partial: %s", warning);
    }
    return json_is_true(json_object_get(answer, "isPartial"))
               ? error_set(error, ERROR_UNAVAILABLE, "its answer is partial")
               : ERROR_OK;
}

/* @param requests  the part that has the fresh counters of requests */
static enum error_code sort_answer(const json_t *answer, const char *host_label, const char *requests,
                                   json_t *parts, struct error *error)
{
    const json_t *result = json_object_get(json_object_get(answer, "data"), "result");
    const char *failure = json_string_value(json_object_get(answer, "error"));
    if (failure != NULL || !json_is_array(result))
        return error_set(error, ERROR_INVALID, "%s",
                         failure != NULL ? failure : "its answer isn't that of a query");
    if (check_complete(answer, error) != ERROR_OK)
        return error->code;
    for (size_t i = 0; i < json_array_size(result); i++)
        if (sort_series(json_array_get(result, i), host_label, parts, error) != ERROR_OK)
            return error->code;
    if (json_object_get(parts, requests) == NULL)
        return error_set(error, ERROR_NOT_FOUND, "it has no fresh series for `requests`");
    return ERROR_OK;
}

static uint64_t find_value(const json_t *parts, const char *part, const char *host)
{
    return (uint64_t)json_integer_value(json_object_get(json_object_get(parts, part), host));
}

enum error_code prometheus_newest_read(struct span answer, const char *host_label,
                                       struct prometheus_newest *out, struct error *error)
{
    json_t *json = json_loadb(answer.data, answer.bytes, 0, NULL), *parts = json_object(), *newest;
    const enum error_code code = sort_answer(json, host_label, TIME "requests", parts, error);
    json_t *hosts = json_object_get(parts, TIME "requests");
    const uint64_t now_ms = find_value(parts, TIME "query", "");
    const char *host;
    json_object_foreach(hosts, host, newest)
    {
        const json_int_t errors_ms = (json_int_t)find_value(parts, TIME "errors", host);
        /* A series that has ended looks late too, but only until Prometheus stops returning it. */
        if (errors_ms != 0 && (uint64_t)errors_ms + PROMETHEUS_FRESH_MS <= now_ms)
            json_integer_set(newest, PROMETHEUS_ERRORS_LATE);
        else if (errors_ms != 0 && errors_ms < json_integer_value(newest)) /* errors may arrive later still */
            json_integer_set(newest, errors_ms);
    }
    if (code == ERROR_OK)
        *out = (struct prometheus_newest){json_incref(hosts), now_ms};
    json_decref(parts);
    json_decref(json);
    return code;
}

static struct monitor_counts find_counts(const json_t *parts, const char *errors, const char *requests,
                                         const char *host)
{
    const uint64_t failed = find_value(parts, errors, host), all = find_value(parts, requests, host);
    return (struct monitor_counts){failed, all > failed ? all : failed};
}

static void join_baselines(json_t *parts, json_t *baselines)
{
    static const char *const names[] = {"errors_before",   "requests_before", "errors_recent",
                                        "requests_recent", "refused_recent",  "fewest"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (json_object_get(baselines, names[i]) == NULL)
            json_object_set_new(baselines, names[i], json_object());
        json_object_update(json_object_get(baselines, names[i]), json_object_get(parts, names[i]));
    }
    json_object_update(parts, baselines);
}

enum error_code prometheus_query_read(struct span answer, const char *host_label, json_t *baselines,
                                      prometheus_host_fn *visit, void *context, struct error *error)
{
    json_t *json = json_loadb(answer.data, answer.bytes, 0, NULL), *parts = json_object(), *unused;
    enum error_code code = sort_answer(json, host_label, "requests", parts, error);
    if (code == ERROR_OK && json_object_get(parts, "known") == NULL)
        code =
            error_set(error, ERROR_NOT_FOUND, "it doesn't know the metric of `errors`, or one of its labels");
    if (code == ERROR_OK && baselines != NULL)
        join_baselines(parts, baselines);
    json_t *fresh = json_object_get(parts, "requests"), *hosts = code == ERROR_OK ? json_copy(fresh) : NULL;
    const char *host;
    json_object_update_missing(hosts, json_object_get(parts, "requests_before"));
    json_object_foreach(hosts, host, unused)
    {
        visit(context, &(struct prometheus_host){
                           .name = host,
                           .now = find_counts(parts, "errors", "requests", host),
                           .before = find_counts(parts, "errors_before", "requests_before", host),
                           .recent = find_counts(parts, "errors_recent", "requests_recent", host),
                           .refused = find_value(parts, "refused", host),
                           .refused_recent = find_value(parts, "refused_recent", host),
                           .fewest = find_value(parts, "fewest", host),
                           .falls = find_value(parts, "falls", host),
                           .series = usage_scale(find_value(parts, "series", ""), 1, json_object_size(fresh)),
                           .to_ms = find_value(parts, TIME "end", host),
                           .is_fresh = json_object_get(fresh, host) != NULL,
                           .from_ms = find_value(parts, TIME "start", host)});
    }
    json_decref(hosts);
    json_decref(parts);
    json_decref(json);
    return code;
}
