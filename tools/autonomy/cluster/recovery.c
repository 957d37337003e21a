/* `autonomy ha split-brain recover`. */
#include <jansson.h>
#include <string.h>

#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/client/cluster_client.h"

static enum cli_exit ask_before(struct cli *cli, const char *strategy, const char *node)
{
    if (strcmp(strategy, "resync-node") != 0)
        return CLI_DONE; /* the other two take nothing from anybody */
    if (!node)
        return cli_fail(cli, CLI_USAGE, "resync-node needs --node NAME");
    return confirm(cli,
                   arena_printf(&cli->arena,
                                "archives the data of node \"%s\" and lets it join again, under a new id",
                                node),
                   node);
}

enum cli_exit run_split_brain_recover(struct cli *cli)
{
    static const struct label labels[] = {{"Strategy", "strategy", NULL},
                                          {"Holder ID", "holder", NULL},
                                          {"Message", "message", NULL},
                                          {"Audit Seq", "audit_seq", NULL}};
    const char *strategy = cli_value(cli, "strategy"), *node = cli_value(cli, "node");
    enum cli_exit exit = ask_before(cli, strategy, node);
    if (exit != CLI_DONE)
        return exit;
    json_t *answer = NULL;
    json_t *body =
        json_pack("{s:s, s:s, s:s*}", "strategy", strategy, "reason", cli_value(cli, "reason"), "node", node);
    if (cli_on(cli, "force"))
        json_object_set_new(body, "force", json_true());
    progress_say(&cli->progress, "recovering");
    exit = cli_call(cli, "POST", "/v1/ha/split-brain/recover", body, &answer);
    progress_say(&cli->progress, "%s", "");
    json_decref(body);
    if (exit == CLI_DONE && (cli->json || strcmp(strategy, "manual-reconcile") == 0))
        json_print(cli, answer);
    else if (exit == CLI_DONE) {
        fputs("Split brain recovered\n", cli->out);
        labels_print(cli, answer, "  ", 28, labels, (uint32_t)(sizeof labels / sizeof labels[0]));
    }
    json_decref(answer);
    return exit;
}
