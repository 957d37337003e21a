#include "base/process/signals.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/logger.h"

#define STDERR_WAIT_MS 50

static struct sigaction before[NSIG];

static char *append_number(char *end, unsigned number)
{
    unsigned unit = 1;
    while (number / unit >= 10)
        unit *= 10;
    for (; unit > 0; unit /= 10)
        *end++ = (char)('0' + number / unit % 10);
    return end;
}

/* In the logger's format. A handler can't call the logger, which takes a lock. */
static void write_line(enum logger_level level, const char *text, const siginfo_t *about)
{
    char line[200], when[TIME_TEXT_BYTES];
    time_format(clock_utc_ms(), when);
    char *end = stpcpy(stpcpy(stpcpy(line, logger_prefix(level)), when), text);
    end = append_number(stpcpy(end, " signal="), (unsigned)about->si_signo);
    end = about->si_code > 0 ? stpcpy(end, " sender=kernel")
                             : append_number(stpcpy(end, " sender="), (unsigned)about->si_pid);
    *end++ = '\n';
    struct pollfd output = {.fd = STDERR_FILENO, .events = POLLOUT};
    if (poll(&output, 1, STDERR_WAIT_MS) > 0 && output.revents == POLLOUT)
        (void)!write(STDERR_FILENO, line, (size_t)(end - line));
}

void signals_log_fatal(const siginfo_t *about)
{
    write_line(LOGGER_ERROR, " error process killed by a signal", about);
}

static void on_hangup(int number, siginfo_t *about, void *context)
{
    const int saved_errno = errno;
    (void)number, (void)context;
    write_line(LOGGER_WARN, " warn process ignored SIGHUP", about);
    errno = saved_errno;
}

/* A fault happens again after the return, so that a core dump shows its place. */
static void on_fatal(int number, siginfo_t *about, void *context)
{
    const bool is_fault =
        about->si_code > 0 && (number == SIGSEGV || number == SIGBUS || number == SIGFPE || number == SIGILL);
    (void)context;
    signals_log_fatal(about);
    (void)sigaction(number, &before[number], NULL);
    if (!is_fault)
        (void)raise(number);
}

void signals_make_fatal(int number)
{
    (void)sigaction(number,
                    &(struct sigaction){.sa_sigaction = on_fatal, .sa_flags = SA_SIGINFO | SA_ONSTACK}, NULL);
}

static void watch_fatal(int number)
{
    struct sigaction now;
    if (sigaction(number, NULL, &now) != 0 || now.sa_handler == SIG_IGN)
        return;
    before[number] = now;
    signals_make_fatal(number);
}

void signals_watch(void)
{
    static const int fatal[] = {SIGINT,  SIGQUIT,   SIGILL,  SIGTRAP, SIGABRT, SIGBUS,    SIGFPE,
                                SIGUSR1, SIGSEGV,   SIGUSR2, SIGALRM, SIGTERM, SIGSTKFLT, SIGXCPU,
                                SIGXFSZ, SIGVTALRM, SIGPROF, SIGIO,   SIGPWR,  SIGSYS};
    for (size_t i = 0; i < sizeof fatal / sizeof fatal[0]; i++)
        watch_fatal(fatal[i]);
    for (int number = SIGRTMIN; number <= SIGRTMAX; number++)
        watch_fatal(number);
    (void)sigaction(
        SIGHUP, &(struct sigaction){.sa_sigaction = on_hangup, .sa_flags = SA_SIGINFO | SA_RESTART}, NULL);
}
