#include "node/requests/status.h"

#include <inttypes.h>
#include <jansson.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/hash.h"
#include "base/logger.h"
#include "node/audit/mirror_feed.h"
#include "node/requests/change.h"
#include "node/requests/mailbox.h"
#include "node/state/transfer.h"

#define LAG_WARNING_MS  1000u
#define LAG_CRITICAL_MS 10000u
#define SAMPLES         256u
#define CONFIRM_MS      5000u
#define LEADER_TIMEOUTS 5u /* of elections: how long a node that has started waits to hear of a leader */

struct status {
    uint64_t started_wall_ms, started_ms;
    char process[33]; /* tells this process from those before it */
    struct {
        uint64_t at_ms, last_index, commit_index;
    } samples[SAMPLES]; /* what there was by time, for the lag of followers */
    uint32_t next, count;
    uint64_t state_time_ms;                /* as of the last change of it */
    uint64_t published_ms, doubt_until_ms; /* the last look; this node doesn't claim to lead before */
    bool removed;                          /* as it was logged */
    bool complete;                         /* this state had all that was committed, once since the start */
    bool settled;                          /* see struct service_status */
    bool confirming;
    struct service_call confirm;

    pthread_mutex_t lock; /* any thread may use what follows, under this lock */
    struct service_status published;
    struct detect_witness witness;
    struct republish {
        struct work work;
        struct service *service;
        bool queued;
        uint64_t runs;
        pthread_cond_t ran;
    } republish; /* one trip through the mailbox serves all readers that wait */
};

struct status *status_open(struct clock clock)
{
    struct status *self = memory_zero(1, sizeof *self);
    self->started_wall_ms = clock_wall_ms(&clock);
    self->started_ms = clock_now_ms(&clock);
    random_id(self->process);
    CHECK(pthread_mutex_init(&self->lock, NULL) == 0, "a mutex needs only memory");
    CHECK(pthread_cond_init(&self->republish.ran, NULL) == 0, "a condition needs only memory");
    return self;
}

void status_close(struct status *self)
{
    if (!self)
        return;
    pthread_cond_destroy(&self->republish.ran);
    pthread_mutex_destroy(&self->lock);
    free(self);
}

/* --- members --- */

const struct consensus_member *member_configured(const struct service *self, uint64_t node_id)
{
    for (uint32_t i = 0; i < self->now.member_count; i++)
        if (self->now.members[i].node_id == node_id)
            return &self->now.members[i];
    return NULL;
}

const char *member_url(const struct service *self, uint64_t node_id)
{
    const struct member_row *row = members_find(&self->members, node_id);
    return row && !row->removed ? row->url : "";
}

const char *member_name(const struct service *self, uint64_t node_id)
{
    const struct member_row *row = members_find(&self->members, node_id);
    if (row)
        return row->name;
    return node_id != 0 && node_id == self->now.node_id ? self->config->name : "";
}

/* --- who leads --- */

bool leads(const struct service *self)
{
    return self->joined && self->now.role == CONSENSUS_LEADER && self->now.ready;
}

#define REMOVED                                                                                              \
    "this node was removed from the cluster. To bring it back as a new member, start it with an empty data " \
    "folder and with `join:` configured"

#define MOVED                                                                                                \
    "this node has a new address and may be a copy, so it doesn't vote. If the original is gone for good, "  \
    "run `autonomyd recover confirm-move` on this node's machine; otherwise stop this node"

static const char *removal(const struct service *self)
{
    return self->now.removed ? REMOVED : "";
}

static const char *explain_absence(const struct consensus_status *now, bool founding, const char *fenced)
{
    if (now->removed)
        return REMOVED;
    if (now->is_apart)
        return MOVED;
    if (founding)
        return "this node will create a new cluster once every address in its `join` has answered that it "
               "belongs to none; its log names those that it waits for";
    return fenced[0] ? fenced : "this node is not part of a cluster yet";
}

const char *absence(const struct service *self)
{
    return explain_absence(&self->now, self->founding, self->fenced);
}

const char *absence_published(struct service *self)
{
    struct service_status published;
    status_copy(self, &published);
    return explain_absence(&published.consensus, self->founding, self->fenced);
}

const char *leader_missing(const struct service *self)
{
    if (self->conversion[0] != '\0')
        return self->conversion;
    return self->joined && !self->now.is_apart ? "no leader is known here" : absence(self);
}

const char *leader_elsewhere(const struct service *self)
{
    if (self->now.leader_id == 0 || self->now.leader_id == self->now.node_id)
        return NULL;
    const char *url = member_url(self, self->now.leader_id);
    return url[0] ? url : NULL;
}

void status_refusal(const struct service *self, enum error_code code, const char *message,
                    struct outcome *out)
{
    const char *url = leader_elsewhere(self);
    *out = (struct outcome){.error = code, .term = self->now.term};
    snprintf(out->message, sizeof out->message, "%s", message);
    snprintf(out->leader_url, sizeof out->leader_url, "%s", url ? url : "");
}

/** Who took office last and when, as the state has it. */
static void epoch_read(struct service *self)
{
    struct view *view = state_view(self->state);
    struct error error = {0};
    json_t *epochs = NULL;
    if (view_epochs(view, 1, &epochs, &error) == ERROR_OK) {
        const json_t *last = json_array_get(epochs, 0);
        const char *text = json_string_value(json_object_get(last, "acquired_at"));
        self->epoch.term = (uint64_t)json_integer_value(json_object_get(last, "term"));
        snprintf(self->epoch.acquired_at, sizeof self->epoch.acquired_at, "%s", text ? text : "");
        json_decref(epochs);
    }
    self->epoch.index = view_index(view);
    state_view_close(self->state, view);
}

/* Not consensus' leader_ready_term: that counts from this process' start. */
bool leader_is_ready(const struct service *self)
{
    return self->now.leader_id != 0 && self->epoch.term == self->now.term && !self->now.state_retired;
}

void status_refresh(struct service *self)
{
    if (!self->consensus || self->consensus_closed)
        return;
    consensus_status(self->consensus, &self->now);
    if (!self->state)
        return;
    if (self->applied_index != self->members.index)
        members_read(&self->members, self->state);
    consensus_fetched(self->consensus, transfer_percent(self->transfer));
    for (const struct member_row *row = NULL; (row = members_next(&self->members, row));)
        consensus_member_recorded(self->consensus, row->node_id, row->address);
    const bool has_news = self->epoch.index == 0 || self->applied_term == self->now.term;
    if (self->epoch.term != self->now.term && self->epoch.index != self->applied_index && has_news)
        epoch_read(self); /* a term's first command is its leader's */
}

/* --- lag --- */

static void sample(struct status *self, const struct consensus_status *now, uint64_t now_ms)
{
    const uint64_t last_ms = self->samples[(self->next + SAMPLES - 1) % SAMPLES].at_ms;
    if (self->count > 0 && now_ms < last_ms + AGENDA_WATCH_MS / 2)
        return; /* frequent readers must not shorten the time that the samples cover */
    self->samples[self->next].at_ms = now_ms;
    self->samples[self->next].last_index = now->last_index;
    self->samples[self->next].commit_index = now->commit_index;
    self->next = (self->next + 1) % SAMPLES;
    if (self->count < SAMPLES)
        self->count++;
}

/** How long ago, at least, there was something beyond `match`; samples are up to AGENDA_WATCH_MS apart. */
static uint64_t lag_of(const struct status *self, uint64_t match, uint64_t now_ms, bool committed)
{
    uint64_t lag = 0;
    for (uint32_t i = 0; i < self->count; i++) {
        const uint32_t at = (self->next + SAMPLES - 1 - i) % SAMPLES;
        const uint64_t index = committed ? self->samples[at].commit_index : self->samples[at].last_index;
        if (index <= match)
            break;
        lag = now_ms - self->samples[at].at_ms;
    }
    return lag;
}

/** Does this member follow the leader? While no leader is known, every voter but this node counts, since
 * this node may be the next. */
static bool is_replica(const struct service *self, const struct consensus_member *member)
{
    uint64_t leader_id = self->now.leader_id != 0 ? self->now.leader_id : self->now.node_id;
    return member->role == MEMBER_VOTER && member->node_id != leader_id;
}

static void lag_on_leader(const struct service *self, struct service_status *out)
{
    uint32_t others = 0;
    for (uint32_t i = 0; i < self->now.member_count; i++) {
        const struct consensus_member *member = &self->now.members[i];
        if (!is_replica(self, member))
            continue;
        others++;
        if (!member->connected)
            continue;
        uint64_t write = lag_of(self->status, member->match_index, out->monotonic_ms, false);
        uint64_t replay = lag_of(self->status, member->applied_index, out->monotonic_ms, true);
        if (!member->stale && member->match_index + CONSENSUS_LAG_ENTRIES_MAX >= self->now.commit_index)
            out->sync_replica_count++;
        if (write < out->write_lag_ms) {
            out->write_lag_ms = write;
            out->replay_lag_ms = replay;
        }
    }
    if (others == 0) /* alone: nobody lags */
        out->write_lag_ms = out->replay_lag_ms = 0;
}

static bool leader_is_heard(const struct service *self)
{
    const struct consensus_member *leader = member_configured(self, self->now.leader_id);
    return leader && leader->heard_ms < 2ull * self->now.election_timeout_ms;
}

/** A follower knows of itself, and of the others only whether they are in contact. */
static void lag_elsewhere(const struct service *self, struct service_status *out)
{
    for (uint32_t i = 0; i < self->now.member_count; i++) {
        const struct consensus_member *member = &self->now.members[i];
        if (is_replica(self, member) && !(member->stale && self->now.quorum) &&
            (member->connected || member->node_id == self->now.node_id))
            out->sync_replica_count++;
    }
    if (!leader_is_heard(self))
        return;
    out->write_lag_ms = lag_of(self->status, self->now.durable_index, out->monotonic_ms, true);
    out->replay_lag_ms = lag_of(self->status, self->now.applied_index, out->monotonic_ms, true);
}

/* --- quorum --- */

void status_say_flaw(const struct service *self, struct flaw flaw, char *out, size_t out_bytes)
{
    (void)text_print(out, out_bytes, "%s %s%s%s", member_name(self, flaw.node_id), flaw.text,
                     flaw.other_id != 0 ? " " : "", member_name(self, flaw.other_id));
}

/** @param why  the worst thing that is wrong with it; "" while it is healthy, or lost */
static const char *quorum_health(const struct service *self, char *why, size_t why_bytes)
{
    const struct flaw flaw = margin_find_flaw(&self->now, margin_list_voters(&self->now));
    why[0] = '\0';
    if (self->quorum.missing[0])
        return "lost";
    if (!flaw.is_certain)
        return "healthy";
    status_say_flaw(self, flaw, why, why_bytes);
    return "degraded";
}

static bool cluster_can_write(const struct service *self, const struct service_status *out)
{
    if (self->now.role == CONSENSUS_LEADER)
        return out->write_ready;
    if (!self->joined || !self->now.quorum || self->quorum.missing[0] || !leader_is_ready(self))
        return false;
    return leader_is_heard(self);
}

static void fill_quorum(struct service *self, struct service_status *out)
{
    out->quorum_health = quorum_health(self, out->quorum_warning, sizeof out->quorum_warning);
    memcpy(out->quorum_loss_reason, self->quorum.missing, sizeof out->quorum_loss_reason);
    out->last_lost_ms = self->quorum.last_lost_ms;
    out->last_restored_ms = self->quorum.last_restored_ms;
    out->detected_loss_count = self->quorum.losses;
    out->write_ready = leads(self) && self->now.quorum && !self->quorum.missing[0] && !self->now.disk_full &&
                       !self->stopping && !self->now.state_diverged &&
                       out->monotonic_ms >= self->status->doubt_until_ms;
    out->cluster_write_ready = cluster_can_write(self, out);
}

/* --- freshness --- */

/** @return 0: none is known */
static uint64_t find_current_peer(const struct service *self)
{
    for (uint32_t i = 0; i < self->now.member_count; i++)
        if (self->now.members[i].current)
            return self->now.members[i].node_id;
    return clock_now_ms(&self->clock) < self->current_peer.until_ms ? self->current_peer.node_id : 0;
}

static void fill_freshness(const struct service *self, struct service_status *out)
{
    if (self->now.state_diverged) {
        out->freshness = NODE_LEFT_BEHIND;
        snprintf(out->stale_reason, sizeof out->stale_reason, "%s has another state than the majority",
                 self->config->name);
    }
    if (!self->now.stale || self->now.state_diverged)
        return;
    const bool is_left_behind = find_current_peer(self) != 0;
    const struct consensus_member *own = member_configured(self, self->now.node_id),
                                  *leader = member_configured(self, self->now.leader_id);
    const bool is_blocked = own != NULL && leader != NULL && (own->blocked & leader->bit) != 0;
    const char *why = self->now.is_apart        ? "waits for its move to be confirmed"
                      : self->now.state_retired ? "waits for its data to be converted"
                      : !self->now.quorum
                          ? (is_left_behind ? "is cut off from the leader" : "hears no leader")
                      : is_blocked                               ? "can't call the API of the leader"
                      : self->now.disk_full                      ? "has a full disk"
                      : self->now.fetching                       ? "is fetching the state from another node"
                      : self->now.disk_busy_ms >= LAG_WARNING_MS ? "is waiting for its disk"
                                                                 : "hasn't applied the latest changes";
    out->freshness = is_left_behind ? NODE_LEFT_BEHIND : NODE_STALE;
    snprintf(out->stale_reason, sizeof out->stale_reason, "%s %s%s", self->config->name, why,
             is_left_behind ? "; the other nodes have a quorum" : "");
}

enum node_freshness status_freshness(const struct service *self)
{
    return self->status->published.freshness;
}

/* --- publishing --- */

/** For people: ordered by name, and at the address where they say they are. */
static void order_members(const struct service *self, struct service_status *out)
{
    struct consensus_member *members = out->consensus.members;
    for (uint32_t i = 0; i < out->consensus.member_count; i++) {
        struct consensus_member next = members[i];
        const char *name = member_name(self, next.node_id);
        const struct member_row *row = members_find(&self->members, next.node_id);
        if (row && row->address[0])
            snprintf(next.address, sizeof next.address, "%s", row->address);
        uint32_t at = i;
        for (; at > 0 && strcmp(member_name(self, members[at - 1].node_id), name) > 0; at--)
            members[at] = members[at - 1];
        members[at] = next;
    }
}

static void fill_members(const struct service *self, struct service_status *out)
{
    order_members(self, out);
    const struct member_row *row = NULL;
    while (out->member_count < NODES_MAX && (row = members_next(&self->members, row))) {
        size_t at = out->member_count++;
        out->members[at].node_id = row->node_id;
        out->members[at].role = row->role;
        memcpy(out->members[at].name, row->name, sizeof out->members[at].name);
        memcpy(out->members[at].url, row->url, sizeof out->members[at].url);
        memcpy(out->members[at].browser_url, row->browser_url, sizeof out->members[at].browser_url);
        memcpy(out->members[at].version, row->version, sizeof out->members[at].version);
    }
    out->label = self->members.label;
    snprintf(out->leader_name, sizeof out->leader_name, "%s", member_name(self, self->now.leader_id));
    snprintf(out->leader_url, sizeof out->leader_url, "%s", member_url(self, self->now.leader_id));
    if (leader_is_ready(self))
        snprintf(out->leader_acquired_at, sizeof out->leader_acquired_at, "%s", self->epoch.acquired_at);
}

static void fill_state(struct service *self, struct service_status *out)
{
    struct fsm_state state;
    if (!self->state)
        return;
    state_describe(self->state, &state);
    if (state.time_ms != self->status->state_time_ms) {
        self->status->state_time_ms = state.time_ms;
        atomic_store(&self->time_ahead_ms, (int64_t)state.time_ms - (int64_t)clock_now_ms(&self->clock));
    }
    const uint64_t heard_ms =
        self->consensus && !self->consensus_closed ? consensus_heard_time_ms(self->consensus) : 0;
    if (heard_ms != 0) {
        atomic_store(&self->heard_ahead_ms, (int64_t)heard_ms - (int64_t)clock_now_ms(&self->clock));
        atomic_store(&self->heard_time, true);
    }
    memcpy(out->digest, state.digest, sizeof out->digest);
    out->digest_index = state.index;
    out->audit_seq = state.audit_seq;
    out->break_glass = state.break_glass_count;
    out->active_switches = state.active_switch_count;
    memcpy(out->tally, state.tally, sizeof out->tally);
    out->mirror_seq = mirror_feed_seq(self->mirror);
    out->mirror_failed = mirror_feed_failed(self->mirror);
    snprintf(out->mirror_damage, sizeof out->mirror_damage, "%s", mirror_feed_damage(self->mirror));
}

static void fill_counts(const struct service *self, struct service_counts *out)
{
    *out = self->counts;
    out->changes_waiting = changes_count(self->changes);
    out->mailbox_waiting = mailbox_count(self->mailbox);
    if (self->state)
        out->apply_us = *state_apply_times(self->state);
    if (self->consensus && !self->consensus_closed)
        out->traffic_count = consensus_traffic(self->consensus, out->traffic);
}

static bool votes_alone(const struct service *self)
{
    uint32_t voters = 0;
    for (uint32_t i = 0; i < self->now.member_count; i++)
        voters += self->now.members[i].role == MEMBER_VOTER;
    return voters == 1;
}

/** A node that stood still for longer than an election takes (frozen, or starved) first reads what others
 * sent before, and only then hears that another node leads. Where nobody else votes, nobody else can. */
static void doubt_after_a_stop(struct service *self, uint64_t now)
{
    uint64_t timeout_ms = self->config->election_timeout_ms, long_ms = 3 * AGENDA_WATCH_MS;
    if (self->status->published_ms != 0 &&
        now > self->status->published_ms + (timeout_ms > long_ms ? timeout_ms : long_ms) &&
        !votes_alone(self))
        self->status->doubt_until_ms = now + timeout_ms;
    self->status->published_ms = now;
}

static void note_removal(struct service *self)
{
    if (self->now.removed && !self->status->removed)
        log_error("node", "a member refuses this node as removed", "name=%s why=\"%s\"", self->config->name,
                  removal(self));
    self->status->removed = self->now.removed;
}

static void on_confirmed(void *context, const struct outcome *outcome)
{
    struct service *self = context;
    self->status->confirming = false;
    self->status->complete = self->status->complete || outcome->error == ERROR_OK;
    if (self->status->complete)
        atomic_store(&self->caught_up, true);
}

static void note_catching_up(struct service *self)
{
    struct status *status = self->status;
    struct error error;
    status->complete = status->complete || leads(self);
    if (!status->complete && !status->confirming && leader_is_ready(self)) {
        status->confirm = (struct service_call){
            .deadline_ms = clock_now_ms(&self->clock) + CONFIRM_MS, .done = on_confirmed, .context = self};
        status->confirming = service_confirm(self, &status->confirm, &error) == ERROR_OK;
    }
    const uint64_t up_ms = clock_now_ms(&self->clock) - self->status->started_ms;
    const bool is_leaderless =
        self->now.leader_id == 0 || (self->now.state_halted && self->now.leader_id == self->now.node_id);
    atomic_store(&self->caught_up,
                 self->status->complete ||
                     (is_leaderless && up_ms > LEADER_TIMEOUTS * self->config->election_timeout_ms));
}

/** Would the cluster lose nothing by counting on this node? A follower hears its leader only over a connection that
 * the leader has made, and answers over one of its own. */
static bool takes_part(const struct service *self)
{
    const struct consensus_member *own = member_configured(self, self->now.node_id),
                                  *leader = member_configured(self, self->now.leader_id);
    const struct member_row *row = members_find(&self->members, self->now.node_id);
    return self->status->complete && self->now.quorum && leader && leader->connected && own && row &&
           (row->stays_standby || (own->role == MEMBER_VOTER && row->role == MEMBER_VOTER));
}

void status_publish(struct service *self)
{
    status_refresh(self);
    note_removal(self);
    note_catching_up(self);
    struct service_status out = {.write_lag_ms = UINT64_MAX, .replay_lag_ms = UINT64_MAX};
    out.consensus = self->now;
    snprintf(out.name, sizeof out.name, "%s", self->config->name);
    out.monotonic_ms = clock_now_ms(&self->clock);
    doubt_after_a_stop(self, out.monotonic_ms);
    out.wall_ms = clock_wall_ms(&self->clock);
    out.started_wall_ms = self->status->started_wall_ms;
    out.backup_every_ms = self->config->backup_every_ms;
    out.joined = self->joined;
    out.settled = self->status->settled = self->status->settled || takes_part(self);
    if (self->founding)
        snprintf(out.founding, sizeof out.founding, "%016" PRIx64, self->now.node_id);
    out.fenced = self->fenced;
    out.copy = self->copy;
    out.removed = removal(self);
    out.unconfirmed_move = self->now.is_apart ? MOVED : "";
    memcpy(out.conversion, self->conversion, sizeof out.conversion);
    out.stopping = self->stopping;
    out.data_dir = self->config->data_dir;
    out.process = self->status->process;
    fill_counts(self, &out.counts);
    out.transfer_bytes = transfer_received(self->transfer);
    sample(self->status, &self->now, out.monotonic_ms);
    fill_members(self, &out);
    fill_state(self, &out);
    if (self->now.role == CONSENSUS_LEADER)
        lag_on_leader(self, &out);
    else
        lag_elsewhere(self, &out);
    out.lag_status = out.write_lag_ms >= LAG_CRITICAL_MS  ? "critical"
                     : out.write_lag_ms >= LAG_WARNING_MS ? "warning"
                                                          : "ok";
    self->describe(self->describe_context, &out);
    fill_quorum(self, &out);
    fill_freshness(self, &out);
    struct detect_witness witness = {0};
    if (self->consensus && !self->consensus_closed)
        consensus_witness(self->consensus, &witness);
    for (uint32_t i = 0; i < witness.refused_count; i++) {
        const struct member_row *row = members_find(&self->members, witness.refused[i].node_id);
        snprintf(witness.refused[i].name, sizeof witness.refused[i].name, "%s", row ? row->name : "");
    }
    pthread_mutex_lock(&self->status->lock);
    self->status->published = out;
    self->status->witness = witness;
    atomic_store(&self->status_outdated, false);
    pthread_mutex_unlock(&self->status->lock);
}

void status_mark_outdated(struct service *self)
{
    atomic_store_explicit(&self->status_outdated, true, memory_order_release);
}

bool status_is_outdated(const struct service *self)
{
    return atomic_load(&self->status_outdated);
}

static void run_republish(struct work *work)
{
    struct republish *self = (struct republish *)work;
    status_publish(self->service);
    pthread_mutex_lock(&self->service->status->lock);
    self->queued = false;
    self->runs++;
    pthread_cond_broadcast(&self->ran);
    pthread_mutex_unlock(&self->service->status->lock);
}

void status_await(struct service *self, uint64_t age_ms_max)
{
    struct status *status = self->status;
    struct republish *republish = &status->republish;
    struct error error = {0};
    pthread_mutex_lock(&status->lock);
    const uint64_t age_ms = clock_now_ms(&self->clock) - status->published.monotonic_ms,
                   runs = republish->runs;
    if (status_is_outdated(self) && age_ms < age_ms_max) {
        const uint64_t until_ms = clock_monotonic_ms() + age_ms_max - age_ms;
        if (!republish->queued) {
            republish->work.run = run_republish;
            republish->service = self;
            republish->queued = mailbox_push(self->mailbox, republish, &error) == ERROR_OK;
        }
        while (republish->queued && republish->runs == runs &&
               clock_wait(&republish->ran, &status->lock, until_ms))
            continue;
    }
    pthread_mutex_unlock(&status->lock);
}

bool status_cluster_ready(const struct service *self)
{
    return self->status && self->status->published.cluster_write_ready && self->status->complete;
}

void status_copy(const struct service *self, struct service_status *out)
{
    pthread_mutex_lock(&self->status->lock);
    *out = self->status->published;
    pthread_mutex_unlock(&self->status->lock);
}

struct state_standing status_copy_state(const struct service *self)
{
    const struct service_status *published = &self->status->published;
    pthread_mutex_lock(&self->status->lock);
    const struct state_standing standing = {.is_joined = published->joined,
                                            .is_lost = published->consensus.state_lost,
                                            .differs = published->consensus.state_diverged,
                                            .is_retired = published->conversion[0] != '\0'};
    pthread_mutex_unlock(&self->status->lock);
    return standing;
}

void status_witness(const struct service *self, struct detect_witness *out)
{
    pthread_mutex_lock(&self->status->lock);
    *out = self->status->witness;
    pthread_mutex_unlock(&self->status->lock);
}
