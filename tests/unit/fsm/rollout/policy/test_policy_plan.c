/* Goal: a policy lets a file into production only after staging has proven it, and allows one canary at a time.
 * Method: releases are brought into each state, and the tests read why the next one is refused. */
#include "fsm/rollout/gates/guard.h"
#include "unit/fsm/rollout/policy/policy_fixture.h"

#define AFTER_STAGING IN_PROD "'after': {" STAGING "}"
#define UNPROVEN      "policy web@env=prod requires that this file first completes a release to env=staging"
#define SKIP          ", 'strategy': 'skip_failed'"

/* --- staging comes first --- */

static void production_waits_until_staging_has_completed(void **state)
{
    (void)state;
    set_policy("web", AFTER_STAGING);
    assert_string_equal(TRY_RELEASE("prod", "2", PROD), UNPROVEN);
    RELEASE("staging", "2", STAGING);
    await_plan("staging", "current_stage_id", "rest");
    assert_string_equal(TRY_RELEASE("prod", "2", PROD), UNPROVEN);
    complete_plan("staging");
    assert_string_equal(TRY_RELEASE("prod", "3", PROD), UNPROVEN);
    RELEASE("prod", "2", PROD);
}

/** Each stage gets one host, so that none is omitted. */
static void release_to_four_staging_hosts(void)
{
    add_agent("beta-3", STAGING);
    add_agent("beta-4", STAGING);
    RELEASE("staging", "2", STAGING, ", 'early_percent': 50, 'quarter_percent': 75");
}

static void skip_all_stages(const char *plan_id)
{
    for (uint32_t stage = 0; stage < GUARD_STAGES; stage++)
        steer_plan(plan_id, "rollout.recover", SKIP);
    assert_string_equal(read_plan(plan_id, "phase"), "completed");
}

static void skipped_stages_prove_nothing(void **state)
{
    (void)state;
    set_policy("web", AFTER_STAGING);
    release_to_four_staging_hosts();
    skip_all_stages("staging");
    assert_string_equal(TRY_RELEASE("prod", "2", PROD), UNPROVEN);
}

static void stage_that_was_halted_and_skipped_proves_nothing(void **state)
{
    (void)state;
    set_policy("web", AFTER_STAGING);
    release_to_four_staging_hosts();
    steer_plan("staging", "rollout.halt", "");
    skip_all_stages("staging");
    assert_string_equal(TRY_RELEASE("prod", "2", PROD), UNPROVEN);
}

/* With two hosts, the stages between the canary and the rest are omitted. */
static void omitted_stage_makes_up_for_no_skipped_one(void **state)
{
    (void)state;
    set_policy("web", AFTER_STAGING);
    RELEASE("staging", "2", STAGING);
    steer_plan("staging", "rollout.recover", SKIP);
    await_plan("staging", "current_stage_id", "rest");
    steer_plan("staging", "rollout.recover", SKIP);
    assert_string_equal(read_plan("staging", "phase"), "completed");
    assert_string_equal(TRY_RELEASE("prod", "2", PROD), UNPROVEN);
    for (uint32_t i = 3; i <= 5; i++)
        add_agent(TEXT("beta-%u", i), STAGING);
    settle();
    assert_string_equal(TRY_RELEASE("prod", "2", PROD), UNPROVEN);
}

static void proof_outlasts_the_hosts_that_gave_it(void **state)
{
    (void)state;
    set_policy("web", AFTER_STAGING);
    RELEASE("staging", "2", STAGING);
    steer_plan("staging", "rollout.recover", SKIP);
    complete_plan("staging");
    RELEASE("next", "3", STAGING);
    complete_plan("next");
    RELEASE("prod", "2", PROD);
}

static void one_passed_stage_is_proof_enough(void **state)
{
    (void)state;
    set_policy("web", AFTER_STAGING);
    RELEASE("staging", "2", STAGING);
    steer_plan("staging", "rollout.recover", SKIP);
    complete_plan("staging");
    RELEASE("prod", "2", PROD);
}

static void plan_without_a_guard_proves_nothing(void **state)
{
    (void)state;
    set_policy("web", AFTER_STAGING);
    assert_result(
        SEND("rollout.create",
             "{'plan_id': 'staging', 'artifact': {'name': 'web', 'version': '2', 'sha256': '%064x'}, "
             "'stages': [{'target': {'labels': {" STAGING "}}}], 'publish': true}",
             '2'),
        RESULT_CREATED);
    complete_plan("staging");
    assert_string_equal(TRY_RELEASE("prod", "2", PROD), UNPROVEN);
}

static void part_of_staging_proves_only_that_part_of_production(void **state)
{
    (void)state;
    set_policy("web", AFTER_STAGING);
    RELEASE("staging", "2", STAGING ", " WEB);
    complete_plan("staging");
    assert_string_equal(TRY_RELEASE("prod", "2", PROD, DESPITE_SCOPE), UNPROVEN);
    assert_string_equal(TRY_RELEASE("prod", "2", PROD ", " API), UNPROVEN);
    RELEASE("prod", "2", PROD ", " WEB);
}

static void rollback_in_staging_takes_the_proof_back(void **state)
{
    (void)state;
    set_policy("web", AFTER_STAGING);
    RELEASE("staging", "2", STAGING);
    complete_plan("staging");
    roll_back("staging");
    assert_string_equal(TRY_RELEASE("prod", "2", PROD, ", 'despite': ['withdrawn']"),
                        UNPROVEN ", where plan staging was rolled back");
}

static void rehearsal_is_neither_proof_nor_failure(void **state)
{
    (void)state;
    set_policy("web", AFTER_STAGING);
    RELEASE("rehearsal", "2", STAGING, ", 'skip_promote': true");
    await_plan("rehearsal", "phase", "rolled_back");
    assert_string_equal(TRY_RELEASE("prod", "2", PROD), UNPROVEN);
}

static void only_a_removal_needs_neither_staging_nor_a_digest(void **state)
{
    (void)state;
    set_policy("web", AFTER_STAGING ", " REQUIRED);
    assert_string_equal(TRY_RELEASE("prod", "2", PROD, .lacks_digest = true),
                        "policy web@env=prod requires a sha256, so that all hosts get the canary's file");
    RELEASE("prod", HOST_NO_VERSION, PROD, .lacks_digest = true);
}

/* --- one canary at a time --- */

#define WAITS_FOR(trial)                                                                                     \
    "policy web allows one canary at a time: plan first must first pass " trial ", or be rolled back"

static void second_release_waits_for_the_first_canary(void **state)
{
    (void)state;
    set_policy("web", REQUIRED ", 'guard': {'prove_seconds': 1}");
    RELEASE("first", "2", WEB);
    assert_string_equal(TRY_RELEASE("second", "3", API), WAITS_FOR("its canary stage"));
    await_plan("first", "current_stage_id", "rest");
    RELEASE("second", "3", API);
}

static void second_release_waits_for_required_approvals(void **state)
{
    (void)state;
    set_policy("web", REQUIRED ", 'guard': {'prove_seconds': 1, 'approve_after': ['early']}");
    RELEASE("first", "2", WEB, .sender = "bob");
    await_plan("first", "current_stage_id", "early");
    assert_string_equal(TRY_RELEASE("second", "3", API), WAITS_FOR("its approvals"));
    steer_plan("first", "rollout.gate.approve", ", 'stage_id': 'early'");
    RELEASE("second", "3", API);
}

static void canaries_are_limited_only_on_the_hosts_of_a_required_policy(void **state)
{
    (void)state;
    set_policy("web", "'guard': {'max_parallel': 1}");
    set_policy("web", IN_PROD REQUIRED);
    RELEASE("first", "2", STAGING ", " WEB);
    RELEASE("second", "3", STAGING ", " API);
    RELEASE("third", "4", PROD, DESPITE_SCOPE);
}

static void fix_does_not_wait_for_a_rollback_to_finish(void **state)
{
    (void)state;
    set_policy("web", REQUIRED ", 'guard': {'prove_seconds': 1, 'approve_after': ['early'], 'early_percent': "
                               "100, 'quarter_percent': 100}");
    RELEASE("first", "2", STAGING);
    await_plan("first", "guard.running", "2");
    agents[STAGING_WEB].is_busy = agents[STAGING_API].is_busy = true;
    assert_string_equal(TRY_RELEASE("second", "3", PROD), WAITS_FOR("its approvals"));
    steer_plan("first", "rollout.recover", ", 'strategy': 'rollback', 'pace': 'staged'");
    assert_string_equal(read_plan("first", "revert.waiting"), "1");
    RELEASE("second", "3", PROD);
}

static void kept_canary_still_counts(void **state)
{
    (void)state;
    set_policy("web", REQUIRED);
    RELEASE("first", "2", DB);
    steer_plan("first", "rollout.recover", ", 'strategy': 'rollback', 'policy': 'keep'");
    assert_string_equal(TRY_RELEASE("second", "3", API),
                        "policy web allows one canary at a time, and hosts have kept the unproven version 2");
    roll_back("first");
    RELEASE("second", "3", API);
}

static void superseded_release_holds_nothing_up(void **state)
{
    (void)state;
    set_policy("web", REQUIRED);
    RELEASE("first", "2", PROD ", " DB);
    steer_plan("first", "rollout.pause", "");
    fall_silent(&agents[PROD_DB]);
    assert_non_null(strstr(TRY_RELEASE("fix", "3", PROD, DESPITE_POLICY), "kept to role=db"));
    RELEASE("fix", "3", PROD, ", 'despite': ['policy', 'scope']");
    complete_plan("fix");
    assert_string_equal(read_plan("first", "phase"), "cancelled");
    assert_string_equal(agents[PROD_DB].version, "2");
    RELEASE("second", "4", PROD ", " API);
}

/* --- a canary that can't go back --- */

#define STRANDED(host, version)                                                                              \
    "policy web@env=prod allows one canary at a time: " host " stays on the withdrawn version " version      \
    ", so the next release must include it"

static void strand_canary(const char *version, const char *labels)
{
    const char *plan_id = TEXT("bad-%s", version);
    RELEASE(plan_id, version, labels, DESPITE_POLICY, .no_rollback = true);
    roll_back(plan_id);
}

static void next_release_must_include_one_stranded_canary(void **state)
{
    (void)state;
    set_policy("web", IN_PROD REQUIRED);
    strand_canary("2", PROD ", " WEB);
    assert_string_equal(TRY_RELEASE("fix", "4", DB), STRANDED("prod-1", "2"));
    assert_string_equal(TRY_RELEASE("fix", "4", PROD, ", 'canary': 'prod-2'"),
                        STRANDED("prod-1", "2") " as its canary");
    strand_canary("3", PROD ", " API);
    assert_string_equal(TRY_RELEASE("fix", "4", DB), STRANDED("prod-2", "3"));
    RELEASE("fix", "4", WEB);
    assert_string_equal(agents[PROD_WEB].version, "4");
}

static void stranded_canary_that_no_fix_can_reach_holds_nothing_up(void **state)
{
    (void)state;
    set_policy("web", IN_PROD REQUIRED);
    strand_canary("2", PROD ", " WEB);
    strand_canary("3", PROD ", " API);
    fall_silent(&agents[PROD_WEB]);
    assert_ok(SEND("host.pin", "{'host_id': 'prod-2', 'artifact': 'web', 'reason': 'r'}"));
    RELEASE("fix", "4", DB);
}

static void stranded_canary_outside_the_policy_holds_nothing_up(void **state)
{
    (void)state;
    set_policy("web", IN_PROD REQUIRED);
    assert_ok(SEND("host.pin", "{'host_id': 'prod-1', 'artifact': 'web', 'reason': 'r'}"));
    strand_canary("2", WEB);
    assert_string_equal(agents[STAGING_WEB].version, "2");
    RELEASE("fix", "3", DB);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        POLICY_TEST(production_waits_until_staging_has_completed),
        POLICY_TEST(skipped_stages_prove_nothing),
        POLICY_TEST(stage_that_was_halted_and_skipped_proves_nothing),
        POLICY_TEST(omitted_stage_makes_up_for_no_skipped_one),
        POLICY_TEST(proof_outlasts_the_hosts_that_gave_it),
        POLICY_TEST(one_passed_stage_is_proof_enough),
        POLICY_TEST(plan_without_a_guard_proves_nothing),
        POLICY_TEST(part_of_staging_proves_only_that_part_of_production),
        POLICY_TEST(rollback_in_staging_takes_the_proof_back),
        POLICY_TEST(rehearsal_is_neither_proof_nor_failure),
        POLICY_TEST(only_a_removal_needs_neither_staging_nor_a_digest),
        POLICY_TEST(second_release_waits_for_the_first_canary),
        POLICY_TEST(second_release_waits_for_required_approvals),
        POLICY_TEST(canaries_are_limited_only_on_the_hosts_of_a_required_policy),
        POLICY_TEST(fix_does_not_wait_for_a_rollback_to_finish),
        POLICY_TEST(kept_canary_still_counts),
        POLICY_TEST(superseded_release_holds_nothing_up),
        POLICY_TEST(next_release_must_include_one_stranded_canary),
        POLICY_TEST(stranded_canary_that_no_fix_can_reach_holds_nothing_up),
        POLICY_TEST(stranded_canary_outside_the_policy_holds_nothing_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
