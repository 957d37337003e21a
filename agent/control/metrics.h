/* GET /metrics, for Prometheus.
 *
 * Threads: any. */
#pragma once

#include "agent/serve/serve.h"

/** Their context is the struct agent. */
extern const struct serve_route metrics_routes[];
