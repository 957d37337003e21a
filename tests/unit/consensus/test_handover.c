/* Leadership handed to another voter on request, over whole nodes in virtual time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "support/cluster_fixture.h"

/* Goal: a handover takes milliseconds, says "transfer", and refuses nothing that the old leader had
 * submitted. Method: ten in a row, each in the middle of writes. */
static void handover_is_quick_and_loses_nothing(void **state)
{
    struct cluster *cluster = form(3);

    (void)state;
    for (int round = 0; round < 10; round++) {
        uint32_t leader = cluster_await_leader(cluster, 1000);
        uint64_t submitted = cluster_propose(cluster, leader);
        cluster_run(cluster, 1);
        uint64_t began_ms = cluster_now_ms(cluster);
        assert_int_equal(cluster_transfer(cluster, -1, 2000), ERROR_OK);
        assert_true(cluster_now_ms(cluster) - began_ms < 60);
        uint32_t next = cluster_await_leader(cluster, 1000);
        assert_int_not_equal(next, leader);
        assert_non_null(strstr(cluster_last_elected(cluster, next), "transfer"));
        assert_int_equal(cluster_fate(cluster, submitted), CLUSTER_DONE);
    }
    done(cluster);
}

static bool is_told_to_stand(struct cluster *cluster, void *successor)
{
    const uint32_t node = *(const uint32_t *)successor;
    const struct consensus_status status = cluster_status(cluster, node);
    return status.role == CONSENSUS_CANDIDATE && status.taker_id == cluster_id(cluster, node);
}

/* Goal: a successor takes commands while it is being elected, and they enter the log right behind its first
 * one. Method: one proposed to the candidate, whose voters' disks are slow; the old leader names it and takes
 * none. */
static void successor_takes_commands_while_it_is_elected(void **state)
{
    struct cluster *cluster = form(3);
    uint32_t leader = cluster_await_leader(cluster, 1000), successor = other_than(leader);

    (void)state;
    cluster_run(cluster, 50);
    assert_int_equal(cluster_transfer(cluster, (int)successor, 0), ERROR_OK); /* begun */
    assert_true(cluster_run_until(cluster, is_told_to_stand, &successor, 100));
    uint64_t last = cluster_status(cluster, successor).last_index;
    assert_int_equal(cluster_status(cluster, leader).taker_id, cluster_id(cluster, successor));
    assert_int_equal(cluster_propose(cluster, leader), 0);
    uint64_t asked = cluster_propose(cluster, successor);
    assert_int_not_equal(asked, 0);
    cluster_run(cluster, 100);
    assert_int_equal(cluster_fate(cluster, asked), CLUSTER_DONE);
    assert_int_equal(cluster_committed_at(cluster, asked), last + 2);
    assert_int_equal(cluster_status(cluster, leader).taker_id, cluster_id(cluster, successor));
    done(cluster);
}

static bool takes_none(struct cluster *cluster, void *leader)
{
    const uint32_t node = *(const uint32_t *)leader;
    return cluster_status(cluster, node).taker_id != cluster_id(cluster, node);
}

/* Goal: a successor that freezes when it is told to stand costs an election timeout, and the old leader takes
 * commands again. Method: it is paused at the moment when the leader names it. */
static void leader_goes_on_when_its_successor_freezes(void **state)
{
    struct cluster *cluster = form(3);
    uint32_t leader = cluster_await_leader(cluster, 1000), successor = other_than(leader);

    (void)state;
    cluster_run(cluster, 50);
    assert_int_equal(cluster_transfer(cluster, (int)successor, 0), ERROR_OK);
    assert_true(cluster_run_until(cluster, takes_none, &leader, 100));
    cluster_pause(cluster, successor, true);
    cluster_run(cluster, 2 * ELECTION_TIMEOUT_MS);
    assert_int_equal(cluster_status(cluster, leader).taker_id, cluster_id(cluster, leader));
    uint64_t asked = cluster_propose(cluster, leader);
    cluster_run(cluster, 100);
    assert_int_equal(cluster_fate(cluster, asked), CLUSTER_DONE);
    cluster_pause(cluster, successor, false);
    cluster_settle(cluster, 2000);
    done(cluster);
}

/* Goal: what a successor took and can't lead for is refused: it is in no log.
 * Method: nobody answers it. */
static void successor_that_is_not_elected_refuses_what_it_took(void **state)
{
    struct cluster *cluster = form(3);
    uint32_t leader = cluster_await_leader(cluster, 1000), successor = other_than(leader);

    (void)state;
    cluster_run(cluster, 50);
    assert_int_equal(cluster_transfer(cluster, (int)successor, 0), ERROR_OK);
    assert_true(cluster_run_until(cluster, is_told_to_stand, &successor, 100));
    uint64_t asked = cluster_propose(cluster, successor);
    cluster_partition(cluster, 1u << successor);
    cluster_run(cluster, 4 * ELECTION_TIMEOUT_MS);
    assert_int_equal(cluster_fate(cluster, asked), CLUSTER_REFUSED);
    cluster_mend(cluster);
    cluster_settle(cluster, 2000);
    assert_int_equal(cluster_committed_at(cluster, asked), 0);
    done(cluster);
}

/* Goal: while leadership is handed over proposals wait, and go on when it fails.
 * Method: the successor is named and then can't be reached; the leader leads on. */
static void failed_handover_leaves_the_leader_in_office(void **state)
{
    struct cluster *cluster = form(3);
    uint32_t leader = cluster_await_leader(cluster, 1000), successor = other_than(leader);

    (void)state;
    cluster_run(cluster, 50);
    cluster_cut(cluster, leader, successor, true);
    cluster_propose(cluster, leader); /* the successor lacks it */
    cluster_run(cluster, 10);
    assert_int_equal(cluster_transfer(cluster, (int)successor, 1), ERROR_TIMEOUT); /* not over yet */
    assert_true(cluster_status(cluster, leader).transferring);
    uint64_t waiting = cluster_propose(cluster, leader);
    cluster_run(cluster, 50);
    assert_int_equal(cluster_fate(cluster, waiting), CLUSTER_PENDING);
    cluster_run(cluster, 2 * ELECTION_TIMEOUT_MS);
    assert_false(cluster_status(cluster, leader).transferring);
    assert_int_equal(cluster_leader(cluster), (int)leader);
    assert_int_equal(cluster_fate(cluster, waiting), CLUSTER_DONE);
    cluster_mend(cluster);
    cluster_settle(cluster, 2000);
    done(cluster);
}

static uint64_t applied_by(struct cluster *cluster, uint32_t leader, uint32_t node)
{
    const struct consensus_status status = cluster_status(cluster, leader);
    for (uint32_t i = 0; i < status.member_count; i++)
        if (status.members[i].node_id == cluster_id(cluster, node))
            return status.members[i].applied_index;
    return 0;
}

/* Goal: a voter that has the log, but would take long to apply it, isn't chosen as successor while there is
 * another one; and the leader knows. Method: one follower's store hangs while its log goes on. */
static void successor_has_applied_what_it_has(void **state)
{
    struct cluster *cluster = form(3);
    uint32_t leader = cluster_await_leader(cluster, 1000), hangs = other_than(leader);

    (void)state;
    cluster_run(cluster, 50);
    cluster_hold_state(cluster, hangs, true);
    for (uint32_t i = 0; i < CONSENSUS_LAG_ENTRIES_MAX + 100; i++) {
        cluster_propose(cluster, leader);
        cluster_run(cluster, 1);
    }
    cluster_run(cluster, 200);
    const uint64_t last = cluster_status(cluster, leader).last_index;
    assert_true(applied_by(cluster, leader, hangs) + CONSENSUS_LAG_ENTRIES_MAX < last);
    assert_int_equal(applied_by(cluster, leader, 3 - leader - hangs), last);
    assert_int_equal(cluster_transfer(cluster, -1, 2000), ERROR_OK);
    assert_int_equal(cluster_await_leader(cluster, 1000), 3 - leader - hangs);
    cluster_hold_state(cluster, hangs, false);
    cluster_settle(cluster, 5000);
    done(cluster);
}

/* Goal: a voter that must fetch the state first is no successor, however few entries it lacks.
 * Method: it has the highest priority, returns after the log was cut, and never gets a state. */
static void successor_needs_no_state_transfer(void **state)
{
    struct cluster_options options = {.seed = 7,
                                      .snapshot_entries = 20,
                                      .trailing_entries = 5,
                                      .fetch_fails = true,
                                      .leader_priorities = {1, 1, 5}};
    struct cluster *cluster = cluster_new(&options);
    const uint32_t behind = 2;

    (void)state;
    cluster_form(cluster, 3);
    cluster_crash(cluster, behind);
    const uint32_t leader = cluster_await_leader(cluster, 2000);
    for (int i = 0; i < 100; i++) {
        cluster_propose(cluster, leader);
        cluster_run(cluster, 5);
    }
    assert_int_equal(cluster_restart(cluster, behind, NULL), ERROR_OK);
    cluster_run(cluster, ELECTION_TIMEOUT_MS / 2);
    struct error error = {0};
    assert_int_equal(
        consensus_transfer(cluster_node(cluster, leader), cluster_id(cluster, behind), NULL, NULL, &error),
        ERROR_CONFLICT);
    assert_non_null(strstr(error.message, "must fetch the state"));
    assert_int_equal(cluster_transfer(cluster, -1, 2000), ERROR_OK);
    assert_int_equal(cluster_await_leader(cluster, 1000), other_than(leader));
    done(cluster);
}

/* Goal: a handover to nobody, to oneself, to a stranger or to a silent voter is refused at once.
 * Method: each of them. */
static void handover_needs_a_reachable_successor(void **state)
{
    struct cluster *cluster = form(3);
    uint32_t leader = cluster_await_leader(cluster, 1000), silent = other_than(leader);
    struct consensus *consensus = cluster_node(cluster, leader);
    struct error error = {0};

    (void)state;
    assert_int_equal(consensus_transfer(consensus, cluster_id(cluster, leader), NULL, NULL, &error),
                     ERROR_INVALID);
    assert_int_equal(consensus_transfer(consensus, 4711, NULL, NULL, &error), ERROR_INVALID);
    cluster_run(cluster, 50);
    cluster_crash(cluster, silent);
    cluster_run(cluster,
                ELECTION_TIMEOUT_MS / 4); /* it was heard a moment ago, but its connection is closed */
    assert_int_equal(consensus_transfer(consensus, cluster_id(cluster, silent), NULL, NULL, &error),
                     ERROR_CONFLICT);
    assert_int_equal(cluster_transfer(cluster, -1, 2000), ERROR_OK); /* the living one is chosen */
    assert_int_equal(cluster_restart(cluster, silent, NULL), ERROR_OK);
    done(cluster);
    cluster = form(1);
    assert_int_equal(consensus_transfer(cluster_node(cluster, 0), 0, NULL, NULL, &error), ERROR_CONFLICT);
    done(cluster);
}

/* Restarts a follower with an empty store that takes no entries. */
static void begin_rebuilding(struct cluster *cluster, uint32_t leader, uint32_t node)
{
    struct error error = {0};

    for (uint32_t i = 0; i < 2 * CONSENSUS_LAG_ENTRIES_MAX; i++) {
        cluster_propose(cluster, leader);
        cluster_run(cluster, 1);
    }
    cluster_run(cluster, 1000);
    cluster_stop(cluster, node);
    cluster_wipe_store(cluster, node);
    assert_int_equal(cluster_restart(cluster, node, &error), ERROR_OK);
    cluster_hold_state(cluster, node, true);
    cluster_run(cluster, 1000);
}

/* Goal: a node that is rebuilding its state doesn't stand before the others.
 * Method: each follower in turn, while the leader dies. */
static void rebuilding_node_lets_others_stand_first(void **state)
{
    (void)state;
    for (uint32_t step = 1; step <= 2; step++) {
        struct cluster *cluster = form(3);
        const uint32_t leader = cluster_await_leader(cluster, 1000), slow = (leader + step) % 3;
        begin_rebuilding(cluster, leader, slow);
        cluster_crash(cluster, leader);
        assert_int_equal(cluster_await_leader(cluster, 3000), 3 - leader - slow);
        assert_int_equal(cluster_status(cluster, slow).elections, 0);
        cluster_hold_state(cluster, slow, false);
        done(cluster);
    }
}

/* Goal: such a node hands over if it is elected anyway. Method: it is named as the successor. */
static void rebuilding_leader_hands_over(void **state)
{
    struct cluster *cluster = form(3);
    const uint32_t leader = cluster_await_leader(cluster, 1000), slow = other_than(leader);

    (void)state;
    begin_rebuilding(cluster, leader, slow);
    assert_int_equal(cluster_transfer(cluster, (int)slow, 0), ERROR_OK);
    cluster_run(cluster, 200);
    assert_int_equal(cluster_status(cluster, slow).role, CONSENSUS_LEADER);
    assert_int_not_equal(cluster_await_leader(cluster, 2800), slow);
    cluster_hold_state(cluster, slow, false);
    assert_true(cluster_settle(cluster, 5000));
    done(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rebuilding_node_lets_others_stand_first),
        cmocka_unit_test(rebuilding_leader_hands_over),
        cmocka_unit_test(handover_is_quick_and_loses_nothing),
        cmocka_unit_test(successor_takes_commands_while_it_is_elected),
        cmocka_unit_test(leader_goes_on_when_its_successor_freezes),
        cmocka_unit_test(successor_that_is_not_elected_refuses_what_it_took),
        cmocka_unit_test(failed_handover_leaves_the_leader_in_office),
        cmocka_unit_test(successor_has_applied_what_it_has),
        cmocka_unit_test(successor_needs_no_state_transfer),
        cmocka_unit_test(handover_needs_a_reachable_successor),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
