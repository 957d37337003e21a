/* One face for two libraries: llhttp where the system has it, and its predecessor http-parser otherwise.
 *
 * A parser reads one request. It is given whole lines, and a body's bytes apart from their framing, so it never has to pause, and no
 * name or value arrives in pieces. */
#pragma once

#include "base/bytes.h"

/** What the library has found so far. Spans point into the text that it was given. */
struct parsed {
    struct span target, name, value;
    uint32_t major, minor;
    bool is_chunked;
    uint64_t data_bytes; /* of the body, once the head has ended; of a chunk, after its first line */
    bool has_ended;
};

struct parser;

/** @param out  outlives the parser */
struct parser *parser_new(struct parsed *out) __attribute__((returns_nonnull));
void parser_free(struct parser *self);
/** @return false: the library refuses it */
bool parser_feed(struct parser *self, struct span text);
