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
 * damage. See kv_read_options(), and guard_follows() in kv_iterator.c. */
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

/* Not fuzzed. Input: how many tables RocksDB says that it has */

#define FLUSH_LOOK_MS    2
#define LOG_FOLDER       "autonomy-kv."
#define LOG_FOLDER_OLD_S 3600
#define LOOKS_A_FLUSH    500 /* a second */
#define PENDING_SHARE    32 /* of the memory. More would save little, and hold up the writer longer at once */

static _Atomic int stores_open;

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

enum error_code kv_done(struct kv *self, const char *what, char *text, struct error *error)
{
    if (!text)
        return ERROR_OK;
    enum error_code code = code_of(text);
    error_set(error, code, "%s %s: %s", what, self->folder, text);
    note_damage(self, text);
    rocksdb_free(text);
    return code;
}

enum error_code kv_not_open(const struct kv *self, struct error *error)
{
    return error_set(error, self->closed_code, "store %s is closed: it could not be opened again",
                     self->folder);
}

/* --- opening
 * ---------------------------------------------------------------------------------------------------- */

/* Minding deleted ranges costs time and hides damage: only the log does. */
rocksdb_readoptions_t *kv_read_options(const struct kv *self)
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
    return kv_done(self, "can't open store", text, error);
}

static void release(struct kv *self)
{
    if (self->db)
        rocksdb_close(self->db);
    stores_open--;
    rocksdb_readoptions_destroy(self->read);
    rocksdb_options_destroy(self->options);
    pthread_rwlock_destroy(&self->use);
    kv_batch_free(self->batch);
    kv_pending_free(self->pending);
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
    self->pending =
        kv_pending_new(options->wal || options->read_only ? 0 : kv_options_memory(options) / PENDING_SHARE);
    self->batch = kv_batch_new();
    self->options = kv_options_make(options);
    snprintf(damaged, sizeof(damaged), "%s/" KV_DAMAGED_FILE, folder);
    rocksdb_options_set_disable_auto_compactions(self->options, disk_exists(damaged));
    self->read = kv_read_options(self);
    threads_add();
    code = open_inside(self, error);
    if (code) {
        release(self);
        return code;
    }
    *out = self;
    return ERROR_OK;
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
    CHECK(self->wal, "store %s has no write-ahead log, and would forget its writes", self->folder);
    pthread_rwlock_wrlock(&self->use);
    CHECK(self->open == 0, "store %s is recovered while %u snapshots and iterators are open", self->folder,
          self->open);
    if (self->db)
        rocksdb_close(self->db);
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
    bool is_deleted;
    if (kv_pending_get(self->pending, snapshot ? &snapshot->view : NULL, key, value, &is_deleted))
        return is_deleted ? ERROR_NOT_FOUND : ERROR_OK;
    const uint64_t version = snapshot ? snapshot->version : kv_recent_version(self->recent);
    const enum kv_recalled recalled = kv_recent_get(self->recent, version, key, value);
    if (recalled != KV_UNKNOWN)
        return recalled == KV_PRESENT ? ERROR_OK : ERROR_NOT_FOUND;
    char *text = NULL;
    enum error_code code;
    pthread_rwlock_rdlock(&self->use);
    if (!self->db) {
        pthread_rwlock_unlock(&self->use);
        return kv_not_open(self, error);
    }
    rocksdb_pinnableslice_t *found =
        rocksdb_get_pinned(self->db, snapshot ? snapshot->read : self->read, key.data, key.bytes, &text);
    code = kv_done(self, "can't read store", text, error);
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
    kv_pending_lock(self->pending);
    snapshot->view = kv_pending_hold(self->pending, NULL);
    snapshot->version = kv_recent_version(self->recent);
    snapshot->snapshot = rocksdb_create_snapshot(self->db);
    kv_pending_unlock(self->pending);
    snapshot->read = kv_read_options(self);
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
    kv_pending_release(self->pending, snapshot->view);
    self->open--;
    free(snapshot);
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
    pthread_mutex_lock(&self->write_lock);
    char *text = kv_write_pending(self);
    pthread_mutex_unlock(&self->write_lock);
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
        return kv_not_open(self, error);
    }
    const bool hurries = flush_begin(self);
    char *text = flush_inside(self);
    flush_end(self, hurries);
    pthread_rwlock_unlock(&self->use);
    return kv_done(self, "can't flush store", text, error);
}

enum error_code kv_checkpoint(struct kv *self, const char *folder, struct error *error)
{
    pthread_rwlock_rdlock(&self->use);
    if (!self->db) {
        pthread_rwlock_unlock(&self->use);
        return kv_not_open(self, error);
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
    enum error_code code = kv_done(self, "can't copy store", text, error);
    return code ? error_prefix(error, "checkpoint to %s", folder) : ERROR_OK;
}

enum error_code kv_verify(struct kv *self, struct error *error)
{
    char *text = NULL;
    pthread_rwlock_rdlock(&self->use);
    if (!self->db) {
        pthread_rwlock_unlock(&self->use);
        return kv_not_open(self, error);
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
    return kv_done(self, "can't verify store", text, error);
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
