/* Carries out what a canary's signs (health/signs.h) ask for: its switches, and a restart of its readers. */
#pragma once

#include "fsm/rollout/health/monitor_rule.h"

struct apply;
struct plan;

/** Takes the canary's part of a check. The caller saves the plan. */
void cross_check_take(struct apply *apply, struct plan *plan, const struct monitor_watch *watch,
                      const struct monitor_check *sums);
