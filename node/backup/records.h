/* The bodies of the commands that put a backup or a restore on record. Their texts point into the JSON.
 *
 * Threads: any. */
#pragma once

#include "base/disk/path.h"
#include "fsm/cluster/backup.h"

struct json_t;

/** @param folder  of all backups  @param path  gets the backup's own folder, and the result points to it */
struct backup backup_from_manifest(const struct json_t *manifest, const char *folder,
                                   char path[PATH_TEXT_BYTES]);
/** @param note  from restore_note_read() */
struct backup_restored backup_restored_from_note(const struct json_t *note);
/** The answer to the client that asked for this backup: a new reference. */
struct json_t *backup_answer(const struct backup *backup);
