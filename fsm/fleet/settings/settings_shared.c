/* Secrets that several services share. Each revision notes them, so an undo or a rollback takes the note back with the value. */
#include <string.h>

#include "base/shell.h"
#include "fsm/apply.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/record/plan_target.h"

static struct settings_share *find_share(const struct settings_shares *shares, const char *name)
{
    for (size_t i = 0; i < shares->count; i++)
        if (text_same(shares->all[i].name, name))
            return &shares->all[i];
    return NULL;
}

const char *settings_spell_share(const struct settings_share *share, struct arena *arena)
{
    const char *text = "", *labels = plan_labels_join(share->labels, share->label_count, arena);
    for (size_t i = 0; i < share->service_count; i++)
        text = arena_printf(arena, "%s%s%s", text, i > 0 ? "," : "", share->services[i]);
    return labels != NULL ? arena_printf(arena, "%s --labels %s", text, shell_word(labels, arena)) : text;
}

/* --- a change --- */

static bool check_request(struct apply *apply, const struct settings_request *request)
{
    const struct settings_share *asked = &request->shared;
    bool is_valid = text_given(asked->command) &&
                    text_is_listed(asked->services, asked->service_count, request->artifact);
    for (size_t i = 0; i < asked->service_count; i++)
        is_valid &= name_valid(asked->services[i]) && !text_is_listed(asked->services, i, asked->services[i]);
    return is_valid || asked->service_count == 0 ||
           apply_refuse_field(apply, "shared",
                              "it needs a command, and the name of each service once, this one too");
}

static bool leaves_one_out(const struct settings_request *request, const struct settings_share *share)
{
    for (size_t i = 0; i < share->service_count; i++)
        if (strcmp(share->services[i], request->artifact) != 0 &&
            !text_is_listed(request->shared.services, request->shared.service_count, share->services[i]))
            return true;
    return false;
}

bool settings_permit_shared(struct apply *apply, const struct settings_scope *scope,
                            const struct settings_request *request)
{
    const char *const ids[] = {scope->pending, scope->completed};
    if (!check_request(apply, request) || text_is_listed(request->despite, request->despite_count, "shared"))
        return !apply_refused(apply);
    for (size_t i = 0; i < sizeof ids / sizeof ids[0]; i++) {
        const struct settings_shares shares =
            settings_read_shares(apply_reader(apply), scope->artifact, ids[i], apply->arena);
        for (size_t j = 0; j < shares.count && !apply_refused(apply); j++)
            if (settings_is_patched(request, shares.all[j].name) && leaves_one_out(request, &shares.all[j]))
                apply_refuse(apply, RESULT_NEEDS_OVERRIDE,
                             "%s is shared, so name all of its services: autonomy settings set %s --secret "
                             "%s. To stop "
                             "sharing it, add --despite shared",
                             shares.all[j].name, settings_spell_share(&shares.all[j], apply->arena),
                             shares.all[j].name);
    }
    return !apply_refused(apply);
}

/* A service that stops sharing keeps a share of its own. That share is newer than the others', so they
 * don't count the service as behind. */
static void note_share(struct apply *apply, const struct settings_request *request, const char *name,
                       bool is_secret, struct settings_shares *shares)
{
    struct settings_share *share = find_share(shares, name);
    if (share == NULL &&
        (!is_secret || request->shared.service_count == 0 || shares->count == SETTINGS_SHARES_MAX))
        return;
    share = share != NULL ? share : &shares->all[shares->count++];
    *share = request->shared;
    share->name = name;
    share->made_ms = apply->time_ms;
}

void settings_note_shares(struct apply *apply, const struct settings_scope *scope,
                          const struct settings_request *request, const char *id)
{
    const struct settings_shares before =
        settings_read_shares(apply_reader(apply), scope->artifact, scope->completed, apply->arena);
    struct settings_shares shares = {
        arena_new(apply->arena, (before.count + request->value_count + 1) * sizeof *shares.all), 0};
    for (; shares.count < before.count; shares.count++)
        shares.all[shares.count] = before.all[shares.count];
    for (size_t i = 0; i < request->value_count; i++)
        note_share(apply, request, request->values[i].name, request->values[i].is_secret, &shares);
    for (size_t i = 0; i < request->unset_count; i++)
        note_share(apply, request, request->unset[i], false, &shares);
    settings_write_shares(apply, scope->artifact, id, &shares);
}

/* --- services that a change hasn't reached --- */

struct search {
    struct reader reader;
    const struct settings_share *share;
    const struct environments *all;
    uint32_t environment;
    bool has_scope, is_behind;
};

static bool has_change(const struct search *self, const struct settings_scope *scope, const char *id,
                       struct arena *arena)
{
    const struct settings_shares shares = settings_read_shares(self->reader, scope->artifact, id, arena);
    const struct settings_share *own = find_share(&shares, self->share->name);
    return own != NULL &&
           (text_same(own->command, self->share->command) || own->made_ms > self->share->made_ms);
}

/* An unfinished change counts, since a stopped one has a condition of its own. */
static bool is_behind(const struct search *self, const struct settings_scope *scope, struct arena *arena)
{
    return !has_change(self, scope, scope->completed, arena) &&
           !has_change(self, scope, scope->pending, arena);
}

static bool judge_scope(void *context, struct span key, struct span value)
{
    struct search *self = context;
    struct settings_scope scope;
    (void)key;
    SCOPED_ARENA(one, SETTINGS_ARENA_BYTES);
    if (reader_unpack(self->reader, &settings_scope_schema, value, &one, &scope) &&
        (scope.has_values || scope.pending != NULL) &&
        environment_of_labels(self->all, scope.labels, scope.label_count) == self->environment) {
        const struct restart_request reach = settings_find_reach(self->reader, &scope, &one);
        const bool is_meant = candidate_has_labels(
            &(struct candidate){.labels = reach.labels, .label_count = reach.label_count},
            self->share->labels, self->share->label_count);
        self->has_scope |= is_meant;
        self->is_behind = is_meant && is_behind(self, &scope, &one);
    }
    return !self->is_behind;
}

const char *settings_name_unreached(struct reader reader, const struct settings_scope *scope,
                                    const struct settings_share *share, struct arena *arena)
{
    const struct environments all = environments_read(reader, arena);
    const char *names = NULL;
    for (size_t i = 0; i < share->service_count; i++) {
        const char *service = share->services[i];
        const struct store_key prefix = settings_scope_key(service, "");
        struct search search = {reader, share, &all,
                                .environment =
                                    environment_of_labels(&all, scope->labels, scope->label_count)};
        reader_scan(reader, &prefix, false, judge_scope, &search);
        if (!search.has_scope) {
            const struct settings_scope exact =
                settings_read_scope(reader, service, share->labels, share->label_count, arena);
            search.is_behind = is_behind(&search, &exact, arena);
        }
        if (search.is_behind)
            names = names != NULL ? arena_printf(arena, "%s, %s", names, service) : service;
    }
    return names;
}
