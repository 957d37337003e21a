/* `autonomy audit prune`: shows what would go, asks, and prunes exactly that. */
#include <jansson.h>
#include <string.h>

#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/trail/audit_internal.h"

static const char *const selectors[][2] = {
    {"before", "before"}, {"keep-days", "keep_days"}, {"before-seq", "before_seq"}};

/* What the server says would go. */
static enum cli_exit ask(struct cli *cli, json_t **out)
{
    const char *path = "/v1/audit/prune";
    uint32_t given = 0;
    for (size_t i = 0; i < sizeof selectors / sizeof selectors[0]; i++) {
        const char *value = cli_typed(cli, selectors[i][0]);
        given += value != NULL;
        path = cli_query(cli, path, selectors[i][1], value);
    }
    if (given != 1)
        return cli_fail(cli, CLI_USAGE, "give exactly one of --before, --keep-days and --before-seq");
    return cli_call(cli, "GET", path, NULL, out);
}

static void print_plan(struct cli *cli, const json_t *plan)
{
    if (json_integer_value(json_object_get(plan, "pruned")) == 0)
        fprintf(cli->out, "nothing to delete: the trail starts with record %s\n",
                member_text(cli, plan, "first_seq"));
    else
        fprintf(cli->out, "%s records would be deleted, up to record %s of %s\n",
                member_text(cli, plan, "pruned"), member_text(cli, plan, "anchor_seq"),
                member_text(cli, plan, "anchor_time"));
    if (*member_text(cli, plan, "held_by"))
        fprintf(cli->out, "later records stay: %s\n", member_text(cli, plan, "held_by"));
}

/* By the seq that was shown: what was confirmed is what goes, whatever was committed meanwhile. */
static enum cli_exit prune(struct cli *cli, const json_t *plan)
{
    json_t *answer = NULL;
    json_t *body = json_pack("{s:O, s:s}", "before_seq", json_object_get(plan, "first_seq"), "reason",
                             cli_value(cli, "reason"));
    const enum cli_exit exit = cli_call(cli, "POST", "/v1/audit/prune", body, &answer);
    json_decref(body);
    return answer_print(cli, exit, answer);
}

static enum cli_exit run_audit_prune(struct cli *cli)
{
    json_t *plan = NULL;
    enum cli_exit exit = ask(cli, &plan);
    if (exit != CLI_DONE)
        return exit;
    const bool nothing = json_integer_value(json_object_get(plan, "pruned")) == 0;
    if (nothing || cli_on(cli, "dry-run")) {
        if (cli->json)
            json_print(cli, plan);
        else
            print_plan(cli, plan);
        json_decref(plan);
        return CLI_DONE;
    }
    exit = confirm(cli,
                   arena_printf(&cli->arena,
                                "deletes %s audit records for good, up to record %s of %s, from every node",
                                member_text(cli, plan, "pruned"), member_text(cli, plan, "anchor_seq"),
                                member_text(cli, plan, "anchor_time")),
                   "prune");
    if (exit == CLI_DONE)
        exit = prune(cli, plan);
    json_decref(plan);
    return exit;
}

static const struct flag with_audit_prune[] = {
    {.name = "before", .type = FLAG_TIME, .value = "TIME", .help = "delete records older than this time"},
    {.name = "keep-days",
     .type = FLAG_NUMBER,
     .unit = "d",
     .value = "N",
     .help = "delete records older than N days"},
    {.name = "before-seq", .type = FLAG_NUMBER, .value = "SEQ", .help = "delete records before this one"},
    REASON_ROW(true),
    {.name = "dry-run", .type = FLAG_SWITCH, .help = "show what would be deleted, and change nothing"},
    {0}};

const struct command audit_prune_row = {
    .path = "audit prune",
    .summary = "Delete the oldest records on every node, for good",
    .run = run_audit_prune,
    .says = "Deleted {pruned#record}. The audit trail now starts at record {first_seq}.",
    .sets = {with_audit_prune, with_server_write, with_confirmed, with_output_text},
    .needs_operator = true,
    .detail =
        "Export the records first (autonomy audit export --output FILE): they can't be recovered. The number "
        "and hash of the last deleted record are kept, so that the rest can still be verified, and the "
        "deletion itself is recorded. The newest 100 records always stay, and so does everything since the "
        "first record about an open release, incident or failover, or an active kill switch.",
    .example = "autonomy audit prune --keep-days 400 --reason \"retention policy\" --dry-run",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "the records are exported first, to a file"},
};
