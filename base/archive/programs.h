/* Checks, without running them, that a host could start the programs that an unpacked artifact names.
 *
 * Programs that depend on the host aren't judged: absolute paths and links to them, names on PATH, and names with ${NAME}.
 *
 * Threads: any. */
#pragma once

#include "base/archive/artifact.h"
#include "base/archive/outline.h"

/** Whether a relative path passes a link to an absolute path, or is too long to tell. Only a host knows what is there. */
bool programs_path_leaves(const char *folder, const char *name);

/** What a compiled program is for, by its first bytes: "macOS", "Linux on arm64". @return NULL: it is none, or can't be read */
const char *programs_find_platform(const char *path);

typedef void programs_warn_fn(void *context, const char *warning);

/** @param outline  of that folder; NULL: every file is there
 * @param warn  gets each fault despite which the version may run, such as a missing file that a hook could create
 * @return ERROR_INVALID: no host can run this version. No message names the folder */
enum error_code programs_check(const char *folder, struct outline *outline, const struct artifact *artifact,
                               programs_warn_fn *warn, void *context, struct error *error) MUST_USE;
