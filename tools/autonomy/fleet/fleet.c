/* `autonomy fleet`: the hosts that run an agent, and what each has. */
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/limits.h"
#include "tools/autonomy/access/credential.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/filter.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/page.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/cli/watch.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/fleet/fleet_voice.h"

#define HOSTS_PER_PAGE 10u /* one with ten artifacts takes 3 kB */

/* --- asking --- */

static const char *hosts_path(struct cli *cli, const char *route)
{
    return cli_query(cli, cli_read_path(cli, route), "troubled", cli_on(cli, "troubled") ? "true" : NULL);
}

static const char *filtered_path(struct cli *cli, const char *route)
{
    const struct host_filter filter = filter_of_hosts(cli);
    const char *path = cli_query(cli, hosts_path(cli, route), "artifact", filter.artifact);
    return cli_query(cli, cli_query(cli, path, "labels", filter.labels), "contains", filter.text);
}

/* Follows a request with `cli->expected_code`. A node of 0.7.0 neither filters nor counts. */
static bool was_unknown_to_node(struct cli *cli)
{
    const bool was_unknown = cli->expected_code == NULL;
    cli->expected_code = NULL;
    if (was_unknown && cli->watch != NULL)
        cli->watch->asked = false; /* so the next request is the one that waits for a change */
    return was_unknown;
}

/* @param cursor  as for cli_list_from(); NULL: all hosts */
static enum cli_exit list_hosts(struct cli *cli, const char **cursor, json_t **out)
{
    const uint64_t limit = cursor != NULL ? HOSTS_PER_PAGE : 0;
    cli->expected_code = "invalid_field";
    const enum cli_exit exit = cli_list_from(cli, filtered_path(cli, "/v1/hosts"), limit, cursor, out);
    return was_unknown_to_node(cli) ? cli_list_from(cli, hosts_path(cli, "/v1/hosts"), limit, cursor, out)
                                    : exit;
}

/* @param out  NULL if the node can't count them */
static enum cli_exit ask_for_counts(struct cli *cli, json_t **out)
{
    json_t *counts = NULL;
    const struct host_filter filter = filter_of_hosts(cli);
    enum cli_exit exit = filter_check(cli);
    if (exit != CLI_DONE || filter.text != NULL || (filter.artifact != NULL && !name_valid(filter.artifact)))
        return exit;
    cli->expected_code = "route_not_found";
    exit = cli_call(cli, "GET", filtered_path(cli, "/v1/fleet/status"), NULL, &counts);
    if (json_is_false(json_object_get(counts, "truncated"))) {
        json_object_del(counts, "truncated");
        cli->pending = json_is_true(json_object_get(counts, "pending"));
        *out = json_incref(counts);
    }
    json_decref(counts);
    return was_unknown_to_node(cli) ? CLI_DONE : exit;
}

static enum cli_exit count_hosts(struct cli *cli, json_t **out)
{
    json_t *hosts = NULL;
    struct host_counts counts;
    enum cli_exit exit = ask_for_counts(cli, out);
    if (exit != CLI_DONE || *out != NULL || (exit = list_hosts(cli, NULL, &hosts)) != CLI_DONE)
        return exit;
    host_counts_init(&counts);
    for (size_t i = 0; i < json_array_size(hosts); i++)
        host_counts_add(&counts, json_array_get(hosts, i));
    json_decref(hosts);
    *out = host_counts_take(&counts, cli->pending);
    return exit;
}

/* --- the list --- */

#define NOBODY "no host has asked yet: install an agent (edge.md)"

/* Why there is no artifact to show. */
static const char *explain_empty(struct cli *cli, size_t hosts)
{
    if (hosts == 0)
        return NOBODY;
    return arena_printf(&cli->arena,
                        "%zu %s an agent, and no artifact yet; to roll one out, see: autonomy release --help",
                        hosts, hosts == 1 ? "host has" : "hosts have");
}

static const char *state_text(struct cli *cli, const json_t *artifact)
{
    const char *state = member_text(cli, artifact, "state");
    if (strcmp(state, "changing") == 0 && member_text(cli, artifact, "waits")[0] != '\0')
        return "waiting";
    if (cli->for_people && strcmp(state, "unwell") == 0)
        return "unhealthy";
    if (cli->for_people && strcmp(state, "own") == 0)
        return "not released";
    return strcmp(state, "by_hand") == 0 ? "by hand" : state;
}

/* `version` names only a healthy version, and scripts rely on that. */
static void name_unhealthy_version(struct cli *cli, json_t *artifact)
{
    json_t *installed = json_object_get(json_object_get(artifact, "status"), "version");
    if (cli->for_people && installed != NULL &&
        (member_is(cli, artifact, "state", "unwell") || member_is(cli, artifact, "state", "maintenance") ||
         member_is(cli, artifact, "state", "stopped")))
        json_object_set(artifact, "version", installed);
}

static enum cli_exit print_host_page(struct cli *cli)
{
    json_t *hosts = NULL, *summary = NULL;
    const char *cursor = NULL;
    enum cli_exit exit = page_read(cli, &cursor);
    if (exit == CLI_DONE)
        exit = list_hosts(cli, &cursor, &hosts);
    if (exit == CLI_DONE)
        exit = count_hosts(cli, &summary);
    if (exit == CLI_DONE)
        page_print(cli, summary, hosts, cursor);
    json_decref(summary);
    json_decref(hosts);
    return exit;
}

static enum cli_exit run_fleet_list(struct cli *cli)
{
    static const char *const names[] = {"HOST", "ARTIFACT", "VERSION", "WANTED", "STATE", "SINCE", NULL};
    json_t *hosts = NULL, *host, *artifact;
    size_t i, j;
    if (cli_value(cli, "page") != NULL)
        return print_host_page(cli);
    const enum cli_exit exit = list_hosts(cli, NULL, &hosts);
    struct table table;
    if (exit != CLI_DONE)
        return exit;
    if (cli->json) {
        json_print(cli, hosts);
        json_decref(hosts);
        return exit;
    }
    fleet_print_verdict(cli, json_array_size(hosts));
    table_begin(&table, cli, names);
    json_array_foreach(hosts, i, host)
    {
        const json_t *artifacts = json_object_get(host, "artifacts");
        json_array_foreach(artifacts, j, artifact)
        {
            name_unhealthy_version(cli, artifact);
            table_cell(&table, member_text(cli, host, "host_id"));
            table_cell(&table, member_text(cli, artifact, "name"));
            table_cell(&table, member_text(cli, artifact, "version"));
            table_cell(&table, member_text(cli, artifact, "wanted_version"));
            table_cell(&table, member_text(cli, host, "silent_since")[0] &&
                                       !member_is(cli, artifact, "state", "maintenance")
                                   ? "silent"
                                   : state_text(cli, artifact));
            table_cell(&table, member_text(cli, artifact, "since"));
        }
        if (json_array_size(artifacts) == 0)
            for (uint32_t column = 0; column < table.columns; column++)
                table_cell(&table, column == 0 ? member_text(cli, host, "host_id") : NULL);
    }
    table_print(&table, NOBODY);
    pending_print(cli);
    json_decref(hosts);
    return exit;
}

static const struct flag with_fleet_list[] = {
    {.name = "troubled",
     .type = FLAG_SWITCH,
     .help = "only hosts that are silent or unhealthy, have failed, or have changed files"},
    PAGE_ROW,
    {0}};

static const struct command fleet_list_row = {
    .path = "fleet list",
    .summary = "Every host with what it has and should have",
    .run = run_fleet_list,
    .sets = {with_fleet_list, with_find_hosts, with_server_read, with_watched, with_output_text},
    .example = "autonomy fleet list checkout -l region=eu",
    .mcp = {.kind = MCP_READS},
};

/* --- in sums --- */

static void print_unadopted(struct cli *cli, const json_t *rows)
{
    json_t *row;
    size_t i;
    json_array_foreach(rows, i, row)
    {
        const bool one = json_integer_value(json_object_get(row, "hosts")) == 1;
        fprintf(cli->out,
                "\n%s %s another cluster or a lost history, and %s no new versions or flags from this one. "
                "This shows what "
                "differs, and asks before it adopts:\n"
                "  autonomy fleet adopt %s --reason \"restored from a backup\"\n",
                member_text(cli, row, "hosts"), one ? "host follows" : "hosts follow", one ? "gets" : "get",
                member_text(cli, row, "cluster_id"));
    }
}

/* A pipe gets only the table of artifacts, so mixed versions are a remark on stderr there. */
static void print_agents(struct cli *cli, const json_t *rows)
{
    FILE *out = cli->for_people ? cli->out : cli->err;
    if (json_array_size(rows) < (cli->for_people ? 1u : 2u))
        return;
    (void)fflush(cli->out);
    for (size_t i = 0; i < json_array_size(rows); i++)
        fprintf(out, "%sAgent %s\n", i == 0 ? "\n" : "",
                printable(cli, voice_fill(cli, "{version}: {hosts#host}[, including {silent#silent host}]",
                                          json_array_get(rows, i))));
}

static enum cli_exit run_fleet_status(struct cli *cli)
{
    static const char *const names[] = {"ARTIFACT", "VERSION", "HOSTS", "CHANGING", "FAILED", "SILENT", NULL};
    static const char *const members[] = {"artifact", "version", "hosts", "changing",
                                          "failed",   "silent",  NULL};
    json_t *counts = NULL;
    const enum cli_exit exit = count_hosts(cli, &counts);
    if (exit != CLI_DONE || cli->json)
        return answer_print(cli, exit, counts);
    const size_t hosts = (size_t)json_integer_value(json_object_get(counts, "hosts"));
    fleet_print_verdict(cli, hosts);
    rows_print(cli, json_object_get(counts, "artifacts"), names, members, explain_empty(cli, hosts));
    print_agents(cli, json_object_get(counts, "agents"));
    print_unadopted(cli, json_object_get(counts, "to_adopt"));
    pending_print(cli);
    json_decref(counts);
    return exit;
}

static const struct command fleet_status_row = {
    .path = "fleet status",
    .summary = "How many hosts run which version",
    .run = run_fleet_status,
    .sets = {with_find_hosts, with_server_read, with_watched, with_output_text},
    .detail =
        "CHANGING hosts have yet to activate what a release offers them. FAILED ones gave up on it; offer "
        "it again with autonomy rollout retry. The agents' own versions follow the table.",
    .example = "autonomy fleet status --watch",
    .mcp = {.kind = MCP_READS},
};

/* --- one host --- */

static const char *host_path(struct cli *cli)
{
    return arena_printf(&cli->arena, "/v1/hosts/%s", cli_escape(cli, cli->positional[0]));
}

static void put_in_words(struct cli *cli, json_t *artifact)
{
    const char *waits = member_text(cli, artifact, "waits"), *detail = member_text(cli, artifact, "detail");
    const char *state = state_text(cli, artifact);
    const char *wanted = member_text(cli, artifact, "wanted_version");
    const json_t *status = json_object_get(artifact, "status");
    const bool is_update =
        strcmp(state, "waiting") == 0 || (strcmp(state, "unwell") == 0 && wanted[0] != '\0' &&
                                          status != NULL && !member_is(cli, status, "version", wanted));
    if (waits[0] != '\0')
        json_object_set_new(artifact, "detail",
                            json_sprintf("%s%s%s%s", is_update ? "" : "a restart waits: ", waits,
                                         detail[0] != '\0' ? "; " : "", detail));
    const char *sides = voice_fill(
        cli, "[; spare: version {spare}][, until {spare_until}][; it stopped first: {stopped_first}]",
        artifact);
    if (sides[0] != '\0') {
        detail = member_text(cli, artifact, "detail");
        json_object_set_new(artifact, "detail",
                            json_sprintf("%s%s", detail, detail[0] != '\0' ? sides : sides + strlen("; ")));
    }
    json_object_set_new(artifact, "state", json_string(state));
}

static enum cli_exit run_fleet_describe(struct cli *cli)
{
    static const char *const names[] = {"ARTIFACT", "VERSION", "WANTED", "STATE",
                                        "PLAN",     "DETAIL",  "WHY",    NULL};
    static const char *const members[] = {"name", "version", "wanted_version", "state", "plan_id", "detail",
                                          "why",  NULL};
    json_t *answer = NULL, *artifact;
    size_t i;
    const enum cli_exit exit = cli_call(cli, "GET", cli_read_path(cli, host_path(cli)), NULL, &answer);
    if (exit != CLI_DONE || cli->json)
        return answer_print(cli, exit, answer);
    json_array_foreach(json_object_get(answer, "artifacts"), i, artifact)
        name_unhealthy_version(cli, artifact);
    if (cli->for_people) {
        fleet_print_host(cli, answer);
        json_decref(answer);
        return exit;
    }
    json_t *artifacts = json_incref(json_object_get(answer, "artifacts"));
    json_array_foreach(artifacts, i, artifact) put_in_words(cli, artifact);
    json_object_del(answer, "artifacts");
    (void)answer_print(cli, exit, answer);
    rows_print(cli, artifacts, names, members, "the host has no artifacts");
    json_decref(artifacts);
    return exit;
}

const struct command fleet_describe_row = {
    .path = "fleet describe",
    .summary = "One host with its labels and artifacts",
    .run = run_fleet_describe,
    .sets = {with_server_read, with_watched, with_output_text},
    .positional = "HOST",
    .names = NAMES_HOSTS,
    .positional_min = 1,
    .positional_max = 1,
    .example = "autonomy fleet describe edge-17",
    .mcp = {.kind = MCP_READS},
};

static enum cli_exit run_fleet_pin(struct cli *cli)
{
    json_t *answer = NULL, *body = json_pack("{s:s}", "reason", cli_value(cli, "reason"));
    const char *path =
        arena_printf(&cli->arena, "%s/pins/%s", host_path(cli), cli_escape(cli, cli->positional[1]));
    const enum cli_exit exit =
        cli_call(cli, strcmp(cli->command->path, "fleet pin") == 0 ? "PUT" : "DELETE", path, body, &answer);
    json_decref(body);
    if (exit != CLI_DONE || cli->json)
        return answer_print(cli, exit, answer);
    fprintf(cli->out, "%s.\n", printable(cli, member_text(cli, answer, "message")));
    json_decref(answer);
    return CLI_DONE;
}

static const struct command fleet_pin_row = {
    .path = "fleet pin",
    .summary = "Keep a host on its version of an artifact",
    .run = run_fleet_pin,
    .sets = {with_reason_must, with_server_write, with_output_text},
    .positional = "HOST ARTIFACT",
    .names = NAMES_HOSTS,
    .positional_min = 2,
    .positional_max = 2,
    .needs_operator = true,
    .detail = "Releases and gates leave it out. If that version is rolled back, the host still goes back.",
    .example = "autonomy fleet pin edge-17 checkout --reason \"trade fair\"",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "a person should decide which hosts miss fixes"},
};

static const struct command fleet_unpin_row = {
    .path = "fleet unpin",
    .summary = "Let a pinned host follow the releases again",
    .run = run_fleet_pin,
    .sets = {with_reason_must, with_server_write, with_output_text},
    .positional = "HOST ARTIFACT",
    .names = NAMES_HOSTS,
    .positional_min = 2,
    .positional_max = 2,
    .needs_operator = true,
    .detail = "It gets the newest completed version at once.",
    .example = "autonomy fleet unpin edge-17 checkout --reason \"it is back\"",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "a person should decide which hosts miss fixes"},
};

const struct command *const fleet_rows[] = {&fleet_status_row,
                                            &fleet_list_row,
                                            &fleet_add_row,
                                            &fleet_adopt_row,
                                            &fleet_describe_row,
                                            &fleet_pin_row,
                                            &fleet_unpin_row,
                                            &fleet_label_row,
                                            &fleet_upgrade_row,
                                            &fleet_remove_row,
                                            NULL};
