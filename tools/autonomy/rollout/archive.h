/* What an archive says about the artifact of a plan. */
#pragma once

#include "base/archive/artifact.h"
#include "tools/autonomy/cli/cli.h"

/** Sets the digest, the signature from PATH.sig, and a file:// URL unless there is one. */
enum error_code archive_put_file(struct cli *cli, const char *path, struct json_t *artifact,
                                 struct error *error) MUST_USE;
/** Sets the name and version from its artifact.yaml, which `about` gets. @return ERROR_CONFLICT: `artifact` has others */
enum error_code archive_put_identity(struct cli *cli, const char *path, struct json_t *artifact,
                                     struct artifact *about, struct error *error) MUST_USE;
