/* Goal: resync-node reports success only when the node is back under a new id and in contact.
 * Method: the recovery starts at its last step, after n2 has accepted the order. Its outcome is answered instead of committed.
 * Whole recoveries run in tests/e2e/cluster/test_split_brain.py. */
#include "support/operation_fixture.h"

#define open_action_end answer_outcome
#include "node/split_brain/recover.c" /* NOLINT(bugprone-suspicious-include) */

#define OLD_ID 2u
#define NEW_ID 3u

static struct operation_fixture leader;

void answer_outcome(struct service *self, const char *kind, uint64_t index, bool success, const char *detail,
                    uint64_t write_gap_ms, service_done_fn *done, void *context)
{
    (void)self, (void)kind, (void)index, (void)write_gap_ms, (void)done;
    operation_answer(context, success ? 200 : 504, json_pack("{s:s}", "detail", detail));
    operation_drop(context);
}

static void await_n2(struct operation *operation)
{
    *own(operation) = (struct recovery){.node_id = OLD_ID, .name = "n2"};
    operation->poll = joined_poll;
}

static int set_up(void **state)
{
    (void)state;
    operation_fixture_init(&leader);
    leader.service.now.role = CONSENSUS_LEADER;
    leader.service.now.ready = true;
    operation_fixture_start(&leader, (struct operation_kind){.run = await_n2}, "ann", "r1", json_object());
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    operation_fixture_done(&leader);
    return 0;
}

/** Makes n2 a member in the leader's view, and polls the recovery. */
static void show_n2(uint64_t node_id, bool connected)
{
    leader.service.members.count = leader.service.now.member_count = 1;
    leader.service.members.rows[0] = (struct member_row){.node_id = node_id, .name = "n2"};
    leader.service.now.members[0] = (struct consensus_member){.node_id = node_id, .connected = connected};
    operation_fixture_step(&leader, 100);
}

static void success_needs_a_new_id_and_contact(void **state)
{
    (void)state;
    operation_fixture_step(&leader, 100); /* n2 is not a member */
    assert_int_equal(leader.status, 0);
    show_n2(OLD_ID, true);
    assert_int_equal(leader.status, 0);
    show_n2(NEW_ID, false);
    assert_int_equal(leader.status, 0);
    show_n2(NEW_ID, true);
    assert_int_equal(leader.status, 200);
}

static void member_without_contact_is_no_success_at_the_deadline(void **state)
{
    (void)state;
    show_n2(NEW_ID, false);
    operation_fixture_step(&leader, OPERATION_TIMEOUT_MS - LATE_MS);
    assert_int_equal(leader.status, 504);
    assert_non_null(strstr(operation_fixture_text(&leader, "detail"), "isn't done yet"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(success_needs_a_new_id_and_contact, set_up, tear_down),
        cmocka_unit_test_setup_teardown(member_without_contact_is_no_success_at_the_deadline, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
