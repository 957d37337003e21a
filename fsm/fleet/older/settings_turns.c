/* What a restart's turns mean for the scope whose revision it carries. */
#include "fsm/fleet/older/restart_internal.h"
#include "fsm/fleet/settings/settings.h"

/* Hosts may have completed their turns in an earlier restart, which this one continues. */
static bool has_proven_nothing(const struct older_restart *restart)
{
    return restart->restarted == 0 && restart->started_ms <= revision_time_ms(restart->request.revision);
}

static void roll_back(struct apply *apply, struct settings_scope *scope, struct older_restart *restart)
{
    settings_note_outcome(apply, scope, scope->pending, REVISION_ROLLED_BACK);
    scope->pending = NULL;
    restart->is_rolled_back = true;
    settings_write_scope(apply, scope);
}

void settings_note_turn(struct apply *apply, struct older_restart *restart, const struct host_artifact *row,
                        bool has_returned)
{
    if (restart->request.revision == NULL)
        return;
    struct settings_scope scope =
        settings_read_scope_of(apply_reader(apply), &restart->request, apply->arena);
    if (!text_same(scope.pending, restart->request.revision))
        return;
    if (!scope.is_unsettled && text_same(row->told.revision, scope.pending)) {
        scope.is_unsettled = true;
        settings_write_scope(apply, &scope);
    } else if (has_returned && has_proven_nothing(restart) && !text_same(row->told.revision, scope.pending)) {
        roll_back(apply, &scope, restart);
    }
}

bool settings_conclude(struct apply *apply, struct older_restart *restart)
{
    const struct restart_request *request = &restart->request;
    if (request->revision == NULL)
        return true;
    struct settings_scope scope = settings_read_scope_of(apply_reader(apply), request, apply->arena);
    const bool is_new = text_same(scope.pending, request->revision);
    if (is_new && has_proven_nothing(restart) && restart->failed.count + restart->skipped.count > 0) {
        scope.is_unsettled = false; /* so a host that was cut off during its turn gives the revision up */
        roll_back(apply, &scope, restart);
        return false;
    }
    settings_complete(apply, &scope, request->revision, request->is_undo);
    return true;
}
