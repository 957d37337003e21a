/* `autonomy incident`: its rows in the table of commands (commands.c), and what its files share. */
#pragma once

#include "tools/autonomy/cli/cli.h"

extern const struct flag with_incident[], with_incident_open[], with_incident_note[], with_incident_attach[],
    with_incident_close[], with_incident_show[], with_incident_list[];

/* incident.c */
enum cli_exit run_incident_open(struct cli *cli);
enum cli_exit run_incident_note(struct cli *cli);
enum cli_exit run_incident_attach(struct cli *cli);
enum cli_exit run_incident_close(struct cli *cli);
/** The path of the incident that is meant: the one of --incident, or the only open one.
 * @param or_newest  if none is open, the newest will do */
enum cli_exit incident_path(struct cli *cli, bool or_newest, const char **out) MUST_USE;
/** Attaches the support bundle that was just written. */
enum cli_exit incident_attach_bundle(struct cli *cli, const char *file);

/* incident_show.c */
enum cli_exit run_incident_check(struct cli *cli);
enum cli_exit run_incident_show(struct cli *cli);
enum cli_exit run_incident_list(struct cli *cli);
/** "plan/p-7, review=URL"; "" if nothing is attached */
const char *incident_attached_text(struct cli *cli, const struct json_t *incident);
/** Is it open or unknown? */
bool incident_check_lacks(const struct json_t *check);
/** @param only_lacking  leaves out those that are met, or about nothing */
void incident_checks_print(struct cli *cli, FILE *out, const struct json_t *incident, bool only_lacking);

/* clang-format off */
#define INCIDENT_COMMANDS \
    {.path = "incident open", \
     .summary = "Open one, with what was rolled back or turned off", \
     .run = run_incident_open, \
     .sets = {with_incident_open, with_server_write, with_output_text}, \
     .positional = "TITLE", \
     .positional_min = 1, \
     .positional_max = 1, \
     .detail = "It looks an hour back in the audit trail, and attaches the plans that were rolled back, halted or paused by " \
               "their monitor, and the kill switches that were activated. While it is the only open incident, the other " \
               "commands need no number.", \
     .example = "autonomy incident open \"checkout errors\" --since 03:05"}, \
    {.path = "incident note", \
     .summary = "Write down what you saw or decided", \
     .run = run_incident_note, \
     .sets = {with_incident_note, with_incident, with_server_write, with_output_text}, \
     .positional = "TEXT", \
     .positional_min = 1, \
     .positional_max = 1, \
     .detail = "A note is never edited: correct it with another one. Without a quorum, this prints the command to repeat " \
               "later, with --at filled in.", \
     .example = "autonomy incident note \"the payment provider sees it, too\" --at 03:12"}, \
    {.path = "incident attach", \
     .summary = "Add plans, switches, references or files", \
     .run = run_incident_attach, \
     .sets = {with_incident_attach, with_incident, with_server_write, with_output_text}, \
     .positional = "[WHAT...]", \
     .positional_max = 64, \
     .detail = "WHAT is plan/ID, switch/NAME, flag/KEY, host/NAME, node/NAME, incident/NUMBER, or a reference NAME=TEXT. " \
               "The checks read the references review, fix, told and cause. A reference replaces an earlier one of its name.", \
     .example = "autonomy incident attach review=https://wiki.example.com/checkout-1220"}, \
    {.path = "incident check", \
     .summary = "What is done, and what is still missing", \
     .run = run_incident_check, \
     .sets = {with_incident, with_server_read, with_watched, with_output_text}, \
     .detail = "Each check is met, open, unknown, or none: nothing is attached that it could be about. The answers are " \
               "today's, also for a closed incident. If none is open, the newest is shown.", \
     .example = "autonomy incident check --watch"}, \
    {.path = "incident close", \
     .summary = "Close it, and record the answer of every check", \
     .run = run_incident_close, \
     .sets = {with_incident_close, with_incident, with_server_write, with_output_text}, \
     .detail = "Checks that are open or unknown don't prevent it: they are listed, and need one reason. An incident can't be " \
               "reopened, but it still takes notes and attachments.", \
     .example = "autonomy incident close --cause \"a leak in the new worker\" --reason \"the review is on Monday\""}, \
    {.path = "incident show", \
     .summary = "Its facts, timeline and checks", \
     .run = run_incident_show, \
     .sets = {with_incident, with_incident_show, with_server_read_long, with_output_text}, \
     .detail = "If none is open, the newest is shown.", \
     .example = "autonomy incident show 7 --format markdown"}, \
    {.path = "incident list", \
     .summary = "Incidents, newest first", \
     .run = run_incident_list, \
     .sets = {with_incident_list, with_server_read, with_watched, with_output_text}, \
     .example = "autonomy incident list --state open"}
/* clang-format on */
