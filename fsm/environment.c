#include "fsm/environment.h"

#include <string.h>

#include "base/shell.h"
#include "fsm/commands.h"

static struct store_key environments_key(void)
{
    return store_key_named("environments", "");
}

bool environments_key_is(struct span key)
{
    return span_equal(key, span_text("menvironments"));
}

struct environments environments_read(struct reader reader, struct arena *arena)
{
    const struct store_key key = environments_key();
    struct environments self;
    if (!reader_get_record(reader, &key, &environments_schema, arena, &self))
        return (struct environments){0};
    self.count = self.label != NULL ? self.count : 0;
    return self;
}

/* --- declaring --- */

/* @return what is wrong with the text; NULL: nothing */
static const char *parse_declaration(const char *text, struct arena *arena, struct environments *out)
{
    char *rest = arena_printf(arena, "%s", text);
    *out = (struct environments){.names = arena_new(arena, ENVIRONMENTS_MAX * sizeof *out->names)};
    if (strcmp(text, ENVIRONMENTS_NONE) == 0)
        return NULL;
    out->label = strsep(&rest, "=");
    if (rest == NULL || !name_valid(out->label))
        return "write a label and its values, production first, such as env=prod,staging; or none";
    while (rest != NULL) {
        const char *name = strsep(&rest, ",");
        if (!name_valid(name) || strlen(name) > ENVIRONMENT_BYTES_MAX)
            return arena_printf(arena, "\"%.*s\" is not a name: use up to %u letters, digits and . _ -",
                                (int)utf8_fit(name, NAME_BYTES_MAX), name, ENVIRONMENT_BYTES_MAX);
        if (environment_find(out, name) != ENVIRONMENTS_MAX)
            return arena_printf(arena, "%s is named twice", name);
        if (out->count == ENVIRONMENTS_MAX)
            return arena_printf(arena, "a cluster has at most %u; use a second cluster for %s",
                                ENVIRONMENTS_MAX, name);
        out->names[out->count++] = name;
    }
    return NULL;
}

bool environments_declare(struct apply *apply, const char *text)
{
    const struct store_key key = environments_key();
    const struct environments before = environments_read(apply_reader(apply), apply->arena);
    struct environments after;
    const char *fault = parse_declaration(text, apply->arena, &after);
    if (fault != NULL)
        return apply_refuse_field(apply, "environments", fault);
    if (strcmp(text, environments_text(&before, apply->arena)) == 0)
        return true;
    if (!rooms.flags.follow_environments(apply, &before, &after) ||
        !rooms.fleet.permit_environments(apply, &before, &after) ||
        !rooms.fleet.follow_environments(apply, &before, &after))
        return false;
    after.index = apply->index;
    store_put_record(apply->store, &key, &environments_schema, &after);
    return true;
}

/* --- scopes --- */

bool environment_withholds(struct reader reader, const struct field_pair *scope, size_t scope_count,
                           const struct field_pair *labels, size_t label_count)
{
    if (reader_meta(reader)->level < LEVEL_8)
        return false;
    SCOPED_ARENA(arena, APPLY_PART_BYTES);
    const struct environments all = environments_read(reader, &arena);
    const bool differ =
        environment_of_labels(&all, scope, scope_count) != environment_of_labels(&all, labels, label_count);
    return differ;
}

const char *environment_find_fault(struct reader reader, const struct field_pair *scope, size_t count,
                                   struct arena *arena)
{
    if (count == 0)
        return NULL;
    const struct environments self = environments_read(reader, arena);
    if (self.count == 0)
        return "this cluster declares no environments, so all hosts share this. To declare them: autonomy "
               "cluster set --environments env=prod,staging --reason REASON";
    for (size_t i = 0; i < count; i++)
        if (!environment_is_named(&self, &scope[i], 1))
            return arena_printf(arena, "%.*s=%.*s is not an environment; this cluster has %s",
                                (int)utf8_fit(scope[i].key, NAME_BYTES_MAX), scope[i].key,
                                (int)utf8_fit(scope[i].value, NAME_BYTES_MAX), scope[i].value,
                                environments_text(&self, arena));
    return NULL;
}

bool environment_check_scope(struct apply *apply, const struct field_pair *scope, size_t count)
{
    const char *fault = environment_find_fault(apply_reader(apply), scope, count, apply->arena);
    if (fault != NULL)
        apply_refuse_with(apply, RESULT_INVALID, "path", "scope", "%s", fault);
    return fault == NULL;
}

const char *environment_name_in(struct reader reader, const char *name, const struct field_pair *labels,
                                size_t count, struct arena *arena)
{
    if (count == 0)
        return name;
    const struct environments self = environments_read(reader, arena);
    return environment_qualify(&self, environment_of_labels(&self, labels, count), name, arena);
}

const char *environment_name_in_body(struct reader reader, const char *name, const struct schema *schema,
                                     const void *body, struct arena *arena)
{
    const struct field *field = schema_field(schema, "scope");
    const struct field_pair *scope;
    size_t count;
    if (field == NULL)
        return name;
    memcpy((void *)&scope, (const char *)body + field->offset, sizeof(const struct field_pair *));
    memcpy(&count, (const char *)body + field->count_offset, sizeof count);
    return environment_name_in(reader, name, scope, count, arena);
}

const char *environment_spell(struct reader reader, const char *name, struct arena *arena)
{
    const struct environments self = environments_read(reader, arena);
    const char *word = shell_word(environment_strip(name, arena), arena), *suffix = environment_suffix(name);
    return self.count == 0 ? word
                           : arena_printf(arena, "%s --labels %s=%s", word, self.label,
                                          suffix != NULL ? suffix : self.names[PRODUCTION]);
}
