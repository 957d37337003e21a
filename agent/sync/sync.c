#include "agent/sync/sync.h"

#include <jansson.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/flags/flags.h"
#include "agent/sync/node_choice.h"
#include "agent/sync/pinned.h"
#include "agent/sync/sync_request.h"
#include "agent/sync/token_renewal.h"
#include "base/backoff.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/crypto/authority.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/evaluation/flag_file.h"
#include "base/hash.h"
#include "base/levels.h"
#include "base/logger.h"
#include "base/net/http_call.h"
#include "base/schema/schema.h"

/* Fuzzed by: edge */

#define WAIT_S           30u
#define OFFERED_WAIT_S   1u
#define MARGIN_MS        10000u /* a control plane that answers nothing so long after the wait is gone */
#define CONNECT_MS       5000u
#define VISIT_MS         3000u /* to another node; meanwhile nothing is heard from the home node */
#define CONNECTION_S     600L  /* a new one shows who the authority is by now */
#define AFTER_MIN_MS     50u   /* between two requests on average, whatever the answers say */
#define BURST_REQUESTS   4u    /* may follow each other at once */
#define BACKOFF_MIN_MS   1000u
#define BACKOFF_MAX_MS   30000u
#define FIRST_LOOK_MS    5000u /* for the workers that ran before this start */
#define TURN_MS          1000u /* between two looks at a token that has to be renewed */
#define ANSWER_BYTES_MAX (1024u * 1024u + 2 * FLAG_FILE_BYTES_MAX) /* a text in JSON has more quotes */
#define MEMORY           (8u * 1024u * 1024u + FLAG_FILE_BYTES_MAX)

struct sync {
    struct agent *agent;
    const struct edge_settings *settings;
    CURLM *multi;
    struct arena arena; /* of one turn */
    char seen_path[PATH_TEXT_BYTES], authority_path[PATH_TEXT_BYTES], incarnation[17], cluster_id[65];
    struct seen seen;
    uint64_t seq, failures; /* in a row */
    struct node_choice choice;
    uint64_t pause_ms;      /* that the home node asked for last */
    uint64_t pause_ends_ms; /* until then, the node holds the next request unless a kill switch comes */
    uint64_t paced_ms;      /* when the next request would start if there were no bursts */
    uint64_t owed_since_ms; /* when the first request began that the node hasn't answered; 0: there is none */
    struct contact contact; /* the exchange under way */
    bool in_touch;          /* the last request was answered: the next one may wait */
    struct host_token token;
    struct token_renewal renewal;
    struct pinned renewal_pinned;
    struct sync_answer answer;
    char said[ERROR_MESSAGE_BYTES];   /* what was last complained about: it is said once */
    char unread[ERROR_MESSAGE_BYTES]; /* the same of answers that were read in part */
};

/* --- whom to believe --- */

static bool is_encrypted(const struct sync *self)
{
    return strncmp(self->settings->urls[self->choice.next], "https://", 8) == 0;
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

/* --- one request --- */

static void forget_wakes(const struct sync *self)
{
    uint64_t count;
    (void)!read(agent_wake_fd(self->agent), &count, sizeof count);
}

/** How long this thread may sleep, but for what libcurl waits for. */
static int sleep_ms(const struct sync *self, uint64_t max_ms)
{
    const uint64_t flags_ms = edge_flags_next_turn_ms(agent_flags(self->agent));
    return (int)(flags_ms < max_ms ? flags_ms : max_ms);
}

enum outcome { OUTCOME_ANSWERED, OUTCOME_GIVEN_UP, OUTCOME_FAILED, OUTCOME_UNPROVEN /* 401 */ };

static void renew_if_due(struct sync *self)
{
    if (!token_renewal_is_due(&self->renewal) || !self->in_touch || !shows_token(self) ||
        node_choice_is_visit(&self->choice))
        return;
    struct http_call call = {
        .url = arena_printf(&self->arena, "%s/v1/renewal", self->settings->urls[self->choice.next]),
        .agent = "edged/" AUTONOMY_VERSION,
        .proxy = true};
    set_trust(self, &self->renewal_pinned, &call);
    token_renewal_begin(&self->renewal, call);
    self->renewal_pinned.curl = self->renewal.curl;
}

/** Lets libcurl work on the sync and on a renewal beside it. @return whether the sync is over */
static bool advance_requests(struct sync *self, const CURL *curl, CURLcode *result)
{
    int running, left;
    bool over = false;
    renew_if_due(self);
    CHECK(curl_multi_perform(self->multi, &running) == CURLM_OK, "libcurl fails");
    for (const CURLMsg *message; (message = curl_multi_info_read(self->multi, &left));)
        if (message->easy_handle == curl) {
            *result = message->data.result;
            over = true;
        } else {
            token_renewal_finish(&self->renewal, message->data.result);
        }
    return over;
}

/** How much of `limit_ms` the node has left. A request that replaces another gets no new time: otherwise a host whose health keeps
 * changing would stay at a frozen node. */
static uint64_t time_left_ms(const struct sync *self, uint64_t limit_ms)
{
    const uint64_t waited_ms = clock_monotonic_ms() - self->owed_since_ms;
    return waited_ms < limit_ms ? limit_ms - waited_ms : 0;
}

/** Once an answer is due, the next report waits for it, however fast things change here. */
static bool is_replaced(const struct sync *self, uint64_t changes)
{
    return agent_changes(self->agent) != changes && time_left_ms(self, WAIT_S * 1000) > 0;
}

/** Until it is answered, its report isn't true any more, or its token is renewed. */
static enum outcome perform(struct sync *self, CURL *curl, uint64_t changes, CURLcode *result)
{
    struct curl_waitfd wake = {.fd = agent_wake_fd(self->agent), .events = CURL_WAIT_POLLIN};
    const uint64_t token_changes = self->token.changes;
    bool over;
    CHECK(curl_multi_add_handle(self->multi, curl) == CURLM_OK, "libcurl doesn't take a request");
    while (!(over = advance_requests(self, curl, result)) && self->token.changes == token_changes &&
           !agent_is_stopping(self->agent) && !is_replaced(self, changes)) {
        const uint64_t max_ms = self->renewal.report.ends_ms != 0 ? TURN_MS : WAIT_S * 1000 + MARGIN_MS;
        (void)curl_multi_poll(self->multi, &wake, 1, sleep_ms(self, max_ms), NULL);
        edge_flags_turn(agent_flags(self->agent));
        forget_wakes(self);
    }
    (void)curl_multi_remove_handle(self->multi, curl);
    if (!over || self->token.changes != token_changes)
        return OUTCOME_GIVEN_UP;
    self->owed_since_ms = 0;
    return *result == CURLE_OK ? OUTCOME_ANSWERED : OUTCOME_FAILED;
}

/** Only orders end a wait: one that follows an offer is short, so that this host hears in time if that is withdrawn. */
static uint32_t wait_s(const struct sync *self)
{
    if (!self->in_touch || node_choice_is_visit(&self->choice))
        return 0;
    const uint32_t left_s = (uint32_t)((time_left_ms(self, WAIT_S * 1000) + 999) / 1000);
    return left_s > OFFERED_WAIT_S && sync_is_at_work(self->agent, &self->answer) ? OFFERED_WAIT_S : left_s;
}

static uint64_t timeout_ms(const struct sync *self)
{
    const uint64_t left_ms =
        time_left_ms(self, node_choice_is_visit(&self->choice) ? VISIT_MS : WAIT_S * 1000 + MARGIN_MS);
    return left_ms > 0 ? left_ms : 1; /* 0 would be unlimited */
}

/** Only one request carries the pause, so whatever makes the agent ask again also ends it. */
static const char *take_pause_argument(struct sync *self)
{
    const uint64_t now_ms = clock_monotonic_ms(), ends_ms = self->pause_ends_ms;
    self->pause_ends_ms = 0;
    return ends_ms > now_ms ? arena_printf(&self->arena, "&pause=%ums", (unsigned)(ends_ms - now_ms)) : "";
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
    const char *base = self->settings->urls[self->choice.next];
    struct pinned pinned = {0};
    struct bytes body;
    CURLcode result = CURLE_OK;
    long status = 0;
    const uint64_t changes = agent_changes(self->agent);
    self->contact = (struct contact){0};
    http_call_show(base, self->contact.url);
    bytes_init(&body, 0);
    (void)sync_write(self->agent, &self->answer, &self->seen, self->incarnation, ++self->seq, &body);
    if (self->owed_since_ms == 0)
        self->owed_since_ms = clock_monotonic_ms();
    struct curl_slist *headers = NULL;
    http_call_header(&headers, "Content-Type: application/json");
    if (shows_token(self))
        http_call_header(&headers, "Authorization: Bearer %s", host_token_text(&self->token));
    struct http_call call = {
        .url = arena_printf(&self->arena, "%s/v1/hosts/%s/sync?wait=%us%s", base, self->settings->name,
                            wait_s(self), take_pause_argument(self)),
        .agent = "edged/" AUTONOMY_VERSION,
        .headers = headers,
        .body = bytes_span(&body),
        .proxy = true,
        /* Grows with each failure: a fleet that comes back at once, and gives up at once, would never get in. */
        .connect_ms = node_choice_is_visit(&self->choice)
                          ? VISIT_MS / 2
                          : CONNECT_MS + backoff_ms(BACKOFF_MIN_MS, BACKOFF_MAX_MS, self->failures),
        .timeout_ms = timeout_ms(self),
        .answer = answer};
    set_trust(self, &pinned, &call);
    CURL *curl = pinned.curl = http_call_prepare(NULL, &call);
    curl_easy_setopt(curl, CURLOPT_MAXLIFETIME_CONN, CONNECTION_S);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 0L); /* else libcurl wakes up every second to measure */
    enum outcome outcome = perform(self, curl, changes, &result);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    if (outcome == OUTCOME_ANSWERED)
        token_renewal_hear(&self->renewal, curl);
    if (outcome == OUTCOME_FAILED) {
        note_failure(&self->contact, result, error);
    } else if (outcome == OUTCOME_ANSWERED && status != 200) {
        (void)error_set(error, ERROR_UNAVAILABLE, "%s answered %ld: %.*s", self->contact.url, status,
                        (int)(answer->length < 300 ? answer->length : 300),
                        answer->data ? (const char *)answer->data : "");
        outcome = status == 401 ? OUTCOME_UNPROVEN : OUTCOME_FAILED;
        if (status == 422) /* it may be older than the node that answered last */
            self->answer.node_level = 0;
        self->contact.fault = status == 401 || status == 403 ? CONTACT_TOKEN
                              : status == 409                ? CONTACT_NAME
                                                             : CONTACT_GOOD;
    }
    curl_easy_cleanup(curl);
    curl_slist_free_all(headers);
    bytes_done(&body);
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
    self->in_touch = false;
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

static void keep_seen(struct sync *self, const struct seen *seen)
{
    struct error error = {0};
    struct bytes packed;
    if (self->seen.cluster_id && strcmp(seen->cluster_id, self->cluster_id) == 0 &&
        seen->generation == self->seen.generation && seen->index == self->seen.index)
        return;
    snprintf(self->cluster_id, sizeof self->cluster_id, "%s", seen->cluster_id);
    self->seen = (struct seen){self->cluster_id, seen->generation, seen->index};
    bytes_init(&packed, DISK_SMALL_BYTES_MAX);
    seen_pack(&self->seen, &packed);
    if (disk_small_write(self->seen_path, bytes_span(&packed), &error) != ERROR_OK)
        log_error("sync", "what was seen can't be kept", "why=\"%s\"", error.message);
    bytes_done(&packed);
}

static void recall_seen(struct sync *self)
{
    struct error error = {0};
    struct bytes packed;
    struct seen seen;
    bytes_init(&packed, 0);
    if (disk_exists(self->seen_path)) {
        if (disk_small_read(self->seen_path, &packed, &error) == ERROR_OK &&
            seen_unpack(bytes_span(&packed), &self->arena, &seen, &error) == ERROR_OK) {
            snprintf(self->cluster_id, sizeof self->cluster_id, "%s", seen.cluster_id);
            self->seen = (struct seen){self->cluster_id, seen.generation, seen.index};
        } else {
            log_error("sync", "what was seen is lost", "why=\"%s\"", error.message);
        }
    }
    bytes_done(&packed);
}

/** Between two requests; what changes here ends it. */
static void pause_for(struct sync *self, uint64_t ms, uint64_t changes)
{
    const uint64_t end_ms = clock_monotonic_ms() + ms;
    for (uint64_t now; (now = clock_monotonic_ms()) < end_ms;) {
        struct pollfd wake = {.fd = agent_wake_fd(self->agent), .events = POLLIN};
        if (agent_is_stopping(self->agent) || agent_changes(self->agent) != changes)
            return;
        (void)poll(&wake, 1, sleep_ms(self, end_ms - now));
        edge_flags_turn(agent_flags(self->agent));
        forget_wakes(self);
    }
}

/** Somebody else is asked next, and nobody at the same time as all other hosts. */
static void back_off(struct sync *self, const struct error *error)
{
    uint32_t random;
    if (strcmp(self->said, error->message) != 0)
        log_warn("sync", "no answer", "why=\"%s\"", error->message);
    memcpy(self->said, error->message, sizeof self->said);
    memcpy(self->contact.note, error->message, sizeof self->contact.note);
    agent_note_contact(self->agent, &self->contact);
    random_bytes(&random, sizeof random);
    node_choice_note_failure(&self->choice);
    const uint64_t ms = backoff_ms(BACKOFF_MIN_MS, BACKOFF_MAX_MS, self->failures++);
    pause_for(self, backoff_spread(ms, random), agent_changes(self->agent));
}

/** Whether the answer is another cluster's, which this host doesn't follow. */
static bool is_foreign(const struct sync *self)
{
    return self->answer.hold && self->seen.cluster_id &&
           strcmp(self->answer.seen.cluster_id, self->seen.cluster_id) != 0;
}

/* Kill switches reach the host here: the flags that they cover arrive with their safe values. */
static void take_flags(struct sync *self, bool killed_only)
{
    const struct sync_answer *answer = &self->answer;
    struct edge_flags *flags = agent_flags(self->agent);
    if (!is_foreign(self)) /* which can't turn anything off here, either */
        edge_flags_heard(flags);
    json_t *staged =
        answer->node_level < LEVEL_4 && !answer->hold ? json_array() : NULL; /* that cluster has none */
    if (staged == NULL && answer->staged.bytes > 0)
        (void)!value_to_json(answer->staged, &staged, NULL);
    edge_flags_take(flags, answer->flags, killed_only || answer->flags_killed_only, staged);
    json_decref(staged);
}

static void share_access(const struct sync *self)
{
    struct node_access access = {.home = self->choice.home};
    const char *token = host_token_text(&self->token), *pin = self->token.configured.pin;
    (void)text_print(access.token, sizeof access.token, "%s", token ? token : "");
    (void)text_print(access.pin, sizeof access.pin, "%s", pin ? pin : "");
    agent_note_access(self->agent, &access);
}

static void take_orders(struct sync *self)
{
    const struct sync_answer *answer = &self->answer;
    if (!answer->hold) { /* a restart that waits goes on waiting */
        agent_order_restarts(self->agent, answer->restarts, answer->restart_count);
        agent_note_canaries(self->agent, answer->canary_of, answer->canary_count);
    }
    agent_want(self->agent, answer->offers, answer->offer_count, answer->hold != NULL);
}

static void tell_unread(struct sync *self)
{
    const char *unread = self->answer.unread;
    if (unread[0] && strcmp(self->unread, unread) != 0)
        log_error("sync", "part of an answer is passed over", "why=\"%s\"", unread);
    memcpy(self->unread, unread, sizeof self->unread);
}

static void note_answer(struct sync *self)
{
    const struct sync_answer *answer = &self->answer;
    struct contact *contact = &self->contact;
    contact->answered = true;
    snprintf(contact->note, sizeof contact->note, "%s",
             answer->hold ? answer->hold
             : answer->stale
                 ? "that node is stale, so this host may miss changes; `urls` should list all nodes"
                 : "");
    if (is_foreign(self)) {
        contact->fault = CONTACT_CLUSTER;
        snprintf(contact->followed, sizeof contact->followed, "%s", self->seen.cluster_id);
    }
    agent_note_contact(self->agent, contact);
}

static void take_answer(struct sync *self, uint64_t changes)
{
    const struct sync_answer *answer = &self->answer;
    const bool is_visit = node_choice_is_visit(&self->choice);
    const bool cannot_tell =
        is_visit && answer->node_level < LEVEL_4; /* an older node never says that it is stale */
    const struct node_answer node = {.is_stale = answer->stale || cannot_tell,
                                     .must_stay = answer->stay,
                                     .is_held = answer->hold != NULL,
                                     .has_flags = answer->flags.bytes > 0,
                                     .generation = answer->seen.generation,
                                     .index = answer->seen.index};
    const bool follows = node_choice_note_answer(&self->choice, &node);
    take_flags(self, !follows);
    if (!follows)
        return;
    if (is_visit)
        log_info("sync", "moved away from a stale node", "new_url=%s", self->contact.url);
    if (self->said[0])
        log_info("sync", "answered again", "url=%s", self->contact.url);
    self->said[0] = '\0';
    self->failures = 0;
    self->in_touch = true;
    tell_unread(self);
    share_access(self);
    for (uint32_t i = 0; i < answer->relay_order_count && agent_relay(self->agent); i++)
        relay_fleet_do(agent_relay(self->agent), &answer->relay_orders[i]);
    if (agent_changes(self->agent) == changes) /* else the offers are about what was here before */
        take_orders(self);
    note_answer(self); /* after the orders, so that the agent never looks idle before it has taken them */
    if (!answer->hold)
        keep_seen(self, &answer->seen);
    self->pause_ms = answer->sync_after_ms > AFTER_MIN_MS ? answer->sync_after_ms : AFTER_MIN_MS;
}

/** Spends the pause at the node if that can hold a request, so that a kill switch arrives meanwhile. */
static void begin_pause(struct sync *self, uint64_t changes)
{
    const uint64_t now_ms = clock_monotonic_ms(), burst_ends_ms = now_ms + BURST_REQUESTS * AFTER_MIN_MS;
    if (self->answer.node_level < LEVEL_4 || self->pause_ms > WAIT_S * 1000) {
        pause_for(self, self->pause_ms, changes);
        return;
    }
    if (self->paced_ms >= burst_ends_ms)
        pause_for(self, AFTER_MIN_MS, changes);
    if (agent_changes(self->agent) != changes)
        return;
    self->paced_ms = (self->paced_ms > now_ms ? self->paced_ms : now_ms) + AFTER_MIN_MS;
    self->pause_ends_ms = now_ms + self->pause_ms;
}

static void turn(struct sync *self)
{
    struct error error = {0};
    struct bytes text;
    bytes_init(&text, ANSWER_BYTES_MAX);
    const uint64_t changes = agent_changes(self->agent);
    enum outcome outcome = ask_with_each_token(self, &text, &error);
    if (outcome == OUTCOME_ANSWERED &&
        sync_read(bytes_span(&text), &self->arena, &self->answer, &error) != ERROR_OK)
        outcome = OUTCOME_FAILED;
    bytes_done(&text);
    if (outcome == OUTCOME_GIVEN_UP)
        return;
    if (outcome == OUTCOME_FAILED && !node_choice_is_visit(&self->choice)) {
        self->in_touch = false;
        edge_flags_unheard(agent_flags(self->agent));
        back_off(self, &error);
        return;
    }
    if (outcome == OUTCOME_FAILED)
        node_choice_note_failure(&self->choice);
    else
        take_answer(self, changes);
    if (node_choice_is_visit(&self->choice))
        pause_for(self, AFTER_MIN_MS, changes);
    else
        begin_pause(self, changes);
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
    self->choice = (struct node_choice){.count = self->settings->url_count,
                                        .visits = raw[0]}; /* hosts spread over the other nodes */
    hex_encode(raw, sizeof raw, self->incarnation);
    path_join(self->seen_path, self->settings->state_dir, "seen");
    path_join(self->authority_path, self->settings->state_dir, PINNED_FILE);
    arena_init(&self->arena, MEMORY);
    recall_seen(self);
    self->multi = curl_multi_init();
    CHECK(self->multi, "libcurl doesn't start");
    host_token_init(&self->token, self->settings);
    self->renewal = (struct token_renewal){.agent = agent, .token = &self->token, .multi = self->multi};
    wait_for_first_look(self);
    while (!agent_is_stopping(agent)) {
        arena_clear(&self->arena);
        if (self->settings->url_count > 0)
            turn(self);
        else
            pause_for(self, 3600000, agent_changes(agent));
    }
    token_renewal_done(&self->renewal);
    curl_multi_cleanup(self->multi);
    host_token_done(&self->token);
    arena_done(&self->arena);
    free(self);
}
