#include "node/second_opinion.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/logger.h"
#include "node/client/canvass.h"
#include "node/flags/active_switches.h"
#include "node/flags/local_switches.h"
#include "node/requests/status.h"

#define ASK_FROM_LAG_MS 1000u /* before it is stale, so that the answers are there by then */
#define ASK_EVERY_MS    500u
#define ASK_TIMEOUT_MS  2000u
#define ANSWER_VALID_MS 2500u

struct second_opinion {
    struct service *service;
    struct local_switches *switches;
    struct canvass canvass;
    uint64_t asked[NODES_MAX]; /* the node at each place of the canvass */
    uint64_t next_ms;
    uint64_t told_version; /* of the switches */
    enum node_freshness freshness;
};

static void take_answer(struct second_opinion *self, uint64_t node_id, const struct active_switches *answer)
{
    struct service *service = self->service;
    if (strcmp(answer->cluster_id, service->now.cluster_id) != 0 ||
        answer->generation != service->now.generation)
        return;
    if (answer->current) {
        service->current_peer.node_id = node_id;
        service->current_peer.until_ms = clock_now_ms(&service->clock) + ANSWER_VALID_MS;
    }
    for (size_t i = 0; i < answer->switch_count && answer->index > service->applied_index; i++)
        if (local_switches_adopt(self->switches, &answer->switches[i], answer->index, service->applied_index))
            log_warn("flags", "obeying a kill switch that another node reports", "switch=%s node=%s",
                     answer->switches[i].name, member_name(service, node_id));
    local_switches_note_test(self->switches, answer->test_switch);
    agenda_note_news(&service->agenda);
}

static void on_answer(void *context, uint32_t place, const struct canvass_answer *answer)
{
    struct second_opinion *self = context;
    struct active_switches read = {0};
    struct error error = {0};
    if (self->service->current_peer.node_id == self->asked[place])
        self->service->current_peer.until_ms = 0;
    if (!answer->is_ok || answer->json == NULL)
        return;
    SCOPED_ARENA(arena, ACTIVE_SWITCHES_BYTES_MAX);
    if (schema_from_json(&active_switches_schema, answer->json, &arena, &read, &error) == ERROR_OK)
        take_answer(self, self->asked[place], &read);
}

static void ask_members(struct second_opinion *self)
{
    struct service *service = self->service;
    for (uint32_t i = 0; i < service->now.member_count; i++) {
        const uint64_t node_id = service->now.members[i].node_id;
        const struct client_request request = {.base = member_url(service, node_id),
                                               .path = ACTIVE_SWITCHES_PATH,
                                               .timeout_ms = ASK_TIMEOUT_MS,
                                               .answer_bytes_max = ACTIVE_SWITCHES_BYTES_MAX / 2};
        struct error error = {0};
        if (node_id == service->now.node_id || request.base[0] == '\0' || canvass_is_open(&self->canvass, i))
            continue;
        self->asked[i] = node_id;
        (void)!canvass_ask(&self->canvass, service->client, i, &request,
                           &error); /* the next round tries again */
    }
}

/* Hosts and flag streams look again, and so learn of the change. */
static void note_freshness(struct second_opinion *self)
{
    const struct consensus_status *now = &self->service->now;
    const enum node_freshness freshness = status_freshness(self->service);
    if (freshness == self->freshness)
        return;
    if (freshness == NODE_CURRENT)
        log_info("node", "this node is current again", "applied=%" PRIu64, now->applied_index);
    else if (self->freshness == NODE_CURRENT)
        log_warn("node", "this node is stale", "applied=%" PRIu64 " hears_leader=%s disk_busy_ms=%" PRIu64,
                 now->applied_index, now->quorum ? "yes" : "no", now->disk_busy_ms);
    self->freshness = freshness;
    local_switches_touch(self->switches);
}

bool second_opinion_turn(struct second_opinion *self)
{
    const struct service *service = self->service;
    const uint64_t now_ms = clock_now_ms(&service->clock), told_version = self->told_version;
    if (!service->joined || service->stopping)
        return false;
    note_freshness(self);
    if (service->now.lag_ms >= ASK_FROM_LAG_MS && now_ms >= self->next_ms && !service->copy &&
        !service->now.removed) {
        self->next_ms = now_ms + ASK_EVERY_MS;
        ask_members(self);
    }
    self->told_version = local_switches_version(self->switches);
    return self->told_version != told_version;
}

struct second_opinion *second_opinion_open(struct service *service, struct local_switches *switches)
{
    struct second_opinion *self = memory_zero(1, sizeof *self);
    self->service = service;
    self->switches = switches;
    canvass_init(&self->canvass, on_answer, self);
    return self;
}

void second_opinion_close(struct second_opinion *self)
{
    free(self); /* the client has ended its calls */
}
