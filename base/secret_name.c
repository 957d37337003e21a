#include "base/secret_name.h"

#include <ctype.h>
#include <string.h>

const char *secret_name_skip_word(const char *text, const char *word, const char *separators)
{
    for (; *word != '\0'; word++) {
        if (*word == '_')
            text += strspn(text, separators);
        else if (tolower((unsigned char)*text++) != *word)
            return NULL;
    }
    return text;
}

const char *secret_name_skip(const char *text)
{
    /* Each word comes before any shorter word that is its prefix. */
    static const char *const words[] = {"password", "passwd", "passphrase", "secret_key_base", "secret_key",
                                        "secret",   "token",  "api_key",    "access_key",      "private_key"};
    const char *rest = NULL;
    for (size_t i = 0; i < sizeof words / sizeof words[0] && rest == NULL; i++)
        rest = secret_name_skip_word(text, words[i], "_-");
    return rest;
}

static bool has_url_password(const char *value)
{
    const char *login = strstr(value, "://");
    const char *colon = login != NULL ? login + 3 + strcspn(login + 3, ":/@ ") : "";
    return colon[0] == ':' && colon[strcspn(colon, "/@ ")] == '@';
}

bool secret_is_likely(const char *name, const char *value)
{
    for (; *name != '\0'; name++) {
        const char *rest = secret_name_skip(name);
        if (rest != NULL && *rest == '\0')
            return true;
    }
    return has_url_password(value);
}
