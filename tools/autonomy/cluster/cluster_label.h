/* `autonomy cluster`: the name, colour and URL by which people know the cluster. */
#pragma once

#include "tools/autonomy/cli/cli.h"

enum cli_exit run_cluster_show(struct cli *cli);
enum cli_exit run_cluster_set(struct cli *cli);
