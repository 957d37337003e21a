/* Whatever fits the bounds of a command, what it leaves in the store fits the bounds of who reads it: a record that
 * can't be read ends every node, again after each start. */
#include "support/fsm_random.h"

#include "fsm/flags/flag.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/rollout/rollback/rollback.h"

#define SEEDS      16u
#define ENTRIES    200u
#define NAMES      3u /* few, so that commands meet each other's effects */
#define ROOM_BYTES 60000u

struct filler {
    struct fsm_random random;
    struct arena *arena;
    size_t room; /* packed bytes that are left; then every field gets as little as it may */
    uint32_t level;
};

static void fill(struct filler *self, const struct schema *schema, void *record);

/* As much as there is room for, or the least. */
static uint64_t amount(struct filler *self, uint64_t least, uint64_t most, uint64_t each)
{
    const uint64_t room = self->room / each < most ? self->room / each : most;
    const uint64_t chosen = room < least || random_below(&self->random, 3) == 0 ? least : room;
    self->room -= chosen < self->room ? chosen : self->room;
    return chosen;
}

/* Characters of three bytes, and what is left over. */
static const char *text_of(struct filler *self, uint64_t least, uint64_t most)
{
    const uint64_t bytes = amount(self, least, most, 1);
    char *text = arena_new(self->arena, bytes + 1);
    for (uint64_t i = 0; i < bytes; i++)
        text[i] = (char)(i < bytes / 3 * 3 ? "\xe2\x82\xac"[i % 3] : 'x');
    return text;
}

static const char *name_of(struct filler *self, uint64_t most)
{
    char *name = arena_new(self->arena, NAME_BYTES_MAX + 1);
    const uint64_t bytes = most < NAME_BYTES_MAX ? most : NAME_BYTES_MAX;
    memset(name, 'n', bytes);
    name[0] = (char)('0' + random_below(&self->random, NAMES));
    self->room -= bytes < self->room ? bytes : self->room;
    return name;
}

static struct span value_of(struct filler *self, uint64_t most, bool text)
{
    struct bytes packed;
    struct error error = {0};
    bytes_init(&packed, 0);
    json_t *json =
        text || random_below(&self->random, 2) ? json_string(text_of(self, 0, most - 5)) : json_object();
    assert_int_equal(value_from_json(json, &packed, &error), ERROR_OK);
    const struct span value =
        span_of(arena_text(self->arena, (const char *)packed.data, packed.length), packed.length);
    bytes_done(&packed);
    json_decref(json);
    return value;
}

static void *member_at(void *record, uint32_t offset)
{
    return (uint8_t *)record + offset;
}

static void fill_elements(struct filler *self, const struct field *field, void *record)
{
    const size_t count = amount(self, field->min, field_max(field), field->type == FIELD_LIST ? 40 : 4);
    void *elements = NULL;
    if (field->type == FIELD_LIST) {
        elements = arena_new(self->arena, count * field->schema->bytes);
        for (size_t i = 0; i < count; i++)
            fill(self, field->schema, (uint8_t *)elements + i * field->schema->bytes);
    } else if (field->type == FIELD_TEXTS) {
        const char **texts = elements = arena_new(self->arena, count * sizeof *texts);
        for (size_t i = 0; i < count; i++)
            texts[i] =
                random_below(&self->random, 2) ? name_of(self, NAME_BYTES_MAX) : text_of(self, 0, 1024);
    } else {
        struct field_pair *pairs = elements = arena_new(self->arena, count * sizeof *pairs);
        for (size_t i = 0; i < count; i++)
            pairs[i] = (struct field_pair){arena_printf(self->arena, "%04zu%s", i, text_of(self, 0, 252)),
                                           text_of(self, 0, 4000)};
    }
    *(void **)member_at(record, field->offset) = elements;
    *(size_t *)member_at(record, field->count_offset) = count;
}

static uint64_t number_of(struct filler *self, const struct field *field)
{
    if (strcmp(field->name, "level") == 0)
        return self->level;
    const uint64_t numbers[] = {field->min, field_max(field), random_below(&self->random, 2000)};
    const uint64_t number = numbers[random_below(&self->random, 3)];
    return number < field->min || number > field_max(field) ? field->min : number;
}

static void fill_field(struct filler *self, const struct field *field, void *record)
{
    void *member = member_at(record, field->offset);
    switch (field->type) {
    case FIELD_U64:
    case FIELD_TIME:
        *(uint64_t *)member = number_of(self, field);
        return;
    case FIELD_I64:
        *(int64_t *)member = random_below(&self->random, 2) ? field_i64_max(field) : field_i64_min(field);
        return;
    case FIELD_BOOL:
        *(bool *)member = random_below(&self->random, 2);
        return;
    case FIELD_ENUM:
        *(uint32_t *)member = random_below(&self->random, field->names_count);
        return;
    case FIELD_NAME:
        *(const char **)member = name_of(self, field_max(field));
        return;
    case FIELD_TEXT:
        *(const char **)member = random_below(&self->random, 3) == 0 && field_max(field) >= NAME_BYTES_MAX
                                     ? name_of(self, NAME_BYTES_MAX)
                                     : text_of(self, field_min(field), field_max(field));
        return;
    case FIELD_BLOB:
        *(struct span *)member = span_of(text_of(self, field->min, field_max(field)), field->min);
        return;
    case FIELD_VALUE:
        *(struct span *)member = value_of(self, field_max(field), false);
        return;
    case FIELD_STRUCT:
        fill(self, field->schema, member);
        return;
    default:
        fill_elements(self, field, record);
    }
}

static void fill(struct filler *self, const struct schema *schema, void *record)
{
    for (size_t i = 0; i < schema->field_count; i++) {
        const struct field *field = &schema->fields[i];
        if (field->level <= self->level && (field->required || random_below(&self->random, 4) > 0))
            fill_field(self, field, record);
    }
}

/* Commands of users, and those of hosts; the others' numbers come from the cluster itself. */
static const struct command_type *type_of(struct filler *self)
{
    static const char *const often[] = {"rollout.create", "rollout.node", "host.report", "flag.define"};
    if (random_below(&self->random, 3) == 0)
        return command_by_name(often[random_below(&self->random, 4)]);
    for (;;) {
        const struct command_type *type = command_at(random_below(&self->random, 120));
        if (type != NULL && type->level <= self->level && strcmp(type->permission, PERMISSION_SYSTEM) != 0 &&
            strcmp(type->name, "level.raise") != 0)
            return type;
    }
}

/* What a plan's table can't say: else no plan would ever be made. */
static void mend_plan(struct filler *self, struct plan_create *plan)
{
    plan->monitor = (struct span){0};
    for (size_t i = 0; i < plan->stage_count; i++) {
        struct plan_stage_spec *stage = &plan->stages[i];
        struct plan_target *target = &stage->target;
        stage->stage_id = arena_printf(self->arena, "%0*zu", (int)NAME_BYTES_MAX, i);
        stage->gate_count = stage->gate_count > 0;
        if (stage->gate_count > 0)
            stage->gates[0] = (struct plan_gate){.kind = i % 2 ? GATE_MANUAL : GATE_HEALTH};
        if (stage->deadline_seconds == 0)
            stage->on_deadline = DEADLINE_WAITS;
        const bool listed = i % 3 == 0 && target->node_count > 0;
        *target = listed ? (struct plan_target){.nodes = target->nodes, .node_count = target->node_count}
                         : (struct plan_target){.labels = target->labels, .label_count = target->label_count};
        for (size_t j = 0; j < target->node_count; j++)
            if (!name_valid(target->nodes[j]))
                target->nodes[j] = arena_printf(self->arena, "%0*zu", (int)NAME_BYTES_MAX, j);
    }
}

/* The same for others: one of several members, forms that only code knows. */
static void mend(struct filler *self, const char *command, void *body)
{
    if (strcmp(command, "rollout.create") == 0) {
        mend_plan(self, body);
    } else if (strcmp(command, "switch.define") == 0) {
        struct switch_define *define = body;
        define->flag_count = 0;
        define->all = define->prefix == NULL || !name_valid(define->prefix);
        define->prefix = define->all ? NULL : define->prefix;
    } else if (strcmp(command, "flag.define") == 0) {
        struct flag_define *define = body;
        define->type = FLAG_STRING;
        define->fallback = define->safe = value_of(self, 2000, true);
    } else if (strcmp(command, "rollback.execute") == 0 && random_below(&self->random, 2)) {
        struct rollback_execute *execute = body;
        execute->target = "relay_deadletter";
        execute->strategy = "retry";
        execute->resource =
            arena_printf(self->arena, "%s/%064x/%s", name_of(self, NAME_BYTES_MAX), 1, name_of(self, 62));
    }
}

/* An admin whose name is as long as a name may be. */
static const char *principal_of(struct filler *self)
{
    return arena_printf(self->arena, PRINCIPAL_ROOT "%s",
                        text_of(self, 1, PRINCIPAL_BYTES_MAX - strlen(PRINCIPAL_ROOT)));
}

static bool append(struct filler *self, struct fixture_log *log)
{
    struct bytes command;
    struct error error = {0};
    const struct command_type *type = type_of(self);
    void *body = arena_new(self->arena, type->schema->bytes);
    bytes_init(&command, 0);
    self->room = random_below(&self->random, ROOM_BYTES);
    fill(self, type->schema, body);
    mend(self, type->name, body);
    const char *request_id = arena_printf(self->arena, "%0*u", (int)REQUEST_ID_BYTES_MAX, log->count);
    const bool fits = command_encode(type, request_id, principal_of(self), log->wall_ms, body, &command,
                                     &error) == ERROR_OK;
    if (fits)
        fixture_append(log, ENTRY_COMMAND, command.data, command.length);
    self->random.made[type->number] += fits;
    bytes_done(&command);
    return fits;
}

static uint32_t run_seed(uint64_t seed)
{
    struct fixture *fixture = fixture_new();
    struct filler self = {.arena = &fixture->arena, .level = FSM_LEVEL, .random.state = seed};
    uint32_t accepted = 0;
    fixture_found(fixture, self.level);
    for (uint32_t i = 0; i < ENTRIES; i++) {
        arena_clear(&fixture->arena);
        fixture->log->wall_ms += random_below(&self.random, 100000);
        if (!append(&self, fixture->log))
            continue;
        fixture_apply(fixture, 1);
        const char *text = fixture_json_text(fixture->results[0].body);
        if (strstr(text, "nothing was changed") != NULL)
            fail_msg("seed %llu, entry %u: %s", (unsigned long long)seed, fixture->log->count, text);
        accepted += result_succeeded(fixture->results[0].code) ? 1 : 0;
        (void)fixture_run_as(fixture, "tick", "system", "", "{\"stuck_after_ms\": 3600000}");
    }
    fixture_free(fixture);
    return accepted;
}

/* Goal: no command ends a node, and none is refused because its record couldn't be read: the bounds of commands and
 * records agree.
 * Method: commands of every type, filled as far as their tables allow, and ticks that act on them. */
static void all_bounds_at_once(void **state)
{
    uint32_t accepted = 0;
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        accepted += run_seed(seed);
    print_message("%u of %u were accepted\n", accepted, SEEDS * ENTRIES);
    assert_true(accepted > SEEDS * ENTRIES / 5); /* a quarter are, on average */
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(all_bounds_at_once)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
