/* Goal: hosts that one entry has no time for are compared in later ticks, and hosts outside a plan cost little.
 * Method: a crowd of hundreds of hosts reports at once, beside the six of agents.h. */
#include "unit/fsm/rollout/gates/agents.h"

/* In as few entries as possible. @param artifacts  of each host */
static void report_crowd(uint32_t count, const char *artifacts)
{
    for (uint32_t first = 0; first < count; first += HOST_REPORTS_MAX) {
        struct bytes json;
        bytes_init(&json, 0);
        for (uint32_t i = first; i < count && i < first + HOST_REPORTS_MAX; i++)
            bytes_printf(
                &json, "%s{\"host_id\": \"crowd%u\", \"labels\": {\"site\": \"crowd\"}, \"artifacts\": [%s]}",
                i == first ? "" : ", ", i, artifacts);
        const char *text = TEXT("{\"hosts\": [%.*s]}", (int)json.length, (const char *)json.data);
        bytes_done(&json);
        assert_result(fixture_run(fixture, "host.report", text), RESULT_OK);
    }
}

static void every_host_of_a_large_enrolment_joins_the_plan(void **state)
{
    (void)state;
    create("p2", 2, "\"max_parallel\": 1", "");
    assert_turns("0");
    report_crowd(520, "");
    assert_turns("0");
    assert_int_equal(read_plan("p2").node_count, HOSTS + 520);
}

static void one_tick_passes_hundreds_of_hosts_outside_the_scope(void **state)
{
    (void)state;
    report_crowd(400, "");
    assert_turns("");
    create("p2", 2, PAIR(0), "");
    tick(fixture);
    assert_string_equal(read_state("p2", 0), "offered");
}

static void immediate_rollback_takes_a_reporting_host_before_its_stage(void **state)
{
    (void)state;
    publish(fixture, "p2", "2", "1", "[{\"target\": {\"labels\": {\"site\": \"crowd\"}}}, {}]");
    report_crowd(PLAN_WAVE_NODES_MAX + 1, "{\"name\": \"web\", \"version\": \"2\"}");
    assert_string_equal(finish_all(6), "222222");
    steer(ROLLBACK);
    assert_int_not_equal(read_plan("p2").stages[0].counts.exposed, 0);
    report_detail(5);
    assert_string_equal(read_state("p2", 5), "revert_offered");
}

static void host_that_is_compared_late_is_proven_once(void **state)
{
    (void)state;
    const char *healthy = "{\"name\": \"web\", \"version\": \"2\"}",
               *down = "{\"name\": \"web\", \"on\": \"2\"}";
    create("p2", 2, "\"healthy_seconds\": 5, " MANUAL, "");
    report_crowd(270, healthy);
    (void)find_turns();
    report_crowd(270, down);
    (void)find_turns();
    assert_int_equal(read_plan("p2").stages[0].counts.unproven, 270);
    report_crowd(270, healthy);
    pass_time(fixture, 6000);
    (void)find_turns();
    act(fixture, "p2", "rollout.pause", ""); /* compares every host again */
    (void)find_turns();
    assert_int_equal(read_plan("p2").stages[0].counts.unproven, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(every_host_of_a_large_enrolment_joins_the_plan),
        TEST(one_tick_passes_hundreds_of_hosts_outside_the_scope),
        TEST(immediate_rollback_takes_a_reporting_host_before_its_stage),
        TEST(host_that_is_compared_late_is_proven_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
