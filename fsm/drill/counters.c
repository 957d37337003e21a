#include "fsm/drill/counters.h"

#include "base/schema/shape.h"
#include "fsm/drill/measurement.h"

/* Fuzzed by: route */

#define PROBES_MAX 16u /* a probe that was never ended makes room for a later one */

struct probe_body {
    const char *probe_id, *reason;
    uint64_t counter;
    struct drill_bounds bounds;
    struct measurement measurement;
};
#define PROBE_ID_ROW ROW(probe_body, probe_id, FIELD_TEXT, .required = true, .max = 20)

/* --- records --- */

static struct store_key counters_prefix(void)
{
    return store_key1('m', span_text("counters/"));
}

static struct store_key counters_key(uint64_t probe_id)
{
    struct store_key key = counters_prefix();
    store_key_append_u64(&key, probe_id);
    return key;
}

static struct store_key test_switch_key(void)
{
    return store_key1('m', span_text("test-switch"));
}

static bool read_numbers(struct reader reader, struct store_key key, size_t count, uint64_t *out)
{
    SCOPED_BYTES(value, 0);
    const bool found = reader_get(reader, &key, &value) && value.length == count * sizeof *out;
    for (size_t i = 0; found && i < count; i++)
        out[i] = get_u64(value.data + i * sizeof *out);
    return found;
}

static void write_numbers(struct apply *apply, struct store_key key, size_t count, const uint64_t *numbers)
{
    uint8_t value[NODES_MAX * sizeof *numbers];
    for (size_t i = 0; i < count; i++)
        put_u64(value + i * sizeof *numbers, numbers[i]);
    store_put(apply->store, &key, span_of(value, count * sizeof *numbers));
}

void counters_create(struct apply *apply)
{
    const struct store_key all = counters_prefix();
    write_numbers(apply, counters_key(apply->index), NODES_MAX, (uint64_t[NODES_MAX]){0});
    store_delete_oldest(apply->store, &all, PROBES_MAX);
}

void counters_delete(struct apply *apply, uint64_t probe_id)
{
    const struct store_key key = counters_key(probe_id);
    store_delete(apply->store, &key);
}

bool counters_read(struct reader reader, uint64_t probe_id, uint64_t out[NODES_MAX])
{
    return read_numbers(reader, counters_key(probe_id), NODES_MAX, out);
}

uint64_t test_switch_read(struct reader reader)
{
    uint64_t index = 0;
    return read_numbers(reader, test_switch_key(), 1, &index) ? index : 0;
}

/** @return the probe's id; 0: the command is refused */
static uint64_t load_probe(struct apply *apply, const struct probe_body *body, uint64_t counts[NODES_MAX])
{
    uint64_t id = 0;
    if (parse_u64(body->probe_id, INT64_MAX, &id) && counters_read(apply_reader(apply), id, counts))
        return id;
    apply_refuse(apply, RESULT_DRILL_NOT_FOUND, "probe %s isn't running", body->probe_id);
    return 0;
}

/* --- commands --- */

static const struct field counted_fields[] = {
    SHAPE_COUNT("count"), SHAPE_COUNT("date_ms", .help = "the state's time, for dating request ids")};
static const struct schema counted_shape = SHAPE("probe count", counted_fields);

static void answer_count(struct apply *apply, uint64_t count)
{
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 2);
    value_u64(answer, "count", count);
    value_u64(answer, "date_ms", apply->time_ms);
}

static const struct field start_fields[] = {ROW(probe_body, reason, FIELD_TEXT, .max = REASON_BYTES_MAX)};
static const struct schema start_schema = SCHEMA("probe.start", struct probe_body, start_fields);

static void start_probe(struct apply *apply, const void *data)
{
    const struct probe_body *body = data;
    counters_create(apply);
    apply_attempt(apply, AUDIT_HA, EVENT_HA_PROBE_STARTED, "probe", "probe",
                  apply_number(apply, apply->index), body->reason);
    apply_record_attempt(apply, NULL, 0);
    answer_count(apply, 0);
}

const struct command_type probe_start_command = {
    .number = 235,
    .name = "probe.start",
    .schema = &start_schema,
    .handler = start_probe,
    .answer = &counted_shape,
    .permission = PERMISSION_WRITE_CLUSTER,
};

static const struct field count_fields[] = {PROBE_ID_ROW,
                                            ROW(probe_body, counter, FIELD_U64, .max = NODES_MAX - 1)};
static const struct schema count_schema = SCHEMA("probe.count", struct probe_body, count_fields);

static void raise_counter(struct apply *apply, const void *data)
{
    const struct probe_body *body = data;
    uint64_t counts[NODES_MAX];
    const uint64_t id = load_probe(apply, body, counts);
    if (id == 0)
        return;
    answer_count(apply, ++counts[body->counter]);
    write_numbers(apply, counters_key(id), NODES_MAX, counts);
}

const struct command_type probe_count_command = {
    .number = 236,
    .name = "probe.count",
    .schema = &count_schema,
    .handler = raise_counter,
    .answer = &counted_shape,
    .permission = PERMISSION_NONE, /* a drill's witness has no role; the route checks people */
};

static const struct field switch_fields[] = {PROBE_ID_ROW};
static const struct schema switch_schema = SCHEMA("probe.switch", struct probe_body, switch_fields);

static void activate_test_switch(struct apply *apply, const void *data)
{
    uint64_t counts[NODES_MAX];
    if (load_probe(apply, data, counts) == 0)
        return;
    write_numbers(apply, test_switch_key(), 1, &apply->index);
    answer_count(apply, 0);
}

const struct command_type probe_switch_command = {
    .number = 237,
    .name = "probe.switch",
    .schema = &switch_schema,
    .handler = activate_test_switch,
    .answer = &counted_shape,
    .permission = PERMISSION_NONE,
};

static const struct field end_fields[] = {
    PROBE_ID_ROW,
    ROW(probe_body, bounds, FIELD_STRUCT, .schema = &drill_bounds_schema),
    ROW(probe_body, measurement, FIELD_STRUCT, .schema = &measurement_schema),
};
static const struct schema end_schema = SCHEMA("probe.end", struct probe_body, end_fields);

static void end_probe(struct apply *apply, const void *data)
{
    const struct probe_body *body = data;
    uint64_t counts[NODES_MAX];
    const uint64_t id = load_probe(apply, body, counts);
    if (id == 0)
        return;
    const char *failure =
        measurement_judge(&body->measurement, drill_bounds_complete(body->bounds, 0), apply->arena);
    struct field_pair fields[] = {
        {"detail", failure != NULL ? failure : measurement_summary(&body->measurement, apply->arena)},
        {"verdict", failure != NULL ? "failed" : "passed"}};
    counters_delete(apply, id);
    apply_record(apply, &(struct audit_record){.category = AUDIT_HA,
                                               .outcome = failure != NULL ? AUDIT_FAILURE : AUDIT_SUCCESS,
                                               .event_name = EVENT_HA_PROBE_ENDED,
                                               .action = "probe",
                                               .resource_type = "probe",
                                               .resource = apply_number(apply, id),
                                               .fields = fields,
                                               .field_count = 2});
    answer_count(apply, 0);
}

const struct command_type probe_end_command = {
    .number = 238,
    .name = "probe.end",
    .schema = &end_schema,
    .handler = end_probe,
    .answer = &counted_shape,
    .permission = PERMISSION_WRITE_CLUSTER,
};
