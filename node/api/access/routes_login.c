/* Logins: a JWT of an issuer on record becomes a session.
 *
 * Strangers may ask. A login first makes sure that this node's state is current, so no refusal comes from a stale
 * follower. Then judge_login() runs; when it lacks something of the issuer's, it asks node/login/ and runs again from
 * the start. Only a login that would get a role reaches the log, and only as a name, groups and a digest. */
#include <jansson.h>
#include <string.h>
#include <strings.h>

#include "base/crypto/access_token.h"
#include "base/crypto/jwt.h"
#include "base/hash.h"
#include "base/logger.h"
#include "base/schema/shape.h"
#include "fsm/access/issuer.h"
#include "fsm/result.h"
#include "fsm/view.h"
#include "node/api/routes.h"
#include "node/http/body.h"
#include "node/http/flow.h"
#include "node/http/problem.h"
#include "node/http/router.h"
#include "node/http/seldom.h"

/* Fuzzed by: route */

#define PERSON_JWT_AGE_MAX_S 600u
#define CONFIRM_MS           5000u /* however long a stranger offers to wait */
#define ROUNDS_MAX           3u    /* when the issuer's record keeps changing */
#define EMERGENCY            "sudo autonomyd admin-token"

struct login_body {
    const char *jwt, *access_token;
};
static const struct field body_fields[] = {
    ROW(login_body, jwt, FIELD_TEXT, .required = true, .max = JWT_BYTES_MAX,
        .help = "a person's ID token, or a job's JWT"),
    ROW(login_body, access_token, FIELD_TEXT, .max = JWT_BYTES_MAX,
        .help = "for people: with it the node asks the issuer for claims that the JWT lacks"),
};
static const struct schema login_schema = SCHEMA("login", struct login_body, body_fields);

static const struct field session_fields[] = {
    SHAPE_TEXT("token", .help = "for Authorization: Bearer; it is shown only here"), SHAPE_TEXT("principal"),
    SHAPE_TEXT("credential_id"), SHAPE_TIME("expires_at")};
static const struct schema session_shape = SHAPE("session", session_fields);

static const struct field choice_fields[] = {
    SHAPE_TEXT("name"), SHAPE_TEXT("url", .help = "its endpoints are found by OpenID Connect Discovery"),
    SHAPE_TEXT("client_id"), SHAPE_TEXT("domain", .help = "of people's addresses")};
static const struct schema choice_shape = SHAPE("issuer for people", choice_fields);
static const struct field choices_fields[] = {SHAPE_LIST("issuers", choice_shape)};
static const struct schema login_choices_shape = SHAPE("issuers for people", choices_fields);

/** In the request's arena. Its JSON belongs to request->json: see keep_json(). */
struct login {
    const struct login_body *body;
    const json_t *claims;
    const json_t *published; /* what SERVICE_ISSUER_KEYS answered; NULL: not asked yet */
    const json_t *userinfo;  /* NULL: not asked yet */
    struct issuer issuer;
    bool doubted; /* the keys, once */
    uint32_t rounds;
    char token[ACCESS_TOKEN_BYTES];
};

static struct login *login_of(const struct request *request)
{
    return (struct login *)(uintptr_t)request->parsed;
}

/** Lets `json` live as long as the request. @param json  taken over */
static const json_t *keep_json(struct request *request, const char *name, json_t *json)
{
    json_object_set_new(request->json, name, json);
    return json;
}

static const char *text_of(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text != NULL ? text : "";
}

/* --- refusals --- */

static void refuse_login(struct request *request, const char *why)
{
    static struct seldom lines;
    char quoted[2 * ERROR_MESSAGE_BYTES];
    uint32_t left_out;
    if (seldom_allows(&lines, service_now_ms(request->service), &left_out))
        log_warn("login", "a login was refused", "why=%s others=%u", logger_quote(why, quoted, sizeof quoted),
                 left_out);
    problem_members(request, 403, "denied", why, json_pack("{s:s}", "command", "autonomy login --help"));
}

static void refuse_for_now(struct request *request, const char *cause)
{
    problem_members(
        request, 503, "unavailable",
        arena_printf(&request->arena,
                     "%s, so nobody can log in here. Sessions go on. In an emergency, on a node: " EMERGENCY,
                     cause),
        json_pack("{s:s}", "command", EMERGENCY));
}

/** The outcome's own sentence names members, which strangers aren't told. @return false: it has no error */
static bool refuse_outcome(struct request *request)
{
    const enum error_code code = request->outcome.error;
    if (code == ERROR_BUSY || code == ERROR_CLOSED)
        problem_answer(request, 503, error_name(code), "this node can't take a login now; try again");
    else if (code != ERROR_OK)
        refuse_for_now(request,
                       code == ERROR_NO_SPACE ? "a node's disk is full" : "this node reaches no leader");
    return code != ERROR_OK;
}

/* --- the state --- */

static void confirm_state(struct request *request, request_then_fn *then)
{
    const uint64_t deadline_ms = request->deadline_ms,
                   limit_ms = service_now_ms(request->service) + CONFIRM_MS;
    request->forwarded = false; /* whatever a stranger's header says */
    request->deadline_ms = deadline_ms < limit_ms ? deadline_ms : limit_ms;
    request_confirm(request, then);
    request->deadline_ms = deadline_ms; /* the loop has its own copy */
}

/** @return NULL: that was answered */
static struct view *open_view(struct request *request)
{
    struct error error = {0};
    struct view *view = NULL;
    if (service_view(request->service, &view, &error) == ERROR_OK)
        return view;
    refuse_for_now(request, "this node has no state to read");
    return NULL;
}

/** @return false: something couldn't be read, and that was answered */
static bool close_view(struct request *request, struct view *view)
{
    struct error error = {0};
    const bool whole = view_result(view, &error) == ERROR_OK;
    service_view_close(request->service, view);
    if (!whole)
        refuse_for_now(request, "this node can't read its state");
    return whole;
}

/** @return NULL: that was answered */
static const struct issuer *read_issuers(struct request *request, uint32_t *count)
{
    struct issuer *all = arena_new(&request->arena, ISSUERS_MAX * sizeof *all);
    struct view *view = open_view(request);
    if (view == NULL)
        return NULL;
    *count = issuers_read(view_reader(view), &request->decoded, all);
    return close_view(request, view) ? all : NULL;
}

/* --- GET /v1/login --- */

static void answer_choices(struct request *request)
{
    uint32_t count = 0;
    const struct issuer *all = refuse_outcome(request) ? NULL : read_issuers(request, &count);
    if (all == NULL)
        return;
    json_t *choices = json_array();
    for (uint32_t i = 0; i < count; i++)
        if (!all[i].jobs)
            json_array_append_new(choices,
                                  json_pack("{s:s, s:s, s:s, s:s}", "name", all[i].name, "url", all[i].url,
                                            "client_id", all[i].audience, "domain", all[i].domain));
    answer_json(request, 200, json_pack("{s:o}", "issuers", choices));
}

/* Without a leader a person learns it here, before the browser opens. */
static void login_choices(struct request *request)
{
    confirm_state(request, answer_choices);
}

/* --- whose JWT it is --- */

/** The JWT's own claim comes first. */
static const json_t *claim_of(const struct login *self, const char *name)
{
    const json_t *claim = name != NULL ? json_object_get(self->claims, name) : NULL;
    return claim != NULL || name == NULL ? claim : json_object_get(self->userinfo, name);
}

static bool is_in_domain(const struct login *self, const struct issuer *issuer)
{
    const char *name = json_string_value(claim_of(self, issuer->name_claim));
    const char *at = name != NULL ? strchr(name, '@') : NULL;
    return !issuer->jobs && at != NULL && strcasecmp(at + 1, issuer->domain) == 0;
}

/** By URL and audience; one provider may be on record once for each domain. @return false: that was answered */
static bool choose_issuer(struct request *request, struct login *self)
{
    uint32_t count = 0;
    const struct issuer *all = read_issuers(request, &count), *chosen = NULL;
    const char *url = text_of(self->claims, "iss");
    bool url_known = false;
    if (all == NULL)
        return false;
    for (const struct issuer *one = all; one < all + count; one++) {
        if (strcmp(one->url, url) != 0)
            continue;
        url_known = true;
        if (jwt_is_for(self->claims, one->audience) && (chosen == NULL || is_in_domain(self, one)))
            chosen = one;
    }
    if (chosen != NULL)
        self->issuer = *chosen;
    else
        refuse_login(request,
                     arena_printf(&request->arena,
                                  url_known ? "the JWT's audience isn't on record for \"%.200s\". An admin "
                                              "can look it up: autonomy rbac issuer list"
                                            : "the JWT's issuer \"%.200s\" isn't on record. An admin can "
                                              "add it: autonomy rbac issuer add",
                                  url));
    return chosen != NULL;
}

/* --- asking the issuer --- */

static void judge_login(struct request *request);

/** @return what node/login/ answered; NULL: the login is refused */
static const json_t *take_act(struct request *request, const char *name)
{
    const json_t *answer = request->act_json != NULL ? keep_json(request, name, request->act_json) : NULL;
    request->act_json = NULL;
    if (refuse_outcome(request))
        return NULL;
    if (request->act_status == 200)
        return answer;
    if (request->act_status == 403) {
        refuse_login(request, text_of(answer, "detail"));
    } else if (strcmp(text_of(answer, "code"), "busy") == 0) {
        problem_answer(request, 503, "busy", "%s", text_of(answer, "detail"));
    } else {
        struct service_status *node = arena_new(&request->arena, sizeof *node);
        service_status(request->service, node);
        refuse_for_now(request, arena_printf(&request->arena, "%s doesn't answer %s",
                                             login_of(request)->issuer.name, node->name));
    }
    return NULL;
}

static void take_keys(struct request *request)
{
    struct login *self = login_of(request);
    self->published = take_act(request, "published");
    if (self->published != NULL)
        judge_login(request);
}

static void take_userinfo(struct request *request)
{
    struct login *self = login_of(request);
    const char *subject = text_of(self->claims, "sub");
    const json_t *answer = take_act(request, "userinfo");
    if (answer == NULL)
        return;
    self->userinfo = json_object_get(answer, "claims");
    if (subject[0] != '\0' && strcmp(subject, text_of(self->userinfo, "sub")) == 0)
        judge_login(request);
    else
        refuse_login(request, "the access token and the JWT aren't the same person's");
}

/** @param question  taken over */
static void ask_issuer(struct request *request, enum service_act act, json_t *question, request_then_fn *then)
{
    request_act(request, act, question, then);
    json_decref(question);
}

static void ask_for_keys(struct request *request, const struct login *self)
{
    ask_issuer(request, SERVICE_ISSUER_KEYS,
               json_pack("{s:s, s:b}", "url", self->issuer.url, "doubted", (int)self->doubted), take_keys);
}

/* --- judging; each step returns false when the request is answered or waits --- */

static enum error_code verify_jwt(struct request *request, const struct login *self, struct error *error)
{
    const struct jwt_wanted wanted = {.issuer = self->issuer.url,
                                      .audience = self->issuer.audience,
                                      .now_s = service_wall_ms(request->service) / 1000,
                                      .age_max_s = self->issuer.jobs ? 0 : PERSON_JWT_AGE_MAX_S};
    json_t *on_record = NULL;
    if (self->issuer.keys.bytes == 0)
        return jwt_verify(self->body->jwt, json_object_get(self->published, "keys"), &wanted, error);
    enum error_code code = value_to_json(self->issuer.keys, &on_record, error);
    if (code == ERROR_OK)
        code = jwt_verify(self->body->jwt, on_record, &wanted, error);
    json_decref(on_record);
    return code;
}

static bool check_jwt(struct request *request, struct login *self)
{
    struct error error = {0};
    const enum error_code code = verify_jwt(request, self, &error);
    const bool fresh = json_is_true(json_object_get(self->published, "fresh"));
    if (code == ERROR_OK)
        return true;
    if (code != ERROR_NOT_FOUND || (fresh && self->issuer.keys.bytes == 0)) {
        refuse_login(request, error.message);
    } else if (self->issuer.keys.bytes > 0) {
        refuse_login(request, arena_printf(&request->arena,
                                           "%s. If %s has new keys, an admin must add it again with --keys",
                                           error.message, self->issuer.name));
    } else if (!self->doubted) {
        self->doubted = self->published != NULL;
        ask_for_keys(request, self);
    } else {
        refuse_login(request,
                     arena_printf(&request->arena, "%s. If %s has just changed its keys, try again in %lld s",
                                  error.message, self->issuer.name,
                                  json_integer_value(json_object_get(self->published, "pause_s"))));
    }
    return false;
}

/* The access token isn't optional then: by leaving it out, a person could hide a group that is blocked. */
static bool complete_claims(struct request *request, const struct login *self)
{
    const struct issuer *issuer = &self->issuer;
    const char *lacking =
        claim_of(self, issuer->name_claim) == NULL     ? issuer->name_claim
        : claim_of(self, issuer->groups_claim) == NULL ? issuer->groups_claim
        : strcmp(issuer->name_claim, "email") == 0 && claim_of(self, "email_verified") == NULL
            ? "email_verified"
            : NULL;
    if (lacking == NULL || self->userinfo != NULL ||
        !json_is_true(json_object_get(self->published, "userinfo")))
        return true;
    if (text_given(self->body->access_token))
        ask_issuer(request, SERVICE_USERINFO,
                   json_pack("{s:s, s:s}", "url", issuer->url, "access_token", self->body->access_token),
                   take_userinfo);
    else
        refuse_login(request,
                     arena_printf(&request->arena,
                                  "%s is for people, and this JWT has no claim %s. A person sends the "
                                  "access token, too; a job needs an issuer added with --jobs",
                                  issuer->name, lacking));
    return false;
}

static bool is_unverified(const json_t *claims)
{
    return json_is_false(json_object_get(claims, "email_verified")) ||
           strcasecmp(text_of(claims, "email_verified"), "false") == 0;
}

static bool check_person(struct request *request, const struct login *self)
{
    const char *client = text_of(self->claims, "azp");
    if (client[0] != '\0' && strcmp(client, self->issuer.audience) != 0) {
        refuse_login(request, "the JWT was issued to another client (azp)");
        return false;
    }
    if (!complete_claims(request, self))
        return false;
    if (claim_of(self, self->issuer.groups_claim) == NULL && /* one that is left out may be blocked */
        json_object_get(json_object_get(self->claims, "_claim_names"), self->issuer.groups_claim) != NULL) {
        refuse_login(request, "you have more groups than fit into the JWT: have the issuer send only those "
                              "of this application");
        return false;
    }
    if (!is_unverified(self->claims) && !is_unverified(self->userinfo))
        return true;
    refuse_login(request,
                 arena_printf(&request->arena, "%s hasn't verified your address", self->issuer.name));
    return false;
}

/** The claim is a list of texts, or one text. */
static void read_groups(struct request *request, const json_t *claim, struct session_begin *out)
{
    out->groups = arena_new(&request->arena, (json_array_size(claim) + 1) * sizeof *out->groups);
    if (json_is_string(claim))
        out->groups[out->group_count++] = json_string_value(claim);
    for (size_t i = 0; i < json_array_size(claim); i++)
        if (json_is_string(json_array_get(claim, i)))
            out->groups[out->group_count++] = json_string_value(json_array_get(claim, i));
}

/** @param out  the command's body, but for the digest */
static bool check_roles(struct request *request, const struct login *self, struct session_begin *out)
{
    const struct issuer *issuer = &self->issuer;
    struct session_verdict *verdict = arena_new(&request->arena, sizeof *verdict);
    const char *why = NULL;
    *out = (struct session_begin){.issuer = issuer->name,
                                  .version = issuer->version,
                                  .subject = json_string_value(claim_of(self, issuer->name_claim))};
    if (out->subject == NULL) {
        refuse_login(request,
                     arena_printf(&request->arena, "%s is for %s, and this JWT has no claim %s", issuer->name,
                                  issuer->jobs ? "jobs" : "people", issuer->name_claim));
        return false;
    }
    read_groups(request, claim_of(self, issuer->groups_claim), out);
    struct view *view = open_view(request);
    if (view == NULL)
        return false;
    const bool admitted = session_judge(view_reader(view), &request->decoded, issuer, out, verdict, &why);
    if (!close_view(request, view))
        return false;
    if (!admitted)
        refuse_login(request, why);
    out->groups = verdict->groups;
    out->group_count = verdict->group_count;
    return admitted;
}

/* --- the session --- */

static void judge_confirmed(struct request *request)
{
    if (!refuse_outcome(request))
        judge_login(request);
}

static void answer_session(struct request *request)
{
    struct login *self = login_of(request);
    const struct outcome *outcome = &request->outcome;
    struct error error = {0};
    json_t *answer = NULL;
    if (refuse_outcome(request)) /* if it is committed after all, nobody has its token */
        return;
    if (outcome->code == RESULT_VERSION_MISMATCH && ++self->rounds < ROUNDS_MAX) {
        confirm_state(request, judge_confirmed);
    } else if (!result_succeeded(outcome->code)) {
        flow_change_answer(request);
    } else if (value_to_json(outcome->body, &answer, &error) != ERROR_OK) {
        problem_error(request, &error);
    } else {
        json_object_set_new(answer, "token", json_string(self->token));
        request->stranger = false;
        request->answer.index = outcome->index;
        request->answer.term = outcome->term;
        answer_json(request, 200, answer);
    }
}

/* Under an id of the node's own. Under the client's, a repeat would get the first answer, for a token that is gone. */
static void propose_session(struct request *request, struct login *self, struct session_begin *session)
{
    uint8_t *digest = arena_new(&request->arena, DIGEST_BYTES);
    char id[REQUEST_ID_NODE_BYTES];
    struct error error = {0};
    access_token_make(self->token);
    hash_once(self->token, strlen(self->token), digest);
    session->digest = span_of(digest, DIGEST_BYTES);
    request_make_id(request, id);
    const struct command_origin origin = {.source = request->source, .request_id = id, .principal = "system"};
    bytes_clear(&request->command);
    if (command_encode_from(&session_begin_command, &origin, service_wall_ms(request->service), session,
                            &request->command, &error) == ERROR_OK)
        request_change(request, bytes_span(&request->command), answer_session);
    else
        problem_error(request, &error);
}

static void judge_login(struct request *request)
{
    struct login *self = login_of(request);
    struct session_begin session;
    if (choose_issuer(request, self) && check_jwt(request, self) &&
        (self->issuer.jobs || check_person(request, self)) && check_roles(request, self, &session))
        propose_session(request, self, &session);
}

static void login_begin(struct request *request)
{
    struct login *self = arena_new(&request->arena, sizeof *self);
    struct error error = {0};
    json_t *claims = NULL;
    self->body = body_take(request, &login_schema);
    if (self->body == NULL)
        return;
    if (jwt_peek(self->body->jwt, &claims, &error) != ERROR_OK) {
        refuse_login(request, error.message);
        return;
    }
    self->claims = keep_json(request, "claims", claims);
    request->parsed = self;
    confirm_state(request, judge_confirmed);
}

const struct route login_routes[] = {
    ACT("GET", "/v1/login", login_choices, .open = true, .id = "get_login",
        .about = "The issuers that people can sign in with.", ANSWERS(&login_choices_shape)),
    ACT("POST", "/v1/login", login_begin, .open = true, .secret = true, .prepare = proof_check,
        .id = "log_in",
        .about = "Exchanges an issuer's JWT for a session. Each request creates a new one, whatever its "
                 "Idempotency-Key.",
        .body = &login_schema, ANSWERS(&session_shape), EXAMPLE("{\"jwt\": \"HEADER.CLAIMS.SIGNATURE\"}")),
    {0},
};
