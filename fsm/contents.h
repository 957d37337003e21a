/* All that a state stores at exactly one index, and its hash, which is the same on every sound node.
 *
 * Nodes end their groups at different entries, so a store may never stand at that index. The contents are then the store
 * before the group, with the writes of the group's first entries laid over it in memory.
 *
 * Of the meta record, the hash leaves out what doesn't come from the log, and the hints that builds keep differently.
 *
 * Threads: any, also beside fsm_apply(). One struct contents is used by one thread at a time. */
#pragma once

#include "fsm/fsm.h"

/** Hashes of different methods can't be compared. Raise it with any change of what is hashed. */
#define CONTENTS_METHOD 1u

struct contents;

/** Has the contents kept when entry `index` is applied; 0: none. Drops those that nobody has taken. */
void contents_want(struct fsm *fsm, uint64_t index);
/** The contents that were kept at `index`, or those of a store that stands there. Free them before the store is closed.
 * @param index  0: wherever it stands  @return NULL: neither */
struct contents *contents_take(struct fsm *fsm, uint64_t index);
void contents_free(struct contents *self);
uint64_t contents_term(const struct contents *self);

struct contents_progress {
    uint64_t bytes; /* read so far */
    bool is_over;
    uint8_t hash[DIGEST_BYTES]; /* once it is over */
};
/** Reads about `bytes_max` more, and checks their checksums. Waits for the disk. @return ERROR_CORRUPT, ERROR_IO */
enum error_code contents_read(struct contents *self, uint64_t bytes_max, struct contents_progress *out,
                              struct error *error) MUST_USE;
