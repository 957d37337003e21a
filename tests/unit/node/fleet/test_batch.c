/* Commands with many hosts: as many as fit, and the one that is refused doesn't keep the others out. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "fsm/fleet/host.h"
#include "fsm/result.h"
#include "node/fleet/batch.h"
#include "node/requests/service.h"

#define HOSTS 1500u
#define BAD   777u

static const struct outcome taken = {.code = RESULT_OK}, refused = {.code = RESULT_TOO_MANY},
                            too_big = {.error = ERROR_TOO_BIG}, unavailable = {.error = ERROR_UNAVAILABLE},
                            full = {.code = RESULT_REQUESTS_FULL};

static void batch_fits_into_a_command(void **state)
{
    struct batch batch = {0};
    size_t bytes = 0;
    (void)state;
    batch_begin(&batch);
    while (batch_add(&batch, 1300))
        bytes += 1300;
    assert_in_range(bytes, HOST_REPORT_BYTES_MAX - 1300, HOST_REPORT_BYTES_MAX);
    batch_begin(&batch);
    while (batch_add(&batch, 1))
        ;
    assert_int_equal(batch.count, BATCH_HOSTS_MAX);
    batch_begin(&batch);
    assert_true(batch_add(&batch, 2 * HOST_REPORT_BYTES_MAX)); /* alone it is told why not */
    assert_false(batch_add(&batch, 1));
}

/* Goal: all hosts but one are taken, and that one is found alone.
 * Method: a log that refuses each command with it; an outage in between changes nothing. */
static void host_at_fault_is_found(void **state)
{
    struct batch batch = {0};
    uint32_t at = 0, faults = 0, commands = 0;
    (void)state;
    while (at < HOSTS) {
        batch_begin(&batch);
        while (at + batch.count < HOSTS && batch_add(&batch, 10))
            ;
        const uint32_t count = batch.count;
        const bool is_bad = at <= BAD && BAD < at + count;
        assert_true(++commands < 50);
        assert_int_equal(batch_end(&batch, commands % 2 ? &unavailable : &full), BATCH_UNKNOWN);
        const enum batch_end end = batch_end(&batch, is_bad ? commands % 2 ? &refused : &too_big : &taken);
        assert_int_equal(end, !is_bad ? BATCH_TAKEN : count > 1 ? BATCH_REFUSED : BATCH_FAULTY);
        faults += end == BATCH_FAULTY;
        if (end != BATCH_REFUSED)
            at += count;
    }
    assert_int_equal(faults, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(batch_fits_into_a_command),
        cmocka_unit_test(host_at_fault_is_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
