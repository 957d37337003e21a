/* `autonomy flags release` and `flags undo`. */
#include <jansson.h>
#include <string.h>

#include "base/archive/artifact.h"
#include "base/document/document.h"
#include "tools/autonomy/attention/wait.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/preview_token.h"
#include "tools/autonomy/cli/scope.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/flags/flags.h"
#include "tools/autonomy/rollout/release.h"

/* The declared label is the scope. Any other chooses the first hosts, as it did before there were environments. */
static enum cli_exit read_labels(struct cli *cli, json_t *body)
{
    json_t *environments = NULL, *given = json_object();
    enum cli_exit exit = scope_put_labels(cli, "labels", given, "labels");
    if (exit == CLI_DONE)
        exit = scope_put_labels(cli, "first", given, "first");
    if (exit == CLI_DONE && cli_value(cli, "labels") != NULL)
        exit = scope_read_environments(cli, &environments);
    json_t *labels = json_object();
    json_object_update(labels, json_object_get(given, "labels"));
    const char *key = json_string_value(json_object_get(environments, "label"));
    if (key != NULL && json_object_get(labels, key) != NULL) {
        json_object_set_new(body, "scope", json_pack("{s:O}", key, json_object_get(labels, key)));
        json_object_del(labels, key);
    }
    json_object_update(labels, json_object_get(given, "first"));
    if (json_object_size(labels) > 0)
        json_object_set(body, "labels", labels);
    json_decref(labels);
    json_decref(given);
    json_decref(environments);
    return exit;
}

static enum cli_exit read_change(struct cli *cli, json_t *body)
{
    const char *path = cli_value(cli, "file");
    struct document file;
    if ((path != NULL) == (cli->positional_count > 0))
        return cli_fail(cli, CLI_USAGE, "give either KEY=VALUE, or -f FILE with definitions");
    if (path == NULL) {
        flag_join_words(cli);
        json_object_set_new(body, "changes", json_array());
        return flag_read_changes(cli, json_object_get(body, "changes"));
    }
    const enum cli_exit exit = flag_file_load(cli, path, &file);
    if (exit != CLI_DONE)
        return exit;
    flag_file_keep_texts(&file);
    json_object_set(body, "file", file.json);
    document_done(&file);
    return CLI_DONE;
}

/* @param answer  of the command, or of its dry run */
static void print_start(struct cli *cli, const json_t *trial, const json_t *answer)
{
    const char *outcome = member_text(cli, answer, "outcome"), *plan_id = member_text(cli, answer, "plan_id");
    size_t i;
    json_t *item;
    flag_note_superseded(cli, answer);
    if (strcmp(outcome, "unchanged") == 0)
        fputs("The stored flags are like that already, so nothing is released.\n", cli->out);
    else if (strcmp(outcome, "runs") == 0)
        fprintf(cli->out, "%s %s has this change already, and keeps its own options.\n",
                cli->for_people ? "Release" : "Plan", plan_id);
    else
        fprintf(cli->out, "The change goes out in stages%s%s:\n",
                !*plan_id         ? ""
                : cli->for_people ? ", as release "
                                  : ", as plan ",
                plan_id);
    json_array_foreach(json_object_get(trial, "stages"), i, item) fprintf(
        cli->out, "  %-8s %s\n", member_text(cli, item, "stage_id"), member_text(cli, item, "covers"));
    json_array_foreach(json_object_get(trial, "notes"), i, item)
        fprintf(cli->out, "%s\n", printable(cli, json_string_value(item)));
    release_print_signals(cli, json_object_get(trial, "signals"));
    if (answer == trial || *plan_id)
        fputs(answer == trial ? "Nothing was changed.\n"
                              : "Ctrl-C stops following it. The release continues.\n",
              cli->out);
}

static json_t *split_if_given(struct cli *cli, const char *name)
{
    return cli_typed(cli, name) ? cli_split(cli_value(cli, name)) : NULL;
}

static enum cli_exit run_flags_release(struct cli *cli)
{
    json_t *trial = NULL, *started = NULL;
    json_t *body = json_pack("{s:s, s:o*, s:{s:I, s:o*}}", "reason", cli_value(cli, "reason"), "readers",
                             split_if_given(cli, "readers"), "guard", "prove_seconds",
                             (json_int_t)((cli_duration_ms(cli, "prove") + 999) / 1000), "despite",
                             split_if_given(cli, "despite"));
    enum cli_exit exit = read_change(cli, body);
    if (exit == CLI_DONE)
        exit = read_labels(cli, body);
    if (exit == CLI_DONE)
        exit = cli_call(cli, "POST", "/v1/flag-releases?dry_run=true", body, &trial);
    if (cli_on(cli, "dry-run") && json_array_size(json_object_get(trial, "stages")) > 0)
        json_object_set_new(trial, "signals", release_list_signals(&(struct artifact){0}, NULL));
    if (exit == CLI_DONE && member_is(cli, trial, "outcome", "starts"))
        exit = preview_token_check(cli,
                                   json_pack("[O?, O?, O?]", json_object_get(body, "changes"),
                                             json_object_get(body, "file"), json_object_get(trial, "notes")),
                                   trial);
    if (exit == CLI_DONE && !cli_on(cli, "dry-run"))
        exit = cli_call(cli, "POST", "/v1/flag-releases", body, &started);
    const char *plan_id = arena_printf(&cli->arena, "%s", member_text(cli, started, "plan_id"));
    if (exit == CLI_DONE && !cli->json)
        print_start(cli, trial, started != NULL ? started : trial);
    else if (exit == CLI_DONE && *plan_id == '\0')
        json_print(cli, started != NULL ? started : trial);
    json_decref(started);
    json_decref(trial);
    json_decref(body);
    return exit == CLI_DONE && *plan_id != '\0' ? wait_for_release(cli, plan_id, NULL) : exit;
}

static const struct flag with_flags_release[] = {
    REASON_ROW(true),
    {.name = "file",
     .type = FLAG_PATH,
     .letter = 'f',
     .value = "FILE",
     .help = "new definitions of existing flags, as for flags import"},
    {.name = "readers",
     .type = FLAG_WORD,
     .value = "ARTIFACT,...",
     .help = "the workers that judge it, besides those in `needs`; all by default"},
    {.name = "labels",
     .letter = 'l',
     .type = FLAG_WORD,
     .value = "KEY=VALUE,...",
     .help = "the environment, such as env=staging; any other label works like --first"},
    {.name = "first",
     .type = FLAG_WORD,
     .value = "KEY=VALUE,...",
     .help = "where the early stages take their hosts from; in the end, the whole environment gets it"},
    RELEASE_TIME_ROWS,
    {.name = "despite",
     .type = FLAG_WORD,
     .value = "FINDING,...",
     .help = "override withdrawn, or the freeze of this name"},
    DRY_RUN_ROW,
    PREVIEW_TOKEN_ROW,
    {0}};

const struct command flags_release_row = {
    .path = "flags release",
    .summary = "Change flags in stages; a bad value stops at its canaries",
    .run = run_flags_release,
    .sets = {with_flags_release, with_server_write, with_output_text},
    .positional = "[KEY=VALUE...]",
    .names = NAMES_CHANGES,
    .positional_max = CLI_POSITIONALS_MAX,
    .detail =
        "Stages and exit codes are those of `autonomy release`. The stored flags change only when the "
        "release completes. Any other change of one of them ends the release, and so does a kill switch.",
    .example = "autonomy flags release new-checkout=on --reason \"Pay on one page\"",
    .mcp = {.kind = MCP_CHANGES, .is_tied = true, .follows = true},
};

/* Prints what the undo would do if this is a dry run. */
static enum cli_exit preview_undo(struct cli *cli, const char *path, json_t *body)
{
    json_t *preview = NULL,
           *question = json_pack("{s:s, s:s, s:O}", "method", "POST", "path", path, "body", body);
    enum cli_exit exit = cli_call(cli, "POST", "/v1/preview", question, &preview);
    const char *text = member_text(cli, preview, "text");
    json_t *shown = json_pack("{s:b, s:s}", "dry_run", 1, "message", text);
    if (exit == CLI_DONE && json_is_false(json_object_get(preview, "allowed")))
        exit = cli_fail(cli, member_is(cli, preview, "code", "forbidden") ? CLI_DENIED : CLI_FAILED, "%s",
                        printable(cli, text));
    if (exit == CLI_DONE)
        exit = preview_token_check(cli, json_pack("[s, O?]", text, json_object_get(preview, "token")), shown);
    if (exit == CLI_DONE && cli_on(cli, "dry-run") && cli->json)
        json_print(cli, shown);
    else if (exit == CLI_DONE && cli_on(cli, "dry-run"))
        fprintf(cli->out, "%s\nNothing was changed.\n", printable(cli, text));
    json_decref(shown);
    json_decref(preview);
    json_decref(question);
    return exit;
}

static enum cli_exit run_flags_undo(struct cli *cli)
{
    const char *path = arena_printf(&cli->arena, "/v1/flags/%s/undo", cli_escape(cli, cli->positional[0])),
               *reason = cli_value(cli, "reason");
    const bool is_dry = cli_on(cli, "dry-run");
    json_t *answer = NULL, *body = json_pack("{s:s}", "reason", reason ? reason : "a dry run");
    if (cli_typed(cli, "despite"))
        json_object_set_new(body, "despite_safe_value", json_true());
    enum cli_exit exit = scope_put(cli, body);
    if (exit == CLI_DONE && (is_dry || cli_typed(cli, "preview-token")))
        exit = preview_undo(cli, path, body);
    if (exit == CLI_DONE && !is_dry)
        exit = cli_call(cli, "POST", path, body, &answer);
    json_decref(body);
    if (is_dry)
        return exit;
    if (exit != CLI_DONE || cli->json)
        return answer_print(cli, exit, answer);
    fprintf(cli->out, "%s\n", printable(cli, member_text(cli, answer, "message")));
    flag_note_superseded(cli, answer);
    json_decref(answer);
    return CLI_DONE;
}

static const struct flag with_undo[] = {REASON_OF_CHANGE_ROW,
                                        {.name = "despite",
                                         .type = FLAG_CHOICE,
                                         .value = "CHECK",
                                         .choices = "safe_value",
                                         .help = "undo even a change that has set a flag to its safe value"},
                                        FLAG_ENVIRONMENT_ROW,
                                        DRY_RUN_ROW,
                                        PREVIEW_TOKEN_ROW,
                                        {0}};

const struct command flags_undo_row = {
    .path = "flags undo",
    .summary = "Take back a flag's last change, on all hosts at once",
    .run = run_flags_undo,
    .sets = {with_undo, with_server_write, with_output_text},
    .positional = "KEY",
    .names = NAMES_FLAGS,
    .positional_min = 1,
    .positional_max = 1,
    .detail = "It rolls back the flag's running release, or else restores all flags of the last change. A "
              "second undo changes nothing.",
    .example = "autonomy flags undo new-checkout --reason \"payments fail\"",
    .mcp = {.kind = MCP_CHANGES, .is_tied = true},
};
