/* `autonomy login`, `autonomy logout`: who you are to the cluster, kept for the commands to come. */
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <termios.h>
#include <time.h>
#include <unistd.h>

#include "base/authority.h"
#include "base/bytes.h"
#include "base/credential_id.h"
#include "base/file.h"
#include "base/hash.h"
#include "base/http_call.h"
#include "tools/autonomy/cluster_client.h"
#include "tools/autonomy/config.h"
#include "tools/autonomy/credential.h"
#include "tools/autonomy/hints.h"
#include "tools/autonomy/output.h"
#include "tools/autonomy/progress.h"
#include "tools/autonomy/user_identity.h"

#define TOKEN_BYTES_MAX 512u
#define CLOCKS_APART_S  3600 /* less is no reason: a certificate holds from a day before it was made */
#define CONNECT_MS      10000u

/* --- the cluster's authority --- */

struct look {
    CURL *curl;
    struct bytes pem; /* none: whom this system believes */
    char pin[AUTHORITY_PIN_BYTES];
    bool believed; /* by this system, before anybody was asked */
    bool reached;
    struct bytes hosts; /* in its certificate */
    struct error error;
};

/** After the handshake, and before anything is sent. */
/* NOLINTNEXTLINE(readability-non-const-parameter): libcurl says what it takes */
static int on_reached(void *context, char *remote, char *local, int remote_port, int local_port)
{
    struct look *look = context;
    (void)remote, (void)local, (void)remote_port, (void)local_port;
    look->reached = true;
    if (look->believed)
        return CURL_PREREQFUNC_ABORT;
    (void)!http_call_authority(look->curl, &look->pem, look->pin, &look->error);
    http_call_hosts(look->curl, &look->hosts);
    return CURL_PREREQFUNC_ABORT;
}

/** @param believed  only if this system believes the other end already */
static CURLcode reach(const char *url, bool believed, struct look *look, char why[CURL_ERROR_SIZE])
{
    look->believed = believed;
    look->curl = http_call_prepare(NULL, &(struct http_call){.url = url,
                                                             .protocols = "https",
                                                             .trust = believed ? TRUST_HOST : TRUST_KEY,
                                                             .check = on_reached,
                                                             .check_context = look,
                                                             .proxy = true,
                                                             .connect_ms = CONNECT_MS,
                                                             .fault = why});
    const CURLcode code = curl_easy_perform(look->curl);
    curl_easy_cleanup(look->curl);
    return code;
}

/** @param pinned  somebody knows the right authority: this system's word doesn't count */
static enum error_code fetch_authority(const char *url, bool pinned, struct look *look)
{
    char why[CURL_ERROR_SIZE] = "";
    CURLcode code = pinned ? CURLE_PEER_FAILED_VERIFICATION : reach(url, true, look, why);
    if (!look->reached && code == CURLE_PEER_FAILED_VERIFICATION)
        code = reach(url, false, look, why);
    if (look->reached && look->error.code != ERROR_OK)
        return error_set(
            &look->error, ERROR_DENIED,
            "this system doesn't believe the certificate of %s: name the file with its authority in "
            "AUTONOMY_CA_FILE",
            url);
    if (look->reached)
        return ERROR_OK;
    return error_set(&look->error, ERROR_UNAVAILABLE, "%s: %s", url, why[0] ? why : curl_easy_strerror(code));
}

/** Somebody has to say that it is the right one: by its pin, or by looking at it. */
static enum cli_exit believe(struct cli *cli, const char *url, const char *pin, const struct look *look)
{
    if (look->believed)
        return CLI_DONE;
    if (pin && strcmp(pin, look->pin) == 0)
        return CLI_DONE;
    if (pin)
        return cli_fail(
            cli, CLI_DENIED,
            "the authority of %s isn't the one with this pin, but %s: this is another cluster, or "
            "somebody in between",
            url, look->pin);
    if (!isatty(STDIN_FILENO) && !isatty(STDERR_FILENO))
        return cli_fail(cli, CLI_USAGE,
                        "--pin is required where nobody can be asked; autonomyd pin, on a node, shows it");
    return confirm(cli,
                   arena_printf(&cli->arena,
                                "lets you trust %s, whose authority has the pin\n  %s\nautonomyd pin, on a "
                                "node, shows the right one",
                                url, look->pin),
                   "yes");
}

/** Asks for the node's health, which needs no token. @param authority  PEM, believed as later commands believe it; NULL: anybody
 * is, since the answer only words a message @param date  gets the node's time, or -1 */
static CURLcode ask_health(struct cli *cli, const char *url, const struct span *authority, time_t *date)
{
    struct http_call call = {
        .url = arena_printf(&cli->arena, "%s/v1/health", url), .proxy = true, .timeout_ms = CONNECT_MS};
    struct curl_header *header = NULL;
    char path[32];
    const int file =
        authority ? memfd_create("authority", MFD_CLOEXEC) : -1; /* libcurl with GnuTLS wants a file */
    snprintf(path, sizeof path, "/proc/self/fd/%d", file);
    call.trust = authority ? TRUST_HOST : TRUST_ANYBODY;
    call.ca_file = authority ? path : NULL;
    CURL *curl = http_call_prepare(NULL, &call);
    const CURLcode code = authority && (file < 0 || !file_write(file, authority->data, authority->bytes))
                              ? CURLE_WRITE_ERROR
                              : curl_easy_perform(curl);
    *date = curl_easy_header(curl, "Date", 0, CURLH_HEADER, -1, &header) == CURLHE_OK
                ? curl_getdate(header->value, NULL)
                : -1;
    curl_easy_cleanup(curl);
    if (file >= 0)
        close(file);
    return code;
}

/** A pin says nothing of dates and names. Later commands look at both, so a login that didn't would be of no use. */
static enum cli_exit check_as_later(struct cli *cli, const char *url, const struct look *look)
{
    const struct span authority = bytes_span(&look->pem);
    char apart[DURATION_TEXT_BYTES];
    time_t date;
    if (look->believed || ask_health(cli, url, &authority, &date) != CURLE_PEER_FAILED_VERIFICATION)
        return CLI_DONE; /* another fault comes again with the token's request, which tells it */
    (void)ask_health(cli, url, NULL, &date);
    const time_t ahead_s = date < 0 ? 0 : time(NULL) - date;
    const char *clocks =
        llabs(ahead_s) < CLOCKS_APART_S
            ? ""
            : arena_printf(
                  &cli->arena, "this machine's clock is %s %s the node's, so set the one that is wrong; and ",
                  duration_about((uint64_t)llabs(ahead_s), apart), ahead_s > 0 ? "ahead of" : "behind");
    return cli_fail(
        cli, CLI_DENIED,
        "%s has the right authority, but its certificate isn't valid here, so nothing was kept: %sthe URL's "
        "host must be one of: %s",
        url, clocks,
        printable(cli, arena_text(&cli->arena, (const char *)look->hosts.data, look->hosts.length)));
}

/** From a file that is named, or from the node, if somebody knows it. */
static enum cli_exit find_authority(struct cli *cli, const char *url, struct look *look)
{
    struct error error = {0};
    const char *path = cli_from_environment("AUTONOMY_CA_FILE");
    bytes_init(&look->pem, 0);
    bytes_init(&look->hosts, 0);
    if (path)
        return file_read(path, &look->pem, &error) == ERROR_OK
                   ? CLI_DONE
                   : cli_fail(cli, CLI_USAGE, "%s", error.message);
    const char *pin = cli_value(cli, "pin") ? cli_value(cli, "pin") : user_identity_pin();
    if (fetch_authority(url, pin != NULL, look) != ERROR_OK)
        return cli_fail(cli, look->reached ? CLI_DENIED : CLI_UNREACHABLE, "%s", look->error.message);
    const enum cli_exit exit = believe(cli, url, pin, look);
    return exit == CLI_DONE ? check_as_later(cli, url, look) : exit;
}

/* --- the token --- */

/** From a file, the environment, a pipe, or typed in without being shown. */
static enum cli_exit read_token(struct cli *cli, char out[TOKEN_BYTES_MAX])
{
    const char *path = cli_value(cli, "token-file"), *given = cli_from_environment("AUTONOMY_TOKEN");
    struct termios before, silent;
    FILE *file = path ? fopen(path, "re") : stdin;
    if (!path && given) {
        snprintf(out, TOKEN_BYTES_MAX, "%s", given);
        return CLI_DONE;
    }
    if (!file)
        return cli_fail(cli, CLI_USAGE, "%s can't be read", path);
    user_identity_warn(path, cli->err);
    const bool typed = !path && isatty(STDIN_FILENO) && tcgetattr(STDIN_FILENO, &before) == 0;
    if (typed) {
        interrupt_catch(); /* the terminal has to show again what is typed */
        fputs("token: ", cli->err);
        silent = before;
        silent.c_lflag &= ~(tcflag_t)ECHO;
        (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent);
    }
    const bool read = fgets(out, TOKEN_BYTES_MAX, file) != NULL;
    if (typed) {
        (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
        fputc('\n', cli->err);
        if (interrupt_release())
            return CLI_INTERRUPTED;
    }
    if (path)
        (void)fclose(file);
    out[read ? strcspn(out, "\r\n") : 0] = '\0';
    return out[0] ? CLI_DONE
                  : cli_fail(cli, CLI_USAGE, "no token was given: paste the one that was issued for you");
}

/* --- logging in --- */

/** With an admin's token that soon ends: gets one that stays, for whoever uses it. */
static enum cli_exit take_own(struct cli *cli, const json_t *who, const char **owner,
                              char token[TOKEN_BYTES_MAX])
{
    const char *name = cli_value(cli, "operator");
    json_t *answer = NULL;
    if (strncmp(*owner, PRINCIPAL_ROOT, strlen(PRINCIPAL_ROOT)) != 0 || !name)
        return CLI_DONE;
    enum cli_exit exit = credential_issue(cli, name, "autonomy login", token, TOKEN_BYTES_MAX);
    if (exit == CLI_DONE &&
        !json_is_true(json_object_get(who, "enforced"))) { /* somebody has to be the first */
        random_id(cli->client->request_id);
        json_t *body = json_pack("{s:s}", "reason", "the first admin");
        exit = cli_call(cli, "PUT", arena_printf(&cli->arena, "/v1/roles/%s/admin", cli_escape(cli, name)),
                        body, &answer);
        json_decref(body);
        json_decref(answer);
    }
    *owner = name;
    return exit;
}

static enum cli_exit save(struct cli *cli, const char *url, const char *owner, const char *token,
                          struct span authority)
{
    struct error error = {0};
    if (user_identity_keep_authority(&cli->arena, authority, &error) != ERROR_OK ||
        user_identity_save(&cli->arena, owner, token, &error) != ERROR_OK ||
        config_url_save(&cli->arena, url, &error) != ERROR_OK)
        return cli_fail(cli, CLI_FAILED, "%s", error.message);
    fprintf(cli->out, "You are %s at %s.\n", printable(cli, owner), url);
    return CLI_DONE;
}

/** Finds out who that is. Nothing is kept before it is good: there may be an earlier login. */
static enum cli_exit take_office(struct cli *cli, const char *url, char token[TOKEN_BYTES_MAX],
                                 const struct look *look)
{
    json_t *who = NULL;
    snprintf(token, TOKEN_BYTES_MAX, "%s", user_identity_token());
    user_identity_take(&cli->arena, arena_printf(&cli->arena, "%s %s", token, look->pin),
                       cli_from_environment("AUTONOMY_CA_FILE"));
    cli->url = url;
    enum cli_exit exit = cli_call(cli, "GET", "/v1/whoami?consistency=stale", NULL, &who);
    const char *owner = json_string_value(json_object_get(who, "principal"));
    if (exit == CLI_DONE && owner)
        exit = take_own(cli, who, &owner, token);
    if (exit == CLI_DONE && owner)
        exit = save(cli, url, owner, token, bytes_span(&look->pem));
    json_decref(who);
    return exit;
}

enum cli_exit run_login(struct cli *cli)
{
    struct look look = {0};
    char token[TOKEN_BYTES_MAX] = "";
    enum cli_exit exit = read_token(cli, token);
    if (exit != CLI_DONE)
        return exit;
    user_identity_take(&cli->arena, token, NULL);
    const char *url =
        cli->positional_count > 0 ? args_fold_word(&cli->arena, cli->positional[0]) : user_identity_url();
    if (!url || strncmp(url, "https://", 8) != 0)
        return cli_fail(cli, CLI_USAGE, "%s",
                        url ? "a cluster to log in to has a URL that begins with https://"
                            : "the URL of a node is required: autonomy login URL");
    exit = find_authority(cli, url, &look);
    if (exit == CLI_DONE)
        exit = take_office(cli, url, token, &look);
    explicit_bzero(token, sizeof token);
    bytes_done(&look.pem);
    bytes_done(&look.hosts);
    return exit;
}

enum cli_exit run_logout(struct cli *cli)
{
    struct error error = {0};
    json_t *answer = NULL;
    uint8_t digest[DIGEST_BYTES];
    char id[CREDENTIAL_ID_BYTES];
    if (user_identity_take_kept(&cli->arena, &error) != ERROR_OK)
        return cli_fail(cli, CLI_FAILED, "%s", error.message);
    const char *token = user_identity_token();
    if (!token)
        return cli_fail(cli, CLI_FAILED, "nobody has logged in here");
    const bool on_record = strncmp(token, CREDENTIAL_TOKEN_START, strlen(CREDENTIAL_TOKEN_START)) == 0;
    hash_once(token, strlen(token), digest);
    credential_id(digest, id);
    const enum cli_exit exit =
        on_record ? credential_revoke(cli, id, "autonomy logout", &answer) : CLI_DONE; /* else it ends soon */
    json_decref(answer);
    (void)user_identity_forget(&cli->arena);
    fputs(exit != CLI_DONE ? "The token is forgotten here, but still good: revoke it from elsewhere.\n"
          : on_record      ? "The token is revoked and forgotten.\n"
                           : "The token is forgotten here; it ends by itself.\n",
          cli->out);
    return exit;
}
