/* The secrets that an artifact's commands were really given, so that their output is still masked after a rotation.
 *
 *     child, before its exec --memory file--> keeper --state_dir/masks/NAME/KIND--> agent/install/masking.c
 *
 * Only the confined child reads the `environment_file`, so it tells its keeper. The files are outside the artifact's folder, which
 * its workers can read. Each is a series of NAME=VALUE with a NUL after each, and becomes KIND.before when its log begins again.
 *
 * Invariant: output reaches the log's file only after its secrets are stored.
 *
 * Threads: one for a struct given; the other functions take any. */
#pragma once

#include "base/archive/environment_file.h"
#include "base/disk/path.h"

enum given_kind {
    GIVEN_WORKER, /* and its after_stop */
    GIVEN_PROBE,
    GIVEN_CHECK, /* and the hooks */
    GIVEN_ONE_OFF,
    GIVEN_KIND_COUNT
};

struct given {
    char path[PATH_TEXT_BYTES];
    int memory;          /* -1: there is none, so nothing can be stored */
    size_t stored_bytes; /* of the memory file */
    bool has_warned;
};

/* --- in a keeper --- */

/** @param folder  of the artifact, as everywhere here */
void given_open(struct given *self, const char *folder, enum given_kind kind, bool is_second);
/** In the child. */
void given_add(const struct given *self, const char *name, const char *value);
/** Stores what the child has added. @return false: the disk doesn't take it */
bool given_store(struct given *self);
/** Before the next child, when the last one's output has been dealt with. */
void given_reset(struct given *self);
/** Whether the file should begin again, since values that change at each start would fill it without limit. */
bool given_is_full(const struct given *self);
void given_begin_again(const struct given *self);
/** Whether the log and its secrets must go before the next start; see given_note_move(). */
bool given_has_moved(const struct given *self);

/* --- in the agent --- */

/** Puts all that is stored at the head of the list. Read the output first, or its secrets may have come since.
 * @return false: some can't be read */
bool given_read(const char *folder, struct arena *arena, struct variable **list);
/** For a keeper of 0.7.0, which stores nothing. */
void given_store_for_keeper(const char *folder, const struct variable *list);
/** The logs have been emptied for another scope, but a worker of the old one may still print its secrets. Forgets all others, and
 * has the keeper forget those before its next start. */
void given_note_move(const char *folder, bool is_second);
void given_forget_side(const char *folder, bool is_second);
void given_forget(const char *folder);
