/* What an agent knows about one artifact on its host, as codes. Agents report them, and nodes decide by them and never by a
 * sentence. The values are stored, so new ones go at the end. */
#pragma once

#include "base/rate.h"

enum artifact_health {
    ARTIFACT_HEALTH_UNKNOWN, /* nothing is installed, it is in the middle of a switch, or it hasn't been looked at */
    ARTIFACT_HEALTHY,
    ARTIFACT_UNHEALTHY, /* its worker is down, or fails its probe */
    ARTIFACT_CRASHING,  /* its worker keeps exiting; it may be up at this moment */
    ARTIFACT_HEALTH_COUNT
};

enum artifact_activity {
    ACTIVITY_IDLE,
    ACTIVITY_PREPARING, /* it downloads or checks another version; the installed one is untouched */
    ACTIVITY_WAITING,   /* for its window or a hold */
    ACTIVITY_SWITCHING, /* either version may be running */
    ACTIVITY_RETURNING, /* likewise, after the switch has failed */
    ACTIVITY_RESTARTING,
    ACTIVITY_COUNT
};

/** Where the newest offer failed. */
enum artifact_failure {
    FAILURE_NONE,
    FAILURE_DOWNLOAD,     /* the archive couldn't be fetched or stored */
    FAILURE_VERIFICATION, /* its digest, signature or content is wrong, or the host can't take it */
    FAILURE_CHECK,
    FAILURE_HOOK,
    FAILURE_START,
    FAILURE_CRASH,
    FAILURE_UNKNOWN,
    FAILURE_COMPARE, /* it came up beside the version in use, and got no users; since level 8 */
    FAILURE_COUNT
};

extern const char *const artifact_health_names[ARTIFACT_HEALTH_COUNT];
extern const char *const artifact_activity_names[ACTIVITY_COUNT];
extern const char *const artifact_failure_names[FAILURE_COUNT];
