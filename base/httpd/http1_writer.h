/* Turns an answer into the bytes of HTTP/1, a block at a time, so that a slow client ties up one block and no more.
 *
 * Any thread. */
#pragma once

#include "base/httpd/httpd.h"

#define WRITER_BLOCK_BYTES (48u * 1024u) /* three TLS records */

/* What can be sent ahead of time, whatever follows: the first byte of an answer, and a zero before the size of a chunk. */
#define HTTP1_FIRST_BYTE   "H"
#define HTTP1_LEADING_ZERO "0"

/** What the request means for the form of its answer. */
struct http1_writer_form {
    bool is_head;     /* the method */
    bool is_old;      /* HTTP/1.0, which has no chunks */
    bool keeps_alive; /* another request may follow */
    bool is_begun;    /* HTTP1_FIRST_BYTE has been sent */
};

struct http1_writer {
    struct bytes head; /* until it has been given out */
    struct httpd_answer rest;
    bool is_chunked;
    bool keeps_alive; /* the answer says so */
};

void http1_writer_init(struct http1_writer *self, const struct httpd_answer *answer,
                       struct http1_writer_form form);
void http1_writer_done(struct http1_writer *self);
bool http1_writer_has_ended(const struct http1_writer *self);
/** Appends the next block, which may be empty if a stream has paused. @return false: the file can't be read, or is too short */
bool http1_writer_next(struct http1_writer *self, struct bytes *block);
