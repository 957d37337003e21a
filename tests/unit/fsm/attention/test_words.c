/* How numbers and outside text read in a sentence. */
#include "support/fsm_fixture.h"

#include "fsm/attention/conditions.h"

static void numbers_read_well(void **state)
{
    struct arena *arena = &((struct fixture *)*state)->arena;
    assert_string_equal(words_of(1005, 1000000, "host", arena), "1,005 of 1,000,000 hosts");
    assert_string_equal(words_percent(1449, arena), "14 %");
    assert_string_equal(words_percent(500, arena), "5 %");
    assert_string_equal(words_percent(246, arena), "2.5 %");
    assert_string_equal(words_percent(40, arena), "0.4 %");
    assert_string_equal(words_percent(3, arena), "0.03 %");
    assert_string_equal(words_sentence("config.yaml is\nmissing!", arena), "config.yaml is missing!");
    assert_int_equal(strlen(words_line(arena_printf(arena, "%01000d", 1), arena)), 303);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(numbers_read_well, fixture_set_up, fixture_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
