/* `autonomy status ARTIFACT`: the answer of GET /v1/services/{artifact} on one screen. */
#pragma once

#include "tools/autonomy/cli/cli.h"

void service_status_print(struct cli *cli, const struct json_t *service);
/** For each artifact that is unhealthy on this host: why, and its last lines. Older nodes give none. */
void service_status_print_host(struct cli *cli, const struct json_t *host);
