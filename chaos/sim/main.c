/* sim: arguments, one process for each seed, and what they found. */
#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/check.h"
#include "chaos/sim/children.h"
#include "chaos/sim/mutants.h"
#include "chaos/sim/sim.h"

#define JOBS_MAX       64u
#define SHOWN_FAILURES 5u

struct arguments {
    struct sim_options options;
    uint64_t first, last;
    uint32_t jobs;
    const char *faults; /* as given; NULL: all */
    bool shrink, each, mutants;
};

struct totals {
    uint64_t seeds, violations, virtual_ms, events, committed, acknowledged, reads, faults, restarts,
        installs, snapshots;
    double cpu_s;
    uint32_t met[SIM_FAULT_KINDS];
    uint32_t expected[SIM_EXPECTED_MAX], promise_seeds;
    uint64_t compared[COMPARED_KINDS];
};

static void help(void)
{
    printf(
        "%s: %s\n\n"
        "  sim --seed N | --seeds A..B | --fresh N | --mutants  [--minutes M] [--nodes N]\n"
        "      [--faults LIST|all|none] [--only LIST] [--trace] [--shrink] [--mutant NAME] [--jobs N] "
        "[--each]\n\n"
        "  --whole           as the first argument of tools/sim: run whole nodes, and hosts that ask them\n"
        "  --scenario NAME   play this one with every seed\n"
        "  --releases-only   on random days, no change is one of settings\n"
        "  --seed N          play one seed; the last line is its trace's hash, the same on every run\n"
        "  --seeds A..B      play many, each in a process of its own\n"
        "  --fresh N         play N seeds that nobody has played, and say which\n"
        "  --minutes M       virtual minutes before everything is repaired (3)\n"
        "  --nodes N         1 to 7 (each seed draws its own)\n"
        "  --faults LIST     names with commas; each seed draws among them (all)\n"
        "  --only LIST       of the seed's faults only these, by number; or none\n"
        "  --trace           print every event\n"
        "  --shrink          leave out faults of a failing seed as long as it fails; says how to play the "
        "rest\n"
        "  --mutant NAME     plant a bug: it must be found\n"
        "  --mutants         each of them (or the one): which check finds it, at which seed\n"
        "                    with --scenario explore: those that the explorer must find\n"
        "  --enforce CHECK   treat this expected failure as a violation, to get its seeds\n"
        "  --jobs N          processes at a time (1)\n"
        "  --each            a line for each seed that holds, too\n\n"
        "Exit 0: clean; 1: a violation, with its seed; 2: usage; 3: the environment.\n\n"
        "  sim --seed 7 --minutes 10\n"
        "  sim --seeds 1..500 --jobs 2\n"
        "  sim --fresh 1000 --minutes 5 --jobs 2\n"
        "  sim --seed 7 --faults crash,isolate --nodes 3 --trace\n\n"
        "Faults:",
        sim_program, sim_summary);
    for (uint32_t kind = 0; sim_fault_name(kind) != NULL; kind++)
        printf(" %s", sim_fault_name(kind));
    printf("\nScenarios:");
    for (uint32_t i = 0; sim_scenario_name(i) != NULL; i++)
        printf(" %s", sim_scenario_name(i));
    printf("\nMutants:\n");
    for (uint32_t i = 0; mutant_at(i) != NULL; i++)
        printf("  %-28s %s\n", mutant_at(i)->name, mutant_at(i)->how);
}

[[noreturn]] static void usage(const char *format, const char *what)
{
    fprintf(stderr, "sim: ");
    fprintf(stderr, format, what);
    fprintf(stderr, "; see sim --help\n");
    exit(EXIT_USAGE);
}

/* --- arguments
 * -------------------------------------------------------------------------------------------------------- */

static uint64_t number(const char *text, uint64_t least, uint64_t most)
{
    uint64_t value = 0;

    if (!parse_u64(text, most, &value) || value < least)
        usage("\"%s\" is out of range", text);
    return value;
}

static uint32_t fault_list(const char *text)
{
    char copy[512], *rest = copy;
    uint32_t faults = 0;

    if (strcmp(text, "none") == 0)
        return 0;
    if (strcmp(text, "all") == 0)
        return UINT32_MAX;
    snprintf(copy, sizeof copy, "%s", text);
    for (const char *name; (name = strsep(&rest, ",")) != NULL;) {
        uint32_t kind = 0;
        while (sim_fault_name(kind) != NULL && strcmp(sim_fault_name(kind), name) != 0)
            kind++;
        if (sim_fault_name(kind) == NULL)
            usage("no fault is called \"%s\"", name);
        faults |= 1u << kind;
    }
    return faults;
}

static void only_list(const char *text, struct sim_options *out)
{
    char *copy = text_copy(text), *rest = copy;
    uint32_t *numbers = memory_zero(strlen(text) + 1, sizeof *numbers);

    out->only = numbers; /* for as long as we live */
    out->only_count = 0;
    for (const char *one; strcmp(text, "none") != 0 && (one = strsep(&rest, ",")) != NULL;)
        numbers[out->only_count++] = (uint32_t)number(one, 0, UINT32_MAX);
    free(copy);
}

static void seed_range(const char *text, struct arguments *out)
{
    const char *dots = strstr(text, "..");
    char first[32];

    if (dots == NULL || (size_t)(dots - text) >= sizeof first)
        usage("\"%s\" is no range A..B", text);
    snprintf(first, sizeof first, "%.*s", (int)(dots - text), text);
    out->first = number(first, 0, UINT64_MAX);
    out->last = number(dots + 2, out->first, UINT64_MAX);
}

static void take_mutant(const char *name, struct arguments *out)
{
    const struct mutant *mutant = mutant_find(name);

    if (mutant == NULL)
        usage("no mutant is called \"%s\"", name);
    out->options.mutant = mutant->name;
    out->options.rules_off = mutant->rules_off;
    mutant_plant(mutant);
}

static const char *find_scenario(const char *name)
{
    for (uint32_t i = 0; sim_scenario_name(i) != NULL; i++)
        if (strcmp(sim_scenario_name(i), name) == 0)
            return name;
    usage("no scenario is called \"%s\"", name);
}

static const struct expected_failure *find_expected(const char *check)
{
    if (expected_find(check) == NULL)
        usage("no expected failure is called \"%s\"", check);
    return expected_find(check);
}

static const struct option known[] = {
    {"seed", 1, NULL, 's'},    {"seeds", 1, NULL, 'S'},         {"minutes", 1, NULL, 'm'},
    {"nodes", 1, NULL, 'n'},   {"faults", 1, NULL, 'f'},        {"trace", 0, NULL, 't'},
    {"shrink", 0, NULL, 'k'},  {"mutant", 1, NULL, 'u'},        {"jobs", 1, NULL, 'j'},
    {"fresh", 1, NULL, 'F'},   {"each", 0, NULL, 'e'},          {"help", 0, NULL, 'h'},
    {"mutants", 0, NULL, 'M'}, {"only", 1, NULL, 'o'},          {"scenario", 1, NULL, 'c'},
    {"enforce", 1, NULL, 'E'}, {"releases-only", 0, NULL, 'r'}, {NULL, 0, NULL, 0}};

static void parse(int argc, char **argv, struct arguments *out)
{
    bool seeded = false;
    *out = (struct arguments){.options = {.minutes = 3, .faults = UINT32_MAX, .mutant = ""}, .jobs = 1};
    for (int letter; (letter = getopt_long(argc, argv, "h", known, NULL)) != -1;) {
        seeded |= strchr("sSFM", letter) != NULL;
        switch (letter) {
        case 's':
            out->first = out->last = number(optarg, 0, UINT64_MAX);
            break;
        case 'S':
            seed_range(optarg, out);
            break;
        case 'F':
            out->first = (uint64_t)time(NULL) * 10000;
            out->last = out->first + number(optarg, 1, 1000000) - 1;
            break;
        case 'c':
            out->options.scenario = find_scenario(optarg);
            break;
        case 'E':
            out->options.enforced = find_expected(optarg);
            break;
        case 'r':
            out->options.releases_only = true;
            break;
        case 'e':
            out->each = true;
            break;
        case 'm':
            out->options.minutes = number(optarg, 1, 100000);
            break;
        case 'n':
            out->options.nodes = (uint32_t)number(optarg, 1, 7);
            break;
        case 'f':
            out->options.faults = fault_list(optarg);
            out->faults = optarg;
            break;
        case 'o':
            only_list(optarg, &out->options);
            break;
        case 't':
            out->options.trace = true;
            break;
        case 'k':
            out->shrink = true;
            break;
        case 'u':
            take_mutant(optarg, out);
            break;
        case 'M':
            out->mutants = true;
            break;
        case 'j':
            out->jobs = (uint32_t)number(optarg, 1, JOBS_MAX);
            break;
        case 'h':
            help();
            exit(EXIT_CLEAN);
        default:
            exit(EXIT_USAGE);
        }
    }
    if (optind < argc)
        usage("what is %s?", argv[optind]);
    if (!seeded)
        usage("%s", "say --seed N, --seeds A..B or --fresh N");
}

/* --- totals
 * -----------------------------------------------------------------------------------------------------------
 */

static void add(struct totals *totals, const struct sim_report *report)
{
    totals->seeds++;
    totals->violations += report->violated;
    totals->virtual_ms += report->virtual_ms;
    totals->events += report->events;
    totals->committed += report->committed;
    totals->acknowledged += report->acknowledged;
    totals->reads += report->reads;
    totals->faults += report->faults;
    totals->restarts += report->restarts;
    totals->installs += report->installs;
    totals->snapshots += report->snapshots;
    for (uint32_t i = 0; i < SIM_FAULT_KINDS; i++)
        totals->met[i] += report->met[i];
    for (uint32_t i = 0; i < COMPARED_KINDS; i++)
        totals->compared[i] += report->compared[i];
    totals->promise_seeds += report->checks_promises && !report->violated;
    for (uint32_t i = 0; i < SIM_EXPECTED_MAX; i++)
        totals->expected[i] += report->expected >> i & 1;
}

static double children_cpu_s(void)
{
    struct rusage used = {0};

    getrusage(RUSAGE_CHILDREN, &used);
    return (double)(used.ru_utime.tv_sec + used.ru_stime.tv_sec) +
           (double)(used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1e6;
}

static void print_totals(const struct totals *totals)
{
    printf("%" PRIu64 " seeds, %.2f virtual hours, %" PRIu64 " events, %" PRIu64
           " entries committed, %" PRIu64 " writes acknowledged, %" PRIu64 " reads checked, %" PRIu64
           " restarts, %" PRIu64 " snapshots, %" PRIu64 " state transfers\n",
           totals->seeds, (double)totals->virtual_ms / 3600000, totals->events, totals->committed,
           totals->acknowledged, totals->reads, totals->restarts, totals->snapshots, totals->installs);
    printf("%" PRIu64 " faults:", totals->faults);
    for (uint32_t kind = 0; sim_fault_name(kind) != NULL; kind++)
        printf(" %s %u", sim_fault_name(kind), totals->met[kind]);
    printf("\n%.0f virtual seconds a second of one processor\n",
           totals->cpu_s > 0 ? (double)totals->virtual_ms / 1000 / totals->cpu_s : 0);
}

/* @return false: a kind is missing, although so many bad days always have it */
static bool print_comparisons(const struct totals *totals, const char *scenario)
{
    static const char *const names[COMPARED_KINDS] = {"views",     "down",     "crashing",       "errors",
                                                      "silent",    "changing", "healthy",        "outage",
                                                      "no-outage", "wait",     "wait-with-names"};
    const uint32_t seeds_min = 40;
    bool has_all = true;
    if (scenario == NULL || strcmp(scenario, "bad-day") != 0)
        return true;
    printf("compared:");
    for (uint32_t i = 0; i < COMPARED_KINDS; i++) {
        printf(" %s %" PRIu64, names[i], totals->compared[i]);
        has_all &= totals->compared[i] > 0 || totals->promise_seeds < seeds_min;
    }
    printf("\n%s", has_all ? "" : "not ok - one kind of comparison was never made\n");
    return has_all;
}

/* --- one seed, many seeds, fewer faults
 * ------------------------------------------------------------------------------- */

static bool quiet_run(const struct sim_options *options, struct sim_report *report)
{
    struct child child;

    child_start(options, &child);
    bool held = child_end(&child, report);
    fclose(child.said);
    return held;
}

static bool same_check(const char *one, const char *other)
{
    size_t bytes = strcspn(one, ":");

    return bytes == strcspn(other, ":") && memcmp(one, other, bytes) == 0;
}

/* The command that plays these faults again. */
static void print_command(const struct arguments *arguments, const struct sim_options *options)
{
    printf("%s --seed %" PRIu64 " --minutes %" PRIu64, sim_program, options->seed, options->minutes);
    if (options->scenario != NULL)
        printf(" --scenario %s%s", options->scenario, options->releases_only ? " --releases-only" : "");
    if (options->nodes != 0)
        printf(" --nodes %u", options->nodes);
    if (arguments->faults != NULL)
        printf(" --faults %s", arguments->faults);
    if (options->mutant[0] != '\0')
        printf(" --mutant %s", options->mutant);
    printf(" --only ");
    for (uint32_t i = 0; i < options->only_count; i++)
        printf("%s%u", i == 0 ? "" : ",", options->only[i]);
    printf("%s\n", options->only_count == 0 ? "none" : "");
}

/* Leaves out halves, quarters, ... single faults, as long as the seed still fails by the same check. */
static void shrink(const struct arguments *arguments, const struct sim_report *first)
{
    struct sim_options options = arguments->options;
    struct sim_report report = *first;
    uint32_t left = first->fault_count;
    uint32_t *only = memory_zero(left + 1, sizeof *only), *fewer = memory_zero(left + 1, sizeof *fewer);

    options.seed = first->seed;
    for (uint32_t i = 0; i < left; i++)
        only[i] = i;
    for (uint32_t size = (left + 1) / 2; size > 0; size /= 2)
        for (uint32_t from = 0; from < left;) {
            const uint32_t cut = from + size < left ? size : left - from;
            memcpy(fewer, only, from * sizeof *only);
            memcpy(fewer + from, only + from + cut, (left - from - cut) * sizeof *only);
            options.only = fewer;
            options.only_count = left - cut;
            if (quiet_run(&options, &report) || !same_check(report.violation, first->violation)) {
                from += cut;
                continue;
            }
            left -= cut;
            memcpy(only, fewer, left * sizeof *only);
        }
    options.only = only;
    options.only_count = left;
    printf("%u of %u faults are enough:\n", left, first->fault_count);
    print_command(arguments, &options);
    free(fewer);
    free(only);
}

static int play_one(const struct arguments *arguments)
{
    struct sim_options options = arguments->options;
    struct totals totals = {0};
    struct sim_report report;
    struct child child;
    char hash[2 * DIGEST_BYTES + 1];

    options.seed = arguments->first;
    child_start(&options, &child);
    bool held = child_end(&child, &report);
    child_show(child.said);
    fclose(child.said);
    totals.cpu_s = children_cpu_s();
    add(&totals, &report);
    print_totals(&totals);
    expected_print(totals.expected, totals.promise_seeds);
    if (!held)
        printf("not ok - seed %" PRIu64 ": %s\n", report.seed, report.violation);
    else if (arguments->each)
        printf("ok - seed %" PRIu64 "\n", report.seed);
    fflush(stdout);
    if (!held && arguments->shrink)
        shrink(arguments, &report);
    hex_encode(report.hash, sizeof report.hash, hash);
    if (report.hashed)
        printf("trace %s\n", hash);
    else
        printf("no trace: it did not come to its end\n");
    return held ? EXIT_CLEAN : EXIT_VIOLATION;
}

static void tell_failure(struct child *child, const struct sim_report *report, uint64_t so_far)
{
    printf("not ok - seed %" PRIu64 ": %s\n", report->seed, report->violation);
    fflush(stdout);
    if (so_far < SHOWN_FAILURES)
        child_show(child->said);
}

static int play_many(const struct arguments *arguments)
{
    struct sim_options options = arguments->options;
    struct child children[JOBS_MAX];
    struct totals totals = {0};
    uint32_t running = 0;
    uint64_t next = arguments->first, count = arguments->last - arguments->first + 1, started = 0;

    while (started < count || running > 0) {
        while (running < arguments->jobs && started < count) {
            options.seed = next++;
            started++;
            child_start(&options, &children[running++]);
        }
        struct pollfd ready[JOBS_MAX];
        for (uint32_t i = 0; i < running; i++)
            ready[i] = (struct pollfd){.fd = children[i].pipe, .events = POLLIN};
        if (poll(ready, running, -1) < 0)
            continue;
        for (uint32_t i = running; i > 0; i--) {
            struct child *child = &children[i - 1];
            struct sim_report report;
            if (ready[i - 1].revents == 0)
                continue;
            if (!child_end(child, &report))
                tell_failure(child, &report, totals.violations);
            else if (arguments->each)
                printf("ok - seed %" PRIu64 "\n", report.seed);
            add(&totals, &report);
            fclose(child->said);
            *child = children[--running];
        }
    }
    totals.cpu_s = children_cpu_s();
    print_totals(&totals);
    const bool has_compared = print_comparisons(&totals, arguments->options.scenario);
    expected_print(totals.expected, totals.promise_seeds);
    printf("%s - %" PRIu64 " of the %" PRIu64 " seeds %" PRIu64 "..%" PRIu64 " hold\n",
           totals.violations == 0 ? "ok" : "not ok", totals.seeds - totals.violations, totals.seeds,
           arguments->first, arguments->last);
    return totals.violations == 0 && has_compared ? EXIT_CLEAN : EXIT_VIOLATION;
}

int main(int argc, char **argv)
{
    struct arguments arguments;

    parse(argc, argv, &arguments);
    const bool explores = text_same(arguments.options.scenario, "explore");
    if (arguments.mutants)
        return mutants_table(arguments.options.mutant, explores, arguments.jobs) ? EXIT_CLEAN
                                                                                 : EXIT_VIOLATION;
    return arguments.first == arguments.last ? play_one(&arguments) : play_many(&arguments);
}
