/* How changed files are noticed, and what a look at them costs. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "agent/install/seal.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/disk/path.h"

static char root[] = "/tmp/autonomy-seal-XXXXXX";
static char version[PATH_TEXT_BYTES], limits[PATH_TEXT_BYTES], seals[PATH_TEXT_BYTES], seal[PATH_TEXT_BYTES];

static int set_up(void **state)
{
    struct error error = {0};
    (void)state;
    if (!mkdtemp(root))
        return -1;
    path_join(version, root, "version");
    path_join(limits, version, "limits");
    path_join(seals, root, "seals");
    path_join(seal, seals, "1");
    return mkdir(version, 0755) != 0 || mkdir(seals, 0755) != 0 ||
           file_make(limits, span_text("10"), 0644, true, &error) != ERROR_OK ||
           seal_make(version, seal, &error) != ERROR_OK;
}

static int tear_down(void **state)
{
    struct error error = {0};
    (void)state;
    return disk_remove(root, &error) != ERROR_OK;
}

/* @return whether something was written beside the seals meanwhile */
static bool look(const char *expected)
{
    const struct timespec past[2] = {{.tv_sec = 1}, {.tv_sec = 1}};
    struct error error = {0};
    struct stat status;
    struct bytes changed;
    assert_int_equal(utimensat(AT_FDCWD, seals, past, 0), 0);
    bytes_init(&changed, 0);
    assert_int_equal(seal_check(version, seal, &changed, &error), ERROR_OK);
    bytes_append(&changed, "", 1);
    assert_string_equal(changed.data, expected);
    bytes_done(&changed);
    assert_int_equal(stat(seals, &status), 0);
    return status.st_mtime != 1;
}

/* Goal: a look at unchanged files writes nothing, however often there is one.
 * Method: the time of the folder in which the seal is. A file that was only touched is read, and noted, once. */
static void look_at_unchanged_files_writes_nothing(void **state)
{
    const struct timespec past[2] = {{.tv_sec = 1}, {.tv_sec = 1}};
    (void)state;
    assert_false(look(""));
    assert_int_equal(utimensat(AT_FDCWD, limits, past, 0), 0);
    assert_true(look(""));
    assert_false(look(""));
}

static void changed_file_is_named_each_time(void **state)
{
    struct error error = {0};
    (void)state;
    assert_int_equal(file_make(limits, span_text("99"), 0644, true, &error), ERROR_OK);
    assert_false(look("limits\n"));
    assert_false(look("limits\n"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(look_at_unchanged_files_writes_nothing),
        cmocka_unit_test(changed_file_is_named_each_time),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
