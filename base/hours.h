/* Hours of each day, by the machine's own time zone: from "22:00" to "06:00".
 *
 * Threads: any. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"
#include "base/schema/schema.h"

#define HOURS_DAY_MINUTES 1440u
#define HOURS_TEXT_BYTES  6u /* "22:00" */

struct hours {
    const char *from, *to;           /* as written */
    uint32_t from_minute, to_minute; /* of the day; the first is within, the last isn't */
};

extern const struct schema hours_schema;

/** Turns the texts into minutes. The end may be before the beginning: then it is on the next day.
 * @param setting  what they are called in a message: "window[0]" */
enum error_code hours_complete(struct hours *self, const char *setting, struct error *error) MUST_USE;
bool hours_contain(const struct hours *self, uint32_t minute);
/** The minute of the day that the machine's clocks show at this time. @param wall_ms  since 1970 */
uint32_t hours_minute(uint64_t wall_ms);
/** @param minute  of the day, or of a later one */
void hours_format(uint32_t minute, char out[HOURS_TEXT_BYTES]);
