/* Whether the work of the whole state is finished, for `autonomy wait settled`. */
#pragma once

#include "fsm/attention/conditions.h"

/** Are hosts changing or restarting, or about to be told to? */
bool settled_hosts_are_busy(struct view *view);
/** Appends a sentence to the array for each kind of work that needs neither a person nor a timer. Errors latch. */
void settled_list_work(struct view *view, struct json_t *sentences);
