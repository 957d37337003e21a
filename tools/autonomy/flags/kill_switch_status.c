/* `autonomy kill-switch status`: where a kill switch holds, and which programs and hosts know it. A node answers for the fleet. If
 * that can't reach all members, each is asked directly, so that a cut link between them hides none. */
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/limits.h"
#include "base/switch_reach.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/client/session.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/flags/reach.h"

#define PAUSE_MS        100u
#define DIRECT_PAUSE_MS 1000u /* the whole fleet is read each time */
#define NODE_MS         3000u /* it may wait a second for another one */

struct question {
    const char *path;
    const json_t *members;
    bool was_direct; /* the last time */
};

/* @return NULL: the node is of 0.7.0, or lacks an answer of another member */
static json_t *ask_one_node(struct cli *cli, const struct question *self)
{
    struct cluster_answer answer;
    cluster_client_send_to(cli_client(cli), cli_client(cli)->answered_url, "GET",
                           arena_printf(&cli->arena, "%s?fleet=true", self->path), NULL, NODE_MS, &answer);
    json_t *fleet = answer.exit == CLI_DONE ? json_object_get(answer.json, "fleet") : NULL;
    const json_t *rows = json_object_get(fleet, "nodes");
    bool is_whole = json_array_size(rows) == json_array_size(self->members);
    for (size_t i = 0; i < json_array_size(rows); i++)
        is_whole &= json_object_get(json_array_get(rows, i), "problem") == NULL;
    fleet = is_whole ? json_incref(fleet) : NULL;
    cluster_answer_done(&answer);
    return fleet;
}

static json_t *ask_each_node(struct cli *cli, const struct question *self)
{
    const char *path = arena_printf(&cli->arena, "%s?names=true", self->path);
    const size_t count = json_array_size(self->members);
    json_t *rows = json_array(), *unheard = json_object(), *hosts = NULL;
    uint16_t
        first; /* in a fixed order, a round robin would send each web client's next request to the same node */
    random_bytes(&first, sizeof first);
    for (size_t i = 0; i < count; i++)
        json_array_append_new(rows, json_null());
    for (size_t i = first; i < first + count; i++)
        json_array_set_new(
            rows, i % count,
            reach_ask_member(cli, self->members, json_array_get(self->members, i % count), path));
    cli->client->is_urgent = true;
    const bool knows_hosts = cli_list(cli, "/v1/hosts?consistency=stale", 0, &hosts) == CLI_DONE;
    json_t *heard = switch_reach_list_heard(rows);
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        const char *name = json_string_value(json_object_get(host, "host_id"));
        if (json_object_get(heard, name) == NULL)
            json_object_set_new(unheard, name,
                                json_boolean(json_is_string(json_object_get(host, "silent_since"))));
    }
    json_t *fleet = switch_reach_sum(rows, unheard);
    if (!knows_hosts)
        json_object_update_new(fleet, json_pack("{s:b, s:b}", "everywhere", false, "has_arrived", false));
    json_decref(heard);
    json_decref(hosts);
    json_decref(unheard);
    json_decref(rows);
    return fleet;
}

static json_t *ask_fleet(struct cli *cli, struct question *self)
{
    json_t *fleet = ask_one_node(cli, self);
    self->was_direct = fleet == NULL;
    return fleet != NULL ? fleet : ask_each_node(cli, self);
}

static bool has_arrived(const json_t *fleet)
{
    return json_is_true(json_object_get(fleet, "has_arrived"));
}

static void print_verdict(struct cli *cli, const json_t *fleet)
{
    voice_print(cli, 0,
                arena_printf(&cli->arena, "Kill switch %s is %s, %s.%s", cli->positional[0],
                             json_is_true(json_object_get(fleet, "active")) ? "on" : "off",
                             json_is_true(json_object_get(fleet, "everywhere"))
                                 ? "and every node, host and connected program knows"
                                 : "but that isn't confirmed everywhere",
                             json_integer_value(json_object_get(fleet, "hosts")) > 0
                                 ? voice_fill(cli, " Hosts that know: {hosts_reached} of {hosts}.", fleet)
                                 : ""));
    fputc('\n', cli->out);
}

static void print(struct cli *cli, const json_t *fleet)
{
    static const char *const names[] = {"NODE",   "ACTIVE", "CLIENTS", "BEHIND", "HOSTS",
                                        "BEHIND", "WHICH",  "PROBLEM", NULL};
    static const char *const members[] = {"node",         "active",  "clients", "behind", "hosts",
                                          "hosts_behind", "lagging", "problem", NULL};
    const json_t *rows = json_object_get(fleet, "nodes"), *missing = json_object_get(fleet, "missing_hosts");
    const size_t silent = json_array_size(json_object_get(fleet, "silent_host_ids"));
    if (cli->json) {
        json_print(cli, fleet);
        return;
    }
    if (cli->for_people)
        print_verdict(cli, fleet);
    sentences_print(cli, rows, names, members, "no members");
    bool has_forgotten_hosts = false;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        const char *stale = json_string_value(json_object_get(row, "stale"));
        has_forgotten_hosts |= json_is_true(json_object_get(row, "has_forgotten_hosts"));
        if (stale != NULL)
            fprintf(cli->out, "stale: %s\n", printable(cli, stale));
    }
    for (size_t i = 0; i < json_array_size(missing); i++)
        fprintf(cli->out, "%s is on record, and no node hears it; it should ask within half a minute\n",
                json_string_value(json_array_get(missing, i)));
    if (silent > 0)
        fprintf(
            cli->out,
            "%zu silent hosts may lack it: see `autonomy fleet list`; `autonomy fleet remove` forgets one\n",
            silent);
    if (has_forgotten_hosts)
        fputs("forgotten hosts aren't counted, and may lack it: see "
              "`autonomy audit query --event-type host.forgotten,host.removed`\n",
              cli->out);
}

/* One node's refusal may be that node's fault. */
static bool is_locked_out(const struct cli *cli, const json_t *members)
{
    return cli->client->denials > json_array_size(members);
}

static enum cli_exit judge_wait(struct cli *cli, const json_t *fleet)
{
    const json_t *silent = json_object_get(fleet, "silent_host_ids");
    const size_t count = json_array_size(silent);
    const char *names = "";
    if (!has_arrived(fleet))
        return cli_fail(cli, CLI_FAILED, "not everybody has it yet");
    for (size_t i = 0; i < count && i < SWITCH_REACH_NAMED_MAX; i++)
        names = arena_printf(&cli->arena, "%s%s%s", names, i > 0 ? ", " : "",
                             json_string_value(json_array_get(silent, i)));
    return count == 0 ? CLI_DONE
                      : cli_fail(cli, CLI_HOSTS_FAILED, "it isn't confirmed on %s: %s%s",
                                 voice_count(cli, count, "silent host"), names,
                                 count > SWITCH_REACH_NAMED_MAX ? ", and more" : "");
}

static enum cli_exit show(struct cli *cli, const char *name, const char *path, const json_t *members)
{
    const uint64_t until_ms = clock_monotonic_ms() + cli_duration_ms(cli, "wait");
    struct question question = {.path = path, .members = members};
    json_t *fleet = ask_fleet(cli, &question);
    while (!has_arrived(fleet) && clock_monotonic_ms() < until_ms && !interrupt_seen() &&
           !is_locked_out(cli, members)) {
        progress_say(&cli->progress, "waiting until all nodes, clients and hosts have %s", name);
        clock_sleep(question.was_direct ? DIRECT_PAUSE_MS : PAUSE_MS);
        json_decref(fleet);
        fleet = ask_fleet(cli, &question);
    }
    progress_say(&cli->progress, "%s", "");
    print(cli, fleet);
    enum cli_exit exit = CLI_DONE;
    if (is_locked_out(cli, members))
        exit = session_fail_wait(cli, cli_repeat(cli, NULL, NULL));
    else if (cli_typed(cli, "wait") != NULL)
        exit = judge_wait(cli, fleet);
    json_decref(fleet);
    return exit;
}

static enum cli_exit run_switch_status(struct cli *cli)
{
    const char *name = cli->positional[0];
    const char *path = arena_printf(&cli->arena, "/v1/kill-switches/%s/reach", cli_escape(cli, name));
    json_t *one = NULL, *status = NULL;
    enum cli_exit exit = cli_call(cli, "GET", path, NULL, &one); /* is there such a switch? */
    if (exit == CLI_DONE)
        exit = cli_call(cli, "GET", "/v1/ha/status", NULL, &status);
    if (exit == CLI_DONE)
        exit = show(cli, name, path, json_object_get(status, "members"));
    json_decref(status);
    json_decref(one);
    return exit;
}

static const struct flag with_switch_status[] = {
    {.name = "wait",
     .type = FLAG_DURATION,
     .value = "DURATION",
     .help = "wait until all nodes and their clients know it, and fail if they don't in time"},
    {0}};

const struct command kill_switch_status_row = {
    .path = "kill-switch status",
    .summary = "Where it is active, and how many programs know it",
    .run = run_switch_status,
    .sets = {with_switch_status, with_server_look, with_output_text},
    .positional = "NAME",
    .names = NAMES_SWITCHES,
    .positional_min = 1,
    .positional_max = 1,
    .detail = "CLIENTS are programs that keep a connection open to hear of changes. BEHIND are those that "
              "haven't fetched the latest change yet. If only silent hosts may lack the switch, --wait names "
              "them, and exits with 9 at once.",
    .example = "autonomy kill-switch status DISABLE_NEW --wait 10s",
    .mcp = {.kind = MCP_READS},
};
