/* A restart that the control plane orders: of the worker, once. The cluster proves the new worker.
 *
 *     order -> hold.h -> | end the worker, start it -> up -> restarted; else failed
 *
 * The bar is the record in FOLDER/restart. It names the worker that was to end, so an agent that starts after a crash
 * sees whether that is still to be done. The journal isn't touched: a restart says nothing about offers and versions. */
#pragma once

#include <stdint.h>

#include "agent/core/lease.h"
#include "agent/install/journal.h"
#include "base/revision.h"

#define RESTART_DETAIL_BYTES 401u

enum restart_step { RESTART_BEGUN, RESTART_DONE, RESTART_FAILED, RESTART_SKIPPED, RESTART_STEP_COUNT };
extern const char *const restart_step_names[RESTART_STEP_COUNT];

struct restart_order {
    char id[OFFER_ID_BYTES];  /* "": none */
    uint64_t healthy_seconds; /* see older/older.h; 0: the order ends once the worker is up */
    /* Never on disk: */
    struct lease_terms lease;
    bool awaits_rate; /* a worker that had requests is watched until the new one has an error rate */
    char revision
        [REVISION_ID_BYTES]; /* of the settings that the new worker gets (revisions.h); "": those that it has */
    bool is_urgent;          /* it takes settings back, and waits for nothing but its lease */
    bool despite_drain, despite_window;
};

/** The newest one that was begun, as it is on disk. */
struct restart_record {
    struct restart_order order;
    uint32_t step;                  /* enum restart_step */
    char sha256[SHA256_TEXT_BYTES]; /* the version in use */
    uint64_t worker_ms;             /* when the worker had started that was to end, as its keeper says it */
    char detail[RESTART_DETAIL_BYTES];
};

struct restart {
    struct restart_record record;
    struct restart_order asked; /* the order that may be next */
    bool is_up;                 /* the new worker has come up */
    uint64_t watched_ms,
        well_ms; /* for older/: since when the new worker is, by the steady clock; 0: not yet */
    /* Of moves between revisions without an order: */
    bool has_failed_start; /* since the last move */
    uint64_t move_at_ms;   /* no sooner */
};
