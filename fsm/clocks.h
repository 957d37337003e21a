/* A type for each clock, so that the compiler refuses to mix them. In both, 0 means "never" or "not known". */
#pragma once

#include "fsm/store.h"

/** The state's clock never goes back. Hosts and monitors keep it also in a view. */
struct state_time {
    uint64_t state_ms;
};

/** The clock that people read. A plan that was read through a view follows it. */
struct wall_time {
    uint64_t wall_ms;
};

static inline struct wall_time state_time_to_wall(const struct store_meta *meta, struct state_time time)
{
    return (struct wall_time){store_wall_ms(meta, time.state_ms)};
}
