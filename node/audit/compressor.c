#include "node/audit/compressor.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/logger.h"
#include "base/process/worker.h"
#include "node/audit/segments.h"
#include "node/config.h"

#define LOOK_EVERY_MS 60000u

struct compressor {
    struct worker_job job; /* the first member */
    struct worker *worker; /* NULL: nothing is compressed */
    struct clock clock;
    char folder[1100];
    uint64_t spare_bytes;
    _Atomic bool stop;
    bool busy, failed;
    uint64_t look_at_ms;

    size_t compressed; /* the job's, as is `error` */
    struct error error;
};

static void compress_work(struct worker_job *job)
{
    struct compressor *self = (struct compressor *)job;
    self->error = (struct error){0};
    (void)!segments_compress(self->folder, self->spare_bytes, &self->stop, &self->compressed, &self->error);
}

static void compress_done(struct worker_job *job)
{
    struct compressor *self = (struct compressor *)job;
    const bool failed = self->error.code != ERROR_OK && !atomic_load(&self->stop);
    if (self->compressed > 0)
        log_info("mirror", "compressed segments", "count=%zu", self->compressed);
    if (failed && !self->failed)
        log_warn("mirror", "can't compress a segment; it stays as it is, and is tried again every minute",
                 "error=\"%s\"", self->error.message);
    self->failed = failed;
    self->busy = false;
    self->look_at_ms = clock_now_ms(&self->clock) + LOOK_EVERY_MS;
}

void compressor_turn(struct compressor *self)
{
    if (!self->worker || self->busy || clock_now_ms(&self->clock) < self->look_at_ms)
        return;
    self->busy = true;
    self->job = (struct worker_job){.work = compress_work, .done = compress_done};
    worker_submit(self->worker, &self->job);
}

enum error_code compressor_open(struct uv_loop_s *loop, struct clock clock, const struct config *config,
                                struct compressor **out, struct error *error)
{
    struct compressor *self = memory_zero(1, sizeof *self);
    self->clock = clock;
    self->spare_bytes = config->reserve_bytes;
    snprintf(self->folder, sizeof self->folder, "%s/audit", config->data_dir);
    if (config->audit_compress && worker_open(loop, "compress", &self->worker, error) != ERROR_OK) {
        free(self);
        return error->code;
    }
    *out = self;
    return ERROR_OK;
}

void compressor_close(struct compressor *self)
{
    if (!self)
        return;
    atomic_store(&self->stop, true);
    worker_close(self->worker);
    free(self);
}
