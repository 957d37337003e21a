/* The agent's hand on its keepers: starts them, asks them to stop, looks at what they keep.
 *
 * A keeper that the agent started is its child and is waited for; one from before the agent's restart isn't.
 * Both are found by their lock.
 *
 * Threads: the artifact's own. */
#pragma once

#include "agent/worker/keeper.h"
#include "agent/worker/sockets.h"
#include "base/error.h"

struct keepers {
    const char *folder;           /* of the artifact */
    char worker[PATH_TEXT_BYTES]; /* run folders */
    char check[PATH_TEXT_BYTES];
    pid_t child;            /* the worker's keeper, when it was started here; 0: none */
    uint64_t started_ms;    /* one that ends at once isn't started all the time */
    struct sockets sockets; /* from a keeper that has ended, for the next one */
    /* No keeper and no process is left in that run folder. Known only in memory, so a new agent looks for itself. */
    bool is_worker_gone, is_check_gone;
};

/** @param folder  must outlive it */
void keepers_init(struct keepers *self, const char *folder, bool is_second);
/** Starts a keeper for the worker of this version. It may find that another one is there, and end. */
enum error_code keepers_start(struct keepers *self, const char *sha256, struct error *error) MUST_USE;
/** Whether a keeper looks after this version's worker. @param out  how that does; zeros before the first word */
bool keepers_look(struct keepers *self, const char *sha256, struct keeper_status *out);
/** The same for any version. */
bool keepers_glance(struct keepers *self, struct keeper_status *out);
/** Whether somebody looks after another version than this one. */
bool keepers_busy_elsewhere(const struct keepers *self, const char *sha256);
/** Ends the worker, with the time that it was promised, and its keeper, whose sockets stay open. Fine when there is none.
 * The worker's after_stop has run by then, also for a keeper that was killed.
 * @return ERROR_TIMEOUT: a process can't be killed */
enum error_code keepers_stop(struct keepers *self, struct error *error) MUST_USE;
/** Doesn't wait, so for a worker keepers_stop() must follow. @return false: that run folder has no keeper */
bool keepers_ask_to_end(const char *run);
/** Starts a keeper that the caller looks after, and reaps. @param words  its command line, up to a NULL */
enum error_code keepers_spawn(const char *const *words, pid_t *out, struct error *error) MUST_USE;
/** Has the keeper restart this worker, unless it has exited meanwhile. @param signal  says why; see keeper.h */
void keepers_restart(const struct keepers *self, pid_t worker, int signal);
struct keeper_command {
    const char *kind, *sha256; /* which command of which version; see keeper.h */
    uint64_t seconds;
    const char *from, *to, *direction; /* only of a hook */
};
/** Runs a command once, in the folder of the check. @param go_on  false ends it with ERROR_CLOSED
 * @return ERROR_CONFLICT: it didn't pass; what it said is in the run folder */
enum error_code keepers_run(struct keepers *self, const struct keeper_command *command,
                            bool (*go_on)(void *context), void *context, struct error *error) MUST_USE;
/** Ends a check that nobody waits for, with all that it has started. @return false: something stays */
bool keepers_end_check(struct keepers *self);
