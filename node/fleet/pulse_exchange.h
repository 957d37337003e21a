/* Keeps this node's pulses (fsm/attention/pulses.h) up to date, so that a view never has to wait for another node.
 *
 * Once a second, each node tells the leader which hosts have sent it a request, and gets the leader's pulses in return. A node that
 * gets none, or whose records are behind, makes its own from what it hears itself. Nothing is exchanged while there are no hosts.
 *
 * An open poll proves nothing, since a dead machine doesn't close it. So a host is overdue when its next request doesn't come. Views
 * then show it as silent; plans and alerts wait until silence.h has put that on record.
 *
 * Threads: the loop thread. */
#pragma once

struct pulse_exchange;
struct hosts;
struct operation;
struct readings;
struct service;
struct silence;

struct pulse_exchange *pulse_exchange_open(struct service *service, struct hosts *hosts,
                                           struct silence *silence, struct readings *readings);
/** Call it in each background pass, after silence_turn(). */
void pulse_exchange_turn(struct pulse_exchange *self);
void pulse_exchange_close(struct pulse_exchange *self);
/** SERVICE_EXCHANGE: the leader's side. */
void pulse_exchange_run(struct operation *operation);
