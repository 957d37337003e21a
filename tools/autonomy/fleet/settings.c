/* `autonomy settings`: a service's environment variables and secrets, changed on one host first. */
#include <jansson.h>
#include <string.h>

#include "base/revision.h"
#include "base/secret_name.h"
#include "tools/autonomy/attention/wait.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/scope.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/fleet/settings.h"
#include "tools/autonomy/fleet/settings_input.h"

#define SCOPE_FLAG                                                                                           \
    {.name = "labels",                                                                                       \
     .letter = 'l',                                                                                          \
     .type = FLAG_WORD,                                                                                      \
     .value = "KEY=VALUE,...",                                                                               \
     .help = "the scope: hosts that have all of these"}
#define PARALLEL_FLAG                                                                                        \
    {.name = "max-parallel",                                                                                 \
     .type = FLAG_NUMBER,                                                                                    \
     .value = "N",                                                                                           \
     .fallback = "1",                                                                                        \
     .help = "how many hosts restart at once, after the first"}
#define PROVE_FLAG(what)   {.name = "prove", .type = FLAG_DURATION, .value = "DURATION", .help = (what)}
#define DESPITE_FLAG(what) {.name = "despite", .type = FLAG_WORD, .value = "CHECK,...", .help = (what)}
#define WAIT_FLAG                                                                                            \
    {.name = "wait",                                                                                         \
     .type = FLAG_DURATION,                                                                                  \
     .optional = true,                                                                                       \
     .value = "DURATION",                                                                                    \
     .fallback = "24h",                                                                                      \
     .help = "stop following it after this time, and exit with 11"}

const char *settings_path(struct cli *cli, const char *rest)
{
    return arena_printf(&cli->arena, "/v1/settings/%s%s", cli_escape(cli, cli->positional[0]), rest);
}

enum cli_exit settings_fetch(struct cli *cli, const char *scope, json_t **out)
{
    return cli_call(cli, "GET", cli_query(cli, cli_read_path(cli, settings_path(cli, "")), "scope", scope),
                    NULL, out);
}

/* --- changes --- */

/* @param ignored  names with commas between; may be NULL */
static bool has_secrets_after(struct cli *cli, const json_t *scope, const json_t *body, const char *ignored)
{
    const json_t *value, *name;
    size_t i, j;
    json_array_foreach(json_object_get(body, "values"), i, value)
    {
        if (json_is_true(json_object_get(value, "secret")) &&
            (ignored == NULL || !args_list_has(ignored, ',', member_text(cli, value, "name"))))
            return true;
    }
    json_array_foreach(json_object_get(scope, "values"), i, value)
    {
        bool stays = json_is_true(json_object_get(value, "secret"));
        json_array_foreach(json_object_get(body, "unset"), j, name) stays &=
            !json_equal(name, json_object_get(value, "name"));
        if (stays)
            return true;
    }
    return false;
}

static bool overrides(struct cli *cli, const char *check)
{
    const char *despite = cli_value(cli, "despite");
    return despite != NULL && args_list_has(despite, ',', check);
}

static enum cli_exit refuse_empty(struct cli *cli, const json_t *scope)
{
    if (json_integer_value(json_object_get(json_object_get(scope, "hosts"), "total")) > 0 ||
        overrides(cli, "empty"))
        return CLI_DONE;
    return cli_fail(cli, CLI_FAILED,
                    "nothing was changed, because no host there has %s. Check the name and the labels "
                    "with autonomy fleet list. "
                    "If its first release there is yet to come, add --despite empty",
                    cli->positional[0]);
}

/* The command would succeed, while hosts keep running without the change.
 * @param by_name  the settings that only their names make secrets; may be NULL */
static enum cli_exit refuse_hindered(struct cli *cli, const json_t *scope, const json_t *body,
                                     const char *by_name)
{
    const bool has_others = has_secrets_after(cli, scope, body, by_name),
               has_secrets = has_others || by_name != NULL;
    bool would_plain_help = false;
    const json_t *host;
    const char *text = "";
    size_t i;
    json_array_foreach(json_object_get(json_object_get(scope, "hosts"), "hindered"), i, host)
    {
        const bool is_ahead = member_is(cli, host, "obstacle", "ahead"),
                   is_for_secrets = json_is_true(json_object_get(host, "only_for_secrets"));
        if ((!has_secrets && is_for_secrets) || (is_ahead && overrides(cli, "adopted")))
            continue;
        would_plain_help |= is_for_secrets && !has_others;
        text = arena_printf(
            &cli->arena, "%s\n  %s%s", text, voice_fill(cli, "{host_id}: {text}", host),
            is_ahead ? "; --despite adopted replaces them"
            : member_is(cli, host, "obstacle", "unfixed")
                ? arena_printf(
                      &cli->arena, ". If it belongs there:\n    autonomy fleet label %s %s --reason REASON",
                      member_text(cli, host, "host_id"), cli_quoted(cli, member_text(cli, scope, "scope")))
                : "");
    }
    if (would_plain_help)
        text =
            arena_printf(&cli->arena,
                         "%s\nBy its name, %s is a secret. Give each host its own token and fix its labels "
                         "with autonomy fleet label, or let every viewer read the value with --plain %s",
                         text, by_name, by_name);
    return text[0] == '\0'
               ? CLI_DONE
               : cli_fail(cli, CLI_FAILED, "nothing was changed, because these hosts can't take it:%s", text);
}

static const char *describe_hosts(struct cli *cli, const json_t *scope)
{
    const json_t *hosts = json_object_get(scope, "hosts");
    const uint64_t total = (uint64_t)json_integer_value(json_object_get(hosts, "total")),
                   uncounted = (uint64_t)json_integer_value(json_object_get(hosts, "uncounted"));
    if (total == 0)
        return "\nNo host there has the artifact yet, so nothing tests these values before its first "
               "release.";
    return arena_printf(&cli->arena,
                        "\nIt restarts the worker on %s. The first is watched, and returns to its old "
                        "settings if it fails.\n%s",
                        voice_count(cli, total, "host"),
                        uncounted == 0
                            ? "A value that the worker doesn't use while it is watched isn't tested."
                            : arena_printf(&cli->arena,
                                           "The worker counts no requests on %s, so a value that fails "
                                           "requests but not the probe can't be detected there.",
                                           voice_count(cli, uncounted, "host")));
}

static enum cli_exit ask_preview(struct cli *cli, const char *path, json_t *body, json_t **out)
{
    json_t *question = json_pack("{s:s, s:s, s:O}", "method", "POST", "path", path, "body", body);
    const enum cli_exit exit = cli_call(cli, "POST", "/v1/preview", question, out);
    json_decref(question);
    return exit;
}

static void mark_secret(struct cli *cli, json_t *body, const char *names, bool is_secret)
{
    json_t *value;
    size_t i;
    json_array_foreach(json_object_get(body, "values"), i, value)
    {
        if (args_list_has(names, ',', member_text(cli, value, "name")))
            json_object_set_new(value, "secret", json_boolean(is_secret));
    }
}

/* Only the node knows whether security is on: a proxy may speak TLS for a cluster without it.
 * @param by_name  becomes NULL if these settings stay plain */
static enum cli_exit hide_by_name(struct cli *cli, json_t *body, const char **by_name)
{
    json_t *preview = NULL;
    mark_secret(cli, body, *by_name, true);
    const enum cli_exit exit = ask_preview(cli, settings_path(cli, ""), body, &preview);
    if (json_is_false(json_object_get(preview, "allowed")) && member_is(cli, preview, "code", "conflict") &&
        strstr(member_text(cli, preview, "text"), SECRETS_NEED_SECURITY) != NULL) {
        mark_secret(cli, body, *by_name, false);
        *by_name = NULL;
    }
    json_decref(preview);
    return exit;
}

/* @param text  gets what the command would do  @param is_done  NULL: it is an error if there is nothing to do */
static enum cli_exit preview_change(struct cli *cli, const char *path, json_t *body, const char **text,
                                    bool *is_done)
{
    json_t *preview = NULL;
    enum cli_exit exit = ask_preview(cli, path, body, &preview);
    *text = printable(cli, member_text(cli, preview, "text"));
    if (exit == CLI_DONE && is_done != NULL && member_is(cli, preview, "code", "settings_unchanged"))
        *is_done = true;
    else if (exit == CLI_DONE && json_is_false(json_object_get(preview, "allowed")))
        exit = cli_fail(cli, member_is(cli, preview, "code", "forbidden") ? CLI_DENIED : CLI_FAILED, "%s",
                        *text);
    json_decref(preview);
    return exit;
}

static enum cli_exit say_unchanged(struct cli *cli, const char *text)
{
    if (cli->json)
        return answer_print(cli, CLI_DONE, json_pack("{s:b, s:s}", "unchanged", 1, "message", text));
    fprintf(cli->out, "Nothing was changed: %s\n", text);
    return CLI_DONE;
}

/* No preview compares secrets, so only the answer tells whether they change anything.
 * @param hosts  for a change with secrets, what follows its answer's message; else NULL */
static enum cli_exit start_change(struct cli *cli, const char *path, const json_t *body, const char *hosts)
{
    json_t *answer = NULL;
    cli->expected_code = hosts != NULL ? "settings_unchanged" : NULL;
    enum cli_exit exit = cli_call(cli, "POST", path, body, &answer);
    if (hosts != NULL && cli->expected_code == NULL)
        return say_unchanged(cli, arena_printf(&cli->arena, "the settings of %s have these values already",
                                               cli->positional[0]));
    cli->expected_code = NULL;
    if (exit == CLI_DONE && member_is(cli, answer, "restart_id", "")) { /* it has only stopped sharing */
        exit = say_unchanged(cli, printable(cli, member_text(cli, answer, "message")));
        json_decref(answer);
        return exit;
    }
    if (exit == CLI_DONE && !cli->json && hosts != NULL)
        fprintf(cli->out, "%s%s\n", printable(cli, member_text(cli, answer, "message")), hosts);
    if (exit == CLI_DONE && !cli->json)
        fputs("Ctrl-C stops following it. The change continues.\n", cli->out);
    if (exit == CLI_DONE)
        exit = wait_for_restart(cli, answer);
    json_decref(answer);
    return exit;
}

/* A preview would meet the change itself. */
static enum cli_exit repeat_change(struct cli *cli, const char *path, const json_t *body, const char *by_name)
{
    const char *labels = cli_value(cli, "labels");
    json_t *settings = NULL;
    enum cli_exit exit =
        by_name != NULL ? settings_fetch(cli, labels != NULL ? labels : "all", &settings) : CLI_DONE;
    if (exit == CLI_DONE && by_name != NULL)
        exit = refuse_hindered(cli, json_array_get(json_object_get(settings, "scopes"), 0), body, by_name);
    json_decref(settings);
    return exit == CLI_DONE ? start_change(cli, path, body, NULL) : exit;
}

/* @param labels  of the scope; may be NULL  @param out  gets what the change means for them */
static enum cli_exit check_hosts(struct cli *cli, const char *labels, const json_t *body, const char *by_name,
                                 const char **out)
{
    json_t *settings = NULL;
    enum cli_exit exit = settings_fetch(cli, text_given(labels) ? labels : "all", &settings);
    const json_t *scope = json_array_get(json_object_get(settings, "scopes"), 0);
    if (exit == CLI_DONE)
        exit = refuse_empty(cli, scope);
    if (exit == CLI_DONE)
        exit = refuse_hindered(cli, scope, body, by_name);
    if (exit == CLI_DONE)
        *out = describe_hosts(cli, scope);
    json_decref(settings);
    return exit;
}

enum cli_exit settings_check_set(struct cli *cli, const char *labels, json_t *body, const char *by_name,
                                 const char **text)
{
    const char *hosts = "";
    bool is_done = false;
    enum cli_exit exit = preview_change(cli, settings_path(cli, ""), body, text, &is_done);
    if (exit == CLI_DONE && !is_done)
        exit = check_hosts(cli, labels, body, by_name, &hosts);
    *text = arena_printf(&cli->arena, "%s%s", *text, hosts);
    return exit;
}

/* @param verb  "" for set */
static enum cli_exit make_change(struct cli *cli, const char *verb, json_t *body, const char *by_name)
{
    const char *path = settings_path(cli, verb), *labels = cli_value(cli, "labels"), *text = NULL;
    const bool is_set = verb[0] == '\0',
               is_repeat = cli_value(cli, "request-id") != NULL && !cli_on(cli, "dry-run");
    if (is_repeat)
        return repeat_change(cli, path, body, by_name);
    bool is_done = false;
    enum cli_exit exit = preview_change(cli, path, body, &text, is_set ? &is_done : NULL);
    if (is_done)
        return say_unchanged(cli, text);
    const char *hosts = "";
    if (exit == CLI_DONE && is_set)
        exit = check_hosts(cli, labels, body, by_name, &hosts);
    if (exit != CLI_DONE)
        return exit;
    const bool has_secret = has_secrets_after(cli, NULL, body, NULL); /* among its own values */
    if (has_secret && !cli_on(cli, "dry-run"))
        return start_change(cli, path, body, hosts);
    text = arena_printf(&cli->arena, "%s%s%s", text, hosts,
                        has_secret ? "\nA dry run counts every secret as changed." : "");
    if (!cli->json)
        fprintf(cli->out, "%s\n%s", text, cli_on(cli, "dry-run") ? "Nothing was changed.\n" : "");
    if (cli_on(cli, "dry-run"))
        return cli->json ? answer_print(cli, exit, json_pack("{s:b, s:s}", "dry_run", 1, "message", text))
                         : exit;
    fflush(cli->out);
    exit = is_set ? CLI_DONE
                  : confirm(cli, arena_printf(&cli->arena, "restarts workers of %s", cli->positional[0]),
                            cli->positional[0]);
    return exit == CLI_DONE ? start_change(cli, path, body, NULL) : exit;
}

static enum cli_exit run_change(struct cli *cli)
{
    const char *verb = strrchr(cli->command->path, ' ') + 1, *reason = cli_value(cli, "reason");
    const bool is_set = strcmp(verb, "set") == 0;
    const char *by_name = NULL;
    json_t *body = json_pack("{s:s, s:I}", "reason", reason != NULL ? reason : "a dry run", "max_parallel",
                             (json_int_t)cli_number(cli, "max-parallel"));
    if (cli_value(cli, "prove") != NULL)
        json_object_set_new(body, "prove_seconds",
                            json_integer((json_int_t)((cli_duration_ms(cli, "prove") + 999) / 1000)));
    if (cli_value(cli, "despite") != NULL)
        json_object_set_new(body, "despite", cli_split(cli_value(cli, "despite")));
    if (strcmp(verb, "undo") == 0 && cli_value(cli, "revision") != NULL)
        json_object_set_new(body, "revision", json_integer((json_int_t)cli_number(cli, "revision")));
    const char *services = is_set && strchr(cli->positional[0], ',') != NULL ? cli->positional[0] : NULL;
    if (services != NULL)
        cli->positional[0] = arena_text(&cli->arena, services, strcspn(services, ","));
    enum cli_exit exit =
        name_valid(cli->positional[0])
            ? scope_put_labels(cli, "labels", body, "labels")
            : cli_fail(cli, CLI_USAGE, "name the artifact first, as in: %s", cli->command->example);
    if (exit == CLI_DONE && is_set)
        exit = settings_read_input(cli, body, &by_name);
    if (exit == CLI_DONE && by_name != NULL)
        exit = hide_by_name(cli, body, &by_name);
    if (exit == CLI_DONE)
        exit = services != NULL
                   ? settings_set_shared(cli, services, body, by_name)
                   : make_change(cli, is_set ? "" : arena_printf(&cli->arena, "/%s", verb), body, by_name);
    json_decref(body);
    return exit;
}

static const struct flag with_set[] = {
    SCOPE_FLAG,
    {.name = "secret",
     .type = FLAG_PATH,
     .repeat = true,
     .value = "NAME[=@FILE]",
     .help = "a secret, read from standard input or from that file"},
    {.name = "unset",
     .type = FLAG_WORD,
     .repeat = true,
     .value = "NAME,...",
     .help = "remove these settings"},
    {.name = "from-file",
     .type = FLAG_PATH,
     .value = "FILE",
     .help = "an environment file; its values are secrets"},
    {.name = "plain",
     .type = FLAG_WORD,
     .repeat = true,
     .value = "NAME,...",
     .help = "these aren't secrets, although they are in the file, or named like DB_PASSWORD"},
    PROVE_FLAG("how long the first host must stay healthy, up to 1h; 5m when absent"),
    PARALLEL_FLAG,
    DESPITE_FLAG(
        "override: release, policy, one_per, adopted, drain, window, withdrawn, empty, shared, or a freeze "
        "by its name"),
    WAIT_FLAG,
    REASON_OF_CHANGE_ROW,
    DRY_RUN_ROW,
    {0}};

static const struct command settings_set_row = {
    .path = "settings set",
    .summary = "Change settings and secrets, one host first",
    .run = run_change,
    .sets = {with_set, with_server_write, with_output_text},
    .positional = "ARTIFACT [NAME=VALUE...]",
    .positional_min = 1,
    .positional_max = CLI_POSITIONALS_MAX,
    .needs_operator = true,
    .detail = "Settings are environment variables of the artifact's worker. What you don't name stays as it "
              "is. With security on, a name that ends like PASSWORD, SECRET, TOKEN or API_KEY is a secret. "
              "One host restarts first, and returns to its old "
              "settings if it fails. Several artifacts, with commas between, get the change one after the "
              "other, and share its secrets from then on. Exit codes: 0 completed, 1 refused, 8 rolled back, "
              "9 stopped, "
              "10 superseded, 11 still under way, or waiting for a host that can prove it.",
    .example = "autonomy settings set shop --labels env=prod POOL=20 --secret REDIS_URL=@url.txt --reason "
               "\"the new Redis\"",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "secrets must not pass through a model"},
};

static const struct flag with_undo[] = {
    SCOPE_FLAG,
    {.name = "revision",
     .type = FLAG_NUMBER,
     .value = "N",
     .help = "the one to take back; the newest when absent"},
    PROVE_FLAG("how long each host must stay healthy; 10s when absent, or as long as a rollback beside it "
               "may watch its first host"),
    PARALLEL_FLAG,
    DESPITE_FLAG("override: one_per, adopted or plain"),
    WAIT_FLAG,
    REASON_OF_CHANGE_ROW,
    DRY_RUN_ROW,
    {0}};

static const struct command settings_undo_row = {
    .path = "settings undo",
    .summary = "Take back the running or the last change of settings",
    .run = run_change,
    .sets = {with_undo, with_server_write, with_confirmed, with_output_text},
    .positional = "ARTIFACT",
    .positional_min = 1,
    .positional_max = 1,
    .needs_operator = true,
    .detail = "No freeze, policy, release, window or hold delays it. One host goes first, in case the old "
              "values no longer work. Repeating it continues an undo that has stopped, and never goes a step "
              "further back.",
    .example = "autonomy settings undo shop --labels env=prod --reason \"checkouts fail\"",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it follows the change to its end"},
};

static const struct flag with_apply[] = {
    SCOPE_FLAG,    PROVE_FLAG("how long the first host must stay healthy; 1m when absent"),
    PARALLEL_FLAG, DESPITE_FLAG("override: one_per, adopted, drain or window"),
    WAIT_FLAG,     REASON_OF_CHANGE_ROW,
    DRY_RUN_ROW,   {0}};

static const struct command settings_apply_row = {
    .path = "settings apply",
    .summary = "Restart the workers that still have older settings",
    .run = run_change,
    .sets = {with_apply, with_server_write, with_confirmed, with_output_text},
    .positional = "ARTIFACT",
    .positional_min = 1,
    .positional_max = 1,
    .needs_operator = true,
    .detail = "Hosts that were away during a change get their turn when they return. This tries again on "
              "those where the settings have failed, or that were skipped.",
    .example = "autonomy settings apply shop --labels env=prod --reason \"web-3 is fixed\"",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it follows the change to its end"},
};

/* --- what there is --- */

static void add_value_row(struct table *table, const json_t *scope, const json_t *value)
{
    struct cli *cli = table->cli;
    table_cell(table, member_text(cli, scope, "revision"));
    table_cell(table, member_text(cli, value, "name"));
    table_cell(table, json_is_true(json_object_get(value, "secret")) ? "(secret)"
                                                                     : member_text(cli, value, "value"));
}

static void add_history_row(struct table *table, const json_t *scope, const json_t *note)
{
    static const char *const members[] = {"revision", "outcome", "made_at", "made_by", "reason", "changes"};
    (void)scope;
    for (size_t i = 0; i < sizeof members / sizeof members[0]; i++)
        table_cell(table, member_text(table->cli, note, members[i]));
}

static enum cli_exit run_view(struct cli *cli)
{
    static const char *const value_names[] = {"SCOPE", "REVISION", "NAME", "VALUE", NULL};
    static const char *const history_names[] = {"SCOPE", "REVISION", "OUTCOME", "MADE",
                                                "BY",    "REASON",   "CHANGE",  NULL};
    const bool is_history = strcmp(cli->command->path, "settings history") == 0;
    const json_t *scope, *row;
    json_t *settings = NULL;
    struct table table;
    size_t i, j;
    const enum cli_exit exit = settings_fetch(cli, cli_value(cli, "labels"), &settings);
    if (exit != CLI_DONE || cli->json)
        return answer_print(cli, exit, settings);
    table_begin(&table, cli, is_history ? history_names : value_names);
    table.sentence = true;
    json_array_foreach(json_object_get(settings, "scopes"), i, scope)
    {
        json_array_foreach(json_object_get(scope, is_history ? "history" : "values"), j, row)
        {
            table_cell(&table, member_is(cli, scope, "scope", "") ? "all" : member_text(cli, scope, "scope"));
            (is_history ? add_history_row : add_value_row)(&table, scope, row);
        }
        if (!is_history && json_is_true(json_object_get(scope, "is_unfinished")))
            fprintf(cli->err, "note: %s\n",
                    voice_fill(cli,
                               "a change[ for {scope}] is unfinished, so some hosts may have other values",
                               scope));
    }
    table_print(&table, is_history ? "its settings were never changed" : "it has no settings");
    json_decref(settings);
    return exit;
}

static const struct flag with_scope[] = {SCOPE_FLAG, {0}};

static const struct command settings_show_row = {
    .path = "settings show",
    .summary = "A service's settings; of secrets, only the names",
    .run = run_view,
    .sets = {with_scope, with_server_read, with_output_text},
    .positional = "ARTIFACT",
    .positional_min = 1,
    .positional_max = 1,
    .example = "autonomy settings show shop --labels env=prod",
    .mcp = {.kind = MCP_READS},
};

static const struct command settings_history_row = {
    .path = "settings history",
    .summary = "Who changed which settings, and how it ended",
    .run = run_view,
    .sets = {with_scope, with_server_read, with_output_text},
    .positional = "ARTIFACT",
    .positional_min = 1,
    .positional_max = 1,
    .example = "autonomy settings history shop",
    .mcp = {.kind = MCP_READS},
};

const struct command *const settings_rows[] = {&settings_set_row,  &settings_undo_row,    &settings_apply_row,
                                               &settings_show_row, &settings_history_row, NULL};
