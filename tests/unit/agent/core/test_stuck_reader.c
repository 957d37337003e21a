/* Goal: only a worker that a withdrawn flag may have harmed is restarted, once, and not on all hosts together.
 * Method: a look every second, with a flag that was on the host from second 100 to 200. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "agent/core/core.h"

struct story {
    uint64_t fails_s, recovers_s, began_s;
    bool has_exited, is_external, has_completed;
};

/** @return the second of the restart; 0: there was none */
static uint64_t find_restart(struct story story, const char *host)
{
    struct stuck_reader reader = {0};
    struct unit_event event = {
        .loaded = {.has_probe = true, .is_external = story.is_external, .start_ms = 60000},
        .look.worker = {.worker = story.has_exited ? 0 : 7, .began_ms = story.began_s * 1000}};
    uint64_t restart_s = 0;
    for (uint64_t second = 1; second < 1000; second++) {
        event.now_ms = second * 1000;
        event.look.is_healthy =
            second < story.fails_s || (story.recovers_s != 0 && second >= story.recovers_s);
        if (second == 200 && !story.has_completed) {
            event.flag_staged_ms = 100000;
            event.flag_withdrawn_ms = 200000;
        }
        if (stuck_reader_needs_restart(&reader, &event, host)) {
            assert_int_equal(restart_s, 0);
            restart_s = second;
        }
    }
    return restart_s;
}

static void hosts_restart_once_and_at_different_times(void **state)
{
    uint32_t counts[300] = {0};
    char host[16];
    (void)state;
    for (int i = 0; i < 100; i++) {
        snprintf(host, sizeof host, "web-%d", i);
        const uint64_t second = find_restart((struct story){.fails_s = 150}, host);
        assert_in_range(second, 260, 290);
        assert_true(++counts[second] <= 10);
    }
    assert_in_range(find_restart((struct story){.fails_s = 206}, "a1"), 266, 296);
}

static void other_workers_are_left_alone(void **state)
{
    static const struct story stories[] = {
        {.fails_s = 0},
        {.fails_s = 50},
        {.fails_s = 300},
        {.fails_s = 150, .recovers_s = 250},
        {.fails_s = 150, .began_s = 201},
        {.fails_s = 150, .has_exited = true},
        {.fails_s = 150, .is_external = true},
        {.fails_s = 150, .has_completed = true},
    };
    (void)state;
    for (size_t i = 0; i < sizeof stories / sizeof stories[0]; i++)
        if (find_restart(stories[i], "a1") != 0)
            fail_msg("story %zu ends with a restart", i);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hosts_restart_once_and_at_different_times),
        cmocka_unit_test(other_workers_are_left_alone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
