#include "fsm/flags/staging.h"

#include <string.h>

#include "fsm/apply.h"
#include "fsm/flags/flag_internal.h"
#include "fsm/flags/flag_undo.h"

/* Not fuzzed. Input: a digest that this file has computed */

static const struct field change_fields[] = {
    ROW(staged_change, plan_id, FIELD_NAME, .required = true),
    ROW(staged_change, keys, FIELD_TEXTS, .count_offset = offsetof(struct staged_change, key_count),
        .max = FLAG_CHANGES_MAX),
    ROW(staged_change, digest, FIELD_U64),
    ROW(staged_change, superseded_by, FIELD_TEXT, .max = REASON_BYTES_MAX),
    ROW(staged_change, killed_by, FIELD_NAME),
};
static const struct schema change_schema = SCHEMA("staged change", struct staged_change, change_fields);

static const struct field staging_fields[] = {
    ROW(staging, changes, FIELD_LIST, .count_offset = offsetof(struct staging, count),
        .schema = &change_schema, .max = STAGED_CHANGES_MAX),
};
static const struct schema staging_schema = SCHEMA("staged changes", struct staging, staging_fields);

static const struct field flags_fields[] = {
    ROW(staged_flags, flags, FIELD_LIST, .count_offset = offsetof(struct staged_flags, count),
        .schema = &flag_schema, .max = FLAG_CHANGES_MAX),
};
static const struct schema flags_schema = SCHEMA("staged flags", struct staged_flags, flags_fields);

/* --- records --- */

bool staging_key_is(struct span key)
{
    return span_equal(key, span_text("mstaged"));
}

struct staging staging_read(struct reader reader, struct arena *arena)
{
    const struct store_key key = store_key_named("staged", "");
    struct staging self;
    return reader_get_record(reader, &key, &staging_schema, arena, &self) ? self : (struct staging){0};
}

static void write_staging(struct apply *apply, const struct staging *self)
{
    const struct store_key key = store_key_named("staged", "");
    store_put_record(apply->store, &key, &staging_schema, self);
}

struct staged_change *staging_find_flag(const struct staging *self, const char *key)
{
    for (size_t i = 0; i < self->count; i++)
        for (size_t j = 0; j < self->changes[i].key_count; j++)
            if (strcmp(self->changes[i].keys[j], key) == 0)
                return &self->changes[i];
    return NULL;
}

struct staged_change *staging_find_plan(const struct staging *self, const char *plan_id)
{
    for (size_t i = 0; i < self->count; i++)
        if (strcmp(self->changes[i].plan_id, plan_id) == 0)
            return &self->changes[i];
    return NULL;
}

struct staged_flags staging_read_flags(struct reader reader, const char *plan_id, struct arena *arena)
{
    const struct store_key key = store_key_named("staged/", plan_id);
    struct staged_flags flags;
    return reader_get_record(reader, &key, &flags_schema, arena, &flags) ? flags : (struct staged_flags){0};
}

/* --- changes that were rolled back --- */

uint64_t staging_digest(const struct staged_flags *flags)
{
    uint64_t all = 0;
    for (const struct flag *flag = flags->flags; flag < flags->flags + flags->count; flag++) {
        uint8_t digest[DIGEST_BYTES];
        SCOPED_BYTES(packed, 0);
        schema_pack(
            &flag_schema,
            &(struct flag){.key = flag->key, .value = flag->value.bytes > 0 ? flag->value : flag->definition},
            &packed);
        hash_once(packed.data, packed.length, digest);
        all ^= get_u64(digest) >> 11; /* a record takes 53 bits */
    }
    return all;
}

bool staging_has_withdrawn(struct reader reader, const char *key, uint64_t digest)
{
    const struct store_key stored = store_key_named("withdrawn/", key);
    SCOPED_BYTES(value, 0);
    return reader_get(reader, &stored, &value) && value.length == sizeof digest &&
           get_u64(value.data) == digest;
}

bool staging_is_withdrawn(struct reader reader, const struct staged_flags *flags)
{
    const uint64_t digest = staging_digest(flags);
    bool is_withdrawn = false;
    for (size_t i = 0; i < flags->count; i++)
        is_withdrawn |= staging_has_withdrawn(reader, flags->flags[i].key, digest);
    return is_withdrawn;
}

void staging_withdraw(struct apply *apply, const char *key, uint64_t digest)
{
    const struct store_key stored = store_key_named("withdrawn/", key);
    uint8_t value[sizeof digest];
    put_u64(value, digest);
    if (digest != 0)
        store_put(apply->store, &stored, span_of(value, sizeof value));
    else
        store_delete(apply->store, &stored);
}

/* --- beginning and ending --- */

void staging_begin(struct apply *apply, const struct staged_change *change, const struct staged_flags *flags)
{
    const struct staging before = staging_read(apply_reader(apply), apply->arena);
    const struct staging now = {arena_new(apply->arena, (before.count + 1) * sizeof *change),
                                before.count + 1};
    const struct store_key key = store_key_named("staged/", change->plan_id);
    for (size_t i = 0; i < now.count; i++)
        now.changes[i] = i < before.count ? before.changes[i] : *change;
    write_staging(apply, &now);
    store_put_record(apply->store, &key, &flags_schema, flags);
}

void staging_drop(struct apply *apply, const char *plan_id)
{
    struct staging self = staging_read(apply_reader(apply), apply->arena);
    struct staged_change *change = staging_find_plan(&self, plan_id);
    const struct store_key key = store_key_named("staged/", plan_id);
    if (self.count == 0 || change == NULL)
        return;
    *change = self.changes[--self.count];
    write_staging(apply, &self);
    store_delete(apply->store, &key);
}

void staging_complete(struct apply *apply, const char *plan_id, const char *actor, const char *reason)
{
    const struct staging self = staging_read(apply_reader(apply), apply->arena);
    const struct staged_change *change = staging_find_plan(&self, plan_id);
    const struct staged_flags flags = staging_read_flags(apply_reader(apply), plan_id, apply->arena);
    const bool was_withdrawn = staging_is_withdrawn(apply_reader(apply), &flags);
    if (change == NULL || change->killed_by != NULL || change->superseded_by != NULL)
        return;
    staging_drop(apply, plan_id);
    for (size_t i = 0; i < flags.count; i++) {
        flag_replace(apply, &flags.flags[i], actor, reason, "release");
        if (was_withdrawn)
            staging_withdraw(apply, flags.flags[i].key, 0);
    }
    flag_undo_group(apply, change->keys, change->key_count, plan_id);
}

void staging_supersede(struct apply *apply, const char *key, const char *by)
{
    const struct staging self = staging_read(apply_reader(apply), apply->arena);
    struct staged_change *change = staging_find_flag(&self, key);
    if (change == NULL)
        return;
    change->superseded_by = by;
    write_staging(apply, &self);
    apply->ends_staged_change = true;
}

void staging_note_switch(struct apply *apply, const struct kill_switch *activated)
{
    const struct staging self = staging_read(apply_reader(apply), apply->arena);
    for (size_t i = 0; i < self.count; i++)
        for (size_t j = 0; j < self.changes[i].key_count; j++)
            if (kill_switch_covers(activated, self.changes[i].keys[j])) {
                self.changes[i].killed_by = activated->name;
                apply->ends_staged_change = true;
            }
    if (apply->ends_staged_change)
        write_staging(apply, &self);
}
