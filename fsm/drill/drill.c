#include "fsm/drill/drill.h"

#include <inttypes.h>
#include <string.h>

#include "fsm/flags/flag.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/incident/incident.h"
#include "fsm/rollout/record/plan.h"

const char *const drill_fault_names[DRILL_FAULT_COUNT] = {"handover", "slow-disk", "isolate",  "freeze",
                                                          "crash",    "unplug",    "block-api"};
const char *const drill_state_names[DRILL_STATE_COUNT] = {"planned", "running", "passed", "failed",
                                                          "stopped"};

static const struct field node_fields[] = {
    ROW(drill_node, name, FIELD_NAME),
    ROW(drill_node, process, FIELD_NAME, .omit_empty = true,
        .help = "a random id, new at each start of the node"),
};
const struct schema drill_node_schema = SCHEMA("drill node", struct drill_node, node_fields);

static const struct field round_fields[] = {
    ROW(drill_round, fault, FIELD_ENUM, .names = drill_fault_names, .names_count = DRILL_FAULT_COUNT),
    ROW(drill_round, state, FIELD_ENUM, .names = drill_state_names, .names_count = DRILL_STATE_COUNT),
    ROW(drill_round, zone, FIELD_NAME, .omit_empty = true),
    ROW(drill_round, targets, FIELD_LIST, .count_offset = offsetof(struct drill_round, target_count),
        .schema = &drill_node_schema, .max = NODES_MAX,
        .help = "none: the node that leads when the round begins"),
    ROW(drill_round, witness, FIELD_STRUCT, .schema = &drill_node_schema, .help = "the node that measures"),
    ROW(drill_round, leader, FIELD_NAME, .help = "when the round began"),
    ROW(drill_round, bounds, FIELD_STRUCT, .schema = &drill_bounds_schema),
    ROW(drill_round, for_ms, FIELD_U64, .max = DRILL_FAULT_MAX_MS, .omit_empty = true),
    ROW(drill_round, began_seq, FIELD_U64, .omit_empty = true, .help = "of its audit record"),
    ROW(drill_round, ended_seq, FIELD_U64, .omit_empty = true),
};
static const struct schema round_schema = SCHEMA("drill round", struct drill_round, round_fields);

static const struct field drill_fields[] = {
    ROW(drill, id, FIELD_U64, .omit_empty = true),
    ROW(drill, state, FIELD_ENUM, .names = drill_state_names, .names_count = DRILL_STATE_COUNT),
    ROW(drill, reason, FIELD_TEXT, .max = REASON_BYTES_MAX),
    ROW(drill, started_by, FIELD_TEXT),
    ROW(drill, left_out, FIELD_TEXT, .help = "what a full drill can't do in this cluster"),
    ROW(drill, detail, FIELD_TEXT, .help = "why it failed or stopped"),
    ROW_AS(drill, started_ms, "started_at", FIELD_TIME),
    ROW_AS(drill, ended_ms, "ended_at", FIELD_TIME),
    ROW(drill, started_seq, FIELD_U64, .omit_empty = true, .help = "of its audit record"),
    ROW(drill, ended_seq, FIELD_U64, .omit_empty = true),
    ROW(drill, rounds, FIELD_LIST, .count_offset = offsetof(struct drill, round_count),
        .schema = &round_schema, .required = true, .min = 1, .max = DRILL_ROUNDS_MAX),
    ROW(drill, round, FIELD_U64, .hidden = true),
    ROW(drill, step, FIELD_U64, .hidden = true),
    ROW(drill, cluster_id, FIELD_TEXT, .max = CLUSTER_ID_BYTES - 1),
    ROW(drill, configuration_index, FIELD_U64, .hidden = true),
    ROW(drill, version, FIELD_TEXT, .help = "of the node that planned it"),
};
const struct schema drill_schema = SCHEMA("drill", struct drill, drill_fields);

static const struct field summary_fields[] = {
    ROW(drill_summary, newest_id, FIELD_U64),
    ROW(drill_summary, is_running, FIELD_BOOL),
    ROW(drill_summary, passed_ms, FIELD_TIME),
};
static const struct schema summary_schema = SCHEMA("drill summary", struct drill_summary, summary_fields);

/* --- records --- */

static struct store_key summary_key(void)
{
    return store_key1('m', span_text("drills"));
}

struct store_key drill_key(uint64_t id)
{
    struct store_key key = store_key1('m', span_text("drill/"));
    store_key_append_u64(&key, id);
    return key;
}

struct store_key drill_measured_key(uint64_t id, uint64_t round)
{
    struct store_key key = store_key1('m', span_text("measured/"));
    store_key_append_u64(&key, id);
    store_key_append_u8(&key, (uint8_t)round);
    return key;
}

struct drill_summary drill_summary_read(struct reader reader)
{
    const struct store_key key = summary_key();
    struct drill_summary summary;
    SCOPED_ARENA(arena, DRILL_ARENA_BYTES);
    const bool found = reader_get_record(reader, &key, &summary_schema, &arena, &summary);
    return found ? summary : (struct drill_summary){0};
}

bool drill_read(struct reader reader, uint64_t id, struct arena *arena, struct drill *out)
{
    const struct store_key key = drill_key(id);
    if (!reader_get_record(reader, &key, &drill_schema, arena, out))
        return false;
    if (out->round >= out->round_count)
        reader_damaged(reader, "a drill is past its last round");
    return out->round < out->round_count;
}

bool drill_read_running(struct reader reader, struct arena *arena, struct drill *out)
{
    const struct drill_summary summary = drill_summary_read(reader);
    return summary.is_running && drill_read(reader, summary.newest_id, arena, out);
}

/* A handover needs no election, so it isn't enough for drills.every. Handovers come first in a drill. */
static bool is_proof(const struct drill *self)
{
    return self->state == DRILL_PASSED && self->rounds[self->round].fault != DRILL_HANDOVER;
}

void drill_save(struct apply *apply, const struct drill *self)
{
    const struct store_key key = drill_key(self->id), all = summary_key();
    const struct drill_summary summary = {
        .newest_id = self->id,
        .is_running = self->state == DRILL_RUNNING,
        .passed_ms = is_proof(self) ? self->ended_ms : drill_summary_read(apply_reader(apply)).passed_ms};
    store_put_record(apply->store, &key, &drill_schema, self);
    store_put_changed(apply->store, &all, &summary_schema, &summary);
}

/* --- rounds --- */

struct drill_node *drill_find_target(const struct drill_round *round, const char *name)
{
    for (size_t i = 0; i < round->target_count; i++)
        if (text_same(round->targets[i].name, name))
            return &round->targets[i];
    return NULL;
}

bool drill_round_mutes(const struct drill_round *round)
{
    return round->fault == DRILL_FREEZE || round->fault == DRILL_UNPLUG || round->fault == DRILL_CRASH ||
           round->fault == DRILL_BLOCK_API;
}

bool drill_round_is_claimed(const struct drill_round *round)
{
    for (size_t i = 0; i < round->target_count; i++)
        if (round->targets[i].process == NULL)
            return false;
    return round->state == DRILL_RUNNING;
}

const char *drill_round_text(const struct drill_round *round, struct arena *arena)
{
    const char *text = drill_fault_names[round->fault];
    for (size_t i = 0; i < round->target_count && round->targets[i].name != NULL; i++)
        text = arena_printf(arena, "%s%s %s%s", text, i > 0 ? "," : "", round->targets[i].name,
                            text_same(round->targets[i].name, round->leader) ? " (leader)" : "");
    if (round->zone != NULL)
        return arena_printf(arena, "%s in zone %s", text, round->zone);
    return round->target_count > 0 ? text : arena_printf(arena, "%s (leader)", text);
}

/* --- what else happens in the cluster --- */

struct switch_search {
    struct reader reader;
    uint64_t since_ms;
    struct arena *arena;
    const char *found;
};

static bool visit_active_switch(void *context, struct span key, struct span value)
{
    struct switch_search *search = context;
    struct kill_switch active;
    (void)value;
    SCOPED_ARENA(one, DRILL_ARENA_BYTES);
    const char *name = arena_text(&one, (const char *)key.data + 1, key.bytes - 1);
    if (kill_switch_read(search->reader, name, &one, &active) && active.activated_ms >= search->since_ms)
        search->found = arena_printf(search->arena, "kill switch %s was activated", name);
    return search->found == NULL;
}

const char *drill_find_obstacle(struct reader reader, const struct drill *running, struct arena *arena)
{
    const struct store_meta *meta = reader_meta(reader);
    uint64_t incidents[INCIDENTS_OPEN_MAX];
    if (meta->tally[TALLY_ROLLBACKS + REVERT_RUNNING] > 0)
        return "a rollback is under way";
    if (incident_open_ids(reader, incidents) > 0)
        return arena_printf(arena, "incident %" PRIu64 " is open", incidents[0]);
    const struct store_key emergency = store_key1('K', span_text(FLAG_DISABLE_NEW));
    if (reader_has(reader, &emergency))
        return "kill switch " FLAG_DISABLE_NEW " is on";
    if (running == NULL) {
        const struct drill_summary summary = drill_summary_read(reader);
        return summary.is_running ? arena_printf(arena, "drill %" PRIu64 " is running", summary.newest_id)
                                  : NULL;
    }
    if (!text_same(running->cluster_id, meta->cluster_id))
        return "the cluster was restored from a backup";
    if (running->configuration_index != meta->configuration_index)
        return "the cluster's members changed";
    const struct store_key active = store_key1('K', span_of(NULL, 0));
    struct switch_search search = {.reader = reader, .since_ms = running->started_ms, .arena = arena};
    reader_scan(reader, &active, false, visit_active_switch, &search);
    return search.found;
}

/* A drill that was stopped may have met a real failure, so it explains nothing. */
uint64_t drill_find_cause(struct reader reader, const struct audit_record *record, struct arena *arena)
{
    struct drill newest;
    const char *reporter = audit_field(record, "reported_by");
    if (reporter == NULL || !drill_read(reader, drill_summary_read(reader).newest_id, arena, &newest) ||
        newest.state == DRILL_STOPPED)
        return 0;
    for (const struct drill_round *round = newest.rounds; round <= newest.rounds + newest.round; round++) {
        const bool is_during = round->state == DRILL_RUNNING
                                   ? record->seq == 0 || record->seq > round->began_seq
                                   : record->seq > round->began_seq && record->seq < round->ended_seq;
        if (is_during && drill_find_target(round, reporter) != NULL)
            return newest.id;
    }
    return 0;
}
