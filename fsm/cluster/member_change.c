/* Changes of the membership that somebody asked for: committed before they are made, so that whoever leads
 * next finishes them or says why not.
 *
 *   member.change --> open --> the leader alters Raft's configuration, a member at a time
 *                      |           +--> member.sync records each fact, in the name of who asked;
 *                      |                the one after which all holds that was wanted closes the change: done
 *                      |                the one after which it never can hold: failed
 *                      +--> member.change.outcome: what stood in its way: failed
 *
 * Invariants:
 *   (1) at most one change is open, and it is the newest one;
 *   (2) a change that is done or failed never alters anything again. */
#include <inttypes.h>

#include "base/check.h"
#include "fsm/cluster/leadership.h"
#include "fsm/commands.h"
#include "fsm/view.h"

#define CHANGES_KEPT     64u /* whoever asked may come late for the outcome */
#define DETAIL_BYTES_MAX 1024u

const char *const member_change_kinds[MEMBER_CHANGE_COUNT] = {"promote", "demote", "remove", "replace"};
static const char *const state_names[] = {"open", "done", "failed"};

static const struct field member_change_fields[] = {
    ROW(member_change, index, FIELD_U64),
    ROW(member_change, time_ms, FIELD_TIME),
    ROW(member_change, kind, FIELD_ENUM, .names = member_change_kinds, .names_count = MEMBER_CHANGE_COUNT),
    ROW(member_change, node_id, FIELD_U64),
    ROW(member_change, replacement_id, FIELD_U64),
    ROW(member_change, member, FIELD_NAME),
    ROW(member_change, replacement, FIELD_NAME),
    ROW(member_change, force, FIELD_BOOL),
    ROW(member_change, principal, FIELD_TEXT, .max = PRINCIPAL_BYTES_MAX),
    ROW(member_change, reason, FIELD_TEXT, .max = REASON_BYTES_MAX),
    ROW(member_change, request_id, FIELD_TEXT, .max = REQUEST_ID_BYTES_MAX),
    ROW(member_change, state, FIELD_ENUM, .names = state_names, .names_count = 3),
    ROW(member_change, ended_index, FIELD_U64),
    ROW(member_change, ended_seq, FIELD_U64),
    ROW(member_change, detail, FIELD_TEXT, .max = DETAIL_BYTES_MAX),
};
static const struct schema member_change_schema =
    SCHEMA("member_change", struct member_change, member_change_fields);

static const struct field request_fields[] = {
    ROW(member_change_request, kind, FIELD_ENUM, .required = true, .names = member_change_kinds,
        .names_count = MEMBER_CHANGE_COUNT),
    ROW(member_change_request, member, FIELD_NAME, .required = true),
    ROW(member_change_request, replacement, FIELD_NAME,
        .help = "replace only: the member that takes its place"),
    ROW(member_change_request, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
    ROW(member_change_request, force, FIELD_BOOL),
};
const struct schema member_change_request_schema =
    SCHEMA("member.change", struct member_change_request, request_fields);

static const struct field outcome_fields[] = {
    ROW(member_change_outcome, change_index, FIELD_U64, .required = true, .min = 1),
    ROW(member_change_outcome, detail, FIELD_TEXT, .required = true, .max = DETAIL_BYTES_MAX),
};
const struct schema member_change_outcome_schema =
    SCHEMA("member.change.outcome", struct member_change_outcome, outcome_fields);

/* --- reading --- */

bool member_change_open(struct reader reader, struct arena *arena, struct member_change *out)
{
    const struct store_key changes = store_key1('c', span_of(NULL, 0));
    return reader_get_last(reader, &changes, &member_change_schema, arena, out) &&
           out->state == MEMBER_CHANGE_OPEN;
}

static uint32_t role_of(struct reader reader, struct arena *arena, uint64_t node_id)
{
    struct member member;
    return member_get(reader, node_id, arena, &member) ? member.role : MEMBER_ROLE_REMOVED;
}

/** Does all hold that it wants? */
static bool change_holds(struct reader reader, struct arena *arena, const struct member_change *change)
{
    static const uint32_t wanted[MEMBER_CHANGE_COUNT] = {[MEMBER_CHANGE_PROMOTE] = MEMBER_ROLE_VOTER,
                                                         [MEMBER_CHANGE_DEMOTE] = MEMBER_ROLE_STANDBY,
                                                         [MEMBER_CHANGE_REMOVE] = MEMBER_ROLE_REMOVED,
                                                         [MEMBER_CHANGE_REPLACE] = MEMBER_ROLE_REMOVED};
    return role_of(reader, arena, change->node_id) == wanted[change->kind] &&
           (change->kind != MEMBER_CHANGE_REPLACE ||
            role_of(reader, arena, change->replacement_id) == MEMBER_ROLE_VOTER);
}

/* --- what may be asked --- */

static enum result_code refuse_change(const char **why, enum result_code code, const char *sentence)
{
    *why = sentence;
    return code;
}

static enum result_code check_promotion(struct reader reader, struct arena *arena,
                                        const struct member *member, const char **why)
{
    const uint32_t level = reader_meta(reader)->level;
    if (member->level != 0 && member->level < level)
        return refuse_change(why, RESULT_LEVEL_TOO_LOW,
                             arena_printf(arena,
                                          "%s understands level %" PRIu64
                                          ", the cluster is at %u: install a newer "
                                          "build there first",
                                          member->name, member->level, level));
    return RESULT_OK;
}

static enum result_code check_replacement(struct reader reader, struct arena *arena,
                                          const struct member_change_request *body,
                                          const struct member *member, struct member *replacement,
                                          const char **why)
{
    if (!body->replacement)
        return refuse_change(why, RESULT_INVALID, "replacement: which member shall take its place?");
    if (!member_find(reader, body->replacement, arena, replacement))
        return refuse_change(
            why, RESULT_MEMBER_NOT_FOUND,
            arena_printf(arena, "no member is called \"%s\": a new node joins first, then it replaces",
                         body->replacement));
    if (replacement->node_id == member->node_id)
        return refuse_change(why, RESULT_INVALID,
                             arena_printf(arena, "replacement: %s can't take its own place", member->name));
    if (member->role != MEMBER_ROLE_VOTER)
        return refuse_change(why, RESULT_INVALID,
                             arena_printf(arena,
                                          "member: %s is a %s, and only a voter leaves a gap: remove it",
                                          member->name, member_role_names[member->role]));
    if (replacement->role == MEMBER_ROLE_VOTER && !body->force)
        return refuse_change(
            why, RESULT_INVALID,
            arena_printf(arena,
                         "replacement: %s votes already, and there would be a voter less: name a "
                         "standby, or remove %s if that is what you want",
                         replacement->name, member->name));
    return check_promotion(reader, arena, replacement, why);
}

enum result_code member_change_check(struct reader reader, struct arena *arena,
                                     const struct member_change_request *body, struct member_change *out,
                                     const char **why)
{
    struct member member, replacement = {0};
    struct member_change open;
    enum result_code code = RESULT_OK;
    if (member_change_open(reader, arena, &open))
        return refuse_change(why, RESULT_MEMBER_CHANGE_OPEN,
                             arena_printf(arena,
                                          "%s asked to %s %s, and that is under way: one change at a time",
                                          open.principal, member_change_kinds[open.kind], open.member));
    if (!member_find(reader, body->member, arena, &member))
        return refuse_change(why, RESULT_MEMBER_NOT_FOUND,
                             arena_printf(arena, "no member has the name or id %s", body->member));
    if (body->kind == MEMBER_CHANGE_PROMOTE)
        code = check_promotion(reader, arena, &member, why);
    else if (body->kind == MEMBER_CHANGE_REPLACE)
        code = check_replacement(reader, arena, body, &member, &replacement, why);
    else if (body->replacement)
        code = refuse_change(why, RESULT_INVALID, "replacement: only with replace");
    if (code == RESULT_OK)
        *out = (struct member_change){.kind = body->kind,
                                      .node_id = member.node_id,
                                      .member = member.name,
                                      .replacement_id = replacement.node_id,
                                      .replacement = replacement.name,
                                      .force = body->force,
                                      .reason = body->reason};
    return code;
}

/* --- commands --- */

static struct store_key change_key(uint64_t index)
{
    return store_key_u64('c', index);
}

static void change_put(struct apply *apply, const struct member_change *change)
{
    const struct store_key key = change_key(change->index);
    store_put_record(apply->store, &key, &member_change_schema, change);
}

static void change_record(struct apply *apply, const struct member_change *change, uint32_t outcome)
{
    struct field_pair fields[] = {
        {"detail", change->detail ? change->detail : ""},
        {"forced", change->force ? "true" : "false"},
        {"node_id", arena_printf(apply->arena, "%016" PRIx64, change->node_id)},
        {"replacement", change->replacement ? change->replacement : ""},
        {"requested_index", apply_number(apply, change->index)},
    };
    apply_record(apply, &(struct audit_record){
                            .category = AUDIT_HA,
                            .outcome = outcome,
                            .event_name = EVENT_HA_MEMBER_CHANGE,
                            .action = member_change_kinds[change->kind],
                            .actor = change->principal,
                            .reason = change->reason,
                            .resource_type = "member",
                            .resource = change->member,
                            .request_id = change->request_id,
                            .fields = fields,
                            .field_count = sizeof(fields) / sizeof(fields[0]),
                        });
}

static void change_end(struct apply *apply, struct member_change *change, uint32_t state)
{
    CHECK(change->state == MEMBER_CHANGE_OPEN && state != MEMBER_CHANGE_OPEN,
          "(2) the change of index %" PRIu64 " is %s", change->index, state_names[change->state]);
    change->state = state;
    change->ended_index = apply->index;
    change->ended_seq = apply->audit_seq;
    change_put(apply, change);
}

static void member_change_apply(struct apply *apply, const void *data)
{
    const struct member_change_request *body = data;
    const struct reader reader = apply_reader(apply);
    struct member_change change;
    const char *why = "";
    apply_attempt(apply, AUDIT_HA, EVENT_HA_MEMBER_CHANGE, member_change_kinds[body->kind], "member",
                  body->member, body->reason);
    const enum result_code code = member_change_check(reader, apply->arena, body, &change, &why);
    if (code != RESULT_OK) {
        apply_refuse(apply, code, "%s", why);
        return;
    }
    const struct store_key changes = store_key1('c', span_of(NULL, 0));
    store_delete_oldest(apply->store, &changes, CHANGES_KEPT - 1);
    change.index = apply->index;
    change.time_ms = apply_wall_ms(apply);
    change.principal = apply->principal;
    change.request_id = apply->request_id;
    const bool holds = change_holds(reader, apply->arena, &change);
    change_record(apply, &change, holds ? AUDIT_SUCCESS : AUDIT_PENDING);
    if (holds)
        change_end(apply, &change, MEMBER_CHANGE_DONE);
    else
        change_put(apply, &change);
    if (holds && change.kind == MEMBER_CHANGE_DEMOTE)
        member_keep_standby(apply, change.node_id, true);
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 2);
    value_text(answer, "member", change.member);
    value_u64(answer, "node_id", change.node_id);
}

const struct command_type member_change_command = {
    .number = 105,
    .name = "member.change",
    .schema = &member_change_request_schema,
    .handler = member_change_apply,
    .permission = PERMISSION_WRITE_CLUSTER,
    .safety = COMMAND_REVERSIBLE,
    .governs_access = true,
};

bool member_change_asked(struct apply *apply, uint64_t node_id, struct member_change *out)
{
    return member_change_open(apply_reader(apply), apply->arena, out) &&
           (out->node_id == node_id || (out->replacement_id != 0 && out->replacement_id == node_id));
}

void member_change_settle(struct apply *apply, struct member_change *change)
{
    const bool replaces = change->kind == MEMBER_CHANGE_REPLACE;
    const uint64_t stays_id = replaces ? change->replacement_id : change->node_id;
    if (change_holds(apply_reader(apply), apply->arena, change)) {
        change_end(apply, change, MEMBER_CHANGE_DONE);
    } else if (change->kind != MEMBER_CHANGE_REMOVE &&
               role_of(apply_reader(apply), apply->arena, stays_id) == MEMBER_ROLE_REMOVED) {
        /* Ids never come back: it would stay open for good, and all other changes behind it. */
        change->detail = arena_printf(apply->arena, "%s has left the cluster",
                                      replaces ? change->replacement : change->member);
        change_record(apply, change, AUDIT_FAILURE);
        change_end(apply, change, MEMBER_CHANGE_FAILED);
    }
}

static void member_change_outcome_apply(struct apply *apply, const void *data)
{
    const struct member_change_outcome *body = data;
    struct member_change change;
    if (!member_change_open(apply_reader(apply), apply->arena, &change) ||
        change.index != body->change_index) {
        apply_refuse(apply, RESULT_ACTION_NOT_FOUND,
                     "no change of a member asked for at index %" PRIu64 " is open", body->change_index);
        return;
    }
    change.detail = body->detail;
    change_record(apply, &change, AUDIT_FAILURE);
    change_end(apply, &change, MEMBER_CHANGE_FAILED);
    /* Half done: a voter is gone. Whoever was to take its place does so as soon as it can. */
    if (change.kind == MEMBER_CHANGE_REPLACE &&
        role_of(apply_reader(apply), apply->arena, change.node_id) == MEMBER_ROLE_REMOVED)
        member_keep_standby(apply, change.replacement_id, false);
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 1);
    value_u64(answer, "change_index", change.index);
}

const struct command_type member_change_outcome_command = {
    .number = 106,
    .name = "member.change.outcome",
    .schema = &member_change_outcome_schema,
    .handler = member_change_outcome_apply,
    .permission = PERMISSION_SYSTEM,
    .governs_access = true,
};

/* --- for the node --- */

uint32_t view_member_change_check(struct view *self, const struct member_change_request *body,
                                  struct arena *arena, struct member_change *out, const char **why)
{
    return member_change_check(view_reader(self), arena, body, out, why);
}

enum error_code view_member_change(struct view *self, uint64_t index, struct arena *arena,
                                   struct member_change *out, struct error *error)
{
    const struct store_key key = change_key(index);
    const bool found = index == 0 ? member_change_open(view_reader(self), arena, out)
                                  : view_get_record(self, &key, &member_change_schema, arena, out);
    const enum error_code code = view_result(self, error);
    if (code != ERROR_OK || found)
        return code;
    return index == 0 ? error_set(error, ERROR_NOT_FOUND, "no change of the membership is open")
                      : error_set(error, ERROR_NOT_FOUND,
                                  "no change of the membership was asked for at index %" PRIu64
                                  ", or too many have been since",
                                  index);
}
