/* Goal: a drill on record grants each fault once, and none where it would be unsafe.
 * Method: the nodes' reports are made by hand. */
#include <inttypes.h>

#include "fsm/drill/drill.h"
#include "support/fsm_fixture.h"

#define TWO_ROUNDS "{\"rounds\": [{\"fault\": \"freeze\"}, {\"fault\": \"crash\"}]}"

static struct result report(struct fixture *self, const char *command, uint64_t step, uint32_t lost)
{
    return fixture_run(self, command,
                       arena_printf(&self->arena,
                                    "{\"step\": %" PRIu64
                                    ", \"leader\": \"n1\", \"node\": {\"name\": \"n1\", \"process\": \"p\"}, "
                                    "\"measurement\": {\"changes\": 9, \"reads\": 9, \"lost\": %u}}",
                                    step, lost));
}

/** @return the step of its first round */
static uint64_t begin_drill(struct fixture *self)
{
    const struct result begun =
        report(self, "drill.begin", fixture_run(self, "drill.start", TWO_ROUNDS).index, 0);
    assert_result(begun, RESULT_OK);
    return begun.index;
}

static int set_up(void **state)
{
    fixture_set_up(state);
    fixture_found(*state, FSM_LEVEL);
    return 0;
}

static void fault_is_claimed_once_and_only_at_its_step(void **state)
{
    const uint64_t step = begin_drill(*state);
    assert_result(fixture_run(*state, "drill.start", TWO_ROUNDS), RESULT_DRILL_REFUSED);
    assert_result(report(*state, "drill.claim", step - 1, 0), RESULT_DRILL_NOT_FOUND);
    assert_result(report(*state, "drill.claim", step, 0), RESULT_OK);
    assert_result(report(*state, "drill.claim", step, 0), RESULT_DRILL_REFUSED);
}

static void restored_cluster_grants_no_fault(void **state)
{
    struct fixture *self = *state;
    struct error error = {0};
    const uint64_t step = begin_drill(self);
    assert_int_equal(fsm_identify(self->fsm, "0123456789abcdef0123456789abcdee", 1, &error), ERROR_OK);
    assert_string_equal(fixture_text(self, report(self, "drill.claim", step, 0), "detail"),
                        "the cluster was restored from a backup");
}

static void failed_round_is_the_last_and_old_drills_leave_no_rows(void **state)
{
    uint64_t rows = 0;
    for (uint32_t id = 1; id <= DRILLS_KEPT + 3; id++) {
        assert_string_equal(
            fixture_text(*state, report(*state, "drill.finish", begin_drill(*state), 1), "state"), "failed");
        rows = id == DRILLS_KEPT ? fixture_rows(*state, 'm') : rows;
    }
    assert_int_equal(fixture_rows(*state, 'm'), rows);
}

/** @return the drill that counts as failed afterwards; 0: none */
static uint64_t run_drill(struct fixture *self, const char *fault, const char *node, const char *measured)
{
    struct drill failed;
    const char *plan = arena_printf(
        &self->arena, "{\"rounds\": [{\"fault\": \"%s\", \"targets\": [{\"name\": \"%s\"}]}]}", fault, node);
    const uint64_t step = report(self, "drill.begin", fixture_run(self, "drill.start", plan).index, 0).index;
    const char *end = arena_printf(
        &self->arena, "{\"step\": %" PRIu64 ", \"measurement\": {\"changes\": 9, \"reads\": 9, %s}}", step,
        measured);
    assert_result(fixture_run(self, "drill.finish", end), RESULT_OK);
    struct view *view = view_open(self->fsm);
    const bool is_found = drill_read_open_failure(view_reader(view), &self->arena, &failed);
    view_close(view);
    return is_found ? failed.id : 0;
}

static void failure_stays_until_the_same_round_passes_with_hosts(void **state)
{
    const char *missed = "\"hosts\": 1, \"missed\": \"host a\", \"late\": true", *reached = "\"hosts\": 1";
    assert_result(fixture_run(*state, "host.report", "{\"hosts\": [{\"host_id\": \"a\"}]}"), RESULT_OK);
    assert_int_equal(run_drill(*state, "unplug", "n1", missed), 1);
    assert_int_equal(run_drill(*state, "freeze", "n1", missed), 2);
    assert_int_equal(run_drill(*state, "freeze", "n1", reached), 1);
    assert_int_equal(run_drill(*state, "unplug", "n2", reached), 1);
    assert_int_equal(run_drill(*state, "unplug", "n1", "\"hosts\": 0"), 1);
    assert_int_equal(run_drill(*state, "unplug", "n1", reached), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, fixture_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(fault_is_claimed_once_and_only_at_its_step),
        TEST(failure_stays_until_the_same_round_passes_with_hosts),
        TEST(restored_cluster_grants_no_fault),
        TEST(failed_round_is_the_last_and_old_drills_leave_no_rows),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
