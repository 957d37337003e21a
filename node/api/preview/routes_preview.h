/* POST /v1/preview: what a change would do.
 *
 * Threads: preview_check() HTTP's, the one that has the request's connection; preview_change() a lane's (lane.h). */
#pragma once

#include "node/http/request.h"

extern const struct schema preview_question_schema, preview_shape;

enum error_code preview_check(struct request *request, struct error *error);
enum error_code preview_change(struct request *request, struct view *view, json_t **out, struct error *error);
