/* What belongs to a new incident: the plans and kill switches that recent records name (`attaches` in events.def). */
#include <jansson.h>
#include <string.h>

#include "base/schema/shape.h"
#include "fsm/incident/incident.h"
#include "fsm/trail/audit.h"
#include "fsm/trail/audit_query_view.h"

#define FOUND_MAX   48u /* of an incident's 64 attachments; the others are left for people */
#define RECORDS_MAX 1000u

struct search {
    json_t *seen, *attach;
    uint32_t records;
    bool is_cut;
};

static bool take_resource(void *context, const struct audit_record *record)
{
    struct search *self = context;
    const struct event_attachment *rule = &event_type_find(record->event_name)->attaches;
    const char *value = rule->key != NULL ? audit_field(record, rule->key) : NULL;
    char name[ATTACHMENT_NAME_BYTES_MAX + 1];
    self->is_cut = ++self->records > RECORDS_MAX;
    if (self->is_cut || record->resource == NULL ||
        (rule->key != NULL && (value == NULL || strcmp(value, rule->value) != 0)))
        return !self->is_cut;
    text_print(name, sizeof name, "%s/%.*s", rule->kind, (int)strcspn(record->resource, "/"),
               record->resource);
    const bool belongs = !rule->is_gone && json_object_get(self->seen, name) == NULL;
    json_object_set_new(self->seen, name, json_true());
    self->is_cut = belongs && json_array_size(self->attach) == FOUND_MAX;
    if (belongs && !self->is_cut)
        json_array_insert_new(self->attach, 0, json_string(name));
    return !self->is_cut;
}

enum error_code view_incident_related(struct view *self, uint64_t since_ms, json_t **out, struct error *error)
{
    struct search search = {.seen = json_object(), .attach = json_array()};
    SCOPED_BYTES(names, 0);
    for (const struct event_type *event = event_types; event->name != NULL; event++)
        if (event->attaches.kind != NULL)
            bytes_printf(&names, "%s%s", names.length > 0 ? "," : "", event->name);
    bytes_append(&names, "", 1);
    const struct audit_filter filter = {
        .event_type = (const char *)names.data, .outcome = "success", .start_ms = since_ms};
    uint64_t next_seq = 0;
    const enum error_code code =
        view_audit_page(self, &filter, false, 0, take_resource, &search, &next_seq, error);
    if (code == ERROR_OK)
        *out = json_pack("{s:O, s:b}", "attach", search.attach, "more", search.is_cut || next_seq != 0);
    json_decref(search.attach);
    json_decref(search.seen);
    return code;
}

static const struct field related_fields[] = {
    SHAPE_TEXTS("attach", .help = "for POST /v1/incidents, the oldest first"),
    SHAPE_YES_NO("more", .help = "too much has happened, and these are only the newest"),
};
const struct schema incident_related_shape = SHAPE("incident related", related_fields);
