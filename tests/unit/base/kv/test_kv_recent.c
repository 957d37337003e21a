/* Goal: a row from memory is always the one that the store has, at any snapshot.
 * Method: one thread writes seeded rows, while another compares kv_get() with a walk, which only asks RocksDB. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/disk/disk.h"
#include "base/kv/kv.h"
#include "base/kv/kv_recent.h"

#define KEYS      250
#define SNAPSHOTS 4
#define WRITES    4000u

struct writer {
    struct kv *kv;
    _Atomic uint32_t count;
};

/* A few keys are busy. */
static uint8_t draw_key(unsigned *seed)
{
    return (uint8_t)(rand_r(seed) % 2 ? rand_r(seed) % 3 : rand_r(seed) % KEYS);
}

/* The rows don't all fit into memory, and some are too large for it. */
static void *write_rows(void *context)
{
    struct writer *self = context;
    struct kv_batch *batch = kv_batch_new();
    uint8_t value[5000];
    for (unsigned seed = 1; self->count < WRITES; self->count++) {
        kv_batch_clear(batch);
        for (int i = 0; i < 3; i++) {
            const uint8_t key = draw_key(&seed);
            memset(value, rand_r(&seed), sizeof value);
            if (rand_r(&seed) % 5 == 0)
                kv_batch_delete(batch, span_of(&key, 1));
            else
                kv_batch_put(batch, span_of(&key, 1), span_of(value, (size_t)rand_r(&seed) % sizeof value));
        }
        CHECK(kv_write(self->kv, batch, (struct kv_write_options){0}, NULL) == ERROR_OK,
              "a write has failed");
    }
    kv_batch_free(batch);
    return NULL;
}

static void compare_with_walk(struct kv *kv, const struct kv_snapshot *snapshot, uint8_t key)
{
    const uint8_t next = (uint8_t)(key + 1);
    struct span walked_key, walked = {0};
    struct bytes got;
    bytes_init(&got, 0);
    const enum error_code code = kv_get(kv, snapshot, span_of(&key, 1), &got, NULL);
    struct kv_iterator *walk = kv_iterate(kv, snapshot, span_of(&key, 1), span_of(&next, 1), false);
    assert_int_equal(code, kv_iterator_next(walk, &walked_key, &walked) ? ERROR_OK : ERROR_NOT_FOUND);
    assert_true(span_equal(bytes_span(&got), walked));
    assert_int_equal(kv_iterator_close(walk, NULL), ERROR_OK);
    bytes_done(&got);
}

static void reads_agree_with_the_store_beside_writes(void **state)
{
    char folder[] = "/tmp/test_kv_recent.XXXXXX";
    struct kv_snapshot *snapshots[SNAPSHOTS] = {0};
    struct writer writer = {0};
    pthread_t thread;
    (void)state;
    assert_non_null(mkdtemp(folder));
    assert_int_equal(
        kv_open(folder, &(struct kv_options){.create = true, .memory_bytes = 1u << 20}, &writer.kv, NULL),
        ERROR_OK);
    assert_int_equal(pthread_create(&thread, NULL, write_rows, &writer), 0);
    for (unsigned seed = 2; writer.count < WRITES;) {
        const int age = rand_r(&seed) % SNAPSHOTS;
        if (snapshots[age] == NULL || rand_r(&seed) % (1 << (3 * age)) == 0) {
            kv_snapshot_release(writer.kv, snapshots[age]);
            snapshots[age] = kv_snapshot_take(writer.kv);
        }
        compare_with_walk(writer.kv, snapshots[age], draw_key(&seed));
    }
    pthread_join(thread, NULL);
    for (int key = 0; key < KEYS; key++)
        compare_with_walk(writer.kv, NULL, (uint8_t)key);
    for (int age = 0; age < SNAPSHOTS; age++)
        kv_snapshot_release(writer.kv, snapshots[age]);
    kv_close(writer.kv);
    assert_int_equal(disk_remove(folder, NULL), ERROR_OK);
}

static enum kv_recalled recall_row(struct kv_recent *recent, uint64_t version, struct span key)
{
    struct bytes value;
    bytes_init(&value, 0);
    const enum kv_recalled recalled = kv_recent_get(recent, version, key, &value);
    bytes_done(&value);
    return recalled;
}

static void write_shows_only_after_it_has_succeeded(void **state)
{
    const struct span key = span_text("key"), other = span_text("other");
    (void)state;
    for (int succeeds = 0; succeeds < 2; succeeds++) {
        struct kv_recent *recent = kv_recent_new(65536);
        const uint64_t before = kv_recent_version(recent);
        kv_recent_keep(recent, before, key, NULL);
        assert_int_equal(recall_row(recent, before, key), KV_ABSENT);
        kv_recent_begin_write(recent);
        kv_recent_change(recent, key, &key);
        assert_int_equal(recall_row(recent, kv_recent_version(recent), key), KV_UNKNOWN);
        kv_recent_keep(recent, kv_recent_version(recent), other, NULL);
        kv_recent_end_write(recent, succeeds);
        kv_recent_keep(recent, before, other, NULL);
        assert_int_equal(recall_row(recent, kv_recent_version(recent), other), KV_UNKNOWN);
        assert_int_equal(recall_row(recent, before, key), KV_UNKNOWN);
        assert_int_equal(recall_row(recent, kv_recent_version(recent), key),
                         succeeds ? KV_PRESENT : KV_UNKNOWN);
        kv_recent_free(recent);
    }
}

static void busy_row_outlasts_many_others(void **state)
{
    static const uint8_t value[500];
    struct kv_recent *recent = kv_recent_new(65536);
    uint32_t kept_count = 0;
    (void)state;
    kv_recent_keep(recent, 0, span_text("busy"), NULL);
    for (uint32_t i = 0; i < 5000; i++) {
        assert_int_equal(recall_row(recent, 0, span_text("busy")), KV_ABSENT);
        kv_recent_keep(recent, 0, span_of(&i, sizeof i), &(struct span){value, sizeof value});
    }
    for (uint32_t i = 0; i < 5000; i++)
        kept_count += recall_row(recent, 0, span_of(&i, sizeof i)) == KV_PRESENT;
    assert_in_range(kept_count, 100, 65536 / sizeof value);
    kv_recent_free(recent);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reads_agree_with_the_store_beside_writes),
        cmocka_unit_test(write_shows_only_after_it_has_succeeded),
        cmocka_unit_test(busy_row_outlasts_many_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
