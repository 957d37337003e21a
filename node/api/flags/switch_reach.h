/* Which hosts and programs have a kill switch: those that ask this node, or all of them (base/switch_reach.h).
 *
 * Threads: the request's HTTP thread. */
#pragma once

#include "node/http/request.h"

/* For GET /v1/kill-switches/{name}/reach: call the first function before reading the switch, and the
 * second afterwards. */
enum error_code switch_reach_read_query(struct request *request, struct error *error) MUST_USE;
void switch_reach_answer(struct request *request, bool is_active, bool is_held_here,
                         bool has_forgotten_hosts);
extern const struct schema switch_reach_shape;
