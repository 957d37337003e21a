/* Goal: one verdict says whether a host serves, and a wait succeeds only on that and on fresh answers.
 * Method: two hosts report; the test plays the node, with its pulses and its hosts' answers. */
#include "support/attention_fixture.h"

#include "fsm/attention/confirmation.h"
#include "fsm/attention/return_view.h"
#include "fsm/attention/service.h"
#include "fsm/fleet/evidence.h"

#define UP(version)   "\"version\": \"" version "\""
#define DOWN(version) "\"facts\": {\"installed\": \"" version "\", \"health\": \"unhealthy\"}"
#define SWITCHING     "\"facts\": {\"installed\": \"1\", \"next\": \"2\", \"activity\": \"switching\"}"

static void report_web(struct fixture *self, const char *host_id, const char *members)
{
    host_says(
        self, host_id,
        arena_printf(&self->arena, "\"seen\": 1000000, \"artifacts\": [{\"name\": \"web\", %s}]", members));
    while (next_deadline(self) == FSM_DEADLINE_SWEEP)
        tick(self);
}

static void report_both(struct fixture *self, const char *members)
{
    report_web(self, "a", members);
    report_web(self, "b", members);
}

static struct fixture *begin(void **state)
{
    report_both(*state, UP("1"));
    publish(*state, "p", "1", NULL, OPEN);
    report_both(*state, UP("1"));
    pass_time(*state, MINUTE_MS);
    return *state;
}

static struct view *open_view(struct fixture *self)
{
    struct view *view = view_open(self->fsm);
    pulses.wall_ms = self->log->wall_ms;
    view_set_pulses(view, &pulses);
    return view;
}

static const char *service_at(struct fixture *self, const char *artifact, const char *path)
{
    const struct service_question question = {
        .artifact = artifact, .now_ms = self->log->wall_ms, .cluster = &cluster};
    struct view *view = open_view(self);
    struct error error = {0};
    json_t *json = NULL;
    assert_int_equal(view_service(view, &question, &json, &error), ERROR_OK);
    view_close(view);
    const char *text = text_at(self, json, path);
    json_decref(json);
    return text;
}

/* "outcome: awaited". @param answered  the hosts that have, as letters */
static const char *wait_says(struct fixture *self, const char *plan_id, const char *answered,
                             uint64_t waited_ms)
{
    struct host_answers answers;
    json_t *plan = plan_get(self, plan_id);
    struct view *view = open_view(self);
    confirmation_choose_hosts(view, plan_id, (struct wall_time){self->log->wall_ms}, &self->arena, &answers);
    for (uint32_t i = 0; i < answers.count; i++)
        answers.has_answered[i] = strstr(answered, answers.hosts[i]) != NULL;
    answers.waited_ms = waited_ms;
    attention_describe_plan(view, self->log->wall_ms, &answers, plan);
    view_close(view);
    const char *text =
        arena_printf(&self->arena, "%s: %s", text_at(self, plan, "outcome"), text_at(self, plan, "awaited"));
    json_decref(plan);
    return text;
}

#define assert_service(path, text) assert_string_equal(service_at(self, "web", path), text)
#define assert_wait(plan_id, answered, ms, text)                                                             \
    assert_string_equal(wait_says(self, plan_id, answered, ms), text)

static void errors_are_rated_by_the_worker_and_its_version(void **state)
{
    static const struct {
        struct monitor_counts worker, version;
        enum error_rating rating;
    } cases[] = {{{14, 1000}, {14, 9000}, ERRORS_ACCEPTABLE},
                 {{30, 1000}, {30, 9000}, ERRORS_MINOR},
                 {{501, 1000}, {501, 900000}, ERRORS_SERIOUS},
                 {{1, 4}, {25, 100}, ERRORS_SERIOUS},
                 {{10, 1000}, {900, 9000}, ERRORS_ACCEPTABLE}};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_int_equal(release_rate_worker(cases[i].worker, cases[i].version, 100), cases[i].rating);
}

static void newer_reading_wins_while_the_records_are_behind(void **state)
{
    struct fixture *self = begin(state);
    report_web(self, "a", DOWN("1"));
    pass_time(self, 10000);
    struct pulse_worker *worker = hear_worker((struct pulse_worker){.host = "a", .version = "1"});
    assert_service("text", "serves on 1 of 2 hosts; 1 is down");
    pulses.records_are_behind = true;
    assert_service("text", "serves on 2 of 2 hosts");
    worker->down_ago_ms = SERVING_RECOVERY_MS - 1;
    assert_service("text", "serves on 2 of 2 hosts; 1 has crashed lately");
    worker->heard_ago_ms = 11000;
    assert_service("text", "serves on 1 of 2 hosts; 1 is down");
    *worker = (struct pulse_worker){.host = "b", .version = "1", .is_down = true, .heard_ago_ms = MINUTE_MS};
    assert_service("health", "down");
}

static void late_switch_has_no_tick_and_is_an_outage_if_nothing_serves(void **state)
{
    struct fixture *self = begin(state);
    publish(self, "q", "2", "1", OPEN);
    report_web(self, "a", SWITCHING);
    assert_service("health", "healthy");
    pass_time(self, SERVING_SWITCH_MS);
    assert_service("health", "unknown");
    assert_string_equal(answer_at(self, "verdict"), "No known problems");
    report_web(self, "b", SWITCHING);
    assert_service("health", "down");
    assert_string_equal(answer_at(self, "verdict"), "1 problem");
}

#define EXITED(count) ", \"worker\": {\"runs\": true, \"exits\": " #count "}"

static void host_that_was_down_stays_down_in_its_switch(void **state)
{
    struct fixture *self = begin(state);
    publish(self, "q", "2", "1", OPEN);
    report_both(self, SWITCHING);
    (void)hear_worker((struct pulse_worker){.host = "b", .version = "1", .is_down = true});
    assert_service("text", "serves on 0 of 2 hosts; 1 is down; 1 is switching");
    assert_service("suspect", "null");
}

static void trouble_before_an_offer_excuses_no_worker(void **state)
{
    struct fixture *self = begin(state);
    report_both(self, UP("1") EXITED(0));
    report_web(self, "a", DOWN("1") EXITED(1));
    report_web(self, "b", UP("1") EXITED(1));
    publish(self, "q", "2", "1", OPEN);
    report_both(self, SWITCHING);
    struct view *view = open_view(self);
    assert_false(
        evidence_was_failing(host_read_artifact(view_reader(view), "a", "web", &self->arena), "web"));
    assert_false(
        evidence_was_failing(host_read_artifact(view_reader(view), "b", "web", &self->arena), "web"));
    view_close(view);
}

static void worker_that_exits_now_and_then_does_not_hold_a_wait(void **state)
{
    struct fixture *self = begin(state);
    pass_time(self, 20 * MINUTE_MS);
    report_both(self, DOWN("1"));
    report_both(self, UP("1") ", \"restarts\": 3, \"restarts_since\": \"2026-01-01T00:01:00Z\"");
    assert_wait("p", "ab", 0, "null: a (keeps crashing), b (keeps crashing)");
    pass_time(self, SERVING_RECOVERY_MS);
    assert_wait("p", "ab", 0, "completed: a (keeps crashing), b (keeps crashing)");
}

static void rollback_waits_for_a_new_error_rate(void **state)
{
    struct fixture *self = begin(state);
    publish(self, "q", "2", "1", OPEN);
    report_both(self, UP("2"));
    assert_done(
        run(self, "rollout.recover", "{\"plan_id\": \"q\", \"strategy\": \"rollback\", \"reason\": \"r\"}"));
    report_both(self, UP("1"));
    (void)hear_worker((struct pulse_worker){.host = "b",
                                            .version = "1",
                                            .errors = 9,
                                            .requests = 9,
                                            .rating = ERRORS_SERIOUS,
                                            .began_ago_ms = HOUR_MS});
    assert_wait("q", "ab", 0, "null: b (fails requests)");
    pass_time(self, SERVING_RATE_MS);
    assert_wait("q", "ab", 0, "failed: b (fails requests)");
}

#define WORKER(process, requests)                                                                            \
    ", \"worker\": {\"runs\": true, \"counts\": true, \"process\": " #process                                \
    ", \"total_requests\": " #requests ", \"recent\": {\"usage\": {\"requests\": 900}}}"

/* What `fleet undrain --wait` hears of host b. */
static const char *return_says(struct fixture *self)
{
    json_t *json = json_object();
    struct view *view = open_view(self);
    return_describe(view, "b", &(struct host_answers){0}, json);
    view_close(view);
    const char *text = text_at(self, json, "return.message");
    json_decref(json);
    return text;
}

static void waits_go_by_the_first_rate_of_the_present_process(void **state)
{
    struct fixture *self = begin(state);
    publish(self, "q", "2", "1", OPEN);
    report_both(self, UP("2") WORKER(1, 900));
    assert_done(
        run(self, "rollout.recover", "{\"plan_id\": \"q\", \"strategy\": \"rollback\", \"reason\": \"r\"}"));
    report_web(self, "a", UP("1") WORKER(2, 20));
    report_web(self, "b", UP("1") WORKER(2, 19));
    assert_wait("q", "ab", 0, "null: b (has no error rate yet)");
    assert_string_equal(return_says(self), "web has no error rate yet");
    /* The pulses have yet to hear of these errors. */
    report_web(self, "b", UP("1") WORKER(2, 20) ", \"facts\": {\"installed\": \"1\", \"failing\": 2}");
    assert_wait("q", "ab", 0, "null: b (has no error rate yet)");
    struct pulse_worker *worker = hear_worker((struct pulse_worker){
        .host = "b", .version = "1", .errors = 20, .requests = 20, .rating = ERRORS_SERIOUS});
    assert_wait("q", "ab", 0, "null: b (fails requests)");
    pass_time(self, MINUTE_MS);
    worker->heard_ago_ms = 5000;
    report_web(self, "b", UP("1") WORKER(3, 20));
    assert_wait("q", "ab", 0, "rolled_back: null");
    assert_string_equal(return_says(self), "it serves");
}

static void earlier_crashes_hide_no_errors_from_a_wait(void **state)
{
    struct fixture *self = begin(state);
    pass_time(self, 20 * MINUTE_MS);
    report_both(self, DOWN("1"));
    report_both(self, UP("1") ", \"restarts\": 3, \"restarts_since\": \"2026-01-01T00:01:00Z\"");
    pass_time(self, SERVING_RECOVERY_MS);
    (void)hear_worker((struct pulse_worker){
        .host = "b", .version = "1", .errors = 9, .requests = 9, .rating = ERRORS_SERIOUS});
    assert_wait("p", "ab", 0, "null: a (keeps crashing), b (fails requests)");
    report_web(self, "a", DOWN("1"));
    pass_time(self, CONFIRM_PATIENCE_MS);
    assert_service("text", "serves on 0 of 2 hosts; 1 is down; 1 has crashed lately");
    assert_wait("p", "ab", 0, "failed: a (not serving), b (fails requests)");
}

static void files_are_as_sick_as_the_reader_that_they_name(void **state)
{
    struct fixture *self = begin(state);
    report_web(
        self, "a",
        DOWN("1") "}, {\"name\": \"rules\", \"version\": \"5\", \"files\": true, \"readers\": [\"web\"]}, "
                  "{\"name\": \"motd\", \"version\": \"1\", \"files\": true");
    assert_string_equal(service_at(self, "rules", "health"), "down");
    assert_string_equal(service_at(self, "motd", "health"), "healthy");
    assert_string_equal(answer_at(self, "verdict"), "1 problem");
}

static void wait_needs_an_answer_and_names_who_gave_none(void **state)
{
    struct fixture *self = begin(state);
    assert_wait("p", "ab", 0, "completed: null");
    assert_wait("p", "a", CONFIRM_PATIENCE_MS - 1, "null: b (doesn't answer)");
    assert_wait("p", "a", CONFIRM_PATIENCE_MS, "completed: b (doesn't answer)");
    assert_wait("p", "", CONFIRM_PATIENCE_MS, "failed: a (doesn't answer), b (doesn't answer)");
}

static void wait_fails_once_nothing_has_served_for_a_while(void **state)
{
    struct fixture *self = begin(state);
    report_web(self, "a", DOWN("1"));
    struct pulse_worker *worker = hear_worker((struct pulse_worker){.host = "b",
                                                                    .version = "1",
                                                                    .errors = 9,
                                                                    .requests = 9,
                                                                    .rating = ERRORS_SERIOUS,
                                                                    .began_ago_ms = MINUTE_MS});
    assert_wait("p", "b", 0, "null: a (not serving), b (fails requests)");
    pass_time(self, SERVING_RATE_MS);
    assert_wait("p", "b", 0, "failed: a (not serving), b (fails requests)");
    report_web(self, "a", UP("1"));
    worker->requests = 30;
    assert_wait("p", "ab", 0, "completed: b (fails requests)");
}

static void version_that_ran_long_before_is_no_suspect(void **state)
{
    struct fixture *self = begin(state);
    publish(self, "q", "2", "1", OPEN);
    report_both(self, UP("2"));
    pass_time(self, MINUTE_MS);
    report_both(self, DOWN("2"));
    assert_service("next.action", "undo_release");
    report_both(self, UP("2"));
    pass_time(self, HOUR_MS);
    report_web(self, "c", UP("1"));
    report_web(self, "c", UP("2"));
    report_web(self, "c", DOWN("2"));
    assert_service("next.action", "see_host");
    report_both(self, DOWN("2"));
    assert_service("next.action", "see_host");
}

static void worker_that_cannot_be_probed_is_unknown(void **state)
{
    struct fixture *self = begin(state);
    report_both(self, DOWN("1"));
    report_both(self, "\"facts\": {\"installed\": \"1\", \"health\": \"unhealthy\", \"is_unprobed\": true}");
    assert_service("text", "serves on 0 of 2 hosts; 2 can't be probed");
    assert_string_equal(answer_at(self, "items.0.condition"), "unprobed");
    pass_time(self, MINUTE_MS);
    assert_wait("p", "ab", 0, "failed: a (can't be probed), b (can't be probed)");
    assert_service("health", "unknown");
}

static void crash_loop_lasts_through_a_switch(void **state)
{
    struct fixture *self = begin(state);
    pass_time(self, HOUR_MS);
    publish(self, "q", "2", "1", OPEN);
    report_both(self, UP("2"));
    (void)hear_worker(
        (struct pulse_worker){.host = "a", .version = "1", .other_version = "2", .loop_ago_ms = MINUTE_MS});
    assert_service("text", "serves on 2 of 2 hosts; 1 has crashed lately");
    assert_service("suspect", "null");
    assert_string_equal(answer_at(self, "items.0.condition"), "crashing");
}

static void release_that_came_after_the_trouble_is_no_suspect(void **state)
{
    struct fixture *self = begin(state);
    report_both(self, DOWN("1"));
    pass_time(self, MINUTE_MS);
    publish(self, "q", "2", "1", OPEN);
    report_both(self, SWITCHING);
    pass_time(self, 1000);
    report_both(self, DOWN("2"));
    assert_service("health", "down");
    assert_service("suspect", "null");
}

static void host_that_recovers_late_in_a_wait_gets_time_to_answer(void **state)
{
    struct fixture *self = begin(state);
    report_both(self, DOWN("1"));
    report_both(self, UP("1") ", \"restarts\": 3, \"restarts_since\": \"2026-01-01T00:01:00Z\"");
    pass_time(self, SERVING_RECOVERY_MS);
    assert_wait("p", "", SERVING_RECOVERY_MS, "null: a (doesn't answer), b (doesn't answer)");
    pass_time(self, CONFIRM_PATIENCE_MS);
    assert_wait("p", "", MINUTE_MS, "failed: a (doesn't answer), b (doesn't answer)");
}

#define serving_test(name) cmocka_unit_test_setup_teardown(name, set_up, fixture_tear_down)

static void remove_dead_machine(struct fixture *self, const char *stages, const char *advice)
{
    publish(self, "q", "2", "1", stages);
    report_both(self, UP("2"));
    assert_done(run(self, "host.silent", "{\"hosts\": [\"b\"]}"));
    assert_done(
        run(self, "rollout.recover", "{\"plan_id\": \"q\", \"strategy\": \"rollback\", \"reason\": \"r\"}"));
    report_web(self, "a", UP("2"));
    report_web(self, "a", UP("1"));
    assert_non_null(strstr(answer_at(self, "items"), advice));
    assert_done(run(self, "host.remove", "{\"host_id\": \"b\", \"reason\": \"r\"}"));
    report_web(self, "a", UP("1"));
    assert_null(strstr(row_says(self, "rollout/q"), "is being rolled back"));
}

static void rollback_that_awaits_a_dead_machine_has_a_command(void **state)
{
    remove_dead_machine(begin(state), OPEN, "gone for good: autonomy fleet remove b ");
}

static void advice_to_remove_a_partner_has_a_warning(void **state)
{
    remove_dead_machine(begin(state), OPEN ", \"one_per\": \"site\"",
                        "its partners may then stop): autonomy fleet remove b ");
}

static void stopped_restart_is_forgotten_only_after_a_release_to_its_hosts(void **state)
{
    static const char body[] = "{\"artifact\": \"web\", \"reason\": \"r\"}";
    struct fixture *self = begin(state);
    host_says(self, "b", "\"agent_version\": \"0.6.0\", \"artifacts\": [{\"name\": \"web\", " UP("1") "}]");
    assert_done(run(self, "fleet.restart", "%s", body));
    assert_done(run(self, "fleet.restart.stop", "%s", body));
    pass_time(self, MINUTE_MS);
    publish(self, "q", "2", "1", "[{\"stage_id\": \"one\", \"target\": {\"nodes\": [\"a\"]}}]");
    report_web(self, "a", UP("2"));
    assert_string_not_equal(row_says(self, "restart/web"), "no row");
    publish(self, "r", "3", "2", OPEN);
    report_both(self, UP("3"));
    assert_string_equal(row_says(self, "restart/web"), "no row");
}

static void host_that_fails_most_requests_does_not_serve(void **state)
{
    struct fixture *self = begin(state);
    struct pulse_worker *worker = hear_worker((struct pulse_worker){
        .host = "b", .version = "1", .errors = 30, .requests = 100, .rating = ERRORS_SERIOUS});
    assert_service("text", "serves on 2 of 2 hosts; 1 answers with errors");
    worker->errors = 100;
    assert_service("text", "serves on 1 of 2 hosts; 1 answers with errors");
    assert_service("hosts.serving", "2");
    assert_service("hosts.failing", "1");
    assert_service("versions.0.failing", "1");
}

/* --- advice --- */

#define assert_advice(words)    assert_non_null(strstr(answer_at(self, "items"), words))
#define assert_no_advice(words) assert_null(strstr(answer_at(self, "items"), words))
#define STAGED_UNDO             ROLLBACK ", \"pace\": \"staged\""

static bool may_advise_undo(struct fixture *self, const char *plan_id, uint64_t since_ms)
{
    struct plan plan;
    struct view *view = open_view(self);
    assert_true(plan_read(view_reader(view), plan_id, &self->arena, &plan));
    const bool may = release_may_advise_undo(view, &plan, since_ms, &self->arena);
    view_close(view);
    return may;
}

static void suspect_restart_is_stopped_and_its_version_stays(void **state)
{
    static const char body[] = "{\"artifact\": \"web\", \"reason\": \"r\"}";
    struct fixture *self = begin(state);
    publish(self, "q", "2", "1", OPEN);
    report_both(self, UP("2"));
    host_says(self, "b", "\"agent_version\": \"0.6.0\", \"artifacts\": [{\"name\": \"web\", " UP("2") "}]");
    pass_time(self, 2 * MINUTE_MS);
    tick(self);
    report_web(self, "a", UP("2"));
    pass_time(self, 1000);
    assert_done(run(self, "fleet.restart", "%s", body));
    for (uint32_t i = 0; i < 6; i++) { /* until it has been called, and has answered */
        pass_time(self, 1000);
        tick(self);
        report_web(self, "a", UP("2"));
        host_says(self, "b",
                  "\"agent_version\": \"0.6.0\", \"seen\": 1000000, \"artifacts\": [{\"name\": \"web\", " UP(
                      "2") "}]");
    }
    pass_time(self, 5000);
    (void)hear_worker((struct pulse_worker){
        .host = "b", .version = "2", .errors = 9, .requests = 9, .rating = ERRORS_SERIOUS});
    assert_service("next.command", "autonomy fleet restarts stop web --reason REASON");
    assert_advice("autonomy fleet restarts stop web");
    assert_true(may_advise_undo(self, "q", self->log->wall_ms - MINUTE_MS));
    assert_false(may_advise_undo(self, "q", self->log->wall_ms));
    assert_done(run(self, "fleet.restart.stop", "%s", body));
    assert_service("next.action", "see_host");
    assert_no_advice("restarts stop");
}

static void pinned_host_that_is_down_is_offered_unpin(void **state)
{
    struct fixture *self = begin(state);
    publish(self, "q", "2", "1", OPEN);
    report_both(self, UP("2"));
    assert_done(run(self, "host.pin", "{\"host_id\": \"b\", \"artifact\": \"web\", \"reason\": \"r\"}"));
    report_web(self, "b", DOWN("2"));
    assert_service("next.command", "autonomy fleet unpin b web --reason REASON");
    assert_service("remedies", "missing");
    assert_advice("autonomy fleet unpin b web");
    report_web(self, "a", DOWN("2"));
    assert_string_not_equal(service_at(self, "web", "next.action"), "unpin");
    assert_non_null(strstr(service_at(self, "web", "remedies.0"), "fleet unpin b web"));
}

static void report_in_lab(struct fixture *self, const char *members)
{
    host_says(
        self, "b",
        arena_printf(
            &self->arena,
            "\"seen\": 1000000, \"labels\": {\"site\": \"my lab\"}, \"artifacts\": [{\"name\": \"web\", %s}]",
            members));
    tick(self);
}

static void host_that_is_down_after_a_rollback_is_offered_the_release(void **state)
{
    struct fixture *self = begin(state);
    report_in_lab(self, UP("1"));
    publish(self, "q", "2", "1", "[{\"target\": {\"labels\": {\"site\": \"my lab\"}}}]");
    report_in_lab(self, UP("2"));
    act(self, "q", "rollout.recover", STAGED_UNDO);
    report_in_lab(self, UP("1"));
    report_web(self, "a", DOWN("1"));
    assert_no_advice("--despite withdrawn"); /* the rollback wasn't for a */
    report_in_lab(self, DOWN("1"));
    assert_advice("[\"see why it is down: autonomy fleet describe b\",");
    assert_advice("autonomy release web-2.tar.gz --labels 'site=my lab' --despite withdrawn --reason REASON");
    assert_non_null(strstr(service_at(self, "web", "remedies.0"), "--despite withdrawn"));
    report_in_lab(self, UP("1"));
    pass_time(self, HOUR_MS);
    report_in_lab(self, DOWN("1"));
    assert_no_advice("--despite withdrawn");
}

static void undo_that_would_uninstall_a_serving_host_is_not_advised(void **state)
{
    struct fixture *self = *state;
    host_says(self, "a", "\"seen\": 1000000");
    host_says(self, "b", "\"seen\": 1000000");
    publish(self, "p", "1", NULL, "[{}], \"guard\": {\"prove_seconds\": 60}");
    report_both(self, "\"offer_id\": \"\"");
    report_both(self, UP("1"));
    assert_done(verb(self, "pause"));
    assert_string_equal(page_at(self, "undo_uninstalls"), "true");
    report_web(self, "a", DOWN("1"));
    assert_false(may_advise_undo(self, "p", 0));
    report_web(self, "b", DOWN("1"));
    assert_true(may_advise_undo(self, "p", 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(errors_are_rated_by_the_worker_and_its_version),
        serving_test(newer_reading_wins_while_the_records_are_behind),
        serving_test(late_switch_has_no_tick_and_is_an_outage_if_nothing_serves),
        serving_test(host_that_was_down_stays_down_in_its_switch),
        serving_test(trouble_before_an_offer_excuses_no_worker),
        serving_test(worker_that_exits_now_and_then_does_not_hold_a_wait),
        serving_test(rollback_waits_for_a_new_error_rate),
        serving_test(waits_go_by_the_first_rate_of_the_present_process),
        serving_test(earlier_crashes_hide_no_errors_from_a_wait),
        serving_test(files_are_as_sick_as_the_reader_that_they_name),
        serving_test(wait_needs_an_answer_and_names_who_gave_none),
        serving_test(wait_fails_once_nothing_has_served_for_a_while),
        serving_test(version_that_ran_long_before_is_no_suspect),
        serving_test(worker_that_cannot_be_probed_is_unknown),
        serving_test(crash_loop_lasts_through_a_switch),
        serving_test(release_that_came_after_the_trouble_is_no_suspect),
        serving_test(host_that_recovers_late_in_a_wait_gets_time_to_answer),
        serving_test(rollback_that_awaits_a_dead_machine_has_a_command),
        serving_test(advice_to_remove_a_partner_has_a_warning),
        serving_test(stopped_restart_is_forgotten_only_after_a_release_to_its_hosts),
        serving_test(host_that_fails_most_requests_does_not_serve),
        serving_test(suspect_restart_is_stopped_and_its_version_stays),
        serving_test(pinned_host_that_is_down_is_offered_unpin),
        serving_test(host_that_is_down_after_a_rollback_is_offered_the_release),
        serving_test(undo_that_would_uninstall_a_serving_host_is_not_advised),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
