/* Goal: a host leaves a withdrawn version by a rollback, even if its record still has an earlier one. */
#include "fsm/rollout/view/view.h"
#include "support/fleet_fixture.h"

static bool gets_rollback(struct fixture *fixture, const char *installed)
{
    struct host host;
    struct plan_wish wish;
    struct view *view = view_open(fixture->fsm);
    assert_true(host_read(view_reader(view), "late", &fixture->arena, &host));
    plan_wanted_by_facts(view_reader(view), &host, "web", &(struct host_facts){.installed = installed},
                         &fixture->arena, &wish);
    view_close(view);
    assert_string_equal(wish.version, "2");
    return wish.is_rollback;
}

static void installed_version_decides(void **state)
{
    struct fixture *fixture = *state;
    struct fleet fleet;
    fixture_found(fixture, FSM_LEVEL);
    fleet_start(&fleet, fixture);
    publish(fixture, "p2", "2", NULL, "[{}]");
    fleet_prove(&fleet);
    publish(fixture, "p3", "3", NULL, "[{}]");
    fleet_prove(&fleet);
    act(fixture, "p3", "rollout.recover", ROLLBACK);
    fleet_settle(&fleet);
    assert_true(fleet_sync(&fleet, fleet_add(&fleet, "late", "1")));
    assert_false(gets_rollback(fixture, NULL));
    assert_false(gets_rollback(fixture, "1"));
    assert_true(gets_rollback(fixture, "3"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(installed_version_decides, fixture_set_up, plan_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
