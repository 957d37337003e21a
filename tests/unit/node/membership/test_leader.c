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

void played_change(struct service *self, const char *name, const char *request_id, const char *principal,
                   json_t *body, service_done_fn *done, void *context)
{
    (void)self, (void)request_id, (void)principal;
    assert_string_equal(name, "tick");
    ticks++;
    json_decref(body);
    done(context, &(struct outcome){.code = RESULT_OK});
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

/* @return the ticks of so many turns, in which the state has this deadline */
static unsigned ticks_in(struct leader *leader, unsigned turns, uint64_t deadline)
{
    ticks = 0;
    deadline_ms = deadline;
    cluster.applied_index++;
    for (unsigned i = 0; i < turns; i++, time_ms += PUBLISH_MS)
        tick(leader);
    return ticks;
}

static void deadlines_tick_once_a_second_and_hold_up_no_work(void **state)
{
    struct leader leader = {.service = &cluster};
    (void)state;
    cluster = (struct service){.config = &config, .clock.monotonic_ms = played_ms};
    time_ms = 1000000;
    assert_int_equal(ticks_in(&leader, 20, 0), 0);
    assert_int_equal(ticks_in(&leader, 10, time_ms + 1000), 0);
    assert_int_equal(ticks_in(&leader, 21, time_ms), 3);
    assert_int_equal(ticks_in(&leader, 5, FSM_DEADLINE_SWEEP), 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(deadlines_tick_once_a_second_and_hold_up_no_work)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
