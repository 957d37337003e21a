/* Commands that people guess, and that are more than another name for one of ours. They print the exact command, and run nothing. */
#pragma once

#include "tools/autonomy/cli/cli.h"

/** For a line that names no command. @return whether it is such a guess, and was answered */
bool guess_advise(struct cli *cli);
