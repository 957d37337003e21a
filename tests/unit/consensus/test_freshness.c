/* When a node counts as stale. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "consensus/freshness.h"

#define LIMIT_MS 2000u

/* One entry is committed each millisecond, and applied this much later. @return for how long the node was stale */
static uint64_t follow_with_lag(struct freshness *self, uint64_t from_ms, uint64_t until_ms, uint64_t lag_ms)
{
    uint64_t stale_ms = 0;
    for (uint64_t now_ms = from_ms; now_ms < until_ms; now_ms++) {
        freshness_note_commit(self, now_ms);
        freshness_update(self, true, now_ms - lag_ms, now_ms);
        stale_ms += freshness_is_stale(self, now_ms);
    }
    return stale_ms;
}

static void node_that_is_always_a_little_behind_is_current(void **state)
{
    (void)state;
    assert_int_equal(follow_with_lag(&(struct freshness){.limit_ms = LIMIT_MS}, 10000, 30000, LIMIT_MS - 1),
                     0);
}

static void node_that_stays_far_behind_does_not_flap(void **state)
{
    struct freshness freshness = {.limit_ms = LIMIT_MS};
    (void)state;
    assert_int_equal(follow_with_lag(&freshness, 10000, 30000, 3000), 20000 - LIMIT_MS);
    assert_in_range(follow_with_lag(&freshness, 30000, 40000, 10), 0, 10);
}

static void hearing_a_leader_again_is_not_enough(void **state)
{
    struct freshness freshness = {.limit_ms = LIMIT_MS};
    (void)state;
    (void)follow_with_lag(&freshness, 10000, 10001, 0);
    freshness_update(&freshness, false, 10000, 11000);
    assert_false(freshness_is_stale(&freshness, 10000 + LIMIT_MS - 1));
    assert_true(freshness_is_stale(&freshness, 10000 + LIMIT_MS));
    assert_int_equal(follow_with_lag(&freshness, 20000, 20100, 10000), 100);
    assert_int_equal(follow_with_lag(&freshness, 20100, 20200, 0), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(node_that_is_always_a_little_behind_is_current),
        cmocka_unit_test(node_that_stays_far_behind_does_not_flap),
        cmocka_unit_test(hearing_a_leader_again_is_not_enough),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
