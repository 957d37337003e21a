/* The plan in the file that -f names. */
#pragma once

#include "base/document/document.h"
#include "tools/autonomy/cli/cli.h"

/** Without -f, the plan is empty. */
enum cli_exit plan_file_read(struct cli *cli, struct document *file) MUST_USE;
/** Checks it once flags have been added. The server uses the same table, but knows no line numbers. */
enum cli_exit plan_file_check(struct cli *cli, const struct document *file) MUST_USE;
