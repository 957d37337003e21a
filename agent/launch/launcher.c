#include "agent/launch/launcher.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/install/current.h"
#include "agent/launch/protocol.h"
#include "base/archive/agent_copy.h"
#include "base/disk/disk.h"
#include "base/disk/path.h"
#include "base/logger.h"
#include "base/process/exit_code.h"

/* Not fuzzed. Input: digests of a fixed length, which are only compared */

#define SILENCE_S         30u
#define PROOF_S           60u
#define TRIAL_S           90u
#define FAILURES_WINDOW_S 600u
#define EXIT_NOT_STARTED  127
#define CONTINUES         (-2)

struct child {
    pid_t pid; /* 0: no agent runs */
    int socket;
    uint64_t started_s, heard_s;
    bool has_spoken, is_accepted;
    int signal;              /* with which it was asked to stop; 0: it wasn't */
    const char *killed_for;  /* NULL: it wasn't killed */
    struct launch_news told; /* last */
};

struct launcher {
    const char *config;
    struct agent_copy_trust trust;
    char folder[PATH_TEXT_BYTES], proven_path[PATH_TEXT_BYTES];
    struct launch_news news;
    bool is_unsaved;      /* news.proven */
    uint32_t given_up;    /* how many of the wanted and the proven copies, in that order */
    uint64_t failed_s[2]; /* the last two failures of the next one; 0: none */
    /* Seconds in which the launcher itself ran, from 1. So a frozen machine doesn't look like a hung agent. */
    uint64_t now_s;
    sigset_t usual_mask;
    struct child child;
};

static const int signals[] = {SIGTERM, SIGINT, SIGPWR, SIGCHLD, SIGHUP, SIGPIPE};
static volatile sig_atomic_t stop_signal;

/** A log that nobody reads must not stop the launcher. */
static void log_copy(enum logger_level level, const char *event, const char *copy, const char *why)
{
    struct pollfd output = {.fd = STDERR_FILENO, .events = POLLOUT};
    if (poll(&output, 1, 0) == 1)
        logger_write(level, "launcher", event, "copy=%.12s%s%s%s",
                     text_same(copy, LAUNCH_INSTALLED) ? "installed" : copy, why ? " why=\"" : "",
                     why ? why : "", why ? "\"" : "");
}

/* --- proven copies --- */

static void read_proven(struct launcher *self)
{
    struct error error = {0};
    SCOPED_BYTES(text, 0);
    if (disk_small_read(self->proven_path, &text, &error) == ERROR_OK &&
        text.length == sizeof self->news.proven)
        memcpy(self->news.proven, text.data, text.length);
    for (size_t i = 0; i < LAUNCH_PROVEN_MAX; i++)
        self->news.proven[i][LAUNCH_DIGEST_BYTES - 1] = '\0';
}

static void set_proven(struct launcher *self, const char *newest, const char *older)
{
    char proven[LAUNCH_PROVEN_MAX][LAUNCH_DIGEST_BYTES] = {{0}};
    (void)text_print(proven[0], sizeof proven[0], "%s", newest);
    (void)text_print(proven[1], sizeof proven[1], "%s", older);
    self->is_unsaved |= memcmp(self->news.proven, proven, sizeof proven) != 0;
    memcpy(self->news.proven, proven, sizeof proven);
}

/** Until this succeeds, a boot repeats the trial. */
static void save_proven(struct launcher *self)
{
    struct error error = {0};
    const struct span proven = span_of(self->news.proven, sizeof self->news.proven);
    self->is_unsaved = self->is_unsaved && disk_small_write(self->proven_path, proven, &error) != ERROR_OK;
}

/* --- which copy --- */

static bool is_installed(const char *copy)
{
    return text_same(copy, LAUNCH_INSTALLED);
}

static bool is_on_trial(const struct launcher *self)
{
    return self->given_up == 0 && !is_installed(self->news.running) &&
           !text_same(self->news.running, self->news.proven[0]);
}

static void give_up(struct launcher *self, const char *copy, const char *why)
{
    log_copy(LOGGER_ERROR, "giving up on a copy", copy, why);
    if (self->given_up++ == 0)
        (void)text_print(self->news.fault, sizeof self->news.fault, "%s", why);
    memset(self->failed_s, 0, sizeof self->failed_s);
}

static const char *choose_copy(struct launcher *self)
{
    while (self->given_up <= LAUNCH_PROVEN_MAX) {
        const char *copy = self->given_up == 0 ? self->news.wanted : self->news.proven[self->given_up - 1];
        char folder[PATH_TEXT_BYTES];
        struct error error = {0};
        bool is_outdated;
        (void)text_print(folder, sizeof folder, "%s/versions/%s", self->folder, copy);
        if (!copy[0] || is_installed(copy))
            break;
        if (self->given_up > 0 && text_same(copy, self->news.wanted))
            self->given_up++;
        else if (agent_copy_check(folder, &self->trust, &is_outdated, &error) != ERROR_OK)
            give_up(self, copy, error.message);
        else
            return is_outdated ? LAUNCH_INSTALLED : copy;
    }
    return LAUNCH_INSTALLED;
}

static void ask_to_stop(struct launcher *self, int signal)
{
    if (self->child.signal == 0 && kill(self->child.pid, signal) == 0)
        self->child.signal = signal;
}

static bool is_newer_than_wanted(const struct launcher *self, const char *copy)
{
    char folder[PATH_TEXT_BYTES], wanted[PATH_TEXT_BYTES];
    (void)text_print(folder, sizeof folder, "%s/versions/%s", self->folder, copy);
    (void)text_print(wanted, sizeof wanted, "%s/versions/%s", self->folder, self->news.wanted);
    return agent_copy_is_newer(folder, wanted);
}

/** A link that can't be read hasn't moved. A copy that was left for an older one is no fallback any more. */
static void follow_link(struct launcher *self)
{
    char wanted[LAUNCH_DIGEST_BYTES] = LAUNCH_INSTALLED;
    errno = 0;
    if ((!current_read(self->folder, wanted) && errno != ENOENT) || text_same(wanted, self->news.wanted))
        return;
    memcpy(self->news.wanted, wanted, sizeof wanted);
    self->news.fault[0] = '\0';
    self->given_up = 0;
    memset(self->failed_s, 0, sizeof self->failed_s);
    if (is_installed(wanted) || text_same(wanted, self->news.proven[1]))
        set_proven(self, is_installed(wanted) ? "" : wanted, "");
    for (size_t i = 0; i < LAUNCH_PROVEN_MAX && is_newer_than_wanted(self, self->news.proven[0]); i++)
        set_proven(self, self->news.proven[1], "");
    if (self->child.pid != 0 && !text_same(choose_copy(self), self->news.running))
        ask_to_stop(self, SIGTERM);
}

/* --- the agent --- */

/** An agent that is being replaced hears nothing, so it never takes itself for the wanted one. */
static void tell_agent(struct launcher *self)
{
    struct child *child = &self->child;
    if (child->signal == 0 && memcmp(&child->told, &self->news, sizeof self->news) != 0 &&
        send(child->socket, &self->news, sizeof self->news, MSG_DONTWAIT | MSG_NOSIGNAL) > 0)
        child->told = self->news;
}

/** Returns only if the agent is to be the installed one. */
static void become_agent(const struct launcher *self, pid_t parent, int socket)
{
    char number[16], program[PATH_TEXT_BYTES];
    close(self->child.socket);
    for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++)
        (void)signal(signals[i], SIG_DFL);
    (void)sigprocmask(SIG_SETMASK, &self->usual_mask, NULL);
    (void)text_print(number, sizeof number, "%d", socket);
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent ||
        setenv(LAUNCH_VARIABLE, number, 1) != 0)
        _exit(EXIT_NOT_STARTED);
    if (is_installed(self->news.running))
        return;
    (void)text_print(program, sizeof program, "%s/versions/%s/" AGENT_COPY_ARCH "/" AGENT_COPY_PROGRAM,
                     self->folder, self->news.running);
    execl(program, program, "--config", self->config, (char *)NULL);
    _exit(EXIT_NOT_STARTED);
}

/** No copy is to blame for a lack of descriptors or processes, so the next second brings another try. */
static int start_agent(struct launcher *self)
{
    const pid_t parent = getpid();
    int ends[2];
    self->child = (struct child){.socket = -1, .started_s = self->now_s, .heard_s = self->now_s};
    if (socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends) != 0)
        return CONTINUES;
    (void)text_print(self->news.running, sizeof self->news.running, "%s", choose_copy(self));
    self->child.socket = ends[0];
    tell_agent(self);
    const pid_t pid = self->child.told.running[0] ? fork() : -1;
    if (pid == 0) {
        become_agent(self, parent, ends[1]);
        return LAUNCHER_IN_CHILD;
    }
    log_copy(pid > 0 ? LOGGER_INFO : LOGGER_ERROR,
             pid > 0 ? "starting the agent" : "the agent can't be started", self->news.running,
             pid > 0 ? NULL : strerror(errno));
    close(ends[1]);
    if (pid > 0)
        self->child.pid = pid;
    else
        close(ends[0]);
    return CONTINUES;
}

static void hear_agent(struct launcher *self)
{
    struct child *child = &self->child;
    for (char word; recv(child->socket, &word, 1, MSG_DONTWAIT) == 1;) {
        child->has_spoken = true;
        child->heard_s = self->now_s;
        child->is_accepted |= word == LAUNCH_ACCEPTED;
    }
}

static void watch_agent(struct launcher *self)
{
    struct child *child = &self->child;
    const uint64_t age_s = self->now_s - child->started_s;
    const bool is_tried = is_on_trial(self) && child->signal == 0;
    const bool is_watched = !is_installed(self->news.running) || (child->signal != 0 && stop_signal == 0);
    if (stop_signal != 0 && (stop_signal != SIGPWR || child->has_spoken))
        ask_to_stop(self, stop_signal);
    if (is_watched && self->now_s >= child->heard_s + SILENCE_S)
        child->killed_for = "it hung for 30 s";
    else if (is_tried && !child->is_accepted && age_s >= TRIAL_S)
        child->killed_for = "no node accepted its report within 90 s";
    if (child->killed_for != NULL) {
        (void)kill(child->pid, SIGKILL);
    } else if (is_tried && child->is_accepted && age_s >= PROOF_S) {
        set_proven(self, self->news.running, self->news.proven[0]);
        log_copy(LOGGER_INFO, "a copy is proven", self->news.running, NULL);
    }
}

static void count_failure(struct launcher *self, int how)
{
    char why[sizeof self->news.fault];
    const bool is_third = self->failed_s[1] != 0 && self->now_s < self->failed_s[1] + FAILURES_WINDOW_S;
    const char *count = is_third ? ", its third failure in ten minutes" : "";
    if (self->child.killed_for != NULL)
        (void)text_print(why, sizeof why, "%s%s", self->child.killed_for, count);
    else
        (void)text_print(why, sizeof why,
                         WIFEXITED(how) ? "it exited with code %d%s" : "it died of signal %d%s",
                         WIFEXITED(how) ? WEXITSTATUS(how) : WTERMSIG(how), count);
    self->failed_s[1] = self->failed_s[0];
    self->failed_s[0] = self->now_s;
    if (is_on_trial(self) || is_third)
        give_up(self, self->news.running, why);
    else
        log_copy(LOGGER_WARN, "the agent has failed", self->news.running, why);
}

/** At a shutdown, only an agent that has drained the workers ends the launcher. */
static int reap_agent(struct launcher *self)
{
    int how;
    if (waitpid(self->child.pid, &how, WNOHANG) != self->child.pid)
        return CONTINUES;
    const int code = WIFEXITED(how) ? WEXITSTATUS(how) : EXIT_FATAL;
    const bool is_shutdown = self->child.signal == SIGPWR;
    close(self->child.socket);
    self->child.pid = 0;
    if (self->child.signal != 0 && !is_shutdown)
        return CONTINUES;
    if (is_installed(self->news.running) || (is_shutdown && code == EXIT_CLEAN))
        return code;
    count_failure(self, how);
    return CONTINUES;
}

/* --- the loop --- */

/** systemd sends SIGTERM right after SIGPWR. */
static void note_signal(int number)
{
    if (number == SIGPWR || (stop_signal == 0 && (number == SIGTERM || number == SIGINT)))
        stop_signal = number;
}

static void catch_signals(struct launcher *self)
{
    sigset_t caught;
    stop_signal = 0;
    (void)sigemptyset(&caught);
    for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++)
        (void)sigaddset(&caught, signals[i]);
    (void)sigprocmask(SIG_BLOCK, &caught, &self->usual_mask);
    for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++)
        (void)sigaction(signals[i], &(struct sigaction){.sa_handler = note_signal, .sa_mask = caught}, NULL);
}

/** Signals arrive only here, one in each call. All that have come are taken before any is passed on. */
static void sleep_a_second(struct launcher *self)
{
    sigset_t none;
    (void)sigemptyset(&none);
    if (ppoll(NULL, 0, &(struct timespec){.tv_sec = 1}, &none) == 0)
        self->now_s++;
    while (ppoll(NULL, 0, &(struct timespec){0}, &none) < 0 && errno == EINTR)
        continue;
}

static int take_turn(struct launcher *self)
{
    struct child *child = &self->child;
    const int code = child->pid != 0 ? reap_agent(self) : CONTINUES;
    if (code != CONTINUES)
        return code;
    if (child->pid == 0 && stop_signal != 0 && stop_signal != SIGPWR)
        return EXIT_CLEAN;
    if (stop_signal == 0)
        follow_link(self);
    save_proven(self);
    if (child->pid == 0)
        return self->now_s > child->started_s ? start_agent(self) : CONTINUES;
    hear_agent(self);
    watch_agent(self);
    tell_agent(self);
    return CONTINUES;
}

int launcher_run(const char *config, const struct edge_settings *settings)
{
    struct launcher self = {.config = config,
                            .trust = {settings->agent_keys, settings->agent_key_count, AUTONOMY_VERSION},
                            .news.installed = AUTONOMY_VERSION,
                            .now_s = 1};
    int code;
    path_join(self.folder, settings->state_dir, "artifacts/" AGENT_COPY_NAME);
    path_join(self.proven_path, self.folder, "proven");
    read_proven(&self);
    catch_signals(&self);
    while ((code = take_turn(&self)) == CONTINUES)
        sleep_a_second(&self);
    return code;
}
