#include "chaos/sim/children.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>
#ifdef SIM_COVERAGE
#include <gcov.h>
#endif

/* Processor time that is enough for any seed; what a planted bug does may be to go in circles. */
#define HANGS_AFTER_S       60u
#define HANGS_PER_MINUTE_S  30u
#define MUTANT_PER_MINUTE_S 10u
#define LAST_WORDS_S        20u
#define LINE_BYTES          480

static int report_to; /* in the child */

static void limit_time(const struct sim_options *options)
{
    const uint64_t seconds = options->mutant[0] != '\0'
                                 ? options->minutes * MUTANT_PER_MINUTE_S
                                 : HANGS_AFTER_S + options->minutes * HANGS_PER_MINUTE_S;
    const struct itimerval limit = {.it_value = {.tv_sec = (time_t)seconds}};

    setitimer(ITIMER_PROF, &limit, NULL);
}

/* CHECK() of the product aborts, and who goes in circles meets the limit: what led there is told as for any
 * other violation, unless that hangs, too. */
static void on_end(int number)
{
    struct sim_report report;

    signal(number, SIG_DFL);
    alarm(LAST_WORDS_S);
    if (sim_interrupted(number != SIGPROF, &report) &&
        write(report_to, &report, sizeof report) != (ssize_t)sizeof report)
        _exit(EXIT_ENVIRONMENT);
    raise(number);
}

static void take_signals(void)
{
    static const int signals[] = {SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGPROF};

    for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++)
        signal(signals[i], on_end);
}

void child_exit(const struct sim_report *report)
{
    const ssize_t written = write(report_to, report, sizeof *report);
    fflush(NULL);
#ifdef SIM_COVERAGE
    __gcov_dump();
#endif
    _exit(written == (ssize_t)sizeof *report ? EXIT_CLEAN : EXIT_ENVIRONMENT);
}

bool child_fork(const struct sim_options *options, struct child *out)
{
    int ends[2];

    *out = (struct child){.seed = options->seed, .said = tmpfile()};
    fflush(NULL);
    if (pipe(ends) != 0 || out->said == NULL) {
        fprintf(stderr, "sim: no pipe or file: %s\n", strerror(errno));
        exit(EXIT_ENVIRONMENT);
    }
    out->pid = fork();
    if (out->pid < 0) {
        fprintf(stderr, "sim: no process: %s\n", strerror(errno));
        exit(EXIT_ENVIRONMENT);
    }
    if (out->pid == 0) {
        dup2(fileno(out->said), STDERR_FILENO);
        report_to = ends[1];
        take_signals();
        limit_time(options);
        return true;
    }
    close(ends[1]);
    out->pipe = ends[0];
    return false;
}

void child_start(const struct sim_options *options, struct child *out)
{
    struct sim_report report;
    if (!child_fork(options, out))
        return;
    (void)sim_run(options, &report);
    child_exit(&report);
}

/* The product's own check that stopped it: "<file>:<line>: check failed: ..."; or what a cluster reported:
 * "seed <number> at <number> ms: ...". */
static bool find_check(FILE *said, char *out, size_t out_bytes)
{
    char line[LINE_BYTES];
    bool found = false;

    rewind(said);
    while (!found && fgets(line, sizeof line, said) != NULL) {
        const char *end = strstr(line, ": check failed: "), *file = line, *told = strstr(line, " ms: ");
        line[strcspn(line, "\n")] = '\0';
        if (strncmp(line, "seed ", 5) == 0 && told != NULL) {
            snprintf(out, out_bytes, "cluster: %s", told + strlen(" ms: "));
            return true;
        }
        for (const char *at = line; end != NULL && at < end; at++)
            file = *at == '/' ? at + 1 : file; /* its path depends on the build */
        if (end != NULL)
            snprintf(out, out_bytes, "invariant: %s", file);
        found = end != NULL;
    }
    return found;
}

bool child_end(struct child *child, struct sim_report *report)
{
    int status = 0;

    *report = (struct sim_report){.seed = child->seed};
    const ssize_t got = read(child->pipe, report, sizeof *report);
    close(child->pipe);
    waitpid(child->pid, &status, 0);
    if (got == (ssize_t)sizeof *report && WIFEXITED(status) && WEXITSTATUS(status) == 0) {
        if (report->violated && report->violation[0] == '\0')
            find_check(child->said, report->violation, sizeof report->violation);
        return !report->violated;
    }
    report->seed = child->seed;
    report->violated = true;
    if (WIFSIGNALED(status) && WTERMSIG(status) == SIGPROF)
        snprintf(report->violation, sizeof report->violation, "progress: it hangs");
    else if (!find_check(child->said, report->violation, sizeof report->violation))
        snprintf(report->violation, sizeof report->violation, "abort: the process died (%s %d)",
                 WIFSIGNALED(status) ? "signal" : "exit",
                 WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
    return false;
}

void child_show(FILE *said)
{
    char buffer[4096];

    rewind(said);
    for (size_t got; (got = fread(buffer, 1, sizeof buffer, said)) > 0;)
        fwrite(buffer, 1, got, stderr);
}
