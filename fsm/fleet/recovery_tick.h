/* What follows a recovery (fsm/recovered.h): running releases are paused, and hosts count as unheard until they report. Rollbacks continue. */
#pragma once

#include "fsm/view.h"

struct apply;

bool recovery_wants_tick(struct reader reader);
/** Does a bounded part of the work that follows a recovery. @return false: there was nothing to do */
bool recovery_tick(struct apply *apply);
