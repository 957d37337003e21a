#include "base/schema/json_lenient.h"

#include <errno.h>
#include <float.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "base/document/document_text.h"
#include "base/schema/schema.h"

/* Fuzzed by: json */

#define REPLACEMENT "\xef\xbf\xbd"

/* Each of these appends what the text begins with, repaired. @return how many bytes of it they took */

static size_t repair_escape(const char *at, const char *end, struct bytes *out)
{
    uint32_t unit, low;
    size_t length = end - at > 1 ? 2 : 1;
    if (document_escaped_unit(at, end, &unit)) {
        const bool is_pair =
            (unit & 0xfc00) == 0xd800 && document_escaped_unit(at + 6, end, &low) && (low & 0xfc00) == 0xdc00;
        length = is_pair ? 12 : 6;
        if (!is_pair && (unit == 0 || (unit & 0xf800) == 0xd800)) {
            bytes_append_text(out, REPLACEMENT);
            return length;
        }
    }
    bytes_append(out, at, length);
    return length;
}

static size_t repair_character(const char *at, const char *end, struct bytes *out)
{
    for (size_t length = 1; length <= 4 && length <= (size_t)(end - at); length++)
        if (utf8_valid(at, length)) {
            bytes_append(out, at, length);
            return length;
        }
    bytes_append_text(out, REPLACEMENT);
    return 1;
}

static size_t repair_number(const char *at, const char *end, struct bytes *out)
{
    size_t length = 1;
    while (at + length < end && at[length] != '\0' && strchr("0123456789.eE+-", at[length]) != NULL)
        length++;
    const size_t from = out->length;
    bytes_append(out, at, length);
    bytes_append(out, "", 1);
    const char *number = (const char *)out->data + from;
    char *stop;
    errno = 0;
    (void)!strtoll(number, &stop, 10);
    const bool too_long = errno == ERANGE && *stop == '\0';
    const double value = strtod(number, &stop);
    const bool too_large = isinf(value) && *stop == '\0';
    out->length = too_large ? from : from + length;
    if (too_large)
        bytes_printf(out, "%.17g", value < 0 ? -DBL_MAX : DBL_MAX);
    else if (too_long)
        bytes_append_text(out, ".0");
    return length;
}

static void repair_text(const char *at, const char *end, struct bytes *out)
{
    bool inside = false;
    while (at < end) {
        inside = inside != (*at == '"');
        if (inside && *at == '\\')
            at += repair_escape(at, end, out);
        else if (!inside && (*at == '-' || (*at >= '0' && *at <= '9')))
            at += repair_number(at, end, out);
        else
            at += repair_character(at, end, out);
    }
}

enum error_code json_parse_leniently(struct span text, struct json_t **out, struct error *error)
{
    struct error strict = {0};
    if (json_parse(text, out, &strict) == ERROR_OK)
        return ERROR_OK;
    SCOPED_BYTES(repaired, 0);
    if (text.bytes > 0)
        repair_text(text.data, (const char *)text.data + text.bytes, &repaired);
    return json_parse(bytes_span(&repaired), out, error);
}
