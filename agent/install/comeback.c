/* A spare that gets its users back is a new process to the cluster. Otherwise its old errors would be the next release's baseline.
 * The file `comeback` in its run folder passes this on to the next agent. */
#include <string.h>

#include "agent/install/unit_internal.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/schema/schema.h"

/* Not fuzzed. Input: its own file, through base/schema */

#define COUNT(name) ROW_AS(comeback, counts.before.name, #name, FIELD_U64)

static const struct field fields[] = {ROW(comeback, started_ms, FIELD_U64),
                                      ROW(comeback, returned_ms, FIELD_U64),
                                      COUNT(errors),
                                      COUNT(requests),
                                      COUNT(slow),
                                      COUNT(refused),
                                      COUNT(timed),
                                      COUNT(latency_ms),
                                      COUNT(ms),
                                      COUNT(cpu_ms)};
/* Not fuzzed as "comeback": only counters, which the agent has written itself */
static const struct schema schema = SCHEMA("comeback", struct comeback, fields);

static void store(const struct unit *self)
{
    char path[PATH_TEXT_BYTES];
    path_join(path, self->keepers->worker, "comeback");
    SCOPED_BYTES(packed, 0);
    schema_pack(&schema, &self->comeback, &packed);
    /* Losing the file only affects a baseline. */
    (void)!disk_small_write(path, bytes_span(&packed), &(struct error){0});
}

static void recall(struct unit *self, uint64_t started_ms)
{
    char path[PATH_TEXT_BYTES];
    struct comeback stored = {0};
    path_join(path, self->keepers->worker, "comeback");
    SCOPED_BYTES(packed, 0);
    const bool is_its_own =
        disk_small_read(path, &packed, &(struct error){0}) == ERROR_OK &&
        schema_unpack(&schema, bytes_span(&packed), &self->arena, &stored, NULL) == ERROR_OK &&
        stored.started_ms == started_ms;
    stored.counts.over = true;
    self->comeback = is_its_own ? stored : (struct comeback){.started_ms = started_ms};
}

void comeback_note(struct unit *self, const struct keeper_status *status)
{
    self->comeback = (struct comeback){.started_ms = status->started_ms, .returned_ms = clock_utc_ms()};
}

void comeback_date(struct unit *self, struct keeper_status *status)
{
    if (self->artifact.worker.port_count == 0 || status->started_ms == 0)
        return;
    if (self->comeback.started_ms != status->started_ms)
        recall(self, status->started_ms);
    if (self->comeback.returned_ms != 0)
        status->started_ms = self->comeback.returned_ms;
}

void comeback_count(struct unit *self, const struct keeper_status *status, struct worker_counts *counts)
{
    struct comeback *own = &self->comeback;
    const bool is_first = !own->counts.over;
    if (status->worker == 0 || own->returned_ms == 0 || status->started_ms != own->returned_ms)
        return;
    counters_warm(&own->counts, &(struct artifact_metrics){.warm_up_ms = 1}, 0, UINT64_MAX, counts);
    if (is_first)
        store(self);
}
