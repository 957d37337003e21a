/* Which rows a list shows: --find, --artifact and --labels. cli_list() applies them. */
#pragma once

#include "fsm/fleet/host_list_view.h"
#include "tools/autonomy/cli/cli.h"

bool filter_is_on(const struct cli *cli);
/** @return CLI_USAGE after a sentence, if --labels can't be read */
enum cli_exit filter_check(struct cli *cli) MUST_USE;
/** @param row  a host loses the artifacts that weren't asked for  @return whether the row is shown */
bool filter_apply(struct cli *cli, struct json_t *row);
struct host_filter filter_of_hosts(const struct cli *cli);
