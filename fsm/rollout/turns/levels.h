/* What each level has added to the rules of a turn. The code for turns asks this table, and compares no levels itself. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct level_rules {
    bool has_budget;        /* hosts have slots, which plans and restarts share */
    bool has_leases;        /* a serving host asks before it stops, so until then it can give way */
    bool has_witness;       /* the last host that serves is spared */
    bool counts_readers;    /* files have something to lose while any of their readers serves */
    bool excuses_sick_host; /* one that was down before its try says nothing about a rollback's destination */
    bool keeps_slots;       /* through an agent's own retries, and through a pause */
    bool awaits_canary;     /* that was removed, and may enrol again */
};

const struct level_rules *level_rules(uint64_t level);
