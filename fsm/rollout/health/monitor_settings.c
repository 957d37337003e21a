/* A monitor's settings: their names, presets and bounds. */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/limits.h"
#include "fsm/rollout/health/monitor_rule.h"

#define NONE_SWITCH "none"

const char *const monitor_preset_names[MONITOR_PRESETS] = {"default", "production", "staging", "development"};

#define DAY_MS 86400000u
#define NUMBER(member, least, most, text)                                                                    \
    ROW(monitor_settings, member, FIELD_U64, .min = (least), .max = (most), .omit_empty = true,              \
        .help = (text))

static const struct field settings_fields[] = {
    ROW(monitor_settings, preset, FIELD_ENUM, .names = monitor_preset_names, .names_count = MONITOR_PRESETS),
    NUMBER(interval_ms, 100, DAY_MS, "from one check to the next"),
    NUMBER(watch_ms, 1000, 30u * DAY_MS, "how long a stage is watched after its latest activation"),
    NUMBER(error_rate_bps, 1, MONITOR_BPS, "above it a check has failed; in basis points, 10000 is 100 %"),
    NUMBER(degraded_bps, 1, MONITOR_BPS, "above it the version is degraded"),
    NUMBER(consecutive_failures, 1, 1000, "probe failures in a row that escalate"),
    NUMBER(window_checks, 1, MONITOR_WINDOW_MAX, "how many checks a rollback is decided from"),
    NUMBER(window_failures, 1, MONITOR_WINDOW_MAX, "how many of them must have failed"),
    NUMBER(fast_interval_ms, 30, DAY_MS, "from one check to the next while degraded"),
    NUMBER(min_requests, 1, MONITOR_COUNT_MAX, "of the watch: with fewer it neither rolls back nor passes"),
    NUMBER(memory_warn_mb, 1, UINT32_MAX, "degraded from here on"),
    NUMBER(memory_critical_mb, 1, UINT32_MAX, "critical above it"),
    NUMBER(files_warn_percent, 1, 100, "open files, of their limit: degraded from here on"),
    NUMBER(files_critical_percent, 1, 100, "critical from here on"),
    ROW_AS(monitor_settings, kill_switch, "switch", FIELD_NAME, .omit_empty = true,
           .help = "the kill switch that a rollback activates; none for no switch"),
};
const struct schema monitor_settings_schema =
    SCHEMA("monitor settings", struct monitor_settings, settings_fields);

static const struct {
    const char *name, *means;
} aliases[] = {
    {"checkIntervalMs", "interval_ms"},
    {"WVO_ROLLBACK_CHECK_INTERVAL_MS", "interval_ms"},
    {"postPromotionGracePeriodMs", "watch_ms"},
    {"WVO_ROLLBACK_GRACE_PERIOD_MS", "watch_ms"},
    {"errorRateThreshold", "error_rate_bps"},
    {"ROLLBACK_ERROR_THRESHOLD", "error_rate_bps"},
    {"WVO_ROLLBACK_ERROR_THRESHOLD", "error_rate_bps"},
    {"consecutiveFailureThreshold", "consecutive_failures"},
    {"WVO_ROLLBACK_FAILURE_THRESHOLD", "consecutive_failures"},
    {"checkWindowSize", "window_checks"},
};

static const struct monitor_settings defaults = {
    .interval_ms = 30000,
    .watch_ms = 600000,
    .error_rate_bps = 2000,
    .degraded_bps = 500,
    .consecutive_failures = 2,
    .window_checks = 5,
    .min_requests = 1,
    .memory_warn_mb = 512,
    .memory_critical_mb = 1024,
    .files_warn_percent = 80,
    .files_critical_percent = 95,
};

static const struct monitor_settings presets[MONITOR_PRESETS] = {
    [MONITOR_PRODUCTION] = {.watch_ms = 900000,
                            .error_rate_bps = 1500,
                            .consecutive_failures = 1,
                            .min_requests = 20},
    [MONITOR_STAGING] = {.watch_ms = 300000, .error_rate_bps = 2500, .consecutive_failures = 2},
    [MONITOR_DEVELOPMENT] = {.watch_ms = 120000, .error_rate_bps = 5000, .consecutive_failures = 3},
};

/* --- resolving --- */

static uint64_t *number_at(struct monitor_settings *self, const struct field *field)
{
    return (uint64_t *)(void *)((char *)self + field->offset);
}

static uint64_t number_of(const struct monitor_settings *self, const struct field *field)
{
    return *(const uint64_t *)(const void *)((const char *)self + field->offset);
}

void monitor_settings_fill(struct monitor_settings *self, const struct monitor_settings *other)
{
    for (size_t i = 0; i < sizeof settings_fields / sizeof settings_fields[0]; i++) {
        const struct field *field = &settings_fields[i];
        if (field->type == FIELD_U64 && number_of(self, field) == 0)
            *number_at(self, field) = number_of(other, field);
    }
    if (self->preset == MONITOR_DEFAULT)
        self->preset = other->preset;
    if (self->kill_switch == NULL)
        self->kill_switch = other->kill_switch;
}

bool monitor_settings_have_rule(const struct monitor_settings *self)
{
    for (size_t i = 0; i < sizeof settings_fields / sizeof settings_fields[0]; i++)
        if (settings_fields[i].type == FIELD_U64 && number_of(self, &settings_fields[i]) != 0)
            return true;
    return self->preset != MONITOR_DEFAULT;
}

void monitor_settings_resolve(struct monitor_settings *self)
{
    CHECK(self->preset < MONITOR_PRESETS, "preset %u", self->preset);
    monitor_settings_fill(self, &presets[self->preset]);
    monitor_settings_fill(self, &defaults);
    if (self->window_failures == 0)
        self->window_failures = (3 * self->window_checks + 4) / 5;
    if (self->fast_interval_ms == 0)
        self->fast_interval_ms = self->interval_ms / 3;
}

static enum error_code check_numbers(const struct monitor_settings *self, struct error *error)
{
    for (size_t i = 0; i < sizeof settings_fields / sizeof settings_fields[0]; i++) {
        const struct field *field = &settings_fields[i];
        const uint64_t number = field->type == FIELD_U64 ? number_of(self, field) : field->min;
        if (number < field->min || number > field->max)
            return error_set(error, ERROR_INVALID, "%s: %" PRIu64 " is not within %" PRIu64 " .. %" PRIu64,
                             field->name, number, field->min, field->max);
    }
    return ERROR_OK;
}

enum error_code monitor_settings_check(const struct monitor_settings *resolved, struct error *error)
{
    const enum error_code code = check_numbers(resolved, error);
    if (code != ERROR_OK)
        return code;
    if (resolved->window_failures > resolved->window_checks)
        return error_set(error, ERROR_INVALID,
                         "window_failures: %" PRIu64 " of %" PRIu64 " checks can't fail",
                         resolved->window_failures, resolved->window_checks);
    if (resolved->fast_interval_ms > resolved->interval_ms)
        return error_set(error, ERROR_INVALID,
                         "fast_interval_ms: %" PRIu64 " is longer than interval_ms, %" PRIu64,
                         resolved->fast_interval_ms, resolved->interval_ms);
    if ((resolved->window_checks - 1) * resolved->fast_interval_ms >= resolved->watch_ms)
        return error_set(error, ERROR_INVALID,
                         "watch_ms: the %" PRIu64 " checks of a window take %" PRIu64
                         " ms even while degraded, so %" PRIu64
                         " ms never fill it; watch for longer, or check more often",
                         resolved->window_checks, (resolved->window_checks - 1) * resolved->fast_interval_ms,
                         resolved->watch_ms);
    return ERROR_OK;
}

/* --- reading --- */

const char *monitor_setting_name(const char *name)
{
    for (size_t i = 0; i < sizeof aliases / sizeof aliases[0]; i++)
        if (strcmp(aliases[i].name, name) == 0)
            return aliases[i].means;
    return name;
}

/* Decimal digits with at most one point, times 10^shift, rounded half up. @return false: it isn't that */
static bool read_decimal(const char *text, size_t length, uint32_t shift, uint64_t *out)
{
    uint64_t value = 0;
    uint32_t left = shift;
    bool point = false, digits = false, round_up = false, first_cut = true;
    for (size_t i = 0; i < length; i++) {
        if (text[i] == '.' && !point) {
            point = true;
            continue;
        }
        if (text[i] < '0' || text[i] > '9' || value > UINT32_MAX)
            return false;
        digits = true;
        const uint64_t digit = (uint64_t)(text[i] - '0');
        if (point && left == 0) {
            round_up = round_up || (first_cut && digit >= 5);
            first_cut = false;
            continue;
        }
        value = value * 10 + digit;
        left -= point;
    }
    for (; left > 0; left--)
        value *= 10;
    *out = value + round_up;
    return digits;
}

/* "0.15", "15%", "1500bps"; a whole number without a unit is in the unit that the name says. */
static bool read_rate(const char *name, const char *text, uint64_t *out)
{
    const size_t length = strlen(text);
    if (length > 3 && strcmp(text + length - 3, "bps") == 0)
        return read_decimal(text, length - 3, 0, out);
    if (length > 1 && text[length - 1] == '%')
        return read_decimal(text, length - 1, 2, out);
    const bool in_bps = strcmp(monitor_setting_name(name), name) == 0 && strchr(text, '.') == NULL;
    return read_decimal(text, length, in_bps ? 0 : 4, out);
}

static enum error_code read_number(struct monitor_settings *self, const struct field *field, const char *name,
                                   const char *text, struct error *error)
{
    const bool rate = strstr(field->name, "_bps") != NULL;
    uint64_t number = 0;
    if (!(rate ? read_rate(name, text, &number) : read_decimal(text, strlen(text), 0, &number)) ||
        (!rate && strchr(text, '.') != NULL))
        return error_set(error, ERROR_INVALID, "%s: \"%.64s\" is not %s", name, text,
                         rate ? "a rate like 0.15, 15% or 1500bps" : "a whole number");
    if (number < field->min || number > field->max)
        return error_set(error, ERROR_INVALID, "%s: %.64s is not within %" PRIu64 " .. %" PRIu64 "%s", name,
                         text, field->min, field->max, rate ? " bps" : "");
    if (number_of(self, field) != 0)
        return error_set(error, ERROR_INVALID, "%s: %s is given already, under another name", name,
                         field->name);
    *number_at(self, field) = number;
    return ERROR_OK;
}

static enum error_code read_preset(struct monitor_settings *self, const char *text, struct error *error)
{
    for (uint32_t i = 0; i < MONITOR_PRESETS; i++)
        if (strcmp(monitor_preset_names[i], text) == 0) {
            self->preset = i;
            return ERROR_OK;
        }
    return error_set(error, ERROR_INVALID,
                     "preset: \"%.64s\" is none of default, production, staging, development", text);
}

enum error_code monitor_setting_read(struct monitor_settings *self, const char *name, const char *text,
                                     struct arena *arena, struct error *error)
{
    const struct field *field = schema_field(&monitor_settings_schema, monitor_setting_name(name));
    if (field == NULL)
        return error_set(error, ERROR_INVALID, "%.64s: no such setting of a monitor", name);
    if (field->type == FIELD_ENUM)
        return read_preset(self, text, error);
    if (field->type == FIELD_U64)
        return read_number(self, field, name, text, error);
    if (!name_valid(text))
        return error_set(error, ERROR_INVALID,
                         "%s: \"%.64s\" is not the name of a kill switch; %s for no switch", name, text,
                         NONE_SWITCH);
    self->kill_switch = arena_text(arena, text, strlen(text));
    return ERROR_OK;
}

enum error_code monitor_settings_read(struct span packed, struct arena *arena, struct monitor_settings *out,
                                      struct error *error)
{
    struct monitor_settings self = {0};
    struct field_pair *pairs = NULL;
    size_t count = 0;
    if (!value_pairs(packed, arena, &pairs, &count))
        return error_set(error, ERROR_INVALID, "an object of settings is expected; {} for the defaults");
    for (size_t i = 0; i < count; i++) {
        const enum error_code code =
            pairs[i].value == NULL ? ERROR_OK
                                   : monitor_setting_read(&self, pairs[i].key, pairs[i].value, arena, error);
        if (code != ERROR_OK)
            return code;
    }
    *out = self;
    return ERROR_OK;
}
