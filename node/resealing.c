#include "node/resealing.h"

#include "base/crypto/sealing.h"
#include "base/crypto/tls.h"
#include "base/hash.h"
#include "fsm/access/issuer.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/sealed.h"
#include "fsm/trail/alert.h"
#include "node/node_internal.h"
#include "node/renewal.h"
#include "node/requests/change.h"
#include "node/requests/status.h"
#include "node/security/identity.h"

#define LOOK_MS     1000u
#define ARENA_BYTES (8u << 20)

struct look {
    struct node *node;
    const struct authority *authority;
    struct reader reader;
    struct arena arena;
};

/* The next scan of the state finds whatever wasn't committed. */
static void on_committed(void *context, const struct outcome *outcome)
{
    struct resealing *self = context;
    (void)outcome;
    self->under_way--;
    self->index = 0;
}

static void propose(const struct look *look, struct own_command command)
{
    look->node->resealing.under_way++;
    change_by_node(&look->node->service, command, "", on_committed, &look->node->resealing);
}

/* @param value  may be NULL */
static struct span seal_text(struct look *look, const char *binding, const char *value)
{
    char seed[33];
    random_id(seed);
    return value != NULL ? sealing_seal(look->authority, LEVEL_8, binding, seed, value, &look->arena)
                         : (struct span){0};
}

static void seal_targets(struct look *look)
{
    struct alert_target all[ALERT_TARGETS_MAX];
    const uint32_t count = alert_targets(look->reader, &look->arena, all);
    for (const struct alert_target *one = all; one < all + count; one++) {
        if (one->sealed_url.bytes > 0)
            continue;
        const struct alert_seal body = {
            one->name, one->number, seal_text(look, alert_bind_url(one->name, &look->arena), one->url),
            seal_text(look, alert_bind_secret(one->name, &look->arena), one->secret)};
        propose(look, OWN_COMMAND(alert_target_seal_command, body));
    }
}

static void seal_issuers(struct look *look)
{
    struct issuer all[ISSUERS_MAX];
    const uint32_t count = issuers_read(look->reader, &look->arena, all);
    for (const struct issuer *one = all; one < all + count; one++) {
        if (one->client_secret == NULL)
            continue;
        const struct issuer_seal body = {
            one->name, one->version,
            seal_text(look, issuer_bind(one->name, &look->arena), one->client_secret)};
        propose(look, OWN_COMMAND(issuer_seal_command, body));
    }
}

/* Only settings and the older keys themselves were encrypted below level 8. */
static void keep_text_keys(struct look *look)
{
    const struct store_key scopes = settings_scope_key("", "");
    const struct span before = sealed_read_older_keys(look->reader, &look->arena);
    uint8_t digest[DIGEST_BYTES];
    if (before.bytes == 0 && !reader_has_prefix(look->reader, &scopes))
        return;
    hash_once(before.data, before.bytes, digest);
    const struct authority_keep body = {span_of(digest, sizeof digest),
                                        sealing_keep_text_keys(look->authority, before, &look->arena)};
    if (body.older_keys.bytes > 0)
        propose(look, OWN_COMMAND(authority_keep_command, body));
}

/* A member without security has no key, and could lead. */
static bool may_seal(const struct node *node)
{
    const struct service *service = &node->service;
    return node->identity != NULL && service->joined && !service->stopping && !service->consensus_closed &&
           service->level >= LEVEL_8 && service->now.leader_id != 0 &&
           !tls_allows_plain(identity_tls(node->identity));
}

void resealing_turn(struct node *node)
{
    struct resealing *self = &node->resealing;
    struct service *service = &node->service;
    const uint64_t now_ms = clock_now_ms(&service->clock);
    if (!may_seal(node) || self->under_way > 0 || self->index == service->applied_index ||
        (now_ms < self->at_ms && self->level == service->level) || !renewal_has_current(node))
        return;
    *self = (struct resealing){
        .index = service->applied_index, .at_ms = now_ms + LOOK_MS, .level = service->level};
    struct view *view = state_view(service->state);
    struct look look = {
        .node = node, .authority = identity_authority(node->identity), .reader = view_reader(view)};
    arena_init(&look.arena, ARENA_BYTES);
    keep_text_keys(&look);
    if (service->now.leader_id == service->now.node_id) {
        seal_targets(&look);
        seal_issuers(&look);
    }
    arena_done(&look.arena);
    state_view_close(service->state, view);
}
