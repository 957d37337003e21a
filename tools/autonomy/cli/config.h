/* The operator's own settings: $XDG_CONFIG_HOME/autonomy/config.yaml, else ~/.config/autonomy/config.yaml. */
#pragma once

#include "base/arena.h"

#include "base/error.h"
#include "tools/autonomy/cli/cli.h"

/** `orchestrator.url`.
 * @param url  NULL when the file or the setting isn't there
 * @return ERROR_INVALID, ERROR_IO for a file that can't be read */
enum error_code config_url(struct arena *arena, const char **url, struct error *error) MUST_USE;
/** Keeps it; the file's other settings stay. */
enum error_code config_url_save(struct arena *arena, const char *url, struct error *error) MUST_USE;
/** Before a login makes a token that nobody could keep. @return CLI_FAILED after a sentence */
enum cli_exit config_check_home(struct cli *cli) MUST_USE;
