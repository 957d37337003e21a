/* How autonomyd ends: what its exit code tells a supervisor, a script and people. */
#pragma once

#include "base/error.h"

enum exit_code {
    EXIT_AGAIN = -1, /* not for the shell: make the node anew, in this process, and run it */
    EXIT_CLEAN = 0,  /* stopped as asked */
    EXIT_REFUSED =
        1, /* refused to start, or to apply what it doesn't understand: the message says how to go on */
    EXIT_USAGE = 2,       /* wrong arguments */
    EXIT_ENVIRONMENT = 3, /* port in use, lock held, disk full or unreadable: may go away */
    EXIT_FATAL = 70,      /* failed while running (disk, broken invariant): start it again */
    EXIT_IMPATIENT = 130  /* a second signal: stopped at once, nothing flushed; the log has it */
};

/** How a start that failed like this ends. */
int exit_code_of(enum error_code code);
