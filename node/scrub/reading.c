#include "node/scrub/reading.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/check.h"
#include "base/disk/disk.h"
#include "base/disk/path.h"

struct reading {
    struct worker_job slice, end; /* the worker runs them in order */
    struct pace *pace;
    struct state *state;
    struct state_hold *hold;
    struct contents *contents;
    char copy_path[PATH_TEXT_BYTES]; /* "": the store itself is read */
    struct fsm *copy;
    uint64_t term, slice_bytes;
    struct reading_result {
        struct contents_progress progress;
        struct error error;
    } seen, made; /* the second is the worker's */
};

void reading_want(struct service *service, uint64_t index)
{
    struct state_hold *hold = state_hold(service->state);
    contents_want(state_held(hold), index);
    state_release(service->state, hold);
}

static void drop_from_page_cache(void *folder, const char *name)
{
    char path[PATH_TEXT_BYTES];
    path_join(path, folder, name);
    const int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0)
        return;
    (void)posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
    close(file);
}

/* A checkpoint links the same files, and has a block cache of its own. A start removes one that is left over. */
static enum error_code open_copy(struct reading *self, struct error *error)
{
    char parent[PATH_TEXT_BYTES];
    path_join(parent, self->pace->service->config->data_dir, "checkpoints");
    if (disk_folder_make(parent, error) != ERROR_OK || disk_remove(self->copy_path, error) != ERROR_OK ||
        fsm_checkpoint(state_held(self->hold), self->copy_path, error) != ERROR_OK ||
        disk_list(self->copy_path, drop_from_page_cache, self->copy_path, error) != ERROR_OK ||
        fsm_open_read(self->copy_path, &self->copy, error) != ERROR_OK)
        return error->code;
    self->contents = contents_take(self->copy, 0);
    return self->contents != NULL ? ERROR_OK : error_set(error, ERROR_IO, "the meta record can't be read");
}

static void read_slice(struct worker_job *job)
{
    struct reading *self = (struct reading *)job;
    struct error *error = &self->made.error;
    if (self->contents != NULL || open_copy(self, error) == ERROR_OK)
        (void)!contents_read(self->contents, self->slice_bytes, &self->made.progress, error);
    if (self->copy != NULL)
        (void)fsm_damage(self->copy, error); /* also a block that the disk can't read */
}

static void end_slice(struct worker_job *job)
{
    struct reading *self = (struct reading *)job;
    pace_end_slice(self->pace, self->made.progress.bytes - self->seen.progress.bytes);
    self->seen = self->made;
}

struct reading *reading_new(struct pace *pace, uint64_t index)
{
    struct state *state = pace->service->state;
    struct state_hold *hold = state_hold(state);
    struct contents *contents = contents_take(state_held(hold), index);
    if (contents == NULL) {
        state_release(state, hold);
        return NULL;
    }
    struct reading *self = memory_new(sizeof *self);
    *self = (struct reading){.pace = pace,
                             .state = state,
                             .hold = hold,
                             .contents = contents,
                             .term = contents_term(contents),
                             .slice_bytes = pace_slice_bytes(pace)};
    return self;
}

struct reading *reading_new_from_disk(struct pace *pace)
{
    struct state *state = pace->service->state;
    struct reading *self = memory_new(sizeof *self);
    *self = (struct reading){
        .pace = pace, .state = state, .hold = state_hold(state), .slice_bytes = pace_slice_bytes(pace)};
    path_join(self->copy_path, pace->service->config->data_dir, "checkpoints/scrub");
    return self;
}

static struct reading *find_owner(struct worker_job *end)
{
    return (struct reading *)(void *)((char *)end - offsetof(struct reading, end));
}

/* The last reader of a replaced store closes it, which waits for the disk. */
static void release_store(struct worker_job *job)
{
    struct reading *self = find_owner(job);
    struct error error = {0};
    contents_free(self->contents);
    fsm_close(self->copy);
    if (self->copy_path[0] != '\0')
        (void)!disk_remove(self->copy_path, &error); /* or the next pass does */
    state_release(self->state, self->hold);
}

static void free_memory(struct worker_job *job)
{
    free(find_owner(job));
}

void reading_free(struct reading *self)
{
    if (self == NULL)
        return;
    self->end = (struct worker_job){.work = release_store, .done = free_memory};
    worker_submit(self->pace->worker, &self->end);
}

uint64_t reading_term(const struct reading *self)
{
    return self->term;
}

const struct error *reading_turn(struct reading *self, struct contents_progress *out)
{
    *out = self->seen.progress;
    if (self->seen.error.code != ERROR_OK)
        return &self->seen.error;
    if (!out->is_over && pace_begin_slice(self->pace)) {
        self->slice = (struct worker_job){.work = read_slice, .done = end_slice};
        worker_submit(self->pace->worker, &self->slice);
    }
    return NULL;
}
