/* Goal: whichever call to the disk fails in a turn, a keeper reads the old revision or the new one, whole.
 * Method: the three writes of a turn and its return, with each call failing once, and with all failing from there on. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "agent/worker/revision_files.h"
#include "base/disk/disk.h"
#include "base/disk/path.h"
#include "support/failing_calls.h"

#define OLD "0000000a.1"
#define NEW "0000000a.2"

static struct setting old_values[] = {{.name = "A", .value = OLD}, {.name = "B", .value = OLD}},
                      new_values[] = {{.name = "A", .value = NEW},
                                      {.name = "B", .value = NEW, .is_secret = true}};
static const struct revision old = {"shop", OLD, old_values, 2, false},
                             new = {"shop", NEW, new_values, 2, true};

static const struct revisions steps[] = {
    {.current = OLD},
    {.current = OLD, .turn = "1.1", .next = NEW, .fallback = OLD, .is_pending = true},
    {.current = NEW, .previous = OLD, .turn = "1.1", .next = NEW, .fallback = OLD},
    {.current = OLD, .previous = NEW, .turn = "1.1", .next = NEW, .fallback = OLD, .failure = "it exited"},
    {.current = ""}}; /* the host leaves the scope */

static void assert_one_of(const char *folder, const char *before, const char *after)
{
    struct revision found;
    struct error error = {0};
    struct arena arena;
    arena_init(&arena, REVISION_MEMORY);
    assert_int_equal(revision_files_read_current(folder, &arena, &found, &error), ERROR_OK);
    assert_true(strcmp(found.id, before) == 0 || strcmp(found.id, after) == 0);
    assert_int_equal(found.count, found.id[0] ? 2 : 0);
    for (size_t i = 0; i < found.count; i++)
        assert_string_equal(found.values[i].value, found.id);
    arena_done(&arena);
}

static void play(size_t failing_step, unsigned at, unsigned count)
{
    char folder[] = "/tmp/revision-files-XXXXXX", path[PATH_TEXT_BYTES];
    struct error error = {0};
    assert_non_null(mkdtemp(folder));
    for (size_t step = 0; step <= failing_step; step++) {
        if (step == failing_step)
            failing_calls_arm(at, count);
        const enum error_code code =
            revision_files_write(folder, &steps[step], step == 0 ? &old : &new, &error);
        failing_calls_disarm();
        assert_true(code == ERROR_OK || (step == failing_step && failing_calls_hit()));
        assert_one_of(folder,
                      code == ERROR_OK ? steps[step].current
                      : step > 0       ? steps[step - 1].current
                                       : "",
                      steps[step].current);
    }
    assert_int_equal(
        revision_files_write(folder, &steps[failing_step], failing_step == 0 ? &old : &new, &error),
        ERROR_OK);
    path_join(path, folder, "settings/" OLD);
    assert_int_equal(disk_exists(path), steps[failing_step].current[0] != '\0');
    assert_int_equal(disk_remove(folder, &error), ERROR_OK);
}

static void failing_call_leaves_the_old_revision_or_the_new(void **state)
{
    (void)state;
    for (size_t step = 0; step < sizeof steps / sizeof steps[0]; step++)
        for (unsigned count = 0; count < 2; count++) {
            unsigned at = 1;
            for (; at == 1 || failing_calls_hit(); at++)
                play(step, at, count);
            assert_true(at > 2);
        }
}

static struct revisions write_and_read(struct revisions written)
{
    char folder[] = "/tmp/revision-files-XXXXXX";
    struct error error = {0};
    struct revisions found;
    assert_non_null(mkdtemp(folder));
    assert_int_equal(revision_files_write(folder, &written, &new, &error), ERROR_OK);
    assert_int_equal(revision_files_read_state(folder, &found, &error), ERROR_OK);
    assert_int_equal(disk_remove(folder, &error), ERROR_OK);
    return found;
}

static void marks_and_the_error_limit_share_a_field(void **state)
{
    (void)state;
    for (unsigned marks = 0; marks < 16; marks++) {
        const struct revisions found = write_and_read((struct revisions){.current = NEW,
                                                                         .next = NEW,
                                                                         .on_trial = marks & 1,
                                                                         .is_canary = marks & 2,
                                                                         .has_left = marks & 4,
                                                                         .owes_restart = marks & 8});
        assert_int_equal(found.on_trial + 2 * found.is_canary + 4 * found.has_left + 8 * found.owes_restart,
                         marks);
        assert_int_equal(found.error_limit_bps, 0);
    }
    const struct revisions older =
        write_and_read((struct revisions){.current = NEW, .next = NEW, .error_limit_bps = 4999});
    assert_int_equal(older.error_limit_bps, 4999);
    assert_false(older.on_trial || older.is_canary || older.has_left || older.owes_restart);
    assert_false(write_and_read((struct revisions){.current = NEW, .on_trial = true}).on_trial);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(failing_call_leaves_the_old_revision_or_the_new),
                                       cmocka_unit_test(marks_and_the_error_limit_share_a_field)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
