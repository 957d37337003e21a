/* Finds the audit records that match a filter.
 *
 * A query reads what it returns and little more: it walks the most selective index that its filter names, and looks at each
 * record found there. A resource includes its parts ("plan" includes "plan/stage"). The index has each of them separately, and
 * their seqs are merged. So are those of several event names, and of the spellings of a person's name. */
#include "fsm/trail/audit_query_view.h"

#include <string.h>

#include "fsm/person_spellings.h"
#include "fsm/request.h"
#include "fsm/trail/audit_index.h"
#include "fsm/trail/audit_store.h"
#include "fsm/trail/record_text.h"
#include "fsm/view.h"

#define FAMILY_MAX         256u            /* resources that are merged; for more of them the trail is read */
#define AHEAD_MAX          32u             /* seqs of one of them, read at once */
#define FAMILY_ARENA_BYTES (1024u * 1024u) /* FAMILY_MAX relatives of less than 1 KiB */

struct query {
    struct view *view;
    const struct audit_filter *filter;
    struct arena arena; /* one record's */
    bool (*visit)(void *context, const struct audit_record *record);
    void *context;
    uint64_t rows_left; /* to look at, whether they match or not */
    uint64_t next_seq;  /* the first record beyond those; 0: none was met */
};

static bool query_value(struct query *query, struct span value)
{
    struct audit_record record;
    bool more = true;
    if (!view_unpack(query->view, &audit_schema, value, &query->arena, &record))
        return false;
    if (query->rows_left == 0) {
        query->next_seq = record.seq;
        return false;
    }
    query->rows_left--;
    if (audit_filter_match(query->filter, &record))
        more = query->visit(query->context, &record);
    arena_clear(&query->arena);
    return more;
}

static bool query_seq(void *context, uint64_t seq)
{
    struct query *query = context;
    const struct store_key record_key = store_key_u64('a', seq);
    SCOPED_BYTES(record, 0);
    bool more = view_get(query->view, &record_key, &record);
    if (more)
        more = query_value(query, bytes_span(&record));
    else
        view_fail(query->view, ERROR_CORRUPT, "audit record %llu is in an index and not in the trail",
                  (unsigned long long)seq);
    return more;
}

static bool query_row(void *context, struct span key, struct span value)
{
    (void)key;
    return query_value(context, value);
}

/* The index that narrows most but for the resource and the actor; a value too long for any record has no row, and no index
 * either. @return false: there is none */
static bool query_prefix(const struct audit_filter *filter, struct store_key *out)
{
    if (filter->event_type && strlen(filter->event_type) <= NAME_BYTES_MAX &&
        !record_names_next(filter->event_type))
        *out = index_prefix(INDEX_EVENT, filter->event_type);
    else if (filter->category)
        *out = index_prefix(INDEX_CATEGORY, filter->category);
    else
        return false;
    return true;
}

static void query_scan(struct query *query, struct seq_range range, bool oldest_first)
{
    struct store_key prefix;
    const struct store_key first = store_key_u64('a', range.first), limit = store_key_u64('a', range.limit);
    if (query_prefix(query->filter, &prefix))
        index_scan(view_reader(query->view), &prefix, range, !oldest_first, query_seq, query);
    else
        view_scan_range(query->view, &first, &limit, !oldest_first, query_row, query);
}

static struct seq_range query_range(struct query *query, bool oldest_first, uint64_t from_seq)
{
    struct audit_anchor anchor;
    const struct reader reader = view_reader(query->view);
    const uint64_t end = view_audit_last(query->view) + 1;
    const uint64_t begin = view_audit_anchor(query->view, &anchor);

    struct seq_range range = {begin, end};
    if (query->filter->start_ms != 0)
        range.first = audit_seq_at(reader, begin, end, query->filter->start_ms);
    if (query->filter->end_ms != 0 && query->filter->end_ms < UINT64_MAX)
        range.limit = audit_seq_behind(reader, begin, end, query->filter->end_ms);
    if (from_seq != 0 && oldest_first && from_seq > range.first)
        range.first = from_seq;
    if (from_seq != 0 && !oldest_first && from_seq < range.limit)
        range.limit = from_seq + 1;
    return range;
}

/* --- a resource and what belongs to it, the spellings of an actor, or several event names --- */

struct relative { /* one resource's rows in the index, a few seqs ahead */
    struct store_key prefix;
    struct seq_range left; /* not read yet */
    uint64_t seqs[AHEAD_MAX];
    uint32_t count, at;
};

struct family {
    struct relative *relatives[FAMILY_MAX];
    uint32_t count;
    bool more; /* than that */
};

static void family_add(struct family *family, struct arena *arena, const struct store_key *prefix,
                       struct seq_range range)
{
    family->more = family->count == FAMILY_MAX;
    if (family->more)
        return;
    struct relative *relative = arena_new(arena, sizeof *relative);
    relative->prefix = *prefix;
    relative->left = range;
    family->relatives[family->count++] = relative;
}

static void family_of_spellings(struct view *view, struct arena *arena, enum index_kind kind,
                                const char *name, struct seq_range range, struct family *out)
{
    struct store_key all = index_prefix(kind, "");
    all.length--; /* without the NUL */
    for (const struct spelling *one = spellings_find(view_reader(view), arena, &all, name, FAMILY_MAX); one;
         one = one->next) {
        const struct store_key prefix = index_prefix(kind, one->name);
        family_add(out, arena, &prefix, range);
    }
}

struct next_prefix {
    struct view *view;
    struct store_key prefix; /* empty: there is none */
};

static bool next_prefix_visit(void *context, struct span key, struct span value)
{
    struct next_prefix *next = context;
    const size_t length = key.bytes > 8 ? key.bytes - 8 : 0; /* without the seq */
    (void)value;
    if (length == 0 || length > sizeof next->prefix.data - 8) {
        view_fail(next->view, ERROR_CORRUPT, "an index of the audit trail has a key of %zu bytes", key.bytes);
        return false;
    }
    next->prefix.length = length;
    memcpy(next->prefix.data, key.data, length);
    return false;
}

/* One look at the index for each: how many records they have doesn't matter. */
static void family_find(struct view *view, struct arena *arena, const char *resource, struct seq_range range,
                        struct family *out)
{
    struct store_key first = index_prefix(INDEX_RESOURCE, resource);
    first.data[first.length - 1] = '/'; /* where the NUL stood */
    const struct store_key limit = store_key_after(&first);
    family_of_spellings(view, arena, INDEX_RESOURCE, resource, range, out);
    while (!out->more) {
        struct next_prefix next = {.view = view};
        view_scan_range(view, &first, &limit, false, next_prefix_visit, &next);
        if (next.prefix.length == 0)
            return;
        family_add(out, arena, &next.prefix, range);
        first = store_key_after(&next.prefix);
    }
}

static bool ahead_visit(void *context, uint64_t seq)
{
    struct relative *self = context;
    self->seqs[self->count++] = seq;
    return self->count < AHEAD_MAX;
}

/* Its next seq. @return false: it has no more */
static bool relative_peek(struct relative *self, struct view *view, bool oldest_first, uint64_t *out)
{
    if (self->at == self->count && self->left.first < self->left.limit) {
        self->at = self->count = 0;
        index_scan(view_reader(view), &self->prefix, self->left, !oldest_first, ahead_visit, self);
        if (self->count < AHEAD_MAX)
            self->left.first = self->left.limit;
        else if (oldest_first)
            self->left.first = self->seqs[self->count - 1] + 1;
        else
            self->left.limit = self->seqs[self->count - 1];
    }
    if (self->at == self->count)
        return false;
    *out = self->seqs[self->at];
    return true;
}

/* The records of all of them, in the order of the trail. */
static void family_visit(struct query *query, const struct family *family, bool oldest_first)
{
    for (bool more = true; more;) {
        struct relative *next = NULL;
        uint64_t seq = 0, own;
        for (uint32_t i = 0; i < family->count; i++) {
            if (!relative_peek(family->relatives[i], query->view, oldest_first, &own) ||
                (next && (own < seq) != oldest_first))
                continue;
            next = family->relatives[i];
            seq = own;
        }
        if (next)
            next->at++;
        more = next && query_seq(query, seq);
    }
}

static void family_of_names(struct arena *arena, const char *names, struct seq_range range,
                            struct family *out)
{
    for (const char *at = names; at != NULL && !out->more; at = record_names_next(at)) {
        const size_t length = strcspn(at, ",");
        if (length > NAME_BYTES_MAX)
            continue;
        const char *name = arena_text(arena, at, length);
        const struct store_key prefix = index_prefix(INDEX_EVENT, name);
        if (!record_names_have(record_names_next(at), name)) /* one that is named twice counts once */
            family_add(out, arena, &prefix, range);
    }
}

/* @return false: the filter names no family, or too large a one; nothing was visited */
static bool query_family(struct query *query, struct seq_range range, bool oldest_first)
{
    const char *resource = query->filter->resource, *names = query->filter->event_type;
    const bool by_resource = resource && resource[0] != '\0' && strlen(resource) <= PRINCIPAL_BYTES_MAX;
    const char *actor = query->filter->actor;
    const bool by_actor = actor && strlen(actor) <= PRINCIPAL_BYTES_MAX;
    struct family family = {.count = 0};
    if (!by_resource && !by_actor && !(names && record_names_next(names)))
        return false;
    SCOPED_ARENA(arena, FAMILY_ARENA_BYTES);
    if (by_resource)
        family_find(query->view, &arena, resource, range, &family);
    else if (names && record_names_next(names))
        family_of_names(&arena, names, range, &family);
    else
        family_of_spellings(query->view, &arena, INDEX_ACTOR, actor, range, &family);
    if (!family.more)
        family_visit(query, &family, oldest_first);
    return !family.more;
}

static enum error_code query_run(struct query *query, bool oldest_first, uint64_t from_seq,
                                 struct error *error)
{
    static const struct audit_filter all = {0};
    if (query->filter == NULL)
        query->filter = &all;
    const enum error_code code = audit_filter_check(query->filter, error);
    if (code != ERROR_OK)
        return code;

    arena_init(&query->arena, AUDIT_ARENA_BYTES);
    const struct seq_range range = query_range(query, oldest_first, from_seq);
    if (range.first < range.limit && !query_family(query, range, oldest_first))
        query_scan(query, range, oldest_first);
    arena_done(&query->arena);
    return view_result(query->view, error);
}

enum error_code view_audit(struct view *self, const struct audit_filter *filter, bool oldest_first,
                           uint64_t from_seq, bool (*visit)(void *context, const struct audit_record *record),
                           void *context, struct error *error)
{
    struct query query = {
        .view = self, .filter = filter, .visit = visit, .context = context, .rows_left = UINT64_MAX};
    return query_run(&query, oldest_first, from_seq, error);
}

enum error_code view_audit_page(struct view *self, const struct audit_filter *filter, bool oldest_first,
                                uint64_t from_seq,
                                bool (*visit)(void *context, const struct audit_record *record),
                                void *context, uint64_t *next_seq, struct error *error)
{
    struct query query = {
        .view = self, .filter = filter, .visit = visit, .context = context, .rows_left = VIEW_PAGE_ROWS_MAX};
    const enum error_code code = query_run(&query, oldest_first, from_seq, error);
    if (code == ERROR_OK)
        *next_seq = query.next_seq;
    return code;
}

enum error_code view_audit_of_request(struct view *self, const char *principal, const char *request_id,
                                      struct arena *arena, struct audit_record *out, struct error *error)
{
    struct request request;
    struct audit_record record;
    bool found = request_recall(view_reader(self), arena, principal, request_id, &request);
    if (found) {
        const struct store_key key = store_key_u64('a', request.audit_seq); /* 0 if it left none */
        found = view_get_record(self, &key, &audit_schema, arena, &record);
    }
    const enum error_code code = view_result(self, error);
    if (code != ERROR_OK)
        return code;
    if (!found)
        return error_set(error, ERROR_NOT_FOUND, "request %s left no record that is still there", request_id);
    *out = record;
    return ERROR_OK;
}
