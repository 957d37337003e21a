/* What is left of a process that ends while it applies an entry: its last line, and the next but one's first. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "base/disk/disk.h"
#include "base/error.h"
#include "node/state/applying.h"

#define OUTPUT_BYTES 4096

/* A run over the folder that ends by this signal while it applies the entry; 0: well, and between two groups.
 * @param said  what it wrote to its log */
static void run(const char *folder, uint64_t index, int number, char said[OUTPUT_BYTES])
{
    int ends[2], status;
    size_t used = 0;
    assert_int_equal(pipe(ends), 0);
    const pid_t child = fork();
    if (child == 0) {
        struct applying applying = {0};
        dup2(ends[1], STDERR_FILENO);
        applying_open(&applying, folder);
        atomic_store(applying.file, number == 0 ? 0 : index);
        if (number != 0)
            (void)raise(number);
        applying_close(&applying);
        _exit(0);
    }
    close(ends[1]);
    for (ssize_t got; (got = read(ends[0], said + used, OUTPUT_BYTES - 1 - used)) > 0;)
        used += (size_t)got;
    said[used] = '\0';
    close(ends[0]);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(WIFSIGNALED(status) ? WTERMSIG(status) : 0, number);
}

/* Goal: the end of a process names the entry, if it can still write; a start names one that ended the last two runs, and
 * none that ended only one. Method: children that abort or are killed, at one entry and at others. */
static void entry_that_ends_runs_is_named(void **state)
{
    static const char command[] = "autonomyd recover skip-entry 4711 --config",
                      twice[] = "the last two runs ended";
    char folder[] = "/tmp/autonomy-applying-XXXXXX", said[OUTPUT_BYTES];
    struct error error;
    (void)state;
    assert_non_null(mkdtemp(folder));
    run(folder, 4711, SIGABRT, said);
    assert_non_null(strstr(said, "the node ended while it applied entry 4711. "));
    assert_non_null(strstr(said, command));
    run(folder, 4711, SIGKILL, said); /* as when memory ends */
    assert_string_equal(said, "");
    run(folder, 12, SIGKILL, said);
    assert_non_null(strstr(said, twice));
    assert_non_null(strstr(said, command));
    run(folder, 4711, SIGKILL, said);
    assert_string_equal(said, "");
    run(folder, 0, 0, said);
    run(folder, 0, 0, said);
    assert_string_equal(said, "");
    assert_int_equal(disk_remove(folder, &error), ERROR_OK);
}

/* Goal: the last crash stays on record through runs that never reach the entry, as when there is no quorum.
 * Method: no file, a clean run, a crash, two clean runs, another crash. */
static void last_crash_outlasts_clean_runs(void **state)
{
    char folder[] = "/tmp/autonomy-applying-XXXXXX", said[OUTPUT_BYTES];
    struct error error;
    (void)state;
    assert_non_null(mkdtemp(folder));
    assert_int_equal(applying_last_crash(folder), 0);
    run(folder, 0, 0, said);
    assert_int_equal(applying_last_crash(folder), 0);
    run(folder, 4711, SIGKILL, said);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(applying_last_crash(folder), 4711);
        run(folder, 0, 0, said);
    }
    run(folder, 4712, SIGKILL, said);
    assert_int_equal(applying_last_crash(folder), 4712);
    assert_int_equal(disk_remove(folder, &error), ERROR_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(entry_that_ends_runs_is_named),
                                       cmocka_unit_test(last_crash_outlasts_clean_runs)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
