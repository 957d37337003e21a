/* Snapshots of our own, and the state of others when ours is too far behind or lost.
 *
 * Our own: what is applied is captured, the store flushed on a worker, the record written, the engine told,
 * and the log's head goes. It copies nothing: the store is the snapshot. Dropped when a state transfer came
 * in between.
 *
 * State transfer: the leader's log no longer reaches back to us, or our store is older than our log's
 * snapshot. The machine fetches and verifies a checkpoint beside everything else; only then does the engine
 * hear of it, and one synced write switches log and state folder together. The engine must not hear earlier:
 * a voter that installs refuses votes and entries.
 *
 * Meanwhile the leader keeps its log from where that state may begin: under load a big state is older than
 * the log's head by the time it has arrived, and the next one would be, too.
 *
 * Shortcut: a new member of a cluster with a long log fetches the state once, while it gets the log as usual and applies none of
 * it. If that fails, it replays the log.
 *
 * Replacement: our store is damaged or diverged. It is fetched in the same way, while we keep our own log from the
 * snapshot on. A checkpoint that is behind the present store catches up from that log before it is installed. */
#include "consensus/consensus_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/logger.h"

/* Not fuzzed. Input: the number in the name of a state folder, which consensus made itself */

/** Between two attempts to fetch a state, and to take a snapshot. */
#define RETRY_MS         1000u
/** Fetches of a replacement back off up to this. A source checks itself only when it is asked again while it still
 * has the last checkpoint, so this is less than it keeps one. */
#define REPLACE_MS_MAX   30000u
/** The log is kept for so long after a follower was last told to fetch, which is repeated while it does. */
#define HELD_MS          10000u
#define HELD_ENTRIES_MAX 500000u /* about 100 bytes of memory each */
#define HELD_SPACE_FACTOR                                                                                    \
    16u /* reserves that the disk must have free: what is kept for others never fills it */

/** From here on a new member fetches the state. An entry may take milliseconds to apply. */
#define SHORTCUT_ENTRIES_MIN 512u

void snapshot_init(struct consensus *self)
{
    const char *folder = log_state_folder(self->log);
    const char *dot = strchr(folder, '.');

    self->snapshots.consensus = self;
    self->snapshots.number = dot == NULL ? 0 : strtoull(dot + 1, NULL, 10);
}

/* A node that campaigns or leads can't wait for another one's state. */
static bool takes_shortcut(const struct consensus *self)
{
    const struct snapshots *snapshots = &self->snapshots;

    return snapshots->is_shortcut && (snapshots->fetching || snapshots->fetched) &&
           self->seen.role == CONSENSUS_FOLLOWER;
}

/* While the store is older than the log's snapshot, the entries in between are nowhere to be had. */
bool snapshot_may_apply(const struct consensus *self)
{
    return (!self->snapshots.state_lost && !takes_shortcut(self)) || self->snapshots.catching_up;
}

uint64_t snapshot_deadline_ms(const struct consensus *self)
{
    const struct snapshots *snapshots = &self->snapshots;

    if (snapshots->fetching || snapshots->fetched)
        return CONSENSUS_NEVER;
    /* A snapshot that is under way would move the index that the log continues from. */
    if (snapshots->replacing)
        return snapshots->flushing ? CONSENSUS_NEVER : snapshots->replace_ms;
    return snapshots->state_lost ? snapshots->retry_ms : CONSENSUS_NEVER;
}

/* --- our own
 * ----------------------------------------------------------------------------------------------------------
 */

static void flush_work(struct worker_job *job)
{
    struct snapshots *snapshots = (struct snapshots *)(void *)job;
    const struct machine *machine = &snapshots->consensus->options.machine;

    snapshots->flush_code = machine->flush(machine->context, &snapshots->flush_error);
}

void snapshot_hold(struct consensus *self, uint64_t index)
{
    struct snapshots *snapshots = &self->snapshots;

    if (consensus_now(self) >= snapshots->held_until_ms)
        snapshots->held_index = index;
    snapshots->held_until_ms = consensus_now(self) + HELD_MS;
}

/* How many entries behind the snapshot stay in the log. */
static uint32_t trailing(const struct consensus *self)
{
    const struct snapshots *snapshots = &self->snapshots;
    const uint32_t usual = self->options.trailing_entries;

    if (self->repair.wanted)
        return 0;
    if (consensus_now(self) >= snapshots->held_until_ms || snapshots->taken.index <= snapshots->held_index ||
        log_space_low(self->log, HELD_SPACE_FACTOR * self->options.reserve_bytes))
        return usual;
    const uint64_t held =
        snapshots->taken.index - snapshots->held_index + 1; /* with the term of the state's last */
    const uint32_t kept = held < HELD_ENTRIES_MAX ? (uint32_t)held : HELD_ENTRIES_MAX;
    return kept > usual ? kept : usual;
}

static void flush_done(struct worker_job *job)
{
    struct snapshots *snapshots = (struct snapshots *)(void *)job;
    struct consensus *self = snapshots->consensus;

    snapshots->flushing = false;
    if (self->closing || self->failed)
        return;
    if (snapshots->flush_code == ERROR_NO_SPACE || snapshots->flush_code == ERROR_BUSY)
        snapshots->again_ms = consensus_now(self) + RETRY_MS;
    else if (snapshots->flush_code != ERROR_OK)
        consensus_fatal(self, &snapshots->flush_error);
    else if (snapshots->installs == snapshots->installs_at_flush &&
             !engine_snapshot(self->engine, &snapshots->taken, trailing(self)))
        snapshots->again_ms = consensus_now(self) + RETRY_MS;
    consensus_drive(self);
}

static bool snapshot_due(const struct consensus *self)
{
    const struct snapshots *snapshots = &self->snapshots;

    if (snapshots->flushing || snapshots->state_lost || snapshots->fetched || self->applying.busy ||
        self->applied_index == 0 || consensus_now(self) < snapshots->again_ms ||
        (snapshots->replacing && snapshots->fetching))
        return false;
    return self->applied_index >=
           log_snapshot_index(self->log) + (self->repair.wanted ? 1 : self->options.snapshot_entries);
}

static void take_snapshot(struct consensus *self)
{
    struct snapshots *snapshots = &self->snapshots;
    struct machine_state *state = &snapshots->state;

    self->options.machine.describe(self->options.machine.context, state);
    CHECK(state->index == self->applied_index, "the store says %" PRIu64 ", but %" PRIu64 " was applied",
          state->index, self->applied_index);
    CHECK(state->configuration_bytes > 0 &&
              state->configuration_bytes <= sizeof snapshots->taken.configuration,
          "a store's configuration of %zu bytes", state->configuration_bytes);
    snapshots->taken = (struct log_snapshot){.index = state->index,
                                             .term = state->term,
                                             .configuration_index = state->configuration_index,
                                             .configuration_bytes = state->configuration_bytes};
    memcpy(snapshots->taken.configuration, state->configuration, state->configuration_bytes);
    snapshots->installs_at_flush = snapshots->installs;
    snapshots->flushing = true;
    snapshots->job = (struct worker_job){.work = flush_work, .done = flush_done};
    worker_submit(self->state_worker, &snapshots->job);
}

/* --- another node's
 * ----------------------------------------------------------------------------------------------------- */

static bool needs_other_store(const struct consensus *self)
{
    return self->snapshots.state_lost || self->snapshots.replacing;
}

/* A checkpoint is taken only if it is of this cluster and leads further than we are. */
static bool checkpoint_fits(const struct consensus *self, const struct machine_state *state)
{
    struct configuration configuration = {0};

    if (strcmp(state->cluster_id, self->identity.cluster_id) != 0 ||
        state->generation != self->identity.generation)
        return false;
    if (state->index < self->snapshots.wanted || state->term == 0 ||
        (state->index <= self->applied_index && !needs_other_store(self)))
        return false;
    return configuration_decode(span_of(state->configuration, state->configuration_bytes), &configuration,
                                NULL) == ERROR_OK;
}

static void fetch_done(void *context, const struct machine_state *state, const struct error *error)
{
    struct consensus *self = context;
    struct snapshots *snapshots = &self->snapshots;

    snapshots->fetching = false;
    snapshots->retry_ms = consensus_now(self) + RETRY_MS;
    if (snapshots->replacing) {
        const uint32_t doublings = snapshots->replace_failures < 5 ? snapshots->replace_failures : 5;
        const uint32_t wait_ms = RETRY_MS << doublings;
        snapshots->replace_ms = consensus_now(self) + (wait_ms < REPLACE_MS_MAX ? wait_ms : REPLACE_MS_MAX);
        snapshots->replace_failures++; /* until it is installed */
    }
    if (snapshots->retired)
        snapshots->replace_ms = CONSENSUS_NEVER;
    if (error != NULL && error->code == ERROR_INVALID && !self->closing && !snapshots->is_shortcut) {
        consensus_fatal(self, error);
        consensus_drive(self);
        return;
    }
    if (error != NULL && snapshots->is_shortcut && !self->closing)
        log_info("consensus", "no state came, so this node catches up from the leader's log", "error=\"%s\"",
                 error->message);
    if (self->closing || self->failed || error != NULL || !checkpoint_fits(self, state))
        return; /* a leader that still wants us to have it says so again */
    snapshots->state = *state;
    snapshots->fetched = true;
    consensus_drive(self);
}

static void start_fetch(struct consensus *self, uint64_t index_min)
{
    struct snapshots *snapshots = &self->snapshots;
    const struct machine *machine = &self->options.machine;

    snapshots->fetching = true;
    snapshots->is_shortcut = false;
    snapshots->fetches++;
    snapshots->wanted = index_min;
    snprintf(snapshots->folder, sizeof snapshots->folder, "state.%" PRIu64, snapshots->number + 1);
    machine->fetch(machine->context, snapshots->folder, index_min, fetch_done, self);
}

void snapshot_needed(struct consensus *self, const struct message *message)
{
    struct snapshots *snapshots = &self->snapshots;
    uint64_t index = message->snapshot_needed.last_index;

    if (message->term < self->seen.term || self->seen.role == CONSENSUS_LEADER || snapshots->fetching ||
        snapshots->fetched || snapshots->state_lost || consensus_now(self) < snapshots->retry_ms)
        return;
    if (index <= self->applied_index || log_term_of(self->log, index) == message->snapshot_needed.last_term)
        return;
    start_fetch(self, index);
}

void snapshot_consider_shortcut(struct consensus *self, const struct message *append)
{
    if (append->append.commit < SHORTCUT_ENTRIES_MIN || log_last_index(self->log) > 0 ||
        append->term < self->seen.term || self->snapshots.fetches > 0 || needs_other_store(self))
        return;
    start_fetch(self, append->append.commit - SHORTCUT_ENTRIES_MIN / 2); /* a source may lag a little */
    self->snapshots.is_shortcut = true;
}

static void installed(struct consensus *self)
{
    struct snapshots *snapshots = &self->snapshots;

    snapshots->fetched = false;
    snapshots->state_lost = snapshots->replacing = snapshots->diverged = snapshots->catching_up = false;
    snapshots->retired = false;
    snapshots->replace_failures = 0;
    snapshots->replace_ms = 0;
    self->store_damaged = self->halted = false;
    snapshots->number++;
    snapshots->installs++;
    snapshots->retry_ms = 0;
    self->store_full = false; /* the new one has refused nothing */
    self->refused_ms = 0;
    self->apply_retry_ms = 0;
    self->applied_index = snapshots->state.index;
    self->applied_term = snapshots->state.term;
    if (snapshots->state.term > self->leader_ready_term)
        self->leader_ready_term = snapshots->state.term;
    /* The command by which we took office may be within: nobody applies it here any more. */
    if (self->elected_term > 0 && self->elected_index <= self->applied_index &&
        log_term_of(self->log, self->elected_index) == self->elected_term)
        self->ready_term = self->elected_term;
    self->drive_again = true;
    proposals_skipped(&self->proposals, self->applied_index);
    confirm_applied(&self->confirm, self->applied_index);
}

/* Readers never see the state go back: the fetched store first gets the entries that the present one has. */
static void begin_catching_up(struct consensus *self)
{
    struct snapshots *snapshots = &self->snapshots;
    const struct machine *machine = &self->options.machine;
    struct error error = {0};

    if (snapshots->state.index < log_snapshot_index(self->log) ||
        log_term_of(self->log, snapshots->state.index) != snapshots->state.term) {
        snapshots->fetched = false; /* our log doesn't continue from it */
        return;
    }
    if (machine->stage(machine->context, snapshots->folder, &error) != ERROR_OK) {
        consensus_fatal(self, &error);
        return;
    }
    snapshots->catching_up = true;
    self->apply_retry_ms = self->singly_until = 0;
}

/* A node whose term has just risen still answers the leader of the term before. Nothing breaks by it: that
 * one steps down, if it hasn't yet. */
static void try_install(struct consensus *self)
{
    struct snapshots *snapshots = &self->snapshots;
    const struct machine_state *state = &snapshots->state;
    struct log_snapshot snapshot = {.index = state->index,
                                    .term = state->term,
                                    .configuration_index = state->configuration_index,
                                    .configuration_bytes = state->configuration_bytes};
    bool taken = false, retry = false;

    if (!needs_other_store(self) && state->index <= self->applied_index) {
        snapshots->fetched = false; /* the log was quicker */
        return;
    }
    if (state->index < self->applied_index) {
        if (!snapshots->catching_up)
            begin_catching_up(self);
        return;
    }
    memcpy(snapshot.configuration, state->configuration, state->configuration_bytes);
    if (needs_other_store(self) || snapshots->is_shortcut)
        taken = engine_replace(self->engine, &snapshot, snapshots->folder, &retry);
    if (!taken && !retry)
        engine_install(self->engine, &snapshot, snapshots->folder, &taken, &retry);
    snapshots->fetched = retry;
    if (taken && engine_failure(self->engine) == NULL)
        installed(self);
}

void snapshot_progress(struct consensus *self)
{
    struct snapshots *snapshots = &self->snapshots;

    if (self->in_turn)
        snapshots->install_waits = snapshots->fetched && self->applying.busy && !snapshots->catching_up;
    if (snapshots->fetched && !self->applying.busy && self->in_turn)
        try_install(self);
    else if (snapshots->fetched && !self->applying.busy)
        self->work_left = true; /* the log waits for its worker: not inside a worker's `done` */
    if (consensus_now(self) >= snapshot_deadline_ms(self))
        start_fetch(self, log_snapshot_index(self->log)); /* the log continues from there */
    if (!self->failed && snapshot_due(self))
        take_snapshot(self);
}
