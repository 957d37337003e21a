/* Goal: news in a host's report goes on record and reaches its plans, and pages and lists show it.
 * Method: single reports, or agents that poll; the tests read the node's reply, the views and the audit trail. */
#include "fsm/attention/hosts_view.h"
#include "fsm/fleet/agents.h"
#include "unit/fsm/fleet/agent_fixture.h"

#define CHANGED_AT "'changed_at': '2026-01-01T00:00:00Z'"

static const char *describe_web(const char *members)
{
    return TEXT("{'host_id': 'h', 'artifacts': [{'name': 'web', %s}]}", members);
}

static const char *read_list(bool troubled_only, const char *path)
{
    json_t *json = NULL;
    struct view *view = view_open(fixture->fsm);
    assert_int_equal(view_hosts(view, &(struct page){.limit = 10},
                                &(struct host_filter){.troubled_only = troubled_only}, &json,
                                &(struct error){0}),
                     ERROR_OK);
    return take_path(view, json, path);
}

/* --- the record --- */

static void each_change_of_an_artifact_is_news(void **state)
{
    static const char *const changes[] = {"'restarts': 3",   "'restarts_since': '2026-01-01T00:00:00Z'",
                                          "'failed': true",  "'by_hand': true",
                                          "'offer_id': '7'", "'detail': 'no database'",
                                          "'on': '2'",       CHANGED_AT};
    (void)state;
    commit_report(describe_web("'version': '1'"));
    assert_false(preview_report(describe_web("'version': '1'")).differs);
    for (size_t i = 0; i < sizeof changes / sizeof changes[0]; i++)
        if (!preview_report(describe_web(TEXT("'version': '1', %s", changes[i]))).differs)
            fail_msg("the node wouldn't commit %s", changes[i]);
}

static void changed_files_are_recorded_with_or_without_a_detail(void **state)
{
    (void)state;
    commit_report(describe_web("'version': '1'"));
    commit_report(describe_web("'version': '1', " CHANGED_AT));
    assert_string_equal(read_record("host.file.changed", "detail"), "see the agent's log there");
    commit_report(describe_web("'version': '1'"));
    commit_report(describe_web("'version': '1', 'detail': 'run.sh differs', " CHANGED_AT));
    assert_string_equal(read_record("host.file.changed", "detail"), "run.sh differs");
}

static void pin_needs_no_plan_and_outlasts_the_artifact(void **state)
{
    (void)state;
    commit_report(describe_web("'version': '1'"));
    assert_result(SEND("host.pin", "{'host_id': 'h', 'artifact': 'wbe', 'reason': 'r'}"), RESULT_INVALID);
    assert_ok(SEND("host.pin", "{'host_id': 'h', 'artifact': 'web', 'reason': 'r'}"));
    commit_report("{'host_id': 'h'}");
    assert_string_equal(read_host("h", "artifacts.0.pinned_by"), "ann (r)");
}

/* --- plans --- */

static void host_that_returns_from_silence_gets_what_it_has_missed(void **state)
{
    (void)state;
    struct agent *host = add_agent("h", "");
    fall_silent(host);
    publish_version("2", "'max_parallel': 1", "");
    commit_report(describe_agent(host));
    assert_string_equal(preview_report(describe_agent(host)).version, "2");
}

static void host_that_forgets_a_failed_update_gets_it_again_only_after_a_retry(void **state)
{
    (void)state;
    struct agent *host = add_agent("h", "");
    host->failure = "no database";
    publish_version("2", "", "");
    host->offer_id = "";
    host->has_failed = false;
    assert_string_equal(preview_report(describe_agent(host)).version, "");
    assert_ok(SEND("rollout.recover", "{'plan_id': 'p2', 'strategy': 'retry', 'reason': 'r'}"));
    assert_string_equal(preview_report(describe_agent(host)).version, "2");
}

static struct result release_guarded(const char *plan_id)
{
    return SEND("rollout.create",
                "{'plan_id': '%s', 'artifact': {'name': 'web', 'version': '2', 'url': 'https://a.test/web'}, "
                "'stages': [{}], 'guard': {'prove_seconds': 1}, 'publish': true}",
                plan_id);
}

/* --- two machines with one name --- */

#define STARTED_AS(incarnation) "{'host_id': 'h', 'seen': 1000000, 'incarnation': '" incarnation "'"

static void restarted_agent_is_no_twin(void **state)
{
    (void)state;
    commit_report(STARTED_AS("a") "}");
    assert_false(preview_report(STARTED_AS("b") "}").is_twin);
    commit_report(STARTED_AS("b") "}");
    assert_true(preview_report(STARTED_AS("a") "}").is_twin);
}

/** Each takes the name back once; then "a" stays refused. */
static void start_twins(void)
{
    commit_report(STARTED_AS("a") "}");
    commit_report(STARTED_AS("b") "}");
    commit_report(STARTED_AS("a") ", 'is_twin': true}");
    commit_report(STARTED_AS("b") ", 'is_twin': true}");
}

static void wait_seconds(uint64_t seconds)
{
    pass_time(fixture, seconds * 1000);
    settle();
}

static void refused_twin_is_recorded_once_a_minute(void **state)
{
    (void)state;
    start_twins();
    wait_seconds(59);
    assert_false(preview_report(STARTED_AS("a") "}").differs);
    wait_seconds(1);
    assert_true(preview_report(STARTED_AS("a") "}").differs);
}

static void host_becomes_the_canary_once_its_twin_has_gone(void **state)
{
    (void)state;
    start_twins();
    assert_result(release_guarded("p"), RESULT_CREATED);
    wait_seconds(1);
    wait_seconds(180);
    assert_string_equal(preview_report(STARTED_AS("b") "}").version, "");
    commit_report(STARTED_AS("b") "}");
    settle();
    commit_report(STARTED_AS("b") "}"); /* it answers the call */
    assert_string_equal(preview_report(STARTED_AS("b") "}").version, "2");
}

/* --- pages and lists --- */

static void page_shows_an_artifact_that_has_never_been_healthy(void **state)
{
    (void)state;
    commit_report(describe_web("'on': '1', 'by_hand': true"));
    assert_string_equal(read_host("h", "artifacts.0.status.version"), "1");
}

static void page_shows_a_failure_until_the_next_offer(void **state)
{
    (void)state;
    commit_report(describe_web("'version': '1', 'offer_id': '7', 'failed': true, 'detail': 'no database'"));
    assert_string_equal(read_host("h", "artifacts.0.detail"), "no database");
    publish_version("2", "", "");
    assert_string_equal(read_host("h", "artifacts.0.detail"), "null");
}

static void list_of_troubled_hosts_leaves_out_the_healthy_ones(void **state)
{
    (void)state;
    add_agent("calm", "");
    commit_report(describe_web("'version': '1', " CHANGED_AT));
    fall_silent(add_agent("silent", ""));
    assert_string_equal(read_list(false, "items.0.host_id"), "calm");
    assert_string_equal(read_list(true, "items.0.host_id"), "h");
    assert_string_equal(read_list(true, "items.1.host_id"), "silent");
    assert_string_equal(read_list(true, "pending"), "false");
}

static void hosts_are_counted_by_the_version_of_their_agent(void **state)
{
    static const char *const versions[] = {"0.4.0", "0.5.0", "0.4.0", "nightly"};
    struct agent_count counts[AGENT_COUNTS_MAX];
    const char *listed = "";
    (void)state;
    for (size_t i = 0; i < sizeof versions / sizeof versions[0]; i++)
        commit_report(TEXT("{'host_id': 'h%zu', 'agent_version': '%s'}", i, versions[i]));
    const uint32_t count = agents_list_counts(store_meta(fsm_store(fixture->fsm))->tally, counts);
    for (uint32_t i = 0; i < count; i++)
        listed = TEXT("%s%s: %u; ", listed, counts[i].version, (unsigned)counts[i].hosts);
    assert_string_equal(listed, "0.5.0: 1; 0.4.0: 2; unknown: 1; ");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        AGENT_TEST(each_change_of_an_artifact_is_news),
        AGENT_TEST(changed_files_are_recorded_with_or_without_a_detail),
        AGENT_TEST(pin_needs_no_plan_and_outlasts_the_artifact),
        AGENT_TEST(host_that_returns_from_silence_gets_what_it_has_missed),
        AGENT_TEST(host_that_forgets_a_failed_update_gets_it_again_only_after_a_retry),
        AGENT_TEST(restarted_agent_is_no_twin),
        AGENT_TEST(refused_twin_is_recorded_once_a_minute),
        AGENT_TEST(host_becomes_the_canary_once_its_twin_has_gone),
        AGENT_TEST(page_shows_an_artifact_that_has_never_been_healthy),
        AGENT_TEST(page_shows_a_failure_until_the_next_offer),
        AGENT_TEST(list_of_troubled_hosts_leaves_out_the_healthy_ones),
        AGENT_TEST(hosts_are_counted_by_the_version_of_their_agent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
