/* Goal: a release keeps the safeguards of the previous one on its hosts, until it names them.
 * Method: releases follow each other on five hosts; the tests read what a trial of the next one would get. */
#include "unit/fsm/rollout/policy/policy_fixture.h"

#define APPROVAL               ", 'approve_after': ['rest']"
#define PROMETHEUS             ", 'prometheus': {'errors': 'bad', 'requests': 'all', 'host_label': 'host'}"
#define ONE_PER(x)             ", 'one_per': '" #x "'"
#define CEILING(x)             ", 'monitor': {'error_rate_bps': " #x "}"
#define HAS_CHECKS             ", 'probe': 'present', 'counters': 'present'"
#define FROM(plan)             "'inherited from release " plan ": "
#define NOTHING                "missing"
#define ELSEWHERE              "this file was rolled back on other hosts, in release a"
#define RELEASED(plan_id, ...) (RELEASE(plan_id, __VA_ARGS__), complete_plan(plan_id))
#define NOTES(...)                                                                                           \
    read_trial_notes((struct release){.plan_id = "next", .version = "9", .labels = __VA_ARGS__})

static void release_inherits_all_five(void **state)
{
    (void)state;
    RELEASE("a", "2", PROD, APPROVAL PROMETHEUS ", 'max_parallel': 3",
            .members = ONE_PER(role) ", 'monitor': {'error_rate_bps': 50, 'switch': 'DISABLE_NEW'}");
    assert_string_equal(
        NOTES(PROD),
        "[" FROM("a") "error_rate_bps: 50', " FROM("a") "approve_after: rest', " FROM(
            "a") "one_per: role', " FROM("a") "prometheus: bad of all by host', " FROM("a") "switch: "
                                                                                            "DISABLE_NEW']");
    assert_string_equal(NOTES(NULL), NOTES(PROD));
    assert_string_equal(NOTES(STAGING), NOTHING);
    assert_string_equal(NOTES(PROD, ", 'without': ['approve_after', 'prometheus', 'error_rate_bps']",
                              .members = ONE_PER(none) ", 'monitor': {'switch': 'none'}"),
                        NOTHING);
    assert_string_equal(TRY_RELEASE("b", "3", PROD, ", 'without': ['one_per']"),
                        "guard: without takes approve_after, prometheus and error_rate_bps, each once");
}

static void only_a_release_that_stays_drops_a_setting(void **state)
{
    (void)state;
    RELEASED("a", "2", PROD, .members = ONE_PER(role));
    RELEASED("b", "3", PROD);
    assert_string_equal(read_plan("b", "one_per"), "role");
    RELEASED("c", "4", PROD, .members = ONE_PER(none));
    assert_string_equal(read_plan("c", "one_per"), NOTHING);
    assert_string_equal(NOTES(PROD), NOTHING);
    roll_back("c");
    assert_string_equal(NOTES(PROD), "[" FROM("b") "one_per: role']");
}

static void urgent_fix_skips_approvals_once(void **state)
{
    (void)state;
    RELEASE("a", "2", PROD, APPROVAL, .members = ONE_PER(role));
    RELEASED("fix", "3", PROD, DESPITE_POLICY);
    assert_string_equal(NOTES(PROD), "[" FROM("a") "approve_after: rest', " FROM("fix") "one_per: role']");
}

static void urgent_fix_keeps_the_one_per_of_a_policy(void **state)
{
    (void)state;
    set_policy("web", REQUIRED ONE_PER(role) ", 'guard': {'approve_after': ['canary']}");
    assert_string_equal(NOTES(PROD, DESPITE_POLICY), "['policy web sets one_per: role']");
    assert_string_equal(NOTES(PROD, DESPITE_POLICY, .members = ONE_PER(none)), NOTHING);
    assert_non_null(strstr(NOTES(PROD, .members = ONE_PER(none)), "requires one_per: role"));
}

static void nothing_looser_than_a_policy_is_inherited(void **state)
{
    (void)state;
    RELEASED("a", "2", PROD, .members = ONE_PER(role) CEILING(200));
    set_policy("web", "'one_per': 'rack'" CEILING(100));
    assert_string_equal(NOTES(PROD), "[" FROM("a") "one_per: role', 'policy web sets error_rate_bps: 100']");
    set_policy("web", REQUIRED ONE_PER(rack) CEILING(300) ", 'guard': {'prove_seconds': 1}");
    assert_string_equal(NOTES(PROD), "[" FROM("a") "error_rate_bps: 200', 'policy web sets one_per: rack']");
}

static void value_from_a_policy_follows_it_and_outlasts_it(void **state)
{
    (void)state;
    set_policy("web", "'one_per': 'role'");
    RELEASED("a", "2", PROD);
    set_policy("web", "'one_per': 'rack'");
    assert_string_equal(NOTES(PROD), "['policy web sets one_per: rack']");
    assert_ok(SEND("policy.remove", "{'pattern': 'web', 'reason': 'r'}"));
    assert_string_equal(NOTES(PROD), "[" FROM("a") "one_per: role']");
}

static void wide_release_takes_the_strictest_and_guesses_no_label(void **state)
{
    (void)state;
    RELEASED("a", "2", PROD, .members = ONE_PER(role) CEILING(100));
    RELEASED("b", "3", STAGING, .members = ONE_PER(rack) CEILING(200));
    assert_non_null(
        strstr(TRY_RELEASE("c", "4"), "release b had one_per: rack, and release a had one_per: role"));
    assert_string_equal(NOTES(NULL, .members = ONE_PER(role)), "[" FROM("a") "error_rate_bps: 100']");
}

static void many_releases_to_staging_hide_nothing(void **state)
{
    (void)state;
    RELEASED("a", "2", PROD, .members = ONE_PER(role));
    for (uint32_t i = 0; i < PLAN_SIBLINGS_MAX + 2; i++)
        publish_version(TEXT("s%u", i), "'target': {'labels': {" STAGING "}}", "");
    assert_string_equal(NOTES(PROD), "[" FROM("a") "one_per: role']");
}

static void ordinary_plan_inherits_and_drops_one_per(void **state)
{
    (void)state;
    RELEASED("a", "2", .members = ONE_PER(role));
    publish_version("3", "", "");
    assert_string_equal(read_plan("p3", "one_per"), "role");
    publish_version("4", "", ONE_PER(none));
    assert_string_equal(NOTES(PROD), NOTHING);
}

static void removal_and_rehearsal_end_with_what_they_inherit(void **state)
{
    (void)state;
    RELEASE("a", "2", PROD, ", 'approve_after': ['canary']", .members = ONE_PER(env));
    steer_plan("a", "rollout.gate.approve", ", 'stage_id': 'canary'");
    complete_plan("a");
    RELEASE("rehearsal", "3", PROD, ", 'skip_promote': true");
    await_plan("rehearsal", "phase", "rolled_back");
    assert_string_equal(read_plan("rehearsal", "guard.rehearsal_passed"), "true");
    RELEASE("removal", HOST_NO_VERSION, PROD, .lacks_digest = true);
    steer_plan("removal", "rollout.gate.approve", ", 'stage_id': 'canary'");
    complete_plan("removal");
}

static void release_of_level_7_hands_down_after_the_raise(void **state)
{
    found_cluster(state, LEVEL_7);
    add_agent("prod-1", PROD);
    RELEASED("a", "2", PROD, .members = ONE_PER(role));
    assert_string_equal(NOTES(PROD), NOTHING);
    fixture_raise(fixture, LEVEL_8);
    assert_string_equal(NOTES(PROD), "[" FROM("a") "one_per: role']");
}

static void policy_binds_the_rollback_of_an_older_release(void **state)
{
    (void)state;
    RELEASED("a", "2", PROD);
    RELEASED("b", "3", PROD, .members = ONE_PER(none));
    set_policy("web", "'one_per': 'env'");
    roll_back("b");
    roll_back("a");
    assert_string_equal(read_plan("b", "one_per"), NOTHING);
    assert_string_equal(read_plan("a", "one_per"), "env");
}

/* --- findings --- */

static void version_must_not_lose_its_checks_unnoticed(void **state)
{
    (void)state;
    RELEASED("a", "2", PROD, ", 'probe': 'absent'");
    RELEASED("b", "3", PROD, HAS_CHECKS);
    assert_string_equal(TRY_RELEASE("c", "4", PROD, ", 'probe': 'absent'"),
                        "version 3 has a probe, and this one doesn't, so a hang would go unnoticed");
    assert_string_equal(
        TRY_RELEASE("c", "4", NULL, ", 'counters': 'absent'"),
        "version 3 has metrics, and this one doesn't, so failing requests would go unnoticed");
    assert_string_equal(NOTES(PROD, ", 'counters': 'absent'" PROMETHEUS), NOTHING);
    RELEASED("back", "2", PROD, ", 'probe': 'absent', 'despite': ['newer']");
    RELEASED("c", "4", PROD, HAS_CHECKS);
    RELEASED("d", "5", PROD, ", 'probe': 'absent', 'despite': ['unchecked']");
    RELEASE("e", "6", PROD, ", 'probe': 'absent'");
}

static void file_that_failed_in_staging_stays_out_of_production(void **state)
{
    (void)state;
    assert_ok(SEND("label.set", "{'environments': 'env=prod,staging,lab', 'reason': 'r'}"));
    RELEASED("a", "2", STAGING);
    roll_back("a");
    assert_string_equal(TRY_RELEASE("b", "2", PROD), ELSEWHERE);
    add_agent("lab-1", "'env': 'lab'");
    RELEASED("lab", "2", "'env': 'lab'");
    assert_string_equal(TRY_RELEASE("b", "2", PROD), ELSEWHERE);
    RELEASED("again", "2", STAGING, ", 'despite': ['withdrawn']");
    RELEASE("b", "2", PROD);
}

static void production_may_return_to_a_file_that_has_served_it(void **state)
{
    (void)state;
    RELEASED("a", "2", STAGING);
    RELEASED("b", "2", PROD);
    RELEASED("c", "3", PROD);
    roll_back("a");
    RELEASE("back", "2", PROD, ", 'despite': ['newer']");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        POLICY_TEST(release_inherits_all_five),
        POLICY_TEST(only_a_release_that_stays_drops_a_setting),
        POLICY_TEST(urgent_fix_skips_approvals_once),
        POLICY_TEST(urgent_fix_keeps_the_one_per_of_a_policy),
        POLICY_TEST(nothing_looser_than_a_policy_is_inherited),
        POLICY_TEST(value_from_a_policy_follows_it_and_outlasts_it),
        POLICY_TEST(wide_release_takes_the_strictest_and_guesses_no_label),
        POLICY_TEST(many_releases_to_staging_hide_nothing),
        POLICY_TEST(ordinary_plan_inherits_and_drops_one_per),
        POLICY_TEST(removal_and_rehearsal_end_with_what_they_inherit),
        cmocka_unit_test_teardown(release_of_level_7_hands_down_after_the_raise, plan_tear_down),
        POLICY_TEST(policy_binds_the_rollback_of_an_older_release),
        POLICY_TEST(version_must_not_lose_its_checks_unnoticed),
        POLICY_TEST(file_that_failed_in_staging_stays_out_of_production),
        POLICY_TEST(production_may_return_to_a_file_that_has_served_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
