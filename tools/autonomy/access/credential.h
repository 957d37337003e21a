/* Tokens and certificates, as several commands handle them. */
#pragma once

#include "tools/autonomy/cli/cli.h"

/** For commands that make a new secret each time: under the same id it would be another request. */
extern const struct flag with_server_once[];

/** Makes a token and puts its digest on record. @param out  it, when the record is there */
enum cli_exit credential_issue(struct cli *cli, const char *who, const char *reason, char *out,
                               size_t out_bytes);
/** @param id  or a name: all that are his */
enum cli_exit credential_revoke(struct cli *cli, const char *id, const char *reason, struct json_t **answer);
/** Adds `end` to the rows whose `expires_at` is near or past. */
void credential_mark_ends(struct cli *cli, struct json_t *rows);
/** One line on stderr, if a node has said that the token of this command ends soon. */
void credential_warn(const struct cli *cli);
