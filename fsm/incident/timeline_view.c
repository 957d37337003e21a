/* An incident's timeline: the trail from `since` to its closing, with the notes between. Records that concern it stand alone, and
 * each run of others is folded into one item. After the closing record only the incident's own ones follow. */
#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "base/clock.h"
#include "base/schema/json_text.h"
#include "base/schema/shape.h"
#include "fsm/incident/incident.h"
#include "fsm/trail/audit_store.h"
#include "fsm/trail/record_view.h"

/* Fuzzed by: route */

/* Records that one page looks at. More than there are notes, whose records are left out: so no page but the last is empty. */
#define PAGE_RECORDS_MAX (2u * INCIDENT_NOTES_MAX)
#define FOLD_EVENTS_MAX  4u /* that a fold names */
#define CURSOR_PARTS     3u

struct place { /* what comes next */
    uint64_t seq, note_at_ms, note_number;
};

struct fold {
    uint64_t count, seq, timestamp; /* of its first record */
    json_t *first;                  /* that record as an item */
    struct {
        char name[NAME_BYTES_MAX + 1];
        uint64_t count;
    } events[FOLD_EVENTS_MAX];
};

struct timeline {
    struct view *view;
    struct arena *arena; /* the page's */
    struct scope scope;
    const struct incident *incident;
    const char *resource;
    struct place place;
    struct incident_note note; /* the next one; without a text there is none */
    struct fold fold;
    json_t *items;
};

/* --- items --- */

static json_t *item_json(const char *kind, uint64_t timestamp, const char *actor, const char *text,
                         uint64_t seq, uint64_t records)
{
    return json_pack("{s:s, s:o, s:o, s:o, s:I, s:I}", "kind", kind, "timestamp", json_of_time(timestamp),
                     "actor", json_of_text(actor), "text", json_of_text(text), "seq", (json_int_t)seq,
                     "records", (json_int_t)records);
}

static json_t *record_json(struct view *view, const char *kind, const struct audit_record *record,
                           struct arena *arena)
{
    return item_json(kind, record->timestamp, record->actor, view_record_text(view, record, arena),
                     record->seq, 1);
}

static void add_item(struct timeline *self, json_t *item)
{
    json_array_append_new(self->items, view_shown(self->view, item, "timeline of incident", self->resource));
}

static void fold_record(struct timeline *self, const struct audit_record *record, struct arena *arena)
{
    struct fold *fold = &self->fold;
    if (fold->count++ == 0) {
        fold->seq = record->seq;
        fold->timestamp = record->timestamp;
        fold->first = record_json(self->view, "folded", record, arena);
    }
    for (size_t i = 0; i < FOLD_EVENTS_MAX; i++) {
        if (fold->events[i].count == 0)
            text_print(fold->events[i].name, sizeof fold->events[i].name, "%s", record->event_name);
        if (strcmp(fold->events[i].name, record->event_name) == 0) {
            fold->events[i].count++;
            return;
        }
    }
}

/* "14 other records: 3 flags.set, 11 host.enrolled" */
static const char *fold_text(const struct fold *fold, struct arena *arena)
{
    const char *text = arena_printf(arena, "%" PRIu64 " other records", fold->count);
    uint64_t named = 0;
    for (size_t i = 0; i < FOLD_EVENTS_MAX && fold->events[i].count > 0; i++) {
        text = arena_printf(arena, "%s%s %" PRIu64 " %s", text, i == 0 ? ":" : ",", fold->events[i].count,
                            fold->events[i].name);
        named += fold->events[i].count;
    }
    return named == fold->count ? text
                                : arena_printf(arena, "%s, and %" PRIu64 " more", text, fold->count - named);
}

static void end_fold(struct timeline *self)
{
    const struct fold *fold = &self->fold;
    if (fold->count == 1)
        add_item(self, json_incref(fold->first));
    else if (fold->count > 1)
        add_item(self, item_json("folded", fold->timestamp, NULL, fold_text(fold, self->arena), fold->seq,
                                 fold->count));
    json_decref(fold->first);
    self->fold = (struct fold){0};
}

/* --- notes and records --- */

static bool take_note(void *context, struct span key, struct span value)
{
    struct timeline *self = context;
    (void)key;
    if (!view_unpack(self->view, &incident_note_schema, value, self->arena, &self->note))
        self->note.text = NULL;
    return false;
}

static void find_note(struct timeline *self)
{
    const uint64_t id = self->incident->id;
    const struct store_key first = incident_note_key(id, self->place.note_at_ms, self->place.note_number),
                           limit = incident_note_key(id + 1, 0, 0);
    self->note.text = NULL;
    view_scan_range(self->view, &first, &limit, false, take_note, self);
}

static void add_note(struct timeline *self)
{
    const struct incident_note *note = &self->note;
    json_t *item = item_json("note", note->at_ms, note->actor, note->text, note->seq, 1);
    json_object_set_new(item, "written", json_of_time(note->written_ms));
    add_item(self, item);
    self->place.note_at_ms = note->at_ms;
    self->place.note_number = note->number + 1;
    find_note(self);
}

/* @return false: the trail has no more for this incident */
static bool find_record(struct timeline *self, struct arena *arena, struct audit_record *out)
{
    const uint64_t closed_seq = self->incident->closed_seq;
    uint64_t seq = self->place.seq;
    if (closed_seq != 0 && seq > closed_seq)
        seq = audit_first_of(view_reader(self->view), self->resource, seq);
    const struct store_key key = store_key_u64('a', seq);
    return view_get_record(self->view, &key, &audit_schema, arena, out);
}

static bool note_is_first(const struct incident_note *note, const struct audit_record *record)
{
    return note->at_ms != record->timestamp ? note->at_ms < record->timestamp : note->seq <= record->seq;
}

/* A fold takes a place on the page, too. @return false: the page is full, or there is no more */
static bool add_next(struct timeline *self, uint32_t limit, struct arena *arena, bool *more)
{
    struct audit_record record;
    const bool has_record = find_record(self, arena, &record);
    const bool is_note = self->note.text != NULL && (!has_record || note_is_first(&self->note, &record));
    *more = is_note || has_record;
    if (!*more)
        return false;
    const bool concerns = is_note || scope_has_record(&self->scope, &record);
    const bool is_left_out =
        !is_note && (concerns ? strcmp(record.event_name, EVENT_INCIDENT_NOTED) == 0 &&
                                    strcmp(record.resource, self->resource) == 0
                              : self->incident->closed_seq != 0 && record.seq > self->incident->closed_seq);
    if (concerns && !is_left_out)
        end_fold(self);
    if (!is_left_out && json_array_size(self->items) >= limit)
        return false;
    if (is_note) {
        add_note(self);
        return true;
    }
    self->place.seq = record.seq + 1;
    if (concerns && !is_left_out)
        add_item(self, record_json(self->view, "record", &record, arena));
    else if (!is_left_out)
        fold_record(self, &record, arena);
    return true;
}

/* --- pages --- */

static bool read_cursor(const char *cursor, struct arena *arena, struct place *out)
{
    uint64_t *const parts[CURSOR_PARTS] = {&out->seq, &out->note_at_ms, &out->note_number};
    for (size_t i = 0; i < CURSOR_PARTS; i++) {
        const size_t length = strcspn(cursor, "-");
        if (!parse_u64(arena_text(arena, cursor, length), INT64_MAX, parts[i]) ||
            (cursor[length] == '\0') != (i + 1 == CURSOR_PARTS))
            return false;
        cursor += length + 1;
    }
    return out->seq != 0;
}

/* What was pruned is said, so that a gap isn't taken for a quiet time. */
static void find_beginning(struct timeline *self)
{
    struct audit_anchor anchor;
    char time[TIME_TEXT_BYTES];
    const struct incident *incident = self->incident;
    const uint64_t first = view_audit_anchor(self->view, &anchor);
    const bool is_first_page = self->place.seq == 0;
    if (is_first_page ? anchor.timestamp >= incident->since_ms : self->place.seq < first) {
        time_format(anchor.timestamp, time);
        add_item(self, item_json("folded", is_first_page ? incident->since_ms : anchor.timestamp, NULL,
                                 arena_printf(self->arena, "The records up to %s were pruned.", time),
                                 anchor.record_seq, 0));
        self->place.seq = first;
    } else if (is_first_page) {
        self->place.seq =
            audit_seq_at(view_reader(self->view), first,
                         incident->opened_seq > first ? incident->opened_seq : first, incident->since_ms);
    }
}

static json_t *fill_page(struct timeline *self, uint32_t limit)
{
    bool more = true;
    self->items = json_array();
    self->resource = arena_printf(self->arena, "%" PRIu64, self->incident->id);
    scope_init(&self->scope, view_reader(self->view), self->incident, self->arena);
    find_beginning(self);
    find_note(self);
    SCOPED_ARENA(one, INCIDENT_ARENA_BYTES);
    for (uint32_t i = 0; i < PAGE_RECORDS_MAX && add_next(self, limit, &one, &more); i++)
        arena_clear(&one);
    end_fold(self);
    const struct place *next = &self->place;
    return json_pack("{s:o, s:s?}", "items", self->items, "next_cursor",
                     more ? arena_printf(self->arena, "%" PRIu64 "-%" PRIu64 "-%" PRIu64, next->seq,
                                         next->note_at_ms, next->note_number)
                          : NULL);
}

enum error_code view_incident_timeline(struct view *self, const char *id, const struct page *page,
                                       json_t **out, struct error *error)
{
    struct arena arena;
    struct incident incident;
    struct timeline timeline = {.view = self, .arena = &arena, .incident = &incident};
    json_t *json = NULL;
    arena_init(&arena, INCIDENT_ARENA_BYTES);
    const bool is_cursor = page->cursor == NULL || read_cursor(page->cursor, &arena, &timeline.place);
    if (is_cursor && incident_find(view_reader(self), id, &arena, &incident))
        json = fill_page(&timeline, page->limit);
    arena_done(&arena);
    if (view_result(self, error) != ERROR_OK) {
        json_decref(json);
        return error->code;
    }
    if (!is_cursor)
        return error_set(error, ERROR_INVALID, "cursor: must come from an earlier answer of this list");
    if (json == NULL)
        return error_set(error, ERROR_NOT_FOUND, "there is no incident %.128s", id);
    *out = json;
    return ERROR_OK;
}

static const char *const kind_names[] = {"record", "note", "folded"};
static const struct field item_fields[] = {
    SHAPE_WORD("kind", kind_names, .help = "folded: a run of records about other things, or pruned ones"),
    SHAPE_TIME("timestamp", .help = "of a note: when it happened"),
    SHAPE_TEXT("actor", OR_NULL),
    SHAPE_TEXT("text"),
    SHAPE_COUNT("seq", .help = "of its first audit record"),
    SHAPE_COUNT("records", .help = "how many it stands for; 0: they were pruned"),
    SHAPE_TIME("written", .help = "of a note", OR_LEFT_OUT),
};
static const struct schema item_shape = SHAPE("timeline item", item_fields);
static const struct field page_fields[] = SHAPE_PAGE(item_shape);
const struct schema timeline_page_shape = SHAPE("timeline page", page_fields);
