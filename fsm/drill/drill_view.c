/* Drills and a probe's counters as readers see them. */
#include <jansson.h>

#include "base/schema/shape.h"
#include "base/semver.h"
#include "fsm/drill/counters.h"
#include "fsm/drill/drill.h"
#include "fsm/drill/messages.h"
#include "fsm/fleet/host.h"

/* Fuzzed by: route */
/* Not fuzzed as "drill result": nodes only show it */

static const struct field list_fields[] = {SHAPE_LIST("items", drill_schema)};
const struct schema drill_list_shape = SHAPE("drill list", list_fields);

static const struct field result_fields[] = {
    ROW(drill_result, drill, FIELD_STRUCT, .schema = &drill_schema),
    ROW(drill_result, measurements, FIELD_LIST,
        .count_offset = offsetof(struct drill_result, measurement_count), .schema = &measurement_schema,
        .max = DRILL_ROUNDS_MAX, .help = "one for each round that passed or failed, in their order"),
};
const struct schema drill_result_schema = SCHEMA("drill result", struct drill_result, result_fields);

static const struct field counters_fields[] = {SHAPE_ANY("counts", .help = "a list of numbers"),
                                               SHAPE_COUNT("index")};
const struct schema counters_shape = SHAPE("probe counters", counters_fields);

/** @param json  taken over; NULL: `what` doesn't exist */
static enum error_code finish_view(struct view *view, json_t *json, const char *what, json_t **out,
                                   struct error *error)
{
    enum error_code code = view_result(view, error);
    if (code == ERROR_OK && json == NULL)
        code = error_set(error, ERROR_NOT_FOUND, "there is no such %s", what);
    if (code == ERROR_OK)
        *out = json;
    else
        json_decref(json);
    return code;
}

enum error_code view_drills(struct view *view, json_t **out, struct error *error)
{
    json_t *items = json_array();
    struct drill drill;
    SCOPED_ARENA(arena, DRILL_ARENA_BYTES);
    for (uint64_t id = drill_summary_read(view_reader(view)).newest_id;
         drill_read(view_reader(view), id, &arena, &drill); id--) {
        json_array_append_new(items, schema_to_json(&drill_schema, &drill));
        arena_clear(&arena);
    }
    return finish_view(view, json_pack("{s:o}", "items", items), "list", out, error);
}

static void read_measurements(struct view *view, struct arena *arena, struct drill_result *result)
{
    result->measurements = arena_new(arena, result->drill.round_count * sizeof *result->measurements);
    for (size_t *count = &result->measurement_count; *count < result->drill.round_count; ++*count) {
        const struct store_key key = drill_measured_key(result->drill.id, *count);
        if (!view_get_record(view, &key, &measurement_schema, arena, &result->measurements[*count]))
            return;
    }
}

enum error_code view_drill(struct view *view, const char *drill_id, json_t **out, struct error *error)
{
    struct drill_result result = {0};
    json_t *json = NULL;
    uint64_t id = 0;
    SCOPED_ARENA(arena, DRILL_ARENA_BYTES);
    if (parse_u64(drill_id, INT64_MAX, &id) && drill_read(view_reader(view), id, &arena, &result.drill)) {
        read_measurements(view, &arena, &result);
        json = schema_to_json(&drill_result_schema, &result);
    }
    return finish_view(view, json, "drill", out, error);
}

static const struct field sample_fields[] = {SHAPE_TEXTS("hosts")};
const struct schema host_sample_shape = SHAPE("host sample", sample_fields);

struct sampling {
    struct view *view;
    json_t *names;
    uint64_t stride, seen;
};

/* Takes the first suitable host of each stride, and unpacks no others. Only agents confirm a switch. */
static bool sample_host(void *context, struct span key, struct span value)
{
    struct sampling *self = context;
    struct host host;
    (void)key;
    if (self->seen++ < json_array_size(self->names) * self->stride)
        return true;
    SCOPED_ARENA(one, DRILL_ARENA_BYTES);
    if (view_unpack(self->view, &host_schema, value, &one, &host) && host.silent_ms == 0 &&
        semver_meets(host.agent_version, ">=" AGENT_FLOOR))
        json_array_append_new(self->names, json_string(host.host_id));
    return json_array_size(self->names) < FLEET_SAMPLE_HOSTS;
}

enum error_code view_host_sample(struct view *view, json_t **out, struct error *error)
{
    const uint64_t *hosts = reader_meta(view_reader(view))->tally + TALLY_HOSTS;
    const struct store_key all = host_key("");
    struct sampling sampling = {
        .view = view,
        .names = json_array(),
        .stride = (hosts[HEALTH_WELL] + hosts[HEALTH_UNWELL] + FLEET_SAMPLE_HOSTS - 1) / FLEET_SAMPLE_HOSTS};
    view_scan(view, &all, false, sample_host, &sampling);
    return finish_view(view, json_pack("{s:o}", "hosts", sampling.names), "sample", out, error);
}

enum error_code view_counters(struct view *view, const char *probe_id, json_t **out, struct error *error)
{
    uint64_t id = 0, counts[NODES_MAX];
    if (!parse_u64(probe_id, INT64_MAX, &id) || !counters_read(view_reader(view), id, counts))
        return finish_view(view, NULL, "probe", out, error);
    json_t *list = json_array();
    for (uint32_t i = 0; i < NODES_MAX; i++)
        json_array_append_new(list, json_integer((json_int_t)counts[i]));
    return finish_view(view, json_pack("{s:o, s:I}", "counts", list, "index", (json_int_t)view_index(view)),
                       "probe", out, error);
}
