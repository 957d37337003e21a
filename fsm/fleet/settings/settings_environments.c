/* Keeps production's settings out of other environments, also where one scope once covered them all. Since level 8. */
#include <string.h>

#include "fsm/apply.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/record/plan_target.h"

#define NAMES_BYTES_MAX 300u

/* --- hosts that had production's settings --- */

/* A host that has left production since the revision was made has no claim to production's settings. */
bool settings_find_shared(struct reader reader, const struct host *host, const char *artifact,
                          const char *held, struct arena *arena, struct settings_scope *out)
{
    if (revision_time_ms(held) <= host->moved_ms ||
        !environment_withholds(reader, NULL, 0, host->labels, host->label_count))
        return false;
    const struct environments all = environments_read(reader, arena);
    struct field_pair *others = arena_new(arena, host->label_count * sizeof *others);
    size_t count = 0;
    for (size_t i = 0; i < host->label_count; i++)
        if (strcmp(host->labels[i].key, all.label) != 0)
            others[count++] = host->labels[i];
    return settings_find_scope(reader, artifact, others, count, arena, out) &&
           revisions_share_scope(held, out->id);
}

/* A revision that is no longer stored counts as the oldest stored one.
 * @return NULL: no revision is exposed */
static const char *find_exposed(const struct settings_scope *scope, const char *held)
{
    const bool is_stored = text_same(held, scope->completed) || text_same(held, scope->before) ||
                           text_same(held, scope->pending) || text_same(held, scope->withdrawn);
    if (held == NULL || (scope->exposed != NULL &&
                         (!is_stored || revision_time_ms(held) <= revision_time_ms(scope->exposed))))
        return scope->exposed;
    return is_stored ? held : scope->before != NULL ? scope->before : scope->completed;
}

void settings_note_exposure(struct apply *apply, const struct host *host, const char *artifact)
{
    const struct host_artifact *row = host_artifact(host, artifact);
    struct settings_scope scope;
    if (row == NULL ||
        !settings_find_shared(apply_reader(apply), host, artifact, row->told.revision, apply->arena, &scope))
        return;
    const char *exposed = find_exposed(&scope, row->told.revision);
    if (text_same(exposed, scope.exposed))
        return;
    scope.exposed = exposed;
    settings_write_scope(apply, &scope);
}

void settings_note_exposures(struct apply *apply, const struct host *host)
{
    for (size_t i = 0; i < host->artifact_count; i++)
        settings_note_exposure(apply, host, host->artifacts[i].told.name);
}

struct heir_search {
    struct apply *apply;
    const struct settings_scope *scope;
    const char *revision;
};

static bool find_heir(void *context, struct span key, struct span value)
{
    struct heir_search *self = context;
    struct apply *apply = self->apply;
    struct settings_scope shared;
    struct apply_part part;
    struct host host;
    (void)key;
    apply_part_begin(apply, &part);
    const struct host_artifact *row =
        reader_unpack(apply_reader(apply), &host_schema, value, apply->arena, &host)
            ? host_artifact(&host, self->scope->artifact)
            : NULL;
    if (row != NULL &&
        candidate_has_labels(&(struct candidate){.labels = host.labels, .label_count = host.label_count},
                             self->scope->labels, self->scope->label_count) &&
        settings_find_shared(apply_reader(apply), &host, row->told.name, row->told.revision, apply->arena,
                             &shared))
        self->revision =
            arena_printf(part.outer, "%s", revision_or_none(find_exposed(&shared, row->told.revision)));
    apply_part_end(apply, &part);
    return self->revision == NULL;
}

struct revision settings_read_inherited(struct apply *apply, const struct settings_scope *scope)
{
    const struct store_key hosts = host_key("");
    struct heir_search search = {apply, scope, NULL};
    struct settings_keys keys;
    if (apply->level >= LEVEL_8 &&
        settings_read_keys(apply_reader(apply), scope->artifact, apply->arena, &keys) &&
        scope->label_count == keys.count + 1)
        reader_scan(apply_reader(apply), &hosts, false, find_heir, &search);
    return settings_read_revision(apply_reader(apply), scope->artifact, search.revision, apply->arena);
}

/* A secret keeps its ciphertext for as long as it keeps its value. */
static bool has_secret(const struct revision *revision, const struct setting *secret)
{
    for (size_t i = 0; i < revision->count; i++)
        if (span_equal(revision->values[i].sealed, secret->sealed))
            return true;
    return false;
}

const char *settings_name_exposed(struct reader reader, const struct settings_scope *scope, const char *held,
                                  struct arena *arena)
{
    const struct revision exposed = settings_read_revision(reader, scope->artifact, find_exposed(scope, held),
                                                           arena),
                          now = settings_read_revision(reader, scope->artifact, scope->completed, arena);
    const char *names = NULL;
    for (size_t i = 0; i < now.count; i++) {
        if (!now.values[i].is_secret || !has_secret(&exposed, &now.values[i]))
            continue;
        if (names != NULL && strlen(names) > NAMES_BYTES_MAX)
            return arena_printf(arena, "%s, ...", names);
        names = names != NULL ? arena_printf(arena, "%s, %s", names, now.values[i].name) : now.values[i].name;
    }
    return names;
}

/* --- a new declaration --- */

struct declaration {
    struct apply *apply;
    const struct environments *before, *after;
    bool adds_one;
    const char *open;  /* an artifact with secrets that any new production host would get */
    const char *fault; /* why the declaration is refused */
};

static const struct field_pair *find_environment_label(const struct environments *all,
                                                       const struct settings_scope *scope)
{
    for (size_t i = 0; all->count > 0 && i < scope->label_count; i++)
        if (strcmp(scope->labels[i].key, all->label) == 0)
            return &scope->labels[i];
    return NULL;
}

/* Could a command still name the scope, and a host be in it? */
static bool is_reachable(const struct environments *all, const struct settings_keys *keys,
                         const struct settings_scope *scope)
{
    const struct field_pair *label = find_environment_label(all, scope);
    if (scope->label_count == keys->count)
        return label == NULL || environment_is_named(all, label, 1);
    return label != NULL && !text_is_listed(keys->keys, keys->count, label->key) &&
           environment_of_labels(all, label, 1) != PRODUCTION;
}

/* A scope whose keys include the label would stay reachable without any environments, but no longer be kept apart. */
static bool loses_environment(const struct declaration *self, const struct settings_keys *keys,
                              const struct settings_scope *scope)
{
    const uint32_t environment = environment_of_labels(self->before, scope->labels, scope->label_count);
    return (environment != PRODUCTION && !environments_keep(self->before, self->after, environment)) ||
           (is_reachable(self->before, keys, scope) && !is_reachable(self->after, keys, scope));
}

static bool check_scope(void *context, struct span key, struct span value)
{
    struct declaration *self = context;
    struct apply *apply = self->apply;
    struct settings_scope scope;
    struct settings_keys keys;
    struct apply_part part;
    (void)key;
    apply_part_begin(apply, &part);
    const bool is_used =
        reader_unpack(apply_reader(apply), &settings_scope_schema, value, apply->arena, &scope) &&
        (scope.has_values || scope.pending != NULL || scope.is_unsettled) &&
        settings_read_keys(apply_reader(apply), scope.artifact, apply->arena, &keys);
    if (is_used && loses_environment(self, &keys, &scope))
        self->fault = arena_printf(part.outer,
                                   "%s has settings. Keep that environment, or first remove them: "
                                   "autonomy settings set %s --unset NAME,... --reason REASON",
                                   settings_name(&scope, apply->arena), settings_spell(&scope, apply->arena));
    if (is_used && (scope.pending != NULL || scope.is_unsettled) && self->adds_one &&
        find_environment_label(self->after, &scope) == NULL)
        self->fault = arena_printf(
            part.outer,
            "a change of the settings of %s is unfinished, and the hosts of a new environment would keep "
            "whatever they have now. Let it complete, or: autonomy settings undo %s --reason REASON",
            settings_name(&scope, apply->arena), settings_spell(&scope, apply->arena));
    if (is_used && self->open == NULL && (scope.has_secrets || scope.pends_secrets) &&
        find_environment_label(self->before, &scope) == NULL)
        self->open = arena_printf(part.outer, "%s", scope.artifact);
    apply_part_end(apply, &part);
    return self->fault == NULL;
}

static bool check_host(void *context, struct span key, struct span value)
{
    struct declaration *self = context;
    struct apply *apply = self->apply;
    struct apply_part part;
    struct host host;
    (void)key;
    apply_part_begin(apply, &part);
    if (reader_unpack(apply_reader(apply), &host_schema, value, apply->arena, &host) &&
        environment_of_labels(self->before, host.labels, host.label_count) != PRODUCTION &&
        environment_of_labels(self->after, host.labels, host.label_count) == PRODUCTION)
        self->fault =
            arena_printf(part.outer,
                         "%s would count as a production host, and could get the secrets of %s. First "
                         "move it with autonomy fleet label, or remove it with --revoke",
                         host.host_id, self->open);
    apply_part_end(apply, &part);
    return self->fault == NULL;
}

bool settings_permit_environments(struct apply *apply, const struct environments *before,
                                  const struct environments *after)
{
    const struct store_key scopes = settings_scope_key("", ""), hosts = host_key("");
    struct declaration self = {.apply = apply, .before = before, .after = after};
    bool drops_one = false;
    if (apply->level < LEVEL_8)
        return true;
    for (uint32_t i = PRODUCTION + 1; i < before->count; i++)
        drops_one |= !environments_keep(before, after, i);
    for (uint32_t i = PRODUCTION + 1; i < after->count; i++)
        self.adds_one |= !environments_keep(after, before, i);
    reader_scan(apply_reader(apply), &scopes, false, check_scope, &self);
    if (self.fault == NULL && self.open != NULL && drops_one)
        reader_scan(apply_reader(apply), &hosts, false, check_host, &self);
    return self.fault == NULL || apply_refuse_field(apply, "environments", self.fault);
}
