#include "fsm/request.h"

#include <string.h>

#include "base/check.h"
#include "base/hash.h"
#include "fsm/apply.h"
#include "fsm/request_filter.h"
#include "fsm/view.h"

/* Fuzzed by: state */

#define REQUEST_KEY_BYTES (1u + DIGEST_BYTES)
#define EXPIRY_KEY_BYTES  (1u + 8u + 8u)
#define DATED_KEY_BYTES   (1u + 8u + DIGEST_BYTES)
#define DATED_KEEP_MS     (REQUEST_DATE_LATE_MS + REQUEST_KEEP_NODE_MS) /* from its date on */
#define SPARE_PARTS       4u                                            /* see invariant (3) */

static const struct field request_fields[] = {
    ROW(request, index, FIELD_U64),
    ROW(request, term, FIELD_U64),
    ROW(request, expires_ms, FIELD_U64),
    ROW(request, audit_seq, FIELD_U64),
    ROW(request, code, FIELD_U64, .max = UINT32_MAX),
    ROW(request, body_hash, FIELD_BLOB, .required = true, .min = DIGEST_BYTES, .max = DIGEST_BYTES),
    ROW(request, body, FIELD_BLOB, .max = RESULT_BODY_BYTES_MAX),
};
static const struct schema request_schema = SCHEMA("request", struct request, request_fields);

/* --- names and keys --- */

struct request_name request_name(const char *principal, const char *request_id)
{
    struct request_name name = {.date_ms = request_id_date_ms(request_id)};
    char text[PRINCIPAL_BYTES_MAX + 1 + REQUEST_ID_BYTES_MAX];
    const size_t principal_bytes = strlen(principal);
    const size_t id_bytes = strlen(request_id);
    CHECK(principal_bytes <= PRINCIPAL_BYTES_MAX && id_bytes <= REQUEST_ID_BYTES_MAX,
          "principal of %zu bytes, request id of %zu", principal_bytes, id_bytes);
    memcpy(text, principal, principal_bytes);
    text[principal_bytes] = '\0';
    memcpy(text + principal_bytes + 1, request_id, id_bytes);
    hash_once(text, principal_bytes + 1 + id_bytes, name.hash);
    return name;
}

static struct store_key table_key(const uint8_t hash[DIGEST_BYTES])
{
    return store_key1('r', span_of(hash, DIGEST_BYTES));
}

static struct store_key expiry_key(uint64_t expires_ms, uint64_t index)
{
    struct store_key key = store_key_u64('R', expires_ms);
    store_key_append_u64(&key, index);
    return key;
}

static struct store_key dated_key(uint64_t date_ms, const uint8_t hash[DIGEST_BYTES])
{
    struct store_key key = store_key_u64(REQUEST_ID_NODE, date_ms);
    store_key_append(&key, span_of(hash, DIGEST_BYTES));
    return key;
}

bool request_expiry_value_fits(size_t bytes)
{
    return bytes == REQUEST_KEY_BYTES || bytes == REQUEST_KEY_BYTES + REQUEST_ACCOUNT_BYTES;
}

/* --- spare rows --- */

/** @param account  NULL: the total */
static struct store_key spare_key(const uint8_t *account)
{
    struct store_key key = store_key_named("spare-requests/", "");
    if (account != NULL)
        store_key_append(&key, span_of(account, REQUEST_ACCOUNT_BYTES));
    return key;
}

static uint64_t count_spare(struct store *store, const uint8_t *account)
{
    const struct store_key key = spare_key(account);
    SCOPED_BYTES(value, 0);
    const bool is_stored = store_get(store, &key, &value);
    return is_stored && value.length == 8 ? get_u64(value.data) : 0;
}

/** Counts a spare row that is taken or given back, for its account and in the total. */
static void book_spare(struct store *store, const uint8_t *account, bool is_taken)
{
    const uint8_t *const counted[] = {account, NULL};
    for (size_t i = 0; i < sizeof counted / sizeof counted[0]; i++) {
        const struct store_key key = spare_key(counted[i]);
        const uint64_t before = count_spare(store, counted[i]);
        uint8_t value[8];
        put_u64(value, is_taken ? before + 1 : before - 1);
        if (is_taken || before > 1)
            store_put(store, &key, span_of(value, sizeof value));
        else
            store_delete(store, &key);
    }
}

static struct request_room find_spare_room(struct store *store, const char *principal, bool urgent)
{
    struct request_room room = {.kind = REQUEST_ROOM_NONE};
    const struct request_name account = request_name(principal, urgent ? "urgent" : "ordinary");
    memcpy(room.account, account.hash, sizeof room.account);
    if (count_spare(store, room.account) * SPARE_PARTS + count_spare(store, NULL) < REQUESTS_SPARE)
        room.kind = REQUEST_ROOM_SPARE;
    return room;
}

/* --- outages --- */

void request_note_election(struct store_meta *meta, uint64_t time_ms)
{
    const bool is_founding = meta->level < LEVEL_FLOOR;
    if (is_founding || time_ms <= meta->time_ms + REQUEST_DATE_LATE_MS)
        return;
    meta->outage_began_ms = meta->time_ms;
    meta->outage_ended_ms = time_ms;
}

static uint64_t grace_ends_ms(const struct store_meta *meta)
{
    return meta->outage_ended_ms == 0 ? 0 : meta->outage_ended_ms + REQUEST_KEEP_NODE_MS;
}

/** The time by which requests are forgotten. It never decreases. */
static uint64_t forgetting_time_ms(const struct store_meta *meta, uint64_t time_ms)
{
    return time_ms < grace_ends_ms(meta) ? meta->outage_began_ms : time_ms;
}

/* --- finding and remembering --- */

static bool may_be_forgotten(const struct store_meta *meta, const struct request_name *name)
{
    return name->date_ms != 0 && name->date_ms + DATED_KEEP_MS <= forgetting_time_ms(meta, meta->time_ms);
}

void request_hash(uint32_t type, uint32_t version, struct span body, uint8_t out[DIGEST_BYTES])
{
    uint8_t head[8];
    put_u32(head, type);
    put_u32(head + 4, version);
    SCOPED_BYTES(text, 0);
    bytes_append(&text, head, sizeof(head));
    bytes_append(&text, body.data, body.bytes);
    hash_once(text.data, text.length, out);
}

static bool read_request(struct reader reader, struct arena *arena, const struct request_filter *filter,
                         const struct request_name *name, struct request *out)
{
    if (name->date_ms != 0 && !request_filter_lacks_dated(filter, name)) {
        const struct store_key key = dated_key(name->date_ms, name->hash);
        if (reader_get_record(reader, &key, &request_schema, arena, out))
            return true;
    }
    if (request_filter_lacks(filter, name))
        return false;
    const struct store_key key = table_key(name->hash);
    return reader_get_record(reader, &key, &request_schema, arena, out);
}

enum request_state request_find(struct store *store, struct arena *arena, const struct request_filter *filter,
                                const struct request_name *name, const uint8_t body_hash[DIGEST_BYTES],
                                struct request *out)
{
    struct request found;
    if (!read_request((struct reader){.store = store}, arena, filter, name, &found))
        return may_be_forgotten(store_meta(store), name) ? REQUEST_TOO_OLD : REQUEST_NEW;
    if (memcmp(found.body_hash.data, body_hash, DIGEST_BYTES) != 0)
        return REQUEST_REUSED;
    *out = found;
    return REQUEST_KNOWN;
}

bool request_recall(struct reader reader, struct arena *arena, const char *principal, const char *request_id,
                    struct request *out)
{
    const struct request_name name = request_name(principal, request_id);
    return read_request(reader, arena, NULL, &name, out);
}

uint64_t request_expires_ms(const struct store_meta *meta, const char *request_id)
{
    const uint64_t earliest_ms = meta->time_ms + REQUEST_KEEP_NODE_MS,
                   latest_ms = meta->time_ms + REQUEST_KEEP_MS;
    if (request_id[0] != REQUEST_ID_NODE)
        return latest_ms;
    const uint64_t by_date_ms = request_id_date_ms(request_id) + DATED_KEEP_MS;
    if (by_date_ms < earliest_ms)
        return earliest_ms;
    return by_date_ms < latest_ms ? by_date_ms : latest_ms;
}

/* A client may send any date. One long past would be forgotten early, one far ahead never. */
static bool is_dated(const struct store_meta *meta, const struct request_name *name)
{
    return name->date_ms != 0 && name->date_ms <= meta->time_ms + REQUEST_DATE_EARLY_MS &&
           meta->time_ms <= name->date_ms + REQUEST_DATE_LATE_MS;
}

struct request_room request_find_room(struct store *store, const struct request_name *name,
                                      const char *principal, bool urgent)
{
    const struct store_meta *meta = store_meta(store);
    const uint64_t reserved = urgent && meta->level < LEVEL_8 ? REQUESTS_RESERVED : 0;
    if (is_dated(meta, name) || meta->request_count < REQUESTS_COMMON + reserved)
        return (struct request_room){.kind = REQUEST_ROOM_COMMON};
    if (meta->level < LEVEL_8)
        return (struct request_room){.kind = REQUEST_ROOM_NONE};
    return find_spare_room(store, principal, urgent);
}

static void remember_dated(struct store *store, const struct request_name *name,
                           const struct request *request)
{
    struct store_meta *meta = store_meta(store);
    const struct store_key key = dated_key(name->date_ms, name->hash);
    struct request kept = *request;
    kept.expires_ms = 0; /* its key tells */
    store_put_record(store, &key, &request_schema, &kept);
    if (meta->first_date_ms == 0 || meta->first_date_ms > name->date_ms)
        meta->first_date_ms = name->date_ms;
}

static void remember_in_table(struct store *store, const struct request_name *name,
                              const struct request_room *room, const struct request *request)
{
    struct store_meta *meta = store_meta(store);
    const struct store_key key = table_key(name->hash),
                           expiry = expiry_key(request->expires_ms, request->index);
    struct store_key value = key;
    if (room->kind == REQUEST_ROOM_SPARE) {
        store_key_append(&value, span_of(room->account, sizeof room->account));
        book_spare(store, room->account, true);
    }
    store_put_record(store, &key, &request_schema, request);
    store_put(store, &expiry, store_key_span(&value));
    meta->request_count++;
    if (meta->next_expiry_ms > request->expires_ms)
        meta->next_expiry_ms = request->expires_ms;
}

void request_remember(struct store *store, struct request_filter *filter, const struct request_name *name,
                      const struct request_room *room, const struct request *request)
{
    if (is_dated(store_meta(store), name)) {
        remember_dated(store, name, request);
        request_filter_add_dated(filter, name);
    } else {
        remember_in_table(store, name, room, request);
        request_filter_add(filter, name);
    }
}

/* --- forgetting --- */

struct expired_row {
    uint64_t time_ms, index; /* of the key; a dated one has no index */
    uint8_t hash[DIGEST_BYTES];
    uint8_t account[REQUEST_ACCOUNT_BYTES];
    bool is_spare;
};
struct expired {
    uint64_t until_ms; /* rows of that time or before may leave */
    uint64_t next_ms;  /* of those that stay; UINT64_MAX: none does */
    struct expired_row rows[REQUEST_EXPIRE_TICK_MAX];
    uint32_t count, count_max;
    struct error error; /* a row that has another form */
};

static bool expired_visit(void *context, struct span key, struct span value)
{
    struct expired *expired = context;
    const uint8_t *by_time = key.data;
    const bool dated = by_time[0] == REQUEST_ID_NODE;
    if (dated ? key.bytes != DATED_KEY_BYTES
              : key.bytes != EXPIRY_KEY_BYTES || !request_expiry_value_fits(value.bytes)) {
        (void)error_set(&expired->error, ERROR_CORRUPT,
                        "a remembered request expires by a row of %zu and %zu bytes", key.bytes, value.bytes);
        return false;
    }
    const uint64_t time_ms = get_u64(by_time + 1);
    if (time_ms > expired->until_ms || expired->count == expired->count_max) {
        expired->next_ms = time_ms;
        return false;
    }
    struct expired_row *row = &expired->rows[expired->count++];
    row->time_ms = time_ms;
    row->index = dated ? 0 : get_u64(by_time + 9);
    memcpy(row->hash, dated ? by_time + 9 : (const uint8_t *)value.data + 1, DIGEST_BYTES);
    row->is_spare = !dated && value.bytes > REQUEST_KEY_BYTES;
    if (row->is_spare)
        memcpy(row->account, (const uint8_t *)value.data + REQUEST_KEY_BYTES, sizeof row->account);
    return true;
}

/** Gathers the rows that begin with `prefix` and a time from `first_ms` to `until_ms`. @return false: the store has failed */
static bool expired_find(struct store *store, char prefix, uint64_t first_ms, uint64_t until_ms,
                         uint32_t count_max, struct expired *out)
{
    const struct store_key first = store_key_u64(prefix, first_ms),
                           all = store_key1(prefix, span_of(NULL, 0)), limit = store_key_after(&all);
    out->until_ms = until_ms;
    out->next_ms = UINT64_MAX;
    out->count = 0;
    out->count_max = count_max;
    out->error = (struct error){0};
    store_scan_range(store, &first, &limit, false, expired_visit, out);
    if (out->error.code != ERROR_OK)
        store_fail(store, &out->error);
    return !store_failed(store);
}

static void expire_table(struct store *store, uint64_t time_ms, uint32_t count_max)
{
    struct store_meta *meta = store_meta(store);
    struct expired expired;
    if (meta->request_count == 0 || meta->next_expiry_ms > time_ms ||
        !expired_find(store, 'R', meta->next_expiry_ms, time_ms, count_max, &expired))
        return;
    if (expired.count > meta->request_count) {
        (void)error_set(&expired.error, ERROR_CORRUPT, "%u requests expire of %llu", expired.count,
                        (unsigned long long)meta->request_count);
        store_fail(store, &expired.error);
        return;
    }
    for (uint32_t i = 0; i < expired.count; i++) {
        const struct store_key by_time = expiry_key(expired.rows[i].time_ms, expired.rows[i].index);
        const struct store_key by_hash = table_key(expired.rows[i].hash);
        store_delete(store, &by_time);
        store_delete(store, &by_hash);
        if (expired.rows[i].is_spare)
            book_spare(store, expired.rows[i].account, false);
    }
    meta->request_count -= expired.count;
    meta->next_expiry_ms = expired.next_ms;
}

static void expire_dated(struct store *store, uint64_t time_ms, uint32_t count_max)
{
    struct store_meta *meta = store_meta(store);
    struct expired expired;
    const uint64_t step_ms = time_ms - time_ms % REQUEST_DATE_STEP_MS;
    if (meta->first_date_ms == 0 || meta->first_date_ms + DATED_KEEP_MS > step_ms ||
        !expired_find(store, REQUEST_ID_NODE, meta->first_date_ms, step_ms - DATED_KEEP_MS, count_max,
                      &expired))
        return;
    for (uint32_t i = 0; i < expired.count; i++) {
        const struct store_key key = dated_key(expired.rows[i].time_ms, expired.rows[i].hash);
        store_delete(store, &key);
    }
    meta->first_date_ms = expired.next_ms == UINT64_MAX ? 0 : expired.next_ms;
}

void request_expire(struct store *store, uint64_t time_ms, uint32_t count_max)
{
    CHECK(count_max <= REQUEST_EXPIRE_TICK_MAX, "%u at once", count_max);
    const uint64_t until_ms = forgetting_time_ms(store_meta(store), time_ms);
    expire_table(store, until_ms, count_max);
    expire_dated(store, until_ms, count_max);
}

static bool next_visit(void *context, struct span key, struct span value)
{
    uint64_t *expires_ms = context;
    (void)value;
    *expires_ms = get_u64((const uint8_t *)key.data + 1);
    return false;
}

uint64_t request_next_deadline_ms(struct view *view)
{
    static_assert(REQUEST_DEADLINE_MS % REQUEST_DATE_STEP_MS == 0, "the tick finds what it was asked for");
    const struct store_meta *meta = reader_meta(view_reader(view));
    const struct store_key prefix = store_key1('R', span_of(NULL, 0)), limit = store_key_after(&prefix);
    const struct store_key first = expiry_key(meta->next_expiry_ms, 0);
    uint64_t due_ms = UINT64_MAX;
    if (meta->request_count > 0)
        view_scan_range(view, &first, &limit, false, next_visit, &due_ms);
    if (meta->first_date_ms != 0 && meta->first_date_ms + DATED_KEEP_MS < due_ms)
        due_ms = meta->first_date_ms + DATED_KEEP_MS;
    if (due_ms == UINT64_MAX)
        return 0;
    if (due_ms < grace_ends_ms(meta))
        due_ms = grace_ends_ms(meta);
    return (due_ms + REQUEST_DEADLINE_MS - 1) / REQUEST_DEADLINE_MS * REQUEST_DEADLINE_MS;
}
