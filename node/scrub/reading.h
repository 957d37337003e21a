/* One reading of the state's contents at one index, slice by slice. It keeps its store open.
 *
 * Threads: the loop thread; the slices are read on the thread "scrub". */
#pragma once

#include "fsm/contents.h"
#include "node/scrub/pace.h"

struct reading;

/** See contents_want(). */
void reading_want(struct service *service, uint64_t index);
/** See contents_take(). @return NULL: the contents at that index aren't at hand */
struct reading *reading_new(struct pace *pace, uint64_t index);
/** Reads the store's files as the disk has them, past every cache. Damage is ERROR_CORRUPT, and the store doesn't learn of it. */
struct reading *reading_new_from_disk(struct pace *pace);
/** Also during a slice. */
void reading_free(struct reading *self);
uint64_t reading_term(const struct reading *self);

/** Reads on, as the pace allows. @param out  how far it has come  @return why it has failed; NULL: it hasn't */
const struct error *reading_turn(struct reading *self, struct contents_progress *out);
