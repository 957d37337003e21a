/* Lets a daemon survive SIGHUP, and logs every signal that kills it, except SIGKILL.
 *
 * The kernel sends SIGHUP when a terminal closes, and to an orphaned process group that has a stopped process.
 *
 * Threads: signals_watch() before there are others; the rest any. */
#pragma once

#include <signal.h>

/** Once. A fatal signal that is ignored stays ignored, and an earlier handler, such as a sanitizer's, still runs. */
void signals_watch(void);
/** Makes a signal fatal again, after the daemon has handled it itself. */
void signals_make_fatal(int number);
/** For a handler that is about to end the process. */
void signals_log_fatal(const siginfo_t *about);
