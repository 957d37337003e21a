/* What the files about hosts share. Others include fsm/fleet/host.h. */
#pragma once

#include "fsm/apply.h"
#include "fsm/fleet/host.h"

struct host_summary host_summarize(const struct host *host);
/** Takes the host out of the numbers in fsm/tally.h, as it is stored. */
void host_uncount(struct apply *apply, const struct host *host);
/** Notes each one that its rows break (host_invariants.c). */
void host_check_invariants(const struct host *host, uint32_t level);
bool host_labels_same(const struct host *host, const struct host_report *report);
/** But for waits and restarts, which are no news to plans. */
bool host_told_same(const struct host_told *a, const struct host_told *b);
bool host_restart_has_ended(const struct host_artifact *row, const struct host_told *told);
/** @return NULL: the host says nothing of it */
const struct host_told *host_told_of(const struct host_report *report, const char *artifact);

/** Does it name a healthy version, and no trouble? */
bool host_told_is_plain(const struct host_told *told);
/** Drops the facts that follow from the rest of the record, so that a healthy host at rest stores none. */
void host_trim_facts(struct host_told *told);
/** Of trimmed facts. Steps within a switch make no difference, and `version` already says whether it is healthy. */
bool host_facts_same(const struct host_facts *a, const struct host_facts *b);

extern const struct schema host_relay_order_schema, host_peer_schema;
/** But for the ends of orders. */
bool host_relay_same(const struct host_relay *a, const struct host_relay *b);
/** What became of the order; NULL: the host hasn't said. */
const struct host_order_end *host_order_end_of(const struct host_relay *told,
                                               const struct host_relay_order *order);
/** Is there an order without an outcome among those that the host has ended? */
bool host_relay_has_ended(const struct host *host, const struct host_relay *told);
#define HOST_TROUBLES_NAMED_MAX 3u
/** Troubles of relays that begin with one entry. A hub that fails is one for all its hosts, so they share a record. */
struct host_relay_troubles {
    uint64_t count;
    char host_id[NAME_BYTES_MAX + 1]; /* of the first */
    char named[HOST_TROUBLES_NAMED_MAX][2 * NAME_BYTES_MAX + 32];
};
void host_relay_record_troubles(struct apply *apply, const struct host_relay_troubles *troubles);
/** What it says now; the outcomes of its orders are recorded. */
void host_relay_take(struct apply *apply, struct host *host, const struct host_relay *told,
                     struct host_relay_troubles *troubles);
/** No order that it still had will be done. */
void host_relay_drop(struct apply *apply, const struct host *host);
/** It neither has a version of this artifact nor should have one. */
bool host_row_is_empty(const struct host_artifact *row);
/** What the host should do that it hasn't done. @return a new reference; NULL: nothing */
struct json_t *host_relay_orders_json(struct view *view, const struct host *host,
                                      const struct host_relay *told);
