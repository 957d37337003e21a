/* What `undo` would take back, and that hosts do what it says. */
#include "support/fleet_fixture.h"

#include "fsm/attention/conditions.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/view/undo_view.h"

#define ALL "[{\"stage_id\": \"all\"}]"
#define CANARY                                                                                               \
    "[{\"stage_id\": \"canary\", \"target\": {\"labels\": {\"site\": \"lab\"}}, \"gates\": [{\"kind\": "     \
    "\"manual\"}]}, {\"stage_id\": \"all\"}]"
#define NOBODY "[{\"stage_id\": \"shop\", \"target\": {\"labels\": {\"site\": \"Shop\"}}}]"

/* Three hosts in the lab and five outside, all with version 1. */
static void start(struct fleet *fleet, struct fixture *fixture)
{
    char name[16];
    *fleet = (struct fleet){.fixture = fixture};
    for (unsigned i = 0; i < 8; i++) {
        snprintf(name, sizeof name, "h%u", i);
        struct fleet_host *host = fleet_add(fleet, name, "1");
        if (i < 3)
            snprintf(host->labels, sizeof host->labels, "\"site\": \"lab\"");
    }
    fleet_settle(fleet);
}

/* Publishes it, and lets hosts follow. @param name  the version, maybe with a letter behind it: another plan of it */
static void roll_out(struct fleet *fleet, const char *name, const char *previous, const char *stages)
{
    struct arena *arena = &fleet->fixture->arena;
    publish(fleet->fixture, arena_printf(arena, "p%s", name), arena_printf(arena, "%.1s", name), previous,
            stages);
    fleet_settle(fleet);
}

static void roll_back(struct fleet *fleet, const char *plan_id)
{
    act(fleet->fixture, plan_id, "rollout.recover", ROLLBACK);
}

static enum error_code look(const struct fleet *fleet, const char *version, json_t **out)
{
    struct error error = {0};
    struct view *view = view_open(fleet->fixture->fsm);
    const enum error_code code = view_undo(view, "web", version, out, &error);
    view_close(view);
    return code;
}

/* A member as text. */
static const char *undo_says(const struct fleet *fleet, const char *version, const char *path)
{
    json_t *json = NULL;
    assert_int_equal(look(fleet, version, &json), ERROR_OK);
    char *dump = json_dumps(json_at(json, path), JSON_ENCODE_ANY | JSON_COMPACT | JSON_SORT_KEYS);
    const char *text = fixture_copy(fleet->fixture, dump == NULL ? "missing" : dump);
    free(dump);
    json_decref(json);
    return text;
}

/* Takes back what it names, and compares what it had said with what hosts run then. */
static void undo(struct fleet *fleet, const char *version)
{
    json_t *json = NULL, *item;
    uint32_t hosts = 0;
    size_t i;
    assert_int_equal(look(fleet, version, &json), ERROR_OK);
    json_array_foreach(json_object_get(json, "plans"), i, item) roll_back(fleet, json_string_value(item));
    assert_true(i > 0);
    fleet_settle(fleet);
    json_array_foreach(json_object_get(json, "moves"), i, item)
    {
        const char *to = json_string_value(json_object_get(item, "to"));
        uint32_t said = 0;
        size_t other;
        json_t *move;
        json_array_foreach(json_object_get(json, "moves"), other, move) said +=
            strcmp(json_string_value(json_object_get(move, "to")), to) == 0
                ? (uint32_t)json_integer_value(json_object_get(move, "hosts"))
                : 0;
        assert_int_equal(fleet_on(fleet, to), said);
        hosts += (uint32_t)json_integer_value(json_object_get(item, "hosts"));
    }
    assert_int_equal(hosts, fleet->count);
    json_decref(json);
}

static void give_by_hand(struct fleet *fleet, struct fleet_host *host, const char *version)
{
    pass_time(fleet->fixture, 1000);
    snprintf(host->version, sizeof host->version, "%s", version);
    host->by_hand = true;
    fleet_settle(fleet);
}

/* Goal: it takes back what hosts run, not the newest plan; the next one goes a step further, and asks.
 * Method: three versions, of which the last reaches nobody. */
static void plan_without_hosts_is_left_out(void **state)
{
    struct fleet fleet;
    start(&fleet, *state);
    roll_out(&fleet, "2", "1", ALL);
    roll_out(&fleet, "3", "2", ALL);
    roll_out(&fleet, "4", "3", NOBODY);
    assert_string_equal(undo_says(&fleet, NULL, "effect"), "\"8 hosts go from 3 to 2\"");
    assert_string_equal(undo_says(&fleet, NULL, "question"), "null");
    undo(&fleet, NULL);
    assert_int_equal(fleet_on(&fleet, "2"), 8);
    assert_non_null(strstr(undo_says(&fleet, NULL, "question"), " took 3 back at "));
    assert_non_null(strstr(undo_says(&fleet, NULL, "question"), "Take back 2 as well?"));
    undo(&fleet, NULL);
    assert_int_equal(fleet_on(&fleet, "1"), 8);
    assert_string_equal(undo_says(&fleet, NULL, "plans"), "[]");
    assert_string_equal(undo_says(&fleet, NULL, "taken_back.0.version"), "\"2\"");
}

/* Goal: in a canary it asks which version is meant, and says where hosts go for each answer.
 * Method: 3 on three hosts, 2 on five. */
static void canary_is_a_question(void **state)
{
    struct fleet fleet;
    start(&fleet, *state);
    roll_out(&fleet, "2", "1", ALL);
    roll_out(&fleet, "3", "2", CANARY);
    assert_string_equal(undo_says(&fleet, NULL, "question"),
                        "\"3 on 3 hosts (plan p3), or 2 on 5 (plan p2)?\"");
    assert_string_equal(undo_says(&fleet, NULL, "choices.0.version"), "\"3\"");
    assert_string_equal(undo_says(&fleet, "2", "effect"), "\"5 hosts go from 2 to 1, 3 stay on 3\"");
    assert_string_equal(undo_says(&fleet, "3", "effect"), "\"3 hosts go from 3 to 2, 5 stay on 2\"");
    assert_string_equal(undo_says(&fleet, "3", "question"), "null");
    undo(&fleet, "3");
    assert_int_equal(fleet_on(&fleet, "2"), 8);
}

/* Goal: while hosts are on their way it names no plan, unless a version is given; silent hosts hold nothing up.
 * Method: a rollback that two hosts haven't heard of yet, one of which falls silent for good. */
static void way_back_is_awaited(void **state)
{
    struct fleet fleet;
    start(&fleet, *state);
    roll_out(&fleet, "2", "1", ALL);
    roll_out(&fleet, "3", "2", ALL);
    roll_back(&fleet, "p3");
    assert_string_equal(undo_says(&fleet, NULL, "plans"), "[]");
    assert_string_equal(undo_says(&fleet, NULL, "taken_back.0.goes_on"), "true");
    assert_string_equal(undo_says(&fleet, NULL, "taken_back.0.hosts_left"), "8");
    assert_string_equal(undo_says(&fleet, "2", "plans"), "[\"p2\"]");
    fleet.hosts[0].silent = true;
    fleet_settle(&fleet);
    assert_string_equal(undo_says(&fleet, NULL, "taken_back.0.hosts_left"), "1");
    assert_string_equal(undo_says(&fleet, NULL, "plans"), "[]");
    assert_result(run(*state, "host.silent", "{\"hosts\": [\"h0\"]}"), RESULT_OK);
    assert_string_equal(undo_says(&fleet, NULL, "plans"), "[\"p2\"]");
    assert_string_equal(undo_says(&fleet, NULL, "effect"), "\"7 hosts go from 2 to 1, 1 goes from 3 to 1\"");
    assert_non_null(
        strstr(undo_says(&fleet, NULL, "question"),
               "1 host hasn't answered that rollback; `--version 3` shows its progress. Take back 2"));
    assert_string_equal(undo_says(&fleet, "3", "taken_back.0.hosts_left"), "1");
}

/* Goal: hosts are awaited also if an older plan, and not the rollback, says where they go.
 * Method: the plan that is taken back names no version before it. */
static void way_to_an_older_plan_is_awaited(void **state)
{
    struct fleet fleet;
    start(&fleet, *state);
    roll_out(&fleet, "2", "1", ALL);
    roll_out(&fleet, "3", NULL, ALL);
    roll_back(&fleet, "p3");
    while (next_deadline(*state) == FSM_DEADLINE_SWEEP)
        tick(*state);
    assert_string_equal(undo_says(&fleet, NULL, "taken_back.0.goes_on"), "true");
    fleet_settle(&fleet);
    assert_int_equal(fleet_on(&fleet, "2"), 8);
    assert_string_equal(undo_says(&fleet, NULL, "plans"), "[\"p2\"]");
}

/* Goal: a host that was away during a rollback, and that a newer plan has now, holds nothing up.
 * Method: 4 comes before anybody knows that the host is silent. */
static void newer_plan_ends_the_way_back(void **state)
{
    struct fleet fleet;
    start(&fleet, *state);
    roll_out(&fleet, "3", "1", ALL);
    fleet.hosts[0].silent = true;
    roll_back(&fleet, "p3");
    fleet_settle(&fleet);
    assert_string_equal(undo_says(&fleet, NULL, "plans"), "[]");
    roll_out(&fleet, "4", "1", "[{\"max_parallel\": 8}]");
    assert_string_equal(undo_says(&fleet, NULL, "plans"), "[\"p4\"]");
    assert_string_equal(undo_says(&fleet, NULL, "question"), "null");
}

/* Goal: what was taken back, and is on a host by hand, goes back again without a question.
 * Method: one host of eight. */
static void version_that_is_back_by_hand(void **state)
{
    struct fleet fleet;
    start(&fleet, *state);
    roll_out(&fleet, "2", "1", ALL);
    roll_out(&fleet, "3", "2", ALL);
    undo(&fleet, NULL);
    give_by_hand(&fleet, &fleet.hosts[4], "3");
    assert_string_equal(undo_says(&fleet, NULL, "effect"), "\"1 host goes from 3 to 2, 7 stay on 2\"");
    assert_string_equal(undo_says(&fleet, NULL, "question"), "null");
    assert_string_equal(undo_says(&fleet, NULL, "plans"), "[\"p3\"]");
}

/* Goal: that is so wherever it was put back, also on a host that only an older plan of the version may have.
 * Method: neither plan had come to it, and the newer one names another host. */
static void version_by_hand_where_no_plan_had_come(void **state)
{
    struct fleet fleet;
    start(&fleet, *state);
    roll_out(&fleet, "2", "1", CANARY);
    roll_out(&fleet, "2b", "1", "[{\"stage_id\": \"one\", \"target\": {\"nodes\": [\"h0\"]}}]");
    undo(&fleet, NULL);
    give_by_hand(&fleet, &fleet.hosts[7], "2");
    assert_string_equal(undo_says(&fleet, NULL, "effect"), "\"1 host goes from 2 to 1, 7 stay on 1\"");
    undo(&fleet, NULL);
    assert_int_equal(fleet_on(&fleet, "1"), 8);
}

/* Goal: a version that a rollback had let stay ends when it is taken back after all, and what older plans were told before
 * counts no more.
 * Method: an older plan was retried in between. */
static void version_that_was_to_stay(void **state)
{
    struct fleet fleet;
    start(&fleet, *state);
    roll_out(&fleet, "2", "1", ALL);
    roll_out(&fleet, "3", "1", ALL);
    act(*state, "p3", "rollout.recover", ROLLBACK ", \"policy\": \"keep\"");
    act(*state, "p2", "rollout.recover", RETRY);
    fleet_settle(&fleet);
    assert_string_equal(undo_says(&fleet, "3", "effect"), "\"8 hosts go from 3 to 1\"");
    undo(&fleet, "3");
}

/* Goal: a host that won't go where it should is said to stay.
 * Method: on its way back it ended with a version that no plan knows, and other hosts are on a newer one. The wall clock is an
 * hour ahead of the state's time. */
static void host_that_refused_before_stays(void **state)
{
    struct fleet fleet;
    start(&fleet, *state);
    assert_result(run(*state, "clock.set", "{\"ahead_ms\": -3600000}"), RESULT_OK);
    roll_out(&fleet, "2", "1", ALL);
    roll_back(&fleet, "p2");
    fleet_settle(&fleet);
    fleet_die(&fleet, &fleet.hosts[7], "0");
    fleet_settle(&fleet);
    roll_out(&fleet, "3", "1", CANARY);
    assert_string_equal(undo_says(&fleet, "3", "effect"),
                        "\"3 hosts go from 3 to 1, 4 stay on 1, 1 stays on 0\"");
    undo(&fleet, "3");
}

/* Goal: a host isn't said to go to a plan that won't offer it anything.
 * Method: it missed the deadline of the newest one, and waits for its turn there; the one before never came to it. */
static void late_host_gets_no_turn(void **state)
{
    struct fleet fleet;
    start(&fleet, *state);
    roll_out(&fleet, "2", "1", ALL);
    fleet.hosts[0].silent = true;
    assert_result(run(*state, "host.silent", "{\"hosts\": [\"h0\"]}"), RESULT_OK);
    roll_out(&fleet, "3", "2", "[{\"gates\": [{\"kind\": \"manual\"}]}]");
    roll_out(&fleet, "4", "3", "[{\"deadline_seconds\": 5, \"gates\": [{\"kind\": \"manual\"}]}]");
    fleet_prove(&fleet);
    fleet.hosts[0].silent = false;
    fleet_settle(&fleet);
    assert_string_equal(undo_says(&fleet, "2", "effect"), "\"1 host goes from 2 to 1, 7 stay on 4\"");
    undo(&fleet, "2");
}

/* Goal: where a host gave up going back, it asks whether that one is meant. A rollback of both versions moves it.
 * Method: the version before comes up on none but seven. */
static void host_that_gave_up_going_back(void **state)
{
    struct fleet fleet;
    start(&fleet, *state);
    roll_out(&fleet, "2", "1", ALL);
    roll_out(&fleet, "3", "2", ALL);
    roll_back(&fleet, "p3");
    fleet.hosts[0].silent = true;
    fleet_settle(&fleet);
    fleet.hosts[0].silent = false;
    fleet.broken = "2";
    fleet_settle(&fleet);
    assert_int_equal(fleet_on(&fleet, "3"), 1);
    assert_non_null(
        strstr(undo_says(&fleet, NULL, "question"), ". 3 on 1 host (plan p3), or 2 on 7 (plan p2)?"));
    assert_string_equal(undo_says(&fleet, "3", "effect"), "\"1 host goes from 3 to 2, 7 stay on 2\"");
    assert_string_equal(undo_says(&fleet, "2", "effect"), "\"7 hosts go from 2 to 1, 1 goes from 3 to 1\"");
    undo(&fleet, "2");
}

static bool may_advise_undo(const struct fleet *fleet, const char *plan_id)
{
    struct plan plan;
    SCOPED_ARENA(arena, PLAN_ARENA_BYTES);
    struct view *view = view_open(fleet->fixture->fsm);
    assert_true(plan_read(view_reader(view), plan_id, &arena, &plan));
    const bool may = release_may_advise_undo(view, &plan, 0, &arena);
    view_close(view);
    return may;
}

static void undo_of_a_way_back_is_not_advised(void **state)
{
    struct fleet fleet;
    start(&fleet, *state);
    roll_out(&fleet, "2", "1", ALL);
    assert_true(may_advise_undo(&fleet, "p2"));
    roll_out(&fleet, "3", "2", ALL);
    assert_false(may_advise_undo(&fleet, "p2"));
}

/* Goal: hosts that gave up going back are asked again, also if an older plan says where they go.
 * Method: two versions are taken back while the one before both doesn't come up. */
static void way_back_is_offered_again(void **state)
{
    struct fleet fleet;
    start(&fleet, *state);
    roll_out(&fleet, "2", "1", ALL);
    roll_out(&fleet, "3", "2", ALL);
    act(*state, "p2", "rollout.recover", ROLLBACK ", \"despite_way_back\": true");
    fleet.broken = "1";
    roll_back(&fleet, "p3");
    fleet_settle(&fleet);
    assert_int_equal(fleet_on(&fleet, "3"), 8);
    fleet.broken = NULL;
    fleet_settle(&fleet);
    assert_int_equal(fleet_on(&fleet, "3"), 8);
    undo(&fleet, NULL);
    assert_int_equal(fleet_on(&fleet, "1"), 8);
}

/* Goal: all plans of a version go together, the newest first.
 * Method: a version that was published twice, the second time for the lab only. */
static void version_that_two_plans_brought(void **state)
{
    struct fleet fleet;
    start(&fleet, *state);
    roll_out(&fleet, "2", "1", ALL);
    roll_out(&fleet, "2b", "1", CANARY);
    assert_string_equal(undo_says(&fleet, NULL, "plans"), "[\"p2b\",\"p2\"]");
    undo(&fleet, NULL);
    assert_int_equal(fleet_on(&fleet, "1"), 8);
}

/* Goal: a way back that was rolled out as a new plan doesn't lead in a circle.
 * Method: 3 is taken back; then 2 comes again, and names 3 as the version before. */
static void round_trip_ends_before_both(void **state)
{
    struct fleet fleet;
    start(&fleet, *state);
    roll_out(&fleet, "2", "1", ALL);
    roll_out(&fleet, "3", "2", ALL);
    undo(&fleet, NULL);
    roll_out(&fleet, "2b", "3", ALL);
    assert_string_equal(undo_says(&fleet, NULL, "question"), "null");
    assert_string_equal(undo_says(&fleet, NULL, "plans"), "[\"p2b\",\"p2\"]");
    undo(&fleet, NULL);
    assert_int_equal(fleet_on(&fleet, "1"), 8);
}

/* Goal: it refuses where no host can go anywhere, and where a version was never brought.
 * Method: a plan that doesn't say what came before, for a host that had its version already. */
static void no_way_back_is_refused(void **state)
{
    struct fleet fleet = {.fixture = *state};
    (void)fleet_add(&fleet, "h0", "2");
    fleet_settle(&fleet);
    roll_out(&fleet, "2", NULL, ALL);
    assert_non_null(strstr(undo_says(&fleet, NULL, "refused"), "no host can leave 2"));
    assert_string_equal(undo_says(&fleet, "7", "refused"),
                        "\"none of the recent releases has brought 7; older ones can't be rolled back\"");
}

/* Goal: a version that hosts refuse, or still install, is asked about as if it ran somewhere.
 * Method: one that comes up nowhere. */
static void version_that_runs_nowhere_yet(void **state)
{
    struct fleet fleet;
    start(&fleet, *state);
    roll_out(&fleet, "2", "1", ALL);
    fleet.broken = "3";
    roll_out(&fleet, "3", "2", CANARY);
    assert_string_equal(undo_says(&fleet, NULL, "question"),
                        "\"3 on 0 hosts, and offered to 3 (plan p3), or 2 on 8 (plan p2)?\"");
    undo(&fleet, "3");
    assert_int_equal(fleet_on(&fleet, "2"), 8);
}

/* Goal: where nothing is known of hosts, it says so, and the newest plan is meant.
 * Method: no host; a plan whose nodes report by themselves. */
static void without_agents_there_is_no_answer(void **state)
{
    struct fleet fleet = {.fixture = *state};
    json_t *json = NULL;
    assert_int_equal(look(&fleet, NULL, &json), ERROR_NOT_FOUND);
    roll_out(&fleet, "2", "1", ALL);
    assert_result(
        run(*state, "rollout.node", "{\"plan_id\": \"p2\", \"node_id\": \"n\", \"state\": \"activated\"}"),
        RESULT_OK);
    assert_int_equal(look(&fleet, NULL, &json), ERROR_NOT_FOUND);
}

/* Goal: a host whose record can't be read ends the answer, and nothing else.
 * Method: it runs a version that no plan brought, so that it is looked at last. */
static void damaged_host_is_told(void **state)
{
    struct fleet fleet;
    json_t *json = NULL;
    start(&fleet, *state);
    roll_out(&fleet, "2", "1", CANARY);
    put_raw(*state, store_key1('h', span_text("h7")), span_text("no record"));
    assert_int_equal(look(&fleet, NULL, &json), ERROR_CORRUPT);
}

/* --- with a destination, or with labels --- */

#define LAB    "[{\"target\": {\"labels\": {\"site\": \"lab\"}}}]"
#define H7     "[{\"target\": {\"nodes\": [\"h7\"]}}]"
#define STAGED ROLLBACK ", \"pace\": \"staged\""

static void expect_part(const struct fleet *fleet, const char *to, const char *labels, const char *path,
                        const char *part)
{
    json_t *json = NULL;
    struct view *view = view_open(fleet->fixture->fsm);
    assert_int_equal(view_undo_with(view, "web", &(struct undo_request){.to = to, .labels = labels}, &json,
                                    &(struct error){0}),
                     ERROR_OK);
    view_close(view);
    char *dump = json_dumps(json_at(json, path), JSON_ENCODE_ANY | JSON_COMPACT);
    if (dump == NULL || strstr(dump, part) == NULL)
        fail_msg("%s lacks %s: %s", path, part, json_dumps(json, 0));
    free(dump);
    json_decref(json);
}

/* Goal: hosts skip the versions in between, those on the newest go first, and a repeat takes nothing more back. */
static void destination_is_reached_with_one_switch(void **state)
{
    struct fleet fleet;
    start(&fleet, *state);
    roll_out(&fleet, "2", "1", ALL);
    roll_out(&fleet, "3", "2", "[{\"max_parallel\": 2}]");
    roll_out(&fleet, "4", "3", "[{\"target\": {\"nodes\": [\"h7\"]}, \"max_parallel\": 2}]");
    expect_part(&fleet, "2", NULL, "plans", "[\"p4\",\"p3\"]");
    expect_part(&fleet, "2", NULL, "effect", "\"1 host goes from 4 to 2, 7 go from 3 to 2\"");
    expect_part(&fleet, "2", NULL, "if_staged", "one host first, then 2 hosts at a time");
    expect_part(&fleet, "1", NULL, "plans", "[\"p4\",\"p3\",\"p2\"]");
    expect_part(&fleet, "9", NULL, "refused", "has brought 9");
    act(*state, "p4", "rollout.recover", STAGED ", \"with_plans\": [\"p3\"]");
    expect_part(&fleet, "2", NULL, "plans", "[]");
    expect_part(&fleet, "1", NULL, "effect", "\"1 host goes from 4 to 1, 7 go from 3 to 1\"");
    tick(*state);
    for (uint32_t i = 0; i < fleet.count; i++)
        assert_int_equal(fleet_sync(&fleet, &fleet.hosts[i]), i == 7);
    assert_string_equal(fleet.hosts[7].version, "2");
    fleet_settle(&fleet);
    assert_int_equal(fleet_on(&fleet, "2"), 8);
    expect_part(&fleet, "2", NULL, "plans", "[]");
    expect_part(&fleet, "2", NULL, "refused", "null");
    expect_part(&fleet, NULL, NULL, "question", "Take back 2 as well?");
    expect_part(&fleet, "3", NULL, "refused", "3 was withdrawn");
}

static void stalled_rollback_gets_another_destination(void **state)
{
    struct fleet fleet;
    start(&fleet, *state);
    roll_out(&fleet, "2", "1", ALL);
    roll_out(&fleet, "3", "2", ALL);
    fleet.broken = "2";
    act(*state, "p3", "rollout.recover", STAGED);
    fleet_settle(&fleet);
    expect_part(&fleet, NULL, NULL, "plans", "[]");
    expect_part(&fleet, "1", NULL, "effect", "\"8 hosts go from 3 to 1\"");
    expect_part(&fleet, "1", NULL, "pace", "staged");
    act(*state, "p3", "rollout.recover", STAGED ", \"with_plans\": [\"p2\"]");
    fleet_settle(&fleet);
    assert_int_equal(fleet_on(&fleet, "1"), 8);
}

/* Goal: no host outside the labels moves, and none goes to another version than the one that was named. */
static void labels_and_destination_are_kept_or_refused(void **state)
{
    struct fleet fleet;
    start(&fleet, *state);
    roll_out(&fleet, "2", "1", ALL);
    expect_part(&fleet, NULL, "site=lab", "refused", "release p2 is for all hosts");
    expect_part(&fleet, NULL, "site=lab", "plans", "[]");
    roll_out(&fleet, "3", NULL, LAB);
    roll_out(&fleet, "4", NULL, LAB);
    roll_out(&fleet, "4b", NULL, H7);
    expect_part(&fleet, NULL, "site=lab", "plans", "[\"p4\"]");
    expect_part(&fleet, NULL, "site=lab", "question", "null");
    expect_part(&fleet, "3", NULL, "refused", "would end up on 2, not on 3");
    expect_part(&fleet, "3", "site=lab", "effect", "\"3 hosts go from 4 to 3\"");
    roll_back(&fleet, "p4");
    fleet_settle(&fleet);
    roll_out(&fleet, "5", NULL, H7);
    expect_part(&fleet, NULL, "site=lab", "question", "Take back 3 as well?");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_set_up_founded, fixture_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(destination_is_reached_with_one_switch),
        TEST(stalled_rollback_gets_another_destination),
        TEST(labels_and_destination_are_kept_or_refused),
        TEST(plan_without_hosts_is_left_out),
        TEST(canary_is_a_question),
        TEST(way_back_is_awaited),
        TEST(way_to_an_older_plan_is_awaited),
        TEST(newer_plan_ends_the_way_back),
        TEST(version_that_is_back_by_hand),
        TEST(version_by_hand_where_no_plan_had_come),
        TEST(version_that_was_to_stay),
        TEST(host_that_refused_before_stays),
        TEST(late_host_gets_no_turn),
        TEST(host_that_gave_up_going_back),
        TEST(undo_of_a_way_back_is_not_advised),
        TEST(way_back_is_offered_again),
        TEST(version_that_two_plans_brought),
        TEST(round_trip_ends_before_both),
        TEST(no_way_back_is_refused),
        TEST(version_that_runs_nowhere_yet),
        TEST(without_agents_there_is_no_answer),
        TEST(damaged_host_is_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
