/* What the files of `autonomy settings` share. The artifact is the first plain argument. */
#pragma once

#include "tools/autonomy/cli/cli.h"

/* --- settings.c --- */

const char *settings_path(struct cli *cli, const char *rest);
/** @param scope  NULL: all scopes, without their hosts */
enum cli_exit settings_fetch(struct cli *cli, const char *scope, struct json_t **out) MUST_USE;
/** Refuses what the cluster would refuse, or hosts can't take. @param by_name  as settings_read_input() gives it
 * @param text  gets what the change would do */
enum cli_exit settings_check_set(struct cli *cli, const char *labels, struct json_t *body,
                                 const char *by_name, const char **text) MUST_USE;

/* --- settings_shared.c --- */

/** @param services  names separated by commas */
enum cli_exit settings_set_shared(struct cli *cli, const char *services, struct json_t *body,
                                  const char *by_name) MUST_USE;
