/* The outlines of the flag files that this node has built lately, so that hosts with one of them get only a difference.
 *
 * Threads: one at a time. */
#pragma once

#include "node/flags/flag_text.h"

#define FLAG_HISTORY_FILES_MAX 256u
#define FLAG_HISTORY_BYTES_MAX (4u * 1024u * 1024u) /* an outline of 500 small flags takes about 10 kB */

/** All zero at the start. */
struct flag_history {
    struct known_file {
        char tag[2 * DIGEST_BYTES + 1];
        void *outline;
        size_t bytes;
    } files[FLAG_HISTORY_FILES_MAX]; /* oldest first */
    size_t count, bytes;
};
void flag_history_done(struct flag_history *self);

/** At either bound, the oldest files are forgotten. @param file  of flag_text_all() */
void flag_history_add(struct flag_history *self, const struct flag_text *file);
/** @return its outline, until the next change; no bytes: the file is unknown */
struct span flag_history_find(const struct flag_history *self, const char *tag);
