/* Goal: a blocked stderr stops no caller, and each line is either written or counted.
 * Method: a child logs into a pipe that is read only after the child has said that it is through. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "base/log_queue.h"
#include "base/logger.h"

#define LINES 10000u /* 2 MB */

struct child {
    pid_t pid;
    FILE *log;
};

static struct child start_flooding(bool fails)
{
    int log[2], through[2];
    char nothing;
    assert_int_equal(pipe(log), 0);
    assert_int_equal(pipe(through), 0);
    fflush(NULL);
    const pid_t pid = fork();
    if (pid == 0) {
        (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0});
        dup2(log[1], STDERR_FILENO);
        log_queue_start();
        for (unsigned i = 0; i < LINES; i++)
            log_info("test", "flood", "number=%0160u", i);
        close(through[1]);
        CHECK(!fails, "last words");
        exit(0);
    }
    close(log[1]);
    close(through[1]);
    assert_int_equal(read(through[0], &nothing, 1), 0);
    close(through[0]);
    return (struct child){pid, fdopen(log[0], "r")};
}

static int await_exit(struct child child)
{
    int status;
    assert_int_equal(waitpid(child.pid, &status, 0), child.pid);
    fclose(child.log);
    return status;
}

static void lines_are_written_in_order_or_counted(void **state)
{
    (void)state;
    for (int fails = 0; fails < 2; fails++) {
        const struct child child = start_flooding(fails);
        char line[LOG_LINE_BYTES_MAX];
        unsigned long written = 0, dropped = 0, next = 0, last_words = 0;
        while (fgets(line, sizeof line, child.log) != NULL) {
            const char *number = strstr(line, "number="), *count = strstr(line, "count=");
            last_words += strstr(line, "check failed: !fails: last words\n") != NULL;
            dropped += count != NULL ? strtoul(count + 6, NULL, 10) : 0;
            if (number == NULL)
                continue;
            assert_true(strtoul(number + 7, NULL, 10) >= next);
            next = strtoul(number + 7, NULL, 10) + 1;
            written++;
        }
        assert_int_equal(WTERMSIG(await_exit(child)), fails ? SIGABRT : 0);
        assert_true(dropped > 0);
        assert_int_equal(written + dropped, LINES);
        assert_int_equal(last_words, fails);
    }
}

static void blocked_output_prevents_no_exit(void **state)
{
    (void)state;
    assert_int_equal(await_exit(start_flooding(false)), 0);
    assert_int_equal(WTERMSIG(await_exit(start_flooding(true))), SIGABRT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lines_are_written_in_order_or_counted),
        cmocka_unit_test(blocked_output_prevents_no_exit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
