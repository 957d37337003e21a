/* Goal: a copy says all about itself; what nobody needs leaves the disk, also when that has no room for another name.
 * Method: real folders; the one is missing into which files are renamed before they are removed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "agent/relay/segment_store.h"
#include "base/disk/disk.h"

#define CONTENT "all of the report"

static void segment_is_removed_from_a_full_disk(void **state)
{
    const struct segment_store_limits limits = {.bytes_max = 1024};
    char folder[] = "/tmp/relay-store-XXXXXX", trash[64];
    struct error error = {0};
    struct segment_store *store;
    struct segment_draft *draft;
    struct segment segment;
    struct arena arena;
    (void)state;
    arena_init(&arena, 4096);
    assert_non_null(mkdtemp(folder));
    assert_int_equal(segment_store_open(folder, &limits, &store, &error), ERROR_OK);
    assert_int_equal(segment_store_begin(store, strlen(CONTENT), &draft, &error), ERROR_OK);
    assert_int_equal(segment_store_add(draft, CONTENT, strlen(CONTENT), &error), ERROR_OK);
    assert_int_equal(segment_store_finish(draft, "evidence", span_text("report"), span_text("once"), 1,
                                          &arena, &segment, &error),
                     ERROR_OK);
    snprintf(trash, sizeof trash, "%s/trash", folder);
    assert_int_equal(rmdir(trash), 0);
    segment_store_remove(store, segment.id);
    assert_false(segment_store_has(store, segment.id));
    assert_int_equal(segment_store_bytes(store), 0);
    segment_store_close(store);
    arena_done(&arena);
    assert_int_equal(disk_remove(folder, &error), ERROR_OK);
}

static void note_time(void *context, const struct segment *segment)
{
    *(uint64_t *)context = segment->modified_ms;
}

/** With the longest stream and name, so that the head is as full as it gets. */
static uint64_t stored_time(time_t seconds)
{
    const struct segment_store_limits limits = {.bytes_max = 1024};
    char folder[] = "/tmp/relay-store-XXXXXX", name[SEGMENT_NAME_BYTES_MAX + 1] = "";
    uint64_t modified_ms = UINT64_MAX, damaged;
    struct error error = {0};
    struct segment_store *store;
    struct segment_draft *draft;
    struct segment segment;
    struct arena arena;
    memset(name, 'x', SEGMENT_NAME_BYTES_MAX);
    arena_init(&arena, 4096);
    assert_non_null(mkdtemp(folder));
    assert_int_equal(segment_store_open(folder, &limits, &store, &error), ERROR_OK);
    assert_int_equal(segment_store_begin(store, 0, &draft, &error), ERROR_OK);
    segment_store_date(draft, (struct timespec){seconds, 7000000});
    assert_int_equal(segment_store_finish(draft, name + SEGMENT_NAME_BYTES_MAX - NAME_BYTES_MAX,
                                          span_text(name), span_text("once"), 1800000000000, &arena, &segment,
                                          &error),
                     ERROR_OK);
    assert_int_equal(segment_store_each(store, note_time, &modified_ms, &damaged, &error), ERROR_OK);
    segment_store_close(store);
    arena_done(&arena);
    assert_int_equal(disk_remove(folder, &error), ERROR_OK);
    return modified_ms;
}

static void time_of_modification_is_read_back_or_unknown(void **state)
{
    (void)state;
    assert_int_equal(stored_time(1500000000), 1500000000007);
    assert_int_equal(stored_time(-5), 0);
    assert_int_equal(stored_time(INT64_MAX), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(segment_is_removed_from_a_full_disk),
        cmocka_unit_test(time_of_modification_is_read_back_or_unknown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
