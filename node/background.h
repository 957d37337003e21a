/* Runs the node's background work when its agenda (requests/agenda.h) says so. This is the one list of the parts that have any.
 *
 * Threads: the loop thread. */
#pragma once

struct node;

/** Runs a pass, if one is due. Call it in each turn of the loop, before consensus submits what was proposed. */
void background_run(struct node *self);
/** Makes sure that the loop wakes up for the next pass. Call it just before the loop sleeps. */
void background_arm(struct node *self);
