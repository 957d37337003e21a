#include "node/login/issuers.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/crypto/jwt.h"
#include "base/crypto/jwt_discovery.h"
#include "base/logger.h"
#include "fsm/access/issuer.h"
#include "fsm/access/issuer_keys.h"
#include "fsm/view.h"
#include "node/client/outside.h"
#include "node/requests/change.h"
#include "node/requests/operation.h"

/* Not fuzzed. Input: JSON of an issuer, which goes whole to base/crypto/jwt.c and to HTTP; test_sso.py has faulty
 * ones */

#define FETCH_MS      5000u
#define PAUSE_MS      30000u
#define REFRESH_MS    (3600ull * 1000)
#define KEEP_MS       (24 * REFRESH_MS)
#define LOOK_MS       250u       /* between two looks at the state */
#define RECORDS_BYTES (4u << 20) /* of all issuers */
#define WAITING_MAX   16u        /* logins that wait for keys; as many again for other answers */
#define NEVER         UINT64_MAX

/** What one issuer has published. Times are monotonic. */
struct published {
    struct issuers *room;
    struct arena arena;              /* holds `issuer` */
    struct issuer issuer;            /* without a name: the place is free */
    json_t *discovery;               /* its usable endpoints, and `scopes` */
    json_t *keys;                    /* NULL: none yet, or too old */
    struct outside_post *fetch;      /* NULL: none is under way */
    char error[ERROR_MESSAGE_BYTES]; /* of the last fetch; "": none */
    uint64_t round, fetch_round;     /* of the newest check; that when the last fetch began */
    uint64_t reported; /* how many keys the state says that this node has; NEVER: it has no report */
    uint64_t fetched_ms, refresh_at_ms, paused_until_ms;
};

struct issuers {
    struct service *service;
    struct outside *outside; /* NULL until the first fetch */
    struct published all[ISSUERS_MAX];
    uint64_t index, look_at_ms; /* of the state that `all` follows; when to look again */
    uint32_t waiting_for_keys, waiting_for_answers;
    bool reporting, closing;
};

static uint64_t now_ms(const struct issuers *self)
{
    return clock_now_ms(&self->service->clock);
}

static const char *text_of(const json_t *object, const char *name)
{
    return json_string_value(json_object_get(object, name));
}

/** @param request  its url, done and context, and maybe a body or a second header @return NULL: it wasn't sent */
static struct outside_post *send_request(const struct published *to, struct outside_request request)
{
    struct issuers *self = to->room;
    if (self->closing)
        return NULL;
    if (self->outside == NULL)
        self->outside = outside_open(self->service->loop, self->service->config->outside_proxy,
                                     self->service->config->outside_no_proxy);
    request.headers[0] = "Accept: application/json";
    request.ca = to->issuer.ca;
    request.proxy = to->issuer.proxy;
    request.timeout_ms = FETCH_MS;
    request.answer_bytes_max = DISCOVERY_ANSWER_BYTES_MAX;
    return outside_post(self->outside, &request);
}

static enum error_code check_answer(const struct outside_answer *answer, const char *what,
                                    struct error *error)
{
    if (answer->status == 0)
        return error_set(error, ERROR_UNAVAILABLE, "%s: %s", what, answer->detail);
    if (answer->status != 200)
        return error_set(error, ERROR_UNAVAILABLE, "%s: HTTP %u", what, answer->status);
    if (answer->cut)
        return error_set(error, ERROR_TOO_BIG, "%s: more than %u bytes", what, DISCOVERY_ANSWER_BYTES_MAX);
    return ERROR_OK;
}

/* --- fetching keys --- */

static void fail_fetch(struct published *self, const char *why)
{
    char quoted[2 * ERROR_MESSAGE_BYTES];
    const bool is_news = strcmp(self->error, why) != 0;
    self->fetch = NULL;
    (void)text_print(self->error, sizeof self->error, "%s", why);
    self->refresh_at_ms = self->paused_until_ms = now_ms(self->room) + PAUSE_MS;
    if (is_news && !self->room->closing)
        log_warn("login", "an issuer's keys can't be fetched", "issuer=%s why=%s", self->issuer.url,
                 logger_quote(why, quoted, sizeof quoted));
}

static void fetch_step(struct published *self, const char *url, outside_done_fn *done)
{
    self->fetch = send_request(self, (struct outside_request){.url = url, .done = done, .context = self});
    if (self->fetch == NULL)
        fail_fetch(self, "too many requests to issuers are under way");
}

static void on_keys(void *context, const struct outside_answer *answer)
{
    struct published *self = context;
    struct error error = {0};
    json_t *set = NULL, *usable = NULL;
    if (check_answer(answer, "jwks_uri", &error) == ERROR_OK &&
        json_parse(answer->body, &set, &error) == ERROR_OK &&
        jwt_keys_usable(set, &usable, &error) == ERROR_OK) {
        if (text_given(self->error) || !json_equal(self->keys, usable))
            log_info("login", "an issuer's keys were fetched", "issuer=%s keys=%zu", self->issuer.url,
                     json_array_size(json_object_get(usable, "keys")));
        json_decref(self->keys);
        self->keys = usable;
        self->fetch = NULL;
        self->error[0] = '\0';
        self->fetched_ms = now_ms(self->room);
    } else {
        fail_fetch(self, error.message);
    }
    json_decref(set);
}

static void keep_discovery(struct published *self, const json_t *document)
{
    static const char *const endpoints[] = {"userinfo_endpoint", "authorization_endpoint", "token_endpoint"};
    json_decref(self->discovery);
    self->discovery = json_pack(
        "{s:s}", "scopes", self->issuer.scopes ? self->issuer.scopes : discovery_choose_scopes(document));
    for (size_t i = 0; i < sizeof endpoints / sizeof endpoints[0]; i++) {
        struct error ignored = {0};
        const char *url = NULL;
        if (discovery_endpoint(document, self->issuer.url, endpoints[i], &url, &ignored) == ERROR_OK)
            json_object_set_new(self->discovery, endpoints[i], json_string(url));
    }
}

static void on_discovery(void *context, const struct outside_answer *answer)
{
    struct published *self = context;
    struct error error = {0};
    json_t *document = NULL;
    const char *keys_url = NULL, *userinfo = NULL;
    if (check_answer(answer, "discovery", &error) == ERROR_OK &&
        discovery_read(answer->body, self->issuer.url, &document, &error) == ERROR_OK &&
        discovery_endpoint(document, self->issuer.url, "jwks_uri", &keys_url, &error) == ERROR_OK &&
        discovery_endpoint(document, self->issuer.url, "userinfo_endpoint", &userinfo, &error) !=
            ERROR_INVALID) {
        keep_discovery(self, document);
        fetch_step(self, keys_url, on_keys);
    } else {
        fail_fetch(self, error.message);
    }
    json_decref(document);
}

static void begin_fetch(struct published *self)
{
    char url[DISCOVERY_URL_BYTES];
    discovery_url(self->issuer.url, url);
    self->fetch_round = self->round;
    self->refresh_at_ms = now_ms(self->room) + REFRESH_MS;
    fetch_step(self, url, on_discovery);
}

/* --- following the state --- */

static void forget(struct published *self)
{
    if (self->fetch != NULL)
        outside_forget(self->fetch);
    if (self->issuer.name != NULL)
        arena_done(&self->arena);
    json_decref(self->keys);
    json_decref(self->discovery);
    *self = (struct published){.room = self->room};
}

static struct published *find_published(struct issuers *self, const char *name)
{
    for (struct published *one = self->all; one < self->all + ISSUERS_MAX; one++)
        if (one->issuer.name != NULL && strcmp(one->issuer.name, name) == 0)
            return one;
    return NULL;
}

/** @return NULL: the record can't be read */
static struct published *make_published(struct issuers *self, struct reader reader, const char *name)
{
    struct published *one = self->all;
    struct issuer record;
    while (one < self->all + ISSUERS_MAX && one->issuer.name != NULL)
        one++;
    CHECK(one < self->all + ISSUERS_MAX, "each issuer has a place");
    arena_init(&one->arena, RECORDS_BYTES);
    if (!issuer_read(reader, name, &one->arena, &record)) {
        arena_done(&one->arena);
        return NULL;
    }
    one->issuer = record;
    one->refresh_at_ms = NEVER;
    return one;
}

static void follow_issuer(struct issuers *self, struct reader reader, struct arena *arena, const char *name)
{
    struct published *one = find_published(self, name);
    if (one == NULL && (one = make_published(self, reader, name)) == NULL)
        return;
    const struct key_reports reports = key_reports_read(reader, arena, name);
    const struct key_report *own = key_reports_find(&reports, self->service->now.node_id);
    one->round = reports.round;
    one->reported = own != NULL ? own->key_count : NEVER;
    if (reports.count > 0 &&
        one->refresh_at_ms == NEVER) /* it is in use, and this node must not stay unknown or outdated */
        one->refresh_at_ms = 0;
}

static void follow_records(struct issuers *self, struct reader reader, struct arena *arena)
{
    struct issuer records[ISSUERS_MAX];
    const uint32_t count = issuers_read(reader, arena, records);
    for (struct published *one = self->all; one < self->all + ISSUERS_MAX; one++) {
        bool is_current = false;
        for (uint32_t i = 0; i < count && one->issuer.name != NULL; i++)
            is_current |=
                records[i].version == one->issuer.version && strcmp(records[i].name, one->issuer.name) == 0;
        if (!is_current)
            forget(one);
    }
    for (uint32_t i = 0; i < count; i++)
        if (records[i].keys.bytes == 0)
            follow_issuer(self, reader, arena, records[i].name);
}

static void follow_state(struct issuers *self)
{
    struct error error = {0};
    struct view *view = NULL;
    if (service_view(self->service, &view, &error) != ERROR_OK)
        return;
    SCOPED_ARENA(arena, RECORDS_BYTES);
    if (view_index(view) != self->index)
        follow_records(self, view_reader(view), &arena);
    self->index = view_index(view);
    service_view_close(self->service, view);
}

static void on_reported(void *context, const struct outcome *outcome)
{
    struct issuers *self = context;
    (void)outcome; /* what the log didn't take is reported again */
    self->reporting = false;
    self->look_at_ms = now_ms(self) + LOOK_MS;
}

static void report_fetch(struct issuers *self, const struct published *one)
{
    const bool failed = text_given(one->error);
    const struct key_report report = {.issuer = one->issuer.name,
                                      .version = one->issuer.version,
                                      .round = one->fetch_round,
                                      .node_id = self->service->now.node_id,
                                      .key_count =
                                          failed ? 0 : json_array_size(json_object_get(one->keys, "keys")),
                                      .error = failed ? one->error : NULL};
    const struct member_row *own = members_find(&self->service->members, report.node_id);
    if (self->reporting || report.key_count == one->reported || own == NULL || own->removed ||
        self->service->now.stale)
        return;
    self->reporting = true;
    change_by_node(self->service, OWN_COMMAND(issuer_report_command, report), "", on_reported, self);
}

void issuers_turn(struct issuers *self)
{
    const uint64_t now = now_ms(self);
    if (now < self->look_at_ms || !self->service->joined || self->service->stopping)
        return;
    self->look_at_ms = now + LOOK_MS;
    if (self->service->applied_index != self->index)
        follow_state(self);
    for (struct published *one = self->all; one < self->all + ISSUERS_MAX; one++) {
        if (one->keys != NULL && now - one->fetched_ms > KEEP_MS) {
            json_decref(one->keys);
            one->keys = NULL;
        }
        if (one->issuer.name == NULL || one->fetch != NULL)
            continue;
        if (now >= one->refresh_at_ms || one->round != one->fetch_round)
            begin_fetch(one);
        else if (one->refresh_at_ms != NEVER)
            report_fetch(self, one);
    }
}

/* --- a login that needs keys --- */

static void refuse_busy(struct operation *operation)
{
    operation_refuse(operation, 503, "busy", "too many logins are waiting for their issuer; try again");
}

/** @return NULL after a refusal */
static struct published *find_asked(struct operation *operation)
{
    const char *name = text_of(operation->body, "name"), *url = text_of(operation->body, "url");
    CHECK(name != NULL && url != NULL, "HTTP names the issuer");
    follow_state(operation_room(operation));
    struct published *found = find_published(operation_room(operation), name);
    if (found != NULL && strcmp(found->issuer.url, url) == 0)
        return found;
    operation_refuse(operation, 503, "busy", "the issuer %s was changed meanwhile; try again", name);
    return NULL;
}

static void answer_keys(struct operation *operation, const struct published *self, bool wants_newest,
                        bool fresh)
{
    const uint64_t now = now_ms(self->room),
                   pause_ms = self->paused_until_ms > now ? self->paused_until_ms - now : 0;
    if (self->keys == NULL || (wants_newest && text_given(self->error)))
        operation_refuse(operation, 503, "unavailable", "its keys can't be fetched");
    else
        operation_answer(operation, 200,
                         json_pack("{s:O, s:O, s:b, s:I}", "keys", self->keys, "discovery", self->discovery,
                                   "fresh", (int)fresh, "pause_s", (json_int_t)((pause_ms + 999) / 1000)));
}

static void poll_keys(struct operation *operation)
{
    const struct published *published = find_asked(operation);
    if (published != NULL && published->fetch == NULL)
        answer_keys(operation, published, true, true);
}

static void end_key_wait(struct operation *operation)
{
    struct issuers *self = operation_room(operation);
    self->waiting_for_keys--;
}

static const struct operation_step key_steps[] = {{.name = "waiting for keys", .poll = poll_keys}};

void issuer_keys_run(struct operation *operation)
{
    struct issuers *self = operation_room(operation);
    const bool doubted = json_is_true(json_object_get(operation->body, "doubted"));
    struct published *published = find_asked(operation);
    if (published == NULL)
        return;
    const uint64_t now = now_ms(self);
    const bool wants_newest = doubted || published->keys == NULL;
    if (wants_newest && published->fetch == NULL && now >= published->paused_until_ms) {
        published->paused_until_ms = doubted ? now + PAUSE_MS : 0;
        begin_fetch(published);
    }
    if (!wants_newest || published->fetch == NULL) {
        answer_keys(operation, published, wants_newest, false);
    } else if (self->waiting_for_keys == WAITING_MAX) {
        refuse_busy(operation);
    } else {
        self->waiting_for_keys++;
        operation->end = end_key_wait;
        operation_begin(operation, key_steps);
    }
}

/* --- a login that needs more claims, or the tokens for a code --- */

/* It counts until the issuer's answer, also if the login has given up: so key fetches always find room. */
static void on_answer(void *context, const struct outside_answer *answer)
{
    struct operation *operation = context;
    struct issuers *self = operation_room(operation);
    struct error error = {0};
    json_t *json = NULL;
    self->waiting_for_answers--;
    if (!waiter_goes_on(&operation->waiter))
        return;
    const bool redeems = text_of(operation->body, "form") != NULL;
    const bool is_object = json_parse(answer->body, &json, &error) == ERROR_OK && json_is_object(json);
    const char *what = redeems ? "token endpoint" : "userinfo", *refusal = text_of(json, "error"),
               *description = text_of(json, "error_description");
    if (redeems && answer->status < 500 && refusal != NULL)
        operation_refuse(
            operation, 403, "denied", "the issuer refuses the code: %s%s%s%s", refusal,
            description ? ": " : "", description ? description : "",
            strcmp(refusal, "invalid_client") == 0 ? ". An admin must check the client id and secret" : "");
    else if (answer->status == 401 || answer->status == 403)
        operation_refuse(operation, 403, "denied", "the issuer refuses the %s (HTTP %u)",
                         redeems ? "code" : "access token", answer->status);
    else if (check_answer(answer, what, &error) != ERROR_OK)
        operation_refuse(operation, 503, "unavailable", "%s", error.message);
    else if (!is_object)
        operation_refuse(operation, 403, "denied", "the issuer's %s doesn't answer plain JSON", what);
    else
        operation_answer(operation, 200, json_incref(json));
    json_decref(json);
}

void issuer_ask_run(struct operation *operation)
{
    struct issuers *self = operation_room(operation);
    const struct published *published = find_asked(operation);
    if (published == NULL)
        return;
    const char *form = text_of(operation->body, "form"), *token = text_of(operation->body, "access_token");
    struct outside_request request = {
        .url = text_of(published->discovery, form ? "token_endpoint" : "userinfo_endpoint"),
        .body = span_text(form ? form : ""),
        .done = on_answer,
        .context = operation};
    struct bytes header;
    bytes_init(&header, 0);
    if (token != NULL) {
        bytes_printf(&header, "Authorization: Bearer %s", token);
        bytes_append(&header, "", 1);
        request.headers[1] = (const char *)header.data;
    }
    const bool is_sent = request.url != NULL && self->waiting_for_answers < WAITING_MAX &&
                         send_request(published, request) != NULL;
    bytes_forget(&header);
    if (!is_sent) {
        refuse_busy(operation);
        return;
    }
    self->waiting_for_answers++;
    operation_hold(operation);
}

/* --- life --- */

struct issuers *issuers_open(struct service *service)
{
    struct issuers *self = memory_zero(1, sizeof *self);
    self->service = service;
    for (uint32_t i = 0; i < ISSUERS_MAX; i++)
        self->all[i].room = self;
    return self;
}

void issuers_close(struct issuers *self)
{
    if (self == NULL)
        return;
    self->closing = true;
    outside_close(self->outside);
    for (uint32_t i = 0; i < ISSUERS_MAX; i++)
        forget(&self->all[i]);
    free(self);
}
