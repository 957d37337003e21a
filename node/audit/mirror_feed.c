#include "node/audit/mirror_feed.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/logger.h"
#include "base/process/worker.h"
#include "fsm/fsm.h"
#include "node/audit/mirror.h"
#include "node/audit/segments.h"
#include "node/state/state.h"

/* Not fuzzed. Input: what apply has packed a moment before */

#define CATCH_UP_EVERY_MS 1000u /* while the folder can't be written */
#define QUEUE_BYTES_MAX   (4u * 1024u * 1024u)
#define JOB_RECORDS_MAX   20000u /* read from the state by one job: a fraction of a second */
#define RECORD_ARENA_BYTES                                                                                   \
    (1024u * 1024u) /* one record: a command's bytes at most, with room for its pointers */

struct mirror_feed {
    struct worker_job job; /* the first member */
    struct state *state;
    struct clock clock;
    void (*moved)(void *context);
    void *context;
    struct worker *worker;
    struct mirror *mirror; /* the job's while one is under way */
    bool joined;
    uint64_t state_seq; /* the newest record in the state */

    bool busy, failed;
    uint64_t seq; /* the last record in the mirror, as of the last finished job */
    uint64_t retry_at_ms;
    struct bytes queue;               /* records, each behind its length */
    uint64_t queue_first, queue_last; /* their seqs */
    bool checked;                     /* the folder was looked through for missing segments */
    char damage[256];                 /* what is missing; "": nothing */

    struct {                /* the job's; the loop reads it when the job is done */
        struct bytes taken; /* what was the queue */
        uint64_t taken_first;
        uint64_t first_seq, tidy_seq; /* where the trail begins; up to where pruned segments are gone */
        uint32_t records;             /* appended by this job */
        bool failed, checked;
        bool abreast; /* the state is as far as the folder */
        char damage[256], message[ERROR_MESSAGE_BYTES];
    } run;
};

/* --- on the worker --- */

static void job_failed(struct mirror_feed *self, const struct error *error)
{
    self->run.failed = true;
    snprintf(self->run.message, sizeof self->run.message, "%s", error->message);
}

static bool append_one(void *context, const struct audit_record *record)
{
    struct mirror_feed *self = context;
    struct error error = {0};
    struct audit_anchor anchor;
    if (mirror_append(self->mirror, record, &error) != ERROR_OK) {
        job_failed(self, &error);
        return false;
    }
    if (audit_anchor_of(record, &anchor))
        self->run.first_seq = anchor.seq + 1;
    return ++self->run.records < JOB_RECORDS_MAX;
}

static bool fits(const struct mirror_feed *self)
{
    return self->run.taken.length > 0 && self->run.taken_first <= mirror_seq(self->mirror) + 1;
}

static void append_taken(struct mirror_feed *self)
{
    const uint8_t *at = self->run.taken.data, *end = at + self->run.taken.length;
    SCOPED_ARENA(arena, RECORD_ARENA_BYTES);
    while (at < end && !self->run.failed) {
        struct audit_record record;
        struct error error = {0};
        const struct span packed = span_of(at + 4, get_u32(at));
        CHECK(packed.bytes <= (size_t)(end - at) - 4, "a record of %zu bytes", packed.bytes);
        if (schema_unpack(&audit_schema, packed, &arena, &record, &error) != ERROR_OK)
            job_failed(self, &error);
        else
            (void)append_one(self, &record);
        at += 4 + packed.bytes;
        arena_clear(&arena);
    }
}

/** Some of what the state has beyond the mirror. */
static void append_stored(struct mirror_feed *self)
{
    struct error error = {0};
    struct audit_anchor anchor;
    struct view *view = state_view(self->state);
    const uint64_t from = mirror_seq(self->mirror) + 1;
    self->run.first_seq = view_audit_anchor(view, &anchor);
    self->run.abreast = view_audit_last(view) + 1 >= from;
    if (from <= view_audit_last(view) &&
        view_audit(view, NULL, true, from, append_one, self, &error) != ERROR_OK)
        job_failed(self, &error);
    state_view_close(self->state, view);
}

/* Removes segments that a prune left behind. The first time that the state is as far as the folder, it also
 * looks for missing segments. */
static void tidy(struct mirror_feed *self)
{
    struct error error = {0};
    size_t removed = 0;
    const char *folder = mirror_folder(self->mirror);
    if (self->run.first_seq > self->run.tidy_seq) {
        if (segments_prune(folder, self->run.first_seq, &removed, &error) == ERROR_OK)
            self->run.tidy_seq = self->run.first_seq;
        else
            log_warn("mirror", "can't remove pruned segments", "error=\"%s\"", error.message);
        if (removed > 0)
            log_info("mirror", "removed pruned segments", "count=%zu first_seq=%llu", removed,
                     (unsigned long long)self->run.first_seq);
    }
    if (self->run.checked || !self->run.abreast)
        return;
    self->run.checked = true;
    if (segments_check(folder, self->run.first_seq, self->run.damage, sizeof self->run.damage, &error) !=
        ERROR_OK)
        snprintf(self->run.damage, sizeof self->run.damage, "%.250s", error.message);
}

static void mirror_work(struct worker_job *job)
{
    struct mirror_feed *self = (struct mirror_feed *)job;
    struct error error = {0};
    self->run.failed = false;
    self->run.records = 0;
    if (fits(self) && self->run.checked)
        append_taken(self);
    else
        append_stored(self);
    if (!self->run.failed && mirror_flush(self->mirror, &error) != ERROR_OK)
        job_failed(self, &error);
    if (!self->run.failed)
        tidy(self);
}

/* --- on the loop --- */

static void tell(struct mirror_feed *self)
{
    if (self->run.failed && !self->failed)
        log_error("mirror", "audit mirror can't be written; changes go on without it", "error=\"%s\"",
                  self->run.message);
    if (!self->run.failed && self->failed)
        log_info("mirror", "audit mirror has caught up", "seq=%llu", (unsigned long long)self->seq);
    if (self->run.checked && !self->checked && self->run.damage[0] != '\0')
        log_error(
            "mirror", "audit mirror is damaged",
            "folder=%s damage=\"%s\" remedy=\"stop this node, move the folder aside, start it: the folder "
            "is written anew from the state\"",
            mirror_folder(self->mirror), self->run.damage);
}

static void mirror_done(struct worker_job *job)
{
    struct mirror_feed *self = (struct mirror_feed *)job;
    self->busy = false;
    self->seq = mirror_seq(self->mirror);
    tell(self);
    if (self->run.checked && !self->checked)
        memcpy(self->damage, self->run.damage, sizeof self->damage);
    self->checked = self->run.checked;
    self->failed = self->run.failed;
    self->retry_at_ms = self->failed ? clock_now_ms(&self->clock) + CATCH_UP_EVERY_MS : 0;
    self->moved(self->context);
    mirror_feed_pump(self);
}

bool mirror_feed_has(const struct mirror_feed *self, uint64_t seq)
{
    return seq <= self->seq || self->failed || self->state_seq > self->seq + JOB_RECORDS_MAX;
}

uint64_t mirror_feed_seq(const struct mirror_feed *self)
{
    return self->seq;
}

bool mirror_feed_failed(const struct mirror_feed *self)
{
    return self->failed;
}

const char *mirror_feed_damage(const struct mirror_feed *self)
{
    return self->damage;
}

void mirror_feed_follow(struct mirror_feed *self, bool joined)
{
    self->joined = joined;
}

void mirror_feed_take(struct mirror_feed *self, uint64_t last_seq, const struct fsm_records *records)
{
    const uint64_t first_seq = records ? last_seq - records->count + 1 : 0;
    self->state_seq = last_seq;
    if (records && records->count == 0)
        return;
    if (!records || first_seq != self->queue_last + 1 ||
        self->queue.length + records->packed.bytes > QUEUE_BYTES_MAX)
        bytes_clear(&self->queue); /* the state has them */
    if (!records || records->packed.bytes > QUEUE_BYTES_MAX)
        return;
    if (self->queue.length == 0)
        self->queue_first = first_seq;
    bytes_append(&self->queue, records->packed.data, records->packed.bytes);
    self->queue_last = last_seq;
}

void mirror_feed_pump(struct mirror_feed *self)
{
    /* After a restart the state may be older than the folder, until the log has caught up. */
    const bool due =
        self->seq < self->state_seq || (self->joined && !self->checked && self->seq == self->state_seq);
    if (self->busy || !self->worker || !due || self->retry_at_ms > clock_now_ms(&self->clock))
        return;
    const struct bytes taken = self->run.taken;
    self->run.taken = self->queue;
    self->run.taken_first = self->queue_first;
    self->queue = taken;
    bytes_clear(&self->queue);
    self->busy = true;
    self->job = (struct worker_job){.work = mirror_work, .done = mirror_done};
    worker_submit(self->worker, &self->job);
}

/* --- life --- */

enum error_code mirror_feed_open(const struct mirror_feed_options *options, struct mirror_feed **out,
                                 struct error *error)
{
    char folder[1100];
    struct fsm_state state;
    struct mirror_feed *self = memory_zero(1, sizeof *self);
    snprintf(folder, sizeof folder, "%s/audit", options->data_dir);
    if (mirror_open(folder, options->segment_bytes, &self->mirror, error) != ERROR_OK ||
        worker_open(options->loop, "mirror", &self->worker, error) != ERROR_OK) {
        mirror_close(self->mirror);
        free(self);
        return error->code;
    }
    state_describe(options->state, &state);
    self->state = options->state;
    self->state_seq = state.audit_seq;
    self->clock = options->clock;
    self->moved = options->moved;
    self->context = options->context;
    self->seq = mirror_seq(self->mirror);
    bytes_init(&self->queue, 0);
    bytes_init(&self->run.taken, 0);
    *out = self;
    return ERROR_OK;
}

void mirror_feed_close(struct mirror_feed *self)
{
    if (!self)
        return;
    struct worker *worker = self->worker;
    worker_drain(worker); /* what was applied last reaches the folder */
    self->worker = NULL;  /* no job after these */
    worker_close(worker);
    mirror_close(self->mirror);
    bytes_done(&self->queue);
    bytes_done(&self->run.taken);
    free(self);
}
