#include "base/document/document_pasted.h"

#include <ctype.h>
#include <string.h>

#include "base/document/document_text.h"

#define COUNT(rows) (sizeof(rows) / sizeof((rows)[0]))
#define APOSTROPHE  "\u2019"

static const char *const invisible[] = {NO_BREAK_SPACE, "\u200b", "\u202f", "\u2060", "\u3000", "\ufeff"};
static const char *const quotes[][2] = {{"\u201c", "\u201d"},   {"\u201e", "\u201c"}, {"\u201e", "\u201d"},
                                        {"\u2018", APOSTROPHE}, {"\u201a", "\u2018"}, {"\u00ab", "\u00bb"}};

static bool begins_with(struct span text, const char *mark)
{
    return text.bytes >= strlen(mark) && memcmp(text.data, mark, strlen(mark)) == 0;
}

static bool ends_with(struct span text, const char *mark)
{
    const size_t bytes = strlen(mark);
    return text.bytes >= bytes && memcmp((const char *)text.data + text.bytes - bytes, mark, bytes) == 0;
}

/* The text without `front` bytes at its start and `back` bytes at its end. */
static struct span cut(struct span text, size_t front, size_t back)
{
    return span_of((const char *)text.data + front, text.bytes - front - back);
}

static struct span trim_invisible(struct span text)
{
    for (size_t before = 0; before != text.bytes;) {
        before = text.bytes;
        text = document_trim(text);
        for (size_t i = 0; i < COUNT(invisible); i++) {
            text = cut(text, begins_with(text, invisible[i]) ? strlen(invisible[i]) : 0, 0);
            text = cut(text, 0, ends_with(text, invisible[i]) ? strlen(invisible[i]) : 0);
        }
    }
    return text;
}

static struct span unquote(struct span text)
{
    for (size_t i = 0; i < COUNT(quotes); i++) {
        const size_t open = strlen(quotes[i][0]), close = strlen(quotes[i][1]);
        if (begins_with(text, quotes[i][0]) && ends_with(cut(text, open, 0), quotes[i][1]))
            return cut(text, open, close);
    }
    return text;
}

/* @return the first typographic quote; NULL: none. An apostrophe counts only at the start. */
static const char *find_quote(const char *text)
{
    for (const char *at = text; *at != '\0'; at++)
        for (size_t i = 0; (unsigned char)*at > 0x7f && i < 2 * COUNT(quotes); i++) {
            const char *quote = quotes[i / 2][i % 2];
            if (strncmp(at, quote, strlen(quote)) == 0 && (at == text || strcmp(quote, APOSTROPHE) != 0))
                return at;
        }
    return NULL;
}

static bool has_invisible_end(struct span text)
{
    return trim_invisible(text).bytes != document_trim(text).bytes;
}

/* --- files that people write --- */

bool scalar_is_trimmed(const struct document_node *scalar, enum scalar_use use)
{
    return scalar->plain || use == SCALAR_KEY || use == SCALAR_TYPED;
}

static bool has_stray_quote(const struct document_node *scalar, enum scalar_use use)
{
    const struct span text = document_trim(span_text(scalar->text));
    if (scalar->in_quotes)
        return use == SCALAR_KEY && unquote(text).bytes != text.bytes;
    const char *quote = find_quote(scalar->text);
    if (quote == NULL || use != SCALAR_PROSE)
        return quote != NULL;
    return scalar->plain &&
           (quote == scalar->text || strchr(scalar->text, ' ') == NULL); /* or the text is a single word */
}

const char *pasted_find_fault(const struct document_nodes *file, const struct document_node *scalar,
                              enum scalar_use use)
{
    /* A no-break space is invisible, so quotes don't show that a label or a command should have one. Only
     * an escape does. */
    const bool may_have_space = scalar->in_quotes && (use != SCALAR_WORD || file->no_break_line == 0);
    if (!may_have_space && strstr(scalar->text, NO_BREAK_SPACE) != NULL)
        return "this text has a no-break space (U+00A0); replace it with a space, or write each one in the "
               "file "
               "as \\u00a0, in double quotes on one line";
    if (scalar_is_trimmed(scalar, use) && has_invisible_end(span_text(scalar->text)))
        return "this text begins or ends with an invisible character, such as a no-break or zero-width "
               "space; delete it";
    if (has_stray_quote(scalar, use))
        return "this text has typographic quotes; replace them with straight ones (\"), or keep them by "
               "putting the value in straight quotes on one line";
    return NULL;
}

bool pasted_needs_quotes(const char *text)
{
    return strstr(text, NO_BREAK_SPACE) != NULL || has_invisible_end(span_text(text)) ||
           find_quote(text) != NULL;
}

/* --- manifests in archives --- */

/* The text between ```yaml and ```. The first line's end stays, so the lines keep their numbers. */
static struct span leave_fences(struct span text, struct bytes *out)
{
    const char *at = text.data;
    size_t first = 0, last = text.bytes;
    while (first < last && strchr(" \t\r\n", at[first]) != NULL)
        first++;
    if (!begins_with(cut(text, first, 0), "```"))
        return text;
    for (size_t i = 0; i < first; i++)
        bytes_append_text(out, at[i] == '\n' ? "\n" : "");
    while (first < last && at[first] != '\n')
        first++;
    while (last > first && strchr(" \t\r\n", at[last - 1]) != NULL)
        last--;
    const struct span inside = span_of(at + first, last - first);
    return ends_with(inside, "\n```") ? cut(inside, 0, 3) : cut(text, first, 0);
}

/* No-break spaces in the indentation and behind the key's colon are blanks. */
static void mend_spaces(struct span text, struct bytes *out)
{
    for (bool in_key = true; text.bytes > 0;) {
        const char next = *(const char *)text.data;
        const bool blank = in_key && begins_with(text, NO_BREAK_SPACE);
        bytes_append(out, blank ? " " : &next, 1);
        text = cut(text, blank ? 2 : 1, 0);
        for (; in_key && next == ':' && begins_with(text, NO_BREAK_SPACE); text = cut(text, 2, 0))
            bytes_append_text(out, " ");
        in_key = next == '\n' || (in_key && (blank || strchr(" -_", next) || isalnum((unsigned char)next)));
    }
}

void pasted_mend_file(struct span text, struct bytes *out)
{
    if (!utf8_valid(text.data, text.bytes)) { /* libyaml reads UTF-16 as it is */
        bytes_append(out, text.data, text.bytes);
        return;
    }
    text = leave_fences(document_skip_mark(text), out);
    if (document_is_json(text))
        document_readable(text, out);
    else
        mend_spaces(text, out);
}

struct span pasted_mend_scalar(const struct document_node *scalar, enum scalar_use use, bool *plain)
{
    const struct span written = span_text(scalar->text);
    const struct span trimmed = scalar_is_trimmed(scalar, use) ? trim_invisible(written) : written;
    const struct span text = scalar->plain || use == SCALAR_KEY ? unquote(trimmed) : trimmed;
    *plain = scalar->plain && text.bytes == trimmed.bytes;
    return text;
}
