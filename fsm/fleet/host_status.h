/* The status of one artifact on one host. Views, tallies and plans ask here, and don't work it out from a report.
 *
 * The status comes from the agent's facts where the record has them, and otherwise from host_guess.h. Below level 5 the state
 * machine may use only ARTIFACT_CRASHING, which means the same at every level. */
#pragma once

#include "base/host_facts.h"
#include "fsm/fleet/host.h"

#define HOST_UNKNOWN_VERSION "unknown"

enum artifact_origin { ORIGIN_OWN, ORIGIN_PLAN, ORIGIN_BY_HAND, ORIGIN_COUNT };
extern const char *const artifact_origin_names[ORIGIN_COUNT];

/** The fields are independent: a host can be unhealthy while it waits, and healthy after a failure. Texts are the row's. */
struct host_status {
    const char *version; /* installed, healthy or not; NULL: none; or HOST_UNKNOWN_VERSION */
    const char *next;    /* the other version of a switch or a return, likewise */
    enum artifact_health health;
    enum artifact_activity activity;
    enum artifact_failure failure; /* of the last offer that the agent has finished */
    enum artifact_origin origin;   /* of `version` */
};

/** A silent host's health is unknown. @param row  NULL: the host has nothing of the artifact */
struct host_status host_status(const struct host *host, const struct host_artifact *row);
/** The same as of the host's last report, however old that is. */
struct host_status host_last_status(const struct host_artifact *row);
/** Is it switching or returning, so that either version may be running? */
bool host_activity_is_switch(enum artifact_activity activity);
/** Is it neither NULL nor HOST_UNKNOWN_VERSION? */
bool host_version_is_known(const char *version);
