/* The form of a recorded log: for each entry a head, then its data. Numbers are big-endian. */
#pragma once

#include "base/check.h"
#include "base/entry.h"

enum {
    FRAME_LENGTH_AT = 0, /* of the data, 4 bytes */
    FRAME_TERM_AT = 4,
    FRAME_TYPE_AT = 12,
    FRAME_DIGEST_AT = 13,   /* the start of the state's digest after this entry */
    FRAME_DIGEST_BYTES = 4, /* digests are chained, so each later entry checks this one again */
    FRAME_HEAD_BYTES = FRAME_DIGEST_AT + FRAME_DIGEST_BYTES,
};

static inline void frame_append(struct bytes *log, const struct entry *entry, const uint8_t *digest)
{
    uint8_t head[FRAME_DIGEST_AT] = {[FRAME_TYPE_AT] = (uint8_t)entry->type};
    put_u32(head + FRAME_LENGTH_AT, (uint32_t)entry->data.bytes);
    put_u64(head + FRAME_TERM_AT, entry->term);
    bytes_append(log, head, sizeof head);
    bytes_append(log, digest, FRAME_DIGEST_BYTES);
    bytes_append(log, entry->data.data, entry->data.bytes);
}

/** Moves the first frame of `log` into `entry`, which holds the entry before it.
 * @return its digest */
static inline const uint8_t *frame_take(struct span *log, struct entry *entry)
{
    const uint8_t *head = log->data;
    CHECK(log->bytes >= FRAME_HEAD_BYTES, "the log ends within a head");
    const size_t length = get_u32(head + FRAME_LENGTH_AT);
    CHECK(log->bytes - FRAME_HEAD_BYTES >= length, "the log ends within an entry");
    *entry = (struct entry){.index = entry->index + 1,
                            .term = get_u64(head + FRAME_TERM_AT),
                            .type = (enum entry_type)head[FRAME_TYPE_AT],
                            .data = span_of(head + FRAME_HEAD_BYTES, length)};
    *log = span_of(head + FRAME_HEAD_BYTES + length, log->bytes - FRAME_HEAD_BYTES - length);
    return head + FRAME_DIGEST_AT;
}
