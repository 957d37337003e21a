/* Goal: a silent host is forgotten unless a plan needs it, and gets its record back when it returns.
 * Method: hosts join by an invitation that forgets them after a minute, while one other host keeps polling. */
#include "unit/fsm/fleet/agent_fixture.h"

#define MINUTE_MS 60000u

static struct agent *join_host(const char *name)
{
    assert_ok(SEND_AS("system", "host.join", "{'invitation': '%s', 'host_id': '%s', 'token': '%s'}",
                      access_digest(fixture, 100), name, access_digest(fixture, (uint32_t)agent_count + 1)));
    return add_agent(name, "'role': 'web'");
}

/** @return whether the host has left the fleet after a minute of silence */
static bool is_forgotten(struct agent *host)
{
    fall_silent(host);
    settle();
    assert_ok(SEND_AS("system", "host.forget", "{'listened_ms': 0}"));
    pass_time(fixture, MINUTE_MS);
    assert_ok(SEND_AS("system", "host.forget", "{'listened_ms': %u}", MINUTE_MS));
    settle();
    return strcmp(read_host(host->name, "host_id"), "gone") == 0;
}

static void release_to_web_hosts(const char *plan_id, const char *version)
{
    assert_result(SEND("rollout.create",
                       "{'plan_id': '%s', 'artifact': {'name': 'web', 'version': '%s'}, "
                       "'stages': [{'target': {'labels': {'role': 'web'}}}], 'publish': true}",
                       plan_id, version),
                  RESULT_CREATED);
    settle();
}

static void last_host_of_an_artifact_stays(void **state)
{
    (void)state;
    struct agent *first = join_host("web-1"), *last = join_host("web-2");
    release_to_web_hosts("p", "2");
    assert_true(is_forgotten(first));
    assert_false(is_forgotten(last));
}

static void last_host_of_a_removed_artifact_is_forgotten(void **state)
{
    (void)state;
    struct agent *host = join_host("web-1");
    release_to_web_hosts("p", "2");
    release_to_web_hosts("removal", HOST_NO_VERSION);
    assert_true(is_forgotten(host));
}

/** Rolls three hosts back, one at a time. @return whether the one that falls silent in its switch is forgotten */
static bool is_forgotten_in_rollback(size_t position)
{
    struct agent *hosts[] = {join_host("web-1"), join_host("web-2"), join_host("web-3")},
                 *lost = hosts[position];
    publish_version("2", "'target': {'labels': {'role': 'web'}}, 'max_parallel': 1", "");
    lost->is_busy = true;
    assert_ok(SEND("rollout.recover",
                   "{'plan_id': 'p2', 'strategy': 'rollback', 'pace': 'staged', 'reason': 'r'}"));
    for (uint32_t second = 0; !text_given(preview_report(describe_agent(lost)).offer_id); second++) {
        assert_true(second < 90);
        pass_time(fixture, 1000);
        settle();
    }
    lost->web = ", 'facts': {'installed': '2', 'activity': 'switching', 'next': '1'}";
    commit_report(describe_agent(lost));
    return is_forgotten(lost);
}

static void lost_host_keeps_its_slot_while_another_waits_for_it(void **state)
{
    (void)state;
    assert_false(is_forgotten_in_rollback(1));
    assert_string_equal(agents[agent_count - 1].version, "2");
}

static void rollback_ends_without_its_lost_last_host(void **state)
{
    (void)state;
    assert_true(is_forgotten_in_rollback(2));
    assert_string_equal(read_plan("p2", "revert.state"), "done");
}

static void forgotten_host_returns_with_its_pin(void **state)
{
    (void)state;
    struct agent *host = join_host("web-1");
    assert_ok(SEND("host.pin", "{'host_id': 'web-1', 'artifact': 'web', 'reason': 'r'}"));
    assert_true(is_forgotten(host));
    commit_report(describe_agent(host));
    assert_string_equal(read_host("web-1", "artifacts.0.pinned_by"), "ann (r)");
}

static int set_up(void **state)
{
    agent_set_up(state);
    add_agent("mail", "")->version = NULL;
    assert_result(
        SEND("invitation.add",
             "{'digest': '%s', 'names': 'web-*', 'forget_after_ms': %u, 'valid_s': 3600, 'reason': 'r'}",
             access_digest(fixture, 100), MINUTE_MS),
        RESULT_CREATED);
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, plan_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(last_host_of_an_artifact_stays),
        TEST(last_host_of_a_removed_artifact_is_forgotten),
        TEST(lost_host_keeps_its_slot_while_another_waits_for_it),
        TEST(rollback_ends_without_its_lost_last_host),
        TEST(forgotten_host_returns_with_its_pin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
