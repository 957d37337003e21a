#include "node/login/issuers.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/crypto/jwt.h"
#include "base/crypto/jwt_discovery.h"
#include "base/logger.h"
#include "fsm/access/issuer.h"
#include "fsm/view.h"
#include "node/client/outside.h"
#include "node/requests/operation.h"

/* Not fuzzed. Input: JSON of an issuer, which goes whole to base/crypto/jwt.c and to HTTP; test_sso.py has faulty
 * ones */

#define FETCH_MS      5000u
#define PAUSE_MS      30000u
#define REFRESH_MS    (3600ull * 1000)
#define KEEP_MS       (24 * REFRESH_MS)
#define RECORDS_BYTES (4u << 20) /* of all issuers */
#define WAITING_MAX   16u        /* logins that wait for keys; as many again for userinfo */

/** What the issuer at one URL has published. Times are monotonic. */
struct published {
    struct issuers *room;
    char url[DISCOVERY_URL_BYTES];      /* "": the place is free */
    char userinfo[DISCOVERY_URL_BYTES]; /* "": it has none */
    json_t *keys;                       /* NULL: none yet, or too old */
    bool fetching, failed;              /* the latter: the last fetch */
    uint32_t waiting;                   /* logins that point to it */
    uint64_t fetched_ms, refresh_at_ms, paused_until_ms, used_ms;
};

struct issuers {
    struct service *service;
    struct outside *outside; /* NULL until the first login */
    struct published all[ISSUERS_MAX];
    uint32_t waiting_for_keys, waiting_for_userinfo;
    bool closing;
};

static uint64_t now_ms(const struct issuers *self)
{
    return clock_now_ms(&self->service->clock);
}

static const char *argument_of(const struct operation *operation, const char *name)
{
    const char *text = json_string_value(json_object_get(operation->body, name));
    CHECK(text != NULL, "HTTP gives %s", name);
    return text;
}

/** @param request  its url, done and context, and maybe a second header @return NULL: it wasn't sent */
static struct outside_post *send_get(struct issuers *self, struct outside_request request)
{
    if (self->closing)
        return NULL;
    if (self->outside == NULL)
        self->outside = outside_open(self->service->loop);
    request.headers[0] = "Accept: application/json";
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
    self->fetching = false;
    self->failed = true;
    self->paused_until_ms = now_ms(self->room) + PAUSE_MS;
    if (!self->room->closing)
        log_warn("login", "an issuer's keys can't be fetched", "issuer=%s why=%s", self->url,
                 logger_quote(why, quoted, sizeof quoted));
}

static void fetch_step(struct published *self, const char *url, outside_done_fn *done)
{
    if (send_get(self->room, (struct outside_request){.url = url, .done = done, .context = self}) == NULL)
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
        if (self->failed || !json_equal(self->keys, usable))
            log_info("login", "an issuer's keys were fetched", "issuer=%s keys=%zu", self->url,
                     json_array_size(json_object_get(usable, "keys")));
        json_decref(self->keys);
        self->keys = usable;
        self->fetching = self->failed = false;
        self->fetched_ms = now_ms(self->room);
    } else {
        fail_fetch(self, error.message);
    }
    json_decref(set);
}

static void on_discovery(void *context, const struct outside_answer *answer)
{
    struct published *self = context;
    struct error error = {0};
    json_t *document = NULL;
    const char *keys_url = NULL, *userinfo = "";
    if (check_answer(answer, "discovery", &error) == ERROR_OK &&
        discovery_read(answer->body, self->url, &document, &error) == ERROR_OK &&
        discovery_endpoint(document, self->url, "jwks_uri", &keys_url, &error) == ERROR_OK &&
        discovery_endpoint(document, self->url, "userinfo_endpoint", &userinfo, &error) != ERROR_INVALID) {
        snprintf(self->userinfo, sizeof self->userinfo, "%s", userinfo);
        fetch_step(self, keys_url, on_keys);
    } else {
        fail_fetch(self, error.message);
    }
    json_decref(document);
}

static void begin_fetch(struct published *self)
{
    char url[DISCOVERY_URL_BYTES];
    discovery_url(self->url, url);
    self->fetching = true;
    self->refresh_at_ms = now_ms(self->room) + REFRESH_MS;
    fetch_step(self, url, on_discovery);
}

/* --- what is kept --- */

static void forget(struct published *self)
{
    json_decref(self->keys);
    *self = (struct published){.room = self->room};
}

static struct published *find_published(struct issuers *self, const char *url)
{
    for (uint32_t i = 0; i < ISSUERS_MAX; i++)
        if (strcmp(self->all[i].url, url) == 0)
            return &self->all[i];
    return NULL;
}

/** A free place, or else the one that was unused for longest. @return NULL: all are in use now */
static struct published *make_published(struct issuers *self, const char *url)
{
    struct published *oldest = NULL;
    for (struct published *one = self->all; one < self->all + ISSUERS_MAX; one++)
        if (!one->fetching && one->waiting == 0 && (oldest == NULL || one->used_ms < oldest->used_ms))
            oldest = one;
    if (oldest != NULL) {
        forget(oldest);
        snprintf(oldest->url, sizeof oldest->url, "%s", url);
    }
    return oldest;
}

static bool is_on_record(struct service *service, const char *url)
{
    struct issuer all[ISSUERS_MAX];
    struct error error = {0};
    struct view *view = NULL;
    struct arena arena;
    bool found = false;
    if (service_view(service, &view, &error) != ERROR_OK)
        return false;
    arena_init(&arena, RECORDS_BYTES);
    const uint32_t count = issuers_read(view_reader(view), &arena, all);
    for (uint32_t i = 0; i < count; i++)
        found = found || (all[i].keys.bytes == 0 && strcmp(all[i].url, url) == 0);
    arena_done(&arena);
    service_view_close(service, view);
    return found;
}

void issuers_turn(struct issuers *self)
{
    const uint64_t now = now_ms(self);
    for (struct published *one = self->all; one < self->all + ISSUERS_MAX; one++) {
        if (one->keys != NULL && now - one->fetched_ms > KEEP_MS) {
            json_decref(one->keys);
            one->keys = NULL;
        }
        if (one->url[0] == '\0' || one->fetching || one->waiting > 0 || now < one->refresh_at_ms)
            continue;
        if (is_on_record(self->service, one->url))
            begin_fetch(one);
        else
            forget(one);
    }
}

/* --- a login that needs keys --- */

static void refuse_busy(struct operation *operation)
{
    operation_refuse(operation, 503, "busy", "too many logins are waiting for their issuer; try again");
}

static void answer_keys(struct operation *operation, const struct published *self, bool wants_newest,
                        bool fresh)
{
    const uint64_t now = now_ms(self->room),
                   pause_ms = self->paused_until_ms > now ? self->paused_until_ms - now : 0;
    if (self->keys == NULL || (wants_newest && self->failed))
        operation_refuse(operation, 503, "unavailable", "its keys can't be fetched");
    else
        operation_answer(operation, 200,
                         json_pack("{s:O, s:b, s:b, s:I}", "keys", self->keys, "userinfo",
                                   (int)(self->userinfo[0] != '\0'), "fresh", (int)fresh, "pause_s",
                                   (json_int_t)((pause_ms + 999) / 1000)));
}

struct key_wait {
    struct published *published;
};

static void poll_keys(struct operation *operation)
{
    const struct key_wait *wait = operation->own;
    if (!wait->published->fetching)
        answer_keys(operation, wait->published, true, true);
}

static void end_key_wait(struct operation *operation)
{
    const struct key_wait *wait = operation->own;
    wait->published->waiting--;
    wait->published->room->waiting_for_keys--;
}

static const struct operation_step key_steps[] = {{.name = "waiting for keys", .poll = poll_keys}};

void issuer_keys_run(struct operation *operation)
{
    struct issuers *self = operation_room(operation);
    const char *url = argument_of(operation, "url");
    const bool doubted = json_is_true(json_object_get(operation->body, "doubted"));
    struct published *published = find_published(self, url);
    if (published == NULL && (published = make_published(self, url)) == NULL) {
        refuse_busy(operation);
        return;
    }
    const uint64_t now = published->used_ms = now_ms(self);
    const bool wants_newest = doubted || published->keys == NULL;
    if (wants_newest && !published->fetching && now >= published->paused_until_ms) {
        published->paused_until_ms = doubted ? now + PAUSE_MS : 0;
        begin_fetch(published);
    }
    if (!wants_newest || !published->fetching) {
        answer_keys(operation, published, wants_newest, false);
    } else if (self->waiting_for_keys == WAITING_MAX) {
        refuse_busy(operation);
    } else {
        struct key_wait *wait = operation_own(operation, sizeof *wait);
        wait->published = published;
        published->waiting++;
        self->waiting_for_keys++;
        operation->end = end_key_wait;
        operation_begin(operation, key_steps);
    }
}

/* --- a login that needs more claims --- */

/* It counts until the issuer's answer, also if the login has given up: so key fetches always find room. */
static void on_userinfo(void *context, const struct outside_answer *answer)
{
    struct operation *operation = context;
    struct issuers *self = operation_room(operation);
    struct error error = {0};
    json_t *claims = NULL;
    self->waiting_for_userinfo--;
    if (!waiter_goes_on(&operation->waiter))
        return;
    if (answer->status == 401 || answer->status == 403)
        operation_refuse(operation, 403, "denied", "the issuer refuses the access token (HTTP %u)",
                         answer->status);
    else if (check_answer(answer, "userinfo", &error) != ERROR_OK)
        operation_refuse(operation, 503, "unavailable", "%s", error.message);
    else if (json_parse(answer->body, &claims, &error) != ERROR_OK)
        operation_refuse(operation, 403, "denied", "the issuer's userinfo isn't plain JSON");
    else
        operation_answer(operation, 200, json_pack("{s:o}", "claims", claims));
}

void issuer_userinfo_run(struct operation *operation)
{
    struct issuers *self = operation_room(operation);
    const struct published *published = find_published(self, argument_of(operation, "url"));
    const struct outside_post *post = NULL;
    struct bytes header;
    bytes_init(&header, 0);
    bytes_printf(&header, "Authorization: Bearer %s", argument_of(operation, "access_token"));
    bytes_append(&header, "", 1);
    if (published != NULL && published->userinfo[0] != '\0' && self->waiting_for_userinfo < WAITING_MAX)
        post = send_get(self, (struct outside_request){.url = published->userinfo,
                                                       .headers[1] = (const char *)header.data,
                                                       .done = on_userinfo,
                                                       .context = operation});
    bytes_forget(&header);
    if (post == NULL) {
        refuse_busy(operation);
        return;
    }
    self->waiting_for_userinfo++;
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
