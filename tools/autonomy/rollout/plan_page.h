/* `autonomy rollout list --page`. */
#pragma once

#include "tools/autonomy/cli/cli.h"

/** @param path  the API path that lists the plans, ordered by id */
enum cli_exit plan_page_print(struct cli *cli, const char *path);
