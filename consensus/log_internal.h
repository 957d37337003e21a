/* What the files of the log share. log.c: entries in memory; log_open.c: reading and checking what is on the
 * disk; log_sync.c: writing; log_read.c: reading back; log_record.c: the form of everything stored; log_repair.c: what
 * is saved of a damaged log. */
#pragma once

#include "base/disk/disk.h"
#include "base/kv/kv.h"
#include "base/schema/schema.h"
#include "consensus/log.h"

struct log_cached {
    uint64_t term;
    uint64_t operation; /* the write that put it there */
    enum entry_type type;
    uint8_t *data;
    size_t bytes;
};

#define LOG_STORE_MEMORY_BYTES (32u * 1024u * 1024u)
#define LOG_BLOCK_ENTRIES      1024u
#define LOG_DROPPED_AT_ONCE    1024u

/* The newest entries, `first` on; the last one is the log's last. Those before the log's first wait to be
 * dropped by log_cache_trim(). They stand in blocks, and these in a ring: an index alone says where. */
struct log_cache {
    struct log_cached **blocks; /* NULL where none was needed yet; an emptied one is used again */
    size_t capacity;            /* blocks, a power of two */
    size_t count;               /* entries */
    uint64_t first;
    uint64_t bytes;
};

struct log_run { /* entries from `first` on, up to the next run, have this term */
    uint64_t first, term;
};

struct log_change {
    uint64_t index;
    uint8_t *data;
    size_t bytes;
};

struct log_mark_record {
    uint64_t index, term;        /* committed and durable here */
    uint64_t current_term, vote; /* promised */
    uint64_t node_id;
    const char *incarnation;
};

struct log_sync { /* one batch on its way to the disk */
    struct worker_job job;
    struct log *log;
    struct kv_batch *batch;
    uint64_t operation, bytes;
    bool running; /* with the worker */
    bool recover; /* the store has refused for lack of space: open it again first */
    bool reserve_released;
    uint64_t us;
    _Atomic uint32_t delay_ms; /* of a drill */
    uint64_t started_ms;       /* monotonic: given to the worker for the first time */
    uint64_t began_ms;         /* the same of this attempt */
    enum error_code code;
    struct error error;
};

struct log_mark_job {
    struct worker_job job;
    struct log *log;
    struct log_mark_record record;
    struct bytes content;
    uint64_t began_ms;
    bool running;
    bool again; /* it changed while running */
    enum error_code code;
    struct error error;
};

struct log_restore { /* makes the reserve again when there is space */
    struct worker_job job;
    struct log *log;
    bool running;
    enum error_code code;
};

struct log_read_job {
    struct worker_job job;
    struct log *log;
    struct log_read_job *next; /* of those that ended while nobody may be told */
    uint64_t index;
    uint32_t count;
    struct entry *entries;
    uint32_t entry_count;
    enum error_code code;
    struct error error;
    void (*done)(void *context, struct entry *entries, uint32_t entry_count, const struct error *error);
    void *context;
};

struct log {
    struct log_options options;
    char *folder, *data_folder, *mark_path, *reserve_path, *trial_path;
    char *making_path, *ready_path,
        *corrupt_path;  /* a new log while it is written, and when it is whole; the old one */
    char *damaged_path; /* KV_DAMAGED_FILE */
    struct kv *kv;

    struct wire_identity identity;
    uint64_t term, vote;
    uint64_t vote_operation; /* that has them; until it is durable, the disk has at least these: */
    uint64_t synced_term, synced_vote;
    char state_folder[NAME_BYTES_MAX];
    struct log_snapshot snapshot;

    uint64_t first_index, last_index;
    struct log_run *runs;
    size_t run_count, run_capacity;
    struct log_change *changes;
    size_t change_count, change_capacity;
    struct log_cache cache;

    uint64_t operation, synced_operation; /* the last given and the last durable */
    struct kv_batch *gathered;            /* operations that wait for the sync under way */
    uint64_t gathered_bytes;
    struct log_sync sync;
    uint64_t sync_us_last, sync_us_max;
    struct histogram sync_us;
    struct samples recent_syncs;

    uint64_t mark_index, mark_term;
    bool mark_written; /* it stands on the disk as it stands here */
    struct log_mark_job mark_job;

    bool stalled; /* no space: the batch in `sync` waits for log_tick() */
    bool reserve_held;
    uint64_t retry_ms; /* monotonic: not before */
    struct log_restore restore;

    _Atomic bool damaged; /* see log_is_damaged(); the store may know of more */
    uint64_t repairs;

    bool failed; /* final */
    struct error failure;
    bool muted; /* inside log_install() and log_close(): callbacks wait or are dropped */
    struct log_read_job *unheard;
};

/* log.c */
void log_memory_add(struct log *self, uint64_t index, uint64_t term, enum entry_type type,
                    struct span data); /* not the cache */
void log_memory_reset(struct log *self, uint64_t last_index);
void log_cache_trim(struct log *self);
void log_cache_free(struct log_cache *cache);

/* log_open.c */
struct log *log_new(const struct log_options *options);
void log_free(struct log *self);
enum error_code log_open_store(struct log *self, struct error *error) MUST_USE;
/** @param out  its text points into `arena` */
enum error_code log_read_mark(const struct log *self, struct arena *arena, struct log_mark_record *out,
                              struct error *error) MUST_USE;
/** Checks one more entry that was read from the disk, and adds it to what is in memory. */
enum error_code log_add_stored(struct log *self, const struct entry *entry, bool first,
                               struct error *error) MUST_USE;
/** Checks what is in memory against the snapshot and the mark. */
enum error_code log_check_loaded(struct log *self, struct error *error) MUST_USE;

/* log_repair.c */
/** Completes or forgets a replacement of the log's folder that a crash has interrupted. */
enum error_code log_finish_swap(struct log *self, struct error *error) MUST_USE;
bool log_can_repair(const struct log *self);
/** Replaces a closed, damaged log by one that begins behind `state`, if nothing else is lost by that. */
enum error_code log_salvage(struct log *self, const char *state_folder, const struct machine_state *state,
                            struct error *error) MUST_USE;

/* log_record.c: keys, and records with a checksum over key and content */
#define LOG_KEY_BYTES        9u
#define LOG_ENTRY_HEAD_BYTES 13u /* checksum 4, type 1, term 8 */
struct span log_entry_key(uint64_t index, uint8_t key[LOG_KEY_BYTES]);
struct span log_entries_limit(void); /* the first key behind all entries */
void log_entry_encode(const struct entry *entry, struct bytes *value);
/** @param out  its data points into `value` */
enum error_code log_entry_decode(struct span key, struct span value, struct entry *out,
                                 struct error *error) MUST_USE;
void log_put_meta(const struct log *self, struct kv_batch *batch);
void log_put_snapshot(const struct log_snapshot *snapshot, struct kv_batch *batch);
void log_put_state_folder(const char *name, struct kv_batch *batch);
/* ERROR_NOT_FOUND without a message when there is none */
enum error_code log_get_meta(struct log *self, struct error *error) MUST_USE;
enum error_code log_get_snapshot(struct log *self, struct error *error) MUST_USE;
enum error_code log_get_state_folder(struct log *self, struct error *error) MUST_USE;
void log_mark_encode(const struct log_mark_record *mark, struct bytes *out);
enum error_code log_mark_decode(struct span packed, struct arena *arena, struct log_mark_record *out,
                                struct error *error) MUST_USE;

/* log_sync.c */
void log_sync_start(struct log *self);
/** Writes and syncs here and now; on a full disk with the help of the reserve. */
enum error_code log_write_now(struct log *self, struct kv_batch *batch, struct error *error) MUST_USE;
void log_mark_start(struct log *self);
void log_mark_current(const struct log *self, struct log_mark_record *out);
enum error_code log_mark_write_now(struct log *self, struct error *error) MUST_USE;
void log_reads_resume(struct log *self); /* tells those that were held back */
