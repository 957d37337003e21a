/* Advice for a line that names no command: by meaning, for a typing mistake, or not at all. It never runs anything. */
#pragma once

#include "tools/autonomy/cli/cli.h"

/** @param group  the words that were understood; may be ""  @param at  the argument that wasn't */
void guess_advise(struct cli *cli, const char *group, uint32_t at);
