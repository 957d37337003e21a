/* What the files of the plan machine share. Others include fsm/rollout/record/plan.h. */
#pragma once

#include "fsm/apply.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/view.h"

/* --- plan_store.c: keys, loading, saving --- */

struct store_key plan_key(const char *plan_id);
struct store_key plan_phase_key(enum plan_phase phase, const char *plan_id);
struct store_key plan_node_key(const char *plan_id, const char *node_id); /* node_id "": the prefix of all */
/** Nodes that a rollback has to bring back, by stage; node_id "": the prefix of a stage's. */
struct store_key plan_exposed_key(const char *plan_id, uint64_t stage, const char *node_id);
/** The nodes of a plan by state and stage: what is listed by state, fails at a deadline, or is named in a
 * record. node_id "": the prefix of a stage's. */
struct store_key plan_state_key(const char *plan_id, uint32_t state, uint64_t stage, const char *node_id);
struct store_key plan_state_prefix(const char *plan_id, uint32_t state);
struct store_key plan_due_key(uint64_t due_ms, const char *plan_id);
struct store_key plan_start_key(uint64_t start_ms, const char *plan_id);
struct store_key plan_unmoved_key(bool recorded, uint64_t filed_ms, const char *plan_id);
/** Takes a due, start or unmoved key apart; `plan_id` is in the arena. */
void plan_time_key_read(struct span key, size_t head, struct arena *arena, uint64_t *time_ms,
                        const char **plan_id);

/** A view gets all times by the wall clock, a command those of the state. */
bool plan_read(struct reader reader, const char *plan_id, struct arena *arena, struct plan *out);
/** The same without what its gates depend on beside itself. */
bool plan_read_alone(struct reader reader, const char *plan_id, struct arena *arena, struct plan *out);
/** The same of a value met in a scan. */
bool plan_unpack(struct reader reader, struct span value, struct arena *arena, struct plan *out);
/** @return false after apply_refuse(RESULT_PLAN_NOT_FOUND) */
bool plan_load(struct apply *apply, const char *plan_id, struct plan *out);
/** Writes the plan and moves its index keys; sets due_ms and unmoved. */
void plan_save(struct apply *apply, struct plan *plan);
/** Takes the plan out of the numbers in fsm/tally.h, as it is stored. */
void plan_uncount(struct apply *apply, const struct plan *plan);
/** Which of the invariants at the head of plan.h doesn't hold, by its number; NULL: all do. */
const char *plan_unsound(const struct plan *plan);
void plan_check(const struct plan *plan);
bool plan_node_read(struct reader reader, const struct plan *plan, const char *node_id, struct arena *arena,
                    struct plan_node *out);
/** Its state alone, without its plan. @return false: the plan doesn't have the node */
bool plan_node_state(struct apply *apply, const char *plan_id, const char *node_id, uint32_t *out);
/** The same of a value met in a scan. */
bool plan_node_unpack(struct reader reader, const struct plan *plan, struct span value, struct arena *arena,
                      struct plan_node *out);
#define PLAN_ARENA_BYTES (8u * 1024u * 1024u) /* one plan unpacked, and what its transitions record */
/** Calls `act` with another plan, which it loads into memory of its own and saves afterwards. */
typedef void plan_act(struct apply *apply, struct plan *plan, void *context);
void plan_with(struct apply *apply, const char *plan_id, plan_act *act, void *context);
/** The names at the ends of the index keys first <= key < limit, behind `head` bytes.
 * @param out  room for `count_max`; the names are in the arena
 * @return how many */
uint32_t plan_node_ids(struct apply *apply, const struct store_key *first, const struct store_key *limit,
                       size_t head, struct arena *arena, uint32_t count_max, const char **out);
/** Whether its stage is one of the plan's, or none. */
bool plan_node_fits(const struct plan *plan, const struct plan_node *node);
void plan_node_save(struct apply *apply, const struct plan *plan, struct plan_node *node);

/* --- plan_errand.c --- */

struct plan_errand;
typedef void plan_errand_act(struct apply *apply, struct plan *plan, const struct plan_errand *errand);
/** Something that happens to a plan because of a node. */
struct plan_errand {
    plan_errand_act *act;
    const char *plan_id, *node_id;
    const struct plan_node *from; /* the node as the plan has it that it comes from; NULL: read it there, */
    const char *from_id;          /* which is this one */
    uint32_t end;                 /* of a host's offer: enum host_end */
};
struct errand;
struct plan_errands {
    struct arena arena;
    struct errand *first, **last;
    struct settler *settlers, **last_settler; /* plan_settle.c */
    size_t settler_count;
};
/** Does the errand at once, or with the others of its plan. `plan_id` and its texts are copied. */
void plan_send(struct apply *apply, const char *plan_id, const struct plan_errand *errand);
/** Takes from an entry's budget what was done for one node or host. Since level 3 what was written for it counts,
 * too: `before` is what store_entry_bytes() said. */
void plan_spend(const struct apply *apply, uint32_t cost, size_t before, uint32_t *budget);

/* --- plan_settle.c: hosts to which something has happened. Since level 3 --- */

struct settler;
/** The host will be compared for this artifact, or for all that may concern it when it is NULL. */
void plan_settle_ask(struct plan_errands *all, const char *host_id, const char *artifact);
/** They are; those for whom the entry's budget doesn't reach wait for ticks. */
void plan_settle_all(struct apply *apply, struct plan_errands *all);
/** Sends hosts that waited to the artifacts that may concern them. */
void plan_settle_spread(struct apply *apply, const char **hosts, size_t count, uint32_t *budget);

/* --- plan_reach.c: which artifacts may concern a host. Since level 3 --- */

struct host;
typedef void plan_reach_fn(void *context, const char *artifact);
/** The plan has started: hosts that may be in its stages will find its artifact. */
void plan_reach_file(struct apply *apply, const struct plan *plan);
/** An artifact may be visited more than once, or in vain. */
void plan_reach_find(struct reader reader, const struct host *host, plan_reach_fn *visit, void *context);

/* --- plan_lineup.c: all plans of an artifact at once, and the hosts that follow them. Since level 3 --- */

/** Loads the artifact's started plans. While they are open, plan_with() uses them. */
struct lineup *plan_lineup_open(struct apply *apply, const char *artifact);
/** The caller may change the plan. @return NULL: it isn't among them, or `self` is NULL */
struct plan *plan_lineup_find(struct lineup *self, const char *plan_id);
/** Loading the plans is work, too: an entry that goes from artifact to artifact counts them. */
void plan_lineup_spend(const struct apply *apply, const struct lineup *self, uint32_t *budget);
const char *plan_lineup_artifact(const struct lineup *self);
struct plan *plan_lineup_plans(struct lineup *self, uint32_t *count);
/** When the level was raised, if hosts are compared for the first time since; else 0. */
uint64_t plan_lineup_raised_ms(const struct lineup *self);
/** May a plan have something for the host? If it has none on record either, comparing it changes nothing. */
bool plan_lineup_concerns(const struct lineup *self, const struct host *host);
/** Compares what the host runs with what it should run, and puts its offer and its seats right: plan_follow.c */
void plan_lineup_settle(struct apply *apply, struct lineup *lineup, const char *host_id);
/** The same with memory of its own, as work of an entry that has a budget. */
void plan_lineup_settle_for(struct apply *apply, struct lineup *lineup, const char *host_id,
                            uint32_t *budget);
/** Hosts will find the artifact, by each of its plans. */
void plan_lineup_file(struct apply *apply, const struct lineup *self);
/** Promotes stages whose gates pass, and saves the plans that have changed. */
void plan_lineup_close(struct apply *apply, struct lineup *self);
/** The first thing that happens to plans and hosts at level 3. */
void plan_take_over(struct apply *apply);
/** The moment of a plan's change: later than all before it, also in the same millisecond. */
uint64_t plan_moment(struct apply *apply);

/* --- plan_round.c: which hosts are still to be compared. Since level 3 --- */

/** All of them, for this artifact. */
void plan_round_begin(struct apply *apply, const char *artifact);
/** The same after the level was raised, at this moment. */
void plan_round_begin_raised(struct apply *apply, const char *artifact, uint64_t raised_ms);
/** When the level was raised, if the artifact's round is the first one since; else 0. */
uint64_t plan_round_raised_ms(struct apply *apply, const char *artifact);
/** These hosts. @param artifact  NULL: they have yet to find those that may concern them */
void plan_round_join(struct apply *apply, const char *artifact, const char **hosts, size_t count);
bool plan_round_has_lists(struct apply *apply, const char *artifact);
void plan_rounds_run(struct apply *apply, uint32_t *budget);
/** Are hosts still to be compared for the artifact? Its gates judge nothing until they are. */
bool plan_round_waits(struct reader reader, const char *artifact);
bool plan_rounds_wait(struct view *view);

/* --- plan_gate.c: gates, without a store --- */

#define GATE_DETAIL_BYTES 384u
/** @param detail  what a person wants to know; may be NULL */
bool gate_passed(const struct plan *plan, const struct plan_stage *stage, const struct plan_gate *gate,
                 uint64_t now_ms, char detail[GATE_DETAIL_BYTES]);
bool stage_passed(const struct plan *plan, const struct plan_stage *stage, uint64_t now_ms);
/** Can the open stage be left behind now? */
bool plan_stage_done(const struct plan *plan, uint64_t now_ms);
/** Are the open stage's hosts known, so that soaks, monitors and gates tell something? While there is no host at all,
 * nobody waits for any. */
bool plan_hosts_known(const struct plan *plan);
/** Until when it waits as planned (start_at, a soak), or when it last moved: the later of the two. */
uint64_t plan_planned_until_ms(const struct plan *plan);
/** Since when it stands still: the same, which may lie ahead; at level 1, its last move. */
uint64_t plan_still_since_ms(const struct plan *plan);
const struct plan_gate *stage_gate(const struct plan_stage *stage,
                                   enum gate_kind kind);                 /* NULL: it has none */
uint64_t stage_open_ms(const struct plan_stage *stage, uint64_t now_ms); /* on its soak clock */
/** When the soak ends if nothing stops its clock; 0: no soak, over already, or the clock stands. */
uint64_t stage_soak_end_ms(const struct plan_stage *stage, uint64_t now_ms);
/** The hosts that a rollback waits for, in a sentence. @param to  their destination; NULL: unknown */
void plan_say_who_owes(const struct plan *plan, const char *to, char *out, size_t out_bytes);
/** What holds the plan up, in a sentence. For a rollback, use destinations_stuck_reason(). */
void plan_waits_for(const struct plan *plan, uint64_t now_ms, char *out, size_t out_bytes);

/* --- plan_stage.c: opening, promoting, ending --- */

/** One node's record: its report was one command. Who reads many clears the arena in between. */
#define NODE_ARENA_BYTES (512u * 1024u)

#define PLAN_STAGE_UNKNOWN SIZE_MAX
size_t plan_stage_find(const struct plan *plan, const char *stage_id);
const char *plan_current_stage_id(const struct plan *plan); /* NULL before the first opened */
struct plan_counts *plan_counts_of(struct plan *plan, uint64_t stage);
uint64_t plan_sum(const struct plan *plan, enum node_state state);
uint64_t plan_exposed(const struct plan *plan);

/** Takes the plan to the phase that the table gives; the event must be allowed. Stops or starts the open
 * stage's clock. */
void plan_enter(struct apply *apply, struct plan *plan, enum plan_event event);
/** Notes that an operator, a stage or an activation moved the plan: a stall ends. */
void plan_move(const struct apply *apply, struct plan *plan);
/** The open stage's hosts are known from now on, if all of it is: its soak begins. */
void plan_stage_begin(const struct apply *apply, struct plan *plan);
void plan_open_first(struct apply *apply, struct plan *plan);
/** Promotes as long as all gates of the open stage pass; completes after the last. @return promoted how many
 */
uint32_t plan_advance(struct apply *apply, struct plan *plan);
/** Leaves the current stage behind, whatever its gates say. */
void plan_skip(struct apply *apply, struct plan *plan);
/** Ends the open stage for good. */
void plan_close_stage(struct apply *apply, struct plan *plan, enum stage_phase phase);
/** Tells the trail of nodes that have answered: once nobody's answer is awaited, or in any case when
 * `closing`. */
void plan_tell_nodes(struct apply *apply, struct plan *plan, uint64_t stage, bool closing);
void plan_tell_all_nodes(struct apply *apply, struct plan *plan);

/** Leaves a record of how many nodes of the stage are in this state, naming the first of them; none: none. */
void plan_record_nodes(struct apply *apply, const struct plan *plan, uint64_t stage, const char *event_name,
                       const char *action, uint32_t state);
/** Leaves a record on the plan, or on a stage of it. The rest is pairs of field name and text, ended by NULL;
 * a pair whose text is NULL is left out. `reason` may be NULL. */
void plan_record(struct apply *apply, const struct plan *plan, const char *stage_id, const char *event_name,
                 const char *action, const char *reason, ...) __attribute__((sentinel));

/* --- plan_verbs.c: what operators do. Each refuses and returns false, or does it and saves the plan --- */

struct destinations;
struct plan_verdict { /* what the answer says beside the plan */
    enum plan_phase previous_phase;
    bool already_halted, approved, promoted;
    const char *message;
    const char *stage_id;                    /* of halt, approve */
    const struct destinations *destinations; /* of a rollback, since level 4 */
};
/** Refuses when the table forbids it. */
bool plan_permit(struct apply *apply, const struct plan *plan, enum plan_event event);
bool plan_publish(struct apply *apply, struct plan *plan, const char *reason, struct plan_verdict *verdict);
bool plan_pause(struct apply *apply, struct plan *plan, const char *reason, struct plan_verdict *verdict);
bool plan_resume(struct apply *apply, struct plan *plan, const char *reason, struct plan_verdict *verdict);
bool plan_cancel(struct apply *apply, struct plan *plan, const char *reason, struct plan_verdict *verdict);
bool plan_halt_stage(struct apply *apply, struct plan *plan, const char *stage_id, const char *reason,
                     struct plan_verdict *verdict);
bool plan_approve_gate(struct apply *apply, struct plan *plan, const char *stage_id, const char *reason,
                       struct plan_verdict *verdict);
bool plan_recover_with(struct apply *apply, struct plan *plan, const struct plan_recover *request,
                       struct plan_verdict *verdict);
/** The message in the answer to a rollback. */
const char *plan_rollback_message(struct apply *apply, const struct plan *plan,
                                  const struct plan_verdict *verdict);
/** The answer's body: the members that all verbs share; the caller appends `more` pairs. */
struct bytes *plan_answer(struct apply *apply, const struct plan *plan, const struct plan_verdict *verdict,
                          uint32_t more);

/* --- plan_create.c --- */

/** Builds and checks a new plan. @return false after apply_refuse() */
bool plan_make(struct apply *apply, const struct plan_create *request, struct plan *out);
bool plan_target_given(const struct plan_target *target);

/* --- plan_node.c: nodes and their reports --- */

struct candidate; /* plan_target.h */

/** Enrols the nodes that the stages name. */
void plan_enrol_listed(struct apply *apply, struct plan *plan);
/** The node is in another state: its record and the plan's counters say so, and nothing follows. */
void plan_node_count(struct apply *apply, struct plan *plan, struct plan_node *node, enum node_state to);
/** The node belongs to another stage. */
void plan_node_restage(struct apply *apply, struct plan *plan, struct plan_node *node, uint64_t to);
/** Takes a node to another state: counters, key 'N', record. */
void plan_node_move(struct apply *apply, struct plan *plan, struct plan_node *node, enum node_state to);
/** Takes it to NODE_OFFERED, or to NODE_FAILED where its host is full. */
void plan_node_offer(struct apply *apply, struct plan *plan, struct plan_node *node);
/** Counts the node among those that run the plan's version, or no longer. */
void plan_node_expose(struct apply *apply, struct plan *plan, struct plan_node *node, bool exposed);
/** Loads the node, or makes it one of the plan's. @return false: the plan is full */
bool plan_node_meet(struct apply *apply, struct plan *plan, const struct candidate *who,
                    struct plan_node *out);
/** A node of a stage that was halted and left goes to the next one that has it, unless it runs the version.
 */
void plan_node_resettle(struct apply *apply, struct plan *plan, struct plan_node *node);
/** What changing it takes of an entry's budget: large labels count as several nodes. */
uint32_t plan_node_cost(const struct plan_node *node);
/** The node says that it is in this state, which the table allows: moves and saves it, and does what follows
 * for the plan. The caller saves the plan. */
void plan_node_told(struct apply *apply, struct plan *plan, struct plan_node *node, enum node_state state);

/* --- plan_hosts.c: hosts with an agent of ours. Since level 2 --- */

/** Has the plan hosts to look through, for the stage that is open? */
bool plan_hosts_ready(const struct plan *plan);
/** Has it look through all of them again. @param failed_too  and offer its version to those that gave it up */
void plan_hosts_again(struct apply *apply, struct plan *plan, bool failed_too);
void plan_hosts_run(struct apply *apply, struct plan *plan, uint32_t *budget);
/** The version that a rollback brings hosts to at level 2; NULL: it can't. For any level, use destinations.h. */
const char *plan_way_back(struct reader reader, const struct plan *plan, struct arena *arena);

/* --- plan_sweep.c: many nodes of a stage at once --- */

/** How long a host must run the version well before it counts for the stage. */
uint64_t stage_healthy_seconds(const struct plan_stage *stage);
/** The node has begun to run the version, or does so well again. */
void plan_proof_begin(struct apply *apply, struct plan *plan, struct plan_node *node);
/** The same of a host with an agent, which has run it since then. Since level 3 */
void plan_proof_begin_host(struct apply *apply, struct plan *plan, struct plan_node *node, uint64_t since_ms);
/** It belongs to another stage, and goes on there. */
void plan_proof_restage(struct apply *apply, struct plan *plan, struct plan_node *node, uint64_t to);
/** It isn't well. */
void plan_proof_stop(struct apply *apply, const struct plan *plan, struct plan_node *node);
/** It counts, or has left the version. */
void plan_proof_end(struct apply *apply, struct plan *plan, struct plan_node *node);
/** When the next node counts, or before; 0: none is waited for. */
uint64_t plan_proof_ms(const struct plan *plan);
/** Lets those count whose time has come, as many as `budget` allows. */
void plan_proof_run(struct apply *apply, struct plan *plan, uint32_t *budget);

/** When nodes of the open stage must have answered; 0: it has no deadline, or nobody to wait for. */
uint64_t plan_deadline_ms(const struct plan *plan, uint64_t now_ms);
/** Fails those that have not, as many as `budget` allows. */
void plan_deadline_run(struct apply *apply, struct plan *plan, uint32_t *budget);
/** Does what the stage wants if its gates fail, once nobody is waited for any more. */
void plan_deadline_follow(struct apply *apply, struct plan *plan);
/** Lets a host wait until others of its stage have answered, or no longer. */
void plan_node_queue(struct plan *plan, struct plan_node *node, bool queued);
/** How many more hosts of the stage may have an offer. */
uint64_t plan_room(const struct plan *plan, uint64_t stage);
/** Is there room for a host that waits for it? */
bool plan_queue_ready(const struct plan *plan);
/** Offers to those that wait, as far as there is room. */
void plan_queue_run(struct apply *apply, struct plan *plan, uint32_t *budget);
/** Takes the nodes that wait in a skipped stage to the next one that has them. */
void plan_leaving_run(struct apply *apply, struct plan *plan, uint32_t *budget);

/* --- plan_owner.c: which plan a node belongs to. Since level 2 --- */

/** Files a plan under its artifact and version, from its start on. */
void plan_file(struct apply *apply, const struct plan *plan);
/** The key that files a started plan under its version. */
struct store_key plan_version_key(const struct plan *plan);
/** The place of a plan that starts now: behind all others, whatever the clock says. */
uint64_t plan_order_next(struct apply *apply, const char *artifact);
/** The newest started plan of the artifact that was not cancelled. @return NULL: none */
const char *plan_newest(struct reader reader, const char *artifact, struct arena *arena);
/** The node runs the plan's version. Unless it has a newer plan's already, it belongs to this one from now
 * on, and older ones leave it alone. @return whether it belongs to the plan */
bool plan_owner_take(struct apply *apply, const struct plan *plan, const struct plan_node *node);
/** Older plans that run wait for the node no longer: it won't answer them any more. */
void plan_owner_alone(struct apply *apply, const struct plan *plan, const char *node_id);
/** The node went back to the plan's previous version: it belongs to the newest plan of that one. */
void plan_owner_leave(struct apply *apply, const struct plan *plan, const struct plan_node *node);
/** The plan has nothing more to do with what the node runs. */
void plan_node_let_go(struct apply *apply, struct plan *plan, struct plan_node *node);
/** A host that ran the plan's version went back by itself, to node->version. */
void plan_node_left(struct apply *apply, struct plan *plan, struct plan_node *node);
#define PLAN_STARTED_MAX  (2 * PLAN_SIBLINGS_MAX) /* plans of one artifact that are looked at for a host */
#define PLAN_LINEUP_BYTES (PLAN_STARTED_MAX * PLAN_ARENA_BYTES) /* all of them unpacked */
/** Started plans of the artifact, newest first; cancelled ones only if hosts may have taken their version. @return how many */
uint32_t plan_started(struct reader reader, const char *artifact, struct arena *arena, uint32_t count_max,
                      const char **plan_ids);
/** The next artifact in the order of names that has such a plan. @param artifact  "": the first; may be `out`
 * @return false: there is none, and `out` is as it was */
bool plan_artifact_after(struct reader reader, const char *artifact, char out[NAME_BYTES_MAX + 1]);
/** Was `other`, a plan of the same version, taken back since this one's stage opened? */
bool plan_doubted_by(const struct plan *plan, const struct plan *other);
/** Was any? It may have been published twice, and opens no further stage then before `retry` or `skip_failed`. */
bool plan_version_doubted(struct reader reader, const struct plan *plan);
/** The newest plan of a version. @return NULL: none */
const char *plan_of_version(struct reader reader, const char *artifact, const char *version,
                            struct arena *arena);
struct candidate;
/** The same among the plans that may have this host, if there is one: a plan for other hosts doesn't choose its file. */
const char *plan_of_version_for(struct reader reader, const struct candidate *who, const char *artifact,
                                const char *version, struct arena *arena);
/** A newer plan whose version the node runs. @return NULL: none */
const char *plan_owner_newer(struct apply *apply, const struct plan *plan, const char *node_id);

struct store_key plan_owner_prefix(const char *artifact);
/** The plan that a value under that prefix names; in the arena. */
bool plan_owner_unpack(struct reader reader, struct span value, struct arena *arena, const char **plan_id);

/* --- plan_known.c: which nodes a plan would have --- */

#define PLAN_KNOWN_MAX       10000u /* nodes that are looked at */
#define PLAN_KNOWN_NAMED_MAX 10u
struct plan_known {
    uint64_t count;
    const char *node_ids[PLAN_KNOWN_NAMED_MAX]; /* the first of them */
};
/** @param stages  one for each stage of the plan, all zero; the texts are in the arena */
void plan_known(struct reader reader, const struct plan *plan, struct arena *arena,
                struct plan_known *stages);

/* --- plan_nobody.c --- */

/** Why no host is in the target: "no host has site=Shop; 4 have site=shop". Looks at PLAN_KNOWN_MAX hosts for each label.
 */
const char *plan_nobody(struct reader reader, const struct plan_target *target, struct arena *arena);

/* --- plan_wave.c: bringing nodes back --- */

/** Decides what becomes of the nodes that have activated; nothing is offered yet. */
void plan_revert_start(struct apply *apply, struct plan *plan, const struct plan_recover *request);
/** The plan names no previous version, but its hosts have a destination: it gets a wave. Since level 4 */
void plan_revert_open_wave(struct plan *plan, uint64_t wave_seconds);
/** Offers the previous version to as many nodes as `budget` allows and the pace asks for; notes when all have
 * answered. */
void plan_wave_run(struct apply *apply, struct plan *plan, uint32_t *budget);
/** Hosts have moved by themselves: is the wave over, or does it go on? Since level 3 */
void plan_wave_follow(const struct apply *apply, struct plan *plan);
/** Does the wave have something to do now? */
bool plan_wave_ready(const struct plan *plan);
/** Has the wave come to the nodes of this stage? */
bool plan_wave_reaches(const struct plan *plan, uint64_t stage);
/** When it stops to wait for nodes that don't answer; 0: it waits for none. */
uint64_t plan_wave_limit_ms(const struct plan *plan);
/** Is the node one that the wave has stopped to wait for? */
bool plan_node_silent(const struct plan *plan, const struct plan_node *node);
/** How many nodes run the version that the plan took back, and aren't asked to leave it. */
uint64_t plan_revert_stay(const struct plan *plan);
const char *plan_revert_say_no_target(const struct plan *plan, uint64_t staying, struct arena *arena);
/** @param reverted  the start of the sentence; NULL: no node had the version */
const char *plan_revert_say_wave(const struct plan *plan, const char *reverted, uint64_t waiting,
                                 uint64_t staying, struct arena *arena);
/** The message that levels 1 to 3 store in their answers; it may name the wrong version. Use destinations_message(). */
const char *plan_revert_message(const struct plan *plan, struct arena *arena);
