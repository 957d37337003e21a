/* With `agent_keys`, the installed program stays as the parent of the agent. It runs the copy that artifacts/edged/current names, and
 * falls back when that fails:
 *
 *     the wanted copy --> the last proven copy --> the one before --> the installed agent
 *
 * A copy is on trial until it has run for a minute and a node has accepted its report. Then it is proven.
 *
 *   copy        is given up after
 *   on trial    any exit, 30 s without a heartbeat, or 90 s
 *   proven      three exits or hangs in ten minutes, but never for lost contact
 *   installed   nothing: its exit is the launcher's, as if there were no launcher
 *
 * Invariants:
 *   (1) A copy's signature and files are checked before each of its starts.
 *   (2) One agent runs at a time, and it dies with the launcher.
 *   (3) A copy that was given up stays so until the link moves, or the launcher starts again.
 *
 * Only a package upgrades this code, so it uses neither the journal nor the network. It stores one file, `proven`.
 *
 * Threads: one. */
#pragma once

#include "agent/settings.h"

#define LAUNCHER_IN_CHILD (-1)

/** Runs agents until SIGTERM, SIGINT or SIGPWR, which it passes on.
 * @return the exit code; or LAUNCHER_IN_CHILD in a new process, which is to become the installed agent */
int launcher_run(const char *config, const struct edge_settings *settings);
