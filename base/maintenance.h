/* What agents and nodes say to each other about maintenance. fsm/fleet/maintenance.h has the rules. */
#pragma once

#include "base/schema/schema.h"

enum maintenance_order {
    ORDER_NOTHING, /* the host stays in or out, as it is */
    ORDER_DRAIN,
    ORDER_FORCED_DRAIN, /* a `drain` hook that fails doesn't keep its worker running */
    ORDER_UNDRAIN,
    MAINTENANCE_ORDER_COUNT
};
extern const char *const maintenance_order_names[MAINTENANCE_ORDER_COUNT];

/** Of a host, it is the highest of its artifacts. */
enum drain_progress { DRAIN_UNORDERED, DRAIN_FINISHED, DRAIN_UNDER_WAY, DRAIN_FAILING, DRAIN_PROGRESS_COUNT };
extern const char *const drain_progress_names[DRAIN_PROGRESS_COUNT];

/** An order for one artifact alone. */
struct stop_order {
    const char *artifact;
    uint32_t order; /* enum maintenance_order */
};
extern const struct schema stop_order_schema;
