/* Unpacks an archive's outline into a temporary folder with the agent's code, to find its faults before a host does. Nothing in it is run. */
#pragma once

#include "base/archive/artifact.h"
#include "tools/autonomy/cli/cli.h"

struct archive_check {
    const char *path;
    const char *name, *version; /* of a single program; else NULL */
    const char *top;            /* see struct tarball_bounds */
    struct json_t *
        warnings; /* an array that gets what may fail on hosts; NULL: programs and default limits aren't checked */
};

/** Refuses only what every host would, whatever its settings.
 * @return ERROR_CLOSED: interrupted; ERROR_IO: this machine can't unpack it; any other: the archive's fault */
enum error_code archive_check(struct cli *cli, const struct archive_check *check, struct artifact *out,
                              struct error *error) MUST_USE;
