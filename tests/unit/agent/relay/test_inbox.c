/* Goal: a hub says "arrived" only of what lies in its place, whatever the disk does, and after a restart, too.
 * Method: each call to the disk of one delivery fails once; then the inbox is opened anew, and the sender asks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "agent/relay/inbox.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/hash.h"
#include "base/kv/kv.h"
#include "support/failing_calls.h"

#define CONTENT "all of the report"

struct hub {
    char folder[64], inbox[80], place[160];
    struct relay_settings settings;
    struct clock clock;
    struct inbox *open;
    struct arena arena;
    uint8_t id[SEGMENT_ID_BYTES];
};
static const struct sender sender = {"web-1", "00000000000000000000000000000000"};

static void start(struct hub *self)
{
    struct error error = {0};
    inbox_close(self->open);
    assert_int_equal(inbox_open(&self->settings, &self->clock, &self->open, &error), ERROR_OK);
}

static void begin(struct hub *self)
{
    uint8_t digest[DIGEST_BYTES];
    struct error error = {0};
    *self = (struct hub){.clock = clock_system()};
    snprintf(self->folder, sizeof self->folder, "/tmp/relay-inbox-XXXXXX");
    assert_non_null(mkdtemp(self->folder));
    snprintf(self->inbox, sizeof self->inbox, "%s/inbox", self->folder);
    snprintf(self->place, sizeof self->place, "%s/web-1/evidence/report", self->inbox);
    self->settings = (struct relay_settings){.folder = self->folder, .inbox = self->inbox};
    hash_once(CONTENT, strlen(CONTENT), digest);
    segment_identify("evidence", span_text("report"), digest, self->id);
    arena_init(&self->arena, 65536);
    assert_int_equal(disk_folder_make(self->inbox, &error), ERROR_OK);
    start(self);
}

static void end(struct hub *self)
{
    struct error error = {0};
    inbox_close(self->open);
    arena_done(&self->arena);
    assert_int_equal(disk_remove(self->folder, &error), ERROR_OK);
}

static struct receipt ask(struct hub *self)
{
    struct receipt receipt;
    inbox_ask(self->open, &sender, span_of(self->id, sizeof self->id), &self->arena, &receipt);
    return receipt;
}

static struct receipt deliver(struct hub *self, uint64_t offset)
{
    const struct frame frame = {
        span_of(self->id, sizeof self->id), "evidence", span_text("report"), strlen(CONTENT), offset, 0};
    struct receipt receipt = {0}, *const receipts[] = {&receipt};
    struct arrival *arrival = inbox_begin(self->open, &sender, &frame, &self->arena, &receipt);
    if (!arrival)
        return receipt;
    if (inbox_add(arrival, span_text(CONTENT + offset), &self->arena, &receipt) &&
        inbox_check(arrival, &self->arena, &receipt))
        inbox_land(self->open, &arrival, 1, &self->arena, receipts);
    inbox_end(arrival);
    return receipt;
}

static bool is_there(const struct hub *self)
{
    struct bytes content;
    struct error error = {0};
    bytes_init(&content, 0);
    const bool there = file_read(self->place, &content, &error) == ERROR_OK &&
                       span_equal(bytes_span(&content), span_text(CONTENT));
    bytes_done(&content);
    return there;
}

static void count_file(void *context, const char *name)
{
    (void)name;
    ++*(unsigned *)context;
}

static void arrived_is_in_its_place_whatever_fails(void **state)
{
    unsigned plays = 0;
    (void)state;
    for (unsigned at = 1; at == 1 || failing_calls_hit(); at++, plays++) {
        struct hub hub;
        char folder[160];
        unsigned files = 0;
        struct error error = {0};
        begin(&hub);
        failing_calls_arm(at, 1);
        const struct receipt first = deliver(&hub, 0);
        failing_calls_disarm();
        assert_true(first.outcome != RECEIPT_ARRIVED || is_there(&hub));
        start(&hub);
        const struct receipt then = ask(&hub);
        assert_true(then.outcome == RECEIPT_WANTED || (then.outcome == RECEIPT_ARRIVED && is_there(&hub)));
        if (then.outcome == RECEIPT_WANTED)
            assert_int_equal(deliver(&hub, then.held).outcome, RECEIPT_ARRIVED);
        assert_int_equal(ask(&hub).outcome, RECEIPT_ARRIVED);
        snprintf(folder, sizeof folder, "%s/web-1/evidence", hub.inbox);
        assert_int_equal(disk_list(folder, count_file, &files, &error), ERROR_OK);
        assert_true(is_there(&hub) && files == 1);
        end(&hub);
    }
    assert_in_range(plays, 5, 200); /* calls of one delivery */
}

/** Without a restart: what the agent does now and then has to do. */
static void inbox_goes_on_after_a_disk_that_has_failed_once(void **state)
{
    (void)state;
    for (unsigned at = 1; at == 1 || failing_calls_hit(); at++) {
        struct hub hub;
        begin(&hub);
        failing_calls_arm(at, 1);
        (void)deliver(&hub, 0);
        failing_calls_disarm();
        inbox_tidy(hub.open);
        const struct receipt then = ask(&hub);
        if (then.outcome != RECEIPT_ARRIVED)
            assert_int_equal(deliver(&hub, then.held).outcome, RECEIPT_ARRIVED);
        assert_true(is_there(&hub));
        end(&hub);
    }
}

static enum receipt_outcome deliver_version(struct hub *self, unsigned version)
{
    uint8_t digest[DIGEST_BYTES], id[SEGMENT_ID_BYTES] = {0};
    const char content = (char)version;
    const struct frame frame = {span_of(id, sizeof id), "evidence", span_text("report"), 1, 0, 0};
    struct receipt receipt = {0}, *const receipts[] = {&receipt};
    hash_once(&content, 1, digest);
    segment_identify("evidence", frame.name, digest, id);
    struct arrival *arrival = inbox_begin(self->open, &sender, &frame, &self->arena, &receipt);
    assert_true(arrival && inbox_add(arrival, span_of(&content, 1), &self->arena, &receipt) &&
                inbox_check(arrival, &self->arena, &receipt));
    inbox_land(self->open, &arrival, 1, &self->arena, receipts);
    inbox_end(arrival);
    return (enum receipt_outcome)receipt.outcome;
}

static void files_of_one_name_that_had_no_place_land_in_their_order(void **state)
{
    struct hub hub;
    struct error error = {0};
    (void)state;
    begin(&hub);
    const char *blocker = arena_printf(&hub.arena, "%s/web-1", hub.inbox);
    assert_int_equal(disk_small_write(blocker, span_text("no folder"), &error), ERROR_OK);
    for (unsigned i = 1; i <= 8; i++) {
        assert_int_equal(deliver_version(&hub, i), RECEIPT_WANTED);
        if (i == 4)
            start(&hub);
    }
    assert_int_equal(remove(blocker), 0);
    assert_int_equal(deliver_version(&hub, 9), RECEIPT_WANTED);
    inbox_tidy(hub.open);
    assert_int_equal(deliver_version(&hub, 10), RECEIPT_ARRIVED);
    for (unsigned i = 1; i <= 10; i++) {
        struct bytes content;
        bytes_init(&content, 0);
        const char *path = i == 1 ? hub.place : arena_printf(&hub.arena, "%s~%u", hub.place, i);
        assert_int_equal(file_read(path, &content, &error), ERROR_OK);
        assert_int_equal(content.data[0], i);
        bytes_done(&content);
    }
    end(&hub);
}

static void landing_that_an_earlier_release_has_noted_is_done(void **state)
{
    struct hub hub;
    struct error error = {0};
    struct kv *kv;
    struct span key, value;
    (void)state;
    begin(&hub);
    const char *blocker = arena_printf(&hub.arena, "%s/web-1", hub.inbox);
    assert_int_equal(disk_small_write(blocker, span_text("no folder"), &error), ERROR_OK);
    assert_int_equal(deliver(&hub, 0).outcome, RECEIPT_WANTED);
    inbox_close(hub.open);
    hub.open = NULL;
    const struct kv_options options = {.wal = true, .memory_bytes = 8 << 20};
    assert_int_equal(kv_open(arena_printf(&hub.arena, "%s/arrived", hub.folder), &options, &kv, &error),
                     ERROR_OK);
    struct kv_batch *batch = kv_batch_new();
    struct kv_iterator *turns = kv_iterate(kv, NULL, span_text("k"), span_text("l"), false);
    assert_true(kv_iterator_next(turns, &key, &value));
    kv_batch_delete(batch, key); /* it had none */
    assert_int_equal(kv_iterator_close(turns, &error), ERROR_OK);
    assert_int_equal(kv_write(kv, batch, (struct kv_write_options){.sync = true}, &error), ERROR_OK);
    kv_batch_free(batch);
    kv_close(kv);
    assert_int_equal(remove(blocker), 0);
    start(&hub);
    assert_true(is_there(&hub));
    end(&hub);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(arrived_is_in_its_place_whatever_fails),
        cmocka_unit_test(inbox_goes_on_after_a_disk_that_has_failed_once),
        cmocka_unit_test(files_of_one_name_that_had_no_place_land_in_their_order),
        cmocka_unit_test(landing_that_an_earlier_release_has_noted_is_done),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
