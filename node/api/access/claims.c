#include "node/api/access/claims.h"

#include <jansson.h>
#include <string.h>

#define NAMES_BYTES_MAX 400u /* of a list in a refusal */
#define GROUPS_MAX      10000u

/** Names may have dots themselves, as in "https://example.com/groups", so the longest one that exists wins.
 * @param is_blocked  set if the path leads through something that is no object */
static const json_t *follow_path(const json_t *json, const char *path, bool *is_blocked)
{
    for (size_t length = strlen(path); length > 0; length--) {
        const json_t *inner =
            path[length] == '.' || path[length] == '\0' ? json_object_getn(json, path, length) : NULL;
        if (inner == NULL || json_is_null(inner))
            continue;
        if (path[length] == '\0')
            return inner;
        *is_blocked |= !json_is_object(inner);
        json = inner;
        path += length + 1;
        length = strlen(path) + 1;
    }
    return NULL;
}

static const json_t *find_claim(const struct claims *self, const char *path, bool *is_blocked)
{
    if (path == NULL)
        return NULL;
    const json_t *claim = follow_path(self->jwt, path, is_blocked);
    return claim != NULL ? claim : follow_path(self->userinfo, path, is_blocked);
}

const json_t *claims_find(const struct claims *self, const char *path)
{
    bool is_blocked = false;
    return find_claim(self, path, &is_blocked);
}

/* NOLINTNEXTLINE(misc-no-recursion): no deeper than JSON_DEPTH_MAX */
static void append_names(const json_t *object, const json_t *except, const char *prefix, struct bytes *list)
{
    char path[NAME_BYTES_MAX];
    const char *name;
    json_t *value;
    json_object_foreach((json_t *)(uintptr_t)object, name, value)
    {
        if (json_object_get(except, name) != NULL || list->length > NAMES_BYTES_MAX)
            continue;
        (void)text_print(path, sizeof path, "%s%s%s", prefix, *prefix ? "." : "", name);
        if (json_object_size(value) > 0)
            append_names(value, NULL, path, list);
        else
            bytes_printf(list, "%s%s", list->length > 0 ? ", " : "", path);
    }
}

const char *claims_list_names(const struct claims *self, struct arena *arena)
{
    SCOPED_BYTES(list, 0);
    append_names(self->jwt, NULL, "", &list);
    append_names(self->userinfo, self->jwt, "", &list);
    if (list.length > NAMES_BYTES_MAX)
        bytes_append_text(&list, ", ...");
    return arena_text(arena, (const char *)list.data, list.length);
}

const char *claims_read_groups(const struct claims *self, const char *path, struct arena *arena,
                               struct session_begin *out)
{
    bool is_blocked = false;
    const json_t *claim = find_claim(self, path, &is_blocked);
    if (claim == NULL && is_blocked)
        return arena_printf(
            arena, "the claim %s can't be read: its path leads through something that isn't an object", path);
    const size_t count = json_is_array(claim) ? json_array_size(claim) : claim != NULL;
    if (count > GROUPS_MAX)
        return arena_printf(arena, "the claim %s can't be read: it has more than %u groups", path,
                            GROUPS_MAX);
    out->groups = arena_new(arena, (count + 1) * sizeof *out->groups);
    out->group_count = count;
    for (size_t i = 0; i < count; i++) {
        out->groups[i] = json_string_value(json_is_array(claim) ? json_array_get(claim, i) : claim);
        if (out->groups[i] == NULL)
            return arena_printf(arena, "the claim %s can't be read: it must be a string or a list of strings",
                                path);
    }
    return NULL;
}
