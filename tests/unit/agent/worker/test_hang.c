/* Goal: `restart_after` ends a hang, and stays gentle when an outage silences a whole fleet.
 * Method: one look a second, with the test's own clock and random numbers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/worker/hang.h"

#define DAY_S 86400u

static const struct probe_result healthy = {.passed = true}, failing = {.passed = true, .failures = 3},
                                 slow = {.passed = true, .failures = 2, .is_unanswered = true},
                                 silent = {.failures = 3, .is_unanswered = true};

struct worker {
    struct hang hang;
    struct hang_look look;
};

static struct worker make_worker(uint32_t random)
{
    return (struct worker){.look = {.now_ms = 1,
                                    .began_ms = 1,
                                    .restart_after_ms = 60000,
                                    .start_within_ms = 300000,
                                    .random = random}};
}

/** @return after how many seconds it was restarted; `seconds` if it wasn't */
static uint64_t run_worker(struct worker *self, const struct probe_result *probe, uint64_t seconds)
{
    self->look.probe = probe;
    for (uint64_t i = 0; i < seconds; i++, self->look.now_ms += 1000)
        if (hang_is_due(&self->hang, &self->look)) {
            self->look.began_ms = self->look.now_ms;
            return i;
        }
    return seconds;
}

static uint64_t hang_after(struct worker *self, uint64_t healthy_s)
{
    assert_int_equal(run_worker(self, &healthy, healthy_s), healthy_s);
    return run_worker(self, &silent, DAY_S);
}

static void any_answer_prevents_a_restart(void **state)
{
    struct worker worker = make_worker(0);
    (void)state;
    assert_int_equal(run_worker(&worker, &failing, DAY_S), DAY_S);
    assert_int_equal(run_worker(&worker, &slow, DAY_S), DAY_S);
    for (int i = 0; i < 10; i++)
        assert_int_equal(run_worker(&worker, &silent, 59) + run_worker(&worker, &failing, 1), 60);
}

static void hosts_that_hang_together_restart_apart(void **state)
{
    (void)state;
    for (uint32_t i = 0; i <= 60; i++) {
        struct worker worker = make_worker(i * 1000);
        assert_int_equal(hang_after(&worker, 1), 120 - i);
    }
}

static void delay_doubles_until_the_worker_stays_healthy(void **state)
{
    static const uint64_t delays_s[] = {120, 240, 480, 960, 1920, 3840, 7200, 7200};
    struct worker worker = make_worker(0);
    (void)state;
    for (size_t i = 0; i < sizeof delays_s / sizeof delays_s[0]; i++)
        assert_int_equal(hang_after(&worker, 599), delays_s[i]);
    assert_int_equal(hang_after(&worker, 601), 120);
}

static void each_start_gets_its_time(void **state)
{
    struct worker worker = make_worker(0);
    (void)state;
    assert_int_equal(hang_after(&worker, 1), 120);
    assert_int_equal(hang_after(&worker, 0), 300 + 240);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(any_answer_prevents_a_restart),
                                       cmocka_unit_test(hosts_that_hang_together_restart_apart),
                                       cmocka_unit_test(delay_doubles_until_the_worker_stays_healthy),
                                       cmocka_unit_test(each_start_gets_its_time)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
