/* Every refusal says what to do next. That every failure of this program does, whatever it is, is checked by
 * run() (run_cli.h) in all tests of the command line. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "fsm/result.h"
#include "tools/autonomy/cli/hints.h"
#include "unit/tools/autonomy/fake_server.h"
#include "unit/tools/autonomy/run_cli.h"

/* A server that refuses everything with `code`. @return what the command line says after the sentence */
static char *said_after(const char *code, unsigned status, const char *more)
{
    char body[512], *next = NULL;
    snprintf(body, sizeof body,
             "{\"type\":\"urn:autonomy:problem:%s\",\"detail\":\"the sentence\",\"code\":\"%s\"%s}", code,
             code, more);
    struct fake_reply reply = {(int)status, body, 0};
    struct fake_server *server = fake_start(&reply, 1);
    /* 503 is asked again until the time is over. */
    struct ran ran = run("rollout", "plan", "pause", "--plan-id", "p-7", "--timeout",
                         status == 503 ? "1s" : "20s", "--orchestrator-url", server->url, NULL);
    fake_stop(server);
    assert_int_not_equal(ran.exit, CLI_DONE);
    const char *at = strstr(ran.err, "next: ");
    if (!strstr(ran.err, "the sentence") || !at || at[6] < ' ')
        fail_msg("%s: %s", code, ran.err);
    assert_null(strpbrk(at, "{}")); /* every value was put in */
    next = strdup(at + 6);
    ran_done(&ran);
    fake_free(server);
    return next;
}

/* Goal: there is a next step for every way in which a change can be refused, with this command's own values.
 * Method: all codes of the state machine and of base/error.h, each from a server that answers with it. */
static void every_code_has_a_next_step(void **state)
{
    uint32_t looked_at = 0;
    (void)state;
    for (uint32_t code = 0; code < RESULT_COUNT; code++) {
        if (result_succeeded(code))
            continue;
        if (!hint_find(result_name(code)))
            fail_msg("tools/autonomy/cli/hints.c lacks %s", result_name(code));
        free(said_after(result_name(code), result_status(code), ""));
        looked_at++;
    }
    for (int code = ERROR_OK + 1; code < ERROR_COUNT; code++) {
        const char *name = error_name((enum error_code)code);
        if (!hint_find(name) && strcmp(name, "invalid") != 0) /* it goes out as invalid_field */
            fail_msg("tools/autonomy/cli/hints.c lacks %s", name);
        looked_at++;
    }
    assert_true(looked_at > 40);
}

/* Goal: a step can be pasted: it has the plan that was named, or the server's own command.
 * Method: one code of each kind, and one that this version doesn't know. */
static void steps_hold_the_values_of_the_command_line(void **state)
{
    (void)state;
    char *plan = said_after("plan_phase", 409, "");
    assert_non_null(strstr(plan, "autonomy rollout status --plan-id p-7"));
    char *blank = said_after("preview_stale", 409, "");
    assert_non_null(strstr(blank, "--target TARGET --resource RESOURCE"));
    char *own = said_after("use_reset", 409, ",\"command\":\"autonomy kill-switch reset X\\u001b[2J\"");
    assert_ptr_equal(strstr(own, "autonomy kill-switch reset X?[2J --orchestrator-url http://127.0.0.1:"),
                     own);
    assert_non_null(strstr(own, " --operator ID\n")); /* it would be refused without one */
    char *unknown = said_after("from_the_future", 418, "");
    assert_non_null(strstr(unknown, "autonomy rollout pause --help"));
    free(plan);
    free(blank);
    free(own);
    free(unknown);
}

/* Goal: cancelling a plan that has ended leads to its rollback, and a refused rollback doesn't lead to itself. */
static void ended_plan_can_still_be_rolled_back(void **state)
{
    static const struct fake_reply reply = {409,
                                            "{\"detail\":\"it is completed\",\"code\":\"plan_terminal\"}", 0};
    const struct fake_reply replies[] = {reply, reply};
    (void)state;
    struct fake_server *server = fake_start(replies, 2);
    struct ran cancel = run("rollout", "plan", "cancel", "p-7", "--reason=bad", "--operator=ann", "--yes",
                            "--orchestrator-url", server->url, NULL);
    struct ran again = run("rollout", "recover", "p-7", "rollback", "--reason=bad", "--operator=ann", "--yes",
                           "--orchestrator-url", server->url, NULL);
    fake_stop(server);
    assert_non_null(
        strstr(cancel.err, "autonomy rollout recover --plan-id p-7 --reason bad --strategy rollback"));
    assert_non_null(strstr(again.err, "next: to start a new release"));
    ran_done(&cancel);
    ran_done(&again);
    fake_free(server);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(every_code_has_a_next_step, home_set_up, home_tear_down),
        cmocka_unit_test_setup_teardown(steps_hold_the_values_of_the_command_line, home_set_up,
                                        home_tear_down),
        cmocka_unit_test_setup_teardown(ended_plan_can_still_be_rolled_back, home_set_up, home_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
