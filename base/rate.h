/* Is a worker failing its requests? Only this module decides, and only by the recent window of one process.
 *
 * The window covers the last 10 to 20 seconds. With little traffic it grows until it has enough requests, up to four minutes.
 * Agents measure it at every look. For a reporter that sends only totals, the node measures it between reports. Pure and in integers. */
#pragma once

#include <stdint.h>

#define RATE_REQUESTS_MIN 20u    /* fewer say nothing about a rate */
#define RATE_WINDOW_MS    20000u /* at most, while the worker is busy */
#define RATE_FAILING_BPS  2000u  /* FAILS_MANY begins above this error rate, in basis points */

/** The grade of a window: up to a fifth of its requests have failed, more, or over three quarters. The values are stored. */
enum failing { FAILS_FEW, FAILS_MANY, FAILS_NEARLY_ALL };

/** A window, or the totals of a process since its warm-up. */
struct rate_counts {
    uint64_t ms; /* 0: unknown */
    uint64_t errors, requests;
};

/** Zero a meter before its first use. */
struct rate_meter {
    bool has_begun;
    uint64_t process;
    struct rate_mark {
        uint64_t at_ms, errors, requests;
    } older, newer;
};

/** Totals count as a window only if the process is young, or has started while the meter watched another.
 * @param process  differs for each worker process
 * @return the window that ends now */
struct rate_counts rate_measure(struct rate_meter *self, uint64_t process, struct rate_counts totals,
                                uint64_t now_ms);
enum failing rate_grade(struct rate_counts window);
/** Have over half of the requests failed? Views and waits don't say that such a worker serves. */
bool rate_fails_most(struct rate_counts window);
/** Has a process failed over three quarters of all its requests, at least RATE_REQUESTS_MIN of them, and had 15 s to do better?
 * Its window must agree before anything follows from that.
 * @param up_ms  what `totals.ms` was when it came up */
bool rate_is_overwhelming(struct rate_counts totals, uint64_t up_ms);
