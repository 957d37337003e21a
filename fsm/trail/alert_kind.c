/* Which records are alerts, as one table: add a row, and every target hears of it.
 * Their sentences are in record_text.c. */
#include <string.h>

#include "fsm/trail/alert.h"
#include "fsm/trail/record_text.h"

#define CRITICAL "critical"
#define WARNING  "warning"
#define INFO     "info"

static const struct alert_kind kinds[] = {
    {2, "rollback", "monitor.decision", "decision=rollback", "autonomy.rollout.rolled_back", CRITICAL},
    {2, "escalation", "monitor.decision", "decision=escalate", "autonomy.rollout.escalated", CRITICAL},
    {3, "escalation", "monitor.expired", NULL, "autonomy.rollout.watch_degraded", WARNING},
    {2, "kill-switch", "killswitch.activated", NULL, "autonomy.killswitch.activated", CRITICAL},
    {2, "kill-switch", "killswitch.reset", NULL, "autonomy.killswitch.reset", INFO},
    {3, "incident", "incident.opened", NULL, "autonomy.incident.opened", WARNING},
    {3, "incident", "incident.closed", NULL, "autonomy.incident.closed", INFO},
    {2, "quorum", ALERT_QUORUM_LOST, NULL, "autonomy.quorum.lost", CRITICAL},
    {2, "quorum", "ha.quorum.restored", NULL, "autonomy.quorum.restored", INFO},
    {2, "quorum", "ha.split_brain.recovered", "action=force-quorum", "autonomy.quorum.forced", CRITICAL},
    {2, "split-brain", "ha.split_brain.detected", NULL, "autonomy.split_brain.detected", CRITICAL},
    {2, "split-brain", "ha.split_brain.cleared", NULL, "autonomy.split_brain.cleared", INFO},
    {2, "break-glass", "auth.break_glass.begun", NULL, "autonomy.break_glass.begun", WARNING},
    {3, "token", "auth.credential.ending", NULL, "autonomy.token.ending", WARNING},
    {2, "host", "host.file.changed", NULL, "autonomy.host.file_changed", WARNING},
    {3, "host", "host.worker.ending", NULL, "autonomy.host.worker_ending", WARNING},
    {3, "host", "relay.trouble.detected", NULL, "autonomy.relay.trouble", WARNING},
    {3, "host", "fleet.restart.failed", NULL, "autonomy.host.restart_failed", WARNING},
    {2, "delivery", "alert.target.off", NULL, "autonomy.alerts.target_off", WARNING},
    {2, "delivery", ALERT_UNDELIVERED, NULL, "autonomy.alerts.undeliverable", WARNING},
};
#define KIND_COUNT (sizeof kinds / sizeof kinds[0])

const struct alert_kind *alert_kind_at(uint32_t position)
{
    return position < KIND_COUNT ? &kinds[position] : NULL;
}

const struct alert_kind *alert_kind_of(const struct audit_record *record)
{
    if (record->outcome == AUDIT_DENIED || !record->event_name) /* it was only tried */
        return NULL;
    for (size_t i = 0; i < KIND_COUNT; i++)
        if (strcmp(kinds[i].event_name, record->event_name) == 0 && record_meets(record, kinds[i].conditions))
            return &kinds[i];
    return NULL;
}

bool alert_topic_known(const char *topic, uint32_t level)
{
    for (size_t i = 0; i < KIND_COUNT; i++)
        if (strcmp(kinds[i].topic, topic) == 0 && kinds[i].level <= level)
            return true;
    return false;
}
