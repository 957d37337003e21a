#include "base/crypto/invitation_text.h"

#include <string.h>

#include "base/crypto/access_token.h"
#include "base/crypto/authority.h"

#define START "invite-"

const char *invitation_text_write(const struct invitation_text *self, struct arena *arena)
{
    const char *text =
        arena_printf(arena, START "%s%s%s", self->secret, self->pin ? "," : "", self->pin ? self->pin : "");
    for (size_t i = 0; i < self->url_count; i++)
        text = arena_printf(arena, "%s,%s", text, self->urls[i]);
    return text;
}

static bool take_part(struct invitation_text *self, const char *part)
{
    if (strncmp(part, "sha256:", 7) == 0 && strlen(part) == AUTHORITY_PIN_BYTES - 1 && self->pin == NULL)
        self->pin = part;
    else if (strncmp(part, "https://", 8) == 0 && part[8] != '\0' && self->url_count < INVITATION_URLS_MAX)
        self->urls[self->url_count++] = part;
    else
        return false;
    return true;
}

enum error_code invitation_text_read(const char *text, struct arena *arena, struct invitation_text *out,
                                     struct error *error)
{
    const char *start = strstr(text, START CREDENTIAL_TOKEN_START);
    int length = 0;
    if (start == NULL)
        return error_set(error, ERROR_INVALID,
                         "this is no invitation for hosts; autonomy fleet invite prints one");
    start += strlen(START);
    while (start[length] > ' ' && start[length] <= '~' && strchr("\"'\\", start[length]) == NULL)
        length++;
    char *rest = arena_printf(arena, "%.*s", length, start);
    struct invitation_text self = {.secret = strsep(&rest, ",")};
    bool is_whole = strlen(self.secret) == ACCESS_TOKEN_BYTES - 1;
    while (is_whole && rest != NULL)
        is_whole = take_part(&self, strsep(&rest, ","));
    if (!is_whole || self.url_count == 0)
        return error_set(error, ERROR_INVALID,
                         "the invitation is incomplete or damaged; copy it again, as one line");
    *out = self;
    return ERROR_OK;
}
