#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "support/failing_calls.h"
#include "support/texts.h"

struct fixture {
    char root[64], made[96], path[96];
    struct error error;
};

static int set_up(void **state)
{
    static struct fixture fixture;
    struct fixture *f = &fixture;
    snprintf(f->root, sizeof f->root, "/tmp/test_disk_names.XXXXXX");
    if (!mkdtemp(f->root))
        return -1;
    snprintf(f->made, sizeof f->made, "%.64s/made", f->root);
    snprintf(f->path, sizeof f->path, "%.64s/path", f->root);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    return (int)disk_remove(f->root, &f->error);
}

/* --- one operation, and what it leaves --- */

static bool holds(const char *path, const char *expected)
{
    struct bytes content;
    struct error error;
    bytes_init(&content, 0);
    const bool same = file_read(path, &content, &error) == ERROR_OK &&
                      span_equal(bytes_span(&content), span_text(expected));
    bytes_done(&content);
    return same;
}

static bool small_holds(const char *path, const char *expected)
{
    struct bytes content;
    struct error error;
    bytes_init(&content, 0);
    const bool same = disk_small_read(path, &content, &error) == ERROR_OK &&
                      span_equal(bytes_span(&content), span_text(expected));
    bytes_done(&content);
    return same;
}

static void nothing(struct fixture *f)
{
    (void)f;
}

static void file_aside(struct fixture *f)
{
    write_text(f->made, "new");
}

static void file_aside_and_there(struct fixture *f)
{
    file_aside(f);
    write_text(f->path, "old");
}

static void file_there(struct fixture *f)
{
    write_text(f->path, "old");
}

static void small_there(struct fixture *f)
{
    for (unsigned i = 0; i < 3; i++) /* both copies are in use */
        assert_int_equal(disk_small_write(f->path, span_text(i < 2 ? "older" : "old"), &f->error), ERROR_OK);
}

static enum error_code make_folder(struct fixture *f)
{
    return disk_folder_make(f->path, &f->error);
}

static enum error_code make_folders(struct fixture *f)
{
    char below[128];
    snprintf(below, sizeof below, "%s/a/b", f->path);
    return disk_folders_make(below, &f->error);
}

static enum error_code move(struct fixture *f)
{
    return disk_move(f->made, f->path, &f->error);
}

static enum error_code replace(struct fixture *f)
{
    return disk_replace(f->made, f->path, &f->error);
}

static enum error_code make_file(struct fixture *f)
{
    return file_make(f->path, span_text("new"), 0600, true, &f->error);
}

static enum error_code write_small(struct fixture *f)
{
    return disk_small_write(f->path, span_text("new"), &f->error);
}

static bool is_free(struct fixture *f)
{
    return !disk_exists(f->path);
}

static bool has_folder(struct fixture *f)
{
    return disk_exists(f->path);
}

static bool has_folders(struct fixture *f)
{
    char below[128];
    snprintf(below, sizeof below, "%s/a/b", f->path);
    return disk_exists(below);
}

static bool is_aside(struct fixture *f)
{
    return !disk_exists(f->path) && holds(f->made, "new");
}

static bool is_moved(struct fixture *f)
{
    return !disk_exists(f->made) && holds(f->path, "new");
}

static bool is_old(struct fixture *f)
{
    return holds(f->path, "old");
}

static bool is_new(struct fixture *f)
{
    return holds(f->path, "new");
}

static bool small_is_old(struct fixture *f)
{
    return small_holds(f->path, "old");
}

static bool small_is_new(struct fixture *f)
{
    return small_holds(f->path, "new");
}

static const struct operation {
    const char *name;
    void (*prepare)(struct fixture *f);
    enum error_code (*run)(struct fixture *f);
    bool (*is_before)(struct fixture *f), (*is_after)(struct fixture *f);
    unsigned calls_min; /* that can fail */
} operations[] = {
    {"folder", nothing, make_folder, is_free, has_folder, 2},
    {"folders", nothing, make_folders, is_free, has_folders, 6},
    {"move", file_aside, move, is_aside, is_moved, 2},
    {"replace nothing", file_aside, replace, is_aside, is_moved, 2},
    {"replace", file_aside_and_there, replace, is_old, is_new, 2},
    {"file", nothing, make_file, is_free, is_new, 5},
    {"file again", file_there, make_file, is_old, is_new, 5},
    {"small file", nothing, write_small, is_free, small_is_new, 5},
    {"small file again", small_there, write_small, small_is_old, small_is_new, 2},
};

/** @return whether a call has failed */
static bool play(struct fixture *f, const struct operation *operation, unsigned at, unsigned count)
{
    assert_int_equal(disk_remove(f->path, &f->error), ERROR_OK);
    assert_int_equal(disk_remove(f->made, &f->error), ERROR_OK);
    operation->prepare(f);
    f->error = (struct error){0};
    failing_calls_arm(at, count);
    const enum error_code code = operation->run(f);
    failing_calls_disarm();
    print_message("%s, call %u, %u fail: %s\n", operation->name, at, count,
                  code == ERROR_OK ? "done" : f->error.message);
    if (code == ERROR_OK)
        assert_true(operation->is_after(f));
    else if (code == ERROR_UNKNOWN)
        assert_non_null(strstr(f->error.message, "look, repeating is safe"));
    else
        assert_true(operation->is_before(f));
    if (code != ERROR_OK && !operation->is_after(f))
        assert_int_equal(operation->run(f), ERROR_OK); /* a repetition does it */
    return failing_calls_hit();
}

/* Goal: what is told as failed hasn't happened, neither now nor for the next start, and can be repeated.
 * Method: each call of each operation fails once. One failure can always be taken back: nothing is unknown. */
static void one_failed_call_leaves_what_was_there(void **state)
{
    struct fixture *f = *state;
    for (size_t i = 0; i < sizeof operations / sizeof operations[0]; i++) {
        unsigned at = 1;
        for (; play(f, &operations[i], at, 1); at++)
            assert_int_not_equal(f->error.code, ERROR_UNKNOWN);
        assert_true(at > operations[i].calls_min);
    }
}

/* Goal: what can't be taken back is told as unknown.
 * Method: from one call on, all fail. */
static void what_stays_in_doubt_is_told_as_unknown(void **state)
{
    struct fixture *f = *state;
    for (size_t i = 0; i < sizeof operations / sizeof operations[0]; i++) {
        unsigned unknown = 0;
        for (unsigned at = 1; play(f, &operations[i], at, 0); at++)
            unknown += f->error.code == ERROR_UNKNOWN;
        assert_true(unknown > 0);
    }
}

/* Goal: a name that is taken stays with what has it.
 * Method: a folder in the way of a file, and a file in the way of a file that replaces nothing. */
static void taken_names_are_refused(void **state)
{
    struct fixture *f = *state;
    file_aside_and_there(f);
    assert_int_equal(disk_move(f->made, f->path, &f->error), ERROR_EXISTS);
    assert_int_equal(file_make(f->path, span_text("new"), 0600, false, &f->error), ERROR_EXISTS);
    assert_true(is_old(f) && holds(f->made, "new"));
    assert_int_equal(disk_remove(f->path, &f->error), ERROR_OK);
    assert_int_equal(disk_folder_make(f->path, &f->error), ERROR_OK);
    assert_int_equal(disk_replace(f->made, f->path, &f->error), ERROR_EXISTS);
    assert_true(holds(f->made, "new"));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(one_failed_call_leaves_what_was_there),
        TEST(what_stays_in_doubt_is_told_as_unknown),
        TEST(taken_names_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
