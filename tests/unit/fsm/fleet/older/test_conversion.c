/* Goal: level 8 takes over the restarts of level 7 without moving a host, and only an unfinished change can be resumed.
 * Method: the hosts of starts.h begin at level 7, and the level is raised with a restart in each phase. */
#include "unit/fsm/rollout/kinds/starts.h"

static void raise_level(void)
{
    fixture_raise(fixture, LEVEL_8);
    assert_string_equal(await_turns(120), "");
    assert_int_equal(count_keys(store_kv(fsm_store(fixture->fsm)), 'Z'), 0);
}

/* @param revision  that the host has afterwards */
static void end_older_order(uint32_t i, const char *revision, const char *outcome)
{
    assert_turns(TEXT("%u", i));
    revisions[i] = revision;
    tell(i,
         TEXT(", \"restart\": {\"restart_id\": \"%s\", \"outcome\": \"%s\"}", agents[i].order_id, outcome));
}

static void raise_is_refused_while_a_restart_runs(void **state)
{
    const char *refusal = NULL;
    (void)state;
    restart();
    (void)(run(fixture, "member.add",
               "{\"node_id\": 1, \"name\": \"n1\", \"address\": \"h:1\", \"level\": 8}"));
    const struct result result = run(fixture, "level.raise", "{\"level\": 8, \"reason\": \"r\"}");
    assert_true(value_get_text(result.body, "detail", &fixture->arena, &refusal));
    assert_non_null(strstr(refusal, "autonomy fleet restarts stop web --reason"));
    assert_result(VERB("stop"), RESULT_OK);
    raise_level();
    assert_result(VERB("resume"), RESULT_RESTART_PHASE);
    restart();
    assert_string_equal(end_all_orders(), "012345");
}

static const char *stop_after_first_host(void)
{
    const char *revision = set_pool(1, "");
    end_older_order(0, revision, "restarted");
    assert_turns("1");
    assert_result(VERB("stop"), RESULT_OK);
    raise_level();
    assert_stands(RESTART_STOPPED, STOP_PAUSED);
    return revision;
}

static void stopped_change_can_be_resumed(void **state)
{
    (void)state;
    const char *revision = stop_after_first_host();
    assert_result(VERB("resume"), RESULT_OK);
    assert_string_equal(end_all_orders(), "12345");
    assert_string_equal(read_scope().completed, revision);
}

static void stopped_change_can_be_undone(void **state)
{
    (void)state;
    (void)stop_after_first_host();
    assert_result(run(fixture, "settings.undo", "{\"artifact\": \"web\", \"reason\": \"r\"}"),
                  RESULT_CREATED);
    assert_string_equal(end_all_orders(), "0");
    assert_string_equal(find_holders(NULL), "111111");
}

static void change_that_was_rolled_back_stays_so(void **state)
{
    (void)state;
    (void)set_pool(1, "");
    end_older_order(0, NULL, "failed");
    assert_turns("");
    raise_level();
    assert_true(find_restart(NULL).is_rolled_back);
    assert_string_equal(find_restart(NULL).failed.named[0].host_id, "h0");
    assert_result(VERB("resume"), RESULT_RESTART_PHASE);
}

static void host_that_is_behind_a_completed_change_is_left_alone(void **state)
{
    (void)state;
    fall_silent(5);
    const char *revision = set_pool(1, "");
    for (uint32_t i = 0; i < 5; i++)
        end_older_order(i, revision, "restarted");
    assert_turns("");
    agents[5].is_offline = false;
    revisions[5] = revision;
    tell(5, ", \"is_behind\": true");
    raise_level();
    assert_stands(RESTART_COMPLETED, STOP_NONE);
    assert_int_equal(find_restart(NULL).restarted, 5);
    assert_result(run(fixture, "settings.apply", "{\"artifact\": \"web\", \"reason\": \"r\"}"),
                  RESULT_CREATED);
    assert_string_equal(end_all_orders(), "5");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        START_TEST_AT(raise_is_refused_while_a_restart_runs, LEVEL_7),
        START_TEST_AT(stopped_change_can_be_resumed, LEVEL_7),
        START_TEST_AT(stopped_change_can_be_undone, LEVEL_7),
        START_TEST_AT(change_that_was_rolled_back_stays_so, LEVEL_7),
        START_TEST_AT(host_that_is_behind_a_completed_change_is_left_alone, LEVEL_7),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
