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
    GIVEN_WORKER, /* the worker and its after_stop */
    GIVEN_PROBE,
    GIVEN_CHECK, /* the check and the hooks */
    GIVEN_ONE_OFF,
    GIVEN_KIND_COUNT
};

struct given {
    char path[PATH_TEXT_BYTES];
    int memory;          /* the memory file; -1 if there is none, so nothing can be stored */
    size_t stored_bytes; /* how much of the memory file is stored */
    bool has_warned;
};

/* --- in a keeper --- */

/** @param folder  the artifact's folder, as everywhere in this header */
void given_open(struct given *self, const char *folder, enum given_kind kind, bool is_second);
/** Call in the child, before its exec. */
void given_add(const struct given *self, const char *name, const char *value);
/** Stores the secrets that the child has added. @return false if the write fails */
bool given_store(struct given *self);
/** Call before starting the next child, once the last child's output has been handled. */
void given_reset(struct given *self);
/** Whether the file should begin again, since values that change at each start would fill it without limit. */
bool given_is_full(const struct given *self);
void given_begin_again(const struct given *self);
/** Whether the log and its secrets must go before the next start; see given_note_move(). */
bool given_has_moved(const struct given *self);

/* --- in the agent --- */

/** Puts all stored secrets at the head of the list. Read the output before calling this, or the output may
 * contain secrets that were stored later.
 * @return false if some secrets can't be read */
bool given_read(const char *folder, struct arena *arena, struct variable **list);
/** Stores the secrets on behalf of a keeper of 0.7.0, which stores none itself. */
void given_store_for_keeper(const char *folder, const struct variable *list);
/** Call when the logs have been emptied for another scope. A worker of the old scope may still print its
 * secrets, so the keeper forgets those only before its next start. All other secrets are forgotten at
 * once. */
void given_note_move(const char *folder, bool is_second);
void given_forget_side(const char *folder, bool is_second);
void given_forget(const char *folder);
