/* `autonomy flags evaluate`. A command line has only texts, and a rule that looks for "99999" in a list doesn't
 * find the number. So an attribute gets the type of what the flag's rule compares it with. */
#include <jansson.h>
#include <string.h>

#include "base/document/document.h"
#include "base/schema/json_lenient.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/scope.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/flags/flags.h"

/* Not fuzzed. Input: an attribute that its user types; the reader has the target json */

/* --- what a rule compares an attribute with --- */

/* {"var": NAME}, or with a default: {"var": [NAME, ...]} */
static bool reads_attribute(const json_t *rule, const char *name)
{
    const json_t *path = json_object_get(rule, "var");
    const char *text = json_string_value(json_is_array(path) ? json_array_get(path, 0) : path);
    return text != NULL && strcmp(text, name) == 0;
}

static bool is_one_of(const char *word, const char *const *words)
{
    while (*words != NULL && strcmp(*words, word) != 0)
        words++;
    return *words != NULL;
}

/* Of an operation with the attribute among its arguments. One that takes texts adds an empty one. */
static void add_operands(const char *operation, const json_t *arguments, json_t *out)
{
    static const char *const of_texts[] = {"starts_with", "ends_with",  "sem_ver", "substr",
                                           "cat",         "fractional", NULL};
    static const char *const comparing[] = {"==", "!=", "===", "!==", "<", "<=", ">", ">=", "in", NULL};
    json_t *argument;
    size_t i;
    if (is_one_of(operation, of_texts))
        json_array_append_new(out, json_string(""));
    if (!is_one_of(operation, comparing))
        return;
    json_array_foreach(arguments, i, argument)
    {
        if (json_is_array(argument))
            json_array_extend(out, argument);
        else
            json_array_append(out, argument);
    }
}

static void find_operands(json_t *rule, const char *name, json_t *out)
{
    const char *key;
    json_t *part;
    size_t i;
    json_array_foreach(rule, i, part) find_operands(part, name, out);
    json_object_foreach(rule, key, part)
    {
        bool reads = false;
        for (i = 0; i < json_array_size(part); i++)
            reads = reads || reads_attribute(json_array_get(part, i), name);
        if (reads)
            add_operands(key, part, out);
        find_operands(part, name, out);
    }
}

/* --- the context --- */

struct asking {
    struct cli *cli;
    bool has_read;
    json_t *flag; /* as the API shows it; NULL: it isn't needed, or can't be read */
};

static json_t *operands_of(struct asking *self, const char *name)
{
    struct cli *cli = self->cli;
    json_t *operands = json_array();
    if (!self->has_read)
        self->flag = flag_read_aside(
            cli,
            arena_printf(&cli->arena, "/v1/flags/%s?consistency=stale", cli_escape(cli, cli->positional[0])),
            "the flag's rule, which says whether an attribute is a text");
    self->has_read = true;
    json_t *definition = json_object_get(self->flag, "definition");
    find_operands(json_object_get(definition, "targeting"), name, operands);
    find_operands(json_object_get(definition, "$evaluators"), name, operands);
    return operands;
}

/* An operand that reads the same decides; else any text among them. Without one it is what it looks like. */
static json_t *typed_attribute(struct asking *self, const char *name, const char *text)
{
    struct error error = {0};
    json_t *literal = NULL, *operand;
    if (strcmp(name, "targetingKey") == 0) /* 17 is a user's id, too */
        return json_string(text);
    if (json_parse_leniently(span_text(text), &literal, &error) != ERROR_OK)
        literal = NULL;
    if (!json_is_number(literal)) {
        json_decref(literal);
        literal = document_plain(text);
    }
    if (json_is_string(literal))
        return literal;
    json_t *operands = operands_of(self, name), *as_text = json_string(text);
    bool has_text = false, has_literal = false;
    size_t i;
    json_array_foreach(operands, i, operand)
    {
        has_text = has_text || json_is_string(operand);
        has_literal = has_literal || json_equal(operand, literal);
    }
    json_decref(operands);
    json_decref(has_text && !has_literal ? literal : as_text);
    return has_text && !has_literal ? as_text : literal;
}

/* "user.plan" is a path, as it is for `var`. @param value  taken over */
static void put_attribute(json_t *context, const char *name, json_t *value)
{
    for (const char *dot; (dot = strchr(name, '.')) != NULL; name = dot + 1) {
        const size_t length = (size_t)(dot - name);
        if (!json_is_object(json_object_getn(context, name, length)))
            json_object_setn_new(context, name, length, json_object());
        context = json_object_getn(context, name, length);
    }
    json_object_set_new(context, name, value);
}

/* KEY=TEXT or KEY:=JSON */
static enum cli_exit read_attribute(struct asking *self, const char *given, json_t *context)
{
    struct cli *cli = self->cli;
    struct error error = {0};
    json_t *value = NULL;
    const char *equals = strchr(given, '=');
    const bool is_json = equals != NULL && equals > given && equals[-1] == ':';
    if (equals == NULL || equals - is_json == given)
        return cli_fail(cli, CLI_USAGE, "\"%s\" is no KEY=VALUE", given);
    const char *name = arena_text(&cli->arena, given, (size_t)(equals - is_json - given));
    if (!is_json)
        value = typed_attribute(self, name, equals + 1);
    else if (json_parse_leniently(span_text(equals + 1), &value, &error) != ERROR_OK)
        return cli_fail(cli, CLI_USAGE, "%s: := takes JSON (%s); for a text write %s:='\"%s\"'", given,
                        error.message, name, equals + 1);
    put_attribute(context, name, value);
    return CLI_DONE;
}

/* The file first: the command line adds to it, or replaces what it has. */
static enum cli_exit read_context(struct cli *cli, json_t *context)
{
    const char *path = cli_value(cli, "context-file");
    struct asking asking = {.cli = cli};
    struct document file;
    enum cli_exit exit = path != NULL ? flag_file_load(cli, path, &file) : CLI_DONE;
    if (path != NULL && exit == CLI_DONE) {
        json_object_update(context, file.json);
        if (json_is_string(json_object_get(file.texts, "targetingKey")))
            json_object_set(context, "targetingKey", json_object_get(file.texts, "targetingKey"));
        document_done(&file);
    }
    for (uint32_t i = 0; i < cli->given_count && exit == CLI_DONE; i++)
        if (strcmp(cli->given[i].flag->name, "context") == 0)
            exit = read_attribute(&asking, cli->given[i].value, context);
    json_decref(asking.flag);
    return exit;
}

/* --- the command --- */

static void print_evaluation(struct cli *cli, const json_t *answer)
{
    static const struct label labels[] = {
        {"Value", "value", NULL}, {"Variant", "variant", NULL}, {"Reason", "reason", NULL}};
    const json_t *metadata = json_object_get(answer, "metadata");
    labels_print(cli, answer, "", 14, labels, sizeof labels / sizeof labels[0]);
    if (json_object_get(metadata, "killSwitch") != NULL)
        label_print(cli, "", 14, "Kill Switch", member_text(cli, metadata, "killSwitch"));
    if (json_object_get(metadata, "problem") != NULL)
        label_print(cli, "", 14, "Problem", member_text(cli, metadata, "problem"));
    if (json_object_get(answer, "value") == NULL)
        hint_say(cli, "the flag has no value for this context: programs use the default in their code");
}

static enum cli_exit run_flags_evaluate(struct cli *cli)
{
    json_t *context = json_object(), *answer = NULL;
    enum cli_exit exit = read_context(cli, context);
    json_t *body = json_pack("{s:o}", "context", context);
    const char *path =
        arena_printf(&cli->arena, "/ofrep/v1/evaluate/flags/%s", cli_escape(cli, cli->positional[0]));
    if (exit == CLI_DONE)
        exit = cli_call(cli, "POST", scope_query(cli, path), body, &answer);
    const char *reason = json_string_value(json_object_get(answer, "reason"));
    if (reason != NULL && strcmp(reason, "UNKNOWN") == 0) /* OFREP lacks the more helpful word */
        json_object_set_new(answer, "reason", json_string("DEFAULT"));
    if (json_object_get(json_object_get(answer, "metadata"), "killSwitch") != NULL) /* as in `flags get` */
        json_object_set_new(answer, "reason", json_string("DISABLED"));
    if (exit == CLI_DONE && cli->json)
        json_print(cli, answer);
    else if (exit == CLI_DONE)
        print_evaluation(cli, answer);
    json_decref(answer);
    json_decref(body);
    return exit;
}

static const struct flag with_flags_evaluate[] = {
    {.name = "context",
     .type = FLAG_SENTENCE,
     .repeat = true,
     .value = "KEY=VALUE",
     .help = "an attribute, such as targetingKey=user-17; KEY:=JSON sets its type, too"},
    {.name = "context-file",
     .type = FLAG_PATH,
     .value = "FILE",
     .help = "a file with all the attributes, as an object"},
    FLAG_ENVIRONMENT_ROW,
    {0}};

const struct command flags_evaluate_row = {
    .path = "flags evaluate",
    .summary = "A flag's value for a user, and why",
    .run = run_flags_evaluate,
    .sets = {with_flags_evaluate, with_server_look, with_output_text},
    .positional = "KEY",
    .names = NAMES_FLAGS,
    .positional_min = 1,
    .positional_max = 1,
    .detail = "Gives the answer that programs get, from the node's own state, even without a quorum. In "
              "zip=99999 the value is a string if the flag's rule compares zip with strings, and a number "
              "otherwise; zip:=99999 and zip:='\"99999\"' are JSON.",
    .example = "autonomy flags evaluate new-checkout --context targetingKey=user-17 --context plan=premium",
    .mcp = {.kind = MCP_READS},
};
