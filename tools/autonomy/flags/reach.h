/* Asks each node directly which clients are in contact with it, so that a dead or isolated node doesn't hide the others.
 * `members` is the list from /v1/ha/status. */
#pragma once

#include "tools/autonomy/cli/cli.h"

/** @return a new reference: the member's answer, or {node, problem} if it gave none */
struct json_t *reach_ask_member(struct cli *cli, const struct json_t *members, const struct json_t *member,
                                const char *path);
/** @return a sentence in the command's arena; NULL: the host has polled a node lately */
const char *reach_explain_absence(struct cli *cli, const struct json_t *members, const char *host_id);
