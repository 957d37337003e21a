#include "node/state/checkpoints.h"

#include <jansson.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/disk/disk.h"
#include "base/hash.h"
#include "base/logger.h"
#include "base/process/worker.h"
#include "node/state/manifest.h"

#define PATH_BYTES 1300u
#define RECHECK_MS 60000u /* a damaged store is read again so often, in case its disk has recovered */

struct checkpoint {
    struct worker_job job;
    struct checkpoint *next;
    struct checkpoints *owner;
    char id[CHECKPOINT_ID_BYTES], folder[PATH_BYTES];
    json_t *manifest; /* once made; not changed afterwards */
    uint64_t read_ms;
    bool ready, removing;
    bool doubted; /* the store is condemned, or another one was fetched just now and may have been damaged */
    struct error error;
    void (*done)(void *context, const struct json_t *manifest, const struct error *error);
    void *context;
};

struct checkpoints {
    char folder[1100];
    struct state *state;
    struct worker *worker;
    struct clock clock;
    uint32_t count;       /* the loop's, removing ones included */
    uint64_t recheck_ms;  /* the loop's: a condemned store isn't read for another node before */
    pthread_mutex_t lock; /* guards the list, read_ms, ready */
    struct checkpoint *list;
};

static uint64_t now_of(const struct checkpoints *self)
{
    return clock_now_ms(&self->clock);
}

/* --- making one: on the worker --- */

static void make_work(struct worker_job *job)
{
    struct checkpoint *self = (struct checkpoint *)job;
    if (disk_folder_make(self->owner->folder, &self->error) != ERROR_OK)
        return;
    struct state_hold *hold = state_hold(self->owner->state);
    enum error_code code = self->doubted ? fsm_verify(state_held(hold), &self->error) : ERROR_OK;
    if (code == ERROR_OK)
        code = fsm_checkpoint(state_held(hold), self->folder, &self->error);
    state_release(self->owner->state, hold);
    if (code == ERROR_OK)
        (void)!manifest_make(self->folder, self->id, &self->manifest, &self->error);
}

/* --- the list --- */

static void unlink_checkpoint(struct checkpoints *self, struct checkpoint *checkpoint)
{
    pthread_mutex_lock(&self->lock);
    struct checkpoint **link = &self->list;
    while (*link != checkpoint)
        link = &(*link)->next;
    *link = checkpoint->next;
    pthread_mutex_unlock(&self->lock);
}

static void remove_work(struct worker_job *job)
{
    struct checkpoint *self = (struct checkpoint *)job;
    struct error error = {0};
    if (disk_remove(self->folder, &error) != ERROR_OK)
        log_warn("checkpoints", "can't remove the folder", "folder=%s error=\"%s\"", self->folder,
                 error.message);
}

static void remove_done(struct worker_job *job)
{
    struct checkpoint *self = (struct checkpoint *)job;
    self->owner->count--;
    json_decref(self->manifest);
    free(self);
}

static void remove_later(struct checkpoint *self)
{
    unlink_checkpoint(self->owner, self);
    self->job = (struct worker_job){.work = remove_work, .done = remove_done};
    worker_submit(self->owner->worker, &self->job);
}

static void make_done(struct worker_job *job)
{
    struct checkpoint *self = (struct checkpoint *)job;
    bool good = self->error.code == ERROR_OK;
    pthread_mutex_lock(&self->owner->lock);
    self->ready = good;
    self->read_ms = now_of(self->owner);
    pthread_mutex_unlock(&self->owner->lock);
    self->done(self->context, good ? self->manifest : NULL, good ? NULL : &self->error);
    if (!good)
        remove_later(self);
}

/** A checkpoint that can be read, which counts as reading it; NULL: it isn't there. Under the lock. */
static struct checkpoint *find(struct checkpoints *self, const char *id)
{
    for (struct checkpoint *at = self->list; at; at = at->next)
        if (at->ready && strcmp(at->id, id) == 0) {
            at->read_ms = now_of(self);
            return at;
        }
    return NULL;
}

enum error_code checkpoints_make(struct checkpoints *self, const char *again,
                                 void (*done)(void *context, const struct json_t *manifest,
                                              const struct error *error),
                                 void *context, struct error *error)
{
    pthread_mutex_lock(&self->lock);
    const struct checkpoint *earlier = find(self, again);
    pthread_mutex_unlock(&self->lock);
    if (earlier) { /* the loop removes them, and nobody else */
        done(context, earlier->manifest, NULL);
        return ERROR_OK;
    }
    if (self->count >= CHECKPOINTS_MAX)
        return error_set(error, ERROR_BUSY, "%u checkpoints are being fetched already; retry later",
                         self->count);
    const char *damage = state_condemned(self->state);
    if (damage && now_of(self) < self->recheck_ms)
        return error_set(error, ERROR_UNAVAILABLE, "this node's state is damaged: %.300s", damage);
    if (damage)
        self->recheck_ms = now_of(self) + RECHECK_MS;
    struct checkpoint *checkpoint = memory_zero(1, sizeof *checkpoint);
    checkpoint->owner = self;
    checkpoint->done = done;
    checkpoint->context = context;
    random_id(checkpoint->id);
    snprintf(checkpoint->folder, sizeof checkpoint->folder, "%s/%s", self->folder, checkpoint->id);
    checkpoint->job = (struct worker_job){.work = make_work, .done = make_done};
    pthread_mutex_lock(&self->lock);
    checkpoint->doubted = damage != NULL || self->list != NULL;
    checkpoint->next = self->list;
    self->list = checkpoint;
    pthread_mutex_unlock(&self->lock);
    self->count++;
    worker_submit(self->worker, &checkpoint->job);
    return ERROR_OK;
}

static bool names(const json_t *manifest, const char *file)
{
    size_t i;
    json_t *row;
    json_array_foreach(json_object_get(manifest, "files"), i, row)
    {
        if (strcmp(json_string_value(json_object_get(row, "name")), file) == 0)
            return true;
    }
    return false;
}

enum error_code checkpoints_file(struct checkpoints *self, const char *checkpoint_id, const char *file,
                                 struct bytes *path, struct error *error)
{
    enum error_code code = ERROR_NOT_FOUND;
    pthread_mutex_lock(&self->lock);
    const struct checkpoint *checkpoint = find(self, checkpoint_id);
    if (checkpoint && names(checkpoint->manifest, file)) {
        bytes_printf(path, "%s/%s", checkpoint->folder, file);
        code = ERROR_OK;
    }
    pthread_mutex_unlock(&self->lock);
    if (code != ERROR_OK)
        return error_set(error, code, "no file \"%.80s\" of a checkpoint \"%.40s\"; ask for a new checkpoint",
                         file, checkpoint_id);
    return ERROR_OK;
}

void checkpoints_sweep(struct checkpoints *self)
{
    uint64_t now = now_of(self);
    struct checkpoint *stale = NULL;
    pthread_mutex_lock(&self->lock);
    for (struct checkpoint *at = self->list; at && !stale; at = at->next)
        if (at->ready && now >= at->read_ms + CHECKPOINT_UNREAD_MS)
            stale = at;
    pthread_mutex_unlock(&self->lock);
    if (stale)
        remove_later(stale);
}

struct checkpoints *checkpoints_open(const char *data_dir, struct state *state, struct worker *worker,
                                     struct clock clock)
{
    struct checkpoints *self = memory_zero(1, sizeof *self);
    snprintf(self->folder, sizeof self->folder, "%s/checkpoints", data_dir);
    self->state = state;
    self->worker = worker;
    self->clock = clock;
    CHECK(pthread_mutex_init(&self->lock, NULL) == 0, "a mutex needs only memory");
    return self;
}

void checkpoints_close(struct checkpoints *self)
{
    if (!self)
        return;
    while (self->list) {
        struct checkpoint *checkpoint = self->list;
        self->list = checkpoint->next;
        json_decref(checkpoint->manifest);
        free(checkpoint);
    }
    struct error error = {0};
    if (disk_remove(self->folder, &error) != ERROR_OK)
        log_warn("checkpoints", "can't remove the folder", "folder=%s error=\"%s\"", self->folder,
                 error.message);
    pthread_mutex_destroy(&self->lock);
    free(self);
}
