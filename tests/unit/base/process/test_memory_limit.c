/* Goal: the lowest limit counts, wherever a runtime has put it. Method: /proc and /sys as files in a folder. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/process/memory_limit.h"

#define V1_NONE "9223372036854771712\n"

/** @param files  path and content in turns, then NULL */
static uint64_t limit_with(const char *const *files)
{
    char root[] = "/tmp/memory-limit-XXXXXX", path[200];
    struct error error = {0};
    assert_non_null(mkdtemp(root));
    for (; *files; files += 2) {
        snprintf(path, sizeof path, "%s/%s", root, files[0]);
        *strrchr(path, '/') = '\0';
        assert_int_equal(disk_folders_make(path, &error), ERROR_OK);
        snprintf(path, sizeof path, "%s/%s", root, files[0]);
        assert_int_equal(file_make(path, span_text(files[1]), 0644, false, &error), ERROR_OK);
    }
    const uint64_t limit = memory_limit_read(root);
    assert_int_equal(disk_remove(root, &error), ERROR_OK);
    return limit;
}
#define LIMIT_WITH(groups, ...)                                                                              \
    limit_with((const char *const[]){"proc/self/cgroup", groups, __VA_ARGS__, NULL})

static void container_sees_its_own_group_at_the_top(void **state)
{
    (void)state;
    assert_int_equal(LIMIT_WITH("0::/\n", "sys/fs/cgroup/memory.max", "1000\n"), 1000);
    assert_int_equal(LIMIT_WITH("5:cpu:/pod/a\n4:memory:/pod/a\n0::/\n",
                                "sys/fs/cgroup/memory/memory.limit_in_bytes", "2000\n"),
                     2000);
}

static void lowest_limit_of_all_groups_above_counts(void **state)
{
    (void)state;
    assert_int_equal(LIMIT_WITH("0::/slice/unit\n", "sys/fs/cgroup/slice/unit/memory.max", "3000\n",
                                "sys/fs/cgroup/slice/memory.max", "2000\n", "sys/fs/cgroup/other/memory.max",
                                "1000\n"),
                     2000);
    assert_int_equal(LIMIT_WITH("0::/unit\n", "sys/fs/cgroup/unit/memory.max", "max\n",
                                "sys/fs/cgroup/unit/memory.high", "1500\n"),
                     1500);
    assert_int_equal(LIMIT_WITH("4:memory:/a\n", "sys/fs/cgroup/memory/a/memory.limit_in_bytes", "500\n",
                                "sys/fs/cgroup/memory/memory.limit_in_bytes", V1_NONE),
                     500);
}

static void no_limit_is_zero(void **state)
{
    (void)state;
    assert_int_equal(LIMIT_WITH("0::/\n", "sys/fs/cgroup/memory.max", "max\n"), 0);
    assert_int_equal(LIMIT_WITH("4:memory:/\n", "sys/fs/cgroup/memory/memory.limit_in_bytes", V1_NONE), 0);
    assert_int_equal(LIMIT_WITH("0::\nodd\n", "sys/fs/cgroup/memory.max", ""), 0);
    assert_int_equal(limit_with((const char *const[]){NULL}), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(container_sees_its_own_group_at_the_top),
        cmocka_unit_test(lowest_limit_of_all_groups_above_counts),
        cmocka_unit_test(no_limit_is_zero),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
