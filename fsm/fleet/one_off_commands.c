/* The commands that order and cancel a one-off command (one_off.h). */
#include <inttypes.h>
#include <string.h>

#include "base/schema/shape.h"
#include "base/semver.h"
#include "fsm/apply.h"
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/one_off.h"
#include "fsm/permissions.h"
#include "fsm/rollout/turns/standing.h"

#define SECONDS_STANDARD 3600u

struct run_request {
    const char *host_id, *artifact, *reason, *command;
    const char **arguments;
    size_t argument_count;
    uint64_t within_seconds;
};

#define PLACE_AND_REASON                                                                                     \
    ROW(run_request, host_id, FIELD_NAME, .required = true),                                                 \
        ROW(run_request, artifact, FIELD_NAME, .required = true),                                            \
        ROW(run_request, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX)

static const struct field run_fields[] = {
    PLACE_AND_REASON,
    ROW(run_request, command, FIELD_NAME, .required = true,
        .help = "its name under `commands` in the manifest"),
    ROW(run_request, arguments, FIELD_TEXTS, .count_offset = offsetof(struct run_request, argument_count),
        .max = ONE_OFF_ARGUMENTS_MAX,
        .help = "at most 1 KiB together; everyone who reads the audit trail sees them"),
    ROW(run_request, within_seconds, FIELD_U64, .min = 1, .max = ONE_OFF_SECONDS_MAX,
        .help = "after which it is stopped; an hour when absent"),
};
static const struct schema run_schema = SCHEMA("host.run", struct run_request, run_fields);
static const struct field cancel_fields[] = {PLACE_AND_REASON};
static const struct schema cancel_schema = SCHEMA("host.cancel_run", struct run_request, cancel_fields);

static const struct field answer_fields[] = {SHAPE_TEXT("host_id"), SHAPE_TEXT("artifact"),
                                             SHAPE_TEXT("run_id"), SHAPE_TEXT("message")};
static const struct schema answer_shape = SHAPE("host run ordered", answer_fields);

static void answer_with(struct apply *apply, const struct run_request *request, const struct host_run *run,
                        const char *message)
{
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 4);
    value_text(answer, "host_id", request->host_id);
    value_text(answer, "artifact", request->artifact);
    value_text(answer, "run_id", run->outcome.id);
    value_text(answer, "message", message);
}

/* @return NULL after a refusal */
static struct host_artifact *find_row(struct apply *apply, const struct run_request *request,
                                      struct host *host)
{
    if (!host_read(apply_reader(apply), request->host_id, apply->arena, host)) {
        apply_refuse(apply, RESULT_HOST_NOT_FOUND, "there is no host \"%s\"", request->host_id);
        return NULL;
    }
    struct host_artifact *row = host_artifact(host, request->artifact);
    if (row == NULL)
        apply_refuse(apply, RESULT_HOST_UNABLE, "%s doesn't have %s", request->host_id, request->artifact);
    return row;
}

/* --- run --- */

/* @return why the host can't run a command; NULL: it can */
static const char *find_obstacle(struct apply *apply, const struct host *host,
                                 const struct host_artifact *row)
{
    if (host->silent_ms != 0 || host->is_overdue)
        return "its agent doesn't answer";
    if (host->followed != NULL)
        return "it takes no orders from this cluster until: autonomy fleet adopt";
    if (!semver_meets(host->agent_version, ">=0.8.0") || !text_given(host->incarnation))
        return "its agent is older than 0.8.0";
    if (host->twin_ms != 0)
        return "two machines use its name";
    if (standing_of(host, NULL) == STANDING_DRAINED)
        return "it is in maintenance";
    if (one_off_is_open(row->run.outcome.state))
        return one_off_say_open(host, row, apply->arena);
    if (!host_version_is_known(host_last_status(row).version) || host_name_is_staged(row->told.name))
        return "it has no version of it";
    if (host_row_is_stopped(row) && row->stop.state != MAINTENANCE_OUT)
        return "it is stopping or starting the worker";
    if (host_row_has_offer(row) || host_row_is_changing(row))
        return "it is changing its version, waits to do so, or restarts the worker";
    return one_off_is_withdrawn(apply_reader(apply), host, row) ? "its version was rolled back" : NULL;
}

static const char *write_arguments(const struct run_request *request, struct arena *arena)
{
    const char *text = "";
    for (size_t i = 0; i < request->argument_count; i++) {
        const char *word = request->arguments[i];
        text = arena_printf(arena, word[0] == '\0' || strchr(word, ' ') != NULL ? "%s%s\"%s\"" : "%s%s%s",
                            text, i > 0 ? " " : "", word);
    }
    return text;
}

static void order_run(struct apply *apply, const void *body)
{
    const struct run_request *request = body;
    struct host host;
    apply_attempt(apply, AUDIT_ROLLOUT, EVENT_HOST_RUN_ORDERED, "run", "host", request->host_id,
                  request->reason);
    if (one_off_count_bytes(request->arguments, request->argument_count) > ONE_OFF_ARGUMENT_BYTES_MAX) {
        apply_refuse_with(apply, RESULT_INVALID, "path", "arguments",
                          "arguments: together they have more than %u bytes", ONE_OFF_ARGUMENT_BYTES_MAX);
        return;
    }
    struct host_artifact *row = find_row(apply, request, &host);
    const char *obstacle = row != NULL ? find_obstacle(apply, &host, row) : NULL;
    if (obstacle != NULL)
        apply_refuse(apply, RESULT_HOST_UNABLE, "%s can't run a command of %s now: %s", host.host_id,
                     request->artifact, obstacle);
    if (apply_refused(apply))
        return;
    const char *id = arena_printf(apply->arena, "%" PRIu64 ".%" PRIu64, apply->index, apply->time_ms),
               *version = host_last_status(row).version;
    row->run = (struct host_run){
        .order = {.id = id,
                  .artifact = request->artifact,
                  .command = request->command,
                  .version = version,
                  .arguments = request->arguments,
                  .argument_count = request->argument_count,
                  .seconds = request->within_seconds != 0 ? request->within_seconds : SECONDS_STANDARD},
        .outcome = {.id = id, .state = ONE_OFF_ORDERED},
        .incarnation = host.incarnation,
        .by = host_say_by(apply, request->reason),
        .ordered_ms = apply->time_ms};
    host_write(apply, &host);
    struct field_pair fields[] = {{"arguments", write_arguments(request, apply->arena)},
                                  {"artifact", request->artifact},
                                  {"command", request->command},
                                  {"run_id", id},
                                  {"version", version}};
    const bool has_none = request->argument_count == 0;
    apply_record_attempt(apply, fields + has_none, sizeof fields / sizeof fields[0] - has_none);
    answer_with(apply, request, &row->run,
                arena_printf(apply->arena, "%s is told to run %s of %s %s.", host.host_id, request->command,
                             request->artifact, version));
}

const struct command_type host_run_command = {
    .number = 166,
    .name = "host.run",
    .level = LEVEL_8,
    .schema = &run_schema,
    .handler = order_run,
    .answer = &answer_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_HOST_ARTIFACT,
    .previews = PREVIEWS_MESSAGE,
    .safety = COMMAND_TERMINAL,
};

/* --- cancel --- */

static void cancel_run(struct apply *apply, const void *body)
{
    const struct run_request *request = body;
    struct host host;
    apply_attempt(apply, AUDIT_ROLLOUT, EVENT_HOST_RUN_CANCELLED, "cancel", "host", request->host_id,
                  request->reason);
    struct host_artifact *row = find_row(apply, request, &host);
    if (row != NULL && !one_off_is_open(row->run.outcome.state))
        apply_refuse(apply, RESULT_HOST_UNABLE, "%s runs no command of %s", host.host_id, request->artifact);
    if (apply_refused(apply))
        return;
    row->run.is_cancelled = true;
    host_write(apply, &host);
    apply_record_attempt(
        apply, (struct field_pair[]){{"artifact", request->artifact}, {"run_id", row->run.outcome.id}}, 2);
    answer_with(
        apply, request, &row->run,
        arena_printf(apply->arena, "%s is told to stop the command of %s.", host.host_id, request->artifact));
}

const struct command_type host_cancel_run_command = {
    .number = 167,
    .name = "host.cancel_run",
    .level = LEVEL_8,
    .schema = &cancel_schema,
    .handler = cancel_run,
    .answer = &answer_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_HOST_ARTIFACT,
    .previews = PREVIEWS_MESSAGE,
    .safety = COMMAND_TERMINAL,
    .urgent = true,
};
