/* A search asks all addresses at once, in rounds. The judge says whether one more round would tell more, and
 * when. What was found goes into the log.
 *
 * A search runs on any node, with or without a leader or a quorum, and is never forwarded. */
#include "node/split_brain/detect.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/hash.h"
#include "base/logger.h"
#include "fsm/cluster/split_brain.h"
#include "fsm/result.h"
#include "node/client/canvass.h"
#include "node/membership/join.h"
#include "node/requests/change.h"
#include "node/requests/operation.h"
#include "node/requests/status.h"

#define ADDRESSES_MAX  (3u * NODES_MAX + 2u) /* members, join:, peers of the join, and this node's own two */
#define SEARCHES_MAX   8u /* at once: their questions share the client with forwarded changes */
#define ROUNDS_MAX     8u
#define ASK_MS         1000u /* an address that is silent for so long is silent */
#define SPARE_MS       300u  /* before the deadline: what there is by then is answered */
#define FOLLOWS_MS     500u  /* of the deadline, for what an operation does with what was found */
#define COMMIT_MS      2000u /* for the finding's way into the log */
#define SEARCH_TIME_MS 10000u
#define ARENA_BYTES    (256u << 20) /* all statements, several times over */

struct detector {
    struct service *service;
    const struct join *join;
    uint64_t next_ms; /* of this node's own search; 0: not planned yet */
    bool under_way;   /* it is */
    uint32_t count;   /* of searches that somebody waits for, this node included */
};

enum step {
    ASKING,    /* one round over all addresses */
    RECORDING, /* commits a new finding, if there is a quorum */
};

struct detection {
    struct arena arena;
    const char *urls[ADDRESSES_MAX];
    uint32_t url_count;
    struct detect_statement said[DETECT_STATEMENTS_MAX];
    uint32_t said_count;
    struct detect_statement *round; /* in `said`: one for each URL */
    struct canvass canvass;
    uint32_t rounds;
    uint64_t digest_from, digest_to;
    struct detect_report report;
    uint64_t commit_until_ms;
};

static struct detection *own(struct operation *operation)
{
    return operation_own(operation, sizeof(struct detection));
}

/* --- addresses --- */

static void add_url(struct detection *self, const char *url)
{
    size_t length = strlen(url);
    while (length > 0 && url[length - 1] == '/')
        length--;
    for (uint32_t i = 0; i < self->url_count; i++)
        if (strlen(self->urls[i]) == length && memcmp(self->urls[i], url, length) == 0)
            return;
    if (length > 0 && self->url_count < ADDRESSES_MAX)
        self->urls[self->url_count++] = arena_text(&self->arena, url, length);
}

/** This node is asked like all others. The address where it listens comes before the one that it
 * advertises, where somebody else may answer. */
static void find_urls(struct detection *self, const struct detector *detector)
{
    const struct service *service = detector->service;
    const struct config *config = service->config;
    const char *peers[NODES_MAX];
    add_url(self, arena_printf(&self->arena, "%s://%s", config_is_secure(config) ? "https" : "http",
                               config->api_listen));
    add_url(self, config->api_advertise_url);
    for (const struct member_row *row = NULL; (row = members_next(&service->members, row));)
        add_url(self, row->url);
    for (uint32_t i = 0; i < config->join_count; i++)
        add_url(self, config->join[i]);
    const unsigned count = join_peers(detector->join, peers, NODES_MAX);
    for (unsigned i = 0; i < count; i++)
        add_url(self, peers[i]);
}

/* --- the answer --- */

/** Everybody answered, and there was time for what had to be asked again. */
static bool is_complete(const struct detect_report *report)
{
    return report->unanswered_count == 0 && (!report->again || report->finding_count > 0);
}

static json_t *unanswered_json(const struct detect_report *report, const char *own_url)
{
    json_t *rows = json_array();
    if (report->unanswered_count == 0 && !is_complete(report))
        json_array_append_new(rows, json_pack("{s:s, s:s}", "url", own_url, "reason",
                                              "there was no time to ask a second time, which would have told "
                                              "more; allow more with --timeout"));
    for (size_t i = 0; i < report->unanswered_count; i++)
        json_array_append_new(rows, json_pack("{s:s, s:s}", "url", report->unanswered[i]->url, "reason",
                                              report->unanswered[i]->silent));
    return rows;
}

static json_t *report_json(const struct service *service, const struct detection *self, bool committed)
{
    const struct detect_report *report = &self->report;
    char now[TIME_TEXT_BYTES];
    json_t *evidence = json_array();
    for (size_t i = 0; i < report->finding_count; i++)
        json_array_append_new(evidence, schema_to_json(&detect_finding_schema, &report->findings[i]));
    time_format(clock_wall_ms(&service->clock), now);
    json_t *json = json_pack("{s:b, s:s, s:b, s:s, s:s, s:b, s:b, s:I, s:b, s:b, s:b}",
                             "split_brain_detected", report->risk == DETECT_DETECTED, "detected_at", now,
                             "complete", is_complete(report), "risk", detect_risk_names[report->risk],
                             "recommended_action", detect_action_names[report->action], "epoch_divergence",
                             report->epoch_divergence, "holder_mismatch", report->holder_mismatch,
                             "unclosed_epochs", (json_int_t)report->unclosed_epochs, "state_divergence",
                             report->state_divergence, "cluster_id_mismatch", report->cluster_id_mismatch,
                             "membership_mismatch", report->membership_mismatch);
    CHECK(json != NULL, "texts of this program");
    json_object_set_new(json, "evidence", evidence);
    json_object_set_new(json, "unanswered", unanswered_json(report, service->config->api_advertise_url));
    json_object_set_new(json, "committed", json_boolean(committed));
    return json;
}

/** Has a node of a later generation spoken to us? Then this node gives up, as it does when it hears that on
 * the wire, which may not get through. */
static bool given_up(const struct service *service, const struct detect_report *report, struct error *why)
{
    for (size_t i = 0; i < report->finding_count; i++) {
        const struct detect_finding *finding = &report->findings[i];
        if (finding->class == DETECT_FORCED_FORK && finding->sided && finding->one &&
            finding->one->node_id == service->now.node_id && service->joined)
            return error_set(why, ERROR_DENIED, "%s", finding->detail) != ERROR_OK;
    }
    return false;
}

static void finish(struct operation *operation, bool committed)
{
    struct service *service = operation->service;
    struct error why = {0};
    const bool lost = json_is_true(json_object_get(operation->body, "commit")) &&
                      given_up(service, &own(operation)->report, &why);
    operation_answer(operation, 200, report_json(service, own(operation), committed));
    if (lost)
        service->ends.fence(service->ends.context, &why);
}

/* --- into the log --- */

static void on_committed(void *context, const struct outcome *outcome)
{
    struct operation *operation = context;
    if (!operation->waiter.ended)
        finish(operation, outcome->error == ERROR_OK && result_succeeded(outcome->code));
    operation_drop(operation);
}

/** Does the log have it already? Then there is nothing to add. */
static bool is_recorded(const struct service *service, struct arena *arena,
                        const struct split_brain_report *found)
{
    struct split_brain_report last = {0};
    struct error error = {0};
    struct view *view = state_view(service->state);
    const enum error_code code = view_split_brain(view, arena, &last, &error);
    state_view_close(service->state, view);
    return code == ERROR_OK && split_brain_same(&last, found);
}

/** Silence is no finding, and doesn't end one either. */
static void commit_or_finish(struct operation *operation)
{
    struct service *service = operation->service;
    struct detection *self = own(operation);
    const struct detect_report *report = &self->report;
    struct split_brain_finding findings[SPLIT_BRAIN_FINDINGS_MAX];
    struct split_brain_report found = {.risk = detect_risk_names[report->risk],
                                       .node = service->config->name,
                                       .findings = findings,
                                       .reason =
                                           json_string_value(json_object_get(operation->body, "reason"))};
    for (size_t i = 0; i < report->finding_count && i < SPLIT_BRAIN_FINDINGS_MAX; i++)
        findings[found.finding_count++] =
            (struct split_brain_finding){report->findings[i].key, report->findings[i].detail};
    const bool wanted = json_is_true(json_object_get(operation->body, "commit")) &&
                        (found.finding_count > 0 || is_complete(report));
    if (!wanted || !service->joined || !service->now.quorum || !leader_is_ready(service)) {
        finish(operation, false);
    } else if (is_recorded(service, &self->arena, &found)) {
        finish(operation, found.finding_count > 0);
    } else {
        self->commit_until_ms = clock_now_ms(&service->clock) + COMMIT_MS;
        operation_hold(operation);
        operation_change(operation, OWN_COMMAND(split_brain_detected_command, found), on_committed);
    }
}

/* --- rounds --- */

static void judge(struct operation *operation)
{
    struct detection *self = own(operation);
    const uint64_t from = self->digest_from, to = self->digest_to,
                   now = clock_now_ms(&operation->service->clock);
    struct detect_report *report = &self->report;
    detect_judge(self->said, self->said_count, operation->service->config->election_timeout_ms, &self->arena,
                 report);
    const bool asked_that = report->digest_to != 0 && report->digest_from == from && report->digest_to == to;
    const bool in_time = now + report->wait_ms + ASK_MS + SPARE_MS < operation->waiter.deadline_ms;
    self->digest_from = report->digest_from;
    self->digest_to = report->digest_to;
    if (!report->again || asked_that || !in_time || self->rounds == ROUNDS_MAX ||
        self->said_count + self->url_count > DETECT_STATEMENTS_MAX)
        operation_move(operation, RECORDING);
    else
        operation_move_after(operation, ASKING, report->wait_ms + 1);
}

/** @return why the node counts as silent; NULL: `out` is its statement */
static const char *read_statement(struct detection *self, const struct canvass_answer *answer,
                                  struct detect_statement *out)
{
    struct error error = {0};
    if (answer->http->error != ERROR_OK)
        return arena_printf(&self->arena, "%s", answer->why);
    if (!answer->is_ok)
        return arena_printf(&self->arena, "it answers %u, so it isn't a node of this version",
                            answer->http->status);
    if (answer->json &&
        schema_from_json(&detect_statement_schema, answer->json, &self->arena, out, &error) == ERROR_OK)
        return NULL;
    return arena_printf(&self->arena, "its answer can't be read: %s",
                        answer->json ? error.message : answer->why);
}

static void on_answer(void *context, uint32_t place, const struct canvass_answer *answer)
{
    struct operation *operation = context;
    struct detection *self = own(operation);
    struct detect_statement said = {0};
    said.silent = read_statement(self, answer, &said);
    said.url = self->round[place].url;
    said.asked_ms = self->round[place].asked_ms;
    said.answered_ms = clock_now_ms(&operation->service->clock);
    self->round[place] = said;
    if (canvass_is_over(&self->canvass))
        judge(operation);
}

static void ask(struct operation *operation, uint32_t place, const char *path)
{
    struct detection *self = own(operation);
    struct detect_statement *said = &self->said[self->said_count++];
    struct error error = {0};
    struct client_request request = {.base = self->urls[place], .path = path, .timeout_ms = ASK_MS};
    const uint64_t now = clock_now_ms(&operation->service->clock);
    if (now + ASK_MS + SPARE_MS > operation->waiter.deadline_ms)
        request.timeout_ms = now + 2 * SPARE_MS < operation->waiter.deadline_ms
                                 ? operation->waiter.deadline_ms - now - SPARE_MS
                                 : SPARE_MS;
    *said = (struct detect_statement){.url = self->urls[place], .asked_ms = now, .answered_ms = now};
    if (canvass_ask(&self->canvass, operation->service->client, place, &request, &error) != ERROR_OK)
        said->silent = arena_printf(&self->arena, "%s", error.message);
}

static void ask_all(struct operation *operation)
{
    struct detection *self = own(operation);
    char path[128];
    snprintf(path, sizeof path, "/v1/internal/statement?digest_from=%" PRIu64 "&digest_to=%" PRIu64,
             self->digest_from, self->digest_to);
    self->round = &self->said[self->said_count];
    self->rounds++;
    for (uint32_t i = 0; i < self->url_count; i++)
        ask(operation, i, path);
    if (canvass_is_over(&self->canvass)) /* no address can be used */
        judge(operation);
}

/* --- its life --- */

static void finish_if_late(struct operation *operation)
{
    struct detection *self = own(operation);
    const uint64_t now = clock_now_ms(&operation->service->clock);
    if (now >= self->commit_until_ms || now + SPARE_MS >= operation->waiter.deadline_ms)
        finish(operation, false); /* it may still be recorded; the next search finds out */
}

static void detection_end(struct operation *operation)
{
    struct detector *detector = operation_room(operation);
    struct detection *self = own(operation);
    canvass_cancel(&self->canvass);
    arena_done(&self->arena);
    detector->count--;
}

/* clang-format off */
static const struct operation_step steps[] = {
    [ASKING]    = {"asking",    ask_all,          NULL,           TO(ASKING) | TO(RECORDING)},
    [RECORDING] = {"recording", commit_or_finish, finish_if_late, 0},
};
/* clang-format on */

void detect_run(struct operation *operation)
{
    struct detector *detector = operation_room(operation);
    if (detector->count == SEARCHES_MAX) {
        operation_refuse(operation, 503, "busy", "%u searches for a split brain are under way; retry later",
                         SEARCHES_MAX);
        return;
    }
    detector->count++;
    struct detection *self = own(operation);
    arena_init(&self->arena, ARENA_BYTES);
    operation->running = true;
    canvass_init(&self->canvass, on_answer, operation);
    operation->end = detection_end;
    status_refresh(operation->service);
    find_urls(self, detector);
    operation_begin(operation, steps);
}

/** @param body  taken over */
static struct operation *search_new(struct service *service, json_t *body, uint64_t deadline_ms,
                                    service_act_fn *done, void *context)
{
    struct operation *search = memory_zero(1, sizeof *search);
    search->service = service;
    search->kind = SERVICE_SPLIT_BRAIN;
    search->body = body;
    search->waiter.deadline_ms = deadline_ms;
    search->done = done;
    search->context = context;
    return search;
}

void detect_start(struct operation *operation, service_act_fn *done)
{
    const uint64_t deadline_ms =
        operation->waiter.deadline_ms > FOLLOWS_MS ? operation->waiter.deadline_ms - FOLLOWS_MS : 0;
    operation_hold(operation);
    operation_start(operation->service,
                    search_new(operation->service, json_object(), deadline_ms, done, operation));
}

/* --- by itself --- */

static void on_searched(void *context, const struct act_answer *answer)
{
    struct detector *self = context;
    const json_t *evidence = json_object_get(answer->json, "evidence");
    self->under_way = false;
    if (answer->status != 200)
        return;
    self->service->counts.split_brain_findings = (uint32_t)json_array_size(evidence);
    if (json_array_size(evidence) > 0)
        log_error("split-brain", "found", "what=%s go_on=\"autonomy cluster split-brain detect\"",
                  json_string_value(json_object_get(json_array_get(evidence, 0), "class")));
}

void detector_turn(struct detector *self)
{
    struct service *service = self->service;
    const uint64_t now = clock_now_ms(&service->clock);
    const uint32_t every_ms = service->config->split_brain_search_ms;
    if (self->next_ms == 0)
        self->next_ms = now + every_ms;
    if (every_ms == 0 || self->under_way || now < self->next_ms || !service->joined || service->stopping)
        return;
    struct operation *search =
        search_new(service, json_pack("{s:b}", "commit", 1), now + SEARCH_TIME_MS, on_searched, self);
    random_id(search->request_id);
    snprintf(search->principal, sizeof search->principal, "%s", SYSTEM_PRINCIPAL);
    self->next_ms = now + every_ms;
    self->under_way = true;
    operation_start(service, search);
}

struct detector *detector_open(struct service *service, const struct join *join)
{
    struct detector *self = memory_zero(1, sizeof *self);
    self->service = service;
    self->join = join;
    return self;
}

void detector_close(struct detector *self)
{
    if (!self)
        return;
    CHECK(self->count == 0, "%u searches are under way", self->count);
    free(self);
}
