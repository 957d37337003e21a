/* Makes a preview's token from the request and the facts that it depends on. Entries check tokens, so a change needs a level. */
#include <inttypes.h>
#include <string.h>

#include "base/hash.h"
#include "fsm/environment.h"
#include "fsm/flags/flag.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/preview/preview_internal.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/rollback/rollback.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/offers.h"

/* Gathers what a token stands for. It runs in entries: little work, and nothing that moves with time alone. */
struct facts {
    struct reader reader;
    struct arena *arena;
    const struct command *command;
    struct bytes text;
};
typedef void facts_fn(struct facts *self);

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

/* --- plans --- */

static struct preview_verb verb_of_rollback(const struct rollback_execute *request, struct arena *arena)
{
    const struct rollback_target *target = rollback_target_find(request->target);
    const struct rollback_strategy *strategy =
        target ? rollback_strategy_find(target, request->strategy) : NULL;
    struct rollback_resource resource;
    if (strategy == NULL || (target->object != ROLLBACK_PLAN && target->object != ROLLBACK_STAGE) ||
        !rollback_resource_parse(target, request->resource, arena, &resource))
        return (struct preview_verb){NULL, NO_EVENT};
    return (struct preview_verb){resource.plan_id, rollback_event(strategy)};
}

struct preview_verb preview_verb_of(const struct command *command, struct arena *arena)
{
    static const struct {
        const struct command_type *type;
        enum plan_event event;
    } events[] = {
        {&rollout_publish_command, PLAN_EVENT_PUBLISH}, {&rollout_pause_command, PLAN_EVENT_PAUSE},
        {&rollout_resume_command, PLAN_EVENT_RESUME},   {&rollout_cancel_command, PLAN_EVENT_CANCEL},
        {&rollout_halt_command, PLAN_EVENT_HALT},       {&rollout_gate_approve_command, PLAN_EVENT_APPROVE}};
    static const enum plan_event recoveries[] = {[RECOVER_RETRY] = PLAN_EVENT_RETRY,
                                                 [RECOVER_ROLLBACK] = PLAN_EVENT_ROLLBACK,
                                                 [RECOVER_SKIP_FAILED] = PLAN_EVENT_SKIP_FAILED};
    const struct command_type *type = command->type;
    struct preview_verb verb = {preview_field(command, "plan_id"), NO_EVENT};
    if (type == &rollback_execute_command)
        return verb_of_rollback(command->body, arena);
    if (type == &rollout_recover_command)
        verb.event = recoveries[((const struct plan_recover *)command->body)->strategy];
    for (size_t i = 0; i < sizeof events / sizeof events[0]; i++)
        if (events[i].type == type)
            verb.event = events[i].event;
    return verb;
}

bool preview_offers_version(enum plan_event event)
{
    return event == PLAN_EVENT_PUBLISH || event == PLAN_EVENT_RESUME || event == PLAN_EVENT_APPROVE ||
           event == PLAN_EVENT_RETRY || event == PLAN_EVENT_SKIP_FAILED;
}

uint64_t preview_hosts_of(const struct plan_counts *counts)
{
    uint64_t sum = 0;
    for (size_t state = 0; state < NODE_STATE_COUNT; state++)
        sum += counts->state[state];
    return sum;
}

size_t preview_opened_stages(const struct plan *plan)
{
    return plan->started ? plan->current + 1 : 0;
}

/* Its first two digits: in a fleet of thousands some host comes or fails all the time. */
static uint64_t roughly(uint64_t count)
{
    uint64_t unit = 1;
    while (count / unit >= 100)
        unit *= 10;
    return count / unit * unit;
}

/* Whatever their state is: that changes for as long as a stage or a rollback runs, and neither may keep an operator from
 * acting. */
static uint64_t hosts_reached(const struct plan *plan)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < preview_opened_stages(plan); i++)
        sum += preview_hosts_of(&plan->stages[i].counts);
    return sum;
}

/* Together they decide where a rollback leads. */
static void add_siblings(struct facts *self, const char *artifact)
{
    const char *plan_ids[PLAN_STARTED_MAX];
    struct plan plan;
    const uint32_t count = plan_started(self->reader, artifact, self->arena, PLAN_STARTED_MAX, plan_ids);
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    for (uint32_t i = 0; i < count; i++, arena_clear(&one))
        if (plan_read_alone(self->reader, plan_ids[i], &one, &plan))
            bytes_printf(&self->text, "\nbeside %s %" PRIu64, plan.plan_id, plan.revision);
}

static void add_plan_facts(struct facts *self)
{
    const struct preview_verb verb = preview_verb_of(self->command, self->arena);
    struct plan plan;
    if (verb.plan_id == NULL || !plan_read_alone(self->reader, verb.plan_id, self->arena, &plan))
        return;
    bytes_printf(&self->text, "\nplan %" PRIu64 " %" PRIu64 " %" PRIu64, plan.created_ms, plan.revision,
                 roughly(hosts_reached(&plan)));
    if (verb.event == PLAN_EVENT_ROLLBACK)
        add_siblings(self, plan.artifact.name);
    if (preview_offers_version(verb.event)) {
        const char *way_back = plan_way_back(self->reader, &plan, self->arena);
        bytes_printf(&self->text, "\nfailed %" PRIu64 " back %s", roughly(plan_sum(&plan, NODE_FAILED)),
                     way_back != NULL ? way_back : "");
    }
}

/* --- kill switches and flags --- */

static void add_switch(struct facts *self, const char *name)
{
    struct kill_switch found;
    if (kill_switch_read(self->reader, name, self->arena, &found))
        bytes_printf(&self->text, "\nswitch %s %" PRIu64, name, found.version);
}

static void add_switch_facts(struct facts *self)
{
    add_switch(self, preview_field(self->command, "name"));
}

static void add_flag_facts(struct facts *self)
{
    const char *key = environment_name_in_body(self->reader, preview_field(self->command, "key"),
                                               self->command->type->schema, self->command->body, self->arena);
    struct flag_evaluation found;
    if (strcmp(key, FLAG_DISABLE_NEW) == 0)
        add_switch(self, key);
    else if (flag_evaluate(self->reader, key, self->arena, &found))
        bytes_printf(&self->text, "\nflag %" PRIu64 " %s", found.flag.version,
                     found.switch_name != NULL ? found.switch_name : "");
}

/* --- the token --- */

/* NULL: the token covers only the request. */
static facts_fn *const facts_of[] = {
    [PREVIEWS_PLAINLY] = NULL,
    [PREVIEWS_PLAN] = add_plan_facts,
    [PREVIEWS_PLAN_PLAINLY] = add_plan_facts,
    [PREVIEWS_SWITCH] = add_switch_facts,
    [PREVIEWS_SWITCH_PLAINLY] = add_switch_facts,
    [PREVIEWS_FLAG] = add_flag_facts,
    [PREVIEWS_FLAG_PLAINLY] = add_flag_facts,
    [PREVIEWS_MESSAGE] = NULL,
    [PREVIEWS_HOST_LABELS] = NULL,
};
static_assert(sizeof facts_of / sizeof facts_of[0] == PREVIEWS_COUNT, "each kind has a row");

/* A secret's ciphertext depends on the request's id, so a preview has another one than its change. @param body  a copy */
static void leave_out_sealed(const struct schema *schema, char *body, struct arena *arena)
{
    for (const struct field *field = schema->fields; field < schema->fields + schema->field_count; field++)
        if (field->type == FIELD_BLOB && strncmp(field->name, "sealed_", strlen("sealed_")) == 0)
            *(struct span *)(void *)(body + field->offset) = (struct span){0};
    if (schema != &settings_set_schema)
        return;
    struct settings_request *request = (void *)body;
    struct setting *values = arena_new(arena, (request->value_count + 1) * sizeof *values);
    for (size_t i = 0; i < request->value_count; i++) {
        values[i] = request->values[i];
        values[i].sealed = (struct span){0};
    }
    request->values = values;
}

/* People type these after they have read the preview. A new plan without an id gets one from its request's id. */
static void pack_request(const struct command *command, uint32_t level, struct arena *arena,
                         struct bytes *out)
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
    if (level >= LEVEL_8)
        leave_out_sealed(type->schema, body, arena);
    bytes_printf(out, "%" PRIu32 "\n", type->number);
    schema_pack(type->schema, body, out);
}

void preview_token(struct store *store, struct arena *arena, const struct command *command,
                   char out[PREVIEW_TOKEN_BYTES])
{
    uint8_t digest[DIGEST_BYTES];
    facts_fn *add_facts = facts_of[command->type->previews];
    struct facts facts = {.reader = {.store = store}, .arena = arena, .command = command};
    bytes_init(&facts.text, 0);
    pack_request(command, store_meta(store)->level, arena, &facts.text);
    if (add_facts != NULL)
        add_facts(&facts);
    hash_once(facts.text.data, facts.text.length, digest);
    bytes_done(&facts.text);
    hex_encode(digest, (PREVIEW_TOKEN_BYTES - 1) / 2, out);
}
