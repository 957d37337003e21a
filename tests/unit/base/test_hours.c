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

#include "base/hours.h"

static struct hours hours_of(const char *from, const char *to)
{
    struct hours hours = {.from = from, .to = to};
    struct error error;
    assert_int_equal(hours_complete(&hours, "window[0]", &error), ERROR_OK);
    return hours;
}

static void beginning_is_within_and_end_is_not(void **state)
{
    (void)state;
    const struct hours night = hours_of("22:00", "6:30"), day = hours_of("00:00", "24:00");
    assert_false(hours_contain(&night, 22 * 60 - 1));
    assert_true(hours_contain(&night, 22 * 60));
    assert_true(hours_contain(&night, 0));
    assert_true(hours_contain(&night, 6 * 60 + 29));
    assert_false(hours_contain(&night, 6 * 60 + 30));
    for (uint32_t minute = 0; minute < HOURS_DAY_MINUTES; minute++)
        assert_true(hours_contain(&day, minute));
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
    assert_int_equal(setenv("TZ", "EAST-5:30", 1), 0);
    tzset();
    hours_format(hours_minute(20ull * 3600 * 1000), text);
    assert_string_equal(text, "01:30");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(beginning_is_within_and_end_is_not),
        cmocka_unit_test(what_is_no_time_of_day_is_refused),
        cmocka_unit_test(minutes_are_those_of_the_time_zone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
