/* autonomy version: of this program and of a node. */
#include <jansson.h>

#include "base/version.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/commands.h"

static enum cli_exit run_version(struct cli *cli)
{
    json_t *server = NULL;
    if (cli_on(cli, "server")) {
        enum cli_exit exit = cli_call(cli, "GET", "/v1/version", NULL, &server);
        if (exit != CLI_DONE)
            return exit;
    }
    if (cli->json) {
        json_t *all = json_pack("{s:s, s:s, s:O*}", "version", AUTONOMY_VERSION, "commit", version_commit(),
                                "server", server);
        json_print(cli, all);
        json_decref(all);
    } else {
        fprintf(cli->out, "autonomy %s (%s)\n", AUTONOMY_VERSION, version_commit());
        if (server)
            object_print(cli, server);
    }
    json_decref(server);
    return CLI_DONE;
}

static const struct flag with_version[] = {
    {.name = "server", .type = FLAG_SWITCH, .help = "also ask the node for its version"}, {0}};

static const struct command version_row = {
    .path = "version",
    .summary = "The version of this program and of the node",
    .run = run_version,
    .sets = {with_version, with_server_look, with_output_text},
    .example = "autonomy version --server",
    .mcp = {.kind = MCP_READS},
};

const struct command *const version_rows[] = {&version_row, NULL};
