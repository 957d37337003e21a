/* Where a request begins and ends, and for whom it is: what is refused before a route is looked for is a problem, and closes
 * the connection. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/check.h"
#include "tests/support/http_fixture.h"

#define LONG_BYTES 40000u

static int set_up(void **state)
{
    *state = http_fixture_new(NULL);
    return *state == NULL;
}

/* One request as bytes; its answer, after which the connection must be closed. */
static struct http_answer ask_raw(struct http_fixture *self, const char *text)
{
    int fd = http_connect(self->port);
    assert_true(http_send_text(fd, text));
    struct http_answer answer = http_receive(fd);
    assert_true(http_closed(fd, 5000));
    close(fd);
    return answer;
}

/* Goal: a request whose length or host can be read in two ways changes nothing and ends its connection.
 * Method: each way to be ambiguous, with a body that would set a flag. */
static void ambiguous_requests_are_refused_unread(void **state)
{
    static const struct {
        const char *headers;
        int status;
        const char *code;
    } rows[] = {
        {"Content-Length: 28\r\n", 400, "malformed"},
        {"Host: a\r\nHost: b\r\nContent-Length: 28\r\n", 400, "malformed"},
        {"Host: a\r\nContent-Length: 28\r\nContent-Length: 29\r\n", 400, "malformed"},
        {"Host: a\r\nContent-Length: 28\r\nTransfer-Encoding: chunked\r\n", 400, "malformed"},
        {"Host: a\r\nContent-Length : 28\r\n", 400, "malformed"},
        {"Host: a\r\nTransfer-Encoding:\r\n chunked\r\n", 400, "malformed"},
        {"Host: a\r\nTransfer-Encoding: gzip\r\n", 501, "unknown_coding"},
        {"Host: a\r\nTransfer-Encoding: gzip, chunked\r\n", 501, "unknown_coding"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        char text[1024];
        snprintf(text, sizeof(text),
                 "PUT /v1/flags/PROMPT_MODE HTTP/1.1\r\nContent-Type: application/json\r\n%s\r\n"
                 "{\"value\":\"full\",\"reason\":\"r\"}",
                 rows[i].headers);
        struct http_answer answer = ask_raw(*state, text);
        assert_string_equal(http_answer_header(&answer, "Connection"), "close");
        assert_problem(&answer, rows[i].status, rows[i].code);
    }
    struct http_answer flag = fixture_get(*state, "/v1/flags/PROMPT_MODE");
    assert_string_equal(json_text_at(flag.json, "value"), "compact");
    http_answer_done(&flag);
}

/* Goal: a request that can't be read gets a problem with the status that the documents say.
 * Method: each kind of such a request. */
static void unreadable_requests_get_problems(void **state)
{
    static char longer[LONG_BYTES + 1], text[LONG_BYTES + 1024];
    memset(longer, 'a', LONG_BYTES);
    static const struct {
        const char *format; /* with the long text */
        int status;
    } rows[] = {
        {"GET /v1/health HTTP/2.0\r\nHost: x\r\n\r\n%.0s", 505},
        {"GET /v1/health\r\n\r\n%.0s", 400},
        {"GET /v1/health HTTP/1.1\r\nHost: x\r\nno colon\r\n\r\n%.0s", 400},
        {"GET /%s HTTP/1.1\r\nHost: x\r\n\r\n", 414},
        {"GET /v1/health HTTP/1.1\r\nHost: x\r\nX-Long: %s\r\n\r\n", 431},
        {"POST /nothing HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nX-Long: %s\r\n\r\n",
         431},
        {"POST /v1/flags HTTP/1.1\r\nHost: x\r\nContent-Length: x\r\n\r\n%.0s", 400},
        {"POST /v1/flags HTTP/1.1\r\nHost: x\r\nContent-Length: 99999999999999999999999\r\n\r\n%.0s", 413},
        {"POST /v1/flags HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\nxyz\r\n%.0s", 400},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
        snprintf(text, sizeof(text), rows[i].format, longer);
#pragma GCC diagnostic pop
        struct http_answer answer = ask_raw(*state, text);
        if (answer.status != rows[i].status)
            fail_msg("row %zu: %d", i, answer.status);
        assert_non_null(strstr(json_text_at(answer.json, "type"), "urn:autonomy:problem:"));
        http_answer_done(&answer);
    }
}

/* Goal: OPTIONS tells what a path takes, and nothing else; of a path that isn't there it tells that.
 * Method: two paths, and one that isn't there. */
static void options_tell_the_methods(void **state)
{
    struct http_answer flags = fixture_send(*state, "OPTIONS", "/v1/flags", NULL);
    assert_status(&flags, 204);
    assert_string_equal(http_answer_header(&flags, "Allow"), "GET, HEAD, POST, OPTIONS");
    assert_int_equal(flags.body_bytes, 0);
    http_answer_done(&flags);
    struct http_answer halt = fixture_send(*state, "OPTIONS", "/v1/rollouts/p-1/halt", NULL);
    assert_status(&halt, 204);
    assert_string_equal(http_answer_header(&halt, "Allow"), "POST, OPTIONS");
    http_answer_done(&halt);
    struct http_answer none = fixture_send(*state, "OPTIONS", "/v1/nothing", NULL);
    assert_problem_says(&none, 404, "route_not_found", "there is no path /v1/nothing; GET /openapi.json");
    struct http_answer foreign =
        fixture_send_as(*state, "OPTIONS", "/v1/flags", "Origin: https://elsewhere.example\r\n", NULL);
    assert_problem(&foreign, 403, "denied");
}

/* Goal: OPTIONS * asks whether somebody is here; no other method has that target.
 * Method: as bytes, since it is no path. */
static void asterisk_is_for_options(void **state)
{
    struct http_answer answer = ask_raw(*state, "OPTIONS * HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
    assert_status(&answer, 204);
    http_answer_done(&answer);
    answer = ask_raw(*state, "GET * HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
    assert_problem(&answer, 400, "malformed");
}

/* Goal: blanks behind a header's value are no part of it.
 * Method: headers with a form of their own, and one that is kept as it is. */
static void blanks_behind_values_are_no_part_of_them(void **state)
{
    struct http_answer answer = fixture_send_as(
        *state, "PUT", "/v1/flags/PROMPT_MODE",
        "Content-Type: application/json \r\nContent-Encoding: identity\t\r\n"
        "Idempotency-Key: key-1 \r\nX-Autonomy-Timeout-Ms: 5000 \t \r\nX-Autonomy-Source: cli \r\n",
        "{\"value\":\"full\",\"reason\":\"r\"}");
    assert_status(&answer, 200);
    assert_string_equal(http_answer_header(&answer, "X-Request-Id"), "key-1");
    http_answer_done(&answer);
}

/* Goal: an operator's name is text, in whichever way a client could send it.
 * Method: the same name five times; the audit trail shows it. */
static void operators_names_are_text(void **state)
{
    static const char *const names[] = {"J\xc3\xb6rg 100%", "J\xf6rg 100%", "J%C3%B6rg%20100%25",
                                        "J%c3%b6rg 100%25", "\xc2\xa0J\xc3\xb6rg 100%\xc2\xa0"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        char header[128];
        snprintf(header, sizeof(header), "X-Autonomy-Operator: %s\r\n", names[i]);
        struct http_answer answer = fixture_send_as(*state, "PUT", "/v1/flags/PROMPT_MODE", header,
                                                    "{\"value\":\"full\",\"reason\":\"r\"}");
        assert_status(&answer, 200);
        http_answer_done(&answer);
        answer = fixture_get(*state, "/v1/audit?limit=1");
        assert_string_equal(json_text_at(answer.json, "items.0.actor"), "J\xc3\xb6rg 100%");
        http_answer_done(&answer);
    }
}

/* Goal: the absolute form of a target, as proxies send it, is the path in it.
 * Method: two spellings of the scheme; one without a path. */
static void absolute_targets_are_their_paths(void **state)
{
    static const char *const targets[] = {"http://any.example/v1/health", "HTTP://any.example:80/v1/health"};
    for (size_t i = 0; i < sizeof targets / sizeof targets[0]; i++) {
        struct http_answer answer = fixture_get(*state, targets[i]);
        assert_status(&answer, 200);
        http_answer_done(&answer);
    }
    struct http_answer root = fixture_get(*state, "http://any.example");
    assert_problem(&root, 404, "route_not_found");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(ambiguous_requests_are_refused_unread, set_up, http_tear_down),
        cmocka_unit_test_setup_teardown(unreadable_requests_get_problems, set_up, http_tear_down),
        cmocka_unit_test_setup_teardown(options_tell_the_methods, set_up, http_tear_down),
        cmocka_unit_test_setup_teardown(asterisk_is_for_options, set_up, http_tear_down),
        cmocka_unit_test_setup_teardown(blanks_behind_values_are_no_part_of_them, set_up, http_tear_down),
        cmocka_unit_test_setup_teardown(operators_names_are_text, set_up, http_tear_down),
        cmocka_unit_test_setup_teardown(absolute_targets_are_their_paths, set_up, http_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
