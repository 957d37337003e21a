/* Values of flags. Never coerced: a value of another type is an error, not a guess.
 *
 * A packed value is read by packing it as a field of any type and unpacking it as a field of the wanted one,
 * so that the bounds and the forms are those of base/schema/schema.h. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "fsm/flags/flag_internal.h"

union cell {
    struct span value;
    bool on;
    int64_t number;
    const char *text;
};

static const struct field value_field[] = {{.name = "value", .type = FIELD_VALUE}};
static const struct field bool_field[] = {{.name = "value", .type = FIELD_BOOL}};
static const struct field integer_field[] = {{.name = "value", .type = FIELD_I64}};
static const struct field text_field[] = {{.name = "value", .type = FIELD_TEXT}};
static const struct schema as_value = SCHEMA("value", union cell, value_field);
static const struct schema as_bool = SCHEMA("value", union cell, bool_field);
static const struct schema as_integer = SCHEMA("value", union cell, integer_field);
static const struct schema as_text = SCHEMA("value", union cell, text_field);

/* @return false: it is of another type than `to` */
static bool recast(const struct schema *from, union cell in, const struct schema *to, struct arena *arena,
                   union cell *out)
{
    SCOPED_BYTES(packed, 0);
    schema_pack(from, &in, &packed);
    return schema_unpack(to, bytes_span(&packed), arena, out, NULL) == ERROR_OK;
}

static bool read_as(struct span value, const struct schema *to, struct arena *arena, union cell *out)
{
    return recast(&as_value, (union cell){.value = value}, to, arena, out);
}

static bool read_text(struct span value, struct arena *arena, const char **out)
{
    union cell cell;
    if (!read_as(value, &as_text, arena, &cell) || cell.text == NULL)
        return false; /* null reads as an absent text */
    *out = cell.text;
    return true;
}

struct span flag_value_bool(struct arena *arena, bool value)
{
    union cell cell;
    CHECK(recast(&as_bool, (union cell){.on = value}, &as_value, arena, &cell), "a bool is a value");
    return cell.value;
}

struct span flag_value_string(struct arena *arena, const char *text)
{
    union cell cell;
    CHECK(recast(&as_text, (union cell){.text = text}, &as_value, arena, &cell), "\"%s\" is a value", text);
    return cell.value;
}

bool flag_value_true(struct span value, struct arena *arena)
{
    union cell cell;
    return read_as(value, &as_bool, arena, &cell) && cell.on;
}

static bool take_bool(struct span given, struct arena *arena, struct span *out)
{
    union cell cell;
    const char *text;
    if (read_as(given, &as_bool, arena, &cell))
        return true;
    if (!read_text(given, arena, &text) || (strcmp(text, "1") != 0 && strcmp(text, "0") != 0))
        return false;
    *out = flag_value_bool(arena, text[0] == '1');
    return true;
}

static const char *kind_of(struct span given, struct arena *arena)
{
    union cell cell;
    const char *text;
    if (read_as(given, &as_bool, arena, &cell))
        return "true or false";
    if (read_as(given, &as_integer, arena, &cell))
        return "an integer";
    if (read_text(given, arena, &text))
        return "that text";
    return value_is_map(given) ? "an object" : "a list, a fraction, null or an integer past 2^53";
}

static bool fits_type(enum flag_type type, struct span given, struct arena *arena, struct span *out)
{
    union cell cell;
    const char *text;
    switch (type) {
    case FLAG_BOOL:
        return take_bool(given, arena, out);
    case FLAG_STRING:
        return read_text(given, arena, &text);
    case FLAG_INTEGER:
        return read_as(given, &as_integer, arena, &cell);
    case FLAG_OBJECT:
        return value_is_map(given);
    case FLAG_NUMBER:
        return value_is_number(given);
    case FLAG_TYPE_COUNT:
        break;
    }
    return false;
}

bool flag_value_check(enum flag_type type, struct span given, struct arena *arena, struct span *out,
                      const char **problem)
{
    static const char *const wanted[FLAG_TYPE_COUNT] = {
        "a bool flag takes true, false, \"1\" or \"0\"", "a string flag takes a text",
        "an integer flag takes an integer", "an object flag takes an object", "a number flag takes a number"};
    *out = given;
    if (given.bytes == 0 || given.bytes > FLAG_VALUE_BYTES_MAX)
        *problem = arena_printf(arena, "a value of %zu bytes is not within 1 .. %u", given.bytes,
                                FLAG_VALUE_BYTES_MAX);
    else if (!fits_type(type, given, arena, out))
        *problem = arena_printf(arena, "%s, not %s", wanted[type], kind_of(given, arena));
    else
        return true;
    return false;
}

const char *flag_value_describe(struct apply *apply, struct span value)
{
    struct arena *arena = apply->arena;
    union cell cell;
    const char *text;
    if (value.bytes == 0)
        return "none";
    if (read_as(value, &as_bool, arena, &cell))
        return cell.on ? "true" : "false";
    if (read_as(value, &as_integer, arena, &cell))
        return arena_printf(arena, "%" PRIi64, cell.number);
    const bool is_text = read_text(value, arena, &text);
    if (is_text)
        return audit_value_text(arena, span_text(text));
    SCOPED_BYTES(line, 0);
    CHECK(value_to_line(value, &line), "a value of %zu bytes that can't be read", value.bytes);
    return audit_value_text(arena, bytes_span(&line));
}

#define VALUE_SHOWN_MAX 80u /* bytes */

const char *flag_value_say(struct arena *arena, struct span value)
{
    SCOPED_BYTES(line, 0);
    const char *text = value.bytes > 0 && value_to_line(value, &line)
                           ? arena_text(arena, (const char *)line.data, line.length)
                           : "no value";
    const size_t length = utf8_fit(text, VALUE_SHOWN_MAX);
    return arena_printf(arena, "%.*s%s", (int)length, text, text[length] == '\0' ? "" : "...");
}
