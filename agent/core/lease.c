#include "agent/core/lease.h"

#include "agent/core/steps.h"
#include "base/backoff.h"

#define VALID_MS     10000u /* after its request, and after the hold was over */
#define PAUSE_MIN_MS 100u   /* between two requests; twice as long each time */
#define PAUSE_MAX_MS 4000u

static struct lease_terms find_terms(const struct unit_core *self, const struct unit_wishes *wishes)
{
    if (!self->offer.name[0])
        return wishes->restart.lease;
    return self->offer.offer_id[0] ? wishes->offer.lease : (struct lease_terms){0};
}

/** A host that is down has nothing to lose. Its retry needs a lease only so that hosts try one at a time. */
static bool needs_lease(const struct unit_core *self, const struct unit_wishes *wishes)
{
    const struct unit_report *report = &self->report;
    const bool may_serve =
        report->well || ((report->unreadable || self->journal.owes_apply) && report->worker.worker > 0);
    return find_terms(self, wishes).is_needed && (may_serve || (self->offer.name[0] && self->offer.is_retry));
}

static void give_back(struct unit_core *self)
{
    self->has_news |= self->report.lease != 0;
    self->report.lease = 0;
    self->lease = (struct lease){0};
}

static enum unit_state send_request(struct unit_core *self, uint64_t now_ms)
{
    self->report.lease = now_ms > self->report.lease ? now_ms : self->report.lease + 1;
    self->lease.requests++;
    self->has_news = true;
    return STATE_ASKING_LEASE;
}

static enum unit_state begin_turn(struct unit_core *self, const struct unit_event *event)
{
    return self->offer.name[0] ? STATE_INSPECTING : restart_take_turn(self, event);
}

enum unit_state lease_begin(struct unit_core *self, const struct unit_event *event)
{
    const bool is_needed = needs_lease(self, event->wishes);
    hold_end(self);
    if (!is_needed || self->lease.granted_ms != 0)
        give_back(self);
    self->lease.ready_ms = event->now_ms;
    return is_needed ? send_request(self, event->now_ms) : begin_turn(self, event);
}

enum unit_state after_asking_lease(struct unit_core *self, const struct unit_event *event)
{
    const struct unit_wishes *wishes = event->wishes;
    const uint64_t asked_ms = self->report.lease, now_ms = event->now_ms;
    if (!core_is_wanted(self, wishes)) {
        self->needs_sweep = true;
        return watch_begin(self, event);
    }
    if (now_ms >= self->lease.ready_ms + VALID_MS) {
        (void)hold_wait(self, HOLD_UNCONFIRMED,
                        "the control plane has yet to confirm that enough other hosts serve", now_ms);
        return watch_begin(self, event);
    }
    if (find_terms(self, wishes).granted == asked_ms) {
        self->lease.granted_ms = now_ms;
        return begin_turn(self, event);
    }
    if (!needs_lease(self, wishes) && !wishes->is_held) {
        give_back(self);
        return begin_turn(self, event);
    }
    const bool is_due = wishes->heard_ms > asked_ms &&
                        now_ms >= asked_ms + backoff_ms(PAUSE_MIN_MS, PAUSE_MAX_MS, self->lease.requests - 1);
    return is_due ? send_request(self, now_ms) : STATE_ASKING_LEASE;
}

/** Readers get a moment to notice new files. */
void lease_watch(struct unit_core *self, const struct unit_event *event)
{
    struct lease *lease = &self->lease;
    if (lease->granted_ms == 0) {
        if (self->hold.cause != HOLD_UNCONFIRMED)
            give_back(self);
        return;
    }
    if (lease->probes_ms == 0)
        lease->probes_ms = event->now_ms + (self->loaded.has_worker ? 0 : UNIT_SETTLED_MS);
    if (!event->awaits_neighbour || !self->report.well ||
        event->now_ms >= lease->probes_ms + self->loaded.start_ms)
        give_back(self);
}

bool lease_awaits_neighbour(const struct lease *self, const struct unit_report *neighbour)
{
    if (neighbour->files || neighbour->doing >= UNIT_SWITCHING || !neighbour->now.version[0])
        return false;
    if (!neighbour->well)
        return neighbour->failed_ms >= self->granted_ms;
    return self->probes_ms == 0 || neighbour->passed_ms < self->probes_ms;
}
