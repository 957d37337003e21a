/* Passwords that are stored as plain settings, as 0.7.0 stored all that came without --secret. */
#include <string.h>

#include "base/secret_name.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/view_unsealer.h"

#define NAMES_BYTES_MAX 100u

static bool is_plain_password(const struct setting *one)
{
    return one != NULL && !one->is_secret && one->value != NULL && secret_is_likely(one->name, one->value);
}

/* @param replaced the setting of the same name that `one` replaces; may be NULL */
static bool becomes_readable(const struct setting *one, const struct setting *replaced)
{
    return replaced != NULL && replaced->is_secret ? !one->is_secret
                                                   : is_plain_password(one) && !is_plain_password(replaced);
}

const char *settings_name_plain(struct view *view, const struct settings_scope *scope, const char *id,
                                const char *replaced_id, struct arena *arena)
{
    if (view_unsealer(view).open == NULL)
        return NULL;
    const struct revision revision = settings_read_revision(view_reader(view), scope->artifact, id, arena),
                          replaced =
                              settings_read_revision(view_reader(view), scope->artifact, replaced_id, arena);
    const char *names = NULL;
    for (size_t at = 0; at < revision.count; at++) {
        const struct setting *one = &revision.values[at], *other = NULL;
        for (size_t i = 0; i < replaced.count && other == NULL; i++)
            other = strcmp(replaced.values[i].name, one->name) == 0 ? &replaced.values[i] : NULL;
        if (!becomes_readable(one, other))
            continue;
        if (names != NULL && strlen(names) > NAMES_BYTES_MAX)
            return arena_printf(arena, "%s, ...", names);
        names = names != NULL ? arena_printf(arena, "%s, %s", names, one->name) : one->name;
    }
    return names;
}
