#include "node/renewal.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/crypto/authority_folder.h"
#include "base/crypto/sealing.h"
#include "base/disk/disk.h"
#include "base/disk/path.h"
#include "base/logger.h"
#include "base/process/worker.h"
#include "base/schema/schema.h"
#include "fsm/access/credential.h"
#include "fsm/sealed.h"
#include "node/client/canvass.h"
#include "node/client/client.h"
#include "node/node_internal.h"
#include "node/renewal_losses.h"
#include "node/requests/change.h"
#include "node/requests/operation.h"
#include "node/requests/status.h"
#include "node/security/identity.h"

/* Not fuzzed. Input: a text of what json_parse() took; authority_read() has its own target */

#define ASK_MS       3000u
#define AGAIN_MS     2000u  /* between two questions for an authority */
#define ALONE_MS     5000u  /* without a leader for so long: the others may have another authority */
#define TELL_MS      60000u /* between two lines about an authority that nobody has */
#define RECORD_ARENA (1u << 20)
#define FETCH_MS     30000u /* enough to ask every member for it */
#define HOSTS_NAMED  3u     /* in a refusal */
#define PATH         "/v1/internal/authority"

/* --- authorities as JSON --- */

static json_t *authority_json(const struct authority *authority)
{
    struct bytes pem;
    bytes_init(&pem, 0);
    authority_write(authority, &pem);
    json_t *json = json_pack("{s:s%}", "authority", pem.data, pem.length);
    bytes_forget(&pem);
    return json;
}

/** @return NULL: there is none in it */
static struct authority *authority_in(const json_t *json)
{
    const char *pem = json_string_value(json_object_get(json, "authority"));
    struct authority *authority = NULL;
    struct error error = {0};
    if (pem)
        (void)!authority_read(span_text(pem), &authority, &error);
    return authority;
}

static bool has_pin(const struct authority *authority, const uint8_t wanted[DIGEST_BYTES])
{
    char pin[AUTHORITY_PIN_BYTES], hex[2 * DIGEST_BYTES + 1];
    authority_pin(authority, pin);
    hex_encode(wanted, DIGEST_BYTES, hex);
    return strcmp(pin + strlen("sha256:"), hex) == 0;
}

bool renewal_has_current(const struct node *self)
{
    static const uint8_t first[DIGEST_BYTES]; /* the state doesn't name that one */
    struct fsm_state state;
    state_describe(self->service.state, &state);
    return memcmp(state.authority, first, DIGEST_BYTES) == 0 ||
           memcmp(state.authority, self->superseded, DIGEST_BYTES) == 0 ||
           has_pin(identity_authority(self->identity), state.authority);
}

/* --- the leader makes one --- */

enum step {
    CHECKING,   /* what it would cost */
    OFFERING,   /* makes a new authority, and gives it to every member */
    COMMITTING, /* a majority has it */
};

struct asked {
    char name[NAME_BYTES_MAX + 1];
    bool votes, has_it;
};
struct renewal { /* operation_own() */
    struct operation *operation;
    char pin[AUTHORITY_PIN_BYTES]; /* of what is offered */
    uint64_t term;                 /* of the offer; a later leader may replace that offer */
    struct canvass canvass;
    struct asked asked[NODES_MAX];
    uint32_t count;
    char obstacle[ERROR_MESSAGE_BYTES]; /* why a member can never keep it; "": none has said so */
    json_t *locked_out;                 /* names of hosts; NULL: none */
};

static void cancel(struct operation *operation)
{
    struct renewal *self = operation_own(operation, sizeof *self);
    canvass_cancel(&self->canvass);
    self->count = 0;
}

/** It was answered. What is on its way to the log still needs the offer. */
static void end(struct operation *operation)
{
    struct node *node = operation_room(operation);
    struct renewal *self = operation_own(operation, sizeof *self);
    cancel(operation);
    json_decref(self->locked_out);
    self->locked_out = NULL;
    if (operation->step != COMMITTING && node->renewing == operation)
        node->renewing = NULL;
}

/** A node of 0.7.0 leaves the older keys out of its file. */
static bool keeps_older_keys(const struct service *service)
{
    return members_support(&service->members, LEVEL_8);
}

/** See renewed_shape. */
static json_t *answer(const struct renewal *self)
{
    json_t *without = json_array();
    for (uint32_t i = 0; i < self->count; i++)
        if (!self->asked[i].has_it)
            json_array_append_new(without, json_string(self->asked[i].name));
    return json_pack("{s:s, s:o, s:o, s:b}", "pin", self->pin, "without", without, "locked_out",
                     self->locked_out ? json_incref(self->locked_out) : json_array(), "keeps_older_keys",
                     keeps_older_keys(self->operation->service));
}

static void on_committed(void *context, const struct outcome *outcome)
{
    struct operation *operation = context;
    struct node *node = operation_room(operation);
    struct renewal *self = operation_own(operation, sizeof *self);
    node->renewing = NULL;
    if (!operation->waiter.ended && !operation_refuse_outcome(operation, outcome))
        operation_answer(operation, 200, answer(self));
    operation_drop(operation);
}

/** A node that kept the old key for good would go on believing whoever has that. */
static void refuse_for_good(struct operation *operation, const char *why)
{
    operation_refuse(
        operation, 409, "conflict",
        "%.300s. The old authority holds. Give that node a tls.dir that it can write, and name a mounted "
        "key in tls.authority_key",
        why);
}

/** @return ERROR_DENIED, and a sentence that names this node */
static enum error_code check_folder(const struct node *self, struct error *error)
{
    const struct config *config = self->service.config;
    return authority_folder_check(config->tls_dir, error) == ERROR_OK
               ? ERROR_OK
               : error_prefix(error, "%s can't keep a new authority", config->name);
}

static void decide(struct renewal *self)
{
    struct operation *operation = self->operation;
    char missing[512] = "";
    uint32_t voters = 1, have_it = 1; /* this node */
    for (uint32_t i = 0; i < self->count; i++) {
        const struct asked *asked = &self->asked[i];
        voters += asked->votes;
        have_it += asked->votes && asked->has_it;
        if (!asked->has_it)
            snprintf(missing + strlen(missing), sizeof missing - strlen(missing), "%s%s",
                     *missing ? ", " : "", asked->name);
    }
    if (self->obstacle[0]) {
        refuse_for_good(operation, self->obstacle);
        return;
    }
    if (operation->service->now.term != self->term) {
        operation_refuse(operation, 503, "not_leader", "leadership moved during the renewal");
        return;
    }
    if (have_it * 2 <= voters) {
        operation_refuse(
            operation, 503, "unavailable",
            "a majority has to have the new authority, and %s can't be reached; the old one holds", missing);
        return;
    }
    operation_move(operation, COMMITTING);
}

/* The secrets in the state stay readable. */
static struct span hand_over_keys(const struct node *node, struct arena *arena)
{
    struct view *view = state_view(node->service.state);
    const uint32_t level = reader_meta(view_reader(view))->level;
    const struct span older_keys = sealed_read_older_keys(view_reader(view), arena);
    state_view_close(node->service.state, view);
    return node->offered != NULL ? sealing_hand_over(identity_authority(node->identity), older_keys,
                                                     node->offered, level, arena)
                                 : (struct span){0};
}

static struct authority *make_successor(const struct node *node)
{
    struct authority *fresh = authority_successor(identity_authority(node->identity));
    SCOPED_ARENA(arena, RECORD_ARENA);
    struct view *view = state_view(node->service.state);
    sealing_hand_over_to_file(identity_authority(node->identity),
                              sealed_read_older_keys(view_reader(view), &arena), fresh);
    state_view_close(node->service.state, view);
    return fresh;
}

static bool is_despite(const struct operation *operation, const char *check)
{
    const json_t *checks = json_object_get(operation->body, "despite");
    for (size_t i = 0; i < json_array_size(checks); i++)
        if (text_same(json_string_value(json_array_get(checks, i)), check))
            return true;
    return false;
}

/** The audit trail shows what was overridden. */
static const char *write_reason(const struct operation *operation, struct arena *arena)
{
    const char *reason = json_string_value(json_object_get(operation->body, "reason"));
    const bool hosts = is_despite(operation, "hosts"), secrets = is_despite(operation, "secrets");
    const char *note = hosts && secrets ? " (despite hosts, secrets)"
                       : hosts          ? " (despite hosts)"
                       : secrets        ? " (despite secrets)"
                                        : "";
    return arena_printf(arena, "%.*s%s", (int)utf8_fit(reason, REASON_BYTES_MAX - strlen(note)), reason,
                        note);
}

static void commit_pin(struct operation *operation)
{
    const struct renewal *self = operation->own;
    uint8_t pin[DIGEST_BYTES];
    CHECK(hex_decode(self->pin + strlen("sha256:"), pin, sizeof pin), "%s is no pin", self->pin);
    SCOPED_ARENA(arena, RECORD_ARENA);
    const struct authority_renew body = {span_of(pin, sizeof pin), write_reason(operation, &arena),
                                         hand_over_keys(operation_room(operation), &arena)};
    const struct command_origin origin = operation_origin(operation);
    operation_hold(operation);
    change_as_leader(operation->service, OWN_COMMAND(authority_renew_command, body), &origin, on_committed,
                     operation);
}

static void note_obstacle(struct renewal *self, const struct asked *asked, const json_t *json)
{
    const char *detail = json_string_value(json_object_get(json, "detail"));
    if (detail && detail[0])
        (void)text_print(self->obstacle, sizeof self->obstacle, "%s", detail);
    else
        (void)text_print(self->obstacle, sizeof self->obstacle, "%s takes no authority", asked->name);
}

static void on_offered(void *context, uint32_t place, const struct canvass_answer *answered)
{
    struct renewal *self = context;
    self->asked[place].has_it = answered->is_ok;
    if (answered->http->error == ERROR_OK && answered->http->status == 409)
        note_obstacle(self, &self->asked[place], answered->json);
    if (canvass_is_over(&self->canvass))
        decide(self);
}

/** @return false: the request is a repeat, and answered */
static bool is_new(struct operation *operation)
{
    struct service *service = operation->service;
    struct audit_record record;
    struct error error = {0};
    SCOPED_ARENA(arena, RECORD_ARENA);
    struct view *view = state_view(service->state);
    const bool done = view_audit_of_request(view, operation->principal, operation->request_id, &arena,
                                            &record, &error) == ERROR_OK &&
                      record.outcome == AUDIT_SUCCESS &&
                      strcmp(record.event_name, EVENT_AUTH_AUTHORITY_RENEWED) == 0;
    state_view_close(service->state, view);
    if (done)
        operation_answer(operation, 200,
                         json_pack("{s:s+, s:[], s:b}", "pin", "sha256:", record.resource, "without",
                                   "keeps_older_keys", keeps_older_keys(service)));
    return !done;
}

static void remember_offer(struct node *self, struct authority *authority)
{
    authority_free(self->offered);
    self->offered = authority;
}

/** Where an offer waits for its commit: a node that dies in between must still have it. */
static void offer_folder(const struct node *self, char out[PATH_TEXT_BYTES])
{
    path_join(out, self->service.config->tls_dir, "offered");
}

/** @param authority  taken over */
static enum error_code keep_offer(struct node *self, struct authority *authority, struct error *error)
{
    char folder[PATH_TEXT_BYTES];
    offer_folder(self, folder);
    const enum error_code code = authority_save(authority, folder, true, error);
    if (code == ERROR_OK)
        remember_offer(self, authority);
    else
        authority_free(authority);
    return code;
}

/** A crash while the key was replaced can leave the retired one beside it. */
static void remove_leftover(const char *folder)
{
    char path[PATH_TEXT_BYTES];
    struct error error = {0};
    path_join(path, folder, AUTHORITY_KEY ".fresh");
    if (disk_exists(path) && disk_remove(path, &error) != ERROR_OK)
        log_warn("security", "a file that may hold a retired key can't be removed", "error=\"%s\"",
                 error.message);
}

enum error_code renewal_open(struct node *self, struct error *error)
{
    char folder[PATH_TEXT_BYTES];
    if (!self->identity)
        return ERROR_OK;
    offer_folder(self, folder);
    remove_leftover(self->service.config->tls_dir);
    remove_leftover(folder);
    const enum error_code code = authority_load(folder, &self->offered, error);
    if (code == ERROR_OK || code == ERROR_NOT_FOUND)
        return ERROR_OK;
    if (code == ERROR_INVALID) { /* damaged: another node has it */
        log_warn("security", "an authority that was offered can't be read", "error=\"%s\"", error->message);
        return ERROR_OK;
    }
    return code;
}

struct host_check {
    struct worker_job job;       /* the first member */
    struct operation *operation; /* held */
    struct renewal_picture picture;
    json_t *answering, *silent;
    struct error error;
};

static void check_hosts_work(struct worker_job *job)
{
    struct host_check *self = (struct host_check *)job;
    struct state *state = self->operation->service->state;
    struct view *view = state_view(state);
    (void)!renewal_find_lagging(view, &self->picture, self->answering, self->silent, &self->error);
    state_view_close(state, view);
}

static void refuse_for_hosts(const struct host_check *self)
{
    const size_t count = json_array_size(self->answering);
    SCOPED_BYTES(names, 0);
    for (size_t i = 0; i < count && i < HOSTS_NAMED; i++)
        bytes_printf(&names, "%s%.64s", i > 0 ? ", " : "",
                     json_string_value(json_array_get(self->answering, i)));
    if (count > HOSTS_NAMED)
        bytes_printf(&names, " and %zu more", count - HOSTS_NAMED);
    operation_refuse(
        self->operation, 409, "conflict",
        "another renewal could lock out %.*s: %s. To renew anyway, add --despite hosts", (int)names.length,
        (const char *)names.data,
        self->picture.lacks_named
            ? "the leader lacks the authority that hosts trust. Bring back a node that has it"
            : "a host must first have the last renewal's authority. Agents get it within ten minutes; with "
              "ca_file, put the new authority.pem there");
}

static void judge_hosts(struct host_check *self)
{
    struct operation *operation = self->operation;
    struct renewal *renewal = operation_own(operation, sizeof *renewal);
    if (!leads(operation->service) ||
        strcmp(renewal_take_picture(operation_room(operation)).named, self->picture.named) != 0) {
        operation_retry(operation, "the leader or the authority has changed meanwhile");
    } else if (self->error.code != ERROR_OK) {
        operation_refuse(operation, 503, error_name(self->error.code), "%s", self->error.message);
    } else if (json_array_size(self->answering) > 0 && !is_despite(operation, "hosts")) {
        refuse_for_hosts(self);
    } else {
        (void)json_array_extend(self->answering, self->silent);
        json_decref(renewal->locked_out);
        renewal->locked_out = json_incref(self->answering);
        operation_move(operation, OFFERING);
    }
}

static void check_hosts_done(struct worker_job *job)
{
    struct host_check *self = (struct host_check *)job;
    if (!self->operation->waiter.ended)
        judge_hosts(self);
    operation_drop(self->operation);
    json_decref(self->answering);
    json_decref(self->silent);
    free(self);
}

static void check_hosts(struct operation *operation, const struct renewal_picture *picture)
{
    struct host_check *self = memory_zero(1, sizeof *self);
    *self = (struct host_check){.job = {.work = check_hosts_work, .done = check_hosts_done},
                                .operation = operation,
                                .picture = *picture,
                                .answering = json_array(),
                                .silent = json_array()};
    operation_hold(operation);
    worker_submit(operation->service->store_worker, &self->job);
}

static void check_losses(struct operation *operation)
{
    const struct node *node = operation_room(operation);
    if (!node->identity) {
        operation_refuse(operation, 409, "conflict", "there is no authority with `security: off`");
        return;
    }
    if (json_array_size(json_object_get(operation->body, "despite")) >
        (size_t)is_despite(operation, "hosts") + is_despite(operation, "secrets")) {
        operation_refuse(operation, 422, "invalid_field", "despite: name hosts, secrets or both, each once");
        return;
    }
    if (!is_new(operation))
        return;
    operation->end = end;
    const struct renewal_picture picture = renewal_take_picture(node);
    if (picture.lacks_named && (picture.loses_secrets || picture.has_hosts) &&
        clock_now_ms(&node->service.clock) < node->current_authority_ms + FETCH_MS)
        operation_refuse(operation, 503, "unavailable",
                         "the leader is still fetching the last renewal's authority");
    else if (picture.loses_secrets && !is_despite(operation, "secrets"))
        operation_refuse(operation, 409, "conflict",
                         "the leader's authority.key doesn't open the keys of stored secrets, so a renewal "
                         "would lose them for good. "
                         "Bring back a node that has the right key, or put that key into the leader's "
                         "tls.dir and restart it. "
                         "If the key is lost, add --despite secrets, and then set the secrets again");
    else if (picture.has_hosts && (picture.previous[0] != '\0' || picture.lacks_named))
        check_hosts(operation, &picture);
    else
        operation_move(operation, OFFERING);
}

static void offer_authority(struct operation *operation)
{
    struct node *node = operation_room(operation);
    struct service *service = operation->service;
    struct renewal *self = operation_own(operation, sizeof *self);
    struct error error = {0};
    if (node->renewing && node->renewing != operation) {
        operation_refuse(operation, 503, "unavailable", "another renewal is under way");
        return;
    }
    if (check_folder(node, &error) != ERROR_OK) {
        refuse_for_good(operation, error.message);
        return;
    }
    cancel(operation);
    self->obstacle[0] = '\0';
    self->term = service->now.term;
    self->operation = node->renewing = operation;
    struct authority *fresh = make_successor(node);
    authority_pin(fresh, self->pin);
    json_t *json = authority_json(fresh);
    if (keep_offer(node, fresh, &error) != ERROR_OK) {
        json_decref(json);
        operation_refuse(operation, error.code == ERROR_NO_SPACE ? 507 : 503, error_name(error.code),
                         "the new authority can't be kept here, and the old one holds: %s", error.message);
        return;
    }
    canvass_init(&self->canvass, on_offered, self);
    for (const struct member_row *row = NULL; (row = members_next(&service->members, row));) {
        if (row->node_id == service->now.node_id)
            continue;
        struct asked *asked = &self->asked[self->count++];
        *asked = (struct asked){.votes = row->role == MEMBER_VOTER};
        snprintf(asked->name, sizeof asked->name, "%s", row->name);
        if (strncmp(row->url, "https://", strlen("https://")) != 0)
            continue; /* everybody could read it on the way */
        const struct client_request request = {.base = row->url,
                                               .path = PATH,
                                               .json = json,
                                               .principal = service->config->name,
                                               .timeout_ms = ASK_MS};
        (void)!canvass_ask(&self->canvass, service->client, self->count - 1, &request, &error);
    }
    json_decref(json);
    if (canvass_is_over(&self->canvass))
        decide(self);
}

/* clang-format off */
static const struct operation_step steps[] = {
    [CHECKING]   = {"checking",   check_losses,    NULL, TO(OFFERING)},
    [OFFERING]   = {"offering",   offer_authority, NULL, TO(COMMITTING)},
    [COMMITTING] = {"committing", commit_pin,      NULL, 0},
};
/* clang-format on */

void renewal_run(struct operation *operation)
{
    operation_begin(operation, steps);
}

static bool is_deposed(const struct service *service, const char *name)
{
    for (const struct member_row *row = NULL; (row = members_next(&service->members, row));)
        if (strcmp(row->name, name) == 0)
            return service->now.leader_id != 0 && row->node_id != service->now.leader_id;
    return false;
}

void renewal_offer_run(struct operation *operation)
{
    struct node *node = operation_room(operation);
    struct error error = {0};
    struct authority *offered = node->identity ? authority_in(operation->body) : NULL;
    if (!offered) {
        operation_refuse(operation, 409, "conflict", "this node takes no authority");
        return;
    }
    if (is_deposed(operation->service, operation->principal)) { /* it would replace the leader's offer */
        authority_free(offered);
        operation_refuse(operation, 503, "unavailable", "%s doesn't lead", operation->principal);
    } else if (check_folder(node, &error) != ERROR_OK) {
        authority_free(offered);
        operation_refuse(operation, 409, "conflict", "%s", error.message);
    } else if (keep_offer(node, offered, &error) == ERROR_OK) {
        operation_answer(operation, 200, json_object());
    } else {
        operation_refuse(operation, 503, error_name(error.code), "%s", error.message);
    }
}

/* --- each node takes it --- */

/** Nobody else may have it any more: what can't be written is tried again. @param fresh  taken over */
static void take(struct node *self, struct authority *fresh)
{
    struct error error = {0};
    char pin[AUTHORITY_PIN_BYTES], folder[PATH_TEXT_BYTES];
    authority_pin(fresh, pin);
    if (identity_succeed(self->identity, fresh, &error) == ERROR_OK) {
        log_info("security", "a new authority holds", "pin=%s", pin);
        offer_folder(self, folder);
        (void)!disk_remove(folder, NULL); /* nothing comes of it any more */
        return;
    }
    log_error("security", "the new authority can't be written; this is tried again", "error=\"%s\"",
              error.message);
    remember_offer(self, fresh);
    self->authority_at_ms = clock_now_ms(&self->service.clock) + AGAIN_MS;
}

/** Is this the one that holds? Without a leader, who would have told: one that has taken over from ours. */
static bool is_wanted(const struct node *self, const struct authority *authority)
{
    struct fsm_state state;
    const struct authority *own = identity_authority(self->identity);
    state_describe(self->service.state, &state);
    return (!has_pin(own, state.authority) && has_pin(authority, state.authority)) ||
           (self->service.now.leader_id == 0 && authority_precedes(own, authority));
}

static void on_authority(void *context, const struct client_answer *answered)
{
    struct node *self = context;
    struct error error = {0};
    json_t *json = NULL;
    self->authority_call = NULL;
    struct authority *authority = NULL;
    if (answered->error == ERROR_OK && answered->status == 200 &&
        json_parse(answered->body, &json, &error) == ERROR_OK)
        authority = authority_in(json);
    json_decref(json);
    if (authority && is_wanted(self, authority))
        take(self, authority);
    else
        authority_free(authority);
}

/** One member after the other. */
static void ask(struct node *self)
{
    struct service *service = &self->service;
    const struct member_row *row = NULL, *first = NULL;
    struct error error = {0};
    uint32_t turn = self->authority_turn++;
    for (uint32_t i = 0; (row = members_next(&service->members, row));
         i += row->node_id != service->now.node_id)
        if (row->node_id != service->now.node_id && (!first || i == turn % service->members.count))
            first = row;
    if (!first)
        return;
    const struct client_request request = {.base = first->url,
                                           .path = PATH,
                                           .principal = service->config->name,
                                           .timeout_ms = ASK_MS,
                                           .done = on_authority,
                                           .context = self};
    (void)!client_send(service->client, &request, &self->authority_call, &error);
}

/** No member gives the authority to a node that isn't one. So that takes the mounted one, if it has taken over from
 * its own or was put there while the node waits to be let in. Any other may be retired: a key names only its last predecessor. */
static void follow_mounted(struct node *self, uint64_t now_ms)
{
    const struct authority *own = identity_authority(self->identity);
    const char *path = self->service.config->tls_authority_key;
    char own_pin[AUTHORITY_PIN_BYTES], pin[AUTHORITY_PIN_BYTES];
    struct authority *mounted = NULL;
    struct error error = {0};
    if (!path || now_ms < self->authority_at_ms)
        return;
    self->authority_at_ms = now_ms + AGAIN_MS;
    if (authority_load_file(path, &mounted, &error) != ERROR_OK) {
        log_warn("security", "tls.authority_key can't be read", "error=\"%s\"", error.message);
        return;
    }
    authority_pin(own, own_pin);
    authority_pin(mounted, pin);
    const bool is_own = strcmp(own_pin, pin) == 0;
    if (is_own || !self->mounted_pin[0])
        memcpy(self->mounted_pin, pin, sizeof pin);
    const bool was_replaced = strcmp(self->mounted_pin, pin) != 0;
    if (!is_own &&
        (authority_precedes(own, mounted) || (was_replaced && !authority_precedes(mounted, own)))) {
        take(self, mounted);
        return;
    }
    authority_free(mounted);
    if (is_own || (self->authority_told_ms != 0 && now_ms < self->authority_told_ms + TELL_MS))
        return;
    self->authority_told_ms = now_ms;
    log_warn("security", "tls.authority_key may be outdated: this node keeps its own authority",
             "own=%s mounted=%s go_on=\"put a member's " AUTHORITY_KEY
             " there; if it is that already, delete "
             "%s/" AUTHORITY_KEY " and restart this node\"",
             own_pin, pin, self->service.config->tls_dir);
}

void renewal_turn(struct node *self)
{
    struct service *service = &self->service;
    const uint64_t now_ms = clock_now_ms(&service->clock);
    struct fsm_state state;
    if (self->identity && service->consensus && !consensus_has_cluster(service->consensus))
        follow_mounted(self, now_ms);
    if (!self->identity || !service->joined || !service->state || !service->client)
        return;
    if (service->now.leader_id != 0)
        self->led_ms = now_ms;
    state_describe(service->state, &state);
    const bool holds = renewal_has_current(self);
    if (holds || self->current_authority_ms == 0)
        self->current_authority_ms = now_ms;
    if (now_ms < self->authority_at_ms)
        return;
    if (!holds && self->offered && has_pin(self->offered, state.authority)) {
        struct authority *fresh = self->offered;
        self->offered = NULL;
        take(self, fresh);
        return;
    }
    if (!holds && !renewal_take_picture(self).lacks_named) { /* a backup from before a renewal was restored */
        memcpy(self->superseded, state.authority, DIGEST_BYTES);
        return;
    }
    if ((holds && now_ms < self->led_ms + ALONE_MS) || self->authority_call)
        return;
    self->authority_at_ms = now_ms + AGAIN_MS;
    ask(self);
    if (holds || now_ms < self->authority_told_ms + TELL_MS)
        return;
    self->authority_told_ms = now_ms;
    log_warn(
        "security", "this node looks for the authority that the cluster uses now",
        "go_on=\"if no member has it, make another one: autonomy access renew-authority --reason REASON\"");
}

void renewal_close(struct node *self)
{
    if (self->authority_call)
        client_cancel(self->authority_call);
    self->authority_call = NULL;
    authority_free(self->offered);
    self->offered = NULL;
}
