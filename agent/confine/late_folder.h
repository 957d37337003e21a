/* Notices a folder that a confined worker can't read, because it was mounted or created after the worker's start.
 *
 * No Landlock rule can cover it in advance. A rule belongs to an inode, and that of a mount point doesn't count for what is mounted on it.
 * So only a rule for the parent would do, and that would also open the hidden paths below the parent (landlock.h).
 *
 *     worker, before exec --the folders that it has rules for--> a file in its keeper's memory <--compares-- agent
 *
 * Threads: any. */
#pragma once

#include <sys/types.h>

#include "agent/confine/landlock.h"
#include "agent/worker/keeper.h"

/** Clears the record of folders. Call in a keeper, before it forks a worker. */
void late_folder_forget(void);
/** Call in the worker's process, once everything is hidden and before the Landlock rules are added. */
void late_folder_record(const struct landlock *rules);
/** Call in the agent.
 * @param out  the first folder that appeared after the worker's start, fit to be shown; "" if there is
 * none, or the worker isn't confined */
void late_folder_find(pid_t keeper, char out[KEEPER_REASON_BYTES]);
