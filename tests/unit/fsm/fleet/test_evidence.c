/* Goal: files are judged by the workers that read them, and a worker that recycles itself isn't taken for one that crashes.
 * Method: one host has the files "web" and some workers, and reports each second; the tests read the evidence in its record. */
#include "fsm/fleet/evidence.h"
#include "unit/fsm/fleet/agent_fixture.h"

#define FILES(version)    "{'name': 'web', 'version': '" version "', 'files': true}"
#define FILES_FOR(reader) "{'name': 'web', 'version': '1', 'files': true, 'readers': ['" reader "']}"
#define BROKEN_FILES      "{'name': 'web', 'on': '2', 'files': true}"
#define UP(name)          ", {'name': '" name "', 'version': '1', 'worker': {'runs': true}}"
#define DOWN(name)        ", {'name': '" name "', 'on': '1', 'worker': {'runs': true}}"
#define EXITED(count, is_clean)                                                                              \
    ", {'name': 'api', 'version': '1', 'worker': {'runs': true, 'exits': " #count                            \
    ", 'recent': {'has_recycled': " #is_clean "}}}"

static void report_artifacts(const char *artifacts)
{
    pass_time(fixture, 1000);
    commit_report(TEXT("{'host_id': 'h', 'seen': 1000000, 'artifacts': [%s]}", artifacts));
}

static const struct host_artifact *read_files(void)
{
    struct view *view = view_open(fixture->fsm);
    const struct host_artifact *row = host_read_artifact(view_reader(view), "h", "web", &fixture->arena);
    view_close(view);
    assert_non_null(row);
    return row;
}

/** @return 0: they aren't healthy */
static uint64_t read_healthy_since_ms(void)
{
    return read_files()->evidence.healthy_ms;
}

static const char *read_harm(void)
{
    const char *harm = evidence_of_harm(read_files(), NULL, fixture->log->wall_ms, 0, &fixture->arena);
    return harm != NULL ? harm : "none";
}

/** The host gets version 2 of the files while its workers are in this state. */
static void release_files(const char *workers)
{
    report_artifacts(TEXT(FILES("1") "%s", workers));
    publish_version("2", "", "");
    assert_string_equal(read_host("h", "artifacts.0.wanted_version"), "2");
    report_artifacts(TEXT(FILES("2") "%s", workers));
}

/* --- readers --- */

static void files_are_judged_by_the_readers_that_they_name(void **state)
{
    (void)state;
    report_artifacts(FILES_FOR("api") UP("api") DOWN("mail"));
    assert_int_not_equal(read_healthy_since_ms(), 0);
    report_artifacts(FILES_FOR("api") DOWN("api") UP("mail"));
    assert_int_equal(read_healthy_since_ms(), 0);
}

static void worker_that_failed_before_the_offer_is_left_out(void **state)
{
    (void)state;
    release_files(DOWN("api") UP("mail"));
    assert_int_not_equal(read_healthy_since_ms(), 0);
}

static void only_reader_is_never_left_out_but_not_blamed_either(void **state)
{
    (void)state;
    release_files(DOWN("api"));
    pass_time(fixture, EVIDENCE_UNHEALTHY_MS);
    assert_int_equal(read_healthy_since_ms(), 0);
    assert_string_equal(read_harm(), "none");
}

/* --- recycling --- */

static void clean_exits_are_no_crashes_if_the_worker_had_them_before(void **state)
{
    (void)state;
    release_files(EXITED(1, true));
    const uint64_t since_ms = read_healthy_since_ms();
    report_artifacts(FILES("2") EXITED(2, true));
    report_artifacts(FILES("2") EXITED(3, true));
    report_artifacts(FILES("2") EXITED(4, true));
    assert_string_equal(read_harm(), "none");
    assert_int_equal(read_healthy_since_ms(), since_ms);
    report_artifacts(FILES("2") EXITED(7, false));
    assert_string_equal(read_harm(), "the worker of api exited 3 times");
}

static void clean_exits_that_begin_with_the_release_are_crashes(void **state)
{
    (void)state;
    release_files(EXITED(0, false));
    report_artifacts(FILES("2") EXITED(1, true));
    report_artifacts(FILES("2") EXITED(2, true));
    report_artifacts(FILES("2") EXITED(3, true));
    assert_string_equal(read_harm(), "the worker of api exited 3 times");
}

static void clean_exit_does_not_hide_an_earlier_outage(void **state)
{
    (void)state;
    release_files(EXITED(1, true));
    report_artifacts(BROKEN_FILES EXITED(1, true));
    report_artifacts(FILES("2") EXITED(2, true));
    assert_int_equal(read_healthy_since_ms(), fixture->log->wall_ms);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        AGENT_TEST(files_are_judged_by_the_readers_that_they_name),
        AGENT_TEST(worker_that_failed_before_the_offer_is_left_out),
        AGENT_TEST(only_reader_is_never_left_out_but_not_blamed_either),
        AGENT_TEST(clean_exits_are_no_crashes_if_the_worker_had_them_before),
        AGENT_TEST(clean_exits_that_begin_with_the_release_are_crashes),
        AGENT_TEST(clean_exit_does_not_hide_an_earlier_outage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
