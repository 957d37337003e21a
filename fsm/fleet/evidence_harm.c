/* Whether a change has failed on a host. This part of evidence.h may look at the host's peers. */
#include <inttypes.h>

#include "fsm/apply.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_status.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/turns/peers.h"
#include "fsm/rollout/turns/standing.h"

#define ASKED_MAX 3u /* how many peers are asked at a time */

struct inquiry {
    const struct evidence *suspect;
    struct arena *arena;
    uint64_t now_ms;
    bool has_peer, has_good_peer;
    const char *unasked[ASKED_MAX];
    uint32_t unasked_count;
};

/* A peer that is drained, or is known to get no requests, shows no outage and rules none out. */
static bool hear_peer(void *context, const struct host *host, const struct host_artifact *row)
{
    struct inquiry *self = context;
    const struct evidence *peer = &row->evidence;
    const enum standing standing = standing_of(host, row);
    const bool is_idle = standing == STANDING_UP && peer->answered_ms >= self->suspect->switched_ms &&
                         peer->recent.usage.requests == 0;
    if (standing == STANDING_DRAINED || is_idle)
        return true;
    self->has_peer = true;
    if (standing != STANDING_UP || !evidence_has_good_rate(row, self->now_ms))
        return true;
    self->has_good_peer = peer->good_ms >= self->suspect->switched_ms;
    if (host->answers && peer->asked == 0 && peer->asked_ms + EVIDENCE_LOOK_MS / 2 <= self->now_ms &&
        self->unasked_count < ASKED_MAX)
        self->unasked[self->unasked_count++] = arena_printf(self->arena, "%s", host->host_id);
    return !self->has_good_peer;
}

static bool is_overwhelmed(const struct host_artifact *row, const struct peers *peers)
{
    return row->evidence.overwhelmed_ms != 0 && row->told.facts.failing == FAILS_NEARLY_ALL &&
           !plan_phase_terminal(peers->plan->phase) && row->evidence.switched_ms >= peers->plan->created_ms;
}

static struct inquiry hear_peers(const struct host_artifact *row, const struct peers *peers, uint64_t now_ms,
                                 struct arena *arena)
{
    struct inquiry self = {.suspect = &row->evidence, .arena = arena, .now_ms = now_ms};
    peers_visit(peers, hear_peer, &self);
    return self;
}

bool evidence_is_overwhelming(const struct host_artifact *row, const struct peers *peers, uint64_t now_ms,
                              struct arena *arena)
{
    if (!is_overwhelmed(row, peers))
        return false;
    const struct inquiry found = hear_peers(row, peers, now_ms, arena);
    return !found.has_peer || found.has_good_peer;
}

void evidence_ask_peers(struct apply *apply, const struct host_artifact *row, const struct peers *peers)
{
    if (!is_overwhelmed(row, peers))
        return;
    const struct inquiry found = hear_peers(row, peers, apply->time_ms, apply->arena);
    for (uint32_t i = 0; i < found.unasked_count && !found.has_good_peer; i++)
        evidence_ask(apply, found.unasked[i], row->told.name);
}

/* A launcher that has fallen back doesn't try the failed copy of the agent again. */
static bool has_fallen_back(const struct host_artifact *row)
{
    const struct host_status status = host_last_status(row);
    return row->evidence.is_agent && !evidence_says_up(&row->told) && !row->told.facts.is_unprobed &&
           status.activity == ACTIVITY_IDLE && text_same(status.version, row->version) &&
           text_given(row->told.detail);
}

const char *evidence_of_harm(const struct host_artifact *row, const struct peers *peers, uint64_t now_ms,
                             uint64_t excused_ms, struct arena *arena)
{
    const struct evidence *self = &row->evidence;
    if (has_fallen_back(row))
        return arena_printf(arena, "its launcher %s", row->told.detail);
    if (self->crashes >= EVIDENCE_EXITS_MAX)
        return arena_printf(arena, "the worker of %s exited %u times", self->culprit, EVIDENCE_EXITS_MAX);
    if (self->unhealthy_ms != 0 && now_ms >= self->unhealthy_ms + EVIDENCE_UNHEALTHY_MS &&
        now_ms >= excused_ms + EVIDENCE_UNHEALTHY_MS)
        return arena_printf(arena, "the worker of %s was unhealthy for two minutes", self->culprit);
    if (evidence_is_overwhelming(row, peers, now_ms, arena))
        return arena_printf(arena,
                            "the worker of %s failed %" PRIu64 " of its first %" PRIu64
                            " requests (if that is normal after a start, raise metrics.warm_up)",
                            row->told.name, self->counted.errors, self->counted.requests);
    return NULL;
}
