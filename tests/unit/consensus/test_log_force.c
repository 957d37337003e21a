/* log_force() on a real disk: killed right behind its write, with every part of that write on the disk. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uv.h>

#include "base/check.h"
#include "base/disk/disk.h"
#include "consensus/log.h"

#define ENTRIES     3u
#define TERM        5u
#define TERM_FORCED 1000u
#define CUTS        24

struct opened {
    uv_loop_t loop;
    struct worker *worker;
    struct log *log;
    struct error error;
};

static void on_synced(void *context, uint64_t operation)
{
    (void)context;
    (void)operation;
}

static void on_failed(void *context, const struct error *error)
{
    (void)context;
    CHECK(false, "%s", error->message);
}

static enum error_code open_it(struct opened *self, const char *folder)
{
    CHECK(uv_loop_init(&self->loop) == 0, "no loop");
    CHECK(worker_open(&self->loop, "log", &self->worker, &self->error) == ERROR_OK, "%s",
          self->error.message);
    struct log_options options = {.folder = folder,
                                  .worker = self->worker,
                                  .clock = clock_system(),
                                  .on_synced = on_synced,
                                  .on_failed = on_failed};
    return log_open(&options, &self->log, &self->error);
}

static void close_it(struct opened *self)
{
    log_close(self->log);
    worker_close(self->worker);
    uv_run(&self->loop, UV_RUN_DEFAULT);
    CHECK(uv_loop_close(&self->loop) == 0, "a handle is left");
}

static char wal_name[300];
static void find_wal(void *context, const char *name)
{
    const char *dot = strchr(name, '.');
    (void)context;
    if (dot && strcmp(dot, ".log") == 0 && strcmp(name, wal_name) > 0)
        snprintf(wal_name, sizeof wal_name, "%s", name);
}

static off_t wal_bytes(const char *folder)
{
    struct stat status;
    struct error error;
    char path[512];
    wal_name[0] = '\0';
    CHECK(disk_list(folder, find_wal, NULL, &error) == ERROR_OK, "%s", error.message);
    snprintf(path, sizeof path, "%s/%s", folder, wal_name);
    CHECK(stat(path, &status) == 0, "no write-ahead log in %s", folder);
    return status.st_size;
}

static struct entry entry_of(uint64_t index, uint64_t term, enum entry_type type)
{
    return (struct entry){.index = index, .term = term, .type = type, .data = span_text("what it says")};
}

/* In a child: forces, tells how long the write-ahead log was before and is now, and dies. */
static int force_and_die(const char *folder)
{
    struct opened opened = {0};
    CHECK(open_it(&opened, folder) == ERROR_OK, "%s", opened.error.message);
    off_t sizes[2] = {wal_bytes(folder), 0};
    struct entry entries[] = {entry_of(ENTRIES + 1, TERM_FORCED, ENTRY_CHANGE),
                              entry_of(ENTRIES + 2, TERM_FORCED, ENTRY_COMMAND)};
    CHECK(log_force(opened.log, 2, entries, 2, &opened.error) == ERROR_OK, "%s", opened.error.message);
    sizes[1] = wal_bytes(folder);
    CHECK(write(STDOUT_FILENO, sizes, sizeof sizes) == (ssize_t)sizeof sizes, "nobody listens");
    kill(getpid(), SIGKILL);
    return 1;
}

static void fill(const char *folder)
{
    struct opened opened = {0};
    struct entry entries[ENTRIES];
    assert_int_equal(open_it(&opened, folder), ERROR_OK);
    assert_int_equal(log_adopt(opened.log, "0123456789abcdef0123456789abcdef", 1, &opened.error), ERROR_OK);
    assert_int_equal(log_vote_write(opened.log, TERM, 7, &opened.error), ERROR_OK);
    for (uint32_t i = 0; i < ENTRIES; i++)
        entries[i] = entry_of(i + 1, TERM, ENTRY_COMMAND);
    log_append(opened.log, entries, ENTRIES);
    worker_drain(opened.worker);
    log_mark(opened.log, ENTRIES, TERM);
    close_it(&opened);
}

static void run_child(const char *folder, off_t sizes[2])
{
    int ends[2], status;
    assert_int_equal(pipe(ends), 0);
    pid_t child = fork();
    if (child == 0) {
        dup2(ends[1], STDOUT_FILENO);
        execl("/proc/self/exe", "test_log_force", folder, (char *)NULL);
        _exit(1);
    }
    close(ends[1]);
    assert_int_equal(read(ends[0], sizes, 2 * sizeof *sizes), 2 * sizeof *sizes);
    close(ends[0]);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFSIGNALED(status));
}

/* @return true: the new state */
static bool look(const char *folder)
{
    struct opened opened = {0};
    struct wire_identity identity;
    if (open_it(&opened, folder) != ERROR_OK)
        fail_msg("%s", opened.error.message);
    log_identity(opened.log, &identity);
    const bool forced = identity.generation == 2;
    assert_int_equal(identity.generation, forced ? 2 : 1);
    assert_int_equal(log_term(opened.log), forced ? TERM_FORCED : TERM);
    assert_int_equal(log_vote(opened.log), forced ? 0 : 7);
    assert_int_equal(log_last_index(opened.log), forced ? ENTRIES + 2 : ENTRIES);
    assert_int_equal(log_change_before(opened.log, ENTRIES + 2, NULL), forced ? ENTRIES + 1 : 0);
    close_it(&opened);
    return forced;
}

/* Goal: a crash in the middle of forcing a quorum leaves the old state or the new one, never a part of it.
 * Method: a child forces and is killed; the end of its write-ahead log is cut at many places within that
 * write, each time in a fresh copy. */
static void torn_force_is_the_old_state(void **state)
{
    const char *root = *state;
    char folder[200], command[700];
    off_t sizes[2];
    int forced = 0;
    snprintf(folder, sizeof folder, "%s/a/log", root);
    snprintf(command, sizeof command, "mkdir %s/a", root);
    assert_int_equal(system(command), 0);
    fill(folder);
    run_child(folder, sizes);
    assert_true(sizes[1] > sizes[0] + CUTS);
    (void)wal_bytes(folder);
    for (int cut = 0; cut <= CUTS; cut++) {
        char copy[200];
        snprintf(copy, sizeof copy, "%s/b/log", root);
        snprintf(command, sizeof command, "rm -rf %s/b && cp -r %s/a %s/b && truncate -s %lld %s/%s", root,
                 root, root, (long long)(sizes[0] + (sizes[1] - sizes[0]) * cut / CUTS), copy, wal_name);
        assert_int_equal(system(command), 0);
        const bool now = look(copy);
        assert_int_equal(now, cut == CUTS);
        forced += now;
    }
    assert_int_equal(forced, 1);
}

static int set_up(void **state)
{
    static char folder[64];
    snprintf(folder, sizeof folder, "/tmp/log-force-XXXXXX");
    *state = mkdtemp(folder);
    return *state ? 0 : -1;
}

static int tear_down(void **state)
{
    struct error error;
    return disk_remove(*state, &error) == ERROR_OK ? 0 : -1;
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(torn_force_is_the_old_state, set_up, tear_down),
    };
    if (argc > 1)
        return force_and_die(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
