/* Asks the other nodes which of their hosts and programs have a kill switch.
 *
 * Threads: the loop thread. */
#pragma once

struct operation;

/** SERVICE_ASK_REACH: {name} gives {nodes}, the rows of base/switch_reach.h. This node's own place holds null. */
void reach_question_run(struct operation *operation);
