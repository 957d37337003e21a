/* Goal: the retention bounds the host records of ended plans, and no host can tell.
 * Method: two state machines apply one log, except for the entry that sets the retention. */
#include "support/fleet_fixture.h"
#include "support/fsm_draws.h"
#include "support/histories.h"

#include <inttypes.h>

#include "fsm/rollout/commands/retention.h"
#include "fsm/rollout/wanted/pruned.h"

#define ALL          "[{}]"
#define MANUAL       "[{\"stage_id\": \"s\", \"gates\": [{\"kind\": \"manual\"}]}]"
#define SITE(name)   "[{\"target\": {\"labels\": {\"site\": \"" name "\"}}}]"
#define KEEP         "{\"keep_seconds\": %u, \"reason\": \"r\"}"
#define TEXT(...)    arena_printf(&keeper->arena, __VA_ARGS__)
#define RANDOM_HOSTS 4u
#define RANDOM_PLANS 110u

static struct fixture *keeper, *pruner; /* commands go to the keeper; catch_up() repeats them */
static struct fleet fleet;
static uint32_t released;

static int set_up(void **state)
{
    (void)state;
    keeper = fixture_new();
    pruner = fixture_new();
    fleet = (struct fleet){.fixture = keeper};
    released = 0;
    fixture_found(keeper, FSM_LEVEL);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    fixture_free(keeper);
    fixture_free(pruner);
    return 0;
}

static void catch_up(void)
{
    const uint32_t count = keeper->log->count - pruner->log->count;
    while (pruner->log->count < keeper->log->count) {
        const struct span data = keeper->log->entries[pruner->log->count].data;
        fixture_append(pruner->log, ENTRY_COMMAND, data.data, data.bytes);
    }
    pruner->log->wall_ms = keeper->log->wall_ms;
    if (count > 0)
        fixture_apply(pruner, count);
}

static void set_retention(uint32_t seconds)
{
    catch_up();
    assert_result(run(keeper, "retention.set", KEEP, 0u), RESULT_OK);
    assert_result(run(pruner, "retention.set", KEEP, seconds), RESULT_OK);
}

/* @return whether the sweep wants another tick */
static bool sweep_once(void)
{
    catch_up();
    const uint64_t rows = fixture_rows(pruner, 'n');
    tick(keeper);
    catch_up();
    assert_true(fixture_rows(pruner, 'n') + RETENTION_TICK_UNITS >= rows);
    struct view *view = view_open(pruner->fsm);
    const uint64_t next_ms = retention_next_deadline_ms(view);
    view_close(view);
    return next_ms != 0 && next_ms <= pruner->log->wall_ms;
}

static void sweep_an_hour_later(void)
{
    pass_time(keeper, HOUR_MS);
    while (sweep_once())
        continue;
}

static bool is_pruned(const char *plan_id)
{
    struct plan plan;
    const struct reader reader = {.store = fsm_store(pruner->fsm)};
    catch_up();
    return plan_read(reader, plan_id, &pruner->arena, &plan) && pruned_at_ms(reader, &plan) != 0;
}

static bool is_followed(const char *plan_id)
{
    const char *plan_ids[PLAN_STARTED_MAX];
    const struct reader reader = {.store = fsm_store(keeper->fsm)};
    for (uint32_t i = plan_started(reader, "web", &keeper->arena, PLAN_STARTED_MAX, plan_ids); i > 0; i--)
        if (strcmp(plan_ids[i - 1], plan_id) == 0)
            return true;
    return false;
}

static void add_host(const char *name, const char *site)
{
    struct fleet_host *host = fleet_add(&fleet, name, "0");
    snprintf(host->labels, sizeof host->labels, "\"site\": \"%s\"", site);
}

static void add_hosts(uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        add_host(TEXT("web-%03u", i), i % 2 ? "lab" : "shop");
    fleet_settle(&fleet);
}

static void release(uint32_t count, const char *stages)
{
    for (uint32_t i = 0; i < count; i++) {
        released++;
        publish(keeper, TEXT("web-%u", released), TEXT("%u", released), NULL, stages);
        fleet_prove(&fleet);
    }
}

/* --- comparing the two --- */

struct rows {
    uint64_t hash, bytes;
};

static bool add_row(void *context, struct span key, struct span value)
{
    struct rows *rows = context;
    rows->hash = (rows->hash * 31 + span_hash(key)) * 31 + span_hash(value);
    rows->bytes += key.bytes + value.bytes;
    return true;
}

static struct rows sum_rows(struct fixture *fixture, const char *kinds)
{
    struct rows rows = {0};
    for (; *kinds != '\0'; kinds++) {
        const struct store_key prefix = store_key1(*kinds, span_of(NULL, 0));
        store_scan(fsm_store(fixture->fsm), &prefix, false, add_row, &rows);
    }
    return rows;
}

static void assert_same_json(json_t *kept, json_t *pruned)
{
    if (!json_equal(kept, pruned))
        fail_msg("without retention: %s\nwith it: %s", json_dumps(kept, JSON_ENCODE_ANY),
                 json_dumps(pruned, JSON_ENCODE_ANY));
    json_decref(kept);
    json_decref(pruned);
}

static json_t *preview_undo(struct fixture *fixture, const char *version)
{
    struct error error = {0};
    json_t *json = NULL;
    struct view *view = view_open(fixture->fsm);
    const enum error_code code = view_undo(view, "web", version, &json, &error);
    view_close(view);
    return code == ERROR_OK ? json : json_string(error.message);
}

/* Hosts' records have their offers, pins, adopted versions and staged flags. */
static void assert_hosts_cannot_tell(void)
{
    bool differs;
    catch_up();
    assert_int_equal(sum_rows(keeper, "hHXVf").hash, sum_rows(pruner, "hHXVf").hash);
    if (fixture_rows(keeper, 'n') == fixture_rows(pruner, 'n'))
        return; /* nothing was deleted yet, and the views are slow */
    const uint32_t turn = keeper->log->count % (fleet.count + 1);
    const char *version = turn < fleet.count ? fleet.hosts[turn].version : NULL;
    assert_same_json(preview_undo(keeper, version), preview_undo(pruner, version));
    for (const struct fleet_host *host = fleet.hosts; host < fleet.hosts + fleet.count; host++)
        assert_same_json(fleet_ask(&fleet, host, &differs),
                         fleet_ask(&(struct fleet){.fixture = pruner}, host, &differs));
}

static json_t *read_outcome(struct fixture *fixture, const char *plan_id)
{
    static const char *const others[] = {"nodes", "nodes_cut", "pruned_at", "rollback_to"};
    json_t *plan = plan_get(fixture, plan_id);
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        json_object_del(plan, others[i]);
    return plan;
}

/* --- random histories --- */

static void release_at_random(const struct draws *a)
{
    released++;
    const uint32_t version = a->d[0] % 10 == 0 ? 1 + a->d[1] % released : released;
    const bool is_guarded = a->d[2] % 12 == 0;
    fleet.broken = a->d[3] % 10 == 0 ? TEXT("%u", version) : NULL;
    (void)run(keeper, "rollout.create",
              "{\"plan_id\": \"web-%u\", \"artifact\": {\"name\": \"web\", \"version\": \"%u\"%s}, "
              "\"stages\": %s, \"publish\": true%s}",
              released, version,
              a->d[4] % 20 == 0  ? ", \"no_rollback\": true"
              : a->d[4] % 4 == 1 ? TEXT(", \"previous_version\": \"%u\"", a->d[5] % version)
                                 : "",
              is_guarded ? ALL : PICK(a->d[6], ALL, ALL, ALL, SITE("lab"), SITE("lab"), SITE("shop"), MANUAL),
              is_guarded ? ", \"guard\": {\"prove_seconds\": 1}" : "");
}

/* A pruned plan refuses. That may differ from its twin only if no host follows the plan. */
static void recover_plan(uint32_t number, const char *how)
{
    if (is_followed(TEXT("web-%u", number)) || !is_pruned(TEXT("web-%u", number)))
        (void)run(keeper, "rollout.recover", "{\"plan_id\": \"web-%u\", \"reason\": \"r\"%s}", number, how);
}

static void adopt_host(struct fleet_host *host, uint32_t version)
{
    snprintf(host->version, sizeof host->version, "%u", version);
    assert_result(run(keeper, "host.report",
                      "{\"hosts\": [{\"host_id\": \"%s\", \"labels\": {%s}, \"followed\": \"lost%u\", "
                      "\"artifacts\": [{\"name\": \"web\", \"version\": \"%u\"}]}]}",
                      host->name, host->labels, released, version),
                  RESULT_OK);
    assert_result(run(keeper, "fleet.adopt", "{\"cluster_id\": \"lost%u\", \"reason\": \"r\"}", released),
                  RESULT_OK);
}

static void set_silent(struct fleet_host *host, bool is_silent)
{
    host->silent = is_silent;
    if (is_silent)
        (void)run(keeper, "host.silent", "{\"hosts\": [\"%s\"]}", host->name);
}

/* The reader never takes the change, so each one stays staged until the next replaces it. */
static void stage_flag(void)
{
    (void)run(keeper, "flag.define",
              "{\"key\": \"f\", \"type\": \"integer\", \"default\": 0, \"safe\": 0, \"reason\": \"r\"}");
    (void)run(keeper, "host.report",
              "{\"hosts\": [{\"host_id\": \"reader\", \"agent_version\": \"0.4.0\", \"seen\": 1, "
              "\"artifacts\": [{\"name\": \"db\", \"version\": \"1\", \"worker\": {\"runs\": true}}]}]}");
    (void)run(keeper, "host.pin", "{\"host_id\": \"reader\", \"artifact\": \"web\", \"reason\": \"r\"}");
    assert_result(run(keeper, "flags.release",
                      "{\"changes\": [{\"key\": \"f\", \"value\": %u}], \"guard\": {\"prove_seconds\": 1}, "
                      "\"reason\": \"r\"}",
                      released),
                  RESULT_CREATED);
}

static void disturb_at_random(const struct draws *a)
{
    struct fleet_host *host = &fleet.hosts[1 + a->d[1] % (RANDOM_HOSTS - 1)];
    const uint32_t any = 1 + a->d[2] % released, kind = a->d[0] % 16;
    if (kind <= 1) {
        recover_plan(released, ROLLBACK);
    } else if (kind <= 3) {
        recover_plan(any, PICK(a->d[3], ROLLBACK, RETRY, ROLLBACK ", \"policy\": \"keep\""));
    } else if (kind <= 5) {
        set_silent(host, a->d[3] % 4 == 0);
    } else if (kind == 6) {
        (void)run(keeper, PICK(a->d[3], "host.pin", "host.unpin", "host.unpin"),
                  "{\"host_id\": \"%s\", \"artifact\": \"web\", \"reason\": \"r\"}", host->name);
    } else if (kind == 7) {
        snprintf(host->version, sizeof host->version, "%u", any);
        host->by_hand = true;
    } else if (kind == 8) {
        (void)run(keeper, "host.remove", "{\"host_id\": \"%s\", \"reason\": \"r\"}", host->name);
    } else if (kind == 9 && !host->silent) {
        adopt_host(host, any);
    } else if (kind == 10) {
        stage_flag();
    }
}

static void settle_and_compare(void)
{
    assert_hosts_cannot_tell();
    fleet_prove(&fleet);
    sweep_an_hour_later();
}

/* Pruning begins late in the random history. So a merge run plays all its releases, and checks after a fifth of them. */
static void settle_and_compare_some(uint32_t step)
{
    if (history_is_played(step))
        settle_and_compare();
    else
        fleet_prove(&fleet);
}

/* One host sleeps through nearly everything. In the end, every plan that hosts follow is rolled back, the newest first. */
static void random_histories_give_the_same_offers_and_ways_back(void **state)
{
    const char *seed = getenv("AUTONOMY_SEED");
    struct fsm_random random = {.state = seed != NULL ? strtoull(seed, NULL, 10) : 1};
    (void)state;
    print_message("AUTONOMY_SEED=%" PRIu64 "\n", random.state);
    add_hosts(RANDOM_HOSTS);
    set_retention(1);
    release(3, ALL);
    set_silent(&fleet.hosts[0], true);
    while (released < RANDOM_PLANS) {
        const struct draws plan = random_draws(&random), trouble = random_draws(&random);
        release_at_random(&plan);
        if (plan.d[9] % 4 != 0)
            fleet_settle(&fleet);
        disturb_at_random(&trouble);
        settle_and_compare_some(released);
    }
    set_silent(&fleet.hosts[0], false);
    for (uint32_t number = released; number > 0; number--) {
        if (!is_followed(TEXT("web-%u", number)))
            continue;
        recover_plan(number, number > RANDOM_PLANS - 10 ? ROLLBACK ", \"despite_way_back\": true"
                                                        : ROLLBACK
                                 ", \"despite_way_back\": true, \"despite_no_rollback\": true");
        settle_and_compare_some(number);
    }
    assert_hosts_cannot_tell();
    const uint32_t pruned = fixture_count(pruner, "rollout.plan.pruned", AUDIT_SUCCESS);
    print_message("%u of %u plans were pruned, in %u entries\n", pruned, released, pruner->log->count);
    assert_true(pruned > 0);
}

/* --- single cases --- */

static void a_pruned_plan_keeps_its_outcome_and_says_what_is_gone(void **state)
{
    (void)state;
    add_hosts(2);
    release(1, ALL);
    release(1, SITE("lab"));
    release(1, ALL);
    act(keeper, "web-3", "rollout.recover", ROLLBACK); /* to two destinations */
    fleet_settle(&fleet);
    release(1, ALL);
    set_silent(&fleet.hosts[0], true);
    release(PLAN_SIBLINGS_MAX, ALL);
    sweep_an_hour_later();
    set_retention(86400);
    sweep_an_hour_later();
    assert_false(is_pruned("web-3"));

    pass_time(keeper, 24 * HOUR_MS);
    sweep_an_hour_later();
    assert_true(is_pruned("web-3"));
    assert_same_json(read_outcome(keeper, "web-3"), read_outcome(pruner, "web-3"));
    assert_false(is_pruned("web-4")); /* the silent host runs it */
    set_silent(&fleet.hosts[0], false);
    settle_and_compare();
    assert_true(is_pruned("web-4"));
    assert_int_equal(fixture_rows(pruner, 's'), fixture_rows(pruner, 'n'));
    assert_int_equal(fixture_rows(pruner, 'N'), 2);

    assert_result(run(pruner, "rollout.recover",
                      "{\"plan_id\": \"web-1\", \"reason\": \"r\", \"policy\": \"keep\"" ROLLBACK "}"),
                  RESULT_PLAN_TERMINAL);
    assert_result(
        run(pruner, "rollout.node", "{\"plan_id\": \"web-1\", \"node_id\": \"x\", \"state\": \"activated\"}"),
        RESULT_NODE_STATE);
    check_replay(pruner);
}

static void a_host_without_an_agent_keeps_its_plan(void **state)
{
    (void)state;
    add_hosts(1);
    release(3, ALL);
    for (uint32_t i = 2; i <= 3; i++)
        assert_result(run(keeper, "rollout.node",
                          "{\"plan_id\": \"web-%u\", \"node_id\": \"x\", \"state\": \"activated\"}", i),
                      RESULT_OK);
    release(PLAN_SIBLINGS_MAX, ALL);
    assert_result(run(keeper, "host.remove", "{\"host_id\": \"web-000\", \"reason\": \"r\"}"), RESULT_OK);
    set_retention(1);
    sweep_an_hour_later();
    assert_true(is_pruned("web-1"));
    assert_false(is_pruned("web-2") || is_pruned("web-3"));
}

/* Plans that were rolled back push web-2 out. Once 16 completed plans hide others, the end of web-1 could free a place for it. */
static void the_end_of_an_older_plan_brings_no_pruned_one_back(void **state)
{
    (void)state;
    add_hosts(2);
    release(1, MANUAL);
    release(1, "[{\"target\": {\"nodes\": [\"web-001\"]}}]");
    act(keeper, "web-2", "rollout.recover", ROLLBACK);
    for (uint32_t i = 0; i < PLAN_SIBLINGS_MAX; i++) {
        release(1, SITE("lab"));
        if (i < PLAN_SIBLINGS_MAX - PLAN_WAY_BACK_MAX)
            act(keeper, TEXT("web-%u", released), "rollout.recover", ROLLBACK);
    }
    set_retention(1);
    sweep_an_hour_later();
    assert_true(is_pruned("web-2"));
    act(keeper, "web-1", "rollout.recover", ROLLBACK ", \"despite_way_back\": true");
    assert_hosts_cannot_tell();
    assert_false(is_followed("web-2"));
}

static void no_rollback_stays_while_an_older_plan_is_followed(void **state)
{
    (void)state;
    add_hosts(2);
    release(1, ALL);
    assert_result(run(keeper, "rollout.create",
                      "{\"plan_id\": \"web-%u\", \"artifact\": {\"name\": \"web\", \"version\": \"2\", "
                      "\"no_rollback\": true}, "
                      "\"stages\": %s, \"publish\": true}",
                      ++released, SITE("shop")),
                  RESULT_CREATED);
    fleet_prove(&fleet);
    release(PLAN_SIBLINGS_MAX, SITE("shop"));
    assert_true(is_followed("web-1") && is_followed("web-2"));
    assert_false(is_followed("web-3"));
}

static void rollbacks_in_staging_leave_production_its_release_and_its_way_back(void **state)
{
    (void)state;
    add_hosts(2);
    release(2, SITE("shop"));
    release(1, SITE("lab"));
    for (uint32_t i = 0; i < PLAN_SIBLINGS_MAX + 4; i++) {
        release(1, SITE("lab"));
        act(keeper, TEXT("web-%u", released), "rollout.recover", ROLLBACK);
        fleet_prove(&fleet);
        assert_string_equal(fleet.hosts[1].version, "3");
    }
    add_host("new", "shop");
    fleet_prove(&fleet);
    assert_string_equal(fleet.hosts[2].version, "2");
    act(keeper, "web-2", "rollout.recover", ROLLBACK);
    fleet_prove(&fleet);
    assert_string_equal(fleet.hosts[0].version, "1");
}

/* A plan that is cancelled before its start has the hosts that it lists, and no host follows it. */
static void a_large_plan_takes_several_ticks_and_is_never_left_half_deleted(void **state)
{
    const char *names = "\"h0\"";
    (void)state;
    for (uint32_t i = 0; i < PLAN_LISTED_NODES_MAX; i++) {
        assert_result(run(keeper, "host.report", "{\"hosts\": [{\"host_id\": \"h%u\"}]}", i), RESULT_OK);
        names = i == 0 ? names : TEXT("%s, \"h%u\"", names, i);
    }
    for (uint32_t i = 1; i <= 2; i++) {
        publish(keeper, TEXT("web-%u", i), "1", NULL,
                TEXT("[{\"target\": {\"nodes\": [%s]}}], \"start_at\": \"2026-01-09T00:00:00Z\"", names));
        act(keeper, TEXT("web-%u", i), "rollout.cancel", "");
    }
    pass_time(keeper, HOUR_MS);
    set_retention(1);
    while (fixture_rows(pruner, 'n') == 2 * PLAN_LISTED_NODES_MAX)
        assert_true(sweep_once());
    assert_true(fixture_rows(pruner, 'n') > PLAN_LISTED_NODES_MAX);
    set_retention(0);
    fixture_restart(pruner, true);
    sweep_an_hour_later();
    assert_int_equal(fixture_rows(pruner, 'n'), PLAN_LISTED_NODES_MAX);
}

/* Prints the figures of docs/reference/retention.md: keys and values, before compression. */
static void host_records_stop_growing(void **state)
{
    static const char of_hosts[] = "nNst", of_plans[] = "pPXVwm";
    const uint32_t hosts = 10, releases = 10;
    struct fixture *const both[] = {keeper, pruner};
    int64_t host_bytes[2] = {0}, plan_bytes[2] = {0};
    (void)state;
    released = 100; /* so that all names are equally long */
    add_hosts(hosts);
    set_retention(1);
    for (uint32_t round = 0; round < 2; round++) {
        release(round == 0 ? PLAN_SIBLINGS_MAX : releases, ALL);
        sweep_an_hour_later();
        for (size_t i = 0; i < 2; i++) {
            host_bytes[i] = (int64_t)sum_rows(both[i], of_hosts).bytes - host_bytes[i];
            plan_bytes[i] = (int64_t)sum_rows(both[i], of_plans).bytes - plan_bytes[i];
        }
    }
    for (size_t i = 0; i < 2; i++)
        print_message("%s retention: %" PRId64 " bytes a host and release, %" PRId64 " a release; %" PRIu64
                      " a host after %u releases\n",
                      i == 0 ? "without" : "with", host_bytes[i] / hosts / releases, plan_bytes[i] / releases,
                      sum_rows(both[i], of_hosts).bytes / hosts, PLAN_SIBLINGS_MAX + releases);
    assert_true(host_bytes[0] > 0 && host_bytes[1] <= 0);
    assert_int_equal(fixture_rows(pruner, 'n'), PLAN_SIBLINGS_MAX * hosts);
}

#define twin_test(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        twin_test(random_histories_give_the_same_offers_and_ways_back),
        twin_test(a_pruned_plan_keeps_its_outcome_and_says_what_is_gone),
        twin_test(a_host_without_an_agent_keeps_its_plan),
        twin_test(the_end_of_an_older_plan_brings_no_pruned_one_back),
        twin_test(no_rollback_stays_while_an_older_plan_is_followed),
        twin_test(rollbacks_in_staging_leave_production_its_release_and_its_way_back),
        twin_test(a_large_plan_takes_several_ticks_and_is_never_left_half_deleted),
        twin_test(host_records_stop_growing),
    };
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
