/* `release ARTIFACT --version V`: fetches the archive and the signature of an earlier release, also from another cluster. */
#pragma once

#include "tools/autonomy/cli/cli.h"

struct promotion {
    const char *folder, *path; /* temporary; NULL: there is none */
};

/** Makes the folder for the archive of this artifact. */
enum cli_exit promotion_begin(struct cli *cli, const char *name, struct promotion *out) MUST_USE;
/** Afterwards the command line reads as if the file's URL, if it has one, had been given. */
enum cli_exit promotion_fetch(struct cli *cli, struct promotion *out) MUST_USE;
/** Deletes the files, also after a failure. Harmless twice. */
void promotion_done(struct cli *cli, struct promotion *self);
