#include "node/monitor/prometheus_query.h"

#include <ctype.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/archive/selector.h"

/* Fuzzed by: prometheus */

#define PART              "autonomy_part" /* the label that tells the parts of the query apart */
#define QUERY_ARENA_BYTES (1024u * 1024u)

/* --- the query --- */

/* A series that has fallen or is new counts from 0. One that has only missed a scrape doesn't. */
static const char *say_increase(const char *series, struct prometheus_times times, struct arena *arena)
{
    const char *before =
        arena_printf(arena, "last_over_time(%s[1h] offset %" PRIu64 "ms)", series, times.window_ms);
    return arena_printf(arena, "((%s - %s >= 0) or %s) and timestamp(%s) > time() - %" PRIu64, series, before,
                        series, series, times.fresh_ms / 1000);
}

/* No series of errors means no errors only if the metric exists, with each label that the selector asks for. */
static const char *say_known(const char *errors, struct arena *arena)
{
    struct selector selector;
    struct error error = {0};
    if (selector_init(&selector, errors, &error) != ERROR_OK)
        return errors;
    const char *text = arena_printf(arena, "count(%s)", selector.name);
    for (size_t i = 0; i < selector.matcher_count; i++)
        text = arena_printf(arena, "%s and count(%s{%s!=\"\"})", text, selector.name,
                            selector.matchers[i].label);
    selector_done(&selector);
    return text;
}

void prometheus_query_write(const struct plan_prometheus *counters, struct prometheus_times times,
                            struct bytes *out)
{
    struct arena arena;
    arena_init(&arena, QUERY_ARENA_BYTES);
    const char *past = arena_printf(&arena, "[1h] offset %" PRIu64 "ms", times.plan_age_ms + 1);
    const char *const parts[][2] = {
        {"errors", say_increase(counters->errors, times, &arena)},
        {"requests", say_increase(counters->requests, times, &arena)},
        {"errors_before", arena_printf(&arena, "increase(%s%s)", counters->errors, past)},
        {"requests_before", arena_printf(&arena, "increase(%s%s)", counters->requests, past)},
        {"known", say_known(counters->errors, &arena)}};
    bytes_append_text(out, "query=");
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        const char *text =
            arena_printf(&arena, "%slabel_replace(sum by (%s) (%s), \"" PART "\", \"%s\", \"\", \"\")",
                         i > 0 ? " or " : "", counters->host_label, parts[i][1], parts[i][0]);
        for (; *text != '\0'; text++)
            bytes_printf(out, isalnum((unsigned char)*text) ? "%c" : "%%%02X", (unsigned char)*text);
    }
    arena_done(&arena);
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
    if (part == NULL || end == text || !(count >= 0 && count < (double)MONITOR_COUNT_MAX))
        return error_set(error, ERROR_INVALID, "its answer has a value that is no count");
    if (host == NULL && (strcmp(part, "errors") == 0 || strcmp(part, "requests") == 0))
        return error_set(error, ERROR_INVALID, "a series of %s lacks the label %s", part, host_label);
    if (json_object_get(parts, part) == NULL)
        json_object_set_new(parts, part, json_object());
    json_object_set_new(json_object_get(parts, part), host != NULL ? host : "",
                        json_integer((json_int_t)(2 * count + 1) / 2));
    return ERROR_OK;
}

static enum error_code sort_answer(const json_t *answer, const char *host_label, json_t *parts,
                                   struct error *error)
{
    const json_t *result = json_object_get(json_object_get(answer, "data"), "result");
    const char *failure = json_string_value(json_object_get(answer, "error"));
    if (failure != NULL || !json_is_array(result))
        return error_set(error, ERROR_INVALID, "%s",
                         failure != NULL ? failure : "its answer isn't that of a query");
    for (size_t i = 0; i < json_array_size(result); i++)
        if (sort_series(json_array_get(result, i), host_label, parts, error) != ERROR_OK)
            return error->code;
    if (json_object_get(parts, "requests") == NULL)
        return error_set(error, ERROR_NOT_FOUND, "it has no fresh series for `requests`");
    if (json_object_get(parts, "known") == NULL)
        return error_set(error, ERROR_NOT_FOUND,
                         "it doesn't know the metric of `errors`, or one of its labels");
    return ERROR_OK;
}

static struct monitor_counts find_counts(const json_t *parts, const char *errors, const char *requests,
                                         const char *host)
{
    const uint64_t failed =
                       (uint64_t)json_integer_value(json_object_get(json_object_get(parts, errors), host)),
                   all =
                       (uint64_t)json_integer_value(json_object_get(json_object_get(parts, requests), host));
    return (struct monitor_counts){failed, all > failed ? all : failed};
}

enum error_code prometheus_query_read(struct span answer, const char *host_label, prometheus_host_fn *visit,
                                      void *context, struct error *error)
{
    json_t *json = json_loadb(answer.data, answer.bytes, 0, NULL), *parts = json_object(), *unused;
    const enum error_code code = sort_answer(json, host_label, parts, error);
    json_t *hosts = code == ERROR_OK ? json_object_get(parts, "requests") : NULL;
    const char *host;
    json_object_foreach(hosts, host, unused) visit(
        context, &(struct prometheus_host){host, find_counts(parts, "errors", "requests", host),
                                           find_counts(parts, "errors_before", "requests_before", host)});
    json_decref(parts);
    json_decref(json);
    return code;
}
