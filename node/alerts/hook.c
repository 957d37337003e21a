/* Alertmanager's webhook: what fires may halt rollouts.
 *
 * Alertmanager repeats what isn't answered with 2xx, and says again every few hours what still fires. So the
 * request id of a halt is made of the firing and the artifact: a repeat, from whichever node, halts nothing
 * twice. */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/logger.h"
#include "fsm/access/credential.h"
#include "fsm/result.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/trail/alert.h"
#include "node/alerts/alerts.h"
#include "node/requests/change.h"
#include "node/requests/operation.h"

#define ARENA_BYTES   (256u << 20) /* a body of the largest size */
#define IGNORED_MAX   20u          /* sentences in the answer */
#define OWN_PRINCIPAL "alertmanager"

struct hook {
    json_t *halts; /* [{plan_id, artifact, rule, reason, request_id}] */
    json_t *halted, *ignored;
    size_t next; /* of the halts */
    uint32_t firing;
    bool dry_run;
};

static void end(struct operation *operation)
{
    struct hook *self = operation->own;
    json_decref(self->halts);
    json_decref(self->halted);
    json_decref(self->ignored);
    *self = (struct hook){0};
}

/* --- what is to be halted --- */

static void add_text(struct hash *hash, const char *text)
{
    hash_update(hash, text ? text : "", text ? strlen(text) + 1 : 1);
}

static void firing_id(const struct alert_news *news, const struct alert_firing *alert, const char *artifact,
                      char out[REQUEST_ID_BYTES_MAX])
{
    uint8_t digest[DIGEST_BYTES];
    char starts[TIME_TEXT_BYTES], hex[2 * 16 + 1];
    struct hash *hash = hash_new();
    time_format(alert->starts_ms, starts);
    add_text(hash, news->group_key);
    add_text(hash, alert->fingerprint);
    add_text(hash, starts);
    add_text(hash, alert->status);
    add_text(hash, artifact);
    for (size_t i = 0; i < alert->label_count && !alert->fingerprint; i++) {
        add_text(hash, alert->labels[i].key);
        add_text(hash, alert->labels[i].value);
    }
    hash_finish(hash, digest);
    hash_free(hash);
    hex_encode(digest, 16, hex);
    snprintf(out, REQUEST_ID_BYTES_MAX, "alertmanager-%s", hex);
}

static const char *name_of(const struct alert_firing *alert)
{
    for (size_t i = 0; i < alert->label_count; i++)
        if (strcmp(alert->labels[i].key, "alertname") == 0)
            return alert->labels[i].value;
    return "an alert";
}

static bool is_planned(const struct hook *self, const char *plan_id)
{
    size_t i;
    json_t *halt;
    json_array_foreach(self->halts, i, halt)
    {
        if (strcmp(json_string_value(json_object_get(halt, "plan_id")), plan_id) == 0)
            return true;
    }
    return false;
}

static void ignore(struct hook *self, const char *why)
{
    if (json_array_size(self->ignored) < IGNORED_MAX)
        json_array_append_new(self->ignored, json_string(why));
}

/** Among them may be one that a rule waits for. */
static void note_truncated(struct hook *self, struct service *service, uint64_t count, struct arena *arena)
{
    if (count == 0)
        return;
    service->counts.alerts_truncated += count;
    log_warn("alerts", "Alertmanager left alerts out", "count=%" PRIu64, count);
    ignore(self, arena_printf(arena,
                              "Alertmanager left out %" PRIu64
                              " alerts, which halt nothing: raise max_alerts of its webhook",
                              count));
}

static void plan_halts(struct hook *self, struct view *view, const struct alert_rules *rules,
                       const struct alert_news *news, const struct alert_firing *alert, struct arena *arena)
{
    struct alert_halt *halts = arena_new(arena, ALERT_RULES_MAX * sizeof *halts);
    const char *why = NULL;
    const uint32_t count = alert_halts(view, rules, alert, arena, halts, &why);
    char name[128], starts[TIME_TEXT_BYTES], reason[512], request_id[REQUEST_ID_BYTES_MAX];
    text_print(name, sizeof name, "%s", name_of(alert));
    time_format(alert->starts_ms, starts);
    if (why)
        ignore(self, arena_printf(arena, "%s: %s", name, why));
    for (uint32_t i = 0; i < count; i++) {
        if (is_planned(self, halts[i].plan_id))
            continue;
        text_print(reason, sizeof reason, "%s fires since %s (rule %s)", name, starts, halts[i].rule);
        firing_id(news, alert,
                  halts[i].is_newest ? halts[i].artifact : arena_printf(arena, "plan/%s", halts[i].plan_id),
                  request_id);
        json_array_append_new(self->halts, json_pack("{s:s, s:s, s:s, s:s, s:s}", "plan_id", halts[i].plan_id,
                                                     "artifact", halts[i].artifact, "rule", halts[i].rule,
                                                     "reason", reason, "request_id", request_id));
    }
}

/* --- halting --- */

static void halt_next(struct operation *operation);

static json_t *halt_shown(const json_t *halt)
{
    return json_pack("{s:O, s:O, s:O}", "plan_id", json_object_get(halt, "plan_id"), "artifact",
                     json_object_get(halt, "artifact"), "rule", json_object_get(halt, "rule"));
}

static void on_halted(void *context, const struct outcome *outcome)
{
    struct operation *operation = context;
    if (!waiter_goes_on(&operation->waiter))
        return;
    struct hook *self = operation->own;
    const json_t *halt = json_array_get(self->halts, self->next++);
    const char *plan_id = json_string_value(json_object_get(halt, "plan_id"));
    char why[2 * NAME_BYTES_MAX];
    if (outcome->error != ERROR_OK) {
        operation_refuse_outcome(operation, outcome); /* Alertmanager says it again */
        return;
    }
    if (result_succeeded(outcome->code) && !outcome->repeated) {
        operation->maybe = true; /* a later halt that fails must not say that nothing was changed */
        json_array_append_new(self->halted, halt_shown(halt));
    } else {
        snprintf(why, sizeof why, "plan %s: %s", plan_id,
                 outcome->repeated || outcome->code == RESULT_REQUEST_REUSED ? "this firing was heard before"
                                                                             : result_name(outcome->code));
        ignore(self, why);
    }
    halt_next(operation);
}

static void answer(struct operation *operation)
{
    struct hook *self = operation->own;
    operation_answer(operation, 200,
                     json_pack("{s:I, s:O, s:O}", "alerts", (json_int_t)self->firing, "halted", self->halted,
                               "ignored", self->ignored));
}

static void halt_next(struct operation *operation)
{
    const struct hook *self = operation->own;
    const json_t *halt = json_array_get(self->halts, self->next);
    if (!halt) {
        answer(operation);
        return;
    }
    struct command_origin origin = operation_origin(operation);
    if (strcmp(origin.principal, PRINCIPAL_ANONYMOUS) == 0)
        origin.principal = OWN_PRINCIPAL;
    origin.request_id = json_string_value(json_object_get(halt, "request_id"));
    const struct plan_halt body = {.plan_id = json_string_value(json_object_get(halt, "plan_id")),
                                   .reason = json_string_value(json_object_get(halt, "reason"))};
    operation_hold(operation);
    change_from(operation->service, OWN_COMMAND(rollout_halt_by_alert_command, body), &origin, on_halted,
                operation);
}

/* --- the whole --- */

static void hear(struct operation *operation, const struct alert_news *news, struct arena *arena)
{
    struct service *service = operation->service;
    struct hook *self = operation_own(operation, sizeof *self);
    struct error error = {0};
    size_t i;
    json_t *halt;
    operation->end = end;
    end(operation); /* it may run again */
    *self = (struct hook){
        .halts = json_array(), .halted = json_array(), .ignored = json_array(), .dry_run = news->dry_run};
    struct view *view = state_view(service->state);
    const struct alert_rules *rules = alert_rules_read(view_reader(view), arena);
    note_truncated(self, service, news->truncated, arena);
    for (size_t at = 0; at < news->count; at++) {
        if (strcmp(news->alerts[at].status, "firing") != 0)
            continue;
        SCOPED_ARENA(one, ARENA_BYTES); /* the plans that it names may be large */
        self->firing++;
        plan_halts(self, view, rules, news, &news->alerts[at], &one);
    }
    const enum error_code code = view_result(view, &error);
    state_view_close(service->state, view);
    if (code != ERROR_OK) { /* Alertmanager says it again */
        operation_refuse(operation, 500, error_name(code), "%s", error.message);
        return;
    }
    json_array_foreach(self->halts, i, halt)
    {
        if (self->dry_run)
            json_array_append_new(self->halted, halt_shown(halt));
    }
    if (self->dry_run)
        answer(operation);
    else
        halt_next(operation);
}

void alert_hook_run(struct operation *operation)
{
    struct alert_news news;
    struct error error = {0};
    SCOPED_ARENA(arena, ARENA_BYTES);
    if (schema_from_json(&alert_news_schema, operation->body, &arena, &news, &error) != ERROR_OK)
        operation_refuse(operation, 422, "invalid_field", "%s", error.message);
    else if (strcmp(news.version, "4") != 0)
        operation_refuse(operation, 422, "invalid_field",
                         "version: Alertmanager's webhook has version 4 here, not \"%s\"", news.version);
    else
        hear(operation, &news, &arena);
}
