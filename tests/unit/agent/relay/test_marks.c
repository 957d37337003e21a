/* Goal: two segments with the same name and content never have the same mark; all others may travel together.
 * Method: kinds that come again at different distances. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "agent/relay/marks.h"
#include "base/hash.h"

static uint64_t take(struct marks *marks, uint32_t number)
{
    uint8_t kind[SEGMENT_ID_BYTES];
    hash_once(&number, sizeof number, kind);
    return marks_take(marks, kind);
}

static void only_a_repetition_begins_a_new_mark(void **state)
{
    struct marks *marks = calloc(1, sizeof *marks);
    (void)state;
    marks_init(marks);
    const uint64_t first = take(marks, 0);
    for (uint32_t i = 1; i < 1000; i++)
        assert_int_equal(take(marks, i), first);
    const uint64_t second = take(marks, 500);
    assert_int_not_equal(second, first);
    assert_int_equal(take(marks, 0), second); /* it had the first one */
    assert_int_not_equal(take(marks, 0), second);
    marks_done(marks);
    free(marks);
}

static void mark_ends_when_there_is_no_room_to_remember(void **state)
{
    struct marks *marks = calloc(1, sizeof *marks);
    (void)state;
    marks_init(marks);
    const uint64_t first = take(marks, 0);
    for (uint32_t i = 1; i < MARKS_PLACES; i++)
        (void)take(marks, i);
    assert_int_not_equal(take(marks, 0), first);
    marks_done(marks);
    free(marks);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_repetition_begins_a_new_mark),
        cmocka_unit_test(mark_ends_when_there_is_no_room_to_remember),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
