/* Reads and writes the records of settings.h. */
#include <string.h>

#include "base/hash.h"
#include "base/shell.h"
#include "fsm/apply.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/rollout/record/plan_target.h"

#define ID_ROW(record, member) ROW(record, member, FIELD_NAME, .max = REVISION_ID_BYTES - 1)

const char *const revision_outcome_names[REVISION_OUTCOMES] = {"pending", "completed", "rolled_back",
                                                               "superseded", "undone"};

static const struct field keys_fields[] = {
    ROW(settings_keys, keys, FIELD_TEXTS, .count_offset = offsetof(struct settings_keys, count),
        .max = PLAN_LABELS_MAX),
};
static const struct schema keys_schema = SCHEMA("settings keys", struct settings_keys, keys_fields);

static const struct field scope_fields[] = {
    ROW(settings_scope, artifact, FIELD_NAME, .required = true),
    ROW(settings_scope, id, FIELD_NAME, .required = true),
    ROW(settings_scope, labels, FIELD_MAP, .count_offset = offsetof(struct settings_scope, label_count),
        .max = PLAN_LABELS_MAX),
    ID_ROW(settings_scope, completed),
    ID_ROW(settings_scope, before),
    ID_ROW(settings_scope, pending),
    ROW(settings_scope, is_unsettled, FIELD_BOOL),
    ROW(settings_scope, has_values, FIELD_BOOL),
    ROW(settings_scope, has_secrets, FIELD_BOOL),
    ROW(settings_scope, pends_secrets, FIELD_BOOL),
    ROW(settings_scope, exposed, FIELD_NAME, .max = REVISION_ID_BYTES - 1, .level = LEVEL_8),
    ROW(settings_scope, withdrawn, FIELD_NAME, .max = REVISION_ID_BYTES - 1, .level = LEVEL_8),
    ROW(settings_scope, plan_id, FIELD_NAME, .level = LEVEL_8),
    ROW(settings_scope, undone, FIELD_NAME, .max = REVISION_ID_BYTES - 1, .level = LEVEL_8),
};
const struct schema settings_scope_schema = SCHEMA("settings scope", struct settings_scope, scope_fields);

static const struct field note_fields[] = {
    ROW(revision_note, id, FIELD_NAME, .required = true),
    ROW(revision_note, by, FIELD_TEXT, .required = true, .max = PRINCIPAL_BYTES_MAX),
    ROW(revision_note, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
    ROW(revision_note, changes, FIELD_TEXT, .required = true),
    ROW(revision_note, number, FIELD_U64),
    ROW(revision_note, undoes, FIELD_U64),
    ROW(revision_note, made_ms, FIELD_TIME),
    ROW(revision_note, outcome, FIELD_ENUM, .names = revision_outcome_names,
        .names_count = REVISION_OUTCOMES),
    ROW(revision_note, digest, FIELD_U64, .omit_empty = true, .level = LEVEL_8),
};
static const struct schema note_schema = SCHEMA("revision note", struct revision_note, note_fields);

static const struct field history_fields[] = {
    ROW(settings_history, notes, FIELD_LIST, .count_offset = offsetof(struct settings_history, count),
        .schema = &note_schema, .max = SETTINGS_HISTORY_MAX),
};
static const struct schema history_schema =
    SCHEMA("settings history", struct settings_history, history_fields);

static const struct field share_fields[] = {
    ROW(settings_share, services, FIELD_TEXTS, .count_offset = offsetof(struct settings_share, service_count),
        .max = SETTINGS_SHARERS_MAX, .help = "all that get the secrets, this one too"),
    ROW(settings_share, labels, FIELD_MAP, .count_offset = offsetof(struct settings_share, label_count),
        .max = PLAN_LABELS_MAX, .help = "that all their scopes have"),
    ROW(settings_share, command, FIELD_TEXT, .max = REQUEST_ID_BYTES_MAX,
        .help = "any new id; the same for each service"),
    ROW(settings_share, name, FIELD_TEXT, .max = NAME_BYTES_MAX, .omit_empty = true,
        .help = "the cluster fills it in"),
    ROW(settings_share, made_ms, FIELD_U64, .omit_empty = true, .help = "the cluster fills it in"),
};
const struct schema settings_share_schema = SCHEMA("shared secret", struct settings_share, share_fields);

static const struct field shares_fields[] = {
    ROW(settings_shares, all, FIELD_LIST, .count_offset = offsetof(struct settings_shares, count),
        .schema = &settings_share_schema, .max = SETTINGS_SHARES_MAX),
};
/* Not fuzzed as "shared secrets": only a list of "shared secret", which is */
static const struct schema shares_schema = SCHEMA("shared secrets", struct settings_shares, shares_fields);

/* --- keys --- */

static struct store_key make_key(const char *folder, const char *artifact, const char *id)
{
    char name[NAME_BYTES_MAX + 1 + REVISION_ID_BYTES];
    (void)text_print(name, sizeof name, "%s%s%s", artifact, artifact[0] != '\0' ? "/" : "", id);
    return store_key_named(folder, name);
}

struct store_key settings_scope_key(const char *artifact, const char *id)
{
    return make_key("scope/", artifact, id);
}

bool settings_read_keys(struct reader reader, const char *artifact, struct arena *arena,
                        struct settings_keys *out)
{
    const struct store_key key = store_key_named("settings/", artifact);
    return reader_get_record(reader, &key, &keys_schema, arena, out);
}

void settings_write_keys(struct apply *apply, const struct settings_scope *scope)
{
    const struct store_key key = store_key_named("settings/", scope->artifact);
    const struct settings_keys self = {arena_new(apply->arena, (scope->label_count + 1) * sizeof *self.keys),
                                       scope->label_count};
    for (size_t i = 0; i < self.count; i++)
        self.keys[i] = scope->labels[i].key;
    store_put_record(apply->store, &key, &keys_schema, &self);
}

/* --- scopes --- */

static const char *hash_labels(const struct field_pair *labels, size_t count, struct arena *arena)
{
    uint8_t digest[DIGEST_BYTES];
    char *id = arena_new(arena, REVISION_SCOPE_DIGITS + 1);
    struct hash *hash = hash_new();
    for (size_t i = 0; i < count; i++) {
        hash_update(hash, labels[i].key, strlen(labels[i].key) + 1);
        hash_update(hash, labels[i].value, strlen(labels[i].value) + 1);
    }
    hash_finish(hash, digest);
    hash_free(hash);
    hex_encode(digest, REVISION_SCOPE_DIGITS / 2, id);
    return id;
}

static struct settings_scope read_exact_scope(struct reader reader, const char *artifact,
                                              struct field_pair *labels, size_t count, struct arena *arena)
{
    const struct settings_scope empty = {.artifact = artifact,
                                         .id = hash_labels(labels, count, arena),
                                         .labels = labels,
                                         .label_count = count};
    const struct store_key key = settings_scope_key(artifact, empty.id);
    struct settings_scope found;
    return reader_get_record(reader, &key, &settings_scope_schema, arena, &found) ? found : empty;
}

bool settings_is_added_label(struct reader reader, const struct settings_keys *keys,
                             const struct field_pair *label, struct arena *arena)
{
    if (reader_meta(reader)->level < LEVEL_8 || text_is_listed(keys->keys, keys->count, label->key))
        return false;
    const struct environments all = environments_read(reader, arena);
    return environment_is_named(&all, label, 1);
}

/* Picks the labels that choose a scope: the artifact's keys, and an environment other than production. @return false: a key is missing */
static bool pick_labels(struct reader reader, const struct settings_keys *keys, struct field_pair **labels,
                        size_t *count, struct arena *arena)
{
    struct field_pair *own = arena_new(arena, (*count + 1) * sizeof *own);
    const bool is_apart = environment_withholds(reader, NULL, 0, *labels, *count);
    size_t found = 0, listed = 0;
    for (const struct field_pair *label = *labels; *count > 0 && label < *labels + *count; label++) {
        const bool is_listed = text_is_listed(keys->keys, keys->count, label->key);
        listed += is_listed;
        if (is_listed || (is_apart && settings_is_added_label(reader, keys, label, arena)))
            own[found++] = *label;
    }
    *labels = own;
    *count = found;
    return listed == keys->count;
}

struct settings_scope settings_read_scope(struct reader reader, const char *artifact,
                                          struct field_pair *labels, size_t count, struct arena *arena)
{
    struct settings_keys keys;
    struct field_pair *picked = labels;
    size_t picked_count = count;
    bool adds_label = false;
    if (reader_meta(reader)->level >= LEVEL_8 && settings_read_keys(reader, artifact, arena, &keys) &&
        count == keys.count + 1)
        for (size_t i = 0; i < count; i++)
            adds_label |= settings_is_added_label(reader, &keys, &labels[i], arena);
    return adds_label && pick_labels(reader, &keys, &picked, &picked_count, arena)
               ? read_exact_scope(reader, artifact, picked, picked_count, arena)
               : read_exact_scope(reader, artifact, labels, count, arena);
}

/* Ids are short, and a host may choose its labels. So the labels themselves decide. */
bool settings_find_scope(struct reader reader, const char *artifact, struct field_pair *labels, size_t count,
                         struct arena *arena, struct settings_scope *out)
{
    const struct candidate host = {.labels = labels, .label_count = count};
    struct settings_keys keys;
    if (!settings_read_keys(reader, artifact, arena, &keys))
        return false;
    const bool has_keys = pick_labels(reader, &keys, &labels, &count, arena);
    *out = read_exact_scope(reader, artifact, labels, count, arena);
    return has_keys && candidate_has_labels(&host, out->labels, out->label_count);
}

void settings_write_scope(struct apply *apply, const struct settings_scope *scope)
{
    const struct store_key key = settings_scope_key(scope->artifact, scope->id);
    struct settings_scope old;
    if (!reader_get_record(apply_reader(apply), &key, &settings_scope_schema, apply->arena, &old))
        old = (struct settings_scope){0};
    const char *const had[] = {old.completed, old.before,    old.pending,
                               old.exposed,   old.withdrawn, old.undone};
    for (size_t i = 0; i < sizeof had / sizeof had[0]; i++)
        if (had[i] != NULL && !text_same(had[i], scope->completed) && !text_same(had[i], scope->before) &&
            !text_same(had[i], scope->pending) && !text_same(had[i], scope->exposed) &&
            !text_same(had[i], scope->withdrawn) && !text_same(had[i], scope->undone)) {
            const struct store_key values = make_key("revision/", scope->artifact, had[i]);
            const struct store_key shares = make_key("shared/", scope->artifact, had[i]);
            store_delete(apply->store, &values);
            if (reader_has(apply_reader(apply), &shares))
                store_delete(apply->store, &shares);
        }
    store_put_record(apply->store, &key, &settings_scope_schema, scope);
}

/* --- revisions --- */

struct settings_history settings_read_history(struct reader reader, const struct settings_scope *scope,
                                              struct arena *arena)
{
    const struct store_key key = make_key("revisions/", scope->artifact, scope->id);
    struct settings_history history;
    return reader_get_record(reader, &key, &history_schema, arena, &history) ? history
                                                                             : (struct settings_history){0};
}

void settings_write_history(struct apply *apply, const struct settings_scope *scope,
                            const struct settings_history *history)
{
    const struct store_key key = make_key("revisions/", scope->artifact, scope->id);
    store_put_record(apply->store, &key, &history_schema, history);
}

struct revision_note *settings_find_note(const struct settings_history *history, const char *id)
{
    for (size_t i = 0; i < history->count; i++)
        if (text_same(history->notes[i].id, id))
            return &history->notes[i];
    return NULL;
}

void settings_note_outcome(struct apply *apply, const struct settings_scope *scope, const char *id,
                           enum revision_outcome outcome)
{
    const struct settings_history history = settings_read_history(apply_reader(apply), scope, apply->arena);
    struct revision_note *note = settings_find_note(&history, id);
    if (note == NULL)
        return;
    note->outcome = outcome;
    settings_write_history(apply, scope, &history);
}

struct revision settings_read_revision(struct reader reader, const char *artifact, const char *id,
                                       struct arena *arena)
{
    const struct store_key key = make_key("revision/", artifact, revision_or_none(id));
    struct revision revision = {.artifact = artifact, .id = REVISION_NONE};
    if (!revisions_are_same(id, NULL) && !reader_get_record(reader, &key, &revision_schema, arena, &revision))
        reader_damaged(reader, "a revision of settings is missing");
    return revision;
}

void settings_write_revision(struct apply *apply, const struct revision *revision)
{
    const struct store_key key = make_key("revision/", revision->artifact, revision->id);
    store_put_record(apply->store, &key, &revision_schema, revision);
}

struct settings_shares settings_read_shares(struct reader reader, const char *artifact, const char *id,
                                            struct arena *arena)
{
    const struct store_key key = make_key("shared/", artifact, revision_or_none(id));
    struct settings_shares shares;
    return reader_get_record(reader, &key, &shares_schema, arena, &shares) ? shares
                                                                           : (struct settings_shares){0};
}

void settings_write_shares(struct apply *apply, const char *artifact, const char *id,
                           const struct settings_shares *shares)
{
    const struct store_key key = make_key("shared/", artifact, id);
    if (shares->count > 0)
        store_put_record(apply->store, &key, &shares_schema, shares);
}

/* --- names --- */

struct restart_request settings_find_reach(struct reader reader, const struct settings_scope *scope,
                                           struct arena *arena)
{
    const struct restart_request request = {
        .labels = scope->labels, .label_count = scope->label_count, .revision = REVISION_NONE};
    return restart_narrow(reader, &request, arena);
}

const char *settings_bind(const struct settings_scope *scope, const char *name, struct arena *arena)
{
    return arena_printf(arena, "%s/%s/%s", scope->artifact, scope->id, name);
}

const char *settings_name(const struct settings_scope *scope, struct arena *arena)
{
    const char *labels = plan_labels_join(scope->labels, scope->label_count, arena);
    return labels != NULL ? arena_printf(arena, "%s for %s", scope->artifact, labels) : scope->artifact;
}

const char *settings_spell(const struct settings_scope *scope, struct arena *arena)
{
    const char *labels = plan_labels_join(scope->labels, scope->label_count, arena);
    return labels != NULL ? arena_printf(arena, "%s --labels %s", scope->artifact, shell_word(labels, arena))
                          : scope->artifact;
}

bool settings_find_restart(struct reader reader, const struct settings_scope *scope, struct arena *arena,
                           struct restart *out)
{
    if (scope->plan_id != NULL)
        return restart_read_change(reader, scope->plan_id, arena, out);
    return restart_read(
               reader, environment_name_in(reader, scope->artifact, scope->labels, scope->label_count, arena),
               arena, out) &&
           out->request.revision != NULL &&
           strcmp(hash_labels(out->request.labels, out->request.label_count, arena), scope->id) == 0;
}

bool settings_is_patched(const struct settings_request *patch, const char *name)
{
    for (size_t i = 0; i < patch->value_count; i++)
        if (strcmp(patch->values[i].name, name) == 0)
            return true;
    return text_is_listed(patch->unset, patch->unset_count, name);
}

bool settings_is_undoing(const struct settings_scope *scope, const struct settings_history *history)
{
    return scope->pending != NULL && history->count > 0 && history->notes[0].undoes != 0;
}

bool settings_can_undo_completed(struct reader reader, const struct settings_scope *scope,
                                 struct arena *arena)
{
    struct restart later;
    return (scope->pending == NULL && !scope->is_unsettled) ||
           (reader_meta(reader)->level >= LEVEL_8 && settings_find_restart(reader, scope, arena, &later) &&
            later.phase != RESTART_RUNNING);
}
