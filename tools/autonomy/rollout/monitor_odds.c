/* How watches end with traffic that is made up: how often a bad version stays, and a good one is rolled back. */
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/rollout/monitor.h"
#include "tools/autonomy/rollout/odds.h"

/* Not fuzzed. Input: a rate that its user types; test_monitor.c has odd ones */

#define LONGEST_MS          7200000u /* whoever watches for so long waits for a person */
#define SIMULATED_HOSTS_MAX 1000u
#define WATCHES_MAX         1000000u
#define REQUESTS_MAX        100000000u /* a minute */

/* --- one watch --- */

static struct monitor_sample count(uint64_t *seed, const struct traffic *traffic, double rate, uint64_t ms,
                                   uint64_t outage_ms)
{
    const double out = (double)outage_ms / (double)ms;
    const uint64_t requests = draw_arrivals(seed, traffic->per_ms * (double)ms);
    return (struct monitor_sample){.probe_ok = true,
                                   .counts = true,
                                   .requests = requests,
                                   .errors =
                                       draw_errors(seed, requests, rate * (1 - out) + OUTAGE_RATE * out)};
}

static struct played play(const struct monitor_settings *settings, const struct traffic *traffic,
                          uint64_t *seed)
{
    struct monitor_watch *watch = &(struct monitor_watch){0};
    SCOPED_ARENA(arena, ODDS_ARENA_BYTES);
    uint64_t last_ms = 0, now_ms = settings->interval_ms; /* so that the first check has counted something */
    const uint64_t outage_ms = now_ms + (uint64_t)(draw(seed) * (double)settings->watch_ms);
    monitor_watch_begin(watch, settings, now_ms);

    while (watch->phase == MONITOR_WATCHING && now_ms < LONGEST_MS + settings->watch_ms) {
        struct monitor_check check = {0};
        char problem[MONITOR_PROBLEM_BYTES];
        now_ms = watch->next_ms;
        const uint64_t ms = now_ms - last_ms,
                       out_ms = overlap_ms(last_ms, now_ms, outage_ms, outage_ms + traffic->outage_ms);
        const struct monitor_sample now = count(seed, traffic, traffic->rate, ms, out_ms);
        (void)monitor_check_add(settings, &check, &now, problem);
        if (traffic->old_rate >= 0) {
            const struct monitor_sample old = count(seed, traffic, traffic->old_rate, ms, out_ms);
            monitor_check_add_old(&check, &old);
        }

        monitor_watch_take(watch, watch->checks + 1, now_ms, &check, &arena);
        last_ms = now_ms;
    }
    const enum end end = watch->phase == MONITOR_ROLLED_BACK ? ROLLED_BACK
                         : watch->phase == MONITOR_PASSED    ? PASSED
                                                             : LEFT;
    return (struct played){end, now_ms - settings->interval_ms, 1};
}

/* --- many --- */

struct ends {
    uint64_t count, at_canary;
    uint64_t *took_ms;
};

static int compare_times(const void *a, const void *b)
{
    const uint64_t one = *(const uint64_t *)a, other = *(const uint64_t *)b;
    return (one > other) - (one < other);
}

static json_t *end_json(const char *name, struct ends *ends, uint64_t watches)
{
    qsort(ends->took_ms, ends->count, sizeof *ends->took_ms, compare_times);
    const uint64_t median_ms = ends->count == 0 ? 0 : ends->took_ms[ends->count / 2];
    return json_pack("{s:s, s:f, s:o}", "end", name, "percent", 100.0 * (double)ends->count / (double)watches,
                     "minutes", ends->count == 0 ? json_null() : json_real((double)median_ms / 60000));
}

static json_t *play_all(const struct monitor_settings *settings, const struct traffic *traffic,
                        uint64_t watches)
{
    static const char *const names[ENDS] = {"rolled back", "passed", "left to a person"};
    struct ends ends[ENDS];
    json_t *list = json_array();
    uint64_t seed = 1;
    for (int i = 0; i < ENDS; i++)
        ends[i] = (struct ends){.took_ms = memory_new(watches * sizeof(uint64_t))};
    for (uint64_t i = 0; i < watches; i++) {
        const struct played played =
            settings == NULL ? release_odds_play(traffic, &seed) : play(settings, traffic, &seed);
        struct ends *end = &ends[played.end];
        end->took_ms[end->count++] = played.took_ms;
        end->at_canary += played.hosts == 1;
    }
    for (int i = 0; i < ENDS; i++) {
        json_array_append_new(list, end_json(names[i], &ends[i], watches));
        free(ends[i].took_ms);
    }
    if (settings == NULL)
        json_object_set_new(json_array_get(list, ROLLED_BACK), "at_canary_percent",
                            json_real(100.0 * (double)ends[ROLLED_BACK].at_canary / (double)watches));
    return list;
}

/* "5%", "0.05" */
static enum cli_exit read_rate(struct cli *cli, const char *name, double *out)
{
    const char *text = cli_value(cli, name);
    char *end;
    const double number = strtod(text, &end);
    *out = *end == '%' ? number / 100 : number;
    if (end == text || strcmp(end, *end == '%' ? "%" : "") != 0 || !(*out >= 0 && *out <= 1))
        return cli_fail(cli, CLI_USAGE, "--%s: \"%.64s\" is not a rate like 5%% or 0.05", name, text);
    return CLI_DONE;
}

static enum cli_exit read_traffic(struct cli *cli, struct traffic *out)
{
    const uint64_t requests = cli_number(cli, "requests");
    *out = (struct traffic){.per_ms = (double)requests / 60000,
                            .old_rate = -1,
                            .outage_ms = cli_duration_ms(cli, "outage"),
                            .hosts = cli_number(cli, "hosts"),
                            .is_noisy = cli_on(cli, "noisy")};
    if (out->hosts == 0 || out->hosts > SIMULATED_HOSTS_MAX)
        return cli_fail(cli, CLI_USAGE, "--hosts: 1 to %u", SIMULATED_HOSTS_MAX);
    if (requests == 0 || requests > REQUESTS_MAX || cli_value(cli, "errors") == NULL)
        return cli_fail(cli, CLI_USAGE,
                        "say what to play: --samples FILE, or --requests with 1 to %u a minute and --errors",
                        REQUESTS_MAX);
    if (cli_number(cli, "watches") == 0 || cli_number(cli, "watches") > WATCHES_MAX)
        return cli_fail(cli, CLI_USAGE, "--watches: 1 to %u", WATCHES_MAX);
    const enum cli_exit exit = read_rate(cli, "errors", &out->rate);
    return exit != CLI_DONE || cli_value(cli, "old-errors") == NULL
               ? exit
               : read_rate(cli, "old-errors", &out->old_rate);
}

/* "99.9 %", and half of these watches ended within so many minutes */
static void print(struct cli *cli, const json_t *ends)
{
    static const char *const names[] = {"END", "WATCHES", "HALF OF THEM WITHIN", NULL};
    struct table table;
    table_begin(&table, cli, names);
    for (size_t i = 0; i < json_array_size(ends); i++) {
        const json_t *end = json_array_get(ends, i), *minutes = json_object_get(end, "minutes");
        table_cell(&table, json_string_value(json_object_get(end, "end")));
        table_cell(&table,
                   arena_printf(&cli->arena, "%.2f %%", json_real_value(json_object_get(end, "percent"))));
        table_cell(&table, json_is_null(minutes)
                               ? NULL
                               : arena_printf(&cli->arena, "%.1f min", json_real_value(minutes)));
    }
    table_print(&table, NULL);
    const json_t *at_canary = json_object_get(json_array_get(ends, ROLLED_BACK), "at_canary_percent");
    if (at_canary != NULL)
        fprintf(cli->out, "\n%.2f %% are rolled back at the canary.\n", json_real_value(at_canary));
}

enum cli_exit monitor_odds(struct cli *cli, const struct monitor_settings *settings)
{
    struct traffic traffic;
    const enum cli_exit exit = read_traffic(cli, &traffic);
    if (exit != CLI_DONE)
        return exit;
    if (settings != NULL && (traffic.is_noisy || cli_typed(cli, "hosts")))
        return cli_fail(cli, CLI_USAGE, "--hosts and --noisy need --preset release");
    json_t *ends = play_all(settings, &traffic, cli_number(cli, "watches"));
    if (cli->json)
        json_print(cli, ends);
    else
        print(cli, ends);
    json_decref(ends);
    return CLI_DONE;
}
