#include "tools/autonomy/client/session.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/client/user_identity.h"

#define CLOCK_BEHIND_MS 30000u /* this machine's clock may be, and an expired session still looks so */
#define LOGIN_MS        10000u

/* A pipe has been read already, and might block. @return the caller's; NULL: the JWT isn't there any more */
static char *make_login_body(const struct job_login *job)
{
    struct stat file;
    json_t *body = NULL;
    if ((job->jwt_file != NULL && (stat(job->jwt_file, &file) != 0 || !S_ISREG(file.st_mode))) ||
        user_identity_read_jwt(job->jwt_file, &body, &(struct error){0}) != ERROR_OK)
        return NULL;
    char *text = json_dumps(body, JSON_COMPACT);
    json_decref(body);
    return text;
}

/* With a client of its own, so that the login doesn't use up the command's request id. */
static void log_in(struct arena *arena, const char *url, const char *body, struct cluster_answer *out)
{
    struct cluster_client client;
    cluster_client_init(&client, arena, LOGIN_MS);
    client.is_anonymous = true;
    cluster_client_send_to(&client, url, "POST", "/v1/login", body, LOGIN_MS, out);
    cluster_client_done(&client);
}

bool session_renew(struct cluster_client *client, struct cluster_answer *answer)
{
    const struct job_login *job = user_identity_job();
    struct cluster_answer login;
    if (answer->status != 401 || answer->exit != CLI_DENIED || !client->was_admitted || job == NULL ||
        !user_identity_is_proven(answer->url) || clock_utc_ms() + CLOCK_BEHIND_MS < job->ends_ms)
        return false;
    char *body = make_login_body(job);
    if (body == NULL)
        return false;
    log_in(client->arena, answer->url, body, &login);
    explicit_bzero(body, strlen(body));
    free(body);
    const bool is_renewed = login.exit == CLI_DONE && user_identity_renew(login.json);
    const size_t length = strlen(answer->message);
    if (!is_renewed)
        snprintf(answer->message + length, sizeof answer->message - length, "; it wasn't renewed: %.400s",
                 login.exit == CLI_DONE ? "the JWT is now another job's" : login.message);
    if (login.status == 0 || login.status == 429 || login.status >= 500) {
        answer->status = 503;
        answer->exit = CLI_UNREACHABLE;
        client->denials = 0;
    }
    cluster_answer_done(&login);
    return is_renewed;
}

enum cli_exit session_fail_wait(struct cli *cli, const char *command)
{
    (void)cli_fail(cli, CLI_UNKNOWN,
                   "outcome unknown: your access ended during the wait, and nothing was cancelled");
    hint_say(cli, "log in again or get a new token, and then: %s", command);
    return CLI_UNKNOWN;
}
