/* The state's schema as readers see it. */
#include <jansson.h>

#include "fsm/cluster/migration_internal.h"

#define ARENA_BYTES (1024u * 1024u)

/* Every step that this build knows beyond the state's schema. */
static json_t *steps_json(uint32_t schema)
{
    json_t *steps = json_array();
    for (uint32_t i = 0; i < fsm_build.migration_count; i++) {
        const struct migration *step = &fsm_build.migrations[i];
        if (step->schema > schema)
            json_array_append_new(steps, json_pack("{s:i, s:i, s:s}", "schema", (int)step->schema, "level",
                                                   (int)step->level, "about", step->about));
    }
    return steps;
}

enum error_code view_migration(struct view *self, struct json_t **out, struct error *error)
{
    struct migration_run run;
    struct rehearsal rehearsal;
    const struct reader reader = view_reader(self);
    const struct store_meta *meta = reader_meta(reader);
    const char *why = "";
    SCOPED_ARENA(arena, ARENA_BYTES);
    const bool running = migration_run_get(reader, &arena, &run);
    const bool rehearsed = rehearsal_get(reader, &arena, &rehearsal);
    const bool behind = meta->schema < FSM_SCHEMA && !running;
    const bool refused = behind && migration_refusal(reader, &arena, meta->schema + 1ull, &why) != RESULT_OK;
    json_t *json = json_pack("{s:i, s:i, s:i, s:o}", "schema", (int)meta->schema, "target", (int)FSM_SCHEMA,
                             "level", (int)meta->level, "steps", steps_json(meta->schema));
    json_object_set_new(json, "refused", refused ? json_string(why) : json_null());
    json_object_set_new(json, "rehearsal",
                        rehearsed ? schema_to_json(&rehearsal_schema, &rehearsal) : json_null());
    json_object_set_new(json, "running", running ? schema_to_json(&migration_run_schema, &run) : json_null());
    const enum error_code code = view_result(self, error);
    if (code == ERROR_OK)
        *out = json;
    else
        json_decref(json);
    return code;
}
