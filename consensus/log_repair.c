/* Saves what a node needs of a damaged log: its identity, term and vote, and the entries after its state.
 *
 * RocksDB can't drop a damaged block, so a repair writes a new store, `log.making`. Once that is whole it becomes
 * `log.ready`, the old one becomes `log.corrupt`, and the new one takes its name. After a crash the old log holds if it
 * still has its name, and otherwise the ready one.
 *
 * A running node has term, vote and the log's end in memory. A starting one must prove them from what it can read, and
 * refuses to start if it can't: it may have acknowledged what it can't read. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/logger.h"
#include "consensus/log_internal.h"

/* Fuzzed by: log */

bool log_can_repair(const struct log *self)
{
    return self->options.machine != NULL && self->options.machine->find_stored != NULL;
}

bool log_is_damaged(const struct log *self)
{
    struct error ignored;
    return self->damaged || (log_can_repair(self) && self->kv != NULL && kv_damage(self->kv, &ignored));
}

uint64_t log_repairs(const struct log *self)
{
    return self->repairs;
}

const struct error *log_failure(const struct log *self)
{
    return self->failed ? &self->failure : NULL;
}

enum error_code log_verify(struct log *self, uint64_t *next, uint64_t *bytes, struct error *error)
{
    uint8_t first_key[LOG_KEY_BYTES];
    struct span key, value;
    struct entry entry = {0};
    const uint64_t bytes_max = *bytes;
    enum error_code code = *next == 0 ? kv_flush(self->kv, error) : ERROR_OK;
    struct kv_iterator *iterator =
        kv_iterate(self->kv, NULL, log_entry_key(*next, first_key), log_entries_limit(), false);
    *next = *bytes = 0;
    while (code == ERROR_OK && *next == 0 && kv_iterator_next(iterator, &key, &value)) {
        code = log_entry_decode(key, value, &entry, error);
        *bytes += key.bytes + value.bytes;
        if (code == ERROR_OK && *bytes >= bytes_max)
            *next = entry.index + 1;
    }
    const enum error_code closing = kv_iterator_close(iterator, code ? NULL : error);
    if (code == ERROR_CORRUPT)
        self->damaged = true;
    if (closing != ERROR_OK)
        *next = 0;
    return code ? code : closing;
}

/* --- new files --- */

static void put_entry(struct kv_batch *batch, const struct entry *entry)
{
    uint8_t key[LOG_KEY_BYTES];
    SCOPED_BYTES(value, 0);
    log_entry_encode(entry, &value);
    kv_batch_put(batch, log_entry_key(entry->index, key), bytes_span(&value));
}

/* Makes `log.ready` from the entries in `batch`, and the records that are in memory. */
static enum error_code write_ready(const struct log *self, struct kv_batch *batch, struct error *error)
{
    struct kv *kv = NULL;
    log_put_meta(self, batch);
    log_put_state_folder(self->state_folder, batch);
    if (self->snapshot.index > 0)
        log_put_snapshot(&self->snapshot, batch);
    enum error_code code = disk_remove(self->making_path, error);
    if (code == ERROR_OK)
        code = disk_remove(self->ready_path, error);
    if (code == ERROR_OK)
        code = kv_open(self->making_path, &(struct kv_options){.create = true, .wal = true}, &kv, error);
    if (code == ERROR_OK)
        code = kv_write(kv, batch, (struct kv_write_options){.sync = true}, error);
    kv_close(kv);
    return code ? code : disk_move(self->making_path, self->ready_path, error);
}

static enum error_code swap_folders(struct log *self, struct error *error)
{
    enum error_code code = ERROR_OK;
    kv_close(self->kv);
    self->kv = NULL;
    if (disk_exists(self->folder) && (code = disk_remove(self->corrupt_path, error)) == ERROR_OK)
        code = disk_move(self->folder, self->corrupt_path, error);
    return code ? code : disk_move(self->ready_path, self->folder, error);
}

enum error_code log_finish_swap(struct log *self, struct error *error)
{
    if (disk_exists(self->making_path))
        (void)!disk_remove(self->making_path, NULL); /* it is never read */
    if (!disk_exists(self->ready_path))
        return ERROR_OK;
    if (disk_exists(self->folder) || !disk_exists(self->mark_path))
        return disk_remove(self->ready_path, error);
    return disk_move(self->ready_path, self->folder, error);
}

static void note_repair(struct log *self)
{
    self->damaged = false;
    self->repairs++;
    log_warn("consensus", "the damaged log was repaired; check this disk",
             "first_index=%" PRIu64 " last_index=%" PRIu64 " kept=%s", self->first_index, self->last_index,
             self->corrupt_path);
}

static void begin_behind(struct log *self, const char *state_folder, const struct machine_state *state)
{
    snprintf(self->state_folder, sizeof(self->state_folder), "%s", state_folder);
    self->snapshot = (struct log_snapshot){.index = state->index,
                                           .term = state->term,
                                           .configuration_index = state->configuration_index,
                                           .configuration_bytes = state->configuration_bytes};
    memcpy(self->snapshot.configuration, state->configuration, state->configuration_bytes);
    log_memory_reset(self, state->index);
}

/* --- while the node runs --- */

static enum error_code copy_entries(struct log *self, struct kv_batch *batch, struct error *error)
{
    for (uint64_t index = self->first_index; index <= self->last_index;) {
        struct entry *entries = NULL;
        uint32_t count = 0;
        const enum error_code code = log_read(self, index, GROUP_COMMANDS_MAX, &entries, &count, error);
        if (code)
            return code;
        for (uint32_t i = 0; i < count; i++)
            put_entry(batch, &entries[i]);
        log_entries_free(entries, count);
        index += count;
    }
    return ERROR_OK;
}

enum error_code log_rewrite(struct log *self, struct error *error)
{
    self->muted = true;
    worker_drain(self->options.worker);
    self->muted = false;
    struct kv_batch *batch = kv_batch_new();
    enum error_code code = self->failed || self->synced_operation != self->operation
                               ? error_set(error, ERROR_BUSY, "the log has writes that aren't durable")
                               : copy_entries(self, batch, error);
    if (code == ERROR_OK)
        code = write_ready(self, batch, error);
    kv_batch_free(batch);
    if (code == ERROR_OK && ((code = swap_folders(self, error)) || (code = log_open_store(self, error)))) {
        self->failed = true;
        self->failure = *error;
        return code;
    }
    if (code == ERROR_OK)
        note_repair(self);
    log_reads_resume(self);
    return code;
}

/* --- at a start --- */

/* A lookup stops at the newest table that has the key, so it reads past damage in older ones.
 * @param out  its data points into `value` */
static enum error_code get_entry(struct kv *kv, uint64_t index, struct bytes *value, struct entry *out,
                                 struct error *error)
{
    uint8_t key[LOG_KEY_BYTES];
    bytes_clear(value);
    const enum error_code code = kv_get(kv, NULL, log_entry_key(index, key), value, error);
    return code ? code : log_entry_decode(span_of(key, sizeof key), bytes_span(value), out, error);
}

/* A walk reads every table. @param found  the first entry's index from `index` on; 0: there is none */
static enum error_code seek_entry(struct kv *kv, uint64_t index, uint64_t *found, struct error *error)
{
    uint8_t first_key[LOG_KEY_BYTES];
    struct span key, value;
    struct kv_iterator *iterator =
        kv_iterate(kv, NULL, log_entry_key(index, first_key), log_entries_limit(), false);
    *found = kv_iterator_next(iterator, &key, &value) && key.bytes == LOG_KEY_BYTES
                 ? get_u64((const uint8_t *)key.data + 1)
                 : 0;
    return kv_iterator_close(iterator, error);
}

/* Is the last entry that could be read the log's last? A damaged block may seem to hold the next one. But if a walk to
 * the last one meets that block while its lookup didn't, the last one was written later, which deleted all after it.
 * @param missing  how the lookup of the next entry failed */
static enum error_code prove_end(struct log *self, const struct error *missing, struct error *error)
{
    struct entry entry;
    struct error walk = {0};
    uint64_t found = 0;
    SCOPED_BYTES(value, 0);
    bool is_end = get_entry(self->kv, self->last_index, &value, &entry, &walk) == ERROR_OK &&
                  entry.term == log_term_of(self, self->last_index);
    if (is_end && missing->code == ERROR_OK)
        is_end = seek_entry(self->kv, self->last_index + 1, &found, &walk) == ERROR_OK && found == 0;
    else if (is_end)
        is_end = seek_entry(self->kv, self->last_index, &found, &walk) != ERROR_OK && found == 0 &&
                 strcmp(walk.message, missing->message) == 0;
    return is_end
               ? ERROR_OK
               : error_set(error, ERROR_CORRUPT, "entries after %" PRIu64 " may be lost", self->last_index);
}

static enum error_code save_entries(struct log *self, struct kv_batch *batch, struct error *error)
{
    struct entry entry;
    struct error missing = {0};
    enum error_code code = ERROR_OK;
    SCOPED_BYTES(value, 0);
    while (code == ERROR_OK &&
           get_entry(self->kv, self->last_index + 1, &value, &entry, &missing) == ERROR_OK) {
        code = log_add_stored(self, &entry, false, error);
        put_entry(batch, &entry);
    }
    return code ? code : prove_end(self, &missing, error);
}

/* Writes are lost in the write-ahead log, and `tail` has those that came later. Each append replaces everything from
 * its index on, so the tail has all entries that count if it reaches back to the state. A lost write may have been a
 * vote: either the tail has a later one, or the mark, if it names an entry of the tail, was written after it.
 * Makes the tail the log's store. */
static enum error_code switch_to_tail(struct log *self, struct kv *tail, uint64_t state_index,
                                      struct error *error)
{
    struct log_mark_record mark = {0};
    uint64_t first = 0;
    const bool has_earlier_vote = self->kv != NULL && log_get_meta(self, error) == ERROR_OK;
    kv_close(self->kv);
    self->kv = tail;
    if (seek_entry(tail, 0, &first, error) != ERROR_OK || first == 0 || first > state_index + 1)
        return error_set(error, ERROR_CORRUPT, "entries after %" PRIu64 " may be lost", state_index);
    if (log_get_meta(self, error) == ERROR_OK)
        return ERROR_OK;
    SCOPED_ARENA(arena, 4 * DISK_SMALL_BYTES_MAX);
    const bool has_witness = log_read_mark(self, &arena, &mark, error) == ERROR_OK && mark.index >= first;
    if (!has_earlier_vote || !has_witness)
        return error_set(error, ERROR_CORRUPT, "a vote may be lost");
    if (mark.current_term > self->term || (mark.current_term == self->term && self->vote == 0)) {
        self->term = mark.current_term;
        self->vote = mark.vote;
    }
    self->identity.start_counter++; /* the last start's count may be lost, too */
    return ERROR_OK;
}

/* Opens what can be read, and takes identity, term and vote from it. */
static enum error_code open_remains(struct log *self, uint64_t state_index, struct error *error)
{
    const struct kv_options options = {
        .wal = true, .read_only = true, .stop_at_damage = true, .memory_bytes = LOG_STORE_MEMORY_BYTES};
    struct kv *tail = NULL;
    const enum error_code code = kv_salvage_tail(self->folder, self->making_path, &tail, error);
    if (code != ERROR_OK && code != ERROR_NOT_FOUND)
        return code;
    const enum error_code opening = kv_open(self->folder, &options, &self->kv, error);
    if (tail != NULL)
        return switch_to_tail(self, tail, state_index, error);
    if (opening == ERROR_OK && log_get_meta(self, error) != ERROR_OK)
        return error_set(error, ERROR_CORRUPT, "its term and vote can't be read");
    return opening;
}

enum error_code log_salvage(struct log *self, const char *state_folder, const struct machine_state *state,
                            struct error *error)
{
    struct kv_batch *batch = kv_batch_new();
    enum error_code code = open_remains(self, state->index, error);
    if (code == ERROR_OK && (strcmp(state->cluster_id, self->identity.cluster_id) != 0 ||
                             state->generation > self->identity.generation))
        code = error_set(error, ERROR_CORRUPT, "%s belongs to another cluster or generation", state_folder);
    begin_behind(self, state_folder, state);
    if (code == ERROR_OK)
        code = save_entries(self, batch, error);
    if (code == ERROR_OK)
        code = log_check_loaded(self, error);
    kv_close(self->kv);
    self->kv = NULL;
    if (code == ERROR_OK)
        code = write_ready(self, batch, error);
    kv_batch_free(batch);
    if (code == ERROR_OK)
        code = swap_folders(self, error);
    if (code == ERROR_OK)
        note_repair(self);
    return code;
}

/* --- on an operator's command --- */

uint64_t log_look_at_mark(const char *folder)
{
    struct log *self = log_new(&(struct log_options){.folder = folder});
    struct log_mark_record mark = {0};
    struct error error = {0};
    SCOPED_ARENA(arena, 4 * DISK_SMALL_BYTES_MAX);
    const uint64_t index = log_read_mark(self, &arena, &mark, &error) == ERROR_OK ? mark.index : 0;
    log_free(self);
    return index;
}

enum error_code log_force_behind(const char *folder, const struct wire_identity *identity,
                                 const char *state_folder, const struct machine_state *state,
                                 const struct entry *entries, uint32_t count, struct error *error)
{
    struct log *self = log_new(&(struct log_options){.folder = folder});
    struct kv_batch *batch = kv_batch_new();
    self->identity = *identity;
    random_id(self->identity.incarnation);
    self->term = entries[0].term;
    self->mark_index = state->index;
    self->mark_term = state->term;
    begin_behind(self, state_folder, state);
    for (uint32_t i = 0; i < count; i++)
        put_entry(batch, &entries[i]);
    enum error_code code = write_ready(self, batch, error);
    if (code == ERROR_OK)
        code = disk_remove(self->mark_path, error); /* it may be damaged */
    if (code == ERROR_OK)
        code = log_mark_write_now(self, error);
    if (code == ERROR_OK)
        code = swap_folders(self, error);
    kv_batch_free(batch);
    log_free(self);
    return code;
}
