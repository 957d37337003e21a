/* A canary that reaches no node reverts by itself, because the new version may have cut its network.
 *
 * It reports no failure: the cluster may have been down. If the plan still wants the version, it offers it again. */
#include "agent/install/unit_internal.h"
#include "base/clock.h"

void unit_note_canary(struct unit *self, bool is_canary)
{
    pthread_mutex_lock(&self->lock);
    self->is_canary = is_canary;
    pthread_mutex_unlock(&self->lock);
}

void canary_begin(struct unit *self)
{
    pthread_mutex_lock(&self->lock);
    self->journal.is_canary = self->is_canary && self->offer.offer_id[0] && !self->offer.revert &&
                              !self->offer.remove && !self->journal.is_one_way;
    pthread_mutex_unlock(&self->lock);
}

static bool is_trial_over(struct unit *self)
{
    pthread_mutex_lock(&self->lock);
    const bool was_released = self->heard && !self->is_canary;
    pthread_mutex_unlock(&self->lock);
    return was_released || self->journal.failed || self->journal.by_hand;
}

void canary_watch(struct unit *self)
{
    if (!self->journal.is_canary)
        return;
    const uint64_t lost_ms = *self->owner.lost_ms;
    if (is_trial_over(self)) {
        self->journal.is_canary = false;
        (void)unit_record(self);
    } else if (lost_ms != 0 &&
               clock_monotonic_ms() >= lost_ms + self->owner.settings->limits.canary_seconds * 1000) {
        self->journal.is_canary = false;
        activate_undo_offer(self, "this host was its canary, and reached no node for limits.canary_seconds");
    }
}
