/* How incidents and their notes are kept. */
#include <inttypes.h>

#include "fsm/apply.h"
#include "fsm/incident/incident.h"

/* Fuzzed by: route */

#define PERSON(type_name, member) ROW(type_name, member, FIELD_TEXT, .max = PRINCIPAL_BYTES_MAX)
#define SENTENCE(member)          ROW(incident, member, FIELD_TEXT, .max = REASON_BYTES_MAX)

static const struct field attachment_fields[] = {
    ROW(attachment, name, FIELD_TEXT, .required = true, .max = ATTACHMENT_NAME_BYTES_MAX),
    ROW(attachment, value, FIELD_TEXT, .max = ATTACHMENT_TEXT_BYTES_MAX, .help = "of a reference"),
    ROW(attachment, size, FIELD_U64, .omit_empty = true, .help = "of a file, in bytes"),
    ROW(attachment, sha256, FIELD_BLOB, .omit_empty = true, .min = DIGEST_BYTES, .max = DIGEST_BYTES),
    ROW_AS(attachment, bundle_ms, "bundle_made", FIELD_TIME, .omit_empty = true,
           .help = "of a file that is a support bundle"),
    ROW_AS(attachment, attached_ms, "attached", FIELD_TIME),
    ROW(attachment, seq, FIELD_U64, .help = "of the audit record"),
    ROW_AS(
        attachment, is_context, "context", FIELD_BOOL, .level = ADDED_LATER, .omit_empty = true,
        .help =
            "outside the limits of the role that opened the incident, so it doesn't restrict who closes it"),
};
const struct schema attachment_schema = SCHEMA("attachment", struct attachment, attachment_fields);

static const struct field incident_fields[] = {
    ROW(incident, id, FIELD_U64, .required = true, .min = 1),
    ROW(incident, title, FIELD_TEXT, .required = true, .max = INCIDENT_TITLE_BYTES_MAX),
    ROW_AS(incident, since_ms, "since", FIELD_TIME),
    ROW_AS(incident, opened_ms, "opened", FIELD_TIME),
    PERSON(incident, opened_by),
    ROW_AS(incident, closed_ms, "closed", FIELD_TIME),
    PERSON(incident, closed_by),
    SENTENCE(cause),
    SENTENCE(lacking),
    SENTENCE(close_reason),
    ROW(incident, opened_seq, FIELD_U64, .hidden = true),
    ROW(incident, closed_seq, FIELD_U64, .hidden = true),
    ROW_AS(incident, note_count, "notes", FIELD_U64),
    ROW(incident, attached, FIELD_LIST, .schema = &attachment_schema,
        .count_offset = offsetof(struct incident, attached_count), .max = INCIDENT_ATTACHMENTS_MAX),
};
const struct schema incident_schema = SCHEMA("stored incident", struct incident, incident_fields);

static const struct field note_fields[] = {
    ROW_AS(incident_note, at_ms, "at", FIELD_TIME),
    ROW(incident_note, number, FIELD_U64),
    ROW_AS(incident_note, written_ms, "written", FIELD_TIME),
    ROW(incident_note, seq, FIELD_U64),
    PERSON(incident_note, actor),
    ROW(incident_note, text, FIELD_TEXT, .required = true, .max = INCIDENT_NOTE_BYTES_MAX),
};
const struct schema incident_note_schema = SCHEMA("stored note", struct incident_note, note_fields);

struct store_key incident_prefix(bool only_open)
{
    return only_open ? store_key1('j', span_text("o")) : store_key1('j', span_text("i"));
}

static struct store_key incident_key(bool only_open, uint64_t id)
{
    struct store_key key = incident_prefix(only_open);
    store_key_append_u64(&key, ~id);
    return key;
}

struct store_key incident_note_key(uint64_t id, uint64_t at_ms, uint64_t number)
{
    struct store_key key = store_key1('j', span_text("n"));
    store_key_append_u64(&key, id);
    store_key_append_u64(&key, at_ms);
    store_key_append_u64(&key, number);
    return key;
}

uint64_t incident_key_id(struct span key)
{
    return key.bytes == 2 + 8 ? ~get_u64((const uint8_t *)key.data + 2) : 0;
}

bool incident_read(struct reader reader, uint64_t id, struct arena *arena, struct incident *out)
{
    const struct store_key key = incident_key(false, id);
    return reader_get_record(reader, &key, &incident_schema, arena, out);
}

bool incident_find(struct reader reader, const char *id, struct arena *arena, struct incident *out)
{
    uint64_t number;
    return id[0] != '0' && parse_u64(id, INT64_MAX, &number) && incident_read(reader, number, arena, out);
}

void incident_save(struct apply *apply, const struct incident *self)
{
    const struct store_key key = incident_key(false, self->id), open = incident_key(true, self->id);
    store_put_record(apply->store, &key, &incident_schema, self);
    if (self->closed_ms == 0)
        store_put(apply->store, &open, span_of(NULL, 0));
    else
        store_delete(apply->store, &open);
}

struct id_list {
    uint64_t *ids;
    uint32_t count, count_max;
};

static bool gather_id(void *context, struct span key, struct span value)
{
    struct id_list *list = context;
    (void)value;
    list->ids[list->count++] = incident_key_id(key);
    return list->count < list->count_max;
}

uint64_t incident_last_id(struct reader reader)
{
    const struct store_key all = incident_prefix(false);
    uint64_t id = 0;
    reader_scan(reader, &all, false, gather_id, &(struct id_list){.ids = &id, .count_max = 1});
    return id;
}

uint32_t incident_open_ids(struct reader reader, uint64_t out[INCIDENTS_OPEN_MAX])
{
    const struct store_key open = incident_prefix(true);
    struct id_list list = {.count_max = INCIDENTS_OPEN_MAX};
    list.ids = out;
    reader_scan(reader, &open, false, gather_id, &list);
    return list.count;
}

uint64_t incident_held_ms(struct reader reader, struct arena *arena, const char **by)
{
    uint64_t ids[INCIDENTS_OPEN_MAX], held_ms = 0;
    const uint32_t count = incident_open_ids(reader, ids);
    for (uint32_t i = 0; i < count; i++) {
        struct incident self;
        SCOPED_ARENA(one, INCIDENT_ARENA_BYTES);
        if (incident_read(reader, ids[i], &one, &self) && (held_ms == 0 || self.since_ms < held_ms)) {
            held_ms = self.since_ms;
            *by = arena_printf(arena, "incident %" PRIu64 " is open", self.id);
        }
    }
    return held_ms;
}
