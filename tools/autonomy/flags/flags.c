/* `autonomy flags`. A value's type is the flag's, so it is looked up before a text is turned into JSON. */
#include <jansson.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/schema/schema.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/scope.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/client/user_identity.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/flags/flags.h"

/* Fuzzed by: cli */

static const char *key_path(struct cli *cli, const char *key, const char *rest)
{
    return arena_printf(&cli->arena, "/v1/flags/%s%s", cli_escape(cli, key), rest);
}

struct json_t *flag_truth(const char *word)
{
    static const char *const words[] = {"true", "false", "yes", "no", "on", "off"};
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        if (strcasecmp(word, words[i]) == 0)
            return json_boolean(i % 2 == 0);
    return NULL;
}

struct json_t *flag_read_aside(struct cli *cli, const char *path, const char *purpose)
{
    struct cluster_client *client = cli_client(cli);
    struct cluster_answer answer;
    if (client == NULL)
        return NULL;
    cluster_client_send(client, "GET", path, NULL, &answer);
    progress_wipe(&cli->progress);
    json_t *json = answer.exit == CLI_DONE ? json_incref(answer.json) : NULL;
    if (json == NULL)
        fprintf(cli->err, "note: can't read %s: %s\n", purpose, printable(cli, answer.message));
    cluster_answer_done(&answer);
    return json;
}

void flag_note_superseded(struct cli *cli, const struct json_t *answer)
{
    const char *plan_id = member_text(cli, answer, "superseded_plan");
    if (*plan_id)
        fprintf(cli->err, "note: this has ended release %s; its other flags keep their stored values\n",
                printable(cli, plan_id));
}

static void note_needs(struct cli *cli, const json_t *flag)
{
    if (json_object_get(json_object_get(flag, "definition"), "needs") == NULL)
        return;
    json_t *hosts = flag_read_aside(cli, key_path(cli, member_text(cli, flag, "key"), "/hosts"),
                                    "which hosts meet its needs");
    if (*member_text(cli, hosts, "message"))
        fprintf(cli->err, "%s\n", printable(cli, member_text(cli, hosts, "message")));
    json_decref(hosts);
}

/* --- for people --- */

static const char *show_value(struct cli *cli, const json_t *flag, const char *member)
{
    const json_t *value = json_object_get(flag, member);
    return value != NULL ? json_value_text(cli, value) : "unknown";
}

static bool is_set(const json_t *flag)
{
    return json_object_get(flag, "stored") != NULL && !json_is_null(json_object_get(flag, "stored"));
}

static bool is_held(struct cli *cli, const json_t *flag)
{
    return *member_text(cli, flag, "switch") && !member_is(cli, flag, "key", "DISABLE_NEW");
}

static const char *say_source(struct cli *cli, const json_t *flag)
{
    if (is_held(cli, flag))
        return voice_fill(cli, "held by kill switch {switch}", flag);
    if (member_is(cli, flag, "key", "DISABLE_NEW"))
        return "the kill switch for all flags";
    if (member_is(cli, flag, "follows", "true") && !member_is(cli, flag, "has_own_definition", "true"))
        return voice_fill(cli, "as in production[, since its own definition has another `{set_aside}`]",
                          flag);
    if (is_set(flag))
        return voice_fill(cli, "set[ by {changed_by}][ at {changed_at}]", flag);
    if (json_object_size(json_object_get(json_object_get(flag, "definition"), "targeting")) > 0)
        return "unless a targeting rule matches";
    return member_is(cli, flag, "reason", "DISABLED") ? "disabled" : "its default";
}

/* The values that other environments have of their own, each between `lead` and `end`. */
static const char *say_environments(struct cli *cli, const json_t *flag, const char *lead, const char *end)
{
    const char *text = "", *name;
    json_t *own;
    json_object_foreach(json_object_get(flag, "environments"), name, own)
    {
        const char *state =
            is_set(own) ? arena_printf(&cli->arena, " it is set to %s", show_value(cli, own, "stored"))
            : member_is(cli, own, "has_own_definition", "true")
                ? " it has its own definition"
                : voice_fill(cli, "[ its own definition doesn't count, since it has another `{set_aside}`]",
                             own);
        text = arena_printf(
            &cli->arena, "%s%s%s%s%s%s", text, lead, printable(cli, name), state,
            voice_fill(cli, *state ? "[, and {staged_by} is changing it]" : "[, {staged_by} is changing it]",
                       own),
            end);
    }
    return text;
}

static const char *say_flag(struct cli *cli, const json_t *flag)
{
    return arena_printf(
        &cli->arena, "Flag %s is %s%s (%s).%s%s%s", member_text(cli, flag, "key"),
        show_value(cli, flag, "value"), voice_fill(cli, "[ in {environment}]", flag), say_source(cli, flag),
        is_held(cli, flag) && is_set(flag)
            ? arena_printf(&cli->arena, " After the reset it will be %s.", show_value(cli, flag, "stored"))
            : "",
        voice_fill(cli, "[ Release {staged_by} is changing it.]", flag),
        say_environments(cli, flag, " In ", "."));
}

static bool is_runbook_flag(struct cli *cli, const json_t *flag)
{
    return member_is(cli, flag, "built_in", "true") && !member_is(cli, flag, "key", "DISABLE_NEW");
}

static void print_flag(struct cli *cli, const json_t *flag)
{
    static const struct label labels[] = {
        {"About", "description", NULL},    {"Type", "type", NULL},
        {"Default", "default", NULL},      {"Safe", "safe", NULL},
        {"Version", "version", NULL},      {"Reason", "change_reason", NULL},
        {"Definition", "definition", NULL}};
    voice_print(cli, 0, say_flag(cli, flag));
    if (is_runbook_flag(cli, flag))
        voice_print(
            cli, 0,
            "It is built in for the kill-switch runbook, and has no effect unless your programs read it.");
    fputc('\n', cli->out);
    for (size_t i = 0; i < sizeof labels / sizeof labels[0]; i++)
        if (*member_text(cli, flag, labels[i].member))
            labels_print(cli, flag, "", 10, &labels[i], 1);
}

static void print_flags(struct cli *cli, const json_t *flags)
{
    static const char *const names[] = {"FLAG", "VALUE", "WHY", NULL};
    const bool shows_all = cli_on(cli, "all") || cli_on(cli, "find");
    size_t hidden = 0, held = 0;
    struct table table;
    table_begin(&table, cli, names);
    for (size_t i = 0; i < json_array_size(flags); i++) {
        const json_t *flag = json_array_get(flags, i);
        if (!shows_all && is_runbook_flag(cli, flag) && member_is(cli, flag, "version", "1") &&
            !*member_text(cli, flag, "staged_by") && json_object_get(flag, "environments") == NULL) {
            hidden++;
            continue;
        }
        held += is_held(cli, flag);
        table_cell(&table, member_text(cli, flag, "key"));
        table_cell(&table, show_value(cli, flag, "value"));
        table_cell(&table, arena_printf(&cli->arena, "%s%s%s", say_source(cli, flag),
                                        voice_fill(cli, "[; {staged_by} is changing it]", flag),
                                        say_environments(cli, flag, "; in ", "")));
    }
    fprintf(cli->out, "%s, %zu held by a kill switch.\n\n",
            voice_count(cli, json_array_size(flags) - hidden, "flag"), held);
    table_print(&table, "no flags");
    if (hidden > 0)
        fprintf(cli->out, "\n--all also shows %s that you have never changed.\n",
                voice_count(cli, hidden, "built-in flag"));
}

/* --- the commands --- */

static enum cli_exit run_flags_list(struct cli *cli)
{
    static const char *const names[] = {"KEY",     "TYPE",   "VALUE",  "STORED",
                                        "VERSION", "REASON", "SWITCH", NULL};
    static const char *const members[] = {"key",     "type",   "value",  "stored",
                                          "version", "reason", "switch", NULL};
    json_t *flags = NULL;
    enum cli_exit exit = cli_list(cli, scope_query(cli, cli_read_path(cli, "/v1/flags")), 0, &flags);
    if (exit == CLI_DONE && cli->json)
        json_print(cli, flags);
    else if (exit == CLI_DONE && cli->for_people)
        print_flags(cli, flags);
    else if (exit == CLI_DONE)
        rows_print(cli, flags, names, members, "no flags");
    json_decref(flags);
    return exit;
}

static const struct flag with_flags_list[] = {
    {.name = "all",
     .type = FLAG_SWITCH,
     .help = "on a terminal, also show built-in flags that were never changed"},
    FLAG_ENVIRONMENT_ROW,
    {0}};

const struct command flags_list_row = {
    .path = "flags list",
    .summary = "All flags and their current values",
    .run = run_flags_list,
    .sets = {with_flags_list, with_find, with_server_read, with_watched, with_output_text},
    .detail = "CONSENSUS_ENGINE, PROMPT_MODE, RESEARCH_LAYER and SANDBOX_MODE are built in for the "
              "kill-switch runbook. They have no effect unless your programs read them.",
    .example = "autonomy flags list",
    .mcp = {.kind = MCP_READS},
};

static enum cli_exit run_flags_get(struct cli *cli)
{
    json_t *flag = NULL;
    enum cli_exit exit = cli_call(
        cli, "GET", scope_query(cli, cli_read_path(cli, key_path(cli, cli->positional[0], ""))), NULL, &flag);
    note_needs(cli, flag);
    if (exit != CLI_DONE || !cli->for_people)
        return answer_print(cli, exit, flag);
    print_flag(cli, flag);
    json_decref(flag);
    return exit;
}

static const struct flag with_environment[] = {FLAG_ENVIRONMENT_ROW, {0}};

const struct command flags_get_row = {
    .path = "flags get",
    .summary = "One flag",
    .run = run_flags_get,
    .sets = {with_environment, with_server_read, with_watched, with_output_text},
    .positional = "KEY",
    .names = NAMES_FLAGS,
    .positional_min = 1,
    .positional_max = 1,
    .example = "autonomy flags get NEW_CART",
    .mcp = {.kind = MCP_READS},
};

/* @return NULL: it is no value of that type. "1" and "0" go to a bool flag as they are. */
static json_t *literal_value(const char *type, const char *text)
{
    struct error error = {0};
    json_t *value = NULL;
    bool digit = strcmp(type, "bool") == 0 && (strcmp(text, "1") == 0 || strcmp(text, "0") == 0);
    if (digit || strcmp(type, "string") == 0)
        value = json_string(text);
    else if (json_parse(span_text(text), &value, &error) != ERROR_OK)
        value = NULL;
    bool fits = strcmp(type, "bool") == 0      ? json_is_boolean(value) || json_is_string(value)
                : strcmp(type, "integer") == 0 ? json_is_integer(value)
                : strcmp(type, "object") == 0  ? json_is_object(value)
                                               : value != NULL;
    if (fits)
        return value;
    json_decref(value);
    return NULL;
}

static const char *variant_names(struct cli *cli, json_t *variants)
{
    const char *names = "", *name;
    json_t *value;
    json_object_foreach(variants, name, value) names =
        arena_printf(&cli->arena, "%s%s%s", names, *names ? ", " : "; or a variant: ", printable(cli, name));
    return names;
}

/* A value of that type, else a variant's name, else a word for true or false. @return NULL after a sentence */
static json_t *typed_value(struct cli *cli, const char *key, const char *type, json_t *variants,
                           const char *text)
{
    json_t *value = literal_value(type, text), *variant = json_object_get(variants, text);
    if (json_is_string(variant) && !json_equal(variant, value))
        fprintf(cli->err, "note: %s takes \"%s\" literally; the variant of that name has the value \"%s\"\n",
                key, text, printable(cli, json_string_value(variant)));
    if (value == NULL)
        value = json_incref(variant);
    if (value == NULL && strcmp(type, "bool") == 0)
        value = flag_truth(text);
    if (value != NULL)
        return value;
    cli_fail(cli, CLI_USAGE, "%s is of type %s; \"%s\" is not", key, type, text);
    hint_say(cli, "give %s%s",
             strcmp(type, "bool") == 0      ? "true, false, 1 or 0"
             : strcmp(type, "integer") == 0 ? "a whole number"
             : strcmp(type, "number") == 0  ? "a number"
                                            : "a JSON object, in single quotes: '{\"a\": 1}'",
             variant_names(cli, variants));
    return NULL;
}

static bool is_undefined(struct cli *cli, struct cluster_client *client, const char *key)
{
    struct cluster_answer answer;
    cluster_client_send(client, "GET", key_path(cli, key, ""), NULL, &answer);
    const bool undefined = strcmp(answer.code, "flag_not_found") == 0;
    cluster_answer_done(&answer);
    return undefined;
}

/* Asks for the flag's type, and reads the text as that. */
static enum cli_exit read_change(struct cli *cli, const char *key, const char *text, json_t **value)
{
    json_t *flag = NULL;
    struct cluster_client *client = cli_client(cli);
    if (client == NULL)
        return CLI_USAGE;
    if (strcmp(key, "ROLLBACK_ERROR_THRESHOLD") == 0 && is_undefined(cli, client, key)) {
        *value = json_string(text); /* the cluster defines it as a string flag */
        return CLI_DONE;
    }
    enum cli_exit exit = cli_call(cli, "GET", key_path(cli, key, ""), NULL, &flag);
    if (exit != CLI_DONE)
        return exit;
    json_t *variants = json_object_get(json_object_get(flag, "definition"), "variants");
    *value = typed_value(cli, key, member_text(cli, flag, "type"), variants, text);
    json_decref(flag);
    return *value ? CLI_DONE : CLI_USAGE;
}

enum cli_exit flag_read_changes(struct cli *cli, json_t *changes)
{
    for (uint32_t i = 0; i < cli->positional_count; i++) {
        const char *text = cli->positional[i], *equals = strchr(text, '=');
        json_t *value = NULL;
        if (!equals || equals == text)
            return cli_fail(cli, CLI_USAGE, "\"%s\" is no KEY=VALUE", text);
        const char *key = arena_text(&cli->arena, text, (size_t)(equals - text));
        if (strcmp(key, "DISABLE_NEW") == 0 && !cli_value(cli, "operator") && !user_identity_is_proven(NULL))
            return cli_fail(
                cli, CLI_USAGE,
                "DISABLE_NEW is a kill switch: --operator you@example.com, or set AUTONOMY_OPERATOR");
        enum cli_exit exit = read_change(cli, key, equals + 1, &value);
        if (exit != CLI_DONE)
            return exit;
        json_array_append_new(changes, json_pack("{s:s, s:o}", "key", key, "value", value));
    }
    return CLI_DONE;
}

static enum cli_exit send_changes(struct cli *cli, json_t *changes, json_t **answer)
{
    json_t *reason = json_string(cli_value(cli, "reason"));
    json_t *first = json_array_get(changes, 0);
    if (cli_typed(cli, "expected-version"))
        json_object_set_new(first, "expected_version",
                            json_integer((json_int_t)cli_number(cli, "expected-version")));
    const bool is_one = json_array_size(changes) == 1;
    const char *path =
        is_one ? key_path(cli, json_string_value(json_object_get(first, "key")), "") : "/v1/flags";
    json_t *body = is_one ? json_incref(first) : json_pack("{s:O}", "changes", changes);
    json_object_del(body, "key");
    json_object_set_new(body, "reason", reason);
    enum cli_exit exit = scope_put(cli, body);
    if (exit == CLI_DONE)
        exit = cli_call(cli, is_one ? "PUT" : "POST", path, body, answer);
    json_decref(body);
    return exit;
}

static bool is_safe_change(struct cli *cli, const json_t *change)
{
    const char *key = member_text(cli, change, "key"), *digit = member_text(cli, change, "value");
    json_t *flag = flag_read_aside(cli, key_path(cli, key, ""), "its safe value");
    const json_t *safe = json_object_get(flag, "safe");
    const bool is_safe = strcmp(key, "DISABLE_NEW") == 0 ||
                         json_equal(safe, json_object_get(change, "value")) ||
                         (json_is_boolean(safe) && strcmp(digit, json_is_true(safe) ? "1" : "0") == 0);
    json_decref(flag);
    return is_safe;
}

/* A forgotten --labels means production. Scripts aren't asked, and neither is someone who turns a flag off in a hurry. */
static enum cli_exit confirm_production(struct cli *cli, const json_t *changes)
{
    json_t *environments = NULL;
    bool is_safe = true;
    if (cli_value(cli, "labels") != NULL || !isatty(STDIN_FILENO))
        return CLI_DONE;
    enum cli_exit exit = scope_read_environments(cli, &environments);
    const char *name = json_string_value(json_array_get(json_object_get(environments, "names"), 0));
    for (size_t i = 0; name != NULL && is_safe && i < json_array_size(changes); i++)
        is_safe = is_safe_change(cli, json_array_get(changes, i));
    if (!is_safe)
        exit = confirm(
            cli,
            arena_printf(&cli->arena, "changes %s at once; --labels %s=NAME chooses another environment",
                         printable(cli, name), printable(cli, member_text(cli, environments, "label"))),
            name);
    json_decref(environments);
    return exit;
}

static void print_changes(struct cli *cli, const json_t *answer)
{
    static const char *const names[] = {"KEY", "VALUE", "VERSION", NULL};
    static const char *const members[] = {"key", "value", "version", NULL};
    const json_t *changes = json_object_get(answer, "changes");
    if (changes && cli->for_people)
        fprintf(cli->out, "%zu flags are set.\n\n", json_array_size(changes));
    if (changes)
        rows_print(cli, changes, names, members, NULL);
    else if (!voice_say(cli, answer))
        object_print(cli, answer);
}

/* Not in `flags set new_pay --reason turn off`. */
static bool words_are_adjacent(const struct cli *cli)
{
    for (uint32_t i = 1; i < cli->argument_count; i++)
        if (cli->arguments[i] == cli->positional[1])
            return cli->arguments[i - 1] == cli->positional[0];
    return false;
}

void flag_join_words(struct cli *cli)
{
    if (cli->positional_count == 2 && words_are_adjacent(cli) && !strchr(cli->positional[0], '=') &&
        !strchr(cli->positional[1], '=')) { /* KEY VALUE */
        cli->positional[0] = arena_printf(&cli->arena, "%s=%s", cli->positional[0], cli->positional[1]);
        cli->positional_count = 1;
    }
}

static enum cli_exit run_flags_set(struct cli *cli)
{
    json_t *changes = json_array(), *answer = NULL;
    flag_join_words(cli);
    if (cli_typed(cli, "expected-version") && cli->positional_count > 1) {
        json_decref(changes);
        return cli_fail(cli, CLI_USAGE, "--expected-version goes with one flag, not with %u",
                        cli->positional_count);
    }
    enum cli_exit exit = flag_read_changes(cli, changes);
    if (exit == CLI_DONE)
        exit = confirm_production(cli, changes);
    if (exit == CLI_DONE)
        exit = send_changes(cli, changes, &answer);
    if (exit == CLI_DONE && cli->json)
        json_print(cli, answer);
    else if (exit == CLI_DONE)
        print_changes(cli, answer);
    flag_note_superseded(cli, answer);
    note_needs(cli, answer);
    json_decref(answer);
    json_decref(changes);
    return exit;
}

static const struct flag with_flags_set[] = {
    REASON_ROW(true),
    {.name = "expected-version",
     .type = FLAG_NUMBER,
     .value = "N",
     .help = "refuse if the flag is no longer at this version (one flag only)"},
    FLAG_ENVIRONMENT_ROW,
    {0}};

const struct command flags_set_row = {
    .path = "flags set",
    .summary = "Set one flag, or several at once",
    .run = run_flags_set,
    .say = say_flag,
    .sets = {with_flags_set, with_server_write, with_confirmed, with_output_text},
    .positional = "KEY=VALUE...",
    .names = NAMES_CHANGES,
    .positional_min = 1,
    .positional_max = CLI_POSITIONALS_MAX,
    .detail = "All of them are set, or none. One flag may also be given as KEY VALUE: flags set new_pay off. "
              "Unless the flag holds strings, VALUE may be the name of a variant. DISABLE_NEW=1 activates "
              "that kill switch.",
    .example = "autonomy flags set NEW_CART=on CART_LIMIT=50 --reason \"trial\"",
    .mcp = {.kind = MCP_CHANGES, .look = &flags_list_row},
};

static enum cli_exit run_flags_define(struct cli *cli)
{
    const char *key = cli->positional[0], *type = cli_value(cli, "type");
    json_t *fallback = typed_value(cli, key, type, NULL, cli_value(cli, "default"));
    json_t *safe = fallback ? typed_value(cli, key, type, NULL, cli_value(cli, "safe")) : NULL;
    json_t *answer = NULL;
    if (!safe) {
        json_decref(fallback);
        return CLI_USAGE;
    }
    json_t *body =
        json_pack("{s:s, s:o, s:o, s:s*, s:s*}", "type", type, "default", fallback, "safe", safe,
                  "description", cli_value(cli, "description"), "reason", cli_value(cli, "reason"));
    enum cli_exit exit = cli_call(cli, "PUT", key_path(cli, key, "/definition"), body, &answer);
    json_decref(body);
    return answer_print(cli, exit, answer);
}

static const struct flag with_flags_define[] = {
    {.name = "type",
     .type = FLAG_CHOICE,
     .required = true,
     .value = "TYPE",
     .choices = "bool|string|integer|object",
     .help = "the type of its values, which are never converted"},
    {.name = "default",
     .blank = true,
     .type = FLAG_SENTENCE,
     .required = true,
     .value = "VALUE",
     .help = "the value while nothing is set"},
    {.name = "safe",
     .blank = true,
     .type = FLAG_SENTENCE,
     .required = true,
     .value = "VALUE",
     .help = "the value while a kill switch is active"},
    {.name = "description", .type = FLAG_SENTENCE, .loose = true, .value = "TEXT", .help = "what it does"},
    {.name = "reason",
     .type = FLAG_SENTENCE,
     .loose = true,
     .value = "REASON",
     .help = "why, for the record; required if the flag already exists"},
    {0}};

static const struct command flags_define_row = {
    .path = "flags define",
    .summary = "Create a flag, or change its definition",
    .run = run_flags_define,
    .say = say_flag,
    .sets = {with_flags_define, with_server_write, with_output_text},
    .positional = "KEY",
    .names = NAMES_FLAGS,
    .positional_min = 1,
    .positional_max = 1,
    .detail = "Changing an existing flag requires --reason and --operator. Its safe value can't change while "
              "a kill switch is active for it.",
    .example = "autonomy flags define NEW_CART --type bool --default false --safe false",
    .mcp = {.kind = MCP_CHANGES, .look = &flags_list_row},
};

static json_t *removal(struct cli *cli)
{
    json_t *body = json_pack("{s:s}", "reason", cli_value(cli, "reason"));
    if (cli_typed(cli, "expected-version"))
        json_object_set_new(body, "expected_version",
                            json_integer((json_int_t)cli_number(cli, "expected-version")));
    return body;
}

static enum cli_exit remove_at(struct cli *cli, const char *rest)
{
    json_t *body = removal(cli), *answer = NULL;
    enum cli_exit exit = scope_put(cli, body);
    if (exit == CLI_DONE)
        exit = cli_call(cli, "DELETE", key_path(cli, cli->positional[0], rest), body, &answer);
    json_decref(body);
    return answer_print(cli, exit, answer);
}

static enum cli_exit run_flags_unset(struct cli *cli)
{
    return remove_at(cli, "/value");
}

static const struct flag with_flags_remove[] = {REASON_ROW(true),
                                                {.name = "expected-version",
                                                 .type = FLAG_NUMBER,
                                                 .value = "N",
                                                 .help = "refuse if the flag is no longer at this version"},
                                                {0}};

const struct command flags_unset_row = {
    .path = "flags unset",
    .summary = "Return a flag to its default, or an environment to production's value",
    .run = run_flags_unset,
    .say = say_flag,
    .sets = {with_flags_remove, with_environment, with_server_write, with_output_text},
    .positional = "KEY",
    .names = NAMES_FLAGS,
    .positional_min = 1,
    .positional_max = 1,
    .example = "autonomy flags unset NEW_CART --reason \"the trial is over\"",
    .mcp = {.kind = MCP_CHANGES, .look = &flags_get_row},
};

static enum cli_exit run_flags_delete(struct cli *cli)
{
    const char *key = cli->positional[0];
    if (cli_typed(cli, "labels") && !text_given(cli_value(cli, "labels")))
        return cli_fail(cli, CLI_USAGE, "--labels is empty; name an environment, such as env=staging");
    if (cli_typed(cli, "labels")) /* flags undo brings it back */
        return remove_at(cli, "");
    enum cli_exit exit = confirm(
        cli,
        arena_printf(&cli->arena, "deletes flag \"%s\" for good, with its values in all environments", key),
        key);
    return exit == CLI_DONE ? remove_at(cli, "") : exit;
}

static const char *say_deleted(struct cli *cli, const json_t *answer)
{
    return voice_fill(cli,
                      cli_typed(cli, "labels") ? "There, flag {key} has production's definition."
                                               : "Flag {key} is deleted.",
                      answer);
}

static const struct flag with_own_definition[] = {
    ENVIRONMENT_ROW("only delete this environment's own definition, such as env=staging"), {0}};

static const struct command flags_delete_row = {
    .path = "flags delete",
    .summary = "Delete a flag for good",
    .run = run_flags_delete,
    .say = say_deleted,
    .sets = {with_flags_remove, with_own_definition, with_server_write, with_confirmed, with_output_text},
    .positional = "KEY",
    .names = NAMES_FLAGS,
    .positional_min = 1,
    .positional_max = 1,
    .needs_operator = true,
    .detail = "Refused while a kill switch names the flag or is active for it. Programs that still ask for "
              "the flag get an error, so make sure that none does. If you define it again later, its version "
              "numbers continue.",
    .example = "autonomy flags delete NWE_CART --reason \"a typing error\"",
    .mcp = {.kind = MCP_CHANGES, .look = &flags_get_row},
};

const struct command *const flags_rows[] = {&flags_list_row,
                                            &flags_watch_row,
                                            &flags_get_row,
                                            &flags_release_row,
                                            &flags_undo_row,
                                            &flags_set_row,
                                            &flags_define_row,
                                            &flags_import_row,
                                            &flags_export_row,
                                            &flags_evaluate_row,
                                            &flags_unset_row,
                                            &flags_delete_row,
                                            NULL};
