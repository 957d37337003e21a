/* `autonomy kill-switch activate`: through the log if that works in time, and otherwise at each node. */
#include <jansson.h>
#include <string.h>

#include "base/amount.h"
#include "base/bytes.h"
#include "base/clock.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/flags/flags.h"
#include "tools/autonomy/flags/kill_switch.h"
#include "tools/autonomy/flags/switch_spread.h"

#define WARNING_MS    1000u  /* the switch is on by then, but a script may have another one to activate */
#define QUORUM_MAX_MS 10000u /* however long the timeout is, flags don't wait longer for a quorum */
#define SPREAD_MAX_MS 3000u

static enum cli_exit activate_here(struct cli *cli, const json_t *body)
{
    const char *path = switch_make_path(cli, "/activate-here");
    json_t *answer = NULL;
    const enum cli_exit exit = cli_call(cli, "POST", path, body, &answer);
    if (exit != CLI_DONE)
        return exit;
    switch_say_answer(cli, answer);
    const struct spread spread = switch_spread(
        cli, &(struct spread_request){path, json_value_text(cli, body),
                                      amount_min(cli->client->timeout_ms, SPREAD_MAX_MS), .has_begun = true});
    if (spread.missing > 0)
        fprintf(cli->err, "not every node has confirmed it; see who has it: autonomy kill-switch status %s\n",
                printable(cli, cli->positional[0]));
    json_decref(spread.obeying);
    return switch_check_flags(cli, answer, true);
}

static enum cli_exit activate_by_quorum(struct cli *cli, const json_t *body)
{
    json_t *answer = NULL;
    const enum cli_exit exit = cli_call(cli, "POST", switch_make_path(cli, "/activate"), body, &answer);
    if (exit != CLI_DONE)
        return exit;
    switch_say_answer(cli, answer);
    return switch_check_flags(cli, answer, true);
}

/* --- without a quorum --- */

/* A freeze holds only once it is in the log, so a switch without flags gains nothing at a single node. */
static bool covers_flags(struct cli *cli)
{
    struct cluster_answer answer;
    cluster_client_send(cli->client, "GET", switch_make_path(cli, "?consistency=stale"), NULL, &answer);
    const bool covers =
        answer.exit == CLI_DONE && (json_is_true(json_object_get(answer.json, "all")) ||
                                    *member_text(cli, answer.json, "prefix") != '\0' ||
                                    json_array_size(json_object_get(answer.json, "flags")) > 0);
    cluster_answer_done(&answer);
    return covers;
}

static const char *describe_recording(const struct cluster_client *client)
{
    if (text_same(client->missed_code, CODE_REQUESTS_FULL))
        return "The cluster's table of remembered requests is full, so the switch may not go on record, or "
               "freeze releases, until that has room. To record it now, repeat the command without "
               "--request-id.";
    if (text_same(client->missed_code, "busy"))
        return "The cluster was too busy for the request, so the nodes put it on record themselves. It "
               "freezes releases from then on.";
    return "It goes on record, and freezes releases, once there is a quorum again.";
}

static enum cli_exit report_spread(struct cli *cli, const struct spread *spread)
{
    const bool has_majority = spread->obeying_voters > spread->voters / 2;
    json_t *answer =
        json_pack("{s:s, s:b, s:O, s:b, s:b}", "name", cli->positional[0], "recorded", false, "obeyed_by",
                  spread->obeying, "majority", has_majority, "until_lost", cli_value(cli, "until") != NULL);
    const char *text =
        arena_printf(&cli->arena, "Kill switch %s is on at %s%s. %s", cli->positional[0],
                     member_text(cli, answer, "obeyed_by"), has_majority ? "" : " only, which is no majority",
                     describe_recording(cli->client));
    if (!cli->json && cli->for_people)
        voice_verdict(cli, has_majority ? MARK_GOOD : MARK_UNKNOWN, text);
    else if (!cli->json)
        fprintf(cli->out, "%s\n", printable(cli, text));
    (void)fflush(cli->out);
    cli->client->timeout_ms = amount_max(cli->client->timeout_ms, WARNING_MS);
    const enum cli_exit checked = switch_check_flags(cli, answer, true);
    if (cli_value(cli, "until") != NULL)
        fputs("warning: --until was lost; the switch stays on until its reset\n", cli->err);
    if (!spread->is_stored)
        fputs("warning: it is in force, but not stored, so a restart may lose it\n", cli->err);
    if (spread->missing > 0)
        hint_say(cli, "see which nodes and hosts have it: autonomy kill-switch status %s",
                 printable(cli, cli->positional[0]));
    return has_majority && spread->is_stored ? checked : CLI_UNKNOWN;
}

static uint64_t share_rest_ms(uint64_t deadline_ms, uint32_t steps)
{
    return amount_max(amount_above(deadline_ms, clock_monotonic_ms()) / steps, CLUSTER_CLIENT_SHARE_MIN_MS);
}

static enum cli_exit activate_past_quorum(struct cli *cli, const json_t *body, uint64_t deadline_ms)
{
    struct cluster_client *client = cli->client;
    const char *unknown_why = client->unknown_why;
    client->unknown_why = NULL;
    client->timeout_ms = amount_min(share_rest_ms(deadline_ms, 2), SPREAD_MAX_MS);
    if (covers_flags(cli)) {
        json_t *local = json_pack("{s:s}", "reason", cli_value(cli, "reason"));
        const struct spread spread = switch_spread(
            cli,
            &(struct spread_request){switch_make_path(cli, "/activate-here"), json_value_text(cli, local),
                                     .timeout_ms = amount_min(share_rest_ms(deadline_ms, 2), SPREAD_MAX_MS)});
        const bool is_obeyed = json_array_size(spread.obeying) > 0;
        const enum cli_exit exit = is_obeyed ? report_spread(cli, &spread) : CLI_UNKNOWN;
        json_decref(spread.obeying);
        json_decref(local);
        if (is_obeyed)
            return exit;
        unknown_why =
            spread.is_unknown ? "a node was told to activate it alone, and hasn't answered" : unknown_why;
    }
    client->unknown_why = unknown_why;
    client->timeout_ms = share_rest_ms(deadline_ms, 1);
    client->give_up_ms = client->give_up_ms != 0 ? CLUSTER_CLIENT_SHARE_MIN_MS : 0;
    return activate_by_quorum(cli, body);
}

static enum cli_exit activate_anyhow(struct cli *cli, const json_t *body)
{
    struct cluster_client *client = cli->client;
    const uint64_t deadline_ms = clock_monotonic_ms() + client->timeout_ms;
    client->timeout_ms = amount_min(client->timeout_ms - client->timeout_ms / 4, QUORUM_MAX_MS);
    cli->expects_no_quorum = true;
    enum cli_exit exit = activate_by_quorum(cli, body);
    const bool has_met_no_quorum = !cli->expects_no_quorum;
    cli->expects_no_quorum = false;
    if (has_met_no_quorum)
        exit = activate_past_quorum(cli, body, deadline_ms);
    return exit;
}

static enum cli_exit run_switch_activate(struct cli *cli)
{
    if (cli_client(cli) == NULL)
        return CLI_USAGE;
    cli->client->hurries = true;
    json_t *body =
        json_pack("{s:s, s:s*}", "reason", cli_value(cli, "reason"), "until", cli_value(cli, "until"));
    const enum cli_exit exit = cli_on(cli, "local") ? activate_here(cli, body) : activate_anyhow(cli, body);
    json_decref(body);
    return exit;
}

static const struct flag with_switch_activate[] = {
    REASON_ROW(true),
    {.name = "until",
     .type = FLAG_TIME,
     .side = TIME_AHEAD,
     .value = "TIME",
     .help = "end a freeze automatically at this time; not for a switch that covers flags"},
    {.name = "local",
     .type = FLAG_SWITCH,
     .help = "activate on every node that can be reached, immediately and even without a quorum"},
    {0}};

/* A leader whose API is blocked needs up to three seconds to hand over. */
static const struct flag with_server_stop[] = {URL_ROW, OPERATOR_ROW, TIMEOUT_ROW("5s"), REQUEST_ROW, {0}};

const struct command kill_switch_activate_row = {
    .path = "kill-switch activate",
    .summary = "Set a switch's flags to their safe values",
    .run = run_switch_activate,
    .say = switch_say_state,
    .sets = {with_switch_activate, with_server_stop, with_output_text},
    .positional = "NAME",
    .names = NAMES_SWITCHES,
    .positional_min = 1,
    .positional_max = 1,
    .needs_operator = true,
    .detail =
        "Without a quorum, it activates a switch that covers flags at each node that it reaches, and names "
        "them. It then exits with 0 if they are a majority, and otherwise with 5. The nodes tell each "
        "other, and record the activation as soon as there is a quorum. --local doesn't try the quorum "
        "first. If a flag stays on because it has no safe value, the switch is active all the same, and the "
        "exit code is 9; never for DISABLE_NEW.",
    .example = "autonomy kill-switch activate DISABLE_NEW --reason \"INCIDENT: errors after promotion\"",
    .mcp = {.kind = MCP_CHANGES, .look = &kill_switch_list_row, .looks_stale = true},
};
