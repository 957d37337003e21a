/* Lists the versions that the default confinement holds for, in CONFINE_FOLDER. Agents of 0.7.0 leave that folder alone.
 *
 * A version is listed as it arrives, before its first command, and only if this host confines at that time. So a version that has
 * run here unconfined stays so, whatever becomes of the agent, its settings or the kernel. A version that was rolled back counts as new again. */
#include <string.h>
#include <unistd.h>

#include "agent/confine/confine.h"
#include "agent/confine/shared.h"
#include "agent/flags/flags.h"
#include "agent/install/unit_internal.h"
#include "agent/launch/launched.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"

static bool is_settled(const struct journal *journal, const char *sha256)
{
    bool is = strcmp(journal->now.sha256, sha256) == 0 || strcmp(journal->drainer.sha256, sha256) == 0 ||
              (journal->owes_apply && strcmp(journal->next.sha256, sha256) == 0);
    for (uint32_t i = 0; i < JOURNAL_KEPT_MAX && !is; i++)
        is = strcmp(journal->kept[i].sha256, sha256) == 0 && !journal->kept[i].was_rolled_back;
    return is;
}

enum error_code confined_note(struct unit *self, const struct release *release, struct error *error)
{
    const char *state_dir = self->owner.settings->state_dir;
    char list[PATH_TEXT_BYTES], path[PATH_TEXT_BYTES];
    path_join(list, self->folder, CONFINE_FOLDER);
    path_join(path, list, release->sha256);
    if (is_settled(&self->core.journal, release->sha256))
        return ERROR_OK;
    if (!self->core.offer.confines || confine_landlock_abi() == 0 || launched_owns(self->name))
        return disk_exists(path) ? disk_remove(path, error) : ERROR_OK;
    if (shared_make(state_dir, error) != ERROR_OK || disk_folder_make(list, error) != ERROR_OK)
        return error->code;
    shared_make_spares(state_dir);
    edge_flags_share(self->owner.flags);
    return file_make(path, span_text(""), 0640, true, error);
}

static void sweep_entry(void *context, const char *name)
{
    const struct unit *self = context;
    char path[PATH_TEXT_BYTES];
    (void)text_print(path, sizeof path, "%s/" CONFINE_FOLDER "/%s", self->folder, name);
    if (!is_settled(&self->core.journal, name) && strcmp(name, self->core.sides.spare.sha256) != 0)
        (void)unlink(path);
}

void confined_sweep(struct unit *self)
{
    char list[PATH_TEXT_BYTES];
    struct error missing = {0};
    path_join(list, self->folder, CONFINE_FOLDER);
    (void)!disk_list(list, sweep_entry, self, &missing);
}
