/* The scenario `rules`: seed N plays row N, a situation in which a host needs a way up, a worker fails its requests or has no rate yet,
 * or a failure may have an excuse. The checks of a sick day apply throughout. */
#include <stdlib.h>
#include <string.h>

#include "chaos/sim/whole/bad_day/rule_steps.h"
#include "chaos/sim/whole/releases.h"
#include "chaos/sim/whole/scenarios.h"
#include "fsm/rollout/gates/guard.h"

/* 1.2 has completed, and 1.1 no longer starts. The operator undoes it while the database is away. */
static void undo_in_outage(struct sim_version version, const char *more)
{
    open_fleet(3);
    complete_release(version);
    day.versions[1].is_outdated = true;
    trouble_set_outage(OUTAGE_EXITS);
    pass_seconds(10);
    roll_back(more);
    starts[2] = 0;
    have_outage(30);
}

/* --- a way up --- */

static void person_undoes_a_good_version(void)
{
    undo_in_outage((struct sim_version){.has_apply = true}, "");
    await_serving(2, 3, 10);
}

static void restored_data_keeps_a_version_away(void)
{
    undo_in_outage((struct sim_version){.has_before = true, .has_apply = true}, "");
    pass_seconds(900);
    REQUIRE(starts[1] > 0 && starts[2] == 0, "rules", "a host has returned to 1.2 with the data of 1.1");
}

static void final_version_never_starts_again(void)
{
    undo_in_outage((struct sim_version){0}, ", 'final': true");
    pass_seconds(600);
    (void)people_release((struct sim_version){.flaw = FLAW_NO_START}, true);
    pass_seconds(600);
    REQUIRE(starts[1] > 0 && starts[3] > 0 && starts[2] == 0, "rules", "a host has returned to 1.2");
}

static void final_comes_later(void)
{
    person_undoes_a_good_version();
    roll_back(", 'final': true");
    starts[1] = starts[2] = 0;
    pass_seconds(600);
    REQUIRE(starts[1] > 0 && starts[2] == 0, "rules", "no host has left 1.2, or one has returned to it");
}

static void failed_fix_returns_to_no_final_version(void)
{
    open_fleet(2);
    complete_release((struct sim_version){0});
    (void)people_release((struct sim_version){0}, true);
    await_serving(3, 1, 2);
    struct sim_program *canary = WEB(fleet_number(WEB(0)->link.version) == 3 ? 0 : 1);
    roll_back(", 'final': true");
    starts[2] = 0;
    for (uint32_t second = 0; second < 40 && fleet_number(canary->link.version) == 3;
         second++, pass_seconds(1))
        if (worker_serves(canary))
            worker_crash(canary);
    await_serving(1, 2, 5);
    REQUIRE(starts[2] == 0, "rules", "the canary has returned to 1.2");
}

static void rescued_host_keeps_its_version(void)
{
    person_undoes_a_good_version();
    pass_seconds(120);
    starts[1] = 0;
    EACH_HOST (host) {
        trouble_reboot_machine(host);
        pass_seconds(90);
        drains_take_host(host);
        REQUIRE(host->leave != LEAVE_NONE, "rules", "%s can't be drained", host->name);
        drains_end();
        pass_seconds(90);
    }
    REQUIRE(starts[1] == 0 && count_serving(2) == 3, "rules", "a host was sent to 1.1 again");
}

static void kept_version_goes_to_hosts_that_never_had_it(void)
{
    open_fleet(3);
    (void)people_release((struct sim_version){0}, true);
    await_serving(2, 1, 2);
    day.versions[0].is_outdated = day.versions[1].is_outdated = true;
    pass_seconds(2);
    roll_back("");
    have_outage(20);
    pass_seconds(180);
    roll_back(", 'policy': 'keep'");
    fleet.starts_empty = true;
    fleet_add_host();
    await_serving(2, 4, 15);
}

static void broken_host_tries_less_and_less(void)
{
    undo_in_outage((struct sim_version){0}, "");
    EACH_HOST (host)
        host->broken_below = DAY_VERSIONS_MAX;
    pass_seconds(1800);
    starts[2] = 0;
    pass_seconds(1800);
    REQUIRE(starts[2] > 0 && starts[2] <= 3ull * fleet.count, "rules",
            "hosts have tried 1.2 %u times in half an hour", (uint32_t)starts[2]);
}

static void outage_after_a_release_starts_no_older_version(void)
{
    open_fleet(3);
    complete_release((struct sim_version){0});
    starts[1] = 0;
    have_outage(600);
    await_serving(2, 3, 2);
    REQUIRE(starts[1] == 0, "rules", "a host has gone back to 1.1");
}

/* --- witnesses --- */

static void fail_on_all_but_the_first(void)
{
    open_fleet(3);
    worker_fail_requests(WEB(1), true);
    worker_fail_requests(WEB(2), true);
    pass_seconds(45);
}

static void expect_failing_host_first(void)
{
    pass_seconds(60);
    REQUIRE(first_stopped != NULL && first_stopped != fleet.hosts, "rules", "no failing host went first");
}

static void restart_begins_with_a_failing_host(void)
{
    fail_on_all_but_the_first();
    people_restart();
    expect_failing_host_first();
}

static void release_begins_with_a_failing_host(void)
{
    fail_on_all_but_the_first();
    (void)people_release((struct sim_version){0}, true);
    expect_failing_host_first();
}

static void stalled_undo_continues_when_its_host_answers(void)
{
    open_fleet(3);
    complete_release((struct sim_version){0});
    fleet.poisons_workers = true;
    roll_back("");
    pass_seconds(200);
    REQUIRE(count_serving(2) == 2 && way_out_advises("--despite down"), "rules", "the undo hasn't stalled");
    fleet.poisons_workers = false;
    EACH_HOST (host)
        if (host->programs[PROGRAM_WEB].keeper.is_poisoned)
            worker_crash(&host->programs[PROGRAM_WEB]);
    await_serving(1, 3, 3);
}

static void undo_that_fails_more_stops_spreading(void)
{
    open_fleet(3);
    complete_release((struct sim_version){0});
    day.versions[2].flaw = FLAW_ERRORS;
    EACH_HOST (host)
        host->programs[PROGRAM_WEB].keeper.has_errors = true;
    pass_seconds(60);
    roll_back("");
    AWAIT(first_stopped != NULL, MINUTE_MS, "rules", "no host goes back");
    worker_fail_requests(WEB(first_stopped - fleet.hosts), true);
    pass_seconds(200);
    REQUIRE(count_serving(2) == 2, "rules", "the undo has spread");
}

static void shared_errors_stop_no_undo(void)
{
    open_fleet(3);
    complete_release((struct sim_version){0});
    roll_back("");
    EACH_HOST (host)
        worker_fail_requests(&host->programs[PROGRAM_WEB], true);
    await_serving(1, 3, 3);
}

static void lose_second_host_for_a_while(void)
{
    open_fleet(2);
    agent_crash(&fleet.hosts[1], 3 * MINUTE_MS);
    worker_kill(WEB(1));
}

static void release_waits_for_a_rebooting_host(void)
{
    lose_second_host_for_a_while();
    (void)people_release((struct sim_version){0}, true);
    await_serving(2, 2, 6);
}

static void restart_waits_for_a_rebooting_host(void)
{
    lose_second_host_for_a_while();
    people_restart();
    pass_seconds(170);
    REQUIRE(first_stopped == NULL, "rules", "the last host was restarted");
    const uint64_t waited_ms = world.now_ms;
    pass_seconds(90);
    REQUIRE(worker_serves(WEB(0)) && WEB(0)->keeper.status.began_ms > waited_ms, "rules",
            "the restart hasn't continued");
}

static void strangers_slow_start_holds_up_no_rollback(void)
{
    open_fleet(2);
    complete_release((struct sim_version){0});
    install_app();
    day.versions[0].start_ms = day.versions[0].start_within_ms =
        10 * MINUTE_MS; /* `app` has the traits of 1.0 */
    (void)people_send("/v1/restarts/app", "{'reason': 'r'}");
    pass_seconds(10);
    roll_back("");
    await_serving(1, 2, 2);
}

static void lose_app_on_one_of_two_hosts(void)
{
    open_fleet(2);
    install_app();
    program_set_unhealthy(&fleet.hosts[1].programs[PROGRAM_APP], true);
    pass_seconds(30);
}

static void stranger_that_is_down_holds_up_nothing(void)
{
    lose_app_on_one_of_two_hosts();
    complete_release((struct sim_version){0});
}

static void declared_neighbour_does(void)
{
    fleet.app_needs_web = true;
    lose_app_on_one_of_two_hosts();
    (void)people_release((struct sim_version){0}, true);
    pass_seconds(300);
    REQUIRE(fleet_number(WEB(0)->link.version) == 1, "rules", "the last host of the app has switched");
}

/* --- excuses --- */

static void hang_after_an_outage_is_rolled_back(void)
{
    open_fleet(2);
    have_outage(20);
    await_serving(1, 2, 2);
    pass_seconds(25);
    (void)people_release((struct sim_version){0}, true);
    await_serving(2, 1, 2);
    pass_seconds(2);
    program_set_unhealthy(WEB(fleet_number(WEB(0)->link.version) == 2 ? 0 : 1), true);
    await_serving(1, 2, 3);
    expect_outcome(2, "rolled_back");
}

static void outage_fails_no_migration(void)
{
    open_fleet(3);
    (void)people_release((struct sim_version){.has_before = true}, true);
    await_serving(2, 1, 2);
    day.versions[0].is_outdated = day.versions[1].is_outdated = true;
    pass_seconds(2);
    have_outage(15);
    await_serving(2, 1, 3);
    pass_seconds(60);
    way_out_follow_status();
    await_serving(2, 3, 5);
}

/* --- overwhelming evidence --- */

/* @return the canary of a release with the default proof time. Its old worker is stopping */
static struct sim_program *begin_long_proof(uint32_t hosts)
{
    fleet.reports_usage = true;
    open_fleet(hosts);
    day.prove_seconds = 300;
    (void)people_release((struct sim_version){0}, true);
    AWAIT(first_stopped != NULL, MINUTE_MS, "rules", "no canary begins");
    return WEB(first_stopped - fleet.hosts);
}

static bool has_version(const struct sim_program *program, uint32_t version)
{
    return fleet_number(program->link.version) == version;
}

static void expect_quick_return(uint32_t hosts)
{
    struct sim_program *canary = begin_long_proof(hosts);
    worker_fail_requests(canary, true);
    await_serving(2, 1, 1);
    for (uint32_t second = 0; !(has_version(canary, 1) && worker_serves(canary)); second++, pass_seconds(1)) {
        REQUIRE(second < 45, "rules", "the canary has failed all its requests for 45 s");
        if (has_version(canary, 1))
            worker_fail_requests(canary, false);
    }
    worker_fail_requests(canary, false);
    expect_outcome(2, "rolled_back");
    char *plan = json_dumps(world_do("GET", "/v1/rollouts/h2?nodes=false", NULL), 0);
    REQUIRE(strstr(plan, "warm_up") != NULL, "rules", "the reason doesn't name warm_up: %s", plan);
    free(plan);
}

static void canary_that_fails_everything_returns(void)
{
    expect_quick_return(3);
}

static void lone_host_that_fails_everything_returns(void)
{
    expect_quick_return(1);
}

static void canary_returns_although_agents_send_no_windows(void)
{
    fleet.sends_no_windows = true;
    expect_quick_return(3);
}

static void expect_no_rollback(void)
{
    pass_seconds(60);
    REQUIRE(!has_ended(2), "rules", "the release was rolled back");
}

/* The blip is that of tools/zoo: a tenth of a period, after four tenths. */
static void blip_is_spared(void)
{
    struct sim_program *canary = begin_long_proof(1);
    await_serving(2, 1, 1);
    pass_seconds(120);
    worker_fail_requests(canary, true);
    pass_seconds(30);
    worker_fail_requests(canary, false);
    expect_no_rollback();
}

static void ten_bad_seconds_at_the_start_are_spared(void)
{
    struct sim_program *canary = begin_long_proof(1);
    worker_fail_requests(canary, true);
    AWAIT(has_version(canary, 2) && canary->keeper.status.worker != 0, MINUTE_MS, "rules",
          "1.2 doesn't start");
    pass_seconds(10);
    worker_fail_requests(canary, false);
    expect_no_rollback();
}

static void shared_outage_from_the_switch_on_is_spared(void)
{
    (void)begin_long_proof(3);
    fail_requests_everywhere(true);
    pass_seconds(90);
    fail_requests_everywhere(false);
    expect_no_rollback();
}

static void expect_no_hold(void)
{
    struct plan plan;
    SCOPED_ARENA(arena, FLEET_ARENA);
    truth_update();
    if (fleet_plan(reference_view(), 2, &arena, &plan))
        REQUIRE(guard_find_wait(&plan) == NULL, "rules", "the release waits: %s", guard_find_wait(&plan));
}

/* As `outage-fails-probes` of tools/zoo. A command that follows the release ends at the shortest hold. */
static void outage_that_fails_probes_holds_no_release(void)
{
    struct sim_program *canary = begin_long_proof(4);
    pass_seconds(world_draw(40, 100));
    world.after_alarm = expect_no_hold;
    trouble_set_outage(OUTAGE_PROBES);
    pass_seconds(world_draw(125, 175));
    program_set_unhealthy(canary, true); /* its next probe comes after those of the others */
    trouble_set_outage(OUTAGE_NONE);
    pass_seconds(world_draw(1, 10));
    program_set_unhealthy(canary, false);
    expect_outcome(2, "completed");
}

static void status_follows_the_end_of_an_outage(void)
{
    const bool is_undone = world_chance(50);
    const char *words = is_undone ? "of requests still fail" : "began to fail";
    fleet.reports_usage = true;
    open_fleet(3);
    day.prove_seconds = 60;
    complete_release((struct sim_version){0});
    fail_requests_everywhere(true);
    if (is_undone)
        roll_back("");
    for (uint32_t second = 0; !way_out_advises(words); second++, pass_seconds(1))
        REQUIRE(second < 400, "rules", "`status` doesn't say \"%s\"", words);
    fail_requests_everywhere(false);
    for (uint32_t second = 0; way_out_advises("fails too many requests"); second++, pass_seconds(1))
        REQUIRE(second < 65, "rules", "`status` still shows failing workers");
    REQUIRE(!way_out_advises(words), "rules", "all hosts answer their requests, and `status` says \"%s\"",
            words);
}

/* Idle hosts report every 30 s, so most checks have no requests of theirs. */
static void shared_outage_is_spared_by_a_short_proof(void)
{
    fleet.reports_usage = true;
    open_fleet(4);
    day.prove_seconds = world_draw(40, 60);
    (void)people_release((struct sim_version){0}, true);
    await_serving(2, 1, 1);
    pass_seconds(world_draw(12, 25));
    fail_requests_everywhere(true);
    pass_seconds(100);
    fail_requests_everywhere(false);
    expect_outcome(2, "completed");
}

/* --- unrated workers --- */

/* A new worker has its twentieth request after 40 s. */
static void open_quiet_fleet(void)
{
    fleet.request_ms = 2000;
    open_fleet(2);
    complete_release((struct sim_version){0});
}

static void unrated_canary_is_not_proven(void)
{
    open_quiet_fleet();
    (void)people_release((struct sim_version){0}, true);
    await_serving(3, 1, 1);
    const struct sim_program *canary = WEB(first_stopped - fleet.hosts);
    while (worker_sample(canary).counted.requests < 20) {
        REQUIRE(count_serving(2) == 1, "rules", "the release has left a canary that has no error rate");
        pass_seconds(1);
    }
    pass_seconds(15);
    REQUIRE(count_serving(2) == 0, "rules", "the release still waits for a canary that has its rate");
}

static void undo_waits_for_the_rate_of_its_first_host(void)
{
    open_quiet_fleet();
    roll_back("");
    AWAIT(first_stopped != NULL, MINUTE_MS, "rules", "no host goes back");
    worker_fail_requests(WEB(first_stopped - fleet.hosts), true);
    pass_seconds(200);
    REQUIRE(count_serving(2) == 1, "rules", "the undo has spread");
}

static void undo_is_not_green_before_its_last_rate(void)
{
    open_quiet_fleet();
    roll_back("");
    await_serving(1, 1, 1);
    struct sim_program *last = WEB(first_stopped == fleet.hosts);
    AWAIT(!worker_serves(last), MINUTE_MS, "rules", "the last host doesn't go back");
    worker_fail_requests(last, true);
    const char *outcome = "";
    for (uint32_t second = 0; *outcome == '\0' && second < 200; second++) {
        pass_seconds(1);
        outcome = member_text(
            world_do("GET", text_of("/v1/rollouts/h2?nodes=false&asked_ms=%u", second % 60 * 1000), NULL),
            "outcome");
    }
    REQUIRE(strcmp(outcome, "failed") == 0, "rules", "the wait ends with \"%s\"", outcome);
}

static void undo_is_not_green_although_agents_send_no_windows(void)
{
    fleet.sends_no_windows = true;
    undo_is_not_green_before_its_last_rate();
}

/* --- versions that have served, and that no plan brings next --- */

static void version_that_served_unseen_is_a_way_up(void)
{
    open_fleet(3);
    (void)people_release((struct sim_version){.start_ms = 5 * SECOND_MS}, true);
    await_serving(2, 1, 1);
    struct sim_program *next = WEB(first_stopped == fleet.hosts ? 1 : 0);
    AWAIT(fleet_number(next->link.version) == 2, 2 * MINUTE_MS, "rules", "the next host doesn't switch");
    pass_seconds(2);
    agent_disconnect(next->host, 2 * MINUTE_MS);
    AWAIT(worker_serves(next), MINUTE_MS, "rules", "the version doesn't come up");
    day.versions[1].is_outdated = true;
    roll_back("");
    pass_seconds(10);
    have_outage(30);
    pass_seconds(2 * 60);
    day.ignores_failures = true;
    (void)people_release((struct sim_version){.flaw = FLAW_NO_START}, true);
    AWAIT(worker_serves(next), 20 * MINUTE_MS, "rules",
          "the host doesn't try the version that has served on it");
}

static void earlier_open_version_is_a_way_up(void)
{
    open_fleet(1);
    day.prove_seconds = 300;
    (void)people_release((struct sim_version){0}, true);
    await_serving(2, 1, 1);
    day.versions[1].is_outdated = true;
    trouble_set_outage(OUTAGE_EXITS);
    pass_seconds(30);
    (void)people_release((struct sim_version){.flaw = FLAW_NO_START}, true);
    pass_seconds(60);
    trouble_set_outage(OUTAGE_NONE);
    await_serving(2, 1, 10);
}

static void acknowledgement_hides_no_failed_host(void)
{
    open_fleet(3);
    (void)people_release((struct sim_version){0}, true);
    await_serving(2, 1, 1);
    fleet.hosts[first_stopped == &fleet.hosts[2] ? 1 : 2].is_disk_full = true;
    await_serving(2, 2, 2);
    pass_seconds(60);
    const char *refusal = people_send("/v1/monitors/h2/acknowledge", "{'reason': 'r'}");
    REQUIRE(refusal == NULL, "rules", "the acknowledgement is refused: %s", refusal);
    expect_outcome(2, "completed");
    REQUIRE(way_out_advises("rollout retry h2"), "rules",
            "`status` doesn't show the host that lacks the version");
}

void play_rules(void)
{
    static void (*const rows[])(void) = {
        person_undoes_a_good_version,
        restored_data_keeps_a_version_away,
        final_version_never_starts_again,
        final_comes_later,
        rescued_host_keeps_its_version,
        kept_version_goes_to_hosts_that_never_had_it,
        broken_host_tries_less_and_less,
        outage_after_a_release_starts_no_older_version,
        restart_begins_with_a_failing_host,
        release_begins_with_a_failing_host,
        stalled_undo_continues_when_its_host_answers,
        shared_errors_stop_no_undo,
        release_waits_for_a_rebooting_host,
        restart_waits_for_a_rebooting_host,
        stranger_that_is_down_holds_up_nothing,
        declared_neighbour_does,
        strangers_slow_start_holds_up_no_rollback,
        hang_after_an_outage_is_rolled_back,
        outage_fails_no_migration,
        failed_fix_returns_to_no_final_version,
        undo_that_fails_more_stops_spreading,
        canary_that_fails_everything_returns,
        lone_host_that_fails_everything_returns,
        blip_is_spared,
        ten_bad_seconds_at_the_start_are_spared,
        shared_outage_from_the_switch_on_is_spared,
        unrated_canary_is_not_proven,
        undo_waits_for_the_rate_of_its_first_host,
        undo_is_not_green_before_its_last_rate,
        canary_returns_although_agents_send_no_windows,
        undo_is_not_green_although_agents_send_no_windows,
        version_that_served_unseen_is_a_way_up,
        earlier_open_version_is_a_way_up,
        acknowledgement_hides_no_failed_host,
        outage_that_fails_probes_holds_no_release,
        status_follows_the_end_of_an_outage,
        shared_outage_is_spared_by_a_short_proof,
    };
    rows[(world.options.seed - 1) % (sizeof rows / sizeof rows[0])]();
}
