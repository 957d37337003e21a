/* Whether a node can be stopped, and how many voters and which zones the cluster can lose. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/requests/margin.h"

#define N(number)      (1u << ((number) - 1))
#define MEMBER(number) status.members[(number) - 1]

static struct consensus_status status;

/* Sound voters, as their leader n1 sees them. @param zones  a letter for each voter; a blank: it has no zone */
static void open_cluster(const char *zones)
{
    status =
        (struct consensus_status){.node_id = 1, .leader_id = 1, .role = CONSENSUS_LEADER, .quorum = true};
    for (uint32_t number = 1; zones[number - 1] != '\0'; status.member_count = number++) {
        MEMBER(number) = (struct consensus_member){
            .node_id = number, .role = MEMBER_VOTER, .bit = N(number), .connected = true};
        if (zones[number - 1] != ' ')
            MEMBER(number).zone[0] = zones[number - 1];
    }
}

static struct stop_judgement judge_stop(uint32_t stopped)
{
    return margin_judge_stop(&status, margin_list_voters(&status), stopped);
}

static struct margin measure(void)
{
    struct margin margin;
    margin_measure(&status, &margin);
    return margin;
}

static void sound_cluster_can_lose_a_minority(void **state)
{
    (void)state;
    const char *const clusters[] = {" ", "  ", "   ", "    ", "     "};
    const uint64_t losses[] = {0, 0, 1, 1, 2};
    for (size_t i = 0; i < sizeof losses / sizeof losses[0]; i++) {
        open_cluster(clusters[i]);
        assert_int_equal(measure().voters, losses[i]);
        assert_true(measure().is_whole);
        assert_int_equal(judge_stop(N(losses[i] + 1) - 1).verdict, STOP_IS_SAFE);
        assert_int_equal(judge_stop(N(losses[i] + 2) - 1).verdict, STOP_ENDS_CHANGES);
    }
}

static void standby_is_no_help(void **state)
{
    (void)state;
    open_cluster("   ");
    MEMBER(3).role = MEMBER_STANDBY;
    assert_int_equal(judge_stop(N(2)).verdict, STOP_ENDS_CHANGES);
    assert_int_equal(judge_stop(N(3)).verdict, STOP_IS_SAFE);
}

static void only_the_flawed_voter_can_be_stopped(void **state)
{
    (void)state;
    const struct {
        bool *field, value;
        const char *text;
    } flaws[] = {{&MEMBER(3).connected, false, "is out of contact"},
                 {&MEMBER(3).health.is_disk_full, true, "has a full disk"},
                 {&MEMBER(3).health.cannot_apply, true, "has lost or damaged its state"},
                 {&MEMBER(3).stale, true, "is stale"}};
    for (size_t i = 0; i < sizeof flaws / sizeof flaws[0]; i++) {
        open_cluster("   ");
        *flaws[i].field = flaws[i].value;
        const struct stop_judgement judgement = judge_stop(N(2));
        assert_int_equal(judgement.verdict, STOP_ENDS_CHANGES);
        assert_string_equal(judgement.flaw.text, flaws[i].text);
        assert_int_equal(judgement.flaw.node_id, 3);
        assert_true(judgement.flaw.is_certain);
        assert_int_equal(judge_stop(N(3)).verdict, STOP_IS_SAFE);
        assert_int_equal(measure().voters, 0);
        assert_false(measure().is_whole);
    }
}

static void link_needs_both_directions(void **state)
{
    (void)state;
    open_cluster("   ");
    MEMBER(3).health.unreached = N(2);
    const struct stop_judgement judgement = judge_stop(N(1));
    assert_int_equal(judgement.verdict, STOP_ENDS_CHANGES);
    assert_string_equal(judgement.flaw.text, "can't reach");
    assert_int_equal(judgement.flaw.node_id, 3);
    assert_int_equal(judgement.flaw.other_id, 2);
    assert_int_equal(judge_stop(N(2)).verdict, STOP_IS_SAFE);
    assert_int_equal(judge_stop(N(3)).verdict, STOP_IS_SAFE);
}

static void follower_trusts_no_connection_without_a_pulse(void **state)
{
    (void)state;
    open_cluster("   ");
    MEMBER(3).lag_ms = CONSENSUS_UNKNOWN;
    assert_int_equal(judge_stop(N(2)).verdict, STOP_IS_SAFE);
    status.node_id = 2;
    status.role = CONSENSUS_FOLLOWER;
    assert_int_equal(judge_stop(N(2)).verdict, STOP_ENDS_CHANGES);
    assert_false(judge_stop(N(2)).flaw.is_certain);
}

static void node_without_quorum_knows_no_margin(void **state)
{
    (void)state;
    open_cluster("   ");
    status.quorum = false;
    assert_int_equal(judge_stop(0).verdict, STOP_ENDS_CHANGES);
    assert_true(measure().voters == CONSENSUS_UNKNOWN);
}

static void archives_must_stay_on_a_majority(void **state)
{
    (void)state;
    open_cluster("   ");
    MEMBER(3).health.notes.lacking_archives = 1;
    assert_int_equal(judge_stop(N(1)).verdict, STOP_RISKS_ARCHIVES);
    assert_int_equal(judge_stop(N(3)).verdict, STOP_IS_SAFE);
    MEMBER(2).connected = false;
    assert_int_equal(judge_stop(N(2)).verdict, STOP_IS_SAFE);
}

static void no_stop_is_safe_while_a_voter_runs_twice(void **state)
{
    (void)state;
    open_cluster("     ");
    MEMBER(4).has_rival = true;
    assert_int_equal(judge_stop(N(2)).verdict, STOP_HELPS_A_COPY);
    assert_int_equal(judge_stop(N(4)).verdict, STOP_HELPS_A_COPY);
}

static void zone_with_a_majority_cannot_be_lost(void **state)
{
    (void)state;
    open_cluster("aab");
    const struct margin margin = measure();
    assert_int_equal(margin.zone_count, 2);
    assert_string_equal(margin.zones[0].name, "a");
    assert_false(margin.zones[0].can_be_lost);
    assert_true(margin.zones[1].can_be_lost);
}

static void voter_without_a_zone_may_be_in_any(void **state)
{
    (void)state;
    open_cluster("ab ");
    const struct margin margin = measure();
    assert_int_equal(margin.zone_count, 2);
    assert_false(margin.zones[0].can_be_lost);
    assert_false(margin.zones[1].can_be_lost);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sound_cluster_can_lose_a_minority),
        cmocka_unit_test(standby_is_no_help),
        cmocka_unit_test(only_the_flawed_voter_can_be_stopped),
        cmocka_unit_test(link_needs_both_directions),
        cmocka_unit_test(follower_trusts_no_connection_without_a_pulse),
        cmocka_unit_test(node_without_quorum_knows_no_margin),
        cmocka_unit_test(archives_must_stay_on_a_majority),
        cmocka_unit_test(no_stop_is_safe_while_a_voter_runs_twice),
        cmocka_unit_test(zone_with_a_majority_cannot_be_lost),
        cmocka_unit_test(voter_without_a_zone_may_be_in_any),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
