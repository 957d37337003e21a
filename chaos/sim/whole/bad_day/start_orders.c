#include "chaos/sim/whole/bad_day/start_orders.h"

#include <stdlib.h>
#include <string.h>

#include "chaos/sim/whole/world.h"
#include "fsm/fleet/settings/settings.h"

static uint32_t read_value(struct reader reader, const char *id, struct arena *arena)
{
    const struct revision revision = settings_read_revision(reader, "web", id, arena);
    return revision.count > 0 ? (uint32_t)strtoul(revision.values[0].value + strlen("1."), NULL, 10) : 0;
}

struct day_settings settings_read_orders(void)
{
    const struct reader reader = view_reader(reference_view());
    struct restart change;
    SCOPED_ARENA(arena, SETTINGS_ARENA_BYTES);
    const struct settings_scope scope = settings_read_scope(reader, "web", NULL, 0, &arena);
    const struct settings_history history = settings_read_history(reader, &scope, &arena);
    const bool has_change = settings_find_restart(reader, &scope, &arena, &change);
    const struct day_settings orders = {
        .completed = read_value(reader, scope.completed, &arena),
        .pending = read_value(reader, scope.pending != NULL ? scope.pending : scope.completed, &arena),
        .is_unfinished = scope.pending != NULL || scope.is_unsettled,
        .is_rolled_back = history.count > 0 && history.notes[0].outcome == REVISION_ROLLED_BACK,
        .is_paused = has_change && (change.stop == STOP_BY_PERSON || change.stop == STOP_PAUSED)};
    return orders;
}

enum restart_stop restart_read_stop(const char *restart_id)
{
    const struct restart_verb which = {.artifact = "web", .restart_id = restart_id, .wants_stopped = true};
    struct restart restart;
    SCOPED_ARENA(arena, SETTINGS_ARENA_BYTES);
    const enum restart_stop stop =
        restart_find(view_reader(reference_view()), &which, &arena, &restart) ? restart.stop : STOP_NONE;
    return stop;
}
