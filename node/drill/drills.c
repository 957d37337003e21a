#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/logger.h"
#include "fsm/drill/counters.h"
#include "node/drill/drills_internal.h"
#include "node/flags/local_switches.h"
#include "node/requests/change.h"
#include "node/requests/margin.h"
#include "node/requests/operation.h"
#include "node/requests/status.h"

#define STEP_PATIENCE_MS    30000u /* for a round to begin, and for its claims */
#define DISK_HANGS_MS       3000u  /* nothing commits then, so no node becomes stale */
#define RELEASES_EVERY_MS   250u
#define SUPERVISED_VARIABLE "AUTONOMY_SUPERVISED"

/* --- what this node says about itself --- */

static const char *find_own_trouble(struct drills *self, struct arena *arena)
{
    const struct service *service = self->service;
    struct switch_local acts[LOCAL_ACTS_MAX];
    const char *trouble = service->stopping                           ? "is stopping"
                          : service->now.disk_full                    ? "has a full disk"
                          : service->now.disk_busy_ms > DISK_HANGS_MS ? "has a disk that hangs"
                          : service->now.stale                        ? "is stale"
                                                                      : NULL;
    if (local_switches_copy(self->switches, arena, acts) > 0)
        return arena_printf(arena, "kill switch %s was activated", acts[0].name);
    return trouble != NULL ? arena_printf(arena, "%s %s", service->config->name, trouble) : NULL;
}

struct roll_answer drills_describe_node(struct drills *self, struct arena *arena)
{
    const struct service *service = self->service;
    const char *supervised = getenv(SUPERVISED_VARIABLE);
    struct margin margin;
    margin_measure(&service->now, &margin);
    return (struct roll_answer){.process = self->process,
                                .index = self->read_index,
                                .step = self->step.index,
                                .allows_faults = service->config->drills_faults,
                                .is_supervised = supervised != NULL && strcmp(supervised, "1") == 0,
                                .is_fault_ahead = self->step.fault == FAULT_WAITING,
                                .is_fault_over = self->step.fault == FAULT_OVER,
                                .sees_all = margin.is_whole && status_cluster_ready(service),
                                .trouble = find_own_trouble(self, arena),
                                .stop = self->step.stop[0] != '\0' ? self->step.stop : NULL};
}

void drill_roll_call_run(struct operation *operation)
{
    SCOPED_ARENA(arena, DRILL_ARENA_BYTES);
    const struct roll_answer answer = drills_describe_node(operation_room(operation), &arena);
    operation_answer(operation, 200, schema_to_json(&roll_answer_schema, &answer));
}

/* --- reporting --- */

static void on_reported(void *context, const struct outcome *outcome)
{
    struct drills *self = context;
    self->is_reporting = false;
    if (outcome->error != ERROR_OK || !result_succeeded(outcome->code))
        agenda_back_off(&self->service->agenda);
}

void drills_report(struct drills *self, const struct command_type *command, struct drill_report report)
{
    if (self->is_reporting || self->service->stopping)
        return;
    self->is_reporting = true;
    report.step = self->step.index;
    report.node = (struct drill_node){self->service->config->name, self->process};
    change_by_node(self->service, OWN_COMMAND(*command, report), "", on_reported, self);
}

void drills_stop(struct drills *self, const char *format, ...)
{
    va_list arguments;
    fault_end(self);
    if (self->step.stop[0] != '\0' || self->step.index == 0)
        return;
    va_start(arguments, format);
    vsnprintf(self->step.stop, sizeof self->step.stop, format, arguments);
    va_end(arguments);
    log_warn("drill", "stopping the drill", "drill=%" PRIu64 " why=\"%s\"", self->drill.id, self->step.stop);
}

/* --- following the state --- */

static void enter_step(struct drills *self, uint64_t now_ms)
{
    fault_end(self);
    witness_free(self->step.witness);
    roll_call_done(&self->roll);
    self->step = (struct drill_step){.index = self->drill.step, .began_ms = now_ms};
    if (self->step.index != 0)
        roll_call_init(&self->roll, self->service);
}

static void read_state(struct drills *self, uint64_t now_ms)
{
    struct service *service = self->service;
    struct view *view = state_view(service->state);
    const struct reader reader = view_reader(view);
    arena_clear(&self->arena);
    local_switches_note_test(self->switches, test_switch_read(reader));
    if (drill_read_running(reader, &self->arena, &self->drill))
        self->obstacle = drill_find_obstacle(reader, &self->drill, &self->arena);
    else
        self->drill = (struct drill){0};
    self->read_index = view_index(view);
    state_view_close(service->state, view);
    service->is_in_drill = self->drill.id != 0;
    if (self->drill.step != self->step.index)
        enter_step(self, now_ms);
}

/* --- reasons to stop --- */

static void watch_voter(struct drills *self, const struct drill_round *round, const struct roll_voter *voter)
{
    const struct roll_answer *said = &voter->said;
    const bool is_target = round->state == DRILL_RUNNING && drill_find_target(round, voter->name) != NULL;
    if (said->step != self->step.index && said->index > self->read_index)
        fault_end(self); /* the round is over, and the fault keeps that from this node's log */
    else if (said->step == self->step.index && said->stop != NULL)
        drills_stop(self, "%s", said->stop);
    else if (said->trouble != NULL && (!is_target || self->step.claimed_ms == 0))
        drills_stop(self, "%s", said->trouble);
}

/** Did an earlier process of this node take the part? */
static bool is_inherited(const struct drills *self, const struct drill_node *part)
{
    return part != NULL && part->name != NULL && part->process != NULL &&
           strcmp(part->name, self->service->config->name) == 0 && strcmp(part->process, self->process) != 0;
}

static void watch_releases(struct drills *self, uint64_t now_ms, struct arena *arena)
{
    struct view *view = state_view(self->service->state);
    const char *objection = drill_find_release(view_reader(view), arena);
    state_view_close(self->service->state, view);
    self->step.releases_ms = now_ms + RELEASES_EVERY_MS;
    if (objection != NULL)
        drills_stop(self, "%s", objection);
}

static void watch_cluster(struct drills *self, const struct drill_round *round, uint64_t now_ms,
                          struct arena *arena)
{
    const char *name = self->service->config->name;
    struct switch_local acts[LOCAL_ACTS_MAX];
    if (self->obstacle != NULL)
        drills_stop(self, "%s", self->obstacle);
    if (round->fault != DRILL_HANDOVER && now_ms >= self->step.releases_ms)
        watch_releases(self, now_ms, arena);
    if (self->service->stopping ||
        local_switches_copy(self->switches, arena, acts) > 0) /* also on a target */
        drills_stop(self, "%s", find_own_trouble(self, arena));
    if (is_inherited(self, &round->witness) ||
        (round->fault != DRILL_CRASH && is_inherited(self, drill_find_target(round, name))))
        drills_stop(self, "%s has restarted", name);
    EACH_VOTER (voter, &self->roll)
        watch_voter(self, round, voter);
    if (self->step.claimed_ms == 0 && now_ms > self->step.began_ms + STEP_PATIENCE_MS) {
        const char *weakness = roll_call_find_weakness(&self->roll, arena);
        drills_stop(self, "%s", weakness != NULL ? weakness : "the next round didn't begin");
    }
}

/* --- the next step --- */

/* The first voter that isn't a target becomes the witness. */
static void begin_round(struct drills *self, const struct drill_round *round, struct arena *arena)
{
    const struct consensus_status *now = &self->service->now;
    if (roll_call_find_weakness(&self->roll, arena) != NULL)
        return;
    EACH_VOTER (voter, &self->roll) {
        if (round->target_count > 0 ? drill_find_target(round, voter->name) != NULL
                                    : voter->node_id == now->leader_id)
            continue;
        if (voter->node_id == now->node_id)
            drills_report(self, &drill_begin_command,
                          (struct drill_report){.leader = member_name(self->service, now->leader_id)});
        return;
    }
}

static void take_part(struct drills *self, const struct drill_round *round, uint64_t now_ms,
                      struct arena *arena)
{
    const struct roll_answer own = drills_describe_node(self, arena);
    if (self->step.claimed_ms == 0 && drill_round_is_claimed(round))
        self->step.claimed_ms = now_ms;
    roll_call_turn(&self->roll, &own);
    watch_cluster(self, round, now_ms, arena);
    if (self->step.stop[0] != '\0')
        drills_report(self, &drill_stop_command, (struct drill_report){.reason = self->step.stop});
    else if (round->state == DRILL_PLANNED)
        begin_round(self, round, arena);
    else if (drill_find_target(round, self->service->config->name) != NULL)
        fault_turn(self, round, now_ms);
    else if (round->witness.process != NULL && strcmp(round->witness.process, self->process) == 0)
        witness_turn(self, round, now_ms, arena);
}

void drills_turn(struct drills *self)
{
    struct service *service = self->service;
    const uint64_t now_ms = clock_now_ms(&service->clock);
    if (self->step.fault == FAULT_ACTIVE && agenda_is_due(&service->agenda, self->step.fault_ends_ms, now_ms))
        fault_end(self);
    if (!service->joined || service->now.state_lost)
        return;
    if (self->read_index < service->applied_index)
        read_state(self, now_ms);
    self->has_been_current |= status_cluster_ready(service); /* until then, the state may be an old one */
    const struct consensus_member *member = member_configured(service, service->now.node_id);
    if (self->step.index == 0 || !self->has_been_current || member == NULL || member->role != MEMBER_VOTER) {
        fault_end(self);
        return;
    }
    SCOPED_ARENA(arena, DRILL_ARENA_BYTES);
    take_part(self, &self->drill.rounds[self->drill.round], now_ms, &arena);
}

/* --- life --- */

struct drills *drills_open(struct service *service, struct local_switches *switches,
                           struct http_server *const *http)
{
    struct drills *self = memory_zero(1, sizeof *self);
    self->service = service;
    self->switches = switches;
    self->http = http;
    random_id(self->process);
    arena_init(&self->arena, DRILL_ARENA_BYTES);
    return self;
}

void drills_close(struct drills *self)
{
    if (self == NULL)
        return;
    witness_free(self->step.witness);
    roll_call_done(&self->roll);
    arena_done(&self->arena);
    free(self);
}
