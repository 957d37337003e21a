/* What `edgectl doctor` checks of the things that a person has set up around the agent.
 *
 * Threads: any. */
#pragma once

#include "agent/settings.h"

/** @param fix  a command or a setting; NULL: this is no fault, though `detail` may be a warning */
typedef void setup_finding_fn(void *context, const char *name, const char *detail, const char *fix);

/** Names each artifact's first folder in which the agent can't write, also before its first release. */
void setup_check_folders(const struct edge_settings *settings, setup_finding_fn *found, void *context);
/** Names the systemd units that a shutdown may stop before the agent has drained. A unit that a hook names is a fault. A common
 * local server is only a warning, since nothing says whether a worker uses it. It asks systemd, for three seconds at most. */
void setup_check_shutdown(const struct edge_settings *settings, setup_finding_fn *found, void *context);
