/* Whether one artifact works now: its hosts' verdicts, and its versions' signals.
 *
 * service_survey.c counts, service_advice.c chooses the next command, and service_view.c shows both. None of them acts. */
#pragma once

#include "fsm/attention/conditions.h"
#include "fsm/attention/host_remedies.h"
#include "fsm/attention/serving.h"
#include "fsm/rollout/health/monitor_signal.h"

#define SERVICE_VERSIONS_MAX 8u  /* that are told apart */
#define SERVICE_SICK_MAX     10u /* that are named */
#define SERVICE_PLANS_MAX    8u

struct service_question {
    const char *artifact;
    const struct field_pair *labels; /* only hosts and releases with these count */
    size_t label_count;
    const char *host_id; /* the only sick host to name; NULL: the sickest */
    uint64_t now_ms;
    const struct attention_cluster *cluster;
};

/* --- service_survey.c --- */

struct service_version {
    const char *name, *plan_id;
    const char *unmeasured;           /* NULL: its error rate is known */
    uint64_t hosts, serving, failing; /* the last two as `up` and `failing` of struct serving_counts */
    bool is_unreadable;               /* it has counters, which give no rate */
    bool awaits_rate;                 /* its next reports will give the first one */
    struct monitor_signals signals;   /* the error rate first; a limit may be SIGNAL_NO_VALUE */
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
    struct environments environments;
    uint32_t environment;                    /* that the labels name; ENVIRONMENTS_MAX: none */
    const char *plan_ids[SERVICE_PLANS_MAX]; /* the newest that may have hosts with the labels */
    uint32_t plan_count;
    struct attention_time time;
    struct serving_counts counts;
    uint64_t unconfirmed; /* hosts */
    struct service_version versions[SERVICE_VERSIONS_MAX];
    struct sick_host sick[SERVICE_SICK_MAX];
    uint32_t version_count, sick_count;
    struct host_remedies remedies;
    uint64_t pinned_down; /* hosts */
    bool shows_output;    /* the audience may release it to all hosts with the labels */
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

/* --- service_advice.c --- */

enum advice_action {
    ADVICE_KILL_SWITCH,
    ADVICE_UNDO_FLAG,
    ADVICE_UNDO_RELEASE,
    ADVICE_SEE_CLUSTER,
    ADVICE_SEE_RELEASE,
    ADVICE_SEE_HOST,
    ADVICE_STOP_RESTART,
    ADVICE_UNPIN,
    ADVICE_UNDO_SETTINGS,
    ADVICE_COUNT
};

struct advice {
    enum advice_action action;
    const char *target, *purpose;
    const char *command; /* NULL: none is needed */
};
struct advice service_advise(const struct service_survey *self);
/** The release that a person would roll back now, advised or not. @return NULL: none has a way back */
const char *service_find_way_back(const struct service_survey *self);

/* --- service_view.c --- */

/** "serves on 2 of 3 hosts; 1 is down" */
const char *service_say_health(const struct service_survey *self);
/** Does that sentence have an error rate? */
bool service_states_rate(const struct service_survey *self);
/** @return ERROR_NOT_FOUND if neither a host nor a plan has the artifact */
enum error_code view_service(struct view *view, const struct service_question *question, struct json_t **out,
                             struct error *error) MUST_USE;
extern const struct schema service_shape;
