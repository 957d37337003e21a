/* Reads the restarts and changes of settings of `web` from the cluster's state. The cluster's headers for them can't be included
 * beside the agent's. */
#pragma once

#include "fsm/rollout/record/plan_start.h"

/** The changes of settings that operators have ordered, and their outcome. */
struct day_settings {
    uint32_t completed, pending; /* values; `pending` is `completed` if there is none */
    bool is_unfinished, is_rolled_back;
    bool is_paused; /* by a person or a freeze */
};
struct day_settings settings_read_orders(void);
/** Why the restart that `resume` would continue has stopped.
 * @param restart_id  NULL if the command names no restart */
enum restart_stop restart_read_stop(const char *restart_id);
