/* Packs the agent from a release's tarballs as a signed artifact; base/archive/agent_copy.h has its layout. */
#pragma once

#include "tools/autonomy/rollout/promotion.h"

#define AGENT_ARCHIVE_ARCHS_MAX 8u

struct agent_archive {
    struct promotion files; /* the archive and its signature; the caller ends them, also after a failure */
    const char *version;
    const char *archs[AGENT_ARCHIVE_ARCHS_MAX];
    size_t arch_count;
};

/** The tarballs are the command's arguments. The same ones and the same key always give the same archive.
 * @param build  is added to the version, in a way that leaves its order as it is; may be NULL */
enum cli_exit agent_archive_make(struct cli *cli, const char *key_path, const char *build,
                                 struct agent_archive *out) MUST_USE;
