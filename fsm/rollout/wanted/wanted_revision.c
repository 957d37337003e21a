#include "fsm/rollout/wanted/wanted_revision.h"

#include "fsm/rollout/wanted/rescue.h"

static enum start_move move_after_failure(const struct start_picture *host)
{
    if (!host->is_open || !host->has_way_back)
        return START_STAY;
    if (host->has_arrived)
        return host->is_hopeless || host->returns < WANTED_RETURNS_MAX ? START_BACK : START_STAY;
    return host->is_hopeless ? START_AGAIN : START_STAY;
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
    if (move == START_STAY || is_first_return || host->rested_ms >= RESCUE_PATIENCE_MS)
        return (struct wanted_start){.move = move};
    return (struct wanted_start){.move = START_STAY, .later_ms = RESCUE_PATIENCE_MS - host->rested_ms};
}
