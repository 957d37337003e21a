/* What `agent_keys` asks of the other settings. */
#pragma once

#include "agent/settings.h"

/** Refuses settings under which a confined worker could change a copy of the agent or its keys, and too many labels. */
enum error_code launch_settings_check(const char *config, const struct edge_settings *settings,
                                      struct error *error) MUST_USE;
