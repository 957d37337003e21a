/* Which changes came shortly before workers became unhealthy. It stores nothing, and never acts: a change may be someone's attempt at a fix. */
#pragma once

#include "fsm/view.h"

#define SUSPECT_BEFORE_MS 600000u /* a change that came earlier than this before the trouble isn't suspect */

struct host;
struct host_artifact;
struct service_survey;
struct suspects;

struct suspicion {
    const char *text; /* whole sentences; NULL: no change stands out */
    const char *flag; /* whose undo would take the likeliest one back; NULL: none. Scoped, as is `restart` */
    const char *plan_id; /* that has made the likeliest one; NULL: none */
    const char *restart; /* the artifact whose restart is the likeliest one; NULL: none */
    const char *restart_id;
    bool is_shared; /* no change is named, because hosts without it fail too */
};

struct recent_change {
    const char *deed;
    uint64_t at_ms;
};

struct suspects *suspects_new(struct view *view, struct arena *arena);
/** @param worker  its unhealthy one  @param since_ms  by the wall clock */
void suspects_add_host(struct suspects *self, const struct host *host, const struct host_artifact *worker,
                       uint64_t since_ms);
/** @param hosts  that were looked at, healthy or not */
struct suspicion suspects_name(struct suspects *self, uint64_t hosts);
/** The last day's changes of flags and of the survey's artifact that have reached its scope, newest first. @return how many */
uint32_t suspects_list_changes(const struct service_survey *survey, uint32_t count_max,
                               struct recent_change *out);
