#include "agent/confine/confine.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/confine/landlock.h"
#include "agent/confine/secrets.h"
#include "agent/confine/shared.h"
#include "agent/confine/signal_proxy.h"
#include "agent/worker/group.h"
#include "agent/worker/temporary.h"
#include "base/check.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/logger.h"

/* Not fuzzed. Input: what the agent has put into the environment, and a line of /proc */

#define ABI_VARIABLE   "EDGED_CONFINE"
#define PROXY_VARIABLE "EDGED_CONFINE_PROXY"
#define STATE_VARIABLE "EDGED_CONFINE_STATE"
#define RUN_VARIABLE   "EDGED_CONFINE_RUN"
#define SECRET_LIST    "EDGED_CONFINE_SECRET_" /* followed by 0, 1 and so on */
#define WRITABLE_LIST  "EDGED_CONFINE_WRITABLE_"

#define ENVIRONMENT_BYTES_MAX (1024u * 1024u)

/* The mark is a hard limit of 0. Linux doesn't enforce this limit, children inherit it, and only root can raise it. */
#define MARK_LIMIT RLIMIT_LOCKS
#define MARK_LINE  "Max file locks"

/* --- from the agent to its keepers --- */

static void export_text(const char *name, const char *value)
{
    const int failed = setenv(name, value, 1);
    CHECK(failed == 0, "out of memory");
}

static const char *read_item(const char *list, size_t index)
{
    char name[64];
    snprintf(name, sizeof name, "%s%zu", list, index);
    return getenv(name);
}

static void append_item(const char *list, const char *value)
{
    char name[64];
    size_t count = 0;
    while (read_item(list, count))
        count++;
    snprintf(name, sizeof name, "%s%zu", list, count);
    export_text(name, value);
}

/** A system call filter may kill the process that asks, so a child does. The answer is then 0. */
static void export_answer(const char *name, int (*ask_kernel)(void))
{
    char text[16];
    int how = 0;
    const pid_t child = fork();
    CHECK(child >= 0, "no process to find out what the kernel offers");
    if (child == 0) {
        (void)prctl(PR_SET_DUMPABLE, 0);
        _exit(ask_kernel());
    }
    (void)waitpid(child, &how, 0);
    snprintf(text, sizeof text, "%d", WIFEXITED(how) ? WEXITSTATUS(how) : 0);
    export_text(name, text);
}

static uint32_t read_answer(const char *name)
{
    const char *text = getenv(name);
    uint64_t answer;
    return text && parse_u64(text, UINT8_MAX, &answer) ? (uint32_t)answer : 0;
}

static void export_secret(void *context, const char *path)
{
    (void)context;
    append_item(SECRET_LIST, path);
}

/** The log quotes the output of every artifact. */
static void export_log(const struct edge_settings *settings)
{
    char path[PATH_MAX];
    struct stat status;
    if (settings->log == EDGE_LOG_FILE) {
        path_join(path, settings->run_dir, "log");
        append_item(SECRET_LIST, path);
        path_join(path, settings->run_dir, "log.1");
        append_item(SECRET_LIST, path);
    } else if (realpath("/proc/self/fd/2", path) && stat(path, &status) == 0 && S_ISREG(status.st_mode)) {
        append_item(SECRET_LIST, path);
    }
}

/** The relay opens after the first workers have started, and a rule needs a folder that exists. */
static void export_relay_folder(const char *path)
{
    struct error ignored = {0}; /* the relay reports it */
    (void)!disk_folders_make(path, &ignored);
    append_item(WRITABLE_LIST, path);
}

void confine_export(const struct edge_settings *settings)
{
    struct error error = {0};
    (void)unsetenv(ABI_VARIABLE);
    if (!settings->confine)
        return;
    export_answer(ABI_VARIABLE, landlock_ask_abi);
    export_answer(PROXY_VARIABLE, signal_proxy_try);
    export_text(STATE_VARIABLE, settings->state_dir);
    export_text(RUN_VARIABLE, settings->run_dir);
    secrets_each(settings, export_secret, NULL);
    export_log(settings);
    for (size_t i = 0; i < settings->writable_count; i++)
        append_item(WRITABLE_LIST, settings->writable[i]);
    if (relay_settings_wanted(&settings->relay)) {
        export_relay_folder(settings->relay.outbox);
        export_relay_folder(settings->relay.inbox);
    }
    if (shared_make(settings->state_dir, &error) != ERROR_OK ||
        shared_make(settings->run_dir, &error) != ERROR_OK)
        log_error("confine", "the folder for workers can't be made", "why=\"%s\"", error.message);
}

bool confine_is_on(void)
{
    return getenv(ABI_VARIABLE) != NULL;
}

uint32_t confine_landlock_abi(void)
{
    return read_answer(ABI_VARIABLE);
}

bool confine_forwards_signals(void)
{
    return confine_landlock_abi() >= LANDLOCK_ABI_SIGNALS && read_answer(PROXY_VARIABLE);
}

static void append_setting(struct bytes *settings, const char *variable)
{
    if (strncmp(variable, ABI_VARIABLE, strlen(ABI_VARIABLE)) == 0) /* all their names begin so */
        bytes_append(settings, variable, strlen(variable) + 1);
}

bool confine_is_outdated(pid_t keeper)
{
    char path[64];
    struct bytes text, theirs, ours;
    bytes_init(&text, 0);
    bytes_init(&theirs, 0);
    bytes_init(&ours, 0);
    snprintf(path, sizeof path, "/proc/%d/environ", (int)keeper);
    (void)!file_read_up_to(path, ENVIRONMENT_BYTES_MAX, &text, NULL);
    bytes_append(&text, "", 1);
    for (size_t at = 0; at < text.length; at += strlen((const char *)text.data + at) + 1)
        append_setting(&theirs, (const char *)text.data + at);
    for (char **variable = environ; *variable; variable++)
        append_setting(&ours, *variable);
    const bool is_outdated = theirs.length > 0 && !span_equal(bytes_span(&theirs), bytes_span(&ours));
    bytes_done(&text);
    bytes_done(&theirs);
    bytes_done(&ours);
    return is_outdated;
}

/* --- the rules --- */

static void allow_inside(struct landlock *rules, const char *folder, const char *name, unsigned rights)
{
    char path[PATH_TEXT_BYTES];
    path_join(path, folder, name);
    landlock_allow(rules, path, rights);
}

struct neighbours {
    struct landlock *rules;
    const char *own;
    char artifacts[PATH_TEXT_BYTES];
};

static void add_neighbour(void *context, const char *name)
{
    const struct neighbours *self = context;
    char folder[PATH_TEXT_BYTES], data[PATH_TEXT_BYTES];
    path_join(folder, self->artifacts, name);
    path_join(data, folder, "data");
    if (strcmp(folder, self->own) != 0)
        landlock_hide(self->rules, data); /* it may be a link to another disk */
    allow_inside(self->rules, folder, "versions", MAY_READ);
}

static enum error_code restrict_access(const char *folder, const char *temporary, struct error *error)
{
    const char *state = getenv(STATE_VARIABLE), *path;
    struct landlock rules;
    struct neighbours neighbours = {.rules = &rules, .own = folder};
    landlock_begin(&rules, confine_landlock_abi());
    landlock_hide(&rules, state);
    path_join(neighbours.artifacts, state, "artifacts");
    (void)!disk_list(neighbours.artifacts, add_neighbour, &neighbours, &rules.error);
    landlock_allow(&rules, "/",
                   MAY_CONNECT); /* first, since a secret is no reason to lose a socket beside it */
    for (size_t i = 0; (path = read_item(SECRET_LIST, i)); i++)
        if (secret_can_be_hidden(path))
            landlock_hide(&rules, path);
    landlock_allow(&rules, "/", MAY_READ);
    landlock_allow(&rules, "/dev", MAY_WRITE);
    landlock_allow(&rules, "/dev/shm", MAY_ALL);
    landlock_allow(&rules, "/dev/mqueue", MAY_ALL);
    landlock_allow(&rules, "/proc/self", MAY_WRITE);
    allow_inside(&rules, state, SHARED_FOLDER_NAME, MAY_READ);
    allow_inside(&rules, getenv(RUN_VARIABLE), SHARED_FOLDER_NAME, MAY_CONNECT);
    landlock_allow(&rules, folder, MAY_READ | MAY_CONNECT);
    allow_inside(&rules, folder, "data", MAY_ALL);
    landlock_allow(&rules, temporary, MAY_ALL);
    for (size_t i = 0; (path = read_item(WRITABLE_LIST, i)); i++)
        landlock_allow(&rules, path, MAY_ALL);
    return landlock_enforce(&rules, error);
}

enum error_code confine_enter(const char *folder, const char *run, bool is_worker, struct error *error)
{
    char temporary[PATH_TEXT_BYTES], worker[PATH_TEXT_BYTES], data[PATH_TEXT_BYTES];
    if (!confine_is_on())
        return ERROR_OK;
    if (setrlimit(MARK_LIMIT, &(struct rlimit){0, 0}) != 0 || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
        return path_error(error, "giving up privileges");
    path_join(temporary, run, TEMPORARY_FOLDER);
    path_join(worker, folder, "worker");
    path_join(data, folder, "data");
    (void)mkdir(temporary, 0700);
    export_text("TMPDIR", temporary); /* the keeper passes both on */
    export_text("HOME", data);
    if (!is_worker && confine_forwards_signals() && !signal_proxy_fork(worker))
        return path_error(error, "forwarding signals");
    return confine_landlock_abi() > 0 ? restrict_access(folder, temporary, error) : ERROR_OK;
}

enum confine_mark confine_read_mark(pid_t pid)
{
    char path[64], text[4096], hard[24];
    snprintf(path, sizeof path, "/proc/%d/limits", (int)pid);
    (void)kernel_text(path, text, sizeof text);
    const char *line = strstr(text, MARK_LINE);
    if (!line || sscanf(line, MARK_LINE " %*s %23s", hard) != 1)
        return CONFINE_UNKNOWN;
    return strcmp(hard, "0") == 0 ? CONFINE_MARKED : CONFINE_UNMARKED;
}
