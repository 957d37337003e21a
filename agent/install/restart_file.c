/* The record of the newest ordered restart (agent/core/restart.h) on disk. */
#include <stdio.h>

#include "agent/install/unit_internal.h"
#include "base/disk/disk.h"
#include "base/logger.h"
#include "base/schema/schema.h"

/* Not fuzzed. Input: what the agent has written itself */

#define FILE_NAME "restart"
#define MEMORY    (16u * 1024u)

struct stored {
    const char *id, *sha256, *detail;
    uint64_t healthy_seconds, worker_ms;
    uint32_t step;
};
static const struct field stored_fields[] = {
    ROW(stored, id, FIELD_TEXT, .required = true, .max = OFFER_ID_BYTES - 1),
    ROW(stored, healthy_seconds, FIELD_U64, .max = UINT32_MAX),
    ROW(stored, step, FIELD_ENUM, .names = restart_step_names, .names_count = RESTART_STEP_COUNT),
    ROW(stored, sha256, FIELD_TEXT, .max = SHA256_TEXT_BYTES - 1),
    ROW(stored, worker_ms, FIELD_U64),
    ROW(stored, detail, FIELD_TEXT, .max = RESTART_DETAIL_BYTES - 1),
};
/* Not fuzzed as "restart on a host": what the agent has written itself; test_edge_updates.py reads it */
static const struct schema stored_schema = SCHEMA("restart on a host", struct stored, stored_fields);

void restart_file_write(struct unit *self, struct unit_event *result)
{
    const struct restart_record *record = &self->core.restart.record;
    const struct stored stored = {.id = record->order.id,
                                  .healthy_seconds = record->order.healthy_seconds,
                                  .step = record->step,
                                  .sha256 = record->sha256,
                                  .worker_ms = record->worker_ms,
                                  .detail = record->detail};
    char path[PATH_TEXT_BYTES];
    path_join(path, self->folder, FILE_NAME);
    SCOPED_BYTES(packed, DISK_SMALL_BYTES_MAX);
    schema_pack(&stored_schema, &stored, &packed);
    result->error.code = disk_small_write(path, bytes_span(&packed), &result->error);
}

#define COPY(place, text) ((void)snprintf(place, sizeof(place), "%s", (text) ? (text) : ""))

void restart_file_read(struct unit *self)
{
    struct restart_record *record = &self->core.restart.record;
    char path[PATH_TEXT_BYTES];
    struct stored stored = {0};
    struct error error = {0};
    path_join(path, self->folder, FILE_NAME);
    if (!disk_exists(path))
        return;
    SCOPED_BYTES(packed, 0);
    SCOPED_ARENA(arena, MEMORY);
    if (disk_small_read(path, &packed, &error) == ERROR_OK &&
        schema_unpack(&stored_schema, bytes_span(&packed), &arena, &stored, &error) == ERROR_OK) {
        *record = (struct restart_record){.order.healthy_seconds = stored.healthy_seconds,
                                          .step = stored.step,
                                          .worker_ms = stored.worker_ms};
        COPY(record->order.id, stored.id);
        COPY(record->sha256, stored.sha256);
        COPY(record->detail, stored.detail);
    } else {
        log_error("unit", "the last restart is forgotten", "artifact=%s why=\"%s\"", self->name,
                  error.message);
    }
}
