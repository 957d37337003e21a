#include "agent/sync/sync.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/flags/flags.h"
#include "agent/install/logs.h"
#include "agent/launch/launched.h"
#include "agent/sync/node_file.h"
#include "agent/sync/pinned.h"
#include "agent/sync/repeater.h"
#include "agent/sync/second.h"
#include "agent/sync/spare.h"
#include "agent/sync/sync_request.h"
#include "agent/sync/sync_state.h"
#include "agent/sync/token_renewal.h"
#include "agent/worker/host_variables.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/crypto/authority.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/evaluation/flag_file.h"
#include "base/hash.h"
#include "base/logger.h"
#include "base/net/http_call.h"
#include "base/schema/schema.h"

/* Fuzzed by: edge */

#define CONNECTION_S     540L /* so a host meets a new authority within ten minutes, even after a last poll */
#define FIRST_LOOK_MS    5000u /* for the workers that ran before this start */
#define TURN_MS          1000u /* between two looks at a token that has to be renewed */
#define ANSWER_BYTES_MAX (1024u * 1024u + 2 * FLAG_FILE_BYTES_MAX) /* a text in JSON has more quotes */
#define MEMORY           (8u * 1024u * 1024u + FLAG_FILE_BYTES_MAX)

struct sync {
    struct agent *agent;
    const struct edge_settings *settings;
    CURLM *multi;
    struct arena arena; /* of one turn */
    char seen_path[PATH_TEXT_BYTES], history_path[PATH_TEXT_BYTES], authority_path[PATH_TEXT_BYTES],
        incarnation[17];
    struct second *second;
    curl_off_t received_bytes; /* of the answer under way */
    bool must_ask;             /* the second stream has ended the request, or the pause */
    struct sync_state state;
    struct contact contact; /* the exchange under way */
    struct host_token token;
    struct token_renewal renewal;
    struct pinned renewal_pinned;
    struct sync_answer answer;
    struct repeater repeater;
    struct spare spare;
    char said[ERROR_MESSAGE_BYTES];   /* what was last complained about: it is said once */
    char unread[ERROR_MESSAGE_BYTES]; /* the same of answers that were read in part */
};

/* --- whom to believe --- */

static bool is_encrypted(const struct sync *self)
{
    return node_url_is_encrypted(sync_url(&self->state));
}

/** A proof never goes where others can read it. */
static bool shows_token(const struct sync *self)
{
    return host_token_text(&self->token) && is_encrypted(self);
}

static void set_trust(const struct sync *self, struct pinned *pinned, struct http_call *call)
{
    call->ca_file = self->settings->ca_file;
    if (call->ca_file || !self->token.configured.pin || !is_encrypted(self))
        return;
    pinned->pin = self->token.configured.pin;
    pinned->path = self->authority_path;
    pinned_set_trust(pinned, call);
}

/** The cluster refuses to renew its authority again while a host trusts only the one before. */
static void note_authority(struct sync *self)
{
    struct pinned pinned = {0};
    struct http_call call = {0};
    SCOPED_BYTES(pem, 0);
    set_trust(self, &pinned, &call);
    if (self->settings->ca_file && is_encrypted(self) &&
        file_read(self->settings->ca_file, &pem, NULL) == ERROR_OK)
        (void)authority_pin_read(bytes_span(&pem), pinned.kept);
    (void)text_print(self->state.authority, sizeof self->state.authority, "%s", pinned.kept);
}

/* --- what was seen --- */

/* The history has a file of its own, because 0.7.0 refuses a longer record. */
static void keep_seen(struct sync *self)
{
    struct error error = {0};
    SCOPED_BYTES(packed, DISK_SMALL_BYTES_MAX);
    self->state.is_history_unsaved = false;
    seen_pack(&self->state.seen, &packed);
    if (disk_small_write(self->history_path, span_text(self->state.history), &error) != ERROR_OK ||
        disk_small_write(self->seen_path, bytes_span(&packed), &error) != ERROR_OK)
        log_error("sync", "what was seen can't be kept", "why=\"%s\"", error.message);
}

static void recall_seen(struct sync *self)
{
    struct error error = {0};
    struct seen seen;
    SCOPED_BYTES(packed, 0);
    if (disk_exists(self->seen_path)) {
        if (disk_small_read(self->seen_path, &packed, &error) == ERROR_OK &&
            seen_unpack(bytes_span(&packed), &self->arena, &seen, &error) == ERROR_OK) {
            (void)sync_note_seen(&self->state, &seen);
        } else {
            log_error("sync", "what was seen is lost", "why=\"%s\"", error.message);
        }
    }
    bytes_clear(&packed);
    if (disk_exists(self->history_path) && disk_small_read(self->history_path, &packed, &error) == ERROR_OK &&
        packed.length > 0)
        (void)text_print(self->state.history, sizeof self->state.history, "%.*s", (int)packed.length,
                         (const char *)packed.data);
}

/* --- one request --- */

/** Sleeps until libcurl, the flags or the second stream have work, or the host has changed. */
static void await_events(const struct sync *self, uint64_t max_ms)
{
    struct curl_waitfd wake = {.fd = agent_wake_fd(self->agent), .events = CURL_WAIT_POLLIN};
    const uint64_t flags_ms = edge_flags_next_turn_ms(agent_flags(self->agent)),
                   second_ms = second_next_turn_ms(self->second);
    const uint64_t turn_ms = flags_ms < second_ms ? flags_ms : second_ms;
    uint64_t count;
    (void)curl_multi_poll(self->multi, &wake, 1, (int)launched_beat(turn_ms < max_ms ? turn_ms : max_ms),
                          NULL);
    edge_flags_turn(agent_flags(self->agent));
    (void)!read(wake.fd, &count, sizeof count);
}

enum outcome { OUTCOME_ANSWERED, OUTCOME_GIVEN_UP, OUTCOME_FAILED, OUTCOME_UNPROVEN /* 401 */ };

static void renew_if_due(struct sync *self)
{
    if (!token_renewal_is_due(&self->renewal) || !self->state.in_touch || !shows_token(self) ||
        node_choice_is_visit(&self->state.choice))
        return;
    struct http_call call = {.url = arena_printf(&self->arena, "%s/v1/renewal", sync_url(&self->state)),
                             .agent = "edged/" AUTONOMY_VERSION,
                             .proxy = true};
    set_trust(self, &self->renewal_pinned, &call);
    token_renewal_begin(&self->renewal, call);
    self->renewal_pinned.curl = self->renewal.curl;
    curl_easy_setopt(self->renewal.curl, CURLOPT_FORBID_REUSE, 1L); /* syncs have their own connections */
}

static void note_progress(struct sync *self, CURL *curl)
{
    curl_off_t bytes = 0;
    if (curl != NULL)
        curl_easy_getinfo(curl, CURLINFO_SIZE_DOWNLOAD_T, &bytes);
    if (bytes > self->received_bytes)
        self->state.received_ms = clock_monotonic_ms();
    self->received_bytes = bytes;
}

/** Lets libcurl work on the sync, and on the second stream and a renewal beside it. @return whether the sync is over */
static bool advance_requests(struct sync *self, CURL *curl, CURLcode *result)
{
    int running, left;
    bool over = false;
    renew_if_due(self);
    CHECK(curl_multi_perform(self->multi, &running) == CURLM_OK, "libcurl fails");
    for (const CURLMsg *message; (message = curl_multi_info_read(self->multi, &left));)
        if (message->easy_handle == curl) {
            *result = message->data.result;
            over = true;
        } else if (!spare_finish(&self->spare, message->easy_handle) &&
                   !second_finish(self->second, message->easy_handle, message->data.result)) {
            token_renewal_finish(&self->renewal, message->data.result);
        }
    if (self->state.is_history_unsaved)
        keep_seen(self);
    note_progress(self, curl);
    self->must_ask = !over && second_turn(self->second);
    return over;
}

static bool is_replaced(const struct sync *self, uint64_t changes)
{
    return agent_changes(self->agent) != changes && !self->spare.is_busy &&
           sync_may_replace(&self->state, clock_monotonic_ms());
}

/** Until it is answered, its report isn't true any more, or its token is renewed. */
static enum outcome perform(struct sync *self, struct sync_call *call, uint64_t changes, CURLcode *result)
{
    const uint64_t token_changes = self->token.changes;
    spare_send(&self->spare, call, self->state.route);
    while (!advance_requests(self, call->curl, result)) {
        if (self->token.changes != token_changes || agent_is_stopping(self->agent) || self->must_ask) {
            spare_close(&self->spare); /* a path that has lost one connection may have lost both */
            return OUTCOME_GIVEN_UP;
        }
        spare_turn(&self->spare, call);
        if (is_replaced(self, changes)) {
            if (spare_leave(&self->spare, call))
                repeater_expect_confirmation(&self->repeater);
            return OUTCOME_GIVEN_UP;
        }
        const uint64_t max_ms = self->renewal.report.ends_ms != 0 ? TURN_MS : SYNC_ANSWER_MS;
        await_events(self, spare_next_turn_ms(&self->spare, max_ms));
    }
    if (*result != CURLE_OK)
        spare_close(&self->spare);
    if (self->token.changes != token_changes)
        return OUTCOME_GIVEN_UP;
    return *result == CURLE_OK ? OUTCOME_ANSWERED : OUTCOME_FAILED;
}

struct waiting {
    const struct sync_answer *answer;
    uint32_t count;
    uint64_t health_hash;
    struct sync_switch unoffered;
};

static void count_waiting(void *context, const struct unit_report *report)
{
    struct waiting *waiting = context;
    sync_find_unoffered(waiting->answer, report, &waiting->unoffered);
    waiting->health_hash += sync_hash_health(report);
    waiting->count += sync_count_waiting(waiting->answer, report);
}

static struct sync_timing begin_request(struct sync *self)
{
    struct waiting waiting = {.answer = &self->answer};
    (void)agent_each(self->agent, count_waiting, &waiting);
    self->state.unoffered = waiting.unoffered;
    sync_note_health(&self->state, waiting.health_hash, clock_monotonic_ms());
    return sync_begin_request(&self->state, &self->answer, waiting.count, clock_monotonic_ms());
}

static void write_request(struct sync *self, struct bytes *body)
{
    note_authority(self);
    (void)sync_write(self->agent, &self->answer, &self->state, self->incarnation, body);
    repeater_shorten(&self->repeater, self->state.choice.next, self->state.route, body);
}

/** A request that got no answer. */
static void note_failure(struct contact *contact, CURLcode result, struct error *error)
{
    const char *why = curl_easy_strerror(result);
    if (result == CURLE_ABORTED_BY_CALLBACK) { /* our own check */
        contact->fault = CONTACT_TOKEN;
        why = "its authority isn't the one that this host trusts";
    } else if (result == CURLE_PEER_FAILED_VERIFICATION) {
        contact->fault = CONTACT_CERTIFICATE;
        why = "its certificate has another authority or another name, or this host's clock is wrong";
    }
    (void)error_set(error, ERROR_UNAVAILABLE, "%s: %s", contact->url, why);
}

static enum outcome ask(struct sync *self, struct bytes *answer, struct error *error)
{
    const char *base = sync_url(&self->state);
    struct pinned pinned = {0};
    struct sync_call request = {0};
    CURLcode result = CURLE_OK;
    long status = 0;
    const uint64_t changes = agent_changes(self->agent);
    self->contact = (struct contact){0};
    http_call_show(base, self->contact.url);
    bytes_init(&request.body, 0);
    const struct sync_timing timing = begin_request(self);
    write_request(self, &request.body);
    const char *pause = timing.pause_ms > 0 ? arena_printf(&self->arena, "&pause=%ums", timing.pause_ms) : "";
    http_call_header(&request.headers, "Content-Type: application/json");
    http_call_header(&request.headers, "Accept:");
    http_call_header(&request.headers, NODE_ROUTE_HEADER, self->settings->name, self->state.route);
    if (shows_token(self))
        http_call_header(&request.headers, "Authorization: Bearer %s", host_token_text(&self->token));
    struct http_call call = {.url = arena_printf(&self->arena, "%s/v1/hosts/%s/sync?wait=%us%s", base,
                                                 self->settings->name, timing.wait_s, pause),
                             .agent = "edged/" AUTONOMY_VERSION,
                             .headers = request.headers,
                             .body = bytes_span(&request.body),
                             .proxy = true,
                             .connect_ms = timing.connect_ms,
                             .timeout_ms = timing.timeout_ms,
                             .answer = answer};
    set_trust(self, &pinned, &call);
    CURL *curl = request.curl = pinned.curl = http_call_prepare(NULL, &call);
    curl_easy_setopt(curl, CURLOPT_QUICK_EXIT, 1L); /* else giving up waits for a name server that hangs */
    curl_easy_setopt(curl, CURLOPT_MAXLIFETIME_CONN, CONNECTION_S);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 0L); /* else libcurl wakes up every second to measure */
    enum outcome outcome = perform(self, &request, changes, &result);
    if (outcome == OUTCOME_ANSWERED)
        curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    if (outcome == OUTCOME_ANSWERED &&
        repeater_finish(&self->repeater, &status, answer) == REPEATER_ASK_AGAIN)
        outcome = OUTCOME_GIVEN_UP;
    if (outcome != OUTCOME_GIVEN_UP)
        sync_end_request(&self->state, outcome == OUTCOME_ANSWERED ? (unsigned)status : 0, &self->answer);
    if (outcome == OUTCOME_ANSWERED)
        token_renewal_hear(&self->renewal, curl);
    if (outcome == OUTCOME_FAILED) {
        note_failure(&self->contact, result, error);
    } else if (outcome == OUTCOME_ANSWERED && status != 200) {
        (void)error_set(error, ERROR_UNAVAILABLE, "%s answered %ld: %.*s", self->contact.url, status,
                        (int)(answer->length < 300 ? answer->length : 300),
                        answer->data ? (const char *)answer->data : "");
        outcome = status == 401 ? OUTCOME_UNPROVEN : OUTCOME_FAILED;
        self->contact.fault = status == 401 || status == 403 ? CONTACT_TOKEN
                              : status == 409                ? CONTACT_NAME
                                                             : CONTACT_GOOD;
    }
    sync_call_done(&request, self->multi);
    return outcome;
}

/** A 401 counts only if all tokens of this host get one, and none was written into `token_file` meanwhile.
 * @param error  of the token that was tried first */
static enum outcome ask_with_each_token(struct sync *self, struct bytes *answer, struct error *error)
{
    host_token_reload(&self->token);
    enum outcome outcome = ask(self, answer, error);
    if (outcome != OUTCOME_UNPROVEN)
        return outcome;
    const uint64_t token_changes = self->token.changes;
    const struct error first = *error;
    host_token_reload(&self->token);
    if (self->token.changes != token_changes)
        return OUTCOME_GIVEN_UP;
    for (uint32_t i = 0; i < self->token.renewed_count && outcome == OUTCOME_UNPROVEN; i++) {
        host_token_rotate(&self->token);
        bytes_done(answer);
        bytes_init(answer, ANSWER_BYTES_MAX);
        outcome = ask(self, answer, error);
    }
    if (outcome != OUTCOME_UNPROVEN)
        return outcome;
    host_token_rotate(&self->token); /* back to the first */
    *error = first;
    return OUTCOME_FAILED;
}

/* --- what comes of it --- */

/** Between two requests; what changes here ends it. */
static void pause_for(struct sync *self, uint64_t ms, uint64_t changes)
{
    const uint64_t end_ms = clock_monotonic_ms() + ms;
    for (uint64_t now; (now = clock_monotonic_ms()) < end_ms;) {
        CURLcode unused;
        (void)advance_requests(self, NULL, &unused);
        if (agent_is_stopping(self->agent) || agent_changes(self->agent) != changes || self->must_ask)
            return;
        await_events(self, end_ms - now);
    }
}

static void tell_lost(struct sync *self, const struct error *error)
{
    edge_flags_unheard(agent_flags(self->agent));
    if (strcmp(self->said, error->message) != 0)
        log_warn("sync", "no answer", "why=\"%s\"", error->message);
    memcpy(self->said, error->message, sizeof self->said);
    memcpy(self->contact.note, error->message, sizeof self->contact.note);
    self->contact.lost_ms = self->state.lost_ms;
    agent_note_contact(self->agent, &self->contact);
}

/* Kill switches reach the host here: the flags that they cover arrive with their safe values. */
static void take_flags(struct sync *self, const struct sync_verdict *verdict)
{
    const struct sync_answer *answer = &self->answer;
    struct edge_flags *flags = agent_flags(self->agent);
    if (!verdict->is_foreign) /* which can't turn anything off here, either */
        edge_flags_heard(flags, !answer->stale);
    edge_flags_note_reference(flags, answer->reference, answer->is_ahead);
    json_t *staged = sync_staged(answer), *order = sync_order(answer, false);
    (void)edge_flags_take(flags, answer->flags, verdict->killed_only, staged, order);
    json_decref(order);
    json_decref(staged);
}

static void share_access(const struct sync *self)
{
    struct node_access access = {
        .nodes = self->state.nodes, .home = self->state.choice.home, .route = self->state.route};
    const char *token = host_token_text(&self->token), *pin = self->token.configured.pin;
    (void)text_print(access.token, sizeof access.token, "%s", token ? token : "");
    (void)text_print(access.pin, sizeof access.pin, "%s", pin ? pin : "");
    agent_note_access(self->agent, &access);
}

static void take_orders(struct sync *self, const struct sync_verdict *verdict)
{
    const struct sync_answer *answer = &self->answer;
    if (verdict->takes_restarts && answer->labels != NULL)
        host_variables_store_labels(agent_settings(self->agent), answer->labels);
    if (verdict->takes_restarts) {
        agent_note_canaries(self->agent, answer->canary_of, answer->canary_count, answer->settings_canary_of,
                            answer->settings_canary_count);
        agent_order_restarts(self->agent, answer->restarts, answer->restart_count, answer->revisions,
                             answer->revision_count);
        agent_bar_ways_back(self->agent, answer->no_way_back, answer->no_way_back_count);
        agent_order_one_offs(self->agent, answer->one_offs, answer->one_off_count);
    }
    if (verdict->takes_offers)
        agent_want(self->agent, answer->offers, answer->offer_count, answer->hold != NULL);
    if (verdict->takes_restarts) {
        agent_order_stops(self->agent, answer->stops, answer->stop_count);
        agent_order_maintenance(self->agent, answer->maintenance);
    }
}

static void tell_unread(struct sync *self)
{
    const char *unread = self->answer.unread;
    if (unread[0] && strcmp(self->unread, unread) != 0)
        log_error("sync", "part of an answer is passed over", "why=\"%s\"", unread);
    memcpy(self->unread, unread, sizeof self->unread);
}

static void note_answer(struct sync *self, const struct sync_verdict *verdict)
{
    const struct sync_answer *answer = &self->answer;
    struct contact *contact = &self->contact;
    contact->answered = true;
    contact->lost_ms = self->state.lost_ms;
    snprintf(contact->note, sizeof contact->note, "%s",
             answer->hold ? answer->hold
             : answer->stale
                 ? "that node is stale, so this host may miss changes; `urls` should list all nodes"
                 : "");
    if (verdict->is_foreign) {
        contact->fault = CONTACT_CLUSTER;
        snprintf(contact->followed, sizeof contact->followed, "%s", self->state.seen.cluster_id);
    }
    agent_note_contact(self->agent, contact);
}

static void take_answer(struct sync *self, uint64_t changes)
{
    const struct sync_answer *answer = &self->answer;
    const struct sync_verdict verdict =
        sync_note_answer(&self->state, answer, agent_changes(self->agent) != changes, clock_monotonic_ms());
    take_flags(self, &verdict);
    if (!verdict.follows)
        return;
    if (verdict.has_moved)
        log_info("sync", "moved away from a stale node", "new_url=%s", self->contact.url);
    if (self->said[0])
        log_info("sync", "answered again", "url=%s", self->contact.url);
    self->said[0] = '\0';
    tell_unread(self);
    share_access(self);
    for (uint32_t i = 0; i < answer->relay_order_count && agent_relay(self->agent); i++)
        relay_fleet_do(agent_relay(self->agent), &answer->relay_orders[i]);
    if (agent_changes(self->agent) == changes) /* the host may have changed while its flags were written */
        take_orders(self, &verdict);
    /* After the orders, so that the agent never looks idle before it has taken them. */
    note_answer(self, &verdict);
    if (answer->log_question.id != NULL && !verdict.is_foreign)
        self->answer.logs = logs_answer(self->settings->state_dir, &answer->log_question);
    if (verdict.has_seen_more)
        keep_seen(self);
    if (verdict.has_learned)
        node_file_write(self->settings, answer);
}

static void rest(struct sync *self, uint64_t changes)
{
    uint32_t random;
    random_bytes(&random, sizeof random);
    pause_for(self, sync_begin_pause(&self->state, random, clock_monotonic_ms()), changes);
    if (agent_changes(self->agent) == changes)
        sync_end_pause(&self->state);
}

static enum outcome read_answer(struct sync *self, struct span text, struct error *error)
{
    struct flags_base *base = edge_flags_base(agent_flags(self->agent));
    const enum error_code code = sync_read_with_base(text, base, &self->arena, &self->answer, error);
    if (code != ERROR_CONFLICT)
        return code == ERROR_OK ? OUTCOME_ANSWERED : OUTCOME_FAILED;
    log_warn("sync", "asking for the whole flag file", "why=\"%s\"", error->message);
    return OUTCOME_GIVEN_UP;
}

static void turn(struct sync *self)
{
    struct error error = {0};
    struct bytes text;
    bytes_init(&text, ANSWER_BYTES_MAX);
    uint64_t changes = agent_changes(self->agent);
    enum outcome outcome = ask_with_each_token(self, &text, &error);
    if (outcome == OUTCOME_ANSWERED)
        outcome = read_answer(self, bytes_span(&text), &error);
    bytes_done(&text);
    if (outcome == OUTCOME_GIVEN_UP)
        return;
    json_decref(self->answer.logs); /* a node that still lacks them asks again */
    self->answer.logs = NULL;
    if (outcome == OUTCOME_ANSWERED) {
        if (self->answer.remembered)
            repeater_confirm(&self->repeater);
        take_answer(self, changes);
    } else if (sync_note_failure(&self->state, clock_monotonic_ms())) {
        tell_lost(self, &error);
        changes = agent_changes(self->agent); /* only a later change ends the backoff */
    }
    rest(self, changes);
}

static void ignore(void *context, const struct unit_report *report)
{
    (void)context, (void)report;
}

/** A worker that ran before this start is well until somebody has looked: nobody hears of it before. */
static void wait_for_first_look(struct sync *self)
{
    const uint64_t end_ms = clock_monotonic_ms() + FIRST_LOOK_MS;
    while (!agent_each(self->agent, ignore, NULL) && clock_monotonic_ms() < end_ms &&
           !agent_is_stopping(self->agent))
        pause_for(self, 100, agent_changes(self->agent));
}

void sync_run(struct agent *agent)
{
    struct sync *self = memory_zero(1, sizeof *self);
    uint8_t raw[8];
    self->agent = agent;
    self->settings = agent_settings(agent);
    random_bytes(raw, sizeof raw);
    sync_init(&self->state, self->settings);
    node_file_recall(self->settings, &self->state);
    hex_encode(raw, sizeof raw, self->incarnation);
    path_join(self->seen_path, self->settings->state_dir, "seen");
    path_join(self->history_path, self->settings->state_dir, "history");
    path_join(self->authority_path, self->settings->state_dir, PINNED_FILE);
    arena_init(&self->arena, MEMORY);
    recall_seen(self);
    self->multi = curl_multi_init();
    CHECK(self->multi, "libcurl doesn't start");
    self->spare.multi = self->multi;
    host_token_init(&self->token, self->settings);
    self->renewal = (struct token_renewal){.agent = agent, .token = &self->token, .multi = self->multi};
    host_token_reload(&self->token);
    self->second = second_open(&(struct second_owner){agent, self->multi, &self->state, &self->answer,
                                                      &self->token, self->incarnation, self->authority_path});
    share_access(self);
    wait_for_first_look(self);
    while (!agent_is_stopping(agent)) {
        arena_clear(&self->arena);
        if (self->settings->url_count > 0)
            turn(self);
        else
            pause_for(self, 3600000, agent_changes(agent));
    }
    second_close(self->second);
    spare_done(&self->spare);
    json_decref(self->answer.logs);
    repeater_done(&self->repeater);
    token_renewal_done(&self->renewal);
    curl_multi_cleanup(self->multi);
    host_token_done(&self->token);
    arena_done(&self->arena);
    free(self);
}
