/* The leader commits the wish. membership.c makes it true, or says why it can't. Here the asker is told.
 *
 * A leader that takes itself out hands over first, and the next leader goes on. Whoever still waits for the
 * answer asks there under the same request id, and that leader removes no member until the request has had time to arrive. */
#include "node/membership/member_change.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "fsm/result.h"
#include "node/membership/leader.h"
#include "node/membership/membership.h"
#include "node/requests/change.h"
#include "node/requests/operation.h"
#include "node/requests/status.h"

#define CHANGE_ARENA (1u << 20)

enum step {
    REQUESTING, /* commits the request; a dry run ends here */
    WAITING,    /* until membership.c has carried it out, or refused it */
};

/** Of the wish in the log: what this operation remembers while it runs. */
static uint64_t *index_of(struct operation *operation)
{
    return operation_own(operation, sizeof(uint64_t));
}

static const char *text_of(const struct operation *operation, const char *key)
{
    return json_string_value(json_object_get(operation->body, key));
}

static uint32_t kind_of(const struct operation *operation)
{
    const char *role = text_of(operation, "role");
    if (operation->kind == SERVICE_MEMBER_REMOVE)
        return text_of(operation, "replacement") ? MEMBER_CHANGE_REPLACE : MEMBER_CHANGE_REMOVE;
    return role && strcmp(role, "voter") == 0 ? MEMBER_CHANGE_PROMOTE : MEMBER_CHANGE_DEMOTE;
}

/** What the change has made true: whose role became what, and what the quorum is now. */
static json_t *answer_of(const struct member_change *change, const struct voters *voters)
{
    static const char *const roles[MEMBER_CHANGE_COUNT] = {"voter", "standby", "removed", "removed"};
    char id[17];
    uint32_t reachable = 0, count = voters_count(voters, &reachable);
    snprintf(id, sizeof id, "%016" PRIx64, change->node_id);
    json_t *json =
        json_pack("{s:s, s:s, s:s, s:s*, s:i, s:i, s:i}", "member", change->member, "node_id", id, "role",
                  roles[change->kind], "replacement", change->replacement, "voters", (int)count,
                  "voters_in_contact", (int)reachable, "voters_needed", (int)(count / 2 + 1));
    CHECK(json != NULL, "names are UTF-8");
    return json;
}

/* --- a dry run --- */

/** Plays the change on a copy of the members. @return false: refused */
static bool play(struct operation *operation, const struct member_change *change, struct voters *voters,
                 json_t *steps)
{
    static const char *const does[] = {"", "becomes a voter", "becomes a standby", "is taken out for good"};
    struct error error = {0};
    for (;;) {
        const struct voters_step step = voters_next(voters, change);
        if (step.what == STEP_NONE)
            return true;
        if (membership_check(operation->service, voters, change, &step, &error) != ERROR_OK) {
            operation_refuse(operation, 409, "member_change_refused", "%s", error.message);
            return false;
        }
        if (step.node_id == operation->service->now.node_id)
            json_array_append_new(steps, json_sprintf("%s hands leadership over", step.name));
        json_array_append_new(steps, json_sprintf("%s %s", step.name, does[step.what]));
        voters_apply(voters, &step);
    }
}

static void show(struct operation *operation, const struct member_change_request *body)
{
    struct service *service = operation->service;
    struct member_change change;
    struct voters voters;
    const char *why = "";
    SCOPED_ARENA(arena, CHANGE_ARENA);
    struct view *view = state_view(service->state);
    uint32_t code = view_member_change_check(view, body, &arena, &change, &why);
    state_view_close(service->state, view);
    json_t *steps = json_array();
    membership_voters(service, &voters);
    if (code != RESULT_OK) {
        operation_refuse(operation, result_status(code), result_name(code), "%s", why);
    } else if (play(operation, &change, &voters, steps)) {
        json_t *json = answer_of(&change, &voters);
        json_object_set(json, "steps", steps);
        operation_answer(operation, 200, json);
    }
    json_decref(steps);
}

/* --- the operation --- */

static void answer_ended(struct operation *operation, const struct member_change *change)
{
    struct voters voters;
    if (change->state == MEMBER_CHANGE_FAILED) {
        operation_refuse(operation, 409, "member_change_refused", "%s", change->detail);
        return;
    }
    status_publish(operation->service); /* who looks next sees it */
    membership_voters(operation->service, &voters);
    json_t *json = answer_of(change, &voters);
    json_object_set_new(json, "index", json_integer((json_int_t)change->ended_index));
    json_object_set_new(json, "audit_seq", json_integer((json_int_t)change->ended_seq));
    operation_answer(operation, 200, json);
}

/** Looked at in every sweep until the change has ended. */
static void member_change_poll(struct operation *operation)
{
    struct service *service = operation->service;
    struct member_change change;
    struct error error = {0};
    if (!leads(service)) {
        operation->maybe = true;
        operation_retry(operation, "leadership moved"); /* the next leader goes on with it, and answers */
        return;
    }
    SCOPED_ARENA(arena, CHANGE_ARENA);
    struct view *view = state_view(service->state);
    enum error_code code = view_member_change(view, *index_of(operation), &arena, &change, &error);
    state_view_close(service->state, view);
    if (code == ERROR_NOT_FOUND)
        operation_refuse(operation, 409, "conflict", "%s", error.message);
    else if (code == ERROR_OK && change.state != MEMBER_CHANGE_OPEN)
        answer_ended(operation, &change);
}

static void on_requested(void *context, const struct outcome *outcome)
{
    struct operation *operation = context;
    if (!operation->waiter.ended && !operation_refuse_outcome(operation, outcome)) {
        *index_of(operation) = outcome->index;
        operation_move(operation, WAITING);
        status_refresh(operation->service);
        if (leads(operation->service))
            leader_turn(operation_room(operation)); /* not only in the next round */
    }
    operation_drop(operation);
}

/** Are Raft's roles those on record? While one is on its way, a wish would be judged by how things were: a
 * member that is just becoming a voter would still be a standby, and there would be nothing to demote. */
static bool is_settled(const struct service *service)
{
    for (uint32_t i = 0; i < service->now.member_count; i++) {
        const struct consensus_member *member = &service->now.members[i];
        const struct member_row *row = members_find(&service->members, member->node_id);
        if (row && !row->removed && /* it may be what this change is to end */
            row->role != (uint32_t)member->role)
            return false;
    }
    return !service->now.membership_pending;
}

static void commit_request(struct operation *operation)
{
    struct member_change_request body = {.kind = kind_of(operation),
                                         .member = text_of(operation, "member"),
                                         .replacement = text_of(operation, "replacement"),
                                         .reason = text_of(operation, "reason"),
                                         .force = json_is_true(json_object_get(operation->body, "force"))};
    CHECK(body.member != NULL && body.reason != NULL, "HTTP checks the body");
    status_refresh(operation->service);
    if (json_is_true(json_object_get(operation->body, "dry_run"))) {
        show(operation, &body);
        return;
    }
    if (!is_settled(operation->service)) {
        operation_retry(operation, "another change of the membership is under way");
        return;
    }
    operation_hold(operation);
    operation_change(operation, OWN_COMMAND(member_change_command, body), on_requested);
}

/* clang-format off */
static const struct operation_step steps[] = {
    [REQUESTING] = {"requesting", commit_request, NULL,               TO(WAITING)},
    [WAITING]    = {"waiting",    NULL,           member_change_poll, 0},
};
/* clang-format on */

void member_change_run(struct operation *operation)
{
    operation_begin(operation, steps);
}
