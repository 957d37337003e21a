#include "fsm/rollout/turns/levels.h"

#include "base/levels.h"

const struct level_rules *level_rules(uint64_t level)
{
    static const struct level_rules rows[] = {
        [LEVEL_5] = {.has_budget = true},
        [LEVEL_6] = {.has_budget = true,
                     .has_leases = true,
                     .has_witness = true,
                     .counts_readers = true,
                     .excuses_sick_host = true,
                     .keeps_slots = true,
                     .awaits_canary = true},
    };
    return &rows[level < LEVEL_6 ? level : LEVEL_6];
}
