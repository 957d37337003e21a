/* What an archive says about the artifact of a plan. */
#pragma once

#include "base/archive/artifact.h"
#include "base/archive/tarball_rules.h"
#include "tools/autonomy/cli/cli.h"

struct archive_identity {
    struct artifact about;
    char top[TARBALL_PATH_BYTES]; /* see tarball_read_with_top() */
};

/** Sets the digest, the signature from PATH.sig, and a file:// URL unless there is one. */
enum error_code archive_put_file(struct cli *cli, const char *path, struct json_t *artifact,
                                 struct error *error) MUST_USE;
/** Sets the name and version from its artifact.yaml, which `out` gets. @return ERROR_CONFLICT: `artifact` has others */
enum error_code archive_put_identity(struct cli *cli, const char *path, struct json_t *artifact,
                                     struct archive_identity *out, struct error *error) MUST_USE;
