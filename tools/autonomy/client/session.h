/* Access that ends while a command runs. A job's session is renewed; any other wait ends with an unknown outcome. */
#pragma once

#include "tools/autonomy/client/cluster_client.h"

/** After a 401 in the middle of a command, trades the job's JWT for a new session, which is kept only in memory.
 * A session that was revoked before its end stays so.
 *
 * @param answer  of any request. If no login is possible just now, it becomes that temporary failure
 * @return true: repeat the request */
bool session_renew(struct cluster_client *client, struct cluster_answer *answer);

/** For a wait whose `client->denials` isn't 0: says that the outcome is unknown.
 * @param command  shows the outcome after a new login  @return CLI_UNKNOWN */
enum cli_exit session_fail_wait(struct cli *cli, const char *command);
