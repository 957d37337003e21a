/* `autonomy fleet`: the hosts that run an agent, and what each has. */
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/limits.h"
#include "tools/autonomy/access/credential.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/fleet/fleet_voice.h"

static enum cli_exit hosts_get(struct cli *cli, json_t **out)
{
    return cli_list(
        cli, cli_read_path(cli, cli_on(cli, "troubled") ? "/v1/hosts?troubled=true" : "/v1/hosts"), 0, out);
}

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

static enum cli_exit run_fleet_list(struct cli *cli)
{
    static const char *const names[] = {"HOST", "ARTIFACT", "VERSION", "WANTED", "STATE", "SINCE", NULL};
    json_t *hosts = NULL, *host, *artifact;
    size_t i, j;
    const enum cli_exit exit = hosts_get(cli, &hosts);
    struct table table;
    if (exit != CLI_DONE)
        return exit;
    if (cli->json) {
        json_print(cli, hosts);
        json_decref(hosts);
        return exit;
    }
    fleet_print_verdict(cli, hosts);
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

static const struct flag with_troubled[] = {
    {.name = "troubled",
     .type = FLAG_SWITCH,
     .help = "only hosts that are silent or unhealthy, have failed, or have changed files"},
    {0}};

static const struct command fleet_list_row = {
    .path = "fleet list",
    .summary = "Every host with what it has and should have",
    .run = run_fleet_list,
    .sets = {with_troubled, with_find_hosts, with_server_read, with_watched, with_output_text},
    .example = "autonomy fleet list checkout -l region=eu",
    .mcp = {.kind = MCP_READS},
};

/* --- in sums --- */

/* One row: hosts that run this version of this artifact. */
static json_t *row_of(json_t *rows, const json_t *artifact)
{
    const char *name = json_string_value(json_object_get(artifact, "name"));
    const char *version = json_string_value(json_object_get(artifact, "version"));
    json_t *row;
    size_t i;
    version = version == NULL ? "none" : version;
    json_array_foreach(rows, i, row)
    {
        if (strcmp(json_string_value(json_object_get(row, "artifact")), name) == 0 &&
            strcmp(json_string_value(json_object_get(row, "version")), version) == 0)
            return row;
    }
    row = json_pack("{s:s, s:s, s:i, s:i, s:i, s:i}", "artifact", name, "version", version, "hosts", 0,
                    "changing", 0, "failed", 0, "silent", 0);
    json_array_append_new(rows, row);
    return row;
}

static void count(json_t *row, const char *member)
{
    json_object_set_new(row, member, json_integer(json_integer_value(json_object_get(row, member)) + 1));
}

/* [{cluster_id, hosts}]: the other clusters that hosts follow. */
static json_t *count_unadopted(const json_t *hosts)
{
    json_t *by_id = json_object(), *rows = json_array(), *host;
    size_t i;
    json_array_foreach(hosts, i, host)
    {
        const char *id = json_string_value(json_object_get(host, "follows_cluster"));
        if (!name_valid(id)) /* it goes into a command that people paste */
            continue;
        if (json_object_get(by_id, id) == NULL) {
            json_object_set_new(by_id, id, json_pack("{s:s, s:i}", "cluster_id", id, "hosts", 0));
            json_array_append(rows, json_object_get(by_id, id));
        }
        count(json_object_get(by_id, id), "hosts");
    }
    json_decref(by_id);
    return rows;
}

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

/* [{version, hosts, silent}], newest first. */
static json_t *count_agents(const json_t *hosts)
{
    json_t *by_version = json_object(), *rows = json_array(), *host;
    size_t i;
    json_array_foreach(hosts, i, host)
    {
        const char *version = json_string_value(json_object_get(host, "agent_version"));
        version = text_given(version) ? version : "unknown";
        json_t *row = json_object_get(by_version, version);
        if (row == NULL) {
            size_t at = 0;
            while ((row = json_array_get(rows, at)) != NULL &&
                   strverscmp(json_string_value(json_object_get(row, "version")), version) > 0)
                at++;
            row = json_pack("{s:s, s:i, s:i}", "version", version, "hosts", 0, "silent", 0);
            json_object_set_new(by_version, version, row);
            json_array_insert(rows, at, row);
        }
        count(row, "hosts");
        if (json_is_string(json_object_get(host, "silent_since")))
            count(row, "silent");
    }
    json_decref(by_version);
    return rows;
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
    json_t *hosts = NULL, *host, *artifact;
    size_t i, j;
    const enum cli_exit exit = hosts_get(cli, &hosts);
    if (exit != CLI_DONE)
        return exit;
    json_t *rows = json_array(), *unadopted = count_unadopted(hosts), *agents = count_agents(hosts);
    json_array_foreach(hosts, i, host)
    {
        json_array_foreach(json_object_get(host, "artifacts"), j, artifact)
        {
            const char *state = member_text(cli, host, "silent_since")[0] != '\0'
                                    ? "silent"
                                    : json_string_value(json_object_get(artifact, "state"));
            json_t *row = row_of(rows, artifact);
            count(row, "hosts");
            state = strcmp(state, "pending") == 0 ? "changing" : state;
            if (strcmp(state, "changing") == 0 || strcmp(state, "failed") == 0 ||
                strcmp(state, "silent") == 0)
                count(row, state);
        }
    }
    if (cli->json) {
        json_t *whole =
            json_pack("{s:i, s:O, s:O, s:b, s:O}", "hosts", (int)json_array_size(hosts), "artifacts", rows,
                      "to_adopt", unadopted, "pending", cli->pending, "agents", agents);
        json_print(cli, whole);
        json_decref(whole);
    } else {
        fleet_print_verdict(cli, hosts);
        rows_print(cli, rows, names, members, explain_empty(cli, json_array_size(hosts)));
        print_agents(cli, agents);
        print_unadopted(cli, unadopted);
        pending_print(cli);
    }
    json_decref(agents);
    json_decref(unadopted);
    json_decref(rows);
    json_decref(hosts);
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
