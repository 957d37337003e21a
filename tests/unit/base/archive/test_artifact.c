/* Goal: what the command line packs is what hosts unpack, and nothing else gets in.
 * Method: folders and rules by themselves; hostile archives are tests/e2e/agent/test_edge_archives.py's. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/archive/artifact.h"
#include "base/archive/tarball.h"
#include "base/archive/tarball_rules.h"
#include "base/crypto/signature.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/disk/path.h"

#define SHA256 "d9001b56b6ddfabe501b04d126a220d7f659b7bc22161b086578ea5f9ab98469"

static int make_folder(void **state)
{
    char name[] = "/tmp/autonomy-artifact-XXXXXX";
    *state = mkdtemp(name) ? strdup(name) : NULL;
    return *state ? 0 : -1;
}

static int remove_folder(void **state)
{
    struct error error = {0};
    const enum error_code code = disk_remove(*state, &error);
    free(*state);
    return code == ERROR_OK ? 0 : -1;
}

static void write_file(const char *folder, const char *name, const char *text, unsigned mode)
{
    char path[PATH_TEXT_BYTES];
    struct error error = {0};
    path_join(path, folder, name);
    assert_int_equal(file_make(path, span_text(text), mode, true, &error), ERROR_OK);
}

static void read_archive(const char *path, struct bytes *out)
{
    struct error error = {0};
    bytes_init(out, 0);
    assert_int_equal(file_read(path, out, &error), ERROR_OK);
}

static void same_folder_gives_the_same_archive(void **state)
{
    const char *folder = *state;
    const struct tarball_bounds bounds = {.bytes = 1 << 20, .files = 100};
    char source[PATH_TEXT_BYTES], target[PATH_TEXT_BYTES], archive[PATH_TEXT_BYTES], path[PATH_TEXT_BYTES];
    struct bytes first, second;
    struct error error = {0};
    struct stat status;
    path_join(source, folder, "source");
    path_join(target, folder, "target");
    path_join(archive, source, "made.tar.gz"); /* within the folder that it packs */
    assert_int_equal(mkdir(source, 0700) | mkdir(target, 0700), 0);
    write_file(source, "run", "#!/bin/sh\n", 0700);
    write_file(source, "\xc3\xa4", "a name beyond ASCII", 0600);
    path_join(path, source, "link");
    assert_int_equal(symlink("run", path), 0);
    assert_int_equal(tarball_pack(source, archive, &error), ERROR_OK);
    read_archive(archive, &first);
    assert_int_equal(tarball_pack(source, archive, &error), ERROR_OK);
    read_archive(archive, &second);
    assert_true(span_equal(bytes_span(&first), bytes_span(&second)));
    assert_int_equal(tarball_unpack(archive, target, &bounds, &error), ERROR_OK);
    path_join(path, target, "link");
    assert_int_equal(stat(path, &status), 0);
    assert_int_equal(status.st_mode & 0777, 0700);
    path_join(path, target, "\xc3\xa4");
    assert_int_equal(stat(path, &status), 0);
    path_join(path, target, "made.tar.gz");
    assert_int_not_equal(stat(path, &status), 0);
    bytes_done(&first);
    bytes_done(&second);
}

/* Goal: what an archive takes on a disk is known without unpacking it, within the same bounds.
 * Method: a byte takes a whole block. */
static void archive_is_measured_in_blocks(void **state)
{
    const struct tarball_bounds bounds = {.bytes = 5000}, narrow = {.bytes = 4999};
    char source[PATH_TEXT_BYTES], archive[PATH_TEXT_BYTES], text[5000];
    struct error error = {0};
    uint64_t bytes = 0;
    path_join(source, *state, "source");
    path_join(archive, *state, "made.tar.gz");
    assert_int_equal(mkdir(source, 0755), 0);
    memset(text, 'x', sizeof text);
    text[sizeof text - 1] = '\0';
    write_file(source, "large", text, 0600);
    write_file(source, "small", "x", 0600);
    assert_int_equal(tarball_pack(source, archive, &error), ERROR_OK);
    assert_int_equal(tarball_measure(archive, &bounds, &bytes, &error), ERROR_OK);
    assert_int_equal(bytes, 3 * 4096);
    assert_int_equal(tarball_measure(archive, &narrow, &bytes, &error), ERROR_TOO_BIG);
}

/* Goal: what only its owner may read stays so, and nobody else may write.
 * Method: files and folders with modes of all kinds; the mode that each has on a host. */
static void variables_have_names_that_a_shell_takes(void **state)
{
    static const struct {
        const char *settings, *why;
    } cases[] = {{"environment: {LOG_LEVEL: info, _a1: \"\"}, environment_file: /etc/app.env", NULL},
                 {"environment: {1A: b}", "\"1A\" isn't a variable's name"},
                 {"environment: {A-B: b}", "\"A-B\" isn't a variable's name"},
                 {"environment: {EDGED_DATA: /}", "\"EDGED_DATA\" isn't a variable's name"},
                 {"environment_file: app.env", "must be a whole path"}};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char text[256];
        struct artifact artifact;
        struct error error = {0};
        struct arena arena;
        arena_init(&arena, ARTIFACT_MEMORY);
        snprintf(text, sizeof text, "name: app\nversion: \"1\"\nworker: {command: [x], %s}\n",
                 cases[i].settings);
        const enum error_code code = artifact_parse(span_text(text), &arena, &artifact, &error);
        assert_int_equal(code, cases[i].why == NULL ? ERROR_OK : ERROR_INVALID);
        assert_true(cases[i].why == NULL || strstr(error.message, cases[i].why) != NULL);
        arena_done(&arena);
    }
}

static enum error_code parse_worker(const char *settings, struct arena *arena, struct artifact *out,
                                    struct error *error)
{
    char text[512];
    snprintf(text, sizeof text, "name: app\nversion: \"1\"\nworker: {command: [x], %s}\n", settings);
    const enum error_code code = artifact_parse(span_text(text), arena, out, error);
    return code == ERROR_OK ? artifact_fill(out, NULL, arena, error) : code;
}

static void probes_and_limits_that_make_no_sense_are_refused(void **state)
{
    static const char *const rows[][2] = {
        {"probe: {tcp: 5432}, listen: [\"80\"], start_within: 10m", NULL},
        {"probe: {tcp: \"db:5432\"}", "worker.probe.tcp: \"db:5432\""},
        {"probe: {tcp: \"127.0.0.1:80\"}, listen: [\"80\"]", "port 80 is in worker.listen"},
        {"probe: {tcp: \"[::1]:${EIGHTY}\"}, listen: [\"80\"]", "port 80 is in worker.listen"},
        {"probe: {tcp: 80}, listen: [\"${EIGHTY}\"]", "port 80 is in worker.listen"},
        {"probe: {tcp: 80, notify: true}", "only one of"},
        {"probe: {http: \"http://h/\", command: [x]}", "only one of"},
        {"probe: {command: [x, \"${MISSING}\"]}", "needs a value"},
        {"probe: {tcp: 80, timeout: 1s}", "`timeout` needs `command`"},
        {"probe: {command: [x], watchdog: 1s}", "`watchdog` needs"},
        {"probe: {notify: true}, start_within: 2h", "worker.start_within: \"2h\""},
        {"start_within: 10m", "needs a probe"},
        {"restart_after: 1m", "needs a probe"},
        {"restart_after: 1m, probe: {notify: true}", "notify with watchdog"},
        {"restart_after: 0s, probe: {tcp: 80}", "worker.restart_after: \"0s\""},
        {"probe: {tcp: 80, host: shop}", "`host` needs `http`"},
        {"probe: {http: \"http://h/\", host: \"shop:${EIGHTY}\"}", NULL},
        {"probe: {http: \"http://h/\", host: \"http://shop\"}", "worker.probe.host must be"},
        {"probe: {http: \"http://h/\", host: \"${EIGHTY}\\r\\n\"}", "worker.probe.host must be"},
        {"limits: {memory: 512}", "worker.limits.memory: \"512\""},
        {"limits: {memory: \"${EIGHTY}\"}", "worker.limits.memory: \"80\""},
        {"limits: {cpu: 50}", "worker.limits.cpu: \"50\""},
        {"limits: {cpu: 0%}", "worker.limits.cpu"},
        {"limits: {cpu: 5%0}", "worker.limits.cpu"}};
    (void)state;
    assert_int_equal(setenv(ARTIFACT_VALUE "EIGHTY", "80", 1), 0);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct artifact artifact;
        struct error error = {0};
        struct arena arena;
        arena_init(&arena, ARTIFACT_MEMORY);
        const enum error_code code = parse_worker(rows[i][0], &arena, &artifact, &error);
        arena_done(&arena);
        if ((code == ERROR_OK) != (rows[i][1] == NULL) || (rows[i][1] && !strstr(error.message, rows[i][1])))
            fail_msg("row %zu: %s", i, error.message);
    }
}

static void limits_take_units_and_values_of_the_host(void **state)
{
    struct artifact artifact = {0};
    struct error error = {0};
    struct arena arena;
    (void)state;
    arena_init(&arena, ARTIFACT_MEMORY);
    assert_int_equal(setenv(ARTIFACT_VALUE "MEMORY", "1.5GiB", 1), 0);
    assert_int_equal(parse_worker("limits: {memory: \"${MEMORY}\", cpu: 250%}", &arena, &artifact, &error),
                     ERROR_OK);
    assert_int_equal(artifact.worker.limits.memory_bytes, 1536u * 1024 * 1024);
    assert_int_equal(artifact.worker.limits.cpu_percent, 250);
    arena_done(&arena);
}

static void modes_are_kept_but_for_writing_by_others(void **state)
{
    static const struct {
        const char *name;
        unsigned mode, kept;
    } rows[] = {{"secret", 0600, 0600},
                {"shared", 0664, 0644},
                {"fixed", 0444, 0444},
                {"run", 0777, 0755},
                {"setuid", 04750, 0750}};
    const struct tarball_bounds bounds = {.bytes = 1 << 20, .files = 100};
    char source[PATH_TEXT_BYTES], target[PATH_TEXT_BYTES], archive[PATH_TEXT_BYTES], path[PATH_TEXT_BYTES];
    struct error error = {0};
    struct stat status;
    path_join(source, *state, "source");
    path_join(target, *state, "target");
    path_join(archive, *state, "made.tar.gz");
    path_join(path, source, "keys");
    assert_int_equal(mkdir(source, 0755) | mkdir(target, 0755) | mkdir(path, 0700), 0);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        write_file(source, rows[i].name, "x", 0600);
        path_join(path, source, rows[i].name);
        assert_int_equal(chmod(path, rows[i].mode), 0);
    }
    assert_int_equal(tarball_pack(source, archive, &error), ERROR_OK);
    assert_int_equal(tarball_unpack(archive, target, &bounds, &error), ERROR_OK);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        path_join(path, target, rows[i].name);
        assert_int_equal(stat(path, &status), 0);
        assert_int_equal(status.st_mode & 07777, rows[i].kept);
    }
    path_join(path, target, "keys");
    assert_int_equal(stat(path, &status), 0);
    assert_int_equal(status.st_mode & 07777, 0700);
}

/* The linker puts this in the place of what asks for sizes (test_artifact.libs). */
static int size_differs_by;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker looks for these names */
int __real_lstat(const char *path, struct stat *out);
int __wrap_lstat(const char *path, struct stat *out);
int __wrap_lstat(const char *path, struct stat *out)
{
    const int result = __real_lstat(path, out);
    out->st_size += S_ISREG(out->st_mode) ? size_differs_by : 0;
    return result;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* Goal: nobody gets half a file, or one with zeros at its end.
 * Method: when it is read, it has one byte less or more than a moment ago. */
static void file_that_changes_while_it_is_packed_is_refused(void **state)
{
    char source[PATH_TEXT_BYTES], archive[PATH_TEXT_BYTES];
    path_join(source, *state, "source");
    path_join(archive, *state, "made.tar.gz");
    assert_int_equal(mkdir(source, 0755), 0);
    write_file(source, "log", "a line\n", 0644);
    for (size_differs_by = -1; size_differs_by <= 1; size_differs_by++) {
        struct error error = {0};
        assert_int_equal(tarball_pack(source, archive, &error),
                         size_differs_by == 0 ? ERROR_OK : ERROR_CONFLICT);
        assert_true(size_differs_by == 0 || strstr(error.message, "changed while it was packed"));
    }
    size_differs_by = 0;
}

static void links_to_the_host_lead_to_named_folders(void **state)
{
    static const char *const folders[] = {"/usr/bin", "/opt/python/"};
    static const struct {
        const char *target;
        bool allowed;
    } rows[] = {{"/usr/bin/python3", true}, {"/usr/bin", true},  {"/opt/python/bin/python", true},
                {"/usr/binary", false},     {"/usr", false},     {"/usr/bin/../../etc/shadow", false},
                {"/opt/python/..", false},  {"usr/bin/x", false}};
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        assert_int_equal(tarball_link_to_host(rows[i].target, folders, 2), rows[i].allowed);
        assert_false(tarball_link_to_host(rows[i].target, NULL, 0));
    }
    assert_true(tarball_link_to_python("/usr/local/bin/python3.12"));
    assert_false(tarball_link_to_python("/usr/bin/python3/../../../etc"));
    assert_false(tarball_link_to_python("/home/me/bin/python3"));
    assert_true(tarball_link_to_host("/etc/x", (const char *const[]){"/"}, 1));
}

static void paths_and_links_stay_in_their_folder(void **state)
{
    static const struct {
        const char *path, *target; /* NULL: a path alone */
        const char *clean;         /* NULL: refused */
    } rows[] = {
        {"./bin//x/", NULL, "bin/x"},
        {"/etc/passwd", NULL, NULL},
        {"a/../../b", NULL, NULL},
        {"..", NULL, NULL},
        {".", NULL, ""},
        {"a/..b", NULL, "a/..b"},
        {"a/link", "../b", "a/link"},
        {"link", "../b", NULL},
        {"a/link", "../../b", NULL},
        {"a/b/link", "../..", "a/b/link"},
        {"link", "a/b/link/..", NULL},
        {"link", "/etc", NULL},
        {"link", "", NULL},
        {"link", ".", "link"},
        {"a/link", "./../b/c", "a/link"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        char clean[TARBALL_PATH_BYTES];
        struct error error = {0};
        enum error_code code = tarball_path(rows[i].path, clean, &error);
        if (code == ERROR_OK && rows[i].target)
            code = tarball_link(clean, rows[i].target, &error);
        if ((code == ERROR_OK) != (rows[i].clean != NULL) ||
            (rows[i].clean && strcmp(clean, rows[i].clean) != 0))
            fail_msg("row %zu: %s -> %s: %s", i, rows[i].path, rows[i].target ? rows[i].target : "",
                     error.message);
        assert_true(code == ERROR_OK || error.message[0] != '\0');
    }
}

static void signature_holds_for_one_archive_under_one_name(void **state)
{
    const struct signed_artifact artifact = {"checkout", "2.4.1", SHA256};
    const struct signed_artifact others[] = {{"checkouu", "2.4.1", SHA256}, {"checkout", "2.4.2", SHA256}};
    char public_key[SIGNATURE_KEY_TEXT_BYTES], other_key[SIGNATURE_KEY_TEXT_BYTES],
        signature[SIGNATURE_TEXT_BYTES];
    struct bytes secret, other;
    struct error error = {0};
    (void)state;
    bytes_init(&secret, 0);
    bytes_init(&other, 0);
    signature_keygen(&secret, public_key);
    signature_keygen(&other, other_key);
    assert_int_equal(signature_make(bytes_span(&secret), &artifact, signature, &error), ERROR_OK);
    assert_true(signature_holds(public_key, &artifact, signature));
    assert_false(signature_holds(other_key, &artifact, signature));
    assert_false(signature_holds(public_key, &others[0], signature));
    assert_false(signature_holds(public_key, &others[1], signature));
    assert_false(signature_holds(public_key, &artifact, ""));
    assert_false(signature_holds("", &artifact, signature));
    signature[5] = signature[5] == 'A' ? 'B' : 'A';
    assert_false(signature_holds(public_key, &artifact, signature));
    assert_int_equal(signature_make(span_text("no key"), &artifact, signature, &error), ERROR_INVALID);
    bytes_forget(&secret);
    bytes_forget(&other);
}

#define TWO(settings) "name: a\nversion: 1\nundrain: [x]\nworker: {command: [x], " settings "}"

static void manifest_says_what_is_wrong_with_it(void **state)
{
    static const char *const rows[][2] = {
        {"name: a\nversion: 2.40", NULL},
        {"name: a\nversion: '1 2'", "without blanks"},
        {"version: 1", "name"},
        {"name: a\nversion: 1\nworker: {}", "command"},
        {"name: a\nversion: 1\nworker: {command: [x], probe: {http: 'ftp://a'}}", "http://"},
        {"name: a\nversion: 1\nworker: {command: [x], stop_after: soon}", "stop_after"},
        {"name: a\nversion: 1\nworker: {command: [x], stop_signal: QUIT}", NULL},
        {"name: a\nversion: 1\nworker: {command: [x], stop_signal: sigterm}", NULL},
        {"name: a\nversion: 1\nworker: {command: [x], stop_signal: KILL}", "\"KILL\" isn't TERM"},
        {"name: a\nversion: 1\nworker: {command: [x], stop_signal: SIG}", "worker.stop_signal"},
        {"name: a\nversion: 1\ndrain: [lb, out]\nundrain: [lb, in]\nhooks_within: 10m", NULL},
        {"name: a\nversion: 1\nhooks_within: 2h", "hooks_within"},
        {"name: a\nversion: 1\nworker: {command: [x], listen: [\"80\", \"1.2.3.4:80\", \"[::1]:80\", "
         "\"${PORT}\"]}",
         NULL},
        {"name: a\nversion: 1\nworker: {command: [x], listen: [\"0\"]}", "worker.listen: \"0\""},
        {"name: a\nversion: 1\nworker: {command: [x], listen: [\"localhost:80\"]}", "localhost:80"},
        {"name: a\nversion: 1\nworker: {command: [x], listen: [\"::1:80\"]}", "::1:80"},
        {TWO("ports: [1, 2], probe: {tcp: \"${EDGED_PORT}\"}, keep_warm: 1h"), NULL},
        {TWO("ports: [1], probe: {notify: true}"), "two different ports"},
        {TWO("ports: [1, 01], probe: {notify: true}"), "both are 1"},
        {TWO("ports: [1, 65536], probe: {notify: true}"), "\"65536\" isn't a port"},
        {TWO("ports: [1, 2]"), "needs a probe"},
        {TWO("ports: [1, 2], probe: {command: [curl, 'localhost:1']}"), "in an argument"},
        {TWO("ports: [1, 2], probe: {notify: true}") "\ncompare: [curl, localhost]", "in an argument"},
        {TWO("keep_warm: 1m"), "needs worker.ports"},
        {TWO("ports: [1, 2], probe: {notify: true}, listen: [80]"), "exclude each other"},
        {TWO("ports: [1, 2], probe: {notify: true}") "\napply: [x]", "can't go with `apply`"},
        {TWO("ports: [1, 2], probe: {http: 'http://127.0.0.1:1/'}"), "the probe's address needs"},
        {TWO("ports: [1, 2], probe: {notify: true}, metrics: {url: 'http://h/', errors: e, requests: r}"),
         "metrics.url needs"},
        {"name: a\nversion: 1\nworker: {command: [x], ports: [1, 2], probe: {notify: true}}",
         "`undrain` hook"},
        {"name: a\nversion: 1\nwroker: {command: [x]}", "did you mean worker?"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct artifact artifact = {0};
        struct error error = {0};
        struct arena arena;
        arena_init(&arena, ARTIFACT_MEMORY);
        write_file(*state, ARTIFACT_FILE, rows[i][0], 0600);
        const enum error_code code = artifact_read(*state, &arena, &artifact, &error);
        if ((code == ERROR_OK) != (rows[i][1] == NULL) || (rows[i][1] && !strstr(error.message, rows[i][1])))
            fail_msg("row %zu: %s", i, error.message);
        if (i == 0)
            assert_string_equal(artifact.version, "2.40"); /* as written, no number */
        arena_done(&arena);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(variables_have_names_that_a_shell_takes),
        cmocka_unit_test(probes_and_limits_that_make_no_sense_are_refused),
        cmocka_unit_test(limits_take_units_and_values_of_the_host),
        cmocka_unit_test_setup_teardown(same_folder_gives_the_same_archive, make_folder, remove_folder),
        cmocka_unit_test_setup_teardown(archive_is_measured_in_blocks, make_folder, remove_folder),
        cmocka_unit_test_setup_teardown(modes_are_kept_but_for_writing_by_others, make_folder, remove_folder),
        cmocka_unit_test_setup_teardown(file_that_changes_while_it_is_packed_is_refused, make_folder,
                                        remove_folder),
        cmocka_unit_test(links_to_the_host_lead_to_named_folders),
        cmocka_unit_test(paths_and_links_stay_in_their_folder),
        cmocka_unit_test(signature_holds_for_one_archive_under_one_name),
        cmocka_unit_test_setup_teardown(manifest_says_what_is_wrong_with_it, make_folder, remove_folder),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
