/* A release on a terminal: one bar for each stage, redrawn in place. */
#include <jansson.h>
#include <string.h>

#include "base/bytes.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/screen.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/rollout/plan_text.h"
#include "tools/autonomy/rollout/release.h"

#define BAR_CELLS 20

static json_int_t count_hosts(const json_t *stage, const char *state)
{
    return json_integer_value(json_object_get(json_object_get(stage, "nodes"), state));
}

/* Cells are rounded up, and those of trouble are given out first, so that one failed host always shows. */
static void draw_bar(struct bytes *out, const json_t *stage, json_int_t quota)
{
    static const enum mark order[] = {CELL_FAILED, CELL_CHANGING, CELL_RUNS};
    json_int_t cells[MARKS] = {
        [CELL_RUNS] = count_hosts(stage, "activated"),
        [CELL_FAILED] = count_hosts(stage, "failed") + count_hosts(stage, "revert_failed"),
        [CELL_CHANGING] = count_hosts(stage, "offered") + count_hosts(stage, "revert_offered"),
        [CELL_OLD] = BAR_CELLS};
    for (size_t i = 0; i < sizeof order / sizeof order[0]; i++) {
        const json_int_t share = (cells[order[i]] * BAR_CELLS + quota - 1) / quota;
        cells[order[i]] = share < cells[CELL_OLD] ? share : cells[CELL_OLD];
        cells[CELL_OLD] -= cells[order[i]];
    }
    for (enum mark mark = CELL_RUNS; mark < MARKS; mark++)
        for (json_int_t i = 0; i < cells[mark]; i++)
            bytes_append_text(out, voice_mark(mark));
}

static enum mark choose_stage_mark(const char *phase, const json_t *guard)
{
    if (strcmp(phase, "open") == 0 && !json_is_string(json_object_get(guard, "waits")))
        return MARK_UNDER_WAY;
    return strcmp(phase, "promoted") == 0      ? MARK_GOOD
           : strcmp(phase, "pending") == 0     ? MARK_LATER
           : strcmp(phase, "rolled_back") == 0 ? MARK_ROLLED_BACK
                                               : MARK_WAITS;
}

static void draw_stage(struct cli *cli, struct bytes *out, const json_t *stage, const json_t *guard)
{
    const char *stage_id = member_text(cli, stage, "stage_id"),
               *target = plan_target_text(cli, json_object_get(stage, "target"));
    const json_int_t quota =
        json_is_object(guard)
            ? json_integer_value(json_object_get(json_object_get(guard, "quotas"), stage_id))
            : count_hosts(stage, "total");
    if (quota <= 0 && json_is_object(guard))
        return;
    bytes_printf(out, "  %s %-8s ",
                 voice_mark(choose_stage_mark(member_text(cli, stage, "stage_phase"), guard)),
                 printable(cli, stage_id));
    if (quota > 0) {
        bytes_printf(out, "%5lld host%s  ", (long long)quota, quota == 1 ? " " : "s");
        draw_bar(out, stage, quota);
    } else { /* its hosts may not have been chosen yet */
        bytes_printf(out, "    for %s", *target ? printable(cli, target) : "every host");
    }
    bytes_printf(
        out, "%s\n",
        printable(cli, voice_fill(cli,
                                  *member_text(cli, stage, "closed_at") ? "[  {opened_at} to {closed_at}]"
                                                                        : "[  since {opened_at}]",
                                  stage)));
}

const char *release_draw_stages(struct cli *cli, const json_t *plan)
{
    const json_t *stages = json_object_get(plan, "stages");
    SCOPED_BYTES(block, 0);
    bytes_append_text(&block, "\n");
    for (size_t i = 0; i < json_array_size(stages); i++)
        draw_stage(cli, &block, json_array_get(stages, i), json_object_get(plan, "guard"));
    return arena_text(&cli->arena, (const char *)block.data, block.length);
}

void release_draw(struct cli *cli, const json_t *plan, const char *status, struct release_log *log)
{
    const json_t *guard = json_object_get(plan, "guard");
    struct bytes block;
    bytes_init(&block, 0);
    bytes_append_text(&block, release_draw_stages(cli, plan));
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
