/* Reads the two orders of a host's row in the same terms, so that slots follow both. */
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/lease.h"
#include "fsm/rollout/kinds/kinds.h"

static bool has_lease(const struct host *host, const struct host_artifact *row)
{
    return row->lease == LEASE_HELD || lease_awaits_switch(host, row);
}

/* A host that waits with a restart may begin an offer at once. */
static struct order read_offer(const struct host *host, const struct host_artifact *row)
{
    return (struct order){.plan_id = row->plan_id,
                          .given_ms = row->offered_ms,
                          .is_open = host_row_has_offer(row),
                          .is_waiting =
                              host_waits(row) != NULL && text_same(row->told.waiting_id, row->offer_id),
                          .is_under_way = host_activity_is_switch(host_last_status(row).activity) ||
                                          (row->restart_id == NULL && has_lease(host, row)),
                          .is_rollback = row->action == HOST_REVERT};
}

static struct order read_start(const struct host *host, const struct host_artifact *row)
{
    return (struct order){.plan_id = row->start.plan_id,
                          .given_ms = row->start.given_ms,
                          .is_open = row->restart_id != NULL,
                          .is_waiting =
                              host_waits(row) != NULL && text_same(row->told.waiting_id, row->restart_id),
                          .is_under_way = row->told.facts.activity == ACTIVITY_RESTARTING ||
                                          (!host_row_has_offer(row) && has_lease(host, row))};
}

struct order plan_read_order(const struct plan *plan, const struct host *host,
                             const struct host_artifact *row)
{
    if (row == NULL)
        return (struct order){.plan_id = NULL};
    return plan_orders_starts(plan) ? read_start(host, row) : read_offer(host, row);
}
