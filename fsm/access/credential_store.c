/* Credentials in the store. Each is indexed, so that nothing here reads all of a fleet's:
 *
 *   'L' principal \0 digest       by owner
 *   'E' room(1) end(8) digest     by end: the first to give way
 *   'F' notice(8) digest          by when its end is announced; with NOTICE_TOLD once it was
 *   'v' id digest                 by the credential that issued it
 *
 * The record of the counts says that the indexes are there. */
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "fsm/access/credential.h"

/* Fuzzed by: command */

#define ONE_ARENA_BYTES (64u * 1024u) /* a record with all its groups */
#define ID_DIGEST_BYTES ((CREDENTIAL_ID_BYTES - 1) / 2)
#define ENDING_COUNTED  1000u
#define NOTICES_A_TICK  256u
#define NOTICES_NAMED   5u
#define NOTICE_TOLD     (1ull << 63)

static const struct {
    uint32_t all_max,
        own_max; /* beyond `own_max` of one name, the one that ends first gives way; 0: none does */
    const char *what;
} rooms_of[ROOM_COUNT] = {
    [ROOM_TOKENS] = {1000, 0, "tokens and certificates"},
    [ROOM_HOSTS] = {250000, 16, "tokens of hosts"},
    [ROOM_PEOPLE] = {4000, 64, "sessions of people"},
    [ROOM_JOBS] = {4000, 256, "sessions of jobs"},
};

#define LATER .level = ADDED_LATER, .hidden = true
static const struct field credential_fields[] = {
    ROW(credential, principal, FIELD_TEXT, .required = true, .max = PRINCIPAL_BYTES_MAX),
    ROW(credential, kind, FIELD_ENUM, .names = credential_kind_names, .names_count = CREDENTIAL_KIND_COUNT),
    ROW_AS(credential, expires_ms, "expires_at", FIELD_TIME),
    ROW_AS(credential, added_ms, "added_at", FIELD_TIME),
    ROW(credential, added_by, FIELD_TEXT, .max = PRINCIPAL_BYTES_MAX),
    ROW(credential, reason, FIELD_TEXT, .max = REASON_BYTES_MAX),
    ROW(credential, dated, FIELD_BOOL, LATER),
    ROW(credential, added_with, FIELD_TEXT, .max = CREDENTIAL_ID_BYTES - 1, LATER),
    ROW(credential, unused, FIELD_BOOL, LATER),
    ROW(credential, renewed, FIELD_BOOL, LATER),
    ROW(credential, issuer, FIELD_NAME, .level = ADDED_LATER, .omit_empty = true),
    ROW(credential, job, FIELD_BOOL, LATER),
    ROW(credential, groups, FIELD_TEXTS, .count_offset = offsetof(struct credential, group_count),
        .max = CREDENTIAL_GROUPS_MAX, .level = ADDED_LATER, .omit_empty = true),
    ROW(credential, account, FIELD_TEXT, .max = ACCOUNT_BYTES_MAX, .level = ADDED_LATER, .omit_empty = true),
    ROW_AS(credential, terms.invitation, "invitation_id", FIELD_TEXT, .max = CREDENTIAL_ID_BYTES - 1,
           .level = ADDED_LATER, .omit_empty = true),
    ROW_AS(credential, terms.forget_after_ms, "forget_after_ms", FIELD_U64, .level = ADDED_LATER,
           .omit_empty = true),
    ROW_AS(credential, terms.labels, "labels", FIELD_MAP,
           .count_offset = offsetof(struct credential, terms.label_count), .max = HOST_TERMS_LABELS_MAX,
           .level = ADDED_LATER, .omit_empty = true),
    ROW_AS(credential, is_removed, "host_removed", FIELD_BOOL, .level = LEVEL_8, .omit_empty = true,
           .help = "its host was removed, so it gets no new secrets"),
};
const struct schema credential_schema = SCHEMA("credential", struct credential, credential_fields);

struct counts { /* key 'M' "credentials" */
    uint64_t of[ROOM_COUNT];
};
static const struct field count_fields[] = {
    ROW_AS(counts, of[ROOM_TOKENS], "tokens", FIELD_U64), ROW_AS(counts, of[ROOM_HOSTS], "hosts", FIELD_U64),
    ROW_AS(counts, of[ROOM_PEOPLE], "people", FIELD_U64), ROW_AS(counts, of[ROOM_JOBS], "jobs", FIELD_U64)};
const struct schema credential_counts_schema = SCHEMA("credential counts", struct counts, count_fields);

/* --- keys --- */

static struct store_key counts_key(void)
{
    return store_key1('M', span_text("credentials"));
}

bool credentials_are_indexed(struct reader reader)
{
    const struct store_key key = counts_key();
    return reader_has(reader, &key);
}

static enum credential_room room_of(const struct credential *self)
{
    if (self->kind == CREDENTIAL_SESSION)
        return self->job ? ROOM_JOBS : ROOM_PEOPLE;
    return principal_is_host(self->principal) ? ROOM_HOSTS : ROOM_TOKENS;
}

static struct store_key owner_key(const char *principal)
{
    return store_key1('L', span_of(principal, strlen(principal) + 1));
}

static struct store_key room_key(enum credential_room room)
{
    const uint8_t byte = (uint8_t)room;
    return store_key1('E', span_of(&byte, 1));
}

static struct store_key end_key(enum credential_room room, uint64_t end_ms)
{
    struct store_key key = room_key(room);
    store_key_append_u64(&key, end_ms);
    return key;
}

/** When its end is told; 0: never, since it was meant to be short. An agent renews with a third of the time left, so for
 * a host it is news only after that. */
static uint64_t notice_ms(const struct credential *self)
{
    const uint64_t life_ms = self->expires_ms > self->added_ms ? self->expires_ms - self->added_ms : 0;
    if (room_of(self) == ROOM_HOSTS && life_ms / 4 < CREDENTIAL_NOTICE_MS)
        return self->expires_ms - life_ms / 4;
    return life_ms > CREDENTIAL_NOTICE_MS ? self->expires_ms - CREDENTIAL_NOTICE_MS : 0;
}

static void set_index(struct apply *apply, struct store_key key, const uint8_t *digest, bool there)
{
    store_key_append(&key, span_of(digest, DIGEST_BYTES));
    if (there)
        store_put(apply->store, &key, span_of(NULL, 0));
    else
        store_delete(apply->store, &key);
}

/** Writes or deletes the record, and with it its count and its keys in all indexes. */
static void set_record(struct apply *apply, const uint8_t *digest, const struct credential *self, bool there)
{
    const struct store_key key = store_key1('C', span_of(digest, DIGEST_BYTES)), of_counts = counts_key();
    struct counts counts;
    if (there)
        store_put_record(apply->store, &key, &credential_schema, self);
    else
        store_delete(apply->store, &key);
    if (!reader_get_record(apply_reader(apply), &of_counts, &credential_counts_schema, apply->arena, &counts))
        return;
    if (there)
        counts.of[room_of(self)]++;
    else
        counts.of[room_of(self)]--;
    store_put_record(apply->store, &of_counts, &credential_counts_schema, &counts);
    set_index(apply, owner_key(self->principal), digest, there);
    set_index(apply, end_key(room_of(self), self->expires_ms), digest, there);
    if (notice_ms(self) != 0)
        set_index(apply, store_key_u64('F', notice_ms(self)), digest, there);
    if (!there)
        set_index(apply, store_key_u64('F', NOTICE_TOLD | notice_ms(self)), digest, false);
    if (self->added_with != NULL)
        set_index(apply, store_key1('v', span_text(self->added_with)), digest, there);
}

void credential_delete(struct apply *apply, const struct credential_found *found)
{
    set_record(apply, found->digest, &found->credential, false);
}

/* --- finding --- */

struct search {
    struct reader reader;
    struct arena *arena;
    const char *principal, *issuer; /* NULL: any */
    uint32_t count, count_max;      /* 0: all */
    struct credential_found *found;
};

/** For a key of 'C' or of an index: each ends with the digest. */
static bool search_visit(void *context, struct span key, struct span value)
{
    struct search *search = context;
    struct credential credential;
    struct arena one; /* of thousands, few are kept */
    (void)value;
    CHECK(key.bytes > DIGEST_BYTES, "a key of %zu bytes", key.bytes);
    const struct span digest = span_of((const uint8_t *)key.data + key.bytes - DIGEST_BYTES, DIGEST_BYTES);
    const struct store_key own = store_key1('C', digest);
    arena_init(&one, ONE_ARENA_BYTES);
    const bool good = reader_get_record(search->reader, &own, &credential_schema, &one, &credential);
    const bool wanted = good &&
                        (!search->principal || strcmp(credential.principal, search->principal) == 0) &&
                        (!search->issuer || strcmp(credential.issuer, search->issuer) == 0);
    arena_done(&one);
    if (!good)
        reader_damaged(search->reader, "an index names a credential that isn't there");
    if (!wanted)
        return good;
    struct credential_found *found = arena_new(search->arena, sizeof *found);
    if (!reader_get_record(search->reader, &own, &credential_schema, search->arena, &found->credential))
        return false;
    memcpy(found->digest, digest.data, DIGEST_BYTES);
    found->next = search->found;
    search->found = found;
    return ++search->count != search->count_max;
}

static struct credential_found *search_under(struct search search, struct store_key prefix)
{
    reader_scan(search.reader, &prefix, false, search_visit, &search);
    return search.found;
}

struct credential_found *credential_by_id(struct reader reader, struct arena *arena, const char *id)
{
    uint8_t digest[ID_DIGEST_BYTES];
    if (strlen(id) != CREDENTIAL_ID_BYTES - 1 || !hex_decode(id, digest, sizeof digest))
        return NULL;
    return search_under((struct search){.reader = reader, .arena = arena},
                        store_key1('C', span_of(digest, sizeof digest)));
}

struct credential_found *credentials_of(struct reader reader, struct arena *arena, const char *principal)
{
    return search_under((struct search){.reader = reader, .arena = arena, .principal = principal},
                        credentials_are_indexed(reader) ? owner_key(principal)
                                                        : store_key1('C', span_of(NULL, 0)));
}

const char *credential_owner_like(struct reader reader, struct arena *arena, const char *prefix)
{
    const struct credential_found *found =
        search_under((struct search){.reader = reader, .arena = arena, .count_max = 1},
                     store_key1('L', span_text(prefix)));
    return found ? found->credential.principal : NULL;
}

struct credential_found *credentials_added_with(struct reader reader, struct arena *arena, const char *id,
                                                uint32_t count_max)
{
    return search_under((struct search){.reader = reader, .arena = arena, .count_max = count_max},
                        store_key1('v', span_text(id)));
}

/* --- changing --- */

static struct search search_of(struct apply *apply)
{
    return (struct search){.reader = apply_reader(apply), .arena = apply->arena};
}

void credentials_prepare(struct apply *apply)
{
    const struct store_key key = counts_key();
    if (credentials_are_indexed(apply_reader(apply)))
        return;
    store_put_record(apply->store, &key, &credential_counts_schema, &(struct counts){{0}});
    /* There are at most a thousand. */
    for (struct credential_found *found = search_under(search_of(apply), store_key1('C', span_of(NULL, 0)));
         found; found = found->next) {
        found->credential.expires_ms = credential_end_ms(apply_reader(apply), &found->credential);
        found->credential.dated = true;
        set_record(apply, found->digest, &found->credential, true);
    }
}

/** Without indexes: at a thousand, all that have ended go. */
static bool make_room_of_old(struct apply *apply)
{
    const struct credential_found *all = search_under(search_of(apply), store_key1('C', span_of(NULL, 0)));
    uint32_t count = 0, ended = 0;
    for (const struct credential_found *found = all; found; found = found->next)
        count++;
    if (count < rooms_of[ROOM_TOKENS].all_max)
        return true;
    for (const struct credential_found *found = all; found; found = found->next)
        if (!credential_is_good(apply_reader(apply), &found->credential)) {
            credential_delete(apply, found);
            ended++;
        }
    return ended > 0;
}

/** A name that keeps asking loses its own first. A host keeps the token that it uses. */
static void make_room_of_name(struct apply *apply, const struct credential *self)
{
    const struct credential_found *first = NULL;
    uint32_t count = 0;
    for (const struct credential_found *found =
             credentials_of(apply_reader(apply), apply->arena, self->principal);
         found; found = found->next) {
        const struct credential *other = &found->credential;
        if (room_of(other) != room_of(self))
            continue;
        count++;
        if ((other->unused || room_of(self) != ROOM_HOSTS) &&
            (first == NULL || other->expires_ms < first->credential.expires_ms))
            first = found;
    }
    if (first != NULL && count >= rooms_of[room_of(self)].own_max)
        credential_delete(apply, first);
}

static bool make_room(struct apply *apply, const uint8_t *digest, const struct credential *self)
{
    const enum credential_room room = room_of(self);
    const struct store_key key = counts_key();
    struct search search = search_of(apply);
    struct counts counts = {{0}};
    const struct credential_found *same =
        search_under(search, store_key1('C', span_of(digest, DIGEST_BYTES)));
    if (same != NULL)
        credential_delete(apply, same);
    if (rooms_of[room].own_max > 0)
        make_room_of_name(apply, self);
    (void)reader_get_record(search.reader, &key, &credential_counts_schema, apply->arena, &counts);
    if (counts.of[room] < rooms_of[room].all_max)
        return true;
    search.count_max = 1;
    const struct credential_found *first = search_under(search, room_key(room));
    if (first == NULL || credential_is_good(search.reader, &first->credential))
        return false;
    credential_delete(apply, first);
    return true;
}

bool credential_put(struct apply *apply, const uint8_t digest[DIGEST_BYTES], const struct credential *self)
{
    struct credential kept = *self;
    kept.dated = credentials_are_indexed(apply_reader(apply));
    if (!kept.dated) /* like the others in converted data, until they are indexed */
        kept = (struct credential){.principal = self->principal,
                                   .kind = self->kind,
                                   .expires_ms = apply->time_ms + (self->expires_ms - self->added_ms),
                                   .added_ms = self->added_ms,
                                   .added_by = self->added_by,
                                   .reason = self->reason};
    if (!(kept.dated ? make_room(apply, digest, &kept) : make_room_of_old(apply))) {
        const enum credential_room room = kept.dated ? room_of(self) : ROOM_TOKENS;
        apply_refuse(apply, RESULT_TOO_MANY, "%u %s are good, which is all there is room for",
                     rooms_of[room].all_max, rooms_of[room].what);
        return false;
    }
    set_record(apply, digest, &kept, true);
    return true;
}

uint64_t credentials_end_sessions(struct apply *apply, const char *issuer)
{
    struct search search = search_of(apply);
    uint64_t count = 0;
    search.issuer = issuer;
    for (uint32_t room = ROOM_PEOPLE; room <= ROOM_JOBS; room++)
        for (const struct credential_found *found = search_under(search, room_key(room)); found;
             found = found->next) {
            count += credential_is_good(search.reader, &found->credential);
            credential_delete(apply, found);
        }
    return count;
}

/* --- what ends soon --- */

uint64_t credentials_ending(struct reader reader, enum credential_room room)
{
    const struct store_meta *meta = reader_meta(reader);
    const uint64_t now_ms = store_wall_ms(meta, meta->time_ms);
    const struct store_key first = end_key(room, now_ms + 1),
                           limit = end_key(room, now_ms + CREDENTIAL_NOTICE_MS + 1);
    SCOPED_ARENA(arena, ENDING_COUNTED * ONE_ARENA_BYTES);
    struct search search = {.reader = reader, .arena = &arena, .count_max = ENDING_COUNTED};
    uint64_t count = 0;
    reader_scan_range(reader, &first, &limit, search_visit, &search);
    for (const struct credential_found *found = search.found; found; found = found->next)
        count += notice_ms(&found->credential) != 0 && notice_ms(&found->credential) <= now_ms;
    return count;
}

static void mark_told(struct apply *apply, const struct credential_found *found, bool told)
{
    const uint64_t at_ms = notice_ms(&found->credential);
    set_index(apply, store_key_u64('F', at_ms), found->digest, !told);
    set_index(apply, store_key_u64('F', NOTICE_TOLD | at_ms), found->digest, told);
}

/** Visits those that were announced by a clock that has been set back since. They are announced again when it is time. */
static void scan_told_early(struct reader reader, bool (*visit)(void *, struct span, struct span),
                            void *context)
{
    const struct store_meta *meta = reader_meta(reader);
    const struct store_key first = store_key_u64('F', NOTICE_TOLD | (store_wall_ms(meta, meta->time_ms) + 1)),
                           limit = store_key_u64('F', UINT64_MAX);
    reader_scan_range(reader, &first, &limit, visit, context);
}

static void tell_ending(struct apply *apply, const struct credential_found *all)
{
    const char *names = "";
    char id[CREDENTIAL_ID_BYTES], end[TIME_TEXT_BYTES];
    uint64_t count = 0;
    for (const struct credential_found *found = all; found; found = found->next) {
        mark_told(apply, found, true);
        if (++count > NOTICES_NAMED)
            continue;
        credential_id(found->digest, id);
        time_format(found->credential.expires_ms, end);
        names = arena_printf(apply->arena, "%s%s%.*s (%s) on %.10s", names, count > 1 ? ", " : "",
                             (int)utf8_fit(found->credential.principal, NAME_BYTES_MAX),
                             found->credential.principal, id, end);
    }
    if (count > NOTICES_NAMED)
        names =
            arena_printf(apply->arena, "%s, and %s more", names, apply_number(apply, count - NOTICES_NAMED));
    struct field_pair fields[] = {{"count", apply_number(apply, count)}, {"tokens", names}};
    apply_record(apply, &(struct audit_record){.category = AUDIT_AUTH,
                                               .outcome = AUDIT_SUCCESS,
                                               .event_name = EVENT_AUTH_CREDENTIAL_ENDING,
                                               .action = "tell",
                                               .resource_type = "principal",
                                               .resource = all->credential.principal,
                                               .fields = fields,
                                               .field_count = 2});
}

/** A cluster without credentials needs no indexes. */
static bool has_credentials(struct reader reader)
{
    const struct store_key all = store_key1('C', span_of(NULL, 0));
    return reader_has_prefix(reader, &all);
}

void credential_tick(struct apply *apply)
{
    struct search search = search_of(apply);
    const struct store_key first = store_key_u64('F', 0),
                           limit = store_key_u64('F', apply_wall_ms(apply) + 1);
    if (has_credentials(search.reader))
        credentials_prepare(apply);
    search.count_max = NOTICES_A_TICK;
    struct search early = search;
    scan_told_early(search.reader, search_visit, &early);
    for (const struct credential_found *found = early.found; found; found = found->next)
        mark_told(apply, found, false);
    reader_scan_range(search.reader, &first, &limit, search_visit, &search);
    if (search.found != NULL)
        tell_ending(apply, search.found);
}

static bool first_notice_visit(void *context, struct span key, struct span value)
{
    (void)value;
    *(uint64_t *)context = get_u64((const uint8_t *)key.data + 1);
    return false;
}

uint64_t credential_next_deadline_ms(struct view *view)
{
    const struct reader reader = view_reader(view);
    const struct store_key first = store_key_u64('F', 0), limit = store_key_u64('F', NOTICE_TOLD);
    uint64_t wall_ms = 0;
    if (!credentials_are_indexed(reader))
        return has_credentials(reader) ? FSM_DEADLINE_SWEEP : 0;
    scan_told_early(reader, first_notice_visit, &wall_ms);
    if (wall_ms != 0)
        return FSM_DEADLINE_SWEEP;
    reader_scan_range(reader, &first, &limit, first_notice_visit, &wall_ms);
    return store_time_ms(reader_meta(reader), wall_ms);
}
