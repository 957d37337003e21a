#include "node/flags/flag_list.h"

#include <jansson.h>
#include <string.h>

#include "base/schema/json_text.h"
#include "fsm/flags/flag.h"
#include "fsm/flags/flag_environment.h"
#include "fsm/view.h"

/* Not fuzzed. Input: what the state has, which another target damages */

#define FLAG_ARENA_BYTES (16u * 1024u * 1024u)

struct listing {
    struct view *view;
    const char *environment;
    struct arena arena; /* of one flag */
    json_t *flags;
    size_t next_built_in;
};

static json_t *unpack_value(struct span packed)
{
    json_t *json = NULL;
    return packed.bytes > 0 && value_to_json(packed, &json, NULL) == ERROR_OK ? json : json_null();
}

static void list_flag(struct listing *self, struct flag *flag)
{
    const char *key = flag->key;
    if (self->environment != NULL)
        flag_environment_enter(view_reader(self->view),
                               arena_printf(&self->arena, "%s@%s", key, self->environment), &self->arena,
                               flag);
    json_t *json =
        json_pack("{s:s, s:o, s:o, s:o, s:o, s:o*}", "key", key, "stored", unpack_value(flag->value),
                  "default", unpack_value(flag->fallback), "safe", unpack_value(flag->safe), "description",
                  json_of_text(flag->description), "definition",
                  flag->definition.bytes > 0 ? unpack_value(flag->definition) : NULL);
    json_array_append_new(self->flags, view_shown(self->view, json, "flag", key));
}

/* The scan finds only those that were set. @param before  a key; NULL: all that are left */
static void list_built_in(struct listing *self, const char *before)
{
    const char *key;
    struct flag flag;
    while ((key = flag_built_in_at(self->next_built_in)) != NULL &&
           (before == NULL || strcmp(key, before) < 0)) {
        if (flag_read(view_reader(self->view), key, &self->arena, &flag) && !flag.kept)
            list_flag(self, &flag);
        self->next_built_in++;
    }
}

static bool list_stored(void *context, struct span key, struct span value)
{
    struct listing *self = context;
    struct flag flag = {0};
    (void)key;
    if (!view_unpack(self->view, &flag_schema, value, &self->arena, &flag))
        return false;
    list_built_in(self, flag.key);
    list_flag(self, &flag);
    arena_clear(&self->arena);
    return true;
}

enum error_code flag_list_read(struct view *view, const char *environment, json_t **out, struct error *error)
{
    const struct store_key all = store_key1('f', span_of(NULL, 0));
    struct listing self = {.view = view, .environment = environment, .flags = json_array()};
    arena_init(&self.arena, FLAG_ARENA_BYTES);
    view_scan(view, &all, false, list_stored, &self);
    list_built_in(&self, NULL);
    arena_done(&self.arena);
    const enum error_code code = view_result(view, error);
    if (code == ERROR_OK)
        *out = self.flags;
    else
        json_decref(self.flags);
    return code;
}
