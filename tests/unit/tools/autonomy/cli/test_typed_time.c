/* Times and durations as people type them. */
#include "tools/autonomy/cli/typed_time.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/clock.h"

/* Goal: each form means the moment that a person means by it, and nothing else is a time.
 * Method: in Berlin, at noon on the day after summer time has begun. */
static void times_mean_what_people_mean(void **state)
{
    static const struct {
        const char *text;
        enum time_side side;
        const char *means; /* NULL: nothing */
    } rows[] = {
        {"now", TIME_PAST, "2026-03-30T10:00:00.000Z"},
        {"24h", TIME_PAST, "2026-03-29T10:00:00.000Z"},
        {"1h30m", TIME_AHEAD, "2026-03-30T11:30:00.000Z"},
        {"2h ago", TIME_AHEAD, "2026-03-30T08:00:00.000Z"},
        {"in 1w", TIME_PAST, "2026-04-06T10:00:00.000Z"},
        {"yesterday", TIME_PAST, "2026-03-28T23:00:00.000Z"},
        {"yesterday", TIME_PAST_END, "2026-03-29T21:59:59.999Z"}, /* it had 23 hours */
        {"tomorrow 6:15", TIME_AHEAD, "2026-03-31T04:15:00.000Z"},
        {"2026-01-31", TIME_PAST_END, "2026-01-31T22:59:59.999Z"},
        {"2026-01-02T03:04:05", TIME_PAST, "2026-01-02T02:04:05.000Z"},
        {"2026-01-02 03:04Z", TIME_PAST_END, "2026-01-02T03:04:59.999Z"}, /* as tables show it */
        {"03:15:00Z", TIME_PAST, "2026-03-30T03:15:00.000Z"},
        {"11:00", TIME_PAST, "2026-03-30T09:00:00.000Z"},
        {"13:00", TIME_PAST, "2026-03-29T11:00:00.000Z"},
        {"11:00", TIME_AHEAD, "2026-03-31T09:00:00.000Z"},
        {"2026-01-02T03:04:05+05:30", TIME_PAST, "2026-01-01T21:34:05.000Z"},
        {"2026-03-29 02:30", TIME_PAST, NULL}, /* the clocks skipped it */
        {"2026-02-30", TIME_PAST, NULL},
        {"2026", TIME_PAST, NULL},
        {"24", TIME_PAST, NULL},
        {"25:00", TIME_PAST, NULL},
        {"todayish", TIME_PAST, NULL},
        {"in 2h ago", TIME_PAST, NULL},
        {"9999w", TIME_PAST, NULL},
        {"999999999w", TIME_AHEAD, NULL},
        {"", TIME_PAST, NULL},
    };
    uint64_t now_ms = 0;
    (void)state;
    setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
    assert_int_equal(time_parse("2026-03-30T10:00:00Z", &now_ms), 0);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        char text[TIME_TEXT_BYTES] = "nothing";
        uint64_t ms = 0;
        if (typed_time_ms(rows[i].text, rows[i].side, now_ms, &ms))
            time_format(ms, text);
        if (strcmp(text, rows[i].means ? rows[i].means : "nothing") != 0)
            fail_msg("\"%s\" means %s", rows[i].text, text);
    }
}

/* Goal: parts add up, and a bare number stays seconds. */
static void durations_have_units(void **state)
{
    static const struct {
        const char *text;
        uint64_t ms; /* 0: it is none */
    } rows[] = {{"30", 30000}, {"500ms", 500}, {"1h30m", 5400000}, {"90min", 5400000}, {"2w", 1209600000},
                {"1h30", 0},   {"1h ", 0},     {"h", 0},           {"3y", 0}};
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        uint64_t ms = 0;
        assert_int_equal(typed_duration_ms(rows[i].text, &ms), rows[i].ms != 0);
        assert_int_equal(ms, rows[i].ms);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(times_mean_what_people_mean),
                                       cmocka_unit_test(durations_have_units)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
