/* `autonomy kill-switch`. */
#include <jansson.h>
#include <string.h>

#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/flags/flags.h"

static const char *switch_path(struct cli *cli, const char *rest)
{
    return arena_printf(&cli->arena, "/v1/kill-switches/%s%s", cli_escape(cli, cli->positional[0]), rest);
}

static enum cli_exit send(struct cli *cli, const char *method, const char *rest, json_t *body)
{
    json_t *answer = NULL;
    enum cli_exit exit = cli_call(cli, method, switch_path(cli, rest), body, &answer);
    json_decref(body);
    return answer_print(cli, exit, answer);
}

/* The same, and then which flags stay on: the change doesn't wait for that, nor does it fail for it. */
static enum cli_exit send_and_warn(struct cli *cli, const char *method, const char *rest, json_t *body)
{
    json_t *answer = NULL;
    const enum cli_exit exit = cli_call(cli, method, switch_path(cli, rest), body, &answer);
    json_decref(body);
    if (exit != CLI_DONE)
        return exit;
    if (!cli->json)
        object_print(cli, answer);
    fflush(cli->out);
    json_t *left_on = switch_left_on(cli, answer, cli_on(cli, "local"));
    if (cli->json) {
        json_object_set(answer, "stays_on", left_on != NULL ? left_on : json_null());
        json_print(cli, answer);
    }
    left_on_warn(cli, left_on);
    if (json_array_size(left_on) > 0 && strcmp(method, "POST") == 0)
        fputs("  A safe value can't change while the switch is active, and `flags set` has no effect until "
              "its reset.\n",
              cli->err);
    json_decref(left_on);
    json_decref(answer);
    return exit;
}

/* What a switch holds: "all", "prefix CART_", or its flags. */
static const char *scope_of(struct cli *cli, const json_t *item)
{
    if (json_is_true(json_object_get(item, "all")))
        return "all flags";
    const char *prefix = member_text(cli, item, "prefix");
    return *prefix ? arena_printf(&cli->arena, "prefix %s", prefix) : member_text(cli, item, "flags");
}

enum cli_exit run_switch_list(struct cli *cli)
{
    static const char *const names[] = {"NAME", "ACTIVE", "HOLDS", "REASON", "ACTOR", "ACTIVATED", NULL};
    static const char *const members[] = {"reason", "activated_by", "activated_at"};
    json_t *switches = NULL;
    const char *path = cli_query(cli, "/v1/kill-switches", "consistency", cli_value(cli, "consistency"));
    enum cli_exit exit = cli_list(cli, path, 0, &switches);
    if (exit == CLI_DONE && cli->json)
        json_print(cli, switches);
    else if (exit == CLI_DONE) {
        struct table table;
        size_t i;
        json_t *item;
        table_begin(&table, cli, names);
        json_array_foreach(switches, i, item)
        {
            table_cell(&table, member_text(cli, item, "name"));
            table_cell(&table, json_object_get(item, "local") != NULL ? "true (local)"
                                                                      : member_text(cli, item, "active"));
            table_cell(&table, scope_of(cli, item));
            for (size_t m = 0; m < sizeof members / sizeof members[0]; m++)
                table_cell(&table, member_text(cli, item, members[m]));
        }
        table_print(&table, "no kill switches");
    }
    json_decref(switches);
    return exit;
}

enum cli_exit run_switch_activate(struct cli *cli)
{
    const enum cli_exit exit =
        send_and_warn(cli, "POST", cli_on(cli, "local") ? "/activate-here" : "/activate",
                      json_pack("{s:s}", "reason", cli_value(cli, "reason")));
    const char *local = exit == CLI_UNKNOWN ? hint_activate_locally(cli) : NULL;
    if (local != NULL)
        fprintf(cli->err, "or, also without a quorum:\n  %s\n", local);
    return exit;
}

enum cli_exit run_switch_reset(struct cli *cli)
{
    json_t *body = json_pack("{s:s, s:s, s:s}", "reason", cli_value(cli, "reason"), "approver",
                             cli_value(cli, "approver"), "root_cause", cli_value(cli, "root-cause"));
    if (cli_on(cli, "force"))
        json_object_set_new(body, "force", json_true());
    if (cli_value(cli, "asked-at"))
        json_object_set_new(body, "asked_at", json_string(cli_value(cli, "asked-at")));
    return send(cli, "POST", "/reset", body);
}

enum cli_exit run_switch_approve(struct cli *cli)
{
    return send(cli, "POST", "/approve-reset", json_object());
}

enum cli_exit run_switch_define(struct cli *cli)
{
    const char *flags = cli_value(cli, "flags"), *prefix = cli_value(cli, "prefix");
    bool all = cli_on(cli, "all");
    if ((flags != NULL) + (prefix != NULL) + all != 1)
        return cli_fail(cli, CLI_USAGE,
                        "say which flags it controls: --flags KEY,KEY, --prefix PREFIX or --all");
    json_t *body = json_pack("{s:s*, s:s*}", "description", cli_value(cli, "description"), "reason",
                             cli_value(cli, "reason"));
    if (flags)
        json_object_set_new(body, "flags", cli_split(flags));
    else if (prefix)
        json_object_set_new(body, "prefix", json_string(prefix));
    else
        json_object_set_new(body, "all", json_true());
    return send_and_warn(cli, "PUT", "", body);
}

enum cli_exit run_switch_delete(struct cli *cli)
{
    const char *name = cli->positional[0];
    enum cli_exit exit =
        confirm(cli, arena_printf(&cli->arena, "deletes kill switch \"%s\" for good", name), name);
    return exit == CLI_DONE ? send(cli, "DELETE", "", json_pack("{s:s}", "reason", cli_value(cli, "reason")))
                            : exit;
}
