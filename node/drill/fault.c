/* A target claims its fault, injects it, and ends it. No fault needs a privilege, and none outlives the process. */
#include <inttypes.h>
#include <signal.h>
#include <string.h>

#include "base/logger.h"
#include "node/drill/drills_internal.h"
#include "node/http/server.h"

#define SLOW_SYNC_MS 400u

/* clang-format off */
static const struct consensus_fault effects[DRILL_FAULT_COUNT] = {
    [DRILL_SLOW_DISK] = {.sync_delay_ms = SLOW_SYNC_MS},
    [DRILL_ISOLATE]   = {.is_cut = true},
    [DRILL_FREEZE]    = {.is_cut = true, .is_frozen = true},
    [DRILL_UNPLUG]    = {.is_cut = true},
};
/* clang-format on */

static void apply_effect(struct drills *self, struct consensus_fault effect, bool is_mute)
{
    struct service *service = self->service;
    service->is_frozen = effect.is_frozen;
    if (*self->http != NULL)
        http_server_freeze(*self->http, is_mute ? self->step.fault_ends_ms : 0);
    client_cut(service->client, effect.is_cut);
    consensus_inject(service->consensus, effect);
    agenda_add(&service->agenda, AGENDA_NOW);
}

static void on_handed_over(void *context, uint64_t new_leader, uint64_t new_term, const struct error *error)
{
    struct drills *self = context;
    (void)new_leader, (void)new_term;
    if (self->step.fault != FAULT_ACTIVE)
        return;
    self->step.fault = FAULT_OVER;
    if (error != NULL)
        drills_stop(self, "%s couldn't hand over: %s", self->service->config->name, error->message);
}

static void inject_fault(struct drills *self, const struct drill_round *round, uint64_t now_ms)
{
    struct error error = {0};
    log_warn("drill", "injecting a fault", "drill=%" PRIu64 " fault=%s for_ms=%" PRIu64, self->drill.id,
             drill_fault_names[round->fault], round->for_ms);
    self->step.fault = FAULT_ACTIVE;
    self->step.fault_ends_ms = now_ms + (round->for_ms != 0 ? round->for_ms : DRILL_FAULT_MAX_MS);
    if (round->fault == DRILL_CRASH)
        (void)raise(SIGKILL);
    else if (round->fault != DRILL_HANDOVER)
        apply_effect(self, effects[round->fault], drill_round_mutes(round));
    else if (consensus_transfer(self->service->consensus, 0, on_handed_over, self, &error) != ERROR_OK)
        on_handed_over(self, 0, 0, &error);
}

/* This node may have learnt of its claim late, so the others must confirm just now that the round still runs. */
static bool is_confirmed(const struct drills *self, const struct drill_round *round)
{
    EACH_VOTER (voter, &self->roll)
        if (drill_find_target(round, voter->name) == NULL &&
            (voter->said.step != self->step.index ||
             voter->as_of_ms < self->step.claimed_ms + FAULT_LEAD_MS / 2))
            return false;
    return true;
}

void fault_turn(struct drills *self, const struct drill_round *round, uint64_t now_ms)
{
    const struct config *config = self->service->config;
    const char *claimant = drill_find_target(round, config->name)->process;
    if (round->fault != DRILL_HANDOVER && !config->drills_faults)
        drills_stop(self, "%s doesn't have `drills: on`", config->name);
    else if (claimant == NULL)
        drills_report(self, &drill_claim_command, (struct drill_report){0});
    else if (strcmp(claimant, self->process) == 0 && self->step.fault == FAULT_WAITING &&
             self->step.claimed_ms != 0 &&
             agenda_is_due(&self->service->agenda, self->step.claimed_ms + FAULT_LEAD_MS, now_ms) &&
             is_confirmed(self, round))
        inject_fault(self, round, now_ms);
}

void fault_end(struct drills *self)
{
    if (self->step.fault != FAULT_ACTIVE)
        return;
    log_info("drill", "the fault is over", "step=%" PRIu64, self->step.index);
    self->step.fault = FAULT_OVER;
    apply_effect(self, (struct consensus_fault){0}, false);
}
