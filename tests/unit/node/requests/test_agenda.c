/* Goal: background work starts when there is some, and never takes over the loop.
 * Method: a stepped clock; the last pass ended at START_MS. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/requests/agenda.h"

#define START_MS 5000u

static struct agenda after_a_pass(uint64_t took_us)
{
    struct agenda agenda = {0};
    assert_true(agenda_begin_pass(&agenda, START_MS));
    agenda_end_pass(&agenda, START_MS, took_us);
    return agenda;
}

static void idle_node_needs_no_wake_up_beside_its_heartbeats(void **state)
{
    struct agenda agenda = after_a_pass(100);
    unsigned passes = 0;
    (void)state;
    for (uint64_t now_ms = START_MS + 30; now_ms <= START_MS + 900; now_ms += 30) {
        assert_true(now_ms < agenda_next_ms(&agenda));
        if (!agenda_begin_pass(&agenda, now_ms))
            continue;
        agenda_end_pass(&agenda, now_ms, 100);
        passes++;
    }
    assert_int_equal(passes, 10);
}

static void news_after_a_rest_starts_a_pass_at_once(void **state)
{
    struct agenda agenda = after_a_pass(100);
    (void)state;
    assert_false(agenda_begin_pass(&agenda, START_MS + 10));
    agenda_note_news(&agenda);
    assert_true(agenda_begin_pass(&agenda, START_MS + 10));
}

static void earliest_time_that_a_part_names_counts(void **state)
{
    struct agenda agenda = after_a_pass(100);
    (void)state;
    assert_true(agenda_is_due(&agenda, START_MS, START_MS));
    assert_false(agenda_is_due(&agenda, START_MS + 20, START_MS));
    assert_false(agenda_is_due(&agenda, START_MS + 40, START_MS));
    assert_int_equal(agenda_next_ms(&agenda), START_MS + 20);
    assert_false(agenda_begin_pass(&agenda, START_MS + 19));
    assert_true(agenda_begin_pass(&agenda, START_MS + 20));
    agenda_add(&agenda, START_MS + 50); /* during the pass */
    agenda_end_pass(&agenda, START_MS + 20, 100);
    assert_int_equal(agenda_next_ms(&agenda), START_MS + 50);
}

static void passes_leave_the_loop_its_share(void **state)
{
    struct agenda agenda = after_a_pass(1000);
    (void)state;
    agenda_note_news(&agenda);
    assert_int_equal(agenda_next_ms(&agenda), START_MS + AGENDA_NEWS_SHARE - 1);
    agenda = after_a_pass(8000);
    agenda_note_news(&agenda);
    assert_int_equal(agenda_next_ms(&agenda), START_MS + AGENDA_WATCH_MS);
    agenda_add(&agenda, AGENDA_NOW);
    assert_int_equal(agenda_next_ms(&agenda), START_MS + 8);
}

static void failed_command_is_not_repeated_before_the_watch(void **state)
{
    struct agenda agenda = after_a_pass(100);
    (void)state;
    agenda_back_off(&agenda);
    agenda_note_news(&agenda);
    agenda_add(&agenda, AGENDA_NOW);
    assert_int_equal(agenda_next_ms(&agenda), START_MS + AGENDA_WATCH_MS);
    assert_true(agenda_begin_pass(&agenda, START_MS + AGENDA_WATCH_MS));
    agenda_add(&agenda, AGENDA_NOW);
    agenda_end_pass(&agenda, START_MS + AGENDA_WATCH_MS, 100);
    assert_int_equal(agenda_next_ms(&agenda), START_MS + AGENDA_WATCH_MS + 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(idle_node_needs_no_wake_up_beside_its_heartbeats),
        cmocka_unit_test(news_after_a_rest_starts_a_pass_at_once),
        cmocka_unit_test(earliest_time_that_a_part_names_counts),
        cmocka_unit_test(passes_leave_the_loop_its_share),
        cmocka_unit_test(failed_command_is_not_repeated_before_the_watch),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
