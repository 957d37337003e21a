/* Runs a command as a trial, and makes its token. `previews` in the command's row picks the facts and the sentences. */
#include <inttypes.h>
#include <string.h>

#include "base/hash.h"
#include "fsm/preview/preview_internal.h"

/* Fuzzed by: route */

static const struct row {
    facts_fn *facts; /* NULL: the token covers only the request */
    tell_fn *tell;   /* NULL: plain words */
} rows[] = {
    [PREVIEWS_PLAINLY] = {NULL, NULL},
    [PREVIEWS_PLAN] = {preview_plan_facts, preview_tell_plan},
    [PREVIEWS_PLAN_PLAINLY] = {preview_plan_facts, NULL},
    [PREVIEWS_SWITCH] = {preview_switch_facts, preview_tell_switch},
    [PREVIEWS_SWITCH_PLAINLY] = {preview_switch_facts, NULL},
    [PREVIEWS_FLAG] = {preview_flag_facts, preview_tell_flag},
    [PREVIEWS_FLAG_PLAINLY] = {preview_flag_facts, NULL},
    [PREVIEWS_MESSAGE] = {NULL, NULL},
};
_Static_assert(sizeof rows / sizeof rows[0] == PREVIEWS_COUNT, "each kind has a row");

/* @return NULL: the body has no text of that name */
static const char **text_in(const struct schema *schema, void *body, const char *name)
{
    const struct field *field = schema_field(schema, name);
    if (field == NULL || (field->type != FIELD_TEXT && field->type != FIELD_NAME))
        return NULL;
    return (const char **)(void *)((char *)body + field->offset);
}

const char *preview_field(const struct command *command, const char *name)
{
    const char **text = text_in(command->type->schema, command->body, name);
    return text != NULL ? *text : NULL;
}

/* --- the token --- */

/* People type these after they have read the preview. A new plan without an id gets one from its request's id. */
static void pack_request(const struct command *command, struct arena *arena, struct bytes *out)
{
    const struct command_type *type = command->type;
    const char *const left_out[] = {"reason", "root_cause", "approver",
                                    type == &rollout_create_command ? "plan_id" : ""};
    void *body = memcpy(arena_new(arena, type->schema->bytes), command->body, type->schema->bytes);
    for (size_t i = 0; i < sizeof left_out / sizeof left_out[0]; i++) {
        const char **text = text_in(type->schema, body, left_out[i]);
        if (text != NULL)
            *text = NULL;
    }
    bytes_printf(out, "%" PRIu32 "\n", type->number);
    schema_pack(type->schema, body, out);
}

void preview_token(struct store *store, struct arena *arena, const struct command *command,
                   char out[PREVIEW_TOKEN_BYTES])
{
    uint8_t digest[DIGEST_BYTES];
    const struct row *row = &rows[command->type->previews];
    struct facts facts = {.reader = {.store = store}, .arena = arena, .command = command};
    bytes_init(&facts.text, 0);
    pack_request(command, arena, &facts.text);
    if (row->facts != NULL)
        row->facts(&facts);
    hash_once(facts.text.data, facts.text.length, digest);
    bytes_done(&facts.text);
    hex_encode(digest, (PREVIEW_TOKEN_BYTES - 1) / 2, out);
}

/* --- the trial --- */

static void tell_plainly(struct telling *self)
{
    static const char *const subjects[] = {"plan_id",  "resource", "key",      "name",
                                           "artifact", "host_id",  "principal"};
    const struct command_type *type = self->command->type;
    const char *subject = NULL;
    for (size_t i = 0; i < sizeof subjects / sizeof subjects[0] && subject == NULL; i++)
        subject = preview_field(self->command, subjects[i]);
    self->out->deed = arena_printf(self->arena, "Carry out %s", type->name);
    self->out->title = subject == NULL ? arena_printf(self->arena, "%s?", self->out->deed)
                                       : arena_printf(self->arena, "%s for %s?", self->out->deed, subject);
    self->out->way_back = type->safety == COMMAND_TERMINAL     ? WAY_BACK_NONE
                          : type->safety == COMMAND_REVERSIBLE ? WAY_BACK_OPEN
                                                               : WAY_BACK_UNKNOWN;
}

static void run_trial(struct telling *self)
{
    struct store *trial = self->after.store;
    struct preview *out = self->out;
    const uint32_t level = store_meta(trial)->level;
    char token[PREVIEW_TOKEN_BYTES] = "";
    struct result result;
    if (self->command->level > level) { /* the leader refuses it before it gets into the log */
        out->code = RESULT_LEVEL_NOT_REACHED;
        out->refusal = arena_printf(self->arena, "this needs level %u, the cluster is at %u",
                                    self->command->level, level);
        return;
    }
    if (level >= LEVEL_3)
        preview_token(trial, self->arena, self->command, token);
    command_try(trial, self->arena, self->command, &result);
    out->code = result.code;
    if (!result_succeeded(result.code)) {
        if (!value_get_text(result.body, "detail", self->arena, &out->refusal))
            out->refusal = result_name(result.code);
        return;
    }
    memcpy(out->token, token, sizeof token);
    tell_plainly(self);
    if (self->command->type->previews == PREVIEWS_MESSAGE)
        (void)value_get_text(result.body, "message", self->arena, &out->text);
    const struct row *row = &rows[self->command->type->previews];
    if (row->tell != NULL && !result.repeated && !store_failed(trial))
        row->tell(self);
}

enum error_code view_try(struct view *view, struct span encoded, struct arena *arena, struct preview *out,
                         struct error *error)
{
    struct command command;
    struct preview preview = {.code = RESULT_OK};
    enum error_code code = view_result(view, error);
    if (code == ERROR_OK)
        code = command_decode(encoded, arena, &command, error);
    if (code != ERROR_OK)
        return code;
    command.wall_ms = 0; /* a leader would stamp it with the state's time */
    struct telling telling = {.before = view_reader(view),
                              .after = {.store = view_open_trial(view)},
                              .arena = arena,
                              .command = &command,
                              .out = &preview};
    run_trial(&telling);
    code = store_close_trial(telling.after.store, error);
    if (code == ERROR_OK)
        code = view_result(view, error);
    if (code == ERROR_OK)
        *out = preview;
    return code;
}
