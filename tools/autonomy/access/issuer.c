/* `autonomy rbac issuer`: whose JWTs let people and jobs log in. */
#include <jansson.h>

#include "base/clock.h"
#include "base/document/document.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/commands.h"

#define KEYS_BYTES_MAX (1024u * 1024u)

#define TEXT_ROW(flag_name, flag_value, about)                                                               \
    {                                                                                                        \
        .name = (flag_name), .type = FLAG_WORD, .value = (flag_value), .help = (about)                       \
    }

static const char *path_of(struct cli *cli)
{
    return arena_printf(&cli->arena, "/v1/issuers/%s", cli_escape(cli, cli->positional[0]));
}

static enum cli_exit add_keys(struct cli *cli, const char *path, json_t *body)
{
    struct document file;
    struct error error = {0};
    if (document_load(path, KEYS_BYTES_MAX, &document_any, &file, &error) != ERROR_OK)
        return cli_fail(cli, CLI_USAGE, "%s", error.message);
    json_object_set(body, "keys", file.json);
    document_done(&file);
    return CLI_DONE;
}

static enum cli_exit run_issuer_add(struct cli *cli)
{
    static const char *const members[][2] = {
        {"url", "url"},       {"client-id", "audience"},    {"audience", "audience"},
        {"domain", "domain"}, {"name-claim", "name_claim"}, {"groups-claim", "groups_claim"},
        {"reason", "reason"}};
    const bool jobs = cli_on(cli, "jobs");
    if (!cli_value(cli, jobs ? "audience" : "client-id") || cli_value(cli, jobs ? "client-id" : "audience"))
        return cli_fail(
            cli, CLI_USAGE,
            "an issuer for people takes --client-id and --domain; one for jobs --jobs and --audience");
    json_t *answer = NULL, *body = json_pack("{s:b}", "jobs", (int)jobs);
    for (size_t i = 0; i < sizeof members / sizeof members[0]; i++)
        if (cli_value(cli, members[i][0]))
            json_object_set_new(body, members[i][1], json_string(cli_value(cli, members[i][0])));
    if (cli_value(cli, "session"))
        json_object_set_new(body, "session_s",
                            json_integer((json_int_t)(cli_duration_ms(cli, "session") / 1000)));
    enum cli_exit exit = cli_value(cli, "keys") ? add_keys(cli, cli_value(cli, "keys"), body) : CLI_DONE;
    if (exit == CLI_DONE)
        exit = cli_call(cli, "PUT", path_of(cli), body, &answer);
    json_decref(body);
    return answer_print(cli, exit, answer);
}

static const struct flag with_issuer[] = {
    {.name = "url",
     .type = FLAG_WORD,
     .required = true,
     .value = "URL",
     .help = "exactly as its JWTs have it in `iss`"},
    TEXT_ROW("client-id", "ID", "for people: the public client that the issuer has for this cluster"),
    TEXT_ROW("domain", "DOMAIN", "for people: the domain of their addresses"),
    {.name = "jobs",
     .type = FLAG_SWITCH,
     .help = "its JWTs are about jobs: GitHub Actions, GitLab, Kubernetes"},
    TEXT_ROW("audience", "TEXT", "for jobs: what their JWTs must have in `aud`"),
    {.name = "session",
     .type = FLAG_DURATION,
     .value = "DURATION",
     .help = "how long a session lasts; 12h for people, 1h for jobs, 24h at most"},
    TEXT_ROW("name-claim", "CLAIM", "the claim with the name; email for people, sub for jobs"),
    TEXT_ROW("groups-claim", "CLAIM", "the claim with the groups; groups for people, none for jobs"),
    {.name = "keys",
     .type = FLAG_PATH,
     .value = "FILE",
     .help = "its public keys as a JWK set, where nodes can't fetch them"},
    {.name = "reason",
     .type = FLAG_SENTENCE,
     .required = true,
     .value = "REASON",
     .help = "why, for the record"},
    {0}};

static const struct command rbac_issuer_add_row = {
    .path = "rbac issuer add",
    .summary = "Let people or jobs log in with an issuer's JWTs",
    .run = run_issuer_add,
    .sets = {with_issuer, with_server_write, with_output_text},
    .positional = "NAME",
    .positional_min = 1,
    .positional_max = 1,
    .needs_operator = true,
    .detail = "Its groups and jobs are then named NAME:..., and get roles with rbac assign. Adding it again "
              "replaces it; its sessions end unless only --keys or --session change.",
    .example = "autonomy rbac issuer add okta --url https://example.okta.com --client-id 0oa1b2 --domain "
               "example.com --reason \"single sign-on\"",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it decides who can log in at all"},
};

static enum cli_exit run_issuer_remove(struct cli *cli)
{
    json_t *answer = NULL;
    enum cli_exit exit = confirm(
        cli,
        arena_printf(&cli->arena, "removes the issuer %s, and ends all its sessions", cli->positional[0]),
        cli->positional[0]);
    if (exit != CLI_DONE)
        return exit;
    json_t *body = json_pack("{s:s}", "reason", cli_value(cli, "reason"));
    exit = cli_call(cli, "DELETE", path_of(cli), body, &answer);
    json_decref(body);
    return answer_print(cli, exit, answer);
}

static const struct command rbac_issuer_remove_row = {
    .path = "rbac issuer remove",
    .summary = "Remove an issuer, and end its sessions",
    .run = run_issuer_remove,
    .sets = {with_reason_must, with_server_write, with_confirmed, with_output_text},
    .positional = "NAME",
    .positional_min = 1,
    .positional_max = 1,
    .needs_operator = true,
    .detail = "The roles of its groups stay, and apply again to a new issuer of that name.",
    .example = "autonomy rbac issuer remove okta --reason \"moved to another provider\"",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it decides who can log in at all"},
};

static enum cli_exit run_issuer_list(struct cli *cli)
{
    static const char *const names[] = {"NAME", "FOR", "URL", "AUDIENCE", "SESSION", "KEYS", NULL};
    static const char *const members[] = {"name", "for", "url", "audience", "session", "keys", NULL};
    char length[DURATION_TEXT_BYTES];
    json_t *rows = NULL, *row;
    size_t i;
    const enum cli_exit exit = cli_list(cli, cli_read_path(cli, "/v1/issuers"), 0, &rows);
    if (exit == CLI_DONE && cli->json) {
        json_print(cli, rows);
    } else if (exit == CLI_DONE) {
        json_array_foreach(rows, i, row)
        {
            const bool jobs = json_is_true(json_object_get(row, "jobs"));
            const uint64_t seconds = (uint64_t)json_integer_value(json_object_get(row, "session_s"));
            json_object_set_new(row, "for",
                                jobs ? json_string("jobs")
                                     : json_sprintf("people at %s", member_text(cli, row, "domain")));
            json_object_set_new(row, "session", json_string(duration_about(seconds, length)));
            json_object_set_new(
                row, "keys", json_string(json_is_object(json_object_get(row, "keys")) ? "given" : "fetched"));
        }
        rows_print(cli, rows, names, members, "no issuer is on record: everybody logs in with a token");
    }
    json_decref(rows);
    return exit;
}

static const struct command rbac_issuer_list_row = {
    .path = "rbac issuer list",
    .summary = "Issuers that people and jobs can use",
    .run = run_issuer_list,
    .sets = {with_server_read, with_output_text},
    .example = "autonomy rbac issuer list",
    .mcp = {.kind = MCP_READS},
};

const struct command *const issuer_rows[] = {&rbac_issuer_add_row, &rbac_issuer_list_row,
                                             &rbac_issuer_remove_row, NULL};
