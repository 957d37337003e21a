/* A pin keeps a host out of an artifact's plans and gates, but not out of rollbacks. */
#include "base/schema/shape.h"
#include "fsm/answers.h"
#include "fsm/apply.h"
#include "fsm/fleet/host_internal.h"
#include "fsm/permissions.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/policy/enforce.h"
#include "fsm/rollout/storage/storage.h"

struct host_pin {
    const char *host_id, *artifact, *reason;
};

static const struct field pin_fields[] = {
    ROW(host_pin, host_id, FIELD_NAME, .required = true),
    ROW(host_pin, artifact, FIELD_NAME, .required = true),
    ROW(host_pin, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
};
static const struct schema pin_schema = SCHEMA("host.pin", struct host_pin, pin_fields);

static const struct field answer_fields[] = {SHAPE_TEXT("host_id"), SHAPE_TEXT("artifact"),
                                             SHAPE_TEXT("message")};
static const struct schema answer_shape = SHAPE("host pin changed", answer_fields);

/* A typo in the artifact's name would leave the host unprotected. @return NULL after a refusal */
static struct host_artifact *find_row(struct apply *apply, const struct host_pin *request, struct host *host)
{
    if (!host_read(apply_reader(apply), request->host_id, apply->arena, host)) {
        apply_refuse(apply, RESULT_HOST_NOT_FOUND, "there is no host \"%s\"", request->host_id);
        return NULL;
    }
    if (host_artifact(host, request->artifact) == NULL &&
        (host->artifact_count == HOST_ROWS_MAX ||
         plan_newest(apply_reader(apply), request->artifact, apply->arena) == NULL)) {
        apply_refuse_with(apply, RESULT_INVALID, "path", "artifact",
                          "%s has no artifact \"%s\"; see autonomy fleet describe %s", request->host_id,
                          request->artifact, request->host_id);
        return NULL;
    }
    return host_add_artifact(host, request->artifact, apply->arena);
}

static void set_pin(struct apply *apply, const struct host_pin *request, bool pins)
{
    struct host host;
    apply_attempt(apply, AUDIT_ROLLOUT, pins ? EVENT_HOST_PINNED : EVENT_HOST_UNPINNED,
                  pins ? "pin" : "unpin", "host", request->host_id, request->reason);
    struct host_artifact *row = find_row(apply, request, &host);
    if (row == NULL || !policy_permit_pin(apply, &host, row, pins, request->reason))
        return;
    struct plan_errands *errands = plan_errands_open(apply);
    row->pin = pins ? host_say_by(apply, request->reason) : NULL;
    host_write(apply, &host);
    plan_host_settle(apply, host.host_id, request->artifact);
    plan_errands_close(apply, errands);
    apply_record_attempt(apply, (struct field_pair[]){{"artifact", request->artifact}}, 1);

    struct bytes *answer = apply_answer(apply);
    value_map(answer, 3);
    value_text(answer, "host_id", request->host_id);
    value_text(answer, "artifact", request->artifact);
    value_text(
        answer, "message",
        arena_printf(apply->arena,
                     pins ? "%s gets no new version of %s until it is unpinned; rollbacks still reach it"
                          : "%s follows the plans of %s again",
                     request->host_id, request->artifact));
}

static void pin_host(struct apply *apply, const void *body)
{
    set_pin(apply, body, true);
}

const struct command_type host_pin_command = {
    .number = 154,
    .name = "host.pin",
    .schema = &pin_schema,
    .handler = pin_host,
    .answer = &answer_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_HOST_ARTIFACT,
    .safety = COMMAND_REVERSIBLE,
};

static void unpin_host(struct apply *apply, const void *body)
{
    set_pin(apply, body, false);
}

const struct command_type host_unpin_command = {
    .number = 155,
    .name = "host.unpin",
    .schema = &pin_schema,
    .handler = unpin_host,
    .answer = &answer_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_HOST_ARTIFACT,
    .safety = COMMAND_REVERSIBLE,
};
