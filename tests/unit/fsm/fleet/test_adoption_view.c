/* Goal: the list of kept versions says where it is incomplete.
 * Method: one host more than is compared; each has the same web, and a mail of its own. */
#include "fsm/fleet/adoption.h"
#include "support/plan_fixture.h"

static void kept_versions_name_their_limits(void **state)
{
    struct fixture *self = *state;
    struct error error = {0};
    json_t *web = NULL, *mail = NULL;
    fixture_found(self, FSM_LEVEL);
    for (unsigned i = 0; i < 1001; i++)
        (void)run(self, "host.report",
                  "{\"hosts\": [{\"host_id\": \"h%u\", \"followed\": \"lost-2\", \"artifacts\": ["
                  "{\"name\": \"web\", \"version\": \"3\"}, {\"name\": \"mail\", \"version\": \"%u\"}]}]}",
                  i, i);
    struct view *view = view_open(self->fsm);
    assert_true(adoption_has_kept_versions(view_reader(view)));
    assert_int_equal(view_adoption(view, "web", &web, &error), ERROR_OK);
    assert_int_equal(view_adoption(view, "mail", &mail, &error), ERROR_OK);
    view_close(view);
    assert_true(json_is_false(json_at(web, "is_kept_cut")));
    assert_int_equal(json_integer_value(json_at(web, "kept.0.hosts")), 1000);
    assert_true(json_is_false(json_at(web, "kept.1.is_compared")));
    assert_true(json_is_true(json_at(mail, "is_kept_cut")));
    json_decref(web);
    json_decref(mail);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(kept_versions_name_their_limits, fixture_set_up, fixture_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
