/* Hosts for a person at a terminal. */
#pragma once

#include "tools/autonomy/cli/cli.h"

/** The verdict above a list of these hosts. The node decides which are in trouble. Prints nothing for scripts. */
void fleet_print_verdict(struct cli *cli, size_t hosts);
void fleet_print_host(struct cli *cli, const struct json_t *host);
