/* The committed level: what behaviour holds in the whole cluster, whatever builds its nodes run.
 *
 * Nodes of a newer build behave as the older ones do until an operator raises the level; from that entry on
 * all of them behave anew, at the same place of the log. Up to there every node can go back to the older
 * build, afterwards none: it would not understand what is committed. A level never falls.
 *
 * What a member understands is what it reported last, also when it is away: it must be able to come back. */
#include <inttypes.h>

#include "fsm/answers.h"
#include "fsm/cluster/leadership.h"
#include "fsm/commands.h"
#include "fsm/view.h"

struct level_raise {
    uint64_t level;
    const char *reason;
};

static const struct field level_raise_fields[] = {
    ROW(level_raise, level, FIELD_U64, .required = true, .min = 1, .max = UINT32_MAX,
        .help = "the new level"),
    ROW(level_raise, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
};
static const struct schema level_raise_schema = SCHEMA("level.raise", struct level_raise, level_raise_fields);

static bool raise_check(struct apply *apply, const struct level_raise *body)
{
    struct member oldest;
    if (body->level < apply->level)
        apply_refuse(apply, RESULT_INVALID, "level: the cluster is at %u, and a level never falls",
                     apply->level);
    else if (body->level < LEVEL_FLOOR) /* on a node that has no cluster */
        apply_refuse(apply, RESULT_INVALID, "level: this build runs none below %u", LEVEL_FLOOR);
    else if (body->level == apply->level)
        return true;
    else if (!member_oldest(apply_reader(apply), apply->arena, &oldest))
        apply_refuse(apply, RESULT_MEMBER_NOT_FOUND, "no member has said yet what it understands");
    else if (oldest.level < body->level)
        apply_refuse(apply, RESULT_LEVEL_TOO_LOW,
                     "%s understands level %" PRIu64 " by its last report, not %" PRIu64
                     ": install the newer build there, or if it is gone for good remove it",
                     oldest.name, oldest.level, body->level);
    else if (apply->level < LEVEL_8)
        return rooms.fleet.permit_raise(apply);
    return !apply_refused(apply);
}

static void level_raise_apply(struct apply *apply, const void *data)
{
    const struct level_raise *body = data;
    const uint32_t before = apply->level;
    apply_attempt(apply, AUDIT_SYSTEM, EVENT_SYSTEM_LEVEL_RAISED, "raise", "cluster", "level", body->reason);
    if (!raise_check(apply, body))
        return;
    if (body->level > FSM_LEVEL) { /* this node reported a newer build than it runs now */
        apply_beyond(apply, "the cluster's level is raised to %" PRIu64 ", this build understands 1 .. %u",
                     body->level, FSM_LEVEL);
        return;
    }
    if (body->level > before) {
        struct field_pair fields[] = {{"level", apply_number(apply, body->level)},
                                      {"previous_level", apply_number(apply, before)}};
        apply_record_attempt(apply, fields, sizeof fields / sizeof fields[0]);
        store_meta(apply->store)->level = (uint32_t)body->level;
    }
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 2);
    value_u64(answer, "level", body->level);
    value_u64(answer, "previous_level", before);
}

const struct command_type level_raise_command = {
    .number = 110,
    .name = "level.raise",
    .schema = &level_raise_schema,
    .handler = level_raise_apply,
    .answer = &level_raised_shape,
    .permission = PERMISSION_WRITE_CLUSTER,
    .safety = COMMAND_TERMINAL,
    .governs_access = true,
};
