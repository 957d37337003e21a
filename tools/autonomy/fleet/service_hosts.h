/* Finds the hosts for `run`, `stop` and `start`: the host named by --host, or the hosts that match
 * --labels and have the artifact. */
#pragma once

#include "tools/autonomy/cli/cli.h"

#define SERVICE_HOSTS_MAX 1000u

/** --host and --labels. */
extern const struct flag with_service_hosts[];

/** Refuses labels that match hosts of several environments.
 * @param out  a new object: by each host's name, in their order, the host's row of the artifact */
enum cli_exit service_hosts_find(struct cli *cli, const char *artifact, struct json_t **out) MUST_USE;
/** @return a borrowed reference, or NULL if the host doesn't have the artifact */
struct json_t *service_hosts_find_row(const struct json_t *host, const char *artifact);
/** @param run  the member `run` of a host's row; may be NULL */
bool service_hosts_run_is_open(struct cli *cli, const struct json_t *run);
/** Reads a host without a word about failures. @param out  a new reference; NULL: no node answers
 * @return false: there is no such host any more */
bool service_hosts_read(struct cli *cli, const char *host_id, struct json_t **out);
/** Calls `take_round` until it returns true. Each round has its own arena, since a wait may last for a
 * day. The client must already exist. */
enum cli_exit service_hosts_repeat(struct cli *cli, bool (*take_round)(void *context, enum cli_exit *exit),
                                   void *context);
/** Asks what a POST would do, which leaves no refusal in the audit trail. @param out  a new reference */
enum cli_exit service_hosts_preview(struct cli *cli, const char *path, const struct json_t *body,
                                    struct json_t **out) MUST_USE;
/** Like service_hosts_preview(), for --dry-run. */
enum cli_exit service_hosts_show_preview(struct cli *cli, const char *host_id, const char *path,
                                         const struct json_t *body);

/** The --despite of a drain or a stop. */
extern const struct flag with_drain_overrides[];
/** @return false, after printing an error, if a value of --despite is unknown */
bool service_hosts_put_overrides(struct cli *cli, struct json_t *body);
