/* The store at one moment: a snapshot, and its meta record. All views between two writes share one.
 *
 * Threads: any. */
#pragma once

#include "fsm/store.h"

struct moments;

struct moment {
    struct moments *all;
    struct kv *kv;
    uint64_t store_number, memo_version;
    struct kv_snapshot *snapshot;
    struct store_meta meta;
    struct error error; /* of reading that */
    _Atomic uint32_t holds;
};

struct moments *moments_new(struct kv *kv);
/** Before the store is closed. */
void moments_free(struct moments *self);
/** The tally isn't stored, so the writer hands it over: before it writes a group, and again once it has. */
void moments_note_tally(struct moments *self, const struct store_meta *meta, bool is_written);
/** Has every write that has ended, and all that an earlier moment had. */
struct moment *moment_hold(struct moments *self);
/** For fsm/memo.h. */
bool moment_recall(struct moment *moment, struct span key, uint64_t *out);
void moment_memorize(struct moment *moment, struct span key, uint64_t number);
void moment_drop(struct moment *moment);

struct view;
/** Differs for each store that this process has opened. A cache needs it beside the index, because a repair brings other contents
 * at the same index. */
uint64_t view_store_number(const struct view *self);
