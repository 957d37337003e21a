#include "tools/autonomy/fleet/service_hosts.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/one_off.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/client/cluster_client.h"

const struct flag with_service_hosts[] = {
    {.name = "host", .type = FLAG_WORD, .names = NAMES_HOSTS, .value = "HOST", .help = "on this host"},
    {.name = "labels",
     .letter = 'l',
     .type = FLAG_WORD,
     .value = "KEY=VALUE,...",
     .help = "on the hosts with these labels, within one environment"},
    {0}};

json_t *service_hosts_find_row(const json_t *host, const char *artifact)
{
    json_t *row;
    size_t i;
    json_array_foreach(
        json_object_get(host, "artifacts"), i,
        row) if (text_same(json_string_value(json_object_get(row, "name")), artifact)) return row;
    return NULL;
}

/* A host with a missing or unknown value is in production, which is the first environment. */
static const char *find_environment(struct cli *cli, const json_t *environments, const json_t *host)
{
    const json_t *names = json_object_get(environments, "names"),
                 *own = json_object_get(json_object_get(host, "labels"),
                                        member_text(cli, environments, "label"));
    for (size_t i = 0; i < json_array_size(names); i++)
        if (json_equal(json_array_get(names, i), own))
            return json_string_value(own);
    return json_string_value(json_array_get(names, 0));
}

static enum cli_exit check_environment(struct cli *cli, const json_t *const *hosts, size_t count)
{
    json_t *cluster = NULL;
    enum cli_exit exit = cli_call(cli, "GET", "/v1/cluster", NULL, &cluster);
    const json_t *environments = json_object_get(cluster, "environments");
    const char *first = find_environment(cli, environments, hosts[0]);
    for (size_t i = 1; exit == CLI_DONE && i < count; i++) {
        const char *other = find_environment(cli, environments, hosts[i]);
        if (text_same(first, other))
            continue;
        exit = cli_fail(cli, CLI_FAILED, "these labels match hosts in %s and in %s", first, other);
        hint_say(cli, "name one environment: --labels %s,%s=NAME", cli_value(cli, "labels"),
                 member_text(cli, environments, "label"));
    }
    json_decref(cluster);
    return exit;
}

static int compare_hosts(const void *a, const void *b)
{
    return strcmp(json_string_value(json_object_get(*(const json_t *const *)a, "host_id")),
                  json_string_value(json_object_get(*(const json_t *const *)b, "host_id")));
}

static enum cli_exit find_by_labels(struct cli *cli, const char *artifact, json_t *out)
{
    json_t *fleet = NULL;
    const char *path =
        arena_printf(&cli->arena, "/v1/fleet?artifact=%s&limit=%u", artifact, SERVICE_HOSTS_MAX);
    enum cli_exit exit =
        cli_call(cli, "GET", cli_query(cli, path, "label", cli_value(cli, "labels")), NULL, &fleet);
    const json_t *items = json_object_get(fleet, "items");
    const size_t count = json_array_size(items);
    const json_t **hosts = arena_new(&cli->arena, (count + 1) * sizeof *hosts);
    for (size_t i = 0; i < count; i++)
        hosts[i] = json_object_get(json_array_get(items, i), "host");
    qsort(hosts, count, sizeof *hosts, compare_hosts);
    if (exit == CLI_DONE && *member_text(cli, fleet, "next_cursor"))
        exit = cli_fail(cli, CLI_FAILED, "over %u hosts with these labels have %s; add a label",
                        SERVICE_HOSTS_MAX, artifact);
    if (exit == CLI_DONE && count > 1)
        exit = check_environment(cli, hosts, count);
    for (size_t i = 0; i < count; i++)
        if (cli_value(cli, "host") == NULL || member_is(cli, hosts[i], "host_id", cli_value(cli, "host")))
            json_object_set(out, member_text(cli, hosts[i], "host_id"),
                            service_hosts_find_row(hosts[i], artifact));
    json_decref(fleet);
    return exit;
}

enum cli_exit service_hosts_find(struct cli *cli, const char *artifact, json_t **out)
{
    const char *host_id = cli_value(cli, "host"), *labels = cli_value(cli, "labels");
    json_t *host = NULL;
    *out = json_object();
    if (!name_valid(artifact))
        return cli_fail(cli, CLI_USAGE, "give an artifact's name, such as checkout");
    if (host_id == NULL && labels == NULL)
        return cli_fail(cli, CLI_USAGE, "say where: --host HOST or --labels KEY=VALUE,...");
    const enum cli_exit exit =
        labels != NULL
            ? find_by_labels(cli, artifact, *out)
            : cli_call(cli, "GET", arena_printf(&cli->arena, "/v1/hosts/%s", cli_escape(cli, host_id)), NULL,
                       &host);
    if (host != NULL)
        json_object_set(*out, host_id, service_hosts_find_row(host, artifact));
    json_decref(host);
    if (exit != CLI_DONE || json_object_size(*out) > 0)
        return exit;
    (void)cli_fail(cli, CLI_FAILED, "%s %s", labels == NULL ? "that host doesn't have" : "no such host has",
                   artifact);
    hint_say(cli, "see what the hosts have: autonomy fleet list");
    return CLI_FAILED;
}

bool service_hosts_run_is_open(struct cli *cli, const json_t *run)
{
    for (enum one_off_state state = 0; state < ONE_OFF_STATE_COUNT; state++)
        if (member_is(cli, run, "state", one_off_state_names[state]))
            return one_off_is_open(state);
    return false;
}

bool service_hosts_read(struct cli *cli, const char *host_id, json_t **out)
{
    struct cluster_answer answer;
    cluster_client_send(cli->client, "GET", arena_printf(&cli->arena, "/v1/hosts/%s", host_id), NULL,
                        &answer);
    progress_wipe(&cli->progress);
    const bool is_gone = answer.status == 404;
    *out = answer.exit == CLI_DONE ? json_incref(answer.json) : NULL;
    cluster_answer_done(&answer);
    return !is_gone;
}

enum cli_exit service_hosts_repeat(struct cli *cli, bool (*take_round)(void *context, enum cli_exit *exit),
                                   void *context)
{
    const struct arena outer = cli->arena;
    enum cli_exit exit = CLI_DONE;
    for (bool is_over = false; !is_over;) {
        arena_init(&cli->arena, CLI_MEMORY_MAX);
        is_over = take_round(context, &exit);
        arena_done(&cli->arena);
    }
    cli->arena = outer;
    return exit;
}

enum cli_exit service_hosts_preview(struct cli *cli, const char *path, const json_t *body, json_t **out)
{
    json_t *question = json_pack("{s:s, s:s, s:O}", "method", "POST", "path", path, "body", body);
    const enum cli_exit exit = cli_call(cli, "POST", "/v1/preview", question, out);
    json_decref(question);
    return exit;
}

enum cli_exit service_hosts_show_preview(struct cli *cli, const char *host_id, const char *path,
                                         const json_t *body)
{
    json_t *preview = NULL;
    enum cli_exit exit = service_hosts_preview(cli, path, body, &preview);
    const char *text = member_text(cli, preview, "text"),
               *hint = hint_text(cli, member_text(cli, preview, "code"));
    if (json_is_false(json_object_get(preview, "allowed"))) {
        exit = cli_fail(cli, member_is(cli, preview, "code", "forbidden") ? CLI_DENIED : CLI_FAILED, "%s",
                        printable(cli, text));
        if (hint != NULL)
            hint_say(cli, "%s", hint);
    } else if (exit == CLI_DONE && cli->json) {
        exit = answer_print(cli, exit,
                            json_pack("{s:b, s:s, s:s}", "dry_run", 1, "host_id", host_id, "message", text));
    } else if (exit == CLI_DONE) {
        fprintf(cli->out, "%s\nNothing was changed.\n", printable(cli, text));
    }
    json_decref(preview);
    return exit;
}

const struct flag with_drain_overrides[] = {
    {.name = "despite",
     .type = FLAG_WORD,
     .value = "CHECK,...",
     .help = "max_parallel: exceed the budget; one_per: a partner is out; down: no other host serves; drain: "
             "that hook fails"},
    {0}};

bool service_hosts_put_overrides(struct cli *cli, json_t *body)
{
    json_t *words = cli_typed(cli, "despite") != NULL ? cli_split(cli_typed(cli, "despite")) : NULL;
    bool are_known = true;
    for (size_t i = 0; i < json_array_size(words); i++) {
        const char *word = json_string_value(json_array_get(words, i));
        are_known &=
            strstr(",max_parallel,one_per,down,drain,", arena_printf(&cli->arena, ",%s,", word)) != NULL;
        json_object_set_new(body, arena_printf(&cli->arena, "despite_%s", word), json_true());
    }
    json_decref(words);
    if (!are_known)
        (void)cli_fail(cli, CLI_USAGE, "--despite takes max_parallel, one_per, down and drain");
    return are_known;
}
