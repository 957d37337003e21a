/* Signs a person in at an issuer, by authorization code with PKCE (RFC 7636), or a device code
 * (RFC 8628). The issuer is trusted as this system trusts any site, or by the authorities on record, and gets nothing of the cluster's. */
#include "tools/autonomy/access/login_sso.h"

#include <jansson.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/crypto/jwt.h"
#include "base/crypto/jwt_discovery.h"
#include "base/hash.h"
#include "base/net/http_call.h"
#include "base/schema/schema.h"
#include "base/version.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"

/* Not fuzzed. Input: JSON of an issuer, read by member; its URLs go through base/crypto/jwt_discovery.c */

#define ISSUER_MS         30000u /* for one request */
#define DEVICE_POLL_S     5u /* unless the issuer says otherwise, and more by as much when it asks for that */
#define DEVICE_WAIT_MAX_S 1800u

struct sign_in {
    struct cli *cli;
    const char *name, *url, *client_id;
    const char *scopes, *ca; /* NULL: none are on record */
    bool needs_code;         /* the client has a secret, so a node redeems the code */
    bool is_polling;         /* an issuer that can't be reached is asked again */
    json_t *code;            /* the body for a node that redeems it */
    json_t *discovery;
    const char *token_url;
    json_t *answer; /* the issuer's last one */
};

/* --- talking to the issuer --- */

static enum cli_exit blame_issuer(const struct sign_in *self, enum cli_exit exit, const char *why)
{
    if (self->is_polling && exit == CLI_UNREACHABLE) {
        fprintf(self->cli->err, "Still waiting for %s: %s\n", self->name, printable(self->cli, why));
        return exit;
    }
    (void)cli_fail(self->cli, exit, "%s (%s): %s", self->name, self->url, printable(self->cli, why));
    if (exit == CLI_UNREACHABLE)
        hint_say(self->cli, "an operator can see whether the nodes reach it: autonomy access issuer check %s",
                 self->name);
    return exit;
}

static enum cli_exit report_refusal(const struct sign_in *self, const char *code, const char *description)
{
    (void)blame_issuer(self, CLI_DENIED,
                       arena_printf(&self->cli->arena, "the sign-in was refused: %.64s%s%.400s", code,
                                    text_given(description) ? ": " : "", description ? description : ""));
    if (strcmp(code, "invalid_scope") == 0)
        hint_say(self->cli,
                 "this asked for \"%s\"; an admin can choose the scopes: autonomy access issuer add --scopes",
                 printable(self->cli, self->scopes));
    else if (strcmp(code, "invalid_client") == 0 || (description && strstr(description, "client_secret")))
        hint_say(self->cli, "if the client has a secret, an admin must give it: autonomy access issuer add "
                            "--client-secret-file");
    return CLI_DENIED;
}

static const char *answered(const struct sign_in *self, const char *member)
{
    return json_string_value(json_object_get(self->answer, member));
}

/** @param form  NULL: a GET @param text  gets the answer of any status below 500 */
static enum cli_exit exchange(const struct sign_in *self, const char *url, const char *form,
                              struct bytes *text)
{
    char fault[CURL_ERROR_SIZE] = "", ca_path[HTTP_CALL_CA_PATH_BYTES];
    const int ca = self->ca ? http_call_open_ca(span_text(self->ca), ca_path) : -1;
    struct curl_slist *headers = NULL;
    long status = 0;
    http_call_header(&headers, "Accept: application/json");
    CURL *curl =
        http_call_prepare(NULL, &(struct http_call){.url = url,
                                                    .agent = "autonomy/" AUTONOMY_VERSION,
                                                    .headers = headers,
                                                    .body = form ? span_text(form) : span_of(NULL, 0),
                                                    .ca_file = self->ca ? ca_path : NULL,
                                                    .proxy = true,
                                                    .timeout_ms = ISSUER_MS,
                                                    .fault = fault,
                                                    .answer = text});
    const CURLcode code = curl_easy_perform(curl);
    (void)curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_cleanup(curl);
    curl_slist_free_all(headers);
    if (ca >= 0)
        close(ca);
    if (code != CURLE_OK)
        return blame_issuer(self, CLI_UNREACHABLE, fault[0] ? fault : curl_easy_strerror(code));
    if (status == 200 || (form && status >= 400 && status < 500 && status != 429))
        return CLI_DONE;
    return blame_issuer(self, CLI_UNREACHABLE,
                        arena_printf(&self->cli->arena, "%s answers HTTP %ld", url, status));
}

/** Sets `answer`, which may be a refusal. Nothing is sent twice: a code that is used again ends what it gave. */
static enum cli_exit post_form(struct sign_in *self, const char *url, const char *fields)
{
    struct error error = {0};
    struct bytes text;
    const char *form =
        arena_printf(&self->cli->arena, "client_id=%s&%s", cli_escape(self->cli, self->client_id), fields);
    bytes_init(&text, DISCOVERY_ANSWER_BYTES_MAX);
    json_decref(self->answer);
    self->answer = NULL;
    enum cli_exit exit = exchange(self, url, form, &text);
    if (exit == CLI_DONE && json_parse(bytes_span(&text), &self->answer, &error) != ERROR_OK)
        exit = blame_issuer(self, CLI_FAILED, "its answer isn't JSON");
    bytes_forget(&text);
    return exit;
}

/** The last answer must have this member. */
static enum cli_exit expect(const struct sign_in *self, const char *member)
{
    if (answered(self, "error"))
        return report_refusal(self, answered(self, "error"), answered(self, "error_description"));
    return answered(self, member)
               ? CLI_DONE
               : blame_issuer(self, CLI_FAILED,
                              arena_printf(&self->cli->arena, "its answer has no %s", member));
}

/** @return NULL after a sentence on stderr */
static const char *find_url(const struct sign_in *self, const json_t *answer, const char *member)
{
    struct error error = {0};
    const char *url = NULL;
    if (discovery_endpoint(answer, self->url, member, &url, &error) != ERROR_OK)
        (void)blame_issuer(self, CLI_FAILED, error.message);
    return url;
}

static enum cli_exit discover(struct sign_in *self)
{
    char url[DISCOVERY_URL_BYTES];
    struct error error = {0};
    discovery_url(self->url, url);
    SCOPED_BYTES(text, DISCOVERY_ANSWER_BYTES_MAX);
    enum cli_exit exit = exchange(self, url, NULL, &text);
    if (exit == CLI_DONE &&
        discovery_read(bytes_span(&text), self->url, &self->discovery, &error) != ERROR_OK)
        exit = blame_issuer(self, CLI_FAILED, error.message);
    if (exit != CLI_DONE)
        return exit;
    if (!self->scopes)
        self->scopes = discovery_choose_scopes(self->discovery);
    self->token_url = find_url(self, self->discovery, "token_endpoint");
    return self->token_url ? CLI_DONE : CLI_FAILED;
}

static bool has_no_display(void)
{
    return cli_from_environment("SSH_CONNECTION") || cli_from_environment("SSH_TTY") ||
           !(cli_from_environment("DISPLAY") || cli_from_environment("WAYLAND_DISPLAY"));
}

/* --- by browser --- */

static const char *encode_secret(struct cli *cli, const uint8_t secret[DIGEST_BYTES])
{
    struct bytes text;
    bytes_init(&text, 0);
    jwt_base64(span_of(secret, DIGEST_BYTES), &text);
    const char *encoded = arena_text(&cli->arena, (const char *)text.data, text.length);
    bytes_forget(&text);
    return encoded;
}

static const char *make_secret(struct cli *cli)
{
    uint8_t secret[DIGEST_BYTES];
    random_bytes(secret, sizeof secret);
    return encode_secret(cli, secret);
}

/** The arguments that bind a code to its verifier. Providers that require PKCE do so for a device code, too. */
static const char *challenge_of(struct cli *cli, const char *verifier)
{
    uint8_t digest[DIGEST_BYTES];
    hash_once(verifier, strlen(verifier), digest);
    return arena_printf(&cli->arena, "code_challenge=%s&code_challenge_method=S256",
                        encode_secret(cli, digest));
}

static enum cli_exit redeem_code(struct sign_in *self, const char *target, const char *redirect,
                                 const char *verifier)
{
    struct arena *arena = &self->cli->arena;
    const char *code = browser_argument(arena, target, "code"),
               *refusal = browser_argument(arena, target, "error"),
               *issuer = browser_argument(arena, target, "iss");
    if (issuer && strcmp(issuer, self->url) != 0)
        return blame_issuer(self, CLI_DENIED, "the browser returned from another issuer");
    if (refusal || !code)
        return report_refusal(self, refusal ? refusal : "no code",
                              browser_argument(arena, target, "error_description"));
    if (self->needs_code) {
        self->code =
            json_pack("{s:s, s:s, s:s}", "code", code, "code_verifier", verifier, "redirect_uri", redirect);
        return CLI_DONE;
    }
    return post_form(self, self->token_url,
                     arena_printf(arena,
                                  "grant_type=authorization_code&code=%s&redirect_uri=%s&code_verifier=%s",
                                  cli_escape(self->cli, code), cli_escape(self->cli, redirect), verifier));
}

static enum cli_exit sign_in_by_browser(struct sign_in *self)
{
    struct cli *cli = self->cli;
    const char *start = find_url(self, self->discovery, "authorization_endpoint"), *target = NULL;
    const char *state = make_secret(cli), *verifier = make_secret(cli);
    uint16_t port = (uint16_t)cli_number(cli, "callback-port");
    const int listener = start ? browser_listen(cli, &port) : -1;
    if (listener < 0)
        return CLI_FAILED;
    const char *redirect = arena_printf(&cli->arena, "http://127.0.0.1:%u" SSO_CALLBACK_PATH, (unsigned)port);
    const char *url = arena_printf(
        &cli->arena, "%s%cresponse_type=code&client_id=%s&scope=%s&redirect_uri=%s&state=%s&%s", start,
        strchr(start, '?') ? '&' : '?', cli_escape(cli, self->client_id), cli_escape(cli, self->scopes),
        cli_escape(cli, redirect), state, challenge_of(cli, verifier));
    fprintf(cli->err, "Sign in with %s in your browser. If it doesn't open, go to:\n  %s\n", self->name, url);
    if (cli_value(cli, "callback-port") == NULL)
        fputs("If the provider rejects the redirect URI, repeat this with --callback-port and the registered "
              "port.\n",
              cli->err);
    const bool may_paste =
        has_no_display() && tcgetpgrp(STDIN_FILENO) == getpgrp(); /* a terminal, in the foreground */
    if (may_paste)
        fputs("A browser on another machine then fails to load a page at 127.0.0.1. Paste that page's "
              "address here.\n",
              cli->err);
    (void)fflush(cli->err);
    browser_open(url);
    const enum cli_exit exit = browser_wait(cli, listener, state, may_paste, &target);
    close(listener);
    return exit == CLI_DONE ? redeem_code(self, target, redirect, verifier) : exit;
}

/* --- by device code --- */

static uint64_t answered_seconds(const struct sign_in *self, const char *member, uint64_t otherwise)
{
    const json_int_t given = json_integer_value(json_object_get(self->answer, member));
    return given > 0 && given <= DEVICE_WAIT_MAX_S ? (uint64_t)given : otherwise;
}

static enum cli_exit poll_device(struct sign_in *self, const char *verifier)
{
    const char *fields = arena_printf(&self->cli->arena, "code_verifier=%s&device_code=%s&grant_type=%s",
                                      verifier, cli_escape(self->cli, answered(self, "device_code")),
                                      cli_escape(self->cli, "urn:ietf:params:oauth:grant-type:device_code"));
    const uint64_t until_ms =
        clock_monotonic_ms() + answered_seconds(self, "expires_in", DEVICE_WAIT_MAX_S) * 1000;
    uint64_t interval_s = answered_seconds(self, "interval", DEVICE_POLL_S);
    self->is_polling = true;
    while (clock_monotonic_ms() < until_ms) {
        clock_sleep(interval_s * 1000);
        const enum cli_exit exit = post_form(self, self->token_url, fields);
        const char *refusal = answered(self, "error");
        if (refusal && strcmp(refusal, "slow_down") == 0)
            interval_s += DEVICE_POLL_S;
        else if (exit == CLI_UNREACHABLE)
            interval_s++;
        else if (!refusal || strcmp(refusal, "authorization_pending") != 0)
            return exit;
    }
    return blame_issuer(self, CLI_FAILED, "the code expired before you signed in");
}

static enum cli_exit sign_in_by_device(struct sign_in *self)
{
    struct cli *cli = self->cli;
    const char *start = find_url(self, self->discovery, "device_authorization_endpoint"),
               *verifier = make_secret(cli);
    enum cli_exit exit =
        start ? post_form(self, start,
                          arena_printf(&cli->arena, "scope=%s&%s", cli_escape(cli, self->scopes),
                                       challenge_of(cli, verifier)))
              : CLI_FAILED;
    if (answered(self, "error") && !cli_on(cli, "device")) {
        fprintf(cli->err, "%s gives this client no device code (%s).\n", self->name,
                printable(cli, answered(self, "error")));
        return sign_in_by_browser(self);
    }
    if (exit != CLI_DONE || (exit = expect(self, "device_code")) != CLI_DONE ||
        (exit = expect(self, "user_code")) != CLI_DONE)
        return exit;
    const char *page = find_url(self, self->answer,
                                answered(self, "verification_uri_complete") ? "verification_uri_complete"
                                                                            : "verification_uri");
    if (!page)
        return CLI_FAILED;
    fprintf(cli->err, "Sign in with %s in a browser on any device. Your code is %s:\n  %s\n", self->name,
            printable(cli, answered(self, "user_code")), page);
    (void)fflush(cli->err);
    return poll_device(self, verifier);
}

/* --- choosing --- */

static bool takes_device(const struct sign_in *self)
{
    if (cli_on(self->cli, "device") || cli_value(self->cli, "callback-port"))
        return cli_on(self->cli, "device");
    return has_no_display() && !self->needs_code &&
           json_object_get(self->discovery, "device_authorization_endpoint");
}

static enum cli_exit choose_issuer(struct sign_in *self, const json_t *issuers)
{
    struct cli *cli = self->cli;
    const char *wanted = cli_value(cli, "issuer"), *names = "";
    struct error error = {0};
    for (size_t i = 0; i < json_array_size(issuers); i++) {
        const json_t *one = json_array_get(issuers, i);
        const char *name = member_text(cli, one, "name");
        names = arena_printf(&cli->arena, "%s%s%s (%s)", names, i > 0 ? ", " : "", name,
                             member_text(cli, one, "domain"));
        if (wanted ? strcmp(wanted, name) != 0 : json_array_size(issuers) > 1)
            continue;
        self->name = printable(cli, name);
        self->client_id = member_text(cli, one, "client_id");
        self->scopes = json_string_value(json_object_get(one, "scopes"));
        self->ca = json_string_value(json_object_get(one, "ca"));
        self->needs_code = json_is_true(json_object_get(one, "needs_code"));
        if (self->needs_code && cli_on(cli, "device"))
            return cli_fail(cli, CLI_USAGE,
                            "%s has a client secret, so --device can't be used; --sso also works over SSH",
                            self->name);
        if (discovery_endpoint(one, member_text(cli, one, "url"), "url", &self->url, &error) != ERROR_OK)
            return cli_fail(cli, CLI_FAILED, "%s: %s", self->name, error.message);
        return CLI_DONE;
    }
    if (names[0] == '\0')
        return cli_fail(
            cli, CLI_FAILED,
            "this cluster has no issuer for people: log in with a token, or ask an admin to add one "
            "(autonomy access issuer add)");
    return cli_fail(cli, CLI_USAGE, "choose one of this cluster's issuers with --issuer: %s",
                    printable(cli, names));
}

enum cli_exit sso_sign_in(struct cli *cli, const char **path, json_t **body)
{
    struct sign_in self = {.cli = cli};
    json_t *choices = NULL;
    enum cli_exit exit = cli_call(cli, "GET", "/v1/login", NULL, &choices);
    if (exit == CLI_DONE)
        exit = choose_issuer(&self, json_object_get(choices, "issuers"));
    if (exit == CLI_DONE)
        exit = discover(&self);
    if (exit == CLI_DONE)
        exit = takes_device(&self) ? sign_in_by_device(&self) : sign_in_by_browser(&self);
    *path = self.code ? arena_printf(&cli->arena, "/v1/login/%s", cli_escape(cli, self.name)) : "/v1/login";
    if (self.code)
        *body = self.code;
    else if (exit == CLI_DONE && (exit = expect(&self, "id_token")) == CLI_DONE)
        *body = json_pack("{s:s, s:s*}", "jwt", answered(&self, "id_token"), "access_token",
                          answered(&self, "access_token"));
    json_decref(self.answer);
    json_decref(self.discovery);
    json_decref(choices);
    return exit;
}
