/* `autonomy fleet remove`: one host, or all that are silent or have some labels.
 *
 * Each host's record goes last, so repeating an interrupted command finds the hosts that it hasn't finished. */
#include <jansson.h>
#include <string.h>

#include "base/clock.h"
#include "base/hash.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/commands.h"

/* Not fuzzed. Input: a time in a node's answer */

struct removal {
    struct cli *cli;
    json_t *labels;            /* texts: KEY=VALUE */
    json_t *hosts;             /* that the preview shows */
    json_t *owners;            /* names with a token, as keys */
    json_t *removed, *skipped; /* names of hosts */
};

static const char *host_path(struct cli *cli, const char *host_id)
{
    return arena_printf(&cli->arena, "/v1/hosts/%s", cli_escape(cli, host_id));
}

static enum cli_exit send_delete(struct cli *cli, const char *path, json_t **answer)
{
    json_t *body = json_pack("{s:s}", "reason", cli_value(cli, "reason"));
    const enum cli_exit exit = cli_call(cli, "DELETE", path, body, answer);
    json_decref(body);
    return exit;
}

/* --- which hosts --- */

static bool are_labels_valid(const struct removal *self)
{
    for (size_t i = 0; i < json_array_size(self->labels); i++) {
        const char *pair = json_string_value(json_array_get(self->labels, i));
        if (pair[0] == '=' || strchr(pair, '=') == NULL)
            return false;
    }
    return self->labels == NULL || json_array_size(self->labels) > 0;
}

static bool is_selected(const struct removal *self, const json_t *host)
{
    uint64_t since_ms;
    for (size_t i = 0; i < json_array_size(self->labels); i++) {
        const char *pair = json_string_value(json_array_get(self->labels, i));
        const size_t key_bytes = strcspn(pair, "=");
        const char *value =
            json_string_value(json_object_getn(json_object_get(host, "labels"), pair, key_bytes));
        if (value == NULL || strcmp(value, pair + key_bytes + 1) != 0)
            return false;
    }
    return !cli_on(self->cli, "silent-for") ||
           (time_parse(member_text(self->cli, host, "silent_since"), &since_ms) == 0 &&
            since_ms + cli_duration_ms(self->cli, "silent-for") <= clock_utc_ms());
}

static enum cli_exit find_hosts(struct removal *self)
{
    struct cli *cli = self->cli;
    json_t *found = NULL, *host;
    size_t i;
    const enum cli_exit exit = cli->positional_count > 0
                                   ? cli_call(cli, "GET", host_path(cli, cli->positional[0]), NULL, &found)
                                   : cli_list(cli, "/v1/hosts", 0, &found);
    found = json_is_object(found) ? json_pack("[o]", found) : found;
    json_array_foreach(found, i, host)
    {
        if (is_selected(self, host))
            json_array_append_new(self->hosts,
                                  json_pack("{s:O?, s:O?, s:O?}", "host_id", json_object_get(host, "host_id"),
                                            "silent_since", json_object_get(host, "silent_since"), "labels",
                                            json_object_get(host, "labels")));
    }
    json_decref(found);
    return exit;
}

static enum cli_exit find_owners(struct removal *self)
{
    json_t *credentials = NULL;
    const enum cli_exit exit = cli_list(self->cli, "/v1/credentials", 0, &credentials);
    for (size_t i = 0; i < json_array_size(credentials); i++)
        json_object_set_new(self->owners, member_text(self->cli, json_array_get(credentials, i), "principal"),
                            json_true());
    json_decref(credentials);
    return exit;
}

/* --- removing them --- */

static enum cli_exit delete_next(struct cli *cli, const char *path)
{
    json_t *answer = NULL;
    random_id(cli->client->request_id); /* each is a change of its own */
    const enum cli_exit exit = send_delete(cli, path, &answer);
    json_decref(answer);
    return exit;
}

static enum cli_exit revoke_access(const struct removal *self, const char *host_id)
{
    struct cli *cli = self->cli;
    const char *owner = arena_printf(&cli->arena, PRINCIPAL_HOST "%s", host_id),
               *escaped = cli_escape(cli, owner);
    const enum cli_exit exit =
        json_object_get(self->owners, owner) != NULL
            ? delete_next(cli, arena_printf(&cli->arena, "/v1/credentials/%s", escaped))
            : CLI_DONE;
    return exit == CLI_DONE ? delete_next(cli, arena_printf(&cli->arena, "/v1/roles/%s/agent", escaped))
                            : exit;
}

/* The host may have returned while the operator read the preview. */
static enum cli_exit remove_host(struct removal *self, const char *host_id)
{
    struct cli *cli = self->cli;
    json_t *host = NULL;
    enum cli_exit exit = cli_get_if_there(cli, host_path(cli, host_id), &host);
    const bool is_meant = host != NULL && is_selected(self, host);
    json_decref(host);
    if (is_meant && cli_on(cli, "revoke"))
        exit = revoke_access(self, host_id);
    if (is_meant && exit == CLI_DONE)
        exit = delete_next(cli, host_path(cli, host_id));
    if (exit == CLI_DONE)
        json_array_append_new(is_meant ? self->removed : self->skipped, json_string(host_id));
    return exit;
}

static void print_outcome(const struct removal *self, const char *effect)
{
    struct cli *cli = self->cli;
    if (cli->json) {
        json_t *answer = json_pack("{s:b, s:O, s:O, s:O}", "dry_run", cli_on(cli, "dry-run"), "hosts",
                                   self->hosts, "removed", self->removed, "skipped", self->skipped);
        json_print(cli, answer);
        json_decref(answer);
        return;
    }
    for (size_t i = 0; i < json_array_size(self->skipped); i++)
        fprintf(cli->out, "Skipped %s: it no longer matches.\n",
                printable(cli, json_string_value(json_array_get(self->skipped, i))));
    if (cli_on(cli, "dry-run"))
        fprintf(cli->out, "Without --dry-run, this %s.\n", effect);
    else
        fprintf(cli->out, "Removed %s.\n", voice_count(cli, json_array_size(self->removed), "host"));
}

static void warn_of_living(const struct removal *self)
{
    struct cli *cli = self->cli;
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(self->hosts); i++)
        count += !json_is_string(json_object_get(json_array_get(self->hosts, i), "silent_since"));
    if (count > 0)
        fprintf(cli->err, "warning: this includes %s still in touch. %s. To spare them, add --silent-for\n",
                voice_count(cli, count, "host"),
                cli_on(cli, "revoke") ? "Such hosts keep running, and get no rollback or kill switch"
                                      : "Such hosts return without their pins, and may change version");
}

static enum cli_exit remove_selected(struct removal *self)
{
    static const char *const names[] = {"HOST", "SILENT SINCE", "LABELS", NULL};
    static const char *const members[] = {"host_id", "silent_since", "labels", NULL};
    struct cli *cli = self->cli;
    if (!are_labels_valid(self))
        return cli_fail(cli, CLI_USAGE, "--labels takes KEY=VALUE,...");
    enum cli_exit exit = find_hosts(self);
    if (exit != CLI_DONE)
        return exit;
    const size_t count = json_array_size(self->hosts);
    const char *effect = arena_printf(&cli->arena, "removes %s%s", voice_count(cli, count, "host"),
                                      !cli_on(cli, "revoke") ? ""
                                      : count == 1           ? " and revokes its tokens"
                                                             : " and revokes their tokens");
    if (!cli->json)
        rows_print(cli, self->hosts, names, members, "no host matches");
    warn_of_living(self);
    if (count > 0 && !cli_on(cli, "dry-run")) {
        exit = confirm(cli, effect, cli->positional_count > 0 ? cli->positional[0] : "remove");
        if (exit != CLI_DONE)
            return exit;
        exit = cli_on(cli, "revoke") ? find_owners(self) : CLI_DONE;
        for (size_t i = 0; i < count && exit == CLI_DONE; i++)
            exit = remove_host(self, member_text(cli, json_array_get(self->hosts, i), "host_id"));
    }
    print_outcome(self, effect);
    return exit;
}

/* A machine that has joined and never reported, or was forgotten, has a token but no record. */
static enum cli_exit evict_named(struct removal *self, const char *host_id)
{
    struct cli *cli = self->cli;
    json_t *host = NULL;
    enum cli_exit exit = cli_get_if_there(cli, host_path(cli, host_id), &host);
    if (exit == CLI_DONE && host == NULL)
        exit = find_owners(self);
    json_decref(host);
    if (exit != CLI_DONE)
        return exit;
    if (json_object_get(self->owners, arena_printf(&cli->arena, PRINCIPAL_HOST "%s", host_id)) == NULL)
        return remove_selected(self);
    const char *effect =
        arena_printf(&cli->arena, "revokes the tokens of %s, which isn't in the fleet", host_id);
    if (!cli_on(cli, "dry-run")) {
        exit = confirm(cli, effect, host_id);
        exit = exit == CLI_DONE ? revoke_access(self, host_id) : exit;
        json_array_append_new(self->removed, json_string(host_id));
    }
    if (exit == CLI_DONE)
        print_outcome(self, effect);
    return exit;
}

static enum cli_exit remove_named(struct cli *cli, const char *host_id)
{
    json_t *answer = NULL;
    enum cli_exit exit = confirm(cli, arena_printf(&cli->arena, "forgets host \"%s\"", host_id), host_id);
    if (exit != CLI_DONE)
        return exit;
    exit = send_delete(cli, host_path(cli, host_id), &answer);
    return answer_print(cli, exit, answer);
}

static enum cli_exit run_fleet_remove(struct cli *cli)
{
    const bool selects = cli_on(cli, "silent-for") || cli_on(cli, "labels");
    if (!selects && cli->positional_count == 0)
        return cli_fail(cli, CLI_USAGE, "name a HOST, or select hosts with --silent-for or --labels");
    if (!selects && !cli_on(cli, "revoke") && !cli_on(cli, "dry-run"))
        return remove_named(cli, cli->positional[0]);
    struct removal self = {.cli = cli,
                           .labels = cli_on(cli, "labels") ? cli_split(cli_value(cli, "labels")) : NULL,
                           .hosts = json_array(),
                           .owners = json_object(),
                           .removed = json_array(),
                           .skipped = json_array()};
    const enum cli_exit exit =
        !selects && cli_on(cli, "revoke") ? evict_named(&self, cli->positional[0]) : remove_selected(&self);
    json_decref(self.labels);
    json_decref(self.hosts);
    json_decref(self.owners);
    json_decref(self.removed);
    json_decref(self.skipped);
    return exit;
}

static const struct flag with_removal[] = {
    {.name = "silent-for",
     .type = FLAG_DURATION,
     .value = "DURATION",
     .help = "only hosts that have been silent for this long"},
    {.name = "labels",
     .letter = 'l',
     .type = FLAG_WORD,
     .value = "KEY=VALUE,...",
     .help = "only hosts that have all of these"},
    {.name = "revoke",
     .type = FLAG_SWITCH,
     .help = "also revoke their tokens, so that they can't return; needs an admin"},
    REASON_OF_CHANGE_ROW,
    DRY_RUN_ROW,
    {0}};

const struct command fleet_remove_row = {
    .path = "fleet remove",
    .summary = "Forget a host that is gone",
    .run = run_fleet_remove,
    .says = "Host {host_id} is removed, and releases no longer wait for it.",
    .sets = {with_removal, with_server_write, with_confirmed, with_output_text},
    .positional = "[HOST]",
    .names = NAMES_HOSTS,
    .positional_max = 1,
    .needs_operator = true,
    .detail =
        "Releases stop waiting for it. If its agent is still running, the host reappears with its next "
        "request, "
        "unless you add --revoke. In place of a name, --silent-for and --labels select hosts, and list them "
        "first.",
    .example = "autonomy fleet remove edge-17 --reason \"scrapped\"",
    .mcp = {.kind = MCP_CHANGES, .look = &fleet_describe_row, .has_no_flags = true},
};
