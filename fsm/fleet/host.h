/* The hosts of the fleet: what each runs, and what it should run.
 *
 * A host says all that it has with each request, and the node compares that with the host's record here. What
 * differs is committed; what stays the same never is. So a report can't be lost, and heartbeats cost nothing.
 *
 * A record also holds what the host should do, artifact by artifact: the newest offer of a plan. A plan offers
 * by changing the record (host_offer()), and learns what came of it when the host says that it has the version,
 * or that it has given up. An offer stands until then, whatever happens to the host in between. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/comparison.h"
#include "base/limits.h"
#include "base/one_off.h"
#include "base/rate.h"
#include "base/schema/schema.h"
#include "fsm/rollout/health/monitor_score.h"
#include "fsm/rollout/health/usage.h"
#include "fsm/tally.h"
#include "fsm/view.h"

struct apply;

#define HOSTS_MAX          100000u
#define HOST_ARTIFACTS_MAX AGENT_ARTIFACTS_MAX
#define HOST_ROWS_MAX      (2 * HOST_ARTIFACTS_MAX) /* what it has, and what plans mean it to have */
#define HOST_REPORTS_MAX   1000u                    /* hosts in one command */
#define HOST_REPORT_BYTES_MAX                                                                                \
    (COMMAND_BYTES_MAX - 4096u)   /* of all of them, packed; the envelope needs some, too */
#define HOST_OFFER_BYTES      41u /* an offer's id: index and time of the entry that made it */
#define HOST_DETAIL_BYTES_MAX 1000u
#define HOST_SAMPLE_BYTES_MAX 1152u
#define HOST_LETTERS_MAX      16u /* dead letters of its relay that it names; the others are only counted */
#define HOST_PEERS_MAX        16u /* of its relay */
#define HOST_RELAY_ORDERS_MAX 16u /* for its relay, without an outcome */
#define HOST_PIN_BYTES_MAX    300u
#define HOST_FORMER_MAX       8u /* incarnations that are remembered */
#define HOST_WAITS_BYTES_MAX  200u
#define HOST_RESTART_DETAIL_BYTES_MAX 400u
#define HOST_HISTORY_BYTES            65u /* of the text that names a state, with its NUL */
#define HOST_AUTHORITY_BYTES          72u /* of an authority's pin, with its NUL */
#define HOST_AGENT_BYTES              65u /* of an agent's incarnation or version, with its NUL */

enum host_action { HOST_ACTIVATE, HOST_REVERT, HOST_ACTION_COUNT };
extern const char *const host_action_names[HOST_ACTION_COUNT];

enum host_restart_outcome {
    HOST_RESTARTED,
    HOST_RESTART_FAILED,
    HOST_RESTART_SKIPPED,
    HOST_RESTART_OUTCOME_COUNT
};
/** What came of the newest restart that was ordered (restart.h). */
struct host_restart_end {
    const char *restart_id; /* NULL: there was none */
    uint32_t outcome;       /* enum host_restart_outcome */
    const char *detail;
};

/** The part of a sample that goes into the log along with a report. It causes one only if evidence_awaits_counts(). */
struct host_worker {
    bool runs, counts;
    uint64_t exits;
    struct monitor_counts counted;
    struct baseline recent;
    /* Since level 8: */
    uint64_t process; /* differs for each one; 0: unknown */
    struct rate_counts totals, window;
};

/** See base/host_facts.h. Read them through host_status(): a record has them only if they add something to the other fields. */
struct host_facts {
    const char *installed, *next;
    uint32_t health, activity, failure;
    bool borrowed_hook_failed, owes_undrain, is_unprobed;
    uint64_t failing; /* enum failing */
    bool wants_retry; /* never in a record */
    uint64_t attempt; /* likewise */
};

/** What a host says of one artifact. */
struct host_told {
    const char *name;
    const char *version;  /* what runs now, well; NULL: none */
    const char *offer_id; /* the newest offer that it has dealt with; NULL: none */
    bool failed;          /* that offer didn't end in its version running, or it was left later */
    const char *detail;   /* why */
    uint64_t changed_ms;  /* since when its files were changed there, not by the agent; 0: never */
    bool by_hand;         /* it has what somebody gave it on the host itself, */
    const char *on;       /* namely this version, which doesn't run well now. NULL: `version`, or nothing */
    struct span sample; /* what its worker counts, for a monitor (struct monitor_reading). Never in the log */
    uint64_t restarts;  /* how often its worker has ended since it last ran for long; 0: seldom */
    uint64_t restarts_since_ms;
    const char *waiting_id, *waits;  /* an offer or a restart that it has, and why that doesn't begin */
    struct host_restart_end restart; /* never in a record */
    bool files;                      /* it has no worker */
    bool is_beside;                  /* its last change has left the running worker alone. Since level 8 */
    const char **readers;            /* artifacts whose workers read them; none: all */
    size_t reader_count;
    struct host_worker worker; /* set by the node; never in a record */
    struct host_facts facts;
    struct answer_comparison comparison;
    bool is_reversible; /* of files, as in a sample */
    bool is_behind;     /* its worker has started with another revision than `revision` */
    bool lacks_room;    /* its disk has no room for another version of this size. Since level 8 */
    uint64_t lease;     /* names the request for a lease that it makes or holds; 0: none */
    /* A version that it has gone back from, and that worker's last lines. They are stored only with other news. */
    const char *left_version, *left_output;
    const char *drain_failure; /* why its last drain failed, with the hook's last lines */
    const char **start_after;  /* as in its manifest; it causes no report */
    size_t start_after_count;
    /* Of its settings (settings/settings.h). */
    const char *revision, *revision_fault; /* that its next worker gets; why it can't take another */
    /* A folder that came after its confined worker's start, so that the worker can't read it. Since level 8 */
    const char *late_folder;
    /* Of a worker with `ports` (agent/core/sides.h). Since level 8 */
    const char *spare, *stopped_first;
    uint64_t spare_until_ms;
    uint32_t stop; /* enum drain_progress, if it was stopped alone; never in a record. Since level 8 */
    struct one_off_outcome run; /* never in a record. Since level 8 */
};
/** A file that its relay couldn't deliver. */
struct host_letter {
    const char *segment_id, *peer_id, *stream;
    uint64_t attempts;
    const char *why;
};
/** What became of an order for the relay. */
struct host_order_end {
    const char *order_id;
    bool failed;
    const char *detail;
};
/** A peer of its relay for which files have waited for a while, or which doesn't let it in. */
struct host_peer {
    const char *peer_id;
    bool stalled, denied;
    uint64_t files, bytes, oldest_ms, bytes_per_second, seconds_left;
    const char *why;
};
/** What a host says of its relay: only what seldom changes. */
struct host_relay {
    uint64_t deadletters;
    bool suspended;
    bool behind; /* files wait for a peer, and it has taken nothing for ten minutes */
    struct host_letter *letters;
    size_t letter_count;
    struct host_order_end *ends; /* of the last orders; never in a record */
    size_t end_count;
    struct host_peer *peers;
    size_t peer_count;
    bool inbox_low;
    uint64_t figures_ms; /* by the host's clock */
};

#define HOST_DIFFERENCES_MAX 16u /* in each list of a struct host_memory */

/** The earlier versions that a host may return to: it has them on disk, and has crossed no no_rollback since. */
struct host_return {
    const char *name;
    const char **versions;
    size_t version_count;
    const char *sha256; /* of the version that it has now */
};
/** How a host that is ahead (adoption.h) differs from this cluster. */
struct host_memory {
    struct field_pair *flags;            /* a key, and what the host has */
    struct field_pair *switches, *lacks; /* active only there, and only here: a name, and its flags */
    size_t flag_count, switch_count, lack_count;
    uint64_t difference_count; /* also those for which the lists have no room */
    struct host_return *returns;
    size_t return_count;
    const char *compared; /* the SHA-256 of the cluster's file; never in the log */
    uint64_t heard_index; /* of the last answer; likewise */
    /* Set by the node: */
    bool flags_differ;
    bool is_complete; /* the agent has said all that it can */
};

/** What a host's token says about it. */
enum host_proof {
    HOST_PROOF_NONE,
    HOST_PROOF_NAME,
    HOST_PROOF_INVITED, /* its labels too */
    HOST_PROOF_COUNT
};

struct host_report {
    const char *host_id, *agent_version;
    const char *incarnation; /* of the agent: new at each of its starts */
    struct field_pair *labels;
    size_t label_count;
    struct host_told *artifacts; /* all that it has: what is missing is gone */
    size_t artifact_count;
    struct host_relay relay;
    const char *followed; /* the lost history that it is ahead by (adoption.h); NULL: none */
    uint64_t seen;        /* index of the newest answer that it has from this generation */
    bool is_twin;         /* set by the node: a replaced incarnation has asked again */
    bool lacks_second;    /* its agent finds no second node */
    bool flags_unwritten; /* it can't write flags.json */
    bool lacks_flag_port; /* another program has the default one. Since level 8 */
    bool is_unconfined;   /* its agent confines no version; older ones don't say so. Since level 8 */
    bool is_whole;        /* its agent knows that the node understands level 8, and has left nothing out */
    uint64_t ahead_ms;    /* what was ordered later is no part of the lost history; 0: unknown */
    struct host_memory memory;
    uint64_t seq;   /* counts the requests of this incarnation */
    uint32_t drain; /* enum drain_progress */
    uint32_t proof; /* enum host_proof; set by the node */

    const char *authority; /* the pin of the one that it trusts; NULL: it doesn't say. Since level 8 */
};
struct host_silent { /* host.silent */
    const char **hosts;
    size_t host_count;
    bool is_overdue; /* they are only that so far */
};

struct host_reports { /* host.report */
    struct host_report *hosts;
    size_t host_count;
};

#define EVIDENCE_RAN_MAX     3u
#define EVIDENCE_EXCUSED_MAX 8u

/** See evidence.h. Times are the state's, also in views. */
struct evidence {
    /* Of its own worker: */
    bool has_worker, counts;
    uint64_t exits, exited_ms;
    struct monitor_counts counted;
    struct baseline recent;
    /* Of the workers that judge it: */
    uint64_t healthy_ms;   /* since when all are healthy; 0: they aren't */
    uint64_t unhealthy_ms; /* since when one isn't, and the version is to blame; 0: none */
    uint64_t crashes;      /* since the offer */
    const char *culprit;   /* the one that failed last */
    const char **excused;  /* those that were failing before the offer */
    size_t excused_count;
    uint64_t asked, asked_ms; /* the index of an open question, or 0; the time of the newest */
    uint64_t answered_ms;     /* when the newest question was asked that has an answer */
    const char **ran;         /* versions that were healthy here, newest first */
    size_t ran_count;
    bool is_proven;         /* the plan of its offer has completed */
    bool expects_recycling; /* there were clean exits before the offer, too */
    uint64_t paused_ms;     /* `healthy_ms` while a worker restarts after one */
    uint64_t down_ms;       /* since when it is down, not counting short runs between crashes */
    uint64_t failing_ms;    /* since when its own worker fails its requests; 0: it doesn't */
    /* Of its own worker's error rate, since level 8: */
    uint64_t process;        /* as in its report */
    uint64_t counted_up_ms;  /* how much time its totals covered when it came up */
    bool lacks_rate;         /* it has had too few requests, and its predecessor had traffic */
    bool is_sound;           /* the last process that could be judged was up, and wasn't failing */
    uint64_t good_ms;        /* when the newest good window on record began; 0: there was none */
    uint64_t switched_ms;    /* when this process replaced a sound one; 0: it didn't, or before the trial */
    uint64_t overwhelmed_ms; /* since when such a process has failed nearly all its requests; 0: it hasn't */
    uint64_t
        undrained_ms; /* when it left maintenance, if it has been down since before that. Since level 8 */
    bool is_agent;    /* host_row_is_agent() */
};

/** What a host had of an artifact while it was ahead. */
struct host_adopted {
    const char *version; /* or HOST_NO_VERSION; NULL: it follows the plans like any other */
    uint64_t since_ms;   /* as `ahead_ms` of its report */
    const char **returns_to;
    size_t return_count;
    const char *sha256; /* of `version`; NULL or "": unknown */
};

/** See lease.h. */
enum lease_state {
    LEASE_NONE,
    LEASE_ASKING,  /* the agent is ready to stop its worker, and hasn't touched it */
    LEASE_HELD,    /* the agent may begin, has begun, or is probing its other workers */
    LEASE_HARMFUL, /* the turn has ended, and another worker that served before it is down */
    LEASE_STATE_COUNT
};
extern const char *const lease_state_names[LEASE_STATE_COUNT];

/** The newest order to restart its worker. Since level 8 */
struct host_start {
    const char *id, *plan_id; /* NULL: there was none */
    const char *revision;     /* that the new worker gets; NULL: the one that the host has */
    bool is_urgent;           /* it waits for no window or hold */
    bool despite_drain, despite_window;
    uint64_t given_ms; /* a moment */
    bool has_ended;
    uint64_t ended_ms;
    uint32_t outcome; /* enum host_restart_outcome */
    const char *detail;
    const char *refused; /* a revision that has failed here, although the earlier one serves */
};

/** See maintenance.h. */
enum maintenance_state {
    MAINTENANCE_NONE,
    MAINTENANCE_DRAINING,
    MAINTENANCE_OUT,
    MAINTENANCE_UNDRAINING, /* its agent has yet to hear that */
    MAINTENANCE_RETURNING,  /* its workers have yet to serve */
    MAINTENANCE_STATE_COUNT
};
extern const char *const maintenance_state_names[MAINTENANCE_STATE_COUNT];

struct host_maintenance {
    uint32_t state;
    uint32_t progress; /* enum drain_progress, as reported */
    const char *by;    /* who has drained it, and why; NULL: unknown */
    uint64_t since_ms;
    uint64_t ordered_ms, ordered_index; /* of the newest drain or undrain */
    bool despite_drain;
};

/** The newest one-off command (one_off.h). Since level 8 */
struct host_run {
    struct one_off_order order; /* empty if only the host knows of the command, as after a restore */
    struct one_off_outcome outcome;
    const char *incarnation; /* of the agent that may start it */
    const char *by;          /* who has ordered it, and why */
    uint64_t ordered_ms;
    bool is_cancelled;
};

struct host_artifact {
    struct host_told told;
    uint64_t since_ms;   /* it has said so */
    const char *plan_id; /* whose offer is the newest; NULL: there was none */
    const char *version; /* that it should run */
    const char *offer_id;
    uint32_t action;     /* enum host_action */
    const char *on;      /* the version that it runs, also while that isn't well; NULL: none */
    uint64_t by_hand_ms; /* the moment since which it has what somebody gave it on the host; 0: it hasn't */
    uint64_t offered_ms; /* the moment of the newest offer */
    const char *restart_id; /* of the order to restart, while the host has it; NULL: none */
    struct evidence evidence;
    const char *pin; /* who has pinned it, and why; NULL: nobody */
    /* The host has no slot for this order, so it gets the order only while it waits with it. */
    bool holds_offer, holds_restart;
    struct host_adopted adopted;
    uint32_t lease;    /* enum lease_state */
    uint64_t lease_ms; /* of its first request, of the grant, and of a rollback's end */
    /* another worker that went down during its lease, until that serves again or the version changes */
    const char *harmed;
    bool gives_way; /* it has its offer but no slot, and stops nothing without a lease */
    /* After a recovery its settings didn't fit its labels, and nobody has labelled it since. */
    bool has_lost_labels;
    struct host_start start;
    struct host_run run;
    struct host_maintenance stop; /* of this artifact alone. Since level 8 */
};
/** An order for a host's relay that has no outcome yet. */
struct host_relay_order {
    const char *order_id, *segment_id, *peer_id, *strategy;
    const char *resource, *principal, *reason; /* as it was given, by whom */
};
/** Is all that it should run there, and well? */
enum host_health { HEALTH_WELL, HEALTH_UNWELL, HEALTH_SILENT, HEALTH_COUNT };
extern const char *const host_health_names[HEALTH_COUNT];

/** What a host adds to the numbers in fsm/tally.h. */
struct host_summary {
    enum host_health health;
    bool is_changing;
};

struct host {
    const char *host_id, *agent_version;
    struct field_pair *labels;
    size_t label_count;
    uint64_t enrolled_ms;
    uint64_t silent_ms; /* since when nobody has heard it; 0: it asks */
    struct host_artifact *artifacts;
    size_t artifact_count;
    struct host_relay relay;
    struct host_relay_order *relay_orders;
    size_t relay_order_count;
    const char *followed; /* as in its report */
    bool answers;         /* its reports say what it has seen, as those of an agent do */
    uint64_t returned_ms; /* when it last came back from silence; 0: never */
    const char *incarnation;
    const char **former; /* incarnations that it has replaced, newest first */
    size_t former_count;
    uint64_t restarted_ms;              /* when it did that last */
    uint64_t twin_ms;                   /* when one of those was last seen polling; 0: not lately */
    uint64_t machine_ms;                /* the moment since which this machine has the name */
    bool lacks_second, flags_unwritten; /* as in its report */
    uint64_t ahead_ms;                  /* likewise, but never 0 while it is ahead */
    struct host_memory memory;          /* likewise */
    uint64_t shown_index;               /* from which on previews have shown how it differs */
    uint64_t seq, seen;                 /* as in its report, but `seen` is before that report's entry */
    struct host_maintenance maintenance;
    bool is_overdue;                     /* views show it as silent, but `silent_ms` isn't set yet */
    bool is_unconfined, lacks_flag_port; /* as in its report. Since level 8 */
    uint32_t proof;                      /* as in its report */
    uint64_t moved_ms; /* when its labels last took it into another environment; 0: never. Since level 8 */

    const char *authority; /* as its agent has last reported it. Since level 8 */

    bool there; /* its record is stored, with this health. No part of it, filled by loading */
    struct host_summary stored;
    uint64_t stored_agent; /* see agents_pack_version() */
};
extern const struct schema host_relay_schema; /* as a host says it */
extern const struct schema host_relay_preview_shape, host_relay_ordered_shape;
extern const struct schema host_schema, host_told_schema, host_report_schema, host_reports_schema,
    host_memory_schema;

/** Is it being drained, or out? Then it is in no plan, and its workers aren't meant to run. */
bool host_is_in_maintenance(const struct host *host);
/** Is this artifact alone stopped, or on its way there? Also if its agent has yet to hear of a start. */
bool host_row_is_stopped(const struct host_artifact *row);
/** Is that drain or stop over, while the worker has yet to start? */
bool host_row_awaits_start(const struct host_artifact *row, const struct host_maintenance *absence);
/** The row whose stop takes this one out: itself, or for files a reader that they name, until that has started again. Files that name none
 * are out if all workers are stopped. @param row  may be NULL, as the result then is */
const struct host_artifact *host_find_stopper(const struct host *host, const struct host_artifact *row);
/** The host's maintenance or the artifact's stop, whichever has it further out. @param row  may be NULL */
const struct host_maintenance *host_maintenance_of(const struct host *host, const struct host_artifact *row);
bool maintenance_is_out(const struct host_maintenance *self);
/** The moment of something that happens on a host: later than all changes of plans so far, and before the next. */
uint64_t host_moment(const struct apply *apply);

/** Does what it lacks of level 8 mean that the host has none? An agent's first request leaves that out. */
bool host_report_says_all(const struct host_report *report);
/** Who gives an order, and why, as a row keeps it. */
const char *host_say_by(struct apply *apply, const char *reason);

struct store_key host_key(const char *host_id); /* "": the prefix of all */
void host_write(struct apply *apply, struct host *host);
/** @return false: there is none, or a latched error */
bool host_read(struct reader reader, const char *host_id, struct arena *arena, struct host *out);
/** @return that its worker keeps ending, how often and since when; NULL: it doesn't */
const char *host_restarts_text(const struct host_told *told, struct arena *arena);
/** Leaves out what a cluster of this level doesn't know: its leader would refuse the whole report.
 * Also leaves out the facts that add nothing. */
void host_told_limit(struct host_told *told, uint32_t level);
/** @return NULL: the host has nothing to do with it */
struct host_artifact *host_artifact(const struct host *host, const char *name);
/** Its row for the artifact, which is added if it is missing. */
struct host_artifact *host_add_artifact(struct host *host, const char *artifact, struct arena *arena);
/** The same of a host that is yet to be read; also NULL: there is no such host. */
const struct host_artifact *host_read_artifact(struct reader reader, const char *host_id, const char *name,
                                               struct arena *arena);
/** @return why it doesn't begin with its offer, or with its restart; NULL: it doesn't wait */
const char *host_waits(const struct host_artifact *row);
/** @return why its download hasn't succeeded so far; NULL: none is being retried */
const char *host_retry_text(const struct host_artifact *row);
/** Has the host done what it was asked for, or given it up? */
enum host_end {
    HOST_UNDECIDED,
    HOST_DONE,
    HOST_UNWELL, /* it had done it, and the version doesn't run well now */
    HOST_GAVE_UP
};
/** The version by which plans place the host, healthy or not. NULL: none. Views show host_status() instead. */
const char *host_version_on(const struct host_artifact *artifact);
enum host_end host_end_of(const struct host_artifact *artifact, const struct host_told *told);
/** Does the report or the record have facts from the agent? */
bool host_has_facts(const struct host_told *told);
/** Is its offer a rollback that uninstalls? After a release that does, the host reports HOST_NO_VERSION instead. */
bool host_row_is_removal(const struct host_artifact *row);
/** Has it done that? */
bool host_row_is_uninstalled(const struct host_artifact *row);
/* The next three are short forms of host_last_status(). */
/** Was its offer withdrawn in the middle of a switch? Then no version runs until the agent has finished. */
bool host_row_is_interrupted(const struct host_artifact *row);
/** Is it switching, or expected to be? Not if it waits for a window or a hold. */
bool host_row_is_changing(const struct host_artifact *row);
/** Is the host expected to be at work on an offer or a relay order? Not if it is silent, or waits for a window or a hold. */
bool host_is_changing(const struct host *host);
/** Is it the name of a staged flag change, which has a row like an artifact but isn't one for people? */
bool host_name_is_staged(const char *name);
/** Is this artifact the host's own agent? That is no service, and no maintenance stops it. */
bool host_row_is_agent(const struct host *host, const struct host_artifact *row);
bool host_is_agent(const char *artifact, const struct field_pair *labels, size_t label_count);
/** Takes those rows out of a record that is only read. */
void host_hide_staged(struct host *host);
/** Does its agent know staged changes and needs? */
bool host_composes_flags(const struct host *host);
/** Is a flag's need known to be met there? */
bool host_meets_need(const struct host *host, const char *artifact, const char *need);
/** Is it the key of a host's record? */
bool host_key_is(struct span key);
/** Is there any host at all? */
bool host_any(struct reader reader);
/** Counts all of them, for fsm/tally.h. */
void host_count(struct reader reader, uint64_t tally[TALLY_COUNT]);

/** Has the host no room for this artifact? Its agent would refuse it. */
bool host_is_full(const struct host *host, const char *artifact);
/** Asks a host to run another version.
 * @param version  NULL: nothing, it keeps what it has
 * @return false: no host has this name, and nothing happens */
bool host_offer(struct apply *apply, const char *host_id, const char *artifact, const char *version,
                const char *plan_id, enum host_action action);
/** HOST/SEGMENT/PEER, taken apart; SEGMENT may be the beginning of an id. It may also be many dead letters:
 * HOST/all or HOST/stream=NAME, each with /PEER or without. */
struct host_relay_target {
    const char *host_id;
    const char *segment_id;       /* NULL: many */
    const char *peer_id, *stream; /* NULL: all */
};
/** @return false: it isn't of that form */
bool host_relay_parse(const char *resource, struct arena *arena, struct host_relay_target *out);
/** The first of those that the host has named. @return NULL: there is none */
const struct host_letter *host_letter(const struct host *host, const struct host_relay_target *target);
/** Orders something for the relay of a host, which gets it with its next sync; its outcome leaves
 * rollback.executed. @return false after a refusal */
bool host_relay_order(struct apply *apply, const char *resource, const char *strategy, const char *reason);

/** Has the node that it is connected to look at its offers again. */
void host_wake(struct apply *apply, const char *host_id);

/* --- for the node that a host asks --- */

/** Visits hosts behind `after`, in the order of their names. @return how many, at most count_max */
uint32_t view_host_ids(struct view *self, const char *after, uint32_t count_max,
                       void (*visit)(void *context, const char *host_id), void *context);

/** What there is for a host, given what it says of itself. */
struct host_orders {
    bool differs;       /* the record doesn't say the same, or has to be put right: commit the report */
    bool news;          /* an offer is among them that needs the leader's word that nothing newer is there */
    uint64_t sample_ms; /* its samples are wanted so often; 0: they aren't */
    struct json_t *offers; /* [{offer_id, name, version, url, sha256, signature, action}]: a new reference */
    struct json_t *relay_orders; /* [{order_id, segment_id, peer_id, strategy}]: likewise; NULL: none */
    struct json_t *restarts;     /* [{restart_id, name, healthy_seconds}]: likewise */
    struct json_t *stops;        /* stop_order_schema: likewise */
    struct json_t *runs;         /* one_off_order_schema: likewise */
    struct json_t *canary_of;    /* {canary_of, settings_canary_of}, each with names of artifacts: likewise */
    struct json_t *no_way_back;  /* likewise */
    struct json_t *settings;     /* revisions, decrypted: likewise */
    size_t settings_bytes;
    bool has_new_settings;
    uint32_t waiting;     /* offers and restarts among them that the host has, and waits with */
    bool withdrawn;       /* it waits with one that isn't among them */
    bool is_twin;         /* it gets nothing; `differs` then says whether to put that on record */
    bool is_asked;        /* for a fresh report, and doesn't know that yet */
    uint32_t maintenance; /* enum maintenance_order */
};
/** Is there nothing to tell the host or to commit, apart from `sample_ms`? */
bool host_orders_are_empty(const struct host_orders *self);
void host_orders_done(const struct host_orders *self);
/** @return ERROR_CONFLICT on a node that has no cluster */
enum error_code view_host_orders(struct view *self, const struct host_report *report, struct host_orders *out,
                                 struct error *error) MUST_USE;
