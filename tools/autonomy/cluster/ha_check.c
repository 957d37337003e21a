/* `autonomy cluster check`: an exit code for scripts that are about to stop a node. The node decides, in node/requests/margin.c. */
#include <jansson.h>
#include <string.h>

#include "base/clock.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/commands.h"

#define STATUS_PATH "/v1/ha/status"
#define PAUSE_MS    250u

static const json_t *find_member(struct cli *cli, const json_t *status, const char *key, const char *value)
{
    const json_t *members = json_object_get(status, "members");
    for (size_t i = 0; i < json_array_size(members); i++)
        if (member_is(cli, json_array_get(members, i), key, value))
            return json_array_get(members, i);
    return NULL;
}

static bool takes_changes(struct cli *cli, const json_t *status)
{
    return member_is(cli, json_object_get(status, "quorum"), "write_ready", "true");
}

/* The leader hears every member, and a follower may not. If it doesn't answer, this machine may have no way to it,
 * so the first node is asked again: by now it knows whether the leader lives.
 * @param status  is replaced */
static void prefer_leader(struct cli *cli, json_t **status)
{
    const json_t *leader = find_member(cli, *status, "leader", "true");
    const char *url = leader != NULL ? member_text(cli, leader, "url") : "";
    struct cluster_answer answer;
    if (member_is(cli, *status, "role", "leader") || url[0] == '\0')
        return;
    cluster_client_send_to(cli->client, url, "GET", STATUS_PATH, NULL, cli->client->timeout_ms, &answer);
    if (answer.exit != CLI_DONE) {
        cluster_answer_done(&answer);
        cluster_client_send(cli->client, "GET", STATUS_PATH, NULL, &answer);
    }
    if (json_equal(json_object_get(answer.json, "cluster_id"), json_object_get(*status, "cluster_id"))) {
        json_decref(*status);
        *status = json_incref(answer.json);
    }
    cluster_answer_done(&answer);
}

/* @param without  NULL: any one voter  @return NULL: the check passes */
static const char *find_obstacle(struct cli *cli, const json_t *status, const json_t *without)
{
    const json_t *members = json_object_get(status, "members");
    if (json_is_string(json_object_get(status, "unconfirmed_move")))
        return voice_fill(cli, "Stop no other node now. {node_id} is waiting: {unconfirmed_move}.", status);
    if (!takes_changes(cli, status))
        return voice_fill(
            cli, "The cluster takes no changes, as far as {node_id} can tell[: {can_lose.flaw}].", status);
    for (size_t i = 0; i < json_array_size(members) && json_array_size(members) > 1; i++) {
        const json_t *member = json_array_get(members, i);
        if (!member_is(cli, member, "can_stop", "true") &&
            (without != NULL ? member == without : member_is(cli, member, "role", "voter")))
            return voice_fill(cli, "Don't stop {name} now[: {needed_because}].", member);
    }
    return NULL;
}

static enum cli_exit judge_status(struct cli *cli, const json_t *status)
{
    const char *name = cli_value(cli, "without");
    const json_t *without = name != NULL ? find_member(cli, status, "name", name) : NULL;
    if (name != NULL && without == NULL && takes_changes(cli, status)) {
        (void)cli_fail(cli, CLI_FAILED, "no member is named \"%s\"", printable(cli, name));
        hint_say(cli, "list them: autonomy cluster members list");
        return CLI_FAILED;
    }
    const char *obstacle = find_obstacle(cli, status, without);
    const char *text =
        obstacle != NULL ? obstacle
        : json_array_size(json_object_get(status, "members")) == 1
            ? "The cluster takes changes. It has one node, so they stop while that is down."
            : arena_printf(&cli->arena, "The cluster takes changes, and would do so without %s.",
                           name != NULL ? name : "any one voter");
    json_t *answer = json_pack("{s:b, s:s, s:s?}", "passed", obstacle == NULL, "text", text, "without", name);
    if (cli->json)
        json_print(cli, answer);
    else if (cli->for_people)
        voice_verdict(cli, obstacle == NULL ? MARK_GOOD : MARK_HARM, text);
    else
        fprintf(cli->out, "%s\n", printable(cli, text));
    json_decref(answer);
    return obstacle == NULL ? CLI_DONE : CLI_FAILED;
}

/* A name that no member has ends the wait, too. */
static bool is_decided(struct cli *cli, const json_t *status)
{
    const char *name = cli_value(cli, "without");
    const json_t *without = name != NULL ? find_member(cli, status, "name", name) : NULL;
    return name != NULL && without == NULL ? takes_changes(cli, status)
                                           : find_obstacle(cli, status, without) == NULL;
}

static enum cli_exit run_ha_check(struct cli *cli)
{
    const uint64_t end_ms = clock_monotonic_ms() + (cli_on(cli, "wait") ? cli_duration_ms(cli, "wait") : 0);
    json_t *status = NULL;
    enum cli_exit exit;
    while ((exit = cli_call(cli, "GET", STATUS_PATH, NULL, &status)) == CLI_DONE) {
        prefer_leader(cli, &status);
        if (clock_monotonic_ms() >= end_ms || is_decided(cli, status)) {
            exit = judge_status(cli, status);
            break;
        }
        json_decref(status);
        status = NULL;
        clock_sleep(PAUSE_MS);
    }
    json_decref(status);
    return exit;
}

static const struct flag with_check[] = {
    {.name = "without",
     .type = FLAG_WORD,
     .names = NAMES_MEMBERS,
     .value = "NODE",
     .help = "the node that you want to stop; any one voter when absent"},
    {.name = "wait",
     .type = FLAG_DURATION,
     .optional = true,
     .value = "[DURATION]",
     .fallback = "1m",
     .help = "keep asking until the check passes, for at most DURATION"},
    {0}};

const struct command ha_check_row = {
    .path = "cluster check",
    .summary = "Whether a node can be stopped now",
    .run = run_ha_check,
    .sets = {with_check, with_server_look, with_output_text},
    .detail =
        "Exits with 0 if the cluster takes changes, and would still do so without that node and keep its "
        "archives; otherwise with 1, or with 3 if no node answers. A cluster of one passes while it takes "
        "changes.",
    .example = "autonomy cluster check --without n2 --wait",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "cluster status has can_stop for each member"},
};
