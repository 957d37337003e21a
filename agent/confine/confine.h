/* `confine: true`: workers, hooks and probes lose the agent's power. docs/confinement.md lists what they keep.
 *
 *     agent --environment--> keeper --fork--> confine_enter() --exec--> the artifact's program
 *
 * The agent and the keepers stay unconfined. A keeper keeps the settings with which it was started.
 *
 * Threads: confine_export() and confine_enter() need a process with one thread; the others take any. */
#pragma once

#include <sys/types.h>

#include "agent/settings.h"

/** Prepares the folders, and puts the settings into the environment, which keepers inherit. */
void confine_export(const struct edge_settings *settings);
/** In the agent and in its keepers. */
bool confine_is_on(void);
/** The kernel's version of Landlock; 0: there is none that can be used. */
uint32_t confine_landlock_abi(void);
/** Whether hooks and probes get a signal proxy. */
bool confine_forwards_signals(void);
/** Whether that keeper confines, by other settings than this process has. */
bool confine_is_outdated(pid_t keeper);

/** Between fork and exec, before any file that a manifest names is read. Does nothing without `confine`.
 * @param folder     of the artifact
 * @param run        of its keeper
 * @param is_worker  otherwise it returns in a new child: see signal_proxy.h */
enum error_code confine_enter(const char *folder, const char *run, bool is_worker,
                              struct error *error) MUST_USE;

enum confine_mark { CONFINE_UNKNOWN, CONFINE_MARKED, CONFINE_UNMARKED };
/** Whether the process, or an ancestor, has been through confine_enter(). */
enum confine_mark confine_read_mark(pid_t pid);
