/* For a dry run: the signals that a release will be judged by, and how to get the others. */
#include <jansson.h>

#include "base/archive/artifact.h"
#include "base/archive/selector.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/rollout/release.h"

static bool selects_status(const char *errors)
{
    struct selector selector;
    struct error error = {0};
    if (errors == NULL || selector_init(&selector, errors, &error) != ERROR_OK)
        return false;
    const bool selects = selector_find_status(&selector) != NULL;
    selector_done(&selector);
    return selects;
}

json_t *release_list_signals(const struct artifact *about, const json_t *prometheus)
{
    const bool has_prometheus = json_is_object(prometheus);
    const struct artifact_metrics *metrics = &about->worker.metrics;
    const char *errors = metrics->requests != NULL ? metrics->errors
                                                   : json_string_value(json_object_get(prometheus, "errors"));
    const struct {
        const char *name;
        bool is_there;
        const char *needs, *readers_need;
    } signals[] = {
        {"errors", metrics->errors != NULL || has_prometheus, "set metrics.errors and metrics.requests",
         has_prometheus ? NULL : "metrics.errors"},
        {"good answers", metrics->requests != NULL || has_prometheus, "set metrics.requests",
         has_prometheus ? NULL : "metrics.requests"},
        {"4xx answers", selects_status(errors), "let metrics.errors select a status, as in {code=~\"5..\"}",
         selects_status(errors) ? NULL : "a status in metrics.errors"},
        {"latency", metrics->duration != NULL, "set metrics.duration and metrics.slow_after",
         "metrics.duration"},
        {"CPU", metrics->requests != NULL && !about->is_external, "run it as a worker with metrics.requests",
         "a worker with metrics.requests"},
        {"leaks", !about->is_external, "run it as a worker", "a worker with metrics.requests"},
        {"other workers on the host", true, NULL, "metrics.requests"},
    };
    const bool has_readers = about->worker.command_count == 0;
    json_t *list = json_array();
    for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++)
        json_array_append_new(list, json_pack("{s:s, s:s?, s:s*}", "name", signals[i].name, "needs",
                                              signals[i].is_there || has_readers ? NULL : signals[i].needs,
                                              "readers_need", has_readers ? signals[i].readers_need : NULL));
    return list;
}

void release_warn_of_counters(struct cli *cli, const char *artifact, json_t *warnings)
{
    json_t *service = voice_read(
        cli, arena_printf(&cli->arena, "/v1/services/%s?consistency=stale", cli_escape(cli, artifact)));
    const json_t *version;
    size_t i;
    json_array_foreach(json_object_get(service, "versions"), i, version)
    {
        if (json_is_true(json_object_get(version, "unreadable")))
            json_array_append_new(warnings,
                                  json_sprintf("version %s is unmeasured, so it gives no exact baseline: %s",
                                               member_text(cli, version, "version"),
                                               member_text(cli, version, "unmeasured")));
    }
    json_decref(service);
}

void release_print_signals(struct cli *cli, const json_t *signals)
{
    const json_t *signal;
    size_t i;
    if (json_array_size(signals) > 0)
        fputs("Signals (all but errors are compared with the old version, which must have them too):\n",
              cli->out);
    json_array_foreach(signals, i, signal)
    {
        const char *needs = member_text(cli, signal, "needs"),
                   *readers_need = member_text(cli, signal, "readers_need");
        fprintf(cli->out, "  %-26s %s%s\n", member_text(cli, signal, "name"),
                *needs          ? "missing: "
                : *readers_need ? "if a reader has "
                                : "yes",
                *needs ? needs : readers_need);
    }
}
