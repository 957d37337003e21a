/* Goal: a worker is failing while more than a fifth of its recent requests fail, and never by chance or for old errors.
 * Method: totals that grow once a second. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/rate.h"

static struct rate_meter meter;
static struct rate_counts counted, window;
static uint64_t process, now_ms = 1000000;

static void start_worker(void)
{
    process++;
    counted = (struct rate_counts){0};
}

/* @return the last grade */
static enum failing serve(uint32_t seconds, uint64_t requests, uint64_t errors)
{
    while (seconds-- > 0) {
        counted.ms += 1000;
        counted.requests += requests;
        counted.errors += errors;
        window = rate_measure(&meter, process, counted, now_ms += 1000);
    }
    return rate_grade(window);
}

static void long_past_hides_neither_errors_nor_their_end(void **state)
{
    (void)state;
    start_worker();
    assert_false(serve(86400, 100, 3));
    assert_true(serve(5, 100, 100));
    assert_int_equal(serve(30, 100, 76), FAILS_NEARLY_ALL);
    assert_int_equal(serve(86400, 100, 21), FAILS_MANY);
    assert_false(serve(20, 100, 20));
}

static void new_worker_is_judged_by_its_own_requests(void **state)
{
    (void)state;
    start_worker();
    assert_true(serve(1, 20, 20));
    start_worker();
    assert_false(serve(1, 20, 0));
    counted.requests = 0; /* its counters start over */
    assert_false(serve(1, 1, 1));
}

static void little_traffic_takes_longer_and_none_is_no_failure(void **state)
{
    (void)state;
    start_worker();
    assert_false(serve(9, 1, 1));
    assert_true(serve(60, 1, 1));
    assert_true(serve(60, 0, 0));
    assert_false(serve(240, 0, 0));
}

static void totals_of_an_old_process_are_no_window(void **state)
{
    (void)state;
    start_worker();
    (void)serve(3600, 100, 100);
    meter = (struct rate_meter){0}; /* its agent restarts */
    assert_false(serve(1, 100, 0));
    assert_int_equal(window.requests, 0);
    assert_false(serve(2, 100, 0));
    assert_int_equal(window.requests, 200);
    assert_int_equal(window.ms, 2000);

    (void)rate_measure(&meter, 0, (struct rate_counts){0}, now_ms); /* one look finds no worker */
    assert_false(serve(1, 100, 0));
    assert_int_equal(window.requests, 0);

    meter = (struct rate_meter){0};
    start_worker();
    assert_true(serve(1, 20, 20));
}

static void overwhelming_takes_time_and_numbers_and_three_quarters(void **state)
{
    (void)state;
    assert_true(rate_is_overwhelming((struct rate_counts){15000, 20, 20}, 0));
    assert_false(rate_is_overwhelming((struct rate_counts){14999, 900, 900}, 0));
    assert_false(rate_is_overwhelming((struct rate_counts){34999, 900, 900}, 20000)); /* after a slow start */
    assert_false(rate_is_overwhelming((struct rate_counts){60000, 19, 19}, 0));
    assert_false(rate_is_overwhelming((struct rate_counts){60000, 750, 1000}, 0));
    assert_true(rate_is_overwhelming((struct rate_counts){60000, 751, 1000}, 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(long_past_hides_neither_errors_nor_their_end),
        cmocka_unit_test(new_worker_is_judged_by_its_own_requests),
        cmocka_unit_test(totals_of_an_old_process_are_no_window),
        cmocka_unit_test(overwhelming_takes_time_and_numbers_and_three_quarters),
        cmocka_unit_test(little_traffic_takes_longer_and_none_is_no_failure),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
