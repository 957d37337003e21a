/* Goal: resync-node reports success only when the node is back under a new id and in contact.
 * Method: the recovery starts with its order to n2, whose answers the test plays. Its outcome is answered instead of committed.
 * Whole recoveries run in tests/e2e/cluster/test_split_brain.py. */
#include "support/operation_fixture.h"

#define open_action_end answer_outcome
#define client_send     count_order
#include "node/split_brain/recover.c" /* NOLINT(bugprone-suspicious-include) */

#define OLD_ID 2u
#define NEW_ID 3u

static struct operation_fixture leader;
static struct operation *running;
static uint32_t orders;

enum error_code count_order(struct client *self, const struct client_request *request,
                            struct client_call **out, struct error *error)
{
    (void)self, (void)out, (void)error;
    assert_string_equal(request->path, "/v1/internal/rejoin");
    orders++;
    return ERROR_OK;
}

static void answer_order(uint32_t status, const char *body)
{
    on_told(running, &(struct client_answer){.status = status, .body = span_text(body)});
}

/** The order fails without an answer, and is repeated after the pause. */
static void lose_order(bool sent)
{
    const uint32_t before = orders;
    on_told(running, &(struct client_answer){.error = ERROR_UNAVAILABLE, .sent = sent});
    operation_fixture_step(&leader, LOOK_AGAIN_MS - 1);
    assert_int_equal(orders, before);
    operation_fixture_step(&leader, 1);
    assert_int_equal(orders, before + 1);
}

void answer_outcome(struct service *self, const char *kind, uint64_t index, bool success, const char *detail,
                    uint64_t write_gap_ms, service_done_fn *done, void *context)
{
    (void)self, (void)kind, (void)index, (void)write_gap_ms, (void)done;
    operation_answer(context, success ? 200 : 504, json_pack("{s:s}", "detail", detail));
    operation_drop(context);
}

static void order_n2(struct operation *operation)
{
    *own(operation) =
        (struct recovery){.node_id = OLD_ID, .name = "n2", .started_ms = clock_now_ms(&leader.service.clock)};
    running = operation;
    operation->steps = steps;
    operation->step = REMOVING;
    operation_move(operation, ORDERING);
}

static int set_up(void **state)
{
    (void)state;
    operation_fixture_init(&leader);
    leader.service.now.role = CONSENSUS_LEADER;
    leader.service.now.ready = true;
    operation_fixture_start(&leader, (struct operation_kind){.run = order_n2}, "ann", "r1", json_object());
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
    answer_order(200, "{}");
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
    answer_order(200, "{}");
    show_n2(NEW_ID, false);
    operation_fixture_step(&leader, OPERATION_TIMEOUT_MS - LATE_MS);
    assert_int_equal(leader.status, 504);
    assert_non_null(strstr(operation_fixture_text(&leader, "detail"), "isn't done yet"));
}

/* A node that has obeyed has a new id, and refuses the repeated order as a conflict. */
static void conflict_after_a_lost_answer_means_that_it_obeyed(void **state)
{
    (void)state;
    lose_order(true);
    lose_order(false); /* it is restarting */
    answer_order(409, "{\"code\": \"conflict\"}");
    show_n2(NEW_ID, true);
    assert_int_equal(leader.status, 200);
}

static void conflict_is_a_refusal_if_no_earlier_order_arrived(void **state)
{
    (void)state;
    lose_order(false);
    answer_order(409, "{\"code\": \"conflict\"}");
    assert_non_null(strstr(operation_fixture_text(&leader, "detail"), "didn't take the order"));
}

static void unanswered_order_is_never_called_refused(void **state)
{
    (void)state;
    lose_order(true);
    answer_order(401, "{}");
    operation_fixture_step(&leader, OPERATION_TIMEOUT_MS - LATE_MS - LOOK_AGAIN_MS);
    assert_non_null(strstr(operation_fixture_text(&leader, "detail"), "and didn't answer"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(conflict_after_a_lost_answer_means_that_it_obeyed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(conflict_is_a_refusal_if_no_earlier_order_arrived, set_up, tear_down),
        cmocka_unit_test_setup_teardown(unanswered_order_is_never_called_refused, set_up, tear_down),
        cmocka_unit_test_setup_teardown(success_needs_a_new_id_and_contact, set_up, tear_down),
        cmocka_unit_test_setup_teardown(member_without_contact_is_no_success_at_the_deadline, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
