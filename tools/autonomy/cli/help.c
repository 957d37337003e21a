/* What the command table says, for people: help on every level, and the reference page. */
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"
#include "tools/autonomy/cli/cli.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/daily.h"
#include "tools/autonomy/cli/screen.h"

#define EXIT_CODES                                                                                           \
    "Exit codes: 0 done, 1 refused or failed, 2 wrong usage, 3 no server reachable, 4 not authorised, "      \
    "5 outcome unknown (with the request id; repeating under it is safe), 130 interrupted; of cluster "      \
    "split-brain detect also 6 possible or a node silent, 7 detected; of a wait also 8 rolled back, "        \
    "9 failed on some hosts, 10 superseded, 11 still under way; of a drill or probe also 12 failed, 13 "     \
    "stopped."
#define LINE_COLUMNS     80u  /* where the terminal doesn't say */
#define LINE_COLUMNS_MAX 100u /* a longer line is hard to read */

/* @param joint  as of screen_wrap() */
static void print_wrapped(FILE *out, const char *text, uint32_t at, uint32_t indent, const char *joint)
{
    const uint32_t terminal = screen_columns(out) > 0 ? screen_columns(out) : LINE_COLUMNS;
    screen_wrap(out, text, at, indent, terminal < LINE_COLUMNS_MAX ? terminal : LINE_COLUMNS_MAX, joint);
    fputc('\n', out);
}

static void print_example(FILE *out, const char *command)
{
    fputs("\nExample:\n  ", out);
    print_wrapped(out, command, 2, 6, " \\");
}

enum cli_exit cli_fail(struct cli *cli, enum cli_exit code, const char *format, ...)
{
    va_list arguments;
    progress_wipe(&cli->progress);
    va_start(arguments, format);
    char *text = NULL;
    CHECK(vasprintf(&text, format, arguments) >= 0, "out of memory");
    va_end(arguments);
    text_disarm(text); /* it may quote what a server or a file said */
    fprintf(cli->err, "autonomy: %s\n", text);
    free(text);
    return code;
}

void help_synopsis(FILE *out, const struct command *command)
{
    const struct flag *flag;
    fprintf(out, "autonomy %s", command_name(command));
    if (command->positional)
        fprintf(out, " %s", command->positional);
    bool more = false;
    for (uint32_t i = 0; (flag = command_flag_at(command, i)); i++) {
        if (flag->required)
            fprintf(out, flag_is_word(flag) ? " [--%s] %s" : " --%s %s", flag->name, flag->value);
        else if (flag->as_word && flag->filters)
            fprintf(out, " [%s]", flag->value);
        else
            more = true;
    }
    fputs(more ? " [flags]\n" : "\n", out);
}

/* "choices; default X; or set ENV": what a flag's row says beyond its help. */
void help_notes(FILE *out, const struct command *command, const struct flag *flag)
{
    for (const char *at = flag->choices; at && *at; at += strcspn(at, "|") + (at[strcspn(at, "|")] == '|'))
        fprintf(out, "%s%.*s", at == flag->choices ? "; one of " : ", ", (int)strcspn(at, "|"), at);
    if (flag->type == FLAG_TIME)
        fputs(flag->side == TIME_AHEAD ? "; such as 2h (from now), 14:30, tomorrow or 2026-01-02"
                                       : "; such as 24h (ago), 14:30, yesterday or 2026-01-02",
              out);
    if (command_flag_also(command, flag))
        fprintf(out, "; also --%s", flag->also);
    if (flag->repeat)
        fputs("; may be repeated", out);
    if (flag->fallback && strcmp(flag->fallback, "0") != 0)
        fprintf(out, "; default %s", flag->fallback);
    if (flag->env)
        fprintf(out, "; or set %s", flag->env);
    if (flag->required || (command->needs_operator && strcmp(flag->name, "operator") == 0))
        fputs("; required", out);
    if (flag->unless)
        fprintf(out, ", but not with --%s", flag->unless);
}

int help_flag_head(char *out, size_t out_bytes, const struct flag *flag)
{
    char letter[8] = "";
    if (flag->letter)
        snprintf(letter, sizeof letter, "-%c, ", flag->letter);
    return snprintf(out, out_bytes, "%s--%s%s%s", letter, flag->name, flag->value ? " " : "",
                    flag->value ? flag->value : "");
}

/* "  --reason REASON   why, for the record; required", the right side broken at words. */
static void print_row(FILE *out, const char *head, uint32_t width, const char *text)
{
    const int length = fprintf(out, "  %-*s  ", (int)width, head);
    print_wrapped(out, text, (uint32_t)length, width + 4, NULL);
}

/* What `print` writes, as a text; free() it. */
static char *printed(void (*print)(FILE *out, const struct command *command, const struct flag *flag),
                     const struct command *command, const struct flag *flag)
{
    char *text = NULL;
    size_t length;
    FILE *memory = open_memstream(&text, &length);
    CHECK(memory, "out of memory");
    print(memory, command, flag);
    CHECK(fclose(memory) == 0, "out of memory");
    return text;
}

static void write_meaning(FILE *out, const struct command *command, const struct flag *flag)
{
    fputs(flag->help, out);
    help_notes(out, command, flag);
}

static void write_usage(FILE *out, const struct command *command, const struct flag *flag)
{
    (void)flag;
    help_synopsis(out, command);
}

/* Adds a name to a line of names, unless it is there. */
static void add_more(struct arena *arena, const char **more, const char *name)
{
    if (!args_list_has(*more, ' ', name))
        *more = arena_printf(arena, "%s%s%s", *more, **more ? " " : "", name);
}

static void print_more(FILE *out, const char *more)
{
    if (*more)
        print_wrapped(out, more, (uint32_t)fprintf(out, "  more: "), 8, NULL);
}

/* @return whether some are only named */
static bool print_flags(FILE *out, const struct command *command, bool is_full)
{
    const struct flag *flag;
    const char *more = "";
    char head[128];
    SCOPED_ARENA(arena, CLI_MEMORY_MAX);
    if (command_flag_at(command, 0))
        fputs("\nFlags:\n", out);
    for (uint32_t i = 0; (flag = command_flag_at(command, i)); i++) {
        if (!is_full && !daily_has_flag(command, flag)) {
            add_more(
                &arena, &more,
                arena_printf(&arena, "--%s", command_flag_also(command, flag) ? flag->also : flag->name));
            continue;
        }
        (void)help_flag_head(head, sizeof head, flag);
        char *text = printed(write_meaning, command, flag);
        print_row(out, head, 26, text);
        free(text);
    }
    print_more(out, more);
    return *more != '\0';
}

void help_command(FILE *out, const struct command *command, bool is_full)
{
    fprintf(out, "%s.\n", command->summary);
    if (command->detail)
        print_wrapped(out, command->detail, 0, 0, NULL);
    char *text = printed(write_usage, command, NULL);
    text[strcspn(text, "\n")] = '\0';
    fputs("\nUsage:\n  ", out);
    print_wrapped(out, text, 2, 6, "");
    free(text);
    if (command->name && is_full)
        fprintf(out, "  %s: autonomy %s\n", command->is_path_ours ? "also spelled" : "in the replaced tool",
                command->path);
    const bool has_more = print_flags(out, command, is_full);
    print_example(out, command->example);
    if (has_more)
        fprintf(out, "\nfor every flag: autonomy help all %s\n", command_name(command));
}

/* True when `path` lies under `group` ("" holds everything). */
bool help_in_group(const char *path, const char *group)
{
    size_t length = strlen(group);
    return length == 0 || (strncmp(path, group, length) == 0 && path[length] == ' ');
}

static const struct command *command_named(const char *name)
{
    size_t length;
    const struct command *command = command_find(name, &length);
    CHECK(command != NULL, "help names a command that isn't there: %s", name);
    return command;
}

static void print_entry(FILE *out, const char *name)
{
    char head[64];
    const struct command *command = command_named(name);
    const char *word = command->positional_min > 0 ? command->positional : "";
    snprintf(head, sizeof head, "%s %.*s", name, (int)strcspn(word, " "), word);
    print_row(out, head, 25, command->summary);
}

static void print_place(FILE *out, enum daily_place place)
{
    for (const struct daily *row = daily_commands; row->name != NULL; row++)
        if (row->place == place)
            print_entry(out, row->name);
}

void help_first_aid(FILE *out)
{
    fputs("When something is wrong, run autonomy with:\n", out);
    print_place(out, DAILY_FIRST_AID);
}

/* The next word of each command that the group's help hasn't shown. */
static void print_more_commands(FILE *out, const char *group)
{
    const struct command *row;
    const char *more = "";
    SCOPED_ARENA(arena, CLI_MEMORY_MAX);
    for (uint32_t i = 0; (row = command_row(i)) != NULL; i++) {
        if (row->successor || daily_find(row) || !help_in_group(command_name(row), group))
            continue;
        const char *rest = command_name(row) + strlen(group) + (*group ? 1 : 0);
        add_more(&arena, &more, arena_text(&arena, rest, strcspn(rest, " ")));
    }
    print_more(out, more);
}

/* One screen for a user who knows only the program's name. */
static void print_start(FILE *out, const char *next)
{
    help_first_aid(out);
    fputs("\nEvery day:\n", out);
    print_place(out, DAILY_START);
    print_more_commands(out, "");
    fprintf(out, "%sfor more: autonomy COMMAND --help; for every command: autonomy help all\n", next);
}

/* A group of the tool that we replace, such as `ha`, has help too. */
static bool is_listed(const struct command *command, const char *group)
{
    if (command->successor && help_in_group(command->successor->path, group))
        return false;
    return help_in_group(command_name(command), group) || help_in_group(command->path, group);
}

static void print_commands(FILE *out, const char *group)
{
    const struct command *row;
    uint32_t width = 0;
    for (uint32_t i = 0; (row = command_row(i)) != NULL; i++)
        if (is_listed(row, group) && strlen(command_name(row)) > width)
            width = (uint32_t)strlen(command_name(row));
    fputs("\nCommands:\n", out);
    for (uint32_t i = 0; (row = command_row(i)) != NULL; i++)
        if (is_listed(row, group))
            print_row(out, help_in_group(command_name(row), group) ? command_name(row) : row->path, width,
                      row->summary);
}

static void print_all(FILE *out)
{
    fputs("Usage:\n  autonomy COMMAND [flags]\n", out);
    print_commands(out, "");
    fputc('\n', out);
    print_wrapped(out, EXIT_CODES, 0, 0, NULL);
}

static void print_daily_commands(FILE *out, const char *group)
{
    fputs("\nCommands:\n", out);
    for (const struct daily *row = daily_commands; row->name != NULL; row++)
        if (help_in_group(row->name, group))
            print_entry(out, row->name);
    print_more_commands(out, group);
}

/* The group's first daily command, or else its first one. */
static const struct command *find_leading(const char *group)
{
    uint32_t first = 0;
    for (const struct daily *row = daily_commands; row->name != NULL; row++)
        if (is_listed(command_named(row->name), group))
            return command_named(row->name);
    while (!is_listed(command_row(first), group))
        CHECK(command_row(++first) != NULL, "help for a group without commands: %s", group);
    return command_row(first);
}

void help_group(FILE *out, const char *group, const char *next, bool is_full)
{
    if (!*group) {
        if (is_full)
            print_all(out);
        else
            print_start(out, next);
        return;
    }
    const struct command *leading = find_leading(group);
    const bool is_short = !is_full && *help_word(group) && daily_find(leading);
    if (*help_word(group))
        fprintf(out, "%s.\n\n", help_word(group));
    fprintf(out, "Usage:\n  autonomy %s COMMAND [flags]\n", group);
    (is_short ? print_daily_commands : print_commands)(out, group);
    print_example(out, (strcmp(group, "rollout") == 0 ? command_named("release") : leading)->example);
    if (strcmp(group, "rollout") == 0) /* its commands follow what `release` has started */
        fprintf(out, "  %s\n", leading->example);
    fprintf(out, "\n%sfor more: autonomy %s COMMAND --help\n", next, group);
    if (is_short)
        fprintf(out, "for every command: autonomy help all %s\n", group);
}

const char *help_word(const char *word)
{
    for (const struct command_group *group = command_groups; group->word; group++)
        if (strcmp(group->word, word) == 0)
            return group->summary;
    return "";
}

static void markdown_flag(FILE *out, const struct command *command, struct flag flag)
{
    char head[128];
    (void)help_flag_head(head, sizeof head, &flag);
    fprintf(out, "| `%s` | %s", head, flag.help);
    for (const char *at = flag.choices; at;) {
        size_t length = strcspn(at, "|");
        fprintf(out, "%s`%.*s`", at == flag.choices ? "; one of " : ", ", (int)length, at);
        at = at[length] ? at + length + 1 : NULL;
    }
    flag.choices = NULL;
    help_notes(out, command, &flag);
    fputs(" |\n", out);
}

/* The reference explains these once. */
static const struct flag with_request_and_output[] = {REQUEST_ROW, OUTPUT_ROW("text"), {0}};
static const struct command globals = {
    .sets = {with_server_read, with_request_and_output, with_watched, with_find_hosts, with_confirmed}};

static const struct flag *find_global(const struct flag *flag)
{
    const struct flag *global = command_flag(&globals, flag->name, 0);
    return global && strcmp(global->help, flag->help) == 0 ? global : NULL;
}

static void markdown_globals(FILE *out, const struct command *command)
{
    const struct flag *flag;
    uint32_t count = 0;
    for (uint32_t i = 0; (flag = command_flag_at(command, i)); i++) {
        const struct flag *global = find_global(flag);
        if (global == NULL)
            continue;
        fprintf(out, "%s`--%s`", count++ == 0 ? "\nGlobal flags: " : ", ", flag->name);
        if (flag->fallback && global->fallback && strcmp(flag->fallback, global->fallback) != 0)
            fprintf(out, " (default %s)", flag->fallback);
        if (command->needs_operator && strcmp(flag->name, "operator") == 0)
            fputs(" (required)", out);
    }
    fputs(count > 0 ? "\n" : "", out);
}

static void markdown_command(FILE *out, const struct command *command)
{
    const struct flag *flag;
    uint32_t own = 0;
    fprintf(out, "\n## %s\n%s.", command_name(command), command->summary);
    if (command->detail)
        fprintf(out, " %s", command->detail);
    if (command->name)
        fprintf(out, " %s `%s`.", command_path_label(command), command->path);
    fputs("\n\n```\n", out);
    help_synopsis(out, command);
    fputs("```\n", out);
    for (uint32_t i = 0; (flag = command_flag_at(command, i)); i++) {
        if (find_global(flag))
            continue;
        fputs(own++ == 0 ? "| flag | meaning |\n| --- | --- |\n" : "", out);
        markdown_flag(out, command, *flag);
    }
    markdown_globals(out, command);
    fprintf(out, "\nExample: `%s`\n", command->example);
}

static const char introduction[] =
    "# autonomy, the command line\n"
    "\n"
    "Generated by `autonomy --help-markdown`.\n"
    "\n"
    "### Output\n"
    "- On a terminal, a change prints a sentence, a view starts with its verdict, and times are local.\n"
    "  That wording may change between releases. A text that was cut ends with `…`.\n"
    "- A pipe or a file gets labels and tables that stay the same, with whole texts and RFC 3339 times\n"
    "  in UTC. `--output text` prints those labels on a terminal too, and `--output json` prints JSON.\n"
    "- Under the replaced tool's `ha` names, commands also print their labels on a terminal.\n"
    "- Colour is used only on a terminal, and never with `NO_COLOR`.\n"
    "- After a refusal, `next:` says what to do. Its commands keep the server and the `--operator` that\n"
    "  you typed; replace what is in capitals.\n"
    "\n"
    "### Server and identity\n"
    "- The server is `--server`, then `AUTONOMY_ORCHESTRATOR_URL`, then `orchestrator.url` in\n"
    "  `~/.config/autonomy/config.yaml`, then `http://127.0.0.1:7101`.\n"
    "- If it doesn't answer, the command tries `AUTONOMY_ORCHESTRATOR_FALLBACK_URLS` and the members that\n"
    "  it saw last (`~/.cache/autonomy/members`), with the same request id, until `--timeout`.\n"
    "  A slow node's answer still counts while the others are asked.\n"
    "- A node that closes the connection without an answer may have been crashed by the request. A read\n"
    "  is then sent to no other node, and a change to only one more.\n"
    "- Commands that change leadership or kill switches, or that can't be undone, need `--operator` or\n"
    "  `AUTONOMY_OPERATOR`.\n"
    "- With [`security: on`](../security.md), people run `autonomy login`. Programs set `AUTONOMY_TOKEN`\n"
    "  or `AUTONOMY_CERTIFICATE_FILE`, and `AUTONOMY_CA_FILE` to a copy of the cluster's `authority.pem`.\n"
    "\n"
    "### Arguments\n"
    "- Where a command lists its name in the tool that Autonomy replaces, that name works too.\n"
    "- An action that can't be undone asks you to type a name. Scripts pass `--yes`, which every command\n"
    "  accepts, or set `AUTONOMY_ASSUME_YES=1`.\n"
    "- Where the usage shows `[--plan-id] PLAN`, the value may be a plain word, in the order shown:\n"
    "  `autonomy rollout approve checkout-2.4.1 canary --reason fine`.\n"
    "- A DURATION is `500ms`, `30s`, `5m`, `1h30m`, `90d` or `2w`; a bare number is seconds.\n"
    "- A TIME is RFC 3339, `now`, a duration (`24h`, `24h ago`, `in 2h`), a day (`yesterday`, `today`,\n"
    "  `tomorrow`, `2026-01-02`), a time of day (`14:30`, `14:30:15`), or both (`\"yesterday 14:30\"`).\n"
    "  Days and times of day are local, unless the time ends with `Z`. A bare duration or time of day\n"
    "  is in the past; for `--start-at` it is in the future.\n"
    "- `--flag value` and `--flag=value` go anywhere after the command's words. Typographic dashes and\n"
    "  quotes from a web page are read as plain ones.\n"
    "- An empty value, as from an unset variable, is refused. It counts as not given for a flag with a\n"
    "  default or an environment variable, and for `--consistency`, `--description` and an optional\n"
    "  `--reason`. `flags define` accepts it for `--default` and `--safe`.\n"
    "- A word after `list` is its `--artifact`, or else its `--find`. Active kill switches match any "
    "artifact.\n"
    "- `autonomy --parse COMMAND...` checks a command line without running it.\n"
    "\n"
    "### Exit codes\n"
    "| exit | meaning |\n"
    "| --- | --- |\n"
    "| 0 | done |\n"
    "| 1 | refused or failed; the reason is on stderr |\n"
    "| 2 | wrong usage; nothing was sent |\n"
    "| 3 | no server reachable |\n"
    "| 4 | not authorised |\n"
    "| 5 | outcome unknown; stderr has the request id and the command to repeat, which is safe |\n"
    "| 6, 7 | `cluster split-brain detect`: possible, or a node was silent; detected |\n"
    "| 8 to 11 | [releases and waits](../waiting.md): rolled back, failed, superseded, still under way |\n"
    "| 12, 13 | [drills and probes](../drills.md): failed, stopped |\n"
    "| 130 | interrupted by Ctrl-C or SIGTERM; stderr says what was done by then |\n"
    "\n"
    "### Global flags\n"
    "Each command lists those that it takes. In `version`, `--server` has a meaning of its own.\n"
    "\n"
    "| flag | meaning |\n"
    "| --- | --- |\n";

void help_markdown(FILE *out)
{
    const struct flag *flag;
    fputs(introduction, out);
    for (uint32_t i = 0; (flag = command_flag_at(&globals, i)); i++)
        markdown_flag(out, &globals, *flag);
    for (uint32_t i = 0; command_row(i) != NULL; i++)
        markdown_command(out, command_row(i));
}
