/* The commands of incidents: open, note, attach, close. */
#include "fsm/incident/incident.h"

#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "fsm/commands.h"
#include "fsm/incident/checks.h"

#define CLOCKS_DIFFER_MS    300000u /* a client's clock may be this far ahead */
#define FILE_NAME_BYTES_MAX 255u

/* --- bodies --- */

struct incident_file {
    const char *name;
    uint64_t size;
    struct span sha256;
    uint64_t bundle_ms;
};
struct incident_request { /* each command has some of these */
    const char *incident_id, *title, *text, *cause, *reason;
    uint64_t time_ms;
    const char **attach;
    size_t attach_count;
    struct incident_file *files;
    size_t file_count;
};

#define INCIDENT_ID ROW(incident_request, incident_id, FIELD_NAME, .required = true)
#define ATTACH                                                                                               \
    ROW(incident_request, attach, FIELD_TEXTS,                                                               \
        .count_offset = offsetof(struct incident_request, attach_count), .max = INCIDENT_ATTACHMENTS_MAX,    \
        .help = "plan/ID, switch/NAME, flag/KEY, host/NAME, node/NAME, incident/NUMBER, or NAME=TEXT")

static const struct field open_fields[] = {
    ROW(incident_request, title, FIELD_TEXT, .required = true, .max = INCIDENT_TITLE_BYTES_MAX),
    ROW_AS(incident_request, time_ms, "since", FIELD_TIME, .help = "when it began; an hour ago without it"),
    ATTACH,
};
static const struct schema open_schema = SCHEMA("incident.open", struct incident_request, open_fields);

static const struct field note_fields[] = {
    INCIDENT_ID,
    ROW(incident_request, text, FIELD_TEXT, .required = true, .max = INCIDENT_NOTE_BYTES_MAX),
    ROW_AS(incident_request, time_ms, "at", FIELD_TIME, .help = "when it happened; now without it"),
};
static const struct schema note_schema = SCHEMA("incident.note", struct incident_request, note_fields);

static const struct field file_fields[] = {
    ROW(incident_file, name, FIELD_TEXT, .required = true, .max = FILE_NAME_BYTES_MAX),
    ROW(incident_file, size, FIELD_U64, .help = "in bytes"),
    ROW(incident_file, sha256, FIELD_BLOB, .required = true, .min = DIGEST_BYTES, .max = DIGEST_BYTES),
    ROW_AS(incident_file, bundle_ms, "bundle_made", FIELD_TIME,
           .help = "of a support bundle: created_at of its manifest"),
};
static const struct schema file_schema = SCHEMA("attached file", struct incident_file, file_fields);
static const struct field attach_fields[] = {
    INCIDENT_ID,
    ATTACH,
    ROW(incident_request, files, FIELD_LIST, .schema = &file_schema,
        .count_offset = offsetof(struct incident_request, file_count), .max = INCIDENT_ATTACHMENTS_MAX,
        .help = "their content isn't kept"),
};
static const struct schema attach_schema = SCHEMA("incident.attach", struct incident_request, attach_fields);

static const struct field close_fields[] = {
    INCIDENT_ID,
    ROW(incident_request, cause, FIELD_TEXT, .max = REASON_BYTES_MAX, .help = "the root cause"),
    ROW(incident_request, reason, FIELD_TEXT, .max = REASON_BYTES_MAX,
        .help = "why it is closed though checks are open or unknown; required then"),
};
static const struct schema close_schema = SCHEMA("incident.close", struct incident_request, close_fields);

/* --- what they share --- */

static bool load_incident(struct apply *apply, const char *id, struct incident *out)
{
    if (incident_find(apply_reader(apply), id, apply->arena, out))
        return true;
    apply_refuse(apply, RESULT_INCIDENT_NOT_FOUND, "there is no incident %s", id);
    return false;
}

static const char *unless_blank(const char *text)
{
    return text == NULL || text_is_blank(text) ? NULL : text;
}

/* A time that is ahead only because clocks differ becomes now. @return 0 after a refusal */
static uint64_t past_time_ms(struct apply *apply, const char *path, uint64_t given_ms, uint64_t back_ms)
{
    const uint64_t now_ms = apply_wall_ms(apply);
    if (given_ms == 0)
        return now_ms > back_ms ? now_ms - back_ms : 1;
    if (given_ms <= now_ms + CLOCKS_DIFFER_MS)
        return given_ms < now_ms ? given_ms : now_ms;
    apply_refuse_with(apply, RESULT_INVALID, "path", path, "%s: is in the future", path);
    return 0;
}

static uint64_t next_seq(const struct apply *apply)
{
    return store_meta(apply->store)->audit_seq + 1;
}

/* @param fields  the first is left for the title; those without a value are dropped */
static void record_event(struct apply *apply, const struct incident *self, struct audit_record record,
                         struct field_pair *fields, size_t field_count)
{
    fields[0] = (struct field_pair){"title", self->title};
    for (size_t i = 0; i < field_count; i++)
        if (fields[i].value != NULL)
            fields[record.field_count++] = fields[i];
    record.fields = fields;
    record.category = AUDIT_SYSTEM;
    record.resource_type = INCIDENT_RESOURCE;
    record.resource = apply_number(apply, self->id);
    apply_record(apply, &record);
}

static const char *time_text(struct apply *apply, uint64_t wall_ms)
{
    char *text = arena_new(apply->arena, TIME_TEXT_BYTES);
    time_format(wall_ms, text);
    return text;
}

/* --- attaching --- */

/* A reference or a file takes the place of one with its name. @return false after a refusal */
static bool add_attachment(struct apply *apply, struct incident *self, struct attachment added)
{
    struct attachment *place = incident_attachment(self, added.name);
    if (place == NULL && self->attached_count == INCIDENT_ATTACHMENTS_MAX) {
        apply_refuse(apply, RESULT_TOO_MANY,
                     "an incident takes %u attachments; open another one, and attach this one to it",
                     INCIDENT_ATTACHMENTS_MAX);
        return false;
    }
    added.attached_ms = apply_wall_ms(apply);
    added.seq = next_seq(apply);
    *(place != NULL ? place : &self->attached[self->attached_count++]) = added;
    return true;
}

static bool add_file(struct apply *apply, struct incident *self, const struct incident_file *file,
                     struct bytes *list)
{
    char hex[2 * DIGEST_BYTES + 1];
    const struct attachment added = {.name = arena_printf(apply->arena, "file/%s", file->name),
                                     .size = file->size,
                                     .sha256 = file->sha256,
                                     .bundle_ms = file->bundle_ms};
    hex_encode(file->sha256.data, DIGEST_BYTES, hex);
    bytes_printf(list, "%s%s (%" PRIu64 " bytes, sha256:%s)", list->length > 0 ? ", " : "", added.name,
                 file->size, hex);
    return add_attachment(apply, self, added);
}

/* @return all of it as text, for the record; NULL: nothing, or a refusal */
static const char *attach_all(struct apply *apply, struct incident *self,
                              const struct incident_request *request)
{
    struct attachment *room = arena_new(apply->arena, INCIDENT_ATTACHMENTS_MAX * sizeof *room), one;
    bool good = true;
    for (size_t i = 0; i < self->attached_count; i++)
        room[i] = self->attached[i];
    self->attached = room;
    SCOPED_BYTES(list, 0);
    for (size_t i = 0; good && i < request->attach_count; i++) {
        good = attachment_read(apply, request->attach[i], &one) && add_attachment(apply, self, one);
        bytes_printf(&list, "%s%s", i > 0 ? ", " : "", request->attach[i]);
    }
    for (size_t i = 0; good && i < request->file_count; i++)
        good = add_file(apply, self, &request->files[i], &list);
    return good && list.length > 0 ? arena_text(apply->arena, (const char *)list.data, list.length) : NULL;
}

static void attach_to_incident(struct apply *apply, const void *body)
{
    const struct incident_request *request = body;
    struct incident self;
    if (!load_incident(apply, request->incident_id, &self))
        return;
    struct field_pair fields[] = {{0}, {"attached", attach_all(apply, &self, request)}};
    if (fields[1].value == NULL) {
        if (!apply_refused(apply))
            apply_refuse_with(apply, RESULT_INVALID, "path", "attach", "attach: names nothing");
        return;
    }
    record_event(apply, &self,
                 (struct audit_record){.event_name = EVENT_INCIDENT_ATTACHED, .action = "attach"}, fields, 2);
    incident_save(apply, &self);
    incident_answer(apply, &self, NULL);
}

const struct command_type incident_attach_command = {
    .number = 182,
    .name = "incident.attach",
    .schema = &attach_schema,
    .handler = attach_to_incident,
    .answer = &incident_shape,
    .permission = PERMISSION_INCIDENTS,
    .touches = TOUCHES_NOTHING,
};

/* --- opening, and notes --- */

static void open_incident(struct apply *apply, const void *body)
{
    const struct incident_request *request = body;
    uint64_t open_ids[INCIDENTS_OPEN_MAX];
    if (incident_open_ids(apply_reader(apply), open_ids) == INCIDENTS_OPEN_MAX) {
        apply_refuse(apply, RESULT_TOO_MANY, "%u incidents are open; close one first", INCIDENTS_OPEN_MAX);
        return;
    }
    struct incident self = {.id = incident_last_id(apply_reader(apply)) + 1,
                            .title = request->title,
                            .since_ms =
                                past_time_ms(apply, "since", request->time_ms, INCIDENT_LOOKS_BACK_MS),
                            .opened_ms = apply_wall_ms(apply),
                            .opened_by = apply->principal,
                            .opened_seq = next_seq(apply)};
    if (apply_refused(apply))
        return;
    struct field_pair fields[] = {
        {0}, {"attached", attach_all(apply, &self, request)}, {"since", time_text(apply, self.since_ms)}};
    if (apply_refused(apply))
        return;
    for (size_t i = 0; i < self.attached_count; i++)
        self.attached[i].is_context = !rooms.access.covers_attachment(apply, &self.attached[i]);
    record_event(apply, &self, (struct audit_record){.event_name = EVENT_INCIDENT_OPENED, .action = "open"},
                 fields, 3);
    incident_save(apply, &self);
    incident_answer(apply, &self, NULL);
    apply->code = RESULT_CREATED;
}

const struct command_type incident_open_command = {
    .number = 180,
    .name = "incident.open",
    .schema = &open_schema,
    .handler = open_incident,
    .answer = &incident_shape,
    .permission = PERMISSION_INCIDENTS,
    .touches = TOUCHES_NOTHING,
};

static void add_note(struct apply *apply, const void *body)
{
    const struct incident_request *request = body;
    struct incident self;
    if (!load_incident(apply, request->incident_id, &self))
        return;
    if (self.note_count >= INCIDENT_NOTES_MAX) {
        apply_refuse(apply, RESULT_TOO_MANY,
                     "an incident takes %u notes; open another one, and attach this one to it",
                     INCIDENT_NOTES_MAX);
        return;
    }
    const struct incident_note note = {.at_ms = past_time_ms(apply, "at", request->time_ms, 0),
                                       .number = ++self.note_count,
                                       .written_ms = apply_wall_ms(apply),
                                       .seq = next_seq(apply),
                                       .actor = apply->principal,
                                       .text = request->text};
    if (apply_refused(apply))
        return;
    const struct store_key key = incident_note_key(self.id, note.at_ms, note.number);
    struct field_pair fields[] = {{0}, {"at", time_text(apply, note.at_ms)}, {"text", note.text}};
    record_event(apply, &self, (struct audit_record){.event_name = EVENT_INCIDENT_NOTED, .action = "note"},
                 fields, 3);
    store_put_record(apply->store, &key, &incident_note_schema, &note);
    incident_save(apply, &self);
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 3);
    value_u64(answer, "id", self.id);
    value_u64(answer, "number", note.number);
    value_time(answer, "at", note.at_ms);
}

const struct command_type incident_note_command = {
    .number = 181,
    .name = "incident.note",
    .schema = &note_schema,
    .handler = add_note,
    .answer = &incident_noted_shape,
    .permission = PERMISSION_INCIDENTS,
    .touches = TOUCHES_NOTHING,
};

/* --- closing --- */

/* "quiet, review"; NULL: none is open or unknown */
static const char *lacking_checks(struct apply *apply, const struct finding *findings)
{
    const char *names = NULL;
    for (size_t i = 0; i < CHECK_COUNT; i++)
        if (findings[i].answer >= ANSWER_UNKNOWN)
            names = names ? arena_printf(apply->arena, "%s, %s", names, incident_checks[i].name)
                          : incident_checks[i].name;
    return names;
}

static void record_closing(struct apply *apply, const struct incident *self, const struct finding *findings)
{
    struct field_pair fields[3 + CHECK_COUNT] = {{0}, {"cause", self->cause}, {"lacking", self->lacking}};
    for (size_t i = 0; i < CHECK_COUNT; i++)
        fields[3 + i] = (struct field_pair){
            arena_printf(apply->arena, "check_%s", incident_checks[i].name),
            arena_printf(apply->arena, "%s: %s", answer_names[findings[i].answer], findings[i].text)};
    record_event(apply, self,
                 (struct audit_record){
                     .event_name = EVENT_INCIDENT_CLOSED, .action = "close", .reason = self->close_reason},
                 fields, 3 + CHECK_COUNT);
}

static void close_incident(struct apply *apply, const void *body)
{
    const struct incident_request *request = body;
    struct incident self;
    struct finding findings[CHECK_COUNT];
    if (!load_incident(apply, request->incident_id, &self))
        return;
    if (self.closed_ms != 0) {
        apply_refuse(apply, RESULT_INCIDENT_CLOSED, "incident %" PRIu64 " was closed at %s by %s", self.id,
                     time_text(apply, self.closed_ms), self.closed_by);
        return;
    }
    self.closed_ms = apply_wall_ms(apply);
    self.closed_by = apply->principal;
    self.closed_seq = next_seq(apply);
    self.cause = unless_blank(request->cause);
    self.close_reason = unless_blank(request->reason);
    checks_evaluate(apply_reader(apply), &self, false, NULL, store_meta(apply->store)->tally, apply->arena,
                    findings);
    self.lacking = lacking_checks(apply, findings);
    if (self.lacking != NULL && self.close_reason == NULL) {
        apply_refuse_with(apply, RESULT_INVALID, "path", "reason",
                          "reason: say why you close incident %" PRIu64 " while these checks aren't met: %s",
                          self.id, self.lacking);
        return;
    }
    record_closing(apply, &self, findings);
    incident_save(apply, &self);
    incident_answer(apply, &self, findings);
}

const struct command_type incident_close_command = {
    .number = 183,
    .name = "incident.close",
    .schema = &close_schema,
    .handler = close_incident,
    .answer = &incident_shape,
    .permission = PERMISSION_INCIDENTS,
    .touches = TOUCHES_ATTACHMENTS,
    .safety = COMMAND_TERMINAL,
};
