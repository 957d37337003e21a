/* Plants the bugs in views, waits and outages that ../mutants.c lists. */
#include "chaos/sim/mutants.h"
#include "chaos/sim/whole/wrap.h"
#include "fsm/attention/outage.h"
#include "fsm/attention/service.h"
#include "node/fleet/hosts.h"

WRAP(release_rate_worker, enum error_rating, struct monitor_counts worker, struct monitor_counts version,
     uint64_t limit_bps)
{
    return mutant_is("errors-unseen") ? ERRORS_ACCEPTABLE
                                      : REAL(release_rate_worker)(worker, version, limit_bps);
}

WRAP(pulses_find_unheard, const struct pulse_host *, const struct pulses *pulses, const char *host_id)
{
    return mutant_is("silence-late") ? NULL : REAL(pulses_find_unheard)(pulses, host_id);
}

WRAP(verdict_is_sick, bool, const struct verdict *self)
{
    return REAL(verdict_is_sick)(self) && !(self->state == SERVING_CRASHING && mutant_is("status-forgives"));
}

WRAP(hosts_ask, bool, struct hosts *self, const char *host_id, uint64_t age_ms)
{
    return mutant_is("wait-trusts-records") || REAL(hosts_ask)(self, host_id, age_ms);
}

WRAP(outage_search_finish, struct outage_changes, struct outage_search *self,
     const struct attention_cluster *cluster)
{
    struct outage_changes changes = REAL(outage_search_finish)(self, cluster);
    if (changes.count > 0 &&
        (changes.items[0].hosts == 0 ? mutant_is("outage-endless")
                                     : !changes.items[0].is_total && mutant_is("outage-only-total")))
        changes.count = 0;
    return changes;
}
