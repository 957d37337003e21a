#include "fsm/fleet/restart.h"

#include <string.h>

#include "fsm/fleet/stored/restart_record.h"
#include "fsm/rollout/kinds/kinds.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"

/* --- a plan as a restart --- */

struct restart_request restart_request_of(const struct plan *plan)
{
    const struct plan_target *scope = &plan->stages[0].spec.target;
    return (struct restart_request){.artifact = plan->artifact.name,
                                    .reason = plan->reason,
                                    .labels = scope->labels,
                                    .label_count = scope->label_count,
                                    .max_parallel = plan->guard.spec.max_parallel,
                                    .healthy_seconds = plan->guard.spec.prove_seconds,
                                    .despite_one_per = plan->budget.despite_one_per,
                                    .host_id = plan->start.host_id,
                                    .revision = plan->start.revision,
                                    .is_undo = plan->start.is_undo,
                                    .despite_adopted = plan->start.despite_adopted,
                                    .despite_drain = plan->budget.despite_drain,
                                    .despite_window = plan->budget.despite_window};
}

static uint64_t find_state_ms(struct reader reader, uint64_t plan_ms)
{
    return reader.view != NULL ? store_time_ms(reader_meta(reader), plan_ms) : plan_ms;
}

struct restart restart_of_plan(struct reader reader, const struct plan *plan, bool names, struct arena *arena)
{
    const struct plan_start *start = &plan->start;
    const struct start_census census = start_count_hosts(reader, plan, names, arena);
    const uint64_t waiting = start->marks[START_MARK_WAITS];
    return (struct restart){
        .request = restart_request_of(plan),
        .restart_id = plan->plan_id,
        .started_by = plan->created_by,
        .environment = start->environment,
        .phase = start->phase,
        .stop = start->stop,
        .why_stopped = start->why_stopped,
        .is_rolled_back = plan->phase == PLAN_ROLLED_BACK,
        .is_automatic = start->is_automatic,
        .joins_rollback = start_plan_joins_rollback(plan),
        .has_met_trouble = start->has_met_trouble || start->was_hopeless,
        .is_open = !plan_phase_terminal(plan->phase),
        .has_reached_hosts = plan_sum(plan, NODE_ACTIVATED) > 0,
        .may_continue = start->phase == RESTART_STOPPED && !start->is_retired && plan_is_offering(plan),
        .has_continued = start->has_continued,
        .is_repair = start->is_repair,
        .is_at_work = start->phase == RESTART_RUNNING && (waiting == 0 || census.current.count > waiting),
        .started_ms = find_state_ms(reader, plan->created_ms),
        .updated_ms = find_state_ms(reader, plan->updated_ms),
        .restarted = census.restarted,
        .current = census.current,
        .failed = census.failed,
        .skipped = census.skipped};
}

bool restart_plan_is_idle(const struct plan *plan)
{
    return plan->start.is_automatic && plan->start.phase != RESTART_STOPPED &&
           plan->node_count == plan->outside.state[NODE_PENDING];
}

const char *restart_scoped_name(const struct restart *self, struct arena *arena)
{
    return self->environment == NULL
               ? self->request.artifact
               : arena_printf(arena, "%s@%s", self->request.artifact, self->environment);
}

bool restart_can_resume(const struct restart *self)
{
    return self->phase == RESTART_STOPPED && self->stop != STOP_FOR_GOOD;
}

/* --- finding them --- */

static bool read_by_id(struct reader reader, const char *plan_id, struct arena *arena, struct restart *out)
{
    struct plan plan;
    if (!start_plan_read(reader, plan_id, arena, &plan))
        return false;
    *out = restart_of_plan(reader, &plan, false, arena);
    return true;
}

bool restart_read_change(struct reader reader, const char *plan_id, struct arena *arena, struct restart *out)
{
    struct plan plan;
    if (!start_plan_read(reader, plan_id, arena, &plan))
        return false;
    const struct start_ids group = start_read_ids(reader, start_group_key(plan.start.group), arena);
    return read_by_id(reader, restart_plan_is_idle(&plan) && group.count > 1 ? group.ids[1] : plan_id, arena,
                      out);
}

static void add_newest(struct reader reader, const char *name, struct arena *arena, struct restarts *found)
{
    const struct start_ids newest = start_read_ids(reader, start_newest_key(name), arena);
    for (uint32_t i = 0; i < found->count && newest.count > 0; i++)
        if (strcmp(found->all[i].restart_id, newest.ids[0]) == 0)
            return;
    found->count += newest.count > 0 ? read_by_id(reader, newest.ids[0], arena, &found->all[found->count])
                                     : older_describe(reader, name, arena, &found->all[found->count]);
}

struct restarts restart_read_all(struct reader reader, const char *artifact, struct arena *arena)
{
    const struct environments environments = environments_read(reader, arena);
    const struct start_ids busy = start_read_ids(reader, start_busy_key(artifact), arena);
    struct restarts found = {.all =
                                 arena_new(arena, (busy.count + environments.count + 1) * sizeof *found.all)};
    for (size_t i = 0; i < busy.count; i++) {
        struct plan plan;
        if (start_plan_read(reader, busy.ids[i], arena, &plan) && !plan.start.is_retired &&
            plan.start.phase != RESTART_COMPLETED && !restart_plan_is_idle(&plan))
            found.all[found.count++] = restart_of_plan(reader, &plan, false, arena);
    }
    for (uint32_t i = PRODUCTION; i == PRODUCTION || i < environments.count; i++)
        add_newest(reader, environment_qualify(&environments, i, artifact, arena), arena, &found);
    return found;
}

/* Below level 8, the first that isn't completed wins, and production's comes first. */
static bool is_preferred(struct reader reader, const struct restart *one, const struct restart *other,
                         bool wants_stopped)
{
    const bool is_newer = one->started_ms > other->started_ms;
    if (reader_meta(reader)->level < LEVEL_8)
        return other->phase == RESTART_COMPLETED && (one->phase != RESTART_COMPLETED || is_newer);
    const int stopped = wants_stopped ? 3 : 1,
              rank = one->phase == RESTART_RUNNING ? 2 : stopped * restart_can_resume(one),
              other_rank = other->phase == RESTART_RUNNING ? 2 : stopped * restart_can_resume(other);
    return rank != other_rank ? rank > other_rank : is_newer;
}

/* @param name  NULL: in any environment */
static bool choose(struct reader reader, const struct restart_verb *verb, const char *name,
                   struct arena *arena, struct restart *out)
{
    const struct restarts found = restart_read_all(reader, verb->artifact, arena);
    const struct restart *best = NULL;
    for (const struct restart *each = found.all; each < found.all + found.count; each++)
        if ((name == NULL || strcmp(restart_scoped_name(each, arena), name) == 0) &&
            (verb->restart_id == NULL || strcmp(each->restart_id, verb->restart_id) == 0) &&
            (best == NULL || is_preferred(reader, each, best, verb->wants_stopped)))
            best = each;
    if (best != NULL)
        *out = *best;
    return best != NULL;
}

bool restart_find(struct reader reader, const struct restart_verb *verb, struct arena *arena,
                  struct restart *out)
{
    if (name_valid(verb->restart_id) && read_by_id(reader, verb->restart_id, arena, out))
        return strcmp(out->request.artifact, verb->artifact) == 0;
    return choose(reader, verb,
                  verb->scope_count > 0
                      ? environment_name_in(reader, verb->artifact, verb->scope, verb->scope_count, arena)
                      : NULL,
                  arena, out);
}

static const char *strip_environment(const char *name, struct arena *arena)
{
    return arena_text(arena, name, strcspn(name, "@"));
}

bool restart_read(struct reader reader, const char *name, struct arena *arena, struct restart *out)
{
    return choose(reader, &(struct restart_verb){.artifact = strip_environment(name, arena)}, name, arena,
                  out);
}

void restart_name_hosts(struct reader reader, struct restart *self, struct arena *arena)
{
    struct plan plan;
    if (start_plan_read(reader, self->restart_id, arena, &plan))
        *self = restart_of_plan(reader, &plan, true, arena);
}

static bool has_same_labels(const struct restart_request *a, const struct restart_request *b)
{
    return a->label_count == b->label_count &&
           candidate_has_labels(&(struct candidate){.labels = a->labels, .label_count = a->label_count},
                                b->labels, b->label_count);
}

/* A change of settings meets only those of its scope, and a restart only other restarts. At level 7, all meet. */
static bool is_rival(struct reader reader, const struct restart_request *request, const struct restart *other,
                     struct arena *arena)
{
    if (reader_meta(reader)->level >= LEVEL_8 &&
        (request->revision != NULL || other->request.revision != NULL)) {
        const struct restart_request own = restart_narrow(reader, request, arena),
                                     its = restart_narrow(reader, &other->request, arena);
        return request->revision != NULL && other->request.revision != NULL && has_same_labels(&own, &its);
    }
    if (reader_meta(reader)->level >= LEVEL_8 && request->host_id != NULL && other->phase == RESTART_STOPPED)
        return text_same(request->host_id, other->request.host_id);
    const char *name =
        environment_name_in(reader, request->artifact, request->labels, request->label_count, arena);
    return strcmp(restart_scoped_name(other, arena), name) == 0 ||
           (other->phase != RESTART_COMPLETED &&
            (restart_reaches_all_environments(reader, request, arena) ||
             restart_reaches_all_environments(reader, &other->request, arena)));
}

struct restarts restart_find_rivals(struct reader reader, const struct restart_request *request,
                                    struct arena *arena)
{
    struct restarts found = restart_read_all(reader, request->artifact, arena);
    const uint32_t count = found.count;
    found.count = 0;
    for (uint32_t i = 0; i < count; i++)
        if (is_rival(reader, request, &found.all[i], arena))
            found.all[found.count++] = found.all[i];
    return found;
}

struct store_key restart_names_prefix(struct reader reader)
{
    return reader_meta(reader)->level >= LEVEL_8 ? start_newest_key("") : older_key("");
}

struct walk {
    struct reader reader;
    size_t head;
    void (*visit)(void *context, const struct restart *restart, struct arena *arena);
    void *context;
};

static bool visit_name(void *context, struct span key, struct span value)
{
    const struct walk *self = context;
    (void)value;
    SCOPED_ARENA(arena, PLAN_LINEUP_BYTES);
    const char *name = arena_text(&arena, (const char *)key.data + self->head, key.bytes - self->head);
    const struct restarts found = restart_read_all(self->reader, strip_environment(name, &arena), &arena);
    for (const struct restart *each = found.all; each < found.all + found.count; each++)
        if (strcmp(restart_scoped_name(each, &arena), name) == 0)
            self->visit(self->context, each, &arena);
    return true;
}

void restart_visit_all(struct reader reader,
                       void (*visit)(void *context, const struct restart *restart, struct arena *arena),
                       void *context)
{
    const struct store_key all = restart_names_prefix(reader);
    reader_scan(reader, &all, false, visit_name, &(struct walk){reader, all.length, visit, context});
}

/* --- their records --- */

void restart_note_newest(struct apply *apply, const struct restart *self)
{
    const char *id = self->restart_id;
    start_write_ids(apply, start_newest_key(restart_scoped_name(self, apply->arena)),
                    &(struct start_ids){&id, 1});
}

void restart_record_event(struct apply *apply, const struct restart *self, const char *event_name,
                          const char *action, enum audit_outcome outcome, const char *reason)
{
    const bool is_plain = self->request.revision == NULL;
    const char *labels =
        is_plain ? NULL : plan_labels_join(self->request.labels, self->request.label_count, apply->arena);
    const struct field_pair all[] = {
        {"carries", is_plain ? NULL : "settings"},
        {"failed", apply_number(apply, self->failed.count)},
        {"labels", labels != NULL ? audit_value_text(apply->arena, span_text(labels)) : NULL},
        {"restart_id", self->restart_id},
        {"restarted", apply_number(apply, self->restarted)},
        {"skipped", apply_number(apply, self->skipped.count)}};
    struct field_pair fields[sizeof all / sizeof all[0]];
    size_t count = 0;
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
        if (all[i].value != NULL)
            fields[count++] = all[i];
    apply_record(apply, &(struct audit_record){.category = AUDIT_ROLLOUT,
                                               .outcome = outcome,
                                               .event_name = event_name,
                                               .action = action,
                                               .reason = reason,
                                               .resource_type = "artifact",
                                               .resource = restart_scoped_name(self, apply->arena),
                                               .fields = fields,
                                               .field_count = count});
}
