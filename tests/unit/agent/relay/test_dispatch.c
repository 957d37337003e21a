/* Goal: a peer that hangs leaves a worker to each other peer, however few there are.
 * Method: jobs are taken as workers do, and those of one peer never end. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/relay/dispatch.h"

#define PEERS 3u

/** Takes jobs until there is none. Probes are answered. @param jobs  how many each peer has */
static void take_all(struct dispatch *dispatch, unsigned jobs[PEERS])
{
    size_t peer;
    uint64_t wait_ms;
    enum dispatch_job job;
    while ((job = dispatch_next(dispatch, 1, &peer, &wait_ms)) != DISPATCH_NOTHING) {
        if (job == DISPATCH_PROBE)
            dispatch_report(dispatch, 1, peer, CONTACT_ANSWERS, false, "");
        else
            jobs[peer]++;
        assert_in_range(jobs[peer], 0, RELAY_WORKERS_MAX);
    }
}

static void hanging_peer_leaves_a_worker_to_each_other(void **state)
{
    struct relay_peer peers[PEERS] = {{.name = "hangs"}, {.name = "good"}, {.name = "fine"}};
    (void)state;
    for (uint64_t workers = 1; workers <= 8; workers++) {
        const struct relay_settings settings = {.peers = peers, .peer_count = PEERS, .workers = workers};
        unsigned jobs[PEERS] = {0};
        struct dispatch dispatch;
        dispatch_init(&dispatch, &settings);
        take_all(&dispatch, jobs);
        assert_true(jobs[0] >= 1 && jobs[1] >= 1 && jobs[2] >= 1);
        assert_int_equal(jobs[0] + jobs[1] + jobs[2], workers > PEERS ? workers : PEERS);
        for (; jobs[1] > 0; jobs[1]--) /* there is nothing more for the good one */
            dispatch_idle(&dispatch, 1, 1);
        for (; jobs[2] > 0; jobs[2]--)
            dispatch_idle(&dispatch, 1, 2);
        take_all(&dispatch, jobs); /* the one that hangs takes what it may */
        assert_int_equal(jobs[0], workers > PEERS ? workers - PEERS + 1 : 1);
        dispatch_wake(&dispatch, false);
        take_all(&dispatch, jobs);
        assert_true(jobs[1] == 1 && jobs[2] == 1);
        dispatch_done(&dispatch);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(hanging_peer_leaves_a_worker_to_each_other)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
