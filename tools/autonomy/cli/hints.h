/* What to do next, for every code that a refusal may carry. */
#pragma once

#include "tools/autonomy/cli/cli.h"

/** The row of `code`; NULL: none. A row may hold {plan-id}, {target}, ...: the value of that flag, and {}:
 * the command's first word that is no flag. */
const char *hint_find(const char *code);
/** The hint with this command line's values, and REASON, NAME, ... where there are none; NULL: no such code. */
const char *hint_text(struct cli *cli, const char *code);
/** "next: <sentence>" on stderr. A command that fails without one gets one by the exit code (hint_default()).
 *
 * A command in it begins with "autonomy ", and ends with the line, at a semicolon or at a closing bracket. It must work as it
 * is typed, but for words in capitals; it gets the --orchestrator-url and --operator that it needs here. */
void hint_say(struct cli *cli, const char *format, ...) PRINTF(2, 3);
/** Says each of a node's `remedies`, which may be NULL. */
void hint_list(struct cli *cli, const struct json_t *remedies);
/** Prints one by the exit code, if nothing has been said yet. */
void hint_default(struct cli *cli, enum cli_exit exit);
