/* Rewrites needs for agents of 0.4.0, which read ^ and ~ without their lower bound.
 *
 * They take one comparison for each artifact. So they get the lower bound, which then holds offline, and the node watches the upper one: a host
 * that runs or is offered a version outside the range gets "=" instead.
 *
 * Threads: any. */
#pragma once

#include "fsm/fleet/host.h"

struct json_t;

/** Does this agent know needs, but not their lower bounds? */
bool old_needs_concern(const char *agent_version);
/** Adds the ranges that a flag needs to {artifact: {need: ...}}. */
void old_needs_collect(const struct json_t *definition, struct json_t *ranges);
/** @param report  may be ahead of the host's record  @return a new {artifact: {need: what the host gets instead}} */
struct json_t *old_needs_choose(const struct json_t *ranges, struct view *view,
                                const struct host_report *report);
/** @param definitions  {key: definition}; they are changed */
void old_needs_replace(struct json_t *definitions, const struct json_t *chosen);
