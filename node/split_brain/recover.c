/* Ends a split brain, on the leader of the surviving side. Histories are never merged: that of the losing side is archived.
 * `enum step` describes the steps, and the table at the end has the moves between them. Nothing changes before
 * REQUESTING has committed.
 *
 * The answer is built from what was recorded, so a repeat under the same request id reads the same. When
 * this process dies in between, its successor records that (leader.c). */
#include "node/split_brain/recover.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/logger.h"
#include "base/net/refusal.h"
#include "base/schema/json_text.h"
#include "fsm/cluster/leadership.h"
#include "fsm/cluster/recovery.h"
#include "node/client/client.h"
#include "node/membership/leader.h"
#include "node/membership/open_action.h"
#include "node/requests/change.h"
#include "node/requests/operation.h"
#include "node/requests/status.h"
#include "node/split_brain/detect.h"

/* Not fuzzed. Input: a few texts and a number of what json_parse() took */

#define ASK_MS        2000u
#define LATE_MS       1000u /* before the deadline: what isn't over by then is recorded as that */
#define STARTS_MS     5000u /* a node that was just fenced is back within these */
#define MEMBERS_ARENA (16u << 20)
#define LOOK_AGAIN_MS 300u
#define RECORDS_ARENA (1u << 20)

enum step {
    SEARCHING,        /* for evidence of a split brain */
    IDENTIFYING,      /* resync-node: is the node really on the losing side? */
    REQUESTING,       /* commits the request, which only the newer leader's quorum can */
    DEPOSING,         /* promote-leader: until the old leader says that it has stepped down */
    REMOVING,         /* resync-node, from here to WAITING_UNSURE: takes the node out of the membership */
    ORDERING,         /* tells it to archive its data and join again */
    REPEATING,        /* the node was away, and certainly didn't get the order */
    REPEATING_UNSURE, /* it may have got the order */
    WAITING,          /* it took the order; until it is back under a new id */
    WAITING_UNSURE,   /* the same, though it never answered */
    ANSWERING,        /* until this leader or the next has recorded the outcome */
    UNFINISHED,       /* the same, but time ran out and the node may still come back */
};

/** What a recovery remembers while it runs. */
struct recovery {
    uint64_t index; /* of its request */
    uint64_t started_ms;
    uint64_t node_id; /* of the node that is dealt with, like what follows */
    char name[NAME_BYTES_MAX + 1], url[ADDRESS_BYTES_MAX];
    bool accused;    /* the search found evidence against it */
    bool name_taken; /* by another member */
};

static struct recovery *own(struct operation *operation)
{
    return operation_own(operation, sizeof(struct recovery));
}

static bool is_resync(const struct operation *operation)
{
    return strcmp(json_member_text(operation->body, "strategy"), "resync-node") == 0;
}

/** The first piece of evidence of this class, about the node of this id. NULL: any */
static const json_t *find_evidence(const json_t *report, const char *class, const char *node_id)
{
    size_t i;
    const json_t *finding;
    json_array_foreach(json_object_get(report, "evidence"), i, finding)
    {
        if ((!class || strcmp(json_member_text(finding, "class"), class) == 0) &&
            (!node_id || strcmp(json_member_text(finding, "node_id"), node_id) == 0))
            return finding;
    }
    return NULL;
}

/* --- the answer, from what is recorded --- */

static const char *said_of(const struct audit_record *record, const char *key)
{
    const char *text = audit_field(record, key);
    return text ? text : "";
}

/** Answers when the outcome of the request is recorded and applied here. */
static void answer_if_recorded(struct operation *operation)
{
    const bool is_unfinished = operation->step == UNFINISHED;
    struct service *self = operation->service;
    struct audit_record record;
    struct error error = {0};
    if (own(operation)->index > self->applied_index)
        return;
    SCOPED_ARENA(arena, RECORDS_ARENA);
    struct view *view = state_view(self->state);
    enum error_code code =
        open_action_outcome(view, ACTION_RECOVERY, own(operation)->index, &arena, &record, &error);
    state_view_close(self->state, view);
    if (code != ERROR_OK && code != ERROR_NOT_FOUND)
        operation_refuse(operation, 503, "unavailable", "%s", error.message);
    else if (code == ERROR_OK && record.outcome != AUDIT_SUCCESS)
        operation_refuse(operation, is_unfinished ? 504 : 409, is_unfinished ? "unknown" : "recovery_failed",
                         "%s", said_of(&record, "detail"));
    else if (code == ERROR_OK)
        operation_answer(operation, 200,
                         json_pack("{s:b, s:s, s:s, s:s, s:I, s:I}", "success", 1, "strategy",
                                   said_of(&record, "strategy"), "holder", said_of(&record, "holder"),
                                   "message", said_of(&record, "detail"), "index",
                                   (json_int_t)own(operation)->index, "audit_seq", (json_int_t)record.seq));
}

/* --- request and outcome --- */

static void on_outcome(void *context, const struct outcome *outcome)
{
    struct operation *operation = context;
    (void)outcome; /* whoever recorded it, the poll finds it */
    leader_own_action(operation_room(operation), 0);
    if (!operation->waiter.ended)
        answer_if_recorded(operation);
    operation_drop(operation);
}

enum ending { ENDS_DONE, ENDS_FAILED, ENDS_UNFINISHED };

static void commit_outcome(struct operation *operation, enum ending ending, const char *format, ...)
    PRINTF(3, 4);
static void commit_outcome(struct operation *operation, enum ending ending, const char *format, ...)
{
    const bool success = ending == ENDS_DONE;
    struct error detail = {0};
    va_list arguments;
    va_start(arguments, format);
    (void)error_setv(&detail, ERROR_CONFLICT, format, arguments);
    va_end(arguments);
    log_info("recovery", success ? "done" : "not done", "request_index=%" PRIu64 " detail=\"%s\"",
             own(operation)->index, detail.message);
    operation_move(operation, ending == ENDS_UNFINISHED ? UNFINISHED : ANSWERING);
    operation_hold(operation);
    open_action_end(operation->service, ACTION_RECOVERY, own(operation)->index, success, detail.message, 0,
                    on_outcome, operation);
}

/** The operation is answered, perhaps as unknown, and nobody waits for the call under way. The leader
 * records an end for requests that have none. */
static void let_go(struct operation *operation)
{
    leader_own_action(operation_room(operation), 0);
}

static void on_requested(void *context, const struct outcome *outcome)
{
    struct operation *operation = context;
    struct service *self = operation->service;
    if (operation->waiter.ended || operation_refuse_outcome(operation, outcome)) {
        operation_drop(operation);
        return;
    }
    own(operation)->index = outcome->index;
    status_refresh(self);
    if (outcome->repeated || !leads(self) || outcome->term != self->now.term) {
        operation_move(operation, ANSWERING); /* under way, over, or left to the leader of now */
    } else {
        leader_own_action(operation_room(operation), own(operation)->index);
        operation->end = let_go;
        operation_move(operation, is_resync(operation) ? REMOVING : DEPOSING);
    }
    operation_drop(operation);
}

static void commit_request(struct operation *operation)
{
    const struct recovery_request body = {.strategy = is_resync(operation) ? STRATEGY_RESYNC_NODE
                                                                           : STRATEGY_PROMOTE_LEADER,
                                          .reason = json_member_text(operation->body, "reason"),
                                          .node = json_string_value(json_object_get(operation->body, "node")),
                                          .force = json_is_true(json_object_get(operation->body, "force"))};
    operation_hold(operation);
    operation_change(operation, OWN_COMMAND(split_brain_recover_command, body), on_requested);
}

/* --- resync-node --- */

/** Finds where the node of this name, or of these 16 hex digits, is or was. A living member's address comes
 * first, and then that of one which a forced quorum has given up. The state forgets no member.
 * @return false: no node ever had this name */
static bool find_node(struct operation *operation, const char *text)
{
    struct service *self = operation->service;
    struct view *view = state_view(self->state);
    struct member_info *rows = NULL;
    struct error error = {0};
    uint32_t count = 0;
    bool living = false, lost = false;
    SCOPED_ARENA(arena, MEMBERS_ARENA);
    if (view_member_list(view, &arena, &rows, &count, &error) != ERROR_OK)
        count = 0;
    for (uint32_t i = 0; i < count && !living; i++) {
        char id[17];
        snprintf(id, sizeof id, "%016" PRIx64, rows[i].node_id);
        if (!rows[i].url || (strcmp(rows[i].name, text) != 0 && strcmp(id, text) != 0))
            continue;
        if (lost && rows[i].removed && !rows[i].lost)
            continue;
        living = !rows[i].removed;
        lost = rows[i].lost;
        own(operation)->node_id = rows[i].node_id;
        snprintf(own(operation)->name, sizeof own(operation)->name, "%s", rows[i].name);
        snprintf(own(operation)->url, sizeof own(operation)->url, "%s", rows[i].url);
    }
    state_view_close(self->state, view);
    return own(operation)->url[0] != '\0';
}

static enum error_code ask_node(struct operation *operation, const char *url, const char *path, json_t *body,
                                client_done_fn *done, struct error *error)
{
    struct service *self = operation->service;
    const struct client_request request = {.base = url,
                                           .path = path,
                                           .json = body,
                                           .forwarded = true,
                                           .timeout_ms = ASK_MS,
                                           .done = done,
                                           .context = operation};
    operation->asked = self->now.leader_id; /* us: when another one leads, it goes on */
    operation->moved_ms = 0;
    enum error_code code = client_send(self->client, &request, &operation->call, error);
    json_decref(body);
    return code;
}

/** There again, under another id, and in contact. */
static bool has_joined(const struct service *service, const char *name, uint64_t old_id)
{
    const struct member_row *row = members_named(&service->members, name);
    const struct consensus_member *member = row ? member_configured(service, row->node_id) : NULL;
    return member && member->node_id != old_id && member->connected;
}

/** Is there time for that, and to record an outcome afterwards? */
static bool has_time(const struct operation *operation, uint64_t ms)
{
    return clock_now_ms(&operation->service->clock) + ms + LATE_MS < operation->waiter.deadline_ms;
}

static void check_joined(struct operation *operation)
{
    struct service *self = operation->service;
    const char *name = own(operation)->name;
    const bool is_unsure = operation->step == WAITING_UNSURE;
    if (!leads(self))
        operation_move(operation, ANSWERING);
    else if (own(operation)->name_taken && !is_unsure)
        commit_outcome(
            operation, ENDS_DONE,
            "%s is archiving its data, but another member has the same name; give the node a new name in its "
            "configuration, and it joins",
            name);
    else if (!own(operation)->name_taken && has_joined(self, name, own(operation)->node_id))
        commit_outcome(operation, ENDS_DONE, "%s has archived its data and joined again", name);
    else if (!has_time(operation, 0))
        commit_outcome(
            operation, ENDS_UNFINISHED, "%s was told to archive its data and join again, %s", name,
            is_unsure
                ? "and didn't answer. Repeat this unless it comes back; see autonomy cluster members list"
                : "and isn't done yet. It continues by itself; see autonomy cluster members list");
}

/* A node that hangs up may be restarting because of the order, or because it was fenced just before. So it is told again: the
 * order names its id, and once it has obeyed it has another, which is a conflict. */
static void on_told(void *context, const struct client_answer *answer)
{
    struct operation *operation = context;
    const bool was_unsure = operation->step == REPEATING_UNSURE;
    const uint64_t now_ms = clock_now_ms(&operation->service->clock);
    const bool answered = answer->error == ERROR_OK;
    struct error error = {0};
    json_t *json = NULL;
    operation->call = NULL;
    if (answered && json_parse(answer->body, &json, &error) != ERROR_OK)
        json = NULL;
    const char *code = json_member_text(json, "code");
    const bool is_unknown =
        answered ? strcmp(code, "unknown") == 0 || (answer->status >= 500 && !refusal_is_ours(json))
                 : answer->sent;
    const bool is_away = !answered || is_unknown || answer->status == 503;
    const bool is_unread =
        is_away || answer->status == 401 || answer->status == 403; /* as by one without a state */
    const bool has_obeyed = was_unsure && strcmp(code, "conflict") == 0;
    const bool is_taken = has_obeyed || (answered && answer->status < 300);
    const bool is_unsure = is_unknown || (was_unsure && is_unread);
    if (is_away && now_ms < own(operation)->started_ms + 2 * (uint64_t)STARTS_MS &&
        (!is_unsure || has_time(operation, LOOK_AGAIN_MS + ASK_MS))) {
        operation_move_after(operation, is_unsure ? REPEATING_UNSURE : REPEATING, LOOK_AGAIN_MS);
    } else if (is_taken || is_unsure) {
        operation_move(operation, is_unsure ? WAITING_UNSURE : WAITING);
    } else {
        commit_outcome(
            operation, ENDS_FAILED,
            "the node was removed from the membership, but it didn't take the order to join again: %.300s",
            answered ? json_member_text(json, "detail") : answer->message);
    }
    json_decref(json);
}

static void send_order(struct operation *operation)
{
    struct service *self = operation->service;
    struct error error = {0};
    json_t *urls = json_array();
    for (const struct member_row *row = NULL; (row = members_next(&self->members, row));) {
        if (row->node_id == own(operation)->node_id)
            continue;
        if (operation->step != REPEATING_UNSURE && strcmp(row->name, own(operation)->name) == 0)
            own(operation)->name_taken = true; /* later it may be the node itself, under its new id */
        if (row->url[0] && json_array_size(urls) < CONFIG_JOIN_MAX)
            json_array_append_new(urls, json_string(row->url));
    }
    json_t *body = json_pack("{s:s, s:I, s:I, s:o}", "cluster_id", self->now.cluster_id, "generation",
                             (json_int_t)self->now.generation, "node_id", (json_int_t)own(operation)->node_id,
                             "urls", urls);
    if (ask_node(operation, own(operation)->url, "/v1/internal/rejoin", body, on_told, &error) != ERROR_OK)
        commit_outcome(operation, ENDS_FAILED, "%s", error.message);
}

static void repeat_order(struct operation *operation)
{
    if (leads(operation->service))
        send_order(operation);
    else
        operation_move(operation, ANSWERING);
}

static void on_removed(void *context, const struct result *result, const struct error *error)
{
    struct operation *operation = context;
    (void)result;
    if (!operation->waiter.ended && error)
        commit_outcome(operation, ENDS_FAILED, "it can't be removed from the membership: %.400s",
                       error->message);
    else if (!operation->waiter.ended)
        operation_move(operation, ORDERING);
    operation_drop(operation);
}

static void remove_member(struct operation *operation)
{
    struct service *self = operation->service;
    struct error error = {0};
    if (!member_configured(self, own(operation)->node_id)) {
        operation_move(operation, ORDERING);
        return;
    }
    operation_hold(operation);
    if (consensus_member_remove(self->consensus, own(operation)->node_id, on_removed, operation, &error) ==
        ERROR_OK)
        return;
    commit_outcome(operation, ENDS_FAILED, "it can't be removed from the membership: %.400s", error.message);
    operation_drop(operation);
}

/* Before anything is committed: who is it, and is it on a losing side? */
static void on_statement(void *context, const struct client_answer *answer)
{
    struct operation *operation = context;
    struct service *self = operation->service;
    struct error error = {0};
    json_t *said = NULL;
    operation->call = NULL;
    if (answer->error == ERROR_OK && json_parse(answer->body, &said, &error) != ERROR_OK)
        said = NULL;
    const bool joins = said && json_member_text(said, "cluster_id")[0] == '\0';
    if ((answer->error != ERROR_OK || joins) &&
        clock_now_ms(&self->clock) < own(operation)->started_ms + STARTS_MS) {
        json_decref(said);
        operation_move_after(operation, IDENTIFYING, LOOK_AGAIN_MS);
        return;
    }
    if (!said) {
        operation_refuse(operation, 409, "node_silent",
                         "%s doesn't answer (%.200s): start it first. Or move its data folder away on its "
                         "host, and start it with `join:` configured",
                         own(operation)->name, answer->error != ERROR_OK ? answer->message : error.message);
        return;
    }
    const uint64_t node_id = (uint64_t)json_integer_value(json_object_get(said, "node_id"));
    const bool lost =
        (own(operation)->accused && node_id == own(operation)->node_id) ||
        json_member_text(said, "fenced")[0] != '\0' ||
        (uint64_t)json_integer_value(json_object_get(said, "generation")) < self->now.generation;
    own(operation)->node_id = node_id;
    if (joins)
        operation_refuse(operation, 409, "nothing_to_recover",
                         "%s doesn't belong to a cluster yet: it has nothing to archive, and joins by itself",
                         own(operation)->name);
    else if (strcmp(json_member_text(said, "cluster_id"), self->now.cluster_id) != 0)
        operation_refuse(operation, 409, "two_clusters",
                         "%s belongs to cluster %.40s, and this is cluster %s; neither was changed",
                         own(operation)->name, json_member_text(said, "cluster_id"), self->now.cluster_id);
    else if (!lost && !json_is_true(json_object_get(operation->body, "force")))
        operation_refuse(operation, 409, "nothing_to_recover",
                         "%s is a healthy member, and there is no evidence against it; to archive its data "
                         "anyway, use --force",
                         own(operation)->name);
    else
        operation_move(operation, REQUESTING);
    json_decref(said);
}

static void ask_identity(struct operation *operation)
{
    struct error error = {0};
    if (ask_node(operation, own(operation)->url, "/v1/internal/statement", NULL, on_statement, &error) !=
        ERROR_OK)
        operation_refuse(operation, 503, "unavailable", "%s", error.message);
}

static void resync_run(struct operation *operation, const json_t *report)
{
    struct service *self = operation->service;
    const char *node = json_member_text(operation->body, "node");
    char id[17];
    if (!node[0])
        operation_refuse(operation, 422, "invalid_field", "node: required for resync-node");
    else if (!find_node(operation, node))
        operation_refuse(operation, 404, "member_not_found", "no member has, or had, the name or id %s",
                         node);
    else if (own(operation)->node_id == self->now.node_id)
        operation_refuse(operation, 409, "member_leads",
                         "%s leads; hand leadership over first (autonomy cluster failover --reason REASON)",
                         node);
    else {
        snprintf(id, sizeof id, "%016" PRIx64, own(operation)->node_id);
        own(operation)->accused = find_evidence(report, NULL, id) != NULL;
        own(operation)->started_ms = clock_now_ms(&self->clock);
        operation_move(operation, IDENTIFYING);
    }
}

/* --- promote-leader --- */

/** The older leader hears of the newer term by itself, as soon as a word of the majority gets through. Only
 * its own word proves that: if it is silent, it may still lead. */
static void on_older(void *context, const struct client_answer *answer)
{
    struct operation *operation = context;
    struct service *self = operation->service;
    struct error error = {0};
    json_t *said = NULL;
    operation->call = NULL;
    if (answer->error != ERROR_OK)
        (void)error_set(&error, answer->error, "%s", answer->message);
    else if (json_parse(answer->body, &said, &error) != ERROR_OK)
        said = NULL;
    const json_t *leads_on = json_object_get(said, "leads");
    if (json_is_false(leads_on)) {
        commit_outcome(operation, ENDS_DONE,
                       "%s leads epoch %" PRIu64 ", confirmed by a majority; %s has stepped down",
                       self->config->name, self->now.term, own(operation)->name);
    } else if (has_time(operation, LOOK_AGAIN_MS + ASK_MS)) {
        operation_move_after(operation, DEPOSING, LOOK_AGAIN_MS);
    } else if (leads_on) {
        commit_outcome(operation, ENDS_FAILED,
                       "%s still leads in an older epoch, and %s can't reach it; stop it on its host",
                       own(operation)->name, self->config->name);
    } else {
        commit_outcome(operation, ENDS_FAILED, "%s may still lead: it doesn't answer (%.200s)",
                       own(operation)->name, error.message);
    }
    json_decref(said);
}

static void ask_old_leader(struct operation *operation)
{
    struct error error = {0};
    if (!own(operation)->url[0])
        commit_outcome(operation, ENDS_DONE,
                       "%s leads epoch %" PRIu64 ", confirmed by a majority; nothing had to be changed",
                       operation->service->config->name, operation->service->now.term);
    else if (ask_node(operation, own(operation)->url, "/v1/internal/statement", NULL, on_older, &error) !=
             ERROR_OK)
        commit_outcome(operation, ENDS_FAILED, "%s may still lead: %s", own(operation)->name, error.message);
}

/* --- the start --- */

static void promote_run(struct operation *operation, const json_t *report)
{
    const json_t *stale = find_evidence(report, "stale_leader", NULL);
    const json_t *silent = json_array_get(json_object_get(report, "unanswered"), 0);
    if (stale)
        json_object_set(operation->body, "node", json_object_get(stale, "node"));
    if (stale && !find_node(operation, json_member_text(stale, "node_id")))
        operation_refuse(operation, 404, "member_not_found", "%s leads on, and is no member",
                         json_member_text(stale, "node"));
    else if (stale || json_is_true(json_object_get(operation->body, "force")))
        operation_move(operation, REQUESTING);
    else if (!json_is_true(json_object_get(report, "complete")))
        operation_refuse(operation, 409, "node_silent",
                         "it is not known whether somebody leads on in an older epoch: %.200s: %.300s",
                         json_member_text(silent, "url"), json_member_text(silent, "reason"));
    else
        operation_refuse(operation, 409, "nothing_to_recover",
                         "no node leads in an older epoch, so promote-leader has nothing to end; to confirm "
                         "%s and record that anyway, use --force",
                         operation->service->config->name);
}

static void on_looked_before(void *context, const struct act_answer *answer)
{
    struct operation *operation = context;
    if (operation->waiter.ended) {
        operation_drop(operation);
        return;
    }
    status_refresh(operation->service);
    if (!leads(operation->service))
        operation_retry(operation, "leadership moved");
    else if (answer->status != 200) /* it wasn't looked: that isn't "nothing found" */
        operation_answer(operation, answer->status, json_deep_copy(answer->json));
    else if (is_resync(operation))
        resync_run(operation, answer->json);
    else
        promote_run(operation, answer->json);
    operation_drop(operation);
}

/** Did the request of this record ask for the same? What an id was used for before isn't told for anything else. */
static bool asks_the_same(const struct operation *operation, const struct audit_record *record)
{
    const char *node = json_member_text(operation->body, "node"); /* promote-leader finds it by itself */
    return strcmp(record->action, json_member_text(operation->body, "strategy")) == 0 && record->reason &&
           strcmp(record->reason, json_member_text(operation->body, "reason")) == 0 &&
           (!node[0] || strcmp(said_of(record, "node"), node) == 0) &&
           (strcmp(said_of(record, "forced"), "true") == 0) ==
               json_is_true(json_object_get(operation->body, "force"));
}

/** Was it asked for before, perhaps of another leader? What there was to end may be gone by now. */
static bool is_repeat(struct operation *operation)
{
    struct service *self = operation->service;
    struct audit_record record;
    struct error error = {0};
    SCOPED_ARENA(arena, RECORDS_ARENA);
    struct view *view = state_view(self->state);
    const bool is = view_audit_of_request(view, operation->principal, operation->request_id, &arena, &record,
                                          &error) == ERROR_OK &&
                    asks_the_same(operation, &record);
    if (is)
        own(operation)->index = record.index;
    state_view_close(self->state, view);
    return is;
}

static void search_unless_repeated(struct operation *operation)
{
    own(operation)->url[0] = '\0'; /* a run before this one may have found somebody */
    if (is_repeat(operation))
        operation_move(operation, ANSWERING);
    else
        detect_start(operation, on_looked_before);
}

#define AFTER_ORDER (TO(REPEATING) | TO(REPEATING_UNSURE) | TO(WAITING) | TO(WAITING_UNSURE) | TO(ANSWERING))

/* clang-format off */
static const struct operation_step steps[] = {
    [SEARCHING]        = {"searching",        search_unless_repeated, NULL,
                          TO(IDENTIFYING) | TO(REQUESTING) | TO(ANSWERING)},
    [IDENTIFYING]      = {"identifying",      ask_identity,           NULL,               TO(IDENTIFYING) | TO(REQUESTING)},
    [REQUESTING]       = {"requesting",       commit_request,         NULL,               TO(DEPOSING) | TO(REMOVING) | TO(ANSWERING)},
    [DEPOSING]         = {"deposing",         ask_old_leader,         NULL,               TO(DEPOSING) | TO(ANSWERING)},
    [REMOVING]         = {"removing",         remove_member,          NULL,               TO(ORDERING) | TO(ANSWERING)},
    [ORDERING]         = {"ordering",         send_order,             NULL,               AFTER_ORDER},
    [REPEATING]        = {"repeating",        repeat_order,           NULL,               AFTER_ORDER},
    [REPEATING_UNSURE] = {"repeating unsure", repeat_order,           NULL,               AFTER_ORDER},
    [WAITING]          = {"waiting",          NULL,                   check_joined,       TO(ANSWERING) | TO(UNFINISHED)},
    [WAITING_UNSURE]   = {"waiting unsure",   NULL,                   check_joined,       TO(ANSWERING) | TO(UNFINISHED)},
    [ANSWERING]        = {"answering",        NULL,                   answer_if_recorded, 0},
    [UNFINISHED]       = {"unfinished",       NULL,                   answer_if_recorded, 0},
};
/* clang-format on */

void recover_run(struct operation *operation)
{
    operation_begin(operation, steps);
}
