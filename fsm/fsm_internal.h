/* What the files of fsm/ see of the state machine beyond fsm.h. */
#pragma once

#include "fsm/fsm.h"
#include "fsm/store.h"

struct store *fsm_store(struct fsm *self);
struct moments *fsm_moments(struct fsm *self);
/** After a read that the answer can do without. The store still knows of its damage. */
void view_clear_error(struct view *self);

/* How fsm_apply() keeps the contents that contents_want() has asked for. */
struct contents;
struct contents_keeper {
    _Atomic uint64_t wanted_index;
    struct contents *_Atomic kept;
    struct contents *growing; /* during the group that has the wanted entry */
};
struct contents_keeper *fsm_contents_keeper(struct fsm *self);
void contents_begin_group(struct fsm *fsm, uint64_t first_index, uint32_t count);
/** @param digest_key  under which the entry's digest was stored; NULL: it wasn't */
void contents_note_entry(struct fsm *fsm, struct span ops, const struct store_key *digest_key);
void contents_end_group(struct fsm *fsm, bool is_written);
