/* Structs to msgpack, by their tables. */
#include "base/schema/schema_pack.h"

#include <msgpack.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/schema/schema_internal.h"

/* The most that one packed byte takes in an arena, apart from structs: an empty text and its pointer. */
#define MEMORY_PER_BYTE (1 + sizeof(char *))

struct packing {
    struct bytes *out;
    bool fits; /* so far; once it is false, nothing more is checked */
    uint32_t depth;
    size_t struct_bytes;
};

/* --- the bounds that schema_unpack() enforces --- */

static bool size_fits(const struct field *field, uint64_t size)
{
    return (size == 0 && !field->required) || (size >= field_min(field) && size <= field_max(field));
}

static bool text_fits(const char *text, size_t bytes_min, size_t bytes_max)
{
    const size_t bytes = text == NULL ? 0 : strlen(text);
    return bytes >= bytes_min && bytes <= bytes_max && text_clean(span_of(text, bytes));
}

static bool text_field_fits(const struct field *field, const char *text)
{
    if (text == NULL || (field->type == FIELD_NAME && text[0] == '\0'))
        return !field->required;
    if (field->type == FIELD_TEXT && !text_fits(text, field_min(field), field_max(field)))
        return false;
    return field->wide_level != 0 ? wide_name_valid(text) : field->type == FIELD_TEXT || name_valid(text);
}

static bool value_fits(const struct field *field, struct span value)
{
    struct span first;
    if (value.bytes == 0 || span_equal(value, span_text("\xc0"))) /* nil */
        return !field->required;
    struct reader reader = reader_of(value);
    return size_fits(field, value.bytes) && reader_skip(&reader, &first) && first.bytes == value.bytes;
}

static bool elements_fit(const struct field *field, const void *record)
{
    const size_t count = FIELD_GET(size_t, record, field->count_offset);
    for (size_t i = 0; field->type == FIELD_TEXTS && i < count; i++)
        if (!text_fits(FIELD_GET(const char *const *, record, field->offset)[i], 0, SCHEMA_TEXTS_BYTES_MAX))
            return false;
    for (size_t i = 0; field->type == FIELD_MAP && i < count; i++) {
        const struct field_pair pair = FIELD_GET(const struct field_pair *, record, field->offset)[i];
        if (!text_fits(pair.key, 1, SCHEMA_MAP_KEY_MAX) || !text_fits(pair.value, 0, SCHEMA_MAP_VALUE_MAX))
            return false;
    }
    return size_fits(field, count);
}

/* Nested records are checked when they are packed. */
static bool field_fits(const struct field *field, const void *record)
{
    switch (field->type) {
    case FIELD_U64:
    case FIELD_TIME:
        return size_fits(field, FIELD_GET(uint64_t, record, field->offset));
    case FIELD_I64: {
        const int64_t number = FIELD_GET(int64_t, record, field->offset);
        return (number == 0 && !field->required) ||
               (number >= field_i64_min(field) && number <= field_i64_max(field));
    }
    case FIELD_ENUM: {
        const uint32_t number = FIELD_GET(uint32_t, record, field->offset);
        return (number == 0 && !field->required) ||
               (number < field->names_count && field->names[number] != NULL);
    }
    case FIELD_TEXT:
    case FIELD_NAME:
        return text_field_fits(field, FIELD_GET(const char *, record, field->offset));
    case FIELD_BLOB:
        return size_fits(field, FIELD_GET(struct span, record, field->offset).bytes);
    case FIELD_VALUE:
        return value_fits(field, FIELD_GET(struct span, record, field->offset));
    case FIELD_LIST:
    case FIELD_TEXTS:
    case FIELD_MAP:
        return elements_fit(field, record);
    case FIELD_BOOL:
    case FIELD_STRUCT:
        break;
    }
    return true;
}

/* --- packing --- */

static inline int write_bytes(void *bytes, const char *data, size_t length)
{
    struct bytes *out = bytes;
    if (out->overflow || length >= out->capacity - out->length) {
        bytes_append(out, data, length);
    } else if (length > 0) {
        memcpy(out->data + out->length, data, length);
        out->length += length;
    }
    return 0;
}

int schema_write(void *bytes, const char *data, size_t length)
{
    return write_bytes(bytes, data, length);
}

/* A packer for one call, so that the compiler sees which function writes, and inlines it. */
#define PACKER(out) (&(msgpack_packer){(out), write_bytes})

static void pack_text(struct bytes *out, const char *text)
{
    const size_t length = text == NULL ? 0 : strlen(text);
    msgpack_pack_str(PACKER(out), length);
    if (length != 0)
        msgpack_pack_str_body(PACKER(out), text, length);
}

static int pair_compare(const void *a, const void *b)
{
    return strcmp(((const struct field_pair *)a)->key, ((const struct field_pair *)b)->key);
}

void schema_sort_pairs(struct field_pair *pairs, size_t count)
{
    if (count > 1)
        qsort(pairs, count, sizeof *pairs, pair_compare);
}

static void pack_map(struct bytes *out, const struct field_pair *pairs, size_t count)
{
    struct field_pair *sorted = count == 0 ? NULL : memory_new(count * sizeof *sorted);
    msgpack_pack_map(PACKER(out), count);
    if (count != 0) {
        memcpy(sorted, pairs, count * sizeof *sorted);
        schema_sort_pairs(sorted, count);
    }
    for (size_t i = 0; i < count; i++) {
        CHECK(i == 0 || strcmp(sorted[i - 1].key, sorted[i].key) != 0, "map key \"%s\" twice", sorted[i].key);
        pack_text(out, sorted[i].key);
        pack_text(out, sorted[i].value);
    }
    free(sorted);
}

static void pack_record(struct packing *self, const struct schema *schema, const void *record);

static void pack_list(struct packing *self, const struct field *field, const void *record)
{
    const uint8_t *elements = FIELD_GET(const uint8_t *, record, field->offset);
    const size_t count = FIELD_GET(size_t, record, field->count_offset);
    self->struct_bytes += count * field->schema->bytes;
    msgpack_pack_array(PACKER(self->out), count);
    for (size_t i = 0; i < count; i++)
        pack_record(self, field->schema, elements + i * field->schema->bytes);
}

static void pack_texts(struct bytes *out, const struct field *field, const void *record)
{
    const char *const *texts = FIELD_GET(const char *const *, record, field->offset);
    const size_t count = FIELD_GET(size_t, record, field->count_offset);
    msgpack_pack_array(PACKER(out), count);
    for (size_t i = 0; i < count; i++)
        pack_text(out, texts[i]);
}

static void pack_optional_text(struct bytes *out, const struct field *field, const char *text)
{
    if (text == NULL || (field->type == FIELD_NAME && text[0] == '\0'))
        msgpack_pack_nil(PACKER(out));
    else
        pack_text(out, text);
}

static void pack_span(struct bytes *out, const struct field *field, struct span span)
{
    if (field->type == FIELD_BLOB) {
        msgpack_pack_bin(PACKER(out), span.bytes);
        if (span.bytes != 0)
            msgpack_pack_bin_body(PACKER(out), span.data, span.bytes);
    } else if (span.bytes == 0) {
        msgpack_pack_nil(PACKER(out));
    } else {
        bytes_append(out, span.data, span.bytes);
    }
}

static void pack_field(struct packing *self, const struct field *field, const void *record)
{
    struct bytes *out = self->out;
    switch (field->type) {
    case FIELD_U64:
    case FIELD_TIME:
        msgpack_pack_uint64(PACKER(out), FIELD_GET(uint64_t, record, field->offset));
        return;
    case FIELD_I64:
        msgpack_pack_int64(PACKER(out), FIELD_GET(int64_t, record, field->offset));
        return;
    case FIELD_BOOL:
        if (FIELD_GET(bool, record, field->offset))
            msgpack_pack_true(PACKER(out));
        else
            msgpack_pack_false(PACKER(out));
        return;
    case FIELD_ENUM:
        msgpack_pack_uint32(PACKER(out), FIELD_GET(uint32_t, record, field->offset));
        return;
    case FIELD_TEXT:
    case FIELD_NAME:
        pack_optional_text(out, field, FIELD_GET(const char *, record, field->offset));
        return;
    case FIELD_BLOB:
    case FIELD_VALUE:
        pack_span(out, field, FIELD_GET(struct span, record, field->offset));
        return;
    case FIELD_STRUCT:
        pack_record(self, field->schema, field_member_const(record, field->offset));
        return;
    case FIELD_LIST:
        pack_list(self, field, record);
        return;
    case FIELD_TEXTS:
        pack_texts(out, field, record);
        return;
    case FIELD_MAP:
        pack_map(out, FIELD_GET(const struct field_pair *, record, field->offset),
                 FIELD_GET(size_t, record, field->count_offset));
        return;
    }
    CHECK(false, "field %s has type %d", field->name, (int)field->type);
}

static __attribute__((flatten)) void pack_record(struct packing *self, const struct schema *schema,
                                                 const void *record)
{
    size_t count = schema->field_count;
    while (count > 0 && schema->fields[count - 1].level != 0 &&
           field_empty(&schema->fields[count - 1], record))
        count--;
    self->fits &= self->depth++ <= SCHEMA_DEPTH_MAX;
    msgpack_pack_array(PACKER(self->out), count);
    for (const struct field *field = schema->fields; field < schema->fields + count; field++) {
        if (field_empty(field, record) && !field->required && field->type != FIELD_BLOB) {
            const char absent = (char)absent_bytes[field->type];
            write_bytes(self->out, &absent, 1);
            continue;
        }
        self->fits = self->fits && field_fits(field, record);
        pack_field(self, field, record);
    }
    self->depth--;
}

void schema_pack(const struct schema *schema, const void *record, struct bytes *out)
{
    pack_record(&(struct packing){.out = out}, schema, record);
}

bool schema_pack_checked(const struct schema *schema, const void *record, size_t memory_max,
                         struct bytes *out)
{
    struct packing self = {.out = out, .fits = true, .struct_bytes = schema->bytes};
    pack_record(&self, schema, record);
    return self.fits && !out->overflow && self.struct_bytes + MEMORY_PER_BYTE * out->length <= memory_max;
}
