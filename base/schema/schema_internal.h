/* What the three files behind base/schema/schema.h share: the msgpack reader, paths for errors, and the bounds of a
 * field.
 *
 * Writing goes through msgpack-c. Reading doesn't: its unpacker allocates 24 bytes for every element that a
 * count claims before it has seen one, so five bytes from a stranger may ask for 96 GiB. The reader below
 * hands out one token at a time, borrows from its input and believes no count that the bytes left can't hold.
 */
#pragma once

#include <endian.h>
#include <string.h>

#include "base/bytes.h"
#include "base/limits.h"
#include "base/schema/schema.h"

#define SCHEMA_DEPTH_MAX       JSON_DEPTH_MAX
#define SCHEMA_MAP_KEY_MAX     256u
#define SCHEMA_MAP_VALUE_MAX   COMMAND_BYTES_MAX
#define SCHEMA_TEXTS_BYTES_MAX 1024u /* one element of FIELD_TEXTS */
#define SCHEMA_ELEMENTS_MAX    1024u /* of a list, texts or map whose field states no max */
#define SCHEMA_INTEGER_MAX     ((1ULL << 53) - 1)
#define SCHEMA_TIME_MAX        253402300799999ULL /* 9999-12-31T23:59:59.999Z */
#define SCHEMA_QUOTE_BYTES     64u

enum {
    PACKED_NO_PAIRS = 0x80,
    PACKED_NO_ITEMS = 0x90,
    PACKED_NO_TEXT = 0xa0,
    PACKED_NIL = 0xc0,
    PACKED_FALSE = 0xc2,
    PACKED_TRUE = 0xc3,
    PACKED_U8 = 0xcc,
    PACKED_U64 = 0xcf
};

/* Most fields of a record are absent, and take this one byte. A blob never does. */
static const uint16_t absent_bytes[] = {
    [FIELD_U64] = 0,
    [FIELD_I64] = 0,
    [FIELD_TIME] = 0,
    [FIELD_ENUM] = 0,
    [FIELD_BOOL] = PACKED_FALSE,
    [FIELD_TEXT] = PACKED_NIL,
    [FIELD_NAME] = PACKED_NIL,
    [FIELD_STRUCT] = PACKED_NIL,
    [FIELD_VALUE] = PACKED_NIL,
    [FIELD_LIST] = PACKED_NO_ITEMS,
    [FIELD_TEXTS] = PACKED_NO_ITEMS,
    [FIELD_MAP] = PACKED_NO_PAIRS,
    [FIELD_BLOB] = UINT16_MAX,
};

enum token_kind {
    TOKEN_NIL,
    TOKEN_BOOL,
    TOKEN_U64,
    TOKEN_NEGATIVE, /* an integer below 0 */
    TOKEN_REAL,
    TOKEN_TEXT,
    TOKEN_BLOB,
    TOKEN_ARRAY,
    TOKEN_MAP
};

struct token {
    enum token_kind kind;
    uint64_t number;     /* U64; BOOL as 0 or 1 */
    int64_t negative;    /* NEGATIVE */
    double real;         /* REAL, always finite */
    struct span payload; /* TEXT, BLOB: borrowed from the input */
    uint32_t count;      /* ARRAY: elements, MAP: pairs; no more than the bytes left can hold */
};

struct reader {
    const uint8_t *at;
    const uint8_t *end;
    bool repeats; /* json_next() met a map that has a key twice */
};

struct reader reader_of(struct span packed);
/** Takes one token (of an array or map its head only). @return false: truncated, an extension type, or not
 * finite */
bool reader_next_any(struct reader *self, struct token *out);

/** The same, with a short cut for what most tokens are: numbers, booleans, and short texts and arrays. */
static inline __attribute__((always_inline)) bool reader_next(struct reader *self, struct token *out)
{
    const size_t left = (size_t)(self->end - self->at);
    const uint8_t head = left > 0 ? *self->at : PACKED_NIL;
    size_t bytes = 0;
    if (head < PACKED_NO_PAIRS) {
        *out = (struct token){.kind = TOKEN_U64, .number = head};
    } else if (head >= PACKED_NO_TEXT && head < PACKED_NIL && left > (size_t)(head - PACKED_NO_TEXT)) {
        bytes = (size_t)(head - PACKED_NO_TEXT);
        *out = (struct token){.kind = TOKEN_TEXT, .payload = span_of(self->at + 1, bytes)};
    } else if (head >= PACKED_U8 && head <= PACKED_U64 && left > sizeof(uint64_t)) {
        uint64_t eight;
        memcpy(&eight, self->at + 1, sizeof eight);
        bytes = (size_t)1 << (head - PACKED_U8);
        *out = (struct token){.kind = TOKEN_U64, .number = be64toh(eight) >> (64 - 8 * bytes)};
    } else if (head == PACKED_FALSE || head == PACKED_TRUE) {
        *out = (struct token){.kind = TOKEN_BOOL, .number = head == PACKED_TRUE};
    } else if (head >= PACKED_NO_ITEMS && head < PACKED_NO_TEXT && left > (size_t)(head - PACKED_NO_ITEMS)) {
        *out = (struct token){.kind = TOKEN_ARRAY, .count = (uint32_t)(head - PACKED_NO_ITEMS)};
    } else {
        return reader_next_any(self, out);
    }
    self->at += 1 + bytes;
    return true;
}

/** Passes one whole value that has a JSON form: text keys, valid UTF-8 without NUL, at most SCHEMA_DEPTH_MAX
 * deep. */
bool reader_skip(struct reader *self, struct span *value);

/** UTF-8 without NUL. Most texts are ASCII: a byte from 1 to 127 has no high bit, and gets none when 1 is subtracted. */
static inline bool text_clean(struct span text)
{
    const uint64_t ones = UINT64_MAX / 0xff;
    const uint8_t *data = text.data;
    uint64_t bits = 0, eight;
    size_t at = 0;
    for (; at + sizeof eight <= text.bytes; at += sizeof eight) {
        memcpy(&eight, data + at, sizeof eight);
        bits |= eight | (eight - ones);
    }
    for (; at < text.bytes; at++)
        bits |= data[at] | (data[at] - 1u);
    return (bits & ones << 7) == 0 || (memchr(data, 0, text.bytes) == NULL && utf8_valid(data, text.bytes));
}

/* Where in a record: "stages[2].gates[0].seconds". Lives on the stack of the conversion. */
struct schema_path {
    const struct schema_path *parent;
    const char *name; /* NULL: an element, by index */
    size_t index;
};

struct schema_faults {
    schema_fault_fn *tell;
    void *context;
    uint32_t count;
};

/* One conversion into a struct. */
struct schema_context {
    const char *root;     /* put before every path; NULL: nothing */
    enum error_code code; /* ERROR_CORRUPT from msgpack, ERROR_INVALID from JSON */
    struct arena *arena;
    struct error *error;
    struct schema_faults *faults; /* from JSON: who hears of each fault; the rest is looked at all the same */
};

/** "stages[2].gates", appended. */
void schema_path_write(const struct schema_path *path, struct bytes *out);
enum error_code schema_fail(const struct schema_context *context, const struct schema_path *path,
                            const char *format, ...) PRINTF(3, 4) __attribute__((cold));
/** From the arena; NULL and an error where its bound would be passed: input never makes an arena abort. */
void *schema_new(const struct schema_context *context, const struct schema_path *path, size_t bytes);
/** A copy with a NUL behind it, or NULL and an error. */
char *schema_text(const struct schema_context *context, const struct schema_path *path, struct span text);
/** Cut to a length that fits an error message, at a character's end. @return `out` */
const char *schema_quote(struct span text, char out[SCHEMA_QUOTE_BYTES + 4]);

enum error_code field_check_u64(const struct schema_context *context, const struct schema_path *path,
                                const struct field *field, uint64_t value) MUST_USE;
enum error_code field_check_i64(const struct schema_context *context, const struct schema_path *path,
                                const struct field *field, int64_t value) MUST_USE;
enum error_code field_check_bytes(const struct schema_context *context, const struct schema_path *path,
                                  const struct field *field, uint64_t bytes) MUST_USE;
enum error_code field_check_count(const struct schema_context *context, const struct schema_path *path,
                                  const struct field *field, uint64_t count) MUST_USE;
/** TEXT and NAME: checks and copies. */
enum error_code field_take_text(const struct schema_context *context, const struct schema_path *path,
                                const struct field *field, struct span text, const char **out) MUST_USE;
/** One text of at most `bytes_max` bytes (an element of TEXTS, a key or a value of MAP): checks and copies.
 */
enum error_code field_take_element(const struct schema_context *context, const struct schema_path *path,
                                   struct span text, size_t bytes_min, size_t bytes_max,
                                   const char **out) MUST_USE;
/* Absent, and not to be told from a zero by its bounds: null says so, and reads back as absent. */
bool field_shows_null(const struct field *field, const void *record);
bool schema_empty(const struct schema *schema, const void *record);

static inline void *field_member(void *record, uint32_t offset)
{
    return (uint8_t *)record + offset;
}

static inline const void *field_member_const(const void *record, uint32_t offset)
{
    return (const uint8_t *)record + offset;
}

/** msgpack-c's write function: appends to a struct bytes. What doesn't fit stands in its `overflow`. */
int schema_write(void *bytes, const char *data, size_t length);
/** Sorts by key. */
void schema_sort_pairs(struct field_pair *pairs, size_t count);
/** Past 2^63 - 1 Jansson has no integer: such a number goes as decimal text. */
struct json_t *json_from_u64(uint64_t value);
struct json_t *json_from_blob(struct span span); /* hex text */

/* Members by type: tables give offsets, these read them. */
#define FIELD_GET(type, record, at) (*(type const *)field_member_const((record), (at)))
#define FIELD_PUT(type, record, at) (*(type *)field_member((record), (at)))

/** Absent: NULL, 0, false, no elements, a struct of empty fields. */
static inline bool field_empty(const struct field *field, const void *record)
{
    switch (field->type) {
    case FIELD_U64:
    case FIELD_TIME:
        return FIELD_GET(uint64_t, record, field->offset) == 0;
    case FIELD_I64:
        return FIELD_GET(int64_t, record, field->offset) == 0;
    case FIELD_BOOL:
        return !FIELD_GET(bool, record, field->offset);
    case FIELD_ENUM:
        return FIELD_GET(uint32_t, record, field->offset) == 0;
    case FIELD_TEXT:
    case FIELD_NAME:
        return FIELD_GET(const char *, record, field->offset) == NULL;
    case FIELD_BLOB:
    case FIELD_VALUE:
        return FIELD_GET(struct span, record, field->offset).bytes == 0;
    case FIELD_STRUCT:
        return schema_empty(field->schema, field_member_const(record, field->offset));
    case FIELD_LIST:
    case FIELD_TEXTS:
    case FIELD_MAP:
        return FIELD_GET(size_t, record, field->count_offset) == 0;
    }
    return true;
}
