/* Reads an audience's rights, and filters each kind of record by them. */
#include "fsm/access/audience.h"

#include <string.h>

#include "base/output.h"
#include "fsm/access/roles.h"
#include "fsm/fleet/host.h"
#include "fsm/fleet/stored/restart_record.h"
#include "fsm/permissions.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/storage/storage.h"

/* --- who --- */

static const struct audience *read_audience(struct view *view)
{
    static const struct audience node_itself = {.sees_all = true, .reads_trail = true};
    struct audience *self = (struct audience *)view_filter(view);
    struct rights rights;
    if (self == NULL || self->is_trusted)
        return &node_itself;
    if (self->has_rights || self->principal == NULL)
        return self;
    self->has_rights = true; /* first, because the records of roles pass the filter too */
    if (rights_read(view_reader(view), self->arena, self->principal, self->credential, &rights)) {
        self->sees_all = !rights_limit(self->arena, &rights, PERMISSION_WRITE_PLANS, &self->limits);
        self->reads_trail = roles_have(rights.roles | rights.limited, PERMISSION_READ_AUDIT);
    }
    return self;
}

bool audience_sees_scope(struct view *view, const char *artifact, const struct field_pair *labels,
                         size_t count)
{
    const struct audience *self = read_audience(view);
    return self->sees_all ||
           (artifact != NULL && limits_cover_rollout(&self->limits, artifact, labels, count));
}

const char *audience_describe(struct view *view, struct arena *arena)
{
    const struct audience *self = read_audience(view);
    SCOPED_BYTES(text, 0);
    bytes_printf(&text, "%d %d", self->sees_all, self->reads_trail);
    for (size_t i = 0; i < self->limits.count; i++)
        bytes_printf(&text, " %zu %s", strlen(self->limits.texts[i]), self->limits.texts[i]);
    return arena_text(arena, (const char *)text.data, text.length);
}

/* --- what --- */

struct screening {
    struct view *view;
    const char *artifact;
    struct arena *arena;
    struct field_pair *labels; /* that the hosts of the record have */
    size_t label_count;
};

static void choose_text(const struct screening *self, const char **text, const char *cause)
{
    if (cause != *text && !audience_sees_scope(self->view, self->artifact, self->labels, self->label_count))
        *text = cause;
}

static void screen_text(const struct screening *self, const char **text)
{
    choose_text(self, text, output_remove(*text, self->arena));
}

static void screen_failure(const struct screening *self, const char **text)
{
    *text = output_unwrap(*text, self->arena);
    screen_text(self, text);
}

static void screen_comparison(const struct screening *self, struct answer_comparison *comparison)
{
    choose_text(self, &comparison->detail, output_remove_from_comparison(comparison->detail, self->arena));
}

/* Converted data has output in the reasons of many kinds of records, so all texts are searched. */
static void screen_fields(const struct screening *self, const struct schema *schema, void *record)
{
    for (const struct field *field = schema->fields; field < schema->fields + schema->field_count; field++) {
        void *member = (char *)record + field->offset;
        const bool has_items =
            field->type == FIELD_LIST || field->type == FIELD_TEXTS || field->type == FIELD_MAP;
        const size_t count = has_items ? *(size_t *)((char *)record + field->count_offset) : 0;
        if (field->type == FIELD_TEXT)
            screen_text(self, member);
        else if (field->type == FIELD_STRUCT)
            screen_fields(self, field->schema, member);
        for (size_t i = 0; i < count; i++)
            if (field->type == FIELD_LIST)
                screen_fields(self, field->schema, *(char **)member + i * field->schema->bytes);
            else
                screen_text(self, field->type == FIELD_TEXTS ? &(*(const char ***)member)[i]
                                                             : &(*(struct field_pair **)member)[i].value);
    }
}

static void screen_host(struct screening *self, struct host *host)
{
    self->labels = host->labels;
    self->label_count = host->label_count;
    for (size_t i = 0; i < host->artifact_count; i++) {
        struct host_told *told = &host->artifacts[i].told;
        self->artifact = told->name;
        if (text_given(told->detail))
            screen_failure(self, &told->detail);
        choose_text(self, &told->left_output, NULL);
        screen_text(self, &told->drain_failure);
        screen_comparison(self, &told->comparison);
        if (told->waits != NULL)
            choose_text(self, &told->waits, output_remove_from_wait(told->waits));
    }
}

static void screen_plan_host(const struct screening *self, struct plan_node *node)
{
    screen_failure(self, &node->detail);
    choose_text(self, &node->output, NULL);
}

/* In converted data, the reason for a rollback may only name the host that has the output. */
static const char *complete_harm(const struct screening *self, const struct plan *plan)
{
    struct plan_node node;
    const char *cause, *host_id = output_find_host(plan->guard.harm, self->arena, &cause);
    if (host_id == NULL || !name_valid(host_id))
        return plan->guard.harm;
    const struct store_key key = plan_node_key(plan->plan_id, host_id);
    const char *output = view_get_record(self->view, &key, &plan_node_schema, self->arena, &node)
                             ? output_find(output_unwrap(node.detail, self->arena))
                             : NULL;
    if (output == NULL)
        return plan->guard.harm;
    const char *last = strrchr(output, '\n');
    return arena_printf(self->arena, "%s%.*s%s%s", cause, (int)strcspn(output, "\n"), output,
                        last != NULL ? " " : "", last != NULL ? last + 1 : "");
}

static void screen_plan(struct screening *self, struct plan *plan)
{
    const char *recorded = output_remove(plan->guard.harm, self->arena);
    self->artifact = plan->artifact.name;
    self->label_count = plan->stage_count > 0 ? plan_find_scope(plan, self->arena, &self->labels) : 0;
    plan->guard.harm = complete_harm(self, plan);
    if (recorded != NULL && plan->last_reason != NULL && strcmp(recorded, plan->last_reason) == 0)
        plan->last_reason = plan->guard.harm;
    screen_comparison(self, &plan->guard.comparison);
    screen_fields(self, &plan_schema, plan);
}

/* A plan's host passes twice, the second time with its artifact. Readers of the audit trail get its records whole, or their
 * hashes would be wrong. */
static void screen_record(struct view *view, const struct schema *schema, void *record, const char *artifact,
                          struct arena *arena)
{
    struct screening self = {.view = view, .artifact = artifact, .arena = arena};
    if (schema == &older_schema) {
        const struct restart_request *request = record;
        self = (struct screening){view, request->artifact, arena, request->labels, request->label_count};
    }
    if (schema == &host_schema)
        screen_host(&self, record);
    else if (schema == &plan_schema)
        screen_plan(&self, record);
    else if (schema == &plan_node_schema && artifact != NULL)
        screen_plan_host(&self, record);
    else if (schema != &plan_node_schema && (schema != &audit_schema || !read_audience(view)->reads_trail))
        screen_fields(&self, schema, record);
}

void audience_attach(struct audience *self, struct view *view)
{
    self->filter.apply = screen_record;
    view_set_filter(view, &self->filter);
}
