/* Drafts over HTTP: trying a plan without making one, deleting one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/bytes.h"
#include "base/logger.h"
#include "base/schema/schema.h"
#include "tests/support/http_fixture.h"

/* Goal: a plan can be tried, which answers in the words of the change and leaves nothing; a draft can be
 * deleted, with a reason in the body or in the query.
 * Method: try, look, create, try again; delete two drafts, and an active plan. */
static void drafts_are_tried_and_deleted(void **state)
{
    struct http_fixture *self = *state;
    fixture_check(self, "POST", "/v1/rollouts?dry_run=true", PLAN_BODY("p-1"), 200, "dry_run", "true",
                  "phase", "draft", "stages.0.stage_id", "canary", END);
    struct http_answer answer = fixture_get(self, "/v1/rollouts/p-1");
    assert_status(&answer, 404);
    http_answer_done(&answer);
    fixture_check(self, "POST", "/v1/rollouts?dry_run=false", PLAN_BODY("p-1"), 201, END);
    answer = fixture_send(self, "POST", "/v1/rollouts?dry_run=true&publish=true", PLAN_BODY("p-1"));
    assert_status(&answer, 409);
    assert_string_equal(json_text_at(answer.json, "code"), "plan_exists");
    assert_string_equal(json_text_at(answer.json, "phase"), "draft");
    http_answer_done(&answer);
    answer = fixture_send(self, "POST", "/v1/rollouts?dry_run=true", "{\"stages\":[{\"gates\":null}]}");
    assert_status(&answer, 422);
    assert_string_equal(json_text_at(answer.json, "path"), "artifact");
    http_answer_done(&answer);
    fixture_check(self, "DELETE", "/v1/rollouts/p-1", "{\"reason\":\"r\"}", 200, "deleted", "true", END);
    fixture_check(self, "POST", "/v1/rollouts", PLAN_BODY("p-1"), 201, END);
    fixture_check(self, "DELETE", "/v1/rollouts/p-1?reason=r", NULL, 200, "plan_id", "p-1", END);
    fixture_publish_plan(self, PLAN_BODY("p-1"));
    answer = fixture_send(self, "DELETE", "/v1/rollouts/p-1", NULL);
    assert_status(&answer, 409);
    assert_string_equal(json_text_at(answer.json, "code"), "plan_phase");
    http_answer_done(&answer);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(drafts_are_tried_and_deleted, http_set_up, http_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
