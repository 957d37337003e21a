/* Goal: an artifact's links are made only below the host's install_roots.
 * Method: the root is "app" in a temporary folder. Each place is given to both links_check() and links_make(). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "agent/install/links.h"
#include "base/disk/disk.h"
#include "base/disk/path.h"

static char folder[] = "/tmp/autonomy-links-XXXXXX";

static int set_up(void **state)
{
    static const char *const names[] = {"app/bin", "app2/bin", "ap", "version/hook"};
    char path[PATH_TEXT_BYTES];
    struct error error = {0};
    (void)state;
    assert_non_null(mkdtemp(folder));
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        path_join(path, folder, names[i]);
        assert_int_equal(disk_folders_make(path, &error), ERROR_OK);
    }
    path_join(path, folder, "app/exit");
    return symlink("../app2", path);
}

static int tear_down(void **state)
{
    (void)state;
    return (int)disk_remove(folder, NULL);
}

static void assert_link(const char *place, enum error_code expected)
{
    char root[PATH_TEXT_BYTES], version[PATH_TEXT_BYTES], to[PATH_TEXT_BYTES];
    const char *roots[] = {root};
    const struct edge_settings settings = {.install_roots = roots, .install_root_count = 1};
    struct artifact_link link = {.from = "hook", .to = to};
    const struct artifact artifact = {.links = &link, .link_count = 1};
    struct error error = {0};
    struct stat status;
    path_join(root, folder, "app");
    path_join(version, folder, "version");
    path_join(to, folder, place);
    assert_int_equal(links_check(&settings, folder, version, &artifact, &error), expected);
    assert_int_equal(links_make(&settings, folder, &artifact, &error), expected);
    assert_int_equal(lstat(to, &status) == 0, expected == ERROR_OK);
}

static void link_below_the_root_is_made(void **state)
{
    (void)state;
    assert_link("app/hook", ERROR_OK);
    assert_link("app/bin/hook", ERROR_OK);
}

static void folder_with_a_similar_name_is_refused(void **state)
{
    (void)state;
    assert_link("app2/hook", ERROR_DENIED);
    assert_link("app2/bin/hook", ERROR_DENIED);
    assert_link("ap/hook", ERROR_DENIED);
}

static void path_that_leaves_the_root_is_refused(void **state)
{
    (void)state;
    assert_link("app/../hook", ERROR_DENIED);
    assert_link("app/exit/hook", ERROR_DENIED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(link_below_the_root_is_made),
        cmocka_unit_test(folder_with_a_similar_name_is_refused),
        cmocka_unit_test(path_that_leaves_the_root_is_refused),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
