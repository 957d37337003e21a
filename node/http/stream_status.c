/* `event: status`: what this node knows of its cluster, and how old that is.
 *
 * The hub's thread makes one frame for all streams that want it, of what the loop last published. So frames keep
 * coming without a quorum and while the loop hangs, and then their age grows. While no stream wants them, nothing
 * here runs. */
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/api/cluster/routes_cluster.h"
#include "node/http/flow.h"
#include "node/http/status.h"
#include "node/http/stream_internal.h"

#define FRESH_MS                                                                                             \
    200u /* the loop publishes every 100 ms: a leader that has done so within this time knows all */

static bool has_quorum(const struct service_status *node)
{
    return node->consensus.quorum && node->quorum_loss_reason[0] == '\0';
}

uint64_t stream_status_age_ms(const struct service_status *node, uint64_t now_ms)
{
    const uint64_t age_ms = flow_age_of(node, now_ms);
    if (node->consensus.role == CONSENSUS_LEADER)
        return has_quorum(node) && age_ms <= FRESH_MS ? 0 : age_ms;
    /* A follower may hear its leader and still be far behind it. */
    return node->replay_lag_ms != UINT64_MAX && node->replay_lag_ms > age_ms ? node->replay_lag_ms : age_ms;
}

static bool is_connected(const struct consensus_status *status, uint64_t node_id)
{
    for (uint32_t i = 0; i < status->member_count; i++)
        if (status->members[i].node_id == node_id)
            return status->members[i].connected;
    return false;
}

static const struct field other_fields[] = {
    SHAPE_TEXT("name"),
    SHAPE_TEXT("url", .help = "its tls.advertise_url, or else its api.advertise_url", OR_NULL)};
static const struct schema other_shape = SHAPE("other node", other_fields);

#define FACTS(ROW)                                                                                           \
    ROW(TEXT, "cluster", json_string(label.name))                                                            \
    ROW(WORD, "colour", json_string(label_colour_names[label.colour]), label_colour_names)                   \
    ROW(TEXT, "node", json_string(node->name))                                                               \
    ROW(TEXT, "build", json_sprintf("%s+%s", service_version(), service_commit()))                           \
    ROW(COUNT, "index", status_u64(node->consensus.applied_index), .help = "applied at this node")           \
    ROW(TEXT, "leader", status_text(node->leader_name), OR_NULL)                                             \
    ROW(YES_NO, "quorum", json_boolean(has_quorum(node)))                                                    \
    ROW(TEXTS, "missing", missing, .help = "members that this node doesn't reach")                           \
    ROW(LIST, "others", others, other_shape)
static const struct field status_fields[] = {
    FACTS(DESCRIBED) SHAPE_COUNT("age_ms", .help = "how old all this may be; null: unknown", OR_NULL)};
const struct schema stream_status_shape = SHAPE("status event", status_fields);

static json_t *facts_json(const struct service_status *node)
{
    const struct cluster_label label = cluster_shown(node, &node->label);
    json_t *json = json_object(), *missing = json_array(), *others = json_array();
    for (uint32_t i = 0; i < node->member_count; i++) {
        const char *name = node->members[i].name, *url = node->members[i].browser_url;
        if (node->members[i].node_id == node->consensus.node_id)
            continue;
        json_array_append_new(others, json_pack("{s:s, s:o}", "name", name, "url",
                                                status_text(url[0] ? url : node->members[i].url)));
        if (!is_connected(&node->consensus, node->members[i].node_id))
            json_array_append_new(missing, json_string(name));
    }
    FACTS(SHOWN)
    return json;
}

/** @return to be freed */
static char *frame_data(json_t *facts, uint64_t age_ms)
{
    json_t *json = json_copy(facts);
    json_object_set_new(json, "age_ms", status_u64(age_ms));
    char *data = json_dumps(json, JSON_COMPACT);
    CHECK(data != NULL, "a status is text and numbers");
    json_decref(json);
    return data;
}

void status_frame_renew(struct stream_hub *hub)
{
    struct status_frame *self = &hub->status;
    const uint64_t now_ms = clock_monotonic_ms();
    if (self->readers == 0 || now_ms < self->made_ms + STREAM_STATUS_GAP_MS)
        return;
    const bool is_due = atomic_exchange(&self->awaited, false) || now_ms >= self->made_ms + STREAM_STATUS_MS;
    struct service_status *node = memory_zero(1, sizeof *node);
    service_status(hub->service, node);
    json_t *facts = facts_json(node);
    if (is_due || !json_equal(facts, self->facts)) {
        char *data = frame_data(facts, stream_status_age_ms(node, service_now_ms(hub->service)));
        self->made_ms = now_ms;
        pthread_mutex_lock(&hub->lock);
        free(self->data);
        self->data = data;
        self->number++;
        pthread_mutex_unlock(&hub->lock);
    }
    json_decref(self->facts);
    self->facts = facts;
    free(node);
}

void status_frame_done(struct status_frame *self)
{
    json_decref(self->facts);
    free(self->data);
}

/* --- one stream (under the hub's lock) --- */

void status_reader_begin(struct stream *self)
{
    self->status_number = self->hub->status.number; /* the last frame may be hours old */
    self->hub->status.readers++;
    self->hub->status.awaited = true;
}

bool status_is_due(const struct stream *self)
{
    return self->filter.status != STREAM_STATUS_NONE && self->status_number < self->hub->status.number;
}

void status_say(struct stream *self)
{
    self->status_number = self->hub->status.number;
    bytes_printf(&self->out, "event: status\ndata: %s\n\n", self->hub->status.data);
}
