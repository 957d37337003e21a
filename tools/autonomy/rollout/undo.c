/* `autonomy rollout undo ARTIFACT`: the one command for three in the morning. Whoever types it knows what is
 * broken, and needn't know which plan brought it. */
#include <jansson.h>
#include <string.h>

#include "base/hash.h"
#include "tools/autonomy/attention/wait.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/rollout/plan_voice.h"

/* Rolled back before: how far that is. Nothing is left to do but to wait, or to look at who doesn't answer. */
static void print_progress(struct cli *cli, const json_t *plan)
{
    const json_t *revert = json_object_get(plan, "revert");
    if (cli->json) {
        json_print(cli, plan);
        return;
    }
    fprintf(cli->out, "Plan %s has been rolled back since %s: %s\n", member_text(cli, plan, "plan_id"),
            voice_time(cli, member_text(cli, revert, "started_at")), member_text(cli, revert, "message"));
    const bool failed = json_integer_value(json_object_get(revert, "failed")) > 0;
    if (!cli->wait && (failed || !json_is_true(json_object_get(revert, "converged"))))
        hint_say(cli, "see the hosts that %s: autonomy rollout plan nodes --plan-id %s --state %s",
                 failed ? "couldn't go back" : "haven't answered", member_text(cli, plan, "plan_id"),
                 failed ? "revert_failed" : "revert_offered");
}

static enum cli_exit no_way_back(struct cli *cli, const char *artifact, const char *plan_id, const char *why)
{
    const char *reason = cli_value(cli, "reason");
    (void)cli_fail(cli, CLI_FAILED, "%s", why);
    hint_say(
        cli,
        "stop it:           autonomy rollout halt --plan-id %s --reason %s\n"
        "and bring another: autonomy rollout plan create --artifact %s --artifact-version VERSION --publish",
        plan_id, reason ? cli_quoted(cli, reason) : "REASON", artifact);
    return CLI_FAILED;
}

static enum cli_exit roll_back(struct cli *cli, const char *plan_id, const char *pace, json_t **out)
{
    json_t *body = json_pack("{s:s, s:s, s:s*}", "strategy", "rollback", "reason", cli_value(cli, "reason"),
                             "pace", cli_typed(cli, "pace") ? cli_value(cli, "pace") : pace);
    put_wave_seconds(cli, body);
    if (cli_typed(cli, "despite"))
        json_object_set_new(body, "despite_way_back", json_true());
    wait_add(cli, WAIT_ROLLBACK, plan_id);
    const enum cli_exit exit =
        cli_call(cli, "POST", arena_printf(&cli->arena, "/v1/rollouts/%s/recover", plan_id), body, out);
    json_decref(body);
    return exit;
}

/* Previews each rollback, so that none happens if one would be refused. A node that can't preview stops nothing. */
static enum cli_exit check_rollbacks(struct cli *cli, const json_t *plans)
{
    enum cli_exit exit = CLI_DONE;
    for (size_t i = 0; exit == CLI_DONE && i < json_array_size(plans); i++) {
        const char *plan_id = json_string_value(json_array_get(plans, i));
        const char *question = arena_printf(
            &cli->arena, "{\"target\":\"rollout_plan\",\"resource\":\"%s\",\"strategy\":\"rollback\"}",
            plan_id);
        struct cluster_answer answer;
        cluster_client_send(cli->client, "POST", "/v1/rollback/preview", question, &answer);
        const bool is_overridden =
            cli_typed(cli, "despite") && strcmp(member_text(cli, answer.json, "code"), "needs_override") == 0;
        if (json_is_false(json_object_get(answer.json, "allowed")) && !is_overridden)
            exit = cli_fail(cli,
                            strcmp(member_text(cli, answer.json, "code"), "forbidden") == 0 ? CLI_DENIED
                                                                                            : CLI_FAILED,
                            "plan %s can't be rolled back, so nothing was changed: %s", plan_id,
                            member_text(cli, answer.json, "refusal"));
        cluster_answer_done(&answer);
    }
    return exit;
}

/* Asks before the plans are rolled back, the newest first. The answer to that one is printed; in JSON, it has those to the
 * others. */
static enum cli_exit roll_back_all(struct cli *cli, const char *artifact, const json_t *plans,
                                   const char *pace, const char *effect)
{
    json_t *first = NULL, *older = json_array();
    enum cli_exit exit = confirm(cli, effect, artifact);
    for (size_t i = 0; exit == CLI_DONE && i < json_array_size(plans); i++) {
        json_t *answer = NULL;
        if (i > 0)
            random_id(cli->client->request_id); /* each is a change of its own */
        exit = roll_back(cli, json_string_value(json_array_get(plans, i)), pace, &answer);
        if (first == NULL)
            first = answer;
        else if (answer != NULL)
            json_array_append_new(older, answer);
    }
    if (json_array_size(older) > 0)
        json_object_set(first, "older_plans", older);
    /* The first answer's message doesn't cover the other rollbacks. */
    if (exit == CLI_DONE && json_array_size(older) > 0)
        json_object_set_new(first, "message", json_string(arena_printf(&cli->arena, "this %s", effect)));
    json_decref(older);
    if (first != NULL)
        (void)answer_print(cli, CLI_DONE, first);
    for (size_t i = 0; exit == CLI_DONE && !cli->json && !cli->wait && i < json_array_size(plans); i++)
        hint_say(cli, "watch the hosts go back: autonomy rollout plan describe --plan-id %s --watch",
                 json_string_value(json_array_get(plans, i)));
    return exit;
}

/* --- the newest plan: where hosts have no agent, and in clusters below level 3 --- */

static json_int_t count_of(const json_t *plan, const char *state)
{
    json_int_t count = 0;
    size_t i;
    json_t *stage;
    json_array_foreach(json_object_get(plan, "stages"), i, stage) count +=
        json_integer_value(json_object_get(json_object_get(stage, "nodes"), state));
    return count;
}

static enum cli_exit undo_plan(struct cli *cli, const char *artifact, const json_t *plan)
{
    const json_t *what = json_object_get(plan, "artifact");
    const char *plan_id = member_text(cli, plan, "plan_id"),
               *previous = member_text(cli, what, "previous_version");
    const json_int_t runs = count_of(plan, "activated"), installs = count_of(plan, "offered");
    if (previous[0] == '\0')
        return no_way_back(cli, artifact, plan_id,
                           arena_printf(&cli->arena, "plan %s has no previous version of %s to return to",
                                        plan_id, artifact));
    const json_t *known = json_object_get(plan, "rollback_to"); /* older nodes lack it */
    const char *to = known == NULL           ? previous
                     : json_is_string(known) ? member_text(cli, plan, "rollback_to")
                                             : "an earlier version";
    const char *effect =
        arena_printf(&cli->arena,
                     "rolls back plan %s (%s): %s goes from %s to %s on %lld host%s, and on %lld more "
                     "that may be installing it",
                     plan_id, member_text(cli, plan, "phase"), artifact, member_text(cli, what, "version"),
                     to, (long long)runs, runs == 1 ? "" : "s", (long long)installs);
    json_t *plans = json_pack("[s]", plan_id);
    const enum cli_exit exit = cli_on(cli, "dry-run") ? check_rollbacks(cli, plans)
                                                      : roll_back_all(cli, artifact, plans, NULL, effect);
    if (exit == CLI_DONE && cli_on(cli, "dry-run"))
        fprintf(cli->out, "This %s.\nNothing was changed.\n", effect);
    json_decref(plans);
    return exit;
}

static enum cli_exit undo_newest(struct cli *cli, const char *artifact, const json_t *plan)
{
    const char *version = member_text(cli, json_object_get(plan, "artifact"), "version"),
               *meant = cli_value(cli, "version");
    if (meant != NULL && strcmp(meant, version) != 0) {
        (void)cli_fail(cli, CLI_FAILED, "the newest plan of %s is of version %s, not %s", artifact, version,
                       meant);
        hint_say(cli,
                 "name the plan to roll back: autonomy rollout recover --strategy rollback --plan-id PLAN "
                 "--reason REASON");
        return CLI_FAILED;
    }
    if (strcmp(member_text(cli, plan, "phase"), "rolled_back") != 0)
        return undo_plan(cli, artifact, plan);
    print_progress(cli, plan);
    wait_add(cli, WAIT_ROLLBACK, member_text(cli, plan, "plan_id"));
    return CLI_DONE;
}

/* --- the version that most hosts run --- */

/* @param out  NULL: the node is older than this question, or knows of no host with an agent */
static enum cli_exit find_undo(struct cli *cli, const char *artifact, const char *version, json_t **out)
{
    const char *path =
        cli_query(cli, arena_printf(&cli->arena, "/v1/artifacts/%s/undo", cli_escape(cli, artifact)),
                  "version", version);
    return cli_get_if_there(cli, path, out);
}

/* The command line with this version. */
static const char *command_for(struct cli *cli, const char *version)
{
    return cli_repeat(cli, NULL, arena_printf(&cli->arena, "--version %s", cli_quoted(cli, version)));
}

/* Which version is meant? @return NULL after a refusal, where nobody is there to be asked */
static const char *ask_version(struct cli *cli, const json_t *undo)
{
    const char *question = member_text(cli, undo, "question"), *lines = "";
    const char *said =
        cli_on(cli, "dry-run")
            ? NULL
            : confirm_ask(cli, arena_printf(&cli->arena, "%s\nType the version to continue: ", question));
    size_t i;
    json_t *choice;
    json_array_foreach(json_object_get(undo, "choices"), i, choice)
    {
        const char *version = member_text(cli, choice, "version");
        if (said != NULL && strcmp(said, version) == 0)
            return said;
        lines = arena_printf(&cli->arena, "%s\n  %s", lines, command_for(cli, version));
    }
    (void)cli_fail(cli, CLI_FAILED, "%s Nothing was changed", question);
    hint_say(cli, "say which version to roll back:%s", lines);
    return NULL;
}

/* Hosts are on their way back, or are back. JSON is one plan. */
static enum cli_exit print_taken_back(struct cli *cli, const json_t *undo)
{
    const json_t *rows = json_object_get(undo, "taken_back");
    const char *refused = member_text(cli, undo, "refused");
    const size_t count = cli->json && json_array_size(rows) > 0 ? 1 : json_array_size(rows);
    enum cli_exit exit = CLI_DONE;
    for (size_t i = 0; exit == CLI_DONE && i < count; i++) {
        const char *plan_id = member_text(cli, json_array_get(rows, i), "plan_id");
        json_t *plan = NULL;
        exit = cli_call(cli, "GET", arena_printf(&cli->arena, "/v1/rollouts/%s", plan_id), NULL, &plan);
        if (exit == CLI_DONE)
            print_progress(cli, plan);
        json_decref(plan);
    }
    for (size_t i = 0; i < json_array_size(rows); i++)
        wait_add(cli, WAIT_ROLLBACK, member_text(cli, json_array_get(rows, i), "plan_id"));
    if (refused[0] != '\0' && !cli->json)
        fprintf(cli->out, "Nothing else can be taken back: %s\n", refused);
    return exit;
}

static enum cli_exit undo_version(struct cli *cli, const char *artifact, const json_t *undo)
{
    const json_t *plans = json_object_get(undo, "plans");
    const char *refused = member_text(cli, undo, "refused"), *names = "";
    for (size_t i = 0; i < json_array_size(plans); i++)
        names = arena_printf(&cli->arena, "%s%s%s", names, i == 0 ? "" : ", ",
                             json_string_value(json_array_get(plans, i)));
    if (refused[0] != '\0')
        return no_way_back(cli, artifact, json_string_value(json_array_get(plans, 0)), refused);
    const char *effect = arena_printf(
        &cli->arena, "takes back %s %s (plan%s %s): %s", artifact, member_text(cli, undo, "version"),
        json_array_size(plans) == 1 ? "" : "s", names, member_text(cli, undo, "effect"));
    const enum cli_exit exit =
        cli_on(cli, "dry-run") || json_array_size(plans) > 1 ? check_rollbacks(cli, plans) : CLI_DONE;
    if (exit != CLI_DONE)
        return exit;
    if (!cli_on(cli, "dry-run"))
        return roll_back_all(cli, artifact, plans, json_string_value(json_object_get(undo, "pace")), effect);
    if (cli->json)
        json_print(cli, undo);
    else
        fprintf(cli->out, "This %s.\nNothing was changed.\n", effect);
    return CLI_DONE;
}

static enum cli_exit undo_hosts(struct cli *cli, const char *artifact, const json_t *undo)
{
    const char *version = cli_value(cli, "version"), *refused = member_text(cli, undo, "refused");
    if (json_array_size(json_object_get(undo, "plans")) > 0)
        return undo_version(cli, artifact, undo);
    if (version == NULL || refused[0] == '\0')
        return print_taken_back(cli, undo);
    (void)cli_fail(cli, CLI_FAILED, "%s", refused);
    hint_say(cli, "see which versions hosts run: autonomy fleet status");
    return CLI_FAILED;
}

static enum cli_exit run_undo(struct cli *cli)
{
    const char *artifact = cli->positional[0], *version = cli_value(cli, "version");
    json_t *plan = NULL, *undo = NULL;
    enum cli_exit exit =
        cli_call(cli, "GET", arena_printf(&cli->arena, "/v1/artifacts/%s/rollout", cli_escape(cli, artifact)),
                 NULL, &plan);
    if (exit == CLI_DONE)
        exit = find_undo(cli, artifact, version, &undo);
    if (exit != CLI_DONE)
        fputs("nothing was rolled back\n", cli->err);
    if (exit == CLI_DONE && json_is_string(json_object_get(undo, "question"))) {
        version = ask_version(cli, undo);
        json_decref(undo);
        undo = NULL;
        exit = version == NULL ? CLI_FAILED : find_undo(cli, artifact, version, &undo);
    }
    if (exit == CLI_DONE)
        exit = undo == NULL ? undo_newest(cli, artifact, plan) : undo_hosts(cli, artifact, undo);
    json_decref(undo);
    json_decref(plan);
    return exit;
}

static const struct flag with_undo[] = {
    REASON_OF_CHANGE_ROW,
    {.name = "version",
     .type = FLAG_WORD,
     .value = "VERSION",
     .help = "the bad version, not the one to return to; when absent, the one that most hosts run"},
    {.name = "despite",
     .type = FLAG_CHOICE,
     .value = "CHECK",
     .choices = "way_back",
     .help = "withdraw a version that hosts need for their own rollback"},
    PACE_ROW,
    WAVE_ROW,
    DRY_RUN_ROW,
    {0}};

const struct command rollout_undo_row = {
    .path = "rollout undo",
    .summary = "Take a bad version of an artifact back",
    .run = run_undo,
    .say = plan_say_change,
    .sets = {with_undo, with_wait, with_server_write, with_confirmed, with_output_text},
    .positional = "ARTIFACT",
    .positional_min = 1,
    .positional_max = 1,
    .needs_operator = true,
    .detail = "Rolls back all plans of the version that most hosts run, after showing which version each "
              "will return to. While hosts are still reverting, it shows the progress and changes nothing. "
              "If you might mean another version, it asks; with --yes it prints the commands to choose from "
              "instead. If no host has an agent, it rolls back the newest plan.",
    .example = "autonomy rollout undo checkout --reason \"INCIDENT: errors since 2.4.1\"",
    .mcp = {.kind = MCP_LEFT_OUT,
            .why = "what it takes back follows from what hosts run, and after a preview that may be another "
                   "version"},
};
