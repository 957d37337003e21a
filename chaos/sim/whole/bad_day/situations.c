/* The scenario `situations`: each row sets up a situation in which the product once failed, under the checks of a bad day.
 * Seed N plays row N. Later seeds repeat the table, with other delays of the network and the workers. */
#include <stdio.h>
#include <string.h>

#include "chaos/sim/whole/bad_day/truth.h"
#include "chaos/sim/whole/releases.h"
#include "chaos/sim/whole/scenarios.h"
#include "fsm/attention/outage.h"

/* --- steps --- */

static struct sim_program *web_of(uint32_t host)
{
    return &fleet.hosts[host].programs[PROGRAM_WEB];
}

static void pass_seconds(uint32_t seconds)
{
    while (seconds-- > 0)
        day_pass_second();
}

static void open_fleet(uint32_t nodes, uint32_t hosts)
{
    day.is_calm = true;
    day_form_cluster(nodes);
    fleet_open(hosts);
    day.max_parallel = 1;
    (void)world_do("PUT", "/v1/alerts/targets/pager", "{'url': 'http://127.0.0.1:9/alerts', 'reason': 'r'}");
    day.has_pager = true;
    pass_seconds(20);
}

static void open_sick_fleet(uint32_t hosts)
{
    day.is_sick = true;
    open_fleet(1, hosts);
}

static void release_version(struct sim_version version)
{
    REQUIRE(people_release(version, true), "release", "a release is refused");
}

static void release_unguarded(struct sim_version version)
{
    REQUIRE(people_release(version, false), "release", "a release is refused");
}

static void complete_release(struct sim_version version)
{
    release_version(version);
    expect_outcome(fleet.shipped, "completed");
}

/* @return the first host that begins to switch to the newest version */
static uint32_t await_canary(void)
{
    uint32_t canary = 0;
    AWAIT(count_tried((uint32_t)fleet.shipped) > 0, END_MS, "situation", "no host tries the newest version");
    while (fleet.hosts[canary].newest_tried != fleet.shipped)
        canary++;
    return canary;
}

static void await_link(uint32_t host, const char *version)
{
    AWAIT(strcmp(web_of(host)->link.version, version) == 0, END_MS, "situation", "w%u doesn't link to \"%s\"",
          host, version);
}

static void await_state(uint32_t host, enum unit_state state)
{
    const uint64_t end_ms = world.now_ms + END_MS;
    while (web_of(host)->core.state != state)
        REQUIRE(world_step(end_ms), "situation", "the agent of w%u doesn't reach state %d", host, state);
}

static void await_service(uint32_t host, const char *version)
{
    const struct sim_program *web = web_of(host);
    for (const uint64_t end_ms = world.now_ms + END_MS;
         !worker_serves(web) || web->is_drained || strcmp(web->version, version) != 0; day_pass_second())
        REQUIRE(world.now_ms < end_ms, "comes-back/serves", "%s doesn't serve %s", truth_describe(web->host),
                version);
}

static void break_host(uint32_t host, uint32_t below_version)
{
    fleet.hosts[host].broken_below = below_version;
    worker_crash(web_of(host));
}

static void freeze_node(struct process *node)
{
    day.sick_node = node;
    day.sick_ms = world.now_ms;
    day.sick_until_ms = world.now_ms + FOR_LONG_MS;
    node->is_frozen = true;
    world_isolate(node->number, true);
}

static void thaw_node(struct process *node)
{
    day.sick_until_ms = world.now_ms;
    node->is_frozen = false;
    world_isolate(node->number, false);
}

static void make_leader(const struct process *node)
{
    if (world_await_leader() != node)
        (void)world_do("POST", "/v1/ha/failover",
                       text_of("{'target_node': '%s', 'reason': 'r'}", node->name));
    AWAIT(world_leader() == node, MINUTE_MS, "situation", "%s doesn't become the leader", node->name);
}

/* @return the node that w0 asks, which doesn't lead */
static struct process *open_fleet_at_follower(uint32_t hosts)
{
    open_fleet(3, hosts);
    struct process *home = agent_home(fleet.hosts);
    make_leader(&world.processes[(home->number + 1) % world.count]);
    pass_seconds(60);
    return home;
}

/* One look of a wait for a rollback, as the command line does it. @return the plan; NULL: it hasn't succeeded */
static const json_t *look_for_success(uint32_t number, uint64_t asked_ms)
{
    day_pass_second();
    const uint32_t waited_ms = (uint32_t)(world.now_ms - asked_ms);
    const json_t *plan =
        world_do("GET", text_of("/v1/rollouts/h%u?nodes=false&asked_ms=%u", number, waited_ms), NULL);
    return strcmp(member_text(plan, "outcome"), "rolled_back") == 0 ? plan : NULL;
}

/* @param host  has had the version, and doesn't serve */
static void expect_no_success(uint32_t number, uint32_t host)
{
    for (const uint64_t asked_ms = world.now_ms; world.now_ms < asked_ms + MINUTE_MS;)
        REQUIRE(look_for_success(number, asked_ms) == NULL, "wait/rollback", "h%u is rolled back, despite %s",
                number, truth_describe(&fleet.hosts[host]));
}

/* @param host  doesn't serve, and the rollback hasn't moved it */
static void expect_success_naming(uint32_t number, uint32_t host)
{
    const uint64_t asked_ms = world.now_ms;
    const json_t *plan;
    while ((plan = look_for_success(number, asked_ms)) == NULL)
        REQUIRE(world.now_ms < asked_ms + MINUTE_MS, "situation", "h%u isn't rolled back", number);
    REQUIRE(truth_is_listed(&fleet.hosts[host], member_text(plan, "awaited")), "wait/unnamed",
            "h%u is rolled back with \"%s\", without %s", number, member_text(plan, "awaited"),
            truth_describe(&fleet.hosts[host]));
}

/* --- nodes --- */

/* The leader freezes after it has seen an outage once, and thaws when the outage is long over. */
static void thawed_leader_pages(void)
{
    const struct store_key key = outage_key("web");
    open_fleet(3, 3);
    struct process *leader = world_await_leader();
    pass_seconds(60);
    program_set_unhealthy(web_of(0), true);
    world_run(4500);
    freeze_node(leader);
    pass_seconds(30);
    program_set_unhealthy(web_of(0), false);
    pass_seconds(150);
    leader->is_frozen = false;
    world_apply_faults();
    world_run(80); /* until it hears of its successor */
    thaw_node(leader);
    for (uint32_t seconds = 0; seconds < 20; seconds++) {
        day_pass_second();
        REQUIRE(!reader_has(view_reader(reference_view()), &key), "outage/endless",
                "an outage is open, although all hosts have long been serving");
    }
}

/* A report waits at a frozen node while the worker is replaced twice. The third worker fails all requests. */
static void reading_of_an_older_process(void)
{
    struct process *home = open_fleet_at_follower(3);
    freeze_node(home);
    agent_ask_now(fleet.hosts);
    for (uint32_t times = 0; times < 2; times++) {
        pass_seconds(70);
        worker_crash(web_of(0));
    }
    worker_fail_requests(web_of(0), true);
    pass_seconds(160);
    thaw_node(home);
    pass_seconds(60);
}

/* The last request of a dead host waits at a frozen node, which then becomes the leader. */
static void thawed_node_is_elected(void)
{
    struct process *home = open_fleet_at_follower(3);
    agent_ask_now(fleet.hosts);
    freeze_node(home);
    pass_seconds(1);
    trouble_destroy_machine(fleet.hosts);
    pass_seconds(25);
    thaw_node(home);
    pass_seconds(1);
    make_leader(home);
    pass_seconds(60);
}

/* A host fails all requests, and its poll waits at a leader that freezes. */
static void errors_outlast_an_election(void)
{
    open_fleet(3, 3);
    struct process *home = agent_home(fleet.hosts);
    make_leader(home);
    worker_fail_requests(web_of(0), true);
    pass_seconds(170);
    freeze_node(home);
    pass_seconds(60);
}

/* --- views and waits --- */

/* A new machine can't stop its first worker, and a newer offer hides for how long it has been switching. */
static void first_version_offered_again(void)
{
    fleet.starts_empty = true;
    open_fleet(1, 2);
    complete_release((struct sim_version){0});
    day.versions[1].start_ms = 100000;
    fleet_add_host();
    await_link(2, "1.1");
    pass_seconds(40);
    fleet.hosts[2].has_stuck_worker = true;
    release_version((struct sim_version){0});
    pass_seconds(90);
}

/* The old worker keeps exiting while a full disk holds up the switch. */
static void crash_loop_on_a_full_disk(void)
{
    struct sim_program *web = web_of(0);
    open_fleet(1, 1);
    release_version((struct sim_version){.check_ms = 20000});
    for (uint32_t exits = 0; exits < 2; exits++) {
        worker_crash(web);
        pass_seconds(6);
    }
    await_state(0, STATE_BEGINNING);
    web->journal.length = 0; /* the write fails, but has reached the disk */
    journal_pack(&web->core.journal, &web->journal);
    web->host->is_disk_full = true;
    for (uint32_t exits = 0; exits < 4; exits++) {
        worker_crash(web);
        pass_seconds(20);
    }
}

/* A host takes a version and is reverted by hand, all while it is offline. Then its worker fails. */
static void host_moves_unseen(void)
{
    const uint32_t last = 3;
    struct sim_program *web = web_of(last);
    open_fleet(1, last + 1);
    day.max_parallel = fleet.count;
    release_unguarded((struct sim_version){.start_ms = 5000});
    await_link(last, "1.1");
    agent_disconnect(web->host, FOR_LONG_MS);
    await_service(last, "1.1");
    people_undo("immediate");
    program_command(web, (struct offer){.release = release_of("1.0"), .direction = DIRECTION_ROLLBACK});
    await_service(last, "1.0");
    agent_reconnect(web->host);
    pass_seconds(20);
    program_set_unhealthy(web, true);
    pass_seconds(60);
    expect_success_naming(1, last);
}

/* The canary never ran the version well, but the rollback is still responsible for it. */
static void failed_canary_is_back_and_sick(void)
{
    open_fleet(1, 3);
    release_version((struct sim_version){.flaw = FLAW_NO_START});
    const uint32_t canary = await_canary();
    expect_outcome(1, "rolled_back");
    await_service(canary, "1.0");
    program_set_unhealthy(web_of(canary), true);
    pass_seconds(60);
    expect_no_success(1, canary);
}

static bool is_rollback_done(uint32_t number)
{
    const json_t *plan = world_do("GET", text_of("/v1/rollouts/h%u?nodes=false", number), NULL);
    return strcmp(member_text(json_object_get(plan, "revert"), "state"), "done") == 0;
}

/* A host is cut off for the whole of a rollback, and returns after its end. */
static void rollback_outlives_a_host(void)
{
    open_fleet(1, 3);
    complete_release((struct sim_version){0});
    agent_disconnect(&fleet.hosts[2], FOR_LONG_MS);
    people_undo("staged");
    for (const uint64_t end_ms = world.now_ms + 15 * MINUTE_MS; !is_rollback_done(1); pass_seconds(10))
        REQUIRE(world.now_ms < end_ms, "progress", "a dead host keeps the rollback of h1 open");
    expect_no_success(1, 2);
    agent_reconnect(&fleet.hosts[2]);
    await_service(2, "1.0");
}

/* --- sick fleets --- */

/* The release covers both environments. Production's other host is down, and staging's serves. */
static void staging_stands_in_for_production(void)
{
    open_sick_fleet(3);
    complete_release((struct sim_version){0});
    (void)world_do("PUT", "/v1/cluster", "{'environments': 'env=prod,staging', 'reason': 'r'}");
    (void)world_insist((struct question){.method = "PUT",
                                         .path = "/v1/hosts/w2/labels",
                                         .json = "{'labels': {'env': 'staging'}, 'reason': 'r'}"});
    pass_seconds(90);
    break_host(1, DAY_VERSIONS_MAX);
    pass_seconds(30);
    const pid_t worker = web_of(0)->keeper.status.worker;
    (void)world_do("POST", "/v1/restarts/web", "{'reason': 'r', 'max_parallel': 1}");
    pass_seconds(180);
    REQUIRE(web_of(0)->keeper.status.worker == worker, "stays-up/last-host",
            "web restarts on w0, the last host that serves in production");
}

/* The app beside a restarted worker passes some probes before it goes down. */
static void harm_outlasts_a_restart(void)
{
    open_sick_fleet(3);
    fleet.watch_action = NULL;
    EACH_HOST (host) {
        program_preinstall(&host->programs[PROGRAM_APP], "1.0");
        agent_crash(host, SECOND_MS);
    }
    world_run(MINUTE_MS);
    const pid_t worker = web_of(1)->keeper.status.worker;
    (void)world_do("POST", "/v1/restarts/web", "{'reason': 'r', 'max_parallel': 1, 'healthy_seconds': 25}");
    await_state(0, STATE_RESTART_STARTING);
    world_run(15 * SECOND_MS);
    program_set_unhealthy(&fleet.hosts->programs[PROGRAM_APP], true);
    world_run(5 * MINUTE_MS);
    REQUIRE(web_of(1)->keeper.status.worker == worker, "stays-up/neighbours",
            "web restarts on w1, although it has taken the app down on w0");
}

/* An outage rolls back the only version that starts on w2. The host also keeps retrying the completed version. */
static void retry_hides_rescue(void)
{
    open_sick_fleet(3);
    break_host(2, 2);
    pass_seconds(30);
    release_version((struct sim_version){0});
    AWAIT(has_ended(1), END_MS, "situation", "plan h1 doesn't end");
    release_version((struct sim_version){0});
    AWAIT(fleet_count_running("1.2") == 3, END_MS, "situation", "the hosts don't get 1.2");
    day.versions[1].is_outdated = true;
    pass_seconds(2);
    trouble_set_outage(OUTAGE_EXITS);
    pass_seconds(60);
    trouble_set_outage(OUTAGE_NONE);
    await_service(2, "1.2");
}

/* A late host fails the completed version, and can't read a manifest on its way back. No hook has restored its data. */
static void read_error_during_a_return(void)
{
    struct sim_host *late = &fleet.hosts[2];
    open_sick_fleet(3);
    agent_disconnect(late, FOR_LONG_MS);
    pass_seconds(120);
    complete_release((struct sim_version){0});
    day.versions[0].is_outdated = true;
    late->broken_below = 2;
    agent_reconnect(late);
    await_state(2, STATE_BEGINNING_BACK);
    late->has_read_errors = true;
    pass_seconds(15);
    late->has_read_errors = false;
    late->broken_below = 0;
    program_wake(web_of(2));
    await_service(2, "1.1");
}

/* Two releases fail on hosts on which nothing starts, and then the hosts are repaired. */
static void sick_canary_recovers_on_an_older_plan(void)
{
    open_sick_fleet(2);
    break_host(0, DAY_VERSIONS_MAX);
    break_host(1, DAY_VERSIONS_MAX);
    pass_seconds(30);
    release_unguarded((struct sim_version){0});
    pass_seconds(30);
    release_version((struct sim_version){0});
    pass_seconds(14);
    EACH_HOST (host)
        host->broken_below = 0;
    pass_seconds(300);
    REQUIRE(strcmp(member_text(world_do("GET", "/v1/rollouts/h2", NULL), "phase"), "rolled_back") != 0,
            "way-out/rolled-back", "a good version is rolled back, because its canary was sick before");
}

/* A fix is released while the last serving host tries a rollback's destination, which never comes up. */
static void fix_hides_a_failed_rollback(void)
{
    uint32_t stops = 0;
    open_sick_fleet(2);
    break_host(1, DAY_VERSIONS_MAX);
    pass_seconds(30);
    release_version((struct sim_version){0});
    for (uint32_t looks = 0; looks < 5 && !has_ended(1); looks++) {
        pass_seconds(60);
        way_out_follow_status();
    }
    day.versions[0].flaw = FLAW_NEVER_UP;
    people_undo("staged");
    await_link(0, "1.0");
    pass_seconds(8);
    release_version((struct sim_version){0});
    for (uint32_t seconds = 0; seconds < 600; seconds++) {
        const bool has_served = worker_serves(web_of(0));
        day_pass_second();
        stops += has_served && !worker_serves(web_of(0));
    }
    REQUIRE(stops <= 1, "stays-up/last-host", "the last host that serves is stopped %u more times", stops);
}

/* A release has room for a host that is in a rollback's slow turn, and must not call it without pause. */
static void release_meets_a_rollbacks_turn(void)
{
    open_sick_fleet(3);
    day.max_parallel = 2;
    complete_release((struct sim_version){0});
    day.versions[0].start_ms = 50000;
    people_undo("staged");
    pass_seconds(5);
    const uint64_t index = reference_index();
    release_unguarded((struct sim_version){0});
    pass_seconds(10);
    REQUIRE(reference_index() < index + 100, "progress",
            "a release of three hosts commits %u entries in 10 s", (uint32_t)(reference_index() - index));
    expect_everywhere(2);
}

/* Two hosts return after a release has completed. Nothing starts on the first, and the second waits behind it. */
static void retries_hide_a_stall(void)
{
    open_sick_fleet(4);
    agent_disconnect(&fleet.hosts[2], FOR_LONG_MS);
    agent_disconnect(&fleet.hosts[3], FOR_LONG_MS);
    pass_seconds(120);
    complete_release((struct sim_version){0});
    fleet.hosts[2].broken_below = DAY_VERSIONS_MAX;
    agent_reconnect(&fleet.hosts[2]);
    await_link(2, "1.1");
    agent_reconnect(&fleet.hosts[3]);
    for (uint32_t looks = 0; looks < 10 && fleet.hosts[3].newest_tried == 0; looks++) {
        pass_seconds(30);
        way_out_follow_status();
    }
    REQUIRE(fleet.hosts[3].newest_tried == 1, "way-out/commands",
            "the advice of `status` doesn't bring 1.1 to w3");
}

/* The canary is still switching at the skip. It fails later, while it prepares a newer version, and still counts as out. */
static void skip_excuses_no_later_failure(void)
{
    open_sick_fleet(3);
    complete_release((struct sim_version){0});
    release_version((struct sim_version){.start_ms = 20000});
    fleet.hosts[await_canary()].broken_below = DAY_VERSIONS_MAX;
    pass_seconds(3);
    release_version((struct sim_version){.check_ms = 30000});
    pass_seconds(2);
    const char *refusal =
        people_send("/v1/rollouts/h2/recover", "{'strategy': 'skip_failed', 'reason': 'r'}");
    REQUIRE(refusal == NULL, "situation", "the skip is refused: %s", refusal);
    pass_seconds(180);
}

static void version_serves_only_while_its_host_is_offline(void)
{
    open_sick_fleet(1);
    complete_release((struct sim_version){0});
    day.prove_seconds = 300;
    release_version((struct sim_version){0});
    await_link(0, "1.2");
    agent_disconnect(&fleet.hosts[0], 80 * SECOND_MS);
    await_service(0, "1.2");
    day.versions[1].is_outdated = true;
    trouble_set_outage(OUTAGE_EXITS);
    pass_seconds(30);
    (void)people_send("/v1/rollouts/h2/recover", "{'strategy': 'rollback', 'reason': 'r'}");
    pass_seconds(60);
    trouble_set_outage(OUTAGE_NONE);
    await_service(0, "1.2");
}

static void broken_empty_machine_is_the_canary(void)
{
    fleet.starts_empty = true;
    open_sick_fleet(2);
    complete_release((struct sim_version){0});
    (void)people_send("/v1/rollouts/h1/recover", "{'strategy': 'rollback', 'policy': 'keep', 'reason': 'r'}");
    fleet_add_host();
    fleet.hosts[2].broken_below = DAY_VERSIONS_MAX;
    break_host(1, DAY_VERSIONS_MAX);
    pass_seconds(70);
    release_version((struct sim_version){0});
    pass_seconds(300);
    REQUIRE(!text_same(member_text(world_do("GET", "/v1/rollouts/h2", NULL), "phase"), "rolled_back"),
            "situation", "a good version is rolled back");
}

/* --- the table --- */

/* clang-format off */
#define SITUATION(play) {#play, play}
static const struct situation {
    const char *name;
    void (*play)(void);
} situations[] = {
    SITUATION(thawed_leader_pages),
    SITUATION(reading_of_an_older_process),
    SITUATION(thawed_node_is_elected),
    SITUATION(errors_outlast_an_election),
    SITUATION(first_version_offered_again),
    SITUATION(crash_loop_on_a_full_disk),
    SITUATION(host_moves_unseen),
    SITUATION(failed_canary_is_back_and_sick),
    SITUATION(harm_outlasts_a_restart),
    SITUATION(retry_hides_rescue),
    SITUATION(read_error_during_a_return),
    SITUATION(sick_canary_recovers_on_an_older_plan),
    SITUATION(fix_hides_a_failed_rollback),
    SITUATION(release_meets_a_rollbacks_turn),
    SITUATION(retries_hide_a_stall),
    SITUATION(skip_excuses_no_later_failure),
    SITUATION(rollback_outlives_a_host),
    SITUATION(staging_stands_in_for_production),
    SITUATION(version_serves_only_while_its_host_is_offline),
    SITUATION(broken_empty_machine_is_the_canary),
};
/* clang-format on */
#define SITUATIONS (sizeof situations / sizeof situations[0])

void play_situation(void)
{
    const struct situation *row = &situations[(world.options.seed - 1) % SITUATIONS];
    fprintf(stderr, "situation: %s\n", row->name);
    row->play();
}
