#include "node/removal.h"

#include <string.h>

#include "base/logger.h"
#include "fsm/cluster/leadership.h"
#include "node/requests/change.h"
#include "node/requests/status.h"
#include "node/split_brain/rejoin.h"

/* In election timeouts. A leader waits for at least ten before it removes a voter by itself. */
#define RECENT_TIMEOUTS 5u
#define STALE_TIMEOUTS                                                                                       \
    3u /* so long a leader that is long gone may seem to be there, by what waited in the sockets */
#define AGAIN_MS     5000u
#define CHANGE_ARENA (1u << 20)

static void note_contact(struct removal *self, const struct service *service, uint64_t now)
{
    const uint64_t timeout_ms = service->config->election_timeout_ms;
    const struct consensus_member *leader = member_configured(service, service->now.leader_id);
    if (self->turn_ms != 0 && now > self->turn_ms + RECENT_TIMEOUTS * timeout_ms)
        self->woke_ms = now;
    self->turn_ms = now;
    if (service->now.quorum && leader && leader->connected &&
        (self->woke_ms == 0 || now > self->woke_ms + STALE_TIMEOUTS * timeout_ms))
        self->contact_ms = now;
}

/** The wish stays open in this node's state, since nothing reaches it after its removal. So one from before this start
 * doesn't count: it would keep the node out for good. */
static bool was_sent_away(const struct removal *self, struct service *service)
{
    struct member_change change;
    struct error error = {0};
    if (!service->state || service->now.state_lost)
        return false;
    SCOPED_ARENA(arena, CHANGE_ARENA);
    struct view *view = state_view(service->state);
    const bool sent = view_member_change(view, 0, &arena, &change, &error) == ERROR_OK &&
                      change.index > self->start_index && change.node_id == service->now.node_id &&
                      (change.kind == MEMBER_CHANGE_REMOVE || change.kind == MEMBER_CHANGE_REPLACE) &&
                      change.principal && strcmp(change.principal, SYSTEM_PRINCIPAL) != 0;
    state_view_close(service->state, view);
    return sent;
}

static uint32_t add_url(const char *urls[CONFIG_JOIN_MAX], uint32_t count, const char *url)
{
    for (uint32_t i = 0; i < count; i++)
        if (strcmp(urls[i], url) == 0)
            return count;
    if (count < CONFIG_JOIN_MAX && url[0])
        urls[count++] = url;
    return count;
}

/** The members that it knew are asked, too: those in `join` may all have been removed with it. */
static enum error_code plan_rejoin(const struct service *service, struct error *error)
{
    const char *urls[CONFIG_JOIN_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < service->config->join_count; i++)
        count = add_url(urls, count, service->config->join[i]);
    for (const struct member_row *row = NULL; (row = members_next(&service->members, row));)
        if (row->node_id != service->now.node_id)
            count = add_url(urls, count, row->url);
    return rejoin_ask(service->config->data_dir, service->now.cluster_id, urls, count, error);
}

void removal_turn(struct removal *self, struct service *service)
{
    const struct config *config = service->config;
    const uint64_t now = clock_now_ms(&service->clock);
    struct error error = {0};
    if (!config->rejoin_when_removed || service->stopping || self->stays_out)
        return;
    if (self->turn_ms == 0)
        self->start_index = service->now.last_index;
    note_contact(self, service, now);
    if (!service->now.removed || now < self->again_ms)
        return;
    self->stays_out = was_sent_away(self, service) ||
                      (self->contact_ms != 0 &&
                       now < self->contact_ms + RECENT_TIMEOUTS * (uint64_t)config->election_timeout_ms);
    if (self->stays_out) {
        log_warn("join",
                 "this node was removed while it took part: it joins again only when it is started again",
                 "name=%s", config->name);
        return;
    }
    self->again_ms = now + AGAIN_MS;
    if (plan_rejoin(service, &error) != ERROR_OK)
        log_error("join", "can't set the old data aside; this is tried again", "error=\"%s\"", error.message);
    if (error.code == ERROR_OK || error.code == ERROR_UNKNOWN) /* the start finds out which */
        service->ends.again(service->ends.context);
}
