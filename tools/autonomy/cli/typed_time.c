#include "tools/autonomy/cli/typed_time.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/bytes.h"
#include "base/clock.h"

/* Fuzzed by: cli */

#define DIGITS      "0123456789"
#define TIME_MS_MAX 253402300799999u /* the end of the year 9999, the last that RFC 3339 can write */

/* --- durations --- */

/* "30m" of "30m15s". @return where it ends; NULL: it is no number with a unit */
static const char *read_duration_part(const char *text, uint64_t *out_ms)
{
    static const struct {
        const char *name;
        uint64_t ms;
    } units[] = {{"ms", 1},      {"s", 1000},     {"m", 60000},    {"min", 60000},
                 {"h", 3600000}, {"d", 86400000}, {"w", 604800000}};
    const size_t digits = strspn(text, DIGITS), letters = strcspn(text + digits, DIGITS " ");
    if (digits == 0 || digits > 9) /* nine digits of weeks still fit */
        return NULL;
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        if (strlen(units[i].name) != letters || strncmp(units[i].name, text + digits, letters) != 0)
            continue;
        *out_ms = strtoull(text, NULL, 10) * units[i].ms;
        return text + digits + letters;
    }
    return NULL;
}

/* @return where it ends; NULL: the text begins with none */
static const char *read_duration(const char *text, uint64_t *out_ms)
{
    uint64_t sum_ms = 0, part_ms = 0;
    do {
        text = read_duration_part(text, &part_ms);
        sum_ms += part_ms;
        if (text == NULL || sum_ms > TIME_MS_MAX)
            return NULL;
    } while (isdigit((unsigned char)*text));
    *out_ms = sum_ms;
    return text;
}

bool typed_duration_ms(const char *text, uint64_t *out_ms)
{
    uint64_t ms = 0;
    const char *end = read_duration(text, &ms);
    if (end == NULL || *end != '\0')
        return parse_duration_ms(text, out_ms);
    *out_ms = ms;
    return true;
}

/* --- times --- */

static bool read_relative(const char *text, enum time_side side, uint64_t now_ms, uint64_t *out_ms)
{
    const bool says_in = strncmp(text, "in ", 3) == 0;
    uint64_t ms = 0;
    const char *end = strcmp(text, "now") == 0 ? "" : read_duration(text + (says_in ? 3 : 0), &ms);
    const bool says_ago = end != NULL && !says_in && strcmp(end, " ago") == 0;
    if (end == NULL || (*end != '\0' && !says_ago))
        return false;
    const bool ahead = says_in || (side == TIME_AHEAD && !says_ago);
    if (ahead ? now_ms + ms > TIME_MS_MAX : ms > now_ms)
        return false;
    *out_ms = ahead ? now_ms + ms : now_ms - ms;
    return true;
}

/* A day and a time on the clock, as far as they were typed. */
struct moment {
    struct tm fields;
    bool utc, has_day;
    int seconds; /* that it lasts: 1 or 60; 0: the whole day */
};

static time_t seconds_of(const struct moment *self, struct tm *fields)
{
    fields->tm_isdst = -1;
    return self->utc ? timegm(fields) : mktime(fields);
}

/* @return where the day ends; NULL: it is a date that no calendar has */
static const char *read_day(const char *text, struct moment *self)
{
    static const char *const days[] = {"yesterday", "today", "tomorrow"};
    for (int i = 0; i < 3; i++) {
        if (strncmp(text, days[i], strlen(days[i])) != 0)
            continue;
        self->fields.tm_mday += i - 1;
        self->has_day = true;
        return text + strlen(days[i]);
    }
    if (strspn(text, DIGITS) != 4)
        return text;
    self->has_day = true;
    const char *end = strptime(text, "%Y-%m-%d", &self->fields);
    struct tm noon = self->fields;
    noon.tm_hour = 12;
    (void)timegm(&noon); /* it makes March of February 30 */
    return noon.tm_mday == self->fields.tm_mday ? end : NULL;
}

static bool read_clock(const char *text, struct moment *self)
{
    const bool has_seconds = strchr(text, ':') != strrchr(text, ':');
    const char *end = strptime(text, has_seconds ? "%H:%M:%S" : "%H:%M", &self->fields);
    self->seconds = has_seconds ? 1 : 60;
    return end != NULL && strcmp(end, self->utc ? "Z" : "") == 0;
}

static bool read_moment(const char *text, time_t now, struct moment *self)
{
    *self = (struct moment){.utc = *text != '\0' && text[strlen(text) - 1] == 'Z'};
    tzset();
    if ((self->utc ? gmtime_r : localtime_r)(&now, &self->fields) == NULL)
        return false;
    self->fields.tm_hour = self->fields.tm_min = self->fields.tm_sec = 0;
    text = read_day(text, self);
    if (text == NULL || !self->has_day)
        return text != NULL && read_clock(text, self);
    return *text == '\0' || ((*text == ' ' || *text == 'T') && read_clock(text + 1, self));
}

static bool read_calendar(const char *text, enum time_side side, uint64_t now_ms, uint64_t *out_ms)
{
    const time_t now = (time_t)(now_ms / 1000);
    struct moment moment;
    if (!read_moment(text, now, &moment))
        return false;
    struct tm fields = moment.fields;
    if (!moment.has_day && (seconds_of(&moment, &fields) > now) != (side == TIME_AHEAD))
        moment.fields.tm_mday += side == TIME_AHEAD ? 1 : -1;
    if (side == TIME_PAST_END && moment.seconds == 0)
        moment.fields.tm_mday++; /* not every day has 24 hours */
    fields = moment.fields;
    const time_t begins = seconds_of(&moment, &fields);
    const bool skipped = fields.tm_hour != moment.fields.tm_hour || fields.tm_min != moment.fields.tm_min;
    if (begins <= 0 || (uint64_t)begins >= TIME_MS_MAX / 1000 || (moment.seconds > 0 && skipped))
        return false;
    *out_ms =
        side == TIME_PAST_END ? (uint64_t)(begins + moment.seconds) * 1000 - 1 : (uint64_t)begins * 1000;
    return true;
}

bool typed_time_ms(const char *text, enum time_side side, uint64_t now_ms, uint64_t *out_ms)
{
    return (side == TIME_PAST_END ? time_parse_last : time_parse)(text, out_ms) == 0 ||
           read_relative(text, side, now_ms, out_ms) || read_calendar(text, side, now_ms, out_ms);
}
