/* Turns a keeper's child into one of the artifact's commands. */
#include <errno.h>
#include <inttypes.h>
#include <paths.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/confine/confine.h"
#include "agent/retired/environment.h"
#include "agent/worker/file_names.h"
#include "agent/worker/host_variables.h"
#include "agent/worker/keeper_internal.h"
#include "agent/worker/processes.h"
#include "agent/worker/temporary.h"
#include "base/archive/programs.h"
#include "base/schema/schema.h"

/** If a name is set twice, the last value counts. */
static void set_variable(struct keeper *self, const char *name, const char *value)
{
    const char *text = arena_printf(&self->arena, "%s=%s", name, value);
    const size_t head = strlen(name) + 1;
    size_t place = 0;
    while (place < self->variable_count && strncmp(self->variables[place], text, head) != 0)
        place++;
    if (place == VARIABLES_MAX)
        return;
    self->variables[place] = text;
    if (place == self->variable_count)
        self->variable_count++;
}

static void set_secret(struct keeper *self, const char *name, const char *value)
{
    given_add(self->is_probe ? &self->probe_given : &self->given, name, value);
    set_variable(self, name, value);
}

static enum error_code read_variables(struct keeper *self, const char *path, int names, struct error *error)
{
    struct environment_file file;
    const char *warning = retired_environment_read(self->folder, path, &self->arena, &file);
    *error = file.fault;
    if (error->code == ERROR_NOT_FOUND)
        return file_names_check(names, &self->settings, error);
    if (error->code == ERROR_OK && self->is_worker) {
        if (warning != NULL) /* the output of a probe or a hook is its answer */
            dprintf(STDERR_FILENO, "edged: warning: %s\n", warning);
        file_names_write(names, file.variables);
    }
    for (const struct variable *one = file.variables; one; one = one->next)
        set_secret(self, one->name, one->value);
    return error->code;
}

/** @param names  see file_names_open() */
static enum error_code make_environment(struct keeper *self, int names, const struct field_pair *host,
                                        struct error *error)
{
    static const char *const passed[] = {"PATH", "HOME", "USER", "LOGNAME", "LANG", "TZ", "TMPDIR"};
    const struct artifact_worker *worker = &self->artifact.worker;
    for (size_t i = 0; i < sizeof passed / sizeof passed[0]; i++)
        if (getenv(passed[i]))
            set_variable(self, passed[i], getenv(passed[i]));
    set_variable(self, PROCESSES_MARK, self->run);
    for (const struct field_pair *own =
             keeper_variables(self->folder, self->run, &self->artifact, &self->arena);
         own->key; own++)
        set_variable(self, own->key, own->value);
    for (; host->key; host++)
        set_variable(self, host->key, host->value);
    /* Unpacking drops timestamps, so Python would rewrite the version's .pyc files. */
    set_variable(self, "PYTHONDONTWRITEBYTECODE", "1");
    if (!temporary_is_shared())
        set_variable(self, "TMPDIR", self->temporary);
    if (self->about) {
        set_variable(self, "EDGED_FROM", self->about[0]);
        set_variable(self, "EDGED_TO", self->about[1]);
        set_variable(self, "EDGED_DIRECTION", self->about[2]);
    }
    if (self->sockets.count > 0) {
        set_variable(self, "LISTEN_PID", arena_printf(&self->arena, "%d", (int)getpid()));
        set_variable(self, "LISTEN_FDS", arena_printf(&self->arena, "%" PRIu32, self->sockets.count));
    }
    if (self->probe.socket.address[0])
        set_variable(self, "NOTIFY_SOCKET", self->probe.socket.address);
    if (self->probe.socket.address[0] && worker->probe.watchdog_ms > 0)
        set_variable(self, "WATCHDOG_USEC",
                     arena_printf(&self->arena, "%" PRIu64, worker->probe.watchdog_ms * 1000));
    for (size_t i = 0; i < worker->environment_count; i++)
        set_variable(self, worker->environment[i].key, worker->environment[i].value);
    if (worker->environment_file && read_variables(self, worker->environment_file, names, error) != ERROR_OK)
        return error_prefix(error, "worker.environment_file");
    for (size_t i = 0; i < self->settings.count; i++) {
        const struct setting *one = &self->settings.values[i];
        (one->is_secret ? set_secret : set_variable)(self, one->name, one->value);
    }
    return self->settings_fault.code == ERROR_OK
               ? ERROR_OK
               : error_set(error, ERROR_IO, "its settings: %s", self->settings_fault.message);
}

/** execvpe() searches this process's PATH. A PATH in the settings doesn't count, or the cluster could swap
 * a signed command. */
static void search_own_path_first(struct keeper *self)
{
    const struct artifact_worker *worker = &self->artifact.worker;
    const char *given = getenv("PATH"),
               *agents = arena_printf(&self->arena, "%s", given != NULL ? given : _PATH_DEFPATH);
    for (size_t i = 0; i < worker->environment_count; i++)
        if (strcmp(worker->environment[i].key, "PATH") == 0)
            (void)setenv("PATH", arena_printf(&self->arena, "%s:%s", worker->environment[i].value, agents),
                         1);
}

[[noreturn]] void keeper_execute(struct keeper *self, const char *const *words, size_t count)
{
    struct error error = {0};
    const char **command = arena_new(&self->arena, (count + 1) * sizeof *command); /* NULL at its end */
    memcpy(command, words, count * sizeof *words);
    const char *sha256 = strrchr(self->version, '/') + 1; /* an after_stop may belong to another version */
    const char *file = self->artifact.worker.environment_file;
    const int names = file != NULL ? file_names_open(self->folder, file, self->is_worker) : -1;
    const struct field_pair *host = host_variables_read(self->folder, &self->arena);
    if (confine_enter(self->folder, sha256, self->run, self->is_worker, &error) != ERROR_OK) {
        dprintf(STDERR_FILENO, "edged: %s can't be confined: %s\n", command[0], error.message);
        _exit(127);
    }
    if (make_environment(self, names, host, &error) != ERROR_OK) {
        dprintf(STDERR_FILENO, "edged: %s\n", error.message);
        _exit(127);
    }
    char *const *arguments = (char *const *)(uintptr_t)command, *const *variables =
                                                                    (char *const *)(uintptr_t)self->variables;
    search_own_path_first(self);
    /* execvpe() gives whatever the kernel refuses to sh, which is right only for a script without #!. */
    const char *platform = programs_find_platform(command[0]);
    const bool is_compiled_file = platform != NULL && strchr(command[0], '/') != NULL;
    if (!is_compiled_file)
        execvpe(command[0], arguments, variables);
    if (is_compiled_file || errno == ENOENT ||
        errno == EACCES) /* not in PATH, so try the artifact's folder */
        execve(command[0], arguments, variables);
    if (errno == ENOEXEC && platform != NULL)
        dprintf(STDERR_FILENO, "edged: %s is built for %s, which this host can't run\n", command[0],
                platform);
    else
        dprintf(STDERR_FILENO, "edged: %s can't be started: %s\n", command[0], strerror(errno));
    _exit(127);
}
