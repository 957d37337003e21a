/* Roles for parts: what a limit covers, and what each command touches. */
#include "support/access_fixture.h"

#include "fsm/fleet/host.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/offers.h"

static bool covers_rollout(const char *limit, const char *artifact, const char *env, const char *region)
{
    const struct field_pair labels[] = {{"env", env}, {"region", region}};
    return limits_cover_rollout(&(struct limits){&limit, 1}, artifact, labels,
                                (env != NULL) + (size_t)(region != NULL));
}

static void limits_cover_what_they_name(void **state)
{
    const char *texts[] = {"flag:checkout-*", "flag:search-b", "rollout:search-c"};
    const struct limits flags = {texts, 3};
    (void)state;
    assert_true(covers_rollout("rollout:checkout", "checkout", NULL, NULL));
    assert_false(covers_rollout("rollout:checkout", "checkout-api", NULL, NULL));
    assert_false(covers_rollout("rollout:checkout", "check", NULL, NULL));
    assert_true(covers_rollout("rollout:checkout*", "checkout-api", NULL, NULL));
    assert_false(covers_rollout("flag:*", "checkout", NULL, NULL));
    assert_true(covers_rollout("rollout:*@env=staging", "a", "staging", NULL));
    assert_true(covers_rollout("rollout:*@env=staging", "a", "staging", "eu"));
    assert_false(covers_rollout("rollout:*@env=staging", "a", NULL, NULL));
    assert_false(covers_rollout("rollout:*@env=staging", "a", "staging2", NULL));
    assert_false(covers_rollout("rollout:*@env=staging", "a", "prod", "staging"));
    assert_false(covers_rollout("rollout:a@env=prod,region=eu", "a", "prod", NULL));
    assert_true(covers_rollout("rollout:a@region=eu,env=prod", "a", "prod", "eu"));
    assert_true(limits_cover_flag(&flags, "checkout-new-cart") && limits_cover_flag(&flags, "search-b"));
    assert_false(limits_cover_flag(&flags, "search-c") || limits_cover_flag(&flags, "checkout"));
    assert_true(limits_cover_prefix(&flags, "checkout-") && limits_cover_prefix(&flags, "checkout-cart-"));
    assert_false(limits_cover_prefix(&flags, "checkout") || limits_cover_prefix(&flags, "search-b") ||
                 limits_cover_prefix(&flags, ""));
}

static void a_limit_that_could_be_misread_is_refused(void **state)
{
    static const char *const wrong[] = {
        "checkout",       "rollout:",        "flag:",           "rollout:@env=a",
        "flag:*-cart",    "rollout:a,b",     "rollout:a@",      "rollout:a@env",
        "rollout:a@env=", "rollout:a@=prod", "rollout:a@env=*", "rollout:a@env=a,"};
    struct fixture *fixture = *state;
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        assert_result(access_assign(fixture, "bob", "operator", access_json(fixture, "'%s'", wrong[i])),
                      RESULT_INVALID);
    assert_result(access_assign(fixture, "bob", "admin", "'flag:a'"), RESULT_INVALID);
    assert_result(access_assign(fixture, "bob", "client", "'rollout:a'"), RESULT_INVALID);
    assert_int_equal(store_meta(fsm_store(fixture->fsm))->role_holder_count, 1);
}

/* Goal: no command is forgotten, neither now nor when one is added. */
static void each_command_of_such_roles_says_what_it_touches(void **state)
{
    const struct command_type *type;
    (void)state;
    for (uint32_t at = 0; (type = command_at(at)) != NULL; at++)
        if ((type->touches != TOUCHES_UNSTATED) != roles_have_for_parts(ROLES_OF_PARTS, type->permission))
            fail_msg("%s needs `touches` in its row exactly if a limited role can send it", type->name);
}

#define PLAN(id, more)                                                                                       \
    "{'plan_id': '" id "', 'artifact': {'name': '@', 'version': '2', 'previous_version': '1'}, " more "}"
#define FLAG            "{'key': '@-a', 'type': 'integer', 'default': 1, 'safe': 0}"
#define OF_PLAN(more)   "{'plan_id': '@-1', " more "'reason': 'r'}"
#define OF_SWITCH(more) "{'name': '@', " more "'reason': 'r'}"

/* @ stands for the team. In an order in which each finds what it is about. */
static const char *const team_commands[][2] = {
    {"host.run", "{'host_id': 'h', 'artifact': '@', 'command': 'c', 'reason': 'r'}"},
    {"host.cancel_run", "{'host_id': 'h', 'artifact': '@', 'reason': 'r'}"},
    {"host.stop", "{'host_id': 'h', 'artifact': '@', 'reason': 'r'}"},
    {"host.start", "{'host_id': 'h', 'artifact': '@', 'reason': 'r'}"},
    {"flag.define", FLAG},
    {"flags.import",
     "{'flags': [{'key': '@-c', 'type': 'integer', 'default': 1, 'definition': {}}], 'reason': 'r'}"},
    {"flag.set", "{'key': '@-a', 'value': 2, 'reason': 'r'}"},
    {"flags.set",
     "{'changes': [{'key': 'checkout-a', 'value': 3}, {'key': '@-b', 'value': 3}], 'reason': 'r'}"},
    {"flag.unset", "{'key': '@-a', 'reason': 'r'}"},
    {"switch.define", OF_SWITCH("'prefix': '@-', ")},
    {"switch.activate", OF_SWITCH("")},
    {"switch.activate_local", OF_SWITCH("'act_id': 'a', 'actor': 'bob', 'at': '2026-01-01T00:00:00Z', ")},
    {"switch.ask_reset", OF_SWITCH("'root_cause': 'c', 'approver': 'ann', ")},
    {"switch.approve_reset", "{'name': '@'}"},
    {"switch.reset", OF_SWITCH("'root_cause': 'c', 'approver': 'ann', ")},
    {"flag.delete", "{'key': '@-a', 'reason': 'r'}"},
    {"rollout.create", PLAN("@-1", "'stages': [{'stage_id': 'all', 'gates': [{'kind': 'manual'}]}]")},
    {"rollout.publish", OF_PLAN("")},
    {"rollout.pause", OF_PLAN("")},
    {"rollout.resume", OF_PLAN("")},
    {"monitor.stop", OF_PLAN("")},
    {"monitor.acknowledge", OF_PLAN("")},
    {"rollout.halt_by_alert", OF_PLAN("")},
    {"rollout.halt", OF_PLAN("")},
    {"rollout.gate.approve", OF_PLAN("'stage_id': 'all', ")},
    {"rollout.recover", OF_PLAN("'strategy': 'retry', ")},
    {"rollback.execute", "{'target': 'rollout_plan', 'resource': '@-1', 'reason': 'r'}"},
    {"rollback.execute", "{'target': 'rollout_stage', 'resource': '@-1/all', 'reason': 'r'}"},
    {"rollout.cancel", OF_PLAN("")},
    {"rollout.delete", OF_PLAN("")},
    {"fleet.restart", "{'artifact': '@', 'reason': 'r'}"},
};

static const char *of_team(struct fixture *fixture, const char *text, const char *team)
{
    const char *mark = strchr(text, '@');
    return mark == NULL ? text
                        : arena_printf(&fixture->arena, "%.*s%s%s", (int)(mark - text), text, team,
                                       of_team(fixture, mark + 1, team));
}

/* Goal: a limited name is refused every command about another team's things, and none about its own.
 * Method: bob tries each for both teams; ann then does it for the other team, so that the next one finds its thing. */
static void each_command_is_judged_by_what_it_touches(void **state)
{
    struct fixture *fixture = *state;
    access_assign(fixture, "bob", "operator", "'rollout:checkout', 'flag:checkout-*'");
    access_assign(fixture, "bob", "approver", "'rollout:checkout'");
    for (size_t i = 0; i < sizeof team_commands / sizeof team_commands[0]; i++) {
        const char *name = team_commands[i][0], *others = of_team(fixture, team_commands[i][1], "search");
        if (access_run(fixture, name, "bob", 0, others).code != RESULT_FORBIDDEN)
            fail_msg("%s wasn't refused: %s", name, fixture_json_text(fixture->results[0].body));
        if (access_run(fixture, name, "bob", 0, of_team(fixture, team_commands[i][1], "checkout")).code ==
            RESULT_FORBIDDEN)
            fail_msg("%s was refused: %s", name, fixture_json_text(fixture->results[0].body));
        access_run(fixture, name, "ann", 0, others);
    }
}

static void what_is_no_part_is_covered_by_no_limit(void **state)
{
    static const char *const commands[][2] = {
        {"host.remove", "{'host_id': 'web-1', 'reason': 'r'}"},
        {"fleet.adopt", "{'cluster_id': '0123456789abcdef0123456789abcdef', 'reason': 'r'}"},
        {"break_glass.acknowledge", "{'principal': 'eve'}"},
        {"level.raise", "{'level': 8, 'reason': 'r'}"},
        {"rollback.execute", "{'target': 'relay_deadletter', 'resource': 'web-1/a', 'reason': 'r'}"},
        {"role.assign", "{'principal': 'bob', 'role': 'operator', 'reason': 'r'}"},
    };
    struct fixture *fixture = *state;
    access_assign(fixture, "bob", "operator", "'rollout:*', 'flag:*'");
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++)
        assert_result(access_run(fixture, commands[i][0], "bob", 0, commands[i][1]), RESULT_FORBIDDEN);
}

static struct result create(struct fixture *fixture, const char *artifact, const char *more)
{
    return access_run(
        fixture, "rollout.create", "bob", 0,
        access_json(fixture, "{'artifact': {'name': '%s', 'version': '2'}, %s}", artifact, more));
}

#define STAGING "{'stage_id': 'first', 'target': {'labels': {'env': 'staging'}}}"

static void refusals_say_what_is_beyond(void **state)
{
    struct fixture *fixture = *state;
    assert_refusal(fixture, create(fixture, "a", "'stages': [{}]"), RESULT_FORBIDDEN,
                   "bob may not change rollouts: that takes an operator or admin. ann can give the role: "
                   "autonomy rbac assign");
    access_assign(fixture, "bob", "operator", "'rollout:checkout'");
    assert_refusal(fixture, create(fixture, "search", "'stages': [{}]"), RESULT_FORBIDDEN,
                   "bob may roll out checkout only, and this plan is for search");
    access_assign(fixture, "bob", "operator", "'rollout:*@env=staging'"); /* in place of the one before */
    assert_refusal(
        fixture,
        create(fixture, "checkout",
               "'stages': [" STAGING ", {'stage_id': 'canary', 'target': {'percent': 5}}]"),
        RESULT_FORBIDDEN,
        "bob may roll out to hosts with env=staging only, and the stage canary goes to 5% of all hosts");
    assert_result(create(fixture, "search", "'stages': [{'target': {'nodes': ['web-1']}}]"),
                  RESULT_FORBIDDEN);
    assert_result(create(fixture, "search", "'stages': [" STAGING "]"), RESULT_CREATED);
    access_assign(fixture, "bob", "operator", "");
    assert_result(create(fixture, "checkout", "'stages': [{}]"), RESULT_CREATED);
    access_assign(fixture, "bob", "operator", "'flag:a'");
    assert_result(create(fixture, "checkout", "'stages': [{}]"), RESULT_FORBIDDEN);
    access_unassign(fixture, "bob", "operator");
    assert_int_equal(store_meta(fsm_store(fixture->fsm))->role_holder_count, 1);
}

/* Goal: nobody gets at other teams' flags by a detour.
 * Method: through a monitor's switch, through DISABLE_NEW as a flag, and by narrowing a switch of others. */
static void kill_switches_touch_their_flags(void **state)
{
    struct fixture *fixture = *state;
    access_assign(fixture, "bob", "operator", "'rollout:checkout', 'flag:checkout-*', 'flag:D*'");
    assert_result(create(fixture, "checkout", "'stages': [{}], 'monitor': {}"), RESULT_FORBIDDEN);
    assert_result(create(fixture, "checkout", "'stages': [{}], 'monitor': {'switch': 'none'}"),
                  RESULT_CREATED);
    assert_result(
        access_run(fixture, "switch.define", "ann", 0, "{'name': 'checkout', 'prefix': 'c', 'reason': 'r'}"),
        RESULT_CREATED);
    assert_result(create(fixture, "checkout", "'stages': [{}], 'monitor': {}"), RESULT_CREATED);
    assert_result(create(fixture, "checkout", "'stages': [{}], 'monitor': {'switch': 'DISABLE_NEW'}"),
                  RESULT_FORBIDDEN);
    assert_result(
        access_run(fixture, "flag.set", "bob", 0, "{'key': 'DISABLE_NEW', 'value': 1, 'reason': 'r'}"),
        RESULT_FORBIDDEN);
    assert_result(access_run(fixture, "switch.define", "bob", 0,
                             "{'name': 'checkout', 'prefix': 'checkout-', 'reason': 'r'}"),
                  RESULT_FORBIDDEN);
    assert_result(
        access_run(fixture, "switch.define", "bob", 0, "{'name': 'mine', 'all': true, 'reason': 'r'}"),
        RESULT_FORBIDDEN);
}

static void monitors_keep_their_switches(void **state)
{
    static const char search[] = "{'name': 'search', 'prefix': 'checkout-', 'reason': 'r'}";
    struct fixture *fixture = *state;
    access_assign(fixture, "bob", "operator", "");
    create(fixture, "search", "'publish': true, 'stages': [{}]");
    access_assign(fixture, "bob", "operator", "'rollout:checkout', 'flag:checkout-*'");
    assert_result(access_run(fixture, "switch.define", "bob", 0, search), RESULT_FORBIDDEN);
    assert_result(access_run(fixture, "switch.define", "ann", 0, search), RESULT_CREATED);
    assert_result(access_run(fixture, "switch.delete", "bob", 0, "{'name': 'search', 'reason': 'r'}"),
                  RESULT_FORBIDDEN);
}

static void publish_to(struct fixture *fixture, const char *plan_id, const char *env, const char *version)
{
    assert_result(
        access_run(
            fixture, "rollout.create", "ann", 0,
            access_json(fixture,
                        "{'plan_id': '%s', 'artifact': {'name': 'a', 'version': '%s', 'url': 'https://%s'}, "
                        "'publish': true, 'stages': [{'target': {'labels': {'env': '%s'}}}]}",
                        plan_id, version, env, env)),
        RESULT_CREATED);
}

/* Goal: plans for staging choose no file for production, and don't push its plan out of sight however many there are. */
static void plans_for_other_hosts_leave_a_host_alone(void **state)
{
    struct fixture *fixture = *state;
    struct field_pair label = {"env", "prod"};
    const struct host host = {.host_id = "web-1", .labels = &label, .label_count = 1};
    const char *plan_ids[PLAN_STARTED_MAX];
    publish_to(fixture, "prod", "prod", "1");
    for (uint32_t i = 1; i <= 2 * PLAN_SIBLINGS_MAX; i++)
        publish_to(fixture, access_json(fixture, "s%u", i), "staging", access_json(fixture, "%u", i));
    struct view *view = view_open(fixture->fsm);
    assert_string_equal(plan_artifact_of(view_reader(view), &host, "a", "1", &fixture->arena)->url,
                        "https://prod");
    assert_int_equal(plan_started(view_reader(view), "a", &fixture->arena, PLAN_STARTED_MAX, plan_ids),
                     PLAN_SIBLINGS_MAX);
    assert_string_equal(plan_ids[0], "s128");
    assert_string_equal(plan_ids[PLAN_SIBLINGS_MAX - 1], "prod");
    view_close(view);
}

static struct result break_glass(struct fixture *fixture, const char *who)
{
    return access_run(fixture, "break_glass.begin", who, 0, "{'reason': 'checkout is down, nobody answers'}");
}

/* From level 8 on, break-glass always needs the role. */
static void the_first_responder_ends_break_glass_for_all_others(void **state)
{
    struct fixture *fixture = *state;
    access_assign(fixture, "ann", "admin", "");
    access_assign(fixture, "bob", "viewer", "");
    access_assign(fixture, "prometheus", "scraper", "");
    assert_result(break_glass(fixture, "prometheus"), RESULT_FORBIDDEN);
    assert_result(break_glass(fixture, "bob"), RESULT_CREATED);
    assert_result(create(fixture, "search", "'stages': [{}]"), RESULT_CREATED); /* beyond the role */
    access_assign(fixture, "carol", "responder", "");
    assert_result(break_glass(fixture, "bob"), RESULT_FORBIDDEN);
    assert_result(break_glass(fixture, "carol"), RESULT_CREATED);
    access_unassign(fixture, "carol", "responder");
    assert_result(break_glass(fixture, "bob"), RESULT_FORBIDDEN); /* it doesn't open again */
}

static void blocked_outweighs_everything_but_the_last_admin(void **state)
{
    struct fixture *fixture = *state;
    access_assign(fixture, "bob", "admin", "");
    assert_result(break_glass(fixture, "bob"), RESULT_CREATED);
    assert_result(access_assign(fixture, "bob", "blocked", ""), RESULT_OK);
    assert_refusal(fixture, create(fixture, "a", "'stages': [{}]"), RESULT_FORBIDDEN,
                   "bob is blocked here. ann can end that: autonomy rbac unassign");
    assert_result(break_glass(fixture, "bob"), RESULT_FORBIDDEN);
    assert_result(access_assign(fixture, "okta:sre", "admin", ""), RESULT_OK);
    assert_result(access_assign(fixture, "ann", "blocked", ""), RESULT_LAST_ADMIN);
    assert_result(access_unassign(fixture, "ann", "admin"), RESULT_LAST_ADMIN);
    assert_result(access_unassign(fixture, "okta:sre", "admin"), RESULT_OK);
}

static void the_role_of_alertmanager_halts_nothing_else(void **state)
{
    static const char halt[] = "{'plan_id': 'p', 'reason': 'r'}";
    struct fixture *fixture = *state;
    access_assign(fixture, "bob", "operator", "");
    access_assign(fixture, "am", "alertmanager", "");
    create(fixture, "a", "'plan_id': 'p', 'publish': true, 'stages': [{'gates': [{'kind': 'manual'}]}]");
    assert_result(access_run(fixture, "rollout.halt", "am", 0, halt), RESULT_FORBIDDEN);
    assert_result(access_run(fixture, "rollout.halt_by_alert", "am", 0, halt), RESULT_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(limits_cover_what_they_name),
        ACCESS_TEST(a_limit_that_could_be_misread_is_refused),
        cmocka_unit_test(each_command_of_such_roles_says_what_it_touches),
        ACCESS_TEST(each_command_is_judged_by_what_it_touches),
        ACCESS_TEST(what_is_no_part_is_covered_by_no_limit),
        ACCESS_TEST(refusals_say_what_is_beyond),
        ACCESS_TEST(kill_switches_touch_their_flags),
        ACCESS_TEST(monitors_keep_their_switches),
        ACCESS_TEST(plans_for_other_hosts_leave_a_host_alone),
        fixture_test_at(the_first_responder_ends_break_glass_for_all_others, LEVEL_7),
        ACCESS_TEST(blocked_outweighs_everything_but_the_last_admin),
        ACCESS_TEST(the_role_of_alertmanager_halts_nothing_else),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
