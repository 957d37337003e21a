#include "node/files/file_jobs.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"

#define FETCH_MS    30000u /* that a job outlives its last request */
#define SPREAD_MS   5000u  /* short, so that no count of copies is old */
#define PAUSE_MS    200u
#define CATCH_UP_MS 2000u /* that a chunk waits for those before it */

struct file_jobs {
    pthread_mutex_t lock;
    pthread_cond_t wake;
    bool is_stopped;
    struct file_job all[FILE_JOBS_MAX];
};

/* @return that job, else a free place that is emptied for it, else NULL */
static struct file_job *find_job(struct file_jobs *self, const struct file_id *id, enum file_job_kind kind,
                                 uint64_t now_ms)
{
    struct file_job *unused = NULL;
    for (struct file_job *job = self->all; job < self->all + FILE_JOBS_MAX; job++)
        if (job->until_ms <= now_ms)
            unused = job;
        else if (job->kind == kind && file_id_same(&job->id, id))
            return job;
    if (unused != NULL)
        *unused = (struct file_job){.id = *id, .kind = kind};
    return unused;
}

struct file_job file_jobs_ask(struct file_jobs *self, const struct file_id *id, enum file_job_kind kind)
{
    const uint64_t now_ms = clock_monotonic_ms();
    struct file_job found = {.failure = "too many archives are being copied"};
    pthread_mutex_lock(&self->lock);
    struct file_job *job = find_job(self, id, kind, now_ms);
    if (job != NULL) {
        job->until_ms = now_ms + (kind == FILE_SPREAD ? SPREAD_MS : FETCH_MS);
        found = *job;
        pthread_cond_broadcast(&self->wake);
    }
    pthread_mutex_unlock(&self->lock);
    return found;
}

void file_jobs_catch_up(struct file_jobs *self, const struct file_id *id, uint64_t total_bytes,
                        uint64_t wanted_bytes)
{
    const uint64_t now_ms = clock_monotonic_ms(), until_ms = now_ms + CATCH_UP_MS;
    pthread_mutex_lock(&self->lock);
    struct file_job *job = find_job(self, id, FILE_CATCH_UP, now_ms);
    if (job != NULL && job->until_ms == 0) {
        job->until_ms = now_ms + FETCH_MS;
        job->total_bytes = total_bytes;
        job->wanted_bytes = wanted_bytes;
        pthread_cond_broadcast(&self->wake);
        while (job->kind == FILE_CATCH_UP && job->until_ms != 0 && !self->is_stopped &&
               clock_monotonic_ms() < until_ms)
            (void)clock_wait(&self->wake, &self->lock, until_ms);
    }
    pthread_mutex_unlock(&self->lock);
}

uint64_t file_jobs_count_fetches(struct file_jobs *self)
{
    const uint64_t now_ms = clock_monotonic_ms();
    uint64_t count = 0;
    pthread_mutex_lock(&self->lock);
    for (const struct file_job *job = self->all; job < self->all + FILE_JOBS_MAX; job++)
        count +=
            job->kind == FILE_FETCH && job->until_ms > now_ms && (job->due_ms == 0 || job->total_bytes > 0);
    pthread_mutex_unlock(&self->lock);
    return count;
}

bool file_jobs_take(struct file_jobs *self, uint64_t until_ms, struct file_job *out)
{
    bool is_taken = false;
    pthread_mutex_lock(&self->lock);
    for (uint64_t now_ms; !is_taken && !self->is_stopped && (now_ms = clock_monotonic_ms()) < until_ms;) {
        *out = (struct file_job){.due_ms = until_ms};
        for (const struct file_job *job = self->all; job < self->all + FILE_JOBS_MAX; job++)
            if (job->until_ms > now_ms && job->due_ms < out->due_ms)
                *out = *job;
        is_taken = out->due_ms <= now_ms;
        if (!is_taken)
            (void)clock_wait(&self->wake, &self->lock, out->due_ms);
    }
    pthread_mutex_unlock(&self->lock);
    return is_taken;
}

void file_jobs_put(struct file_jobs *self, const struct file_job *job, bool has_received)
{
    const uint64_t now_ms = clock_monotonic_ms();
    pthread_mutex_lock(&self->lock);
    struct file_job *kept = find_job(self, &job->id, job->kind, now_ms);
    if (kept != NULL) {
        const uint64_t until_ms = job->until_ms == 0 ? 0 : has_received ? now_ms + FETCH_MS : kept->until_ms;
        *kept = *job;
        kept->until_ms = until_ms;
        kept->due_ms = now_ms + (has_received ? 0 : PAUSE_MS);
        pthread_cond_broadcast(&self->wake);
    }
    pthread_mutex_unlock(&self->lock);
}

void file_jobs_stop(struct file_jobs *self)
{
    pthread_mutex_lock(&self->lock);
    self->is_stopped = true;
    pthread_cond_broadcast(&self->wake);
    pthread_mutex_unlock(&self->lock);
}

struct file_jobs *file_jobs_new(void)
{
    struct file_jobs *self = memory_zero(1, sizeof *self);
    pthread_mutex_init(&self->lock, NULL);
    pthread_cond_init(&self->wake, NULL);
    return self;
}

void file_jobs_free(struct file_jobs *self)
{
    pthread_cond_destroy(&self->wake);
    pthread_mutex_destroy(&self->lock);
    free(self);
}
