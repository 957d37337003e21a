/* The files that an unpacking has left out, because a check reads few of them and making them all takes most of its time.
 *
 * Each is kept in memory with its mode and its first bytes, and is made when something needs its path. Folders and links
 * are always on the disk, so the kernel still decides what conflicts and where a link leads.
 *
 * Threads: one at a time. */
#pragma once

#include <sys/types.h>

#include "base/bytes.h"
#include "base/error.h"

#define OUTLINE_HEAD_BYTES 256u    /* how much of a script's start Linux reads */
#define OUTLINE_FILES_MAX  200000u /* about 100 MB; further files are unpacked */

struct outline {
    const char *folder; /* where the archive is unpacked; the caller sets this field and zeroes the others */
    void *tree;
    size_t count;
};

void outline_done(struct outline *self);
/** @param path  within the folder, as tarball_path() gives it; neither on the disk nor in the outline yet */
void outline_add(struct outline *self, const char *path, mode_t mode, struct span head);
/** Makes the file with exactly this path, if it was left out. @param self  may be NULL  @return false with errno */
bool outline_make(struct outline *self, const char *path) MUST_USE;
/** As outline_make(), for the file that a path leads to through any links.
 * @return ERROR_IO, ERROR_NO_SPACE */
enum error_code outline_reach(struct outline *self, const char *path, struct error *error) MUST_USE;
