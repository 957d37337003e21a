/* Whether a host is back from maintenance, for `fleet undrain --wait`. Only what served before its drain counts. */
#pragma once

#include "fsm/attention/confirmation.h"

/** Adds the member `return` to a host's answer. Errors latch. @param answers  to a question for this host alone */
void return_describe(struct view *view, const char *host_id, const struct host_answers *answers,
                     struct json_t *json);
