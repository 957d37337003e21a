/* Goal: time alone makes no dead letter: no link for ten days, then a day of throttling, clocks that are a year off.
 * Method: ledger, dispatch and throttle as the workers use them, on a clock of the test; the peer is two functions. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "agent/relay/dispatch.h"
#include "agent/relay/ledger.h"
#include "agent/relay/throttle.h"
#include "base/disk/disk.h"

#define DAY_MS   86400000ull
#define SEGMENTS 50u

struct site {
    char folder[64];
    uint64_t now_ms, wall_ms;
    struct relay_peer peer;
    struct relay_settings settings;
    struct segment_store *store;
    struct ledger *ledger;
    struct dispatch dispatch;
    struct throttle throttle;
    uint64_t touched; /* parcels that were taken */
};

static uint64_t now_ms(void *context)
{
    return ((struct site *)context)->now_ms;
}

static uint64_t wall_ms(void *context)
{
    return ((struct site *)context)->wall_ms;
}

static void start(struct site *self)
{
    struct error error = {0};
    const struct clock clock = {now_ms, wall_ms, self};
    const struct segment_store_limits limits = {1 << 30, 1};
    assert_int_equal(segment_store_open(self->folder, &limits, &self->store, &error), ERROR_OK);
    assert_int_equal(ledger_open(&self->settings, self->store, &clock, &self->ledger, &error), ERROR_OK);
    dispatch_init(&self->dispatch, &self->settings);
    throttle_init(&self->throttle, &self->settings, &clock);
}

static void stop(struct site *self)
{
    throttle_done(&self->throttle);
    dispatch_done(&self->dispatch);
    ledger_close(self->ledger);
    segment_store_close(self->store);
}

static int set_up(void **state)
{
    struct site *self = calloc(1, sizeof *self);
    snprintf(self->folder, sizeof self->folder, "/tmp/relay-unit-XXXXXX");
    assert_non_null(mkdtemp(self->folder));
    self->now_ms = 5000;
    self->wall_ms = 1800000000000;
    self->peer = (struct relay_peer){.name = "hub", .url = "http://127.0.0.1:1"};
    self->settings = (struct relay_settings){.peers = &self->peer,
                                             .peer_count = 1,
                                             .folder = self->folder,
                                             .outbox = self->folder,
                                             .inbox = self->folder,
                                             .retries = 16,
                                             .retry_seconds = 30};
    start(self);
    *state = self;
    return 0;
}

static int tear_down(void **state)
{
    struct site *self = *state;
    struct error error = {0};
    stop(self);
    assert_int_equal(disk_remove(self->folder, &error), ERROR_OK);
    free(self);
    return 0;
}

static void add(struct site *self, uint32_t number)
{
    struct segment_draft *draft;
    struct segment segment;
    struct error error = {0};
    struct arena arena;
    char name[16];
    snprintf(name, sizeof name, "f-%u", number);
    arena_init(&arena, 8192);
    assert_int_equal(segment_store_begin(self->store, 0, &draft, &error), ERROR_OK);
    assert_int_equal(segment_store_add(draft, name, sizeof name, &error), ERROR_OK);
    assert_int_equal(segment_store_finish(draft, "evidence", span_text(name), span_text("1"), self->wall_ms,
                                          &arena, &segment, &error),
                     ERROR_OK);
    assert_int_equal(ledger_add(self->ledger, &segment, 1, &error), ERROR_OK);
    arena_done(&arena);
}

static uint64_t count(struct site *self, enum record_state state)
{
    uint64_t counts[RECORD_STATES];
    ledger_counts(self->ledger, counts);
    return counts[state];
}

/** One turn of a worker. @param reached  whether the peer answers @param fate  of what it gets */
static void turn(struct site *self, bool reached, enum parcel_fate fate)
{
    struct error error = {0};
    struct parcels parcels;
    size_t peer = 0;
    uint64_t wait_ms = 0;
    const uint64_t now = ledger_now_ms(self->ledger);
    const enum dispatch_job job = dispatch_next(&self->dispatch, now, &peer, &wait_ms);
    if (job == DISPATCH_NOTHING) {
        self->now_ms += wait_ms + 1;
        self->wall_ms += wait_ms + 1;
    } else if (job == DISPATCH_PROBE) {
        dispatch_report(&self->dispatch, now, peer, reached ? CONTACT_ANSWERS : CONTACT_NONE, !reached,
                        "no route");
    } else {
        parcels_init(&parcels);
        assert_int_equal(ledger_take(self->ledger, "hub", 10, 1 << 20, &parcels, &error), ERROR_OK);
        for (size_t i = 0; i < parcels.count; i++)
            parcels.items[i].fate = reached ? fate : PARCEL_BROKEN_OFF;
        self->touched += parcels.count;
        if (parcels.count == 0) {
            dispatch_idle(&self->dispatch, now, peer);
        } else {
            assert_int_equal(ledger_settle(self->ledger, &parcels, &error), ERROR_OK);
            dispatch_report(&self->dispatch, now, peer, reached ? CONTACT_GOOD : CONTACT_NONE, false, "");
        }
        parcels_done(&parcels);
    }
}

/* Goal: ten days without a link, with restarts and a clock that jumps by years, are ten days of waiting. */
static void ten_days_without_a_link_make_no_dead_letter(void **state)
{
    struct site *self = *state;
    for (uint32_t i = 0; i < SEGMENTS; i++)
        add(self, i);
    const uint64_t year_ms = 365 * DAY_MS;
    for (int day = 0; day < 10; day++) {
        const uint64_t end = self->now_ms + DAY_MS;
        self->wall_ms = day % 3 == 1   ? self->wall_ms + year_ms
                        : day % 3 == 2 ? self->wall_ms - year_ms
                                       : self->wall_ms;
        while (self->now_ms < end)
            turn(self, false, PARCEL_DELIVERED);
        if (day % 4 == 3) {
            stop(self);
            self->now_ms = 17; /* the machine was started again */
            start(self);
        }
    }
    assert_int_equal(count(self, RECORD_SCHEDULED), SEGMENTS);
    assert_int_equal(self->touched, 0);
    while (count(self, RECORD_ACKED) < SEGMENTS)
        turn(self, true, PARCEL_DELIVERED);
    assert_int_equal(count(self, RECORD_DEADLETTER) + count(self, RECORD_FAILED), 0);
    assert_int_equal(segment_store_bytes(self->store), 0);
}

/* Goal: a day at a few bytes a second gives just these bytes, whatever is asked for. */
static void day_of_throttling_is_a_day_of_waiting(void **state)
{
    struct site *self = *state;
    const uint64_t end = self->now_ms + DAY_MS;
    uint64_t sent = 0, wait_ms = 0;
    struct throttle_view view;
    throttle_set(&self->throttle, 7, false, 0);
    while (self->now_ms < end) {
        const uint64_t granted = throttle_take(&self->throttle, 0, 65536, &wait_ms);
        sent += granted;
        if (granted == 0)
            self->now_ms += wait_ms;
    }
    assert_in_range(sent, 7 * 86400 * 99 / 100, 7 * 86400 + 7);
    throttle_look(&self->throttle, &view);
    assert_true(view.throttled > 1000);
}

/* Goal: a peer that refuses a segment is asked 16 times, over hours; then it is a dead letter, until somebody retries. */
static void refusals_have_a_budget_and_pauses_between(void **state)
{
    struct site *self = *state;
    struct record *records;
    struct error error = {0};
    struct arena arena;
    size_t found;
    const uint64_t begin = self->now_ms;
    add(self, 1);
    while (count(self, RECORD_DEADLETTER) == 0)
        turn(self, true, PARCEL_REFUSED);
    assert_int_equal(self->touched, 16);
    assert_in_range(self->now_ms - begin, 4 * 3600000, 12 * 3600000);
    arena_init(&arena, 1 << 20);
    assert_int_equal(ledger_list(self->ledger, RECORD_DEADLETTER, 10, &arena, &records, &found, &error),
                     ERROR_OK);
    assert_int_equal(found, 1);
    assert_int_equal(records[0].history_count, RECORD_HISTORY_MAX);
    assert_int_equal(ledger_order(self->ledger, records[0].segment.id, "hub", RECORD_RETRY, &error),
                     ERROR_OK);
    while (count(self, RECORD_ACKED) == 0)
        turn(self, true, PARCEL_DELIVERED);
    assert_int_equal(ledger_purge(self->ledger, records[0].segment.id, "hub", true, &error), ERROR_CONFLICT);
    arena_done(&arena);
}

/* Goal: an operator's word counts more than a transfer that is under way, and purging removes the content. */
static void forced_while_under_way_stays_a_dead_letter(void **state)
{
    struct site *self = *state;
    struct error error = {0};
    struct parcels parcels;
    add(self, 1);
    parcels_init(&parcels);
    assert_int_equal(ledger_take(self->ledger, "hub", 10, 1 << 20, &parcels, &error), ERROR_OK);
    const struct span id = parcels.items[0].record.segment.id;
    assert_int_equal(ledger_purge(self->ledger, id, "hub", true, &error), ERROR_CONFLICT);
    assert_int_equal(ledger_order(self->ledger, id, "hub", RECORD_GIVE_UP, &error), ERROR_OK);
    assert_int_equal(ledger_order(self->ledger, id, "hub", RECORD_GIVE_UP, &error), ERROR_OK);
    parcels.items[0].fate = PARCEL_BROKEN_OFF;
    assert_int_equal(ledger_settle(self->ledger, &parcels, &error), ERROR_OK);
    assert_int_equal(count(self, RECORD_DEADLETTER), 1);
    assert_true(segment_store_has(self->store, id));
    assert_int_equal(ledger_purge(self->ledger, id, "hub", true, &error), ERROR_OK);
    assert_false(segment_store_has(self->store, id));
    assert_int_equal(count(self, RECORD_DEADLETTER), 0);
    parcels_done(&parcels);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(ten_days_without_a_link_make_no_dead_letter),
        TEST(day_of_throttling_is_a_day_of_waiting),
        TEST(refusals_have_a_budget_and_pauses_between),
        TEST(forced_while_under_way_stays_a_dead_letter),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
