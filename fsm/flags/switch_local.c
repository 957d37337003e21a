/* Activations that some node has obeyed before they could be committed.
 *
 * Each has an id, and a switch remembers the newest ones that it has met: a node that comes back late with one of them
 * changes nothing. One that is older than the latest reset was ended by it, as far as people could know, and is only
 * recorded. In doubt it holds. */
#include <string.h>

#include "base/clock.h"
#include "base/hash.h"
#include "fsm/commands.h"
#include "fsm/flags/flag_internal.h"
#include "fsm/flags/kill_switch.h"

#define SWITCH_BYTES_MAX (1024u * 1024u) /* one switch, unpacked */
#define RESET_WAITS_MS                                                                                       \
    60000u /* how long a reset may have been on its way, unless it says when it was asked for */

#define SENTENCE(member, bytes)                                                                              \
    ROW(switch_local, member, FIELD_TEXT, .required = true, .min = 1, .max = (bytes))

static const struct field local_fields[] = {
    ROW(switch_local, act_id, FIELD_NAME, .required = true),
    ROW(switch_local, name, FIELD_NAME, .required = true),
    SENTENCE(reason, REASON_BYTES_MAX),
    SENTENCE(actor, PRINCIPAL_BYTES_MAX),
    ROW_AS(switch_local, at_ms, "at", FIELD_TIME, .required = true),
};
const struct schema switch_local_schema = SCHEMA("local activation", struct switch_local, local_fields);

static bool is_known(const struct kill_switch *self, const char *act_id)
{
    for (size_t i = 0; i < self->act_count; i++)
        if (strcmp(self->acts[i], act_id) == 0)
            return true;
    return false;
}

const char *switch_make_act_id(struct arena *arena, const char *request_id, const char *principal,
                               const char *name, const char *reason)
{
    uint8_t digest[DIGEST_BYTES];
    char *act_id = arena_new(arena, 2 * SWITCH_ACT_ID_BYTES + 1);
    const char *text = arena_printf(arena, "%s\n%s\n%s\n%s", request_id, principal, name, reason);
    hash_once(text, strlen(text), digest);
    hex_encode(digest, SWITCH_ACT_ID_BYTES, act_id);
    return act_id;
}

bool switch_local_counts(struct reader reader, const struct switch_local *act)
{
    struct kill_switch found;
    SCOPED_ARENA(arena, SWITCH_BYTES_MAX);
    return kill_switch_read(reader, act->name, &arena, &found) && !is_known(&found, act->act_id);
}

/* The newest ones, oldest first. */
static void remember_act(struct apply *apply, struct kill_switch *self, const char *act_id)
{
    const size_t from = self->act_count == KILL_SWITCH_ACTS_MAX ? 1 : 0;
    const char **acts = arena_new(apply->arena, KILL_SWITCH_ACTS_MAX * sizeof *acts);
    for (size_t i = from; i < self->act_count; i++)
        acts[i - from] = self->acts[i];
    acts[self->act_count - from] = act_id;
    self->acts = acts;
    self->act_count += 1 - from;
}

uint64_t kill_switch_asked_ms(const struct apply *apply, const struct switch_reset *request)
{
    const uint64_t now_ms = apply_wall_ms(apply);
    if (request->asked_ms != 0) /* by a clock that may be fast: what comes later must still count */
        return request->asked_ms < now_ms ? request->asked_ms : now_ms;
    return now_ms > RESET_WAITS_MS ? now_ms - RESET_WAITS_MS : 0;
}

static void activate_local(struct apply *apply, const void *body)
{
    const struct switch_local *request = body;
    struct kill_switch self;
    if (!kill_switch_read(apply_reader(apply), request->name, apply->arena, &self)) {
        apply_refuse(apply, RESULT_SWITCH_NOT_FOUND, "there is no kill switch \"%s\"", request->name);
        return;
    }
    if (!is_known(&self, request->act_id)) {
        const bool is_over = request->at_ms < self.reset_asked_ms;
        const char *effect = is_over       ? "none: it was reset later"
                             : self.active ? "none: it was active"
                                           : "activated";
        char at[TIME_TEXT_BYTES];
        time_format(request->at_ms, at);
        remember_act(apply, &self, request->act_id);
        apply_attempt(apply, AUDIT_FLAGS,
                      is_over || self.active ? EVENT_KILLSWITCH_LOCAL : EVENT_KILLSWITCH_ACTIVATED,
                      "activate", "kill_switch", request->name, request->reason);
        apply->attempt.actor = request->actor;
        if (!is_over && self.active) { /* whoever wants to end it has to know of this */
            self.pressed_ms = request->at_ms > self.pressed_ms ? request->at_ms : self.pressed_ms;
            self.asked = (struct switch_asked){0};
        }
        if (is_over || self.active)
            kill_switch_save(apply, &self);
        else
            kill_switch_turn_on(apply, &self, request->actor, request->reason);
        struct field_pair fields[] = {{"activated_at", arena_text(apply->arena, at, strlen(at))},
                                      {"effect", effect},
                                      {"id", request->act_id},
                                      {"version", apply_number(apply, self.version)}};
        apply_record_attempt(apply, fields, sizeof fields / sizeof fields[0]);
    }
    apply_answer_json(apply, kill_switch_json(&self));
}

const struct command_type switch_activate_local_command = {
    .number = 54,
    .name = "switch.activate_local",
    .schema = &switch_local_schema,
    .handler = activate_local,
    .permission = PERMISSION_ACTIVATE_SWITCHES,
    .touches = TOUCHES_SWITCH,
    .safety = COMMAND_REVERSIBLE,
    .urgent = true,
};
