/* The unit in which a histogram of durations counts.
 *
 * Pure; any thread. */
#pragma once

struct time_unit {
    const char *name, *symbol; /* "milliseconds", "ms" */
    double per_ms;
};

/** Prometheus' convention, for a histogram that states no unit. */
extern const struct time_unit *const time_unit_assumed;

/** @param declared  by the page's UNIT line, which comes before the name; "" if there is none
 * @return NULL: neither states one */
const struct time_unit *time_unit_find(const char *declared, const char *histogram);
