/* `rollout plan create`: a file's plan, flags on top of it. What a plan may hold is the server's business. */
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/document/document.h"
#include "fsm/rollout/record/plan.h"
#include "tools/autonomy/attention/wait.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/rollout/archive.h"
#include "tools/autonomy/rollout/monitor.h"
#include "tools/autonomy/rollout/plan_file.h"
#include "tools/autonomy/rollout/plan_text.h"
#include "tools/autonomy/rollout/plan_voice.h"

/* Fuzzed by: cli */

static enum cli_exit bad_stage(struct cli *cli, const char *spec, const char *part, const char *why)
{
    if (why)
        return cli_fail(cli, CLI_USAGE, "--stage %s: \"%s\" %s", spec, part, why);
    return cli_fail(
        cli, CLI_USAGE,
        "--stage %s: \"%s\" isn't understood; ID:TARGET[:GATE]... where TARGET is 5%%, label=KEY=VALUE, both "
        "(5%%,label=KEY=VALUE) or hosts=A,B and GATE is soak=10m, success=95, manual, health, min=3 "
        "(answers, after success or "
        "health), healthy=30s, deadline=10m, late=halt|rollback or parallel=5",
        spec, part);
}

static json_t *target_labels(struct cli *cli, const char *text, const char **why)
{
    json_t *labels = plan_labels_parse(cli, text, why);
    return labels == NULL ? NULL : json_pack("{s:o}", "labels", labels);
}

/* "5%", "label=site=lab", "5%,label=site=lab", "hosts=edge-1,edge-2" or "nodes=..."
 * @param why  set where more can be said than what there is */
static json_t *stage_target(struct cli *cli, const char *text, const char **why)
{
    const size_t length = strcspn(text, "%");
    uint64_t percent = 0;
    if (text[length] == '%' && parse_u64(arena_text(&cli->arena, text, length), 100, &percent)) {
        json_t *share = json_pack("{s:I}", "percent", (json_int_t)percent);
        const char *more = text + length + 1;
        json_t *labels = strncmp(more, ",label=", 7) == 0 ? target_labels(cli, more + 7, why) : NULL;
        const bool is_whole = *more == '\0' || labels != NULL;
        json_object_update(share, labels);
        json_decref(labels);
        if (is_whole)
            return share;
        json_decref(share);
        return NULL;
    }
    if (strncmp(text, "label=", 6) == 0)
        return target_labels(cli, text + 6, why);
    if (strncmp(text, "hosts=", 6) != 0 && strncmp(text, "nodes=", 6) != 0)
        return NULL;
    if (text[6 + strspn(text + 6, ",")])
        return json_pack("{s:o}", "nodes", cli_split(text + 6));
    *why = "names no host: hosts=A,B; is a variable unset?";
    return NULL;
}

/* "95" or "95%" */
static bool parse_percent(struct cli *cli, const char *text, uint64_t *out)
{
    const size_t length = strcspn(text, "%");
    return strlen(text + length) <= 1 && parse_u64(arena_text(&cli->arena, text, length), 100, out);
}

static json_t *stage_gate(struct cli *cli, const char *text)
{
    uint64_t number = 0;
    if (strcmp(text, "manual") == 0 || strcmp(text, "health") == 0)
        return json_pack("{s:s}", "kind", text);
    if (strncmp(text, "soak=", 5) == 0 && typed_duration_ms(text + 5, &number))
        return json_pack("{s:s, s:I}", "kind", "time_soak", "seconds", (json_int_t)((number + 999) / 1000));
    if (strncmp(text, "success=", 8) == 0 && parse_percent(cli, text + 8, &number))
        return json_pack("{s:s, s:I}", "kind", "success_ratio", "min_percent", (json_int_t)number);
    return NULL;
}

/* "deadline=10m" as "deadline_seconds": 600. @return false: it is another setting, or no duration */
static bool take_seconds(const char *text, const char *name, const char *member, json_t *stage)
{
    const size_t length = strlen(name);
    uint64_t ms = 0;
    if (strncmp(text, name, length) != 0 || !typed_duration_ms(text + length, &ms))
        return false;
    json_object_set_new(stage, member, json_integer((json_int_t)((ms + 999) / 1000)));
    return true;
}

/* "min=3": of the gate before it; the others are the stage's. @return false: it is none */
static bool stage_setting(const char *text, json_t *stage, json_t *gates)
{
    json_t *gate = json_array_get(gates, json_array_size(gates) - 1);
    uint64_t number = 0;
    if (take_seconds(text, "deadline=", "deadline_seconds", stage) ||
        take_seconds(text, "healthy=", "healthy_seconds", stage))
        return true;
    if (strncmp(text, "late=", 5) == 0) { /* the server knows the words */
        json_object_set_new(stage, "on_deadline", json_string(text + 5));
        return true;
    }
    if (strncmp(text, "parallel=", 9) == 0 && parse_u64(text + 9, UINT32_MAX, &number)) {
        json_object_set_new(stage, "max_parallel", json_integer((json_int_t)number));
        return true;
    }
    if (strncmp(text, "min=", 4) != 0 || !gate || !parse_u64(text + 4, UINT32_MAX, &number))
        return false;
    json_object_set_new(gate, "min_nodes", json_integer((json_int_t)number));
    return true;
}

static enum cli_exit parse_stage(struct cli *cli, const char *spec, json_t *stages)
{
    json_t *stage = json_object(), *gates = json_array();
    uint32_t part = 0;
    enum cli_exit exit = CLI_DONE;
    for (const char *at = spec; exit == CLI_DONE; part++) {
        size_t length = strcspn(at, ":");
        const char *text = arena_text(&cli->arena, at, length);
        if (part == 0)
            json_object_set_new(stage, "stage_id", json_string(text));
        else if (part == 1) {
            const char *why = NULL;
            json_t *target = stage_target(cli, text, &why);
            exit = target ? CLI_DONE : bad_stage(cli, spec, text, why);
            json_object_set_new(stage, "target", target);
        } else if (!stage_setting(text, stage, gates)) {
            json_t *gate = stage_gate(cli, text);
            exit = gate ? CLI_DONE : bad_stage(cli, spec, text, NULL);
            json_array_append_new(gates, gate);
        }
        if (at[length] == '\0')
            break;
        at += length + 1;
    }
    if (exit == CLI_DONE && part < 1)
        exit = bad_stage(cli, spec, spec, NULL);
    if (json_array_size(gates) > 0)
        json_object_set(stage, "gates", gates);
    json_decref(gates);
    json_array_append_new(stages, stage);
    return exit;
}

static void put_text(struct cli *cli, json_t *object, const char *member, const char *flag)
{
    const char *value = cli_value(cli, flag);
    if (value)
        json_object_set_new(object, member, json_string(value));
}

static json_t *artifact_of(json_t *plan)
{
    if (!json_is_object(json_object_get(plan, "artifact")))
        json_object_set_new(plan, "artifact", json_object());
    return json_object_get(plan, "artifact");
}

static void put_artifact(struct cli *cli, json_t *plan)
{
    static const struct {
        const char *member, *flag;
    } rows[] = {{"name", "artifact"},
                {"version", "artifact-version"},
                {"url", "artifact-url"},
                {"sha256", "artifact-sha256"},
                {"signature", "artifact-signature"},
                {"previous_version", "previous-version"}};
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        if (cli_value(cli, rows[i].flag))
            put_text(cli, artifact_of(plan), rows[i].member, rows[i].flag);
}

/* Flags override the archive's digest and URL. A file without a readable artifact.yaml, such as a program, names nothing. */
static enum cli_exit put_archive_and_flags(struct cli *cli, json_t *plan)
{
    const char *path = cli_value(cli, "artifact-file");
    struct error error = {0};
    if (path != NULL && archive_put_file(cli, path, artifact_of(plan), &error) != ERROR_OK)
        return cli_fail(cli, CLI_USAGE, "--artifact-file: %s", error.message);
    put_artifact(cli, plan);
    if (path != NULL && archive_put_identity(cli, path, artifact_of(plan), &(struct archive_identity){0},
                                             &error) == ERROR_CONFLICT)
        return cli_fail(cli, CLI_USAGE, "--artifact-file: %s", error.message);
    return CLI_DONE;
}

static enum cli_exit put_stages(struct cli *cli, json_t *plan)
{
    if (!cli_typed(cli, "stage"))
        return CLI_DONE;
    json_t *stages = json_array();
    json_object_set_new(plan, "stages", stages);
    for (uint32_t i = 0; i < cli->given_count; i++) {
        if (strcmp(cli->given[i].flag->name, "stage") != 0)
            continue;
        enum cli_exit exit = parse_stage(cli, cli->given[i].value, stages);
        if (exit != CLI_DONE)
            return exit;
    }
    return CLI_DONE;
}

/* What the environment says comes before the file, under whatever name that has it. */
static void put_setting(json_t *monitor, const char *name, const char *value)
{
    const char *given;
    json_t *old;
    void *next;
    json_object_foreach_safe(monitor, next, given, old)
    {
        if (strcmp(monitor_setting_name(given), monitor_setting_name(name)) == 0)
            json_object_del(monitor, given);
    }
    json_object_set_new(monitor, name, json_string(value));
}

static void put_monitor(struct cli *cli, json_t *plan)
{
    const char *preset = cli_value(cli, "monitor"), *name, *value;
    json_t *monitor = json_object_get(plan, "monitor");
    if (preset && !json_is_object(monitor)) {
        monitor = json_object();
        json_object_set_new(plan, "monitor", monitor);
    }
    if (preset)
        json_object_set_new(monitor, "preset", json_string(preset));
    for (uint32_t i = 0; (name = monitor_environment(i, &value)); i++) {
        if (json_is_object(monitor))
            put_setting(monitor, name, value);
        else
            fprintf(cli->err, "%s is set, but the plan has no health monitor; --monitor default adds one\n",
                    name);
    }
}

/* Without a file and without --stage: everybody, and done when somebody says so. A stage without gates would
 * be over at once. */
static void put_default_stage(struct cli *cli, json_t *plan)
{
    if (cli_value(cli, "file") || json_object_get(plan, "stages"))
        return;
    if (json_object_get(plan, "artifact") != NULL && !cli->json)
        fputs("warning: without --stage, all hosts change at once; `autonomy release FILE` tries one host "
              "first\n",
              cli->err);
    json_object_set_new(plan, "stages",
                        json_pack("[{s:s, s:{s:i}, s:[{s:s}]}]", "stage_id", "all", "target", "percent", 100,
                                  "gates", "kind", "manual"));
}

static enum cli_exit check_plan(struct cli *cli, const json_t *plan)
{
    if (json_object_get(plan, "artifact") && json_object_get(plan, "stages"))
        return CLI_DONE;
    return cli_fail(
        cli, CLI_USAGE,
        "a plan needs an artifact and stages: -f FILE, or --artifact, --artifact-version and --stage\n"
        "example: autonomy rollout create --artifact checkout --artifact-version 2.4.1 "
        "--stage canary:5%%:soak=10m --stage all:100%%");
}

/* @param asked  the plan as it was sent: it shows how its durations were read */
static void print_created(struct cli *cli, const json_t *plan, const json_t *asked)
{
    static const char *const names[] = {"STAGE", "TARGET", "GATES", NULL};
    struct table table;
    size_t i;
    json_t *stage;
    if (!voice_say(cli, plan))
        object_print(cli, plan);
    else if (*member_text(cli, plan, "inherited"))
        fprintf(cli->out, "%s\n", printable(cli, member_text(cli, plan, "inherited")));
    fputc('\n', cli->out);
    table_begin(&table, cli, names);
    json_array_foreach(json_object_get(asked, "stages"), i, stage)
    {
        const char *stage_id = member_text(cli, stage, "stage_id");
        const json_t *target = json_object_get(stage, "target");
        table_cell(&table, *stage_id ? stage_id : arena_printf(&cli->arena, "stage-%zu", i + 1));
        table_cell(&table, json_object_size(target) > 0 ? plan_target_text(cli, target) : "every host");
        table_cell(&table, plan_gates_text(cli, json_object_get(stage, "gates")));
    }
    table_print(&table, NULL);
    if (strcmp(member_text(cli, plan, "phase"), "draft") == 0)
        hint_say(cli, "this is a draft; to start it: autonomy rollout publish --plan-id %s",
                 member_text(cli, plan, "plan_id"));
}

/* "  of the hosts known today: 2 (edge-1, edge-7)" */
static void print_known(struct cli *cli, const json_t *stage)
{
    const json_t *nodes = json_object_get(stage, "known_nodes");
    const json_int_t count = json_integer_value(json_object_get(stage, "known_count"));
    const size_t named = json_array_size(nodes);
    if (!nodes)
        return;
    fprintf(cli->out, "  of the hosts known today: %lld%s", (long long)count, named > 0 ? " (" : "\n");
    for (size_t i = 0; i < named; i++)
        fprintf(cli->out, "%s%s", i > 0 ? ", " : "",
                printable(cli, json_string_value(json_array_get(nodes, i))));
    if (named > 0)
        fputs((size_t)count > named ? ", ...)\n" : ")\n", cli->out);
}

static void print_trial(struct cli *cli, const json_t *trial)
{
    size_t i;
    json_t *stage, *warning;
    json_array_foreach(json_object_get(trial, "stages"), i, stage)
    {
        fprintf(cli->out, "%s: %s\n", member_text(cli, stage, "stage_id"), member_text(cli, stage, "covers"));
        fprintf(cli->out, "  %s\n", member_text(cli, stage, "waits_for"));
        print_known(cli, stage);
    }
    plan_print_notes(cli, trial, cli->out);
    json_array_foreach(json_object_get(trial, "warnings"), i, warning)
        fprintf(cli->out, "warning: %s\n", printable(cli, json_string_value(warning)));
    fputs("the plan is valid; nothing was changed\n", cli->out);
}

/* A hint names the plan of a file as it names one that was typed. */
static void name_plan(struct cli *cli, const json_t *plan)
{
    const char *plan_id = json_string_value(json_object_get(plan, "plan_id"));
    if (name_valid(plan_id) && !cli_typed(cli, "plan-id"))
        cli->given[cli->given_count++] = (struct given){command_flag(cli->command, "plan-id", 0),
                                                        arena_printf(&cli->arena, "%s", plan_id)};
}

static const char *create_path(struct cli *cli)
{
    const char *path = cli_query(cli, "/v1/rollouts", "publish", cli_on(cli, "publish") ? "true" : NULL);
    return cli_query(cli, path, "dry_run", cli_on(cli, "dry-run") ? "true" : NULL);
}

static enum cli_exit run_plan_create(struct cli *cli)
{
    struct document file = {0};
    json_t *answer = NULL;
    enum cli_exit exit = plan_file_read(cli, &file);
    if (exit != CLI_DONE)
        return exit;
    json_t *plan = file.json;
    exit = put_archive_and_flags(cli, plan);
    put_text(cli, plan, "plan_id", "plan-id");
    put_text(cli, plan, "start_at", "start-at");
    put_text(cli, plan, "reason", "reason");
    put_monitor(cli, plan);
    name_plan(cli, plan);
    if (exit == CLI_DONE)
        exit = put_stages(cli, plan);
    put_default_stage(cli, plan);
    if (exit == CLI_DONE)
        exit = check_plan(cli, plan);
    if (exit == CLI_DONE)
        exit = plan_file_check(cli, &file);
    if (exit == CLI_DONE && cli->wait && !cli_on(cli, "publish") &&
        !json_is_true(json_object_get(plan, "publish")))
        exit = cli_fail(cli, CLI_USAGE, "--wait needs --publish, because a draft reaches no host");
    if (exit == CLI_DONE)
        exit = cli_call(cli, "POST", create_path(cli), plan, &answer);
    wait_add(cli, WAIT_ROLLOUT, member_text(cli, answer, "plan_id"));
    if (exit == CLI_DONE && cli->json)
        json_print(cli, answer);
    else if (exit == CLI_DONE && cli_on(cli, "dry-run"))
        print_trial(cli, answer);
    else if (exit == CLI_DONE)
        print_created(cli, answer, plan);
    json_decref(answer);
    document_done(&file);
    return exit;
}

static const struct flag with_plan_create[] = {
    {.name = "file",
     .type = FLAG_PATH,
     .letter = 'f',
     .value = "FILE",
     .help = "the plan as YAML or JSON; - reads standard input"},
    {.name = "plan-id", .type = FLAG_WORD, .value = "PLAN", .help = "the plan's name; generated when absent"},
    {.name = "artifact", .type = FLAG_WORD, .value = "NAME", .help = "what is rolled out"},
    {.name = "artifact-version", .type = FLAG_WORD, .value = "VERSION", .help = "the version to roll out"},
    {.name = "artifact-file",
     .type = FLAG_PATH,
     .value = "FILE",
     .help = "the archive, as autonomy artifact build wrote it: gives the name, version, digest, the "
             "signature in FILE.sig, "
             "and a file:// URL if the plan has none"},
    {.name = "artifact-url", .type = FLAG_WORD, .value = "URL", .help = "where hosts download it"},
    {.name = "artifact-sha256",
     .type = FLAG_WORD,
     .value = "HEX",
     .help = "its SHA-256 digest, 64 hex digits"},
    {.name = "artifact-signature",
     .type = FLAG_WORD,
     .value = "BASE64",
     .help = "as autonomy artifact build prints it; hosts with trusted keys need it"},
    {.name = "previous-version",
     .type = FLAG_WORD,
     .value = "VERSION",
     .help = "the version that a rollback returns to"},
    {.name = "stage",
     .type = FLAG_WORD,
     .repeat = true,
     .value = "ID:TARGET[:GATE]...",
     .help =
         "one stage, in order. TARGET is 5%, label=KEY=VALUE, both (5%,label=KEY=VALUE) or hosts=A,B (also "
         "nodes=A,B). GATE "
         "is "
         "soak=10m, success=95%, "
         "manual or health, followed by min=3 (hosts that must have answered), healthy=30s (how long a host "
         "must run the version before it counts), deadline=10m (silent hosts count as failed), late=halt or "
         "late=rollback (if the gates fail then) or parallel=5 (hosts with an agent that change at the same "
         "time; a tenth by default)"},
    PRESET_ROW("monitor", "watch each stage with a health monitor, and roll back if it says so"),
    ONE_PER_ROW,
    {.name = "start-at",
     .type = FLAG_TIME,
     .side = TIME_AHEAD,
     .value = "TIME",
     .help = "don't start the published plan before this time"},
    {.name = "publish", .type = FLAG_SWITCH, .help = "publish the plan at once"},
    {.name = "dry-run",
     .type = FLAG_SWITCH,
     .help = "check the plan, show which hosts each stage would cover, and change nothing"},
    REASON_ROW(false),
    {0}};

static const struct command rollout_plan_create_row = {
    .path = "rollout plan create",
    .name = "rollout create",
    .summary = "Create a release from your own plan, without guards",
    .run = run_plan_create,
    .say = plan_say_change,
    .sets = {with_plan_create, with_wait, with_server_write, with_output_text},
    .detail = "Flags extend and override the plan in the file. Without a file and without --stage, the plan "
              "has one stage: all:100%:manual.",
    .example = "autonomy rollout create -f checkout-2.4.1.yaml --publish",
    .mcp = {.kind = MCP_CHANGES},
};

const struct command *const plan_create_rows[] = {&rollout_plan_create_row, NULL};
