/* `rollout monitor simulate`: what a monitor would decide, from a file of samples or of traffic that is made up (monitor_odds.c). The
 * rule is the cluster's own. */
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/document/document.h"
#include "fsm/rollout/health/monitor_rule.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/rollout/monitor.h"

#define SAMPLE_BYTES_MAX (256u * 1024u) /* one, unpacked */

static const char *const environment[] = {"WVO_ROLLBACK_CHECK_INTERVAL_MS", "WVO_ROLLBACK_GRACE_PERIOD_MS",
                                          "WVO_ROLLBACK_ERROR_THRESHOLD", "WVO_ROLLBACK_FAILURE_THRESHOLD"};

const char *monitor_environment(uint32_t n, const char **value)
{
    for (uint32_t i = 0; i < sizeof environment / sizeof environment[0]; i++) {
        *value = cli_from_environment(environment[i]);
        if (*value != NULL && n-- == 0)
            return environment[i];
    }
    return NULL;
}

/* --- settings --- */

/* "error_rate_bps=15%" */
static enum cli_exit take_setting(struct cli *cli, const char *pair, struct monitor_settings *out)
{
    struct error error = {0};
    const char *equals = strchr(pair, '=');
    if (equals == NULL)
        return cli_fail(cli, CLI_USAGE, "\"%s\" isn't of the form SETTING=VALUE", pair);
    const char *name = arena_text(&cli->arena, pair, (size_t)(equals - pair));
    if (monitor_setting_read(out, name, equals + 1, &cli->arena, &error) != ERROR_OK)
        return cli_fail(cli, CLI_USAGE, "%s", error.message);
    return CLI_DONE;
}

static enum cli_exit read_settings(struct cli *cli, struct monitor_settings *out)
{
    struct monitor_settings typed = {0}, set = {0};
    struct error error = {0};
    const char *preset = cli_value(cli, "preset"), *name, *value;
    enum cli_exit exit = CLI_DONE;
    for (uint32_t i = 0; exit == CLI_DONE && i < cli->positional_count; i++)
        exit = take_setting(cli, cli->positional[i], &typed);
    if (exit != CLI_DONE)
        return exit;
    for (uint32_t i = 0; (name = monitor_environment(i, &value)) != NULL; i++)
        if (monitor_setting_read(&set, name, value, &cli->arena, &error) != ERROR_OK)
            return cli_fail(cli, CLI_USAGE, "%s", error.message);
    if (preset != NULL && monitor_setting_read(&typed, "preset", preset, &cli->arena, &error) != ERROR_OK)
        return cli_fail(cli, CLI_USAGE, "%s", error.message);
    monitor_settings_fill(&typed, &set);
    monitor_settings_resolve(&typed);
    if (monitor_settings_check(&typed, &error) != ERROR_OK)
        return cli_fail(cli, CLI_USAGE, "%s", error.message);
    *out = typed;
    return CLI_DONE;
}

/* --- samples --- */

struct line {
    struct monitor_sample sample;
    struct monitor_check beside; /* only what the old version has counted */
};
static const struct field beside_fields[] = {
    ROW_AS(monitor_check, old.errors, "old_errors", FIELD_U64, .max = MONITOR_COUNT_MAX),
    ROW_AS(monitor_check, old.requests, "old_requests", FIELD_U64, .max = MONITOR_COUNT_MAX),
};
/* Not fuzzed as "what the old version counted": only `autonomy rollout monitor simulate` reads it */
static const struct schema beside_schema =
    SCHEMA("what the old version counted", struct monitor_check, beside_fields);

static enum error_code take_beside(json_t *json, struct arena *arena, struct monitor_check *out,
                                   struct error *error)
{
    json_t *beside = json_object();
    for (size_t i = 0; i < beside_schema.field_count; i++) {
        const char *name = beside_fields[i].name;
        json_t *value = json_object_get(json, name);
        if (value != NULL)
            json_object_set(beside, name, value);
        json_object_del(json, name);
    }
    const enum error_code code = schema_from_json(&beside_schema, beside, arena, out, error);
    json_decref(beside);
    return code;
}

/* A sample without a probe fails no check for it. */
static enum error_code read_sample(json_t *json, struct arena *arena, struct line *out, struct error *error)
{
    const bool probed = json_object_get(json, "probe_ok") || json_object_get(json, "probe_reason");
    enum error_code code = json_is_object(json) ? take_beside(json, arena, &out->beside, error) : ERROR_OK;
    if (code == ERROR_OK)
        code = schema_from_json(&monitor_sample_schema, json, arena, &out->sample, error);
    if (code == ERROR_OK && !probed)
        out->sample.probe_ok = true;
    return code;
}

struct simulation {
    struct cli *cli;
    struct monitor_watch watch;
    uint64_t now_ms, left; /* samples behind the end of the watch */
    json_t *checks;
};

/* What the next check comes to. `time` is in seconds from the first one. */
static void append_check(struct simulation *self)
{
    const struct monitor_watch *watch = &self->watch;
    const uint64_t ms = self->now_ms;
    json_t *time = ms % 1000 == 0 ? json_integer((json_int_t)(ms / 1000)) : json_real((double)ms / 1000);
    json_array_append_new(
        self->checks,
        json_pack("{s:o, s:s, s:o, s:I, s:s, s:s, s:b}", "time", time, "decision",
                  monitor_decision_names[watch->decision], "errorRate",
                  watch->rated && !watch->unmeasured ? json_real((double)watch->error_rate_bps / MONITOR_BPS)
                                                     : json_null(),
                  "failureCount", (json_int_t)watch->failures, "reason", watch->reason, "state",
                  monitor_phase_names[watch->phase], "unmeasured", watch->unmeasured));
}

static void check(struct simulation *self, const struct line *line)
{
    struct monitor_watch *watch = &self->watch;
    struct monitor_check sums = {.old = line->beside.old};
    char problem[MONITOR_PROBLEM_BYTES];
    const char *worst = problem;
    if (watch->phase != MONITOR_WATCHING) {
        self->left++;
        return;
    }
    if (monitor_check_add(&watch->settings, &sums, &line->sample, problem) > 0) {
        sums.worst = &worst;
        sums.worst_count = 1;
    }
    self->now_ms = watch->next_ms;
    monitor_watch_take(watch, watch->checks + 1, self->now_ms, &sums, &self->cli->arena);
    if (watch->phase == MONITOR_WATCHING && watch->next_ms >= watch->from_ms + watch->settings.watch_ms &&
        !monitor_watch_lacks_requests(watch, watch->next_ms)) /* else it would count this sample twice */
        monitor_watch_take(watch, watch->checks + 1, watch->next_ms, &sums, &self->cli->arena);
    append_check(self);
}

static enum error_code check_sample(void *context, json_t *json, struct error *error)
{
    struct line read = {0};
    SCOPED_ARENA(arena, SAMPLE_BYTES_MAX);
    const enum error_code code = read_sample(json, &arena, &read, error);
    if (code == ERROR_OK)
        check(context, &read);
    return code;
}

/* Both tables as one, for the reader: it only looks at names and types. */
static struct schema line_schema(struct arena *arena)
{
    const size_t own = monitor_sample_schema.field_count, count = own + beside_schema.field_count;
    struct field *fields = arena_new(arena, count * sizeof *fields);
    memcpy(fields, monitor_sample_schema.fields, own * sizeof *fields);
    memcpy(fields + own, beside_fields, sizeof beside_fields);
    return (struct schema){.name = "sample", .fields = fields, .field_count = count};
}

static enum cli_exit check_file(struct simulation *self, const char *path)
{
    struct cli *cli = self->cli;
    struct error error = {0};
    const struct schema schema = line_schema(&cli->arena);
    if (document_load_records(path, &schema, check_sample, self, &error) != ERROR_OK)
        return cli_fail(cli, CLI_USAGE, "%s", error.message);
    if (json_array_size(self->checks) == 0)
        return cli_fail(cli, CLI_USAGE,
                        "%s has no sample; a line is for example "
                        "{\"errors\": 25, \"requests\": 100, \"probe_ok\": true}",
                        strcmp(path, "-") == 0 ? "standard input" : path);
    return CLI_DONE;
}

static void print(const struct simulation *self)
{
    static const char *const names[] = {"TIME", "DECISION", "ERROR RATE", "FAILURES", "REASON", NULL};
    static const char *const members[] = {"time", "decision", "errorRate", "failureCount", "reason", NULL};
    struct cli *cli = self->cli;
    if (cli->json)
        json_print(cli, self->checks);
    else {
        for (size_t i = 0; i < json_array_size(self->checks); i++)
            monitor_mark_unmeasured(json_array_get(self->checks, i));
        sentences_print(cli, self->checks, names, members, NULL);
        fprintf(cli->out, "\n%s after %llu checks\n", monitor_phase_names[self->watch.phase],
                (unsigned long long)self->watch.checks);
    }
    if (self->left > 0)
        fprintf(cli->err, "lines after the end of the watch, not checked: %llu\n",
                (unsigned long long)self->left);
}

static enum cli_exit run_monitor_simulate(struct cli *cli)
{
    const char *path = cli_value(cli, "samples");
    struct monitor_settings settings = {0};
    if (cli_typed(cli, "preset") && strcmp(cli_value(cli, "preset"), "release") == 0)
        return path == NULL && cli->positional_count == 0
                   ? monitor_odds(cli, NULL)
                   : cli_fail(cli, CLI_USAGE,
                              "--preset release takes --requests and --errors, but no samples or settings");
    enum cli_exit exit = read_settings(cli, &settings);
    if (exit != CLI_DONE)
        return exit;
    if (path == NULL)
        return monitor_odds(cli, &settings);
    struct simulation self = {.cli = cli, .checks = json_array()};
    monitor_watch_begin(&self.watch, &settings, 0);
    exit = check_file(&self, path);
    if (exit == CLI_DONE)
        print(&self);
    json_decref(self.checks);
    return exit;
}

static const struct flag with_monitor_simulate[] = {
    {.name = "samples",
     .type = FLAG_PATH,
     .value = "FILE",
     .help = "one sample per check: a JSON object per line, or a JSON or YAML list; - reads standard input"},
    {.name = "requests",
     .unit = "/min",
     .type = FLAG_NUMBER,
     .value = "NUMBER",
     .help = "requests per minute: simulate watches with this traffic instead of samples"},
    {.name = "errors",
     .type = FLAG_WORD,
     .value = "RATE",
     .help = "how many of these requests fail, such as 5%"},
    {.name = "old-errors",
     .type = FLAG_WORD,
     .value = "RATE",
     .help = "the same for the old version, which gets as many requests"},
    {.name = "outage",
     .type = FLAG_DURATION,
     .value = "DURATION",
     .help = "once in each watch, half of all requests fail for this long"},
    {.name = "hosts",
     .type = FLAG_NUMBER,
     .value = "NUMBER",
     .fallback = "1",
     .help = "of a release; each gets --requests"},
    {.name = "noisy",
     .type = FLAG_SWITCH,
     .help = "of a release: error rates vary, with bursts and a daily outage"},
    {.name = "watches",
     .type = FLAG_NUMBER,
     .value = "NUMBER",
     .fallback = "1000",
     .help = "how many watches to simulate"},
    {.name = "preset",
     .type = FLAG_CHOICE,
     .value = "PRESET",
     .choices = "default|production|staging|development|release",
     .help = "the preset that the settings start from; release plays all stages of `autonomy release`"},
    {0}};

static const struct command monitor_simulate_row = {
    .path = "rollout monitor simulate",
    .summary = "Try a health monitor's settings on samples or made-up traffic",
    .run = run_monitor_simulate,
    .sets = {with_monitor_simulate, with_output_text},
    .positional = "SETTING=VALUE...",
    .positional_max = CLI_POSITIONALS_MAX,
    .detail =
        "Works offline. Each line is what one host counted since the previous check: errors, requests, "
        "probe_ok, probe_reason, memory_mb, fd_used, fd_limit, exited, source_failures, slow. Anything "
        "a line omits counts as healthy. old_errors and old_requests are what hosts on the old version "
        "counted. Checks run on the monitor's schedule, the first at 0 s. With --requests and --errors "
        "it says how often such a version would be rolled back. docs/reference/monitor.md has the settings.",
    .example =
        "autonomy rollout monitor simulate --samples canary.jsonl --preset production error_rate_bps=10%",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it reads a file of this machine"},
};

const struct command *const monitor_simulate_rows[] = {&monitor_simulate_row, NULL};
