/* Cases of test_attention.c: a release that is held on suspicion, and one that fails after its completion. */
#pragma once

#include "support/attention_fixture.h"

static void report_version(struct fixture *self, const char *version)
{
    host_says(
        self, "h",
        arena_printf(&self->arena, "\"artifacts\": [{\"name\": \"web\", \"version\": \"%s\"}]", version));
    while (next_deadline(self) == FSM_DEADLINE_SWEEP)
        tick(self);
}

static void suspect_release_and_regression_name_their_undo(void **state)
{
    struct fixture *self = *state;
    report_version(self, "1");
    publish(self, "base", "1", NULL, OPEN);
    report_version(self, "1");
    pass_time(self, 1000);
    assert_done(run(self, "rollout.create",
                    "{\"plan_id\": \"p\", \"artifact\": {\"name\": \"web\", \"version\": \"2\"}, "
                    "\"publish\": true, \"stages\": " OPEN ", \"guard\": {\"prove_seconds\": 300}}"));
    report_version(self, "1");
    report_version(self, "2");
    assert_done(run(self, "monitor.start", "{\"plan_id\": \"p\", \"stage_id\": \"canary\"}"));
    assert_done(run(self, "monitor.check",
                    "{\"plan_id\": \"p\", \"watch\": 1, \"number\": 1, \"sums\": {\"hosts\": 1, "
                    "\"is_old_sick\": true}}"));
    assert_plan("harm: web 2 is held, because it may be doing harm | It runs on 1 host. The reason: most "
                "hosts on the old version have begun to fail, so the new one can't be judged.");
    for (int stage = 0; stage < 4 && strcmp(page_at(self, "phase"), "active") == 0; stage++) {
        act(self, "p", "rollout.recover", ", \"strategy\": \"skip_failed\"");
        report_version(self, "2");
    }
    assert_done(run(self, "monitor.regression",
                    "{\"plan_id\": \"p\", \"failing\": 1, \"hosts\": 1, \"errors\": 40, \"requests\": 100}"));
    assert_non_null(
        strstr(plan_says(self, "p"), "harm: web 2 began to fail 40 % of its requests on 1 of 1 host"));
    assert_string_equal(page_at(self, "outcome"), "completed");
    assert_string_equal(page_at(self, "remedies.0"),
                        "take it back: autonomy rollout undo web --version 2 --reason REASON");
    assert_done(run(self, "monitor.regression", "{\"plan_id\": \"p\", \"hosts\": 1}"));
    assert_row("rollout/p", "no row");
}

static void assert_recovery_is_unconfirmed(struct fixture *self)
{
    for (int repeat = 0; repeat < 2; repeat++) {
        assert_string_equal(answer_at(self, "verdict"), "No known problems");
        assert_string_equal(answer_at(self, "recovery_unconfirmed"), "true");
        assert_non_null(strstr(answer_at(self, "basis"), "after the rollback of web 2."));
        assert_in_range(holds_until_ms - self->log->wall_ms, 14 * MINUTE_MS, 16 * MINUTE_MS);
        pass_time(self, 1000);
        act(self, "p", "rollout.recover", ", \"strategy\": \"rollback\"");
    }
}

static void errors_that_outlast_a_rollback_lift_its_finding(void **state)
{
    static const char plan[] = "{\"plan_id\": \"%s\", \"artifact\": {\"name\": \"web\", \"version\": \"2\"}, "
                               "\"publish\": true, \"stages\": %s, \"guard\": {\"prove_seconds\": 300}}";
    struct fixture *self = *state;
    report_version(self, "1");
    publish(self, "base", "1", NULL, OPEN);
    report_version(self, "1");
    pass_time(self, 1000);
    assert_done(run(self, "rollout.create", arena_printf(&self->arena, plan, "p", OPEN)));
    report_version(self, "1");
    report_version(self, "2");
    assert_done(run(self, "monitor.start", "{\"plan_id\": \"p\", \"stage_id\": \"canary\"}"));
    for (int number = 1; number <= 3; number++)
        assert_done(
            run(self, "monitor.check",
                arena_printf(&self->arena,
                             "{\"plan_id\": \"p\", \"watch\": 1, \"number\": %d, \"sums\": {\"hosts\": 1, "
                             "\"counting\": 1, \"errors\": 90, \"requests\": 100, \"old_requests\": 100}}",
                             number)));
    report_version(self, "2");
    report_version(self, "1");
    assert_recovery_is_unconfirmed(self);
    assert_false(
        result_succeeded(run(self, "rollout.create", arena_printf(&self->arena, plan, "q", OPEN)).code));
    assert_done(run(self, "monitor.regression",
                    "{\"plan_id\": \"p\", \"failing\": 1, \"hosts\": 1, \"errors\": 90, \"requests\": 100}"));
    (void)hear_worker((struct pulse_worker){
        .host = "h", .version = "1", .errors = 90, .requests = 100, .rating = ERRORS_SERIOUS});
    assert_non_null(strstr(plan_says(self, "p"),
                           "harm: web 2 was rolled back, but 90 % of requests still fail on 1 of 1 host"));
    pulses.artifact_count = 0; /* the worker answers again, and the monitor hasn't seen that yet */
    assert_row("rollout/p", "no row");
    assert_done(run(self, "monitor.regression", "{\"plan_id\": \"p\", \"hosts\": 1}"));
    assert_row("rollout/p", "no row");
    assert_string_equal(answer_at(self, "verdict"), "No problems");
    assert_non_null(strstr(plan_says(self, "p"), "their cause is uncertain"));
    assert_done(run(self, "rollout.create", arena_printf(&self->arena, plan, "q", OPEN)));
}
