/* `autonomy kill-switch`. */
#include "tools/autonomy/flags/kill_switch.h"

#include <jansson.h>
#include <string.h>

#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/flags/flags.h"

const char *switch_make_path(struct cli *cli, const char *rest)
{
    return arena_printf(&cli->arena, "/v1/kill-switches/%s%s", cli_escape(cli, cli->positional[0]), rest);
}

bool switch_is_built_in(const struct cli *cli)
{
    return strcmp(cli->positional[0], "DISABLE_NEW") == 0;
}

static enum cli_exit send(struct cli *cli, const char *method, const char *rest, json_t *body)
{
    json_t *answer = NULL;
    enum cli_exit exit = cli_call(cli, method, switch_make_path(cli, rest), body, &answer);
    json_decref(body);
    return answer_print(cli, exit, answer);
}

void switch_say_answer(struct cli *cli, const json_t *answer)
{
    if (!cli->json && !voice_say(cli, answer))
        object_print(cli, answer);
    fflush(cli->out);
}

enum cli_exit switch_check_flags(struct cli *cli, json_t *answer, bool is_active)
{
    json_t *left_on = switch_left_on(cli, answer);
    const size_t count = json_array_size(left_on);
    if (cli->json) {
        json_object_set(answer, "stays_on", left_on != NULL ? left_on : json_null());
        json_print(cli, answer);
    }
    left_on_warn(cli, left_on);
    json_decref(left_on);
    json_decref(answer);
    if (count == 0 || !is_active || switch_is_built_in(cli))
        return CLI_DONE;
    return cli_fail(cli, CLI_HOSTS_FAILED,
                    "kill switch %s is active, but leaves %s on. Add the safe value now; that needs a quorum "
                    "and level 8, but no reset",
                    cli->positional[0], voice_count(cli, count, "flag"));
}

/* What a switch holds: "all", "prefix CART_", or its flags. */
static const char *scope_of(struct cli *cli, const json_t *item)
{
    const char *prefix = member_text(cli, item, "prefix"), *artifacts = member_text(cli, item, "artifacts");
    const char *flags = json_is_true(json_object_get(item, "all")) ? "all flags"
                        : *prefix ? arena_printf(&cli->arena, "prefix %s", prefix)
                                  : member_text(cli, item, "flags");
    return *artifacts ? arena_printf(&cli->arena, "%s%sreleases of %s", flags, *flags ? "; " : "", artifacts)
                      : flags;
}

const char *switch_say_state(struct cli *cli, const json_t *answer)
{
    if (cli_on(cli, "local"))
        return voice_fill(cli, "Kill switch {name} is on at this node, which is telling the others.", answer);
    const char *state = member_is(cli, answer, "active", "true") ? "Kill switch {name} is on[ until {until}]"
                                                                 : "Kill switch {name} is off";
    return arena_printf(
        &cli->arena, "%s; it covers %s.%s", voice_fill(cli, state, answer), scope_of(cli, answer),
        json_is_object(json_object_get(answer, "reset_asked")) ? " Its reset waits for approval." : "");
}

static void print_verdict(struct cli *cli, const json_t *switches)
{
    size_t on = 0;
    for (size_t i = 0; i < json_array_size(switches); i++) {
        const json_t *item = json_array_get(switches, i);
        on += member_is(cli, item, "active", "true") || json_object_get(item, "local") != NULL;
    }
    fprintf(cli->out, "%zu of %zu kill switches %s on.\n\n", on, json_array_size(switches),
            on == 1 ? "is" : "are");
}

static enum cli_exit run_switch_list(struct cli *cli)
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
        if (cli->for_people)
            print_verdict(cli, switches);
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

const struct command kill_switch_list_row = {
    .path = "kill-switch list",
    .summary = "All kill switches and which are active",
    .run = run_switch_list,
    .sets = {with_find_artifact, with_server_read, with_watched, with_output_text},
    .example = "autonomy kill-switch list",
    .mcp = {.kind = MCP_READS},
};

static enum cli_exit run_switch_reset(struct cli *cli)
{
    json_t *body = json_pack("{s:s, s:s*, s:s}", "reason", cli_value(cli, "reason"), "approver",
                             cli_value(cli, "approver"), "root_cause", cli_value(cli, "root-cause"));
    if (cli_on(cli, "force"))
        json_object_set_new(body, "force", json_true());
    if (cli_value(cli, "asked-at"))
        json_object_set_new(body, "asked_at", json_string(cli_value(cli, "asked-at")));
    return send(cli, "POST", "/reset", body);
}

static const struct flag with_switch_reset[] = {
    REASON_ROW(true),
    {.name = "approver",
     .type = FLAG_WORD,
     .value = "ID",
     .help = "with security off: who else has agreed; without it, the reset is only requested"},
    {.name = "root-cause",
     .type = FLAG_SENTENCE,
     .required = true,
     .value = "TEXT",
     .help = "what caused the incident"},
    {.name = "force", .type = FLAG_SWITCH, .help = "reset without 15 healthy minutes; this is recorded"},
    {.name = "asked-at",
     .type = FLAG_TIME,
     .value = "TIME",
     .help = "when this was decided; a later activation stays in effect"},
    {0}};

static const struct command kill_switch_reset_row = {
    .path = "kill-switch reset",
    .summary = "Restore its flags to their set values",
    .run = run_switch_reset,
    .say = switch_say_state,
    .sets = {with_switch_reset, with_server_write, with_output_text},
    .positional = "NAME",
    .names = NAMES_SWITCHES,
    .positional_min = 1,
    .positional_max = 1,
    .needs_operator = true,
    .example = "autonomy kill-switch reset DISABLE_NEW --reason \"fix is out\" "
               "--root-cause \"leak in the worker\"",
    .mcp = {.kind = MCP_LEFT_OUT,
            .why = "a second person has to approve it, and a program can't answer for them"},
};

static enum cli_exit run_switch_approve(struct cli *cli)
{
    return send(cli, "POST", "/approve-reset",
                json_pack("{s:o*}", "despite_approver", cli_typed(cli, "despite") ? json_true() : NULL));
}

static const struct flag with_switch_approve[] = {
    {.name = "despite",
     .type = FLAG_WORD,
     .choices = "approver",
     .value = "CHECK",
     .help = "an admin approves their own request, and the trail says so"},
    {0}};

static const struct command kill_switch_approve_row = {
    .path = "kill-switch approve",
    .summary = "Approve a reset that someone else requested",
    .run = run_switch_approve,
    .say = switch_say_state,
    .sets = {with_switch_approve, with_server_write, with_output_text},
    .positional = "NAME",
    .names = NAMES_SWITCHES,
    .positional_min = 1,
    .positional_max = 1,
    .needs_operator = true,
    .detail = "A requested reset takes effect when another person approves it within half an hour. "
              "kill-switch list shows who has asked, and why.",
    .example = "autonomy kill-switch approve DISABLE_NEW",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "a person decides it"},
};

static enum cli_exit run_switch_define(struct cli *cli)
{
    const char *flags = cli_value(cli, "flags"), *prefix = cli_value(cli, "prefix");
    bool all = cli_on(cli, "all");
    const char *artifacts = cli_value(cli, "artifacts");
    const int scopes = (flags != NULL) + (prefix != NULL) + all;
    if (scopes > 1 || (scopes == 0 && artifacts == NULL))
        return cli_fail(cli, CLI_USAGE,
                        "say which flags it controls: --flags KEY,KEY, --prefix PREFIX or --all; or which "
                        "releases it freezes: --artifacts NAME,NAME");
    json_t *body = json_pack("{s:s*, s:s*}", "description", cli_value(cli, "description"), "reason",
                             cli_value(cli, "reason"));
    if (flags)
        json_object_set_new(body, "flags", cli_split(flags));
    else if (prefix)
        json_object_set_new(body, "prefix", json_string(prefix));
    else if (all)
        json_object_set_new(body, "all", json_true());
    if (artifacts)
        json_object_set_new(body, "artifacts", cli_split(artifacts));
    json_t *answer = NULL;
    const enum cli_exit exit = cli_call(cli, "PUT", switch_make_path(cli, ""), body, &answer);
    json_decref(body);
    if (exit == CLI_DONE) {
        switch_say_answer(cli, answer);
        return switch_check_flags(cli, answer, false);
    }
    return exit;
}

static const struct flag with_switch_define[] = {
    {.name = "flags", .type = FLAG_WORD, .value = "KEY,KEY", .help = "the switch controls these flags"},
    {.name = "artifacts",
     .type = FLAG_WORD,
     .value = "NAME,NAME",
     .help = "freeze the releases of these while it is on; a name may end with *"},
    {.name = "prefix",
     .type = FLAG_WORD,
     .value = "PREFIX",
     .help = "the switch controls every flag with this prefix"},
    {.name = "all", .type = FLAG_SWITCH, .help = "the switch controls every flag"},
    {.name = "description", .type = FLAG_SENTENCE, .loose = true, .value = "TEXT", .help = "what it is for"},
    REASON_ROW(false),
    {0}};

static const struct command kill_switch_define_row = {
    .path = "kill-switch define",
    .summary = "Create a kill switch",
    .run = run_switch_define,
    .say = switch_say_state,
    .sets = {with_switch_define, with_server_write, with_output_text},
    .positional = "NAME",
    .names = NAMES_SWITCHES,
    .positional_min = 1,
    .positional_max = 1,
    .needs_operator = true,
    .detail = "Refused if a flag would stay on under it, because its default is on and it has no safe value.",
    .example = "autonomy kill-switch define cart --prefix CART_",
    .mcp = {.kind = MCP_CHANGES, .look = &kill_switch_list_row},
};

static enum cli_exit run_switch_delete(struct cli *cli)
{
    const char *name = cli->positional[0];
    enum cli_exit exit =
        confirm(cli, arena_printf(&cli->arena, "deletes kill switch \"%s\" for good", name), name);
    return exit == CLI_DONE ? send(cli, "DELETE", "", json_pack("{s:s}", "reason", cli_value(cli, "reason")))
                            : exit;
}

static const struct command kill_switch_delete_row = {
    .path = "kill-switch delete",
    .summary = "Delete a kill switch for good",
    .run = run_switch_delete,
    .says = "Kill switch {name} is deleted.",
    .sets = {with_reason_must, with_server_write, with_confirmed, with_output_text},
    .positional = "NAME",
    .names = NAMES_SWITCHES,
    .positional_min = 1,
    .positional_max = 1,
    .needs_operator = true,
    .detail = "Its flags stay. Refused while the switch is active.",
    .example = "autonomy kill-switch delete crat --reason \"a typing error\"",
    .mcp = {.kind = MCP_CHANGES, .look = &kill_switch_list_row},
};

const struct command *const kill_switch_rows[] = {
    &kill_switch_list_row,    &kill_switch_activate_row, &kill_switch_status_row, &kill_switch_reset_row,
    &kill_switch_approve_row, &kill_switch_define_row,   &kill_switch_delete_row, NULL};
