/* What `autonomy release` says while it follows a guarded plan. */
#pragma once

#include "tools/autonomy/cli/cli.h"

struct release_log {
    uint64_t line_hash, printed_ms; /* of the last line */
};

/** Prints a line when something has changed, and at least every five minutes for the sake of CI logs. */
void release_log_progress(struct cli *cli, const struct json_t *plan, struct release_log *log);
/** @param exit  what the plan's outcome means */
const char *release_say_state(struct cli *cli, const struct json_t *plan, enum cli_exit exit);
