/* Goal: a call between members is served at most once, and ends with its own answer or as lost.
 * Method: three simulated nodes; a follower calls the leader, and the test answers when it likes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/check.h"
#include "chaos/sim/cluster.h"
#include "consensus/call.h"

#define LONG_MS 3000u /* many checks of a call */

struct fixture {
    struct cluster *cluster;
    uint32_t leader, follower;
    uint32_t served, ended;
    struct consensus_caller caller; /* of the last call that was served */
    struct bytes body, answer;      /* likewise; of the last that ended */
};

static const uint8_t large_body[CALL_BYTES_MAX];

static void serve(void *context, struct consensus_caller caller, uint32_t subject, struct span body)
{
    struct fixture *self = context;
    assert_int_equal(subject, 7);
    self->served++;
    self->caller = caller;
    bytes_clear(&self->body);
    bytes_append(&self->body, body.data, body.bytes);
}

static void on_answer(void *context, struct span answer)
{
    struct fixture *self = context;
    self->ended++;
    bytes_clear(&self->answer);
    bytes_append(&self->answer, answer.data, answer.bytes);
}

static int set_up(void **state)
{
    struct fixture *self = *state = memory_zero(1, sizeof *self);
    self->cluster = cluster_new(&(struct cluster_options){.seed = 1, .keep_order = true});
    cluster_form(self->cluster, 3);
    self->leader = cluster_await_leader(self->cluster, 10000);
    self->follower = (self->leader + 1) % 3;
    bytes_init(&self->body, 0);
    bytes_init(&self->answer, 0);
    consensus_serve_calls(cluster_node(self->cluster, self->leader), serve, self);
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *self = *state;
    const bool held = cluster_end(self->cluster);
    bytes_done(&self->body);
    bytes_done(&self->answer);
    free(self);
    return held ? 0 : -1;
}

static struct consensus_call *call(struct fixture *self, struct span body)
{
    return consensus_call(cluster_node(self->cluster, self->follower),
                          cluster_id(self->cluster, self->leader), 7, body, on_answer, self);
}

static void answer(struct fixture *self, struct consensus_caller caller, struct span text)
{
    consensus_answer_call(cluster_node(self->cluster, self->leader), caller, text);
}

static void call_and_wait(struct fixture *self)
{
    assert_non_null(call(self, span_text("ask")));
    cluster_run(self->cluster, 20);
}

static void expect_lost(struct fixture *self)
{
    cluster_run(self->cluster, LONG_MS);
    assert_int_equal(self->ended, 1);
    assert_int_equal(self->answer.length, 0);
}

static void slow_answer_is_awaited(void **state)
{
    struct fixture *self = *state;
    call_and_wait(self);
    cluster_run(self->cluster, LONG_MS);
    assert_true(self->served == 1 && self->ended == 0);
    assert_true(span_equal(bytes_span(&self->body), span_text("ask")));
    answer(self, self->caller, span_text("yes"));
    cluster_run(self->cluster, LONG_MS);
    assert_int_equal(self->ended, 1);
    assert_true(span_equal(bytes_span(&self->answer), span_text("yes")));
}

static void lost_call_ends_and_is_not_sent_again(void **state)
{
    struct fixture *self = *state;
    assert_non_null(call(self, span_text("ask")));
    cluster_cut(self->cluster, self->follower, self->leader, true);
    cluster_mend(self->cluster);
    expect_lost(self);
    assert_int_equal(self->served, 0);
}

static void lost_answer_ends_its_call(void **state)
{
    struct fixture *self = *state;
    call_and_wait(self);
    answer(self, self->caller, span_text("yes"));
    cluster_cut(self->cluster, self->leader, self->follower, true);
    cluster_mend(self->cluster);
    expect_lost(self);
    assert_int_equal(self->served, 1);
}

static void lost_connection_ends_calls_and_takes_none(void **state)
{
    struct fixture *self = *state;
    call_and_wait(self);
    cluster_cut(self->cluster, self->follower, self->leader, true);
    assert_null(call(self, span_text("ask")));
    expect_lost(self);
}

static bool lose_first_piece(void *context, uint64_t from, uint64_t to, struct span *payload)
{
    (void)context, (void)from, (void)to;
    return payload->bytes < sizeof large_body;
}

static void answer_with_a_gap_is_lost(void **state)
{
    static const uint8_t two_pieces[sizeof large_body + 1];
    struct fixture *self = *state;
    call_and_wait(self);
    fake_network_options(cluster_network(self->cluster))->filter = lose_first_piece;
    answer(self, self->caller, span_of(two_pieces, sizeof two_pieces));
    expect_lost(self);
}

static void answer_to_an_earlier_process_is_ignored(void **state)
{
    struct fixture *self = *state;
    struct error error = {0};
    call_and_wait(self);
    const struct consensus_caller earlier = self->caller;
    cluster_crash(self->cluster, self->follower);
    assert_int_equal(cluster_restart(self->cluster, self->follower, &error), ERROR_OK);
    cluster_run(self->cluster, 100);
    call_and_wait(self);
    answer(self, earlier, span_text("old"));
    answer(self, self->caller, span_text("new"));
    cluster_run(self->cluster, 20);
    assert_int_equal(self->ended, 1);
    assert_true(span_equal(bytes_span(&self->answer), span_text("new")));
}

static void removed_member_is_not_served(void **state)
{
    struct fixture *self = *state;
    assert_int_equal(cluster_remove(self->cluster, self->follower, 5000), ERROR_OK);
    call_and_wait(self);
    assert_int_equal(self->served, 0);
}

static void call_above_the_window_is_refused(void **state)
{
    struct fixture *self = *state;
    assert_null(call(self, span_of(large_body, 16 * 1024 + 1)));
    cluster_run(self->cluster, LONG_MS);
    assert_true(self->served == 0 && self->ended == 0);
}

static void cancelled_call_keeps_its_room_until_it_is_answered(void **state)
{
    struct fixture *self = *state;
    const struct span quarter = span_of(large_body, 4096);
    uint32_t count = 0;
    for (struct consensus_call *made; count < 100 && (made = call(self, quarter)) != NULL; count++)
        consensus_call_cancel(cluster_node(self->cluster, self->follower), made);
    assert_int_equal(count, 4);
    cluster_run(self->cluster, LONG_MS);
    assert_null(call(self, quarter));
    answer(self, self->caller, span_text("yes"));
    cluster_run(self->cluster, 20);
    assert_non_null(call(self, quarter));
    assert_non_null(call(self, (struct span){0}));
    assert_int_equal(self->ended, 0);
}

/* The answer takes two seconds, or six election timeouts. */
static void follower_hears_its_leader_during_a_long_answer(void **state)
{
    static uint8_t large[2u * 1024u * 1024u];
    struct fixture *self = *state;
    const uint64_t leader_id = cluster_id(self->cluster, self->leader);
    for (size_t i = 0; i < sizeof large; i++)
        large[i] = (uint8_t)(i % 251);
    fake_network_shape(cluster_network(self->cluster), leader_id, cluster_id(self->cluster, self->follower),
                       0, 1000);
    call_and_wait(self);
    answer(self, self->caller, span_of(large, sizeof large));
    for (uint32_t ms = 0; ms < LONG_MS; ms += 10) {
        cluster_run(self->cluster, 10);
        assert_int_equal(cluster_status(self->cluster, self->follower).leader_id, leader_id);
    }
    assert_true(span_equal(bytes_span(&self->answer), span_of(large, sizeof large)));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(slow_answer_is_awaited),
        TEST(lost_call_ends_and_is_not_sent_again),
        TEST(lost_answer_ends_its_call),
        TEST(lost_connection_ends_calls_and_takes_none),
        TEST(answer_with_a_gap_is_lost),
        TEST(answer_to_an_earlier_process_is_ignored),
        TEST(removed_member_is_not_served),
        TEST(call_above_the_window_is_refused),
        TEST(cancelled_call_keeps_its_room_until_it_is_answered),
        TEST(follower_hears_its_leader_during_a_long_answer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
