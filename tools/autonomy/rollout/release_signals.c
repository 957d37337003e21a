/* For a dry run: the signals that a release will be judged by, and how to get the others. */
#include <jansson.h>

#include "base/archive/artifact.h"
#include "base/archive/selector.h"
#include "tools/autonomy/cli/output.h"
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
        const char *needs;
    } signals[] = {
        {"errors", metrics->errors != NULL || has_prometheus, "set metrics.errors and metrics.requests"},
        {"good answers", metrics->requests != NULL || has_prometheus, "set metrics.requests"},
        {"4xx answers", selects_status(errors), "let metrics.errors select a status, as in {code=~\"5..\"}"},
        {"latency", metrics->duration != NULL, "set metrics.duration and metrics.slow_after"},
        {"CPU", metrics->requests != NULL && !about->is_external, "run it as a worker with metrics.requests"},
        {"leaks", !about->is_external, "run it as a worker"},
        {"other workers on the host", true, NULL},
    };
    json_t *list = json_array();
    for (size_t i = 0; i < sizeof signals / sizeof signals[0] && about->worker.command_count > 0; i++)
        json_array_append_new(list, json_pack("{s:s, s:s?}", "name", signals[i].name, "needs",
                                              signals[i].is_there ? NULL : signals[i].needs));
    return list;
}

void release_print_signals(struct cli *cli, const json_t *signals)
{
    const json_t *signal;
    size_t i;
    if (json_array_size(signals) > 0)
        fputs("Signals (all but errors need level 5, and an old version that has them too):\n", cli->out);
    json_array_foreach(signals, i, signal)
    {
        const char *needs = member_text(cli, signal, "needs");
        fprintf(cli->out, "  %-26s %s%s\n", member_text(cli, signal, "name"), *needs ? "missing: " : "yes",
                needs);
    }
}
