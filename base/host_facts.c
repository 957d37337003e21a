#include "base/host_facts.h"

const char *const artifact_health_names[ARTIFACT_HEALTH_COUNT] = {"unknown", "healthy", "unhealthy",
                                                                  "crashing"};
const char *const artifact_activity_names[ACTIVITY_COUNT] = {"idle",      "preparing", "waiting",
                                                             "switching", "returning", "restarting"};
const char *const artifact_failure_names[FAILURE_COUNT] = {
    "none", "download", "verification", "check", "hook", "start", "crash", "unknown", "compare"};
