/* Revisions that hosts have, and that the cluster has lost in a recovery.
 *
 * A change starts from the cluster's last revision, and all hosts get the result. So each setting that it leaves out would return to an older
 * value, such as a password that was rotated since. The cluster can't tell which ones differ, so such a change must name them all. */
#pragma once

#include "fsm/fleet/settings/settings.h"

/** Has the host a lost revision of its own scope? @param out  that scope */
bool settings_are_lost(struct reader reader, const struct host *host, const struct host_artifact *row,
                       struct arena *arena, struct settings_scope *out);
/** Refuses a change that would replace a lost revision with values that nobody has named.
 * @param is_undo  of the completed revision; otherwise it is a set  @return ERROR_CONFLICT, and what to do */
enum error_code settings_check_lost(struct view *view, const struct settings_scope *scope,
                                    const struct settings_request *request, bool is_undo, struct arena *arena,
                                    struct error *error) MUST_USE;
/** Did the change's hosts have settings that the cluster has lost? If so, an undo would restore the
 * backup's values. */
bool settings_replaces_lost(const struct restart_request *change);
