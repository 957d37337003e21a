/* Goal: a probe finds lost, doubled and stale answers, and blames no correct cluster.
 * Method: answers are made up, for two counters. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/probe/ledger.h"

static struct ledger ledger;
static uint64_t last_index;

static int set_up(void **state)
{
    (void)state;
    ledger_init(&ledger, 2);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    ledger_done(&ledger);
    return 0;
}

static void write_first(uint64_t count)
{
    ledger_begin_write(&ledger, 0);
    ledger_end_write(&ledger, 0, count, ++last_index);
}

static void read_both(uint64_t first, uint64_t second)
{
    const struct ledger_mark began = ledger_begin_read(&ledger);
    ledger_end_read(&ledger, &began, &(struct ledger_mark){.index = last_index, .counts = {first, second}});
}

static void expect_verdict(const char *expected)
{
    static struct arena arena;
    struct measurement measured = {0};
    arena_init(&arena, 1u << 16);
    ledger_report(&ledger, &arena, &measured);
    const char *failure = measurement_judge(&measured, (struct drill_bounds){0}, &arena);
    assert_string_equal(failure != NULL ? failure : "passed", expected);
    arena_done(&arena);
}

static void slow_write_and_slow_read_span_many_windows(void **state)
{
    const struct ledger_mark slow = ledger_begin_read(&ledger);
    const uint64_t early_index = ++last_index;
    (void)state;
    ledger_begin_write(&ledger, 1);
    for (uint64_t count = 1; count <= 1000; count++) {
        write_first(count);
        read_both(count, 1);
    }
    ledger_end_read(&ledger, &slow, &(struct ledger_mark){.index = early_index, .counts = {0, 1}});
    ledger_end_write(&ledger, 1, 1, early_index);
    assert_in_range(ledger.window->op_count, 0, 256);
    expect_verdict("passed");
}

static void count_given_twice_is_a_lost_change(void **state)
{
    (void)state;
    write_first(1);
    write_first(1);
    expect_verdict("acknowledged changes were lost (1)");
}

static void skipped_count_is_a_doubled_change_unless_its_id_was_forgotten(void **state)
{
    (void)state;
    ledger_begin_write(&ledger, 0);
    ledger_doubt_write(&ledger, 0);
    ledger_end_write(&ledger, 0, 2, ++last_index);
    read_both(2, 0);
    expect_verdict("passed");
    write_first(4);
    expect_verdict("changes were applied twice (1)");
}

static void read_without_an_acknowledged_change_is_stale(void **state)
{
    (void)state;
    write_first(1);
    read_both(0, 0);
    expect_verdict("reads were stale (1)");
}

static void checker_finds_a_read_that_goes_back(void **state)
{
    (void)state;
    write_first(1);
    ledger_begin_write(&ledger, 1);
    read_both(1, 1);
    read_both(1, 0);
    expect_verdict("the answers are not linearizable");
}

static void silence_does_not_pass(void **state)
{
    (void)state;
    expect_verdict("no change was acknowledged");
    write_first(1);
    expect_verdict("no read was answered");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(slow_write_and_slow_read_span_many_windows),
        TEST(count_given_twice_is_a_lost_change),
        TEST(skipped_count_is_a_doubled_change_unless_its_id_was_forgotten),
        TEST(read_without_an_acknowledged_change_is_stale),
        TEST(checker_finds_a_read_that_goes_back),
        TEST(silence_does_not_pass),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
