/* `quiet`: nothing that the incident is about has gone wrong for CHECK_QUIET_MS. The trail has what happened, and the state what
 * still goes on. Texts name no durations, so that they stay the same while time passes. */
#include <string.h>

#include "fsm/fleet/host_status.h"
#include "fsm/incident/inquiry.h"
#include "fsm/rollout/monitor/monitor.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/trail/alert.h"
#include "fsm/trail/audit_store.h"
#include "fsm/trail/record_text.h"

struct calm {
    struct scope scope;
    uint64_t trouble_ms, trouble_seq; /* the last that is known */
    const char *trouble;
    uint64_t blind_ms;         /* up to this time there may have been more */
    struct name_list crashing; /* hosts, now */
    struct name_list silent;
    const char *outage; /* an artifact that has one now */
    uint64_t unseen;    /* hosts of attached plans, beyond the bound */
};

static void note_trouble(struct inquiry *self, struct calm *calm, uint64_t at_ms, uint64_t seq,
                         const char *lead, const char *name)
{
    if (at_ms <= calm->trouble_ms)
        return;
    calm->trouble_ms = at_ms;
    calm->trouble_seq = seq;
    calm->trouble = arena_printf(self->kept, "%s %s", lead, name);
}

static void note_blind(struct calm *calm, uint64_t until_ms)
{
    calm->blind_ms = until_ms > calm->blind_ms ? until_ms : calm->blind_ms;
}

/* --- hosts, as they are now --- */

static void add_once(struct name_list *list, const char *name)
{
    const size_t length = strlen(name);
    for (const char *at = list->text; *at != '\0'; at += strcspn(at, ","), at += strspn(at, ", "))
        if (strcspn(at, ",") == length && strncmp(at, name, length) == 0)
            return;
    if (list->shown < NAMES_SHOWN_MAX) /* the others can't be told apart, so they aren't counted */
        names_add(list, name);
}

static void note_host(void *context, const struct plan_node *node, const struct host *host)
{
    struct calm *calm = context;
    (void)node;
    if (host == NULL)
        return;
    if (host->silent_ms != 0) {
        add_once(&calm->silent, host->host_id);
        return;
    }
    const bool attached = scope_has_thing(&calm->scope, THING_HOST, host->host_id);
    for (size_t i = 0; i < host->artifact_count; i++) {
        const struct host_artifact *row = &host->artifacts[i];
        if (host_status(host, row).health == ARTIFACT_CRASHING &&
            (attached || scope_has_artifact(&calm->scope, row->told.name)))
            add_once(&calm->crashing, host->host_id);
    }
}

static void look_at_host(struct inquiry *self, const char *host_id, void *context)
{
    struct host host;
    SCOPED_ARENA(one, INCIDENT_ARENA_BYTES);
    if (host_read(self->reader, host_id, &one, &host))
        note_host(context, NULL, &host);
}

/* --- the trail --- */

/* A worker that keeps ending leaves a record only when that begins, and when it is over. */
static void look_at_workers(struct inquiry *self, struct calm *calm, const struct audit_record *record)
{
    const char *at = audit_field(record, "workers");
    char artifact[NAME_BYTES_MAX + 1], host_id[NAME_BYTES_MAX + 1];
    while (at != NULL && ending_worker_next(&at, artifact, host_id))
        if (scope_has_artifact(&calm->scope, artifact))
            look_at_host(self, host_id, calm);
    if (text_given(at) &&
        (calm->scope.artifact_count > 0 || incident_count_things(self->incident, THING_HOST) > 0))
        note_blind(calm, record->timestamp);
}

static void read_troubles(struct inquiry *self, struct calm *calm, const struct event_type *event)
{
    struct audit_record record = {0};
    uint64_t seq = UINT64_MAX;
    for (uint32_t i = 0; i < CHECK_RECORDS_MAX; i++) {
        seq = audit_last_named(self->reader, event->name, seq);
        if (!inquiry_record(self, seq, &record) || record.timestamp < self->incident->since_ms)
            return;
        if (record.outcome == AUDIT_DENIED || !record_meets(&record, event->trouble.conditions))
            continue;
        look_at_workers(self, calm, &record);
        if (scope_has_record(&calm->scope, &record))
            note_trouble(self, calm, record.timestamp, seq, event->trouble.text, record.resource);
    }
    note_blind(calm, record.timestamp);
}

/* The leader records outages only while an alert target wants them, so one may never get its end. */
static void read_outages(struct inquiry *self, struct calm *calm, const char *artifact)
{
    struct audit_record end = {0};
    const uint64_t began_seq = inquiry_last_seq(self, artifact, EVENT_OUTAGE_BEGAN);
    const bool has_end = inquiry_last(self, artifact, EVENT_OUTAGE_ENDED, &end);
    if (has_end)
        note_trouble(self, calm, end.timestamp, end.seq, "There was an outage of", artifact);
    if (began_seq > (has_end ? end.seq : 0) &&
        alert_event_is_wanted(self->reader, EVENT_OUTAGE_BEGAN, self->arena))
        calm->outage = artifact;
}

/* --- plans and kill switches --- */

/* A monitor that stays degraded leaves no further record. */
static void look_at_monitor(struct inquiry *self, struct calm *calm, const char *plan_id)
{
    struct monitor monitor;
    SCOPED_ARENA(one, INCIDENT_ARENA_BYTES);
    const bool found = monitor_read(self->reader, plan_id, &one, &monitor);
    for (size_t i = 0; found && i < monitor.watch.window_count; i++)
        if (monitor.watch.window[i].decision != MONITOR_HEALTHY)
            note_trouble(self, calm,
                         store_wall_ms(reader_meta(self->reader), monitor.watch.window[i].time_ms), 0,
                         "A health check failed in", plan_id);
}

static void look_at_plan(struct inquiry *self, const char *plan_id, void *context)
{
    static const enum node_state states[] = {NODE_ACTIVATED, NODE_FAILED,        NODE_REVERT_OFFERED,
                                             NODE_REVERTED,  NODE_REVERT_FAILED, NODE_SUPERSEDED};
    struct calm *calm = context;
    const char *ids[CHECK_PLANS_MAX];
    struct plan plan;
    if (!inquiry_plan(self, plan_id, &plan))
        return;
    for (size_t i = 0; i < sizeof states / sizeof states[0]; i++)
        calm->unseen += inquiry_hosts(self, &plan, states[i], note_host, calm);
    look_at_monitor(self, calm, plan_id);
    const uint32_t count = plan_started(self->reader, plan.artifact.name, self->arena, CHECK_PLANS_MAX, ids);
    for (uint32_t i = 0; i < count; i++)
        look_at_monitor(self, calm, ids[i]);
}

static void look_at_switch(struct inquiry *self, const char *name, void *context)
{
    note_trouble(self, context,
                 store_wall_ms(reader_meta(self->reader), monitor_unhealthy_ms(self->reader, name)), 0,
                 "A health check failed for kill switch", name);
}

/* --- all of it --- */

static void add_doubts(struct inquiry *self, const struct calm *calm)
{
    if (self->cut_off)
        inquiry_add(self,
                    (struct finding){ANSWER_UNKNOWN, "This node has no majority, and misses what happens.",
                                     .command = "autonomy ha quorum status"});
    if (calm->silent.count > 0)
        inquiry_add(self, (struct finding){ANSWER_UNKNOWN,
                                           SAY(self, "There is no word from %s.", calm->silent.text),
                                           .command = "autonomy fleet list"});
    else if (calm->unseen > 0 &&
             (inquiry_fleet_has(self, HEALTH_SILENT) || inquiry_fleet_has(self, HEALTH_UNWELL)))
        inquiry_add(
            self,
            (struct finding){ANSWER_UNKNOWN,
                             "Not all hosts have been looked at, and some in the fleet are silent or unwell.",
                             .command = "autonomy fleet status"});
    if (calm->blind_ms + CHECK_QUIET_MS > self->now_ms)
        inquiry_add(
            self, (struct finding){ANSWER_UNKNOWN,
                                   "Records of the last 15 minutes were pruned, or are too many to look at.",
                                   .command = "autonomy audit query --start-time 15m"});
}

void check_quiet(struct inquiry *self)
{
    struct calm calm = {.trouble_ms = self->incident->since_ms,
                        .trouble = "The incident began",
                        .blind_ms = self->anchor.timestamp};
    scope_init(&calm.scope, self->reader, self->incident, self->arena);
    const struct event_type *event;
    for (uint32_t rank = 1; (event = event_type_of_trouble(rank)) != NULL; rank++)
        read_troubles(self, &calm, event);
    for (uint32_t i = 0; i < calm.scope.artifact_count; i++)
        read_outages(self, &calm, calm.scope.artifacts[i]);
    inquiry_each(self, THING_PLAN, look_at_plan, &calm);
    inquiry_each(self, THING_SWITCH, look_at_switch, &calm);
    inquiry_each(self, THING_HOST, look_at_host, &calm);
    add_doubts(self, &calm);
    if (calm.crashing.count > 0)
        inquiry_add(self,
                    (struct finding){ANSWER_OPEN, SAY(self, "Workers keep ending on %s.", calm.crashing.text),
                                     .command = "autonomy fleet status"});
    else if (self->sick != NULL || calm.outage != NULL)
        inquiry_add(self,
                    (struct finding){ANSWER_OPEN,
                                     self->sick != NULL
                                         ? SAY(self, "Workers are down or fail requests on %s.", self->sick)
                                         : SAY(self, "The outage of %s isn't over.", calm.outage),
                                     .command = "autonomy status"});
    else if (calm.trouble_ms + CHECK_QUIET_MS > self->now_ms)
        inquiry_add(self,
                    (struct finding){ANSWER_OPEN, SAY(self, "%s less than 15 minutes ago.", calm.trouble),
                                     .since_ms = calm.trouble_ms, .seq = calm.trouble_seq});
    else
        inquiry_add(self,
                    (struct finding){
                        ANSWER_MET, "Nothing attached has failed for 15 minutes, and the quorum has held.",
                        .since_ms = CHECK_QUIET_MS +
                                    (calm.blind_ms > calm.trouble_ms ? calm.blind_ms : calm.trouble_ms)});
}
