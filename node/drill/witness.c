/* The witness measures one round, as an HTTP client of every node, until the cluster has recovered. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "node/drill/drills_internal.h"
#include "node/probe/probe.h"
#include "node/requests/status.h"

#define SWITCH_AFTER_MS 300u   /* into the fault */
#define OUTAGE_MS       10000u /* without a change, for a cause that the roll call doesn't know */
#define INJECT_MS       30000u /* a round whose fault never begins must still end */
#define TAIL_MS         500u   /* after the recovery: a node that returns may disturb the others */

static_assert(PROBE_PLACES <= CANVASS_PLACES_MAX, "each request of the probe has a place");

struct witness {
    struct service *service;
    struct canvass canvass;
    struct probe *probe;
    uint64_t node_ids[NODES_MAX]; /* the voters as the roll call has them, then the standbys */
    uint64_t began_ms, fault_began_ms, fault_ended_ms, recovered_ms;
    uint64_t ahead_ms[NODES_MAX]; /* when each target last said that its fault was still ahead; 0: never */
};

static bool send_request(void *context, uint32_t place, const struct probe_request *request)
{
    struct witness *self = context;
    struct error error = {0};
    const struct client_request http = {.base = member_url(self->service, self->node_ids[request->node]),
                                        .path = request->path,
                                        .json = request->json,
                                        .request_id = request->request_id,
                                        .timeout_ms = PROBE_TIMEOUT_MS};
    return canvass_ask(&self->canvass, self->service->client, place, &http, &error) == ERROR_OK;
}

static void on_answer(void *context, uint32_t place, const struct canvass_answer *answer)
{
    struct witness *self = context;
    const uint64_t now_ms = clock_now_ms(&self->service->clock);
    const bool is_answered = answer->http->error == ERROR_OK;
    probe_take_answer(
        self->probe, place,
        &(struct probe_answer){.status = is_answered ? answer->http->status : 0,
                               .is_unsent = answer->http->error == ERROR_UNAVAILABLE && !answer->http->sent,
                               .json = answer->json},
        now_ms);
    agenda_add(&self->service->agenda, probe_turn(self->probe, now_ms));
}

static void add_node(struct witness *self, struct probe_options *options, uint64_t node_id)
{
    self->node_ids[options->node_count] = node_id;
    snprintf(options->nodes[options->node_count++], sizeof *options->nodes, "%s",
             member_name(self->service, node_id));
}

static struct witness *witness_new(const struct drills *drills, const struct drill_round *round,
                                   uint64_t now_ms)
{
    struct witness *self = memory_zero(1, sizeof *self);
    const struct consensus_status *now = &drills->service->now;
    struct probe_options options = {.id = drills->step.index,
                                    .date_ms = service_state_time_ms(drills->service),
                                    .every_ms = PROBE_EVERY_MS,
                                    .switch_limit_ms = round->bounds.switch_ms,
                                    .is_drill = true,
                                    .send = send_request,
                                    .context = self};
    self->service = drills->service;
    self->began_ms = now_ms;
    self->fault_began_ms = drills->step.claimed_ms + FAULT_LEAD_MS;
    self->fault_ended_ms = self->fault_began_ms + round->for_ms;
    canvass_init(&self->canvass, on_answer, self);
    EACH_VOTER (voter, &drills->roll)
        add_node(self, &options, voter->node_id);
    for (uint32_t i = 0; i < now->member_count && options.node_count < NODES_MAX; i++)
        if (now->members[i].role == MEMBER_STANDBY) /* hosts may move there */
            add_node(self, &options, now->members[i].node_id);
    self->probe = probe_new(&options, now_ms);
    probe_test_switch(self->probe, self->fault_began_ms + SWITCH_AFTER_MS);
    return self;
}

void witness_free(struct witness *self)
{
    if (self == NULL)
        return;
    if (self->service->client != NULL) /* a closed client has ended its calls */
        canvass_cancel(&self->canvass);
    probe_free(self->probe);
    free(self);
}

/* A target may inject its fault later than planned. The switch waits for the last target, and must arrive before the first one
 * can have ended its fault. A crash lasts until the restart, which is covered because the target is mute. */
static void follow_fault(const struct drills *drills, const struct drill_round *round)
{
    struct witness *self = drills->step.witness;
    uint64_t first_ms = UINT64_MAX;
    uint32_t targets = 0;
    for (uint32_t i = 0; i < drills->roll.count; i++) {
        const struct roll_voter *voter = &drills->roll.voters[i];
        const struct drill_node *target = drill_find_target(round, voter->name);
        if (target == NULL)
            continue;
        if (voter->said.is_fault_ahead && strcmp(voter->said.process, target->process) == 0)
            self->ahead_ms[i] = voter->as_of_ms;
        const uint64_t began_ms =
            self->ahead_ms[i] != 0 ? self->ahead_ms[i] : drills->step.claimed_ms + FAULT_LEAD_MS;
        first_ms = began_ms < first_ms ? began_ms : first_ms;
        if (began_ms > self->fault_began_ms && began_ms < self->began_ms + INJECT_MS)
            self->fault_began_ms = began_ms;
        targets |= 1u << i;
    }
    self->fault_ended_ms = self->fault_began_ms + round->for_ms;
    probe_expect_fault(self->probe, self->fault_began_ms + SWITCH_AFTER_MS,
                       round->for_ms != 0 ? first_ms + round->for_ms : UINT64_MAX,
                       drill_round_mutes(round) ? targets : 0);
}

/* A round never passes without evidence that its fault happened. */
static bool has_had_fault(const struct drills *drills, const struct drill_round *round,
                          const struct roll_voter *voter)
{
    const char *claimant = drill_find_target(round, voter->name)->process;
    return voter->said.step == drills->step.index &&
           (round->fault == DRILL_CRASH ? strcmp(voter->said.process, claimant) != 0
                                        : voter->said.is_fault_over);
}

static bool has_recovered(const struct drills *drills, const struct drill_round *round, struct arena *arena)
{
    const struct witness *self = drills->step.witness;
    EACH_VOTER (voter, &drills->roll)
        if (probe_written_ms(self->probe, (uint32_t)(voter - drills->roll.voters)) <= self->fault_ended_ms ||
            (drill_find_target(round, voter->name) != NULL && !has_had_fault(drills, round, voter)))
            return false;
    return roll_call_find_weakness(&drills->roll, arena) == NULL;
}

static bool is_outage(const struct witness *self, uint64_t now_ms)
{
    for (uint32_t node = 0; node < NODES_MAX; node++)
        if (now_ms < probe_written_ms(self->probe, node) + OUTAGE_MS)
            return false;
    return now_ms >= self->began_ms + OUTAGE_MS;
}

static struct measurement add_fault(const struct drills *drills, const struct drill_round *round,
                                    struct measurement out)
{
    const struct witness *self = drills->step.witness;
    out.fault_began_ms = self->fault_began_ms - self->began_ms;
    out.fault_ended_ms = self->fault_ended_ms - self->began_ms;
    out.gap_ms = 0;
    for (const struct measured_node *node = out.nodes; node < out.nodes + drills->roll.count; node++)
        if (node->longest_wait_ms > out.gap_ms &&
            (round->fault == DRILL_HANDOVER || drill_find_target(round, node->name) == NULL))
            out.gap_ms = node->longest_wait_ms;
    return out;
}

static struct measurement measure_round(const struct drills *drills, const struct drill_round *round,
                                        uint64_t now_ms, struct arena *arena)
{
    const struct witness *self = drills->step.witness;
    struct measurement out = add_fault(drills, round, probe_measure(self->probe, now_ms, arena));
    out.catch_up_ms = (self->recovered_ms != 0 ? self->recovered_ms : now_ms) - self->fault_ended_ms;
    return out;
}

json_t *witness_show_progress(const struct drills *self, const struct drill_round *round)
{
    SCOPED_ARENA(arena, DRILL_ARENA_BYTES);
    const struct measurement so_far = add_fault(
        self, round, probe_peek(self->step.witness->probe, clock_now_ms(&self->service->clock), &arena));
    return schema_to_json(&measurement_schema, &so_far);
}

void witness_turn(struct drills *self, const struct drill_round *round, uint64_t now_ms, struct arena *arena)
{
    if (self->step.claimed_ms == 0)
        return;
    if (self->step.witness == NULL)
        self->step.witness = witness_new(self, round, now_ms);
    struct witness *witness = self->step.witness;
    if (witness->recovered_ms == 0)
        follow_fault(self, round);
    agenda_add(&self->service->agenda, probe_turn(witness->probe, now_ms));
    if (witness->recovered_ms == 0 && has_recovered(self, round, arena))
        witness->recovered_ms = now_ms;
    const bool is_over =
        witness->recovered_ms != 0
            ? now_ms >= witness->recovered_ms + TAIL_MS && !probe_is_testing_switch(witness->probe)
            : now_ms > witness->fault_ended_ms + round->bounds.catch_up_ms;
    if (is_outage(witness, now_ms))
        drills_stop(self, "no node acknowledged a change for %u s", OUTAGE_MS / 1000);
    else if (is_over && !self->is_reporting)
        drills_report(self, &drill_finish_command,
                      (struct drill_report){.measurement = measure_round(self, round, now_ms, arena)});
}
