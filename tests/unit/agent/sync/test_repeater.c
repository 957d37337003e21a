/* Goal: a node rebuilds exactly the request that the agent has shortened, or refuses it.
 * Method: the agent's repeater and two nodes' tables, with seeded reports over a link that loses, repeats and reorders. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "agent/sync/repeater.h"
#include "base/schema/json_text.h"
#include "node/http/repeats.h"
#include "node/requests/service.h"

static unsigned seed;

static int draw_below(int limit)
{
    return rand_r(&seed) % limit;
}

static json_t *make_artifact(const char *name)
{
    return json_pack("{s:s, s:s, s:{s:s, s:i, s:i, s:i, s:b}}", "name", name, "version", "1", "sample",
                     "process", "17", "seq", 1, "requests", 0, "errors", 0, "probe_ok", 1);
}

static json_t *make_report(void)
{
    return json_pack("{s:i, s:s, s:{s:s}, s:[o, {s:s}, o]}", "seq", 1, "flags", "", "labels", "zone", "a",
                     "artifacts", make_artifact("shop"), "name", "rules", make_artifact("cart"));
}

/** @param value  taken over */
static void toggle_member(json_t *object, const char *name, json_t *value)
{
    if (json_object_del(object, name) != 0)
        json_object_set(object, name, value);
    json_decref(value);
}

static void change_report(json_t *report)
{
    json_t *artifacts = json_object_get(report, "artifacts"),
           *artifact = json_array_get(artifacts, (size_t)draw_below(3)),
           *sample = json_object_get(artifact, "sample");
    const int kind = draw_below(30);
    json_object_set_new(report, "seq", json_integer(json_integer_value(json_object_get(report, "seq")) + 1));
    json_object_set_new(sample, "requests", json_integer((json_int_t)1 << draw_below(50)));
    json_object_set_new(sample, "errors", json_integer(draw_below(3)));
    if (kind == 0)
        toggle_member(report, "lacks_second", json_true());
    else if (kind == 1)
        toggle_member(artifact, "version", json_string("2"));
    else if (kind == 2)
        toggle_member(sample, "slow", json_integer(4));
    else if (kind == 3)
        toggle_member(artifact, "sample", json_pack("{s:i}", "seq", 9));
    else if (kind == 4)
        toggle_member(json_object_get(report, "labels"), "zone", json_string("b"));
    else if (kind == 5)
        json_object_set_new(sample, "probe_ok", json_boolean(draw_below(2)));
    else if (kind == 6)
        json_object_set_new(report, "flags", json_string(draw_below(2) ? "" : "5f3a"));
    else if (kind == 7 && json_array_remove(artifacts, 3) != 0)
        json_array_append_new(artifacts, make_artifact("mail"));
}

/** @param understood  what the node makes of the body, without the members of `struct repeat`; may be NULL */
static enum repeat_outcome deliver_body(struct repeats *node, const char *host_id, const struct bytes *body,
                                        uint64_t now_ms, json_t **understood)
{
    struct error error = {0};
    struct arena arena;
    json_t *json = NULL;
    arena_init(&arena, 1u << 20);
    void *record = arena_new(&arena, host_sync_schema.bytes);
    assert_int_equal(json_parse(bytes_span(body), &json, &error), ERROR_OK);
    json_object_set_new(json, "host_id", json_string(host_id));
    assert_int_equal(schema_from_json(&host_sync_schema, json, &arena, record, &error), ERROR_OK);
    const enum repeat_outcome outcome =
        repeats_complete(node,
                         &(struct repeated_request){&host_sync_schema, host_id, bytes_span(body), json,
                                                    record, &arena, &(struct repeat_trace){.bytes = 0}},
                         now_ms);
    if (understood != NULL) {
        *understood = schema_to_json(&host_sync_schema, record);
        json_object_del(*understood, "repeats");
        json_object_del(*understood, "has");
        json_object_del(*understood, "counts");
    }
    json_decref(json);
    arena_done(&arena);
    return outcome;
}

/** @param body  as it was sent  @return whether the node has understood it */
static bool send_report(struct repeater *agent, struct repeats *node, const json_t *report, bool loses_answer,
                        struct bytes *body)
{
    json_t *meant = NULL, *understood = NULL;
    bytes_clear(body);
    assert_true(json_text(report, JSON_COMPACT, body));
    assert_int_equal(deliver_body(node, "web-1", body, 0, &meant), REPEAT_WHOLE);
    repeater_shorten(agent, 0, 0, body);
    const enum repeat_outcome outcome = deliver_body(node, "web-1", body, 0, &understood);
    long status = outcome == REPEAT_UNKNOWN ? 412 : 200;
    assert_true(outcome == REPEAT_UNKNOWN || json_equal(meant, understood));
    if (!loses_answer)
        assert_int_equal(repeater_finish(agent, &status, &(struct bytes){0}),
                         outcome == REPEAT_UNKNOWN ? REPEATER_ASK_AGAIN : REPEATER_ANSWERED);
    if (!loses_answer && outcome == REPEAT_REMEMBERED)
        repeater_confirm(agent);
    if (loses_answer && outcome != REPEAT_UNKNOWN)
        repeater_expect_confirmation(agent);
    json_decref(meant);
    json_decref(understood);
    return outcome != REPEAT_UNKNOWN;
}

struct world {
    struct repeater agent;
    struct repeats *nodes[2];
    struct bytes bodies[4]; /* the last ones */
    json_t *report;
};

static int set_up(void **state)
{
    static struct world world;
    world = (struct world){.nodes = {repeats_new(REPEATS_BYTES_MAX), repeats_new(REPEATS_BYTES_MAX)},
                           .report = make_report()};
    seed = 7;
    *state = &world;
    return 0;
}

static int tear_down(void **state)
{
    struct world *world = *state;
    repeater_done(&world->agent);
    repeats_free(world->nodes[0]);
    repeats_free(world->nodes[1]);
    for (size_t i = 0; i < 4; i++)
        bytes_done(&world->bodies[i]);
    json_decref(world->report);
    return 0;
}

static void node_understands_every_request_that_it_takes(void **state)
{
    struct world *world = *state;
    uint32_t small_count = 0, refused_count = 0;
    bool was_refused = false;
    for (uint32_t i = 0; i < 3000; i++) {
        struct repeats *node = world->nodes[draw_below(30) == 0];
        change_report(world->report);
        if (i >= 4 && draw_below(30) == 0)
            (void)deliver_body(node, "web-1", &world->bodies[draw_below(4)], 0, NULL);
        const bool is_taken =
            send_report(&world->agent, node, world->report, draw_below(20) == 0, &world->bodies[i % 4]);
        assert_true(is_taken || !was_refused);
        was_refused = !is_taken;
        refused_count += was_refused;
        small_count += is_taken && world->bodies[i % 4].length < 100;
    }
    assert_in_range(small_count, 1500, 3000);
    assert_in_range(refused_count, 50, 500);
}

static void request_after_an_unread_answer_is_short_only_after_a_short_one(void **state)
{
    struct world *world = *state;
    struct bytes *body = world->bodies;
    for (int turn = 0; turn < 4; turn++) {
        bytes_clear(body);
        assert_true(json_text(world->report, JSON_COMPACT, body));
        repeater_shorten(&world->agent, 0, 0, body);
        assert_int_equal(world->agent.is_short, turn > 1);
        assert_int_equal(deliver_body(world->nodes[0], "web-1", body, 0, NULL), REPEAT_REMEMBERED);
        (turn == 1 ? repeater_confirm : repeater_expect_confirmation)(&world->agent);
    }
}

static void only_the_changed_artifact_is_sent(void **state)
{
    struct world *world = *state;
    struct bytes *body = world->bodies;
    assert_true(send_report(&world->agent, world->nodes[0], world->report, false, body));
    json_object_set_new(json_array_get(json_object_get(world->report, "artifacts"), 2), "version",
                        json_string("2"));
    assert_true(send_report(&world->agent, world->nodes[0], world->report, false, body));
    assert_non_null(memmem(body->data, body->length, "cart", 4));
    assert_null(memmem(body->data, body->length, "shop", 4));

    bytes_clear(body);
    bytes_printf(body, "{\"repeats\":\"%s\",\"counts\":\",,,,,\",\"artifacts\":[{\"name\":\"other\"}]}",
                 world->agent.tag);
    assert_int_equal(deliver_body(world->nodes[0], "web-1", body, 0, NULL), REPEAT_UNKNOWN);
}

static void balancer_that_alternates_costs_few_extra_requests(void **state)
{
    struct world *world = *state;
    uint32_t refused_count = 0;
    for (uint32_t i = 0; i < 640; i++) {
        change_report(world->report);
        refused_count +=
            !send_report(&world->agent, world->nodes[i % 2], world->report, false, world->bodies);
    }
    assert_in_range(refused_count, 10, 16);
}

static void full_table_takes_new_hosts_once_old_ones_have_gone(void **state)
{
    struct world *world = *state;
    struct bytes *body = world->bodies;
    repeats_free(world->nodes[0]);
    struct repeats *node = world->nodes[0] = repeats_new(300);
    bytes_append_text(body, "{\"repeats\":\"\"}");
    assert_int_equal(deliver_body(node, "web-1", body, 0, NULL), REPEAT_REMEMBERED);
    assert_int_equal(deliver_body(node, "web-2", body, 1, NULL), REPEAT_WHOLE);
    assert_int_equal(deliver_body(node, "web-1", body, 2, NULL), REPEAT_REMEMBERED);
    assert_int_equal(deliver_body(node, "web-2", body, 2 + REPEATS_KEEP_MS, NULL), REPEAT_REMEMBERED);
}

static void no_content_stands_for_the_last_answer(void **state)
{
    struct world *world = *state;
    struct bytes *body = &world->bodies[0], *answer = &world->bodies[1];
    static const char text[] = "{\"index\":7}";
    bytes_append_text(answer, text);
    for (int turn = 0; turn < 3; turn++) {
        long status = turn == 0 ? 200 : 204;
        bytes_append_text(body, "{}");
        repeater_shorten(&world->agent, 0, 0, body);
        assert_int_equal(repeater_finish(&world->agent, &status, answer), REPEATER_ANSWERED);
        assert_int_equal(status, 200);
        assert_true(span_equal(bytes_span(answer), span_text(text)));
        repeater_confirm(&world->agent);
        bytes_clear(body);
        bytes_clear(answer);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(node_understands_every_request_that_it_takes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(request_after_an_unread_answer_is_short_only_after_a_short_one,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_the_changed_artifact_is_sent, set_up, tear_down),
        cmocka_unit_test_setup_teardown(balancer_that_alternates_costs_few_extra_requests, set_up, tear_down),
        cmocka_unit_test_setup_teardown(full_table_takes_new_hosts_once_old_ones_have_gone, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(no_content_stands_for_the_last_answer, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
