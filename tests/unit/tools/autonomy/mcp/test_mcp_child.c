/* Commands as processes: what ends them, and what is left of what they said. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tools/autonomy/mcp/mcp_child.h"

#define PATIENT_MS 600000u

/* What this program does when it is started as a command. */
static int play(const char *part)
{
    if (strcmp(part, "flood") == 0)
        for (uint32_t i = 0; i < MCP_OUTPUT_BYTES_MAX; i++)
            fputs("ab", stdout);
    if (strcmp(part, "odd") == 0)
        fputs("a\xff"
              "b\n\n",
              stdout);
    if (strcmp(part, "read") == 0)
        fprintf(stderr, "%d", getchar());
    if (strcmp(part, "crash") == 0)
        raise(SIGKILL);
    if (strcmp(part, "hang") == 0)
        pause();
    return 3;
}

static struct mcp_ran run(const char *part, uint64_t patience_ms)
{
    char *arguments[] = {(char *)(uintptr_t)part, NULL};
    struct mcp_child child;
    struct mcp_ran ran = {0};
    struct pollfd polls[2];
    struct error error = {0};
    assert_int_equal(mcp_child_start(&child, arguments, patience_ms, &error), ERROR_OK);
    do {
        int wait_ms = -1;
        mcp_child_polls(&child, polls, &wait_ms);
        assert_true(wait_ms >= 0);
        assert_true(poll(polls, 2, wait_ms) >= 0);
    } while (!mcp_child_work(&child, polls, &ran));
    return ran;
}

/* Goal: each way to end is told apart, and nothing that a command says is too much. */
static void each_end_is_known(void **state)
{
    static const struct {
        const char *part, *output, *errors;
        uint64_t patience_ms;
        int exit;
        bool late, cut;
    } rows[] = {
        {"odd", "a?b", "", PATIENT_MS, 3, false, false},
        {"read", "", "-1", PATIENT_MS, 3, false, false}, /* there is no input */
        {"crash", "", "", PATIENT_MS, -1, false, false},
        {"hang", "", "", 1, -1, true, false},
        {"flood", NULL, "", PATIENT_MS, 3, false, true},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct mcp_ran ran = run(rows[i].part, rows[i].patience_ms);
        assert_int_equal(ran.exit, rows[i].exit);
        assert_int_equal(ran.late, rows[i].late);
        assert_int_equal(ran.cut, rows[i].cut);
        assert_string_equal(ran.errors, rows[i].errors);
        if (rows[i].output)
            assert_string_equal(ran.output, rows[i].output);
        else
            assert_int_equal(strlen(ran.output), MCP_OUTPUT_BYTES_MAX);
        mcp_ran_done(&ran);
    }
}

int main(int argc, char **argv)
{
    if (argc > 1)
        return play(argv[1]);
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_end_is_known)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
