#include "node/http/status.h"

#include <inttypes.h>

#include "base/clock.h"

struct service_status *status_take(struct request *request)
{
    struct service_status *node = arena_new(&request->arena, sizeof(*node));
    service_status(request->service, node);
    request->answer.index = node->consensus.applied_index;
    request->answer.term = node->consensus.term;
    return node;
}

bool status_leads(const struct service_status *node)
{
    return node->consensus.role == CONSENSUS_LEADER && node->consensus.ready;
}

const char *status_name(struct arena *arena, const struct service_status *node, uint64_t node_id)
{
    for (uint32_t i = 0; i < node->member_count; i++)
        if (node->members[i].node_id == node_id && node->members[i].name[0] != '\0')
            return node->members[i].name;
    if (node_id == node->consensus.node_id && node->name[0] != '\0')
        return node->name;
    return arena_printf(arena, "%016" PRIx64, node_id);
}

json_t *status_text(const char *text)
{
    json_t *json = text != NULL && text[0] != '\0' ? json_string(text) : NULL;
    return json != NULL ? json : json_null();
}

json_t *status_u64(uint64_t value)
{
    return value == UINT64_MAX ? json_null() : json_integer((json_int_t)value);
}

void status_items(struct request *request, json_t *items)
{
    answer_json(request, 200, json_pack("{s:o, s:n}", "items", items, "next_cursor"));
}
