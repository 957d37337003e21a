/* Goal: no late report locks the only agent of a host out, or replaces a newer one.
 * Method: reports are applied to one record by hand, in the orders that a slow node can cause. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "fsm/apply.h"
#include "fsm/fleet/machine.h"
#include "fsm/fsm.h"

/** @return whether `asking` is refused after these reports */
static bool is_refused_after(const char *const *incarnations, size_t count, const char *asking)
{
    struct arena arena;
    struct apply apply = {.arena = &arena, .level = FSM_LEVEL, .time_ms = 1};
    struct host host = {.there = true};
    arena_init(&arena, 1u << 20);
    for (size_t i = 0; i < count; i++) {
        const struct host_report report = {.incarnation = incarnations[i], .seen = 1};
        if (machine_is_replaced(&host, &report)) {
            machine_take_twin(&apply, &host, &report);
        } else {
            (void)machine_take_report(&apply, &host, &report);
            host.incarnation = report.incarnation;
        }
    }
    const bool is_refused = machine_is_replaced(&host, &(struct host_report){.incarnation = asking});
    arena_done(&arena);
    return is_refused;
}

static void report_from_before_the_level_was_raised_replaces_no_agent(void **state)
{
    (void)state;
    assert_false(is_refused_after((const char *[]){"live", NULL}, 2, "live"));
    assert_false(is_refused_after((const char *[]){"live", "dead", "live", NULL}, 4, "live"));
}

static void agent_gets_its_name_back_from_a_dead_one(void **state)
{
    (void)state;
    assert_false(is_refused_after((const char *[]){"live", "dead", "live"}, 3, "live"));
}

static void one_of_two_live_agents_stays_refused(void **state)
{
    const char *const turns[] = {"a", "b", "a", "b", "a", "b", "a"};
    (void)state;
    assert_true(is_refused_after(turns, 7, "a"));
    assert_false(is_refused_after(turns, 7, "b"));
}

static void new_agent_that_names_only_a_failure_may_have_nothing_installed(void **state)
{
    struct host_artifact row = {.told = {.name = "web", .version = "1"}, .on = "1"};
    struct host host = {.there = true, .artifacts = &row, .artifact_count = 1};
    struct host_told told = {.name = "web", .offer_id = "7", .failed = true};
    const struct host_report report = {.incarnation = "new", .artifacts = &told, .artifact_count = 1};
    (void)state;
    assert_true(machine_take_report(&(struct apply){.level = FSM_LEVEL}, &host, &report));
    assert_string_equal(row.on, "unknown");
}

#define RECORDED_INDEX 50u

/** The record after the 9th request of the agent "new", which has replaced "old". */
static bool is_overtaken(uint32_t level, struct host_report report)
{
    struct arena arena;
    struct apply apply = {.arena = &arena, .level = level, .index = RECORDED_INDEX};
    struct host host = {.there = true, .incarnation = "old"};
    arena_init(&arena, 1u << 20);
    (void)machine_take_report(&apply, &host,
                              &(struct host_report){.incarnation = "new", .seq = 9, .seen = 40});
    host.incarnation = "new";
    const bool is = machine_is_overtaken(&host, &report);
    arena_done(&arena);
    return is;
}

static void earlier_request_is_overtaken_from_level_5(void **state)
{
    (void)state;
    assert_true(is_overtaken(LEVEL_5, (struct host_report){.incarnation = "new", .seq = 8, .seen = 40}));
    assert_false(is_overtaken(LEVEL_5, (struct host_report){.incarnation = "new", .seq = 9, .seen = 40}));
    assert_false(is_overtaken(LEVEL_4, (struct host_report){.incarnation = "new", .seq = 8, .seen = 40}));
}

static void only_a_replaced_agent_is_overtaken_by_another(void **state)
{
    (void)state;
    assert_true(is_overtaken(LEVEL_5, (struct host_report){.incarnation = "old", .seq = 99, .seen = 40}));
    assert_false(is_overtaken(LEVEL_5, (struct host_report){.incarnation = "next", .seq = 1, .seen = 40}));
}

static void agent_that_has_seen_the_record_is_never_overtaken(void **state)
{
    (void)state;
    assert_false(is_overtaken(LEVEL_5, (struct host_report){.incarnation = "new", .seen = RECORDED_INDEX}));
    assert_false(is_overtaken(LEVEL_5, (struct host_report){.incarnation = "old", .seen = RECORDED_INDEX}));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(new_agent_that_names_only_a_failure_may_have_nothing_installed),
        cmocka_unit_test(report_from_before_the_level_was_raised_replaces_no_agent),
        cmocka_unit_test(agent_gets_its_name_back_from_a_dead_one),
        cmocka_unit_test(one_of_two_live_agents_stays_refused),
        cmocka_unit_test(earlier_request_is_overtaken_from_level_5),
        cmocka_unit_test(only_a_replaced_agent_is_overtaken_by_another),
        cmocka_unit_test(agent_that_has_seen_the_record_is_never_overtaken),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
