/* `autonomy rollout retention`: how long ended rollouts keep their host records. */
#include <inttypes.h>
#include <jansson.h>

#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/commands.h"

#define PATH "/v1/retention"

/* @param pattern  continues "Ended releases" */
static void print_retention(struct cli *cli, const char *pattern, const json_t *retention)
{
    const char *const names[] = {"STATE", cli->for_people ? "RELEASES" : "ROLLOUTS", "HOST RECORDS",
                                 "THEY ARE", NULL};
    static const char *const states[][2] = {{"followed", "kept: under way, or part of the way back"},
                                            {"recent", "kept: within the retention"},
                                            {"expired", "to be deleted, unless a host needs them"},
                                            {"pruned", "deleted"}};
    const char *noun = cli->for_people ? "releases" : "rollouts";
    struct table table;
    if (cli->json) {
        json_print(cli, retention);
        return;
    }
    voice_print(cli, 0, arena_printf(&cli->arena, "Ended %s %s", noun, voice_fill(cli, pattern, retention)));
    table_begin(&table, cli, names);
    for (size_t i = 0; i < sizeof states / sizeof states[0]; i++) {
        const json_t *count = json_object_get(retention, states[i][0]);
        table_cell(&table, states[i][0]);
        table_cell(&table, member_text(cli, count, "rollouts"));
        table_cell(&table, member_text(cli, count, "host_records"));
        table_cell(&table, states[i][1]);
    }
    table_print(&table, NULL);
    if (member_is(cli, retention, "complete", "false"))
        voice_print(cli, 0, arena_printf(&cli->arena, "There are more %s than were counted.", noun));
}

static enum cli_exit run_retention_show(struct cli *cli)
{
    json_t *retention = NULL;
    const enum cli_exit exit = cli_call(cli, "GET", cli_read_path(cli, PATH), NULL, &retention);
    if (exit == CLI_DONE)
        print_retention(cli,
                        "keep their host records {keep}.[ Set by {changed_by} at "
                        "{changed_at}: \"{reason}\".]",
                        retention);
    json_decref(retention);
    return exit;
}

static const struct command retention_show_row = {
    .path = "rollout retention show",
    .summary = "How long ended releases keep their host records",
    .run = run_retention_show,
    .sets = {with_server_read, with_output_text},
    .example = "autonomy rollout retention show",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "only an admin who changes the retention needs it"},
};

static enum cli_exit send_retention(struct cli *cli, uint64_t keep_seconds)
{
    json_t *answer = NULL, *body = json_pack("{s:I, s:s}", "keep_seconds", (json_int_t)keep_seconds, "reason",
                                             cli_value(cli, "reason"));
    const enum cli_exit exit = cli_call(cli, "PUT", PATH, body, &answer);
    json_decref(body);
    return answer_print(cli, exit, answer);
}

static enum cli_exit confirm_retention(struct cli *cli, const json_t *trial)
{
    return confirm(cli,
                   arena_printf(&cli->arena,
                                "keeps host records only %s, and deletes %s%s of them now, for good",
                                member_text(cli, trial, "keep"),
                                member_is(cli, trial, "complete", "false") ? "perhaps more than " : "up to ",
                                member_text(cli, json_object_get(trial, "expired"), "host_records")),
                   "prune");
}

static enum cli_exit run_retention_set(struct cli *cli)
{
    const uint64_t keep_seconds = (cli_duration_ms(cli, "keep") + 999) / 1000;
    json_t *trial = NULL;
    if (keep_seconds == 0)
        return cli_fail(cli, CLI_USAGE,
                        "--keep must be at least 1s; to keep everything: autonomy rollout retention unset");
    enum cli_exit exit = cli_call(
        cli, "GET", arena_printf(&cli->arena, PATH "?keep_seconds=%" PRIu64, keep_seconds), NULL, &trial);
    if (exit == CLI_DONE && cli_on(cli, "dry-run"))
        print_retention(cli, "would keep their host records {keep}. Nothing was changed.", trial);
    else if (exit == CLI_DONE && (exit = confirm_retention(cli, trial)) == CLI_DONE)
        exit = send_retention(cli, keep_seconds);
    json_decref(trial);
    return exit;
}

static const struct flag with_retention[] = {{.name = "keep",
                                              .type = FLAG_DURATION,
                                              .required = true,
                                              .value = "DURATION",
                                              .help = "how long after a release's last change: 90d"},
                                             REASON_OF_CHANGE_ROW,
                                             DRY_RUN_ROW,
                                             {0}};

static const struct command retention_set_row = {
    .path = "rollout retention set",
    .summary = "Delete old releases' host records from now on",
    .run = run_retention_set,
    .says = "{message}",
    .sets = {with_retention, with_server_write, with_confirmed, with_output_text},
    .needs_operator = true,
    .detail = "A host record says how one host fared in one release. The release itself stays, with its "
              "outcome and its counts, and so does "
              "the audit trail. The 64 ended releases of each artifact that hosts follow keep their records "
              "at any age, so no way back changes.",
    .example = "autonomy rollout retention set --keep 90d --dry-run",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it deletes history for good"},
};

static enum cli_exit run_retention_unset(struct cli *cli)
{
    return send_retention(cli, 0);
}

static const struct command retention_unset_row = {
    .path = "rollout retention unset",
    .summary = "Keep the remaining host records forever",
    .run = run_retention_unset,
    .says = "{message}",
    .sets = {with_reason_must, with_server_write, with_output_text},
    .needs_operator = true,
    .example = "autonomy rollout retention unset --reason \"the auditors need them\"",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "an admin decides how much history stays"},
};

const struct command *const retention_rows[] = {&retention_show_row, &retention_set_row, &retention_unset_row,
                                                NULL};
