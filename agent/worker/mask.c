#include "agent/worker/mask.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

#define STARS    3u
#define ELLIPSIS "..."

/** @return what follows the stars */
static char *put_stars(char *at, size_t length)
{
    const size_t stars = length < STARS ? length : STARS;
    memset(at, '*', stars);
    return memmove(at + stars, at + length, strlen(at + length) + 1);
}

/** A password may hold an unescaped @ or /, and a text may be cut off before the @. @return NULL: there is none */
static const char *find_password(const char *text, size_t *length)
{
    while ((text = strstr(text, "://")) != NULL) {
        text += 3 + strcspn(text + 3, ":/[ \t\n");
        if (*text != ':')
            continue;
        const char *password = text + 1;
        const size_t word = strcspn(password, " \t\n\""), digits = strspn(password, "0123456789");
        const char *end = memrchr(password, '@', word);
        const bool is_port = digits > 0 && (end == NULL || password[digits] == '/');
        *length = end != NULL ? (size_t)(end - password) : word;
        if (!is_port && (end != NULL || password[word] == '\0'))
            return password;
    }
    return NULL;
}

void mask_url_passwords(char *text)
{
    size_t length;
    for (const char *password; (password = find_password(text, &length)) != NULL;)
        text = put_stars(text + (password - text), length);
}

/** Where a text was cut, a part of the secret counts too. */
static void mark_secret(const char *text, const char *secret, size_t length, bool *is_secret)
{
    for (size_t at = 0; text[at] != '\0'; at++) {
        const bool follows_cut = at == 0 || (at >= 3 && strncmp(text + at - 3, ELLIPSIS, 3) == 0);
        for (size_t skipped = 0; skipped < (follows_cut ? length : 1); skipped++) {
            size_t same = 0;
            while (skipped + same < length && text[at + same] == secret[skipped + same])
                same++;
            const char *next = text + at + same;
            if (same >= MASK_BYTES_MIN &&
                (skipped + same == length || !*next || strncmp(next, ELLIPSIS, 3) == 0))
                memset(is_secret + at, true, same);
        }
    }
}

/* All values are found before any is replaced, because one may contain another. */
void mask_values(char *text, const struct variable *variables)
{
    const size_t bytes = strlen(text);
    bool *is_secret = memory_zero(bytes + 1, sizeof *is_secret);
    for (const struct variable *one = variables; one; one = one->next) {
        size_t length;
        for (const char *line = one->value; *line; line += length + (line[length] != '\0')) {
            length = strcspn(line, "\r\n");
            mark_secret(text, line, length, is_secret);
        }
        for (const char *at = one->value; (at = find_password(at, &length)) != NULL; at += length)
            mark_secret(text, at, length, is_secret);
    }
    for (size_t at = bytes, run = 0; at-- > 0;) {
        run = is_secret[at] ? run + 1 : 0;
        if (run > 0 && (at == 0 || !is_secret[at - 1]))
            (void)put_stars(text + at, run);
    }
    free(is_secret);
    utf8_mend(text);
}
