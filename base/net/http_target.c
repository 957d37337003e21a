#include "base/net/http_target.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "base/bytes.h"

const char *http_target_path(const char *target)
{
    if (strncasecmp(target, "http://", 7) != 0 && strncasecmp(target, "https://", 8) != 0)
        return target;
    const char *path = strchr(strstr(target, "://") + 3, '/');
    return path != NULL ? path : "/";
}

static int hex_digit(char digit)
{
    if (digit >= '0' && digit <= '9')
        return digit - '0';
    int lower = tolower((unsigned char)digit);
    return lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

const char *text_unescape(const char *text, size_t length, struct arena *arena)
{
    char *out = arena_text(arena, text, length);
    size_t used = 0;
    for (size_t i = 0; i < length; i++) {
        int byte = (unsigned char)text[i];
        if (byte == '%') {
            int high = i + 2 < length ? hex_digit(text[i + 1]) : -1;
            int low = high >= 0 ? hex_digit(text[i + 2]) : -1;
            if (low < 0)
                return NULL;
            byte = high * 16 + low;
            i += 2;
        }
        if (byte == 0)
            return NULL;
        out[used++] = (char)byte;
    }
    out[used] = '\0';
    return utf8_valid(out, used) ? out : NULL;
}

static const char *unescape_argument(const char *text, size_t length, struct arena *arena)
{
    char *copy = arena_text(arena, text, length);
    for (char *plus = copy; (plus = strchr(plus, '+')) != NULL;)
        *plus = ' ';
    return text_unescape(copy, length, arena);
}

bool http_query_next(const char **query, struct arena *arena, const char **name, const char **value)
{
    const char *text = *query + strspn(*query, "&"); /* "?&limit=3&", as programs put it together */
    const size_t length = strcspn(text, "&"), name_bytes = strcspn(text, "=&");
    if (length == 0)
        return false;
    *query = text + length;
    *name = unescape_argument(text, name_bytes, arena);
    *value =
        name_bytes < length ? unescape_argument(text + name_bytes + 1, length - name_bytes - 1, arena) : "";
    return true;
}

const char *text_escape(const char *text, struct arena *arena)
{
    static const char plain[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._~-";
    SCOPED_BYTES(out, 0);
    for (; *text; text++) {
        if (strchr(plain, *text))
            bytes_append(&out, text, 1);
        else
            bytes_printf(&out, "%%%02X", (unsigned)(unsigned char)*text);
    }
    return arena_text(arena, out.data ? (const char *)out.data : "", out.length);
}
