/* Reads one HTTP/1 request from bytes that arrive in any pieces. The library behind parser.h knows the grammar; the reader gives it
 * whole lines, bounds them, and refuses what two programs could read differently. Otherwise a proxy could be made to pass a request
 * that it never saw.
 *
 * Pure; any thread. */
#pragma once

#include "base/httpd/httpd.h"
#include "base/httpd/parser.h"

enum reading {
    READING_REQUEST_LINE,
    READING_HEADERS,
    READING_CHUNK_SIZE,
    READING_DATA,
    READING_CHUNK_END,
    READING_TRAILERS,
    READING_ENDED
};

struct http1_reader {
    struct httpd_request *request;
    struct parser *parser;
    struct parsed parsed;
    enum reading reading;
    struct bytes head;                 /* "method\0path\0query\0", then the headers */
    struct bytes line;                 /* the start of a line whose end hasn't arrived */
    size_t line_bytes, line_bytes_max; /* of all lines since the start, or since the last data */
    uint32_t hosts;                    /* how many such headers there are */
    bool has_length, has_coding, asks_to_close, asks_to_keep;
    bool keeps_alive; /* the client allows another request; known with the head */
    uint64_t length;
    bool allows_bare_lf;
};

enum http1_reader_event {
    READER_NEEDS_MORE, /* the input is used up */
    READER_HEAD,       /* the request's texts are set */
    READER_PIECE,      /* of the body */
    READER_WHOLE,      /* the rest of the input belongs to the next request */
    READER_FAULT       /* the request's `fault` is set */
};

/** @param request  filled in as the reader goes; neither may move */
void http1_reader_init(struct http1_reader *self, struct httpd_request *request, uint32_t head_bytes_max);
void http1_reader_done(struct http1_reader *self);
/** Reads up to the next event. @param input  loses what was read  @param piece  points into the input */
enum http1_reader_event http1_reader_next(struct http1_reader *self, struct span *input, struct span *piece);
