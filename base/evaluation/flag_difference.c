#include "base/evaluation/flag_difference.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/evaluation/flag_file.h"
#include "base/hash.h"

/* Fuzzed by: edge */

#define FLAG_DEPTH      2    /* objects around a flag or a shared rule, in the file */
#define PIECE_BYTES_MIN 128u /* before a cut inside a flag */
#define CUT_ONE_IN      13u  /* of the commas after that */

struct piece {
    uint64_t hash;
    uint32_t offset, bytes;
};

/* --- outlines --- */

/* Inside a flag, the element before a comma decides. So after an insertion into a long list, the cuts return to the same places. */
static bool is_cut(int depth, size_t piece_bytes, struct span element)
{
    return depth <= FLAG_DEPTH || (piece_bytes >= PIECE_BYTES_MIN && span_hash(element) % CUT_ONE_IN == 0);
}

static void add_piece(const char *text, size_t start, size_t end, struct bytes *outline)
{
    uint8_t digest[DIGEST_BYTES];
    hash_once(text + start, end - start, digest);
    const struct piece piece = {get_u64(digest), (uint32_t)start, (uint32_t)(end - start)};
    bytes_append(outline, &piece, sizeof piece);
}

void flag_outline_make(struct span text, struct bytes *out)
{
    const char *all = text.data;
    size_t start = 0, comma = 0;
    int depth = 0;
    bool is_quoted = false;
    bytes_init(out, 0);
    for (size_t i = 0; i < text.bytes; i++) {
        if (all[i] == '"') {
            is_quoted = !is_quoted;
        } else if (is_quoted) {
            i += all[i] == '\\';
        } else if (all[i] != ',') {
            depth += (all[i] == '{' || all[i] == '[') - (all[i] == '}' || all[i] == ']');
        } else {
            if (is_cut(depth, i - start, span_of(all + comma, i - comma))) {
                add_piece(all, start, i + 1, out);
                start = i + 1;
            }
            comma = i;
        }
    }
    if (start < text.bytes)
        add_piece(all, start, text.bytes, out);
}

/* --- making a difference --- */

struct piece_table {
    const struct piece **slots; /* more than half stay NULL */
    size_t slot_count;
};

static const struct piece **find_slot(const struct piece_table *table, uint64_t hash)
{
    size_t place = hash % table->slot_count;
    while (table->slots[place] != NULL && table->slots[place]->hash != hash)
        place = (place + 1) % table->slot_count;
    return &table->slots[place];
}

json_t *flag_difference_make(struct span base_outline, struct span outline, struct span text)
{
    const struct piece *base = base_outline.data, *pieces = outline.data;
    const size_t base_count = base_outline.bytes / sizeof *base, count = outline.bytes / sizeof *pieces;
    struct piece_table table = {.slot_count = 2 * base_count + 1};
    json_t *parts = json_array();
    table.slots = memory_zero(table.slot_count, sizeof(const struct piece *));
    for (size_t i = 0; i < base_count; i++)
        *find_slot(&table, base[i].hash) = &base[i];
    for (size_t i = 0; i < count;) {
        const struct piece *first = &pieces[i], *known = *find_slot(&table, first->hash);
        size_t bytes = 0;
        if (known != NULL) {
            for (const struct piece *old = known;
                 i < count && old < base + base_count && old->hash == pieces[i].hash; old++)
                bytes += pieces[i++].bytes;
            json_array_append_new(parts, json_pack("[I, I]", (json_int_t)known->offset, (json_int_t)bytes));
        } else {
            while (i < count && *find_slot(&table, pieces[i].hash) == NULL)
                bytes += pieces[i++].bytes;
            json_array_append_new(parts, json_stringn((const char *)text.data + first->offset, bytes));
        }
    }
    free(table.slots);
    return parts;
}

/* --- applying it --- */

/* @return no bytes: the part is malformed */
static struct span read_part(struct span base, const json_t *part)
{
    if (json_is_string(part))
        return span_of(json_string_value(part), json_string_length(part));
    const uint64_t offset = (uint64_t)json_integer_value(json_array_get(part, 0)),
                   bytes = (uint64_t)json_integer_value(json_array_get(part, 1));
    if (json_array_size(part) != 2 || !json_is_integer(json_array_get(part, 0)) || offset >= base.bytes ||
        bytes > base.bytes - offset)
        return (struct span){0};
    return span_of((const char *)base.data + offset, bytes);
}

bool flag_difference_apply(struct span base, const json_t *parts, const char *tag, struct bytes *out)
{
    uint8_t expected[DIGEST_BYTES], digest[DIGEST_BYTES];
    bytes_init(out, FLAG_FILE_BYTES_MAX);
    if (json_array_size(parts) == 0 || tag == NULL || !hex_decode(tag, expected, sizeof expected))
        return false;
    for (size_t i = 0; i < json_array_size(parts); i++) {
        const struct span part = read_part(base, json_array_get(parts, i));
        if (part.bytes == 0 || part.bytes > FLAG_FILE_BYTES_MAX - out->length)
            return false;
        bytes_append(out, part.data, part.bytes);
    }
    hash_once(out->data, out->length, digest);
    return memcmp(digest, expected, sizeof digest) == 0;
}
