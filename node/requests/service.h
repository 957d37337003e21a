/* What HTTP asks of the node. http/ includes this header and outcome.h, and nothing else of node/. Behind it
 * stand the files of this room.
 *
 * Threads: every function here may be called from any thread. A `done` runs on the loop thread, exactly
 * once, and must not block: it keeps the answer and wakes its connection. A call that returns an error won't
 * call `done`. */
#pragma once

#include <stdatomic.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/error.h"
#include "base/histogram.h"
#include "consensus/consensus.h"
#include "fsm/cluster/label.h"
#include "fsm/fsm.h"

struct host_report;
struct service;
struct json_t;

/** How a change ended. */
struct outcome {
    enum error_code error; /* ERROR_OK: applied, `code` says how. ERROR_UNKNOWN: retry with the same request
                            * id. ERROR_UNAVAILABLE: no leader, nothing happened. ERROR_BUSY, ERROR_NO_SPACE:
                            * nothing happened. ERROR_NOT_LEADER only for `forwarded` requests: the sender
                            * looks for the leader again */
    char message[ERROR_MESSAGE_BYTES]; /* with an error */
    uint32_t code;                     /* enum result_code */
    uint64_t index, term, audit_seq;
    bool repeated;
    bool
        follows_streams; /* of a host's wait: the second streams have had the kill switch (node/fleet/hosts.h) */
    struct span body;    /* msgpack map; borrowed until `done` returns */
    /* between nodes (POST /v1/internal/change, confirm) it travels by outcome_encode() and outcome_decode()
     * of node/requests/outcome.h */
    char leader_url[ADDRESS_BYTES_MAX]; /* "" when unknown */
};
typedef void service_done_fn(void *context, const struct outcome *outcome);

/** One of the three calls below, and where it waits for the loop: the caller's, unchanged until `done`. */
struct service_call {
    struct work {
        void (*run)(struct work *work);
    } work;                           /* the service's */
    struct service *service;          /* likewise */
    struct span command;              /* of service_change(): command_encode(); the leader stamps the time. Of
                                service_hear(): the host's report, packed */
    uint64_t index;                   /* of service_wait(), and of service_hear(): that the caller has seen */
    const struct host_report *report; /* of service_hear(): may stand for `command`, unless it `differs` */
    uint64_t
        record_index; /* likewise: as of which a second stream knows its host's record. Its outcome has a higher index if that may have changed */
    bool differs;     /* of service_hear(): the host's record says something else */
    bool is_twin;     /* likewise: it is refused; see fsm/fleet/machine.h */
    bool is_stream;   /* likewise: it is a second stream, and `number` is that of the agent's sync */
    bool yields;      /* likewise: it only ends the dismissed waits of this host */
    bool is_repeat;   /* likewise: this request has been heard before */
    bool shares_token; /* likewise: the agent's token isn't that of a host */
    bool is_paused;    /* likewise: a kill switch ends its wait, but a changed flag doesn't */
    uint64_t number;   /* likewise: of the agent's request, counted since its start; 0: it doesn't count */
    uint64_t
        asked_ms; /* likewise: when a second stream's request came; 0: it isn't from a live host on record */
    uint32_t flags;    /* likewise: enum sync_flags of fleet/sync.h, as of `index` ... */
    uint64_t switches; /* ... and of this version of the switches that hold here alone */
    uint64_t
        test_switch; /* likewise: the activation that the host has confirmed; UINT64_MAX: its agent confirms none */
    uint64_t deadline_ms; /* monotonic (the service's clock) */
    bool forwarded;       /* it came from another node: never forward again */
    const atomic_bool
        *is_dismissed; /* of a wait: once that is set, it may end as at its deadline. NULL: never */
    service_done_fn *done;
    void *context;
};

static inline bool service_call_is_dismissed(const struct service_call *call)
{
    return call->is_dismissed != NULL && *call->is_dismissed;
}

/** Commits a command, forwarding it to the leader when another node leads, again under the same request id
 * when that leader is lost, until the deadline.
 *
 * @return ERROR_BUSY: the mailbox is full (503 with Retry-After); ERROR_CLOSED */
enum error_code service_change(struct service *self, struct service_call *call, struct error *error) MUST_USE;
/** Makes a read that follows linearizable: done (outcome.index) after leadership was confirmed by a majority
 * and this node has applied that far; then open a view. With `forwarded`: only the leader's part. */
enum error_code service_confirm(struct service *self, struct service_call *call,
                                struct error *error) MUST_USE;
/** Runs `done` when something newer than `index` is applied here, or at the deadline (outcome.index says how
 * far). */
enum error_code service_wait(struct service *self, struct service_call *call, struct error *error) MUST_USE;

/** Hears a host, and has its record changed if that differs. `done` runs when the record may have something
 * new for the host since `index`, or at the deadline. ERROR_CONFLICT: another agent has asked under its name. */
enum error_code service_hear(struct service *self, struct service_call *call, struct error *error) MUST_USE;

/* What a host gets that asks what it should run: HTTP reads its request and writes the answer, and node/fleet/sync.c
 * says what comes in between, on HTTP's threads. */
struct host_sync; /* its body, as host_sync_schema reads it, and how far the request is */
extern const struct schema host_sync_schema;
/** A look has found a report on record, and no orders for its host. */
struct host_rest {
    uint64_t store_number, index; /* of the state */
    uint64_t until_ms;            /* it can spare another look until then; 0: there was no such look */
    uint64_t sample_ms;           /* see struct host_orders */
};
/** What a request works with; all of it outlives the request. */
struct host_sync_desk {
    struct service *service;
    struct evaluator *evaluator;
    struct local_switches *switches;
    struct arena *arena;
    struct bytes *packed;    /* the host's report */
    struct host_rest *rest;  /* of that report; looks keep it up to date */
    size_t remembered_bytes; /* of the whole request, packed; 0: the node doesn't remember it */
    uint32_t proof;          /* enum host_proof */
};
/** @param pause_ms  for this long, only a kill switch is answered */
enum error_code host_sync_begin(struct host_sync *self, const struct host_sync_desk *desk, uint64_t wait_ms,
                                uint64_t pause_ms, struct error *error) MUST_USE;

enum host_sync_step {
    HOST_SYNC_HEAR,    /* pass `call` to service_hear(), and come back with its outcome */
    HOST_SYNC_CONFIRM, /* the same with service_confirm() */
    HOST_SYNC_ANSWER,
    HOST_SYNC_REFUSE,
    HOST_SYNC_PUSH /* send `message` and `flags` in a stream. Then continue as after HOST_SYNC_HEAR, unless it `is_last` */
};
struct host_sync_result {
    struct service_call call;
    uint64_t index;          /* of the state that the answer is from */
    struct json_t *json;     /* the answer: a new reference */
    struct flag_text *flags; /* its last member, held; NULL: it has none */
    struct bytes message;    /* the text of an event, up to `flags`; the caller frees it */
    bool is_last;
    struct error error;
    const char *code; /* of the refusal; NULL: that of `error` */
};
/** @param outcome  of the last step, if that was one of the first two */
enum host_sync_step host_sync_advance(struct host_sync *self, const struct outcome *outcome,
                                      struct host_sync_result *out);

/* The same for a host's second stream, by node/fleet/stops.c. After a push, an answer is empty, and only ends the stream. */
struct host_stops;
extern const struct schema host_stops_schema, host_stops_shape;
void host_stops_begin(struct host_stops *self, const struct host_sync_desk *desk, uint64_t wait_ms);
enum host_sync_step host_stops_advance(struct host_stops *self, const struct outcome *outcome,
                                       struct host_sync_result *out);

/** Runs `news` on the loop thread after each applied group, and after a state transfer, with the seq of the
 * newest audit record. It must not block. One subscriber at a time; NULL ends it. Only where no group is
 * being applied: on the loop thread, or while its loop doesn't run. */
typedef void service_news_fn(void *context, uint64_t audit_seq);
void service_subscribe(struct service *self, service_news_fn *news, void *context);

/** A view of what is applied here; ERROR_UNAVAILABLE while a state transfer switches stores or the node is
 * not in a cluster. */
enum error_code service_view(struct service *self, struct view **out, struct error *error) MUST_USE;
/** The same, also of a state that differs from the majority's. Only for what must work at any node: checking who asks for its
 * status, and activating a kill switch locally. */
enum error_code service_view_doubted(struct service *self, struct view **out, struct error *error) MUST_USE;
void service_view_close(struct service *self, struct view *view);

#define HOST_CONTACTS_MAX 2000u  /* in one SERVICE_EXCHANGE; with more there is another */
#define HOSTS_HEARD_MAX   10000u /* in one SERVICE_HEARD; with more there is another */

/** Operations: what takes more than one command. JSON in, JSON out. They are forwarded whole to the leader. */
enum service_act {
    /** POST /v1/ha/failover {reason, target_node?, rollback?}. `rollback` is true when it came by
     * rollback execute, so that a rollback.executed is left. HTTP takes it from other nodes only. */
    SERVICE_FAILOVER,
    SERVICE_MEMBER_JOIN,   /* POST /v1/ha/members: the fields of member.add, checked against its schema */
    SERVICE_MEMBER_ROLE,   /* PATCH /v1/ha/members/{member} {member, role, reason, force?, dry_run?} */
    SERVICE_MEMBER_REMOVE, /* DELETE /v1/ha/members/{member} {member, reason, replacement?, force?, dry_run?} */
    SERVICE_RECOVER,       /* POST /v1/ha/split-brain/recover {strategy, reason, force?, node?} */
    SERVICE_RECONCILE,     /* the same with the strategy manual-reconcile: on this node, whoever leads */
    SERVICE_REJOIN,      /* POST /v1/internal/rejoin {cluster_id, generation, node_id, urls}: on this node */
    SERVICE_SPLIT_BRAIN, /* {commit}: asks every known node what it says of itself; on this node */
    SERVICE_BACKUP_CREATE,   /* POST /v1/ha/backups {reason?} */
    SERVICE_BACKUP_VERIFY,   /* POST /v1/ha/backups/{backup_id}/verify {backup_id} */
    SERVICE_BACKUP_RESTORE,  /* POST /v1/ha/backups/{backup_id}/restore {backup_id, reason, new_cluster?} */
    SERVICE_BACKUP_DOWNLOAD, /* /v1/ha/downloads: see node/backup/downloads.h; on this node */
    SERVICE_ACTIVATE,        /* POST /v1/ha/activate {reason}: a copy is the cluster now */
    SERVICE_REHEARSAL,       /* POST /v1/ha/migration/rehearsal {} */
    SERVICE_RENEW,           /* POST /v1/authority {reason} */
    SERVICE_OFFER,           /* POST /v1/internal/authority {authority}: on this node */
    SERVICE_DRILL,           /* POST /v1/ha/drills */
    SERVICE_DRILL_LIVE,      /* {drill_id, asks_witness}; on this node */
    SERVICE_ROLL_CALL,       /* {}; on this node */
    SERVICE_TEST_REACH,      /* {test_switch, hosts}; on this node */
    SERVICE_SAMPLE,          /* POST /v1/rollouts/{plan_id}/samples: on this node */
    SERVICE_READINGS,        /* POST /v1/internal/samples {readings}: on this node */
    SERVICE_EXCHANGE,        /* POST /v1/internal/pulses {contacts}: on this node */
    SERVICE_ASK_HOSTS,       /* see node/fleet/questions.h; on this node */
    SERVICE_REACH,           /* {}: how many hosts have all flags; on this node */
    SERVICE_ASK_REACH,       /* see node/fleet/reach_question.h; on this node */
    SERVICE_HEARD,           /* POST /v1/internal/heard {node_id, hosts}: on this node */
    SERVICE_SCRUB_REPORT,    /* POST /v1/internal/scrub: on this node */
    SERVICE_ALERT_TEST,      /* POST /v1/alerts/targets/{name}/test {name} */
    SERVICE_PROMETHEUS,      /* POST /v1/prometheus/trial {errors, requests, host_label} */
    SERVICE_ALERT_HOOK,      /* POST /v1/hooks/alertmanager */
    /** {name, url, doubted} -> {keys, discovery: the issuer's endpoints and the scopes to ask for, fresh: just fetched,
     * pause_s: until a doubt leads to a fetch again}; on this node */
    SERVICE_ISSUER_KEYS,
    /** {name, url, access_token} -> the person's claims, or {name, url, form} -> the tokens for a code; on this node,
     * after the keys */
    SERVICE_ISSUER_ASK,
    SERVICE_ACT_COUNT
};
struct act_answer {
    uint32_t status; /* HTTP */
    struct json_t
        *json; /* object: the answer, or problem+json members {code, detail}; borrowed until `done` returns */
};
typedef void service_act_fn(void *context, const struct act_answer *answer);
enum error_code service_act(struct service *self, enum service_act kind, const struct json_t *body,
                            const struct command_origin *origin, uint64_t deadline_ms, bool forwarded,
                            service_act_fn *done, void *context, struct error *error) MUST_USE;

/** How the changes that were asked of this node ended, its own and those that other nodes sent on. */
enum service_change_end {
    CHANGE_APPLIED,
    CHANGE_REFUSED,     /* committed, and refused by the state: wrong phase, unknown plan */
    CHANGE_REPEATED,    /* done before under the same request id */
    CHANGE_UNKNOWN,     /* no answer in time; it may be in a log */
    CHANGE_UNAVAILABLE, /* no leader in time; nothing happened */
    CHANGE_BUSY,        /* a full queue or disk; nothing happened */
    CHANGE_FAILED,      /* anything else; nothing happened */
    CHANGE_END_COUNT
};

/** What the loop has counted since the start; for metrics. */
struct service_counts {
    uint64_t changes[CHANGE_END_COUNT];
    uint32_t changes_waiting, mailbox_waiting;
    uint32_t split_brain_findings;         /* of this node's last search of its own */
    uint64_t alerts_truncated;             /* that Alertmanager has left out of what it told */
    struct histogram turn_us;              /* of the loop */
    uint64_t turn_us_max, turn_own_us_max; /* the second without what it waited for a processor */
    struct histogram apply_us;             /* of a group */
    struct consensus_traffic traffic[NODES_MAX];
    uint32_t traffic_count;
};

/** What holds for a copy of a cluster. */
#define SERVICE_COPY                                                                                         \
    "this cluster is a copy to look at, and acts on nobody: no alerts, no monitors, nothing for hosts, no "  \
    "other nodes. If it "                                                                                    \
    "is the cluster now: autonomy backup activate --reason REASON"

/** Whether clients should trust this node's state. Health checks, hosts, flag streams and `attention` all go by this. */
enum node_freshness {
    NODE_CURRENT,
    NODE_STALE,      /* see consensus/freshness.h; perhaps no node is current */
    NODE_LEFT_BEHIND /* stale, and it knows of a node that is current */
};

/** What is wrong with the data of one node, the worst last. */
enum state_trouble {
    TROUBLE_NONE,
    TROUBLE_REPAIRING,    /* its state, its log or an archive is damaged */
    TROUBLE_DIFFERS,      /* from a majority; its state is being replaced */
    TROUBLE_DISPUTED,     /* its state differs from another, and none has a majority */
    TROUBLE_BEYOND_REPAIR /* without a person */
};
#define TROUBLE_COUNT (TROUBLE_BEYOND_REPAIR + 1)
#define TROUBLE_BYTES 320u
extern const char *const state_trouble_names[TROUBLE_COUNT];

struct node_trouble {
    uint64_t node_id;
    enum state_trouble kind;
    char why[TROUBLE_BYTES];
};

/** What node/scrub has found. */
struct scrub_status {
    struct scrub_comparisons {
        uint64_t agreed, differed, disputed; /* since the start */
        uint64_t agreed_ms, agreed_index;    /* of the last that agreed; wall, 0: none */
    } comparisons;
    uint64_t passed_ms, pass_bytes; /* of the last pass, also before the start; wall, 0: none */
    uint64_t every_ms;              /* as configured; 0: no passes */
    bool is_comparing, is_passing;
    struct node_trouble own, others[NODES_MAX];
    uint32_t other_count;
};

/** This node's view of itself and of the cluster, as the loop last published it (at most 100 ms old, at once
 * on a change). */
#define CONVERSION_NEEDED     "this node's data is from an older release, and has yet to be converted"
#define CONVERSION_TEXT_BYTES 512u

struct service_status {
    struct consensus_status consensus;
    char name[NAME_BYTES_MAX + 1];        /* of this node */
    char leader_name[NAME_BYTES_MAX + 1]; /* "" unknown */
    char leader_url[ADDRESS_BYTES_MAX];
    char leader_acquired_at[32]; /* RFC 3339; "" unknown */
    struct {
        uint64_t node_id;
        uint32_t role; /* on record, which follows the configuration by one entry */
        char name[NAME_BYTES_MAX + 1];
        char url[ADDRESS_BYTES_MAX];
        char browser_url[ADDRESS_BYTES_MAX]; /* "": `url` */
        char version[32];
    } members[NODES_MAX];
    uint32_t member_count;
    struct cluster_label label;
    uint64_t monotonic_ms, wall_ms;       /* when this was taken */
    uint64_t write_lag_ms, replay_lag_ms; /* of the best possible successor; UINT64_MAX: unknown */
    uint32_t
        sync_replica_count;    /* voters other than the leader that are in contact and within the lag bound */
    const char *lag_status;    /* "ok", "warning", "critical" */
    const char *quorum_health; /* "healthy", "degraded", "lost" */
    char quorum_loss_reason[256];            /* who is missing; "" while there is quorum */
    char quorum_warning[512];                /* why it is degraded; "" when it isn't */
    uint64_t last_lost_ms, last_restored_ms; /* wall; 0: never */
    uint64_t detected_loss_count;
    bool write_ready;         /* this node leads and is ready, and may write */
    bool cluster_write_ready; /* a leader is known here, in contact with a quorum as far as this node knows */
    enum node_freshness freshness;
    char stale_reason[256]; /* "" while it is current */
    bool joined;
    bool settled; /* since its start it has once been in contact with a leader, caught up, and in its role */
    uint64_t hang_ms;    /* a loop or a write to the disk that takes this long hangs; 0: nobody has said */
    char founding[17];   /* its id as hex while it is about to make a new cluster; "": it isn't */
    const char *fenced;  /* why it takes part in nothing more, though it has a cluster; "": it may. Lives as
                            long as the service; NULL: "" */
    bool copy;           /* of another cluster, to be looked at: see SERVICE_COPY */
    const char *removed; /* why it has no cluster any more though it was in one, and how it comes back; "": it
                            wasn't removed, as far as it knows. Lives for ever; NULL: "" */
    const char *unconfirmed_move; /* what to do while `consensus.is_apart`; else "". Lives for ever */
    char conversion[CONVERSION_TEXT_BYTES]; /* for whom a retired state waits, and what to do; else "" */
    bool stopping;
    uint8_t digest[DIGEST_BYTES]; /* at `digest_index` */
    uint64_t digest_index;
    uint64_t mirror_seq; /* audit records in this node's mirror folder */
    bool mirror_failed;
    char mirror_damage[256]; /* what was missing of it when the node started; "": nothing */
    uint64_t prune_waiting;  /* expired audit records that this node, as leader, isn't pruning */
    char prune_wait[320];    /* why; "": nothing waits */
    uint64_t audit_seq;      /* audit records in the state */
    uint64_t break_glass;    /* roles that somebody took for a while, and nobody else has looked at yet */
    uint64_t active_switches;
    uint64_t tally[TALLY_COUNT];    /* of plans and hosts */
    uint32_t alert_targets_failing; /* that don't take what this node sends them, while it leads */
    uint64_t transfer_bytes;        /* of other nodes' states, received since the start */
    uint64_t backup_newest_ms;      /* wall; 0: there is no backup */
    bool is_backup_overdue;
    uint64_t backup_every_ms; /* as configured; 0: no schedule */
    uint64_t drill_every_ms;  /* likewise */
    bool is_in_drill;
    uint64_t started_wall_ms;
    const char *process;  /* made by this start; lives as long as the service */
    const char *data_dir; /* lives as long as the service; NULL: none */
    struct service_counts counts;
    struct scrub_status scrub;
};
void service_status(struct service *self, struct service_status *out);
/** Does the published status lack something that this node has applied or answered? */
bool service_status_is_outdated(struct service *self);
/** Makes the next service_status() include all that this node has applied or answered. If something is missing, this blocks for a
 * turn of the loop; if the loop hangs, until the status says so. Call it in a lane, never on the loop thread. */
void service_update_status(struct service *self);
/** Starts background work that no log entry announces, such as spreading a kill switch that was activated without a quorum. */
void service_wake(struct service *self);
/** What this node can tell against others, of the same moment as the status. */
void service_witness(struct service *self, struct detect_witness *out);
/** Has this state all that was committed when the node started? Without a leader nobody can say, and after some seconds
 * the answer is yes: then it is the best there is. */
bool service_caught_up(struct service *self);
uint64_t service_now_ms(struct service *self); /* monotonic, for deadlines */
uint64_t service_wall_ms(struct service *self);
/** The state's time, which passes also while nothing is committed. */
uint64_t service_state_time_ms(struct service *self);
/** The date for a new request id. The time above is far behind while the last applied entry is old, as after a start; this one
 * never is. @return REQUEST_DATE_UNKNOWN_MS until this node has heard the time from a leader */
uint64_t service_request_date_ms(struct service *self);

/* Checkpoints for state transfer: made on a worker, read by HTTP threads as files, deleted when unread for a
 * minute. */
/** @param again  id of one that is to be gone on with; NULL, or it isn't there any more: a new one */
enum error_code service_checkpoint(struct service *self, const char *again, service_act_fn *done,
                                   void *context, struct error *error) MUST_USE;
/** Absolute path of one file of a checkpoint, checked against its manifest's names. */
enum error_code service_checkpoint_file(struct service *self, const char *checkpoint_id, const char *file,
                                        struct bytes *path, struct error *error) MUST_USE;

/* For logs and support bundles. */
const char *service_version(void); /* "0.8.0" */
const char *service_commit(void);  /* build identity; "unknown" outside a checkout */
/** The effective configuration as JSON, secrets replaced by "(redacted)". New reference. */
struct json_t *service_configuration(struct service *self);
