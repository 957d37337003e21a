#include "fsm/rollout/wanted/seat.h"

#include <string.h>

#include "fsm/cluster/migration.h"
#include "fsm/environment.h"
#include "fsm/fleet/host_status.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"

bool seat_is_late(const struct seat *seat)
{
    return seat->node.late_ms > seat->plan->retried_ms;
}

/* A version that the host gave up, and that runs after a retry, counts again. */
static bool has_come_up(const struct seats *self, const struct plan *plan)
{
    return self->row != NULL && !self->row->told.failed &&
           version_same(self->is.on, plan->artifact.version) && !self->row->told.by_hand;
}

static struct wanted_plan plan_seen(const struct seats *self, const struct seat *seat)
{
    const struct plan *plan = seat->plan;
    const struct candidate who = candidate_host(plan, &self->host);
    const struct plan_node *node = &seat->node;
    const bool ran =
        seat->there && (node->ran || node->state == NODE_ACTIVATED || node->state == NODE_REVERT_OFFERED);
    const bool is_automatic = plan_was_moved_automatically(plan);
    struct wanted_plan seen = {
        .plan_id = plan->plan_id,
        .version = plan->artifact.version,
        .previous_version = plan->artifact.previous_version,
        .phase = plan->superseded_by != NULL ? PLAN_ROLLED_BACK : plan->phase,
        .is_superseded = plan->superseded_by != NULL,
        .is_on_trial = plan_is_guarded(plan) && plan->phase != PLAN_COMPLETED,
        .uninstalls = plan_is_guarded(plan) && !plan->guard.has_completed,
        .may_be_innocent = plan->current > 0 && is_automatic,
        .is_automatic = is_automatic,
        .is_suspended = self->plans[seat - self->all].is_suspended,
        .no_rollback = plan->artifact.no_rollback,
        .despite_no_rollback = plan->despite_no_rollback,
        .checks_previous = !plan_has_old_rules(plan) || self->is_migrated,
        .halted = plan_halted(plan) || plan_is_frozen(plan),
        .keeps = plan->revert.state == REVERT_KEPT,
        .started_ms = plan->stages[0].opened_ms,
        .ordered_ms = plan->start_ms != 0 ? plan->created_ms : plan->stages[0].opened_ms,
        .retried_ms = plan->retried_ms,
        .ended_ms = plan->ended_ms,
        .repeated_ms = plan->repeated_ms,
        .had_turn = seat->there && (ran || node->state == NODE_OFFERED ||
                                    (seat_is_late(seat) && self->row != NULL &&
                                     version_same(self->row->plan_id, plan->plan_id))),
        .ran = ran,
        .failed_ms = seat->there && !has_come_up(self, plan) ? node->failed_ms : 0,
    };
    if (guard_sends_back(plan, self->host.host_id) && !plan_stages_flags(plan))
        seen.failed_ms = UINT64_MAX; /* as if it had given the version up, whatever a retry says */
    for (size_t i = 0; i < plan->stage_count; i++) {
        const struct wanted_stage stage = {.phase = plan->stages[i].phase,
                                           .opened_ms = plan->stages[i].opened_ms,
                                           .may_have = stage_may_have(plan, i, &who),
                                           .has = stage_has(plan, i, &who)};
        wanted_stage_add(&seen, &stage);
    }
    seen.is_for_others = self->level >= LEVEL_8 && !seen.may_have;
    seen.is_elsewhere = seen.is_for_others && ran && seat->is_elsewhere;
    if ((plan->policy.keeps_to_scope && !seen.may_have) ||
        (seen.is_for_others && (!ran || seen.is_elsewhere)))
        seen.previous_version = NULL;
    return seen;
}

void seat_look(struct seats *self, const struct seat *seat)
{
    self->plans[seat - self->all] = plan_seen(self, seat);
}

struct seat *seat_of(const struct seats *self, const struct wanted_plan *plan)
{
    return plan == NULL ? NULL : &self->all[plan - self->plans];
}

uint64_t seats_moment(struct reader reader, uint64_t time_ms)
{
    return reader.view == NULL ? time_ms : store_wall_ms(reader_meta(reader), time_ms);
}

/* What an earlier machine of this name gave up says nothing about this one. */
static void forget_predecessor(struct seat *seat, uint64_t machine_ms)
{
    if (seat->there && seat->node.failed_ms < machine_ms)
        seat->node.failed_ms = 0;
    if (seat->there && seat->node.late_ms < machine_ms)
        seat->node.late_ms = 0;
}

/* An agent that gives up on its first version has nothing to go back to, and keeps restarting that worker. */
static bool keeps_failed_first_version(const struct seats *self, const struct wanted_plan *plan)
{
    const struct wanted_host *is = &self->is;
    if (is->adopted.version != NULL &&
        plan->ordered_ms <= is->adopted.since_ms) /* the lost history may have uninstalled it */
        return false;
    return plan->uninstalls && wanted_taken_back(plan) && version_same(is->on, "unknown") &&
           self->row->evidence.has_worker && version_same(self->row->plan_id, plan->plan_id) &&
           (is->ran_count == 0 || (is->ran_count == 1 && version_same(is->ran[0], plan->version)));
}

static bool has_left_environment(struct reader reader, const struct host *host, const struct plan *plan)
{
    const struct plan_target *target = &plan->stages[0].spec.target;
    const struct candidate who = {.labels = host->labels, .label_count = host->label_count};
    return !candidate_has_labels(&who, target->labels, target->label_count) &&
           environment_withholds(reader, target->labels, target->label_count, host->labels,
                                 host->label_count);
}

void seats_begin(struct reader reader, struct arena *arena, const char *artifact, size_t plans_max,
                 const struct host *host, struct seats *out)
{
    const size_t rows_bytes = host->artifact_count * sizeof *host->artifacts;
    *out = (struct seats){.host = *host, .level = reader_meta(reader)->level};
    if (rows_bytes > 0)
        out->host.artifacts = memcpy(arena_new(arena, rows_bytes), host->artifacts, rows_bytes);
    out->row = host_artifact(&out->host, artifact);
    out->is = (struct wanted_host){.has_agent = true,
                                   .is_returning =
                                       host_maintenance_of(host, out->row)->state >= MAINTENANCE_UNDRAINING,
                                   .has_nothing = host_row_has_nothing(out->row),
                                   .enrolled_ms = seats_moment(reader, out->host.enrolled_ms)};
    if (out->row != NULL) {
        out->row->offered_ms = seats_moment(reader, out->row->offered_ms);
        out->is.is_pinned = out->row->pin != NULL;
        out->is.ran = out->row->evidence.ran;
        out->is.ran_count = out->row->evidence.ran_count;
        out->is.on = host_version_on(out->row);
        out->is.down_ms = seats_moment(reader, out->row->evidence.down_ms);
        out->is.by_hand_ms = seats_moment(reader, out->row->by_hand_ms);
        out->is.adopted.version = out->row->adopted.version;
        out->is.adopted.since_ms = seats_moment(reader, out->row->adopted.since_ms);
        out->is.adopted.returns_to = out->row->adopted.returns_to;
        out->is.adopted.return_count = out->row->adopted.return_count;
    }
    out->all = arena_new(arena, (plans_max + 1) * sizeof *out->all);
    out->plans = arena_new(arena, (plans_max + 1) * sizeof *out->plans);
}

void seats_extend(struct seats *self, struct reader reader, struct arena *arena, struct plan *plans,
                  size_t plan_count)
{
    for (size_t i = self->count; i < plan_count; i++) {
        struct seat *seat = &self->all[i];
        seat->plan = &plans[i];
        if (plan_has_old_rules(seat->plan) && !self->is_migrated) {
            const struct store_key key = host_key(self->host.host_id);
            self->is_migrated = migration_has_passed(reader, arena, SCHEMA_3, &key);
        }
        seat->there = plan_node_read(reader, seat->plan, self->host.host_id, arena, &seat->node);
        forget_predecessor(seat, seats_moment(reader, self->host.machine_ms));
        seat->is_elsewhere = seat->there && has_left_environment(reader, &self->host, seat->plan);
        seat_look(self, seat);
        if (self->row != NULL && keeps_failed_first_version(self, &self->plans[i]))
            self->is.on = self->plans[i].version;
    }
    self->count = self->total = plan_count;
    wanted_suspend_plans(self->plans, plan_count, &self->is);
}

void seats_add_starts(struct seats *self, struct reader reader, struct arena *arena,
                      struct plan *const *plans, size_t count)
{
    self->total = self->count + count;
    if (count == 0)
        return;
    self->all =
        memcpy(arena_new(arena, self->total * sizeof *self->all), self->all, self->count * sizeof *self->all);
    for (size_t i = 0; i < count; i++) {
        struct seat *seat = &self->all[self->count + i];
        seat->plan = plans[i];
        seat->there = plan_node_read(reader, seat->plan, self->host.host_id, arena, &seat->node);
    }
}

bool seat_has_arrived(const struct seats *self, const struct seat *seat)
{
    return plan_kind(seat->plan)->has_arrived(seat->plan, &seat->node, self->row, self->is.on);
}

struct order seat_read_order(const struct seats *self, const struct seat *seat)
{
    return plan_read_order(seat->plan, &self->host, self->row);
}

bool seats_have_no_later_order(const struct seats *self, const struct seat *seat)
{
    const uint64_t given_ms = seat_read_order(self, seat).given_ms;
    return self->row == NULL || (self->row->offered_ms <= given_ms && self->row->start.given_ms <= given_ms);
}

static bool awaits_repair(const struct seats *self, const struct seat *seat)
{
    for (const struct seat *other = self->all + self->count; other < self->all + self->total; other++)
        if (other != seat && other->there && other->node.state == NODE_PENDING &&
            other->node.stage != PLAN_STAGE_NONE && other->plan->start.is_repair &&
            other->plan->start.phase == RESTART_RUNNING && plan_is_under_way(other->plan) &&
            plan_kind(other->plan)->way_back == BACK_BY_RETURN)
            return self->row != NULL &&
                   (self->row->told.facts.failing == FAILS_NEARLY_ALL || self->row->evidence.down_ms != 0);
    return false;
}

bool seats_blame(const struct seats *self, const struct seat *seat)
{
    if (awaits_repair(self, seat))
        return false;
    /* A rollback takes no host back for its errors, so settings that are on trial there must answer for those. */
    const bool is_on_trial = seat->plan->start.is_new && !seat->plan->start.is_undo && seat->node.unproven &&
                             self->row != NULL && self->row->told.facts.failing == FAILS_NEARLY_ALL;
    for (const struct seat *other = self->all;
         !seats_have_no_later_order(self, seat) && other < self->all + self->total; other++) {
        const uint32_t state = other->node.state;
        if (other->there && seats_have_no_later_order(self, other) && plan_is_under_way(other->plan) &&
            plan_kind(other->plan)->way_back != BACK_NEVER && state != NODE_PENDING && state != NODE_FAILED &&
            state != NODE_SUPERSEDED && !(is_on_trial && plan_is_withdrawn(other->plan)))
            return false;
    }
    return true;
}

const struct plan *seats_find_unproven_settings(const struct seats *self)
{
    for (const struct seat *seat = self->all + self->count; seat < self->all + self->total; seat++)
        if (seat->there && seat->node.state != NODE_SUPERSEDED && plan_is_under_way(seat->plan) &&
            plan_kind(seat->plan)->way_back == BACK_BY_RETURN &&
            (seat_has_arrived(self, seat) ? seat->plan->start.is_new : seat->plan->start.is_undo))
            return seat->plan;
    return NULL;
}

bool seats_read(struct reader reader, struct arena *arena, const char *artifact, struct plan *plans,
                size_t plan_count, const char *host_id, struct seats *out)
{
    struct host host;
    *out = (struct seats){0};
    if (!host_read(reader, host_id, arena, &host))
        return false;
    seats_begin(reader, arena, artifact, plan_count, &host, out);
    seats_extend(out, reader, arena, plans, plan_count);
    return true;
}

struct wanted seats_find_planned(const struct seats *self, struct arena *arena)
{
    struct wanted_plan *plans = arena_new(arena, (self->count + 1) * sizeof *plans);
    struct wanted_host host = self->is;
    host.adopted.version = NULL;
    for (size_t i = 0; i < self->count; i++) {
        plans[i] = self->plans[i];
        plans[i].is_suspended = false;
        plans[i].halted = false;
        if (plans[i].phase == PLAN_ACTIVE || plans[i].phase == PLAN_PAUSED) { /* it would continue */
            plans[i].phase = PLAN_ACTIVE;
            plans[i].has |= plans[i].may_have;
            plans[i].offers |= plans[i].may_have;
        }
    }
    struct wanted wanted = wanted_version(plans, self->count, &host, true);
    /* It would try a version that it has given up again, whenever nothing serves on it. */
    const struct wanted_plan *retry = wanted_find_retry(plans, self->count, &host, RETRY_ANY_OPEN);
    if (retry != NULL && wanted.why == WANTED_RUNS_IT)
        wanted = (struct wanted){.version = retry->version, .by = retry, .why = WANTED_OFFERED};
    wanted.by = wanted.by != NULL ? &self->plans[wanted.by - plans] : NULL;
    wanted.waits_for = NULL;
    return wanted;
}

enum host_action seats_action(const struct seats *self, const struct wanted *wanted)
{
    const bool reverts = wanted_is_rollback(self->plans, self->count, &self->is, wanted);
    return reverts ? HOST_REVERT : HOST_ACTIVATE;
}

bool seats_offered(const struct seats *self, const struct wanted *wanted)
{
    const struct host_artifact *row = self->row;
    const struct wanted_plan *leaves =
        wanted_decider(self->plans, self->count, self->is.on); /* whose rollback may be repeated */
    const enum host_action action = seats_action(self, wanted);
    return row != NULL && version_same(row->version, wanted->version) &&
           version_same(row->plan_id, wanted->by->plan_id) && row->action == (uint32_t)action &&
           row->offered_ms > wanted->by->repeated_ms &&
           (leaves == NULL || row->offered_ms > leaves->repeated_ms) &&
           (action == HOST_REVERT ||
            host_end_of(row, &row->told) == HOST_UNDECIDED); /* else it has left it */
}

bool plan_was_moved_automatically(const struct plan *plan)
{
    return plan->last_actor == NULL || strcmp(plan->last_actor, "system") == 0;
}
