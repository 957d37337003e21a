/* Goal: packing refuses exactly the records that unpacking does. One that slipped through would stop every node that read it.
 * Method: random records, with random damage, under random bounds. */
#include "unit/base/schema/schema_support.h"

#include "base/schema/schema_internal.h"
#include "base/schema/schema_pack.h"

static const char *draw_odd_text(struct fixture *self)
{
    static const char *const odd[] = {NULL, "", "\xff", "a\xc3", "a b", "a ", "-a", "a"};
    static const size_t limits[] = {
        2, 20, NAME_BYTES_MAX, SCHEMA_MAP_KEY_MAX, SCHEMA_TEXTS_BYTES_MAX, SCHEMA_MAP_VALUE_MAX};
    if (random_below(self, 2) == 0)
        return odd[random_below(self, sizeof odd / sizeof odd[0])];
    const size_t bytes = limits[random_below(self, sizeof limits / sizeof limits[0])] + random_below(self, 2);
    return memset(arena_new(&self->arena, bytes + 1), 'x', bytes);
}

static void damage_record(struct fixture *self, struct sample *sample)
{
    static const char *const values[] = {"\xc0", "\xc1", "\x01\x01", "\xa1\xff", "\x81\x01\x01"};
    const char *text = draw_odd_text(self);
    const uint64_t part = random_below(self, 16), number = random_number(self, UINT64_MAX);
    sample->plan_id = part == 0 ? text : sample->plan_id;
    sample->reason = part == 1 ? text : sample->reason;
    sample->count = part == 2 ? number : sample->count;
    sample->at = part == 3 ? number : sample->at;
    sample->offset = part == 4 ? (int64_t)~number : sample->offset;
    sample->kind = part == 5 ? (uint32_t)number % 5 : sample->kind;
    sample->gate.seconds = part == 6 ? number : sample->gate.seconds;
    sample->value = part == 7 ? span_text(values[number % 5]) : sample->value;
    if (part == 8 && sample->stage_count > 0)
        sample->stages[0].id = text;
    if (part == 9 && sample->tag_count > 0)
        sample->tags[0] = text;
    if (part == 10 && sample->label_count > 0)
        sample->labels[0].value = text;
    if (part == 11 && sample->label_count == 1 && text != NULL)
        sample->labels[0].key = text;
}

static struct schema draw_schema(struct fixture *self)
{
    struct schema schema = sample_schema;
    const size_t bytes = schema.field_count * sizeof *schema.fields;
    struct field *fields = memcpy(arena_new(&self->arena, bytes), schema.fields, bytes),
                 *field = &fields[random_below(self, schema.field_count)];
    field->required = random_below(self, 2);
    field->min = random_below(self, 3);
    field->max = random_below(self, 5);
    field->level = (uint32_t)random_below(self, 2);
    field->wide_level = (uint32_t)random_below(self, 2);
    schema.fields = fields;
    return schema;
}

static bool can_unpack(struct fixture *self, const struct schema *schema, size_t memory_max)
{
    struct arena arena;
    arena_init(&arena, memory_max);
    const enum error_code code = schema_unpack(schema, bytes_span(&self->packed), &arena,
                                               arena_new(&arena, schema->bytes), &self->error);
    arena_done(&arena);
    return code == ERROR_OK;
}

static void packing_and_unpacking_refuse_the_same_records(void **state)
{
    struct fixture *self = *state;
    unsigned accepted = 0;
    for (unsigned i = 0; i < 40000; i++) {
        arena_clear(&self->arena);
        bytes_clear(&self->packed);
        const struct schema schema = draw_schema(self);
        struct sample sample = random_sample(self);
        damage_record(self, &sample);
        const bool fits = schema_pack_checked(&schema, &sample, ARENA_BYTES, &self->packed);
        if (fits != can_unpack(self, &schema, ARENA_BYTES))
            fail_msg("record %u: %s", i, fits ? self->error.message : "only packing refuses it");
        accepted += fits;
    }
    assert_in_range(accepted, 8000, 32000);
}

/* Empty texts take the most memory for their bytes. */
static void packing_never_underrates_the_memory(void **state)
{
    static const char *tags[500];
    static const struct field fields[] = {
        ROW(sample, tags, FIELD_TEXTS, .count_offset = offsetof(struct sample, tag_count))};
    static const struct schema schema = SCHEMA("tags", struct sample, fields);
    const struct sample sample = {.tags = tags, .tag_count = 500};
    struct fixture *self = *state;
    size_t memory_max = sizeof sample;
    for (; !schema_pack_checked(&schema, &sample, memory_max, &self->packed); memory_max += 64)
        bytes_clear(&self->packed);
    assert_true(can_unpack(self, &schema, memory_max));
    assert_false(can_unpack(self, &schema, memory_max / 2));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(packing_and_unpacking_refuse_the_same_records, set_up, tear_down),
        cmocka_unit_test_setup_teardown(packing_never_underrates_the_memory, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
