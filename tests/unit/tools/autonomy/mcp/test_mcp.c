/* The protocol of `autonomy mcp`: both kinds of clients, and whatever else comes in a line. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tools/autonomy/mcp/mcp.h"
#include "unit/tools/autonomy/fake_server.h"
#include "unit/tools/autonomy/mcp/run_mcp.h"

#define COUNT(rows) (sizeof(rows) / sizeof((rows)[0]))
#define NOBODY      "http://127.0.0.1:1"
#define META                                                                                                 \
    "\"_meta\":{\"io.modelcontextprotocol/protocolVersion\":\"2026-07-28\","                                 \
    "\"io.modelcontextprotocol/clientCapabilities\":{}}"

static json_t *say(const char *text)
{
    return mcp_say(NOBODY, text, strlen(text));
}

static json_int_t code_of(const json_t *answer)
{
    return json_integer_value(json_object_get(json_object_get(answer, "error"), "code"));
}

/* Goal: every older revision is served as asked for, and an unknown one gets the newest of them.
 * Method: `initialize` with each, under id 0, which some clients begin with. */
static void older_clients_get_their_revision(void **state)
{
    static const char *const wanted[][2] = {{"2025-11-25", "2025-11-25"}, {"2025-06-18", "2025-06-18"},
                                            {"2025-03-26", "2025-03-26"}, {"2024-11-05", "2024-11-05"},
                                            {"2024-10-07", "2024-10-07"}, {"1999-01-01", "2025-11-25"}};
    (void)state;
    for (size_t i = 0; i < COUNT(wanted); i++) {
        char line[256];
        snprintf(line, sizeof line,
                 "{\"jsonrpc\":\"2.0\",\"id\":0,\"method\":\"initialize\",\"params\":{\"protocolVersion\":\"%"
                 "s\"}}\n"
                 "{\"jsonrpc\":\"2.0\",\"method\":\"notifications/initialized\"}\n"
                 "{\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"ping\"}",
                 wanted[i][0]);
        json_t *answers = say(line);
        const json_t *result = json_object_get(mcp_answer_of(answers, 0), "result");
        assert_string_equal(json_string_value(json_object_get(result, "protocolVersion")), wanted[i][1]);
        assert_int_equal(json_object_size(json_object_get(mcp_answer_of(answers, 1), "result")), 0);
        assert_int_equal(json_array_size(answers), 2);
        json_decref(answers);
    }
}

/* Goal: clients of the newest revision need no `initialize`, and find in each result what they require. */
static void newer_clients_say_their_revision_each_time(void **state)
{
    (void)state;
    json_t *answers =
        say("{\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"server/discover\",\"params\":{" META "}}\n"
            "{\"jsonrpc\":\"2.0\",\"id\":2,\"method\":\"tools/list\",\"params\":{" META "}}\n"
            "{\"jsonrpc\":\"2.0\",\"id\":3,\"method\":\"ping\",\"params\":{" META "}}\n"
            "{\"jsonrpc\":\"2.0\",\"id\":4,\"method\":\"tools/list\"}\n"
            "{\"jsonrpc\":\"2.0\",\"id\":5,\"method\":\"tools/list\",\"params\":{\"_meta\":{"
            "\"io.modelcontextprotocol/protocolVersion\":\"2026-07-28\"}}}\n"
            "{\"jsonrpc\":\"2.0\",\"id\":6,\"method\":\"tools/list\",\"params\":{\"_meta\":{"
            "\"io.modelcontextprotocol/protocolVersion\":\"2031-01-01\","
            "\"io.modelcontextprotocol/clientCapabilities\":{}}}}\n");
    const json_t *found = json_object_get(mcp_answer_of(answers, 1), "result");
    const json_t *list = json_object_get(mcp_answer_of(answers, 2), "result");
    const json_t *unknown = json_object_get(mcp_answer_of(answers, 6), "error");
    assert_string_equal(json_string_value(json_array_get(json_object_get(found, "supportedVersions"), 0)),
                        "2026-07-28");
    assert_string_equal(json_string_value(json_object_get(found, "resultType")), "complete");
    assert_string_equal(json_string_value(json_object_get(list, "resultType")), "complete");
    assert_true(json_is_integer(json_object_get(list, "ttlMs")));
    assert_true(json_is_string(json_object_get(list, "cacheScope")));
    assert_true(json_array_size(json_object_get(list, "tools")) > 50);
    assert_int_equal(code_of(mcp_answer_of(answers, 3)), -32601);
    assert_int_equal(code_of(mcp_answer_of(answers, 4)), -32602);
    assert_int_equal(code_of(mcp_answer_of(answers, 5)), -32602);
    assert_int_equal(code_of(mcp_answer_of(answers, 6)), -32022);
    assert_string_equal(json_string_value(json_object_get(json_object_get(unknown, "data"), "requested")),
                        "2031-01-01");
    json_decref(answers);
}

/* Goal: bad input gets its code, and the next line is served as if nothing had been.
 * Method: each line stands between `initialize` and a ping. */
static void bad_lines_get_their_code(void **state)
{
    static const struct {
        const char *line;
        int code;   /* 0: no answer */
        bool is_id; /* the answer has id 7, else no id */
    } rows[] = {
        {"hello", -32700, false},
        {"{\"jsonrpc\":\"2.0\",\"id\":7,\"method\":", -32700, false},
        {"{\"jsonrpc\":\"2.0\",\"id\":7,\"method\":\"\xff\"}", -32700, false},
        {"{\"jsonrpc\":\"2.0\",\"id\":7,\"method\":\"a\\u0000\"}", -32700, false},
        {"[{\"jsonrpc\":\"2.0\",\"id\":7,\"method\":\"ping\"}]", -32600, false},
        {"[]", -32600, false},
        {"7", -32600, false},
        {"null", -32600, false},
        {"{}", -32600, false},
        {"{\"jsonrpc\":\"2.0\",\"id\":null,\"method\":\"ping\"}", -32600, false},
        {"{\"jsonrpc\":\"2.0\",\"id\":1.5,\"method\":\"ping\"}", -32600, false},
        {"{\"jsonrpc\":\"2.0\",\"id\":{},\"method\":\"ping\"}", -32600, false},
        {"{\"jsonrpc\":\"1.0\",\"id\":7,\"method\":\"ping\"}", -32600, true},
        {"{\"id\":7,\"method\":\"ping\"}", -32600, true},
        {"{\"jsonrpc\":\"2.0\",\"id\":7,\"method\":7}", -32600, true},
        {"{\"jsonrpc\":\"2.0\",\"id\":7,\"method\":\"resources/list\"}", -32601, true},
        {"{\"jsonrpc\":\"2.0\",\"id\":7,\"method\":\"tools/list\",\"params\":[]}", -32602, true},
        {"{\"jsonrpc\":\"2.0\",\"id\":7,\"method\":\"tools/call\"}", -32602, true},
        {"{\"jsonrpc\":\"2.0\",\"id\":7,\"method\":\"tools/call\",\"params\":{\"name\":\"top\"}}", -32602,
         true},
        {"{\"jsonrpc\":\"2.0\",\"id\":7,\"method\":\"tools/call\",\"params\":{\"name\":\"flags_list\","
         "\"arguments\":7}}",
         -32602, true},
        {"{\"jsonrpc\":\"2.0\",\"method\":\"tools/list\"}", 0, false},
        {"{\"jsonrpc\":\"2.0\",\"method\":\"notifications/cancelled\",\"params\":{\"requestId\":7}}", 0,
         false},
        {"{\"jsonrpc\":\"2.0\",\"id\":7,\"result\":{}}", 0, false},
        {" \t\r", 0, false},
    };
    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        char text[1024];
        snprintf(text, sizeof text, MCP_INITIALIZE "%s\n{\"jsonrpc\":\"2.0\",\"id\":9,\"method\":\"ping\"}\n",
                 rows[i].line);
        json_t *answers = say(text);
        const json_t *answer = json_array_get(answers, 1);
        assert_non_null(mcp_answer_of(answers, 9));
        assert_int_equal(json_array_size(answers), rows[i].code ? 3 : 2);
        assert_int_equal(code_of(answer), rows[i].code);
        if (rows[i].code)
            assert_true(rows[i].is_id ? json_integer_value(json_object_get(answer, "id")) == 7
                                      : json_object_get(answer, "id") == NULL);
        json_decref(answers);
    }
}

/* Goal: neither a line of many megabytes nor endless nesting costs more than an error. */
static void huge_lines_are_refused_once(void **state)
{
    static const char ending[] = "\n{\"jsonrpc\":\"2.0\",\"id\":9,\"method\":\"ping\"}\n";
    const size_t sizes[] = {MCP_LINE_BYTES_MAX - 1, 5u << 20};
    (void)state;
    for (size_t i = 0; i < COUNT(sizes); i++) {
        struct bytes text;
        bytes_init(&text, 0);
        memset(bytes_extend(&text, sizes[i]), '[', sizes[i]);
        bytes_append_text(&text, ending);
        json_t *answers = mcp_say(NOBODY, text.data, text.length);
        assert_int_equal(json_array_size(answers), 2);
        assert_int_equal(code_of(json_array_get(answers, 0)), i == 0 ? -32700 : -32600);
        assert_non_null(mcp_answer_of(answers, 9));
        json_decref(answers);
        bytes_done(&text);
    }
}

/* Goal: an argument is one value, whatever it looks like, and arrives as it was sent.
 * Method: a scripted server; the path that it was asked for. */
static void arguments_stay_what_they_are(void **state)
{
    static const char *const keys[][2] = {{"--help", "--help"},
                                          {"--operator=x", "--operator%3Dx"},
                                          {"-h", "-h"},
                                          {"--", "--"},
                                          {"\xe2\x80\x94"
                                           "force",
                                           "%E2%80%94force"},
                                          {"\xe2\x80\x9c"
                                           "a\xe2\x80\x9d b",
                                           "%E2%80%9Ca%E2%80%9D%20b"}};
    static const struct fake_reply replies[] = {{200, "{\"key\":\"K\",\"value\":1}", FAKE_ANSWER}};
    (void)state;
    for (size_t i = 0; i < COUNT(keys); i++) {
        struct fake_server *server = fake_start(replies, COUNT(replies));
        char text[1024], wanted[128];
        snprintf(text, sizeof text,
                 MCP_INITIALIZE
                 "{\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"tools/call\",\"params\":{\"name\":"
                 "\"flags_get\",\"arguments\":{\"key\":\"%s\"}}}\n",
                 keys[i][0]);
        json_t *answers = mcp_say(server->url, text, strlen(text));
        fake_stop(server);
        const json_t *result = json_object_get(mcp_answer_of(answers, 1), "result");
        const json_t *content = json_object_get(result, "structuredContent");
        assert_string_equal(json_string_value(json_object_get(content, "key")), "K");
        snprintf(wanted, sizeof wanted, "GET /v1/flags/%s?timeout=", keys[i][1]);
        assert_int_equal(server->request_count, 1);
        if (!strstr(server->requests[0], wanted))
            fail_msg("%s: %s", keys[i][0], server->requests[0]);
        fake_free(server);
        json_decref(answers);
    }
}

/* Goal: arguments that don't fit are refused with a sentence, and no process is started for them. */
static void wrong_arguments_are_named(void **state)
{
    static const struct {
        const char *tool, *arguments, *sentence;
    } rows[] = {
        {"flags_get", "{}", "needs KEY"},
        {"flags_get", "{\"key\":\"\"}", "key is empty"},
        {"flags_get", "{\"key\":7}", "key takes a text"},
        {"flags_get", "{\"key\":\"A\",\"operator\":\"boss\"}",
         "no argument \"operator\"; the tool takes key, labels, consistency"},
        {"rollout_plan_list", "{\"phase\":\"odd\"}", "--phase takes one of"},
        {"rollout_plan_list", "{\"limit\":-1}", "limit takes a whole number"},
        {"rollout_plan_list", "{\"limit\":\"1\"}", "limit takes a whole number"},
        {"rollout_plan_create_preview", "{\"file\":\"/etc/passwd\"}", "no argument \"file\""},
        {"rollout_plan_create_preview", "{\"stage\":\"a:5%\"}", "stage takes a list of texts"},
        {"rollout_plan_create_preview", "{\"publish\":\"yes\"}", "publish takes true or false"},
        {"rollout_halt_preview", "{}", "--plan-id"},
        {"rollout_halt_execute", "{\"token\":\"x\"}", "a token and a reason"},
        {"rollout_halt_execute", "{\"token\":\"x\",\"reason\":\" \"}", "the reason is empty"},
        {"rollout_halt_execute", "{\"token\":\"\",\"reason\":\"r\"}", "call the preview again"},
        {"mcp_admin_flags", "{}", "`action` is get, set or reset"},
        {"mcp_admin_flags", "{\"action\":\"set\"}", "set needs `flags`"},
        {"mcp_admin_flags", "{\"action\":\"reset\"}", "reset needs `flag`"},
        {"mcp_admin_flags", "{\"action\":\"reset\",\"flag\":\"DISABLE_NEW\"}", "use_reset_workflow"},
        {"mcp_admin_flags", "{\"action\":\"set\",\"flags\":{\"DISABLE_NEW\":0}}", "use_reset_workflow"},
        {"mcp_admin_flags", "{\"action\":\"set\",\"flags\":{\"DISABLE_NEW\":false}}", "use_reset_workflow"},
        {"mcp_admin_flags", "{\"action\":\"set\",\"flags\":{\"A\":1,\"DISABLE_NEW\":\"\"}}",
         "nothing was changed"},
        {"mcp_admin_flags", "{\"action\":\"set\",\"flags\":{\"DISABLE_NEW\":null}}", "nothing was changed"},
        {"mcp_admin_flags", "{\"action\":\"set\",\"flags\":{\"DISABLE_NEW\":2}}", "nothing was changed"},
        {"mcp_admin_flags", "{\"action\":\"set\",\"flags\":{\"A=B\":1}}", "unknown_flag"},
        {"mcp_admin_flags", "{\"action\":\"set\",\"flags\":{\"A\":{}}}", "a flag takes a text"},
    };
    (void)state;
    setenv("AUTONOMY_OPERATOR", "ann@example.com", 1);
    for (size_t i = 0; i < COUNT(rows); i++) {
        char text[1024];
        snprintf(text, sizeof text,
                 MCP_INITIALIZE
                 "{\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"tools/call\",\"params\":{\"name\":"
                 "\"%s\",\"arguments\":%s}}\n",
                 rows[i].tool, rows[i].arguments);
        json_t *answers = say(text);
        const json_t *result = json_object_get(mcp_answer_of(answers, 1), "result");
        const json_t *content = json_array_get(json_object_get(result, "content"), 0);
        const char *sentence = json_string_value(json_object_get(content, "text"));
        assert_true(json_is_true(json_object_get(result, "isError")));
        if (!strstr(sentence, rows[i].sentence))
            fail_msg("%s %s: %s", rows[i].tool, rows[i].arguments, sentence);
        json_decref(answers);
    }
    unsetenv("AUTONOMY_OPERATOR");
}

/* Goal: no sequence of lines ends the server or leaves it silent.
 * Method: good messages with bytes changed, removed and doubled, from fixed seeds; a ping at the end. */
static void random_lines_never_end_it(void **state)
{
    static const char *const good[] = {
        "{\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"tools/list\",\"params\":{" META "}}",
        "{\"jsonrpc\":\"2.0\",\"id\":\"x\",\"method\":\"server/discover\",\"params\":{" META "}}",
        "{\"jsonrpc\":\"2.0\",\"id\":3,\"method\":\"tools/call\",\"params\":{\"name\":\"flags_set_preview\","
        "\"arguments\":{\"key_value\":\"A=1\",\"expected_version\":-3}}}",
        "{\"jsonrpc\":\"2.0\",\"id\":4,\"method\":\"tools/call\",\"params\":{\"name\":\"mcp_admin_flags\","
        "\"arguments\":{\"action\":\"set\",\"flags\":{\"DISABLE_NEW\":\"\"}}}}",
        "{\"jsonrpc\":\"2.0\",\"method\":\"notifications/cancelled\",\"params\":{\"requestId\":3}}"};
    (void)state;
    for (uint32_t seed = 1; seed <= 8; seed++) {
        uint32_t random = seed * 2654435761u;
        struct bytes text;
        bytes_init(&text, 0);
        bytes_append_text(&text, MCP_INITIALIZE);
        for (uint32_t i = 0; i < 400; i++) {
            const char *line = good[i % COUNT(good)];
            for (size_t at = 0; line[at]; at++) {
                random = random * 1664525u + 1013904223u;
                const uint32_t luck = random >> 24;
                const char other = (char)(random >> 16);
                if (luck != 1)
                    bytes_append(&text, luck == 2 ? &other : &line[at], 1);
                if (luck == 3)
                    bytes_append(&text, &line[at], 1);
            }
            bytes_append_text(&text, "\n");
        }
        bytes_append_text(&text, "\n{\"jsonrpc\":\"2.0\",\"id\":999,\"method\":\"ping\"}");
        json_t *answers = mcp_say(NOBODY, text.data, text.length);
        assert_non_null(mcp_answer_of(answers, 999));
        assert_true(json_array_size(answers) > 100);
        json_decref(answers);
        bytes_done(&text);
    }
}

int main(int argc, char **argv)
{
    RUN_AS_AUTONOMY;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(older_clients_get_their_revision, home_set_up, home_tear_down),
        cmocka_unit_test_setup_teardown(newer_clients_say_their_revision_each_time, home_set_up,
                                        home_tear_down),
        cmocka_unit_test_setup_teardown(bad_lines_get_their_code, home_set_up, home_tear_down),
        cmocka_unit_test_setup_teardown(huge_lines_are_refused_once, home_set_up, home_tear_down),
        cmocka_unit_test_setup_teardown(arguments_stay_what_they_are, home_set_up, home_tear_down),
        cmocka_unit_test_setup_teardown(wrong_arguments_are_named, home_set_up, home_tear_down),
        cmocka_unit_test_setup_teardown(random_lines_never_end_it, home_set_up, home_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
