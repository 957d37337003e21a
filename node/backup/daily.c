#include "node/backup/daily.h"

#include <jansson.h>
#include <string.h>

#include "base/disk/disk.h"
#include "base/disk/path.h"
#include "base/logger.h"
#include "fsm/cluster/backup.h"
#include "node/backup/files.h"
#include "node/config.h"
#include "node/state/manifest.h"

#define SPARE_RESERVES 9u /* `disk_low` begins a little above eight reserves */

struct dailies {
    const char *folder, *node;
    json_t *ids; /* the newest first */
    uint64_t largest_bytes, total_bytes;
};

uint64_t daily_spare_bytes(const struct config *config, uint64_t backup_bytes)
{
    return backup_needed_bytes(backup_bytes) + SPARE_RESERVES * config->reserve_bytes;
}

static void add_daily(void *context, const char *backup_id)
{
    struct dailies *self = context;
    char path[PATH_TEXT_BYTES];
    struct error error = {0};
    json_t *manifest = NULL;
    path_join(path, self->folder, backup_id);
    if (!backup_is_daily(backup_id) || backup_read(path, &manifest, &error) != ERROR_OK)
        return;
    const char *node = json_string_value(json_object_get(manifest, "node"));
    const uint64_t bytes = manifest_bytes(manifest);
    if (node != NULL && strcmp(node, self->node) == 0 && !backup_is_renamed(manifest, backup_id)) {
        json_array_append_new(self->ids, json_string(backup_id));
        self->total_bytes += bytes;
        self->largest_bytes = bytes > self->largest_bytes ? bytes : self->largest_bytes;
    }
    json_decref(manifest);
}

/** An unreadable folder counts as having no backups. The comparison with the recorded backups reports the
 * problem. */
static struct dailies find_dailies(const struct config *config, const char *folder)
{
    struct dailies self = {.folder = folder, .node = config->name, .ids = json_array()};
    struct error ignored = {0};
    (void)!backup_list(folder, add_daily, &self, &ignored);
    return self;
}

static bool has_free(const char *folder, uint64_t wanted_bytes)
{
    uint64_t free_bytes = 0;
    return !disk_free_bytes(folder, &free_bytes) || free_bytes >= wanted_bytes;
}

/** @return the number of daily backups that are left */
static size_t remove_oldest(const struct dailies *self, uint64_t wanted_bytes, size_t keep, json_t *removed)
{
    size_t left = json_array_size(self->ids);
    for (; left > keep && !has_free(self->folder, wanted_bytes); left--) {
        json_t *id = json_array_get(self->ids, left - 1);
        struct error error = {0};
        if (backup_remove(self->folder, json_string_value(id), self->node, &error) != ERROR_OK) {
            log_warn("backup", "can't remove a daily backup", "backup=%s error=\"%s\"", json_string_value(id),
                     error.message);
            break;
        }
        log_warn("backup", "removed a daily backup, because the disk needs the room", "backup=%s",
                 json_string_value(id));
        json_array_append(removed, id);
    }
    return left;
}

void daily_make_room(const struct config *config, const char *folder, uint64_t backup_bytes, json_t *removed)
{
    const struct dailies self = find_dailies(config, folder);
    (void)remove_oldest(&self, backup_needed_bytes(backup_bytes) + daily_spare_bytes(config, backup_bytes), 1,
                        removed);
    json_decref(self.ids);
}

bool daily_give_way(const struct config *config, const char *folder, uint64_t wanted_bytes, json_t *removed)
{
    const struct dailies self = find_dailies(config, folder);
    const uint64_t spare_bytes = daily_spare_bytes(config, self.largest_bytes);
    const bool helps =
        wanted_bytes > spare_bytes && config->backup_dir == NULL &&
        (wanted_bytes <= self.total_bytes || has_free(folder, wanted_bytes - self.total_bytes));
    const size_t left = remove_oldest(&self, helps ? wanted_bytes : spare_bytes, 0, removed);
    json_decref(self.ids);
    return left > 0;
}
