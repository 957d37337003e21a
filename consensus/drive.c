/* What follows from an event: looks at the engine, and does the next thing until nothing is left to do.
 *
 * The order matters: a change of role is seen before anything is applied, so that what was submitted in a
 * lost leadership is answered by (index, term); entries are applied before new ones are submitted, so that
 * readiness is known. */
#include <inttypes.h>
#include <string.h>

#include "base/amount.h"
#include "base/check.h"
#include "consensus/consensus_internal.h"

/* Rounds of one drive; past it something goes in circles. */
#define DRIVE_ROUNDS_MAX 1000u

static void lost_leadership(struct consensus *self)
{
    struct error error = {0};

    consensus_not_leader(self, &error);
    proposals_deposed(&self->proposals,
                      consensus_now(self) + DRIVE_STRAY_TIMEOUTS * consensus_patience_ms(self), &error);
    confirm_deposed(&self->confirm, &error);
    self->uncommitted_bytes = 0;
}

/* Takes note of role, leader, term and configuration. @return true when one of the first three changed */
static bool observe(struct consensus *self)
{
    struct engine_state before = self->seen;

    engine_state(self->engine, &self->seen);
    struct engine_state *now = &self->seen;
    if (now->configuration->index != self->seen_configuration || now->starts != before.starts ||
        now->change_pending != before.change_pending) {
        self->seen_configuration = now->configuration->index;
        contact_members(&self->contact, now->configuration, consensus_now(self));
    }
    if (now->commit_index > before.commit_index)
        self->uncommitted_bytes = 0;
    if (now->role == CONSENSUS_CANDIDATE && !now->pre_vote &&
        (before.role != CONSENSUS_CANDIDATE || before.term != now->term))
        self->elections++;
    if (now->role == CONSENSUS_CANDIDATE && before.role == CONSENSUS_FOLLOWER)
        contact_stands(&self->contact, consensus_now(self));
    bool led = before.role == CONSENSUS_LEADER;
    if (led && (now->role != CONSENSUS_LEADER || now->term != before.term))
        lost_leadership(self);
    const bool may_submit = now->role == CONSENSUS_LEADER || consensus_takes_over(self);
    if ((!may_submit || consensus_cannot_apply(self)) && self->proposals.waiting.count > 0) {
        struct error error = {0};
        consensus_not_leader(self, &error); /* it was to take over and wasn't elected, or its state failed */
        proposals_refuse(&self->proposals, &error);
    }
    contact_update(&self->contact, now->configuration, now->role, now->leader_id, consensus_now(self));
    return now->role != before.role || now->term != before.term || now->leader_id != before.leader_id;
}

/* Is another group ready, and is there room for it? A full window opens again when something commits. */
static bool has_next_group(const struct consensus *self)
{
    return self->proposals.waiting.count > 0 && consensus_takes_commands(self) &&
           self->handover.phase == HANDOVER_NONE &&
           log_last_index(self->log) - self->seen.commit_index < DRIVE_UNCOMMITTED_ENTRIES_MAX &&
           self->uncommitted_bytes < DRIVE_UNCOMMITTED_BYTES_MAX;
}

/* Each group costs every node a sync, messages and wake-ups. So under load, the next one grows until the last is committed. */
static bool can_submit(const struct consensus *self)
{
    return has_next_group(self) &&
           (log_last_index(self->log) - self->seen.commit_index < ENGINE_LOAD_ENTRIES ||
            consensus_now(self) >= self->next_group_ms);
}

/* Where a commit takes longer than this limit, waiting would only add to it. */
static uint64_t group_wait_ms(const struct consensus *self)
{
    const uint64_t limit_ms = self->options.gather_ms / 4;

    return self->pulse.commit_ms <= limit_ms ? limit_ms : 0;
}

static void note_space(struct consensus *self, bool full)
{
    if (full && !self->disk_full)
        self->full_ms = consensus_now(self);
    self->disk_full = full;
    engine_space(self->engine, full);
}

/* Submits one group of what waits; behind `office`, the command to take office, unless that is empty. */
static void submit_group(struct consensus *self, struct span office)
{
    const uint32_t first = office.bytes > 0;
    uint64_t index = 0, term = 0;
    size_t bytes = 0;

    self->group[0] = office;
    uint32_t count =
        proposals_group(&self->proposals, self->group + first, GROUP_COMMANDS_MAX - first, &bytes);
    if (count > 0 && log_space_low(self->log, log_queued_bytes(self->log) * 4 + bytes)) {
        struct error error = {0};
        note_space(self, true);
        error_set(&error, ERROR_NO_SPACE, "the disk is full: writes are refused until there is space again");
        proposals_refuse(&self->proposals, &error);
        count = 0;
        bytes = 0;
    }
    if (first + count == 0 ||
        engine_submit(self->engine, self->group, first + count, &index, &term) != ERROR_OK)
        return; /* leadership was lost within the step: observe() answers */
    if (first > 0) {
        self->elected_index = index;
        self->elected_term = term;
    }
    proposals_submitted(&self->proposals, count, index + first, term, consensus_now(self));
    self->uncommitted_bytes += bytes;
    self->announced_index = self->seen.commit_index;
    self->announce_ms = 0;
    self->next_group_ms = consensus_now(self) + group_wait_ms(self);
    self->groups_total++;
    histogram_add(&self->group_entries, histogram_sizes, first + count);
    self->drive_again = true;
}

/* R8: a new leader's first act is a command of its own; when that is applied, it knows what was committed
 * before it. What a successor was asked meanwhile goes with it. */
static void take_office(struct consensus *self)
{
    const struct machine *machine = &self->options.machine;
    const char *cause = self->seen.by_transfer ? "transfer" : self->contact.crashed ? "crash" : "election";

    if (self->seen.role != CONSENSUS_LEADER || self->elected_term == self->seen.term ||
        self->seen.transferee != 0 || self->snapshots.retired || !clock_ready(self))
        return;
    SCOPED_BYTES(command, COMMAND_BYTES_MAX);
    machine->elected(machine->context, self->identity.node_id, self->seen.term, cause,
                     consensus_time_ms(self), &command);
    CHECK(!command.overflow && command.length > 0, "the command to take office has %zu bytes",
          command.length);
    submit_group(self, bytes_span(&command));
    self->contact.crashed = false;
}

/* Asks the voters, first or again. */
static void ask_voters(struct consensus *self)
{
    const struct configuration *configuration = self->seen.configuration;

    for (uint32_t i = 0; i < configuration->count; i++) {
        struct message message = {.kind = MESSAGE_CONFIRM, .term = self->confirm.term};
        const struct configuration_member *member = &configuration->members[i];
        if (member->role != MEMBER_VOTER || member->node_id == self->identity.node_id ||
            !confirm_asks(&self->confirm, member->node_id))
            continue;
        message.confirm.round = self->confirm.round;
        consensus_send(self, member->node_id, &message);
    }
}

static void confirm_progress(struct consensus *self)
{
    struct confirm *confirm = &self->confirm;
    uint64_t now_ms = consensus_now(self);

    if (!consensus_ready(self))
        return;
    if (!confirm_begin(confirm, self->seen.term, self->seen.commit_index, now_ms) &&
        !confirm_again(confirm, self->options.heartbeat_ms, now_ms))
        return;
    confirm_alone(confirm, self->seen.configuration, self->identity.node_id);
    if (confirm->in_flight)
        ask_voters(self);
    else
        confirm_applied(confirm, self->applied_index);
}

static void look_at_space(struct consensus *self)
{
    uint64_t now_ms = consensus_now(self);

    if (now_ms < self->space_ms)
        return;
    self->space_ms = now_ms + DRIVE_SPACE_MS;
    log_tick(self->log);
    note_space(self, self->store_full || log_space_low(self->log, log_queued_bytes(self->log) * 4));
}

static bool is_gone(void *context, uint64_t node_id)
{
    struct consensus *self = context;

    return configuration_find(self->seen.configuration, node_id) == NULL &&
           consensus_is_removed(self, node_id);
}

/* A removed node that still runs learns of it in its next handshake. Its old connections would keep it in the
 * belief that all is well. */
static void dismiss_removed(struct consensus *self)
{
    uint64_t now_ms = consensus_now(self);

    if (now_ms < self->dismiss_ms || self->is_apart)
        return;
    self->dismiss_ms = now_ms + DRIVE_DISMISS_MS;
    wire_dismiss(self->wire, is_gone, self);
}

static void tell_condition(struct consensus *self)
{
    const uint64_t now_ms = consensus_now(self), leader_id = self->seen.leader_id;
    const bool fetching = self->snapshots.fetching;

    if (self->seen.role != CONSENSUS_FOLLOWER || leader_id == 0 || now_ms < self->condition_ms)
        return;
    self->condition_ms = now_ms + CONTACT_CONDITION_MS;
    if (!fetching && !self->told_condition)
        return;
    self->told_condition = fetching; /* once more when it is over */
    struct message message = {
        .kind = MESSAGE_CONDITION,
        .term = self->seen.term,
        .condition = {.fetched_percent = fetching ? self->fetched_percent : MESSAGE_HAS_STATE}};
    consensus_send(self, leader_id, &message);
}

static void note_mark(struct consensus *self)
{
    uint64_t index = apply_limit(self), now_ms = consensus_now(self);

    if (index == self->mark_index || index > log_durable_index(self->log) || now_ms < self->mark_ms)
        return;
    const uint64_t slow_ms = DRIVE_MARK_SYNCS * self->pulse.sync_ms;
    self->mark_ms = now_ms + (slow_ms > DRIVE_MARK_MS ? slow_ms : DRIVE_MARK_MS);
    self->mark_index = index;
    log_mark(self->log, index, log_term_of(self->log, index));
}

static void one_round(struct consensus *self, bool *changed)
{
    const struct error *failure = engine_failure(self->engine);

    if (failure != NULL) {
        consensus_fatal(self, failure);
        return;
    }
    *changed = observe(self) || *changed;
    take_office(self);
    if (self->drive_again)
        return; /* look again first */
    membership_progress(self);
    handover_watch_disk(self);
    handover_watch_replay(self);
    handover_watch_space(self);
    handover_progress(self);
    repair_progress(self);
    snapshot_progress(self);
    confirm_progress(self);
    confirm_applied(&self->confirm, self->applied_index); /* who waits for an index that is applied already */
    apply_committed(self); /* last: a snapshot describes what is applied while nothing else is */
}

/* Answers everything and tells the owner, once. */
static void give_up(struct consensus *self)
{
    if (self->failure_told)
        return;
    self->failure_told = true;
    proposals_fail(&self->proposals, ERROR_UNAVAILABLE, self->failure.message);
    confirm_fail(&self->confirm, &self->failure);
    handover_fail(self, ERROR_UNKNOWN, self->failure.message);
    membership_fail(self, ERROR_UNKNOWN, self->failure.message);
    self->options.on_fatal(self->options.context, &self->failure);
}

/* Readiness here and of the leader, quorum, who takes commands, staleness, and one bit for each member that is in contact. */
static uint32_t worth_telling(const struct consensus *self)
{
    const struct configuration *configuration = self->seen.configuration;
    uint32_t bits =
        (uint32_t)(consensus_ready(self) && !consensus_cannot_apply(self)) |
        (uint32_t)self->contact.quorum << 1 | (uint32_t)(self->handover.phase == HANDOVER_SENT) << 2 |
        (uint32_t)(self->leader_ready_term == self->seen.term) << 3 | (uint32_t)self->pulse.stale << 4;

    for (uint32_t i = 0; i < configuration->count; i++)
        if (contact_reachable(&self->contact, configuration->members[i].node_id, self->seen.role,
                              consensus_now(self)))
            bits |= 32u << i;
    return bits;
}

static void tell_change(struct consensus *self, bool changed)
{
    uint32_t bits = self->failed ? 0 : worth_telling(self);
    uint64_t configuration = self->failed ? 0 : self->seen.configuration->index;

    if (!changed && bits == self->told && configuration == self->told_configuration)
        return;
    self->told = bits;
    self->told_configuration = configuration;
    if (self->options.on_change != NULL)
        self->options.on_change(self->options.context);
}

/* Under load, the next entries soon carry the commit index. That saves each follower a message, a wake-up and an answer. */
static void announce_commit(struct consensus *self)
{
    const uint64_t now_ms = consensus_now(self);

    if (consensus_ready(self) && now_ms >= self->prompt_until_ms &&
        self->seen.commit_index >= self->announced_index + ENGINE_LOAD_ENTRIES) {
        if (self->announce_ms == 0)
            self->announce_ms = now_ms + self->options.gather_ms / 2;
        if (now_ms < self->announce_ms)
            return;
    }
    self->announced_index = self->seen.commit_index;
    self->announce_ms = 0;
    engine_announce(self->engine);
}

void consensus_drive(struct consensus *self)
{
    bool changed = false;
    uint32_t rounds = 0;

    if (self->driving || !self->started || self->closing) {
        self->drive_again = true;
        return;
    }
    self->driving = true;
    (void)consensus_own_wall_ms(self); /* a jump is noticed when the time is read before and after it */
    (void)clock_ready(self);
    if (!self->failed) {
        proposals_expire(&self->proposals, consensus_now(self));
        confirm_expire(&self->confirm, consensus_now(self));
        calls_check(self);
        look_at_space(self);
    }
    do {
        self->drive_again = false;
        if (!self->failed)
            one_round(self, &changed);
        if (!self->failed)
            consensus_check(self);
        if (self->failed)
            break;
        CHECK(++rounds < DRIVE_ROUNDS_MAX, "still something to do after %u rounds", rounds);
    } while (self->drive_again);
    if (self->failed) {
        give_up(self);
    } else {
        note_mark(self);
        dismiss_removed(self);
        tell_condition(self);
        clock_tell(self);
        pulse_progress(self);
    }
    if (!self->failed && can_submit(self))
        self->work_left = true;
    else if (!self->failed)
        announce_commit(self); /* no entry is about to go that would tell what is committed */
    tell_change(self, changed);
    self->driving = false;
    consensus_arm(self);
}

void consensus_turn(struct consensus *self)
{
    if (!self->started || self->closing || self->failed || self->fault.is_frozen)
        return;
    self->work_left = false;
    if (can_submit(self) && !self->driving) {
        self->driving = true; /* a callback may come from within the engine's step */
        submit_group(self, (struct span){0});
        self->driving = false;
    }
    self->in_turn = true;
    consensus_drive(self);
    self->in_turn = false;
}

/* The earliest time at which something is due. */
static uint64_t next_deadline(const struct consensus *self)
{
    uint64_t at_ms = engine_deadline_ms(self->engine);

    if (!consensus_runs_timer(self))
        at_ms = CONSENSUS_NEVER;
    at_ms = amount_min(at_ms, proposals_deadline_ms(&self->proposals));
    at_ms = amount_min(at_ms, self->confirm.deadline_ms);
    at_ms = amount_min(at_ms, self->contact.hasten_ms);
    at_ms = amount_min(at_ms, self->pulse_ms);
    at_ms = amount_min(at_ms, self->calls.check_ms);
    at_ms = amount_min(at_ms, snapshot_deadline_ms(self));
    at_ms = amount_min(at_ms, confirm_again_ms(&self->confirm, self->options.heartbeat_ms));
    if (self->handover.phase == HANDOVER_CATCH_UP || self->handover.phase == HANDOVER_AWAIT)
        at_ms = amount_min(at_ms, self->handover.deadline_ms);
    if (self->change.phase == CHANGE_SUBMITTED)
        at_ms = amount_min(at_ms, self->change.deadline_ms);
    if (self->apply_retry_ms > consensus_now(self))
        at_ms = amount_min(at_ms, self->apply_retry_ms);
    if (self->apply_gathers_ms != 0)
        at_ms = amount_min(at_ms, self->apply_gathers_ms);
    if (self->announce_ms != 0)
        at_ms = amount_min(at_ms, self->announce_ms);
    if (has_next_group(self))
        at_ms = amount_min(at_ms, self->next_group_ms);
    if (self->disk_full)
        at_ms = amount_min(at_ms, self->space_ms);
    return at_ms;
}

void consensus_arm(struct consensus *self)
{
    uint64_t now_ms = consensus_now(self), at_ms;

    if (!self->started || self->closing || self->driving)
        return;
    at_ms = self->failed ? CONSENSUS_NEVER : self->work_left ? now_ms : next_deadline(self);
    if (at_ms < now_ms)
        at_ms = now_ms;
    if (at_ms == self->armed_ms)
        return;
    self->armed_ms = at_ms;
    self->options.set_timer(self->options.context, at_ms);
}

/* The leader's port was refused a moment ago: stand, if we still follow it. Or nobody has followed us yet:
 * ask again. */
static void hasten(struct consensus *self, uint64_t now_ms)
{
    struct contact *contact = &self->contact;
    bool follows = self->seen.role == CONSENSUS_FOLLOWER && self->seen.leader_id == contact->gone_leader &&
                   self->seen.term == contact->gone_term;
    bool stands = self->seen.role == CONSENSUS_CANDIDATE && self->seen.pre_vote;

    if ((!follows && !stands) || consensus_cannot_apply(self) || contact->hastened == CONTACT_HASTEN_MAX) {
        contact->hasten_ms = CONSENSUS_NEVER;
    } else if (engine_hasten(self->engine)) {
        contact->hastened++;
        contact->hasten_ms = now_ms + CONTACT_AGAIN_MS;
    } else {
        contact->hasten_ms = now_ms + 2;
    }
}

/* Tells the wire what each node has acknowledged: it judges handshakes, and refuses a node that comes back
 * with less. */
static void note_what_others_hold(const struct consensus *self)
{
    const struct configuration *configuration = self->seen.configuration;

    for (uint32_t i = 0; i < configuration->count; i++) {
        const uint64_t node_id = configuration->members[i].node_id;
        const uint64_t match = engine_match_index(self->engine, node_id), commit = self->seen.commit_index;
        if (node_id != self->identity.node_id)
            wire_peer_holds(self->wire, node_id, match < commit ? match : commit);
    }
}

void consensus_tick(struct consensus *self)
{
    if (!self->started || self->closing || self->failed || self->fault.is_frozen)
        return;
    CHECK(!self->driving, "the timer fired inside a callback");
    self->armed_ms = CONSENSUS_NEVER; /* it fired: ask anew */
    self->work_left = false;
    uint64_t now_ms = consensus_now(self);
    if (self->contact.hasten_ms <= now_ms)
        hasten(self, now_ms);
    if (consensus_runs_timer(self))
        engine_tick(self->engine);
    if (self->seen.role == CONSENSUS_LEADER && !self->failed)
        note_what_others_hold(self);
    consensus_turn(self);
}
