/* What a host has to lose, for one artifact. Plans, restarts and drains ask only here whether a host serves; views of the service
 * ask fsm/attention/serving.h. In all of these, `row` may be NULL. */
#pragma once

#include "fsm/fleet/host.h"

/** From the most to lose to the least. */
enum standing {
    STANDING_UP,        /* its worker, its probe or all readers of its files are healthy */
    STANDING_PARTLY_UP, /* some readers of its files are */
    STANDING_DOWN,
    STANDING_EMPTY, /* it has no version */
    STANDING_SILENT,
    STANDING_DRAINED /* silent or not */
};

enum standing standing_of(const struct host *host, const struct host_artifact *row);
/** The same as of its last report, so never STANDING_SILENT. A silent host may still serve. */
enum standing standing_last(const struct host *host, const struct host_artifact *row);

/** Does it have a version, and any standing but STANDING_UP? */
bool standing_is_down(const struct host *host, const struct host_artifact *row);
/** Has it been down, or failed to start its first version, ever since that time? Not across an undrain: a change that it
 * has missed may be why it stays down. */
bool standing_is_down_since(const struct host *host, const struct host_artifact *row, uint64_t time_ms);
/** Does its worker keep exiting? It may be up between two exits. */
bool standing_keeps_crashing(const struct host_artifact *row, uint64_t now_ms);
/** The same while it is up. */
bool standing_is_shaky(const struct host_artifact *row, uint64_t now_ms);
/** Since when it is up and fails its requests, or a reader of its files does; 0: it doesn't. That lifts no limit. */
uint64_t standing_failing_ms(const struct host *host, const struct host_artifact *row);
/** How badly. Only a host that does worse than another gives way to it. */
enum failing standing_failing(const struct host *host, const struct host_artifact *row);
