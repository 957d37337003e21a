/* A broken invariant stops a test, and leaves a node running. */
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

#include "base/invariant.h"

enum process { A_TEST, A_NODE, A_NODE_IN_A_TEST };

static char output[1024];

/* A child breaks one invariant three times, and exits with its count. @return its wait status */
static int break_invariant(enum process process)
{
    int ends[2], status;
    assert_int_equal(pipe(ends), 0);
    const pid_t child = fork();
    if (child == 0) {
        dup2(ends[1], STDERR_FILENO);
        unsetenv("AUTONOMY_STRICT");
        if (process == A_NODE_IN_A_TEST)
            setenv("AUTONOMY_STRICT", "1", 1);
        if (process != A_TEST)
            invariants_tolerate();
        for (unsigned slots = 1; slots <= 5; slots++)
            INVARIANT(slots <= 2, "plan with %u slots", slots);
        _exit((int)invariants_count_breaches());
    }
    close(ends[1]);
    FILE *lines = fdopen(ends[0], "r");
    output[fread(output, 1, sizeof output - 1, lines)] = '\0';
    assert_int_equal(fclose(lines), 0);
    assert_int_equal(waitpid(child, &status, 0), child);
    return status;
}

static void breach_aborts_tests(void **state)
{
    (void)state;
    const enum process processes[] = {A_TEST, A_NODE_IN_A_TEST};
    for (size_t i = 0; i < sizeof processes / sizeof processes[0]; i++) {
        const int status = break_invariant(processes[i]);
        assert_true(WIFSIGNALED(status));
        assert_int_equal(WTERMSIG(status), SIGABRT);
        assert_non_null(strstr(output, "slots <= 2: plan with 3 slots"));
    }
}

static void node_counts_each_breach_and_logs_the_first(void **state)
{
    (void)state;
    const int status = break_invariant(A_NODE);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), 3);
    assert_non_null(strstr(output, "test_invariant.c:"));
    assert_non_null(strstr(output, "record=\"plan with 3 slots\" condition=\"slots <= 2\""));
    assert_null(strstr(output, "4 slots"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(breach_aborts_tests),
        cmocka_unit_test(node_counts_each_breach_and_logs_the_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
