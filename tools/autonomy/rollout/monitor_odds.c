/* How watches end with traffic that is made up: how often a bad version stays, and a good one is rolled back. */
#include <inttypes.h>
#include <jansson.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "fsm/rollout/health/release_score.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/rollout/monitor.h"

/* Not fuzzed. Input: a rate that its user types; test_monitor.c has odd ones */

#define LONGEST_MS   7200000u /* whoever watches for so long waits for a person */
#define BASELINE_MS  3600000u /* that the old version has run before a release */
#define OUTAGE_RATE  0.5
#define ARENA_BYTES  (16u << 20)
#define MANY         25.0 /* from so many on, a normal distribution is near enough */
#define WATCHES_MAX  1000000u
#define REQUESTS_MAX 100000000u /* a minute */

struct traffic {
    double per_ms, rate, old_rate; /* old_rate < 0: no host has the old version */
    uint64_t outage_ms;
    bool is_release; /* judged like one stage of a guarded plan */
};

/* --- chance: the same on each run --- */

/* splitmix64 */
static double draw(uint64_t *seed)
{
    uint64_t mixed = *seed += 0x9e3779b97f4a7c15u;
    mixed = (mixed ^ mixed >> 30) * 0xbf58476d1ce4e5b9u;
    mixed = (mixed ^ mixed >> 27) * 0x94d049bb133111ebu;
    return (double)((mixed ^ mixed >> 31) >> 11) / 9007199254740992.0;
}

static uint64_t draw_normal(uint64_t *seed, double mean, double variance)
{
    const double turn = 2 * M_PI * draw(seed), length = sqrt(-2 * log(1 - draw(seed)));
    const double drawn = mean + sqrt(variance) * length * cos(turn);
    return drawn < 0.5 ? 0 : (uint64_t)(drawn + 0.5);
}

static uint64_t draw_arrivals(uint64_t *seed, double mean)
{
    if (mean > MANY)
        return draw_normal(seed, mean, mean);
    double left = draw(seed), chance = exp(-mean);
    uint64_t count = 0;
    for (; left > chance && chance > 0; count++) {
        left -= chance;
        chance *= mean / (double)(count + 1);
    }
    return count;
}

static uint64_t draw_errors(uint64_t *seed, uint64_t requests, double rate)
{
    const double all = (double)requests;
    if (rate >= 1 || requests == 0)
        return requests;
    if (rate > 0.5)
        return requests - draw_errors(seed, requests, 1 - rate);
    if (all * rate * (1 - rate) > MANY) {
        const uint64_t errors = draw_normal(seed, all * rate, all * rate * (1 - rate));
        return errors < requests ? errors : requests;
    }
    double left = draw(seed), chance = exp(all * log1p(-rate));
    uint64_t errors = 0;
    for (; left > chance && errors < requests; errors++) {
        left -= chance;
        chance *= (all - (double)errors) / (double)(errors + 1) * rate / (1 - rate);
    }
    return errors;
}

/* --- one watch --- */

static uint64_t overlap_ms(uint64_t from_ms, uint64_t to_ms, uint64_t begin_ms, uint64_t end_ms)
{
    const uint64_t from = from_ms > begin_ms ? from_ms : begin_ms, to = to_ms < end_ms ? to_ms : end_ms;
    return to > from ? to - from : 0;
}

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

/* @return how long it took; `watch` says how it ended */
static uint64_t play(const struct monitor_settings *settings, const struct traffic *traffic, uint64_t *seed,
                     struct monitor_watch *watch)
{
    struct arena arena;
    arena_init(&arena, ARENA_BYTES);
    uint64_t last_ms = 0, now_ms = settings->interval_ms; /* so that the first check has counted something */
    const uint64_t outage_ms = now_ms + (uint64_t)(draw(seed) * (double)settings->watch_ms);
    monitor_watch_begin(watch, settings, now_ms, LEVEL_4);
    struct release_score score = {0};
    if (traffic->is_release && traffic->old_rate >= 0) {
        const struct monitor_sample old = count(seed, traffic, traffic->old_rate, BASELINE_MS, 0);
        score.before = (struct monitor_counts){old.errors, old.requests};
    }
    while (watch->phase == MONITOR_WATCHING && score.doubt == DOUBT_NONE &&
           now_ms < LONGEST_MS + settings->watch_ms) {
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
        if (traffic->is_release)
            release_score_take(&score, watch, watch->checks + 1, now_ms, &check, &arena);
        else
            monitor_watch_take(watch, watch->checks + 1, now_ms, &check, &arena);
        last_ms = now_ms;
    }
    arena_done(&arena);
    return now_ms - settings->interval_ms;
}

/* --- many --- */

enum end { ROLLED_BACK, PASSED, LEFT, ENDS };

struct ends {
    uint64_t count;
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
    struct ends ends[ENDS] = {0};
    json_t *list = json_array();
    uint64_t seed = 1;
    for (int i = 0; i < ENDS; i++)
        ends[i].took_ms = memory_new(watches * sizeof(uint64_t));
    for (uint64_t i = 0; i < watches; i++) {
        struct monitor_watch watch;
        const uint64_t took_ms = play(settings, traffic, &seed, &watch);
        struct ends *end = &ends[watch.phase == MONITOR_ROLLED_BACK ? ROLLED_BACK
                                 : watch.phase == MONITOR_PASSED    ? PASSED
                                                                    : LEFT];
        end->took_ms[end->count++] = took_ms;
    }
    for (int i = 0; i < ENDS; i++) {
        json_array_append_new(list, end_json(names[i], &ends[i], watches));
        free(ends[i].took_ms);
    }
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
    *out = (struct traffic){
        .per_ms = (double)requests / 60000, .old_rate = -1, .outage_ms = cli_duration_ms(cli, "outage")};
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
}

enum cli_exit monitor_odds(struct cli *cli, const struct monitor_settings *settings)
{
    struct traffic traffic;
    const enum cli_exit exit = read_traffic(cli, &traffic);
    if (exit != CLI_DONE)
        return exit;
    struct monitor_settings of_release = release_score_settings(RELEASE_PROVE_SECONDS);
    monitor_settings_resolve(&of_release);
    traffic.is_release = settings == NULL;
    json_t *ends =
        play_all(traffic.is_release ? &of_release : settings, &traffic, cli_number(cli, "watches"));
    if (cli->json)
        json_print(cli, ends);
    else
        print(cli, ends);
    json_decref(ends);
    return CLI_DONE;
}
