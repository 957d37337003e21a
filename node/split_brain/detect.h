/* Looks for split brains: asks every known address what its node says of itself, and has that judged
 * (consensus/detect.h).
 *
 * It owns the searches that are under way, and the schedule by which this node looks by itself.
 *
 * Threads: the loop thread. */
#pragma once

#include "node/requests/service.h"

struct detector;
struct join;
struct operation;

/** @param join  knows addresses before they are on record; open until detector_close() */
struct detector *detector_open(struct service *service, const struct join *join);
/** Looks now and then, though nobody asks; call it in each background pass. */
void detector_turn(struct detector *self);
/** No search may be under way. */
void detector_close(struct detector *self);

/** A search that somebody asks for. Runs on any node. Its room is the struct detector. */
void detect_run(struct operation *operation);
/** Searches on behalf of another operation, without leaving a record.
 * @param done  gets `operation` as its context, and has to drop it */
void detect_start(struct operation *operation, service_act_fn *done);
