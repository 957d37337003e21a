#include "fsm/fleet/lease.h"

#include "base/semver.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_internal.h"
#include "fsm/fleet/host_status.h"
#include "fsm/rollout/turns/standing.h"

#define SHARED_MS 1000u  /* requests this close to a question share its answer */
#define STALE_MS  10000u /* an older answer is asked for again */
#define WATCH_MS                                                                                             \
    60000u /* after a host's turn in a rollback or restart, which has no monitor to find late harm */

enum lease_event {
    ASKS, /* the report has a new number */
    GRANTED,
    RESTS,        /* the report has no number */
    RESTS_HARMED, /* likewise, and the row has `harmed` */
    LEASE_EVENTS
};

/* clang-format off */
static const enum lease_state next_states[LEASE_STATE_COUNT][LEASE_EVENTS] = {
    /*                 ASKS          GRANTED        RESTS       RESTS_HARMED */
    [LEASE_NONE]    = {LEASE_ASKING, LEASE_NONE,    LEASE_NONE, LEASE_HARMFUL},
    [LEASE_ASKING]  = {LEASE_ASKING, LEASE_HELD,    LEASE_NONE, LEASE_HARMFUL},
    [LEASE_HELD]    = {LEASE_ASKING, LEASE_HELD,    LEASE_NONE, LEASE_HARMFUL},
    [LEASE_HARMFUL] = {LEASE_ASKING, LEASE_HARMFUL, LEASE_NONE, LEASE_HARMFUL},
};
/* clang-format on */

static void take_event(struct host_artifact *row, enum lease_event event, uint64_t now_ms)
{
    const enum lease_state next = next_states[row->lease][event];
    const bool is_watched =
        row->lease == LEASE_HELD && (row->action == HOST_REVERT || row->restart_id != NULL);
    if (next != row->lease && next != LEASE_HARMFUL)
        row->lease_ms = next == LEASE_NONE && !is_watched ? 0 : now_ms;
    row->lease = next;
}

static bool has_failed_in_turn(const struct host_artifact *row, const struct host_artifact *other)
{
    if (row->lease == LEASE_ASKING || row->lease_ms == 0 || other->evidence.down_ms < row->lease_ms)
        return false;
    return row->lease != LEASE_NONE || (other->evidence.down_ms < row->lease_ms + WATCH_MS &&
                                        other->offered_ms < row->lease_ms && !evidence_is_switching(other));
}

/* A harmed worker stays so through restarts, and through its own releases. */
static const char *find_harmed(const struct host *host, const struct host_artifact *row)
{
    for (size_t i = 0; i < host->artifact_count; i++) {
        const struct host_artifact *other = &host->artifacts[i];
        if (other == row || !evidence_has_active_worker(other) || standing_last(host, other) == STANDING_UP)
            continue;
        if (text_same(row->harmed, other->told.name) || has_failed_in_turn(row, other))
            return other->told.name;
    }
    return NULL;
}

/* Another version or other settings may end the harm, but only once the agent has begun: an order can still be withdrawn. */
static bool is_changing_for_plan(const struct host_artifact *row)
{
    const enum artifact_activity activity = host_last_status(row).activity;
    return host_row_has_offer(row)
               ? host_activity_is_switch(activity)
               : activity == ACTIVITY_RESTARTING && row->told.lease != 0 && row->restart_id != NULL &&
                     row->start.revision != NULL && !row->start.is_urgent;
}

bool lease_take_report(const struct host *host, struct host_artifact *row, uint64_t request, uint64_t now_ms)
{
    const enum lease_state before = row->lease;
    const bool asks = request != 0 && request != row->told.lease;
    row->told.lease = request;
    if (is_changing_for_plan(row))
        row->harmed = NULL;
    else if (request == 0 || asks)
        row->harmed = find_harmed(host, row);
    if (asks)
        take_event(row, ASKS, now_ms);
    else if (request == 0)
        take_event(row, row->harmed != NULL ? RESTS_HARMED : RESTS, now_ms);
    return asks || row->lease != before || row->harmed != NULL;
}

void lease_grant(struct host_artifact *row, uint64_t now_ms)
{
    take_event(row, GRANTED, now_ms);
}

bool lease_is_known_to(const struct host *host)
{
    return semver_meets(host->agent_version, ">=0.6.0");
}

bool lease_holds_back(const struct host *host, const struct host_artifact *row)
{
    return standing_last(host, row) == STANDING_UP && row->lease != LEASE_HELD && host->followed == NULL &&
           lease_is_known_to(host);
}

bool lease_awaits_switch(const struct host *host, const struct host_artifact *row)
{
    const struct host_artifact *other = row->harmed == NULL ? NULL : host_artifact(host, row->harmed);
    return other != NULL && evidence_is_switching(other);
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
