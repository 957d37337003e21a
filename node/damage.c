#include "node/damage.h"

#include <string.h>

#include "base/logger.h"
#include "node/requests/status.h"
#include "node/state/transfer.h"

#define HAND_OVER_EVERY_MS 5000u
#define LOOK_EVERY_MS      1000u
#define FAILURES_TOLD      2u /* fetches that fail before the operator is asked for help */

static const char only_copy[] =
    "no other node has this state: restart this node in case only one read failed, and otherwise restore the "
    "last backup (autonomyd backup restore), preferably on another disk";
static const char no_source[] = "no other node has sent a sound copy yet: start the nodes that are down, and "
                                "check the space on this disk. If "
                                "every copy is damaged, restore the last backup (autonomyd backup restore)";
static const char bad_disk[] =
    "this is the second damaged store within a day, so the disk is probably failing: remove this member "
    "(autonomy cluster members remove), and let it join with an empty folder on another disk";

static bool record_damage(struct service *service, const char *why, bool diverged)
{
    struct error error = {0};
    if (!state_condemned(service->state))
        log_error("state", "damaged: this node keeps its copy until a replacement has been verified",
                  "diverged=%s error=\"%s\"", diverged ? "yes" : "no", why);
    if (state_condemn(service->state, why, diverged, &error) == ERROR_OK)
        return true;
    log_warn("state", "can't record the damage", "error=\"%s\"", error.message);
    return false;
}

void damage_replace_state(struct damage *self, const char *why, bool diverged, const uint64_t *sources,
                          uint32_t source_count)
{
    struct service *service = self->service;
    if (!service->joined || service->failed)
        return;
    for (self->source_count = 0; self->source_count < source_count && self->source_count < NODES_MAX;
         self->source_count++)
        self->sources[self->source_count] = sources[self->source_count];
    if (!state_condemned(service->state) || (diverged && !service->now.state_diverged))
        self->is_recorded = record_damage(service, why, diverged);
    if (!diverged)
        return;
    consensus_replace_state(service->consensus, true);
    status_publish(service);
}

void damage_limit_sources(const struct damage *self, struct transfer_request *request)
{
    if (self->source_count == 0)
        return;
    request->source_count = 0;
    for (uint32_t i = 0; i < self->source_count; i++) {
        const char *url = member_url(self->service, self->sources[i]);
        if (url[0] && self->sources[i] != self->service->now.node_id)
            request->sources[request->source_count++] = url;
    }
}

bool damage_condemn(struct service *service, const struct error *error)
{
    struct error damage = {0};
    struct consensus_status status;
    if (!service->state || !service->consensus)
        return false;
    consensus_status(service->consensus, &status);
    if (service->joined && status.log_damaged && error->code == ERROR_CORRUPT) {
        log_error("node", "the log is damaged: this node restarts to repair it", "error=\"%s\"",
                  error->message);
        return true;
    }
    if (state_opened_condemned(service->state) ||
        (!state_damage(service->state, &damage) && !state_condemned(service->state)) ||
        !record_damage(service, damage.message, false))
        return false;
    log_error("state", "damaged: this node restarts", "error=\"%s\"", error->message);
    return true;
}

/* --- filling a new store from the log --- */

static bool has_other_voter(const struct service *service)
{
    for (uint32_t i = 0; i < service->now.member_count; i++)
        if (service->now.members[i].role == MEMBER_VOTER &&
            service->now.members[i].node_id != service->now.node_id)
            return true;
    return false;
}

static void on_handed_over(void *context, uint64_t new_leader, uint64_t new_term, const struct error *error)
{
    struct damage *self = context;
    (void)new_term;
    self->handing_over = false;
    if (!error)
        log_info("state", "damaged: leadership handed over", "to=%s", member_name(self->service, new_leader));
}

/** May this node restart now? Not while it leads and others could, nor while no leader is known. */
static bool may_restart(struct damage *self)
{
    struct service *service = self->service;
    struct error error = {0};
    if (self->handing_over)
        return false;
    if (service->now.role != CONSENSUS_LEADER)
        return leader_elsewhere(service) != NULL && service->now.quorum;
    if (!has_other_voter(service))
        return true;
    if (leads(service) && clock_now_ms(&service->clock) >= self->at_ms + HAND_OVER_EVERY_MS) {
        self->at_ms = clock_now_ms(&service->clock);
        self->handing_over =
            consensus_transfer(service->consensus, 0, on_handed_over, self, &error) == ERROR_OK;
    }
    return false;
}

/* --- deciding --- */

/** @return what the operator has to do; NULL: nothing */
static const char *repair_state(struct damage *self)
{
    struct service *service = self->service;
    if (service->now.state_replacing)
        return service->now.replace_failures >= FAILURES_TOLD ? no_source : NULL;
    if (state_replaced_lately(service->state))
        return bad_disk;
    if (service->now.snapshot_index == 0 && self->is_recorded) {
        if (may_restart(self)) {
            log_error("state", "damaged: this node restarts without it", "folder=%s",
                      state_folder(service->state));
            service->ends.again(service->ends.context);
        }
        return NULL;
    }
    if (service->now.member_count == 1)
        return only_copy;
    consensus_replace_state(service->consensus, false);
    return NULL;
}

void damage_turn(struct damage *self)
{
    struct service *service = self->service;
    struct error error = {0};
    if (!service->joined || service->stopping || service->failed)
        return;
    if (service->now.log_damaged)
        consensus_repair_log(service->consensus);
    if (state_damage(service->state, &error))
        damage_replace_state(self, error.message, false, NULL, 0);
    if (!state_condemned(service->state)) {
        self->advice = NULL;
        self->source_count = 0;
        return;
    }
    if (clock_now_ms(&service->clock) < self->look_ms)
        return;
    self->look_ms = clock_now_ms(&service->clock) + LOOK_EVERY_MS;
    self->is_recorded = self->is_recorded || state_opened_condemned(service->state);
    const char *advice = repair_state(self);
    if (advice && advice != self->advice)
        log_error("state", "damaged, and not replaced: this node serves what it can read",
                  "go_on=\"%s\" error=\"%s\"", advice, state_condemned(service->state));
    self->advice = advice;
}
