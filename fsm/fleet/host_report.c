/* What hosts say of themselves, and what follows from it for the plans that have offered something to them. */
#include <inttypes.h>
#include <string.h>

#include "base/host_facts.h"
#include "fsm/commands.h"
#include "fsm/fleet/adoption.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/held_question.h"
#include "fsm/fleet/host_internal.h"
#include "fsm/fleet/host_labels.h"
#include "fsm/fleet/host_leave.h"
#include "fsm/fleet/lease.h"
#include "fsm/fleet/machine.h"
#include "fsm/fleet/maintenance.h"
#include "fsm/fleet/older/older.h"
#include "fsm/fleet/one_off.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/rollout/storage/storage.h"

bool host_labels_same(const struct host *host, const struct host_report *report)
{
    if (host->label_count != report->label_count)
        return false;
    for (size_t i = 0; i < host->label_count; i++) /* both are sorted by key */
        if (strcmp(host->labels[i].key, report->labels[i].key) != 0 ||
            strcmp(host->labels[i].value, report->labels[i].value) != 0)
            return false;
    return true;
}

bool host_told_same(const struct host_told *a, const struct host_told *b)
{
    return a->failed == b->failed && a->by_hand == b->by_hand && a->changed_ms == b->changed_ms &&
           text_same(a->version, b->version) && text_same(a->offer_id, b->offer_id) &&
           text_same(a->detail, b->detail) && text_same(a->on, b->on) && a->restarts == b->restarts &&
           a->restarts_since_ms == b->restarts_since_ms;
}

/* An artifact about which the host says something new. */
struct news {
    const char *free; /* the artifact, if any plan may have it now; else NULL */
    bool by_hand;     /* somebody has changed it on the host, */
    const char *had;  /* where it had this version until then; NULL: none */
};

static struct news take_told(struct apply *apply, struct host_artifact *row, const struct host_told *told)
{
    const struct host_told nothing = {.name = row->told.name};
    const struct host_told *now = told == NULL ? &nothing : told;
    const enum host_end after = host_end_of(row, now);
    if (host_told_same(&row->told, now))
        return (struct news){0};
    struct news news = {.free = now->name, .had = host_version_on(row)};
    const uint64_t lease = row->told.lease; /* take_evidence() updates it */
    row->told = *now;
    row->told.lease = lease;
    row->since_ms = apply->time_ms;
    if (told == NULL || told->by_hand || text_given(told->on))
        row->on = now->on;
    else if (after == HOST_GAVE_UP && text_same(row->version, row->on))
        row->on = "unknown"; /* it goes back from there, and will say to what */
    row->on = host_version_on(row);
    if (row->on == NULL && told != NULL && !told->failed && !told->by_hand && !host_row_is_uninstalled(row))
        row->on = "unknown"; /* it has something, which isn't well */
    news.by_hand = now->by_hand && (row->by_hand_ms == 0 || !text_same(news.had, row->on));
    if (!now->by_hand)
        row->by_hand_ms = 0;
    else if (news.by_hand)
        row->by_hand_ms = host_moment(apply);
    return news;
}

static void take_waits(struct host_artifact *row, const struct host_told *told)
{
    row->told.worker = (struct host_worker){0};
    row->told.waiting_id = told == NULL ? NULL : told->waiting_id;
    row->told.waits = told == NULL ? NULL : told->waits;
    row->told.drain_failure = told == NULL ? NULL : told->drain_failure;
    row->told.start_after = told == NULL ? NULL : told->start_after;
    row->told.start_after_count = told == NULL ? 0 : told->start_after_count;
    row->told.revision = told == NULL ? NULL : told->revision;
    row->told.revision_fault = told == NULL ? NULL : told->revision_fault;
    row->told.is_behind = told != NULL && told->is_behind;
    row->told.lacks_room = told != NULL && told->lacks_room;
    row->told.late_folder = told == NULL ? NULL : told->late_folder;
    row->told.is_beside = told != NULL && told->is_beside;
    row->told.spare = told == NULL ? NULL : told->spare;
    row->told.spare_until_ms = told == NULL ? 0 : told->spare_until_ms;
    row->told.stopped_first = told == NULL ? NULL : told->stopped_first;
    row->told.restart = (struct host_restart_end){0};
    row->told.run = (struct one_off_outcome){0};
    row->told.stop = DRAIN_UNORDERED;
}

/* A version that has failed doesn't place the host until it is healthy.
 * @return whether plans must look again */
static bool take_facts(const struct apply *apply, struct host_artifact *row, const struct host_told *before,
                       const struct host_told *told)
{
    struct host_facts *facts = &row->told.facts;
    if (!host_has_facts(before) && (told == NULL || !host_has_facts(told)))
        return false;
    *facts = told != NULL ? told->facts : (struct host_facts){0};
    const bool has_returned =
        host_end_of(row, &row->told) == HOST_GAVE_UP && !text_same(facts->installed, row->version);
    if (facts->installed != NULL && facts->activity == ACTIVITY_IDLE && (!row->told.failed || has_returned))
        row->on = facts->installed;
    if (host_facts_same(&before->facts, facts))
        return false;
    row->since_ms = apply->time_ms;
    return true;
}

static bool take_comparison(struct host_artifact *row, const struct host_told *before,
                            const struct host_told *told)
{
    row->told.comparison = told != NULL ? told->comparison : (struct answer_comparison){0};
    return row->told.comparison.verdict != before->comparison.verdict;
}

/* Those that it had before, and behind them what is new. */
static void add_rows(struct apply *apply, struct host *host, const struct host_report *report)
{
    struct host_artifact *rows =
        arena_new(apply->arena, (host->artifact_count + report->artifact_count) * sizeof *rows);
    if (host->artifact_count > 0)
        memcpy(rows, host->artifacts, host->artifact_count * sizeof *rows);
    host->artifacts = rows;
    for (size_t i = 0; i < report->artifact_count; i++)
        if (host_artifact(host, report->artifacts[i].name) == NULL &&
            !host_name_is_staged(report->artifacts[i].name)) /* only plans add those */
            rows[host->artifact_count++] = (struct host_artifact){.told.name = report->artifacts[i].name};
}

/* What it neither has nor should have, and says nothing of any more; and what there is no room for. */
static void drop_empty_rows(struct host *host, const struct host_report *report)
{
    size_t kept = 0;
    for (size_t i = 0; i < host->artifact_count; i++) {
        const struct host_artifact *row = &host->artifacts[i];
        if (!host_row_is_empty(row) || row->evidence.asked_ms != 0 || row->adopted.version != NULL ||
            host_told_of(report, row->told.name) != NULL)
            host->artifacts[kept++] = *row;
    }
    host->artifact_count = kept < HOST_ROWS_MAX ? kept : HOST_ROWS_MAX; /* the last ones are no plan's */
}

static void record_enrolled(struct apply *apply, const struct host *host)
{
    const struct audit_record record = {.category = AUDIT_ROLLOUT,
                                        .outcome = AUDIT_SUCCESS,
                                        .event_name = EVENT_HOST_ENROLLED,
                                        .action = "enrol",
                                        .resource_type = "host",
                                        .resource = host->host_id};
    apply_record(apply, &record);
}

static void record_changed(struct apply *apply, const struct host *host, const struct host_told *told)
{
    struct field_pair fields[] = {
        {"artifact", told->name},
        {"detail", told->detail && !told->failed ? told->detail : "see the agent's log there"},
        {"version", told->version ? told->version : "none"}};
    apply_record(apply, &(struct audit_record){.category = AUDIT_ROLLOUT,
                                               .outcome = AUDIT_SUCCESS,
                                               .event_name = EVENT_HOST_FILE_CHANGED,
                                               .action = "change",
                                               .resource_type = "host",
                                               .resource = host->host_id,
                                               .fields = fields,
                                               .field_count = sizeof fields / sizeof fields[0]});
}

/* --- changes by hand --- */

#define CHANGES_RECORDED_MAX 100u /* one by one; the others of the entry share a record */
#define CHANGES_NAMED_MAX    20u  /* hosts, in that one */

struct changes {
    uint64_t count;
    const char *host_ids[CHANGES_NAMED_MAX]; /* with changes beyond those that are recorded one by one */
    size_t host_count;
};

static void record_by_hand(struct apply *apply, const char *host_id, struct field_pair *fields,
                           size_t field_count)
{
    apply_record(apply, &(struct audit_record){.category = AUDIT_ROLLOUT,
                                               .outcome = AUDIT_SUCCESS,
                                               .event_name = EVENT_HOST_VERSION_CHANGED,
                                               .action = "change",
                                               .resource_type = "host",
                                               .resource = host_id,
                                               .fields = fields,
                                               .field_count = field_count});
}

/* A tool may change a thousand hosts at once, with dozens of artifacts each. */
static void note_by_hand(struct apply *apply, const char *host_id, const struct host_artifact *row,
                         const char *had, struct changes *changes)
{
    struct field_pair fields[] = {{"artifact", row->told.name},
                                  {"from", had == NULL ? "none" : had},
                                  {"to", row->on == NULL ? "none" : row->on}};
    const size_t named = changes->host_count;
    if (++changes->count <= CHANGES_RECORDED_MAX)
        record_by_hand(apply, host_id, fields, sizeof fields / sizeof fields[0]);
    else if (named < CHANGES_NAMED_MAX && (named == 0 || changes->host_ids[named - 1] != host_id))
        changes->host_ids[changes->host_count++] = host_id;
}

static void record_other_changes(struct apply *apply, const struct changes *changes)
{
    const char *names = "";
    if (changes->host_count == 0)
        return;
    for (size_t i = 0; i < changes->host_count; i++)
        names = arena_printf(apply->arena, "%s%s%s", names, i == 0 ? "" : ", ", changes->host_ids[i]);
    struct field_pair fields[] = {{"changes", apply_number(apply, changes->count - CHANGES_RECORDED_MAX)},
                                  {"host_ids", names}};
    record_by_hand(apply, changes->host_ids[0], fields, sizeof fields / sizeof fields[0]);
}

/* --- workers that keep ending --- */

#define ENDINGS_NAMED_MAX 10u

struct endings { /* that began with this entry, or are over with it: a bad version may be on many hosts */
    uint64_t count;
    struct {
        const char *host_id;
        char artifact[NAME_BYTES_MAX + 1]; /* a copy: the report may no longer have it */
    } named[ENDINGS_NAMED_MAX];
};

static void note_ending(const struct host_report *report, const char *artifact, struct endings *endings)
{
    if (endings->count < ENDINGS_NAMED_MAX) {
        endings->named[endings->count].host_id = report->host_id;
        text_print(endings->named[endings->count].artifact, NAME_BYTES_MAX + 1, "%s", artifact);
    }
    endings->count++;
}

static void record_endings(struct apply *apply, const char *event_name, const struct endings *endings)
{
    const char *workers = "";
    if (endings->count == 0)
        return;
    for (size_t i = 0; i < endings->count && i < ENDINGS_NAMED_MAX; i++)
        workers = arena_printf(apply->arena, "%s%s%s on %s", workers, i == 0 ? "" : ", ",
                               endings->named[i].artifact, endings->named[i].host_id);
    if (endings->count > ENDINGS_NAMED_MAX)
        workers = arena_printf(apply->arena, "%s, and %" PRIu64 " more", workers,
                               endings->count - ENDINGS_NAMED_MAX);
    struct field_pair fields[] = {{"workers", workers}};
    apply_record(apply, &(struct audit_record){.category = AUDIT_ROLLOUT,
                                               .outcome = AUDIT_SUCCESS,
                                               .event_name = event_name,
                                               .action = "detect",
                                               .resource_type = "host",
                                               .resource = endings->named[0].host_id,
                                               .fields = fields,
                                               .field_count = 1});
}

/* --- reports --- */

struct noted { /* in the hosts' reports of one entry */
    struct changes changes;
    struct endings endings, steadied;
    struct host_relay_troubles troubles;
};

/* Nothing else of its report counts. */
static void note_twin(struct apply *apply, struct host *host, const struct host_report *report)
{
    machine_take_twin(apply, host, report);
    for (size_t i = 0; i < host->artifact_count; i++)
        host->artifacts[i].evidence.healthy_ms = 0;
    host_write(apply, host);
    plan_host_settle_all(apply, host->host_id);
}

static void take_description(struct apply *apply, struct host *host, const struct host_report *report)
{
    if (report->authority != NULL || !text_same(host->agent_version, report->agent_version))
        host->authority = report->authority; /* an agent's first request leaves it out */
    host->agent_version = report->agent_version;
    host->lacks_second = report->lacks_second;
    host->proof = report->proof;
    host->lacks_flag_port = report->lacks_flag_port;
    host->is_unconfined = report->is_unconfined;
    host->flags_unwritten = report->flags_unwritten;
    if (!host_labels_same(host, report))
        host_labels_replace(apply, host, report->labels, report->label_count);
}

static void take_evidence(struct apply *apply, struct host *host, const struct host_report *report,
                          bool *changed)
{
    const bool is_ahead = report->followed != NULL;
    bool *may_answer = arena_new(apply->arena, host->artifact_count + 1);
    for (size_t i = 0; i < host->artifact_count; i++)
        may_answer[i] = !is_ahead || held_question_find(apply_reader(apply), host, &host->artifacts[i]) != 0;
    evidence_take_report(apply, host, report, may_answer, changed);
    for (size_t i = 0; i < host->artifact_count; i++) {
        const struct host_told *told = host_told_of(report, host->artifacts[i].told.name);
        changed[i] |=
            lease_take_report(host, &host->artifacts[i], told != NULL ? told->lease : 0, apply->time_ms);
    }
}

/* An order that was held or recalled may have been begun all the same. */
static void take_restart_ends(struct apply *apply, struct host *host, const struct host_report *report,
                              bool *changed)
{
    for (size_t i = 0; i < host->artifact_count; i++) {
        struct host_artifact *row = &host->artifacts[i];
        const struct host_told *told = host_told_of(report, row->told.name);
        if (told == NULL || row->start.id == NULL || !host_restart_has_ended(row, told))
            continue;
        row->start.has_ended = changed[i] = true;
        row->start.ended_ms = apply->time_ms;
        /* A quick restart shows in no report, and the proof is the new worker's. A failed order may have touched nothing. */
        if (row->evidence.healthy_ms != 0 &&
            (told->restart.outcome == HOST_RESTARTED || row->evidence.process == 0))
            row->evidence.healthy_ms = apply->time_ms;
        row->start.outcome = told->restart.outcome;
        row->start.detail = told->restart.detail;
        row->restart_id = NULL;
        row->holds_restart = false;
    }
}

static void take_report(struct apply *apply, const struct host_report *report, struct noted *noted)
{
    struct host host;
    const bool known = host_read(apply_reader(apply), report->host_id, apply->arena, &host) ||
                       (!report->is_twin && host_take_back(apply, report->host_id, &host));
    if (!known)
        host = (struct host){.host_id = report->host_id, .enrolled_ms = host_moment(apply)};
    if (machine_is_replaced(&host, report) && report->is_twin)
        note_twin(apply, &host, report);
    if (machine_is_replaced(&host, report) || report->is_twin || machine_is_overtaken(&host, report))
        return;
    const bool is_other_machine = machine_take_report(apply, &host, report);
    const bool is_back = host.silent_ms != 0; /* who was away had no turn */
    const bool is_other = !host_labels_same(&host, report);
    if (known && is_other)
        plan_host_leaves(apply, host.host_id);
    host.returned_ms = is_back ? apply->time_ms : host.returned_ms;
    host.silent_ms = 0;
    const bool was_overdue = host.is_overdue;
    host.is_overdue = false;
    take_description(apply, &host, report);
    host_relay_take(apply, &host, &report->relay, &noted->troubles);
    add_rows(apply, &host, report);
    const size_t count = host.artifact_count;
    struct news *news = arena_new(apply->arena, (count + 1) * sizeof *news);
    bool *has_evidence = arena_new(apply->arena, count + 1),
         *was_pending = arena_new(apply->arena, count + 1);
    for (size_t i = 0; i < count; i++) {
        struct host_artifact *row = &host.artifacts[i];
        const struct host_told before = row->told;
        const struct host_told *told = host_told_of(report, row->told.name);
        was_pending[i] = restart_is_pending(row);
        if (before.revision != NULL && (told == NULL || !text_same(told->revision, before.revision)))
            settings_note_exposure(apply, &host, before.name);
        has_evidence[i] = host.answers && told != NULL && !text_same(row->told.waiting_id, told->waiting_id);
        news[i] = take_told(apply, row, told);
        take_waits(row, told);
        one_off_take_report(apply, &host, row, report);
        has_evidence[i] |= apply->level >= LEVEL_8 && (row->told.is_behind != before.is_behind ||
                                                       !text_same(row->told.revision, before.revision));
        has_evidence[i] |= take_facts(apply, row, &before, told);
        has_evidence[i] |= take_comparison(row, &before, told);
        if (row->told.restarts != 0 && before.restarts == 0)
            note_ending(report, row->told.name, &noted->endings);
        if (row->told.restarts == 0 && before.restarts != 0)
            note_ending(report, row->told.name, &noted->steadied);
        if (known && row->told.changed_ms != before.changed_ms && row->told.changed_ms != 0)
            record_changed(apply, &host, &row->told);
        if (known && news[i].by_hand)
            note_by_hand(apply, report->host_id, row, news[i].had, &noted->changes);
    }
    take_evidence(apply, &host, report, has_evidence);
    if (apply->level >= LEVEL_8)
        take_restart_ends(apply, &host, report, has_evidence);
    else
        older_hear(apply, &host, report, was_pending);
    for (size_t i = 0; i < count; i++)
        news[i].free = has_evidence[i] ? host.artifacts[i].told.name : news[i].free;
    bool moved = adoption_take_report(apply, &host, report) || !known || is_back || was_overdue || is_other;
    moved |= maintenance_take_report(apply, &host, report) || is_other_machine;
    drop_empty_rows(&host, report);
    host_write(apply, &host); /* before the plans look: they may offer something else at once */
    if (!known)
        record_enrolled(apply, &host);
    for (size_t i = 0; i < count && !moved; i++)
        if (news[i].free != NULL)
            plan_host_settle(apply, host.host_id, news[i].free);
    if (moved)
        plan_host_settle_all(apply, host.host_id);
}

static void take_reports(struct apply *apply, const void *body)
{
    const struct host_reports *request = body;
    struct plan_errands *errands = plan_errands_open(apply);
    struct noted noted = {0};
    for (size_t i = 0; i < request->host_count && !store_failed(apply->store); i++) {
        struct apply_part part;
        apply_part_begin(apply, &part);
        struct host_report report = request->hosts[i];
        host_labels_impose(apply_reader(apply), &report,
                           apply->arena); /* its node may not have known them yet */
        take_report(apply, &report, &noted);
        apply_part_end(apply, &part);
    }
    record_other_changes(apply, &noted.changes);
    record_endings(apply, EVENT_HOST_WORKER_ENDING, &noted.endings);
    record_endings(apply, EVENT_HOST_WORKER_STEADY, &noted.steadied);
    host_relay_record_troubles(apply, &noted.troubles);
    plan_errands_close(apply, errands);
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 1);
    value_u64(answer, "hosts", request->host_count);
}

const struct command_type host_report_command = {
    .number = 150,
    .name = "host.report",
    .schema = &host_reports_schema,
    .handler = take_reports,
    .permission = PERMISSION_REPORT,
    .urgent = true,
    .by_node = true,
};

static const struct field silent_fields[] = {
    ROW(host_silent, hosts, FIELD_TEXTS, .count_offset = offsetof(struct host_silent, host_count),
        .required = true, .min = 1, .max = HOST_REPORTS_MAX),
    ROW(host_silent, is_overdue, FIELD_BOOL, .level = ADDED_LATER),
};
static const struct schema silent_schema = SCHEMA("host.silent", struct host_silent, silent_fields);

#define SILENT_NAMED_MAX 20u /* in the record */

/* @return whether it counts as silent now, and didn't before */
static bool note_one_silent(struct apply *apply, const char *host_id, bool is_overdue)
{
    struct apply_part part;
    struct host host;
    apply_part_begin(apply, &part);
    const bool is_new = name_valid(host_id) && host_read(apply_reader(apply), host_id, apply->arena, &host) &&
                        host.silent_ms == 0;
    if (is_new && !is_overdue) {
        host.silent_ms = apply->time_ms;
        older_lose_host(apply, &host, false);
        host_schedule_leaving(apply, &host);
    }
    if (is_new) {
        host.is_overdue = is_overdue;
        host_write(apply, &host);
        plan_host_settle_all(apply, host_id);
    }
    apply_part_end(apply, &part);
    return is_new && !is_overdue;
}

static void note_silent(struct apply *apply, const void *body)
{
    const struct host_silent *request = body;
    struct plan_errands *errands = plan_errands_open(apply);
    const char *names = "";
    uint64_t count = 0;
    for (size_t i = 0; i < request->host_count; i++)
        if (note_one_silent(apply, request->hosts[i], request->is_overdue) && count++ < SILENT_NAMED_MAX)
            names =
                arena_printf(apply->arena, "%s%s%s", names, names[0] == '\0' ? "" : ", ", request->hosts[i]);
    plan_errands_close(apply, errands);
    if (count == 0)
        return;
    struct field_pair fields[] = {{"hosts", apply_number(apply, count)}, {"host_ids", names}};
    const struct audit_record record = {.category = AUDIT_ROLLOUT,
                                        .outcome = AUDIT_SUCCESS,
                                        .event_name = EVENT_HOST_SILENT,
                                        .action = "detect",
                                        .resource_type = "host",
                                        .resource = request->hosts[0],
                                        .fields = fields,
                                        .field_count = 2};
    apply_record(apply, &record);
}

const struct command_type host_silent_command = {
    .number = 153,
    .name = "host.silent",
    .schema = &silent_schema,
    .handler = note_silent,
    .permission = PERMISSION_SYSTEM,
    .by_node = true,
};
