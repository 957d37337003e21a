#include "fsm/attention/kept.h"

#include "fsm/rollout/view/view.h"
#include "fsm/rollout/wanted/wanted.h"

bool kept_find_difference(struct reader reader, const char *host_id, const char *artifact,
                          struct arena *arena, struct version_difference *out)
{
    const struct host_artifact *row =
        adoption_has_kept_versions(reader) ? host_read_artifact(reader, host_id, artifact, arena) : NULL;
    return row != NULL && host_row_is_kept(row) &&
           plan_find_difference(reader, host_id, artifact, arena, out) && !out->is_ordered;
}

const char *kept_say_remedy(const struct version_difference *difference, struct arena *arena)
{
    if (difference->may_return)
        return arena_printf(arena, "run autonomy rollout retry %s", difference->plan_id);
    if (difference->is_withdrawn && !difference->may_cross_barrier)
        return arena_printf(arena, "run autonomy rollout undo %s", difference->artifact);
    if (version_same(difference->planned, HOST_NO_VERSION))
        return arena_printf(arena, "run edgectl uninstall %s on it", difference->artifact);
    return arena_printf(arena, "release %s with --despite adopted, which may cross no_rollback",
                        difference->planned);
}
