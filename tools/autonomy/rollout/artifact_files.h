/* Packs a folder for `autonomy artifact build`, and decides which of its files hosts get. */
#pragma once

#include "base/bytes.h"
#include "tools/autonomy/cli/cli.h"

/** Leaves out `.git`, the artifact's earlier archives and what `--exclude` names, and refuses `.env`; `--include` overrides all of these.
 * @param name  the artifact's name  @param manifest  as in tarball_choice  @return as tarball_pack() */
enum error_code artifact_files_pack(struct cli *cli, const char *folder, const char *name,
                                    struct span manifest, const char *archive, struct error *error) MUST_USE;
