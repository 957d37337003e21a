/* What the commands of `autonomy kill-switch` share. */
#pragma once

#include "tools/autonomy/cli/cli.h"

extern const struct command kill_switch_list_row, kill_switch_activate_row;

/** Of the switch that the command names. @param rest  "", "/reset" or a query */
const char *switch_make_path(struct cli *cli, const char *rest);
/** For a command's `say`. */
const char *switch_say_state(struct cli *cli, const struct json_t *answer);
/** Prints the answer at once, unless it is wanted as JSON. */
void switch_say_answer(struct cli *cli, const struct json_t *answer);
/** Names the flags that stay on under the switch, and prints the JSON. The change doesn't fail for that.
 * @param answer  taken over */
void switch_warn_of_flags(struct cli *cli, struct json_t *answer, bool is_active);
