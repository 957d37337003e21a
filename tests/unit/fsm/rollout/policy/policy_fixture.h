/* Five hosts in staging and production, an admin ann, an operator bob, and short ways to set policies and to release. */
#pragma once

#include "unit/fsm/fleet/agent_fixture.h"

#define STAGING        "'env': 'staging'"
#define PROD           "'env': 'prod'"
#define WEB            "'role': 'web'"
#define API            "'role': 'api'"
#define DB             "'role': 'db'"
#define IN_PROD        "'labels': {" PROD "}, "
#define REQUIRED       "'required': true"
#define DESPITE_SCOPE  ", 'despite': ['scope']"
#define DESPITE_POLICY ", 'despite': ['policy']"

enum { STAGING_WEB, STAGING_API, PROD_WEB, PROD_API, PROD_DB }; /* in `agents` */

/** A guarded release of web. */
struct release {
    const char *plan_id;
    const char *version; /* each has a file of its own */
    const char *labels;  /* NULL: all hosts */
    const char *guard;   /* members after prove_seconds, each after a comma */
    const char *sender;  /* NULL: ann */
    bool no_rollback, lacks_digest;
    const char *members; /* of the plan, each after a comma */
};

FIXTURE_FN void set_policy(const char *pattern, const char *members)
{
    assert_ok(SEND("policy.set", "{'pattern': '%s', %s, 'reason': 'r'}", pattern, members));
}

FIXTURE_FN const char *describe_release(const struct release *self)
{
    return TEXT("{'plan_id': '%s', 'artifact': {'name': 'web', 'version': '%s', 'no_rollback': %s%s}, "
                "'stages': [{%s}], 'guard': {'prove_seconds': 1%s}, 'publish': true, 'reason': 'r'%s}",
                self->plan_id, self->version, self->no_rollback ? "true" : "false",
                self->lacks_digest ? "" : TEXT(", 'sha256': '%064x'", (unsigned)self->version[0]),
                self->labels == NULL ? "" : TEXT("'target': {'labels': {%s}}", self->labels),
                self->guard == NULL ? "" : self->guard, self->members == NULL ? "" : self->members);
}

/** @return what the release would inherit, and what policies would change in it */
FIXTURE_FN const char *read_trial_notes(struct release self)
{
    struct plan_create request;
    struct plan_refusal refusal = {0};
    json_t *json = NULL;
    parse_body(&plan_create_schema, describe_release(&self), &request);
    bytes_init(&refusal.body, 0);
    struct view *view = view_open(fixture->fsm);
    assert_int_equal(view_plan_trial(view, &request, "ann", "", 0, &refusal, &json, &(struct error){0}),
                     ERROR_OK);
    bytes_done(&refusal.body);
    assert_int_equal(refusal.code, RESULT_OK);
    return take_path(view, json, "policy.notes");
}

/** @return "accepted", or the first sentence of the refusal */
FIXTURE_FN const char *read_verdict(struct result answer)
{
    if (result_succeeded(answer.code))
        return "accepted";
    char *detail = TEXT("%s", fixture_text(fixture, answer, "detail")), *end = strstr(detail, ". ");
    if (end != NULL)
        *end = '\0';
    return detail;
}

/** An accepted release has its canary afterwards. */
FIXTURE_FN const char *try_release(struct release self)
{
    const char *verdict = read_verdict(
        SEND_AS(self.sender == NULL ? "ann" : self.sender, "rollout.create", "%s", describe_release(&self)));
    settle();
    return verdict;
}

#define TRY_RELEASE(...) try_release((struct release){.plan_id = __VA_ARGS__})
#define RELEASE(...)     assert_string_equal(TRY_RELEASE(__VA_ARGS__), "accepted")

FIXTURE_FN void complete_plan(const char *plan_id)
{
    await_plan(plan_id, "phase", "completed");
}

/** @param members  each after a comma */
FIXTURE_FN void steer_plan(const char *plan_id, const char *command, const char *members)
{
    assert_ok(SEND(command, "{'plan_id': '%s', 'reason': 'r'%s}", plan_id, members));
    settle();
}

FIXTURE_FN void roll_back(const char *plan_id)
{
    steer_plan(plan_id, "rollout.recover", ", 'strategy': 'rollback'");
}

FIXTURE_FN int policy_set_up(void **state)
{
    agent_set_up(state);
    assert_ok(access_assign(fixture, "ann", "admin", ""));
    assert_ok(access_assign(fixture, "bob", "operator", ""));
    add_agent("beta-1", STAGING ", " WEB);
    add_agent("beta-2", STAGING ", " API);
    add_agent("prod-1", PROD ", " WEB);
    add_agent("prod-2", PROD ", " API);
    add_agent("prod-3", PROD ", " DB);
    publish_version("1", "", "");
    return 0;
}

#define POLICY_TEST(name) cmocka_unit_test_setup_teardown(name, policy_set_up, plan_tear_down)
