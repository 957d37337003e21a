/* Backup operations on a real store and a real worker thread, without a cluster. The source is included so that a test can
 * wait for the worker. */
#include "support/operation_fixture.h"

#include <uv.h>

#include "node/backup/jobs.c" /* NOLINT(bugprone-suspicious-include) */

#define MORE_THAN_ANY_DISK_BYTES (UINT64_MAX / 2)

static struct operation_fixture node;
static uv_loop_t loop;
static struct backup_jobs *jobs;
static char backup_id[NAME_BYTES_MAX + 1]; /* of the backup on disk; "": there is none */

static struct fsm *take_no_store(void *context, const char *folder)
{
    (void)context, (void)folder;
    return NULL;
}

static int set_up(void **state)
{
    static const struct entry first = {.index = 1, .term = 1, .type = ENTRY_BARRIER};
    struct service *service = &node.service;
    struct error error = {0};
    struct result result;
    (void)state;
    operation_fixture_init(&node);
    assert_int_equal(uv_loop_init(&loop), 0);
    service->loop = &loop;
    service->state = state_new(
        &(struct state_options){.data_dir = node.folder, .clock = service->clock, .take = take_no_store});
    assert_int_equal(state_open(service->state, "state.1", true, &error), ERROR_OK);
    assert_int_equal(state_identify(service->state, OPERATION_CLUSTER, 1, &error), ERROR_OK);
    struct state_hold *hold = state_hold(service->state);
    assert_int_equal(fsm_apply(state_held(hold), &first, 1, &result, &error), ERROR_OK);
    state_release(service->state, hold);
    assert_int_equal(backup_jobs_open(service, NULL, &jobs, &error), ERROR_OK);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    backup_jobs_close(jobs);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    state_close(node.service.state);
    state_free(node.service.state);
    operation_fixture_done(&node);
    return uv_loop_close(&loop);
}

static void start(void (*run)(struct operation *), const char *principal, const char *request_id,
                  json_t *body)
{
    operation_fixture_start(&node, (struct operation_kind){.run = run, .room = jobs}, principal, request_id,
                            body);
}

static void note_backup(void *context, const char *id)
{
    (void)context;
    snprintf(backup_id, sizeof backup_id, "%s", id);
}

/** The request times out even if the backup is made, since no cluster records it. */
static void create_backup(void)
{
    struct error error = {0};
    start(backup_create_run, "ann", "create", json_object());
    worker_drain(jobs->worker);
    operation_fixture_step(&node, OPERATION_TIMEOUT_MS);
    backup_id[0] = '\0';
    assert_int_equal(backup_list(jobs->folder, note_backup, NULL, &error), ERROR_OK);
}

/* Goal: a backup that would use up the disk's reserve is refused.
 * Method: the same request with a huge reserve and with a small one. */
static void backup_leaves_the_reserve_free(void **state)
{
    (void)state;
    node.config.reserve_bytes = MORE_THAN_ANY_DISK_BYTES;
    create_backup();
    assert_string_equal(backup_id, "");
    assert_string_equal(operation_fixture_text(&node, "code"), error_name(ERROR_NO_SPACE));
    node.config.reserve_bytes = 1;
    create_backup();
    assert_string_not_equal(backup_id, "");
}

static void restore_as_new_cluster(void)
{
    char folder[PATH_TEXT_BYTES];
    path_join(folder, node.folder, "copy");
    start(backup_restore_run, "ann", "restore",
          json_pack("{s:s, s:s, s:s}", "backup_id", backup_id, "new_cluster", folder, "reason", "r"));
    worker_drain(jobs->worker);
}

/* Goal: a restore that would use up the disk's reserve is refused.
 * Method: the same request with a huge reserve and with a small one. */
static void restore_leaves_the_reserve_free(void **state)
{
    (void)state;
    create_backup();
    node.config.reserve_bytes = MORE_THAN_ANY_DISK_BYTES;
    restore_as_new_cluster();
    assert_string_equal(operation_fixture_text(&node, "code"), error_name(ERROR_NO_SPACE));
    node.config.reserve_bytes = 1;
    restore_as_new_cluster();
    assert_int_equal(node.status, 200);
}

/** Leaves a kept verdict, "verified", for ann's request r1. Then removes the backup, so that a new check answers 404. */
static void keep_late_verdict(void)
{
    struct error error = {0};
    create_backup();
    start(backup_verify_run, "ann", "r1", json_pack("{s:s}", "backup_id", backup_id));
    operation_fixture_step(&node, OPERATION_TIMEOUT_MS);
    worker_drain(jobs->worker);
    assert_in_range(node.status, 503, 504);
    assert_int_equal(backup_remove(jobs->folder, backup_id, "n1", &error), ERROR_OK);
}

static uint32_t verify_backup(const char *principal, const char *request_id, const char *id)
{
    start(backup_verify_run, principal, request_id, json_pack("{s:s}", "backup_id", id));
    worker_drain(jobs->worker);
    return node.status;
}

/* Goal: a verdict that came after the deadline answers a repeat of its request, once, and no other request.
 * Method: requests that differ in the backup, the principal or the id come first. */
static void late_verdict_answers_only_the_same_request(void **state)
{
    (void)state;
    keep_late_verdict();
    assert_int_equal(verify_backup("ann", "r1", "20250101T000000Z-7"), 404);
    assert_int_equal(verify_backup("bob", "r1", backup_id), 404);
    assert_int_equal(verify_backup("ann", "r2", backup_id), 404);
    assert_int_equal(verify_backup("ann", "r1", backup_id), 200);
    assert_string_equal(operation_fixture_text(&node, "status"), "verified");
    assert_int_equal(verify_backup("ann", "r1", backup_id), 404);
}

static void late_verdict_expires(void **state)
{
    (void)state;
    keep_late_verdict();
    operation_fixture_step(&node, KEEP_VERDICT_MS);
    assert_int_equal(verify_backup("ann", "r1", backup_id), 404);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(backup_leaves_the_reserve_free, set_up, tear_down),
        cmocka_unit_test_setup_teardown(restore_leaves_the_reserve_free, set_up, tear_down),
        cmocka_unit_test_setup_teardown(late_verdict_answers_only_the_same_request, set_up, tear_down),
        cmocka_unit_test_setup_teardown(late_verdict_expires, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
