/* The commands that begin and end a host's maintenance, or the stop of one of its artifacts (maintenance.h). */
#include "base/schema/shape.h"
#include "base/semver.h"
#include "fsm/apply.h"
#include "fsm/fleet/drain_turn.h"
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/lease.h"
#include "fsm/fleet/maintenance.h"
#include "fsm/fleet/one_off.h"
#include "fsm/fleet/restart_budget.h"
#include "fsm/permissions.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/policy/enforce.h"

#define HOST_AND_REASON                                                                                      \
    ROW(drain_request, host_id, FIELD_NAME, .required = true),                                               \
        ROW(drain_request, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX)

#define OVERRIDES                                                                                            \
    ROW(drain_request, despite_max_parallel, FIELD_BOOL, .help = "exceed the budget"),                       \
        ROW(drain_request, despite_one_per, FIELD_BOOL, .help = "although a partner is out"),                \
        ROW(drain_request, despite_down, FIELD_BOOL, .help = "although no other host serves"),               \
        ROW(drain_request, despite_drain, FIELD_BOOL, .help = "stop a worker whose `drain` hook fails")
#define ARTIFACT ROW(drain_request, artifact, FIELD_NAME, .required = true)

static const struct field drain_fields[] = {HOST_AND_REASON, OVERRIDES};
static const struct schema drain_schema = SCHEMA("host.drain", struct drain_request, drain_fields);
static const struct field undrain_fields[] = {HOST_AND_REASON};
static const struct schema undrain_schema = SCHEMA("host.undrain", struct drain_request, undrain_fields);
static const struct field stop_fields[] = {HOST_AND_REASON, ARTIFACT, OVERRIDES};
static const struct schema stop_schema = SCHEMA("host.stop", struct drain_request, stop_fields);
static const struct field start_fields[] = {HOST_AND_REASON, ARTIFACT};
static const struct schema start_schema = SCHEMA("host.start", struct drain_request, start_fields);

static const struct field answer_fields[] = {
    SHAPE_TEXT("host_id"),
    SHAPE_TEXT("state", .help = "as in the host's `maintenance`; or asking: nothing has begun, so repeat the "
                                "request in a second"),
    SHAPE_TEXT("message")};
static const struct schema answer_shape = SHAPE("host maintenance changed", answer_fields);

static void answer_with(struct apply *apply, const struct host *host, const char *state, const char *says)
{
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 3);
    value_text(answer, "host_id", host->host_id);
    value_text(answer, "state", state != NULL ? state : maintenance_state_names[host->maintenance.state]);
    value_text(answer, "message", arena_printf(apply->arena, "%s %s", host->host_id, says));
}

/* @return false after a refusal */
static bool find_host(struct apply *apply, const char *host_id, struct host *host)
{
    if (!host_read(apply_reader(apply), host_id, apply->arena, host))
        apply_refuse(apply, RESULT_HOST_NOT_FOUND, "there is no host \"%s\"", host_id);
    else if (host->followed != NULL)
        apply_refuse(apply, RESULT_HOST_UNABLE, "%s takes no orders from this cluster until%s", host_id,
                     host->memory.flags_differ
                         ? " it is adopted and its flags are settled; see how: autonomy fleet adopt --dry-run"
                         : ": autonomy fleet adopt");
    return !apply_refused(apply);
}

static void give_order(struct apply *apply, struct host *host, struct host_artifact *only,
                       enum maintenance_state state)
{
    struct host_maintenance *record = maintenance_record(host, only);
    struct plan_errands *errands = plan_errands_open(apply);
    plan_host_leaves(apply, host->host_id);
    maintenance_set_state(apply, host, only, state);
    record->ordered_ms = apply->time_ms;
    record->ordered_index = apply->index;
    host_write(apply, host);
    plan_errands_close(apply, errands);
}

/* --- drain --- */

/* The plans may look at the host only in a later entry, and a partner's lease could come first. */
static void tell_partners(struct apply *apply, const struct host *host)
{
    for (size_t i = 0; i < host->artifact_count; i++) {
        struct restart_budget budget;
        restart_budget_init(&budget, apply,
                            &(struct restart){.request.artifact = host->artifacts[i].told.name});
        restart_budget_note(&budget, host);
        restart_budget_done(&budget);
    }
}

/* @return "": none */
static const char *list_overrides(const struct drain_request *request, struct arena *arena)
{
    const char *list =
        arena_printf(arena, "%s%s%s%s", request->despite_max_parallel ? ",max_parallel" : "",
                     request->despite_one_per ? ",one_per" : "", request->despite_down ? ",down" : "",
                     request->despite_drain ? ",drain" : "");
    return list[0] != '\0' ? list + 1 : list;
}

/* @return false after a refusal */
static bool record_drain(struct apply *apply, const struct drain_request *request, struct host *host,
                         struct host_artifact *only)
{
    struct host_maintenance *record = maintenance_record(host, only);
    const char *despite = list_overrides(request, apply->arena);
    if (despite[0] != '\0' && !policy_permit_drain(apply, host, request->artifact, despite, request->reason))
        return false;
    record->by = host_say_by(apply, request->reason);
    record->despite_drain = request->despite_drain;
    struct field_pair fields[] = {{"artifact", request->artifact}, {"despite", despite}};
    apply_record_attempt(apply, fields + (only == NULL), (size_t)(only != NULL) + (despite[0] != '\0'));
    return true;
}

static void take_turn(struct apply *apply, const struct drain_request *request, struct host *host,
                      struct host_artifact *only)
{
    const struct drain_turn turn = drain_turn_judge(apply, request, host);
    const char *deed = only != NULL ? arena_printf(apply->arena, "stop %s", request->artifact) : "be drained";
    if (turn.obstacles != NULL) {
        apply_refuse(apply, RESULT_NO_TURN, "%s can't %s now: %s", host->host_id, deed, turn.obstacles);
        return;
    }
    const char *warning =
        turn.orphans == NULL
            ? ""
            : arena_printf(apply->arena, " No other host has %s, which will be down.", turn.orphans);
    if (turn.awaits_answers) {
        answer_with(
            apply, host, "asking",
            arena_printf(apply->arena,
                         "can %s once the hosts have confirmed that they serve, and aren't switching.%s",
                         deed, warning));
        return;
    }
    if (!record_drain(apply, request, host, only))
        return;
    tell_partners(apply, host);
    give_order(apply, host, only, MAINTENANCE_DRAINING);
    answer_with(apply, host, maintenance_state_names[MAINTENANCE_DRAINING],
                arena_printf(apply->arena, "gets its turn to drain and stop %s.%s",
                             only != NULL ? request->artifact : "its workers", warning));
}

static void drain_host(struct apply *apply, const void *body)
{
    const struct drain_request *request = body;
    struct host host;
    apply_attempt(apply, AUDIT_ROLLOUT, EVENT_HOST_DRAINED, "drain", "host", request->host_id,
                  request->reason);
    if (!find_host(apply, request->host_id, &host))
        return;
    if (!lease_is_known_to(&host)) {
        apply_refuse(apply, RESULT_HOST_UNABLE,
                     "the agent of %s is older than 0.6.0, and can't drain its host; upgrade it first, which "
                     "stops no worker",
                     host.host_id);
    } else if (!host_is_in_maintenance(&host)) {
        take_turn(apply, request, &host, NULL);
    } else {
        answer_with(apply, &host, NULL,
                    host.maintenance.state == MAINTENANCE_OUT ? "is in maintenance already."
                                                              : "is being drained already.");
    }
}

const struct command_type host_drain_command = {
    .number = 157,
    .name = "host.drain",
    .schema = &drain_schema,
    .handler = drain_host,
    .answer = &answer_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_CLUSTER,
    .previews = PREVIEWS_MESSAGE,
    .safety = COMMAND_REVERSIBLE,
};

/* --- undrain --- */

static void undrain_host(struct apply *apply, const void *body)
{
    const struct drain_request *request = body;
    struct host host;
    apply_attempt(apply, AUDIT_ROLLOUT, EVENT_HOST_UNDRAINED, "undrain", "host", request->host_id,
                  request->reason);
    if (!find_host(apply, request->host_id, &host))
        return;
    if (!host_is_in_maintenance(&host)) {
        if (lease_is_known_to(&host) && host.maintenance.state != MAINTENANCE_UNDRAINING)
            give_order(apply, &host, NULL, MAINTENANCE_RETURNING); /* a wait must not trust an old record */
        answer_with(apply, &host, NULL, "isn't in maintenance.");
        return;
    }
    apply_record_attempt(apply, NULL, 0);
    give_order(apply, &host, NULL, MAINTENANCE_UNDRAINING);
    answer_with(apply, &host, NULL, "starts its workers again, on the versions that it should have by now.");
}

const struct command_type host_undrain_command = {
    .number = 158,
    .name = "host.undrain",
    .schema = &undrain_schema,
    .handler = undrain_host,
    .answer = &answer_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_CLUSTER,
    .previews = PREVIEWS_MESSAGE,
    .safety = COMMAND_REVERSIBLE,
};

/* --- one artifact --- */

/* @return NULL after a refusal */
static struct host_artifact *find_row(struct apply *apply, const struct drain_request *request,
                                      struct host *host)
{
    if (!find_host(apply, request->host_id, host))
        return NULL;
    struct host_artifact *row = host_artifact(host, request->artifact);
    if (row == NULL)
        apply_refuse(apply, RESULT_HOST_UNABLE, "%s doesn't have %s", host->host_id, request->artifact);
    return row;
}

static void stop_artifact(struct apply *apply, const void *body)
{
    const struct drain_request *request = body;
    struct host host;
    apply_attempt(apply, AUDIT_ROLLOUT, EVENT_HOST_SERVICE_STOPPED, "stop", "host", request->host_id,
                  request->reason);
    struct host_artifact *row = find_row(apply, request, &host);
    if (row == NULL)
        return;
    if (maintenance_is_out(&row->stop))
        answer_with(apply, &host, maintenance_state_names[row->stop.state],
                    arena_printf(apply->arena, "%s %s already.",
                                 row->stop.state == MAINTENANCE_OUT ? "has stopped" : "is stopping",
                                 request->artifact));
    else if (!semver_meets(host.agent_version, ">=0.8.0"))
        apply_refuse(apply, RESULT_HOST_UNABLE,
                     "the agent of %s is older than 0.8.0, and can't stop one artifact; upgrade it first",
                     host.host_id);
    else if (host_row_has_nothing(row) || !row->evidence.has_worker)
        apply_refuse(apply, RESULT_HOST_UNABLE, "%s has no worker of %s to stop", host.host_id,
                     request->artifact);
    else
        take_turn(apply, request, &host, row);
}

const struct command_type host_stop_command = {
    .number = 168,
    .name = "host.stop",
    .level = LEVEL_8,
    .schema = &stop_schema,
    .handler = stop_artifact,
    .answer = &answer_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_HOST_ARTIFACT,
    .previews = PREVIEWS_MESSAGE,
    .safety = COMMAND_REVERSIBLE,
};

static void start_artifact(struct apply *apply, const void *body)
{
    const struct drain_request *request = body;
    struct host host;
    apply_attempt(apply, AUDIT_ROLLOUT, EVENT_HOST_SERVICE_STARTED, "start", "host", request->host_id,
                  request->reason);
    struct host_artifact *row = find_row(apply, request, &host);
    if (row == NULL)
        return;
    if (!maintenance_is_out(&row->stop)) {
        answer_with(apply, &host, maintenance_state_names[row->stop.state],
                    arena_printf(apply->arena, "hasn't stopped %s.", request->artifact));
        return;
    }
    if (one_off_is_open(row->run.outcome.state)) {
        apply_refuse(apply, RESULT_NO_TURN, "%s can't start %s now: %s", host.host_id, request->artifact,
                     one_off_say_open(&host, row, apply->arena));
        return;
    }
    apply_record_attempt(apply, (struct field_pair[]){{"artifact", request->artifact}}, 1);
    give_order(apply, &host, row, MAINTENANCE_UNDRAINING);
    answer_with(apply, &host, maintenance_state_names[MAINTENANCE_UNDRAINING],
                arena_printf(apply->arena, "starts %s %s.", request->artifact,
                             host_is_in_maintenance(&host)
                                 ? "when its maintenance ends"
                                 : "again, on the version that it should have by now"));
}

const struct command_type host_start_command = {
    .number = 169,
    .name = "host.start",
    .level = LEVEL_8,
    .schema = &start_schema,
    .handler = start_artifact,
    .answer = &answer_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_HOST_ARTIFACT,
    .previews = PREVIEWS_MESSAGE,
    .safety = COMMAND_REVERSIBLE,
};
