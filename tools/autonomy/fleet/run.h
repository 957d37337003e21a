/* `autonomy run`: orders a one-off command, and follows it to its end. */
#pragma once

#include "tools/autonomy/cli/cli.h"

/** For `logs --run`. */
enum cli_exit run_follow_newest(struct cli *cli);
