/* The secrets of alert targets and issuers, on their way into a backup and out of it.
 *
 * Threads: any but the loop's, since all of it waits for the disk. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"

struct config;
struct service;

/** A checkpoint of the node's state, for a backup. With security, its files don't have the secrets that were stored in clear before.
 * @param folder  must not exist */
enum error_code backup_checkpoint(struct service *service, const char *folder, struct error *error) MUST_USE;
/** Appends a line for each target and issuer that this running node won't be able to decrypt once it has restored the backup. */
void backup_name_unreadable(struct service *service, const char *backup, struct bytes *out);
/** Like backup_name_unreadable(), for a stopped node after the restore.
 * @param store  the restored state's folder */
void backup_name_unreadable_offline(const struct config *config, const char *store, struct bytes *out);
