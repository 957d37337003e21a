/* The bounds and levels of fields, which all forms of a record share. */
#include <string.h>

#include "base/limits.h"
#include "base/schema/schema_internal.h"

/* --- bounds
 * ------------------------------------------------------------------------------------------------------- */

uint64_t field_max(const struct field *field)
{
    if (field->max != 0)
        return field->max;
    switch (field->type) {
    case FIELD_U64:
        return SCHEMA_INTEGER_MAX;
    case FIELD_TIME:
        return SCHEMA_TIME_MAX;
    case FIELD_LIST:
    case FIELD_TEXTS:
    case FIELD_MAP:
        return SCHEMA_ELEMENTS_MAX;
    default:
        return COMMAND_BYTES_MAX;
    }
}

uint64_t field_min(const struct field *field)
{
    const bool empty_refused =
        field->type == FIELD_TEXT || field->type == FIELD_NAME || field->type == FIELD_VALUE;
    return field->required && empty_refused && field->min == 0 ? 1 : field->min;
}

int64_t field_i64_max(const struct field *field)
{
    return field->min == 0 && field->max == 0 ? (int64_t)SCHEMA_INTEGER_MAX : (int64_t)field->max;
}

int64_t field_i64_min(const struct field *field)
{
    return field->min == 0 && field->max == 0 ? -(int64_t)SCHEMA_INTEGER_MAX : (int64_t)field->min;
}

/* --- errors
 * ------------------------------------------------------------------------------------------------------- */

void schema_path_write(const struct schema_path *path, struct bytes *out)
{
    if (path == NULL)
        return;
    schema_path_write(path->parent, out);
    if (path->name == NULL)
        bytes_printf(out, "[%zu]", path->index);
    else
        bytes_printf(out, "%s%s", out->length == 0 ? "" : ".", path->name);
}

enum error_code schema_fail(const struct schema_context *context, const struct schema_path *path,
                            const char *format, ...)
{
    if (context->error == NULL)
        return context->code; /* somebody only asks whether it fits */
    SCOPED_BYTES(where, 0);
    if (context->root != NULL)
        bytes_append_text(&where, context->root);
    schema_path_write(path, &where);
    va_list arguments;
    va_start(arguments, format);
    error_setv(context->error, context->code, format, arguments);
    va_end(arguments);
    if (where.length != 0)
        error_prefix(context->error, "%.*s", (int)where.length, (const char *)where.data);
    return context->code;
}

const char *schema_quote(struct span text, char out[SCHEMA_QUOTE_BYTES + 4])
{
    size_t length = text.bytes;
    const uint8_t *data = text.data;
    const bool cut = length > SCHEMA_QUOTE_BYTES;
    if (cut)
        length = SCHEMA_QUOTE_BYTES;
    while (cut && length > 0 && (data[length] & 0xc0) == 0x80)
        length--;
    if (length > 0)
        memcpy(out, data, length);
    memcpy(out + length, cut ? "..." : "", cut ? 4 : 1);
    return out;
}

/* --- checks
 * ------------------------------------------------------------------------------------------------------- */

static inline bool has_room(const struct schema_context *context, const struct schema_path *path,
                            size_t bytes)
{
    struct arena *arena = context->arena;
    if (!arena_has_room(arena, bytes)) {
        arena->full = true;
        struct schema_context too_big = *context;
        if (context->code == ERROR_INVALID)
            too_big.code = ERROR_TOO_BIG;
        schema_fail(&too_big, path, "takes more than the %zu bytes of memory allowed", arena->used_max);
        return false;
    }
    return true;
}

void *schema_new(const struct schema_context *context, const struct schema_path *path, size_t bytes)
{
    return has_room(context, path, bytes) ? arena_new(context->arena, bytes) : NULL;
}

char *schema_text(const struct schema_context *context, const struct schema_path *path, struct span text)
{
    return has_room(context, path, text.bytes + 1) ? arena_text(context->arena, text.data, text.bytes) : NULL;
}

enum error_code field_check_u64(const struct schema_context *context, const struct schema_path *path,
                                const struct field *field, uint64_t value)
{
    if (value >= field->min && value <= field_max(field))
        return ERROR_OK;
    return schema_fail(context, path, "%llu is not within %llu .. %llu", (unsigned long long)value,
                       (unsigned long long)field->min, (unsigned long long)field_max(field));
}

enum error_code field_check_i64(const struct schema_context *context, const struct schema_path *path,
                                const struct field *field, int64_t value)
{
    if (value >= field_i64_min(field) && value <= field_i64_max(field))
        return ERROR_OK;
    return schema_fail(context, path, "%lld is not within %lld .. %lld", (long long)value,
                       (long long)field_i64_min(field), (long long)field_i64_max(field));
}

static inline enum error_code check_size(const struct schema_context *context, const struct schema_path *path,
                                         const struct field *field, uint64_t size, const char *unit)
{
    if (size >= field_min(field) && size <= field_max(field))
        return ERROR_OK;
    return schema_fail(context, path, "%llu %s is not within %llu .. %llu", (unsigned long long)size, unit,
                       (unsigned long long)field_min(field), (unsigned long long)field_max(field));
}

enum error_code field_check_bytes(const struct schema_context *context, const struct schema_path *path,
                                  const struct field *field, uint64_t bytes)
{
    return check_size(context, path, field, bytes, "bytes");
}

enum error_code field_check_count(const struct schema_context *context, const struct schema_path *path,
                                  const struct field *field, uint64_t count)
{
    return check_size(context, path, field, count, "elements");
}

bool wide_name_valid(const char *text)
{
    static const char allowed[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._:/ -";
    if (text == NULL || strchr("._:/ -", text[0]) != NULL)
        return false;
    if (name_valid(text)) /* most are, and that is quicker to see */
        return true;
    const size_t length = strspn(text, allowed);
    return text[length] == '\0' && length <= NAME_BYTES_MAX &&
           text[length - 1] != ' '; /* files would trim it */
}

enum error_code field_take_text(const struct schema_context *context, const struct schema_path *path,
                                const struct field *field, struct span text, const char **out)
{
    char quoted[SCHEMA_QUOTE_BYTES + 4];
    if (!text_clean(text))
        return schema_fail(context, path, "must be UTF-8 text without zero bytes");
    if (field->type == FIELD_TEXT || text.bytes == 0) {
        const enum error_code code = field_check_bytes(context, path, field, text.bytes);
        if (code != ERROR_OK)
            return code;
    }
    const char *copy = schema_text(context, path, text);
    if (copy == NULL)
        return context->error == NULL ? context->code : context->error->code;
    if (field->wide_level != 0 && !wide_name_valid(copy))
        return schema_fail(context, path,
                           "\"%s\" is not a name: " WIDE_NAME_FORM ", without a blank at its end",
                           schema_quote(text, quoted));
    if (field->type == FIELD_NAME && field->wide_level == 0 && !name_valid(copy))
        return schema_fail(context, path, "\"%s\" is not a name: [A-Za-z0-9][A-Za-z0-9._-]{0,127}",
                           schema_quote(text, quoted));
    *out = copy;
    return ERROR_OK;
}

enum error_code field_take_element(const struct schema_context *context, const struct schema_path *path,
                                   struct span text, size_t bytes_min, size_t bytes_max, const char **out)
{
    if (!text_clean(text))
        return schema_fail(context, path, "must be UTF-8 text without zero bytes");
    if (text.bytes < bytes_min || text.bytes > bytes_max)
        return schema_fail(context, path, "%zu bytes is not within %zu .. %zu", text.bytes, bytes_min,
                           bytes_max);
    const char *copy = schema_text(context, path, text);
    if (copy == NULL)
        return context->error == NULL ? context->code : context->error->code;
    *out = copy;
    return ERROR_OK;
}

bool schema_empty(const struct schema *schema, const void *record)
{
    static const uint8_t zeros[256];
    if (schema->bytes <= sizeof zeros && memcmp(record, zeros, schema->bytes) == 0)
        return true;
    for (size_t i = 0; i < schema->field_count; i++)
        if (!field_empty(&schema->fields[i], record))
            return false;
    return true;
}

/* --- levels --- */

static uint32_t list_level(const struct field *field, const void *record)
{
    const uint8_t *elements = FIELD_GET(const uint8_t *, record, field->offset);
    const size_t count = FIELD_GET(size_t, record, field->count_offset);
    uint32_t level = 1;
    for (size_t i = 0; i < count; i++) {
        const uint32_t one = schema_level(field->schema, elements + i * field->schema->bytes);
        level = one > level ? one : level;
    }
    return level;
}

static bool is_wide(const struct field *field, const void *record)
{
    return field->type == FIELD_ENUM ? FIELD_GET(uint32_t, record, field->offset) + 1 == field->names_count
                                     : !name_valid(FIELD_GET(const char *, record, field->offset));
}

uint32_t schema_level(const struct schema *schema, const void *record)
{
    uint32_t level = 1;
    for (size_t i = 0; i < schema->field_count; i++) {
        const struct field *field = &schema->fields[i];
        uint32_t within = 1;
        if (field_empty(field, record)) {
            level = field->optional_level > level ? field->optional_level : level;
            continue;
        }
        if (field->type == FIELD_STRUCT)
            within = schema_level(field->schema, field_member_const(record, field->offset));
        else if (field->type == FIELD_LIST)
            within = list_level(field, record);
        else if (field->wide_level != 0 && is_wide(field, record))
            within = field->wide_level;
        level = within > level ? within : level;
        level = field->level > level ? field->level : level;
    }
    return level;
}
