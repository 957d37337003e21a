/* `autonomy incident open`, `note`, `attach` and `close`, and which incident a command means. */
#include "tools/autonomy/incident/incident.h"

#include <jansson.h>
#include <string.h>

#include "base/archive/tarball.h"
#include "base/clock.h"
#include "base/disk/file.h"
#include "base/schema/schema.h"
#include "tools/autonomy/attention/attention.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/flags/flags.h"

/* Not fuzzed. Input: the manifest of a file that its user names; the readers have the targets archive, json and
 * text */

#define OPEN_ONES          "/v1/incidents?state=open"
#define LOOKS_BACK_MS      3600000u /* as the cluster does without `since` */
#define MANIFEST_BYTES_MAX (16u << 20)

/* --- which incident --- */

/* Makes a flag part of the line that a hint prints: when that is typed again, it must mean the same. */
static void add_to_line(struct cli *cli, const char *flag, const char *value)
{
    const char **line = arena_new(&cli->arena, (cli->argument_count + 2) * sizeof *line);
    uint32_t at = 0;
    while (at < cli->argument_count && strcmp(cli->arguments[at], "--") != 0)
        at++;
    memcpy((void *)line, (const void *)cli->arguments, at * sizeof *line);
    line[at] = flag;
    line[at + 1] = value;
    memcpy((void *)(line + at + 2), (const void *)(cli->arguments + at),
           (cli->argument_count - at) * sizeof *line);
    cli->arguments = line;
    cli->argument_count += 2;
}

static enum cli_exit refuse_choice(struct cli *cli, const json_t *open)
{
    const char *lines = "";
    const json_t *one;
    size_t i;
    if (json_array_size(open) == 0) {
        (void)cli_fail(cli, CLI_FAILED, "no incident is open");
        hint_say(cli, "open one: autonomy incident open TITLE; or name a closed one with --incident NUMBER");
        return CLI_FAILED;
    }
    json_array_foreach(open, i, one) lines =
        arena_printf(&cli->arena, "%s\n  %s  %s", lines, member_text(cli, one, "id"),
                     printable(cli, member_text(cli, one, "title")));
    (void)cli_fail(cli, CLI_FAILED, "%zu incidents are open:%s", json_array_size(open), lines);
    hint_say(cli, "say which: %s", cli_repeat(cli, NULL, "--incident NUMBER"));
    return CLI_FAILED;
}

static enum cli_exit find_number(struct cli *cli, bool or_newest, const char **out)
{
    json_t *rows = NULL;
    enum cli_exit exit = cli_list(cli, cli_read_path(cli, OPEN_ONES), 0, &rows);
    if (exit == CLI_DONE && json_array_size(rows) == 0 && or_newest) {
        json_decref(rows);
        rows = NULL;
        exit = cli_list(cli, cli_read_path(cli, "/v1/incidents"), 1, &rows);
    }
    if (exit == CLI_DONE && json_array_size(rows) != 1)
        exit = refuse_choice(cli, rows);
    if (exit == CLI_DONE)
        *out = arena_printf(&cli->arena, "%s", member_text(cli, json_array_get(rows, 0), "id"));
    json_decref(rows);
    return exit;
}

const struct flag with_incident[] = {{.name = "incident",
                                      .type = FLAG_WORD,
                                      .as_word = true,
                                      .value = "NUMBER",
                                      .help = "which incident; when absent, the only open one"},
                                     {0}};

enum cli_exit incident_path(struct cli *cli, bool or_newest, const char **out)
{
    const char *number = cli_value(cli, "incident");
    const enum cli_exit exit = number != NULL ? CLI_DONE : find_number(cli, or_newest, &number);
    if (exit != CLI_DONE)
        return exit;
    if (!or_newest && !cli_on(cli, "incident"))
        add_to_line(cli, "--incident", number);
    *out = arena_printf(&cli->arena, "/v1/incidents/%s", cli_escape(cli, number));
    return CLI_DONE;
}

/* Sends a change to the incident that is meant. @param body  taken over */
static enum cli_exit send_change(struct cli *cli, const char *verb, json_t *body, json_t **out)
{
    const char *path = NULL;
    enum cli_exit exit = incident_path(cli, false, &path);
    if (exit == CLI_DONE)
        exit = incident_call(cli, "POST", arena_printf(&cli->arena, "%s/%s", path, verb), body, out);
    json_decref(body);
    return exit;
}

/* Asks without telling anybody of a failure; the caller lets go of `out`. */
static bool ask_quietly(struct cli *cli, const char *path, struct cluster_answer *out)
{
    cluster_client_send(cli->client, "GET", path, NULL, out);
    return out->exit == CLI_DONE;
}

/* --- opening --- */

/* An incident is opened even if this fails: what belongs to it can be attached later. */
static void search_trail(struct cli *cli, json_t *attach)
{
    struct cluster_answer answer;
    char hour_ago[TIME_TEXT_BYTES];
    const char *since = cli_value(cli, "since");
    time_format(clock_utc_ms() - LOOKS_BACK_MS, hour_ago);
    if (!ask_quietly(cli, cli_query(cli, "/v1/incidents/related", "since", since ? since : hour_ago),
                     &answer))
        fprintf(cli->err, "warning: the audit trail wasn't searched: %s\n", printable(cli, answer.message));
    json_array_extend(attach, json_object_get(answer.json, "attach"));
    if (json_is_true(json_object_get(answer.json, "more")))
        fputs("warning: too much has happened since then; only the newest of it is attached\n", cli->err);
    cluster_answer_done(&answer);
}

static void print_suspects(struct cli *cli)
{
    json_t *attention = flag_read_aside(cli, "/v1/attention", "what has changed"), *row;
    size_t i;
    json_array_foreach(json_object_get(attention, "items"), i, row)
    {
        if (json_object_get(row, "suspects") != NULL)
            fprintf(cli->out, "%s %s\n", printable(cli, member_text(cli, row, "subject")),
                    printable(cli, member_text(cli, row, "text")));
        attention_print_suspects(cli, row, "  ");
    }
    json_decref(attention);
}

static enum cli_exit run_incident_open(struct cli *cli)
{
    if (cli_client(cli) == NULL)
        return CLI_USAGE;
    json_t *attach = json_array(), *answer = NULL;
    if (!cli_on(cli, "no-search"))
        search_trail(cli, attach);
    for (uint32_t i = 0; i < cli->given_count; i++)
        if (strcmp(cli->given[i].flag->name, "attach") == 0)
            json_array_append_new(attach, json_string(cli->given[i].value));
    json_t *body = json_pack("{s:s, s:s*, s:o}", "title", cli->positional[0], "since",
                             cli_value(cli, "since"), "attach", attach);
    const enum cli_exit exit = incident_call(cli, "POST", "/v1/incidents", body, &answer);
    json_decref(body);
    if (exit != CLI_DONE || cli->json)
        return answer_print(cli, exit, answer);
    const char *attached = incident_attached_text(cli, answer), *id = member_text(cli, answer, "id");
    fprintf(cli->out, "Incident %s is open, and begins at %s.\n", id, member_text(cli, answer, "since"));
    if (*attached != '\0')
        fprintf(cli->out, "Attached: %s\n", printable(cli, attached));
    else
        fputs("Nothing is attached yet: autonomy incident attach plan/ID switch/NAME\n", cli->out);
    if (!cli_on(cli, "no-search"))
        print_suspects(cli);
    fprintf(cli->out, "See what is missing: autonomy incident check %s\n", id);
    json_decref(answer);
    return exit;
}

static const struct flag with_incident_open[] = {
    {.name = "since", .type = FLAG_TIME, .value = "TIME", .help = "when it began; an hour ago when absent"},
    {.name = "attach",
     .type = FLAG_SENTENCE,
     .repeat = true,
     .value = "WHAT",
     .help = "attach this, too: plan/ID, switch/NAME, NAME=TEXT and so on"},
    {.name = "no-search", .type = FLAG_SWITCH, .help = "attach only what --attach names"},
    {0}};

static const struct command incident_open_row = {
    .path = "incident open",
    .summary = "Open one, with what was rolled back or turned off",
    .run = run_incident_open,
    .sets = {with_incident_open, with_server_write, with_output_text},
    .positional = "TITLE",
    .positional_min = 1,
    .positional_max = 1,
    .detail = "It looks an hour back in the audit trail, and attaches the releases that were rolled back, "
              "halted or paused by their monitor, and the kill switches that were activated. While it is the "
              "only open incident, the other commands need no number.",
    .example = "autonomy incident open \"checkout errors\" --since 03:05",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it pages people, and a person decides that"},
};

/* --- notes --- */

/* Nothing was written, so the note needs its time, and the number as this node knows it. */
static void say_to_repeat(struct cli *cli, uint64_t typed_ms)
{
    char at[TIME_TEXT_BYTES];
    struct cluster_answer answer = {0};
    time_format(typed_ms, at);
    if (!cli_on(cli, "at"))
        add_to_line(cli, "--at", at);
    if (!cli_on(cli, "incident") && ask_quietly(cli, OPEN_ONES "&consistency=stale", &answer)) {
        const json_t *open = json_object_get(answer.json, "items");
        if (json_array_size(open) == 1)
            add_to_line(cli, "--incident", member_text(cli, json_array_get(open, 0), "id"));
    }
    hint_say(cli, "keep this line, and run it when the cluster takes changes again:\n  %s",
             cli_repeat(cli, NULL, NULL));
    cluster_answer_done(&answer);
}

static enum cli_exit run_incident_note(struct cli *cli)
{
    const uint64_t typed_ms = clock_utc_ms();
    struct cluster_answer probe;
    json_t *answer = NULL;
    if (cli_client(cli) == NULL)
        return CLI_USAGE;
    /* A change without a quorum may end with an unknown outcome; a read doesn't. */
    const bool is_down = !ask_quietly(cli, OPEN_ONES "&limit=1", &probe) && probe.exit != CLI_DENIED &&
                         (probe.status == 0 || probe.status == 503 || probe.status == 504);
    enum cli_exit exit =
        is_down ? cli_fail(cli, probe.exit, "the note wasn't written: %s", probe.message) : CLI_DONE;
    cluster_answer_done(&probe);
    if (is_down) {
        say_to_repeat(cli, typed_ms);
        return exit;
    }
    exit = send_change(cli, "notes",
                       json_pack("{s:s, s:s*}", "text", cli->positional[0], "at", cli_value(cli, "at")),
                       &answer);
    if (exit != CLI_DONE || cli->json)
        return answer_print(cli, exit, answer);
    fprintf(cli->out, "Noted in incident %s, at %s.\n", member_text(cli, answer, "id"),
            member_text(cli, answer, "at"));
    json_decref(answer);
    return exit;
}

static const struct flag with_incident_note[] = {
    {.name = "at", .type = FLAG_TIME, .value = "TIME", .help = "when it happened; now when absent"}, {0}};

static const struct command incident_note_row = {
    .path = "incident note",
    .summary = "Write down what you saw or decided",
    .run = run_incident_note,
    .sets = {with_incident_note, with_incident, with_server_write, with_output_text},
    .positional = "TEXT",
    .positional_min = 1,
    .positional_max = 1,
    .detail = "A note is never edited: correct it with another one. Without a quorum, this prints the "
              "command to repeat later, with --at filled in.",
    .example = "autonomy incident note \"the payment provider sees it, too\" --at 03:12",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "notes say what people saw"},
};

/* --- attaching --- */

/* When a support bundle was made, as its manifest says; null for any other file. */
static json_t *bundle_time(const char *path)
{
    struct error error = {0};
    json_t *manifest = NULL;
    uint64_t made_ms;
    SCOPED_BYTES(text, MANIFEST_BYTES_MAX);
    if (tarball_read(path, "manifest.json", &text, &error) == ERROR_OK)
        (void)!json_parse(bytes_span(&text), &manifest, &error);
    const char *made = json_string_value(json_object_get(manifest, "created_at"));
    json_t *time =
        made != NULL && time_parse(made, &made_ms) == 0 && json_is_array(json_object_get(manifest, "files"))
            ? json_string(made)
            : json_null();
    json_decref(manifest);
    return time;
}

static enum cli_exit add_file(struct cli *cli, const char *path, json_t *files)
{
    char sha256[2 * DIGEST_BYTES + 1];
    struct error error = {0};
    uint64_t bytes = 0;
    if (file_digest(path, sha256, &bytes, &error) != ERROR_OK)
        return cli_fail(cli, CLI_FAILED, "%s", error.message);
    const char *slash = strrchr(path, '/');
    json_array_append_new(files,
                          json_pack("{s:s, s:I, s:s, s:o}", "name",
                                    arena_printf(&cli->arena, "%s", slash ? slash + 1 : path), "size",
                                    (json_int_t)bytes, "sha256", sha256, "bundle_made", bundle_time(path)));
    return CLI_DONE;
}

static enum cli_exit run_incident_attach(struct cli *cli)
{
    json_t *attach = json_array(), *files = json_array(), *answer = NULL;
    json_t *body = json_pack("{s:o, s:o}", "attach", attach, "files", files);
    enum cli_exit exit = CLI_DONE;
    for (uint32_t i = 0; i < cli->positional_count; i++)
        json_array_append_new(attach, json_string(cli->positional[i]));
    for (uint32_t i = 0; i < cli->given_count && exit == CLI_DONE; i++)
        if (strcmp(cli->given[i].flag->name, "file") == 0)
            exit = add_file(cli, cli->given[i].value, files);
    if (exit == CLI_DONE && json_array_size(attach) + json_array_size(files) == 0)
        exit =
            cli_fail(cli, CLI_USAGE, "name what to attach, or a --file\nexample: %s", cli->command->example);
    if (exit == CLI_DONE)
        exit = send_change(cli, "attachments", json_incref(body), &answer);
    json_decref(body);
    if (exit != CLI_DONE || cli->json)
        return answer_print(cli, exit, answer);
    fprintf(cli->out, "Incident %s has: %s\n", member_text(cli, answer, "id"),
            printable(cli, incident_attached_text(cli, answer)));
    json_decref(answer);
    return exit;
}

static const struct flag with_incident_attach[] = {
    {.name = "file",
     .type = FLAG_PATH,
     .repeat = true,
     .value = "FILE",
     .help = "a file, such as a support bundle; only its name, size and SHA-256 are kept"},
    {0}};

static const struct command incident_attach_row = {
    .path = "incident attach",
    .summary = "Add releases, switches, references or files",
    .run = run_incident_attach,
    .sets = {with_incident_attach, with_incident, with_server_write, with_output_text},
    .positional = "[WHAT...]",
    .positional_max = 64,
    .detail = "WHAT is plan/ID, switch/NAME, flag/KEY, host/NAME, node/NAME, incident/NUMBER, or a reference "
              "NAME=TEXT. The checks read the references review, fix, told and cause. A reference replaces "
              "an earlier one of its name.",
    .example = "autonomy incident attach review=https://wiki.example.com/checkout-1220",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "a reference meets a check on a person's word"},
};

enum cli_exit incident_attach_bundle(struct cli *cli, const char *file)
{
    const char *number = cli_value(cli, "incident");
    json_t *files = json_array(), *answer = NULL;
    enum cli_exit exit = add_file(cli, file, files);
    if (exit == CLI_DONE)
        exit = send_change(cli, "attachments", json_pack("{s:O}", "files", files), &answer);
    if (exit == CLI_DONE)
        fprintf(cli->out, "attached to incident %s\n", member_text(cli, answer, "id"));
    else
        hint_say(cli, "the bundle is written; attach it later: autonomy incident attach --file %s%s%s",
                 cli_quoted(cli, file), number ? " --incident " : "", number ? number : "");
    json_decref(answer);
    json_decref(files);
    return exit;
}

/* --- closing --- */

/* Lists the checks that aren't met, and asks why. @param reason  stays NULL if there are none */
static enum cli_exit ask_for_reason(struct cli *cli, const char *path, const char **reason)
{
    json_t *incident = NULL, *check;
    size_t i, lacking = 0;
    const enum cli_exit exit = incident_call(cli, "GET", path, NULL, &incident);
    if (exit != CLI_DONE)
        return exit;
    json_array_foreach(json_object_get(incident, "checks"), i, check)
    {
        if (cli_on(cli, "cause") && strcmp(member_text(cli, check, "name"), "cause") == 0)
            json_object_set_new(check, "answer", json_string("met"));
        lacking += incident_check_lacks(check);
    }
    const bool asks = lacking > 0 && !json_is_string(json_object_get(incident, "closed"));
    if (asks)
        incident_checks_print(cli, cli->err, incident, true);
    json_decref(incident);
    if (!asks)
        return CLI_DONE;
    *reason = confirm_ask(cli, "Why do you close it all the same? ");
    if (*reason != NULL && utf8_valid(*reason, strlen(*reason)) && !text_is_blank(*reason)) {
        add_to_line(cli, "--reason", *reason);
        return CLI_DONE;
    }
    (void)cli_fail(cli, CLI_FAILED, "%zu %s met, so closing needs a reason; nothing was changed", lacking,
                   lacking == 1 ? "check isn't" : "checks aren't");
    hint_say(cli, "%s", cli_repeat(cli, "reason", "--reason REASON"));
    return CLI_FAILED;
}

static enum cli_exit run_incident_close(struct cli *cli)
{
    const char *path = NULL, *reason = cli_value(cli, "reason");
    json_t *answer = NULL;
    enum cli_exit exit = incident_path(cli, false, &path);
    if (exit == CLI_DONE && reason == NULL)
        exit = ask_for_reason(cli, path, &reason);
    if (exit != CLI_DONE)
        return exit;
    json_t *body = json_pack("{s:s*, s:s*}", "cause", cli_value(cli, "cause"), "reason", reason);
    exit = incident_call(cli, "POST", arena_printf(&cli->arena, "%s/close", path), body, &answer);
    json_decref(body);
    if (exit != CLI_DONE || cli->json)
        return answer_print(cli, exit, answer);
    const char *id = member_text(cli, answer, "id");
    fprintf(cli->out, "Incident %s is closed. The record has these answers:\n", id);
    incident_checks_print(cli, cli->out, answer, false);
    fprintf(cli->out, "For the report: autonomy incident show %s --format markdown\n", id);
    json_decref(answer);
    return exit;
}

static const struct flag with_incident_close[] = {
    {.name = "cause", .type = FLAG_SENTENCE, .value = "TEXT", .help = "the root cause"},
    {.name = "reason",
     .type = FLAG_SENTENCE,
     .loose = true,
     .value = "REASON",
     .help = "why you close it though checks are open or unknown"},
    {0}};

static const struct command incident_close_row = {
    .path = "incident close",
    .summary = "Close it, and record the answer of every check",
    .run = run_incident_close,
    .sets = {with_incident_close, with_incident, with_server_write, with_output_text},
    .detail = "Checks that are open or unknown don't prevent it: they are listed, and need one reason. An "
              "incident can't be reopened, but it still takes notes and attachments.",
    .example =
        "autonomy incident close --cause \"a leak in the new worker\" --reason \"the review is on Monday\"",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "a person answers for the checks that are still open"},
};

const struct command *const incident_rows[] = {
    &incident_open_row,  &incident_note_row, &incident_attach_row, &incident_check_row,
    &incident_close_row, &incident_show_row, &incident_list_row,   NULL};
