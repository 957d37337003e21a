#include "fsm/fleet/host_labels.h"

#include <stdlib.h>
#include <string.h>

#include "base/schema/shape.h"
#include "base/shell.h"
#include "fsm/access/credential.h"
#include "fsm/apply.h"
#include "fsm/environment.h"
#include "fsm/fleet/drain_turn.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/policy/enforce.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/storage/roster.h"
#include "fsm/rollout/wanted/seat.h"

static const struct field request_fields[] = {
    ROW(host_relabel, host_id, FIELD_NAME, .required = true),
    ROW(host_relabel, labels, FIELD_MAP, .count_offset = offsetof(struct host_relabel, label_count),
        .max = HOST_LABELS_GIVEN_MAX, .help = "they override the host's own labels with these keys"),
    ROW(host_relabel, reset, FIELD_BOOL, .omit_empty = true,
        .help = "first drops the labels that were given earlier"),
    ROW(host_relabel, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
    ROW_AS(host_relabel, is_joining, "joining", FIELD_BOOL, .omit_empty = true, .level = LEVEL_8,
           .help =
               "for a host that is being set up; if it is in the fleet already, it must have these labels"),
    ROW(host_relabel, despite_down, FIELD_BOOL, .omit_empty = true, .level = LEVEL_8,
        .help = "although no other host serves in the environment that it leaves"),
    ROW(host_relabel, may_ask, FIELD_BOOL, .omit_empty = true, .level = LEVEL_8,
        .help = "has another host confirm first that it serves; else its last report counts"),
};
static const struct schema request_schema = SCHEMA("host.label", struct host_relabel, request_fields);

static const struct field answer_fields[] = {
    SHAPE_TEXT("host_id"), SHAPE_TEXT("message"),
    SHAPE_TEXT("state",
               .help = "asking, only with may_ask: nothing has changed, so repeat the request in a second",
               OR_LEFT_OUT)};
static const struct schema answer_shape = SHAPE("host labelled", answer_fields);

static int compare_keys(const void *a, const void *b)
{
    return strcmp(((const struct field_pair *)a)->key, ((const struct field_pair *)b)->key);
}

/* Both lists are sorted by key, and so is the result. At the limit, labels of `*labels` give way. */
static void overlay(struct field_pair **labels, size_t *count, const struct field_pair *over,
                    size_t over_count, struct arena *arena)
{
    if (over_count == 0)
        return;
    struct field_pair *all =
        memcpy(arena_new(arena, (*count + over_count) * sizeof *all), over, over_count * sizeof *all);
    size_t total = over_count;
    for (size_t i = 0; i < *count && total < PLAN_LABELS_MAX; i++)
        if (bsearch(&(*labels)[i], over, over_count, sizeof *over, compare_keys) == NULL)
            all[total++] = (*labels)[i];
    qsort(all, total, sizeof *all, compare_keys);
    *labels = all;
    *count = total;
}

void host_labels_impose(struct reader reader, struct host_report *report, struct arena *arena)
{
    const struct host_labels self = host_labels_read(reader, report->host_id, arena);
    overlay(&report->labels, &report->label_count, self.given, self.given_count, arena);
}

void host_labels_end_setup(struct apply *apply, const char *host_id)
{
    const struct store_key key = host_labels_key(host_id);
    if (host_labels_read(apply_reader(apply), host_id, apply->arena).is_from_setup)
        store_delete(apply->store, &key);
}

void host_labels_replace(struct apply *apply, struct host *host, struct field_pair *labels, size_t count)
{
    if (host->there &&
        environment_withholds(apply_reader(apply), host->labels, host->label_count, labels, count)) {
        settings_note_exposures(apply, host);
        host->moved_ms = apply->time_ms;
    }
    host->labels = labels;
    host->label_count = count;
}

/* --- the command --- */

/* A typo would move the host into production. */
static bool check_labels(struct apply *apply, const struct host_relabel *request, size_t total)
{
    const struct environments all = environments_read(apply_reader(apply), apply->arena);
    if (request->label_count == 0 && !request->reset)
        return apply_refuse_field(apply, "labels", "give at least one, such as env=staging, or reset them");
    if (total > HOST_LABELS_GIVEN_MAX)
        return apply_refuse_field(
            apply, "labels",
            arena_printf(apply->arena, "a host can be given at most %u", HOST_LABELS_GIVEN_MAX));
    for (size_t i = 0; i < request->label_count; i++) {
        const struct field_pair *label = &request->labels[i];
        if (label->key[0] == '\0' || strlen(label->key) > NAME_BYTES_MAX ||
            strlen(label->value) > NAME_BYTES_MAX)
            return apply_refuse_field(apply, "labels",
                                      "a label needs a key, and its key and value have at most 128 bytes");
        if (text_same(label->key, all.label) && !environment_check_scope(apply, label, 1))
            return false;
    }
    return true;
}

static bool is_barred(struct apply *apply, const struct host *host, const char *artifact)
{
    struct roster roster;
    struct seats seats;
    roster_open(&roster, apply_reader(apply), artifact);
    seats_read_for(&roster, &roster.arena, host, NULL, &seats);
    const bool is = wanted_version(seats.plans, seats.count, &seats.is, false).why == WANTED_NO_ROLLBACK;
    roster_close(&roster);
    return is;
}

/* It would run a version that was never released to its new place, with the secrets of that place. */
static bool check_barriers(struct apply *apply, const struct host *host, struct field_pair *labels,
                           size_t count)
{
    struct host moved = *host;
    moved.labels = labels;
    moved.label_count = count;
    for (const struct host_artifact *row = host->artifacts; row < host->artifacts + host->artifact_count;
         row++)
        if (is_barred(apply, &moved, row->told.name) && !is_barred(apply, host, row->told.name)) {
            apply_refuse(apply, RESULT_NEEDS_OVERRIDE,
                         "%s would take %s %s along, since no_rollback keeps it from the older version of "
                         "its new place. Release that "
                         "version there first, or set the host up again",
                         host->host_id, row->told.name, host_version_on(row));
            return false;
        }
    return true;
}

/* @return false after a refusal, or the answer "asking" */
static bool permit_departure(struct apply *apply, const struct host_relabel *request, const struct host *host,
                             const struct field_pair *labels, size_t count)
{
    const struct environments all = environments_read(apply_reader(apply), apply->arena);
    const uint32_t from = environment_of_labels(&all, host->labels, host->label_count);
    if (apply->level < LEVEL_8 || request->is_joining || from == environment_of_labels(&all, labels, count))
        return true;
    const struct drain_turn turn = drain_turn_judge_move(apply, host);
    if (request->despite_down)
        return (turn.obstacles == NULL && !turn.awaits_answers) ||
               policy_permit_drain(apply, host, NULL, "down", request->reason);
    if (turn.obstacles != NULL) {
        apply_refuse(apply, RESULT_NO_TURN, "%s can't leave %s now: %s", host->host_id, all.names[from],
                     turn.obstacles);
        return false;
    }
    if (!turn.awaits_answers || !request->may_ask)
        return true;
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 3);
    value_text(answer, "host_id", host->host_id);
    value_text(answer, "message",
               arena_printf(apply->arena,
                            "%s can leave %s once another host there has confirmed that it serves",
                            host->host_id, all.names[from]));
    value_text(answer, "state", "asking");
    return false;
}

static void move_host(struct apply *apply, struct host *host, const struct host_labels *labels)
{
    struct plan_errands *errands = plan_errands_open(apply);
    struct field_pair *all = host->labels;
    size_t count = host->label_count;
    plan_host_leaves(apply, host->host_id);
    overlay(&all, &count, labels->given, labels->given_count, apply->arena);
    host_labels_replace(apply, host, all, count);
    for (size_t i = 0; i < host->artifact_count; i++)
        host->artifacts[i].has_lost_labels = false;
    host_write(apply, host);
    plan_host_settle_all(apply, host->host_id);
    plan_errands_close(apply, errands);
}

/* Setting a host up again must not move it unseen, since only `fleet label` shows what that changes. */
static bool find_host(struct apply *apply, const struct host_relabel *request, struct host *out)
{
    if (!host_read(apply_reader(apply), request->host_id, apply->arena, out)) {
        *out = (struct host){
            .host_id = request->host_id, .labels = request->labels, .label_count = request->label_count};
        if (!request->is_joining)
            apply_refuse(apply, RESULT_HOST_NOT_FOUND, "there is no host \"%s\"", request->host_id);
    } else if (request->is_joining &&
               !candidate_has_labels(
                   &(struct candidate){.labels = out->labels, .label_count = out->label_count},
                   request->labels, request->label_count)) {
        apply_refuse(
            apply, RESULT_NEEDS_OVERRIDE,
            "%s is in the fleet with other labels. First move it: autonomy fleet label %s %s --reason REASON",
            out->host_id, out->host_id,
            shell_word(plan_labels_join(request->labels, request->label_count, apply->arena), apply->arena));
    }
    return !apply_refused(apply);
}

/* After a reset, only the host knows its labels. So it keeps its place until its next sync, which may be 30 s away. */
static void label_host(struct apply *apply, const void *body)
{
    const struct host_relabel *request = body;
    const struct store_key key = host_labels_key(request->host_id);
    struct host_labels self = host_labels_read(apply_reader(apply), request->host_id, apply->arena);
    struct host host;
    apply_attempt(apply, AUDIT_ROLLOUT, EVENT_HOST_LABELLED, "label", "host", request->host_id,
                  request->reason);
    if (!find_host(apply, request, &host))
        return;
    if (self.given_count == 0 || (self.is_from_setup && !host.there))
        self = (struct host_labels){.own = host.labels, .own_count = host.label_count, .is_from_setup = true};
    self.is_from_setup &= request->is_joining;
    self.given_count = request->reset ? 0 : self.given_count;
    overlay(&self.given, &self.given_count, request->labels, request->label_count, apply->arena);
    if (!check_labels(apply, request, self.given_count) || !apply_named(apply, "labelling a host"))
        return;
    struct field_pair *future = request->reset ? self.own : host.labels;
    size_t future_count = request->reset ? self.own_count : host.label_count;
    overlay(&future, &future_count, self.given, self.given_count, apply->arena);
    if (!check_barriers(apply, &host, future, future_count) ||
        !settings_permit_move(apply, &host, future, future_count) ||
        !permit_departure(apply, request, &host, future, future_count))
        return;
    const char *secrets =
        settings_name_left_secrets(apply_reader(apply), &host, future, future_count, apply->arena);
    const char *previous = plan_labels_join(host.labels, host.label_count, apply->arena),
               *given = plan_labels_join(self.given, self.given_count, apply->arena);
    if (given != NULL)
        store_put_record(apply->store, &key, &host_labels_schema, &self);
    else
        store_delete(apply->store, &key);
    struct field_pair fields[] = {
        {"labels", given != NULL ? audit_value_text(apply->arena, span_text(given)) : "none"},
        {"previous", previous != NULL ? audit_value_text(apply->arena, span_text(previous)) : "none"},
        {"despite", "down"}};
    apply_record_attempt(apply, fields, request->despite_down ? 3 : 2);
    if (!request->is_joining) /* else its old token may be in the wrong hands */
        credential_mark_host(apply, host.host_id, false);
    if (host.there)
        move_host(apply, &host, &self);
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 2);
    value_text(answer, "host_id", request->host_id);
    value_text(answer, "message",
               given != NULL
                   ? arena_printf(apply->arena, "%s has %s, whatever its agent reports%s", request->host_id,
                                  given, secrets)
                   : arena_printf(apply->arena, "%s has its own labels again from its next report on%s",
                                  request->host_id, secrets));
}

const struct command_type host_label_command = {
    .number = 159,
    .name = "host.label",
    .schema = &request_schema,
    .handler = label_host,
    .answer = &answer_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_CLUSTER,
    .previews = PREVIEWS_HOST_LABELS,
    .safety = COMMAND_REVERSIBLE,
};
