/* What the launcher and its agent tell each other, over a socket that keeps messages apart.
 *
 * The launcher may be years older than the agent, so none of this may change. */
#pragma once

#define LAUNCH_VARIABLE "EDGED_LAUNCHER" /* the number of the agent's socket */

/* The digest that stands for the installed agent. No archive has it. */
#define LAUNCH_INSTALLED    "0000000000000000000000000000000000000000000000000000000000000000"
#define LAUNCH_DIGEST_BYTES sizeof LAUNCH_INSTALLED
#define LAUNCH_PROVEN_MAX   2u

/* From the agent, one byte each. */
#define LAUNCH_HEARTBEAT    'h' /* its sync loop turns, and it handles signals */
#define LAUNCH_ACCEPTED     'a' /* a node has accepted its report that the switch to this copy is over */
#define LAUNCH_HEARTBEAT_MS 5000u

/** From the launcher: before the agent starts, and after each change. All are texts. */
struct launch_news {
    char wanted[LAUNCH_DIGEST_BYTES];                    /* the version that `current` names */
    char running[LAUNCH_DIGEST_BYTES];                   /* this agent's */
    char proven[LAUNCH_PROVEN_MAX][LAUNCH_DIGEST_BYTES]; /* the newest first; "": none */
    char installed[64];                                  /* the launcher's version */
    char fault[128];                                     /* why it has given up on `wanted`; "": it hasn't */
};
