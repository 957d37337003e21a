/* Chooses the changes of outages that have lasted long enough to be committed. */
#include <string.h>

#include "fsm/attention/outage.h"

static const struct outage *find_alike(const struct outage_changes *changes, const struct outage *change)
{
    for (size_t i = 0; i < changes->count; i++) {
        const struct outage *other = &changes->items[i];
        if (strcmp(other->artifact, change->artifact) == 0 && other->is_worse == change->is_worse &&
            (other->hosts == 0) == (change->hosts == 0))
            return other;
    }
    return NULL;
}

struct outage_changes outages_select(struct outage_changes before, struct outage_changes now,
                                     struct arena *arena)
{
    struct outage_changes due = {.items = arena_new(arena, (before.count + now.count) * sizeof *due.items)};
    for (size_t i = 0; i < before.count;
         i++) /* it has gone while it waited, and its symptoms have paged no one */
        if (before.items[i].is_delayed && find_alike(&now, &before.items[i]) == NULL)
            due.items[due.count++] = before.items[i];
    for (size_t i = 0; i < now.count; i++) {
        struct outage *change = &now.items[i];
        const struct outage *last = find_alike(&before, change);
        change->looks = last == NULL ? 1 : last->looks + 1;
        if (last == NULL)
            continue;
        change->is_delayed = change->is_worse && !change->is_total && change->hosts > last->hosts &&
                             change->looks < OUTAGE_GROWTH_LOOKS;
        if (change->is_worse ? !change->is_delayed : change->looks >= OUTAGE_CALM_LOOKS)
            due.items[due.count++] = *change;
    }
    return due;
}
