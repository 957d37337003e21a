/* What the console reads about records and about the cluster's label, over HTTP with a played service. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/http/stream.h"
#include "tests/support/http_fixture.h"

static void refused(struct http_fixture *self, const char *path, const char *words)
{
    struct http_answer answer = fixture_get(self, path);
    assert_problem_says(&answer, 422, "invalid_field", words);
}

static void record_has_its_sentence_on_request(void **state)
{
    fixture_publish_plan(*state, PLAN_BODY("p-1"));
    fixture_check(*state, "GET", "/v1/audit?event_type=rollout.plan.created,rollout.stage.opened&text=true",
                  NULL, 200, "items.0.text", "Stage canary of release p-1 has begun", "items.1.text",
                  "Release p-1 was created for checkout 2.4.1: release", "items.2.seq", "", END);
    fixture_check(*state, "GET", "/v1/audit", NULL, 200, "items.0.text", "", END);
    refused(*state, "/v1/audit?text=true&format=jsonl", "only the format json");
    fixture_check(*state, "GET", "/v1/changes", NULL, 200, "items.0.subject", "rollout/p-1", END);
    refused(*state, "/v1/changes?limit=51", "limit");
}

static void unknown_names_are_refused(void **state)
{
    refused(*state, "/v1/audit?event_type=flags.set,flag.unset", "the nearest is \"flags.unset\"");
    refused(*state, "/v1/audit?event_type=", "event_type: empty"); /* as any empty argument */
    refused(*state, "/v1/audit?category=flag", "category");
    refused(*state, "/v1/events?status=yes", "status");
}

static void copy_never_passes_for_the_original(void **state)
{
    struct http_fixture *self = *state;
    fixture_check(self, "PUT", "/v1/cluster",
                  "{\"name\":\"shop\",\"colour\":\"red\",\"url\":\"https://a\",\"reason\":\"r\"}", 200, END);
    fixture_check(self, "GET", "/v1/cluster", NULL, 200, "name", "shop", "colour", "red", "url", "https://a",
                  END);
    service_fake_status_lock(self->service)->copy = true;
    service_fake_status_unlock(self->service);
    fixture_check(self, "GET", "/v1/cluster", NULL, 200, "name", "copy-of-shop", "colour", "grey", "url",
                  "null", END);
}

static void age_grows_while_a_node_hangs_or_lags(void **state)
{
    struct service_status node = {.monotonic_ms = 1000,
                                  .consensus = {.node_id = 1,
                                                .leader_id = 1,
                                                .role = CONSENSUS_LEADER,
                                                .quorum = true,
                                                .had_quorum = true,
                                                .member_count = 1,
                                                .members = {{.node_id = 2, .heard_ms = 20}}}};
    (void)state;
    assert_int_equal(stream_status_age_ms(&node, 1090), 0);
    assert_int_equal(stream_status_age_ms(&node, 8000), 7000); /* its loop has published nothing since */
    node.consensus.role = CONSENSUS_FOLLOWER;
    node.consensus.leader_id = 2;
    assert_int_equal(stream_status_age_ms(&node, 1090), 110);
    node.replay_lag_ms = 9000;
    assert_int_equal(stream_status_age_ms(&node, 1090), 9000);
    node.consensus.had_quorum = false;
    assert_true(stream_status_age_ms(&node, 1090) == UINT64_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(record_has_its_sentence_on_request, http_set_up, http_tear_down),
        cmocka_unit_test_setup_teardown(unknown_names_are_refused, http_set_up, http_tear_down),
        cmocka_unit_test_setup_teardown(copy_never_passes_for_the_original, http_set_up, http_tear_down),
        cmocka_unit_test(age_grows_while_a_node_hangs_or_lags),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
