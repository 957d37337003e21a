#include "tools/autonomy/rollout/release_compare.h"

#include <jansson.h>
#include <string.h>

#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/client/cluster_client.h"

void release_ask_comparison(struct cli *cli, const struct artifact *about, json_t *guard)
{
    if (about->compare_count > 0)
        json_object_set_new(guard, "has_compare", json_true());
    if (cli_on(cli, "skip-promote"))
        json_object_set_new(guard, "skip_promote", json_true());
}

static json_t *get_from_guard(const json_t *plan, const char *name)
{
    return json_object_get(json_object_get(plan, "guard"), name);
}

bool release_is_rehearsal(const json_t *plan)
{
    return get_from_guard(plan, "rehearsal_passed") != NULL;
}

bool release_awaits_acceptance(struct cli *cli, const json_t *plan)
{
    const json_t *blockers = json_object_get(plan, "blockers");
    for (size_t i = 0; i < json_array_size(blockers); i++)
        if (member_is(cli, json_array_get(blockers, i), "name", "answers_differ") ||
            member_is(cli, json_array_get(blockers, i), "name", "not_compared"))
            return true;
    return false;
}

void release_print_comparison(struct cli *cli, const json_t *plan)
{
    const json_t *comparison = get_from_guard(plan, "comparison");
    if (comparison == NULL)
        return;
    fprintf(cli->out, "\nAnswers%s: %s\n", printable(cli, voice_fill(cli, "[ on {guard.canary}]", plan)),
            printable(cli, voice_fill(cli, "{verdict}[ ({detail})]", comparison)));
    for (const char *line = json_string_value(json_object_get(comparison, "diff")); text_given(line);) {
        const size_t length = strcspn(line, "\n");
        fprintf(cli->out, "  %s\n", printable(cli, arena_text(&cli->arena, line, length)));
        line += length + (line[length] != '\0');
    }
}

/* A release's bars are redrawn in place, so they start again below the text. */
static void make_room(struct cli *cli, struct release_log *log)
{
    progress_wipe(&cli->progress);
    if (log->rows == 0)
        return;
    fprintf(cli->err, "\r\033[%uA\033[J", log->rows);
    log->line_hash = log->rows = 0;
}

static void show_signals(struct cli *cli, const json_t *plan, struct release_log *log, json_t *findings)
{
    static const char *const names[] = {"SIGNAL", "VALUE", "BASELINE", "LIMIT", "VERDICT", NULL};
    static const char *const members[] = {"name", "value", "baseline", "limit", "verdict", NULL};
    struct cluster_answer answer;
    cluster_client_send(
        cli->client, "GET",
        arena_printf(&cli->arena, "/v1/monitors/%s", cli_escape(cli, member_text(cli, plan, "plan_id"))),
        NULL, &answer);
    json_t *signals = json_object_get(answer.json, "signals");
    json_object_set(findings, "signals", signals != NULL ? signals : json_null());
    if (!cli->json) {
        make_room(cli, log);
        fputc('\n', cli->out);
        if (json_array_size(signals) > 0)
            rows_print(cli, signals, names, members, "");
        else
            fprintf(cli->out, "No signals: %s\n",
                    signals != NULL ? "the monitor has measured none" : printable(cli, answer.message));
    }
    cluster_answer_done(&answer);
}

static void show_output(struct cli *cli, const json_t *plan, struct release_log *log, json_t *findings)
{
    json_object_set(findings, "output", json_object_get(plan, "output"));
    json_object_set(findings, "output_host", json_object_get(plan, "output_host"));
    if (cli->json || json_object_get(plan, "output") == NULL)
        return;
    make_room(cli, log);
    release_print_output(cli, plan);
}

enum cli_exit release_show_findings(struct cli *cli, const json_t *plan, enum cli_exit exit,
                                    struct release_log *log, json_t *findings)
{
    json_t *comparison = get_from_guard(plan, "comparison");
    if (!cli->json && json_object_get(comparison, "detail") != NULL &&
        !json_equal(comparison, json_object_get(findings, "comparison"))) {
        make_room(cli, log);
        release_print_comparison(cli, plan);
    }
    json_object_set(findings, "comparison", comparison);
    if (release_is_rehearsal(plan) && exit != CLI_UNDER_WAY)
        show_signals(cli, plan, log, findings);
    if (!release_is_rehearsal(plan) && exit != CLI_UNDER_WAY)
        show_output(cli, plan, log, findings);
    fflush(cli->out);
    return exit == CLI_ROLLED_BACK && json_is_true(get_from_guard(plan, "rehearsal_passed")) ? CLI_DONE
                                                                                             : exit;
}
