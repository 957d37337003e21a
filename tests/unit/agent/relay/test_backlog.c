/* Goal: `order`, `keep` and `when_full` send and drop just what they say, and count it over restarts.
 * Method: a ledger and its store with two peers; a file is a letter for its name and a number of bytes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "agent/relay/ledger.h"
#include "base/disk/disk.h"
#include "base/kv/kv.h"
#include "support/failing_calls.h"

#define STORE_BYTES 1000u

enum { HUB, ARCHIVE };

struct site {
    char folder[64];
    uint64_t now_ms;
    struct relay_peer peers[2];
    struct relay_settings settings;
    struct segment_store *store;
    struct ledger *ledger;
    struct parcels parcels, held;
};

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
bool __wrap_kv_iterator_next(struct kv_iterator *iterator, struct span *key, struct span *value);
bool __real_kv_iterator_next(struct kv_iterator *iterator, struct span *key, struct span *value);
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
static unsigned keys_read;

bool __wrap_kv_iterator_next(struct kv_iterator *iterator, struct span *key, struct span *value)
{
    const bool found = __real_kv_iterator_next(iterator, key, value);
    keys_read += found;
    return found;
}

static uint64_t read_clock(void *context)
{
    return ((struct site *)context)->now_ms;
}

static void restart(struct site *self)
{
    struct error error = {0};
    const struct clock clock = {read_clock, read_clock, self};
    const struct segment_store_limits limits = {.bytes_max = STORE_BYTES};
    ledger_close(self->ledger);
    segment_store_close(self->store);
    assert_int_equal(segment_store_open(self->folder, &limits, &self->store, &error), ERROR_OK);
    assert_int_equal(ledger_open(&self->settings, self->store, &clock, &self->ledger, &error), ERROR_OK);
}

static int set_up(void **state)
{
    static const char *priority[] = {"urgent", "usual"};
    struct site *self = *state = calloc(1, sizeof *self);
    *self = (struct site){.folder = "/tmp/relay-backlog-XXXXXX",
                          .now_ms = 1800000000000,
                          .peers = {{.name = "hub"}, {.name = "archive", .type = RELAY_PEER_ENDPOINT}},
                          .settings = {.peers = self->peers,
                                       .peer_count = 2,
                                       .priority = priority,
                                       .priority_count = 2,
                                       .folder = self->folder,
                                       .retries = 16,
                                       .retry_seconds = 30}};
    assert_non_null(mkdtemp(self->folder));
    parcels_init(&self->parcels);
    parcels_init(&self->held);
    restart(self);
    return 0;
}

static int tear_down(void **state)
{
    struct site *self = *state;
    struct error error = {0};
    parcels_done(&self->parcels);
    parcels_done(&self->held);
    ledger_close(self->ledger);
    segment_store_close(self->store);
    const enum error_code code = disk_remove(self->folder, &error);
    free(self);
    return code != ERROR_OK;
}

/** @param key  with the same one it is the same file */
static enum error_code try_put(struct site *self, const char *stream, const char *name, size_t bytes,
                               uint64_t key)
{
    static const char content[STORE_BYTES + 1];
    struct segment_draft *draft;
    struct segment segment;
    struct error error = {0};
    self->now_ms++;
    if (ledger_begin_segment(self->ledger, stream, bytes, &draft, &error) != ERROR_OK)
        return error.code;
    if (segment_store_add(draft, content, bytes, &error) != ERROR_OK) {
        segment_store_drop(draft);
        return error.code;
    }
    if (segment_store_finish(draft, stream, span_text(name), span_of(&key, 8), self->now_ms,
                             &self->parcels.arena, &segment, &error) != ERROR_OK)
        return error.code;
    return ledger_add(self->ledger, &segment, 1, &error);
}

static enum error_code try_add(struct site *self, const char *stream, const char *name, size_t bytes)
{
    return try_put(self, stream, name, bytes, self->now_ms);
}

/** @param files  such as "a1 b20" */
static void add(struct site *self, const char *stream, const char *files)
{
    for (char *end; *files; files = end + (*end == ' '))
        assert_int_equal(try_add(self, stream, (char[]){files[0], '\0'}, strtoul(files + 1, &end, 10)),
                         ERROR_OK);
}

static size_t take(struct site *self, size_t peer, size_t count, struct parcels *out)
{
    struct error error = {0};
    assert_int_equal(ledger_take(self->ledger, self->peers[peer].name, count, 1 << 20, out, &error),
                     ERROR_OK);
    return out->count;
}

static void settle(struct site *self, struct parcels *parcels, enum parcel_fate fate)
{
    struct error error = {0};
    for (size_t i = 0; i < parcels->count; i++)
        parcels->items[i].fate = fate;
    assert_int_equal(ledger_settle(self->ledger, parcels, &error), ERROR_OK);
}

/** Delivers all that may go, three at a time. */
static void expect_sent(struct site *self, size_t peer, const char *files)
{
    char sent[400] = "";
    size_t length = 0;
    while (take(self, peer, 3, &self->parcels) > 0) {
        for (size_t i = 0; i < self->parcels.count; i++) {
            const struct segment *segment = &self->parcels.items[i].record.segment;
            assert_true(segment_store_has(self->store, segment->id));
            assert_in_range(length, 0, sizeof sent - 20);
            length += (size_t)sprintf(sent + length, "%s%c%u", length > 0 ? " " : "",
                                      *(const char *)segment->name.data, (unsigned)segment->bytes);
        }
        settle(self, &self->parcels, PARCEL_DELIVERED);
    }
    assert_string_equal(sent, files);
}

static void expect_dropped(struct site *self, uint64_t segments, uint64_t bytes, uint64_t superseded)
{
    struct ledger_dropped dropped;
    ledger_dropped(self->ledger, &dropped);
    assert_int_equal(dropped.segments, segments);
    assert_int_equal(dropped.bytes, bytes);
    assert_int_equal(dropped.superseded, superseded);
}

/* --- order --- */

static void newest_goes_first_and_brings_the_older_ones_of_its_name(void **state)
{
    struct site *self = *state;
    self->peers[HUB].order = RELAY_NEWEST_FIRST;
    add(self, "urgent", "u1 v1");
    add(self, "other", "z1");
    add(self, "usual", "a1 b1 a2 c1 a3 a4 a5 d1");
    expect_sent(self, HUB, "v1 u1 d1 a1 a2 a3 a4 a5 c1 b1 z1");
    expect_sent(self, ARCHIVE, "u1 v1 a1 b1 a2 c1 a3 a4 a5 d1 z1");
}

static void name_waits_for_one_under_way_or_refused_at_an_agent_too(void **state)
{
    struct site *self = *state;
    self->peers[HUB].order = RELAY_NEWEST_FIRST;
    add(self, "usual", "a1");
    assert_int_equal(take(self, HUB, 1, &self->held), 1);
    add(self, "usual", "b1 a2");
    expect_sent(self, HUB, "b1");
    settle(self, &self->held, PARCEL_REFUSED);
    expect_sent(self, HUB, "");
    self->now_ms += 30000;
    expect_sent(self, HUB, "a1 a2");
}

/** As when a PUT is repeated with its key, and the first one's delivery removes the copy just then. */
static void segment_that_was_just_delivered_is_known_without_its_copy(void **state)
{
    struct site *self = *state;
    struct error error = {0};
    add(self, "usual", "a1");
    expect_sent(self, ARCHIVE, "a1");
    assert_int_equal(take(self, HUB, 1, &self->held), 1);
    settle(self, &self->held, PARCEL_DELIVERED);
    assert_int_equal(ledger_add(self->ledger, &self->held.items[0].record.segment, 1, &error), ERROR_OK);
    expect_sent(self, HUB, "");
}

static void smaller_files_pass_one_that_has_no_room_for_ever_longer(void **state)
{
    struct site *self = *state;
    char why[200];
    add(self, "usual", "a90 b80 a1 c50 d1");
    for (unsigned i = 0; i < 20; i++) { /* more often than a refusal may come */
        assert_int_equal(take(self, HUB, 1, &self->held), 1);
        self->held.items[0].room = 50;
        settle(self, &self->held, PARCEL_NO_ROOM);
        expect_sent(self, HUB, i == 0 ? "c50 d1" : "");
        self->now_ms += i < 2 ? 0 : 1999;
        expect_sent(self, HUB, "");
        assert_true(ledger_lacks_room(self->ledger, HUB, why, sizeof why));
        self->now_ms += 60000;
    }
    expect_sent(self, HUB, "a90 b80 a1");
    assert_false(ledger_lacks_room(self->ledger, HUB, why, sizeof why));
}

/* --- keep --- */

static void only_the_newest_goes_to_the_peer_that_wants_it_so(void **state)
{
    struct site *self = *state;
    self->peers[HUB].keep = RELAY_KEEP_NEWEST;
    add(self, "usual", "a1 b1 a2 a3");
    add(self, "other", "a4");
    expect_sent(self, ARCHIVE, "a1 b1 a2 a3 a4");
    assert_int_equal(segment_store_bytes(self->store), 1 + 3 + 4);
    restart(self);
    expect_dropped(self, 0, 0, 2);
    expect_sent(self, HUB, "b1 a3 a4");
}

static void one_under_way_is_superseded_only_when_it_comes_back(void **state)
{
    struct site *self = *state;
    self->peers[HUB].keep = RELAY_KEEP_NEWEST;
    add(self, "usual", "a1");
    assert_int_equal(take(self, HUB, 1, &self->held), 1);
    add(self, "usual", "a2 a3");
    expect_dropped(self, 0, 0, 1);
    settle(self, &self->held, PARCEL_REFUSED);
    expect_sent(self, HUB, "a3");
    expect_dropped(self, 0, 0, 2);
}

static void what_an_agent_has_a_part_of_goes_on(void **state)
{
    struct site *self = *state;
    self->peers[HUB].keep = self->peers[ARCHIVE].keep = RELAY_KEEP_NEWEST;
    add(self, "usual", "a1 b1");
    for (size_t peer = HUB; peer <= ARCHIVE; peer++) {
        assert_int_equal(take(self, peer, 2, &self->held), 2);
        self->held.items[1].absent = true;
        settle(self, &self->held, PARCEL_BROKEN_OFF);
    }
    add(self, "usual", "a2 b2 a3");
    expect_sent(self, HUB, "a1 b2 a3");
    expect_sent(self, ARCHIVE, "b2 a3");
}

static void new_setting_thins_out_what_waits_already(void **state)
{
    struct site *self = *state;
    for (unsigned i = 0; i < 300; i++) /* more than one write drops */
        add(self, "usual", "a1");
    add(self, "usual", "b1 a2 b2 c1");
    self->peers[HUB].keep = self->peers[ARCHIVE].keep = RELAY_KEEP_NEWEST;
    restart(self);
    assert_int_equal(segment_store_bytes(self->store), 2 + 2 + 1);
    expect_sent(self, HUB, "a2 b2 c1");
}

static void old_file_that_is_sent_again_supersedes_no_newer_one(void **state)
{
    struct site *self = *state;
    struct error error = {0};
    self->peers[HUB].keep = RELAY_KEEP_NEWEST;
    add(self, "usual", "a1");
    assert_int_equal(take(self, HUB, 1, &self->held), 1);
    settle(self, &self->held, PARCEL_DELIVERED);
    add(self, "usual", "a2");
    assert_int_equal(
        ledger_order(self->ledger, self->held.items[0].record.segment.id, "hub", RECORD_REPEAT, &error),
        ERROR_OK);
    restart(self);
    expect_sent(self, HUB, "a2 a1");
}

/* --- when_full --- */

static void full_store_drops_nothing_unless_it_is_told_to(void **state)
{
    struct site *self = *state;
    add(self, "usual", "a1000");
    assert_int_equal(try_add(self, "urgent", "b", 1), ERROR_NO_SPACE);
    expect_dropped(self, 0, 0, 0);
}

static void least_important_and_oldest_goes_first(void **state)
{
    struct site *self = *state;
    self->settings.when_full = RELAY_DROP_OLDEST;
    add(self, "urgent", "u200");
    add(self, "usual", "a200 b200");
    add(self, "other", "e0 y200 z200");
    add(self, "urgent", "v300");
    expect_dropped(self, 2, 400, 0);
    add(self, "usual", "c200");
    restart(self);
    expect_dropped(self, 3, 600, 0);
    expect_sent(self, HUB, "u200 v300 b200 c200 e0");
    expect_sent(self, ARCHIVE, "u200 v300 b200 c200 e0");
    assert_int_equal(segment_store_bytes(self->store), 0);
}

static void nothing_is_dropped_for_a_file_that_finds_no_room_anyway(void **state)
{
    struct site *self = *state;
    self->settings.when_full = RELAY_DROP_OLDEST;
    add(self, "urgent", "u600");
    add(self, "usual", "a200 b200");
    assert_int_equal(try_add(self, "urgent", "x", STORE_BYTES + 1), ERROR_NO_SPACE);
    assert_int_equal(try_add(self, "usual", "x", 401), ERROR_NO_SPACE);
    assert_int_equal(try_add(self, "other", "x", 1), ERROR_NO_SPACE);
    expect_dropped(self, 0, 0, 0);
    add(self, "usual", "c400");
    expect_sent(self, HUB, "u600 c400");
}

static void refused_file_is_dropped_but_none_under_way_and_no_dead_letter(void **state)
{
    struct site *self = *state;
    self->settings.when_full = RELAY_DROP_OLDEST;
    add(self, "usual", "a250 b250 c250 d250");
    assert_int_equal(take(self, HUB, 1, &self->held), 1);
    assert_int_equal(take(self, HUB, 1, &self->parcels), 1);
    settle(self, &self->parcels, PARCEL_NEVER);
    assert_int_equal(take(self, HUB, 1, &self->parcels), 1);
    settle(self, &self->parcels, PARCEL_REFUSED);
    assert_int_equal(try_add(self, "usual", "x", 501), ERROR_NO_SPACE);
    add(self, "usual", "e250");
    expect_sent(self, ARCHIVE, "a250 b250 d250 e250");
}

static void nothing_is_dropped_for_content_that_never_comes(void **state)
{
    struct site *self = *state;
    struct segment_draft *draft;
    struct error error = {0};
    self->settings.when_full = RELAY_DROP_OLDEST;
    for (unsigned i = 0; i < 300; i++) /* more than one write drops */
        add(self, "usual", "a3");
    assert_int_equal(ledger_begin_segment(self->ledger, "usual", 900, &draft, &error), ERROR_OK);
    assert_int_equal(try_add(self, "usual", "b", 101), ERROR_NO_SPACE); /* the rest is promised */
    add(self, "usual", "b100");
    segment_store_drop(draft);
    expect_dropped(self, 0, 0, 0);
    add(self, "usual", "c1000");
    expect_dropped(self, 301, 1000, 0);
    expect_sent(self, HUB, "c1000");
}

static void repeated_file_drops_nothing_and_comes_back_when_it_was_dropped(void **state)
{
    struct site *self = *state;
    self->settings.when_full = RELAY_DROP_OLDEST;
    add(self, "usual", "a400");
    assert_int_equal(try_put(self, "usual", "b", 600, 1), ERROR_OK);
    assert_int_equal(try_put(self, "usual", "b", 600, 1), ERROR_OK);
    expect_dropped(self, 0, 0, 0);
    add(self, "usual", "c500 d400");
    expect_dropped(self, 2, 1000, 0);
    assert_int_equal(try_put(self, "usual", "b", 600, 1), ERROR_OK);
    expect_sent(self, HUB, "d400 b600");
}

static void repeated_file_stays_superseded(void **state)
{
    struct site *self = *state;
    self->peers[HUB].keep = RELAY_KEEP_NEWEST;
    assert_int_equal(try_put(self, "usual", "a", 1, 1), ERROR_OK);
    add(self, "usual", "a2");
    assert_int_equal(try_put(self, "usual", "a", 1, 1), ERROR_OK);
    expect_sent(self, HUB, "a2");
}

static void search_for_room_passes_what_is_pinned_only_once(void **state)
{
    struct site *self = *state;
    struct error error = {0};
    struct ledger_swept swept;
    self->settings.when_full = RELAY_DROP_OLDEST;
    for (unsigned i = 0; i < 200; i++) /* empty ones, and dead letters of one peer */
        assert_int_equal(try_add(self, "usual", arena_printf(&self->parcels.arena, "%u", i), i % 2),
                         ERROR_OK);
    assert_int_equal(take(self, HUB, 200, &self->held), 200);
    for (size_t i = 0; i < 200; i++)
        self->held.items[i].fate = i % 2 ? PARCEL_NEVER : PARCEL_BROKEN_OFF;
    assert_int_equal(ledger_settle(self->ledger, &self->held, &error), ERROR_OK);
    add(self, "usual", "a900 b900");
    keys_read = 0;
    add(self, "usual", "c900");
    assert_in_range(keys_read, 1, 50);
    assert_int_equal(
        ledger_sweep(self->ledger, LEDGER_RETRY, &(struct ledger_choice){0}, true, &swept, &error), ERROR_OK);
    add(self, "usual", "f100");
    expect_dropped(self, 102, 1900, 0);
}

/** Each call to the disk fails once. */
static void file_is_sent_or_counted_whatever_fails(void **state)
{
    unsigned at = 1;
    for (; at == 1 || failing_calls_hit(); at++) {
        assert_int_equal(tear_down(state) + set_up(state), 0);
        struct site *self = *state;
        struct ledger_dropped dropped;
        self->settings.when_full = RELAY_DROP_OLDEST;
        add(self, "usual", "a1000");
        failing_calls_arm(at, 1);
        (void)try_add(self, "usual", "b", 1);
        failing_calls_disarm();
        restart(self);
        ledger_dropped(self->ledger, &dropped);
        const bool kept = take(self, HUB, 1, &self->parcels) == 1 &&
                          self->parcels.items[0].record.segment.bytes == STORE_BYTES &&
                          segment_store_has(self->store, self->parcels.items[0].record.segment.id);
        assert_int_equal(dropped.segments, !kept);
    }
    assert_in_range(at, 5, 200);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(newest_goes_first_and_brings_the_older_ones_of_its_name),
        TEST(name_waits_for_one_under_way_or_refused_at_an_agent_too),
        TEST(segment_that_was_just_delivered_is_known_without_its_copy),
        TEST(smaller_files_pass_one_that_has_no_room_for_ever_longer),
        TEST(only_the_newest_goes_to_the_peer_that_wants_it_so),
        TEST(one_under_way_is_superseded_only_when_it_comes_back),
        TEST(what_an_agent_has_a_part_of_goes_on),
        TEST(new_setting_thins_out_what_waits_already),
        TEST(old_file_that_is_sent_again_supersedes_no_newer_one),
        TEST(full_store_drops_nothing_unless_it_is_told_to),
        TEST(least_important_and_oldest_goes_first),
        TEST(nothing_is_dropped_for_a_file_that_finds_no_room_anyway),
        TEST(refused_file_is_dropped_but_none_under_way_and_no_dead_letter),
        TEST(nothing_is_dropped_for_content_that_never_comes),
        TEST(repeated_file_drops_nothing_and_comes_back_when_it_was_dropped),
        TEST(repeated_file_stays_superseded),
        TEST(search_for_room_passes_what_is_pinned_only_once),
        TEST(file_is_sent_or_counted_whatever_fails),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
