/* `autonomy wait` and --wait: asks until the work is finished, and turns its outcome into an exit code.
 *
 * Only a node's confirmed answer ends a wait with 0. While no node answers, the wait continues until its time is up. */
#pragma once

#include "tools/autonomy/cli/cli.h"

enum wait_goal {
    WAIT_ROLLOUT,
    WAIT_SKIP, /* a rollout whose skipped stages may have failed hosts */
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

enum cli_exit run_wait_settled(struct cli *cli);
enum cli_exit run_wait_plan(struct cli *cli);
enum cli_exit run_wait_restart(struct cli *cli);

extern const struct flag with_wait[], with_wait_settled[];

/* clang-format off */
#define WAIT_COMMANDS \
    {.path = "wait settled", \
     .summary = "Wait until the cluster has finished its work", \
     .run = run_wait_settled, \
     .sets = {with_wait_settled, with_server_wait, with_output_text}, \
     .detail = "Waits for hosts that are switching or restarting, for changes of members, and for the cluster's own work. " \
               "It doesn't wait for approvals, soaks, update windows, silent hosts or missing nodes, and says nothing about " \
               "health. Exit codes: 0 settled, 11 still under way, 3 no node ever answered.", \
     .example = "autonomy wait settled --nodes n1,n2,n3 --timeout 2m"}, \
    {.path = "wait plan", \
     .summary = "Wait until a plan has ended on all its hosts", \
     .run = run_wait_plan, \
     .sets = {with_plan_only, with_server_wait, with_output_text}, \
     .detail = "Keeps waiting through approvals, pauses and failovers. Exit codes: 0 completed, 8 rolled back or cancelled, " \
               "9 failed on some hosts, 10 superseded, 11 still under way. Interrupting the command doesn't stop the plan.", \
     .example = "autonomy wait plan checkout-2.4.1 --timeout 30m"}, \
    {.path = "wait restart", \
     .summary = "Wait until an artifact's latest restart has ended", \
     .run = run_wait_restart, \
     .sets = {with_restart_only, with_server_wait, with_output_text}, \
     .detail = "Exit codes: 0 every host has restarted, 9 it stopped or skipped hosts, 11 still under way.", \
     .example = "autonomy wait restart checkout --timeout 30m"}
/* clang-format on */
