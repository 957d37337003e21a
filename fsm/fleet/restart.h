/* Restarts and changes of settings, as commands ask for them and as people see them.
 *
 *     running --a host fails, `stop`--> stopped --`resume`--> running --every host has had its turn--> completed
 *
 * Each is a plan (fsm/rollout/kinds/kinds.h), and a struct restart is a view of that. Below level 8, older/ runs them instead. */
#pragma once

#include "fsm/environment.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/rollout/storage/start_store.h"

#define RESTART_PARALLEL_MAX        256u
#define RESTART_HEALTHY_SECONDS_MAX 3600u
#define RETURN_REASON_HEAD          "change "
#define RETURN_REASON                                                                                        \
    RETURN_REASON_HEAD "%s was rolled back" /* of the undo that follows, with the change's id */

struct restart_request { /* fleet.restart */
    const char *artifact, *reason;
    struct field_pair *labels; /* all must match */
    size_t label_count;
    uint64_t max_parallel, healthy_seconds; /* 0: see restart_complete() */
    bool despite_one_per;
    const char *host_id; /* the only one to restart */
    /* Of a change of settings (settings/settings.h). */
    const char *revision; /* that its hosts get, or REVISION_NONE; NULL: it is a plain restart */
    bool is_undo, despite_adopted, despite_drain, despite_window;
};
extern const struct schema restart_request_schema;

struct restart {
    struct restart_request request;
    const char *restart_id, *started_by;
    const char *environment; /* NULL: production, or all hosts */
    enum restart_phase phase;
    enum restart_stop stop;
    const char *why_stopped;
    bool is_rolled_back;
    bool is_automatic;  /* it follows a rollback */
    bool may_continue;  /* it has stopped, and continues automatically once the cause is gone */
    bool has_continued; /* it has done so */
    bool is_at_work;    /* it runs, and doesn't only wait for windows and holds */
    bool is_open, has_reached_hosts, joins_rollback; /* its plan; false at level 7 */
    bool is_repair;                                  /* see plan_start */
    bool has_met_trouble;                            /* its first host was down or failing before its turn */
    uint64_t started_ms, updated_ms;                 /* the state's time, also in views */
    uint64_t restarted;
    struct restart_hosts current, failed, skipped;
};

struct restarts {
    struct restart *all;
    uint32_t count;
};

/** Which of them a command or a view means. Without an id, that is the one that runs, or else the newest that can be resumed, or else
 * the newest. */
struct restart_verb { /* fleet.restart.stop, .resume */
    const char *artifact, *reason;
    struct field_pair *scope; /* an environment; none: any */
    size_t scope_count;
    const char *restart_id; /* since level 8 */
    bool wants_stopped;     /* no part of the command: one that can be resumed comes before one that runs */
};

/* --- restart_request.c --- */

/** With its defaults. A restart of one host gets the scope of that host's release, so that its witnesses are real peers. */
struct restart_request restart_complete(struct reader reader, const struct restart_request *request,
                                        struct arena *arena);
/** Has the host the request's labels? Settings also stay within their environment. */
bool restart_reaches(struct reader reader, const struct restart_request *request, const struct host *host);
bool restart_reaches_all_environments(struct reader reader, const struct restart_request *request,
                                      struct arena *arena);
/** The request, with production's label added if it carries settings that only production gets. For comparisons with plans and limits. */
struct restart_request restart_narrow(struct reader reader, const struct restart_request *request,
                                      struct arena *arena);
/** Does the request reach the host, and has that a version of the artifact? */
bool restart_has_peer(struct reader reader, const struct restart_request *request, const struct host *host);
/** Has its host another revision, or its worker? */
bool restart_row_lacks(const struct host_artifact *row, const char *revision);
/** Is the host a peer that the request means, and does it lack the request's revision? */
bool restart_concerns(struct reader reader, const struct restart_request *request, const struct host *host);
/** @return why the host can't be restarted; NULL: it can */
const char *restart_obstacle(const struct host *host, const struct host_artifact *row);
/** Does the host have an order, and its last report shows that it is busy or down for another reason? */
bool restart_is_pending(const struct host_artifact *row);

/* --- restart.c --- */

struct restart_request restart_request_of(const struct plan *plan);
/** @param names  also names the first hosts of each list */
struct restart restart_of_plan(struct reader reader, const struct plan *plan, bool names,
                               struct arena *arena);
/** Does it follow a rollback that has left no host to move? Then people aren't shown it. */
bool restart_plan_is_idle(const struct plan *plan);
/** Its artifact, as a scoped name. Audit records go by that. */
const char *restart_scoped_name(const struct restart *self, struct arena *arena);
bool restart_can_resume(const struct restart *self);

/** An artifact's restarts that are unfinished, and the newest of each environment. */
struct restarts restart_read_all(struct reader reader, const char *artifact, struct arena *arena);
/* These three return false if there is none. */
bool restart_find(struct reader reader, const struct restart_verb *verb, struct arena *arena,
                  struct restart *out);
/** The same by an artifact's scoped name. */
bool restart_read(struct reader reader, const char *name, struct arena *arena, struct restart *out);
/** A scope's newest change of settings, by the scope's plan. */
bool restart_read_change(struct reader reader, const char *plan_id, struct arena *arena, struct restart *out);
/** Fills the lists of hosts of one that was found. */
void restart_name_hosts(struct reader reader, struct restart *self, struct arena *arena);
/** The restarts that a completed request would replace, or that refuse it while they run. */
struct restarts restart_find_rivals(struct reader reader, const struct restart_request *request,
                                    struct arena *arena);
/** Under it stands the scoped name of each artifact that has had a restart in that environment. */
struct store_key restart_names_prefix(struct reader reader);
/** Visits restart_read_all() of all artifacts. */
void restart_visit_all(struct reader reader,
                       void (*visit)(void *context, const struct restart *restart, struct arena *arena),
                       void *context);

void restart_note_newest(struct apply *apply, const struct restart *self);
void restart_record_event(struct apply *apply, const struct restart *self, const char *event_name,
                          const char *action, enum audit_outcome outcome, const char *reason);

/* --- restart_commands.c --- */

/** Each command begins with this, since a restore can bring records of level 7 at any time. */
void restart_take_over(struct apply *apply, const char *artifact);
typedef void restart_record_fn(void *context, const struct restart *begun);
/** Replaces its rivals; an undo also those that run. @param record  leaves the command's record and answer; not called after a refusal */
void restart_launch(struct apply *apply, const struct restart_request *request, restart_record_fn *record,
                    void *context);
/** For a new declaration. @return false after a refusal */
bool restart_follow_environments(struct apply *apply, const struct environments *before,
                                 const struct environments *after);
/** For a raise to level 8. @return false after a refusal */
bool restart_permit_raise(struct apply *apply);

/* --- restart_view.c --- */

#define UNDO_SETTINGS_ROW                                                                                    \
    SHAPE_ANY("undo_settings",                                                                               \
              .help = "the `artifact`, `labels` and `revision` for POST /v1/settings/{artifact}/undo",       \
              OR_LEFT_OUT)

/** What the host is to do, if it has an order. @return a new reference, or NULL */
struct json_t *restart_order_json(struct reader reader, const struct host_artifact *row, struct arena *arena);
/** The revision that goes with that order; NULL: none does. */
const char *restart_find_ordered(struct reader reader, const struct host_artifact *row, struct arena *arena);
enum error_code view_restart(struct view *self, const struct restart_verb *which, struct json_t **out,
                             struct error *error) MUST_USE;
enum error_code view_restarts(struct view *self, const struct page *page, struct json_t **out,
                              struct error *error) MUST_USE;
/** Which hosts it would restart; looks at all of them. */
enum error_code view_restart_trial(struct view *self, const struct restart_request *request,
                                   struct json_t **out, struct error *error) MUST_USE;
