/* A store without a write-ahead log behaves the same whether a row is pending or in RocksDB.
 *
 * The tests write numbered groups, as the state does. A group follows from its number, so any reader can tell from the row
 * `count` what all other rows must be. The store is small, so the pending rows move on every few dozen groups. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "base/disk/disk.h"
#include "base/kv/kv.h"
#include "support/small_disk.h"

#define KEYS        400u
#define VALUE_BYTES 300u
#define SNAPSHOTS   6u

static const struct kv_options small_store = {.create = true, .memory_bytes = 1u << 20};
static const uint8_t count_key[] = {0}; /* sorts before the others */

struct fixture {
    char root[64], folder[96];
    struct kv *kv;
};

struct model {
    uint32_t count;        /* of the groups in it */
    uint32_t writer[KEYS]; /* the group that has last put the key; 0: it is missing */
};

/* --- groups and their model --- */

static struct span make_key(uint8_t room[static 3], unsigned key)
{
    room[0] = 1;
    put_u16(room + 1, (uint16_t)key);
    return span_of(room, 3);
}

static struct span make_value(uint8_t room[static VALUE_BYTES], unsigned key, uint32_t group)
{
    memset(room, (int)(group + key), VALUE_BYTES);
    put_u32(room, group);
    return span_of(room, key % 7 == 0 ? 0 : 4 + (group * 31 + key) % (VALUE_BYTES - 4));
}

/* Every 97th group is too large to be pending. @param overlay  NULL: only the model advances */
static void add_group(struct model *model, struct kv_overlay *overlay)
{
    const uint32_t group = ++model->count;
    unsigned seed = group;
    uint8_t name[3], value[VALUE_BYTES];
    for (unsigned left = group % 97 == 0 ? KEYS : 1 + group % 9; left > 0; left--) {
        const unsigned key = (unsigned)rand_r(&seed) % (rand_r(&seed) % 2 == 0 ? 8 : KEYS);
        model->writer[key] = rand_r(&seed) % 4 == 0 ? 0 : group;
        if (overlay != NULL && model->writer[key] == 0)
            kv_overlay_delete(overlay, make_key(name, key));
        else if (overlay != NULL)
            kv_overlay_put(overlay, make_key(name, key), make_value(value, key, group));
    }
    put_u32(value, group);
    if (overlay != NULL)
        kv_overlay_put(overlay, span_of(count_key, 1), span_of(value, 4));
}

/* The model advances only if the store takes the group. */
static enum error_code write_group(struct kv *kv, struct model *model)
{
    struct model next = *model;
    struct kv_overlay *overlay = kv_overlay_new(kv);
    add_group(&next, overlay);
    const enum error_code code = kv_overlay_write(overlay, (struct kv_write_options){0}, NULL);
    kv_overlay_free(overlay);
    if (code == ERROR_OK)
        *model = next;
    return code;
}

static void write_groups(struct kv *kv, struct model *model, unsigned count)
{
    while (count-- > 0)
        CHECK(write_group(kv, model) == ERROR_OK, "group %u was refused", model->count + 1);
}

/* --- comparing --- */

static void check_rows(struct kv_iterator *walk, const struct model *model, unsigned first, unsigned limit,
                       bool backwards)
{
    uint8_t name[3], wanted[VALUE_BYTES];
    struct span key, value;
    for (unsigned i = 0; i < limit - first; i++) {
        const unsigned at = backwards ? limit - 1 - i : first + i;
        if (model->writer[at] != 0)
            CHECK(kv_iterator_next(walk, &key, &value) && span_equal(key, make_key(name, at)) &&
                      span_equal(value, make_value(wanted, at, model->writer[at])),
                  "after group %u, a walk has key %u wrong", model->count, at);
    }
    CHECK(!kv_iterator_next(walk, &key, &value), "after group %u, a walk has a row too many", model->count);
    CHECK(kv_iterator_close(walk, NULL) == ERROR_OK, "a walk has failed");
}

static void check_range(struct kv *kv, const struct kv_snapshot *snapshot, const struct model *model,
                        unsigned *seed)
{
    const unsigned first = (unsigned)rand_r(seed) % KEYS,
                   limit = first + (unsigned)rand_r(seed) % (KEYS - first + 1);
    const bool backwards = rand_r(seed) % 2 == 0;
    uint8_t low[3], high[3], wanted[VALUE_BYTES];
    const struct span end = limit == KEYS ? span_of(NULL, 0) : make_key(high, limit);
    check_rows(kv_iterate(kv, snapshot, make_key(low, first), end, backwards), model, first, limit,
               backwards);
    for (unsigned key = first; key < limit; key++) {
        SCOPED_BYTES(value, 0);
        const enum error_code code = kv_get(kv, snapshot, make_key(low, key), &value, NULL);
        CHECK(model->writer[key] == 0
                  ? code == ERROR_NOT_FOUND
                  : code == ERROR_OK &&
                        span_equal(bytes_span(&value), make_value(wanted, key, model->writer[key])),
              "after group %u, key %u is read wrong", model->count, key);
    }
}

/* Checks that one walk shows a whole number of groups, and no fewer than `model` has. The model catches up with it. */
static void check_whole(struct kv *kv, const struct kv_snapshot *snapshot, struct model *model)
{
    struct kv_iterator *walk = kv_iterate(kv, snapshot, span_of(NULL, 0), span_of(NULL, 0), false);
    struct span key, value;
    CHECK(kv_iterator_next(walk, &key, &value) && key.bytes == 1, "the store has no count");
    const uint32_t count = get_u32(value.data);
    CHECK(count >= model->count, "the store has %u groups, and had %u", count, model->count);
    while (model->count < count)
        add_group(model, NULL);
    check_rows(walk, model, 0, KEYS, false);
}

static void check_folder(const char *folder, struct model *model)
{
    struct kv *kv;
    CHECK(kv_open(folder, &(struct kv_options){.read_only = true}, &kv, NULL) == ERROR_OK, "%s", folder);
    check_whole(kv, NULL, model);
    kv_close(kv);
}

/* --- the tests --- */

static int set_up(void **state)
{
    struct fixture *f = *state = memory_zero(1, sizeof *f);
    snprintf(f->root, sizeof f->root, "/tmp/test_kv_pending.XXXXXX");
    if (mkdtemp(f->root) == NULL)
        return -1;
    snprintf(f->folder, sizeof f->folder, "%s/store", f->root);
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    kv_close(f->kv);
    const enum error_code code = disk_remove(f->root, NULL);
    free(f);
    return (int)code;
}

static void snapshots_of_any_age_agree_with_the_model(void **state)
{
    struct fixture *f = *state;
    struct kv_snapshot *snapshots[SNAPSHOTS] = {};
    struct model now = {}, then[SNAPSHOTS];
    unsigned seed = 1;
    assert_int_equal(kv_open(f->folder, &small_store, &f->kv, NULL), ERROR_OK);
    for (unsigned round = 1; round <= 1500; round++) {
        write_groups(f->kv, &now, 1);
        for (unsigned i = 0; i < SNAPSHOTS; i++)
            if (snapshots[i] == NULL || round % (3u << i) == 0) {
                kv_snapshot_release(f->kv, snapshots[i]);
                snapshots[i] = kv_snapshot_take(f->kv);
                then[i] = now;
            }
        if (round % 400 == 0)
            assert_int_equal(kv_flush(f->kv, NULL), ERROR_OK);
        check_range(f->kv, NULL, &now, &seed);
        check_range(f->kv, snapshots[round % SNAPSHOTS], &then[round % SNAPSHOTS], &seed);
    }
    for (unsigned i = 0; i < SNAPSHOTS; i++)
        kv_snapshot_release(f->kv, snapshots[i]);
}

/* New keys shift the places of a walk that has begun. */
static void walk_keeps_its_place_while_rows_are_added(void **state)
{
    struct fixture *f = *state;
    struct model now = {};
    uint8_t name[3], wanted[3];
    assert_int_equal(kv_open(f->folder, &small_store, &f->kv, NULL), ERROR_OK);
    for (unsigned round = 0; round < 20; round++) {
        const bool backwards = round % 2 == 0;
        write_groups(f->kv, &now, 10);
        const struct model then = now;
        struct kv_iterator *walk = kv_iterate(f->kv, NULL, make_key(name, 0), span_of(NULL, 0), backwards);
        const unsigned half = KEYS / 2;
        struct span key, value;
        for (unsigned i = 0; i < half; i++) {
            const unsigned at = backwards ? KEYS - 1 - i : i;
            if (then.writer[at] == 0)
                continue;
            assert_true(kv_iterator_next(walk, &key, &value) && span_equal(key, make_key(wanted, at)));
            write_groups(f->kv, &now, i % 3 == 0);
        }
        check_rows(walk, &then, backwards ? 0 : half, backwards ? half : KEYS, backwards);
    }
}

static void batch_replaces_a_pending_row(void **state)
{
    struct fixture *f = *state;
    struct model model = {};
    struct kv_batch *batch = kv_batch_new();
    SCOPED_BYTES(value, 0);
    assert_int_equal(kv_open(f->folder, &small_store, &f->kv, NULL), ERROR_OK);
    write_groups(f->kv, &model, 1);
    kv_batch_delete(batch, span_of(count_key, 1));
    assert_int_equal(kv_write(f->kv, batch, (struct kv_write_options){0}, NULL), ERROR_OK);
    kv_batch_free(batch);
    assert_int_equal(kv_get(f->kv, NULL, span_of(count_key, 1), &value, NULL), ERROR_NOT_FOUND);
}

#define THREAD_GROUPS 3000u

struct writer {
    struct kv *kv;
    struct model model;
};

static void *write_all_groups(void *context)
{
    struct writer *self = context;
    while (self->model.count < THREAD_GROUPS)
        write_groups(self->kv, &self->model, 1);
    return NULL;
}

static void readers_and_copies_see_whole_groups_beside_a_writer(void **state)
{
    struct fixture *f = *state;
    struct model seen = {};
    pthread_t thread;
    char copy[128];
    unsigned seed = 2;
    assert_int_equal(kv_open(f->folder, &small_store, &f->kv, NULL), ERROR_OK);
    struct writer writer = {.kv = f->kv};
    write_groups(f->kv, &writer.model, 1);
    assert_int_equal(pthread_create(&thread, NULL, write_all_groups, &writer), 0);
    for (unsigned copies = 0; seen.count < THREAD_GROUPS;) {
        check_whole(f->kv, NULL, &seen);
        struct kv_snapshot *snapshot = kv_snapshot_take(f->kv);
        check_whole(f->kv, snapshot, &seen);
        check_range(f->kv, snapshot, &seen, &seed);
        kv_snapshot_release(f->kv, snapshot);
        if (seen.count < copies * THREAD_GROUPS / 4)
            continue;
        snprintf(copy, sizeof copy, "%s/copy%u", f->root, copies++);
        assert_int_equal(kv_checkpoint(f->kv, copy, NULL), ERROR_OK);
        check_folder(copy, &seen);
    }
    assert_int_equal(pthread_join(thread, NULL), 0);
}

/* Runs this program again, since a fork alone would lack RocksDB's threads. @return its status */
static int run_child(const char *job, const char *folder, unsigned number)
{
    char text[16];
    int status;
    snprintf(text, sizeof text, "%u", number);
    const pid_t child = fork();
    if (child == 0) {
        execl("/proc/self/exe", "test_kv_pending", job, folder, text, (char *)NULL);
        _exit(1);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    return status;
}

#define FLUSHED_GROUPS 50u

static int write_and_die(const char *folder, unsigned unflushed)
{
    struct kv *kv;
    struct model model = {};
    CHECK(kv_open(folder, &small_store, &kv, NULL) == ERROR_OK, "%s", folder);
    write_groups(kv, &model, FLUSHED_GROUPS);
    CHECK(kv_flush(kv, NULL) == ERROR_OK, "the flush has failed");
    write_groups(kv, &model, unflushed);
    return raise(SIGKILL);
}

/* After thousands of groups, RocksDB has also flushed by itself. */
static void killed_store_has_whole_groups_and_all_that_was_flushed(void **state)
{
    struct fixture *f = *state;
    static const unsigned unflushed[] = {0, 3, 700, 2345};
    struct model found;
    for (size_t i = 0; i < sizeof unflushed / sizeof unflushed[0]; i++) {
        snprintf(f->folder, sizeof f->folder, "%s/killed%zu", f->root, i);
        const int status = run_child("die", f->folder, unflushed[i]);
        assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
        found = (struct model){};
        check_folder(f->folder, &found);
        assert_true(found.count >= FLUSHED_GROUPS);
    }
    assert_true(found.count > FLUSHED_GROUPS);
}

static int write_on_full_disk(const char *root)
{
    struct kv *kv;
    struct model model = {};
    char folder[128];
    unsigned seed = 3;
    if (!small_disk_mount(root))
        return SMALL_DISK_CANNOT;
    snprintf(folder, sizeof folder, "%s/store", root);
    CHECK(kv_open(folder, &small_store, &kv, NULL) == ERROR_OK, "%s", folder);
    write_groups(kv, &model, 5);
    small_disk_fill(root);
    while (write_group(kv, &model) == ERROR_OK)
        CHECK(model.count < 100000, "a full disk takes every group");
    CHECK(kv_flush(kv, NULL) == ERROR_NO_SPACE, "a full disk was flushed to");
    for (unsigned i = 0; i < 20; i++) {
        CHECK(write_group(kv, &model) == ERROR_NO_SPACE, "a group was taken after a failed flush");
        check_range(kv, NULL, &model, &seed);
    }
    small_disk_clear(root);
    for (unsigned tries = 0; write_group(kv, &model) != ERROR_OK; tries++) {
        CHECK(tries < 600, "groups are still refused");
        usleep(100000);
    }
    CHECK(kv_flush(kv, NULL) == ERROR_OK, "the flush has failed");
    const uint32_t count = model.count;
    check_folder(folder, &model);
    kv_close(kv);
    return model.count == count ? 0 : 1;
}

static void full_disk_loses_no_pending_row_and_keeps_no_refused_one(void **state)
{
    struct fixture *f = *state;
    const int status = run_child("full", f->root, 0);
    umount2(f->root, MNT_DETACH); /* in case the child needed no namespace of its own */
    assert_true(WIFEXITED(status));
    if (WEXITSTATUS(status) == SMALL_DISK_CANNOT)
        skip();
    assert_int_equal(WEXITSTATUS(status), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(int count, char **arguments)
{
    if (count == 4)
        return strcmp(arguments[1], "full") == 0
                   ? write_on_full_disk(arguments[2])
                   : write_and_die(arguments[2], (unsigned)strtoul(arguments[3], NULL, 10));
    const struct CMUnitTest tests[] = {
        TEST(snapshots_of_any_age_agree_with_the_model),
        TEST(walk_keeps_its_place_while_rows_are_added),
        TEST(batch_replaces_a_pending_row),
        TEST(readers_and_copies_see_whole_groups_beside_a_writer),
        TEST(killed_store_has_whole_groups_and_all_that_was_flushed),
        TEST(full_disk_loses_no_pending_row_and_keeps_no_refused_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
