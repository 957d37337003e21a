/* The flags of a host over time: what is sent, what is kept over a restart, and the end of the lease. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "agent/flags/flags.h"
#include "base/bytes.h"
#include "base/evaluation/ofrep.h"
#include "base/evaluation/snapshot.h"

#define LEASE_S 300u
#define CAREFUL                                                                                              \
    "{\"flags\": {\"f\": {\"variants\": {\"on\": true, \"off\": false}, \"defaultVariant\": \"on\", "        \
    "\"safe\": \"off\", \"on_lease_loss\": \"safe\"}}}"
#define KILLED                                                                                               \
    "{\"flags\": {\"f\": {\"variants\": {\"on\": true, \"off\": false}, \"defaultVariant\": \"off\", "       \
    "\"metadata\": {\"killSwitch\": \"k\"}}}}"

static uint64_t time_ms;

static uint64_t show_time(void *context)
{
    (void)context;
    return time_ms;
}

static const struct clock clock = {.monotonic_ms = show_time, .wall_ms = show_time};
static char folder[64];
static struct edge_settings settings = {.state_dir = folder, .flags = {.lease_seconds = LEASE_S}};

static int set_up(void **state)
{
    struct edge_flags **flags = (void *)state;
    snprintf(folder, sizeof folder, "/tmp/autonomy-flags-XXXXXX");
    assert_non_null(mkdtemp(folder));
    time_ms = clock_wall_ms(&(struct clock){.wall_ms = clock_system().wall_ms});
    *flags = edge_flags_open(&settings, &clock);
    return 0;
}

static int tear_down(void **state)
{
    char path[128];
    edge_flags_close(*state);
    (void)chmod(folder, 0700);
    snprintf(path, sizeof path, "%s/" EDGE_FLAGS_FILE, folder);
    (void)unlink(path);
    snprintf(path, sizeof path, "%s/" EDGE_FLAGS_FILE ".reserve", folder);
    (void)unlink(path);
    return rmdir(folder);
}

static void take(struct edge_flags *flags, const char *text, bool killed_only)
{
    edge_flags_heard(flags, true);
    edge_flags_take(flags, span_text(text), killed_only, NULL, NULL);
}

static void assert_value(struct edge_flags *flags, const char *value)
{
    struct flag_snapshot *snapshot = edge_flags_hold(flags);
    const struct ofrep_question question = {.key = "f", .metadata = ""};
    struct bytes out;
    bytes_init(&out, 0);
    (void)ofrep_answer(snapshot, &question, &out);
    bytes_append(&out, "", 1);
    if (strstr((const char *)out.data, value) == NULL)
        fail_msg("%s isn't in %s", value, (const char *)out.data);
    bytes_done(&out);
    flag_snapshot_release(snapshot);
}

static void assert_tag(const char *tag, const char *text)
{
    char wanted[EDGE_FLAGS_TAG_BYTES] = "";
    uint8_t digest[DIGEST_BYTES];
    hash_once(text, strlen(text), digest);
    if (text[0] != '\0')
        hex_encode(digest, sizeof digest, wanted);
    assert_string_equal(tag, wanted);
}

static bool is_written(struct edge_flags *flags)
{
    char tag[EDGE_FLAGS_TAG_BYTES], seen[EDGE_FLAGS_TAG_BYTES];
    return edge_flags_tags(flags, tag, seen);
}

static void assert_tags(struct edge_flags *flags, const char *file, const char *looked_at)
{
    char tag[EDGE_FLAGS_TAG_BYTES], seen[EDGE_FLAGS_TAG_BYTES];
    (void)edge_flags_tags(flags, tag, seen);
    assert_tag(tag, file);
    assert_tag(seen, looked_at);
}

/* Goal: a flag goes to its safe value when the lease ends, not before, and its rule comes back with the file only.
 * Method: a virtual clock; answers without a file in between. */
static void lease_ends_once_nobody_answers(void **state)
{
    struct edge_flags *flags = *state;
    assert_tags(flags, "", "");
    assert_value(flags, "FLAG_NOT_FOUND");
    take(flags, CAREFUL, false);
    assert_tags(flags, CAREFUL, "");
    for (uint32_t i = 0; i < 10; i++) {
        time_ms += (LEASE_S - 1) * 1000;
        edge_flags_turn(flags);
        assert_value(flags, "\"value\":true");
        edge_flags_heard(flags, true);
    }
    assert_int_equal(edge_flags_next_turn_ms(flags), LEASE_S * 1000);
    time_ms += LEASE_S * 1000;
    assert_int_equal(edge_flags_next_turn_ms(flags), 0);
    edge_flags_turn(flags);
    assert_value(flags, "\"value\":false");
    assert_true(edge_flags_next_turn_ms(flags) > LEASE_S * 1000); /* nothing is due any more */
    edge_flags_heard(flags, true);
    edge_flags_turn(flags);
    assert_value(flags, "\"value\":false");
    take(flags, CAREFUL, false);
    assert_value(flags, "\"value\":true");
}

/* Goal: neither a restart nor a host that was off makes the lease longer.
 * Method: the agent is opened again within the lease and after it, without an answer. */
static void restart_keeps_flags_and_lease(void **state)
{
    struct edge_flags **flags = (void *)state;
    take(*flags, CAREFUL, false);
    for (uint32_t i = 0; i < 3; i++) {
        edge_flags_close(*flags);
        time_ms += LEASE_S * 1000 / 4;
        *flags = edge_flags_open(&settings, &clock);
        edge_flags_turn(*flags);
        assert_tags(*flags, CAREFUL, "");
        assert_value(*flags, "\"value\":true");
    }
    edge_flags_close(*flags);
    time_ms += LEASE_S * 1000;
    *flags = edge_flags_open(&settings, &clock);
    edge_flags_turn(*flags);
    assert_value(*flags, "\"value\":false");
}

static void what_may_be_old_turns_off_only(void **state)
{
    struct edge_flags *flags = *state;
    take(flags, CAREFUL, true); /* nothing to turn off, and nothing is turned on */
    assert_tags(flags, "", CAREFUL);
    assert_value(flags, "FLAG_NOT_FOUND");
    take(flags, KILLED, true);
    assert_value(flags, "\"value\":false");
    take(flags, CAREFUL, true);
    assert_value(flags, "\"value\":false");
    take(flags, CAREFUL, false);
    assert_value(flags, "\"value\":true");
    take(flags, KILLED, true);
    assert_value(flags, "\"killSwitch\":\"k\"");
}

/* Goal: programs get the newest flags when the disk doesn't take them, and whoever sent them hears that.
 * Method: the folder is gone. */
static void full_disk_is_told(void **state)
{
    struct edge_flags *flags = *state;
    take(flags, CAREFUL, false);
    char path[128];
    snprintf(path, sizeof path, "%s/" EDGE_FLAGS_FILE, folder);
    assert_int_equal(unlink(path), 0);
    snprintf(path, sizeof path, "%s/" EDGE_FLAGS_FILE ".reserve", folder);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(folder), 0);
    take(flags, KILLED, false);
    assert_value(flags, "\"value\":false");
    assert_tags(flags, KILLED, "");
    assert_false(is_written(flags));
    take(flags, "no file", false);
    assert_value(flags, "\"value\":false");
    assert_int_equal(mkdir(folder, 0700), 0);
    edge_flags_turn(flags);
    assert_false(is_written(flags));
    assert_int_equal(edge_flags_next_turn_ms(flags), 10000);
    time_ms += 10000; /* it tries again by itself */
    edge_flags_turn(flags);
    assert_true(is_written(flags));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(lease_ends_once_nobody_answers, set_up, tear_down),
        cmocka_unit_test_setup_teardown(restart_keeps_flags_and_lease, set_up, tear_down),
        cmocka_unit_test_setup_teardown(what_may_be_old_turns_off_only, set_up, tear_down),
        cmocka_unit_test_setup_teardown(full_disk_is_told, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
