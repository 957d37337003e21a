/* What the explorer lets happen: changes that people order, and trouble. */
#pragma once

#include "chaos/sim/whole/bad_day/bad_day.h"

#define DAY_CHANGES 7ull /* the first of the events */
#define DAY_EVENTS  19ull

struct day_event {
    const char *name;
    void (*play)(struct sim_host *host);
    bool is_local; /* it happens to that host */
};
extern const struct day_event day_events[DAY_EVENTS];

#define SETTINGS_CHANGES 5ull /* the first of these */
#define SETTINGS_EVENTS  20ull
extern const struct day_event settings_events[SETTINGS_EVENTS];

/** When the trouble that passes by itself is over. */
uint64_t events_end_ms(void);
/** Hosts return from maintenance, and answer their requests again. */
void events_end(void);
