/* The reading routes of incidents, for the table in routes.c.
 *
 * Threads: HTTP's, the one that has the request's connection, or a lane's (lane.h). */
#pragma once

#include "fsm/incident/incident.h"
#include "node/http/request.h"

enum error_code incident_list(struct request *request, struct view *view, json_t **out, struct error *error);
enum error_code incident_get(struct request *request, struct view *view, json_t **out, struct error *error);
enum error_code incident_timeline(struct request *request, struct view *view, json_t **out,
                                  struct error *error);
