/* The room that the default schedule's backups may take. Nobody asked for them, so they must never be why a disk is full.
 *
 * They stay only while the disk also has room for one more copy of the state, such as a restore or a backup on request, and the
 * node would not warn of `disk_low` after that.
 *
 * Threads: any but the loop's. */
#pragma once

#include <stdint.h>

struct config;
struct json_t;

/** The space that must stay free beside a daily backup of this size. */
uint64_t daily_spare_bytes(const struct config *config, uint64_t backup_bytes);
/** Call before making a daily backup. Removes older daily backups as needed, but never the newest.
 * @param removed  gets the ids of the removed backups */
void daily_make_room(const struct config *config, const char *folder, uint64_t backup_bytes,
                     struct json_t *removed);
/** Removes this node's daily backups, oldest first, until the disk has the space to spare.
 * @param wanted_bytes  free space that an archive was refused for; counts only if removing backups can
 * provide it
 * @return whether any daily backups are left */
bool daily_give_way(const struct config *config, const char *folder, uint64_t wanted_bytes,
                    struct json_t *removed);
