/* autonomyd init that fails or is cut off. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/crypto/authority_folder.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/disk/path.h"
#include "node/offline/enroll_command.h"
#include "support/failing_calls.h"

#define HIT       64   /* in the exit code of a child: a call has failed */
#define CALLS_MAX 300u /* more than an init makes */

struct fixture {
    char root[64], dir[96], data[96];
};

static int set_up(void **state)
{
    static struct fixture fixture;
    struct fixture *f = &fixture;
    snprintf(f->root, sizeof f->root, "/tmp/test_enroll.XXXXXX");
    if (!mkdtemp(f->root))
        return -1;
    snprintf(f->dir, sizeof f->dir, "%.63s/etc", f->root);
    snprintf(f->data, sizeof f->data, "%.63s/data", f->root);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    const struct fixture *f = *state;
    return (int)disk_remove(f->root, NULL);
}

static bool has(const char *folder, const char *name)
{
    char path[PATH_TEXT_BYTES];
    path_join(path, folder, name);
    return disk_exists(path);
}

/** A host with a configuration from before, and no data. */
static void begin(const struct fixture *f)
{
    char path[PATH_TEXT_BYTES];
    struct error error;
    assert_int_equal(disk_remove(f->dir, &error), ERROR_OK);
    assert_int_equal(disk_remove(f->data, &error), ERROR_OK);
    assert_int_equal(authority_folder_make(f->dir, &error), ERROR_OK);
    path_join(path, f->dir, "autonomyd.yaml");
    assert_int_equal(file_make(path, span_text("old"), 0644, false, &error), ERROR_OK);
}

static bool has_old_config(const struct fixture *f)
{
    char path[PATH_TEXT_BYTES];
    struct bytes text;
    struct error error;
    bytes_init(&text, 0);
    path_join(path, f->dir, "autonomyd.yaml");
    assert_int_equal(file_read(path, &text, &error), ERROR_OK); /* there always is one */
    const bool is_old = span_equal(bytes_span(&text), span_text("old"));
    bytes_done(&text);
    return is_old;
}

/** Makes the first node. @return the exit code, with HIT */
static int init(const struct fixture *f, unsigned failing, unsigned crash)
{
    int status = 0;
    const pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        char *const arguments[] = {"init",  "--name",       "n1",         "--host",        "127.0.0.1",
                                   "--dir", (char *)f->dir, "--data-dir", (char *)f->data, NULL};
        if (!freopen("/dev/null", "w", stdout))
            _exit(1);
        failing_calls_crash(crash);
        if (failing > 0)
            failing_calls_arm(failing, 1);
        const int code = enroll_command_main(9, (char **)arguments);
        failing_calls_disarm();
        _exit(code | (failing_calls_hit() ? HIT : 0));
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

/* Goal: an init that was told as failed leaves nothing that would count later, and can be repeated.
 * Method: each call for the disk fails once. */
static void failed_init_leaves_the_host_as_it_was(void **state)
{
    const struct fixture *f = *state;
    unsigned refused = 0;
    int code = HIT;
    for (unsigned at = 1; code & HIT; at++) {
        assert_true(at < CALLS_MAX);
        begin(f);
        code = init(f, at, 0);
        const bool done = (code & ~HIT) == 0;
        assert_int_equal(has(f->data, "found"), done);
        assert_int_equal(has(f->data, "security/" AUTHORITY_KEY), done);
        assert_int_equal(has_old_config(f), !done);
        assert_int_equal(has(f->dir, "autonomyd.yaml.before-1"), done);
        if (!done)
            assert_int_equal(init(f, 0, 0), 0);
        refused += !done;
    }
    assert_true(refused >= 10);
}

/* Goal: what allows a host to make a cluster comes last: an init that was cut off allows nothing.
 * Method: the process ends before each name that it gives. */
static void init_that_is_cut_off_makes_no_cluster(void **state)
{
    const struct fixture *f = *state;
    unsigned crashes = 0;
    for (int code = FAILING_CALLS_CRASHED; code == FAILING_CALLS_CRASHED;
         crashes += code == FAILING_CALLS_CRASHED) {
        begin(f);
        code = init(f, 0, crashes + 1);
        assert_int_equal(has(f->data, "found"), code == 0);
        if (has_old_config(f))
            continue;
        assert_true(has(f->data, "security/" AUTHORITY_KEY));
    }
    assert_true(crashes >= 3);
}

/* Goal: an init takes nothing back that it hasn't made: two at the same time would take each other's key.
 * Method: a link to nothing, which looks like a free name until the key is to get it. */
static void init_takes_back_only_what_is_its_own(void **state)
{
    const struct fixture *f = *state;
    char path[PATH_TEXT_BYTES];
    struct error error;
    begin(f);
    path_join(path, f->data, "security");
    assert_int_equal(disk_folders_make(path, &error), ERROR_OK);
    path_join(path, f->data, "security/" AUTHORITY_KEY);
    assert_int_equal(symlink("nowhere", path), 0);
    assert_int_not_equal(init(f, 0, 0), 0);
    assert_true(has(f->data, "security/" AUTHORITY_KEY));
    assert_true(has_old_config(f));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(failed_init_leaves_the_host_as_it_was),
        TEST(init_that_is_cut_off_makes_no_cluster),
        TEST(init_takes_back_only_what_is_its_own),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
