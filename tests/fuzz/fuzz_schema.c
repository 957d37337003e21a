/* Whatever comes as a stored record is refused, or is within its bounds: it packs, shows and reads back as
 * one. */
#include <jansson.h>
#include <string.h>

#include "base/schema/repeat.h"
#include "base/schema/schema_map.h"
#include "fuzz/fuzz.h"
#include "support/sample_schema.h"

static void check_again(const struct sample *sample, const struct bytes *packed, struct arena *arena)
{
    struct sample back;
    struct error error = {0};
    struct bytes again;
    bytes_init(&again, 0);
    CHECK(schema_unpack(&sample_schema, bytes_span(packed), arena, &back, &error) == ERROR_OK, "%s",
          error.message);
    schema_pack(&sample_schema, &back, &again);
    CHECK(span_equal(bytes_span(packed), bytes_span(&again)), "a record has two encodings");

    struct sample shown = *sample;
    shown.secret = 0;
    json_t *json = schema_to_json(&sample_schema, &shown);
    const enum error_code code = schema_from_json(&sample_schema, json, arena, &back, &error);
    CHECK(code == ERROR_OK, "%s", error.message);
    json_decref(json);
    bytes_done(&again);
}

/* The same bytes as a free value, and as a result's body. */
static void check_value(struct span packed, struct arena *arena)
{
    json_t *json = NULL;
    struct error error = {0};
    const char *text;
    uint64_t number;
    struct bytes again;
    bytes_init(&again, 0);
    const enum error_code code = value_to_json(packed, &json, &error);
    if (code != ERROR_OK) {
        check_error(&error, code);
    } else {
        CHECK(value_from_json(json, &again, &error) == ERROR_OK, "%s", error.message);
        json_decref(json);
    }
    (void)value_get_text(packed, "a", arena, &text);
    (void)value_get_u64(packed, "a", &number);
    (void)schema_peek_u64(packed, 3, &number);
    bytes_done(&again);
}

struct flat {
    const char *a;
    uint64_t b;
    bool c;
};
static const struct field flat_fields[] = {ROW(flat, a, FIELD_TEXT, .max = 8),
                                           ROW(flat, b, FIELD_U64, .max = 1000), ROW(flat, c, FIELD_BOOL)};
static const struct schema flat_schema = SCHEMA("flat", struct flat, flat_fields);

struct counted {
    struct span value;
};
static const struct field counted_fields[] = {ROW(counted, value, FIELD_VALUE)};
static const struct schema counted_schema = SCHEMA("counted", struct counted, counted_fields);

/* The same bytes as a host's sample, and as the counts for one. */
static void check_sample(struct span input, struct arena *arena)
{
    static const uint8_t two_numbers[] = {0x92, 1, 100};
    const struct span before = span_of(two_numbers, sizeof two_numbers);
    struct flat flat = {0};
    struct counted counted = {before};
    struct bytes counts;
    bytes_init(&counts, 0);
    if (schema_from_map(&flat_schema, input, arena, &flat))
        CHECK(flat.b <= 1000 && (flat.a == NULL || strlen(flat.a) <= 8), "a bound was ignored");
    if (input.bytes > 0 &&
        repeat_add_counts(&counted_schema, &counted, arena_text(arena, input.data, input.bytes), arena))
        CHECK(repeat_list_counts(before, counted.value, &counts), "counts have changed more than numbers");
    (void)repeat_add_counts(&counted_schema, &(struct counted){input}, "7,-1", arena);
    bytes_done(&counts);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t length)
{
    struct arena arena;
    struct error error = {0};
    struct sample sample;
    struct bytes packed;
    if (length > 65536)
        return 0;
    arena_init(&arena, 1024u * 1024u);
    bytes_init(&packed, 0);
    const enum error_code code =
        schema_unpack(&sample_schema, span_of(data, length), &arena, &sample, &error);
    if (code != ERROR_OK) {
        check_error(&error, code);
    } else {
        schema_pack(&sample_schema, &sample, &packed);
        check_again(&sample, &packed, &arena);
    }
    check_value(span_of(data, length), &arena);
    check_sample(span_of(data, length), &arena);
    bytes_done(&packed);
    arena_done(&arena);
    return 0;
}
