/* Monitors as JSON, and as a list of what the leader has to do for them. */
#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/schema/json_text.h"
#include "fsm/flags/flag.h"
#include "fsm/fleet/adoption.h"
#include "fsm/fleet/evidence.h"
#include "fsm/rollout/kinds/kinds.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/view/plan_outlook.h"
#include "fsm/rollout/view/plan_view.h"
#include "fsm/rollout/view/view.h"

/* --- tasks --- */

/* What the flag says, where it is set: a text like "0.15". One that isn't a rate doesn't count. */
static void fill_from_flags(struct view *view, struct arena *arena, struct monitor_settings *settings)
{
    struct flag flag;
    struct flag_evaluation now;
    struct monitor_settings set = {0};
    struct error error = {0};
    const struct reader reader = view_reader(view);
    if (!flag_read(reader, FLAG_ERROR_THRESHOLD, arena, &flag) ||
        !flag_evaluate(reader, FLAG_ERROR_THRESHOLD, arena, &now))
        return;
    SCOPED_BYTES(text, 0);
    if (value_to_line(now.value, &text)) {
        const char *line = arena_text(arena, (const char *)text.data, text.length);
        const size_t length = strlen(line);
        if (length >= 2 && line[0] == '"')
            line = arena_text(arena, line + 1, length - 2);
        if (monitor_setting_read(&set, FLAG_ERROR_THRESHOLD, line, arena, &error) == ERROR_OK)
            monitor_settings_fill(settings, &set);
    }
}

static void fill_task(struct view *view, struct arena *arena, const struct plan *plan,
                      struct monitor_task *out)
{
    struct monitor monitor;
    *out = (struct monitor_task){.plan_id = plan->plan_id,
                                 .stage_id = plan_current_stage_id(plan),
                                 .artifact = plan->artifact.name,
                                 .version = plan->artifact.version,
                                 .previous_version = plan->artifact.previous_version,
                                 .settings = plan->monitor.settings};
    out->stage = monitor_scope(plan, &out->hosts);
    out->is_guarded = plan_is_guarded(plan);
    out->old_name = plan_kind(plan)->old_name;
    out->new_name = plan_kind(plan)->new_name;
    out->prometheus = plan->guard.spec.prometheus;
    out->plan_began_ms = plan->stages[0].opened_ms;
    out->has_served = plan->guard.score.seen.requests > 0;
    out->has_detail = plan->guard.score.detail.applies;
    out->is_old_sick = plan->guard.score.detail.old_sick_ms != 0;
    out->accepts_old_sick = plan->guard.score.detail.accepts_old_sick;
    out->baseline = (struct monitor_counts){plan->guard.score.detail.recent.errors,
                                            plan->guard.score.detail.recent.requests};
    out->canary = plan->current == 0 ? plan->guard.score.detail.signs.host : NULL;
    if (out->is_guarded)
        out->stage = plan_exposed(plan) > MONITOR_GUARDED_HOSTS_MAX ? plan->current : PLAN_STAGE_NONE;
    if (monitor_read(view_reader(view), plan->plan_id, arena, &monitor) &&
        monitor_current(view_reader(view), plan, &monitor) && monitor.watch.phase != MONITOR_ESCALATED) {
        out->watch = monitor.number;
        out->began_ms = monitor.watch.started_ms;
        out->passed = monitor.watch.phase == MONITOR_PASSED;
        out->over = !monitor_watch_goes_on(&monitor.watch);
        out->next_number = monitor.watch.checks + 1;
        out->next_ms = monitor.watch.next_ms;
        out->settings = monitor.watch.settings;
        return;
    }
    fill_from_flags(view, arena, &out->settings);
}

struct watched {
    struct arena *arena;
    const char *plan_ids[MONITOR_TASKS_MAX];
    uint32_t count;
};

static bool gather_plan(void *context, struct span key, struct span value)
{
    struct watched *watched = context;
    (void)value;
    watched->plan_ids[watched->count++] =
        arena_text(watched->arena, (const char *)key.data + 1, key.bytes - 1);
    return watched->count < MONITOR_TASKS_MAX;
}

uint32_t view_monitor_tasks(struct view *self, const char *after, struct arena *arena,
                            struct monitor_task *out)
{
    const struct store_key all = monitor_plan_key(""), limit = store_key_after(&all);
    struct store_key first = monitor_plan_key(after);
    struct watched watched = {.arena = arena};
    uint32_t count = 0;
    if (adoption_is_due(view_reader(self)))
        return 0;
    store_key_append_u8(&first, 0);
    view_scan_range(self, &first, &limit, false, gather_plan, &watched);
    for (uint32_t i = 0; i < watched.count; i++) {
        struct plan plan;
        if (plan_read_any(view_reader(self), watched.plan_ids[i], arena, &plan))
            fill_task(self, arena, &plan, &out[count++]);
    }
    return count;
}

struct versions {
    struct reader reader;
    monitor_version_fn *visit;
    void *context;
};

static bool visit_version(void *context, struct span key, struct span value)
{
    const struct versions *versions = context;
    struct plan plan;
    SCOPED_ARENA(arena, PLAN_ARENA_BYTES);
    const char *both = arena_text(&arena, value.data, value.bytes),
               *plan_id = arena_text(&arena, (const char *)key.data + 1, key.bytes - 1);
    const size_t name = strcspn(both, "/");
    if (both[name] == '/')
        versions->visit(versions->context, arena_text(&arena, both, name), both + name + 1);
    else if (plan_read(versions->reader, plan_id, &arena, &plan)) /* an old key has no value */
        versions->visit(versions->context, plan.artifact.name, plan.artifact.version);
    return true;
}

void view_monitor_versions(struct view *self, monitor_version_fn *visit, void *context)
{
    const struct store_key all = monitor_plan_key("");
    struct versions versions = {.reader = view_reader(self), .visit = visit, .context = context};
    view_scan(self, &all, false, visit_version, &versions);
}

struct hosts {
    monitor_host_fn *visit;
    void *context;
    size_t head;
};

static bool visit_host(void *context, struct span key, struct span value)
{
    const struct hosts *hosts = context;
    char host[NAME_BYTES_MAX + 1];
    const size_t length = key.bytes - hosts->head;
    (void)value;
    CHECK(key.bytes > hosts->head && length <= NAME_BYTES_MAX, "a node's name of %zu bytes", length);
    memcpy(host, (const char *)key.data + hosts->head, length);
    host[length] = '\0';
    return hosts->visit(hosts->context, host);
}

void view_monitor_hosts(struct view *self, const struct monitor_task *task, monitor_host_fn *visit,
                        void *context)
{
    const bool whole = task->stage == PLAN_STAGE_NONE;
    const enum node_state state = task->is_rolled_back ? NODE_REVERTED : NODE_ACTIVATED;
    const struct store_key prefix = whole ? plan_state_prefix(task->plan_id, state)
                                          : plan_state_key(task->plan_id, state, task->stage, "");
    /* with the whole plan's hosts the stage stands in front of each name */
    struct hosts hosts = {.visit = visit, .context = context, .head = prefix.length + (whole ? 2 : 0)};
    view_scan(self, &prefix, false, visit_host, &hosts);
}

uint64_t view_monitor_host_since(struct view *self, const char *plan_id, const char *host)
{
    const struct store_key key = plan_node_key(plan_id, host);
    struct plan_node node;
    SCOPED_ARENA(arena, NODE_ARENA_BYTES);
    return view_get_record(self, &key, &plan_node_schema, &arena, &node) && node.state == NODE_ACTIVATED &&
                   node.exposed
               ? node.activated_ms
               : 0;
}

enum monitor_side view_monitor_host_side(struct view *self, const char *plan_id, const char *host)
{
    const struct store_key key = plan_node_key(plan_id, host);
    struct plan_node node;
    SCOPED_ARENA(arena, NODE_ARENA_BYTES);
    const bool is_known = view_get_record(self, &key, &plan_node_schema, &arena, &node);
    if (!is_known || node.is_shielded)
        return is_known ? SIDE_OF_OTHER_PLAN : SIDE_UNKNOWN;
    if (node.state == NODE_ACTIVATED && node.exposed)
        return SIDE_NEW;
    return node.state == NODE_OFFERED || node.state == NODE_FAILED || node.budget.slot == SLOT_SWITCHING
               ? SIDE_UNKNOWN
               : SIDE_OLD;
}

bool view_monitor_has_host(struct view *self, const char *plan_id, const char *host)
{
    const struct store_key key = plan_node_key(plan_id, host);
    return reader_has(view_reader(self), &key);
}

bool view_monitor_host_is_switching(struct view *self, const char *host_id, const char *artifact)
{
    struct host host;
    SCOPED_ARENA(arena, PLAN_ARENA_BYTES);
    const struct host_artifact *row =
        host_read(view_reader(self), host_id, &arena, &host) && host.silent_ms == 0
            ? host_artifact(&host, artifact)
            : NULL;
    return row != NULL && evidence_is_switching(row);
}

uint64_t view_monitor_count_neighbours(struct view *self, const struct monitor_task *task,
                                       const char *host_id, uint64_t time_ms)
{
    struct host host;
    SCOPED_ARENA(arena, PLAN_ARENA_BYTES);
    const struct host_artifact *row =
        host_read(view_reader(self), host_id, &arena, &host) ? host_artifact(&host, task->artifact) : NULL;
    return row != NULL ? evidence_count_neighbours(&host, row, time_ms, task->settings.interval_ms) : 0;
}

enum error_code view_monitor_artifact(struct view *self, const char *plan_id, struct arena *arena,
                                      struct plan_artifact *out, struct error *error)
{
    struct plan plan;
    const enum error_code code = plan_find(self, plan_id, arena, &plan, error);
    if (code == ERROR_OK)
        *out = plan.artifact;
    return code;
}

/* --- for people --- */

static json_t *time_of(struct view *view, uint64_t time_ms)
{
    return json_of_time(store_wall_ms(reader_meta(view_reader(view)), time_ms));
}

/* NULL: there was no check yet, or the last one found no harm but was unmeasured */
static const char *decision_of(const struct plan *plan, const struct monitor *monitor)
{
    const struct monitor_watch *watch = &monitor->watch;
    if (plan_has_early_errors(plan, monitor))
        return monitor_decision_names[MONITOR_DEGRADE];
    const bool unknown = watch->checks == 0 || (watch->unmeasured && watch->decision == MONITOR_HEALTHY);
    return unknown ? NULL : monitor_decision_names[watch->decision];
}

static json_t *checks_json(struct view *view, const struct monitor_watch *watch)
{
    json_t *checks = json_array();
    for (size_t i = 0; i < watch->window_count; i++) {
        const struct monitor_seen *seen = &watch->window[i];
        json_array_append_new(
            checks, json_pack("{s:o, s:I, s:I, s:b, s:b, s:s, s:b}", "time", time_of(view, seen->time_ms),
                              "errors", (json_int_t)seen->errors, "requests", (json_int_t)seen->requests,
                              "probe_ok", !seen->probe_failed, "failed", seen->failed, "decision",
                              monitor_decision_names[seen->decision], "unmeasured", seen->unmeasured));
    }
    return checks;
}

static json_t *value_json(uint64_t value)
{
    return value == SIGNAL_NO_VALUE ? json_null() : json_integer((json_int_t)value);
}

static json_t *signals_json(struct view *view, const struct plan *plan, const struct monitor *monitor)
{
    const struct monitor_signals signals = plan_list_signals(view_reader(view), plan, monitor);
    json_t *list = json_array();
    for (size_t i = 0; i < signals.count; i++) {
        const struct monitor_signal *signal = &signals.all[i];
        json_array_append_new(
            list,
            json_pack("{s:s, s:o, s:o, s:o, s:s, s:s}", "name", signal_kind_names[signal->kind], "value",
                      value_json(signal->value), "baseline", value_json(signal->baseline), "limit",
                      value_json(signal->limit), "verdict", signal_verdict_names[signal->verdict], "action",
                      signal_action_names[signal->action]));
    }
    return list;
}

/* One that a paused or ended plan has left watches nothing. */
static const char *state_of(struct view *view, const struct plan *plan, const struct monitor *self)
{
    const uint32_t phase = self->watch.phase;
    const bool left = phase == MONITOR_WATCHING && !monitor_current(view_reader(view), plan, self);
    return monitor_phase_names[left ? MONITOR_STOPPED : phase];
}

static json_t *monitor_json(struct view *view, const struct plan *plan, const struct monitor *self,
                            struct arena *arena)
{
    const struct monitor_watch *watch = &self->watch;
    const char *name = plan_switch(view_reader(view), plan, &watch->settings, arena);
    const uint64_t until_ms = watch->from_ms + watch->settings.watch_ms;
    json_t *json = json_pack(
        "{s:s, s:s, s:s, s:s, s:s, s:s?, s:s?, s:o, s:I, s:I, s:I, s:o, s:o, s:o, s:o, s:s?, s:b, s:s?, "
        "s:s?, "
        "s:s, s:o, s:o, s:b}",
        "plan_id", self->plan_id, "stage_id", plan->stages[self->stage].spec.stage_id, "artifact",
        plan->artifact.name, "version", plan->artifact.version, "state", state_of(view, plan, self),
        "decision", decision_of(plan, self), "reason", watch->reason, "error_rate_bps",
        watch->rated && !watch->unmeasured ? json_integer((json_int_t)watch->error_rate_bps) : json_null(),
        "failure_count", (json_int_t)watch->failures, "checks", (json_int_t)watch->checks, "gaps",
        (json_int_t)watch->gaps, "started_at", time_of(view, watch->started_ms), "next_check_at",
        time_of(view, watch->next_ms), "watch_until", time_of(view, until_ms), "ended_at",
        time_of(view, watch->ended_ms), "kill_switch", name, "acknowledged", self->acknowledged, "ended_by",
        self->ended_by, "end_reason", self->end_reason, "pattern", monitor_pattern(watch), "settings",
        schema_to_json(&monitor_settings_schema, &watch->settings), "recent_checks", checks_json(view, watch),
        "unmeasured", watch->unmeasured);
    json_object_set_new(json, "signals", signals_json(view, plan, self));
    return view_shown(view, json, "the monitor of plan", self->plan_id);
}

json_t *monitor_summary(struct view *self, const struct plan *plan, struct arena *arena)
{
    static const char *const gates[] = {"none", "closed", "open"};
    struct monitor monitor;
    if (plan->monitor.gate == PLAN_UNWATCHED)
        return json_null();
    const bool there = monitor_read(view_reader(self), plan->plan_id, arena, &monitor);
    return json_pack("{s:s, s:s?, s:s?, s:s?}", "gate", gates[plan->monitor.gate], "state",
                     there ? state_of(self, plan, &monitor) : NULL, "decision",
                     there ? decision_of(plan, &monitor) : NULL, "reason",
                     there ? monitor.watch.reason : NULL);
}

static json_t *monitor_item(void *context, struct view *view, struct span key, struct span value,
                            struct arena *arena)
{
    struct monitor self;
    struct plan plan;
    (void)context;
    (void)key;
    if (!view_unpack(view, &monitor_schema, value, arena, &self) ||
        !plan_read(view_reader(view), self.plan_id, arena, &plan) || self.stage >= plan.stage_count)
        return NULL;
    return monitor_json(view, &plan, &self, arena);
}

enum error_code view_monitors(struct view *self, const struct page *page, struct json_t **out,
                              struct error *error)
{
    const struct store_key prefix = store_key1('w', span_of(NULL, 0));
    return view_page(self, &prefix, page, monitor_item, NULL, out, error);
}

enum error_code view_monitor(struct view *self, const char *plan_id, struct json_t **out, struct error *error)
{
    struct plan plan;
    struct monitor monitor;
    SCOPED_ARENA(arena, 2 * PLAN_ARENA_BYTES);
    enum error_code code = plan_find(self, plan_id, &arena, &plan, error);
    if (code == ERROR_OK && monitor_read(view_reader(self), plan_id, &arena, &monitor)) {
        json_t *json = monitor_json(self, &plan, &monitor, &arena);
        code = view_result(self, error);
        if (code == ERROR_OK)
            *out = json;
        else
            json_decref(json);
    } else if (code == ERROR_OK) {
        code = view_result(self, error);
        if (code == ERROR_OK)
            code = error_set(error, ERROR_NOT_FOUND, "no monitor has watched plan \"%s\" yet%s", plan_id,
                             plan.monitor.gate == PLAN_UNWATCHED ? "; it was created without one" : "");
    }
    return code;
}
