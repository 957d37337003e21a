/* Goal: the four rules of wanted_revision.h hold for every picture of a host.
 * Method: all combinations of its facts, with counts and times on both sides of their limits. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "fsm/rollout/wanted/rescue.h"
#include "fsm/rollout/wanted/wanted_revision.h"

#define PICTURES (1u << 10)

static struct start_picture make_picture(uint32_t bits)
{
    static const uint64_t returns[] = {0, 1, WANTED_RETURNS_MAX - 1, WANTED_RETURNS_MAX};
    return (struct start_picture){.is_open = (bits & 1) != 0,
                                  .has_arrived = (bits & 2) != 0,
                                  .has_failed = (bits & 4) != 0,
                                  .has_way_back = (bits & 8) != 0,
                                  .is_sent_back = (bits & 16) != 0,
                                  .had_turn = (bits & 32) != 0,
                                  .is_hopeless = (bits & 64) != 0,
                                  .rested_ms = RESCUE_PATIENCE_MS - ((bits & 128) != 0),
                                  .returns = returns[bits >> 8]};
}

static void no_order_leads_where_the_host_is(void **state)
{
    (void)state;
    for (uint32_t bits = 0; bits < PICTURES; bits++) {
        const struct start_picture host = make_picture(bits);
        const enum start_move move = wanted_revision(&host).move;
        assert_true(move == START_STAY || (move == START_BACK) == host.has_arrived);
    }
}

static void host_that_serves_after_its_return_stays(void **state)
{
    (void)state;
    for (uint32_t bits = 0; bits < PICTURES; bits++) {
        const struct start_picture host = make_picture(bits);
        const struct wanted_start wish = wanted_revision(&host);
        if (host.has_failed && !host.is_hopeless && (!host.has_arrived || host.returns == WANTED_RETURNS_MAX))
            assert_true(wish.move == START_STAY && wish.later_ms == 0);
    }
}

static void host_that_is_down_keeps_trying_at_a_pace(void **state)
{
    (void)state;
    for (uint32_t bits = 0; bits < PICTURES; bits++) {
        const struct start_picture host = make_picture(bits);
        if (!host.has_failed || !host.is_hopeless)
            continue;
        const struct wanted_start wish = wanted_revision(&host);
        const bool may_try = host.is_open && (host.has_way_back || !host.has_arrived),
                   is_due = host.rested_ms == RESCUE_PATIENCE_MS || (host.has_arrived && host.returns == 0);
        assert_int_equal(wish.move != START_STAY, may_try && is_due);
        assert_int_equal(wish.later_ms, may_try && !is_due);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_order_leads_where_the_host_is),
        cmocka_unit_test(host_that_serves_after_its_return_stays),
        cmocka_unit_test(host_that_is_down_keeps_trying_at_a_pace),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
