#include "base/archive/regexp.h"

#include <ctype.h>
#include <locale.h>
#include <regex.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/process/portable.h"

/* Fuzzed by: edge */

/* regcomp() copies whatever is repeated, so nested repetition multiplies its memory. */
#define DEPTH_MAX 4u
#define COUNT_MAX 64u

struct regexp {
    regex_t compiled;
    locale_t utf8; /* makes `.` match a character instead of a byte */
};

enum token { TOKEN_BRANCH, TOKEN_CHARACTER, TOKEN_GROUP, TOKEN_UNREPEATABLE };

struct translation {
    const char *at;
    struct bytes posix;
    enum token last;
    unsigned depth;
};

/* The members of \d, \s and \w, which are ASCII in RE2. NULL for other letters. */
static const char *class_members(int letter)
{
    return letter == 'd' ? "0-9" : letter == 's' ? "\t\n\f\r " : letter == 'w' ? "0-9A-Za-z_" : NULL;
}

static bool translate_escape(struct translation *self)
{
    const unsigned char letter = (unsigned char)self->at[1];
    const char *members = class_members(tolower(letter));
    if (members != NULL)
        bytes_printf(&self->posix, "[%s%s]", isupper(letter) ? "^" : "", members);
    else if (ispunct(letter)) /* glibc gives \< and \` a meaning, so only POSIX's own escapes are kept */
        bytes_printf(&self->posix, "%s%c", strchr("\\.[]{}()*+?|^$", letter) ? "\\" : "", letter);
    else
        return false;
    self->at += 2;
    self->last = TOKEN_CHARACTER;
    return true;
}

/* One byte of a class, plain or escaped. @return 0 if it is neither */
static unsigned char read_member(struct translation *self)
{
    const bool escaped = self->at[0] == '\\';
    const unsigned char member = (unsigned char)self->at[escaped];
    if (escaped ? !ispunct(member) : member == '\0' || member == '[' || member == ']')
        return 0;
    self->at += 1 + escaped;
    return member;
}

/* A backslash escapes nothing in a POSIX class, but [.x.] does. */
static void append_member(struct translation *self, unsigned char member)
{
    if (strchr("[]^-", member) != NULL)
        bytes_printf(&self->posix, "[.%c.]", member);
    else
        bytes_append(&self->posix, &member, 1);
}

static bool translate_members(struct translation *self)
{
    const char *members = self->at[0] == '\\' ? class_members(self->at[1]) : NULL;
    if (members != NULL) {
        bytes_append_text(&self->posix, members);
        self->at += 2;
        return true;
    }
    const unsigned char first = read_member(self);
    if (first == 0)
        return false;
    append_member(self, first);
    if (self->at[0] != '-' || self->at[1] == ']')
        return true;
    self->at++;
    const unsigned char last = read_member(self);
    if (last < first || !isascii(last))
        return false;
    bytes_append_text(&self->posix, "-");
    append_member(self, last);
    return true;
}

static bool translate_class(struct translation *self)
{
    const size_t opening = self->at[1] == '^' ? 2 : 1;
    bytes_append(&self->posix, self->at, opening);
    self->at += opening;
    do {
        if (!translate_members(self))
            return false;
    } while (*self->at != ']');
    bytes_append(&self->posix, self->at++, 1);
    self->last = TOKEN_CHARACTER;
    return true;
}

/* RE2 reads a count with a leading zero as plain text. @return the end of the number, or NULL */
static const char *read_count(const char *text, unsigned long *count)
{
    char *end;
    if (!isdigit((unsigned char)text[0]) || (text[0] == '0' && isdigit((unsigned char)text[1])))
        return NULL;
    *count = strtoul(text, &end, 10);
    return *count <= COUNT_MAX ? end : NULL;
}

/* The length of "{2}", "{2,}" or "{2,4}"; 0 for anything else. */
static size_t measure_counts(const char *text)
{
    unsigned long least = 0, most = COUNT_MAX;
    const char *end = read_count(text + 1, &least);
    if (end != NULL && *end == ',')
        end = end[1] == '}' ? end + 1 : read_count(end + 1, &most);
    return end != NULL && *end == '}' && least <= most ? (size_t)(end + 1 - text) : 0;
}

static bool translate_repetition(struct translation *self)
{
    const bool counted = *self->at == '{';
    const size_t length = counted ? measure_counts(self->at) : 1;
    if (length == 0 || (self->last != TOKEN_CHARACTER && (counted || self->last != TOKEN_GROUP)))
        return false;
    bytes_append(&self->posix, self->at, length);
    self->at += length;
    self->at += *self->at == '?'; /* a lazy repetition matches the same whole texts */
    self->last = TOKEN_UNREPEATABLE;
    return true;
}

static bool translate_opening(struct translation *self)
{
    const size_t length = strncmp(self->at, "(?:", 3) == 0 ? 3 : 1;
    if (self->at[length] == '?' || self->depth++ == DEPTH_MAX)
        return false;
    bytes_append_text(&self->posix, "(");
    self->at += length;
    self->last = TOKEN_BRANCH;
    return true;
}

/* The whole expression is anchored, so an anchor at either end of an outer alternative changes nothing. */
static bool skip_anchor(struct translation *self)
{
    const bool outermost =
        *self->at == '^' ? self->last == TOKEN_BRANCH : self->at[1] == '\0' || self->at[1] == '|';
    self->at++;
    self->last = TOKEN_UNREPEATABLE;
    return outermost && self->depth == 0;
}

static bool translate_token(struct translation *self)
{
    const char next = *self->at;
    if (next == '\\')
        return translate_escape(self);
    if (next == '[')
        return translate_class(self);
    if (next == '(')
        return translate_opening(self);
    if (next == '^' || next == '$')
        return skip_anchor(self);
    if (strchr("*+?{", next) != NULL)
        return translate_repetition(self);
    if (next == ')' && self->depth-- == 0)
        return false;
    bytes_append(&self->posix, self->at++, 1);
    self->last = next == ')' ? TOKEN_GROUP : next == '|' ? TOKEN_BRANCH : TOKEN_CHARACTER;
    return true;
}

static enum error_code translate_expression(struct translation *self, struct error *error)
{
    bytes_append_text(&self->posix, "^(");
    while (*self->at != '\0') {
        const char *token = self->at;
        if (!translate_token(self))
            return error_set(error, ERROR_INVALID,
                             "unsupported regular expression at `%.*s`; use text, ., [a-z], \\d, \\s, \\w, "
                             "|, groups, *, +, ? and {n,m} on one character",
                             (int)utf8_fit(token, 16), token);
    }
    bytes_append(&self->posix, ")$", sizeof ")$");
    return self->depth == 0 ? ERROR_OK
                            : error_set(error, ERROR_INVALID, "the regular expression lacks a `)`");
}

static enum error_code compile_expression(const char *posix, struct regexp **out, struct error *error)
{
    const locale_t utf8 = portable_new_utf8_locale();
    if (utf8 == (locale_t)0)
        return error_set(error, ERROR_INVALID,
                         "regular expressions need the locale C.UTF-8; install libc-bin");
    struct regexp *self = memory_zero(1, sizeof *self);
    const locale_t before = uselocale(utf8);
    const int failure = regcomp(&self->compiled, posix, REG_EXTENDED | REG_NOSUB);
    (void)uselocale(before);
    if (failure != 0) {
        freelocale(utf8);
        free(self);
        return error_set(error, ERROR_INVALID, "the regular expression is invalid; simplify it");
    }
    self->utf8 = utf8;
    *out = self;
    return ERROR_OK;
}

enum error_code regexp_new(const char *text, struct regexp **out, struct error *error)
{
    struct translation translation = {.at = text};
    bytes_init(&translation.posix, 0);
    enum error_code code = translate_expression(&translation, error);
    if (code == ERROR_OK)
        code = compile_expression((const char *)translation.posix.data, out, error);
    bytes_done(&translation.posix);
    return code;
}

void regexp_free(struct regexp *self)
{
    if (self == NULL)
        return;
    regfree(&self->compiled);
    freelocale(self->utf8);
    free(self);
}

bool regexp_matches(const struct regexp *self, const char *text)
{
    const locale_t before = uselocale(self->utf8);
    const bool matches = regexec(&self->compiled, text, 0, NULL, 0) == 0;
    (void)uselocale(before);
    return matches;
}
