/* Goal: a new worker process is unrated until it has had requests, and fails its trial at once only on overwhelming evidence.
 * Method: the host "h" gets version 2, and "peer" keeps version 1. Each report has the counts that a node would add. */
#include "fsm/fleet/evidence.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/turns/peers.h"
#include "unit/fsm/fleet/agent_fixture.h"

#define BUSY        100u /* requests a second */
#define DEFINITIONS 0x1001u
#define OVERWHELMING                                                                                         \
    "the worker of web failed 1500 of its first 1500 requests (if that is normal after a start, raise "      \
    "metrics.warm_up)"

/* Its window is the last ten seconds, at the same rate as its totals. */
struct worker {
    uint32_t version, process, seconds, traffic, failed_percent, definitions;
    bool is_down;
};

static void report_worker(const char *host_id, struct worker worker)
{
    const uint32_t requests = worker.seconds * worker.traffic,
                   errors = requests * worker.failed_percent / 100,
                   window = worker.seconds < 10 ? worker.seconds : 10, in_window = window * worker.traffic,
                   failed = in_window * worker.failed_percent / 100;
    commit_report(TEXT(
        "{'host_id': '%s', 'seen': 1000000, 'artifacts': [{'name': 'web', '%s': '%u', 'facts': {'installed': "
        "'%u', 'failing': %u}, "
        "'worker': {'runs': true, 'counts': true, 'process': %u, 'errors': %u, 'requests': %u, "
        "'total_ms': %u, 'total_errors': %u, 'total_requests': %u, 'window_ms': %u, 'window_errors': %u, "
        "'window_requests': %u, 'recent': {'usage': {'requests': %u}, 'definitions': %u}}}]}",
        host_id, worker.is_down ? "on" : "version", worker.version, worker.version,
        rate_grade((struct rate_counts){.errors = failed, .requests = in_window}), worker.process, errors,
        requests, worker.seconds * 1000, errors, requests, window * 1000, failed, in_window, requests,
        worker.definitions != 0 ? worker.definitions : DEFINITIONS));
}

static struct worker make_old_worker(uint32_t traffic, uint32_t failed_percent)
{
    return (struct worker){
        .version = 1, .process = 1, .seconds = 600, .traffic = traffic, .failed_percent = failed_percent};
}

static const struct host_artifact *read_row(const char *host_id)
{
    struct view *view = view_open(fixture->fsm);
    const struct host_artifact *row = host_read_artifact(view_reader(view), host_id, "web", &fixture->arena);
    view_close(view);
    assert_non_null(row);
    return row;
}

static bool is_unrated(void)
{
    return evidence_is_unrated(read_row("h"), fixture->log->wall_ms);
}

static bool has_good_rate(void)
{
    return evidence_has_good_rate(read_row("h"), fixture->log->wall_ms);
}

/* --- unrated workers --- */

static void new_process_is_unrated_until_its_twentieth_request(void **state)
{
    (void)state;
    report_worker("h", make_old_worker(BUSY, 0));
    assert_true(has_good_rate());
    report_worker("h", (struct worker){.version = 1, .process = 2, .seconds = 19, .traffic = 1});
    assert_true(is_unrated());
    assert_false(has_good_rate());
    report_worker("h", (struct worker){.version = 1, .process = 2, .seconds = 20, .traffic = 1});
    assert_true(has_good_rate());
    report_worker("h", (struct worker){
                           .version = 1, .process = 3, .seconds = 1, .traffic = BUSY, .failed_percent = 30});
    assert_false(is_unrated());
    assert_false(has_good_rate());
}

static void its_minute_begins_when_it_is_up_and_never_comes_again(void **state)
{
    (void)state;
    report_worker("h", make_old_worker(BUSY, 0));
    report_worker("h", (struct worker){.version = 1, .process = 2, .is_down = true});
    pass_time(fixture, 2 * EVIDENCE_UNRATED_MS);
    report_worker("h", (struct worker){.version = 1, .process = 3}); /* its predecessor never had a rate */
    pass_time(fixture, EVIDENCE_UNRATED_MS - 1);
    assert_true(is_unrated());
    pass_time(fixture, 1);
    assert_true(has_good_rate());
    report_worker("h", (struct worker){.version = 1, .process = 3, .is_down = true});
    report_worker("h", (struct worker){.version = 1, .process = 3});
    assert_true(has_good_rate());
}

static void successor_of_an_idle_worker_needs_no_rate(void **state)
{
    (void)state;
    report_worker("h", make_old_worker(0, 0));
    report_worker("h", (struct worker){.version = 1, .process = 2});
    assert_true(has_good_rate());
}

/* --- overwhelming evidence --- */

static const char *read_harm(void)
{
    struct plan plan;
    struct view *view = view_open(fixture->fsm);
    const struct peers peers = {.reader = view_reader(view), .host_id = "h", .plan = &plan};
    assert_true(plan_read(peers.reader, "p2", &fixture->arena, &plan));
    const char *harm = evidence_of_harm(read_row("h"), &peers, fixture->log->wall_ms, 0, &fixture->arena);
    view_close(view);
    return harm != NULL ? harm : "none";
}

/** The successor of `old` fails every request for so long. */
static const char *fail_trial(struct worker old, struct worker next, uint32_t seconds)
{
    report_worker("h", old);
    publish_version("2", "'gates': [{'kind': 'manual'}]", "");
    pass_time(fixture, 1000);
    next.traffic = BUSY;
    next.failed_percent = 100;
    report_worker("h", next);
    pass_time(fixture, seconds * 1000ull);
    next.seconds += seconds;
    report_worker("h", next);
    return read_harm();
}

static const struct worker new_worker = {.version = 2, .process = 2};

static void lone_worker_fails_after_fifteen_seconds_until_it_recovers(void **state)
{
    (void)state;
    assert_string_equal(fail_trial(make_old_worker(BUSY, 0), new_worker, 14), "none");
    report_worker(
        "h",
        (struct worker){.version = 2, .process = 2, .seconds = 15, .traffic = BUSY, .failed_percent = 100});
    assert_string_equal(read_harm(), OVERWHELMING);
    report_worker("h", (struct worker){
                           .version = 2, .process = 2, .seconds = 20, .traffic = BUSY, .failed_percent = 75});
    assert_string_equal(read_harm(), "none");
}

static void plan_that_has_ended_blames_no_worker(void **state)
{
    (void)state;
    assert_string_equal(fail_trial(make_old_worker(BUSY, 0), new_worker, 15), OVERWHELMING);
    assert_ok(SEND("rollout.recover",
                   "{'plan_id': 'p2', 'strategy': 'rollback', 'policy': 'keep', 'reason': 'r'}"));
    assert_string_equal(read_harm(), "none");
}

static void slow_start_uses_up_none_of_that_time(void **state)
{
    (void)state;
    assert_string_equal(
        fail_trial(make_old_worker(BUSY, 0), (struct worker){.version = 2, .process = 2, .seconds = 30}, 14),
        "none");
}

static void restarted_worker_is_on_trial_too(void **state)
{
    (void)state;
    assert_string_equal(fail_trial(make_old_worker(BUSY, 0), (struct worker){.version = 1, .process = 2}, 15),
                        OVERWHELMING);
}

static void process_from_before_the_trial_is_not_blamed(void **state)
{
    (void)state;
    report_worker("h", (struct worker){.version = 1, .process = 7, .seconds = 600, .traffic = BUSY});
    assert_string_equal(fail_trial(make_old_worker(BUSY, 0), make_old_worker(BUSY, 0), 60), "none");
}

static void successor_of_a_failing_worker_is_not_blamed(void **state)
{
    (void)state;
    assert_string_equal(fail_trial(make_old_worker(BUSY, 30), new_worker, 60), "none");
}

static void successor_of_a_worker_that_was_down_is_not_blamed(void **state)
{
    (void)state;
    report_worker("h", make_old_worker(BUSY, 0));
    assert_string_equal(
        fail_trial((struct worker){.version = 1, .process = 1, .is_down = true}, new_worker, 60), "none");
}

static void worker_that_counts_differently_is_not_blamed(void **state)
{
    (void)state;
    assert_string_equal(fail_trial(make_old_worker(BUSY, 0),
                                   (struct worker){.version = 2, .process = 2, .definitions = 0x2001}, 60),
                        "none");
}

static void peer_must_have_done_well_since_the_switch_and_still_do(void **state)
{
    (void)state;
    report_worker("peer", make_old_worker(BUSY, 0));
    assert_string_equal(fail_trial(make_old_worker(BUSY, 0), new_worker, 15), "none");
    report_worker("peer", make_old_worker(BUSY, 0));
    assert_string_equal(read_harm(), OVERWHELMING);
    report_worker("peer", make_old_worker(BUSY, 100));
    assert_string_equal(read_harm(), "none");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        AGENT_TEST(new_process_is_unrated_until_its_twentieth_request),
        AGENT_TEST(its_minute_begins_when_it_is_up_and_never_comes_again),
        AGENT_TEST(successor_of_an_idle_worker_needs_no_rate),
        AGENT_TEST(lone_worker_fails_after_fifteen_seconds_until_it_recovers),
        AGENT_TEST(plan_that_has_ended_blames_no_worker),
        AGENT_TEST(slow_start_uses_up_none_of_that_time),
        AGENT_TEST(restarted_worker_is_on_trial_too),
        AGENT_TEST(process_from_before_the_trial_is_not_blamed),
        AGENT_TEST(successor_of_a_failing_worker_is_not_blamed),
        AGENT_TEST(successor_of_a_worker_that_was_down_is_not_blamed),
        AGENT_TEST(worker_that_counts_differently_is_not_blamed),
        AGENT_TEST(peer_must_have_done_well_since_the_switch_and_still_do),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
