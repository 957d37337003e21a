/* The scenario `settings-outages`: as `settings-rules`, for changes that meet an outage of a dependency. */
#include "chaos/sim/whole/bad_day/settings_steps.h"
#include "chaos/sim/whole/releases.h"
#include "chaos/sim/whole/scenarios.h"

/* A try that has begun in the outage says nothing, so one host tries once more. */
static void undo_to_revoked_password_while_all_are_down(void)
{
    open_with_settings(3);
    complete_value();
    day.values[1].flaw = FLAW_NEVER_UP;
    trouble_set_outage(OUTAGE_EXITS);
    pass_seconds(30);
    undo_value();
    pass_seconds(world_draw(10, 240));
    trouble_set_outage(OUTAGE_NONE);
    await_value(2, 2, 90);
    uint32_t stops = 0;
    for (uint32_t second = 0, before = count_on_value(2); second < 600; second++, pass_seconds(1)) {
        REQUIRE(count_on_value(2) >= 2 || second < 35, "rules", "two hosts are down for the undo");
        stops += count_on_value(2) < before;
        before = count_on_value(2);
    }
    REQUIRE(stops <= 1, "rules", "the undo has stopped a serving host %u times", stops);
    await_completed(2, 1);
    await_value(2, 3, 1);
}

static void outage_after_a_repair_keeps_the_password(void)
{
    open_with_settings(3);
    revoke_password(world_chance(50));
    set_value((struct sim_value){0}, 60);
    await_value(2, 3, 100);
    pass_seconds(world_draw(40, 70));
    fail_requests_everywhere(true);
    pass_seconds(world_draw(25, 200));
    fail_requests_everywhere(false);
    await_value(2, 3, 30);
    await_completed(2, 600);
}

static void expect_proof_on_one_host(void)
{
    for (uint32_t second = 0; second < 90; second++, pass_seconds(1))
        REQUIRE(count_on_value(2) <= 1, "rules", "%u hosts have the value without its proof",
                count_on_value(2));
    spoil_value(2);
    await_value(1, fleet.count, 75);
}

static void end_of_an_outage_hurries_no_host(void)
{
    const uint32_t second = world_draw(25, 55);
    open_with_settings(4);
    for (uint32_t now = 0; now <= 55; now++, pass_seconds(1)) {
        if (now == 0 || now == 45)
            fail_requests_everywhere(now == 0);
        if (now == second)
            set_value((struct sim_value){0}, 300);
    }
    expect_proof_on_one_host();
}

static void outage_in_the_proof_hurries_no_host(void)
{
    open_with_settings(4);
    set_value((struct sim_value){0}, 300);
    await_value(2, 1, 60);
    pass_seconds(20);
    have_outage(world_draw(5, 60));
    pass_seconds(60);
    expect_proof_on_one_host();
}

/* The outage ends as the first host starts, and has lasted on the others for long enough that they hurry. */
static void false_repair_is_taken_back(void)
{
    open_with_settings(4);
    fail_requests_everywhere(true);
    pass_seconds(45);
    set_value((struct sim_value){0}, 300);
    for (uint32_t second = 0; count_on_value(2) < fleet.count; second++, pass_seconds(1)) {
        REQUIRE(second < 100, "rules", "the repair doesn't hurry");
        for (uint32_t i = 0; i < fleet.count; i++)
            if (worker_value(WEB(i)) == 2 && fleet.hosts[i].failing_ms != 0)
                worker_fail_requests(WEB(i), false);
    }
    fail_requests_everywhere(false);
    pass_seconds(world_draw(20, 60));
    spoil_value(2);
    await_value(1, fleet.count, 180);
}

static void blip_in_a_rollback_spreads_no_settings(void)
{
    begin_beside_code(true);
    set_value((struct sim_value){0}, 300);
    await_value(2, 1, 60);
    pass_seconds(10);
    roll_back("");
    await_serving(1, 1, 1);
    day.values[1].is_outdated = true;
    AWAIT(starts[1] > fleet.count + 1, 2 * MINUTE_MS, "rules", "no second host goes back");
    pass_seconds(4);
    day.values[1].is_outdated = false;
    expect_proof_on_one_host();
}

static void first_host_that_is_cut_off_keeps_the_password(void)
{
    open_with_settings(3);
    set_value((struct sim_value){0}, 300);
    await_value(2, 1, 60);
    struct sim_program *first = WEB(__builtin_ctzll(tried[2]));
    pass_seconds(20);
    agent_disconnect(first->host, 15 * MINUTE_MS);
    spoil_value(1);
    AWAIT(worker_value(first) == 1, 7 * MINUTE_MS, "rules", "the host doesn't return");
    await_value(2, 1, 90);
}

static void sick_host_is_no_witness_before_its_rate(void)
{
    fleet.request_ms = 200;
    open_with_settings(2);
    worker_fail_requests(WEB(0), true);
    pass_seconds(60);
    set_value((struct sim_value){0}, 300);
    pass_seconds(300);
    REQUIRE(tried[2] == 1, "rules", "the last host that answers has been stopped");
}

static void rollback_delays_no_repair(void)
{
    begin_beside_code(true);
    revoke_password(false);
    set_value((struct sim_value){0}, 300);
    await_value(2, 1, 60);
    pass_seconds(world_draw(0, 3));
    roll_back("");
    await_value(2, 3, 100);
}

static void failed_restart_stays_stopped_after_a_repair(void)
{
    open_with_settings(3);
    day.values[1].is_outdated = true;
    (void)people_send("/v1/restarts/web", "{'reason': 'r', 'healthy_seconds': 5}");
    pass_seconds(30);
    set_value((struct sim_value){0}, 300);
    await_value(2, 1, 60);
    for (uint32_t second = 0; second < 200; second++, pass_seconds(1))
        REQUIRE(count_on_value(1) == 2, "rules", "the restart has continued with the revoked password");
}

static void roll_back_newest(void)
{
    const char *refusal = people_send(text_of("/v1/rollouts/h%u/recover", (uint32_t)fleet.shipped),
                                      "{'strategy': 'rollback', 'pace': 'staged', 'reason': 'r'}");
    REQUIRE(refusal == NULL, "rules", "the rollback is refused: %s", refusal);
}

/* Workers that run keep their connections, but none starts with the old password. */
static void settings_that_free_a_rollback_keep_their_proof(void)
{
    begin_beside_code(true);
    day.prove_seconds = 60;
    complete_release((struct sim_version){0});
    day.values[1].is_outdated = true;
    roll_back_newest();
    pass_seconds(world_draw(20, 60));
    set_value((struct sim_value){0}, 300);
    await_value(2, 1, 60);
    for (uint32_t second = 0; second < 280; second++, pass_seconds(1))
        REQUIRE(count_on_value(1) == 2, "rules", "a serving host has got the settings without their proof");
    await_serving(2, 3, 3);
    await_value(2, 3, 1);
}

static void begin_undo_that_hangs(void)
{
    open_with_settings(3);
    complete_value();
    day.values[1].hangs_ms = 15 * SECOND_MS;
    undo_value();
    await_value(1, 2, 60);
    AWAIT(count_serving(1) < 2, 2 * MINUTE_MS, "rules", "the workers don't hang");
    pass_seconds(8);
}

static void stopped_undo_sends_its_hosts_back(void)
{
    begin_undo_that_hangs();
    (void)people_send("/v1/restarts/web/stop", "{'reason': 'r'}");
    await_value(2, 3, 200);
}

static void running_undo_is_given_up_as_advised(void)
{
    begin_undo_that_hangs();
    REQUIRE(way_out_advises("settings undo web --revision 3"), "rules",
            "`status` doesn't say how to give the undo up");
    const char *refusal = people_send("/v1/settings/web/undo", "{'revision': 3, 'reason': 'r'}");
    REQUIRE(refusal == NULL, "rules", "the advice is refused: %s", refusal);
    await_value(2, 3, 45);
}

static void false_repair_of_down_hosts_is_taken_back(void)
{
    open_with_settings(4);
    revoke_password(true);
    set_value((struct sim_value){0}, 300);
    await_value(2, fleet.count, 100);
    day.values[1].is_outdated = false;
    pass_seconds(world_draw(20, 60));
    spoil_value(2);
    await_value(1, fleet.count, 180);
}

static void dead_host_is_no_better_peer(void)
{
    open_with_settings(3);
    agent_crash(&fleet.hosts[0], 20 * MINUTE_MS);
    fail_requests_everywhere(true);
    pass_seconds(world_draw(22, 30));
    day.values[1].fails_from_ms = world.now_ms;
    set_value((struct sim_value){0}, 300);
    pass_seconds(70);
    fail_requests_everywhere(false);
    pass_seconds(1);
    REQUIRE(worker_value(WEB(1)) == 2 || worker_value(WEB(2)) == 2, "rules",
            "no host has kept the only password that works");
    await_value(2, 2, 90);
}

static void undo_of_both_keeps_the_rollbacks_watch(void)
{
    begin_beside_code(true);
    day.prove_seconds = world_draw(45, 90);
    complete_release((struct sim_version){0});
    complete_value();
    day.versions[2].needs_value = world_chance(50);
    day.values[1].hangs_ms = 25 * SECOND_MS;
    roll_back_newest();
    pass_seconds(world_draw(1, 12));
    undo_value();
    for (uint32_t second = 0; second < 120; second++, pass_seconds(1))
        REQUIRE(count_on_value(2) >= 1 + (second < 45), "rules",
                "the old settings have spread without the rollback's watch");
}

/* Workers stay up with the revoked password, and the version that they have gone back to can't start with the new one. */
static void withdrawn_version_comes_back_with_the_password(void)
{
    open_with_settings(world_draw(3, 5));
    complete_release((struct sim_version){0});
    day.versions[1].needs_value = 1;
    revoke_password(false);
    roll_back("");
    pass_seconds(world_draw(30, 90));
    set_value((struct sim_value){0}, 15);
    pass_seconds(world_draw(60, 200));
    if (world_chance(50)) {
        (void)people_send("/v1/restarts/web/resume", "{'reason': 'r'}");
        pass_seconds(world_draw(30, 90));
    }
    const char *refusal = people_send(
        "/v1/rollouts", text_of("{'plan_id': 'again', 'artifact': {'name': 'web', 'version': '1.2'%s}, "
                                "'publish': true, 'stages': [{}], "
                                "'guard': {'prove_seconds': 20, 'canary': '%s', 'despite': ['withdrawn', "
                                "'settings']}, 'reason': 'r'}",
                                fleet_name_file(2), fleet.hosts[world_draw(0, fleet.count - 1)].name));
    REQUIRE(refusal == NULL, "rules", "the release is refused: %s", refusal);
    await_value(2, fleet.count, 600);
    await_completed(2, 600);
    await_serving(2, fleet.count, 1);
}

void play_settings_outages(void)
{
    static void (*const rows[])(void) = {
        undo_to_revoked_password_while_all_are_down,
        outage_after_a_repair_keeps_the_password,
        end_of_an_outage_hurries_no_host,
        outage_in_the_proof_hurries_no_host,
        false_repair_is_taken_back,
        blip_in_a_rollback_spreads_no_settings,
        first_host_that_is_cut_off_keeps_the_password,
        sick_host_is_no_witness_before_its_rate,
        rollback_delays_no_repair,
        failed_restart_stays_stopped_after_a_repair,
        settings_that_free_a_rollback_keep_their_proof,
        stopped_undo_sends_its_hosts_back,
        running_undo_is_given_up_as_advised,
        false_repair_of_down_hosts_is_taken_back,
        dead_host_is_no_better_peer,
        undo_of_both_keeps_the_rollbacks_watch,
        withdrawn_version_comes_back_with_the_password,
    };
    rows[(world.options.seed - 1) % (sizeof rows / sizeof rows[0])]();
}
