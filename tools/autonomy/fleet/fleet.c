/* `autonomy fleet`: the hosts that run an agent, and what each has. */
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/limits.h"
#include "tools/autonomy/access/credential.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/client/user_identity.h"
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
    return strcmp(state, "by_hand") == 0 ? "by hand" : state;
}

/* `version` names only a healthy version, and scripts rely on that. Nodes up to 0.4.0 send no `status`. */
static void name_unhealthy_version(struct cli *cli, json_t *artifact)
{
    json_t *installed = json_object_get(json_object_get(artifact, "status"), "version");
    if (cli->for_people && installed != NULL && member_is(cli, artifact, "state", "unwell"))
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
            table_cell(&table,
                       member_text(cli, host, "silent_since")[0] ? "silent" : state_text(cli, artifact));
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
    .sets = {with_troubled, with_find, with_server_read, with_watched, with_output_text},
    .example = "autonomy fleet list --find region=eu",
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
        fprintf(
            cli->out,
            "\n%s %s another cluster or a lost history, and %s nothing new from this one. This shows what "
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
    .sets = {with_server_read, with_watched, with_output_text},
    .detail = "CHANGING hosts have yet to activate what a plan offers them. FAILED ones gave up on it; offer "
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
    .detail = "Plans and gates leave it out. If that version is rolled back, the host still goes back.",
    .example = "autonomy fleet pin edge-17 checkout --reason \"trade fair\"",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "a person should decide which hosts miss fixes"},
};

static const struct command fleet_unpin_row = {
    .path = "fleet unpin",
    .summary = "Let a pinned host follow the plans again",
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

/* --- a new host --- */

#define TOKEN_BYTES 128u

/* "region=eu,site=lab" as a YAML map; NULL after a refusal. */
static const char *labels_yaml(struct cli *cli)
{
    char *text = arena_printf(&cli->arena, "%s", cli_value(cli, "labels") ? cli_value(cli, "labels") : ""),
         *rest;
    const char *yaml = "";
    for (const char *pair = strtok_r(text, ",", &rest); pair != NULL; pair = strtok_r(NULL, ",", &rest)) {
        const char *equals = strchr(pair, '=');
        if (equals == NULL || equals == pair || strpbrk(pair, "\"\\'\n") != NULL)
            return NULL;
        yaml = arena_printf(&cli->arena, "%s%s\"%.*s\": \"%s\"", yaml, yaml[0] == '\0' ? "" : ", ",
                            (int)(equals - pair), pair, equals + 1);
    }
    return yaml;
}

/* A token of the host's own, which may do what an agent does. */
static enum cli_exit enrol(struct cli *cli, const char *host, char token[TOKEN_BYTES])
{
    const char *who = arena_printf(&cli->arena, PRINCIPAL_HOST "%s", host);
    const char *reason = arena_printf(&cli->arena, "the agent of host %s", host);
    const char *path = arena_printf(&cli->arena, "/v1/roles/%s/agent", cli_escape(cli, who));
    json_t *answer = NULL, *body = json_pack("{s:s}", "reason", reason);
    enum cli_exit exit = cli_call(cli, "PUT", path, body, &answer);
    json_decref(body);
    json_decref(answer);
    if (cli->client)
        random_id(cli->client->request_id); /* the token is a change of its own */
    return exit == CLI_DONE ? credential_issue(cli, who, reason, token, TOKEN_BYTES) : exit;
}

#define SETTINGS   "/etc/autonomy/edged.yaml"
#define TOKEN_LINE "token_file: /etc/autonomy/edged.token"

/* Only the host knows whether it is set up: the package's own file names no URLs. */
#define IS_SET_UP "grep -qs '^[^#]*urls' " SETTINGS

static void print_stop(FILE *out, const char *what)
{
    fprintf(out,
            "{ echo 'Nothing was changed: " SETTINGS
            " %s. Correct or remove that file, then run this again.' >&2; exit 1; }\n",
            what);
}

/* Settings that stay must fit the new token, or the host would lose one that works. @param patterns  for grep: the nodes' URLs */
static void print_checks(FILE *out, const char *host, const char *patterns, bool proven)
{
    fputs("if " IS_SET_UP "; then\n", out);
    fprintf(out, "! grep '^name:' " SETTINGS " | grep -qvE '^name:[^[:alnum:]]*%s([^[:alnum:]._-]|$)' ||\n",
            host);
    print_stop(out, "gives this host another name");
    if (patterns[0]) { /* a cluster that was founded a moment ago has no URL on record */
        fprintf(out, "grep -qF%s " SETTINGS " ||\n", patterns);
        print_stop(out, "names no node of this cluster");
    }
    if (proven) {
        fputs("grep -q '^[^#]*token_file.*/etc/autonomy/edged.token' " SETTINGS " ||\n", out);
        print_stop(out, "lacks the line " TOKEN_LINE);
    }
    fputs("fi\n", out);
}

static void print_settings(FILE *out, const char *host, const char *labels, const char *urls, bool proven)
{
    fprintf(out, "if " IS_SET_UP "; then\necho 'The settings in " SETTINGS " stay as they are%s.' >&2\n",
            labels[0] ? ", also the labels: change those there, then restart edged" : "");
    fprintf(out, "else\ncat >" SETTINGS " <<'END'\nname: %s\nlabels: {%s}\nurls: [%s]\n%sEND\nfi\n", host,
            labels, urls, proven ? TOKEN_LINE "\n" : "");
}

/* Anything else could be misread by root's shell, by YAML or by the agent. */
#define URL_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~:/[]%"

struct host_urls {
    const char *yaml;     /* for a new host */
    const char *patterns; /* for grep: a host that is set up must name one */
};

static void add_url(struct cli *cli, struct host_urls *self, const char *url, bool is_written)
{
    if (is_written)
        self->yaml = arena_printf(&cli->arena, "%s%s\"%s\"", self->yaml, self->yaml[0] ? ", " : "", url);
    self->patterns = arena_printf(&cli->arena, "%s -e '%s'", self->patterns, url);
}

static enum cli_exit add_typed_urls(struct cli *cli, struct host_urls *self)
{
    char *rest = cli_on(cli, "url") ? arena_printf(&cli->arena, "%s", cli_value(cli, "url")) : NULL;
    for (uint32_t i = 0; rest != NULL; i++) {
        char *url = strsep(&rest, ",");
        size_t length = strlen(url);
        while (length > 0 && url[length - 1] == '/')
            url[--length] = '\0';
        const size_t scheme = strncmp(url, "https://", 8) == 0 ? 8 : strncmp(url, "http://", 7) == 0 ? 7 : 0;
        if (i == CLUSTER_CLIENT_URLS_MAX)
            return cli_fail(cli, CLI_USAGE, "--url takes at most %u URLs", CLUSTER_CLIENT_URLS_MAX);
        if (scheme == 0 || strcspn(url + scheme, ":/") == 0 || strspn(url, URL_CHARACTERS) != length)
            return cli_fail(cli, CLI_USAGE, "--url: \"%s\" isn't a URL such as https://autonomy.example.net",
                            printable(cli, url));
        if (user_identity_is_proven(NULL) && !user_identity_is_proven(url))
            return cli_fail(cli, CLI_USAGE,
                            "--url: the host's token needs encryption, so %s must begin with https://", url);
        add_url(cli, self, url, true);
    }
    return CLI_DONE;
}

static enum cli_exit run_fleet_add(struct cli *cli)
{
    const char *host = cli->positional[0], *labels = labels_yaml(cli);
    struct host_urls urls = {"", ""};
    char token[TOKEN_BYTES] = "";
    json_t *members = NULL, *member;
    size_t i;
    if (!name_valid(host))
        return cli_fail(cli, CLI_USAGE, "\"%s\" is not a name: [A-Za-z0-9][A-Za-z0-9._-]{0,127}", host);
    if (labels == NULL)
        return cli_fail(cli, CLI_USAGE, "--labels takes KEY=VALUE,... without quotes");
    enum cli_exit exit = add_typed_urls(cli, &urls);
    if (exit == CLI_DONE)
        exit = cli_list(cli, "/v1/ha/members", 0, &members);
    if (exit != CLI_DONE)
        return exit;
    json_array_foreach(members, i, member)
    {
        const char *url = member_text(cli, member, "url");
        if (url[0] == '\0' || strpbrk(url, "'\"\n") != NULL) /* it goes into a script for root */
            continue;
        add_url(cli, &urls, url, !cli_on(cli, "url"));
    }
    json_decref(members);
    if (urls.yaml[0] == '\0' &&
        strchr(cli->client->answered_url, '\n') == NULL) /* founded a moment ago: no URL is on record yet */
        urls.yaml = arena_printf(&cli->arena, "\"%s\"", cli->client->answered_url);
    const bool proven = user_identity_is_proven(NULL);
    if (proven && (exit = enrol(cli, host, token)) != CLI_DONE)
        return exit;
    fputs("set -e\ninstall -d -m 755 /etc/autonomy\n", cli->out);
    print_checks(cli->out, host, urls.patterns, proven);
    if (proven) {
        const char *pin = user_identity_authority_pin(&cli->arena);
        fprintf(cli->out, "(umask 077 && echo '%s%s%s' >/etc/autonomy/edged.token)\n", token, pin ? " " : "",
                pin ? pin : "");
    }
    print_settings(cli->out, host, labels, urls.yaml, proven);
    fputs("systemctl enable --now edged\n", cli->out);
    explicit_bzero(token, sizeof token);
    return CLI_DONE;
}

static const struct flag with_host_add[] = {
    {.name = "labels",
     .type = FLAG_WORD,
     .value = "KEY=VALUE,...",
     .help = "labels that plans use to select hosts"},
    {.name = "url",
     .type = FLAG_WORD,
     .value = "URL,...",
     .help = "where the host reaches the cluster, such as a load balancer; every member's URL when absent"},
    FOR_ROW("365d", "how long its token is valid"),
    {0}};

static const struct command fleet_add_row = {
    .path = "fleet add",
    .summary = "Print commands that set up a host's agent",
    .run = run_fleet_add,
    .sets = {with_host_add, with_server_write},
    .positional = "HOST",
    .positional_min = 1,
    .positional_max = 1,
    .detail = "Prints shell commands: run them as root on the host, after installing autonomy-edge there. "
              "With security on, they include a token that is valid for this host only. The host is "
              "registered as soon as its agent connects. A host that is already set up keeps its settings, "
              "and gets only the new token.",
    .example = "autonomy fleet add edge-17 --labels region=eu",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it prints a token"},
};

const struct command *const fleet_rows[] = {&fleet_status_row, &fleet_list_row,     &fleet_add_row,
                                            &fleet_adopt_row,  &fleet_describe_row, &fleet_pin_row,
                                            &fleet_unpin_row,  &fleet_remove_row,   NULL};
