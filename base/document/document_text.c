#include "base/document/document_text.h"

#include <ctype.h>
#include <errno.h>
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

/* --- JSON that libyaml would refuse --- */

static bool begins(const char *text, size_t length, const char *mark, size_t mark_bytes)
{
    return length >= mark_bytes && memcmp(text, mark, mark_bytes) == 0;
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

bool document_is_json(struct span text)
{
    const char first = document_first_character(text);
    return first == '{' || first == '[';
}

struct span document_skip_mark(struct span text)
{
    const size_t mark = begins(text.data, text.bytes, "\xef\xbb\xbf", 3) ? 3 : 0;
    return span_of((const char *)text.data + mark, text.bytes - mark);
}

void document_readable(struct span text, struct bytes *out)
{
    text = document_skip_mark(text);
    if (document_is_json(text))
        json_readable(text.data, (const char *)text.data + text.bytes, out);
    else
        bytes_append(out, text.data, text.bytes);
}

/* --- keys --- */

struct span document_trim(struct span text)
{
    const char *at = text.data, *end = at + text.bytes;
    while (at < end && (*at == ' ' || *at == '\t'))
        at++;
    while (at < end && (end[-1] == ' ' || end[-1] == '\t'))
        end--;
    return span_of(at, (size_t)(end - at));
}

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

void document_key(struct span key, const struct schema *schema, struct bytes *out)
{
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
    if (field == NULL || (field->type == FIELD_VALUE && !field->of_words))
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

json_t *document_scalar(struct span value, bool plain, const struct field *field)
{
    char *copy = memory_new(value.bytes + 1);
    memcpy(copy, value.data, value.bytes);
    copy[value.bytes] = '\0';
    json_t *json = value_of(copy, plain, field);
    free(copy);
    return json;
}
