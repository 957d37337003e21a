#include "agent/control/metrics.h"

#include <inttypes.h>

#include "agent/agent.h"
#include "agent/relay/relay_metrics.h"

/* One metric with a sample for each artifact: its head comes first, and then all of them. */
struct family {
    const char *name, *type, *help;
    struct bytes samples;
};
enum { WELL, FAILED, STARTED, EXITS, RESTARTS, MEMORY, FAMILIES };

static void add_sample(struct family *family, const char *artifact, uint64_t value)
{
    bytes_printf(&family->samples, "%s{artifact=\"%s\"} %" PRIu64 "\n", family->name, artifact, value);
}

static void add_artifact(void *context, const struct unit_report *report)
{
    struct family *families = context;
    add_sample(&families[WELL], report->name, report->well);
    add_sample(&families[FAILED], report->name, report->failed);
    if (report->worker.sha256[0] == '\0')
        return; /* it has none */
    add_sample(&families[STARTED], report->name, report->worker.started_ms / 1000);
    add_sample(&families[EXITS], report->name, report->worker.exits);
    add_sample(&families[RESTARTS], report->name, report->worker.restarts);
    add_sample(&families[MEMORY], report->name, report->sample.memory_mb << 20);
}

static void put_artifacts(struct agent *agent, struct bytes *out)
{
    struct family families[FAMILIES] = {
        [WELL] = {"edged_artifact_well", "gauge", "1 if the version is running and its probe passes."},
        [FAILED] = {"edged_artifact_failed", "gauge",
                    "1 if the newest version that the host should get failed to activate."},
        [STARTED] = {"edged_worker_start_time_seconds", "gauge", "When the worker started, in Unix time."},
        [EXITS] = {"edged_worker_exits_total", "counter",
                   "How many times this version's worker has exited on its own."},
        [RESTARTS] = {"edged_worker_restarts", "gauge",
                      "The worker's exits since it last ran for a full hour; 0 if fewer than three."},
        [MEMORY] = {"edged_worker_memory_bytes", "gauge",
                    "Memory used by the worker's processes, rounded to whole MiB, as reported to monitors."},
    };
    for (size_t i = 0; i < FAMILIES; i++)
        bytes_init(&families[i].samples, 0);
    (void)agent_each(agent, add_artifact, families);
    for (size_t i = 0; i < FAMILIES; i++) {
        bytes_printf(out, "# HELP %s %s\n# TYPE %s %s\n", families[i].name, families[i].help,
                     families[i].name, families[i].type);
        bytes_append(out, families[i].samples.data, families[i].samples.length);
        bytes_done(&families[i].samples);
    }
}

static enum error_code get_metrics(struct serve_request *request)
{
    struct agent *agent = request->context;
    struct contact contact;
    agent_contact(agent, &contact);
    bytes_printf(&request->text,
                 "# HELP edged_info The agent.\n# TYPE edged_info gauge\nedged_info{version=\"%s\"} 1\n"
                 "# HELP edged_control_plane_up 1 if the control plane answered the last request.\n"
                 "# TYPE edged_control_plane_up gauge\nedged_control_plane_up %d\n",
                 AUTONOMY_VERSION, contact.answered);
    put_artifacts(agent, &request->text);
    relay_metrics(agent_relay(agent), &request->text);
    request->type = "text/plain; version=0.0.4";
    return ERROR_OK;
}

const struct serve_route metrics_routes[] = {{"GET", "/metrics", get_metrics, .status = 200, .raw = true},
                                             {0}};
