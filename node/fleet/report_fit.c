#include "node/fleet/report_fit.h"

#include <string.h>

#include "fsm/rollout/record/plan.h"

#define NUMBERS_BYTES  96u /* a packed struct host_worker, and the absent fields before it */
#define TEXT_BYTES_MIN 8u  /* no text is cut to less */

/* Of a sample only a few numbers get there. */
static size_t bytes_in_log(const struct host_report *report)
{
    SCOPED_BYTES(packed, 0);
    schema_pack(&host_report_schema, report, &packed);
    size_t bytes = packed.length;
    for (size_t i = 0; i < report->artifact_count; i++)
        bytes -= report->artifacts[i].sample.bytes > NUMBERS_BYTES
                     ? report->artifacts[i].sample.bytes - NUMBERS_BYTES
                     : 0;
    return bytes;
}

void report_cut_text(struct arena *arena, const char **text, size_t bytes_max)
{
    if (*text != NULL && strlen(*text) > bytes_max)
        *text = arena_printf(arena, "%.*s...", (int)bytes_max - 3, *text);
}

size_t report_find_staged(const struct host_report *report, const struct host_told *found[STAGED_CHANGES_MAX])
{
    size_t count = 0;
    for (size_t i = 0; i < report->artifact_count && count < STAGED_CHANGES_MAX; i++)
        if (host_name_is_staged(report->artifacts[i].name))
            found[count++] = &report->artifacts[i];
    return count;
}

/* One long text, or one artifact too many, doesn't keep the rest from the log. What was cut says so in the record. */
void report_fit(struct host_report *report, size_t request_bytes, struct arena *arena)
{
    const struct host_told *staged[STAGED_CHANGES_MAX];
    const size_t count = report->artifact_count,
                 most = HOST_ARTIFACTS_MAX + report_find_staged(report, staged);
    if (count > most) {
        report->artifact_count = most;
        report->artifacts[most - 1].detail =
            arena_printf(arena, "the host has %zu artifacts, and %zu are on record; missing: %s%s", count,
                         most, report->artifacts[most].name, count > most + 1 ? ", ..." : "");
    }
    if (report->label_count > PLAN_LABELS_MAX)
        report->label_count = PLAN_LABELS_MAX;
    if (request_bytes > 0 && request_bytes < HOST_REPORT_BYTES_MAX / 2)
        return;
    for (size_t bytes_max = HOST_DETAIL_BYTES_MAX;
         bytes_max >= TEXT_BYTES_MIN && bytes_in_log(report) > HOST_REPORT_BYTES_MAX; bytes_max /= 2) {
        for (size_t i = 0; i < report->artifact_count; i++) {
            report_cut_text(arena, &report->artifacts[i].detail, bytes_max);
            report_cut_text(arena, &report->artifacts[i].left_output, bytes_max);
            report_cut_text(arena, &report->artifacts[i].drain_failure, bytes_max);
            report_cut_text(arena, &report->artifacts[i].waits, bytes_max);
            report_cut_text(arena, &report->artifacts[i].revision_fault, bytes_max);
            report_cut_text(arena, &report->artifacts[i].late_folder, bytes_max);
            report_cut_text(arena, &report->artifacts[i].stopped_first, bytes_max);
            report_cut_text(arena, &report->artifacts[i].restart.detail, bytes_max);
            report_cut_text(arena, &report->artifacts[i].run.detail, bytes_max);
        }
        for (size_t i = 0; i < report->label_count; i++)
            report_cut_text(arena, &report->labels[i].value, bytes_max);
        for (size_t i = 0; i < report->relay.letter_count; i++)
            report_cut_text(arena, &report->relay.letters[i].why, bytes_max);
        for (size_t i = 0; i < report->relay.peer_count; i++)
            report_cut_text(arena, &report->relay.peers[i].why, bytes_max);
        for (size_t i = 0; i < report->relay.end_count; i++)
            report_cut_text(arena, &report->relay.ends[i].detail, bytes_max);
    }
}
