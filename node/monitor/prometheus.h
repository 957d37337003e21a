/* Prometheus as the source of a guarded plan's checks. Its address is in this node's settings, so a plan can't make the leader call
 * another. A failed, empty, partial or stale answer makes the check unmeasured.
 *
 * Samples may arrive late. So a check's window ends at the newest time for which all watched hosts have samples, and the next one begins there.
 *
 * Threads: the loop thread. */
#pragma once

#include "fsm/rollout/view/view.h"
#include "node/monitor/prometheus_query.h"

struct operation;
struct prometheus;
struct service;

struct prometheus *prometheus_open(struct service *service);
void prometheus_close(struct prometheus *self);
/** Sends the queries for the task's next check, or takes their answers. @return false: call again later */
bool prometheus_gather(struct prometheus *self, struct view *view, const struct monitor_task *task,
                       struct arena *arena, struct monitor_check *out);

enum prometheus_progress { PROMETHEUS_ASKED, PROMETHEUS_ANSWERED, PROMETHEUS_UNREACHABLE };
/** For a plan that has ended: asks for the latest window, or visits the answer's fresh series under their hosts' names.
 * @param hosts  the set of the plan's, not empty. If they are too many, only the sample that was asked about is left */
enum prometheus_progress prometheus_survey(struct prometheus *self, struct view *view,
                                           const struct plan *plan, uint64_t window_ms, struct json_t *hosts,
                                           prometheus_host_fn *visit, void *context);
/** SERVICE_PROMETHEUS: runs the query for a dry run, and says which hosts it has found. */
void prometheus_try_run(struct operation *operation);
