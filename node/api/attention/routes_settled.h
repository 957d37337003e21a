/* GET /v1/settled: the work that the cluster still has to do, in the state and among its members.
 *
 * Threads: that of LANE_SCAN (lane.h). */
#pragma once

#include "node/http/request.h"

extern const struct schema settled_shape;

enum error_code settled_get(struct request *request, struct view *view, json_t **out, struct error *error);
