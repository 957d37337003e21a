/* `autonomy ha backup`: copies of the state that were read back, and new clusters made of them. */
#include <jansson.h>
#include <string.h>

#include "base/clock.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/client/cluster_client.h"

#define COUNT(rows)   (uint32_t)(sizeof(rows) / sizeof((rows)[0]))
#define LABEL_WIDTH   14u
#define LOOK_AGAIN_MS 100u

static const struct label backup_labels[] = {{"Backup ID", "backup_id", NULL}, {"Status", "status", NULL},
                                             {"Checksum", "checksum", NULL},   {"Path", "path", NULL},
                                             {"Node", "node", NULL},           {"Index", "index", NULL},
                                             {"Bytes", "bytes", NULL}};

static void print_backup(struct cli *cli, const char *head, const json_t *answer)
{
    if (cli->json) {
        json_print(cli, answer);
        return;
    }
    fprintf(cli->out, "%s\n", head);
    labels_print(cli, answer, "  ", LABEL_WIDTH, backup_labels, COUNT(backup_labels));
}

enum cli_exit run_backup_create(struct cli *cli)
{
    json_t *answer = NULL;
    json_t *body = json_pack("{s:s*}", "reason", cli_value(cli, "reason"));
    progress_say(&cli->progress, "copying the leader's state and reading it back");
    enum cli_exit exit = cli_call(cli, "POST", "/v1/ha/backups", body, &answer);
    progress_say(&cli->progress, "%s", "");
    json_decref(body);
    if (exit == CLI_DONE)
        print_backup(cli, "Backup created", answer);
    json_decref(answer);
    return exit;
}

enum cli_exit run_backup_list(struct cli *cli)
{
    static const char *const names[] = {"BACKUP ID", "CREATED AT", "STATUS", "SCHEDULED", "NODE",
                                        "INDEX",     "BYTES",      "PATH",   NULL};
    static const char *const keys[] = {"backup_id", "created_at", "status", "scheduled", "node",
                                       "index",     "bytes",      "path",   NULL};
    json_t *rows = NULL;
    enum cli_exit exit = cli_list(cli, "/v1/ha/backups", 0, &rows);
    if (exit == CLI_DONE && cli->json)
        json_print(cli, rows);
    else if (exit == CLI_DONE)
        rows_print(cli, rows, names, keys, "no backups: autonomy ha backup create");
    json_decref(rows);
    return exit;
}

static const char *path_of(struct cli *cli, const char *verb)
{
    return arena_printf(&cli->arena, "/v1/ha/backups/%s/%s", cli_escape(cli, cli->positional[0]), verb);
}

enum cli_exit run_backup_verify(struct cli *cli)
{
    json_t *answer = NULL, *body = json_object();
    progress_say(&cli->progress, "reading every byte of it");
    enum cli_exit exit = cli_call(cli, "POST", path_of(cli, "verify"), body, &answer);
    progress_say(&cli->progress, "%s", "");
    json_decref(body);
    if (exit != CLI_DONE)
        return exit;
    const char *status = json_string_value(json_object_get(answer, "status"));
    bool good = status && strcmp(status, "verified") == 0;
    print_backup(cli, good ? "Backup verified" : "Backup damaged", answer);
    if (!good) {
        exit = cli_fail(cli, CLI_FAILED, "%s", printable(cli, member_text(cli, answer, "detail")));
        hint_say(cli, "make another one: autonomy ha backup create");
    }
    json_decref(answer);
    return exit;
}

/** The node starts again: until it leads a cluster of another id than before. */
static enum cli_exit wait_for_cluster(struct cli *cli, const char *old_cluster)
{
    uint64_t end_us = clock_monotonic_us() + cli_duration_ms(cli, "timeout") * 1000;
    bool there = false;
    while (!there && clock_monotonic_us() < end_us) {
        struct cluster_answer answer;
        clock_sleep(LOOK_AGAIN_MS);
        cluster_client_send(cli->client, "GET", "/v1/ha/status", NULL, &answer);
        const char *now = json_string_value(json_object_get(answer.json, "cluster_id"));
        there =
            now && strcmp(now, old_cluster) != 0 && json_is_true(json_object_get(answer.json, "write_ready"));
        if (answer.exit == CLI_INTERRUPTED)
            end_us = 0;
        cluster_answer_done(&answer);
    }
    if (there)
        return CLI_DONE;
    (void)cli_fail(cli, CLI_UNKNOWN, "the backup is restored, but the node doesn't lead its new cluster yet");
    hint_say(cli,
             "wait for it: autonomy ha status --watch; if the node doesn't start: journalctl -u autonomyd");
    return CLI_UNKNOWN;
}

enum cli_exit run_backup_restore(struct cli *cli)
{
    const char *new_cluster = cli_value(cli, "new-cluster");
    if (!new_cluster && !cli_on(cli, "confirm")) {
        (void)cli_fail(
            cli, CLI_FAILED,
            "refused: a restore returns the cluster to the backup and needs --confirm; nothing was changed");
        hint_say(cli, "to continue (--yes doesn't replace --confirm):\n  %s",
                 cli_repeat(cli, NULL, "--confirm"));
        return CLI_FAILED;
    }
    json_t *answer = NULL, *before = NULL;
    json_t *body = json_pack("{s:s*, s:s*}", "reason", cli_value(cli, "reason"), "new_cluster", new_cluster);
    enum cli_exit exit = cli_call(cli, "GET", "/v1/ha/status", NULL, &before);
    progress_say(&cli->progress, "copying the backup and reading it back");
    if (exit == CLI_DONE)
        exit = cli_call(cli, "POST", path_of(cli, "restore"), body, &answer);
    if (exit == CLI_DONE && !new_cluster && !json_is_true(json_object_get(answer, "repeated")))
        exit = wait_for_cluster(cli, member_text(cli, before, "cluster_id"));
    progress_say(&cli->progress, "%s", "");
    if (exit == CLI_DONE)
        print_backup(cli, "Backup restored", answer);
    if (exit == CLI_DONE && !cli->json)
        fprintf(cli->out, "%s\n", printable(cli, member_text(cli, answer, "message")));
    json_decref(body);
    json_decref(before);
    json_decref(answer);
    return exit;
}

enum cli_exit run_backup_activate(struct cli *cli)
{
    json_t *answer = NULL, *body = json_pack("{s:s}", "reason", cli_value(cli, "reason"));
    const enum cli_exit exit = cli_call(cli, "POST", "/v1/ha/activate", body, &answer);
    json_decref(body);
    return answer_print(cli, exit, answer);
}
