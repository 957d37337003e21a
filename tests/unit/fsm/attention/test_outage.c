/* Goal: an outage alerts once, and hides nothing else.
 * Method: hosts report; the test plays the leader, and reads what a target without topics gets. */
#include "support/fleet_fixture.h"

#include "fsm/attention/conditions.h"
#include "fsm/attention/notice.h"
#include "fsm/attention/pulses.h"
#include "fsm/trail/alert.h"

#define assert_done(result) assert_true(result_succeeded((result).code))

#define WEB_BEGAN "outage.began web;"
#define WEB_ENDED "outage.ended web;"

static struct outage_changes last_look;
static uint64_t delivered;
static struct pulses pulses;
static struct notice_memo memo;

static void commit_json(struct fixture *self, const char *member, json_t *item)
{
    char *text = json_dumps(item, JSON_COMPACT);
    for (int twice = 0; twice < 2; twice++)
        assert_done(run(self, "attention.report", "{\"%s\": [%s]}", member, text));
    free(text);
    json_decref(item);
}

static void look_once(struct fixture *self)
{
    const struct attention_cluster cluster = {
        .name = "n1", .has_majority = true, .has_leader = true, .takes_changes = true, .leader_ms = 1};
    struct view *view = view_open(self->fsm);
    pulses.wall_ms = self->log->wall_ms;
    pulses_finish(&pulses);
    view_set_pulses(view, &pulses);
    const struct notice_changes changes =
        notices_compare(view, &cluster, self->log->wall_ms, &memo, &self->arena);
    assert_int_equal(view_result(view, NULL), ERROR_OK);
    view_close(view);
    const struct outage_changes now = {changes.outages, changes.outage_count},
                                due = outages_select(last_look, now, &self->arena);
    last_look = now;
    for (const struct notice *one = changes.items; one < changes.items + changes.count; one++)
        commit_json(self, "items",
                    json_pack("{s:s, s:s, s:s?, s:i, s:o*}", "id", one->id, "rank",
                              attention_rank_names[one->rank], "condition", one->condition, "hosts",
                              (int)one->hosts, "is_covered", one->is_covered ? json_true() : NULL));
    for (size_t i = 0; i < due.count; i++)
        commit_json(self, "outages", schema_to_json(&outage_schema, &due.items[i]));
}

static const char *alerts_after(struct fixture *self, unsigned looks)
{
    const struct alert_kind *kind;
    struct audit_record record;
    const char *all = "";
    while (looks-- > 0)
        look_once(self);
    struct view *view = view_open(self->fsm);
    for (; (kind = alert_next(view_reader(view), &(struct alert_target){.name = "t"}, &delivered,
                              &self->arena, &record)) != NULL;
         delivered = record.seq)
        all = arena_printf(&self->arena, "%s%s %s;", all, strchr(kind->type, '.') + 1, record.resource);
    view_close(view);
    return all;
}

static void host_says(struct fixture *self, const char *host_id, const char *members)
{
    assert_done(run(self, "host.report", "{\"hosts\": [{\"host_id\": \"%s\", %s}]}", host_id, members));
}

/* Of eight hosts with both artifacts, the first ones crash. */
static void crash(struct fixture *self, unsigned web, unsigned db)
{
    for (unsigned i = 0; i < 8; i++)
        host_says(self, arena_printf(&self->arena, "h%u", i),
                  arena_printf(&self->arena,
                               "\"artifacts\": [{\"name\": \"db\", \"version\": \"1\", \"restarts\": %d}, "
                               "{\"name\": \"web\", \"version\": \"1\", \"restarts\": %d}]",
                               i < db ? 3 : 0, i < web ? 3 : 0));
}

static struct fixture *begin(void **state)
{
    fixture_found(*state, FSM_LEVEL);
    last_look = (struct outage_changes){0};
    delivered = 0;
    pulses = (struct pulses){0};
    memo = (struct notice_memo){0};
    return *state;
}

static void spreading_and_flapping_are_one_outage(void **state)
{
    struct fixture *self = begin(state);
    for (unsigned hosts = 1; hosts <= 8; hosts *= 2) {
        crash(self, hosts, 0);
        assert_string_equal(alerts_after(self, 1), hosts == 8 ? WEB_BEGAN : "");
    }
    for (unsigned round = 0; round < 4; round++) {
        crash(self, round % 2 * 8, 0);
        assert_string_equal(alerts_after(self, OUTAGE_CALM_LOOKS - 1), "");
    }
    crash(self, 0, 0);
    assert_string_equal(alerts_after(self, 2 * OUTAGE_CALM_LOOKS), WEB_ENDED);
}

static void outage_that_ends_while_it_spreads_still_alerts(void **state)
{
    struct fixture *self = begin(state);
    for (unsigned hosts = 1; hosts <= 2; hosts++) {
        crash(self, hosts, 0);
        assert_string_equal(alerts_after(self, 1), "");
    }
    crash(self, 0, 0);
    assert_string_equal(alerts_after(self, 1 + OUTAGE_CALM_LOOKS), WEB_BEGAN WEB_ENDED);
}

static void second_service_on_the_same_hosts_alerts(void **state)
{
    struct fixture *self = begin(state);
    crash(self, 0, 8);
    assert_string_equal(alerts_after(self, 2), "outage.began db;");
    crash(self, 1, 8);
    assert_string_equal(alerts_after(self, 2), WEB_BEGAN);
    crash(self, 1, 0);
    assert_string_equal(alerts_after(self, OUTAGE_CALM_LOOKS), "outage.ended db;");
}

static void long_sick_hosts_do_not_hide_the_fleet(void **state)
{
    static const struct {
        unsigned hosts;
        bool alerts;
    } steps[] = {{1, true}, {8, true}, {1, false}, {5, true}, {7, true}, {6, false}, {7, true}, {8, true}};
    struct fixture *self = begin(state);
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        crash(self, steps[i].hosts, 0);
        assert_string_equal(alerts_after(self, OUTAGE_CALM_LOOKS), steps[i].alerts ? WEB_BEGAN : "");
    }
}

static void host_that_fails_while_another_recovers_alerts(void **state)
{
    struct fixture *self = begin(state);
    crash(self, 3, 0);
    assert_string_equal(alerts_after(self, OUTAGE_CALM_LOOKS), WEB_BEGAN);
    crash(self, 2, 0);
    host_says(self, "h7", "\"artifacts\": [{\"name\": \"web\", \"version\": \"1\", \"restarts\": 3}]");
    assert_string_equal(alerts_after(self, OUTAGE_GROWTH_LOOKS), WEB_BEGAN);
    crash(self, 3, 0); /* they flap */
    assert_string_equal(alerts_after(self, OUTAGE_CALM_LOOKS), "");
}

static void silence_alerts_and_ends_nothing(void **state)
{
    struct fixture *self = begin(state);
    host_says(self, "h0", "\"artifacts\": [{\"name\": \"web\", \"version\": \"1\", \"restarts\": 3}]");
    assert_string_equal(alerts_after(self, 2), WEB_BEGAN);
    assert_done(run(self, "host.silent", "{\"hosts\": [\"h0\"]}"));
    assert_string_equal(alerts_after(self, OUTAGE_CALM_LOOKS), "problem.began hosts/silent;");
}

static struct pulse_version heard;
static struct pulse_worker worker;

/* The worker of h7 passes its probe. */
static void rate_errors(enum error_rating rating)
{
    static struct pulse pulse = {
        .artifact = "web", .versions = &heard, .version_count = 1, .workers = &worker, .worker_count = 1};
    heard = (struct pulse_version){.version = "1", .counts = true, .has_rate = true};
    worker =
        (struct pulse_worker){.host = "h7", .version = "1", .errors = 300, .requests = 900, .rating = rating};
    pulses = (struct pulses){.artifacts = &pulse, .artifact_count = 1};
}

static void errors_keep_an_outage_open(void **state)
{
    struct fixture *self = begin(state);
    rate_errors(ERRORS_ACCEPTABLE);
    heard.has_rate = false;
    crash(self, 8, 0);
    assert_string_equal(alerts_after(self, 2), WEB_BEGAN);
    crash(self, 0, 0);
    assert_string_equal(alerts_after(self, OUTAGE_CALM_LOOKS), "");
    rate_errors(ERRORS_SERIOUS); /* on a host that had seemed to recover, which is news */
    assert_string_equal(alerts_after(self, 3 * OUTAGE_CALM_LOOKS), WEB_BEGAN);
    rate_errors(ERRORS_ACCEPTABLE);
    assert_string_equal(alerts_after(self, OUTAGE_CALM_LOOKS), WEB_ENDED);
}

static void errors_that_outlast_one_report_begin_an_outage(void **state)
{
    struct fixture *self = begin(state);
    crash(self, 0, 0);
    for (unsigned looks = OUTAGE_ERROR_LOOKS - 1; looks <= OUTAGE_ERROR_LOOKS; looks++) {
        rate_errors(ERRORS_ACCEPTABLE);
        assert_string_equal(alerts_after(self, 2), "");
        rate_errors(ERRORS_SERIOUS);
        assert_string_equal(alerts_after(self, looks), looks == OUTAGE_ERROR_LOOKS ? WEB_BEGAN : "");
    }
}

static void minor_errors_neither_alert_nor_swallow_an_alert(void **state)
{
    struct fixture *self = begin(state);
    rate_errors(ERRORS_MINOR);
    for (unsigned round = 0; round < 2; round++) {
        crash(self, 1, 0);
        assert_string_equal(alerts_after(self, 2), WEB_BEGAN);
        crash(self, 0, 0);
        assert_string_equal(alerts_after(self, 2 * OUTAGE_ERROR_LOOKS), WEB_ENDED);
    }
}

static void host_that_fails_as_another_recovers_is_news(void **state)
{
    struct fixture *self = begin(state);
    crash(self, 1, 0);
    assert_string_equal(alerts_after(self, 2), WEB_BEGAN);
    crash(self, 0, 0);
    host_says(self, "h5", "\"artifacts\": [{\"name\": \"web\", \"version\": \"1\", \"restarts\": 3}]");
    assert_string_equal(alerts_after(self, OUTAGE_GROWTH_LOOKS), WEB_BEGAN);
    assert_string_equal(alerts_after(self, 2 * OUTAGE_CALM_LOOKS), "");
}

static void silence_of_most_sick_hosts_is_no_recovery(void **state)
{
    struct fixture *self = begin(state);
    crash(self, 5, 0);
    assert_string_equal(alerts_after(self, 2), WEB_BEGAN);
    assert_done(run(self, "host.silent", "{\"hosts\": [\"h0\", \"h1\", \"h2\", \"h3\", \"h4\"]}"));
    assert_string_equal(alerts_after(self, 2 * OUTAGE_CALM_LOOKS), "problem.began hosts/silent;");
}

static bool covers(struct fixture *self, const char *id, enum condition condition)
{
    struct attention_time time = {self->log->wall_ms, UINT64_MAX};
    struct view *view = view_open(self->fsm);
    const bool is_covered = outage_search_add(
        outage_search_new(view, &time, &self->arena),
        &(struct finding){
            .condition = condition, .id = id, .subject = "web 2", .artifact = "web", .count = 1});
    view_close(view);
    return is_covered;
}

static void stalled_rollback_and_other_release_alert_by_themselves(void **state)
{
    struct fixture *self = begin(state);
    commit_json(self, "outages", json_pack("{s:s, s:i, s:s}", "artifact", "web", "hosts", 1, "plan_id", "p"));
    assert_true(covers(self, "rollout/p", RELEASE_ERRORS));
    assert_false(covers(self, "rollout/q", RELEASE_ERRORS));
    assert_string_equal(alerts_after(self, 0), WEB_BEGAN);
    for (unsigned step = 0; step < 3; step++) {
        const enum condition condition = step == 1 ? RELEASE_STALLED : RELEASE_REVERTING;
        commit_json(self, "items",
                    json_pack("{s:s, s:s, s:b}", "id", "rollout/p", "condition",
                              condition_rule(condition)->name, "is_covered",
                              covers(self, "rollout/p", condition)));
        assert_string_equal(alerts_after(self, 0), step == 1 ? "problem.began rollout/p;" : "");
    }
    assert_string_equal(alerts_after(self, 1), "problem.ended rollout/p;");
}

static void calm_outage_ends_with_the_first_good_rate(void **state)
{
    struct fixture *self = begin(state);
    rate_errors(ERRORS_ACCEPTABLE);
    heard.has_rate = false;
    crash(self, 8, 0);
    assert_string_equal(alerts_after(self, 2), WEB_BEGAN);
    crash(self, 0, 0);
    assert_string_equal(alerts_after(self, 2 * OUTAGE_CALM_LOOKS), "");
    heard.has_rate = true;
    assert_string_equal(alerts_after(self, 1), WEB_ENDED);
}

static void report_process(struct fixture *self, unsigned process, unsigned requests)
{
    host_says(
        self, "h7",
        arena_printf(&self->arena,
                     "\"seen\": 1000000, \"artifacts\": [{\"name\": \"web\", \"version\": \"1\", \"worker\": "
                     "{\"runs\": true, \"counts\": true, \"process\": %u, \"total_requests\": %u, "
                     "\"recent\": {\"usage\": {\"requests\": 900}}}}]",
                     process, requests));
}

static void unrated_worker_ends_no_outage(void **state)
{
    struct fixture *self = begin(state);
    crash(self, 0, 0);
    report_process(self, 1, 900);
    rate_errors(ERRORS_SERIOUS);
    assert_string_equal(alerts_after(self, OUTAGE_ERROR_LOOKS), WEB_BEGAN);
    report_process(self, 2, 19);
    rate_errors(ERRORS_ACCEPTABLE);
    assert_string_equal(alerts_after(self, OUTAGE_CALM_LOOKS + 1), "");
    report_process(self, 2, 20);
    assert_string_equal(alerts_after(self, 1), WEB_ENDED);
}

#define outage_test(name) cmocka_unit_test_setup_teardown(name, fixture_set_up, fixture_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        outage_test(unrated_worker_ends_no_outage),
        outage_test(spreading_and_flapping_are_one_outage),
        outage_test(outage_that_ends_while_it_spreads_still_alerts),
        outage_test(second_service_on_the_same_hosts_alerts),
        outage_test(long_sick_hosts_do_not_hide_the_fleet),
        outage_test(host_that_fails_while_another_recovers_alerts),
        outage_test(errors_keep_an_outage_open),
        outage_test(errors_that_outlast_one_report_begin_an_outage),
        outage_test(minor_errors_neither_alert_nor_swallow_an_alert),
        outage_test(host_that_fails_as_another_recovers_is_news),
        outage_test(silence_alerts_and_ends_nothing),
        outage_test(silence_of_most_sick_hosts_is_no_recovery),
        outage_test(stalled_rollback_and_other_release_alert_by_themselves),
        outage_test(calm_outage_ends_with_the_first_good_rate),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
