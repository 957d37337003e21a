/* The audit trail: pages of records, recent changes, the chain checked from its first record to its last,
 * and what a prune would take. */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/schema/json_text.h"
#include "base/schema/schema.h"
#include "fsm/answers.h"
#include "fsm/trail/audit_query_view.h"
#include "fsm/trail/audit_view.h"
#include "fsm/trail/changes_view.h"
#include "fsm/trail/record_view.h"
#include "fsm/view.h"
#include "node/api/answers.h"
#include "node/api/routes.h"
#include "node/http/body.h"
#include "node/http/problem.h"
#include "node/http/router.h"
#include "node/http/status.h"

/* Fuzzed by: route */

struct audit_page {
    struct audit_filter filter;
    struct view *view;
    const char *word; /* NULL: any record */
    bool oldest_first, with_text;
    uint64_t limit;
    uint64_t from_seq; /* 0: from the end that comes first */
    enum audit_format format;
    json_t *items;      /* of AUDIT_FORMAT_JSON */
    struct bytes lines; /* of the others */
    uint64_t count;     /* records taken */
    uint64_t next_seq;  /* 0: none */
};

/* A cursor is the direction and where to go on: "d123" newest first, "a123" oldest first. */
static enum error_code read_cursor(const char *text, bool oldest_first, uint64_t *out, struct error *error)
{
    if (text[0] != (oldest_first ? 'a' : 'd') || !parse_u64(text + 1, INT64_MAX, out) || *out == 0)
        return error_set(error, ERROR_INVALID, "cursor: must come from an earlier answer to the same query");
    return ERROR_OK;
}

static enum error_code read_order(struct request *request, bool *oldest_first, struct error *error)
{
    uint32_t order = 0;
    const enum error_code code = query_word(request, "order", &order, error);
    *oldest_first = order == 1;
    return code;
}

static enum error_code read_filter(struct request *request, struct audit_filter *filter, struct error *error)
{
    *filter = (struct audit_filter){
        .category = request_query(request, "category"),
        .event_type = request_query(request, "event_type"),
        .actor = request_query(request, "actor"),
        .outcome = request_query(request, "outcome"),
        .source = request_query(request, "source"),
        .resource = request_query(request, "resource"),
    };
    enum error_code code = query_time(request, "start_time", &filter->start_ms, error);
    if (code == ERROR_OK)
        code = query_time_last(request, "end_time", &filter->end_ms, error);
    if (code == ERROR_OK)
        code = audit_filter_check(filter, error);
    if (code == ERROR_OK)
        code = record_names_check(filter->event_type, error);
    return code;
}

static enum error_code read_format(struct request *request, enum audit_format *format, struct error *error)
{
    uint32_t position = AUDIT_FORMAT_JSON;
    const enum error_code code = query_word(request, "format", &position, error);
    *format = (enum audit_format)position;
    return code;
}

static const char *audit_content(uint32_t position)
{
    const uint32_t format = position + AUDIT_FORMAT_JSON + 1;
    return format < AUDIT_FORMAT_COUNT ? audit_format_media_type((enum audit_format)format) : NULL;
}

static enum error_code audit_query_check(struct request *request, struct error *error)
{
    struct audit_page *page = arena_new(&request->arena, sizeof(*page));
    const char *cursor = request_query(request, "cursor");
    enum error_code code = query_u64(request, "limit", &page->limit, error);
    if (code == ERROR_OK)
        code = read_order(request, &page->oldest_first, error);
    if (code == ERROR_OK && cursor != NULL)
        code = read_cursor(cursor, page->oldest_first, &page->from_seq, error);
    if (code == ERROR_OK)
        code = read_filter(request, &page->filter, error);
    if (code == ERROR_OK)
        code = read_format(request, &page->format, error);
    if (code == ERROR_OK)
        code = query_bool(request, "text", &page->with_text, error);
    if (code == ERROR_OK && page->with_text && page->format != AUDIT_FORMAT_JSON)
        code =
            error_set(error, ERROR_INVALID, "text: only the format json has it; exports hold what is hashed");
    if (page->filter.event_type == NULL)
        page->filter.event_type = audit_format_events(page->format, &request->arena);
    page->word = request_query(request, "find");
    if (page->limit == 0)
        page->limit = PAGE_LIMIT_MAX; /* the largest page, and the cursor for the next one */
    request->parsed = page;
    return code;
}

/* Only on request: released command lines refuse a record with a member that they don't know. */
static json_t *record_json(const struct audit_page *page, const struct audit_record *record)
{
    json_t *json = schema_to_json(&audit_schema, record);
    if (page->with_text) {
        SCOPED_ARENA(arena, RECORD_TEXT_ARENA_BYTES);
        json_object_set_new(json, "text", status_text(view_record_text(page->view, record, &arena)));
    }
    return json;
}

static bool has_word(const struct audit_page *page, const struct audit_record *record)
{
    const struct page search = {.find = page->word};
    SCOPED_ARENA(arena, RECORD_TEXT_ARENA_BYTES);
    return page_finds(&search, span_text(view_record_text(page->view, record, &arena))) ||
           (record->actor != NULL && page_finds(&search, span_text(record->actor))) ||
           (record->approver != NULL && page_finds(&search, span_text(record->approver)));
}

static bool take_record(void *context, const struct audit_record *record)
{
    struct audit_page *page = context;
    if (page->count == page->limit) {
        page->next_seq = record->seq;
        return false;
    }
    if (page->word != NULL && !has_word(page, record))
        return true;
    page->count++;
    if (page->format == AUDIT_FORMAT_JSON)
        json_array_append_new(page->items, record_json(page, record));
    else
        (void)audit_format_record(page->format, record, &page->lines);
    return true;
}

static json_t *page_json(const struct audit_page *page, const char *next)
{
    json_t *json = json_object();
    json_object_set(json, "items", page->items);
    json_object_set_new(json, "next_cursor", next != NULL ? json_string(next) : json_null());
    return json;
}

/* Pages put together are the whole export: only the first one has a head. */
static void answer_lines(struct request *request, struct audit_page *page, const char *next)
{
    answer_raw(request, 200, audit_format_media_type(page->format), &page->lines);
    if (next != NULL)
        answer_header(request, "X-Autonomy-Next-Cursor", next);
}

/* A cursor into what was pruned since: going on behind it would leave a gap that nobody sees. */
static bool answer_pruned(struct request *request, struct view *view, const struct audit_page *page)
{
    struct audit_anchor anchor;
    if (!page->oldest_first || page->from_seq == 0 || page->from_seq >= view_audit_anchor(view, &anchor))
        return false;
    problem_answer(request, 410, "records_pruned",
                   "the records up to %" PRIu64
                   " were pruned while they were read, this cursor stands at %" PRIu64 "; begin again",
                   anchor.seq, page->from_seq);
    return true;
}

static enum error_code audit_query(struct request *request, struct view *view, json_t **out,
                                   struct error *error)
{
    if (answer_pruned(request, view, request->parsed))
        return ERROR_OK;
    struct audit_page page = *(const struct audit_page *)request->parsed;
    page.view = view;
    page.items = json_array();
    bytes_init(&page.lines, 0);
    if (page.from_seq == 0)
        audit_format_head(page.format, &page.lines);
    uint64_t unread_seq = 0;
    const enum error_code code = view_audit_page(view, &page.filter, page.oldest_first, page.from_seq,
                                                 take_record, &page, &unread_seq, error);
    if (unread_seq != 0)
        page.next_seq = unread_seq;
    const char *next = page.next_seq == 0 ? NULL
                                          : arena_printf(&request->arena, "%c%" PRIu64,
                                                         page.oldest_first ? 'a' : 'd', page.next_seq);
    if (code == ERROR_OK && page.format == AUDIT_FORMAT_JSON)
        *out = page_json(&page, next);
    else if (code == ERROR_OK)
        answer_lines(request, &page, next);
    json_decref(page.items);
    bytes_done(&page.lines);
    return code;
}

/* --- recent changes --- */

static enum error_code audit_changes_check(struct request *request, struct error *error)
{
    uint64_t *limit = arena_new(&request->arena, sizeof *limit);
    request->parsed = limit;
    return query_u64(request, "limit", limit, error);
}

static enum error_code audit_changes(struct request *request, struct view *view, json_t **out,
                                     struct error *error)
{
    const uint64_t *limit = request->parsed;
    return view_changes(view, (uint32_t)*limit, out, error);
}

/* --- verify --- */

#define DEADLINE_EVERY 1024u /* records between two looks at the clock */

/* What is checked: all of it, or the next part of a walk in parts. Its cursor carries what the part before
 * found: "123.<hash of record 123>". */
struct verify_part {
    uint64_t limit;            /* 0: no bound but the deadline */
    struct audit_anchor after; /* where to go on; seq 0: at the beginning */
};

static enum error_code read_verify_cursor(struct request *request, struct audit_anchor *out,
                                          struct error *error)
{
    const char *text = request_query(request, "cursor");
    const char *dot = text != NULL ? strchr(text, '.') : NULL;
    if (text == NULL)
        return ERROR_OK;
    const char *seq = dot != NULL ? arena_text(&request->arena, text, (size_t)(dot - text)) : "";
    if (!parse_u64(seq, INT64_MAX, &out->seq) || out->seq == 0 ||
        !hex_decode(dot + 1, out->hash, DIGEST_BYTES))
        return error_set(error, ERROR_INVALID, "cursor: must come from an earlier answer");
    return ERROR_OK;
}

static enum error_code audit_verify_check(struct request *request, struct error *error)
{
    struct verify_part *part = arena_new(&request->arena, sizeof(*part));
    enum error_code code = query_u64(request, "limit", &part->limit, error);
    if (code == ERROR_OK)
        code = read_verify_cursor(request, &part->after, error);
    request->parsed = part;
    return code;
}

struct chain_walk {
    struct request *request;
    const struct verify_part *part;
    struct audit_anchor anchor;
    bool stopped; /* the server stops, which must not wait for us */
    bool late;    /* the deadline passed, or the client has gone */
    bool more;    /* the part ends before the trail does */
    struct audit_chain chain;
    struct error error;
    uint64_t first_seq, bad_seq;
};

static bool told_otherwise(struct chain_walk *walk, const struct audit_record *record)
{
    struct audit_anchor told;
    if (record->seq != walk->anchor.record_seq ||
        (audit_anchor_of(record, &told) && told.seq == walk->anchor.seq &&
         memcmp(told.hash, walk->anchor.hash, DIGEST_BYTES) == 0))
        return false;
    (void)error_set(&walk->error, ERROR_CORRUPT,
                    "the trail begins behind record %" PRIu64 ", and record %" PRIu64
                    ", which should say so, doesn't",
                    walk->anchor.seq, record->seq);
    return true;
}

static bool check_record(void *context, const struct audit_record *record)
{
    struct chain_walk *walk = context;
    if (walk->chain.records % DEADLINE_EVERY == 0) {
        walk->stopped = server_quiesced(walk->request->server);
        walk->late = walk->request->is_dismissed ||
                     service_now_ms(walk->request->service) >= walk->request->deadline_ms;
    }
    walk->more = walk->part->limit != 0 && walk->chain.records == walk->part->limit;
    if (walk->stopped || walk->late || walk->more)
        return false;
    if (walk->first_seq == 0)
        walk->first_seq = record->seq;
    if (audit_chain_next(&walk->chain, record, &walk->error) == ERROR_OK && !told_otherwise(walk, record))
        return true;
    walk->bad_seq = record->seq;
    return false;
}

static json_t *number_or_null(uint64_t value)
{
    return status_u64(value == 0 ? UINT64_MAX : value);
}

#define ANCHOR(ROW)                                                                                          \
    ROW(COUNT, "seq", status_u64(anchor->seq), .help = "of the last record that is gone")                    \
    ROW(TEXT, "hash", json_string(hash))                                                                     \
    ROW(TIME, "pruned_at", json_of_time(anchor->pruned_ms))                                                  \
    ROW(COUNT, "record_seq", status_u64(anchor->record_seq), .help = "of the record about it")
static const struct field anchor_fields[] = {ANCHOR(DESCRIBED)};
static const struct schema anchor_shape = SHAPE("audit anchor", anchor_fields);

static json_t *anchor_json(const struct audit_anchor *anchor)
{
    char hash[2 * DIGEST_BYTES + 1];
    if (anchor->seq == 0)
        return json_null();
    hex_encode(anchor->hash, DIGEST_BYTES, hash);
    json_t *json = json_object();
    ANCHOR(SHOWN)
    return json;
}

#define VERDICT(ROW)                                                                                         \
    ROW(YES_NO, "valid", json_boolean(valid))                                                                \
    ROW(COUNT, "records", status_u64(walk->chain.records), .help = "looked at")                              \
    ROW(COUNT, "first_seq", number_or_null(walk->first_seq), OR_NULL)                                        \
    ROW(COUNT, "last_seq", number_or_null(walk->chain.seq), OR_NULL)                                         \
    ROW(TEXT, "last_hash", status_text(walk->chain.records > 0 ? hash : NULL), OR_NULL)                      \
    ROW(COUNT, "first_bad_seq", number_or_null(walk->bad_seq), OR_NULL)                                      \
    ROW(STRUCT, "anchor", anchor_json(&walk->anchor), anchor_shape, .help = "of the last prune", OR_NULL)    \
    ROW(TEXT, "next_cursor", status_text(cursor), .help = "there is more to check", OR_NULL)                 \
    ROW(TEXT, "detail", status_text(detail), .help = "what is wrong", OR_NULL)
static const struct field verdict_fields[] = {VERDICT(DESCRIBED)};
static const struct schema audit_verdict_shape = SHAPE("audit verdict", verdict_fields);

/* What the walk found; unless it was a part, it must have come to `last_seq`, the last record that the state
 * knows of. */
static json_t *verdict(const struct chain_walk *walk, uint64_t last_seq)
{
    char hash[2 * DIGEST_BYTES + 1], cursor[sizeof hash + 24] = "", end[128] = "";
    const bool whole = walk->more || walk->chain.seq == last_seq, valid = walk->bad_seq == 0 && whole;
    const char *detail = walk->bad_seq != 0 ? walk->error.message : end;
    hex_encode(walk->chain.hash, DIGEST_BYTES, hash);
    if (valid && walk->more)
        snprintf(cursor, sizeof cursor, "%" PRIu64 ".%s", walk->chain.seq, hash);
    if (!whole)
        snprintf(end, sizeof end, "the records end at %" PRIu64 ", the state says %" PRIu64, walk->chain.seq,
                 last_seq);
    json_t *json = json_object();
    VERDICT(SHOWN)
    return json;
}

static enum error_code audit_verify(struct request *request, struct view *view, json_t **out,
                                    struct error *error)
{
    struct chain_walk walk = {.request = request, .part = request->parsed};
    const uint64_t first_seq = view_audit_anchor(view, &walk.anchor);
    const bool goes_on = walk.part->after.seq >= first_seq; /* else what came before was pruned since */
    audit_chain_begin(&walk.chain, goes_on ? &walk.part->after : &walk.anchor);
    enum error_code code =
        view_audit(view, NULL, true, goes_on ? walk.part->after.seq + 1 : 0, check_record, &walk, error);
    if (code == ERROR_OK && walk.stopped)
        code = error_set(error, ERROR_CLOSED, "this node is shutting down");
    if (code == ERROR_OK && walk.late)
        code = error_set(error, ERROR_TIMEOUT,
                         "%" PRIu64 " records were checked, up to record %" PRIu64
                         ", and all fit, when the time was up; ask for parts with limit",
                         walk.chain.records, walk.chain.seq);
    if (code == ERROR_OK)
        *out = verdict(&walk, view_audit_last(view));
    return code;
}

/* --- prune --- */

static enum error_code audit_prune_check(struct request *request, struct error *error)
{
    struct audit_prune *prune = arena_new(&request->arena, sizeof(*prune));
    enum error_code code = query_u64(request, "before_seq", &prune->before_seq, error);
    if (code == ERROR_OK)
        code = query_u64(request, "keep_days", &prune->keep_days, error);
    if (code == ERROR_OK)
        code = query_time(request, "before", &prune->before, error);
    request->parsed = prune;
    return code;
}

static enum error_code audit_prune_preview(struct request *request, struct view *view, json_t **out,
                                           struct error *error)
{
    return view_audit_prune(view, request->parsed, out, error);
}

const struct route audit_routes[] = {
    {.method = "GET",
     .path = "/v1/audit",
     .kind = ROUTE_READ,
     .bound = BOUND_PAGE,
     .view = audit_query,
     .prepare = audit_query_check,
     .query = "category event_type actor outcome source resource start_time end_time limit cursor order "
              "format text find",
     .id = "list_audit_records",
     .permission = PERMISSION_READ_AUDIT,
     .about = "Audit records that match all the given filters.",
     ANSWERS(&audit_page_shape),
     .contents = audit_content},
    {.method = "GET",
     .path = "/v1/changes",
     .kind = ROUTE_READ,
     .bound = BOUND_SUMMARY,
     .view = audit_changes,
     .prepare = audit_changes_check,
     .query = "limit",
     .id = "list_changes",
     .permission = PERMISSION_READ_AUDIT,
     .about = "What people and monitors have decided lately, newest first.",
     ANSWERS(&changes_shape)},
    {.method = "GET",
     .path = "/v1/audit/verify",
     .kind = ROUTE_READ,
     .bound = BOUND_DEADLINE,
     .view = audit_verify,
     .prepare = audit_verify_check,
     .query = "limit cursor",
     .id = "verify_audit",
     .permission = PERMISSION_READ_AUDIT,
     .about = "Checks the chain from its first record to its last, or the next part of it.",
     ANSWERS(&audit_verdict_shape)},
    {.method = "GET",
     .path = "/v1/audit/prune",
     .kind = ROUTE_READ,
     .bound = BOUND_SUMMARY,
     .view = audit_prune_preview,
     .prepare = audit_prune_check,
     .query = "before_seq before keep_days",
     .id = "preview_audit_prune",
     .permission = PERMISSION_READ_AUDIT,
     .about = "What a prune would delete now.",
     ANSWERS(&audit_prune_shape)},
    CHANGE("POST", "/v1/audit/prune", &audit_prune_command, .id = "prune_audit",
           .about = "Deletes the oldest records on every node, for good; an anchor stays.",
           EXAMPLE("{\"keep_days\": 400, \"reason\": \"retention policy\"}")),
    {0},
};
