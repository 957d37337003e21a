/* Goal: each condition holds when it should and reads as it should, the same in the list, on a plan's page and in an alert.
 * Method: commands bring a state about; the last test fails if a row of the table was never seen, or isn't in the manual. */
#include "support/attention_fixture.h"
#include "support/judging_cases.h"
#include "support/maintenance_cases.h"
#include "support/node_cases.h"
#include "support/policy_cases.h"
#include "support/recovery_cases.h"
#include "support/settings_cases.h"
#include "support/stall_cases.h"

/* --- plans with hosts --- */

static void release_goes_its_way(void **state)
{
    struct fixture *self = *state;
    struct fleet fleet;
    fleet_start(&fleet, self);
    assert_done(run(
        self, "rollout.create",
        "{\"plan_id\": \"p\", \"artifact\": {\"name\": \"web\", \"version\": \"2\"}, \"reason\": \"new "
        "cart\", "
        "\"start_at\": \"2026-01-01T00:10:00Z\", \"stages\": [{\"stage_id\": \"all\", \"gates\": [{\"kind\": "
        "\"time_soak\", \"seconds\": 600}, {\"kind\": \"manual\"}]}]}"));
    assert_plan("null: web 2 is a draft | oncall@example.com: new cart.");
    assert_done(verb(self, "publish"));
    assert_plan("null: web 2 starts at 2026-01-01 00:10:00Z | oncall@example.com: new cart.");
    pass_time(self, 10 * MINUTE_MS);
    tick(self);
    fleet_settle(&fleet);
    assert_plan("null: web 2 is on its way: 8 hosts run it | Stage all waits for time_soak (soaked 0 of 600 "
                "s) manual "
                "(waits for approval).");
    assert_string_equal(answer_at(self, "basis"),
                        "3 of 3 nodes and 8 of 8 hosts answer. 1 release is under way.");
    assert_in_range(holds_until_ms - self->log->wall_ms, 9 * MINUTE_MS, 10 * MINUTE_MS + 1000);
    self->log->wall_ms = holds_until_ms; /* nothing is written when the soak ends */
    assert_plan(
        "waits: web 2 waits for approval of stage all, on 8 hosts so far | oncall@example.com: new cart.");
    assert_string_equal(answer_at(self, "verdict"), "No problems");
    assert_done(verb(self, "pause"));
    assert_plan("waits: web 2 is paused on 8 hosts | oncall@example.com: because.");
    assert_string_equal(alert_says(self, "rollout_stage", "p/all"),
                        "web 2 is paused on 8 hosts. oncall@example.com: because.");
    assert_string_equal(alert_says(self, "rollout_plan", "gone"), "nothing");
    assert_string_equal(alert_says(self, "host", "p"), "nothing");
    assert_done(verb(self, "resume"));
    assert_done(approve(self, "all"));
    fleet_prove(&fleet);
    assert_plan("null: web 2 is on 8 hosts | oncall@example.com: new cart.");
    assert_done(verb(self, "halt"));
    assert_plan("waits: web 2 is halted on 8 hosts | oncall@example.com: because.");
    publish(self, "q", "3", "2", OPEN);
    fleet_prove(&fleet);
    assert_plan("null: web 2 is completed, and no host runs it now | oncall@example.com: new cart.");
}

static void version_that_does_not_start_waits_until_someone_decides(void **state)
{
    struct fixture *self = *state;
    struct fleet fleet;
    fleet_start(&fleet, self);
    fleet.broken = "2";
    publish(self, "p", "2", "1", HEALTH);
    fleet_settle(&fleet);
    assert_plan("waits: web 2 doesn't start on 8 of 8 hosts | They still run 1. h0: it didn't come up.");
    assert_string_equal(answer_at(self, "counts"), "{\"harm\":0,\"waits\":1,\"held\":0}");
    assert_done(recover(self, "skip_failed"));
    fleet_settle(&fleet);
    assert_string_equal(page_at(self, "condition"), "approval");
    assert_done(verb(self, "cancel"));
    assert_plan("null: web 2 was cancelled | oncall@example.com: because.");
}

static void host_that_left_the_version_by_hand_lacks_it(void **state)
{
    struct fixture *self = *state;
    struct fleet fleet;
    fleet_start(&fleet, self);
    publish(self, "p", "2", "1", OPEN);
    fleet_prove(&fleet);
    fleet.hosts[4].by_hand = true;
    snprintf(fleet.hosts[4].version, sizeof fleet.hosts[4].version, "1");
    fleet_settle(&fleet);
    assert_plan("waits: web 2 is missing on 1 of 8 hosts | h4: it was changed on the host.");
}

static void rollback_is_a_problem_until_the_last_host_is_back(void **state)
{
    struct fixture *self = *state;
    struct fleet fleet;
    fleet_start(&fleet, self);
    publish(self, "p", "2", "1", MANUAL);
    fleet_settle(&fleet);
    act(self, "p", "rollout.recover", ROLLBACK);
    assert_plan("harm: web 2 is being rolled back: 8 of 8 hosts still run it | oncall@example.com: r.");
    fleet.hosts[2].silent = true;
    fleet_settle(&fleet);
    assert_plan("harm: web 2 is being rolled back: 1 of 8 hosts still runs it | oncall@example.com: r.");
    publish(self, "other", "3", "1",
            "[{\"stage_id\": \"one\", \"target\": {\"nodes\": [\"h7\"]}}]"); /* it isn't the newest */
    fleet.hosts[2].silent = false;
    fleet.broken = "1";
    fleet_settle(&fleet);
    assert_plan("harm: web 2 could not be rolled back on 1 of 8 hosts | h2: it didn't come up. Repeat the "
                "rollback to try again.");
    assert_string_equal(answer_at(self, "verdict"), "1 problem");
    fleet.broken = NULL;
    act(self, "p", "rollout.recover", ROLLBACK);
    fleet_settle(&fleet);
    assert_plan(
        "null: web 2 was rolled back by oncall@example.com; 8 hosts went back to 1 | oncall@example.com: r.");
}

static void rollback_that_leaves_hosts_where_they_are(void **state)
{
    struct fixture *self = *state;
    struct fleet fleet = (struct fleet){.fixture = self};
    for (uint32_t i = 0; i < 8; i++) /* no other version is known of them */
        (void)fleet_add(&fleet, arena_printf(&self->arena, "h%u", i), "2");
    fleet_settle(&fleet);
    publish(self, "p", "2", NULL, MANUAL);
    fleet_settle(&fleet);
    act(self, "p", "rollout.recover", ROLLBACK);
    fleet_settle(&fleet);
    assert_plan(
        "harm: web 2 was rolled back, but 8 hosts still run it | Its release names no previous version. "
        "Publish a version "
        "that works.");
    publish(self, "q", "3", "2", MANUAL);
    fleet_settle(&fleet);
    assert_plan(
        "null: web 2 was rolled back by oncall@example.com; no host runs it | oncall@example.com: r.");
    act(self, "q", "rollout.recover", ROLLBACK ", \"policy\": \"keep\"");
    fleet_settle(&fleet);
    assert_string_equal(plan_says(self, "q"), "null: web 3 was rolled back by oncall@example.com; 8 hosts "
                                              "keep it, as asked | oncall@example.com: r.");
    publish(self, "r", "2", "3", MANUAL);
    fleet_settle(&fleet);
    assert_plan("null: web 2 was rolled back by oncall@example.com; r has released it again | "
                "oncall@example.com: r.");
}

static void cancelled_plan_names_a_host_that_was_switching(void **state)
{
    struct fixture *self = *state;
    struct fleet fleet;
    fleet_start(&fleet, self);
    publish(self, "p", "2", "1",
            "[{\"stage_id\": \"all\", \"max_parallel\": 8, \"gates\": [{\"kind\": \"manual\"}]}]");
    while (next_deadline(self) == FSM_DEADLINE_SWEEP)
        tick(self);
    fleet.hosts[1].unhealthy = true; /* it has stopped the old worker */
    (void)fleet_sync(&fleet, &fleet.hosts[1]);
    fleet.hosts[1].silent = true;
    assert_done(verb(self, "cancel"));
    fleet_settle(&fleet);
    assert_plan("null: web 2 was cancelled, but may still run on h1 | It was switching at the time, and "
                "hasn't reported a version since. oncall@example.com: because.");
}

static void release_stands_still(void **state)
{
    struct fixture *self = *state;
    struct fleet fleet;
    fleet_start(&fleet, self);
    fleet.hosts[0].silent = true;
    assert_done(run(self, "host.silent", "{\"hosts\": [\"h0\"]}"));
    publish(self, "p", "2", "1", HEALTH);
    fleet_prove(&fleet);
    assert_string_equal(page_at(self, "condition"), "under_way");
    pass_time(self, HOUR_MS);
    tick(self);
    assert_plan("waits: web 2 is stuck in stage all, on 7 hosts so far | Stage all waits for health (7 nodes "
                "activated, 0 "
                "failed, 1 have not answered).");
    publish(self, "twin", "2", "1", "[{\"stage_id\": \"one\", \"target\": {\"nodes\": [\"elsewhere\"]}}]");
    act(self, "twin", "rollout.recover", ROLLBACK);
    assert_plan("waits: web 2 is held back: another release of this version was rolled back | It runs on 7 "
                "hosts. Retry it to "
                "continue, or roll it back.");
}

static void fail_with(struct fixture *self, unsigned number, const char *detail)
{
    assert_done(run(self, "rollout.node",
                    "{\"plan_id\": \"p\", \"node_id\": \"e%02u\", \"state\": \"failed\", \"detail\": \"%s\"}",
                    number, detail));
}

static void failures_are_grouped_by_their_reason(void **state)
{
    struct fixture *self = *state;
    publish(self, "p", "2", "1", MANUAL);
    assert_string_equal(page_at(self, "failures"), "[]");
    for (unsigned i = 0; i < 12; i++)
        fail_with(self, i,
                  arena_printf(&self->arena, "it ended; last lines:\\nstarting\\nno table \\u001b%u\\n", i));
    assert_plan("waits: web 2 doesn't start on 12 of 12 hosts | e00: it ended: no table ?0.");
    for (unsigned i = 12; i < 40; i++)
        fail_with(self, i, arena_printf(&self->arena, "reason %u", i));
    assert_string_equal(page_at(self, "failures.0.detail"), "it ended");
    assert_string_equal(page_at(self, "failures.0.output"), "starting\nno table \0330\n");
    assert_string_equal(page_at(self, "failures.0.hosts"), "12");
    assert_string_equal(page_at(self, "failures.0.names.9"), "e09");
    assert_string_equal(page_at(self, "failures.0.names.10"), "missing");
    assert_string_equal(page_at(self, "failures.20.hosts"), "9");
    assert_done(report(self, "e99", "activated"));
    fail_with(self, 99, "out of memory");
    assert_plan("harm: web 2 fails on 1 of 41 hosts | e99: out of memory.");
    assert_string_equal(page_at(self, "undo"), "true");
}

static void first_release_that_has_completed_offers_no_rollback(void **state)
{
    struct fixture *self = *state;
    publish(self, "p", "2", NULL, MANUAL);
    assert_done(report(self, "e01", "activated"));
    assert_done(report(self, "e02", "activated"));
    assert_string_equal(page_at(self, "actions.0"), "rollback"); /* it would stop the rollout */
    assert_done(approve(self, "all"));
    fail_with(self, 2, "out of memory");
    assert_string_equal(page_at(self, "phase"), "completed");
    assert_string_equal(page_at(self, "condition"), "fails");
    assert_string_equal(page_at(self, "undo"), "false");
    assert_string_not_equal(page_at(self, "actions.0"), "rollback");
}

/* --- monitors --- */

static void watch_with(struct fixture *self, const char *settings)
{
    assert_done(run(self, "rollout.create",
                    "{\"plan_id\": \"p\", \"artifact\": {\"name\": \"web\", \"version\": \"2\", "
                    "\"previous_version\": \"1\"}, "
                    "\"stages\": " MANUAL ", \"publish\": true, \"monitor\": {}}"));
    assert_done(report(self, "e1", "activated"));
    assert_done(run(self, "monitor.start",
                    "{\"plan_id\": \"p\", \"stage_id\": \"all\", \"settings\": {\"interval_ms\": 1000, "
                    "\"fast_interval_ms\": 1000, "
                    "\"error_rate_bps\": 2000, \"degraded_bps\": 1000, %s}}",
                    settings));
    checks = 0;
}

/* One a second. */
static void check(struct fixture *self, unsigned count, const char *sums)
{
    for (unsigned i = 0; i < count; i++) {
        assert_done(run(self, "monitor.check",
                        "{\"plan_id\": \"p\", \"watch\": 1, \"number\": %u, \"sums\": {\"hosts\": 1, %s}}",
                        ++checks, sums));
        pass_time(self, 1000);
    }
}

/* Its window has five checks, so the monitor itself has forgotten the bad ones after five seconds. */
static void problem_stays_for_a_minute_after_the_last_bad_check(void **state)
{
    struct fixture *self = *state;
    watch_with(self, "\"watch_ms\": 3600000");
    check(self, 7, GOOD);
    assert_string_equal(page_at(self, "condition"), "under_way");
    check(self, 5, BAD);
    assert_plan("harm: web 2 answers 14 % of its requests with errors | It runs on 1 host. Its monitor rolls "
                "it back above 20 %.");
    const char *since = page_at(self, "since");
    assert_string_not_equal(since, "null");
    check(self, 30, GOOD);
    assert_plan("harm: web 2 had bad health checks less than a minute ago | It runs on 1 host. 0 of 5 checks "
                "failed; error rate "
                "11.2%.");
    check(self, 5, BAD);
    assert_string_equal(page_at(self, "since"), since);
    for (unsigned second = 0; second < 60; second++) {
        check(self, 1, GOOD);
        assert_string_equal(page_at(self, "rank"), "harm");
    }
    assert_string_equal(answer_at(self, "verdict"), "1 problem");
    assert_int_equal(holds_until_ms, self->log->wall_ms + 1000);
    pass_time(self, 1000);
    assert_string_equal(answer_at(self, "verdict"), "No problems");
    check(self, 5, BAD);
    assert_string_not_equal(page_at(self, "since"), since);
    assert_done(verb(self, "halt"));
    pass_time(self, HOUR_MS);
    assert_plan("harm: web 2 was stopped after a bad health check, and still runs on 1 host | Its monitor no "
                "longer checks it. 0 of "
                "5 checks failed; error rate 14.0%.");
}

static void failing_probes_end_in_an_escalation(void **state)
{
    struct fixture *self = *state;
    watch_with(self, "\"watch_ms\": 3600000");
    check(self, 1, SICK);
    assert_plan("harm: web 2 has bad health checks | It runs on 1 host. 1 of 1 checks failed; error rate "
                "unknown, without "
                "requests.");
    check(self, 2, SICK);
    assert_plan("harm: web 2 was paused by its monitor, and still runs on 1 host | Failures in a row: 2 or "
                "more (e1: the probe "
                "failed).");
}

static void monitor_rolls_back(void **state)
{
    struct fixture *self = *state;
    watch_with(self, "\"watch_ms\": 3600000");
    for (unsigned i = 0; i < 5; i++) {
        assert_done(fixture_run_as(
            self, "monitor.check", "system", "",
            arena_printf(&self->arena,
                         "{\"plan_id\": \"p\", \"watch\": 1, \"number\": %u, \"sums\": {\"hosts\": 1, "
                         "\"errors\": 500, \"requests\": 1000}}",
                         i + 1)));
        pass_time(self, 1000);
    }
    assert_done(report(self, "e1", "reverted"));
    assert_plan("null: web 2 was rolled back by its monitor; 1 host went back to 1 | High error rate (50.0%) "
                "with 5 failures.");
    assert_row("switch/DISABLE_NEW",
               "held: Kill switch DISABLE_NEW is on | All flags keep their safe value. High error rate "
               "(50.0%) with 5 failures (version 2 of web, plan p).");
}

static void watch_that_ends_badly_waits_for_its_acknowledgement(void **state)
{
    struct fixture *self = *state;
    watch_with(self, "\"watch_ms\": 6000");
    check(self, 7, BAD);
    assert_plan("harm: web 2 was not healthy when its watch ended | It runs on 1 host. 0 of 5 checks failed; "
                "error rate 14.0%. Roll "
                "it back, or acknowledge the monitor.");
    act(self, "p", "monitor.acknowledge", "");
    assert_string_equal(page_at(self, "condition"), "approval");
}

static void unmeasured_monitor_waits_and_says_why(void **state)
{
    struct fixture *self = *state;
    watch_with(self, "\"watch_ms\": 6000");
    check(self, 8, "\"unmeasured\": 1, \"worst\": [\"e1: no number\"]");
    assert_plan(
        "waits: web 2 can't be judged: its counters can't be read | Error rate unmeasured on 1 of 1 hosts; "
        "e1: no number. Run edgectl doctor on that host, then roll back or acknowledge the monitor.");
}

static void monitor_that_cannot_decide_waits(void **state)
{
    struct fixture *self = *state;
    watch_with(self, "\"watch_ms\": 6000");
    check(self, 8, "\"counting\": 1");
    assert_plan("waits: web 2 has had too few requests to be judged | It runs on 1 host. Wait for more, or "
                "acknowledge the monitor.");
    act(self, "p", "monitor.stop", "");
    assert_plan("waits: web 2 can't leave stage all: its monitor was stopped | oncall@example.com: r. Pause "
                "and resume it to watch "
                "it again, or skip the stage.");
}

/* --- hosts --- */

static void host_without_a_released_artifact_is_a_problem(void **state)
{
    struct fixture *self = *state;
    struct fleet fleet;
    fleet_start(&fleet, self);
    publish(self, "p", "2", "1", OPEN);
    fleet_prove(&fleet);
    fleet.broken = "2";
    (void)fleet_add(&fleet, "new", "");
    fleet_settle(&fleet);
    assert_row("hosts/not_running",
               "harm: 1 of 9 hosts runs no version of a released artifact: new | web on new: "
               "it didn't come up. `autonomy rollout retry p` tries again.");
    fleet.broken = NULL;
    act(self, "p", "rollout.recover", RETRY);
    fleet_settle(&fleet);
    assert_row("hosts/not_running", "no row");
}

static void each_trouble_of_hosts_is_one_row(void **state)
{
    struct fixture *self = *state;
    struct fleet fleet;
    fleet_start(&fleet, self);
    publish(self, "p", "2", "1", OPEN);
    fleet_prove(&fleet);
    assert_string_equal(answer_at(self, "items"), "[]");
    fleet.hosts[0].restarts = fleet.hosts[1].restarts = 3;
    fleet.hosts[2].unhealthy = true;
    fleet_settle(&fleet);
    assert_row(
        "hosts/crashing",
        "harm: 2 of 8 hosts have a worker that keeps crashing: h0, h1 | web 2 on h0: it has ended 3 times.");
    assert_row("hosts/unwell", "harm: 1 of 8 hosts has a worker that is not healthy: h2 | web 2 on h2: its "
                               "worker is down, or fails its probe.");
    struct pulse_worker *worker = hear_worker((struct pulse_worker){.host = "h3", .version = "2"});
    worker->rating = ERRORS_MINOR;
    assert_non_null(strstr(row_says(self, "hosts/flaky"), "waits: 1 of 8 hosts"));
    worker->rating = ERRORS_SERIOUS;
    assert_non_null(strstr(row_says(self, "hosts/failing"), "harm: 1 of 8 hosts"));
    json_t *page = page_get(self, "p");
    assert_string_equal(
        read_out(self, page),
        "harm: web 2 is on 8 hosts, but doesn't serve on h0, h1, h2 | See why: autonomy status web");
    json_decref(page);
    assert_done(run(self, "host.silent", "{\"hosts\": [\"h0\", \"h1\", \"h2\", \"h3\", \"h4\"]}"));
    assert_row("hosts/silent",
               "harm: 5 of 8 hosts are silent: h0, h1, h2 and 2 more | Nobody knows what they run now.");
    assert_string_equal(answer_at(self, "verdict"), "1 problem");
    assert_string_equal(answer_at(self, "basis"),
                        "3 of 3 nodes and 3 of 8 hosts answer. No release is under way.");

    host_says(self, "x",
              "\"followed\": \"abc\", \"relay\": {\"deadletters\": 2}, \"artifacts\": [{\"name\": \"db\", "
              "\"version\": "
              "\"7\", \"changed_at\": \"2026-01-01T00:00:00Z\", \"detail\": \"1 file was changed\"}]");
    assert_row("hosts/changed",
               "waits: 1 of 9 hosts had files changed outside a release: x | db 7 on x: 1 file was changed.");
    assert_row("hosts/relay", "waits: 1 of 9 hosts has a relay in trouble: x | x has 2 dead letters.");
    assert_row("hosts/foreign",
               "harm: 1 of 9 hosts follows another cluster: x | It gets no versions or flags until you run: "
               "autonomy fleet adopt abc");
    assert_int_equal(holds_until_ms, FIXTURE_START_MS + 24 * HOUR_MS);
    self->log->wall_ms = holds_until_ms;
    assert_row("hosts/changed", "no row");
}

static void worker_recovers_after_twice_the_time_between_its_exits(void **state)
{
    struct fixture *self = *state;
    pass_time(self, 10 * MINUTE_MS);
    host_says(self, "x",
              "\"artifacts\": [{\"name\": \"db\", \"version\": \"7\", \"restarts\": 3, \"restarts_since\": "
              "\"2026-01-01T00:00:00Z\"}]");
    self->log->wall_ms += MINUTE_MS / 2;
    assert_string_equal(answer_at(self, "items.0.condition"), "crashing");
    assert_in_range(holds_until_ms - self->log->wall_ms, 9 * MINUTE_MS, 11 * MINUTE_MS);
    self->log->wall_ms = holds_until_ms;
    assert_string_equal(answer_at(self, "items"), "[]");
}

static void agent_that_fell_back_is_no_sick_service(void **state)
{
    struct fixture *self = *state;
    host_says(self, "x",
              "\"labels\": {\"edged.upgrades\": \"x86_64\"}, \"artifacts\": [{\"name\": \"edged\", "
              "\"on\": \"2\", "
              "\"detail\": \"it keeps crashing\"}]");
    assert_non_null(strstr(row_says(self, "hosts/agent_fell_back"), "has given up on the released agent: x"));
    assert_string_equal(answer_at(self, "counts"), "{\"harm\":0,\"waits\":1,\"held\":0}");
}

static void hosts_that_may_miss_a_switch_have_rows(void **state)
{
    struct fixture *self = *state;
    host_says(self, "x", "\"lacks_second\": true, \"flags_unwritten\": true, \"lacks_flag_port\": true");
    assert_non_null(strstr(row_says(self, "hosts/flag_port_taken"), "its port is taken: x"));
    assert_non_null(strstr(row_says(self, "hosts/one_node"), "1 of 1 host reaches only one node: x"));
    assert_non_null(strstr(row_says(self, "hosts/flags_unwritten"), "can't write its flag file: x"));
    host_says(self, "x",
              "\"artifacts\": [{\"name\": \"db\", \"version\": \"1\", \"lacks_room\": true, "
              "\"late_folder\": \"/data\"}]");
    assert_non_null(strstr(row_says(self, "hosts/no_room"), "has no disk space for the next release: x"));
    assert_non_null(strstr(row_says(self, "hosts/late_folder"), "db 1 on x: /data was mounted or created"));
}

static void twins_pins_freezes_and_old_agents_have_rows(void **state)
{
    struct fixture *self = *state;
    host_says(self, "x", "\"incarnation\": \"a\"");
    host_says(self, "x", "\"incarnation\": \"b\"");
    host_says(self, "x", "\"incarnation\": \"a\", \"is_twin\": true");
    assert_non_null(strstr(row_says(self, "hosts/twins"), "harm: 1 of 1 host shares its name"));
    publish(self, "p", "2", "1", "[{\"gates\": [{\"kind\": \"manual\"}]}]");
    assert_done(run(self, "host.pin", "{\"host_id\": \"x\", \"artifact\": \"web\", \"reason\": \"fair\"}"));
    assert_non_null(strstr(row_says(self, "hosts/pinned"), "(fair)"));
    assert_done(run(self, "switch.define", "{\"name\": \"sale\", \"artifacts\": [\"web\"]}"));
    assert_done(run(self, "switch.activate", "{\"name\": \"sale\", \"reason\": \"r\"}"));
    assert_non_null(strstr(row_says(self, "switch/sale"), "freezes releases of web"));
    assert_non_null(strstr(row_says(self, "rollout/p"), "is frozen"));
    assert_row("hosts/old_agent", "no row");
    host_says(self, "y", "\"agent_version\": \"" AGENT_FLOOR "\"");
    assert_row("hosts/old_agent", "no row");
    host_says(self, "z", "\"agent_version\": \"0.6.9\"");
    assert_non_null(strstr(row_says(self, "hosts/old_agent"), "has an agent older than " AGENT_FLOOR ": z"));
    assert_non_null(strstr(row_says(self, "hosts/old_agent"), "apt install"));
}

static void change_is_a_suspect_only_if_enough_hosts_fail_soon_after(void **state)
{
    static const char crashes[] =
        "\"artifacts\": [{\"name\": \"db\", \"restarts\": 3, \"restarts_since\": \"2026-01-01T00:%s:00Z\"}]";
    struct fixture *self = *state;
    char members[sizeof crashes], name[8];
    assert_done(run(self, "flag.set", "{\"key\": \"PROMPT_MODE\", \"value\": \"full\"}"));
    for (unsigned i = 0; i < 30; i++) {
        snprintf(name, sizeof name, "h%u", i);
        snprintf(members, sizeof members, crashes, i == 0 ? "05" : "15");
        host_says(self, name, members);
    }
    assert_null(strstr(answer_at(self, "items.0"), "suspects"));
    snprintf(members, sizeof members, crashes, "05");
    host_says(self, "h1", members);
    assert_string_equal(answer_at(self, "items.0.undo_flag"), "PROMPT_MODE");
}

/* --- kill switches, and the cluster --- */

static void kill_switch_is_held_until_its_reset_is_approved(void **state)
{
    struct fixture *self = *state;
    static const char ask[] =
        "{\"name\": \"cart\", \"reason\": \"fixed\", \"approver\": \"bob\", \"root_cause\": \"a typo\"}";
    static const char on[] =
        "held: Kill switch cart is on | The flags CART_* keep their safe value. oncall@example.com: errors.";
    const struct switch_local acts[] = {{"a", "cart", "no quorum", "ann", 1, 0},
                                        {"b", "cart", "again", "bob", 2, 0}};
    assert_done(run(self, "switch.define", "{\"name\": \"cart\", \"prefix\": \"CART_\"}"));
    cluster.local_acts = acts;
    cluster.local_act_count = 2;
    assert_row("switch/cart",
               "held: Kill switch cart is on at node n1, and not on record yet | ann: no quorum.");
    assert_done(run(self, "switch.activate", "{\"name\": \"cart\", \"reason\": \"errors\"}"));
    assert_row("switch/cart", on);
    cluster.local_act_count = 0;
    assert_done(fixture_run_as(self, "switch.ask_reset", "ann", "", ask));
    assert_row(
        "switch/cart",
        "waits: Kill switch cart is on, and its reset waits for approval | ann: fixed. Someone else can "
        "approve it until 00:30:00Z.");
    self->log->wall_ms = holds_until_ms + 1;
    assert_row("switch/cart", on);
    assert_result(fixture_run_as(self, "switch.approve_reset", "bob", "", "{\"name\": \"cart\"}"),
                  RESULT_NOT_ASKED);
    (void)fixture_run_as(self, "switch.ask_reset", "ann", "", ask);
    assert_string_equal(answer_at(self, "items.0.condition"), "reset_asked");
    self->log->wall_ms = holds_until_ms - 1;
    assert_done(fixture_run_as(self, "switch.approve_reset", "bob", "", "{\"name\": \"cart\"}"));
    assert_row("switch/cart", "no row");
    assert_string_equal(alert_says(self, "kill_switch", "cart"), "Kill switch cart is off. ann: fixed.");
    seen[SWITCH_OFF] = true;
}

static void unprobed_worker_has_a_row(void **state)
{
    struct fixture *self = *state;
    host_says(
        self, "h1",
        "\"artifacts\": [{\"name\": \"web\", \"facts\": {\"installed\": \"1\", \"is_unprobed\": true}}]");
    assert_non_null(strstr(row_says(self, "hosts/unprobed"), "has a worker that can't be probed: h1"));
}

static void split_brain_and_break_glass_are_rows(void **state)
{
    struct fixture *self = *state;
    assert_done(run(self, "split_brain.detected",
                    "{\"risk\": \"detected\", \"node\": \"n1\", \"findings\": [{\"key\": \"k\", \"detail\": "
                    "\"n1 and n2 both lead\"}]}"));
    assert_row("cluster/split-brain",
               "harm: The cluster has nodes that contradict each other | n1 and n2 both lead.");
    assert_done(run(self, "role.assign",
                    "{\"principal\": \"oncall@example.com\", \"role\": \"admin\", \"reason\": \"r\"}"));
    assert_done(
        run(self, "role.assign", "{\"principal\": \"bob\", \"role\": \"responder\", \"reason\": \"r\"}"));
    assert_done(fixture_run_as(self, "break_glass.begin", "bob", "",
                               "{\"reason\": \"checkout is down, nobody answers\"}"));
    assert_row(
        "break-glass",
        "waits: Break-glass access was used by 1 person, and waits for review | Someone else has to look at "
        "what was done with it.");
}

static void drills_that_are_due_or_running_are_rows(void **state)
{
    struct fixture *self = *state;
    cluster.drill_every_ms = 1000;
    assert_row("cluster/drill-due", "waits: The cluster is due for a failover drill | None has passed yet. "
                                    "Run autonomy cluster drill --all.");
    assert_done(run(self, "drill.start", "{\"reason\": \"Q4\", \"rounds\": [{\"fault\": \"freeze\"}]}"));
    assert_row("cluster/drill", "held: A drill is running: freeze (leader) | oncall@example.com: Q4. "
                                "autonomy cluster drill --stop ends it.");
    assert_done(run(self, "drill.begin", "{\"step\": %u, \"leader\": \"n1\"}", self->log->count));
    assert_done(run(self, "drill.finish", "{\"step\": %u}", self->log->count));
    assert_row("cluster/drill", "waits: A drill has failed: freeze n1 (leader) | Cause: no change was "
                                "acknowledged. Fix the cause, and run it again.");
}

static void verdict_is_not_calm_while_silence_is_unknown(void **state)
{
    struct fixture *self = *state;
    host_says(self, "a", "\"artifacts\": []");
    host_says(self, "b", "\"artifacts\": []");
    pulses.unheard = &(struct pulse_host){.host = "b"};
    pulses.unheard_count = 1;
    pulses.known_ms = FIXTURE_START_MS + MINUTE_MS;
    assert_string_equal(answer_at(self, "verdict"), "No known problems");
    assert_non_null(strstr(answer_at(self, "basis"), "1 of 2 hosts has yet to answer the new leader."));
    assert_string_equal(answer_at(self, "hosts.silent_known_at"), "2026-01-01T00:01:00.000Z");
    pulses.unheard->silent_ms = pulses.known_ms;
    assert_string_equal(answer_at(self, "hosts"),
                        "{\"total\":2,\"silent\":1,\"known\":true,\"silent_known_at\":null}");
    pulses.unheard_count = 0;
    assert_string_equal(answer_at(self, "verdict"), "No problems");
    cluster.is_behind = true;
    assert_row("node/n1",
               "waits: Node n1 is behind the others | What it shows may be out of date. Ask another node.");
    assert_string_equal(answer_at(self, "verdict"), "No known problems");
}

static void failed_read_is_no_answer(void **state)
{
    struct fixture *self = *state;
    struct attention_time time = {self->log->wall_ms, UINT64_MAX};
    struct attention_survey *survey = NULL;
    struct error error = {0};
    json_t *json = NULL;
    put_raw(self, store_key1('h', span_text("h1")), span_text("no record"));
    struct view *view = view_open(self->fsm);
    assert_int_not_equal(attention_survey_new(view, &time, &survey, &error), ERROR_OK);
    view_close(view);
    view = view_open(self->fsm);
    assert_int_not_equal(view_artifacts(view, &(struct page){.limit = 1}, &time, &json, &error), ERROR_OK);
    view_close(view);
}

static void many_rows_hide_no_worse_one_and_no_kill_switch(void **state)
{
    struct fixture *self = *state;
    for (unsigned i = 0; i < ATTENTION_ROWS_MAX + 10; i++) {
        pass_time(self, 1000);
        assert_done(run(self, "rollout.create",
                        "{\"plan_id\": \"p%u\", \"artifact\": {\"name\": \"a%u\", \"version\": \"2\"}, "
                        "\"stages\": " MANUAL ", \"publish\": true}",
                        i, i));
    }
    act(self, "p99", "rollout.pause", "");
    assert_done(run(self, "switch.activate", "{\"name\": \"DISABLE_NEW\", \"reason\": \"errors\"}"));
    cluster.has_leader = false;
    json_t *json = attention_get(self);
    assert_string_equal(text_at(self, json, "counts"), "{\"harm\":1,\"waits\":210,\"held\":1}");
    assert_string_equal(text_at(self, json, "more"), "12");
    assert_string_equal(text_at(self, json, "items.0.id"), "cluster");
    assert_string_equal(text_at(self, json, "items.1.id"), "rollout/p99");
    assert_string_equal(text_at(self, json, "items.2.id"), "rollout/p0");
    assert_string_equal(text_at(self, json, "items.198.id"), "rollout/p197");
    assert_string_equal(text_at(self, json, "items.199.id"), "switch/DISABLE_NEW");
    json_decref(json);
}

/* --- artifacts --- */

static const char *artifacts_at(struct fixture *self, const char *find, struct page page, const char *path)
{
    struct attention_time time = {self->log->wall_ms, UINT64_MAX};
    struct error error = {0};
    json_t *json = NULL;
    page.find = find;
    struct view *view = view_open(self->fsm);
    const bool is_there = view_artifacts(view, &page, &time, &json, &error) == ERROR_OK;
    view_close(view);
    const char *text = is_there ? text_at(self, json, path) : fixture_copy(self, error.message);
    json_decref(json);
    return text;
}

static void artifacts_come_from_hosts_and_plans_page_by_page(void **state)
{
    struct fixture *self = *state;
    static const char *const names[] = {"api", "cache", "db", "web"};
    struct page page = {.limit = 1};
    host_says(
        self, "a",
        "\"artifacts\": [{\"name\": \"db\", \"version\": \"7\"}, {\"name\": \"cache\", \"version\": \"1\"}]");
    host_says(
        self, "b",
        "\"artifacts\": [{\"name\": \"db\", \"version\": \"8\"}, {\"name\": \"api\", \"version\": \"1\"}]");
    host_says(self, "c", "\"artifacts\": [{\"name\": \"db\", \"version\": \"8\"}]");
    assert_done(run(self, "host.silent", "{\"hosts\": [\"c\"]}"));
    publish(self, "p", "2", "1", MANUAL);
    for (size_t i = 0; i < 4; i++) {
        assert_string_equal(artifacts_at(self, NULL, page, "items.0.artifact"), names[i]);
        page.cursor = artifacts_at(self, NULL, page, "next_cursor");
    }
    assert_string_equal(page.cursor, "null");
    assert_string_equal(artifacts_at(self, NULL, page, "items"),
                        "cursor: must come from an earlier answer of this list");
    page.cursor = NULL;
    assert_string_equal(artifacts_at(self, "DB", page, "items"),
                        "[{\"artifact\":\"db\",\"hosts\":3,\"silent\":1,\"versions\":[{\"version\":\"8\","
                        "\"hosts\":2},{\"version\":"
                        "\"7\",\"hosts\":1}],\"newest\":null}]");
    assert_string_equal(artifacts_at(self, "eb", page, "items.0.newest.text"), page_at(self, "text"));
}

/* --- the whole table --- */

static void each_condition_was_seen_and_is_in_the_manual(void **state)
{
    struct arena *arena = &((struct fixture *)*state)->arena;
    char *manual = arena_new(arena, 1u << 16);
    FILE *file = fopen("docs/reference/status.md", "r");
    assert_non_null(file);
    assert_true(fread(manual, 1, (1u << 16) - 1, file) > 0);
    fclose(file);
    for (int i = 0; i < CONDITION_COUNT; i++) {
        const struct condition_rule *rule = condition_rule((enum condition)i);
        const char *heading = rule->rank == RANK_NONE
                                  ? "### Needs no attention"
                                  : arena_printf(arena, "### `%s`", attention_rank_names[rule->rank]);
        const char *section = strstr(manual, heading);
        assert_non_null(section);
        const char *row = strstr(section, arena_printf(arena, "\n| `%s` |", rule->name)),
                   *end = strstr(section, "\n#");
        if (!seen[i] || row == NULL || (end != NULL && row > end))
            fail_msg("%s: %s", rule->name,
                     seen[i] ? "docs/reference/status.md doesn't list it under its rank"
                             : "no test has seen it");
    }
}

#define attention_test(name) cmocka_unit_test_setup_teardown(name, set_up, fixture_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        attention_test(release_goes_its_way),
        cmocka_unit_test_setup_teardown(suspect_release_and_regression_name_their_undo, set_up_budget,
                                        fixture_tear_down),
        cmocka_unit_test_setup_teardown(errors_that_outlast_a_rollback_lift_its_finding, set_up_budget,
                                        fixture_tear_down),
        attention_test(version_that_does_not_start_waits_until_someone_decides),
        attention_test(host_that_left_the_version_by_hand_lacks_it),
        attention_test(rollback_that_has_ended_names_its_silent_host),
        attention_test(rollback_is_a_problem_until_the_last_host_is_back),
        attention_test(rollback_that_leaves_hosts_where_they_are),
        attention_test(cancelled_plan_names_a_host_that_was_switching),
        STALL_CASES,
        attention_test(restored_cluster_names_whom_it_doesnt_reach),
        stall_test(host_that_is_ahead_has_a_row_until_the_plans_agree),
        attention_test(release_stands_still),
        attention_test(drills_that_are_due_or_running_are_rows),
        attention_test(failures_are_grouped_by_their_reason),
        attention_test(first_release_that_has_completed_offers_no_rollback),
        attention_test(problem_stays_for_a_minute_after_the_last_bad_check),
        attention_test(failing_probes_end_in_an_escalation),
        attention_test(monitor_rolls_back),
        attention_test(watch_that_ends_badly_waits_for_its_acknowledgement),
        attention_test(unmeasured_monitor_waits_and_says_why),
        attention_test(monitor_that_cannot_decide_waits),
        attention_test(each_trouble_of_hosts_is_one_row),
        attention_test(worker_recovers_after_twice_the_time_between_its_exits),
        attention_test(host_without_a_released_artifact_is_a_problem),
        attention_test(agent_that_fell_back_is_no_sick_service),
        attention_test(hosts_that_may_miss_a_switch_have_rows),
        attention_test(twins_pins_freezes_and_old_agents_have_rows),
        attention_test(maintenance_is_harm_only_if_no_host_is_left),
        attention_test(stops_and_commands_are_no_harm),
        attention_test(settings_that_wait_for_a_person),
        attention_test(settings_that_staging_has_had),
        attention_test(secret_that_one_service_has_missed),
        attention_test(plain_passwords_are_a_row_with_security_on),
        attention_test(host_that_moved_keeps_a_service_that_no_release_covers),
        attention_test(change_is_a_suspect_only_if_enough_hosts_fail_soon_after),
        attention_test(kill_switch_is_held_until_its_reset_is_approved),
        attention_test(unprobed_worker_has_a_row),
        attention_test(stopped_restart_says_how_to_continue),
        attention_test(members_warn_ahead_of_time),
        attention_test(cluster_says_what_stops_it),
        attention_test(split_brain_and_break_glass_are_rows),
        attention_test(issuer_without_keys_is_a_row),
        attention_test(secrets_without_their_key_are_rows),
        attention_test(required_policy_that_covers_nothing_is_a_row),
        attention_test(verdict_is_not_calm_while_silence_is_unknown),
        attention_test(sick_nodes_are_named),
        cmocka_unit_test_setup_teardown(repeated_repair_is_a_row_for_a_day, fixture_set_up,
                                        fixture_tear_down),
        attention_test(damage_has_a_row_for_each_node_and_a_dispute_has_one),
        attention_test(failed_read_is_no_answer),
        attention_test(many_rows_hide_no_worse_one_and_no_kill_switch),
        attention_test(artifacts_come_from_hosts_and_plans_page_by_page),
        attention_test(each_condition_was_seen_and_is_in_the_manual),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
