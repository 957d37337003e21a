/* A host that a person has taken out of service. Since level 8, `stop` and `start` do the same for one artifact of a host, which
 * is called `only` here; NULL stands for the whole host.
 *
 *     none --`drain` gets its turn--> draining --workers have stopped--> out
 *       ^                                                                 | `undrain`
 *       +--all artifacts serve-- returning <--the agent has heard-- undraining
 *
 * The agent stores whether its host is out, and only an order changes that. The record follows its reports, so neither a restored
 * cluster nor a removed record stops or starts a worker. An order to drain is a lease, and is sent for ten seconds only.
 * A drain that fails gives up its turn, as if by `undrain`.
 *
 * Plans treat the host as removed until `undrain`, except that it holds up its partners and the last host that serves.
 *
 * Invariant: key 'm' "maintenance/" HOST is there exactly while the state of the host, or of one of its artifacts, isn't none. */
#pragma once

#include "base/maintenance.h"
#include "fsm/fleet/host.h"

/** How far an undrained host is, the best first: fsm/attention/return_view.h. */
enum return_state { RETURN_SERVING, RETURN_WAITING, RETURN_SICK, RETURN_FAILED, RETURN_STATE_COUNT };
extern const char *const return_state_names[RETURN_STATE_COUNT];

struct store_key maintenance_key(const char *host_id); /* "": the prefix of all */
struct host_maintenance *maintenance_record(struct host *host, struct host_artifact *only);
/** The caller writes the host, and has the plans look at it. */
void maintenance_set_state(struct apply *apply, struct host *host, struct host_artifact *only,
                           enum maintenance_state state);
/** For a host that leaves the fleet. */
void maintenance_forget(struct apply *apply, struct host *host);
/** @param host  whose rows have the report already @return whether the plans must look at it again */
bool maintenance_take_report(struct apply *apply, struct host *host, const struct host_report *report);
/** @param orders  hears whether the report must be committed, and whether the order is news */
enum maintenance_order maintenance_find_order(const struct store_meta *meta, const struct host *host,
                                              const struct host_artifact *only,
                                              const struct host_report *report, struct host_orders *orders);
/** Has its agent taken the order? Until then, views judge its workers as usual. */
bool maintenance_has_begun(const struct host_maintenance *self);
/** Is the host undrained, and this worker yet to be started? Then a switch takes nothing down. @param row  may be NULL */
bool maintenance_awaits_start(const struct host *host, const struct host_artifact *row);
