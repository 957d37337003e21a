/* Safe values: a kill switch must turn its flags off.
 *
 * A flag that was defined without `safe` has its default as its safe value. If that is on, the flag "stays on" under a switch.
 * Since level 8, a definition that leaves out `safe` keeps the stored one, and no command makes a switch cover a flag that stays on.
 * DISABLE_NEW is exempt: it covers every flag, and means their defaults. Activating a switch never asks this file. */
#pragma once

#include "fsm/flags/flag.h"
#include "fsm/flags/kill_switch.h"

bool flag_stays_on(const struct flag *flag);
/** The request, with the stored flag's safe value if it has none of its own. */
struct flag_define safe_value_keep(struct reader reader, const struct flag_define *request,
                                   struct arena *arena);
/** As safe_value_keep(), for the flag that an undo restores, if a switch would otherwise leave that flag
 * on. */
void safe_value_keep_in_undo(struct reader reader, struct flag *restored, struct arena *arena);
/** Is a missing `safe` all that the change adds? */
bool safe_value_is_only_change(const struct flag *before, const struct flag *after);

/** While an active switch covers a flag, its safe value can't change; but since level 8, a missing one may be added. */
struct flag_obstacle safe_value_find_holder(struct reader reader, const struct flag *before,
                                            const struct flag *after, struct arena *arena);
/** Refuses a flag that stays on, if a switch covers it. */
struct flag_obstacle safe_value_find_switch(struct reader reader, const struct flag *flag,
                                            struct arena *arena);
/** Refuses a switch that covers a flag that stays on. @return false after that refusal */
bool safe_value_check_switch(struct apply *apply, const struct kill_switch *wanted);
