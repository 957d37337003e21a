#include "node/offline/peer_survey.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "base/check.h"
#include "node/client/canvass.h"
#include "node/requests/internal.h"
#include "node/security/identity.h"

#define ASK_MS        2000u
#define MEMBERS_ARENA (16u << 20)

/* --- who there is --- */

static struct peer *member_of(struct peer_survey *self, uint64_t node_id)
{
    for (uint32_t i = 0; i < self->count; i++)
        if (self->members[i].node_id == node_id)
            return &self->members[i];
    if (self->count == sizeof self->members / sizeof self->members[0])
        return NULL;
    struct peer *member = &self->members[self->count++];
    *member = (struct peer){.node_id = node_id};
    snprintf(member->name, sizeof member->name, "%016" PRIx64, node_id);
    return member;
}

void peer_survey_add_recorded(struct view *view, uint64_t own_id, struct peer_survey *out)
{
    struct member_info *rows = NULL;
    struct error error = {0};
    uint32_t count = 0;
    SCOPED_ARENA(arena, MEMBERS_ARENA);
    if (view_member_list(view, &arena, &rows, &count, &error) != ERROR_OK)
        count = 0; /* the log names them, too */
    for (uint32_t i = 0; i < count; i++) {
        struct peer *member =
            rows[i].removed || rows[i].node_id == own_id ? NULL : member_of(out, rows[i].node_id);
        if (!member)
            continue;
        snprintf(member->name, sizeof member->name, "%s", rows[i].name);
        snprintf(member->url, sizeof member->url, "%s", rows[i].url ? rows[i].url : "");
        if (rows[i].address && rows[i].address[0])
            snprintf(member->address, sizeof member->address, "%s", rows[i].address);
    }
}

static bool has_url(const struct peer_survey *self, const char *url)
{
    for (uint32_t i = 0; i < self->count; i++)
        if (strcmp(self->members[i].url, url) == 0)
            return true;
    return false;
}

static int by_name(const void *a, const void *b)
{
    const struct peer *one = a, *other = b;
    return strcmp(one->name, other->name);
}

void peer_survey_list(const struct service *service, const struct consensus_survey *survey,
                      struct peer_survey *out)
{
    struct view *view = state_view(service->state);
    peer_survey_list_from(service->config, view, consensus_node_id(service->consensus), survey, out);
    state_view_close(service->state, view);
}

void peer_survey_list_from(const struct config *config, struct view *view, uint64_t own_id,
                           const struct consensus_survey *survey, struct peer_survey *out)
{
    out->count = 0;
    for (uint32_t i = 0; i < survey->member_count; i++) {
        struct peer *member =
            survey->members[i].node_id == own_id ? NULL : member_of(out, survey->members[i].node_id);
        if (!member)
            continue;
        snprintf(member->address, sizeof member->address, "%s", survey->members[i].address);
        member->voter = survey->members[i].role == MEMBER_VOTER;
    }
    peer_survey_add_recorded(view, own_id, out);
    qsort(out->members, out->count, sizeof out->members[0], by_name);
    peer_survey_add_configured(config, out);
}

void peer_survey_add_configured(const struct config *config, struct peer_survey *out)
{
    for (uint32_t i = 0; i < config->join_count; i++) {
        const char *url = config->join[i];
        if (has_url(out, url) || strcmp(url, config->api_advertise_url) == 0 ||
            out->count == sizeof out->members / sizeof out->members[0])
            continue;
        struct peer *member = &out->members[out->count++];
        *member = (struct peer){0};
        snprintf(member->name, sizeof member->name, "%s", url);
        snprintf(member->url, sizeof member->url, "%s", url);
    }
}

/* --- asking --- */

struct asking {
    struct peer *members;
    const char *cluster_id;
};

/* The wire doesn't speak HTTP. It is enough that something accepted the connection. */
static void on_wire_answer(void *context, uint32_t place, const struct canvass_answer *answer)
{
    const struct asking *asking = context;
    struct peer *member = &asking->members[place];
    if (answer->http->error != ERROR_OK && !answer->http->sent)
        return;
    member->answers = true;
    snprintf(member->how, sizeof member->how, "its wire port is open, %s", member->address);
}

static void on_status(void *context, uint32_t place, const struct canvass_answer *answer)
{
    const struct asking *asking = context;
    struct peer *member = &asking->members[place];
    const char *cluster_id = json_string_value(json_object_get(answer->json, "cluster_id"));
    const uint64_t generation = (uint64_t)json_integer_value(json_object_get(answer->json, "generation"));
    if (!cluster_id || strcmp(cluster_id, asking->cluster_id) != 0)
        return;
    member->answers = true;
    if (generation > member->generation)
        member->generation = generation;
    snprintf(member->how, sizeof member->how, "%s", member->url);
}

static void ask_status(struct canvass *canvass, struct client *client, uint32_t place, const char *scheme,
                       const char *address)
{
    struct error error = {0};
    char base[ADDRESS_BYTES_MAX + 8];
    snprintf(base, sizeof base, "%s%s", scheme, address);
    const struct client_request request = {.base = base, .path = "/v1/ha/status", .timeout_ms = ASK_MS};
    if (address[0])
        (void)!canvass_ask(canvass, client, place, &request, &error);
}

enum error_code peer_survey_ask(struct uv_loop_s *loop, const struct config *config, const char *cluster_id,
                                struct peer_survey *self, struct error *error)
{
    struct identity *identity = NULL;
    if (identity_open(config, &identity, error) != ERROR_OK)
        return error->code;
    struct asking asking = {.members = self->members, .cluster_id = cluster_id};
    struct canvass wires, statuses;
    canvass_init(&wires, on_wire_answer, &asking);
    canvass_init(&statuses, on_status, &asking);
    struct client *client = client_open(loop, identity_tls(identity));
    /* The wire's port in the clear, whatever it speaks: that somebody takes the connection is enough, and a node
     * that hangs takes it, too. */
    struct client *plain = client_open(loop, NULL);
    for (uint32_t i = 0; i < self->count; i++) {
        ask_status(&wires, plain, i, "http://", self->members[i].address);
        ask_status(&statuses, client, i, "", self->members[i].url);
    }
    while (!canvass_is_over(&wires) || !canvass_is_over(&statuses))
        uv_run(loop, UV_RUN_ONCE);
    client_close(client);
    client_close(plain);
    identity_close(identity);
    return ERROR_OK;
}
