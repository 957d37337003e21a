#include "agent/worker/processes.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "agent/worker/group.h"
#include "base/bytes.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/disk/path.h"

/* Not fuzzed. Input: names in /proc */

#define ENVIRONMENT_BYTES_MAX (8u * 1024u * 1024u) /* Linux allows 6 */
#define LISTED_BYTES_MAX      (256u * 1024u) /* of pids; the whole of /proc takes no longer than so many */
#define STARTED_FIELD         22u            /* of /proc/PID/stat */
#define KILL_ROUNDS           200u
#define KILL_PAUSE_MS         20u
#define ANCESTORS_MAX         4096u /* a chain that is longer was read while it changed */

struct search {
    const char *run;
    pid_t keeper; /* 0: none */
    struct group group;
    bool reads_all; /* of /proc, also while there is a keeper */
};

/* --- which are the worker's --- */

struct origin {
    char state;
    pid_t parent; /* 0: there is no such process */
    uint64_t started_ticks;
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
    for (uint32_t field = 2; behind && field < STARTED_FIELD; field++)
        behind = strchr(behind + 1, ' ');
    origin.started_ticks = behind ? strtoull(behind, NULL, 10) : 0;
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
    snprintf(path, sizeof path, "/proc/%d/environ", (int)pid);
    SCOPED_BYTES(text, 0);
    bytes_append(&text, "", 1);
    (void)!file_read_up_to(path, ENVIRONMENT_BYTES_MAX, &text, NULL);
    wanted[0] = '\0';
    const int length = snprintf(wanted + 1, sizeof wanted - 1, PROCESSES_MARK "=%s", run) + 2; /* both NULs */
    return memmem(text.data, text.length, wanted, (size_t)length) != NULL;
}

static int belongs(const void *context, pid_t pid)
{
    const struct search *self = context;
    return pid != getpid() && pid != self->keeper &&
           (group_has(&self->group, pid) || descends(pid, self->keeper) || has_mark(pid, self->run));
}

/* --- lists of them --- */

static pid_t pid_at(const struct bytes *list, size_t at)
{
    pid_t pid;
    memcpy(&pid, list->data + at, sizeof pid);
    return pid;
}

/** Appends a kernel's file of numbers. @return false: it can't be read */
static bool list_file(const char *path, struct bytes *list)
{
    char *rest;
    uint64_t pid;
    SCOPED_BYTES(text, 0);
    const bool is_read = file_read_up_to(path, LISTED_BYTES_MAX, &text, NULL) == ERROR_OK;
    bytes_append(&text, "", 1);
    for (char *word = strtok_r((char *)text.data, " \n", &rest); word; word = strtok_r(NULL, " \n", &rest))
        if (parse_u64(word, INT32_MAX, &pid))
            bytes_append(list, &(pid_t){(pid_t)pid}, sizeof(pid_t));
    return is_read;
}

/** Each thread has its own. @return false: the process has exited or is hidden, or the kernel doesn't list children */
static bool list_children(pid_t parent, struct bytes *list)
{
    char path[96];
    uint64_t thread;
    bool is_listed = false;
    snprintf(path, sizeof path, "/proc/%d/task", (int)parent);
    DIR *threads = opendir(path);
    for (const struct dirent *entry; threads && (entry = readdir(threads));)
        if (parse_u64(entry->d_name, INT32_MAX, &thread)) {
            snprintf(path, sizeof path, "/proc/%d/task/%d/children", (int)parent, (int)thread);
            is_listed |= list_file(path, list);
        }
    if (threads)
        closedir(threads);
    return is_listed;
}

static bool list_descendants(pid_t keeper, struct bytes *list)
{
    bool is_listed = list_children(keeper, list);
    for (size_t at = 0; is_listed && at < list->length; at += sizeof(pid_t))
        is_listed = list_children(pid_at(list, at), list) && list->length < LISTED_BYTES_MAX;
    return is_listed;
}

static bool is_in_list(const struct bytes *list, pid_t pid)
{
    for (size_t at = 0; at < list->length; at += sizeof pid)
        if (pid_at(list, at) == pid)
            return true;
    return false;
}

static bool adopts_orphans(void)
{
    int adopts = 0;
    return prctl(PR_GET_CHILD_SUBREAPER, &adopts) == 0 && adopts != 0; /* an emulator may refuse */
}

/** A list of children can skip some while others exit, so it counts only if a second reading agrees.
 * @return false: all of /proc has to be read */
static bool list_kept(const struct search *self, struct bytes *list)
{
    pid_t members[GROUP_LISTED_MAX];
    struct bytes again;
    if (self->reads_all || self->keeper <= 0 || (self->keeper == getpid() && !adopts_orphans()))
        return false;
    bytes_init(&again, 0);
    const bool is_listed = list_descendants(self->keeper, list) && list_descendants(self->keeper, &again) &&
                           span_equal(bytes_span(list), bytes_span(&again));
    bytes_done(&again);
    for (uint32_t i = is_listed ? group_list(&self->group, members) : 0; i-- > 0;)
        if (!is_in_list(list, members[i]))
            bytes_append(list, &members[i], sizeof members[i]);
    return is_listed;
}

static void list_from_all(const struct search *self, struct bytes *list)
{
    uint64_t pid;
    bytes_clear(list);
    DIR *all = opendir("/proc");
    for (const struct dirent *entry; all && (entry = readdir(all));)
        if (parse_u64(entry->d_name, INT32_MAX, &pid) && belongs(self, (pid_t)pid))
            bytes_append(list, &(pid_t){(pid_t)pid}, sizeof(pid_t));
    if (all)
        closedir(all);
}

/** Lists all processes before it visits one: a child that is started in response to a signal must not get that signal. */
static void each(const struct search *self, void (*visit)(void *context, pid_t pid), void *context)
{
    SCOPED_BYTES(found, 0);
    if (!list_kept(self, &found))
        list_from_all(self, &found);
    for (size_t at = 0; at < found.length; at += sizeof(pid_t))
        visit(context, pid_at(&found, at));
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

static uint32_t signal_each(const struct search *search, int signal)
{
    struct sending sending = {search, signal, 0};
    each(search, send_to, &sending);
    return sending.count;
}

uint64_t processes_now_ticks(void)
{
    struct timespec now = {0};
    const uint64_t per_second = (uint64_t)sysconf(_SC_CLK_TCK);
    (void)clock_gettime(CLOCK_BOOTTIME, &now);
    return (uint64_t)now.tv_sec * per_second + (uint64_t)now.tv_nsec * per_second / 1000000000u;
}

struct termination {
    struct search search;
    struct process_choice choice;
};

static void terminate_if_chosen(void *context, pid_t pid)
{
    const struct termination *self = context;
    const uint64_t started = origin_of(pid).started_ticks;
    if (pid != self->choice.spared && started >= self->choice.from_ticks &&
        (self->choice.before_ticks == 0 || started < self->choice.before_ticks))
        process_signal(pid, SIGTERM, belongs, &self->search);
}

void processes_terminate(const char *run, struct process_choice choice)
{
    struct termination termination = {search_for(run, getpid()), choice};
    each(&termination.search, terminate_if_chosen, &termination);
}

bool processes_are_gone(const struct group *group)
{
    char events[128];
    siginfo_t child;
    group_read(group, "cgroup.events", events, sizeof events);
    return adopts_orphans() && waitid(P_ALL, 0, &child, WEXITED | WNOHANG | WNOWAIT | __WALL) != 0 &&
           errno == ECHILD && strstr(events, "populated 1") == NULL;
}

uint32_t processes_end(const char *run, pid_t keeper)
{
    struct search search = search_for(run, keeper);
    search.reads_all = true;
    group_kill(&search.group); /* also those that have become another user's */
    uint32_t left = signal_each(&search, SIGKILL);
    for (uint32_t round = 0; left > 0 && round < KILL_ROUNDS; round++) {
        clock_sleep(KILL_PAUSE_MS);
        left = signal_each(&search, SIGKILL);
    }
    group_remove(&search.group);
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

/* --- which files are in use --- */

struct path_search {
    const char *part;
    struct bytes *found;
    char links[64];
};

static void add_link(void *context, const char *name)
{
    const struct path_search *self = context;
    char link[PATH_TEXT_BYTES], target[PATH_MAX] = "";
    path_join(link, self->links, name);
    if (readlink(link, target, sizeof target - 1) <= 0 || !strstr(target, self->part))
        return;
    bytes_append(self->found, target, strlen(target));
    bytes_append(self->found, "\n", 1);
}

static void add_mapped_files(const struct path_search *self, int pid)
{
    char path[64], line[PATH_MAX + 128];
    snprintf(path, sizeof path, "/proc/%d/maps", pid);
    FILE *maps = fopen(path, "re");
    if (!maps)
        return;
    while (fgets(line, sizeof line, maps))
        if (strstr(line, self->part))
            bytes_append(self->found, line, strlen(line));
    (void)fclose(maps);
}

static void add_process(void *context, const char *name)
{
    struct path_search *self = context;
    struct error gone = {0};
    uint64_t pid;
    if (!parse_u64(name, INT_MAX, &pid) || (pid_t)pid == getpid())
        return;
    snprintf(self->links, sizeof self->links, "/proc/%d", (int)pid);
    add_link(self, "cwd");
    snprintf(self->links, sizeof self->links, "/proc/%d/fd", (int)pid);
    (void)!disk_list(self->links, add_link, self, &gone);
    add_mapped_files(self, (int)pid);
}

void processes_list_paths(const char *part, struct bytes *out)
{
    struct error error = {0};
    (void)!disk_list("/proc", add_process, &(struct path_search){.part = part, .found = out}, &error);
}
