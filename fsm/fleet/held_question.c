#include "fsm/fleet/held_question.h"

#include "fsm/rollout/storage/roster.h"
#include "fsm/rollout/wanted/seat.h"

#define HOST_ARENA_BYTES (16u << 20)

uint64_t held_question_find(struct reader reader, const struct host *host, const struct host_artifact *row)
{
    struct roster roster;
    bool is_awaited = false;
    if (row->evidence.asked == 0 || host->ahead_ms == 0 || host_name_is_staged(row->told.name))
        return 0;
    const uint64_t ahead_ms = seats_moment(reader, host->ahead_ms);
    roster_open(&roster, reader, row->told.name);
    for (uint32_t i = 0; i < roster.count; i++) {
        const struct plan *plan = &roster.plans[i];
        is_awaited |= plan->revert.state == REVERT_RUNNING && plan->repeated_ms > ahead_ms &&
                      !plan_was_moved_automatically(plan);
    }
    roster_close(&roster);
    return is_awaited ? row->evidence.asked : 0;
}

uint64_t held_question_find_newest(struct reader reader, const char *host_id)
{
    uint64_t newest = 0;
    struct host host;
    SCOPED_ARENA(arena, HOST_ARENA_BYTES);
    const bool is_known = host_read(reader, host_id, &arena, &host);
    for (size_t i = 0; is_known && i < host.artifact_count; i++) {
        const uint64_t question = held_question_find(reader, &host, &host.artifacts[i]);
        newest = question > newest ? question : newest;
    }
    return newest;
}
