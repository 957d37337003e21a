#include "tools/autonomy/cluster/cluster_label.h"

#include <jansson.h>

#include "tools/autonomy/cli/output.h"

#define WIDTH 8u

static enum cli_exit print_label(struct cli *cli, enum cli_exit exit, json_t *label)
{
    static const struct label rows[] = {
        {"Name", "name", NULL}, {"Colour", "colour", NULL}, {"URL", "url", NULL}};
    if (exit == CLI_DONE && cli->json)
        json_print(cli, label);
    else if (exit == CLI_DONE)
        labels_print(cli, label, "", WIDTH, rows, sizeof rows / sizeof rows[0]);
    json_decref(label);
    return exit;
}

enum cli_exit run_cluster_show(struct cli *cli)
{
    json_t *label = NULL;
    const enum cli_exit exit = cli_call(cli, "GET", cli_read_path(cli, "/v1/cluster"), NULL, &label);
    return print_label(cli, exit, label);
}

enum cli_exit run_cluster_set(struct cli *cli)
{
    const char *name = cli_value(cli, "name"), *colour = cli_value(cli, "colour"),
               *url = cli_value(cli, "url");
    if (!name && !colour && !url)
        return cli_fail(cli, CLI_USAGE, "nothing to set: pass --name, --colour or --url");
    json_t *label = NULL;
    json_t *body = json_pack("{s:s*, s:s*, s:s*, s:s}", "name", name, "colour", colour, "url", url, "reason",
                             cli_value(cli, "reason"));
    const enum cli_exit exit = cli_call(cli, "PUT", "/v1/cluster", body, &label);
    json_decref(body);
    return print_label(cli, exit, label);
}
