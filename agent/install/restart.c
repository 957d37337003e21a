#include "agent/install/restart.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "agent/install/unit_internal.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/logger.h"
#include "base/schema/schema.h"

/* Not fuzzed. Input: what the agent has written itself */

#define FILE_NAME "restart"
#define MEMORY    (16u * 1024u)

const char *const restart_step_names[RESTART_STEP_COUNT] = {"begun", "restarted", "failed", "skipped"};

/* --- the record --- */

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

static enum error_code write_record(const struct unit *self, struct error *error)
{
    const struct restart_record *record = &self->restart.record;
    const struct stored stored = {.id = record->order.id,
                                  .healthy_seconds = record->order.healthy_seconds,
                                  .step = record->step,
                                  .sha256 = record->sha256,
                                  .worker_ms = record->worker_ms,
                                  .detail = record->detail};
    char path[PATH_TEXT_BYTES];
    struct bytes packed;
    path_join(path, self->folder, FILE_NAME);
    bytes_init(&packed, DISK_SMALL_BYTES_MAX);
    schema_pack(&stored_schema, &stored, &packed);
    const enum error_code code = disk_small_write(path, bytes_span(&packed), error);
    bytes_done(&packed);
    return code;
}

static void publish(struct unit *self)
{
    pthread_mutex_lock(&self->lock);
    self->report.restart = self->restart.record;
    pthread_mutex_unlock(&self->lock);
}

#define COPY(place, text) ((void)snprintf(place, sizeof(place), "%s", (text) ? (text) : ""))

void restart_recall(struct unit *self)
{
    struct restart_record *record = &self->restart.record;
    char path[PATH_TEXT_BYTES];
    struct stored stored = {0};
    struct error error = {0};
    struct bytes packed;
    struct arena arena;
    path_join(path, self->folder, FILE_NAME);
    if (!disk_exists(path))
        return;
    bytes_init(&packed, 0);
    arena_init(&arena, MEMORY);
    if (disk_small_read(path, &packed, &error) == ERROR_OK &&
        schema_unpack(&stored_schema, bytes_span(&packed), &arena, &stored, &error) == ERROR_OK) {
        *record = (struct restart_record){.order.healthy_seconds = stored.healthy_seconds,
                                          .step = stored.step,
                                          .worker_ms = stored.worker_ms};
        COPY(record->order.id, stored.id);
        COPY(record->sha256, stored.sha256);
        COPY(record->detail, stored.detail);
        publish(self);
    } else {
        log_error("unit", "the last restart is forgotten", "artifact=%s why=\"%s\"", self->name,
                  error.message);
    }
    arena_done(&arena);
    bytes_done(&packed);
}

/** An end that the disk doesn't take is found again after a crash: the worker is watched once more. */
static void end(struct unit *self, enum restart_step step, const char *detail)
{
    struct restart_record *record = &self->restart.record;
    struct error error = {0};
    record->step = step;
    snprintf(record->detail, sizeof record->detail, "%.*s", (int)sizeof record->detail - 1, detail);
    utf8_mend(record->detail);
    if (write_record(self, &error) != ERROR_OK)
        log_error("unit", "the end of a restart can't be written", "artifact=%s why=\"%s\"", self->name,
                  error.message);
    log_info("unit", "a restart has ended", "artifact=%s restart=%s outcome=%s why=\"%s\"", self->name,
             record->order.id, restart_step_names[step], record->detail);
    publish(self);
    self->owner.changed(self->owner.context);
}

/* --- the beginning --- */

static void replace_worker(struct unit *self)
{
    char reason[DETAIL_BYTES];
    unit_publish(self, UNIT_SWITCHING);
    if (!activate_restart(self, reason) && !unit_is_stopping(self))
        end(self, RESTART_FAILED, reason);
    self->restart.watched_ms = clock_monotonic_ms();
    unit_publish(self, UNIT_RESTING);
}

static void take_order(struct unit *self, const struct restart_order *order)
{
    struct keeper_status status;
    (void)keepers_look(&self->keepers, self->journal.now.sha256, &status);
    self->restart = (struct restart){.record = {.order = *order, .worker_ms = status.started_ms}};
    memcpy(self->restart.record.sha256, self->journal.now.sha256, SHA256_TEXT_BYTES);
    hold_end(self);
}

static void begin(struct unit *self, const struct restart_order *order)
{
    struct error error = {0};
    take_order(self, order);
    if (write_record(self, &error) != ERROR_OK) {
        (void)error_prefix(&error, "nothing was touched");
        end(self, RESTART_FAILED, error.message);
        return;
    }
    log_info("unit", "a restart begins", "artifact=%s restart=%s", self->name, order->id);
    publish(self);
    replace_worker(self);
}

/** The order isn't withdrawn, and nothing is wanted that comes first. */
static bool is_ordered(void *context)
{
    struct unit *self = context;
    pthread_mutex_lock(&self->lock);
    const bool ordered = !self->stopping && !self->held && !self->wanted[WISH_HERE].name[0] &&
                         !self->wanted[WISH_CONTROL_PLANE].name[0] &&
                         strcmp(self->ordered.id, self->restart.asked_id) == 0;
    pthread_mutex_unlock(&self->lock);
    return ordered;
}

bool restart_follow(struct unit *self)
{
    pthread_mutex_lock(&self->lock);
    const struct restart_order order = self->ordered;
    pthread_mutex_unlock(&self->lock);
    if (!order.id[0] || strcmp(order.id, self->restart.record.order.id) == 0)
        return false;
    memcpy(self->restart.asked_id, order.id, sizeof order.id);
    if (!self->looked || !is_ordered(self))
        return true;
    if (activate_knows(self) && (self->artifact.worker.command_count == 0 || self->artifact.is_external)) {
        take_order(self, &order);
        end(self, RESTART_SKIPPED, "it has no worker");
    } else if (self->journal.on_trial) {
        hold_for(self, order.id, HOLD_TRIAL,
                 "its version is new, and has yet to run for limits.crash_seconds");
    } else if (hold_is_over(self, order.id, is_ordered) && is_ordered(self)) {
        begin(self, &order);
    }
    return true;
}

/* --- the watch --- */

/** @return whether the restart has failed, with the reason */
static bool has_failed(const struct unit *self, uint64_t now_ms, char reason[DETAIL_BYTES])
{
    const struct restart *restart = &self->restart;
    const struct unit_report *report = &self->report;
    const bool is_late = now_ms > restart->watched_ms + activate_start_ms(self, &self->artifact.worker);
    const bool has_ended = report->worker.exits > 0;
    char sentence[ERROR_MESSAGE_BYTES];
    if (!has_ended && (report->well || (restart->well_ms == 0 && !is_late)))
        return false;
    snprintf(sentence, sizeof sentence, "%.100s didn't run well for %" PRIu64 " s: %s%s",
             self->journal.now.version, restart->record.order.healthy_seconds,
             has_ended ? "it ended with " : "", has_ended ? report->worker.last : report->why);
    activate_describe(reason, sentence, self->keepers.worker);
    return true;
}

void restart_watch(struct unit *self)
{
    struct restart *restart = &self->restart;
    const struct restart_record *record = &restart->record;
    const uint64_t now_ms = clock_monotonic_ms();
    char reason[DETAIL_BYTES];
    if (!record->order.id[0] || record->step != RESTART_BEGUN || unit_is_stopping(self))
        return;
    if (strcmp(record->sha256, self->journal.now.sha256) != 0) {
        end(self, RESTART_FAILED, "it got another version before its worker had run well for long enough");
        return;
    }
    if (restart->watched_ms == 0 && record->worker_ms != 0 &&
        record->worker_ms == self->report.worker.started_ms) {
        replace_worker(self); /* the agent before this one didn't get that far */
        return;
    }
    if (restart->watched_ms == 0)
        restart->watched_ms = now_ms;
    if (restart->well_ms == 0 && self->report.well)
        restart->well_ms = now_ms;
    if (has_failed(self, now_ms, reason))
        end(self, RESTART_FAILED, reason);
    else if (restart->well_ms != 0 && now_ms >= restart->well_ms + record->order.healthy_seconds * 1000)
        end(self, RESTART_DONE, "");
}
