/* `rollout plan create`: a file, flags on top of it, and what is wrong with either. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "unit/tools/autonomy/fake_server.h"
#include "unit/tools/autonomy/run_cli.h"

#define COUNT(rows) (sizeof(rows) / sizeof((rows)[0]))

/* Goal: a plan file goes to the server as it is, flags on top of it; a file that is no plan is refused here.
 * Method: YAML with a version that looks like a number; flags that replace and add. */
static void plan_file_and_flags_are_joined(void **state)
{
    static const struct fake_reply reply = {201, "{\"plan_id\":\"x\",\"phase\":\"draft\"}", 0};
    const struct home *home = *state;
    char path[128];
    snprintf(path, sizeof path, "%s/plan.yaml", home->path);
    write_text(path, "plan_id: x\nartifact: {name: a, version: 2.4}\nstages:\n  - {stage_id: all, target: "
                     "{percent: 100}}\n");
    struct fake_server *server = fake_start(&reply, 1);
    struct ran ran = run("rollout", "plan", "create", "-f", path, "--artifact-version=2.5", "--reason=why",
                         "--orchestrator-url", server->url, NULL);
    fake_stop(server);
    assert_int_equal(ran.exit, CLI_DONE);
    assert_string_equal(strstr(server->requests[0], "\r\n\r\n") + 4,
                        "{\"plan_id\":\"x\",\"artifact\":{\"name\":\"a\",\"version\":\"2.5\"},\"stages\":[{"
                        "\"stage_id\":\"all\","
                        "\"target\":{\"percent\":100}}],\"reason\":\"why\"}");
    assert_non_null(strstr(ran.err, "autonomy rollout publish --plan-id x"));
    ran_done(&ran);
    fake_free(server);

    static const char *const texts[] = {"- 1", "plan_id: x", "a: *b", "artifact: {name: a}"};
    for (size_t i = 0; i < COUNT(texts); i++) {
        write_text(path, texts[i]);
        ran = run("rollout", "plan", "create", "-f", path, "--orchestrator-url", "http://127.0.0.1:1", NULL);
        assert_int_equal(ran.exit, CLI_USAGE);
        ran_done(&ran);
    }
    write_text(path,
               "artifact:\n  name: a\n  version: 1\nstages:\n  - target: {percent: 500}\n    gats: []\n");
    ran = run("rollout", "plan", "create", "-f", path, "--orchestrator-url", "http://127.0.0.1:1", NULL);
    assert_int_equal(ran.exit, CLI_FAILED);
    assert_non_null(strstr(ran.err, "plan.yaml:6: stages[0].gats: unknown field; did you mean gates?"));
    assert_non_null(strstr(ran.err, "plan.yaml:5: stages[0].target.percent: 500 is not within 1 .. 100"));
    ran_done(&ran);
    static const char *const stages[] = {"canary", "canary:5", "canary:5%:soak=x", "c:label=a",
                                         "c:200%", ":",        "c:nodes="};
    for (size_t i = 0; i < COUNT(stages); i++) {
        ran = run("rollout", "plan", "create", "--artifact=a", "--artifact-version=1", "--stage", stages[i],
                  "--orchestrator-url", "http://127.0.0.1:1", NULL);
        if (ran.exit != CLI_USAGE)
            fail_msg("--stage %s: exit %d, %s", stages[i], ran.exit, ran.err);
        ran_done(&ran);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(plan_file_and_flags_are_joined, operator_set_up, operator_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
