/* One table of all events: a new event needs a row here, or no filter takes its name. Rows are never removed, since
 * old trails keep their records. Receivers may match the sentences of alerts (alert_kind.c), so those stay as they are.
 *
 * In a sentence:
 *   {name}        a field, or one of value_of(); "unknown" if the record lacks it
 *   {name#noun}   a count with its noun: "1 host", "2 hosts"
 *   [ ... ]       left out if the record lacks a value in it */
#include "fsm/trail/record_text.h"

#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/schema/spelling.h"

#define WHY     "[: {reason}]"
#define PLAN    "Plan {plan}"
#define STAGE   "Stage {stage} of plan {plan}"
#define DENIED  "outcome=denied"
#define FAILED  "outcome=failure"
#define PENDING "outcome=pending"

#define REFUSED_TEXT "An attempt to {action}[ {resource}] was refused[: {refused_detail}]"
#define PLAIN_TEXT   "{event_name}[ of {resource}] ({outcome})" WHY

/* The first row that fits counts; a refusal fits only rows that ask for one. */
static const struct sentence {
    const char *event_name, *conditions, *text;
} sentences[] = {
    /* clang-format off */
    {"rollout.plan.created", NULL, PLAN " was created[ for {artifact} {version}]" WHY},
    {"rollout.plan.published", NULL, PLAN " was published" WHY},
    {"rollout.plan.paused", NULL, PLAN " was paused" WHY},
    {"rollout.plan.resumed", NULL, PLAN " was resumed" WHY},
    {"rollout.plan.cancelled", NULL, PLAN " was cancelled" WHY},
    {"rollout.plan.completed", NULL, PLAN " is complete"},
    {"rollout.plan.deleted", NULL, PLAN " was deleted" WHY},
    {"rollout.stage.opened", NULL, STAGE " has begun"},
    {"rollout.stage.counted", NULL, STAGE " takes {hosts} of {of#host}"},
    {"rollout.stage.promoted", "forced=true", STAGE " was skipped"},
    {"rollout.stage.promoted", NULL, STAGE " has passed its gates"},
    {"rollout.stage.halted", NULL, PLAN " was halted[ in stage {stage}]" WHY},
    {"rollout.gate.approved", NULL, STAGE " was approved" WHY},
    {"rollout.recovered", "strategy=rollback", PLAN " was rolled back[ to {previous_version}][ ({destinations})]" WHY},
    {"rollout.recovered", "strategy=retry", PLAN " was retried" WHY},
    {"rollout.recovered", NULL, PLAN " skips[ stage {stage_id}]" WHY},
    {"rollout.stuck.detected", NULL, PLAN " has not moved since {stuck_since} UTC[: {stuck_reason}]"},
    {"rollout.node.activated", NULL, PLAN ": {nodes#host} started[ version {version}]"},
    {"rollout.node.failed", NULL, PLAN ": {nodes#host} failed[ with version {version}]"},
    {"rollout.node.reverted", "failed=0", PLAN ": {nodes#host} went back"},
    {"rollout.node.reverted", NULL, PLAN ": {nodes#host} went back[, and {failed} could not][: {failed_ids}]"},
    {"rollout.node.silent", NULL, PLAN ": {nodes#host} did not answer the rollback[: {node_ids}]"},
    {"rollback.executed", FAILED, "The rollback of {resource} has failed[: {detail}]"},
    {"rollback.executed", NULL, "A rollback action was carried out on {resource}[ ({strategy})]" WHY},

    {"monitor.started", NULL, "A health monitor watches stage {stage} of plan {plan}"},
    {"monitor.decision", "decision=rollback", "Plan {plan_id} is rolled back by its health monitor" WHY},
    {"monitor.decision", "decision=escalate",
     "Plan {plan_id} is paused by its health monitor, and somebody has to look" WHY},
    {"monitor.decision", "decision=healthy", "The health monitor finds plan {plan} healthy" WHY},
    {"monitor.decision", NULL, "The health monitor finds plan {plan} degraded" WHY},
    {"monitor.passed", NULL, STAGE " has passed its health monitor"},
    {"monitor.expired", NULL,
     "The health monitor of plan {plan_id} has ended without a clean result, and somebody has to decide" WHY},
    {"monitor.stopped", NULL, "The health monitor of plan {plan} was stopped" WHY},
    {"monitor.acknowledged", NULL, "The health monitor's result for plan {plan} was accepted" WHY},

    {"host.enrolled", NULL, "Host {resource} has joined the fleet"},
    {"host.removed", NULL, "Host {resource} was removed" WHY},
    {"host.silent", NULL, "{hosts#host} fell silent[: {host_ids}]"},
    {"host.file.changed", NULL, "Files of {artifact} were changed on host {resource}: {detail}"},
    {"host.version.changed", NULL,
     "[Host {resource} has changed {artifact} from {from} to {to}][{changes#more version} changed on {host_ids}]"
     " without a plan"},
    {"host.worker.ending", NULL, "Workers keep ending: {workers}"},
    {"host.worker.steady", NULL, "Workers no longer keep ending: {workers}"},
    {"fleet.adopted", NULL, "The hosts of cluster {resource} were adopted" WHY},
    {"fleet.restart.started", NULL, "A restart of {resource} has begun" WHY},
    {"fleet.restart.stopped", NULL, "The restart of {resource} was stopped" WHY},
    {"fleet.restart.resumed", NULL, "The restart of {resource} was resumed" WHY},
    {"fleet.restart.failed", NULL, "The restart of {resource} has stopped" WHY},
    {"fleet.restart.completed", NULL, "{resource} was restarted on {restarted#host}"},
    {"relay.deadletter.ordered", NULL, "A relay was told to {action} dead letter {resource}" WHY},
    {"relay.trouble.detected", NULL, "Relays need attention (autonomy relay status): {troubles}"},

    {"flags.defined", "resource_type=kill_switch", "Kill switch {resource} was defined" WHY},
    {"flags.defined", NULL, "Flag {resource} was defined" WHY},
    {"flags.set", NULL, "Flag {resource} was set[ from {previous}] to {value}" WHY},
    {"flags.unset", NULL, "Flag {resource} is back at its default[ {default}]" WHY},
    {"flags.deleted", NULL, "Flag {resource} was deleted" WHY},
    {"killswitch.activated", NULL, "Kill switch {resource} was activated by {actor}" WHY},
    {"killswitch.local", NULL, "Kill switch {resource} was activated at one node, without effect on the cluster" WHY},
    {"killswitch.reset_asked", NULL, "A reset of kill switch {resource} waits for approval" WHY},
    {"killswitch.reset", NULL, "Kill switch {resource} was reset by {actor}" WHY},
    {"killswitch.deleted", NULL, "Kill switch {resource} was deleted" WHY},

    {"incident.opened", NULL, "Incident {resource} was opened by {actor}[: {title}]"},
    {"incident.noted", NULL, "Note on incident {resource}[: {text}]"},
    {"incident.attached", NULL, "Incident {resource} has new attachments[: {attached}]"},
    {"incident.closed", NULL, "Incident {resource} was closed by {actor}[: {title}]"},

    {"ha.leader.elected", NULL, "Node {resource} was elected leader"},
    {"ha.leader.resigned", NULL, "Node {resource} has handed leadership over[ to {successor}]" WHY},
    {"ha.failover.triggered", PENDING, "A failover[ to {target_node}] was requested" WHY},
    {"ha.failover.triggered", FAILED, "The failover has failed[: {detail}]"},
    {"ha.failover.triggered", NULL, "The failover is complete[, and {holder} leads]" WHY},
    {"ha.member.added", NULL, "Node {resource} has announced itself[ at {url}][, with version {version}]"},
    {"ha.member.promoted", NULL, "Node {resource} was promoted to {role}" WHY},
    {"ha.member.demoted", NULL, "Node {resource} was demoted to {role}" WHY},
    {"ha.member.removed", NULL, "Node {resource} was removed" WHY},
    {"ha.member.change", PENDING, "A request to {action} node {resource} was accepted" WHY},
    {"ha.member.change", FAILED, "The request to {action} node {resource} has failed[: {detail}]"},
    {"ha.member.change", NULL, "The request to {action} node {resource} was carried out" WHY},
    {"ha.quorum.lost", NULL, "{reported_by} reaches no majority of the nodes, and takes no changes" WHY},
    {"ha.quorum.restored", NULL, "The cluster had no majority from {lost_at} to {restored_at} UTC"},
    {"ha.split_brain.detected", NULL, "The cluster's nodes contradict each other[: {evidence_01}]"},
    {"ha.split_brain.cleared", NULL, "The cluster's nodes agree again"},
    {"ha.split_brain.recovered", "action=force-quorum", "The cluster goes on with one node" WHY},
    {"ha.split_brain.recovered", PENDING, "Recovery from a split brain ({action}) was requested" WHY},
    {"ha.split_brain.recovered", FAILED, "Recovery from a split brain ({action}) has failed[: {detail}]"},
    {"ha.split_brain.recovered", NULL, "Recovery from a split brain ({action}) is complete" WHY},
    {"ha.backup.created", "action=find", "Backup {resource} was found[ on {node}]"},
    {"ha.backup.created", NULL, "Backup {resource} was made[ on {node}]"},
    {"ha.backup.checked", NULL, "Backup {resource} is {status}" WHY},
    {"ha.backup.removed", NULL, "Backup {resource} was removed" WHY},
    {"ha.backup.restored", NULL, "The cluster was restored from backup {resource}" WHY},

    {"auth.access.denied", DENIED, "{actor} was refused {action}[, which needs {resource}]"},
    {"auth.role.assigned", NULL, "{resource} was given the role {role}[ for {only}]" WHY},
    {"auth.role.unassigned", NULL, "{resource} has lost the role {role}[ for {only}]" WHY},
    {"auth.break_glass.begun", NULL, "{actor} has taken the role of an operator until {until} UTC" WHY},
    {"auth.break_glass.acknowledged", NULL, "The break-glass of {resource} was reviewed" WHY},
    {"auth.credential.added", NULL, "A {kind} was issued to {resource}" WHY},
    {"auth.credential.renewed", NULL, "{resource} has renewed its token"},
    {"auth.credential.replaced", NULL, "{resource} uses its new token"},
    {"auth.credential.revoked", NULL, "{resource} has lost {count#credential}" WHY},
    {"auth.credential.ending", NULL, "Tokens end soon; issue new ones, and revoke those that aren't used: {tokens}"},
    {"auth.session.begun", NULL, "{resource} has logged in[ through {issuer}]"},
    {"auth.issuer.set", NULL, "Issuer {resource} was defined" WHY},
    {"auth.issuer.removed", NULL, "Issuer {resource} was removed" WHY},
    {"auth.invitation.used", NULL, "Node {resource} has used an invitation[ from {invited_by}]"},
    {"auth.invitations.ended", NULL, "All invitations were ended" WHY},
    {"auth.authority.renewed", NULL, "The cluster's authority was renewed" WHY},

    {"alert.target.defined", NULL, "Alert target {resource} was defined" WHY},
    {"alert.target.removed", NULL, "Alert target {resource} was removed" WHY},
    {"alert.target.off", NULL, "Alert target {resource} is switched off" WHY},
    {"alert.undeliverable", NULL, "Alert target {resource} didn't get the alert of record {seq}" WHY},
    {"alert.rule.defined", NULL, "Alert rule {resource} was defined" WHY},
    {"alert.rule.removed", NULL, "Alert rule {resource} was removed" WHY},

    {"system.label.set", NULL, "The cluster's label was set to [{name}, ]{colour}[, {url}]" WHY},
    {"system.level.raised", NULL, "The cluster's level was raised[ from {previous_level}] to {level}" WHY},
    {"system.migration.rehearsed", NULL, "The migration to schema {to_schema} was rehearsed" WHY},
    {"system.migration.started", NULL, "The migration to schema {to_schema} has begun" WHY},
    {"system.schema.migrated", NULL, "The migration to schema {schema} is complete"},
    {"system.entry.skipped", DENIED, "Log entry {resource}[ ({command})] was skipped"},
    {"system.entry.skipped", NULL, "Node {node} was told to skip log entry {resource}" WHY},
    {AUDIT_CLOCK_EVENT, NULL, "The clock was set from {before} to {after} UTC"},
    {AUDIT_PRUNED_EVENT, NULL, "The audit trail was pruned by {count#record}" WHY},
    /* clang-format on */
};
#define SENTENCE_COUNT (sizeof sentences / sizeof sentences[0])

/* --- values --- */

static bool span_is(struct span span, const char *text)
{
    return text != NULL && span_equal(span, span_text(text));
}

/** @return empty: the record lacks it, or it is "" */
static struct span value_of(const struct audit_record *record, struct span name)
{
    const char *resource = record->resource ? record->resource : "", *slash = strchr(resource, '/');
    const struct field_pair own[] = {
        {"action", record->action},
        {"actor", record->actor},
        {"event_name", record->event_name},
        {"outcome", audit_outcome_name(record->outcome)},
        {"reason", record->reason},
        {"resource", resource},
        {"resource_type", record->resource_type},
        {"stage", slash ? slash + 1 : NULL},
    };
    if (span_is(name, "plan"))
        return span_of(resource, strcspn(resource, "/"));
    for (size_t i = 0; i < sizeof own / sizeof own[0]; i++)
        if (span_is(name, own[i].key))
            return span_text(own[i].value ? own[i].value : "");
    for (size_t i = 0; i < record->field_count; i++)
        if (span_is(name, record->fields[i].key) && record->fields[i].value)
            return span_text(record->fields[i].value[0] || !span_is(name, "value") ? record->fields[i].value
                                                                                   : "\"\""); /* of a flag */
    return span_text("");
}

bool record_meets(const struct audit_record *record, const char *conditions)
{
    for (const char *at = conditions; at != NULL && *at != '\0'; at += strspn(at, " ")) {
        const struct span name = span_of(at, strcspn(at, "="));
        const struct span wanted = span_of(at + name.bytes + 1, strcspn(at + name.bytes + 1, " "));
        if (!span_equal(value_of(record, name), wanted))
            return false;
        at += name.bytes + 1 + wanted.bytes;
    }
    return true;
}

/* --- sentences --- */

/** Times as people say them: on the day of the record only the clock. */
static void append_value(struct bytes *text, const struct audit_record *record, struct span span)
{
    char now[TIME_TEXT_BYTES];
    const char *value = span.data;
    time_format(record->timestamp, now);
    if (span.bytes != strlen(now) || value[10] != 'T' || value[19] != '.' || value[span.bytes - 1] != 'Z' ||
        strspn(value, "0123456789-:.TZ") != span.bytes)
        bytes_append(text, value, span.bytes);
    else if (strncmp(value, now, 10) == 0)
        bytes_printf(text, "%.8s", value + 11);
    else
        bytes_printf(text, "%.10s %.8s", value, value + 11);
}

/** @param place  what is between the braces @return false: the record lacks the value */
static bool fill_place(struct bytes *text, const struct audit_record *record, struct span place)
{
    const size_t name_bytes = strcspn(place.data, "#}");
    const struct span value = value_of(record, span_of(place.data, name_bytes));
    append_value(text, record, value.bytes > 0 ? value : span_text("unknown"));
    if (name_bytes < place.bytes)
        bytes_printf(text, " %.*s%s", (int)(place.bytes - name_bytes - 1),
                     (const char *)place.data + name_bytes + 1, span_is(value, "1") ? "" : "s");
    return value.bytes > 0;
}

static const char *pattern_of(const struct audit_record *record)
{
    const bool refused = record->outcome == AUDIT_DENIED;
    for (const struct sentence *row = sentences; row < sentences + SENTENCE_COUNT; row++)
        if (strcmp(row->event_name, record->event_name) == 0 && record_meets(record, row->conditions) &&
            (!refused || span_is(span_text(DENIED), row->conditions)))
            return row->text;
    return refused ? REFUSED_TEXT : PLAIN_TEXT;
}

const char *record_text(const struct audit_record *record, struct arena *arena)
{
    struct bytes text;
    size_t before_part = 0;
    bool part_is_whole = true;
    bytes_init(&text, 0);
    for (const char *at = pattern_of(record); *at != '\0'; at++) {
        if (*at == '[') {
            before_part = text.length;
            part_is_whole = true;
        } else if (*at == ']') {
            text.length = part_is_whole ? text.length : before_part;
        } else if (*at == '{') {
            const struct span place = span_of(at + 1, strcspn(at + 1, "}"));
            part_is_whole = fill_place(&text, record, place) && part_is_whole;
            at += place.bytes + 1;
        } else {
            bytes_append(&text, at, 1);
        }
    }
    const char *out = arena_text(arena, (const char *)text.data, text.length);
    bytes_done(&text);
    return out;
}

/* --- names --- */

const char *record_names_next(const char *names)
{
    const char *comma = strchr(names, ',');
    return comma ? comma + 1 : NULL;
}

bool record_names_have(const char *names, const char *event_name)
{
    for (const char *at = names; at != NULL; at = record_names_next(at))
        if (span_is(span_of(at, strcspn(at, ",")), event_name))
            return true;
    return false;
}

bool record_name_known(const char *event_name)
{
    for (size_t i = 0; i < SENTENCE_COUNT; i++)
        if (strcmp(sentences[i].event_name, event_name) == 0)
            return true;
    return false;
}

/** A name that has the typed one in it is nearer than any other: "halted" means "rollout.stage.halted". */
static const char *nearest_name(const char *typed)
{
    const char *nearest = sentences[0].event_name;
    uint32_t least = UINT32_MAX;
    for (size_t i = 0; i < SENTENCE_COUNT; i++) {
        const char *name = sentences[i].event_name;
        const uint32_t distance = strstr(name, typed) ? 0 : spelling_distance(typed, name);
        if (distance < least) {
            least = distance;
            nearest = name;
        }
    }
    return nearest;
}

enum error_code record_names_check(const char *names, struct error *error)
{
    uint32_t count = 0;
    for (const char *at = names; at != NULL; at = record_names_next(at)) {
        char name[SPELLING_BYTES_MAX];
        snprintf(name, sizeof name, "%.*s", (int)strcspn(at, ","), at);
        name[utf8_fit(name, sizeof name)] = '\0';
        if (++count > RECORD_NAMES_MAX)
            return error_set(error, ERROR_INVALID, "event_type: at most %u names", RECORD_NAMES_MAX);
        if (!record_name_known(name))
            return error_set(error, ERROR_INVALID,
                             "event_type: there is no event \"%s\"; the nearest is \"%s\"", name,
                             nearest_name(name));
    }
    return ERROR_OK;
}
