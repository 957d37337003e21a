/* Goal: what alerts and charts are made of is right, and stays within its bounds.
 * Method: commands bring a state about; the test plays the leader, which compares and commits. */
#include "support/fleet_fixture.h"

#include "fsm/attention/charts.h"
#include "fsm/attention/notice.h"
#include "fsm/rollout/storage/series.h"

#define MANUAL "[{\"stage_id\": \"all\", \"gates\": [{\"kind\": \"manual\"}]}]"

#define assert_done(result) assert_true(result_succeeded((result).code))

static struct notice_memo memo;

static int set_up(void **state)
{
    fixture_set_up(state);
    fixture_found(*state, FSM_LEVEL);
    memo = (struct notice_memo){0};
    return 0;
}

/* Each change is committed twice, as after a failover. @return how many there were */
static size_t report_notices(struct fixture *self)
{
    const struct attention_cluster calm = {
        .name = "n1", .has_majority = true, .has_leader = true, .takes_changes = true, .leader_ms = 1};
    struct view *view = view_open(self->fsm);
    const struct notice_changes changes =
        notices_compare(view, &calm, self->log->wall_ms, &memo, &self->arena);
    assert_int_equal(view_result(view, NULL), ERROR_OK);
    view_close(view);
    for (size_t i = 0; i < 2 * changes.count; i++) {
        const struct notice *one = &changes.items[i / 2];
        assert_done(run(self, "attention.report",
                        "{\"items\": [{\"id\": \"%s\", \"rank\": \"%s\", \"condition\": %s, \"hosts\": %u}]}",
                        one->id, attention_rank_names[one->rank],
                        one->condition ? arena_printf(&self->arena, "\"%s\"", one->condition) : "null",
                        (unsigned)one->hosts));
    }
    return changes.count;
}

static uint32_t count_alerts_after_silence(struct fixture *self, const char *hosts)
{
    assert_done(run(self, "host.silent", "{\"hosts\": [%s]}", hosts));
    report_notices(self);
    return fixture_count(self, EVENT_ATTENTION_BEGAN, AUDIT_SUCCESS);
}

static void silence_alerts_again_when_it_doubles_and_ends_once(void **state)
{
    struct fixture *self = *state;
    struct fleet fleet;
    fleet_start(&fleet, self);
    assert_int_equal(report_notices(self), 0);
    assert_int_equal(count_alerts_after_silence(self, "\"h0\", \"h1\""), 1);
    assert_int_equal(count_alerts_after_silence(self, "\"h2\""), 1);
    assert_int_equal(count_alerts_after_silence(self, "\"h3\""), 2);
    fleet.hosts[0].silent = true;
    fleet_settle(&fleet);
    assert_int_equal(count_alerts_after_silence(self, "\"h0\""), 2);
    assert_int_equal(count_alerts_after_silence(self, "\"h5\""), 3);
    assert_int_equal(fixture_count(self, EVENT_ATTENTION_ENDED, AUDIT_SUCCESS), 0);
    fleet.hosts[0].silent = false;
    fleet_settle(&fleet);
    assert_int_equal(report_notices(self), 1);
    assert_int_equal(fixture_count(self, EVENT_ATTENTION_ENDED, AUDIT_SUCCESS), 1);
}

static void many_rows_are_reported_in_parts(void **state)
{
    struct fixture *self = *state;
    for (unsigned i = 0; i < NOTICE_CHANGES_MAX + 3; i++) {
        const char *name = arena_printf(&self->arena, "p%u", i);
        publish(self, name, name, NULL, MANUAL);
    }
    assert_int_equal(report_notices(self), NOTICE_CHANGES_MAX);
    assert_int_equal(report_notices(self), 3);
    assert_int_equal(report_notices(self), 0);
}

/* One check a second, and a pause before the third. */
static void watch_plan(struct fixture *self, unsigned plan, unsigned checks)
{
    assert_done(run(self, "rollout.create",
                    "{\"plan_id\": \"p%u\", \"artifact\": {\"name\": \"web\", \"version\": \"%u\"}, "
                    "\"stages\": " MANUAL ", \"publish\": true, \"monitor\": {}}",
                    plan, plan));
    assert_done(run(self, "monitor.start",
                    "{\"plan_id\": \"p%u\", \"stage_id\": \"all\", \"settings\": {\"interval_ms\": 1000, "
                    "\"fast_interval_ms\": 1000, \"watch_ms\": 3600000}}",
                    plan));
    for (unsigned i = 1; i <= checks; i++) {
        pass_time(self, i == 3 ? 20000 : 1000);
        assert_done(run(self, "monitor.check",
                        "{\"plan_id\": \"p%u\", \"watch\": 1, \"number\": %u, \"sums\": {\"hosts\": 1, "
                        "\"errors\": 1, \"requests\": 1000, \"old_requests\": 7}}",
                        plan, i));
    }
}

static struct series read_first_series(struct fixture *self)
{
    struct view *view = view_open(self->fsm);
    const struct series series = series_read(view_reader(view), "p0", &self->arena);
    view_close(view);
    return series;
}

static void series_are_bounded_and_lose_no_request_and_no_gap(void **state)
{
    struct fixture *self = *state;
    watch_plan(self, 0, 500);
    for (unsigned plan = 1; plan < SERIES_PLANS_MAX; plan++)
        watch_plan(self, plan, 1);
    struct series series = read_first_series(self);
    assert_int_equal(series.count, 125);
    for (size_t i = 0; i < series.count; i++) {
        assert_int_equal(series.points[i].now.requests, 4000);
        assert_int_equal(series.points[i].rate_bps, 10);
        assert_int_equal(series.points[i].has_gap, i == 0);
    }
    watch_plan(self, SERIES_PLANS_MAX, 1);
    series = read_first_series(self);
    assert_int_equal(series.count, 1);
    assert_int_equal(series.points[0].now.errors, 500);
    assert_int_equal(series.points[0].old.requests, 3500);
}

static void pages_of_hosts_have_the_worst_first(void **state)
{
    struct fixture *self = *state;
    struct fleet_filter filter = {.page.limit = 3, .state = TILE_COUNT};
    struct error error = {0};
    struct fleet fleet;
    const char *order = "";
    json_t *page, *item;
    size_t i;
    fleet_start(&fleet, self);
    assert_done(run(self, "host.silent", "{\"hosts\": [\"h7\", \"h4\"]}"));
    struct view *view = view_open(self->fsm);
    do {
        assert_int_equal(view_fleet(view, &filter, &page, &error), ERROR_OK);
        json_array_foreach(json_object_get(page, "items"), i, item) order =
            arena_printf(&self->arena, "%s%s", order, json_string_value(json_at(item, "host.host_id")));
        const char *next = json_string_value(json_object_get(page, "next_cursor"));
        filter.page.cursor = next != NULL ? fixture_copy(self, next) : NULL;
        json_decref(page);
    } while (filter.page.cursor != NULL);
    filter.page.cursor = "";
    assert_int_equal(view_fleet(view, &filter, &page, &error), ERROR_INVALID);
    view_close(view);
    assert_string_equal(order, "h4h7h0h1h2h3h5h6");
}

static const char *releases_at(struct fixture *self, const char *path)
{
    struct attention_time time = {self->log->wall_ms, UINT64_MAX};
    struct error error = {0};
    struct view *view = view_open(self->fsm);
    char *text = arena_new(&self->arena, 1024);
    json_t *list;
    assert_int_equal(view_releases(view, "web", 10, &time, &list, &error), ERROR_OK);
    view_close(view);
    json_dumpb(json_at(list, path), text, 1023, JSON_ENCODE_ANY | JSON_COMPACT);
    json_decref(list);
    return text;
}

static void later_stages_are_forecast_and_actions_follow_the_plan(void **state)
{
    struct fixture *self = *state;
    struct fleet fleet;
    fleet_start(&fleet, self);
    publish(self, "p", "2", "1",
            "[{\"stage_id\": \"a\", \"target\": {\"percent\": 25}, \"gates\": [{\"kind\": \"manual\"}]}, "
            "{\"stage_id\": \"b\", \"target\": {\"percent\": 50}, \"gates\": [{\"kind\": \"time_soak\", "
            "\"seconds\": 600}]}, {\"stage_id\": \"c\", \"target\": {\"labels\": {\"no\": \"host\"}}}, "
            "{\"stage_id\": \"d\"}]");
    fleet_settle(&fleet);
    assert_string_equal(releases_at(self, "items.0.steps.1.left_ms"), "600000");
    assert_string_equal(releases_at(self, "items.0.steps.2.hosts"), "4");
    assert_string_equal(releases_at(self, "items.0.hosts"), "8");
    assert_string_equal(releases_at(self, "items.0.reached"), "2");
    assert_string_equal(releases_at(self, "items.0.actions"),
                        "[\"rollback\",\"pause\",\"halt\",\"approve\"]");
    assert_done(verb(self, "halt"));
    assert_string_equal(releases_at(self, "items.0.actions"), "[\"rollback\",\"skip_failed\"]");
    assert_done(recover(self, "rollback"));
    assert_string_equal(releases_at(self, "items.0.actions"), "[\"pause\"]");
}

static void no_rollback_bars_the_way_back(void **state)
{
    struct fixture *self = *state;
    struct fleet fleet;
    fleet_start(&fleet, self);
    for (unsigned version = 2; version <= 4; version++) {
        assert_done(run(self, "rollout.create",
                        "{\"plan_id\": \"p%u\", \"artifact\": {\"name\": \"web\", \"version\": \"%u\", "
                        "\"no_rollback\": %s}, "
                        "\"stages\": [{\"stage_id\": \"all\"}], \"publish\": true}",
                        version, version, version == 3 ? "true" : "false"));
        fleet_prove(&fleet);
    }
    assert_string_equal(releases_at(self, "items.0.go_back"), "");
    assert_string_equal(releases_at(self, "items.1.go_back.artifact.version"), "\"3\"");
    assert_string_equal(releases_at(self, "items.2.go_back"), "");
}

#define chart_test(name) cmocka_unit_test_setup_teardown(name, set_up, fixture_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        chart_test(silence_alerts_again_when_it_doubles_and_ends_once),
        chart_test(many_rows_are_reported_in_parts),
        chart_test(series_are_bounded_and_lose_no_request_and_no_gap),
        chart_test(pages_of_hosts_have_the_worst_first),
        chart_test(later_stages_are_forecast_and_actions_follow_the_plan),
        chart_test(no_rollback_bars_the_way_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
