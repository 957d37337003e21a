/* The state's keys and records over base/kv.
 *
 * Invariants, checked where they could break:
 *   (1) What is written is always a prefix of the log: a group, and the meta record that names its last
 *       index, are one batch.
 *   (2) A group that was not written leaves nothing behind: overlay and meta are what they were at
 *       store_begin().
 *   (3) Every put and delete of an entry is in `ops`, in order, and nothing else is: replicas that wrote
 *       differently have different digests.
 *   (4) Nothing is written while a scan runs over it.
 *
 * A full disk is met by a flush, not by a group; RocksDB then refuses writes, and takes them again by itself
 * some seconds after there is room (seen with 7.8): the same group comes again until then. When it doesn't,
 * see store_refused() in consensus/apply.c. */
#include "fsm/store.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/schema/schema_pack.h"
#include "fsm/fsm.h"

/* Fuzzed by: state */

#define META_ARENA_BYTES   (64u * 1024u)
#define RECORD_ARENA_BYTES (16u * 1024u * 1024u) /* the largest record, unpacked */

struct store {
    struct kv *kv;
    struct kv_overlay *overlay;
    struct store_meta meta;
    struct store_meta meta_before; /* at store_begin() */
    struct {
        uint64_t audit_seq;
        uint8_t audit_hash[DIGEST_BYTES];
        uint64_t request_count, member_count, active_switch_count, flags_plus_1, next_expiry_ms,
            first_date_ms, role_holder_count, break_glass_count;
        uint64_t tally[TALLY_COUNT];
    } entry_before; /* what an entry may change of it, at store_entry_begin() */
    struct index_filter index_filter;
    struct bytes ops;
    size_t ops_before;    /* of them, at that point */
    struct bytes value;   /* a read or packed record on its way */
    struct error error;   /* latched */
    struct error refusal; /* of the entry */
    struct arena scratch; /* of a record that is tried */
    bool in_group, in_entry, scanning;
    bool unbounded; /* the entry may write as much as it likes */
};

/* --- the meta record --- */

struct meta_record {
    uint64_t schema, level;
    const char *cluster_id;
    uint64_t generation, index, term, time_ms;
    struct span digest;
    uint64_t audit_seq;
    struct span audit_hash;
    uint64_t configuration_index;
    struct span configuration;
    uint64_t request_count, member_count, active_switch_count, flags_plus_1, next_expiry_ms;
    int64_t ahead_ms;
    uint64_t role_holder_count, break_glass_count;
    struct span authority;
    uint64_t moment_ms, first_date_ms, outage_began_ms, outage_ended_ms;
};

static const struct field meta_fields[] = {
    ROW(meta_record, schema, FIELD_U64, .max = UINT32_MAX),
    ROW(meta_record, level, FIELD_U64, .max = UINT32_MAX),
    ROW(meta_record, cluster_id, FIELD_TEXT, .max = CLUSTER_ID_BYTES - 1),
    ROW(meta_record, generation, FIELD_U64),
    ROW(meta_record, index, FIELD_U64),
    ROW(meta_record, term, FIELD_U64),
    ROW(meta_record, time_ms, FIELD_U64),
    ROW(meta_record, digest, FIELD_BLOB, .required = true, .min = DIGEST_BYTES, .max = DIGEST_BYTES),
    ROW(meta_record, audit_seq, FIELD_U64),
    ROW(meta_record, audit_hash, FIELD_BLOB, .required = true, .min = DIGEST_BYTES, .max = DIGEST_BYTES),
    ROW(meta_record, configuration_index, FIELD_U64),
    ROW(meta_record, configuration, FIELD_BLOB, .max = STORE_CONFIGURATION_BYTES_MAX),
    ROW(meta_record, request_count, FIELD_U64),
    ROW(meta_record, member_count, FIELD_U64),
    ROW(meta_record, active_switch_count, FIELD_U64),
    ROW(meta_record, flags_plus_1, FIELD_U64),
    ROW(meta_record, next_expiry_ms, FIELD_U64, .max = UINT64_MAX),
    ROW(meta_record, ahead_ms, FIELD_I64, .level = ADDED_LATER),
    ROW(meta_record, role_holder_count, FIELD_U64, .level = ADDED_LATER),
    ROW(meta_record, break_glass_count, FIELD_U64, .level = ADDED_LATER),
    ROW(meta_record, authority, FIELD_BLOB, .min = DIGEST_BYTES, .max = DIGEST_BYTES, .level = ADDED_LATER),
    ROW(meta_record, moment_ms, FIELD_U64, .level = ADDED_LATER),
    ROW(meta_record, first_date_ms, FIELD_U64, .level = ADDED_LATER),
    ROW(meta_record, outage_began_ms, FIELD_U64, .level = ADDED_LATER),
    ROW(meta_record, outage_ended_ms, FIELD_U64, .level = ADDED_LATER),
};
static const struct schema meta_schema = SCHEMA("meta", struct meta_record, meta_fields);

static bool is_set(const uint8_t digest[DIGEST_BYTES])
{
    static const uint8_t nothing[DIGEST_BYTES];
    return memcmp(digest, nothing, DIGEST_BYTES) != 0;
}

static struct store_key meta_key(void)
{
    return store_key1('m', span_text("meta"));
}

static void meta_pack(const struct store_meta *meta, struct bytes *out)
{
    const struct meta_record record = {
        .schema = meta->schema,
        .level = meta->level,
        .cluster_id = meta->cluster_id[0] ? meta->cluster_id : NULL,
        .generation = meta->generation,
        .index = meta->index,
        .term = meta->term,
        .time_ms = meta->time_ms,
        .digest = span_of(meta->digest, DIGEST_BYTES),
        .audit_seq = meta->audit_seq,
        .audit_hash = span_of(meta->audit_hash, DIGEST_BYTES),
        .configuration_index = meta->configuration_index,
        .configuration = span_of(meta->configuration, meta->configuration_bytes),
        .request_count = meta->request_count,
        .member_count = meta->member_count,
        .active_switch_count = meta->active_switch_count,
        .flags_plus_1 = meta->flags_plus_1,
        .next_expiry_ms = meta->next_expiry_ms,
        .ahead_ms = meta->ahead_ms,
        .role_holder_count = meta->role_holder_count,
        .break_glass_count = meta->break_glass_count,
        .authority = span_of(meta->authority, is_set(meta->authority) ? DIGEST_BYTES : 0),
        .moment_ms = meta->moment_ms,
        .first_date_ms = meta->first_date_ms,
        .outage_began_ms = meta->outage_began_ms,
        .outage_ended_ms = meta->outage_ended_ms,
    };
    schema_pack(&meta_schema, &record, out);
}

static enum error_code meta_unpack(struct span packed, struct store_meta *out, struct error *error)
{
    SCOPED_ARENA(arena, META_ARENA_BYTES);
    struct meta_record record = {0};
    enum error_code code = schema_unpack(&meta_schema, packed, &arena, &record, error);
    if (code == ERROR_OK) {
        *out = (struct store_meta){
            .schema = (uint32_t)record.schema,
            .level = (uint32_t)record.level,
            .generation = record.generation,
            .index = record.index,
            .term = record.term,
            .time_ms = record.time_ms,
            .audit_seq = record.audit_seq,
            .configuration_index = record.configuration_index,
            .configuration_bytes = record.configuration.bytes,
            .request_count = record.request_count,
            .member_count = record.member_count,
            .active_switch_count = record.active_switch_count,
            .flags_plus_1 = record.flags_plus_1,
            .next_expiry_ms = record.next_expiry_ms,
            .ahead_ms = record.ahead_ms,
            .role_holder_count = record.role_holder_count,
            .break_glass_count = record.break_glass_count,
            .moment_ms = record.moment_ms,
            .first_date_ms = record.first_date_ms,
            .outage_began_ms = record.outage_began_ms,
            .outage_ended_ms = record.outage_ended_ms,
        };
        if (record.cluster_id)
            snprintf(out->cluster_id, sizeof(out->cluster_id), "%s", record.cluster_id);
        memcpy(out->digest, record.digest.data, DIGEST_BYTES);
        if (record.authority.bytes > 0)
            memcpy(out->authority, record.authority.data, DIGEST_BYTES);
        memcpy(out->audit_hash, record.audit_hash.data, DIGEST_BYTES);
        if (record.configuration.bytes > 0)
            memcpy(out->configuration, record.configuration.data, record.configuration.bytes);
    }
    return code;
}

enum error_code store_meta_read(struct kv *kv, const struct kv_snapshot *snapshot, struct store_meta *out,
                                struct error *error)
{
    const struct store_key key = meta_key();
    SCOPED_BYTES(value, 0);
    enum error_code code = kv_get(kv, snapshot, store_key_span(&key), &value, error);
    if (code == ERROR_NOT_FOUND) {
        *out = (struct store_meta){0};
        code = ERROR_OK;
    } else if (code == ERROR_OK) {
        code = meta_unpack(bytes_span(&value), out, error);
    }
    return code;
}

/* --- keys --- */

struct store_key store_key1(char prefix, struct span part)
{
    struct store_key key;
    key.data[0] = (uint8_t)prefix;
    key.length = 1;
    store_key_append(&key, part);
    return key;
}

struct store_key store_key_named(const char *folder, const char *name)
{
    struct store_key key = store_key1('m', span_text(folder));
    store_key_append(&key, span_text(name));
    return key;
}

struct store_key store_key_u64(char prefix, uint64_t number)
{
    struct store_key key = store_key1(prefix, span_of(NULL, 0));
    store_key_append_u64(&key, number);
    return key;
}

void store_key_append(struct store_key *key, struct span part)
{
    CHECK(part.bytes <= sizeof(key->data) - key->length, "key of %zu bytes takes no %zu more", key->length,
          part.bytes);
    if (part.bytes > 0)
        memcpy(key->data + key->length, part.data, part.bytes);
    key->length += part.bytes;
}

void store_key_append_u8(struct store_key *key, uint8_t byte)
{
    store_key_append(key, span_of(&byte, 1));
}

void store_key_append_u64(struct store_key *key, uint64_t number)
{
    uint8_t raw[8];
    put_u64(raw, number);
    store_key_append(key, span_of(raw, sizeof(raw)));
}

struct span store_key_span(const struct store_key *key)
{
    return span_of(key->data, key->length);
}

struct store_key store_key_after(const struct store_key *key)
{
    struct store_key after = *key;
    while (after.length > 0 && after.data[after.length - 1] == 0xff)
        after.length--;
    CHECK(after.length > 0, "no key follows all of %zu bytes 0xff", key->length);
    after.data[after.length - 1]++;
    return after;
}

/* --- open, close --- */

/* What comes later, the log brings: every node has the same at the same index. */
static void meta_begin(struct store_meta *meta)
{
    if (meta->schema == 0)
        meta->schema = 1;
    if (meta->level == 0)
        meta->level = 1;
}

static struct store *store_new(void)
{
    struct store *self = memory_zero(1, sizeof(*self));
    bytes_init(&self->ops, 0);
    bytes_init(&self->value, 0);
    arena_init(&self->scratch, RECORD_ARENA_BYTES);
    return self;
}

static enum error_code store_load(struct store *self, const char *folder, struct error *error)
{
    const enum error_code code = store_meta_read(self->kv, NULL, &self->meta, error);
    if (code != ERROR_OK) {
        error_prefix(error, "state in %s", folder);
        return code;
    }
    if (self->meta.schema > FSM_SCHEMA || self->meta.level > FSM_LEVEL)
        return error_set(
            error, ERROR_INVALID,
            "state in %s has schema %u and level %u, this build understands %u and %u: start a newer build",
            folder, self->meta.schema, self->meta.level, FSM_SCHEMA, FSM_LEVEL);
    meta_begin(&self->meta);
    return ERROR_OK;
}

static enum error_code open_by(const char *folder, const struct kv_options *options, struct store **out,
                               struct error *error)
{
    struct store *self = store_new();
    enum error_code code = kv_open(folder, options, &self->kv, error);
    if (code == ERROR_OK)
        code = store_load(self, folder, error);
    if (code != ERROR_OK) {
        store_close(self);
        return code;
    }
    self->overlay = kv_overlay_new(self->kv);
    *out = self;
    return ERROR_OK;
}

enum error_code store_open(const char *folder, bool create, struct store **out, struct error *error)
{
    return open_by(folder, &(struct kv_options){.create = create}, out, error);
}

enum error_code store_open_read(const char *folder, struct store **out, struct error *error)
{
    return open_by(folder, &(struct kv_options){.read_only = true}, out, error);
}

struct store *store_open_trial(struct kv *kv, const struct kv_snapshot *snapshot,
                               const struct store_meta *meta)
{
    struct store *self = store_new(); /* without `kv`, which isn't its own to write or close */
    self->overlay = kv_overlay_new_at(kv, snapshot);
    self->meta = *meta;
    meta_begin(&self->meta);
    store_begin(self);
    return self;
}

enum error_code store_close_trial(struct store *self, struct error *error)
{
    const enum error_code code = self->error.code;
    CHECK(self->kv == NULL, "this store is no trial");
    if (code != ERROR_OK && error)
        *error = self->error;
    store_close(self);
    return code;
}

void store_close(struct store *self)
{
    if (!self)
        return;
    if (self->overlay)
        kv_overlay_free(self->overlay);
    if (self->kv)
        kv_close(self->kv);
    arena_done(&self->scratch);
    bytes_done(&self->ops);
    bytes_done(&self->value);
    free(self);
}

struct kv *store_kv(struct store *self)
{
    return self->kv;
}

struct store_meta *store_meta(struct store *self)
{
    return &self->meta;
}

struct index_filter *store_index_filter(struct store *self)
{
    return &self->index_filter;
}

/* --- groups and entries --- */

void store_begin(struct store *self)
{
    CHECK(!self->in_group, "a group is open already");
    CHECK(kv_overlay_count(self->overlay) == 0, "%zu writes left of an earlier group",
          kv_overlay_count(self->overlay));
    self->in_group = true;
    self->error = (struct error){0};
    self->meta_before = self->meta;
}

/* The point to which store_entry_undo() returns. */
static void entry_mark(struct store *self)
{
    kv_overlay_mark(self->overlay);
    self->ops_before = self->ops.length;
    self->entry_before.audit_seq = self->meta.audit_seq;
    memcpy(self->entry_before.audit_hash, self->meta.audit_hash, DIGEST_BYTES);
    self->entry_before.request_count = self->meta.request_count;
    self->entry_before.member_count = self->meta.member_count;
    self->entry_before.active_switch_count = self->meta.active_switch_count;
    self->entry_before.flags_plus_1 = self->meta.flags_plus_1;
    self->entry_before.next_expiry_ms = self->meta.next_expiry_ms;
    self->entry_before.first_date_ms = self->meta.first_date_ms;
    self->entry_before.role_holder_count = self->meta.role_holder_count;
    self->entry_before.break_glass_count = self->meta.break_glass_count;
    memcpy(self->entry_before.tally, self->meta.tally, sizeof self->meta.tally);
}

void store_entry_begin(struct store *self)
{
    CHECK(self->in_group && !self->in_entry, "an entry begins inside a group, after the one before");
    self->in_entry = true;
    self->unbounded = false;
    bytes_clear(&self->ops);
    entry_mark(self);
}

void store_entry_settle(struct store *self)
{
    CHECK(self->in_entry && !self->scanning, "only an open entry can be settled");
    if (self->ops.length == self->ops_before)
        return;
    kv_overlay_keep(self->overlay);
    entry_mark(self);
}

void store_entry_undo(struct store *self)
{
    CHECK(self->in_entry && !self->scanning, "only an open entry can be undone");
    self->refusal = (struct error){0};
    if (self->ops.length == self->ops_before)
        return; /* it wrote nothing, so meta is as it was, too */
    kv_overlay_rollback(self->overlay);
    self->ops.length = self->ops_before;
    self->meta.audit_seq = self->entry_before.audit_seq;
    memcpy(self->meta.audit_hash, self->entry_before.audit_hash, DIGEST_BYTES);
    self->meta.request_count = self->entry_before.request_count;
    self->meta.member_count = self->entry_before.member_count;
    self->meta.active_switch_count = self->entry_before.active_switch_count;
    self->meta.flags_plus_1 = self->entry_before.flags_plus_1;
    self->meta.next_expiry_ms = self->entry_before.next_expiry_ms;
    self->meta.first_date_ms = self->entry_before.first_date_ms;
    self->meta.role_holder_count = self->entry_before.role_holder_count;
    self->meta.break_glass_count = self->entry_before.break_glass_count;
    memcpy(self->meta.tally, self->entry_before.tally, sizeof self->meta.tally);
    entry_mark(self);
}

struct span store_entry_end(struct store *self)
{
    CHECK(self->in_entry && !self->scanning, "no entry is open");
    CHECK(!self->ops.overflow, "the entry's writes are not all in the digest");
    kv_overlay_keep(self->overlay);
    self->refusal = (struct error){0}; /* what comes after the handler goes without the record */
    self->in_entry = false;
    return bytes_span(&self->ops);
}

void store_abandon(struct store *self)
{
    CHECK(self->in_group && !self->scanning, "no group is open");
    if (self->in_entry)
        kv_overlay_keep(self->overlay);
    kv_overlay_clear(self->overlay);
    self->meta = self->meta_before;
    self->in_group = false;
    self->in_entry = false;
}

enum error_code store_commit(struct store *self, struct error *error)
{
    CHECK(self->in_group && !self->in_entry, "a group is committed between entries");
    CHECK(self->meta.index > self->meta_before.index, "a group ends at index %" PRIu64 ", after %" PRIu64,
          self->meta.index, self->meta_before.index);
    enum error_code code = self->error.code;
    if (code == ERROR_OK) {
        const struct store_key key = meta_key();
        bytes_clear(&self->value);
        meta_pack(&self->meta, &self->value);
        kv_overlay_put(self->overlay, store_key_span(&key), bytes_span(&self->value));
        code = kv_overlay_write(self->overlay, (struct kv_write_options){0}, error);
    } else if (error) {
        *error = self->error;
    }
    if (code != ERROR_OK) {
        store_abandon(self);
        return code;
    }
    kv_overlay_clear(self->overlay);
    self->in_group = false;
    return ERROR_OK;
}

enum error_code store_meta_write(struct store *self, struct error *error)
{
    CHECK(!self->in_group, "meta is written alone between groups only");
    const struct store_key key = meta_key();
    struct kv_batch *batch = kv_batch_new();
    bytes_clear(&self->value);
    meta_pack(&self->meta, &self->value);
    kv_batch_put(batch, store_key_span(&key), bytes_span(&self->value));
    const enum error_code code = kv_write(self->kv, batch, (struct kv_write_options){0}, error);
    kv_batch_free(batch);
    return code;
}

void store_fail(struct store *self, const struct error *error)
{
    CHECK(error->code != ERROR_OK, "an error without a code");
    if (self->error.code == ERROR_OK && store_refusal(self) == NULL)
        self->error = *error;
}

/* This node alone couldn't read. That counts in an entry that is refused, too: its handler may have taken what wasn't
 * read for missing, and answer otherwise than on the other nodes. */
static void read_failed(struct store *self, const struct error *error)
{
    if (self->error.code == ERROR_OK)
        self->error = *error;
}

bool store_failed(const struct store *self)
{
    return self->error.code != ERROR_OK || store_refusal(self) != NULL;
}

const char *store_refusal(const struct store *self)
{
    return self->refusal.code == ERROR_OK ? NULL : self->refusal.message;
}

/* --- inside an entry --- */

enum { OP_PUT = 1, OP_DELETE = 2 };
#define OP_HEAD_BYTES 9u /* op, length of the key, length of the value */

static void op_append(struct store *self, uint8_t op, struct span key, struct span value)
{
    uint8_t head[OP_HEAD_BYTES];
    head[0] = op;
    put_u32(head + 1, (uint32_t)key.bytes);
    put_u32(head + 5, (uint32_t)value.bytes);
    bytes_append(&self->ops, head, sizeof(head));
    bytes_append(&self->ops, key.data, key.bytes);
    bytes_append(&self->ops, value.data, value.bytes);
}

bool store_op_next(struct span *ops, struct store_op *out)
{
    const uint8_t *at = ops->data;
    if (ops->bytes == 0)
        return false;
    const size_t key_bytes = get_u32(at + 1), value_bytes = get_u32(at + 5);
    const size_t op_bytes = OP_HEAD_BYTES + key_bytes + value_bytes;
    CHECK(op_bytes <= ops->bytes, "a write of %zu bytes in %zu", op_bytes, ops->bytes);
    *out = (struct store_op){.put = at[0] == OP_PUT,
                             .key = span_of(at + OP_HEAD_BYTES, key_bytes),
                             .value = span_of(at + OP_HEAD_BYTES + key_bytes, value_bytes)};
    *ops = span_of(at + op_bytes, ops->bytes - op_bytes);
    return true;
}

bool store_key_is_record(struct span key)
{
    return key.bytes == 9 && *(const char *)key.data == 'a';
}

bool store_key_is_member_or_label(struct span key)
{
    return *(const char *)key.data == 'b' || span_equal(key, span_text("mlabel"));
}

void store_put(struct store *self, const struct store_key *key, struct span value)
{
    CHECK(self->in_entry && !self->scanning, "writes belong to an entry, outside its scans");
    CHECK(value.bytes <= UINT32_MAX, "a value of %zu bytes", value.bytes);
    op_append(self, OP_PUT, store_key_span(key), value);
    kv_overlay_put(self->overlay, store_key_span(key), value);
    if (!self->unbounded && self->ops.length > STORE_ENTRY_BYTES_MAX && store_refusal(self) == NULL)
        (void)error_set(&self->refusal, ERROR_TOO_BIG,
                        "this would write more than %u MiB at once, and hold up everything else",
                        STORE_ENTRY_BYTES_MAX >> 20);
}

void store_entry_unbound(struct store *self)
{
    CHECK(self->in_entry, "bounds are those of an entry");
    self->unbounded = true;
}

static bool is_readable(struct store *self, const struct schema *schema, struct span packed)
{
    struct error error = {0};
    void *record = arena_new(&self->scratch, schema->bytes);
    const bool is_read = schema_unpack(schema, packed, &self->scratch, record, &error) == ERROR_OK;
    if (!is_read && store_refusal(self) == NULL)
        self->refusal = error;
    arena_clear(&self->scratch);
    return is_read;
}

void store_put_packed(struct store *self, const struct store_key *key, const struct schema *schema,
                      struct span packed, bool is_known_to_fit)
{
#ifdef __SANITIZE_ADDRESS__
    CHECK(!is_known_to_fit || is_readable(self, schema, packed), "a %s was checked, and can't be read",
          schema->name);
#endif
    if (is_known_to_fit || is_readable(self, schema, packed))
        store_put(self, key, packed);
}

void store_put_record(struct store *self, const struct store_key *key, const struct schema *schema,
                      const void *record)
{
    bytes_clear(&self->value);
    const bool fits = schema_pack_checked(schema, record, RECORD_ARENA_BYTES, &self->value);
    store_put_packed(self, key, schema, bytes_span(&self->value), fits);
}

void store_put_changed(struct store *self, const struct store_key *key, const struct schema *schema,
                       const void *record)
{
    struct span before;
    SCOPED_BYTES(now, 0);
    const bool fits = schema_pack_checked(schema, record, RECORD_ARENA_BYTES, &now);
    if (!store_peek(self, key, &before) || !span_equal(before, bytes_span(&now)))
        store_put_packed(self, key, schema, bytes_span(&now), fits);
}

size_t store_entry_bytes(const struct store *self)
{
    return self->ops.length;
}

void store_delete(struct store *self, const struct store_key *key)
{
    CHECK(self->in_entry && !self->scanning, "writes belong to an entry, outside its scans");
    op_append(self, OP_DELETE, store_key_span(key), span_of(NULL, 0));
    kv_overlay_delete(self->overlay, store_key_span(key));
}

void store_put_aside(struct store *self, const struct store_key *key, struct span value)
{
    CHECK(self->in_group && !self->in_entry, "what is beside the digest is written between entries");
    kv_overlay_put(self->overlay, store_key_span(key), value);
}

bool store_get(struct store *self, const struct store_key *key, struct bytes *value)
{
    struct error error = {0};
    const enum error_code code = kv_overlay_get(self->overlay, store_key_span(key), value, &error);
    if (code != ERROR_OK && code != ERROR_NOT_FOUND)
        read_failed(self, &error);
    return code == ERROR_OK;
}

bool store_unpack(struct store *self, const struct schema *schema, struct span value, struct arena *arena,
                  void *record)
{
    struct error error = {0};
    if (schema_unpack(schema, value, arena, record, &error) == ERROR_OK)
        return true;
    store_fail(self, &error);
    return false;
}

bool store_peek(struct store *self, const struct store_key *key, struct span *value)
{
    bytes_clear(&self->value);
    if (!store_get(self, key, &self->value))
        return false;
    *value = bytes_span(&self->value);
    return true;
}

bool store_get_record(struct store *self, const struct store_key *key, const struct schema *schema,
                      struct arena *arena, void *record)
{
    struct span value;
    return store_peek(self, key, &value) && store_unpack(self, schema, value, arena, record);
}

void store_scan_range(struct store *self, const struct store_key *first, const struct store_key *limit,
                      bool backwards, store_visit_fn *visit, void *context)
{
    const bool outer = !self->scanning;
    self->scanning = true;
    struct kv_iterator *iterator =
        kv_overlay_iterate(self->overlay, store_key_span(first), store_key_span(limit), backwards);
    struct span key, value;
    while (kv_iterator_next(iterator, &key, &value) && visit(context, key, value)) {
    }
    struct error error = {0};
    if (kv_iterator_close(iterator, &error) != ERROR_OK)
        read_failed(self, &error);
    if (outer)
        self->scanning = false;
}

void store_scan(struct store *self, const struct store_key *prefix, bool backwards, store_visit_fn *visit,
                void *context)
{
    const struct store_key limit = store_key_after(prefix);
    store_scan_range(self, prefix, &limit, backwards, visit, context);
}

struct oldest {
    struct store_key key;
    uint32_t count;
};

static bool count_from_oldest(void *context, struct span key, struct span value)
{
    struct oldest *oldest = context;
    (void)value;
    if (oldest->count++ == 0)
        store_key_append(&oldest->key, key);
    return true;
}

void store_delete_oldest(struct store *self, const struct store_key *prefix, uint32_t count_max)
{
    struct oldest oldest = {.count = 0};
    store_scan(self, prefix, false, count_from_oldest, &oldest);
    if (oldest.count > count_max)
        store_delete(self, &oldest.key);
}
