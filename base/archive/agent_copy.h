/* A copy of the agent as an artifact: `autonomy fleet upgrade` packs it, and a host's launcher runs it.
 *
 *   artifact.yaml     name: edged, its version, and agent: true
 *   ARCH/sbin/edged   is run like the installed program; the rest of ARCH/ is what it needs
 *   ARCH.signed       "VERSION SIGNATURE\n"
 *
 * The signature is that of an artifact named "edged/ARCH", which no release can be, with the digest of a list of all that ARCH/ holds.
 * So a changed, missing or added file makes it false.
 *
 * Installed launchers are never upgraded this way, so none of this may change.
 *
 * Threads: any. */
#pragma once

#include "base/archive/artifact.h"

#define AGENT_COPY_NAME      "edged"
#define AGENT_COPY_PROGRAM   "sbin/edged"
#define AGENT_COPY_INSTALLED "installed" /* the version that stands for the agent of the host's package */

/* The labels of hosts that have opted in. */
#define AGENT_COPY_SCOPE_LABEL "edged.upgrades"
#define AGENT_COPY_SCOPE_VALUE "on"
#define AGENT_COPY_ARCH_LABEL  "edged.arch"
#define AGENT_COPY_LABELS      2u

#if defined(__x86_64__)
#define AGENT_COPY_ARCH "amd64"
#elif defined(__aarch64__)
#define AGENT_COPY_ARCH "arm64"
#else
#define AGENT_COPY_ARCH "other" /* there is no tarball for it */
#endif

/** Writes FOLDER/ARCH.signed. @param secret  as for signature_make() */
enum error_code agent_copy_sign(const char *folder, const char *arch, const char *version, struct span secret,
                                struct error *error) MUST_USE;

struct agent_copy_trust {
    const char *const *keys;
    size_t key_count;
    const char *installed; /* the launcher's version */
};

/** May this host run the copy in `folder`?
 * @param is_outdated  it is older than the installed agent, which runs in its place; its files weren't checked
 * @return ERROR_DENIED, ERROR_NOT_FOUND, ERROR_IO, with a message that names no path */
enum error_code agent_copy_check(const char *folder, const struct agent_copy_trust *trust, bool *is_outdated,
                                 struct error *error) MUST_USE;
/** By the versions that they claim. False if one can't be read. */
bool agent_copy_is_newer(const char *folder, const char *other_folder);
