/* `autonomy wait` and --wait: asks until the work is finished, and turns its outcome into an exit code.
 *
 * Only a node's confirmed answer ends a wait with 0. While no node answers, the wait continues until its time is up. */
#pragma once

#include "tools/autonomy/cli/cli.h"

enum wait_goal {
    WAIT_ROLLOUT,
    WAIT_SKIP,    /* a rollout whose skipped stages may have failed hosts */
    WAIT_RELEASE, /* a guarded plan; prints its progress */
    WAIT_ROLLBACK,
    WAIT_RESTART,
    WAIT_NODE,
    WAIT_HOST,
    WAIT_SETTLED
};

/** Is this a change with --wait? */
bool wait_is_asked(const struct cli *cli);
/** Runs such a change, then waits for all that its handler has added. */
enum cli_exit wait_after_change(struct cli *cli);
/** Does nothing without --wait. @param name  the id of the plan or restart; copied */
void wait_add(struct cli *cli, enum wait_goal goal, const char *name);

/** Follows a guarded plan to its end. Without --wait, it stops when the plan waits for a person.
 * @param cautions  borrowed, for its JSON; may be NULL */
enum cli_exit wait_for_release(struct cli *cli, const char *plan_id, struct json_t *cautions);

/** Follows a change of settings to its end. @param started  the answer to it */
enum cli_exit wait_for_restart(struct cli *cli, const struct json_t *started);
/** The same, but it gives its JSON instead of printing it.
 * @param is_repairing  NULL, or it also returns once a failing host has been repaired, and says so here */
enum cli_exit wait_follow_restart(struct cli *cli, const struct json_t *started, bool *is_repairing,
                                  struct json_t **outcome);

extern const struct flag with_wait[];
