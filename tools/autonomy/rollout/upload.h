/* Uploads an archive to the nodes. */
#pragma once

#include "tools/autonomy/cli/cli.h"

/** Returns when a majority has it. With --dry-run it only asks whether it would be taken. @param artifact  with name and sha256 */
enum cli_exit upload_archive(struct cli *cli, const char *path, const struct json_t *artifact) MUST_USE;

extern const struct command artifact_upload_row;
