/* Makes room on the host's disk, in bytes and in inodes. It takes spare files from all artifacts.
 *
 *     each unit's thread --its spares (spares.c)--> room <--room_make()-- a download, an unpacking, an upload, settings
 *
 * Invariants:
 *   (1) Only what a unit has listed is removed, and no version that a process has open.
 *   (2) A version is removed by its own unit's thread, which takes it out of the journal first.
 *   (3) Nothing but prefetches is removed unless all spares together would be enough.
 *   (4) A guessed size removes no version, and only a rollback removes a previous one.
 *
 * Threads: any. No lock is held while a thread waits, so two units can ask each other. */
#pragma once

#include <stdint.h>

#include "agent/install/journal.h"
#include "agent/settings.h"
#include "base/error.h"

struct room;
struct unit;

/** The kinds of spare files, in order of removal. */
enum spare_kind {
    SPARE_PREFETCH,
    SPARE_ARCHIVE, /* the archive of a version that isn't in use; a rollback needs only the unpacked files */
    SPARE_VERSION,
    SPARE_CURRENT_ARCHIVE, /* removed only for the artifact's next version, after which it would be spare */
    SPARE_PREVIOUS_VERSION /* removed only for the artifact's rollback to a version that isn't on disk */
};

struct room_size {
    uint64_t bytes, inodes;
};

struct room_need {
    const char *folder;    /* any folder on the disk that needs room */
    struct room_size size; /* still to be written, not counting the disk's reserve */
    const char *artifact;  /* the artifact whose next version needs the room; NULL: none, or unknown */
    bool is_exact;         /* remove spares until `size` fits; for an estimate, remove one at a time */
    bool is_guess;         /* the archive's size is unknown */
    bool is_prefetch;      /* a prefetch leaves twice as much free, and displaces no other prefetch */
    bool is_urgent;        /* the disk's reserve may be used */
    struct unit *asker;    /* the unit whose thread is calling; NULL on any other thread */
};

struct room *room_new(const struct edge_settings *settings);
void room_free(struct room *self);

/** Removes at least one spare, since a quota may be the limit. The caller then tries again, and comes back if it has to.
 * @return ERROR_NO_SPACE: nothing was removed; ERROR_CLOSED: the asker's action was cancelled */
enum error_code room_make(struct room *self, const struct room_need *need) MUST_USE;
/** Whether the need would be met once room_make() has removed all that it may. */
bool room_can_be_made(struct room *self, const struct room_need *need);
/** @return ERROR_NO_SPACE if this many new files would use the inodes that are kept free for workers */
enum error_code room_check_inodes(const char *folder, uint64_t inodes, struct error *error) MUST_USE;
/** The disk space and inodes used by a file, or by a folder and its contents. */
struct room_size room_measure(const char *path);
/** Finds the target of a rollback or `edgectl revert`: the first kept release that wasn't rolled back.
 * @return NULL if there is none */
const struct release *room_find_previous(const struct release kept[JOURNAL_KEPT_MAX]);

/* --- for unit.c --- */

void room_add_unit(struct room *self, struct unit *unit);
void room_remove_unit(struct room *self, const struct unit *unit);
