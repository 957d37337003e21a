/* Goal: a peer is stalled when it takes nothing, and not while a long transfer gets on.
 * Method: transfers of 100,000 bytes a second, at times of the test. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/relay/meter.h"

#define RATE 100000u

static struct transfer send_for(struct meter *meter, uint64_t *now_ms, uint64_t seconds)
{
    const struct transfer transfer = {.began_ms = *now_ms, .sent = seconds * RATE};
    for (uint64_t i = 0; i < seconds * 10; i++, *now_ms += 100)
        meter_add(meter, *now_ms, RATE / 10, 0);
    return transfer;
}

static void long_transfer_after_an_outage_is_not_stalled(void **state)
{
    struct meter meter;
    struct meter_view view;
    uint64_t now_ms = 3600000;
    (void)state;
    meter_init(&meter, 0);
    meter_end(&meter, 1000, &(struct transfer){0});
    (void)send_for(&meter, &now_ms, 60);
    meter_look(&meter, now_ms, &view);
    assert_in_range(view.stalled_ms, 0, 100);
    assert_in_range(view.bytes_per_second, RATE * 95 / 100, RATE * 105 / 100);
    meter_done(&meter);
}

static void peer_that_reads_all_and_refuses_it_is_stalled(void **state)
{
    struct meter meter;
    struct meter_view view;
    uint64_t now_ms = 0;
    (void)state;
    meter_init(&meter, now_ms);
    for (int i = 0; i < 5; i++) {
        const struct transfer transfer = send_for(&meter, &now_ms, 20);
        meter_end(&meter, now_ms, &transfer);
    }
    meter_look(&meter, now_ms, &view);
    assert_in_range(view.stalled_ms, 80000, 100000);
    assert_int_equal(view.bytes_per_second, 0);
    meter_done(&meter);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(long_transfer_after_an_outage_is_not_stalled),
                                       cmocka_unit_test(peer_that_reads_all_and_refuses_it_is_stalled)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
