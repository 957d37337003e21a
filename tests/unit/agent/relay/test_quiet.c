/* Goal: a file of the outbox is done when it was renamed there, or has been quiet; and never while somebody writes to it.
 * Method: real files and events, and a clock that the test moves. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "agent/relay/quiet.h"
#include "base/disk/disk.h"

#define SETTLE_MS 2000u
#define NOBODY    65534

struct outbox {
    char folder[64], file[80], other[80];
    struct quiet *quiet;
    int watch;
    uint64_t now_ms;
};

static int set_up(void **state)
{
    struct outbox *self = calloc(1, sizeof *self);
    snprintf(self->folder, sizeof self->folder, "/tmp/relay-quiet-XXXXXX");
    assert_non_null(mkdtemp(self->folder));
    assert_int_equal(chmod(self->folder, 0755), 0);
    snprintf(self->file, sizeof self->file, "%s/file", self->folder);
    snprintf(self->other, sizeof self->other, "%s/.other", self->folder);
    self->quiet = quiet_open(SETTLE_MS);
    self->watch = quiet_watch(self->quiet, self->folder);
    self->now_ms = 100000;
    *state = self;
    return 0;
}

static int tear_down(void **state)
{
    struct outbox *self = *state;
    struct error error = {0};
    quiet_close(self->quiet);
    assert_int_equal(disk_remove(self->folder, &error), ERROR_OK);
    free(self);
    return 0;
}

static bool is_done(struct outbox *self, uint64_t after_ms)
{
    struct stat status;
    const int fd = open(self->file, O_RDONLY | O_CLOEXEC);
    assert_true(fd >= 0 && fstat(fd, &status) == 0);
    self->now_ms += after_ms;
    quiet_listen(self->quiet, self->now_ms);
    const bool done = quiet_is_done(self->quiet, self->watch, "file", fd, &status, self->now_ms);
    close(fd);
    return done;
}

static int begin_file(const char *path)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
    assert_int_equal(write(fd, "a part", 6), 6);
    return fd;
}

static void file_settles_after_its_last_change(void **state)
{
    struct outbox *self = *state;
    close(begin_file(self->file));
    assert_false(is_done(self, 0));
    assert_false(is_done(self, SETTLE_MS - 1));
    close(begin_file(self->file));
    assert_false(is_done(self, 1));
    assert_false(is_done(self, SETTLE_MS - 1));
    assert_true(is_done(self, 1));
}

static void renamed_file_is_done_at_once(void **state)
{
    struct outbox *self = *state;
    close(begin_file(self->other));
    assert_int_equal(rename(self->other, self->file), 0);
    assert_true(is_done(self, 0));
    quiet_forget(self->quiet, self->watch, "file");
    assert_int_equal(unlink(self->file), 0);
    close(begin_file(self->file)); /* another one with its name */
    assert_false(is_done(self, 0));
}

/** @param path  under which the file is begun */
static void wait_for_writer(struct outbox *self, const char *path)
{
    const int writer = begin_file(path);
    if (path != self->file)
        assert_int_equal(rename(path, self->file), 0);
    assert_false(is_done(self, 0));
    assert_false(is_done(self, 2 * SETTLE_MS));
    assert_int_equal(write(writer, "the rest", 8), 8);
    assert_false(is_done(self, 1));
    close(writer);
    assert_true(is_done(self, 2 * SETTLE_MS));
}

static void nobody_waits_too_short_for_a_writer(void **state)
{
    struct outbox *self = *state;
    wait_for_writer(self, self->file);
    quiet_forget(self->quiet, self->watch, "file");
    assert_int_equal(unlink(self->file), 0);
    wait_for_writer(self, self->other);
}

/** The kernel says nothing about files of others: what the folder's events tell has to do. */
static void writer_of_another_user_is_waited_for(void **state)
{
    struct outbox *self = *state;
    if (geteuid() != 0)
        skip();
    const int writer = begin_file(self->file);
    assert_int_equal(seteuid(NOBODY), 0);
    const int fd = open(self->file, O_RDONLY | O_CLOEXEC);
    const enum writers writers = quiet_writers(fd);
    const bool early = is_done(self, 0) || is_done(self, 2 * SETTLE_MS);
    close(writer);
    const bool late = is_done(self, 0);
    assert_int_equal(seteuid(0), 0);
    close(fd);
    assert_int_equal(writers, WRITERS_UNKNOWN);
    assert_false(early);
    assert_true(late);
}

/** The same for one that is written to between its rename and the first look at it. */
static void writer_of_a_renamed_file_is_waited_for(void **state)
{
    struct outbox *self = *state;
    if (geteuid() != 0)
        skip();
    self->now_ms = 2ull * PAUSE_MAX_MS; /* the machine has run for a while */
    const int writer = begin_file(self->other);
    assert_int_equal(rename(self->other, self->file), 0);
    assert_int_equal(write(writer, "the rest", 8), 8);
    assert_int_equal(seteuid(NOBODY), 0);
    const bool early = is_done(self, 0);
    close(writer);
    const bool late = is_done(self, 0);
    assert_int_equal(seteuid(0), 0);
    assert_false(early);
    assert_true(late);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(file_settles_after_its_last_change, set_up, tear_down),
        cmocka_unit_test_setup_teardown(renamed_file_is_done_at_once, set_up, tear_down),
        cmocka_unit_test_setup_teardown(nobody_waits_too_short_for_a_writer, set_up, tear_down),
        cmocka_unit_test_setup_teardown(writer_of_another_user_is_waited_for, set_up, tear_down),
        cmocka_unit_test_setup_teardown(writer_of_a_renamed_file_is_waited_for, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
