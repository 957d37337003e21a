/* The end of a kill switch. One person asks for it, and another one approves. Where nobody proves who he is, the first one
 * may name the second. An admin may approve their own request, and the trail says so. */
#include <inttypes.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/person.h"
#include "fsm/answers.h"
#include "fsm/commands.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/rollout/monitor/monitor.h"
#include "fsm/rollout/policy/enforce.h"

#define HEALTHY_MS     900000u  /* before a reset */
#define ASKED_HOLDS_MS 1800000u /* until it is approved */

#define NAME(type_name) ROW_AS(type_name, name, "name", FIELD_NAME, .required = true)
#define SENTENCE(type_name, member, field_name, is_required)                                                 \
    ROW_AS(type_name, member, field_name, FIELD_TEXT, .required = (is_required), .max = REASON_BYTES_MAX)

static const struct field reset_fields[] = {
    NAME(switch_reset),
    SENTENCE(switch_reset, reason, "reason", true),
    ROW_AS(switch_reset, approver, "approver", FIELD_TEXT, .optional_level = LEVEL_8,
           .max = PRINCIPAL_BYTES_MAX,
           .help = "with security off: who has agreed; without one, the reset is only requested"),
    SENTENCE(switch_reset, root_cause, "root_cause", true),
    ROW_AS(switch_reset, force, "force", FIELD_BOOL,
           .help = "reset although health checks fail; nothing else is skipped"),
    ROW_AS(switch_reset, asked_ms, "asked_at", FIELD_TIME, .level = ADDED_LATER,
           .help = "when somebody decided it: what was activated later stays; a minute ago without it"),
};
const struct schema switch_reset_schema = SCHEMA("reset", struct switch_reset, reset_fields);

static const struct field approve_fields[] = {
    NAME(switch_approve),
    ROW(switch_approve, despite_approver, FIELD_BOOL, .omit_empty = true, .level = LEVEL_8,
        .help = "an admin approves their own request"),
};
const struct schema switch_approve_schema = SCHEMA("reset approval", struct switch_approve, approve_fields);

/* @return how long ago a health monitor saw what it protects unhealthy; UINT64_MAX: never */
static uint64_t unhealthy_ago_ms(struct apply *apply, const struct kill_switch *self)
{
    const uint64_t at_ms = monitor_unhealthy_ms(apply_reader(apply), self->name);
    return at_ms == 0 ? UINT64_MAX : apply->time_ms > at_ms ? apply->time_ms - at_ms : 0;
}

static bool check_health(struct apply *apply, const struct kill_switch *self, bool force)
{
    const uint64_t ago_ms = unhealthy_ago_ms(apply, self);
    if (force || ago_ms >= HEALTHY_MS)
        return true;
    apply_refuse(apply, RESULT_UNHEALTHY,
                 "a health monitor that activates \"%s\" saw an unhealthy check %" PRIu64
                 " s ago; a reset needs 15 minutes without one",
                 self->name, ago_ms / 1000);
    return false;
}

static const char *find_account(struct apply *apply, const char *name)
{
    return rooms.access.identify_account(apply_reader(apply), apply->arena, name);
}

/* The sender may have been renamed since, and the old name may have gone to another account. */
static bool is_own_request(struct apply *apply, const struct switch_asked *asked)
{
    const char *own = find_account(apply, apply->principal);
    const char *asker = asked->account != NULL ? asked->account : find_account(apply, asked->by);
    return person_is_same(asked->by, apply->principal) ||
           (own != NULL && asker != NULL && strcmp(own, asker) == 0);
}

static bool may_reset(struct apply *apply, const struct kill_switch *self, const struct switch_reset *request)
{
    const uint64_t latest_ms = self->pressed_ms > self->activated_ms ? self->pressed_ms : self->activated_ms;
    if (!self->active)
        apply_refuse(apply, RESULT_SWITCH_INACTIVE, "kill switch \"%s\" is not active", self->name);
    else if (request->asked_ms != 0 && latest_ms > request->asked_ms) {
        char since[TIME_TEXT_BYTES];
        time_format(latest_ms, since);
        apply_refuse_with(
            apply, RESULT_SWITCH_ACTIVE, "activated_at", since,
            "kill switch \"%s\" was activated at %s, after this reset was asked for, and stays active",
            self->name, since);
    } else if (request->approver != NULL && person_is_same(request->approver, apply->principal))
        apply_refuse_with(apply, RESULT_APPROVER, "approver", request->approver,
                          "the reset of \"%s\" needs an approver other than %s, who resets it", self->name,
                          apply->principal);
    else
        return check_health(apply, self, request->force);
    return false;
}

static void turn_off(struct apply *apply, struct kill_switch *self, const struct switch_asked *asked,
                     const char *approver)
{
    CHECK(asked->by != NULL && approver != NULL, "the reset of %s takes two people", self->name);
    if (!policy_permit_reset(apply, self, asked->by, asked->reason))
        return;
    const uint64_t now_ms = apply_wall_ms(apply);
    const uint64_t active_s = now_ms > self->activated_ms ? (now_ms - self->activated_ms) / 1000 : 0;
    self->reset_ms = now_ms;
    self->reset_by = asked->by;
    self->approver = approver;
    self->reset_reason = asked->reason;
    self->root_cause = asked->root_cause;
    self->forced = asked->force;
    self->reset_asked_ms = asked->decided_ms;
    self->asked = (struct switch_asked){0};
    kill_switch_turn_off(apply, self);
    struct field_pair fields[] = {{"active_seconds", apply_number(apply, active_s)},
                                  {"force", self->forced ? "true" : "false"},
                                  {"root_cause", self->root_cause},
                                  {"version", apply_number(apply, self->version)}};
    apply_record_attempt(apply, fields, 4);
    kill_switch_answer(apply, self);
}

static struct switch_asked asked_of(struct apply *apply, const struct switch_reset *request)
{
    return (struct switch_asked){.by = apply->principal,
                                 .reason = request->reason,
                                 .root_cause = request->root_cause,
                                 .force = request->force,
                                 .at_ms = apply_wall_ms(apply),
                                 .decided_ms = kill_switch_asked_ms(apply, request)};
}

static bool begin_reset(struct apply *apply, const struct switch_reset *request, const char *event,
                        struct kill_switch *self)
{
    apply_attempt(apply, AUDIT_FLAGS, event, "reset", "kill_switch", request->name, request->reason);
    apply->attempt.approver = request->approver;
    return kill_switch_find(apply, request->name, self) && may_reset(apply, self, request);
}

/* Where names are proven, the approver says it himself. */
static void ask_for_reset(struct apply *apply, const void *body)
{
    struct switch_reset *request = memcpy(arena_new(apply->arena, sizeof *request), body, sizeof *request);
    const char *named = request->approver;
    struct kill_switch self;
    request->approver =
        apply->level < LEVEL_8 ? named : NULL; /* the trail names only people who have acted */
    if (!begin_reset(apply, request, EVENT_KILLSWITCH_RESET_ASKED, &self))
        return;
    self.asked = asked_of(apply, request);
    self.asked.account = find_account(apply, apply->principal);
    kill_switch_save(apply, &self);
    struct field_pair fields[] = {{"force", request->force ? "true" : "false"},
                                  {"root_cause", request->root_cause},
                                  {"version", apply_number(apply, self.version)}};
    apply_record_attempt(apply, fields, 3);
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 3);
    value_text(answer, "command", arena_printf(apply->arena, "autonomy kill-switch approve %s", self.name));
    value_text(
        answer, "detail",
        arena_printf(
            apply->arena,
            "kill switch \"%s\" stays active until somebody else approves its reset within half an hour%s",
            self.name,
            request->approver != NULL ? arena_printf(apply->arena, ", %s for example", named)
            : named != NULL           ? "; naming an approver has no effect with security on"
                                      : ""));
    value_text(answer, "name", self.name);
    apply->code = RESULT_APPROVAL_PENDING;
}

static void reset_switch(struct apply *apply, const void *body)
{
    const struct switch_reset *request = body;
    struct kill_switch self;
    if (request->approver == NULL) {
        ask_for_reset(apply, body);
        return;
    }
    if (!begin_reset(apply, request, EVENT_KILLSWITCH_RESET, &self))
        return;
    const struct switch_asked asked = asked_of(apply, request);
    turn_off(apply, &self, &asked, request->approver);
}

const struct command_type switch_reset_command = {
    .number = 52,
    .name = "switch.reset",
    .schema = &switch_reset_schema,
    .handler = reset_switch,
    .answer = &kill_switch_shape,
    .permission = PERMISSION_RESET_SWITCHES,
    .touches = TOUCHES_SWITCH,
    .previews = PREVIEWS_SWITCH,
    .safety = COMMAND_REVERSIBLE,
    .urgent = true,
};

const struct command_type switch_ask_reset_command = {
    .number = 55,
    .name = "switch.ask_reset",
    .schema = &switch_reset_schema,
    .handler = ask_for_reset,
    .answer = &kill_switch_shape,
    .permission = PERMISSION_RESET_SWITCHES,
    .touches = TOUCHES_SWITCH,
    .previews = PREVIEWS_SWITCH,
    .safety = COMMAND_REVERSIBLE,
};

/* An admin could invent a second name anyway. A job, or a role that was taken in an emergency, could not. */
static bool may_act_alone(struct apply *apply)
{
    return principal_is_person(apply->principal) && !apply->break_glass &&
           rooms.access.is_admin(apply_reader(apply), apply->arena, apply->principal, apply->credential);
}

static void approve_reset(struct apply *apply, const void *body)
{
    const struct switch_approve *request = body;
    struct kill_switch self;
    apply_attempt(apply, AUDIT_FLAGS, EVENT_KILLSWITCH_RESET, "approve", "kill_switch", request->name, NULL);
    if (!kill_switch_find(apply, request->name, &self))
        return;
    const struct switch_asked asked = self.asked;
    if (asked.by == NULL || apply_wall_ms(apply) > asked.at_ms + ASKED_HOLDS_MS) {
        apply_refuse(
            apply, RESULT_NOT_ASKED,
            "nobody has asked for a reset of \"%s\" in the last half hour, or somebody has activated "
            "it again since; ask first: autonomy kill-switch reset",
            self.name);
        return;
    }
    apply->attempt.reason = asked.reason;
    apply->attempt.approver = apply->principal;
    apply->attempt.actor = asked.by;
    const bool is_alone = is_own_request(apply, &asked);
    if (is_alone && !(request->despite_approver && may_act_alone(apply))) {
        apply_refuse_with(
            apply, RESULT_APPROVER, "approver", apply->principal,
            "%s has asked for the reset of \"%s\", so somebody else has to approve it%s", asked.by, self.name,
            apply->level < LEVEL_8 ? "" : "; only an admin may do it alone, with --despite approver");
        return;
    }
    if (is_alone)
        apply->attempt.reason =
            arena_printf(apply->arena, "approved alone: %.*s",
                         (int)utf8_fit(asked.reason, REASON_BYTES_MAX - 16), asked.reason);
    if (check_health(apply, &self, asked.force))
        turn_off(apply, &self, &asked, apply->principal);
}

const struct command_type switch_approve_reset_command = {
    .number = 56,
    .name = "switch.approve_reset",
    .schema = &switch_approve_schema,
    .handler = approve_reset,
    .answer = &kill_switch_shape,
    .permission = PERMISSION_APPROVE_RESETS,
    .touches = TOUCHES_SWITCH,
    .previews = PREVIEWS_SWITCH,
    .safety = COMMAND_REVERSIBLE,
    .urgent = true,
};
