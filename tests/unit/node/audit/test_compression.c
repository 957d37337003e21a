/* Compressed segments: every reader takes what the node writes, whatever failed or crashed on the way. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>
#include <jansson.h>

#include "base/archive/gzip.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "node/audit/mirror.h"
#include "node/audit/segments.h"
#include "support/failing_calls.h"
#include "tools/autonomy/trail/audit_folder.h"

#define RECORDS 50u /* in segments 1, 11, 21, 31 and 41 */

struct trail {
    char folder[64];
    uint8_t hash[RECORDS + 1][DIGEST_BYTES];
};

static const _Atomic bool never;

static struct audit_record make_record(struct trail *trail, uint64_t seq)
{
    struct audit_record record = {.seq = seq,
                                  .index = seq,
                                  .term = 1,
                                  .timestamp = 1000 + seq,
                                  .event_name = "flags.set",
                                  .action = "set",
                                  .actor = "ann",
                                  .prev_hash = {trail->hash[seq - 1], DIGEST_BYTES}};
    audit_hash(&record, trail->hash[seq]);
    record.hash = span_of(trail->hash[seq], DIGEST_BYTES);
    return record;
}

/* Writes what the folder lacks, ten records a segment. */
static void write_trail(struct trail *trail, uint64_t expected_seq)
{
    struct error error = {0};
    struct mirror *mirror = NULL;
    assert_int_equal(mirror_open(trail->folder, 2000, &mirror, &error), ERROR_OK);
    assert_int_equal(mirror_seq(mirror), expected_seq);
    mirror_close(mirror);
    for (uint64_t first = expected_seq + 1; first <= RECORDS; first += 10) {
        char path[SEGMENT_PATH_BYTES];
        struct bytes lines;
        bytes_init(&lines, 0);
        for (uint64_t seq = first; seq < first + 10; seq++) {
            const struct audit_record record = make_record(trail, seq);
            schema_to_line(&audit_schema, &record, &lines);
            bytes_append_text(&lines, "\n");
        }
        segment_path(trail->folder, first, path);
        assert_int_equal(file_make(path, bytes_span(&lines), 0640, true, &error), ERROR_OK);
        bytes_done(&lines);
    }
}

static int set_up(void **state)
{
    struct trail *trail = calloc(1, sizeof *trail);
    snprintf(trail->folder, sizeof trail->folder, "/tmp/autonomy-compression-XXXXXX");
    assert_non_null(mkdtemp(trail->folder));
    *state = trail;
    write_trail(trail, 0);
    return 0;
}

static int tear_down(void **state)
{
    struct trail *trail = *state;
    struct error error = {0};
    assert_int_equal(disk_remove(trail->folder, &error), ERROR_OK);
    free(trail);
    return 0;
}

static const char *path_of(const struct trail *trail, const char *name)
{
    static char path[SEGMENT_PATH_BYTES];
    snprintf(path, sizeof path, "%s/%s", trail->folder, name);
    return path;
}

static size_t compress_all(const struct trail *trail)
{
    struct error error = {0};
    size_t count = 0;
    if (segments_compress(trail->folder, 0, &never, &count, &error) != ERROR_OK)
        fail_msg("%s", error.message);
    return count;
}

static void assert_damage(const struct trail *trail, uint64_t first_seq, const char *expected)
{
    char damage[256];
    struct error error = {0};
    assert_int_equal(segments_check(trail->folder, first_seq, damage, sizeof damage, &error), ERROR_OK);
    assert_string_equal(damage, expected);
}

static struct audit_folder *open_folder(const struct trail *trail)
{
    struct error error = {0};
    struct audit_folder *folder = NULL;
    assert_int_equal(audit_folder_open(trail->folder, &folder, &error), ERROR_OK);
    return folder;
}

/* Forwards and backwards; closes the folder. */
static void assert_reads_all(struct audit_folder *folder, uint64_t records)
{
    struct error error = {0};
    struct audit_damage damage;
    json_t *report = NULL, *found = NULL;
    assert_int_equal(audit_folder_verify(folder, NULL, NULL, &report, &error), ERROR_OK);
    assert_true(json_is_true(json_object_get(report, "valid")));
    assert_int_equal(json_integer_value(json_object_get(report, "records")), records);
    assert_int_equal(audit_folder_query(folder, &(struct audit_filter){0}, 0, &found, &damage, &error),
                     ERROR_OK);
    assert_int_equal(json_array_size(found), records);
    for (size_t i = 0; i < records; i++)
        assert_int_equal(json_integer_value(json_object_get(json_array_get(found, i), "seq")), records - i);
    assert_int_equal(damage.lines, 0);
    json_decref(report);
    json_decref(found);
    audit_folder_close(folder);
}

static void assert_whole(const struct trail *trail)
{
    assert_damage(trail, 1, "");
    assert_reads_all(open_folder(trail), RECORDS);
}

/* Goal: all but the newest two are compressed, once, and read as before: also by a reader that listed the
 * folder earlier. A prune takes them. */
static void cold_segments_are_compressed(void **state)
{
    const struct trail *trail = *state;
    struct error error = {0};
    size_t removed = 0;
    struct audit_folder *earlier = open_folder(trail);
    assert_int_equal(compress_all(trail), 3);
    assert_int_equal(compress_all(trail), 0);
    assert_true(disk_exists(path_of(trail, "0000000021.jsonl.gz")));
    assert_false(disk_exists(path_of(trail, "0000000021.jsonl")));
    assert_true(disk_exists(path_of(trail, "0000000031.jsonl")));
    assert_reads_all(earlier, RECORDS);
    assert_whole(trail);
    assert_int_equal(unlink(path_of(trail, "0000000011.jsonl.gz")), 0);
    assert_damage(trail, 1, "records 11 to 20 are missing before 0000000021.jsonl");
    assert_damage(trail, 21, "");
    assert_int_equal(segments_prune(trail->folder, 25, &removed, &error), ERROR_OK);
    assert_false(disk_exists(path_of(trail, "0000000001.jsonl.gz")));
    assert_true(disk_exists(path_of(trail, "0000000021.jsonl.gz")));
}

/* Goal: a segment that an operator compressed, so that its header says nothing, is as good. */
static void header_is_not_needed(void **state)
{
    const struct trail *trail = *state;
    const int from = open(path_of(trail, "0000000011.jsonl"), O_RDONLY | O_CLOEXEC);
    const int to = open(path_of(trail, "0000000011.jsonl.gz"), O_WRONLY | O_CREAT | O_CLOEXEC, 0640);
    assert_true(gzip_write(from, to, "", &never));
    close(from);
    close(to);
    assert_int_equal(unlink(path_of(trail, "0000000011.jsonl")), 0);
    assert_whole(trail);
}

/* Goal: no failure loses a record or shows one twice, and the next attempt finishes the work.
 * Method: from each call to the disk on, all fail. A failed sync of the folder leaves both files, as a crash does. */
static void failures_lose_nothing(void **state)
{
    struct trail *trail = *state;
    unsigned both = 0;
    for (unsigned at = 1; at == 1 || failing_calls_hit(); at++) {
        struct error error = {0};
        size_t count = 0;
        assert_int_equal(disk_remove(trail->folder, &error), ERROR_OK);
        write_trail(trail, 0);
        failing_calls_arm(at, 0);
        const enum error_code code = segments_compress(trail->folder, 0, &never, &count, &error);
        failing_calls_disarm();
        assert_int_equal(code != ERROR_OK, failing_calls_hit());
        both += disk_exists(path_of(trail, "0000000001.jsonl")) &&
                disk_exists(path_of(trail, "0000000001.jsonl.gz"));
        assert_false(disk_exists(path_of(trail, ".compressing")));
        assert_whole(trail);
        assert_int_equal(count + compress_all(trail), 3);
        assert_whole(trail);
    }
    assert_true(both > 0);
}

/* Goal: it takes none of the space that the node keeps free, and stops when it is told to. */
static void reserve_and_stop_are_respected(void **state)
{
    static const _Atomic bool now = true;
    const struct trail *trail = *state;
    struct error error = {0};
    size_t count = 9;
    assert_int_equal(segments_compress(trail->folder, UINT64_MAX / 2, &never, &count, &error), ERROR_IO);
    assert_non_null(strstr(error.message, "No space left"));
    assert_int_equal(count, 0);
    assert_int_equal(segments_compress(trail->folder, 0, &now, &count, &error), ERROR_OK);
    assert_int_equal(count, 0);
}

static void assert_damage_is_told(const struct trail *trail, const char *name)
{
    struct error error = {0};
    struct audit_damage damage;
    json_t *report = NULL, *found = NULL;
    struct audit_folder *folder = open_folder(trail);
    assert_int_equal(audit_folder_verify(folder, NULL, NULL, &report, &error), ERROR_OK);
    assert_true(json_is_false(json_object_get(report, "valid")));
    assert_non_null(strstr(json_string_value(json_object_get(report, "detail")), name));
    assert_int_equal(audit_folder_query(folder, &(struct audit_filter){0}, 0, &found, &damage, &error),
                     ERROR_OK);
    assert_true(json_array_size(found) >= RECORDS - 10); /* those of the other segments */
    assert_non_null(strstr(damage.first, name));
    json_decref(report);
    json_decref(found);
    audit_folder_close(folder);
}

/* Goal: damage is told by the file's name, and a query still reads the other files.
 * Method: a flipped bit in the data and in the checksum; then the file is cut at several places. */
static void damage_is_told(void **state)
{
    static const char name[] = "0000000011.jsonl.gz";
    const struct trail *trail = *state;
    struct error error = {0};
    struct bytes content;
    bytes_init(&content, 0);
    (void)compress_all(trail);
    assert_int_equal(file_read(path_of(trail, name), &content, &error), ERROR_OK);
    const size_t places[] = {content.length - 6, content.length / 2, 12};
    for (size_t i = 0; i < 2; i++) {
        content.data[places[i]] ^= 4;
        assert_int_equal(file_make(path_of(trail, name), bytes_span(&content), 0640, true, &error), ERROR_OK);
        assert_damage_is_told(trail, name);
        content.data[places[i]] ^= 4;
    }
    assert_int_equal(file_make(path_of(trail, name), bytes_span(&content), 0640, true, &error), ERROR_OK);
    for (size_t i = 0; i < 3; i++) {
        char damage[256];
        assert_int_equal(truncate(path_of(trail, name), (off_t)places[i]), 0);
        assert_damage_is_told(trail, name);
        assert_int_equal(segments_check(trail->folder, 1, damage, sizeof damage, &error), ERROR_OK);
        assert_non_null(strstr(damage, "0000000011.jsonl doesn't"));
    }
    bytes_done(&content);
}

/* Goal: when the plain segments are lost, the mirror continues after the compressed ones, chained to them; a
 * damaged one at the end is written again. */
static void mirror_continues_after_a_compressed_segment(void **state)
{
    struct trail *trail = *state;
    struct error error = {0};
    struct mirror *mirror = NULL;
    (void)compress_all(trail);
    assert_int_equal(unlink(path_of(trail, "0000000041.jsonl")), 0);
    assert_int_equal(truncate(path_of(trail, "0000000031.jsonl"), 0), 0);
    assert_int_equal(mirror_open(trail->folder, 4096, &mirror, &error), ERROR_OK);
    assert_int_equal(mirror_seq(mirror), 30);
    const struct audit_record record = make_record(trail, 31);
    assert_int_equal(mirror_append(mirror, &record, &error), ERROR_OK);
    mirror_close(mirror);
    assert_reads_all(open_folder(trail), 31);

    assert_int_equal(unlink(path_of(trail, "0000000031.jsonl")), 0);
    assert_int_equal(truncate(path_of(trail, "0000000021.jsonl.gz"), 300), 0);
    write_trail(trail, 20);
    assert_whole(trail);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(cold_segments_are_compressed),
        TEST(header_is_not_needed),
        TEST(failures_lose_nothing),
        TEST(reserve_and_stop_are_respected),
        TEST(damage_is_told),
        TEST(mirror_continues_after_a_compressed_segment),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
