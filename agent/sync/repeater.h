/* Shortens a request to what has changed since the last one, and restores an answer that the node didn't send again
 * (base/schema/repeat.h). The code on either side of it sees only whole requests and whole answers. No I/O.
 *
 *     repeater_shorten()    for each request
 *     repeater_finish()     if it was answered
 *     repeater_confirm()    if that answer says `remembered`; otherwise the next request is whole */
#pragma once

#include "base/schema/repeat.h"

/** Starts zeroed. One for each route. */
struct repeater {
    struct json_t *request;     /* the last one, whole */
    char tag[REPEAT_TAG_BYTES]; /* of its body as it was sent */
    uint64_t node;              /* that it was sent to */
    bool is_short, is_remembered;
    uint32_t misses, whole_count; /* in a row; requests that stay whole because of them */
    size_t answer_bytes;          /* 0: none is kept */
    char answer[REPEAT_ANSWER_BYTES_MAX];
};

void repeater_done(struct repeater *self);
/** @param place,route  of the node that is asked  @param body  the whole request; replaced by what is to be sent */
void repeater_shorten(struct repeater *self, size_t place, uint32_t route, struct bytes *body);
enum repeater_end { REPEATER_ANSWERED, REPEATER_ASK_AGAIN };
/** @param status,answer  of HTTP; a 204 becomes the 200 that it stands for */
enum repeater_end repeater_finish(struct repeater *self, long *status, struct bytes *answer);
void repeater_confirm(struct repeater *self);
/** The last request was sent, and its answer won't be read. If it was short, the next one is too, at the risk of a 412. */
void repeater_expect_confirmation(struct repeater *self);
