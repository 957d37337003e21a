/* A plan, a seat or a host's row that breaks an invariant is noticed when it is written, and the command succeeds all the same. */
#include <stdlib.h>

#include "base/invariant.h"
#include "fsm/rollout/storage/storage.h"
#include "support/fleet_fixture.h"

static struct fleet fleet;
static struct plan plan;
static uint64_t breaches; /* before the test has broken anything */

/* Version 2 runs on all hosts, and its plan waits for an approval. */
static int start_release(void **state)
{
    (void)fixture_set_up(state);
    struct fixture *fixture = *state;
    breaches = invariants_count_breaches();
    fleet_start(&fleet, fixture);
    publish(fixture, "p", "2", "1", "[{\"gates\": [{\"kind\": \"manual\"}]}]");
    fleet_prove(&fleet);
    struct view *view = view_open(fixture->fsm);
    assert_true(plan_read(view_reader(view), "p", &fixture->arena, &plan));
    view_close(view);
    assert_int_equal(invariants_count_breaches(), breaches);
    return 0;
}

static void roll_back_despite_breach(struct fixture *fixture)
{
    act(fixture, "p", "rollout.recover", ROLLBACK ", \"pace\": \"immediate\"");
    fleet_settle(&fleet);
    assert_int_equal(fleet_on(&fleet, "1"), fleet.count);
    assert_true(invariants_count_breaches() > breaches);
}

static void plan_that_counts_a_missing_host_is_noticed(void **state)
{
    plan.stages[0].counts.called = 1;
    fixture_plant_record(*state, plan_key("p"), &plan_schema, &plan);
    roll_back_despite_breach(*state);
}

static void seat_with_a_mark_of_another_kind_is_noticed(void **state)
{
    struct fixture *fixture = *state;
    struct plan_node node;
    struct view *view = view_open(fixture->fsm);
    assert_true(plan_node_read(view_reader(view), &plan, "h3", &fixture->arena, &node));
    view_close(view);
    node.start.mark = START_MARK_WAITS;
    fixture_plant_record(fixture, plan_node_key("p", "h3"), &plan_node_schema, &node);
    roll_back_despite_breach(fixture);
}

static void row_with_the_end_of_no_order_is_noticed(void **state)
{
    struct fixture *fixture = *state;
    struct host host;
    struct view *view = view_open(fixture->fsm);
    assert_true(host_read(view_reader(view), "h3", &fixture->arena, &host));
    view_close(view);
    host_artifact(&host, "web")->start.has_ended = true;
    fixture_plant_record(fixture, host_key("h3"), &host_schema, &host);
    roll_back_despite_breach(fixture);
}

#define CASE(test) cmocka_unit_test_setup_teardown(test, start_release, fixture_tear_down)

int main(void)
{
    unsetenv("AUTONOMY_STRICT");
    invariants_tolerate();
    const struct CMUnitTest tests[] = {
        CASE(plan_that_counts_a_missing_host_is_noticed),
        CASE(seat_with_a_mark_of_another_kind_is_noticed),
        CASE(row_with_the_end_of_no_order_is_noticed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
