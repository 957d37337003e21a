/* Which programs have a kill switch that is attached to an open incident.
 *
 * The leader asks what `kill-switch status` asks (base/switch_reach.h), for one switch a second, and commits what has
 * changed. It stops once everybody has the switch, or no open incident needs to know.
 *
 * Threads: the loop thread. */
#pragma once

struct reach;
struct service;

struct reach *reach_open(struct service *service);
/** Call it in each background pass. */
void reach_turn(struct reach *self);
void reach_close(struct reach *self);
