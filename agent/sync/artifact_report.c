#include "agent/sync/artifact_report.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/levels.h"
#include "base/schema/json_text.h"
#include "base/schema/schema.h"

#define COUNT_WRAPS_AT UINT64_C(1000000000000) /* a node refuses the whole sample for a larger count */

static void add_usage(json_t *json, const struct worker_sample *sample)
{
    const struct worker_counts *counted = &sample->counted;
    const struct {
        const char *name;
        uint64_t count;
    } counts[] = {{"counted_ms", counted->ms}, {"refused", counted->refused},
                  {"timed", counted->timed},   {"latency_ms", counted->latency_ms},
                  {"cpu_ms", counted->cpu_ms}, {"counters_id", sample->counters_id}};
    for (size_t i = 0; i < sizeof counts / sizeof counts[0]; i++)
        if (counts[i].count > 0)
            json_put(json, counts[i].name, json_integer((json_int_t)(counts[i].count % COUNT_WRAPS_AT)));
    if (sample->is_reversible)
        json_put(json, "is_reversible", json_true());
}

static void add_window(json_t *json, const struct rate_counts *window)
{
    json_put(json, "window_ms", json_integer((json_int_t)window->ms));
    json_put(json, "window_errors", json_integer((json_int_t)window->errors));
    json_put(json, "window_requests", json_integer((json_int_t)window->requests));
}

/** Control characters would take six bytes each between nodes. */
static void add_output(json_t *json, const struct unit_report *report)
{
    char output[sizeof report->output];
    snprintf(output, sizeof output, "%s", report->output);
    utf8_mend(output);
    text_disarm(output);
    json_put(json, "output", json_string(output));
}

/** What a health monitor judges by; the process is known by when it started. */
static json_t *sample_json(const struct unit_report *report, uint64_t node_level, uint64_t now_ms)
{
    const struct worker_sample *sample = &report->sample;
    char process[24], why[NAME_BYTES_MAX + 1];
    snprintf(process, sizeof process, "%" PRIu64, report->worker.started_ms);
    snprintf(why, sizeof why, "%.100s", report->well ? "" : report->why);
    utf8_mend(why);
    json_t *json =
        json_pack("{s:s, s:I, s:I, s:I, s:b, s:s, s:I, s:I, s:I, s:I}", "process", process, "seq",
                  (json_int_t)now_ms, "errors", (json_int_t)sample->counted.errors, "requests",
                  (json_int_t)sample->counted.requests, "probe_ok", report->well, "probe_reason", why,
                  "memory_mb", (json_int_t)sample->memory_mb, "fd_used", (json_int_t)sample->fd_used,
                  "fd_limit", (json_int_t)sample->fd_limit, "exits", (json_int_t)report->worker.exits);
    CHECK(json, "out of memory");
    json_put(json, "version", json_string(report->now.version));
    if (sample->counts)
        json_put(json, "counts", json_true());
    if (sample->counted.slow > 0)
        json_put(json, "slow", json_integer((json_int_t)sample->counted.slow));
    if (sample->unmeasured[0])
        json_put(json, "unmeasured", json_string(sample->unmeasured));
    add_usage(json, sample);
    if (sample->counts && node_level >= LEVEL_8)
        add_window(json, &report->window);
    if (sample->definitions != 0)
        json_put(json, "definitions", json_integer((json_int_t)sample->definitions));
    if (report->worker.has_recycled)
        json_put(json, "has_recycled", json_true());
    if (report->output[0])
        add_output(json, report);
    return json;
}

static void put_time(json_t *object, const char *name, uint64_t wall_ms)
{
    char text[TIME_TEXT_BYTES];
    time_format(wall_ms, text);
    json_put(object, name, json_string(text));
}

static void add_restarts(json_t *artifact, const struct keeper_status *worker)
{
    if (worker->restarts == 0)
        return;
    json_put(artifact, "restarts", json_integer(worker->restarts));
    put_time(artifact, "restarts_since", worker->restarts_since_ms);
}

static void add_waits_and_restart(json_t *artifact, const struct unit_report *report)
{
    const struct restart_record *restart = &report->restart;
    if (report->hold.told[0]) {
        json_put(artifact, "waiting_id", json_string(report->hold.id));
        json_put(artifact, "waits", json_string(report->hold.told));
    }
    if (restart->order.id[0] && restart->step != RESTART_BEGUN)
        json_put(artifact, "restart",
                 json_pack("{s:s, s:s, s:s}", "restart_id", restart->order.id, "outcome",
                           restart_step_names[restart->step], "detail", restart->detail));
}

static void add_settings(json_t *artifact, const struct unit_report *report)
{
    if (report->revision[0])
        json_put(artifact, "revision", json_string(report->revision));
    if (report->is_behind)
        json_put(artifact, "is_behind", json_true());
    if (report->revision_fault[0])
        json_put(artifact, "revision_fault", json_string(report->revision_fault));
}

static void add_disk_troubles(json_t *artifact, const struct unit_report *report)
{
    if (report->lacks_room)
        json_put(artifact, "lacks_room", json_true());
    if (report->late_folder[0])
        json_put(artifact, "late_folder", json_string(report->late_folder));
}

static void add_sides(json_t *artifact, const struct unit_report *report)
{
    const struct spare_report *spare = &report->spare;
    if (report->stopped_first != NULL)
        json_put(artifact, "stopped_first", json_string(report->stopped_first));
    if (report->is_beside)
        json_put(artifact, "beside", json_true());
    if (spare->version[0])
        json_put(artifact, "spare", json_string(spare->version));
    if (spare->until_ms != 0)
        put_time(artifact, "spare_until", spare->until_ms);
}

static void add_one_off(json_t *artifact, const struct one_off_report *own)
{
    const struct one_off_outcome outcome = {own->id, own->state, own->detail[0] ? own->detail : NULL,
                                            own->exit_code};
    if (own->id[0])
        json_put(artifact, "run", schema_to_json(&one_off_outcome_schema, &outcome));
}

static void add_names(json_t *artifact, const char *member, const struct unit_report *report)
{
    json_t *names = json_array();
    for (size_t i = 0; i < AGENT_READERS_MAX && report->named[i][0]; i++)
        (void)json_array_append_new(names, json_string(report->named[i]));
    json_put(artifact, member, names);
}

static void add_neighbours(json_t *artifact, const struct unit_report *report)
{
    if ((report->files && report->well) || report->is_removed) {
        json_put(artifact, "files", json_true());
        add_names(artifact, "readers", report);
    } else if (report->named[0][0]) {
        add_names(artifact, "start_after", report);
    }
}

/** A worker whose flags couldn't be written may run with the wrong ones, so it doesn't count as healthy. */
static json_t *facts_json(const struct unit_report *report, bool flags_are_outdated)
{
    const enum artifact_health health = report_health(report);
    json_t *facts = json_pack(
        "{s:s*, s:s*, s:s, s:s, s:s}", "installed", report->now.version[0] ? report->now.version : NULL,
        "next", report->is_switching && report->next_version[0] ? report->next_version : NULL, "health",
        artifact_health_names[health == ARTIFACT_HEALTHY && flags_are_outdated ? ARTIFACT_UNHEALTHY : health],
        "activity", artifact_activity_names[report_activity(report)], "failure",
        artifact_failure_names[report->failure]);
    if (report->borrowed_hook_failed)
        json_put(facts, "borrowed_hook_failed", json_true());
    if (report->owes_undrain)
        json_put(facts, "owes_undrain", json_true());
    const bool awaits_look = !report->was_looked_at && report->now.version[0] && !report->is_switching;
    if (report->is_unprobed || awaits_look)
        json_put(facts, "is_unprobed", json_true());
    if (report->failing != FAILS_FEW && report->well)
        json_put(facts, "failing", json_integer(report->failing));
    if (report->wants_retry) {
        json_put(facts, "wants_retry", json_true());
        json_put(facts, "attempt", json_integer((json_int_t)report->retries + 1));
    }
    return facts;
}

void artifact_report_returns(const struct unit_report *report, json_t *returns)
{
    json_t *versions = json_array();
    for (size_t i = 1; i < JOURNAL_KEPT_MAX && report->kept[i].version[0]; i++)
        if (!report->kept[i].was_rolled_back)
            (void)json_array_append_new(versions, json_string(report->kept[i].version));
    if (report->now.version[0] || json_array_size(versions) > 0)
        (void)json_array_append_new(returns, json_pack("{s:s, s:O, s:s}", "name", report->name, "versions",
                                                       versions, "sha256", report->now.sha256));
    json_decref(versions);
}

json_t *artifact_report(const struct unit_report *report, uint64_t node_level, bool flags_are_outdated,
                        uint64_t now_ms)
{
    if (!report->now.version[0] && !report->offer_id[0] && !report->by_hand && !report->offered &&
        !report->is_drained)
        return NULL; /* nothing is left of it, as after a canary has reverted its first version */
    json_t *artifact = json_object();
    json_put(artifact, "name", json_string(report->name));
    if ((report->well && !flags_are_outdated) || report->is_removed)
        json_put(artifact, "version",
                 json_string(report->is_removed ? HOST_NO_VERSION : report->now.version));
    if (report->offer_id[0])
        json_put(artifact, "offer_id", json_string(report->offer_id));
    json_put(artifact, "failed", json_boolean(report->failed));
    json_put(artifact, "detail", json_string(report->detail));
    if (report->changed_ms != 0)
        put_time(artifact, "changed_at", report->changed_ms);
    if (report->by_hand)
        json_put(artifact, "by_hand", json_true());
    if ((report->by_hand || report->is_one_way || report->rollback_has_failed) && !report->well &&
        report->now.version[0])
        json_put(artifact, "on", json_string(report->now.version));
    if (report->worker.started_ms != 0 && report->now.version[0] &&
        report->doing == UNIT_RESTING) { /* else it is about neither version */
        json_put(artifact, "sample", sample_json(report, node_level, now_ms));
        add_restarts(artifact, &report->worker);
    } else if (report->well && report->is_switching) { /* a full disk holds the switch up */
        add_restarts(artifact, &report->worker);
    }
    add_waits_and_restart(artifact, report);
    add_neighbours(artifact, report);
    add_settings(artifact, report);
    if (report->files && report->well && report->sample.is_reversible)
        json_put(artifact, "is_reversible", json_true());
    json_put(artifact, "facts", facts_json(report, flags_are_outdated));
    if (report->lease != 0)
        json_put(artifact, "lease", json_integer((json_int_t)report->lease));
    if (report->left_output[0]) {
        json_put(artifact, "left_version", json_string(report->left_version));
        json_put(artifact, "left_output", json_string(report->left_output));
    }
    if (report->drain_failure[0])
        json_put(artifact, "drain_failure", json_string(report->drain_failure));
    if (node_level >= LEVEL_8) {
        add_disk_troubles(artifact, report);
        add_sides(artifact, report);
        add_one_off(artifact, &report->one_off);
        if (report->stop != DRAIN_UNORDERED)
            json_put(artifact, "stop", json_string(drain_progress_names[report->stop]));
    }
    const struct answer_diff *diff = &report->comparison;
    if (diff->verdict != COMPARISON_PENDING)
        json_put(artifact, "comparison",
                 schema_to_json(&comparison_schema,
                                &(struct answer_comparison){diff->verdict, diff->detail, diff->text}));
    return artifact;
}
