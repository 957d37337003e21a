/* `autonomy migrate`: the schema of the stored state; plan, rehearse, apply. */
#include <jansson.h>
#include <string.h>

#include "base/clock.h"
#include "base/hash.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/client/session.h"
#include "tools/autonomy/commands.h"

#define PATH    "/v1/ha/migration"
#define LOOK_MS 200u /* between two looks at one that is under way */

static json_int_t number(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

static bool up_to_date(const json_t *plan)
{
    return number(plan, "schema") >= number(plan, "target");
}

static void say_up_to_date(struct cli *cli, const json_t *plan)
{
    fprintf(cli->out, "up to date: the state has schema %s\n", member_text(cli, plan, "schema"));
}

static void print_plan(struct cli *cli, const json_t *plan)
{
    static const char *const names[] = {"SCHEMA", "LEVEL", "WHAT", NULL};
    static const char *const keys[] = {"schema", "level", "about", NULL};
    const json_t *rehearsal = json_object_get(plan, "rehearsal"), *running = json_object_get(plan, "running");
    if (up_to_date(plan)) {
        say_up_to_date(cli, plan);
        return;
    }
    fprintf(cli->out, "The state has schema %s, this build knows %s; the cluster is at level %s\n\n",
            member_text(cli, plan, "schema"), member_text(cli, plan, "target"),
            member_text(cli, plan, "level"));
    rows_print(cli, json_object_get(plan, "steps"), names, keys, "no steps");
    if (json_is_object(rehearsal))
        fprintf(cli->out, "\nRehearsed from schema %s to %s at %s: %s records in %s ms\n",
                member_text(cli, rehearsal, "from"), member_text(cli, rehearsal, "to"),
                member_text(cli, rehearsal, "rehearsed_at"), member_text(cli, rehearsal, "records"),
                member_text(cli, rehearsal, "duration_ms"));
    if (json_is_object(running))
        fprintf(cli->out, "\nUnder way to schema %s: %s records are done\n",
                member_text(cli, running, "schema"), member_text(cli, running, "records"));
    else if (*member_text(cli, plan, "refused"))
        fprintf(cli->out, "\nNot yet: %s\n", member_text(cli, plan, "refused"));
    else
        fprintf(cli->out, "\nReady: autonomy %s --reason REASON\n", command_respell(cli, "migrate apply"));
}

static enum cli_exit run_migrate_plan(struct cli *cli)
{
    json_t *plan = NULL;
    const enum cli_exit exit = cli_call(cli, "GET", PATH, NULL, &plan);
    if (exit == CLI_DONE && cli->json)
        json_print(cli, plan);
    else if (exit == CLI_DONE)
        print_plan(cli, plan);
    json_decref(plan);
    return exit;
}

static const struct command migrate_plan_row = {
    .path = "migrate plan",
    .name = "cluster upgrade plan",
    .summary = "The schema of the stored data, and the steps to the next one",
    .run = run_migrate_plan,
    .sets = {with_server_look, with_output_text},
    .example = "autonomy cluster upgrade plan",
    .mcp = {.kind = MCP_READS},
};

static enum cli_exit run_migrate_rehearse(struct cli *cli)
{
    json_t *answer = NULL;
    json_t *body = json_pack("{s:s*}", "reason", cli_value(cli, "reason"));
    progress_say(&cli->progress, "rehearsing on a copy of the state");
    const enum cli_exit exit = cli_call(cli, "POST", PATH "/rehearsal", body, &answer);
    progress_say(&cli->progress, "%s", "");
    json_decref(body);
    if (exit == CLI_DONE && !cli->json && number(answer, "from") == number(answer, "to")) {
        fprintf(cli->out,
                "nothing to rehearse: the state has schema %s, the highest that the leader's build knows\n",
                member_text(cli, answer, "to"));
        json_decref(answer);
        return exit;
    }
    return answer_print(cli, exit, answer);
}

static const struct command migrate_rehearse_row = {
    .path = "migrate rehearse",
    .name = "cluster upgrade rehearse",
    .summary = "Try the migration on a copy of the data",
    .run = run_migrate_rehearse,
    .says =
        "The migration from schema {from} to {to} worked on a copy: {records#record} in {duration_ms} ms.",
    .sets = {with_reason, with_server_write_long, with_output_text},
    .needs_operator = true,
    .detail = "Runs on the leader, changes nothing but the audit trail, and works before the level is "
              "raised. `cluster upgrade migrate` requires a successful rehearsal from the last 24 hours.",
    .example = "autonomy cluster upgrade rehearse --timeout 10m",
    .mcp = {.kind = MCP_CHANGES, .look = &migrate_plan_row, .adds_only = true},
};

/* Looks at the migration until the state has this schema. @param plan  the last look */
static enum cli_exit wait_for(struct cli *cli, json_int_t schema, json_t **plan)
{
    const uint64_t end_us = clock_monotonic_us() + 1000 * cli_duration_ms(cli, "timeout");
    for (;;) {
        json_decref(*plan);
        *plan = NULL;
        const enum cli_exit exit = cli_call(cli, "GET", PATH, NULL, plan);
        if (exit == CLI_DENIED)
            return session_fail_wait(cli, "autonomy cluster upgrade plan");
        if (exit != CLI_DONE || number(*plan, "schema") >= schema)
            return exit;
        const json_t *running = json_object_get(*plan, "running");
        progress_say(&cli->progress, "migrating: %s records", member_text(cli, running, "records"));
        if (clock_monotonic_us() >= end_us)
            return cli_fail(
                cli, CLI_FAILED,
                "the migration continues automatically; %s records are done. Check it with: autonomy "
                "cluster upgrade plan",
                member_text(cli, running, "records"));
        clock_sleep(LOOK_MS);
    }
}

/* One schema after the other; each is a change of its own, with its own request id. */
static enum cli_exit apply_all(struct cli *cli, json_t **plan)
{
    enum cli_exit exit = CLI_DONE;
    while (exit == CLI_DONE && !up_to_date(*plan)) {
        const json_int_t next = number(*plan, "schema") + 1;
        json_t *answer = NULL;
        json_t *body = json_pack("{s:I, s:s}", "schema", next, "reason", cli_value(cli, "reason"));
        exit = cli_call(cli, "POST", PATH, body, &answer);
        json_decref(body);
        json_decref(answer);
        if (exit == CLI_DONE)
            exit = wait_for(cli, next, plan);
        random_id(cli->client->request_id);
        progress_say(&cli->progress, "%s", "");
    }
    return exit;
}

static enum cli_exit run_migrate_apply(struct cli *cli)
{
    json_t *plan = NULL;
    enum cli_exit exit = cli_call(cli, "GET", PATH, NULL, &plan);
    if (exit == CLI_DONE && !up_to_date(plan))
        exit = confirm(cli,
                       arena_printf(&cli->arena, "migrates the cluster's state from schema %s to %s for good",
                                    member_text(cli, plan, "schema"), member_text(cli, plan, "target")),
                       "migrate");
    if (exit == CLI_DONE)
        exit = apply_all(cli, &plan);
    if (exit == CLI_DONE && cli->json)
        json_print(cli, plan);
    else if (exit == CLI_DONE)
        say_up_to_date(cli, plan);
    json_decref(plan);
    return exit;
}

static const struct command migrate_apply_row = {
    .path = "migrate apply",
    .name = "cluster upgrade migrate",
    .summary = "Migrate the stored data on every node",
    .run = run_migrate_apply,
    .sets = {with_reason_must, with_server_write_long, with_confirmed, with_output_text},
    .needs_operator = true,
    .detail = "The cluster keeps serving during the migration. Requires the level that the schema belongs "
              "to, and a rehearsal and a backup from the last 24 hours. An interrupted migration resumes "
              "automatically, and repeating the command does no harm.",
    .example = "autonomy cluster upgrade migrate --reason \"release 2.0\"",
    .mcp = {.kind = MCP_CHANGES, .look = &migrate_plan_row},
};

const struct command *const migrate_rows[] = {&migrate_plan_row, &migrate_rehearse_row, &migrate_apply_row,
                                              NULL};
