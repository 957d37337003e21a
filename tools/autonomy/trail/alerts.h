/* The rows of `autonomy alerts` in the table of commands (commands.c). */
#pragma once

#include "tools/autonomy/cli/cli.h"

/* clang-format off */
#define ALERT_COMMANDS \
    {.path = "alerts targets add", \
     .summary = "Send future alerts to an outside service", \
     .run = run_alert_target_add, \
     .sets = {with_alert_target, with_server_write, with_output_text}, \
     .positional = "NAME", .positional_min = 1, .positional_max = 1, \
     .detail = \
         "Adding it again under the same name changes it. Only the host of its URL is ever shown, since chat " \
         "systems put a secret into the path. docs/alerts.md says what is sent.", \
     .example = \
         "autonomy alerts targets add on-call --url https://alerts.example.com/hook --reason \"on call\""}, \
    {.path = "alerts targets list", \
     .summary = "Alert targets, and what each has yet to receive", \
     .run = run_alert_target_list, \
     .sets = {with_server_read, with_watched, with_output_text}, \
     .example = "autonomy alerts targets list"}, \
    {.path = "alerts targets test", \
     .summary = "Send a test alert, and show what the target answers", \
     .run = run_alert_target_test, \
     .sets = {with_server_write_long, with_output_text}, \
     .positional = "NAME", .positional_min = 1, .positional_max = 1, \
     .example = "autonomy alerts targets test on-call"}, \
    {.path = "alerts targets remove", \
     .summary = "Stop alerting a target", \
     .run = run_alert_remove, \
     .sets = {with_reason_must, with_server_write, with_output_text}, \
     .positional = "NAME", .positional_min = 1, .positional_max = 1, \
     .example = "autonomy alerts targets remove on-call --reason \"its channel is closed\""}, \
    {.path = "alerts rules add", \
     .summary = "Halt rollouts while an Alertmanager alert fires", \
     .run = run_alert_rule_add, \
     .sets = {with_alert_rule, with_server_write, with_output_text}, \
     .positional = "NAME", .positional_min = 1, .positional_max = 1, \
     .example = \
         "autonomy alerts rules add errors --match alertname=HighErrorRate --artifact '{labels.service}' " \
         "--reason \"stop bad releases\""}, \
    {.path = "alerts rules list", \
     .summary = "Which alerts halt which rollouts", \
     .run = run_alert_rule_list, \
     .sets = {with_server_read, with_output_text}, \
     .example = "autonomy alerts rules list"}, \
    {.path = "alerts rules test", \
     .summary = "Show what an alert with these labels would halt now", \
     .run = run_alert_rule_test, \
     .sets = {with_server_write, with_output_text}, \
     .positional = "LABEL=VALUE...", \
     .positional_min = 1, \
     .positional_max = CLI_POSITIONALS_MAX, \
     .example = "autonomy alerts rules test alertname=HighErrorRate service=checkout"}, \
    {.path = "alerts rules remove", \
     .summary = "Remove a rule that halts rollouts", \
     .run = run_alert_remove, \
     .sets = {with_reason_must, with_server_write, with_output_text}, \
     .positional = "NAME", .positional_min = 1, .positional_max = 1, \
     .example = "autonomy alerts rules remove errors --reason \"false alarms\""}
/* clang-format on */
