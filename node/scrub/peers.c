#include "node/scrub/peers.h"

#include <string.h>

#include "node/requests/status.h"

/* Fuzzed by: route */

#define ASK_TIMEOUT_MS     2000u
#define REPORT_ARENA_BYTES (64u * 1024u)

static struct peer *find_peer(struct peers *self, uint64_t node_id)
{
    for (struct peer *peer = self->all; peer < self->all + NODES_MAX; peer++)
        if (peer->node_id == node_id)
            return peer;
    return NULL;
}

void peers_refresh(struct peers *self)
{
    const struct consensus_status *now = &self->service->now;
    for (struct peer *peer = self->all; peer < self->all + NODES_MAX; peer++)
        if (peer->node_id != 0 && member_configured(self->service, peer->node_id) == NULL)
            *peer = (struct peer){0};
    for (uint32_t i = 0; i < now->member_count; i++) {
        const uint64_t node_id = now->members[i].node_id;
        struct peer *place = node_id == now->node_id || find_peer(self, node_id) ? NULL : find_peer(self, 0);
        if (place != NULL)
            place->node_id = node_id;
    }
}

static struct peer *find_sender(struct peers *self, const struct scrub_report *report)
{
    const struct consensus_status *now = &self->service->now;
    const uint64_t node_id = get_u64(report->node_id.data);
    if (node_id == 0 || report->cluster_id == NULL || strcmp(report->cluster_id, now->cluster_id) != 0 ||
        report->generation != now->generation)
        return NULL;
    return find_peer(self, node_id);
}

bool peers_hear(struct peers *self, const struct json_t *json)
{
    struct scrub_report report = {0};
    struct error error = {0};
    struct peer *peer = NULL;
    SCOPED_ARENA(arena, REPORT_ARENA_BYTES);
    if (schema_from_json(&scrub_report_schema, json, &arena, &report, &error) == ERROR_OK)
        peer = find_sender(self, &report);
    if (peer != NULL) {
        peer->stage = (enum scrub_stage)report.stage;
        peer->round = report.round;
        peer->index = report.index;
        peer->applied_index = report.applied_index;
        peer->trouble = (struct node_trouble){.node_id = peer->node_id, .kind = report.trouble};
        (void)text_print(peer->trouble.why, sizeof peer->trouble.why, "%s", report.why ? report.why : "");
        self->on_report(self->context, peer, &report);
        agenda_note_news(&self->service->agenda);
    }
    return peer != NULL;
}

/* A node that is silent keeps its trouble. */
static void on_answer(void *context, uint32_t place, const struct canvass_answer *answer)
{
    struct peers *self = context;
    if (answer->is_ok && answer->json != NULL && peers_hear(self, answer->json))
        return;
    self->all[place].stage = SCRUB_OUT;
    agenda_note_news(&self->service->agenda);
}

void peers_tell(struct peers *self, const struct json_t *report)
{
    canvass_cancel(&self->canvass);
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        struct error error = {0};
        if (self->all[i].node_id == 0)
            continue;
        const struct client_request request = {.base = member_url(self->service, self->all[i].node_id),
                                               .path = SCRUB_REPORT_PATH,
                                               .json = report,
                                               .timeout_ms = ASK_TIMEOUT_MS};
        if (request.base[0] == '\0' ||
            canvass_ask(&self->canvass, self->service->client, i, &request, &error) != ERROR_OK)
            self->all[i].stage = SCRUB_OUT;
    }
}

bool peers_have_answered(const struct peers *self)
{
    return canvass_is_over(&self->canvass);
}

void peers_init(struct peers *self, struct service *service,
                void (*on_report)(void *context, struct peer *peer, const struct scrub_report *report),
                void *context)
{
    *self = (struct peers){.service = service, .on_report = on_report, .context = context};
    canvass_init(&self->canvass, on_answer, self);
}
