#include "agent/relay/segment_store.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/relay/losses.h"
#include "agent/relay/marks.h"
#include "base/check.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/disk/path.h"
#include "base/hash.h"

/* Not fuzzed. Input: the head of a file that the agent has written, with a checksum */

#define FOLDERS    256u
#define FREE_EVERY (1024u * 1024u) /* bytes between two looks at the disk */
#define HEAD_FIXED 10u             /* magic, length, checksum */
#define CLEANERS   3u
#define MEMORY     4096u

[[gnu::nonstring]] static const char magic[4] = "seg1";

struct segment_store {
    char segments[PATH_TEXT_BYTES], drafts[PATH_TEXT_BYTES];
    struct segment_store_limits limits;
    _Atomic uint64_t bytes, numbers;
    _Atomic uint64_t finished; /* the bytes without those of drafts */
    struct losses losses;
    struct marks marks;

    char trash[PATH_TEXT_BYTES];
    pthread_mutex_t throwing; /* so that files come into it in the order of their numbers */
    uint64_t thrown;
    _Atomic uint64_t emptied;
    sem_t more;
    atomic_bool stopping;
    pthread_t cleaners[CLEANERS];
    uint32_t cleaner_count;
};

struct segment_draft {
    struct segment_store *store;
    char path[PATH_TEXT_BYTES];
    int fd;
    uint64_t losses, modified_ms;
    uint64_t bytes, looked_at; /* bytes when the disk was last asked for its free space */
    uint64_t counted;          /* in the store's bytes: what it has, or what was expected */
    struct hash *hash;
};

static void path_of(const struct segment_store *self, struct span id, char out[PATH_TEXT_BYTES])
{
    char text[SEGMENT_ID_TEXT_BYTES], name[SEGMENT_ID_TEXT_BYTES + 4];
    CHECK(id.bytes == SEGMENT_ID_BYTES, "an id of %zu bytes", id.bytes);
    hex_encode(id.data, id.bytes, text);
    snprintf(name, sizeof name, "%.2s/%s", text, text);
    path_join(out, self->segments, name);
}

uint64_t segment_store_bytes(const struct segment_store *self)
{
    return atomic_load(&self->bytes);
}

static void count_gone(struct segment_store *self, const struct stat *file)
{
    if (file->st_size <= (off_t)SEGMENT_STORE_HEAD_BYTES) /* after a crash it may be shorter */
        return;
    atomic_fetch_sub(&self->finished, (uint64_t)file->st_size - SEGMENT_STORE_HEAD_BYTES);
    atomic_fetch_sub(&self->bytes, (uint64_t)file->st_size - SEGMENT_STORE_HEAD_BYTES);
}

/* --- drafts --- */

static enum error_code check_ceiling(const struct segment_store *self, uint64_t length, struct error *error)
{
    return length > 0 && segment_store_bytes(self) + length > self->limits.bytes_max
               ? error_set(error, ERROR_NO_SPACE,
                           "%" PRIu64
                           " bytes wait for their peers already; relay.store_bytes allows %" PRIu64,
                           segment_store_bytes(self), self->limits.bytes_max)
               : ERROR_OK;
}

static enum error_code check_disk(const struct segment_store *self, uint64_t length, struct error *error)
{
    uint64_t free_bytes;
    return disk_free_bytes(self->segments, &free_bytes) && free_bytes < self->limits.free_bytes + length
               ? error_set(error, ERROR_NO_SPACE, "the disk is full; make room, or lower limits.free_bytes")
               : ERROR_OK;
}

uint64_t segment_store_lacks(const struct segment_store *self, uint64_t bytes)
{
    struct error error = {0};
    const uint64_t wanted = segment_store_bytes(self) + bytes;
    return bytes > 0 && bytes <= self->limits.bytes_max && wanted > self->limits.bytes_max &&
                   check_disk(self, bytes, &error) == ERROR_OK
               ? wanted - self->limits.bytes_max
               : 0;
}

uint64_t segment_store_excess(const struct segment_store *self)
{
    const uint64_t bytes = atomic_load(&self->finished);
    return bytes > self->limits.bytes_max ? bytes - self->limits.bytes_max : 0;
}

enum error_code segment_store_begin(struct segment_store *self, uint64_t expected_bytes,
                                    struct segment_draft **out, struct error *error)
{
    return check_ceiling(self, expected_bytes, error) == ERROR_OK
               ? segment_store_overdraw(self, expected_bytes, out, error)
               : error->code;
}

enum error_code segment_store_overdraw(struct segment_store *self, uint64_t expected_bytes,
                                       struct segment_draft **out, struct error *error)
{
    char name[24];
    if (check_disk(self, expected_bytes, error) != ERROR_OK)
        return error->code;
    struct segment_draft *draft = memory_zero(1, sizeof *draft);
    snprintf(name, sizeof name, "%" PRIu64, atomic_fetch_add(&self->numbers, 1));
    path_join(draft->path, self->drafts, name);
    draft->store = self;
    draft->losses = losses_so_far(&self->losses);
    draft->fd = open(draft->path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0640);
    if (draft->fd < 0) {
        (void)path_error(error, draft->path);
        free(draft);
        return error->code;
    }
    draft->hash = hash_new();
    draft->counted = expected_bytes;
    atomic_fetch_add(&self->bytes, expected_bytes);
    *out = draft;
    return ERROR_OK;
}

enum error_code segment_store_add(struct segment_draft *draft, const void *data, size_t length,
                                  struct error *error)
{
    const bool look = draft->bytes - draft->looked_at >= FREE_EVERY;
    const uint64_t more = draft->bytes + length > draft->counted ? draft->bytes + length - draft->counted : 0;
    if (look)
        draft->looked_at = draft->bytes;
    if ((more > 0 && check_ceiling(draft->store, more, error) != ERROR_OK) ||
        (look && check_disk(draft->store, length, error) != ERROR_OK))
        return error->code;
    if (!file_write_at(draft->fd, data, length, (off_t)(SEGMENT_STORE_HEAD_BYTES + draft->bytes)))
        return path_error(error, draft->path);
    draft->bytes += length;
    draft->counted += more;
    atomic_fetch_add(&draft->store->bytes, more);
    hash_update(draft->hash, data, length);
    return ERROR_OK;
}

void segment_store_date(struct segment_draft *draft, struct timespec modified)
{
    const uint64_t last_s = field_max(schema_field(&segment_schema, "modified_ms")) / 1000;
    if (modified.tv_sec >= 0 && (uint64_t)modified.tv_sec < last_s)
        draft->modified_ms = (uint64_t)modified.tv_sec * 1000 + (uint64_t)modified.tv_nsec / 1000000;
}

static void release(struct segment_draft *draft)
{
    close(draft->fd);
    hash_free(draft->hash);
    free(draft);
}

void segment_store_drop(struct segment_draft *draft)
{
    if (!draft)
        return;
    (void)unlink(draft->path);
    atomic_fetch_sub(&draft->store->bytes, draft->counted);
    release(draft);
}

static bool write_head(const struct segment_draft *draft, const struct segment *segment)
{
    uint8_t head[SEGMENT_STORE_HEAD_BYTES] = {0};
    SCOPED_BYTES(packed, sizeof head - HEAD_FIXED);
    schema_pack(&segment_schema, segment, &packed);
    CHECK(!packed.overflow, "a segment's head has bounds");
    memcpy(head, magic, sizeof magic);
    put_u16(head + 4, (uint16_t)packed.length);
    put_u32(head + 6, crc32c(0, packed.data, packed.length));
    memcpy(head + HEAD_FIXED, packed.data, packed.length);
    return file_write_at(draft->fd, head, sizeof head, 0);
}

enum error_code segment_store_finish(struct segment_draft *draft, const char *stream, struct span name,
                                     struct span event, uint64_t queued_ms, struct arena *arena,
                                     struct segment *out, struct error *error)
{
    struct segment_store *self = draft->store;
    char path[PATH_TEXT_BYTES];
    uint8_t digest[DIGEST_BYTES], kind[SEGMENT_ID_BYTES], id[SEGMENT_ID_BYTES];
    struct stat before;
    hash_finish(draft->hash, digest);
    segment_identify(stream, name, digest, kind);
    segment_identify_event(kind, event, id);
    const struct segment segment = {.id = span_of(id, sizeof id),
                                    .stream = stream,
                                    .name = name,
                                    .bytes = draft->bytes,
                                    .digest = span_of(digest, sizeof digest),
                                    .queued_ms = queued_ms,
                                    .modified_ms = draft->modified_ms,
                                    .mark = marks_take(&self->marks, kind),
                                    .losses = draft->losses};
    path_of(self, segment.id, path);
    const bool known = stat(path, &before) == 0;
    if (!write_head(draft, &segment) || rename(draft->path, path) != 0) {
        (void)path_error(error, path);
        segment_store_drop(draft);
        return error->code;
    }
    atomic_fetch_add(&self->finished, draft->bytes);
    if (known) /* it was replaced */
        count_gone(self, &before);
    atomic_fetch_sub(&self->bytes, draft->counted - draft->bytes);
    release(draft);
    *out = segment_copy(&segment, arena);
    return ERROR_OK;
}

enum error_code segment_store_sync(struct segment_store *self, const struct segment *first,
                                   struct error *error)
{
    return losses_sync(&self->losses, first ? first->losses : UINT64_MAX, error);
}

/* --- segments --- */

/** @return false: this is no segment's file. @param out  in the arena */
static bool read_head(int fd, struct arena *arena, struct segment *out)
{
    uint8_t head[SEGMENT_STORE_HEAD_BYTES];
    struct error error = {0};
    if (file_read_at(fd, head, sizeof head, 0) != (ssize_t)sizeof head ||
        memcmp(head, magic, sizeof magic) != 0)
        return false;
    const size_t length = get_u16(head + 4);
    return length <= sizeof head - HEAD_FIXED && crc32c(0, head + HEAD_FIXED, length) == get_u32(head + 6) &&
           schema_unpack(&segment_schema, span_of(head + HEAD_FIXED, length), arena, out, &error) == ERROR_OK;
}

bool segment_store_has(struct segment_store *self, struct span id)
{
    char path[PATH_TEXT_BYTES];
    path_of(self, id, path);
    return access(path, F_OK) == 0;
}

int segment_store_read(struct segment_store *self, const struct segment *segment)
{
    char path[PATH_TEXT_BYTES];
    struct stat status;
    path_of(self, segment->id, path);
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0 &&
        (fstat(fd, &status) != 0 || (uint64_t)status.st_size != SEGMENT_STORE_HEAD_BYTES + segment->bytes)) {
        close(fd);
        errno = ENOENT;
        return -1;
    }
    return fd;
}

static enum error_code check_content(int fd, const struct segment *segment, struct error *error)
{
    uint8_t digest[DIGEST_BYTES];
    uint64_t bytes;
    if (!file_hash(fd, SEGMENT_STORE_HEAD_BYTES, digest, &bytes) &&
        errno != EIO) /* a bad place on the disk doesn't heal */
        return error_set(error, ERROR_IO, "the store's copy can't be read: %s", strerror(errno));
    return bytes == segment->bytes && memcmp(digest, segment->digest.data, sizeof digest) == 0
               ? ERROR_OK
               : error_set(error, ERROR_CORRUPT,
                           "the store's copy is damaged: its content isn't what was taken in");
}

enum error_code segment_store_verify(struct segment_store *self, const struct segment *segment,
                                     struct error *error)
{
    const int fd = segment_store_read(self, segment);
    if (fd < 0 && errno != ENOENT)
        return error_set(error, ERROR_IO, "the store's copy can't be opened: %s", strerror(errno));
    if (fd < 0)
        return error_set(error, ERROR_NOT_FOUND, "the store's copy is gone, or cut short");
    const enum error_code code = check_content(fd, segment, error);
    close(fd);
    return code;
}

/* --- what nobody needs --- */

static void trash_path(const struct segment_store *self, uint64_t number, char out[PATH_TEXT_BYTES])
{
    char name[24];
    snprintf(name, sizeof name, "%" PRIu64, number);
    path_join(out, self->trash, name);
}

static void *clean(void *context)
{
    struct segment_store *self = context;
    char path[PATH_TEXT_BYTES];
    for (;;) {
        while (sem_wait(&self->more) != 0)
            ;
        if (atomic_load(&self->stopping))
            return NULL; /* the next start removes the rest */
        trash_path(self, atomic_fetch_add(&self->emptied, 1), path);
        (void)unlink(path);
    }
}

bool segment_store_same_file(const struct stat *a, const struct stat *b)
{
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino && a->st_size == b->st_size &&
           a->st_mtim.tv_sec == b->st_mtim.tv_sec && a->st_mtim.tv_nsec == b->st_mtim.tv_nsec;
}

bool segment_store_take_away(struct segment_store *self, int folder, const char *name)
{
    char path[PATH_TEXT_BYTES];
    pthread_mutex_lock(&self->throwing);
    trash_path(self, self->thrown++, path);
    /* It may be on another file system, and a full disk may have no room for another name. */
    const bool gone = renameat(folder, name, AT_FDCWD, path) == 0 || unlinkat(folder, name, 0) == 0;
    const int fault = errno;
    pthread_mutex_unlock(&self->throwing);
    (void)sem_post(&self->more); /* each number is looked at once, with or without its file */
    errno = fault;
    return gone;
}

void segment_store_remove(struct segment_store *self, struct span id)
{
    char path[PATH_TEXT_BYTES];
    struct stat status;
    path_of(self, id, path);
    if (stat(path, &status) == 0 && segment_store_take_away(self, AT_FDCWD, path))
        count_gone(self, &status);
}

/* --- all of them --- */

struct walk {
    char folder[PATH_TEXT_BYTES];
    void (*visit)(void *context, const struct segment *segment);
    void *context;
    struct arena arena;
    uint64_t damaged, bytes;
};

static void look_at(void *context, const char *name)
{
    struct walk *self = context;
    char path[PATH_TEXT_BYTES];
    struct segment segment;
    struct stat status;
    path_join(path, self->folder, name);
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0 || fstat(fd, &status) != 0 || !S_ISREG(status.st_mode)) {
        if (fd >= 0)
            close(fd);
        return;
    }
    if (status.st_size > (off_t)SEGMENT_STORE_HEAD_BYTES)
        self->bytes += (uint64_t)status.st_size - SEGMENT_STORE_HEAD_BYTES;
    arena_clear(&self->arena);
    if (!read_head(fd, &self->arena, &segment))
        self->damaged++;
    else if (self->visit)
        self->visit(self->context, &segment);
    close(fd);
}

static enum error_code walk(const struct segment_store *self, struct walk *walk, struct error *error)
{
    enum error_code code = ERROR_OK;
    arena_init(&walk->arena, MEMORY);
    for (unsigned i = 0; i < FOLDERS && code == ERROR_OK; i++) {
        char name[3];
        snprintf(name, sizeof name, "%02x", i);
        path_join(walk->folder, self->segments, name);
        code = disk_list(walk->folder, look_at, walk, error);
    }
    arena_done(&walk->arena);
    return code;
}

enum error_code segment_store_each(struct segment_store *self,
                                   void (*visit)(void *context, const struct segment *segment), void *context,
                                   uint64_t *damaged, struct error *error)
{
    struct walk all = {.visit = visit, .context = context};
    const enum error_code code = walk(self, &all, error);
    *damaged = all.damaged;
    return code;
}

/* --- life --- */

static enum error_code make_folders(struct segment_store *self, struct error *error)
{
    if (disk_remove(self->drafts, error) != ERROR_OK || disk_folder_make(self->drafts, error) != ERROR_OK ||
        disk_remove(self->trash, error) != ERROR_OK || disk_folder_make(self->trash, error) != ERROR_OK ||
        disk_folder_make(self->segments, error) != ERROR_OK)
        return error->code;
    for (unsigned i = 0; i < FOLDERS; i++) {
        char path[PATH_TEXT_BYTES], name[3];
        snprintf(name, sizeof name, "%02x", i);
        path_join(path, self->segments, name);
        if (mkdir(path, 0750) != 0 && errno != EEXIST)
            return path_error(error, path);
    }
    return path_sync(self->segments, error);
}

enum error_code segment_store_open(const char *folder, const struct segment_store_limits *limits,
                                   struct segment_store **out, struct error *error)
{
    struct walk all = {0};
    struct segment_store *self = memory_zero(1, sizeof *self);
    self->limits = *limits;
    path_join(self->segments, folder, "segments");
    path_join(self->drafts, folder, "drafts");
    path_join(self->trash, folder, "trash");
    self->losses.fd = -1;
    if (make_folders(self, error) != ERROR_OK || walk(self, &all, error) != ERROR_OK ||
        losses_open(&self->losses, self->segments, error) != ERROR_OK) {
        losses_close(&self->losses);
        free(self);
        return error->code;
    }
    atomic_store(&self->bytes, all.bytes);
    atomic_store(&self->finished, all.bytes);
    marks_init(&self->marks);
    pthread_mutex_init(&self->throwing, NULL);
    CHECK(sem_init(&self->more, 0, 0) == 0, "no semaphore");
    while (self->cleaner_count < CLEANERS) {
        const int failed = pthread_create(&self->cleaners[self->cleaner_count++], NULL, clean, self);
        CHECK(failed == 0, "no thread: %s", strerror(failed));
    }
    *out = self;
    return ERROR_OK;
}

void segment_store_close(struct segment_store *self)
{
    if (!self)
        return;
    atomic_store(&self->stopping, true);
    for (uint32_t i = 0; i < self->cleaner_count; i++)
        (void)sem_post(&self->more);
    for (uint32_t i = 0; i < self->cleaner_count; i++)
        pthread_join(self->cleaners[i], NULL);
    (void)sem_destroy(&self->more);
    marks_done(&self->marks);
    pthread_mutex_destroy(&self->throwing);
    losses_close(&self->losses);
    free(self);
}
