/* Tells targets that the quorum is lost, while it is lost.
 *
 * Each node that sees it does so by itself, from the targets in its own state. All of them use one id. A target that is
 * away is tried again, at least once a minute, for as long as the loss lasts. The alert about its end says when it began.
 * PagerDuty gets one alert from each node. The record has only the first node's end, so each also resolves its own.
 *
 * Threads: the loop thread. */
#pragma once

struct lost;
struct outside;
struct service;

/** @param outside  closed before lost_close() */
struct lost *lost_open(struct service *service, struct outside *outside);
void lost_turn(struct lost *self);
void lost_close(struct lost *self);
