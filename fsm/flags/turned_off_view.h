/* Whether a change has turned a flag off, judged by the flag before and after it. */
#pragma once

#include "fsm/flags/flag.h"

/** @return what the change did, such as "disabled pay"; NULL: it turned nothing off */
const char *flag_say_turned_off(const struct flag *before, const struct flag *now, struct arena *arena);
