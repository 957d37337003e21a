/* Goal: an activation holds before it is stored, and a repeat never loses a stored one.
 * Method: a real folder; closing without storing stands for a crash. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>

#include "base/disk/disk.h"
#include "node/flags/local_switches.h"

static const struct switch_local first = {
    .act_id = "a1", .name = "stop", .reason = "r", .actor = "ann", .at_ms = 1000};
static const struct switch_local repeat = {
    .act_id = "a2", .name = "stop", .reason = "r", .actor = "ann", .at_ms = 2000};
static char folder[] = "/tmp/local-switches-XXXXXX";
static struct local_switches *switches;
static struct error error;

static void restart(void)
{
    local_switches_close(switches);
    assert_int_equal(local_switches_open(folder, &switches, &error), ERROR_OK);
}

static void assert_only(const struct switch_local *wanted)
{
    struct switch_local acts[LOCAL_ACTS_MAX];
    struct arena arena;
    arena_init(&arena, 1u << 20);
    assert_int_equal(local_switches_copy(switches, &arena, acts), 1);
    assert_string_equal(acts[0].act_id, wanted->act_id);
    arena_done(&arena);
}

static void repeat_replaces_a_file_only_once_it_is_stored(void **state)
{
    (void)state;
    assert_non_null(mkdtemp(folder));
    restart();
    assert_int_equal(local_switches_add(switches, &first, &error), ERROR_OK);
    assert_only(&first);
    assert_int_equal(local_switches_await_stored(switches, &first, 1, &error), ERROR_TIMEOUT);
    local_switches_store(switches);
    assert_int_equal(local_switches_add(switches, &repeat, &error), ERROR_OK);
    assert_int_equal(local_switches_await_stored(switches, &repeat, 0, &error), ERROR_TIMEOUT);
    restart();
    assert_only(&first);
    assert_int_equal(local_switches_add(switches, &repeat, &error), ERROR_OK);
    local_switches_store(switches);
    assert_int_equal(local_switches_await_stored(switches, &first, 0, &error), ERROR_OK);
    restart();
    assert_only(&repeat);
    local_switches_close(switches);
    assert_int_equal(disk_remove(folder, &error), ERROR_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(repeat_replaces_a_file_only_once_it_is_stored)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
