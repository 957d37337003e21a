/* When the leader lets time pass in the state, with a clock of its own: the state's deadline is played. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <jansson.h>

#define change_by_node        played_change
#define consensus_time_ms     played_time_ms
#define state_view            played_view
#define state_view_close      played_view_close
#define view_index            played_index
#define view_next_deadline_ms played_deadline_ms
#include "node/membership/leader.c" /* NOLINT(bugprone-suspicious-include) */

static struct config config;
static struct service cluster;
static uint64_t time_ms, deadline_ms;
static unsigned ticks;

static uint64_t played_ms(void *context)
{
    (void)context;
    return time_ms;
}

uint64_t played_time_ms(struct consensus *self)
{
    (void)self;
    return time_ms;
}

void played_change(struct service *self, struct own_command command, const char *request_id,
                   service_done_fn *done, void *context)
{
    (void)self, (void)request_id;
    assert_ptr_equal(command.type, &tick_command);
    ticks++;
    done(context, &(struct outcome){.code = RESULT_OK, .index = ++cluster.applied_index});
}

struct view *played_view(struct state *self)
{
    (void)self;
    return NULL;
}

void played_view_close(struct state *self, struct view *view)
{
    (void)self, (void)view;
}

uint64_t played_index(const struct view *self)
{
    (void)self;
    return cluster.applied_index;
}

uint64_t played_deadline_ms(struct view *self, uint64_t stuck_after_ms)
{
    (void)self, (void)stuck_after_ms;
    return deadline_ms;
}

/* Sleeps from pass to pass, as the loop does. @return the ticks in that time, during which the state has this deadline */
static unsigned ticks_in(struct leader *leader, uint64_t duration_ms, uint64_t deadline)
{
    const uint64_t end_ms = time_ms + duration_ms;
    ticks = 0;
    deadline_ms = deadline;
    cluster.applied_index++;
    cluster.agenda = (struct agenda){0};
    for (; time_ms < end_ms; time_ms = agenda_next_ms(&cluster.agenda)) {
        assert_true(agenda_begin_pass(&cluster.agenda, time_ms));
        tick(leader);
        agenda_end_pass(&cluster.agenda, time_ms, 100);
    }
    time_ms = end_ms;
    return ticks;
}

static struct leader start_leading(void)
{
    cluster = (struct service){.config = &config, .clock.monotonic_ms = played_ms};
    time_ms = 1000000;
    return (struct leader){.service = &cluster};
}

static void deadlines_tick_once_a_second_and_hold_up_no_work(void **state)
{
    struct leader leader = start_leading();
    (void)state;
    assert_int_equal(ticks_in(&leader, 2000, 0), 0);
    assert_int_equal(ticks_in(&leader, 1000, time_ms + 1000), 0);
    assert_int_equal(ticks_in(&leader, 2100, time_ms), 3);
    assert_int_equal(ticks_in(&leader, 50, FSM_DEADLINE_SWEEP), 50);
}

static void deadline_ticks_at_its_own_time(void **state)
{
    struct leader leader = start_leading();
    const uint64_t at_ms = time_ms + 123;
    (void)state;
    assert_int_equal(ticks_in(&leader, 500, at_ms), 1);
    assert_int_equal(leader.ticked_ms, at_ms);
}

static void lagging_follower_slows_ticks_but_never_stops_them(void **state)
{
    struct leader leader = start_leading();
    struct consensus_member *follower = &cluster.now.members[cluster.now.member_count++];
    (void)state;
    follower->connected = true;
    assert_int_equal(ticks_in(&leader, 50, FSM_DEADLINE_SWEEP), TICKS_AHEAD);
    assert_int_equal(ticks_in(&leader, 1000, FSM_DEADLINE_SWEEP), 1000 / LAG_WAIT_MS);
    follower->applied_index = cluster.applied_index;
    assert_int_equal(ticks_in(&leader, 50, FSM_DEADLINE_SWEEP), TICKS_AHEAD);
    follower->connected = false;
    assert_int_equal(ticks_in(&leader, 50, FSM_DEADLINE_SWEEP), 50);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(deadlines_tick_once_a_second_and_hold_up_no_work),
                                       cmocka_unit_test(deadline_ticks_at_its_own_time),
                                       cmocka_unit_test(lagging_follower_slows_ticks_but_never_stops_them)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
