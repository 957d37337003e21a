/* How many more flags can be defined. */
#pragma once

#include "fsm/view.h"

uint64_t flag_count_room(struct reader reader);
