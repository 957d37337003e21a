/* Which programs have a kill switch. The leader asks the nodes (node/fleet/reach.h) and commits what has changed, so that a
 * check needs nothing but the state. */
#include <string.h>

#include "fsm/apply.h"
#include "fsm/commands.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/incident/incident.h"

#define NAMES_BYTES_MAX (NODES_MAX * (NAME_BYTES_MAX + 2u))

static const struct field reach_fields[] = {
    ROW(switch_reach, name, FIELD_NAME, .required = true),
    ROW_AS(switch_reach, activated_ms, "activated_at", FIELD_TIME),
    ROW(switch_reach, hosts, FIELD_U64),
    ROW(switch_reach, programs, FIELD_U64),
    ROW(switch_reach, behind, FIELD_U64),
    ROW(switch_reach, lagging, FIELD_TEXT, .max = NAMES_BYTES_MAX),
    ROW(switch_reach, unheard, FIELD_U64),
    ROW(switch_reach, no_answer, FIELD_TEXT, .max = NAMES_BYTES_MAX),
    ROW_AS(switch_reach, found_ms, "found_at", FIELD_TIME),
};
const struct schema switch_reach_schema = SCHEMA("incident.reach", struct switch_reach, reach_fields);

static struct store_key reach_key(const char *name)
{
    struct store_key key = store_key1('j', span_text("r"));
    store_key_append(&key, span_text(name));
    return key;
}

bool switch_reach_read(struct reader reader, const char *name, uint64_t activated_ms, struct arena *arena,
                       struct switch_reach *out)
{
    const struct store_key key = reach_key(name);
    return reader_get_record(reader, &key, &switch_reach_schema, arena, out) &&
           out->activated_ms == activated_ms;
}

bool switch_reach_is_whole(const struct switch_reach *self)
{
    return self->found_ms != 0 && self->behind == 0 && self->unheard == 0 && !text_given(self->no_answer);
}

/* What is on record of an active switch. @return false: it isn't active, or everybody has it */
static bool is_awaited(struct reader reader, const char *name, struct arena *arena, struct switch_reach *out)
{
    struct kill_switch found;
    if (!kill_switch_read(reader, name, arena, &found) || !found.active)
        return false;
    if (!switch_reach_read(reader, name, found.activated_ms, arena, out))
        *out = (struct switch_reach){.name = found.name, .activated_ms = found.activated_ms};
    return !switch_reach_is_whole(out);
}

/* Lowers `first` to a switch of this incident, if one is awaited between `after` and it. */
static void find_awaited(struct reader reader, uint64_t id, const char *after, char first[NAME_BYTES_MAX + 1])
{
    struct incident self = {0};
    SCOPED_ARENA(one, INCIDENT_ARENA_BYTES);
    const size_t count = incident_read(reader, id, &one, &self) ? self.attached_count : 0;
    for (size_t i = 0; i < count; i++) {
        const char *name = attachment_thing(&self.attached[i], THING_SWITCH);
        if (name != NULL && strcmp(name, after) > 0 && (first[0] == '\0' || strcmp(name, first) < 0) &&
            is_awaited(reader, name, &one, &(struct switch_reach){0}))
            text_print(first, NAME_BYTES_MAX + 1, "%s", name);
    }
}

bool switch_reach_next(struct reader reader, const char *after, struct arena *arena, struct switch_reach *out)
{
    uint64_t ids[INCIDENTS_OPEN_MAX];
    char first[NAME_BYTES_MAX + 1] = "";
    const uint32_t count = reader_meta(reader)->active_switch_count > 0 ? incident_open_ids(reader, ids) : 0;
    for (uint32_t i = 0; i < count; i++)
        find_awaited(reader, ids[i], after, first);
    return first[0] != '\0' && is_awaited(reader, first, arena, out);
}

static void switch_reach_record(struct apply *apply, const void *body)
{
    struct switch_reach news = *(const struct switch_reach *)body, known;
    const struct store_key key = reach_key(news.name);
    const bool taken = is_awaited(apply_reader(apply), news.name, apply->arena, &known) &&
                       known.activated_ms == news.activated_ms;
    news.found_ms = apply_wall_ms(apply);
    if (taken)
        store_put_record(apply->store, &key, &switch_reach_schema, &news);
    value_map(apply_answer(apply), 1);
    value_bool(&apply->body, "taken", taken);
}

const struct command_type incident_reach_command = {
    .number = 184,
    .name = "incident.reach",
    .schema = &switch_reach_schema,
    .handler = switch_reach_record,
    .permission = PERMISSION_SYSTEM,
};
