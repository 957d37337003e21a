#include "tools/autonomy/attention/attention.h"

#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "tools/autonomy/attention/service_status.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/screen.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/commands.h"

/* Fuzzed by: text */

#define GREET_WAIT_MS 1000u /* whoever types only the program's name may want nothing but its help */
#define GREET_LINES   8u

static const struct {
    const char *rank, *heading, *mark, *colour;
} groups[] = {{"harm", "Problems", "problem", "31"},
              {"waits", "Waiting for someone", "waiting", "33"},
              {"held", "On purpose", "held", NULL}};
#define GROUP_COUNT (sizeof groups / sizeof groups[0])

static const char *shown(struct cli *cli, const json_t *object, const char *name)
{
    return printable(cli, member_text(cli, object, name));
}

static uint64_t count_of(const json_t *answer, size_t group)
{
    const json_int_t count =
        json_integer_value(json_object_get(json_object_get(answer, "counts"), groups[group].rank));
    return count > 0 ? (uint64_t)count : 0;
}

static bool is_in_group(struct cli *cli, const json_t *row, size_t group)
{
    return strcmp(member_text(cli, row, "rank"), groups[group].rank) == 0;
}

static void print_verdict(struct cli *cli, const json_t *answer)
{
    const bool is_known = json_is_true(json_object_get(json_object_get(answer, "hosts"), "known")) &&
                          !json_is_true(json_object_get(answer, "recovery_unconfirmed"));
    padded_print(cli, arena_printf(&cli->arena, "%s.", shown(cli, answer, "verdict")), 0,
                 count_of(answer, 0) > 0 ? "31"
                 : is_known              ? "32"
                                         : "33");
    fprintf(cli->out, " %s\n", shown(cli, answer, "basis"));
}

/* "checkout 2.4.3 is paused on 2 hosts (for 6m)" */
static const char *sentence_of(struct cli *cli, const json_t *row)
{
    const char *sentence =
        arena_printf(&cli->arena, "%s %s", shown(cli, row, "subject"), shown(cli, row, "text"));
    const uint64_t now_ms = clock_utc_ms();
    char age[DURATION_TEXT_BYTES];
    uint64_t since_ms;
    if (time_parse(member_text(cli, row, "since"), &since_ms) != 0)
        return sentence;
    return arena_printf(&cli->arena, "%s (for %s)", sentence,
                        duration_about(now_ms > since_ms ? (now_ms - since_ms) / 1000 : 0, age));
}

void attention_print_brief(struct cli *cli, const json_t *answer, uint32_t lines_max, bool with_held)
{
    const size_t group_count = with_held ? GROUP_COUNT : GROUP_COUNT - 1;
    uint64_t total = 0, printed = 0;
    size_t i;
    json_t *row;
    print_verdict(cli, answer);
    for (size_t group = 0; group < group_count; group++)
        total += count_of(answer, group);
    const uint64_t room = total < lines_max ? total : lines_max > 2 ? lines_max - 2 : 0;
    for (size_t group = 0; group < group_count; group++) {
        json_array_foreach(json_object_get(answer, "items"), i, row)
        {
            if (printed == room || !is_in_group(cli, row, group))
                continue;
            padded_print(cli, groups[group].mark, 9, groups[group].colour);
            fprintf(cli->out, "%s\n", sentence_of(cli, row));
            printed++;
        }
    }
    if (printed < total && lines_max > 1)
        fprintf(cli->out, "... and %" PRIu64 " more: autonomy %s\n", total - printed,
                command_respell(cli, "attention"));
}

/* --- the command --- */

/* What `attention` prints into a pipe is released, and stays as it is. */
static bool may_say_more(const struct cli *cli)
{
    return cli->for_people || strcmp(cli->spelling, cli->command->path) != 0;
}

/* The command that shows the thing itself. @return NULL: a newer node's kind of row */
static const char *command_for(struct cli *cli, const json_t *row)
{
    static const struct {
        const char *id, *command;
        bool takes_rest;
    } commands[] = {{"rollout/", "rollout plan describe ", true},
                    {"restart/", "fleet restarts describe ", true},
                    {"switch/", "kill-switch status ", true},
                    {"hosts/relay", "relay status", false},
                    {"hosts/maintenance", "fleet describe HOST", false},
                    {"hosts/stopped", "fleet describe HOST", false},
                    {"hosts/one_off", "fleet describe HOST", false},
                    {"hosts/pinned", "fleet describe HOST", false},
                    {"hosts/twins", "fleet add --help", false},
                    {"hosts/", "fleet status", false},
                    {"cluster/split-brain", "ha split-brain detect", false},
                    {"cluster", "ha status", false},
                    {"node/", "ha status", false},
                    {"issuer/", "access issuer check ", true},
                    {"policy/", "artifact policy list", false},
                    {"break-glass", "ha status", false}};
    const char *id = shown(cli, row, "id"), *artifact = shown(cli, row, "artifact");
    if (*artifact && member_is(cli, row, "rank", "harm") && may_say_more(cli))
        return arena_printf(&cli->arena, "autonomy status %s", cli_quoted(cli, artifact));
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        const size_t length = strlen(commands[i].id);
        if (strncmp(id, commands[i].id, length) == 0)
            return arena_printf(&cli->arena, "autonomy %s%s", command_respell(cli, commands[i].command),
                                commands[i].takes_rest ? cli_quoted(cli, id + length) : "");
    }
    return NULL;
}

void attention_print_suspects(struct cli *cli, const json_t *row, const char *indent)
{
    const char *suspects = shown(cli, row, "suspects"), *flag = shown(cli, row, "undo_flag");
    const json_t *remedies = json_object_get(row, "remedies");
    if (*suspects)
        fprintf(cli->out, "%s%s\n", indent, suspects);
    for (size_t i = 0; json_is_string(json_array_get(remedies, i)); i++)
        fprintf(cli->out, "%snext: %s\n", indent,
                printable(cli, json_string_value(json_array_get(remedies, i))));
    if (*flag)
        fprintf(cli->out, "%snext: autonomy flags undo %s --reason REASON\n", indent, cli_quoted(cli, flag));
}

static void print_group(struct cli *cli, const json_t *answer, size_t group)
{
    uint64_t printed = 0;
    size_t i;
    json_t *row;
    if (count_of(answer, group) == 0)
        return;
    fputc('\n', cli->out);
    padded_print(cli, groups[group].heading, 0, groups[group].colour);
    fputc('\n', cli->out);
    json_array_foreach(json_object_get(answer, "items"), i, row)
    {
        if (!is_in_group(cli, row, group))
            continue;
        const char *detail = shown(cli, row, "detail"), *command = command_for(cli, row);
        fprintf(cli->out, "  %s\n", sentence_of(cli, row));
        if (*detail)
            fprintf(cli->out, "    %s\n", detail);
        attention_print_suspects(cli, row, "    ");
        if (command)
            fprintf(cli->out, "    see: %s\n", command);
        printed++;
    }
    if (printed < count_of(answer, group))
        fprintf(cli->out, "  ... and %" PRIu64 " more\n", count_of(answer, group) - printed);
}

static void print_overview(struct cli *cli, const json_t *answer)
{
    const json_t *releases = json_object_get(answer, "releases");
    print_verdict(cli, answer);
    for (size_t group = 0; group < GROUP_COUNT; group++)
        print_group(cli, answer, group);
    for (size_t i = 0; i < json_array_size(releases) && may_say_more(cli); i++) {
        const char *waits = shown(cli, json_array_get(releases, i), "waits");
        fprintf(cli->out, "%s  %s\n", i == 0 ? "\nUnder way\n" : "",
                sentence_of(cli, json_array_get(releases, i)));
        if (*waits)
            fprintf(cli->out, "    It waits: %s.\n", waits);
    }
    if (*shown(cli, answer, "lacks") && may_say_more(cli))
        fprintf(cli->for_people ? cli->out : cli->err, "\n%s\n", shown(cli, answer, "lacks"));
}

/* @return what is wrong with the answering node, if another one may know better; else NULL */
static const char *find_doubt(struct cli *cli, const json_t *answer)
{
    size_t i;
    json_t *row;
    json_array_foreach(json_object_get(answer, "items"), i, row)
    {
        const char *condition = member_text(cli, row, "condition");
        if (strcmp(condition, "no_majority") == 0 || strcmp(condition, "node_cut_off") == 0)
            return "cut off";
        if (strcmp(condition, "node_behind") == 0)
            return "behind";
    }
    return json_is_string(json_object_get(answer, "doubt")) ? "out of touch with the leader" : NULL;
}

/* One node's view isn't the cluster's: replaces the answer of a sick node with that of a current one, if there is one. */
static void prefer_current_node(struct cli *cli, const char *path, json_t **answer)
{
    struct cluster_client *client = cli_client(cli);
    struct cluster_answer second;
    const char *doubt = find_doubt(cli, *answer), *first_url = client->answered_url;
    const char *url = doubt != NULL ? members_find_current(client, first_url) : NULL;
    if (url == NULL)
        return;
    cluster_client_send_to(client, url, "GET", path, NULL, client->timeout_ms, &second);
    if (second.exit == CLI_DONE && second.json != NULL) {
        fprintf(cli->err, "note: the node at %s is %s; this is what %s says\n", first_url, doubt, url);
        json_decref(*answer);
        *answer = json_incref(second.json);
    }
    cluster_answer_done(&second);
}

static enum cli_exit run_attention(struct cli *cli)
{
    json_t *answer = NULL;
    const char *artifact = cli_value(cli, "artifact");
    const char *path = artifact == NULL ? ATTENTION_PATH
                                        : arena_printf(&cli->arena, "/v1/services/%s?consistency=stale",
                                                       cli_escape(cli, artifact));
    if (artifact == NULL && cli_value(cli, "labels") != NULL)
        return cli_fail(cli, CLI_USAGE,
                        "--labels goes with an artifact: autonomy status ARTIFACT --labels env=prod");
    path = cli_query(cli, path, "labels", cli_value(cli, "labels"));
    const enum cli_exit exit = cli_call(cli, "GET", path, NULL, &answer);
    if (exit != CLI_DONE)
        return exit;
    prefer_current_node(cli, path, &answer);
    if (cli->json)
        json_print(cli, answer);
    else
        (artifact == NULL ? print_overview : service_status_print)(cli, answer);
    json_decref(answer);
    return exit;
}

static const struct flag with_artifact[] = {
    {.name = "artifact",
     .type = FLAG_WORD,
     .as_word = true,
     .value = "ARTIFACT",
     .help = "show whether this service works: serving hosts, signals, sick hosts, recent changes and the "
             "next command"},
    {.name = "labels",
     .letter = 'l',
     .type = FLAG_WORD,
     .value = "KEY=VALUE,...",
     .help = "only the artifact's hosts and releases with these"},
    {0}};

static const struct command attention_row = {
    .path = "attention",
    .name = "status",
    .is_path_ours = true,
    .summary = "What needs attention, the worst first",
    .run = run_attention,
    .sets = {with_artifact, with_server_look, with_watched, with_output_text},
    .detail =
        "Shows a verdict and what it rests on, then problems that may hurt users, what waits for a "
        "decision, and what is held on purpose: kill switches, freezes, pins and drills. It works "
        "without a quorum. \"No known problems\" "
        "means that the cluster can't tell yet which hosts are silent, or whether requests fail after a "
        "rollback. The exit code is 0 whatever the "
        "verdict is; scripts read counts.harm, hosts.known and recovery_unconfirmed of --output json, "
        "or an artifact's health.",
    .example = "autonomy status checkout",
    .mcp = {.kind = MCP_READS, .has_both_names = true},
};

/* --- `autonomy` alone --- */

static bool greet_with(struct cli *cli, struct cluster_client *client)
{
    struct cluster_answer answer;
    client->timeout_ms = client->give_up_ms = GREET_WAIT_MS;
    client->member_sync = false;
    client->look = NULL;
    cluster_client_send(client, "GET", ATTENTION_PATH, NULL, &answer);
    const bool has_verdict =
        answer.exit == CLI_DONE && json_is_string(json_object_get(answer.json, "verdict"));
    const bool is_unknown = answer.exit != CLI_DONE;
    if (has_verdict) {
        prefer_current_node(cli, ATTENTION_PATH, &answer.json);
        attention_print_brief(cli, answer.json, GREET_LINES, true);
        fputc('\n', cli->out);
    } else if (is_unknown) {
        fprintf(cli->out, "The cluster's state is unknown: %s\n\n", printable(cli, answer.message));
    }
    cluster_answer_done(&answer);
    return has_verdict || is_unknown;
}

bool attention_greet(struct cli *cli)
{
    FILE *out = cli->out;
    cli->command = &attention_row; /* its flags say where the cluster is */
    struct cluster_client *client = cli_client(cli);
    cli->out = cli->err; /* with the help */
    cli->colour = screen_able(cli->err) && cli_from_environment("NO_COLOR") == NULL;
    const bool greeted = client != NULL && !client->url_assumed && greet_with(cli, client);
    cli->out = out;
    cli->command = NULL;
    return greeted;
}

const struct command *const attention_rows[] = {&attention_row, NULL};
