/* Goal: only a cluster at level 7 gets the long watch, and the canary of settings isn't that of a version.
 * Method: reads prepared answers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "agent/sync/sync_answer.h"

#define ANSWER(level, seconds)                                                                               \
    "{\"cluster_id\": \"c\", \"node_level\": 8, \"level\": " #level ", \"settings_canary_of\": [\"web\"], "  \
    "\"restarts\": [{\"restart_id\": \"r1\", \"name\": \"web\", \"healthy_seconds\": " #seconds "}]}"

static struct sync_answer answer;

static uint64_t read_healthy_seconds(const char *text)
{
    struct error error = {0};
    struct arena arena;
    arena_init(&arena, 1u << 20);
    assert_int_equal(sync_read(span_text(text), &arena, &answer, &error), ERROR_OK);
    assert_int_equal(answer.restart_count, 1);
    arena_done(&arena);
    return answer.restarts[0].order.healthy_seconds;
}

static void level_of_the_cluster_decides_the_watch(void **state)
{
    (void)state;
    assert_int_equal(read_healthy_seconds(ANSWER(7, 60)), 60);
    assert_int_equal(read_healthy_seconds(ANSWER(7, 0)), 1);
    assert_int_equal(read_healthy_seconds(ANSWER(8, 1)), 0);
}

static void canary_of_settings_has_its_own_list(void **state)
{
    (void)state;
    (void)read_healthy_seconds(ANSWER(8, 1));
    assert_int_equal(answer.settings_canary_count, 1);
    assert_int_equal(answer.canary_count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(level_of_the_cluster_decides_the_watch),
                                       cmocka_unit_test(canary_of_settings_has_its_own_list)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
