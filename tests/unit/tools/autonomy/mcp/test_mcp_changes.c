/* Changes through `autonomy mcp`: what was previewed happens once, whatever gets lost. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tools/autonomy/mcp/mcp.h"
#include "unit/tools/autonomy/fake_server.h"
#include "unit/tools/autonomy/mcp/run_mcp.h"

#define PLAN "{\"plan_id\":\"p\",\"phase\":\"active\",\"current_stage_id\":\"canary\"}"

/* A preview of a halt. @param token  takes what it returns */
static void preview_halt(struct mcp_talk *talk, char token[64])
{
    json_t *result = mcp_talk_result(talk, mcp_talk_begin(talk, "rollout_halt_preview", "\"plan_id\":\"p\""));
    const json_t *shown = json_object_get(result, "structuredContent");
    assert_string_equal(json_string_value(json_object_get(shown, "would_run")),
                        "autonomy rollout halt --plan-id=p --stage-id=canary");
    assert_string_equal(json_string_value(json_object_get(json_object_get(shown, "present_state"), "phase")),
                        "active");
    snprintf(token, 64, "%s", json_string_value(json_object_get(shown, "token")));
    json_decref(result);
}

static json_t *execute_halt(struct mcp_talk *talk, const char *token, const char *reason)
{
    return mcp_talk_result(talk, mcp_talk_begin(talk, "rollout_halt_execute",
                                                "\"token\":\"%s\",\"reason\":\"%s\"", token, reason));
}

static const char *text_of(const json_t *result, size_t at)
{
    return json_string_value(json_object_get(json_array_get(json_object_get(result, "content"), at), "text"));
}

/* Only between two requests. */
static void answer_from_now_on(struct fake_server *server, const struct fake_reply *reply)
{
    server->replies = reply;
    server->reply_count = 1;
    server->reply_at = 0;
}

/* The line "Idempotency-Key: ..." of a request. */
static void key_of(const struct fake_server *server, size_t request, char out[128])
{
    const char *key = strcasestr(server->requests[request], "idempotency-key:");
    assert_non_null(key);
    snprintf(out, 128, "%.*s", (int)strcspn(key, "\r"), key);
}

/* Goal: the second execution tells the first one's result, and asks nobody. */
static void a_token_executes_once(void **state)
{
    static const struct fake_reply replies[] = {{200, PLAN, FAKE_ANSWER},
                                                {200, "{\"halted\":true}", FAKE_ANSWER}};
    struct fake_server *server = fake_start(replies, 2);
    char token[64];
    (void)state;
    struct mcp_talk talk = mcp_talk_open(server->url, "1s");
    preview_halt(&talk, token);
    json_t *first = execute_halt(&talk, token, "it's --force, \xe2\x80\x9cquoted\xe2\x80\x9d");
    json_t *second = execute_halt(&talk, token, "another reason");
    assert_true(json_is_true(json_object_get(json_object_get(first, "structuredContent"), "halted")));
    assert_true(json_equal(first, second));
    assert_int_equal(mcp_talk_close(&talk), 0);
    fake_stop(server);
    assert_int_equal(server->request_count, 2);
    assert_non_null(strstr(server->requests[1], "POST /v1/rollouts/p/halt"));
    assert_non_null(
        strstr(server->requests[1],
               "{\"stage_id\":\"canary\",\"reason\":\"it's --force, \xe2\x80\x9cquoted\xe2\x80\x9d\"}"));
    json_decref(first);
    json_decref(second);
    fake_free(server);
}

/* Goal: after a lost answer, the repeat is the same request: the cluster then tells what has become of it.
 * Method: a server that reads the change and hangs up; afterwards it refuses the caller once, and then answers. */
static void a_lost_answer_is_asked_for_again(void **state)
{
    static const struct fake_reply replies[] = {{200, PLAN, FAKE_ANSWER}, {0, "", FAKE_HANG_UP}},
                                   denied = {403, "{\"detail\":\"not you\"}", FAKE_ANSWER},
                                   done = {200, "{\"halted\":true}", FAKE_ANSWER};
    struct fake_server *server = fake_start(replies, 2);
    char token[64], first_key[128], last_key[128];
    (void)state;
    struct mcp_talk talk = mcp_talk_open(server->url, "1s");
    preview_halt(&talk, token);
    json_t *lost = execute_halt(&talk, token, "first");
    assert_true(json_is_true(json_object_get(lost, "isError")));
    assert_non_null(strstr(text_of(lost, 1), "again with the same token"));
    answer_from_now_on(server, &denied);
    json_t *refused = execute_halt(&talk, token, "second");
    assert_non_null(strstr(text_of(refused, 1), "may still have taken effect"));
    json_decref(refused);
    answer_from_now_on(server, &done);
    json_t *found = execute_halt(&talk, token, "second");
    assert_true(json_is_true(json_object_get(json_object_get(found, "structuredContent"), "halted")));
    assert_int_equal(mcp_talk_close(&talk), 0);
    fake_stop(server);
    key_of(server, 1, first_key);
    key_of(server, server->request_count - 1, last_key);
    assert_string_equal(first_key, last_key);
    assert_non_null(strstr(server->requests[server->request_count - 1],
                           "{\"stage_id\":\"canary\",\"reason\":\"first\"}"));
    json_decref(lost);
    json_decref(found);
    fake_free(server);
}

/* Goal: a refusal has changed nothing, so the same token may try again, with a better reason. */
static void a_refusal_may_be_tried_again(void **state)
{
    static const struct fake_reply replies[] = {
        {200, PLAN, FAKE_ANSWER},
        {409, "{\"code\":\"conflict\",\"detail\":\"not now\"}", FAKE_ANSWER},
        {200, "{\"halted\":true}", FAKE_ANSWER}};
    struct fake_server *server = fake_start(replies, 3);
    char token[64];
    (void)state;
    struct mcp_talk talk = mcp_talk_open(server->url, "1s");
    preview_halt(&talk, token);
    json_t *refused = execute_halt(&talk, token, "first"), *done = execute_halt(&talk, token, "second");
    assert_non_null(strstr(text_of(refused, 0), "not now"));
    assert_null(json_object_get(done, "isError"));
    assert_int_equal(mcp_talk_close(&talk), 0);
    fake_stop(server);
    assert_non_null(strstr(server->requests[2], "{\"stage_id\":\"canary\",\"reason\":\"second\"}"));
    json_decref(refused);
    json_decref(done);
    fake_free(server);
}

/* Goal: without what it concerns there is no token, and a later preview makes room for itself.
 * Method: more previews than there are places. */
static void old_previews_make_room(void **state)
{
    static const struct fake_reply replies[] = {
        {404, "{\"code\":\"not_found\",\"detail\":\"no p\"}", FAKE_ANSWER}, {200, PLAN, FAKE_ANSWER}};
    struct fake_server *server = fake_start(replies, 2);
    char oldest[64], token[64];
    (void)state;
    struct mcp_talk talk = mcp_talk_open(server->url, "1s");
    json_t *missing =
        mcp_talk_result(&talk, mcp_talk_begin(&talk, "rollout_halt_preview", "\"plan_id\":\"p\""));
    assert_true(json_is_true(json_object_get(missing, "isError")));
    preview_halt(&talk, oldest);
    for (uint32_t i = 0; i < MCP_CHANGES_MAX; i++)
        preview_halt(&talk, token);
    json_t *gone = execute_halt(&talk, oldest, "r"), *kept = execute_halt(&talk, token, "r");
    assert_non_null(strstr(text_of(gone, 0), "call the preview again"));
    assert_null(json_object_get(kept, "isError"));
    assert_int_equal(mcp_talk_close(&talk), 0);
    fake_stop(server);
    json_decref(missing);
    json_decref(gone);
    json_decref(kept);
    fake_free(server);
}

/* Goal: a cancelled question gets no answer, and holds up nobody meanwhile. */
static void a_cancelled_call_is_over(void **state)
{
    static const struct fake_reply silent = {0, "", FAKE_SILENT};
    struct fake_server *server = fake_start(&silent, 1);
    (void)state;
    struct mcp_talk talk = mcp_talk_open(server->url, "10m");
    const int asked = mcp_talk_begin(&talk, "flags_list", "\"consistency\":\"stale\"");
    json_t *said = mcp_talk_result(&talk, mcp_talk_begin(&talk, "mcp_admin_flags", "\"action\":\"odd\""));
    fprintf(talk.to,
            "{\"jsonrpc\":\"2.0\",\"method\":\"notifications/cancelled\",\"params\":{\"requestId\":%d}}\n",
            asked);
    fclose(talk.to);
    char rest[256];
    assert_null(fgets(rest, sizeof rest, talk.from));
    talk.to = fopen("/dev/null", "w");
    assert_int_equal(mcp_talk_close(&talk), 0);
    fake_stop(server);
    json_decref(said);
    fake_free(server);
}

/* Goal: a server whose client has gone ends, though a command still waits for its answer. */
static void it_ends_with_its_client(void **state)
{
    static const struct fake_reply silent = {0, "", FAKE_SILENT};
    struct fake_server *server = fake_start(&silent, 1);
    (void)state;
    struct mcp_talk talk = mcp_talk_open(server->url, "10m");
    json_t *said = mcp_talk_result(&talk, mcp_talk_begin(&talk, "mcp_admin_flags", "\"action\":\"odd\""));
    (void)mcp_talk_begin(&talk, "ha_backup_verify", "\"id\":\"b\"");
    fclose(talk.from);
    talk.from = fopen("/dev/null", "r");
    assert_int_equal(mcp_talk_close(&talk), 0);
    fake_stop(server);
    json_decref(said);
    fake_free(server);
}

int main(int argc, char **argv)
{
    RUN_AS_AUTONOMY;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_token_executes_once, home_set_up, home_tear_down),
        cmocka_unit_test_setup_teardown(a_lost_answer_is_asked_for_again, home_set_up, home_tear_down),
        cmocka_unit_test_setup_teardown(a_refusal_may_be_tried_again, home_set_up, home_tear_down),
        cmocka_unit_test_setup_teardown(old_previews_make_room, home_set_up, home_tear_down),
        cmocka_unit_test_setup_teardown(a_cancelled_call_is_over, home_set_up, home_tear_down),
        cmocka_unit_test_setup_teardown(it_ends_with_its_client, home_set_up, home_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
