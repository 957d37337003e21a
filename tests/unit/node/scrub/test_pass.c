/* Goal: only a pass that has read the state, the log and the archives counts, and any other is repeated within the hour.
 * Method: the test has the clock, the worker and the three readers. Each reader has two slices, and may fail in the first. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/disk/disk.h"
#include "node/files/file_check.h"
#include "node/scrub/pass.h"
#include "node/scrub/reading.h"

#define MINUTE_MS   UINT64_C(60000)
#define DAY_MINUTES 1440u
#define EPOCH_MS    UINT64_C(1800000000000)
#define SLICE_BYTES UINT64_C(100)

enum fault { FAULT_NONE, FAULT_STATE, FAULT_LOG, FAULT_LOG_BUSY, FAULT_ARCHIVES };

static const struct error unreadable = {.code = ERROR_IO, .message = "Input/output error"};

static struct test_node {
    enum fault fault;
    uint64_t now_ms;
    unsigned passes_begun, state_slices, archive_slices;
    struct worker_job *job; /* that waits for the worker */
    struct log_read {
        consensus_checked_fn *done; /* NULL: none is under way */
        void *context;
        bool is_first;
    } log_read;

    char folder[32];
    struct config config;
    struct service service;
    struct scrub_options options;
    struct pace pace;
    struct pass *pass;
} node;

/* --- these take the place of the readers and the worker --- */

struct reading *reading_new_from_disk(struct pace *pace)
{
    (void)pace;
    node.passes_begun++;
    node.state_slices = 0;
    return NULL;
}

const struct error *reading_turn(struct reading *self, struct contents_progress *out)
{
    (void)self;
    node.state_slices++;
    *out = (struct contents_progress){.bytes = node.state_slices * SLICE_BYTES,
                                      .is_over = node.state_slices == 2};
    return node.fault == FAULT_STATE ? &unreadable : NULL;
}

void reading_free(struct reading *self)
{
    (void)self;
}

enum error_code consensus_check_log(struct consensus *self, uint64_t from, uint64_t bytes_max,
                                    consensus_checked_fn *done, void *context, struct error *error)
{
    (void)self, (void)bytes_max;
    if (node.fault == FAULT_LOG_BUSY)
        return error_set(error, ERROR_BUSY, "another read is under way");
    node.log_read = (struct log_read){done, context, .is_first = from == 0};
    return ERROR_OK;
}

struct file_check *file_check_new(struct files *files)
{
    (void)files;
    return NULL;
}

struct file_check_slice file_check_read(struct file_check *self, uint64_t bytes_max)
{
    struct file_check_slice slice = {.bytes = SLICE_BYTES, .is_over = ++node.archive_slices % 2 == 0};
    (void)self, (void)bytes_max;
    if (node.fault == FAULT_ARCHIVES && !slice.is_over)
        slice.error = unreadable;
    return slice;
}

void file_check_free(struct file_check *self)
{
    (void)self;
}

void worker_submit(struct worker *self, struct worker_job *job)
{
    (void)self;
    node.job = job;
}

/* --- the node --- */

static uint64_t read_monotonic_ms(void *context)
{
    (void)context;
    return node.now_ms;
}

static uint64_t read_wall_ms(void *context)
{
    (void)context;
    return EPOCH_MS + node.now_ms;
}

static void finish_slice(void)
{
    const struct log_read log = node.log_read;
    struct worker_job *job = node.job;
    node.log_read.done = NULL;
    node.job = NULL;
    if (log.done != NULL)
        log.done(log.context, log.is_first, SLICE_BYTES,
                 node.fault == FAULT_LOG && log.is_first ? &unreadable : NULL);
    if (job != NULL) {
        job->work(job);
        job->done(job);
    }
}

/* A turn every second. @return the status at the end */
static struct scrub_status run_for_minutes(uint64_t minutes)
{
    struct scrub_status status = {0};
    for (const uint64_t end_ms = node.now_ms + minutes * MINUTE_MS; node.now_ms < end_ms;
         node.now_ms += 1000) {
        pass_turn(node.pass);
        finish_slice();
    }
    pass_describe(node.pass, &status);
    return status;
}

static void restart_node(void)
{
    pass_stop(node.pass);
    pass_free(node.pass);
    node.pass = pass_open(&node.options, &node.pace);
}

static int set_up(void **state)
{
    (void)state;
    node = (struct test_node){
        .folder = "/tmp/autonomy-pass-XXXXXX",
        .config = {.data_dir = node.folder,
                   .scrub_every_ms = DAY_MINUTES * MINUTE_MS,
                   .scrub_bytes_per_s = 1000},
        .service = {.config = &node.config, .clock = {read_monotonic_ms, read_wall_ms, NULL}},
        .pace = {.service = &node.service}};
    assert_non_null(mkdtemp(node.folder));
    node.pass = pass_open(&node.options, &node.pace);
    return 0;
}

static int tear_down(void **state)
{
    struct error error = {0};
    (void)state;
    pass_stop(node.pass);
    pass_free(node.pass);
    return disk_remove(node.folder, &error) != ERROR_OK;
}

/* --- the tests --- */

static void whole_pass_counts_for_a_day_also_after_a_restart(void **state)
{
    (void)state;
    const struct scrub_status status = run_for_minutes(2);
    assert_in_range(status.passed_ms, EPOCH_MS + MINUTE_MS, EPOCH_MS + 2 * MINUTE_MS);
    assert_int_equal(status.pass_bytes, 6 * SLICE_BYTES);
    restart_node();
    assert_int_equal(run_for_minutes(DAY_MINUTES - 2).passed_ms, status.passed_ms);
    assert_int_equal(node.passes_begun, 1);
    assert_true(run_for_minutes(4).passed_ms > status.passed_ms);
}

static void expect_repeat_after(enum fault fault)
{
    node.fault = fault;
    const struct scrub_status status = run_for_minutes(60);
    assert_int_equal(node.passes_begun, 1);
    assert_false(status.is_passing);
    assert_int_equal(status.passed_ms, 0);

    node.fault = FAULT_NONE;
    assert_int_not_equal(run_for_minutes(2).passed_ms, 0);
    assert_int_equal(node.passes_begun, 2);
}

static void pass_with_an_unreadable_state_is_repeated(void **state)
{
    (void)state;
    expect_repeat_after(FAULT_STATE);
}

static void pass_with_an_unreadable_log_is_repeated(void **state)
{
    (void)state;
    expect_repeat_after(FAULT_LOG);
}

static void pass_that_could_not_begin_the_log_is_repeated(void **state)
{
    (void)state;
    expect_repeat_after(FAULT_LOG_BUSY);
}

static void pass_with_an_unreadable_archive_is_repeated(void **state)
{
    (void)state;
    expect_repeat_after(FAULT_ARCHIVES);
}

static void failed_pass_does_not_count_after_a_restart(void **state)
{
    (void)state;
    node.fault = FAULT_LOG;
    (void)run_for_minutes(2);
    restart_node();
    assert_int_equal(run_for_minutes(2).passed_ms, 0);
    assert_int_equal(node.passes_begun, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(whole_pass_counts_for_a_day_also_after_a_restart, set_up, tear_down),
        cmocka_unit_test_setup_teardown(pass_with_an_unreadable_state_is_repeated, set_up, tear_down),
        cmocka_unit_test_setup_teardown(pass_with_an_unreadable_log_is_repeated, set_up, tear_down),
        cmocka_unit_test_setup_teardown(pass_that_could_not_begin_the_log_is_repeated, set_up, tear_down),
        cmocka_unit_test_setup_teardown(pass_with_an_unreadable_archive_is_repeated, set_up, tear_down),
        cmocka_unit_test_setup_teardown(failed_pass_does_not_count_after_a_restart, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
