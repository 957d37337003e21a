/* Hosts that were invited with `forget_after`, under the seven promises. In `churn`, an autoscaler replaces them during releases and
 * undos. In `wrong-silence`, each seed meets one case in which a silent host isn't simply gone. */
#include <string.h>

#include "chaos/sim/mutants.h"
#include "chaos/sim/whole/bad_day/bad_day.h"
#include "chaos/sim/whole/releases.h"
#include "chaos/sim/whole/scenarios.h"
#include "chaos/sim/whole/wrap.h"
#include "fsm/access/credential.h"
#include "fsm/fleet/host_leave.h"

#define GROUP_HOSTS  20u
#define RELEASES_MAX 24u
#define REPLACE_MS   (2 * MINUTE_MS)  /* between two replacements, or up to twice that */
#define NOTICE_MS    (8 * MINUTE_MS)  /* in which even a new leader finds a silent host */
#define RUN_MS_MIN   (35 * MINUTE_MS) /* in which the first machine must be erased */
#define DEAD_MAX     1000u
#define NAME_HEAD    "vm-"

static struct {
    uint64_t forget_after_ms;
    struct alarm replacement;
    uint32_t started;           /* machines, which are named by their number */
    uint64_t died_ms[DEAD_MAX]; /* by that number; 0: it lives */
    uint32_t undone;            /* the version whose undo is under way; 0: none */
    bool is_first_replaced;     /* the host that began that undo */
} group;

/* Simulated hosts have no tokens. */
WRAP(credential_host_terms, struct host_terms, struct reader reader, struct arena *arena, const char *host)
{
    if (group.forget_after_ms == 0)
        return REAL(credential_host_terms)(reader, arena, host);
    return (struct host_terms){.invitation = "sim", .forget_after_ms = group.forget_after_ms};
}

WRAP(host_find_need, enum host_need, struct apply *apply, const struct host *host, uint32_t *budget)
{
    return mutant_is("victim-forgotten") ? HOST_UNNEEDED : REAL(host_find_need)(apply, host, budget);
}

WRAP(host_take_back, bool, struct apply *apply, const char *host_id, struct host *out)
{
    return !mutant_is("return-as-stranger") && REAL(host_take_back)(apply, host_id, out);
}

WRAP(host_erase_from_plans, void, struct apply *apply, const struct host *host, uint32_t *budget)
{
    if (!mutant_is("rows-never-erased"))
        REAL(host_erase_from_plans)(apply, host, budget);
}

/* --- steps of both scenarios --- */

static void pass_time(uint64_t ms)
{
    for (const uint64_t end_ms = world.now_ms + ms; world.now_ms < end_ms;)
        day_pass_second();
}

static uint32_t count_fleet(void)
{
    return (uint32_t)json_array_size(json_object_get(world_do("GET", "/v1/hosts", NULL), "items"));
}

static void expect_fleet(uint32_t count)
{
    REQUIRE(count_fleet() == count, "forget/fleet", "the fleet has %u hosts, not %u", count_fleet(), count);
}

static void await_version(uint32_t version)
{
    const uint64_t end_ms = world.now_ms + END_MS;
    EACH_HOST (host)
        for (const struct sim_program *web = &host->programs[PROGRAM_WEB];
             !host->is_offline && (fleet_number(web->version) != version || !worker_serves(web));
             day_pass_second())
            REQUIRE(world.now_ms < end_ms, "forget/version", "%s doesn't get 1.%u", host->name, version);
}

static void begin_release(enum sim_flaw flaw)
{
    REQUIRE(people_release((struct sim_version){.flaw = flaw, .start_ms = 8000}, true), "release",
            "a release is refused");
}

static uint32_t release_version(enum sim_flaw flaw)
{
    begin_release(flaw);
    for (const uint64_t end_ms = world.now_ms + END_MS; !has_ended(fleet.shipped) && world.now_ms < end_ms;)
        day_pass_second();
    expect_outcome(fleet.shipped, flaw == FLAW_NONE ? "completed" : "rolled_back");
    return (uint32_t)fleet.shipped;
}

static void undo_version(uint32_t version)
{
    const json_t *preview = world_do("GET", "/v1/artifacts/web/undo", NULL);
    REQUIRE(fleet_number(member_text(preview, "version")) == version &&
                *member_text(preview, "refused") == '\0',
            "forget/undo", "undo doesn't offer 1.%u: %s", version, member_text(preview, "refused"));
    (void)world_do("POST", text_of("/v1/rollouts/h%u/recover", version),
                   "{'strategy': 'rollback', 'pace': 'staged', 'reason': 'r'}");
}

static void open_group(uint32_t hosts, uint64_t forget_after_ms)
{
    world.report.checks_promises = true;
    group.forget_after_ms = forget_after_ms;
    day.max_parallel = 2;
    day_form_cluster(world.options.nodes != 0 ? world.options.nodes : world_chance(50) ? 3 : 1);
    fleet_open(hosts);
}

static void restart_leader(void)
{
    struct process *leader = world_await_leader();
    process_crash(leader);
    world_run(5 * SECOND_MS);
    process_start(leader);
    pass_time(MINUTE_MS);
}

/* --- churn --- */

/* The first machine goes early, so that the run is long enough to see it erased. After that, half of the victims are hosts with
 * the newest version, such as the canary. */
static struct sim_host *choose_victim(void)
{
    if (group.started < 2)
        return fleet.hosts;
    struct sim_host *victim = &fleet.hosts[world_draw(0, fleet.count - 1)];
    const bool is_aimed = world_chance(50);
    EACH_HOST (host)
        victim = is_aimed && host->newest_tried > victim->newest_tried ? host : victim;
    return victim;
}

static uint32_t number_machine(const char *name)
{
    uint32_t number = 0;
    for (const char *digit = name + strlen(NAME_HEAD); digit < name + strlen(NAME_HEAD "0000"); digit++)
        number = 10 * number + (uint32_t)(*digit - '0');
    return number;
}

static bool has_begun_undo(const struct sim_host *host)
{
    const struct sim_program *web = &host->programs[PROGRAM_WEB];
    return host->newest_tried == group.undone &&
           (program_is_switching(web) || fleet_number(web->version) != group.undone);
}

static bool is_first_of_undo(const struct sim_host *mine)
{
    EACH_HOST (host)
        if (has_begun_undo(host) != (host == mine))
            return false;
    return group.undone != 0;
}

static void replace_host(void *context)
{
    struct sim_host *host = choose_victim();
    group.is_first_replaced |= is_first_of_undo(host);
    REQUIRE(group.started < DEAD_MAX, "forget/length", "the run is too long for %u names", DEAD_MAX);
    if (strncmp(host->name, NAME_HEAD, strlen(NAME_HEAD)) == 0)
        group.died_ms[number_machine(host->name)] = world.now_ms;
    agent_crash(host, world_draw(1000, 30000));
    EACH_PROGRAM (program, host)
        program_erase(program);
    (void)text_print(host->name, sizeof host->name, NAME_HEAD "%04u", group.started++);
    host->sync = (struct sync_state){0};
    host->flag_is_killed = false;
    host->newest_tried = 0;
    agent_flags_init(host);
    promises_forget_host(host);
    alarm_set(&group.replacement, world_draw(REPLACE_MS, 2 * REPLACE_MS), replace_host, context);
}

static bool must_be_erased(uint32_t machine)
{
    const uint64_t kept_ms = (1 + FORGOTTEN_KEPT_TIMES) * group.forget_after_ms + 2 * NOTICE_MS;
    return group.died_ms[machine] != 0 && world.now_ms > group.died_ms[machine] + kept_ms;
}

static bool check_key(void *context, struct span key, struct span value)
{
    const char kind = *(const char *)key.data,
               *name = memmem(key.data, key.bytes, NAME_HEAD "0", strlen(NAME_HEAD "0"));
    (void)value;
    if (name == NULL || kind == 'A') /* the audit trail has its own retention */
        return true;
    ++*(uint32_t *)context;
    REQUIRE(!must_be_erased(number_machine(name)), "forget/records", "a key of kind %c still names %.7s",
            kind, name);
    return true;
}

/* Whatever its kind, no key outlives the bound that the manual gives. @return how many name a machine */
static uint32_t check_records(void)
{
    const struct store_key first = store_key1(1, span_of(NULL, 0)), limit = store_key1(127, span_of(NULL, 0));
    uint32_t count = 0;
    reader_scan_range(view_reader(reference_view()), &first, &limit, check_key, &count);
    REQUIRE(count_fleet() <= GROUP_HOSTS + 1 + (NOTICE_MS + group.forget_after_ms) / REPLACE_MS,
            "forget/records", "the fleet has grown to %u hosts", count_fleet());
    return count;
}

static void try_kill_switch(void)
{
    (void)world_do("POST", "/v1/kill-switches/stop/activate", "{'reason': 'r'}");
    day.killed_ms = world.now_ms;
    pass_time(5 * SECOND_MS);
    day.killed_ms = 0;
    (void)world_do("POST", "/v1/kill-switches/stop/reset",
                   "{'reason': 'r', 'approver': 'second@example.com', 'root_cause': 'c'}");
}

/* An undo needs no person. If it waits for one all the same, the operator follows the advice. */
static void watch_first_host(uint32_t destination)
{
    const uint64_t began_ms = world.now_ms;
    for (; fleet_count_running(text_of("1.%u", destination)) < 2; pass_time(5 * SECOND_MS)) {
        REQUIRE(world.now_ms < began_ms + END_MS, "forget/undo", "the undo of 1.%u gets no further",
                group.undone);
        if (!way_out_advises(text_of("recover h%u rollback --pace staged --despite down", group.undone)))
            continue;
        promise_break(group.is_first_replaced ? "comes-back/first-host" : "forget/undo",
                      "an undo waits for a person");
        way_out_follow_status();
    }
}

/* A machine that has died during the rollback makes it `failed`, until that host is forgotten. */
static void await_rollback(uint32_t version)
{
    const uint64_t end_ms = world.now_ms + NOTICE_MS + group.forget_after_ms;
    while (strcmp(member_text(world_do("GET", text_of("/v1/rollouts/h%u?nodes=false", version), NULL),
                              "outcome"),
                  "rolled_back") != 0) {
        REQUIRE(world.now_ms < end_ms, "forget/undo", "the rollback of 1.%u doesn't end well", version);
        pass_time(5 * SECOND_MS);
    }
}

/* The loss of a canary looks like the work of a bad version, so it stays on record until a person removes it.
 * @return whether the newest release has lost its canary */
static bool remove_lost_canary(void)
{
    struct plan plan;
    SCOPED_ARENA(arena, FLEET_ARENA);
    const bool is_lost = fleet_plan(reference_view(), fleet.shipped, &arena, &plan) && plan.guard.lost_canary;
    if (is_lost)
        (void)world_do("DELETE", text_of("/v1/hosts/%s?reason=r", plan.guard.canary), NULL);
    return is_lost;
}

/* Now and then, the next machine goes in the first moments of the release. */
static uint32_t release_amid_churn(enum sim_flaw flaw)
{
    if (group.started >= 2 && world_chance(30))
        alarm_set(&group.replacement, world_draw(0, 20000), replace_host, NULL);
    do {
        begin_release(flaw);
        for (const uint64_t end_ms = world.now_ms + END_MS; !has_ended(fleet.shipped);) {
            pass_time(5 * SECOND_MS);
            way_out_follow_status();
            REQUIRE(world.now_ms < end_ms, "way-out/no-advice",
                    "the release doesn't end, and `status` has no command");
        }
        day.ignores_failures = remove_lost_canary() && flaw == FLAW_NONE;
    } while (day.ignores_failures);
    expect_outcome(fleet.shipped, flaw == FLAW_NONE ? "completed" : "rolled_back");
    return (uint32_t)fleet.shipped;
}

/* Of four releases, one is undone and one is bad. @return the version that hosts run afterwards */
static uint32_t play_round(uint32_t round, uint32_t good)
{
    const uint32_t version = release_amid_churn(round % 4 == 3 ? FLAW_NO_START : FLAW_NONE);
    if (round % 4 == 1)
        pass_time(world_draw(0, 2 * REPLACE_MS));
    stop_watch_begin();
    group.undone = round % 4 == 1 ? version : 0;
    group.is_first_replaced = false;
    if (round % 4 == 1)
        undo_version(version);
    try_kill_switch();
    if (round % 4 == 1)
        watch_first_host(good);
    good = round % 2 == 0 ? version : good;
    await_version(good);
    stop_watch_end();
    if (round % 4 == 1)
        await_rollback(version);
    return good;
}

/* Records are kept for a fifth of the run: in a day, `forget_after` is three minutes. */
void play_churn(void)
{
    const uint64_t run_ms =
        world.options.minutes * MINUTE_MS > RUN_MS_MIN ? world.options.minutes * MINUTE_MS : RUN_MS_MIN;
    const uint64_t began_ms = world.now_ms;
    open_group(GROUP_HOSTS, run_ms / 480);
    replace_host(NULL);
    for (uint32_t round = 0, good = 0; world.now_ms < began_ms + run_ms; round++) {
        const uint64_t end_ms = world.now_ms + run_ms / RELEASES_MAX;
        good = play_round(round, good);
        if (round % 16 == 2)
            restart_leader();
        world_run(end_ms > world.now_ms ? end_ms - world.now_ms : 0);
        await_version(good);
        REQUIRE(check_records() > 0, "forget/records", "no key names a machine");
    }
    REQUIRE(must_be_erased(0), "forget/length", "the run was too short to check erasing");
    alarm_clear(&group.replacement);
    recovery_save_disks();
    await_version(release_version(FLAW_NONE));
    recovery_check(RECOVERY_RESTORE);
}

/* --- wrong-silence: 1.1 and 1.2 have completed --- */

#define FORGET_MS MINUTE_MS
#define FEW_HOSTS 6u

static void cut_off(uint32_t first)
{
    for (uint32_t i = first; i < fleet.count; i++)
        agent_disconnect(&fleet.hosts[i], FOR_LONG_MS);
}

static void await_forgetting(uint32_t left)
{
    world_run(NOTICE_MS + FORGET_MS);
    expect_fleet(left);
}

static void reconnect_all(void)
{
    EACH_HOST (host) {
        host->absent_until_ms = host->is_offline ? world.now_ms : host->absent_until_ms;
        agent_reconnect(host);
    }
    pass_time(5 * SECOND_MS);
    expect_fleet(fleet.count);
}

static void lose_all(void)
{
    cut_off(0);
    await_forgetting(FEW_HOSTS);
}

/* Only the hosts' own records know 1.0. */
static void keep_way_back(void)
{
    cut_off(1);
    await_forgetting(1);
    reconnect_all();
    EACH_HOST (host)
        REQUIRE(!program_is_busy(&host->programs[PROGRAM_WEB]), "forget/moved", "%s moves on its return",
                host->name);
    for (uint32_t version = 2; version > 0; version--) {
        undo_version(version);
        await_version(version - 1);
        expect_outcome(version, "rolled_back");
    }
}

static void miss_undo(void)
{
    cut_off(1);
    world_run(world_draw(0, 1) * (NOTICE_MS + FORGET_MS)); /* with an open offer, or without */
    undo_version(2);
    world_run(END_MS);
    expect_fleet(1);
    expect_outcome(2, "rolled_back");
    reconnect_all();
    await_version(1);
}

static void miss_release(void)
{
    (void)world_do("PUT", "/v1/hosts/w5/pins/web", "{'reason': 'r'}");
    cut_off(1);
    (void)release_version(FLAW_NONE);
    await_forgetting(1);
    reconnect_all();
    pass_time(3 * MINUTE_MS);
    REQUIRE(fleet_count_running("1.3") == FEW_HOSTS - 1 && fleet.hosts[5].newest_tried == 2, "forget/pin",
            "not exactly the hosts without a pin have moved");
}

/* Machines die in their switch, after this many have survived it. */
static void kill_machines(uint32_t survivors)
{
    bool has_begun[FEW_HOSTS] = {0};
    uint32_t begun = 0;
    begin_release(FLAW_NONE);
    for (const uint64_t end_ms = world.now_ms + END_MS; world.now_ms < end_ms; world_run(SECOND_MS))
        EACH_HOST (host) {
            if (has_begun[host - fleet.hosts] ||
                strcmp(host->programs[PROGRAM_WEB].keeper.version, "1.3") != 0)
                continue;
            has_begun[host - fleet.hosts] = true;
            if (++begun <= survivors)
                continue;
            world_run(SECOND_MS); /* it reports that it switches */
            agent_crash(host, FOR_LONG_MS);
            worker_kill(&host->programs[PROGRAM_WEB]);
        }
    REQUIRE(begun > survivors && begun <= survivors + day.max_parallel, "forget/killed",
            "the release has reached %u hosts", begun);
    expect_fleet(FEW_HOSTS);
}

static void kill_canary(void)
{
    kill_machines(0);
}

static void kill_later_hosts(void)
{
    kill_machines(1);
}

static void lose_partner(void)
{
    EACH_HOST (host) {
        host->site = host == &fleet.hosts[0] || host == &fleet.hosts[5] ? "lab" : NULL;
        agent_report(host);
    }
    day.has_one_per = true;
    await_version(release_version(FLAW_NONE));
    cut_off(4);
    await_forgetting(FEW_HOSTS - 1);
    begin_release(FLAW_NONE);
    pass_time(5 * MINUTE_MS);
    REQUIRE(fleet.hosts[0].newest_tried == 3, "forget/one-per", "w0 switches while its partner is silent");
}

/* The only host in touch no longer has the artifact. */
static void lose_service(void)
{
    struct sim_host *other = &fleet.hosts[0];
    (void)world_do("PUT", "/v1/hosts/w0/pins/web", "{'reason': 'r'}");
    program_command(&other->programs[PROGRAM_WEB], (struct offer){.release = release_of(""), .remove = true});
    fleet.watch_action = NULL; /* a person uninstalls */
    cut_off(1);
    await_forgetting(2);
    undo_version(2);
}

/* Time without a cluster doesn't count, and time under earlier leaders does. */
static void lose_cluster(void)
{
    group.forget_after_ms = 20 * MINUTE_MS;
    cut_off(FEW_HOSTS - 1);
    world_run(15 * MINUTE_MS);
    for (uint32_t i = 0; i < world.count; i++)
        process_crash(&world.processes[i]);
    world_run(group.forget_after_ms);
    for (uint32_t i = 0; i < world.count; i++)
        process_start(&world.processes[i]);
    await_forgetting(FEW_HOSTS);
    await_forgetting(FEW_HOSTS - 1);
}

/* The backup has forgotten hosts that have since returned, and moved on. */
static void restore_cluster(void)
{
    cut_off(2);
    await_forgetting(2);
    recovery_save_disks();
    reconnect_all();
    await_version(release_version(FLAW_NONE));
    recovery_check(world_draw(RECOVERY_REVERT, RECOVERY_RESTORE));
    recovery_check_releases();
}

void play_wrong_silence(void)
{
    static void (*const cases[])(void) = {lose_all,     keep_way_back,    miss_undo,    miss_release,
                                          kill_canary,  kill_later_hosts, lose_partner, lose_service,
                                          lose_cluster, restore_cluster};
    open_group(FEW_HOSTS, FORGET_MS);
    await_version(release_version(FLAW_NONE));
    await_version(release_version(FLAW_NONE));
    cases[world.options.seed % (sizeof cases / sizeof cases[0])]();
}
