/* Stores term and vote without blocking the loop, and times elections.
 *
 * The engine keeps taking events while its vote is on the way to the disk, but its messages are held until it is there. After
 * a crash in between, no other node has heard anything that the disk doesn't know. A disk that hangs thus silences the
 * engine, and leaves the rest of the node able to say so. */
#include "consensus/engine_internal.h"

#include <string.h>

#include "base/check.h"

#define FREE_ELECTIONS 2u /* a split vote is common, and no reason to slow down */
#define BACKOFF_MAX_MS 2000u
#define VOTE_SYNCS     2u /* a voter's disk finishes another write first */

void engine_store_vote(struct engine *self)
{
    struct log *log = self->options.log;

    if (self->raft.current_term == log_term(log) && self->raft.voted_for == log_vote(log))
        return;
    self->leaderless_terms += self->raft.current_term != log_term(log);
    log_vote_queue(log, self->raft.current_term, self->raft.voted_for);
    self->awaits_vote = true;
}

/* Only the newest message of each kind is kept for a peer. Raft tolerates the loss of the others. */
static void hold_message(struct engine *self, uint64_t to, const struct message *message)
{
    uint32_t at = 0;

    CHECK(message->kind != MESSAGE_APPEND, "a leader's term isn't on its disk");
    while (at < self->held_count && (self->held[at].to != to || self->held[at].message.kind != message->kind))
        at++;
    if (at == ENGINE_HELD_MAX)
        return;
    const bool is_new = at == self->held_count;
    const struct message *older = &self->held[at].message;
    if (!is_new && message->kind == MESSAGE_VOTE_RESULT && message->vote_result.pre_vote &&
        !older->vote_result.pre_vote)
        return; /* the candidate waits for the real vote */
    self->held[at] = (struct engine_held){.to = to, .message = *message};
    self->held_count += is_new;
}

void engine_send_message(struct engine *self, uint64_t to, struct message *message)
{
    if (self->awaits_vote && engine_rule(self, RULE_VOTE_SYNCED))
        hold_message(self, to, message);
    else
        self->options.send(self->options.context, to, message);
}

void engine_release_messages(struct engine *self)
{
    if (!self->awaits_vote || !log_vote_is_durable(self->options.log))
        return;
    self->awaits_vote = false;
    if (engine_rule(self, RULE_ADAPTIVE_TIMEOUTS)) /* this node's own sync doesn't count against its timer */
        self->raft.election_timer_start = engine_now(self);
    for (uint32_t i = 0; i < self->held_count; i++)
        self->options.send(self->options.context, self->held[i].to, &self->held[i].message);
    self->held_count = 0;
}

static uint32_t election_backoff_ms(const struct engine *self)
{
    uint32_t ms = 0;

    for (uint32_t i = FREE_ELECTIONS; i < self->leaderless_terms && ms < BACKOFF_MAX_MS; i++)
        ms = 2 * ms + self->timing.timeout_ms;
    return ms < BACKOFF_MAX_MS ? ms : BACKOFF_MAX_MS;
}

/* Heartbeats and pre-votes touch no disk. Only real votes, and the handovers that lead to them, wait for one. */
static uint32_t choose_timeout_ms(const struct engine *self)
{
    const struct raft *raft = &self->raft;
    const bool in_pre_vote = raft->state == RAFT_CANDIDATE && raft->candidate_state.in_pre_vote;
    const bool waits_for_votes = raft->state == RAFT_LEADER ? raft->leader_state.transferee != 0
                                                            : self->leaderless_terms > 0 && !in_pre_vote;

    if (!engine_rule(self, RULE_ADAPTIVE_TIMEOUTS))
        return self->options.election_timeout_ms;
    return self->timing.timeout_ms +
           (waits_for_votes ? VOTE_SYNCS * self->timing.sync_ms + election_backoff_ms(self) : 0);
}

void engine_adapt_timeout(struct engine *self)
{
    struct raft *raft = &self->raft;

    if (raft->state == RAFT_LEADER ||
        (raft->state == RAFT_FOLLOWER && raft->follower_state.current_leader.id != 0))
        self->leaderless_terms = 0;
    const uint32_t timeout_ms = choose_timeout_ms(self);
    if (timeout_ms != raft->election_timeout) /* each call draws the random part again */
        raft_set_election_timeout(raft, timeout_ms);
}

void engine_set_timing(struct engine *self, struct engine_timing timing)
{
    self->timing = timing;
    if (!engine_idle(self))
        engine_adapt_timeout(self);
}
