/* `autonomy fleet restart` and `fleet restarts`: an artifact's worker is restarted on its hosts, a few at a time. */
#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "tools/autonomy/attention/wait.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/scope.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/commands.h"

#define LABEL_COLUMNS 14u

static const char *restart_path(struct cli *cli, const char *rest)
{
    return arena_printf(&cli->arena, "/v1/restarts/%s%s", cli_escape(cli, cli_value(cli, "artifact")), rest);
}

static json_int_t number_of(const json_t *object, const char *member)
{
    return json_integer_value(json_object_get(object, member));
}

/* --- hosts that are named --- */

struct host_list {
    const char *state;
    const char *named, *counted; /* members of the answer */
};

static void print_hosts(struct cli *cli, const json_t *answer, const struct host_list *lists, size_t count)
{
    static const char *const names[] = {"HOST", "STATE", "DETAIL", NULL};
    struct table table;
    table_begin(&table, cli, names);
    table.sentence = true;
    for (const struct host_list *list = lists; list < lists + count; list++) {
        const json_t *hosts = json_object_get(answer, list->named), *host;
        const json_int_t more = number_of(answer, list->counted) - (json_int_t)json_array_size(hosts);
        size_t i;
        json_array_foreach(hosts, i, host)
        {
            table_cell(&table, member_text(cli, host, "host_id"));
            table_cell(&table, list->state);
            table_cell(&table, member_text(cli, host, "detail"));
        }
        if (more > 0) {
            table_cell(&table, arena_printf(&cli->arena, "and %" PRId64 " more", (int64_t)more));
            table_cell(&table, list->state);
            table_cell(&table, NULL);
        }
    }
    if (table.cell_count == 0)
        return;
    fputc('\n', cli->out);
    table_print(&table, "");
}

/* --- starting one --- */

/* @return false: it isn't KEY=VALUE,... */
static bool put_labels(struct cli *cli, json_t *body)
{
    if (cli_value(cli, "labels") == NULL)
        return true;
    json_t *pairs = cli_split(cli_value(cli, "labels")), *labels = json_object(), *pair;
    size_t i;
    json_array_foreach(pairs, i, pair)
    {
        const char *text = json_string_value(pair), *equals = strchr(text, '=');
        if (equals != NULL && equals != text)
            json_object_setn_new(labels, text, (size_t)(equals - text), json_string(equals + 1));
    }
    const bool whole = json_object_size(labels) > 0 && json_object_size(labels) == json_array_size(pairs);
    json_object_set_new(body, "labels", labels);
    json_decref(pairs);
    return whole;
}

static const char *effect_of(struct cli *cli, const json_t *trial)
{
    const json_int_t hosts = number_of(trial, "hosts"), skipped = number_of(trial, "skipped");
    const char *pace = hosts == 1 ? ""
                       : number_of(trial, "max_parallel") == 1
                           ? ", one at a time"
                           : arena_printf(&cli->arena, ": one first, then %s at a time",
                                          member_text(cli, trial, "max_parallel"));
    return arena_printf(&cli->arena, "restarts %s on %" PRId64 " host%s%s%s",
                        member_text(cli, trial, "artifact"), (int64_t)hosts, hosts == 1 ? "" : "s", pace,
                        skipped == 0 ? ""
                                     : arena_printf(&cli->arena, ", and skips %" PRId64, (int64_t)skipped));
}

static enum cli_exit refuse_nobody(struct cli *cli, const json_t *trial)
{
    const json_t *skipped = json_array_get(json_object_get(trial, "skipped_hosts"), 0);
    if (skipped != NULL)
        return cli_fail(cli, CLI_FAILED, "no host can restart \"%s\"; %s would be skipped: %s",
                        cli_value(cli, "artifact"), member_text(cli, skipped, "host_id"),
                        member_text(cli, skipped, "detail"));
    return cli_fail(cli, CLI_FAILED, "no host%s has \"%s\"; see what they have: autonomy fleet status",
                    cli_value(cli, "host")     ? " of that name"
                    : cli_value(cli, "labels") ? " with these labels"
                                               : "",
                    cli_value(cli, "artifact"));
}

static enum cli_exit show_trial(struct cli *cli, const json_t *trial)
{
    static const struct host_list lists[] = {{"restart", "first_hosts", "hosts"},
                                             {"skip", "skipped_hosts", "skipped"}};
    if (json_is_true(json_object_get(trial, "running")))
        return cli_fail(cli, CLI_FAILED, "a restart of \"%s\" is still running; wait for its end, or stop it",
                        cli_value(cli, "artifact"));
    if (cli->json) {
        json_print(cli, trial);
        return CLI_DONE;
    }
    fprintf(cli->out, "This %s. Each new worker has to run well for %s s. Nothing was changed.\n",
            effect_of(cli, trial), member_text(cli, trial, "healthy_seconds"));
    print_hosts(cli, trial, lists, sizeof lists / sizeof lists[0]);
    return CLI_DONE;
}

static enum cli_exit start_restart(struct cli *cli, const json_t *body, const json_t *trial)
{
    json_t *answer = NULL;
    enum cli_exit exit = confirm(cli, effect_of(cli, trial), cli_value(cli, "artifact"));
    if (exit == CLI_DONE)
        exit = cli_call(cli, "POST", restart_path(cli, ""), body, &answer);
    cli_give(cli, "labels",
             printable(cli, member_text(cli, answer, "scope"))); /* by which the wait finds it */
    wait_add(cli, WAIT_RESTART, member_text(cli, answer, "restart_id"));
    if (exit != CLI_DONE || cli->json)
        return answer_print(cli, exit, answer);
    fprintf(cli->out, "The cluster %s.\n", effect_of(cli, trial));
    if (!cli->wait)
        fprintf(cli->out, "Follow it: autonomy fleet restarts describe --artifact %s%s --watch\n",
                member_text(cli, answer, "artifact"), voice_fill(cli, "[ --labels {scope}]", answer));
    json_decref(answer);
    return exit;
}

static enum cli_exit run_fleet_restart(struct cli *cli)
{
    const char *reason = cli_value(cli, "reason");
    json_t *trial = NULL;
    json_t *body = json_pack("{s:s, s:I, s:I}", "reason", reason ? reason : "a dry run", "max_parallel",
                             (json_int_t)cli_number(cli, "max-parallel"), "healthy_seconds",
                             (json_int_t)((cli_duration_ms(cli, "healthy-for") + 999) / 1000));
    json_object_update_new(body, json_pack("{s:s*}", "host", cli_value(cli, "host")));
    if (cli_typed(cli, "despite"))
        json_object_set_new(body, "despite_one_per", json_true());
    enum cli_exit exit = put_labels(cli, body)
                             ? cli_call(cli, "POST", restart_path(cli, "?dry_run=true"), body, &trial)
                             : cli_fail(cli, CLI_USAGE, "--labels takes KEY=VALUE,... with each key once");
    if (json_object_get(trial, "overrides") != NULL)
        fprintf(cli->err, "warning: this overrides %s, which needs that right and raises an alert\n",
                printable(cli, member_text(cli, trial, "overrides")));
    if (exit == CLI_DONE)
        exit = number_of(trial, "hosts") == 0 ? refuse_nobody(cli, trial)
               : cli_on(cli, "dry-run")       ? show_trial(cli, trial)
                                              : start_restart(cli, body, trial);
    json_decref(trial);
    json_decref(body);
    return exit;
}

static const struct flag with_restart[] = {
    RESTART_ROW,
    {.name = "labels",
     .letter = 'l',
     .type = FLAG_WORD,
     .value = "KEY=VALUE,...",
     .help = "only hosts that have all of these"},
    {.name = "host", .type = FLAG_WORD, .names = NAMES_HOSTS, .value = "HOST", .help = "only this host"},
    {.name = "max-parallel",
     .type = FLAG_NUMBER,
     .value = "N",
     .fallback = "1",
     .help = "how many hosts restart at once, after the first; up to 256"},
    {.name = "healthy-for",
     .type = FLAG_DURATION,
     .value = "DURATION",
     .fallback = "60s",
     .help = "how long each new worker has to run well; up to 1h"},
    {.name = "despite",
     .type = FLAG_CHOICE,
     .value = "CHECK",
     .choices = "one_per",
     .help = "restart a host although another of its group is down"},
    REASON_OF_CHANGE_ROW,
    DRY_RUN_ROW,
    {0}};

static const struct command fleet_restart_row = {
    .path = "fleet restart",
    .summary = "Restart an artifact's worker, a few hosts at a time",
    .run = run_fleet_restart,
    .sets = {with_restart, with_wait, with_server_write, with_confirmed, with_output_text},
    .needs_operator = true,
    .detail = "One host goes first, then --max-parallel at a time. Each keeps its version. A host that waits "
              "for its window or its hold is restarted later, and holds up no other. The restart stops when "
              "a new worker "
              "doesn't run well. The cluster carries it out, and without --wait the command returns at once.",
    .example =
        "autonomy fleet restart --artifact checkout --max-parallel 5 --reason \"new database password\"",
    .mcp = {.kind = MCP_CHANGES},
};

/* --- those that there are --- */

static enum cli_exit run_restarts_list(struct cli *cli)
{
    static const char *const names[] = {"ARTIFACT", "PHASE",   "RESTARTED", "CURRENT",
                                        "FAILED",   "SKIPPED", "STARTED",   NULL};
    static const char *const members[] = {"artifact", "phase",   "restarted",  "current",
                                          "failed",   "skipped", "started_at", NULL};
    json_t *restarts = NULL;
    const enum cli_exit exit = cli_list(cli, cli_read_path(cli, "/v1/restarts"), 0, &restarts);
    if (exit != CLI_DONE || cli->json)
        return answer_print(cli, exit, restarts);
    for (size_t i = 0; i < json_array_size(restarts); i++) {
        json_t *row = json_array_get(restarts, i);
        json_object_set_new(row, "artifact", json_string(voice_fill(cli, "{artifact}[@{environment}]", row)));
    }
    rows_print(cli, restarts, names, members, "there has been no restart");
    json_decref(restarts);
    return exit;
}

static const struct command fleet_restarts_list_row = {
    .path = "fleet restarts list",
    .summary = "Each artifact's open or newest restart",
    .run = run_restarts_list,
    .counts = {"restart", "PHASE"},
    .sets = {with_find_artifact, with_server_read, with_watched, with_output_text},
    .example = "autonomy fleet restarts list",
    .mcp = {.kind = MCP_READS},
};

static enum cli_exit run_restarts_describe(struct cli *cli)
{
    static const struct label labels[] = {{"Artifact", "artifact", NULL},
                                          {"Phase", "phase", NULL},
                                          {"Why Stopped", "why_stopped", NULL},
                                          {"Reason", "reason", NULL},
                                          {"Started By", "started_by", NULL},
                                          {"Started At", "started_at", NULL},
                                          {"Labels", "labels", NULL},
                                          {"Max Parallel", "max_parallel", NULL},
                                          {"Healthy For", "healthy_seconds", "s"},
                                          {"Restarted", "restarted", NULL},
                                          {"Failed", "failed", NULL},
                                          {"Skipped", "skipped", NULL},
                                          {"Id", "restart_id", NULL}};
    static const struct host_list lists[] = {{"current", "current_hosts", "current"},
                                             {"failed", "failed_hosts", "failed"},
                                             {"skipped", "skipped_hosts", "skipped"}};
    json_t *answer = NULL;
    const enum cli_exit exit =
        cli_call(cli, "GET",
                 cli_query(cli, scope_query(cli, cli_read_path(cli, restart_path(cli, ""))), "restart_id",
                           cli_value(cli, "id")),
                 NULL, &answer);
    if (exit != CLI_DONE || cli->json)
        return answer_print(cli, exit, answer);
    if (json_object_size(json_object_get(answer, "labels")) == 0)
        json_object_del(answer, "labels");
    if (voice_say(cli, answer))
        fputc('\n', cli->out);
    /* A pipe gets the released lines, which lack the id. */
    labels_print(cli, answer, "", LABEL_COLUMNS, labels, sizeof labels / sizeof labels[0] - !cli->for_people);
    print_hosts(cli, answer, lists, sizeof lists / sizeof lists[0]);
    json_decref(answer);
    return exit;
}

static const struct command fleet_restarts_describe_row = {
    .path = "fleet restarts describe",
    .summary = "A restart's progress, with waiting and failed hosts",
    .run = run_restarts_describe,
    .says = "The restart of {artifact}[ in {environment}] is {phase}: {restarted} restarted, {failed} "
            "failed, {skipped} skipped.",
    .sets = {with_restart_only, with_server_read, with_watched, with_output_text},
    .example = "autonomy fleet restarts describe --artifact checkout --watch",
    .mcp = {.kind = MCP_READS},
};

static enum cli_exit run_restarts_verb(struct cli *cli)
{
    const char *verb = arena_printf(&cli->arena, "/%s", strrchr(cli->command->path, ' ') + 1);
    json_t *answer = NULL, *body = json_pack("{s:s, s:s*}", "reason", cli_value(cli, "reason"), "restart_id",
                                             cli_value(cli, "id"));
    enum cli_exit exit = scope_put(cli, body);
    if (exit == CLI_DONE)
        exit = cli_call(cli, "POST", restart_path(cli, verb), body, &answer);
    json_decref(body);
    return answer_print(cli, exit, answer);
}

static const struct command fleet_restarts_stop_row = {
    .path = "fleet restarts stop",
    .summary = "Keep further hosts from restarting",
    .run = run_restarts_verb,
    .says = "The restart of {artifact}[ for {scope}] is {phase}.",
    .sets = {with_restart_only, with_reason_must, with_server_write, with_output_text},
    .needs_operator = true,
    .detail = "Hosts that have already begun will finish. You can resume it later, or start another restart "
              "in its place.",
    .example = "autonomy fleet restarts stop --artifact checkout --reason \"the password is wrong\"",
    .mcp = {.kind = MCP_CHANGES, .look = &fleet_restarts_describe_row},
};

static const struct command fleet_restarts_resume_row = {
    .path = "fleet restarts resume",
    .summary = "Continue a restart that has stopped",
    .run = run_restarts_verb,
    .says = "The restart of {artifact}[ for {scope}] is {phase}.",
    .sets = {with_restart_only, with_reason_must, with_server_write, with_output_text},
    .needs_operator = true,
    .detail = "Hosts that have had their turn get no second one, including those that failed. Resuming also "
              "overrides what has stopped it, except for a freeze or one_per; autonomy status says what that "
              "may cost.",
    .example = "autonomy fleet restarts resume --artifact checkout --reason \"web-3 is fixed\"",
    .mcp = {.kind = MCP_CHANGES, .look = &fleet_restarts_describe_row},
};

const struct command *const restarts_rows[] = {&fleet_restart_row,           &fleet_restarts_list_row,
                                               &fleet_restarts_describe_row, &fleet_restarts_stop_row,
                                               &fleet_restarts_resume_row,   NULL};
