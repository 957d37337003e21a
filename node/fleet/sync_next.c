/* What comes next for a sync, from nothing but the facts. */
#include "node/fleet/sync.h"

/* What is killed goes ahead, in an answer of its own, so that nothing else can hold it up. And a node that may not know the
 * newest state turns flags off on hosts, and never on. */
static enum sync_flags flags_next(const struct sync_facts *facts)
{
    if (facts->must_compare && !(facts->follows && facts->lacks_killed))
        return SYNC_FLAGS_ALL;
    return !facts->wants_flags                       ? SYNC_FLAGS_UNWANTED
           : !facts->follows                         ? SYNC_FLAGS_LACKING
           : !facts->all_flags_known                 ? SYNC_FLAGS_KILLED
           : facts->has_all_flags                    ? SYNC_FLAGS_HAD
           : !facts->is_held && facts->node_is_fresh ? SYNC_FLAGS_ALL
           : facts->lacks_killed                     ? SYNC_FLAGS_KILLED
                                                     : SYNC_FLAGS_HAD;
}

struct sync_next sync_next(const struct sync_facts *facts)
{
    const enum sync_flags flags = flags_next(facts);
    const bool is_due =
        facts->is_held || flags >= SYNC_FLAGS_KILLED || (facts->has_orders && !facts->differs);
    struct sync_next next = {.step = HOST_SYNC_ANSWER, .flags = flags};
    if (facts->is_pausing && flags != SYNC_FLAGS_KILLED) {
        next.step = HOST_SYNC_HEAR;
        next.waits = true;
        next.pauses = is_due || facts->has_news || facts->time_is_up;
    } else if (!facts->is_heard) { /* whatever it gets: who is there, and what it says */
        next.step = HOST_SYNC_HEAR;
        next.waits = !is_due;
    } else if ((facts->is_held || facts->has_news) && !facts->is_asked && !facts->is_left_behind) {
        next.step = HOST_SYNC_CONFIRM;
    } else if (facts->is_held) {
        next.orders = facts->is_ahead ? SYNC_ORDERS_REVERTS : SYNC_ORDERS_NONE;
    } else if (facts->is_left_behind ? is_due || facts->time_is_up
                                     : facts->has_news && !facts->is_confirmed) {
        next.orders = SYNC_ORDERS_REVERTS;
    } else if (!is_due && !facts->time_is_up) {
        next.step = HOST_SYNC_HEAR;
        next.waits = true;
    }
    return next;
}
