#include "tools/autonomy/rollout/promotion.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/disk/file.h"
#include "base/hash.h"
#include "base/limits.h"
#include "base/net/http_call.h"
#include "tools/autonomy/cli/config.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/client/logins.h"
#include "tools/autonomy/client/user_identity.h"

#define TMPDIR_BYTES_MAX 512u /* an unpacked tarball must fit below it */

#define CHUNK_TIMEOUT_MS 60000u
#define COPY_WAIT_MS     30000u /* for a node that lacks the archive, and fetches it from another */
#define PAUSE_MS         500u
#define STALLED_S        60L

/* The newest that has completed, or else the newest. */
static enum cli_exit find_release(struct cli *cli, json_t **plan)
{
    const char *name = cli->positional[0], *version = cli_value(cli, "version");
    const json_t *found = NULL;
    json_t *all = NULL, *row;
    size_t i;
    enum cli_exit exit = cli_list(cli, cli_query(cli, "/v1/releases", "artifact", name), 0, &all);
    json_array_foreach(all, i, row)
    {
        if (member_is(cli, row, "version", version) &&
            (found == NULL ||
             (!member_is(cli, found, "phase", "completed") && member_is(cli, row, "phase", "completed"))))
            found = row;
    }
    if (exit == CLI_DONE && found == NULL) {
        exit = cli_fail(cli, CLI_FAILED, "%s %s has no recent release%s; release its file instead", name,
                        version, logins_say_cluster(&cli->arena));
        hint_say(cli, "see the versions: autonomy rollout history %s", name);
    }
    if (exit == CLI_DONE)
        exit = cli_call(
            cli, "GET",
            arena_printf(&cli->arena, "/v1/rollouts/%s?nodes=false", member_text(cli, found, "plan_id")),
            NULL, plan);
    json_decref(all);
    return exit;
}

/* The cluster that gets it checks only its own history. */
static enum cli_exit check_outcome(struct cli *cli, const json_t *plan)
{
    const char *despite = cli_value(cli, "despite");
    if (cli_value(cli, "from") == NULL || member_is(cli, plan, "phase", "completed") ||
        (despite != NULL && args_list_has(despite, ',', "withdrawn")))
        return CLI_DONE;
    return cli_fail(
        cli, CLI_FAILED,
        "release %s hasn't proven itself in %s: it is %s. To release it anyway, add --despite withdrawn",
        member_text(cli, plan, "plan_id"), cli_value(cli, "from"), member_text(cli, plan, "phase"));
}

static enum cli_exit copy_from_nodes(struct cli *cli, const char *sha256, FILE *file)
{
    struct cluster_client *client = cli_client(cli);
    const uint64_t began_ms = clock_monotonic_ms();
    enum cli_exit exit = CLI_DONE;
    client->timeout_ms = client->timeout_ms > CHUNK_TIMEOUT_MS ? client->timeout_ms : CHUNK_TIMEOUT_MS;
    for (uint64_t offset = 0, is_whole = false; exit == CLI_DONE && !is_whole;) {
        struct cluster_answer answer;
        cluster_client_send(client, "GET",
                            arena_printf(&cli->arena, "/v1/artifacts/%s/archives/%s?offset=%" PRIu64,
                                         cli->positional[0], sha256, offset),
                            NULL, &answer);
        if (answer.status == 200) {
            is_whole = answer.text_bytes == 0;
            offset += answer.text_bytes;
            if (!is_whole && fwrite(answer.text, answer.text_bytes, 1, file) != 1)
                exit = cli_fail(cli, CLI_FAILED, "the archive can't be stored here: %s", strerror(errno));
            progress_turn(&cli->progress,
                          arena_printf(&cli->arena, "fetching the archive: %" PRIu64 " MB", offset >> 20),
                          clock_monotonic_ms() - began_ms);
        } else if (answer.status == 404 && clock_monotonic_ms() < began_ms + COPY_WAIT_MS) {
            clock_sleep(PAUSE_MS);
        } else {
            exit = cli_fail(cli, answer.exit, "the archive can't be fetched, so release its file instead: %s",
                            printable(cli, answer.message));
        }
        cluster_answer_done(&answer);
    }
    progress_wipe(&cli->progress);
    return exit;
}

static enum cli_exit copy_from_url(struct cli *cli, const char *url, FILE *file)
{
    char why[CURL_ERROR_SIZE] = "";
    CURL *curl = http_call_prepare(
        NULL, &(struct http_call){.url = url, .protocols = "http,https,file", .proxy = true, .fault = why});
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, NULL);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, file);
    curl_easy_setopt(curl, CURLOPT_FAILONERROR, 1L);
    curl_easy_setopt(curl, CURLOPT_FOLLOWLOCATION, 1L);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, STALLED_S);
    const CURLcode code = curl_easy_perform(curl);
    curl_easy_cleanup(curl);
    return code == CURLE_OK
               ? CLI_DONE
               : cli_fail(cli, CLI_FAILED,
                          "the archive can't be fetched from its URL, so release its file instead: %s",
                          printable(cli, why[0] ? why : curl_easy_strerror(code)));
}

static enum cli_exit refuse_tmpdir(struct cli *cli)
{
    return cli_fail(cli, CLI_FAILED, "the archive can't be stored here: %s; set TMPDIR", strerror(errno));
}

enum cli_exit promotion_begin(struct cli *cli, const char *name, struct promotion *out)
{
    const char *base = cli_from_environment("TMPDIR");
    errno = ENAMETOOLONG;
    if (base == NULL || strlen(base) <= TMPDIR_BYTES_MAX)
        out->folder = mkdtemp(arena_printf(&cli->arena, "%s/autonomy-XXXXXX", base != NULL ? base : "/tmp"));
    if (out->folder == NULL)
        return refuse_tmpdir(cli);
    out->path = arena_printf(&cli->arena, "%s/%s.tar.gz", out->folder, name);
    return CLI_DONE;
}

static enum cli_exit copy_archive(struct cli *cli, const json_t *artifact, struct promotion *out)
{
    const char *url = member_text(cli, artifact, "url"), *sha256 = member_text(cli, artifact, "sha256"),
               *signature = member_text(cli, artifact, "signature");
    const bool is_uploaded = strncmp(url, UPLOADED_URL, strlen(UPLOADED_URL)) == 0;
    char found[2 * DIGEST_BYTES + 1];
    struct error error = {0};
    if (*url == '\0' || *sha256 == '\0')
        return cli_fail(cli, CLI_FAILED,
                        "that release names no archive with a digest; release its file instead");
    if (promotion_begin(cli, cli->positional[0], out) != CLI_DONE)
        return CLI_FAILED;
    FILE *file = fopen(out->path, "wxe");
    if (file == NULL)
        return refuse_tmpdir(cli);
    const enum cli_exit exit =
        is_uploaded ? copy_from_nodes(cli, sha256, file) : copy_from_url(cli, url, file);
    if (fclose(file) != 0 && exit == CLI_DONE)
        return refuse_tmpdir(cli);
    if (exit != CLI_DONE)
        return exit;
    if (file_digest(out->path, found, NULL, &error) != ERROR_OK ||
        (*signature && file_make(arena_printf(&cli->arena, "%s.sig", out->path), span_text(signature), 0600,
                                 true, &error) != ERROR_OK))
        return cli_fail(cli, CLI_FAILED, "%s", error.message);
    if (strcmp(found, sha256) != 0)
        return cli_fail(cli, CLI_FAILED,
                        "the archive isn't the one that was released: its SHA-256 is %s, not %s", found,
                        printable(cli, sha256));
    if (!is_uploaded && cli_value(cli, "url") == NULL)
        cli_give(cli, "url", arena_printf(&cli->arena, "%s", url));
    return CLI_DONE;
}

/* Later requests go to this login's cluster. */
static enum cli_exit use_login(struct cli *cli, const char *name, bool is_source)
{
    struct error error = {0};
    if (cli->client != NULL)
        cluster_client_done(cli->client);
    cli->client = NULL;
    cli->url = NULL;
    if (logins_choose(&cli->arena, name, false, &error) != ERROR_OK ||
        user_identity_load(&cli->arena, &error) != ERROR_OK ||
        (is_source && config_url(&cli->arena, &cli->url, &error) != ERROR_OK))
        return cli_fail(cli, CLI_USAGE, "%s", error.message);
    return CLI_DONE;
}

enum cli_exit promotion_fetch(struct cli *cli, struct promotion *out)
{
    const char *source = cli_value(cli, "from"),
               *target = logins_chosen() != NULL ? arena_printf(&cli->arena, "%s", logins_chosen()) : NULL;
    json_t *plan = NULL;
    if (cli_value(cli, "version") == NULL)
        return source == NULL ? CLI_DONE
                              : cli_fail(cli, CLI_USAGE, "--from goes with an artifact's name and --version");
    if (!name_valid(cli->positional[0]) || cli_on(cli, "remove"))
        return cli_fail(cli, CLI_USAGE,
                        "--version takes an artifact's name in place of a file, and no --remove");
    enum cli_exit exit = source != NULL ? use_login(cli, source, true) : CLI_DONE;
    if (exit == CLI_DONE)
        exit = find_release(cli, &plan);
    if (exit == CLI_DONE)
        exit = check_outcome(cli, plan);
    if (exit == CLI_DONE)
        exit = copy_archive(cli, json_object_get(plan, "artifact"), out);
    json_decref(plan);
    if (exit == CLI_DONE && source != NULL)
        exit = use_login(cli, target, false);
    return exit;
}

void promotion_done(struct cli *cli, struct promotion *self)
{
    if (self->path == NULL)
        return;
    (void)unlink(arena_printf(&cli->arena, "%s.sig", self->path));
    (void)unlink(self->path);
    (void)rmdir(self->folder);
    *self = (struct promotion){0};
}
