/* Goal: `status` blames a restart or a change of settings only on hosts that have it, and each command that it prints is accepted.
 * Method: six hosts take their turns one step at a time, and the test searches the rows. */
#include "unit/fsm/rollout/kinds/starts.h"

#include "fsm/attention/conditions.h"
#include "fsm/attention/service.h"
#include "fsm/drill/drill.h"

#define UNDO   "autonomy settings undo web --revision 1 --reason REASON"
#define RESUME "autonomy fleet restarts resume web --reason REASON"

#define assert_says(words)     assert_non_null(strstr(read_rows(), words))
#define assert_says_not(words) assert_null(strstr(read_rows(), words))

static const char *read_rows(void)
{
    const struct attention_cluster cluster = {.name = "n1",
                                              .nodes = {{"n1", true, true, 0}},
                                              .node_count = 1,
                                              .has_majority = true,
                                              .has_leader = true,
                                              .takes_changes = true};
    struct attention_time time = {fixture->log->wall_ms, UINT64_MAX};
    struct attention_survey *survey = NULL;
    struct error error = {0};
    struct view *view = view_open(fixture->fsm);
    assert_int_equal(attention_survey_new(view, &time, &survey, &error), ERROR_OK);
    view_close(view);
    json_t *json = attention_json(survey, &cluster, time.now_ms);
    attention_survey_free(survey);
    char *dump = json_dumps(json, JSON_COMPACT);
    const char *text = fixture_copy(fixture, dump);
    free(dump);
    json_decref(json);
    return text;
}

static void forget_release(void)
{
    wait_seconds(700);
}

static void take_down(const char *hosts)
{
    for (; *hosts != '\0'; hosts++)
        agents[*hosts - '0'].is_down = true;
    wait_seconds(20);
}

static void restart_host(uint32_t i)
{
    assert_result(run(fixture, "fleet.restart",
                      "{\"artifact\": \"web\", \"reason\": \"r\", \"host\": \"h%u\", \"healthy_seconds\": 1}",
                      i),
                  RESULT_CREATED);
    assert_string_equal(end_all_orders(), TEXT("%u", i));
}

static void only_hosts_with_the_change_bring_an_undo(void **state)
{
    (void)state;
    forget_release();
    (void)set_pool(5, "");
    assert_turns("0");
    end_order(0, ARRIVES);
    assert_result(VERB("stop"), RESULT_OK);
    take_down("5");
    assert_says("is not healthy: h5");
    assert_says_not("changed the settings");
    assert_says_not(SETTINGS_UNDO_PURPOSE);
    agents[5].is_down = false;
    take_down("0");
    assert_says(SETTINGS_UNDO_PURPOSE ": " UNDO);
}

static void restart_of_one_host_neither_hides_the_undo_nor_is_blamed(void **state)
{
    (void)state;
    forget_release();
    (void)set_pool(5, "");
    assert_string_equal(end_all_orders(), "012345");
    restart_host(5);
    take_down("5");
    assert_says(UNDO);
    assert_true(strstr(read_rows(), "changed the settings") < strstr(read_rows(), "began to restart"));
}

static void trouble_from_before_the_turn_brings_no_undo(void **state)
{
    (void)state;
    forget_release();
    take_down("012345");
    (void)set_pool(5, "");
    const uint32_t first = (uint32_t)(*await_turns(150) - '0');
    end_order(first, ARRIVES);
    agents[first].is_down = true;
    (void)find_turns();
    assert_says("is not healthy");
    assert_says_not("changed the settings");
}

static void stopped_repair_is_only_resumed(void **state)
{
    (void)state;
    take_down("012345");
    (void)set_pool(5, "");
    end_order((uint32_t)(*await_turns(150) - '0'), ARRIVES);
    assert_result(VERB("stop"), RESULT_OK);
    (void)find_turns();
    assert_says(RESUME);
    assert_says_not(UNDO);
    for (uint32_t i = 0; i < HOSTS; i++)
        agents[i].is_down = false;
    wait_seconds(20);
    assert_says(UNDO);
}

static void partner_is_passed_by_a_new_restart(void **state)
{
    (void)state;
    release(3, 1, PAIRS);
    assert_string_equal(finish_all(1), "333333");
    agents[1].is_offline = true;
    restart();
    assert_string_equal(end_all_orders(), "2345");
    assert_says("autonomy fleet restart web --healthy-for 60s --despite one_per --reason REASON");
    assert_says_not(RESUME);
    assert_result(run(fixture, "fleet.restart",
                      "{\"artifact\": \"web\", \"reason\": \"r\", \"despite_one_per\": true}"),
                  RESULT_CREATED);
    assert_non_null(strchr(end_all_orders(), '0'));
}

static void keep_hosts(uint32_t count)
{
    for (uint32_t i = count; i < HOSTS; i++) {
        agents[i].is_offline = true;
        assert_result(run(fixture, "host.remove", "{\"host_id\": \"h%u\", \"reason\": \"r\"}", i), RESULT_OK);
    }
}

static void failed_restart_stays_a_row_and_warns_of_the_last_host(void **state)
{
    (void)state;
    keep_hosts(2);
    restart();
    assert_turns("0");
    end_order(0, STAYS_DOWN);
    wait_seconds(25 * 3600);
    assert_says("it failed on h0");
    assert_says("though the last serving host may stop: " RESUME);
}

static void resume_that_would_be_refused_is_not_printed(void **state)
{
    (void)state;
    keep_hosts(1);
    (void)set_pool(5, "");
    assert_turns("0");
    end_order(0, STAYS_DOWN);
    wait_seconds(12); /* until then, it may still come up on its way back */
    assert_stands(RESTART_STOPPED, STOP_FAILURE);
    assert_says("correct it: autonomy settings set web");
    assert_says(UNDO);
    assert_says_not(RESUME);
    assert_result(VERB("resume"), RESULT_RESTART_PHASE);
}

static void drill_names_what_is_watching(void **state)
{
    (void)state;
    (void)set_pool(5, "");
    assert_turns("0");
    struct view *view = view_open(fixture->fsm);
    const char *refusal = drill_find_release(view_reader(view), &fixture->arena);
    view_close(view);
    assert_non_null(strstr(text_or_empty(refusal),
                           "web are being watched, and a fault would be blamed on the new settings"));
}

static size_t count_service_remedies(void)
{
    const struct attention_cluster cluster = {.name = "n1", .has_majority = true, .has_leader = true};
    const struct service_question question = {
        .artifact = "web", .now_ms = fixture->log->wall_ms, .cluster = &cluster};
    struct error error = {0};
    json_t *json = NULL;
    struct view *view = view_open(fixture->fsm);
    assert_int_equal(view_service(view, &question, &json, &error), ERROR_OK);
    view_close(view);
    const size_t count = json_array_size(json_object_get(json, "remedies"));
    json_decref(json);
    return count;
}

static void status_of_the_service_names_a_stopped_change(void **state)
{
    (void)state;
    (void)set_pool(5, "");
    assert_int_equal(count_service_remedies(), 0);
    assert_result(VERB("stop"), RESULT_OK);
    assert_int_equal(count_service_remedies(), 1);
}

static void regress_after_change(const char *facts)
{
    for (uint32_t i = 0; i < HOSTS; i++)
        tell(i, facts);
    assert_turns("");
    (void)set_pool(5, "");
    assert_turns("0");
    take_down("5");
    assert_result(
        run(fixture, "monitor.regression",
            "{\"plan_id\": \"p3\", \"failing\": 6, \"hosts\": 6, \"errors\": 90, \"requests\": 100}"),
        RESULT_OK);
}

static void ship_guarded(void)
{
    create("p3", 3, "", GUARD);
    for (const char *turns; *(turns = await_turns(150)) != '\0';)
        finish((uint32_t)(*turns - '0'), ARRIVES);
    assert_int_equal(read_plan("p3").phase, PLAN_COMPLETED);
}

static void errors_are_dated_after_a_change_that_met_none(void **state)
{
    (void)state;
    ship_guarded();
    regress_after_change("");
    assert_says("after a change of its settings");
}

static void errors_are_not_dated_after_their_repair(void **state)
{
    (void)state;
    ship_guarded();
    regress_after_change(", \"facts\": {\"installed\": \"3\", \"health\": \"healthy\", \"failing\": 2}");
    assert_says_not("began to fail");
}

static void sick_host_behind_a_window_gets_advice(void **state)
{
    (void)state;
    (void)set_pool(5, "");
    for (uint32_t i = 0; i + 1 < HOSTS; i++)
        end_order((uint32_t)(*await_turns(150) - '0'), ARRIVES);
    assert_string_equal(await_turns(150), "5");
    wait_for_window(5);
    wait_seconds(30);
    assert_says_not("--despite window");
    take_down("5");
    assert_says("--despite window");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        START_TEST(only_hosts_with_the_change_bring_an_undo),
        START_TEST(restart_of_one_host_neither_hides_the_undo_nor_is_blamed),
        START_TEST(trouble_from_before_the_turn_brings_no_undo),
        START_TEST(errors_are_dated_after_a_change_that_met_none),
        START_TEST(errors_are_not_dated_after_their_repair),
        START_TEST(sick_host_behind_a_window_gets_advice),
        START_TEST(stopped_repair_is_only_resumed),
        START_TEST(partner_is_passed_by_a_new_restart),
        START_TEST(failed_restart_stays_a_row_and_warns_of_the_last_host),
        START_TEST(resume_that_would_be_refused_is_not_printed),
        START_TEST(drill_names_what_is_watching),
        START_TEST(status_of_the_service_names_a_stopped_change),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
