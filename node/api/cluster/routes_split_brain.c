/* Split brain: what this node says of itself and of others, and the search through all nodes' words. */
#include <jansson.h>
#include <string.h>

#include "base/bytes.h"
#include "node/api/answers.h"
#include "node/api/routes.h"
#include "node/http/body.h"
#include "node/http/flow.h"
#include "node/http/problem.h"
#include "node/http/router.h"
#include "node/http/status.h"

/* Fuzzed by: route */

/* --- what this node says --- */

static void add_membership(struct request *request, const struct consensus_status *status,
                           struct detect_statement *out)
{
    out->members = arena_new(&request->arena, NODES_MAX * sizeof out->members[0]);
    for (uint32_t i = 0; i < status->member_count; i++)
        out->members[out->member_count++] =
            (struct detect_member){status->members[i].node_id, status->members[i].role};
}

static void add_witness(struct request *request, uint64_t now_ms, struct detect_statement *out)
{
    struct detect_witness *witness = arena_new(&request->arena, sizeof *witness);
    service_witness(request->service, witness);
    out->incarnation = witness->incarnation;
    out->held = witness->held;
    out->held_count = witness->held_count;
    out->refusals = arena_new(&request->arena, DETECT_REFUSALS_MAX * sizeof out->refusals[0]);
    for (uint32_t i = 0; i < witness->refused_count; i++) {
        const struct detect_refused *refused = &witness->refused[i];
        out->refusals[out->refusal_count++] =
            (struct detect_refusal){.why = refused->why,
                                    .node_id = refused->node_id,
                                    .cluster_id = refused->cluster_id,
                                    .generation = refused->generation,
                                    .address = refused->address,
                                    .ago_ms = now_ms > refused->at_ms ? now_ms - refused->at_ms : 0,
                                    .times = refused->times,
                                    .name = refused->name};
    }
}

static enum error_code add_epochs(struct request *request, struct view *view, struct detect_statement *out,
                                  struct error *error)
{
    json_t *rows = NULL, *row;
    size_t i;
    const enum error_code code = view_epochs(view, DETECT_EPOCHS_MAX, &rows, error);
    if (code != ERROR_OK)
        return code;
    out->epochs = arena_new(&request->arena, DETECT_EPOCHS_MAX * sizeof out->epochs[0]);
    json_array_foreach(rows, i, row)
    {
        uint8_t id[8];
        if (!hex_decode(json_string_value(json_object_get(row, "node_id")), id, sizeof id))
            continue;
        out->epochs[out->epoch_count++] =
            (struct detect_epoch){.term = (uint64_t)json_integer_value(json_object_get(row, "term")),
                                  .node_id = get_u64(id),
                                  .index = (uint64_t)json_integer_value(json_object_get(row, "index"))};
    }
    json_decref(rows);
    return ERROR_OK;
}

/** What isn't kept is left out. */
static void add_digest(struct request *request, struct view *view, uint64_t index,
                       struct detect_statement *out)
{
    struct error error = {0};
    for (size_t i = 0; i < out->digest_count; i++)
        if (out->digests[i].index == index)
            return;
    uint8_t *digest = arena_new(&request->arena, DIGEST_BYTES);
    if (out->digest_count < DETECT_DIGESTS_MAX && view_digest(view, index, digest, &error) == ERROR_OK)
        out->digests[out->digest_count++] = (struct detect_digest){index, span_of(digest, DIGEST_BYTES)};
}

/** Two nodes that are any distance apart must have an index in common: of every power of two, the last two
 * multiples. Between `from` and `to` as many as fit, at the same places whoever is asked. */
static void add_digests(struct request *request, struct view *view, uint64_t from, uint64_t to,
                        struct detect_statement *out)
{
    const uint64_t last = view_index(view) / FSM_DIGEST_EVERY, first = from / FSM_DIGEST_EVERY;
    const uint64_t wanted = DETECT_DIGESTS_MAX / 4, between = to / FSM_DIGEST_EVERY - first;
    out->digests = arena_new(&request->arena, DETECT_DIGESTS_MAX * sizeof out->digests[0]);
    add_digest(request, view, view_index(view), out);
    if (to > from)
        for (uint64_t i = 1; i <= wanted; i++)
            add_digest(request, view, (first + (between * i + wanted - 1) / wanted) * FSM_DIGEST_EVERY, out);
    for (uint64_t step = 1; step <= last; step *= 2)
        for (uint64_t back = 0; back < 2 && last / step > back; back++)
            add_digest(request, view, (last / step - back) * step * FSM_DIGEST_EVERY, out);
}

static void internal_statement(struct request *request)
{
    const struct service_status *node = status_take(request);
    const struct consensus_status *status = &node->consensus;
    const uint64_t now_ms = service_now_ms(request->service);
    struct error error = {0};
    uint64_t from = 0, to = 0;
    struct view *view = NULL;
    struct detect_statement said = {.name = node->name,
                                    .node_id = status->node_id,
                                    .process = node->process,
                                    .cluster_id = status->cluster_id[0] ? status->cluster_id : NULL,
                                    .generation = status->generation,
                                    .fenced = node->fenced && node->fenced[0] ? node->fenced : NULL,
                                    .age_ms = now_ms - node->monotonic_ms + 1, /* of rounded milliseconds */
                                    .term = status->term,
                                    .leader_id = status->leader_id,
                                    .leads = status_leads(node),
                                    .quorum = status->quorum,
                                    .last_index = status->last_index,
                                    .commit_index = status->commit_index,
                                    .configuration_index = status->configuration_index};
    enum error_code code = query_u64(request, "digest_from", &from, &error);
    if (code == ERROR_OK)
        code = query_u64(request, "digest_to", &to, &error);
    if (code != ERROR_OK) {
        problem_error(request, &error);
        return;
    }
    add_membership(request, status, &said);
    add_witness(request, now_ms, &said);
    if (service_view(request->service, &view, &error) == ERROR_OK) { /* else it has no state to tell of */
        said.applied_index = view_index(view);
        code = add_epochs(request, view, &said, &error);
        add_digests(request, view, from, to, &said);
        if (said.epoch_count > 0 && said.epochs[0].term > said.term)
            said.leads = false; /* the state is newer than the status: it has heard of its successor */
        service_view_close(request->service, view);
    }
    if (code != ERROR_OK)
        problem_error(request, &error);
    else
        answer_json(request, 200, schema_to_json(&detect_statement_schema, &said));
}

/* --- the search --- */

struct split_brain_body {
    const char *reason;
};
static const struct field split_brain_fields[] = {
    {.name = "reason",
     .type = FIELD_TEXT,
     .offset = offsetof(struct split_brain_body, reason),
     .max = REASON_BYTES_MAX},
};
static const struct schema split_brain_schema =
    SCHEMA("split-brain detection", struct split_brain_body, split_brain_fields);

static void search(struct request *request, bool commit)
{
    json_t *body =
        json_pack("{s:b, s:O?}", "commit", commit, "reason", json_object_get(request->json, "reason"));
    request_act(request, SERVICE_SPLIT_BRAIN, body, flow_act_answer);
    json_decref(body);
}

static void split_brain_look(struct request *request)
{
    search(request, false);
}

static void split_brain_detect(struct request *request)
{
    if (body_take(request, &split_brain_schema) != NULL)
        search(request, true);
}

static const char *const strategy_names[] = {"promote-leader", "manual-reconcile", "resync-node"};
struct recover_body {
    uint32_t strategy;
    const char *reason, *node;
    bool force;
};
#define AT(name_of_it) ((uint32_t)offsetof(struct recover_body, name_of_it))
static const struct field recover_fields[] = {
    {.name = "strategy",
     .type = FIELD_ENUM,
     .offset = AT(strategy),
     .required = true,
     .names = strategy_names,
     .names_count = sizeof strategy_names / sizeof strategy_names[0]},
    {.name = "reason", .type = FIELD_TEXT, .offset = AT(reason), .required = true, .max = REASON_BYTES_MAX},
    {.name = "node",
     .type = FIELD_NAME,
     .offset = AT(node),
     .help = "of resync-node: a name or 16 hex digits"},
    {.name = "force", .type = FIELD_BOOL, .offset = AT(force), .help = "though nothing was found"},
};
static const struct schema recover_schema =
    SCHEMA("split brain recovery", struct recover_body, recover_fields);

static void ha_recover(struct request *request)
{
    const struct recover_body *body = body_take(request, request->route->body);
    if (body == NULL)
        return;
    const bool looks_only = strcmp(strategy_names[body->strategy], "manual-reconcile") == 0;
    request_act(request, looks_only ? SERVICE_RECONCILE : SERVICE_RECOVER, request->json, flow_act_answer);
}

struct rejoin_body {
    const char *cluster_id;
    uint64_t generation, node_id;
    const char **urls;
    size_t url_count;
};
#undef AT
#define AT(member) ((uint32_t)offsetof(struct rejoin_body, member))
static const struct field rejoin_fields[] = {
    {.name = "cluster_id",
     .type = FIELD_TEXT,
     .offset = AT(cluster_id),
     .required = true,
     .max = CLUSTER_ID_BYTES - 1},
    {.name = "generation", .type = FIELD_U64, .offset = AT(generation), .required = true, .min = 1},
    {.name = "node_id", .type = FIELD_U64, .offset = AT(node_id), .required = true, .min = 1},
    {.name = "urls",
     .type = FIELD_TEXTS,
     .offset = AT(urls),
     .count_offset = AT(url_count),
     .required = true,
     .max = NODES_MAX},
};
static const struct schema rejoin_schema = SCHEMA("rejoin", struct rejoin_body, rejoin_fields);

const struct route split_brain_routes[] = {
    ACT("GET", "/v1/ha/split-brain", split_brain_look, .id = "get_split_brain",
        .about = "Asks every known node for its view, and checks for conflicts; changes nothing.",
        ANSWERS(&ha_split_brain_shape)),
    ACT("POST", "/v1/ha/split-brain/detect", split_brain_detect, .id = "detect_split_brain",
        .about = "The same search; a new finding is recorded once, while there is a quorum.",
        .body = &split_brain_schema, ANSWERS(&ha_split_brain_shape), EXAMPLE("{}")),
    ACT("POST", "/v1/ha/split-brain/recover", ha_recover, .id = "recover_split_brain",
        .about = "Ends a split brain: the newer leader is confirmed, or a node on the losing side rejoins.",
        .body = &recover_schema, ANSWERS(&ha_recovered_shape),
        EXAMPLE("{\"strategy\": \"resync-node\", \"node\": \"n2\", \"reason\": \"it came back after its "
                "quorum was "
                "forced elsewhere\"}")),
    ACT("POST", "/v1/internal/rejoin", flow_act, .act = SERVICE_REJOIN, .id = "rejoin_node",
        .about = "Between nodes: this node archives its data and rejoins.", .body = &rejoin_schema,
        ANSWERS(&rejoining_shape),
        EXAMPLE(
            "{\"cluster_id\": \"0123456789abcdef0123456789abcdef\", \"generation\": 2, \"node_id\": 4711, "
            "\"urls\": [\"http://127.0.0.1:7101\"]}")),
    LOCAL("/v1/internal/statement", internal_statement, .query = "digest_from digest_to",
          .id = "get_statement", .about = "Between nodes: this node's view of itself and of the others.",
          ANSWERS(&detect_statement_schema)),
    {0},
};
