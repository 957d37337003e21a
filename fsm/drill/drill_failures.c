/* Finds the newest failed drill that later drills haven't disproved. */
#include "fsm/drill/drill.h"
#include "fsm/fleet/host.h"

/** What a passed round has shown. */
struct pass {
    struct pass *next;
    uint64_t fault, targets, configuration_index;
    bool has_hosts;
};

static struct pass describe_round(struct reader reader, const struct drill *drill, uint64_t number)
{
    const struct drill_round *round = &drill->rounds[number];
    const struct store_key key = drill_measured_key(drill->id, number);
    struct pass out = {.fault = round->fault, .configuration_index = drill->configuration_index};
    struct measurement measured;
    for (size_t i = 0; i < round->target_count && round->fault != DRILL_HANDOVER; i++)
        out.targets += round->targets[i].name != NULL ? span_hash(span_text(round->targets[i].name)) : 0;
    SCOPED_ARENA(one, DRILL_ARENA_BYTES);
    out.has_hosts =
        reader_get_record(reader, &key, &measurement_schema, &one, &measured) && measured.hosts > 0;
    return out;
}

/* After a change of the members, the same targets may no longer exist. */
static bool is_disproved(struct reader reader, const struct drill *failed, const struct pass *passes)
{
    const struct pass needed = describe_round(reader, failed, failed->round);
    for (const struct pass *pass = passes; pass != NULL; pass = pass->next)
        if (pass->fault == needed.fault &&
            (pass->targets == needed.targets || pass->configuration_index != needed.configuration_index) &&
            (pass->has_hosts || !needed.has_hosts || !host_any(reader)))
            return true;
    return false;
}

/** @return 0: none that is kept has failed */
static uint64_t find_oldest_failure(struct reader reader, uint64_t id, struct arena *scratch)
{
    uint64_t oldest = 0;
    for (struct drill drill; drill_read(reader, id, scratch, &drill); id--, arena_clear(scratch))
        oldest = drill.state == DRILL_FAILED ? id : oldest;
    return oldest;
}

bool drill_read_open_failure(struct reader reader, struct arena *arena, struct drill *out)
{
    uint64_t id = drill_summary_read(reader).newest_id, found = 0;
    struct pass *passes = NULL;
    SCOPED_ARENA(one, DRILL_ARENA_BYTES);
    const uint64_t oldest = find_oldest_failure(reader, id, &one);
    for (struct drill drill;
         found == 0 && oldest != 0 && id >= oldest && drill_read(reader, id, &one, &drill);
         id--, arena_clear(&one)) {
        if (drill.state == DRILL_FAILED && !is_disproved(reader, &drill, passes))
            found = id;
        for (uint64_t i = 0; i <= drill.round && drill.rounds[i].state == DRILL_PASSED; i++) {
            struct pass *pass = arena_new(arena, sizeof *pass);
            *pass = describe_round(reader, &drill, i);
            pass->next = passes;
            passes = pass;
        }
    }
    return found != 0 && drill_read(reader, found, arena, out);
}
