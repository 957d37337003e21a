/* Goal: the cause and the output of a report come apart, also in the form for older levels.
 * Method: the sentences of released agents, at every length limit. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "base/bytes.h"
#include "base/output.h"

static const char *const reports[][2] = {
    {"it stopped with exit code 1", "; last lines:\nSECRET \xc3\xa4\xc3\xa4\nSECRET (two)"},
    {"it wasn't up: its probe ended with exit code 12", ": SECRET; last lines:\nSECRET"},
    {"its probe took longer than probe.timeout", ": SECRET"},
    {"it hasn't said READY=1", ": SECRET"},
    {"it has said STOPPING=1", ": SECRET"},
    {"it hasn't said WATCHDOG=1 in time", ": SECRET"},
    {"download of x: refused; try again", ""},
};

static void first_and_last_line_have_no_output(void **state)
{
    struct arena arena;
    (void)state;
    arena_init(&arena, 16u << 20);
    for (size_t i = 0; i < sizeof reports / sizeof reports[0]; i++) {
        const char *cause = reports[i][0], *whole = arena_printf(&arena, "%s%s", cause, reports[i][1]);
        assert_string_equal(output_unwrap(output_enclose(whole, "h1", 1000, &arena), &arena), whole);
        for (size_t most = strlen(cause); most < 150; most++) {
            const char *stored = output_enclose(whole, "h1", most, &arena), *last = strrchr(stored, '\n');
            assert_in_range(strlen(stored), 0, most);
            assert_int_equal(strcspn(stored, "\n"), strlen(cause));
            assert_true(last == NULL || strcmp(last, "\n(output on host h1)") == 0);
            assert_null(strchr(stored, '?'));
            assert_string_equal(output_enclose(stored, "h1", most, &arena), stored);
            assert_string_equal(output_remove(output_unwrap(stored, &arena), &arena), cause);
        }
    }
    assert_string_equal(output_remove("failed (it hasn't said READY=1: SECRET)", &arena),
                        "failed (it hasn't said READY=1)");
    arena_done(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(first_and_last_line_have_no_output)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
