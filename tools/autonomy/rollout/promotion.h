/* `release ARTIFACT --version V`: fetches the archive and the signature of an earlier release, also from another cluster. */
#pragma once

#include "tools/autonomy/cli/cli.h"

struct promotion {
    const char *folder, *path; /* temporary; NULL: there is none */
};

/** Afterwards the command line reads as if that file, and its URL if it has one, had been given. */
enum cli_exit promotion_fetch(struct cli *cli, struct promotion *out) MUST_USE;
/** Deletes the files, also after a failure. */
void promotion_done(struct cli *cli, const struct promotion *self);
