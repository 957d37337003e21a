/* The difference between two readings of a host: what it has counted since, through restarts and odd counters. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "fsm/rollout/health/monitor_reading.h"

static struct monitor_reading reading(const char *process, uint64_t errors, uint64_t requests, uint64_t exits)
{
    return (struct monitor_reading){.process = process,
                                    .seq = 1,
                                    .errors = errors,
                                    .requests = requests,
                                    .exits = exits,
                                    .probe_ok = true};
}

static void only_what_came_since_counts(void **state)
{
    (void)state;
    struct monitor_base base = {0};
    const struct monitor_reading first = reading("a", 5, 100, 3), second = reading("a", 7, 150, 3),
                                 crashed = reading("b", 1, 20, 4), fallen = reading("b", 1, 10, 0);
    struct monitor_sample sample = monitor_reading_since(&first, &base);
    assert_int_equal(sample.requests, 100); /* nothing was counted before */
    assert_false(sample.exited);            /* and nobody knows when it exited */
    monitor_base_take(&base, &first);
    sample = monitor_reading_since(&second, &base);
    assert_int_equal(sample.errors, 2);
    assert_int_equal(sample.requests, 50);
    assert_false(sample.exited);
    monitor_base_take(&base, &second);
    sample = monitor_reading_since(&crashed, &base);
    assert_int_equal(sample.errors, 1);
    assert_int_equal(sample.requests, 20);
    assert_true(sample.exited);
    monitor_base_take(&base, &crashed);
    sample = monitor_reading_since(&fallen, &base);
    assert_int_equal(sample.requests, 10);
    assert_int_equal(sample.errors, 0);
    assert_false(sample.exited);
}

/* Else all that a process has ever counted would count once more with its next reading. */
static void reading_without_counters_forgets_none(void **state)
{
    (void)state;
    struct monitor_base base = {0};
    const struct monitor_reading first = reading("a", 5, 100, 0), next = reading("a", 6, 110, 0),
                                 other = reading("b", 1, 20, 0);
    struct monitor_reading blind = reading("a", 0, 0, 0);
    blind.unmeasured = "answered 503";
    monitor_base_take(&base, &first);
    assert_int_equal(monitor_reading_since(&blind, &base).requests, 0);
    monitor_base_take(&base, &blind);
    assert_int_equal(monitor_reading_since(&next, &base).errors, 1);
    assert_int_equal(monitor_reading_since(&next, &base).requests, 10);
    blind.process = "b"; /* it has started anew, and nothing is known of it yet */
    monitor_base_take(&base, &blind);
    assert_int_equal(monitor_reading_since(&other, &base).requests, 20);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_what_came_since_counts),
                                       cmocka_unit_test(reading_without_counters_forgets_none)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
