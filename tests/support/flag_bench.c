/* What an evaluation costs a node: processor time for one flag with targeting, and for 500 flags at once.
 *
 * docs/benchmarks.md has the figures. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/evaluation/logic.h"
#include "base/evaluation/snapshot.h"
#include "fsm/environment.h"
#include "node/flags/definition.h"
#include "node/flags/evaluator.h"
#include "support/fsm_fixture.h"

#define FLAGS         500u
#define FLAGS_AT_ONCE 50u

static const char one[] = "{\"state\": \"ENABLED\", \"variants\": {\"on\": true, \"off\": false}, "
                          "\"defaultVariant\": \"off\", \"targeting\": "
                          "{\"if\": [{\"ends_with\": [{\"var\": \"email\"}, \"@example.com\"]}, \"on\", "
                          "{\"and\": [{\"in\": [{\"var\": \"region\"}, "
                          "[\"eu\", \"us\"]]}, {\"sem_ver\": [{\"var\": \"version\"}, \">=\", \"2.0.0\"]}]}, "
                          "{\"fractional\": [[\"on\", 10], "
                          "[\"off\", 90]]}]}}";

static double processor_us(void)
{
    struct timespec now;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &now);
    return (double)now.tv_sec * 1e6 + (double)now.tv_nsec / 1e3;
}

static void define(struct fixture *fixture, uint32_t from)
{
    json_t *file = json_pack("{s:{}}", "flags"), *flags = NULL;
    struct error error = {0};
    for (uint32_t i = from; i < from + FLAGS_AT_ONCE; i++) {
        char key[16];
        snprintf(key, sizeof key, "flag-%u", i);
        json_object_set_new(json_object_get(file, "flags"), key, json_loads(one, 0, NULL));
    }
    CHECK(definitions_read(file, &flags, &error) == ERROR_OK, "%s", error.message);
    json_t *body = json_pack("{s:o}", "flags", flags);
    char *text = json_dumps(body, JSON_COMPACT);
    assert_int_equal(fixture_run(fixture, "flags.import", text).code, RESULT_CREATED);
    free(text);
    json_decref(body);
    json_decref(file);
}

int main(void)
{
    struct fixture *fixture = fixture_new();
    struct error error = {0};
    fixture_found(fixture, 2);
    for (uint32_t i = 0; i < FLAGS; i += FLAGS_AT_ONCE)
        define(fixture, i);
    struct evaluator *evaluator = evaluator_new(NULL);
    struct flag_snapshot *flags = NULL;
    struct view *view = view_open(fixture->fsm);
    const double began = processor_us();
    CHECK(evaluator_take(evaluator, view, PRODUCTION, &flags, &error) == ERROR_OK, "%s", error.message);
    const double compiled = processor_us();
    view_close(view);
    struct arena arena;
    arena_init(&arena, LOGIC_ARENA_BYTES);
    json_t *context = json_pack("{s:s, s:s, s:s, s:s}", "targetingKey", "user-17", "email", "ann@example.org",
                                "region", "eu", "version", "2.4.1");
    const struct flag_asker asker = {.context = context, .wall_s = 1767225600, .arena = &arena};
    struct bytes out;
    bytes_init(&out, 0);
    const double single = processor_us();
    for (uint32_t i = 0; i < 100000; i++) {
        bytes_clear(&out);
        CHECK(flag_snapshot_evaluate(flags, "flag-7", &asker, "", &out), "the flag is missing");
    }
    const double all = processor_us();
    for (uint32_t i = 0; i < 1000; i++) {
        bytes_clear(&out);
        flag_snapshot_evaluate_all(flags, &asker, &out);
    }
    const double ended = processor_us();
    printf("one flag: %.2f us; %u flags: %.0f us; compiling them: %.0f us\n", (all - single) / 1e5, FLAGS,
           (ended - all) / 1e3, compiled - began);
    bytes_done(&out);
    arena_done(&arena);
    json_decref(context);
    flag_snapshot_release(flags);
    evaluator_free(evaluator);
    fixture_free(fixture);
    return 0;
}
