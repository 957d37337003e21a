#include "tools/autonomy/cli/voice.h"

#include <jansson.h>
#include <string.h>
#include <time.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/screen.h"
#include "tools/autonomy/client/cluster_client.h"

/* Not fuzzed. Input: the program's own patterns, and answers that the client has parsed */

#define LINE_COLUMNS     80u /* for a terminal that doesn't know its size */
#define LINE_COLUMNS_MAX 100u
#define EXACT_TIME_BYTES (sizeof "2026-11-22T03:15:00.336Z" - 1)
#define MARK_COLUMNS     3u

const char *voice_mark(enum mark mark)
{
    static const char *const unicode[MARKS] = {"✓ ", "● ", "○ ", "◆ ", "↩ ", "▲ ", "? ", "█", "!", "▒", "·"};
    static const char *const ascii[MARKS] = {"ok", "> ", "- ", "@ ", "<-", "!!", "? ", "#", "!", "+", "."};
    static const char *const variables[] = {"LC_ALL", "LC_CTYPE", "LANG"};
    for (size_t i = 0; i < sizeof variables / sizeof variables[0]; i++) {
        const char *locale = cli_from_environment(variables[i]);
        if (locale != NULL)
            return (strcasestr(locale, "utf") != NULL ? unicode : ascii)[mark];
    }
    return ascii[mark];
}

const char *voice_count(struct cli *cli, uint64_t count, const char *noun)
{
    return arena_printf(&cli->arena, "%llu %s%s", (unsigned long long)count, noun, count == 1 ? "" : "s");
}

const char *voice_time(struct cli *cli, const char *text)
{
    uint64_t ms;
    struct tm then, today;
    if (!cli->for_people || strlen(text) != EXACT_TIME_BYTES || time_parse(text, &ms) != 0)
        return text;
    const time_t seconds = (time_t)(ms / 1000), now = (time_t)(clock_utc_ms() / 1000);
    tzset();
    if (localtime_r(&seconds, &then) == NULL || localtime_r(&now, &today) == NULL)
        return text;
    if (then.tm_year == today.tm_year && then.tm_yday == today.tm_yday)
        return arena_printf(&cli->arena, "%02d:%02d:%02d", then.tm_hour, then.tm_min, then.tm_sec);
    return arena_printf(&cli->arena, "%d-%02d-%02d %02d:%02d", then.tm_year + 1900, then.tm_mon + 1,
                        then.tm_mday, then.tm_hour, then.tm_min);
}

/* @param place  what is between the braces  @return false: there is nothing to report */
static bool fill_place(struct cli *cli, struct bytes *out, char *place, const json_t *answer)
{
    char *path = strsep(&place, "#");
    const char *name = strsep(&path, ".");
    for (; path != NULL; name = strsep(&path, "."))
        answer = json_object_get(answer, name);
    const json_t *value = json_object_get(answer, name);
    if (place != NULL && json_is_integer(value)) {
        bytes_append_text(out, voice_count(cli, (uint64_t)json_integer_value(value), place));
        return json_integer_value(value) != 0;
    }
    const char *text = voice_time(cli, member_text(cli, answer, name));
    bytes_append_text(out, *text ? text : "unknown");
    return *text != '\0';
}

const char *voice_fill(struct cli *cli, const char *pattern, const json_t *answer)
{
    SCOPED_BYTES(out, 0);
    while (*pattern != '\0') {
        const bool is_optional = *pattern == '[';
        const char *end = pattern + strcspn(pattern, is_optional ? "]" : "[");
        const size_t before = out.length;
        bool is_whole = true;
        for (pattern += is_optional; pattern < end;) {
            const size_t length = *pattern == '{' ? strcspn(pattern, "}") : 0;
            if (length > 0)
                is_whole &= fill_place(cli, &out, arena_text(&cli->arena, pattern + 1, length - 1), answer);
            else
                bytes_append(&out, pattern, 1);
            pattern += length + 1;
        }
        out.length = is_optional && !is_whole ? before : out.length;
        pattern += is_optional;
    }
    return out.length > 0 ? arena_text(&cli->arena, (const char *)out.data, out.length) : "";
}

void voice_quote(struct cli *cli, const char *lines)
{
    for (char *rest = arena_printf(&cli->arena, "%s", lines); rest != NULL && *rest != '\0';) {
        fputs("     | ", cli->out);
        for (char *line = strsep(&rest, "\n"); line != NULL;) {
            fputs(printable(cli, strsep(&line, "\t")), cli->out); /* stack traces are indented with tabs */
            fputc(line != NULL ? '\t' : '\n', cli->out);
        }
    }
}

/* Nodes put RFC 3339 times into their sentences. */
static const char *localize_times(struct cli *cli, const char *text)
{
    for (size_t at = 0; text[at] != '\0'; at++) {
        if (text[at] != ' ' || strnlen(text + at + 1, EXACT_TIME_BYTES) < EXACT_TIME_BYTES ||
            text[at + EXACT_TIME_BYTES] != 'Z')
            continue;
        const char *local = voice_time(cli, arena_text(&cli->arena, text + at + 1, EXACT_TIME_BYTES));
        text = arena_printf(&cli->arena, "%.*s %s%s", (int)at, text, local, text + at + 1 + EXACT_TIME_BYTES);
    }
    return text;
}

/* The cursor is at column `indent` already. */
static void print_paragraph(struct cli *cli, uint32_t indent, const char *text)
{
    const size_t length = strcspn(text, "\n");
    const uint32_t columns = cli->columns > 0 ? cli->columns : LINE_COLUMNS;
    screen_wrap(cli->out, localize_times(cli, printable(cli, arena_text(&cli->arena, text, length))), indent,
                indent, columns < LINE_COLUMNS_MAX ? columns : LINE_COLUMNS_MAX, NULL);
    fputc('\n', cli->out);
    voice_quote(cli, text + length + (text[length] == '\n'));
}

void voice_print(struct cli *cli, uint32_t indent, const char *text)
{
    if (*text == '\0')
        return;
    fprintf(cli->out, "%*s", (int)indent, "");
    print_paragraph(cli, indent, text);
}

void voice_verdict(struct cli *cli, enum mark mark, const char *text)
{
    static const char *const colours[MARKS] = {
        [MARK_GOOD] = "32", [MARK_WAITS] = "33", [MARK_UNKNOWN] = "33", [MARK_HARM] = "31"};
    padded_print(cli, voice_mark(mark), MARK_COLUMNS, colours[mark]);
    print_paragraph(cli, MARK_COLUMNS, text);
}

bool voice_say(struct cli *cli, const json_t *answer)
{
    const struct command *row = cli->command;
    if (!cli->for_people || cli_on(cli, "dry-run") || (row->says == NULL && row->say == NULL))
        return false;
    voice_print(cli, 0, row->say != NULL ? row->say(cli, answer) : voice_fill(cli, row->says, answer));
    return true;
}

bool voice_keeps_labels(const struct cli *cli)
{
    return !cli->for_people || help_in_group(cli->spelling, "ha");
}

json_t *voice_read(struct cli *cli, const char *path)
{
    struct cluster_answer answer;
    cluster_client_send(cli->client, "GET", path, NULL, &answer);
    progress_wipe(&cli->progress);
    json_t *json = answer.exit == CLI_DONE ? json_incref(answer.json) : NULL;
    cluster_answer_done(&answer);
    return json;
}
