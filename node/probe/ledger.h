/* Checks a probe's answers. Each counter has one writer, so every answer has a count that it must show.
 *
 * The linearizability checker also judges them, one window of operations at a time. A window starts from the acknowledged counts,
 * and takes over the writes that are under way. */
#pragma once

#include "base/limits.h"
#include "fsm/drill/measurement.h"
#include "node/probe/check/check.h"

/** What had been acknowledged at some moment. */
struct ledger_mark {
    uint64_t event, index, counts[NODES_MAX];
};

struct ledger {
    uint32_t counter_count;
    struct ledger_mark now;
    struct ledger_write {
        uint64_t event, index; /* at its start; event 0: none is under way */
        uint64_t doubts;       /* it may be applied this many times too often */
    } writes[NODES_MAX];
    struct history *window;
    uint64_t window_event; /* at its start */
    uint64_t changes, reads, lost, doubled, stale_reads;
    char violation[CHECK_MESSAGE_BYTES]; /* the first */
};

void ledger_init(struct ledger *self, uint32_t counter_count);
void ledger_done(struct ledger *self);
void ledger_begin_write(struct ledger *self, uint32_t counter);
/** The cluster has forgotten the write's request id, so it is sent again under a new one. */
void ledger_doubt_write(struct ledger *self, uint32_t counter);
void ledger_end_write(struct ledger *self, uint32_t counter, uint64_t count, uint64_t index);
struct ledger_mark ledger_begin_read(struct ledger *self);
/** @param seen  the index and the counts of the answer */
void ledger_end_read(struct ledger *self, const struct ledger_mark *began, const struct ledger_mark *seen);
/** Fills in the counts and the violation. */
void ledger_report(struct ledger *self, struct arena *arena, struct measurement *out);
