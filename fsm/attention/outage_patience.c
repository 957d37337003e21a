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

/* The handler records an outage again only if its hosts double. So a smaller step goes by way of one host, which leaves no record.
 * A change that finds no room is found again by the next look. */
static void add_due(struct outage_changes *due, const struct outage *change)
{
    const uint64_t steps[] = {1, change->hosts > 2 ? change->hosts : 2, change->hosts};
    const size_t end = sizeof steps / sizeof steps[0], first = change->has_spread ? 0 : end - 1;
    if (due->count + end - first > 2 * OUTAGE_CHANGES_MAX)
        return;
    for (size_t i = first; i < end; i++) {
        due->items[due->count] = *change;
        due->items[due->count++].hosts = steps[i];
    }
}

struct outage_changes outages_select(struct outage_changes before, struct outage_changes now,
                                     struct arena *arena)
{
    struct outage_changes due = {.items = arena_new(arena, sizeof *due.items * 2 * OUTAGE_CHANGES_MAX)};
    /* One that has gone while it waited still alerts, since its symptoms have paged no one. */
    for (size_t i = 0; i < before.count; i++)
        if (before.items[i].is_delayed && find_alike(&now, &before.items[i]) == NULL)
            add_due(&due, &before.items[i]);
    for (size_t i = 0; i < now.count; i++) {
        struct outage *change = &now.items[i];
        const struct outage *last = find_alike(&before, change);
        change->looks = last == NULL ? 1 : last->looks + 1;
        if (last == NULL || change->looks < change->looks_min)
            continue;
        if (change->awaits_rate) {
            struct outage improved = *change;
            improved.hosts = 1;
            if (change->looks == change->looks_min)
                add_due(&due, &improved);
            continue;
        }
        change->is_delayed = change->is_worse && !change->is_total && change->hosts > last->hosts &&
                             change->looks < OUTAGE_GROWTH_LOOKS;
        if (!change->is_delayed)
            add_due(&due, change);
    }
    return due;
}
