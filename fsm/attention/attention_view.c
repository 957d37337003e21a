/* What needs someone, as one answer: the worst rows, a verdict, and what it rests on. */
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/schema/json_text.h"
#include "base/schema/shape.h"
#include "fsm/access/audience.h"
#include "fsm/attention/conditions.h"
#include "fsm/attention/pulses.h"
#include "fsm/attention/settled.h"
#include "fsm/drill/drill.h"
#include "fsm/fleet/restart.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/view/budget_view.h"
#include "fsm/rollout/wanted/wanted.h"
#include "fsm/trail/audit.h"

#define SCRATCH_BYTES  (2 * PLAN_ARENA_BYTES)
/* Of a lesser rank, where there are so many: 500 problems mustn't hide that a kill switch is on. */
#define ROWS_RESERVED  20u
#define RELEASES_NAMED 10u

/* The worst rows of one rank, in order. */
struct group {
    struct kept_row {
        enum condition condition;
        uint64_t since_ms;
        json_t *json; /* owned, and never changed: answers share it */
    } rows[ATTENTION_ROWS_MAX];
    uint32_t kept;
    uint64_t count;
};

struct attention_survey {
    struct group groups[RANK_COUNT];
    struct fleet_counts hosts;
    uint64_t under_way, drill_passed_ms;
    const char *lacks; /* static, or NULL */
    bool is_pending, knows_hosts;
    uint64_t known_ms;   /* when it will know which hosts answer, at the latest */
    json_t *releases;    /* under way without a row; shared like the rows */
    json_t *unconfirmed; /* the names of rollbacks that errors may outlast, or NULL; shared too */
};

/* --- rows --- */

static json_t *row_json(const struct finding *finding)
{
    const struct condition_rule *rule = condition_rule(finding->condition);
    SCOPED_ARENA(arena, SCRATCH_BYTES);
    const struct attention_row row = finding_row(finding, &arena);
    json_t *json =
        json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:o, s:b}", "id", row.id, "condition", rule->name, "rank",
                  attention_rank_names[rule->rank], "subject", row.subject, "text", row.text, "detail",
                  row.detail, "since", json_of_time(row.since_ms), "undo", finding->undo);
    if (finding->suspicion.text != NULL)
        json_object_set_new(json, "suspects", json_string(finding->suspicion.text));
    if (finding->suspicion.flag != NULL)
        json_object_set_new(json, "undo_flag", json_string(finding->suspicion.flag));
    if (finding->artifact != NULL && !host_name_is_staged(finding->artifact))
        json_object_set_new(json, "artifact", json_string(finding->artifact));
    if (finding->restart_id != NULL)
        json_object_set_new(json, "restart_id", json_string(finding->restart_id));
    finding_put_remedies(finding, json);
    settings_undo_put(&finding->undo_settings, json);
    CHECK(json != NULL, "row %s has no JSON form", row.id);
    return json;
}

static const char *id_of(const struct kept_row *row)
{
    return json_string_value(json_object_get(row->json, "id"));
}

/* By the table, then the one that has lasted longest. */
static bool stands_before(const struct finding *finding, const struct kept_row *row)
{
    if (finding->condition != row->condition)
        return finding->condition < row->condition;
    if (finding->since_ms != row->since_ms)
        return finding->since_ms < row->since_ms;
    return strcmp(finding->id, id_of(row)) < 0;
}

static void name_release(struct attention_survey *self, const struct finding *finding)
{
    SCOPED_ARENA(arena, SCRATCH_BYTES);
    const struct attention_row row = finding_row(finding, &arena);
    json_array_append_new(self->releases, json_pack("{s:s, s:s, s:s, s:s*}", "id", row.id, "subject",
                                                    row.subject, "text", row.text, "waits", finding->turn));
}

static void keep_finding(void *context, const struct finding *finding)
{
    struct attention_survey *self = context;
    const enum attention_rank rank = condition_rule(finding->condition)->rank;
    if (finding->condition == RELEASE_UNDER_WAY && json_array_size(self->releases) < RELEASES_NAMED)
        name_release(self, finding);
    if (rank == RANK_NONE)
        return;
    struct group *group = &self->groups[rank];
    uint32_t at = group->kept;
    group->count++;
    while (at > 0 && stands_before(finding, &group->rows[at - 1]))
        at--;
    if (at == ATTENTION_ROWS_MAX)
        return;
    if (group->kept == ATTENTION_ROWS_MAX)
        json_decref(group->rows[--group->kept].json);
    memmove(&group->rows[at + 1], &group->rows[at], (group->kept++ - at) * sizeof group->rows[0]);
    group->rows[at] = (struct kept_row){finding->condition, finding->since_ms, row_json(finding)};
}

/* A switch may be on record and be activated here too, or here twice. */
static void keep_unless_known(void *context, const struct finding *finding)
{
    const struct attention_survey *self = context;
    for (size_t rank = 0; rank < RANK_COUNT; rank++)
        for (uint32_t i = 0; i < self->groups[rank].kept; i++)
            if (strcmp(id_of(&self->groups[rank].rows[i]), finding->id) == 0)
                return;
    keep_finding(context, finding);
}

/* --- the survey --- */

enum error_code attention_survey_new(struct view *view, struct attention_time *time,
                                     struct attention_survey **out, struct error *error)
{
    struct attention_survey *self = memory_zero(1, sizeof *self);
    self->releases = json_array();
    self->under_way = releases_find(view, time, keep_finding, self);
    struct arena arena;
    arena_init(&arena, SCRATCH_BYTES);
    self->unconfirmed = json_string(monitor_name_unconfirmed(view, time, &arena));
    arena_done(&arena);
    self->is_pending = settled_hosts_are_busy(view);
    self->hosts = fleet_find(view, time, keep_finding, self);
    const struct pulses *pulses = view_pulses(view);
    self->knows_hosts =
        self->hosts.total == 0 || (pulses_cover_all_hosts(pulses) && self->hosts.unconfirmed == 0);
    self->known_ms = self->hosts.unconfirmed > 0 ? pulses->known_ms : 0;
    cluster_find_recorded(view, time, keep_finding, self);
    restarts_find(view, time, keep_finding, self);
    settings_find(view, time, keep_finding, self);
    self->lacks = budget_say_lacking(view_reader(view));
    self->drill_passed_ms = drill_summary_read(view_reader(view)).passed_ms;
    const enum error_code code = view_result(view, error);
    if (code == ERROR_OK)
        *out = self;
    else
        attention_survey_free(self);
    return code;
}

void attention_survey_free(struct attention_survey *self)
{
    if (self == NULL)
        return;
    json_decref(self->releases);
    json_decref(self->unconfirmed);
    for (size_t rank = 0; rank < RANK_COUNT; rank++)
        for (uint32_t i = 0; i < self->groups[rank].kept; i++)
            json_decref(self->groups[rank].rows[i].json);
    free(self);
}

static struct attention_survey *survey_copy(const struct attention_survey *self)
{
    struct attention_survey *copy = memcpy(memory_new(sizeof *self), self, sizeof *self);
    for (size_t rank = 0; rank < RANK_COUNT; rank++)
        for (uint32_t i = 0; i < self->groups[rank].kept; i++)
            json_incref(self->groups[rank].rows[i].json);
    json_incref(self->releases);
    json_incref(self->unconfirmed);
    return copy;
}

/* --- the answer --- */

static json_t *items_json(const struct attention_survey *self)
{
    uint32_t shown[RANK_COUNT], room = ATTENTION_ROWS_MAX;
    json_t *items = json_array();
    for (size_t rank = 0; rank < RANK_COUNT; rank++) {
        shown[rank] = self->groups[rank].kept < ROWS_RESERVED ? self->groups[rank].kept : ROWS_RESERVED;
        room -= shown[rank];
    }
    for (size_t rank = 0; rank < RANK_COUNT; rank++) {
        const struct group *group = &self->groups[rank];
        const uint32_t more = group->kept - shown[rank] < room ? group->kept - shown[rank] : room;
        room -= more;
        for (uint32_t i = 0; i < shown[rank] + more; i++) /* the answer goes to another thread */
            json_array_append_new(items, json_deep_copy(group->rows[i].json));
    }
    return items;
}

struct knowledge {
    uint32_t reachable;
    bool is_sure;      /* of the state, and of which hosts are silent */
    uint64_t known_ms; /* when it will be; 0: it is, or nobody can say */
};

static struct knowledge judge_knowledge(const struct attention_survey *self,
                                        const struct attention_cluster *cluster)
{
    const bool is_current = cluster_is_current(cluster);
    struct knowledge out = {.is_sure = is_current && self->knows_hosts,
                            .known_ms = is_current ? self->known_ms : 0};
    for (uint32_t i = 0; i < cluster->node_count; i++)
        out.reachable += cluster->nodes[i].reachable;
    return out;
}

static const char *say_who_answers(const struct attention_survey *self,
                                   const struct attention_cluster *cluster, const struct knowledge *knows,
                                   struct arena *arena)
{
    const struct fleet_counts *hosts = &self->hosts;
    const char *nodes = words_of(knows->reachable, cluster->node_count, "node", arena);
    if (knows->is_sure && hosts->total > 0)
        return arena_printf(arena, "%s and %s answer.", nodes,
                            words_of(hosts->total - hosts->silent, hosts->total, "host", arena));
    const char *start = arena_printf(arena, "%s %s.", nodes, knows->reachable == 1 ? "answers" : "answer");
    if (knows->is_sure)
        return arena_printf(arena, "%s No host has enrolled yet.", start);
    if (knows->known_ms == 0)
        return arena_printf(arena, "%s What node %s knows may be out of date.", start, cluster->name);
    return arena_printf(arena, "%s %s", start, words_unconfirmed(hosts->unconfirmed, hosts->total, arena));
}

static const char *say_under_way(const struct attention_survey *self, struct arena *arena)
{
    const uint64_t count = self->under_way;
    if (count == 0 && self->is_pending)
        return "A change is still on its way to the hosts.";
    return count == 0 ? "No release is under way."
                      : arena_printf(arena, "%s %s under way.", words_count(count, "release", arena),
                                     count == 1 ? "is" : "are");
}

json_t *attention_json(const struct attention_survey *survey, const struct attention_cluster *cluster,
                       uint64_t now_ms)
{
    struct attention_survey *self = survey_copy(survey);
    SCOPED_ARENA(arena, SCRATCH_BYTES);
    cluster_find_seen(cluster, keep_unless_known, self);
    struct finding due;
    if (cluster_find_due_drill(survey->drill_passed_ms, cluster->drill_every_ms, now_ms, &arena, &due))
        keep_finding(self, &due);
    const struct knowledge knows = judge_knowledge(self, cluster);
    const uint64_t harm = self->groups[RANK_HARM].count, waits = self->groups[RANK_WAITS].count,
                   held = self->groups[RANK_HELD].count;
    const char *verdict = harm > 0 ? words_count(harm, "problem", &arena)
                          : knows.is_sure && self->unconfirmed == NULL && self->hosts.late == 0
                              ? "No problems"
                              : "No known problems";
    const char *basis = arena_printf(&arena, "%s %s", say_who_answers(self, cluster, &knows, &arena),
                                     say_under_way(self, &arena));
    if (self->unconfirmed != NULL)
        basis = arena_printf(&arena, "It isn't known yet whether requests fail after the rollback of %s. %s",
                             json_string_value(self->unconfirmed), basis);
    if (self->hosts.late > 0)
        basis = arena_printf(&arena, "%s %s %s been switching or restarting for over a minute.", basis,
                             words_count(self->hosts.late, "worker", &arena),
                             self->hosts.late == 1 ? "has" : "have");
    json_t *items = items_json(self);
    const uint64_t more = harm + waits + held - json_array_size(items);
    json_t *json = json_pack(
        "{s:s, s:s, s:{s:I, s:I, s:I}, s:o, s:I, s:I, s:{s:I, s:I}, s:{s:I, s:I, s:b, s:o}}", "verdict",
        verdict, "basis", basis, "counts", "harm", (json_int_t)harm, "waits", (json_int_t)waits, "held",
        (json_int_t)held, "items", items, "more", (json_int_t)more, "under_way", (json_int_t)self->under_way,
        "nodes", "total", (json_int_t)cluster->node_count, "reachable", (json_int_t)knows.reachable, "hosts",
        "total", (json_int_t)self->hosts.total, "silent", (json_int_t)self->hosts.silent, "known",
        knows.is_sure, "silent_known_at", json_of_time(knows.known_ms));
    json_object_set_new(json, "releases", json_deep_copy(self->releases));
    json_object_set_new(json, "recovery_unconfirmed", json_boolean(self->unconfirmed != NULL));
    if (self->lacks != NULL)
        json_object_set_new(json, "lacks", json_string(self->lacks));
    json_object_set_new(json, "pending", json_boolean(self->is_pending));
    attention_survey_free(self);
    return json;
}

/* --- for alerts --- */

static bool find_for_record(struct view *view, const struct audit_record *record, uint64_t now_ms,
                            struct arena *arena, struct finding *out)
{
    struct attention_time time = {now_ms, UINT64_MAX};
    struct plan plan;
    if (record->resource == NULL || record->resource_type == NULL)
        return false;
    const char *name = arena_text(arena, record->resource, strcspn(record->resource, "/"));
    if (!name_valid(name))
        return false;
    if (strcmp(record->resource_type, "kill_switch") == 0)
        return switch_find(view, name, &time, arena, out);
    if (strncmp(record->resource_type, "rollout_", strlen("rollout_")) != 0 ||
        !plan_read(view_reader(view), name, arena, &plan))
        return false;
    *out = release_find(view, &plan, &time, arena);
    return true;
}

const char *attention_sentence(struct view *view, const struct audit_record *record, uint64_t now_ms,
                               struct arena *arena)
{
    const char *sentence = NULL;
    struct finding finding;
    if (version_same(record->event_name, EVENT_HOST_WORKER_ENDING))
        return fleet_name_suspects(view, &(struct attention_time){now_ms, UINT64_MAX}, arena);
    SCOPED_ARENA(scratch, SCRATCH_BYTES);
    struct view_filter *before = view_filter(view);
    struct audience any_target = {0};
    audience_attach(&any_target, view);
    if (find_for_record(view, record, now_ms, &scratch, &finding) && view_result(view, NULL) == ERROR_OK) {
        const struct attention_row row = finding_row(&finding, &scratch);
        sentence = arena_printf(arena, "%s %s.%s%s", row.subject, row.text, row.detail[0] == '\0' ? "" : " ",
                                row.detail);
    }
    view_set_filter(view, before);
    return sentence;
}

/* --- what the answer is made of --- */

static const struct field row_fields[] = {
    SHAPE_TEXT("id",
               .help = "rollout/PLAN_ID, restart/ARTIFACT, switch/NAME, node/NAME, hosts/CONDITION, cluster, "
                       "cluster/split-brain or break-glass"),
    SHAPE_TEXT("condition", .help = "its name in the table of docs/reference/status.md"),
    SHAPE_WORD("rank", attention_rank_names,
               .help = "harm: users may be hurt, or nobody knows; waits: for a decision; held: on purpose"),
    SHAPE_TEXT("subject"),
    SHAPE_TEXT("text", .help = "follows the subject, as one sentence"),
    SHAPE_TEXT("detail", .help = "why, in whole sentences; may be empty"),
    SHAPE_TIME("since", OR_NULL),
    SHAPE_YES_NO("undo", .help = "a rollback of the plan would end it"),
    SHAPE_TEXT("suspects", .help = "changes that came shortly before, the likeliest first", OR_LEFT_OUT),
    SHAPE_TEXT("artifact", .help = "of the plan, or of the first sick worker", OR_LEFT_OUT),
    SHAPE_TEXTS("remedies", .help = "commands that help, each after its purpose", OR_LEFT_OUT),
    SHAPE_TEXT("undo_flag", .help = "whose undo would take that one back", OR_LEFT_OUT),
    UNDO_SETTINGS_ROW,
    SHAPE_TEXT("restart_id", .help = "of the restart or change of settings that it is about", OR_LEFT_OUT),
};
static const struct schema row_shape = SHAPE("attention row", row_fields);
static const struct field release_fields[] = {
    SHAPE_TEXT("id"), SHAPE_TEXT("subject"), SHAPE_TEXT("text"),
    SHAPE_TEXT("waits", .help = "how another artifact holds its next turn", OR_LEFT_OUT)};
static const struct schema release_shape = SHAPE("attention release", release_fields);
static const struct field counts_fields[] = {SHAPE_COUNT("harm"), SHAPE_COUNT("waits"), SHAPE_COUNT("held")};
static const struct schema counts_shape = SHAPE("attention counts", counts_fields);
static const struct field nodes_fields[] = {SHAPE_COUNT("total"), SHAPE_COUNT("reachable")};
static const struct schema nodes_shape = SHAPE("attention nodes", nodes_fields);
static const struct field hosts_fields[] = {
    SHAPE_COUNT("total"),
    SHAPE_COUNT("silent"),
    SHAPE_YES_NO("known", .help = "false: more hosts may be silent"),
    SHAPE_TIME("silent_known_at",
               .help = "when that will be known at the latest; null: it is, or nobody can say", OR_NULL),
};
static const struct schema hosts_shape = SHAPE("attention hosts", hosts_fields);
static const struct field attention_fields[] = {
    SHAPE_TEXT("verdict", .help = "2 problems, No problems, or No known problems; it counts the rank harm"),
    SHAPE_TEXT("basis", .help = "what the verdict rests on"),
    SHAPE_STRUCT("counts", counts_shape, .help = "of all rows, also those that are left out"),
    SHAPE_LIST("items", row_shape, .help = "the worst first; at most 200"),
    SHAPE_COUNT("more", .help = "rows that are left out"),
    SHAPE_COUNT("under_way", .help = "plans that are active and not halted"),
    SHAPE_LIST("releases", release_shape, .help = "under way, and without a row; at most 10"),
    SHAPE_YES_NO("pending",
                 .help = "hosts are changing or restarting, or the cluster is working out which will"),
    SHAPE_YES_NO("recovery_unconfirmed", .help = "it isn't known yet whether requests fail after a rollback"),
    BUDGET_LACKS_ROW,
    SHAPE_STRUCT("nodes", nodes_shape),
    SHAPE_STRUCT("hosts", hosts_shape),
};
const struct schema attention_shape = SHAPE("attention", attention_fields);
