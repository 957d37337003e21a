/* A data folder that is archived, wherever that was interrupted, and a fence that holds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/disk/disk.h"
#include "node/split_brain/fence.h"
#include "node/split_brain/rejoin.h"

static const char *const things[] = {"log", "state.3", "mark", "fence"};
#define THINGS (sizeof things / sizeof things[0])

struct fixture {
    char folder[64];
    struct config config;
    struct error error;
};

static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    snprintf(f->folder, sizeof f->folder, "/tmp/test_rejoin.XXXXXX");
    *state = f;
    if (!mkdtemp(f->folder))
        return -1;
    f->config = (struct config){.data_dir = f->folder, .bootstrap = true, .join_count = 1};
    f->config.join[0] = text_copy("http://old:1");
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    for (uint32_t i = 0; i < f->config.join_count; i++)
        free(f->config.join[i]);
    int code = (int)disk_remove(f->folder, &f->error);
    free(f);
    return code;
}

static char *below(const struct fixture *f, const char *folder, const char *name)
{
    static char path[300];
    snprintf(path, sizeof path, "%s/%s%s%s", f->folder, folder, folder[0] ? "/" : "", name);
    return path;
}

static char archive[128];
static void find_archive(void *context, const char *name)
{
    (void)context;
    if (strncmp(name, "archived-", 9) == 0)
        snprintf(archive, sizeof archive, "%s", name);
}

static void prepare(struct fixture *f)
{
    if (rejoin_prepare(&f->config, &f->error) != ERROR_OK)
        fail_msg("%s", f->error.message);
}

/* Goal: everything of the old data is in one archive, and the node joins those who were named; the next start
 * archives nothing more.
 * Method: interrupted after so many moves, for every number; then a start in the middle of the join, and one
 * after it. */
static void interrupted_archive_is_gone_on_with(void **state)
{
    static const char *const urls[] = {"http://new:1", "http://new:2"};
    struct fixture *f = *state;
    prepare(f); /* nothing was asked */
    assert_true(f->config.bootstrap);
    for (size_t moved = 0; moved <= THINGS; moved++) {
        for (size_t i = 0; i < THINGS; i++)
            assert_int_equal(disk_folder_make(below(f, "", things[i]), &f->error), ERROR_OK);
        assert_int_equal(rejoin_ask(f->folder, NULL, urls, 2, &f->error), ERROR_OK);
        archive[0] = '\0';
        struct config first = {
            .data_dir = f->folder}; /* once, to learn the archive's name; then back to the middle */
        assert_int_equal(rejoin_prepare(&first, &f->error), ERROR_OK);
        for (uint32_t i = 0; i < first.join_count; i++)
            free(first.join[i]);
        assert_int_equal(disk_list(f->folder, find_archive, NULL, &f->error), ERROR_OK);
        assert_true(archive[0] != '\0');
        char text[200], kept[300];
        snprintf(text, sizeof text, "{\"archive\":\"%s\",\"archived\":false,\"urls\":[\"%s\",\"%s\"]}",
                 archive, urls[0], urls[1]);
        assert_int_equal(disk_small_write(below(f, "", "rejoin"), span_text(text), &f->error), ERROR_OK);
        for (size_t i = moved; i < THINGS; i++) {
            snprintf(kept, sizeof kept, "%s", below(f, archive, things[i]));
            assert_int_equal(disk_move(kept, below(f, "", things[i]), &f->error), ERROR_OK);
        }

        f->config.bootstrap = true;
        prepare(f);
        for (size_t i = 0; i < THINGS; i++) {
            assert_false(disk_exists(below(f, "", things[i])));
            assert_true(disk_exists(below(f, archive, things[i])));
        }
        assert_false(f->config.bootstrap);
        assert_int_equal(f->config.join_count, 2);
        assert_string_equal(f->config.join[1], urls[1]);

        assert_int_equal(disk_folder_make(below(f, "", "log"), &f->error), ERROR_OK); /* of the new life */
        prepare(f);
        rejoin_over(f->folder);
        prepare(f);
        assert_true(disk_exists(below(f, "", "log")));
        assert_int_equal(disk_remove(below(f, "", archive), &f->error), ERROR_OK);
        assert_int_equal(disk_remove(below(f, "", "log"), &f->error), ERROR_OK);
    }
}

/* Goal: nothing of the old data stays, however much there is: an old log would vote again.
 * Method: more names than are moved at once. */
static void every_name_is_archived(void **state)
{
    static const char *const urls[] = {"http://new:1"};
    struct fixture *f = *state;
    char name[32];
    for (int i = 0; i < 300; i++) {
        snprintf(name, sizeof name, "state.%d", i);
        assert_int_equal(disk_folder_make(below(f, "", name), &f->error), ERROR_OK);
    }
    assert_int_equal(rejoin_ask(f->folder, NULL, urls, 1, &f->error), ERROR_OK);
    prepare(f);
    for (int i = 0; i < 300; i++) {
        snprintf(name, sizeof name, "state.%d", i);
        assert_false(disk_exists(below(f, "", name)));
    }
}

/* Goal: backups in a folder that an operator named aren't archived with what may be deleted, and a data
 * folder that is a disk's own can be archived: only root could move its lost+found. */
static void what_is_not_the_nodes_stays(void **state)
{
    static const char *const urls[] = {"http://new:1"};
    struct fixture *f = *state;
    assert_int_equal(disk_folder_make(below(f, "", "lost+found"), &f->error), ERROR_OK);
    assert_int_equal(disk_folder_make(below(f, "", "my-backups"), &f->error), ERROR_OK);
    assert_int_equal(disk_folder_make(below(f, "", "log"), &f->error), ERROR_OK);
    assert_int_equal(rejoin_ask(f->folder, NULL, urls, 1, &f->error), ERROR_OK);
    prepare(f);
    assert_true(disk_exists(below(f, "", "lost+found")) && disk_exists(below(f, "", "my-backups")));
    assert_false(disk_exists(below(f, "", "log")));
}

/* Goal: nothing is moved under a process that runs.
 * Method: its lock is held. */
static void held_folder_is_left_alone(void **state)
{
    static const char *const urls[] = {"http://new:1"};
    struct fixture *f = *state;
    struct disk_lock *lock = NULL;
    assert_int_equal(disk_folder_make(below(f, "", "log"), &f->error), ERROR_OK);
    assert_int_equal(rejoin_ask(f->folder, NULL, urls, 1, &f->error), ERROR_OK);
    assert_int_equal(disk_lock_take(below(f, "", "lock"), &lock, &f->error), ERROR_OK);
    assert_int_equal(rejoin_prepare(&f->config, &f->error), ERROR_LOCKED);
    assert_true(disk_exists(below(f, "", "log")));
    disk_lock_release(lock);
}

/* Goal: a fence stands until it is gone, and a damaged one stands, too.
 * Method: none; written; written over with nonsense. */
static void damaged_fence_stands(void **state)
{
    struct fixture *f = *state;
    char reason[ERROR_MESSAGE_BYTES] = "x";
    assert_int_equal(fence_read(f->folder, reason, &f->error), ERROR_OK);
    assert_string_equal(reason, "");
    assert_int_equal(fence_write(f->folder, "n1 goes on without it", &f->error), ERROR_OK);
    assert_int_equal(fence_read(f->folder, reason, &f->error), ERROR_OK);
    assert_non_null(strstr(reason, "n1 goes on without it"));
    assert_int_equal(disk_small_write(below(f, "", "fence"), span_text("{"), &f->error), ERROR_OK);
    assert_int_equal(fence_read(f->folder, reason, &f->error), ERROR_OK);
    assert_non_null(strstr(reason, "can't be read"));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(interrupted_archive_is_gone_on_with),
        TEST(every_name_is_archived),
        TEST(what_is_not_the_nodes_stays),
        TEST(held_folder_is_left_alone),
        TEST(damaged_fence_stands),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
