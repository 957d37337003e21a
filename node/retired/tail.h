/* The records that the audit folder has beyond the stored state: what became of the entries that a crash left unstored.
 *
 * Threads: any; reading waits for the disk. */
#pragma once

#include "base/arena.h"
#include "fsm/trail/audit.h"

struct tail {
    struct arena arena;
    struct audit_record *records; /* in order, and each matches its own hash; damage leaves gaps */
    size_t count, capacity;
    uint64_t state_seq;    /* the state's last record */
    uint64_t unbroken_seq; /* the last record before the first gap */
    size_t taken;          /* records consumed by tail_take() */
};

/** Reads what it can: a missing or damaged folder only makes the tail shorter.
 * @param last_index  the log's last index; later entries can't be replayed, so their records are left out */
void tail_init(struct tail *self, const char *data_dir, uint64_t state_seq, uint64_t last_index);
void tail_done(struct tail *self);

/** The log index of the last record, or 0 if there are no records. */
uint64_t tail_last_index(const struct tail *self);
/** The records of one entry. Ask for rising indexes, and set `taken` to 0 to begin again.
 * @return NULL: the records may be lost; otherwise `count` is 0 if the entry left none */
const struct audit_record *tail_take(struct tail *self, uint64_t index, size_t *count);
