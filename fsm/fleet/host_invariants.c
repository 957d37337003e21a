/* What holds of a host's rows whenever its record is written (base/invariant.h). */
#include "base/invariant.h"
#include "fsm/fleet/host_internal.h"

#define OF_ROW(condition) INVARIANT(condition, "%s on host %s", row->told.name, host->host_id)

/* An agent tells orders apart by their ids, and a plan finds its own by `plan_id`. */
static void check_orders(const struct host *host, const struct host_artifact *row)
{
    OF_ROW(row->version == NULL || (row->plan_id != NULL && row->offer_id != NULL));
    OF_ROW((row->start.id == NULL) == (row->start.plan_id == NULL));
    OF_ROW(!row->start.has_ended || row->start.id != NULL);
    OF_ROW(!row->holds_offer || row->offer_id != NULL);
    OF_ROW(!row->gives_way || row->offer_id != NULL);
    /* A lease lasts only while the agent asks for it. */
    OF_ROW((row->lease != LEASE_ASKING && row->lease != LEASE_HELD) || row->told.lease != 0);
}

static void check_evidence(const struct host *host, const struct host_artifact *row)
{
    const struct evidence *evidence = &row->evidence;
    OF_ROW(evidence->healthy_ms == 0 || evidence->unhealthy_ms == 0);
    OF_ROW(evidence->unhealthy_ms == 0 || evidence->culprit != NULL);
    OF_ROW(evidence->crashes == 0 || evidence->culprit != NULL);
    OF_ROW(evidence->asked == 0 || evidence->asked_ms != 0);
    OF_ROW(evidence->answered_ms <= evidence->asked_ms);
    OF_ROW(evidence->overwhelmed_ms == 0 || evidence->switched_ms != 0);
}

void host_check_invariants(const struct host *host, uint32_t level)
{
    for (const struct host_artifact *row = host->artifacts; row < host->artifacts + host->artifact_count;
         row++) {
        check_orders(host, row);
        check_evidence(host, row);
        /* Nodes of the previous release must write the same bytes. */
        OF_ROW(level >= LEVEL_8 || (row->start.id == NULL && row->stop.state == MAINTENANCE_NONE &&
                                    row->run.ordered_ms == 0 && row->evidence.process == 0));
    }
}
