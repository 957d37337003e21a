/* The table of what is told of which command, the token, and the trial. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "fsm/preview/preview_internal.h"

#define PLAN_VERBS                                                                                           \
    " rollout.publish rollout.pause rollout.resume rollout.cancel rollout.halt rollout.recover "             \
    "rollout.gate.approve rollback.execute "

/* A command without a row gets plain words, and a token that stands for its request alone. */
static const struct row {
    const char *names; /* of commands, with blanks around each */
    facts_fn *facts;
    tell_fn *tell; /* NULL: plain words */
} rows[] = {
    {PLAN_VERBS, preview_plan_facts, preview_tell_plan},
    {" rollout.delete monitor.stop monitor.acknowledge ", preview_plan_facts, NULL},
    {" switch.activate switch.reset switch.ask_reset switch.approve_reset ", preview_switch_facts,
     preview_tell_switch},
    {" switch.define switch.delete ", preview_switch_facts, NULL},
    {" flag.set flag.unset ", preview_flag_facts, preview_tell_flag},
    {" flag.define flag.delete ", preview_flag_facts, NULL},
};

static const struct row *row_of(const struct command *command)
{
    static const struct row none = {"", NULL, NULL};
    char word[NAME_BYTES_MAX];
    snprintf(word, sizeof word, " %s ", command->entry->type.name);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        if (strstr(rows[i].names, word) != NULL)
            return &rows[i];
    return &none;
}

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
    const char **text = text_in(command->entry->type.schema, command->body, name);
    return text != NULL ? *text : NULL;
}

/* --- the token --- */

/* People type these after they have read the preview. A new plan without an id gets one from its request's id. */
static void pack_request(const struct command *command, struct arena *arena, struct bytes *out)
{
    const struct command_type *type = &command->entry->type;
    const char *const left_out[] = {"reason", "root_cause", "approver",
                                    strcmp(type->name, "rollout.create") == 0 ? "plan_id" : ""};
    void *body = memcpy(arena_new(arena, type->schema->bytes), command->body, type->schema->bytes);
    for (size_t i = 0; i < sizeof left_out / sizeof left_out[0]; i++) {
        const char **text = text_in(type->schema, body, left_out[i]);
        if (text != NULL)
            *text = NULL;
    }
    bytes_printf(out, "%" PRIu32 "\n", type->type);
    schema_pack(type->schema, body, out);
}

void preview_token(struct store *store, struct arena *arena, const struct command *command,
                   char out[PREVIEW_TOKEN_BYTES])
{
    uint8_t digest[DIGEST_BYTES];
    const struct row *row = row_of(command);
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
    const struct command_type *type = &self->command->entry->type;
    const char *subject = NULL;
    for (size_t i = 0; i < sizeof subjects / sizeof subjects[0] && subject == NULL; i++)
        subject = preview_field(self->command, subjects[i]);
    self->out->deed = arena_printf(self->arena, "Carry out %s", type->name);
    self->out->title = subject == NULL ? arena_printf(self->arena, "%s?", self->out->deed)
                                       : arena_printf(self->arena, "%s for %s?", self->out->deed, subject);
    self->out->way_back = strcmp(type->safety_class, "terminal") == 0     ? WAY_BACK_NONE
                          : strcmp(type->safety_class, "reversible") == 0 ? WAY_BACK_OPEN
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
    if (level >= LEVEL_PREVIEW)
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
    const struct row *row = row_of(self->command);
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
