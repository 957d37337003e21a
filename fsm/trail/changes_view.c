/* Each event that is a decision is read by itself, newest first, through the index of event names. So records that
 * decide nothing cost nothing however many there are, and a flood of one event hides no other.
 *
 * A row is one log entry, or a series: the same event by the same person, each within a minute of the next. A
 * rollback therefore never disappears among the publications of the script that ran beside it. */
#include "fsm/trail/changes_view.h"

#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/schema/shape.h"
#include "fsm/trail/record_view.h"

#define ARENA_BYTES (64u * 1024u * 1024u) /* the texts of CHANGES_LIMIT_MAX rows for each decision */
#define BY_ITSELF   "system"
#define NAMED_MAX   3u /* resources in the sentence of a series */

#define DONE "outcome=success"

/* Of the records of one log entry, the one that comes first here gives the row its sentence. */
static const struct decision {
    const char *event_name, *conditions;
    const char *subject; /* what precedes the resource there; NULL: it has none */
    const char *series;  /* follows their number */
} decisions[] = {
    /* clang-format off */
    {EVENT_ROLLOUT_RECOVERED, DONE " strategy=rollback", "rollout", "releases were rolled back"},
    {EVENT_SETTINGS_ROLLED_BACK, NULL, "artifact", "changes of settings were rolled back"},
    {EVENT_FLEET_RESTART_FAILED, NULL, "artifact", "restarts or changes of settings have stopped"},
    {EVENT_ROLLOUT_RECOVERED, DONE " strategy=skip_failed", "rollout", "stages were skipped"},
    {EVENT_ROLLOUT_RECOVERED, DONE " strategy=retry", "rollout", "releases were retried"},
    {EVENT_ROLLOUT_PLAN_CANCELLED, DONE, "rollout", "releases were cancelled"},
    {EVENT_ROLLOUT_STAGE_HALTED, DONE, "rollout", "releases were halted"},
    {EVENT_ROLLOUT_PLAN_PAUSED, DONE, "rollout", "releases were paused"},
    {EVENT_ROLLOUT_PLAN_RESUMED, DONE, "rollout", "releases were resumed"},
    {EVENT_ROLLOUT_PLAN_PUBLISHED, DONE, "rollout", "releases were published"},
    {EVENT_ROLLOUT_GATE_APPROVED, DONE, "rollout", "stages were approved"},
    {EVENT_MONITOR_STOPPED, DONE, "rollout", "health monitors were stopped"},
    {EVENT_MONITOR_ACKNOWLEDGED, DONE, "rollout", "results of health monitors were accepted"},
    {EVENT_KILLSWITCH_ACTIVATED, DONE, "switch", "kill switches were activated"},
    {EVENT_KILLSWITCH_RESET, DONE, "switch", "kill switches were reset"},
    {EVENT_KILLSWITCH_DELETED, DONE, NULL, "kill switches were deleted"},
    {EVENT_FLAGS_SET, DONE, "flag", "flag values were set"},
    {EVENT_FLAGS_UNSET, DONE, "flag", "flags went back to their defaults"},
    {EVENT_FLAGS_DEFINED, DONE " resource_type=flag", "flag", "flags were defined"},
    {EVENT_FLAGS_DEFINED, DONE " resource_type=kill_switch", "switch", "kill switches were defined"},
    {EVENT_FLAGS_DELETED, DONE, NULL, "flags were deleted"},
    {EVENT_INCIDENT_OPENED, DONE, "incident", "incidents were opened"},
    {EVENT_INCIDENT_CLOSED, DONE, "incident", "incidents were closed"},
    {EVENT_FLEET_RESTART_STARTED, DONE, "artifact", "restarts were begun"},
    {EVENT_FLEET_RESTART_STOPPED, DONE, "artifact", "restarts or changes of settings were stopped"},
    {EVENT_FLEET_RESTART_RESUMED, DONE, "artifact", "restarts or changes of settings were resumed"},
    {EVENT_SETTINGS_CHANGED, DONE, "artifact", "changes of settings were begun"},
    {EVENT_FLEET_ADOPTED, DONE, NULL, "fleets were adopted"},
    {EVENT_HOST_REMOVED, DONE, NULL, "hosts were removed"},
    {EVENT_HOST_DRAINED, DONE, NULL, "hosts were drained"},
    {EVENT_HOST_UNDRAINED, DONE, NULL, "hosts were undrained"},
    {EVENT_HOST_SERVICE_STOPPED, DONE, NULL, "workers were stopped"},
    {EVENT_HOST_SERVICE_STARTED, DONE, NULL, "workers were started again"},
    {EVENT_HOST_RUN_ORDERED, DONE, NULL, "commands were run on hosts"},
    {EVENT_HOST_PINNED, DONE, NULL, "hosts were pinned"},
    {EVENT_HOST_UNPINNED, DONE, NULL, "hosts were unpinned"},
    {EVENT_RELAY_DEADLETTER_ORDERED, "outcome=pending", NULL, "orders about dead letters were given"},
    {EVENT_HA_FAILOVER_TRIGGERED, "outcome=pending", NULL, "failovers were requested"},
    {EVENT_HA_DRILL_STARTED, DONE, NULL, "drills were started"},
    {EVENT_HA_MEMBER_CHANGE, "outcome=pending", NULL, "changes of nodes were requested"},
    {EVENT_HA_SPLIT_BRAIN_RECOVERED, DONE, NULL, "recoveries were carried out"},
    {EVENT_HA_BACKUP_RESTORED, DONE, NULL, "backups were restored"},
    {EVENT_SYSTEM_LEVEL_RAISED, DONE, NULL, "levels were raised"},
    {EVENT_SYSTEM_MIGRATION_STARTED, DONE, NULL, "migrations were begun"},
    /* clang-format on */
};
#define DECISION_COUNT (sizeof decisions / sizeof decisions[0])

struct change {
    const struct decision *decision;
    uint64_t seq, index, timestamp; /* of its newest record, as the texts are */
    const char *actor, *text, *reason;
    const char *resources[NAMED_MAX]; /* different ones */
    uint32_t resource_count;
    bool has_more_resources, reasons_differ;
    bool is_cut;    /* the search ended in it */
    uint64_t count; /* records of its decision */
    uint64_t oldest_index, oldest_ms;
    const char *also; /* what else its log entry did; NULL: nothing */
    uint64_t also_count;
};

struct search {
    struct view *view;
    struct arena arena;
    const struct decision *decision;           /* that is being read */
    uint32_t read;                             /* records of it */
    struct change rows[CHANGES_LIMIT_MAX + 1]; /* newest first */
    uint32_t count, limit;
    bool is_full;         /* there are older rows */
    uint64_t searched_ms; /* before it, something may have been missed */
};

static const char *keep_text(struct search *self, const char *text)
{
    return text ? arena_text(&self->arena, text, strlen(text)) : NULL;
}

/* --- gathering --- */

static void note_resource(struct search *self, struct change *row, const struct audit_record *record)
{
    const char *resource = record->resource ? record->resource : "";
    const bool of_plan = text_same(row->decision->subject, "rollout");
    const struct span name = span_of(resource, strcspn(resource, of_plan ? "/" : ""));
    for (uint32_t i = 0; i < row->resource_count; i++)
        if (span_equal(span_text(row->resources[i]), name))
            return;
    if (row->resource_count == NAMED_MAX)
        row->has_more_resources = true;
    else
        row->resources[row->resource_count++] = arena_text(&self->arena, name.data, name.bytes);
}

static void join_series(struct search *self, struct change *row, const struct audit_record *record)
{
    row->count++;
    row->oldest_index = record->index;
    row->oldest_ms = record->timestamp;
    row->reasons_differ = row->reasons_differ || !text_same(row->reason, record->reason);
    note_resource(self, row, record);
}

/** Whether a person's series may go on as far back as this record. Each decision of a monitor stands alone. */
static bool is_open(const struct search *self, const struct change *row, const struct audit_record *record)
{
    return row->decision == self->decision && !text_same(row->actor, BY_ITSELF) &&
           record->timestamp + CHANGES_SERIES_MS >= row->oldest_ms;
}

static void join_entry(struct search *self, struct change *row, const struct audit_record *record)
{
    struct audit_record short_one = *record;
    short_one.reason = NULL; /* the row has one */
    if (row->also_count++ == 0)
        row->also = view_record_text(self->view, &short_one, &self->arena);
}

/** @return false: it is older than all rows, and there are enough */
static bool add_row(struct search *self, const struct audit_record *record)
{
    uint32_t at = 0;
    while (at < self->count && self->rows[at].seq > record->seq)
        at++;
    self->is_full = self->is_full || self->count == self->limit;
    if (at == self->limit)
        return false;
    memmove(&self->rows[at + 1], &self->rows[at], (self->count - at) * sizeof self->rows[0]);
    self->count += self->count < self->limit;
    self->rows[at] = (struct change){.decision = self->decision,
                                     .seq = record->seq,
                                     .index = record->index,
                                     .timestamp = record->timestamp,
                                     .actor = keep_text(self, record->actor),
                                     .text = view_record_text(self->view, record, &self->arena),
                                     .reason = keep_text(self, record->reason)};
    join_series(self, &self->rows[at], record);
    return true;
}

/** @return false: it belongs to no row, and is too old for one of its own */
static bool place_record(struct search *self, const struct audit_record *record)
{
    for (struct change *row = self->rows; row < self->rows + self->count; row++) {
        if ((row->decision == self->decision && row->oldest_index == record->index) ||
            (is_open(self, row, record) && text_same(row->actor, record->actor))) {
            join_series(self, row, record);
            return true;
        }
        if (row->index == record->index) {
            join_entry(self, row, record);
            return true;
        }
    }
    return add_row(self, record);
}

static bool take_record(void *context, const struct audit_record *record)
{
    struct search *self = context;
    const bool is_spent = self->read++ == CHANGES_READ_MAX;
    const bool is_placed =
        !is_spent && record_meets(record, self->decision->conditions) && place_record(self, record);
    bool may_matter = is_placed || !self->is_full || record->index >= self->rows[self->count - 1].index;
    if (is_spent && may_matter && record->timestamp > self->searched_ms)
        self->searched_ms = record->timestamp;
    for (struct change *row = self->rows; row < self->rows + self->count; row++) {
        if (!is_open(self, row, record))
            continue;
        may_matter = true;
        row->is_cut = is_spent;
    }
    return may_matter && !is_spent;
}

/* --- showing --- */

static const char *series_text(struct view *view, const struct change *row, struct arena *arena)
{
    const char *names = "";
    for (uint32_t i = 0; i < row->resource_count; i++) {
        const char *flags = text_same(row->decision->subject, "rollout")
                                ? view_name_staged_flags(view, row->resources[i], arena)
                                : NULL;
        names = arena_printf(arena, "%s%s%s", names, i > 0 ? ", " : "",
                             flags != NULL ? flags : row->resources[i]);
    }
    const bool with_reason = row->reason && !row->reasons_differ;
    return arena_printf(arena, "%s%" PRIu64 " %s (%s%s)%s%s", row->is_cut ? "At least " : "", row->count,
                        row->decision->series, names, row->has_more_resources ? " and others" : "",
                        with_reason ? ": " : "", with_reason ? row->reason : "");
}

static const char *change_text(struct view *view, const struct change *row, struct arena *arena)
{
    const char *text = row->count == 1 ? row->text
                       : row->resource_count > 1
                           ? series_text(view, row, arena)
                           : arena_printf(arena, "%s (the last of %s%" PRIu64 " such changes)", row->text,
                                          row->is_cut ? "at least " : "", row->count);
    if (row->also == NULL)
        return text;
    return arena_printf(arena, "%s%s %s%s", text, text[strlen(text) - 1] == '.' ? "" : ".", row->also,
                        row->also_count > 1 ? ", and more" : "");
}

static json_t *time_json(uint64_t time_ms)
{
    char text[TIME_TEXT_BYTES];
    time_format(time_ms, text);
    return time_ms != 0 ? json_string(text) : json_null();
}

static json_t *change_json(struct view *view, const struct change *row, struct arena *arena)
{
    const char *subject = row->decision->subject && row->resource_count == 1
                              ? arena_printf(arena, "%s/%s", row->decision->subject, row->resources[0])
                              : NULL;
    return json_pack("{s:I, s:o, s:s?, s:s, s:I, s:s?, s:b}", "seq", (json_int_t)row->seq, "timestamp",
                     time_json(row->timestamp), "actor", row->actor, "text", change_text(view, row, arena),
                     "records", (json_int_t)row->count + (json_int_t)row->also_count, "subject", subject,
                     "automatic", text_same(row->actor, BY_ITSELF));
}

enum error_code view_changes(struct view *self, uint32_t limit, struct json_t **out, struct error *error)
{
    struct audit_anchor anchor;
    struct search search = {.view = self, .limit = limit};
    enum error_code code = ERROR_OK;
    CHECK(limit >= 1 && limit <= CHANGES_LIMIT_MAX, "a limit of %u", limit);
    (void)view_audit_anchor(self, &anchor);
    search.searched_ms = anchor.timestamp;
    arena_init(&search.arena, ARENA_BYTES);
    for (size_t i = 0; i < DECISION_COUNT && code == ERROR_OK; i++) {
        search.decision = &decisions[i];
        search.read = 0;
        code = view_audit(self, &(struct audit_filter){.event_type = decisions[i].event_name}, false, 0,
                          take_record, &search, error);
    }
    if (search.is_full && search.rows[limit - 1].timestamp > search.searched_ms)
        search.searched_ms = search.rows[limit - 1].timestamp;
    if (code == ERROR_OK) {
        json_t *items = json_array();
        for (uint32_t i = 0; i < search.count; i++)
            json_array_append_new(items, change_json(self, &search.rows[i], &search.arena));
        *out = json_pack("{s:o, s:o}", "items", items, "searched_to", time_json(search.searched_ms));
    }
    arena_done(&search.arena);
    return code;
}

static const struct field change_fields[] = {
    SHAPE_COUNT("seq", .help = "of its newest record"),
    SHAPE_TIME("timestamp"),
    SHAPE_TEXT("actor", OR_NULL),
    SHAPE_TEXT("text"),
    SHAPE_COUNT("records", .help = "decisions in this row"),
    SHAPE_TEXT("subject", .help = "rollout/PLAN_ID, switch/NAME, flag/KEY, artifact/NAME or incident/N",
               OR_NULL),
    SHAPE_YES_NO("automatic", .help = "the cluster decided it, not a person"),
};
static const struct schema change_shape = SHAPE("recent change", change_fields);
static const struct field changes_fields[] = {
    SHAPE_LIST("items", change_shape),
    SHAPE_TIME("searched_to", .help = "every later change is listed; null: every change ever is", OR_NULL),
};
const struct schema changes_shape = SHAPE("recent changes", changes_fields);
