/* Goal: an endpoint gets the files of one name in their order, whatever it refuses and whatever the ledger goes through.
 * Method: a ledger and its store; the endpoint is the fate that the test writes. */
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

#define VERSIONS 40u
#define TAKEN    16u /* at a time */

struct site {
    char folder[64];
    uint64_t now_ms;
    struct relay_peer peer;
    struct relay_settings settings;
    struct segment_store *store;
    struct ledger *ledger;
    struct parcels parcels;
};

static uint64_t now_ms(void *context)
{
    return ((struct site *)context)->now_ms;
}

static void start(struct site *self)
{
    struct error error = {0};
    const struct clock clock = {now_ms, now_ms, self};
    const struct segment_store_limits limits = {1 << 30, 1};
    assert_int_equal(segment_store_open(self->folder, &limits, &self->store, &error), ERROR_OK);
    assert_int_equal(ledger_open(&self->settings, self->store, &clock, &self->ledger, &error), ERROR_OK);
}

static void stop(struct site *self)
{
    ledger_close(self->ledger);
    segment_store_close(self->store);
}

static int set_up(void **state)
{
    struct site *self = calloc(1, sizeof *self);
    snprintf(self->folder, sizeof self->folder, "/tmp/relay-order-XXXXXX");
    assert_non_null(mkdtemp(self->folder));
    self->now_ms = 1800000000000;
    self->peer =
        (struct relay_peer){.name = "archive", .url = "http://127.0.0.1:1", .type = RELAY_PEER_ENDPOINT};
    self->settings = (struct relay_settings){
        .peers = &self->peer, .peer_count = 1, .folder = self->folder, .retries = 16, .retry_seconds = 30};
    parcels_init(&self->parcels);
    start(self);
    *state = self;
    return 0;
}

static int tear_down(void **state)
{
    struct site *self = *state;
    struct error error = {0};
    stop(self);
    parcels_done(&self->parcels);
    assert_int_equal(disk_remove(self->folder, &error), ERROR_OK);
    free(self);
    return 0;
}

/** @param version  the file's length, too */
static void add(struct site *self, const char *name, uint32_t version)
{
    static const char content[VERSIONS + 1];
    struct segment_draft *draft;
    struct segment segment;
    struct error error = {0};
    struct arena arena;
    arena_init(&arena, 8192);
    self->now_ms++;
    assert_int_equal(segment_store_begin(self->store, 0, &draft, &error), ERROR_OK);
    assert_int_equal(segment_store_add(draft, content, version, &error), ERROR_OK);
    assert_int_equal(segment_store_finish(draft, "state", span_text(name), span_text("1"), self->now_ms,
                                          &arena, &segment, &error),
                     ERROR_OK);
    assert_int_equal(ledger_add(self->ledger, &segment, 1, &error), ERROR_OK);
    arena_done(&arena);
}

static size_t take(struct site *self)
{
    struct error error = {0};
    assert_int_equal(ledger_take(self->ledger, "archive", TAKEN, 1 << 20, &self->parcels, &error), ERROR_OK);
    return self->parcels.count;
}

/** @param fate  of the first one; the others are broken off, unless it was delivered */
static void settle(struct site *self, enum parcel_fate fate)
{
    struct error error = {0};
    for (size_t i = 0; i < self->parcels.count; i++)
        self->parcels.items[i].fate = i == 0 || fate == PARCEL_DELIVERED ? fate : PARCEL_BROKEN_OFF;
    assert_int_equal(ledger_settle(self->ledger, &self->parcels, &error), ERROR_OK);
}

static void expect_in_order(struct site *self, uint32_t first)
{
    uint32_t version = first;
    while (take(self) > 0) {
        for (size_t i = 0; i < self->parcels.count; i++)
            assert_int_equal(self->parcels.items[i].record.segment.bytes, version++);
        settle(self, PARCEL_DELIVERED);
    }
    assert_int_equal(version, VERSIONS);
}

static void newer_file_waits_for_a_refused_one_and_holds_up_no_other(void **state)
{
    struct site *self = *state;
    for (uint32_t i = 0; i + 1 < VERSIONS; i++)
        add(self, "latest.json", i);
    assert_int_equal(take(self), TAKEN);
    settle(self, PARCEL_REFUSED);
    add(self, "other", 1);
    assert_int_equal(take(self), 1);
    assert_true(span_equal(self->parcels.items[0].record.segment.name, span_text("other")));
    settle(self, PARCEL_DELIVERED);
    assert_int_equal(take(self), 0);
    self->now_ms += 30000;
    add(self, "latest.json", VERSIONS - 1);
    expect_in_order(self, 0);
}

/** The refused one is all that is left. */
static void order_goes_on_after_a_restart(void **state)
{
    struct site *self = *state;
    for (uint32_t i = 0; i + 1 < VERSIONS; i++) {
        add(self, "latest.json", i);
        assert_int_equal(take(self), 1);
        settle(self, i + 2 < VERSIONS ? PARCEL_DELIVERED : PARCEL_REFUSED);
    }
    stop(self);
    start(self);
    add(self, "latest.json", VERSIONS - 1);
    assert_int_equal(take(self), 0);
    self->now_ms += 30000;
    expect_in_order(self, VERSIONS - 2);
}

static void ledger_that_is_made_anew_knows_the_order(void **state)
{
    struct site *self = *state;
    struct error error = {0};
    char ledger[80];
    for (uint32_t i = 0; i + 1 < VERSIONS; i++)
        add(self, "latest.json", i);
    stop(self);
    snprintf(ledger, sizeof ledger, "%s/ledger/CURRENT", self->folder);
    assert_int_equal(disk_small_write(ledger, span_text("damaged"), &error), ERROR_OK);
    start(self);
    add(self, "latest.json", VERSIONS - 1);
    expect_in_order(self, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(newer_file_waits_for_a_refused_one_and_holds_up_no_other, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(order_goes_on_after_a_restart, set_up, tear_down),
        cmocka_unit_test_setup_teardown(ledger_that_is_made_anew_knows_the_order, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
