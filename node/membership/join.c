#include "node/membership/join.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/check.h"
#include "base/hash.h"
#include "base/logger.h"
#include "base/version.h"
#include "fsm/cluster/leadership.h"
#include "fsm/result.h"
#include "node/client/client.h"
#include "node/requests/change.h"
#include "node/requests/operation.h"
#include "node/requests/status.h"

/* Fuzzed by: answer */

#define ASK_TIMEOUT_MS  5000u
#define WAIT_MIN_MS     200u
#define WAIT_MAX_MS     5000u
#define ANNOUNCE_MIN_MS 1000u
#define ANNOUNCE_MAX_MS 30000u

/* It was removed, or lost its data while the cluster got a new authority. */
#define NO_MEMBER_OF_OURS                                                                                    \
    "the cluster doesn't know this node's certificate: run `autonomyd invite` on a member, and what it "     \
    "prints here"

struct join {
    struct service *service;
    void (*joined)(void *context);
    void *context;
    uint32_t next;              /* of config->join */
    uint64_t ask_at_ms, rounds; /* in which all were asked */
    struct client_call *call;
    char request_id[48];
    char peers[NODES_MAX][ADDRESS_BYTES_MAX];
    uint32_t peer_count;
    bool returning;
    char cluster_id[CLUSTER_ID_BYTES]; /* to which it returns; "": any */
    bool announcing;
    uint64_t announce_at_ms, announce_failures;
};

/** @param key  gets the node's key, and the result points to it */
static struct member_add describe_self(const struct service *service, uint8_t key[DIGEST_BYTES])
{
    const struct config *config = service->config;
    struct member_add self = {.node_id = consensus_node_id(service->consensus),
                              .name = config->name,
                              .address = config->wire_advertise,
                              .url = config->api_advertise_url,
                              .version = NODE_VERSION,
                              .level = FSM_LEVEL,
                              .browser_url = config->tls_advertise_url};
    if (service->own_key[0] && hex_decode(service->own_key, key, DIGEST_BYTES))
        self.key = span_of(key, DIGEST_BYTES);
    return self;
}

/** A node of the previous release may have to read it, and refuses fields that it doesn't know. */
static json_t *make_join_request(const struct service *service)
{
    uint8_t key[DIGEST_BYTES];
    const struct member_add self = describe_self(service, key);
    return json_pack("{s:I, s:s, s:s, s:s, s:s, s:I, s:s*}", "node_id", (json_int_t)self.node_id, "name",
                     self.name, "address", self.address, "url", self.url, "version", self.version, "level",
                     (json_int_t)self.level, "key", service->own_key[0] ? service->own_key : NULL);
}

static bool key_is_recorded(const struct service *service, const struct member_row *row)
{
    char recorded[2 * DIGEST_BYTES + 1] = "";
    if (row->has_key)
        hex_encode(row->key, sizeof row->key, recorded);
    return strcmp(recorded, service->own_key) == 0;
}

/* --- asking to be let in --- */

static void ask_again(struct join *self, const char *url, const char *why)
{
    char quoted[600];
    const uint64_t wait_ms = backoff_ms(WAIT_MIN_MS, WAIT_MAX_MS, self->rounds);
    log_warn("join", "not let in yet", "url=%s wait_ms=%" PRIu64 " why=%s", url, wait_ms,
             logger_quote(why, quoted, sizeof quoted));
    self->next = (self->next + 1) % self->service->config->join_count;
    self->ask_at_ms = clock_now_ms(&self->service->clock) + wait_ms;
    self->rounds += self->next == 0;
}

static void remember_peers(struct join *self, const json_t *members)
{
    size_t i;
    json_t *row;
    json_array_foreach(members, i, row)
    {
        const char *url = json_string_value(json_object_get(row, "url"));
        if (url && url[0] && self->peer_count < NODES_MAX &&
            strcmp(url, self->service->config->api_advertise_url) != 0)
            snprintf(self->peers[self->peer_count++], sizeof self->peers[0], "%s", url);
    }
}

static bool let_in(struct join *self, const json_t *json, struct error *error)
{
    struct service *service = self->service;
    const char *cluster_id = json_string_value(json_object_get(json, "cluster_id"));
    json_int_t generation = json_integer_value(json_object_get(json, "generation"));
    uint8_t id[(CLUSTER_ID_BYTES - 1) / 2];
    if (!cluster_id || !hex_decode(cluster_id, id, sizeof id) || generation < 0)
        return error_set(error, ERROR_CORRUPT, "the answer names no cluster") == ERROR_OK;
    if (self->cluster_id[0] && strcmp(cluster_id, self->cluster_id) != 0)
        return error_set(error, ERROR_CONFLICT,
                         "that is cluster %s, and this node returns to %s. If that one is gone for good, "
                         "delete %.200s/rejoin and restart this node",
                         cluster_id, self->cluster_id, service->config->data_dir) == ERROR_OK;
    if (consensus_adopt(service->consensus, cluster_id, (uint64_t)generation, error) != ERROR_OK)
        return false;
    remember_peers(self, json_object_get(json, "members"));
    log_info("join", "joined the cluster", "cluster=%s generation=%" JSON_INTEGER_FORMAT, cluster_id,
             generation);
    return true;
}

static void on_answer(void *context, const struct client_answer *answer)
{
    struct join *self = context;
    const char *url = self->service->config->join[self->next];
    struct error error = {0};
    json_t *json = NULL;
    self->call = NULL;
    if (answer->error != ERROR_OK) {
        ask_again(self, url, answer->message);
        return;
    }
    if (json_parse(answer->body, &json, &error) != ERROR_OK) {
        ask_again(self, url, error.message);
        return;
    }
    if (answer->status >= 300) {
        const char *detail =
            answer->status == 401 ? NO_MEMBER_OF_OURS : json_string_value(json_object_get(json, "detail"));
        ask_again(self, url, detail ? detail : "refused without a reason");
    } else if (let_in(self, json, &error)) {
        self->joined(self->context);
    } else {
        ask_again(self, url, error.message);
    }
    json_decref(json);
}

static void ask(struct join *self)
{
    struct service *service = self->service;
    struct error error = {0};
    json_t *record = make_join_request(service);
    if (service->config->stay_standby)
        json_object_set_new(record, "stays_standby", json_true());
    const struct client_request request = {.base = service->config->join[self->next],
                                           .path = "/v1/ha/members",
                                           .json = record,
                                           .request_id = self->request_id,
                                           .principal = service->config->name,
                                           .timeout_ms = ASK_TIMEOUT_MS,
                                           .done = on_answer,
                                           .context = self};
    if (client_send(service->client, &request, &self->call, &error) != ERROR_OK)
        ask_again(self, service->config->join[self->next], error.message);
    json_decref(record);
}

/* --- saying who we are --- */

static void on_announced(void *context, const struct outcome *outcome)
{
    struct join *self = context;
    self->announcing = false;
    if (outcome->error == ERROR_OK && result_succeeded(outcome->code)) {
        self->announce_failures = 0;
        return;
    }
    self->announce_failures++;
    log_warn("join", "can't update this node's record", "error=\"%s\" code=%s", outcome->message,
             result_name(outcome->code));
}

static bool is_recorded(const struct service *service)
{
    const struct config *config = service->config;
    const struct member_row *row = members_find(&service->members, service->now.node_id);
    return row && strcmp(row->name, config->name) == 0 && strcmp(row->url, config->api_advertise_url) == 0 &&
           strcmp(row->address, config->wire_advertise) == 0 && strcmp(row->version, NODE_VERSION) == 0 &&
           row->level == FSM_LEVEL && key_is_recorded(service, row) &&
           strcmp(row->browser_url, config->tls_advertise_url ? config->tls_advertise_url : "") == 0;
}

static void announce(struct join *self)
{
    struct service *service = self->service;
    uint64_t now = clock_now_ms(&service->clock);
    if (self->announcing || now < self->announce_at_ms || !leader_is_ready(service) ||
        !member_configured(service, service->now.node_id) || is_recorded(service))
        return;
    /* A dated id passes a full table of requests, which would otherwise keep the level from being raised. */
    char request_id[REQUEST_ID_NODE_BYTES];
    uint8_t random[REQUEST_ID_RANDOM_BYTES];
    random_bytes(random, sizeof random);
    request_id_make(service_request_date_ms(service), random, request_id);
    uint8_t key[DIGEST_BYTES];
    struct member_add body = describe_self(service, key);
    self->announcing = true;
    self->announce_at_ms = now + backoff_ms(ANNOUNCE_MIN_MS, ANNOUNCE_MAX_MS, self->announce_failures);
    change_by_node(service, OWN_COMMAND(member_add_command, body), request_id, on_announced, self);
}

struct join *join_open(struct service *service, void (*joined)(void *context), void *context)
{
    char id[33];
    struct join *self = memory_zero(1, sizeof *self);
    self->service = service;
    self->joined = joined;
    self->context = context;
    random_id(id);
    snprintf(self->request_id, sizeof self->request_id, "join/%s", id);
    return self;
}

void join_return_to(struct join *self, const char *cluster_id)
{
    self->returning = true;
    snprintf(self->cluster_id, sizeof self->cluster_id, "%s", cluster_id ? cluster_id : "");
}

bool join_is_returning(const struct join *self)
{
    return self && self->returning && !self->service->joined;
}

void join_turn(struct join *self)
{
    struct service *service = self->service;
    if (service->stopping || service->fenced[0])
        return;
    if (service->joined)
        announce(self);
    else if (!self->call && service->config->join_count > 0 &&
             clock_now_ms(&service->clock) >= self->ask_at_ms)
        ask(self);
}

void join_close(struct join *self)
{
    free(self);
}

unsigned join_peers(const struct join *self, const char **urls, unsigned urls_max)
{
    unsigned count = 0;
    for (; count < self->peer_count && count < urls_max; count++)
        urls[count] = self->peers[count];
    return count;
}

/* --- letting others in: on the leader --- */

static json_t *member_rows(const struct service *service)
{
    json_t *rows = json_array();
    for (const struct member_row *row = NULL; (row = members_next(&service->members, row));)
        json_array_append_new(rows, json_pack("{s:I, s:s, s:s, s:s}", "node_id", (json_int_t)row->node_id,
                                              "name", row->name, "address", row->address, "url", row->url));
    return rows;
}

enum step {
    ADDING,    /* checks the new node, and adds it to Raft's configuration */
    RECORDING, /* commits member.add */
};

static void on_recorded(void *context, const struct outcome *outcome)
{
    struct operation *operation = context;
    struct service *service = operation->service;
    if (!operation->waiter.ended && !operation_refuse_outcome(operation, outcome)) {
        status_publish(service); /* who looks next sees it */
        json_t *json = json_pack("{s:s, s:I, s:O, s:o, s:I}", "cluster_id", service->now.cluster_id,
                                 "generation", (json_int_t)service->now.generation, "node_id",
                                 json_object_get(operation->body, "node_id"), "members", member_rows(service),
                                 "index", (json_int_t)outcome->index);
        operation_answer(operation, 201, json);
    }
    operation_drop(operation);
}

static void record_member(struct operation *operation)
{
    struct member_add body = {0};
    struct error error = {0};
    SCOPED_ARENA(arena, COMMAND_BYTES_MAX);
    if (schema_from_json(&member_add_schema, operation->body, &arena, &body, &error) == ERROR_OK)
        operation_change(operation, OWN_COMMAND(member_add_command, body), on_recorded);
    else
        change_fail_unsent(error.code, error.message, on_recorded, operation);
}

static void on_added(void *context, const struct result *result, const struct error *error)
{
    struct operation *operation = context;
    (void)result;
    if (operation->waiter.ended) {
        operation_drop(operation);
        return;
    }
    if (error) {
        operation->maybe = operation->maybe || error->code == ERROR_UNKNOWN;
        operation_retry(operation, error->message);
        operation_drop(operation);
        return;
    }
    operation_move(operation, RECORDING);
}

/** Refuses what the state machine would refuse, before Raft's configuration is touched.
 * @return false: answered */
static bool join_check(struct operation *operation, uint64_t node_id, const char *name)
{
    struct service *service = operation->service;
    json_int_t level = json_integer_value(json_object_get(operation->body, "level"));
    const struct member_row *same_id = members_find(&service->members, node_id),
                            *same_name = members_named(&service->members, name);
    if (same_name && same_name != same_id) {
        operation_refuse(
            operation, 409, "member_name_taken",
            "the name %s belongs to node %016" PRIx64
            "; choose another one, or if that node is gone for good: autonomy cluster members remove %s "
            "--reason \"its data is lost\"%s",
            name, same_name->node_id, name,
            service->config->remove_dead_after_ms != 0 ? ". The leader does that itself once this node "
                                                         "answers at that one's URL and a majority is well"
                                                       : "");
        return false;
    }
    if (same_id && same_id->removed) {
        operation_refuse(operation, 409, "member_removed",
                         "node %016" PRIx64
                         " was removed, and ids are never used again: give %s a new data folder",
                         node_id, name);
        return false;
    }
    if (level > 0 && (uint32_t)level < service->level) {
        operation_refuse(operation, 409, "level_too_low",
                         "%s understands level %" JSON_INTEGER_FORMAT
                         ", the cluster is at %u: run a newer build",
                         name, level, service->level);
        return false;
    }
    return true;
}

static void add_to_raft(struct operation *operation)
{
    struct service *service = operation->service;
    struct error error = {0};
    uint64_t node_id = (uint64_t)json_integer_value(json_object_get(operation->body, "node_id"));
    const char *name = json_string_value(json_object_get(operation->body, "name"));
    const char *address = json_string_value(json_object_get(operation->body, "address"));
    if (node_id == 0 || !name || !address) {
        operation_refuse(operation, 422, "invalid_field", "node_id, name and address are required");
        return;
    }
    if (service->copy) {
        operation_refuse(operation, 409, "conflict", "%s", SERVICE_COPY);
        return;
    }
    status_refresh(service);
    if (!join_check(operation, node_id, name))
        return;
    operation_hold(operation);
    enum error_code code =
        consensus_member_add(service->consensus, node_id, address, on_added, operation, &error);
    if (code == ERROR_OK)
        return;
    /* One change at a time: while another is pending, this one is next. */
    if (code == ERROR_NOT_LEADER || (code == ERROR_CONFLICT && service->now.membership_pending))
        operation_retry(operation, error.message);
    else
        operation_refuse(operation, code == ERROR_CONFLICT ? 409 : 503, error_name(code), "%s",
                         error.message);
    operation_drop(operation);
}

/* clang-format off */
static const struct operation_step steps[] = {
    [ADDING]    = {"adding",    add_to_raft,   NULL, TO(RECORDING)},
    [RECORDING] = {"recording", record_member, NULL, 0},
};
/* clang-format on */

void join_run(struct operation *operation)
{
    operation_begin(operation, steps);
}
