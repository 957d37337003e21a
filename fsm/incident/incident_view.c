/* Incidents as readers see them, and as commands answer. */
#include <jansson.h>

#include "base/check.h"
#include "base/schema/json_text.h"
#include "base/schema/shape.h"
#include "fsm/apply.h"
#include "fsm/incident/checks.h"

static json_t *checks_json(const struct finding *findings)
{
    json_t *list = json_array();
    for (size_t i = 0; i < CHECK_COUNT; i++) {
        const struct finding *finding = &findings[i];
        json_array_append_new(
            list, json_pack("{s:s, s:s, s:s, s:o, s:o, s:o, s:o}", "name", incident_checks[i].name, "about",
                            incident_checks[i].about, "answer", answer_names[finding->answer], "text",
                            json_of_text(finding->text), "since", json_of_time(finding->since_ms), "seq",
                            finding->seq != 0 ? json_integer((json_int_t)finding->seq) : json_null(),
                            "command", json_of_text(finding->command)));
    }
    return list;
}

json_t *incident_json(const struct incident *self, const struct finding *findings, uint64_t now_ms)
{
    json_t *json = schema_to_json(&incident_schema, self);
    if (findings != NULL) {
        json_object_set_new(json, "checks", checks_json(findings));
        json_object_set_new(json, "as_of", json_of_time(now_ms));
    }
    return json;
}

void incident_answer(struct apply *apply, const struct incident *self, const struct finding *findings)
{
    json_t *json = incident_json(self, findings, apply_wall_ms(apply));
    const enum error_code code = value_from_json(json, apply_answer(apply), NULL);
    CHECK(code == ERROR_OK, "an incident is texts and numbers");
    json_decref(json);
}

static json_t *incident_item(void *context, struct view *view, struct span key, struct span value,
                             struct arena *arena)
{
    const enum incident_filter *filter = context;
    struct incident self;
    (void)value; /* the index of open ones has none */
    if (!incident_read(view_reader(view), incident_key_id(key), arena, &self) ||
        (*filter == INCIDENTS_CLOSED && self.closed_ms == 0))
        return NULL;
    return incident_json(&self, NULL, 0);
}

enum error_code view_incidents(struct view *self, enum incident_filter filter, const struct page *page,
                               json_t **out, struct error *error)
{
    const struct store_key prefix = incident_prefix(filter == INCIDENTS_OPEN);
    return view_page(self, &prefix, page, incident_item, &filter, out, error);
}

/* --- what these answers are made of --- */

static const struct field check_fields[] = {
    SHAPE_TEXT("name"),
    SHAPE_TEXT("about", .help = "when it is met"),
    SHAPE_WORD("answer", answer_names, .help = "none: nothing is attached that it could be about"),
    SHAPE_TEXT("text", .help = "why, for people"),
    SHAPE_TIME("since", OR_NULL),
    SHAPE_COUNT("seq", .help = "of the audit record that shows it", OR_NULL),
    SHAPE_TEXT("command", .help = "that brings what is missing, or shows more", OR_NULL),
};
static const struct schema check_shape = SHAPE("incident check", check_fields);

static const struct field incident_fields[] = {
    SHAPE_COUNT("id"),
    SHAPE_TEXT("title"),
    SHAPE_TIME("since", .help = "when it began"),
    SHAPE_TIME("opened"),
    SHAPE_TEXT("opened_by"),
    SHAPE_TIME("closed", OR_NULL),
    SHAPE_TEXT("closed_by", OR_NULL),
    SHAPE_TEXT("cause", .help = "as given at closing", OR_NULL),
    SHAPE_TEXT("lacking", .help = "the checks that were open or unknown at closing", OR_NULL),
    SHAPE_TEXT("close_reason", OR_NULL),
    SHAPE_COUNT("notes"),
    SHAPE_LIST("attached", attachment_schema),
    SHAPE_LIST("checks", check_shape, .help = "of one incident, and in the answer to closing it",
               OR_LEFT_OUT),
    SHAPE_TIME("as_of", .help = "when the checks held", OR_LEFT_OUT),
};
const struct schema incident_shape = SHAPE("incident", incident_fields);
static const struct field page_fields[] = SHAPE_PAGE(incident_shape);
const struct schema incident_page_shape = SHAPE("incident page", page_fields);

static const struct field noted_fields[] = {
    SHAPE_COUNT("id", .help = "of the incident"),
    SHAPE_COUNT("number", .help = "of the note"),
    SHAPE_TIME("at"),
};
const struct schema incident_noted_shape = SHAPE("incident noted", noted_fields);
