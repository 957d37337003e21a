/* `autonomy rollout`: plans, gates, and the verbs that stop them. */
#include <jansson.h>
#include <string.h>

#include "base/levels.h"
#include "tools/autonomy/attention/wait.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/page.h"
#include "tools/autonomy/cli/scope.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/cli/watch.h"
#include "tools/autonomy/cluster/level.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/rollout/plan_page.h"
#include "tools/autonomy/rollout/plan_text.h"
#include "tools/autonomy/rollout/plan_voice.h"
#include "tools/autonomy/rollout/release.h"
#include "tools/autonomy/rollout/release_compare.h"

static const struct command rollout_plan_describe_row;

/* A body of the flags that were given; members are named like the flags, with '_' for '-'. */
static json_t *body_of(struct cli *cli, const char *const *flags)
{
    json_t *body = json_object();
    for (; *flags; flags++) {
        const char *value = cli_value(cli, *flags);
        char *member = arena_text(&cli->arena, *flags, strlen(*flags));
        for (char *at = member; *at; at++)
            *at = *at == '-' ? '_' : *at;
        if (value)
            json_object_set_new(body, member, json_string(value));
    }
    return body;
}

/* Lets go of the body. */
static enum cli_exit send_body(struct cli *cli, const char *method, const char *path, json_t *body)
{
    json_t *answer = NULL;
    enum cli_exit exit = cli_call(cli, method, path, body, &answer);
    json_decref(body);
    return answer_print(cli, exit, answer);
}

static enum cli_exit post(struct cli *cli, const char *path, const char *const *flags)
{
    return send_body(cli, "POST", path, body_of(cli, flags));
}

static const char *plan_path(struct cli *cli, const char *rest)
{
    return arena_printf(&cli->arena, "/v1/rollouts/%s%s", cli_escape(cli, cli_value(cli, "plan-id")), rest);
}

static enum cli_exit run_plan_verb(struct cli *cli)
{
    static const char *const flags[] = {"reason", NULL};
    const char *verb = strrchr(cli->command->path, ' ') + 1;
    const char *plan_id = cli_value(cli, "plan-id");
    if (strcmp(verb, "cancel") == 0) {
        enum cli_exit exit =
            confirm(cli, arena_printf(&cli->arena, "cancels release \"%s\" for good", plan_id), plan_id);
        if (exit != CLI_DONE)
            return exit;
    }
    wait_add(cli, WAIT_ROLLOUT, plan_id);
    return post(cli, plan_path(cli, arena_printf(&cli->arena, "/%s", verb)), flags);
}

static const struct flag with_plan_reason[] = {PLAN_ROW, REASON_ROW(false), {0}};

static const struct command rollout_plan_publish_row = {
    .path = "rollout plan publish",
    .name = "rollout publish",
    .summary = "Start a draft: open its first stage",
    .run = run_plan_verb,
    .say = plan_say_change,
    .sets = {with_plan_reason, with_wait, with_server_write, with_output_text},
    .example = "autonomy rollout publish --plan-id checkout-2.4.1",
    .mcp = {.kind = MCP_CHANGES, .look = &rollout_plan_describe_row},
};

static const struct command rollout_plan_pause_row = {
    .path = "rollout plan pause",
    .name = "rollout pause",
    .summary = "Pause an active release, or its rollback",
    .run = run_plan_verb,
    .say = plan_say_change,
    .sets = {with_plan_reason, with_server_write, with_output_text},
    .example = "autonomy rollout pause --plan-id checkout-2.4.1 --reason \"looking at latency\"",
    .mcp = {.kind = MCP_CHANGES, .look = &rollout_plan_describe_row},
};

static const struct command rollout_plan_resume_row = {
    .path = "rollout plan resume",
    .name = "rollout resume",
    .summary = "Resume a paused release or rollback",
    .run = run_plan_verb,
    .say = plan_say_change,
    .sets = {with_plan_reason, with_server_write, with_output_text},
    .example = "autonomy rollout resume --plan-id checkout-2.4.1",
    .mcp = {.kind = MCP_CHANGES, .look = &rollout_plan_describe_row},
};

static const struct command rollout_plan_cancel_row = {
    .path = "rollout plan cancel",
    .name = "rollout cancel",
    .summary = "End a release that no host has activated yet, for good",
    .run = run_plan_verb,
    .say = plan_say_change,
    .sets = {with_plan_reason, with_server_write, with_confirmed, with_output_text},
    .needs_operator = true,
    .example = "autonomy rollout cancel --plan-id checkout-2.4.1 --reason \"wrong artifact\"",
    .mcp = {.kind = MCP_CHANGES, .look = &rollout_plan_describe_row},
};

static enum cli_exit run_plan_delete(struct cli *cli)
{
    static const char *const flags[] = {"reason", NULL};
    return send_body(cli, "DELETE", plan_path(cli, ""), body_of(cli, flags));
}

static const struct command rollout_plan_delete_row = {
    .path = "rollout delete",
    .summary = "Delete a draft; published releases stay on record",
    .run = run_plan_delete,
    .says = "Draft {plan_id} is deleted.",
    .sets = {with_plan_reason, with_server_write, with_output_text},
    .example = "autonomy rollout delete --plan-id checkout-2.4.1",
    .mcp = {.kind = MCP_CHANGES, .tool = "rollout_plan_delete", .look = &rollout_plan_describe_row},
};

static void print_plans(struct cli *cli, const json_t *plans)
{
    static const char *const names[] = {"PLAN", "ARTIFACT", "VERSION", "PHASE", "STAGE", "UPDATED", NULL};
    struct table table;
    size_t i;
    json_t *plan;
    table_begin(&table, cli, names);
    json_array_foreach(plans, i, plan)
    {
        table_cell(&table, member_text(cli, plan, "plan_id"));
        table_cell(&table, member_text(cli, plan, "artifact"));
        table_cell(&table, member_text(cli, plan, "version"));
        table_cell(&table, plan_phase_text(cli, plan));
        table_cell(&table, member_text(cli, plan, "current_stage_id"));
        table_cell(&table, member_text(cli, plan, "updated_at"));
    }
    table_print(&table, "no releases");
}

static enum cli_exit run_plan_list(struct cli *cli)
{
    json_t *plans = NULL;
    const char *path = cli_query(cli, cli_read_path(cli, "/v1/rollouts"), "phase", cli_value(cli, "phase"));
    if (cli_value(cli, "page") != NULL)
        return plan_page_print(cli, path);
    enum cli_exit exit = cli_list(cli, path, cli_number(cli, "limit"), &plans);
    if (exit == CLI_DONE && cli->json)
        json_print(cli, plans);
    else if (exit == CLI_DONE)
        (cli->for_people ? plan_print_list : print_plans)(cli, plans);
    json_decref(plans);
    return exit;
}

#define PLAN_LIST_ROWS                                                                                       \
    {.name = "phase",                                                                                        \
     .type = FLAG_CHOICE,                                                                                    \
     .value = "PHASE",                                                                                       \
     .choices = "draft|published|active|paused|completed|cancelled|rolled_back",                             \
     .help = "only releases in this phase"},                                                                 \
        {.name = "limit",                                                                                    \
         .type = FLAG_NUMBER,                                                                                \
         .value = "N",                                                                                       \
         .fallback = "0",                                                                                    \
         .help = "show at most N (0 = all)"}

static const struct flag with_plan_list[] = {PLAN_LIST_ROWS, PAGE_ROW, {0}};

static const struct command rollout_plan_list_row = {
    .path = "rollout plan list",
    .name = "rollout list",
    .summary = "All releases and their progress",
    .run = run_plan_list,
    .counts = {"release", "PHASE"},
    .sets = {with_plan_list, with_find_artifact, with_server_read, with_watched, with_output_text},
    .detail = "With --page, --limit is the size of a page, and 0 means 50.",
    .example = "autonomy rollout list checkout",
    .mcp = {.kind = MCP_READS},
};

static void print_stages(struct cli *cli, const json_t *plan)
{
    static const char *const names[] = {"STAGE",     "PHASE",  "TARGET", "HOSTS",
                                        "ACTIVATED", "FAILED", "GATES",  NULL};
    struct table table;
    size_t i;
    json_t *stage;
    table_begin(&table, cli, names);
    json_array_foreach(json_object_get(plan, "stages"), i, stage)
    {
        const json_t *nodes = json_object_get(stage, "nodes");
        table_cell(&table, member_text(cli, stage, "stage_id"));
        table_cell(&table, member_text(cli, stage, "stage_phase"));
        table_cell(&table, plan_target_text(cli, json_object_get(stage, "target")));
        table_cell(&table, member_text(cli, nodes, "total"));
        table_cell(&table, member_text(cli, nodes, "activated"));
        table_cell(&table, member_text(cli, nodes, "failed"));
        table_cell(&table, plan_gates_text(cli, json_object_get(stage, "gates")));
    }
    fputc('\n', cli->out);
    table_print(&table, NULL);
    json_array_foreach(json_object_get(plan, "stages"), i, stage) if (json_object_get(stage, "no_host"))
        fprintf(cli->out, "stage %s waits for a host: %s\n", member_text(cli, stage, "stage_id"),
                member_text(cli, stage, "no_host"));
}

static void print_nodes(struct cli *cli, const json_t *plan)
{
    static const char *const names[] = {"HOST", "STATE", "STAGE", "VERSION", "UPDATED", "DETAIL", NULL};
    static const char *const members[] = {"node_id",    "state",  "stage_id", "version",
                                          "updated_at", "detail", NULL};
    const json_t *nodes = json_object_get(plan, "nodes");
    voice_print(cli, 0, voice_fill(cli, PLAN_PRUNED_PATTERN, plan));
    if (json_array_size(nodes) == 0)
        return;
    fputc('\n', cli->out);
    rows_print(cli, nodes, names, members, NULL);
    if (json_is_true(json_object_get(plan, "nodes_cut")))
        fprintf(cli->out, "the first %zu of %s hosts\n", json_array_size(nodes),
                member_text(cli, plan, "nodes_total"));
}

/* "gate closed, watching: degrade (2 of 3 checks failed)" */
static const char *monitor_text(struct cli *cli, const json_t *monitor)
{
    const char *gate = member_text(cli, monitor, "gate"), *state = member_text(cli, monitor, "state");
    if (!*state)
        return arena_printf(&cli->arena, "gate %s; no stage has been watched yet", gate);
    return arena_printf(&cli->arena, "gate %s, %s: %s (%s)", gate, state,
                        member_text(cli, monitor, "decision"), member_text(cli, monitor, "reason"));
}

static void print_plan(struct cli *cli, const json_t *plan)
{
    static const struct label labels[] = {{"Plan ID", "plan_id", NULL},
                                          {"Phase", "phase", NULL},
                                          {"Halted", "halted", NULL},
                                          {"Current Stage", "current_stage_id", NULL},
                                          {"Created At", "created_at", NULL},
                                          {"Created By", "created_by", NULL},
                                          {"Published At", "published_at", NULL},
                                          {"Start At", "start_at", NULL},
                                          {"Updated At", "updated_at", NULL},
                                          {"Ended At", "ended_at", NULL},
                                          {"Reason", "reason", NULL},
                                          {"Last Actor", "last_actor", NULL},
                                          {"Last Reason", "last_reason", NULL}};
    static const struct label revert[] = {{"State", "state", NULL},         {"Version", "version", NULL},
                                          {"Pace", "pace", NULL},           {"Hosts", "nodes", NULL},
                                          {"Offered", "offered", NULL},     {"Silent", "silent", NULL},
                                          {"Reverted", "reverted", NULL},   {"Failed", "failed", NULL},
                                          {"Converged", "converged", NULL}, {"Message", "message", NULL}};
    const json_t *artifact = json_object_get(plan, "artifact"), *wave = json_object_get(plan, "revert");
    labels_print(cli, plan, "", 16, labels, sizeof labels / sizeof labels[0]);
    label_print(cli, "", 16, "Artifact",
                arena_printf(&cli->arena, "%s %s", member_text(cli, artifact, "name"),
                             member_text(cli, artifact, "version")));
    label_print(cli, "", 16, "Previous Version", member_text(cli, artifact, "previous_version"));
    if (json_is_object(json_object_get(plan, "monitor")))
        label_print(cli, "", 16, "Monitor", monitor_text(cli, json_object_get(plan, "monitor")));
    print_stages(cli, plan);
    release_print_comparison(cli, plan);
    if (json_is_object(wave)) {
        fputs("\nRevert:\n", cli->out);
        labels_print(cli, wave, "  ", 14, revert, sizeof revert / sizeof revert[0]);
    }
    print_nodes(cli, plan);
    release_print_output(cli, plan);
    hint_list(cli, json_object_get(plan, "remedies"));
    cli->pending = json_is_true(json_object_get(plan, "pending"));
    pending_print(cli);
}

/* Nobody will touch it any more: a watch of it ends. */
static bool is_over(struct cli *cli, const json_t *plan)
{
    const char *phase = member_text(cli, plan, "phase");
    return (strcmp(phase, "completed") == 0 || strcmp(phase, "cancelled") == 0 ||
            strcmp(phase, "rolled_back") == 0) &&
           strcmp(member_text(cli, json_object_get(plan, "revert"), "state"), "running") != 0 &&
           !json_is_true(json_object_get(plan, "pending"));
}

static enum cli_exit describe_plan(struct cli *cli, const char *path)
{
    json_t *plan = NULL;
    enum cli_exit exit = cli_call(cli, "GET", cli_read_path(cli, path), NULL, &plan);
    if (exit == CLI_DONE && cli->watch)
        cli->watch->over = is_over(cli, plan);
    if (exit == CLI_DONE && cli->json)
        json_print(cli, plan);
    else if (exit == CLI_DONE)
        (cli->for_people ? plan_print_status : print_plan)(cli, plan);
    json_decref(plan);
    return exit;
}

static enum cli_exit run_plan_describe(struct cli *cli)
{
    return describe_plan(cli, plan_path(cli, ""));
}

static enum cli_exit run_rollout_status(struct cli *cli)
{
    const char *name = cli_value(cli, "plan-id");
    json_t *plan = NULL;
    if (name == NULL)
        return run_plan_list(cli);
    enum cli_exit exit = cli_get_if_there(cli, cli_read_path(cli, plan_path(cli, "")), &plan);
    if (exit == CLI_DONE && plan == NULL)
        exit = cli_get_if_there(
            cli,
            cli_read_path(cli, arena_printf(&cli->arena, "/v1/artifacts/%s/rollout", cli_escape(cli, name))),
            &plan);
    const char *path = arena_printf(&cli->arena, "/v1/rollouts/%s",
                                    cli_escape(cli, plan != NULL ? member_text(cli, plan, "plan_id") : name));
    json_decref(plan);
    return exit == CLI_DONE ? describe_plan(cli, path) : exit;
}

static const struct flag with_status[] = {{.name = "plan-id",
                                           .type = FLAG_WORD,
                                           .as_word = true,
                                           .names = NAMES_PLANS,
                                           .value = "PLAN",
                                           .help = "a release's id, or an artifact for its newest release"},
                                          {0}};

static const struct command rollout_status_row = {
    .path = "rollout status",
    .summary = "How a release is doing, and what it waits for",
    .run = run_rollout_status,
    .counts = {"release", "PHASE"},
    .sets = {with_status, with_server_read, with_watched, with_output_text},
    .detail = "Name a release or an artifact. Without a name, it lists all releases.",
    .example = "autonomy rollout status checkout",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "`rollout plan describe` is the tool for it"},
};

static const struct command rollout_plan_describe_row = {
    .path = "rollout plan describe",
    .successor = &rollout_status_row,
    .summary = "One release with its stages and gates",
    .run = run_plan_describe,
    .sets = {with_plan_only, with_server_read, with_watched, with_output_text},
    .example = "autonomy rollout plan describe --plan-id checkout-2.4.1 --output json",
    .mcp = {.kind = MCP_READS},
};

static enum cli_exit run_plan_nodes(struct cli *cli)
{
    static const char *const names[] = {"HOST", "STATE", "STAGE", "VERSION", "UPDATED", "DETAIL", NULL};
    static const char *const members[] = {"node_id",    "state",  "stage_id", "version",
                                          "updated_at", "detail", NULL};
    json_t *nodes = NULL;
    const char *path =
        cli_query(cli, cli_read_path(cli, plan_path(cli, "/nodes")), "state", cli_value(cli, "state"));
    enum cli_exit exit = cli_list(cli, path, cli_number(cli, "limit"), &nodes);
    if (exit == CLI_DONE && cli->json)
        json_print(cli, nodes);
    else if (exit == CLI_DONE)
        rows_print(cli, nodes, names, members, cli->pending ? "no hosts yet" : "no hosts");
    pending_print(cli);
    json_decref(nodes);
    return exit;
}

static const struct flag with_plan_nodes[] = {
    PLAN_ROW,
    {.name = "state",
     .type = FLAG_CHOICE,
     .value = "STATE",
     .choices = "pending|offered|activated|failed|revert_offered|reverted|revert_failed|superseded",
     .help = "only hosts in this state"},
    {.name = "limit", .type = FLAG_NUMBER, .value = "N", .fallback = "0", .help = "show at most N (0 = all)"},
    {0}};

static const struct command rollout_plan_nodes_row = {
    .path = "rollout hosts",
    .summary = "The hosts of a release: which failed, which haven't answered",
    .run = run_plan_nodes,
    .counts = {"host", "STATE"},
    .sets = {with_plan_nodes, with_find, with_server_read, with_watched, with_output_text},
    .example = "autonomy rollout hosts --plan-id checkout-2.4.1 --state failed",
    .mcp = {.kind = MCP_READS, .tool = "rollout_plan_nodes"},
};

static enum cli_exit run_stuck(struct cli *cli)
{
    static const char *const names[] = {"PLAN", "PHASE", "CURRENT STAGE", "STUCK SINCE", "REASON", NULL};
    static const char *const members[] = {"plan_id",     "phase",        "current_stage_id",
                                          "stuck_since", "stuck_reason", NULL};
    json_t *answer = NULL;
    uint64_t seconds = cli_duration_ms(cli, "threshold") / 1000;
    const char *text = arena_printf(&cli->arena, "%llu", (unsigned long long)seconds);
    const char *path = cli_query(cli, "/v1/rollouts/stuck", "threshold_seconds", text);
    enum cli_exit exit = cli_call(cli, "GET", cli_read_path(cli, path), NULL, &answer);
    if (exit == CLI_DONE && cli->json)
        json_print(cli, answer);
    else if (exit == CLI_DONE)
        rows_print(cli, json_object_get(answer, "stuck_plans"), names, members, "no release is stuck");
    if (exit == CLI_DONE && json_is_true(json_object_get(answer, "more")))
        fprintf(cli->err,
                "there are more: these are the longest-standing ones. A longer --threshold shows fewer\n");
    json_decref(answer);
    return exit;
}

static const struct flag with_stuck[] = {{.name = "threshold",
                                          .type = FLAG_DURATION,
                                          .value = "DURATION",
                                          .fallback = "1h",
                                          .help = "how long a release must have made no progress"},
                                         {0}};

static const struct command rollout_stuck_row = {
    .path = "rollout stuck",
    .summary = "Releases that have made no progress for too long",
    .run = run_stuck,
    .counts = {"stuck release", NULL},
    .sets = {with_stuck, with_server_read, with_watched, with_output_text},
    .example = "autonomy rollout stuck --threshold 30m",
    .mcp = {.kind = MCP_READS},
};

static enum cli_exit run_gate_approve(struct cli *cli)
{
    static const char *const flags[] = {"reason", NULL};
    const char *rest =
        arena_printf(&cli->arena, "/stages/%s/gates/approve", cli_escape(cli, cli_value(cli, "stage-id")));
    json_t *body = body_of(cli, flags), *answer = NULL;
    const enum cli_exit exit = cli_call(cli, "POST", plan_path(cli, rest), body, &answer);
    json_decref(body);
    member_respell(cli, answer, "message");
    return answer_print(cli, exit, answer);
}

static const struct flag with_gate_approve[] = {PLAN_ROW,
                                                {.name = "stage-id",
                                                 .type = FLAG_WORD,
                                                 .required = true,
                                                 .names = NAMES_STAGES,
                                                 .value = "STAGE",
                                                 .help = "which stage"},
                                                REASON_ROW(true),
                                                {0}};

static const struct flag with_output_json[] = {OUTPUT_ROW("json"), {0}};

static const struct command rollout_gate_approve_row = {
    .path = "rollout gate approve",
    .name = "rollout approve",
    .summary = "Approve a stage's manual gate",
    .run = run_gate_approve,
    .say = plan_say_change,
    .sets = {with_gate_approve, with_server_write, with_output_json},
    .example = "autonomy rollout approve --plan-id checkout-2.4.1 --stage-id canary --reason \"metrics "
               "are fine\"",
    .mcp = {.kind = MCP_CHANGES, .look = &rollout_plan_describe_row},
};

static enum cli_exit run_halt(struct cli *cli)
{
    static const char *const flags[] = {"stage-id", "reason", NULL};
    const char *plan_id = cli_value(cli, "plan-id"), *stage_id = cli_value(cli, "stage-id");
    const char *effect =
        stage_id
            ? arena_printf(&cli->arena, "halts stage \"%s\" of release \"%s\" for good", stage_id, plan_id)
            : arena_printf(&cli->arena, "halts the current stage of release \"%s\" for good", plan_id);
    enum cli_exit exit = confirm(cli, effect, plan_id);
    return exit == CLI_DONE ? post(cli, plan_path(cli, "/halt"), flags) : exit;
}

static const struct flag with_halt[] = {PLAN_ROW,
                                        {.name = "stage-id",
                                         .type = FLAG_WORD,
                                         .names = NAMES_STAGES,
                                         .value = "STAGE",
                                         .help = "which stage; the current one when absent"},
                                        REASON_ROW(true),
                                        {0}};

static const struct command rollout_halt_row = {
    .path = "rollout halt",
    .summary = "Stop a stage for good; the release stays",
    .run = run_halt,
    .say = plan_say_change,
    .sets = {with_halt, with_server_write, with_confirmed, with_output_text},
    .needs_operator = true,
    .example = "autonomy rollout halt --plan-id checkout-2.4.1 --reason \"INCIDENT: errors on the canary\"",
    .mcp = {.kind = MCP_CHANGES, .look = &rollout_plan_describe_row},
};

void put_wave_seconds(struct cli *cli, json_t *body)
{
    if (cli_value(cli, "wave-timeout"))
        json_object_set_new(body, "wave_seconds",
                            json_integer((json_int_t)((cli_duration_ms(cli, "wave-timeout") + 999) / 1000)));
}

static bool is_budget_override(const char *despite)
{
    return despite != NULL && (strcmp(despite, "down") == 0 || strcmp(despite, "one_per") == 0 ||
                               strcmp(despite, "window") == 0);
}

/* An override of the budget keeps a rollback's pace. The immediate pace lifts the whole budget, and so needs none. */
void put_despite(struct cli *cli, json_t *body)
{
    const char *despite = cli_value(cli, "despite"), *pace = cli_value(cli, "pace");
    if (despite == NULL || (is_budget_override(despite) && pace != NULL && strcmp(pace, "immediate") == 0))
        return;
    json_object_set_new(body, arena_printf(&cli->arena, "despite_%s", despite), json_true());
    if (is_budget_override(despite))
        json_object_set_new(body, "pace", json_string("staged"));
}

/* skip_failed acts on the stage that is current now. */
static enum cli_exit preview_skip(struct cli *cli, const char *plan_id)
{
    json_t *plan = NULL;
    enum cli_exit exit = cli_call(cli, "GET", plan_path(cli, ""), NULL, &plan);
    if (exit != CLI_DONE)
        return exit;
    const char *resource =
        arena_printf(&cli->arena, "%s/%s", plan_id, member_text(cli, plan, "current_stage_id"));
    json_decref(plan);
    return rollback_show_preview(cli, "rollout_stage", resource, "skip_failed");
}

static enum cli_exit run_recover(struct cli *cli)
{
    static const char *const flags[] = {"strategy", "reason", "pace", "policy", NULL};
    const char *plan_id = cli_value(cli, "plan-id"), *strategy = cli_value(cli, "strategy");
    bool rollback = strcmp(strategy, "rollback") == 0, skip = strcmp(strategy, "skip_failed") == 0;
    const char *despite = cli_value(cli, "despite");
    if (!rollback && (cli_value(cli, "pace") || cli_value(cli, "policy") || cli_value(cli, "wave-timeout") ||
                      cli_value(cli, "with") || (despite != NULL && (skip || !is_budget_override(despite)))))
        return cli_fail(
            cli, CLI_USAGE,
            "--despite, --with, --pace, --policy and --wave-timeout belong to --strategy rollback");
    if (cli_on(cli, "dry-run") && (despite != NULL || cli_value(cli, "with")))
        return cli_fail(cli, CLI_USAGE, "--dry-run can't show a rollback with --despite or --with");
    if (cli_on(cli, "dry-run"))
        return skip ? preview_skip(cli, plan_id)
                    : rollback_show_preview(cli, "rollout_plan", plan_id, strategy);
    if (rollback || skip) {
        const char *what = rollback ? "rolls back" : "skips the current stage of";
        enum cli_exit exit =
            confirm(cli, arena_printf(&cli->arena, "%s release \"%s\" for good", what, plan_id), plan_id);
        if (exit != CLI_DONE)
            return exit;
    }
    json_t *body = body_of(cli, flags);
    uint32_t level = 0; /* below 8 a node of 0.7.0 may answer, whose default is immediate */
    if (rollback && !cli_value(cli, "pace") && (level_read(cli, &level) != CLI_DONE || level < LEVEL_8))
        json_object_set_new(body, "pace", json_string("staged"));
    put_wave_seconds(cli, body);
    put_despite(cli, body);
    if (cli_value(cli, "with"))
        json_object_set_new(body, "with_plans", cli_split(cli_value(cli, "with")));
    for (size_t i = 0; i < json_array_size(json_object_get(body, "with_plans")); i++)
        wait_add(cli, WAIT_ROLLBACK,
                 json_string_value(json_array_get(json_object_get(body, "with_plans"), i)));
    wait_add(cli, rollback ? WAIT_ROLLBACK : skip ? WAIT_SKIP : WAIT_ROLLOUT, plan_id);
    return send_body(cli, "POST", plan_path(cli, "/recover"), body);
}

static const struct flag with_recover[] = {
    PLAN_ROW,
    {.name = "strategy",
     .type = FLAG_CHOICE,
     .required = true,
     .value = "STRATEGY",
     .choices = "retry|rollback|skip_failed",
     .help = "retry: offer the version again and check the gates; rollback: "
             "end the release and revert its hosts; skip_failed: continue with the "
             "next stage"},
    REASON_OF_CHANGE_ROW,
    PACE_ROW,
    {.name = "policy",
     .type = FLAG_CHOICE,
     .value = "POLICY",
     .choices = "revert|keep",
     .help = "for a rollback: whether hosts revert or keep the new version"},
    WAVE_ROW,
    {.name = "despite",
     .type = FLAG_CHOICE,
     .value = "MARK",
     .choices = "no_rollback|way_back|down|one_per|window",
     .help = "no_rollback: go back even across a version that has changed data for good; way_back: withdraw "
             "a version that hosts need for their own rollback; window: retry on sick hosts outside "
             "their window; down, one_per: continue a rollback or a "
             "retry past hosts that are down, or without one_per"},
    {.name = "with",
     .type = FLAG_WORD,
     .names = NAMES_PLANS,
     .value = "PLAN,...",
     .help = "for a rollback: other releases of the artifact that it takes along"},
    DRY_RUN_ROW,
    {0}};

static const struct command rollout_recover_row = {
    .path = "rollout recover",
    .summary = "Skip a failed stage; the runbook's retry and undo",
    .run = run_recover,
    .say = plan_say_change,
    .sets = {with_recover, with_wait, with_server_write, with_confirmed, with_output_json},
    .needs_operator = true,
    .detail = "retry reaches hosts that left the version or gave up on it, even in a completed release. "
              "rollback ends the release as rolled_back; if repeated, it also removes what was put back by "
              "hand. skip_failed ends the stage. The last two ask for confirmation.",
    .example = "autonomy rollout recover --plan-id checkout-2.4.1 --strategy rollback --reason "
               "\"INCIDENT: errors\"",
    .mcp = {.kind = MCP_CHANGES},
};

static enum cli_exit run_retry(struct cli *cli)
{
    wait_add(cli, WAIT_ROLLOUT, cli_value(cli, "plan-id"));
    json_t *body = json_pack("{s:s, s:s}", "strategy", "retry", "reason", cli_value(cli, "reason"));
    put_despite(cli, body);
    return send_body(cli, "POST", plan_path(cli, "/recover"), body);
}

static const struct flag with_retry[] = {
    PLAN_ROW,
    REASON_ROW(true),
    {.name = "despite",
     .type = FLAG_CHOICE,
     .value = "MARK",
     .choices = "down|one_per|window",
     .help = "down: continue past hosts that are down; one_per: without that rule; window: also switch sick "
             "hosts outside their window"},
    {0}};

static const struct command rollout_retry_row = {
    .path = "rollout retry",
    .summary = "Try again on the hosts where a release failed",
    .run = run_retry,
    .say = plan_say_change,
    .sets = {with_retry, with_wait, with_server_write, with_output_text},
    .needs_operator = true,
    .detail = "Reaches hosts that left the version or gave up on it, even after the release has completed.",
    .example = "autonomy rollout retry checkout-2.4.1 --reason \"the mirror is back\"",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "`rollout recover` is the tool for it"},
};

/* As rows of a release, so that they sort among those. */
static void add_settings_changes(struct cli *cli, json_t *releases)
{
    json_t *settings = voice_read(
               cli, arena_printf(&cli->arena, "/v1/settings/%s", cli_escape(cli, cli->positional[0]))),
           *scope, *note;
    size_t i, j;
    json_array_foreach(json_object_get(settings, "scopes"), i, scope)
    {
        if (!scope_meets_labels(cli, member_text(cli, scope, "scope")))
            continue;
        json_array_foreach(json_object_get(scope, "history"), j, note)
        {
            size_t place = 0;
            while (place < json_array_size(releases) &&
                   strcmp(member_text(cli, json_array_get(releases, place), "start_at"),
                          member_text(cli, note, "made_at")) > 0)
                place++;
            json_array_insert_new(
                releases, place,
                json_pack("{s:s, s:s, s:O, s:O, s:O, s:O, s:O, s:O}", "plan_id", "settings", "version",
                          voice_fill(cli, "r{revision}", note), "scope", json_object_get(scope, "scope"),
                          "phase", json_object_get(note, "outcome"), "start_at",
                          json_object_get(note, "made_at"), "created_by", json_object_get(note, "made_by"),
                          "reason", json_object_get(note, "reason"), "text",
                          json_object_get(note, "changes")));
        }
    }
    json_decref(settings);
}

static void print_history(struct cli *cli, const json_t *releases)
{
    static const char *const names[] = {"RELEASE", "VERSION", "OUTCOME", "STARTED",
                                        "BY",      "REASON",  "DETAIL",  NULL};
    struct table table;
    size_t i;
    json_t *row;
    table_begin(&table, cli, names);
    json_array_foreach(releases, i, row)
    {
        table_cell(&table, member_text(cli, row, "plan_id"));
        table_cell(&table, voice_fill(cli, cli->for_people ? "{version}[ for {scope}]" : "{version}", row));
        table_cell(&table, json_object_get(row, "superseded_by") != NULL ? "superseded"
                                                                         : member_text(cli, row, "phase"));
        table_cell(&table, member_text(cli, row, "start_at"));
        table_cell(&table, member_text(cli, row, "created_by"));
        table_cell(&table, member_text(cli, row, "reason"));
        table_cell(&table, voice_fill(cli,
                                      member_is(cli, row, "condition", "completed") ? "It {text}."
                                                                                    : "It {text}.[ {detail}]",
                                      row));
    }
    table_print(&table, "no such release has started");
}

static enum cli_exit run_history(struct cli *cli)
{
    const uint64_t limit = cli_number(cli, "limit");
    const char *phase = cli_value(cli, "phase");
    json_t *all = NULL, *row;
    size_t i;
    if (cli->positional_count == 0)
        return cli_value(cli, "labels") == NULL
                   ? run_plan_list(cli)
                   : cli_fail(cli, CLI_USAGE, "--labels goes with an artifact's name");
    json_t *checked = json_object();
    const enum cli_exit usage = scope_put(cli, checked);
    json_decref(checked);
    if (usage != CLI_DONE)
        return usage;
    const enum cli_exit exit = cli_list(
        cli, cli_query(cli, cli_read_path(cli, "/v1/releases"), "artifact", cli->positional[0]), 0, &all);
    json_t *releases = json_array();
    if (exit == CLI_DONE && !cli->json)
        add_settings_changes(cli, all);
    json_array_foreach(all, i, row)
    {
        if ((phase == NULL || member_is(cli, row, "phase", phase)) &&
            scope_meets_labels(cli, member_text(cli, row, "scope")) &&
            (limit == 0 || json_array_size(releases) < limit))
            json_array_append(releases, row);
    }
    if (exit == CLI_DONE)
        (cli->json ? json_print : print_history)(cli, releases);
    json_decref(releases);
    json_decref(all);
    return exit;
}

static const struct flag with_history[] = {PLAN_LIST_ROWS,
                                           {.name = "labels",
                                            .letter = 'l',
                                            .type = FLAG_WORD,
                                            .value = "KEY=VALUE,...",
                                            .help = "only releases that may have hosts with these"},
                                           {0}};

static const struct command rollout_history_row = {
    .path = "rollout history",
    .summary = "Who released what, when and why, and how it went",
    .run = run_history,
    .sets = {with_history, with_find, with_server_read, with_watched, with_output_text},
    .positional = "[ARTIFACT]",
    .positional_max = 1,
    .detail = "The newest come first, with up to 64 ended ones. Without an artifact, this is `rollout list`, "
              "which has all.",
    .example = "autonomy rollout history checkout",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "`rollout plan list` and `describe` are the tools for it"},
};

const struct command *const rollout_rows[] = {&rollout_plan_list_row,
                                              &rollout_status_row,
                                              &rollout_history_row,
                                              &rollout_plan_nodes_row,
                                              &rollout_gate_approve_row,
                                              &rollout_plan_pause_row,
                                              &rollout_plan_resume_row,
                                              &rollout_halt_row,
                                              &rollout_retry_row,
                                              &rollout_plan_cancel_row,
                                              &rollout_undo_row,
                                              &rollout_plan_publish_row,
                                              &rollout_plan_delete_row,
                                              &rollout_stuck_row,
                                              &rollout_recover_row,
                                              &rollout_plan_describe_row,
                                              NULL};
