/* `autonomy rbac`: who may do what. */
#include <jansson.h>
#include <string.h>

#include "tools/autonomy/access/access_commands.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/table.h"

const struct flag with_limits[] = {{.name = "only",
                                    .type = FLAG_WORD,
                                    .repeat = true,
                                    .value = "LIMIT",
                                    .help = "for operator, approver and client: rollout:ARTIFACT, "
                                            "rollout:ARTIFACT@KEY=VALUE or flag:NAME; a name "
                                            "may end with *"},
                                   {0}};

static enum cli_exit change(struct cli *cli, const char *method)
{
    json_t *answer = NULL, *body = json_pack("{s:s}", "reason", cli_value(cli, "reason"));
    const char *path = arena_printf(&cli->arena, "/v1/roles/%s/%s", cli_escape(cli, cli->positional[0]),
                                    cli_escape(cli, cli_value(cli, "role")));
    for (uint32_t i = 0; i < cli->given_count; i++) {
        if (cli->given[i].flag != &with_limits[0])
            continue;
        if (!json_object_get(body, "only"))
            json_object_set_new(body, "only", json_array());
        json_array_append_new(json_object_get(body, "only"), json_string(cli->given[i].value));
    }
    enum cli_exit exit = cli_call(cli, method, path, body, &answer);
    json_decref(body);
    return answer_print(cli, exit, answer);
}

enum cli_exit run_rbac_assign(struct cli *cli)
{
    return change(cli, "PUT");
}

enum cli_exit run_rbac_unassign(struct cli *cli)
{
    return change(cli, "DELETE");
}

/** "operator of rollout:checkout", beside the roles without limits. */
static json_t *with_limited_roles(json_t *holders)
{
    json_t *holder, *limited, *only;
    size_t i, j, k;
    json_array_foreach(holders, i, holder) json_array_foreach(json_object_get(holder, "limited"), j, limited)
        json_array_foreach(json_object_get(limited, "only"), k, only) json_array_append_new(
            json_object_get(holder, "roles"),
            json_sprintf("%s of %s", json_string_value(json_object_get(limited, "role")),
                         json_string_value(only)));
    return holders;
}

enum cli_exit run_rbac_list(struct cli *cli)
{
    static const char *const names[] = {"WHO", "ROLES", "SINCE", "GIVEN BY", "REASON", NULL};
    static const char *const members[] = {"principal", "roles", "changed_at", "changed_by", "reason", NULL};
    json_t *holders = NULL;
    enum cli_exit exit = cli_list(cli, cli_read_path(cli, "/v1/roles"), 0, &holders);
    if (exit == CLI_DONE && cli->json)
        json_print(cli, holders);
    else if (exit == CLI_DONE)
        rows_print(cli, with_limited_roles(holders), names, members,
                   "nobody has a role, so everybody may do everything");
    json_decref(holders);
    return exit;
}

enum cli_exit run_rbac_whoami(struct cli *cli)
{
    json_t *answer = NULL;
    enum cli_exit exit = cli_call(cli, "GET", cli_read_path(cli, "/v1/whoami"), NULL, &answer);
    return answer_print(cli, exit, answer);
}

enum cli_exit run_rbac_check(struct cli *cli)
{
    const char *wanted = cli->positional[0];
    json_t *answer = NULL, *permission;
    size_t i;
    bool permitted = false;
    enum cli_exit exit = cli_call(cli, "GET", cli_read_path(cli, "/v1/whoami"), NULL, &answer);
    if (exit != CLI_DONE)
        return exit;
    json_array_foreach(json_object_get(answer, "permissions"), i, permission) permitted =
        permitted || strcmp(json_string_value(permission), wanted) == 0;
    const char *who =
        arena_printf(&cli->arena, "%s", json_string_value(json_object_get(answer, "principal")));
    json_decref(answer);
    if (!permitted)
        return cli_fail(cli, CLI_DENIED, "%s may not: %s", who, wanted);
    fprintf(cli->out, "%s may: %s\n", who, wanted);
    return CLI_DONE;
}

enum cli_exit run_rbac_break_glass(struct cli *cli)
{
    json_t *answer = NULL, *body = json_pack("{s:s, s:I}", "reason", cli_value(cli, "reason"), "valid_s",
                                             (json_int_t)(cli_duration_ms(cli, "for") / 1000));
    const enum cli_exit exit = cli_call(cli, "POST", "/v1/break-glass", body, &answer);
    json_decref(body);
    return answer_print(cli, exit, answer);
}

enum cli_exit run_rbac_acknowledge(struct cli *cli)
{
    json_t *answer = NULL, *body = json_object();
    if (cli_value(cli, "reason"))
        json_object_set_new(body, "reason", json_string(cli_value(cli, "reason")));
    const char *path = arena_printf(&cli->arena, "/v1/break-glass/%s", cli_escape(cli, cli->positional[0]));
    const enum cli_exit exit = cli_call(cli, "DELETE", path, body, &answer);
    json_decref(body);
    return answer_print(cli, exit, answer);
}

enum cli_exit run_rbac_renew_authority(struct cli *cli)
{
    json_t *answer = NULL;
    enum cli_exit exit =
        confirm(cli, "replaces the authority of the cluster, and ends all invitations", "renew");
    if (exit != CLI_DONE)
        return exit;
    json_t *body = json_pack("{s:s}", "reason", cli_value(cli, "reason"));
    exit = cli_call(cli, "POST", "/v1/authority", body, &answer);
    json_decref(body);
    if (exit != CLI_DONE || cli->json)
        return answer_print(cli, exit, answer);
    fprintf(cli->out, "The new authority has the pin %s.\n", member_text(cli, answer, "pin"));
    if (json_array_size(json_object_get(answer, "without")) > 0)
        fprintf(cli->out, "Members that get it when they are back: %s\n",
                member_text(cli, answer, "without"));
    fputs("Put a copy of its authority.key in the safe: it is on each node, in DATA_DIR/security.\n",
          cli->out);
    json_decref(answer);
    return exit;
}
