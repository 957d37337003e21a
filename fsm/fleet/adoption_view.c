/* The preview of `fleet adopt`: how the hosts of each lost history differ from this cluster. */
#include <jansson.h>
#include <string.h>

#include "base/schema/shape.h"
#include "fsm/environment.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/fleet/adoption.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/settings/lost_view.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/view/view.h"
#include "fsm/trail/audit.h"
#include "fsm/trail/audit_attempt.h"

#define ARENA_BYTES        (16u * 1024u * 1024u)
#define COMPARED_HOSTS_MAX 1000u /* each costs a look at all plans of its artifacts */
#define ROWS_MAX           200u  /* of each list */
#define HOSTS_NAMED_MAX    3u

/* --- versions --- */

struct comparison {
    struct reader reader;
    const struct host *host;
    void (*visit)(void *context, const struct version_difference *difference);
    void *context;
    uint32_t count;
};

static void compare_artifact(struct comparison *self, const char *artifact)
{
    struct version_difference difference;
    SCOPED_ARENA(arena, ARENA_BYTES);
    if (plan_find_difference(self->reader, self->host->host_id, artifact, &arena, &difference)) {
        self->count++;
        if (self->visit != NULL)
            self->visit(self->context, &difference);
    }
}

uint32_t adoption_find_differences(struct reader reader, const struct host *host,
                                   void (*visit)(void *context, const struct version_difference *difference),
                                   void *context)
{
    struct comparison self = {.reader = reader, .host = host, .visit = visit, .context = context};
    for (size_t i = 0; i < host->artifact_count; i++)
        compare_artifact(&self, host->artifacts[i].told.name);
    return self.count;
}

/* --- kill switches --- */

struct activation_search {
    uint64_t after_ms;
    bool is_found;
};

/* A filter by time would bisect the trail, so that damage in an old record could hide a new one. */
static bool find_activation(void *context, const struct audit_record *record)
{
    struct activation_search *search = context;
    if (record->timestamp <= search->after_ms)
        return false;
    search->is_found = strcmp(record->event_name, EVENT_KILLSWITCH_ACTIVATED) == 0 ||
                       strcmp(record->event_name, EVENT_KILLSWITCH_LOCAL) == 0;
    return !search->is_found;
}

/* Only the trail knows that the operator has activated a switch that was active already. */
bool adoption_finds_activation(struct view *view, const char *name, uint64_t wall_ms, struct arena *arena)
{
    struct kill_switch found;
    if (wall_ms == UINT64_MAX || !kill_switch_read(view_reader(view), name, arena, &found))
        return false;
    struct activation_search search = {.after_ms = wall_ms, .is_found = found.activated_ms > wall_ms};
    if (!search.is_found)
        (void)view_try_audit(view, &(struct audit_filter){.resource = name}, 0, find_activation, &search);
    return search.is_found;
}

/* --- the preview --- */

struct preview {
    struct view *view;
    struct arena arena; /* of one host */
    json_t *histories, *history, *kept;
    const struct host *host;
    uint64_t hosts, compared, kept_compared;
    const char *artifact; /* the only one in `kept`; NULL: all */
    bool is_kept_cut;
};

static void add_one(json_t *object, const char *name)
{
    json_object_set_new(object, name, json_integer(json_integer_value(json_object_get(object, name)) + 1));
}

static bool has_members(const json_t *row, json_t *members)
{
    const char *name;
    json_t *value;
    json_object_foreach(members, name, value)
    {
        if (!json_equal(json_object_get(row, name), value))
            return false;
    }
    return true;
}

/* Counts the host in the row that has these members. @param members  taken over @return false: the list is full */
static bool count_in_list(const struct preview *self, json_t *list, json_t *members)
{
    json_t *row;
    size_t i = 0;
    while ((row = json_array_get(list, i)) != NULL && !has_members(row, members))
        i++;
    if (row == NULL && i < ROWS_MAX && members != NULL) {
        row = json_pack("{s:i, s:[]}", "hosts", 0, "host_ids");
        json_object_update(row, members);
        json_array_append_new(list, row);
    }
    json_decref(members);
    if (row == NULL)
        return false;
    add_one(row, "hosts");
    if (json_array_size(json_object_get(row, "host_ids")) < HOSTS_NAMED_MAX)
        json_array_append_new(json_object_get(row, "host_ids"), json_string(self->host->host_id));
    return true;
}

static void count_host(const struct preview *self, const char *list_name, json_t *members)
{
    if (!count_in_list(self, json_object_get(self->history, list_name), members))
        json_object_set_new(self->history, "is_cut", json_true());
}

static void add_kept(struct preview *self, const struct host_artifact *row)
{
    struct version_difference difference;
    if (self->artifact != NULL && strcmp(row->told.name, self->artifact) != 0)
        return;
    const bool is_compared = self->kept_compared++ < COMPARED_HOSTS_MAX;
    const bool differs = is_compared &&
                         plan_find_difference(view_reader(self->view), self->host->host_id, row->told.name,
                                              &self->arena, &difference) &&
                         !difference.is_ordered;
    self->is_kept_cut |= !count_in_list(
        self, self->kept,
        json_pack("{s:s, s:s, s:s?, s:s?, s:b}", "artifact", row->told.name, "has", row->adopted.version,
                  "sha256", text_given(row->adopted.sha256) ? row->adopted.sha256 : NULL, "plan_id",
                  differs ? difference.plan_id : NULL, "is_compared", (int)is_compared));
}

static void add_version(void *context, const struct version_difference *difference)
{
    count_host(context, "versions",
               json_pack("{s:s, s:s, s:s, s:s, s:b, s:b, s:b, s:b}", "artifact", difference->artifact, "has",
                         difference->has, "planned", difference->planned, "plan_id", difference->plan_id,
                         "may_return", (int)difference->may_return, "has_plan", (int)difference->has_plan,
                         "is_withdrawn", (int)difference->is_withdrawn, "is_ordered",
                         (int)difference->is_ordered));
}

static void add_flags(struct preview *self)
{
    const struct host_memory *memory = &self->host->memory;
    const uint64_t since_ms = store_wall_ms(reader_meta(view_reader(self->view)), self->host->ahead_ms);
    struct kill_switch defined;
    for (const struct field_pair *one = memory->switches;
         one != NULL && one < memory->switches + memory->switch_count; one++) {
        const bool is_defined = name_valid(one->key) &&
                                kill_switch_read(view_reader(self->view), one->key, &self->arena, &defined);
        count_host(self, "switches_on_hosts",
                   json_pack("{s:s, s:s, s:b, s:b, s:b}", "name", one->key, "flags", one->value, "is_defined",
                             (int)is_defined, "is_ordered", is_defined && defined.reset_ms > since_ms,
                             "is_active", is_defined && defined.active));
    }
    for (size_t i = 0; i < memory->lack_count; i++) {
        const struct field_pair *one = &memory->lacks[i];
        const bool is_ordered =
            name_valid(one->key) && adoption_finds_activation(self->view, one->key, since_ms, &self->arena);
        count_host(self, "switches_in_cluster",
                   json_pack("{s:s, s:s, s:b}", "name", one->key, "flags", one->value, "is_ordered",
                             (int)is_ordered));
    }
    const struct environments all = environments_read(view_reader(self->view), &self->arena);
    const char *scope =
        all.count == 0
            ? NULL
            : arena_printf(
                  &self->arena, "%s=%s", all.label,
                  all.names[environment_of_labels(&all, self->host->labels, self->host->label_count)]);
    for (size_t i = 0; i < memory->flag_count; i++)
        count_host(self, "flags",
                   json_pack("{s:s, s:s, s:s*}", "key", memory->flags[i].key, "on_hosts",
                             memory->flags[i].value, "scope", scope));
    if (memory->difference_count > memory->switch_count + memory->lack_count + memory->flag_count)
        json_object_set_new(self->history, "is_cut", json_true());
    if (memory->flags_differ)
        add_one(self->history, "hosts_with_other_flags");
    if (memory->flags_differ && memory->difference_count == 0)
        add_one(self->history, "hosts_without_details");
}

static json_t *find_history(struct preview *self, const char *id)
{
    json_t *history;
    for (size_t i = 0; (history = json_array_get(self->histories, i)) != NULL; i++)
        if (strcmp(json_string_value(json_object_get(history, "cluster_id")), id) == 0)
            return history;
    if (json_array_size(self->histories) == ROWS_MAX)
        return NULL;
    const bool is_adopted = adoption_read(view_reader(self->view), id).is_adopted;
    history = json_pack("{s:s, s:b, s:i, s:i, s:i, s:b, s:[], s:[], s:[], s:[], s:[]}", "cluster_id", id,
                        "is_adopted", (int)is_adopted, "hosts", 0, "hosts_with_other_flags", 0,
                        "hosts_without_details", 0, "is_cut", 0, "versions", "switches_on_hosts",
                        "switches_in_cluster", "flags", "settings");
    json_object_set_new(history, "is_refused", json_boolean(!is_adopted && !adoption_is_lost_history(id)));
    json_array_append_new(self->histories, history);
    return history;
}

/* Nothing would move the host, but new hosts wouldn't get these. */
static void add_unplanned(struct preview *self)
{
    for (size_t i = 0; i < self->host->artifact_count; i++) {
        const struct host_told *told = &self->host->artifacts[i].told;
        if (evidence_says_up(told) && !host_name_is_staged(told->name) &&
            plan_newest(view_reader(self->view), told->name, &self->arena) == NULL)
            add_version(self, &(struct version_difference){.artifact = told->name,
                                                           .has = told->version,
                                                           .planned = HOST_NO_VERSION,
                                                           .plan_id = ""});
    }
}

static void add_settings(struct preview *self)
{
    struct settings_scope scope;
    for (size_t i = 0; i < self->host->artifact_count; i++)
        if (settings_are_lost(view_reader(self->view), self->host, &self->host->artifacts[i], &self->arena,
                              &scope))
            count_host(self, "settings",
                       json_pack("{s:s, s:s}", "artifact", scope.artifact, "scope",
                                 scope.label_count > 0
                                     ? plan_labels_join(scope.labels, scope.label_count, &self->arena)
                                     : ""));
}

static void add_differences(struct preview *self)
{
    add_one(self->history, "hosts");
    add_unplanned(self);
    add_flags(self);
    add_settings(self);
    if (self->compared++ < COMPARED_HOSTS_MAX)
        (void)adoption_find_differences(view_reader(self->view), self->host, add_version, self);
    else
        json_object_set_new(self->history, "is_cut", json_true());
}

static bool visit_host(void *context, struct span key, struct span value)
{
    struct preview *self = context;
    struct host host;
    (void)key;
    arena_clear(&self->arena);
    if (!view_unpack(self->view, &host_schema, value, &self->arena, &host))
        return false;
    self->hosts++;
    self->host = &host;
    for (size_t i = 0; i < host.artifact_count; i++)
        if (host_row_is_kept(&host.artifacts[i]))
            add_kept(self, &host.artifacts[i]);
    if (host.followed != NULL && (self->history = find_history(self, host.followed)) != NULL)
        add_differences(self);
    self->host = NULL;
    return true;
}

static bool add_plan_id(void *plan_ids, struct span key, struct span value)
{
    (void)value;
    json_array_append_new(plan_ids,
                          json_stringn((const char *)key.data + 2, key.bytes - 2)); /* after the phase */
    return json_array_size(plan_ids) < ROWS_MAX;
}

/* The hosts can't tell that a plan was cancelled before their turn. */
static json_t *list_suspended_plans(struct view *view)
{
    static const enum plan_phase phases[] = {PLAN_PUBLISHED, PLAN_ACTIVE, PLAN_PAUSED};
    json_t *plan_ids = json_array();
    for (size_t i = 0; i < sizeof phases / sizeof phases[0] && adoption_is_due(view_reader(view)); i++) {
        const struct store_key prefix = plan_phase_key(phases[i], "");
        view_scan(view, &prefix, false, add_plan_id, plan_ids);
    }
    return plan_ids;
}

static void add_switch_name(void *names, const struct kill_switch *one)
{
    if (!one->active)
        json_array_append_new(names, json_string(one->name));
}

static json_t *list_held_switches(struct view *view)
{
    json_t *names = json_array();
    if (adoption_holds_flags(view_reader(view)))
        adoption_each_switch(view, add_switch_name, names);
    return names;
}

enum error_code view_adoption(struct view *view, const char *artifact, json_t **out, struct error *error)
{
    const struct reader reader = view_reader(view);
    const struct store_key all = host_key("");
    struct preview self = {
        .view = view, .histories = json_array(), .kept = json_array(), .artifact = artifact};
    struct restored restored;
    arena_init(&self.arena, ARENA_BYTES);
    view_scan(view, &all, false, visit_host, &self);
    if (json_array_size(self.histories) == 0 && (adoption_is_due(reader) || adoption_holds_flags(reader)) &&
        restored_read(reader, &self.arena, &restored) && name_valid(restored.from_cluster))
        (void)find_history(&self, restored.from_cluster);
    arena_done(&self.arena);
    return view_answer(view,
                       json_pack("{s:I, s:i, s:I, s:o, s:o, s:b, s:o, s:o}", "index",
                                 (json_int_t)view_index(view), "level", (int)reader_meta(reader)->level,
                                 "hosts", (json_int_t)self.hosts, "histories", self.histories, "kept",
                                 self.kept, "is_kept_cut", (int)self.is_kept_cut, "suspended_plans",
                                 list_suspended_plans(view), "held_switches", list_held_switches(view)),
                       out, error);
}

#define WHICH_HOSTS SHAPE_COUNT("hosts"), SHAPE_TEXTS("host_ids", .help = "the first three")

static const struct field version_fields[] = {
    SHAPE_TEXT("artifact"),
    SHAPE_TEXT("has", .help = "the hosts' version, or `no version`"),
    SHAPE_TEXT("planned", .help = "the version that this cluster's plans want"),
    SHAPE_TEXT("plan_id", .help = "empty if the artifact has no plan at all"),
    SHAPE_YES_NO("may_return",
                 .help = "a retry of that plan moves the hosts; no_rollback can't be in the way"),
    SHAPE_YES_NO("has_plan", .help = "this cluster has a plan of the hosts' version"),
    SHAPE_YES_NO("is_withdrawn", .help = "this cluster has rolled the hosts' version back"),
    SHAPE_YES_NO("is_ordered", .help = "the move was ordered after the recovery, so adopted hosts make it"),
    WHICH_HOSTS,
};
static const struct schema version_shape = SHAPE("adoption version", version_fields);
static const struct field switch_fields[] = {
    SHAPE_TEXT("name"),
    SHAPE_TEXT("flags", .help = "the keys that differ because of it, with commas"),
    SHAPE_YES_NO("is_defined", .help = "in this cluster", OR_LEFT_OUT),
    SHAPE_YES_NO("is_active", .help = "in this cluster, for other flags", OR_LEFT_OUT),
    SHAPE_YES_NO("is_ordered", .help = "it was activated or reset here after the recovery"),
    WHICH_HOSTS,
};
static const struct schema switch_shape = SHAPE("adoption switch", switch_fields);
static const struct field flag_fields[] = {
    SHAPE_TEXT("scope", .help = "the environment of these hosts, as KEY=VALUE", OR_LEFT_OUT),
    SHAPE_TEXT("key"),
    SHAPE_TEXT("on_hosts",
               .help = "its value as JSON; else `absent`, `disabled`, `unknown`, or `other`, as for rules"),
    WHICH_HOSTS,
};
static const struct schema flag_shape = SHAPE("adoption flag", flag_fields);
static const struct field settings_fields[] = {
    SHAPE_TEXT("artifact"),
    SHAPE_TEXT("scope", .help = "KEY=VALUE,...; empty: all hosts"),
    WHICH_HOSTS,
};
static const struct schema lost_settings_shape = SHAPE("adoption settings", settings_fields);
static const struct field history_fields[] = {
    SHAPE_TEXT("cluster_id", .help = "for POST /v1/fleet/adopt"),
    SHAPE_YES_NO("is_adopted"),
    SHAPE_YES_NO("is_refused", .help = "it is another cluster: hosts that the backup knows get only new kill "
                                       "switches, and others nothing"),
    SHAPE_COUNT("hosts", .help = "that are still ahead"),
    SHAPE_COUNT("hosts_with_other_flags"),
    SHAPE_COUNT("hosts_without_details", .help = "of those: their agents are too old, or have yet to answer"),
    SHAPE_YES_NO("is_cut", .help = "there may be more differences than these lists have"),
    SHAPE_LIST("versions", version_shape),
    SHAPE_LIST("switches_on_hosts", switch_shape, .help = "that only the hosts remember as active"),
    SHAPE_LIST("switches_in_cluster", switch_shape, .help = "that are active here, and not on the hosts"),
    SHAPE_LIST("flags", flag_shape),
    SHAPE_LIST("settings", lost_settings_shape, .help = "of which the hosts have a revision that was lost"),
};
static const struct schema history_shape = SHAPE("adoption history", history_fields);
static const struct field kept_fields[] = {
    SHAPE_TEXT("artifact"),
    SHAPE_TEXT("has", .help = "the hosts' version, or `no version`"),
    SHAPE_TEXT("sha256", .help = "of its archive; older agents don't tell", OR_NULL),
    SHAPE_TEXT("plan_id", .help = "that wants another version, and doesn't move them", OR_NULL),
    SHAPE_YES_NO("is_compared", .help = "false: `plan_id` is unknown, since only 1,000 hosts are compared"),
    WHICH_HOSTS,
};
static const struct schema kept_shape = SHAPE("adoption kept version", kept_fields);
static const struct field adoption_fields[] = {
    SHAPE_COUNT("index"),
    SHAPE_COUNT("level"),
    SHAPE_COUNT("hosts", .help = "on record, ahead or not"),
    SHAPE_LIST("histories", history_shape),
    SHAPE_LIST("kept", kept_shape, .help = "versions that hosts have kept since a recovery, adopted or not"),
    SHAPE_YES_NO("is_kept_cut", .help = "`kept` is full, and lacks some hosts"),
    SHAPE_TEXTS(
        "suspended_plans",
        .help = "unfinished in the restored backup, even if they were cancelled since; about 200 at most"),
    SHAPE_TEXTS("held_switches",
                .help = "inactive, but until adoption nodes answer programs as if they were active"),
};
const struct schema adoption_shape = SHAPE("adoption", adoption_fields);

/* --- without a search --- */

enum error_code view_recovery(struct view *view, json_t **out, struct error *error)
{
    const struct reader reader = view_reader(view);
    return view_answer(view,
                       json_pack("{s:b, s:b}", "awaits_adoption", (int)adoption_is_due(reader),
                                 "may_keep_versions", (int)adoption_has_kept_versions(reader)),
                       out, error);
}

static const struct field recovery_fields[] = {
    SHAPE_YES_NO("awaits_adoption",
                 .help = "the cluster was restored, and gives its hosts only new kill switches"),
    SHAPE_YES_NO("may_keep_versions", .help = "false: `kept` of GET /v1/fleet/adoption is empty"),
};
const struct schema fleet_recovery_shape = SHAPE("fleet recovery", recovery_fields);
