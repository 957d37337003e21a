/* What the files behind consensus.h share: consensus.c (life and inputs), drive.c (what follows from them),
 * apply.c, handover.c, membership.c, snapshot.c, invariants.c.
 *
 * The pattern: an input (a frame, a synced write, the timer, the end of a turn) gives the engine one event at
 * most; then consensus_drive() does all that now follows, until nothing is left. So there is never a step
 * inside a step, and callbacks into other folders run outside of any step. Calls of consensus.h from such
 * callbacks only leave wishes for consensus_drive(). */
#pragma once

#include "base/arena.h"
#include "base/link.h"
#include "base/process/worker.h"
#include "consensus/call.h"
#include "consensus/confirm.h"
#include "consensus/consensus.h"
#include "consensus/contact.h"
#include "consensus/engine.h"
#include "consensus/freshness.h"
#include "consensus/log.h"
#include "consensus/proposal.h"
#include "consensus/steady.h"
#include "consensus/wall.h"
#include "consensus/wire.h"

/** What may be submitted and not committed before the next group waits: it bounds what one slow disk can pile
 * up. */
#define DRIVE_UNCOMMITTED_ENTRIES_MAX (8u * GROUP_COMMANDS_MAX)
#define DRIVE_UNCOMMITTED_BYTES_MAX   (16u * GROUP_BYTES_MAX)
/** How often a full disk and the mark are looked at. */
#define DRIVE_SPACE_MS                200u
#define DRIVE_MARK_MS                 500u
/** On a slow disk the mark is written once in the time of so many syncs, since entries wait behind it. */
#define DRIVE_MARK_SYNCS              8u
#define PULSE_MS                      500u
/** A disk is nearly full with less than so many times the reserve free. */
#define PULSE_LOW_SPACE_RESERVES      8u
/** How often connections of removed nodes are looked for. */
#define DRIVE_DISMISS_MS              200u
/** A leader whose own disk takes nothing for so many election timeouts hands over: it can't apply what others
 * commit (R2). */
#define DRIVE_STALL_TIMEOUTS          3u
/** A leader whose disk has been full for so many hands over when a majority of the voters has space; else it
 * refuses writes. */
#define DRIVE_FULL_TIMEOUTS           3u
/** Again after the store was busy or full. */
#define DRIVE_BUSY_MS                 5u
#define DRIVE_FULL_MS                 500u
/** Waited for so long in all, half a minute, while the disk has space: it won't by itself any more. Summed
 * up, not timed: a node that was frozen has waited for nothing. */
#define DRIVE_REFUSED_MS              25000u
/** Again after a damaged store couldn't take an entry: only one read may have failed. */
#define DRIVE_HALTED_MS               2000u
/** Submitted proposals of a lost leadership wait so many election timeouts for their fate. */
#define DRIVE_STRAY_TIMEOUTS          4u
/** Readers wait so many election timeouts for a majority. */
#define DRIVE_READ_TIMEOUTS           4u

typedef void transfer_done_fn(void *context, uint64_t new_leader, uint64_t new_term,
                              const struct error *error);

/* handover.c */
struct handover {
    enum { HANDOVER_NONE, HANDOVER_CATCH_UP, HANDOVER_SENT, HANDOVER_AWAIT } phase;
    uint64_t successor, term; /* of our leadership */
    uint64_t deadline_ms;
    transfer_done_fn *done;
    void *context;
};

/* call.c */
struct calls {
    struct link made, served; /* unanswered, the oldest first */
    uint64_t number;          /* of the last one made */
    uint64_t check_ms;        /* none that was made is due for a check before */
    consensus_serve_fn *serve;
    void *context;
};

/* placement.c */
struct placement {
    uint64_t term;
    uint64_t better_since_ms, faster_since_ms; /* since when there has been such a voter, without a break */
    uint64_t faster_id;
};

/* membership.c */
struct change {
    enum { CHANGE_NONE, CHANGE_WANTED, CHANGE_HOLDS, CHANGE_SUBMITTED } phase;
    struct configuration configuration; /* after the change */
    uint64_t index, term, deadline_ms;
    consensus_done_fn *done;
    void *context;
};

/* snapshot.c */
struct snapshots {
    struct worker_job job; /* the flush under way */
    struct consensus *consensus;
    bool flushing;
    uint64_t again_ms; /* no snapshot of our own before; one that the engine refuses holds up no fetch */
    enum error_code flush_code;
    struct error flush_error;
    struct log_snapshot taken; /* what the flush makes durable */
    uint64_t installs, installs_at_flush;
    uint64_t fetches;
    uint64_t retry_ms; /* no fetch before */
    bool fetching;     /* machine.fetch runs */
    bool fetched;      /* a checkpoint waits for a leader to be installed from */
    bool is_shortcut;  /* the last fetch only saves replaying the log */
    bool state_lost;
    bool replacing, diverged; /* see consensus_replace_state() */
    bool retired;             /* see consensus_fetch_state() */
    bool catching_up;         /* the fetched store gets the entries that the present one has applied */
    uint32_t replace_failures;
    uint64_t replace_ms; /* no fetch of a replacement before */
    bool install_waits;  /* for the end of the group that is being applied: no other begins */
    uint64_t number;     /* of the state folder */
    char folder[32];     /* being fetched */
    uint64_t wanted;     /* index_min of the fetch */
    struct machine_state state;
    uint64_t held_index, held_until_ms; /* a follower fetches a state from there on, or did so until lately */
};

/* apply.c: the group that the machine applies, the worker's until its end is told */
struct applying {
    struct worker_job job;
    struct consensus *consensus;
    bool busy;
    uint64_t began_ms;
    const struct entry *entries;
    uint32_t count;
    enum error_code code;
    struct error error;
    bool has_room; /* more could be written, whatever the store says */
};

/* repair.c */
struct repair {
    struct worker_job job; /* a read of the log */
    struct consensus *consensus;
    bool checking;
    uint64_t next, bytes;
    struct error error;
    consensus_checked_fn *done;
    void *context;
    bool wanted;             /* see consensus_repair_log() */
    uint64_t snapshot_index; /* that a snapshot must reach first */
    uint64_t again_ms;       /* no attempt before */
    uint64_t resign_ms; /* when a leader that can't apply steps down; 0: it hasn't tried to hand over yet */
    uint64_t stand_until_ms; /* a node with a retired state may campaign until then */
};

struct apply_load { /* what was applied lately */
    uint64_t since_ms, entries;
};

struct consensus {
    struct consensus_options options;
    char *folder, *listen_address, *advertise_address;
    struct wire_identity identity;
    struct consensus_fault fault;
    struct worker *log_worker, *state_worker, *apply_worker;
    struct log *log;
    struct wire *wire; /* NULL while `is_apart` */
    struct engine *engine;
    bool is_apart;
    bool started, closing, failed, driving, drive_again;
    struct error failure;
    bool failure_told;
    struct wall wall;
    struct steady steady;
    uint64_t
        replay_index; /* known to be committed at the start: before it is applied, the state is an old one */
    bool clock_begun;
    uint64_t clock_told_ms;
    struct engine_state seen;    /* at the last look; its configuration is the engine's */
    uint64_t seen_configuration; /* index of what the wire and `contact` know */
    uint64_t applied_index, applied_term;
    uint64_t elected_index, elected_term; /* our own leader-elected command; term 0: none submitted */
    uint64_t ready_term;                  /* it was applied in this term (R8) */
    uint64_t leader_ready_term;           /* likewise, whoever leads */
    uint64_t elections, groups_total;
    struct histogram group_entries;
    uint64_t armed_ms;
    bool work_left; /* more to apply or to submit in the next turn */
    bool in_turn;   /* not inside a worker's `done`: may wait for the log's worker */
    uint32_t told;  /* as of the last on_change */
    uint64_t told_configuration;
    uint64_t apply_retry_ms, space_ms, mark_ms, dismiss_ms, condition_ms;
    uint32_t fetched_percent;       /* as the owner said last */
    bool told_condition;            /* the leader knows of a fetch */
    uint32_t refused_ms;            /* that the store was waited for while there was space */
    bool store_damaged;             /* as the machine said at the start */
    bool halted;                    /* that store can't take the next entry */
    uint64_t singly_until;          /* entries up to this one are applied one at a time */
    bool store_full;                /* it found no space for what it was given last */
    uint64_t stall_ms, stall_index; /* when all was durable or more became so, and what then was */
    uint64_t stall_told_ms;         /* when a successor was last looked for */
    uint64_t unready_ms;            /* since when it leads without being ready; 0: it doesn't */
    uint64_t mark_index;
    bool disk_full;
    uint64_t full_ms; /* since when, or when a successor was last looked for */
    bool reading;     /* entries to apply are read from the disk */
    struct entry *read_entries;
    uint32_t read_count;
    struct applying applying;
    struct apply_load apply_load;
    uint64_t apply_gathers_ms;  /* until when what is committed waits for more; 0: it doesn't */
    uint64_t announced_index;   /* the commit index that the followers were last sent */
    uint64_t announce_ms;       /* until when a newer one waits for entries to carry it; 0: it doesn't */
    uint64_t next_group_ms;     /* until when proposals may wait for the last group's commit */
    uint64_t prompt_until_ms;   /* see consensus_note_waiting_follower() */
    uint64_t uncommitted_bytes; /* submitted since the last commit, roughly */
    struct span group[GROUP_COMMANDS_MAX];
    struct entry entries[GROUP_COMMANDS_MAX];
    struct bytes copied; /* the data of `entries` */
    struct result results[GROUP_COMMANDS_MAX];
    struct arena arena; /* of the frame being read */
    struct bytes frame; /* being written */
    struct proposals proposals;
    struct confirm confirm;
    struct calls calls;
    struct contact contact;
    struct pulse pulse;        /* this node's own */
    uint32_t unreached_before; /* the members that were out of reach at the last pulse */
    uint64_t pulse_ms;         /* when the next is due */
    struct engine_timing timing;
    struct freshness freshness;
    struct placement placement;
    struct handover handover;
    struct change change;
    struct snapshots snapshots;
    struct repair repair;
    uint64_t checks;
};

static inline bool rule_on(const struct consensus *self, enum consensus_rule rule)
{
    return (self->options.rules_off & (uint32_t)rule) == 0;
}

uint64_t consensus_now(const struct consensus *self);

/** Such a node could not take office, so it doesn't campaign. */
static inline bool consensus_cannot_apply(const struct consensus *self)
{
    return self->snapshots.state_lost || self->halted;
}

/** The engine's timer makes a leader send heartbeats, and any other node campaign. */
static inline bool consensus_runs_timer(const struct consensus *self)
{
    const bool may_stand = !consensus_cannot_apply(self) || consensus_now(self) < self->repair.stand_until_ms;

    return self->seen.role == CONSENSUS_LEADER || (may_stand && !self->is_apart);
}

/** How long to wait for something that takes a message and a write on other nodes. Two writes may be ahead of that one. */
static inline uint64_t consensus_patience_ms(const struct consensus *self)
{
    return self->timing.timeout_ms + 3ull * self->timing.sync_ms;
}

/* pulse.c */
/** Updates this node's freshness, and sends its pulse when that is due. */
void pulse_progress(struct consensus *self);
void pulse_hear(struct consensus *self, uint64_t from, const struct pulse *pulse);
void pulse_count_bytes(struct consensus *self, uint64_t node_id, size_t bytes);
void pulse_adapt_timing(struct consensus *self);
/** The last pulse of a member, or of this node. @return NULL: there is no recent one */
const struct pulse *pulse_of(const struct consensus *self, uint64_t node_id);
bool pulse_shows_stale(const struct consensus *self, uint64_t node_id);
bool pulse_shows_blocked(const struct consensus *self, uint64_t from_id, uint64_t to_id);
void pulse_describe(const struct consensus *self, struct consensus_member *member);

/* placement.c */
/** On the leader: may this node take over now? */
enum error_code placement_check_successor(const struct consensus *self, uint64_t node_id,
                                          struct error *error) MUST_USE;
/** On the leader: the best voter that may. @return 0: none */
uint64_t placement_choose_successor(const struct consensus *self);
/** Should this node let others stand for election first? */
bool placement_yields(const struct consensus *self);
/** Hands over if another voter has been the better leader for long enough. */
void placement_review(struct consensus *self);

/* call.c */
/** @param seed  random, and another at each start */
void calls_init(struct calls *self, uint64_t seed);
void calls_done(struct calls *self);
void calls_hear(struct consensus *self, const struct message *message);
/** Asks after calls that take long, and ends those whose connection is gone. */
void calls_check(struct consensus *self);

/* clock.c */
/** The machine's wall clock, without its jumps. */
uint64_t consensus_own_wall_ms(struct consensus *self);
/** The voters' wall clock, with ours as it was read last. */
struct contact_time clock_find_time(const struct consensus *self);
/** Does the machine's clock hold? Not before the log is replayed: clock.set may stand in it. */
bool clock_ready(struct consensus *self);
/** The leader says now and then how far the state's time is. */
void clock_tell(struct consensus *self);
void clock_heard(struct consensus *self, const struct message *message);

/* consensus.c */
bool consensus_ready(const struct consensus *self); /* leads, and its own command is applied (R8) */
/** Leads, and its own command is in the log: what follows it there is applied, and acknowledged, after it. */
bool consensus_takes_commands(const struct consensus *self);
/** Was told by its leader to take over, and is being elected. */
bool consensus_takes_over(const struct consensus *self);
/** @return false: it hasn't left, since there is no connection or its queue is full. Raft sends again */
bool consensus_send(struct consensus *self, uint64_t to, struct message *message);
/** Is this id on record as removed? @param context  the consensus */
bool consensus_is_removed(void *context, uint64_t node_id);
/** Says why this node refuses, naming the leader. @return ERROR_NOT_LEADER */
enum error_code consensus_not_leader(const struct consensus *self, struct error *error);
/** The node can't go on. Told to the owner from consensus_drive(). */
void consensus_fatal(struct consensus *self, const struct error *error);
/** Compares what the machine has applied with the log, before the start. */
enum error_code consensus_check_store(struct consensus *self, struct error *error) MUST_USE;

/* drive.c */
void consensus_drive(struct consensus *self);
/** Asks for the timer at the earliest time at which something is due. */
void consensus_arm(struct consensus *self);

/* apply.c */
/** Gives the machine the next group that is committed and durable, unless it has one. */
void apply_committed(struct consensus *self);
uint64_t apply_limit(const struct consensus *self); /* R2 */

/* handover.c */
/** A handover that no client waits for. @param node_id  0: to the best voter */
void handover_try(struct consensus *self, uint64_t node_id);
/** For a leader that has not taken office. Does nothing unless a voter could. */
void handover_pass_on(struct consensus *self);
void handover_progress(struct consensus *self);
/** Hands over when our own disk stands still, for the log or for the state. */
void handover_watch_disk(struct consensus *self);
/** Hands over when this leader is still applying old entries, and another voter has them. */
void handover_watch_replay(struct consensus *self);
/** Hands over when our own disk is full and a majority has space. */
void handover_watch_space(struct consensus *self);
void handover_fail(struct consensus *self, enum error_code code, const char *reason);

/* membership.c */
void membership_progress(struct consensus *self);
void membership_applied(struct consensus *self, const struct entry *entry, const struct result *result);
void membership_fail(struct consensus *self, enum error_code code, const char *reason);

/* snapshot.c */
void snapshot_init(struct consensus *self);
void snapshot_progress(struct consensus *self);
void snapshot_needed(struct consensus *self, const struct message *message);
void snapshot_consider_shortcut(struct consensus *self, const struct message *append);
/** We told a follower that it needs a state of at least this index: the log from there on is kept for it. */
void snapshot_hold(struct consensus *self, uint64_t index);
bool snapshot_may_apply(const struct consensus *self);
uint64_t snapshot_deadline_ms(const struct consensus *self);

/* repair.c */
/** Ends the leadership of a node that can't apply, and repairs the log when that is due. */
void repair_progress(struct consensus *self);
/** Asks the machine whether its store is retired. */
void repair_note_retired(struct consensus *self);
void repair_hear(struct consensus *self, const struct message *message);

/* invariants.c */
void consensus_check(struct consensus *self);
