#include "base/hours.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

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

bool hours_contain(const struct hours *self, uint32_t minute)
{
    return self->from_minute < self->to_minute ? minute >= self->from_minute && minute < self->to_minute
                                               : minute >= self->from_minute || minute < self->to_minute;
}

uint32_t hours_minute(uint64_t wall_ms)
{
    const time_t seconds = (time_t)(wall_ms / 1000);
    struct tm parts;
    return localtime_r(&seconds, &parts) ? (uint32_t)(parts.tm_hour * 60 + parts.tm_min) : 0;
}

void hours_format(uint32_t minute, char out[HOURS_TEXT_BYTES])
{
    snprintf(out, HOURS_TEXT_BYTES, "%02u:%02u", minute / 60 % 24, minute % 60);
}
