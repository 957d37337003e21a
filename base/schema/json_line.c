#include "base/schema/json_line.h"

#include <jansson.h>
#include <string.h>

#include "base/schema/json_text.h"

#define EACH_BYTE(value) (0x0101010101010101ull * (uint8_t)(value))

/* The top bit of a byte is set in `(word - bound) & ~word` only if some byte is below the bound. */
static bool are_plain(const char eight[8])
{
    uint64_t word;
    memcpy(&word, eight, sizeof word);
    const uint64_t below = (word - EACH_BYTE(0x20)) | ((word ^ EACH_BYTE('"')) - EACH_BYTE(1)) |
                           ((word ^ EACH_BYTE('\\')) - EACH_BYTE(1));
    return (below & ~word & EACH_BYTE(0x80)) == 0;
}

static size_t count_plain(const char *text, size_t length)
{
    size_t count = 0;
    while (length - count >= 8 && are_plain(text + count))
        count += 8;
    while (count < length && json_line_is_plain(text[count]))
        count++;
    return count;
}

/* As Jansson escapes: what must be, and nothing else. */
static void put_escaped(struct bytes *out, char byte)
{
    static const char from[] = "\"\\\b\f\n\r\t", to[] = "\"\\bfnrt";
    static const char digits[] = "0123456789ABCDEF";
    const char *known = memchr(from, byte, sizeof from - 1);
    char text[] = {'\\', 'u', '0', '0', digits[(byte >> 4) & 0xf], digits[byte & 0xf]};
    if (known != NULL)
        text[1] = to[known - from];
    bytes_append(out, text, known != NULL ? 2 : sizeof text);
}

void json_line_text(struct bytes *out, const char *text, size_t length)
{
    json_line_byte(out, '"');
    for (size_t at = 0; at < length;) {
        const size_t plain = count_plain(text + at, length - at);
        bytes_append(out, text + at, plain);
        at += plain;
        if (at < length)
            put_escaped(out, text[at++]);
    }
    json_line_byte(out, '"');
}

void json_line_digits(struct bytes *out, uint64_t number)
{
    char digits[20];
    size_t at = sizeof digits;
    do
        digits[--at] = (char)('0' + number % 10);
    while ((number /= 10) > 0);
    bytes_append(out, digits + at, sizeof digits - at);
}

static bool put_text(struct bytes *out, const char *text, size_t length)
{
    json_line_text(out, text, length);
    return utf8_valid(text, length);
}

static bool put_object(struct bytes *out, json_t *object)
{
    json_line_byte(out, '{');
    for (void *member = json_object_iter(object); member != NULL;) {
        if (!put_text(out, json_object_iter_key(member), json_object_iter_key_len(member)))
            return false;
        json_line_byte(out, ':');
        if (!json_line(json_object_iter_value(member), out))
            return false;
        member = json_object_iter_next(object, member);
        if (member != NULL)
            json_line_byte(out, ',');
    }
    json_line_byte(out, '}');
    return true;
}

static bool put_array(struct bytes *out, const json_t *array)
{
    json_line_byte(out, '[');
    for (size_t i = 0; i < json_array_size(array); i++) {
        if (i > 0)
            json_line_byte(out, ',');
        if (!json_line(json_array_get(array, i), out))
            return false;
    }
    json_line_byte(out, ']');
    return true;
}

bool json_line(const struct json_t *json, struct bytes *out)
{
    bool good = true;
    if (json_is_string(json))
        good = put_text(out, json_string_value(json), json_string_length(json));
    else if (json_is_null(json))
        bytes_append_text(out, "null");
    else if (json_is_boolean(json))
        bytes_append_text(out, json_is_true(json) ? "true" : "false");
    else if (json_is_integer(json) && json_integer_value(json) >= 0)
        json_line_digits(out, (uint64_t)json_integer_value(json));
    else if (json_is_object(json))
        good = put_object(out, (json_t *)(uintptr_t)json);
    else if (json_is_array(json))
        good = put_array(out, json);
    else /* fractions and negative numbers are rare */
        good = json_text(json, JSON_ENCODE_ANY, out);
    return good && !out->overflow;
}
