#include "node/fleet/bearings.h"

#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "fsm/memo.h"
#include "node/flags/local_switches.h"

#define ARENA_BYTES (LOCAL_ACTS_MAX * 1024u * 1024u)

static const struct field act_fields[] = {
    ROW(held_act, id, FIELD_NAME, .required = true),
    ROW(held_act, name, FIELD_NAME, .required = true, .help = "of the kill switch"),
    ROW(held_act, at_ms, FIELD_U64),
};
const struct schema held_act_schema = SCHEMA("held activation", struct held_act, act_fields);

/* --- kill switches --- */

static json_t *describe_act(const struct switch_local *act, const struct kill_switch *scope)
{
    json_t *flags = json_array();
    for (size_t i = 0; i < scope->flag_count; i++)
        json_array_append_new(flags, json_string(scope->flags[i]));
    const char *prefix = scope->all ? "" : text_given(scope->prefix) ? scope->prefix : NULL;
    return json_pack("{s:s, s:I, s:o, s:s*}", "name", act->name, "at_ms", (json_int_t)act->at_ms, "flags",
                     flags, "prefix", prefix);
}

json_t *bearings_order(struct view *view, uint64_t time_ms, struct local_switches *switches)
{
    const struct reader reader = view_reader(view);
    const uint64_t adopted = local_switches_adopted_index(switches), own = view_index(view);
    struct switch_local acts[LOCAL_ACTS_MAX];
    struct kill_switch scope;
    json_t *local = json_object();
    SCOPED_ARENA(arena, ARENA_BYTES);
    const uint32_t count = local_switches_holding(switches, reader, &arena, acts);
    for (uint32_t i = 0; i < count; i++)
        if (kill_switch_read(reader, acts[i].name, &arena, &scope))
            json_object_set_new(local, acts[i].act_id, describe_act(&acts[i], &scope));
    return json_pack("{s:I, s:I, s:o}", "index", (json_int_t)(adopted > own ? adopted : own), "at_ms",
                     (json_int_t)store_wall_ms(reader_meta(reader), time_ms), "local", local);
}

bool bearings_is_settled(struct view *view, const struct held_act *act)
{
    const struct reader reader = view_reader(view);
    struct kill_switch found;
    SCOPED_ARENA(arena, ARENA_BYTES);
    return !switch_local_counts(reader, &(struct switch_local){.act_id = act->id, .name = act->name}) ||
           (kill_switch_read(reader, act->name, &arena, &found) &&
            (found.activated_ms > act->at_ms || found.pressed_ms > act->at_ms ||
             found.reset_asked_ms > act->at_ms));
}

struct hashing {
    struct view *view;
    struct arena arena;
    uint64_t hash;
};

static bool hash_active(void *context, struct span key, struct span value)
{
    struct hashing *self = context;
    const char *name = arena_text(&self->arena, (const char *)key.data + 1, key.bytes - 1);
    struct kill_switch found;
    (void)value;
    if (kill_switch_read(view_reader(self->view), name, &self->arena, &found) &&
        kill_switch_has_flags(&found))
        self->hash += span_hash(key) * found.version;
    arena_clear(&self->arena);
    return true;
}

uint64_t bearings_hash_switches(struct view *view, struct local_switches *switches)
{
    const struct store_key active = store_key1('K', span_of(NULL, 0));
    struct hashing self = {.view = view};
    struct switch_local acts[LOCAL_ACTS_MAX];
    arena_init(&self.arena, ARENA_BYTES);
    if (reader_meta(view_reader(view))->active_switch_count > 0 &&
        !view_recall(view, MEMO_SWITCHES_HASH, span_text(""), &self.hash)) {
        view_scan(view, &active, false, hash_active, &self);
        view_memorize(view, MEMO_SWITCHES_HASH, span_text(""), self.hash);
    }
    const uint32_t count = local_switches_holding(switches, view_reader(view), &self.arena, acts);
    for (uint32_t i = 0; i < count; i++)
        self.hash += span_hash(span_text(acts[i].act_id));
    arena_done(&self.arena);
    return self.hash;
}

/* --- nodes --- */

const char *bearings_zone(const struct service_status *node)
{
    const struct consensus_status *now = &node->consensus;
    const char *own = "";
    bool has_others = false;
    for (uint32_t i = 0; i < now->member_count; i++) {
        own = now->members[i].node_id == now->node_id ? now->members[i].zone : own;
        has_others |= strcmp(now->members[i].zone, now->members[0].zone) != 0;
    }
    return has_others && own[0] != '\0' ? own : NULL;
}

void bearings_members_tag(const struct service_status *node, char out[BEARINGS_TAG_BYTES])
{
    uint64_t hash = 0;
    for (uint32_t i = 0; i < node->member_count; i++)
        hash += span_hash(span_text(node->members[i].url));
    (void)text_print(out, BEARINGS_TAG_BYTES, "%016" PRIx64, hash);
}

void bearings_add_members(const struct service_status *node, json_t *answer)
{
    char tag[BEARINGS_TAG_BYTES];
    json_t *urls = json_array();
    bearings_members_tag(node, tag);
    for (uint32_t i = 0; i < node->member_count; i++)
        json_array_append_new(urls, json_string(node->members[i].url));
    json_object_set_new(answer, "members", urls);
    json_object_set_new(answer, "members_tag", json_string(tag));
}
