/* What a node keeps of what hosts say: the newest of each, within its bounds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>

#include "node/monitor/readings.h"

static bool hear(struct readings *readings, const char *host, const char *process, uint64_t seq,
                 uint64_t now_ms)
{
    const struct monitor_reading reading = {.host = host,
                                            .artifact = "app",
                                            .process = process,
                                            .seq = seq,
                                            .requests = 10 * seq,
                                            .probe_ok = true};
    return readings_hear(readings, &reading, false, false, now_ms);
}

static void the_newest_reading_stays(void **state)
{
    (void)state;
    struct readings *readings = readings_open();
    assert_true(hear(readings, "e1", "a", 5, 0));
    assert_false(hear(readings, "e1", "a", 5, 0));
    assert_false(hear(readings, "e1", "a", 4, 0));
    assert_true(hear(readings, "e1", "a", 6, 0));
    assert_true(hear(readings, "e1", "b", 1, 0)); /* it started anew */
    const struct kept_reading *kept = readings_find(readings, "e1", "app");
    assert_non_null(kept);
    assert_string_equal(kept->reading.process, "b");
    assert_int_equal(kept->own.base.requests, 50); /* the first reading is the baseline */
    assert_null(readings_find(readings, "e1", "other"));
    assert_null(readings_find(readings, "e2", "app"));
    assert_int_equal(readings_count(readings), 1);
    readings_close(readings);
}

static void exits_add_up_across_versions(void **state)
{
    static const struct {
        uint64_t seconds;
        const char *version;
        uint64_t exits;
        bool is_up, is_looping;
    } steps[] = {{1, "2", 0, true, false},  {3, "2", 2, false, false}, {4, "1", 0, true, false},
                 {6, "1", 1, false, true},  {7, "1", 1, true, true},   {9, "2", 0, true, true},
                 {29, "2", 0, true, false}, {30, "3", 0, true, false}, {90, "3", 1, false, false}};
    (void)state;
    struct readings *readings = readings_open();
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        const uint64_t now_ms = steps[i].seconds * 1000;
        const struct monitor_reading reading = {.host = "e1",
                                                .artifact = "app",
                                                .process = "a",
                                                .seq = now_ms,
                                                .version = steps[i].version,
                                                .exits = steps[i].exits,
                                                .probe_ok = steps[i].is_up};
        assert_true(readings_hear(readings, &reading, false, false, now_ms));
        assert_int_equal(readings_is_looping(readings_find(readings, "e1", "app"), now_ms),
                         steps[i].is_looping);
    }
    readings_close(readings);
}

static void late_reading_of_an_earlier_process_is_dropped(void **state)
{
    (void)state;
    struct readings *readings = readings_open();
    assert_true(hear(readings, "e1", "b", 500, 1000));
    assert_true(hear(readings, "e1", "c", 700, 2000));
    assert_false(hear(readings, "e1", "b", 600, 3000)); /* from a thawed node */
    assert_false(hear(readings, "e1", "a", 100, 900));  /* passed on after an election, with its age */
    assert_true(hear(readings, "e1", "d", 1, 4000));    /* after a reboot */
    readings_close(readings);
}

/** @return the window that the node has after this reading */
static struct rate_counts hear_counts(struct readings *readings, struct monitor_reading *reading,
                                      uint64_t now_ms)
{
    reading->seq = now_ms;
    assert_true(readings_hear(readings, reading, false, false, now_ms));
    return readings_find(readings, "e1", "app")->window;
}

static void few_requests_that_all_fail_add_up(void **state)
{
    (void)state;
    struct readings *readings = readings_open();
    struct monitor_reading reading = {.host = "e1", .artifact = "app", .process = "a", .probe_ok = true};
    uint64_t now_ms = 0;
    for (uint32_t count = 1; count <= 8; count++) {
        reading.errors = reading.requests += 2;
        assert_true(hear_counts(readings, &reading, now_ms += 30000).errors >= 8 || count < 5);
    }
    reading.unmeasured = "answered 500";
    assert_true(hear_counts(readings, &reading, now_ms += 30000).errors >= 8);
    reading.unmeasured = NULL;
    for (uint32_t count = 1; count <= 8; count++) {
        reading.requests += 2;
        (void)hear_counts(readings, &reading, now_ms += 30000);
    }
    assert_int_equal(readings_find(readings, "e1", "app")->window.errors, 0);
    readings_close(readings);
}

static void frequent_reports_do_not_shrink_the_window(void **state)
{
    (void)state;
    struct readings *readings = readings_open();
    struct monitor_reading reading = {.host = "e1", .artifact = "app", .process = "a", .probe_ok = true};
    for (uint64_t count = 1; count <= 40; count++) {
        reading.errors += 2;
        reading.requests += 25;
        assert_true(hear_counts(readings, &reading, 2500 * count).errors >= 8 || count < 5);
    }
    reading.errors += 100;
    reading.requests += 200;
    assert_int_equal(hear_counts(readings, &reading, 400000).errors, 0); /* after a long gap */
    readings_close(readings);
}

static void window_has_nothing_of_an_earlier_process(void **state)
{
    (void)state;
    struct readings *readings = readings_open();
    struct monitor_reading reading = {.host = "e1",
                                      .artifact = "app",
                                      .process = "a",
                                      .errors = 9000,
                                      .requests = 9000,
                                      .counted_ms = 90000};
    assert_int_equal(hear_counts(readings, &reading, 1000).requests, 0); /* totals are no window */
    reading.errors = reading.requests = 9500;
    assert_int_equal(hear_counts(readings, &reading, 6000).errors, 500);
    reading = (struct monitor_reading){.host = "e1", .artifact = "app", .process = "b", .requests = 30};
    const struct rate_counts window = hear_counts(readings, &reading, 7000);
    assert_int_equal(window.errors, 0);
    assert_int_equal(window.requests, 30);
    readings_close(readings);
}

static void window_of_the_agent_needs_no_second_reading(void **state)
{
    (void)state;
    struct readings *readings = readings_open();
    struct monitor_reading reading = {.host = "e1",
                                      .artifact = "app",
                                      .process = "a",
                                      .errors = 700,
                                      .requests = 900000,
                                      .window = {.ms = 12000, .errors = 600, .requests = 600}};
    assert_int_equal(rate_grade(hear_counts(readings, &reading, 1000)), FAILS_NEARLY_ALL);
    readings_close(readings);
}

static void old_ones_go_and_room_has_a_bound(void **state)
{
    (void)state;
    struct readings *readings = readings_open();
    char host[32];
    for (uint32_t i = 0; i < READINGS_MAX; i++) {
        snprintf(host, sizeof host, "host-%u", i);
        assert_true(hear(readings, host, "a", 1, i % 2 ? 0 : 1000));
    }
    assert_false(hear(readings, "one-more", "a", 1, 0));
    assert_true(hear(readings, "host-0", "a", 2, 1000)); /* who is there is still heard */
    readings_expire(readings, READINGS_KEEP_MS);
    assert_int_equal(readings_count(readings), READINGS_MAX / 2);
    assert_non_null(readings_find(readings, "host-2", "app"));
    assert_null(readings_find(readings, "host-1", "app"));
    assert_true(hear(readings, "one-more", "a", 1, 0));
    readings_close(readings);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_newest_reading_stays),
                                       cmocka_unit_test(exits_add_up_across_versions),
                                       cmocka_unit_test(late_reading_of_an_earlier_process_is_dropped),
                                       cmocka_unit_test(few_requests_that_all_fail_add_up),
                                       cmocka_unit_test(frequent_reports_do_not_shrink_the_window),
                                       cmocka_unit_test(window_has_nothing_of_an_earlier_process),
                                       cmocka_unit_test(window_of_the_agent_needs_no_second_reading),
                                       cmocka_unit_test(old_ones_go_and_room_has_a_bound)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
