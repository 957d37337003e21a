/* Goal: a guarded plan picks a calm canary, takes its baseline, and knows until the end which hosts may have its change.
 * Method: the hosts of agents.h get a guarded release of a version, or of a flag that their worker reads. */
#include "unit/fsm/rollout/gates/agents.h"

/* --- versions --- */

static void host_whose_worker_has_just_exited_is_not_the_canary(void **state)
{
    (void)state;
    agents[0].exits = 1;
    report_detail(0);
    create("p2", 2, "", GUARD);
    assert_turns("1");
}

/* Another worker fails beside the new version, check after check. */
static void begin_cross_check(void)
{
    agents[0].counters = ", \"recent\": {\"usage\": {\"ms\": 60000}, \"is_reversible\": true}";
    report_detail(0);
    release(1, 6, "");
    assert_turns("");
    create("p2", 2, "", GUARD);
    assert_string_equal(finish_all(1), "211111");
    assert_result(
        run(fixture, "monitor.start", "{\"plan_id\": \"p2\", \"stage_id\": \"canary\", \"settings\": {}}"),
        RESULT_OK);
    for (uint32_t check = 1; check <= 4; check++) {
        wait_seconds(5);
        assert_result(
            run(fixture, "monitor.check",
                "{\"plan_id\": \"p2\", \"watch\": 1, \"number\": %u, \"sums\": {\"hosts\": 1, \"canary\": "
                "{\"host\": \"h0\", \"version\": \"2\", \"process\": 1, \"total\": {\"ms\": %u}, "
                "\"is_reversible\": true, \"neighbours\": 1}}}",
                check, check * 5000),
            RESULT_OK);
    }
    assert_turns("0");
    assert_string_equal(agents[0].next, "1");
}

static void cross_check_ends_with_its_plan(void **state)
{
    (void)state;
    begin_cross_check();
    steer(ROLLBACK ", \"policy\": \"keep\"");
    assert_turns("");
}

/* --- flags --- */

/* @return its plan, whose canary h0 has the offer */
static struct plan release_flag(void)
{
    assert_true(result_succeeded(
        run(fixture, "flag.define",
            "{\"key\": \"f\", \"type\": \"integer\", \"default\": 0, \"safe\": 0, \"reason\": \"r\"}")
            .code));
    const struct result result =
        run(fixture, "flags.release",
            "{\"changes\": [{\"key\": \"f\", \"value\": 1}], \"reason\": \"r\"" GUARD "}");
    assert_result(result, RESULT_CREATED);
    const char *plan_id = fixture_text(fixture, result, "plan_id");
    (void)find_turns();
    assert_string_equal(read_state(plan_id, 0), "offered");
    return read_plan(plan_id);
}

static void flag_change_is_compared_with_the_requests_of_its_reader(void **state)
{
    (void)state;
    const struct plan plan = release_flag();
    assert_int_equal(plan.guard.score.before.requests, 1000);
    assert_int_equal(plan.guard.score.before.errors, 7);
}

static void host_may_have_a_dropped_change_until_it_answers(void **state)
{
    (void)state;
    const char *plan_id = release_flag().plan_id;
    agents[0].is_offline = true;
    act(fixture, plan_id, "rollout.recover", ROLLBACK);
    assert_turns("");
    act(fixture, plan_id, "rollout.recover", ROLLBACK); /* compares every host again */
    assert_turns("");
    assert_string_equal(read_state(plan_id, 0), "offered");
    agents[0].is_offline = false;
    assert_turns("");
    assert_string_equal(read_state(plan_id, 0), "none");
}

/* A flag plan deletes the records of its hosts but keeps their count, which check_indexes() doesn't expect. */
static int tear_down_dropped_flag(void **state)
{
    check_replay(*state);
    return fixture_tear_down(state);
}

#define TEST_DROPPED_FLAG(name)                                                                              \
    cmocka_unit_test_prestate_setup_teardown(name, set_up, tear_down_dropped_flag,                           \
                                             (&(struct test_setting){FSM_LEVEL, {.version = "1"}}))

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(host_whose_worker_has_just_exited_is_not_the_canary),
        TEST(cross_check_ends_with_its_plan),
        TEST_WITH(flag_change_is_compared_with_the_requests_of_its_reader, FSM_LEVEL, .version = "1",
                  .counters = ", \"counts\": true, \"errors\": 7, \"requests\": 1000"),
        TEST_DROPPED_FLAG(host_may_have_a_dropped_change_until_it_answers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
