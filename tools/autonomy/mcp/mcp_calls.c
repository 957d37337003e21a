/* Calls that wait for a command, and the results that they get. */
#include "tools/autonomy/mcp/mcp.h"

#include <jansson.h>
#include <string.h>

#include "base/check.h"
#include "base/schema/json_text.h"
#include "base/schema/schema.h"
#include "tools/autonomy/cli/page.h"

/* Not fuzzed. Input: what mcp_protocol.c has taken; a child's output */

#define GRACE_MS 60000u /* beyond a command's own patience; a list has several requests */

/* --- results --- */

struct json_t *mcp_result_text(bool is_error, const char *text)
{
    json_t *result = json_pack("{s:[{s:s, s:s}]}", "content", "type", "text", "text", text);
    if (is_error)
        json_object_set_new(result, "isError", json_true());
    return result;
}

void mcp_result_add(struct json_t *result, const char *text)
{
    if (*text)
        json_array_append_new(json_object_get(result, "content"),
                              json_pack("{s:s, s:s}", "type", "text", "text", text));
}

struct json_t *mcp_result_object(bool is_error, struct json_t *object)
{
    SCOPED_BYTES(text, 0);
    CHECK(json_text(object, JSON_COMPACT, &text), "a JSON value that can't be written");
    bytes_append(&text, "", 1);
    json_t *result = mcp_result_text(is_error, (const char *)text.data);
    json_object_set_new(result, "structuredContent", object);
    return result;
}

struct json_t *mcp_result_error(const char *format, ...)
{
    struct error error = {0};
    va_list arguments;
    va_start(arguments, format);
    (void)error_setv(&error, ERROR_INVALID, format, arguments);
    va_end(arguments);
    return mcp_result_text(true, error.message);
}

/* --- what a command has said --- */

bool mcp_ran_failed(const struct mcp_ran *ran)
{
    return ran->exit != CLI_DONE && ran->exit != CLI_POSSIBLE && ran->exit != CLI_DETECTED &&
           ran->exit != CLI_UNDER_WAY;
}

struct json_t *mcp_ran_json(const struct mcp_ran *ran)
{
    json_t *json = NULL;
    struct error error;
    if ((ran->output[0] != '{' && ran->output[0] != '[') ||
        json_parse(span_text(ran->output), &json, &error) != ERROR_OK)
        return NULL;
    return json_is_array(json) ? json_pack("{s:o}", "items", json) : json;
}

const char *mcp_ran_complaint(const struct mcp_ran *ran)
{
    static const char mark[] = "autonomy: ";
    if (ran->late)
        return "the command took too long and was stopped";
    if (ran->exit < 0)
        return "the command has crashed";
    if (!*ran->errors)
        return "the command has failed without a word";
    return ran->errors + (strncmp(ran->errors, mark, sizeof mark - 1) == 0 ? sizeof mark - 1 : 0);
}

struct json_t *mcp_finish_plain(struct mcp_server *server, struct mcp_call *call, const struct mcp_ran *ran)
{
    (void)server;
    if (mcp_ran_failed(ran)) {
        json_t *failed = mcp_result_text(true, mcp_ran_complaint(ran));
        mcp_result_add(failed, ran->output);
        return failed;
    }
    if (ran->cut && !call->executes)
        return mcp_result_error("the answer has more than %u bytes: ask for less, with a limit or a filter",
                                MCP_OUTPUT_BYTES_MAX);
    json_t *json = mcp_ran_json(ran);
    json_t *result = json ? mcp_result_object(false, json) : mcp_result_text(false, ran->output);
    mcp_result_add(result, ran->errors);
    return result;
}

/* --- calls --- */

struct mcp_call *mcp_call_new(struct mcp_server *server, mcp_finish_fn *finish)
{
    struct mcp_call *call = server->calls;
    while (call < server->calls + MCP_CALLS_MAX && call->id)
        call++;
    CHECK(call < server->calls + MCP_CALLS_MAX, "a message was taken with %u calls under way", MCP_CALLS_MAX);
    *call = (struct mcp_call){.id = json_incref(server->id), .modern = server->modern, .finish = finish};
    return call;
}

static void release(struct mcp_call *call)
{
    json_decref(call->id);
    json_decref(call->arguments);
    mcp_line_done(&call->line);
    *call = (struct mcp_call){0};
}

/* Twice what the command itself allows its requests. */
static uint64_t patience_ms(const struct cli *cli, const struct command *command)
{
    const struct flag *flag = command_flag(command, "timeout", 0);
    const char *set = cli_typed(cli, "timeout"), *outside = cli_from_environment("AUTONOMY_TIMEOUT");
    uint64_t timeout_ms = 0;
    const char *text = set && *set ? set : outside ? outside : flag ? flag->fallback : NULL;
    if (text && !parse_duration_ms(text, &timeout_ms))
        timeout_ms = 0;
    return 2 * timeout_ms + GRACE_MS;
}

struct json_t *mcp_call_run(struct mcp_server *server, struct mcp_call *call, struct mcp_line *line)
{
    struct error error = {0};
    mcp_line_own(line, server->cli);
    SCOPED_ARENA(arena, CLI_MEMORY_MAX);
    const enum error_code code = mcp_child_start(&call->child, mcp_line_arguments(line, &arena),
                                                 patience_ms(server->cli, line->command), &error);
    mcp_line_done(line);
    if (code == ERROR_OK)
        return NULL;
    release(call);
    return mcp_result_error("%s", error.message);
}

void mcp_call_cancel(struct mcp_server *server, const struct json_t *id)
{
    for (struct mcp_call *call = server->calls; call < server->calls + MCP_CALLS_MAX; call++) {
        if (!call->id || call->cancelled || (id && !json_equal(call->id, id)))
            continue;
        call->cancelled = true;
        if (!call->executes)
            mcp_child_stop(&call->child);
    }
}

void mcp_call_end(struct mcp_server *server, struct mcp_call *call, struct mcp_ran *ran)
{
    json_t *result = call->finish(server, call, ran);
    if (call->cancelled)
        json_decref(result);
    else
        mcp_answer_call(server, call->id, call->modern, result);
    mcp_ran_done(ran);
    release(call);
}

struct json_t *mcp_read(struct mcp_server *server, const struct mcp_tool *tool,
                        const struct json_t *arguments)
{
    struct error error = {0};
    struct mcp_line line;
    if (mcp_line_read(tool->command, arguments, &line, &error) != ERROR_OK)
        return mcp_result_error("%s", error.message);
    if (command_flag(tool->command, "page", 0) != NULL && !json_is_string(json_object_get(arguments, "page")))
        mcp_line_add(&line, "page", PAGE_FIRST);
    if (mcp_line_check(&line, server->cli, &error) != ERROR_OK) {
        mcp_line_done(&line);
        return mcp_result_error("%s", error.message);
    }
    return mcp_call_run(server, mcp_call_new(server, mcp_finish_plain), &line);
}
