/* The rows of `autonomy kill-switch` in the table of commands (commands.c). */
#pragma once

#include "tools/autonomy/cli/cli.h"

/* clang-format off */
#define SWITCH_COMMANDS \
    {.path = "kill-switch list", \
     .summary = "All kill switches and which are active", \
     .run = run_switch_list, \
     .sets = {with_server_read, with_watched, with_output_text}, \
     .example = "autonomy kill-switch list"}, \
    {.path = "kill-switch activate", \
     .summary = "Set its flags to their safe values", \
     .run = run_switch_activate, \
     .sets = {with_switch_activate, with_server_write, with_output_text}, \
     .positional = "NAME", \
     .names = NAMES_SWITCHES, \
     .positional_min = 1, \
     .positional_max = 1, \
     .needs_operator = true, \
     .detail = "Without a quorum, --local still works: programs that ask that node get safe values at " \
               "once. The node tells the others, and records the activation as soon as there is a " \
               "majority.", \
     .example = "autonomy kill-switch activate DISABLE_NEW --reason \"INCIDENT: errors after promotion\""}, \
    {.path = "kill-switch status", \
     .summary = "Where it is active, and how many programs know it", \
     .run = run_switch_status, \
     .sets = {with_switch_status, with_server_look, with_output_text}, \
     .positional = "NAME", \
     .names = NAMES_SWITCHES, \
     .positional_min = 1, \
     .positional_max = 1, \
     .detail = "CLIENTS are programs that keep a connection open to hear of changes. BEHIND are those " \
               "that haven't fetched the latest change yet.", \
     .example = "autonomy kill-switch status DISABLE_NEW --wait 10s"}, \
    {.path = "kill-switch reset", \
     .summary = "Restore its flags to their set values", \
     .run = run_switch_reset, \
     .sets = {with_switch_reset, with_server_write, with_output_text}, \
     .positional = "NAME", \
     .names = NAMES_SWITCHES, \
     .positional_min = 1, \
     .positional_max = 1, \
     .needs_operator = true, \
     .example = "autonomy kill-switch reset DISABLE_NEW --reason \"fix is out\" --approver lead@example.com " \
                "--root-cause \"leak in the worker\""}, \
    {.path = "kill-switch approve", \
     .summary = "Approve a reset that someone else requested", \
     .run = run_switch_approve, \
     .sets = {with_server_write, with_output_text}, \
     .positional = "NAME", \
     .names = NAMES_SWITCHES, \
     .positional_min = 1, \
     .positional_max = 1, \
     .needs_operator = true, \
     .detail = "With security on, a reset takes effect when another person approves it within half an hour. kill-switch " \
               "list shows who has asked, and why.", \
     .example = "autonomy kill-switch approve DISABLE_NEW"}, \
    {.path = "kill-switch define", \
     .summary = "Create a kill switch", \
     .run = run_switch_define, \
     .sets = {with_switch_define, with_server_write, with_output_text}, \
     .positional = "NAME", \
     .names = NAMES_SWITCHES, \
     .positional_min = 1, \
     .positional_max = 1, \
     .needs_operator = true, \
     .example = "autonomy kill-switch define cart --prefix CART_"}, \
    {.path = "kill-switch delete", \
     .summary = "Delete a kill switch for good", \
     .run = run_switch_delete, \
     .sets = {with_reason_must, with_server_write, with_confirmed, with_output_text}, \
     .positional = "NAME", \
     .names = NAMES_SWITCHES, \
     .positional_min = 1, \
     .positional_max = 1, \
     .needs_operator = true, \
     .detail = "Its flags stay. Refused while the switch is active.", \
     .example = "autonomy kill-switch delete crat --reason \"a typing error\""}
/* clang-format on */
