#include "fsm/rollout/wanted/pruned.h"

#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/storage/storage.h"

struct pruned {
    uint64_t wall_ms;
    struct destinations where; /* its moves are an array here */
    size_t move_count;
};

static const struct field move_fields[] = {
    ROW(undo_move, to, FIELD_TEXT),
    ROW(undo_move, hosts, FIELD_U64),
};
/* Not fuzzed as "past destination": what the state machine keeps for itself; test_retention.c reads it */
static const struct schema move_schema = SCHEMA("past destination", struct undo_move, move_fields);

static const struct field pruned_fields[] = {
    ROW(pruned, wall_ms, FIELD_TIME, .required = true),
    ROW_AS(pruned, where.moves, "moves", FIELD_LIST, .schema = &move_schema,
           .count_offset = offsetof(struct pruned, move_count), .max = DESTINATIONS_UNITS),
    ROW_AS(pruned, where.version, "version", FIELD_TEXT),
    ROW_AS(pruned, where.checked, "checked", FIELD_U64),
    ROW_AS(pruned, where.unchecked, "unchecked", FIELD_U64),
    ROW_AS(pruned, where.has_agents, "has_agents", FIELD_BOOL),
    ROW_AS(pruned, where.goes_forward, "goes_forward", FIELD_BOOL),
};
/* Not fuzzed as "pruned plan": likewise */
static const struct schema pruned_schema = SCHEMA("pruned plan", struct pruned, pruned_fields);

static struct store_key pruned_key(const struct plan *plan)
{
    struct store_key key = store_key1('m', span_text("pruned/"));
    store_key_append(&key, span_text(plan->plan_id));
    return key;
}

static bool pruned_read(struct reader reader, const struct plan *plan, struct arena *arena,
                        struct pruned *out)
{
    if (!plan_phase_terminal(plan->phase))
        return false;
    const struct store_key key = pruned_key(plan);
    return reader_get_record(reader, &key, &pruned_schema, arena, out);
}

void pruned_write(struct apply *apply, const struct plan *plan, const struct destinations *where)
{
    const struct store_key key = pruned_key(plan);
    struct pruned self = {.wall_ms = apply_wall_ms(apply), .where = *where};
    self.where.moves =
        arena_new(apply->arena, DESTINATIONS_UNITS * sizeof *where->moves); /* each cost a unit */
    for (const struct undo_move *move = where->moves; move != NULL; move = move->next)
        self.where.moves[self.move_count++] = *move;
    store_put_record(apply->store, &key, &pruned_schema, &self);
}

uint64_t pruned_at_ms(struct reader reader, const struct plan *plan)
{
    struct pruned self;
    SCOPED_ARENA(arena, PLAN_ARENA_BYTES);
    const uint64_t wall_ms = pruned_read(reader, plan, &arena, &self) ? self.wall_ms : 0;
    return wall_ms;
}

bool pruned_read_destinations(struct reader reader, const struct plan *plan, struct arena *arena,
                              struct destinations *out)
{
    struct pruned self;
    if (!pruned_read(reader, plan, arena, &self))
        return false;
    *out = self.where;
    out->moves = NULL;
    for (size_t i = self.move_count; i > 0; i--) {
        struct undo_move *move = &self.where.moves[i - 1];
        move->from = plan->artifact.version;
        move->next = out->moves;
        out->moves = move;
    }
    return true;
}
