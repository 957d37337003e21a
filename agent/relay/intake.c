#include "agent/relay/intake.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "agent/relay/intake_walk.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/logger.h"

/* Not fuzzed. Input: digits of a name that the agent has given a file itself */

#define BATCH_BYTES_MAX (64u * 1024u * 1024u) /* so that the first ones don't wait for the last */
#define OF_STREAM_MAX                                                                                        \
    (INTAKE_SORTED_MAX /                                                                                     \
     8u) /* files in one look: finding and sorting them costs about as much as taking so many */
#define READ_BYTES  (256u * 1024u)
#define REST_MS     30000u
#define TELL_MS     60000u /* between two warnings; `edgectl relay status` has the newest */
#define MEMORY      (LEDGER_BATCH_MAX * 2u * 1024u)
#define FOLDERS_MAX 64u /* that a batch holds open */
#define IDLE_CPU_MS 50u /* a look that finds nothing and takes longer is followed by a rest ... */
#define IDLE_FACTOR 9u  /* ... so many times as long */

/** A file that was copied, as it was. */
struct taken {
    char name[SEGMENT_NAME_BYTES_MAX + 1]; /* in its folder */
    int folder, watch;
    struct stat before;
};

struct held_folder {
    int fd;
    dev_t device;
    ino_t inode;
};

struct intake {
    const struct relay_settings *settings;
    struct segment_store *store;
    struct ledger *ledger;
    uint8_t *data; /* READ_BYTES */
    struct arena arena;
    struct segment segments[LEDGER_BATCH_MAX];
    struct taken *taken;
    size_t count;
    uint64_t bytes;
    struct held_folder
        folders[FOLDERS_MAX]; /* of those files; a folder may be renamed before they are removed */
    size_t folder_count;

    struct quiet *quiet;
    size_t of_stream, of_look; /* files that were taken in */
    struct error hitch;        /* why a file wasn't, in this look */
    struct error stuck_why;
    bool left;     /* there may be files aside */
    bool is_empty; /* the last look met no file to take, and nothing happened meanwhile */
    uint64_t
        rests_until_ms; /* files can't be removed and would be copied again and again, or looks cost much */
    uint64_t tell_ms;   /* the next warning comes then at the earliest */
    char told[ERROR_MESSAGE_BYTES];

    atomic_bool stopping;
    pthread_mutex_t lock;
    struct error trouble;
    _Atomic uint64_t stuck;
};

/* --- one file --- */

/** @return ERROR_BUSY: it changes just now */
static enum error_code copy(struct intake *self, int fd, const struct stat *before,
                            struct segment_draft *draft, struct error *error)
{
    struct stat after;
    uint64_t done = 0;
    ssize_t got;
    while ((got = read(fd, self->data, READ_BYTES)) != 0) {
        if (got < 0 && errno == EINTR)
            continue;
        if (got < 0)
            return error_set(error, ERROR_IO, "it can't be read: %s", strerror(errno));
        if (segment_store_add(draft, self->data, (size_t)got, error) != ERROR_OK)
            return error->code;
        done += (uint64_t)got;
        if (done > (uint64_t)before->st_size || atomic_load(&self->stopping))
            break; /* it grows, or the agent ends */
    }
    return fstat(fd, &after) == 0 && segment_store_same_file(before, &after) &&
                   done == (uint64_t)after.st_size
               ? ERROR_OK
               : error_set(error, ERROR_BUSY, "it is still being written");
}

/** Its `ctime` as it was when it had its name. */
static uint64_t changed_ns(const char *name, const struct stat *file)
{
    return intake_is_aside(name)
               ? strtoull(name + strlen(INTAKE_ASIDE), NULL, 16)
               : (uint64_t)file->st_ctim.tv_sec * 1000000000u + (uint64_t)file->st_ctim.tv_nsec;
}

/** A file that is found again after a crash is the same; whoever writes one anew makes another one. */
static enum error_code finish(struct intake *self, struct segment_draft *draft,
                              const struct intake_file *file, const struct stat *status, struct error *error)
{
    const uint64_t changed = changed_ns(file->entry, status);
    const uint64_t event[] = {status->st_ino, (uint64_t)status->st_mtim.tv_sec,
                              (uint64_t)status->st_mtim.tv_nsec, changed / 1000000000u,
                              changed % 1000000000u};
    segment_store_date(draft, status->st_mtim);
    return segment_store_finish(draft, file->stream, span_text(file->name), span_of(event, sizeof event),
                                clock_utc_ms(), &self->arena, &self->segments[self->count], error);
}

/** One that is aside can't be opened any more. */
static bool is_done(struct intake *self, const struct intake_file *file, int fd, const struct stat *status)
{
    return (intake_is_aside(file->entry) && quiet_writers(fd) == WRITERS_NONE) ||
           quiet_is_done(self->quiet, file->watch, file->entry, fd, status, clock_monotonic_ms());
}

/** Keeps the file's folder open for the batch. */
static enum error_code hold_folder(struct intake *self, const struct intake_file *file, struct taken *taken,
                                   struct error *error)
{
    struct stat folder;
    size_t place = 0;
    if (fstat(file->folder, &folder) != 0)
        return error_set(error, ERROR_IO, "its folder can't be read: %s", strerror(errno));
    while (place < self->folder_count &&
           (self->folders[place].inode != folder.st_ino || self->folders[place].device != folder.st_dev))
        place++;
    if (place == self->folder_count) {
        const int fd = fcntl(file->folder, F_DUPFD_CLOEXEC, 0);
        if (fd < 0)
            return error_set(error, ERROR_IO, "its folder can't be opened: %s", strerror(errno));
        self->folders[self->folder_count++] = (struct held_folder){fd, folder.st_dev, folder.st_ino};
    }
    taken->folder = self->folders[place].fd;
    taken->watch = file->watch;
    return ERROR_OK;
}

/** Copies the file, and notes it for the next write.
 * @return ERROR_NOT_FOUND: it is gone, or no file, or isn't done yet */
static enum error_code take(struct intake *self, const struct intake_file *file, struct error *error)
{
    struct taken *taken = &self->taken[self->count];
    struct segment_draft *draft = NULL;
    const int fd = openat(file->folder, file->entry, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0 && errno != ENOENT && errno != ELOOP)
        return error_set(error, ERROR_IO, "it can't be opened: %s", strerror(errno));
    if (fd < 0 || fstat(fd, &taken->before) != 0 || !S_ISREG(taken->before.st_mode) ||
        !is_done(self, file, fd, &taken->before)) {
        if (fd >= 0)
            close(fd);
        return ERROR_NOT_FOUND;
    }
    enum error_code code = hold_folder(self, file, taken, error);
    if (code == ERROR_OK)
        code =
            ledger_begin_segment(self->ledger, file->stream, (uint64_t)taken->before.st_size, &draft, error);
    if (code == ERROR_OK) {
        code = copy(self, fd, &taken->before, draft, error);
        if (code != ERROR_OK)
            segment_store_drop(draft);
        else
            code = finish(self, draft, file, &taken->before, error);
    }
    close(fd);
    if (code != ERROR_OK)
        return code;
    memcpy(taken->name, file->entry, strlen(file->entry) + 1);
    self->bytes += (uint64_t)taken->before.st_size;
    self->count++;
    return ERROR_OK;
}

/* --- a batch --- */

/** Whether it is another one than that, or a program still writes to it. */
static bool is_touched(int folder, const char *name, const struct stat *only)
{
    struct stat now;
    if (fstatat(folder, name, &now, AT_SYMLINK_NOFOLLOW) != 0 || !segment_store_same_file(&now, only))
        return true;
    const int fd = openat(folder, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    const bool touched = fd >= 0 && quiet_writers(fd) == WRITERS_SOME;
    if (fd >= 0)
        close(fd);
    return touched;
}

/** Removes a file that was taken in, and never another one. @return false, with errno */
static bool remove_taken(struct intake *self, const struct taken *taken)
{
    const int folder = taken->folder;
    char aside[SEGMENT_NAME_BYTES_MAX + 1];
    if (intake_is_aside(taken->name))
        return is_touched(folder, taken->name, &taken->before) ||
               segment_store_take_away(self->store, folder, taken->name);
    snprintf(aside, sizeof aside, INTAKE_ASIDE "%016" PRIx64 "-%.*s", changed_ns(taken->name, &taken->before),
             (int)(SEGMENT_NAME_BYTES_MAX - INTAKE_ASIDE_BYTES), taken->name);
    if (renameat(folder, taken->name, folder, aside) != 0)
        return errno == ENOENT;
    if (!is_touched(folder, aside, &taken->before))
        return segment_store_take_away(self->store, folder, aside);
    if (renameat2(folder, aside, folder, taken->name, RENAME_NOREPLACE) != 0)
        self->left = true;
    return true;
}

/** Writes down what was copied, and removes the files that are still what they were. */
static enum error_code commit(struct intake *self, struct error *error)
{
    struct stat now;
    int fault = 0;
    if (segment_store_sync(self->store, &self->segments[0], error) != ERROR_OK)
        return error->code;
    if (ledger_add(self->ledger, self->segments, self->count, error) != ERROR_OK)
        return error->code;
    for (size_t i = 0; i < self->count; i++) {
        const struct taken *taken = &self->taken[i];
        quiet_forget(self->quiet, taken->watch, taken->name);
        if (fstatat(taken->folder, taken->name, &now, AT_SYMLINK_NOFOLLOW) == 0 &&
            segment_store_same_file(&now, &taken->before) && !remove_taken(self, taken))
            fault = errno;
    }
    return fault == 0 ? ERROR_OK
                      : error_set(error, ERROR_IO,
                                  "it was taken in, and can't be removed: %s; may edged write there?",
                                  strerror(fault));
}

/** @return false: it has failed */
static bool end_batch(struct intake *self, const char *stream)
{
    struct error error = {0};
    const enum error_code code = self->count > 0 ? commit(self, &error) : ERROR_OK;
    if (code == ERROR_IO)
        self->rests_until_ms = clock_monotonic_ms() + REST_MS;
    if (code != ERROR_OK) {
        self->hitch = error;
        (void)error_prefix(&self->hitch, "a file of %s stays in the outbox", stream);
    }
    self->of_look += code == ERROR_OK ? self->count : 0;
    self->count = 0;
    self->bytes = 0;
    arena_clear(&self->arena);
    while (self->folder_count > 0)
        close(self->folders[--self->folder_count].fd);
    return code == ERROR_OK;
}

/* --- a look --- */

/** Whether others may be taken in all the same: it is large, and no room will come of what is on its way. */
static bool is_alone_too_large(const struct intake *self)
{
    const uint64_t bytes = (uint64_t)self->taken[self->count].before.st_size;
    uint64_t counts[RECORD_STATES];
    if (bytes > self->settings->store_bytes)
        return true;
    ledger_counts(self->ledger, counts);
    return bytes > READ_BYTES && self->count == 0 &&
           counts[RECORD_SCHEDULED] + counts[RECORD_INFLIGHT] + counts[RECORD_FAILED] == 0;
}

static bool visit_file(void *context, const struct intake_file *file)
{
    struct intake *self = context;
    struct error error = {0};
    const enum error_code code = take(self, file, &error);
    self->is_empty = false;
    if (code != ERROR_OK && code != ERROR_NOT_FOUND) {
        self->hitch = error;
        intake_blame(&self->hitch, file->stream, file->name);
    }
    self->of_stream += code == ERROR_OK;
    if ((code == ERROR_NO_SPACE && !is_alone_too_large(self)) || self->of_stream == OF_STREAM_MAX ||
        self->bytes > BATCH_BYTES_MAX)
        return false;
    return (self->folder_count < FOLDERS_MAX && self->count < LEDGER_BATCH_MAX) ||
           end_batch(self, file->stream);
}

static void end_stream(void *context, const char *stream)
{
    struct intake *self = context;
    self->of_stream = 0;
    (void)end_batch(self, stream);
}

/** Several files would take turns in the log, and some reasons have numbers that change. */
static void tell(struct intake *self, const char *trouble)
{
    const uint64_t now_ms = clock_monotonic_ms();
    if (now_ms < self->tell_ms || strcmp(trouble, self->told) == 0)
        return;
    snprintf(self->told, sizeof self->told, "%s", trouble);
    if (!trouble[0])
        return;
    log_warn("relay", "a file isn't taken in", "why=\"%s\"", trouble);
    self->tell_ms = now_ms + TELL_MS;
}

static void note_trouble(struct intake *self, const struct intake_walk *walk)
{
    struct error said = {0};
    if (!walk->partial || walk->stuck > atomic_load(&self->stuck)) { /* what it hasn't seen isn't gone */
        atomic_store(&self->stuck, walk->stuck);
        self->stuck_why = walk->example;
    }
    const uint64_t stuck = atomic_load(&self->stuck);
    const bool hitch = self->hitch.code != ERROR_OK;
    const struct error *first = hitch ? &self->hitch : &self->stuck_why;
    if (stuck > (hitch ? 0 : 1))
        (void)error_set(&said, first->code, "%.420s (%" PRIu64 " %s there will never be taken)",
                        first->message, stuck, stuck == 1 ? "file" : "files");
    else
        said = *first;
    pthread_mutex_lock(&self->lock);
    self->trouble = said;
    pthread_mutex_unlock(&self->lock);
    tell(self, said.message);
}

static uint64_t thread_cpu_ms(void)
{
    struct timespec used = {0};
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    return (uint64_t)used.tv_sec * 1000 + (uint64_t)used.tv_nsec / 1000000;
}

void intake_stop(struct intake *self)
{
    atomic_store(&self->stopping, true);
}

size_t intake_look(struct intake *self)
{
    struct intake_walk walk = {.settings = self->settings,
                               .quiet = self->quiet,
                               .visit = visit_file,
                               .end = end_stream,
                               .context = self,
                               .aside_first = self->left};
    if (clock_monotonic_ms() < self->rests_until_ms) {
        quiet_listen(self->quiet, clock_monotonic_ms());
        self->is_empty = false;
        return 0;
    }
    const uint64_t began_ms = thread_cpu_ms(), news = quiet_news(self->quiet);
    self->hitch = (struct error){0};
    self->of_look = 0;
    self->left = false;
    self->is_empty = true;
    intake_walk(&walk);
    self->left = self->left || walk.met_aside;
    self->is_empty = self->is_empty && !self->left && quiet_news(self->quiet) == news;
    note_trouble(self, &walk);
    const uint64_t used_ms = thread_cpu_ms() - began_ms, rest_ms = used_ms * IDLE_FACTOR;
    if (self->of_look == 0 && used_ms > IDLE_CPU_MS && self->rests_until_ms < clock_monotonic_ms())
        self->rests_until_ms = clock_monotonic_ms() + (rest_ms < REST_MS ? rest_ms : REST_MS);
    return self->of_look;
}

int intake_rest_fd(const struct intake *self)
{
    return self->is_empty ? quiet_fd(self->quiet) : -1;
}

uint64_t intake_stuck(const struct intake *self)
{
    return atomic_load(&self->stuck);
}

void intake_trouble(struct intake *self, char out[ERROR_MESSAGE_BYTES])
{
    pthread_mutex_lock(&self->lock);
    memcpy(out, self->trouble.message, sizeof self->trouble.message);
    pthread_mutex_unlock(&self->lock);
}

/* --- another way in --- */

enum error_code intake_check(const struct relay_settings *settings, const char *stream, struct span name,
                             struct error *error)
{
    if (!name_valid(stream))
        return error_set(error, ERROR_INVALID, "a stream is named with letters, digits and ._-");
    if (!segment_name_valid(name))
        return error_set(error, ERROR_INVALID, SEGMENT_NAME_RULE);
    for (size_t i = 0; i < settings->peer_count; i++)
        if (relay_peer_wants(&settings->peers[i], stream))
            return ERROR_OK;
    return error_set(error, ERROR_NOT_FOUND, "no peer takes the stream %s; see relay.peers in the settings",
                     stream);
}

enum error_code intake_put(struct segment_store *store, struct ledger *ledger, struct segment_draft *draft,
                           const char *stream, struct span name, const char *key, uint64_t wall_ms,
                           char id[SEGMENT_ID_TEXT_BYTES], struct error *error)
{
    struct segment segment;
    uint8_t event[16];
    random_bytes(event, sizeof event);
    SCOPED_ARENA(arena, 8192);
    enum error_code code =
        segment_store_finish(draft, stream, name, key ? span_text(key) : span_of(event, sizeof event),
                             wall_ms, &arena, &segment, error);
    const bool finished = code == ERROR_OK;
    if (finished)
        code = segment_store_sync(store, &segment, error);
    if (code == ERROR_OK)
        code = ledger_add(ledger, &segment, 1, error);
    if (code == ERROR_OK)
        hex_encode(segment.id.data, segment.id.bytes, id);
    else if (finished)
        ledger_refuse(ledger, segment.id);
    return code;
}

/* --- life --- */

struct intake *intake_open(const struct relay_settings *settings, struct segment_store *store,
                           struct ledger *ledger)
{
    struct intake *self = memory_zero(1, sizeof *self);
    self->settings = settings;
    self->store = store;
    self->ledger = ledger;
    self->data = memory_new(READ_BYTES);
    self->quiet = quiet_open(settings->settle_ms);
    self->left = true;
    self->taken = memory_zero(LEDGER_BATCH_MAX + 1, sizeof *self->taken);
    arena_init(&self->arena, MEMORY);
    pthread_mutex_init(&self->lock, NULL);
    return self;
}

void intake_close(struct intake *self)
{
    if (!self)
        return;
    pthread_mutex_destroy(&self->lock);
    quiet_close(self->quiet);
    arena_done(&self->arena);
    free(self->taken);
    free(self->data);
    free(self);
}
