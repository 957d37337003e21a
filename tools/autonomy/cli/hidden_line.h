/* Reads a line that nobody else should see. */
#pragma once

#include "tools/autonomy/cli/cli.h"

/** On a terminal, it asks for `what`, and doesn't show what is typed. @param out  without the line's end; "": there was none */
enum cli_exit hidden_line_read(struct cli *cli, FILE *file, const char *what, char *out,
                               size_t bytes) MUST_USE;
