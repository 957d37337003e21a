/* A command that takes a plan also takes an artifact, as a plain word. A value of --plan-id, and a word after "--", is always a
 * plan's id, so what scripts and MCP's previews mean can't move. */
#pragma once

#include "tools/autonomy/cli/cli.h"

/** Replaces the artifact with its only unfinished plan, or else its newest. A plan of that name wins.
 * @return CLI_DONE also if nothing was found; the command then says so */
enum cli_exit plan_name_resolve(struct cli *cli);

/** For `rollout undo`: reads the artifact's newest plan. If the argument is a plan's id instead, it reads that plan, and the
 * command gets its artifact, --version and --labels. @param out  a new reference */
enum cli_exit plan_name_read_for_undo(struct cli *cli, struct json_t **out);
/** Refuses an undo that would take back any plan but the named one. */
enum cli_exit plan_name_check_undo(struct cli *cli, const char *plan_id, const struct json_t *undo);
