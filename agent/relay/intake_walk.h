/* One walk through the outbox: the files that may be taken in, and a count of those that never will be.
 *
 * A file's name is its path below the stream's folder. Links below that folder are never followed. Files and folders
 * whose names begin with a dot, or end as those of uploads under way do, are left alone: programs write under such a
 * name and rename. No folder is ever removed, since a program may be about to write there.
 *
 * The files of a stream are visited by their times of modification, the oldest first. Each walk lists them anew, so it
 * lists only INTAKE_SORTED_MAX: a folder of millions costs no more for each file, in time or memory.
 *
 * Threads: one. */
#pragma once

#include "agent/relay/quiet.h"
#include "agent/relay/segment.h"
#include "agent/relay/settings.h"

#define INTAKE_SORTED_MAX 65536u

/* A file that is being removed is called .edged-CTIME-NAME; see intake.h. */
#define INTAKE_ASIDE       ".edged-"
#define INTAKE_ASIDE_BYTES (sizeof INTAKE_ASIDE - 1 + 16 + 1) /* before the name */
bool intake_is_aside(const char *entry);

/** Borrowed until the visit ends. */
struct intake_file {
    const char *stream;
    const char *name;  /* of its segment */
    const char *entry; /* what it is called in its folder */
    int folder;        /* open, as a path */
    int watch;         /* of the folder; see quiet_watch() */
};

struct intake_walk {
    const struct relay_settings *settings;
    struct quiet *quiet;
    /** @return false: no more of this stream for now */
    bool (*visit)(void *context, const struct intake_file *file);
    /** After the files of a stream, and after those of it that are aside. */
    void (*end)(void *context, const char *stream);
    void *context;
    bool aside_first; /* there may be files aside: they are older than all others */

    /* What it has found. */
    bool met_aside;
    bool partial;         /* it hasn't seen everything */
    uint64_t stuck;       /* files, and folders that it can't enter, which stay until somebody acts */
    struct error example; /* why the first of them stays */
};
void intake_walk(struct intake_walk *self);

/** "STREAM/NAME stays in the outbox: " before the error's message. @param name  "": it is about the first one */
void intake_blame(struct error *error, const char *stream, const char *name);
