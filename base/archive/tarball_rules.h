/* What an archive may put into the folder that it is unpacked to. Decisions only: nothing here touches a disk.
 *
 * Invariants of what passes:
 *   (1) A path is relative, without "." and "..", without control characters, at most TARBALL_DEPTH_MAX names deep.
 *   (2) A link leads to a place within the folder, but for what tarball_link_to_host() and _python() allow. Its ".." stand at its beginning only, where they climb real
 *       folders; so links that go through other links stay within, too.
 *
 * Threads: any. */
#pragma once

#include <stddef.h>

#include "base/error.h"

#define TARBALL_PATH_BYTES 1024u /* with its NUL */
#define TARBALL_DEPTH_MAX  32u
#define TARBALL_LINKS_MAX  40u /* that Linux follows in one path */

/** Brings a path into its one form: "./bin//x/" is "bin/x"; the folder itself is "".
 * @return ERROR_DENIED with the reason */
enum error_code tarball_path(const char *written, char out[TARBALL_PATH_BYTES], struct error *error) MUST_USE;
/** Judges where a symbolic link leads.
 * @param path    of the link, from tarball_path()
 * @param target  as written */
enum error_code tarball_link(const char *path, const char *target, struct error *error) MUST_USE;
/** Whether a link leads to one of these folders or below, by an absolute path without "..": there is what the host has. */
bool tarball_link_to_host(const char *target, const char *const *folders, size_t folder_count);
/** Whether a link leads to the system's Python, as in a venv. Every host allows that. */
bool tarball_link_to_python(const char *target);
