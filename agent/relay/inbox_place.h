/* Gives a whole file its name in the inbox, and never replaces anything.
 *
 * When clip.jpg is there already, the file becomes clip~2.jpg, the next one clip~3.jpg. The last number of each name is
 * remembered, so that a long row costs no search. That is only a hint: the rename decides which name is free.
 *
 * Below the stream's folder no link is followed, so nothing gets out of the inbox.
 *
 * Threads: one at a time. */
#pragma once

#include "agent/relay/segment.h"
#include "base/kv/kv.h"

#define INBOX_PLACE_KEY                                                                                      \
    'n' /* what its keys begin with; their values are 8 bytes, and the time of the last use */

/** Where a segment goes that is whole. */
struct landing {
    const char *host, *stream;
    struct span name;
};

/** @param from  the file, on the inbox's file system @param numbers  remembers them
 * @return false, with errno: it is still where it was */
bool inbox_place(const char *inbox, const char *from, const struct landing *landing, struct kv *numbers,
                 uint64_t now_ms);
