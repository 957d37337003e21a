/* Replays one entry of an earlier release: applies it by today's rules, and then makes the state agree with its records. */
#include <inttypes.h>
#include <string.h>

#include "fsm/fsm_internal.h"
#include "fsm/retired/change.h"
#include "fsm/retired/command.h"
#include "fsm/retired/retired.h"
#include "fsm/trail/audit_store.h"

/* Not fuzzed. Input: the node's own log, read by the decoder of commands */

#define COMMAND_ARENA_BYTES (16u << 20)

struct replay {
    struct fsm *fsm;
    struct command command;
    struct retired_records recorded;
    struct audit_chain before; /* the trail's end before the entry */
    enum result_code code;     /* the command's result by today's rules */
    struct result *result;
};

/* --- the records --- */

static bool is_intact(const struct audit_record *record)
{
    uint8_t hash[DIGEST_BYTES];
    audit_hash(record, hash);
    return span_equal(record->hash, span_of(hash, DIGEST_BYTES));
}

/* How many of the records are intact, from the first on. */
static size_t count_intact(const struct audit_record *records, size_t count)
{
    size_t intact = 0;
    while (intact < count && is_intact(&records[intact]))
        intact++;
    return intact;
}

static bool continues_trail(const struct replay *self)
{
    struct audit_chain chain = self->before;
    for (size_t i = 0; i < self->recorded.count; i++)
        if (audit_chain_next(&chain, &self->recorded.all[i], &(struct error){0}) != ERROR_OK)
            return false;
    return true;
}

static void restore_records(const struct replay *self, struct apply *apply)
{
    struct store_meta *meta = store_meta(apply->store);
    const struct retired_records *recorded = &self->recorded;
    const struct span last = recorded->count > 0 ? recorded->all[recorded->count - 1].hash
                                                 : span_of(self->before.hash, DIGEST_BYTES);
    if (span_equal(last, span_of(meta->audit_hash, DIGEST_BYTES)))
        return;
    for (; meta->audit_seq > self->before.seq; meta->audit_seq--)
        audit_remove(apply->store, meta->audit_seq);
    memcpy(meta->audit_hash, self->before.hash, DIGEST_BYTES);
    for (size_t i = 0; i < recorded->count; i++)
        (void)audit_append(apply->store, apply->arena, &recorded->all[i]);
    if (!span_equal(last, span_of(meta->audit_hash, DIGEST_BYTES)))
        apply_damaged(apply, "audit record %" PRIu64 " has another hash once it is stored", meta->audit_seq);
}

/* --- what the records decide --- */

static void name_missing(struct replay *self, const struct audit_record *record, enum result_code code)
{
    if (result_succeeded(code) || self->result->audit_seq != 0)
        return;
    self->result->code = code;
    self->result->audit_seq = record->seq;
}

static void carry_out(struct replay *self, struct retired_change *change, const struct audit_record *record)
{
    if (record->outcome == AUDIT_DENIED || !is_intact(record))
        return;
    if (!result_succeeded(self->code)) {
        retired_overrule(&change->apply, &self->command);
        self->code = retired_change_settle(change);
    }
    retired_redo_fn *redo = retired_find_redo(record);
    if (redo == NULL) {
        name_missing(self, record, self->code);
        return;
    }
    change->apply.principal = record->actor != NULL ? record->actor : change->apply.principal;
    redo(&change->apply, record);
    name_missing(self, record, retired_change_settle(change));
}

static enum error_code follow_records(struct replay *self, struct error *error)
{
    struct store_meta *meta = store_meta(fsm_store(self->fsm));
    struct retired_change change;
    if (self->command.wall_ms > meta->time_ms) /* time passes in an entry that was left out, too */
        meta->time_ms = self->command.wall_ms;
    retired_change_begin(&change, self->fsm);
    for (size_t i = 0; i < self->recorded.count; i++)
        carry_out(self, &change, &self->recorded.all[i]);
    if (continues_trail(self))
        restore_records(self, &change.apply);
    return retired_change_end(&change, error);
}

/* --- the entry --- */

/* A state that was empty may be of an old level afterwards. */
static enum error_code apply_entry(struct replay *self, const struct entry *entry, struct error *error)
{
    struct result result = {0};
    const enum error_code code = fsm_apply(self->fsm, entry, 1, &result, error);
    self->code = result.code;
    return code == ERROR_OK ? retired_lift(self->fsm, error) : code;
}

static enum error_code replay_command(struct replay *self, struct entry entry, struct error *error)
{
    const struct retired_records *recorded = &self->recorded;
    SCOPED_BYTES(translated, 0);
    enum error_code code = retired_translate(&self->command, &translated, error);
    if (translated.length > 0)
        entry.data = bytes_span(&translated);
    /* Only a whole set of records can show that something didn't happen. */
    if (code == ERROR_OK && recorded->all != NULL &&
        count_intact(recorded->all, recorded->count) == recorded->count &&
        retired_would_overstep(fsm_store(self->fsm), &self->command, *recorded))
        entry = (struct entry){.index = entry.index, .term = entry.term, .type = ENTRY_BARRIER};
    if (code == ERROR_OK)
        code = apply_entry(self, &entry, error);
    return code == ERROR_OK && recorded->all != NULL ? follow_records(self, error) : code;
}

enum error_code retired_replay(struct fsm *fsm, const struct entry *entry, const struct audit_record *records,
                               size_t count, struct result *result, struct error *error)
{
    const struct store_meta *meta = store_meta(fsm_store(fsm));
    struct replay self = {.fsm = fsm,
                          .recorded = {records, records != NULL ? count : 0},
                          .before = {.seq = meta->audit_seq, .anchored = true},
                          .result = result};
    memcpy(self.before.hash, meta->audit_hash, DIGEST_BYTES);
    *result = (struct result){.index = entry->index};
    SCOPED_ARENA(arena, COMMAND_ARENA_BYTES);
    /* fsm_apply() says what is wrong with a command that can't be read. */
    return entry->type == ENTRY_COMMAND &&
                   command_decode(entry->data, &arena, &self.command, NULL) == ERROR_OK
               ? replay_command(&self, *entry, error)
               : apply_entry(&self, entry, error);
}
