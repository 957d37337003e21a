#include "fsm/flags/flag_environment.h"

#include <string.h>

#include "fsm/apply.h"
#include "fsm/flags/flag_internal.h"
#include "fsm/flags/flag_undo.h"
#include "fsm/flags/staging.h"

#define FOLDER "value/"

/* It stays after an unset, so that the version doesn't go back. */
struct own_value {
    struct span value; /* no bytes: the environment follows production */
    uint64_t changes;
    const char *actor, *reason;
    uint64_t updated_ms;
    struct span rules; /* flag.own_rules */
};
static const struct field own_fields[] = {
    ROW(own_value, value, FIELD_VALUE, .max = FLAG_VALUE_BYTES_MAX),
    ROW(own_value, changes, FIELD_U64),
    ROW(own_value, actor, FIELD_TEXT, .max = PRINCIPAL_BYTES_MAX),
    ROW(own_value, reason, FIELD_TEXT, .max = REASON_BYTES_MAX),
    ROW(own_value, updated_ms, FIELD_TIME),
    ROW(own_value, rules, FIELD_BLOB, .omit_empty = true, .level = LEVEL_8),
};
static const struct schema own_schema = SCHEMA("environment value", struct own_value, own_fields);

static struct store_key environment_key(const char *environment)
{
    struct store_key key = store_key_named(FOLDER, environment);
    store_key_append_u8(&key, '/');
    return key;
}

static struct store_key own_key(const char *name)
{
    struct store_key key = environment_key(environment_suffix(name));
    store_key_append(&key, span_of(name, strcspn(name, "@")));
    return key;
}

static struct own_value read_own(struct reader reader, const char *name, struct arena *arena)
{
    const struct store_key key = own_key(name);
    struct own_value own;
    return reader_get_record(reader, &key, &own_schema, arena, &own) ? own : (struct own_value){0};
}

bool flag_environment_key_is(struct span key)
{
    return (key.bytes > strlen("m" FOLDER) && memcmp(key.data, "m" FOLDER, strlen("m" FOLDER)) == 0) ||
           environments_key_is(key);
}

bool flag_environment_is_used(struct reader reader, const char *environment)
{
    const struct store_key all = environment_key(environment);
    return reader_has_prefix(reader, &all);
}

bool flag_environment_has_record(struct reader reader, const char *name)
{
    const struct store_key key = own_key(name);
    return reader_has(reader, &key);
}

/* --- its own definition --- */

static bool have_same_needs(const struct flag *shared, const struct flag_define *own)
{
    size_t found = 0;
    for (size_t i = 0; i < own->need_count; i++)
        for (size_t j = 0; j < shared->need_count; j++)
            found += text_same(own->needs[i].key, shared->needs[j].key) &&
                     text_same(own->needs[i].value, shared->needs[j].value);
    return found == own->need_count && found == shared->need_count;
}

/* Kill switches, rollbacks and programs rely on these being the same everywhere. @return NULL: they are */
static const char *find_difference(const struct flag *shared, const struct flag_define *own)
{
    enum flag_type type;
    if (!flag_type_fits(shared, own, &type) || type != shared->type)
        return "type";
    if (!span_equal(shared->safe, own->safe.bytes > 0 ? own->safe : own->fallback))
        return "safe";
    if (!have_same_needs(shared, own))
        return "needs";
    return shared->staged_only != own->staged_only ? "staged_only" : NULL;
}

struct flag_obstacle flag_environment_find_obstacle(const struct flag_define *request,
                                                    const struct flag *before, struct arena *arena)
{
    const char *key = environment_strip(request->key, arena),
               *member = before != NULL ? find_difference(before, request) : NULL;
    if (before == NULL)
        return (struct flag_obstacle){.code = RESULT_FLAG_NOT_FOUND,
                                      .why =
                                          arena_printf(arena,
                                                       "there is no flag \"%s\"; first import it without "
                                                       "--labels, with the value that production should get",
                                                       key)};
    if (flag_is_read_by_cluster(key))
        return (struct flag_obstacle){.code = RESULT_FLAG_BUILT_IN,
                                      .why = arena_printf(arena, "%s holds for the whole cluster", key)};
    if (member == NULL)
        return (struct flag_obstacle){.code = RESULT_OK};
    return (struct flag_obstacle){
        .code = RESULT_INVALID,
        .name = "path",
        .value = member,
        .why = arena_printf(
            arena, "all environments share `%s` of flag \"%s\"; write it as autonomy flags export shows it",
            member, key)};
}

void flag_environment_give_rules(const struct flag_define *request, struct arena *arena, struct flag *flag)
{
    struct flag_define own = *request;
    own.key = environment_strip(request->key, arena);
    SCOPED_BYTES(packed, 0);
    schema_pack(&flag_imported_schema, &own, &packed);
    flag->own_rules =
        span_of(memcpy(arena_new(arena, packed.length), packed.data, packed.length), packed.length);
    flag->set_aside = NULL;
    if (flag->follows)
        flag->value = (struct span){0};
}

/* Turns the shared flag into the environment's. Its own value comes first, then its own definition, then production. */
static void lay_over(struct reader reader, const struct own_value *own, struct arena *arena,
                     struct flag *flag)
{
    struct flag_define rules;
    flag->follows = own->value.bytes == 0;
    flag->own_rules = own->rules;
    if (own->rules.bytes > 0 && reader_unpack(reader, &flag_imported_schema, own->rules, arena, &rules) &&
        (flag->set_aside = find_difference(flag, &rules)) == NULL) {
        flag->value = (struct span){0};
        flag->fallback = rules.fallback;
        flag->definition = rules.definition;
        flag->description = rules.description;
        flag->off = rules.off;
        flag->on_is_safe = false;
    }
    flag->value = flag->follows ? flag->value : own->value;
}

bool flag_has_own_rules(const struct flag *flag)
{
    return flag->own_rules.bytes > 0 && flag->set_aside == NULL;
}

bool flag_has_productions_value(const struct flag *flag)
{
    return flag->follows && flag->value.bytes > 0;
}

static struct own_value take_own(const struct flag *flag)
{
    struct own_value own = {.actor = flag->actor,
                            .reason = flag->reason,
                            .updated_ms = flag->updated_ms,
                            .rules = flag->own_rules};
    if (!flag->follows)
        own.value = flag->value;
    return own;
}

/* --- reading and writing --- */

void flag_environment_enter(struct reader reader, const char *name, struct arena *arena, struct flag *flag)
{
    const struct own_value own = read_own(reader, name, arena);
    flag->key = arena_printf(arena, "%s", name);
    flag->version += own.changes;
    lay_over(reader, &own, arena, flag);
    if (flag->follows && !flag_has_own_rules(flag) && own.updated_ms <= flag->updated_ms)
        return;
    flag->actor = own.actor;
    flag->reason = own.reason;
    flag->updated_ms = own.updated_ms;
}

void flag_environment_refresh(struct reader reader, struct arena *arena, struct flag *flag)
{
    struct flag shared;
    if (environment_suffix(flag->key) == NULL ||
        !flag_read(reader, environment_strip(flag->key, arena), arena, &shared))
        return;
    shared.key = flag->key;
    shared.version = flag->version;
    const struct own_value own = take_own(flag);
    lay_over(reader, &own, arena, &shared);
    *flag = shared;
}

void flag_environment_write(struct apply *apply, const struct flag *flag)
{
    const struct store_key key = own_key(flag->key);
    struct own_value own = take_own(flag);
    own.changes = read_own(apply_reader(apply), flag->key, apply->arena).changes + 1;
    store_put_record(apply->store, &key, &own_schema, &own);
}

/* --- removing --- */

static void forget_value(struct apply *apply, const char *name)
{
    const struct store_key key = own_key(name);
    struct flag flag;
    if (flag_read(apply_reader(apply), name, apply->arena, &flag))
        removed_version_keep(apply, flag.version + 1);
    store_delete(apply->store, &key);
    staging_withdraw(apply, name, 0);
    flag_undo_forget(apply, name);
}

void flag_environments_end(struct apply *apply, const char *key, bool is_deleted)
{
    const struct environments all = environments_read(apply_reader(apply), apply->arena);
    for (uint32_t i = PRODUCTION + 1; i < all.count; i++) {
        const char *name = environment_qualify(&all, i, key, apply->arena);
        staging_supersede(apply, name, STAGING_DIRECT);
        if (is_deleted)
            forget_value(apply, name);
    }
}

struct leftovers {
    struct apply *apply;
    const char *environment;
    size_t head_bytes;
    const char **names;
    uint32_t count, count_max;
};

static bool gather_name(void *context, struct span key, struct span value)
{
    struct leftovers *self = context;
    (void)value;
    self->names[self->count++] =
        arena_printf(self->apply->arena, "%.*s@%s", (int)(key.bytes - self->head_bytes),
                     (const char *)key.data + self->head_bytes, self->environment);
    return self->count < self->count_max;
}

static void remove_environment(struct apply *apply, const char *environment)
{
    const struct store_key all = environment_key(environment);
    struct leftovers found = {apply, environment, all.length, .count_max = 2 * FLAGS_MAX};
    found.names = arena_new(apply->arena, found.count_max * sizeof *found.names);
    store_scan(apply->store, &all, false, gather_name, &found);
    for (uint32_t i = 0; i < found.count && !apply_refused(apply); i++) {
        struct apply_part part;
        apply_part_begin(apply, &part);
        const struct own_value own = read_own(apply_reader(apply), found.names[i], apply->arena);
        if (own.value.bytes == 0 && own.rules.bytes == 0)
            forget_value(apply, found.names[i]);
        else
            apply_refuse(
                apply, RESULT_FLAG_IN_USE,
                "%s still has flag values of its own, so it can't be removed or become production. First "
                "unset each, such as: autonomy flags %s %s --reason REASON",
                environment, own.value.bytes > 0 ? "unset" : "delete",
                environment_spell(apply_reader(apply), found.names[i], apply->arena));
        apply_part_end(apply, &part);
    }
}

bool flag_environments_follow(struct apply *apply, const struct environments *before,
                              const struct environments *after)
{
    const struct staging staging = staging_read(apply_reader(apply), apply->arena);
    if (staging.count > 0)
        apply_refuse(
            apply, RESULT_FLAG_IN_USE,
            "plan %s is changing a flag, and its hosts depend on the environments; wait for it, or undo it",
            staging.changes[0].plan_id);
    for (uint32_t i = PRODUCTION + 1; i < before->count && !apply_refused(apply); i++)
        if (!environments_keep(before, after, i))
            remove_environment(apply, before->names[i]);
    return !apply_refused(apply);
}
