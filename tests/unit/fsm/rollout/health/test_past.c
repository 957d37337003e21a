/* Goal: a worker's baseline is recent, and only lasting errors count as a regression.
 * Method: readings every 30 seconds, as an idle agent sends them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "fsm/rollout/health/past.h"

#define WORKER                                                                                               \
    {                                                                                                        \
        .reading = {.version = "1", .process = "a", .counts = true }                                         \
    }

struct worker {
    struct past past;
    struct monitor_reading reading;
};

static void report(struct worker *self, int times, uint64_t requests, uint64_t errors)
{
    for (; times > 0; times--) {
        self->reading.counted_ms += 30000;
        self->reading.requests += requests;
        self->reading.errors += errors;
        past_add(&self->past, &self->reading, self->reading.counted_ms);
    }
}

static struct baseline find_baseline(const struct worker *self)
{
    return past_find_baseline(&self->past, &self->reading);
}

static void baseline_covers_five_minutes(void **state)
{
    struct worker worker = WORKER;
    (void)state;
    report(&worker, 20, 1000, 50);
    report(&worker, 9, 100, 1);
    report(&worker, 1, 40, 0);
    assert_int_equal(find_baseline(&worker).usage.ms, 300000);
    assert_int_equal(find_baseline(&worker).usage.errors, 9);
    assert_int_equal(find_baseline(&worker).fewest_good, 80);
}

static void baseline_begins_after_an_outage(void **state)
{
    struct worker worker = WORKER;
    (void)state;
    report(&worker, 5, 100, 100);
    assert_int_equal(find_baseline(&worker).usage.errors, 400);
    report(&worker, 2, 100, 0);
    assert_int_equal(find_baseline(&worker).usage.errors, 0);
    assert_int_equal(find_baseline(&worker).usage.requests, 200);
}

static void end_of_an_outage_is_no_baseline(void **state)
{
    struct worker worker = WORKER;
    (void)state;
    report(&worker, 5, 1500, 1500);
    report(&worker, 1, 1500, 500);
    worker.reading.window = (struct rate_counts){.ms = 15000, .errors = 250, .requests = 750};
    assert_true(find_baseline(&worker).usage.errors >= 500);
    worker.reading.window.errors = 15;
    assert_int_equal(find_baseline(&worker).usage.errors, 30);
    assert_int_equal(find_baseline(&worker).usage.requests, 1500);
}

static void another_version_starts_over(void **state)
{
    struct worker worker = WORKER;
    (void)state;
    report(&worker, 5, 100, 5);
    worker.reading.version = "2";
    report(&worker, 3, 100, 0);
    assert_int_equal(find_baseline(&worker).usage.errors, 0);
}

static void only_lasting_errors_fail(void **state)
{
    struct worker worker = WORKER;
    (void)state;
    report(&worker, 10, 100, 0);
    report(&worker, 5, 100, 100);
    assert_false(past_is_failing(&worker.past, 180000, 100));
    report(&worker, 1, 100, 100);
    assert_true(past_is_failing(&worker.past, 180000, 100));
    report(&worker, 1, 100, 0);
    assert_false(past_is_failing(&worker.past, 180000, 100));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(baseline_covers_five_minutes),    cmocka_unit_test(baseline_begins_after_an_outage),
        cmocka_unit_test(end_of_an_outage_is_no_baseline), cmocka_unit_test(another_version_starts_over),
        cmocka_unit_test(only_lasting_errors_fail),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
