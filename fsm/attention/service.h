/* Whether one artifact works now: the hosts' records, joined with what its workers have reported in the last minute.
 *
 * service_survey.c counts, service_advice.c chooses the next command, and service_view.c shows both. None of them acts. */
#pragma once

#include "fsm/attention/conditions.h"
#include "fsm/rollout/health/monitor_signal.h"

#define SERVICE_VERSIONS_MAX 8u   /* that are told apart */
#define SERVICE_SICK_MAX     10u  /* that are named */
#define PULSE_WORKERS_MAX    200u /* in trouble */

/* --- from a node's memory --- */

struct pulse_version {
    const char *version;
    const char *unmeasured; /* why one worker's counters can't be read */
    bool counts;
    bool has_rate; /* some worker's reports span enough time for one */
    struct usage usage;
};

/** A worker that is down, has exited, or answers with errors. */
struct pulse_worker {
    const char *host, *version, *reason, *output;
    bool is_down;
    bool is_undated; /* its errors may be much older than `began_ago_ms` */
    uint64_t errors, requests;
    uint64_t began_ago_ms, down_ago_ms; /* of this trouble; since it was last down, or 0 if it never was */
};

struct pulse {
    bool is_from_leader; /* any other node hears only its own hosts */
    struct pulse_version *versions;
    struct pulse_worker *workers;
    size_t version_count, worker_count;
    uint64_t heard; /* workers, in trouble or not */
};
extern const struct schema pulse_schema;

struct service_question {
    const char *artifact;
    const char *host_id; /* the only sick host to name; NULL: the sickest */
    uint64_t now_ms;
    const struct attention_cluster *cluster;
    struct pulse pulse; /* may be empty */
    bool shows_output;
};

/* --- service_survey.c --- */

/** The worst first. Those before SERVING_CHANGING are sick. */
enum serving {
    SERVING_DOWN,
    SERVING_CRASHING,
    SERVING_ERRORS,
    SERVING_SILENT,
    SERVING_CHANGING,
    SERVING_YES,
    SERVING_COUNT
};
extern const char *const serving_names[SERVING_COUNT];

struct service_version {
    const char *name, *plan_id;
    const char *unmeasured; /* NULL: its error rate is known */
    uint64_t hosts, serving;
    uint64_t excused_bps;           /* the error rate that its release accepts */
    bool awaits_rate;               /* its next reports will give the first one */
    struct monitor_signals signals; /* the error rate first; a limit may be SIGNAL_NO_VALUE */
};

struct sick_host {
    const char *host_id, *version, *reason, *output;
    enum serving state;
    uint64_t since_ms;
};

struct service_survey {
    struct view *view;
    const struct service_question *question;
    struct arena *arena;
    struct attention_time time;
    uint64_t total, hosts[SERVING_COUNT];
    uint64_t expected_workers; /* healthy or switching, by their records */
    struct service_version versions[SERVICE_VERSIONS_MAX];
    struct sick_host sick[SERVICE_SICK_MAX];
    uint32_t version_count, sick_count;
    struct suspects *suspects;
    struct suspicion suspicion;
    const struct plan *plan; /* the one that most needs a person, or else the newest; NULL: none */
    struct finding release;  /* its condition */
};

/** Reads all hosts. Errors latch. */
struct service_survey *service_survey(struct view *view, const struct service_question *question,
                                      struct arena *arena);
/** Only its hosts and versions, for a caller that walks the fleet. */
struct service_survey *service_count_begin(struct view *view, const struct service_question *question,
                                           struct arena *arena);
fleet_host_fn service_count_host;
void service_count_end(struct service_survey *self);
/** Can hosts' reports reach this node's state? */
bool service_state_is_current(const struct attention_cluster *cluster);

/* --- service_advice.c --- */

enum advice_action {
    ADVICE_KILL_SWITCH,
    ADVICE_UNDO_FLAG,
    ADVICE_UNDO_RELEASE,
    ADVICE_SEE_CLUSTER,
    ADVICE_SEE_RELEASE,
    ADVICE_SEE_HOST,
    ADVICE_COUNT
};

struct advice {
    enum advice_action action;
    const char *target, *purpose;
    const char *command; /* NULL: none is needed */
};
struct advice service_advise(const struct service_survey *self);

/* --- service_view.c --- */

/** "serves on 2 of 3 hosts; 1 is down" */
const char *service_say_health(const struct service_survey *self);
/** Are its errors above their limit, or about to be counted for the first time? */
bool service_may_have_errors(const struct service_survey *self);
/** @return ERROR_NOT_FOUND if neither a host nor a plan has the artifact */
enum error_code view_service(struct view *view, const struct service_question *question, struct json_t **out,
                             struct error *error) MUST_USE;
extern const struct schema service_shape;
