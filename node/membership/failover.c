/* Hands leadership over on request. Both the request and its outcome are committed.
 *
 * The answer is built from what was recorded, by this node or by the next one that is asked under the same
 * request id, so a repeat reads the same. When this process dies in between, the successor finds the request
 * open and records its outcome (leader.c). */
#include "node/membership/failover.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/logger.h"
#include "fsm/cluster/leadership.h"
#include "fsm/result.h"
#include "fsm/rollout/rollback/rollback.h"
#include "fsm/rollout/rollback/targets.h"
#include "node/membership/leader.h"
#include "node/membership/open_action.h"
#include "node/requests/change.h"
#include "node/requests/operation.h"
#include "node/requests/status.h"

/* Not fuzzed. Input: reads back the request id that it gave to its own command */

#define RECORDS_ARENA    (1u << 20)
#define EPOCHS_LOOKED_AT 1000u
#define RESIGN_TARGET    "ha_leader_resign"
#define REFUSED          "refused: " /* begins the detail of a handover that was not even tried */

enum step {
    REQUESTING,   /* commits the request */
    HANDING_OVER, /* until the successor's first command is applied here */
    ANSWERING,    /* until this leader or the next has recorded the outcome */
};

/** What a failover remembers while it runs. */
struct failover {
    uint64_t index; /* of its request */
    uint64_t started_ms, gap_ms;
};

static struct failover *own(struct operation *operation)
{
    return operation_own(operation, sizeof(struct failover));
}

/* --- the answer, from what is recorded --- */

static const char *text_of(const struct audit_record *record, const char *key)
{
    const char *text = audit_field(record, key);
    return text ? text : "";
}

/** Adds the epochs at and after the request's term: who resigned when, and who came. */
static void add_epochs(struct view *view, uint64_t requested_term, bool success, json_t *json)
{
    json_t *epochs = NULL, *row, *next = NULL, *own = NULL;
    struct error error = {0};
    size_t i;
    if (view_epochs(view, EPOCHS_LOOKED_AT, &epochs, &error) != ERROR_OK)
        return;
    json_array_foreach(epochs, i, row)
    { /* newest first */
        uint64_t term = (uint64_t)json_integer_value(json_object_get(row, "term"));
        if (term > requested_term)
            next = row;
        if (term == requested_term)
            own = row;
    }
    json_object_set_new(json, "resigned_at",
                        json_incref(own ? json_object_get(own, "ended_at") : json_null()));
    if (success && next) {
        json_object_set_new(json, "new_holder", json_incref(json_object_get(next, "name")));
        json_object_set_new(json, "new_epoch", json_incref(json_object_get(next, "term")));
    }
    json_decref(epochs);
}

/** What `rollback execute` answers for every target. */
static void add_rollback(json_t *json)
{
    const struct rollback_target *target = rollback_target_find(RESIGN_TARGET);
    json_object_set_new(json, "target", json_string(RESIGN_TARGET));
    json_object_set_new(json, "resource", json_string("current"));
    json_object_set_new(json, "kind", json_string(target->kind));
    json_object_set_new(json, "strategy", json_string(target->strategies[0].name));
    json_object_set_new(json, "safety_class",
                        json_string(safety_class_name(target->strategies[0].safety_class)));
    json_object_set_new(json, "outcome", json_string("success"));
}

static void answer_recorded(struct operation *operation, struct view *view,
                            const struct audit_record *request, const struct audit_record *outcome)
{
    const char *previous = text_of(request, "holder"), *detail = text_of(outcome, "detail");
    const bool success = outcome->outcome == AUDIT_SUCCESS;
    uint64_t gap_ms = 0;
    if (!success) {
        bool refused = strncmp(detail, REFUSED, strlen(REFUSED)) == 0;
        operation_refuse(operation, 409, refused ? "failover_refused" : "failover_failed",
                         "leadership stays with %s: %s", previous, detail);
        return;
    }
    json_t *json = json_pack("{s:b, s:s, s:I}", "success", 1, "previous_holder", previous, "previous_epoch",
                             (json_int_t)request->term);
    add_epochs(view, request->term, success, json);
    const char *holder = json_string_value(json_object_get(json, "new_holder"));
    json_object_set_new(json, "message",
                        json_sprintf("%s handed leadership over; %s leads epoch %" JSON_INTEGER_FORMAT,
                                     previous, holder ? holder : "another node",
                                     json_integer_value(json_object_get(json, "new_epoch"))));
    if (json_is_true(json_object_get(operation->body, "rollback")))
        add_rollback(json);
    if (!parse_u64(text_of(outcome, "write_gap_ms"), INT64_MAX, &gap_ms))
        gap_ms = 0;
    json_object_set_new(json, "write_gap_ms", json_integer((json_int_t)gap_ms));
    json_object_set_new(json, "index", json_integer((json_int_t)own(operation)->index));
    json_object_set_new(json, "audit_seq", json_integer((json_int_t)outcome->seq));
    operation_answer(operation, 200, json);
}

/** Answers when the outcome of the request is recorded and applied here; else looks again in the next sweep. */
static void failover_poll(struct operation *operation)
{
    struct service *self = operation->service;
    struct audit_record request, outcome;
    struct error error = {0};
    if (own(operation)->index > self->applied_index)
        return;
    SCOPED_ARENA(arena, RECORDS_ARENA);
    struct view *view = state_view(self->state);
    enum error_code code =
        open_action_outcome(view, ACTION_FAILOVER, own(operation)->index, &arena, &outcome, &error);
    if (code == ERROR_OK)
        code = view_audit_of_request(view, operation->principal, operation->request_id, &arena, &request,
                                     &error);
    if (code == ERROR_OK)
        answer_recorded(operation, view, &request, &outcome);
    else if (code != ERROR_NOT_FOUND)
        operation_refuse(operation, 503, "unavailable", "%s", error.message);
    state_view_close(self->state, view);
}

/* --- the outcome --- */

static void on_outcome(void *context, const struct outcome *outcome)
{
    struct operation *operation = context;
    (void)outcome; /* whoever recorded it, the poll finds it */
    leader_own_action(operation_room(operation), 0);
    if (!operation->waiter.ended)
        failover_poll(operation);
    operation_drop(operation);
}

static void commit_outcome(struct operation *operation, bool success, const char *detail)
{
    operation_move(operation, ANSWERING);
    operation_hold(operation);
    open_action_end(operation->service, ACTION_FAILOVER, own(operation)->index, success, detail,
                    own(operation)->gap_ms, on_outcome, operation);
}

static void on_transfer(void *context, uint64_t new_leader, uint64_t new_term, const struct error *error)
{
    struct operation *operation = context;
    struct service *self = operation->service;
    char detail[512];
    status_refresh(self);
    own(operation)->gap_ms = clock_now_ms(&self->clock) - own(operation)->started_ms;
    if (!error) {
        snprintf(detail, sizeof detail, "%s leads since epoch %" PRIu64, member_name(self, new_leader),
                 new_term);
        log_info("failover", "handed over", "to=%s term=%" PRIu64 " gap_ms=%" PRIu64,
                 member_name(self, new_leader), new_term, own(operation)->gap_ms);
        commit_outcome(operation, true, detail);
    } else if (error->code == ERROR_UNKNOWN || error->code == ERROR_CLOSED) {
        operation_move(operation,
                       ANSWERING); /* nobody is known to lead: who comes next records the outcome */
        leader_own_action(operation_room(operation), 0);
        snprintf(operation->waiter.last, sizeof operation->waiter.last, "%s", error->message);
    } else {
        log_warn("failover", "not handed over", "error=\"%s\"", error->message);
        own(operation)->gap_ms = 0;
        commit_outcome(operation, false, error->message);
    }
    operation_drop(operation);
}

/* --- the operation --- */

static uint64_t target_id(const struct operation *operation)
{
    const struct members *members = &operation->service->members;
    const char *name = json_string_value(json_object_get(operation->body, "target_node"));
    const struct member_row *row = NULL;
    char id[17];
    while (name && (row = members_next(members, row))) {
        snprintf(id, sizeof id, "%016" PRIx64, row->node_id);
        if (strcmp(row->name, name) == 0 || strcmp(id, name) == 0)
            return row->node_id;
    }
    return 0;
}

/** Consensus knows numbers; whoever asked gave a name. */
static void say_name(const struct service *self, uint64_t node_id, struct error *error)
{
    char id[24], said[ERROR_MESSAGE_BYTES];
    snprintf(id, sizeof id, "node %016" PRIx64, node_id);
    const char *at = node_id != 0 ? strstr(error->message, id) : NULL;
    if (!at)
        return;
    snprintf(said, sizeof said, "%.*s%s%s", (int)(at - error->message), error->message,
             member_name(self, node_id), at + strlen(id));
    memcpy(error->message, said, sizeof said);
}

static void hand_over(struct operation *operation)
{
    struct service *self = operation->service;
    struct error error = {0};
    own(operation)->started_ms = clock_now_ms(&self->clock);
    leader_own_action(operation_room(operation), own(operation)->index);
    operation_hold(operation);
    if (consensus_transfer(self->consensus, target_id(operation), on_transfer, operation, &error) == ERROR_OK)
        return;
    char detail[ERROR_MESSAGE_BYTES + 16];
    say_name(self, target_id(operation), &error);
    snprintf(detail, sizeof detail, REFUSED "%s", error.message);
    commit_outcome(operation, false, detail);
    operation_drop(operation);
}

static void on_requested(void *context, const struct outcome *outcome)
{
    struct operation *operation = context;
    struct service *self = operation->service;
    if (operation->waiter.ended) {
        operation_drop(operation);
        return;
    }
    if (operation_refuse_outcome(operation, outcome)) {
        operation_drop(operation);
        return;
    }
    own(operation)->index = outcome->index;
    status_refresh(self);
    if (outcome->repeated || !leads(self) || outcome->term != self->now.term)
        operation_move(operation, ANSWERING); /* under way, over, or left to the leader of now */
    else
        operation_move(operation, HANDING_OVER);
    operation_drop(operation);
}

static void commit_request(struct operation *operation)
{
    const char *reason = json_string_value(json_object_get(operation->body, "reason"));
    const struct rollback_execute rollback = {
        .target = RESIGN_TARGET, .resource = "current", .reason = reason};
    const struct failover_request request = {
        .reason = reason, .target_node = json_string_value(json_object_get(operation->body, "target_node"))};
    operation_hold(operation);
    if (json_is_true(json_object_get(operation->body, "rollback")))
        operation_change(operation, OWN_COMMAND(rollback_execute_command, rollback), on_requested);
    else
        operation_change(operation, OWN_COMMAND(failover_request_command, request), on_requested);
}

/* clang-format off */
static const struct operation_step steps[] = {
    [REQUESTING]   = {"requesting",   commit_request, NULL,          TO(HANDING_OVER) | TO(ANSWERING)},
    [HANDING_OVER] = {"handing over", hand_over,      NULL,          TO(ANSWERING)},
    [ANSWERING]    = {"answering",    NULL,           failover_poll, 0},
};
/* clang-format on */

void failover_run(struct operation *operation)
{
    operation_begin(operation, steps);
}
