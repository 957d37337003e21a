#include "base/document/document_text.h"

#include <ctype.h>
#include <errno.h>
#include <iconv.h>
#include <jansson.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/document/document.h"

/* Fuzzed by: plan, config */

const struct field document_text_field = {.name = "text", .type = FIELD_TEXT};
const struct field document_json_field = {.name = "json", .type = FIELD_VALUE};
const struct field document_written_field = {.name = "written", .type = FIELD_TEXT};
/* Not fuzzed as "any": stands for JSON without a table */
const struct schema document_any = {.name = "any"};

/* --- encodings --- */

static bool begins(const char *text, size_t length, const char *mark, size_t mark_bytes)
{
    return length >= mark_bytes && memcmp(text, mark, mark_bytes) == 0;
}

static bool is_utf16(const char *text, size_t length)
{
    return begins(text, length, "\xff\xfe", 2) || begins(text, length, "\xfe\xff", 2);
}

bool document_to_utf8(struct bytes *text)
{
    if (!is_utf16((const char *)text->data, text->length))
        return true;
    iconv_t converter = iconv_open("UTF-8", "UTF-16");
    if ((intptr_t)converter == -1)
        return false;
    size_t left = text->length, room = 2 * text->length;
    char *from = (char *)text->data, *converted = memory_new(room), *to = converted;
    const bool done = iconv(converter, &from, &left, &to, &room) != (size_t)-1;
    iconv_close(converter);
    bytes_clear(text);
    bytes_append(text, converted, (size_t)(to - converted));
    free(converted);
    return done;
}

enum error_code document_check_encoding(const char *name, const char *text, size_t length,
                                        struct error *error)
{
    size_t line = 1;
    if (is_utf16(text, length))
        return ERROR_OK; /* UTF-16 that says so: libyaml reads it */
    while (length > 0) {
        const char *end = memchr(text, '\n', length);
        const size_t bytes = end == NULL ? length : (size_t)(end - text) + 1;
        if (memchr(text, '\0', bytes) != NULL)
            return error_set(error, ERROR_INVALID, "%s:%zu: a zero byte; save the file as UTF-8", name, line);
        if (!utf8_valid(text, bytes))
            return error_set(error, ERROR_INVALID,
                             "%s:%zu: not UTF-8: it looks like Latin-1 or Windows-1252; save the file as "
                             "UTF-8, or run: iconv -f WINDOWS-1252 -t UTF-8 FILE",
                             name, line);
        text += bytes;
        length -= bytes;
        line++;
    }
    return ERROR_OK;
}

bool document_escaped_unit(const char *at, const char *end, uint32_t *unit)
{
    char digits[5] = "";
    uint8_t raw[2];
    if (end - at < 6 || at[0] != '\\' || at[1] != 'u')
        return false;
    memcpy(digits, at + 2, 4);
    if (!hex_decode(digits, raw, sizeof raw))
        return false;
    *unit = (uint32_t)raw[0] << 8 | raw[1];
    return true;
}

/* One escape of a quoted text. @return how much of it was taken */
static size_t copy_escape(const char *at, const char *end, struct bytes *out)
{
    uint32_t high, low;
    if (document_escaped_unit(at, end, &high) && (high & 0xfc00) == 0xd800 &&
        document_escaped_unit(at + 6, end, &low) && (low & 0xfc00) == 0xdc00) {
        bytes_printf(out, "\\U%08x", 0x10000 + ((high & 0x3ff) << 10) + (low & 0x3ff));
        return 12;
    }
    const size_t taken = end - at > 1 ? 2 : 1;
    bytes_append(out, at, taken);
    return taken;
}

static const char *line_end(const char *at, const char *end)
{
    const char *found = memchr(at, '\n', (size_t)(end - at));
    return found ? found : end;
}

/* JSON: comments as people write them, tabs, and pairs of escapes are made YAML's. */
static void json_readable(const char *at, const char *end, struct bytes *out)
{
    const char *begin = at;
    bool inside = false;
    while (at < end) {
        if (inside && *at == '\\') {
            at += copy_escape(at, end, out);
            continue;
        }
        const bool apart = at == begin || strchr(" \t\r\n,{}[]\"", at[-1]) != NULL; /* no part of a URL */
        if (!inside && apart && end - at > 1 && at[0] == '/' && at[1] == '/') {
            for (; at < end && *at != '\n'; at++) {
            }
            continue;
        }
        if (!inside && *at == '#' && (at == begin || strchr(" \t\r\n", at[-1]))) {
            const char *next = line_end(at, end); /* a quote in a comment begins no text */
            bytes_append(out, at, (size_t)(next - at));
            at = next;
            continue;
        }
        inside = inside != (*at == '"');
        bytes_append(out, !inside && *at == '\t' ? " " : at, 1);
        at++;
    }
}

#define NO_BREAK "\xc2\xa0" /* a space that web pages and word processors put where a blank was */

/* YAML: no-break spaces in the indentation and behind the key's colon are blanks. */
static void yaml_readable(const char *at, const char *end, struct bytes *out)
{
    bool in_key = true;
    while (at < end) {
        const bool blank = in_key && begins(at, (size_t)(end - at), NO_BREAK, 2);
        if (*at == '\n')
            in_key = true;
        else if (!blank && at[0] != ':' && !strchr(" -_", at[0]) && !isalnum((unsigned char)at[0]))
            in_key = false;
        bytes_append(out, blank ? " " : at, 1);
        at += blank ? 2 : 1;
        if (at[-1] == ':' && in_key) {
            for (; begins(at, (size_t)(end - at), NO_BREAK, 2); at += 2)
                bytes_append(out, " ", 1);
            in_key = false;
        }
    }
}

static const char *skip_blanks(const char *at, const char *end)
{
    while (at < end && strchr(" \t\r\n", *at))
        at++;
    return at;
}

/* Where the first value begins, behind comments: it says whether this is JSON. */
static const char *first_value(const char *at, const char *end)
{
    at = skip_blanks(at, end);
    while (begins(at, (size_t)(end - at), "//", 2) || begins(at, (size_t)(end - at), "#", 1))
        at = skip_blanks(line_end(at, end), end);
    return at;
}

char document_first_character(struct span text)
{
    const char *end = (const char *)text.data + text.bytes, *first = first_value(text.data, end);
    return first < end ? *first : '\0';
}

/* Text that was copied with the fences around it, as chats and pages mark it: ```yaml ... ``` */
static void leave_fences(const char **begin, const char **end)
{
    const char *first = skip_blanks(*begin, *end), *last = *end;
    if (!begins(first, (size_t)(*end - first), "```", 3))
        return;
    *begin = line_end(first, *end);
    while (last > *begin && strchr(" \t\r\n", last[-1]))
        last--;
    if (last - *begin > 3 && memcmp(last - 4, "\n```", 4) == 0)
        *end = last - 3;
}

void document_readable(const char *text, size_t length, struct bytes *out)
{
    const char *at = text, *end = text + length;
    if (is_utf16(text, length)) {
        bytes_append(out, text, length);
        return;
    }
    at += begins(text, length, "\xef\xbb\xbf", 3) ? 3 : 0;
    const char *left_out = at;
    leave_fences(&at, &end);
    for (; left_out < at; left_out++) /* the lines keep their numbers */
        bytes_append(out, *left_out == '\n' ? "\n" : " ", 1);
    const char *first = first_value(at, end);
    if (first < end && (*first == '{' || *first == '['))
        json_readable(at, end, out);
    else
        yaml_readable(at, end, out);
}

/* --- what nobody sees, and quotes that come with pasted text --- */

/* How long the blank is that the text begins or ends with; 0: none. */
static size_t blank_at(const char *text, size_t length, bool end)
{
    static const char *const blanks[] = {
        " ",           "\t", "\xc2\xa0", "\xe2\x80\x8b", "\xe2\x80\xaf", "\xe2\x81\xa0", "\xe3\x80\x80",
        "\xef\xbb\xbf"};
    for (size_t i = 0; i < sizeof blanks / sizeof blanks[0]; i++) {
        const size_t bytes = strlen(blanks[i]);
        if (length >= bytes && memcmp(end ? text + length - bytes : text, blanks[i], bytes) == 0)
            return bytes;
    }
    return 0;
}

static struct span trim(const char *text)
{
    size_t length = strlen(text), step;
    for (; (step = blank_at(text, length, false)) > 0; length -= step)
        text += step;
    while ((step = blank_at(text, length, true)) > 0)
        length -= step;
    return span_of(text, length);
}

/* @return whether it stood in quotes that no YAML knows */
static bool unquote(struct span *text)
{
    static const char *const pairs[][2] = {{"\xe2\x80\x9c", "\xe2\x80\x9d"}, {"\xe2\x80\x9e", "\xe2\x80\x9c"},
                                           {"\xe2\x80\x9e", "\xe2\x80\x9d"}, {"\xe2\x80\x98", "\xe2\x80\x99"},
                                           {"\xe2\x80\x9a", "\xe2\x80\x98"}, {"\xc2\xab", "\xc2\xbb"}};
    const char *data = text->data;
    for (size_t i = 0; i < sizeof pairs / sizeof pairs[0]; i++) {
        const size_t open = strlen(pairs[i][0]), close = strlen(pairs[i][1]);
        if (text->bytes < open + close || memcmp(data, pairs[i][0], open) != 0 ||
            memcmp(data + text->bytes - close, pairs[i][1], close) != 0)
            continue;
        *text = span_of(data + open, text->bytes - open - close);
        return true;
    }
    return false;
}

/* --- keys --- */

static bool same_key(const char *written, size_t length, const char *name)
{
    if (strlen(name) != length)
        return false;
    for (size_t i = 0; i < length; i++) {
        const char c = written[i] == '-' || written[i] == ' ' ? '_' : written[i];
        if (strncasecmp(&c, &name[i], 1) != 0)
            return false;
    }
    return true;
}

void document_key(const char *written, const struct schema *schema, struct bytes *out)
{
    struct span key = trim(written);
    (void)unquote(&key);
    for (size_t i = 0; schema != NULL && i < schema->field_count; i++) {
        if (!same_key(key.data, key.bytes, schema->fields[i].name))
            continue;
        key = span_text(schema->fields[i].name);
        break;
    }
    bytes_append(out, key.data, key.bytes);
    bytes_append(out, "", 1);
}

/* --- values --- */

/* A whole number without leading zeros that fits 64 bits. */
static bool whole_number(const char *text, json_int_t *out)
{
    const char *digits = *text == '-' ? text + 1 : text;
    if (*digits == '\0' || digits[strspn(digits, "0123456789")] != '\0' ||
        (*digits == '0' && digits[1] != '\0'))
        return false;
    errno = 0;
    const long long value = strtoll(text, NULL, 10);
    *out = value;
    return errno == 0;
}

#define DIGITS "0123456789"

static const char *after_sign(const char *text)
{
    return *text == '-' || *text == '+' ? text + 1 : text;
}

/* As YAML 1.2 has them, if they fit 64 bits: 5, +5, 0x1F, 0o17. */
static bool core_integer(const char *text, json_int_t *out)
{
    const int base = strncmp(text, "0x", 2) == 0 ? 16 : strncmp(text, "0o", 2) == 0 ? 8 : 10;
    if (base == 10)
        return whole_number(text[0] == '+' && text[1] != '-' ? text + 1 : text, out);
    const char *digits = text + 2;
    if (*digits == '\0' || digits[strspn(digits, base == 16 ? DIGITS "abcdefABCDEF" : "01234567")] != '\0')
        return false;
    errno = 0;
    *out = strtoll(digits, NULL, base);
    return errno == 0;
}

/* 0.5, .5, 5., -1.5e3, 1E6, and whole numbers of any size; not with leading zeros. */
static bool core_real(const char *text, double *out)
{
    const char *digits = after_sign(text);
    char *end;
    if (digits[strspn(digits, DIGITS ".eE+-")] != '\0' ||
        (digits[0] == '0' && isdigit((unsigned char)digits[1])))
        return false;
    *out = strtod(text, &end);
    return end > text && *end == '\0' && isfinite(*out);
}

/* One of the three spellings of YAML 1.2. */
static bool is_spelled(const char *text, const char *lower, const char *mixed, const char *upper)
{
    return strcmp(text, lower) == 0 || strcmp(text, mixed) == 0 || strcmp(text, upper) == 0;
}

/* @return NULL: JSON has no such number */
static json_t *core_scalar(const char *text)
{
    json_int_t whole;
    double real;
    if (is_spelled(text, "true", "True", "TRUE"))
        return json_true();
    if (is_spelled(text, "false", "False", "FALSE"))
        return json_false();
    if (is_spelled(after_sign(text), ".inf", ".Inf", ".INF") || is_spelled(text, ".nan", ".NaN", ".NAN"))
        return NULL;
    if (core_integer(text, &whole))
        return json_integer(whole);
    return core_real(text, &real) ? json_real(real) : json_string(text);
}

static bool is_null(const char *text)
{
    return *text == '\0' || strcmp(text, "~") == 0 || strcasecmp(text, "null") == 0;
}

json_t *document_plain(const char *text)
{
    json_int_t number;
    if (is_null(text))
        return json_null();
    if (strcmp(text, "true") == 0 || strcmp(text, "false") == 0)
        return json_boolean(*text == 't');
    if (whole_number(text, &number))
        return json_integer(number);
    return json_string(text);
}

static bool ends_with(const char *text, const char *end)
{
    const size_t length = strlen(text), bytes = strlen(end);
    return length >= bytes && strcmp(text + length - bytes, end) == 0;
}

/* "5.0", "5%" where percents are asked, "10m" where seconds are, "2GiB" where bytes are. */
static json_t *number_of(const char *text, const struct field *field)
{
    json_int_t number;
    uint64_t duration_ms, bytes;
    char digits[32] = "";
    if (core_integer(text, &number))
        return json_integer(number);
    const size_t length = strspn(text, "-0123456789"),
                 zeros = text[length] == '.' ? strspn(text + length + 1, "0") : 0;
    const char *unit = text + length + (zeros > 0 ? zeros + 1 : 0);
    if (length < sizeof digits)
        memcpy(digits, text, length);
    if ((*unit == '\0' || (strcmp(unit, "%") == 0 && ends_with(field->name, "percent"))) &&
        whole_number(digits, &number))
        return json_integer(number);
    if (ends_with(field->name, "seconds") && parse_duration_ms(text, &duration_ms) && duration_ms % 1000 == 0)
        return json_integer((json_int_t)(duration_ms / 1000));
    if (strstr(field->name, "bytes") && *unit != '\0' && parse_size(text, &bytes) && bytes <= INT64_MAX)
        return json_integer((json_int_t)bytes);
    return json_string(text);
}

static json_t *truth_of(const char *text)
{
    static const char *const words[][2] = {{"true", "false"}, {"yes", "no"}, {"on", "off"}};
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        for (size_t no = 0; no < 2; no++)
            if (strcasecmp(text, words[i][no]) == 0)
                return json_boolean(no == 0);
    return json_string(text);
}

static json_t *name_of(const char *text, const struct field *field)
{
    for (uint32_t i = 0; i < field->names_count; i++)
        if (field->names[i] != NULL && same_key(text, strlen(text), field->names[i]))
            return json_string(field->names[i]);
    return json_string(text);
}

static json_t *value_of(const char *text, bool plain, const struct field *field)
{
    if (plain && is_null(text))
        return json_null();
    if (field == &document_json_field && plain)
        return core_scalar(text);
    if (field == NULL || field->type == FIELD_VALUE)
        return plain ? document_plain(text) : json_string(text);
    switch (field->type) {
    case FIELD_U64:
    case FIELD_I64:
        return number_of(text, field);
    case FIELD_BOOL:
        return truth_of(text);
    case FIELD_ENUM:
        return name_of(text, field);
    default:
        return json_string(text);
    }
}

json_t *document_scalar(const char *text, bool plain, const struct field *field)
{
    const bool free_text = field == NULL || field->type == FIELD_TEXT || field->type == FIELD_VALUE;
    struct span value = plain || !free_text ? trim(text) : span_text(text);
    if (plain && unquote(&value))
        plain = false;
    char *copy = memory_new(value.bytes + 1);
    memcpy(copy, value.data, value.bytes);
    copy[value.bytes] = '\0';
    json_t *json = value_of(copy, plain, field);
    free(copy);
    return json;
}
