#include "tools/autonomy/rollout/upload.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <jansson.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/archive/artifact.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/disk/file.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/client/transfer.h"
#include "tools/autonomy/rollout/archive.h"

#define REQUEST_MS   40000u /* a node checks the whole file after the last chunk */
#define STALLED_MS   20000u /* without progress: the next node */
#define POLL_MS      100u
#define ROUNDS       3u /* through all nodes, without progress */
#define RESTARTS_MAX 3u /* times that sending the whole file counts as progress */
#define RESENDS_MAX  16u
#define LINE_MS      10000u

struct upload {
    struct cli *cli;
    const char *route;
    int file;
    uint64_t bytes, printed_ms;
    uint64_t taken_bytes, copied_bytes; /* over all attempts: what nodes took from us, and from each other */
    void *buffer;
    const char *failure; /* of the most telling attempt */
    enum cli_exit exit;
};

/* What one node has said so far. */
struct node_upload {
    const char *url;
    uint64_t received, chunk_bytes, copied_bytes, moved_ms;
    uint32_t resends;
    bool is_stored, is_safe;
    const char *detail;
};

static void show_progress(struct upload *self, const struct node_upload *node)
{
    char size[SIZE_TEXT_BYTES];
    struct progress *progress = &self->cli->progress;
    if (node->is_stored)
        progress_say(progress, "uploaded; the other nodes are copying it");
    else
        progress_say(progress, "uploading %s: %" PRIu64 "%%", size_format(self->bytes, size),
                     node->received * 100 / self->bytes);
    progress_turn(progress, "", 0);
    if (progress->terminal != NULL || clock_monotonic_ms() < self->printed_ms + LINE_MS)
        return;
    self->printed_ms = clock_monotonic_ms();
    fprintf(self->cli->err, "%s\n", progress->what);
}

/* Behind a load balancer, a chunk may reach a node that has less and can't catch up in time. It is then sent again, rather
 * than starting over. */
static void take_answer(struct cli *cli, struct node_upload *node, const json_t *answer)
{
    const uint64_t received = (uint64_t)json_integer_value(json_object_get(answer, "received")),
                   copied = (uint64_t)json_integer_value(json_object_get(answer, "copied_bytes")),
                   chunk_bytes = (uint64_t)json_integer_value(json_object_get(answer, "chunk_bytes"));
    if (received < node->received && ++node->resends < RESENDS_MAX)
        return;
    *node = (struct node_upload){
        .url = node->url,
        .received = received,
        .chunk_bytes = chunk_bytes < UPLOADED_CHUNK_BYTES ? chunk_bytes : UPLOADED_CHUNK_BYTES,
        .copied_bytes = copied > node->copied_bytes ? copied : node->copied_bytes,
        .moved_ms =
            received > node->received || copied > node->copied_bytes ? clock_monotonic_ms() : node->moved_ms,
        .is_stored = json_is_true(json_object_get(answer, "stored")),
        .is_safe = json_is_true(json_object_get(answer, "safe")),
        .detail = arena_printf(&cli->arena, "%s", member_text(cli, answer, "detail"))};
}

enum step { STEP_DONE, STEP_UNANSWERED, STEP_REFUSED };

static enum step send_chunk(struct upload *self, struct node_upload *node)
{
    struct cli *cli = self->cli;
    const ssize_t length = file_read_at(self->file, self->buffer, node->chunk_bytes, (off_t)node->received);
    if (length < 0) {
        self->failure = strerror(errno);
        return STEP_REFUSED;
    }
    struct transfer transfer = {
        .url = node->url,
        .method = "PUT",
        .path = arena_printf(&cli->arena, "%s&offset=%" PRIu64, self->route, node->received),
        .chunk = {self->buffer, (size_t)length},
        .timeout_ms = REQUEST_MS,
        .waits_for_handshake = true};
    transfer_run(cli->client, &transfer, 1);
    const enum step step = transfer.answer.exit == CLI_DONE ? STEP_DONE
                           : transfer.kind == ATTEMPT_ANSWERED || transfer.answer.status == 507
                               ? STEP_REFUSED
                               : STEP_UNANSWERED;
    if (step == STEP_DONE) {
        const uint64_t end = node->received + (uint64_t)length;
        take_answer(cli, node, transfer.answer.json);
        if (node->received == end && self->taken_bytes < RESTARTS_MAX * self->bytes)
            self->taken_bytes += (uint64_t)length;
        if (node->copied_bytes > self->copied_bytes)
            self->copied_bytes = node->copied_bytes;
    } else if (step == STEP_REFUSED || self->exit == CLI_UNREACHABLE) {
        self->failure = arena_printf(&cli->arena, "%s: %s", node->url, transfer.answer.message);
        self->exit = step == STEP_UNANSWERED              ? CLI_UNREACHABLE
                     : transfer.answer.exit == CLI_DENIED ? CLI_DENIED
                                                          : CLI_FAILED;
    }
    cluster_answer_done(&transfer.answer);
    return step;
}

/* The first chunk is empty, so a file that is too large is refused before any of it is sent. */
static enum step upload_to(struct upload *self, const char *url)
{
    struct node_upload node = {.url = url, .moved_ms = clock_monotonic_ms(), .detail = ""};
    while (clock_monotonic_ms() < node.moved_ms + STALLED_MS) {
        const enum step step = send_chunk(self, &node);
        if (step != STEP_DONE || node.is_safe || cli_on(self->cli, "dry-run"))
            return step;
        show_progress(self, &node);
        clock_sleep(node.is_stored ? POLL_MS : 0);
    }
    self->failure = arena_printf(&self->cli->arena, "a majority of the nodes didn't store it%s%s",
                                 *node.detail ? ": " : "", node.detail);
    self->exit = CLI_FAILED;
    return STEP_REFUSED;
}

/* A member that is only remembered may belong to another cluster by now. An ordinary request checks that. */
static bool is_ours(struct cluster_client *client, const struct cluster_url *node)
{
    struct cluster_answer answer;
    if (!node->remembered)
        return true;
    cluster_client_send(client, "GET", "/v1/ha/status", NULL, &answer);
    cluster_answer_done(&answer);
    return client->answered_url == node->url;
}

/* Begins at the node that has just answered. */
static bool upload_somewhere(struct upload *self)
{
    struct cluster_client *client = self->cli->client;
    bool has_refused[CLUSTER_CLIENT_URLS_MAX] = {0};
    const uint32_t count = client->url_count;
    CHECK(count > 0, "a node has answered");
    uint32_t first = 0;
    while (first + 1 < count && client->urls[first].url != client->answered_url)
        first++;
    const uint32_t failures_max = ROUNDS * (count > 1 ? count : 2); /* a single URL may be a load balancer */
    for (uint32_t turn = 0, failures = 0; failures < failures_max; turn++) {
        const uint64_t before_bytes = self->taken_bytes + self->copied_bytes;
        const uint32_t place = (first + turn) % count;
        failures++;
        if (has_refused[place] || !is_ours(client, &client->urls[place]))
            continue;
        clock_sleep(failures > count ? 1000 : 0);
        const enum step step = upload_to(self, client->urls[place].url);
        if (step == STEP_DONE)
            return true;
        has_refused[place] = step == STEP_REFUSED;
        if (self->taken_bytes + self->copied_bytes > before_bytes)
            failures = 0;
    }
    return false;
}

enum cli_exit upload_archive(struct cli *cli, const char *path, const json_t *artifact)
{
    struct upload self = {.cli = cli,
                          .printed_ms = clock_monotonic_ms(),
                          .failure = "no node is known",
                          .exit = CLI_UNREACHABLE};
    struct stat status;
    if (stat(path, &status) != 0 || (self.file = open(path, O_RDONLY | O_CLOEXEC)) < 0)
        return cli_fail(cli, CLI_USAGE, "%s: %s", path, strerror(errno));
    self.bytes = (uint64_t)status.st_size;
    self.buffer = arena_new(&cli->arena, UPLOADED_CHUNK_BYTES);
    self.route =
        arena_printf(&cli->arena, "/v1/artifacts/%s/files/%s?bytes=%" PRIu64,
                     member_text(cli, artifact, "name"), member_text(cli, artifact, "sha256"), self.bytes);
    const bool is_done = upload_somewhere(&self);
    close(self.file);
    progress_say(&cli->progress, "%s", "");
    return is_done
               ? CLI_DONE
               : cli_fail(cli, self.exit,
                          "%s wasn't uploaded, and nothing was released: %s\nRepeating the command continues "
                          "the upload.%s",
                          path, self.failure,
                          command_flag(cli->command, "url", 0)
                              ? " With --url, hosts download it from a web server instead."
                              : "");
}

static enum cli_exit run_artifact_upload(struct cli *cli)
{
    const char *path = cli->positional[0];
    json_t *artifact = json_object(), *status = NULL;
    struct error error = {0};
    struct archive_identity identity;
    enum cli_exit exit =
        archive_put_file(cli, path, artifact, &error) != ERROR_OK ||
                archive_put_identity(cli, path, artifact, &identity, &error) != ERROR_OK
            ? cli_fail(cli, CLI_USAGE, "%s can't be read as an artifact: %s", path, error.message)
            : cli_call(cli, "GET", "/v1/ha/status", NULL, &status); /* finds a node that answers */
    json_decref(status);
    if (exit == CLI_DONE)
        exit = upload_archive(cli, path, artifact);
    return answer_print(cli, exit, artifact);
}

static const struct flag with_artifact_upload[] = {URL_ROW, OPERATOR_ROW, TIMEOUT_ROW("30s"), {0}};

const struct command artifact_upload_row = {
    .path = "artifact upload",
    .summary = "Upload an archive that the nodes have lost",
    .run = run_artifact_upload,
    .says = "The nodes have this archive of {name} {version}.",
    .sets = {with_artifact_upload, with_output_text},
    .positional = "FILE",
    .positional_min = 1,
    .positional_max = 1,
    .detail = "It releases nothing. FILE must be the file that was released, because releases name an "
              "archive by its "
              "digest. The nodes delete an archive that no release needs.",
    .example = "autonomy artifact upload checkout-2.4.1.tar.gz",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it reads a file of this machine"},
};
