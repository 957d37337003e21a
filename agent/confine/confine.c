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
#include "agent/confine/late_folder.h"
#include "agent/confine/secrets.h"
#include "agent/confine/shared.h"
#include "agent/confine/signal_proxy.h"
#include "agent/worker/group.h"
#include "agent/worker/keeper.h"
#include "agent/worker/temporary.h"
#include "base/check.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/logger.h"

/* Not fuzzed. Input: what the agent has put into the environment, and a line of /proc */

#define STRICT_VARIABLE  "EDGED_CONFINE" /* the form's variable has the version of Landlock */
#define DEFAULT_VARIABLE "EDGED_CONFINE_DEFAULT"
#define EXEMPT_VARIABLE  "EDGED_CONFINE_EXEMPT"
#define CONFIG_VARIABLE  "EDGED_CONFINE_CONFIG"
#define PROXY_VARIABLE   "EDGED_CONFINE_PROXY"
#define STATE_VARIABLE   "EDGED_CONFINE_STATE"
#define RUN_VARIABLE     "EDGED_CONFINE_RUN"
#define SECRET_LIST      "EDGED_CONFINE_SECRET_" /* followed by 0, 1 and so on */
#define WRITABLE_LIST    "EDGED_CONFINE_WRITABLE_"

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

/** The log quotes the output of every artifact. The default form leaves a redirected one alone, or workers could create nothing
 * in /var/log. */
static void export_log(const struct edge_settings *settings)
{
    char path[PATH_MAX];
    struct stat status;
    if (settings->log == EDGE_LOG_FILE) {
        path_join(path, settings->run_dir, "log");
        append_item(SECRET_LIST, path);
        path_join(path, settings->run_dir, "log.1");
        append_item(SECRET_LIST, path);
    } else if (settings->confine && realpath("/proc/self/fd/2", path) && stat(path, &status) == 0 &&
               S_ISREG(status.st_mode)) {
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

static void export_strict(const struct edge_settings *settings)
{
    struct error error = {0};
    export_answer(STRICT_VARIABLE, landlock_ask_abi);
    export_answer(PROXY_VARIABLE, signal_proxy_try);
    if (shared_make(settings->state_dir, &error) != ERROR_OK ||
        shared_make(settings->run_dir, &error) != ERROR_OK)
        log_error("confine", "the folder for workers can't be made", "why=\"%s\"", error.message);
    shared_make_spares(settings->state_dir); /* its workers may outlive the setting */
}

/** The folder for workers comes with the first confined version, so an upgrade moves no file. */
static void export_default(const char *config)
{
    if (disk_exists(CONFINE_PODMAN_DROP_IN)) {
        export_text(DEFAULT_VARIABLE, "0");
        export_text(EXEMPT_VARIABLE, "1");
    } else {
        export_answer(DEFAULT_VARIABLE, landlock_ask_abi);
    }
    if (access(config, W_OK) == 0 && secret_can_be_hidden(config))
        export_text(CONFIG_VARIABLE, config);
}

void confine_export(const struct edge_settings *settings, const char *config)
{
    (void)unsetenv(STRICT_VARIABLE);
    (void)unsetenv(DEFAULT_VARIABLE);
    if (settings->confine)
        export_strict(settings);
    else if (!settings->has_confine)
        export_default(config);
    else
        return;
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
}

bool confine_is_strict(void)
{
    return getenv(STRICT_VARIABLE) != NULL;
}

bool confine_is_on(void)
{
    return confine_is_strict() || confine_landlock_abi() > 0;
}

bool confine_is_exempt(void)
{
    return getenv(EXEMPT_VARIABLE) != NULL;
}

static bool is_listed(const char *folder, const char *sha256)
{
    char path[PATH_TEXT_BYTES];
    (void)text_print(path, sizeof path, "%s/" CONFINE_FOLDER "/%s", folder, sha256);
    return sha256[0] && disk_exists(path);
}

bool confine_applies(const char *folder, const char *sha256)
{
    return confine_is_strict() || (confine_is_on() && is_listed(folder, sha256));
}

uint32_t confine_landlock_abi(void)
{
    return read_answer(confine_is_strict() ? STRICT_VARIABLE : DEFAULT_VARIABLE);
}

bool confine_forwards_signals(void)
{
    return read_answer(STRICT_VARIABLE) >= LANDLOCK_ABI_SIGNALS && read_answer(PROXY_VARIABLE);
}

static void append_setting(struct bytes *settings, const char *variable)
{
    if (strncmp(variable, STRICT_VARIABLE, strlen(STRICT_VARIABLE)) == 0) /* all their names begin so */
        bytes_append(settings, variable, strlen(variable) + 1);
}

bool confine_is_outdated(pid_t keeper, const char *folder, const char *sha256)
{
    bool confines = is_listed(folder, sha256);
    char path[64];
    SCOPED_BYTES(text, 0);
    SCOPED_BYTES(theirs, 0);
    SCOPED_BYTES(ours, 0);
    snprintf(path, sizeof path, "/proc/%d/environ", (int)keeper);
    (void)!file_read_up_to(path, ENVIRONMENT_BYTES_MAX, &text, NULL);
    bytes_append(&text, "", 1);
    for (size_t at = 0; at < text.length; at += strlen((const char *)text.data + at) + 1) {
        const char *variable = (const char *)text.data + at;
        confines |= strncmp(variable, STRICT_VARIABLE "=", sizeof STRICT_VARIABLE) == 0;
        append_setting(&theirs, variable);
    }
    for (char **variable = environ; *variable; variable++)
        append_setting(&ours, *variable);
    return confines && theirs.length > 0 && !span_equal(bytes_span(&theirs), bytes_span(&ours));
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
    if (strcmp(folder, self->own) != 0) { /* either may be a link to another disk */
        landlock_hide(self->rules, folder);
        landlock_hide(self->rules, data);
    }
    allow_inside(self->rules, folder, "versions", MAY_READ);
}

static void add_spare(void *context, const char *name)
{
    char spares[PATH_TEXT_BYTES];
    path_join(spares, getenv(STATE_VARIABLE), SHARED_SPARES);
    allow_inside(context, spares, name, MAY_READ);
}

/** Hides the agent's files and other artifacts' folders, and lets the rest be read. */
static void begin_rules(struct landlock *rules, uint32_t abi, const char *folder, bool is_worker)
{
    const char *state = getenv(STATE_VARIABLE), *path;
    struct neighbours neighbours = {.rules = rules, .own = folder};
    char spares[PATH_TEXT_BYTES];
    struct error missing = {0};
    landlock_begin(rules, abi);
    path_join(spares, state, SHARED_SPARES);
    (void)!disk_list(spares, add_spare, rules,
                     &missing); /* first: one that is taken meanwhile is a neighbour's */
    landlock_hide(rules, state);
    path_join(neighbours.artifacts, state, "artifacts");
    (void)!disk_list(neighbours.artifacts, add_neighbour, &neighbours, &rules->error);
    landlock_allow(rules, "/",
                   MAY_CONNECT); /* first, since a secret is no reason to lose a socket beside it */
    for (size_t i = 0; (path = read_item(SECRET_LIST, i)); i++)
        if (secret_can_be_hidden(path))
            landlock_hide(rules, path);
    if (is_worker)
        late_folder_record(rules);
    landlock_allow(rules, "/", MAY_READ);
    allow_inside(rules, state, SHARED_FOLDER_NAME, MAY_READ);
    landlock_allow(rules, folder, MAY_READ | MAY_CONNECT);
}

static enum error_code enforce_rules(struct landlock *rules, const char *folder, const char *temporary,
                                     struct error *error)
{
    const char *path;
    allow_inside(rules, folder, "data", MAY_ALL);
    landlock_allow(rules, temporary, MAY_ALL);
    for (size_t i = 0; (path = read_item(WRITABLE_LIST, i)); i++)
        landlock_allow(rules, path, MAY_ALL);
    return landlock_enforce(rules, error);
}

static enum error_code enter_strict(const char *folder, const char *run, const char *temporary,
                                    bool is_worker, struct error *error)
{
    char worker[PATH_TEXT_BYTES];
    struct landlock rules;
    keeper_make_run(worker, folder, "worker", keeper_is_second(run));
    export_text("TMPDIR", temporary);
    if (!is_worker && confine_forwards_signals() && !signal_proxy_fork(worker))
        return path_error(error, "forwarding signals");
    if (confine_landlock_abi() == 0)
        return ERROR_OK;
    begin_rules(&rules, confine_landlock_abi(), folder, is_worker);
    landlock_allow(&rules, "/dev", MAY_WRITE);
    landlock_allow(&rules, "/dev/shm", MAY_ALL);
    landlock_allow(&rules, "/dev/mqueue", MAY_ALL);
    landlock_allow(&rules, "/proc/self", MAY_WRITE);
    allow_inside(&rules, getenv(RUN_VARIABLE), SHARED_FOLDER_NAME, MAY_CONNECT);
    return enforce_rules(&rules, folder, temporary, error);
}

static enum error_code enter_default(const char *folder, const char *sha256, const char *temporary,
                                     bool is_worker, struct error *error)
{
    const uint32_t abi = confine_landlock_abi();
    const char *config = getenv(CONFIG_VARIABLE);
    char versions[PATH_TEXT_BYTES];
    struct landlock rules;
    path_join(versions, folder, "versions");
    begin_rules(&rules, abi < LANDLOCK_ABI_TRUNCATE ? abi : LANDLOCK_ABI_TRUNCATE, folder, is_worker);
    if (config != NULL)
        landlock_hide(&rules, config); /* it can still be read */
    landlock_allow(&rules, "/", MAY_ALL);
    allow_inside(&rules, versions, sha256, MAY_ALL);
    if (!landlock_allows_whole(&rules, temporary_find_shared()))
        export_text("TMPDIR", temporary);
    return enforce_rules(&rules, folder, temporary, error);
}

enum error_code confine_enter(const char *folder, const char *sha256, const char *run, bool is_worker,
                              struct error *error)
{
    char temporary[PATH_TEXT_BYTES], data[PATH_TEXT_BYTES];
    path_join(temporary, run, TEMPORARY_FOLDER);
    path_join(data, folder, "data");
    /* The keeper passes HOME and TMPDIR on. A version keeps its HOME on a host that has since stopped confining. */
    if (confine_is_strict() || is_listed(folder, sha256))
        export_text("HOME", data);
    if (!confine_applies(folder, sha256))
        return ERROR_OK;
    if (setrlimit(MARK_LIMIT, &(struct rlimit){0, 0}) != 0 || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
        return path_error(error, "giving up privileges");
    (void)mkdir(temporary, 0700);
    return confine_is_strict() ? enter_strict(folder, run, temporary, is_worker, error)
                               : enter_default(folder, sha256, temporary, is_worker, error);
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
