#include "tools/autonomy/client/user_identity.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/crypto/access_token.h"
#include "base/crypto/authority.h"
#include "base/crypto/certificate.h"
#include "base/crypto/jwt.h"
#include "base/disk/file.h"
#include "base/hash.h"
#include "base/schema/schema.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/client/logins.h"

/* Not fuzzed. Input: what `autonomy login` has written */

#define SESSION_BYTES_MAX 512u

static struct {
    struct access_token token;
    const char *authority, *certificate; /* files; NULL: none */
    const char *kept;                    /* the file that the token came from; NULL: none */
    bool follows; /* the authority is the one that `login` has kept: when it is replaced, so is the file */
    const char *job_name; /* NULL: the token isn't a job's session */
    struct job_login job;
    char renewed[SESSION_BYTES_MAX]; /* the token, then: each look of a wait has a new arena */
} own;

const char *user_identity_authority_path(struct arena *arena)
{
    return logins_path(arena, "authority.pem");
}

static enum error_code check_file(const char *variable, const char *path, struct error *error)
{
    if (!path || access(path, R_OK) == 0)
        return ERROR_OK;
    return error_set(error, ERROR_INVALID, "%s: %s: %s", variable, path, strerror(errno));
}

static void load_job(struct arena *arena, const char *name, const json_t *job)
{
    const char *file = json_string_value(json_object_get(job, "jwt_file"));
    own.job_name = name && job ? arena_printf(arena, "%s", name) : NULL;
    own.job = (struct job_login){.jwt_file = file ? arena_printf(arena, "%s", file) : NULL,
                                 .ends_ms = (uint64_t)json_integer_value(json_object_get(job, "ends_ms"))};
}

static enum error_code load_login(struct arena *arena, struct error *error)
{
    const char *path = logins_path(arena, "credentials"), *authority = user_identity_authority_path(arena);
    struct bytes text;
    json_t *json = NULL;
    bytes_init(&text, 0);
    enum error_code code = path ? file_read(path, &text, error) : ERROR_NOT_FOUND;
    if (code == ERROR_OK && json_parse(bytes_span(&text), &json, error) != ERROR_OK)
        code = error_set(error, ERROR_INVALID, "%s is damaged: log in again (autonomy login)", path);
    bytes_forget(&text);
    const char *token = json_string_value(json_object_get(json, "token"));
    const char *owner = json_string_value(json_object_get(json, "operator"));
    own.kept = token ? path : NULL;
    if (token)
        own.token.text = arena_text(arena, token, strlen(token));
    if (owner && !cli_from_environment("AUTONOMY_OPERATOR"))
        (void)setenv("AUTONOMY_OPERATOR", owner, 1);
    load_job(arena, owner, json_object_get(json, "job"));
    json_decref(json);
    if (token && !own.authority && access(authority, R_OK) == 0) {
        own.authority = authority;
        own.follows = true;
    }
    if (code != ERROR_NOT_FOUND)
        return code;
    *error = (struct error){0};
    return ERROR_OK;
}

static void take_token(struct arena *arena, const char *text)
{
    access_token_split(arena_text(arena, text ? text : "", text ? strlen(text) : 0), &own.token);
    own.job_name = NULL;
}

enum error_code user_identity_load(struct arena *arena, struct error *error)
{
    take_token(arena, cli_from_environment("AUTONOMY_TOKEN"));
    own.kept = NULL;
    own.follows = false;
    own.authority = cli_from_environment("AUTONOMY_CA_FILE");
    own.certificate = cli_from_environment("AUTONOMY_CERTIFICATE_FILE");
    if (check_file("AUTONOMY_CA_FILE", own.authority, error) != ERROR_OK ||
        check_file("AUTONOMY_CERTIFICATE_FILE", own.certificate, error) != ERROR_OK)
        return error->code;
    return own.token.text || own.certificate ? ERROR_OK : load_login(arena, error);
}

void user_identity_warn(const char *path, FILE *out)
{
    struct error warning = {0};
    if (file_is_exposed(path, &warning))
        fprintf(out, "autonomy: warning: %s\n", warning.message);
}

const char *user_identity_file(void)
{
    return own.certificate ? own.certificate : own.kept;
}

void user_identity_take(struct arena *arena, const char *text, const char *authority)
{
    take_token(arena, text);
    own.authority = authority;
    own.certificate = NULL;
    own.follows = false;
}

void user_identity_trust(const char *authority, const char *pin)
{
    own.token = (struct access_token){.pin = text_given(pin) ? pin : NULL};
    own.job_name = NULL;
    own.authority = authority;
    own.certificate = NULL;
    own.follows = false;
}

enum error_code user_identity_take_kept(struct arena *arena, struct error *error)
{
    user_identity_take(arena, NULL, NULL);
    return load_login(arena, error);
}

const char *user_identity_pin(void)
{
    return own.token.pin;
}

const char *user_identity_authority_pin(struct arena *arena)
{
    char *pin = arena_new(arena, AUTHORITY_PIN_BYTES);
    struct error error = {0};
    if (own.authority == NULL)
        return own.token.pin;
    SCOPED_BYTES(pem, 0);
    const bool read =
        file_read(own.authority, &pem, &error) == ERROR_OK && authority_pin_read(bytes_span(&pem), pin);
    return read ? pin : NULL;
}

const char *user_identity_url(void)
{
    return own.token.url;
}

const char *user_identity_token(void)
{
    return own.token.text;
}

bool user_identity_digest(uint8_t out[DIGEST_BYTES])
{
    struct bytes pem;
    struct gnutls_x509_privkey_int *key = NULL;
    if (own.token.text != NULL)
        hash_once(own.token.text, strlen(own.token.text), out);
    if (own.token.text != NULL || own.certificate == NULL)
        return own.token.text != NULL;
    bytes_init(&pem, 0);
    if (file_read(own.certificate, &pem, NULL) == ERROR_OK)
        key = key_read(bytes_span(&pem));
    if (key != NULL)
        key_digest(key, out);
    bytes_forget(&pem);
    key_free(key);
    return key != NULL;
}

bool user_identity_is_proven(const char *url)
{
    return (own.token.text || own.certificate) && (!url || strncasecmp(url, "https://", 8) == 0);
}

void user_identity_header(const char *url, struct curl_slist **headers)
{
    if (own.token.text && user_identity_is_proven(url))
        http_call_header(headers, "Authorization: Bearer %s", own.token.text);
}

/* --- a job's session --- */

const struct job_login *user_identity_job(void)
{
    return own.job_name ? &own.job : NULL;
}

enum error_code user_identity_read_jwt(const char *path, json_t **body, struct error *error)
{
    const char *given = cli_from_environment("AUTONOMY_JWT");
    struct bytes text;
    json_t *claims = NULL;
    char *rest = NULL;
    bytes_init(&text, 0);
    if (!path)
        bytes_append_text(&text, given ? given : "");
    enum error_code code = path ? file_read(path, &text, error) : ERROR_OK;
    bytes_append(&text, "", 1);
    const char *jwt = code == ERROR_OK ? strtok_r((char *)text.data, " \t\r\n", &rest) : NULL;
    if (code == ERROR_OK && (jwt_peek(jwt ? jwt : "", &claims, error) != ERROR_OK ||
                             (*body = json_pack("{s:s}", "jwt", jwt)) == NULL))
        code = error_set(error, ERROR_INVALID, "%s doesn't hold a signed JWT", path ? path : "AUTONOMY_JWT");
    json_decref(claims);
    bytes_forget(&text);
    return code;
}

bool user_identity_renew(const json_t *session)
{
    const char *token = json_string_value(json_object_get(session, "token")),
               *name = json_string_value(json_object_get(session, "principal")),
               *end = json_string_value(json_object_get(session, "expires_at"));
    if (!token || !name || !end || strcmp(name, own.job_name) != 0 || time_parse(end, &own.job.ends_ms) != 0)
        return false;
    snprintf(own.renewed, sizeof own.renewed, "%s", token);
    own.token.text = own.renewed;
    return true;
}

/* --- an authority that took over --- */

/** The handshake is over, and libcurl believes the other end: by the authority that is kept, or by a bridge from
 * it to the one that is shown. That one is believed from now on. */
/* NOLINTNEXTLINE(readability-non-const-parameter): libcurl says what it takes */
static int follow(void *context, char *remote, char *local, int remote_port, int local_port)
{
    char pin[AUTHORITY_PIN_BYTES];
    struct error error = {0};
    (void)remote, (void)local, (void)remote_port, (void)local_port;
    SCOPED_BYTES(shown, 0);
    SCOPED_BYTES(kept, 0);
    if (http_call_authority(context, &shown, pin, &error) == ERROR_OK &&
        file_read(own.authority, &kept, &error) == ERROR_OK &&
        !span_equal(bytes_span(&shown), bytes_span(&kept)))
        (void)!file_make(own.authority, bytes_span(&shown), 0644, true, &error); /* the next time, then */
    return CURL_PREREQFUNC_OK;
}

/** Where only the pin is known: the other end must show the authority that it tells, and be signed by it. */
/* NOLINTNEXTLINE(readability-non-const-parameter): libcurl says what it takes */
static int check_pin(void *context, char *remote, char *local, int remote_port, int local_port)
{
    char pin[AUTHORITY_PIN_BYTES] = "";
    struct error error = {0};
    (void)remote, (void)local, (void)remote_port, (void)local_port;
    SCOPED_BYTES(shown, 0);
    const bool good =
        http_call_authority(context, &shown, pin, &error) == ERROR_OK && strcmp(pin, own.token.pin) == 0;
    return good ? CURL_PREREQFUNC_OK : CURL_PREREQFUNC_ABORT;
}

void user_identity_use(struct http_call *call)
{
    const bool by_pin = own.token.pin && !own.authority;
    call->trust = by_pin ? TRUST_KEY : TRUST_HOST;
    call->ca_file = own.authority;
    call->certificate = own.certificate;
    call->check = by_pin ? check_pin : own.follows ? follow : NULL;
}

/* --- what is kept --- */

enum error_code user_identity_keep_authority(struct arena *arena, struct span authority, struct error *error)
{
    const char *path = user_identity_authority_path(arena);
    if (!path)
        return error_set(error, ERROR_NOT_FOUND, "no home folder: set HOME or XDG_CONFIG_HOME");
    folder_make(arena, path);
    if (authority.bytes > 0)
        return file_make(path, authority, 0644, true, error);
    (void)unlink(path);
    return ERROR_OK;
}

enum error_code user_identity_save(struct arena *arena, const char *cluster, const char *owner,
                                   const char *token, const struct job_login *job, struct error *error)
{
    const char *path = logins_path(arena, "credentials");
    if (!path)
        return error_set(error, ERROR_NOT_FOUND, "no home folder: set HOME or XDG_CONFIG_HOME");
    folder_make(arena, path);
    json_t *json = json_pack("{s:s*, s:s, s:s}", "cluster", cluster, "operator", owner, "token", token);
    if (job)
        json_object_set_new(
            json, "job",
            json_pack("{s:s*, s:I}", "jwt_file", job->jwt_file, "ends_ms", (json_int_t)job->ends_ms));
    char *text = json ? json_dumps(json, JSON_INDENT(2)) : NULL;
    json_decref(json);
    CHECK(text, "both are text");
    const enum error_code code = file_make(path, span_text(text), 0600, true, error);
    explicit_bzero(text, strlen(text));
    free(text);
    return code;
}

bool user_identity_forget(struct arena *arena)
{
    const char *path = logins_path(arena, "credentials");
    if (!path || unlink(path) != 0)
        return false;
    (void)unlink(user_identity_authority_path(arena));
    return true;
}
