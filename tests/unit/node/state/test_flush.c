/* Goal: one small change is flushed within five minutes, and an idle state never.
 * Method: the test has the clock, the time spent on applying, and the worker. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/process/worker.h"
#include "node/state/flush.h"
#include "node/state/state.h"

static struct histogram applied;
static unsigned flushes;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker looks for these names */
const struct histogram *__wrap_state_apply_times(const struct state *state);
const struct histogram *__wrap_state_apply_times(const struct state *state)
{
    (void)state;
    return &applied;
}

void __wrap_worker_submit(struct worker *worker, struct worker_job *job);
void __wrap_worker_submit(struct worker *worker, struct worker_job *job)
{
    (void)worker;
    flushes++;
    job->done(job);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static uint64_t read_clock(void *minute)
{
    return *(uint64_t *)minute * 60000;
}

static void small_change_is_flushed_once(void **state)
{
    uint64_t minute = 0;
    struct flush *flush = flush_open(NULL, NULL, (struct clock){read_clock, read_clock, &minute});
    (void)state;
    for (; minute < 30; minute++) {
        applied.sum = minute >= 10;
        flush_turn(flush);
        assert_int_equal(flushes, minute >= 15);
    }
    flush_close(flush);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(small_change_is_flushed_once)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
