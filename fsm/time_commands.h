/* The bodies of the commands with which the leader passes time on to the state. */
#pragma once

#include <stdint.h>

struct tick { /* tick */
    uint64_t stuck_after_ms;
};

struct clock_set { /* clock.set */
    int64_t ahead_ms;
};
