#include "agent/relay/dispatch.h"

#include <stdio.h>

#include "base/backoff.h"
#include "base/bytes.h"
#include "base/hash.h"

#define BACKOFF_MIN_MS 1000u
#define BROKEN_MS      200u /* a link that works now and then is used at once */
#define WAIT_MAX_MS    1000u
#define PATIENCE_MAX   20u

uint64_t dispatch_workers(const struct relay_settings *settings)
{
    return settings->workers > settings->peer_count ? settings->workers : settings->peer_count;
}

void dispatch_init(struct dispatch *self, const struct relay_settings *settings)
{
    *self = (struct dispatch){.settings = settings};
    pthread_mutex_init(&self->lock, NULL);
    for (size_t i = 0; i < settings->peer_count; i++)
        self->peers[i] = (struct peer_state){.patience = 1};
}

void dispatch_done(struct dispatch *self)
{
    pthread_mutex_destroy(&self->lock);
}

/** Whether this peer may have one more worker: the first is its own, and those of other peers aren't free. */
static bool may_have_worker(const struct dispatch *self, size_t peer)
{
    uint64_t taken = 0;
    for (size_t i = 0; i < self->settings->peer_count; i++)
        taken += self->peers[i].workers > 0 ? self->peers[i].workers : 1;
    return self->peers[peer].workers == 0 || taken < dispatch_workers(self->settings);
}

enum dispatch_job dispatch_next(struct dispatch *self, uint64_t now_ms, size_t *peer, uint64_t *wait_ms)
{
    enum dispatch_job job = DISPATCH_NOTHING;
    *wait_ms = WAIT_MAX_MS;
    pthread_mutex_lock(&self->lock);
    for (size_t i = 0; i < self->settings->peer_count && job == DISPATCH_NOTHING; i++) {
        const size_t place = (self->next + i) % self->settings->peer_count;
        struct peer_state *state = &self->peers[place];
        if (now_ms < state->not_before_ms) {
            if (state->not_before_ms - now_ms < *wait_ms)
                *wait_ms = state->not_before_ms - now_ms;
            continue;
        }
        if ((state->reached ? now_ms < state->idle_until_ms : state->workers > 0) ||
            !may_have_worker(self, place))
            continue;
        job = state->reached ? DISPATCH_SEND : DISPATCH_PROBE;
        state->workers++;
        *peer = place;
    }
    if (job != DISPATCH_NOTHING)
        self->next = (*peer + 1) % self->settings->peer_count;
    pthread_mutex_unlock(&self->lock);
    return job;
}

static void hold(struct peer_state *state, uint64_t now_ms, const char *why)
{
    uint32_t random;
    snprintf(state->why, sizeof state->why, "%s", why);
    utf8_mend(state->why);
    if (now_ms < state->not_before_ms) /* another worker has said so a moment ago */
        return;
    random_bytes(&random, sizeof random);
    state->not_before_ms =
        now_ms + backoff_spread(backoff_ms(BACKOFF_MIN_MS, DISPATCH_BACKOFF_MAX_MS, state->waits++), random);
}

void dispatch_report(struct dispatch *self, uint64_t now_ms, size_t peer, enum contact_result result,
                     bool timed_out, const char *why)
{
    struct peer_state *state = &self->peers[peer];
    pthread_mutex_lock(&self->lock);
    state->workers--;
    if (timed_out && state->patience < PATIENCE_MAX)
        state->patience *= 2;
    switch (result) {
    case CONTACT_GOOD:
        state->reached = true;
        state->waits = 0;
        state->why[0] = '\0';
        if (!timed_out)
            state->patience = 1;
        break;
    case CONTACT_ANSWERS:
        state->reached = true;
        state->why[0] = '\0';
        break;
    case CONTACT_BROKEN:
        state->reached = state->workers > 0; /* another connection goes on */
        state->waits = 0;
        state->not_before_ms =
            now_ms + BROKEN_MS > state->asked_until_ms ? now_ms + BROKEN_MS : state->asked_until_ms;
        snprintf(state->why, sizeof state->why, "%s", why);
        break;
    case CONTACT_NONE:
    case CONTACT_LATER:
        state->reached = result == CONTACT_LATER || state->workers > 0;
        hold(state, now_ms, why);
        break;
    case CONTACT_OURS:
        break;
    }
    pthread_mutex_unlock(&self->lock);
}

void dispatch_heed(struct dispatch *self, uint64_t now_ms, size_t peer, const char *denied,
                   uint64_t retry_after_ms)
{
    struct peer_state *state = &self->peers[peer];
    pthread_mutex_lock(&self->lock);
    state->denied = denied != NULL;
    if (denied) /* whoever sees the refusal sees its reason */
        snprintf(state->why, sizeof state->why, "%s", denied);
    if (retry_after_ms > 0 && state->not_before_ms < now_ms + retry_after_ms)
        state->not_before_ms = state->asked_until_ms = now_ms + retry_after_ms;
    pthread_mutex_unlock(&self->lock);
}

void dispatch_acquit(struct dispatch *self, size_t peer)
{
    pthread_mutex_lock(&self->lock);
    self->peers[peer].denied = false;
    self->peers[peer].why[0] = '\0';
    pthread_mutex_unlock(&self->lock);
}

void dispatch_idle(struct dispatch *self, uint64_t now_ms, size_t peer)
{
    pthread_mutex_lock(&self->lock);
    self->peers[peer].workers--;
    self->peers[peer].idle_until_ms = now_ms + WAIT_MAX_MS;
    pthread_mutex_unlock(&self->lock);
}

void dispatch_wake(struct dispatch *self, bool now)
{
    pthread_mutex_lock(&self->lock);
    for (size_t i = 0; i < self->settings->peer_count; i++) {
        self->peers[i].idle_until_ms = 0;
        if (now)
            self->peers[i].not_before_ms = self->peers[i].asked_until_ms = 0;
    }
    pthread_mutex_unlock(&self->lock);
}

void dispatch_look(struct dispatch *self, size_t peer, struct peer_state *out)
{
    pthread_mutex_lock(&self->lock);
    *out = self->peers[peer];
    pthread_mutex_unlock(&self->lock);
}
