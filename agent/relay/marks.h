/* Tells apart what is sent with the same name and content.
 *
 * A peer knows a segment by its stream, name and content, and takes none twice. A file that was written anew is another
 * one all the same. So each segment has a mark, and with another mark it is another one to the peer. All that are taken
 * in one after the other share a mark, and may travel together, until one of them repeats.
 *
 * A mark is random, so that nobody has to remember which ones there were.
 *
 * Threads: any. */
#pragma once

#include <pthread.h>
#include <stdint.h>

#include "agent/relay/segment.h"

#define MARKS_PLACES 16384u

struct marks {
    pthread_mutex_t lock; /* of the rest */
    uint64_t now;
    uint32_t used;
    uint64_t kinds[MARKS_PLACES]; /* the beginnings of those that have this mark; 0: free */
};

/** A new one. */
uint64_t marks_draw(void);
/** @param self  zeros */
void marks_init(struct marks *self);
void marks_done(struct marks *self);
/** @param kind  see segment_identify() */
uint64_t marks_take(struct marks *self, const uint8_t kind[SEGMENT_ID_BYTES]);
