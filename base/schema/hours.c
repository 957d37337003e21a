#include "base/schema/hours.h"

#include <ctype.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"

#define JUMP_S_MAX   7200 /* the largest step of daylight saving */
#define JUMP_EVERY_S 900  /* clocks jump only at full quarters of an hour */

static const struct field fields[] = {
    ROW(hours, from, FIELD_TEXT, .required = true, .max = 16, .help = "time of day, such as 22:00"),
    ROW(hours, to, FIELD_TEXT, .required = true, .max = 16, .help = "time of day, such as 06:00"),
};
const struct schema hours_schema = SCHEMA("hours", struct hours, fields);

/** "6:00", "06:00", and "24:00" for the end of the day. */
static bool parse_minute(const char *text, uint32_t *out)
{
    const size_t digits = strspn(text, "0123456789");
    const char *rest = text + digits;
    if (digits < 1 || digits > 2 || rest[0] != ':' || rest[1] < '0' || rest[1] > '5' ||
        !isdigit((unsigned char)rest[2]) || rest[3] != '\0')
        return false;
    const int hour = digits == 1 ? text[0] - '0' : (text[0] - '0') * 10 + (text[1] - '0');
    *out = (uint32_t)(hour * 60 + (rest[1] - '0') * 10 + (rest[2] - '0'));
    return *out <= HOURS_DAY_MINUTES;
}

enum error_code hours_complete(struct hours *self, const char *setting, struct error *error)
{
    const char *wrong = !parse_minute(self->from, &self->from_minute) ? self->from
                        : !parse_minute(self->to, &self->to_minute)   ? self->to
                                                                      : NULL;
    if (wrong)
        return error_set(error, ERROR_INVALID, "%s: \"%.16s\" isn't a time of day, such as 22:00", setting,
                         wrong);
    self->from_minute %= HOURS_DAY_MINUTES;
    if (self->from_minute == self->to_minute)
        return error_set(error, ERROR_INVALID,
                         "%s: `from` and `to` are the same time; the whole day is from 00:00 to 24:00",
                         setting);
    return ERROR_OK;
}

static uint32_t minutes_between(uint32_t from, uint32_t to)
{
    return (to + HOURS_DAY_MINUTES - from) % HOURS_DAY_MINUTES;
}

bool hours_contain(const struct hours *self, const struct hours_time *time)
{
    const uint32_t length = minutes_between(self->from_minute + 1, self->to_minute) + 1;
    const bool is_skipped =
        minutes_between(time->skipped_from, self->from_minute) + length <= time->skipped_minutes;
    const uint32_t start = self->from_minute + (is_skipped ? time->skipped_minutes : 0);
    return minutes_between(start % HOURS_DAY_MINUTES, time->minute) < length;
}

/** localtime_r() reads the zone only once. tzset() costs a system call, and the relay asks for every packet. */
static void reload_zone(void)
{
    static atomic_uint_fast64_t loaded_s = UINT64_MAX;
    const uint64_t now_s = clock_monotonic_ms() / 1000;
    if (atomic_exchange(&loaded_s, now_s) != now_s)
        tzset();
}

static struct tm local_parts(time_t seconds)
{
    struct tm parts;
    return localtime_r(&seconds, &parts) ? parts : (struct tm){0};
}

static uint32_t minute_of(struct tm parts)
{
    return (uint32_t)(parts.tm_hour * 60 + parts.tm_min);
}

struct hours_time hours_time_at(uint64_t wall_ms)
{
    reload_zone();
    const time_t now = (time_t)(wall_ms / 1000);
    const struct tm parts = local_parts(now);
    const long jump_s = parts.tm_gmtoff - local_parts(now - JUMP_S_MAX).tm_gmtoff;
    struct hours_time time = {.wall_ms = wall_ms, .minute = minute_of(parts)};
    for (time_t at = now - now % JUMP_EVERY_S; at > now - jump_s; at -= JUMP_EVERY_S) {
        const struct tm before = local_parts(at - 1);
        if (before.tm_gmtoff != parts.tm_gmtoff) {
            time.skipped_from = (minute_of(before) + 1) % HOURS_DAY_MINUTES;
            time.skipped_minutes = (uint32_t)(jump_s / 60);
            break;
        }
    }
    return time;
}

void hours_advance(struct hours_time *time)
{
    time->wall_ms += 60000;
    time->minute = (time->minute + 1) % HOURS_DAY_MINUTES;
    if (time->wall_ms / 1000 % JUMP_EVERY_S < 60)
        *time = hours_time_at(time->wall_ms);
}

void hours_format(uint32_t minute, char out[HOURS_TEXT_BYTES])
{
    snprintf(out, HOURS_TEXT_BYTES, "%02u:%02u", minute / 60 % 24, minute % 60);
}
