/* Puts on record when a row of `attention` begins or ends (fsm/attention/notice.h), while a target wants such alerts.
 * Two looks in a row must find a difference, so an election or a quick rollback pages no one. It also renews the bulletin for /metrics.
 *
 * Threads: the loop thread. A look reads all hosts, and so runs on the store's worker. */
#pragma once

struct lookout;
struct service;

struct lookout *lookout_open(struct service *service);
/** Call it in each background pass while this node leads. */
void lookout_turn(struct lookout *self);
/** After the store's worker was drained. */
void lookout_close(struct lookout *self);
