/* Stops one artifact. The folder `stopped` exists from the stop order until the next start order, so the
 * stop survives a reboot. */
#include "agent/install/unit_internal.h"
#include "base/disk/disk.h"
#include "base/logger.h"

#define STOPPED "stopped"

void stopped_recall(struct unit *self)
{
    char path[PATH_TEXT_BYTES];
    path_join(path, self->folder, STOPPED);
    wishes_set_leave(&self->wishes, self->owner.leave, disk_exists(path) ? LEAVE_DRAINED : LEAVE_NONE);
}

/** @return why the order wasn't stored, or NULL on success */
static const char *store_order(const struct unit *self, enum leave_wish stop, bool is_external)
{
    char path[PATH_TEXT_BYTES];
    struct error error = {0};
    path_join(path, self->folder, STOPPED);
    if (stop != LEAVE_NONE && is_external)
        return "the host runs this service itself, so the agent can't stop it";
    if (stop != LEAVE_NONE && own_copy_allow_feature("stops", &error) != ERROR_OK)
        return "this host may fall back on its installed agent, which would start the worker again; upgrade "
               "its "
               "package, and restart edged";
    if ((stop == LEAVE_NONE ? disk_remove(path, &error) : disk_folder_make(path, &error)) == ERROR_OK)
        return NULL;
    log_error("unit", "a stop or a start can't be stored", "artifact=%s why=\"%s\"", self->name,
              error.message);
    return "the host's disk doesn't take the order";
}

bool unit_order_stop(struct unit *self, enum maintenance_order order)
{
    pthread_mutex_lock(&self->lock);
    const enum leave_wish before = self->wishes.stop, stop = wishes_find_leave(order, before);
    const bool is_external = self->report.is_external, has_refused = self->wishes.refuses_stop;
    pthread_mutex_unlock(&self->lock);
    if (stop == before && !has_refused)
        return false;
    const char *refusal = store_order(self, stop, is_external);
    if (refusal != NULL && stop == LEAVE_NONE) /* the order comes again */
        return false;
    log_info("unit",
             refusal != NULL      ? "it refuses a stop"
             : stop != LEAVE_NONE ? "it is told to stop"
                                  : "it is told to start",
             "artifact=%s", self->name);
    pthread_mutex_lock(&self->lock);
    self->wishes.refuses_stop = refusal != NULL;
    if (stop != LEAVE_NONE)
        self->wishes.stop_refusal = refusal;
    wishes_set_leave(&self->wishes, self->wishes.host_leave, refusal != NULL ? before : stop);
    unit_wake(self);
    pthread_mutex_unlock(&self->lock);
    return true;
}
