/* mcp_admin_flags: what the runbook calls in an incident, so it acts at once.
 *
 * DISABLE_NEW is a kill switch. Here it only goes on: to turn it off takes a second person. A value that can't
 * be read is refused, never taken for "off". */
#include "tools/autonomy/mcp/mcp.h"

#include <jansson.h>
#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "base/schema/json_text.h"
#include "base/schema/schema.h"
#include "tools/autonomy/commands.h"

#define THE_SWITCH     "DISABLE_NEW"
#define KEY_FORM       "a flag's key has letters, digits, spaces and . _ - : /"
#define REASON_DEFAULT "changed with the MCP tool " MCP_FLAGS_TOOL
#define RESET_WORKFLOW                                                                                       \
    "autonomy kill-switch reset " THE_SWITCH " --reason REASON --approver ANOTHER_PERSON --root-cause CAUSE"

struct json_t *mcp_admin_flags_schema(void)
{
    return json_pack("{s:s, s:{s:{s:s, s:[s, s, s], s:s}, s:{s:s, s:{s:[s, s, s]}, s:s}, s:{s:s, s:s}, "
                     "s:{s:s, s:s}}, s:[s], "
                     "s:b}",
                     "type", "object", "properties",                                           /* */
                     "action", "type", "string", "enum", "get", "set", "reset", "description", /* */
                     "reset: back to the default value",                                       /* */
                     "flags", "type", "object", "additionalProperties", "type", "string", "number",
                     "boolean",                                             /* */
                     "description", "of set: each flag with its new value", /* */
                     "flag", "type", "string", "description",
                     "of get, where it may be absent, and of reset: which flag",       /* */
                     "reason", "type", "string", "description", "why, for the record", /* */
                     "required", "action", "additionalProperties", 0);
}

static json_t *refused(const char *code, const char *text, const char *command)
{
    return mcp_result_object(
        true, json_pack("{s:b, s:s*, s:s, s:s*}", "ok", 0, "code", code, "error", text, "command", command));
}

static json_t *refused_off(void)
{
    return refused("use_reset_workflow",
                   THE_SWITCH " goes off only by its reset, which a second person approves", RESET_WORKFLOW);
}

/* --- answers --- */

static json_t *all_flags(const json_t *rows)
{
    json_t *flags = json_object(), *defaults = json_object(), *row;
    size_t i;
    json_array_foreach((json_t *)(uintptr_t)rows, i, row)
    {
        const char *key = json_string_value(json_object_get(row, "key"));
        if (!key)
            continue;
        json_object_set(flags, key, json_object_get(row, "value"));
        json_object_set(defaults, key, json_object_get(row, "default"));
    }
    return json_pack("{s:b, s:o, s:o}", "ok", 1, "flags", flags, "defaults", defaults);
}

static json_t *updated(const json_t *flags)
{
    const char *key, *note = "Programs that follow their flags see this at once.";
    json_t *names = json_array(), *value;
    json_object_foreach((json_t *)(uintptr_t)flags, key, value)
    {
        json_array_append_new(names, json_string(key));
        if (strcmp(key, THE_SWITCH) == 0)
            note = "The kill switch is active: every flag has its safe value. To end that: " RESET_WORKFLOW;
    }
    return json_pack("{s:b, s:o, s:s}", "ok", 1, "updated_flags", names, "note", note);
}

static json_t *finish_flags(struct mcp_server *server, struct mcp_call *call, const struct mcp_ran *ran)
{
    (void)server;
    const char *action = json_string_value(json_object_get(call->arguments, "action"));
    json_t *json = mcp_ran_json(ran), *answer;
    if (mcp_ran_failed(ran) || !json) {
        json_decref(json);
        return refused(NULL,
                       mcp_ran_failed(ran) ? mcp_ran_complaint(ran)
                                           : "there are too many flags to show: ask for one, with `flag`",
                       NULL);
    }
    if (strcmp(action, "set") == 0)
        answer = updated(json_object_get(call->arguments, "flags"));
    else if (json_object_get(json, "items"))
        answer = all_flags(json_object_get(json, "items"));
    else if (strcmp(action, "get") == 0)
        answer = json_pack("{s:b, s:O, s:O, s:O}", "ok", 1, "flag", json_object_get(json, "key"), "value",
                           json_object_get(json, "value"), "default", json_object_get(json, "default"));
    else
        answer = json_pack("{s:b, s:O, s:O}", "ok", 1, "flag", json_object_get(json, "key"), "default_value",
                           json_object_get(json, "default"));
    json_decref(json);
    return mcp_result_object(false, answer);
}

/* --- questions --- */

enum wish {
    WISH_NONE, /* it can't be read */
    WISH_ON,
    WISH_OFF
};

static enum wish wish_of(const json_t *value)
{
    const char *text = json_string_value(value);
    if (json_is_true(value) || (json_is_integer(value) && json_integer_value(value) == 1) ||
        (text && (strcmp(text, "1") == 0 || strcasecmp(text, "true") == 0 || strcasecmp(text, "on") == 0)))
        return WISH_ON;
    if (json_is_false(value) || (json_is_integer(value) && json_integer_value(value) == 0) ||
        (text && (strcmp(text, "0") == 0 || strcasecmp(text, "false") == 0 || strcasecmp(text, "off") == 0)))
        return WISH_OFF;
    return WISH_NONE;
}

static void add_change(struct mcp_line *line, const char *key, const json_t *value)
{
    SCOPED_BYTES(text, 0);
    bytes_printf(&text, "%s=", key);
    if (strcmp(key, THE_SWITCH) == 0)
        bytes_append_text(&text, "1");
    else if (json_is_string(value))
        bytes_append_text(&text, json_string_value(value));
    else
        CHECK(json_text(value, JSON_ENCODE_ANY, &text), "a JSON value that can't be written");
    json_array_append_new(line->words, json_stringn((const char *)text.data, text.length));
}

/* @return NULL: `line` sets them */
static json_t *read_set(const json_t *flags, struct mcp_line *line)
{
    const char *key;
    json_t *value;
    if (json_object_size(flags) == 0)
        return refused("invalid_input", "set needs `flags`, an object like {\"PROMPT_MODE\": \"full\"}",
                       NULL);
    if (json_object_size(flags) > CLI_POSITIONALS_MAX)
        return refused("invalid_input", "these are too many flags for one call", NULL);
    json_object_foreach((json_t *)(uintptr_t)flags, key, value)
    {
        const enum wish wish = strcmp(key, THE_SWITCH) == 0 ? wish_of(value) : WISH_ON;
        if (!wide_name_valid(key))
            return refused("unknown_flag", KEY_FORM, NULL);
        if (wish == WISH_OFF)
            return refused_off();
        if (wish == WISH_NONE)
            return refused("invalid_input",
                           THE_SWITCH " takes 1 to activate the kill switch; nothing was changed", NULL);
        if (!json_is_string(value) && !json_is_number(value) && !json_is_boolean(value))
            return refused("invalid_input", "a flag takes a text, a number, true or false", NULL);
        add_change(line, key, value);
    }
    return NULL;
}

static json_t *read_question(const json_t *arguments, struct mcp_line *line)
{
    const char *action = json_string_value(json_object_get(arguments, "action"));
    const char *flag = json_string_value(json_object_get(arguments, "flag"));
    const char *reason = json_string_value(json_object_get(arguments, "reason"));
    const bool gets = action && strcmp(action, "get") == 0, sets = action && strcmp(action, "set") == 0;
    if (!gets && !sets && !(action && strcmp(action, "reset") == 0))
        return refused("invalid_input", "`action` is get, set or reset", NULL);
    if (!gets && !sets && !flag)
        return refused("invalid_input", "reset needs `flag`, the name of one", NULL);
    if (!gets && !sets && strcmp(flag, THE_SWITCH) == 0)
        return refused_off();
    if (flag && !sets && !wide_name_valid(flag))
        return refused("unknown_flag", KEY_FORM, NULL);
    *line = mcp_line_new(sets    ? &flags_set_row
                         : !gets ? &flags_unset_row
                         : flag  ? &flags_get_row
                                 : &flags_list_row);
    if (!gets)
        mcp_line_add(line, "reason", reason && !text_is_blank(reason) ? reason : REASON_DEFAULT);
    if (flag && !sets)
        json_array_append_new(line->words, json_string(flag));
    return sets ? read_set(json_object_get(arguments, "flags"), line) : NULL;
}

struct json_t *mcp_admin_flags(struct mcp_server *server, const struct json_t *arguments)
{
    const char *action = json_string_value(json_object_get(arguments, "action"));
    struct mcp_line line = {0};
    json_t *problem = read_question(arguments, &line);
    if (problem) {
        mcp_line_done(&line);
        return problem;
    }
    struct mcp_call *call = mcp_call_new(server, finish_flags);
    call->arguments = json_deep_copy(arguments);
    call->executes = action && strcmp(action, "get") != 0;
    return mcp_call_run(server, call, &line);
}
