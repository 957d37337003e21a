/* Which records are alerts, as one table: add a row, and every target hears of it. */
#include <string.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "fsm/trail/alert.h"

#define CRITICAL "critical"
#define WARNING  "warning"
#define INFO     "info"

static const struct alert_kind kinds[] = {
    {2, "rollback", "monitor.decision", "decision", "rollback", "autonomy.rollout.rolled_back", CRITICAL,
     "Plan {plan_id} is rolled back by its health monitor: {reason}"},
    {2, "escalation", "monitor.decision", "decision", "escalate", "autonomy.rollout.escalated", CRITICAL,
     "Plan {plan_id} is paused by its health monitor, and somebody has to look: {reason}"},
    {3, "escalation", "monitor.expired", NULL, NULL, "autonomy.rollout.watch_degraded", WARNING,
     "The health monitor of plan {plan_id} has ended without a clean result, and somebody has to decide: "
     "{reason}"},
    {2, "kill-switch", "killswitch.activated", NULL, NULL, "autonomy.killswitch.activated", CRITICAL,
     "Kill switch {resource} was activated by {actor}: {reason}"},
    {2, "kill-switch", "killswitch.reset", NULL, NULL, "autonomy.killswitch.reset", INFO,
     "Kill switch {resource} was reset by {actor}: {reason}"},
    {2, "quorum", ALERT_QUORUM_LOST, NULL, NULL, "autonomy.quorum.lost", CRITICAL,
     "{reported_by} reaches no majority of the nodes, and takes no changes: {reason}"},
    {2, "quorum", "ha.quorum.restored", NULL, NULL, "autonomy.quorum.restored", INFO,
     "The cluster had no majority from {lost_at} to {restored_at} UTC"},
    {2, "quorum", "ha.split_brain.recovered", "action", "force-quorum", "autonomy.quorum.forced", CRITICAL,
     "The cluster goes on with one node: {reason}"},
    {2, "split-brain", "ha.split_brain.detected", NULL, NULL, "autonomy.split_brain.detected", CRITICAL,
     "The cluster's nodes contradict each other: {evidence_01}"},
    {2, "split-brain", "ha.split_brain.cleared", NULL, NULL, "autonomy.split_brain.cleared", INFO,
     "The cluster's nodes agree again"},
    {2, "break-glass", "auth.break_glass.begun", NULL, NULL, "autonomy.break_glass.begun", WARNING,
     "{actor} has taken the role of an operator until {until} UTC: {reason}"},
    {3, "token", "auth.credential.ending", NULL, NULL, "autonomy.token.ending", WARNING,
     "Tokens end soon; issue new ones, and revoke those that aren't used: {tokens}"},
    {2, "host", "host.file.changed", NULL, NULL, "autonomy.host.file_changed", WARNING,
     "Files of {artifact} were changed on host {resource}: {detail}"},
    {3, "host", "host.worker.ending", NULL, NULL, "autonomy.host.worker_ending", WARNING,
     "Workers keep ending: {workers}"},
    {3, "host", "relay.trouble.detected", NULL, NULL, "autonomy.relay.trouble", WARNING,
     "Relays need attention (autonomy relay status): {troubles}"},
    {3, "host", "fleet.restart.failed", NULL, NULL, "autonomy.host.restart_failed", WARNING,
     "The restart of {resource} has stopped: {reason}"},
    {2, "delivery", "alert.target.off", NULL, NULL, "autonomy.alerts.target_off", WARNING,
     "Alert target {resource} is switched off: {reason}"},
    {2, "delivery", ALERT_UNDELIVERED, NULL, NULL, "autonomy.alerts.undeliverable", WARNING,
     "Alert target {resource} didn't get the alert of record {seq}: {reason}"},
};
#define KIND_COUNT (sizeof kinds / sizeof kinds[0])

const struct alert_kind *alert_kind_at(uint32_t position)
{
    return position < KIND_COUNT ? &kinds[position] : NULL;
}

static const char *value_of(const struct audit_record *record, const char *name)
{
    return strcmp(name, "reason") == 0     ? record->reason
           : strcmp(name, "actor") == 0    ? record->actor
           : strcmp(name, "resource") == 0 ? record->resource
           : strcmp(name, "action") == 0   ? record->action
                                           : audit_field(record, name);
}

static bool field_says(const struct audit_record *record, const char *key, const char *value)
{
    const char *said = key ? value_of(record, key) : NULL;
    return !key || (said && strcmp(said, value) == 0);
}

const struct alert_kind *alert_kind_of(const struct audit_record *record)
{
    if (record->outcome == AUDIT_DENIED || !record->event_name) /* it was only tried */
        return NULL;
    for (size_t i = 0; i < KIND_COUNT; i++)
        if (strcmp(kinds[i].event_name, record->event_name) == 0 &&
            field_says(record, kinds[i].key, kinds[i].value))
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

/** Times as people say them: on the day of the record only the clock. */
static void append_value(struct bytes *text, const struct audit_record *record, const char *value)
{
    char now[TIME_TEXT_BYTES];
    time_format(record->timestamp, now);
    if (strlen(value) != strlen(now) || value[10] != 'T' || value[strlen(now) - 1] != 'Z')
        bytes_append_text(text, value);
    else if (strncmp(value, now, 10) == 0)
        bytes_printf(text, "%.8s", value + 11);
    else
        bytes_printf(text, "%.10s %.8s", value, value + 11);
}

const char *alert_text(const struct alert_kind *kind, const struct audit_record *record, struct arena *arena)
{
    struct bytes text;
    bytes_init(&text, 0);
    for (const char *at = kind->text; *at != '\0';) {
        const size_t plain = strcspn(at, "{");
        bytes_append(&text, at, plain);
        at += plain;
        if (*at == '\0')
            break;
        const size_t length = strcspn(at + 1, "}");
        const char *value = value_of(record, arena_text(arena, at + 1, length));
        append_value(&text, record, value ? value : "unknown");
        at += length + 2;
    }
    const char *out = arena_text(arena, (const char *)text.data, text.length);
    bytes_done(&text);
    return out;
}
