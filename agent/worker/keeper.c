#include "agent/worker/keeper.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/confine/confine.h"
#include "agent/confine/late_folder.h"
#include "agent/worker/keeper_internal.h"
#include "agent/worker/processes.h"
#include "agent/worker/revision_files.h"
#include "agent/worker/temporary.h"
#include "base/backoff.h"
#include "base/bytes.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/logger.h"
#include "base/process/exit_code.h"

/* Not fuzzed. Input: a number on its own command line */

#define RECYCLE_MS    10000u /* a worker that exits sooner has done no work */
#define LOOK_MS       20     /* whether after_stop has ended */
#define KEEPER_MEMORY (64u * ARTIFACT_MEMORY)
#define CHECK_EXIT    1 /* of a check that didn't pass */

/* --- files --- */

static bool write_over(const char *path, int flags, const char *text, size_t length)
{
    const int file = open(path, O_WRONLY | O_CLOEXEC | flags, 0640);
    const bool written = file >= 0 && pwrite(file, text, length, 0) == (ssize_t)length;
    if (file >= 0)
        close(file);
    return written;
}

/** Each word is a file of its own, so nobody reads half of one. */
static void hold_status(struct keeper *self, char text[KEEPER_STATUS_BYTES])
{
    const struct keeper_status *status = &self->status;
    self->told = *status;
    memset(text, 0, KEEPER_STATUS_BYTES);
    const int length = snprintf(
        text, KEEPER_STATUS_BYTES,
        "%s %d %" PRIu32 " %" PRIu64 " 0 %.125s\n" /* the 0 keeps the place of a number that is gone */
        "%" PRIu64 " %" PRIu32 " %" PRIu64 "\n"
        "%" PRIu64 " %d %" PRIu32 " %s\n%d %d %s\n1\n", /* the 1 is `stores_given` */
        status->sha256, (int)status->worker, status->exits, status->started_ms, status->last,
        status->began_ms, status->restarts, status->restarts_since_ms, status->memory_bytes,
        status->probe.passed, status->probe.failures, status->probe.why, status->has_recycled,
        status->probe.is_unanswered, status->revision);
    CHECK(length > 0 && (size_t)length < KEEPER_STATUS_BYTES, "a status of %d bytes", length);
    const int word = memfd_create("edged-status", MFD_CLOEXEC);
    if (word >= 0 && write(word, text, KEEPER_STATUS_BYTES) == KEEPER_STATUS_BYTES)
        (void)dup3(word, KEEPER_STATUS_FD, O_CLOEXEC);
    if (word >= 0)
        close(word);
}

/** Two files take turns, and neither is ever cut: so a word needs no room that isn't there already. */
static void write_status(struct keeper *self)
{
    char path[PATH_TEXT_BYTES], fresh[PATH_TEXT_BYTES], text[KEEPER_STATUS_BYTES];
    path_join(path, self->run, "status");
    path_join(fresh, self->run, "status.new");
    hold_status(self, text);
    if (!write_over(fresh, O_CREAT, text, sizeof text) ||
        (renameat2(AT_FDCWD, fresh, AT_FDCWD, path, RENAME_EXCHANGE) != 0 && rename(fresh, path) != 0))
        (void)write_over(path, 0, text, sizeof text); /* there was no room for the second one yet */
}

/** What changes often isn't worth a write to the disk. */
static void tell_changes(struct keeper *self)
{
    const struct probe_result *now = &self->status.probe, *told = &self->told.probe;
    char text[KEEPER_STATUS_BYTES];
    if (now->passed != told->passed || now->failures != told->failures)
        write_status(self);
    else if (strcmp(now->why, told->why) != 0 || self->status.memory_bytes != self->told.memory_bytes)
        hold_status(self, text);
}

static void drain_output(struct keeper *self)
{
    char block[16384];
    ssize_t got;
    for (int round = 0; round < 16 && (got = read(self->output, block, sizeof block)) > 0; round++) {
        self->log.skips_file = !given_store(&self->given);
        keeper_log_write(&self->log, block, (size_t)got);
        if (self->is_confined)
            hint_read_output(&self->hint, &self->log, block, (size_t)got);
    }
}

static enum error_code load_version(struct keeper *self, const char *sha256, struct error *error)
{
    char versions[PATH_TEXT_BYTES];
    path_join(versions, self->folder, "versions");
    path_join(self->version, versions, sha256);
    if (artifact_read(self->version, &self->arena, &self->artifact, error) != ERROR_OK)
        return error->code;
    return keeper_fill_manifest(self->folder, self->run, &self->artifact, &self->arena, error);
}

/* --- the worker --- */

/** In a child, between fork and exec. */
static void leave_parent(const struct keeper *self, int output, pid_t parent)
{
    const int nothing = open("/dev/null", O_RDONLY | O_CLOEXEC);
    (void)setsid();
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent) /* it died before the line above */
        _exit(EXIT_FATAL);
    (void)signal(SIGPIPE, SIG_DFL);
    (void)sigprocmask(SIG_UNBLOCK, &self->signals, NULL);
    if (dup2(nothing, STDIN_FILENO) < 0 || dup2(output, STDOUT_FILENO) < 0 ||
        dup2(output, STDERR_FILENO) < 0 || chdir(self->version) != 0) {
        dprintf(output, "edged: %s: %s\n", self->version, strerror(errno));
        _exit(127);
    }
}

[[noreturn]] static void become_worker(struct keeper *self, pid_t keeper)
{
    const struct artifact *artifact = &self->artifact;
    (void)group_take(&self->group, 0);
    leave_parent(self, self->output_end, keeper);
    if (self->answers.ends[1] >= 0 && dup2(self->answers.ends[1], STDOUT_FILENO) < 0)
        _exit(127);
    if (self->once)
        keeper_execute(self, artifact->check, artifact->check_count);
    if (self->deaf.code != ERROR_OK) {
        dprintf(STDERR_FILENO, "edged: %s\n", self->deaf.message);
        _exit(127);
    }
    if (artifact->worker.stop_signal_number !=
        0) /* nohup, or a shell's `&`, may have made the agent ignore it */
        (void)signal(artifact->worker.stop_signal_number, SIG_DFL);
    sockets_place(&self->sockets);
    self->is_worker = self->one_off == NULL;
    keeper_execute(self, artifact->worker.command, artifact->worker.command_count);
}

static void become_probe(void *context, int output, pid_t runner)
{
    struct keeper *self = context;
    self->is_probe = true;
    leave_parent(self, output, runner);
    sockets_close(&self->sockets);
    keeper_execute(self, self->probe.wanted->command, self->probe.wanted->command_count);
}

/** @return false: some can't be killed */
static bool kill_processes(struct keeper *self)
{
    if (!self->may_find_strays && processes_are_gone(&self->group)) {
        group_remove(&self->group);
        return true;
    }
    const uint32_t left = processes_end(self->run, getpid());
    self->may_find_strays = left > 0;
    if (left > 0)
        log_error("keeper", "processes of a worker can't be killed", "count=%u folder=%s", left, self->run);
    return left == 0;
}

/** What a worker has and a check hasn't. Limits that can't be set are the agent's to report: it looks at them. */
static void equip_worker(struct keeper *self)
{
    const struct artifact_worker *worker = &self->artifact.worker;
    struct error unlimited = {0};
    self->deaf = (struct error){0};
    (void)!sockets_listen(&self->sockets, worker, &self->deaf);
    (void)!group_limits_set(&self->group, &worker->limits, &unlimited);
    group_memory_begin(&self->memory, &self->group, worker->limits.memory_bytes);
    keeper_probe_begin(&self->probe);
}

/** A version without the command forgets how that of an earlier one has failed. */
static void owe_after_stop(struct keeper *self)
{
    if (self->artifact.worker.after_stop_count > 0)
        memcpy(self->after_stop.owed, self->status.sha256, SHA256_TEXT_BYTES);
    else if (self->after_stop.failure[0])
        self->after_stop.failure[0] = '\0';
    else
        return;
    after_stop_write(self->run, &self->after_stop);
}

static void load_settings(struct keeper *self)
{
    arena_clear(&self->settings_arena);
    self->settings_fault = (struct error){0};
    (void)!revision_files_read_current(self->folder, &self->settings_arena, &self->settings,
                                       &self->settings_fault);
    (void)text_print(self->status.revision, sizeof self->status.revision, "%s", self->settings.id);
}

/** The settings in force may be those that the other side is trying. */
static bool keeps_settings(const struct keeper *self)
{
    char other[PATH_TEXT_BYTES];
    keeper_make_run(other, self->folder, "worker", !keeper_is_second(self->run));
    return self->artifact.worker.port_count > 0 && self->status.exits > 0 && keeper_pid(other) != 0;
}

/** The stored secrets last as long as the log. */
static void begin_log(struct keeper *self)
{
    keeper_log_begin(&self->log);
    given_begin_again(&self->given);
    if (!self->once && self->one_off == NULL)
        given_begin_again(&self->probe_given);
}

/** Nothing of the host's earlier scope outlasts its last worker. */
static void forget_scope(struct keeper *self)
{
    char before[PATH_TEXT_BYTES];
    keeper_log_begin(&self->log);
    path_join(before, self->run, "log.before");
    (void)unlink(before);
    given_forget_side(self->folder, keeper_is_second(self->run));
}

static void start_worker(struct keeper *self)
{
    const bool alone = kill_processes(self); /* one of them may have had an address that it listens on */
    drain_output(self);
    keeper_log_end_line(&self->log);
    if (alone && given_has_moved(&self->given))
        forget_scope(self);
    if (alone && given_is_full(&self->given))
        begin_log(self);
    if (alone) {
        temporary_reset(self->temporary);
        given_reset(&self->given);
    }
    self->hint = (struct hint){0};
    late_folder_forget();
    group_make(&self->group);
    if (!keeps_settings(self))
        load_settings(self);
    if (!self->once)
        equip_worker(self);
    if (!self->once && alone)
        owe_after_stop(self);
    const pid_t keeper = getpid(), worker = alone ? fork() : -1;
    self->start_at_ms = 0;
    if (worker == 0)
        become_worker(self, keeper);
    if (worker < 0) {
        self->start_at_ms = clock_monotonic_ms() + KEEPER_PAUSE_MAX_MS;
        return;
    }
    self->alone = false;
    self->restart = NULL;
    self->status.worker = worker;
    self->status.started_ms = clock_utc_ms();
    self->status.began_ms = clock_monotonic_ms();
    write_status(self);
}

static void describe_end(int status, char out[KEEPER_REASON_BYTES])
{
    if (WIFSIGNALED(status))
        snprintf(out, KEEPER_REASON_BYTES, "signal %d (%s)", WTERMSIG(status), strsignal(WTERMSIG(status)));
    else if (WEXITSTATUS(status) == 0)
        snprintf(out, KEEPER_REASON_BYTES, "exit code 0; a worker has to stay in the foreground");
    else
        snprintf(out, KEEPER_REASON_BYTES, "exit code %d", WEXITSTATUS(status));
}

static void plan_restart(struct keeper *self)
{
    struct keeper_status *status = &self->status;
    const uint64_t now = clock_monotonic_ms(), wall_ms = clock_utc_ms(), ran_ms = now - status->began_ms;
    if (ran_ms > KEEPER_CALM_MS)
        self->pauses = 0;
    uint32_t random; /* so that a fleet that recovers doesn't hit its dependencies all at once */
    random_bytes(&random, sizeof random);
    self->start_at_ms =
        now + backoff_spread(backoff_ms(KEEPER_PAUSE_MIN_MS, KEEPER_PAUSE_MAX_MS, self->pauses++), random);
    status->exits++;
    if (status->restarts == 0 || ran_ms >= KEEPER_QUIET_MS) {
        status->restarts = 0;
        status->restarts_since_ms = wall_ms;
    }
    status->restarts++;
    status->has_recycled = false;
}

static void worker_ended(struct keeper *self, int how)
{
    const bool in_time = self->kill_at_ms == 0 || clock_monotonic_ms() < self->kill_at_ms;
    self->status.worker = 0;
    self->status.memory_bytes = 0;
    self->rest_at_ms = 0;
    keeper_probe_end(&self->probe);
    drain_output(self);
    if (self->once) {
        self->over = true;
        self->result = WIFEXITED(how) && WEXITSTATUS(how) == 0 && in_time ? EXIT_CLEAN : CHECK_EXIT;
        if (in_time)
            describe_end(how, self->status.last);
    } else if (self->one_off != NULL) {
        keeper_one_off_note_end(self, how);
    } else if (!self->stopping && self->restart) {
        snprintf(self->status.last, sizeof self->status.last, "%s", self->restart->ending);
        plan_restart(self);
    } else if (!self->stopping) {
        if (!group_memory_blame(&self->memory, self->status.last))
            describe_end(how, self->status.last);
        plan_restart(self);
        self->status.has_recycled = WIFEXITED(how) && WEXITSTATUS(how) == 0 &&
                                    clock_monotonic_ms() >= self->status.began_ms + RECYCLE_MS;
    }
    if (WIFEXITED(how) && how != 0 && !self->stopping && !self->restart)
        hint_add_to_reason(&self->hint, self->status.last, sizeof self->status.last);
    write_status(self);
}

/* --- after the worker --- */

/** Signals wait meanwhile. @param ended  the keeper as it was for the worker that has ended */
static void await_after_stop(struct keeper *self, struct keeper *ended, char failure[KEEPER_REASON_BYTES])
{
    const struct artifact_worker *worker = &ended->artifact.worker;
    const uint64_t end_ms = clock_monotonic_ms() + worker->stop_after_ms;
    const pid_t keeper = getpid(), command = fork();
    int how = 0;
    if (command == 0) {
        leave_parent(ended, self->output_end, keeper);
        sockets_close(&ended->sockets);
        ended->probe.socket.address[0] = '\0';
        keeper_execute(ended, worker->after_stop, worker->after_stop_count);
    }
    if (command < 0) {
        snprintf(failure, KEEPER_REASON_BYTES, "it can't be started: %s", strerror(errno));
        return;
    }
    while (waitpid(command, &how, WNOHANG) != command) {
        if (clock_monotonic_ms() >= end_ms) {
            snprintf(failure, KEEPER_REASON_BYTES, "it took longer than stop_after");
            return;
        }
        (void)poll(&(struct pollfd){.fd = self->output, .events = POLLIN}, 1, LOOK_MS);
        drain_output(self);
    }
    if (how != 0)
        describe_end(how, failure);
}

/** The command is that of the version which owes it: a keeper that was killed may have had another one. */
static void run_after_stop(struct keeper *self)
{
    struct keeper ended = *self;
    struct after_stop result = {0};
    struct error error = {0};
    char line[KEEPER_REASON_BYTES + 32];
    (void)kill_processes(self);
    keeper_log_end_line(&self->log);
    arena_init(&ended.arena, KEEPER_MEMORY);
    if (load_version(&ended, self->after_stop.owed, &error) != ERROR_OK)
        (void)text_print(result.failure, sizeof result.failure, "%s", error.message);
    else if (ended.artifact.worker.after_stop_count > 0)
        await_after_stop(self, &ended, result.failure);
    arena_done(&ended.arena);
    (void)kill_processes(self);
    drain_output(self);
    keeper_log_end_line(&self->log);
    self->after_stop = result;
    after_stop_write(self->run, &result);
    if (!result.failure[0])
        return;
    log_warn("keeper", "after_stop failed", "artifact=%s why=\"%s\"", self->artifact.name, result.failure);
    snprintf(line, sizeof line, "edged: after_stop failed: %s\n", result.failure);
    keeper_log_write(&self->log, line, strlen(line));
}

/* --- the loop --- */

static void ask_to_end(struct keeper *self)
{
    const struct artifact_worker *worker = &self->artifact.worker;
    const uint64_t now = clock_monotonic_ms();
    const int own_signal = worker->stop_signal_number;
    self->kill_at_ms = now + (self->once ? 1 : worker->stop_after_ms);
    self->asked_ticks = processes_now_ticks();
    self->signalled_ticks = 0;
    /* The main process is a child that hasn't been reaped, so its pid can't belong to another process. */
    self->rest_unsignalled = !self->once && self->status.worker > 0 &&
                             kill(self->status.worker, own_signal != 0 ? own_signal : SIGTERM) == 0;
    self->rest_at_ms = self->rest_unsignalled && own_signal == 0 ? now + worker->stop_after_ms / 2 : 0;
    if (!self->rest_unsignalled)
        processes_terminate(self->run, (struct process_choice){0});
}

/** The main process may be a wrapper that passes on no signal. It gets no second one, which many programs take for an order to abort.
 * What it has started since its signal is part of its shutdown, and is left alone until it exits. */
static void signal_older_processes(struct keeper *self)
{
    self->rest_at_ms = 0;
    self->signalled_ticks = self->asked_ticks;
    processes_terminate(
        self->run, (struct process_choice){.before_ticks = self->asked_ticks, .spared = self->status.worker});
}

static void stop(struct keeper *self)
{
    if (self->stopping)
        return;
    self->stopping = true;
    self->result = self->once ? CHECK_EXIT : EXIT_CLEAN;
    self->start_at_ms = 0;
    keeper_probe_end(&self->probe);
    if (self->status.worker > 0 && !self->restart)
        ask_to_end(self);
}

static const struct restart_cause hang = {
    "restarting a worker that hangs",
    "edged: restarting the worker, because its probe gets no answer (restart_after)\n",
    "a hang (restart_after)"};
static const struct restart_cause late_folder = {
    "restarting a worker that can't read a new folder",
    "edged: restarting the worker, because it isn't up, and can't read a folder that came after its start\n",
    "a restart for a new folder"};

/** Its exit then counts as a crash, so gates and monitors see it. */
static void restart_worker(struct keeper *self, const struct restart_cause *cause)
{
    if (self->once || self->stopping || self->restart || self->status.worker == 0)
        return;
    self->restart = cause;
    log_warn("keeper", cause->logged, "artifact=%s", self->artifact.name);
    keeper_log_end_line(&self->log);
    keeper_log_write(&self->log, cause->line, strlen(cause->line));
    keeper_probe_end(&self->probe);
    ask_to_end(self);
}

/** What the worker had forked may take its time, too. */
static void look_at_rest(struct keeper *self)
{
    if (self->status.worker > 0 || self->once)
        return;
    if (self->alone) {
        self->kill_at_ms = 0;
        self->over = self->stopping;
    } else if (self->kill_at_ms == 0) {
        ask_to_end(self);
    } else if (self->rest_unsignalled) {
        self->rest_unsignalled = false;
        processes_terminate(self->run, (struct process_choice){.from_ticks = self->signalled_ticks});
    }
}

/** Each probe reads the `environment_file` again, and only the output of the last one is kept. */
static void end_probe(struct keeper *self, int how)
{
    keeper_probe_read(&self->probe);
    if (given_is_full(&self->probe_given))
        given_begin_again(&self->probe_given);
    if (!given_store(&self->probe_given))
        self->probe.said[0] = '\0';
    else if (self->is_confined && hint_blames_sudo(self->probe.said, strlen(self->probe.said)))
        snprintf(self->probe.said, sizeof self->probe.said, HINT_SUDO);
    given_reset(&self->probe_given);
    keeper_probe_reap(&self->probe, how);
}

static void take_signals(struct keeper *self)
{
    struct signalfd_siginfo info;
    pid_t ended;
    int how;
    while (read(self->signal_fd, &info, sizeof info) == (ssize_t)sizeof info)
        if (info.ssi_signo == KEEPER_HANG_SIGNAL)
            restart_worker(self, &hang);
        else if (info.ssi_signo == KEEPER_FOLDER_SIGNAL)
            restart_worker(self, &late_folder);
        else if (info.ssi_signo != SIGCHLD)
            stop(self);
    while ((ended = waitpid(-1, &how, WNOHANG)) > 0)
        if (ended == self->status.worker)
            worker_ended(self, how);
        else if (ended == self->probe.runner)
            end_probe(self, how);
    self->alone = ended < 0;
    look_at_rest(self);
}

/** @return 0: never */
static uint64_t memory_due_ms(const struct keeper *self)
{
    return self->status.worker > 0 ? self->memory.look_at_ms : 0;
}

static void describe_timeout(struct keeper *self)
{
    const bool has_own_limit =
        self->about && (self->artifact.hooks_within_ms > 0 || strcmp(self->kind, "drain") == 0);
    if (has_own_limit)
        snprintf(self->status.last, sizeof self->status.last, "took longer than %" PRIu64 " s",
                 self->limit_seconds);
    else
        snprintf(self->status.last, sizeof self->status.last, "took longer than limits.check_seconds");
}

static void take_time(struct keeper *self)
{
    const uint64_t now = clock_monotonic_ms();
    if (self->status.worker > 0)
        keeper_probe_tick(&self->probe);
    if (memory_due_ms(self) > 0 && now >= memory_due_ms(self))
        self->status.memory_bytes = group_memory_look(&self->memory);
    if (self->start_at_ms > 0 && now >= self->start_at_ms && self->alone)
        start_worker(self);
    if (self->rest_at_ms > 0 && now >= self->rest_at_ms)
        signal_older_processes(self);
    if (self->stop_at_ms > 0 && now >= self->stop_at_ms) {
        self->stop_at_ms = 0;
        self->is_overdue = !self->stopping;
        stop(self);
    }
    if (self->kill_at_ms == 0 || now < self->kill_at_ms)
        return;
    if (self->once && !self->stopping)
        describe_timeout(self);
    if (!kill_processes(self))
        self->kill_at_ms = now + KEEPER_PAUSE_MAX_MS;
}

static int wait_ms(const struct keeper *self)
{
    const uint64_t now = clock_monotonic_ms();
    const uint64_t times[] = {self->alone ? self->start_at_ms : 0,
                              self->kill_at_ms,
                              self->rest_at_ms,
                              self->stop_at_ms,
                              self->status.worker > 0 ? self->probe.due_ms : 0,
                              memory_due_ms(self)};
    uint64_t next = 0;
    for (size_t i = 0; i < sizeof times / sizeof times[0]; i++)
        if (times[i] > 0 && (next == 0 || times[i] < next))
            next = times[i];
    return next == 0 ? -1 : next <= now ? 10 : (int)(next - now);
}

static void run(struct keeper *self)
{
    self->alone = true;
    write_status(self);
    if (self->after_stop.owed[0] || self->stopping)
        self->start_at_ms = clock_monotonic_ms(); /* the loop sees to what comes first */
    else
        start_worker(self);
    while (!self->over) {
        struct pollfd ready[] = {{.fd = self->signal_fd, .events = POLLIN},
                                 {.fd = self->output, .events = POLLIN},
                                 {.fd = self->probe.fd, .events = POLLIN},
                                 {.fd = self->answers.ends[0], .events = POLLIN}};
        (void)poll(ready, 4, wait_ms(self));
        if (ready[1].revents)
            drain_output(self);
        if (ready[2].revents)
            keeper_probe_read(&self->probe);
        (void)given_store(&self->given); /* a notification or an answer may quote them, too */
        if (ready[3].revents)
            keeper_answers_read(&self->answers);
        take_signals(self);
        if (self->alone && self->after_stop.owed[0]) {
            run_after_stop(self);
            take_signals(self);
        }
        if (!self->over)
            take_time(self);
        tell_changes(self);
    }
    const bool alone = kill_processes(self);
    if (!alone && self->result == EXIT_CLEAN)
        self->result = KEEPER_EXIT_STRAYS;
    keeper_probe_done(&self->probe);
    struct error error = {0};
    if (keeper_answers_close(&self->answers, self->run, &error) != ERROR_OK) {
        (void)text_print(self->status.last, sizeof self->status.last, "%s", error.message);
        self->result = CHECK_EXIT;
    }
    write_status(self);
    sockets_send(&self->sockets, self->run);
    if (alone) /* last, because the agent kills a keeper that takes too long */
        temporary_reset(self->temporary);
}

/* --- the beginning --- */

/** @return false: another keeper is there */
static bool take_lock(struct keeper *self)
{
    char path[PATH_TEXT_BYTES];
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    path_join(path, self->run, "lock");
    self->lock = open(path, O_RDWR | O_CLOEXEC); /* asks nothing of a full disk */
    if (self->lock < 0 && (mkdir(self->run, 0750) == 0 || errno == EEXIST))
        self->lock = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0640);
    return self->lock >= 0 && fcntl(self->lock, F_SETLK, &lock) == 0;
}

static bool open_descriptors(struct keeper *self)
{
    int ends[2];
    (void)sigemptyset(&self->signals);
    (void)sigaddset(&self->signals, SIGTERM);
    (void)sigaddset(&self->signals, SIGINT);
    (void)sigaddset(&self->signals, KEEPER_HANG_SIGNAL);
    (void)sigaddset(&self->signals, KEEPER_FOLDER_SIGNAL);
    (void)sigaddset(&self->signals, SIGCHLD);
    (void)sigprocmask(SIG_BLOCK, &self->signals, NULL);
    (void)signal(SIGPIPE, SIG_IGN);
    self->signal_fd = signalfd(-1, &self->signals, SFD_NONBLOCK | SFD_CLOEXEC);
    if (self->signal_fd < 0 || pipe2(ends, O_CLOEXEC) != 0)
        return false;
    self->output = ends[0];
    self->output_end = ends[1];
    return fcntl(self->output, F_SETFL, O_NONBLOCK) == 0 && keeper_answers_open(&self->answers, self->kind);
}

/** All commands that run once take the place of the check. @return false: it is none of them */
static bool choose_command(struct artifact *artifact, const char *kind)
{
    const struct {
        const char *kind, **words;
        size_t count;
    } commands[] = {{"check", artifact->check, artifact->check_count},
                    {"hold", artifact->hold, artifact->hold_count},
                    {"compare", artifact->compare, artifact->compare_count},
                    {"before", artifact->before, artifact->before_count},
                    {"apply", artifact->apply, artifact->apply_count},
                    {"drain", artifact->drain, artifact->drain_count},
                    {"undrain", artifact->undrain, artifact->undrain_count}};
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++)
        if (strcmp(commands[i].kind, kind) == 0) {
            artifact->check = commands[i].words;
            artifact->check_count = commands[i].count;
            return true;
        }
    return false;
}

static int keep(struct keeper *self, const char *limit, struct error *error)
{
    uint64_t seconds = 0;
    if (load_version(self, self->status.sha256, error) != ERROR_OK ||
        (self->one_off != NULL && keeper_one_off_choose(self, error) != ERROR_OK))
        return EXIT_REFUSED;
    (void)choose_command(&self->artifact, self->kind);
    if ((self->once ? self->artifact.check_count : self->artifact.worker.command_count) == 0 ||
        (limit && !parse_u64(limit, 86400, &seconds))) {
        (void)error_set(error, ERROR_INVALID, "there is nothing to keep in %s", self->version);
        return EXIT_USAGE;
    }
    if (!take_lock(self) || !open_descriptors(self)) {
        (void)error_set(error, ERROR_LOCKED, "%s: another keeper is there, or the folder can't be used",
                        self->run);
        return EXIT_ENVIRONMENT;
    }
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1); /* who forks away is still ours to wait for */
    group_find(self->run, &self->group);
    self->is_confined = confine_applies(self->folder, self->status.sha256);
    given_open(&self->given, self->folder,
               self->once              ? GIVEN_CHECK
               : self->one_off != NULL ? GIVEN_ONE_OFF
                                       : GIVEN_WORKER,
               keeper_is_second(self->run));
    given_open(&self->probe_given, self->folder, GIVEN_PROBE, keeper_is_second(self->run));
    keeper_log_open(&self->log, self->run, self->once ? NULL : self->artifact.name);
    if (!self->stopping)
        begin_log(self);
    after_stop_read(self->run, self->status.sha256, &self->after_stop);
    self->probe = (struct keeper_probe){.wanted = &self->artifact.worker.probe,
                                        .run = self->run,
                                        .become = become_probe,
                                        .context = self,
                                        .result = &self->status.probe,
                                        .is_confined = self->is_confined,
                                        .fd = -1};
    self->limit_seconds = seconds;
    *(self->once ? &self->kill_at_ms : &self->stop_at_ms) =
        seconds > 0 ? clock_monotonic_ms() + seconds * 1000 : 0;
    run(self);
    return self->result;
}

int keeper_main(int argc, char **argv)
{
    struct keeper self = {0};
    struct error error = {0};
    char kind[16] = "";
    if (argc > 2)
        snprintf(kind, sizeof kind, "%.*s", (int)strcspn(argv[2], "."), argv[2]);
    self.kind = kind;
    self.once = choose_command(&self.artifact, self.kind);
    self.stopping = strcmp(self.kind, "after_stop") == 0;
    self.may_find_strays = self.stopping || strcmp(self.kind, "worker") == 0;
    self.one_off = argc > 5 && strcmp(self.kind, KEEPER_ONE_OFF) == 0 ? argv + 5 : NULL;
    self.about = argc == 8 && self.once ? argv + 5 : NULL;
    if (argc < 4 || strlen(argv[1]) > 1024 || strlen(argv[3]) != SHA256_TEXT_BYTES - 1 ||
        (!self.once && !self.may_find_strays && self.one_off == NULL &&
         strcmp(self.kind, "next-worker") != 0)) {
        fputs("edged keep FOLDER KIND SHA256 [SECONDS [FROM TO DIRECTION]]: the agent starts it\n", stderr);
        return EXIT_USAGE;
    }
    sockets_inherit(&self.sockets);
    (void)prctl(PR_SET_NAME, PROCESSES_KEEPER);
    arena_init(&self.arena, KEEPER_MEMORY);
    arena_init(&self.settings_arena, REVISION_MEMORY);
    snprintf(self.folder, sizeof self.folder, "%s", argv[1]);
    keeper_make_run(self.run, self.folder,
                    self.once              ? "check"
                    : self.one_off != NULL ? KEEPER_ONE_OFF
                                           : "worker",
                    keeper_is_second(argv[2]));
    path_join(self.temporary, self.run, TEMPORARY_FOLDER);
    memcpy(self.status.sha256, argv[3], SHA256_TEXT_BYTES);

    load_settings(&self); /* for an `after_stop` that is owed */
    const int result = keep(&self, argc > 4 ? argv[4] : NULL, &error);
    if (error.code != ERROR_OK)
        log_warn("keeper", "it can't start", "why=\"%s\"", error.message);
    arena_done(&self.settings_arena);
    arena_done(&self.arena);
    return result;
}
