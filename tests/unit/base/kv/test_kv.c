#include "kv_contract.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <rocksdb/c.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/kv/kv_internal.h"
#include "support/small_disk.h"

/* Runs this program again as the writer that gets killed: a mere fork would lack RocksDB's threads. */
static int child_main(const char *folder, bool wal)
{
    struct fixture f = {0};
    snprintf(f.folder, sizeof(f.folder), "%s", folder);
    open_store(&f, wal ? &with_wal : &without_wal);
    put(&f, "a", "1", wal ? synced : plain);
    if (!wal && kv_flush(f.kv, &f.error) != ERROR_OK)
        return 1;
    put(&f, "b", "2", plain);
    kill(getpid(), SIGKILL);
    return 1;
}

/* Goal: what a sync reported is there after the process is killed; without a log, what a flush reported.
 * Method: children write one way or the other and are killed by SIGKILL, so that nothing is closed. */
static void killed_process_keeps_what_was_reported(void **state)
{
    struct fixture *f = *state;
    for (int wal = 0; wal < 2; wal++) {
        int status;
        snprintf(f->folder, sizeof(f->folder), "%s/killed%d", f->root, wal);
        pid_t child = fork();
        if (child == 0) {
            execl("/proc/self/exe", "test_kv", f->folder, wal ? "wal" : "flush", (char *)NULL);
            _exit(1);
        }
        assert_int_equal(waitpid(child, &status, 0), child);
        assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
        open_store(f, wal ? &with_wal : &without_wal);
        assert_value(f, NULL, "a", "1");
        if (!wal)
            assert_value(f, NULL, "b", NULL);
        kv_close(f->kv);
        f->kv = NULL;
    }
}

/* Goal: what killed processes left of RocksDB's info logs doesn't pile up in memory.
 * Method: an old one and a new one, then a store is opened. */
static void rests_of_killed_processes_are_removed(void **state)
{
    struct fixture *f = *state;
    char old[] = "/dev/shm/autonomy-kv.XXXXXX", new[] = "/dev/shm/autonomy-kv.XXXXXX";
    const struct timespec long_ago[2] = {{.tv_sec = 1}, {.tv_sec = 1}};
    if (!mkdtemp(old) || !mkdtemp(new))
        skip(); /* no shared memory here */
    assert_int_equal(utimensat(AT_FDCWD, old, long_ago, 0), 0);
    open_store(f, &without_wal);
    assert_int_equal(access(old, F_OK), -1);
    assert_int_equal(rmdir(new), 0);
}

/* On a disk of its own: writes until the disk is full, then until it takes writes again. */
static int full_disk_main(const char *root)
{
    struct fixture f = {0};
    char key[16], value[1000];
    unsigned written = 0, found = 0, refused = 0;
    struct span at, content;
    if (!small_disk_mount(root))
        return SMALL_DISK_CANNOT;
    snprintf(f.folder, sizeof(f.folder), "%s/store", root);
    open_store(&f, &without_wal);
    small_disk_fill(root);
    memset(value, 'v', sizeof(value));
    struct kv_batch *batch = kv_batch_new();
    for (int turns = 0; turns < 30000 && refused < 100; turns++) {
        snprintf(key, sizeof(key), "k%06u", written);
        kv_batch_clear(batch);
        kv_batch_put(batch, span_text(key), span_of(value, sizeof(value)));
        enum error_code code = kv_write(f.kv, batch, plain, &f.error);
        CHECK(code == ERROR_OK || code == ERROR_NO_SPACE || code == ERROR_BUSY, "%s", f.error.message);
        written += code == ERROR_OK;
        refused += code == ERROR_NO_SPACE;
    }
    CHECK(refused == 100, "a full disk took %u writes", written);
    CHECK(kv_flush(f.kv, &f.error) == ERROR_NO_SPACE, "a full disk was flushed to");
    small_disk_clear(root);
    for (int turns = 0; kv_write(f.kv, batch, plain, &f.error) != ERROR_OK; turns++) {
        CHECK(turns < 600, "still refused: %s", f.error.message);
        usleep(100000);
    }
    CHECK(kv_flush(f.kv, &f.error) == ERROR_OK, "%s", f.error.message);
    kv_batch_free(batch);
    struct kv_options reading = {.read_only =
                                     true}; /* sees what is on the disk, not what the other holds in memory */
    struct kv *other;
    CHECK(kv_open(f.folder, &reading, &other, &f.error) == ERROR_OK, "%s", f.error.message);
    struct kv_iterator *iterator = kv_iterate(other, NULL, nothing, nothing, false);
    while (kv_iterator_next(iterator, &at, &content))
        found++;
    CHECK(kv_iterator_close(iterator, &f.error) == ERROR_OK, "%s", f.error.message);
    CHECK(found == written + 1, "%u written, %u found", written + 1, found);
    kv_close(other);
    kv_close(f.kv);
    return 0;
}

/* Goal: without a write-ahead log, a full disk loses nothing that was taken, and goes on by itself when there
 * is space. Method: a process with a disk of its own; see full_disk_main(). RocksDB looks for space every
 * five seconds. */
static void full_disk_loses_nothing_taken(void **state)
{
    struct fixture *f = *state;
    int status;
    pid_t child = fork();
    if (child == 0) {
        execl("/proc/self/exe", "test_kv", f->root, "full", (char *)NULL);
        _exit(1);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    umount2(f->root, MNT_DETACH); /* where the child needed no namespace of its own */
    assert_true(WIFEXITED(status));
    if (WEXITSTATUS(status) == SMALL_DISK_CANNOT)
        skip();
    assert_int_equal(WEXITSTATUS(status), 0);
}

static char victim[512];
static void find_table(void *context, const char *name)
{
    size_t length = strlen(name);
    if (length > 4 && strcmp(name + length - 4, ".sst") == 0)
        snprintf(victim, sizeof(victim), "%s/%s", (const char *)context, name);
}

/* Goal: one flipped bit on the disk is found by reading it, and by verifying.
 * Method: flush 1,000 entries, flip a bit in the middle of the table file, which is data. */
static void flipped_bit_is_found(void **state)
{
    struct fixture *f = *state;
    open_store(f, &without_wal);
    for (int i = 0; i < 1000; i++) {
        char key[16];
        snprintf(key, sizeof(key), "k%04d", i);
        put(f, key, "a value that takes some room, so that there are several blocks", plain);
    }
    assert_int_equal(kv_flush(f->kv, &f->error), ERROR_OK);
    assert_int_equal(kv_verify(f->kv, &f->error), ERROR_OK);
    kv_close(f->kv);
    f->kv = NULL;

    struct stat status;
    uint8_t byte;
    victim[0] = '\0';
    assert_int_equal(disk_list(f->folder, find_table, f->folder, &f->error), ERROR_OK);
    assert_true(victim[0]);
    int fd = open(victim, O_RDWR);
    assert_true(fd >= 0 && fstat(fd, &status) == 0);
    assert_int_equal(pread(fd, &byte, 1, status.st_size / 2), 1);
    byte ^= 4;
    assert_int_equal(pwrite(fd, &byte, 1, status.st_size / 2), 1);
    close(fd);

    open_store(f, &without_wal);
    assert_false(kv_damage(f->kv, &f->error)); /* opening doesn't look there */
    assert_int_equal(kv_verify(f->kv, &f->error), ERROR_CORRUPT);
    assert_true(kv_damage(f->kv, &f->error));
    unsigned failures = 0;
    for (int i = 0; i < 1000; i++) {
        char key[16];
        struct bytes value;
        bytes_init(&value, 0);
        snprintf(key, sizeof(key), "k%04d", i);
        failures += kv_get(f->kv, NULL, span_text(key), &value, &f->error) == ERROR_CORRUPT;
        bytes_done(&value);
    }
    assert_true(failures > 0);
    struct kv_iterator *iterator = kv_iterate(f->kv, NULL, nothing, nothing, false);
    for (struct span key, value; kv_iterator_next(iterator, &key, &value);)
        ;
    assert_int_equal(kv_iterator_close(iterator, &f->error), ERROR_CORRUPT);
}

#define LEVEL_KEYS   3000
#define LEVEL_VALUE  "a value that takes some room, so that there are several tables: "
#define DELETED_KEYS 300
#define TABLE_BYTES  (64u * 1024u)
#define TABLES_MAX   32

/* What takes gigabytes otherwise: a store with a level of several tables, made by RocksDB with small ones. */
static void make_level(const char *folder)
{
    char key[16], value[128], *text = NULL;
    rocksdb_options_t *options = rocksdb_options_create();
    rocksdb_writeoptions_t *writing = rocksdb_writeoptions_create();
    rocksdb_flushoptions_t *flushing = rocksdb_flushoptions_create();
    rocksdb_options_set_create_if_missing(options, 1);
    rocksdb_options_set_compression(options, rocksdb_no_compression);
    rocksdb_options_set_target_file_size_base(options, TABLE_BYTES);
    rocksdb_t *db = rocksdb_open(options, folder, &text);
    assert_null(text);
    for (int odd = 0; odd < 2; odd++) { /* two tables that overlap: one alone would only be moved down */
        for (int i = odd; i < LEVEL_KEYS; i += 2) {
            snprintf(key, sizeof(key), "k%04d", i);
            snprintf(value, sizeof(value), LEVEL_VALUE "%04d", i);
            rocksdb_put(db, writing, key, strlen(key), value, strlen(value), &text);
            assert_null(text);
        }
        rocksdb_flush(db, flushing, &text);
        assert_null(text);
    }
    rocksdb_compact_range(db, NULL, 0, NULL, 0);
    rocksdb_close(db);
    rocksdb_flushoptions_destroy(flushing);
    rocksdb_writeoptions_destroy(writing);
    rocksdb_options_destroy(options);
}

static char tables[TABLES_MAX][16];
static size_t table_count;
static void list_table(void *context, const char *name)
{
    (void)context;
    if (strlen(name) != strlen("000001.sst") || strcmp(name + 6, ".sst") != 0)
        return;
    assert_true(table_count < TABLES_MAX);
    snprintf(tables[table_count++], sizeof(tables[0]), "%s", name);
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(a, b);
}

/* Flips a bit in the first or the last value of the table in the middle. */
static void flip_in_middle(struct fixture *f, bool last)
{
    char path[512];
    struct bytes content;
    table_count = 0;
    assert_int_equal(disk_list(f->folder, list_table, NULL, &f->error), ERROR_OK);
    assert_true(table_count >= 4);
    qsort(tables, table_count, sizeof(tables[0]), compare_names);
    snprintf(path, sizeof(path), "%s/%s", f->folder, tables[table_count / 2]);
    int fd = open(path, O_RDWR);
    struct stat status;
    assert_true(fd >= 0 && fstat(fd, &status) == 0);
    bytes_init(&content, 0);
    uint8_t *data = bytes_extend(&content, (size_t)status.st_size);
    assert_int_equal(pread(fd, data, content.length, 0), status.st_size);
    uint8_t *at = NULL, *found = data;
    while (
        (found = memmem(found, (size_t)(data + content.length - found), LEVEL_VALUE, strlen(LEVEL_VALUE)))) {
        at = found++;
        if (!last)
            break;
    }
    assert_non_null(at);
    const uint8_t flipped = *at ^ 4;
    assert_int_equal(pwrite(fd, &flipped, 1, at - data), 1);
    bytes_done(&content);
    close(fd);
}

/* As the log does: it appends, and deletes its oldest entries while they are still in memory. */
static void ranges_are_deleted_between_appends(void **state)
{
    struct fixture *f = *state;
    char key[16], limit[16];
    open_store(f, &with_wal);
    for (unsigned i = 0; i < 2000; i++) {
        snprintf(key, sizeof key, "k%04u", i);
        put(f, key, key, plain);
        if (i % 20 != 19)
            continue;
        struct kv_batch *batch = kv_batch_new();
        snprintf(limit, sizeof limit, "k%04u", i - 9);
        kv_batch_delete_range(batch, span_text("k0000"), span_text(limit));
        assert_int_equal(kv_write(f->kv, batch, plain, &f->error), ERROR_OK);
        kv_batch_free(batch);
    }
    for (unsigned i = 0; i < 2000; i++) {
        snprintf(key, sizeof key, "k%04u", i);
        assert_value(f, NULL, key, i < 1990 ? NULL : key);
    }
}

static void delete_first_keys(struct fixture *f)
{
    struct kv_batch *batch = kv_batch_new();
    kv_batch_delete_range(batch, span_text("k0000"), span_text("k0300") /* DELETED_KEYS */);
    assert_int_equal(kv_write(f->kv, batch, synced, &f->error), ERROR_OK);
    kv_batch_free(batch);
    assert_int_equal(kv_flush(f->kv, &f->error), ERROR_OK);
}

static enum error_code walk(struct fixture *f, const struct kv_snapshot *snapshot, bool backwards,
                            unsigned *count)
{
    struct span key, value;
    struct kv_iterator *iterator = kv_iterate(f->kv, snapshot, nothing, nothing, backwards);
    for (*count = 0; kv_iterator_next(iterator, &key, &value);)
        ++*count;
    return kv_iterator_close(iterator, &f->error);
}

/* Goal: a walk that meets a damaged table ends with an error, never as if there were no more.
 * Method: a level of several tables, one bit flipped where a walk enters the middle one, from either side;
 * both kinds of store, the log's with a deleted range; forwards and backwards, at a snapshot and without. */
static void walk_into_damaged_table_fails(void **state)
{
    struct fixture *f = *state;
    enum error_code codes[4];
    unsigned count;
    for (unsigned kind = 0; kind < 4; kind++) {
        const bool wal = kind & 1, last = kind & 2;
        const struct kv_options *options = wal ? &with_wal : &without_wal;
        snprintf(f->folder, sizeof(f->folder), "%s/level%u", f->root, kind);
        make_level(f->folder);
        open_store(f, options);
        if (wal)
            delete_first_keys(f);
        for (int backwards = 0; backwards < 2; backwards++) {
            assert_int_equal(walk(f, NULL, backwards, &count), ERROR_OK);
            assert_int_equal(count, wal ? LEVEL_KEYS - DELETED_KEYS : LEVEL_KEYS);
        }
        kv_close(f->kv);
        f->kv = NULL;
        flip_in_middle(f, last);
        open_store(f, options);
        struct kv_snapshot *snapshot = kv_snapshot_take(f->kv);
        for (unsigned i = 0; i < 4; i++)
            codes[i] = walk(f, i & 1 ? snapshot : NULL, i & 2, &count);
        kv_snapshot_release(f->kv, snapshot);
        for (unsigned i = 0; i < 4; i++)
            if (codes[i] != ERROR_CORRUPT)
                fail_msg("store %u, walk %u: %s", kind, i, error_name(codes[i]));
        kv_close(f->kv);
        f->kv = NULL;
    }
}

#define SLOW_TABLES                                                                                          \
    22 /* on the first level: from 20 on RocksDB slows writers down, and one may be unfinished */

static void set_merging_threads(int count)
{
    rocksdb_env_t *env = rocksdb_create_default_env(); /* the process's only one */
    rocksdb_env_set_low_priority_background_threads(env, count);
    rocksdb_env_destroy(env);
}

static unsigned count_tables(struct fixture *f)
{
    table_count = 0;
    assert_int_equal(disk_list(f->folder, list_table, NULL, &f->error), ERROR_OK);
    return (unsigned)table_count;
}

static enum error_code write_group(struct fixture *f, size_t bytes)
{
    struct bytes value;
    bytes_init(&value, 0);
    memset(bytes_extend(&value, bytes), 'v', bytes);
    struct kv_batch *batch = kv_batch_new();
    kv_batch_put(batch, span_text("group"), bytes_span(&value));
    const enum error_code code = kv_write(f->kv, batch, plain, &f->error);
    kv_batch_free(batch);
    bytes_done(&value);
    return code;
}

/* Goal: the log never waits for the state's merge or flush.
 * Method: with both open, there are threads for each. */
static void each_store_has_its_threads(void **state)
{
    struct fixture *f = *state;
    struct kv *log = NULL;
    char folder[128];
    snprintf(folder, sizeof(folder), "%s/log", f->root);
    open_store(f, &without_wal);
    assert_int_equal(kv_open(folder, &with_wal, &log, &f->error), ERROR_OK);
    rocksdb_env_t *env = rocksdb_create_default_env();
    const int merging = rocksdb_env_get_low_priority_background_threads(env),
              flushing = rocksdb_env_get_high_priority_background_threads(env);
    rocksdb_env_destroy(env);
    kv_close(log);
    assert_true(merging >= 2);
    assert_true(flushing >= 2);
}

/* Nobody merges, until merge_again(). */
static int merge_nothing(void **state)
{
    if (set_up(state) != 0)
        return -1;
    open_store(*state, &without_wal);
    set_merging_threads(0);
    return 0;
}

static int merge_again(void **state)
{
    set_merging_threads(1);
    return tear_down(state);
}

static void fill_first_level(struct fixture *f)
{
    for (int i = 0; i < 2000 && count_tables(f) < SLOW_TABLES; i++)
        assert_int_equal(write_group(f, 50000), ERROR_OK);
    assert_int_equal(count_tables(f), SLOW_TABLES);
}

/* Goal: a large group is taken while merges lag behind.
 * Method: nobody merges; many tables on the first level, then groups of 100 KB and 1 MB. */
static void large_group_is_taken_while_merges_lag(void **state)
{
    struct fixture *f = *state;
    fill_first_level(f);
    assert_int_equal(write_group(f, 100000), ERROR_OK);
    assert_int_equal(write_group(f, 1000000), ERROR_OK);
}

/* @return how many writes RocksDB has got while ten small groups were written */
static uint64_t count_passed_on(struct fixture *f)
{
    const uint64_t before = rocksdb_get_latest_sequence_number(f->kv->db);
    struct kv_overlay *overlay = kv_overlay_new(f->kv);
    kv_overlay_put(overlay, span_text("small"), span_text("1"));
    for (int i = 0; i < 10; i++)
        assert_int_equal(kv_overlay_write(overlay, plain, &f->error), ERROR_OK);
    kv_overlay_free(overlay);
    return rocksdb_get_latest_sequence_number(f->kv->db) - before;
}

/* Goal: lagging merges hold up each group a little, and none for long.
 * Method: count what reaches RocksDB before and after it has begun to slow writers down. */
static void rows_gather_only_while_merges_keep_up(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(count_passed_on(f), 0);
    fill_first_level(f);
    assert_int_equal(count_passed_on(f), 9);
}

static void *flush(void *context)
{
    struct fixture *f = context;
    struct error error;
    return kv_flush(f->kv, &error) == ERROR_OK ? NULL : "flush failed";
}

static void *copy(void *context)
{
    struct fixture *f = context;
    struct error error;
    char folder[128];
    snprintf(folder, sizeof(folder), "%s/copy", f->root);
    return kv_checkpoint(f->kv, folder, &error) == ERROR_OK ? NULL : "no copy";
}

/* Goal: neither a snapshot nor a backup nor a stop waits for merges.
 * Method: nobody merges; a flush and a copy, each on its thread, must end, and what was written is there
 * after closing. */
static void flush_waits_for_no_merge(void **state)
{
    struct fixture *f = *state;
    pthread_t threads[2];
    void *failure = NULL;
    int joined = 0;
    fill_first_level(f);
    assert_int_equal(write_group(f, 1000), ERROR_OK);
    for (int i = 0; i < 2; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, i ? copy : flush, f), 0);
    struct timespec until;
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += 20;
    for (int i = 0; i < 2; i++) {
        if (joined == 0)
            joined = pthread_timedjoin_np(threads[i], &failure, &until);
        if (joined != 0) {
            set_merging_threads(1);
            pthread_join(threads[i], &failure);
        }
        assert_null(failure);
    }
    assert_int_equal(joined, 0);
    assert_int_equal(write_group(f, 1001), ERROR_OK);
    kv_close_soon(f->kv);
    kv_close(f->kv);
    f->kv = NULL;
    open_store(f, &without_wal);
    struct bytes value;
    bytes_init(&value, 0);
    assert_int_equal(kv_get(f->kv, NULL, span_text("group"), &value, &f->error), ERROR_OK);
    assert_int_equal(value.length, 1001);
    bytes_done(&value);
}

static void *write_many(void *context)
{
    struct fixture *f = context;
    struct error error;
    for (int i = 0; i < 200; i++) {
        struct kv_batch *batch = kv_batch_new();
        kv_batch_put(batch, span_text("n"), span_text("x"));
        if (kv_write(f->kv, batch, plain, &error) != ERROR_OK)
            return "write failed";
        kv_batch_free(batch);
    }
    return NULL;
}

/* Goal: reads, flushes and checkpoints run beside writes.
 * Method: a thread writes while this one does the rest; a race would show under TSan. */
static void flush_and_reads_run_beside_writes(void **state)
{
    struct fixture *f = *state;
    pthread_t thread;
    void *failure;
    char copy[128];
    open_store(f, &without_wal);
    put(f, "n", "x", plain);
    assert_int_equal(pthread_create(&thread, NULL, write_many, f), 0);
    for (int i = 0; i < 3; i++) {
        snprintf(copy, sizeof(copy), "%s/copy%d", f->root, i);
        assert_int_equal(kv_flush(f->kv, &f->error), ERROR_OK);
        assert_int_equal(kv_checkpoint(f->kv, copy, &f->error), ERROR_OK);
        assert_value(f, NULL, "n", "x");
    }
    assert_int_equal(pthread_join(thread, &failure), 0);
    assert_null(failure);
}

/* Goal: no info log is written: on a full disk it aborted the process.
 * Method: write, flush, reopen; then no file named LOG is in the folder. */
static void there_is_no_info_log(void **state)
{
    struct fixture *f = *state;
    char log[300];
    open_store(f, &with_wal);
    put(f, "a", "1", synced);
    assert_int_equal(kv_flush(f->kv, &f->error), ERROR_OK);
    reopen(f, &with_wal);
    snprintf(log, sizeof(log), "%s/LOG", f->folder);
    assert_false(disk_exists(log));
}

struct option_search {
    const char *folder, *name;
    char value[512];
};

static void search_options_file(void *context, const char *name)
{
    struct option_search *search = context;
    char path[512], line[512];
    if (strncmp(name, "OPTIONS-", 8) != 0)
        return;
    snprintf(path, sizeof(path), "%s/%s", search->folder, name);
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    while (fgets(line, sizeof(line), file))
        if (strstr(line, search->name))
            snprintf(search->value, sizeof search->value, "%s", strchr(line, '=') + 1);
    fclose(file);
}

/** Whether RocksDB recorded this value for an option of the open store. Fails if it doesn't know the option. */
static bool option_is(struct fixture *f, const char *name, const char *value)
{
    struct option_search search = {.folder = f->folder, .name = name};
    assert_int_equal(disk_list(f->folder, search_options_file, &search, &f->error), ERROR_OK);
    assert_string_not_equal(search.value, "");
    return strncmp(search.value, value, strlen(value)) == 0;
}

/* Goal: this RocksDB knows the option that only a text can set: without it applying takes half as long again.
 * Method: open a store like the state's, and read what RocksDB noted of its options. */
static void memtable_remembers_where_it_inserted(void **state)
{
    struct fixture *f = *state;
    open_store(f, &without_wal);
    assert_false(option_is(f, "memtable_insert_with_hint_prefix_extractor=", "nullptr"));
}

/* Goal: levels have the same sizes with every RocksDB, although Debian 13's has another default than 12's.
 * Method: open both kinds of store, and read the options that RocksDB recorded. */
static void level_sizes_are_fixed(void **state)
{
    struct fixture *f = *state;
    open_store(f, &without_wal);
    assert_true(option_is(f, "level_compaction_dynamic_level_bytes=", "false"));
    kv_close(f->kv);
    snprintf(f->folder, sizeof(f->folder), "%s/log", f->root);
    open_store(f, &with_wal);
    assert_true(option_is(f, "level_compaction_dynamic_level_bytes=", "false"));
}

static unsigned tables_checked;
/* A table ends with the version of its format (4) and a number that is the same in all of them (8). */
static void check_table(void *context, const char *name)
{
    static const uint8_t format_5[] = {5, 0, 0, 0, 0xf7, 0xcf, 0xf4, 0x85, 0xb7, 0x41, 0xe2, 0x88};
    uint8_t end[sizeof format_5];
    char path[512];
    struct stat status;
    if (strlen(name) <= 4 || strcmp(name + strlen(name) - 4, ".sst") != 0)
        return;
    snprintf(path, sizeof path, "%s/%s", (const char *)context, name);
    const int fd = open(path, O_RDONLY);
    assert_true(fd >= 0 && fstat(fd, &status) == 0);
    assert_int_equal(pread(fd, end, sizeof end, status.st_size - (off_t)sizeof end), sizeof end);
    close(fd);
    assert_memory_equal(end, format_5, sizeof end);
    tables_checked++;
}

/* Goal: whatever RocksDB this is, the one of each supported Debian reads its tables.
 * Method: flush a store like the state's and one like the log, and read the ends of the files. */
static void tables_have_the_format_that_all_read(void **state)
{
    struct fixture *f = *state;
    for (int wal = 0; wal < 2; wal++) {
        snprintf(f->folder, sizeof(f->folder), "%s/tables%d", f->root, wal);
        open_store(f, wal ? &with_wal : &without_wal);
        put(f, "a", "1", wal ? synced : plain);
        assert_int_equal(kv_flush(f->kv, &f->error), ERROR_OK);
        kv_close(f->kv);
        f->kv = NULL;
        tables_checked = 0;
        assert_int_equal(disk_list(f->folder, check_table, f->folder, &f->error), ERROR_OK);
        assert_int_equal(tables_checked, 1);
    }
}

int main(int count, char **arguments)
{
    if (count == 3 && strcmp(arguments[2], "full") == 0)
        return full_disk_main(arguments[1]);
    if (count == 3)
        return child_main(arguments[1], strcmp(arguments[2], "wal") == 0);
    const struct CMUnitTest tests[] = {
        KV_CONTRACT,
        KV_TEST(killed_process_keeps_what_was_reported),
        KV_TEST(rests_of_killed_processes_are_removed),
        KV_TEST(full_disk_loses_nothing_taken),
        KV_TEST(ranges_are_deleted_between_appends),
        KV_TEST(flipped_bit_is_found),
        KV_TEST(walk_into_damaged_table_fails),
        KV_TEST(each_store_has_its_threads),
        cmocka_unit_test_setup_teardown(large_group_is_taken_while_merges_lag, merge_nothing, merge_again),
        cmocka_unit_test_setup_teardown(rows_gather_only_while_merges_keep_up, merge_nothing, merge_again),
        cmocka_unit_test_setup_teardown(flush_waits_for_no_merge, merge_nothing, merge_again),
        KV_TEST(flush_and_reads_run_beside_writes),
        KV_TEST(there_is_no_info_log),
        KV_TEST(memtable_remembers_where_it_inserted),
        KV_TEST(level_sizes_are_fixed),
        KV_TEST(tables_have_the_format_that_all_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
