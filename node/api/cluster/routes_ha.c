/* The cluster as this node sees it, and the acts on it. The reads never wait for anyone. */
#include <inttypes.h>
#include <jansson.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/schema/json_text.h"
#include "base/schema/schema.h"
#include "fsm/access/roles.h"
#include "fsm/answers.h"
#include "fsm/cluster/leadership.h"
#include "fsm/fleet/agents.h"
#include "node/api/answers.h"
#include "node/api/routes.h"
#include "node/http/body.h"
#include "node/http/flow.h"
#include "node/http/problem.h"
#include "node/http/router.h"
#include "node/http/status.h"
#include "node/requests/margin.h"

static const char *role_of(const struct service_status *node)
{
    const struct consensus_status *status = &node->consensus;
    if (status->role == CONSENSUS_LEADER)
        return "leader";
    for (uint32_t i = 0; i < status->member_count; i++)
        if (status->members[i].node_id == status->node_id && status->members[i].role != MEMBER_VOTER)
            return status->members[i].role == MEMBER_STANDBY ? "standby" : "spare";
    return status->role == CONSENSUS_CANDIDATE ? "candidate" : "follower";
}

/* Voters beside the leader: those that may follow it. While none is known, those beside this node. */
static json_int_t replica_count(const struct consensus_status *status)
{
    uint64_t leader_id = status->leader_id != 0 ? status->leader_id : status->node_id;
    json_int_t count = 0;
    for (uint32_t i = 0; i < status->member_count; i++)
        if (status->members[i].role == MEMBER_VOTER && status->members[i].node_id != leader_id)
            count++;
    return count;
}

/* --- what this node knows: tables of answers --- */

static const char *const lag_names[] = {"ok", "warning", "critical"};
static const char *const quorum_names[] = {"healthy", "degraded", "lost"};
static const char *const member_role_words[] = {"leader", "candidate", "follower", "standby", "spare"};

#define HOLDER(ROW)                                                                                          \
    ROW(TEXT, "holder_id", status_text(node->leader_name), OR_NULL)                                          \
    ROW(COUNT, "epoch", status_u64(node->consensus.term), .help = "its raft term")                           \
    ROW(TIME, "acquired_at", status_text(node->leader_acquired_at), OR_NULL)
static const struct field holder_fields[] = {HOLDER(DESCRIBED)};
static const struct schema holder_shape = SHAPE("leader", holder_fields);
static json_t *holder(const struct service_status *node)
{
    json_t *json = json_object();
    HOLDER(SHOWN)
    return json;
}

#define AUTHORITY(ROW)                                                                                       \
    ROW(YES_NO, "write_ready", json_boolean(node->cluster_write_ready))                                      \
    ROW(COUNT, "sync_replica_count", json_integer(node->sync_replica_count))
static const struct field authority_fields[] = {AUTHORITY(DESCRIBED)};
static const struct schema authority_shape = SHAPE("write authority", authority_fields);
static json_t *authority(const struct service_status *node)
{
    json_t *json = json_object();
    AUTHORITY(SHOWN)
    return json;
}

#define REPLICATION(ROW)                                                                                     \
    ROW(WORD, "lag_status", status_text(node->lag_status), lag_names, OR_NULL)                               \
    ROW(COUNT, "max_write_lag_ms", status_u64(node->write_lag_ms), OR_NULL)                                  \
    ROW(COUNT, "max_replay_lag_ms", status_u64(node->replay_lag_ms), OR_NULL)                                \
    ROW(COUNT, "replica_count", json_integer(replica_count(&node->consensus)))
static const struct field replication_fields[] = {REPLICATION(DESCRIBED)};
static const struct schema replication_shape = SHAPE("replication", replication_fields);
static json_t *replication(const struct service_status *node)
{
    json_t *json = json_object();
    REPLICATION(SHOWN)
    return json;
}

static const char *say_flaw(struct arena *arena, const struct service_status *node, struct flaw flaw)
{
    return flaw.text == NULL
               ? NULL
               : arena_printf(arena, "%s %s%s%s", status_name(arena, node, flaw.node_id), flaw.text,
                              flaw.other_id != 0 ? " " : "",
                              flaw.other_id != 0 ? status_name(arena, node, flaw.other_id) : "");
}

/* @return NULL: it can be stopped */
static const char *say_why_needed(struct arena *arena, const struct service_status *node,
                                  const struct consensus_member *member)
{
    const struct stop_judgement stop =
        margin_judge_stop(&node->consensus, margin_list_voters(&node->consensus), member->bit);
    if (!node->cluster_write_ready)
        return "the cluster takes no changes";
    if (stop.verdict == STOP_IS_SAFE)
        return NULL;
    return stop.flaw.text != NULL ? say_flaw(arena, node, stop.flaw) : "too few voters would be left";
}

#define MEMBER(ROW)                                                                                          \
    ROW(TEXT, "name", status_text(status_name(&request->arena, node, row->node_id)), OR_NULL)                \
    ROW(WORD, "role", json_string(member_role_names[role]), member_role_names)                               \
    ROW(TEXT, "url", status_text(url), OR_NULL)                                                              \
    ROW(TEXT, "address", status_text(row->address), OR_NULL)                                                 \
    ROW(YES_NO, "reachable", json_boolean(self || row->connected))                                           \
    ROW(COUNT, "applied_index",                                                                              \
        status_u64(self || row->applied_index != 0 ? row->applied_index : UINT64_MAX),                       \
        .help = "null: this node doesn't know", OR_NULL)                                                     \
    ROW(YES_NO, "leader", json_boolean(row->node_id == node->consensus.leader_id))                           \
    ROW(TEXT, "version", status_text(version), OR_NULL)                                                      \
    ROW(TEXT, "zone", status_text(row->zone), OR_NULL)                                                       \
    ROW(COUNT, "leader_priority", status_u64(row->leader_priority), OR_NULL)                                 \
    ROW(COUNT, "round_trip_ms", status_u64(row->round_trip_ms), .help = "from the node that answers",        \
        OR_NULL)                                                                                             \
    ROW(COUNT, "sync_ms", status_u64(row->sync_ms), .help = "of a write to its log", OR_NULL)                \
    ROW(COUNT, "commit_ms", status_u64(row->commit_ms), .help = "of a change, if it led", OR_NULL)           \
    ROW(COUNT, "lag_ms", status_u64(row->lag_ms), .help = "how far its state may be behind", OR_NULL)        \
    ROW(YES_NO, "stale", row->lag_ms == CONSENSUS_UNKNOWN ? json_null() : json_boolean(row->stale), OR_NULL) \
    ROW(YES_NO, "can_stop", json_boolean(why_needed == NULL),                                                \
        .help = "the cluster takes changes, and would do so and keep its archives without this member")      \
    ROW(TEXT, "needed_because", status_text(why_needed), .help = "null: it can be stopped", OR_NULL)
static const struct field member_fields[] = {MEMBER(DESCRIBED)};
static const struct schema member_shape = SHAPE("member", member_fields);
static const struct field member_page_fields[] = SHAPE_PAGE(member_shape);
static const struct schema ha_member_page_shape = SHAPE("member page", member_page_fields);

static json_t *member(struct request *request, const struct service_status *node,
                      const struct consensus_member *row)
{
    const bool self = row->node_id == node->consensus.node_id;
    const char *url = "", *version = "", *why_needed = say_why_needed(&request->arena, node, row);
    uint32_t role = row->role;
    for (uint32_t i = 0; i < node->member_count; i++)
        if (node->members[i].node_id == row->node_id) {
            /* A failover goes by the record. Without a quorum, that can't follow. */
            role = role == MEMBER_ROLE_VOTER && node->cluster_write_ready ? node->members[i].role : role;
            url = node->members[i].url;
            version = node->members[i].version;
        }
    json_t *json = json_object();
    MEMBER(SHOWN)
    return json;
}

static json_t *members(struct request *request, const struct service_status *node)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < node->consensus.member_count; i++)
        json_array_append_new(list, member(request, node, &node->consensus.members[i]));
    return list;
}

static json_t *list_zones(const struct margin *margin, bool can_be_lost)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < margin->zone_count; i++)
        if (margin->zones[i].can_be_lost == can_be_lost)
            json_array_append_new(list, json_string(margin->zones[i].name));
    return list;
}

#define MARGIN(ROW)                                                                                          \
    ROW(COUNT, "voters", status_u64(margin.voters), .help = "null: this node sees no healthy majority",      \
        OR_NULL)                                                                                             \
    ROW(TEXTS, "zones", list_zones(&margin, true), .help = "any one of them")                                \
    ROW(TEXTS, "critical_zones", list_zones(&margin, false),                                                 \
        .help = "losing one of these stops all changes")                                                     \
    ROW(TEXT, "flaw", status_text(say_flaw(arena, node, flaw)),                                              \
        .help = "the worst that is wrong with a voter", OR_NULL)
static const struct field margin_fields[] = {MARGIN(DESCRIBED)};
static const struct schema margin_shape = SHAPE("margin", margin_fields);
static json_t *show_margin(struct arena *arena, const struct service_status *node)
{
    const struct flaw flaw = margin_find_flaw(&node->consensus, margin_list_voters(&node->consensus));
    struct margin margin;
    margin_measure(&node->consensus, &margin);
    json_t *json = json_object();
    MARGIN(SHOWN)
    return json;
}

#define TROUBLE(ROW)                                                                                         \
    ROW(TEXT, "node", json_string(status_name(&request->arena, node, trouble->node_id)))                     \
    ROW(WORD, "kind", json_string(state_trouble_names[trouble->kind]), state_trouble_names)                  \
    ROW(TEXT, "why", status_text(trouble->why), OR_NULL)
static const struct field trouble_fields[] = {TROUBLE(DESCRIBED)};
static const struct schema trouble_shape = SHAPE("trouble with data", trouble_fields);
static json_t *list_troubles(struct request *request, const struct service_status *node)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i <= node->scrub.other_count; i++) {
        const struct node_trouble *trouble = i == 0 ? &node->scrub.own : &node->scrub.others[i - 1];
        if (trouble->kind == TROUBLE_NONE)
            continue;
        json_t *json = json_object();
        TROUBLE(SHOWN)
        json_array_append_new(list, json);
    }
    return list;
}

#define SCRUB(ROW)                                                                                           \
    ROW(TIME, "passed_at", json_of_time(node->scrub.passed_ms),                                              \
        .help = "when this node had last read its state, log and archives through", OR_NULL)                 \
    ROW(COUNT, "pass_bytes", status_u64(node->scrub.pass_bytes))                                             \
    ROW(YES_NO, "running", json_boolean(node->scrub.is_passing))                                             \
    ROW(TIME, "agreed_at", json_of_time(node->scrub.comparisons.agreed_ms),                                  \
        .help = "when its state last agreed with a majority of the voters; null: not since its start",       \
        OR_NULL)                                                                                             \
    ROW(COUNT, "agreed_index", status_u64(node->scrub.comparisons.agreed_index))                             \
    ROW(LIST, "troubles", list_troubles(request, node), trouble_shape,                                       \
        .help = "of all members, as they have last reported")
static const struct field scrub_fields[] = {SCRUB(DESCRIBED)};
static const struct schema scrub_shape = SHAPE("scrub", scrub_fields);
static json_t *show_scrub(struct request *request, const struct service_status *node)
{
    json_t *json = json_object();
    SCRUB(SHOWN)
    return json;
}

#define STATUS(ROW)                                                                                          \
    ROW(TEXT, "node_id", status_text(node->name), OR_NULL)                                                   \
    ROW(TEXT, "member_id", json_string(id), .help = "16 hex digits; unlike the name, never used again")      \
    ROW(WORD, "role", json_string(role_of(node)), member_role_words)                                         \
    ROW(YES_NO, "session_lock_held", json_boolean(status_leads(node)))                                       \
    ROW(YES_NO, "write_ready", json_boolean(node->write_ready))                                              \
    ROW(TIME, "queried_at", json_of_time(node->wall_ms))                                                     \
    ROW(COUNT, "term", status_u64(status->term))                                                             \
    ROW(COUNT, "commit_index", status_u64(status->commit_index))                                             \
    ROW(COUNT, "applied_index", status_u64(node->digest_index))                                              \
    ROW(COUNT, "snapshot_index", status_u64(status->snapshot_index))                                         \
    ROW(TEXT, "state_digest", json_string(digest), .help = "at applied_index, as hex: equal on every node")  \
    ROW(TEXT, "cluster_id", status_text(status->cluster_id), OR_NULL)                                        \
    ROW(COUNT, "generation", status_u64(status->generation),                                                 \
        .help = "of the cluster: 1, and one more each time a quorum was forced")                             \
    ROW(TEXT, "founding", status_text(node->founding), OR_NULL,                                              \
        .help = "the id of a node that is about to make a new cluster; zeros: it is returning to one")       \
    ROW(TEXT, "fenced", status_text(node->fenced), OR_NULL,                                                  \
        .help = "why this node takes part in nothing more, until it joins anew")                             \
    ROW(TEXT, "removed", status_text(node->removed), OR_NULL,                                                \
        .help = "set when members refuse this node as removed: how it comes back")                           \
    ROW(TEXT, "unconfirmed_move", status_text(node->unconfirmed_move), OR_NULL,                              \
        .help = "set while this node doesn't vote because it has a new address: what to do")                 \
    ROW(TEXT, "conversion", status_text(node->conversion), OR_NULL,                                          \
        .help = "set while this node's data is too old for its version: for whom it waits, and what to do")  \
    ROW(TEXT, "copy", status_text(node->copy ? SERVICE_COPY : ""), OR_NULL,                                  \
        .help = "set for a copy that was made to be looked at: what that means, and what ends it")           \
    ROW(COUNT, "break_glass", status_u64(node->break_glass),                                                 \
        .help = "how many took a role for a while, and nobody else has looked at it yet")                    \
    ROW(YES_NO, "disk_full", json_boolean(status->disk_full), .help = "so that it refuses changes")          \
    ROW(TIME, "certificate_ends_at", json_of_time(server_certificate_end_ms(request->server)), OR_NULL,      \
        .help = "of tls.certificate; without one, of the node's own, which it renews")                       \
    ROW(TEXT, "stale", status_text(node->stale_reason), OR_NULL,                                             \
        .help = "why this node is; null: it is current")                                                     \
    ROW(STRUCT, "can_lose", show_margin(&request->arena, node), margin_shape)                                \
    ROW(STRUCT, "scrub", show_scrub(request, node), scrub_shape)                                             \
    ROW(STRUCT, "leader", holder(node), holder_shape)                                                        \
    ROW(STRUCT, "quorum", authority(node), authority_shape)                                                  \
    ROW(STRUCT, "replication", replication(node), replication_shape)                                         \
    ROW(LIST, "members", members(request, node), member_shape)
static const struct field status_fields[] = {STATUS(DESCRIBED)};
static const struct schema ha_status_shape = SHAPE("node status", status_fields);

static void ha_status(struct request *request)
{
    const struct service_status *node = status_take(request);
    const struct consensus_status *status = &node->consensus;
    char digest[2 * DIGEST_BYTES + 1], id[17];
    snprintf(id, sizeof id, "%016" PRIx64, status->node_id);
    hex_encode(node->digest, DIGEST_BYTES, digest);
    json_t *json = json_object();
    STATUS(SHOWN)
    answer_json(request, 200, json);
}

#define QUORUM(ROW)                                                                                          \
    ROW(YES_NO, "write_ready", json_boolean(node->cluster_write_ready), .help = "of the cluster")            \
    ROW(COUNT, "sync_replica_count", json_integer(node->sync_replica_count))                                 \
    ROW(WORD, "lag_status", status_text(node->lag_status), lag_names,                                        \
        .help = "of the best possible successor", OR_NULL)                                                   \
    ROW(WORD, "quorum_health", status_text(node->quorum_health), quorum_names, OR_NULL)                      \
    ROW(YES_NO, "write_block_active", json_boolean(!node->cluster_write_ready))                              \
    ROW(YES_NO, "can_accept_protected_writes", json_boolean(node->cluster_write_ready))                      \
    ROW(TEXT, "quorum_loss_reason", json_string(node->quorum_loss_reason), .help = "empty: it isn't lost")   \
    ROW(TEXT, "quorum_warning", json_string(node->quorum_warning),                                           \
        .help = "why it is degraded; empty: it isn't")                                                       \
    ROW(TIME, "last_lost_at", json_of_time(node->last_lost_ms), OR_NULL)                                     \
    ROW(TIME, "last_restored_at", json_of_time(node->last_restored_ms), OR_NULL)                             \
    ROW(COUNT, "detected_loss_count", status_u64(node->detected_loss_count), OR_NULL)                        \
    ROW(TIME, "queried_at", json_of_time(node->wall_ms))
static const struct field quorum_fields[] = {QUORUM(DESCRIBED)};
static const struct schema ha_quorum_shape = SHAPE("quorum", quorum_fields);

static void ha_quorum(struct request *request)
{
    const struct service_status *node = status_take(request);
    json_t *json = json_object();
    QUORUM(SHOWN)
    answer_json(request, 200, json);
}

/* --- lists --- */

static void ha_members(struct request *request)
{
    const struct service_status *node = status_take(request);
    const char *outside = node->removed != NULL && node->removed[0] != '\0' ? node->removed : node->fenced;
    if (outside != NULL && outside[0] != '\0') /* it knows who they were: another node knows who they are */
        problem_answer(request, 503, "unavailable", "%s", outside);
    else
        status_items(request, members(request, node));
}

/* Leadership history, newest first, as far as this node has applied it. */
static void ha_epochs(struct request *request)
{
    struct error error = {0};
    struct view *view = NULL;
    json_t *items = NULL;
    uint64_t limit = 0;
    if (query_u64(request, "limit", &limit, &error) != ERROR_OK ||
        service_view(request->service, &view, &error) != ERROR_OK) {
        problem_error(request, &error);
        return;
    }
    request->answer.index = view_index(view);
    enum error_code code = view_epochs(view, (uint32_t)limit, &items, &error);
    service_view_close(request->service, view);
    if (code != ERROR_OK)
        problem_error(request, &error);
    else
        status_items(request, items);
}

static enum error_code ha_level(struct request *request, struct view *view, json_t **out, struct error *error)
{
    (void)request;
    const enum error_code code = view_level(view, out, error);
    if (code != ERROR_OK)
        return code;
    json_object_set_new(*out, "agents", agents_json(reader_meta(view_reader(view))->tally));
    json_object_set_new(*out, "loses_break_glass", view_name_glass_losers(view));
    return ERROR_OK;
}

static enum error_code ha_migration(struct request *request, struct view *view, json_t **out,
                                    struct error *error)
{
    (void)request;
    return view_migration(view, out, error);
}

/* --- acts --- */

struct failover_body {
    const char *reason, *target_node;
    bool rollback;
};
#define AT(member) ((uint32_t)offsetof(struct failover_body, member))
static const struct field failover_fields[] = {
    {.name = "reason", .type = FIELD_TEXT, .offset = AT(reason), .required = true, .max = REASON_BYTES_MAX},
    {.name = "target_node",
     .type = FIELD_NAME,
     .offset = AT(target_node),
     .help = "the voter to hand over to; absent: the best one"},
    {.name = "rollback", .type = FIELD_BOOL, .offset = AT(rollback)}, /* between nodes only */
};
static const struct schema forwarded_schema = SCHEMA("failover", struct failover_body, failover_fields);
static const struct schema failover_schema = {
    .name = "failover", .bytes = sizeof(struct failover_body), .fields = failover_fields, .field_count = 2};

static void ha_failover(struct request *request)
{
    if (body_take(request, request->forwarded ? &forwarded_schema : &failover_schema) != NULL)
        request_act(request, SERVICE_FAILOVER, request->json, flow_act_answer);
}

static const struct field rehearse_fields[] = {
    {.name = "reason", .type = FIELD_TEXT, .max = REASON_BYTES_MAX},
};
static const struct schema rehearse_schema = {
    .name = "rehearse", .bytes = sizeof(const char *), .fields = rehearse_fields, .field_count = 1};

struct change_body {
    const char *member, *replacement, *reason;
    uint32_t role;
    bool force, dry_run;
};
static const char *const changed_roles[] = {"standby", "voter"};
#undef AT
#define AT(name_of_it) ((uint32_t)offsetof(struct change_body, name_of_it))
#define MEMBER_ROW     {.name = "member", .type = FIELD_NAME, .offset = AT(member), .required = true}
#define CHANGE_ROWS                                                                                          \
    {.name = "reason", .type = FIELD_TEXT, .offset = AT(reason), .required = true, .max = REASON_BYTES_MAX}, \
        {.name = "force",                                                                                    \
         .type = FIELD_BOOL,                                                                                 \
         .offset = AT(force),                                                                                \
         .help = "also where every voter that is left would be needed while another is out of contact"},     \
        {.name = "dry_run",                                                                                  \
         .type = FIELD_BOOL,                                                                                 \
         .offset = AT(dry_run),                                                                              \
         .help = "says what would happen, and changes nothing"}
static const struct field role_fields[] = {
    MEMBER_ROW,
    {.name = "role",
     .type = FIELD_ENUM,
     .offset = AT(role),
     .required = true,
     .names = changed_roles,
     .names_count = 2},
    CHANGE_ROWS,
};
static const struct schema role_schema = SCHEMA("role", struct change_body, role_fields);
static const struct field remove_fields[] = {
    MEMBER_ROW,
    CHANGE_ROWS,
    {.name = "replacement",
     .type = FIELD_NAME,
     .offset = AT(replacement),
     .help = "a member that becomes a voter in its place"},
};
static const struct schema remove_schema = SCHEMA("removal", struct change_body, remove_fields);

const struct route ha_routes[] = {
    LOCAL("/v1/health/quorum", ha_quorum, .current = true, .id = "get_health_quorum",
          .about = "The quorum, as this node sees it.", ANSWERS(&ha_quorum_shape)),
    LOCAL("/v1/ha/status", ha_status, .current = true, .id = "get_ha_status",
          .about = "This node and the cluster as it sees it; never waits for another node.",
          ANSWERS(&ha_status_shape)),
    LOCAL("/v1/ha/quorum", ha_quorum, .current = true, .id = "get_ha_quorum",
          .about = "The same as /v1/health/quorum.", ANSWERS(&ha_quorum_shape)),
    {.method = "GET",
     .path = "/v1/ha/members",
     .kind = ROUTE_LOCAL,
     .bound = BOUND_FEW,
     .serve = ha_members,
     .current = true,
     .prepare = query_page, /* they all fit into one page */
     .query = "limit cursor",
     .id = "list_members",
     .about = "The cluster's members.",
     ANSWERS(&ha_member_page_shape)},
    LOCAL("/v1/ha/epochs", ha_epochs, .bound = BOUND_PAGE, .query = "limit", .id = "list_epochs",
          .about = "The history of leaders, newest first.", ANSWERS(&ha_epoch_page_shape)),
    READ("/v1/ha/level", ha_level, BOUND_FEW, NULL, .id = "get_level",
         .about = "The cluster's level, and the level each member supports.", ANSWERS(&level_shape)),
    CHANGE("POST", "/v1/ha/level", &level_raise_command, .id = "raise_level",
           .about = "Raises the level: turns on a newer build's features, and rules out a downgrade.",
           EXAMPLE("{\"level\": 8, \"reason\": \"all nodes run 0.8.0\"}")),
    READ("/v1/ha/migration", ha_migration, BOUND_FEW, NULL, .id = "get_migration",
         .about = "The schema of the stored state, the one this node's build can migrate it to, and the "
                  "steps in between.",
         ANSWERS(&migration_shape)),
    CHANGE("POST", "/v1/ha/migration", &migration_begin_command, .id = "begin_migration",
           .about =
               "Migrates the stored state to the next schema on every node, while the cluster keeps serving.",
           EXAMPLE("{\"schema\": 3, \"reason\": \"release 0.8.0\"}")),
    ACT("POST", "/v1/ha/migration/rehearsal", flow_act, .act = SERVICE_REHEARSAL, .id = "rehearse_migration",
        .about = "Migrates a copy of the state on the leader; success is recorded.", .body = &rehearse_schema,
        ANSWERS(&rehearsal_shape), EXAMPLE("{}")),
    ACT("POST", "/v1/ha/failover", ha_failover, .id = "trigger_failover",
        .about = "Hands over leadership; answers when the new leader has committed its first command.",
        .body = &failover_schema, ANSWERS(&ha_failover_shape),
        EXAMPLE("{\"reason\": \"maintenance of n1\", \"target_node\": \"n2\"}")),
    ACT("POST", "/v1/ha/members", flow_act, .act = SERVICE_MEMBER_JOIN, .id = "join_member",
        .about = "Admits a node; nodes started with `join:` call this themselves.",
        .body = &member_add_schema, ANSWERS(&ha_joined_shape), .location = "/v1/ha/members", .by_node = true,
        EXAMPLE("{\"node_id\": 4711, \"name\": \"n4\", \"address\": \"127.0.0.1:7204\"}")),
    ACT("PATCH", "/v1/ha/members/{member}", flow_act, .act = SERVICE_MEMBER_ROLE, .id = "change_member",
        .about =
            "Promotes a standby, or demotes a voter until it is promoted again; a leader hands over first.",
        .body = &role_schema, ANSWERS(&ha_changed_shape),
        EXAMPLE("{\"role\": \"standby\", \"reason\": \"its host gets a new disk\", \"dry_run\": true}")),
    ACT("DELETE", "/v1/ha/members/{member}", flow_act, .act = SERVICE_MEMBER_REMOVE, .id = "remove_member",
        .about = "Removes a member for good, by its name or the 16 hex digits of its id; a replacement takes "
                 "its place.",
        .body = &remove_schema, .prepare = query_reason, .query = "reason", ANSWERS(&ha_changed_shape),
        EXAMPLE("{\"reason\": \"its host is gone\", \"replacement\": \"n4\"}")),
    {0},
};
