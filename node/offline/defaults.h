/* Defaults for --config and --operator, so that the offline commands work under sudo, which clears the
 * environment. An empty value counts as absent, because that is what a shell makes of an unset variable. */
#pragma once

#include "base/disk/package_paths.h"

/** The lines that describe the defaults in a command's help. */
#define DEFAULTS_CONFIG_HELP "  --config FILE    default: AUTONOMY_CONFIG_FILE, or " PACKAGE_CONFIG_FILE "\n"
#define DEFAULTS_OPERATOR_HELP                                                                               \
    "  --operator NAME  who does it, for the audit trail; default: AUTONOMY_OPERATOR, or SUDO_USER\n"

/** @param given  the value of --config, or NULL  @return never NULL */
const char *defaults_config_file(const char *given);

/** @param given  the value of --operator, or NULL  @return NULL if no name is known */
const char *defaults_operator(const char *given);
