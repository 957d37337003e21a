/* What `rollout undo` shows and checks before it asks for confirmation. `undo` is the answer of GET /v1/artifacts/NAME/undo. */
#pragma once

#include "tools/autonomy/cli/cli.h"

/** The path of that question, with the command's options. @param version  NULL: none was named */
const char *undo_make_path(struct cli *cli, const char *version);
/** Was --despite given with this check? */
bool undo_overrides(const struct cli *cli, const char *check);
/** Prints the scopes, the pace and the expected time, and warns of old agents. */
void undo_print_outlook(struct cli *cli, const struct json_t *undo, FILE *out);
/** Refuses a version that is probably the good one, and a destination whose archive is gone. */
enum cli_exit undo_check_preview(struct cli *cli, const struct json_t *undo) MUST_USE;
