/* From a command to the cluster and back: URL resolution, and what an operator is told when it fails. */
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/net/http_target.h"
#include "tools/autonomy/cli/config.h"
#include "tools/autonomy/cli/filter.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/watch.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/client/transfer.h"
#include "tools/autonomy/client/user_identity.h"

#define URL_STANDARD "http://127.0.0.1:7101" /* where a node listens unless it is told otherwise */
#define GIVE_UP_MS                                                                                           \
    2000u /* as long as quick commands take in all: a leader is elected by then, or there is no majority */

/* No leader, no quorum: what still works, and where the reason stands. */
static void explain_unavailable(struct cli *cli, const struct cluster_answer *answer)
{
    if (answer->status != 503 && answer->status != 504)
        return;
    if (command_flag(cli->command, "consistency", 0))
        fprintf(cli->err, "without a quorum, --consistency stale still reads what the answering node has\n");
}

/* The server's own word for what to do instead; else the table's. */
static const char *next_for(struct cli *cli, const struct cluster_answer *answer)
{
    const char *command = json_string_value(json_object_get(answer->json, "command"));
    if (command)
        return printable(cli, command);
    const char *next = hint_text(cli, answer->code);
    const bool is_refusal = answer->status == 409 || answer->status == 422; /* the cluster itself is fine */
    if (next == NULL && is_refusal && cli->command != NULL)
        return arena_printf(&cli->arena, "for usage: autonomy %s --help", command_name(cli->command));
    if (next || (answer->status != 503 && answer->status != 504))
        return next;
    return hint_text(cli, answer->status == 503 ? "unavailable" : "timeout");
}

static enum cli_exit not_ours(struct cli *cli, const char *who, const char *what)
{
    (void)cli_fail(cli, CLI_FAILED, "%s %s; is an autonomyd listening there?", who, what);
    hint_say(cli, "check --orchestrator-url; a node's URL looks like http://127.0.0.1:7101");
    return CLI_FAILED;
}

/* An address that is no node's. @return false: it is one */
static bool explain_address(struct cli *cli, const struct cluster_answer *answer)
{
    const bool no_route = strcmp(answer->code, "route_not_found") == 0;
    if (answer->status != 404 || (answer->json && !no_route))
        return false;
    const char *host = strstr(answer->url, "://") + 3;
    const char *path = host + strcspn(host, "/");
    if (*path) {
        cli_fail(cli, answer->exit, "%s has a path; a node's URL ends with its port", answer->url);
        hint_say(cli, "remove \"%s\": --orchestrator-url %.*s", path, (int)(path - answer->url), answer->url);
    } else if (!no_route)
        (void)not_ours(cli, answer->url,
                       arena_printf(&cli->arena, "answered %ld, and not as a node does", answer->status));
    return *path || !no_route;
}

/* The command line with time enough for a slow node. */
static const char *repeat_patiently(struct cli *cli, const struct cluster_client *client)
{
    const uint64_t seconds = client->timeout_ms / 1000 * 4;
    return cli_repeat(
        cli, "timeout",
        arena_printf(&cli->arena, "--timeout %llus", (unsigned long long)(seconds > 30 ? seconds : 30)));
}

static void explain_unreachable(struct cli *cli, const struct cluster_client *client,
                                const struct cluster_answer *answer)
{
    if (answer->closed) {
        cli_fail(cli, answer->exit, "%s", answer->message);
        hint_say(cli, "see why in that node's log (journalctl -u autonomyd); to ask another node all the "
                      "same: --orchestrator-url URL");
        return;
    }
    if (answer->slow) {
        cli_fail(cli, answer->exit, "no server answered in time: %s", answer->message);
        hint_say(cli, "it may only be slow; allow more time:\n  %s", repeat_patiently(cli, client));
        return;
    }
    if (client->url_assumed) {
        cli_fail(cli, answer->exit, "no server is configured, and none answers at %s", URL_STANDARD);
        hint_say(cli, "add --orchestrator-url http://HOST:PORT, set AUTONOMY_ORCHESTRATOR_URL, or save "
                      "it: autonomy config set orchestrator.url http://HOST:PORT");
        return;
    }
    cli_fail(cli, answer->exit, "no server answered; the last one tried: %s", answer->message);
    for (uint32_t i = 0; i < client->url_count; i++)
        if (!client->urls[i].is_second)
            fprintf(cli->err, "  tried %s\n", client->urls[i].url);
    hint_say(cli, "check the service on one of these nodes (systemctl status autonomyd), or use another "
                  "node: --orchestrator-url, or set AUTONOMY_ORCHESTRATOR_FALLBACK_URLS");
}

/* The API says `plan "web-2"`, and digests freeze that. People know it as a release. */
static const char *reword_refusal(struct cli *cli, const char *message)
{
    const char *at = cli->for_people ? strstr(message, "plan \"") : NULL;
    if (at == NULL || (at > message && at[-1] != ' '))
        return message;
    return arena_printf(&cli->arena, "%.*srelease%s", (int)(at - message), message, at + strlen("plan"));
}

static void explain(struct cli *cli, struct cluster_client *client, bool change,
                    const struct cluster_answer *answer)
{
    const char *next = next_for(cli, answer);
    switch (answer->exit) {
    case CLI_UNREACHABLE:
        explain_unreachable(cli, client, answer);
        break;
    case CLI_INTERRUPTED:
        if (change) /* else whoever caught it says what was done */
            cli_fail(cli, answer->exit, "interrupted; nothing was changed");
        break;
    case CLI_UNKNOWN:
        if (strcmp(answer->code, CODE_REQUEST_TOO_OLD) == 0 || strcmp(answer->code, CODE_NOT_STORED) == 0) {
            cli_fail(cli, answer->exit, "%s", answer->message);
            hint_say(cli, "%s", next);
            break;
        }
        cli_fail(cli, answer->exit, "outcome unknown: %s", answer->message);
        if (!command_flag(cli->command, "request-id", 0)) {
            hint_say(cli,
                     "see what has become of it, and run the command again if it is missing: a token that "
                     "was never shown can't be used (autonomy access token list)");
            break;
        }
        fprintf(cli->err, "request id %s: the change may have happened, or may still happen\n",
                client->request_id);
        hint_say(
            cli, "repeat it, which is safe; --timeout allows more time:\n  %s",
            cli_repeat(cli, "request-id", arena_printf(&cli->arena, "--request-id %s", client->request_id)));
        break;
    default:
        if (explain_address(cli, answer))
            break;
        cli_fail(cli, answer->exit, "%s", reword_refusal(cli, answer->message));
        if (change && cli_value(cli, "request-id") &&
            (answer->status >= 500 || answer->status == 429 || answer->exit == CLI_DENIED))
            fputs("this refusal is about this run only: an earlier run with the same request id may still "
                  "have taken effect\n",
                  cli->err);
        explain_unavailable(cli, answer);
        if (next)
            hint_say(cli, "%s", next);
        break;
    }
}

void cluster_answer_explain(struct cli *cli, const struct cluster_answer *answer)
{
    explain(cli, cli->client, false, answer);
}

static enum error_code add_urls(struct cli *cli, struct cluster_client *client, struct error *error)
{
    const char *list = cli->url ? cli->url : cli_value(cli, "orchestrator-url");
    const char *fallback = cli_from_environment("AUTONOMY_ORCHESTRATOR_FALLBACK_URLS");
    if (!list)
        list = user_identity_url();
    if (!list) {
        enum error_code code = config_url(&cli->arena, &list, error);
        if (code != ERROR_OK)
            return code;
    }
    if (list) {
        enum error_code code = cluster_client_add(client, args_fold_word(&cli->arena, list), false, error);
        if (code != ERROR_OK)
            return code;
    }
    if (fallback) {
        enum error_code code =
            cluster_client_add(client, args_fold_word(&cli->arena, fallback), false, error);
        if (code != ERROR_OK)
            return error_prefix(error, "AUTONOMY_ORCHESTRATOR_FALLBACK_URLS");
    }
    members_recall(client);
    return ERROR_OK;
}

/* While a request is under way. */
static bool look(struct cluster_client *client, const char *url, uint64_t waited_ms)
{
    struct cli *cli = client->look_context;
    char text[PROGRESS_TEXT_BYTES];
    snprintf(text, sizeof text, "waiting for %s", url);
    progress_turn(&cli->progress, text, waited_ms);
    return !interrupt_seen();
}

struct cluster_client *cli_client(struct cli *cli)
{
    if (cli->client)
        return cli->client;
    struct cluster_client *client = arena_new(&cli->arena, sizeof *client);
    struct error error = {0};
    cluster_client_init(client, &cli->arena, cli_duration_ms(cli, "timeout"));
    if (!cli_typed(cli, "timeout") && getenv("AUTONOMY_TIMEOUT") == NULL)
        client->give_up_ms = GIVE_UP_MS;
    if (add_urls(cli, client, &error) != ERROR_OK) {
        cli_fail(cli, CLI_USAGE, "%s", error.message);
        return NULL;
    }
    client->url_assumed = client->url_count == 0;
    if (client->url_assumed && cluster_client_add(client, URL_STANDARD, false, &error) != ERROR_OK) {
        cli_fail(cli, CLI_USAGE, "%s", error.message);
        return NULL;
    }
    const char *request_id = cli_value(cli, "request-id");
    if (request_id && (strlen(request_id) >= sizeof client->request_id || !*request_id)) {
        cli_fail(cli, CLI_USAGE, "--request-id takes 1 to %u characters", REQUEST_ID_BYTES_MAX);
        return NULL;
    }
    if (request_id)
        snprintf(client->request_id, sizeof client->request_id, "%s", request_id);
    client->principal = cli_value(cli, "operator");
    client->says_who = cli_typed(cli, "operator") != NULL && !cli->url; /* of `login` it says who to become */
    client->look = look;
    client->look_context = cli;
    client->member_sync = true;
    cli->client = client;
    return client;
}

static const char *body_text(struct cli *cli, const json_t *body)
{
    return body ? json_value_text(cli, body) : NULL;
}

/** With AUTONOMY_RBAC_BREAK_GLASS=1, whoever lacks the permission takes it for half an hour, and says so.
 * @return true: the command is worth a repeat */
static bool breaks_glass(struct cli *cli, struct cluster_client *client, const struct cluster_answer *refused)
{
    const char *wanted = cli_from_environment("AUTONOMY_RBAC_BREAK_GLASS"),
               *reason = cli_value(cli, "reason");
    if (!wanted || strcmp(wanted, "1") != 0 || strcmp(refused->code, "forbidden") != 0)
        return false;
    if (json_is_false(json_object_get(refused->json, "operators_may"))) {
        fputs("no break-glass: it makes you an operator, and they may not do this either\n", cli->err);
        return false;
    }
    char own_id[sizeof client->request_id];
    struct cluster_answer answer;
    json_t *body = json_pack("{s:s}", "reason", reason ? reason : "");
    memcpy(own_id, client->request_id, sizeof own_id);
    random_id(client->request_id);
    cluster_client_send(client, "POST", "/v1/break-glass", body_text(cli, body), &answer);
    memcpy(client->request_id, own_id, sizeof own_id);
    const bool done = answer.exit == CLI_DONE;
    if (done)
        fputs("break-glass: you are an operator for half an hour, and the cluster shows it\n", cli->err);
    else
        fprintf(cli->err, "no break-glass: %s\n", answer.message);
    cluster_answer_done(&answer);
    json_decref(body);
    return done;
}

/** An id that a node generates needs no row in the table of remembered requests. Changing the id is safe only if every attempt
 * was refused, and no other run can have the old one.
 * @return true: the command is worth a repeat */
static bool takes_generated_id(struct cli *cli, struct cluster_client *client,
                               const struct cluster_answer *refused)
{
    struct cluster_answer answer;
    if (refused->exit != CLI_FAILED || strcmp(refused->code, CODE_REQUESTS_FULL) != 0 ||
        cli_value(cli, "request-id") != NULL)
        return false;
    cluster_client_send_to(client, refused->url, "GET", "/v1/health", NULL, client->timeout_ms, &answer);
    const bool is_generated = answer.request_id[0] == '.'; /* a proxy may have replaced the header */
    if (is_generated) {
        memcpy(client->request_id, answer.request_id, sizeof client->request_id);
        fputs("the cluster's table of remembered requests is full: sending this with a request id that "
              "lasts two minutes. Look for a program that sends changes in a loop\n",
              cli->err);
    }
    cluster_answer_done(&answer);
    return is_generated;
}

/* Whether a change can't get into the log now, or may not have. */
static bool misses_log(const struct cluster_client *client, const struct cluster_answer *answer)
{
    return !client->stopped && (answer->status == 503 || (answer->exit == CLI_UNKNOWN &&
                                                          strcmp(answer->code, CODE_REQUEST_TOO_OLD) != 0));
}

/** @param out  the caller ends it; on CLI_DONE only */
static enum cli_exit ask_cluster(struct cli *cli, const char *method, const char *path, const json_t *body,
                                 struct cluster_answer *out)
{
    struct cluster_client *client = cli_client(cli);
    if (!client)
        return CLI_USAGE;
    struct cluster_answer answer;
    bool change = transfer_is_change(method, path);
    if (change && client->url_assumed) /* the variable with the real one may be unset */
        fprintf(cli->err, "no server is configured: sending this to %s\n", URL_STANDARD);
    if (change)
        interrupt_catch(); /* whoever interrupts a change is told whether it happened */
    if (cli->watch)
        path = watch_path(cli, path);
    cluster_client_send(client, method, path, body_text(cli, body), &answer);
    if (breaks_glass(cli, client, &answer)) {
        client->unknown_why =
            answer.exit == CLI_UNKNOWN ? "an attempt before the break-glass got no answer" : NULL;
        cluster_answer_done(&answer);
        cluster_client_send(client, method, path, body_text(cli, body), &answer);
        client->unknown_why = NULL;
    }
    if (takes_generated_id(cli, client, &answer)) {
        cluster_answer_done(&answer);
        cluster_client_send(client, method, path, body_text(cli, body), &answer);
    }
    if (change)
        (void)interrupt_release();
    if (!cli->progress.what[0])
        progress_wipe(&cli->progress);
    const enum cli_exit exit = answer.exit;
    if (exit == CLI_DONE) {
        *out = answer;
        return exit;
    }
    if (cli->expected_code != NULL && strcmp(answer.code, cli->expected_code) == 0)
        cli->expected_code = NULL;
    else if (change && cli->expects_no_quorum && misses_log(client, &answer)) {
        cli->expects_no_quorum = false;
        client->missed_code = arena_printf(&cli->arena, "%s", answer.code);
        client->unknown_why = exit == CLI_UNKNOWN ? arena_printf(&cli->arena, "%s", answer.message) : NULL;
    } else
        explain(cli, client, change, &answer);
    cluster_answer_done(&answer);
    return exit;
}

enum cli_exit cli_call(struct cli *cli, const char *method, const char *path, const struct json_t *body,
                       struct json_t **out)
{
    struct cluster_answer answer;
    enum cli_exit exit = ask_cluster(cli, method, path, body, &answer);
    if (exit != CLI_DONE)
        return exit;
    if (!answer.json)
        exit = not_ours(cli, answer.url, "answered with something that isn't JSON");
    else {
        *out = json_incref(answer.json);
        if (cli->watch)
            watch_answer(cli, answer.json, answer.index);
    }
    cluster_answer_done(&answer);
    return exit;
}

static const char *page_path(struct cli *cli, const char *path, uint64_t rows, const char *cursor)
{
    const char *limit = arena_printf(&cli->arena, "%llu", (unsigned long long)rows);
    return cli_query(cli, cli_query(cli, path, "limit", limit), "cursor", cursor);
}

/* Any web server may answer with text. And a proxy that drops a node's headers would make the first page look like the last. */
enum cli_exit cli_page_lines(struct cli *cli, const char *path, const char **cursor, struct bytes *out)
{
    struct cluster_answer answer;
    enum cli_exit exit = ask_cluster(cli, "GET", page_path(cli, path, CLI_PAGE_ROWS, *cursor), NULL, &answer);
    if (exit != CLI_DONE)
        return exit;
    const char *next = answer.next_cursor;
    if (answer.index == 0)
        exit = not_ours(cli, answer.url, "answered without the header X-Autonomy-Index");
    else if (text_given(next) && text_same(next, *cursor))
        exit = not_ours(cli, answer.url, "answered with the same page again");
    else
        bytes_append(out, answer.text, answer.text_bytes);
    *cursor = text_given(next) ? next : NULL;
    cluster_answer_done(&answer);
    return exit;
}

enum cli_exit cli_page(struct cli *cli, const char *path, uint64_t rows, const char **cursor,
                       struct json_t **out)
{
    json_t *page = NULL;
    enum cli_exit exit = cli_call(cli, "GET", page_path(cli, path, rows, *cursor), NULL, &page);
    if (exit != CLI_DONE)
        return exit;
    cli->pending |= json_is_true(json_object_get(page, "pending"));
    json_t *items = json_is_array(page) ? page : json_object_get(page, "items");
    const char *next = json_string_value(json_object_get(page, "next_cursor"));
    const bool is_stuck = text_given(next) && json_array_size(items) == 0 && text_same(next, *cursor);
    *cursor = text_given(next) ? arena_text(&cli->arena, next, strlen(next)) : NULL;
    if (!json_is_array(items))
        exit = not_ours(cli, "the server", "answered without a list");
    else if (is_stuck)
        exit = not_ours(cli, "the server", "answered with the same empty page again");
    else
        *out = json_incref(items);
    json_decref(page);
    return exit;
}

enum cli_exit cli_list_from(struct cli *cli, const char *path, uint64_t limit, const char **place,
                            struct json_t **out)
{
    enum cli_exit exit = filter_check(cli);
    if (exit != CLI_DONE)
        return exit;
    json_t *rows = json_array();
    const char *cursor = place != NULL ? *place : NULL;
    const bool asks_exactly = limit > 0 && (place != NULL || !filter_is_on(cli));
    do {
        uint64_t missing = asks_exactly ? limit - json_array_size(rows) : CLI_PAGE_ROWS;
        json_t *page = NULL;
        exit = cli_page(cli, path, missing < CLI_PAGE_ROWS ? missing : CLI_PAGE_ROWS, &cursor, &page);
        for (size_t i = 0; i < json_array_size(page) && (limit == 0 || json_array_size(rows) < limit); i++)
            if (filter_apply(cli, json_array_get(page, i)))
                json_array_append(rows, json_array_get(page, i));
        json_decref(page);
    } while (exit == CLI_DONE && cursor && json_array_size(rows) < CLI_ROWS_MAX &&
             (limit == 0 || json_array_size(rows) < limit));
    if (exit == CLI_DONE && cursor && limit == 0) {
        exit = cli_fail(cli, CLI_FAILED, "more than %u rows", CLI_ROWS_MAX);
        hint_say(cli, "add filters: autonomy %s --help", command_name(cli->command));
    }
    if (exit == CLI_DONE && place != NULL)
        *place = cursor;
    if (exit == CLI_DONE)
        *out = rows;
    else
        json_decref(rows);
    return exit;
}

enum cli_exit cli_list(struct cli *cli, const char *path, uint64_t limit, struct json_t **out)
{
    return cli_list_from(cli, path, limit, NULL, out);
}

const char *cli_escape(struct cli *cli, const char *text)
{
    return text_escape(text, &cli->arena);
}

const char *cli_query(struct cli *cli, const char *path, const char *name, const char *value)
{
    if (!value || !*value)
        return path;
    return arena_printf(&cli->arena, "%s%c%s=%s", path, strchr(path, '?') ? '&' : '?', name,
                        cli_escape(cli, value));
}

const char *cli_read_path(struct cli *cli, const char *path)
{
    return cli_query(cli, path, "consistency", cli_value(cli, "consistency"));
}

struct json_t *cli_split(const char *list)
{
    json_t *items = json_array();
    while (*list) {
        size_t length = strcspn(list, ",");
        if (length > 0)
            json_array_append_new(items, json_stringn(list, length));
        list += length + (list[length] == ',' ? 1 : 0);
    }
    return items;
}

enum cli_exit cli_get_if_there(struct cli *cli, const char *path, json_t **out)
{
    struct cluster_answer answer;
    if (cli_client(cli) == NULL)
        return CLI_USAGE;
    cluster_client_send(cli->client, "GET", path, NULL, &answer);
    const bool is_missing = answer.status == 404;
    *out = answer.exit == CLI_DONE ? json_incref(answer.json) : NULL;
    cluster_answer_done(&answer);
    return *out != NULL || is_missing ? CLI_DONE : cli_call(cli, "GET", path, NULL, out); /* which says why */
}
