/* The agent's end of the socket to its launcher. Without a launcher, all of this does nothing.
 *
 * Threads: launched_init() before there are others; launched_beat() and the two that note the sync's; the rest any. */
#pragma once

#include "agent/core/report.h"
#include "agent/launch/protocol.h"

/** Takes the socket that the environment names, so that no keeper inherits it. Keepers get the path of the settings. */
void launched_init(const char *config);
bool launched_is_on(void);
/** Whether the artifact of this name is the agent itself. */
bool launched_owns(const char *name);
/** The launcher's latest; all empty without one. */
struct launch_news launched_news(void);

/** Call it in each turn of the sync loop. @return how long that may sleep, at most `wanted_ms` */
uint64_t launched_beat(uint64_t wanted_ms);
/** For each artifact in the request that is being written. */
void launched_note_report(const struct unit_report *report);
/** A node has answered that request. */
void launched_note_answer(void);
/** Since this agent started. */
bool launched_has_contact(void);
