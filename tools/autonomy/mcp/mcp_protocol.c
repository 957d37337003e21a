/* One message, and what is answered.
 *
 * Clients are of two kinds. Those of 2025 and before say `initialize` once. Those since then say in each request
 * which revision they speak (`_meta`), and want `resultType` in each result. Both may come on one connection. */
#include "tools/autonomy/mcp/mcp.h"

#include <jansson.h>
#include <string.h>

#include "base/schema/json_text.h"
#include "base/schema/schema.h"
#include "base/version.h"

/* Not fuzzed. Input: test_mcp.c sends it lines of every kind, and random ones */

#define REVISION         "2026-07-28"
#define META             "io.modelcontextprotocol/"
#define UNPARSABLE       (-32700)
#define INVALID_REQUEST  (-32600)
#define NO_METHOD        (-32601)
#define INVALID_PARAMS   (-32602)
#define UNKNOWN_REVISION (-32022)
#define LIST_KEPT_MS     3600000 /* the tools are the program's, and change with it only */

static const char *const older_revisions[] = {"2025-11-25", "2025-06-18", "2025-03-26", "2024-11-05",
                                              "2024-10-07"}; /* newest first */

static const char instructions[] =
    "These tools use a cluster of autonomyd: rollout plans, flags, kill switches, hosts and the audit trail. "
    "To learn whether anything is wrong, begin with status. "
    "Ship with release or flags_release: they reach a few hosts first, and roll back automatically. "
    "Reading takes one call. A change takes two: NAME_preview shows what would happen and returns a token; "
    "NAME_execute takes that token and a reason. Show the preview to the person you work for before you "
    "execute it.";

/* --- answers --- */

static void send(struct mcp_server *server, json_t *message)
{
    SCOPED_BYTES(text, 0);
    if (!server->gone && json_text(message, JSON_COMPACT, &text)) {
        bytes_append_text(&text, "\n");
        server->gone = fwrite(text.data, 1, text.length, server->cli->out) != text.length ||
                       fflush(server->cli->out) != 0;
    }
    json_decref(message);
}

/* @param id  NULL: unreadable. MCP then omits the id, where plain JSON-RPC sends null
 * @param data  taken over; may be NULL */
static void refuse(struct mcp_server *server, json_t *id, int code, const char *message, json_t *data)
{
    json_t *error = json_pack("{s:i, s:s, s:o*}", "code", code, "message", message, "data", data);
    send(server, json_pack("{s:s, s:O*, s:o}", "jsonrpc", "2.0", "id", id, "error", error));
}

void mcp_refuse_line(struct mcp_server *server)
{
    struct error error;
    (void)error_set(&error, ERROR_TOO_BIG, "a message is one line of at most %u bytes", MCP_LINE_BYTES_MAX);
    refuse(server, NULL, INVALID_REQUEST, error.message, NULL);
}

static json_t *who_serves(void)
{
    return json_pack("{s:s, s:s}", "name", "autonomy", "version", AUTONOMY_VERSION);
}

/* @param result  taken over */
static void answer(struct mcp_server *server, json_t *id, bool modern, json_t *result)
{
    if (modern) {
        json_object_set_new(result, "resultType", json_string("complete"));
        json_object_set_new(result, "_meta", json_pack("{s:o}", META "serverInfo", who_serves()));
    }
    send(server, json_pack("{s:s, s:O, s:o}", "jsonrpc", "2.0", "id", id, "result", result));
}

void mcp_answer_call(struct mcp_server *server, struct json_t *id, bool modern, struct json_t *result)
{
    json_t *own = json_copy(result); /* the same may be answered again */
    json_decref(result);
    answer(server, id, modern, own);
}

/* --- requests --- */

static void initialize(struct mcp_server *server, const json_t *params)
{
    const char *wanted = json_string_value(json_object_get(params, "protocolVersion"));
    const char *chosen = older_revisions[0];
    if (!wanted) {
        refuse(server, server->id, INVALID_PARAMS, "initialize needs a protocolVersion", NULL);
        return;
    }
    for (size_t i = 0; i < sizeof older_revisions / sizeof older_revisions[0]; i++)
        if (strcmp(older_revisions[i], wanted) == 0)
            chosen = older_revisions[i];
    server->initialized = true;
    answer(server, server->id, false,
           json_pack("{s:s, s:{s:{}}, s:o, s:s}", "protocolVersion", chosen, "capabilities", "tools",
                     "serverInfo", who_serves(), "instructions", instructions));
}

static void call_tool(struct mcp_server *server, const json_t *params)
{
    const char *name = json_string_value(json_object_get(params, "name"));
    const json_t *arguments = json_object_get(params, "arguments");
    struct mcp_tool tool;
    json_t *result = NULL;
    if (!name || !mcp_tool_find(name, &tool) || (server->is_short && !mcp_tool_is_short(&tool))) {
        refuse(server, server->id, INVALID_PARAMS, "there is no such tool; tools/list has all of them", NULL);
        return;
    }
    if (arguments && !json_is_object(arguments) && !json_is_null(arguments)) {
        refuse(server, server->id, INVALID_PARAMS, "arguments is an object", NULL);
        return;
    }
    switch (tool.part) {
    case MCP_TOOL_READS:
        result = mcp_read(server, &tool, arguments);
        break;
    case MCP_TOOL_PREVIEWS:
        result = mcp_preview(server, &tool, arguments);
        break;
    case MCP_TOOL_EXECUTES:
        result = mcp_execute(server, &tool, arguments);
        break;
    case MCP_TOOL_FLAGS:
        result = mcp_admin_flags(server, arguments);
        break;
    }
    if (result)
        mcp_answer_call(server, server->id, server->modern, result);
}

/* What may be kept for a while, as the newer clients want to know. */
static json_t *kept(const struct mcp_server *server, json_t *result)
{
    if (server->modern) {
        json_object_set_new(result, "ttlMs", json_integer(LIST_KEPT_MS));
        json_object_set_new(result, "cacheScope", json_string("public"));
    }
    return result;
}

static void discover(struct mcp_server *server)
{
    answer(server, server->id, true,
           kept(server, json_pack("{s:[s], s:{s:{}}, s:s}", "supportedVersions", REVISION, "capabilities",
                                  "tools", "instructions", instructions)));
}

/* Which kind of client asks; refuses one that says nothing, or what is unknown here. */
static bool know_revision(struct mcp_server *server, const char *method, const json_t *params)
{
    const json_t *meta = json_object_get(params, "_meta"),
                 *version = json_object_get(meta, META "protocolVersion");
    server->modern = version != NULL;
    if (!version && (server->initialized || strcmp(method, "ping") == 0))
        return true;
    if (!json_is_string(version) || !json_is_object(json_object_get(meta, META "clientCapabilities"))) {
        refuse(server, server->id, INVALID_PARAMS,
               "say initialize first, or give " META "protocolVersion and " META
               "clientCapabilities in _meta",
               NULL);
        return false;
    }
    if (strcmp(json_string_value(version), REVISION) == 0)
        return true;
    refuse(server, server->id, UNKNOWN_REVISION, "this revision of the protocol is unknown here",
           json_pack("{s:[s], s:O}", "supported", REVISION, "requested", version));
    return false;
}

static void take_request(struct mcp_server *server, const char *method, const json_t *params)
{
    if (strcmp(method, "initialize") == 0) {
        initialize(server, params);
        return;
    }
    if (!know_revision(server, method, params))
        return;
    if (strcmp(method, "tools/list") == 0)
        answer(server, server->id, server->modern,
               kept(server, json_pack("{s:o}", "tools", mcp_tools_describe(server->is_short))));
    else if (strcmp(method, "tools/call") == 0)
        call_tool(server, params);
    else if (strcmp(method, "server/discover") == 0 && server->modern)
        discover(server);
    else if (strcmp(method, "ping") == 0 && !server->modern)
        answer(server, server->id, false, json_object());
    else
        refuse(server, server->id, NO_METHOD, "there is no such method", NULL);
}

/* Of these only one says something here. */
static void take_notification(struct mcp_server *server, const char *method, const json_t *params)
{
    const json_t *id = json_object_get(params, "requestId");
    if (id && strcmp(method, "notifications/cancelled") == 0)
        mcp_call_cancel(server, id);
}

static void take_message(struct mcp_server *server, const json_t *message)
{
    json_t *id = json_object_get(message, "id");
    const json_t *params = json_object_get(message, "params");
    const char *method = json_string_value(json_object_get(message, "method"));
    const char *version = json_string_value(json_object_get(message, "jsonrpc"));
    const bool id_fits = json_is_string(id) || json_is_integer(id);
    const char *problem = json_is_array(message)     ? "send one message a line, without a list around it"
                          : !json_is_object(message) ? "a message is an object"
                          : id && !id_fits           ? "an id is a text or a whole number"
                          : !version || strcmp(version, "2.0") != 0 ? "jsonrpc must be \"2.0\""
                          : !method                                 ? "a request has a method"
                                                                    : NULL;
    if (!method && version && (json_object_get(message, "result") || json_object_get(message, "error")))
        return; /* an answer, though nothing was asked */
    if (problem)
        refuse(server, id_fits ? id : NULL, INVALID_REQUEST, problem, NULL);
    else if (!id)
        take_notification(server, method, params);
    else if (params && !json_is_object(params))
        refuse(server, id, INVALID_PARAMS, "params is an object", NULL);
    else {
        server->id = id;
        take_request(server, method, params);
        server->id = NULL;
    }
}

void mcp_take(struct mcp_server *server, struct span line)
{
    json_t *message = NULL;
    struct error error = {0};
    if (json_parse(line, &message, &error) != ERROR_OK) {
        refuse(server, NULL, UNPARSABLE, error.message, NULL);
        return;
    }
    take_message(server, message);
    json_decref(message);
}
