#include "node/membership/leader.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/logger.h"
#include "fsm/cluster/leadership.h"
#include "fsm/result.h"
#include "fsm/time_commands.h"
#include "node/membership/membership.h"
#include "node/membership/open_action.h"
#include "node/requests/change.h"
#include "node/requests/status.h"

/* Not fuzzed. Input: the id of a node, as its own view shows it */

#define CLOCK_PARTED_MS  3000u /* a new leader has yet to hear what the others' clocks show */
#define TICK_AGAIN_MS    1000u /* between two ticks for deadlines; ticks for waiting work follow each other */
#define TICKS_AHEAD      3u    /* that a follower may have yet to apply: its changes wait behind them */
#define LAG_LOOK_MS      5u    /* between two looks at a follower that is further behind */
#define LAG_WAIT_MS      100u  /* the longest that it delays a tick */
#define ADOPT_ACTION_MS  2000u /* an open action is left to its operation for so long */
#define ACTIONS_ARENA    (1u << 20)
#define EPOCHS_LOOKED_AT 1000u

struct leader {
    struct service *service;
    uint64_t term; /* in which this node has been leading */
    bool ticking, setting_clock;
    uint64_t parted_ms; /* since when the wall clock and the state's time differ; 0: they don't */
    uint64_t tick_again_ms, ticked_ms;
    uint64_t tick_indexes[TICKS_AHEAD];   /* of the last ticks, the oldest first */
    uint64_t deadline_index, deadline_ms; /* of the state, as of that index */
    struct membership *membership;
    struct retention *retention;
    bool closing_action;
    uint64_t action_index, action_seen_ms; /* an open one, and since when it has been seen */
    uint64_t own_action;
};

/* --- time --- */

static void on_clock_set(void *context, const struct outcome *outcome)
{
    struct leader *self = context;
    self->setting_clock = false;
    if (outcome->error == ERROR_OK && result_succeeded(outcome->code))
        log_warn("leader", "the wall clock was set",
                 "effect=\"records and start_at follow it, soaks and deadlines go on as they were\"");
}

/* Tells the state about a clock that was set, once the leader believes it, which takes a minute. Otherwise
 * records would bear a wrong time, and soaks would wait for it. */
static void keep_clock(struct leader *self)
{
    const uint64_t now = clock_now_ms(&self->service->clock);
    struct clock_set body = {0};
    if (self->setting_clock || !consensus_clock_parted(self->service->consensus, &body.ahead_ms))
        self->parted_ms = 0;
    else if (self->parted_ms == 0)
        self->parted_ms = now;
    if (self->parted_ms == 0 || now < self->parted_ms + CLOCK_PARTED_MS)
        return;
    self->setting_clock = true;
    change_by_node(self->service, OWN_COMMAND(clock_set_command, body), "", on_clock_set, self);
}

static void on_ticked(void *context, const struct outcome *outcome)
{
    struct leader *self = context;
    self->ticking = false;
    if (outcome->error != ERROR_OK)
        return;
    memmove(self->tick_indexes, self->tick_indexes + 1, (TICKS_AHEAD - 1) * sizeof self->tick_indexes[0]);
    self->tick_indexes[TICKS_AHEAD - 1] = outcome->index;
    agenda_add(&self->service->agenda, AGENDA_NOW);
}

static bool has_lagging_follower(const struct leader *self)
{
    const struct consensus_status *now = &self->service->now;
    for (uint32_t i = 0; i < now->member_count; i++)
        if (now->members[i].connected && !now->members[i].fetching &&
            now->members[i].applied_index < self->tick_indexes[0])
            return true;
    return false;
}

/** When the next tick is due, by the monotonic clock. */
static uint64_t tick_due_ms(const struct leader *self, uint64_t now_ms)
{
    if (self->deadline_ms == FSM_DEADLINE_SWEEP)
        return has_lagging_follower(self) && now_ms < self->ticked_ms + LAG_WAIT_MS ? now_ms + LAG_LOOK_MS
                                                                                    : now_ms;
    const uint64_t time_ms = consensus_time_ms(self->service->consensus);
    const uint64_t due_ms = self->deadline_ms > time_ms ? now_ms + (self->deadline_ms - time_ms) : now_ms;
    return due_ms > self->tick_again_ms ? due_ms : self->tick_again_ms;
}

static void tick(struct leader *self)
{
    struct service *service = self->service;
    uint64_t now = clock_now_ms(&service->clock);
    if (self->ticking || service->copy) /* its plans stay as they were */
        return;
    if (self->deadline_index != service->applied_index) {
        struct view *view = state_view(service->state);
        self->deadline_ms = view_next_deadline_ms(view, service->config->rollout_stuck_after_ms);
        self->deadline_index = view_index(view);
        state_view_close(service->state, view);
    }
    if (self->deadline_ms == 0 || !agenda_is_due(&service->agenda, tick_due_ms(self, now), now))
        return;
    if (self->deadline_ms != FSM_DEADLINE_SWEEP)
        self->tick_again_ms = now + TICK_AGAIN_MS;
    self->ticked_ms = now;
    self->ticking = true;
    const struct tick body = {.stuck_after_ms = service->config->rollout_stuck_after_ms};
    change_by_node(service, OWN_COMMAND(tick_command, body), "", on_ticked, self);
}

/* --- what predecessors left open --- */

void leader_own_action(struct leader *self, uint64_t index)
{
    self->own_action = index;
}

static void on_closed_action(void *context, const struct outcome *outcome)
{
    struct leader *self = context;
    self->closing_action = false;
    if (outcome->error == ERROR_OK)
        log_info("leader", "finished an action that an earlier leader left open", "request_index=%" PRIu64,
                 self->action_index);
}

/** Who led in `term`, 0 when it isn't recorded. */
static uint64_t holder_of(struct view *view, uint64_t term)
{
    json_t *epochs = NULL, *row;
    struct error error = {0};
    size_t i;
    uint64_t holder = 0;
    if (view_epochs(view, EPOCHS_LOOKED_AT, &epochs, &error) != ERROR_OK)
        return 0;
    json_array_foreach(epochs, i, row)
    {
        const char *id = json_string_value(json_object_get(row, "node_id"));
        if (id && (uint64_t)json_integer_value(json_object_get(row, "term")) == term)
            holder = strtoull(id, NULL, 16);
    }
    json_decref(epochs);
    return holder;
}

static void close_action(struct leader *self, struct view *view, const struct open_action *action)
{
    struct service *service = self->service;
    const uint64_t holder = holder_of(view, action->term);
    const bool is_failover = strcmp(action->kind, ACTION_FAILOVER) == 0;
    const bool success =
        is_failover && action->term < service->now.term && holder != 0 && holder != service->now.node_id;
    char detail[256];
    if (!is_failover)
        snprintf(detail, sizeof detail, "%s",
                 "the recovery was interrupted or timed out; check the result with: autonomy "
                 "cluster split-brain detect");
    else if (success)
        snprintf(detail, sizeof detail, "%s leads since epoch %" PRIu64 "; recorded by the successor",
                 service->config->name, service->now.term);
    else
        snprintf(detail, sizeof detail,
                 "%s leads; the handover asked for in epoch %" PRIu64 " did not happen",
                 service->config->name, action->term);
    self->closing_action = true;
    open_action_end(service, action->kind, action->index, success, detail, 0, on_closed_action, self);
}

static void finish_actions(struct leader *self)
{
    struct service *service = self->service;
    struct open_action *actions = NULL;
    struct error error = {0};
    uint32_t count = 0;
    uint64_t now = clock_now_ms(&service->clock);
    if (self->closing_action)
        return;
    struct view *view = state_view(service->state);
    SCOPED_ARENA(arena, ACTIONS_ARENA);
    if (view_open_actions(view, &arena, &actions, &count, &error) == ERROR_OK && count > 0) {
        if (actions[0].index != self->action_index) {
            self->action_index = actions[0].index;
            self->action_seen_ms = now;
        } else if (now - self->action_seen_ms >= ADOPT_ACTION_MS && actions[0].index != self->own_action) {
            close_action(self, view, &actions[0]);
        }
    }
    state_view_close(service->state, view);
}

/* --- life --- */

struct leader *leader_open(struct service *service)
{
    struct leader *self = memory_zero(1, sizeof *self);
    self->service = service;
    self->membership = membership_open(service);
    self->retention = retention_open(service);
    return self;
}

void leader_turn(struct leader *self)
{
    struct service *service = self->service;
    if (!leads(service) || service->stopping || service->consensus_closed)
        return;
    if (self->term != service->now.term) {
        self->term = service->now.term;
        self->tick_again_ms = self->deadline_index = self->action_index = self->parted_ms = 0;
    }
    keep_clock(self);
    tick(self);
    membership_turn(self->membership);
    finish_actions(self);
    retention_turn(self->retention);
}

const struct retention_wait *leader_prune_wait(const struct leader *self)
{
    return retention_waiting(self ? self->retention : NULL);
}

void leader_close(struct leader *self)
{
    if (!self)
        return;
    membership_close(self->membership);
    retention_close(self->retention);
    free(self);
}
