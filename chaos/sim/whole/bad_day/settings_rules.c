/* The scenario `settings-rules`: seed N plays row N, a situation in which settings change. Later seeds repeat the rows at other
 * moments. Value 1 is on all hosts at the start. */
#include <string.h>

#include "chaos/sim/whole/bad_day/settings_steps.h"
#include "chaos/sim/whole/releases.h"
#include "chaos/sim/whole/scenarios.h"

/* --- a first host that fails --- */

static void expect_quick_return(uint32_t hosts)
{
    open_with_settings(hosts);
    set_value((struct sim_value){.fails_from_ms = 1}, 300);
    AWAIT(tried[2] != 0, MINUTE_MS, "rules", "no host gets the value");
    await_value(1, hosts, 45);
    expect_rollback(60);
    REQUIRE(count_tried_value(2) == 1, "rules", "the bad value has reached a second host");
}

static void first_host_that_fails_everything_returns(void)
{
    expect_quick_return(3);
}

static void lone_host_that_fails_everything_returns(void)
{
    expect_quick_return(1);
}

static void first_host_tries_both_in_an_outage(void)
{
    open_with_settings(3);
    set_value((struct sim_value){0}, 60);
    await_value(2, 1, 60);
    day.values[1].is_outdated = true;
    have_outage(world_draw(3, 90));
    await_value(2, 3, 600);
    await_completed(2, 200);
}

static void later_failure_stops_the_change(void)
{
    open_with_settings(4);
    set_value((struct sim_value){0}, 20);
    await_value(2, 1, 60);
    day.values[2].is_outdated = true;
    pass_seconds(300);
    REQUIRE(count_tried_value(2) == 2 && count_on_value(2) == 1 && count_on_value(1) == 3 &&
                settings_read_orders().pending == 2,
            "rules", "the change should wait after its second host; %u have tried it, and %u have it",
            count_tried_value(2), count_on_value(2));
    REQUIRE(people_repeat(), "rules", "the repeated command is refused");
    for (unsigned second = 0; second < 120; second++, pass_seconds(1))
        REQUIRE(count_on_value(2) == 1 && count_on_value(1) == 3, "rules",
                "a repeated command has stopped a serving host for settings that have failed");
    undo_value();
    await_value(1, 4, 60);
}

static void undo_that_gets_worse_returns(void)
{
    open_with_settings(3);
    complete_value();
    day.values[1].flaw = FLAW_ERRORS;
    tried[1] = 0;
    undo_value();
    pass_seconds(200);
    REQUIRE(count_tried_value(1) == 1 && count_on_value(2) == 3, "rules",
            "%u hosts have tried the undo, and %u serve without it", count_tried_value(1), count_on_value(2));
}

/* --- beside changes of code --- */

static void expect_change_unharmed(uint32_t version)
{
    await_serving(version, fleet.count, 10);
    await_completed(2, 600);
    await_value(2, fleet.count, 60);
    REQUIRE(returned == 0, "rules", "a host has returned to the earlier settings");
}

static void undo_of_code_changes_no_revision(void)
{
    begin_beside_code(true);
    set_value((struct sim_value){0}, 15);
    world_run(world_draw(0, 55000));
    roll_back("");
    expect_change_unharmed(1);
}

static void failed_undo_of_code_changes_no_revision(void)
{
    begin_beside_code(false);
    set_value((struct sim_value){0}, 15);
    world_run(world_draw(0, 55000));
    roll_back("");
    pass_seconds(120);
    expect_change_unharmed(2);
}

static void stalled_rollback_takes_no_host_in_its_restart(void)
{
    begin_beside_code(false);
    day.versions[2].start_ms = 5 * SECOND_MS;
    roll_back("");
    pass_seconds(world_draw(8, 14));
    set_value((struct sim_value){0}, 15);
    await_completed(2, 600);
    REQUIRE(starts[1] == fleet.count + 1, "rules", "a second host has tried the version that doesn't start");
}

/* The hosts go back while they are down, so only a rescue brings them to 1.2 again. */
static void rescue_fails_no_change(void)
{
    begin_beside_code(false);
    trouble_set_outage(OUTAGE_EXITS);
    pass_seconds(10);
    roll_back("");
    have_outage(30);
    pass_seconds(world_draw(0, 150));
    set_value((struct sim_value){0}, 15);
    await_serving(2, 3, 10);
    await_completed(2, 600);
    await_value(2, 3, 300);
}

static void errors_of_a_release_fail_no_change(void)
{
    open_with_settings(1);
    set_value((struct sim_value){0}, 300);
    await_value(2, 1, 60);
    pass_seconds(world_draw(70, 120));
    day.prove_seconds = 300;
    (void)people_release((struct sim_version){0}, true);
    AWAIT(!worker_serves(WEB(0)), MINUTE_MS, "rules", "the release doesn't begin");
    worker_fail_requests(WEB(0), true);
    await_serving(2, 1, 1);
    AWAIT(fleet_number(WEB(0)->link.version) == 1, 2 * MINUTE_MS, "rules", "the canary doesn't return");
    worker_fail_requests(WEB(0), false);
    expect_outcome(2, "rolled_back");
    expect_change_unharmed(1);
}

static void failing_canary_beside_a_change_returns(void)
{
    open_with_settings(3);
    set_value((struct sim_value){0}, world_draw(20, 90));
    await_value(2, 1, 60);
    pass_seconds(10);
    day.prove_seconds = 300;
    first_stopped = NULL;
    (void)people_release((struct sim_version){0}, true);
    AWAIT(first_stopped != NULL, MINUTE_MS, "rules", "no canary begins");
    struct sim_program *canary = WEB(first_stopped - fleet.hosts);
    await_serving(2, 1, 1);
    worker_fail_requests(canary, true);
    AWAIT(fleet_number(canary->link.version) == 1, 45 * SECOND_MS, "rules", "the canary doesn't return");
    worker_fail_requests(canary, false);
    expect_outcome(2, "rolled_back");
    await_completed(2, 600);
}

static void canary_has_the_completed_settings(void)
{
    open_with_settings(3);
    set_value((struct sim_value){0}, 300);
    await_value(2, 1, 60);
    pass_seconds(70);
    day.prove_seconds = 60;
    (void)people_release((struct sim_version){0}, true);
    await_serving(2, 1, 2);
    for (uint32_t i = 0; i < fleet.count; i++)
        REQUIRE(fleet_number(WEB(i)->link.version) == 1 || worker_value(WEB(i)) == 1, "rules",
                "the canary is the one host with unproven settings");
}

/* 1.1 needs value 1, and 1.2 dies after the value has changed. */
static void undo_both(bool code_goes_first)
{
    begin_beside_code(true);
    complete_value();
    day.versions[1].needs_value = 1;
    day.versions[2].is_outdated = true;
    for (uint32_t i = 0; i < fleet.count; i++)
        worker_crash(WEB(i));
    pass_seconds(20);
    code_goes_first ? roll_back("") : undo_value();
    pass_seconds(world_draw(0, 1) * world_draw(0, 120));
    code_goes_first ? undo_value() : roll_back("");
    await_serving(1, 3, 10);
    await_completed(1, 300);
}

static void code_is_undone_first(void)
{
    undo_both(true);
}

static void settings_are_undone_first(void)
{
    undo_both(false);
}

/* 1.1 passes its probe, but fails its requests with value 2. */
static void rollback_resumes_once_its_first_host_is_repaired(void)
{
    begin_beside_code(true);
    complete_value();
    roll_back("");
    for (uint32_t second = 0; count_serving(1) < fleet.count; second++, pass_seconds(1)) {
        REQUIRE(second < 300, "rules", "only %u hosts have gone back", count_serving(1));
        for (uint32_t i = 0; i < fleet.count; i++) {
            const bool fails = text_same(WEB(i)->keeper.version, "1.1") && worker_value(WEB(i)) == 2;
            if (fails != (fleet.hosts[i].failing_ms != 0))
                worker_fail_requests(WEB(i), fails);
        }
        if (second == 90)
            undo_value();
    }
    await_completed(1, 300);
}

static void fix_takes_the_value_that_it_needs(void)
{
    open_with_settings(3);
    day.versions[1].is_outdated = true;
    for (uint32_t i = 0; i < fleet.count; i++)
        worker_crash(WEB(i));
    pass_seconds(30);
    set_value((struct sim_value){0}, 15);
    pass_seconds(world_draw(60, 120));
    (void)people_release((struct sim_version){.needs_value = 2}, true);
    await_serving(2, 3, 10);
    await_completed(2, 600);
}

static void note_second_try_of_a_bad_pair(void)
{
    static uint64_t hosts;
    note_values();
    for (uint32_t i = 0; i < fleet.count; i++)
        hosts |= (uint64_t)(text_same(WEB(i)->keeper.version, "1.1") && worker_value(WEB(i)) == 2) << i;
    REQUIRE(__builtin_popcountll(hosts) <= 1, "rules",
            "a second host starts 1.1 with the value that it can't use");
}

static void both_undos_cost_one_serving_host(void)
{
    begin_beside_code(true);
    complete_value();
    day.versions[1].needs_value = 1;
    day.versions[1].start_ms = 20 * SECOND_MS;
    world.after_alarm = note_second_try_of_a_bad_pair;
    roll_back("");
    pass_seconds(2);
    undo_value();
    await_serving(1, 3, 10);
    await_completed(1, 300);
}

/* --- a password that has changed at the database --- */

static void expect_no_advice_to_undo(void)
{
    REQUIRE(!way_out_advises("autonomy settings undo"), "rules",
            "`status` advises taking back the only password that works");
}

static void repair_password(void)
{
    revoke_password(world_chance(50));
    set_value((struct sim_value){0}, 300);
    await_value(2, 3, 100);
}

static void expect_password_to_outlast_outage(void)
{
    expect_no_advice_to_undo();
    have_outage(world_draw(3, 15));
    await_value(2, 3, 300);
    pass_seconds(150);
    REQUIRE(!settings_read_orders().is_rolled_back && count_on_value(2) >= 3, "rules",
            "the only password that works is taken back");
    expect_no_advice_to_undo();
}

static void password_passes_a_dead_host(void)
{
    open_with_settings(4);
    trouble_destroy_machine(&fleet.hosts[world_draw(0, 3)]);
    repair_password();
    expect_password_to_outlast_outage();
}

static void password_passes_a_drained_host(void)
{
    open_with_settings(4);
    drains_take_host(&fleet.hosts[world_draw(0, 3)]);
    repair_password();
    expect_password_to_outlast_outage();
}

static void password_passes_a_closed_window(void)
{
    open_with_settings(4);
    fleet.hosts[world_draw(0, 3)].is_outside_window = true;
    repair_password();
    expect_password_to_outlast_outage();
}

static void password_outlives_its_first_host(void)
{
    open_with_settings(3);
    revoke_password(true);
    set_value((struct sim_value){0}, 300);
    AWAIT(tried[2] != 0, MINUTE_MS, "rules", "no host gets the value");
    trouble_destroy_machine(&fleet.hosts[__builtin_ctzll(tried[2])]);
    await_value(2, 2, 100);
}

static void no_undo_of_the_password_is_advised(void)
{
    open_with_settings(3);
    repair_password();
    expect_password_to_outlast_outage();
}

static void password_is_revoked_during_the_proof(void)
{
    open_with_settings(4);
    set_value((struct sim_value){0}, 300);
    await_value(2, 1, 60);
    pass_seconds(world_draw(1, 100));
    spoil_value(1);
    await_value(2, 4, 75);
}

/* Workers that run keep their connections, but none starts with the old password. */
static void password_frees_a_stalled_rollback(void)
{
    begin_beside_code(true);
    pass_seconds(70);
    day.values[1].is_outdated = true;
    EACH_HOST (host)
        worker_fail_requests(&host->programs[PROGRAM_WEB], true);
    pass_seconds(30);
    roll_back("");
    pass_seconds(45);
    set_value((struct sim_value){0}, 300);
    for (uint32_t second = 0; count_serving(1) < fleet.count; second++) {
        REQUIRE(second < 150, "rules", "only %u hosts have gone back", count_serving(1));
        pass_seconds(1);
        for (uint32_t i = 0; i < fleet.count; i++)
            if (text_same(WEB(i)->keeper.version, "1.1") && fleet.hosts[i].failing_ms != 0)
                worker_fail_requests(WEB(i), false);
    }
    await_completed(2, 900);
}

/* The old password is revoked during the proof of the new one, and workers that run keep their connections.
 * Those wait for the rest of that proof. */
static void undo_of_code_takes_the_password_along(void)
{
    begin_beside_code(true);
    day.values[1].is_outdated = true;
    set_value((struct sim_value){0}, 300);
    await_value(2, 1, 60);
    pass_seconds(world_draw(15, 90));
    roll_back("");
    uint64_t stranded = 0; /* a bit for each host that has started 1.1 with the old password */
    for (uint32_t second = 0; count_serving(1) < fleet.count; second++, pass_seconds(1)) {
        REQUIRE(second < 330, "rules", "only %u hosts have gone back", count_serving(1));
        for (uint32_t i = 0; i < fleet.count; i++)
            stranded |= (uint64_t)(!worker_serves(WEB(i)) && program_next_value(WEB(i)) == 1) << i;
    }
    REQUIRE(__builtin_popcountll(stranded) <= 1, "rules", "a second host has stopped with the old password");
    await_completed(2, 900);
}

static void release_waits_for_the_new_password(void)
{
    open_with_settings(3);
    day.values[1].is_outdated = true;
    day.prove_seconds = 60;
    (void)people_release((struct sim_version){0}, true);
    pass_seconds(30);
    set_value((struct sim_value){0}, 60);
    starts[2] = 0;
    await_completed(2, 600);
    REQUIRE(starts[2] == 0, "rules", "another host has got the version with the revoked password");
    REQUIRE(way_out_advises("rollout retry h2 --reason"), "rules", "`status` doesn't advise a retry");
    (void)people_send("/v1/rollouts/h2/recover", "{'reason': 'r', 'strategy': 'retry'}");
    await_serving(2, 3, 10);
}

/* --- harm that shows late, or elsewhere --- */

static void hang_after_the_proof_stops_spreading(void)
{
    open_with_settings(4);
    set_value((struct sim_value){.hangs_ms = world_draw(65, 100) * SECOND_MS}, 60);
    expect_rollback(400);
    REQUIRE(count_tried_value(2) <= 2, "rules", "the value has reached %u hosts", count_tried_value(2));
}

static void follow_advice_to_undo(uint32_t revision)
{
    for (uint32_t second = 0; !way_out_advises(text_of("settings undo web --revision %u", revision));
         second++, pass_seconds(1))
        REQUIRE(second < 150, "rules", "`status` doesn't advise an undo of revision %u", revision);
    const char *refusal =
        people_send("/v1/settings/web/undo", text_of("{'revision': %u, 'reason': 'r'}", revision));
    REQUIRE(refusal == NULL, "rules", "the advised undo is refused: %s", refusal);
    await_value(1, fleet.count, 120);
}

static void bad_value_is_undone_beneath_a_stopped_change(void)
{
    open_with_settings(3);
    complete_value();
    spoil_value(2);
    pass_seconds(70);
    set_value((struct sim_value){.fails_from_ms = 1}, 5);
    pass_seconds(120);
    follow_advice_to_undo(2);
}

static void bad_value_is_undone_after_an_innocent_release(void)
{
    open_with_settings(3);
    complete_value();
    complete_release((struct sim_version){0});
    spoil_value(2);
    pass_seconds(70);
    roll_back("");
    await_serving(1, 3, 5);
    pass_seconds(70);
    follow_advice_to_undo(2);
}

static void broken_neighbour_stops_the_change(void)
{
    fleet.app_needs_web = true;
    open_with_settings(3);
    install_app();
    set_value((struct sim_value){.breaks_app = true}, 20);
    expect_rollback(300);
    REQUIRE(count_tried_value(2) == 1, "rules", "the value has reached a second host");
}

static void slow_settings_fail_their_cross_check(void)
{
    open_with_settings(3);
    set_value((struct sim_value){.is_slow = true}, 5);
    expect_rollback(300);
    REQUIRE(count_tried_value(2) == 1, "rules", "the slow value has reached a second host");
}

static void cold_caches_pass_their_cross_check(void)
{
    open_with_settings(3);
    fleet.cold_ms = 90 * SECOND_MS;
    pass_seconds(480);
    set_value((struct sim_value){0}, 5);
    await_completed(2, 300);
    REQUIRE(returned != 0, "rules", "the first host has had no cross-check");
}

/* --- hosts that are away --- */

static void late_host_gets_its_turn(void)
{
    open_with_settings(3);
    agent_disconnect(&fleet.hosts[world_draw(0, 2)], 5 * MINUTE_MS);
    pass_seconds(120);
    set_value((struct sim_value){0}, 5);
    await_completed(2, 150);
    await_value(2, 3, 240);
}

static void first_host_that_returns_proves_the_change(void)
{
    open_with_settings(2);
    EACH_HOST (host)
        agent_disconnect(host, 5 * MINUTE_MS);
    pass_seconds(120);
    set_value((struct sim_value){.flaw = FLAW_NO_START}, 5);
    pass_seconds(120);
    REQUIRE(settings_read_orders().is_unfinished, "rules", "the change has ended without any host");
    expect_rollback(300);
    REQUIRE(count_tried_value(2) == 1, "rules", "the bad value has reached a second host");
}

static void late_host_that_fails_returns(void)
{
    const uint32_t late = world_draw(0, 2);
    open_with_settings(3);
    agent_disconnect(&fleet.hosts[late], 5 * MINUTE_MS);
    pass_seconds(120);
    set_value((struct sim_value){0}, 30);
    await_completed(2, 150);
    await_value(2, 3, 240);
    worker_fail_requests(WEB(late), true);
    await_value(1, 1, 90);
}

/* --- an outage of all hosts --- */

static void outage_takes_no_change_back(void)
{
    open_with_settings(3);
    set_value((struct sim_value){0}, 60);
    await_value(2, world_draw(1, 3), 200);
    fail_requests_everywhere(true);
    pass_seconds(world_draw(25, 90));
    fail_requests_everywhere(false);
    await_completed(2, 600);
}

/* During the outage, nothing shows that `bad` is worse than `good`. Only one host may have it, and only until the outage ends. */
static void expect_bad_value_to_stay_on_one_host(uint32_t bad, uint32_t good, uint64_t outage_seconds)
{
    pass_seconds(outage_seconds);
    fail_requests_everywhere(false);
    await_value(good, fleet.count, 120);
    pass_seconds(120);
    REQUIRE(count_tried_value(bad) == 1 && count_on_value(good) == fleet.count, "rules",
            "the bad value has reached %u hosts, and %u have the good one", count_tried_value(bad),
            count_on_value(good));
}

static void revoke_first_password(uint32_t hosts)
{
    open_with_settings(hosts);
    complete_value();
    day.values[1].fails_from_ms = world.now_ms;
    tried[1] = 0;
}

static void undo_to_revoked_password_on_a_lone_host(void)
{
    revoke_first_password(1);
    fail_requests_everywhere(true);
    pass_seconds(world_draw(45, 90));
    undo_value();
    pass_seconds(world_draw(30, 150));
    fail_requests_everywhere(false);
    await_completed(2, 400);
    await_value(2, 1, 60);
}

static void undo_leaves_the_last_host_that_answers(void)
{
    revoke_first_password(3);
    worker_fail_requests(WEB(0), true);
    worker_fail_requests(WEB(1), true);
    pass_seconds(world_draw(45, 90));
    undo_value();
    for (uint32_t second = 0, broken = 0; second < 400; second++, pass_seconds(1)) {
        broken += worker_value(WEB(2)) == 1;
        REQUIRE(broken < 45, "rules", "the last host that answered stays on the revoked password");
    }
}

static void undo_to_revoked_password_in_an_outage(void)
{
    revoke_first_password(3);
    fail_requests_everywhere(true);
    pass_seconds(world_draw(45, 90));
    undo_value();
    pass_seconds(45);
    REQUIRE(way_out_advises("give the undo up"), "rules", "`status` doesn't say how to give the undo up");
    undo_value(); /* as a job that is repeated */
    expect_bad_value_to_stay_on_one_host(1, 2, world_draw(60, 150));
}

static void undo_to_revoked_password_in_a_partial_outage(void)
{
    fleet.spared_percent = 40;
    undo_to_revoked_password_in_an_outage();
}

static void typo_in_a_partial_outage(void)
{
    fleet.spared_percent = 40;
    open_with_settings(3);
    fail_requests_everywhere(true);
    pass_seconds(world_draw(45, 90));
    set_value((struct sim_value){.fails_from_ms = 1}, 60);
    expect_bad_value_to_stay_on_one_host(2, 1, world_draw(100, 400));
}

static void password_repairs_a_partial_outage(void)
{
    fleet.spared_percent = 40;
    open_with_settings(3);
    day.values[1].fails_from_ms = world.now_ms;
    EACH_HOST (host) {
        host->programs[PROGRAM_WEB].keeper.has_errors = true;
        program_wake(&host->programs[PROGRAM_WEB]);
    }
    pass_seconds(world_draw(45, 90));
    set_value((struct sim_value){0}, 300);
    await_value(2, 3, 100);
    await_completed(2, 700);
}

void play_settings_rules(void)
{
    static void (*const rows[])(void) = {
        first_host_that_fails_everything_returns,
        lone_host_that_fails_everything_returns,
        first_host_tries_both_in_an_outage,
        later_failure_stops_the_change,
        undo_that_gets_worse_returns,
        undo_of_code_changes_no_revision,
        failed_undo_of_code_changes_no_revision,
        rescue_fails_no_change,
        code_is_undone_first,
        settings_are_undone_first,
        password_passes_a_dead_host,
        password_passes_a_drained_host,
        password_passes_a_closed_window,
        hang_after_the_proof_stops_spreading,
        broken_neighbour_stops_the_change,
        slow_settings_fail_their_cross_check,
        cold_caches_pass_their_cross_check,
        late_host_gets_its_turn,
        first_host_that_returns_proves_the_change,
        no_undo_of_the_password_is_advised,
        errors_of_a_release_fail_no_change,
        late_host_that_fails_returns,
        outage_takes_no_change_back,
        canary_has_the_completed_settings,
        password_is_revoked_during_the_proof,
        failing_canary_beside_a_change_returns,
        undo_to_revoked_password_in_an_outage,
        undo_to_revoked_password_in_a_partial_outage,
        typo_in_a_partial_outage,
        password_repairs_a_partial_outage,
        undo_to_revoked_password_on_a_lone_host,
        undo_leaves_the_last_host_that_answers,
        both_undos_cost_one_serving_host,
        password_frees_a_stalled_rollback,
        release_waits_for_the_new_password,
        password_outlives_its_first_host,
        undo_of_code_takes_the_password_along,
        bad_value_is_undone_beneath_a_stopped_change,
        bad_value_is_undone_after_an_innocent_release,
        stalled_rollback_takes_no_host_in_its_restart,
        rollback_resumes_once_its_first_host_is_repaired,
        fix_takes_the_value_that_it_needs,
    };
    rows[(world.options.seed - 1) % (sizeof rows / sizeof rows[0])]();
}
