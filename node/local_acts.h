/* What becomes of kill switches that were activated at this node alone (node/flags/local_switches.h): the other nodes are
 * told, and obey them, too; and each is put on record as soon as there is a quorum. Whoever is the first to do so, it
 * happens once, since all use the same request id.
 *
 * Threads: the loop thread. */
#pragma once

struct local_acts;
struct local_switches;
struct service;

struct local_acts *local_acts_open(struct service *service, struct local_switches *switches);
void local_acts_close(struct local_acts *self);
/** Call it in each background pass. */
void local_acts_turn(struct local_acts *self);
