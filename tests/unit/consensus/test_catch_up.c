/* A follower that was away gets what it lacks, however much that is. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "chaos/sim/cluster.h"

#define MANY 6000u /* entries: more than one frame takes, and more than may be on their way at once */

static uint32_t follower(struct cluster *cluster, uint32_t leader)
{
    (void)cluster;
    return (leader + 1) % 3;
}

/* Commits as many small commands, in bursts that a group holds. */
static void commit_many(struct cluster *cluster, uint32_t leader)
{
    uint64_t last = 0;
    for (uint32_t i = 0; i < MANY; i++) {
        last = cluster_propose(cluster, leader);
        assert_true(last != 0);
        if (i % 500 == 499)
            cluster_run(cluster, 50);
    }
    cluster_run(cluster, 1000);
    assert_int_equal(cluster_fate(cluster, last), CLUSTER_DONE);
}

/* A follower of three is away while MANY commands are committed, and has caught up. */
static struct cluster *come_back(uint64_t seed)
{
    struct cluster_options options = {.seed = seed};
    struct error error = {0};
    struct cluster *cluster = cluster_new(&options);
    cluster_form(cluster, 3);
    uint32_t leader = cluster_await_leader(cluster, 10000), away = follower(cluster, leader);
    cluster_stop(cluster, away);
    commit_many(cluster, leader);
    assert_int_equal(cluster_restart(cluster, away, &error), ERROR_OK);
    assert_true(cluster_settle(cluster, 20000));
    assert_true(cluster_applied(cluster, away) > MANY);
    return cluster;
}

/* Goal: thousands of small entries fit one frame's bytes, but not its count: they are sent in several.
 * Method: a follower is stopped, 6,000 commands are committed without it, it starts again and must get them
 * all. */
static void follower_gets_thousands_of_entries(void **state)
{
    (void)state;
    struct cluster *cluster = come_back(7);
    assert_true(cluster_end(cluster));
}

/* Goal: no turn of the loop applies a whole backlog: heartbeats, votes and HTTP would wait for it.
 * Method: a follower is away while 6,000 commands are committed;
 * the simulated cluster counts what each event made a node apply: an event, and the turn after it. */
static void backlog_is_applied_in_small_pieces(void **state)
{
    (void)state;
    struct cluster *cluster = come_back(13);
    assert_in_range(cluster_applied_at_once(cluster), 1, 2 * CONSENSUS_APPLY_MAX);
    assert_true(cluster_end(cluster));
}

/* Goal: a state transfer that takes longer than the log reaches back happens once, and isn't repeated for
 * ever. Method: the follower's state is as old as its transfer, up to three seconds; meanwhile the leader
 * commits twenty times what it keeps behind a snapshot, and goes on. */
static void log_waits_for_who_fetches_the_state(void **state)
{
    struct cluster_options options = {.seed = 11,
                                      .snapshot_entries = 50,
                                      .trailing_entries = 20,
                                      .fetch_max_ms = 3000,
                                      .fetch_as_begun = true};
    struct error error = {0};
    (void)state;
    struct cluster *cluster = cluster_new(&options);
    cluster_form(cluster, 3);
    uint32_t leader = cluster_await_leader(cluster, 10000), away = follower(cluster, leader);
    cluster_stop(cluster, away);
    for (uint32_t i = 0; i < 400; i++) {
        assert_true(cluster_propose(cluster, leader) != 0);
        cluster_run(cluster, 5);
    }
    assert_int_equal(cluster_restart(cluster, away, &error), ERROR_OK);
    for (uint32_t i = 0; i < 2000; i++) { /* ten seconds without a pause */
        assert_true(cluster_propose(cluster, leader) != 0);
        cluster_run(cluster, 5);
    }
    assert_true(cluster_applied(cluster, away) + 100 > cluster_applied(cluster, leader));
    assert_int_equal(cluster_status(cluster, away).fetches_total, 1);
    assert_true(cluster_settle(cluster, 20000));
    assert_true(cluster_end(cluster));
}

/* Goal: a node that gets no state asks for it about once a second, not with every heartbeat, since each time
 * the others copy theirs. Method: all that a follower behind the log's head asks for fails, at once. */
static void refused_state_is_asked_for_in_moderation(void **state)
{
    struct cluster_options options = {
        .seed = 5, .snapshot_entries = 50, .trailing_entries = 20, .fetch_max_ms = 1, .fetch_fails = true};
    struct error error = {0};
    (void)state;
    struct cluster *cluster = cluster_new(&options);
    cluster_form(cluster, 3);
    uint32_t leader = cluster_await_leader(cluster, 10000), away = follower(cluster, leader);
    cluster_stop(cluster, away);
    for (uint32_t i = 0; i < 400; i++) {
        assert_true(cluster_propose(cluster, leader) != 0);
        cluster_run(cluster, 5);
    }
    assert_int_equal(cluster_restart(cluster, away, &error), ERROR_OK);
    cluster_run(cluster, 10000);
    assert_in_range(cluster_status(cluster, away).fetches_total, 5, 11);
    assert_true(cluster_end(cluster));
}

/* A node joins after so many commands, catches up while more come, and survives a power cut. @return the states that it took */
static uint64_t join_after(struct cluster_options options, uint32_t commands)
{
    struct cluster *cluster = cluster_new(&options);
    cluster_form(cluster, 3);
    const uint32_t leader = cluster_await_leader(cluster, 10000);
    for (uint32_t i = 0; i < commands; i++) {
        assert_true(cluster_propose(cluster, leader) != 0);
        cluster_run(cluster, 1);
    }
    const uint32_t node = cluster_join(cluster);
    assert_int_equal(cluster_add(cluster, node, 5000), ERROR_OK);
    for (uint32_t i = 0; i < 200; i++) {
        assert_true(cluster_propose(cluster, leader) != 0);
        cluster_run(cluster, 5);
    }
    assert_true(cluster_settle(cluster, 20000));
    assert_int_equal(cluster_assign(cluster, node, MEMBER_VOTER, 5000), ERROR_OK);
    cluster_crash(cluster, node);
    const uint64_t installs = cluster_installs(cluster);
    assert_int_equal(cluster_restart(cluster, node, &(struct error){0}), ERROR_OK);
    assert_true(cluster_settle(cluster, 20000));
    assert_int_equal(cluster_applied(cluster, node),
                     cluster_applied(cluster, cluster_await_leader(cluster, 10000)));
    assert_true(cluster_end(cluster));
    return installs;
}

/* Goal: a new member takes the state in place of a long log, whether the state or the log reaches it first. A short log is
 * replayed, and so is a long one if no node gives a state. Method: no snapshots, so the log begins at its first entry. */
static void new_member_fetches_the_state_of_a_long_log(void **)
{
    for (uint64_t seed = 1; seed <= 6; seed++) {
        const struct cluster_options options = {
            .seed = seed, .fetch_max_ms = seed % 2 ? 1 : 2000, .fetch_as_begun = seed > 2};
        assert_int_equal(join_after(options, 600), 1);
    }
    assert_int_equal(join_after((struct cluster_options){.seed = 7}, 300), 0);
    assert_int_equal(join_after((struct cluster_options){.seed = 8, .fetch_fails = true}, 600), 0);
}

#define GATHER_MS 200u

static void commit_quietly(struct cluster *cluster, uint32_t leader, uint32_t count)
{
    uint64_t last = 0;
    for (uint32_t i = 0; i < count; i++)
        last = cluster_propose(cluster, leader);
    cluster_run(cluster, GATHER_MS / 4);
    assert_int_equal(cluster_fate(cluster, last), CLUSTER_DONE);
}

static void commit_some(struct cluster *cluster, uint32_t leader, uint32_t count)
{
    consensus_note_waiting_follower(cluster_node(cluster, leader));
    commit_quietly(cluster, leader, count);
}

static void on_applied(void *context, uint64_t index, const struct error *error)
{
    assert_null(error);
    *(uint64_t *)context = index;
}

/* Goal: a follower lets entries gather under load only, not for longer than it may, and not while somebody waits for them.
 * Method: single commands, then groups of eight; how far it is behind its leader. */
static void follower_gathers_under_load(void **state)
{
    struct cluster *cluster = cluster_new(&(struct cluster_options){.seed = 1, .gather_ms = GATHER_MS});
    struct error error = {0};
    uint64_t seen = 0;
    (void)state;
    cluster_form(cluster, 3);
    const uint32_t leader = cluster_await_leader(cluster, 10000), other = follower(cluster, leader);
    cluster_run(cluster, 1000);
    static const uint32_t counts[] = {1, 1, 8, 8}, behind[] = {0, 0, 0, 8};
    for (size_t i = 0; i < 4; i++) {
        commit_some(cluster, leader, counts[i]);
        assert_int_equal(cluster_applied(cluster, leader) - cluster_applied(cluster, other), behind[i]);
    }
    const uint64_t index = cluster_applied(cluster, leader);
    assert_int_equal(
        consensus_wait(cluster_node(cluster, other), index, CONSENSUS_NEVER, on_applied, &seen, &error),
        ERROR_OK);
    cluster_run(cluster, GATHER_MS / 4);
    assert_int_equal(seen, index);

    commit_some(cluster, leader, 8);
    assert_int_equal(cluster_applied(cluster, other), index);
    cluster_run(cluster, GATHER_MS);
    assert_int_equal(cluster_applied(cluster, other), index + 8);
    assert_true(cluster_end(cluster));
}

/* Goal: single commands that follow each other closely are load, too; what has gathered is one group, also a large one.
 * Method: eight within the time to gather; then many more. */
static void follower_gathers_single_commands(void **state)
{
    struct cluster *cluster = cluster_new(&(struct cluster_options){.seed = 1, .gather_ms = 5 * GATHER_MS});
    (void)state;
    cluster_form(cluster, 3);
    const uint32_t leader = cluster_await_leader(cluster, 10000), other = follower(cluster, leader);
    cluster_run(cluster, 10 * GATHER_MS);
    for (uint32_t i = 1; i <= 8; i++) {
        commit_some(cluster, leader, 1);
        assert_int_equal(cluster_applied(cluster, leader) - cluster_applied(cluster, other),
                         i > 4 ? i - 4 : 0);
    }
    commit_some(cluster, leader, 3 * CONSENSUS_APPLY_MAX);
    assert_int_equal(cluster_applied(cluster, leader) - cluster_applied(cluster, other),
                     4 + 3 * CONSENSUS_APPLY_MAX);
    cluster_run(cluster, 3 * GATHER_MS);
    assert_int_equal(cluster_applied(cluster, other), cluster_applied(cluster, leader));
    assert_true(cluster_applied_at_once(cluster) >= 4 + 3 * CONSENSUS_APPLY_MAX);
    assert_true(cluster_end(cluster));
}

static uint64_t count_unannounced(struct cluster *cluster, uint32_t leader)
{
    struct consensus_status status;
    consensus_status(cluster_node(cluster, follower(cluster, leader)), &status);
    return cluster_applied(cluster, leader) - status.commit_index;
}

/* Goal: only under load does a commit wait for the next entries, for a bounded time, and not while a client waits at a follower.
 * Method: heartbeats, which announce it too, are rare. */
static void entries_announce_the_commit_under_load(void **state)
{
    struct cluster *cluster = cluster_new(&(struct cluster_options){
        .seed = 1, .gather_ms = GATHER_MS, .heartbeat_ms = 5000, .election_timeout_ms = 30000});
    (void)state;
    cluster_form(cluster, 3);
    const uint32_t leader = cluster_await_leader(cluster, 100000);
    cluster_run(cluster, 1000);
    commit_quietly(cluster, leader, 1);
    assert_int_equal(count_unannounced(cluster, leader), 0);
    for (int i = 0; i < 3; i++) {
        commit_quietly(cluster, leader, 8);
        assert_int_equal(count_unannounced(cluster, leader), 8);
    }
    cluster_run(cluster, GATHER_MS / 2);
    assert_int_equal(count_unannounced(cluster, leader), 0);

    commit_quietly(cluster, leader, 8);
    consensus_note_waiting_follower(cluster_node(cluster, leader));
    cluster_run(cluster, GATHER_MS / 8);
    assert_int_equal(count_unannounced(cluster, leader), 0);
    commit_quietly(cluster, leader, 8);
    assert_int_equal(count_unannounced(cluster, leader), 0);
    assert_true(cluster_end(cluster));
}

/** Keeps a group of `in_flight` from being committed, and proposes one more command. @return whether that waits */
static bool next_command_waits(struct cluster *cluster, uint32_t leader, uint32_t in_flight)
{
    cluster_run(cluster, 5000);
    for (uint32_t i = 0; i < 3; i++)
        cluster_hold_syncs(cluster, i, true);
    const uint64_t last = cluster_status(cluster, leader).last_index + in_flight + 1;
    for (uint32_t i = 0; i <= in_flight; i++) {
        assert_true(cluster_propose(cluster, leader) != 0);
        if (i + 1 >= in_flight)
            cluster_run(cluster, 1);
    }
    const bool waits = cluster_status(cluster, leader).last_index < last;
    cluster_run(cluster, GATHER_MS / 4);
    assert_int_equal(cluster_status(cluster, leader).last_index, last);
    for (uint32_t i = 0; i < 3; i++)
        cluster_hold_syncs(cluster, i, false);
    return waits;
}

/* Goal: a group waits for the last one's commit only under load, for a bounded time, and not where nodes are far apart.
 * Method: no disk syncs meanwhile, and heartbeats, which would wake the leader too, are rare. */
static void next_group_waits_for_the_last_under_load(void **state)
{
    struct cluster *cluster = cluster_new(&(struct cluster_options){
        .seed = 1, .gather_ms = GATHER_MS, .heartbeat_ms = 5000, .election_timeout_ms = 30000});
    (void)state;
    cluster_form(cluster, 3);
    const uint32_t leader = cluster_await_leader(cluster, 100000);
    assert_false(next_command_waits(cluster, leader, 1));
    assert_true(next_command_waits(cluster, leader, 8));
    fake_network_options(cluster_network(cluster))->delay_min_ms = GATHER_MS / 4;
    fake_network_options(cluster_network(cluster))->delay_max_ms = GATHER_MS / 4;
    assert_false(next_command_waits(cluster, leader, 8));
    assert_true(cluster_end(cluster));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(follower_gets_thousands_of_entries),
        cmocka_unit_test(backlog_is_applied_in_small_pieces),
        cmocka_unit_test(log_waits_for_who_fetches_the_state),
        cmocka_unit_test(refused_state_is_asked_for_in_moderation),
        cmocka_unit_test(new_member_fetches_the_state_of_a_long_log),
        cmocka_unit_test(follower_gathers_under_load),
        cmocka_unit_test(follower_gathers_single_commands),
        cmocka_unit_test(entries_announce_the_commit_under_load),
        cmocka_unit_test(next_group_waits_for_the_last_under_load),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
