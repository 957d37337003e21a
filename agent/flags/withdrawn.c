#include "agent/flags/withdrawn.h"

#include <jansson.h>
#include <string.h>

#include "base/evaluation/flag_file.h"
#include "base/schema/json_text.h"

/* Not fuzzed. Input: the definitions that flag_file_compose() reads with the same parser; they are only compared */

#define ENDED_MAX 8u /* as many as can be staged at once */

static bool evaluates_alike(const json_t *a, const json_t *b)
{
    static const char *const members[] = {"state", "variants", "defaultVariant", "targeting"};
    for (size_t i = 0; i < sizeof members / sizeof members[0]; i++) {
        const json_t *of_a = json_object_get(a, members[i]), *of_b = json_object_get(b, members[i]);
        if (of_a != of_b && !json_equal(of_a, of_b))
            return false;
    }
    return true;
}

static bool has_completed(const json_t *change, const json_t *shared)
{
    const char *text = json_string_value(json_object_get(change, "flags")), *key;
    json_t *definitions = NULL, *staged;
    struct error error = {0};
    bool is_stored = true;
    if (text != NULL)
        (void)!json_parse(span_text(text), &definitions, &error);
    json_object_foreach(definitions, key, staged)
    {
        is_stored &= evaluates_alike(staged, json_object_get(json_object_get(shared, "flags"), key)) ||
                     evaluates_alike(staged, json_object_get(json_object_get(shared, FLAG_FILE_NEEDS), key));
    }
    json_decref(definitions);
    return is_stored;
}

static void note_withdrawal(struct withdrawn_flags *self, json_t *change, uint64_t now_ms)
{
    if (self->ended == NULL)
        self->ended = json_array();
    if (json_array_size(self->ended) == ENDED_MAX)
        json_array_remove(self->ended, 0);
    json_object_del(change, "flags");
    json_object_set_new(change, "until_ms", json_integer((json_int_t)now_ms));
    json_array_append(self->ended, change);
}

void withdrawn_flags_follow(struct withdrawn_flags *self, const json_t *staged, const json_t *shared,
                            uint64_t now_ms)
{
    json_t *current = json_object(), *change;
    const char *name;
    size_t i;
    json_array_foreach(staged, i, change)
    {
        name = json_string_value(json_object_get(change, "name"));
        json_t *known = json_incref(json_object_get(self->current, name));
        json_object_set_new(current, name,
                            known != NULL
                                ? known
                                : json_pack("{s:O*, s:O*, s:I}", "flags", json_object_get(change, "flags"),
                                            "readers", json_object_get(change, "readers"), "from_ms",
                                            (json_int_t)now_ms));
    }
    json_object_foreach(self->current, name, change)
    {
        if (json_object_get(current, name) == NULL && !has_completed(change, shared))
            note_withdrawal(self, change, now_ms);
    }
    json_decref(self->current);
    self->current = current;
}

void withdrawn_flags_add_files(struct withdrawn_flags *self, json_t *readers, struct flag_exposure exposure)
{
    json_t *change = json_pack("{s:o, s:I}", "readers", readers, "from_ms", (json_int_t)exposure.from_ms);
    note_withdrawal(self, change, exposure.until_ms);
    json_decref(change);
}

static bool is_reader(const json_t *readers, const char *artifact)
{
    for (size_t i = 0; i < json_array_size(readers); i++) {
        const char *name = json_string_value(json_array_get(readers, i));
        if (name != NULL && strcmp(name, artifact) == 0)
            return true;
    }
    return json_array_size(readers) == 0;
}

struct flag_exposure withdrawn_flags_find(const struct withdrawn_flags *self, const char *artifact)
{
    for (size_t i = json_array_size(self->ended); i-- > 0;) {
        const json_t *change = json_array_get(self->ended, i);
        if (is_reader(json_object_get(change, "readers"), artifact))
            return (struct flag_exposure){(uint64_t)json_integer_value(json_object_get(change, "from_ms")),
                                          (uint64_t)json_integer_value(json_object_get(change, "until_ms"))};
    }
    return (struct flag_exposure){0};
}

void withdrawn_flags_done(struct withdrawn_flags *self)
{
    json_decref(self->current);
    json_decref(self->ended);
}
