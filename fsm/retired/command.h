/* The commands of earlier releases: what their bodies mean today, and whether they may run. */
#pragma once

#include "fsm/commands.h"
#include "fsm/retired/decisions.h"

/** Rewrites a body that today's handler would misread.
 * @param out  gets the command's new bytes; it stays empty if the old ones will do */
enum error_code retired_translate(struct command *command, struct bytes *out, struct error *error) MUST_USE;

/** Tries the command as the next entry, and changes nothing.
 * @return whether today's rules would do something with it that, by its records, didn't happen */
bool retired_would_overstep(struct store *store, const struct command *command,
                            struct retired_records recorded);

/** Runs a command that was accepted by the earlier release and that this build refuses. It skips rights,
 * previews and safeguards, and has every override. */
void retired_overrule(struct apply *apply, const struct command *command);
