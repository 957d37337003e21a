/* The fleet in one walk: a page of the hosts that match a filter, the worst first, and their counts by state and site. */
#include <jansson.h>
#include <string.h>

#include "base/schema/json_text.h"
#include "base/schema/shape.h"
#include "fsm/answers.h"
#include "fsm/attention/charts.h"
#include "fsm/attention/conditions.h"
#include "fsm/attention/hosts_view.h"
#include "fsm/attention/serving.h"
#include "fsm/fleet/host_internal.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/turns/standing.h"

#define NAMES_MAX  50u /* labels or artifacts whose values are counted */
#define VALUES_MAX 20u /* of one of them; also groups, beside the one for all other hosts */

const char *const tile_names[TILE_COUNT] = {"failing", "silent", "changing", "trying", "settled"};

struct census {
    struct view *view;
    struct attention_time *time;
    const struct fleet_filter *filter;
    struct environments environments;
    json_t *items[TILE_COUNT]; /* the first of each state after the cursor */
    json_t *all, *groups, *labels, *versions, *agents;
    json_t *running; /* ids of active and paused plans */
    uint64_t total, matching;
};

static void raise_count(json_t *counts, const char *key)
{
    json_t *count = json_object_get(counts, key);
    if (count != NULL)
        json_integer_set(count, json_integer_value(count) + 1);
    else if (json_object_size(counts) < VALUES_MAX)
        json_object_set_new(counts, key, json_integer(1));
}

static void count_value(json_t *names, const char *name, const char *value)
{
    if (json_object_get(names, name) == NULL && json_object_size(names) < NAMES_MAX)
        json_object_set_new(names, name, json_object());
    if (json_object_get(names, name) != NULL)
        raise_count(json_object_get(names, name), value);
}

json_t *host_group_new(const char *name)
{
    return json_pack("{s:s, s:{}, s:{}, s:{}}", "name", name, "counts", "hosts", "versions");
}

void host_group_add(json_t *group, const char *host_id, enum tile tile)
{
    raise_count(json_object_get(group, "counts"), tile_names[tile]);
    if (host_id != NULL)
        json_object_set_new(json_object_get(group, "hosts"), host_id, json_string(tile_names[tile]));
}

/* --- one host --- */

static enum tile choose_tile(const struct census *self, const struct host *host)
{
    if (standing_of(host, NULL) == STANDING_DRAINED)
        return TILE_CHANGING;
    if (serving_silent_ms(self->view, host) != 0)
        return TILE_SILENT;
    if (host_is_failing(self->view, host, self->time))
        return TILE_FAILING;
    if (host_is_changing(host))
        return TILE_CHANGING;
    for (size_t i = 0; i < host->artifact_count; i++) {
        const struct host_artifact *row = &host->artifacts[i];
        if (row->version != NULL && text_same(row->version, row->told.version) &&
            json_object_get(self->running, row->plan_id) != NULL)
            return TILE_TRYING;
    }
    return TILE_SETTLED;
}

/* @return NULL: the row is a flag change, or the host has no version of it */
static const char *find_version(const struct host_artifact *row)
{
    return row == NULL || host_name_is_staged(row->told.name) ? NULL : host_last_status(row).version;
}

static const char *find_agent(const struct host *host)
{
    return text_given(host->agent_version) ? host->agent_version : "unknown";
}

static bool is_in_scope(const struct fleet_filter *filter, const struct environments *environments,
                        const struct host *host, struct arena *arena)
{
    struct field_pair *scope;
    size_t count;
    return plan_labels_split(filter->label, arena, &scope, &count) &&
           environment_scope_has(environments, scope, count, host->labels, host->label_count);
}

static bool matches_filter(const struct fleet_filter *filter, const struct environments *environments,
                           const struct host *host, struct arena *arena)
{
    bool is_found = page_finds(&filter->page, span_text(host->host_id)),
         has_label = filter->label == NULL || is_in_scope(filter, environments, host, arena);
    bool has_version = filter->artifact == NULL && filter->version == NULL;
    is_found = is_found || text_same(filter->page.find, arena_printf(arena, "agent:%s", find_agent(host)));
    for (size_t i = 0; i < host->label_count && !(is_found && has_label); i++) {
        const char *label = arena_printf(arena, "%s=%s", host->labels[i].key, host->labels[i].value);
        is_found |= page_finds(&filter->page, span_text(label));
        has_label |= text_same(label, filter->label);
    }
    for (size_t i = 0; i < host->artifact_count && !(is_found && has_version); i++) {
        const char *name = host->artifacts[i].told.name, *version = find_version(&host->artifacts[i]);
        if (version == NULL)
            continue;
        is_found =
            is_found || page_finds(&filter->page, span_text(arena_printf(arena, "%s %s", name, version)));
        has_version |= (filter->artifact == NULL || strcmp(filter->artifact, name) == 0) &&
                       (filter->version == NULL || strcmp(filter->version, version) == 0);
    }
    return is_found && has_label && has_version;
}

static const char *find_site(const struct host *host)
{
    static const char *const keys[] = {"site", "zone", "region", "env"};
    for (size_t k = 0; k < sizeof keys / sizeof keys[0]; k++)
        for (size_t i = 0; i < host->label_count; i++)
            if (strcmp(host->labels[i].key, keys[k]) == 0)
                return host->labels[i].value;
    return "";
}

static void add_to_group(struct census *self, const struct host *host, enum tile tile)
{
    const char *site = find_site(host), *artifact = self->filter->artifact;
    if (json_object_get(self->groups, site) == NULL && json_object_size(self->groups) >= VALUES_MAX)
        site = "";
    if (json_object_get(self->groups, site) == NULL)
        json_object_set_new(self->groups, site, host_group_new(site));
    json_t *group = json_object_get(self->groups, site);
    host_group_add(group, self->matching <= TILES_MAX ? host->host_id : NULL, tile);
    if (artifact != NULL && tile != TILE_SILENT)
        raise_count(json_object_get(group, "versions"), find_version(host_artifact(host, artifact)));
}

/* A cursor is the last host's state as a digit, and its name. */
static bool is_after_cursor(const char *cursor, enum tile tile, const char *host_id)
{
    const int order = cursor == NULL ? 1 : '0' + (int)tile - cursor[0];
    return order > 0 || (order == 0 && strcmp(host_id, cursor + 1) > 0);
}

static void count_host(void *context, const struct host *host, struct arena *arena)
{
    struct census *self = context;
    const struct fleet_filter *filter = self->filter;
    const enum tile tile = choose_tile(self, host);
    self->total++;
    raise_count(self->all, tile_names[tile]);
    raise_count(self->agents, find_agent(host));
    for (size_t i = 0; i < host->label_count; i++)
        count_value(self->labels, host->labels[i].key, host->labels[i].value);
    for (size_t i = 0; i < host->artifact_count; i++)
        if (find_version(&host->artifacts[i]) != NULL)
            count_value(self->versions, host->artifacts[i].told.name, find_version(&host->artifacts[i]));
    if ((filter->state != TILE_COUNT && filter->state != tile) ||
        !matches_filter(filter, &self->environments, host, arena))
        return;
    self->matching++;
    add_to_group(self, host, tile);
    if (json_array_size(self->items[tile]) <= filter->page.limit &&
        is_after_cursor(filter->page.cursor, tile, host->host_id))
        json_array_append_new(self->items[tile],
                              json_pack("{s:s, s:o}", "state", tile_names[tile], "host",
                                        host_record_json(self->view, host, self->time, arena)));
}

/* --- the answer --- */

static bool note_running(void *running, struct span key, struct span value)
{
    (void)value;
    json_object_setn_new(running, (const char *)key.data + 2, key.bytes - 2, json_true());
    return true;
}

static void add_page(const struct census *self, json_t *answer)
{
    json_t *items = json_array(), *item, *last = NULL;
    uint32_t last_tile = 0;
    size_t i;
    json_object_set_new(answer, "next_cursor", json_null());
    for (uint32_t tile = 0; tile < TILE_COUNT; tile++)
        json_array_foreach(self->items[tile], i, item)
        {
            if (json_array_size(items) == self->filter->page.limit) {
                json_object_set_new(
                    answer, "next_cursor",
                    json_sprintf("%u%s", last_tile, json_string_value(json_object_get(last, "host_id"))));
                break;
            }
            json_array_append(items, item);
            last = json_object_get(item, "host");
            last_tile = tile;
        }
    json_object_set_new(answer, "items", items);
}

static json_t *groups_json(const struct census *self)
{
    json_t *groups = json_array(), *group;
    const char *name;
    json_object_foreach(self->groups, name, group)
    {
        if (self->matching > TILES_MAX)
            json_object_clear(json_object_get(group, "hosts"));
        json_array_append(groups, group);
    }
    return groups;
}

enum error_code view_fleet(struct view *view, const struct fleet_filter *filter, json_t **out,
                           struct error *error)
{
    const char *cursor = filter->page.cursor;
    if (cursor != NULL && (cursor[0] < '0' || cursor[0] >= '0' + TILE_COUNT || !name_valid(cursor + 1)))
        return error_set(error, ERROR_INVALID, "cursor: must come from an earlier answer of this list");
    struct attention_time time = {view_wall_ms(view), UINT64_MAX};
    struct census self = {.view = view,
                          .time = filter->time != NULL ? filter->time : &time,
                          .filter = filter,
                          .all = json_object(),
                          .groups = json_object(),
                          .labels = json_object(),
                          .versions = json_object(),
                          .agents = json_object(),
                          .running = json_object()};
    for (size_t i = 0; i < TILE_COUNT; i++)
        self.items[i] = json_array();
    for (enum plan_phase phase = PLAN_ACTIVE; phase <= PLAN_PAUSED; phase++) {
        const struct store_key prefix = plan_phase_key(phase, "");
        view_scan(view, &prefix, false, note_running, self.running);
    }
    struct arena arena;
    arena_init(&arena, PLAN_ARENA_BYTES);
    self.environments = environments_read(view_reader(view), &arena);
    fleet_each_with_flags(view, count_host, &self);
    arena_done(&arena);
    json_t *json = json_pack("{s:I, s:o, s:o, s:o, s:I, s:o}", "total", (json_int_t)self.total, "counts",
                             self.all, "labels", self.labels, "versions", self.versions, "matching",
                             (json_int_t)self.matching, "groups", groups_json(&self));
    json_object_set_new(json, "agents", self.agents);
    add_page(&self, json);
    for (size_t i = 0; i < TILE_COUNT; i++)
        json_decref(self.items[i]);
    json_decref(self.groups);
    json_decref(self.running);
    return view_answer(view, json, out, error);
}

static const struct field group_fields[] = {
    SHAPE_TEXT("name", .help = "empty: all other hosts"),
    SHAPE_ANY("counts", .help = "hosts by state"),
    SHAPE_ANY("hosts", .help = "each host's state; empty if all groups together have more than 600"),
    SHAPE_ANY("versions", .help = "hosts that answer, by their version of the `artifact` that was asked for"),
};
const struct schema host_group_shape = SHAPE("host group", group_fields);

static const struct field item_fields[] = {
    SHAPE_WORD("state", tile_names, .help = "trying: it runs a change whose plan hasn't ended"),
    SHAPE_STRUCT("host", host_shape),
};
static const struct schema item_shape = SHAPE("fleet row", item_fields);

static const struct field fleet_fields[] = {
    SHAPE_COUNT("total"),
    SHAPE_ANY("counts", .help = "all hosts by state"),
    SHAPE_ANY("labels", .help = "all hosts by label and value; at most 50 labels with 20 values each"),
    SHAPE_ANY("versions", .help = "all hosts by artifact and version, with the same limits"),
    SHAPE_ANY("agents",
              .help = "all hosts by their agent's version, of at most 20; find=agent:VERSION lists them"),
    SHAPE_COUNT("matching"),
    SHAPE_LIST("groups", host_group_shape,
               .help = "the matching hosts by their label site, zone, region or env"),
    SHAPE_LIST("items", item_shape),
    SHAPE_TEXT("next_cursor", OR_NULL),
};
const struct schema fleet_shape = SHAPE("fleet", fleet_fields);
