/* An artifact's settings on the host, in clear. They are outside `versions`, which confined neighbours may read.
 *
 *   FOLDER/settings/state   struct revisions
 *   FOLDER/settings/ID      the values of one revision, mode 0600; written once
 *
 * Threads: any may read; only the artifact's own writes. */
#pragma once

#include "agent/core/revisions.h"

#define REVISION_MEMORY (1024u * 1024u) /* for reading some */

/** @param out  zeros if the artifact never had settings, and after an error */
enum error_code revision_files_read_state(const char *folder, struct revisions *out,
                                          struct error *error) MUST_USE;
/** @param id  "": an empty one */
enum error_code revision_files_read(const char *folder, const char *id, struct arena *arena,
                                    struct revision *out, struct error *error) MUST_USE;
/** The one in force. */
enum error_code revision_files_read_current(const char *folder, struct arena *arena, struct revision *out,
                                            struct error *error) MUST_USE;
/** Stores `given` if the state names it, then the state, and removes the revisions that it doesn't name.
 * @param given  may be NULL  @return ERROR_NOT_FOUND: a revision that is to be put in force is missing */
enum error_code revision_files_write(const char *folder, const struct revisions *state,
                                     const struct revision *given, struct error *error) MUST_USE;
