/* What is shown of hosts' relays, and what a host is told to do about its own. */
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/schema/json_text.h"
#include "base/schema/shape.h"
#include "fsm/fleet/host_internal.h"
#include "fsm/rollout/rollback/targets.h"

/* Not fuzzed. Input: the time in an id that the state machine has made */

#define TARGET_ARENA_BYTES 4096u

/* Which dead letters an order for many is about stands in its resource, and its time in its id. */
static void add_choice(const struct store_meta *meta, const struct host_relay_order *order, json_t *json)
{
    const char *time = strchr(order->order_id, '.');
    struct host_relay_target target;
    SCOPED_ARENA(arena, TARGET_ARENA_BYTES);
    if (time != NULL && host_relay_parse(order->resource, &arena, &target) && target.segment_id == NULL)
        json_object_update_new(json,
                               json_pack("{s:o, s:s*, s:b}", "until",
                                         json_of_time(store_wall_ms(meta, strtoull(time + 1, NULL, 10))),
                                         "stream", target.stream, "every_peer", target.peer_id == NULL));
}

struct json_t *host_relay_orders_json(struct view *view, const struct host *host,
                                      const struct host_relay *told)
{
    json_t *orders = NULL;
    for (size_t i = 0; i < host->relay_order_count; i++) {
        const struct host_relay_order *order = &host->relay_orders[i];
        if (host_order_end_of(told, order) != NULL)
            continue;
        if (orders == NULL)
            orders = json_array();
        json_t *json = json_pack("{s:s, s:s, s:s, s:s}", "order_id", order->order_id, "segment_id",
                                 order->segment_id, "peer_id", order->peer_id, "strategy", order->strategy);
        add_choice(reader_meta(view_reader(view)), order, json);
        json_array_append_new(orders, view_shown(view, json, "order", order->order_id));
    }
    return orders;
}

/* --- what answers about it are made of --- */

#define COMMON                                                                                               \
    SHAPE_TEXT("target"), SHAPE_TEXT("kind"), SHAPE_TEXT("resource"), SHAPE_TEXT("strategy"),                \
        SHAPE_WORD("safety_class", safety_class_names), SHAPE_TEXT("message")

static const struct field preview_fields[] = {
    COMMON,
    SHAPE_YES_NO("reversible"),
    SHAPE_YES_NO("repeatable"),
    SHAPE_YES_NO("orchestrated"),
    SHAPE_YES_NO("allowed"),
    SHAPE_TEXT("preview_token", .help = "always null: what it does may be repeated", OR_NULL),
    SHAPE_TEXT("host_id"),
    SHAPE_TEXT("segment_id", .help = "null: the host names no such dead letter", OR_NULL),
    SHAPE_TEXT("stream", OR_NULL),
    SHAPE_COUNT("attempts"),
    SHAPE_TEXT("why", .help = "the last attempt failed", OR_NULL),
};
const struct schema host_relay_preview_shape = SHAPE("dead letter preview", preview_fields);

static const struct field ordered_fields[] = {
    COMMON,
    SHAPE_TEXT("outcome", .help = "pending: rollback.executed has it when the host has done it"),
};
const struct schema host_relay_ordered_shape = SHAPE("dead letter ordered", ordered_fields);
