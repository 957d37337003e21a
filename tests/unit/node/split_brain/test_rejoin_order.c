/* Goal: a node archives its data only on an order that is meant for it, and a leader only for a newer generation.
 * Method: each order goes to rejoin_run(). A node that obeys writes the file "rejoin" and restarts. */
#include "support/operation_fixture.h"

#include "base/disk/path.h"
#include "node/split_brain/rejoin.h"

#define GENERATION 5

static struct operation_fixture node;
static unsigned restarts;

static void count_restart(void *context)
{
    (void)context;
    restarts++;
}

static int set_up(void **state)
{
    (void)state;
    operation_fixture_init(&node);
    node.service.now.generation = GENERATION;
    node.service.now.quorum = true;
    node.service.now.ready = true;
    node.service.ends.again = count_restart;
    restarts = 0;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    operation_fixture_done(&node);
    return 0;
}

/** @param cluster_id  NULL: the order names none */
static void send_order(const char *cluster_id, int node_id, int generation)
{
    operation_fixture_start(&node, (struct operation_kind){.run = rejoin_run}, "system", "",
                            json_pack("{s:s*, s:i, s:i, s:[s]}", "cluster_id", cluster_id, "node_id", node_id,
                                      "generation", generation, "urls", "http://n2"));
}

static bool is_order_stored(void)
{
    char path[PATH_TEXT_BYTES];
    path_join(path, node.folder, "rejoin");
    return disk_exists(path);
}

static void assert_refused(const char *code)
{
    assert_int_equal(node.status, 409);
    assert_string_equal(operation_fixture_text(&node, "code"), code);
    assert_false(is_order_stored());
    assert_int_equal(restarts, 0);
}

static void assert_obeyed(void)
{
    assert_int_equal(node.status, 202);
    assert_true(is_order_stored());
    assert_int_equal(restarts, 1);
}

static void order_must_name_this_cluster_and_this_node(void **state)
{
    (void)state;
    send_order("ffffffffffffffffffffffffffffffff", 1, GENERATION);
    assert_refused("conflict");
    send_order(NULL, 1, GENERATION);
    assert_refused("conflict");
    send_order(OPERATION_CLUSTER, 2, GENERATION);
    assert_refused("conflict");
    send_order(OPERATION_CLUSTER, 1, GENERATION);
    assert_obeyed();
}

static void leader_of_a_majority_obeys_only_a_newer_generation(void **state)
{
    (void)state;
    node.service.now.role = CONSENSUS_LEADER;
    send_order(OPERATION_CLUSTER, 1, GENERATION - 1);
    assert_refused("member_leads");
    send_order(OPERATION_CLUSTER, 1, GENERATION);
    assert_refused("member_leads");
    send_order(OPERATION_CLUSTER, 1, GENERATION + 1);
    assert_obeyed();
}

static void leader_without_a_majority_obeys_its_own_generation(void **state)
{
    (void)state;
    node.service.now.role = CONSENSUS_LEADER;
    node.service.now.quorum = false;
    send_order(OPERATION_CLUSTER, 1, GENERATION);
    assert_obeyed();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(order_must_name_this_cluster_and_this_node, set_up, tear_down),
        cmocka_unit_test_setup_teardown(leader_of_a_majority_obeys_only_a_newer_generation, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(leader_without_a_majority_obeys_its_own_generation, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
