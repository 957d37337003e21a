/* Goal: a released level never changes, or nodes of two builds would diverge during an upgrade.
 * Method: apply the logs in tests/released/VERSION/logs.tar.xz, and compare the digest after each entry with the release's. */
#include "support/fsm_fixture.h"

#include <archive.h>
#include <archive_entry.h>
#include <glob.h>
#include <inttypes.h>

#include "chaos/sim/fake_disk.h"
#include "released/recorder/frame.h"

static void print_difference(const char *name, const struct entry *entry, const char *answer)
{
    struct arena arena;
    struct command command;
    arena_init(&arena, 16u << 20);
    printf("%s: DIFFERS from entry %" PRIu64 " on\n", name, entry->index);
    if (entry->type == ENTRY_COMMAND &&
        command_decode(entry->data, &arena, &command, &(struct error){0}) == ERROR_OK) {
        json_t *body = schema_to_json(command.type->schema, command.body);
        char *text = json_dumps(body, 0);
        printf("  command: %s %.600s\n", command.type->name, text != NULL ? text : "");
        free(text);
        json_decref(body);
    }
    printf("  this build answers: %.600s\n", answer);
    arena_done(&arena);
}

static bool log_is_unchanged(const char *name, struct span log)
{
    struct error error = {0};
    struct entry entry = {0};
    struct fsm_state state = {0};
    struct fsm *fsm = NULL;
    char digest[2 * DIGEST_BYTES + 1];
    bool is_same = true;
    assert_true(log.bytes > 0);
    assert_int_equal(fsm_open("/state", true, &fsm, &error), ERROR_OK); /* in memory */
    while (is_same && log.bytes > 0) {
        struct result result = {0};
        const uint8_t *pinned = frame_take(&log, &entry);
        const bool is_applied = fsm_apply(fsm, &entry, 1, &result, &error) == ERROR_OK;
        fsm_describe(fsm, &state);
        is_same = is_applied && memcmp(state.digest, pinned, FRAME_DIGEST_BYTES) == 0;
        if (!is_same)
            print_difference(name, &entry,
                             !is_applied             ? error.message
                             : result.body.bytes > 0 ? fixture_json_text(result.body)
                                                     : result_name(result.code));
    }
    hex_encode(state.digest, DIGEST_BYTES, digest);
    if (is_same)
        printf("%s: %" PRIu64 " entries, %s\n", name, entry.index, digest);
    fsm_close(fsm);
    fake_disk_reset();
    return is_same;
}

static uint32_t count_changed_logs(const char *path)
{
    struct archive *archive = archive_read_new();
    struct archive_entry *member;
    uint32_t logs = 0, changed = 0;
    int code;
    puts(path);
    archive_read_support_filter_xz(archive);
    archive_read_support_format_tar(archive);
    assert_int_equal(archive_read_open_filename(archive, path, 1u << 16), ARCHIVE_OK);
    for (; (code = archive_read_next_header(archive, &member)) == ARCHIVE_OK; logs++) {
        const size_t bytes = (size_t)archive_entry_size(member);
        void *log = memory_new(bytes);
        assert_int_equal(archive_read_data(archive, log, bytes), bytes);
        changed += !log_is_unchanged(archive_entry_pathname(member), span_of(log, bytes));
        free(log);
    }
    archive_read_free(archive);
    assert_int_equal(code, ARCHIVE_EOF);
    assert_true(logs > 0);
    return changed;
}

static void recorded_logs_give_the_digests_of_their_release(void **state)
{
    glob_t found;
    uint32_t changed = 0;
    (void)state;
    if (glob("tests/released/*/logs.tar.xz", 0, NULL, &found) != 0)
        fail_msg("%s", "no recorded logs were found; run this test in the root of the checkout");
    for (size_t i = 0; i < found.gl_pathc; i++)
        changed += count_changed_logs(found.gl_pathv[i]);
    globfree(&found);
    fflush(stdout);
    if (changed > 0)
        fail_msg("%u logs differ from their release; make the change depend on apply->level >= LEVEL_%u",
                 changed, FSM_LEVEL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(recorded_logs_give_the_digests_of_their_release)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
