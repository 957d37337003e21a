/* Turns libraft's messages into ours. Appends are engine_stream.c's. */
#include "consensus/engine_internal.h"

#include "base/check.h"

static void send_append_result(struct engine *self, uint64_t to,
                               const struct raft_append_entries_result *result)
{
    struct message message = {.kind = MESSAGE_APPEND_RESULT, .term = result->term};

    message.append_result.rejected = result->rejected;
    /* R9: in an answer to a lower term libraft leaves it uninitialised. */
    bool unset = self->answering_lower_term && engine_rule(self, RULE_VOTE_RESULTS);
    message.append_result.last_index = unset ? 0 : result->last_log_index;
    message.append_result.features = result->features;
    message.append_result.capacity = result->capacity;
    engine_send_message(self, to, &message);
}

static void send_vote(struct engine *self, uint64_t to, const struct raft_request_vote *vote)
{
    struct message message = {.kind = MESSAGE_VOTE, .term = vote->term};

    message.vote.candidate = vote->candidate_id;
    message.vote.last_index = vote->last_log_index;
    message.vote.last_term = vote->last_log_term;
    message.vote.disrupt_leader = vote->disrupt_leader;
    message.vote.pre_vote = vote->pre_vote;
    engine_send_message(self, to, &message);
}

static void send_vote_result(struct engine *self, uint64_t to, const struct raft_request_vote_result *result)
{
    struct message message = {.kind = MESSAGE_VOTE_RESULT, .term = result->term};

    /* R12: libraft echoes the term of a pre-vote, also where its own is higher. A candidate with the longer
     * log and the lower term would never learn of the higher one, and nobody else could win either. */
    if (self->answering_lower_term && result->pre_vote && engine_rule(self, RULE_PRE_VOTE_TERMS))
        message.term = self->raft.current_term;

    message.vote_result.granted = result->vote_granted;
    message.vote_result.pre_vote = result->pre_vote;
    message.vote_result.features = result->features;
    message.vote_result.capacity = result->capacity;
    engine_send_message(self, to, &message);
}

static void send_timeout_now(struct engine *self, uint64_t to, const struct raft_timeout_now *timeout)
{
    struct message message = {.kind = MESSAGE_TIMEOUT_NOW, .term = timeout->term};

    message.timeout_now.last_index = timeout->last_log_index;
    message.timeout_now.last_term = timeout->last_log_term;
    engine_send_message(self, to, &message);
}

/* The follower fetches a checkpoint itself: the message carries no data, and its configuration is not set
 * here. */
static void send_snapshot_needed(struct engine *self, uint64_t to,
                                 const struct raft_install_snapshot *install)
{
    struct message message = {.kind = MESSAGE_SNAPSHOT_NEEDED, .term = install->term};

    message.snapshot_needed.last_index = install->last_index;
    message.snapshot_needed.last_term = install->last_term;
    engine_send_message(self, to, &message);
}

void engine_send_messages(struct engine *self, const struct raft_update *update)
{
    for (unsigned i = 0; i < update->messages.n; i++) {
        const struct raft_message *message = &update->messages.batch[i];
        uint64_t to = message->server_id;
        switch (message->type) {
        case RAFT_APPEND_ENTRIES:
            engine_send_append(self, to, message->append_entries.prev_log_index);
            break;
        case RAFT_APPEND_ENTRIES_RESULT:
            send_append_result(self, to, &message->append_entries_result);
            break;
        case RAFT_REQUEST_VOTE:
            send_vote(self, to, &message->request_vote);
            break;
        case RAFT_REQUEST_VOTE_RESULT:
            send_vote_result(self, to, &message->request_vote_result);
            break;
        case RAFT_INSTALL_SNAPSHOT:
            send_snapshot_needed(self, to, &message->install_snapshot);
            break;
        case RAFT_TIMEOUT_NOW:
            send_timeout_now(self, to, &message->timeout_now);
            break;
        default:
            CHECK(false, "message type %d", (int)message->type);
        }
    }
}
