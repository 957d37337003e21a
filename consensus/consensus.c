/* The public face: life and inputs. What follows from an input is drive.c's. */
#include "consensus/consensus.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "base/check.h"
#include "base/hash.h"
#include "consensus/consensus_internal.h"

/* Fuzzed by: message */

/* What decoding one frame may take: its entries' heads; their data stays in the frame. */
#define FRAME_ARENA_BYTES_MAX (4u * 1024u * 1024u)

/* --- small answers
 * ---------------------------------------------------------------------------------------------------- */

/* Leads, and has come so far in this term. */
static bool leads_since(const struct consensus *self, uint64_t term)
{
    if (!self->started || self->failed || self->closing || self->seen.role != CONSENSUS_LEADER)
        return false;
    return term == self->seen.term || !rule_on(self, RULE_READINESS);
}

bool consensus_ready(const struct consensus *self)
{
    return leads_since(self, self->ready_term);
}

bool consensus_takes_commands(const struct consensus *self)
{
    return leads_since(self, self->elected_term) && self->handover.phase != HANDOVER_SENT &&
           !consensus_cannot_apply(self);
}

bool consensus_takes_over(const struct consensus *self)
{
    return self->seen.role == CONSENSUS_CANDIDATE && self->seen.by_transfer && !self->seen.pre_vote;
}

enum error_code consensus_not_leader(const struct consensus *self, struct error *error)
{
    const struct configuration_member *leader = NULL;

    if (self->started && self->seen.configuration != NULL && self->seen.leader_id != 0)
        leader = configuration_find(self->seen.configuration, self->seen.leader_id);
    if (self->seen.role == CONSENSUS_LEADER && self->handover.phase == HANDOVER_SENT)
        return error_set(error, ERROR_NOT_LEADER, "this node is handing leadership to node %016" PRIx64,
                         self->handover.successor);
    if (self->seen.role == CONSENSUS_LEADER && self->snapshots.retired)
        return error_set(error, ERROR_NOT_LEADER, "this node can't lead before its state is converted");
    if (self->seen.role == CONSENSUS_LEADER && consensus_cannot_apply(self))
        return error_set(error, ERROR_NOT_LEADER, "this node can't lead, because its state is damaged");
    if (self->seen.role == CONSENSUS_LEADER)
        return error_set(error, ERROR_NOT_LEADER, "this node was just elected and is not ready yet");
    if (leader == NULL)
        return error_set(error, ERROR_NOT_LEADER, "this node isn't the leader, and doesn't know one");
    return error_set(error, ERROR_NOT_LEADER, "this node isn't the leader; node %016" PRIx64 " at %s is",
                     leader->node_id, leader->address);
}

void consensus_fatal(struct consensus *self, const struct error *error)
{
    if (self->failed)
        return;
    self->failed = true;
    self->failure = *error;
}

void consensus_inject(struct consensus *self, struct consensus_fault fault)
{
    self->fault = fault;
    log_delay_syncs(self->log, fault.sync_delay_ms);
    self->pulse_ms = 0;
    consensus_tick(self); /* a freeze has swallowed the timer */
}

bool consensus_send(struct consensus *self, uint64_t to, struct message *message)
{
    if (self->fault.is_cut || self->is_apart)
        return false;
    message->from = self->identity.node_id;
    message->wall_ms = consensus_own_wall_ms(self);
    bytes_clear(&self->frame);
    message_encode(message, &self->frame);
    CHECK(!self->frame.overflow, "a %s message of more than %u bytes", message_kind_name(message->kind),
          FRAME_BYTES_MAX);
    pulse_count_bytes(self, to, self->frame.length);
    return wire_send(self->wire, to, bytes_span(&self->frame)) == ERROR_OK;
}

/* --- inputs
 * -----------------------------------------------------------------------------------------------------------
 */

static void on_synced(void *context, uint64_t operation)
{
    struct consensus *self = context;

    (void)operation;
    if (!self->started || self->closing || self->failed)
        return;
    CHECK(!self->driving, "a sync ended inside a callback");
    engine_synced(self->engine);
    consensus_drive(self);
}

static void on_log_failed(void *context, const struct error *error)
{
    struct consensus *self = context;

    consensus_fatal(self, error);
    consensus_drive(self);
}

static void on_confirm(struct consensus *self, const struct message *message)
{
    struct message answer = {.kind = MESSAGE_CONFIRM_RESULT, .term = self->seen.term};

    answer.confirm_result.round = message->confirm.round;
    consensus_send(self, message->from, &answer);
}

static void on_confirm_result(struct consensus *self, const struct message *message)
{
    if (self->seen.role != CONSENSUS_LEADER || self->seen.term != message->term)
        return;
    confirm_answer(&self->confirm, message->from, message->confirm_result.round, message->term,
                   self->seen.configuration, self->identity.node_id);
    self->driving = true; /* readers are called: what they ask for comes after */
    confirm_applied(&self->confirm, self->applied_index);
    self->driving = false;
}

/* Two candidates with the same log that ask each other at one moment would both go on, and split the vote.
 * While both ask again and again, the one with the higher id doesn't answer the other. */
static bool goes_first(const struct consensus *self, const struct message *message)
{
    uint64_t last = log_last_index(self->log);

    return message->vote.pre_vote && self->seen.role == CONSENSUS_CANDIDATE && self->seen.pre_vote &&
           self->contact.hasten_ms != CONSENSUS_NEVER && self->identity.node_id > message->from &&
           message->vote.last_index == last && message->vote.last_term == log_term_of(self->log, last);
}

static bool is_about_call(const struct message *message)
{
    return message->kind == MESSAGE_CALL || message->kind == MESSAGE_CALL_CHECK ||
           message->kind == MESSAGE_CALL_ANSWER;
}

/* Pulses and calls don't show that their sender follows this node, or leads it. */
static bool counts_as_contact(const struct message *message)
{
    return message->kind != MESSAGE_PULSE && !is_about_call(message);
}

static void on_frame(void *context, uint64_t from, const char *address, struct span payload)
{
    struct consensus *self = context;
    struct message message;
    uint64_t now_ms = consensus_now(self);

    if (!self->started || self->closing || self->failed || from == self->identity.node_id ||
        self->fault.is_cut)
        return;
    CHECK(!self->driving, "a frame came inside a callback");
    arena_clear(&self->arena);
    if (message_decode(payload, &self->arena, &message, NULL) != ERROR_OK ||
        (counts_as_contact(&message) && !contact_heard(&self->contact, from, address, now_ms)))
        return;
    pulse_count_bytes(self, from, payload.bytes);
    message.from = from;
    repair_hear(self, &message);
    contact_clock(&self->contact, from, (int64_t)(message.wall_ms - now_ms));
    switch (message.kind) {
    case MESSAGE_CONFIRM:
        on_confirm(self, &message);
        break;
    case MESSAGE_CONFIRM_RESULT:
        on_confirm_result(self, &message);
        break;
    case MESSAGE_CONDITION:
        contact_condition(&self->contact, from, message.condition.fetched_percent, now_ms);
        break;
    case MESSAGE_PULSE:
        pulse_hear(self, from, &message.pulse);
        break;
    case MESSAGE_APPEND:
        freshness_note_commit(&self->freshness, message.append.commit);
        snapshot_consider_shortcut(self, &message);
        engine_receive(self->engine, &message, address, self->disk_full);
        break;
    case MESSAGE_CLOCK:
        clock_heard(self, &message);
        break;
    case MESSAGE_SNAPSHOT_NEEDED:
        snapshot_needed(self, &message);
        break;
    case MESSAGE_TIMEOUT_NOW:
        /* Without its state it could not take office. */
        if (!consensus_cannot_apply(self))
            engine_receive(self->engine, &message, address, false);
        break;
    case MESSAGE_VOTE:
        if (!goes_first(self, &message))
            engine_receive(self->engine, &message, address, self->disk_full);
        break;
    case MESSAGE_APPEND_RESULT:
        contact_follows(&self->contact, from, message.append_result.applied_index,
                        engine_says_full(&message));
        engine_receive(self->engine, &message, address, self->disk_full);
        break;
    default:
        if (is_about_call(&message))
            calls_hear(self, &message);
        else
            engine_receive(self->engine, &message, address, self->disk_full);
    }
    consensus_drive(self);
}

/* A refusal by another node than our leader may be that of a copy, which has a history of its own. */
static bool is_given_up(const struct consensus *self, uint64_t node_id, enum wire_peer_event event)
{
    return event == WIRE_PEER_LATER ||
           (event == WIRE_PEER_ROLLED_BACK && (!self->contact.quorum || node_id == self->seen.leader_id));
}

/* The leader relies on the copy's acknowledgements. Its successor has those entries, and asks every member again. */
static void readmit_peer(struct consensus *self, uint64_t node_id)
{
    if (self->seen.role == CONSENSUS_LEADER)
        handover_try(self, 0);
    else
        wire_peer_forgive(self->wire, node_id);
}

static void on_peer(void *context, uint64_t node_id, enum wire_peer_event event, const char *detail)
{
    struct consensus *self = context;

    if (!self->started || self->closing || self->failed)
        return;
    if (is_given_up(self, node_id, event)) {
        struct error error = {0};
        error_set(&error, ERROR_DENIED, "%s%s", event == WIRE_PEER_ROLLED_BACK ? "a peer says: " : "",
                  detail);
        consensus_fatal(self, &error);
        consensus_drive(self);
        return;
    }
    contact_peer_event(&self->contact, node_id, event);
    if (event == WIRE_PEER_UP) {
        engine_note_connection(self->engine, node_id);
        self->pulse_ms = 0;
    }
    pulse_adapt_timing(self);
    if (event == WIRE_PEER_BEHIND)
        readmit_peer(self, node_id);
    if (event == WIRE_PEER_REMOVED)
        self->contact.removed_ms = consensus_now(self);
    if (event == WIRE_PEER_REFUSED && self->seen.role == CONSENSUS_FOLLOWER && self->seen.leader_id != 0)
        contact_gone(&self->contact, node_id, self->seen.configuration, self->seen.leader_id, self->seen.term,
                     consensus_now(self));
    self->work_left = true; /* whoever watches the quorum hears of it in the next turn */
    consensus_arm(self);
}

static uint64_t log_end(void *context)
{
    const struct consensus *self = context;

    return log_durable_index(self->log);
}

bool consensus_is_removed(void *context, uint64_t node_id)
{
    const struct consensus *self = context;
    const struct machine *machine = &self->options.machine;

    return machine->is_removed != NULL && machine->is_removed(machine->context, node_id);
}

static void engine_send(void *context, uint64_t to, struct message *message)
{
    struct consensus *self = context;

    if (message->kind == MESSAGE_SNAPSHOT_NEEDED &&
        contact_reachable(&self->contact, to, CONSENSUS_LEADER, consensus_now(self)))
        snapshot_hold(self, message->snapshot_needed.last_index); /* one that is down fetches nothing */
    if (message->kind == MESSAGE_APPEND_RESULT)
        message->append_result.applied_index = self->applied_index;
    consensus_send(self, to, message);
}

static enum error_code engine_installs(void *context, const char *folder, struct error *error)
{
    const struct consensus *self = context;
    return self->options.machine.install(self->options.machine.context, folder, error);
}

/* --- life
 * -----------------------------------------------------------------------------------------------------------
 */

static char *copy_or_null(const char *text)
{
    return text == NULL ? NULL : text_copy(text);
}

static void free_all(struct consensus *self)
{
    calls_done(&self->calls);
    bytes_done(&self->frame);
    bytes_done(&self->copied);
    arena_done(&self->arena);
    free(self->folder);
    free(self->listen_address);
    free(self->advertise_address);
    free(self);
}

static enum error_code open_log(struct consensus *self, struct error *error)
{
    struct log_options options = {.folder = self->folder,
                                  .clock = self->options.clock,
                                  .reserve_bytes = self->options.reserve_bytes,
                                  .machine = &self->options.machine,
                                  .on_synced = on_synced,
                                  .on_failed = on_log_failed,
                                  .context = self};
    enum error_code code = worker_open(self->options.loop, "log", &self->log_worker, error);

    if (code != ERROR_OK)
        return code;
    options.worker = self->log_worker;
    code = log_open(&options, &self->log, error);
    if (code != ERROR_OK)
        worker_close(self->log_worker);
    return code;
}

enum error_code consensus_open(const struct consensus_options *options, struct consensus **out,
                               struct error *error)
{
    struct consensus *self = memory_zero(1, sizeof *self);

    self->options = *options;
    self->folder = text_copy(options->folder);
    self->listen_address = copy_or_null(options->listen_address);
    self->advertise_address =
        text_copy(options->advertise_address != NULL ? options->advertise_address : options->listen_address);
    self->armed_ms = CONSENSUS_NEVER;
    self->timing.timeout_ms = options->election_timeout_ms;
    bytes_init(&self->frame, FRAME_BYTES_MAX);
    bytes_init(&self->copied, 0);
    arena_init(&self->arena, FRAME_ARENA_BYTES_MAX);
    proposals_init(&self->proposals, rule_on(self, RULE_ONE_CHANGE));
    calls_init(&self->calls, options->seed);
    confirm_init(&self->confirm, !rule_on(self, RULE_NEW_CONFIRMATION));
    enum error_code code = open_log(self, error);
    if (code == ERROR_OK) {
        code = worker_open(options->loop, "store", &self->state_worker, error);
        if (code == ERROR_OK)
            code = worker_open(options->loop, "apply", &self->apply_worker, error);
        if (code != ERROR_OK) {
            worker_close(self->state_worker);
            log_close(self->log);
            worker_close(self->log_worker);
        }
    }
    if (code != ERROR_OK) {
        free_all(self);
        return code;
    }
    log_identity(self->log, &self->identity);
    snapshot_init(self);
    *out = self;
    return ERROR_OK;
}

bool consensus_has_cluster(const struct consensus *self)
{
    return self->identity.cluster_id[0] != '\0';
}

uint64_t consensus_node_id(const struct consensus *self)
{
    return self->identity.node_id;
}

const char *consensus_state_folder(const struct consensus *self)
{
    return log_state_folder(self->log);
}

/* A restored state is a snapshot that the new log begins with. */
static enum error_code begin_from_state(struct consensus *self, const struct machine_state *state,
                                        struct span configuration, struct error *error)
{
    struct log_snapshot snapshot;

    log_snapshot(self->log, &snapshot);
    if (snapshot.index == state->index)
        return ERROR_OK;
    snapshot = (struct log_snapshot){.index = state->index,
                                     .term = state->term,
                                     .configuration_index = state->index,
                                     .configuration_bytes = configuration.bytes};
    memcpy(snapshot.configuration, configuration.data, configuration.bytes);
    return log_install(self->log, &snapshot, log_state_folder(self->log), error);
}

/* The first entry: ourselves as the only voter. Durable before the cluster_id is, so that a crash in between
 * leaves no cluster, and the next start goes on where this one ended.
 * @param state  what the log begins behind; an index of 0: nothing */
static enum error_code write_first_configuration(struct consensus *self, const struct machine_state *state,
                                                 struct error *error)
{
    struct configuration configuration = {.count = 1};
    struct configuration_member *member = &configuration.members[0];
    const uint64_t term = state->term > 0 ? state->term : 1;
    enum error_code code = ERROR_OK;

    *member = (struct configuration_member){.node_id = self->identity.node_id, .role = MEMBER_VOTER};
    memcpy(member->address, self->advertise_address, strlen(self->advertise_address) + 1);
    SCOPED_BYTES(payload, 0);
    configuration_encode(&configuration, &payload);
    if (log_last_index(self->log) <= state->index) {
        code = log_vote_write(self->log, term, 0, error);
        if (code == ERROR_OK && state->index > 0)
            code = begin_from_state(self, state, bytes_span(&payload), error);
        struct entry entry = {
            .index = state->index + 1, .term = term, .type = ENTRY_CHANGE, .data = bytes_span(&payload)};
        if (code == ERROR_OK)
            log_append(self->log, &entry, 1);
    }
    if (code != ERROR_OK)
        return code;
    worker_drain(self->log_worker);
    if (self->failed)
        return error_set(error, self->failure.code, "%s", self->failure.message);
    if (log_durable_index(self->log) <= state->index)
        return error_set(error, ERROR_IO, "the first configuration could not be written to %s", self->folder);
    return code;
}

static enum error_code found(struct consensus *self, const struct machine_state *state, struct error *error)
{
    char cluster_id[CLUSTER_ID_BYTES];

    CHECK(!self->started, "bootstrap comes before start");
    if (consensus_has_cluster(self))
        return error_set(error, ERROR_EXISTS, "%s already belongs to cluster %s", self->folder,
                         self->identity.cluster_id);
    if (strlen(self->advertise_address) >= ADDRESS_BYTES_MAX)
        return error_set(error, ERROR_INVALID, "the address %s is too long", self->advertise_address);
    enum error_code code = write_first_configuration(self, state, error);
    if (code != ERROR_OK)
        return code;
    random_id(cluster_id);
    return consensus_adopt(self, cluster_id, 1, error);
}

enum error_code consensus_bootstrap(struct consensus *self, struct error *error)
{
    static const struct machine_state nothing;

    return found(self, &nothing, error);
}

enum error_code consensus_bootstrap_restored(struct consensus *self, struct error *error)
{
    struct machine_state *state = &self->snapshots.state;

    self->options.machine.describe(self->options.machine.context, state);
    if (state->cluster_id[0] != '\0')
        return error_set(error, ERROR_CORRUPT, "the store belongs to cluster %s, so it isn't a restored one",
                         state->cluster_id);
    return found(self, state, error);
}

enum error_code consensus_adopt(struct consensus *self, const char *cluster_id, uint64_t generation,
                                struct error *error)
{
    enum error_code code;

    CHECK(!self->started, "adoption comes before start");
    if (consensus_has_cluster(self))
        return error_set(error, ERROR_EXISTS, "%s already belongs to cluster %s", self->folder,
                         self->identity.cluster_id);
    code = log_adopt(self->log, cluster_id, generation, error);
    log_identity(self->log, &self->identity);
    return code;
}

/* R2: snapshot <= applied <= the log's end, and one history. A store that is only too old is fetched again.
 */
enum error_code consensus_check_store(struct consensus *self, struct error *error)
{
    struct machine_state *state = &self->snapshots.state;
    struct log_snapshot snapshot;
    uint64_t last = log_last_index(self->log);

    self->options.machine.describe(self->options.machine.context, state);
    log_snapshot(self->log, &snapshot);
    self->applied_index = state->index;
    self->applied_term = state->term;
    self->store_damaged = state->damaged;
    self->snapshots.diverged = self->snapshots.replacing = state->diverged;
    self->snapshots.state_lost = state->diverged || state->index < snapshot.index;
    self->snapshots.retired = false;
    repair_note_retired(self);
    if (state->cluster_id[0] != '\0' && strcmp(state->cluster_id, self->identity.cluster_id) != 0)
        return error_set(error, ERROR_CORRUPT, "the store belongs to cluster %s, but the log to cluster %s",
                         state->cluster_id, self->identity.cluster_id);
    if (!rule_on(self, RULE_APPLY_DURABLE))
        return ERROR_OK;
    if (state->index > last)
        return error_set(error, ERROR_CORRUPT,
                         "the store in %s has applied entry %" PRIu64 ", but the log in %s ends at %" PRIu64
                         ": it has lost entries; let this node join again under a new id",
                         log_state_folder(self->log), state->index, self->folder, last);
    uint64_t term = state->index == 0 ? 0 : log_term_of(self->log, state->index);
    if (!self->snapshots.state_lost && term != state->term)
        return error_set(error, ERROR_CORRUPT,
                         "the store has applied entry %" PRIu64 " of term %" PRIu64
                         ", but the log has term %" PRIu64
                         " there: their histories differ; let this node join again under a new id",
                         state->index, state->term, term);
    return ERROR_OK;
}

static enum error_code open_wire(struct consensus *self, struct error *error)
{
    struct wire_options options = {.loop = self->options.loop,
                                   .tls = self->options.tls,
                                   .clock = self->options.clock,
                                   .listen_address = self->listen_address,
                                   .advertise_address = self->advertise_address,
                                   .identity = self->identity,
                                   .seed = self->options.seed,
                                   .on_frame = on_frame,
                                   .on_peer = on_peer,
                                   .log_end = log_end,
                                   .is_removed = consensus_is_removed,
                                   .context = self};
    return wire_open(&options, &self->wire, error);
}

static void new_engine(struct consensus *self)
{
    struct engine_options options = {.node_id = self->identity.node_id,
                                     .address = self->advertise_address,
                                     .log = self->log,
                                     .clock = self->options.clock,
                                     .election_timeout_ms = self->options.election_timeout_ms,
                                     .heartbeat_ms = self->options.heartbeat_ms,
                                     .seed = self->options.seed,
                                     .rules_off = self->options.rules_off,
                                     .send = engine_send,
                                     .install = engine_installs,
                                     .context = self};
    self->engine = engine_new(&options);
    contact_init(&self->contact, self->wire, self->identity.node_id, self->options.election_timeout_ms);
}

void consensus_keep_apart(struct consensus *self)
{
    CHECK(!self->started, "the wire is open already");
    self->is_apart = true;
}

enum error_code consensus_start(struct consensus *self, struct error *error)
{
    struct engine_state state;

    CHECK(!self->started, "started twice");
    if (!consensus_has_cluster(self))
        return error_set(error, ERROR_INVALID,
                         "%s doesn't belong to a cluster: bootstrap one or join one first", self->folder);
    enum error_code code = consensus_check_store(self, error);
    if (code == ERROR_OK && !self->is_apart)
        code = open_wire(self, error);
    if (code != ERROR_OK)
        return code;
    new_engine(self);
    code = engine_start(self->engine, self->applied_index, error);
    if (code != ERROR_OK)
        return code;
    engine_state(self->engine, &state);
    if (self->snapshots.state_lost && !self->snapshots.retired &&
        configuration_sole_voter(state.configuration, self->identity.node_id))
        return error_set(error, ERROR_CORRUPT,
                         "the store in %s is damaged, or older than the log's snapshot, and there is no "
                         "other voter to fetch it from: restore it from a backup",
                         log_state_folder(self->log));
    self->seen.configuration = state.configuration;
    self->replay_index = log_mark_index(self->log);
    self->started = true;
    pulse_adapt_timing(self);
    self->work_left = true;
    consensus_arm(self);
    return ERROR_OK;
}

struct closing {
    void (*on_closed)(void *context);
    void *context;
};

static void wire_closed(void *context)
{
    struct closing *closing = context;

    if (closing->on_closed != NULL)
        closing->on_closed(closing->context);
    free(closing);
}

static void answer_all(struct consensus *self)
{
    struct error error = {0};

    error_set(&error, ERROR_CLOSED, "this node is shutting down");
    proposals_fail(&self->proposals, ERROR_CLOSED, error.message);
    confirm_fail(&self->confirm, &error);
    handover_fail(self, ERROR_CLOSED, error.message);
    membership_fail(self, self->change.phase == CHANGE_SUBMITTED ? ERROR_UNKNOWN : ERROR_CLOSED,
                    error.message);
}

void consensus_hang_up(struct consensus *self)
{
    self->closing = true;
    wire_close(self->wire, NULL, NULL);
    self->wire = NULL;
}

void consensus_close(struct consensus *self, void (*on_closed)(void *context), void *context)
{
    struct closing *closing = memory_zero(1, sizeof *closing);

    *closing = (struct closing){.on_closed = on_closed, .context = context};
    if (self == NULL) {
        wire_closed(closing);
        return;
    }
    CHECK(!self->driving, "consensus_close inside a callback");
    self->closing = true;
    answer_all(self);
    if (self->started)
        self->options.set_timer(self->options.context, CONSENSUS_NEVER);
    worker_close(self->apply_worker);
    worker_close(self->state_worker);
    worker_drain(self->log_worker);
    if (self->started && !self->failed && apply_limit(self) > 0)
        log_mark(self->log, apply_limit(self), log_term_of(self->log, apply_limit(self)));
    if (self->read_entries != NULL)
        log_entries_free(self->read_entries, self->read_count);
    engine_free(self->engine);
    log_close(self->log);
    worker_close(self->log_worker);
    struct wire *wire = self->wire;
    free_all(self);
    if (wire != NULL)
        wire_close(wire, wire_closed, closing);
    else
        wire_closed(closing);
}

/* --- asking for something
 * ------------------------------------------------------------------------------------------- */

/* Callbacks may ask while we drive; the end of the drive arms the timer then. */
static void wake(struct consensus *self)
{
    self->work_left = true;
    consensus_arm(self);
}

enum error_code consensus_propose(struct consensus *self, const void *command, size_t command_bytes,
                                  consensus_done_fn *done, void *context, struct error *error)
{
    bool first = self->proposals.waiting.count == 0;

    if (self->closing || self->failed)
        return error_set(error, ERROR_CLOSED, "this node is shutting down");
    if (!consensus_takes_commands(self) && !consensus_takes_over(self))
        return consensus_not_leader(self, error);
    if (self->disk_full)
        return error_set(error, ERROR_NO_SPACE,
                         "the disk is full: writes are refused until there is space again");
    enum error_code code = proposals_push(&self->proposals, command, command_bytes, done, context, error);
    if (code == ERROR_OK && first)
        wake(self);
    return code;
}

enum error_code consensus_confirm(struct consensus *self, reader_done_fn *done, void *context,
                                  struct error *error)
{
    bool first = self->confirm.waiting.count == 0;
    uint64_t deadline_ms = consensus_now(self) + (uint64_t)DRIVE_READ_TIMEOUTS * self->timing.timeout_ms;

    if (self->closing || self->failed)
        return error_set(error, ERROR_CLOSED, "this node is shutting down");
    if (!consensus_ready(self) || consensus_cannot_apply(self))
        return consensus_not_leader(self, error);
    enum error_code code = confirm_read(&self->confirm, deadline_ms, done, context, error);
    if (code == ERROR_OK && first)
        wake(self);
    return code;
}

void consensus_note_waiting_follower(struct consensus *self)
{
    const uint64_t prompt_ms = 1000; /* longer than a commit usually takes */
    self->prompt_until_ms = consensus_now(self) + prompt_ms;
    if (self->announce_ms != 0)
        wake(self);
}

enum error_code consensus_wait(struct consensus *self, uint64_t index, uint64_t deadline_ms,
                               reader_done_fn *done, void *context, struct error *error)
{
    if (self->closing || self->failed)
        return error_set(error, ERROR_CLOSED, "this node is shutting down");
    enum error_code code = confirm_wait(&self->confirm, index, deadline_ms, done, context, error);
    if (code == ERROR_OK)
        wake(self);
    return code;
}
