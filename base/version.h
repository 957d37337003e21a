/* What this build calls itself. AUTONOMY_VERSION is the project's version, from the top of CMakeLists.txt. */
#pragma once

#define NODE_VERSION AUTONOMY_VERSION

/** Twelve hex digits, or "unknown" if the source came from neither a checkout nor `git archive`. */
const char *version_commit(void);
