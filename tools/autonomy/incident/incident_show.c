/* `autonomy incident check`, `show` and `list`: incidents for people, and as the beginning of a report. */
#include <jansson.h>
#include <string.h>

#include "base/bytes.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/screen.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/incident/incident.h"

#define LABEL_COLUMNS 16u
#define CHECK_COLUMNS 19u /* before a check's text */

static const struct label facts[] = {{"Since", "since", NULL},
                                     {"Opened", "opened", NULL},
                                     {"Opened By", "opened_by", NULL},
                                     {"Closed", "closed", NULL},
                                     {"Closed By", "closed_by", NULL},
                                     {"Root Cause", "cause", NULL},
                                     {"Closed Without", "lacking", NULL},
                                     {"Because", "close_reason", NULL}};
#define FACT_COUNT (sizeof facts / sizeof facts[0])

/* --- parts --- */

static const char *attachment_text(struct cli *cli, const json_t *one)
{
    const char *name = member_text(cli, one, "name"), *value = member_text(cli, one, "value");
    return *value != '\0' ? arena_printf(&cli->arena, "%s=%s", name, value) : name;
}

const char *incident_attached_text(struct cli *cli, const json_t *incident)
{
    const char *text = "";
    const json_t *one;
    size_t i;
    json_array_foreach(json_object_get(incident, "attached"), i, one) text =
        arena_printf(&cli->arena, "%s%s%s", text, i > 0 ? ", " : "", attachment_text(cli, one));
    return text;
}

enum cli_exit incident_call(struct cli *cli, const char *method, const char *path, const json_t *body,
                            json_t **out)
{
    const enum cli_exit exit = cli_call(cli, method, path, body, out);
    const json_t *checks = exit == CLI_DONE ? json_object_get(*out, "checks") : NULL;
    for (size_t i = 0; i < json_array_size(checks); i++)
        member_respell(cli, json_array_get(checks, i), "command");
    return exit;
}

bool incident_check_lacks(const json_t *check)
{
    const char *answer = json_string_value(json_object_get(check, "answer"));
    return answer == NULL || (strcmp(answer, "met") != 0 && strcmp(answer, "none") != 0);
}

static const char *one_line(struct cli *cli, const char *text)
{
    char *copy = arena_text(&cli->arena, text, strlen(text));
    for (char *at = copy; (at = strpbrk(at, "\r\n\t")) != NULL;)
        *at = ' ';
    return printable(cli, copy);
}

void incident_checks_print(struct cli *cli, FILE *out, const json_t *incident, bool only_lacking)
{
    const uint32_t columns = screen_columns(out);
    const json_t *check;
    size_t i;
    json_array_foreach(json_object_get(incident, "checks"), i, check)
    {
        const char *text = one_line(cli, member_text(cli, check, "text"));
        const char *command = one_line(cli, member_text(cli, check, "command"));
        if (only_lacking && !incident_check_lacks(check))
            continue;
        fprintf(out, "%-9s %-8s ", one_line(cli, member_text(cli, check, "name")),
                one_line(cli, member_text(cli, check, "answer")));
        if (columns > 2 * CHECK_COLUMNS)
            screen_wrap(out, text, CHECK_COLUMNS, CHECK_COLUMNS, columns, NULL);
        else
            fputs(text, out);
        fputc('\n', out);
        if (strncmp(command, "autonomy ", strlen("autonomy ")) == 0)
            command =
                arena_printf(&cli->arena, "autonomy %s", command_respell(cli, command + strlen("autonomy ")));
        if (*command != '\0')
            fprintf(out, "%*s$ %s\n", (int)CHECK_COLUMNS, "", command);
    }
}

static void print_head(struct cli *cli, const json_t *incident)
{
    fprintf(cli->out, "Incident %s (%s): %s\n", member_text(cli, incident, "id"),
            json_is_string(json_object_get(incident, "closed")) ? "closed" : "open",
            one_line(cli, member_text(cli, incident, "title")));
}

static bool is_kind(const json_t *item, const char *kind)
{
    const char *own = json_string_value(json_object_get(item, "kind"));
    return own != NULL && strcmp(own, kind) == 0;
}

/* --- for a terminal --- */

static void print_text(struct cli *cli, const json_t *incident, const json_t *timeline)
{
    static const char *const names[] = {"TIME", "WHO", "WHAT", NULL};
    struct table table;
    const json_t *item;
    size_t i;
    print_head(cli, incident);
    for (i = 0; i < FACT_COUNT; i++)
        if (json_is_string(json_object_get(incident, facts[i].member)))
            labels_print(cli, incident, "", LABEL_COLUMNS, &facts[i], 1);
    label_print(cli, "", LABEL_COLUMNS, "Attached", incident_attached_text(cli, incident));
    fputc('\n', cli->out);
    table_begin(&table, cli, names);
    json_array_foreach(timeline, i, item)
    {
        const char *text = one_line(cli, member_text(cli, item, "text"));
        table_cell(&table, member_text(cli, item, "timestamp"));
        table_cell(&table, member_text(cli, item, "actor"));
        table_cell(&table, is_kind(item, "note")     ? arena_printf(&cli->arena, "Note: %s", text)
                           : is_kind(item, "folded") ? arena_printf(&cli->arena, "(%s)", text)
                                                     : text);
    }
    table_print(&table, "the timeline is empty");
    fputc('\n', cli->out);
    incident_checks_print(cli, cli->out, incident, false);
}

/* --- Markdown --- */

/* What people wrote stays text: it begins no markup, and ends no cell. */
static const char *escaped(struct cli *cli, const char *text)
{
    SCOPED_BYTES(out, 0);
    for (const char *at = one_line(cli, text); *at != '\0'; at++)
        bytes_printf(&out, strchr("\\`*[]<>|&~", *at) != NULL ? "\\%c" : "%c", *at);
    bytes_append(&out, "", 1);
    text = arena_printf(&cli->arena, "%s", (const char *)out.data);
    return text;
}

static const char *cell(struct cli *cli, const json_t *object, const char *member)
{
    return escaped(cli, member_text(cli, object, member));
}

static void print_markdown_attachments(struct cli *cli, const json_t *attached)
{
    const json_t *one;
    size_t i;
    fputs(json_array_size(attached) > 0 ? "\n## Attached\n\n" : "", cli->out);
    json_array_foreach(attached, i, one)
    {
        const char *value = one_line(cli, member_text(cli, one, "value"));
        const bool is_link = (strncmp(value, "https://", 8) == 0 || strncmp(value, "http://", 7) == 0) &&
                             strpbrk(value, " <>") == NULL;
        fprintf(cli->out, "- %s", cell(cli, one, "name"));
        if (*value != '\0')
            fprintf(cli->out, is_link ? ": <%s>" : ": %s", is_link ? value : escaped(cli, value));
        if (json_object_get(one, "sha256") != NULL)
            fprintf(cli->out, ": %" JSON_INTEGER_FORMAT " bytes, SHA-256 `%s`",
                    json_integer_value(json_object_get(one, "size")), cell(cli, one, "sha256"));
        fputc('\n', cli->out);
    }
}

static void print_markdown(struct cli *cli, const json_t *incident, const json_t *timeline)
{
    const json_t *item;
    size_t i;
    fprintf(cli->out, "# Incident %s: %s\n\n", cell(cli, incident, "id"), cell(cli, incident, "title"));
    for (i = 0; i < FACT_COUNT; i++)
        if (json_is_string(json_object_get(incident, facts[i].member)))
            fprintf(cli->out, "- **%s:** %s\n", facts[i].label, cell(cli, incident, facts[i].member));
    print_markdown_attachments(cli, json_object_get(incident, "attached"));
    fputs("\n## Timeline\n\n| time | who | what | record |\n| --- | --- | --- | --- |\n", cli->out);
    json_array_foreach(timeline, i, item)
    {
        const char *mark = is_kind(item, "folded") ? "*" : "";
        fprintf(cli->out, "| %s | %s | %s%s%s%s | %s |\n", cell(cli, item, "timestamp"),
                cell(cli, item, "actor"), is_kind(item, "note") ? "**Note:** " : "", mark,
                cell(cli, item, "text"), mark, cell(cli, item, "seq"));
    }
    fprintf(cli->out,
            "\n## Checks\n\nAs of %s.\n\n| check | answer | why | since |\n| --- | --- | --- | --- |\n",
            cell(cli, incident, "as_of"));
    json_array_foreach(json_object_get(incident, "checks"), i, item)
        fprintf(cli->out, "| %s | %s | %s | %s |\n", cell(cli, item, "name"), cell(cli, item, "answer"),
                cell(cli, item, "text"), cell(cli, item, "since"));
}

/* --- the commands --- */

static enum cli_exit read_incident(struct cli *cli, const char **path, json_t **out)
{
    const enum cli_exit exit = incident_path(cli, true, path);
    return exit != CLI_DONE ? exit : incident_call(cli, "GET", cli_read_path(cli, *path), NULL, out);
}

static enum cli_exit run_incident_check(struct cli *cli)
{
    const char *path = NULL;
    json_t *incident = NULL;
    const enum cli_exit exit = read_incident(cli, &path, &incident);
    if (exit != CLI_DONE || cli->json)
        return answer_print(cli, exit, incident);
    print_head(cli, incident);
    incident_checks_print(cli, cli->out, incident, false);
    json_decref(incident);
    return exit;
}

const struct command incident_check_row = {
    .path = "incident check",
    .summary = "What is done, and what is still missing",
    .run = run_incident_check,
    .sets = {with_incident, with_server_read, with_watched, with_output_text},
    .detail = "Each check is met, open, unknown, or none: nothing is attached that it could be about. The "
              "answers are today's, also for a closed incident. If none is open, the newest is shown.",
    .example = "autonomy incident check --watch",
    .mcp = {.kind = MCP_READS},
};

static enum cli_exit run_incident_show(struct cli *cli)
{
    const bool markdown = strcmp(cli_value(cli, "format"), "markdown") == 0;
    const char *path = NULL;
    json_t *incident = NULL, *timeline = NULL;
    if (markdown && cli->json)
        return cli_fail(cli, CLI_USAGE, "choose either --format markdown or --output json");
    enum cli_exit exit = read_incident(cli, &path, &incident);
    if (exit == CLI_DONE)
        exit =
            cli_list(cli, cli_read_path(cli, arena_printf(&cli->arena, "%s/timeline", path)), 0, &timeline);
    if (exit == CLI_DONE && cli->json) {
        json_object_set(incident, "timeline", timeline);
        json_print(cli, incident);
    } else if (exit == CLI_DONE) {
        (markdown ? print_markdown : print_text)(cli, incident, timeline);
    }
    json_decref(timeline);
    json_decref(incident);
    return exit;
}

static const struct flag with_incident_show[] = {{.name = "format",
                                                  .type = FLAG_CHOICE,
                                                  .value = "FORMAT",
                                                  .choices = "text|markdown",
                                                  .fallback = "text",
                                                  .help = "markdown: to begin the report with"},
                                                 {0}};

const struct command incident_show_row = {
    .path = "incident show",
    .summary = "Its facts, timeline and checks",
    .run = run_incident_show,
    .sets = {with_incident, with_incident_show, with_server_read_long, with_output_text},
    .detail = "If none is open, the newest is shown.",
    .example = "autonomy incident show 7 --format markdown",
    .mcp = {.kind = MCP_READS},
};

static enum cli_exit run_incident_list(struct cli *cli)
{
    static const char *const names[] = {"NUMBER", "SINCE", "CLOSED", "TITLE", NULL};
    static const char *const members[] = {"id", "since", "closed", "title", NULL};
    const char *path = cli_query(cli, cli_read_path(cli, "/v1/incidents"), "state", cli_value(cli, "state"));
    json_t *incidents = NULL;
    const enum cli_exit exit = cli_list(cli, path, cli_number(cli, "limit"), &incidents);
    if (exit != CLI_DONE || cli->json)
        return answer_print(cli, exit, incidents);
    size_t open = 0;
    for (size_t i = 0; i < json_array_size(incidents); i++)
        open += !json_is_string(json_object_get(json_array_get(incidents, i), "closed"));
    if (cli->for_people && json_array_size(incidents) > 0)
        fprintf(cli->out, "%s, %zu open.\n", voice_count(cli, json_array_size(incidents), "incident"), open);
    sentences_print(cli, incidents, names, members, "no incidents");
    json_decref(incidents);
    return exit;
}

static const struct flag with_incident_list[] = {
    {.name = "state", .type = FLAG_CHOICE, .value = "STATE", .choices = "open|closed", .help = "only these"},
    {.name = "limit",
     .type = FLAG_NUMBER,
     .value = "N",
     .fallback = "100",
     .help = "at most this many; 0: all"},
    {0}};

const struct command incident_list_row = {
    .path = "incident list",
    .summary = "Incidents, newest first",
    .run = run_incident_list,
    .sets = {with_incident_list, with_find, with_server_read, with_watched, with_output_text},
    .example = "autonomy incident list --state open",
    .mcp = {.kind = MCP_READS},
};
