#include "agent/worker/keepers.h"

#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/worker/after_stop.h"
#include "agent/worker/processes.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/logger.h"
#include "base/process/portable.h"

#define WORDS_MAX  9u /* of a keeper's command line */
#define PAUSE_MS   20u
#define AGAIN_MS   1000u
#define MARGIN_MS  5000u    /* beyond what the worker was promised, for a busy machine */
#define LONGEST_MS 7200000u /* no worker can be promised more */

void keepers_init(struct keepers *self, const char *folder, bool is_second)
{
    *self = (struct keepers){.folder = folder};
    keeper_make_run(self->worker, folder, "worker", is_second);
    keeper_make_run(self->check, folder, "check", is_second);
}

/** In a session of its own, with nothing open but stderr, for the keeper's own words, and the worker's sockets. */
static enum error_code spawn(char *const *arguments, const struct sockets *sockets, pid_t *out,
                             struct error *error)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t none;
    (void)sigemptyset(&none);
    (void)posix_spawn_file_actions_init(&files);
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    (void)posix_spawn_file_actions_addopen(&files, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
    for (uint32_t i = 0; i < sockets->count; i++)
        (void)posix_spawn_file_actions_adddup2(&files, sockets->fds[i], SOCKETS_FIRST + (int)i);
    (void)posix_spawn_file_actions_addclosefrom_np(&files, SOCKETS_FIRST + (int)sockets->count);
    (void)posix_spawnattr_setsigmask(&attributes, &none);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK);
    const int failed = portable_spawn_self(&files, &attributes, arguments, out);
    (void)posix_spawn_file_actions_destroy(&files);
    (void)posix_spawnattr_destroy(&attributes);
    return failed == 0 ? ERROR_OK
                       : error_set(error, ERROR_IO, "a keeper can't be started: %s", strerror(failed));
}

static enum error_code start(const struct keepers *self, const char *kind, const char *sha256,
                             const struct keeper_command *once, const struct sockets *sockets, pid_t *out,
                             struct error *error)
{
    char words[WORDS_MAX][PATH_TEXT_BYTES], seconds[24], sided[24];
    snprintf(sided, sizeof sided, "%s%s", kind, keeper_is_second(self->worker) ? KEEPER_SECOND : "");
    const struct keeper_command more = once ? *once : (struct keeper_command){0};
    const char *const texts[WORDS_MAX] = {"edged",   "keep",  self->folder,
                                          sided,     sha256,  once ? seconds : NULL,
                                          more.from, more.to, more.direction};
    char *arguments[WORDS_MAX + 1] = {0};
    snprintf(seconds, sizeof seconds, "%" PRIu64, more.seconds);
    for (size_t i = 0; i < WORDS_MAX && texts[i]; i++) {
        snprintf(words[i], sizeof words[i], "%s", texts[i]);
        arguments[i] = words[i];
    }
    return spawn(arguments, sockets, out, error);
}

enum error_code keepers_spawn(const char *const *words, pid_t *out, struct error *error)
{
    return spawn((char *const *)(uintptr_t)words, &(struct sockets){0}, out, error);
}

/** Reaps the worker's keeper, and learns whether it has left processes behind. */
static void reap(struct keepers *self)
{
    int how = -1;
    if (self->child > 0 && waitpid(self->child, &how, WNOHANG) != 0) {
        self->child = 0;
        self->is_worker_gone = how == 0;
    }
}

enum error_code keepers_start(struct keepers *self, const char *sha256, struct error *error)
{
    reap(self);
    if (self->child > 0 || (self->started_ms > 0 && clock_monotonic_ms() < self->started_ms + AGAIN_MS))
        return ERROR_OK; /* it is on its way, or will be */
    self->started_ms = clock_monotonic_ms();
    if (keeper_pid(self->worker) == 0)
        keeper_status_clear(self->worker); /* an earlier keeper's */
    const char *kind = self->is_worker_gone ? "next-worker" : "worker";
    self->is_worker_gone = false;
    const enum error_code code = start(self, kind, sha256, NULL, &self->sockets, &self->child, error);
    if (code == ERROR_OK)
        sockets_close(&self->sockets); /* the keeper's, from here on */
    return code;
}

bool keepers_glance(struct keepers *self, struct keeper_status *out)
{
    reap(self);
    const pid_t keeper = keeper_pid(self->worker);
    self->is_worker_gone &= keeper == 0; /* an earlier agent may have started one just before it exited */
    if (keeper > 0 && keeper_status_read(self->worker, out))
        return true;
    *out = (struct keeper_status){0};
    return false;
}

bool keepers_look(struct keepers *self, const char *sha256, struct keeper_status *out)
{
    if (keepers_glance(self, out) && strcmp(out->sha256, sha256) == 0)
        return true;
    *out = (struct keeper_status){0};
    return false;
}

bool keepers_busy_elsewhere(const struct keepers *self, const char *sha256)
{
    struct keeper_status status;
    return keeper_pid(self->worker) > 0 && keeper_status_read(self->worker, &status) &&
           strcmp(status.sha256, sha256) != 0;
}

static int is_keeper(const void *run, pid_t pid)
{
    return keeper_pid(run) == pid;
}

void keepers_restart(const struct keepers *self, pid_t worker, int signal)
{
    struct keeper_status status;
    const pid_t keeper = keeper_pid(self->worker);
    if (keeper > 0 && keeper_status_read(self->worker, &status) && status.worker == worker)
        process_signal(keeper, signal, is_keeper, self->worker);
}

bool keepers_ask_to_end(const char *run)
{
    const pid_t keeper = keeper_pid(run);
    if (keeper > 0)
        process_signal(keeper, SIGTERM, is_keeper, run);
    return keeper > 0;
}

/** Signals a keeper until it is gone. The worker's may still be on its way. @return false: it stays */
static bool end_keeper(struct keepers *self, const char *run, int signal, uint64_t patience_ms)
{
    const uint64_t end_ms = clock_monotonic_ms() + patience_ms;
    pid_t told = 0;
    for (;;) {
        reap(self);
        const pid_t keeper = keeper_pid(run);
        if (keeper == 0 && (run == self->check || self->child == 0))
            return true;
        *(run == self->check ? &self->is_check_gone : &self->is_worker_gone) = false;
        if (keeper > 0 && keeper != told)
            process_signal(keeper, signal, is_keeper, run);
        told = keeper;
        if (clock_monotonic_ms() > end_ms)
            return false;
        clock_sleep(PAUSE_MS);
    }
}

/** What this version's worker was promised from SIGTERM to SIGKILL, and its after_stop. Its keeper holds to that by itself. */
static uint64_t promised_ms(const struct keepers *self, const char *sha256)
{
    char versions[PATH_TEXT_BYTES], version[PATH_TEXT_BYTES];
    struct artifact artifact = {0};
    struct error error = {0};
    if (!sha256[0])
        return 0;
    SCOPED_ARENA(arena, ARTIFACT_MEMORY);
    path_join(versions, self->folder, "versions");
    path_join(version, versions, sha256);
    const bool known = artifact_read(version, &arena, &artifact, &error) == ERROR_OK;
    return known ? artifact.worker.stop_after_ms * (artifact.worker.after_stop_count > 0 ? 2 : 1)
                 : LONGEST_MS;
}

/** A keeper that was killed hasn't run it. @param likely  the version that it had */
static void catch_up_after_stop(struct keepers *self, const char *likely)
{
    struct after_stop state;
    struct error error = {0};
    after_stop_read(self->worker, likely, &state);
    if (!state.owed[0])
        return;
    self->is_worker_gone = false;
    if (start(self, "after_stop", state.owed, NULL, &(struct sockets){0}, &self->child, &error) != ERROR_OK)
        log_warn("keeper", "after_stop failed", "folder=%s why=\"%s\"", self->folder, error.message);
    else if (!end_keeper(self, self->worker, 0, promised_ms(self, state.owed) + MARGIN_MS))
        (void)end_keeper(self, self->worker, SIGKILL, MARGIN_MS);
}

enum error_code keepers_stop(struct keepers *self, struct error *error)
{
    struct processes_held held = {0};
    struct keeper_status status = {0};
    (void)keeper_status_read(self->worker, &status);
    const int mailbox = sockets_expect(self->worker);
    const pid_t keeper = keeper_pid(self->worker);
    if (keeper != 0 || !self->is_worker_gone)
        processes_hold(self->worker, keeper, &held);
    const bool ended =
        end_keeper(self, self->worker, SIGTERM, promised_ms(self, status.sha256) + MARGIN_MS) ||
        end_keeper(self, self->worker, SIGKILL, MARGIN_MS);
    sockets_receive(mailbox, self->worker, &self->sockets);
    processes_end_held(&held); /* a keeper that was killed leaves what has cleared its environment */
    if (!ended)
        return error_set(error, ERROR_TIMEOUT, "the keeper in %s can't be ended", self->worker);
    self->started_ms = 0;
    catch_up_after_stop(self, status.sha256);
    const uint32_t left = self->is_worker_gone ? 0 : processes_end(self->worker, 0);
    self->is_worker_gone = left == 0;
    return left == 0
               ? ERROR_OK
               : error_set(error, ERROR_TIMEOUT, "%" PRIu32 " processes of the worker can't be killed", left);
}

bool keepers_end_check(struct keepers *self)
{
    self->is_check_gone =
        !disk_exists(self->check) || (end_keeper(self, self->check, SIGKILL, MARGIN_MS) &&
                                      (self->is_check_gone || processes_end(self->check, 0) == 0));
    return self->is_check_gone;
}

enum error_code keepers_run(struct keepers *self, const struct keeper_command *command,
                            bool (*go_on)(void *context), void *context, struct error *error)
{
    struct keeper_status status = {0};
    char name[24];
    pid_t child = 0;
    int how = 0;
    bool stopped = false;
    if (!keepers_end_check(self))
        return error_set(error, ERROR_TIMEOUT, "an earlier check can't be ended");
    snprintf(name, sizeof name, command->direction ? "`%s` hook" : "%s", command->kind);
    keeper_status_clear(self->check);
    const uint64_t end_ms = clock_monotonic_ms() + command->seconds * 1000 + 2 * MARGIN_MS;
    if (start(self, command->kind, command->sha256, command, &(struct sockets){0}, &child, error) != ERROR_OK)
        return error->code;
    while (waitpid(child, &how, WNOHANG) == 0) {
        if (!stopped && (!go_on(context) || clock_monotonic_ms() > end_ms)) {
            (void)kill(child, SIGTERM);
            stopped = true;
        }
        clock_sleep(PAUSE_MS);
    }
    self->is_check_gone = how == 0;
    if (!stopped && WIFEXITED(how) && (WEXITSTATUS(how) == 0 || WEXITSTATUS(how) == KEEPER_EXIT_STRAYS))
        return ERROR_OK;
    if (WIFSIGNALED(how))
        (void)keepers_end_check(self);
    if (stopped)
        return error_set(error, ERROR_CLOSED, "the %s was ended", name);
    (void)keeper_status_read(self->check, &status);
    return error_set(error, ERROR_CONFLICT, "its %s didn't pass: %s", name,
                     status.last[0]     ? status.last
                     : WIFSIGNALED(how) ? "its keeper was killed"
                                        : "it didn't start");
}
