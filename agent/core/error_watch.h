/* How many of its requests has a worker failed in the last 10 to 20 seconds?
 * With little traffic, that time grows until it has enough requests, up to some minutes. */
#pragma once

#include "agent/worker/sample.h"
#include "base/host_facts.h"

#define ERROR_WATCH_REQUESTS_MIN 20u /* fewer say nothing about a rate */

/** Zeros before its first use. */
struct error_watch {
    uint64_t process;
    struct error_mark {
        uint64_t at_ms, errors, requests;
    } older, newer;
};

/** @param process  differs for each worker @param counted  its totals */
enum failing error_watch_note(struct error_watch *self, uint64_t process, const struct worker_counts *counted,
                              uint64_t now_ms);
