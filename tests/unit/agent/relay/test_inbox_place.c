/* Goal: a file gets a free name within the inbox, and the 10,000th of one name costs what the second does.
 * Method: real folders; this test's own renameat2() counts the tries. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "agent/relay/inbox_place.h"
#include "base/disk/disk.h"
#include "base/disk/path.h"

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
int __wrap_renameat2(int from, const char *name, int to, const char *other, unsigned flags);
int __real_renameat2(int from, const char *name, int to, const char *other, unsigned flags);
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

struct hub {
    char folder[64], part[80], stream[96];
    struct kv *numbers;
};
static unsigned tries;
static bool plain_renames; /* the file system knows no others, as NFS */

int __wrap_renameat2(int from, const char *name, int to, const char *other, unsigned flags)
{
    tries++;
    errno = EINVAL;
    return plain_renames ? -1 : __real_renameat2(from, name, to, other, flags);
}

static void open_numbers(struct hub *self, const char *name)
{
    char path[PATH_TEXT_BYTES];
    struct error error = {0};
    kv_close(self->numbers);
    path_join(path, self->folder, name);
    assert_int_equal(kv_open(path, &(struct kv_options){.create = true, .wal = true}, &self->numbers, &error),
                     ERROR_OK);
}

static int set_up(void **state)
{
    struct hub *self = *state = calloc(1, sizeof *self);
    snprintf(self->folder, sizeof self->folder, "/tmp/relay-place-XXXXXX");
    assert_non_null(mkdtemp(self->folder));
    snprintf(self->part, sizeof self->part, "%s/part", self->folder);
    snprintf(self->stream, sizeof self->stream, "%s/web-1/cam", self->folder);
    open_numbers(self, "numbers");
    plain_renames = false;
    return 0;
}

static int tear_down(void **state)
{
    struct hub *self = *state;
    struct error error = {0};
    kv_close(self->numbers);
    const enum error_code code = disk_remove(self->folder, &error);
    free(self);
    return code != ERROR_OK;
}

static bool place(struct hub *self, const char *name)
{
    close(open(self->part, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    tries = 0;
    return inbox_place(self->folder, self->part, &(struct landing){"web-1", "cam", span_text(name)},
                       self->numbers, 1);
}

static void expect_place(struct hub *self, const char *name, const char *given)
{
    char path[PATH_TEXT_BYTES];
    path_join(path, self->stream, given);
    assert_false(disk_exists(path));
    assert_true(place(self, name));
    assert_true(disk_exists(path));
}

static void number_stands_before_the_ending(void **state)
{
    static const char *const names[][2] = {{"clip.jpg", "clip~2.jpg"},
                                           {"door", "door~2"},
                                           {"logs.tar.gz", "logs~2.tar.gz"},
                                           {"v1.2/door", "v1.2/door~2"},
                                           {"a.b.c", "a.b~2.c"},
                                           {"a.this is no ending at all", "a.this is no ending at all~2"}};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        plain_renames = i % 2;
        expect_place(*state, names[i][0], names[i][0]);
        expect_place(*state, names[i][0], names[i][1]);
    }
    expect_place(*state, "v1.2", "v1~2.2"); /* a folder has its name */
    expect_place(*state, "clip~3.jpg", "clip~3.jpg");
    expect_place(*state, "clip.jpg", "clip~4.jpg");
}

static void long_name_is_cut_between_characters(void **state)
{
    char name[SEGMENT_NAME_BYTES_MAX + 1], given[SEGMENT_NAME_BYTES_MAX + 1];
    snprintf(name, sizeof name, "%0248d☃.jpg", 0);
    snprintf(given, sizeof given, "%0248d~2.jpg", 0);
    expect_place(*state, name, name);
    expect_place(*state, name, given);
}

static void long_row_costs_no_search_and_outlives_its_memory(void **state)
{
    struct hub *self = *state;
    struct error error = {0};
    for (unsigned i = 1; i < 10000; i++)
        assert_true(place(self, "clip.jpg") && tries <= 2);
    open_numbers(self, "numbers");
    expect_place(self, "clip.jpg", "clip~10000.jpg");
    assert_int_equal(tries, 2);
    open_numbers(self, "forgetful");
    expect_place(self, "clip.jpg", "clip~10001.jpg");
    assert_int_equal(disk_remove(self->stream, &error), ERROR_OK);
    expect_place(self, "clip.jpg", "clip.jpg");
    expect_place(self, "clip.jpg", "clip~2.jpg");
}

static void nothing_gets_out_of_the_stream(void **state)
{
    static const char *const names[] = {"link/out", "../../out", "a/../../../out", "file/out"};
    struct hub *self = *state;
    char link[PATH_TEXT_BYTES], outside[PATH_TEXT_BYTES];
    expect_place(self, "file", "file");
    path_join(link, self->stream, "link");
    path_join(outside, self->folder, "out");
    assert_int_equal(symlink(self->folder, link), 0);
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        assert_true(!place(self, names[i]) && disk_exists(self->part) && !disk_exists(outside));
    expect_place(self, "link", "link~2");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(number_stands_before_the_ending, set_up, tear_down),
        cmocka_unit_test_setup_teardown(long_name_is_cut_between_characters, set_up, tear_down),
        cmocka_unit_test_setup_teardown(long_row_costs_no_search_and_outlives_its_memory, set_up, tear_down),
        cmocka_unit_test_setup_teardown(nothing_gets_out_of_the_stream, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
