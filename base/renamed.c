#include "base/renamed.h"

#include <string.h>

#include "base/bytes.h"

/* tests/tidy/spellings.py checks that these cover the state machine. */
static const char *const renamed[][2] = {
    {"autonomy rbac ", "autonomy access "},
    {"autonomy monitor ", "autonomy rollout monitor "},
    {"autonomy rollout plan nodes", "autonomy rollout hosts"},
    {"autonomy migrate apply", "autonomy cluster upgrade migrate"},
    {"autonomy rollout gate approve", "autonomy rollout approve"},
};

static const char *replace_all(const char *text, const char *older, const char *newer, struct arena *arena)
{
    SCOPED_BYTES(out, 0);
    for (const char *at; (at = strstr(text, older)) != NULL; text = at + strlen(older))
        bytes_printf(&out, "%.*s%s", (int)(at - text), text, newer);
    bytes_append_text(&out, text);
    text = arena_text(arena, (const char *)out.data, out.length);
    return text;
}

const char *renamed_respell(const char *text, struct arena *arena)
{
    for (size_t i = 0; text != NULL && i < sizeof renamed / sizeof renamed[0]; i++)
        if (strstr(text, renamed[i][0]) != NULL)
            text = replace_all(text, renamed[i][0], renamed[i][1], arena);
    return text;
}
