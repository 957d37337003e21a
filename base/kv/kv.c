/* What RocksDB did that shaped this file, each seen with 7.8:
 *   - its info log aborted the process on a full disk: what little is written goes to memory (see
 * log_folder_make());
 *   - after "no space left" it refuses writes, or aborts on its broken log, until it is opened again: kv_recover();
 *   - a write waited 426 ms for merges, and `no_slowdown` is no way out: what it refuses is charged against
 * the allowed rate all the same, so that a large batch was never taken. The state is written by a worker,
 * which waits; kv_close_soon() ends that;
 *   - a flush waited for merges as long as writers would be slowed down: see flush_begin();
 *   - once it has recovered from a full disk by itself, its flush returns before it is done: flush_inside()
 * looks;
 *   - checkpoint_create with log_size_for_flush > 0 left out what was in memory only: it is 0 here;
 *   - a walk that minds deleted ranges ended early, without an error, where the next table of a level was
 * damaged: only the raft log has deleted ranges, and there a second walk that doesn't mind them looks for
 * damage. See read_options() and guard_follows(). */
#include "base/clock.h"
#include "base/kv/kv_internal.h"

#include <pthread.h>
#include <rocksdb/c.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/disk/disk.h"
#include "base/kv/kv_options.h"
#include "base/kv/kv_recent.h"
#include "base/kv/kv_wal.h"
#include "base/kv/kv_writes.h"

/* Not fuzzed. Input: how many tables RocksDB says that it has */

#define PERF_LEVEL_NONE  1
#define FLUSH_LOOK_MS    2
#define LOG_FOLDER       "autonomy-kv."
#define LOG_FOLDER_OLD_S 3600
#define LOOKS_A_FLUSH    500 /* a second */

static _Atomic int stores_open;

struct kv {
    rocksdb_t *db;               /* NULL while a recovery has failed, */
    enum error_code closed_code; /* then: why */
    rocksdb_options_t *options;
    rocksdb_readoptions_t *read;
    char *folder;
    bool wal;
    bool read_only;
    bool is_full; /* its write-ahead log has found no space */
    pthread_rwlock_t
        use; /* held for reading while `db` is used, for writing while kv_recover() exchanges it */
    _Atomic unsigned open; /* snapshots and iterators: none may outlive the store */
    _Atomic uint64_t writes;
    struct kv_recent *recent;   /* has no room in a store with a write-ahead log, which may delete ranges */
    pthread_mutex_t write_lock; /* for `recent` and `is_full` */
    pthread_mutex_t flush_lock; /* one at a time: see flush_begin() */
    pthread_mutex_t damage_lock;
    struct error damage; /* the first one met */
};

struct kv_batch {
    rocksdb_writebatch_t *batch;
    bool deletes_range;
};

struct kv_snapshot {
    const rocksdb_snapshot_t *snapshot;
    rocksdb_readoptions_t *read;
    uint64_t version; /* of `recent` */
    bool spares_cache;
};

struct kv_iterator {
    struct kv *kv;
    struct kv_merge *merge; /* NULL: of the store alone */
    rocksdb_iterator_t *at; /* NULL: the store isn't open */
    rocksdb_readoptions_t *read;
    rocksdb_iterator_t *guard; /* the same walk through deleted ranges, too; NULL: there are none */
    rocksdb_readoptions_t *guard_read;
    uint8_t *first, *limit; /* copies: RocksDB keeps pointing at its bounds */
    size_t first_bytes, limit_bytes;
    bool backwards;
    bool started;
};

/* RocksDB's C interface gives texts only; these are what its Status puts at their head or ends them with. */
static enum error_code code_of(const char *text)
{
    static const struct {
        const char *part;
        enum error_code code;
    } parts[] = {
        {"No space left on device", ERROR_NO_SPACE},
        {"Disk quota exceeded", ERROR_NO_SPACE},
        {"Result incomplete", ERROR_BUSY},
        {"lock hold by current process", ERROR_LOCKED},
        {"While lock file", ERROR_LOCKED},
        {"Corruption", ERROR_CORRUPT},
        {"does not exist (create_if_missing is false)", ERROR_NOT_FOUND},
    };
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++)
        if (strstr(text, parts[i].part))
            return parts[i].code;
    return ERROR_IO;
}

/* A block that the disk can't read any more is lost like one with a wrong checksum. */
static void note_damage(struct kv *self, const char *text)
{
    if (code_of(text) != ERROR_CORRUPT && !strstr(text, "While pread"))
        return;
    pthread_mutex_lock(&self->damage_lock);
    if (self->damage.code == ERROR_OK)
        error_set(&self->damage, ERROR_CORRUPT, "store %s: %s", self->folder, text);
    pthread_mutex_unlock(&self->damage_lock);
}

bool kv_damage(struct kv *self, struct error *out)
{
    pthread_mutex_lock(&self->damage_lock);
    const bool damaged = self->damage.code != ERROR_OK;
    if (damaged)
        *out = self->damage;
    pthread_mutex_unlock(&self->damage_lock);
    return damaged;
}

/* Frees `text`; ERROR_OK when it is NULL. */
static enum error_code done(struct kv *self, const char *what, char *text, struct error *error)
{
    if (!text)
        return ERROR_OK;
    enum error_code code = code_of(text);
    error_set(error, code, "%s %s: %s", what, self->folder, text);
    note_damage(self, text);
    rocksdb_free(text);
    return code;
}

static enum error_code not_open(const struct kv *self, struct error *error)
{
    return error_set(error, self->closed_code, "store %s is closed: it could not be opened again",
                     self->folder);
}

/* --- opening
 * ---------------------------------------------------------------------------------------------------- */

/* Minding deleted ranges costs time and hides damage: only the log does. */
static rocksdb_readoptions_t *read_options(const struct kv *self)
{
    rocksdb_readoptions_t *read = rocksdb_readoptions_create();
    rocksdb_readoptions_set_verify_checksums(read, 1);
    rocksdb_readoptions_set_ignore_range_deletions(read, !self->wal);
    return read;
}

/* Left by a process that was killed while it opened a store: nobody else still needs one an hour later. Only
 * our own: everybody may write to these places. */
static void log_folder_clean(void *place, const char *name)
{
    char path[300];
    struct stat about;
    if (strncmp(name, LOG_FOLDER, strlen(LOG_FOLDER)) != 0 ||
        (size_t)snprintf(path, sizeof(path), "%s/%s", (const char *)place, name) >= sizeof(path))
        return;
    if (lstat(path, &about) == 0 && S_ISDIR(about.st_mode) && about.st_uid == geteuid() &&
        about.st_mtime < time(NULL) - LOG_FOLDER_OLD_S)
        (void)!disk_remove(path, NULL);
}

/* RocksDB insists on an info log. Its file is made in memory, or at least away from the data, and removed
 * while it is open, so that it neither meets a full data disk nor stays. False: there is no such place, the
 * log stands beside the data. */
static bool log_folder_make(char path[64])
{
    static const char *const places[] = {"/dev/shm", "/run", "/tmp"};
    for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++) {
        snprintf(path, 64, "%s/" LOG_FOLDER "XXXXXX", places[i]);
        if (!mkdtemp(path))
            continue;
        (void)!disk_list(places[i], log_folder_clean, (void *)(uintptr_t)places[i], NULL);
        return true;
    }
    return false;
}

/* RocksDB's threads belong to the process, one that flushes and one that merges, however many stores it has:
 * the log's flush, and with it a vote, would wait for the state's. A store has one merge at a time, one flush
 * and one removal of old files; the latter two share their threads. Idle ones cost nothing and stay. */
static void threads_add(void)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&lock);
    const int stores = ++stores_open;
    rocksdb_env_t *env = rocksdb_create_default_env();
    if (rocksdb_env_get_low_priority_background_threads(env) < stores)
        rocksdb_env_set_low_priority_background_threads(env, stores);
    if (rocksdb_env_get_high_priority_background_threads(env) < 2 * stores)
        rocksdb_env_set_high_priority_background_threads(env, 2 * stores);
    rocksdb_env_destroy(env);
    pthread_mutex_unlock(&lock);
}

static enum error_code open_inside(struct kv *self, struct error *error)
{
    char *text = NULL;
    char log_folder[64];
    bool elsewhere = log_folder_make(log_folder);
    rocksdb_options_set_db_log_dir(self->options, elsewhere ? log_folder : "");
    self->db = self->read_only ? rocksdb_open_for_read_only(self->options, self->folder, 0, &text)
                               : rocksdb_open(self->options, self->folder, &text);
    if (elsewhere)
        (void)!disk_remove(log_folder, NULL); /* a rest of it in memory harms nobody */
    if (text)
        self->db = NULL;
    return done(self, "can't open store", text, error);
}

static void release(struct kv *self)
{
    if (self->db)
        rocksdb_close(self->db);
    stores_open--;
    rocksdb_readoptions_destroy(self->read);
    rocksdb_options_destroy(self->options);
    pthread_rwlock_destroy(&self->use);
    kv_recent_free(self->recent);
    pthread_mutex_destroy(&self->write_lock);
    pthread_mutex_destroy(&self->flush_lock);
    pthread_mutex_destroy(&self->damage_lock);
    free(self->folder);
    free(self);
}

enum error_code kv_open(const char *folder, const struct kv_options *options, struct kv **out,
                        struct error *error)
{
    char current[4096], damaged[sizeof current];
    int length = snprintf(current, sizeof(current), "%s/CURRENT", folder);
    if (length < 0 || (size_t)length >= sizeof(current))
        return error_set(error, ERROR_INVALID, "path %.100s... is too long", folder);
    if (!options->create && !disk_exists(current))
        return error_set(error, ERROR_NOT_FOUND, "there is no store in %s", folder);
    enum error_code code = options->correct_bits ? kv_wal_correct(folder, error) : ERROR_OK;
    if (code == ERROR_OK && options->wal && !options->stop_at_damage)
        code = kv_wal_check(folder, options->recover_point_in_time, error);
    if (code)
        return code;
    struct kv *self = memory_zero(1, sizeof(*self));
    self->folder = text_copy(folder);
    self->wal = options->wal;
    self->read_only = options->read_only;
    CHECK(pthread_rwlock_init(&self->use, NULL) == 0 && pthread_mutex_init(&self->flush_lock, NULL) == 0 &&
              pthread_mutex_init(&self->damage_lock, NULL) == 0 &&
              pthread_mutex_init(&self->write_lock, NULL) == 0,
          "no lock");
    self->recent = kv_recent_new(options->wal ? 0 : kv_options_memory(options) / 4);
    self->options = kv_options_make(options);
    snprintf(damaged, sizeof(damaged), "%s/" KV_DAMAGED_FILE, folder);
    rocksdb_options_set_disable_auto_compactions(self->options, disk_exists(damaged));
    self->read = read_options(self);
    threads_add();
    code = open_inside(self, error);
    if (code) {
        release(self);
        return code;
    }
    *out = self;
    return ERROR_OK;
}

rocksdb_t *kv_database(const struct kv *self)
{
    return self->db;
}

void kv_close(struct kv *self)
{
    if (!self)
        return;
    CHECK(self->open == 0, "store %s is closed while %u snapshots and iterators are open", self->folder,
          self->open);
    if (self->db && !self->wal && !self->read_only)
        (void)!kv_flush(self,
                        NULL); /* durable is what was flushed before; this spares the log a repetition */
    release(self);
}

/* Takes as long as a small synced write. */
static void set_option(struct kv *self, const char *name, const char *value)
{
    char *text = NULL;
    rocksdb_set_options(self->db, 1, &name, &value, &text);
    rocksdb_free(text); /* a disk that fails here fails the next write, too, which says so */
}

void kv_close_soon(struct kv *self)
{
    pthread_rwlock_rdlock(&self->use);
    if (self->db && !self->read_only)
        set_option(self, "disable_auto_compactions", "true");
    pthread_rwlock_unlock(&self->use);
}

enum error_code kv_recover(struct kv *self, struct error *error)
{
    pthread_rwlock_wrlock(&self->use);
    CHECK(self->open == 0, "store %s is recovered while %u snapshots and iterators are open", self->folder,
          self->open);
    if (self->db)
        rocksdb_close(self->db);
    kv_recent_clear(self->recent);
    self->is_full = false;
    enum error_code code = self->closed_code = open_inside(self, error);
    pthread_rwlock_unlock(&self->use);
    return code;
}

/* --- one key
 * ---------------------------------------------------------------------------------------------------- */

enum error_code kv_get(struct kv *self, const struct kv_snapshot *snapshot, struct span key,
                       struct bytes *value, struct error *error)
{
    const uint64_t version = snapshot ? snapshot->version : kv_recent_version(self->recent);
    const enum kv_recalled recalled = kv_recent_get(self->recent, version, key, value);
    if (recalled != KV_UNKNOWN)
        return recalled == KV_PRESENT ? ERROR_OK : ERROR_NOT_FOUND;
    char *text = NULL;
    enum error_code code;
    pthread_rwlock_rdlock(&self->use);
    if (!self->db) {
        pthread_rwlock_unlock(&self->use);
        return not_open(self, error);
    }
    rocksdb_pinnableslice_t *found =
        rocksdb_get_pinned(self->db, snapshot ? snapshot->read : self->read, key.data, key.bytes, &text);
    code = done(self, "can't read store", text, error);
    if (code == ERROR_OK && !found) {
        kv_recent_keep(self->recent, version, key, NULL);
        code = ERROR_NOT_FOUND;
    }
    if (found) {
        size_t length;
        const char *data = rocksdb_pinnableslice_value(found, &length);
        bytes_append(value, data, length);
        kv_recent_keep(self->recent, version, key, &(struct span){data, length});
        rocksdb_pinnableslice_destroy(found);
    }
    pthread_rwlock_unlock(&self->use);
    return code;
}

struct kv_snapshot *kv_snapshot_take(struct kv *self)
{
    struct kv_snapshot *snapshot = memory_zero(1, sizeof(*snapshot));
    pthread_rwlock_rdlock(&self->use);
    CHECK(self->db, "store %s is closed", self->folder);
    self->open++;
    snapshot->version = kv_recent_version(self->recent);
    snapshot->snapshot = rocksdb_create_snapshot(self->db);
    snapshot->read = read_options(self);
    rocksdb_readoptions_set_snapshot(snapshot->read, snapshot->snapshot);
    pthread_rwlock_unlock(&self->use);
    return snapshot;
}

void kv_snapshot_spare_cache(struct kv_snapshot *snapshot)
{
    snapshot->spares_cache = true;
}

void kv_snapshot_release(struct kv *self, struct kv_snapshot *snapshot)
{
    if (!snapshot)
        return;
    rocksdb_readoptions_destroy(snapshot->read);
    rocksdb_release_snapshot(self->db, snapshot->snapshot);
    self->open--;
    free(snapshot);
}

/* --- writing
 * ---------------------------------------------------------------------------------------------------- */

struct kv_batch *kv_batch_new(void)
{
    struct kv_batch *batch = memory_zero(1, sizeof(*batch));
    batch->batch = rocksdb_writebatch_create();
    return batch;
}

void kv_batch_free(struct kv_batch *batch)
{
    if (!batch)
        return;
    rocksdb_writebatch_destroy(batch->batch);
    free(batch);
}

void kv_batch_clear(struct kv_batch *batch)
{
    rocksdb_writebatch_clear(batch->batch);
    batch->deletes_range = false;
}

void kv_batch_put(struct kv_batch *batch, struct span key, struct span value)
{
    rocksdb_writebatch_put(batch->batch, key.data, key.bytes, value.data, value.bytes);
}

void kv_batch_delete(struct kv_batch *batch, struct span key)
{
    rocksdb_writebatch_delete(batch->batch, key.data, key.bytes);
}

void kv_batch_delete_range(struct kv_batch *batch, struct span first, struct span limit)
{
    rocksdb_writebatch_delete_range(batch->batch, first.data, first.bytes, limit.data, limit.bytes);
    batch->deletes_range = true;
}

static rocksdb_writeoptions_t *write_options(const struct kv *self, struct kv_write_options wanted)
{
    CHECK(!wanted.sync || self->wal, "a synced write to %s, which keeps no write-ahead log", self->folder);
    rocksdb_writeoptions_t *options = rocksdb_writeoptions_create();
    rocksdb_writeoptions_set_sync(options, wanted.sync);
    rocksdb_writeoptions_disable_WAL(options, !self->wal);
    return options;
}

static void note_put(void *recent, const char *key, size_t key_bytes, const char *value, size_t value_bytes)
{
    kv_recent_change(recent, span_of(key, key_bytes), &(struct span){value, value_bytes});
}

static void note_delete(void *recent, const char *key, size_t key_bytes)
{
    kv_recent_change(recent, span_of(key, key_bytes), NULL);
}

static void write_with_recent(struct kv *self, const rocksdb_writeoptions_t *options, struct kv_batch *batch,
                              char **text)
{
    kv_recent_begin_write(self->recent);
    rocksdb_writebatch_iterate(batch->batch, self->recent, note_put, note_delete);
    rocksdb_write(self->db, options, batch->batch, text);
    kv_recent_end_write(self->recent, *text == NULL);
}

static enum error_code write_locked(struct kv *self, struct kv_batch *batch, struct kv_write_options wanted,
                                    struct error *error)
{
    char *text = NULL;
    if (self->is_full)
        return error_set(error, ERROR_NO_SPACE, "can't write store %s: No space left on device",
                         self->folder);
    rocksdb_set_perf_level(PERF_LEVEL_NONE); /* this thread's: otherwise it counts every comparison of keys */
    rocksdb_writeoptions_t *options = write_options(self, wanted);
    if (self->wal)
        rocksdb_write(self->db, options, batch->batch, &text);
    else
        write_with_recent(self, options, batch, &text);
    rocksdb_writeoptions_destroy(options);
    self->writes++;
    const enum error_code code = done(self, "can't write store", text, error);
    self->is_full = code == ERROR_NO_SPACE && self->wal;
    return code;
}

enum error_code kv_write(struct kv *self, struct kv_batch *batch, struct kv_write_options wanted,
                         struct error *error)
{
    CHECK(!batch->deletes_range || self->wal, "a range is deleted in %s, whose readers ignore deleted ranges",
          self->folder);
    pthread_rwlock_rdlock(&self->use);
    pthread_mutex_lock(&self->write_lock);
    const enum error_code code = self->db ? write_locked(self, batch, wanted, error) : not_open(self, error);
    pthread_mutex_unlock(&self->write_lock);
    pthread_rwlock_unlock(&self->use);
    return code;
}

uint64_t kv_writes(struct kv *self)
{
    return self->writes;
}

/* --- walking
 * ---------------------------------------------------------------------------------------------------- */

static uint8_t *copy(struct span span)
{
    uint8_t *data = memory_new(span.bytes);
    if (span.bytes > 0)
        memcpy(data, span.data, span.bytes);
    return data;
}

static rocksdb_readoptions_t *walk_options(const struct kv_iterator *iterator,
                                           const struct kv_snapshot *snapshot)
{
    rocksdb_readoptions_t *read = read_options(iterator->kv);
    if (snapshot)
        rocksdb_readoptions_set_snapshot(read, snapshot->snapshot);
    if (snapshot && snapshot->spares_cache)
        rocksdb_readoptions_set_fill_cache(read, 0);
    if (iterator->first_bytes > 0)
        rocksdb_readoptions_set_iterate_lower_bound(read, (const char *)iterator->first,
                                                    iterator->first_bytes);
    if (iterator->limit_bytes > 0)
        rocksdb_readoptions_set_iterate_upper_bound(read, (const char *)iterator->limit,
                                                    iterator->limit_bytes);
    return read;
}

struct kv_iterator *kv_iterate(struct kv *self, const struct kv_snapshot *snapshot, struct span first,
                               struct span limit, bool backwards)
{
    struct kv_iterator *iterator = memory_zero(1, sizeof(*iterator));
    *iterator = (struct kv_iterator){.kv = self,
                                     .first = copy(first),
                                     .limit = copy(limit),
                                     .first_bytes = first.bytes,
                                     .limit_bytes = limit.bytes,
                                     .backwards = backwards};
    iterator->read = walk_options(iterator, snapshot);
    if (self->wal) {
        iterator->guard_read = walk_options(iterator, snapshot);
        rocksdb_readoptions_set_ignore_range_deletions(iterator->guard_read, 1);
    }
    pthread_rwlock_rdlock(&self->use); /* until kv_iterator_close(), on the same thread */
    self->open++;
    if (self->db) {
        iterator->at = rocksdb_create_iterator(self->db, iterator->read);
        if (self->wal)
            iterator->guard = rocksdb_create_iterator(self->db, iterator->guard_read);
    }
    return iterator;
}

void kv_iterator_merge(struct kv_iterator *iterator, struct kv_merge *merge)
{
    CHECK(!iterator->merge && !iterator->started, "an overlay is added to a walk that has begun");
    iterator->merge = merge;
}

static struct span key_at(const rocksdb_iterator_t *at)
{
    struct span key;
    key.data = rocksdb_iter_key(at, &key.bytes);
    return key;
}

static void seek_start(const struct kv_iterator *iterator, rocksdb_iterator_t *at)
{
    const struct span limit = span_of(iterator->limit, iterator->limit_bytes);
    if (!iterator->backwards) {
        rocksdb_iter_seek(at, (const char *)iterator->first, iterator->first_bytes);
        return;
    }
    if (limit.bytes == 0) {
        rocksdb_iter_seek_to_last(at);
        return;
    }
    rocksdb_iter_seek_for_prev(at, limit.data, limit.bytes);
    if (rocksdb_iter_valid(at) && kv_key_compare(key_at(at), limit) >= 0)
        rocksdb_iter_prev(at);
}

static void move_on(const struct kv_iterator *iterator, rocksdb_iterator_t *at)
{
    if (!iterator->started)
        seek_start(iterator, at);
    else if (rocksdb_iter_valid(at))
        iterator->backwards ? rocksdb_iter_prev(at) : rocksdb_iter_next(at);
}

static bool inside(const struct kv_iterator *iterator, struct span key)
{
    if (iterator->backwards)
        return kv_key_compare(key, span_of(iterator->first, iterator->first_bytes)) >= 0;
    return iterator->limit_bytes == 0 ||
           kv_key_compare(key, span_of(iterator->limit, iterator->limit_bytes)) < 0;
}

/* Takes the guard to where the walk is, or with it to the end (`key` is NULL).
 * @return false when it met damage on the way, which the walk may have passed over */
static bool guard_follows(const struct kv_iterator *iterator, const struct span *key)
{
    rocksdb_iterator_t *guard = iterator->guard;
    char *text = NULL;
    while (rocksdb_iter_valid(guard)) {
        const int order = key ? kv_key_compare(key_at(guard), *key) : 0;
        if (key && (iterator->backwards ? order <= 0 : order >= 0))
            return true;
        iterator->backwards ? rocksdb_iter_prev(guard) : rocksdb_iter_next(guard);
    }
    rocksdb_iter_get_error(guard, &text);
    rocksdb_free(text);
    return !text;
}

bool kv_iterator_step(struct kv_iterator *iterator, struct span *key, struct span *value)
{
    if (!iterator->at)
        return false;
    if (iterator->guard)
        move_on(iterator,
                iterator->guard); /* first, so that what it has read is in the cache for the other */
    move_on(iterator, iterator->at);
    iterator->started = true;
    const struct span found = rocksdb_iter_valid(iterator->at) ? key_at(iterator->at) : span_of(NULL, 0);
    const bool more = rocksdb_iter_valid(iterator->at) && inside(iterator, found);
    if (iterator->guard && !guard_follows(iterator, more ? &found : NULL))
        return false;
    if (!more)
        return false;
    *key = found;
    value->data = rocksdb_iter_value(iterator->at, &value->bytes);
    return true;
}

bool kv_iterator_next(struct kv_iterator *iterator, struct span *key, struct span *value)
{
    if (!iterator->at)
        return false; /* the walk's end reports it */
    return iterator->merge ? kv_merge_next(iterator->merge, iterator, key, value)
                           : kv_iterator_step(iterator, key, value);
}

enum error_code kv_iterator_close(struct kv_iterator *iterator, struct error *error)
{
    char *text = NULL;
    struct kv *self = iterator->kv;
    enum error_code code = ERROR_OK;
    if (iterator->at) {
        rocksdb_iter_get_error(iterator->at, &text);
        if (!text && iterator->guard)
            rocksdb_iter_get_error(iterator->guard, &text);
        code = done(self, "can't read store", text, error);
        rocksdb_iter_destroy(iterator->at);
        if (iterator->guard)
            rocksdb_iter_destroy(iterator->guard);
    } else {
        code = not_open(self, error);
    }
    if (iterator->merge)
        kv_merge_free(iterator->merge);
    self->open--;
    pthread_rwlock_unlock(&self->use);
    rocksdb_readoptions_destroy(iterator->read);
    if (iterator->guard_read)
        rocksdb_readoptions_destroy(iterator->guard_read);
    free(iterator->first);
    free(iterator->limit);
    free(iterator);
    return code;
}

/* --- the whole store
 * -------------------------------------------------------------------------------------------- */

/* A flush that would leave so many tables on the first level that writers are slowed down waits for merges,
 * which may take minutes. So meanwhile no number of tables slows anybody down.
 * @return whether that had to be said */
static bool flush_begin(struct kv *self)
{
    pthread_mutex_lock(&self->flush_lock);
    char *files = rocksdb_property_value(self->db, "rocksdb.num-files-at-level0");
    const bool hurries = files && strtol(files, NULL, 10) + WRITE_BUFFERS >= SLOW_FILES;
    rocksdb_free(files);
    if (hurries)
        set_option(self, "level0_slowdown_writes_trigger", "1000000");
    return hurries;
}

static void flush_end(struct kv *self, bool hurries)
{
    char files[16];
    snprintf(files, sizeof(files), "%d", SLOW_FILES);
    if (hurries)
        set_option(self, "level0_slowdown_writes_trigger", files);
    pthread_mutex_unlock(&self->flush_lock);
}

/* Flushes, and goes on until nothing written before is in memory only. */
static char *flush_inside(struct kv *self)
{
    char *text = NULL;
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();
    rocksdb_flushoptions_set_wait(options, 1);
    for (unsigned looks = 0; !text; looks++) {
        uint64_t waiting = 0;
        if (looks % LOOKS_A_FLUSH == 0) /* again after a while: it tells of an error that came meanwhile */
            rocksdb_flush(self->db, options, &text);
        if (rocksdb_property_int(self->db, "rocksdb.num-immutable-mem-table", &waiting) != 0 || waiting == 0)
            break;
        clock_sleep(FLUSH_LOOK_MS);
    }
    rocksdb_flushoptions_destroy(options);
    return text;
}

enum error_code kv_flush(struct kv *self, struct error *error)
{
    pthread_rwlock_rdlock(&self->use);
    if (!self->db) {
        pthread_rwlock_unlock(&self->use);
        return not_open(self, error);
    }
    const bool hurries = flush_begin(self);
    char *text = flush_inside(self);
    flush_end(self, hurries);
    pthread_rwlock_unlock(&self->use);
    return done(self, "can't flush store", text, error);
}

enum error_code kv_checkpoint(struct kv *self, const char *folder, struct error *error)
{
    pthread_rwlock_rdlock(&self->use);
    if (!self->db) {
        pthread_rwlock_unlock(&self->use);
        return not_open(self, error);
    }
    const bool hurries = flush_begin(self); /* making a copy flushes once more */
    char *text = flush_inside(self);
    rocksdb_checkpoint_t *checkpoint = text ? NULL : rocksdb_checkpoint_object_create(self->db, &text);
    if (!text)
        rocksdb_checkpoint_create(checkpoint, folder, 0, &text);
    if (checkpoint)
        rocksdb_checkpoint_object_destroy(checkpoint);
    flush_end(self, hurries);
    pthread_rwlock_unlock(&self->use);
    enum error_code code = done(self, "can't copy store", text, error);
    return code ? error_prefix(error, "checkpoint to %s", folder) : ERROR_OK;
}

enum error_code kv_verify(struct kv *self, struct error *error)
{
    char *text = NULL;
    pthread_rwlock_rdlock(&self->use);
    if (!self->db) {
        pthread_rwlock_unlock(&self->use);
        return not_open(self, error);
    }
    rocksdb_readoptions_t *read = rocksdb_readoptions_create();
    rocksdb_readoptions_set_verify_checksums(read, 1);
    rocksdb_readoptions_set_fill_cache(read, 0);
    rocksdb_readoptions_set_ignore_range_deletions(read, 1); /* what they cover is still on the disk */
    rocksdb_iterator_t *at = rocksdb_create_iterator(self->db, read);
    for (rocksdb_iter_seek_to_first(at); rocksdb_iter_valid(at); rocksdb_iter_next(at))
        ;
    rocksdb_iter_get_error(at, &text);
    rocksdb_iter_destroy(at);
    rocksdb_readoptions_destroy(read);
    pthread_rwlock_unlock(&self->use);
    return done(self, "can't verify store", text, error);
}

enum error_code kv_salvage_tail(const char *folder, const char *to, struct kv **out, struct error *error)
{
    struct kv *tail = NULL;
    SCOPED_BYTES(batches, 0);
    enum error_code code = kv_wal_tail(folder, &batches, error);
    if (code == ERROR_OK)
        code = kv_open(to, &(struct kv_options){.create = true, .wal = true}, &tail, error);
    for (size_t at = 0; code == ERROR_OK && at < batches.length; at += 4 + get_u32(batches.data + at)) {
        struct kv_batch batch = {.batch = rocksdb_writebatch_create_from((const char *)batches.data + at + 4,
                                                                         get_u32(batches.data + at))};
        code = kv_write(tail, &batch, (struct kv_write_options){0}, error);
        rocksdb_writebatch_destroy(batch.batch);
    }
    if (code == ERROR_OK)
        *out = tail;
    else
        kv_close(tail);
    return code;
}

uint64_t kv_disk_bytes(struct kv *self)
{
    return disk_folder_bytes(self->folder);
}

enum error_code kv_destroy(const char *folder, struct error *error)
{
    return disk_remove(folder, error);
}
