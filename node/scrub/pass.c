#include "node/scrub/pass.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/disk/disk.h"
#include "base/disk/path.h"
#include "base/logger.h"
#include "node/files/file_check.h"
#include "node/scrub/reading.h"

/* Not fuzzed. Input: two numbers that the node has written itself, behind a checksum */

#define RECORD_BYTES 16u /* when the last pass ended, and what it has read */
/* Parts of scrub.every: */
#define START_SHARE  1440u /* that a pass waits after a start: a minute of a day */
#define AGAIN_SHARE  24u   /* after one that couldn't read everything */

enum step { STEP_REST, STEP_STATE, STEP_LOG, STEP_ARCHIVES, STEP_RECORD };

struct pass {
    struct worker_job job; /* while it runs, the three members at the end are the worker's */
    struct service *service;
    struct pace *pace;
    const struct scrub_options *options;
    char path[PATH_TEXT_BYTES];
    uint64_t passed_ms, passed_bytes; /* wall */

    enum step step;
    uint64_t due_ms, began_ms, bytes, log_index;
    uint64_t installs; /* of other nodes' states, when it began */
    bool has_failed;
    struct reading *reading;

    struct file_check *archives;
    struct file_check_slice slice;
    uint8_t record[RECORD_BYTES];
};

static void note_failure(struct pass *self, const char *what, const struct error *error)
{
    log_warn("scrub", "can't read everything", "of=%s error=\"%s\"", what, error->message);
    self->has_failed = true;
}

/* --- the steps --- */

static void read_state(struct pass *self)
{
    struct contents_progress progress = {0};
    const struct error *error = reading_turn(self->reading, &progress);
    if (error == NULL && !progress.is_over)
        return;
    if (error != NULL)
        note_failure(self, "state", error);
    if (error != NULL && error->code == ERROR_CORRUPT && self->installs == self->service->now.installs_total)
        self->options->replace_state(self->options->context, error->message, false, NULL, 0);
    self->bytes += progress.bytes;
    reading_free(self->reading);
    self->reading = NULL;
    self->step = STEP_LOG;
}

static void end_log_slice(void *context, uint64_t next, uint64_t bytes, const struct error *error)
{
    struct pass *self = context;
    pace_end_slice(self->pace, bytes);
    self->bytes += bytes;
    self->log_index = next;
    if (error != NULL)
        note_failure(self, "log", error);
    if (next == 0)
        self->step = STEP_ARCHIVES;
}

static void read_log(struct pass *self)
{
    struct error error = {0};
    if (pace_begin_slice(self->pace) &&
        consensus_check_log(self->service->consensus, self->log_index, pace_slice_bytes(self->pace),
                            end_log_slice, self, &error) != ERROR_OK)
        end_log_slice(self, 0, 0, &error);
}

static void read_archive_slice(struct worker_job *job)
{
    struct pass *self = (struct pass *)job;
    if (self->archives == NULL)
        self->archives = file_check_new(self->options->files);
    self->slice = file_check_read(self->archives, pace_slice_bytes(self->pace));
}

static void end_archive_slice(struct worker_job *job)
{
    struct pass *self = (struct pass *)job;
    pace_end_slice(self->pace, self->slice.bytes);
    self->bytes += self->slice.bytes;
    if (self->slice.error.code != ERROR_OK)
        note_failure(self, "archives", &self->slice.error);
    if (!self->slice.is_over)
        return;
    file_check_free(self->archives);
    self->archives = NULL;
    self->step = STEP_RECORD;
}

static void read_archives(struct pass *self)
{
    if (!pace_begin_slice(self->pace))
        return;
    self->job = (struct worker_job){.work = read_archive_slice, .done = end_archive_slice};
    worker_submit(self->pace->worker, &self->job);
}

static void write_record(struct worker_job *job)
{
    const struct pass *self = (struct pass *)job;
    struct error error = {0};
    if (disk_small_write(self->path, span_of(self->record, sizeof self->record), &error) != ERROR_OK)
        log_warn("scrub", "can't record the pass; the next start repeats it", "error=\"%s\"", error.message);
}

static void end_record(struct worker_job *job)
{
    struct pass *self = (struct pass *)job;
    pace_end_slice(self->pace, 0);
    self->passed_ms = get_u64(self->record);
    self->passed_bytes = self->bytes;
    log_info("scrub", "read the state, the log and the archives through",
             "bytes=%" PRIu64 " took_ms=%" PRIu64, self->bytes,
             clock_now_ms(&self->service->clock) - self->began_ms);
    self->step = STEP_REST;
    self->due_ms = self->began_ms + self->service->config->scrub_every_ms;
}

static void record_pass(struct pass *self)
{
    const struct service *service = self->service;
    if (self->has_failed) {
        self->step = STEP_REST;
        self->due_ms = clock_now_ms(&service->clock) + service->config->scrub_every_ms / AGAIN_SHARE;
    } else if (pace_begin_slice(self->pace)) {
        put_u64(self->record, clock_wall_ms(&service->clock));
        put_u64(self->record + 8, self->bytes);
        self->job = (struct worker_job){.work = write_record, .done = end_record};
        worker_submit(self->pace->worker, &self->job);
    }
}

static void begin_if_due(struct pass *self)
{
    const struct service *service = self->service;
    const uint64_t now_ms = clock_now_ms(&service->clock);
    if (service->config->scrub_every_ms == 0 || now_ms < self->due_ms || service->now.state_lost)
        return;
    self->step = STEP_STATE;
    self->reading = reading_new_from_disk(self->pace);
    self->installs = service->now.installs_total;
    self->began_ms = now_ms;
    self->bytes = 0;
    self->has_failed = false;
}

/* --- from outside --- */

void pass_turn(struct pass *self)
{
    static void (*const steps[])(struct pass *self) = {[STEP_REST] = begin_if_due,
                                                       [STEP_STATE] = read_state,
                                                       [STEP_LOG] = read_log,
                                                       [STEP_ARCHIVES] = read_archives,
                                                       [STEP_RECORD] = record_pass};
    const enum step step = self->step;
    steps[step](self);
    if (self->step != step)
        agenda_add(&self->service->agenda, AGENDA_NOW);
}

void pass_describe(const struct pass *self, struct scrub_status *out)
{
    out->passed_ms = self->passed_ms;
    out->pass_bytes = self->passed_bytes;
    out->every_ms = self->service->config->scrub_every_ms;
    out->is_passing = self->step != STEP_REST;
}

/* Without a readable record, or with one from the future, a pass is due. */
static void plan_first_pass(struct pass *self)
{
    const struct service *service = self->service;
    const uint64_t every_ms = service->config->scrub_every_ms, wall_ms = clock_wall_ms(&service->clock);
    struct error error = {0};
    SCOPED_BYTES(record, DISK_SMALL_BYTES_MAX);
    if (disk_small_read(self->path, &record, &error) == ERROR_OK && record.length >= RECORD_BYTES &&
        get_u64(record.data) <= wall_ms) {
        self->passed_ms = get_u64(record.data);
        self->passed_bytes = get_u64(record.data + 8);
    }
    const uint64_t age_ms = wall_ms - self->passed_ms;
    self->due_ms =
        clock_now_ms(&service->clock) + every_ms / START_SHARE + (age_ms < every_ms ? every_ms - age_ms : 0);
}

struct pass *pass_open(const struct scrub_options *options, struct pace *pace)
{
    struct pass *self = memory_zero(1, sizeof *self);
    self->service = pace->service;
    self->pace = pace;
    self->options = options;
    path_join(self->path, self->service->config->data_dir, "scrub");
    plan_first_pass(self);
    return self;
}

void pass_stop(struct pass *self)
{
    reading_free(self->reading);
    self->reading = NULL;
}

void pass_free(struct pass *self)
{
    file_check_free(self->archives);
    free(self);
}
