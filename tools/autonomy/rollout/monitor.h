/* What the commands about health monitors share. */
#pragma once

#include "fsm/rollout/health/monitor_rule.h"
#include "tools/autonomy/cli/cli.h"

/** Prepares a monitor or a check for printing: if it is unmeasured, it shows neither "healthy" nor counts of 0. */
void monitor_mark_unmeasured(struct json_t *row);
/** The n-th environment variable that sets something of a monitor and isn't empty. @return NULL: past the last */
const char *monitor_environment(uint32_t n, const char **value);
/** Plays many watches with traffic that is made up, and says how they end. @param settings  NULL: the rule of guarded releases */
enum cli_exit monitor_odds(struct cli *cli, const struct monitor_settings *settings);
