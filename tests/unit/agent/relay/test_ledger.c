/* Goal: a disk that fails once stops the ledger for a moment, not until a restart, and loses nothing.
 * Method: each call to the disk of one segment's way through the ledger fails once; then the next segment goes that way. */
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
#include "support/failing_calls.h"

#define TRIES 3u

struct site {
    char folder[64];
    struct relay_peer peer;
    struct relay_settings settings;
    struct segment_store *store;
    struct ledger *ledger;
    struct arena arena;
    struct parcels parcels;
};

static void begin(struct site *self)
{
    struct error error = {0};
    const struct clock clock = clock_system();
    const struct segment_store_limits limits = {1 << 30, 1};
    *self = (struct site){.peer = {.name = "hub", .url = "http://127.0.0.1:1"}};
    snprintf(self->folder, sizeof self->folder, "/tmp/relay-ledger-XXXXXX");
    assert_non_null(mkdtemp(self->folder));
    self->settings = (struct relay_settings){
        .peers = &self->peer, .peer_count = 1, .folder = self->folder, .retries = 16, .retry_seconds = 30};
    arena_init(&self->arena, 65536);
    parcels_init(&self->parcels);
    assert_int_equal(segment_store_open(self->folder, &limits, &self->store, &error), ERROR_OK);
    assert_int_equal(ledger_open(&self->settings, self->store, &clock, &self->ledger, &error), ERROR_OK);
}

static void end(struct site *self)
{
    struct error error = {0};
    parcels_done(&self->parcels);
    arena_done(&self->arena);
    ledger_close(self->ledger);
    segment_store_close(self->store);
    assert_int_equal(disk_remove(self->folder, &error), ERROR_OK);
}

static struct segment make_segment(struct site *self, const char *name)
{
    struct segment_draft *draft;
    struct segment segment;
    struct error error = {0};
    assert_int_equal(segment_store_begin(self->store, 0, &draft, &error), ERROR_OK);
    assert_int_equal(segment_store_finish(draft, "evidence", span_text(name), span_text("1"), 1, &self->arena,
                                          &segment, &error),
                     ERROR_OK);
    return segment;
}

/** Delivers what there is, as the relay does it: what fails is tried again. */
static void send_all(struct site *self)
{
    struct error error = {0};
    for (unsigned try = 0; try < TRIES; try++) {
        if (ledger_take(self->ledger, "hub", 16, 1 << 20, &self->parcels, &error) != ERROR_OK)
            continue;
        for (size_t i = 0; i < self->parcels.count; i++)
            self->parcels.items[i].fate = PARCEL_DELIVERED;
        for (unsigned again = 0; again < TRIES; again++)
            if (ledger_settle(self->ledger, &self->parcels, &error) == ERROR_OK)
                break;
    }
}

static void deliver(struct site *self, const struct segment *segment)
{
    struct error error = {0};
    for (unsigned try = 0; try < TRIES; try++)
        if (ledger_add(self->ledger, segment, 1, &error) == ERROR_OK)
            break;
    send_all(self);
}

static void ledger_goes_on_after_a_disk_that_has_failed_once(void **state)
{
    unsigned plays = 0;
    (void)state;
    for (unsigned at = 1; at == 1 || failing_calls_hit(); at++, plays++) {
        struct site site;
        uint64_t counts[RECORD_STATES];
        begin(&site);
        const struct segment first = make_segment(&site, "first"), second = make_segment(&site, "second");
        failing_calls_arm(at, 1);
        deliver(&site, &first);
        failing_calls_disarm();
        deliver(&site, &second);
        ledger_counts(site.ledger, counts);
        for (size_t i = 0; i < RECORD_STATES; i++)
            assert_int_equal(counts[i], i == RECORD_ACKED ? 2 : 0);
        assert_int_equal(segment_store_has(site.store, first.id), 0);
        end(&site);
    }
    assert_in_range(plays, 3, 200); /* calls of one segment's way */
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(ledger_goes_on_after_a_disk_that_has_failed_once)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
