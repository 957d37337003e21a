#include "base/shell.h"

#include <string.h>

void shell_append_word(struct bytes *out, const char *text)
{
    static const char plain[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-/:=@%+,";
    if (*text && text[strspn(text, plain)] == '\0') {
        bytes_append_text(out, text);
        return;
    }
    bytes_append_text(out, "'");
    for (; *text; text++) {
        if (*text == '\'')
            bytes_append_text(out, "'\\''");
        else
            bytes_append(out, text, 1);
    }
    bytes_append_text(out, "'");
}

const char *shell_word(const char *text, struct arena *arena)
{
    SCOPED_BYTES(word, 0);
    shell_append_word(&word, text);
    text = arena_text(arena, (const char *)word.data, word.length);
    return text;
}
