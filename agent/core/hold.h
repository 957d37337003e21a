/* "Not now": why an update or a restart that the control plane wants has yet to begin.
 *
 *     the host's `window` is open -> the `hold` of the version in use ends with 0 -> it is still wanted -> it begins
 *
 * The core asks again at each turn, and looks after the worker in between. */
#pragma once

#include <stdint.h>

#include "agent/install/journal.h"
#include "base/schema/hours.h"

#define HOLD_REASON_BYTES 201u
#define HOLD_MISSES_MAX   3u        /* a command that gives no answer so often in a row is broken, */
#define HOLD_BUSY_MS_MAX  86400000u /* and so is one that says "busy" for so long */
#define HOLD_TELL_MS 600000u /* a reason that only changes its words goes into the log once in this time */

enum hold_cause {
    HOLD_NONE,
    HOLD_WINDOW,
    HOLD_BUSY,
    HOLD_ONE_OFF,    /* of an offer: a command of the version in use runs */
    HOLD_TRIAL,      /* of a restart: the version is so new that exits would take it back */
    HOLD_UNCONFIRMED /* the wait is over, and the control plane has yet to say that it still wants it */
};

struct hold_report {
    char id[OFFER_ID_BYTES];        /* of the offer or the restart that waits; "": none does */
    char reason[HOLD_REASON_BYTES]; /* as it is now */
    char told[HOLD_REASON_BYTES];   /* as the control plane hears it; "": it is to answer at once */
};

/** Times are steady ones; 0: it hasn't happened. */
struct hold {
    enum hold_cause cause;
    uint64_t told_ms, free_ms;
    uint64_t refused_ms, ask_at_ms, unwell_since_ms;
    uint64_t busy_ms; /* how long the command has held it, without the hours in which the window was closed */
    uint32_t asks, misses; /* of the command; in a row without an answer */
};

/** @param time  now; moves on to when a window is open  @return false: one is open now, or there is none */
bool hold_waits_for_window(const struct hours *windows, size_t count, struct hours_time *time);
/** @param restarts  as in struct keeper_status  @param unwell_ms_max  how long a worker may take to be well again
 * @return why the command has no say any more; NULL: it has */
const char *hold_overruled(const struct hold *self, uint32_t restarts, uint64_t unwell_ms_max,
                           uint64_t now_ms);
/** Is the control plane to hear that it waits for this cause, in other words than before? */
bool hold_is_news(const struct hold *self, enum hold_cause cause, uint64_t now_ms);
