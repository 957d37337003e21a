/* Reads the values of `autonomy settings set`. A secret never comes from an argument, where `ps` would show it. */
#pragma once

#include "tools/autonomy/cli/cli.h"

/** Adds `values` and `unset` to the body. @param has_secret  set if one is among them */
enum cli_exit settings_read_input(struct cli *cli, struct json_t *body, bool *has_secret) MUST_USE;
