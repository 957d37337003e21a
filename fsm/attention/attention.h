/* What needs someone, in sentences: the console, `autonomy top` and alerts all take them from here.
 *
 * Apart from notice.c and outage.c, this room only reads. conditions.c is the one table of conditions, ranks and sentences; what only a node knows comes in
 * as struct attention_cluster. All times are by the wall clock. */
#pragma once

#include <stdint.h>

#include "base/limits.h"
#include "fsm/view.h"

struct audit_record;
struct host_answers;
struct json_t;
struct switch_local;

#define ATTENTION_ROWS_MAX 200u /* of one answer; the others are counted */

enum attention_rank { RANK_HARM, RANK_WAITS, RANK_HELD, RANK_COUNT, RANK_NONE = RANK_COUNT };
extern const char *const attention_rank_names[RANK_COUNT];

/** The time of a reading, and how long what it says stays true while the state doesn't change. */
struct attention_time {
    uint64_t now_ms;
    uint64_t holds_until_ms; /* begin with UINT64_MAX: the reading lowers it */
};

struct attention_node {
    const char *name;
    bool votes, reachable;
    bool is_stale, is_crowded, is_disk_full, is_disk_low;
    uint32_t bit, blocked;           /* `blocked` has the bits of the nodes whose API it can't call */
    uint32_t unreached;              /* and this, of those that its Raft connections don't reach */
    int64_t clock_off_ms;            /* 0: its clock is right, or near enough */
    uint64_t certificate_end_ms;     /* 0: that is far off */
    uint64_t crowding_archive_bytes; /* that it has to keep; 0: they leave enough room */
    const char *odd_setting;         /* that must be equal on all nodes; NULL: none differs */
    uint64_t sync_ms, commit_ms;     /* of a write to its log; of a change, if it led */
    uint64_t away_ms;                /* since when it isn't reachable, at the latest */
};

/** Damage of a node's data, or a difference between states, as that node has reported it. */
struct attention_damage {
    const char *name, *why;
    enum { DAMAGE_REPAIRING, DAMAGE_DIFFERS, DAMAGE_DISPUTED, DAMAGE_BEYOND_REPAIR } kind;
};

/** The cluster as the node that answers sees it. */
struct attention_cluster {
    const char *name; /* of this node */
    struct attention_node nodes[NODES_MAX];
    uint32_t node_count, damage_count;
    struct attention_damage damages[NODES_MAX + 1];
    const char *outside; /* why this node takes no part any more; NULL: it does */
    bool has_majority, has_leader, takes_changes;
    uint64_t lost_ms;                           /* when it lost the majority; 0: not known */
    uint64_t leader_ms;                         /* when the leader took office; 0: not known */
    bool is_behind;                             /* this node's state may lack what is committed */
    bool is_cut_off;                            /* it has no majority, but the other nodes have */
    struct attention_node leader, faster_voter; /* without a name: unknown; none is much faster */
    bool is_copy, disk_full, clocks_disagree, is_backup_overdue;
    bool needs_every_voter;                /* of those that still work */
    uint64_t drill_every_ms;               /* drills.every */
    const struct switch_local *local_acts; /* that hold at this node, and aren't on record */
    uint32_t local_act_count, stranger_count;
    const char *missing_archives; /* at this node: "web 1, web 2" */
    uint64_t missing_archive_count;
    const char **strangers; /* hosts that this node refuses, and that the cluster has never known */
};

/* --- attention_view.c --- */

/** What one walk over the state has found. Its size doesn't depend on the fleet. */
struct attention_survey;
enum error_code attention_survey_new(struct view *view, struct attention_time *time,
                                     struct attention_survey **out, struct error *error) MUST_USE;
void attention_survey_free(struct attention_survey *self);
/** The answer of GET /v1/attention. It walks nothing. @return a new reference */
struct json_t *attention_json(const struct attention_survey *survey, const struct attention_cluster *cluster,
                              uint64_t now_ms);
/** What is so now of the plan or the kill switch that a record is about: "web 2 is paused on 3 hosts. ann: lunch."
 * @return NULL: it is about neither, or that can't be read */
const char *attention_sentence(struct view *view, const struct audit_record *record, uint64_t now_ms,
                               struct arena *arena);

/* --- artifacts_view.c --- */

/** A page of artifacts by name; it looks at all hosts. */
enum error_code view_artifacts(struct view *view, const struct page *page, struct attention_time *time,
                               struct json_t **out, struct error *error) MUST_USE;

/* --- release_view.c --- */

/** Adds subject, rank, text, detail, since, undo and failures to a plan as view_plan() shows it. Errors latch.
 * @param answers  to a wait's question (confirmation.h); may be NULL */
void attention_describe_plan(struct view *view, uint64_t now_ms, const struct host_answers *answers,
                             struct json_t *shown);

/* --- restart_summary_view.c --- */

/** Adds its sentence and the next steps to a restart as view_restart() shows it. Errors latch. */
void attention_describe_restart(struct view *view, struct json_t *shown);

extern const struct schema attention_shape, artifact_page_shape, plan_failure_shape;
