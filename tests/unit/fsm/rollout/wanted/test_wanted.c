/* What a host should run, by the answers of a model that was written apart from it.
 *
 * Each line of wanted.jsonl is a host, the plans that it meets, and the answer. They come from random histories of
 * publishing, taking back, retrying, changes by hand, lost and new hosts. What is absent is false, 0 or none. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fsm/rollout/wanted/wanted.h"

#define ANSWERS     "tests/unit/fsm/rollout/wanted/wanted.jsonl"
#define ANSWERS_MIN 500u
#define PLANS_MAX   16u

static const char *const why_names[WANTED_WHY_COUNT] = {
    "no plan", "runs it", "offered", "waits", "by hand", "taken back", "no way back",
};

static const char *text(const json_t *object, const char *key)
{
    return json_string_value(json_object_get(object, key));
}

static uint64_t number(const json_t *object, const char *key)
{
    return (uint64_t)json_integer_value(json_object_get(object, key));
}

static bool is(const json_t *object, const char *key)
{
    return json_is_true(json_object_get(object, key));
}

static unsigned index_of(const char *name, const char *const *names, unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        if (name != NULL && strcmp(names[i], name) == 0)
            return i;
    fail_msg("%s is none of the names", name != NULL ? name : "nothing");
    return 0;
}

static struct wanted_plan plan_of(const json_t *told)
{
    struct wanted_plan plan = {
        .plan_id = text(told, "plan"),
        .version = text(told, "version"),
        .previous_version = text(told, "previous"),
        .phase = index_of(text(told, "phase"), plan_phase_names, PLAN_PHASE_COUNT),
        .halted = is(told, "halted"),
        .keeps = is(told, "keeps"),
        .retried_ms = number(told, "retried"),
        .ended_ms = number(told, "ended"),
        .repeated_ms = number(told, "repeated"),
        .had_turn = is(told, "had_turn"),
        .ran = is(told, "ran"),
        .failed_ms = number(told, "failed"),
    };
    const json_t *stages = json_object_get(told, "stages");
    for (size_t i = 0; i < json_array_size(stages); i++) {
        const json_t *one = json_array_get(stages, i);
        const struct wanted_stage stage = {
            .phase = index_of(text(one, "phase"), stage_phase_names, STAGE_PHASE_COUNT),
            .opened_ms = number(one, "opened"),
            .may_have = is(one, "has") || is(one, "may_have"),
            .has = is(one, "has"),
        };
        if (i == 0)
            plan.started_ms = stage.opened_ms;
        wanted_stage_add(&plan, &stage);
    }
    return plan;
}

static void check(const char *line, const json_t *told)
{
    struct wanted_plan plans[PLANS_MAX];
    const json_t *told_plans = json_object_get(told, "plans"), *answer = json_object_get(told, "wanted");
    const struct wanted_host host = {
        .on = text(told, "on"),
        .has_agent = is(told, "agent"),
        .enrolled_ms = number(told, "enrolled"),
        .by_hand_ms = number(told, "by_hand"),
    };
    const size_t count = json_array_size(told_plans);
    assert_in_range(count, 0, PLANS_MAX);
    for (size_t i = 0; i < count; i++)
        plans[i] = plan_of(json_array_get(told_plans, i));
    const struct wanted wanted = wanted_version(plans, count, &host, false);
    const char *const got[] = {wanted.version, wanted.by != NULL ? wanted.by->plan_id : NULL,
                               wanted.waits_for != NULL ? wanted.waits_for->plan_id : NULL,
                               why_names[wanted.why]};
    const char *const right[] = {text(answer, "version"), text(answer, "by"), text(answer, "waits_for"),
                                 text(answer, "why")};
    for (size_t i = 0; i < sizeof got / sizeof got[0]; i++)
        if (strcmp(got[i] != NULL ? got[i] : "-", right[i] != NULL ? right[i] : "-") != 0)
            fail_msg("%s where the model has %s: %s", got[i], right[i], line);
}

static void a_host_should_run_what_the_model_says(void **state)
{
    const char *named = getenv("WANTED_ANSWERS"); /* more than are kept here */
    FILE *file = fopen(named != NULL ? named : ANSWERS, "r");
    char *line = NULL;
    size_t line_bytes = 0, count = 0;
    (void)state;
    assert_non_null(file);
    while (getline(&line, &line_bytes, file) > 0) {
        json_t *told = json_loads(line, 0, NULL);
        assert_non_null(told);
        check(line, told);
        json_decref(told);
        count++;
    }
    free(line);
    fclose(file);
    assert_in_range(count, ANSWERS_MIN, SIZE_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_host_should_run_what_the_model_says),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
