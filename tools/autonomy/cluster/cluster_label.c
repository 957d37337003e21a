/* `autonomy cluster`: the name, colour and URL by which people know the cluster. */
#include <jansson.h>

#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/scope.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/commands.h"

#define WIDTH 8u

static void print_environments(struct cli *cli, const json_t *environments)
{
    const json_t *names = json_object_get(environments, "names");
    for (size_t i = 0; i < json_array_size(names); i++)
        fprintf(cli->out, "%s%s=%s%s", i == 0 ? "Environments: " : ", ",
                printable(cli, member_text(cli, environments, "label")),
                printable(cli, json_string_value(json_array_get(names, i))), i == 0 ? " (production)" : "");
    if (json_array_size(names) > 0)
        fputc('\n', cli->out);
}

static enum cli_exit print_label(struct cli *cli, enum cli_exit exit, json_t *label)
{
    static const struct label rows[] = {
        {"Name", "name", NULL}, {"Colour", "colour", NULL}, {"URL", "url", NULL}};
    if (exit == CLI_DONE && cli->json)
        json_print(cli, label);
    else if (exit == CLI_DONE && !voice_say(cli, label))
        labels_print(cli, label, "", WIDTH, rows, sizeof rows / sizeof rows[0]);
    if (exit == CLI_DONE && !cli->json)
        print_environments(cli, json_object_get(label, "environments"));
    json_decref(label);
    return exit;
}

static enum cli_exit run_cluster_show(struct cli *cli)
{
    json_t *label = NULL;
    const enum cli_exit exit = cli_call(cli, "GET", cli_read_path(cli, "/v1/cluster"), NULL, &label);
    return print_label(cli, exit, label);
}

static const struct command cluster_show_row = {
    .path = "cluster show",
    .summary = "The cluster's name, colour, URL and environments",
    .run = run_cluster_show,
    .sets = {with_server_read, with_output_text},
    .example = "autonomy cluster show",
    .mcp = {.kind = MCP_READS},
};

static enum cli_exit run_cluster_set(struct cli *cli)
{
    const char *name = cli_value(cli, "name"), *colour = cli_value(cli, "colour"),
               *url = cli_value(cli, "url"), *environments = cli_value(cli, "environments");
    if (!name && !colour && !url && !environments)
        return cli_fail(cli, CLI_USAGE, "nothing to set: pass --name, --colour, --url or --environments");
    json_t *label = NULL;
    json_t *body = json_pack("{s:s*, s:s*, s:s*, s:s*, s:s}", "environments", environments, "name", name,
                             "colour", colour, "url", url, "reason", cli_value(cli, "reason"));
    enum cli_exit exit = cli_call(cli, "PUT", "/v1/cluster", body, &label);
    json_t *declared = NULL;
    json_decref(body);
    if (exit == CLI_DONE && environments != NULL)
        exit = scope_read_environments(cli, &declared);
    json_object_set_new(label, "environments", declared);
    return print_label(cli, exit, label);
}

static const struct flag with_cluster_set[] = {
    {.name = "name", .type = FLAG_WORD, .value = "NAME", .help = "what people call the cluster: shop-eu"},
    {.name = "colour",
     .also = "color",
     .type = FLAG_CHOICE,
     .value = "COLOUR",
     .choices = "grey|blue|green|red|violet|orange",
     .help = "of the console's top bar"},
    {.name = "url",
     .type = FLAG_WORD,
     .blank = true,
     .value = "URL",
     .help = "where browsers reach the cluster, for the links in alerts; \"\" removes it"},
    {.name = "environments",
     .type = FLAG_WORD,
     .value = "KEY=VALUE,...",
     .help = "a label and up to 8 values, production first: env=prod,staging; or none"},
    REASON_ROW(true),
    {0}};

static const struct command cluster_set_row = {
    .path = "cluster set",
    .summary = "Name the cluster and its environments, and say where alerts link to",
    .run = run_cluster_set,
    .says = "The cluster's label is now [{name}, ]{colour}[, with links to {url}].",
    .sets = {with_cluster_set, with_server_write, with_output_text},
    .needs_operator = true,
    .detail = "The console shows the name on the colour, so that you don't mistake one cluster for another. "
              "What you leave out stays as it is.",
    .example = "autonomy cluster set --name shop-eu --colour blue --reason \"production\"",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it decides where the links in alerts lead"},
};

const struct command *const cluster_label_rows[] = {&cluster_show_row, &cluster_set_row, NULL};
