/* Goal: a release stops harm that no error shows, and lets restarts, outages and luck pass.
 * Method: made-up minutes of one canary go through the rule, in the order in which the state machine calls it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "fsm/fsm.h"
#include "fsm/rollout/health/monitor_signal.h"

#define MINUTE(...) ((struct usage){.ms = 60000, .memory_mb = 50, .files = 10, __VA_ARGS__})
#define USUAL       MINUTE(.requests = 100, .timed = 100, .latency_ms = 2000, .cpu_ms = 400)
#define SLOWER      MINUTE(.requests = 100, .timed = 100, .latency_ms = 20000)
#define REFUSING    MINUTE(.requests = 100, .refused = 100)
#define IDLE        MINUTE(.requests = 0)

struct stage {
    struct release_score score;
    struct monitor_watch watch;
    struct monitor_check check;
    struct arena arena;
    uint64_t now_ms;
    uint32_t switches;
    bool may_cross_check, may_restart;
};

static int set_up(void **state)
{
    struct stage *self = *state = calloc(1, sizeof *self);
    struct monitor_settings settings = release_score_settings(300);
    struct usage recent = {0};
    assert_non_null(self);
    for (int i = 0; i < 5; i++)
        usage_extend(&recent, &USUAL);
    const struct signs signs = {.host = "a1",
                                .old_version = "1",
                                .new_version = "2",
                                .baseline = {.usage = recent, .fewest_good = 90, .is_reversible = true}};
    *self = (struct stage){
        .score = {.before = {0, 10000}, .detail = {.applies = true, .recent = recent, .signs = signs}},
        .check = {.hosts = 1, .counting = 1, .canary = {.host = "a1", .counts = true, .is_reversible = true}},
        .now_ms = 1000000,
        .may_cross_check = true};
    arena_init(&self->arena, 1u << 20);
    monitor_settings_resolve(&settings);
    monitor_watch_begin(&self->watch, &settings, self->now_ms);
    return 0;
}

static int tear_down(void **state)
{
    struct stage *self = *state;
    arena_done(&self->arena);
    free(self);
    return 0;
}

static bool is_open(const struct stage *self)
{
    return self->watch.phase == MONITOR_WATCHING && self->score.doubt == DOUBT_NONE;
}

static bool is_back(const struct stage *self)
{
    return signs_send_back(&self->score.detail.signs, "a1");
}

static void pass_minute(struct stage *self, struct usage usage)
{
    struct monitor_check *check = &self->check;
    const bool was_back = is_back(self);
    self->now_ms += usage.ms;
    check->requests = was_back ? 0 : usage.requests;
    check->errors = usage.errors;
    check->slow = usage.slow;
    check->canary.version = was_back ? "1" : "2";
    check->canary.process = self->switches + 1;
    usage_extend(&check->canary.total, &usage);
    struct signs_setting setting =
        release_score_setting(&self->score, &self->watch, check, self->now_ms, self->may_cross_check);
    setting.may_restart = self->may_restart;
    signs_take(&self->score.detail.signs, &check->canary, setting);
    assert_true(release_score_take(&self->score, &self->watch, self->watch.checks + 1, self->now_ms, check,
                                   &self->arena));
    self->switches += was_back != is_back(self);
    assert_true(self->watch.checks < 60);
}

static void play(struct stage *self, struct usage on_new, struct usage on_old)
{
    while (is_open(self))
        pass_minute(self, is_back(self) ? on_old : on_new);
}

static void expect_rollback(const struct stage *self, const char *reason)
{
    assert_string_equal(self->watch.reason, reason);
    assert_int_equal(self->watch.phase, MONITOR_ROLLED_BACK);
}

static void expect_pass(const struct stage *self, uint32_t switches)
{
    assert_int_equal(self->watch.phase, MONITOR_PASSED);
    assert_int_equal(self->switches, switches);
}

static void expect_person(const struct stage *self, uint32_t switches)
{
    assert_int_equal(self->score.doubt, DOUBT_SIGN);
    assert_int_equal(self->watch.decision, MONITOR_DEGRADE);
    assert_int_equal(self->switches, switches);
}

static void plain_release_takes_one_period(void **state)
{
    struct stage *self = *state;
    play(self, USUAL, USUAL);
    expect_pass(self, 0);
    assert_int_equal(self->watch.checks, 5);
}

static void pass_minute_without_samples(struct stage *self)
{
    self->score.detail.signs.baseline.is_from_prometheus = true;
    self->check.canary.host = NULL;
    pass_minute(self, USUAL);
    self->check.canary.host = "a1";
}

static void late_samples_are_awaited(void **state)
{
    struct stage *self = *state;
    struct signs *signs = &self->score.detail.signs;
    const struct canary_window first = {.before = signs->baseline.usage, .fewest_good = 90};
    signs->baseline.usage.requests = 0;
    for (int i = 0; i < 4; i++)
        pass_minute(self, IDLE);
    (void)signs_add_window(signs, &self->check.canary, &first);
    play(self, REFUSING, USUAL);
    assert_int_equal(self->watch.phase, MONITOR_ROLLED_BACK);
}

static void first_step_is_not_awaited_forever(void **state)
{
    while (is_open(*state))
        pass_minute_without_samples(*state);
    expect_pass(*state, 0);
}

static void hanging_version_is_confirmed(void **state)
{
    play(*state, IDLE, USUAL);
    expect_rollback(*state,
                    "a1 gave 100 good answers a minute on 1, 0 on 2, 100 on 1 again, and 0 on 2 again");
}

static void play_readers(struct stage *self, bool may_restart, struct usage before, struct usage restarted)
{
    self->score.detail.signs.has_readers = true;
    self->may_restart = may_restart;
    while (is_open(self))
        pass_minute(self, self->score.detail.signs.has_restarted ? restarted : before);
}

static void harm_that_a_restart_of_readers_cures_rolls_back(void **state)
{
    play_readers(*state, true, IDLE, USUAL);
    expect_rollback(*state, "a1 gave 100 good answers a minute on 1, 0 on 2, and 100 on 1 again, but only "
                            "after a restart of its readers");
}

static void sign_that_outlasts_a_restart_of_readers_is_excused(void **state)
{
    play_readers(*state, true, SLOWER, SLOWER);
    expect_pass(*state, 2);
}

static void small_gain_from_a_restart_is_no_cure(void **state)
{
    play_readers(*state, true, MINUTE(.requests = 60), MINUTE(.requests = 70));
    expect_pass(*state, 2);
}

static void sign_that_stays_without_a_restart_waits(void **state)
{
    play_readers(*state, false, SLOWER, USUAL);
    expect_person(*state, 2);
}

static void costly_version_is_confirmed(void **state)
{
    play(*state, MINUTE(.requests = 100, .cpu_ms = 1500), USUAL);
    expect_rollback(
        *state, "a1 used 4 ms of CPU for a request on 1, 15 ms on 2, 4 ms on 1 again, and 15 ms on 2 again");
}

static void harm_to_a_neighbour_is_confirmed(void **state)
{
    struct stage *self = *state;
    while (is_open(self)) {
        self->check.canary.neighbours = !is_back(self);
        pass_minute(self, USUAL);
    }
    expect_rollback(self, "a1 had 0 other workers failing on 1, 1 on 2, 0 on 1 again, and 1 on 2 again");
}

static void cold_old_version_just_within_the_limit_excuses_the_new_one(void **state)
{
    play(*state, MINUTE(.requests = 100, .timed = 100, .latency_ms = 7500),
         MINUTE(.requests = 100, .timed = 100, .latency_ms = 6500));
    expect_pass(*state, 2);
}

static void refusals_that_outlast_the_version_need_a_person(void **state)
{
    play(*state, REFUSING, REFUSING);
    expect_person(*state, 2);
}

static void scanner_is_no_sign(void **state)
{
    play(*state, MINUTE(.requests = 300, .refused = 200), USUAL);
    expect_pass(*state, 0);
}

static void limit_moves_with_old_hosts(void **state)
{
    struct stage *self = *state;
    self->check.canary.old_before = USUAL;
    self->check.canary.old_now = SLOWER;
    play(self, SLOWER, SLOWER);
    expect_pass(self, 0);
}

static void other_counters_are_not_cross_checked(void **state)
{
    struct stage *self = *state;
    self->check.canary.counters_id = 7;
    play(self, MINUTE(.requests = 30), USUAL);
    expect_person(self, 0);
}

static void sign_without_a_cross_check_waits_until_it_has_gone(void **state)
{
    struct stage *self = *state;
    self->may_cross_check = false;
    play(self, SLOWER, USUAL);
    for (int i = 0; i < 3; i++) {
        expect_person(self, 0);
        pass_minute(self, USUAL);
    }
    expect_pass(self, 0);
}

static void lull_clears_no_sign(void **state)
{
    struct stage *self = *state;
    while (!is_back(self))
        pass_minute(self, REFUSING);
    self->check.canary.old_before = USUAL;
    self->check.canary.old_now = IDLE;
    for (int i = 0; i < 20; i++)
        pass_minute(self, IDLE);
    expect_person(self, 2);
}

static void silent_cross_check_is_abandoned(void **state)
{
    struct stage *self = *state;
    while (!is_back(self))
        pass_minute(self, SLOWER);
    self->check.canary.host = NULL;
    play(self, SLOWER, USUAL);
    expect_person(self, 2);
}

static void leak_waits_and_a_full_cache_passes(void **state)
{
    struct stage *self = *state;
    struct usage usage = USUAL;
    while (is_open(self)) {
        usage.memory_mb += 15;
        pass_minute(self, usage);
    }
    expect_person(self, 0);
    assert_int_equal(self->watch.checks, 21);
    for (int i = 0; i < 3; i++)
        pass_minute(self, usage);
    expect_pass(self, 0);
}

static void past_outage_raises_no_limit(void **state)
{
    struct stage *self = *state;
    self->score.before.errors = 2000;
    play(self, MINUTE(.requests = 100, .errors = 30), USUAL);
    expect_rollback(self, "it fails 30.0% of its requests, and the old version failed 0.0%");
}

static void outage_is_no_baseline_after_completion(void **state)
{
    (void)state;
    const struct monitor_counts clean = {0, 1000}, shared = {150, 1000}, broken = {860, 1000},
                                noisy = {80, 1000};
    const struct {
        struct monitor_counts before, seen, beside;
        uint64_t limit_bps;
    } rows[] = {{clean, shared, shared, 100},
                {broken, clean, broken, 100},
                {broken, broken, broken, 5000},
                {noisy, noisy, noisy, 1700},
                {clean, noisy, clean, 1700}};
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const struct release_score score = {
            .before = rows[i].before, .seen = rows[i].seen, .detail.beside = rows[i].beside};
        assert_int_equal(release_score_final_limit_bps(&score), rows[i].limit_bps);
    }
}

static void fix_that_fails_too_is_no_success(void **state)
{
    struct stage *self = *state;
    self->check.old = (struct monitor_counts){100, 100};
    play(self, MINUTE(.requests = 100, .errors = 100), USUAL);
    assert_int_equal(self->score.doubt, DOUBT_UNDECIDED);
}

static void few_lucky_requests_lower_no_limit(void **state)
{
    struct stage *self = *state;
    self->score.before.errors = 800;
    self->score.detail.recent.requests = 25;
    play(self, MINUTE(.requests = 100, .errors = 8), USUAL);
    expect_pass(self, 0);
}

static void slow_requests_hide_no_errors(void **state)
{
    struct stage *self = *state;
    self->score.before.errors = 500;
    self->score.detail.recent.slow = 25;
    play(self, MINUTE(.requests = 100, .errors = 10, .slow = 5), USUAL);
    expect_rollback(self, "it fails 10.0% of its requests, and the old version failed 0.0%");
}

static void slow_requests_still_roll_back(void **state)
{
    play(*state, MINUTE(.requests = 100, .slow = 50), USUAL);
    expect_rollback(*state, "50.0% of its requests are too slow, and 0.0% were with the old version");
}

static void third_burst_rolls_back(void **state)
{
    struct stage *self = *state;
    while (is_open(self))
        pass_minute(self, MINUTE(.requests = 300, .errors = self->watch.checks % 5 == 1 ? 200 : 0));
    expect_rollback(self,
                    "it fails 16.7% of its requests in repeated bursts, and the old version failed 0.0%");
}

static void one_burst_costs_a_period(void **state)
{
    struct stage *self = *state;
    while (is_open(self))
        pass_minute(self, MINUTE(.requests = 300, .errors = self->watch.checks == 1 ? 200 : 0));
    expect_pass(self, 0);
    assert_int_equal(self->watch.checks, 7);
}

static void sick_old_hosts_prove_nothing(void **state)
{
    struct stage *self = *state;
    self->check.is_old_sick = true;
    pass_minute(self, USUAL);
    assert_int_equal(self->watch.decision, MONITOR_DEGRADE);
    play(self, USUAL, USUAL);
    assert_int_equal(self->score.doubt, DOUBT_OLD_SICK);
    assert_int_equal(self->watch.checks, 16);
    self->check.is_old_sick = false;
    pass_minute(self, USUAL);
    play(self, USUAL, USUAL);
    expect_pass(self, 0);
    assert_int_equal(self->watch.checks, 21);
}

static void redefine(struct stage *self, uint64_t part)
{
    self->score.detail.old_definitions = self->score.detail.signs.baseline.definitions = DEFINITIONS_MAX;
    self->check.definitions = self->check.canary.definitions = DEFINITIONS_MAX & ~part;
    self->check.canary.counters_id = 7;
}

static void each_signal_loses_its_baseline_only_with_its_own_definition(void **state)
{
    static const uint64_t parts[] = {DEFINES_REQUESTS, DEFINES_ERRORS, DEFINES_DURATION, DEFINES_SLOW_AFTER,
                                     DEFINES_PROCESS};
    const struct {
        struct usage harm;
        uint64_t excused_by;
    } rows[] = {
        {MINUTE(.requests = 100, .errors = 8), DEFINES_REQUESTS | DEFINES_ERRORS},
        {MINUTE(.requests = 100, .slow = 8), DEFINES_REQUESTS | DEFINES_DURATION | DEFINES_SLOW_AFTER},
        {REFUSING, DEFINES_REQUESTS | DEFINES_ERRORS},
        {MINUTE(.requests = 30), DEFINES_REQUESTS | DEFINES_ERRORS},
        {SLOWER, DEFINES_DURATION},
        {MINUTE(.requests = 100, .cpu_ms = 9000), DEFINES_REQUESTS | DEFINES_PROCESS},
    };
    for (size_t row = 0; row < sizeof rows / sizeof rows[0]; row++)
        for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
            struct stage *self = *state;
            redefine(self, parts[i]);
            play(self, rows[row].harm, USUAL);
            const uint32_t excused = rows[row].harm.errors > 0 ? MONITOR_WATCHING : MONITOR_PASSED;
            if (self->watch.phase != (rows[row].excused_by & parts[i] ? excused : MONITOR_ROLLED_BACK))
                fail_msg("row %zu, part %zu: %s", row, i, self->watch.reason);
            tear_down(state);
            set_up(state);
        }
}

static void high_rate_without_a_baseline_waits_for_a_person(void **state)
{
    struct stage *self = *state;
    redefine(self, DEFINES_SLOW_AFTER);
    play(self, MINUTE(.requests = 100, .slow = 40), USUAL);
    assert_int_equal(self->score.doubt, DOUBT_NO_BASELINE);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(plain_release_takes_one_period),
        TEST(each_signal_loses_its_baseline_only_with_its_own_definition),
        TEST(high_rate_without_a_baseline_waits_for_a_person),
        TEST(late_samples_are_awaited),
        TEST(first_step_is_not_awaited_forever),
        TEST(hanging_version_is_confirmed),
        TEST(harm_that_a_restart_of_readers_cures_rolls_back),
        TEST(sign_that_outlasts_a_restart_of_readers_is_excused),
        TEST(small_gain_from_a_restart_is_no_cure),
        TEST(sign_that_stays_without_a_restart_waits),
        TEST(costly_version_is_confirmed),
        TEST(harm_to_a_neighbour_is_confirmed),
        TEST(cold_old_version_just_within_the_limit_excuses_the_new_one),
        TEST(refusals_that_outlast_the_version_need_a_person),
        TEST(scanner_is_no_sign),
        TEST(limit_moves_with_old_hosts),
        TEST(other_counters_are_not_cross_checked),
        TEST(sign_without_a_cross_check_waits_until_it_has_gone),
        TEST(lull_clears_no_sign),
        TEST(silent_cross_check_is_abandoned),
        TEST(leak_waits_and_a_full_cache_passes),
        TEST(past_outage_raises_no_limit),
        TEST(fix_that_fails_too_is_no_success),
        TEST(outage_is_no_baseline_after_completion),
        TEST(few_lucky_requests_lower_no_limit),
        TEST(slow_requests_hide_no_errors),
        TEST(slow_requests_still_roll_back),
        TEST(third_burst_rolls_back),
        TEST(one_burst_costs_a_period),
        TEST(sick_old_hosts_prove_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
