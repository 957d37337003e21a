/* A release on a terminal: one bar for each stage, redrawn in place. */
#include <jansson.h>
#include <string.h>

#include "base/bytes.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/screen.h"
#include "tools/autonomy/rollout/release.h"

#define BAR_CELLS 20

enum mark { PASSED, UNDER_WAY, LATER, WAITS, ROLLED_BACK, RUNS, FAILED, CHANGING, OLD, MARKS };

static const char *const *choose_marks(void)
{
    static const char *const unicode[MARKS] = {"✓ ", "● ", "○ ", "◆ ", "↩ ", "█", "!", "▒", "·"};
    static const char *const ascii[MARKS] = {"ok", "> ", "- ", "@ ", "<-", "#", "!", "+", "."};
    static const char *const variables[] = {"LC_ALL", "LC_CTYPE", "LANG"};
    for (size_t i = 0; i < sizeof variables / sizeof variables[0]; i++) {
        const char *locale = cli_from_environment(variables[i]);
        if (locale != NULL)
            return strcasestr(locale, "utf") != NULL ? unicode : ascii;
    }
    return ascii;
}

static json_int_t count_hosts(const json_t *stage, const char *state)
{
    return json_integer_value(json_object_get(json_object_get(stage, "nodes"), state));
}

/* Cells are rounded up, and those of trouble are given out first, so that one failed host always shows. */
static void draw_bar(struct bytes *out, const json_t *stage, json_int_t quota)
{
    static const enum mark order[] = {FAILED, CHANGING, RUNS};
    json_int_t cells[MARKS] = {[RUNS] = count_hosts(stage, "activated"),
                               [FAILED] = count_hosts(stage, "failed") + count_hosts(stage, "revert_failed"),
                               [CHANGING] =
                                   count_hosts(stage, "offered") + count_hosts(stage, "revert_offered"),
                               [OLD] = BAR_CELLS};
    for (size_t i = 0; i < sizeof order / sizeof order[0]; i++) {
        const json_int_t share = (cells[order[i]] * BAR_CELLS + quota - 1) / quota;
        cells[order[i]] = share < cells[OLD] ? share : cells[OLD];
        cells[OLD] -= cells[order[i]];
    }
    for (enum mark mark = RUNS; mark < MARKS; mark++)
        for (json_int_t i = 0; i < cells[mark]; i++)
            bytes_append_text(out, choose_marks()[mark]);
}

static enum mark choose_stage_mark(const char *phase, const json_t *guard)
{
    if (strcmp(phase, "open") == 0 && !json_is_string(json_object_get(guard, "waits")))
        return UNDER_WAY;
    return strcmp(phase, "promoted") == 0      ? PASSED
           : strcmp(phase, "pending") == 0     ? LATER
           : strcmp(phase, "rolled_back") == 0 ? ROLLED_BACK
                                               : WAITS;
}

static void draw_stage(struct cli *cli, struct bytes *out, const json_t *stage, const json_t *guard)
{
    const char *stage_id = member_text(cli, stage, "stage_id");
    const char *opened = strchr(member_text(cli, stage, "opened_at"), 'T'),
               *closed = strchr(member_text(cli, stage, "closed_at"), 'T');
    const json_int_t quota = json_integer_value(json_object_get(json_object_get(guard, "quotas"), stage_id));
    if (quota <= 0)
        return;
    bytes_printf(out, "  %s %-8s %5lld host%s  ",
                 choose_marks()[choose_stage_mark(member_text(cli, stage, "stage_phase"), guard)],
                 printable(cli, stage_id), (long long)quota, quota == 1 ? " " : "s");
    draw_bar(out, stage, quota);
    if (opened != NULL && closed != NULL)
        bytes_printf(out, "  %.5s to %.5s UTC", opened + 1, closed + 1);
    else if (opened != NULL)
        bytes_printf(out, "  since %.5s UTC", opened + 1);
    bytes_append_text(out, "\n");
}

void release_draw(struct cli *cli, const json_t *plan, const char *status, struct release_log *log)
{
    const json_t *guard = json_object_get(plan, "guard"), *stages = json_object_get(plan, "stages");
    struct bytes block;
    bytes_init(&block, 0);
    bytes_append_text(&block, "\n");
    for (size_t i = 0; i < json_array_size(stages); i++)
        draw_stage(cli, &block, json_array_get(stages, i), guard);
    if (json_is_null(json_object_get(plan, "outcome")))
        bytes_printf(&block, "\n  %s\n  %s\n", printable(cli, status),
                     json_integer_value(json_object_get(guard, "running")) > 0
                         ? printable(cli, member_text(cli, guard, "requests"))
                         : "");
    const char *text = arena_printf(&cli->arena, "%.*s\n", (int)block.length, (const char *)block.data);
    bytes_done(&block);
    if (span_hash(span_text(text)) == log->line_hash)
        return;
    progress_wipe(&cli->progress);
    if (log->rows > 0)
        fprintf(cli->err, "\r\033[%uA\033[J", log->rows);
    screen_print(cli->err, text);
    *log = (struct release_log){.line_hash = span_hash(span_text(text))};
    for (; *text != '\0'; text++)
        log->rows += *text == '\n';
}
