#include "fsm/fleet/lease.h"

#include "base/semver.h"
#include "fsm/fleet/evidence.h"

#define SHARED_MS 1000u  /* requests this close to a question share its answer */
#define STALE_MS  10000u /* an older answer is asked for again */

enum lease_event {
    ASKS, /* the report has a new number */
    GRANTED,
    RESTS,        /* the report has no number */
    RESTS_HARMED, /* likewise, and lease_find_harmed() finds a worker */
    LEASE_EVENTS
};

/* clang-format off */
static const enum lease_state next_states[LEASE_STATE_COUNT][LEASE_EVENTS] = {
    /*                 ASKS          GRANTED        RESTS       RESTS_HARMED */
    [LEASE_NONE]    = {LEASE_ASKING, LEASE_NONE,    LEASE_NONE, LEASE_NONE},
    [LEASE_ASKING]  = {LEASE_ASKING, LEASE_HELD,    LEASE_NONE, LEASE_NONE},
    [LEASE_HELD]    = {LEASE_ASKING, LEASE_HELD,    LEASE_NONE, LEASE_HARMFUL},
    [LEASE_HARMFUL] = {LEASE_ASKING, LEASE_HARMFUL, LEASE_NONE, LEASE_HARMFUL},
};
/* clang-format on */

static void take_event(struct host_artifact *row, enum lease_event event, uint64_t now_ms)
{
    const enum lease_state next = next_states[row->lease][event];
    if (next != row->lease && next != LEASE_HARMFUL)
        row->lease_ms = next == LEASE_NONE ? 0 : now_ms;
    row->lease = next;
}

bool lease_has_harmed(const struct host *host, const struct host_artifact *row,
                      const struct host_artifact *other)
{
    return other != row && other->evidence.has_worker && !evidence_host_is_up(host, other) &&
           other->evidence.down_ms >= row->lease_ms && other->offered_ms < row->lease_ms &&
           !evidence_is_switching(other);
}

const char *lease_find_harmed(const struct host *host, const struct host_artifact *row)
{
    for (size_t i = 0; i < host->artifact_count; i++)
        if (lease_has_harmed(host, row, &host->artifacts[i]))
            return host->artifacts[i].told.name;
    return NULL;
}

bool lease_take_report(const struct host *host, struct host_artifact *row, uint64_t request, uint64_t now_ms)
{
    const enum lease_state before = row->lease;
    const bool asks = request != 0 && request != row->told.lease;
    row->told.lease = request;
    if (asks)
        take_event(row, ASKS, now_ms);
    else if (request == 0 && before != LEASE_NONE)
        take_event(row, lease_find_harmed(host, row) != NULL ? RESTS_HARMED : RESTS, now_ms);
    return asks || row->lease != before;
}

void lease_grant(struct host_artifact *row, uint64_t now_ms)
{
    take_event(row, GRANTED, now_ms);
}

bool lease_holds_back(const struct host *host, const struct host_artifact *row)
{
    return evidence_host_is_up(host, row) && row->lease != LEASE_HELD && host->followed == NULL &&
           semver_meets(host->agent_version, ">=0.6.0");
}

bool lease_is_any_held(const struct host *host)
{
    for (size_t i = 0; i < host->artifact_count; i++)
        if (host->artifacts[i].lease == LEASE_HELD)
            return true;
    return false;
}

uint64_t lease_fresh_ms(const struct host_artifact *row, uint64_t now_ms)
{
    return now_ms > row->lease_ms + STALE_MS ? now_ms - STALE_MS : row->lease_ms - SHARED_MS;
}
