#include "node/relay/intake.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/disk.h"
#include "base/hash.h"
#include "base/logger.h"
#include "base/path.h"
#include "node/relay/quiet.h"

#define BATCH_BYTES_MAX (64u * 1024u * 1024u) /* so that the first ones don't wait for the last */
#define READ_BYTES      (256u * 1024u)
#define REST_MS         30000u
#define TELL_MS         60000u /* between two warnings; `edgectl relay status` has the newest */
#define MEMORY          (LEDGER_BATCH_MAX * 2u * 1024u)
#define ASIDE           ".edged-"
#define ASIDE_BYTES     (sizeof ASIDE - 1 + 16 + 1) /* before the name */

/** A file that was copied, as it was. */
struct taken {
    char name[SEGMENT_NAME_BYTES_MAX + 1];
    struct stat before;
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

    struct quiet *quiet;
    int watch;               /* the folder that is looked into; see quiet_watch() */
    bool troubled;           /* in this look */
    bool left;               /* there may be files aside */
    uint64_t rests_until_ms; /* files can't be removed: they would be copied again and again */
    uint64_t tell_ms;        /* the next warning comes then at the earliest */
    char told[ERROR_MESSAGE_BYTES];

    atomic_bool stopping;
    pthread_mutex_t lock;
    struct error trouble;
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

static bool is_aside(const char *name)
{
    return strncmp(name, ASIDE, strlen(ASIDE)) == 0 && strlen(name) > ASIDE_BYTES;
}

/** Its `ctime` as it was when it had its name. */
static uint64_t changed_ns(const char *name, const struct stat *file)
{
    return is_aside(name) ? strtoull(name + strlen(ASIDE), NULL, 16)
                          : (uint64_t)file->st_ctim.tv_sec * 1000000000u + (uint64_t)file->st_ctim.tv_nsec;
}

/** A file that is found again after a crash is the same; whoever writes one anew makes another one. */
static enum error_code finish(struct intake *self, struct segment_draft *draft, const char *stream,
                              const char *name, const struct stat *file, struct error *error)
{
    const uint64_t changed = changed_ns(name, file);
    const uint64_t event[] = {file->st_ino, (uint64_t)file->st_mtim.tv_sec, (uint64_t)file->st_mtim.tv_nsec,
                              changed / 1000000000u, changed % 1000000000u};
    const char *dropped = is_aside(name) ? name + ASIDE_BYTES : name;
    segment_store_date(draft, file->st_mtim);
    return segment_store_finish(draft, stream, span_text(dropped), span_of(event, sizeof event),
                                clock_utc_ms(), &self->arena, &self->segments[self->count], error);
}

/** One that is aside can't be opened any more. */
static bool is_done(struct intake *self, const char *name, int fd, const struct stat *file)
{
    return (is_aside(name) && quiet_writers(fd) == WRITERS_NONE) ||
           quiet_is_done(self->quiet, self->watch, name, fd, file, clock_monotonic_ms());
}

/** Copies the file, and notes it for the next write.
 * @return ERROR_NOT_FOUND: it is gone, or no file, or isn't done yet */
static enum error_code take(struct intake *self, int folder, const char *stream, const char *name,
                            struct error *error)
{
    struct taken *taken = &self->taken[self->count];
    struct segment_draft *draft = NULL;
    const int fd = openat(folder, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0 && errno != ENOENT && errno != ELOOP)
        return error_set(error, ERROR_IO, "it can't be opened: %s", strerror(errno));
    if (fd < 0 || fstat(fd, &taken->before) != 0 || !S_ISREG(taken->before.st_mode) ||
        !is_done(self, name, fd, &taken->before)) {
        if (fd >= 0)
            close(fd);
        return ERROR_NOT_FOUND;
    }
    enum error_code code = segment_store_begin(self->store, (uint64_t)taken->before.st_size, &draft, error);
    if (code == ERROR_OK) {
        code = copy(self, fd, &taken->before, draft, error);
        if (code != ERROR_OK)
            segment_store_drop(draft);
        else
            code = finish(self, draft, stream, name, &taken->before, error);
    }
    close(fd);
    if (code != ERROR_OK)
        return code;
    memcpy(taken->name, name, strlen(name) + 1);
    self->bytes += (uint64_t)taken->before.st_size;
    self->count++;
    return ERROR_OK;
}

/* --- a folder --- */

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

static void set_trouble(struct intake *self, const struct error *error, const char *stream, const char *name)
{
    struct error said = *error;
    char shown[120] = "";
    if (name)
        segment_name_show(span_text(name), shown, sizeof shown);
    self->troubled = self->troubled || error->code != ERROR_OK;
    if (error->code != ERROR_OK)
        (void)error_prefix(&said, "%s/%s stays in the outbox", stream, shown);
    pthread_mutex_lock(&self->lock);
    self->trouble = said;
    pthread_mutex_unlock(&self->lock);
    tell(self, said.message);
}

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
static bool remove_taken(struct intake *self, int folder, const struct taken *taken)
{
    char aside[SEGMENT_NAME_BYTES_MAX + 1];
    if (is_aside(taken->name))
        return is_touched(folder, taken->name, &taken->before) ||
               segment_store_take_away(self->store, folder, taken->name);
    snprintf(aside, sizeof aside, ASIDE "%016" PRIx64 "-%.*s", changed_ns(taken->name, &taken->before),
             (int)(SEGMENT_NAME_BYTES_MAX - ASIDE_BYTES), taken->name);
    if (renameat(folder, taken->name, folder, aside) != 0)
        return errno == ENOENT;
    if (!is_touched(folder, aside, &taken->before))
        return segment_store_take_away(self->store, folder, aside);
    if (renameat2(folder, aside, folder, taken->name, RENAME_NOREPLACE) != 0)
        self->left = true;
    return true;
}

/** Writes down what was copied, and removes the files that are still what they were. */
static enum error_code commit(struct intake *self, int folder, struct error *error)
{
    struct stat now;
    const size_t count = self->count;
    enum error_code code = count > 0 ? segment_store_sync(self->store, &self->segments[0], error) : ERROR_OK;
    if (code == ERROR_OK && count > 0)
        code = ledger_add(self->ledger, self->segments, count, error);
    for (size_t i = 0; i < count && code == ERROR_OK; i++) {
        quiet_forget(self->quiet, self->watch, self->taken[i].name);
        if (fstatat(folder, self->taken[i].name, &now, AT_SYMLINK_NOFOLLOW) == 0 &&
            segment_store_same_file(&now, &self->taken[i].before) &&
            !remove_taken(self, folder, &self->taken[i]))
            code = error_set(error, ERROR_IO,
                             "it was taken in, and can't be removed: %s; may edged write there?",
                             strerror(errno));
    }
    self->count = 0;
    self->bytes = 0;
    arena_clear(&self->arena);
    return code;
}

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

/** Programs that upload or download write under such a name, and rename the file when it is whole. */
static bool is_unfinished(const char *name)
{
    static const char *const endings[] = {".part", ".filepart", ".tmp", ".crdownload"};
    const size_t length = strlen(name);
    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++)
        if (length > strlen(endings[i]) && strcmp(name + length - strlen(endings[i]), endings[i]) == 0)
            return true;
    return name[0] == '.';
}

/** @param aside  only at files that are aside, or at all others @return how many files were taken in */
static size_t look_into(struct intake *self, const char *stream, bool aside)
{
    char path[PATH_TEXT_BYTES];
    struct error error = {0};
    struct dirent *found;
    size_t count = 0;
    path_join(path, self->settings->outbox, stream);
    self->watch = quiet_watch(self->quiet, path);
    quiet_listen(self->quiet, clock_monotonic_ms());
    DIR *folder = opendir(path);
    if (!folder)
        return 0;
    while (error.code == ERROR_OK && !quiet_is_crowded(self->quiet) && (found = readdir(folder))) {
        if ((aside ? !is_aside(found->d_name) : is_unfinished(found->d_name)) ||
            (found->d_type != DT_REG && found->d_type != DT_UNKNOWN))
            continue;
        self->left = self->left || aside;
        const enum error_code code = take(self, dirfd(folder), stream, found->d_name, &error);
        if (code != ERROR_OK && code != ERROR_NOT_FOUND)
            set_trouble(self, &error, stream, found->d_name);
        if (code == ERROR_BUSY || code == ERROR_IO || code == ERROR_NOT_FOUND ||
            (code == ERROR_NO_SPACE && is_alone_too_large(self)))
            error = (struct error){0}; /* others may be fine */
        count += code == ERROR_OK;
        if (self->count == LEDGER_BATCH_MAX || self->bytes > BATCH_BYTES_MAX)
            break;
    }
    struct error other = {0};
    if (commit(self, dirfd(folder), &other) != ERROR_OK) {
        if (other.code == ERROR_IO)
            self->rests_until_ms = clock_monotonic_ms() + REST_MS;
        set_trouble(self, &other, stream, NULL);
        count = 0;
    }
    closedir(folder);
    return error.code == ERROR_OK ? count : 0;
}

struct look {
    struct intake *intake;
    bool left; /* from the look before */
    size_t count;
};

static void look_at(void *context, const char *stream)
{
    struct look *self = context;
    struct error error = {0};
    if (!name_valid(stream))
        return;
    if (intake_check(self->intake->settings, stream, span_text("x"), &error) != ERROR_OK)
        return;
    if (self->left)
        self->count += look_into(self->intake, stream, true);
    self->count += look_into(self->intake, stream, false);
}

void intake_stop(struct intake *self)
{
    atomic_store(&self->stopping, true);
}

size_t intake_look(struct intake *self)
{
    struct look look = {.intake = self, .left = self->left};
    struct error error = {0};
    if (clock_monotonic_ms() < self->rests_until_ms)
        return 0;
    self->troubled = false;
    self->left = false;
    if (disk_list(self->settings->outbox, look_at, &look, &error) != ERROR_OK)
        set_trouble(self, &error, "", NULL);
    if (!self->troubled)
        set_trouble(self, &error, "", NULL);
    return look.count;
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
    if (!name_valid(stream) || !segment_name_valid(name))
        return error_set(
            error, ERROR_INVALID,
            "a stream is named with letters, digits and ._-; a file's name has no / and doesn't begin "
            "with a dot");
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
    struct arena arena;
    uint8_t event[16];
    random_bytes(event, sizeof event);
    arena_init(&arena, 8192);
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
    arena_done(&arena);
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
