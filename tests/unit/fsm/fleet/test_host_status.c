/* Goal: a host has one status, which all views share, and no decision depends on a new agent's sentences.
 * Method: one host reports step by step, as through a node: a report is limited to the level, and committed only if it differs.
 * Tests run with an agent that has facts, and with one that has none. */
#include "fsm/attention/attention.h"
#include "fsm/attention/hosts_view.h"
#include "fsm/fleet/host_status.h"
#include "fsm/rollout/wanted/wanted.h"
#include "support/fleet_fixture.h"

#define ALL "[{\"stage_id\": \"all\"}]"
#define URL "http://files.example/web.tar.gz"

struct world {
    bool has_facts;
    struct fixture *fixture;
    struct host_told told; /* the host's side */
    const char *offer_id;  /* that it was last given; NULL: none */
    uint32_t commits;
    unsigned seed; /* of a random `detail` in each report; 0: none */
};

static const char *random_detail(struct world *self)
{
    static const char *const words[] = {"download of ", URL,       "?key=1",  AGENT_RETRYING, STAGED_READ,
                                        "\n",           "unknown", "panic: ", "%s",           "\xc3\xa4"};
    const char *text = "";
    for (int count = rand_r(&self->seed) % 5; count > 0; count--)
        text = arena_printf(&self->fixture->arena, "%s%s", text,
                            words[(size_t)rand_r(&self->seed) % (sizeof words / sizeof words[0])]);
    return text;
}

static bool sync_once(struct world *self)
{
    struct host_told told = self->told;
    const struct host_report report = {
        .host_id = "h", .incarnation = "i", .seen = 1u << 30, .artifacts = &told, .artifact_count = 1};
    struct host_orders orders;
    struct error error = {0};
    if (!self->has_facts)
        told.facts = (struct host_facts){0};
    struct view *view = view_open(self->fixture->fsm);
    assert_int_equal(view_host_orders(view, &report, &orders, &error), ERROR_OK);
    view_close(view);
    const char *offer_id = json_string_value(json_object_get(json_array_get(orders.offers, 0), "offer_id"));
    self->offer_id = offer_id != NULL ? fixture_copy(self->fixture, offer_id) : NULL;
    host_orders_done(&orders);
    if (!orders.differs)
        return false;
    host_told_limit(&told, FSM_LEVEL);
    json_t *json = schema_to_json(&host_report_schema, &report);
    char *text = json_dumps(json, 0);
    assert_result(run(self->fixture, "host.report", "{\"hosts\": [%s]}", text), RESULT_OK);
    free(text);
    json_decref(json);
    self->commits++;
    return true;
}

static void settle(struct world *self)
{
    if (self->seed != 0)
        self->told.detail = random_detail(self);
    for (uint32_t round = 0; sync_once(self) || next_deadline(self->fixture) == FSM_DEADLINE_SWEEP; round++) {
        assert_true(round < 50);
        tick(self->fixture);
    }
}

static void wait_seconds(struct world *self, uint64_t seconds)
{
    pass_time(self->fixture, seconds * 1000);
    tick(self->fixture);
    settle(self);
}

static void say(struct world *self, const char *installed, enum artifact_health health,
                enum artifact_activity activity)
{
    self->told.version = health == ARTIFACT_HEALTHY ? installed : NULL;
    self->told.facts = (struct host_facts){installed,
                                           host_activity_is_switch(activity) ? "2" : NULL,
                                           health,
                                           activity,
                                           self->told.facts.failure,
                                           false,
                                           false,
                                           false,
                                           false,
                                           false,
                                           false};
    settle(self);
}

static void finish_offer(struct world *self, const char *offer_id, enum artifact_failure failure,
                         const char *installed)
{
    assert_non_null(offer_id);
    self->told.offer_id = offer_id;
    self->told.failed = failure != FAILURE_NONE;
    self->told.facts.failure = failure;
    say(self, installed, ARTIFACT_HEALTHY, ACTIVITY_IDLE);
}

/* The host has version 1 from a completed plan. */
static void world_open(struct world *self)
{
    self->fixture = fixture_new();
    self->told = (struct host_told){.name = "web", .worker.runs = true};
    fixture_found(self->fixture, FSM_LEVEL);
    say(self, "0", ARTIFACT_HEALTHY, ACTIVITY_IDLE);
    publish(self->fixture, "first", "1", NULL, ALL);
    settle(self);
    finish_offer(self, self->offer_id, FAILURE_NONE, "1");
    wait_seconds(self, 600);
    assert_string_equal(phase_of(self->fixture, "first"), "completed");
}

static void world_close(struct world *self)
{
    void *fixture = self->fixture;
    plan_tear_down(&fixture);
}

static void offer_2(struct world *self)
{
    publish(self->fixture, "p", "2", NULL, ALL);
    settle(self);
}

static void release_2(struct world *self)
{
    assert_result(
        fixture_run(
            self->fixture, "rollout.create",
            "{\"plan_id\": \"p\", \"artifact\": {\"name\": \"web\", \"version\": \"2\", \"url\": \"" URL
            "?key=1\", \"sha256\": "
            "\"0123456789012345678901234567890123456789012345678901234567890123\"}, "
            "\"stages\": [{}], \"guard\": {\"prove_seconds\": 30}, \"publish\": true}"),
        RESULT_CREATED);
    for (int i = 0; i < 20 && self->offer_id == NULL; i++)
        wait_seconds(self, 1);
}

static void roll_back(struct world *self)
{
    act(self->fixture, "p", "rollout.recover", ROLLBACK);
    settle(self);
}

/* "state: version health activity failure origin" */
static const char *read_status(struct world *self)
{
    const char *state, *version, *health, *activity, *failure, *origin;
    struct error error = {0};
    json_t *host = NULL;
    struct view *view = view_open(self->fixture->fsm);
    assert_int_equal(view_host(view, "h", &host, &error), ERROR_OK);
    view_close(view);
    assert_int_equal(json_unpack(host, "{s:[{s:s, s:{s:s, s:s, s:s, s:s, s:s}}]}", "artifacts", "state",
                                 &state, "status", "version", &version, "health", &health, "activity",
                                 &activity, "failure", &failure, "origin", &origin),
                     0);
    const char *text = arena_printf(&self->fixture->arena, "%s: %s %s %s %s %s", state, version, health,
                                    activity, failure, origin);
    json_decref(host);
    return text;
}

static const char *read_conditions(struct world *self)
{
    const struct attention_cluster cluster = {.name = "n1", .has_majority = true, .has_leader = true};
    struct attention_time time = {self->fixture->log->wall_ms, UINT64_MAX};
    struct attention_survey *survey = NULL;
    struct error error = {0};
    const char *text = "";
    struct view *view = view_open(self->fixture->fsm);
    assert_int_equal(attention_survey_new(view, &time, &survey, &error), ERROR_OK);
    view_close(view);
    json_t *json = attention_json(survey, &cluster, time.now_ms), *row;
    for (size_t i = 0; (row = json_array_get(json_object_get(json, "items"), i)) != NULL; i++)
        text = arena_printf(&self->fixture->arena, "%s %s", text,
                            json_string_value(json_object_get(row, "condition")));
    json_decref(json);
    attention_survey_free(survey);
    return text;
}

static void assert_outage_is_shown(struct world *self)
{
    const struct fsm_state state = fixture_describe(self->fixture);
    assert_int_equal(state.tally[TALLY_HOSTS + HEALTH_UNWELL], 1);
    assert_int_equal(state.tally[TALLY_HOSTS_CHANGING], 0);
    assert_non_null(strstr(read_conditions(self), "unwell"));
}

static void waiting_update_hides_no_failing_worker(void **state)
{
    struct world *self = *state;
    say(self, "1", ARTIFACT_UNHEALTHY, ACTIVITY_IDLE);
    offer_2(self);
    self->told.waiting_id = self->offer_id;
    self->told.waits = "the window is closed";
    say(self, "1", ARTIFACT_UNHEALTHY, ACTIVITY_WAITING);
    wait_seconds(self, 60);
    assert_string_equal(read_status(self), "unwell: 1 unhealthy waiting none plan");
    assert_outage_is_shown(self);
}

static void sick_former_canary_is_unhealthy(void **state)
{
    struct world *self = *state;
    release_2(self);
    finish_offer(self, self->offer_id, FAILURE_UNKNOWN, "1");
    wait_seconds(self, 60);
    assert_string_equal(read_status(self), "current: 1 healthy idle unknown plan");
    say(self, "1", ARTIFACT_UNHEALTHY, ACTIVITY_IDLE);
    wait_seconds(self, 60);
    assert_string_equal(read_status(self), "unwell: 1 unhealthy idle unknown plan");
    assert_outage_is_shown(self);
}

static void host_rolled_back_in_mid_start_stays_with_its_plan(void **state)
{
    struct world *self = *state;
    offer_2(self);
    const char *offer_id = self->offer_id;
    say(self, "1", ARTIFACT_HEALTH_UNKNOWN, ACTIVITY_SWITCHING);
    assert_string_equal(read_status(self), "changing: 1 unknown switching none plan");
    roll_back(self);
    assert_memory_equal(read_status(self), "changing: 1", 11);
    finish_offer(self, offer_id, FAILURE_UNKNOWN, "1");
    wait_seconds(self, 60);
    assert_string_equal(read_status(self), "current: 1 healthy idle unknown plan");
    say(self, "1", ARTIFACT_UNHEALTHY, ACTIVITY_IDLE);
    wait_seconds(self, 60);
    assert_outage_is_shown(self);
}

static void withdrawn_version_that_is_never_healthy_is_reverted(void **state)
{
    struct world *self = *state;
    offer_2(self);
    const char *offer_id = self->offer_id;
    say(self, "1", ARTIFACT_HEALTH_UNKNOWN, ACTIVITY_SWITCHING);
    roll_back(self);
    self->told.offer_id = offer_id;
    say(self, "2", ARTIFACT_UNHEALTHY, ACTIVITY_IDLE);
    assert_string_equal(read_status(self), "unwell: 2 unhealthy preparing none plan");
    finish_offer(self, self->offer_id, FAILURE_NONE, "1");
    assert_string_equal(read_status(self), "current: 1 healthy idle none plan");
}

static void silent_host_is_not_healthy(void **state)
{
    struct world *self = *state;
    assert_result(fixture_run(self->fixture, "host.silent", "{\"hosts\": [\"h\"]}"), RESULT_OK);
    assert_string_equal(read_status(self), "current: 1 unknown idle none plan");
}

static void only_the_ends_of_a_switch_are_committed(void **state)
{
    struct world *self = *state;
    const struct reader reader = {.store = fsm_store(self->fixture->fsm)};
    offer_2(self);
    self->commits = 0;
    say(self, "1", ARTIFACT_HEALTHY, ACTIVITY_PREPARING);
    assert_string_equal(read_status(self), "changing: 1 healthy preparing none plan");
    assert_false(host_has_facts(&host_read_artifact(reader, "h", "web", &self->fixture->arena)->told));
    say(self, "1", ARTIFACT_HEALTH_UNKNOWN, ACTIVITY_SWITCHING);
    say(self, "1", ARTIFACT_HEALTH_UNKNOWN, ACTIVITY_RETURNING);
    finish_offer(self, self->offer_id, FAILURE_START, "1");
    assert_int_equal(self->commits, 2);
}

/* --- sentences --- */

static bool counts_as_started(struct world *self, enum artifact_failure failure, const char *detail)
{
    release_2(self);
    self->told.detail = detail;
    finish_offer(self, self->offer_id, failure, "1");
    return strcmp(plan_at(self->fixture, "guard.has_started"), "true") == 0;
}

static void crash_log_is_not_searched(void **state)
{
    struct world *self = *state;
    assert_true(counts_as_started(self, FAILURE_START, "2 exited:\ndownload of settings finished"));
}

static void wrong_bytes_are_no_start(void **state)
{
    struct world *self = *state;
    assert_false(counts_as_started(self, FAILURE_VERIFICATION, URL " has another digest"));
}

static void note_decisions(struct world *self, struct bytes *out)
{
    bytes_printf(out, "%s, %s, started %s, offer %d,%s\n", read_status(self), phase(self->fixture),
                 plan_at(self->fixture, "guard.has_started"), self->offer_id != NULL, read_conditions(self));
}

/* @param story  chooses the failure, and whether the old version is healthy before and after it */
static void play_release(unsigned story, unsigned seed, struct bytes *out)
{
    struct world self = {.has_facts = true, .seed = seed};
    const enum artifact_failure failure = story % FAILURE_COUNT;
    const char *outcome = failure == FAILURE_NONE ? "2" : "1";
    world_open(&self);
    release_2(&self);
    say(&self, "1", story / FAILURE_COUNT & 1 ? ARTIFACT_UNHEALTHY : ARTIFACT_HEALTHY, ACTIVITY_PREPARING);
    note_decisions(&self, out);
    say(&self, "1", ARTIFACT_HEALTH_UNKNOWN, ACTIVITY_SWITCHING);
    note_decisions(&self, out);
    finish_offer(&self, self.offer_id, failure, outcome);
    say(&self, outcome, story / FAILURE_COUNT & 2 ? ARTIFACT_UNHEALTHY : ARTIFACT_HEALTHY, ACTIVITY_IDLE);
    for (int i = 0; i < 5; i++) {
        note_decisions(&self, out);
        wait_seconds(&self, 40);
    }
    bytes_append(out, "", 1);
    fixture_free(self.fixture);
}

static void random_detail_changes_no_decision(void **state)
{
    (void)state;
    for (unsigned story = 0; story < 4 * FAILURE_COUNT; story++) {
        struct bytes plain, noisy;
        bytes_init(&plain, 0);
        play_release(story, 0, &plain);
        for (unsigned seed = 4 * story + 1; seed <= 4 * story + 4; seed++) {
            bytes_init(&noisy, 0);
            play_release(story, seed, &noisy);
            if (strcmp((const char *)plain.data, (const char *)noisy.data) != 0)
                fail_msg("seed %u:\n%s\ninstead of\n%s", seed, (const char *)noisy.data,
                         (const char *)plain.data);
            bytes_done(&noisy);
        }
        bytes_done(&plain);
    }
}

static void outdated_report_takes_no_host_across_no_rollback(void **state)
{
    struct world *self = *state;
    offer_2(self);
    finish_offer(self, self->offer_id, FAILURE_NONE, "2");
    const struct host_told outdated = self->told;
    roll_back(self);
    finish_offer(self, self->offer_id, FAILURE_NONE, "1");
    assert_result(fixture_run(self->fixture, "rollout.create",
                              "{\"plan_id\": \"q\", \"artifact\": {\"name\": \"web\", \"version\": \"3\", "
                              "\"no_rollback\": true}, \"stages\": [{}], \"publish\": true}"),
                  RESULT_CREATED);
    settle(self);
    finish_offer(self, self->offer_id, FAILURE_NONE, "3");
    act(self->fixture, "q", "rollout.recover", ROLLBACK);
    say(self, "3", ARTIFACT_UNHEALTHY, ACTIVITY_IDLE);
    const struct host_told current = self->told;
    self->told = outdated;
    settle(self);
    assert_non_null(self->offer_id);
    self->told = current;
    (void)sync_once(self);
    assert_null(self->offer_id);
    settle(self);
    assert_null(self->offer_id);
}

static void host_retries_without_a_failure_on_record(void **state)
{
    (void)state;
    const struct wanted_plan plans[] = {{.plan_id = "p2",
                                         .version = "2",
                                         .phase = PLAN_ACTIVE,
                                         .may_have = true,
                                         .has = true,
                                         .offers = true},
                                        {.plan_id = "p1",
                                         .version = "1",
                                         .phase = PLAN_COMPLETED,
                                         .may_have = true,
                                         .has = true,
                                         .offers = true}};
    assert_ptr_equal(wanted_find_retry(plans, 2, &(struct wanted_host){.has_nothing = true}, RETRY_ANY_OPEN),
                     &plans[1]);
    assert_ptr_equal(wanted_find_retry(plans, 2, &(struct wanted_host){.on = "0"}, RETRY_ANY_OPEN),
                     &plans[1]);
    assert_null(wanted_find_retry(plans + 1, 1, &(struct wanted_host){.on = "0"}, RETRY_ANY_OPEN));
}

static int set_up(void **state)
{
    world_open(*state);
    return 0;
}

static int tear_down(void **state)
{
    world_close(*state);
    return 0;
}

#define IN_WORLD(facts, name)                                                                                \
    ((struct CMUnitTest){#name ", facts: " #facts, name, set_up, tear_down,                                  \
                         &(struct world){.has_facts = (facts)}})
#define IN_EACH(name) IN_WORLD(true, name), IN_WORLD(false, name)

int main(void)
{
    const struct CMUnitTest tests[] = {
        IN_EACH(waiting_update_hides_no_failing_worker),
        IN_EACH(sick_former_canary_is_unhealthy),
        IN_EACH(host_rolled_back_in_mid_start_stays_with_its_plan),
        IN_WORLD(true, withdrawn_version_that_is_never_healthy_is_reverted),
        IN_EACH(silent_host_is_not_healthy),
        IN_EACH(only_the_ends_of_a_switch_are_committed),
        IN_EACH(crash_log_is_not_searched),
        IN_EACH(wrong_bytes_are_no_start),
        IN_WORLD(true, outdated_report_takes_no_host_across_no_rollback),
        cmocka_unit_test(host_retries_without_a_failure_on_record),
        cmocka_unit_test(random_detail_changes_no_decision),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
