/* The room of the health monitors: hears what hosts count, and lets the state decide about it.
 *
 * Every node takes readings and keeps the newest of each host. While another node leads, it sends them on to
 * that one, all of them again to a new leader. The leader looks in the state for what is due (fsm/rollout/monitor/monitor.h),
 * begins watches, subtracts, sums, and proposes one monitor.check at a time. Nothing that a host says is in the log.
 *
 * A check waits for a reading that is newer than those of the last one. A host that has said nothing for two
 * intervals has failed its probe, once it and this leader had that much time.
 *
 * Threads: the loop thread. */
#pragma once

#include "base/error.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/health/monitor_reading.h"

struct monitors;
struct operation;
struct service;

/** @return ERROR_INVALID for settings in the configuration that no monitor has */
enum error_code monitors_open(struct service *service, struct monitors **out, struct error *error) MUST_USE;
void monitors_close(struct monitors *self);
/** Call it in each background pass. */
void monitors_turn(struct monitors *self);
/** Takes what a host says about an artifact's process; `reading` needs neither plan_id, host nor artifact.
 * @return false: a newer one is there, or there is no room */
bool monitor_hear(struct monitors *self, const char *host, const char *artifact,
                  const struct monitor_reading *reading);
/** What the log gets of the worker whose reading was just heard. */
struct host_worker monitor_describe_worker(struct monitors *self, const char *host, const char *artifact,
                                           const struct monitor_reading *reading);
/** POST /v1/rollouts/{plan_id}/samples, and the same between nodes: many at once. */
void monitor_sample_run(struct operation *operation);
void monitor_readings_run(struct operation *operation);
struct prometheus *monitors_prometheus(const struct monitors *self);
struct readings *monitors_readings(const struct monitors *self);
