#include "agent/control/setup_checks.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/archive/artifact.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/disk/path.h"
#include "base/limits.h"
#include "base/process/set_up.h"

#define UNITS_MAX        96u
#define ANSWER_BYTES_MAX (1u << 20)
#define ARENA_BYTES      (4u << 20)
#define SYSTEMD_MS       3000u
#define FIXED_WORDS      4u /* of the command, before the units */
#define UNIT_LETTERS     "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.@:-"

struct survey {
    char artifacts[PATH_TEXT_BYTES]; /* the folder */
    setup_finding_fn *found;
    void *context;
    struct arena arena;
    const char *units[UNITS_MAX]; /* the agent's own, then those that hooks name, then the common servers */
    uint32_t unit_count, named_count;
    bool has_work_to_finish; /* some artifact has a worker or a `drain` hook */
};

static void survey_init(struct survey *self, const struct edge_settings *settings, setup_finding_fn *found,
                        void *context)
{
    *self = (struct survey){.found = found, .context = context};
    path_join(self->artifacts, settings->state_dir, "artifacts");
    arena_init(&self->arena, ARENA_BYTES);
}

/* --- folders --- */

/* @return false: it is there, and the agent can't write in it */
static bool check_folder(struct survey *self, const char *path)
{
    char strings[4096];
    struct passwd entry, *user = NULL;
    if (access(path, R_OK | W_OK | X_OK) == 0 || errno != EACCES)
        return true;
    (void)getpwuid_r(getuid(), &entry, strings, sizeof strings, &user);
    self->found(self->context, "folder", arena_printf(&self->arena, "the agent can't write in %s", path),
                user != NULL ? arena_printf(&self->arena, "chown -R %s: %s", user->pw_name, path)
                             : arena_printf(&self->arena, "chown -R %u %s", getuid(), path));
    arena_clear(&self->arena);
    return false;
}

static void check_artifact_folders(void *context, const char *name)
{
    static const char *const parts[] = {"", "/data", "/versions", "/archives", "/seals"};
    struct survey *self = context;
    char path[PATH_TEXT_BYTES];
    bool is_fine = name_valid(name);
    for (size_t i = 0; i < sizeof parts / sizeof parts[0] && is_fine; i++) {
        (void)text_print(path, sizeof path, "%s/%s%s", self->artifacts, name, parts[i]);
        is_fine = check_folder(self, path);
    }
}

void setup_check_folders(const struct edge_settings *settings, setup_finding_fn *found, void *context)
{
    struct survey self;
    struct error ignored = {0};
    survey_init(&self, settings, found, context);
    if (check_folder(&self, self.artifacts))
        (void)!disk_list(self.artifacts, check_artifact_folders, &self, &ignored);
    arena_done(&self.arena);
}

/* --- the units that matter --- */

static void add_unit(struct survey *self, const char *name, size_t length)
{
    const char *unit =
        arena_printf(&self->arena, "%.*s%s", (int)length, name, memchr(name, '.', length) ? "" : ".service");
    for (uint32_t i = 0; i < self->unit_count; i++)
        if (strcmp(self->units[i], unit) == 0)
            return;
    if (self->unit_count < UNITS_MAX)
        self->units[self->unit_count++] = unit;
}

/* The words after `systemctl VERB`, also within a line for a shell. One that names no running unit is dropped later. */
static void add_named_units(struct survey *self, const char *const *words, size_t count)
{
    enum { BEFORE, AT_VERB, AT_UNITS } place = BEFORE;
    for (size_t i = 0; i < count; i++)
        for (const char *at = words[i]; *at != '\0';) {
            const size_t length = strspn(at, UNIT_LETTERS);
            if (length == strlen("systemctl") && strncmp(at, "systemctl", length) == 0)
                place = AT_VERB;
            else if (length == 0 && strchr(";&|>\n", *at) != NULL)
                place = BEFORE;
            else if (length > 0 && *at != '-' && place == AT_UNITS && length < NAME_BYTES_MAX)
                add_unit(self, at, length);
            else if (length > 0 && *at != '-' && place == AT_VERB)
                place = AT_UNITS;
            at += length > 0 ? length : 1;
        }
}

static void read_hooks(void *context, const char *name)
{
    struct survey *self = context;
    char folder[PATH_TEXT_BYTES];
    struct artifact artifact;
    struct error not_installed = {0};
    SCOPED_ARENA(arena, ARTIFACT_MEMORY);
    (void)text_print(folder, sizeof folder, "%s/%s/current", self->artifacts, name);
    if (artifact_read(folder, &arena, &artifact, &not_installed) == ERROR_OK) {
        add_named_units(self, artifact.apply, artifact.apply_count);
        add_named_units(self, artifact.drain, artifact.drain_count);
        self->has_work_to_finish |=
            artifact.drain_count > 0 || (artifact.worker.command_count > 0 && !artifact.is_external);
    }
}

/* The innermost service in this process's control group. @return false: systemd hasn't started the agent */
static bool add_own_unit(struct survey *self)
{
    char text[4096] = "";
    const int file = set_up_has_systemd() && getenv("INVOCATION_ID") != NULL
                         ? open("/proc/self/cgroup", O_RDONLY | O_CLOEXEC)
                         : -1;
    if (file < 0)
        return false;
    (void)!read(file, text, sizeof text - 1);
    close(file);
    const char *end = NULL;
    for (const char *at = text; (at = strstr(at, ".service")) != NULL; at++)
        end = at + strlen(".service");
    const char *slash = end != NULL ? memrchr(text, '/', (size_t)(end - text)) : NULL;
    if (slash == NULL || strstr(text, "/system.slice/") == NULL)
        return false;
    add_unit(self, slash + 1, (size_t)(end - slash - 1));
    return true;
}

/* --- their order --- */

/* @return false: the time was up before the end */
static bool read_until_end(int input, struct bytes *out)
{
    char block[4096];
    struct pollfd readable = {.fd = input, .events = POLLIN};
    const uint64_t until_ms = clock_monotonic_ms() + SYSTEMD_MS;
    for (uint64_t now_ms; (now_ms = clock_monotonic_ms()) < until_ms;) {
        if (poll(&readable, 1, (int)(until_ms - now_ms)) <= 0)
            continue;
        const ssize_t got = read(input, block, sizeof block);
        if (got <= 0)
            return got == 0;
        bytes_append(out, block, (size_t)got);
    }
    return false;
}

/* @param out  a paragraph for each unit, in their order */
static bool ask_systemd(const struct survey *self, struct bytes *out)
{
    const char *words[FIXED_WORDS + UNITS_MAX + 1] = {"systemctl", "show", "--property=ActiveState,Before",
                                                      "--"};
    posix_spawn_file_actions_t files;
    int ends[2], status = -1;
    pid_t child;
    memcpy(words + FIXED_WORDS, self->units, self->unit_count * sizeof *words);
    if (pipe2(ends, O_CLOEXEC) != 0)
        return false;
    (void)posix_spawn_file_actions_init(&files);
    (void)posix_spawn_file_actions_adddup2(&files, ends[1], STDOUT_FILENO);
    const bool has_started =
        posix_spawnp(&child, words[0], &files, NULL, (char *const *)(uintptr_t)words, environ) == 0;
    (void)posix_spawn_file_actions_destroy(&files);
    close(ends[1]);
    if (has_started && !read_until_end(ends[0], out))
        (void)kill(child, SIGKILL);
    close(ends[0]);
    bytes_append(out, "", 1);
    return has_started && waitpid(child, &status, 0) == child && status == 0 && !out->overflow;
}

/* @param value  is one of the words of the property */
static bool has_value(const char *paragraph, const char *property, const char *value)
{
    const char *at = strstr(paragraph, property);
    for (at = at != NULL ? at + strlen(property) : ""; *at != '\0' && *at != '\n'; at += *at == ' ') {
        const size_t length = strcspn(at, " \n");
        if (length == strlen(value) && strncmp(at, value, length) == 0)
            return true;
        at += length;
    }
    return false;
}

static void judge_unit(struct survey *self, uint32_t place, const char *paragraph)
{
    const char *own = self->units[0], *unit = self->units[place];
    if (place == 0 || !has_value(paragraph, "ActiveState=", "active") || has_value(paragraph, "Before=", own))
        return;
    const char *fix =
        arena_printf(&self->arena, "run `systemctl edit %s`, and add Before=%s under [Unit]", unit, own);
    if (place < self->named_count)
        self->found(self->context, "shutdown",
                    arena_printf(&self->arena, "%s may stop before the agent has drained this host", unit),
                    fix);
    else
        self->found(
            self->context, "shutdown",
            arena_printf(&self->arena,
                         "warning: %s may stop before the workers do; if they or their hooks need it, %s",
                         unit, fix),
            NULL);
}

static void judge_units(struct survey *self)
{
    SCOPED_BYTES(answer, ANSWER_BYTES_MAX);
    char *paragraph = ask_systemd(self, &answer) ? (char *)answer.data : NULL;
    if (paragraph == NULL && self->named_count > 1)
        self->found(self->context, "shutdown",
                    "warning: systemctl doesn't answer the agent, so the order of units wasn't checked; is "
                    "dbus running?",
                    NULL);
    for (uint32_t place = 0; paragraph != NULL && place < self->unit_count; place++) {
        char *end = strstr(paragraph, "\n\n");
        if (end != NULL)
            *end = '\0';
        judge_unit(self, place, paragraph);
        paragraph = end != NULL ? end + 2 : NULL;
    }
}

void setup_check_shutdown(const struct edge_settings *settings, setup_finding_fn *found, void *context)
{
    static const char *const servers[] = {
        "nginx",         "haproxy",   "caddy",     "traefik", "apache2", "httpd",          "redis-server",
        "valkey-server", "memcached", "pgbouncer", "mariadb", "mysql",   "rabbitmq-server"};
    struct survey self;
    struct error ignored = {0};
    survey_init(&self, settings, found, context);
    if (add_own_unit(&self))
        (void)!disk_list(self.artifacts, read_hooks, &self, &ignored);
    self.named_count = self.unit_count;
    for (size_t i = 0; self.has_work_to_finish && i < sizeof servers / sizeof servers[0]; i++)
        add_unit(&self, servers[i], strlen(servers[i]));
    if (self.unit_count > 1)
        judge_units(&self);
    arena_done(&self.arena);
}
