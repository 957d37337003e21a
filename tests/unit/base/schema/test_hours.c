/* Goal: hours of the day are read as people write them, and hold across midnight and in the machine's time zone.
 * Method: tables of texts and minutes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#include "base/clock.h"
#include "base/schema/hours.h"

#define HOUR_MS 3600000ull

static struct hours hours_of(const char *from, const char *to)
{
    struct hours hours = {.from = from, .to = to};
    struct error error;
    assert_int_equal(hours_complete(&hours, "window[0]", &error), ERROR_OK);
    return hours;
}

static bool contains(const struct hours *hours, uint32_t minute)
{
    return hours_contain(hours, &(struct hours_time){.minute = minute});
}

static void set_zone(const char *zone)
{
    assert_int_equal(setenv("TZ", zone, 1), 0);
    tzset();
}

static void beginning_is_within_and_end_is_not(void **state)
{
    (void)state;
    const struct hours night = hours_of("22:00", "6:30"), day = hours_of("00:00", "24:00");
    assert_false(contains(&night, 22 * 60 - 1));
    assert_true(contains(&night, 22 * 60));
    assert_true(contains(&night, 0));
    assert_true(contains(&night, 6 * 60 + 29));
    assert_false(contains(&night, 6 * 60 + 30));
    for (uint32_t minute = 0; minute < HOURS_DAY_MINUTES; minute++)
        assert_true(contains(&day, minute));
}

static void what_is_no_time_of_day_is_refused(void **state)
{
    (void)state;
    const char *const wrong[] = {"",      "22",     "22:",    "22:0",  "22:60",
                                 "24:01", "022:00", "22:00 ", "-1:00", "06:00"};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        struct hours hours = {.from = "6:00", .to = wrong[i]};
        struct error error;
        assert_int_equal(hours_complete(&hours, "window[0]", &error), ERROR_INVALID);
        assert_non_null(strstr(error.message, "window[0]: "));
    }
}

static void minutes_are_those_of_the_time_zone(void **state)
{
    (void)state;
    char text[HOURS_TEXT_BYTES];
    set_zone("EAST-5:30");
    hours_format(hours_time_at(20ull * 3600 * 1000).minute, text);
    assert_string_equal(text, "01:30");
}

static void period_that_daylight_saving_skips_follows_the_jump(void **state)
{
    static const char berlin[] = "CET-1CEST,M3.5.0,M10.5.0/3", havana[] = "CST5CDT,M3.2.0/0,M11.1.0/1",
                      nuuk[] = "<-02>2<-01>,M3.5.0/-1,M10.5.0/0",
                      lord_howe[] = "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0";
    static const struct {
        const char *zone, *jump, *from, *to, *opens;
        uint32_t minutes; /* that it is open within six hours of the jump */
    } cases[] = {
        {berlin, "2026-03-29T01:00:00Z", "02:00", "03:00", "03:00", 60},
        {berlin, "2026-03-29T01:00:00Z", "02:20", "02:40", "03:20", 20},
        {berlin, "2026-03-29T01:00:00Z", "02:00", "04:00", "03:00", 60},
        {berlin, "2026-03-29T01:00:00Z", "01:00", "02:30", "01:00", 60},
        {berlin, "2026-03-29T01:00:00Z", "03:00", "03:30", "03:00", 30},
        {berlin, "2026-03-30T01:00:00Z", "02:00", "03:00", "02:00", 60},
        {berlin, "2026-10-25T01:00:00Z", "02:00", "02:30", "02:00", 60},
        {havana, "2026-03-08T05:00:00Z", "00:00", "00:30", "01:00", 30},
        {nuuk, "2026-03-29T01:00:00Z", "23:30", "24:00", "00:30", 30},
        {lord_howe, "2026-10-03T15:30:00Z", "02:00", "02:30", "02:30", 30},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct hours hours = hours_of(cases[i].from, cases[i].to);
        char opens[HOURS_TEXT_BYTES] = "";
        uint32_t minutes = 0;
        uint64_t jump_ms;
        set_zone(cases[i].zone);
        assert_int_equal(time_parse(cases[i].jump, &jump_ms), 0);
        struct hours_time stepped = hours_time_at(jump_ms - 6 * HOUR_MS + 59999);
        for (; stepped.wall_ms < jump_ms + 6 * HOUR_MS; hours_advance(&stepped)) {
            const struct hours_time time = hours_time_at(stepped.wall_ms);
            assert_int_equal(stepped.minute, time.minute);
            assert_int_equal(hours_contain(&hours, &stepped), hours_contain(&hours, &time));
            if (hours_contain(&hours, &time) && minutes++ == 0)
                hours_format(time.minute, opens);
        }
        assert_string_equal(opens, cases[i].opens);
        assert_int_equal(minutes, cases[i].minutes);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(beginning_is_within_and_end_is_not),
        cmocka_unit_test(what_is_no_time_of_day_is_refused),
        cmocka_unit_test(minutes_are_those_of_the_time_zone),
        cmocka_unit_test(period_that_daylight_saving_skips_follows_the_jump),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
