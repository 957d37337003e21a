/* Changes in two steps: a preview, which gives a token, and the execution of exactly that.
 *
 * A token has one request id, and the cluster carries out a request once, however often it comes. So whoever
 * lost an answer calls again with the same token: what was done is told again, and what nobody knows is asked
 * again. What was refused has changed nothing and may be tried again, too, until the token expires. */
#include "tools/autonomy/mcp/mcp.h"

#include <jansson.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/hash.h"

static void forget(struct mcp_change *change)
{
    mcp_line_done(&change->line);
    json_decref(change->reason);
    json_decref(change->result);
    *change = (struct mcp_change){0};
}

void mcp_changes_done(struct mcp_server *server)
{
    for (uint32_t i = 0; i < MCP_CHANGES_MAX; i++)
        forget(&server->changes[i]);
}

static struct mcp_change *find(struct mcp_server *server, const char *token)
{
    for (uint32_t i = 0; *token && i < MCP_CHANGES_MAX; i++)
        if (strcmp(server->changes[i].token, token) == 0)
            return &server->changes[i];
    return NULL;
}

/* @param line  taken over */
static const struct mcp_change *remember(struct mcp_server *server, struct mcp_line *line)
{
    struct mcp_change *oldest = NULL;
    for (struct mcp_change *one = server->changes; one < server->changes + MCP_CHANGES_MAX; one++)
        if (!one->running && (!oldest || one->previewed_ms < oldest->previewed_ms))
            oldest = one;
    CHECK(oldest, "more than %u changes run at the same time", MCP_CHANGES_MAX);
    forget(oldest);
    oldest->line = *line;
    *line = (struct mcp_line){0};
    oldest->previewed_ms = clock_monotonic_ms();
    random_id(oldest->token);
    random_id(oldest->request_id);
    return oldest;
}

/* --- previews --- */

/* Of a list, what the change names: `KEY=VALUE` names KEY. */
static bool concerns(const struct json_t *row, const struct json_t *words)
{
    size_t i;
    json_t *word, *value;
    const char *member;
    json_array_foreach((json_t *)(uintptr_t)words, i, word)
    {
        const char *name = json_string_value(word);
        const size_t length = strcspn(name, "=");
        json_object_foreach((json_t *)(uintptr_t)row, member, value)
        {
            const char *text = json_string_value(value);
            if (text && strlen(text) == length && strncmp(text, name, length) == 0)
                return true;
        }
    }
    return false;
}

static json_t *narrow(json_t *shown, const struct mcp_line *line)
{
    json_t *rows = json_object_get(shown, "items");
    if (!json_is_array(rows) || json_array_size(line->words) == 0)
        return shown;
    for (size_t i = json_array_size(rows); i-- > 0;)
        if (!concerns(json_array_get(rows, i), line->words))
            json_array_remove(rows, i);
    return shown;
}

static bool is_given(const struct mcp_line *line, const char *name)
{
    for (size_t i = 0; i < json_array_size(line->flags); i++)
        if (strcmp(json_string_value(json_array_get(json_array_get(line->flags, i), 0)), name) == 0)
            return true;
    return false;
}

/* Ties the change to what was shown, where the command can: it is refused if somebody was faster. */
static void tie(struct mcp_line *line, const json_t *shown)
{
    static const struct {
        const char *member, *flag;
    } ties[] = {{"preview_token", "preview-token"},
                {"current_stage_id", "stage-id"},
                {"version", "expected-version"}};
    const json_t *rows = json_object_get(shown, "items");
    if (rows)
        shown =
            json_array_size(rows) == 1 && json_array_size(line->words) == 1 ? json_array_get(rows, 0) : NULL;
    for (size_t i = 0; i < sizeof ties / sizeof ties[0]; i++) {
        const json_t *value = json_object_get(shown, ties[i].member);
        char number[32];
        snprintf(number, sizeof number, "%lld", (long long)json_integer_value(value));
        const char *text = json_is_integer(value) ? number : json_string_value(value);
        if (text && *text && command_flag(line->command, ties[i].flag, 0) && !is_given(line, ties[i].flag))
            mcp_line_add(line, ties[i].flag, text);
    }
}

static json_t *finish_preview(struct mcp_server *server, struct mcp_call *call, const struct mcp_ran *ran)
{
    if (mcp_ran_failed(ran))
        return mcp_finish_plain(server, call, ran);
    const struct mcp_rule *rule = &call->line.command->mcp;
    json_t *shown = mcp_ran_json(ran);
    shown = shown ? narrow(shown, &call->line) : json_string(ran->cut ? "too much to show" : ran->output);
    tie(&call->line, shown);
    if (rule->is_tied && !is_given(&call->line, "preview-token"))
        return mcp_result_object(
            false, json_pack("{s:o, s:n, s:s}", "present_state", shown, "token", "note",
                             "There is nothing to execute: this is done already, or under way."));
    SCOPED_ARENA(arena, CLI_MEMORY_MAX);
    const char *text = mcp_line_text(&call->line, &arena);
    const struct mcp_change *change = remember(server, &call->line);
    json_t *preview =
        json_pack("{s:s, s:o, s:s, s:i}", "would_run", text, rule->look ? "present_state" : "would_happen",
                  shown, "token", change->token, "token_valid_s", (int)(MCP_TOKEN_MS / 1000));
    json_t *result = mcp_result_object(false, preview);
    mcp_result_add(result, ran->errors); /* warnings */
    return result;
}

static void give_reason(struct mcp_line *line, const char *reason)
{
    if (command_flag(line->command, "reason", 0))
        mcp_line_add(line, "reason", reason);
}

/* The command that shows it, with whatever both of them take. */
static struct mcp_line look_line(const struct mcp_line *line, const struct command *look)
{
    struct mcp_line out = mcp_line_new(look);
    size_t i;
    json_t *item;
    json_array_foreach(line->flags, i, item)
    {
        const char *name = json_string_value(json_array_get(item, 0));
        if (command_flag(look, name, 0))
            mcp_line_add(&out, name, json_string_value(json_array_get(item, 1)));
    }
    if (look->positional)
        json_array_extend(out.words, line->words);
    return out;
}

/* `flags set KEY VALUE` is one change: as KEY=VALUE it is shown and tied like one. */
static void join_setting(struct mcp_line *line)
{
    if (line->command->names != NAMES_CHANGES || json_array_size(line->words) != 2)
        return;
    const char *key = json_string_value(json_array_get(line->words, 0));
    const char *value = json_string_value(json_array_get(line->words, 1));
    if (strchr(key, '=') != NULL || strchr(value, '=') != NULL)
        return;
    json_array_set_new(line->words, 0, json_sprintf("%s=%s", key, value));
    json_array_remove(line->words, 1);
}

struct json_t *mcp_preview(struct mcp_server *server, const struct mcp_tool *tool,
                           const struct json_t *arguments)
{
    struct error error = {0};
    struct mcp_line line, shows;
    if (mcp_line_read(tool->command, arguments, &line, &error) != ERROR_OK)
        return mcp_result_error("%s", error.message);
    join_setting(&line);
    shows = mcp_line_copy(&line);
    give_reason(&shows, "preview");
    const bool fits = mcp_line_check(&shows, server->cli, &error) == ERROR_OK;
    if (fits && tool->command->mcp.look) {
        mcp_line_done(&shows);
        shows = look_line(&line, tool->command->mcp.look);
        if (tool->command->mcp.looks_stale)
            mcp_line_add(&shows, "consistency", "stale");
    } else if (fits)
        mcp_line_add(&shows, "dry-run", NULL);
    if (!fits) {
        mcp_line_done(&shows);
        mcp_line_done(&line);
        return mcp_result_error("%s", error.message);
    }
    struct mcp_call *call = mcp_call_new(server, finish_preview);
    call->line = line;
    return mcp_call_run(server, call, &shows);
}

/* --- executions --- */

/* Nobody knows whether it has happened. */
static bool is_open(const struct mcp_ran *ran)
{
    return ran->late || ran->exit < 0 || ran->exit == CLI_UNKNOWN || ran->exit == CLI_INTERRUPTED;
}

/* The release was made, and is over already. */
static bool has_plan_ended(const struct mcp_ran *ran)
{
    return ran->exit == CLI_ROLLED_BACK || ran->exit == CLI_HOSTS_FAILED || ran->exit == CLI_SUPERSEDED;
}

/* Then another reason is as good, and the preview's time counts. */
static void nothing_happened(struct mcp_change *change)
{
    if (change->open)
        return;
    change->executed_ms = 0;
    json_decref(change->reason);
    change->reason = NULL;
}

static json_t *finish_execution(struct mcp_server *server, struct mcp_call *call, const struct mcp_ran *ran)
{
    struct mcp_change *change = find(server, call->token);
    json_t *result = mcp_finish_plain(server, call, ran);
    CHECK(change && change->running, "an execution has lost its preview");
    change->running = false;
    if (!mcp_ran_failed(ran) || has_plan_ended(ran))
        change->result = json_incref(result);
    else if (is_open(ran)) {
        change->open = true;
        mcp_result_add(result,
                       "It may have happened, or may still happen. Call this tool again with the same "
                       "token: it can't happen twice.");
    } else if (change->open)
        mcp_result_add(result,
                       "An earlier call with this token may still have taken effect. Check the current state "
                       "before you preview the change again.");
    else
        nothing_happened(change);
    return result;
}

static json_t *start_execution(struct mcp_server *server, struct mcp_change *change, json_t *reason)
{
    struct mcp_line line = mcp_line_copy(&change->line);
    if (!change->reason)
        change->reason = json_incref(reason);
    if (change->executed_ms == 0)
        change->executed_ms = clock_monotonic_ms();
    give_reason(&line, json_string_value(change->reason));
    mcp_line_add(&line, "request-id", change->request_id);
    if (command_flag(line.command, "yes", 0))
        mcp_line_add(&line, "yes", NULL);
    if (line.command->mcp.follows)
        mcp_line_add(&line, "wait", "0s");
    struct mcp_call *call = mcp_call_new(server, finish_execution);
    call->executes = true;
    memcpy(call->token, change->token, sizeof call->token);
    json_t *problem = mcp_call_run(server, call, &line);
    change->running = problem == NULL;
    if (problem)
        nothing_happened(change);
    return problem;
}

struct json_t *mcp_execute(struct mcp_server *server, const struct mcp_tool *tool,
                           const struct json_t *arguments)
{
    json_t *reason = json_object_get(arguments, "reason");
    const char *token = json_string_value(json_object_get(arguments, "token"));
    if (!token || !json_is_string(reason) || json_object_size(arguments) != 2)
        return mcp_result_error(
            "give a token and a reason, and nothing else: what happens is what the preview showed");
    if (text_is_blank(json_string_value(reason)))
        return mcp_result_error("the reason is empty; say why, for the record");
    struct mcp_change *change = find(server, token);
    if (!change)
        return mcp_result_error(
            "there is no preview with this token, or none any more: call the preview again");
    if (change->line.command != tool->command)
        return mcp_result_error("this token is for another tool: it would run autonomy %s",
                                change->line.command->path);
    if (change->running)
        return mcp_result_error("this is under way: call again in a moment for its result");
    if (change->result)
        return json_copy(change->result);
    const uint64_t since_ms = change->executed_ms ? change->executed_ms : change->previewed_ms;
    if (clock_monotonic_ms() - since_ms > (change->executed_ms ? MCP_REPEAT_MS : MCP_TOKEN_MS))
        return mcp_result_error("this token has expired, and nothing was done now: call the preview again");
    return start_execution(server, change, reason);
}
