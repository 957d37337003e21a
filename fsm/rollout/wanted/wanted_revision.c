#include "fsm/rollout/wanted/wanted_revision.h"

#include "base/amount.h"
#include "fsm/rollout/wanted/rescue.h"

#define PAUSE_MAX_MS 600000u

static enum start_move move_after_failure(const struct start_picture *host)
{
    if (!host->is_open)
        return START_STAY;
    if (!host->has_arrived)
        return host->is_hopeless ? START_AGAIN : START_STAY;
    return host->has_way_back && (host->is_hopeless || host->returns < WANTED_RETURNS_MAX) ? START_BACK
                                                                                           : START_STAY;
}

struct wanted_start wanted_revision(const struct start_picture *host)
{
    if (!host->has_failed && host->is_sent_back)
        return (struct wanted_start){.move = host->has_arrived ? START_BACK : START_STAY};
    if (!host->has_failed)
        return (struct wanted_start){.move = host->has_arrived ? START_STAY
                                             : host->had_turn  ? START_AGAIN
                                                               : START_IN_TURN};
    const enum start_move move = move_after_failure(host);
    const bool is_first_return = move == START_BACK && host->returns == 0;
    const uint64_t pause_ms = amount_min(amount_max(host->failed_ms / 2, RESCUE_PATIENCE_MS), PAUSE_MAX_MS);
    if (move == START_STAY || is_first_return || host->rested_ms >= pause_ms)
        return (struct wanted_start){.move = move};
    return (struct wanted_start){.move = START_STAY, .later_ms = pause_ms - host->rested_ms};
}
