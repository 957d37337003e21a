#include "fsm/fleet/settings/lost_view.h"

#include <string.h>

#include "fsm/fleet/adoption.h"
#include "fsm/fleet/unheard.h"

#define NAMES_BYTES_MAX 100u

bool settings_replaces_lost(const struct restart_request *change)
{
    return change->despite_adopted && !change->is_undo;
}

bool settings_are_lost(struct reader reader, const struct host *host, const struct host_artifact *row,
                       struct arena *arena, struct settings_scope *out)
{
    const char *held = row->told.revision;
    if (revisions_are_same(held, NULL))
        return false;
    const struct settings_need need = settings_find_need(reader, host, row->told.name, held, arena);
    struct settings_keys keys;
    *out = need.scope;
    out->artifact = row->told.name;
    return need.obstacle == SETTINGS_AHEAD && (revisions_share_scope(held, need.scope.id) ||
                                               !settings_read_keys(reader, row->told.name, arena, &keys));
}

struct holder_search {
    struct view *view;
    const struct settings_scope *scope;
    struct arena *arena;
    /* the first host with a lost revision, and the first that hasn't reported; NULL: none */
    const char *holder, *unheard;
    bool has_heard; /* some host in the scope has reported since the recovery */
};

static void look_at_host(struct holder_search *self, const struct host *host, struct arena *arena)
{
    const struct reader reader = view_reader(self->view);
    const struct host_artifact *row = host_artifact(host, self->scope->artifact);
    struct settings_scope own;
    if (row == NULL || !revisions_share_scope(row->told.revision, self->scope->id))
        return;
    if (settings_are_lost(reader, host, row, arena, &own))
        self->holder = arena_printf(self->arena, "%s", host->host_id);
    else if (!unheard_is_marked(reader, host->host_id))
        self->has_heard = true;
    else if (self->unheard == NULL)
        self->unheard = arena_printf(self->arena, "%s", host->host_id);
}

static bool visit_host(void *context, struct span key, struct span value)
{
    struct holder_search *self = context;
    struct host host;
    (void)key;
    SCOPED_ARENA(one, SETTINGS_ARENA_BYTES);
    const bool is_read = view_unpack(self->view, &host_schema, value, &one, &host);
    if (is_read)
        look_at_host(self, &host, &one);
    return is_read && self->holder == NULL;
}

/* A single dead host doesn't count, as long as others can say what the scope had. @return NULL: nothing is known to be lost */
static const char *say_loss(struct view *view, const struct settings_scope *scope, struct arena *arena)
{
    const struct store_key all = host_key("");
    struct holder_search search = {.view = view, .scope = scope, .arena = arena};
    if (adoption_has_kept_versions(view_reader(view)) || unheard_any(view_reader(view)))
        view_scan(view, &all, false, visit_host, &search);
    if (search.holder != NULL)
        return arena_printf(arena, "%s has newer settings than the recovered cluster", search.holder);
    return search.unheard != NULL && !search.has_heard
               ? arena_printf(arena, "%s hasn't reported since the recovery, and may have newer settings",
                              search.unheard)
               : NULL;
}

/* @return the names of the settings that the request leaves out; NULL: it names them all */
static const char *name_left_out(const struct revision *base, const struct settings_request *request,
                                 struct arena *arena)
{
    const char *names = NULL;
    for (const struct setting *one = base->values; one < base->values + base->count; one++) {
        if (settings_is_patched(request, one->name))
            continue;
        if (names != NULL && strlen(names) > NAMES_BYTES_MAX)
            return arena_printf(arena, "%s, ...", names);
        names = names != NULL ? arena_printf(arena, "%s, %s", names, one->name) : one->name;
    }
    return names;
}

enum error_code settings_check_lost(struct view *view, const struct settings_scope *scope,
                                    const struct settings_request *request, bool is_undo, struct arena *arena,
                                    struct error *error)
{
    if (scope->completed == NULL ||
        (is_undo && text_is_listed(request->despite, request->despite_count, "adopted")))
        return ERROR_OK;
    const char *loss = say_loss(view, scope, arena);
    if (loss == NULL)
        return view_result(view, error);
    if (is_undo)
        return error_set(
            error, ERROR_CONFLICT,
            "%s. An undo would bring back older values, passwords too. Set all of them again, or "
            "add --despite adopted",
            loss);
    const struct revision base =
        settings_read_revision(view_reader(view), scope->artifact, scope->completed, arena);
    const char *names = name_left_out(&base, request, arena);
    return names == NULL ? view_result(view, error)
                         : error_set(error, ERROR_CONFLICT,
                                     "%s, so what this change leaves out could return to an older value: %s. "
                                     "Set or remove these too, and add any that only the hosts have",
                                     loss, names);
}
