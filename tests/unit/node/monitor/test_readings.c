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

static void few_requests_that_all_fail_add_up(void **state)
{
    (void)state;
    struct readings *readings = readings_open();
    struct monitor_reading reading = {.host = "e1", .artifact = "app", .process = "a", .probe_ok = true};
    for (reading.seq = 1; reading.seq <= 8; reading.seq++) {
        reading.errors = reading.requests = 2 * reading.seq;
        assert_true(readings_hear(readings, &reading, false, false, 30000 * reading.seq));
    }
    assert_true(readings_sum_lately(readings_find(readings, "e1", "app")).errors >= 8);
    reading.unmeasured = "answered 500";
    assert_true(readings_hear(readings, &reading, false, false, 30000 * reading.seq));
    assert_true(readings_sum_lately(readings_find(readings, "e1", "app")).errors >= 8);
    reading.unmeasured = NULL;
    reading.seq++;
    reading.requests += 2;
    assert_true(readings_hear(readings, &reading, false, false, 30000 * reading.seq));
    assert_int_equal(readings_sum_lately(readings_find(readings, "e1", "app")).errors, 0);
    readings_close(readings);
}

static void frequent_reports_do_not_shrink_the_window(void **state)
{
    (void)state;
    struct readings *readings = readings_open();
    struct monitor_reading reading = {.host = "e1", .artifact = "app", .process = "a", .probe_ok = true};
    for (reading.seq = 1; reading.seq <= 40; reading.seq++) {
        reading.errors += 2;
        reading.requests += 25;
        assert_true(readings_hear(readings, &reading, false, false, 2500 * reading.seq));
        assert_true(reading.seq < 9 ||
                    readings_sum_lately(readings_find(readings, "e1", "app")).errors >= 16);
    }
    reading.errors += 100;
    reading.requests += 200;
    assert_true(readings_hear(readings, &reading, false, false, 400000)); /* after a long gap */
    assert_int_equal(readings_sum_lately(readings_find(readings, "e1", "app")).errors, 0);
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
                                       cmocka_unit_test(old_ones_go_and_room_has_a_bound)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
