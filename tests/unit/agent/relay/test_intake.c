/* Goal: of a file that a program replaces while it is taken in, each version that the agent has removed is sent, and once.
 * Method: the outbox seems to be on another file system than the store, and a program acts just before and after a file
 * leaves its name: in this test's own renameat(). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/relay/intake.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"

#define CRASHED 66
#define NOBODY  65534

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
int __wrap_renameat(int from, const char *name, int to, const char *other);
int __real_renameat(int from, const char *name, int to, const char *other);
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

struct site {
    char folder[64], outbox[80], stream[96], door[112];
    struct relay_peer peer;
    struct relay_settings settings;
    struct segment_store *store;
    struct ledger *ledger;
    struct intake *intake;
};
static struct site *replacing; /* a program replaces its door */
static bool crashing;          /* when the door has left its name */

static void drop(const struct site *self, const char *state)
{
    char fresh[112];
    snprintf(fresh, sizeof fresh, "%s/.fresh", self->stream);
    const int fd = open(fresh, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    assert_int_equal(write(fd, state, 1), 1);
    close(fd);
    assert_int_equal(rename(fresh, self->door), 0);
}

int __wrap_renameat(int from, const char *name, int to, const char *other)
{
    struct site *program = strcmp(name, "door") == 0 ? replacing : NULL;
    if (from != to) {
        errno = EXDEV;
        return -1;
    }
    if (program)
        drop(program, "2");
    const int result = __real_renameat(from, name, to, other);
    if (crashing)
        _exit(CRASHED);
    if (program) {
        replacing = NULL;
        assert_false(disk_exists(program->door)); /* it has been taken, as it seems */
        drop(program, "3");
    }
    return result;
}

static void start(struct site *self)
{
    struct error error = {0};
    const struct clock clock = clock_system();
    const struct segment_store_limits limits = {1 << 30, 1};
    assert_int_equal(segment_store_open(self->folder, &limits, &self->store, &error), ERROR_OK);
    assert_int_equal(ledger_open(&self->settings, self->store, &clock, &self->ledger, &error), ERROR_OK);
    self->intake = intake_open(&self->settings, self->store, self->ledger);
}

static void begin(struct site *self)
{
    struct error error = {0};
    *self =
        (struct site){.peer = {.name = "archive", .url = "http://127.0.0.1:1", .type = RELAY_PEER_ENDPOINT}};
    snprintf(self->folder, sizeof self->folder, "/tmp/relay-intake-XXXXXX");
    assert_non_null(mkdtemp(self->folder));
    snprintf(self->outbox, sizeof self->outbox, "%s/outbox", self->folder);
    snprintf(self->stream, sizeof self->stream, "%s/state", self->outbox);
    snprintf(self->door, sizeof self->door, "%s/door", self->stream);
    assert_int_equal(disk_folders_make(self->stream, &error), ERROR_OK);
    self->settings = (struct relay_settings){.peers = &self->peer,
                                             .peer_count = 1,
                                             .folder = self->folder,
                                             .outbox = self->outbox,
                                             .store_bytes = 1 << 30,
                                             .retries = 16,
                                             .retry_seconds = 30};
}

static void end(struct site *self)
{
    struct error error = {0};
    intake_close(self->intake);
    ledger_close(self->ledger);
    segment_store_close(self->store);
    assert_int_equal(disk_remove(self->folder, &error), ERROR_OK);
}

/** @param states  what is to be sent, in this order */
static void expect_sent(struct site *self, const char *states)
{
    struct parcels parcels;
    struct error error = {0};
    char content;
    parcels_init(&parcels);
    while (intake_look(self->intake) > 0)
        ;
    assert_int_equal(rmdir(self->stream), 0); /* nothing is left there */
    for (;;) {
        assert_int_equal(ledger_take(self->ledger, "archive", 16, 1 << 20, &parcels, &error), ERROR_OK);
        if (parcels.count == 0)
            break;
        for (size_t i = 0; i < parcels.count; i++) {
            const struct segment *segment = &parcels.items[i].record.segment;
            const int fd = segment_store_read(self->store, segment);
            assert_true(span_equal(segment->name, span_text("door")));
            assert_int_equal(file_read_at(fd, &content, 1, SEGMENT_STORE_HEAD_BYTES), 1);
            assert_int_equal(content, *states++);
            close(fd);
            parcels.items[i].fate = PARCEL_DELIVERED;
        }
        assert_int_equal(ledger_settle(self->ledger, &parcels, &error), ERROR_OK);
    }
    assert_int_equal(*states, '\0');
    parcels_done(&parcels);
}

static void replaced_file_is_sent_in_all_its_versions(void **state)
{
    struct site site;
    (void)state;
    begin(&site);
    start(&site);
    drop(&site, "1");
    replacing = &site;
    expect_sent(&site, "123");
    assert_null(replacing);
    end(&site);
}

static void file_that_a_crash_has_left_aside_is_sent_once(void **state)
{
    struct site site;
    int status;
    (void)state;
    begin(&site);
    drop(&site, "1");
    const pid_t child = fork();
    if (child == 0) {
        crashing = true;
        start(&site);
        (void)intake_look(site.intake);
        _exit(0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == CRASHED);
    assert_false(disk_exists(site.door));
    start(&site);
    drop(&site, "2");
    expect_sent(&site, "12");
    end(&site);
}

static void file_in_a_folder_of_another_user_stays_and_is_told(void **state)
{
    struct site site;
    char why[ERROR_MESSAGE_BYTES];
    (void)state;
    if (geteuid() != 0)
        skip();
    begin(&site);
    start(&site);
    snprintf(site.door, sizeof site.door, "%s/day", site.stream);
    assert_int_equal(mkdir(site.door, 0755) + chmod(site.door, 0755) + chmod(site.stream, 0777) +
                         chmod(site.outbox, 0755) + chmod(site.folder, 0755),
                     0);
    snprintf(site.door, sizeof site.door, "%s/day/door", site.stream);
    drop(&site, "1");
    assert_int_equal(seteuid(NOBODY), 0);
    const size_t taken = intake_look(site.intake);
    assert_int_equal(seteuid(0), 0);
    intake_trouble(site.intake, why);
    assert_true(taken == 0 && intake_stuck(site.intake) == 1);
    assert_non_null(strstr(why, "state/day/door stays in the outbox: edged couldn't remove it"));
    assert_true(intake_look(site.intake) == 1 && intake_stuck(site.intake) == 0);
    end(&site);
}

/** Looks until the intake rests, with nothing left to wake it. */
static struct pollfd come_to_rest(const struct site *self)
{
    for (int looks = 0; looks < 3; looks++)
        (void)intake_look(self->intake);
    struct pollfd rest = {.fd = intake_rest_fd(self->intake), .events = POLLIN};
    assert_true(rest.fd >= 0);
    assert_int_equal(poll(&rest, 1, 0), 0);
    return rest;
}

/* Goal: whatever a program puts into an empty outbox ends the rest, and there is none while a file waits.
 * Method: a new stream, a folder in it, a renamed file and a hard link, which has to settle for an hour. */
static void rest_ends_with_whatever_comes(void **state)
{
    struct site site;
    char path[128];
    (void)state;
    begin(&site);
    site.settings.settle_ms = 3600000;
    assert_int_equal(rmdir(site.stream), 0);
    start(&site);
    struct pollfd rest = come_to_rest(&site);
    snprintf(path, sizeof path, "%s/day", site.stream);
    const char *const folders[] = {site.stream, path};
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(mkdir(folders[i], 0700), 0);
        assert_int_equal(poll(&rest, 1, 0), 1);
        rest = come_to_rest(&site);
    }
    drop(&site, "1");
    assert_int_equal(poll(&rest, 1, 0), 1);
    rest = come_to_rest(&site);
    assert_false(disk_exists(site.door));
    snprintf(path, sizeof path, "%s/elsewhere", site.folder);
    assert_int_equal(mknod(path, S_IFREG | 0600, 0), 0);
    assert_int_equal(link(path, site.door), 0);
    assert_int_equal(poll(&rest, 1, 0), 1);
    for (int looks = 0; looks < 3; looks++)
        assert_true(intake_look(site.intake) == 0 && intake_rest_fd(site.intake) == -1);
    end(&site);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(file_that_a_crash_has_left_aside_is_sent_once), /* forks: before any threads */
        cmocka_unit_test(replaced_file_is_sent_in_all_its_versions),
        cmocka_unit_test(file_in_a_folder_of_another_user_stays_and_is_told),
        cmocka_unit_test(rest_ends_with_whatever_comes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
