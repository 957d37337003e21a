/* Goal: the launcher runs the right copy at each moment, and no failing call makes it run a wrong one, two, or none.
 * Method: real processes and signed files. The test stands in for ppoll(), so each of the launcher's seconds is a step of a story, and it
 * speaks for the agent. Which copy runs is what the process itself says. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "agent/launch/launcher.h"
#include "agent/launch/protocol.h"
#include "base/archive/agent_copy.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/crypto/signature.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/disk/path.h"
#include "support/failing_calls.h"

#define NEXT(name) ((typeof(&(name)))dlsym(RTLD_NEXT, #name))
#define NAMES_FD   9 /* each agent writes its digit there */
#define NEVER_FD   8 /* and then waits for a line that never comes */

/* Copies are called by the digit of their digest. 1 to 3 are good. */
#define INSTALLED '0'
#define OUTDATED  '4'
#define FOREIGN   '5' /* signed with another key */
#define CHANGED   '6'
#define ADDED_TO  '7'
#define EARLIER   '8' /* good, but of a lower version */

enum deed { END, LINK, BEATS, IS_ACCEPTED, IS_SILENT, CRASHES, SIGNAL };
struct step {
    enum deed deed;
    int argument;     /* a copy, or a signal */
    unsigned seconds; /* that pass afterwards; the agent beats in them unless it IS_SILENT */
    char runs;        /* by then; 0: none */
    const char *fault;
};

static struct {
    char state[32], folder[PATH_TEXT_BYTES], key[SIGNATURE_KEY_TEXT_BYTES];
    const struct step *step;
    unsigned second, starts;
    bool is_strict, is_new;
    int names, socket, signal; /* the last one that the agent got */
    pid_t agent;
    char runs;
    struct launch_news news;
} world;

/* --- the launcher's calls --- */

static void await_death(void)
{
    siginfo_t about;
    CHECK(waitid(P_PID, (id_t)world.agent, &about, WEXITED | WNOWAIT) == 0, "it is our child");
    world.runs = 0;
}

int socketpair(int domain, int type, int protocol, int fds[2])
{
    if (failing_calls_take() || NEXT(socketpair)(domain, type, protocol, fds) != 0)
        return -1;
    close(world.socket);
    world.socket = fcntl(fds[1], F_DUPFD_CLOEXEC, 0);
    return 0;
}

pid_t fork(void)
{
    CHECK(world.agent == 0, "one agent at a time");
    const pid_t pid = failing_calls_take() ? -1 : NEXT(fork)();
    world.agent = pid > 0 ? pid : 0;
    world.is_new = pid > 0;
    return pid;
}

/* The copies handle SIGPWR as agents do: they exit with 0. */
int kill(pid_t pid, int sig)
{
    CHECK(pid == world.agent && pid > 0, "it signals only its child");
    if (failing_calls_take() || NEXT(kill)(pid, sig) != 0)
        return -1;
    world.signal = sig;
    await_death();
    return 0;
}

pid_t waitpid(pid_t pid, int *stat_loc, int options)
{
    const pid_t ended = world.runs == 0 && failing_calls_take() ? -1 : NEXT(waitpid)(pid, stat_loc, options);
    world.agent = ended > 0 ? 0 : world.agent;
    return ended;
}

ssize_t send(int fd, const void *buf, size_t n, int flags)
{
    return failing_calls_take() ? -1 : NEXT(send)(fd, buf, n, flags);
}

/* These two are called every second, and fail only in the first seconds of a step. */
ssize_t recv(int fd, void *buf, size_t n, int flags)
{
    return world.second < 2 && failing_calls_take() ? -1 : NEXT(recv)(fd, buf, n, flags);
}

ssize_t readlink(const char *path, char *buf, size_t len)
{
    return world.second < 2 && failing_calls_take() ? -1 : NEXT(readlink)(path, buf, len);
}

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset)
{
    return failing_calls_take() ? -1 : NEXT(pread)(fd, buf, nbytes, offset);
}

/* --- the story --- */

static void meet_new_agent(void)
{
    siginfo_t about = {0};
    while (read(world.names, &world.runs, 1) != 1 && about.si_pid == 0) {
        CHECK(waitid(P_PID, (id_t)world.agent, &about, WEXITED | WNOWAIT | WNOHANG) == 0, "it is our child");
        clock_sleep(1);
    }
    CHECK(world.runs < OUTDATED || world.runs == EARLIER, "copy %c must never run", world.runs);
    world.starts++;
    world.is_new = false;
}

static void move_link(int copy)
{
    char link[PATH_TEXT_BYTES], target[sizeof "versions/" LAUNCH_INSTALLED] = "versions/";
    memset(target + strlen(target), copy, LAUNCH_DIGEST_BYTES - 1);
    path_join(link, world.folder, "current");
    (void)NEXT(unlink)(link);
    CHECK(symlink(target, link) == 0, "%s", strerror(errno));
}

static void end_step(const struct step *step)
{
    if (step->runs == 0) /* between two agents */
        return;
    while (NEXT(recv)(world.socket, &world.news, sizeof world.news, MSG_DONTWAIT) > 0)
        continue;
    if (!world.is_strict) {
        CHECK(world.runs != 0, "an agent runs");
        return;
    }
    CHECK(world.runs == step->runs, "copy %c runs instead of %c", world.runs, step->runs);
    CHECK(world.news.running[0] == step->runs, "it is told what it is");
    CHECK(text_same(world.news.fault, step->fault ? step->fault : ""), "the fault is \"%s\"",
          world.news.fault);
}

static void play_second(void)
{
    if (world.step->deed != END && world.second == world.step->seconds) {
        end_step(world.step++);
        world.second = 0;
    }
    const struct step *step = world.step;
    const bool begins = world.second++ == 0;
    if (begins && step->deed == LINK)
        move_link(step->argument);
    if (begins && step->deed == CRASHES && NEXT(kill)(world.agent, SIGKILL) == 0)
        await_death();
    if (begins && (step->deed == SIGNAL || step->deed == END))
        (void)raise(step->deed == END ? SIGTERM : step->argument);
    if (begins && step->deed == SIGNAL && step->argument == SIGPWR)
        (void)raise(SIGTERM); /* as systemd does */
    CHECK(step->deed != END || world.second < 5, "it stops");
    if (step->deed != IS_SILENT && world.runs != 0)
        (void)NEXT(send)(world.socket, step->deed == IS_ACCEPTED ? "a" : "h", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
}

int ppoll(struct pollfd *fds, nfds_t nfds, const struct timespec *timeout, const sigset_t *ss)
{
    if (timeout->tv_sec == 0)
        return NEXT(ppoll)(fds, nfds, timeout, ss);
    if (world.is_new)
        meet_new_agent();
    play_second();
    return 0;
}

static void exit_cleanly(int number)
{
    (void)number;
    _exit(0);
}

/** From a start of the launcher to its end. @param fails_at  the call that fails; 0: none */
static void play(const struct step *story, unsigned fails_at)
{
    const char *keys[] = {world.key};
    const struct edge_settings settings = {
        .state_dir = world.state, .agent_keys = keys, .agent_key_count = 1};
    sigset_t mask;
    world.step = story;
    world.second = world.starts = 0;
    world.is_strict = fails_at == 0;
    (void)sigprocmask(SIG_SETMASK, NULL, &mask);
    if (fails_at != 0)
        failing_calls_arm(fails_at, 1);
    const int code = launcher_run("edged.yaml", &settings);
    failing_calls_disarm();
    if (code == LAUNCHER_IN_CHILD) {
        (void)signal(SIGPWR, exit_cleanly);
        (void)!write(NAMES_FD, "0", 1);
        for (;;)
            pause();
    }
    (void)sigprocmask(SIG_SETMASK, &mask, NULL);
    assert_int_equal(world.agent, 0);
    assert_int_equal(world.step->runs, 0);
    assert_int_equal(code, world.step->deed == CRASHES ? 70 : 0);
}

/* --- the files --- */

static void make_copy(char copy, struct span secret)
{
    char digest[LAUNCH_DIGEST_BYTES] = "", folder[PATH_TEXT_BYTES], path[PATH_TEXT_BYTES], script[128];
    struct error error = {0};
    const char *version = copy == OUTDATED ? "0.1.0" : copy == EARLIER ? "98.0.0" : "99.0.0";
    memset(digest, copy, sizeof digest - 1);
    (void)text_print(folder, sizeof folder, "%s/versions/%s", world.folder, digest);
    path_join(path, folder, AGENT_COPY_ARCH "/sbin");
    assert_int_equal(disk_folders_make(path, &error), ERROR_OK);
    path_join(path, folder, AGENT_COPY_ARCH "/" AGENT_COPY_PROGRAM);
    (void)text_print(script, sizeof script, "#!/bin/sh\ntrap 'exit 0' %d\nprintf %c >&%d\nread line <&%d\n",
                     SIGPWR, copy, NAMES_FD, NEVER_FD);
    assert_int_equal(file_make(path, span_text(script), 0755, true, &error), ERROR_OK);
    assert_int_equal(agent_copy_sign(folder, AGENT_COPY_ARCH, version, secret, &error), ERROR_OK);
    if (copy == CHANGED)
        assert_int_equal(truncate(path, (off_t)strlen(script) - 1), 0);
    path_join(path, folder, AGENT_COPY_ARCH "/libc.so.6");
    if (copy == ADDED_TO)
        assert_int_equal(symlink("/tmp/libc.so.6", path), 0);
}

static int set_up(void **state)
{
    char other_key[SIGNATURE_KEY_TEXT_BYTES];
    struct bytes secret, other_secret;
    int names[2] = {0}, never[2] = {0};
    (void)state;
    strcpy(world.state, "/tmp/launcher-XXXXXX");
    assert_non_null(mkdtemp(world.state));
    path_join(world.folder, world.state, "artifacts/edged");
    assert_true(pipe2(names, O_NONBLOCK) == 0 && pipe(never) == 0);
    world.names = fcntl(names[0], F_DUPFD, NAMES_FD + 1);
    names[1] = fcntl(names[1], F_DUPFD, NAMES_FD + 1);
    assert_true(fcntl(never[1], F_DUPFD, NAMES_FD + 1) > 0);
    never[0] = fcntl(never[0], F_DUPFD, NAMES_FD + 1);
    assert_true(dup2(names[1], NAMES_FD) == NAMES_FD && dup2(never[0], NEVER_FD) == NEVER_FD);
    world.socket = -1;
    bytes_init(&secret, 0);
    bytes_init(&other_secret, 0);
    signature_keygen(&secret, world.key);
    signature_keygen(&other_secret, other_key);
    for (int copy = '1'; copy <= EARLIER; copy++)
        make_copy((char)copy, bytes_span(copy == FOREIGN ? &other_secret : &secret));
    bytes_done(&secret);
    bytes_done(&other_secret);
    return 0;
}

static int tear_down(void **state)
{
    struct error error = {0};
    (void)state;
    return disk_remove(world.state, &error) == ERROR_OK ? 0 : -1;
}

static int forget_history(void **state)
{
    char path[PATH_TEXT_BYTES];
    (void)state;
    path_join(path, world.folder, "proven");
    (void)unlink(path);
    path_join(path, world.folder, "current");
    (void)unlink(path);
    return 0;
}

/* --- the tests --- */

#define STORY(...) ((const struct step[]){__VA_ARGS__, {END, 0, 0, 0, NULL}})
#define PROVES(copy)                                                                                         \
    {LINK, copy, 4, copy, NULL},                                                                             \
    {                                                                                                        \
        IS_ACCEPTED, 0, 62, copy, NULL                                                                       \
    }
#define KILLED        "it died of signal 9"
#define THIRD         ", its third failure in ten minutes"
#define NOT_AS_SIGNED "its files aren't those that a key of agent_keys has signed"

static void trial_ends_with_an_exit_a_hang_or_no_report(void **state)
{
    (void)state;
    play(STORY({BEATS, 0, 2, INSTALLED, NULL}, {LINK, '1', 4, '1', NULL}, {IS_ACCEPTED, 0, 50, '1', NULL},
               {CRASHES, 0, 700, INSTALLED, KILLED}, PROVES('2'), {LINK, '1', 4, '1', NULL},
               {IS_SILENT, 0, 28, '1', NULL}, {IS_SILENT, 0, 6, '2', "it hung for 30 s"},
               {LINK, '3', 88, '3', NULL}, {BEATS, 0, 8, '2', "no node accepted its report within 90 s"}),
         0);
}

static void return_to_the_running_fallback_restarts_nothing(void **state)
{
    (void)state;
    play(STORY({LINK, INSTALLED, 2, INSTALLED, NULL}, {LINK, '1', 4, '1', NULL},
               {CRASHES, 0, 3, INSTALLED, KILLED}, {LINK, INSTALLED, 3, INSTALLED, NULL}),
         0);
    assert_int_equal(world.starts, 3);
}

static void proven_copy_is_left_only_after_three_failures_in_ten_minutes(void **state)
{
    (void)state;
    play(STORY(PROVES('1'), PROVES('2'), {BEATS, 0, 1000, '2', NULL}, {CRASHES, 0, 310, '2', NULL},
               {CRASHES, 0, 310, '2', NULL}, {CRASHES, 0, 3, '2', NULL}, {CRASHES, 0, 3, '1', KILLED THIRD},
               {CRASHES, 0, 3, '1', KILLED THIRD}, {IS_SILENT, 0, 35, '1', KILLED THIRD},
               {CRASHES, 0, 3, INSTALLED, KILLED THIRD}, {IS_SILENT, 0, 1000, INSTALLED, KILLED THIRD},
               {CRASHES, 0, 3, 0, NULL}),
         0);
}

static void boot_remembers_proofs_and_repeats_a_trial(void **state)
{
    (void)state;
    play(STORY(PROVES('1')), 0);
    play(STORY({BEATS, 0, 200, '1', NULL}, {LINK, '2', 4, '2', NULL}, {IS_ACCEPTED, 0, 30, '2', NULL}), 0);
    play(STORY({BEATS, 0, 2, '2', NULL}, {CRASHES, 0, 3, '1', KILLED}), 0);
}

static void undone_copy_is_no_fallback(void **state)
{
    (void)state;
    play(STORY(PROVES('1'), PROVES('2'), {LINK, '1', 200, '1', NULL}, {LINK, '3', 4, '3', NULL},
               {CRASHES, 0, 3, '1', KILLED}, {LINK, INSTALLED, 4, INSTALLED, NULL}, {LINK, '3', 4, '3', NULL},
               {CRASHES, 0, 3, INSTALLED, KILLED}),
         0);
}

static void copies_that_one_undo_has_passed_are_no_fallback(void **state)
{
    (void)state;
    play(STORY(PROVES('2'), PROVES('3'), {LINK, EARLIER, 4, EARLIER, NULL},
               {CRASHES, 0, 3, INSTALLED, KILLED}),
         0);
}

static void only_signed_and_current_copies_run(void **state)
{
    (void)state;
    play(STORY(PROVES('1'), {LINK, FOREIGN, 3, '1', NOT_AS_SIGNED}, {LINK, CHANGED, 3, '1', NOT_AS_SIGNED},
               {LINK, ADDED_TO, 3, '1', NOT_AS_SIGNED},
               {LINK, '9', 3, '1', "it has no signed agent for " AGENT_COPY_ARCH},
               {LINK, OUTDATED, 200, INSTALLED, NULL}),
         0);
    assert_int_equal(world.starts, 3);
}

static void shutdown_reaches_an_agent_that_can_drain(void **state)
{
    (void)state;
    play(STORY({LINK, '1', 4, '1', NULL}, {SIGNAL, SIGHUP, 3, '1', NULL}, {SIGNAL, SIGPWR, 3, 0, NULL}), 0);
    assert_int_equal(world.signal, SIGPWR);
    /* The signal comes between two agents. */
    play(STORY({BEATS, 0, 2, '1', NULL}, {LINK, '2', 1, 0, NULL}, {SIGNAL, SIGPWR, 5, 0, NULL}), 0);
    assert_int_equal(world.signal, SIGPWR);
    assert_int_equal(world.starts, 2);
}

/* A failed read may cost a good copy its turn, so this asks only for a signed copy, and only one, at each step. */
static void any_call_may_fail(void **state)
{
    unsigned at = 1;
    for (; at == 1 || failing_calls_hit(); at++) {
        (void)forget_history(state);
        play(STORY(PROVES('1'), {LINK, CHANGED, 4, '1', NULL}, {LINK, '2', 4, '2', NULL},
                   {IS_SILENT, 0, 40, '1', NULL}, {LINK, INSTALLED, 5, INSTALLED, NULL}),
             at);
        play(STORY({LINK, '3', 4, '3', NULL}), 0);
    }
    assert_true(at > 50);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup(name, forget_history)
    const struct CMUnitTest tests[] = {TEST(trial_ends_with_an_exit_a_hang_or_no_report),
                                       TEST(return_to_the_running_fallback_restarts_nothing),
                                       TEST(proven_copy_is_left_only_after_three_failures_in_ten_minutes),
                                       TEST(boot_remembers_proofs_and_repeats_a_trial),
                                       TEST(undone_copy_is_no_fallback),
                                       TEST(copies_that_one_undo_has_passed_are_no_fallback),
                                       TEST(only_signed_and_current_copies_run),
                                       TEST(shutdown_reaches_an_agent_that_can_drain),
                                       TEST(any_call_may_fail)};
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
