/* Leadership as readers see it: epochs, and what the leader must do next. */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/schema/json_text.h"
#include "fsm/cluster/leadership.h"
#include "fsm/view.h"

#define VIEW_ARENA_BYTES (16u * 1024u * 1024u)

struct epoch_list {
    struct view *view;
    struct arena *arena;
    json_t *rows;
    uint32_t limit;
};

static bool epoch_list_visit(void *context, struct span key, struct span value)
{
    struct epoch_list *list = context;
    struct epoch epoch;
    char id[17];
    (void)key;
    if (!view_unpack(list->view, &epoch_schema, value, list->arena, &epoch))
        return false;
    snprintf(id, sizeof(id), "%016" PRIx64, epoch.node_id);
    json_t *row = json_object();
    json_object_set_new(row, "term", json_integer((json_int_t)epoch.term));
    json_object_set_new(row, "node_id", json_string(id));
    json_object_set_new(row, "name",
                        json_string(member_label(view_reader(list->view), epoch.node_id, list->arena)));
    json_object_set_new(row, "acquired_at", json_of_time(epoch.acquired_ms));
    json_object_set_new(row, "ended_at", json_of_time(epoch.ended_ms));
    json_object_set_new(row, "cause", json_string(leader_cause_names[epoch.cause]));
    json_object_set_new(row, "resigned", json_boolean(epoch.resigned));
    json_object_set_new(row, "index", json_integer((json_int_t)epoch.index));
    json_array_append_new(list->rows, row);
    return json_array_size(list->rows) < list->limit;
}

enum error_code view_epochs(struct view *self, uint32_t limit, struct json_t **out, struct error *error)
{
    if (limit == 0 || limit > PAGE_LIMIT_MAX)
        return error_set(error, ERROR_INVALID, "limit: %u is not within 1 .. %u", limit, PAGE_LIMIT_MAX);
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    struct epoch_list list = {.view = self, .arena = &arena, .rows = json_array(), .limit = limit};
    const struct store_key prefix = store_key1('l', span_of(NULL, 0));
    view_scan(self, &prefix, true, epoch_list_visit, &list);
    const enum error_code code = view_result(self, error);
    if (code == ERROR_OK)
        *out = list.rows;
    else
        json_decref(list.rows);
    return code;
}
