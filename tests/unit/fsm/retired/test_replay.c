/* Goal: the records of an entry decide its replay, also where the recorded logs have no such case, and damaged ones never fail it.
 * Method: replay single commands on a small cluster at the floor, with records that are written out here. */
#include "support/fsm_fixture.h"

#include "fsm/cluster/leadership.h"
#include "fsm/cluster/migration_internal.h"
#include "fsm/retired/retired.h"
#include "fsm/rollout/storage/storage.h"
#include "unit/fsm/retired/facts.h"

#define PLAN_P                                                                                               \
    "{\"plan_id\": \"p\", \"artifact\": {\"name\": \"app\", \"version\": \"2\", \"previous_version\": \"1\"}, \"publish\": true, \
\"stages\": [{\"stage_id\": \"a\", \"target\": {\"nodes\": [\"n1\"]}, \"gates\": [{\"kind\": \"time_soak\", \"seconds\": 60}]}, \
{\"stage_id\": \"b\", \"target\": {\"nodes\": [\"n2\"]}, \"gates\": [{\"kind\": \"manual\"}]}]}"
#define ROLLBACK_P                                                                                           \
    "{\"plan_id\": \"p\", \"strategy\": \"rollback\", \"reason\": \"bad\", \"pace\": \"staged\"}"

static struct field_pair as_rollback[] = {{"strategy", "rollback"}};

static int set_up(void **state)
{
    fixture_set_up(state);
    fixture_found(*state, LEVEL_FLOOR);
    assert_result(fixture_run(*state, "rollout.create", PLAN_P), RESULT_CREATED);
    return 0;
}

static struct store_meta *meta_of(struct fixture *self)
{
    return store_meta(fsm_store(self->fsm));
}

/* A record of the next entry, which continues the trail. @param field  may be NULL */
static struct audit_record *record_of(struct fixture *self, const char *event_name, const char *resource,
                                      struct field_pair *field)
{
    struct audit_record *record = arena_new(&self->arena, sizeof *record);
    uint8_t *hash = arena_new(&self->arena, DIGEST_BYTES);
    *record = (struct audit_record){
        .seq = meta_of(self)->audit_seq + 1,
        .index = meta_of(self)->index + 1,
        .term = 1,
        .timestamp = self->log->wall_ms,
        .event_name = event_name,
        .action = "act",
        .actor = "system",
        .reason = "as recorded",
        .resource_type = "any",
        .resource = resource,
        .fields = field,
        .field_count = field != NULL,
        .prev_hash = fixture_span_copy(self, span_of(meta_of(self)->audit_hash, DIGEST_BYTES)),
        .hash = span_of(hash, DIGEST_BYTES)};
    audit_hash(record, hash);
    return record;
}

static void reseal(struct audit_record *record)
{
    audit_hash(record, (uint8_t *)(uintptr_t)record->hash.data);
}

static struct result replay(struct fixture *self, const char *name, const char *body,
                            const struct audit_record *records, size_t count)
{
    struct error error = {0};
    struct result result;
    const uint64_t index = fixture_append_command(self->log, name, "oncall@example.com", "", body);
    if (retired_replay(self->fsm, &self->log->entries[index - 1], records, count, &result, &error) !=
        ERROR_OK)
        fail_msg("%s", error.message);
    assert_int_equal(meta_of(self)->index, index);
    return result;
}

/* A tick that did this under the old rules, and does nothing today. */
static void replay_recorded(struct fixture *self, const char *event_name, const char *resource,
                            struct field_pair *field)
{
    const struct audit_record *record = record_of(self, event_name, resource, field);
    assert_result(replay(self, "tick", "{}", record, 1), RESULT_OK);
    assert_int_equal(meta_of(self)->audit_seq, record->seq);
    assert_memory_equal(meta_of(self)->audit_hash, record->hash.data, DIGEST_BYTES);
}

static const char *fact(struct fixture *self, const char *name)
{
    json_t *all = facts_of(self->fsm);
    const char *value = fixture_copy(self, json_string_value(json_object_get(all, name)));
    json_decref(all);
    return value != NULL ? value : "absent";
}

static void recorded_brakes_are_carried_out(void **state)
{
    replay_recorded(*state, EVENT_KILLSWITCH_ACTIVATED, "DISABLE_NEW", NULL);
    assert_string_equal(fact(*state, "switch DISABLE_NEW"), "active");
    replay_recorded(*state, EVENT_ROLLOUT_PLAN_PAUSED, "p", NULL);
    assert_string_equal(fact(*state, "plan p"), "paused");
    replay_recorded(*state, EVENT_ROLLOUT_STAGE_HALTED, "p/a", NULL);
    assert_string_equal(fact(*state, "plan p"), "paused, halted");
    replay_recorded(*state, EVENT_ROLLOUT_RECOVERED, "p", as_rollback);
    assert_string_equal(fact(*state, "plan p"), "rolled_back");
}

static void a_pause_halts_a_plan_that_has_completed_today(void **state)
{
    replay_recorded(*state, EVENT_ROLLOUT_STAGE_PROMOTED, "p/a", &(struct field_pair){"stage_id", "a"});
    replay_recorded(*state, EVENT_ROLLOUT_STAGE_PROMOTED, "p/b", &(struct field_pair){"stage_id", "b"});
    assert_string_equal(fact(*state, "plan p"), "completed");
    replay_recorded(*state, EVENT_ROLLOUT_PLAN_PAUSED, "p", NULL);
    assert_string_equal(fact(*state, "plan p"), "completed, halted");
}

static void a_command_that_was_refused_then_is_left_out(void **state)
{
    struct audit_record *denied = record_of(*state, EVENT_ROLLOUT_RECOVERED, "p", as_rollback);
    denied->outcome = AUDIT_DENIED;
    reseal(denied);
    assert_result(replay(*state, "rollout.recover", ROLLBACK_P, denied, 1), RESULT_OK);
    assert_result(replay(*state, "rollout.pause", "{\"plan_id\": \"p\", \"reason\": \"wait\"}", denied, 0),
                  RESULT_OK);
    assert_string_equal(fact(*state, "plan p"), "active");
    assert_memory_equal(meta_of(*state)->audit_hash, denied->hash.data, DIGEST_BYTES);
}

static void an_unrecorded_promotion_waits_for_the_first_tick_afterwards(void **state)
{
    struct fixture *self = *state;
    assert_result(fixture_run(self, "rollout.node",
                              "{\"plan_id\": \"p\", \"node_id\": \"n1\", \"state\": \"activated\"}"),
                  RESULT_OK);
    self->log->wall_ms += 3600 * 1000;
    assert_result(replay(self, "tick", "{}", &(struct audit_record){0}, 0), RESULT_OK);
    assert_string_equal(fact(self, "stage p"), "a");
    assert_int_equal(meta_of(self)->time_ms, self->log->wall_ms);
    assert_result(fixture_run(self, "tick", "{}"), RESULT_OK);
    assert_string_equal(fact(self, "stage p"), "b");
}

static void a_change_that_is_refused_today_is_named(void **state)
{
    const struct audit_record *record = record_of(*state, EVENT_ROLLOUT_PLAN_RESUMED, "gone", NULL);
    const struct result result =
        replay(*state, "rollout.resume", "{\"plan_id\": \"gone\", \"reason\": \"go\"}", record, 1);
    assert_int_equal(result.code, RESULT_PLAN_NOT_FOUND);
    assert_int_equal(result.audit_seq, record->seq);
    assert_memory_equal(meta_of(*state)->audit_hash, record->hash.data, DIGEST_BYTES);
}

static void a_revert_counts_before_the_staged_wave_has_reached_its_host(void **state)
{
    assert_result(fixture_run(*state, "rollout.node",
                              "{\"plan_id\": \"p\", \"node_id\": \"n1\", \"state\": \"activated\"}"),
                  RESULT_OK);
    replay_recorded(*state, EVENT_ROLLOUT_STAGE_PROMOTED, "p/a", &(struct field_pair){"stage_id", "a"});
    assert_result(fixture_run(*state, "rollout.node",
                              "{\"plan_id\": \"p\", \"node_id\": \"n2\", \"state\": \"activated\"}"),
                  RESULT_OK);
    replay_recorded(*state, EVENT_ROLLOUT_RECOVERED, "p", as_rollback);
    assert_result(replay(*state, "rollout.node",
                         "{\"plan_id\": \"p\", \"node_id\": \"n2\", \"state\": \"revert_failed\"}",
                         record_of(*state, EVENT_ROLLOUT_NODE_REVERTED, "p/b", NULL), 1),
                  RESULT_OK);
    assert_string_equal(fact(*state, "revert p/n2"), "revert_failed");
}

static void a_changed_record_decides_nothing(void **state)
{
    const uint64_t seq = meta_of(*state)->audit_seq;
    struct audit_record *record = record_of(*state, EVENT_ROLLOUT_RECOVERED, "p", as_rollback);
    record->reason = "damaged";
    assert_result(replay(*state, "tick", "{}", record, 1), RESULT_OK);
    assert_string_equal(fact(*state, "plan p"), "active");
    assert_int_equal(meta_of(*state)->audit_seq, seq);

    record->outcome = AUDIT_DENIED;
    assert_result(replay(*state, "rollout.recover", ROLLBACK_P, record, 1), RESULT_OK);
    assert_string_equal(fact(*state, "plan p"), "rolled_back");
    assert_int_equal(fixture_count(*state, EVENT_ROLLOUT_RECOVERED, AUDIT_SUCCESS), 1);
}

static void a_rollback_behind_a_gap_is_carried_out_with_a_record_of_today(void **state)
{
    struct audit_record *record = record_of(*state, EVENT_ROLLOUT_RECOVERED, "p", as_rollback);
    record->seq += 5;
    reseal(record);
    assert_result(replay(*state, "tick", "{}", record, 1), RESULT_OK);
    assert_string_equal(fact(*state, "plan p"), "rolled_back");
    assert_int_equal(fixture_count(*state, EVENT_ROLLOUT_RECOVERED, AUDIT_SUCCESS), 1);
    assert_int_equal(meta_of(*state)->audit_seq, record->seq - 5);
}

/* Its host has the turn, and hasn't answered. */
static void begin_restart(struct fixture *self)
{
    assert_result(fixture_run(self, "host.report",
                              "{\"hosts\": [{\"host_id\": \"h1\", \"agent_version\": \"0.6.0\", "
                              "\"artifacts\": [{\"name\": \"web\", \"version\": \"1\"}]}]}"),
                  RESULT_OK);
    assert_result(fixture_run(self, "fleet.restart", "{\"artifact\": \"web\", \"reason\": \"a leak\"}"),
                  RESULT_CREATED);
    assert_result(fixture_run(self, "tick", "{}"), RESULT_OK);
}

static const char *turn_of_host(struct fixture *self)
{
    return host_read_artifact((struct reader){.store = fsm_store(self->fsm)}, "h1", "web", &self->arena)
        ->restart_id;
}

static void a_restart_that_had_completed_restarts_no_host_again(void **state)
{
    begin_restart(*state);
    assert_non_null(turn_of_host(*state));
    replay_recorded(*state, EVENT_FLEET_RESTART_COMPLETED, "web", &(struct field_pair){"restarted", "1"});
    assert_result(fixture_run(*state, "tick", "{}"), RESULT_OK);
    assert_string_equal(fact(*state, "restart web"), "completed");
    assert_null(turn_of_host(*state));
}

static void a_restart_that_had_failed_stays_stopped(void **state)
{
    begin_restart(*state);
    replay_recorded(*state, EVENT_FLEET_RESTART_FAILED, "web", NULL);
    assert_result(fixture_run(*state, "tick", "{}"), RESULT_OK);
    assert_string_equal(fact(*state, "restart web"), "stopped");
}

static void releases_are_paused_if_records_were_lost(void **state)
{
    struct fixture *self = *state;
    struct plan plan;
    assert_int_equal(retired_pause_releases(self->fsm, &(struct error){0}), ERROR_OK);
    struct view *view = view_open(self->fsm);
    assert_true(plan_read(view_reader(view), "p", &self->arena, &plan));
    view_close(view);
    assert_int_equal(plan.phase, PLAN_PAUSED);
}

static void a_member_of_an_old_level_is_added(void **state)
{
    struct fixture *self = *state;
    struct member member;
    assert_result(replay(self, "member.add",
                         "{\"node_id\": 7, \"name\": \"n7\", \"address\": \"127.0.0.1:7\", \"level\": 3}",
                         NULL, 0),
                  RESULT_OK);
    assert_true(member_find((struct reader){.store = fsm_store(self->fsm)}, "n7", &self->arena, &member));
}

static void a_migration_that_was_under_way_is_finished(void **state)
{
    struct fixture *self = *state;
    struct error error = {0};
    fixture_plant_record(self, store_key1('m', span_text("migration")), &migration_run_schema,
                         &(struct migration_run){.schema = 2});
    meta_of(self)->schema = 1;
    meta_of(self)->level = LEVEL_FLOOR - 1;
    assert_true(retired_is_state(self->fsm));
    assert_int_equal(retired_lift(self->fsm, &error), ERROR_OK);
    fixture_restart(self, true);
    assert_false(retired_is_state(self->fsm));
    assert_int_equal(meta_of(self)->level, LEVEL_FLOOR);
    assert_int_equal(meta_of(self)->schema, SCHEMA_FLOOR);
    assert_result(fixture_run(self, "tick", "{}"), RESULT_OK);
    assert_string_equal(fact(self, "plan p"), "active");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, fixture_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(recorded_brakes_are_carried_out),
        TEST(a_pause_halts_a_plan_that_has_completed_today),
        TEST(a_command_that_was_refused_then_is_left_out),
        TEST(an_unrecorded_promotion_waits_for_the_first_tick_afterwards),
        TEST(a_change_that_is_refused_today_is_named),
        TEST(a_revert_counts_before_the_staged_wave_has_reached_its_host),
        TEST(a_changed_record_decides_nothing),
        TEST(a_rollback_behind_a_gap_is_carried_out_with_a_record_of_today),
        TEST(a_restart_that_had_completed_restarts_no_host_again),
        TEST(a_restart_that_had_failed_stays_stopped),
        TEST(a_member_of_an_old_level_is_added),
        TEST(releases_are_paused_if_records_were_lost),
        TEST(a_migration_that_was_under_way_is_finished),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
