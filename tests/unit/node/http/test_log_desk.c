/* Goal: an answer reaches only the question that asked for it, and the desk stays bounded. Method: calls with made-up times. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <jansson.h>
#include <stdio.h>

#include "node/http/log_desk.h"

static const struct log_answer answer = {{"q1", "web", 2, false, NULL}, "7", "one\n\ttwo\n\033[2J"};

static bool is_asked(struct log_desk *desk, const char *host_id, uint64_t now_ms)
{
    json_t *question = log_desk_find_question(desk, host_id, now_ms);
    const bool is_there = question != NULL;
    json_decref(question);
    return is_there;
}

static void answer_belongs_to_its_host_and_question(void **state)
{
    struct log_desk *desk = log_desk_new();
    (void)state;
    log_desk_take_answer(desk, "a", &answer, 1);
    assert_null(log_desk_ask(desk, "a", &answer.question, 1));
    log_desk_take_answer(desk, "b", &answer, 1);
    assert_true(is_asked(desk, "a", 1));
    log_desk_take_answer(desk, "a", &answer, 1);
    assert_false(is_asked(desk, "a", 1));
    assert_null(log_desk_ask(desk, "a", &(struct log_question){"q1", "other", 2, false, NULL}, 1));
    assert_null(log_desk_ask(desk, "a", &(struct log_question){"q2", "web", 2, false, NULL}, 1));
    json_t *found = log_desk_ask(desk, "a", &answer.question, 1);
    assert_string_equal(json_string_value(json_object_get(found, "output")), "\ttwo\n?[2J");
    json_decref(found);
    log_desk_free(desk);
}

static void old_questions_give_way_and_expire(void **state)
{
    struct log_desk *desk = log_desk_new();
    char host_id[16];
    (void)state;
    for (uint32_t i = 0; i <= LOG_DESK_PLACES; i++) {
        snprintf(host_id, sizeof host_id, "h%u", i);
        assert_null(log_desk_ask(desk, host_id, &answer.question, i));
    }
    assert_false(is_asked(desk, "h0", LOG_DESK_PLACES));
    assert_true(is_asked(desk, "h1", LOG_DESK_KEEP_MS + 1));
    assert_false(is_asked(desk, "h1", LOG_DESK_KEEP_MS + 2));
    log_desk_free(desk);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(answer_belongs_to_its_host_and_question),
                                       cmocka_unit_test(old_questions_give_way_and_expire)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
