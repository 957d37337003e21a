/* The rows of `autonomy fleet restart` and `fleet restarts` in the table of commands (commands.c). */
#pragma once

#include "tools/autonomy/cli/cli.h"

/* clang-format off */
#define RESTART_COMMANDS \
    {.path = "fleet restart", \
     .summary = "Restart an artifact's worker, a few hosts at a time", \
     .run = run_fleet_restart, \
     .sets = {with_restart, with_wait, with_server_write, with_confirmed, with_output_text}, \
     .needs_operator = true, \
     .detail = "One host goes first, then --max-parallel at a time, in the order of their names. Each keeps its version, and waits " \
               "for its window and its hold. The restart stops when a new worker doesn't run well. The cluster carries it out, " \
               "and without --wait the command returns at once.", \
     .example = "autonomy fleet restart --artifact checkout --max-parallel 5 --reason \"new database password\""}, \
    {.path = "fleet restarts list", \
     .summary = "The newest restart of each artifact", \
     .run = run_restarts_list, \
     .sets = {with_server_read, with_watched, with_output_text}, \
     .example = "autonomy fleet restarts list"}, \
    {.path = "fleet restarts describe", \
     .summary = "A restart's progress, with waiting and failed hosts", \
     .run = run_restarts_describe, \
     .sets = {with_restart_only, with_server_read, with_watched, with_output_text}, \
     .example = "autonomy fleet restarts describe --artifact checkout --watch"}, \
    {.path = "fleet restarts stop", \
     .summary = "Keep further hosts from restarting", \
     .run = run_restarts_verb, \
     .sets = {with_restart_only, with_reason_must, with_server_write, with_output_text}, \
     .needs_operator = true, \
     .detail = "Hosts that have already begun will finish. You can resume it later, or start another " \
               "restart in its place.", \
     .example = "autonomy fleet restarts stop --artifact checkout --reason \"the password is wrong\""}, \
    {.path = "fleet restarts resume", \
     .summary = "Continue a restart that has stopped", \
     .run = run_restarts_verb, \
     .sets = {with_restart_only, with_reason_must, with_server_write, with_output_text}, \
     .needs_operator = true, \
     .detail = "Hosts that have had their turn get no second one, including those that failed.", \
     .example = "autonomy fleet restarts resume --artifact checkout --reason \"web-3 is mended\""}
/* clang-format on */
