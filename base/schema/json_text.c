/* jansson writes 17 digits of every fraction: enough for any number, and more than most were written with.
 * Here they are looked for in its text, so that it keeps all its ways to lay a text out. */
#include "base/schema/json_text.h"
#include "base/check.h"
#include "base/clock.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Not fuzzed. Input: fractions that Jansson has written a moment before */

#define DIGITS_SURE 15 /* any decimal number with so many digits reads back as itself */
#define DIGITS_MAX  17

static int append(const char *text, size_t length, void *context)
{
    struct bytes *out = context;
    bytes_append(out, text, length);
    return out->overflow ? -1 : 0;
}

static bool is_digit(char character)
{
    return character >= '0' && character <= '9';
}

static bool continues_number(char character)
{
    return is_digit(character) || character == '.' || character == 'e' || character == 'E' ||
           character == '+' || character == '-';
}

/* Is there a point among more digits than a person writes? It may stand in a string, too. */
static bool has_long_fraction(const char *begin, const char *end)
{
    for (const char *at = begin; (at = memchr(at, '.', (size_t)(end - at))); at++) {
        const char *first = at, *last = at + 1;
        while (first > begin && is_digit(first[-1]))
            first--;
        while (last < end && is_digit(*last))
            last++;
        if (last - first > DIGITS_SURE + 1)
            return true;
    }
    return false;
}

/* Appends the number at `text`, of `length` bytes. */
static void append_number(struct bytes *out, const char *text, size_t length)
{
    char number[64], shorter[64];
    if (length >= sizeof number || !memchr(text, '.', length)) {
        bytes_append(out, text, length);
        return;
    }
    memcpy(number, text, length);
    number[length] = '\0';
    const double value = strtod(number, NULL);
    for (int digits = DIGITS_SURE; digits <= DIGITS_MAX; digits++) {
        snprintf(shorter, sizeof shorter, "%.*g", digits, value);
        if (strtod(shorter, NULL) == value)
            break;
    }
    bytes_append_text(out, shorter);
    if (!strpbrk(shorter, ".e"))
        bytes_append_text(out, ".0"); /* it stays a fraction */
}

static void shorten(struct bytes *out, size_t from)
{
    SCOPED_BYTES(text, 0);
    bytes_append(&text, out->data + from, out->length - from);
    out->length = from;
    const char *at = (const char *)text.data, *end = at + text.length;
    while (at < end) {
        const char *next = at + 1;
        if (*at == '"') {
            while (*next != '"')
                next += *next == '\\' ? 2 : 1;
            next++;
        } else if (is_digit(*at) || *at == '-') {
            while (next < end && continues_number(*next))
                next++;
            append_number(out, at, (size_t)(next - at));
            at = next;
            continue;
        }
        bytes_append(out, at, (size_t)(next - at));
        at = next;
    }
}

#define VALUE_BYTES  48u  /* of a text, a number, or a member beside its name */
#define OBJECT_BYTES 256u /* of an empty one: jansson begins with a table of eight */

size_t json_room(const struct json_t *json)
{
    size_t bytes = VALUE_BYTES, i;
    const char *key;
    json_t *value;
    if (json_is_string(json))
        return bytes + json_string_length(json);
    if (json_is_object(json))
        bytes = OBJECT_BYTES;
    json_object_foreach((json_t *)(uintptr_t)json, key, value) bytes +=
        VALUE_BYTES + strlen(key) + json_room(value);
    json_array_foreach(json, i, value) bytes += json_room(value);
    return bytes;
}

bool json_text(const struct json_t *json, size_t flags, struct bytes *out)
{
    const size_t from = out->length;
    if (json_dump_callback(json, append, out, flags) != 0 || out->overflow)
        return false;
    const char *begin = (const char *)out->data + from, *end = (const char *)out->data + out->length;
    if (has_long_fraction(begin, end))
        shorten(out, from);
    return true;
}

json_t *json_of_text(const char *text)
{
    return text_given(text) ? json_string(text) : json_null();
}

json_t *json_of_time(uint64_t wall_ms)
{
    char text[TIME_TEXT_BYTES];
    if (wall_ms == 0)
        return json_null();
    time_format(wall_ms, text);
    return json_string(text);
}

void json_put(json_t *object, const char *name, json_t *value)
{
    const int failed = json_object_set_new(object, name, value);
    CHECK(failed == 0, "%s has no JSON form", name);
}

const char *json_member_text(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text != NULL ? text : "";
}
