/* Flags as files of the flagd format: GET exports all, POST imports some. */
#include <jansson.h>

#include "base/schema/shape.h"
#include "fsm/answers.h"
#include "fsm/flags/flag.h"
#include "fsm/flags/flag_room.h"
#include "fsm/rollout/record/plan_target.h"
#include "node/api/flags/flag_scope.h"
#include "node/api/routes.h"
#include "node/flags/definition.h"
#include "node/http/body.h"
#include "node/http/flow.h"
#include "node/http/problem.h"
#include "node/http/router.h"

#define COMPARED_BYTES_MAX (4u * 1024u * 1024u) /* one flag of the state, unpacked */

static const struct field file_fields[] = {
    {.name = "flags",
     .type = FIELD_VALUE,
     .required = true,
     .help = "by key: state, variants, defaultVariant, targeting, metadata, safe, description, owner, tags"},
    {.name = "$evaluators", .type = FIELD_VALUE, .help = "rules that several flags name by $ref"},
    {.name = "metadata", .type = FIELD_VALUE, .help = "of all flags of the file"},
    {.name = "needs",
     .type = FIELD_VALUE,
     .help = "as an export has it; these definitions replace those in `flags`"},
    {.name = "$schema", .type = FIELD_VALUE, .help = "for editors"},
    {.name = "reason",
     .type = FIELD_TEXT,
     .max = REASON_BYTES_MAX,
     .help = "needed where a flag is defined anew"},
};
static const struct schema flag_file_schema = SHAPE("flag file", file_fields);

static const struct field exported_fields[] = {
    SHAPE_TEXT("$schema"),
    SHAPE_ANY("flags", .help = "by key"),
    SHAPE_ANY("needs",
              .help = "the real definitions of flags with needs, which have only their safe value in `flags`",
              OR_LEFT_OUT),
    SHAPE_ANY("$evaluators", .help = "rules that several flags name by $ref", OR_LEFT_OUT),
};
static const struct schema exported_flags_shape = SHAPE("exported flags", exported_fields);

/* The scope is in the query, because the body is a person's file. */
static enum error_code add_scope(struct request *request, struct error *error)
{
    const char *text = request_query(request, "scope");
    struct field_pair *labels;
    size_t count;
    if (text == NULL)
        return ERROR_OK;
    if (!plan_labels_split(text, &request->arena, &labels, &count) || count != 1 ||
        json_object_set_new(request->json, "scope", json_pack("{s:s}", labels->key, labels->value)) != 0)
        return error_set(error, ERROR_INVALID, "scope: write it as KEY=VALUE, such as env=staging");
    return ERROR_OK;
}

/* The file becomes what the command takes. */
static enum error_code definitions_check(struct request *request, struct error *error)
{
    bool dry_run = false;
    json_t *flags = NULL;
    enum error_code code = query_bool(request, "dry_run", &dry_run, error);
    if (code == ERROR_OK)
        code = definitions_read(request->json, &flags, error);
    if (code != ERROR_OK)
        return code;
    json_t *reason = json_incref(json_object_get(request->json, "reason"));
    json_object_clear(request->json);
    json_object_set_new(request->json, "flags", flags);
    if (reason != NULL)
        json_object_set_new(request->json, "reason", reason);
    if (add_scope(request, error) != ERROR_OK)
        return error->code;
    if (json_array_size(flags) == 0) { /* nothing to commit: it is answered like a dry run */
        request->parsed = arena_new(&request->arena, sizeof(struct flags_import));
        return ERROR_OK;
    }
    if (dry_run)
        request->parsed = flow_command(request, &flags_import_command, error);
    return !dry_run || request->parsed != NULL ? ERROR_OK : error->code;
}

static enum error_code definitions_trial(struct request *request, struct view *view, json_t **out,
                                         struct error *error)
{
    const struct flags_import *import = request->parsed;
    uint32_t environment;
    if (flag_scope_find(request, view, NULL, &environment, error) != ERROR_OK)
        return error->code;
    json_t *flags = json_array(), *stays_on = json_array();
    const json_int_t room = (json_int_t)flag_count_room(view_reader(view));
    json_int_t created = 0;
    for (size_t i = 0; i < import->flag_count; i++) {
        uint64_t version;
        SCOPED_ARENA(arena, COMPARED_BYTES_MAX);
        const struct flag_define one = flag_import_at(view_reader(view), import, i, &arena);
        const enum flag_imported what = flag_import_compare(view_reader(view), &one, &arena, &version);
        struct flag_obstacle found = {.code = RESULT_OK};
        if (what != FLAG_IMPORT_SAME)
            found = flag_define_obstacle(view_reader(view), &one, &arena);
        if (what == FLAG_IMPORT_CREATES && ++created > room)
            found = (struct flag_obstacle){
                .code = RESULT_TOO_MANY,
                .why = arena_printf(&arena, "a cluster holds %u flags, and this one has room for %lld more",
                                    FLAGS_MAX, room)};
        if (found.code != RESULT_OK) {
            problem_answer(request, result_status(found.code), result_name(found.code), "%s", found.why);
            json_decref(flags);
            json_decref(stays_on);
            *out = NULL;
            return ERROR_OK;
        }
        json_array_append_new(flags, json_pack("{s:s, s:s, s:I}", "key", import->flags[i].key, "outcome",
                                               flag_import_names[what], "version", (json_int_t)version));
        if (flag_import_stays_on(view_reader(view), &one, &arena))
            json_array_append_new(stays_on, json_string(import->flags[i].key));
    }
    *out = json_pack("{s:o, s:o, s:I}", "flags", flags, "stays_on", stays_on, "room", room);
    const enum error_code code = view_result(view, error);
    if (code != ERROR_OK)
        json_decref(*out);
    return code;
}

static enum error_code definitions_export(struct request *request, struct view *view, json_t **out,
                                          struct error *error)
{
    json_t *all;
    (void)request;
    if (view_flags_all(view, &all, error) != ERROR_OK)
        return error->code;
    *out = definitions_file(all);
    json_decref(all);
    return ERROR_OK;
}

const struct route definitions_routes[] = {
    {.method = "GET",
     .path = "/v1/flag-definitions",
     .kind = ROUTE_READ,
     .bound = BOUND_SUMMARY, /* all at once: thousands of flags with long texts are much */
     .view = definitions_export,
     .id = "export_flags",
     .about = "All flags but the built-in ones, as a file in the flagd format.",
     ANSWERS(&exported_flags_shape)},
    CHANGE(
        "POST", "/v1/flag-definitions", &flags_import_command, .query = "dry_run scope",
        .prepare = definitions_check, .view = definitions_trial, .bound = BOUND_PLAN,
        .tried = &flags_import_shape, .body = &flag_file_schema, .id = "import_flags",
        .about = "Defines the flags of a file in the flagd format, all or none; others stay as they are. "
                 "With a scope, that environment gets definitions of its own. With dry_run=true it only says "
                 "what would change.",
        .location = "/v1/flag-definitions",
        EXAMPLE(
            "{\"flags\": {\"new-checkout\": {\"state\": \"ENABLED\", \"variants\": {\"on\": true, \"off\": "
            "false}, \"defaultVariant\": \"off\", \"targeting\": {\"fractional\": [[\"on\", 10], [\"off\", "
            "90]]}, \"safe\": \"off\"}}, \"reason\": \"ten percent\"}")),
    {0},
};
