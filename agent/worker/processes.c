#include "agent/worker/processes.h"

#include <dirent.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <unistd.h>

#include "agent/worker/group.h"
#include "base/bytes.h"
#include "base/clock.h"
#include "base/disk/file.h"
#include "base/disk/path.h"

/* Not fuzzed. Input: names in /proc */

#define ENVIRONMENT_BYTES_MAX (8u * 1024u * 1024u) /* Linux allows 6 */
#define KILL_ROUNDS           200u
#define KILL_PAUSE_MS         20u
#define ANCESTORS_MAX         4096u /* a chain that is longer was read while it changed */

struct search {
    const char *run;
    pid_t keeper; /* 0: none */
    struct group group;
};

/* --- which are the worker's --- */

struct origin {
    char state;
    pid_t parent; /* 0: there is no such process */
};

static struct origin origin_of(pid_t pid)
{
    char path[64], text[512];
    struct origin origin = {0};
    snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    (void)kernel_text(path, text, sizeof text);
    const char *behind = strrchr(text, ')'); /* its name may have any character */
    if (behind && strlen(behind) > 4) {
        origin.state = behind[2];
        origin.parent = (pid_t)strtol(behind + 4, NULL, 10);
    }
    return origin;
}

bool process_is_kept(pid_t pid)
{
    char path[64], name[32];
    for (uint32_t i = 0; pid > 1 && i < ANCESTORS_MAX; i++, pid = origin_of(pid).parent) {
        snprintf(path, sizeof path, "/proc/%d/comm", (int)pid);
        (void)kernel_text(path, name, sizeof name);
        if (pid == getpid() || strcmp(name, PROCESSES_KEEPER "\n") == 0)
            return true;
    }
    return false;
}

static bool descends(pid_t pid, pid_t ancestor)
{
    for (uint32_t i = 0; ancestor > 0 && pid > 1 && i < ANCESTORS_MAX; i++) {
        pid = origin_of(pid).parent;
        if (pid == ancestor)
            return true;
    }
    return false;
}

/* Is "EDGED_RUN=<run>" one of the variables? */
static bool has_mark(pid_t pid, const char *run)
{
    char path[64], wanted[PATH_TEXT_BYTES + 16];
    struct bytes text;
    snprintf(path, sizeof path, "/proc/%d/environ", (int)pid);
    bytes_init(&text, 0);
    bytes_append(&text, "", 1);
    (void)!file_read_up_to(path, ENVIRONMENT_BYTES_MAX, &text, NULL);
    wanted[0] = '\0';
    const int length = snprintf(wanted + 1, sizeof wanted - 1, PROCESSES_MARK "=%s", run) + 2; /* both NULs */
    const bool found = memmem(text.data, text.length, wanted, (size_t)length) != NULL;
    bytes_done(&text);
    return found;
}

static int belongs(const void *context, pid_t pid)
{
    const struct search *self = context;
    return pid != getpid() && pid != self->keeper &&
           (group_has(&self->group, pid) || descends(pid, self->keeper) || has_mark(pid, self->run));
}

/** Lists all processes before it visits one: a child that is started in response to a signal must not get that signal. */
static void each(const struct search *self, void (*visit)(void *context, pid_t pid), void *context)
{
    struct bytes found;
    uint64_t pid;
    bytes_init(&found, 0);
    DIR *all = opendir("/proc");
    for (const struct dirent *entry; all && (entry = readdir(all));)
        if (parse_u64(entry->d_name, INT32_MAX, &pid) && belongs(self, (pid_t)pid))
            bytes_append(&found, &pid, sizeof pid);
    if (all)
        closedir(all);
    for (size_t at = 0; at < found.length; at += sizeof pid) {
        memcpy(&pid, found.data + at, sizeof pid);
        visit(context, (pid_t)pid);
    }
    bytes_done(&found);
}

static struct search search_for(const char *run, pid_t keeper)
{
    struct search search = {.run = run, .keeper = keeper};
    group_find(run, &search.group);
    return search;
}

bool processes_include(const char *run, pid_t keeper, pid_t pid)
{
    const struct search search = search_for(run, keeper);
    return belongs(&search, pid);
}

/* --- signals --- */

void process_signal(pid_t pid, int signal, int (*holds)(const void *context, pid_t pid), const void *context)
{
    const int process = pidfd_open(pid, 0);
    if (process < 0)
        return;
    if (holds(context, pid))
        (void)pidfd_send_signal(process, signal, NULL, 0);
    close(process);
}

struct sending {
    const struct search *search;
    int signal;
    uint32_t count;
};

static void send_to(void *context, pid_t pid)
{
    struct sending *self = context;
    process_signal(pid, self->signal, belongs, self->search);
    self->count += origin_of(pid).state != 'Z'; /* its parent has yet to ask how it ended */
}

uint32_t processes_signal(const char *run, pid_t keeper, int signal)
{
    const struct search search = search_for(run, keeper);
    struct sending sending = {&search, signal, 0};
    each(&search, send_to, &sending);
    return sending.count;
}

uint32_t processes_end(const char *run, pid_t keeper)
{
    struct group group;
    group_find(run, &group);
    group_kill(&group); /* also those that have become another user's */
    uint32_t left = processes_signal(run, keeper, SIGKILL);
    for (uint32_t round = 0; left > 0 && round < KILL_ROUNDS; round++) {
        clock_sleep(KILL_PAUSE_MS);
        left = processes_signal(run, keeper, SIGKILL);
    }
    group_remove(&group);
    return left;
}

/* --- to be ended later --- */

static void hold_one(void *context, pid_t pid)
{
    struct processes_held *self = context;
    if (self->count < PROCESSES_HELD_MAX && (self->handles[self->count] = pidfd_open(pid, 0)) >= 0)
        self->count++;
}

void processes_hold(const char *run, pid_t keeper, struct processes_held *out)
{
    const struct search search = search_for(run, keeper);
    out->count = 0;
    each(&search, hold_one, out);
}

void processes_end_held(struct processes_held *self)
{
    for (uint32_t i = 0; i < self->count; i++) {
        struct pollfd end = {.fd = self->handles[i], .events = POLLIN};
        if (pidfd_send_signal(end.fd, SIGKILL, NULL, 0) == 0)
            (void)poll(&end, 1, KILL_ROUNDS * KILL_PAUSE_MS);
        close(end.fd);
    }
    self->count = 0;
}
